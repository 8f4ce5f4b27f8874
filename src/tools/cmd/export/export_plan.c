/* Keeps the plan's tables, fields and notes. */
#include "cmd/export/export_plan.h"

#include <sodium.h>
#include <stdio.h>

/* The file's disk is the better place for the spool, since /tmp is often in memory. */
static char *choose_folder(const char *file) {
  const char *folder = getenv("TMPDIR");
  if (file != NULL) {
    const char *slash = strrchr(file, '/');
    if (slash != NULL) return memory_strndup(file, (size_t)(slash + 1 - file));
    folder = ".";
  }
  if (folder == NULL || folder[0] == '\0') folder = "/tmp";
  return memory_strndup(folder, strlen(folder));
}

void export_plan_open(struct export_plan *plan, struct client *client, enum export_target target,
                      const char *chosen, const char *file) {
  *plan = (struct export_plan){
      .client = client, .target = target, .chosen = chosen, .references = reference_set_new()};
  randombytes_buf(plan->seed, sizeof plan->seed);
  plan->file = file;
  plan->folder = choose_folder(file);
  spool_open(&plan->spool, plan->folder);
}

bool export_check_spool(const struct export_plan *plan) {
  if (plan->spool.error == 0) return true;
  return client_fail(plan->client, "cannot keep a temporary copy of the documents in %s: %s. %s",
                     plan->folder, strerror(plan->spool.error),
                     plan->file != NULL ? "Free some space, or put the file on another disk"
                                        : "Set TMPDIR to another folder");
}

uint64_t export_hash(const struct export_plan *plan, struct slice text) {
  static_assert(sizeof plan->seed == crypto_shorthash_KEYBYTES, "the seed is the key");
  uint64_t hash;
  crypto_shorthash((uint8_t *)&hash, (const uint8_t *)(text.n > 0 ? text.at : ""), text.n, plan->seed);
  return hash;
}

/* ---- Tables and fields ---- */

struct export_table *export_find_table(const struct export_plan *plan, struct slice collection) {
  HASH_FOR_EACH (struct hash_link, link, &plan->tables_by_name, export_hash(plan, collection)) {
    struct export_table *table = link->item;
    if (slice_equal(slice_of_bytes(&table->collection), collection)) return table;
  }
  return NULL;
}

struct export_table *export_add_table(struct export_plan *plan, struct slice collection) {
  struct export_table *table = export_find_table(plan, collection);
  if (table != NULL) return table;
  table = memory_zalloc(sizeof *table);
  bytes_append_slice(&table->collection, collection);
  *ARRAY_PUSH(plan->tables) = table;
  hash_table_link(&plan->tables_by_name, export_hash(plan, collection), table);
  return table;
}

struct export_field *export_find_field(const struct export_plan *plan, const struct export_table *table,
                                       struct slice name) {
  HASH_FOR_EACH (struct hash_link, link, &table->fields_by_name, export_hash(plan, name)) {
    struct export_field *field = link->item;
    if (slice_equal(slice_of_bytes(&field->name), name)) return field;
  }
  return NULL;
}

struct export_field *export_add_field(const struct export_plan *plan, struct export_table *table,
                                      struct slice name) {
  struct export_field *field = export_find_field(plan, table, name);
  if (field != NULL) return field;
  field = memory_zalloc(sizeof *field);
  bytes_append_slice(&field->name, name);
  bytes_text(&field->name); /* even an empty name has an address */
  field->declared = (struct field_summary){.kinds = KIND_ANY};
  if (table->schema != NULL)
    field->declared = schema_summarize_field(table->schema, name, &(size_t){SIZE_MAX});
  if ((field->declared.kinds & KIND_STRING) == KIND_TIME) field->string_type = COLUMN_TIME;
  if ((field->declared.kinds & KIND_STRING) == KIND_DATE) field->string_type = COLUMN_DATE;
  if (slice_is(name, "id")) table->id = field;
  *ARRAY_PUSH(table->fields) = field;
  hash_table_link(&table->fields_by_name, export_hash(plan, name), field);
  return field;
}

/* ---- Notes ---- */

void export_note(struct export_notes *notes, const struct export_table *table, const char *format, ...) {
  struct bytes line = {0};
  char *text;
  va_list arguments;
  va_start(arguments, format);
  if (vasprintf(&text, format, arguments) < 0) memory_exhausted();
  va_end(arguments);
  if (table != NULL) bytes_printf(&line, "%.*s: ", NAME_OF(table->collection));
  printable_append(&line, text);
  free(text);
  *ARRAY_PUSH(notes->lines) = bytes_text(&line);
}

/* ---- Closing ---- */

static void close_notes(struct export_notes *notes) {
  for (size_t i = 0; i < notes->lines.n; i++) free(notes->lines.at[i]);
  ARRAY_CLOSE(notes->lines);
}

static void close_field(struct export_field *field) {
  bytes_close(&field->name);
  bytes_close(&field->sql_name);
  bytes_close(&field->old_name);
  bytes_close(&field->default_json);
  free(field->values.id_with_nul);
}

static void free_table(struct export_table *table) {
  for (size_t i = 0; i < table->fields.n; i++) {
    close_field(table->fields.at[i]);
    free(table->fields.at[i]);
  }
  for (size_t i = 0; i < table->declared_indexes.n; i++) free(table->declared_indexes.at[i].name);
  for (size_t i = 0; i < table->indexes.n; i++) bytes_close(&table->indexes.at[i].sql_name);
  close_field(&table->other_fields);
  ARRAY_CLOSE(table->fields);
  ARRAY_CLOSE(table->columns);
  ARRAY_CLOSE(table->declared_indexes);
  ARRAY_CLOSE(table->indexes);
  ARRAY_CLOSE(table->ranges.all);
  hash_table_close(&table->fields_by_name);
  schema_release(table->schema);
  bytes_close(&table->collection);
  bytes_close(&table->sql_name);
  bytes_close(&table->id_alias);
  free(table);
}

void export_plan_close(struct export_plan *plan) {
  progress_end(&plan->progress);
  for (size_t i = 0; i < plan->tables.n; i++) free_table(plan->tables.at[i]);
  ARRAY_CLOSE(plan->tables);
  hash_table_close(&plan->tables_by_name);
  reference_set_release(plan->references);
  close_notes(&plan->converted);
  close_notes(&plan->other_forms);
  close_notes(&plan->left_behind);
  close_notes(&plan->advice);
  spool_close(&plan->spool);
  free(plan->folder);
  bytes_close(&plan->scratch);
}

void export_plan_restart(struct export_plan *plan) {
  const struct export_plan old = *plan;
  export_plan_close(plan);
  export_plan_open(plan, old.client, old.target, old.chosen, old.file);
  plan->is_for_query = old.is_for_query;
}
