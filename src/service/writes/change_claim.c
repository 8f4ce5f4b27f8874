/* The attempts of a claim, which is a change by filter (change.h) with limit=1. claims.h has its permits.
 *
 * A claim skips documents that have a pending write, so concurrent workers get different documents. If only
 * such documents match, it waits a few times, and then competes for them as a larger change does. A claim
 * that succeeds needs no read, because its condition is checked in the log. Any other response, and any
 * larger change, comes after a linearizable read.
 *
 * A claim also skips documents that match only by accident, so that one odd job does not block a queue. If
 * nothing else matches, it starts again, and stops at the first of them as a larger change does. */
#include "writes/change.h"

#include "api/idempotency.h"
#include "api/outcomes.h"

#include <assert.h>

/* ---- Replaying ---- */

enum api_action claim_replay(struct exchange *x, struct change_job *c, size_t *budget) {
  struct store_record *record;
  if (!claim_find_document(x, slice_of_bytes(&c->collection), c->replay.revision, &c->after, budget, &record))
    return API_WORKING;
  if (record != NULL) {
    c->documents[c->documents_n++] = store_record_ref(record);
    c->progress->changed_n = 1;
    change_note_effect(x, c, c->replay.revision);
    return change_begin_response(x, c);
  }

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
  if (c->replay.outcome == STORE_DONE) c->replay.outcome = STORE_DELETED; /* with its actions */
  if (c->replay.outcome == STORE_DELETED || c->replay.outcome == STORE_REPLACED)
    x->response.revision_before = c->progress->revision_before = c->replay.revision - 1;

  /* A deleted document cannot be shown, so the count is the whole response. */
  if (c->replay.outcome == STORE_DELETED) {
    c->progress->changed_n = 1;
    change_note_effect(x, c, c->replay.revision);
    return change_begin_response(x, c);
  }

  /* The original request has failed, or the key belongs to a different one. */
  if (c->replay.outcome != STORE_REPLACED) {
    replay_response_if_retry(&x->response, x->call, &c->replay);
    return API_RESPONDED;
  }

  /* The response shows the patched document only if that is still unchanged, which a deposed leader could get
   * wrong. */
  if (!c->is_current) return change_await(x, c, AWAITED_READ);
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
  c->is_exhausted = c->has_skipped = c->has_skipped_ambiguity = false;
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

  /* Only accidental matches are left. The next attempt reports the first of them as an error. */
  if (c->has_skipped_ambiguity) {
    c->stops_at_ambiguity = true;
    return claim_begin_attempt(x, c);
  }
  return change_begin_response(x, c);
}
