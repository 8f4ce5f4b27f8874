/* The notes of a log entry say which fields its patches have set, and which they have incremented. The
 * documents alone do not tell `coracle undo` that: a patch may set a field to the value that it has, and a
 * sum looks like any other number. The store ignores the notes.
 *
 * Notes come from a patch alone, and hold none of the values that it stores. They have one record for each
 * patch, in the order of the operations, or one for all. Integers are little-endian.
 *
 *   0       2      the position of the operation, or NOTES_ALL_OPERATIONS
 *   2       2      n = bytes of the fields
 *   4       n      the fields, in the order of the patch; one may come several times:
 *           1      1 if the patch sets or removes it, 2 if it increments it
 *           2      p = length of its JSON pointer
 *           p      the pointer
 *           rest   of an increment: "from", "min" and "max", each as a byte for its length, and its text
 *
 * A write without a record may have set any field. */
#ifndef CORACLE_STORE_NOTES_H
#define CORACLE_STORE_NOTES_H

#include "base/bytes.h"

enum { NOTES_ALL_OPERATIONS = UINT16_MAX, NOTES_BYTES_MAX = 512 * 1024 };

/* Makes one record:
 *
 *     struct notes_record record = notes_begin(&notes, position);
 *     notes_add_patch(&record, patch, &budget);
 *     notes_end(&record, purpose);
 */
struct notes_record {
  struct bytes *notes; /* not owned */
  size_t offset;       /* of the record in them */
  bool has_increments;
  bool is_incomplete; /* a patch has too many fields, or a write is no patch; the record is left out */
};

enum notes_purpose {
  NOTES_ALL_PATCHES,
  NOTES_ONLY_INCREMENTS, /* a record without increments is left out */
};

struct notes_record notes_begin(struct bytes *notes, size_t position);
/* The patch is valid JSON and trimmed: an object for a merge patch, or an array for a JSON patch. It need not
 * be a valid patch. The work is linear in its size. */
void notes_add_patch(struct notes_record *, struct slice patch, size_t *budget);
void notes_end(struct notes_record *, enum notes_purpose);
/* If the notes are exactly so many records with the same fields, leaves one record for all operations. */
void notes_join_equal_records(struct bytes *notes, size_t records_n);

/* Returns the fields of an operation; `at` is NULL if it has no record. It takes earlier records off the
 * front of *notes, so ask for the positions in order. This function and the next accept any bytes. */
struct slice notes_of_operation(struct slice *notes, size_t position);

struct noted_field {
  struct slice pointer;
  bool is_increment;
  struct slice from, min, max; /* empty if the increment has none */
};
/* Takes the next field off the front of *fields. Returns false at the end. */
bool notes_next_field(struct slice *fields, struct noted_field *);

#endif
