/* Turns filters and sort keys into index ranges, and compares their cost with that of a full scan. */
#include "query/plan.h"

#include <stdlib.h>

#include "base/memory.h"

enum {
  SCANNED_PER_LOOKUP = 8, /* a full scan reads this many documents in the time of one lookup by index */
  RANGES_MAX = 256,       /* a filter with more ranges takes too long to plan */
};

/* `n` consecutive index entries, starting at rank `at`. */
struct index_range {
  uint64_t at, n;
};

static uint64_t rank_before(const struct index *entries, struct slice key) {
  return index_rank(entries, &(struct index_key){.collection = key});
}

static uint64_t rank_after(const struct index *entries, struct slice key) {
  return index_rank(entries, &(struct index_key){.collection = key, .past_collection = true});
}

/* Returns the key of the index entry at `rank`, which must exist. */
static struct slice key_at(const struct index *entries, uint64_t rank) {
  struct store_record *const *records;
  return index_run_at(entries, rank, &records) > 0 ? store_record_collection(records[0]) : (struct slice){0};
}

static void add_range(struct plan *plan, uint64_t at, uint64_t end) {
  if (at < end) plan->ranges[plan->ranges_n++] = (struct index_range){at, end - at};
}

static int compare_ranges(const void *a, const void *b) {
  const struct index_range *x = a, *y = b;
  return x->at < y->at ? -1 : x->at > y->at;
}

/* Sorts the ranges, merges those that overlap, and counts their documents. */
static void merge_ranges(struct plan *plan) {
  size_t n = 0;
  qsort(plan->ranges, plan->ranges_n, sizeof *plan->ranges, compare_ranges);
  for (size_t i = 0; i < plan->ranges_n; i++) {
    const struct index_range next = plan->ranges[i];
    struct index_range *last = n > 0 ? &plan->ranges[n - 1] : NULL;
    if (last == NULL || last->at + last->n < next.at)
      plan->ranges[n++] = next;
    else if (last->at + last->n < next.at + next.n)
      last->n = next.at + next.n - last->at;
  }
  plan->ranges_n = n;
  plan->documents = 0;
  for (size_t i = 0; i < n; i++) plan->documents += plan->ranges[i].n;
  plan->is_by_id = plan->documents == 0 ||
                   (n == 1 && slice_equal(key_at(plan->entries, plan->ranges[0].at),
                                          key_at(plan->entries, plan->ranges[0].at + plan->documents - 1)));
}

/* Finds the index ranges for a filter. Returns false if the filter has none, or too many. */
static bool plan_filter(struct plan *plan, const struct condition *condition) {
  const size_t n = ranges_of_condition(condition);
  struct value_key unknown;
  if (n == 0 || n > RANGES_MAX) return false;
  plan->ranges = memory_alloc((n + 1) * sizeof *plan->ranges);
  value_key_first(&unknown, KEY_UNKNOWN); /* a value that is not yet indexed may match any filter */
  add_range(plan, rank_before(plan->entries, value_key_slice(&unknown)),
            rank_after(plan->entries, value_key_slice(&unknown)));
  for (size_t i = 0; i < n; i++) {
    struct key_range range;
    range_of_condition(condition, i, &range);
    add_range(plan, rank_before(plan->entries, value_key_slice(&range.from)),
              rank_after(plan->entries, value_key_slice(&range.to)));
  }
  merge_ranges(plan);
  return true;
}

/* Finds the index ranges that hold the first `need` documents of a sort order, by its first sort key.
 *
 * Entries with equal keys are in id order, which is also the order of the result. That does not hold if there
 * are further sort keys, or if the index key is a truncated value. Then all entries with the key are
 * included. */
static void plan_order(struct plan *plan, const struct selection *s, uint64_t needed) {
  enum { ORDER_RANGES_MAX = 5 };
  const struct index *entries = plan->entries;
  const bool has_one_key = s->query.keys_n == 1, has_cursor = s->after.n > 0;
  struct value_key key;
  plan->ranges = memory_alloc(ORDER_RANGES_MAX * sizeof *plan->ranges);
  value_key_first(&key, KEY_UNKNOWN);
  const uint64_t first_known = rank_after(entries, value_key_slice(&key));
  value_key_first(&key, KEY_MISSING); /* documents without the field sort last in both directions */
  const uint64_t first_missing = rank_before(entries, value_key_slice(&key));
  add_range(plan, 0, first_known);

  if (has_cursor) value_key_of(&key, s->after_place.values[0]);
  const bool descends = s->query.keys[0].descends && !(has_cursor && key.bytes[0] == KEY_MISSING);
  uint64_t from = descends ? first_missing : first_known;
  if (has_cursor) { /* include the remaining documents that have the cursor's key */
    const struct slice last = value_key_slice(&key);
    const uint64_t begin = rank_before(entries, last), end = rank_after(entries, last);
    uint64_t rest = begin;
    if (has_one_key && value_key_is_exact(last)) {
      rest = index_rank(entries, &(struct index_key){.collection = last, .id = s->after_place.id});
      needed -= end - rest < needed ? end - rest : needed;
    }
    add_range(plan, rest, end);
    from = descends ? begin : end;
  }

  if (descends && needed > 0 &&
      needed < from - first_known) { /* keys descend, but ids within one key ascend */
    const struct slice last = key_at(entries, from - needed);
    const uint64_t begin = rank_before(entries, last);
    uint64_t end = rank_after(entries, last);
    if (end > from) end = from;
    add_range(plan, end, from);
    add_range(plan, begin, has_one_key && value_key_is_exact(last) ? begin + needed - (from - end) : end);
    needed = 0;
  } else if (descends && needed > 0) {
    add_range(plan, first_known, from);
    needed -= from - first_known;
    from = first_missing;
  }
  if (needed > 0) {
    uint64_t to = index_records(entries);
    if (needed < to - from) {
      const struct slice last = key_at(entries, from + needed - 1);
      to = has_one_key && value_key_is_exact(last) ? from + needed : rank_after(entries, last);
    }
    add_range(plan, from, to);
  }
  merge_ranges(plan);
}

