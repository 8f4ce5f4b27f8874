/* PATCH and DELETE of the documents that match a filter. With limit=1 the request is a claim.
 *
 * The leader scans a view of the store, and proposes the matches in batches, one batch at a time. Each write
 * is conditional on the revision that was matched. If a document has changed meanwhile, its filters are
 * evaluated again, so no edit is lost and no deleted document comes back. Followers see only ordinary
 * commands. Where a unique index may reject a write, a batch is proposed as a transaction, so that no
 * document behind the rejected one is changed. A delete of parents adds its actions (bulk_delete.h), and
 * another delete may take thousands of matches at once (large_delete.h). When the schema changes, the scan
 * pauses, and the filter is bound again. With an idempotency key, each entry also stores how far the change
 * has come, so that a retry can continue it (change_progress.c). With $has, a batch also depends on other
 * collections (change_related.c).
 *
 * This file has the endpoint and the job's loop. change.h lists the other files. */
#include "api/idempotency.h"
#include "api/leader.h"
#include "api/parameters.h"
#include "api/preconditions.h"
#include "api/proposals.h"
#include "base/memory.h"
#include "filter/ambiguity.h"
#include "reads/binding.h"
#include "reads/related_change.h"
#include "reads/serial_order.h"
#include "store/old_names.h"
#include "tables/stale_names.h"
#include "writes/change.h"
#include "writes/change_request.h"
#include "writes/write_endpoints.h"

#include <assert.h>
#include <stdlib.h>

enum { CLAIM_SMALL_BYTES = 16 * 1024 }; /* a claim keeps its permit only for a document up to this size */

/* ---- Candidates ---- */

/* Ends the change at the next candidate, which cannot be patched or would violate the schema. If a strict
 * schema refuses the filter, there is no candidate. */
static enum api_action refuse_candidate(struct exchange *x, struct change_job *c, const struct error *error) {
  /* A claim with an idempotency key must get the same refusal when it is repeated, so the log records it. */
  if (c->is_claim && c->is_current && refusal_must_be_recorded(x, error)) {
    c->awaited = AWAITED_OUTCOME;
    return refusal_record(x, &c->job, &c->refusal, error, REFUSAL_NO_OPERATION,
                          change_is_delete(c) ? REFUSED_DELETES : REFUSED_WRITES);
  }

  /* The write that makes the candidate fail may also have made its $has false. */
  if (!change_confirm_batch(x, c)) return API_WORKING;

  /* A deposed leader may refuse wrongly, so a claim reads first. "Busy" says nothing about the data. */
  const struct store_record *document = c->writer.n > 0 ? writer_next(&c->writer)->base : NULL;
  return c->is_current || error->problem == PROBLEM_BUSY ? change_fail(x, c, document, error)
                                                         : change_await(x, c, AWAITED_READ);
}

/* Continues to find out whether the current version of the next candidate matches. */
static enum api_action match_candidate(struct exchange *x, struct change_job *c, size_t *budget) {
  struct bulk_writer *w = &c->writer;
  struct error error;
  if (w->stage == STAGE_NEW) change_update_candidate(x, c, writer_next(w)->base->revision, budget);
  if (w->stage != STAGE_MATCHING || *budget == 0) return API_WORKING;
  if (!change_prepare_evaluation(x, c)) return change_await(x, c, AWAITED_ENTRY);

  const enum evaluation evaluation = evaluator_step(&c->evaluator, budget);
  if (evaluation == EVALUATION_FAILS) writer_drop_next(w);
  if (evaluation != EVALUATION_HOLDS) return API_WORKING;

  /* A document that matches by accident refuses a claim. A larger change has passed its check, so it
   * leaves the document out, as if that had been written after the change. */
  if (c->evaluator.ambiguity.condition != NULL && c->is_claim) {
    change_check_refuse_match(&error, writer_next(w)->base, &c->evaluator.ambiguity);
    return refuse_candidate(x, c, &error);
  }
  if (c->evaluator.ambiguity.condition != NULL) {
    writer_drop_next(w);
    return API_WORKING;
  }
  w->stage = STAGE_HAS_BASE;
  return API_WORKING;
}

