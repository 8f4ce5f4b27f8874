/* Chooses the references and indexes, and tries them on the rows. The cluster has enforced most of them, but
 * not unverified references, the defaults of an unfinished table, or a backup that another program wrote. */
#include "cmd/export/export_plan.h"
#include "tables/names.h"

enum {
  KEYS_IN_MEMORY_MAX = 1500000,      /* they take 16 MiB; a larger table is checked in several passes */
  POSTGRESQL_INDEX_BYTES_MAX = 2600, /* of the values in one entry; a third of a page, without headers */
};

/* ---- The fields of declarations ---- */

/* Returns the top-level field that a path names, or NULL for a nested one. */
static struct export_field *field_of_path(struct export_plan *plan, struct export_table *table,
                                          struct slice path) {
  struct json_paths paths = {0};
  struct export_field *field = NULL;
  if (json_paths_add(&paths, path) == NULL && paths.paths[0].n == 1) {
    const struct slice name = paths.paths[0].steps[0].name;
    /* If some fields were not tracked, this one may have values that nobody has seen. */
    field =
        table->has_other_fields ? export_find_field(plan, table, name) : export_add_field(plan, table, name);
  }
  json_paths_close(&paths);
  return field;
}

/* An unfinished table may still have declarations under a field's old name. */
static struct export_field *field_of_reference(struct export_plan *plan, struct export_table *table,
                                               const struct reference *reference) {
  struct bytes renamed = {0};
  struct slice path = reference->field;
  if (table->is_unfinished &&
      migration_append_path(table->schema, path, &renamed, &(struct old_name){0}) == FIELD_RENAMED)
    path = slice_of_bytes(&renamed);
  struct export_field *field = field_of_path(plan, table, path);
  bytes_close(&renamed);
  return field;
}

static void rename_index(const struct export_table *table, struct declared_index *index) {
  struct bytes renamed = {0};
  const enum field_fate fate =
      migrate_index_name(table->schema, slice_of(index->name), &renamed, &(struct old_name){0});
  if (fate == FIELD_RENAMED && renamed.n > 0) {
    free(index->name);
    index->name = memory_strndup(bytes_text(&renamed), renamed.n);
  }
  bytes_close(&renamed);
}

void export_mark_keys(struct export_plan *plan, struct export_table *table) {
  for (size_t i = 0; i < table->declared_indexes.n; i++) {
    struct slice paths[INDEX_FIELDS_MAX];
    if (table->is_unfinished) rename_index(table, &table->declared_indexes.at[i]);
    const size_t paths_n = index_name_fields(slice_of(table->declared_indexes.at[i].name), paths);
    for (size_t j = 0; j < paths_n; j++) {
      struct export_field *field = field_of_path(plan, table, paths[j]);
      if (field != NULL) field->is_key = true;
    }
  }
  const struct reference_list references =
      references_from(plan->references, slice_of_bytes(&table->collection));
  for (size_t i = 0; i < references.n; i++) {
    struct export_field *field = field_of_reference(plan, table, references.at[i]);
    if (field != NULL) field->is_key = true;
  }
}

/* ---- Sets of keys ---- */

/* A set keeps hashes of 64 bits, and in each pass only its share of them. */
struct key_set {
  struct hash_table hashes;
  uint64_t pass, passes_n;
};

struct key_hash {
  uint64_t hash;
};

static struct key_set key_set_for(const struct export_table *table) {
  return (struct key_set){.passes_n = table->rows_n / KEYS_IN_MEMORY_MAX + 1};
}

static bool is_in_pass(const struct key_set *set, uint64_t hash) {
  return hash % set->passes_n == set->pass;
}

/* Returns false if the set has the key already. */
static bool key_set_add(struct key_set *set, uint64_t hash) {
  if (!is_in_pass(set, hash)) return true;
  const uint32_t before = set->hashes.n;
  hash_table_find_or_add(&set->hashes, hash, HASH_LAYOUT(struct key_hash));
  return set->hashes.n > before;
}

static bool key_set_lacks(const struct key_set *set, uint64_t hash) {
  return is_in_pass(set, hash) && hash_table_find(&set->hashes, hash, HASH_LAYOUT(struct key_hash)) == NULL;
}

