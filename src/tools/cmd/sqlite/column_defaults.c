/* Finds out whether a default is a constant, the current time, or another formula.
 *
 * Frameworks spell "now" in many ways, such as cast((julianday('now') - 2440587.5) * 86400000 as integer).
 * So SQLite evaluates the default, and the result is compared with the clock. Only the words below may occur
 * in SQL that is evaluated. */
#include "cmd/sqlite/catalog.h"
#include "cmd/sqlite/sql_tokens.h"

#include <time.h>

static const char *const LITERALS[] = {"NULL",         "TRUE",         "FALSE", "CURRENT_TIMESTAMP",
                                       "CURRENT_DATE", "CURRENT_TIME", NULL};
static const char *const CONSTANT_WORDS[] = {
    "NULL",    "TRUE", "FALSE", "CAST",  "AS",     "INT",  "INTEGER",    "BIGINT",      "REAL",
    "NUMERIC", "TEXT", "round", "floor", "substr", "json", "json_array", "json_object", NULL};
/* Older schemas have "now" in double quotes. */
static const char *const CLOCK_WORDS[] = {"CURRENT_TIMESTAMP", "datetime", "julianday", "strftime",
                                          "unixepoch",         "\"now\"",  NULL};

/* Returns the value as the column would store it, or NULL if the expression fails. That is no error of the
 * import: this host's library may lack a function. */
static sqlite3_value *evaluate(struct database *db, const struct sql_column *column, const char *expression) {
  const unsigned affinity = column_affinity(column);
  struct bytes sql = {0};
  /* The expression may end with a comment. */
  sql_append(&sql, "SELECT iif(%d AND typeof(v) <> 'blob', CAST(v AS TEXT), v) FROM (SELECT (%s\n) AS v)",
             affinity == SQL_TEXT, expression);
  sqlite3_stmt *row = NULL;
  sqlite3_value *value = NULL;
  if (sqlite.prepare_v2(db->connection, bytes_text(&sql), -1, &row, NULL) == SQLITE_OK &&
      sqlite.step(row) == SQLITE_ROW)
    value = sqlite.value_dup(sqlite.column_value(row, 0));
  if (value != NULL && (affinity & SQL_NUMBERS)) sqlite.value_numeric_type(value); /* '0' becomes 0 */
  sqlite.finalize(row);
  bytes_close(&sql);
  return value;
}

/* The application's library may be newer than this host's, and 'subsec' came with SQLite 3.42. The comparison
 * with the clock needs only whole seconds. */
static void append_without_subseconds(const char *sql, struct bytes *out) {
  bool has_now = false;
  while (*sql != '\0') {
    const char *begin = sql;
    const struct slice token = sql_take_token(&sql);
    if (slice_is_caseless(token, "'subsec'") || slice_is_caseless(token, "'subsecond'"))
      bytes_append_string(out, has_now ? "'+0 seconds'" : "'now'");
    else
      bytes_append(out, begin, (size_t)(sql - begin));
    has_now = slice_is_caseless(token, "'now'") || (has_now && !slice_is(token, ")"));
  }
}

/* Also finds the zone that the default suggests. */
static bool is_now(struct database *db, struct sql_column *column) {
  enum { ROUNDING_S = 2 };
  const time_t begin = time(NULL);
  struct bytes expression = {0};
  append_without_subseconds(column->default_sql, &expression);
  sqlite3_value *result = evaluate(db, column, bytes_text(&expression));
  bytes_close(&expression);
  if (result == NULL) return false;
  const struct sql_value value = sql_value_of(result);
  struct sql_time parsed = {0};
  double ms = time_unit_to_ms(time_unit_of(value.number, value.number, value.type == SQL_REAL), &value);
  if (sql_read_time(value.text, &(struct csv_timezone){0}, &parsed) && parsed.is_full) ms = (double)parsed.ms;
  sqlite.value_free(result);

  const bool is_local = strcasestr(column->default_sql, "'localtime'") != NULL;
  if (parsed.lacks_zone) column->default_zone = is_local ? DEFAULT_IN_LOCAL_TIME : DEFAULT_IN_UTC;
  struct tm local = {0};
  if (is_local) localtime_r(&begin, &local);
  const double utc_s = ms / 1000 - (double)local.tm_gmtoff;
  return utc_s >= (double)(begin - ROUNDING_S) && utc_s <= (double)(time(NULL) + ROUNDING_S);
}

static void evaluate_default(struct database *db, struct sql_column *column) {
  struct slice last = {0};
  size_t tokens_n = 0;
  bool uses_clock = false, has_other_word = false;
  const char *rest = column->default_sql;
  for (struct slice token = sql_take_token(&rest); token.n > 0; token = sql_take_token(&rest)) {
    if (slice_is(token, "(") || slice_is(token, ")")) continue;
    last = token;
    tokens_n++;
    if (sql_is_one_of(token, CLOCK_WORDS))
      uses_clock = true;
    else if (sql_is_word(token) && !sql_is_one_of(token, CONSTANT_WORDS))
      has_other_word = true;
  }
  if (tokens_n == 0 || (tokens_n == 1 && slice_is_caseless(last, "NULL"))) return;
  if (tokens_n == 1 && (slice_is_caseless(last, "TRUE") || slice_is_caseless(last, "FALSE")))
    column->is_declared_boolean = true;

  column->default_kind = DEFAULT_FORMULA;
  if (slice_is(last, column->default_sql) && sql_is_word(last) && !sql_is_one_of(last, LITERALS)) {
    /* A lone name is a string, as in DEFAULT "open". */
    struct bytes string = {0};
    char *text = sql_unquote(last);
    sql_append(&string, "%Q", text);
    column->default_value = evaluate(db, column, bytes_text(&string));
    free(text);
    bytes_close(&string);
  } else if (uses_clock && !has_other_word) {
    if (is_now(db, column)) column->default_kind = DEFAULT_NOW;
  } else if (!has_other_word) {
    column->default_value = evaluate(db, column, column->default_sql);
  }
  if (column->default_value != NULL) column->default_kind = DEFAULT_CONSTANT;
}

void evaluate_defaults(struct catalog *catalog, struct sql_table *table) {
  FOR_EACH_COLUMN (column, table) evaluate_default(catalog->db, column);
}
