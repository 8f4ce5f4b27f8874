/* Tells what earlier checks have shown about a stored document, so that a bulk change need not repeat them.
 *
 * A document that was written behind its schema in the log was completed by it. It has also passed that
 * schema, unless on_delete=null wrote it. Nothing is assumed about an older one, since the schema may have
 * been declared with existing=keep. */
#ifndef CORACLE_TABLES_CHECKED_DOCUMENTS_H
#define CORACLE_TABLES_CHECKED_DOCUMENTS_H

#include "tables/conformance.h"

/* These judge by the newest schema in the log. False may also mean that nothing is known. */
bool document_is_known_complete(const struct exchange *, const struct store_record *);
bool document_is_known_valid(const struct exchange *, const struct store_record *);

/* ---- New fields ---- */

/* A table that only gains fields appends the same text to each valid document (schema/independent_fields.h).
 * So the first such document is checked and completed, and shows that text for all others. An all-zero
 * struct covers no document. */
struct new_fields {
  uint64_t since, until; /* the old table was in force for the revisions above the first, up to the second */
  bool has_text;
  struct bytes text; /* goes before the closing brace, and may be empty; owned */
};

/* Compares the collection's stored schema with the wider one, and covers the stored documents if that only
 * adds fields. `old` holds the stored schema meanwhile. Returns false if the budget ran out. */
bool new_fields_begin(struct new_fields *, struct strict_schema *old, const struct exchange *,
                      struct slice collection, const struct schema *wider, size_t *budget);
/* Takes a document that has passed the wider table, and its completed text, which is empty without a change.
 */
void new_fields_learn(struct new_fields *, const struct exchange *, const struct store_record *,
                      struct slice completed);
/* Returns false if the document must be checked. Otherwise it passes the wider table, and the empty
 * *completed gets its new text, if it changes. */
bool new_fields_complete(const struct new_fields *, const struct exchange *, const struct store_record *,
                         struct bytes *completed, size_t *budget);
void new_fields_close(struct new_fields *);

#endif
