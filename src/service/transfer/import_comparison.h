/* Compares the CSV body of an import with the stored documents (csv/comparison.h), in slices. It reads the
 * store as it is in each turn, since the documents may change before the rows are written anyway. */
#ifndef CORACLE_TRANSFER_IMPORT_COMPARISON_H
#define CORACLE_TRANSFER_IMPORT_COMPARISON_H

#include "csv/comparison.h"
#include "store/store.h"

/* All zero: it has not begun. */
struct import_comparison {
  struct csv_comparison *csv; /* owned */
  enum {
    COMPARISON_READS_KEYS,
    COMPARISON_SAMPLES,
    COMPARISON_LOOKS_UP,
    COMPARISON_SCANS,
    COMPARISON_DONE
  } stage;
  struct json_paths key; /* owned; the fields of the parameter `by`; none if the rows have ids */
  uint64_t passed_n;     /* documents that the walk through the collection has taken */
  struct bytes after;    /* owned; the id of the last of them */
};

/* The check of the file has ended. */
void import_comparison_open(struct import_comparison *, struct csv *, const struct store *,
                            struct slice collection);
/* Returns true once the file has got the result. Its check may then have begun anew. */
bool import_comparison_step(struct import_comparison *, const struct store *, struct slice collection,
                            size_t *budget);
void import_comparison_close(struct import_comparison *);

#endif
