#include "cmd/sql/copy.h"

#include "cmd/sql/functions.h"
#include "cmd/sql/slips.h"

/* ---- Names ---- */

/* Of two names that differ only in case, the one that the statement spells exactly keeps its name. The other
 * is renamed, and a word that may mean it must not get the first in silence. */
static bool check_name(const struct sql_statement *statement, const struct bytes *name,
                       const struct bytes *sql_name, bool has_exact_twin) {
  const struct slice word = slice_of_bytes(name);
  if (slice_equal(word, slice_of_bytes(sql_name)) || !statement_has_word(statement, word)) return true;
  if (has_exact_twin && !statement_has_exact_word(statement, word)) return true;
  return client_fail(
      statement->client,
      "SQLite reserves the name \"%.*s\", or takes it for one that differs only in case. Write "
      "\"%.*s\" for it here",
      NAME_OF(*name), NAME_OF(*sql_name));
}

/* Returns true if a word of the statement is exactly a table's name, or with a table, one of its fields. */
static bool has_exact_twin(const struct export_plan *plan, const struct export_table *table,
                           const struct sql_statement *statement, const struct bytes *name) {
  for (size_t i = 0; i < statement->words.n; i++) {
    const struct slice word = slice_of(statement->words.at[i]);
    if (!slice_equal_caseless(word, slice_of_bytes(name))) continue;
    if (table != NULL ? export_find_field(plan, table, word) != NULL : export_find_table(plan, word) != NULL)
      return true;
  }
  return false;
}

static bool check_names(const struct export_plan *plan, const struct export_table *table,
                        const struct sql_statement *statement) {
  if (!check_name(statement, &table->collection, &table->sql_name,
                  has_exact_twin(plan, NULL, statement, &table->collection)))
    return false;
  for (size_t i = 0; i < table->columns.n; i++) {
    const struct export_field *column = table->columns.at[i];
    if (column->is_named && !check_name(statement, &column->name, &column->sql_name,
                                        has_exact_twin(plan, table, statement, &column->name)))
      return false;
  }
  return true;
}

/* ---- Tables ---- */

static void choose_columns(struct export_plan *plan, struct export_table *table,
                           const struct sql_statement *statement) {
  export_mark_keys(plan, table);
  for (size_t i = 0; i < table->fields.n; i++) {
    struct export_field *field = table->fields.at[i];
    const struct slice name = slice_of_bytes(&field->name);
    field->is_named = statement_has_word(statement, name);
    /* The names from before an import do not come back. Their precedence goes to the statement's words. Only
     * the old name of the id stays beside it, since a subquery would else take the outer table's field. */
    if (field != table->id || !statement_has_word(statement, slice_of_bytes(&field->old_name)))
      field->old_name.n = 0;
    if (field != table->id && statement_has_exact_word(statement, name))
      bytes_append_slice(&field->old_name, name);
  }
  const bool is_chosen = export_choose_columns(plan, table);
  assert(is_chosen && "only PostgreSQL refuses a value");

  /* A string is the same text in any column: it gets no quotes beside an object, and base64 stays. */
  for (size_t i = 0; i < table->columns.n; i++) {
    struct export_field *column = table->columns.at[i];
    if (column->type == COLUMN_BLOB) column->type = COLUMN_TEXT;
    if (column->type == COLUMN_JSON && column != &table->other_fields &&
        (column->values.kinds & ~(unsigned)(KIND_ARRAY | KIND_OBJECT)) != 0)
      column->type = COLUMN_MIXED;
  }
}

bool copy_choose_tables(struct export_plan *plan, const struct sql_statement *statement) {
  /* The first tables have precedence for their names. */
  struct export_table **tables = plan->tables.at;
  for (size_t i = 0, exact_n = 0; i < plan->tables.n; i++) {
    struct export_table *table = tables[i];
    choose_columns(plan, table, statement);
    if (!statement_has_exact_word(statement, slice_of_bytes(&table->collection))) continue;
    tables[i] = tables[exact_n];
    tables[exact_n++] = table;
  }
  export_choose_references(plan);
  export_choose_names(plan);
  for (size_t i = 0; i < plan->tables.n; i++)
    if (!check_names(plan, tables[i], statement)) return false;
  return true;
}

