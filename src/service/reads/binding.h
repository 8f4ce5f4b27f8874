/* Binds a list's parameters to the strict schema of its collection: checks every path in them, and converts
 * the times and ids of the filter to the stored form. A field that is being filled is refused too
 * (unfinished.h).
 *
 * Bind in the step that takes the view, after the rights, the read's wait and the replay of a key. So the
 * schema is that of the documents which are read. A request that starts again binds again, which costs one
 * lookup unless the schema has changed. No scan may be open then, since the filter's values are replaced.
 *
 * A request that reads the store at several moments, as a change by filter and a feed do, binds again
 * whenever the schema changes. It also checks that its names still mean the same (stale_names.h). */
#ifndef CORACLE_READS_BINDING_H
#define CORACLE_READS_BINDING_H

#include "reads/list_parameters.h"
#include "schema/schema.h"

/* The *parts* of a list are its conditions and its other paths, numbered in a fixed order. */
enum { LIST_PARTS_MAX = 3 * FILTER_CONDITIONS_MAX + 4 * JSON_PATHS_MAX };
struct list_parts {
  uint64_t bits[LIST_PARTS_MAX / 64];
};

/* Accepts NULL. Returns SCHEMA_MORE if the budget runs out; a bound list needs none. SCHEMA_INVALID sets
 * *error. */
enum schema_result list_bind(struct list_parameters *, const struct exchange *, struct slice collection,
                             size_t *budget, struct error *);
/* For a read without a job. Returns false if it has responded, or if the endpoint will run again. */
bool list_bind_request(struct exchange *, enum api_action *);

/* ---- For lists over several collections. These do not look at a filling. ---- */

/* Like list_bind(), but a part that does not fit stays as it was written. Returns false if the budget ran
 * out. */
bool list_bind_leniently(struct list_parameters *, const struct exchange *, struct slice collection,
                         size_t *budget);
/* Returns true if that would change nothing. */
bool list_is_bound(const struct list_parameters *, const struct exchange *, struct slice collection);
/* These return the parts of a bound list that do not fit, and those whose values were converted. */
struct list_parts list_invalid_parts(const struct list_parameters *);
struct list_parts list_converted_parts(const struct list_parameters *);
/* Returns true if a table has cut digits off one of those times. */
bool list_has_cut_time(const struct list_parameters *);
/* Like list_bind(), but refuses only these parts. */
enum schema_result list_bind_parts(struct list_parameters *, const struct exchange *, struct slice collection,
                                   const struct list_parts *, size_t *budget, struct error *);
/* Returns true if a strict schema could change what an unbound filter means. Accepts NULL. */
bool filter_has_convertible_value(const struct filter *);

void binding_free(struct binding *); /* accepts NULL */

#endif
