#include "transfer/restore_rejections.h"

#include <stdlib.h>

#include "base/memory.h"

enum {
  RESTORE_LISTED_MAX = 1000,
  POSTPONED_BYTES_MAX = 8 * 1024 * 1024,
  ROUNDS_MAX = 16,
};

void postponed_document_init(struct postponed_document *document, const struct write *write,
                             uint64_t wall_ms) {
  *document =
      (struct postponed_document){.line = write->line, .lasts_ms = write->lasts_ms, .since_ms = wall_ms};
  document->collection_bytes = write->collection.n;
  document->text_bytes = write->text.n;
  document->copy = memory_alloc(write->collection.n + write->text.n);
  memcpy(document->copy, write->collection.at, write->collection.n);
  memcpy(document->copy + write->collection.n, write->text.at, write->text.n);
}

void postponed_document_close(struct postponed_document *document) {
  free(document->copy);
}

size_t postponed_document_memory_bytes(const struct postponed_document *document) {
  return sizeof *document + document->collection_bytes + document->text_bytes;
}

void rejections_init(struct rejections *r) {
  *r = (struct rejections){.postponed = QUEUE_OF(struct postponed_document),
                           .due = QUEUE_OF(struct postponed_document)};
}

static void drop_last(struct rejections *r, struct queue *documents) {
  struct postponed_document *document = queue_at(documents, documents->n - 1);
  r->held_bytes -= postponed_document_memory_bytes(document);
  postponed_document_close(document);
  queue_pop_last(documents);
}

void rejections_close(struct rejections *r) {
  while (r->postponed.n > 0) drop_last(r, &r->postponed);
  while (r->due.n > 0) drop_last(r, &r->due);
  queue_close(&r->postponed);
  queue_close(&r->due);
  bytes_close(&r->list);
}

/* ---- The list ---- */

void rejections_add(struct rejections *r, uint64_t line, struct slice collection, struct slice id,
                    const struct error *error) {
  r->n++;
  if (r->n == 1) {
    r->first = *error;
    r->first_line = line;
  }
  if (r->n > RESTORE_LISTED_MAX) return;
  bytes_append_string(&r->list, r->n > 1 ? ",{" : "{");
  field_u64(&r->list, "line", line);
  field_string(&r->list, "collection", collection);
  if (id.n > 0) field_string(&r->list, "id", id);
  field_text(&r->list, "code", problem_code(error->problem));
  field_text(&r->list, "detail", error->detail);
  error_append_violation(error, &r->list);
  bytes_append_string(&r->list, "}");
}

void rejections_append_fields(const struct rejections *r, struct bytes *out) {
  field_u64(out, "rejected", r->n);
  field_open_nested(out, "rejections", "[");
  bytes_append_slice(out, slice_of_bytes(&r->list));
  bytes_append_string(out, "]");
}

/* ---- Rounds ---- */

bool rejections_postpone(struct rejections *r, const struct write *write, uint64_t wall_ms) {
  if (r->is_last_round || r->held_bytes >= POSTPONED_BYTES_MAX) return false;
  struct postponed_document *document = queue_push(&r->postponed);
  postponed_document_init(document, write, wall_ms);
  r->held_bytes += postponed_document_memory_bytes(document);
  return true;
}

bool rejections_begin_round(struct rejections *r, uint64_t stored) {
  if (r->postponed.n == 0) return false;
  const struct queue empty = r->due;
  r->due = r->postponed;
  r->postponed = empty;
  /* After a round that has stored nothing, another one only finds the reasons for the list. */
  r->is_last_round = ++r->rounds == ROUNDS_MAX || stored == r->stored_before;
  r->stored_before = stored;
  return true;
}

const struct postponed_document *rejections_peek_due(const struct rejections *r) {
  return r->due.n > 0 ? queue_at(&r->due, r->due.n - 1) : NULL;
}

void rejections_drop_due(struct rejections *r) {
  drop_last(r, &r->due);
}
