/* The plainest validator, by recursion over jansson's trees. It knows only the grammar of fuzz_schema.c, and
 * is a file of its own because json/text.h and jansson.h have names in common. */
#ifndef CORACLE_FUZZ_SCHEMA_MODEL_H
#define CORACLE_FUZZ_SCHEMA_MODEL_H

#include "base/bytes.h"

/* Returns true if the model has the same verdict, or needs too long to find one. */
bool model_agrees(struct slice schema, struct slice document, bool is_valid);

#endif
