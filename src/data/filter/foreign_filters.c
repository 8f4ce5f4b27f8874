#include "filter/foreign_filters.h"

#include <ctype.h>

#include "filter/query.h"

struct spelling {
  const char *foreign, *own;
};

/* ---- Text ---- */

static bool take_prefix(struct slice *text, const char *prefix) {
  const size_t n = strlen(prefix);
  if (text->n < n || memcmp(text->at, prefix, n) != 0) return false;
  *text = (struct slice){text->at + n, text->n - n};
  return true;
}

static bool take_suffix(struct slice *text, const char *suffix) {
  const size_t n = strlen(suffix);
  if (text->n < n || memcmp(text->at + text->n - n, suffix, n) != 0) return false;
  text->n -= n;
  return true;
}

static struct slice without_spaces(struct slice text) {
  while (take_prefix(&text, " ") || take_suffix(&text, " ")) continue;
  return text;
}

/* Returns the position of the first byte that is one of `characters`, or text.n. */
static size_t find_any(struct slice text, const char *characters) {
  size_t i = 0;
  while (i < text.n && (text.at[i] == '\0' || strchr(characters, text.at[i]) == NULL)) i++;
  return i;
}

static bool has_any(struct slice text, const char *characters) {
  return find_any(text, characters) < text.n;
}

/* ---- Coracle's form ---- */

/* Returns Coracle's operator for the word of another system, or NULL. */
static const char *operator_of_word(struct slice word) {
  static const struct spelling operators[] = {
      {"eq,equals,exact", "eq"},
      {"ne,neq", "ne"},
      {"gt", "gt"},
      {"gte,ge", "gte"},
      {"lt", "lt"},
      {"lte,le", "lte"},
      {"in", "in"},
      {"nin,notIn,not_in", "notIn"},
      {"contains,icontains,containsi", "contains"},
      {"startswith", "prefix"},
      {"istartswith", "startsWith"},
      {"endswith,iendswith", "endsWith"},
      {"iexact,eqi", "eqCaseless"},
      {"isnull,null", "isNull"},
      {"exists", "exists"},
  };
  for (size_t i = 0; i < sizeof operators / sizeof *operators; i++)
    if (word_list_has(operators[i].foreign, word)) return operators[i].own;
  return NULL;
}

static enum foreign_filter append_filter(struct slice field, const char *op, struct slice value,
                                         struct filter_output out) {
  /* The colon of price:>=20 is not a part of the field. Another colon may begin a second operator. */
  take_suffix(&field, ":");
  if (op == NULL || field.n == 0 || value.n == 0 || has_any(field, ":")) return FOREIGN_FILTER_UNCLEAR;

  /* Python writes True and False. */
  const bool takes_boolean = strcmp(op, "isNull") == 0 || strcmp(op, "exists") == 0;
  if (takes_boolean && slice_is(value, "True")) value = slice_of("true");
  if (takes_boolean && slice_is(value, "False")) value = slice_of("false");

  /* Coracle would take SQL's single quotes, or the brackets of a list, for a part of the value. */
  struct slice inner = value;
  const bool is_quoted = take_prefix(&inner, "'") && take_suffix(&inner, "'") && !has_any(inner, "'\"\\");
  if (!is_quoted && find_any(value, "'([") == 0) return FOREIGN_FILTER_UNCLEAR;

  out.append(out.text, field);
  bytes_printf(out.text, ":%s=", op);
  if (is_quoted) out.append(out.text, slice_of("\""));
  out.append(out.text, is_quoted ? inner : value);
  if (is_quoted) out.append(out.text, slice_of("\""));
  return FOREIGN_FILTER_TRANSLATED;
}

/* ---- The forms of other systems ---- */

/* Translates price>20. The URL's parser has split price>=20 at its equals sign, so this joins it again. */
static enum foreign_filter translate_comparison(struct slice name, struct slice value,
                                                struct filter_output out) {
  static const struct spelling signs[] = {{">=", "gte"}, {"<=", "lte"}, {"<>", "ne"}, {"!==", "ne"},
                                          {"!=", "ne"},  {">", "gt"},   {"<", "lt"}};
  const size_t field_bytes = find_any(name, "<>!");
  struct bytes joined = {0};
  bytes_append(&joined, name.at + field_bytes, name.n - field_bytes);
  if (value.n > 0) bytes_append_string(&joined, "=");
  bytes_append_slice(&joined, value);

  struct slice operand = slice_of_bytes(&joined);
  const char *op = NULL;
  for (size_t i = 0; i < sizeof signs / sizeof *signs && op == NULL; i++)
    if (take_prefix(&operand, signs[i].foreign)) op = signs[i].own;

  /* A further sign belongs to a longer expression, such as 5<price<20. */
  enum foreign_filter result = FOREIGN_FILTER_UNCLEAR;
  if (!has_any(operand, "<>="))
    result =
        append_filter(without_spaces((struct slice){name.at, field_bytes}), op, without_spaces(operand), out);
  bytes_close(&joined);
  return result;
}

