/* Finds the cells that could harm a stored value unnoticed, and asks about them. There are two such risks:
 *
 *     in a merge, NULL stands beside a stored value         it may mean to keep that value, or to clear it
 *     a date such as 3/14/2026 stands beside an ISO date    a spreadsheet has probably respelled it
 *
 * Only a row's own document counts, so a feed whose NULLs agree with the stored documents raises no question.
 * The check notes the risks of each column. The comparison then remembers the risks of each row by its key,
 * and meets them with the stored documents. Private to the CSV module. */
#ifndef CORACLE_CSV_OVERWRITES_H
#define CORACLE_CSV_OVERWRITES_H

#include "csv/csv.h"

enum csv_risk { RISK_NULL, RISK_DATE, RISKS_N };

/* One risk of one column. */
struct overwrite {
  uint64_t bit;        /* that marks the rows with this risk; 0: the column has no such cell */
  uint64_t line;       /* of the first row that was found to meet a stored value; 0: none does */
  struct bytes stored; /* owned; the beginning of that value, without quotes */
};

/* All zero: no column has a risk. */
struct overwrites {
  struct overwrite (*columns)[RISKS_N]; /* owned */
  size_t columns_n;
  struct hash_table rows; /* the rows that have a risk, by the hashes of their keys */
  bool is_any_found;
};

/* Adds the risks of a cell that is not empty to its column. */
void overwrites_inspect_cell(const struct csv *, struct csv_column *, const struct csv_cell *);

/* The check of the file has ended. */
void overwrites_open(struct overwrites *, const struct csv *);
/* Remembers the risks of csv->row, whose key has this hash. */
void overwrites_add_row(struct overwrites *, const struct csv *, uint64_t key_hash);
/* Takes the JSON value that the document with this key has for column i. */
void overwrites_add_stored(struct overwrites *, const struct csv *, uint64_t key_hash, size_t i,
                           struct slice value);
void overwrites_ask(const struct overwrites *, struct csv *);
size_t overwrites_bytes(const struct overwrites *);
void overwrites_close(struct overwrites *);

#endif
