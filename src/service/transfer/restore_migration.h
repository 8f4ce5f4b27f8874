/* A restore keeps a table of the cluster that removes or renames a field of the backup. The backup's
 * documents, indexes and search then get the table's names, and the response counts the values. */
#ifndef CORACLE_TRANSFER_RESTORE_MIGRATION_H
#define CORACLE_TRANSFER_RESTORE_MIGRATION_H

#include "base/array.h"
#include "tables/conformance.h"

struct migrated_table {
  struct bytes collection; /* owned */
  uint64_t removed_n, moved_n;
};

/* All zero at first. */
struct restore_migration {
  struct strict_schema table; /* that was loaded last */
  ARRAY_OF(struct migrated_table) migrated;
};

/* Continues to compile the collection's table, for the next three functions. Returns false if the budget ran
 * out. */
bool restore_migration_load(struct restore_migration *, const struct exchange *, struct slice collection,
                            size_t *budget);
/* These change a valid index name or search in place. They return false if nothing of it is left. */
bool restore_migrate_index(struct restore_migration *, struct slice collection, struct bytes *name);
bool restore_migrate_search(struct restore_migration *, struct slice collection, struct bytes *text);
/* Returns true if the table removes or renames a field of the backup's schema. Both have compiled. */
bool table_migrates_schema(const struct schema *table, const struct schema *restored);
/* Returns true if the table must stay, in place of the backup's schema, which has compiled. */
bool restore_migration_keeps_table(struct restore_migration *, struct slice collection,
                                   const struct schema *);

/* Counts the values of a document that is stored. */
void restore_migration_count(struct restore_migration *, struct slice collection,
                             const struct completed_document *);
/* Appends the fields "migrated_tables" and "migration_note", unless there are no such tables. */
void restore_migration_append_fields(const struct restore_migration *, struct bytes *out);
void restore_migration_close(struct restore_migration *);

#endif