/* Returns the filter whose index yields the fewest documents, or NULL if no filter has a usable index. */
static const struct condition *best_filter(const struct plan *empty, const struct query *query) {
  const struct condition *best = NULL;
  uint64_t fewest = 0;
  for (size_t i = 0; i < query->conditions_n; i++) {
    const struct condition *condition = &query->conditions[i];
    struct plan candidate = *empty;
    candidate.entries =
        store_view_index(empty->view, empty->collection, &query->paths.paths[condition->path]);
    if (candidate.entries == NULL || !plan_filter(&candidate, condition)) continue;
    if (best == NULL || candidate.documents < fewest) {
      best = condition;
      fewest = candidate.documents;
    }
    free(candidate.ranges);
  }
  return best;
}

/* Returns true if the plan costs less than scanning all `total` documents of the collection. */
static bool beats_full_scan(const struct plan *plan, const struct selection *s, const struct scan_goal *goal,
                            uint64_t total) {
  const struct query *query = &s->query;
  uint64_t looked_up = plan->documents, scanned = total;
  if (goal->by_id && !plan->is_by_id) return false;
  if (query->keys_n == 0 && goal->first < plan->documents) {
    /* A full scan can stop early here. Estimate its length by assuming that the matches are spread evenly. */
    scanned = goal->first * (total / plan->documents);
    if (plan->is_by_id && query->conditions_n == 1 && query->words_n == 0) looked_up = goal->first;
  }
  return looked_up <= scanned / SCANNED_PER_LOOKUP;
}

void plan_close(struct plan *plan) {
  free(plan->ranges);
  *plan = (struct plan){0};
}

bool plan_open(struct plan *plan, const struct store_view *view, struct slice collection,
               const struct selection *s, const struct scan_goal *goal) {
  const struct store_record *any = store_view_after(view, collection, (struct slice){0});
  const struct query *query = &s->query;
  *plan = (struct plan){0};
  if (any == NULL) return false;
  plan->view = view;
  plan->collection = store_record_collection(any);
  const struct condition *condition = best_filter(plan, query);
  if (condition != NULL) {
    plan->entries = store_view_index(view, plan->collection, &query->paths.paths[condition->path]);
    if (!plan_filter(plan, condition)) plan->entries = NULL;
  } else if (!query_selects(query) && query->keys_n > 0) {
    plan->entries = store_view_index(view, plan->collection, &query->paths.paths[query->keys[0].path]);
    if (plan->entries != NULL) plan_order(plan, s, goal->first);
  }
  if (plan->entries == NULL || !beats_full_scan(plan, s, goal, store_view_count(view, collection))) {
    plan_close(plan);
    return false;
  }
  if (goal->after.n > 0 && plan->is_by_id && plan->ranges_n > 0) {
    /* All entries have the same key, so one lookup skips the ids up to `after`. */
    struct index_range *only = &plan->ranges[0];
    const struct index_key last = {.collection = key_at(plan->entries, only->at), .id = goal->after};
    const uint64_t passed = index_rank(plan->entries, &last) - only->at;
    only->at += passed;
    only->n -= passed;
  }
  return true;
}

const struct store_record *plan_next(struct plan *plan) {
  while (plan->run_n == 0) {
    if (plan->next == plan->ranges_n) return NULL;
    struct index_range *range = &plan->ranges[plan->next];
    if (range->n == 0) {
      plan->next++;
      continue;
    }
    plan->run_n = index_run_at(plan->entries, range->at, &plan->run);
    if (plan->run_n > range->n) plan->run_n = (size_t)range->n;
    range->at += plan->run_n;
    range->n -= plan->run_n;
  }
  plan->run_n--;
  return store_view_get(plan->view, plan->collection, store_record_id(*plan->run++));
}
