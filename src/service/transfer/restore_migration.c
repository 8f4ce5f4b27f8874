#include "transfer/restore_migration.h"

#include "tables/names.h"

static struct migrated_table *find_migrated(const struct restore_migration *m, struct slice collection) {
  for (uint32_t i = m->migrated.n; i-- > 0;)
    if (slice_equal(slice_of_bytes(&m->migrated.at[i].collection), collection)) return &m->migrated.at[i];
  return NULL;
}

static struct migrated_table *note_migrated(struct restore_migration *m, struct slice collection) {
  struct migrated_table *table = find_migrated(m, collection);
  if (table != NULL) return table;
  table = ARRAY_PUSH(m->migrated);
  *table = (struct migrated_table){0};
  bytes_append_slice(&table->collection, collection);
  return table;
}

bool restore_migration_load(struct restore_migration *m, const struct exchange *x, struct slice collection,
                            size_t *budget) {
  struct error ignored; /* a table that this node cannot compile refuses each document */
  enum schema_result result = SCHEMA_INVALID;
  if (stored_schema_parse(replica_newest_schema(x->replica, collection).body).is_extended)
    result = strict_schema_load(&m->table, x, collection, budget, &ignored);
  if (result == SCHEMA_INVALID) strict_schema_close(&m->table);
  return result != SCHEMA_MORE;
}

typedef enum field_fate migrate_function(const struct schema *, struct slice, struct bytes *,
                                         struct old_name *);

static bool migrate_in_place(struct restore_migration *m, struct slice collection, struct bytes *text,
                             migrate_function *migrate) {
  if (m->table.held.schema == NULL) return true;
  struct bytes migrated = {0};
  struct old_name old;
  const enum field_fate fate = migrate(m->table.held.schema, slice_of_bytes(text), &migrated, &old);
  if (fate != FIELD_STAYS) note_migrated(m, collection);
  if (fate == FIELD_STAYS || migrated.n == 0) {
    bytes_close(&migrated);
    return fate == FIELD_STAYS;
  }
  bytes_close(text);
  *text = migrated;
  return true;
}

bool restore_migrate_index(struct restore_migration *m, struct slice collection, struct bytes *name) {
  return migrate_in_place(m, collection, name, migrate_index_name);
}

bool restore_migrate_search(struct restore_migration *m, struct slice collection, struct bytes *text) {
  return migrate_in_place(m, collection, text, migrate_search_text);
}

bool table_migrates_schema(const struct schema *table, const struct schema *restored) {
  for (size_t i = 0; schema_has_field_types(restored) && i < schema_old_names_count(table); i++)
    if (field_type_lists_field(restored, schema_document_type(restored), schema_old_name_at(table, i).name))
      return true;
  return false;
}

bool restore_migration_keeps_table(struct restore_migration *m, struct slice collection,
                                   const struct schema *restored) {
  const struct schema *table = m->table.held.schema;
  if (table == NULL) return false;
  if (table_migrates_schema(table, restored)) note_migrated(m, collection);
  return find_migrated(m, collection) != NULL;
}

void restore_migration_count(struct restore_migration *m, struct slice collection,
                             const struct completed_document *document) {
  if (document->text.n == 0 || document->removed_n + document->moved_n == 0) return;
  struct migrated_table *table = note_migrated(m, collection);
  table->removed_n += document->removed_n;
  table->moved_n += document->moved_n;
}

void restore_migration_append_fields(const struct restore_migration *m, struct bytes *out) {
  if (m->migrated.n == 0) return;
  field_open_nested(out, "migrated_tables", "{");
  for (uint32_t i = 0; i < m->migrated.n; i++) {
    if (i > 0) bytes_append_string(out, ",");
    json_append_string(out, slice_of_bytes(&m->migrated.at[i].collection));
    bytes_append_string(out, ":{");
    field_u64(out, "removed_values", m->migrated.at[i].removed_n);
    field_u64(out, "moved_values", m->migrated.at[i].moved_n);
    bytes_append_string(out, "}");
  }
  bytes_append_string(out, "}");
  field_text(out, "migration_note",
             "A table that removes or renames fields of the backup is kept. To go back to the old fields, "
             "remove its schema first, and restore again.");
}

void restore_migration_close(struct restore_migration *m) {
  strict_schema_close(&m->table);
  for (uint32_t i = 0; i < m->migrated.n; i++) bytes_close(&m->migrated.at[i].collection);
  ARRAY_CLOSE(m->migrated);
}
