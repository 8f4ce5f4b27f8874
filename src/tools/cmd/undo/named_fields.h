/* Tells which fields a patch in the history has named, from the notes of its entry (store/notes.h). The
 * fields have the names that they have in completed versions (tables.h), so they follow renames. */
#ifndef CORACLE_CMD_UNDO_NAMED_FIELDS_H
#define CORACLE_CMD_UNDO_NAMED_FIELDS_H

#include "cmd/undo/plan.h"
#include "store/notes.h"

struct named_field {
  struct noted_field noted;
  size_t position; /* in the patch */
};

struct named_fields {
  ARRAY_OF(struct named_field) all; /* sorted by their pointers */
  ARRAY_OF(char *) texts;           /* the pointers of renamed fields; owned */
};

/* `record` is the patch's result, and `notes` are its fields. Those must outlive the result. */
struct named_fields named_fields_read(const struct undo_rules *, const struct store_record *record,
                                      struct slice notes);
void named_fields_close(struct named_fields *);

enum field_use {
  FIELD_UNNAMED,
  FIELD_SET,         /* the patch has set it, a part of it, or an object around it */
  FIELD_INCREMENTED, /* it has done nothing else to it */
};

/* For FIELD_INCREMENTED, *increment gets the first "from", and the narrowest limits. */
enum field_use named_fields_find(const struct named_fields *, struct slice pointer,
                                 struct noted_field *increment);

#endif
