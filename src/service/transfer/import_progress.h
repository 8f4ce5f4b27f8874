/* Stores how far an import with an idempotency key has come, and continues from there. writes/keyed_change.h
 * has the rules that it shares with bulk changes.
 *
 * Each entry stores how many lines the import has taken from the body, their hash, and which of them are
 * *unfinished*: they wait for a later batch or for their parent, or have lost a race. A retry first reads as
 * many lines, and keeps the unfinished ones. It writes only once it has found the same hash. Then it takes
 * the kept lines, and after them the rest of the body.
 *
 * The summary:
 *
 *   8   the lines that were taken, blank ones included
 *   8   their hash
 *   8   the lines that have failed, without the writes of the batch
 *   8   the lines of an import by key that have changed nothing
 *   4+n with prune=true: n, and the n bytes of import_prune.c
 *   ... the list of those failed lines, unless there are none. If they are over FAILED_LINES_MAX, it is left
 *       out, but with file= it has the last ones
 *
 * The place has three lists: the lines of the batch, in the order of its operations; the unfinished lines
 * that are not in the batch; and the serial ids that the import has given (import_numbers.h). The store adds
 * which operations have failed. A list consists of *runs* of consecutive numbers, and a zero byte ends it. A
 * run has two integers, each in groups of 7 bits, the lowest first, with 128 added to all bytes but the last:
 *
 *   twice its length, plus 1 if its writes can lose a race
 *   twice the distance from the previous run's end to its first number, minus 1 if that distance is backwards
 */
#ifndef CORACLE_TRANSFER_IMPORT_PROGRESS_H
#define CORACLE_TRANSFER_IMPORT_PROGRESS_H

#include "transfer/import_numbers.h"
#include "transfer/postponed_lines.h"
#include "writes/keyed_change.h"

enum { FAILED_LINES_MAX = 2000 }; /* twice the lines of a client's batch */

/* The beginning of a body. */
struct taken_lines {
  uint64_t lines_n, hash;
};

/* The counts that the leader logs with the progress. The store adds up only the written lines. */
struct import_summary {
  uint64_t failed_n, unchanged_n;
  struct slice prune; /* not owned */
};

struct kept_line {
  uint64_t number;
  struct bytes text; /* owned */
};

/* An all-zero struct is that of an import without a key. */
struct import_progress {
  struct keyed_change key;
  bool is_replay;
  bool has_prune, keeps_last_failures;  /* the caller sets these, by the request's parameters */
  struct taken_lines read;              /* by this attempt */
  struct taken_lines earlier;           /* by the earlier ones */
  ARRAY_OF(struct id_range) unfinished; /* the lines that those have left; ascending */
  size_t passed_n;                      /* so many of these ranges lie behind the reader */
  struct queue kept; /* of struct kept_line: the unfinished lines, until the writer has them */
  size_t kept_bytes;
  ARRAY_OF(uint64_t) failed; /* the failed lines of all attempts, or the last of very many */
};

/* Prepares an all-zero struct for an import with a key. */
void import_progress_init(struct import_progress *);
size_t import_progress_memory_bytes(const struct import_progress *);
void import_progress_close(struct import_progress *);

/* ---- Storing the progress ---- */

/* Counts a line that the import has taken, and adds `text` to the hash. */
void import_progress_count_line(struct import_progress *, struct slice text);
/* Remembers a line that has failed, if the import has a key. */
void import_progress_note_failure(struct import_progress *, uint64_t line);

struct import_entry {
  const struct bulk_writer *writer;
  size_t start, end; /* the entry has these writes, and earlier entries of the batch have those before */
  bool deletes;      /* they are those of a prune instead, and `writer` is empty */
  bool is_last;      /* the body and the writer have no line behind them */
  struct import_summary summary;
  const struct postponed_lines *postponed;
  const struct import_numbers *numbers; /* NULL if a retry does not need them */
};
/* Gives the entry's command its progress. */
void import_progress_add(struct import_progress *, const struct exchange *, const struct import_entry *,
                         struct command *);
enum end_status import_progress_propose_end(struct import_progress *, struct exchange *,
                                            struct import_summary, bool has_effect);

/* ---- Continuing ---- */

/* Reads the progress of the earlier attempts, and their serial ids. */
struct import_summary import_progress_restore(struct import_progress *, const struct stored_progress *,
                                              struct import_numbers *);
/* Takes each line that the earlier attempts have taken too, in order. */
void import_progress_keep_if_unfinished(struct import_progress *, uint64_t number, struct slice text);
/* Returns the first kept line, or NULL. It stays until import_progress_drop_kept(). */
const struct kept_line *import_progress_next_kept(const struct import_progress *);
void import_progress_drop_kept(struct import_progress *);
/* Returns true if there are failed lines, and the list has all `failed_n` of them. */
bool import_progress_knows_failures(const struct import_progress *, uint64_t failed_n);
/* Appends that list as the field "failed_lines". */
void import_progress_append_failed_lines(const struct import_progress *, struct bytes *out);

#endif
