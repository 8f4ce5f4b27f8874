/* Reads the client's parameters into a query. */
#include "filter/query.h"

#include "base/memory.h"
#include "base/utf8.h"
#include "filter/internal.h"

#include <stdlib.h>

static const uint8_t no_seed[JSON_SEED_BYTES]; /* a scalar has no names that a client could choose */

void query_close(struct query *q) {
  for (size_t i = 0; i < q->conditions_n + q->others_n; i++) {
    struct condition *c = i < q->conditions_n ? &q->conditions[i] : &q->others[i - q->conditions_n];
    for (size_t j = 0; j < c->operands_n; j++) {
      bytes_close(&c->operands[j].text);
      bytes_close(&c->operands[j].folded);
    }
    free(c->operands);
    free(c->set);
  }
  json_paths_close(&q->paths);
  json_paths_close(&q->fields);
  bytes_close(&q->search);
  q->conditions_n = q->others_n = q->keys_n = q->searched_n = 0;
  q->has_alternatives = false;
}

static bool add_path(struct json_paths *paths, const char *parameter, struct slice member,
                     struct bytes *fault) {
  if (paths->n == JSON_PATHS_MAX) {
    bytes_printf(
        fault,
        "The request names too many fields. It may have %d filters, including the fields of sort and "
        "search, and as many names in fields. Several values of one field fit into one filter: a:in=1,2.",
        JSON_PATHS_MAX);
    return false;
  }
  const char *wrong = json_paths_add(paths, member);
  if (wrong == NULL) return true;
  bytes_printf(fault,
               "%s: the field path \"%.*s\" %s. Examples of valid paths: name, address.city, tags.0. If a "
               "field name contains a dot, use a JSON pointer such as /a.b.",
               parameter, (int)member.n, member.at, wrong);
  return false;
}

/* ---- Lists with commas ---- */

bool query_next_item(struct slice *list, struct slice *item) {
  if (list->at == NULL) return false;
  size_t quoted = 0;
  if (list->n > 0 && list->at[0] == '"') {
    quoted = 1;
    while (quoted < list->n && list->at[quoted] != '"') quoted += list->at[quoted] == '\\' ? 2 : 1;
    quoted = quoted < list->n ? quoted + 1 : list->n;
  }
  const char *comma = list->n > quoted ? memchr(list->at + quoted, ',', list->n - quoted) : NULL;
  *item = (struct slice){list->at, comma != NULL ? (size_t)(comma - list->at) : list->n};
  *list = comma != NULL ? (struct slice){comma + 1, list->n - item->n - 1} : (struct slice){0};
  return true;
}

/* Returns the meaning of an item in *text, which is in `decoded` if the item is in quotes. False: it begins
 * with a quote and is no JSON string. */
static bool unquote(struct slice item, struct bytes *decoded, struct slice *text) {
  struct json_error error;
  *text = item;
  if (item.n == 0 || item.at[0] != '"') return true;
  item = json_trim(item);
  if (!json_check(item, no_seed, &error)) return false;
  decoded->n = 0;
  json_decode(item, decoded);
  *text = slice_of_bytes(decoded);
  return true;
}

/* ---- Conditions ---- */

static bool is_utf8(struct slice text) {
  bool is_right = true;
  for (size_t at = 0; at < text.n && is_right;) at += utf8_take(text.at + at, text.n - at, &is_right);
  return is_right;
}

/* Adds an operand. `name` is the parameter's, for the fault. `is_literal`: quotes are part of the text. */
static bool add_operand(struct condition *c, struct slice name, struct slice text, bool is_literal,
                        struct bytes *fault) {
  struct json_error error;
  c->operands = memory_realloc(c->operands, (c->operands_n + 1) * sizeof *c->operands);
  struct operand *o = &c->operands[c->operands_n++];
  *o = (struct operand){.type = JSON_STRING};
  if (!is_utf8(text)) {
    bytes_printf(fault, "The value of %.*s is not UTF-8; for example, encode \xc3\xa9 as %%C3%%A9.",
                 (int)name.n, name.at);
    return false;
  }
  o->is_quoted = !is_literal && text.n > 0 && text.at[0] == '"';
  if (o->is_quoted) {
    if (!unquote(text, &o->text, &text)) {
      bytes_printf(fault,
                   "The value of %.*s begins with a quote but is not a valid JSON string. Add the closing "
                   "quote. To search for a quote character, write \"\\\"\".",
                   (int)name.n, name.at);
      return false;
    }
  } else {
    bytes_append_slice(&o->text, text);
    const struct slice scalar = json_trim(slice_of_bytes(&o->text));
    o->scalar = scalar;
    if (scalar.n > 0 && strchr("-0123456789ntf", scalar.at[0]) != NULL && json_check(scalar, no_seed, &error))
      o->type = json_type(scalar);
  }
  bytes_append_slice(&o->folded, text);
  search_lower(o->folded.data, o->folded.n);
  if (c->op == OPERATOR_CONTAINS || c->op == OPERATOR_NOT_CONTAINS) search_fold(&o->folded, 0);
  return true;
}

