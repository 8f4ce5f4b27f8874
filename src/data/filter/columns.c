#include "filter/columns.h"

#include "base/calendar.h"
#include "filter/bound.h"
#include "filter/derivation.h"
#include "filter/instants.h"
#include "filter/internal.h"
#include "filter/sieve.h"
#include "filter/two_fields.h"

enum {
  ROW_UNITS = 1,            /* for comparing a row with eight bytes */
  COMPARED_BYTES_MAX = 256, /* bounds the work on one row; a rough choice */
};

static void charge_comparison(uint64_t rows, size_t bytes, size_t *budget) {
  budget_spend(budget, 1 + bits_count(rows) * ROW_UNITS * (1 + bytes / 8));
}

/* ---- Filters ---- */

/* Returns the rows that meet a comparison with one operand. They have no escapes, exponents or brackets. */
static uint64_t compare_with_operand(enum query_operator op, const struct operand *o,
                                     const struct json_column *column, const void *bases, uint64_t rows) {
  const struct slice text = slice_of_bytes(&o->text);
  if (op == OPERATOR_PREFIX) return column_compare_texts(column, bases, rows, text, text.n).equal;
  struct compared_rows texts = {0}, others = {0};
  if (o->is_text) texts = column_compare_texts(column, bases, rows, text, SIZE_MAX);
  if (o->type == JSON_NUMBER) others = column_compare_numbers(column, bases, rows, o->scalar);
  if (o->type < JSON_NUMBER && op == OPERATOR_EQ)
    others.equal = column_find_word(column, bases, rows, o->type);
  uint64_t met = op == OPERATOR_LT || op == OPERATOR_GT ? 0 : texts.equal | others.equal;
  if (op == OPERATOR_LT || op == OPERATOR_LTE) met |= texts.less | others.less;
  if (op == OPERATOR_GT || op == OPERATOR_GTE) met |= texts.greater | others.greater;
  return met;
}

static struct filtered_rows look_up_texts(const struct condition *c, const struct json_column *column,
                                          const void *bases, uint64_t rows, size_t *budget) {
  uint64_t met = 0;
  rows &= column->rows[ROWS_TEXTS] & column->rows[ROWS_COPIED];
  charge_comparison(rows, COLUMN_WIDTH_MAX, budget);
  FOR_EACH_BIT (i, rows) {
    const struct slice string = column_value(column, bases, i);
    met |= (uint64_t)operand_set_has_text(c->set, (struct slice){string.at + 1, string.n - 2}) << i;
  }
  return (struct filtered_rows){met, rows & ~met};
}

/* Returns those of the rows with strings that come before the cut. */
static uint64_t rows_before_cut(const struct json_column *column, const void *bases, uint64_t rows,
                                struct text_cut cut, size_t *budget) {
  if (cut.text.n == 0 && cut.side != CUT_AFTER) return cut.side == CUT_BEFORE ? 0 : rows;
  charge_comparison(rows, cut.text.n, budget);
  const struct compared_rows compared = column_compare_texts(
      column, bases, rows, cut.text, cut.side == CUT_AFTER_PREFIX ? cut.text.n : SIZE_MAX);
  return cut.side == CUT_BEFORE ? compared.less : compared.less | compared.equal;
}

static uint64_t rows_in_range(const struct json_column *column, const void *bases, uint64_t rows,
                              const struct text_range *range, size_t *budget) {
  if (!range->exists || rows == 0) return 0;
  rows = rows_before_cut(column, bases, rows, range->to, budget);
  return rows & ~rows_before_cut(column, bases, rows, range->from, budget);
}

