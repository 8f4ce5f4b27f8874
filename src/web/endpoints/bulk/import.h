/* Code that imports and restores share, private to bulk/: admitting the request, and batching documents. */
#ifndef CORACLE_ENDPOINTS_BULK_IMPORT_H
#define CORACLE_ENDPOINTS_BULK_IMPORT_H

#include "endpoints/bulk/import_reader.h"
#include "endpoints/write/conformance.h"
#include "endpoints/write/document.h"

#define ONLY_FOR_IMPORTS "is only valid for an import (Content-Type: " API_STREAMED_TYPE ")."

enum {
  IMPORT_LINE_UNITS = 512,         /* work budget charged per line, in addition to its bytes */
  IMPORT_BATCH_BYTES = 256 * 1024, /* size limit of a batch; a longer line gets a batch of its own */
};

/* Admits an import or restore, and prepares to stream its body. Returns false after an error response if the
 * request has preconditions or an Idempotency-Key, or too many imports are running. */
bool import_admit_request(struct exchange *, size_t line_bytes_max);

/* One input line of a batch. From offset `at`, batch->text holds its collection, id and document, and for a
 * merge also the original line. For a line that was rejected, it holds only the error result. */
struct import_line {
  uint64_t number;
  bool is_put; /* true: the line stores a document; false: it was rejected */
  size_t at;
  size_t collection_bytes, id_bytes; /* lengths of the collection name and the id, if is_put */
  size_t bytes;                      /* length of the document, or of the error result */
  uint64_t lasts_ms;                 /* the document's time to live, as in struct command */
  uint64_t stamp;                    /* the document's stamp (write/conformance.h) */

  /* These fields are used only if the line is merged into an existing document (?existing=merge). */
  uint64_t base_revision; /* revision of the document that the line was merged into; 0 if none existed */
  uint64_t attempts;      /* number of earlier attempts to merge this line */
  size_t change_bytes;    /* length of the original line; 0 if the line is not a merge */
};

/* Consecutive input lines. Those that were not rejected become one log entry. A zeroed batch is empty. */
struct import_batch {
  struct bytes text; /* owned */
  struct import_line lines[COMMAND_BATCH_MAX];
  size_t lines_n;
  size_t puts_n;         /* number of lines that were not rejected */
  uint64_t growth_bytes; /* how much the store grows if all the documents are stored */
  size_t cost; /* work to apply the entry: 1 per document, plus 1 per index on the document's collection */
  struct conformance conformance;
};

static inline struct slice import_line_collection(const struct import_batch *batch,
                                                  const struct import_line *line) {
  return (struct slice){(const char *)batch->text.data + line->at, line->collection_bytes};
}
static inline struct slice import_line_id(const struct import_batch *batch, const struct import_line *line) {
  return (struct slice){(const char *)batch->text.data + line->at + line->collection_bytes, line->id_bytes};
}

bool import_batch_is_full(const struct import_batch *, size_t line_bytes);
/* Adds the document from input line `number`. Returns false and sets *error if the store has no room. */
bool import_batch_add_document(struct exchange *, struct import_batch *, uint64_t number,
                               struct slice collection, const struct new_document *, struct error *error);
/* Checks the documents against their schemas. Call this until it returns SCHEMA_VALID, and propose the batch
 * in that step. No line may be added after SCHEMA_MORE. SCHEMA_INVALID: *rejected is no put any more, and
 * *error says why; its collection and id stay. */
enum schema_result import_batch_check(const struct exchange *, struct import_batch *, size_t *budget,
                                      struct import_line **rejected, struct error *error);
/* Proposes the batch as one log entry; `job` gets the result. On failure, sets *error and returns false. */
bool import_batch_propose(struct exchange *, struct job *, const struct import_batch *, bool replaces,
                          struct error *error);
void import_batch_clear(struct import_batch *);
void import_batch_release(struct import_batch *);

/* ---- CSV imports: import_table.c ----
 *
 * A column's last cell may decide its type, so the whole body is buffered and checked before any row is
 * stored. An ambiguous file is rejected with questions for the user. A dry run stores nothing, and responds
 * with those questions and the first documents. */

struct import_table;

/* Creates a CSV reader from the query parameters. Returns NULL after an error response if one is invalid. */
struct import_table *import_table_new(struct exchange *);
void import_table_free(struct import_table *); /* accepts NULL */
/* Returns the bytes that the CSV reader has allocated, not counting the request body. */
size_t import_table_memory_bytes(const struct import_table *);

/* Receives and checks the CSV body in steps. Returns true once its rows can be stored; else sets *action. */
bool import_table_check_body(struct exchange *, struct import_table *, size_t *budget,
                             enum api_action *action);
/* Converts the next row to JSON, like import_reader_next(). *text is valid until the next row is read. */
enum import_found import_table_peek_row(struct import_table *, size_t bytes_max, size_t *budget,
                                        struct slice *text);
/* Consumes the row that import_table_peek_row() returned, and returns its line number. */
uint64_t import_table_consume_row(struct import_table *);

#endif
