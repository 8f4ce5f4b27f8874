/* Finds the documents of a change by filter (change.h). A *match* is a document that the scan has found in a
 * view. It becomes a *candidate* when the writer takes it, with the document's current version.
 *
 * A view keeps the old version of everything that is written while it lives. So the scan moves on to a new
 * view whenever its order allows that. */
#include "writes/change.h"

#include "reads/shapes.h"
#include "store/prefetch.h"

#include <assert.h>
#include <inttypes.h>

enum {
  VIEW_BYTES_MAX = 16 * 1024 * 1024, /* a scan that may take a new view does so after so many bytes */
  MATCH_WRITE_UNITS = 256,           /* cost of looking a document up and of its command */
};

/* ---- Candidates ---- */

void change_update_candidate(struct exchange *x, struct change_job *c, uint64_t matched_revision,
                             size_t *budget) {
  struct bulk_writer *w = &c->writer;
  struct write *next = writer_next(w);

  /* The document is no candidate if another write is about to take it from this claim, if a dry run has
   * counted it as a child already, or if it is deleted by now. */
  const bool skips =
      change_skips_pending_writes(c) && replica_has_pending_write(x->replica, next->collection, next->id);
  budget_spend(budget, MATCH_WRITE_UNITS);
  c->has_skipped |= skips;
  const bool is_taken = skips || bulk_delete_has_counted(&c->deletion, x, next->collection, next->id);
  const struct store_record *current = is_taken ? NULL : writer_load_base(w, x);
  if (current == NULL) {
    writer_drop_next(w);
    return;
  }
  next->id = store_record_id(next->base);
  w->stage = STAGE_HAS_BASE;

  /* The filter is evaluated again if the document, the schema or a related collection has changed since the
   * match. That is also the only way to learn whether the document matches by accident. */
  const bool still_matches =
      next->base->revision == matched_revision && !c->was_bound_again && change_trusts_matches(c);
  if (still_matches && (c->selection->query.ambiguities == 0 || matched_revision <= c->checked_revision))
    return;
  w->stage = STAGE_MATCHING;
  evaluator_begin(&c->evaluator, store_record_body(next->base));
}

static void add_write(struct exchange *x, struct change_job *c, const struct store_record *match,
                      uint64_t number) {
  writer_add(&c->writer, &(struct write){.kind = change_is_delete(c) ? WRITE_DELETE : WRITE_PATCH,
                                         .collection = slice_of_bytes(&c->collection),
                                         .id = store_record_id(match),
                                         .text = slice_of_bytes(&c->patch),
                                         .lasts_ms = c->lasts_ms,
                                         .line = number,
                                         .draft.timestamps = timestamp_rule_of_request(x)});
}

static void add_candidate(struct exchange *x, struct change_job *c, const struct store_record *match,
                          size_t *budget) {
  add_write(x, c, match, ++c->candidates_n);
  change_update_candidate(x, c, match->revision, budget);
}

void change_add_trial(struct exchange *x, struct change_job *c, const struct store_record *match,
                      uint64_t number) {
  assert(c->writer.only_tries && c->writer.n == 0);
  add_write(x, c, match, number);
  /* The record is constant, apart from its count of references. */
  writer_next(&c->writer)->base = store_record_ref((struct store_record *)(uintptr_t)match);
  c->writer.stage = STAGE_HAS_BASE;
}

/* It lies before the position, so it gets no number. No revision is 0, so its filter is evaluated again. */
void change_add_leftover(struct exchange *x, struct change_job *c, const struct store_record *document,
                         size_t *budget) {
  add_write(x, c, document, 0);
  change_update_candidate(x, c, 0, budget);
}

static void prefetch_matches(const struct exchange *x, const struct queue *matches) {
  struct store_record *records[PREFETCHED_MAX];
  const size_t n = smaller_of(matches->n, PREFETCHED_MAX);
  for (size_t i = 0; i < n; i++) records[i] = *(struct store_record **)queue_at(matches, i);
  store_prefetch_documents(replica_store(x->replica), records, n);
}