/* Decides times in UTC by their bytes, unless they are within the bound's second. */
static struct filtered_rows compare_utc_rows(const struct condition *c, const struct json_column *column,
                                             const void *bases, uint64_t rows, size_t *budget) {
  const struct slice text = slice_of_bytes(&c->operands[0].text);
  char second[ISO_SECOND_BYTES + 1];
  if (text.at[ISO_DAY_BYTES] != 'T' || !bound_write_utc_second(c, second)) return (struct filtered_rows){0};
  rows &= column->rows[ROWS_UTC];
  charge_comparison(rows, ISO_SECOND_BYTES, budget);
  struct compared_rows compared =
      column_compare_texts(column, bases, rows, (struct slice){second, ISO_SECOND_BYTES}, ISO_SECOND_BYTES);

  /* A string that only looks like a time compares with the bound as it is written, so both must agree. */
  if (c->bound.time.form >= FORM_ZONED) {
    const struct compared_rows as_written = column_compare_texts(column, bases, rows, text, SIZE_MAX);
    compared.less &= as_written.less;
    compared.greater &= as_written.greater;
  }
  return comparison_holds(c->op, -1) ? (struct filtered_rows){compared.less, compared.greater}
                                     : (struct filtered_rows){compared.greater, compared.less};
}

/* Decides a comparison for those strings whose bytes are enough, though its rule is another. */
static struct filtered_rows compare_texts_by_rule(const struct condition *c, const struct json_column *column,
                                                  const void *bases, uint64_t rows, size_t *budget) {
  struct filtered_rows result = {0};
  if (c->bound.rule == BOUND_INSTANT && rows != 0) result = compare_utc_rows(c, column, bases, rows, budget);
  rows &= ~(result.matches | result.failures);
  if (rows == 0) return result;

  struct text_division division;
  bound_divide_texts(c, FORMS_ALL, &division);
  const uint64_t sure = rows_in_range(column, bases, rows, &division.sure, budget);
  result.matches |= sure;
  result.failures |= rows & ~sure & ~rows_in_range(column, bases, rows & ~sure, &division.open, budget);
  return result;
}

/* Decides the positive form of a condition for those rows with a value that need no evaluator. */
static struct filtered_rows test_whole_column(const struct condition *c, const struct json_column *column,
                                              const void *bases, uint64_t rows, size_t *budget) {
  enum { OPERANDS_MAX = 16 }; /* a hash table finds a number among more of them sooner */
  struct filtered_rows texts = {0};
  uint64_t met = 0;
  switch (c->op) {
  case OPERATOR_EXISTS:
    met = rows;
    break;
  case OPERATOR_NOT_NULL:
    met = rows & ~column_find_word(column, bases, rows, JSON_NULL);
    charge_comparison(rows, 0, budget);
    break;
  case OPERATOR_EQ:
  case OPERATOR_LT:
  case OPERATOR_LTE:
  case OPERATOR_GT:
  case OPERATOR_GTE:
  case OPERATOR_PREFIX:
    /* Only a list of operands has a set, and of these operators only equality takes a list. */
    if (c->set != NULL && (c->operands_n > OPERANDS_MAX || (rows & column_numbers(column)) == 0))
      return look_up_texts(c, column, bases, rows, budget);
    /* A row that leaves `rows` stays undecided: it neither matches nor fails. The loop below cannot pause, so
     * long operands are left to the evaluator. */
    if (c->operands_n * c->text_bytes_max > COMPARED_BYTES_MAX) rows = 0;
    rows &= column->rows[ROWS_TEXTS] | column_numbers(column) | column->rows[ROWS_WORDS];
    if (!condition_compares_bytes(c)) {
      texts = compare_texts_by_rule(c, column, bases, rows & column->rows[ROWS_TEXTS], budget);
      rows &= ~column->rows[ROWS_TEXTS];
    }
    for (size_t i = 0; i < c->operands_n && met != rows; i++) {
      charge_comparison(rows & ~met, c->operands[i].text.n, budget);
      met |= compare_with_operand(c->op, &c->operands[i], column, bases, rows & ~met);
    }
    break;
  case OPERATOR_CONTAINS:
  case OPERATOR_STARTS_WITH:
  case OPERATOR_ENDS_WITH:
  case OPERATOR_EQ_CASELESS:
  case OPERATOR_EQ_CONTAINER:
  case OPERATOR_FIELDS:
  case OPERATOR_ANY:
  case OPERATOR_ID_TEST:
  case OPERATOR_OR:
    rows = 0;
    break;
  }
  return (struct filtered_rows){met | texts.matches, (rows & ~met) | texts.failures};
}