/* Takes one step towards the next candidate. */
static enum api_action find_candidate(struct exchange *x, struct change_job *c, size_t *budget) {
  assert(c->writer.ready_n == c->writer.n);
  if (c->is_scanning) return change_scan_step(x, c, budget);

  /* The candidates that an earlier attempt has left come before the first scan. */
  if (c->leftovers.n > 0) {
    change_take_leftover(x, c, budget);
    return API_WORKING;
  }

  /* The matches that were collected from the last view come before a new scan. */
  if (c->matches.n > 0) {
    change_take_collected_match(x, c, budget);
    return API_WORKING;
  }

  /* A sorted scan starts again, and would find the candidates that the last entry had no room for. */
  if (change_sorts_by_fields(c) && c->writer.n > 0 && change_deletes_parents(x, c))
    return change_propose(x, c);

  /* The next scan replaces all that vouches for the $has of these candidates. */
  if (c->related != NULL && c->writer.n > 0) return change_propose(x, c);

  /* While a large entry is being applied, a new view may lack the indexes, and would read every document. */
  if (c->writer.n == 0 && store_hides_indexes(replica_store(x->replica)))
    return change_await(x, c, AWAITED_ENTRY);

  /* Each claim skips the documents of those before it, so permits limit how many run at once. */
  if (change_skips_pending_writes(c)) {
    const bool has_permit = claim_permit_acquire(&c->permit, x, slice_of_bytes(&c->collection));
    if (!has_permit) return API_SLEEPING;
  }
  return change_scan_step(x, c, budget);
}

/* ---- Following the schema ---- */

static bool keeps_its_names(const struct exchange *x, struct change_job *c, struct error *error) {
  const struct slice collection = slice_of_bytes(&c->collection), patch = slice_of_bytes(&c->patch);
  if (!query_keeps_its_names(x, collection, &c->selection->query, c->names_index, error)) return false;
  if (!related_change_keeps_names(list_parameters_of(x), x, c->names_index, error)) return false;
  if (!change_is_delete(c) &&
      !patch_keeps_its_names(x, collection, c->writer.patch_kind, patch, c->names_index, error))
    return false;
  if (c->names_index < replica_applied(x->replica)) c->names_index = replica_applied(x->replica);
  return true;
}

/* A limit must take the documents that a page shows. A change that has begun keeps its order. */
static bool choose_order(struct exchange *x, const struct change_job *c, struct error *error) {
  if (c->limit == UINT64_MAX || c->was_bound_again || c->continues_attempt) return true;
  return !serial_order_applies(x, slice_of_bytes(&c->collection)) ||
         serial_order_set(x, slice_of_bytes(&c->collection), &ensure_list_parameters(x)->selection, error);
}

/* A claim has made no read, so a new leader may not have applied a strict schema that is in force. */
static enum api_action bind_filter(struct exchange *x, struct change_job *c, size_t *budget) {
  const struct slice collection = slice_of_bytes(&c->collection);
  const struct document_version newest = replica_newest_schema(x->replica, collection);
  struct error error;
  if (!c->is_current && newest.is_pending && stored_schema_is_strict(newest.body))
    return change_await(x, c, AWAITED_READ);
  enum schema_result bound = SCHEMA_INVALID;
  if (choose_order(x, c, &error)) bound = list_bind(ensure_list_parameters(x), x, collection, budget, &error);
  if (bound == SCHEMA_MORE) return API_WORKING;
  if (bound == SCHEMA_INVALID || !keeps_its_names(x, c, &error) ||
      !related_change_fits(list_parameters_of(x), x, change_is_delete(c), &error))
    return c->is_claim ? refuse_candidate(x, c, &error) : change_fail(x, c, NULL, &error);

  /* A change that has begun was checked before. */
  if (!c->was_bound_again && !c->continues_attempt && change_needs_check(x, c)) {
    c->phase = PHASE_CHECKING;
    return API_WORKING;
  }
  query_drop_ambiguities(&ensure_list_parameters(x)->selection.query, NULL, AMBIGUITIES_OF_COLLECTIONS);
  c->phase = PHASE_CHANGING;
  return API_WORKING;
}

