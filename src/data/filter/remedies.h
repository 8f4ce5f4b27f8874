/* Writes the filters that a refusal offers in place of a condition. None matches more than the condition
 * that it replaces, provided that the documents agree on where its path meets an array. */
#ifndef CORACLE_FILTER_REMEDIES_H
#define CORACLE_FILTER_REMEDIES_H

#include "filter/query.h"

/* Each function appends the cause, which begins in lower case, and then the remedy. */

/* Takes a condition that has null among its operands. `may_enter_arrays` is false if its field is no path
 * into a document, as in `having`. */
void remedy_for_null(const struct condition *, bool may_enter_arrays, struct bytes *message);
/* Takes a condition that lets a document match because it lacks this one of the condition's fields. */
void remedy_for_missing_field(const struct condition *, struct json_path field, struct bytes *message);

#endif
