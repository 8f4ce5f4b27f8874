/* Parses a read that a request body names:
 *
 *     {"path": "users/ada"}
 *     {"path": "orders", "filter": {"status": "open"}, "sort": "-created", "limit": 20}
 *
 * Its fields are the query parameters of the corresponding GET, and the same code validates them
 * (list_parameters.c). result.h evaluates the read. */
#ifndef CORACLE_READS_NAMED_READ_H
#define CORACLE_READS_NAMED_READ_H

#include "reads/list_parameters.h"

enum { READ_LIMIT_MAX = 50000 }; /* above that of a GET, so that a transaction gets a list of one moment */
enum { CHECKS_EXAMINED_MAX = 100000 }; /* documents that one attempt at a transaction's checks may examine */

struct named_read {
  struct bytes names;              /* the collection's name followed by the id; owned */
  struct slice collection, id;     /* they point into `names`; id.at is NULL for a list */
  struct list_parameters *listing; /* owned; NULL for a document without parameters */
  bool only_counts;                /* "limit":0 asks for the count alone */
  bool omits_documents;            /* "documents":false asks for the rest of the result, such as its etag */
  bool is_guarded;                 /* "guard" applies the guards of a change by filter */
  struct slice guarded_patch;      /* in the request; empty if the guard is for a delete */
  bool has_content_etag;           /* "etag":"content" asks for an etag of only what the read returns */
  bool covers_schema;              /* "schema":true makes the etag change with the collection's schema */
  struct slice overlay;            /* the unparsed field (overlay.h); .at is NULL if there is none */
  struct slice *values;            /* with an overlay, the JSON of all fields; owned */
  size_t bytes;                    /* the memory that the read holds */
};

/* Parses validated JSON, and checks that the client may read every collection that it names. The read must be
 * all zero before, and be closed even if this fails. Only a read with an overlay points into `object`. */
bool named_read_parse(struct named_read *, const struct exchange *, struct slice object, size_t *budget,
                      struct error *);
/* Returns the JSON of a field of a read with an overlay. .at is NULL if it is left out. */
struct slice named_read_field(const struct named_read *, struct slice name);
bool named_read_has_match(const struct named_read *);
void named_read_close(struct named_read *);

#endif