static bool has_written_all(const struct change_job *c) {
  return (c->is_exhausted && c->matches.n == 0 && c->writer.n == 0) || c->progress->changed_n == c->limit;
}

static bool must_bind_again(const struct exchange *x, struct change_job *c) {
  if (c->schema_index == replica_applied(x->replica)) return false;
  c->schema_index = replica_applied(x->replica);
  if (has_written_all(c)) return false;

  /* A $has also needs its references and rights. If one is gone, the binding reports that. */
  const struct list_parameters *listing = list_parameters_of(x);
  struct error reported_later;
  return !list_is_bound(listing, x, slice_of_bytes(&c->collection)) || !related_change_is_bound(listing, x) ||
         !related_change_fits(listing, x, change_is_delete(c), &reported_later) ||
         store_may_have_old_names_after(replica_store(x->replica), c->names_index);
}

/* No document is evaluated with a filter that is bound to an earlier schema. */
static enum api_action bind_again(struct exchange *x, struct change_job *c) {
  if (c->is_claim) return claim_begin_attempt(x, c);
  change_pause_scan(x->replica, c);
  change_forget_evaluations(x->replica, c);
  writer_restart(&c->writer);
  c->was_bound_again = true;
  c->checked_revision = 0;
  c->phase = PHASE_BINDING;
  return API_WORKING;
}

/* ---- Changing the documents ---- */

/* Returns true if the collected matches come next, still match, and need no actions of references. */
static bool may_take_large_entry(const struct exchange *x, const struct change_job *c) {
  if (!change_is_delete(c) || c->limit != UINT64_MAX || c->is_scanning || c->writer.n > 0) return false;
  return !c->was_bound_again && !c->is_dry_run && !change_deletes_parents(x, c) && change_trusts_matches(c);
}

static enum api_action delete_with_actions(struct exchange *x, struct change_job *c, size_t *budget) {
  struct bulk_writer *w = &c->writer;
  struct error error;
  const enum integrity_verdict verdict = bulk_delete_step(&c->deletion, w, x, budget, &error);
  if (verdict == INTEGRITY_MORE) return API_WORKING;
  if (verdict == INTEGRITY_WAITS) return change_await(x, c, AWAITED_ENTRY);
  if (verdict == INTEGRITY_REFUSES) return refuse_candidate(x, c, &error);
  if (verdict == INTEGRITY_GIVES_UP) return change_fail(x, c, NULL, &error);
  if (!c->is_dry_run) return change_await_outcome(x, c);
  const size_t matches_n = bulk_delete_finish_entry(&c->deletion, x);
  for (size_t i = 0; i < matches_n; i++) change_count_document(c, &w->writes[i], w->writes[i].base);
  if (matches_n > 0) writer_restart(w);
  return API_WORKING;
}

/* The next candidate violates the schema or a reference. */
static enum api_action handle_violation(struct exchange *x, struct change_job *c, struct error *error) {
  /* The documents before this one are changed first. */
  if (c->writer.ready_n > 0) return change_propose(x, c);

  /* A schema that is not applied yet may never be committed, so a refusal waits for it. */
  if (replica_newest_schema(x->replica, slice_of_bytes(&c->collection)).is_pending)
    return leader_can_write(x->view, error) ? change_await(x, c, AWAITED_ENTRY)
                                            : change_fail(x, c, NULL, error);
  return refuse_candidate(x, c, error);
}

/* All candidates are in the batch. Finds another one, proposes the batch, or ends the change. */
static enum api_action continue_batch(struct exchange *x, struct change_job *c, size_t *budget) {
  const struct bulk_writer *w = &c->writer;
  assert(w->ready_n == w->n);

  const bool wants_more = !writer_is_full(w, 0) && c->progress->changed_n + w->n < c->limit;
  const bool may_have_more = !c->is_exhausted || c->matches.n > 0;
  if (wants_more && may_have_more) return find_candidate(x, c, budget);
  if (w->n > 0) return change_propose(x, c);

