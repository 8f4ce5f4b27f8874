/* Compares a checked CSV file with the documents of the collection that it goes into. A cell has no type, and
 * a spreadsheet may have changed it, so the stored documents know better than the file:
 *
 * - A column without a declared type gets that of its stored values. A cell that cannot have it is a
 * question.
 * - A key or id gets the type that it has in its document. If it only nearly matches a stored one, its row is
 *   refused (near_keys.h).
 * - A NULL or a respelled date that meets a stored value is a question (overwrites.h).
 * - Stored names decide whether address.city is nested, and whether ID can be the id.
 *
 * The module does no I/O, so the caller fetches the documents, in any order and as often as it likes:
 *
 *     struct csv_comparison *c = csv_comparison_new(&csv, key, stored_n);
 *     while (!csv_comparison_read_keys(c, &budget)) ...          // next turn
 *     csv_comparison_take(c, document, &budget);                 // for the first CSV_SAMPLE_DOCUMENTS, for
 *                                                                // those with the rows' keys, and for more
 *                                                                // while the comparison lacks something
 *     csv_comparison_apply(c);
 *     while (csv_check(&csv, &budget) == CSV_MORE) ...           // ends at once, unless something has
 * changed
 *
 * The comparison must live as long as the file is read. */
#ifndef CORACLE_CSV_COMPARISON_H
#define CORACLE_CSV_COMPARISON_H

#include "csv/csv.h"

enum { CSV_SAMPLE_DOCUMENTS = 100, CSV_KEY_FIELDS_MAX = 4 };

/* The fields of the unique index by which the rows find their documents. All zero: they have ids. */
struct csv_key {
  const struct json_paths *paths; /* not owned; lives as long as the comparison */
  bool ignores_case;
};

/* The check of the file has ended, possibly with questions. The collection has `stored_n` documents. */
struct csv_comparison *csv_comparison_new(struct csv *, struct csv_key, uint64_t stored_n);
void csv_comparison_free(struct csv_comparison *); /* accepts NULL */
size_t csv_comparison_bytes(const struct csv_comparison *);

/* Reads the keys of the rows. Returns true once it has all, which is before the first document is taken. */
bool csv_comparison_read_keys(struct csv_comparison *, size_t *budget);
/* Takes a stored document, or an object with some of its fields. */
void csv_comparison_take(struct csv_comparison *, struct slice document, size_t *budget);
/* Gives the file what was found. Its check may begin anew. */
void csv_comparison_apply(struct csv_comparison *);

/* ---- Which documents it needs ---- */

/* True if it needs the documents that the rows will change, and has not had them all. */
bool csv_comparison_lacks_matches(const struct csv_comparison *);
/* True if it needs all stored keys, since a row has found no document. */
bool csv_comparison_lacks_keys(const struct csv_comparison *);
/* True if no document so far has had a value for some column, though another one may. */
bool csv_comparison_lacks_values(const struct csv_comparison *);

/* Steps through the rows' keys, for a look-up. On CSV_DOCUMENT, `texts` has the text of each field, which
 * lives until the next call. */
enum csv_step csv_comparison_next_key(struct csv_comparison *, struct slice texts[CSV_KEY_FIELDS_MAX],
                                      size_t *budget);
/* Returns the column of that field of the key. */
const struct csv_column *csv_comparison_key_column(const struct csv_comparison *, size_t field);

enum csv_fields { CSV_ALL_FIELDS, CSV_FIELDS_WITHOUT_VALUES };
/* Steps through the fields whose values it reads, apart from the key. *position is 0 at first. Returns a JSON
 * pointer, or an empty text at the end. */
struct slice csv_comparison_next_field(const struct csv_comparison *, enum csv_fields, size_t *position);

#endif
