/* The state of one import. These files share it:
 *
 *   import.c           the endpoint, and the job's loop: prepares the writes, and proposes them
 *   import_retry.c     continues the work of earlier attempts
 *   import_lines.c     checks each line, and gives it to the writer
 *   import_forecast.c  foretells the outcomes for a dry run
 *   import_prune.c     deletes the documents that the lines lack
 *   import_results.c   writes the results, in the order of the lines */
#ifndef CORACLE_TRANSFER_IMPORT_JOB_H
#define CORACLE_TRANSFER_IMPORT_JOB_H

#include "store/seen_keys.h"
#include "store/unique.h"
#include "transfer/import.h"
#include "transfer/import_key.h"
#include "transfer/import_progress.h"

enum import_phase {
  IMPORT_WRITING,
  IMPORT_COUNTING,    /* a prune counts the documents in its reach, before the first line */
  IMPORT_PRUNING,     /* all lines are answered, and the prune finds and deletes its documents */
  IMPORT_COMPARING,   /* a retry reads the lines that earlier attempts have taken, and writes nothing */
  IMPORT_REFUSING,    /* the request gets `refusal`, once the rest of its body has come */
  IMPORT_INTERRUPTED, /* nothing more is proposed */
  IMPORT_ENDING,      /* the entry that ends the import is in the log */
};

/* The ids and unique values that the earlier lines of a dry run have taken. All zero at first. */
struct import_forecast {
  struct seen_keys ids;
  struct unique_forecast values;
};

struct import {
  struct job job;
  struct bytes collection;                    /* owned */
  enum write_kind kind;                       /* by ?existing= */
  bool summarizes;                            /* the response ends with a summary */
  enum { NO_FILE, FILE_JSON, FILE_CSV } file; /* by ?file= */
  uint64_t lasts_ms;                          /* of each document, as in struct command */
  size_t reason_bytes_left;                   /* for the results of failures */
  ARRAY_OF(uint64_t) unexplained;             /* the lines that have failed behind those */
  bool has_begun;                             /* the answer has */
  bool is_over;                               /* this node does not lead any more: no further line is tried */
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
  struct seen_keys seen_ids; /* see import_remembers_ids() */

  struct bytes id_copy;         /* the quoted field of ?id_copy=, or empty; owned */
  uint64_t id_copy_line;        /* the last line that was tried without its copy */
  struct error id_copy_refusal; /* of that line, with the copy */

  bool is_dry_run;
  struct import_forecast forecast;
  struct prune *prune; /* owned; NULL without ?prune=true */

  /* Lines that are settled before the log wait for the batch, so that results come in the order of the lines.
   */
  struct queue early; /* of struct early_result, sorted by line */
  size_t early_bytes;
  uint64_t created, replaced, unchanged, failed; /* lines that were answered, also by earlier attempts */
  uint64_t first_revision;                       /* of the first write of all attempts, or 0 */
  enum import_phase phase;
  struct import_progress progress;
  struct error refusal;
  bool lacks_space;  /* that has interrupted the import, and `refusal` has the details */
  bool has_read_all; /* every line is answered, or is in the writer */

  struct bytes large;           /* a long line that is checked in slices, since the body may move; owned */
  struct json_checker *checker; /* its check; owned; NULL: there is none */
};

/* Returns the reader of CSV or the converter of JSON, or NULL if the import has neither. */
static inline struct import_csv *import_file_reader(const struct import *i) {
  return i->csv != NULL ? i->csv : i->converter;
}

/* Returns true if a passing problem interrupts the import, because the client can simply send it again. */
static inline bool import_can_be_repeated(const struct import *i) {
  return i->is_dry_run || (i->progress.key.has_key && !i->progress.key.has_ended);
}

/* Lines of JSON may change one document in turn. In a sheet, or in a file of whole documents, a repeated id
 * is a mistake, and the later line would silently overwrite the earlier one. */
static inline bool import_has_distinct_ids(const struct import *i) {
  if (i->kind == WRITE_PATCH) return i->csv != NULL || i->file == FILE_CSV;
  return i->file != NO_FILE || (i->csv != NULL && i->kind != WRITE_CREATE);
}

/* Without a key, `seen_ids` has the ids of the lines if this is true. */
static inline bool import_remembers_ids(const struct import *i) {
  return import_has_distinct_ids(i) || i->prune != NULL;
}

static inline struct digest digest_of_id(const struct exchange *x, struct slice id) {
  return (struct digest){api_keyed_hash(x->api, id.at, id.n), 0};
}

/* ---- import_prune.c ---- */

/* The request's filters are parsed. */
struct prune *prune_new(struct exchange *);
/* These two accept NULL. The replica is as for job_free_store_view(). */
void prune_free(struct prune *, struct replica *);
size_t prune_memory_bytes(const struct prune *);

