/* The fields of one document that still have the mistake in them, although later writes have repeated or
 * incremented them. The undo changes such a field only if an option names it.
 *
 * A *sum* is a field that was only incremented. The undo takes the mistake out of it with an increment of its
 * own, so other clients may go on adding to it. Numbers are exact decimals.
 *
 * A later write and its undo cancel out in a sum if their amounts add up to 0, even if that write has set the
 * field. An undo's name for a write does not prove that, since it may have run without --subtract. */
#ifndef CORACLE_CMD_UNDO_LATER_FIELDS_H
#define CORACLE_CMD_UNDO_LATER_FIELDS_H

#include "base/array.h"
#include "base/bytes.h"

struct later_field {
  struct bytes pointer;  /* to the field; owned */
  struct bytes min, max; /* the narrowest limits of its increments, or empty; owned */
  struct bytes undone;   /* the total of the writes that undos name, and of those undos; or empty; owned */
  bool is_repeated;      /* a write may have set it to the value that it had */
  bool is_incremented;
  bool may_be_corrected; /* one of the increments was the opposite of the mistake's amount */
  bool has_undone_set, has_undone_correction; /* among the writes in `undone` */
};

struct later_fields {
  ARRAY_OF(struct later_field) all; /* sorted by their pointers */
  uint64_t bytes;                   /* an estimate of the memory, and of the operations that write them */
};

/* Returns the field, which is added if necessary. It may move at the next call. *fields is NULL at first. */
struct later_field *later_fields_add(struct later_fields **fields, struct slice pointer);
void later_fields_add_copy(struct later_fields **fields, const struct later_field *);
/* Returns NULL if the field is not among them. This function and the next accept NULL. */
const struct later_field *later_fields_find(const struct later_fields *, struct slice pointer);
void later_fields_free(struct later_fields *);

/* A limit may be empty. */
void later_field_narrow(struct later_field *, struct slice min, struct slice max);
bool later_field_allows(const struct later_field *, struct slice number);
/* Adds to `undone`. Returns false if the result is no number that an increment accepts. */
bool later_field_add_undone(struct later_field *, struct slice amount);
/* Returns true if the undos have taken all those writes out of the field. */
bool later_field_is_cancelled(const struct later_field *);

/* Returns false for a missing value too. */
bool sum_is_number(struct slice value);
/* Appends `to` minus `from`. Returns false unless both are numbers that an increment accepts. */
bool sum_append_difference(struct slice from, struct slice to, struct bytes *out);

#endif