/* Translates price[gt], price[$gt], filter[price] and filter[price][_gt]. */
static enum foreign_filter translate_brackets(struct slice name, struct slice value,
                                              struct filter_output out) {
  const bool is_wrapped =
      take_prefix(&name, "filter[") || take_prefix(&name, "filters[") || take_prefix(&name, "where[");
  const struct slice field = {name.at, find_any(name, "[]")};
  struct slice word = {name.at + field.n, name.n - field.n};
  if (is_wrapped && !take_prefix(&word, "]")) return FOREIGN_FILTER_UNCLEAR;
  if (is_wrapped && word.n == 0) {
    /* LoopBack has its options in the filter, and JSON:API separates alternatives with commas. */
    const bool is_option = word_list_has("limit,skip,offset,order,include,fields,where", field);
    return is_option || has_any(value, ",") ? FOREIGN_FILTER_UNCLEAR : append_filter(field, "eq", value, out);
  }

  if (!take_prefix(&word, "[") || !take_suffix(&word, "]")) return FOREIGN_FILTER_UNCLEAR;
  if (!take_prefix(&word, "$")) take_prefix(&word, "_");
  return append_filter(field, operator_of_word(word), value, out);
}

/* Translates Django's price__gt and json-server's price_gt. Only few words count after a single underscore,
 * because logged_in and is_null are names of fields. */
static enum foreign_filter translate_suffix(struct slice name, struct slice value, struct filter_output out) {
  const char *underscore = memrchr(name.at, '_', name.n);
  if (underscore == NULL || underscore == name.at) return FOREIGN_FILTER_NONE;
  struct slice field = {name.at, (size_t)(underscore - name.at)};
  const struct slice word = {underscore + 1, name.n - field.n - 1};

  const bool has_two_underscores = take_suffix(&field, "_");
  if (slice_is(word, "like") && !has_two_underscores) {
    const bool is_pattern = has_any(value, "%*^$|");
    return is_pattern ? FOREIGN_FILTER_UNCLEAR : append_filter(field, "contains", value, out);
  }
  const bool may_be_operator = has_two_underscores || word_list_has("gt,gte,lt,lte,ne", word);
  const char *op = may_be_operator ? operator_of_word(word) : NULL;
  return op != NULL ? append_filter(field, op, value, out) : FOREIGN_FILTER_NONE;
}

/* Translates PostgREST's like.oar* and ilike.*oar*. Coracle has no filter for other patterns. */
static enum foreign_filter translate_pattern(struct slice field, struct slice pattern, bool is_caseless,
                                             struct filter_output out) {
  const bool is_open_before = take_prefix(&pattern, "*");
  const bool is_open_after = take_suffix(&pattern, "*");
  if (has_any(pattern, "*%_") || (is_open_before && !is_caseless)) return FOREIGN_FILTER_UNCLEAR;
  if (is_open_before) return append_filter(field, is_open_after ? "contains" : "endsWith", pattern, out);
  if (is_open_after) return append_filter(field, is_caseless ? "startsWith" : "prefix", pattern, out);
  return append_filter(field, is_caseless ? "eqCaseless" : "eq", pattern, out);
}

/* Translates a value that begins with its operator, as in PostgREST's price=gt.20. */
static enum foreign_filter translate_value(struct slice field, struct slice value, struct filter_output out) {
  static const struct spelling operators[] = {{"eq.", "eq"},   {"neq.", "ne"},  {"not.eq.", "ne"},
                                              {"gt.", "gt"},   {"gte.", "gte"}, {"lt.", "lt"},
                                              {"lte.", "lte"}, {"=", "eq"}};
  /* Most values are ids or plain words, which should cost no time. */
  if (value.n < 2 ||
      (memchr(value.at, '.', value.n) == NULL && find_any((struct slice){value.at, 1}, "=<>") > 0))
    return FOREIGN_FILTER_NONE;