/* Returns rows that lack a folded text. One search runs through all copies. */
static uint64_t sift_copies(const struct json_column *column, uint64_t rows, struct slice wanted,
                            size_t *budget) {
  const struct slice copies = column_copies(column);
  size_t tries = (size_t)2 * COLUMN_ROWS_MAX;
  rows &= column->rows[ROWS_ASCII];
  if (rows == 0 || wanted.n == 0 || wanted.n + SIEVE_BYTES_MIN > copies.n) return 0;
  budget_spend(budget, copies.n / 16);
  for (uint64_t left = rows; left != 0;) {
    const char *found =
        sieve_find_candidate(copies, copies.at + lowest_bit(left) * column->width, wanted, &tries);
    if (found == NULL) break;
    const size_t row = (size_t)(found - copies.at) / column->width;
    rows &= ~bit_at(row);
    left &= ~bits_below(row + 1);
  }
  return rows;
}

static struct filtered_rows test_ids(struct id_test *test, const struct json_column *column,
                                     const void *bases, uint64_t rows, size_t *budget) {
  struct filtered_rows result = {0};
  FOR_EACH_BIT (i, rows) {
    const enum evaluation evaluation = test->evaluate(test, column_value(column, bases, i), budget);
    result.matches |= (uint64_t)(evaluation == EVALUATION_HOLDS) << i;
    result.failures |= (uint64_t)(evaluation == EVALUATION_FAILS) << i;
  }
  return result;
}

/* Tests the positive form of a condition on one field. */
static struct filtered_rows test_field(struct evaluator *e, const struct condition *c,
                                       struct json_columns columns, uint64_t rows, size_t *budget) {
  const struct json_column *column = columns.by_path[c->path];
  const uint64_t present = rows & column->rows[ROWS_PRESENT];
  struct filtered_rows result = {0};
  /* The values within an array are in no column, so such rows stay open. */
  if (c->test == NULL) rows &= ~column->rows[ROWS_IN_ARRAYS];
  /* A test that reads documents may scan, which would move the columns in their cache. */
  if (c->op == OPERATOR_ID_TEST && !c->test->is_quick) return result;
  budget_spend(budget, ROW_UNITS);
  if (c->op != OPERATOR_EXISTS) column_prefetch(column, columns.bases, present, budget);
  if (c->rest.n == 0 && c->op == OPERATOR_ID_TEST)
    result = test_ids(c->test, column, columns.bases, present & column->rows[ROWS_COPIED], budget);
  else if (c->rest.n == 0)
    result = test_whole_column(c, column, columns.bases, present, budget);
  result.failures |= rows & ~present;
  if (needs_text(c))
    result.failures |= sift_copies(column, rows & ~(result.matches | result.failures),
                                   slice_of_bytes(&c->operands[0].folded), budget);
  FOR_EACH_BIT (i, rows & ~(result.matches | result.failures)) {
    if (*budget == 0) break;
    const enum evaluation evaluation = evaluate_field(e, c, column_value(column, columns.bases, i), budget);
    result.matches |= (uint64_t)(evaluation == EVALUATION_HOLDS) << i;
    result.failures |= (uint64_t)(evaluation == EVALUATION_FAILS) << i;
  }
  return result;
}

static struct filtered_rows test_condition(struct evaluator *e, const struct condition *c,
                                           struct json_columns columns, uint64_t rows, size_t *budget) {
  if (*budget == 0) return (struct filtered_rows){0};
  const struct filtered_rows result = c->op == OPERATOR_FIELDS ? two_fields_filter(c, columns, rows, budget)
                                                               : test_field(e, c, columns, rows, budget);
  return c->is_negated ? (struct filtered_rows){result.failures, result.matches} : result;
}

