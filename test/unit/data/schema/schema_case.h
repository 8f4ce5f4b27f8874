/* Compiles schemas and checks documents for the tests and the fuzz target. */
#ifndef TEST_SCHEMA_CASE_H
#define TEST_SCHEMA_CASE_H

#include "schema/completion.h"

struct verdict {
  enum schema_result result;
  struct bytes words; /* "RULE PATH: DETAIL" if the result is SCHEMA_INVALID; the caller closes it */
  size_t units, memory_max;
};

/* Both run to the end, in slices of that many units. */
struct verdict compile_in_slices(struct schema *, size_t slice_units);
struct verdict check_in_slices(struct schema_validator *, const struct schema *, struct slice document,
                               size_t slice_units);

/* Returns the verdict on the document, or the refusal of the schema. Does all of it at once, and again in
 * slices, and aborts if the two differ. Both texts must be JSON. */
struct verdict verdict_of(struct slice schema, struct slice document, size_t slice_units);

/* Likewise completes a document. With SCHEMA_VALID, `words` has the result. Also aborts if that is no JSON,
 * or if completing it again changes it. */
struct verdict completion_of(const struct schema *, struct slice document, const struct completion *,
                             size_t slice_units);

#endif