static bool is_rowid(const struct export_table *table, const struct export_field *column) {
  return column == table->id && column->type == COLUMN_INTEGER;
}

/* Ids that look like times are still told apart by their bytes. */
static bool has_times(const struct export_field *column) {
  return column->string_type == COLUMN_TIME || column->string_type == COLUMN_DATE ||
         (column->values.has_time && !column->holds_ids);
}

int copy_create_tables(const struct export_plan *plan, sqlite3 *connection) {
  /* A BLOB column stores each value as it is bound. */
  static const char *const types[] = {
      [COLUMN_TEXT] = "TEXT",  [COLUMN_BOOLEAN] = COPY_BOOLEAN, [COLUMN_INTEGER] = "INTEGER",
      [COLUMN_TIME] = "TEXT",  [COLUMN_DATE] = "TEXT",          [COLUMN_DOUBLE] = "REAL",
      [COLUMN_MIXED] = "BLOB", [COLUMN_DECIMAL] = "BLOB",       [COLUMN_JSON] = COPY_JSON};
  struct bytes sql = {0};
  for (size_t i = 0; i < plan->tables.n; i++) {
    const struct export_table *table = plan->tables.at[i];
    export_append_name(&sql, "CREATE TABLE ", &table->sql_name);
    for (size_t j = 0; j < table->columns.n; j++) {
      const struct export_field *column = table->columns.at[j];
      export_append_name(&sql, j == 0 ? " (" : ", ", &column->sql_name);
      bytes_printf(&sql, " %s%s", types[column->type], is_rowid(table, column) ? " PRIMARY KEY" : "");
      if (has_times(column)) bytes_append_string(&sql, " COLLATE " SQL_TIME_COLLATION);
    }
    if (table->id_alias.n > 0) {
      export_append_name(&sql, ", ", &table->id_alias);
      bytes_printf(&sql, " %s", types[table->id->type]);
      export_append_name(&sql, " AS (", &table->id->sql_name);
      bytes_append_string(&sql, ") STORED");
    }
    bytes_append_string(&sql, ");");
  }
  const int result = sqlite.exec(connection, bytes_text(&sql), NULL, NULL, NULL);
  bytes_close(&sql);
  return result;
}

int copy_drop_old_ids(struct export_plan *plan, sqlite3 *connection) {
  struct bytes sql = {0};
  for (size_t i = 0; i < plan->tables.n; i++) {
    plan->tables.at[i]->id_alias.n = 0;
    export_append_name(&sql, "; DROP TABLE ", &plan->tables.at[i]->sql_name);
  }
  const int result = sqlite.exec(connection, bytes_text(&sql), NULL, NULL, NULL);
  bytes_close(&sql);
  return result == SQLITE_OK ? copy_create_tables(plan, connection) : result;
}

/* ---- What the statement reads ---- */

void copy_note_read(struct export_plan *plan, const char *table_name, const char *column_name) {
  for (size_t i = 0; i < plan->tables.n; i++) {
    struct export_table *table = plan->tables.at[i];
    if (!slice_is_caseless(slice_of_bytes(&table->sql_name), table_name)) continue;
    table->is_read = true;
    for (size_t j = 0; j < table->columns.n; j++)
      if (slice_is(slice_of_bytes(&table->columns.at[j]->sql_name), column_name))
        table->columns.at[j]->is_read = true;
  }
}

/* Returns what is wrong with reading the column, as the rest of a sentence, or NULL. A statement that uses
 * the advised word is trusted to use it for that column. */
