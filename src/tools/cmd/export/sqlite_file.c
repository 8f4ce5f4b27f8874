/* Writes the plan and its rows into a new SQLite database. Values are bound, and never become SQL. */
#include "cmd/export/export_plan.h"
#include "cmd/export/sqlite_vfs.h"

/* The import knows these types too. A column of the type JSON alone would turn '1.10' into a number. */
static const char *const TYPES[] = {
    [COLUMN_TEXT] = " TEXT",   [COLUMN_BOOLEAN] = " BOOLEAN", [COLUMN_INTEGER] = " INTEGER",
    [COLUMN_DOUBLE] = " REAL", [COLUMN_DECIMAL] = "",         [COLUMN_TIME] = " DATETIME",
    [COLUMN_DATE] = " DATE",   [COLUMN_BLOB] = " BLOB",       [COLUMN_JSON] = " JSON TEXT",
    [COLUMN_MIXED] = "",
};

struct sqlite_writer {
  struct export_plan *plan;
  sqlite3 *connection;
  struct bytes sql;
  uint64_t written_n; /* rows */
  bool has_counters;  /* a serial table has made SQLite create sqlite_sequence */
};

static bool fail(const struct sqlite_writer *writer) {
  const int code = sqlite.extended_errcode(writer->connection) & UINT8_MAX;
  const int error = code == SQLITE_IOERR ? sqlite.system_errno(writer->connection) : 0;
  if (code == SQLITE_NOMEM) memory_exhausted();

  const char *advice = ". Free some space on its disk, and in TMPDIR or /var/tmp, where indexes are sorted";
  return client_fail(writer->plan->client, "SQLite cannot write the file: %s%s",
                     error != 0 ? strerror(error) : sqlite.errmsg(writer->connection),
                     code == SQLITE_FULL ? advice : "");
}

/* Runs the statements in writer->sql, and empties it. */
static bool execute(struct sqlite_writer *writer) {
  const int result = sqlite.exec(writer->connection, bytes_text(&writer->sql), NULL, NULL, NULL);
  writer->sql.n = 0;
  return result == SQLITE_OK || fail(writer);
}

/* ---- Tables and indexes ---- */

/* The text has no NUL. */
static void append_quoted(struct bytes *sql, char quote, struct slice text) {
  bytes_append(sql, &quote, 1);
  for (size_t i = 0; i < text.n; i++) {
    if (text.at[i] == quote) bytes_append(sql, &quote, 1);
    bytes_append(sql, &text.at[i], 1);
  }
  bytes_append(sql, &quote, 1);
}

void export_append_name(struct bytes *sql, const char *before, const struct bytes *name) {
  bytes_append_string(sql, before);
  append_quoted(sql, '"', slice_of_bytes(name));
}

/* Returns SQLITE_INTEGER and so on. A column without a type stores each value as it is bound. */
static int storage_class(const struct export_field *column, struct slice json, struct slice text,
                         struct bytes *buffer) {
  switch (column->type) {
  case COLUMN_BOOLEAN:
  case COLUMN_INTEGER:
    return SQLITE_INTEGER;
  case COLUMN_DOUBLE:
    return SQLITE_FLOAT;
  case COLUMN_DECIMAL:
  case COLUMN_MIXED:
    if (column->type == COLUMN_MIXED && json_type(json) == JSON_STRING) return SQLITE_TEXT;
    if (export_read_integer(text, &(int64_t){0})) return SQLITE_INTEGER;
    return export_fits_double(text, buffer) ? SQLITE_FLOAT : SQLITE_TEXT;
  case COLUMN_BLOB:
    return SQLITE_BLOB;
  default:
    return SQLITE_TEXT;
  }
}

static void append_default(struct sqlite_writer *writer, const struct export_field *column) {
  struct bytes *sql = &writer->sql, buffer = {0};
  const struct slice json = slice_of_bytes(&column->default_json);
  const struct slice text = export_value_text(column, json, &buffer);
  const int class = storage_class(column, json, text, &writer->plan->scratch);
  bytes_append_string(sql, " DEFAULT ");
  if (class == SQLITE_TEXT) {
    append_quoted(sql, '\'', text);
  } else if (class == SQLITE_BLOB) {
    bytes_append_string(sql, "X'");
    for (size_t i = 0; i < text.n; i++) bytes_printf(sql, "%02x", (uint8_t)text.at[i]);
    bytes_append_string(sql, "'");
  } else {
    bytes_append_slice(sql, text);
  }
  bytes_close(&buffer);
}

