#include "cmd/sqlite/virtual_tables.h"

#include "cmd/sqlite/sql_tokens.h"

#include <assert.h>
#include <strings.h>

/* Reads one argument of an FTS module: a column, or an option such as content='notes'. */
static void read_argument(struct virtual_table *table, const char *sql) {
  const struct slice first = sql_take_token(&sql), second = sql_take_token(&sql);
  if (first.n == 0 || slice_is(first, ")") || slice_is(first, ",")) return;
  if (slice_is(second, "=")) {
    if (slice_is_caseless(first, "content")) table->kind = VIRTUAL_INDEX;
    if (slice_is_caseless(first, "compress") && table->kind == VIRTUAL_FULL_TEXT) table->kind = VIRTUAL_ROWS;
    return;
  }
  /* FTS3 and FTS4 also take "tokenize porter". */
  const bool is_alone = slice_is(second, ",") || slice_is(second, ")");
  if (!table->is_fts5 && !is_alone && slice_is_caseless(first, "tokenize")) return;
  *ARRAY_PUSH(table->columns) = sql_unquote(first);
}

static void read_full_text(struct virtual_table *table, const char *sql) {
  table->kind = VIRTUAL_FULL_TEXT;
  if (slice_is(sql_take_token(&sql), "(")) {
    do read_argument(table, sql);
    while (sql_skip_item(&sql));
  }
  /* FTS3 and FTS4 give a table without columns this one. */
  if (table->columns.n == 0) *ARRAY_PUSH(table->columns) = sql_unquote(slice_of("content"));
}

struct virtual_table virtual_table_read(const char *name, const char *sql) {
  static const char *const full_text[] = {"fts3", "fts4", "fts5", NULL};
  static const char *const trees[] = {"rtree", "rtree_i32", "geopoly", NULL};
  static const char *const descriptions[] = {"fts3tokenize", "fts4aux", "fts5vocab", "dbstat", NULL};
  struct slice token;
  do token = sql_take_token(&sql);
  while (token.n > 0 && !slice_is_caseless(token, "USING"));
  char *module = sql_unquote(sql_take_token(&sql));

  struct virtual_table table = {.kind = VIRTUAL_UNKNOWN, .is_fts5 = strcasecmp(module, "fts5") == 0};
  if (sql_is_one_of(slice_of(module), full_text)) {
    read_full_text(&table, sql);
    bytes_printf(&table.shadow, "%s_content", name);
  } else if (sql_is_one_of(slice_of(module), trees)) {
    table.kind = VIRTUAL_ROWS;
    bytes_printf(&table.shadow, "%s_rowid", name);
  } else if (sql_is_one_of(slice_of(module), descriptions)) {
    table.kind = VIRTUAL_INDEX;
  }
  free(module);
  return table;
}

/* FTS5 names the shadow table's columns c0 and c1, and the older modules c0title and c1body. */
void virtual_table_append_source(struct virtual_table *table, const char *rowid, struct bytes *out) {
  bytes_append_string(out, "(SELECT ");
  for (size_t i = 0; i < table->columns.n; i++) {
    const char *name = table->columns.at[i];
    sql_append(out, "shadow.\"c%d%w\" AS \"%w\", ", (int)i, table->is_fts5 ? "" : name, name);
  }
  sql_append(out, "rowid AS \"%w\" FROM \"%w\" AS shadow)", rowid, bytes_text(&table->shadow));
}

void virtual_table_close(struct virtual_table *table) {
  for (size_t i = 0; i < table->columns.n; i++) free(table->columns.at[i]);
  ARRAY_CLOSE(table->columns);
  bytes_close(&table->shadow);
}

static bool has_columns(struct database *db, const char *table, const char *names) {
  const char *sql = "SELECT group_concat(name) IN (%s) FROM pragma_table_info(%Q)";
  return database_number(db, database_query(db, sql, names, table)) != 0;
}

/* An FTS table does without these three, depending on its options. It always has its other shadow tables. */
bool virtual_table_owns(struct database *db, const char *shadow) {
  const char *ending = strrchr(shadow, '_');
  assert(ending != NULL);
  if (strcasecmp(ending, "_docsize") == 0)
    return has_columns(db, shadow, "'id,sz', 'id,sz,origin', 'docid,size'");
  if (strcasecmp(ending, "_stat") == 0) return has_columns(db, shadow, "'id,value'");
  if (strcasecmp(ending, "_content") != 0) return true;

  const char *sql =
      "SELECT name, sql FROM sqlite_schema WHERE type = 'table' AND name = '%.*q' COLLATE NOCASE";
  bool has_own_text = false;
  for (sqlite3_stmt *row = database_query(db, sql, (int)(ending - shadow), shadow);
       database_next(db, &row);) {
    struct virtual_table owner = virtual_table_read(database_text(row, 0), database_text(row, 1));
    has_own_text = owner.kind != VIRTUAL_INDEX;
    virtual_table_close(&owner);
  }
  return has_own_text;
}