/* ---- References ---- */

struct child {
  const struct reference *reference;
  struct export_table *table;
  struct export_field *column;
  uint64_t orphans_n;
};

static void gather_ids(struct export_plan *plan, struct export_table *parent, struct key_set *ids) {
  struct export_rows rows;
  for (export_rows_open(&rows, plan, parent); export_rows_next(&rows);) {
    reference_id_of_value(rows.values[parent->id->position], &plan->scratch);
    key_set_add(ids, export_hash(plan, slice_of_bytes(&plan->scratch)));
  }
  export_rows_close(&rows);
}

static void count_orphans(struct export_plan *plan, struct child *child, const struct key_set *ids) {
  struct export_rows rows;
  for (export_rows_open(&rows, plan, child->table); export_rows_next(&rows);) {
    const enum reference_value value =
        reference_id_of_value(rows.values[child->column->position], &plan->scratch);
    if (value == REFERENCE_INVALID) child->orphans_n += ids->pass == 0;
    if (value == REFERENCE_ID)
      child->orphans_n += key_set_lacks(ids, export_hash(plan, slice_of_bytes(&plan->scratch)));
  }
  export_rows_close(&rows);
}

static void leave_reference(struct export_plan *plan, const struct child *child, const char *why) {
  const struct reference *reference = child->reference;
  export_note(&plan->left_behind, child->table, "the reference from %.*s to %.*s: %s",
              (int)reference->field.n, reference->field.at, (int)reference->to.n, reference->to.at, why);
}

/* The default is not among the rows, so it need not be an id. */
static bool default_fits_ids(struct export_plan *plan, const struct export_field *column) {
  if (reference_id_of_value(slice_of_bytes(&column->default_json), &plan->scratch) != REFERENCE_ID)
    return false;
  const struct slice id = slice_of_bytes(&plan->scratch);
  return column->type == COLUMN_TEXT ||
         (document_id_spells_integer(id) && export_read_integer(id, &(int64_t){0}));
}

/* A foreign key needs the type of its parent's id. That changes no id, since 7 and "7" are the same one. */
static void take_type_of_ids(struct export_plan *plan, const struct child *child, enum column_type type) {
  struct export_field *column = child->column;
  column->type = type;
  column->holds_ids = true;
  column->defaults_to_now = false;
  if (column->default_json.n == 0 || default_fits_ids(plan, column)) return;
  export_note(&plan->left_behind, child->table, "the default of %.*s, which is no possible id",
              NAME_OF(column->name));
  column->default_json.n = 0;
}

static void carry_reference(struct export_plan *plan, const struct child *child,
                            const struct export_table *parent) {
  struct export_field *column = child->column;
  const bool is_id = column == child->table->id;
  if (child->orphans_n > 0) {
    struct bytes why = {0};
    bytes_printf(&why, "%s orphan%s", GROUPED(child->orphans_n), child->orphans_n == 1 ? "" : "s");
    leave_reference(plan, child, bytes_text(&why));
    bytes_close(&why);
  } else if (is_id && column->type != parent->id->type) {
    leave_reference(plan, child, "the ids have different types");
  } else if (column->parent == NULL) { /* a field that is being renamed may have its reference twice */
    if (!is_id) take_type_of_ids(plan, child, parent->id->type);
    column->parent = parent;
    column->on_delete = child->reference->on_delete;
  }
}

static void choose_references_to(struct export_plan *plan, struct export_table *parent) {
  const struct reference_list references =
      references_to(plan->references, slice_of_bytes(&parent->collection));
  ARRAY_OF(struct child) children = {0};
  for (size_t i = 0; i < references.n; i++) {
    struct child child = {references.at[i], export_find_table(plan, references.at[i]->collection), NULL, 0};
    child.column = field_of_reference(plan, child.table, child.reference);
    /* A query needs no constraint, but only the parent's type. That spares most of them a pass. */
    if (plan->is_for_query && child.column != NULL && child.column->type == parent->id->type) continue;
    if (child.column != NULL && child.column->is_column)
      *ARRAY_PUSH(children) = child;
    else
      leave_reference(plan, &child, "the field is inside JSON");
  }
  for (struct key_set ids = key_set_for(parent); children.n > 0 && ids.pass < ids.passes_n; ids.pass++) {
    gather_ids(plan, parent, &ids);
    for (size_t i = 0; i < children.n; i++) count_orphans(plan, &children.at[i], &ids);
    hash_table_close(&ids.hashes);
  }
  for (size_t i = 0; i < children.n; i++) carry_reference(plan, &children.at[i], parent);
  ARRAY_CLOSE(children);
}

