/* Proposes the candidates of a change by filter (change.h), one batch at a time, and handles the results. A
 * write that has lost a race stays a candidate. Any other failure stops the change at that document. */
#include "writes/change.h"

#include "api/leader.h"
#include "api/outcomes.h"
#include "api/proposals.h"
#include "base/memory.h"
#include "store/unique.h"
#include "writes/audit.h"

#include <assert.h>

enum { ENTRY_WAIT_MS = 200 }; /* longest single wait for the next log entry */

/* ---- Waits ---- */

enum api_action change_await(struct exchange *x, struct change_job *c, enum awaited what) {
  c->awaited = what;
  if (c->is_claim) change_discard_candidates(x->replica, c);
  change_forget_evaluations(x->replica, c);
  return what == AWAITED_READ ? job_await_linearizable_read(x, &c->job)
                              : job_await_next_entry(x, &c->job, ENTRY_WAIT_MS);
}

enum api_action change_await_outcome(struct exchange *x, struct change_job *c) {
  /* Such a claim is over if its write succeeds, and otherwise starts again with a new view. */
  if (change_skips_pending_writes(c)) change_close_scan(x->replica, c);
  if (change_lacks_room_for_view(x, c)) change_suspend_scan(x->replica, c);
  change_skip_own_entries(x, c);
  c->awaited = AWAITED_OUTCOME;
  return API_WAITING;
}

/* ---- The end of a change ---- */

/* Responds with c->stop, or else with success. */
static enum api_action respond(struct exchange *x, struct change_job *c) {
  return c->stop != NULL ? change_respond_error(x, c, c->stop_document, c->stop) : change_complete(x, c);
}

/* Stores the end of a change with a key, and then responds. Otherwise a late copy of the request could
 * continue the change after its response. */
static enum api_action store_end(struct exchange *x, struct change_job *c) {
  struct bytes summary = {0};
  bulk_delete_abandon_entry(&c->deletion, x->replica);
  change_close_scan(x->replica, c);
  change_forget_evaluations(x->replica, c);
  bulk_delete_write_counts(&c->deletion, &summary);
  const enum end_status status =
      keyed_change_propose_end(&c->key, x, slice_of_bytes(&summary), c->stop, c->progress->has_effect);
  bytes_close(&summary);
  if (status == END_INTERRUPTED) return change_respond_interrupted(x, c);
  if (status == END_LEFT_OUT) return respond(x, c);
  c->awaited = AWAITED_END;
  return API_WAITING;
}

static enum api_action stop_for_good(struct exchange *x, struct change_job *c,
                                     const struct store_record *document, const struct error *error) {
  assert(c->stop == NULL);
  c->stop = memcpy(memory_alloc(sizeof *error), error, sizeof *error);
  /* The error does not own that document, which may be gone before the response. */
  c->stop->has_current = false;
  c->stop->current = NULL;
  /* The record is constant, apart from its count of references. */
  if (document != NULL) c->stop_document = store_record_ref((struct store_record *)(uintptr_t)document);
  return store_end(x, c);
}

enum api_action change_handle_end(struct exchange *x, struct change_job *c) {
  return c->key.has_ended ? respond(x, c) : change_respond_interrupted(x, c);
}

enum api_action change_finish(struct exchange *x, struct change_job *c) {
  return c->key.has_key && !c->key.has_ended ? store_end(x, c) : change_complete(x, c);
}

enum api_action change_fail(struct exchange *x, struct change_job *c, const struct store_record *document,
                            const struct error *error) {
  /* A change that has begun cannot simply be sent again, so it waits for a busy leader for a while. */
  if (c->progress->has_effect && error->problem == PROBLEM_BUSY && x->view->now_ms < c->give_up_ms) {
    writer_restart(&c->writer);
    return change_await(x, c, AWAITED_ENTRY);
  }
  if (!c->key.has_key) return change_respond_error(x, c, document, error);

  /* A retry continues the change, so a passing problem leaves it unfinished. */
  if (problem_interrupts_change(error->problem))
    return c->progress->has_effect ? change_respond_interrupted(x, c)
                                   : change_respond_error(x, c, document, error);

  /* As for a single write, only the stored documents make a refusal final. The client may correct its request
   * under the same key, and may repeat it after a lost race. */
  const bool is_conflict = problem_status(error->problem) == 409 && error->problem != PROBLEM_WRITE_CONFLICT;
  const bool is_final = c->progress->has_effect || is_conflict || refusal_must_be_recorded(x, error);
  return is_final ? stop_for_good(x, c, document, error) : change_respond_error(x, c, document, error);
}

/* ---- Retries ---- */

