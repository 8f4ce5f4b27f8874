#include "cmd/sqlite/rows.h"

#include <inttypes.h>

/* ---- Rows ---- */

/* Keeps SQLite from going through another index, and then looking each row up by the key. */
static void append_scan(struct database *db, const struct sql_table *table, struct bytes *out) {
  bytes_append_string(out, table->source);
  if (table->storage == STORED_BY_ROWID) bytes_append_string(out, " NOT INDEXED");
  if (table->storage != STORED_BY_KEY) return;
  const char *sql = "SELECT name FROM pragma_index_list(%Q) WHERE origin = 'pk'";
  for (sqlite3_stmt *row = database_query(db, sql, table->name); database_next(db, &row);)
    sql_append(out, " INDEXED BY \"%w\"", database_text(row, 0));
}

/* The rowid follows the columns. */
sqlite3_stmt *select_rows(struct database *db, const struct sql_table *table) {
  struct bytes from = {0};
  append_scan(db, table, &from);
  for (int position = 1; table->rowid == NULL && position <= table->key_columns_n; position++)
    FOR_EACH_COLUMN (column, table)
      if (column->key_position == position)
        sql_append(&from, "%s \"%w\"", position == 1 ? " ORDER BY" : ",", column->name);
  sqlite3_stmt *rows = database_query(db, "SELECT *, %s FROM %s",
                                      table->rowid != NULL ? table->rowid : "NULL", bytes_text(&from));
  bytes_close(&from);
  return rows;
}

struct sql_value value_in_row(sqlite3_stmt *row, const struct sql_column *column) {
  return sql_value_of(sqlite.column_value(row, column->position));
}

/* ---- Comparisons ---- */

static const char CONVERSION_POINTER[] = "conversion";

/* Appends a text that two JSON values share only if a unique index takes them for equal. */
static void append_key(struct slice json, struct bytes *out) {
  if (json_type(json) != JSON_NUMBER) {
    bytes_append_slice(out, json);
    return;
  }
  /* The shortest digits of a large real may spell an integer that SQLite has told apart from it. */
  const struct json_number number = json_number_parts(json);
  if (number.is_negative) bytes_append_string(out, "-");
  for (size_t i = 0; i < number.digits.n; i++)
    if (number.digits.at[i] != '.') bytes_append(out, &number.digits.at[i], 1);
  bytes_printf(out, "e%" PRId64, number.integers);
}

/* as_key(conversion, value) is the value as a unique index compares it. as_id() is the id that it names. Each
 * gives NULL if there is none. */
static void convert_in_sql(sqlite3_context *context, sqlite3_value **arguments, bool gives_id) {
  const struct conversion *conversion = sqlite.value_pointer(arguments[0], CONVERSION_POINTER);
  if (conversion == NULL) return;
  const struct sql_value value = sql_value_of(arguments[1]);
  struct bytes json = {0}, result = {0};
  conversion_append(conversion, &value, &json);
  const bool exists = gives_id ? reference_id_of_value(slice_of_bytes(&json), &result) == REFERENCE_ID
                               : json_type(slice_of_bytes(&json)) != JSON_NULL;
  if (!gives_id) append_key(slice_of_bytes(&json), &result);
  if (exists) sqlite.result_text(context, memory_strndup(bytes_text(&result), result.n), (int)result.n, free);
  bytes_close(&json);
  bytes_close(&result);
}

static void as_key(sqlite3_context *context, int n, sqlite3_value **arguments) {
  (void)n;
  convert_in_sql(context, arguments, false);
}

static void as_id(sqlite3_context *context, int n, sqlite3_value **arguments) {
  (void)n;
  convert_in_sql(context, arguments, true);
}

void define_comparisons(struct database *db) {
  const int flags = SQLITE_UTF8 | SQLITE_DIRECTONLY;
  sqlite.create_function(db->connection, "as_key", 2, flags, NULL, as_key, NULL, NULL);
  sqlite.create_function(db->connection, "as_id", 2, flags, NULL, as_id, NULL, NULL);
}

static void bind_conversion(sqlite3_stmt *query, int parameter, struct sql_column *column) {
  if (query != NULL) sqlite.bind_pointer(query, parameter, &column->conversion, CONVERSION_POINTER, NULL);
}

static bool has_only(const struct sql_column *column, unsigned types) {
  return (column->seen.types & ~(types | SQL_NULL)) == 0;
}

bool conversion_may_merge_values(const struct database *db, const struct sql_column *column) {
  const unsigned types = column->seen.types;
  return column->conversion.kind != CONVERT_NOTHING || (types & SQL_BYTES) ||
         ((types & SQL_REAL) && column->seen.has_huge_integer) ||
         ((types & SQL_TEXT) && db->is_utf16); /* SQLite repairs a surrogate that lacks its partner */
}

bool has_duplicates(struct database *db, const struct sql_table *table, struct sql_column *const *columns,
                    size_t n, bool is_caseless) {
  /* One NULL makes the whole key NULL, which conflicts with nothing. */
  struct bytes key = {0};
  for (size_t i = 0; i < n; i++)
    sql_append(&key, "%sas_key(?, \"%w\")", i > 0 ? " || ',' || " : "", columns[i]->name);
  sqlite3_stmt *query =
      database_query(db, "SELECT 1 FROM (SELECT %s AS k FROM %s) GROUP BY k COLLATE %s HAVING count(k) > 1",
                     bytes_text(&key), table->source, is_caseless ? "NOCASE" : "BINARY");
  for (size_t i = 0; i < n; i++) bind_conversion(query, (int)i + 1, columns[i]);
  bytes_close(&key);
  return database_number(db, query) != 0;
}

