/* Follows the top-level fields of one collection through the schemas that an undo may take back, and through
 * all later ones.
 *
 * The undo compares documents as the *old schema* would have them, which is the one before the mistake. So a
 * later version gets its old names back, and loses the fields that the old schema refuses. The mistake's
 * fillings then differ only in the values that they have deleted or changed, and are taken back like any
 * write (range.h). */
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

struct reversed_schema {
  uint64_t revision;
  bool is_unfinished;
  struct schema *schema;  /* a reference to it, compiled; NULL unless it is strict */
  renamed_fields renamed; /* the old schema's fields that have another name in this one */
};

/* The names live as long as the reversal. */
struct undo_reversal {
  char collection[COLLECTION_BYTES_MAX + 1];
  uint64_t since;         /* the revision before the mistake */
  uint64_t last_revision; /* of the mistake's last schema */
  uint64_t number;        /* `coracle undo NUMBER` repeats this undo; 0 if that needs options */
  struct schema *old;     /* a reference to it, compiled; NULL unless it is strict */
  ARRAY_OF(struct reversed_schema) schemas; /* all after `since`, in order; at least one */
  field_names added;                        /* later schemas have them, and the old one refuses them */
  ARRAY_OF(struct bytes) added_rules;       /* for each of those: from the last schema that lists it */
  field_names stored_added;                 /* those of them that no filling has removed since */
  ARRAY_OF(uint64_t) later_values; /* for each of those: the number that clients have written, once counted */
  uint64_t cut_times_n;            /* the times of clients that the old table cuts, once counted */
  field_names lost;                /* the mistake's fillings have deleted their values */
  ARRAY_OF(char *) texts;          /* of names; owned */
  bool is_taken_back;              /* otherwise the schema stays, and so do its fillings */
};

typedef ARRAY_OF(struct undo_reversal *) undo_reversals;
/* Returns NULL if the mistake has not changed the collection's schema. */
struct undo_reversal *undo_reversals_find(const undo_reversals *, struct slice collection);

/* The records hold schemas. NULL stands for none. */
struct undo_reversal *undo_reversal_new(struct slice collection, uint64_t since,
                                        const struct store_record *old);
void undo_reversal_add(struct undo_reversal *, uint64_t revision, const struct store_record *,
                       bool is_mistake);
void undo_reversal_free(struct undo_reversal *);

/* Returns the schema that was in force at that revision, or NULL if that is the old one. */
const struct reversed_schema *undo_reversal_at(const struct undo_reversal *, uint64_t revision);
/* Returns the rules of a field in `added`. Today's schema may have lost them, as in an interrupted undo. */
struct slice undo_reversal_rules_of(const struct undo_reversal *, struct slice name);
/* Returns true if a renamed field's old name belongs to another field today. */
bool undo_reversal_has_reused_name(const struct undo_reversal *);
/* Appends the record's body as the old schema would have it. It is a valid JSON object. */
void undo_reversal_append_document(const struct undo_reversal *, const struct store_record *,
                                   struct bytes *out);

#endif
