/* Finds the revisions of the mistake that the options name: those of its writes, and of its declarations. */
#include "cmd/undo/undo.h"

#include <inttypes.h>

static enum outcome fail(struct undo *undo, const struct disk_fault *fault) {
  client_fail(&undo->client, "%s", fault->text);
  return OUTCOME_FAILED;
}

/* Reads --to and --until. Without the latter, the range ends with the newest revision. */
static enum outcome find_range(struct undo *undo, struct past *past, uint64_t *to, uint64_t *until) {
  struct disk_fault fault;
  if (local_node_find_revision(past, &undo->to_moment, &undo->subject, to, &fault) != 0)
    return fail(undo, &fault);
  *until = past_newest(past);
  if (undo->options->until == NULL) return OUTCOME_DONE;
  if (local_node_find_revision(past, &undo->until_moment, &undo->subject, until, &fault) != 0)
    return fail(undo, &fault);
  if (*until > *to) return OUTCOME_DONE;
  client_fail(&undo->client,
              "--until means revision %" PRIu64 ", which is not after the revision of --to, %" PRIu64
              ". --to is the moment before the mistake; 'coracle history' shows the revisions",
              *until, *to);
  return OUTCOME_INVALID;
}

/* The log names the request's declarations, so nothing is guessed. */
static void take_named_request(struct undo *undo) {
  const struct past_request *request = &undo->request;
  undo->to = request->first - 1;
  undo->until = request->last;
  if (request->first_write == 0) undo->keeps_writes = true;
  if (request->first_declaration == 0) return;
  undo->declarations.since = request->first_declaration - 1;
  undo->declarations.until = request->last_declaration;
  undo->declarations.change = &request->origin;
}

enum outcome undo_find_mistake(struct undo *undo, struct past *past) {
  undo->keeps_writes = undo->options->keep_writes;
  past_request_close(&undo->request);
  if (undo->options->number != NULL) {
    const enum outcome outcome = undo_resolve_number(undo, past);
    if (outcome == OUTCOME_DONE) take_named_request(undo);
    return outcome;
  }

  const enum outcome outcome = find_range(undo, past, &undo->to, &undo->until);
  undo->declarations.since = undo->to;
  undo->declarations.until = undo->until;
  return outcome;
}
