/* The attempts of a claim, which is a change by filter (change.h) with limit=1. claims.h has its permits.
 *
 * A claim skips documents that have a pending write, so concurrent workers get different documents. If only
 * such documents match, it waits a few times, and then competes for them as a larger change does. A claim
 * that succeeds needs no read, because its condition is checked in the log. Any other response, and any
 * larger change, comes after a linearizable read.
 *
 * A claim pays for no check of all matches. It is refused if the document that it would take matches only by
 * accident.
 *
 * A worker must not take up a job that another worker has claimed since. So the replay of a patch needs the
 * document to be unchanged. No workers compete for a deleted document, or with a filter that names one id.
 * Those requests are replayed like any single write (api/replayed_writes.h). */
#include "writes/change.h"

#include "api/idempotency.h"
#include "api/outcomes.h"
#include "api/proposals.h"

#include <assert.h>

/* ---- Replaying ---- */

/* Returns the id if the filter allows only one, and otherwise an empty slice. */
static struct slice only_id(const struct change_job *c) {
  const struct condition *ids = filter_ids(c->selection->query.filter);
  if (ids == NULL || ids->operands_n == 0) return (struct slice){0};

  /* A client may send an id both as a number and as a string. */
  const struct slice id = slice_of_bytes(&ids->operands[0].text);
  for (size_t i = 1; i < ids->operands_n; i++)
    if (!slice_equal(slice_of_bytes(&ids->operands[i].text), id)) return (struct slice){0};
  return id;
}

/* Takes over the reference to `document`, which is NULL if the response cannot show it. */
static enum api_action repeat_success(struct exchange *x, struct change_job *c,
                                      struct store_record *document) {
  if (document != NULL) c->documents[c->documents_n++] = document;
  c->progress->changed_n = 1;
  change_note_effect(x, c, c->replay.revision);
  write_name_replayed_change(x->call, &c->replay, &x->response);
  x->call->change_revision = x->response.change_revision; /* the response may take more steps */
  return change_begin_response(x, c);
}

static enum api_action replay_as_single_write(struct exchange *x, struct change_job *c) {
  /* With the actions of references, a delete is a transaction in the log. */
  const bool has_actions = c->replay.outcome == STORE_DONE;
  struct replayed_write write = {.collection = slice_of_bytes(&c->collection),
                                 .id = only_id(c),
                                 .is_delete = change_is_delete(c),
                                 .needs_entry = change_is_delete(c) && (has_actions || !x->call->minimal)};
  const enum replay_finding finding = replay_search_step(c->search, x, &write, 1);
  if (finding == REPLAY_AWAITS_ENTRY) return API_SLEEPING;
  if (finding == REPLAY_LACKS_WRITES) return repeat_success(x, c, NULL);

  bulk_delete_count_logged_actions(&c->deletion, write.actions);
  return repeat_success(x, c, write.body.n > 0 ? replayed_write_to_record(&write) : NULL);
}

enum api_action claim_replay(struct exchange *x, struct change_job *c, size_t *budget) {
  struct store_record *record;
  if (c->search != NULL) return replay_as_single_write(x, c);
  if (!claim_find_document(x, slice_of_bytes(&c->collection), c->replay.revision, &c->after, budget, &record))
    return API_WORKING;
  if (record != NULL) return repeat_success(x, c, store_record_ref(record));

  struct bytes body = {0};
  problem_begin_body(&body, PROBLEM_DOCUMENT_CHANGED,
                     "The original request with this Idempotency-Key changed a document, but that has been "
                     "written or deleted since. To claim another document, use a new key.");
  response_begin_problem(&x->response, PROBLEM_DOCUMENT_CHANGED);
  http_response_header(x->response.out, "Idempotency-Replayed", slice_of("true"));
  response_end_problem(&x->response, &body);
  return API_RESPONDED;
}

/* Gives the outcome of the original request, which is in c->replay. */
static enum api_action begin_replay(struct exchange *x, struct change_job *c) {
  const enum store_outcome outcome = c->replay.outcome;

  /* The original request has failed, or the key belongs to a different one. */
  if (outcome != STORE_REPLACED && outcome != STORE_DELETED && outcome != STORE_DONE) {
    replay_response_if_retry(&x->response, x->call, &c->replay);
    return API_RESPONDED;
  }
  x->response.revision_before = c->progress->revision_before = c->replay.revision - 1;

  if (change_is_delete(c) || only_id(c).n > 0) {
    assert(c->search == NULL);
    c->search = replay_search_new(x, &c->replay);
  } else if (!c->is_current) {
    /* A deposed leader may not know that another worker has the document. */
    return change_await(x, c, AWAITED_READ);
  }
  c->phase = PHASE_REPLAYING;
  return API_WORKING;
}

/* ---- Attempts ---- */

/* The store remembers a DELETE that has lost a race, so the next attempt needs another key. */
static bool was_lost_race(const struct store_result *first, const void *context) {
  (void)context;
  return outcome_is_lost_race(first->outcome);
}

enum api_action claim_begin_attempt(struct exchange *x, struct change_job *c) {
  change_discard_candidates(x->replica, c);
  c->phase = PHASE_BINDING;
  c->is_exhausted = c->has_skipped = false;
  c->after.n = 0;

  idempotency_rekey_after_conflict(x, was_lost_race, NULL);
  const bool is_repeated = idempotency_find_outcome(x, &c->replay);
  return is_repeated ? begin_replay(x, c) : API_WORKING;
}

enum api_action claim_handle_outcome(struct exchange *x, struct change_job *c,
                                     const struct store_result *stored) {
  assert(c->is_claim);

  /* Another request with this key came first. A new attempt finds its outcome in the store. */
  if (stored->replayed || stored->outcome == STORE_KEY_REUSED) return claim_begin_attempt(x, c);

  /* The proposal was the record of a refusal, which the client may now be told. */
  if (stored->outcome == STORE_REFUSED)
    return change_fail(x, c, c->writer.n > 0 ? c->writer.writes[0].base : NULL, c->refusal.error);

  /* After a lost race, a claim that skips busy documents looks for another one. A claim that competes for
   * them tries the same document again, as a larger change does. */
  if (outcome_is_lost_race(stored->outcome)) {
    if (change_skips_pending_writes(c)) {
      c->attempts++;
      if (c->attempts < PATCH_ATTEMPTS_MAX) return claim_begin_attempt(x, c);
      /* The claim gives up: change_handle_outcomes() counts this race as the write's last. */
      c->writer.writes[0].lost_races = PATCH_ATTEMPTS_MAX - 1;
    }
    idempotency_rekey_after_conflict(x, was_lost_race, NULL);
  }

  const struct store_operation operation = {stored->outcome, stored->record};
  return change_handle_outcomes(x, c, stored->revision, &operation, 1);
}

enum api_action claim_handle_no_match(struct exchange *x, struct change_job *c) {
  assert(c->is_claim && c->progress->changed_n == 0);

  /* A deposed leader may lack a match, so only a linearizable read proves that there is none. */
  if (!c->is_current) return change_await(x, c, AWAITED_READ);

  /* A pending write need not be another claim, so its document may still match afterwards. */
  if (c->has_skipped) {
    c->waits++;
    return change_await(x, c, AWAITED_ENTRY);
  }
  return change_begin_response(x, c);
}
