/* The part of old_names.h that is replicated state, and so survives in images. From PROTOCOL_OLD_NAMES on, a
 * collection with a schema has a document in RENAMES_COLLECTION. It tells when the collection last renamed or
 * removed each field. Its id is the collection's name, and its body has little-endian integers:
 *
 *     8      a revision; all names that became old after it are listed
 *            and for each name, oldest first:
 *     8      the revision at which it became an old name
 *     8      XXH3-64 of the name
 *
 * The document outlives its schema, since a later schema may use the old names again. It goes only if it has
 * nothing to tell. Backups do not have it. */
#ifndef CORACLE_STORE_RENAMES_H
#define CORACLE_STORE_RENAMES_H

#include "schema/extensions.h"
#include "store/store.h"

enum { RENAMES_MAX = 64 }; /* a list keeps the newest names; the state hash depends on this number */

/* Returns the revision after which the collection's list has all names. */
uint64_t renames_since(const struct store *, struct slice collection);
/* Returns true if the list says that this field was renamed or removed after that revision. */
bool renames_have_name_after(const struct store *, struct slice collection, struct slice name,
                             uint64_t revision);

/* Adds the names that a new schema makes old. Call it before the schema is stored or removed. */
void renames_note_schema(struct store *, struct slice collection, bool is_removed,
                         const struct quoted_names *, uint64_t revision);

#endif
