/* Lists the documents of a view that may refer to a parent. They are only candidates: the caller reads the
 * field of each. Only the optional buckets take memory, so this works on a full node. */
#ifndef CORACLE_QUERY_REFERRERS_H
#define CORACLE_QUERY_REFERRERS_H

#include "store/field_index.h"
#include "store/references.h"

/* Stands in for a missing index: it chains a collection's documents by the hash of their parent's id. A link
 * is 1 + a document's position in the collection, or 0. An all-zero struct has no buckets. */
struct referrer_buckets {
  uint32_t *first, *next; /* by bucket, and by position; owned */
  uint32_t n, added_n;    /* there are as many buckets as documents */
};
enum { REFERRER_BUCKET_BYTES = 2 * sizeof(uint32_t) };

struct referrer_buckets referrer_buckets_new(uint32_t documents_n);
/* Adds the collection's next document. */
void referrer_buckets_add(struct referrer_buckets *, bool has_parent, uint64_t parent_hash);
void referrer_buckets_close(struct referrer_buckets *);

/* An all-zero struct has no candidates. It need not be closed. */
struct referrers {
  const struct record_tree *documents; /* NULL if the ranks are those of an index */
  struct field_cursor cursor;
  struct {
    uint64_t at, end;
  } ranks[2];            /* an index has an id once as a string, and once as a number */
  const uint32_t *chain; /* if set, only `link` and its successors in this array are candidates */
  uint32_t link;
};

/* Returns a built index that begins with the reference's field, or NULL. It lives as long as the view. */
const struct field_tree *referrers_find_index(const struct store_view *, const struct reference *);
struct referrers referrers_of_parent(const struct field_tree *index, struct slice id);
/* Returns the number of candidates that are left. They must not come from a bucket. */
uint64_t referrers_count(const struct referrers *);
/* Returns the documents whose value the index does not know. If `index` is NULL, those are all. */
struct referrers referrers_outside_index(const struct store_view *, const struct reference *,
                                         const struct field_tree *index);
struct referrers referrers_in_bucket(const struct store_view *, const struct reference *,
                                     const struct referrer_buckets *, uint64_t parent_hash);
/* Returns NULL at the end. */
const struct store_record *referrers_next(struct referrers *);

#endif