enum api_action change_follow_earlier_attempts(struct exchange *x, struct change_job *c) {
  const struct earlier_attempts earlier = keyed_change_look_up(&c->key, x);
  struct error error;
  change_restore_counts(x, c, &earlier.stored);
  c->replay.replayed = c->key.has_ended;

  switch (earlier.state) {
  case EARLIER_NONE:
    break;
  case EARLIER_OTHER_REQUEST:
    outcome_to_error(STORE_KEY_REUSED, NULL, &error);
    return respond_error(&x->response, &error);
  case EARLIER_RESUMABLE:
    c->names_index = smaller_of(c->names_index, earlier.names_index);
    if (!change_restore_place(x, c, &earlier.stored, &error)) return stop_for_good(x, c, NULL, &error);
    break;
  case EARLIER_STUCK:
    /* If all its writes have lost their races, the change can simply begin again. */
    if (!c->progress->has_effect) break;
    keyed_change_explain_stuck(&error);
    return stop_for_good(x, c, NULL, &error);
  case EARLIER_COMPLETED:
    return change_complete(x, c);
  case EARLIER_STOPPED:
    error_set(&error, earlier.problem,
              "The original request with this Idempotency-Key failed with this error. To try again, use a "
              "new key.");
    /* The store may have abandoned a change before its first write. A 503 would invite retries for ever. */
    if (problem_interrupts_change(error.problem)) c->progress->has_effect = true;
    return change_respond_error(x, c, NULL, &error);
  }
  return API_WORKING;
}

/* ---- Proposing ---- */

enum api_action change_propose(struct exchange *x, struct change_job *c) {
  struct bulk_writer *w = &c->writer;
  const struct write *first = &w->writes[0];
  struct error error;
  assert(c->is_current || c->is_claim);
  assert(!c->is_dry_run || change_is_delete(c)); /* that of a patch ends with its check */
  assert(c->progress->changed_n + w->n <= c->limit);

  /* The writer proposes the one write of a claim by itself, whether it stores or deletes. */
  enum command_type type = c->is_claim ? COMMAND_PUT : COMMAND_BATCH;
  /* A batch would go on behind a duplicate value, and the change must stop there. */
  if (w->ready_n > 1 && !change_is_delete(c) &&
      store_has_unique_index(replica_store(x->replica), first->collection))
    type = COMMAND_TRANSACTION;

  /* Another claim may have taken the document while this one waited for its next slice. */
  if (change_skips_pending_writes(c) && replica_has_pending_write(x->replica, first->collection, first->id)) {
    writer_restart(w);
    return API_WORKING;
  }

  /* A delete of parents needs its actions first, and a dry run only counts. bulk_delete.h does both. */
  if (c->is_dry_run || change_deletes_parents(x, c)) {
    if (change_lacks_room_for_view(x, c))
      change_suspend_scan(x->replica, c); /* it may wait for other deletes */
    bulk_delete_begin_entry(&c->deletion, w);
    return API_WORKING;
  }

  /* The scan for a batch may have taken long, so the free space is checked again. */
  if (!change_is_delete(c) && !write_has_space(x, w->growth_bytes)) {
    write_explain_no_space(x, w->growth_bytes, &error);
    return change_fail(x, c, NULL, &error);
  }

  if (!change_confirm_batch(x, c)) return API_WORKING;

  /* After WRITER_MORE, the writes are prepared again, because a schema or a parent has changed. */
  const enum writer_status status = writer_propose(w, x, type, &error);
  if (status == WRITER_MORE) return API_WORKING;
  return status == WRITER_REFUSED ? change_fail(x, c, NULL, &error) : change_await_outcome(x, c);
}

/* ---- Results ---- */

void change_count_document(struct change_job *c, struct write *write, struct store_record *document) {
  c->progress->changed_n++;
  if (c->documents != NULL) c->documents[c->documents_n++] = store_record_ref(document);
  writer_finish(&c->writer, write);
}

/* Counts the documents that were written from `revision` on. The others stay in the batch, and are tried
 * again. Returns the document at which the change must stop, or NULL. */
