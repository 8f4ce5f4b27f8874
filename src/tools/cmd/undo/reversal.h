/* Follows the top-level fields of one collection through the schemas that an undo may take back, and through
 * all later ones.
 *
 * The undo compares documents as the *old schema* would have them, which is the one before the mistake. So a
 * later version gets its old names back, and loses the fields that the old schema refuses. The mistake's
 * fillings then differ only in the values that they have deleted or changed, and are taken back like any
 * write (range.h).
 *
 * A name may stand for different fields in different schemas, as after a swap. So each schema has the
 * *places* of its fields, and a version is read by the schema under which it was written.
 *
 * Schemas that another undo has taken back do not count. A field that it brings back is the one from before
 * its mistake, and a field that it removes has never been one of the old schema. */
#ifndef CORACLE_CMD_UNDO_REVERSAL_H
#define CORACLE_CMD_UNDO_REVERSAL_H

#include "base/array.h"
#include "store/store.h"

struct schema;

typedef ARRAY_OF(struct slice) field_names;
bool field_names_have(const field_names *, struct slice name);

struct renamed_field {
  struct slice old_name, new_name;
};
typedef ARRAY_OF(struct renamed_field) renamed_fields;

/* A field that is new, has been renamed, or has been declared again after its removal. */
struct reversed_field {
  struct slice old_name; /* its name in the old schema, unless it is new */
  bool is_new;           /* the old schema has no room for its values, so the undo removes it */
  bool is_withdrawn;     /* it is new only because another undo has taken its declaration back */
  uint64_t declared;     /* the revision at which a user has added it, or 0 */
  struct bytes rules; /* from the last schema that lists it, since an interrupted undo may drop it; owned */
  uint64_t later_values_n; /* that clients have written into a new field, once counted */
};

struct field_place {
  struct slice name;
  struct reversed_field *field; /* the reversal owns it */
};
typedef ARRAY_OF(struct field_place) field_places;

struct reversed_schema {
  uint64_t revision;
  uint64_t noted_first; /* of an interim schema: the first revision that its undo takes back; otherwise 0 */
  bool is_unfinished;
  bool repeats_loss; /* another undo has brought the mistake back, and its filling deletes the values again */
  struct schema *schema; /* a reference to it, compiled; NULL unless it is strict */
  field_places places;   /* a name that is not here means what it has meant in the old schema */
};

/* The names live as long as the reversal. */
struct undo_reversal {
  char collection[COLLECTION_BYTES_MAX + 1];
  uint64_t since;         /* the revision before the mistake */
  uint64_t last_revision; /* of the mistake's last schema */
  uint64_t number;        /* `coracle undo NUMBER` repeats this undo; 0 if that needs options */
  struct schema *old;     /* a reference to it, compiled; NULL unless it is strict */
  ARRAY_OF(struct reversed_schema) schemas; /* all after `since`, in order; at least one */
  ARRAY_OF(struct reversed_field *) fields; /* owned */
  field_names added;                        /* later schemas have them, and the old one refuses them */
  field_names vacated;                      /* the old schema's fields have left these names at some time */
  field_names lost;                         /* the mistake's fillings have deleted their values */
  field_places leaving;                     /* new fields, under the names that an unfinished filling ends */
  ARRAY_OF(char *) texts;                   /* of names; owned */

  /* undo_reversal_end() sets these. */
  bool has_reused_name;      /* some schema has given a name of the old one to another field */
  field_places stored_added; /* the new fields that documents may still have */
  renamed_fields to_rename;  /* as of undo_reversal_list_renames(); the undo takes out what it has done */
  field_names to_remove;     /* the names of the new fields after those renames */

  uint64_t cut_times_n; /* the times of clients that the old table cuts, once counted */
  bool is_taken_back;   /* otherwise the schema stays, and so do its fillings */
  bool has_begun;       /* this undo has begun to change the schema */
};

typedef ARRAY_OF(struct undo_reversal *) undo_reversals;
/* Returns NULL if the mistake has not changed the collection's schema. */
struct undo_reversal *undo_reversals_find(const undo_reversals *, struct slice collection);

/* The record holds a schema. NULL stands for none. */
struct undo_reversal *undo_reversal_new(struct slice collection, uint64_t since,
                                        const struct store_record *old);
/* Takes the next schema as it is stored. The text is empty for a removal. */
void undo_reversal_add(struct undo_reversal *, uint64_t revision, struct slice text, bool is_mistake);
/* Call this once, after today's schema. The undo's own may still be added, to read later versions. */
void undo_reversal_end(struct undo_reversal *);
void undo_reversal_free(struct undo_reversal *);

/* Returns the schema that was in force at that revision, or NULL if that is the old one. */
const struct reversed_schema *undo_reversal_at(const struct undo_reversal *, uint64_t revision);
/* Returns NULL if the name means what it has meant in the old schema. */
const struct field_place *reversed_schema_find(const struct reversed_schema *, struct slice name);
/* Returns the renames that give that schema's fields their old names. A new field that has such a name gets a
 * spare one. The caller closes the array. */
renamed_fields undo_reversal_list_renames(struct undo_reversal *, const struct reversed_schema *);
/* One schema cannot both free a name and give it to another field. So this takes those renames out of `left`
 * that one schema can make, and returns them. Two rounds make all. The caller closes the array. */
renamed_fields undo_reversal_take_round(struct undo_reversal *, renamed_fields *left);
/* Appends the record's body as the old schema would have it. It is a valid JSON object. */
void undo_reversal_append_document(const struct undo_reversal *, const struct store_record *,
                                   struct bytes *out);

/* Returns the first revision in the note of an interim schema (interim.h), or 0 for any other valid JSON. */
uint64_t interim_first_revision(struct slice json);

#endif
