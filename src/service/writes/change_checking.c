/* Scans the matches of a change by filter (change.h) once before its first write, and refuses the change if
 * its filter takes a document by accident (reads/change_check.h).
 *
 * No ambiguity stops the change afterwards. A document that was written since, and matches only by accident,
 * is left out, as if it had come after the change. */
#include "writes/change.h"

#include <assert.h>

#include "reads/shapes.h"

/* Where only ranges are in doubt, the scan itself finds an ambiguous match. It then only counts, and reads no
 * document of a range whose strings are beyond doubt. */
static bool is_checked_by_count(const struct change_job *c) {
  return c->limit == UINT64_MAX && (c->selection->query.ambiguities & ~(unsigned)AMBIGUITIES_OF_RANGES) == 0;
}

static void open_scan(struct exchange *x, struct change_job *c) {
  const bool is_sorted = c->selection->query.keys_n > 0;
  struct scan_goal goal = {
      .first = c->limit, .is_unordered = c->limit == UINT64_MAX && !is_sorted, .is_long = is_sorted};
  if (change_sorts_by_fields(c))
    goal.first = smaller_of(c->limit, SELECTION_SORTED_MAX); /* more are refused */
  if (is_checked_by_count(c))
    goal = (struct scan_goal){.first = 1, .counts = true, .only_counts = true, .ends_at_ambiguity = true};

  scan_open(&c->scan, replica_store(x->replica), slice_of_bytes(&c->collection), c->selection, &goal);
  c->is_scanning = true;
  c->check = change_check_new(&c->selection->query);
  c->has_unchecked_match = false;
  /* With a limit, the change may reach documents that the check has not. */
  c->checked_revision = c->limit == UINT64_MAX ? replica_applied(x->replica) : 0;
}

static enum check_verdict check_matches(struct exchange *x, struct change_job *c, size_t *budget,
                                        struct error *error) {
  const struct scan_report *report = &c->scan.report;
  while (c->has_unchecked_match || !report->has_ended) {
    if (!c->has_unchecked_match) {
      const enum scan_result found = scan_next(&c->scan, budget);
      shape_count_scan(x, &c->scan);
      if (found == SCAN_MORE) return CHECK_MORE;
      c->has_unchecked_match = found == SCAN_MATCH && !is_checked_by_count(c);
      continue;
    }
    const enum check_verdict verdict = change_check_match(c->check, report->record, budget, error);
    if (verdict != CHECK_PASSES) return verdict;
    c->has_unchecked_match = false;
  }

  if (report->ambiguity.condition != NULL) {
    change_check_refuse_match(error, report->record, &report->ambiguity);
    return CHECK_REFUSES;
  }
  return change_check_finish(c->check, report->view, report->collection, report->given < report->goal.first,
                             budget, error);
}

enum api_action change_check_step(struct exchange *x, struct change_job *c, size_t *budget) {
  assert(c->phase == PHASE_CHECKING && c->is_current && !c->is_claim && !c->progress->has_effect);
  if (c->check == NULL) open_scan(x, c);
  struct error error;
  const enum check_verdict verdict = check_matches(x, c, budget, &error);
  if (verdict == CHECK_MORE) return API_WORKING;

  change_close_scan(x->replica, c);
  change_check_free(c->check);
  c->check = NULL;
  if (verdict == CHECK_REFUSES) return change_fail(x, c, NULL, &error);
  c->phase = PHASE_CHANGING;
  return API_WORKING;
}
