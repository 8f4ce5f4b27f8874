/* The column with the ids loses its name in an import. If the schema requires a field of that name, the field
 * gets a copy of the id. The file has not asked for that copy, so it must do no harm: a document does without
 * it if only the copy would make it invalid, and a merge never writes it into a stored document.
 *
 * In these functions, `field` is a quoted name. A document has its id in front of the copy. */
#ifndef CORACLE_CSV_ID_COPY_H
#define CORACLE_CSV_ID_COPY_H

#include "schema/schema.h"

/* Appends the quoted name of the field that gets the copy, and returns its kinds. Returns 0 if there is no
 * such field. The schema may be NULL. */
unsigned id_copy_find_field(const struct schema *, struct slice column, struct bytes *field);

/* Returns true if the document has that field, with the same JSON as its id. */
bool id_copy_equals_id(struct slice document, struct slice field);

/* Removes the copy, if the document has one, in place. Returns the document's new length. */
size_t id_copy_remove(uint8_t *document, size_t bytes, struct slice field);

/* Likewise, but only if the document is invalid with the copy, and valid without it. The work is in
 * proportion to the document, and is taken off the budget. */
size_t id_copy_remove_if_invalid(uint8_t *document, size_t bytes, struct slice field, const struct schema *,
                                 const uint8_t seed[JSON_SEED_BYTES], size_t *budget);

#endif
