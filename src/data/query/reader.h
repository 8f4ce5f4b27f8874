/* Reads the documents of one range (query/source.h), as close to the requested sort order as the range
 * allows.
 *
 * The documents come in groups, and the groups are in sort order. Within a group the order is unknown if the
 * index lacks some sort keys, or if values are too long for an index key. An unordered range is one group.
 *
 * A descending sort cannot simply read the tree backwards: equal values must still come in id order,
 * documents without the field must still come last, and each field has its own direction.
 *
 * With nulls=last, the entries with null tie with the missing ones, at the other end of the tree. If a field
 * has both kinds, the reader merges them by their ids. If more than the id orders them, they are one group.
 *
 * After reader_skip_failures(), it leaves out entries that their keys or an intersection rule out. */
#ifndef CORACLE_QUERY_READER_H
#define CORACLE_QUERY_READER_H

#include "query/intersection.h"

enum { READER_BATCH_MAX = 64 };

struct ranks {
  uint64_t at, end;
};

/* The state for one sort key: the unread entries among those that are equal in all earlier sort keys. */
struct reader_level {
  uint64_t at, end;
  /* These are read last: the entries that lack the field, and with nulls=last those that have null. Both are
   * empty if the order of the tree puts all entries in their places. */
  struct ranks missing, nulls;
};

struct range_reader {
  const struct range *range;           /* not owned */
  const struct record_tree *documents; /* the view's tree of documents */
  struct field_cursor cursor;
  size_t searches; /* number of tree searches; the caller charges them to its budget and resets this */
  size_t units;    /* the work of testing entries; likewise */
  uint64_t group_searches;     /* number of all searches so far for the ends of a group */
  uint64_t tested_n, failed_n; /* numbers of entries; the caller resets them */

  struct key_filter *keys;          /* NULL, or the test of each key */
  const struct intersection *among; /* NULL, or all documents that may match */

  bool descends[INDEX_FIELDS_MAX]; /* by level */
  bool puts_nulls_last;
  struct reader_level levels[INDEX_FIELDS_MAX];
  size_t levels_n, depth; /* how many levels the sort order needs, and how many are open now */

  uint64_t at, end;   /* the entries of the current group that are not in the batch yet */
  struct ranks tied;  /* further entries of a group that is not in order; usually empty */
  bool decides_order; /* copy of range->decides_order; false after reader_open_unordered() */
  bool is_in_order;   /* the current group is already in the requested order */
  bool is_backwards;  /* a group that is not in order is read from its end */
  bool only_counts;   /* the caller sets this if it reads no document, so that none is prefetched */
  const struct store_record *batch[READER_BATCH_MAX]; /* the next documents of the group */
  size_t batch_at, batch_n;
  uint64_t prefetched_at,
      prefetched_end; /* the entries of later groups whose documents were prefetched last */
};

/* Opens a reader for the whole range. Only a range of the document tree comes in order (by id). */
void reader_open_unordered(struct range_reader *, const struct store_view *, const struct range *,
                           const struct query *);
/* Opens a reader that follows the sort order and skips the groups before the cursor `after` (may be NULL). */
void reader_open_ordered(struct range_reader *, const struct store_view *, struct slice collection,
                         const struct range *, const struct query *, const struct place *after);
/* Skips the first n entries of a reader that has just been opened, by their ranks, and returns their number.
 * It skips fewer if they end within a group that is not in order. */
uint64_t reader_skip(struct range_reader *, uint64_t n);
/* Returns how many entries a reader that has just been opened gives, until its first n are known. That
 * includes the rest of a group that is not in order. The reader is of no further use. */
uint64_t reader_count_with_ties(struct range_reader *, uint64_t n);
/* Counts the entries of a reader that has just been opened. Returns false if some may precede its cursor. */
bool reader_count_left(const struct range_reader *, uint64_t *n);
/* Makes a reader that has just been opened use the range's key filter, and `among` unless that is NULL. */
void reader_skip_failures(struct range_reader *, const struct intersection *among);
/* Returns the next document, or NULL at the end. A reader that skips failures, or reads an intersection,
 * also returns NULL when it has found nothing for a while. */
const struct store_record *reader_next(struct range_reader *);
static inline bool reader_is_at_end(const struct range_reader *r) {
  return r->batch_at == r->batch_n && r->at == r->end && r->tied.at == r->tied.end && r->depth == 0;
}
/* Returns true if the next documents are just those of the places [at, end) in the tree of documents. The
 * caller may then read some of them itself, and move the reader past them. */
static inline bool reader_is_in_leaves(const struct range_reader *r) {
  return r->batch_at == r->batch_n && r->at < r->end && r->among == NULL && r->range->tree == NULL &&
         r->range->listed == NULL && r->range->intersection == NULL;
}
static inline bool reader_goes_backwards(const struct range_reader *r) {
  return r->is_in_order ? r->range->ids_descend : r->is_backwards;
}
static inline void reader_advance(struct range_reader *r, uint64_t n) {
  if (reader_goes_backwards(r))
    r->end -= n;
  else
    r->at += n;
}
/* Stops the reader early: at once if the current group is in order, and otherwise after that group. */
void reader_stop_early(struct range_reader *);

/* Prefetches a document of up to about 300 bytes. */
static inline void reader_prefetch(const struct store_record *record) {
  enum { LINE_BYTES = 64, LINES = 5 };
  for (size_t i = 0; i < LINES; i++) __builtin_prefetch((const char *)record + i * LINE_BYTES);
}

/* Prefetches the rest of a long document's first KiB. It reads the length, so it must come well after
 * reader_prefetch(). A constant number of lines saves a mispredicted branch. Unless it is inlined, GCC may
 * drop the call as having no effect. */
__attribute__((always_inline)) static inline void reader_prefetch_more(const struct store_record *record) {
  enum { LINE_BYTES = 64, FIRST_LINE = 5, LINES = 16, LONG_BYTES = 300 };
  if (record->body_bytes <= LONG_BYTES) return;
  for (size_t i = FIRST_LINE; i < LINES; i++) __builtin_prefetch((const char *)record + i * LINE_BYTES);
}

#endif
