/* Stores how far a change by filter (change.h) with an idempotency key has come, and continues from there.
 * keyed_change.h has the rules that it shares with imports. A claim is a single write, and is not meant here.
 *
 * An unsorted change takes its candidates in the order of their ids. Its *position* is the last candidate
 * that it has proposed. A retry scans only behind the position, so no document is changed twice. Before that,
 * it takes the *leftovers*: the candidates up to the position that are not written, mostly because they have
 * lost a race. A sorted change has no position, since its own writes move documents in its order.
 *
 * The summary has the counts of bulk_delete.h. The place:
 *
 *   1     1 if the change is in serial order, else 0
 *   2     n = length of the position; 0 before the first candidate
 *   n     an id, or in serial order a place as order_write() gives it
 *   rest  the leftovers that are not in the batch, each as a length in 2 bytes and an id
 *
 * The store adds the writes of the batch that have failed. */
#include "writes/change.h"

#include "base/codec.h"
#include "reads/serial_order.h"

#include <assert.h>

static void put_text(struct bytes *out, struct slice text) {
  assert(text.n <= UINT16_MAX);
  put_u16(out, (uint16_t)text.n);
  bytes_append_slice(out, text);
}

static struct slice get_text(struct reader *r) {
  const size_t n = get_u16(r);
  const uint8_t *at = get_raw(r, n);
  return (struct slice){(const char *)at, at != NULL ? n : 0};
}

/* ---- Storing the progress ---- */

static void set_position(const struct change_job *c, const struct store_record *document,
                         struct bytes *position) {
  struct place place = {.id = store_record_id(document)};
  position->n = 0;
  if (!c->selection->has_serial_order) {
    bytes_append_slice(position, place.id);
    return;
  }
  if (!json_member(store_record_body(document), "id", &place.values[0])) place.values[0] = (struct slice){0};
  order_write(&c->selection->query, &place, position);
}

/* The first `proposed_n` of the writer's writes are in the batch. */
static void write_place(const struct change_job *c, struct slice position, size_t proposed_n,
                        struct bytes *out) {
  const struct bulk_writer *w = &c->writer;
  put_u8(out, c->selection->has_serial_order);
  put_text(out, position);
  for (size_t i = proposed_n; i < w->n && w->writes[i].line <= c->position_number; i++)
    put_text(out, w->writes[i].id);
  bytes_append_slice(out, slice_of_bytes(&c->leftovers));
}

static void add_progress(struct change_job *c, const struct exchange *x, struct command_progress step,
                         struct slice position, size_t proposed_n, struct command *command) {
  struct bytes summary = {0}, place = {0};
  bulk_delete_write_counts(&c->deletion, &summary);
  if (!change_sorts_by_fields(c)) write_place(c, position, proposed_n, &place);
  step.summary = slice_of_bytes(&summary);
  step.place = slice_of_bytes(&place);
  keyed_change_add_progress(&c->key, x, step, c->names_index, command);
  bytes_close(&summary);
  bytes_close(&place);
}

static void add_progress_of_batch(struct bulk_writer *w, const struct exchange *x, size_t start, size_t end,
                                  struct command *command) {
  struct change_job *c = CONTAINER_OF(w, struct change_job, writer);

  /* The position never goes back. If this entry is not applied, its writes become leftovers. */
  if (end > 0 && w->writes[end - 1].line > c->position_number) {
    c->position_number = w->writes[end - 1].line;
    set_position(c, w->writes[end - 1].base, &c->position);
  }

  const bool has_all_matches = c->is_exhausted && c->matches.n == 0 && end == w->n;
  const struct command_progress step = {.batch_position = start,
                                        .is_last =
                                            has_all_matches || c->progress->changed_n + end == c->limit,
                                        .counted_n = end - start};
  add_progress(c, x, step, slice_of_bytes(&c->position), end, command);
}

/* The job keeps its position, because ordinary batches take these matches if the entry fails. */
static void add_progress_of_large_delete(struct large_delete *d, const struct exchange *x,
                                         const struct store_record *last, struct command *command) {
  struct change_job *c = CONTAINER_OF(d, struct change_job, large_delete);
  struct bytes position = {0};
  assert(c->writer.n == 0 && c->leftovers.n == 0);
  set_position(c, last, &position);
  const struct command_progress step = {.is_last = c->is_exhausted && command->operations_n == c->matches.n,
                                        .counted_n = command->operations_n};
  add_progress(c, x, step, slice_of_bytes(&position), 0, command);
  bytes_close(&position);
}

void change_use_key(struct change_job *c) {
  c->key.has_key = c->progress->has_key = true;
  c->writer.add_progress = add_progress_of_batch;
  c->large_delete.add_progress = add_progress_of_large_delete;
}

/* ---- Continuing ---- */

void change_restore_counts(struct exchange *x, struct change_job *c, const struct stored_progress *stored) {
  c->progress->changed_n = stored->changed_n;
  if (stored->first_revision != 0) change_note_effect(x, c, stored->first_revision);
  bulk_delete_read_counts(&c->deletion, stored->summary);
}

bool change_restore_place(struct exchange *x, struct change_job *c, const struct stored_progress *stored,
                          struct error *error) {
  struct reader place = reader_of(stored->place.at, stored->place.n);
  const bool has_serial_order = get_u8(&place) != 0;
  const struct slice position = get_text(&place);
  c->continues_attempt = true;

  /* The change keeps its order, even if the table has gained or lost its serial ids since. */
  if (has_serial_order &&
      !serial_order_set(x, slice_of_bytes(&c->collection), &ensure_list_parameters(x)->selection, error))
    return false;
  bytes_append_slice(&c->position, position);
  bytes_append_slice(has_serial_order ? &c->sorted_after : &c->after, position);
  if (c->sorted_after.n > 0 &&
      !order_read(&c->selection->query, slice_of_bytes(&c->sorted_after), &c->after_place, &c->after)) {
    keyed_change_explain_stuck(error);
    return false;
  }

  /* A write that has failed for good fails again, and then stops the change. */
  struct progress_failure failure;
  for (struct slice left = stored->failures; progress_next_failure(&left, &failure);)
    put_text(&c->leftovers, failure.id);
  while (reader_left(&place) > 0 && reader_ok(&place)) put_text(&c->leftovers, get_text(&place));
  return true;
}

void change_take_leftover(struct exchange *x, struct change_job *c, size_t *budget) {
  struct reader r = reader_of(c->leftovers.data, c->leftovers.n);
  const struct slice id = get_text(&r);
  const struct store_record *document =
      store_get(replica_store(x->replica), slice_of_bytes(&c->collection), id);
  budget_spend(budget, id.n);
  bytes_consume(&c->leftovers, c->leftovers.n - reader_left(&r));
  if (document != NULL) change_add_leftover(x, c, document, budget);
}
