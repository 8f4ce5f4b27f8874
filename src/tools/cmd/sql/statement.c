#include "cmd/sql/statement.h"

#include "cmd/export/export_plan.h"
#include "cmd/sql/functions.h"
#include "cmd/sql/slips.h"
#include "cmd/sqlite/sql_tokens.h"
#include "store/command.h"

/* ---- Parameters ---- */

/* Returns the value of the first --param with this name, or NULL. */
static const char *find_value(const struct sql_statement *statement, struct slice name) {
  for (size_t i = 0; i < statement->parameters->n; i++) {
    const char *given = statement->parameters->at[i];
    if (slice_equal((struct slice){given, strcspn(given, "=")}, name)) return given + name.n + 1;
  }
  return NULL;
}

/* Takes the value as JSON if it is that, and otherwise as text. Returns false for a number that would change.
 */
static bool bind_value(sqlite3_stmt *query, int at, struct slice value) {
  static const uint8_t seed[JSON_SEED_BYTES];
  const bool is_json = json_trim(value).n == value.n && json_check(value, seed, &(struct json_error){0});
  const enum json_type type = is_json ? json_type(value) : JSON_STRING;
  struct bytes buffer = {0};
  int64_t integer = type == JSON_TRUE;
  bool is_exact = true;
  if (type == JSON_NULL) {
    sqlite.bind_null(query, at);
  } else if (type == JSON_TRUE || type == JSON_FALSE ||
             (type == JSON_NUMBER && export_read_integer(value, &integer))) {
    sqlite.bind_int64(query, at, integer);
  } else if (type == JSON_NUMBER) {
    is_exact = export_fits_double(value, &buffer);
    sqlite.bind_double(query, at, export_read_double(value, &buffer));
  } else {
    if (is_json && type == JSON_STRING)
      json_decode(value, &buffer);
    else
      bytes_append_slice(&buffer, value);
    sqlite.bind_text(query, at, bytes_text(&buffer), (int)buffer.n, SQLITE_TRANSIENT);
  }
  bytes_close(&buffer);
  return is_exact;
}

bool statement_bind(const struct sql_statement *statement, sqlite3_stmt *query) {
  struct client *client = statement->client;
  const int parameters_n = sqlite.bind_parameter_count(query);
  for (int at = 1; at <= parameters_n; at++) {
    const char *name = sqlite.bind_parameter_name(query, at);
    if (name == NULL || name[0] != ':')
      return client_fail(client, "write each parameter as :NAME, and give it as --param NAME=VALUE");
    const char *value = find_value(statement, slice_of(++name));
    if (value == NULL) return client_fail(client, ":%s has no value. Add --param %s=VALUE", name, name);
    if (!bind_value(query, at, slice_of(value)))
      return client_fail(client, "SQLite would round the number of :%s. For text, write --param '%s=\"%s\"'",
                         name, name, value);
  }
  if ((size_t)parameters_n == statement->parameters->n) return true;
  return client_fail(client, "a --param is given twice, or the statement lacks its :NAME");
}

struct sql_constant statement_read_constant(const struct sql_statement *statement, bool is_parameter,
                                            struct slice token) {
  const char *value = is_parameter ? find_value(statement, token) : NULL;
  const struct slice text = value != NULL ? slice_of(value) : token;
  if (text.n >= 2 && text.at[0] == (value != NULL ? '"' : '\''))
    return (struct sql_constant){{text.at + 1, text.n - 2}, false};
  if (text.n == 0) return (struct sql_constant){text, false};
  if (value != NULL)
    return (struct sql_constant){text, json_check_syntax(text) && json_type(text) == JSON_NUMBER};
  const bool is_number = text.at[0] >= '0' && text.at[0] <= '9';
  return (struct sql_constant){is_number ? text : slice_of(""), is_number};
}

/* ---- Words ---- */

bool statement_has_word(const struct sql_statement *statement, struct slice word) {
  for (size_t i = 0; i < statement->words.n; i++)
    if (slice_is_caseless(word, statement->words.at[i])) return true;
  return false;
}

bool statement_has_exact_word(const struct sql_statement *statement, struct slice word) {
  for (size_t i = 0; i < statement->words.n; i++)
    if (slice_is(word, statement->words.at[i])) return true;
  return false;
}

bool statement_has_use(const struct sql_statement *statement, struct slice name, enum sql_use_kind kind) {
  for (size_t i = 0; i < statement->uses.n; i++)
    if (statement->uses.at[i].kind == kind && slice_is_caseless(name, statement->uses.at[i].name))
      return true;
  return false;
}