  for (size_t i = 0; i < sizeof operators / sizeof *operators; i++)
    if (take_prefix(&value, operators[i].foreign)) return append_filter(field, operators[i].own, value, out);
  if (slice_is(value, "is.null")) return append_filter(field, "isNull", slice_of("true"), out);
  if (slice_is(value, "not.is.null")) return append_filter(field, "isNull", slice_of("false"), out);
  if (slice_is(value, "is.true")) return append_filter(field, "eq", slice_of("true"), out);
  if (slice_is(value, "is.false")) return append_filter(field, "eq", slice_of("false"), out);
  if (take_prefix(&value, "like.")) return translate_pattern(field, value, false, out);
  if (take_prefix(&value, "ilike.")) return translate_pattern(field, value, true, out);

  const bool is_negated = take_prefix(&value, "not.");
  if (take_prefix(&value, "in.(") && take_suffix(&value, ")"))
    return append_filter(field, is_negated ? "notIn" : "in", value, out);
  if (is_negated || take_prefix(&value, "cs.{") || take_prefix(&value, "ov.{")) return FOREIGN_FILTER_UNCLEAR;

  /* price=>20 may mean "more than" or "at least". */
  const bool has_sign = take_prefix(&value, ">") || take_prefix(&value, "<");
  const bool is_comparison =
      has_sign && value.n > 0 && (value.at[0] == '=' || isdigit((unsigned char)value.at[0]));
  return is_comparison ? FOREIGN_FILTER_UNCLEAR : FOREIGN_FILTER_NONE;
}

enum foreign_filter foreign_filter_translate(struct slice name, struct slice value,
                                             struct filter_output out) {
  if (name.n == 0) return FOREIGN_FILTER_NONE;
  if (has_any(name, "<>!")) return translate_comparison(name, value, out);
  if (has_any(name, "[")) return translate_brackets(name, value, out);
  const enum foreign_filter by_suffix = translate_suffix(name, value, out);
  return by_suffix != FOREIGN_FILTER_NONE ? by_suffix : translate_value(without_spaces(name), value, out);
}

enum foreign_filter foreign_filter_kind(struct slice name, struct slice value) {
  struct bytes unused = {0};
  const enum foreign_filter kind =
      foreign_filter_translate(name, value, (struct filter_output){&unused, bytes_append_slice});
  bytes_close(&unused);
  return kind;
}

/* Translates one comparison of an expression. An unquoted word is a field there, which no filter can compare.
 */
static bool translate_term(struct slice term, struct filter_output out) {
  const size_t field_bytes = find_any(term, "<>!=");
  const struct slice field = without_spaces((struct slice){term.at, field_bytes});
  struct slice operand = {term.at + field_bytes, term.n - field_bytes};
  const bool is_equality = take_prefix(&operand, "=");
  while (!is_equality && operand.n > 0 && find_any(operand, "<>!=") == 0)
    operand = (struct slice){operand.at + 1, operand.n - 1};
  operand = without_spaces(operand);

  const bool is_number = find_any(operand, "-0123456789") == 0 && !has_any(operand, " |()");
  const bool is_string = find_any(operand, "'") == 0;
  const bool is_constant = is_number || is_string || slice_is(operand, "true") || slice_is(operand, "false");
  if (operand.n == 0 || !is_constant || has_any(field, " ()?~@:")) return false;
  if (is_equality) return append_filter(field, "eq", operand, out) == FOREIGN_FILTER_TRANSLATED;
  return translate_comparison(term, slice_of(""), out) == FOREIGN_FILTER_TRANSLATED;
}

bool foreign_filter_translate_expression(struct slice expression, struct filter_output out) {
  struct slice inner = expression;
  if (take_prefix(&inner, "(") && take_suffix(&inner, ")")) expression = inner;
  if (expression.n == 0) return false;

  for (;;) {
    const char *conjunction = memmem(expression.at, expression.n, "&&", strlen("&&"));
    if (conjunction == NULL) return translate_term(expression, out);
    const size_t term_bytes = (size_t)(conjunction - expression.at);
    if (!translate_term((struct slice){expression.at, term_bytes}, out)) return false;
    bytes_append_string(out.text, "&");
    expression = (struct slice){conjunction + strlen("&&"), expression.n - term_bytes - strlen("&&")};
  }
}

bool filter_name_has_operator(struct slice name) {
  size_t end = name.n;
  while (end > 0 && isalpha((unsigned char)name.at[end - 1])) end--;
  return end > 0 && end < name.n && name.at[end - 1] == ':';
}
