/* A footprint is all that some reads of a view depend on: single documents, and the matches of lists. It
 * follows the leader's log from that view on, to the end of the queued proposals, and finds the first entry
 * that may change a result.
 *
 *     footprint_open(&f, x, view);
 *     footprint_add_document(&f, collection, id);            // all documents and lists, before following
 *     while (!footprint_follow(&f, x, true, &budget)) ...    // next turn
 *     if (f.conflict_index == 0) ...                         // every result holds behind the last proposal
 *
 * It predicts no outcome. A write is harmless only if the results stay the same whether it succeeds or fails.
 * Each write is compared with the view: all writes before it were harmless, so the view still has the
 * results.
 *
 * A read with a content etag tolerates writes to the documents that it shows, and so does a list that only
 * needs a match. A later write may then meet another version than the view's. Its condition says nothing, and
 * it counts as one that may succeed. */
#ifndef CORACLE_WRITES_FOOTPRINT_H
#define CORACLE_WRITES_FOOTPRINT_H

#include "api/exchange.h"
#include "base/hash_table.h"
#include "reads/named_read.h"
#include "replica/log_cursor.h"
#include "json/compact.h"

/* How a version of a document bears on a list. */
enum bearing {
  BEARING_NONE,    /* it is missing, or does not match */
  BEARING_COUNTED, /* it matches, but the result depends on it only through a count or a group */
  BEARING_SHOWN,   /* it may be on the page, or decide where the page begins or ends */
};

struct footprint {
  const struct api *api;
  const struct store_view *view; /* not owned */
  uint64_t conflict_index;       /* the first entry that may change a result; 0 if none was found */

  struct hash_table marks;      /* of collections and documents */
  struct footprint_list *lists; /* owned */
  size_t lists_n, lists_max;
  size_t evaluators_n; /* number of lists that have an evaluator */

  struct log_cursor log;          /* opened with the view; it holds an entry until that is done */
  struct command write;           /* the write that is being compared with the lists */
  const struct store_record *old; /* the view's version of its document, or NULL */
  size_t lists_left;              /* number of lists that `write` is yet to be compared with */
  enum {
    COMPARES_PARTS, /* asks the joins and the $has */
    COMPARES_OLD,   /* these two find the bearings of the versions */
    COMPARES_NEW,
    COMPARES_OLD_FIELDS, /* these find the fields that are grouped or expanded */
    COMPARES_NEW_FIELDS,
    COMPARES_OLD_COPY, /* these copy the fields that a read with a content etag returns */
    COMPARES_NEW_COPY,
    COMPARES_COMPACTED,                /* the copies differ, but maybe only in white space */
  } stage;                             /* in that list */
  enum bearing old_bearing;            /* known after COMPARES_OLD */
  struct place old_place;              /* likewise, if the old version matches */
  bool is_within;                      /* the budget ran out in the middle of a version */
  struct json_finder *finders;         /* two, for the old and the new version; owned, or NULL */
  struct bytes copies[2];              /* the returned fields of both versions; owned */
  struct json_compactor compactors[2]; /* of the copies */
};

/* The view must be of the store as it is now. All names and reads must live until footprint_close(). */
void footprint_open(struct footprint *, const struct exchange *, const struct store_view *);
void footprint_close(struct footprint *); /* accepts an all-zero struct, and leaves it so */
size_t footprint_memory_bytes(const struct footprint *);

/* Adds a document's version, or its absence. */
void footprint_add_document(struct footprint *, struct slice collection, struct slice id);
/* Adds all documents of a collection. A footprint that has nothing else needs no view. */
void footprint_add_collection(struct footprint *, struct slice collection);
/* Adds only that a document exists. */
void footprint_add_existence(struct footprint *, struct slice collection, struct slice id);
/* Allows footprint_add_document() for this collection after following has begun, as expansions need it. */
void footprint_expect_documents(struct footprint *, struct slice collection);
/* Adds a list, or a document with a content etag or joins, which counts as a list of one. The documents that
 * it expands must be added separately. A read with joins or $has needs its frozen run (relation/run.h) before
 * following begins. Returns the list's number. */
size_t footprint_add_read(struct footprint *, const struct named_read *);
/* Says that a list only has to keep a match, whichever that is. */
void footprint_need_any_match(struct footprint *, size_t list);
/* Says that a list shows nothing of the matches after `last`, whose slices must point into the view. */
void footprint_end_list_at(struct footprint *, size_t list, const struct place *last);

/* Follows the log to the last applied entry, or with `is_complete` to the last proposal. No document may be
 * added after a call with `is_complete`. Returns false if the budget ran out before the end or a conflict. If
 * it cannot tell, because entries have left the memory or proposals have moved, it reports a conflict with an
 * applied entry. */
bool footprint_follow(struct footprint *, const struct exchange *, bool is_complete, size_t *budget);
/* Leaves out the caller's own proposals, which it has made since it followed the log to its end. */
void footprint_skip_proposals(struct footprint *, const struct exchange *);

#endif