void change_take_collected_match(struct exchange *x, struct change_job *c, size_t *budget) {
  if (c->matches.n % PREFETCHED_MAX == 0) prefetch_matches(x, &c->matches);
  struct store_record *match = *(struct store_record **)queue_at(&c->matches, 0);
  queue_pop(&c->matches);
  large_delete_forget_checks(&c->large_delete);
  add_candidate(x, c, match, budget);
  store_record_unref(match);
}

void change_discard_candidates(struct replica *replica, struct change_job *c) {
  claim_permit_release(&c->permit);
  writer_clear(&c->writer);
  change_close_scan(replica, c);
  for (struct store_record **match; (match = queue_at(&c->matches, 0)) != NULL; queue_pop(&c->matches))
    store_record_unref(*match);
}

/* ---- Closing the scan ---- */

void change_close_scan(struct replica *replica, struct change_job *c) {
  if (c->is_scanning) job_free_store_view(replica, scan_close(&c->scan));
  if (c->is_scanning || c->paused_view != NULL) change_end_scan_run(c);
  if (c->paused_view != NULL) job_free_store_view(replica, c->paused_view);
  c->is_scanning = false;
  c->paused_view = NULL;
}

/* Makes the next scan begin behind the latest match. */
static void save_place(struct change_job *c) {
  const struct query *query = &c->selection->query;
  if (!c->is_scanning || c->scan.report.given == 0) return;
  c->after.n = c->sorted_after.n = 0;
  if (query->keys_n == 0) {
    bytes_append_slice(&c->after, c->scan.report.place.id);
    return;
  }
  order_write(query, &c->scan.report.place, &c->sorted_after);
  const bool is_valid = order_read(query, slice_of_bytes(&c->sorted_after), &c->after_place, &c->after);
  assert(is_valid);
}

void change_suspend_scan(struct replica *replica, struct change_job *c) {
  if (!change_sorts_by_fields(c)) save_place(c);
  change_close_scan(replica, c);
}

void change_pause_scan(struct replica *replica, struct change_job *c) {
  if (!c->is_scanning) return;
  save_place(c);
  c->paused_view = scan_close(&c->scan);
  c->is_scanning = false;

  /* Only a scan that is sorted by fields needs the same view again. */
  if (!change_sorts_by_fields(c)) change_close_scan(replica, c);
}

bool change_lacks_room_for_view(const struct exchange *x, const struct change_job *c) {
  /* A dry run writes nothing, and a claim only one document. */
  if (c->is_dry_run || c->is_claim) return false;
  /* A sorted patch needs its view to the end; a sorted deletion can start again. */
  if (change_sorts_by_fields(c) && !change_is_delete(c)) return false;

  /* The view would also keep the children, whose size is not known. */
  if (change_deletes_parents(x, c) && store_limits_copies(replica_store(x->replica))) return true;
  const uint64_t bytes = change_is_delete(c) ? 0 : 2 * VIEW_BYTES_MAX; /* in the view, and in the log */
  return !store_has_room_for_view(replica_store(x->replica), slice_of_bytes(&c->collection), bytes);
}

/* ---- Scanning ---- */

/* While a view lives, each write copies leaves of all indexes. So an unsorted change of all matches takes
 * them out of its view, and frees the view before it writes them. With a limit, it could collect too many.
 * But in serial order, each further scan may cost a pass over the collection. And a batch with $has needs the
 * filter for itself. */
bool change_collects_matches(const struct change_job *c) {
  if (c->related != NULL) return true;
  if (c->selection->has_serial_order) return !c->is_claim;
  return c->limit == UINT64_MAX && c->selection->query.keys_n == 0;
}

/* Returns how many matches to ask the scan for. Each other claim may have taken one. If matches have dropped
 * out, the number doubles, since each request may cost a pass over the collection. With $has, it may
 * cost one over each related collection too. */
static uint64_t matches_wanted(const struct exchange *x, const struct change_job *c) {
  const uint64_t max = change_sorts_by_fields(c) || c->related != NULL ? SELECTION_SORTED_MAX : PLAN_PASS_MAX;
  uint64_t n = c->limit - c->progress->changed_n - c->writer.n;
  if (change_skips_pending_writes(c)) n += claim_permits_in_use(x->api, slice_of_bytes(&c->collection));
  if (c->is_scanning && n < 2 * c->scan.report.given) n = 2 * c->scan.report.given;
  return n < max ? n : max;
}

