/* Numbers the lines of an import that have no id, if the collection is a serial table.
 *
 * The body is a stream, so a later line may name a number that an earlier one has got. The import remembers
 * its numbers, so that such a line fails and replaces nothing. */
#ifndef CORACLE_TRANSFER_IMPORT_NUMBERS_H
#define CORACLE_TRANSFER_IMPORT_NUMBERS_H

#include "base/array.h"
#include "writes/writer.h"

struct id_range {
  uint64_t first, last;
};

/* An all-zero struct has given no number. */
struct import_numbers {
  ARRAY_OF(struct id_range) given; /* ascending */
  uint64_t greatest_unstored;      /* see import_numbers_note_unstored() */
  bool are_foretold;               /* a dry run must keep no number from other requests */
};

/* Numbers the writer's next write, if there is one that needs it. Call it before writer_prepare(). */
enum serial_result import_numbers_give_next(struct import_numbers *, struct bulk_writer *,
                                            const struct exchange *, size_t *budget, struct error *);
/* Keeps later numbers above the id of a line that is stored only at the end, or not at all in a dry run. */
void import_numbers_note_unstored(struct import_numbers *, const struct write *);
/* Returns false if a write of the batch has lost its number, so that the writer must restart. */
bool import_numbers_are_usable(const struct bulk_writer *, const struct exchange *);
/* Returns true if a line without an id has got this one. */
bool import_numbers_contain(const struct import_numbers *, struct slice id);

#endif