static struct filtered_rows test_conditions(struct evaluator *e, const struct condition *c,
                                            struct json_columns columns, uint64_t rows, uint64_t met,
                                            size_t *budget) {
  struct filtered_rows all = {.matches = rows};
  const struct condition *end = e->query->derivation != NULL ? e->query->derivation->test.condition : NULL;
  for (; c != NULL && c != end && all.failures != rows; c = c->next, met >>= 1) {
    if ((met & 1) != 0) continue;
    const uint64_t left = rows & ~all.failures;
    struct filtered_rows one = {.failures = left};
    if (c->op != OPERATOR_OR) one = test_condition(e, c, columns, left, budget);
    for (const struct filter *f = c->op == OPERATOR_OR ? c->filters : NULL; f != NULL; f = f->next) {
      const struct filtered_rows alternative =
          test_conditions(e, f->conditions, columns, left & ~one.matches, 0, budget);
      one.matches |= alternative.matches;
      one.failures &= alternative.failures;
    }
    all.matches &= one.matches;
    all.failures |= one.failures;
  }
  return all;
}

struct filtered_rows columns_filter(struct evaluator *e, struct json_columns columns, uint64_t rows,
                                    uint64_t met, size_t *budget) {
  return test_conditions(e, query_conditions(e->query), columns, rows, met, budget);
}

/* Unless the sieve only looks for a text, it must also find and compare a value. */
size_t columns_sifting_cost(const struct query *q, size_t document_bytes) {
  enum { VALUE_COST = 250 };
  const struct condition *c = query_conditions(q);
  if (c != NULL && c->op != OPERATOR_OR && needs_text(c)) return document_bytes;
  return document_bytes + VALUE_COST;
}

/* ---- Orders ---- */

/* Takes the rows of times in any zones. It decides those that are more than a day from a time, since no
 * offset reaches a whole day. */
static struct compared_rows compare_far_times(const struct json_column *column, const void *bases,
                                              uint64_t rows, struct slice text) {
  char before[] = "YYYY-MM-DD", after[] = "YYYY-MM-DD";
  const struct iso_time time = iso_time_read(text, false);
  if (time.kind != ISO_ZONED || !iso_time_fill(time.seconds - CALENDAR_DAY_S, before) ||
      !iso_time_fill(time.seconds + CALENDAR_DAY_S, after))
    return (struct compared_rows){0};
  const uint64_t less = column_compare_texts(column, bases, rows, slice_of(before), ISO_DAY_BYTES).less;
  const uint64_t greater =
      column_compare_texts(column, bases, rows & ~less, slice_of(after), ISO_DAY_BYTES).greater;
  return (struct compared_rows){.less = less, .greater = greater};
}

/* Takes rows in UTC that have the second of a bound in UTC. It decides those in the bound's own form. */
static void compare_fractions(const struct json_column *column, const void *bases, uint64_t rows,
                              struct slice bound, struct compared_rows *result) {
  enum { FRACTION_AT = 1 + ISO_SECOND_BYTES };
  FOR_EACH_BIT (i, rows) {
    const struct slice value = column_value(column, bases, i);
    if (value.n != bound.n || value.at[FRACTION_AT] != bound.at[FRACTION_AT]) continue;
    if (value.at[value.n - 2] != bound.at[value.n - 2]) continue; /* Z and +00:00 */
    const int difference = memcmp(value.at + FRACTION_AT, bound.at + FRACTION_AT, value.n - FRACTION_AT);
    *(difference < 0 ? &result->less : difference > 0 ? &result->greater : &result->equal) |= bit_at(i);
  }
}

/* Compares strings with a JSON string without escapes, as far as their bytes show the order of
 * filter/instants.h. */
