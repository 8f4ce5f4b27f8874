/* Gives tables, columns and indexes their names. The writers quote every name, so it may have any character
 * but U+0000. A name changes only if the database would refuse it, shorten it, or take it for another.
 * The names that an import has changed come back (cmd/sql_name.h). */
#include "cmd/export/export_plan.h"

enum { POSTGRESQL_NAME_BYTES_MAX = 63 };

struct taken_name {
  uint64_t hash;
  struct slice name;  /* not owned */
  size_t last_number; /* that was appended to this name to make another */
};

/* The columns of a table, or all tables and indexes. */
struct name_scope {
  struct export_plan *plan;
  bool is_of_columns;
  struct hash_table taken;
};

/* SQLite ignores the case of ASCII letters, even in quotes. */
static uint64_t hash_name(const struct name_scope *scope, struct slice name) {
  struct bytes *folded = &scope->plan->scratch;
  folded->n = 0;
  bytes_append_slice(folded, name);
  for (size_t i = 0; scope->plan->target == TARGET_SQLITE && i < folded->n; i++)
    if (folded->data[i] >= 'A' && folded->data[i] <= 'Z') folded->data[i] += 'a' - 'A';
  return export_hash(scope->plan, slice_of_bytes(folded));
}

static struct taken_name *find_taken(const struct name_scope *scope, struct slice name) {
  const bool ignores_case = scope->plan->target == TARGET_SQLITE;
  HASH_FOR_EACH (struct taken_name, taken, &scope->taken, hash_name(scope, name))
    if (ignores_case ? slice_equal_caseless(taken->name, name) : slice_equal(taken->name, name)) return taken;
  return NULL;
}

static void take(struct name_scope *scope, const struct bytes *sql_name) {
  const struct slice name = slice_of_bytes(sql_name);
  struct taken_name *taken =
      hash_table_add(&scope->taken, hash_name(scope, name), HASH_LAYOUT(struct taken_name));
  taken->name = name;
  taken->last_number = 1;
}

static bool is_reserved(const struct name_scope *scope, struct slice name) {
  static const char *const system_columns[] = {"tableoid", "xmin", "cmin", "xmax", "cmax", "ctid"};
  if (name.n == 0) return true;
  if (scope->plan->target == TARGET_SQLITE)
    return !scope->is_of_columns &&
           slice_is_caseless((struct slice){name.at, smaller_of(name.n, strlen("sqlite_"))}, "sqlite_");
  /* PostgreSQL would create a table pg_class, but then find its own catalog under that name. */
  if (!scope->is_of_columns)
    return slice_is((struct slice){name.at, smaller_of(name.n, strlen("pg_"))}, "pg_");
  for (size_t i = 0; i < sizeof system_columns / sizeof *system_columns; i++)
    if (slice_is(name, system_columns[i])) return true;
  return false;
}

/* Makes room for a suffix, and cuts no character apart. */
static void shorten(const struct name_scope *scope, struct bytes *name, size_t suffix_bytes) {
  if (scope->plan->target != TARGET_POSTGRESQL || name->n + suffix_bytes <= POSTGRESQL_NAME_BYTES_MAX) return;
  name->n = POSTGRESQL_NAME_BYTES_MAX - suffix_bytes;
  while ((name->data[name->n] & 0xC0) == 0x80) name->n--;
}

static void append_acceptable(const struct name_scope *scope, struct slice name, struct bytes *out) {
  if (is_reserved(scope, name)) bytes_append_string(out, "_");
  for (size_t i = 0; i < name.n; i++) bytes_append(out, name.at[i] == '\0' ? "_" : &name.at[i], 1);
  shorten(scope, out, 0);
}

/* The names that can stay come first, so that no changed name takes their place. */
static void keep_name(struct name_scope *scope, const struct bytes *name, struct bytes *sql_name) {
  append_acceptable(scope, slice_of_bytes(name), sql_name);
  if (slice_equal(slice_of_bytes(sql_name), slice_of_bytes(name)) && !find_taken(scope, slice_of_bytes(name)))
    take(scope, sql_name);
  else
    sql_name->n = 0;
}

static void make_name(struct name_scope *scope, const struct bytes *name, struct bytes *sql_name) {
  append_acceptable(scope, slice_of_bytes(name), sql_name);
  struct taken_name *first = find_taken(scope, slice_of_bytes(sql_name));
  while (first != NULL && find_taken(scope, slice_of_bytes(sql_name)) != NULL) {
    char digits[U64_DIGITS_MAX];
    const struct slice number = slice_of_u64(++first->last_number, digits);
    sql_name->n = 0;
    append_acceptable(scope, slice_of_bytes(name), sql_name);
    shorten(scope, sql_name, strlen("_") + number.n);
    bytes_printf(sql_name, "_%.*s", (int)number.n, number.at);
    /* The table "sqlite" must not become "sqlite_2". */
    if (is_reserved(scope, slice_of_bytes(sql_name))) sql_name->data[sql_name->n - number.n - 1] = '-';
  }
  take(scope, sql_name);
}

