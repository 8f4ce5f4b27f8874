/* Keeps the lines of an import whose parent may come later in the same file, and gives them back at its end.
 *
 * A line that still lacks its parent then lets the parent's line go first. So each is tried once for each of
 * its references, however long a chain is. Lines with the same id keep their order. */
#ifndef CORACLE_TRANSFER_POSTPONED_LINES_H
#define CORACLE_TRANSFER_POSTPONED_LINES_H

#include "base/array.h"
#include "base/hash_table.h"
#include "writes/writer.h"

/* An all-zero struct has none. */
struct postponed_lines {
  ARRAY_OF(struct postponed_line *) lines; /* owned; in the order of the file */
  struct hash_table ids;
  size_t bytes;
  bool is_replaying;                       /* the file has ended */
  uint32_t replayed_n;                     /* all lines before this one have been begun */
  ARRAY_OF(struct postponed_line *) stack; /* each waits for the one above it */
  struct postponed_line *current;          /* the one that was given back last, or NULL */
};

/* Takes a line that has failed with this error, if another try may help. */
bool postponed_take_failure(struct postponed_lines *, const struct exchange *, const struct write *,
                            const struct error *);
/* Returns true if a line with this id is kept. A further one must then not overtake it. */
bool postponed_has_id(const struct postponed_lines *, const struct exchange *, struct slice id);
/* Copies a line. Returns false if too many are kept. */
bool postponed_add(struct postponed_lines *, const struct exchange *, const struct write *);

/* Finds the next line that is still kept, and is not the one that was given back last. *position starts at 0.
 * Returns false at the end. */
bool postponed_next_kept(const struct postponed_lines *, size_t *position, uint64_t *line);

/* Fills in a write that has only its collection, time to live and rules for timestamps. Returns false if no
 * line is left. */
bool postponed_next(struct postponed_lines *, struct write *);
void postponed_close(struct postponed_lines *);

#endif
