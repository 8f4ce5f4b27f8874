/* Applies one simple JSON patch to many documents, without reading it again, and without a tree. Each of its
 * operations sets, increments or computes a top-level field that the document has.
 *
 * This finds no mistakes and explains no failures. So json/patch.h applies the patch to a first document, and
 * to each one that is left over here. Both give the same bytes. */
#ifndef CORACLE_JSON_PATCH_FLAT_H
#define CORACLE_JSON_PATCH_FLAT_H

#include "json/patch.h"

enum { JSON_FLAT_OPERATIONS_MAX = 8 };

/* The slices point into the patch. */
struct json_flat_operation {
  enum { FLAT_SET, FLAT_INCREMENT, FLAT_COMPUTE } type;
  struct slice name;            /* of the field, without quotes; it has no escape */
  struct slice value, min, max; /* a limit that is missing is empty */
};

struct json_flat_patch {
  struct json_flat_operation operations[JSON_FLAT_OPERATIONS_MAX];
  size_t n; /* 0 if the patch is not that simple */
};

/* Takes a JSON patch that json/patch.h has applied with success. Its text must outlive the struct. */
void json_flat_patch_read(struct json_flat_patch *, struct slice patch);
/* Takes a valid, trimmed object, and fills the empty *result. Returns false if the document needs
 * json/patch.h, which is also so if the evaluator uses up the budget. The caller always closes *result. */
bool json_flat_patch_apply(const struct json_flat_patch *, struct slice document,
                           struct json_patch_evaluator *, size_t result_bytes_max, struct bytes *result,
                           size_t *budget);

#endif