/* The id keeps its name, unless another column had that before an import. Old SQL would then silently mean
 * the wrong one. */
static void name_id(struct name_scope *scope, struct export_field *id) {
  keep_name(scope, &id->name, &id->sql_name);
  if (id->sql_name.n == 0 && id->old_name.n > 0) keep_name(scope, &id->old_name, &id->sql_name);
}

/* This comes last, since a field that was added after the import has the better claim to the name. */
static void name_id_alias(struct name_scope *scope, struct export_table *table) {
  struct export_plan *plan = scope->plan;
  const struct export_field *id = table->id;
  if (id->old_name.n == 0) return;
  const struct taken_name *taken = find_taken(scope, slice_of_bytes(&id->old_name));
  if (taken != NULL && taken->name.at == slice_of_bytes(&id->sql_name).at) return;

  keep_name(scope, &id->old_name, &table->id_alias);
  if (table->id_alias.n > 0)
    export_note(&plan->converted, table, "the generated column \"%.*s\" repeats id under its old name",
                NAME_OF(table->id_alias));
  else
    export_note(&plan->left_behind, table,
                "the old name \"%.*s\" of id, which is taken, reserved or too long", NAME_OF(id->old_name));
}

static void name_columns(struct export_plan *plan, struct export_table *table) {
  struct name_scope scope = {.plan = plan, .is_of_columns = true};
  for (size_t i = 0; i < table->columns.n; i++) {
    struct export_field *column = table->columns.at[i];
    if (column != table->id && column->old_name.n > 0)
      keep_name(&scope, &column->old_name, &column->sql_name);
  }
  name_id(&scope, table->id);
  for (size_t i = 0; i < table->columns.n; i++) {
    struct export_field *column = table->columns.at[i];
    if (column->sql_name.n == 0) keep_name(&scope, &column->name, &column->sql_name);
  }

  for (size_t i = 0; i < table->columns.n; i++) {
    struct export_field *column = table->columns.at[i];
    if (column->sql_name.n == 0) make_name(&scope, &column->name, &column->sql_name);
    if (column == &table->other_fields) continue; /* it is no field, and its own note has its name */
    if (slice_equal(slice_of_bytes(&column->sql_name), slice_of_bytes(&column->name))) continue;

    struct bytes shown = {0};
    printable_append_slice(&shown, slice_of_bytes(&column->name));
    export_note(&plan->converted, table, "the column for \"%s\" is named \"%.*s\"", bytes_text(&shown),
                NAME_OF(column->sql_name));
    bytes_close(&shown);
  }
  name_id_alias(&scope, table);
  hash_table_close(&scope.taken);
}

static void name_indexes(struct name_scope *scope, struct export_table *table) {
  struct bytes name = {0};
  for (size_t i = 0; i < table->indexes.n; i++, name.n = 0) {
    struct export_index *index = &table->indexes.at[i];
    bytes_append_slice(&name, slice_of_bytes(&table->sql_name));
    for (size_t j = 0; j < index->columns_n; j++)
      bytes_printf(&name, "_%.*s", NAME_OF(index->columns[j]->sql_name));
    bytes_append_string(&name, "_index");
    make_name(scope, &name, &index->sql_name);
  }
  bytes_close(&name);
}

void export_choose_names(struct export_plan *plan) {
  struct name_scope scope = {.plan = plan};
  for (size_t i = 0; i < plan->tables.n; i++)
    keep_name(&scope, &plan->tables.at[i]->collection, &plan->tables.at[i]->sql_name);
  for (size_t i = 0; i < plan->tables.n; i++) {
    struct export_table *table = plan->tables.at[i];
    if (table->sql_name.n == 0) {
      make_name(&scope, &table->collection, &table->sql_name);
      export_note(&plan->converted, table, "the table is named \"%.*s\"", NAME_OF(table->sql_name));
    }
    name_columns(plan, table);
  }
  /* PostgreSQL finds free names for its indexes itself. */
  for (size_t i = 0; plan->target == TARGET_SQLITE && i < plan->tables.n; i++)
    name_indexes(&scope, plan->tables.at[i]);
  hash_table_close(&scope.taken);
}
