/* Makes the versions of a table's documents comparable.
 *
 * A table changes documents without a user's write: it fills new fields in, and sets `updated`. An undo must
 * neither take that back, nor count it as a conflict. So it works with *completed* versions. Each table that
 * was declared after a version completes it, in order, as the fillings have done or would have done. Today's
 * table alone would not do, since a default may have changed after its filling.
 *
 * A completed version lacks the `updated` of today's table. It may also have a default that a later schema
 * has ruled out. undo_tables_adapt() corrects both for the version that the undo writes. If the collection
 * has no schema any more, it also leaves the defaults out.
 *
 * If the undo takes a collection's schemas back, the old one counts as today's (reversal.h). Schemas that an
 * earlier undo has taken back complete no version from before them. */
#ifndef CORACLE_CMD_UNDO_TABLES_H
#define CORACLE_CMD_UNDO_TABLES_H

#include "cmd/undo/reversal.h"
#include "offline/past.h"
#include "store/stored_schema.h"

enum { COMPLETED_BYTES_MAX = 4000000 }; /* the most that a node's --max-document-bytes allows */

struct undo_tables;

/* Reads the schemas that were declared or removed after `since`. `seed` is as for json_check(), and is
 * copied. The reversals must outlive the result, and get the schemas that they lack. */
struct undo_tables *undo_tables_new(struct past *, uint64_t since, const undo_reversals *,
                                    const uint8_t *seed);
void undo_tables_free(struct undo_tables *); /* accepts NULL */

/* Adds a schema that a replay has found in force. It may be known already, or NULL. */
void undo_tables_add_schema(struct undo_tables *, const struct store_record *schema);

/* Returns a reference to the completed version, which has the record's revision and deadline. That is the
 * record itself if nothing changes. Either argument may be NULL. */
struct store_record *undo_tables_complete(struct undo_tables *, struct store_record *);

/* Returns true if the record was written under today's schema, so that completing it changes only `updated`.
 */
bool undo_tables_are_older(const struct undo_tables *, const struct store_record *);

/* Returns NULL unless the undo takes the collection's schemas back. The tables may be NULL. */
const struct undo_reversal *undo_tables_reversal(const struct undo_tables *, struct slice collection);
/* A client's write may fill a document before the filling reaches it. If the undo takes that filling back,
 * this returns a reference to `previous` as it was filled at that revision. Otherwise it returns NULL. */
struct store_record *undo_tables_fill_early(const struct undo_tables *, const struct store_record *previous,
                                            uint64_t revision);

struct undo_adaptation {
  const struct store_record *now; /* the document's current version, or NULL */
  bool keeps_updated;             /* the stored version's `updated` comes back */
  bool keeps_defaults;            /* defaults are added even if the schema has been removed */
  bool omits_defaults;            /* the result: `keeps_defaults` would have added one */
};

/* Adapts `wanted`, which comes from the completed version of `stored`, for writing. It loses the defaults
 * that the last schema rejects. If the schema has been removed, it loses all defaults that the current
 * version lacks. It never loses a value that `stored` has. Returns false if nothing changes; otherwise `out`
 * has the result. The tables may be NULL. */
bool undo_tables_adapt(struct undo_tables *, struct store_record *stored, struct slice wanted,
                       struct undo_adaptation *, struct bytes *out);

/* Returns the record's body, in which a field that was renamed since also has today's name. The body has
 * passed json_check(), and the tables may be NULL. The caller closes the result. */
struct bytes undo_tables_add_new_names(const struct undo_tables *, const struct store_record *);

/* A field that a table has removed, and that today's schema has again. The undo would bring one of its values
 * back, but the removal deletes that. */
struct undo_removed_field {
  struct slice collection, name; /* they live as long as the tables */
  uint64_t since, until;         /* the revision before the removal, and the last one to take back with it */
  uint64_t number;               /* the undo of this number does the same as that of those revisions; or 0 */
};
/* Takes a stored version that the undo goes back to. `next` is the mistake's version after it, or NULL; a
 * value that it has too is none of the undo's concern. The tables and `old` may be NULL. */
void undo_tables_note_lost_values(struct undo_tables *, const struct store_record *old,
                                  const struct store_record *next);
/* Sets the numbers of the fields that are known so far. */
void undo_tables_number_removed_fields(struct undo_tables *, struct past *);
/* Returns false after the last of them. */
bool undo_tables_removed_field_at(const struct undo_tables *, size_t number, struct undo_removed_field *);

/* A version that was completed so far, and in which a later table has cut the last digits of a time. */
struct undo_cut_version {
  struct slice collection;
  char *id;            /* owned by the tables, with the text of `fields` */
  struct slice fields; /* a JSON object with today's names of the top-level fields that have such a time */
};
/* Returns NULL after the last of them. */
const struct undo_cut_version *undo_tables_cut_version_at(const struct undo_tables *, size_t number);

/* Returns true if today's schema would reject the version. */
bool undo_tables_reject(const struct undo_tables *, struct slice collection, struct slice body);
/* Returns the kind of the collection's schema today. */
enum schema_kind undo_tables_kind(const struct undo_tables *, struct slice collection);
/* Returns true if the collection is a table without the mark `formats` today. */
bool undo_tables_lack_formats(const struct undo_tables *, struct slice collection);
/* Returns true if the collection is a table with an `updated` timestamp today. */
bool undo_tables_has_updated(const struct undo_tables *, struct slice collection);

#endif
