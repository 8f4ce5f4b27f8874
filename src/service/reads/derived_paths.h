/* Checks the paths that lead through a read's joins (struct path_use) against strict schemas. The binding of
 * each part checks the paths into its own documents; see binding.h. */
#ifndef CORACLE_READS_DERIVED_PATHS_H
#define CORACLE_READS_DERIVED_PATHS_H

#include "relation/parts.h"
#include "tables/paths.h"

/* Loops over the uses that a part owns. The part may be NULL. */
#define FOR_EACH_USE(use, part)                                                                              \
  for (struct path_use * (use) = path_use_after(part, NULL); (use) != NULL; (use) = path_use_after(part, use))
struct path_use *path_use_after(const struct part *, struct path_use *);

/* Checks a use that is neither a condition nor a column of groups, and notes the kinds of a side. */
bool path_use_fits(const struct path_check *, struct path_use *);
/* A use of min or max has the path in `of`. That may lead into arrays, and the result is one of the elements.
 */
enum path_way path_use_way(const struct path_use *);
const struct field_type *path_use_values(const struct schema *, const struct path_use *,
                                         const struct field_type *at_path);
/* Refuses a computed field that would replace a field of the schema. Takes the root. */
bool computed_names_fit(const struct path_check *, const struct part *);
/* Call this once all parts are bound. Refuses a comparison of two fields whose schemas share no type. */
bool derived_sides_fit(const struct relations *, struct error *);

#endif