static struct condition *new_condition(struct query *q, enum query_operator op, struct slice member,
                                       bool is_alternative, struct bytes *fault) {
  if (!add_path(&q->paths, "Filter", member, fault)) return NULL;
  const size_t path = q->paths.n - 1;
  const struct json_path rest = json_path_split(&q->paths.paths[path]);
  struct condition *condition =
      is_alternative || rest.n > 0 ? &q->others[q->others_n++] : &q->conditions[q->conditions_n++];
  *condition = (struct condition){.op = op, .path = path, .rest = rest, .is_alternative = is_alternative};
  if (is_alternative) q->has_alternatives = true;
  return condition;
}

static const struct operator_name {
  const char *name;
  enum query_operator op;
  bool takes_list;
  const char *elsewhere; /* what other systems call it; only for the error message */
} operator_names[] = {
    {"eq", OPERATOR_EQ, false, "equals,is"},
    {"ne", OPERATOR_NE, false, "neq,not"},
    {"lt", OPERATOR_LT, false, "before"},
    {"lte", OPERATOR_LTE, false, "le"},
    {"gt", OPERATOR_GT, false, "after"},
    {"gte", OPERATOR_GTE, false, "ge"},
    {"in", OPERATOR_IN, true, "oneOf"},
    {"notIn", OPERATOR_NE, true, "nin,not_in,not-in,not.in"},
    {"contains", OPERATOR_CONTAINS, false, "like,ilike,has,includes,array-contains"},
    {"containsAny", OPERATOR_CONTAINS, true, "any,hasSome,overlaps,contains_any,array-contains-any"},
    {"notContains", OPERATOR_NOT_CONTAINS, false, "ncontains,not_contains,notLike,excludes"},
    {"prefix", OPERATOR_PREFIX, false, "beginsWith,begins_with"},
    {"startsWith", OPERATOR_STARTS_WITH, false, "starts_with"},
    {"endsWith", OPERATOR_ENDS_WITH, false, "ends_with,suffix"},
    {"exists", OPERATOR_EXISTS, false, "exist"},
};
enum { OPERATOR_NAMES_N = sizeof operator_names / sizeof *operator_names };

static void explain_unknown_operator(struct slice name, struct slice given, struct bytes *fault) {
  bytes_printf(fault, "The filter %.*s has an unknown operator after its last colon. ", (int)name.n, name.at);
  if (given.n > 0 && given.at[0] == '$') given = (struct slice){given.at + 1, given.n - 1};
  for (size_t i = 0; i < OPERATOR_NAMES_N; i++) {
    bool is_meant = slice_is_caseless(given, operator_names[i].name);
    for (struct slice list = slice_of(operator_names[i].elsewhere), item; query_next_item(&list, &item);)
      if (slice_equal_caseless(given, item)) is_meant = true;
    if (is_meant) bytes_printf(fault, "Did you mean %s? ", operator_names[i].name);
  }
  bytes_append_string(fault, "The operators are ");
  for (size_t i = 0; i < OPERATOR_NAMES_N; i++) bytes_printf(fault, "%s, ", operator_names[i].name);
  bytes_append_string(fault, "as in price:lt=5. For alternatives, add :or, as in a:eq:or=1&b:eq:or=2.");
}

/* Takes the last colon and the text after it off the name, and returns that text. */
static struct slice take_suffix(struct slice *name) {
  const char *colon = memrchr(name->at, ':', name->n), *end = name->at + name->n;
  name->n = (size_t)(colon - name->at);
  return (struct slice){colon + 1, (size_t)(end - colon - 1)};
}