/* SQLite's own check of foreign keys would accept 'A' for 'a' under NOCASE, and '07' for 7. */
uint64_t count_orphans(struct database *db, const struct sql_table *table, struct sql_column *column,
                       const struct sql_table *parent) {
  const bool are_integers = has_only(column, SQL_INTEGER) && has_only(parent->id, SQL_INTEGER);
  const char *sql = are_integers ? "SELECT count(\"%w\") FROM %s WHERE \"%w\" NOT IN (SELECT \"%w\" FROM %s)"
                                 : "SELECT count(\"%w\") FROM %s WHERE ifnull(as_id(?, \"%w\"), '') NOT IN "
                                   "(SELECT as_id(?, \"%w\") FROM %s)";
  sqlite3_stmt *query =
      database_query(db, sql, column->name, table->source, column->name, parent->id->name, parent->source);
  if (!are_integers) {
    bind_conversion(query, 1, column);
    bind_conversion(query, 2, parent->id);
  }
  return (uint64_t)database_number(db, query);
}

/* ---- Ids ---- */

struct sql_column *candidate_for_id(const struct sql_table *table) {
  if (table->key_columns_n == 0) return catalog_find_column(table, "id");
  FOR_EACH_COLUMN (column, table)
    if (table->key_columns_n == 1 && column->key_position == 1) return column;
  return NULL;
}

/* Even a primary key may have both 7 and '7', which are the same id. */
static bool has_distinct_ids(struct database *db, const struct sql_table *table, struct sql_column *column) {
  const bool has_one_type = has_only(column, SQL_INTEGER) || has_only(column, SQL_TEXT);
  if (column->key_position > 0 && has_one_type && !conversion_may_merge_values(db, column)) return true;
  sqlite3_stmt *query = database_query(db, "SELECT 1 FROM %s GROUP BY as_id(?, \"%w\") HAVING count(*) > 1",
                                       table->source, column->name);
  bind_conversion(query, 1, column);
  return database_number(db, query) == 0;
}

/* Returns the greatest id that a row has, or that AUTOINCREMENT has given to a deleted one. As in the
 * cluster, numbers beyond the counter's end do not count. */
static uint64_t read_counter(struct database *db, const struct sql_table *table) {
  const char *id = table->id != NULL ? table->id->name : table->rowid;
  if (id == NULL) return table->rows_n;
  const long long end = COUNTER_MAX;
  const int64_t greatest =
      database_number(db, database_query(db, "SELECT max(\"%w\") FROM %s WHERE \"%w\" BETWEEN 1 AND %lld", id,
                                         table->source, id, end));
  int64_t given = 0;
  if (database_number(db, database_query(db, "SELECT 1 FROM sqlite_schema WHERE name = 'sqlite_sequence'")) !=
      0)
    given = database_number(
        db, database_query(db, "SELECT max(seq) FROM sqlite_sequence WHERE name = %Q", table->name));
  return (uint64_t)(given > greatest && given <= end ? given : greatest);
}

void choose_row_ids(struct catalog *catalog, struct sql_table *table) {
  struct sql_column *column = candidate_for_id(table);
  if (column != NULL && !column->seen.has_invalid_id && has_distinct_ids(catalog->db, table, column)) {
    const unsigned types = column->seen.types != 0 ? column->seen.types : column_affinity(column);
    table->id = column;
    table->is_serial = types == SQL_INTEGER && !column->is_reference;
  } else {
    if (column != NULL) notes_add(&catalog->notes, NOTE_UNFIT_KEYS, table->collection, "%s", column->name);
    table->is_serial = true;
  }
  if (table->is_serial) table->counter = read_counter(catalog->db, table);
}

/* ---- Documents ---- */

struct row_reader row_reader_open(struct database *db, const struct sql_table *table) {
  return (struct row_reader){.db = db, .table = table, .row = select_rows(db, table)};
}

static void append_value(struct row_reader *reader, const struct sql_column *column) {
  const struct sql_value value = value_in_row(reader->row, column);
  conversion_append(&column->conversion, &value, &reader->document);
}

bool row_reader_next(struct row_reader *reader) {
  const struct sql_table *table = reader->table;
  struct bytes *out = &reader->document;
  if (!database_next(reader->db, &reader->row)) return false;
  reader->read_n++;
  out->n = reader->id.n = 0;

  bytes_append_string(out, "{\"id\":");
  const size_t id_at = out->n;
  if (table->id != NULL)
    append_value(reader, table->id);
  else if (table->rowid != NULL)
    bytes_append_string(out, database_text(reader->row, (int)table->columns.n + (table->id_alias != NULL)));
  else
    bytes_append_u64(out, reader->read_n);
  reference_id_of_value((struct slice){(const char *)out->data + id_at, out->n - id_at}, &reader->id);

  FOR_EACH_COLUMN (column, table) {
    if (column == table->id) continue;
    bytes_append_slice(out, slice_of_bytes(&column->prefix));
    append_value(reader, column);
  }
  bytes_append_string(out, "}");
  return true;
}

void row_reader_close(struct row_reader *reader) {
  sqlite.finalize(reader->row);
  bytes_close(&reader->id);
  bytes_close(&reader->document);
}
