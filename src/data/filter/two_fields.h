/* Compares two fields of one document, for eqField, neField, ltField, lteField, gtField and gteField.
 *
 *   - Numbers compare by their exact values.
 *   - Two ISO times with zones compare by their instants, and all other strings by their bytes.
 *   - Booleans, arrays and objects can be equal, but have no order.
 *   - A missing field, null, and two values of different types meet no comparison, and so meet neField.
 *   - Beside the document's id, 17 equals "17".
 *
 * Each side has one value, as a sort has. So a path may have no *, and a name looks into no array: with
 * several values on both sides, it would be unclear which belong together. `any` compares within an element.
 */
#ifndef CORACLE_FILTER_TWO_FIELDS_H
#define CORACLE_FILTER_TWO_FIELDS_H

#include "filter/columns.h"

/* Every function takes a condition with OPERATOR_FIELDS, and tests its positive form. `value` is that of the
 * condition's own field, and `other` that of the second. A missing value has .at == NULL. */

/* Returns true if only json/equality.h can decide: the condition asks whether two arrays or two objects are
 * equal. */
bool two_fields_are_containers(const struct condition *, struct slice value, struct slice other);
/* Decides all other cases. It does not pause. */
bool two_fields_meet(const struct condition *, struct slice value, struct slice other, size_t *budget);
/* Returns the one of the condition's ambiguities that the two values have, or 0. */
enum ambiguity two_fields_find_ambiguity(const struct condition *, struct slice value, struct slice other);
/* Tests many documents at once. A row stays open if it is ambiguous, or would take long. */
struct filtered_rows two_fields_filter(const struct condition *, struct json_columns, uint64_t rows,
                                       size_t *budget);

/* Appends why a document has matched by accident, and the remedy. */
void two_fields_explain(const struct found_ambiguity *, struct bytes *message);

#endif