bool query_add_condition(struct query *q, struct slice name, struct slice value, struct bytes *fault) {
  struct slice member = name, suffix = take_suffix(&member);
  const bool is_alternative = slice_is(suffix, "or") && memchr(member.at, ':', member.n) != NULL;
  if (is_alternative) suffix = take_suffix(&member);
  const struct operator_name *known = NULL;
  for (size_t i = 0; i < OPERATOR_NAMES_N; i++)
    if (slice_is(suffix, operator_names[i].name)) known = &operator_names[i];
  if (known == NULL) {
    explain_unknown_operator(name, suffix, fault);
    return false;
  }
  struct condition *c = new_condition(q, known->op, member, is_alternative, fault);
  if (c == NULL) return false;
  if (c->op == OPERATOR_EXISTS) {
    c->exists = slice_is(value, "true");
    if (c->exists || slice_is(value, "false")) return true;
    bytes_printf(fault, "%.*s is \"%.*s\"; it must be true or false.", (int)name.n, name.at, (int)value.n,
                 value.at);
    return false;
  }
  if (!known->takes_list) return add_operand(c, name, value, false, fault);
  if (value.at == NULL) value = slice_of("");
  for (struct slice item; query_next_item(&value, &item);) {
    /* notIn=(a,b) would exclude nothing, also in a DELETE. Released versions accept such values for `in`. */
    if (c->op != OPERATOR_IN && item.n > 0 && item.at[0] != '\0' && strchr("([{' ", item.at[0]) != NULL) {
      bytes_printf(fault,
                   "Write the values of %.*s as a,b,c, without brackets, spaces or single quotes. If a value "
                   "really begins with \"%c\", put it in double quotes.",
                   (int)name.n, name.at, item.at[0]);
      return false;
    }
    if (!add_operand(c, name, item, false, fault)) return false;
  }
  return true;
}

/* The path of the condition is a member of the document itself, with that name. */
static bool is_about(const struct query *q, const struct condition *c, struct slice name) {
  const struct json_path *path = &q->paths.paths[c->path];
  return path->n == 1 && slice_equal(path->steps[0].name, name);
}

bool query_add_plain(struct query *q, struct slice name, struct slice value, struct bytes *fault) {
  static const struct {
    const char *suffix;
    enum query_operator op;
  } known[] = {
      {"_gte", OPERATOR_GTE}, {"_lte", OPERATOR_LTE}, {"_ne", OPERATOR_NE}, {"_like", OPERATOR_CONTAINS}};
  enum query_operator op = OPERATOR_IN;
  struct slice member = name;
  for (size_t i = 0; i < sizeof known / sizeof *known && op == OPERATOR_IN; i++) {
    const size_t n = strlen(known[i].suffix);
    if (name.n <= n || memcmp(name.at + name.n - n, known[i].suffix, n) != 0) continue;
    op = known[i].op;
    member.n = name.n - n;
  }
  struct condition *condition = NULL;
  for (size_t i = 0; i < q->conditions_n && op == OPERATOR_IN; i++)
    if (q->conditions[i].is_plain && is_about(q, &q->conditions[i], member)) condition = &q->conditions[i];
  if (condition == NULL) condition = new_condition(q, op, member, false, fault);
  if (condition == NULL) return false;
  condition->is_plain = op == OPERATOR_IN;
  return add_operand(condition, name, value, true, fault);
}

static int compare_operands(const void *a, const void *b) {
  const struct operand *x = a, *y = b;
  return slice_compare(slice_of_bytes(&x->text), slice_of_bytes(&y->text));
}

