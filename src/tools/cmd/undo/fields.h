/* Compares and merges versions of a document field by field.
 *
 * Objects are opened at any depth. Everything else is one value: an array, and also an object that only some
 * of the versions have. Values are compared by their meaning, because a client that reads and writes a
 * document may spell all of it anew. All texts have passed json_check(). */
#ifndef CORACLE_CMD_UNDO_FIELDS_H
#define CORACLE_CMD_UNDO_FIELDS_H

#include "cmd/undo/later_fields.h"

/* `path` is like a.b, and empty for the whole document. A missing value has at == NULL. */
struct field_visitor {
  void (*field)(void *argument, struct slice path, struct slice from, struct slice to);
  void *argument;
};

/* The values may be missing. */
bool fields_are_equal(struct slice, struct slice);

/* Returns true if the value is or contains a number or an array. A write may compute those from the old
 * value. */
bool fields_may_accumulate(struct slice value);

/* Reports each field that has the wanted value in `new`, but not in `old`. Any of the documents may be
 * missing. */
void fields_find_set_back(struct slice wanted, struct slice old, struct slice new,
                          const struct field_visitor *);

/* Reports each field in which two documents differ. */
void fields_compare(struct slice from, struct slice to, const struct field_visitor *);

/* Appends `wanted` with the changes that lead from `old` to `new`. Where `wanted` has a third value, that of
 * `new` wins. Returns false if the result has the same meaning as `new`. */
bool fields_merge(struct slice wanted, struct slice old, struct slice new, struct bytes *out);

/* One field in the three versions of a merge. */
struct field_versions {
  struct slice path, pointer;
  struct slice wanted, old, new;
};

struct field_chooser {
  /* Returns the field's value, which must last until the next call. It is `new` itself if nothing changes. */
  struct slice (*choose)(void *argument, const struct field_versions *);
  void *argument;
};

/* Like fields_merge(), but asks for the value of each field that does not have the same bytes in all three.
 */
bool fields_choose(struct slice wanted, struct slice old, struct slice new, struct bytes *out,
                   const struct field_chooser *);

/* Returns the value at a pointer that leads only through objects. It may be missing. */
struct slice fields_find(struct slice document, struct slice pointer);

/* Appends a JSON patch that turns the object `from` into the object `to`. It fails on any document in which
 * one of the fields that it changes is not as in `from`. All other fields may have any value, and keep it.
 * A sum only gets the difference added, within its limits. `sums` may be NULL. */
void fields_append_patch(struct slice from, struct slice to, const struct later_fields *sums,
                         struct bytes *out);

/* Appends `document` without the fields, at any depth, that neither `one` nor `other` has. A field that only
 * `other` has stays whole. All other bytes stay. The three texts have passed json_check(). */
void fields_keep_known(struct slice document, struct slice one, struct slice other, struct bytes *out);

#endif
