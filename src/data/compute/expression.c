#include "compute/expression.h"

#include <assert.h>

#include "base/bits.h"
#include "base/memory.h"
#include "compute/if_filter.h"
#include "json/values.h"

enum {
  OPERATORS = EXPRESSION_NULL,
  OUTERMOST_EXPRESSIONS_MAX = 64,
  EXPRESSIONS_MAX = OUTERMOST_EXPRESSIONS_MAX + EXPRESSION_OPERANDS_MAX,
  SHOWN_BYTES_MAX = 64,
};

static const struct {
  const char *name;
  size_t operands_min, operands_max;
  const char *operands, *example;
} operators[OPERATORS] = {
    [EXPRESSION_PLUS] = {"\"plus\"", 2, SIZE_MAX, "two or more operands", "\"total\",1"},
    [EXPRESSION_MINUS] = {"\"minus\"", 2, 2, "two operands", "\"total\",1"},
    [EXPRESSION_TIMES] = {"\"times\"", 2, SIZE_MAX, "two or more operands", "\"total\",1"},
    [EXPRESSION_IF_NULL] = {"\"ifNull\"", 2, SIZE_MAX, "two or more operands", "\"total\",1"},
    [EXPRESSION_IF] = {"\"if\"", 3, 3, "a filter and two operands", "{\"paid\":true},\"total\",0"},
    [EXPRESSION_ROUND] = {"\"round\"", 2, 2, "an operand and its digits, an integer from -45 to 45",
                          "\"total\",2"},
};
_Static_assert(DECIMAL_DIGITS_MAX == 45, "the table says so");

struct expressions {
  const uint8_t *seed;
  size_t n, outermost_n, operands_n;
  struct if_filter_counts filters;

  /* These are large, and a patch makes them anew for each document. So they are not zeroed. */
  struct json_paths paths;
  struct expression all[EXPRESSIONS_MAX];
};

struct expressions *expressions_new(const uint8_t seed[JSON_SEED_BYTES]) {
  struct expressions *e = memory_alloc(sizeof *e);
  memset(e, 0, offsetof(struct expressions, paths));
  e->seed = seed;
  e->paths.n = 0;
  return e;
}

size_t expressions_bytes(void) {
  return sizeof(struct expressions);
}

void expressions_free(struct expressions *e) {
  if (e == NULL) return;
  for (size_t i = 0; i < e->n; i++) {
    number_close(&e->all[i].number);
    if_filter_free(e->all[i].filter);
  }
  json_paths_close(&e->paths);
  free(e);
}

/* ---- Reading ---- */

static int shown_bytes(struct slice json) {
  size_t n = (size_t)smaller_of(json.n, SHOWN_BYTES_MAX);
  while (n < json.n && (json.at[n] & 0xc0) == 0x80) n--; /* it would cut a character */
  return (int)n;
}

static bool refuse_operand(struct slice json, struct bytes *fault) {
  bytes_printf(fault,
               "%.*s is no expression. Write a path, a number, or an object with one of plus, minus, times, "
               "ifNull, if and round, as in {\"times\":[\"quantity\",\"price\"]}.",
               shown_bytes(json), json.at);
  return false;
}

bool path_looks_like_formula(struct slice path) {
  /* Names often have a hyphen or a slash, but rarely between spaces. */
  for (size_t i = 1; i + 1 < path.n && path.at[0] != '/'; i++)
    if ((path.at[i] == '-' || path.at[i] == '/') && path.at[i - 1] == ' ' && path.at[i + 1] == ' ')
      return true;
  return json_path_looks_like_expression(path);
}

static bool spells_number(struct slice text) {
  static const uint8_t no_seed[JSON_SEED_BYTES]; /* a number has no names */
  struct json_error error;
  return text.n > 0 && strchr("-0123456789", text.at[0]) != NULL && json_check(text, no_seed, &error);
}

static bool parse_path(struct json_paths *paths, struct slice json, struct bytes *fault) {
  struct bytes text = {0};
  bytes_reserve(&text, 1);
  if (json.n <= FILTER_NAME_BYTES_MAX) json_decode(json, &text);
  const struct slice name = slice_of_bytes(&text);
  const char *wrong = json.n > FILTER_NAME_BYTES_MAX ? "is too long" : json_paths_add(paths, name);
  /* The path would name a field that no document has, and every result would be null. */
  if (wrong == NULL && path_looks_like_formula(name))
    wrong =
        "looks like a formula. Write that as JSON, as in {\"times\":[\"quantity\",\"price\"]}. For a field "
        "of that name, write a JSON pointer";
  if (wrong == NULL && spells_number(name))
    wrong = "is a number in quotes. Remove them. For a field of that name, write a JSON pointer";
  if (wrong == NULL && json_path_split(&paths->paths[paths->n - 1]).n > 0)
    wrong = "has a *, but an operand is one value. To add up the elements of an array, give that path to sum";
  if (wrong != NULL) bytes_printf(fault, "The path %.*s %s.", shown_bytes(json), json.at, wrong);
  bytes_close(&text);
  return wrong == NULL;
}

