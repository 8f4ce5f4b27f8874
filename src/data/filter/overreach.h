/* Finds filters that select more documents than their author can have meant. A list may have them, but a
 * change by filter must not: most come from a variable that was not set, as in containsAny=$a,$b. */
#ifndef CORACLE_FILTER_OVERREACH_H
#define CORACLE_FILTER_OVERREACH_H

#include "filter/query.h"

/* Returns true if the query has such a filter. It then appends the cause, which begins in lower case, and the
 * remedy to `message`. */
bool query_overreaches(const struct query *, struct bytes *message);
/* The same for only two of the causes: a blank value, and an array or object in place of an id. This is for
 * callers that do not check ambiguities (struct evaluator), so contains="" counts as blank. */
bool query_has_mistaken_value(const struct query *, struct bytes *message);

/* Appends why a document has met the evaluator's ambiguity by accident, and the remedy. It begins with a
 * field's name.
 */
void evaluator_explain_ambiguity(const struct evaluator *, struct bytes *message);

#endif