/* Returns true if the import has a prune that has not ended. */
bool prune_is_due(const struct import *);
/* Takes a step of IMPORT_COUNTING or IMPORT_PRUNING, and finally sets another phase. */
enum api_action prune_step(struct exchange *, struct import *, size_t *budget);
/* Takes a line that a dry run would have written, since that may change which documents are referred to. */
void prune_note_foretold(const struct exchange *, struct import *, const struct write *);
/* Returns true if deletes are in the log. The second function takes their results. */
bool prune_awaits_result(const struct import *);
enum api_action prune_take_result(struct exchange *, struct import *, struct replica_result *);

/* Appends what a retry needs, if the import has a prune. The second function reads that, and takes the
 * deletes out of i->replaced. */
void prune_write_progress(const struct import *, struct bytes *out);
void prune_restore(struct import *, struct slice progress);
/* Appends the prune's fields of the summary. */
void prune_append_summary(const struct prune *, struct bytes *out);

/* ---- import_retry.c ---- */

/* Begins an import with a key. If earlier attempts have used that, it sets another phase. */
void retry_follow_earlier_attempts(struct exchange *, struct import *);
/* Takes one step of IMPORT_COMPARING. */
enum api_action retry_compare_line(struct exchange *, struct import *, size_t *budget);
void retry_add_progress(struct bulk_writer *, const struct exchange *, size_t start, size_t end,
                        struct command *);
enum end_status retry_propose_end(struct exchange *, struct import *);
/* These take the steps of IMPORT_REFUSING and IMPORT_INTERRUPTED. */
enum api_action retry_respond_refusal(struct exchange *, struct import *);
enum api_action retry_respond_interrupted(struct exchange *, struct import *);

/* ---- import_lines.c ---- */

/* Returns false if this node must try no further line. */
bool import_may_continue(const struct exchange *, const struct import *, struct error *);
/* Finds the next line, which stays the next one until one of the following two takes it. */
enum import_found lines_peek(struct exchange *, struct import *, size_t *budget, struct slice *text);
/* Only moves the reader behind that line, and sets i->number. */
void lines_consume(struct exchange *, struct import *, enum import_found, struct slice text);
void lines_take(struct exchange *, struct import *, enum import_found, struct slice text, size_t *budget);
/* Checks and takes a short line at once. For a long one, it only begins the check. */
void lines_check(struct exchange *, struct import *, struct slice text, size_t *budget);
/* Continues to convert or check a line. Returns false if none is under way. */
bool lines_continue(struct exchange *, struct import *, size_t *budget);
/* Gives the next postponed line to the writer. Returns false if none is left. */
bool lines_add_postponed(const struct exchange *, struct import *, size_t *budget);
/* Returns the memory that grows with the number of lines. */
size_t lines_remembered_bytes(const struct import *);
void lines_describe_encoding_fault(const struct import *, const char *effect, struct error *);

/* ---- import_forecast.c ---- */

/* Answers the lines of the batch as the store would, and remembers their writes. */
void forecast_answer_batch(struct exchange *, struct import *, size_t *budget);
bool forecast_has_written(const struct exchange *, const struct import *, struct slice id);
/* For bulk_writer.assumes_parent. */
bool forecast_assumes_parent(const struct exchange *, struct slice collection, struct slice id);
size_t forecast_memory_bytes(const struct import_forecast *);
void forecast_close(struct import_forecast *);

/* ---- import_results.c ---- */

/* The id in a result. An all-zero struct is none. */
struct shown_id {
  struct slice text;
  bool is_number;
};

void results_init(const struct exchange *, struct import *);
void results_close(struct import *);
void results_append_failure(struct import *i, struct bytes *out, uint64_t number, struct shown_id id,
                            const struct error *error);
/* Fails a line that a retry of the import would not store either. */
void results_add_final_failure(struct import *i, uint64_t line, struct shown_id id,
                               const struct error *error);
/* Answers a line that writes nothing: it equals its base, or only has to find it. */
void results_add_unwritten(struct import *i, const struct write *write);
/* Answers a line that a dry run would have written. */
void results_add_foretold(struct import *i, const struct write *write, enum store_outcome);
/* The number of a failed line may go to another document, so the result does not name it. */
void results_fail_write(struct import *i, const struct write *write, const struct error *error);
/* The line that was just read has failed, and its id is unknown. A retry counts no line twice. */
void results_fail_line(struct import *i, const struct error *error);
/* Returns true, and sets the phase, if the problem interrupts the import. */
bool results_interrupt(struct import *i, const struct error *error);
/* Fails a line, unless the problem interrupts the import. */
void results_add_failure(struct import *i, uint64_t line, struct shown_id id, const struct error *error);
void results_begin_response(struct exchange *x, struct import *i);
/* Tells the sender of a file how far the earlier attempts have come, whose responses it may have lost. */
void results_announce_retry(struct exchange *x, struct import *i);
/* Writes the last lines of an import that is interrupted. The sender of a file also gets the counts so far.
 */
void results_announce_stop(struct exchange *x, struct import *i, const struct error *cause);
enum api_action results_end_response(struct exchange *x, struct import *i);
/* Answers the lines of the batch. `result` has the operations of its first writes, and `rest` says why the
 * others were not done. */
void results_respond_batch(struct exchange *x, struct import *i, const struct store_result *result,
                           const struct error *rest);

#endif