static const struct store_record *count_outcomes(struct exchange *x, struct change_job *c, uint64_t revision,
                                                 const struct store_operation *operations,
                                                 size_t operations_n, struct error *error) {
  const struct store_record *failed = NULL;
  assert(operations_n <= c->writer.ready_n);
  if (!c->is_claim)
    audit_bulk_entry(x, slice_of_bytes(&c->collection), "by filter", revision, operations, operations_n);

  for (size_t i = 0; i < operations_n; i++) {
    struct write *write = &c->writer.writes[i];
    const enum store_outcome outcome = operations[i].outcome;
    if (outcome_http_status(outcome) < 400) {
      change_note_effect(x, c, revision);
      change_count_document(c, write, change_is_delete(c) ? write->base : operations[i].record);
      continue;
    }

    /* Only the first failure is reported. A lost race is none, until the write has lost too many. */
    if (failed != NULL) continue;
    const bool is_tried_again = write_count_lost_race(write, outcome);
    if (is_tried_again) continue;
    failed = write->base;
    outcome_to_error(outcome_is_lost_race(outcome) ? STORE_BASE_MOVED : outcome, operations[i].record, error);
  }
  return failed;
}

enum api_action change_handle_outcomes(struct exchange *x, struct change_job *c, uint64_t revision,
                                       const struct store_operation *operations, size_t operations_n) {
  struct error error;
  const struct store_record *failed = count_outcomes(x, c, revision, operations, operations_n, &error);
  c->cut_n = 0;
  c->give_up_ms = x->view->now_ms + WAIT_DEFAULT_MS;
  writer_restart(&c->writer);
  return failed != NULL ? change_fail(x, c, failed, &error) : API_WORKING;
}

/* A transaction that fails writes nothing. The documents before the failed write are proposed again without
 * it, until it comes first. Only then does its failure count. */
enum api_action change_handle_failed_transaction(struct exchange *x, struct change_job *c,
                                                 const struct store_result *stored) {
  const size_t failed = stored->operations_n - 1;
  if (failed == 0) return change_handle_outcomes(x, c, stored->revision, stored->operations, 1);
  /* If each document wants the value of the next, the last write fails every time. Halving ends that soon. */
  c->cut_n = failed == c->writer.ready_n - 1 ? c->writer.ready_n / 2 : failed;
  c->give_up_ms = x->view->now_ms + WAIT_DEFAULT_MS;
  writer_restart(&c->writer);
  return API_WORKING;
}

/* Handles a batch that was not applied, or only in its first entries, or whose outcome is unknown. */
enum api_action change_handle_unconfirmed_batch(struct exchange *x, struct change_job *c,
                                                const struct replica_result *reply) {
  const struct store_result *stored = &reply->store;
  struct error error;
  assert(reply->verdict != REPLICA_APPLIED);
  if (stored->operations_n > 0)
    count_outcomes(x, c, stored->revision, stored->operations, stored->operations_n, &error);

  /* A larger change must say how far it has come. A claim, or a change without any effect, fails as a single
   * write does. */
  if (reply->verdict == REPLICA_UNKNOWN && !c->is_claim) return change_respond_interrupted(x, c);
  if (!c->progress->has_effect) return respond_write_unconfirmed(&x->response, reply->verdict);

  /* write_is_accepted() sets the error if it knows why the leader has refused the batch. */
  if (write_is_accepted(x, &error))
    error_set(&error, PROBLEM_BUSY, "The leader accepts no more writes at the moment.");
  return change_fail(x, c, NULL, &error);
}

enum api_action change_handle_cascade_outcome(struct exchange *x, struct change_job *c,
                                              const struct store_result *stored) {
  struct error error;
  /* The leader has checked all conditions, so only a unique index on `updated` can refuse the entry. */
  if (stored->outcome != STORE_DONE) {
    const struct store_operation *failed = &stored->operations[stored->operations_n - 1];
    outcome_to_error(failed->outcome, failed->record, &error);
    return change_fail(x, c, NULL, &error);
  }

  /* With atomic=false, an entry may have deleted only children, and no match yet. */
  change_note_effect(x, c, stored->revision);
  c->give_up_ms = x->view->now_ms + WAIT_DEFAULT_MS;
  const size_t matches_n = bulk_delete_finish_entry(&c->deletion, x);
  return matches_n > 0 ? change_handle_outcomes(x, c, stored->revision, stored->operations, matches_n)
                       : API_WORKING;
}

/* If a match has changed, the entry has deleted nothing, and batches take its matches. */
enum api_action change_handle_large_delete(struct exchange *x, struct change_job *c,
                                           const struct replica_result *reply) {
  const struct store_result *stored = &reply->store;
  const size_t n = large_delete_finish(&c->large_delete, reply);
  if (reply->verdict != REPLICA_APPLIED) return change_handle_unconfirmed_batch(x, c, reply);
  c->give_up_ms = x->view->now_ms + WAIT_DEFAULT_MS;
  if (n == 0) return API_WORKING;
  audit_bulk_entry(x, slice_of_bytes(&c->collection), "by filter", stored->revision, stored->operations, n);
  change_note_effect(x, c, stored->revision);
  c->progress->changed_n += n;
  return API_WORKING;
}
