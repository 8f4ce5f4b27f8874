/* The files of this module share this header.
 *
 *   past.c          the revisions and times that a directory has
 *   replay.c        rebuilds documents from its history
 *   changes.c       tells what a log entry has changed
 *   tags.c          tells which parts of the history need not be read
 *   origins.c       finds the entries of a request or a token
 *   declarations.c  finds declarations */
#ifndef CORACLE_OFFLINE_INTERNAL_H
#define CORACLE_OFFLINE_INTERNAL_H

#include "disk/history.h"
#include "offline/offline.h"
#include "offline/past.h"
#include "store/image.h"
#include "store/partial.h"

/* ---- state.c ---- */

/* Estimates the memory of a store whose indexes for lists are not built. */
uint64_t state_memory_bytes(const struct store *);
/* Returns true if the index is unique, or is being checked for that. */
bool state_index_is_unique(const struct store *, struct slice collection, struct slice index);
/* Like state_read_image(), with the caller's decoder. Fails with CORACLE_EFULL, and leaves the message to the
 * caller, once the store takes more than `memory_bytes`. */
MUST_CHECK int state_decode_image(struct snapshot_reader *, const char *name, struct image_decoder *,
                                  uint64_t memory_bytes, struct store **, struct disk_fault *);
/* Applies a log entry of any type. The caller closes *result. Fails with CORACLE_ELIMIT. */
MUST_CHECK int state_apply(struct store *, const struct log_record *, struct store_result *,
                           struct disk_fault *);

/* ---- past.c ---- */

struct past {
  const struct files *files;
  struct past_options options;
  uint64_t newest;
  struct history *history;    /* owned; NULL if it must be opened again */
  uint64_t history_from;      /* the oldest revision that it was opened for */
  bool is_part;               /* it need not read the files that come after `newest` */
  history_tagged_runs tagged; /* by their last revisions; owned */
  uint64_t tagged_until;      /* they are complete up to this revision */
  struct history_note *notes; /* owned */
  size_t notes_n;
  bool awaits_note; /* the notes must be read again */
};

/* Makes the next read look at the directory again. */
void past_close_files(struct past *);
/* Makes past->history cover the revisions from `from` on, as far as the directory has them. */
MUST_CHECK int past_read_files(struct past *, uint64_t from, struct disk_fault *);
/* Does history_seek() in past->history, and tries again if the node has deleted a file meanwhile. */
MUST_CHECK int past_seek(struct past *, uint64_t revision, struct snapshot_reader **, struct disk_fault *);
/* Makes history_next() in past->history continue after the revision. Returns false if no range has that. */
bool past_seek_entries(struct past *, uint64_t revision);
/* Returns the first revision after `revision` at which a range begins, or UINT64_MAX. */
uint64_t past_next_range(struct past *, uint64_t revision);
/* Puts the reason and what the directory has instead into the fault, and returns CORACLE_ENOTFOUND. */
__attribute__((format(printf, 3, 4))) int past_refuse(struct past *, struct disk_fault *, const char *format,
                                                      ...);

/* Tells whether a PUT, DELETE or DROP concerns the subject. NULL stands for all documents. */
bool subject_is_target(const struct past_subject *, const struct command *);

/* The writes of a log entry: its operations, or the command itself if that is a PUT, DELETE or DROP. */
struct entry_writes {
  struct command command; /* all zero if the entry holds none */
  bool is_taken;
};
struct entry_writes entry_writes_of(const struct log_record *);
bool entry_writes_next(struct entry_writes *, struct command *write);

static inline bool outcome_is_written(enum store_outcome outcome) {
  return outcome == STORE_CREATED || outcome == STORE_REPLACED || outcome == STORE_DELETED;
}

/* ---- tags.c ---- */

/* Returns a revision up to which no entry has the origin's change id. No such entry has an earlier
 * `since`. */
uint64_t tags_find_start(struct past *, const struct command_origin *);

/* ---- origins.c ---- */

typedef void entry_visitor(void *argument, uint64_t revision, struct entry_writes);
/* Visits the entries after `since` and up to `until`. It skips those that are missing or damaged. */
void visit_entries(struct past *, uint64_t since, uint64_t until, entry_visitor *, void *argument);
bool selection_has(const struct past_selection *, struct slice collection, struct slice id);
/* Returns true for a client's transaction that writes both inside and outside the subject. */
bool subject_splits_transaction(const struct past_subject *, struct entry_writes);

/* ---- declarations.c ---- */

/* Returns true if the command declares an unfinished table. */
bool command_begins_filling(const struct command *);

/* ---- changes.c ---- */

struct change_reporter {
  const struct past_subject *subject;
  const struct past_visitor *visitor;
};
/* Does state_apply(). It also tells the visitor what the entry did to the subject. */
MUST_CHECK int changes_apply(const struct change_reporter *, struct store *, const struct log_record *,
                             struct disk_fault *);
uint64_t subject_count_documents(const struct past_subject *, const struct store *);

#endif
