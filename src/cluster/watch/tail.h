/* A tail is a cursor of the change feed: it reports, one by one, the changes after a position in the log. The
 * store keeps no state for it.
 *
 * Each log entry lists the documents that it wrote. The tail looks them up in the current store, and reports
 * those that still have the entry's revision. The others were overwritten or deleted, which a later entry
 * reports. So intermediate versions may be skipped, but the latest change never is. If older entries are only
 * on disk, the tail waits while they are loaded.
 *
 * If the position is no longer in the log, the tail walks over the store instead. It reports the deletions
 * first, and then the documents with newer revisions. It then continues at the entry that was last when the
 * walk began, so changes during the walk are not lost. If the store has forgotten deletions that the tail
 * needs, the tail reports a reset and then all documents.
 *
 *     while (tail_next(&tail, replica, &budget, &change) == TAIL_CHANGE) ...
 *     tail_drop_pointers(&tail);       // before the next entry is applied */
#ifndef CORACLE_WATCH_TAIL_H
#define CORACLE_WATCH_TAIL_H

#include "auth/grants.h"
#include "replica/replica.h"
#include "watch/watchers.h"

enum change_type {
  CHANGE_RESET,   /* the client must discard its state; all documents follow */
  CHANGE_WRITTEN, /* a document was created or updated; `record` holds it */
  CHANGE_DELETED,
  CHANGE_DROPPED, /* the whole collection was dropped */
};

struct change {
  enum change_type type;
  uint64_t revision;
  struct slice collection, id; /* identify the changed document; valid until tail_drop_pointers() */
  struct store_record *record; /* the written document; valid until tail_drop_pointers() */
  bool is_first;               /* this is the document's first report after a reset */
  /* The reader has no older version of the written document, or a later change will replace that version. So
   * a reader that does not want this version need not hear of it. */
  bool is_new;
};

struct walk;

struct tail {
  struct slice collections;  /* comma-separated collections to watch; .at NULL means all; not owned */
  const struct grant *grant; /* limits the visible collections; NULL means no limit; not owned */
  uint64_t index;            /* all changes up to this log index have been reported */
  bool resets;               /* a reset and all documents must be reported next */
  /* Since the last TAIL_END, a deletion was not reported because its document exists again. The reader may
   * then have an older version of a document that was just created. */
  bool has_skipped_deletion;
  size_t step;       /* number of operations already processed in the log entry after `index` */
  struct walk *walk; /* the state of a walk over the store, or NULL while reading the log; owned */
  /* Optional. If set, they let the tail skip log entries that did not change the watched collections. */
  const struct watchers *watchers;
  const struct watcher *watcher;
  /* The entry that is being read, and its decoded command. They are valid until tail_drop_pointers(). */
  const struct coracle_raft_entry *entry;
  struct command command;
  struct slice operations;
  uint64_t next_deletion; /* a guess: the number that the store has given to the next deletion of the entry */
};

/* Starts reporting the changes after log entry `index`. If `resets` is set, it begins as in tail_reset(). */
void tail_open(struct tail *, struct slice collections, uint64_t index, bool resets);
void tail_close(struct tail *);
/* Makes the tail report CHANGE_RESET next, and then all documents. */
void tail_reset(struct tail *);
/* Skips the current collection's documents before `id`, or all its remaining ones if `id` is empty. Call it
 * only after a change with `is_first`. Later writes to the skipped documents are still reported. */
void tail_skip_to_id(struct tail *, struct slice id);

enum tail_result {
  TAIL_CHANGE, /* *change holds the next change */
  TAIL_MORE,   /* the work budget ran out; call again */
  TAIL_WAITS,  /* the entry after `index` must be loaded with replica_want_entry() */
  TAIL_END,    /* all changes up to replica_applied() have been reported */
};
enum tail_result tail_next(struct tail *, const struct replica *, size_t *budget, struct change *);
/* Drops the tail's pointers into the log and the store. Call this before the next log entry is applied. */
void tail_drop_pointers(struct tail *);

#endif