static bool create_table(struct sqlite_writer *writer, const struct export_table *table) {
  struct bytes *sql = &writer->sql;
  export_append_name(sql, "CREATE TABLE ", &table->sql_name);
  for (size_t i = 0; i < table->columns.n; i++) {
    const struct export_field *column = table->columns.at[i];
    export_append_name(sql, i == 0 ? " (\n  " : ",\n  ", &column->sql_name);
    bytes_append_string(sql, TYPES[column->type]);
    if (column->is_not_null) bytes_append_string(sql, " NOT NULL");
    if (column == table->id)
      bytes_append_string(sql, table->is_serial ? " PRIMARY KEY AUTOINCREMENT" : " PRIMARY KEY");
    if (column->defaults_to_now)
      bytes_printf(sql, " DEFAULT (strftime('%%Y-%%m-%%dT%%H:%%M:%%f%sZ', 'now'))",
                   column->has_microseconds ? "000" : "");
    else if (column->default_json.n > 0)
      append_default(writer, column);
    if (column->parent == NULL) continue;
    export_append_name(sql, " REFERENCES ", &column->parent->sql_name);
    export_append_name(sql, " (", &column->parent->id->sql_name);
    bytes_append_string(sql, ")");
    export_append_reference_rules(column, sql);
  }
  if (table->id_alias.n > 0) {
    /* The import knows this very text. The index serves the old SQL's joins. */
    export_append_name(sql, ",\n  ", &table->id_alias);
    bytes_printf(sql, "%s GENERATED ALWAYS AS (\"id\") VIRTUAL UNIQUE", TYPES[table->id->type]);
  }
  bytes_append_string(sql, "\n);");
  if (table->is_serial) {
    writer->has_counters = true;
    bytes_append_string(sql, "INSERT INTO sqlite_sequence VALUES (");
    append_quoted(sql, '\'', slice_of_bytes(&table->sql_name));
    bytes_printf(sql, ", %" PRIu64 ");", table->last_id);
  }
  return execute(writer);
}

static bool create_indexes(struct sqlite_writer *writer, const struct export_table *table) {
  struct bytes *sql = &writer->sql;
  for (size_t i = 0; i < table->indexes.n; i++) {
    const struct export_index *index = &table->indexes.at[i];
    export_append_name(sql, index->is_unique ? "CREATE UNIQUE INDEX " : "CREATE INDEX ", &index->sql_name);
    export_append_name(sql, " ON ", &table->sql_name);
    for (size_t j = 0; j < index->columns_n; j++) {
      export_append_name(sql, j == 0 ? " (" : ", ", &index->columns[j]->sql_name);
      if (index->is_caseless && export_holds_text(index->columns[j]))
        bytes_append_string(sql, " COLLATE NOCASE");
    }
    bytes_append_string(sql, ");");
  }
  return execute(writer);
}

/* ---- Rows ---- */

/* The buffer must stay as it is until the row is inserted. */
static int bind_value(struct sqlite_writer *writer, sqlite3_stmt *insert, const struct export_field *column,
                      struct slice json, struct bytes *buffer) {
  const int at = (int)column->position + 1;
  if (json.at == NULL) return sqlite.bind_null(insert, at);
  if (column->type == COLUMN_BOOLEAN) return sqlite.bind_int64(insert, at, json_type(json) == JSON_TRUE);
  const struct slice text = export_value_text(column, json, buffer);
  int64_t integer = 0;
  switch (storage_class(column, json, text, &writer->plan->scratch)) {
  case SQLITE_INTEGER:
    export_read_integer(text, &integer);
    return sqlite.bind_int64(insert, at, integer);
  case SQLITE_FLOAT:
    return sqlite.bind_double(insert, at, export_read_double(text, &writer->plan->scratch));
  case SQLITE_BLOB:
    return sqlite.bind_blob(insert, at, text.at, (int)text.n, SQLITE_STATIC);
  default:
    return sqlite.bind_text(insert, at, text.at, (int)text.n, SQLITE_STATIC);
  }
}

