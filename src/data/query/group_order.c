#include "query/group_order.h"

#include <assert.h>
#include <endian.h>

#include "base/heap.h"
#include "filter/instants.h"

enum {
  HEAD_UNITS = 2,     /* cost of comparing two heads */
  VALUE_UNITS = 8,    /* of handling one value, apart from its bytes */
  TIME_UNITS = 16,    /* of converting a time to UTC */
  SUM_UNITS = 48,     /* of writing a sum as text */
  AVERAGE_UNITS = 256 /* likewise */
};

void group_order_open(struct group_order *o, const struct grouping *grouping) {
  *o = (struct group_order){.grouping = grouping, .wanted = UINT64_MAX};
  for (size_t i = 0; i < grouping->keys_n; i++) o->sorted_columns |= bit_at(grouping->keys[i].column);
  if (grouping->having == NULL) return;
  o->evaluator = memory_alloc(sizeof *o->evaluator);
  evaluator_open(o->evaluator, grouping->having);
}

void group_order_close(struct group_order *o) {
  for (size_t i = 0; o->owned_n > 0; i++) {
    if (!o->kept.at[i].is_owned) continue;
    free(o->kept.at[i].group);
    o->owned_n--;
  }
  if (o->evaluator != NULL) evaluator_close(o->evaluator);
  free(o->evaluator);
  free(o->kept.at);
}

size_t group_order_memory_bytes(const struct group_order *o) {
  const size_t growth = o->kept.capacity < o->wanted ? ARRAY_BYTES(o->kept) / 2 : 0;
  return ARRAY_BYTES(o->kept) + growth + (o->evaluator != NULL ? sizeof *o->evaluator : 0);
}

/* Turns the sums, averages and distinct counts among these columns into text. That may happen only once to
 * each. */
static void write_totals(const struct grouping *grouping, struct group *group, uint64_t columns,
                         size_t *budget) {
  FOR_EACH_BIT (i, columns >> (grouping->fields_n + 1)) {
    const enum column_kind kind = grouping->columns[grouping->fields_n + 1 + i].kind;
    const struct column_type *type = &column_types[kind];
    union group_total *total = &group->totals[i];
    if (kind == COLUMN_COUNT_DISTINCT) {
      char digits[U64_DIGITS_MAX];
      const struct slice n = slice_of_u64(total->distinct.n, digits);
      memcpy(total->text, n.at, n.n);
      total->text[n.n] = '\0';
    }
    if (type->write_sum == NULL) continue;
    if (total->sum.count >= type->numbers_min)
      type->write_sum(total->sum, total->text);
    else
      total->text[0] = '\0';
    budget_spend(budget, kind == COLUMN_SUM ? SUM_UNITS : AVERAGE_UNITS);
  }
}

/* ---- Having ---- */

/* The limits of `having` and of a group's values keep this short, so it does not pause. */
static bool passes_having(const struct group_order *o, const struct group *group, size_t *budget) {
  const struct grouping *grouping = o->grouping;
  struct evaluator *e = o->evaluator;
  char count[U64_DIGITS_MAX];
  if (e == NULL) return true;

  /* As in the response, a total without values is null, and a field may be missing. */
  FOR_EACH_BIT (i, grouping->tested_columns) {
    const struct slice value = group_value(grouping, group, i, count);
    e->finder.found[i] = value.at == NULL && i > grouping->fields_n ? slice_of("null") : value;
    budget_spend(budget, VALUE_UNITS + value.n / 4);
  }
  e->finder.in_arrays = 0;
  json_finder_end(&e->finder);

  size_t left = SIZE_MAX;
  evaluator_begin_with_fields(e, (struct slice){0});
  const enum evaluation evaluation = evaluator_step(e, &left);
  assert(evaluation != EVALUATION_MORE);
  budget_spend(budget, SIZE_MAX - left);
  return evaluation == EVALUATION_HOLDS;
}

/* ---- Comparing groups ---- */

/* Groups are ordered by the sort keys, and then by their fields. */
static struct group_sort_key key_at(const struct grouping *grouping, size_t i) {
  return i < grouping->keys_n ? grouping->keys[i] : (struct group_sort_key){i - grouping->keys_n, false};
}