int number_slices_compare(const void *a, const void *b) {
  return json_numbers_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static void sort_operands(struct condition *c) {
  struct operand_set *set = c->set = memory_zalloc(sizeof *set + c->operands_n * sizeof *set->numbers);
  qsort(c->operands, c->operands_n, sizeof *c->operands, compare_operands);
  for (const struct operand *o = c->operands; o < c->operands + c->operands_n; o++) {
    if (o->text.n > set->text_bytes_max) set->text_bytes_max = o->text.n;
    if (o->type == JSON_NUMBER) set->numbers[set->numbers_n++] = o->scalar;
    set->types |= 1U << o->type;
  }
  qsort(set->numbers, set->numbers_n, sizeof *set->numbers, number_slices_compare);
}

void query_finish(struct query *q) {
  enum { UNSORTED_MAX = 4 }; /* so few operands are compared faster one by one */
  for (size_t i = 0; i < q->conditions_n + q->others_n; i++) {
    struct condition *c = i < q->conditions_n ? &q->conditions[i] : &q->others[i - q->conditions_n];
    if (c->operands_n > UNSORTED_MAX) sort_operands(c);
  }
}

const struct condition *query_ids(const struct query *q) {
  for (size_t i = 0; i < q->conditions_n; i++) {
    const struct condition *c = &q->conditions[i];
    if ((c->op != OPERATOR_EQ && c->op != OPERATOR_IN) || !query_is_about_id(q, c->path)) continue;
    /* An operand names one id, unless it is a number: its other spellings are equal too, so it has to be an
     * integer as an id spells it. */
    size_t n = 0;
    for (; n < c->operands_n; n++) {
      const struct operand *o = &c->operands[n];
      if (o->type == JSON_NUMBER &&
          (o->scalar.n != o->text.n || !json_is_integer(o->scalar) || slice_is(o->scalar, "-0")))
        break;
    }
    if (n == c->operands_n) return c;
  }
  return NULL;
}

bool query_is_about_id(const struct query *q, size_t path) {
  return q->paths.paths[path].n == 1 && slice_is(q->paths.paths[path].steps[0].name, "id");
}

/* ---- Order and fields ---- */

/* Reads the name of a member in a list. */
static bool read_member(struct slice item, const char *parameter, struct bytes *decoded, struct slice *member,
                        struct bytes *fault) {
  if (unquote(item, decoded, member)) return true;
  bytes_printf(fault,
               "The parameter %s has a quote that is not closed. A field name needs quotes only if it "
               "contains commas.",
               parameter);
  return false;
}

bool query_read_field(struct json_paths *paths, const char *parameter, struct slice item,
                      struct query_field *field, struct bytes *name, struct bytes *fault) {
  struct slice member;
  struct bytes decoded = {0};
  if (item.n > 0 && item.at[0] != '"' && json_path_looks_like_expression(item)) {
    bytes_printf(
        fault,
        "The parameter %s takes names of fields, as in %s=a,b.c,lines.*.d, without spaces, $, "
        "functions or arithmetic. If a field is really named \"%.*s\", put its name in double quotes.",
        parameter, parameter, (int)item.n, item.at);
    return false;
  }
  const bool is_right =
      read_member(item, parameter, &decoded, &member, fault) && add_path(paths, parameter, member, fault);
  if (is_right) {
    *field = (struct query_field){paths->n - 1, json_path_split(&paths->paths[paths->n - 1])};
    bytes_append_slice(name, member);
  }
  bytes_close(&decoded);
  return is_right;
}

static bool add_key(struct query *q, const char *parameter, struct slice member, bool descends,
                    struct bytes *fault) {
  if (q->keys_n == QUERY_KEYS_MAX) {
    bytes_printf(fault, "The parameter %s has more than %d fields; give fewer fields.", parameter,
                 QUERY_KEYS_MAX);
    return false;
  }
  if (!add_path(&q->paths, parameter, member, fault)) return false;
  q->keys[q->keys_n++] = (struct query_key){.path = q->paths.n - 1, .descends = descends};
  return true;
}

/* Returns the length of ":desc" or the like at the end of an item, as other databases write it; 0: there is
 * none. */
static size_t direction_bytes(struct slice item) {
  static const char *const directions[] = {":asc", ":desc", " asc", " desc"};
  for (size_t i = 0; i < sizeof directions / sizeof *directions; i++) {
    const size_t n = strlen(directions[i]);
    if (item.n > n && item.at[0] != '/' && item.at[0] != '"' &&
        slice_is_caseless((struct slice){item.at + item.n - n, n}, directions[i]))
      return n;
  }
  return 0;
}

bool query_field_has_direction(struct slice field) {
  if (field.n == 0 || field.at[0] == '/') return false;
  const char *colon = memrchr(field.at, ':', field.n), *end = field.at + field.n;
  return field.at[0] == '-' || field.at[0] == '+' || field.at[0] == ' ' || end[-1] == ' ' ||
         direction_bytes(field) > 0 ||
         (colon != NULL && slice_is((struct slice){colon, (size_t)(end - colon)}, ":-1"));
}

bool query_set_order(struct query *q, struct slice members, struct bytes *fault) {
  struct slice item = {0}, member;
  struct bytes decoded = {0};
  bool is_right = true;
  while (is_right && members.at != NULL) {
    /* The minus is taken first, because a name in quotes may follow it. */
    const bool descends = members.n > 0 && members.at[0] == '-';
    if (descends) members = (struct slice){members.at + 1, members.n - 1};
    query_next_item(&members, &item);
    if (!descends && item.n > 0 && (item.at[0] == ' ' || item.at[0] == '+')) {
      bytes_printf(fault,
                   "The parameter sort has a plus or space in front of \"%.*s\" (in a URL, a plus means a "
                   "space). Remove that character: ascending order needs no sign. For example, "
                   "sort=-price,name sorts by price descending, then by name ascending.",
                   (int)item.n - 1, item.at + 1);
      is_right = false;
      continue;
    }
    const size_t direction = direction_bytes(item);
    if (direction > 0) {
      const int n = (int)(item.n - direction);
      const char *minus = slice_is_caseless((struct slice){item.at + item.n - 4, 4}, "desc") ? "-" : "";
      bytes_printf(fault,
                   "sort=%.*s would sort by a field of that name; did you mean sort=%s%.*s? (To sort by that "
                   "field, write it as a JSON pointer: sort=/%.*s.)",
                   (int)item.n, item.at, minus, n, item.at, (int)item.n, item.at);
      is_right = false;
      continue;
    }
    is_right =
        read_member(item, "sort", &decoded, &member, fault) && add_key(q, "sort", member, descends, fault);
  }
  bytes_close(&decoded);
  return is_right;
}

bool query_set_plain_order(struct query *q, struct slice members, struct slice directions,
                           struct bytes *fault) {
  struct slice member, direction;
  while (query_next_item(&members, &member)) {
    const bool is_given = query_next_item(&directions, &direction);
    const bool descends = is_given && slice_is_caseless(direction, "desc");
    if (is_given && !descends && !slice_is_caseless(direction, "asc")) {
      bytes_printf(fault, "_order is \"%.*s\"; it must be asc or desc.", (int)direction.n, direction.at);
      return false;
    }
    if (!add_key(q, "_sort", member, descends, fault)) return false;
  }
  return true;
}

bool query_set_fields(struct query *q, struct slice members, struct bytes *fault) {
  struct slice item, member;
  struct bytes decoded = {0};
  bool is_right = true;
  while (is_right && query_next_item(&members, &item))
    is_right = read_member(item, "fields", &decoded, &member, fault) &&
               add_path(&q->fields, "fields", member, fault);
  bytes_close(&decoded);
  return is_right;
}

/* ---- Search ---- */

bool query_set_search(struct query *q, struct slice text, struct bytes *fault) {
  bytes_append_slice(&q->search, text);
  search_fold(&q->search, 0);
  struct slice rest = slice_of_bytes(&q->search);
  q->has_empty_word = rest.n == 0 || rest.at[rest.n - 1] == ' ';
  for (bool follows_phrase = false; rest.n > 0;) {
    const bool is_quoted = *rest.at == '"' && rest.n > 1 && memchr(rest.at + 1, '"', rest.n - 1) != NULL;
    const char *begin = rest.at + is_quoted, *end = memchr(begin, is_quoted ? '"' : ' ', rest.n - is_quoted);
    const size_t n = end != NULL ? (size_t)(end - begin) : rest.n;
    if (n > 0 && q->words_n == QUERY_WORDS_MAX) {
      bytes_printf(fault,
                   "The search parameter q has more than %d words; leave some out, or put phrases in quotes.",
                   QUERY_WORDS_MAX);
      return false;
    }
    if (n > 0) q->words[q->words_n++] = (struct slice){begin, n};
    if (n == 0 && (is_quoted || !follows_phrase)) q->has_empty_word = true;
    follows_phrase = is_quoted;
    rest = end != NULL ? (struct slice){end + 1, rest.n - n - is_quoted - 1} : (struct slice){0};
  }
  return true;
}

bool query_set_searched(struct query *q, struct slice fields, struct bytes *fault) {
  struct bytes names = {0};
  bool is_right = true;
  for (struct slice item; is_right && query_next_item(&fields, &item);) {
    if (q->searched_n == QUERY_SEARCHED_MAX) {
      bytes_printf(fault, "The parameter search has more than %d fields; give fewer fields.",
                   QUERY_SEARCHED_MAX);
      is_right = false;
    } else {
      is_right = query_read_field(&q->paths, "search", item, &q->searched[q->searched_n], &names, fault);
      q->searched_n += is_right;
    }
  }
  bytes_close(&names);
  return is_right;
}
