/* The operations test, include and exclude of a JSON patch compare values as they are written. Under a strict
 * schema, a time in another form would silently differ from the stored one, so it is refused. So is a
 * merge patch or an exclude that removes from an unknown field, since the result would not show that. */
#ifndef CORACLE_ENDPOINTS_STRICT_PATCH_TIMES_H
#define CORACLE_ENDPOINTS_STRICT_PATCH_TIMES_H

#include "endpoints/write/conformance.h"

/* An all-zero struct has not begun. */
struct patch_times {
  bool has_begun, is_done;
  struct strict_schema strict;
  struct json_cursor operations; /* those that are not begun yet */
  size_t begun_n;
  struct slice path;                  /* of the operation whose value is being checked; else empty */
  struct schema_validator *validator; /* owned, or NULL */
};

/* Continues to check a patch, which is a validated array or object, and must stay in place. Other mistakes in
 * it are left to the patcher. SCHEMA_INVALID sets *error. */
enum schema_result patch_times_step(struct patch_times *, const struct exchange *, struct slice collection,
                                    struct slice patch, size_t *budget, struct error *);
void patch_times_close(struct patch_times *);

#endif
