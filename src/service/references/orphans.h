/* Searches a view of the store for the orphans of a reference: the documents that name no existing parent. */
#ifndef CORACLE_REFERENCES_ORPHANS_H
#define CORACLE_REFERENCES_ORPHANS_H

#include "api/job.h"
#include "store/references.h"

/* An all-zero struct has found none. */
struct orphan_search {
  struct slice collection, to; /* not owned */
  struct store_view *view;     /* NULL unless the search is under way */
  struct json_paths paths;
  struct json_finder finder;
  struct store_record *const *records; /* the next documents in the view */
  size_t records_n;
  const struct store_record *document; /* the last one that was begun, or NULL */
  bool is_within;                      /* the finder is reading it */
  struct bytes parent_id;

  uint64_t orphans_n;
  struct bytes listed; /* the first of them, as the items of a JSON array */
};

/* Takes a view, and forgets any earlier search. */
void orphan_search_begin(struct orphan_search *, const struct exchange *, const struct reference *);
/* Returns true when the search is over, and has freed its view. */
bool orphan_search_step(struct orphan_search *, const struct exchange *, size_t *budget);
/* Appends the fields "orphans" and "documents", if there are any orphans. */
void orphan_search_append_fields(const struct orphan_search *, struct bytes *out);
/* Leaves the struct all zero. The replica is as for job_free_store_view(). */
void orphan_search_close(struct orphan_search *, struct replica *);

#endif