  /* No match is left, or the limit is reached. A claim may have skipped a match, though. */
  if (c->is_claim && c->progress->changed_n == 0) return claim_handle_no_match(x, c);
  return change_finish(x, c);
}

/* Takes one step of PHASE_CHANGING. */
static enum api_action change_documents(struct exchange *x, struct change_job *c, size_t *budget) {
  struct bulk_writer *w = &c->writer;
  struct error error;

  /* Releasing the thousands of matches of a large entry may take several slices. */
  large_delete_release(&c->large_delete, &c->matches, budget);
  if (*budget == 0) return API_WORKING;

  /* No batch is in the log now, so a stop gets an exact count. A claim goes on, like any single write. */
  assert(c->job.proposals_n == 0);
  if (!c->is_claim && !has_written_all(c) && !leader_can_start_batch(x, &error))
    return change_fail(x, c, NULL, &error);

  /* After a conflict of its $has, a batch starts again on a view that has the other write. */
  if (!change_may_try_again(c, &error)) return change_fail(x, c, NULL, &error);
  if (change_is_blocked(x, c)) return change_await(x, c, AWAITED_ENTRY);

  /* An entry of bulk_delete.h takes several steps, and is finished before the next one begins. */
  if (bulk_delete_is_under_way(&c->deletion)) return delete_with_actions(x, c, budget);

  if (must_bind_again(x, c)) return bind_again(x, c);

  /* If no large entry is worthwhile, an ordinary batch takes the matches. */
  if (may_take_large_entry(x, c)) {
    if (!change_confirm_batch(x, c)) return API_WORKING;
    const enum large_delete_status status =
        large_delete_step(&c->large_delete, x, &c->matches, &c->evaluator, c->checked_revision, budget);
    if (status == LARGE_DELETE_MORE) return API_WORKING;
    if (status == LARGE_DELETE_PROPOSED) return change_await_outcome(x, c);
  }

  /* A batch ends early if an entry with actions takes no more matches, or a failure has cut it. */
  if (bulk_delete_has_enough(&c->deletion, w->ready_n)) return change_propose(x, c);
  if (c->cut_n > 0 && w->ready_n == c->cut_n) return change_propose(x, c);

  /* A large patch may take several slices, and other claims must not wait for it. */
  if (w->stage == STAGE_HAS_BASE && !change_is_delete(c) &&
      writer_next(w)->base->body_bytes + c->patch.n > CLAIM_SMALL_BYTES)
    claim_permit_release(&c->permit);

  switch (writer_prepare(w, x, budget, &error)) {
  case WRITER_MORE:
    return API_WORKING;
  case WRITER_FULL:
    return change_propose(x, c);
  case WRITER_SLEEPS:
    return API_SLEEPING;
  case WRITER_WAITS:
    return change_await(x, c, AWAITED_ENTRY);
  case WRITER_NEEDS_BASE:
    return match_candidate(x, c, budget);
  case WRITER_BAD_PATCH:
    return refuse_candidate(x, c, &error);
  case WRITER_VIOLATION:
    return handle_violation(x, c, &error);
  case WRITER_REFUSED:
    return change_fail(x, c, NULL, &error);
  case WRITER_UNCHANGED: /* only an import by key gets this */
  case WRITER_READY:
    break;
  }
  return continue_batch(x, c, budget);
}

/* ---- The job ---- */

/* A leader that is short of memory keeps leading while a bulk delete advances (node/leadership.c). */
static void note_advance(const struct exchange *x, const struct change_job *c) {
  const bool frees_memory = change_is_delete(c) && !c->is_claim && !c->is_dry_run;
  x->call->delete_advanced_ms = frees_memory && c->phase != PHASE_RESPONDING ? x->view->now_ms : 0;
}

