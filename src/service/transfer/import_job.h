/* The state of one import. import.c reads and writes its lines, and import_results.c answers them. */
#ifndef CORACLE_TRANSFER_IMPORT_JOB_H
#define CORACLE_TRANSFER_IMPORT_JOB_H

#include "store/seen_keys.h"
#include "transfer/import.h"
#include "transfer/import_key.h"
#include "transfer/import_progress.h"

enum import_phase {
  IMPORT_WRITING,
  IMPORT_COMPARING,   /* a retry reads the lines that earlier attempts have taken, and writes nothing */
  IMPORT_REFUSING,    /* the request gets `refusal`, once the rest of its body has come */
  IMPORT_INTERRUPTED, /* nothing more is proposed */
  IMPORT_ENDING,      /* the entry that ends the import is in the log */
};

struct import {
  struct job job;
  struct bytes collection; /* owned */
  enum write_kind kind;    /* by ?existing= */
  bool summarizes;         /* ?summary=true */
  uint64_t lasts_ms;       /* of each document, as in struct command */
  bool has_begun;          /* the answer has */
  bool is_over;            /* this node does not lead any more: no further line is tried */
  struct import_reader reader;
  struct import_decoding decoding; /* of `reader` */
  struct bytes encoding;           /* its name in the request, for JSON; owned; may be empty */
  struct import_csv *csv;          /* is read instead of `reader`; owned; NULL: the body is JSON */
  struct import_csv *converter;    /* of JSON; owned; NULL: the lines are stored as they are */
  enum { LINE_AS_SENT, LINE_CONVERTING, LINE_CONVERTED } line_state;
  bool may_offer_conversion; /* the schema is strict, and no result has named that parameter yet */
  uint64_t number;           /* of the line that is dealt with */
  struct bulk_writer writer;
  struct postponed_lines postponed;
  bool has_read; /* a linearizable read has completed */
  struct import_numbers ids;

  struct import_key *key; /* owned; NULL: documents are found by their ids */
  enum { FINDS_NOTHING, FINDS_IDS, FINDS_DOCUMENTS } finds; /* by ?find= */
  size_t read_bytes; /* so much of call->body had come when the last linearizable read began */
  bool has_checked_index;
  struct seen_keys row_ids; /* of the rows of CSV that change documents without a key */

  /* Lines that are settled before the log wait for the batch, so that results come in the order of the lines.
   */
  struct queue early; /* of struct early_result, sorted by line */
  size_t early_bytes;
  uint64_t created, replaced, unchanged, failed; /* lines that were answered, also by earlier attempts */
  enum import_phase phase;
  struct import_progress progress;
  struct error refusal;
  bool has_read_all; /* every line is answered, or is in the writer */

  struct bytes large;           /* a long line that is checked in slices, since the body may move; owned */
  struct json_checker *checker; /* its check; owned; NULL: there is none */
};

/* Returns the reader of CSV or the converter of JSON, or NULL if the import has neither. */
static inline struct import_csv *import_file_reader(const struct import *i) {
  return i->csv != NULL ? i->csv : i->converter;
}

/* ---- Results: import_results.c ---- */

/* The id in a result. An all-zero struct is none. */
struct shown_id {
  struct slice text;
  bool is_number;
};

void results_init(struct import *);
void results_close(struct import *);
void results_append_failure(struct import *i, struct bytes *out, uint64_t number, struct shown_id id,
                            const struct error *error);
/* Fails a line that a retry of the import would not store either. */
void results_add_final_failure(struct import *i, uint64_t line, struct shown_id id,
                               const struct error *error);
/* Answers a line that writes nothing: it equals its base, or only has to find it. */
void results_add_unwritten(struct import *i, const struct write *write);
/* The number of a failed line may go to another document, so the result does not name it. */
void results_fail_write(struct import *i, const struct write *write, const struct error *error);
/* The line that was just read has failed, and its id is unknown. A retry counts no line twice. */
void results_fail_line(struct import *i, const struct error *error);
/* With an idempotency key, a passing problem interrupts the import instead. */
void results_add_failure(struct import *i, uint64_t line, struct shown_id id, const struct error *error);
void results_begin_response(struct exchange *x, struct import *i);
/* Answers the lines of the batch. `result` has the operations of its first writes, and `rest` says why the
 * others were not done. */
void results_respond_batch(struct exchange *x, struct import *i, const struct store_result *result,
                           const struct error *rest);

#endif