_Static_assert((int)UTC_VALUE_BYTES >= (int)U64_DIGITS_MAX,
               "the storage of a sorted value also takes the count");

/* Returns what a column sorts by. min, max and buckets compare times by their instants, so their groups must
 * sort that way too. */
static struct slice sorted_value(const struct grouping *grouping, const struct group *group, size_t column,
                                 bool puts_nulls_last, char storage[UTC_VALUE_BYTES], size_t *budget) {
  const struct slice value =
      order_sorted_value(group_value(grouping, group, column, storage), puts_nulls_last);
  const struct group_column *c = &grouping->columns[column];
  const bool is_bucket = column == 0 && grouping->edges_n > 0;
  if (!is_bucket && (!group_column_is_extreme(c) || c->is_id)) return value;
  budget_spend(budget, TIME_UNITS);
  return value_convert_to_utc(value, storage);
}

/* Returns true if different values may tie, by collation=caseless or nulls=last. */
static bool has_options(const struct grouping *grouping) {
  return grouping->is_caseless || grouping->puts_nulls_last;
}

static int compare_groups(const struct grouping *grouping, const struct group *a, const struct group *b,
                          bool uses_options, size_t *budget) {
  const bool is_caseless = uses_options && grouping->is_caseless;
  const bool puts_nulls_last = uses_options && grouping->puts_nulls_last;
  int difference = 0;
  for (size_t i = 0; i < grouping->keys_n + grouping->fields_n && difference == 0; i++) {
    const struct group_sort_key key = key_at(grouping, i);
    if (key.column == grouping->fields_n) {
      if (a->count != b->count) difference = a->count > b->count ? 1 : -1;
      if (key.descends) difference = -difference;
      budget_spend(budget, VALUE_UNITS);
      continue;
    }
    char storage[2][UTC_VALUE_BYTES];
    const struct slice x = sorted_value(grouping, a, key.column, puts_nulls_last, storage[0], budget),
                       y = sorted_value(grouping, b, key.column, puts_nulls_last, storage[1], budget);
    if (is_caseless) {
      difference = order_compare_caseless(x, y, key.descends);
      budget_spend(budget, order_caseless_units(x) + order_caseless_units(y));
    } else {
      difference = order_compare_values(x, y, key.descends);
    }
    budget_spend(budget, 2 * (size_t)VALUE_UNITS + (x.n + y.n) / 4);
  }
  return difference;
}

/* Groups have no ids, so the plain order decides between those that the options tie. */
static bool comes_before(const struct grouping *grouping, const struct group *a, const struct group *b,
                         size_t *budget) {
  const int difference = has_options(grouping) ? compare_groups(grouping, a, b, true, budget) : 0;
  return (difference != 0 ? difference : compare_groups(grouping, a, b, false, budget)) < 0;
}

static struct kept_group with_head(const struct grouping *grouping, struct group *group, bool is_owned,
                                   size_t *budget) {
  struct kept_group kept = {.group = group, .is_owned = is_owned};
  struct place_head head = {0};
  for (size_t i = 0; i < grouping->keys_n + grouping->fields_n && head.n < sizeof kept.head; i++) {
    char storage[UTC_VALUE_BYTES];
    const struct group_sort_key key = key_at(grouping, i);
    const struct slice value =
        sorted_value(grouping, group, key.column, grouping->puts_nulls_last, storage, budget);
    budget_spend(budget, 4 * (size_t)VALUE_UNITS + value.n / 4);
    if (grouping->is_caseless) budget_spend(budget, order_caseless_units(value));
    if (!place_head_append(&head, value, key.descends, grouping->is_caseless)) break;
  }

  memcpy(kept.head, head.bytes, sizeof kept.head);
  kept.head[0] = be64toh(kept.head[0]);
  kept.head[1] = be64toh(kept.head[1]);
  return kept;
}

static inline bool is_later(const void *grouping, const void *a, const void *b, size_t *budget) {
  const struct kept_group *one = a, *other = b;
  budget_spend(budget, HEAD_UNITS);
  if (one->head[0] != other->head[0]) return one->head[0] > other->head[0];
  if (one->head[1] != other->head[1]) return one->head[1] > other->head[1];
  return comes_before(grouping, other->group, one->group, budget);
}