static enum api_action step(struct exchange *x, struct job *job, size_t *budget) {
  struct change_job *c = CONTAINER_OF(job, struct change_job, job);
  enum api_action action = API_WORKING;
  while (action == API_WORKING && *budget > 0 && !x->call->ends_turn && c->phase != PHASE_RESPONDING) {
    if (c->phase == PHASE_BINDING)
      action = bind_filter(x, c, budget);
    else if (c->phase == PHASE_CHECKING)
      action = change_check_step(x, c, budget);
    else if (c->phase == PHASE_CHANGING)
      action = change_documents(x, c, budget);
    else
      action = c->is_claim ? claim_replay(x, c, budget) : change_replay_step(x, c, budget);
  }
  if (action == API_WORKING) note_advance(x, c); /* a long scan advances without a log entry */
  if (action == API_WORKING && c->phase == PHASE_RESPONDING) action = change_write_response(x, c, budget);
  change_keep_log(x->replica, c);

  /* A batch counts twice, because it is also copied into the log. */
  job->bytes = sizeof *c + c->patch.capacity + c->notes.capacity +
               c->matches.capacity * c->matches.item_bytes + writer_memory_bytes(&c->writer) +
               c->writer.bytes + c->documents_bytes + c->body.capacity +
               (c->row != NULL ? sizeof *c->row : 0) + (c->is_scanning ? scan_memory_bytes(&c->scan) : 0);
  job->bytes += bulk_delete_memory_bytes(&c->deletion) + change_checking_memory_bytes(c);
  job->bytes += c->key.progress.capacity + c->leftovers.capacity + change_related_memory_bytes(c);
  return action;
}

static enum api_action result(struct exchange *x, struct job *job, struct replica_result *reply) {
  struct change_job *c = CONTAINER_OF(job, struct change_job, job);
  const struct store_result *stored = &reply->store;

  if (reply->verdict == REPLICA_APPLIED) note_advance(x, c);
  if (c->awaited == AWAITED_READ) {
    if (reply->verdict != REPLICA_READABLE) return job_respond_read_failed(x, reply->verdict);
    c->is_current = true;
    if (c->key.has_key) return change_follow_earlier_attempts(x, c);
  }
  keyed_change_note_result(&c->key, reply);
  if (c->awaited == AWAITED_END) return change_handle_end(x, c);

  /* A claim has dropped its candidates before the wait, so it starts again. */
  if (c->awaited != AWAITED_OUTCOME) return c->is_claim ? claim_begin_attempt(x, c) : API_WORKING;

  /* Another attempt has come further. This one cannot know how far, but the next retry will. */
  if (c->key.is_out_of_turn) return job->proposals_n > 0 ? API_WAITING : change_respond_interrupted(x, c);

  if (c->large_delete.proposed_n > 0) return change_handle_large_delete(x, c, reply);

  /* A batch may span several entries, each with a result of its own. */
  const bool has_all_results = writer_gather_result(&c->writer, job, reply);
  if (!has_all_results) return API_WAITING;

  if (bulk_delete_is_under_way(&c->deletion)) {
    if (stored->operations_n > 0) return change_handle_cascade_outcome(x, c, stored);
    bulk_delete_abandon_entry(&c->deletion, x->replica); /* it is not applied, or is a retry */
  }

  if (reply->verdict != REPLICA_APPLIED) return change_handle_unconfirmed_batch(x, c, reply);
  if (c->is_claim) return claim_handle_outcome(x, c, stored);
  if (stored->outcome != STORE_DONE) return change_handle_failed_transaction(x, c, stored);
  return change_handle_outcomes(x, c, stored->revision, stored->operations, stored->operations_n);
}

static void release(struct job *job) {
  struct change_job *c = CONTAINER_OF(job, struct change_job, job);
  struct bytes *const buffers[] = {&c->collection, &c->patch,     &c->after, &c->sorted_after, &c->body,
                                   &c->position,   &c->leftovers, &c->notes, &c->failures};
  bulk_delete_close(&c->deletion, job->replica);
  change_close_checking(c);
  change_discard_candidates(job->replica, c);
  change_close_related(job->replica, c);
  while (c->documents_n > 0) store_record_unref(c->documents[--c->documents_n]);
  queue_close(&c->matches);
  free(c->documents);
  free(c->row);
  evaluator_close(&c->evaluator);
  refusal_close(&c->refusal);
  keyed_change_close(&c->key);
  free(c->stop);
  store_record_unref(c->stop_document);
  replay_search_free(c->search);
  change_discard_logged_documents(c);
  for (size_t i = 0; i < sizeof buffers / sizeof *buffers; i++) bytes_close(buffers[i]);
  free(c);
}

