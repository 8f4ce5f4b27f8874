/* A selection says which documents of a collection are wanted, in which order, and which of their fields.
 * query/scan.h finds the documents, and selected_row_write() formats each. filter/query.h has the grammar of
 * filters and evaluates them, and filter/order.h compares documents.
 *
 * Nodes of 0.11.0 sort all strings by their bytes, and a walk that mixed the two orders would repeat or miss
 * documents. So a cursor that may lie among times begins with CURSOR_MARK, which those nodes refuse. A scan
 * refuses such a cursor without the mark if the sorted field has times in several forms.
 *
 * The same holds for a walk that changed its place for null. So each cursor of nulls=last begins with
 * NULLS_LAST_MARK instead, and no other order takes it. */
#ifndef CORACLE_QUERY_SELECTION_H
#define CORACLE_QUERY_SELECTION_H

#include "filter/order.h"
#include "query/grouping.h"
#include "search/cursor.h"
#include "store/store.h"

enum { SELECTION_SORTED_MAX = 100000 }; /* maximum offset + limit of a list that is sorted in memory */
#define CURSOR_MARK "utc"
#define NULLS_LAST_MARK "last"

struct selection {
  struct query query;        /* filters, search words, sort keys and fields */
  uint64_t offset;           /* number of matching documents to skip */
  uint64_t limit;            /* maximum number of documents in the result */
  bool is_uncounted;         /* the total number of matches is not needed */
  bool has_serial_order;     /* the request has no order, and the node has added sort=id */
  bool with_revision;        /* each document is wrapped in an object with its revision */
  bool with_expiry;          /* likewise, with the seconds until it expires */
  bool with_score;           /* likewise, with its score */
  struct match_query *match; /* the ranked search if query.has_match, or NULL; owned */
  struct grouping *grouping; /* if not NULL, the result is groups, which offset and limit count; owned */

  struct bytes after;       /* the cursor after which the result starts, as the client gave it; owned */
  struct bytes after_id;    /* the decoded id in the cursor of a sorted result; owned */
  struct place after_place; /* the parsed cursor, which points into the two buffers above */
  bool has_short_cursor;    /* `after_place` has only the id; the document has the sort values */
  bool has_marked_cursor;   /* it had its mark, which `after` lacks */
  struct ranking_statistics statistics; /* from the cursor of a ranked result */
};

/* Returns true if each document is the field "document" of an object. */
static inline bool selection_wraps_documents(const struct selection *s) {
  return s->with_revision || s->with_expiry || s->with_score;
}

/* Sets the cursor: an id, or for a sorted selection the sort values and the id, or a short cursor.
 * The order must be set before this call. Returns false if the cursor does not match the order. */
bool selection_set_after(struct selection *, struct slice after);
/* Returns true if the documents before this place may be others in the order of bytes. */
bool place_may_be_among_times(const struct query *, const struct place *);
/* Sets the cursor of a ranked selection, and keeps only its id in `after`. */
void selection_set_ranked_after(struct selection *, const struct search_cursor *);
/* Appends a short cursor, for sort values that are too long for a URL: a digest of them, and the id. It is
 * valid as long as that document has these values. */
void selection_write_short_cursor(const struct selection *, const struct place *, struct bytes *out);
void selection_close(struct selection *);

/* The state for writing one document in steps, since finding fields in a large document takes time. It must
 * be all zero before the first use, or be opened. */
struct selected_row {
  float score; /* the caller sets it for with_score */
  bool has_begun;
  struct json_finder finder; /* finds the selected fields */
};

/* Leaves the large finder unset, since each document begins it anew. */
static inline void selected_row_open(struct selected_row *row) {
  row->score = 0;
  row->has_begun = false;
}

/* Appends the document, or its selected fields. Returns false if the budget ran out; then call it again,
 * with any `out`. `expires_in_s` is for with_expiry; 0 means that the document does not expire. */
bool selected_row_write(struct selected_row *, const struct selection *, const struct store_record *,
                        uint64_t expires_in_s, struct bytes *out, size_t *budget);

#endif
