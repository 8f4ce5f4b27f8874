/* Finds out whether a write would leave a document's fields as they are. */
#ifndef CORACLE_JSON_SAME_FIELDS_H
#define CORACLE_JSON_SAME_FIELDS_H

#include "json/text.h"

/* Returns true if two valid values differ at most in white space and in the escapes of their strings. The
 * spelling of numbers and the order of fields count, since readers see them. */
bool json_is_same_value(struct slice a, struct slice b);

/* Returns true if two valid objects have the same fields with the same values in that sense, in any order.
 * Fields with one of the quoted names in `ignored` do not count. The time is linear: the function also
 * returns false if hundreds of fields are shuffled. */
bool json_have_same_fields(struct slice a, struct slice b, const struct slice ignored[], size_t ignored_n);

#endif
