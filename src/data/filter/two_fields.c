#include "filter/two_fields.h"

#include <assert.h>

#include "filter/ambiguity.h"
#include "filter/internal.h"
#include "filter/string_order.h"

enum {
  COMPARISON_UNITS = 8,
  TIMES_UNITS = 32, /* for reading two times */
  BYTES_PER_UNIT = 16,
};

bool condition_orders_fields(const struct condition *c) {
  assert(c->op == OPERATOR_FIELDS);
  return operator_has(c->row, OP_IF_LESS) || operator_has(c->row, OP_IF_GREATER);
}

static bool difference_meets(const struct condition *c, int difference) {
  if (difference == 0) return operator_has(c->row, OP_IF_EQUAL);
  return operator_has(c->row, difference < 0 ? OP_IF_LESS : OP_IF_GREATER);
}

static struct slice without_quotes(struct slice string) {
  return (struct slice){string.at + 1, string.n - 2};
}

/* ---- Strings ---- */

/* Takes two strings without escapes and quotes. Returns true if their bytes decide, and are not ambiguous,
 * without a closer look: neither has a time of day, or both have the same layout in UTC. */
static inline bool bytes_decide(struct slice a, struct slice b) {
  if (a.n <= ISO_DAY_BYTES && b.n <= ISO_DAY_BYTES) return true;
  if (a.n < ISO_DAY_BYTES || b.n < ISO_DAY_BYTES) return true;
  if (a.at[ISO_YEAR_BYTES] != '-' || b.at[ISO_YEAR_BYTES] != '-') return true;
  return a.n == b.n && a.at[ISO_DAY_BYTES] == 'T' && b.at[ISO_DAY_BYTES] == 'T' && a.at[a.n - 1] == 'Z' &&
         b.at[b.n - 1] == 'Z';
}

/* Two strings, as far as they may be times. The times point into the texts. */
struct two_times {
  struct slice texts[2];
  struct iso_time times[2];
  struct bytes decoded[2]; /* of a string with escapes; owned */
};

static void two_times_read(struct two_times *t, struct slice value, struct slice other) {
  *t = (struct two_times){0};
  for (size_t i = 0; i < 2; i++) {
    /* One byte more than a time can have is enough to tell a longer string from a time. */
    struct slice inner = without_quotes(i == 0 ? value : other);
    t->texts[i] = (struct slice){inner.at, (size_t)smaller_of(inner.n, ISO_ZONED_BYTES_MAX + 1)};
    if (memchr(inner.at, '\\', t->texts[i].n) != NULL) {
      json_decode_step(&inner, ISO_ZONED_BYTES_MAX + 1, &t->decoded[i]);
      t->texts[i] = slice_of_bytes(&t->decoded[i]);
    }
    t->times[i] = iso_time_read(t->texts[i], false);
  }
}

static void two_times_close(struct two_times *t) {
  bytes_close(&t->decoded[0]);
  bytes_close(&t->decoded[1]);
}

static int compare_strings(struct slice value, struct slice other, size_t *budget) {
  struct two_times t;
  two_times_read(&t, value, other);
  const bool are_instants = t.times[0].kind == ISO_ZONED && t.times[1].kind == ISO_ZONED;
  const int difference =
      are_instants ? iso_time_compare(&t.times[0], &t.times[1]) : strings_compare(value, other, budget);
  if (iso_time_is_date(&t.times[0])) budget_spend(budget, TIMES_UNITS);
  two_times_close(&t);
  return difference;
}

/* ---- One document ---- */

/* A URL names the same document with 17 and "17". */
static bool spell_one_id(struct slice number, struct slice string) {
  if (number.n > FILTER_NUMBER_BYTES_MAX || !json_is_integer(number)) return false;
  struct bytes text = {0};
  struct slice inner = without_quotes(string);
  json_decode_step(&inner, number.n + 1, &text);
  const bool are_same = slice_equal(number, slice_of_bytes(&text));
  bytes_close(&text);
  return are_same;
}

/* Returns true if the condition takes this number and this string for ids. */
static bool are_ids_of_two_types(const struct condition *c, enum json_type type, enum json_type other_type) {
  return c->other.equates_ids && ((type == JSON_NUMBER && other_type == JSON_STRING) ||
                                  (type == JSON_STRING && other_type == JSON_NUMBER));
}

