/* Reads a range of the collection a leaf at a time, by the columns of the cache (store/column_cache.h).
 *
 * A *batch* is the documents of one leaf, or as many of them as can be parsed in one step. The columns decide
 * most of a batch at once: documents that fail, and matches that need only be counted or grouped. The others
 * go to the scan one by one, with their fields already found. So the scan examines the same documents, and
 * finds the same matches in the same order, whatever the cache has. Between two calls, nothing points into
 * the cache.
 *
 * Searching a document's bytes can be faster than parsing it, above all if it is short or the fields are
 * nested. A filter with rare matches then fills the cache only when its fields are scanned a second time, and
 * in a large collection only a part with each scan. The cache does not serve `q`, `match`, queries with over
 * 32 fields, or documents over 60,000 bytes.
 *
 * A batch may also be documents that an index has found. The cache has no columns for those, but fetching and
 * parsing them together is still faster than one by one. */
#ifndef CORACLE_QUERY_LEAF_SCAN_H
#define CORACLE_QUERY_LEAF_SCAN_H

#include "query/groups.h"
#include "query/reader.h"

struct leaf_scan;

struct row_taker;

/* Says what the scan does with the matches of a batch. */
struct batch_goal {
  bool counts, only_counts;
  struct row_taker *taker; /* usually NULL */
  uint64_t met;            /* the conditions that the batch is known to meet; see query/key_filter.h */
  const struct place *after,
      *last; /* it ignores matches up to the first, and after the second; may be NULL */
};

/* Takes matches straight from the columns of the query's paths, so that their documents are not touched. */
struct row_taker {
  /* Returns the rows that it has taken. It does not pause. */
  uint64_t (*take)(struct row_taker *, struct json_columns, uint64_t rows, size_t *budget);
};

/* Returns true if columns can serve the query. `groups` is NULL, or takes all its matches. */
bool leaf_scan_suits(const struct query *, const struct groups *);
/* The evaluator and the groups must outlive the result. */
struct leaf_scan *leaf_scan_new(struct evaluator *, struct groups *);
/* Call this before the first leaf_scan_take_batch(); further calls do nothing. The view must outlive it. */
void leaf_scan_use_cache(struct leaf_scan *, const struct store_view *, struct slice collection,
                         uint64_t documents_n);
/* These two accept NULL. */
void leaf_scan_free(struct leaf_scan *);
size_t leaf_scan_memory_bytes(const struct leaf_scan *);

/* Takes the next batch from a reader for which reader_is_in_leaves(). It replaces the rest of the last one.
 * If whole columns are not worth their time, the evaluator's sieve first rejects the rows that it can. */
void leaf_scan_take_batch(struct leaf_scan *, struct range_reader *, const struct batch_goal *,
                          size_t *budget);

/* Returns where the caller puts up to *n_max documents from anywhere, for leaf_scan_take_listed(). */
const struct store_record **leaf_scan_list(struct leaf_scan *, size_t *n_max);
/* Makes the next batch of them. The goal has no places, since these documents are in no order. */
void leaf_scan_take_listed(struct leaf_scan *, size_t n, bool is_sure, const struct batch_goal *,
                           size_t *budget);

struct batch_step {
  size_t skipped, skipped_matches;   /* numbers of documents that the columns have decided */
  const struct store_record *record; /* the document after them; NULL at the end of the batch */
  uint64_t rank;                     /* its rank in the tree of documents, from 1 on; 0 in a listed batch */
  bool is_match; /* if false, the evaluator has begun with it; else evaluator_place() works */
};
struct batch_step leaf_scan_next(struct leaf_scan *);
/* Gives the groups the fields of that document, after groups_begin_document(). */
void leaf_scan_give_fields(const struct leaf_scan *);

#endif