static const char *find_fault(const struct export_field *column, const struct sql_statement *statement) {
  const struct seen_values *seen = &column->values;
  if (seen->has_rounded && column->type != COLUMN_INTEGER && column->type != COLUMN_TEXT)
    return "has a number with more digits than SQLite keeps. Leave the field out, or use 'coracle list', "
           "whose "
           "numbers are exact";
  if (!column->is_named || column->holds_ids) return NULL; /* the statement can only pass it on */

  const struct slice name = slice_of_bytes(&column->sql_name);
  if (has_times(column) && statement_has_use(statement, name, SQL_ADDED))
    return "has times, to which SQLite cannot add, and which it cannot subtract. " SQL_TIME_ARITHMETIC;
  if (has_times(column) && statement_has_use(statement, name, SQL_BESIDE_OTHER_TIME))
    return "has times, but is compared with a value that is no ISO time. " SQL_TIME_FORM;
  if (seen->has_non_integer && statement_has_use(statement, name, SQL_DIVIDEND))
    return "has fractions, which SQLite's % would cut off. Write round(FIELD * 100) % 100 for the cents";

  if (seen->has_non_double && !column->declared.is_integer && statement->divides &&
      !statement_has_word(statement, slice_of("CAST")))
    return "has integers of over 15 digits, which would divide without a fraction. Write CAST(FIELD AS REAL) "
           "or "
           "CAST(FIELD AS INTEGER), or declare its type in a schema";
  if ((seen->kinds & KIND_NUMBER) && seen->kinds != KIND_NUMBER &&
      !statement_has_word(statement, slice_of("typeof")))
    return "has numbers beside other types, and SQLite takes any text for greater than any number. Choose "
           "among them with typeof(), as in WHERE typeof(FIELD) != 'text'";
  if (column->type == COLUMN_BOOLEAN && statement->quotes_boolean)
    return "has booleans, which equal no text. Write true and false without quotes";
  return NULL;
}

bool copy_check_reads(struct export_plan *plan, const struct sql_statement *statement) {
  /* The authorizer is not told of the columns that USING and NATURAL compare, nor always of their tables. */
  const bool has_using = statement_has_word(statement, slice_of("USING"));
  const bool is_natural = statement_has_word(statement, slice_of("NATURAL"));
  for (size_t i = 0; i < plan->tables.n; i++) {
    struct export_table *table = plan->tables.at[i];
    table->is_read |= has_using || is_natural;
    /* A partial backup does not show whether another collection has the name as the statement spells it. */
    if (table->is_read && plan->is_partial &&
        !statement_has_exact_word(statement, slice_of_bytes(&table->sql_name)))
      return client_fail(plan->client,
                         "the token reads only some collections, so the case of their names matters. Write "
                         "\"%.*s\" if you mean that collection",
                         NAME_OF(table->sql_name));
    for (size_t j = 0; j < table->columns.n; j++) {
      struct export_field *column = table->columns.at[j];
      column->is_read |=
          is_natural || (has_using && statement_has_word(statement, slice_of_bytes(&column->sql_name)));
      /* The values of other_fields stay inside its JSON. */
      const char *fault =
          column->is_read && column != &table->other_fields ? find_fault(column, statement) : NULL;
      if (fault != NULL)
        return client_fail(plan->client, "the field %.*s of %.*s %s", NAME_OF(column->name),
                           NAME_OF(table->collection), fault);
    }
  }
  return true;
}

/* ---- Rows ---- */

/* The buffer must stay as it is until the row is inserted. */
static void bind_value(sqlite3_stmt *insert, int at, const struct export_field *column, struct slice json,
                       struct bytes *buffer) {
  const enum json_type type = json.at != NULL ? json_type(json) : JSON_NULL;
  if (type == JSON_NULL) {
    sqlite.bind_null(insert, at);
    return;
  }
  const struct slice text = export_value_text(column, json, buffer);
  const bool is_number =
      column->type == COLUMN_INTEGER || (type == JSON_NUMBER && column->type != COLUMN_TEXT);
  const bool keeps_integers = column->type == COLUMN_INTEGER || column->values.has_non_double;
  int64_t integer = type == JSON_TRUE;
  if (type == JSON_TRUE || type == JSON_FALSE ||
      (is_number && keeps_integers && export_read_integer(text, &integer)))
    sqlite.bind_int64(insert, at, integer);
  else if (is_number)
    sqlite.bind_double(insert, at, export_read_double(json, buffer));
  else
    sqlite.bind_text(insert, at, text.at, (int)text.n, SQLITE_STATIC);
}

