/* Runs the root's scan in short stretches. After each, a $has may have found a better plan, and the joins of
 * derived fields learn how much work is still to come. */
#include "relation/internal.h"

enum { STRETCH_UNITS = 8192 };

/* A scan that has to see all its candidates will take as long for the others as for the first ones. */
static void estimate_work(struct relation_run *run, const struct scan_report *scan) {
  enum { FACTOR_MAX = 32 }; /* the first documents may be unlike the others */
  run->work_factor = 1;
  if (scan->source == NULL || (scan->source->ordered > 0 && !scan->goal.counts && !scan->goal.is_unordered))
    return;
  const uint64_t factor = scan->source->candidates / (scan->examined + 1);
  if (factor > 1) run->work_factor = (uint32_t)smaller_of(factor, FACTOR_MAX);
}

static enum scan_result scan_stretch(struct relations *all, struct scan *scan, size_t *budget) {
  size_t stretch = (size_t)smaller_of(*budget, STRETCH_UNITS);
  *budget -= stretch;
  const enum scan_result result = scan_next(scan, &stretch);
  *budget += stretch;
  if (result == SCAN_MORE) estimate_work(all->run, &scan->report);
  return result;
}

enum scan_result relations_scan_page(struct relations *all, struct scan *scan, bool *has_restarted,
                                     size_t *budget) {
  struct relation_run *run = all->run;
  enum scan_result result = SCAN_MORE;
  run->counts = scan->report.goal.counts;
  while (result == SCAN_MORE && *budget > 0) {
    enum narrowing narrowing = parent_walk_step(all, scan, budget);
    if (narrowing == NARROWING_NONE) narrowing = relations_narrow(all, scan, budget);
    if (narrowing == NARROWING_RESTARTED) {
      *has_restarted = true;
      run->skips_failure = false;
    }
    if (narrowing != NARROWING_NONE) continue;
    result = scan_stretch(all, scan, budget);
    if (result == SCAN_END && !parent_walk_accept(all, scan)) result = SCAN_MORE;
  }

  /* A restart may drop the matches so far, so a skipped one can fail the read only at the end. */
  const bool is_skipped = result == SCAN_MATCH && scan->report.given <= scan->report.selection->offset;
  if (is_skipped && deriver_has_deferred(run->deriver, scan->report.record)) run->skips_failure = true;
  if (result == SCAN_END && run->skips_failure) deriver_raise_deferred(run->deriver);
  return result;
}

void relations_skip_row(struct relations *all, const struct store_record *record) {
  if (all != NULL && deriver_has_deferred(all->run->deriver, record))
    deriver_raise_deferred(all->run->deriver);
}

bool relations_scan_groups(struct relations *all, struct scan *scan, struct groups *groups, size_t *budget) {
  struct relation_run *run = all->run;
  struct row_taker *taker = deriver_row_taker(run->deriver, groups);
  while (groups->error.n == 0 && !scan->report.has_ended) {
    if (run->is_grouping) {
      if (!groups_add_document(groups, budget)) return false;
      run->is_grouping = false;
    }
    if (*budget == 0) return false;
    estimate_work(run, &scan->report);
    run->is_grouping = groups->error.n == 0 && scan_next_untaken(scan, taker, budget) == SCAN_MATCH;
    if (run->is_grouping) deriver_begin_grouping(run->deriver, groups, store_record_id(scan->report.record));
  }
  return true;
}