bool two_fields_are_containers(const struct condition *c, struct slice value, struct slice other) {
  return value.at != NULL && other.at != NULL && json_type(value) >= JSON_ARRAY &&
         json_type(value) == json_type(other) && !condition_orders_fields(c);
}

bool two_fields_meet(const struct condition *c, struct slice value, struct slice other, size_t *budget) {
  assert(!two_fields_are_containers(c, value, other));
  if (value.at == NULL || other.at == NULL) return false;
  const enum json_type type = json_type(value);
  budget_spend(budget, COMPARISON_UNITS + (value.n + other.n) / BYTES_PER_UNIT);

  if (are_ids_of_two_types(c, type, json_type(other)))
    return type == JSON_NUMBER ? spell_one_id(value, other) : spell_one_id(other, value);
  if (type != json_type(other)) return false;
  if (type == JSON_NUMBER) return difference_meets(c, json_numbers_compare(value, other));
  if (type == JSON_STRING) return difference_meets(c, compare_strings(value, other, budget));
  return (type == JSON_TRUE || type == JSON_FALSE) && !condition_orders_fields(c);
}

/* ---- Ambiguities ---- */

static bool has_time_of_day(const struct iso_time *time) {
  return time->kind == ISO_LOCAL || time->kind == ISO_ZONED;
}

/* Such strings compare by their bytes. They are ambiguous if they would give another result as times. */
static enum ambiguity ambiguity_of_times(const struct condition *c, const struct two_times *t) {
  const struct iso_time *a = &t->times[0], *b = &t->times[1];
  const bool meets_by_bytes = difference_meets(c, slice_compare(t->texts[0], t->texts[1]));

  /* A day may stand for its start, and then sorts before its times, or for all of them. */
  const bool has_day_and_time =
      (a->kind == ISO_DAY && has_time_of_day(b)) || (b->kind == ISO_DAY && has_time_of_day(a));
  if (has_day_and_time && memcmp(t->texts[0].at, t->texts[1].at, ISO_DAY_BYTES) == 0)
    return meets_by_bytes != difference_meets(c, 0) ? AMBIGUITY_DAY : 0;

  const bool lacks_zone = a->kind == ISO_LOCAL || b->kind == ISO_LOCAL;
  if (lacks_zone && has_time_of_day(a) && has_time_of_day(b))
    return meets_by_bytes != difference_meets(c, iso_time_compare(a, b)) ? AMBIGUITY_ZONE : 0;
  return 0;
}

/* JSON's true and false count as one type. */
static enum json_type kind_of(struct slice value) {
  return json_type(value) == JSON_TRUE ? JSON_FALSE : json_type(value);
}

enum ambiguity two_fields_find_ambiguity(const struct condition *c, struct slice value, struct slice other) {
  if (value.at == NULL && (c->ambiguities & AMBIGUITY_MISSING) != 0) return AMBIGUITY_MISSING;
  if (other.at == NULL) return c->ambiguities & AMBIGUITY_OTHER_MISSING;
  if (value.at == NULL) return 0;
  const enum json_type kind = kind_of(value), other_kind = kind_of(other);
  if (kind == JSON_NULL || other_kind == JSON_NULL || are_ids_of_two_types(c, kind, other_kind)) return 0;

  /* Values that cannot be compared meet every negation. */
  const bool has_order = kind == JSON_NUMBER || kind == JSON_STRING;
  if (kind != other_kind || (!has_order && condition_orders_fields(c)))
    return c->ambiguities & AMBIGUITY_TYPE;

  if (kind != JSON_STRING || (c->ambiguities & AMBIGUITIES_OF_RANGES) == 0) return 0;
  struct two_times t;
  two_times_read(&t, value, other);
  const enum ambiguity ambiguity = c->ambiguities & ambiguity_of_times(c, &t);
  two_times_close(&t);
  return ambiguity;
}

