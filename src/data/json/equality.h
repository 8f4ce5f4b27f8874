/* Compares two JSON values in slices. Numbers are compared as numbers, strings by their meaning, and objects
 * regardless of the order of their fields. */
#ifndef CORACLE_JSON_EQUALITY_H
#define CORACLE_JSON_EQUALITY_H

#include "json/text.h"

struct json_equality *json_equality_new(void);
void json_equality_free(struct json_equality *); /* accepts NULL */

/* Makes later comparisons hash names with this secret, which must stay in place. */
void json_equality_set_seed(struct json_equality *, const uint8_t seed[JSON_SEED_BYTES]);

/* Both values must stay in place. The names in `wanted` are hashed, so without a secret it must be short. */
void json_equality_begin(struct json_equality *, struct slice value, struct slice wanted);
/* Returns false if the budget ran out; then call it again. Any budget but 0 makes progress. */
bool json_equality_step(struct json_equality *, size_t *budget, bool *is_equal);

#endif
