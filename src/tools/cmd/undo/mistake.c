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

/* The revision of --change is a declaration, or a drop among declarations. Their series is the mistake. */
static void take_series(struct undo *undo) {
  const struct past_series *series = &undo->series;
  past_request_close(&undo->request);
  undo->to = series->since;
  undo->until = series->until;
  if (series->has_drop || series->has_undo_writes)
    undo->rules.only_bulk = true;
  else
    undo->keeps_writes = true;
}

/* Returns true if the log has all declarations of the request's command under its change id. Commands before
 * 0.10.0 and most other programs send none with their declarations, not even beside a drop or an import. */
static bool knows_declarations(const struct past_request *request) {
  const struct command_origin *origin = &request->origin;
  if (!origin->names_declarations || origin_is_lone_declaration(origin)) return false;
  return request->first_declaration != 0 || (origin->kind != ORIGIN_DROP && origin->kind != ORIGIN_IMPORT);
}

/* The log does not say which declarations belong to the request, so this is a guess. Returns true if they
 * have taken the request's place. */
static bool guess_declarations(struct undo *undo, struct past *past, bool has_writes) {
  const enum origin_kind kind = undo->request.origin.kind;
  const struct past_series *series = &undo->series;
  past_series_close(&undo->series);
  if (has_writes && (kind == ORIGIN_RESTORE || kind == ORIGIN_IMPORT))
    past_find_series_of_load(past, &undo->request, &undo->series);
  else if (!has_writes || kind == ORIGIN_DROP)
    past_find_series(past, undo->options->change, &undo->series);
  if (!series->has_declaration) return false;

  undo->declarations.since = series->since;
  undo->declarations.until = series->until;
  if (!undo->options->declarations) return false;
  /* Other collections may have somebody else's declarations among these revisions. */
  if (undo->options->arguments.n == 0 && undo->options->tables == NULL)
    undo->subject.tables = slice_of_bytes(&series->collections);
  if (!series->is_load) take_series(undo);
  return !series->is_load;
}

static enum outcome find_request(struct undo *undo, struct past *past) {
  const struct undo_options *options = undo->options;
  struct disk_fault fault;
  const bool wants_declarations = options->declarations && options->to == NULL;
  const int error = past_find_request(
      past, options->change, wants_declarations ? PAST_WHOLE_CHANGE : PAST_WRITES, &undo->request, &fault);
  undo->to = undo->request.first - 1;
  undo->until = undo->request.last;

  /* With --to and --until, the user chooses the declarations. */
  if (options->to != NULL)
    return error != 0 ? fail(undo, &fault)
                      : find_range(undo, past, &undo->declarations.since, &undo->declarations.until);
  if (error == 0 && knows_declarations(&undo->request)) {
    take_named_request(undo);
    return OUTCOME_DONE;
  }
  const bool has_writes = error == 0 && !origin_is_lone_declaration(&undo->request.origin);
  if (guess_declarations(undo, past, has_writes)) return OUTCOME_DONE;
  return error != 0 ? fail(undo, &fault) : OUTCOME_DONE;
}

enum outcome undo_find_mistake(struct undo *undo, struct past *past) {
  undo->keeps_writes = undo->options->keep_writes;
  past_request_close(&undo->request);
  if (undo->options->number != NULL) {
    const enum outcome outcome = undo_resolve_number(undo, past);
    if (outcome == OUTCOME_DONE) take_named_request(undo);
    return outcome;
  }
  if (undo->options->change != 0) return find_request(undo, past);

  const enum outcome outcome = find_range(undo, past, &undo->to, &undo->until);
  undo->declarations.since = undo->to;
  undo->declarations.until = undo->until;
  return outcome;
}