void two_fields_explain(const struct found_ambiguity *found, struct bytes *message) {
  const struct condition *c = found->condition;
  condition_append_field(c, message);
  if (found->kind != AMBIGUITY_IN_ARRAY) {
    bytes_append_string(message, " is ");
    ambiguity_append_value(found->value, message);
    bytes_append_string(message, ", and ");
  } else {
    bytes_append_string(message, " or ");
  }
  json_path_append(&c->other.field, 0, message);

  if (found->kind == AMBIGUITY_IN_ARRAY) {
    bytes_printf(message,
                 " leads through an array, but %s compares single values. To compare two fields of an "
                 "element, write {\"lines\":{\"any\":{\"a\":{\"%s\":\"b\"}}}}.",
                 c->row->name, c->row->name);
    return;
  }
  bytes_append_string(message, " is ");
  ambiguity_append_value(found->other, message);
  if (found->kind == AMBIGUITY_TYPE)
    bytes_append_string(
        message, ". The filter negates a comparison that such values never meet, so it would not spare "
                 "them. Correct the document. If you do mean values of any type, add an alternative "
                 "{\"isNull\":true} for each of the two fields with $or.");
  else if (found->kind == AMBIGUITY_DAY)
    bytes_append_string(message,
                        ". One is a day, and the other a time within it, so the day could mean its start or "
                        "all of it. Store both as days, or both as times.");
  else
    bytes_append_string(message,
                        ". They compare by bytes, since one has no zone. As times in UTC, they give another "
                        "result. Store both with zones.");
}

/* ---- Columns ---- */

/* Takes rows whose strings have no escapes. It leaves out those that may be times in different forms. */
static struct compared_rows compare_text_columns(const struct json_column *column,
                                                 const struct json_column *other, const void *bases,
                                                 uint64_t rows) {
  struct compared_rows result = {0};
  FOR_EACH_BIT (i, rows) {
    const struct slice a = without_quotes(column_value(column, bases, i));
    const struct slice b = without_quotes(column_value(other, bases, i));
    if (a.n + b.n > (size_t)2 * COLUMN_WIDTH_MAX || !bytes_decide(a, b)) continue;
    const int difference = column_compare_two_texts(a, b);
    result.less |= (uint64_t)(difference < 0) << i;
    result.equal |= (uint64_t)(difference == 0) << i;
    result.greater |= (uint64_t)(difference > 0) << i;
  }
  return result;
}

struct filtered_rows two_fields_filter(const struct condition *c, struct json_columns columns, uint64_t rows,
                                       size_t *budget) {
  enum { ROW_UNITS = 3, COMPARED_BYTES_MAX = 512 /* of both values; bounds the work on one row */ };
  const struct json_column *column = columns.by_path[c->path], *other = columns.by_path[c->other.path];
  if ((c->ambiguities & AMBIGUITY_IN_ARRAY) != 0)
    rows &= ~(column->rows[ROWS_IN_ARRAYS] | other->rows[ROWS_IN_ARRAYS]);
  const uint64_t present = rows & column->rows[ROWS_PRESENT] & other->rows[ROWS_PRESENT];
  column_prefetch(column, columns.bases, present, budget);
  column_prefetch(other, columns.bases, present, budget);

  /* Most rows have two short numbers, or two short strings. */
  const struct compared_rows numbers = column_compare_two_numbers(column, other, columns.bases, present);
  const struct compared_rows texts = compare_text_columns(
      column, other, columns.bases, present & column->rows[ROWS_TEXTS] & other->rows[ROWS_TEXTS]);
  const struct compared_rows all = {numbers.less | texts.less, numbers.equal | texts.equal,
                                    numbers.greater | texts.greater};
  const uint64_t compared = all.less | all.equal | all.greater;
  budget_spend(budget, 1 + bits_count(present) * ROW_UNITS);
  struct filtered_rows result = {0};
  if (difference_meets(c, -1)) result.matches |= all.less;
  if (difference_meets(c, 0)) result.matches |= all.equal;
  if (difference_meets(c, 1)) result.matches |= all.greater;
  result.failures = (rows & ~present) | (compared & ~result.matches);

  /* The other rows are compared one by one. */
  FOR_EACH_BIT (i, present & ~compared) {
    if (*budget == 0) break;
    const struct slice a = column_value(column, columns.bases, i), b = column_value(other, columns.bases, i);
    if (a.n + b.n > COMPARED_BYTES_MAX || two_fields_are_containers(c, a, b)) continue;
    if (c->ambiguities != 0 && two_fields_find_ambiguity(c, a, b) != 0) continue;
    if (two_fields_meet(c, a, b, budget))
      result.matches |= bit_at(i);
    else
      result.failures |= bit_at(i);
  }
  return result;
}
