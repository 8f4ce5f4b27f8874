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

/* The revision of --change is a declaration, or a drop among declarations. Their series is the mistake. */
static void take_series(struct undo *undo) {
  const struct past_series *series = &undo->series;
  undo->request = (struct past_request){0};
  undo->to = series->since;
  undo->until = series->until;
  if (series->has_drop || series->has_undo_writes)
    undo->rules.only_bulk = true;
  else
    undo->keeps_writes = true;
  if (undo->subject.collection.n + undo->subject.tables.n == 0)
    undo->subject.tables = slice_of_bytes(&series->collections);
}

static enum outcome find_request(struct undo *undo, struct past *past) {
  const struct undo_options *options = undo->options;
  struct undo_declarations *declarations = &undo->declarations;
  struct disk_fault fault;
  const int error = past_find_request(past, options->change, &undo->request, &fault);
  const enum origin_kind kind = undo->request.origin.kind;
  undo->to = undo->request.first - 1;
  undo->until = undo->request.last;
  if (options->to != NULL)
    return error != 0 ? fail(undo, &fault)
                      : find_range(undo, past, &declarations->since, &declarations->until);

  /* The log does not say which declarations belong to a request, so this is a guess. */
  if (error == 0 && (kind == ORIGIN_RESTORE || kind == ORIGIN_IMPORT))
    past_find_series_of_load(past, &undo->request, &undo->series);
  else if (error != 0 || kind == ORIGIN_DROP)
    past_find_series(past, options->change, &undo->series);
  if (undo->series.has_declaration) {
    declarations->since = undo->series.since;
    declarations->until = undo->series.until;
  }
  if (options->declarations && undo->series.has_declaration && undo->series.collections.n > 0) {
    take_series(undo);
    return OUTCOME_DONE;
  }
  return error != 0 ? fail(undo, &fault) : OUTCOME_DONE;
}

enum outcome undo_find_mistake(struct undo *undo, struct past *past) {
  undo->keeps_writes = undo->options->keep_writes;
  if (undo->options->change != 0) return find_request(undo, past);
  const enum outcome outcome = find_range(undo, past, &undo->to, &undo->until);
  undo->declarations.since = undo->to;
  undo->declarations.until = undo->until;
  return outcome;
}
