/* Produces the candidates of a scan, and filters them. */
#include "query/scan.h"

#include <stdlib.h>

#include "base/memory.h"
#include "query/id_prefix.h"

/* The cost of reaching a candidate, in units of the budget. Evaluating its filters costs extra. */
enum {
  WALK_UNITS = 24,    /* by stepping to the next document */
  LOOKUP_UNITS = 256, /* by a lookup */
};

static int compare_ids(const void *a, const void *b) {
  const struct store_record *const *x = a, *const *y = b;
  return slice_compare(store_record_id(*x), store_record_id(*y));
}

/* Makes `record` the next candidate. NULL ends the scan. */
static void continue_at(struct scan *scan, struct store_record *record) {
  scan->first = record;
  scan->run = &scan->first;
  scan->run_n = record != NULL;
  scan->before = record;
}

void scan_open(struct scan *scan, const struct store *store, struct slice collection,
               const struct selection *selection, const struct scan_goal *goal) {
  const struct condition *ids = query_ids(&selection->query);
  *scan = (struct scan){.selection = selection,
                        .view = store_view_take_documents(store),
                        .judge = {.query = &selection->query}};
  if (ids == NULL) {
    if (plan_open(&scan->plan, scan->view, collection, selection, goal)) return;
    continue_at(scan, store_view_after(scan->view, collection, goal->after));
    scan->prefix = query_id_beginning(&selection->query);
    return;
  }
  /* A filter lists the ids, so look them up. The view was just taken, and keeps these records alive. */
  size_t n = 0;
  scan->chosen = memory_alloc((ids->operands_n + 1) * sizeof(struct store_record *));
  for (size_t i = 0; i < ids->operands_n; i++) {
    struct store_record *record = store_get(store, collection, slice_of_bytes(&ids->operands[i].text));
    if (record != NULL && slice_compare(store_record_id(record), goal->after) > 0) scan->chosen[n++] = record;
  }
  qsort(scan->chosen, n, sizeof(struct store_record *), compare_ids);
  for (size_t i = 0; i < n; i++)
    if (i == 0 || scan->chosen[i] != scan->chosen[i - 1]) scan->chosen[scan->run_n++] = scan->chosen[i];
  scan->run = scan->chosen;
}

/* Returns the next candidate, or NULL at the end. */
static const struct store_record *next_record(struct scan *scan) {
  if (scan->plan.entries != NULL) return plan_next(&scan->plan);
  if (scan->run_n == 0) {
    if (scan->before == NULL) return NULL;
    scan->run_n = store_view_records(scan->view, scan->before, &scan->run);
    if (scan->run_n == 0) return NULL;
    /* The run may extend into the next collection, so cut it off there. */
    const struct slice collection = store_record_collection(scan->before);
    if (!slice_equal(store_record_collection(scan->run[scan->run_n - 1]), collection)) {
      scan->run_n = 0;
      while (slice_equal(store_record_collection(scan->run[scan->run_n]), collection)) scan->run_n++;
      if (scan->run_n == 0) return NULL;
    }
  }
  const struct store_record *record = *scan->run++;
  scan->run_n--;
  if (scan->before != NULL) scan->before = record;
  scan->has_jumped = scan->prefix.n > 0 && !id_prefix_matches(scan->prefix, store_record_id(record));
  if (scan->has_jumped) { /* the id lacks the prefix, so seek to the next id that could have it */
    const struct slice collection = store_record_collection(record);
    struct store_record *next = NULL;
    if (id_prefix_next(scan->prefix, store_record_id(record), &scan->target)) {
      const struct slice target = slice_of_bytes(&scan->target);
      next = store_view_get(scan->view, collection, target);
      if (next == NULL) next = store_view_after(scan->view, collection, target);
    }
    continue_at(scan, next);
  }
  return record;
}

enum scan_result scan_next(struct scan *scan, size_t *budget) {
  while (*budget > 0) {
    if (!scan->is_evaluating) {
      scan->record = next_record(scan);
      if (scan->record == NULL) return SCAN_END;
      judge_begin(&scan->judge, store_record_body(scan->record));
      budget_spend(budget, scan->plan.entries == NULL && !scan->has_jumped ? WALK_UNITS : LOOKUP_UNITS);
    }
    const enum judgement judgement = judge_go_on(&scan->judge, budget);
    scan->is_evaluating = judgement == JUDGEMENT_MORE;
    if (judgement == JUDGEMENT_HOLDS) return SCAN_MATCH;
  }
  return SCAN_MORE;
}

struct store_view *scan_close(struct scan *scan) {
  free(scan->chosen);
  bytes_close(&scan->target);
  plan_close(&scan->plan);
  judge_close(&scan->judge);
  return scan->view;
}
