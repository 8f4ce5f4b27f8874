/* Strict schemas in the change feed, whose one filter serves several collections.
 *
 * A part of the request is refused only if every named collection refuses it. The filter's *meaning* is a
 * hash of which collections convert or cut which of its times. Positions carry the meaning, so a reader gets
 * a reset when a schema changes it, even if it was not connected then. */
#ifndef CORACLE_READS_FEED_H
#define CORACLE_READS_FEED_H

#include "reads/binding.h"

/* All zero at first. In each call, `followed` is the same list of collections, which is empty for all. */
struct feed_schemas {
  uint64_t fingerprint; /* of the strict schemas that the fields below are for */
  size_t done_n;        /* so many of their collections have been bound */
  size_t n;
  struct list_parts invalid_parts; /* of all those collections */
  uint32_t meaning;                /* 0 if no time is converted */
};

/* Returns true if the feed names collections, and each has a strict schema. */
bool feed_may_be_refused(const struct exchange *, struct slice followed);

/* For a feed that begins by listing the documents. Returns false, and sets *error, if its filter depends on a
 * field that is being filled. Other feeds continue, since they get each filled document as a change. */
bool feed_check_filling(const struct exchange *, struct slice followed, struct error *);

/* Returns true if `meaning` holds for the store as it is now. */
bool feed_schemas_are_current(struct feed_schemas *, const struct exchange *, struct slice followed);
/* Otherwise this continues to compute it, and to check the request's parts. It binds the request's list.
 * SCHEMA_INVALID sets *error. */
enum schema_result feed_schemas_update(struct feed_schemas *, struct exchange *, struct slice followed,
                                       size_t *budget, struct error *);

/* Applies query_keeps_its_names() to each followed collection that the reader sees. */
bool feed_keeps_its_names(const struct exchange *, struct slice followed, uint64_t since, struct error *);

#endif
