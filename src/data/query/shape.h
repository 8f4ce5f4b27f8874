/* Describes a list without its values, so that lists that differ only in their values get the same text. */
#ifndef CORACLE_QUERY_SHAPE_H
#define CORACLE_QUERY_SHAPE_H

#include "query/selection.h"

/* Writes a C string such as "status:eq (total:gt or tags:contains) sort=-created". It is valid UTF-8 without
 * control characters, and ends in "..." if `size` bytes are too few. Returns false if it has written "?" for
 * a field's name that looks like a value. */
bool selection_describe(const struct selection *, char *text, size_t size);

#endif