static void leave_references_without_parent(struct export_plan *plan) {
  const struct reference_list all = references_all(plan->references);
  for (size_t i = 0; i < all.n; i++) {
    const struct child child = {all.at[i], export_find_table(plan, all.at[i]->collection), NULL, 0};
    if (export_find_table(plan, all.at[i]->to) == NULL)
      leave_reference(plan, &child, "that collection is not in the export");
  }
}

void export_choose_references(struct export_plan *plan) {
  leave_references_without_parent(plan);
  for (size_t i = 0; i < plan->tables.n; i++) choose_references_to(plan, plan->tables.at[i]);
}

void export_append_reference_rules(const struct export_field *column, struct bytes *sql) {
  static const char *const actions[] = {[ON_DELETE_REFUSE] = "",
                                        [ON_DELETE_CASCADE] = " ON DELETE CASCADE",
                                        [ON_DELETE_NULL] = " ON DELETE SET NULL"};
  /* Coracle checks references at the commit too, which lets a transaction write a cycle. */
  bytes_printf(sql, "%s DEFERRABLE INITIALLY DEFERRED", actions[column->on_delete]);
}

/* ---- Indexes ---- */

/* Appends bytes that are equal if the values are equal in the index. */
static void append_key(const struct export_field *column, struct slice json, bool is_caseless,
                       struct bytes *buffer, struct bytes *key) {
  enum { NUMBER_KEY_EXTRA_BYTES = 8 };
  const struct slice text = export_value_text(column, json, buffer);
  const bool is_number = column->type == COLUMN_INTEGER || column->type == COLUMN_DOUBLE ||
                         column->type == COLUMN_DECIMAL ||
                         (column->type == COLUMN_MIXED && json_type(json) == JSON_NUMBER);
  bytes_append(key, &is_number, sizeof is_number);
  const size_t begin = key->n;
  if (is_number) {
    const size_t room = text.n + NUMBER_KEY_EXTRA_BYTES;
    const size_t n = json_number_key(text, bytes_reserve(key, room), room);
    key->n += n;
  } else {
    bytes_append_slice(key, text);
  }
  if (is_caseless && !is_number && export_holds_text(column))
    for (size_t i = begin; i < key->n; i++)
      if (key->data[i] >= 'A' && key->data[i] <= 'Z') key->data[i] += 'a' - 'A';
  const size_t length = key->n - begin;
  bytes_append(key, &length, sizeof length);
}

static bool has_duplicates(struct export_plan *plan, struct export_table *table,
                           const struct export_index *index) {
  struct bytes key = {0};
  bool is_found = false;
  for (struct key_set keys = key_set_for(table); !is_found && keys.pass < keys.passes_n; keys.pass++) {
    struct export_rows rows;
    for (export_rows_open(&rows, plan, table); !is_found && export_rows_next(&rows); key.n = 0) {
      size_t n = 0;
      for (; n < index->columns_n && rows.values[index->columns[n]->position].at != NULL; n++) {
        const struct export_field *column = index->columns[n];
        append_key(column, rows.values[column->position], index->is_caseless, &plan->scratch, &key);
      }
      /* A row with a NULL conflicts with none. */
      is_found = n == index->columns_n && !key_set_add(&keys, export_hash(plan, slice_of_bytes(&key)));
    }
    export_rows_close(&rows);
    hash_table_close(&keys.hashes);
  }
  bytes_close(&key);
  return is_found;
}