static bool insert_rows(struct sqlite_writer *writer, struct export_table *table) {
  enum { ROWS_PER_PROGRESS = 256 };
  sqlite3_stmt *insert = NULL;
  export_append_name(&writer->sql, "INSERT INTO ", &table->sql_name);
  for (size_t i = 0; i < table->columns.n; i++)
    bytes_append_string(&writer->sql, i == 0 ? " VALUES (?" : ", ?");
  bytes_append_string(&writer->sql, ")");
  int result = sqlite.prepare_v2(writer->connection, bytes_text(&writer->sql), -1, &insert, NULL);
  writer->sql.n = 0;

  struct bytes *buffers = memory_zalloc(table->columns.n * sizeof *buffers);
  struct export_rows rows;
  for (export_rows_open(&rows, writer->plan, table); result == SQLITE_OK && export_rows_next(&rows);) {
    for (size_t i = 0; result == SQLITE_OK && i < table->columns.n; i++)
      result = bind_value(writer, insert, table->columns.at[i], rows.values[i], &buffers[i]);
    if (result != SQLITE_OK) break;
    export_see_changes(&rows);
    sqlite.step(insert);
    result = sqlite.reset(insert); /* which returns the step's error */
    if (++writer->written_n % ROWS_PER_PROGRESS == 0)
      progress_show(&writer->plan->progress, writer->written_n, writer->plan->rows_n);
  }
  if (result != SQLITE_OK) fail(writer);
  sqlite.finalize(insert);
  export_rows_close(&rows);
  for (size_t i = 0; i < table->columns.n; i++) bytes_close(&buffers[i]);
  free(buffers);
  return result == SQLITE_OK;
}

/* ---- Many tables ---- */

/* Each CREATE reads all of sqlite_schema, and each INSERT into a serial table all of sqlite_sequence. So the
 * time would grow with the square of the tables. To prevent that, the entries of finished tables wait in a
 * database in memory until the end. Their pages stay in the file, and the plan has made all names distinct.
 */
enum { TABLES_PER_BATCH = 50 };

static bool set_entries_aside(struct sqlite_writer *writer) {
  if (writer->has_counters)
    bytes_append_string(&writer->sql, "INSERT INTO aside.counters SELECT * FROM main.sqlite_sequence;"
                                      "DELETE FROM main.sqlite_sequence;");

  /* RESET makes SQLite forget the tables that have lost their entries. */
  bytes_append_string(&writer->sql, "INSERT INTO aside.entries SELECT * FROM main.sqlite_schema"
                                    "  WHERE name != 'sqlite_sequence';"
                                    "PRAGMA writable_schema = ON;"
                                    "DELETE FROM main.sqlite_schema WHERE name != 'sqlite_sequence';"
                                    "PRAGMA writable_schema = RESET;");
  return execute(writer);
}

/* Only the commit may follow, since SQLite does not know these tables any more. */
static bool put_entries_back(struct sqlite_writer *writer) {
  if (writer->has_counters)
    bytes_append_string(&writer->sql,
                        "INSERT INTO main.sqlite_sequence SELECT * FROM aside.counters ORDER BY rowid;");
  bytes_append_string(&writer->sql,
                      "PRAGMA writable_schema = ON;"
                      "INSERT INTO main.sqlite_schema SELECT * FROM aside.entries ORDER BY rowid;");
  return execute(writer);
}

static bool write_tables(struct sqlite_writer *writer) {
  const struct export_plan *plan = writer->plan;
  for (size_t i = 0; i < plan->tables.n; i++) {
    struct export_table *table = plan->tables.at[i];
    const bool begins_batch = i > 0 && i % TABLES_PER_BATCH == 0;
    if (begins_batch && !set_entries_aside(writer)) return false;
    if (!create_table(writer, table) || !insert_rows(writer, table) || !create_indexes(writer, table))
      return false;
  }
  if (plan->tables.n <= TABLES_PER_BATCH) return true;

  /* The last batch goes the same way, so that the entries keep their order. */
  return set_entries_aside(writer) && put_entries_back(writer);
}

/* ---- The database ---- */

bool export_write_sqlite(struct export_plan *plan, int fd) {
  struct sqlite_writer writer = {.plan = plan};
  bool is_fine = sqlite_open_descriptor(fd, &writer.connection) == SQLITE_OK || fail(&writer);

  /* The file is deleted after any failure, and synced by the caller, so it needs no journal. A vacuum would
   * move the pages of tables whose entries are set aside. */
  bytes_append_string(&writer.sql, "PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF;"
                                   "PRAGMA auto_vacuum = NONE; PRAGMA foreign_keys = OFF;"
                                   "PRAGMA cache_size = -16384;"
                                   "ATTACH ':memory:' AS aside;"
                                   "CREATE TABLE aside.entries (type, name, tbl_name, rootpage, sql);"
                                   "CREATE TABLE aside.counters (name, seq);"
                                   "BEGIN;"
                                   /* This writes the header even if there is no table. */
                                   "PRAGMA user_version = 0;");
  is_fine = is_fine && execute(&writer) && write_tables(&writer);

  bytes_append_string(&writer.sql, "COMMIT;");
  is_fine = is_fine && execute(&writer);
  sqlite.close(writer.connection);
  bytes_close(&writer.sql);
  return is_fine;
}
