#include "writes/keyed_change.h"

#include "api/idempotency.h"
#include "api/proposals.h"
#include "base/codec.h"

#include <assert.h>
#include <inttypes.h>

void keyed_change_close(struct keyed_change *k) {
  bytes_close(&k->progress);
}

/* ---- Earlier attempts ---- */

static struct slice rest_of(struct reader *r) {
  const size_t n = reader_left(r);
  return (struct slice){(const char *)get_raw(r, n), n};
}

/* A later release may have stored a code that this one does not know. */
enum problem keyed_change_problem_of_code(struct slice text) {
#define X(symbol, status, code, title) PROBLEM_##symbol,
  static const enum problem all[] = {API_PROBLEMS(X)};
#undef X
  for (size_t i = 0; i < sizeof all / sizeof *all; i++)
    if (slice_is(text, problem_code(all[i]))) return all[i];
  return PROBLEM_CHANGE_INTERRUPTED;
}

struct earlier_attempts keyed_change_look_up(struct keyed_change *k, struct exchange *x) {
  const struct command_once *once = idempotency_get_key_and_hash(x->call);
  struct earlier_attempts earlier = {.problem = PROBLEM_CHANGE_INTERRUPTED};
  struct stored_progress *stored = &earlier.stored;
  struct store_result other;
  assert(k->has_key && once != NULL && k->previous == 0);

  /* The store knows the key of a change, as it does that of a single write. */
  if (!idempotency_find_outcome(x, &other)) return earlier;
  if (!store_find_progress(replica_store(x->replica), once->key, stored) ||
      memcmp(stored->request, once->request, sizeof once->request) != 0)
    return (struct earlier_attempts){.state = EARLIER_OTHER_REQUEST};

  k->previous = stored->revision;
  k->has_ended = stored->state != PROGRESS_UNFINISHED;
  x->response.change_revision = x->call->change_revision = stored->first_revision;
  struct reader summary = reader_of(stored->summary.at, stored->summary.n);
  const struct slice code = get_string8(&summary);
  stored->summary = rest_of(&summary);

  if (k->has_ended) {
    if (code.n > 0) earlier.problem = keyed_change_problem_of_code(code);
    earlier.state = stored->state == PROGRESS_ENDED && code.n == 0 ? EARLIER_COMPLETED : EARLIER_STOPPED;
  } else if (stored->place.n == 0) {
    earlier.state = EARLIER_STUCK;
  } else {
    struct reader place = reader_of(stored->place.at, stored->place.n);
    x->call->write_origin.change = get_u64(&place);
    x->call->write_origin.since = get_u64(&place);
    earlier.names_index = get_u64(&place);
    stored->place = rest_of(&place);
    earlier.state = EARLIER_RESUMABLE;
  }
  return earlier;
}

/* ---- Entries ---- */

static struct slice encode(struct keyed_change *k, struct command_progress step, const char *stop_code) {
  struct bytes summary = {0};
  put_u8(&summary, (uint8_t)strlen(stop_code));
  bytes_append_string(&summary, stop_code);
  bytes_append_slice(&summary, step.summary);
  step.summary = slice_of_bytes(&summary);
  step.previous = k->previous;
  k->progress.n = 0;
  command_progress_encode(&step, &k->progress);
  bytes_close(&summary);
  return slice_of_bytes(&k->progress);
}

void keyed_change_add_progress(struct keyed_change *k, const struct exchange *x, struct command_progress step,
                               uint64_t names_index, struct command *command) {
  enum { OTHER_BYTES_MAX = 256 }; /* of the origin, the key, and the fixed fields of the progress */
  const struct command_origin *origin = &x->call->write_origin;
  struct bytes place = {0};
  assert(k->has_key && origin->change != 0);

  /* A document of nearly the size of an entry leaves no room for a place. */
  const size_t entry_bytes = command_size(command) + OTHER_BYTES_MAX + step.summary.n + step.place.n;
  if (step.place.n > 0 && step.place.n <= PLACE_BYTES_MAX && entry_bytes <= CORACLE_RAFT_ENTRY_BYTES_MAX) {
    put_u64(&place, origin->change);
    put_u64(&place, origin->since);
    put_u64(&place, names_index);
    bytes_append_slice(&place, step.place);
  }
  step.place = slice_of_bytes(&place);
  command->progress = encode(k, step, "");
  bytes_close(&place);
}

void keyed_change_note_result(struct keyed_change *k, const struct replica_result *result) {
  if (!k->has_key || result->verdict != REPLICA_APPLIED) return;
  if (result->store.outcome == STORE_OUT_OF_TURN) k->is_out_of_turn = true;
  /* A transaction that has failed stores no progress. */
  if (result->store.outcome != STORE_DONE) return;
  k->previous = result->index;
  k->has_ended = result->store.has_ended_change;
}

enum end_status keyed_change_propose_end(struct keyed_change *k, struct exchange *x, struct slice summary,
                                         const struct error *stop, bool has_effect) {
  struct error error;
  assert(k->has_key && !k->has_ended && x->call->job->proposals_n == 0);
  /* Requests that free nothing must not fill the last memory with their keys. */
  if (!has_effect && x->view->memory_full) return END_LEFT_OUT;

  const struct command_progress step = {.is_last = true, .summary = summary};
  const struct command end = {.type = COMMAND_PROGRESS,
                              .progress = encode(k, step, stop != NULL ? problem_code(stop->problem) : "")};
  if (write_is_accepted(x, &error) && job_try_propose(x, x->call->job, &end, 0, &error)) return END_PROPOSED;
  return problem_interrupts_change(error.problem) ? END_INTERRUPTED : END_LEFT_OUT;
}

/* ---- Responses ---- */

bool problem_interrupts_change(enum problem problem) {
  return problem_status(problem) == 503 || problem_status(problem) == 504;
}

void keyed_change_explain_stuck(struct error *error) {
  error_set(error, PROBLEM_CHANGE_INTERRUPTED,
            "The request was interrupted, and cannot continue: it is sorted, or its position is no longer "
            "stored. Read the documents, and send the rest with a new Idempotency-Key.");
}

enum api_action keyed_change_respond_interrupted(const struct response *r, uint64_t changed_n) {
  struct response half_done = *r;
  struct bytes body = {0};
  half_done.is_half_done = changed_n > 0;
  problem_begin_body(&body, PROBLEM_CHANGE_INTERRUPTED,
                     "The request was interrupted after at least %" PRIu64 " document%s. To continue it, "
                     "send it again with the same Idempotency-Key.",
                     changed_n, changed_n == 1 ? "" : "s");
  field_u64(&body, "changed", changed_n);
  return respond_problem_body(&half_done, PROBLEM_CHANGE_INTERRUPTED, &body);
}
