/* Keeps --by from doubling a document whose key a spreadsheet has changed. A cell of a CSV file has no type,
 * and may have gained or lost spaces, leading zeros, a plus, the format of a number, or the apostrophe of an
 * export.
 *
 * So before a row is added, it is compared with the stored keys:
 *
 *     a stored key differs only in its type    the row takes that key, and so finds its document
 *     a stored key differs in such characters  the row is refused, and the reason names both keys
 *
 * Where the keys may well differ on purpose, the row is added, and a warning names both:
 *
 *     the column has --text or --numbers       the user has said what its cells mean
 *     the keys are texts such as 1.1 and 1.10  they may be versions, if a schema or another cell is text
 *     the file also has the stored key         only spaces or an apostrophe are worth the warning then
 *
 * The stored keys are read once, when the first row is about to be added. Only those that are near to a key
 * of the file stay in memory. If the read fails, the import continues with a warning. */
#ifndef CORACLE_LOADER_NEAR_KEYS_H
#define CORACLE_LOADER_NEAR_KEYS_H

#include "loader/loader.h"

/* The caller sets `csv` and `columns`, and zeroes the rest. */
struct near_keys {
  struct csv *csv;                                    /* not owned; the checked file */
  const struct csv_column *columns[INDEX_FIELDS_MAX]; /* not owned; one for each field of the key */

  bool has_read;            /* the stored keys have been read, as far as possible */
  struct hash_table stored; /* the near ones, by the hash of their bare texts */
  struct bytes values;      /* owned; their values, as a JSON array for each */
  struct bytes text, bare;  /* owned; scratch buffers for one value */
  struct bytes quoted;      /* owned; scratch buffer for one key */

  uint64_t tolerated_n;  /* rows that are added beside a near key */
  struct bytes warnings; /* owned; a line for each of the first such rows */
};

/* Judges the rows of target->batch that wait, and have found no document. Returns true if any of them has
 * taken a stored key, and must be looked up again. */
bool near_keys_check_batch(struct near_keys *, struct import_target *);
/* Appends lines about the rows that were added beside near keys. */
void near_keys_append_warning(const struct near_keys *, struct bytes *out);
void near_keys_close(struct near_keys *);

#endif
