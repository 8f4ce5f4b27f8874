/* Shared by imports and restores: their beginning, and the batches in which their documents
 * go into the log. Private to bulk/. */
#ifndef CORACLE_BULK_IMPORT_H
#define CORACLE_BULK_IMPORT_H

#include "bulk/import_reader.h"
#include "write/document.h"

#define ONLY_FOR_IMPORTS "is only valid for an import (Content-Type: " API_STREAMED_TYPE ")."

enum {
  IMPORT_LINE_UNITS = 512,         /* cost of a line, beside its bytes */
  IMPORT_BATCH_BYTES = 256 * 1024, /* of lines; a longer line is a batch of its own */
};

/* Takes the slot of an import. Its body has lines of at most so many bytes, and is then streamed. False: it
 * is refused, and answered. */
bool imports_begin(struct exchange *, size_t line_bytes_max);

/* A line, whose parts are in the text of its batch from `at` on: the collection, the id, the document, and
 * the line itself if it is merged. A line that has failed before has only its result there. */
struct import_line {
  uint64_t number;
  bool is_put; /* it has not failed */
  size_t at;
  size_t collection_bytes, id_bytes; /* of a put */
  size_t bytes;                      /* of the document, or of the result */
  uint64_t lasts_ms;                 /* of a put, as in struct command */

  /* Of a put that merges. */
  uint64_t base_revision; /* revision of the document that the line was merged into; 0: there was none */
  uint64_t attempts;      /* earlier ones */
  size_t change_bytes;    /* of the line; 0: it does not merge */
};

/* Lines that go into the log as one entry, and those between them that have failed. All zero: empty. */
struct import_batch {
  struct bytes text; /* owned */
  struct import_line lines[COMMAND_BATCH_MAX];
  size_t lines_n;
  size_t puts_n;         /* lines that have not failed */
  uint64_t growth_bytes; /* of the documents in the store, if all puts succeed */
  size_t cost; /* cost of applying the entry: 1 for each put, and for each index on its collection */
};

static inline struct slice import_line_collection(const struct import_batch *batch,
                                                  const struct import_line *line) {
  return (struct slice){(const char *)batch->text.data + line->at, line->collection_bytes};
}
static inline struct slice import_line_id(const struct import_batch *batch, const struct import_line *line) {
  return (struct slice){(const char *)batch->text.data + line->at + line->collection_bytes, line->id_bytes};
}

/* The batch has no room for a line of so many bytes. */
bool import_batch_is_full(const struct import_batch *, size_t line_bytes);
/* Adds a document. False: the store has no room for it, as *fault says. */
bool import_batch_put(struct exchange *, struct import_batch *, uint64_t number, struct slice collection,
                      const struct new_document *, struct error *error);
/* Proposes the puts; the work gets their result. False: nothing was proposed, as *fault says. */
bool import_batch_propose(struct exchange *, struct job *, const struct import_batch *, bool replaces,
                          struct error *error);
void import_batch_empty(struct import_batch *);

/* ---- The source of an import whose body is a table (text/csv): import_table.c ----
 *
 * A column's last cell may decide its type, so the whole body is kept, and checked before any row is stored.
 * A table with open questions is refused. A dry run answers with the questions and the first documents, and
 * never stores anything. */

struct import_table;

/* Reads the request's parameters. NULL: one is wrong, and the request is answered. */
struct import_table *import_table_new(struct exchange *);
void import_table_free(struct import_table *); /* NULL is fine */
/* Returns the memory that the table holds beside the call's body. */
size_t import_table_bytes(const struct import_table *);

/* Waits for the body and checks it. True: the rows are to be stored. False: *action is the next step. */
bool import_table_prepare(struct exchange *, struct import_table *, size_t *budget, enum api_action *action);
/* Like import_reader_next(). `text` points into the table, and holds until the next row is found. */
enum import_found import_table_next(struct import_table *, size_t bytes_max, size_t *budget,
                                    struct slice *text);
/* Takes the row that was found, and returns its line. */
uint64_t import_table_take(struct import_table *);

#endif