static int insert_rows(struct export_plan *plan, struct export_table *table, sqlite3 *connection) {
  enum { ROWS_PER_PROGRESS = 256 };
  ARRAY_OF(const struct export_field *) columns = {0};
  struct bytes sql = {0};
  export_append_name(&sql, "INSERT INTO ", &table->sql_name);
  for (size_t i = 0; i < table->columns.n; i++) {
    const struct export_field *column = table->columns.at[i];
    if (!column->is_read && column != table->id) continue; /* with the id, a row always has a value */
    export_append_name(&sql, columns.n == 0 ? " (" : ", ", &column->sql_name);
    *ARRAY_PUSH(columns) = column;
  }
  for (size_t i = 0; i < columns.n; i++) bytes_append_string(&sql, i == 0 ? ") VALUES (?" : ", ?");
  bytes_append_string(&sql, ")");
  sqlite3_stmt *insert = NULL;
  int result = sqlite.prepare_v2(connection, bytes_text(&sql), -1, &insert, NULL);

  struct bytes *buffers = memory_zalloc(columns.n * sizeof *buffers);
  struct export_rows rows;
  uint64_t rows_n = 0;
  for (export_rows_open(&rows, plan, table); result == SQLITE_OK && export_rows_next(&rows);) {
    for (size_t i = 0; i < columns.n; i++)
      bind_value(insert, (int)i + 1, columns.at[i], rows.values[columns.at[i]->position], &buffers[i]);
    sqlite.step(insert);
    result = sqlite.reset(insert); /* which returns the step's error */
    if (++rows_n % ROWS_PER_PROGRESS == 0) progress_show(&plan->progress, rows_n, table->rows_n);
  }
  export_rows_close(&rows);
  sqlite.finalize(insert);
  for (size_t i = 0; i < columns.n; i++) bytes_close(&buffers[i]);
  free(buffers);
  ARRAY_CLOSE(columns);
  bytes_close(&sql);
  return result;
}

/* SQLite builds an index for a join by itself, but not always for a subquery that runs for each row. */
static void append_indexes(const struct export_table *table, size_t number, struct bytes *sql) {
  for (size_t i = 0; i < table->columns.n; i++) {
    const struct export_field *column = table->columns.at[i];
    if (!column->is_read || !(column->is_key || column == table->id) || is_rowid(table, column)) continue;
    bytes_printf(sql, "CREATE INDEX \"index %zu %zu\"", number, i); /* no table has a space in its name */
    export_append_name(sql, " ON ", &table->sql_name);
    export_append_name(sql, " (", &column->sql_name);
    bytes_append_string(sql, ");");
  }
  if (table->id_alias.n == 0) return;
  bytes_printf(sql, "CREATE INDEX \"index %zu\"", number);
  export_append_name(sql, " ON ", &table->sql_name);
  export_append_name(sql, " (", &table->id_alias);
  bytes_append_string(sql, ");");
}

int copy_fill_tables(struct export_plan *plan, sqlite3 *connection) {
  struct bytes sql = {0};
  int result = SQLITE_OK;
  for (size_t i = 0; result == SQLITE_OK && i < plan->tables.n; i++) {
    if (!plan->tables.at[i]->is_read) continue; /* the word was a column's name, or an alias */
    result = insert_rows(plan, plan->tables.at[i], connection);
    append_indexes(plan->tables.at[i], i, &sql);
  }

  /* Without statistics, a join might use an index on a field with few values, and take quadratic time. */
  bytes_append_string(&sql, "PRAGMA analysis_limit = 1000; ANALYZE;");
  if (result == SQLITE_OK) result = sqlite.exec(connection, bytes_text(&sql), NULL, NULL, NULL);
  bytes_close(&sql);
  return result;
}
