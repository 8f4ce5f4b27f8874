/* Finds the values of a patch's compute operations (json/patch.h), with the evaluator of all expressions
 * (compute/expression.h). The paths lead into the document as the earlier operations have left it.
 *
 * A strict schema checks an expression as it does in a query, and converts the times of its filters. The
 * filter of an `if` must not select more than can be meant (filter/overreach.h), nor hold by accident
 * (filter/ambiguity.h), as in any write. */
#ifndef CORACLE_TABLES_COMPUTATION_H
#define CORACLE_TABLES_COMPUTATION_H

#include "base/array.h"
#include "compute/expression.h"
#include "tables/paths.h"
#include "json/patch.h"

/* The evaluator for one patch. It reads each expression once, so it can serve further documents under the
 * same schema, if the patch has succeeded and stays in place. An all-zero struct is closed. */
struct computation {
  struct json_patch_evaluator evaluator;
  struct path_check
      check;           /* its schema is NULL without a strict one; its error gets the cause of a failure */
  struct slice id;     /* of the document; not owned */
  const uint8_t *seed; /* not owned */
  struct computation_state *state; /* owned; NULL until the first compute */
};

/* Opens it, or gives it the arguments of the next call of json_patch_step(). They must last for that call. */
void computation_prepare(struct computation *, struct path_check, struct slice id,
                         const uint8_t seed[JSON_SEED_BYTES]);
/* Abandons the evaluation that may be under way, and keeps the expressions. */
void computation_rewind(struct computation *);
void computation_close(struct computation *);

/* ---- The paths that a patch reads ---- */

/* An all-zero struct is empty. */
struct read_paths {
  ARRAY_OF(struct json_path) all;
  struct path_reader reader;
  struct expressions *expressions; /* owns the steps; owned, or NULL */
};

/* Lists the paths of all expressions in a valid and trimmed JSON text, and returns the units of work. A patch
 * with a wrong expression has none, since it will fail. */
size_t read_paths_of_patch(struct read_paths *, struct slice patch, const uint8_t seed[JSON_SEED_BYTES]);
void read_paths_close(struct read_paths *);

#endif
