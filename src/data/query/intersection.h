/* An intersection is the set of documents that several sources have in common. It reads no document: it marks
 * the numbers of the sources' entries (index/number_table.h) in a bitmap, one source after the other.
 *
 * It has each document once, so it also unites the ranges of alternatives and of elements. If the sources and
 * their keys decide all conditions, its members are the matches, except for a few uncertain ones. Either way,
 * a reader of any other source can skip the documents that are not members.
 *
 * An intersection combines up to four indexes, or unions of them for alternatives, in a collection with up to
 * 33 million document numbers. If a condition matches most entries of its index, the bitmap is built from the
 * few entries that do not match. */
#ifndef CORACLE_QUERY_INTERSECTION_H
#define CORACLE_QUERY_INTERSECTION_H

#include "query/source.h"

enum {
  INTERSECTION_PARTS_MAX = 4,
  INTERSECTION_NUMBERS_MAX = 1 << 25, /* limits a bitmap to 4 MiB, since clearing it cannot pause */
};

struct intersection_parts {
  const struct source *at[INTERSECTION_PARTS_MAX]; /* not owned; intersection_accepts() each */
  size_t n;
  uint32_t used_indexes; /* of all parts */
};

struct intersection {
  struct intersection_parts parts; /* the caller sets this, and zeroes the rest */

  /* The result, once intersection_step() has returned true. The bitmaps are owned. */
  const struct field_tree *tree; /* of a part. Its pointer to the numbers may change between two steps */
  size_t words_n;                /* of each bitmap */
  uint64_t *members;             /* every match is a member */
  uint64_t *uncertain;           /* the documents for which a part has left a condition open; may be NULL */
  uint64_t members_n, uncertain_members_n;
  bool decides_all; /* the members that are not uncertain match; set by source_open_intersection() */

  /* The work in progress. */
  uint64_t *earlier; /* the members of the parts before the current one; NULL during the first */
  uint64_t decided;  /* the conditions of those parts */
  size_t part, range;
  bool subtracts; /* the current part removes the documents outside its ranges from `members` */
  uint64_t done;  /* entries of the current range, or of the gap before it */
  struct field_cursor cursor;
};

/* Returns true if the source has only ranges of indexes, and a bitmap can hold its documents. */
bool intersection_accepts(const struct source *);
/* Returns the number of entries that it reads of a part. For a large part but the first, these are the
 * entries outside its ranges. */
uint64_t intersection_entries_to_read(const struct source *, bool is_first);
/* Returns true when the intersection is complete. It adds the entries that it has read to *keys_examined. */
bool intersection_step(struct intersection *, uint64_t *keys_examined, size_t *budget);
/* Makes a source of a complete intersection, which must outlive it. */
void source_open_intersection(struct source *, struct intersection *, const struct query *);
/* Gives up to `max` numbers of such a source's range, from *at on, and advances *at. It may give none. */
size_t intersection_take_numbers(const struct range *, uint64_t *at, uint32_t numbers[], size_t max);
size_t intersection_memory_bytes(const struct intersection *);
void intersection_close(struct intersection *);

static inline bool intersection_has(const struct intersection *x, uint32_t number) {
  return (x->members[number / 64] >> number % 64 & 1) != 0;
}

/* These two return false if they cannot tell: a build that began after the view may have renumbered the
 * record. */

static inline bool intersection_rules_out(const struct intersection *x, const struct store_record *record) {
  return number_table_has(x->tree->numbers, record) && !intersection_has(x, record->number);
}

static inline bool intersection_proves_match(const struct intersection *x,
                                             const struct store_record *record) {
  const uint32_t number = record->number;
  return x->decides_all && number_table_has(x->tree->numbers, record) && intersection_has(x, number) &&
         (x->uncertain == NULL || (x->uncertain[number / 64] >> number % 64 & 1) == 0);
}

#endif
