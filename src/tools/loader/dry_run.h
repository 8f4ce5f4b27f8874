/* Foresees the outcome of each document for --dry-run, from the stored documents and the schema. It cannot
 * foresee what unique indexes, references or a token's permissions would refuse. */
#ifndef CORACLE_LOADER_DRY_RUN_H
#define CORACLE_LOADER_DRY_RUN_H

#include "loader/loader.h"

/* All zero at first. */
struct dry_run {
  struct schema_validator *validator; /* owned; NULL until it is needed */
  struct hash_table created;          /* the ids that a merge would have created so far, by their hashes */
};

/* Gives an item with a valid id its outcome. `stored` is the document with that id, or empty. */
void dry_run_take_item(struct dry_run *, struct import_target *, struct import_item *, struct slice stored);
/* Likewise for a row of --by. `stored` is the document with its key, or empty. */
void dry_run_take_row(struct dry_run *, struct import_target *, struct import_item *, struct slice stored);
void dry_run_close(struct dry_run *);

#endif