bool change_may_sort_too_many(const struct change_job *c) {
  return change_sorts_by_fields(c) && c->limit > SELECTION_SORTED_MAX && c->progress->changed_n == 0;
}

bool change_require_sortable(struct exchange *x, const struct change_job *c) {
  const struct scan_report *report = &c->scan.report;
  if (report->given > 1 || !report->goal.counts || report->total <= SELECTION_SORTED_MAX) return true;
  return reject_request(x, PROBLEM_INVALID_PARAMETER,
                        "Nothing was changed: %" PRIu64 " documents match, and a sorted change can have at "
                        "most %d. Leave out sort, or use a lower limit.",
                        report->total, SELECTION_SORTED_MAX);
}

/* Opens the scan. An open scan in the order of ids continues on a new view, so that the old versions of the
 * changed documents are freed. Any other cannot: a patch may move a document ahead of the scan. */
static void open_scan(struct exchange *x, struct change_job *c) {
  const struct store *store = replica_store(x->replica);
  struct scan_goal goal = {.first = matches_wanted(x, c), .counts = change_may_sort_too_many(c)};

  /* A view that will not outlive a batch need not give more than one. */
  if (change_lacks_room_for_view(x, c) && !c->selection->has_serial_order)
    goal.first = smaller_of(goal.first, COMMAND_BATCH_MAX);

  /* A claim that has closed its scan starts from the first match again. */
  const bool continues = c->is_scanning || !c->is_claim;
  if (c->is_scanning) change_suspend_scan(x->replica, c);
  if (continues) goal.after = slice_of_bytes(&c->after);
  goal.after_values = c->after_place.values;

  struct store_view *view = c->paused_view != NULL ? c->paused_view : store_view_take_documents(store);
  change_begin_scan_run(x, c, view);
  change_begin_trust(x, c);
  scan_open_view(&c->scan, view, store, slice_of_bytes(&c->collection), c->selection, &goal);
  c->is_scanning = true;
  c->paused_view = NULL;
  c->view_bytes = 0;
}

/* Takes the match that the scan has just found. */
static enum api_action take_match(struct exchange *x, struct change_job *c, size_t *budget) {
  if (!change_require_sortable(x, c)) return API_RESPONDED;

  c->view_bytes += c->scan.report.record->body_bytes;
  if (!change_collects_matches(c)) {
    add_candidate(x, c, c->scan.report.record, budget);
    return API_WORKING;
  }

  /* The record is constant, apart from its count of references. */
  *(struct store_record **)queue_push(&c->matches) =
      store_record_ref((struct store_record *)(uintptr_t)c->scan.report.record);
  if (c->view_bytes > VIEW_BYTES_MAX) change_suspend_scan(x->replica, c);
  return API_WORKING;
}

static void handle_end_of_scan(struct exchange *x, struct change_job *c) {
  /* The scan was asked for goal.first matches. If it has found as many, there may be more. */
  c->is_exhausted = c->scan.report.given < c->scan.report.goal.first;

  /* Collected matches are written without the view. */
  if (change_collects_matches(c)) {
    change_suspend_scan(x->replica, c);
    return;
  }
  if (c->is_exhausted) return;

  /* Only a scan in the order of ids can continue on a new view. */
  if (change_sorts_by_fields(c))
    scan_want_more(&c->scan, matches_wanted(x, c));
  else
    open_scan(x, c);
}

enum api_action change_scan_step(struct exchange *x, struct change_job *c, size_t *budget) {
  const bool is_view_used_up = !change_sorts_by_fields(c) && c->view_bytes > VIEW_BYTES_MAX;
  if (!c->is_scanning || is_view_used_up) open_scan(x, c);

  const enum scan_result found = change_scan_next(x, c, budget);
  shape_count_scan(x, &c->scan); /* for the statistics of GET /v1/activity */
  if (found == SCAN_MATCH) return take_match(x, c, budget);
  if (found == SCAN_END) handle_end_of_scan(x, c);
  return API_WORKING;
}
