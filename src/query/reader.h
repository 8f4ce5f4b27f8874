/* Reads the documents of one range, as nearly in the order of the list as the range allows.
 *
 * The documents come in groups. Each document of a group sorts behind all documents of the groups before it.
 * Within a group the order may be unknown: if the list has sort keys that the index lacks, or the values are
 * too long for their keys. A range without an order is a single group.
 *
 * A tree is not simply read backwards for a descending order. Equal values still come in the order of their
 * ids, documents without the field still come last, and each field has its own direction. */
#ifndef CORACLE_QUERY_READER_H
#define CORACLE_QUERY_READER_H

#include "query/source.h"

enum { READER_BATCH_MAX = 64 };

/* The entries that are left for one sort key, among those that are equal in the keys before it. */
struct reader_level {
  uint64_t at, end;
  uint64_t missing_at, missing_end; /* entries without the field, set aside while the level descends */
};

struct range_reader {
  const struct range *range;     /* not owned */
  const struct index *documents; /* the view's tree of documents */
  struct field_cursor cursor;
  size_t searches; /* number of searches in trees; the caller charges and resets it */

  bool descends[INDEX_FIELDS_MAX]; /* by level */
  struct reader_level levels[INDEX_FIELDS_MAX];
  size_t levels_n, depth; /* number of levels that the order has, and that are open */

  uint64_t at, end;   /* the entries of the current group that are not in the batch yet */
  bool decides_order; /* the range's, unless it is read in any order */
  bool is_in_order;   /* the current group is in the order of the list */
  bool is_backwards;  /* other groups are read from their end */
  const struct store_record *batch[READER_BATCH_MAX]; /* the next documents of the group */
  size_t batch_at, batch_n;
};

/* Reads all documents of the range. Only those of the collection's own tree have an order: by id. */
void reader_open_all(struct range_reader *, const struct store_view *, const struct range *,
                     const struct query *);
/* Reads in the order of the list, and skips the groups that lie before `after`, which may be NULL. */
void reader_open_ordered(struct range_reader *, const struct store_view *, struct slice collection,
                         const struct range *, const struct query *, const struct place *after);
/* Returns the next document, or NULL at the end. */
const struct store_record *reader_next(struct range_reader *);
/* Ends the reader as soon as all further documents sort behind the last one that it gave. */
void reader_finish(struct range_reader *);

#endif