static struct compared_rows compare_sorted_texts(const struct json_column *column, const void *bases,
                                                 uint64_t rows, struct slice bound) {
  rows &= column->rows[ROWS_TEXTS];
  const uint64_t zoned = rows & column->rows[ROWS_ZONED], utc = rows & column->rows[ROWS_UTC];
  const bool looks_zoned = string_looks_zoned(bound);
  const bool is_in_utc = looks_zoned && value_bytes_before_utc(bound) >= ISO_SECOND_BYTES;

  /* The conversion of a time in UTC changes only what follows its second, so such times need none. */
  char storage[UTC_VALUE_BYTES];
  const bool converts = is_in_utc ? rows != utc : looks_zoned;
  const struct slice converted = converts ? value_convert_to_utc(bound, storage) : bound;
  const struct slice text = {converted.at + 1, converted.n - 2};
  struct compared_rows result = {0};
  if (rows != zoned) result = column_compare_texts(column, bases, rows & ~zoned, text, SIZE_MAX);
  if (zoned == 0) return result;

  const struct compared_rows seconds = column_compare_texts(column, bases, utc, text, ISO_SECOND_BYTES);
  const struct compared_rows days =
      zoned != utc ? compare_far_times(column, bases, zoned & ~utc, text) : (struct compared_rows){0};
  result.less |= seconds.less | days.less;
  result.greater |= seconds.greater | days.greater;
  if (is_in_utc) compare_fractions(column, bases, seconds.equal, bound, &result);
  return result;
}

static struct compared_rows compare_by_key(const struct query *q, size_t number, struct json_columns columns,
                                           uint64_t rows, struct slice bound, size_t *budget) {
  enum { VALUE_UNITS = 8, TIME_UNITS = 128 };
  const struct query_key *key = &q->keys[number];
  const struct json_column *column = columns.by_path[key->path];
  uint64_t present = rows & column->rows[ROWS_PRESENT];
  if (q->puts_nulls_last) present &= ~column_find_word(column, columns.bases, present, JSON_NULL);
  if (bound.at == NULL) return (struct compared_rows){.less = present, .equal = rows & ~present};
  struct compared_rows result = {0};
  if (bound.n > COMPARED_BYTES_MAX) return result;
  column_prefetch(column, columns.bases, present, budget);
  charge_comparison(present, bound.n, budget);
  const enum json_type type = json_type(bound);
  if (type == JSON_NUMBER) result = column_compare_numbers(column, columns.bases, present, bound);
  if (type == JSON_STRING && !q->is_caseless && memchr(bound.at, '\\', bound.n) == NULL) {
    const struct slice text = {bound.at + 1, bound.n - 2};
    result = order_key_has_ids(q, number)
                 ? column_compare_texts(column, columns.bases, present, text, SIZE_MAX)
                 : compare_sorted_texts(column, columns.bases, present, bound);
  }
  if (key->descends) result = (struct compared_rows){result.greater, result.equal, result.less};

  /* The remaining rows are compared one by one. A skipped row is in none of the three sets. */
  FOR_EACH_BIT (i, present & ~(result.less | result.equal | result.greater)) {
    const struct slice value = column_value(column, columns.bases, i);
    if (*budget == 0 || value.n > COMPARED_BYTES_MAX) continue;
    const int difference = order_compare_key(q, number, value, bound);
    const size_t units =
        q->is_caseless ? order_caseless_units(value) + order_caseless_units(bound) : value.n / 8;
    budget_spend(budget, units + (value_may_be_zoned(value) ? TIME_UNITS : VALUE_UNITS));
    if (difference < 0)
      result.less |= bit_at(i);
    else if (difference > 0)
      result.greater |= bit_at(i);
    else
      result.equal |= bit_at(i);
  }
  result.greater |= rows & ~present; /* they are last in both directions */
  return result;
}

struct compared_rows columns_compare(const struct query *q, struct json_columns columns, uint64_t rows,
                                     const struct place *place, size_t *budget) {
  struct compared_rows all = {.equal = rows};
  for (size_t i = 0; i < q->keys_n && all.equal != 0; i++) {
    if (q->keys[i].derived.n > 0) return (struct compared_rows){.less = all.less, .greater = all.greater};
    const struct compared_rows one = compare_by_key(q, i, columns, all.equal, place->values[i], budget);
    all = (struct compared_rows){all.less | one.less, one.equal, all.greater | one.greater};
  }
  return all;
}
