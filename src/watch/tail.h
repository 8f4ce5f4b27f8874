/* Tells the changes after a position, one after the other.
 *
 * A tail is a place in the log, and the store keeps nothing for it. Each entry behind that place says which
 * documents it has written. The tail looks them up in the store as it is now, and tells a document whose
 * revision is the entry's; any other has been written again or deleted, which a newer entry will tell. So
 * changes in between may be missing, and the last one never is. A reader at the end of the log knows the
 * store as it is at that moment.
 *
 * Older entries are on the disk alone, and the tail waits while they are loaded.
 *
 * Where the log no longer has its place, the tail walks over the documents instead. It tells first the
 * deletions, then the documents of later revisions. Then it continues in the log, at the entry that was the
 * last one when the walk began, so a change during the walk is told at the latest there. If deletions that
 * it still has to tell were forgotten, it tells a reset and then all documents.
 *
 *     while (tail_next(&tail, replica, &budget, &change) == TAIL_CHANGE) ...
 *     tail_rest(&tail);       // before anything else may be applied */
#ifndef CORACLE_WATCH_TAIL_H
#define CORACLE_WATCH_TAIL_H

#include "auth/grants.h"
#include "replica/replica.h"
#include "watch/watchers.h"

enum change_type {
  CHANGE_RESET,   /* earlier changes do not count any more: all documents follow */
  CHANGE_WRITTEN, /* `record` has the document */
  CHANGE_DELETED,
  CHANGE_DROPPED, /* the whole collection */
};

struct change {
  enum change_type type;
  uint64_t revision;
  struct slice collection, id; /* borrowed until tail_rest() */
  struct store_record *record; /* likewise */
  bool is_first;               /* after a reset, and no change of the document was told since */
};

struct walk;

struct tail {
  struct slice collections;  /* their names, as in watchers.h; not owned; .at == NULL: all */
  const struct grant *grant; /* the reader sees no other collections; not owned; NULL: it sees all */
  uint64_t index;            /* all changes up to this entry were told */
  bool resets;               /* a reset and all documents are to be told */
  size_t step;               /* number of operations of the next entry that were looked at */
  struct walk *walk;         /* owned; NULL: it reads the log */
  /* They know which entries concern the reader, once it has slept. Not owned; NULL: look at all entries. */
  const struct watchers *watchers;
  const struct watcher *watcher;
  /* The next entry, until tail_rest(). */
  const struct coracle_raft_entry *entry;
  struct command command;
  struct slice operations;
};

/* Begins behind the entry `index`; `resets`: with a reset and all documents. */
void tail_open(struct tail *, struct slice collections, uint64_t index, bool resets);
void tail_close(struct tail *);
/* Continues with a reset and all documents. */
void tail_reset(struct tail *);
/* After a change with `is_first`: passes over the documents of its collection that lie before `id`, or over
 * all the rest if `id` is empty. The reader must not want these as they are now. If one is written later, the
 * log still tells it. */
void tail_skip(struct tail *, struct slice id);

enum tail_result {
  TAIL_CHANGE, /* *change is the next one */
  TAIL_MORE,   /* the budget, in units of api_work(), is used up */
  TAIL_WAITS,  /* the entry after `index` has to be loaded: replica_want_entry() */
  TAIL_END,    /* all changes up to replica_applied() were told */
};
enum tail_result tail_next(struct tail *, const struct replica *, size_t *budget, struct change *);
/* Gives back all that was borrowed from the log and the store. */
void tail_rest(struct tail *);

#endif
