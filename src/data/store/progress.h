/* The progress of a bulk change or an import that has an idempotency key. Such a *change* takes many log
 * entries, and several attempts if leaders fail. Each entry has the prefix COMMAND_PROGRESS, so it stores
 * how far the change has come together with its writes. A retry continues from there.
 *
 * An entry applies only on top of the change's previous one. So of two attempts that continue from the same
 * progress, only one has an effect, however late the other's entries come.
 *
 * The progress is a document of a hidden collection, and its id is the key's digest in hexadecimal:
 *
 * - An unfinished change is in UNFINISHED_COLLECTION. Its key is not among the store's keys, so no number of
 *   newer keys makes the store forget it. If there are too many, the one that has rested longest is ended.
 *   The leader logs the same, as a COMMAND_ABANDON_CHANGE, if they take too much memory.
 * - A change that has ended is in CHANGES_COLLECTION, without its place and failures. Its key is then among
 *   the others, with the outcome STORE_CHANGE_ENDED, and the document is deleted when the key is forgotten.
 *
 * The body of either document:
 *
 *   0       16     digest of the request
 *   16      1      enum progress_state
 *   17      8      first_revision
 *   25      8      created_n
 *   33      8      changed_n
 *   41      8      previous
 *   49      2      batch_n
 *   51      4      s = bytes of the summary
 *   55      4      p = bytes of the place
 *   59      s+p    summary, place
 *           rest   the failures:
 *           2      the operation's position in the batch
 *           1      enum store_outcome
 *           2      m = length of the id
 *           m      id */
#ifndef CORACLE_STORE_PROGRESS_H
#define CORACLE_STORE_PROGRESS_H

#include "store/store.h"

enum { UNFINISHED_CHANGES_MAX = 1000 }; /* it decides outcomes, so never change it */

enum progress_state {
  PROGRESS_UNFINISHED = 0,
  PROGRESS_ENDED = 1,     /* by its own last entry */
  PROGRESS_ABANDONED = 2, /* to make room for other unfinished changes */
};

/* The texts are borrowed until the next store_apply() or store_defragment_step(). */
struct stored_progress {
  uint8_t request[COMMAND_DIGEST_BYTES];
  enum progress_state state;
  uint64_t revision;       /* of the change's last entry */
  uint64_t first_revision; /* of the first entry that has written anything; 0 if none has */
  uint64_t created_n;      /* the counted operations that have created a document */
  uint64_t changed_n;      /* those that have replaced or deleted one */
  uint64_t previous;       /* as in the last entry */
  size_t batch_n;          /* the operations of the last batch, which may span several entries */
  struct slice summary;    /* as in the last entry */
  struct slice place;      /* likewise; empty after the end, and after a forget, since it may hold ids */
  struct slice failures;   /* the operations of the last batch that have failed; emptied with the place */
};

struct progress_failure {
  size_t position; /* in the batch */
  enum store_outcome outcome;
  struct slice id;
};

/* Returns false if the store has no change with this key. */
bool store_find_progress(const struct store *, const uint8_t key[COMMAND_DIGEST_BYTES],
                         struct stored_progress *);
/* Returns true if the key is that of an unfinished change. Such a key is not among the store's keys. */
bool store_has_unfinished_change(const struct store *, const uint8_t key[COMMAND_DIGEST_BYTES]);
/* Takes the next failure off the front of a copy of `failures`. Returns false at the end. */
bool progress_next_failure(struct slice *failures, struct progress_failure *);
/* Returns the part of store_bytes() that the progress of all changes takes. It belongs to their keys. */
uint64_t store_progress_bytes(const struct store *);
/* Returns the revision of the last entry of the unfinished change that has rested longest, or 0. */
uint64_t store_oldest_progress_revision(const struct store *);

static inline bool collection_holds_progress(struct slice name) {
  return slice_is(name, CHANGES_COLLECTION) || slice_is(name, UNFINISHED_COLLECTION);
}

/* ---- For the other files of the store ---- */

/* Returns true if the command, which has a progress, is the next entry of its change. */
bool progress_is_next(const struct store *, const struct command_once *, const struct command *);
/* Stores the progress of that command, which has just had the outcome STORE_DONE. */
void progress_advance(struct store *, const struct command_once *, const struct command *,
                      struct store_result *);
/* Abandons the unfinished change that has rested longest, unless it has an entry beyond `revision_max`.
 * `revision` is that of the entry being applied, which must add no other key. */
void progress_abandon_oldest(struct store *, uint64_t revision_max, uint64_t revision);
/* Deletes the document of a change that has ended, because its key is forgotten. */
void progress_forget_key(struct store *, const uint8_t key[COMMAND_DIGEST_BYTES]);
/* Empties the places and failures of all unfinished changes. */
void progress_erase_places(struct store *);
/* Returns false if a document of an image cannot be a progress. */
bool progress_record_is_valid(const struct store_record *);

#endif