static void note_fields(struct exchange *x, struct change_job *c) {
  size_t budget = SIZE_MAX;
  struct notes_record record = notes_begin(&c->notes, NOTES_ALL_OPERATIONS);
  notes_add_patch(&record, slice_of_bytes(&c->patch), &budget);
  notes_end(&record, write_notes_purpose(x));
  c->writer.notes = slice_of_bytes(&c->notes);
  x->call->units += SIZE_MAX - budget;
}

enum api_action filtered_write(struct exchange *x) {
  static const struct job_type type = {step, result, release};
  const uint64_t limit = parameter_number(x, "limit", UINT64_MAX);
  const bool claims = change_is_claim(x), is_dry_run = parameter_equals(x, "dry_run", "true");
  struct slice patch;
  enum json_patch_kind kind = JSON_MERGE_PATCH;
  bool is_plain = false;

  if (!preconditions_require_none(x, "If-Match and If-None-Match apply to a single document. In a change by "
                                     "filter, write the condition as a filter."))
    return API_RESPONDED;

  if (!change_read_body(x, &patch, &kind, &is_plain)) return API_RESPONDED;
  if (claims && !idempotency_read_key_with_query(x)) return API_RESPONDED;
  /* A dry run has no effect, so it leaves its key unused. */
  if (!claims && !is_dry_run && !idempotency_read_key_with_query(x)) return API_RESPONDED;
  if (!claims) x->call->job_kind = JOB_CHANGE;

  struct change_job *c = memory_zalloc(sizeof *c);
  c->selection = &list_parameters_of(x)->selection;
  c->progress = change_progress_new(x->call);
  c->evaluator.query = &c->selection->query;
  c->evaluator.checks_ambiguities = true;
  bytes_append_slice(&c->collection, x->collection);
  bytes_append_slice(&c->patch, patch);
  c->writer.patch_kind = kind;
  c->writer.is_plain = is_plain;
  c->writer.spans_entries = true;
  c->writer.has_one_patch = true;
  if (!change_is_delete(c)) note_fields(x, c);
  if (!change_is_delete(c)) c->lasts_ms = parameter_ttl_ms(x);
  c->limit = limit;
  c->is_claim = claims;
  if (claims) names_skip_unknown_time(x);
  c->names_index = names_index_of(x, replica_last_proposal(x->replica));
  c->deletion.allows_parts = change_is_delete(c) && parameter_equals(x, "atomic", "false");
  c->is_dry_run = is_dry_run;
  c->deletion.is_dry_run = change_is_delete(c) && is_dry_run;
  c->matches = QUEUE_OF(struct store_record *);
  if (!claims && idempotency_get_key_and_hash(x->call) != NULL) change_use_key(c);
  if (list_parameters_of(x)->relations != NULL) change_use_related(c, ensure_list_parameters(x));
  /* Even the minimal response to a claim needs its document, for the headers. A dry run makes no
   * patched documents. */
  if (claims || (limit <= CHANGE_LISTED_MAX && !x->call->minimal && (!is_dry_run || change_is_delete(c))))
    c->documents = memory_alloc((size_t)limit * sizeof(struct store_record *));
  c->writer.logs_deleted_documents =
      c->documents != NULL && !x->call->minimal && idempotency_get_key_and_hash(x->call) != NULL;

  /* A claim that succeeds needs no read, so it tries without one. */
  job_begin(x, &c->job, &type);
  note_advance(x, c);
  if (!claims) return change_await(x, c, AWAITED_READ);
  return claim_begin_attempt(x, c);
}