static struct expression *read_expression(struct expressions *, struct slice json, struct path_reader *,
                                          struct bytes *fault);

static struct expression *add_expression(struct expressions *all) {
  assert(all->n < EXPRESSIONS_MAX);
  all->all[all->n] = (struct expression){.kind = EXPRESSION_NULL};
  return &all->all[all->n++];
}

static bool refuse_operands(const struct expression *e, struct bytes *fault) {
  bytes_printf(fault, "%s takes an array of %s, as in {%s:[%s]}.", operators[e->kind].name,
               operators[e->kind].operands, operators[e->kind].name, operators[e->kind].example);
  return false;
}

static bool read_digits(struct expression *e, struct slice json) {
  const bool is_negative = json.at[0] == '-';
  uint64_t digits;
  if (!slice_to_u64((struct slice){json.at + is_negative, json.n - is_negative}, &digits) ||
      digits > DECIMAL_DIGITS_MAX)
    return false;
  e->digits = is_negative ? -(int)digits : (int)digits;
  return true;
}

static bool read_operands(struct expressions *all, struct expression *e, struct slice list,
                          struct path_reader *reader, struct bytes *fault) {
  size_t n = 0;
  const struct expression **end = &e->operands;
  struct json_cursor cursor = json_open(list);
  for (struct slice json; json_next_element(&cursor, &json); n++) {
    if (n == operators[e->kind].operands_max) return refuse_operands(e, fault);
    if (++all->operands_n > EXPRESSION_OPERANDS_MAX) {
      bytes_printf(
          fault, "The expressions of a read or a patch can have %d operands together. Compute fewer fields.",
          EXPRESSION_OPERANDS_MAX);
      return false;
    }

    if (e->kind == EXPRESSION_IF && n == 0) {
      if (json_type(json) != JSON_OBJECT) return refuse_operands(e, fault);
      e->filter = if_filter_read(json, &all->filters, reader, all->seed, fault);
      if (e->filter == NULL) return false;
    } else if (e->kind == EXPRESSION_ROUND && n == 1) {
      if (!read_digits(e, json)) return refuse_operands(e, fault);
    } else {
      /* Only a branch may be null. Elsewhere that would make every result null, and comes from a mistake. */
      const bool is_null = e->kind == EXPRESSION_IF && json_type(json) == JSON_NULL;
      struct expression *operand = is_null ? add_expression(all) : read_expression(all, json, reader, fault);
      if (operand == NULL) return false;
      *end = operand;
      end = &operand->next;
    }
  }
  return n >= operators[e->kind].operands_min || refuse_operands(e, fault);
}

static bool read_operator(struct expressions *all, struct expression *e, struct slice object,
                          struct path_reader *reader, struct bytes *fault) {
  struct json_cursor cursor = json_open(object);
  struct slice name, list, other;
  if (!json_next_member(&cursor, &name, &list) || json_next_member(&cursor, &other, &other))
    return refuse_operand(object, fault);
  size_t kind = 0;
  while (kind < OPERATORS && !json_strings_equal(name, slice_of(operators[kind].name))) kind++;
  if (kind == OPERATORS) return refuse_operand(object, fault);
  e->kind = kind;
  return json_type(list) == JSON_ARRAY ? read_operands(all, e, list, reader, fault)
                                       : refuse_operands(e, fault);
}

static struct expression *read_expression(struct expressions *all, struct slice json,
                                          struct path_reader *reader, struct bytes *fault) {
  struct expression *e = add_expression(all);
  bool is_valid;
  if (json_type(json) == JSON_NUMBER) {
    e->kind = EXPRESSION_NUMBER;
    is_valid =
        json.n <= FILTER_NUMBER_BYTES_MAX && decimal_holds_exactly(json) && number_read(&e->number, json);
    if (!is_valid)
      bytes_printf(fault, "The number %.*s has more than %d digits before or after the decimal point.",
                   shown_bytes(json), json.at, DECIMAL_DIGITS_MAX);
  } else if (json_type(json) == JSON_STRING) {
    e->kind = EXPRESSION_FIELD;
    is_valid = parse_path(&all->paths, json, fault) &&
               reader->read(reader, all->paths.paths[all->paths.n - 1], &e->field, fault);
  } else if (json_type(json) == JSON_OBJECT) {
    is_valid = read_operator(all, e, json, reader, fault);
  } else {
    is_valid = refuse_operand(json, fault);
  }
  return is_valid ? e : NULL;
}