static void add_word(struct sql_statement *statement, struct slice token) {
  char *word = sql_unquote(token);
  *ARRAY_PUSH(statement->words) = word;
  /* SQLite reserves the names sqlite_..., so such a table gets an underscore in front. */
  if (strncasecmp(word, "_sqlite_", strlen("_sqlite_")) == 0) word++;
  if (collection_name_is_valid(slice_of(word)))
    bytes_printf(&statement->collections, "%s%s", statement->collections.n > 0 ? "," : "", word);
}

/* ---- The scan ---- */

/* SQLite takes a type that it does not know for NUMERIC, which makes 2026 of a date, and 1 of 1.0. */
static bool check_cast(struct client *client, struct slice type) {
  const char *remedy = NULL;
  if (SQL_ONE_OF(type, "numeric", "decimal")) remedy = "CAST(x AS REAL), or round(x, 2)";
  if (SQL_ONE_OF(type, "date", "time", "datetime", "timestamp", "timestamptz", "interval"))
    remedy = "date(x), time(x) or datetime(x, '+1 day')";
  if (SQL_ONE_OF(type, "boolean", "bool", "uuid", "json", "jsonb", "string"))
    remedy = "the value without CAST";
  return remedy == NULL ||
         client_fail(client, "SQLite has no type %.*s, and would give wrong values. Write %s", (int)type.n,
                     type.at, remedy);
}

/* Returns true for a literal or a parameter that is a time. */
static bool is_time(const struct sql_statement *statement, struct slice previous, struct slice token) {
  if (slice_is_caseless(previous, "AS")) return false;
  const struct slice text = statement_read_constant(statement, slice_is(previous, ":"), token).text;
  return sql_is_time(text) || SQL_ONE_OF(token, "CURRENT_DATE", "CURRENT_TIMESTAMP");
}

/* A column's collation does not reach max(column), nor the times in a field without a schema. But one on the
 * other side of the comparison decides it too. */
static void collate_times(struct sql_statement *statement) {
  ARRAY_OF(bool) gives_time = {0}; /* for each open parenthesis */
  const char *rest = statement->text, *copied = rest;
  for (struct slice previous = {0}, token; (token = sql_take_token(&rest)).n > 0; previous = token) {
    bytes_append(&statement->collated, copied, (size_t)(rest - copied));
    copied = rest;
    if (slice_is(token, "(")) *ARRAY_PUSH(gives_time) = SQL_ONE_OF(previous, "date", "datetime");
    const bool ends_call = slice_is(token, ")") && gives_time.n > 0 && gives_time.at[--gives_time.n];
    if (ends_call || is_time(statement, previous, token))
      bytes_append_string(&statement->collated, " COLLATE " SQL_TIME_COLLATION " ");
  }
  ARRAY_CLOSE(gives_time);
}

bool statement_scan(struct sql_statement *statement) {
  struct client *client = statement->client;
  const char *rest = statement->text;
  struct slice before = {0}, previous = sql_take_token(&rest);
  /* The authorizer of sql.c guards the rest, but is not asked about VACUUM. */
  if (!SQL_ONE_OF(previous, "SELECT", "WITH", "VALUES", "EXPLAIN"))
    return client_fail(
        client,
        "this command only reads, so the statement must begin with SELECT or WITH, and not with '%.*s'",
        (int)smaller_of(previous.n, 40), previous.at);

  bool has_using = false;
  for (struct slice token; (token = sql_take_token(&rest)).n > 0; before = previous, previous = token) {
    if (slice_is(previous, ";") && !slice_is(token, ";"))
      return client_fail(client, "a second statement follows the semicolon. Run each one by itself");
    if (slice_is_caseless(before, "AS") && SQL_ONE_OF(token, ")", "(") && !check_cast(client, previous))
      return false;

    /* In some places, SQLite also takes a name in single quotes. */
    has_using |= slice_is_caseless(token, "USING");
    if (sql_is_word(token) || (token.at[0] == '\'' && (has_using || SQL_ONE_OF(previous, "FROM", "JOIN"))))
      add_word(statement, token);
    statement->divides |= slice_is(token, "/");
    statement->quotes_boolean |=
        SQL_ONE_OF(previous, "=", ">") && SQL_ONE_OF(token, "'true'", "'false'", "'t'", "'f'");
  }
  collate_times(statement);
  return slips_find(statement);
}

void statement_close(struct sql_statement *statement) {
  for (size_t i = 0; i < statement->words.n; i++) free(statement->words.at[i]);
  ARRAY_CLOSE(statement->words);
  for (size_t i = 0; i < statement->uses.n; i++) free(statement->uses.at[i].name);
  ARRAY_CLOSE(statement->uses);
  bytes_close(&statement->collections);
  bytes_close(&statement->collated);
}