static struct heap heap_of(const struct group_order *o, size_t *budget) {
  return (struct heap){o->kept.at, sizeof *o->kept.at, is_later, o->grouping, budget, NULL};
}

/* ---- Keeping the first groups ---- */

/* Returns the bytes that it has freed. */
static size_t drop_group(struct group_order *o, struct group *group, bool is_owned) {
  if (!is_owned) return 0;
  const size_t bytes = group_size(o->grouping, group->key_bytes);
  free(group);
  o->owned_n--;
  return bytes;
}

size_t group_order_add(struct group_order *o, struct group *group, bool is_owned, size_t *budget) {
  const struct grouping *grouping = o->grouping;
  assert(o->sorted_n == 0);
  o->owned_n += is_owned;
  write_totals(grouping, group, grouping->tested_columns, budget);
  if (!passes_having(o, group, budget)) return drop_group(o, group, is_owned);
  o->n++;

  write_totals(grouping, group, o->sorted_columns & ~grouping->tested_columns, budget);
  const bool is_full = o->kept.n == o->wanted;
  if (is_full && !comes_before(grouping, group, o->kept.at[0].group, budget))
    return drop_group(o, group, is_owned);

  const struct kept_group kept = with_head(grouping, group, is_owned, budget);
  if (!is_full) {
    ARRAY_RESERVE(o->kept, o->kept.n + 1);
    heap_add(heap_of(o, budget), o->kept.n++, &kept);
    return 0;
  }
  const struct kept_group last = o->kept.at[0];
  heap_replace(heap_of(o, budget), o->kept.n, 0, &kept);
  return drop_group(o, last.group, last.is_owned);
}

bool group_order_skip(struct group_order *o, uint64_t count, bool is_greatest, size_t *budget) {
  const struct grouping *grouping = o->grouping;
  /* The group counts only if it passes `having`, so its count must decide that too. */
  if ((grouping->tested_columns & ~bit_at(grouping->fields_n)) != 0) return false;
  if (!passes_having(o, &(struct group){.count = count}, budget)) return true;
  if (o->kept.n < o->wanted) return false;

  bool is_after = is_greatest && !has_options(grouping);
  if (grouping->keys_n > 0) {
    const uint64_t last = o->kept.at[0].group->count;
    const struct group_sort_key *key = &grouping->keys[0];
    if (key->column != grouping->fields_n) return false;
    if (grouping->keys_n > 1) is_after = false;
    if (count != last) is_after = (count < last) == key->descends;
  }
  if (is_after) o->n++;
  return is_after;
}

/* ---- The result ---- */

/* Heapsort: the last group moves into the element that the heap frees. */
bool group_order_sort(struct group_order *o, size_t *budget) {
  for (; o->sorted_n < o->kept.n; o->sorted_n++) {
    if (*budget == 0) return false;
    const size_t heap_n = o->kept.n - o->sorted_n;
    const struct kept_group last = o->kept.at[0];
    heap_remove(heap_of(o, budget), heap_n, 0);
    o->kept.at[heap_n - 1] = last;
  }
  return true;
}

const struct group *group_order_take(struct group_order *o, size_t *budget) {
  enum { PREFETCH_DISTANCE = 4 };
  const struct grouping *grouping = o->grouping;
  if (o->taken_n == o->kept.n) return NULL;
  assert(o->sorted_n == o->kept.n);
  if (o->taken_n + PREFETCH_DISTANCE < o->kept.n) {
    const struct group *ahead = o->kept.at[o->taken_n + PREFETCH_DISTANCE].group;
    __builtin_prefetch(ahead);
    __builtin_prefetch(&ahead->totals[grouping_totals_n(grouping)]);
  }

  struct group *group = o->kept.at[o->taken_n++].group;
  const uint64_t written = grouping->tested_columns | o->sorted_columns;
  write_totals(grouping, group, (bit_at(grouping->columns_n) - 1) & ~written, budget);
  budget_spend(budget, VALUE_UNITS);
  return group;
}