const struct expression *expression_read(struct expressions *all, struct slice json,
                                         struct path_reader *reader, struct bytes *fault) {
  if (++all->outermost_n <= OUTERMOST_EXPRESSIONS_MAX) return read_expression(all, json, reader, fault);
  bytes_printf(fault, "A read or a patch can have %d expressions. Compute fewer fields.",
               OUTERMOST_EXPRESSIONS_MAX);
  return NULL;
}

/* ---- Evaluating ---- */

enum { SHORT_UNITS = 4, LONG_UNITS = 128 };

void operand_values_clear(struct operand_values *v) {
  FOR_EACH_BIT (i, v->parsed) number_close(&v->numbers[i]);
  v->parsed = 0;
  v->progress = (struct if_progress){0};
}

void operand_values_of_finder(struct operand_values *v, const struct json_finder *finder,
                              struct slice document) {
  memset(v, 0, offsetof(struct operand_values, field));
  v->texts = finder->found;
  v->in_arrays = finder->in_arrays;
  v->document = document;
}

static enum expression_result judge_other_value(struct operand_values *v, size_t field) {
  const struct slice text = v->texts[field];
  const bool is_in_array = (v->in_arrays & bit_at(field)) != 0;
  v->field = field;
  if (!is_in_array && (text.at == NULL || json_type(text) == JSON_NULL)) return RESULT_IS_NULL;
  v->unfit_kind = is_in_array ? UNFIT_PATH : unfit_kind_of(text);
  return RESULT_IS_UNFIT;
}

static enum expression_result read_field(struct operand_values *v, size_t field, struct number *result,
                                         size_t *budget) {
  if ((v->parsed & bit_at(field)) == 0) {
    const struct slice text = v->texts[field];
    if (text.at == NULL || json_type(text) != JSON_NUMBER) return judge_other_value(v, field);
    budget_spend(budget, text.n);
    if (!number_read(&v->numbers[field], text)) return RESULT_IS_TOO_LARGE;
    v->parsed |= bit_at(field);
  }
  number_copy(result, &v->numbers[field]);
  return RESULT_IS_NUMBER;
}

enum expression_result expression_evaluate(const struct expression *e, struct operand_values *values,
                                           struct number *result, size_t *budget) {
  if (e->kind == EXPRESSION_FIELD) return read_field(values, e->field, result, budget);
  if (e->kind == EXPRESSION_NUMBER) {
    number_copy(result, &e->number);
    return RESULT_IS_NUMBER;
  }
  if (e->kind == EXPRESSION_NULL) {
    values->field = EXPRESSION_FIELDS_MAX;
    return RESULT_IS_NULL;
  }

  const struct expression *next = e->operands->next;
  if (e->kind == EXPRESSION_IF) {
    const enum evaluation evaluation = if_filter_test(e->filter, values, budget);
    if (evaluation == EVALUATION_MORE) return RESULT_IS_PENDING;
    values->ambiguity = evaluation == EVALUATION_HOLDS ? if_filter_ambiguity(e->filter) : NULL;
    if (values->ambiguity != NULL) return RESULT_IS_AMBIGUOUS;
    return expression_evaluate(evaluation == EVALUATION_HOLDS ? e->operands : next, values, result, budget);
  }

  enum expression_result outcome = expression_evaluate(e->operands, values, result, budget);
  if (e->kind == EXPRESSION_ROUND && outcome == RESULT_IS_NUMBER) {
    if (!number_round(result, e->digits)) return RESULT_IS_TOO_LARGE;
    budget_spend(budget, result->decimal != NULL ? LONG_UNITS : SHORT_UNITS);
  }
  if (e->kind == EXPRESSION_IF_NULL) {
    for (; outcome == RESULT_IS_NULL && next != NULL; next = next->next)
      outcome = expression_evaluate(next, values, result, budget);
    return outcome;
  }

  for (; outcome == RESULT_IS_NUMBER && next != NULL; next = next->next) {
    struct number operand = {0};
    outcome = expression_evaluate(next, values, &operand, budget);
    if (outcome == RESULT_IS_NUMBER && !expression_apply(e, result, &operand)) outcome = RESULT_IS_TOO_LARGE;
    budget_spend(budget, result->decimal != NULL ? LONG_UNITS : SHORT_UNITS);
    number_close(&operand);
    if (outcome != RESULT_IS_NUMBER) number_close(result);
  }
  return outcome;
}