/* Sets the index's columns. Returns NULL, or why the database cannot have the index. */
static const char *find_columns(struct export_plan *plan, struct export_table *table, const char *name,
                                struct export_index *index) {
  struct slice paths[INDEX_FIELDS_MAX];
  size_t bytes = 0;
  index->columns_n = index_name_fields(slice_of(name), paths);
  if (index->columns_n == 0) return "SQL has no index of words";
  for (size_t i = 0; i < index->columns_n; i++) {
    const struct export_field *column = field_of_path(plan, table, paths[i]);
    if (column == NULL || !column->is_column) return "a field is inside JSON";
    if (column->type == COLUMN_JSON || column->type == COLUMN_UNPARSED_JSON) return "a column holds JSON";
    index->columns[i] = column;
    bytes += column->values.bytes_max;
  }
  if (plan->target == TARGET_POSTGRESQL && bytes > POSTGRESQL_INDEX_BYTES_MAX)
    return "some values are too long for PostgreSQL's indexes";
  return NULL;
}

static bool has_text(const struct export_index *index, bool with_nul) {
  for (size_t i = 0; i < index->columns_n; i++)
    if (export_holds_text(index->columns[i]) && (!with_nul || index->columns[i]->values.id_with_nul != NULL))
      return true;
  return false;
}

/* Skips an index that the table has, as the primary key or under another name. */
static void add_index(struct export_table *table, struct export_index index) {
  if (index.columns_n == 1 && index.columns[0] == table->id && !index.is_caseless) return;
  for (size_t i = 0; i < table->indexes.n; i++) {
    struct export_index *other = &table->indexes.at[i];
    if (other->is_caseless != index.is_caseless ||
        memcmp((const void *)other->columns, (const void *)index.columns, sizeof index.columns) != 0)
      continue;
    other->is_unique |= index.is_unique;
    return;
  }
  *ARRAY_PUSH(table->indexes) = index;
}

static void choose_index(struct export_plan *plan, struct export_table *table,
                         const struct declared_index *declared) {
  struct export_index index = {.is_unique = declared->unique != UNIQUE_NONE};
  const char *obstacle = find_columns(plan, table, declared->name, &index);
  if (obstacle != NULL) {
    export_note(&plan->left_behind, table, "the %sindex on %s: %s", index.is_unique ? "unique " : "",
                declared->name, obstacle);
    return;
  }
  index.is_caseless = uniqueness_ignores_case(declared->unique) && has_text(&index, false);
  if (index.is_caseless && has_text(&index, true)) {
    export_note(&plan->left_behind, table, "the caseless comparison of %s: SQLite's would end at U+0000",
                declared->name);
    index.is_caseless = false;
  }
  if (index.is_caseless && uniqueness_comparison(declared->unique) == UNIQUE_UNICODE)
    export_note(&plan->left_behind, table, "the caseless comparison of %s beyond A to Z", declared->name);
  if (index.is_unique && has_duplicates(plan, table, &index)) {
    export_note(&plan->left_behind, table, "the uniqueness of %s: the rows have duplicates", declared->name);
    index.is_unique = false;
  }
  add_index(table, index);
  if (!declared->has_caseless_order || !has_text(&index, false)) return;
  index.is_unique = false;
  index.is_caseless = true;
  add_index(table, index);
}

/* A plain = ignores no case, so it cannot use a caseless index, and neither can ON CONFLICT. Values that
 * differ without their case also differ with it, so the plain index is unique if the caseless one is. */
static void add_plain_indexes(struct export_table *table) {
  const size_t declared_n = table->indexes.n;
  for (size_t i = 0; i < declared_n; i++) {
    struct export_index plain = table->indexes.at[i];
    if (!plain.is_caseless) continue;
    plain.is_caseless = false;
    add_index(table, plain);
  }
}

void export_choose_keys(struct export_plan *plan) {
  export_choose_references(plan); /* they come first, since they change the types of columns */
  for (size_t i = 0; i < plan->tables.n; i++) {
    struct export_table *table = plan->tables.at[i];
    for (size_t j = 0; j < table->declared_indexes.n; j++)
      choose_index(plan, table, &table->declared_indexes.at[j]);
    add_plain_indexes(table);
  }
}
