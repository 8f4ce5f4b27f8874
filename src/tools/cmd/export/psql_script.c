/* Writes the plan and its rows as a script for psql, in one transaction.
 *
 * psql acts on backslashes and :variables only outside quotes, and ends COPY at the line \. alone. So names
 * and defaults are quoted, and backslashes and ASCII's control characters are escaped everywhere.
 *
 * A database with the encoding SQL_ASCII refuses a Unicode escape beyond ASCII, but takes the character
 * itself. So the script has such escapes only for a terminal, and in the type json, which keeps its text. */
#include "base/utf8.h"
#include "cmd/export/export_plan.h"
#include "csv/sql_dump.h"
#include "disk/files.h"

#include <sodium.h>
#include <unistd.h>

enum { FLUSH_BYTES = 256 * 1024 };

/* numeric keeps all digits, so it also takes the numbers that would fit a double. */
static const char *const TYPES[] = {
    [COLUMN_TEXT] = "text",          [COLUMN_BOOLEAN] = "boolean", [COLUMN_INTEGER] = "bigint",
    [COLUMN_DOUBLE] = "numeric",     [COLUMN_DECIMAL] = "numeric", [COLUMN_TIME] = "timestamptz",
    [COLUMN_DATE] = "date",          [COLUMN_BLOB] = "bytea",      [COLUMN_JSON] = "jsonb",
    [COLUMN_UNPARSED_JSON] = "json",
};

struct script {
  struct export_plan *plan;
  int fd;
  bool is_terminal;
  int error; /* the errno of a failed write, or 0 */
  struct bytes out;
  struct bytes converted; /* holds the result of input_text() */
  uint64_t written_n;     /* rows */
};

static void flush(struct script *script) {
  if (script->error == 0) script->error = files_write_all(script->fd, script->out.data, script->out.n);
  script->out.n = 0;
}

/* ---- Names and values ---- */

/* Returns the first character of a valid text, and sets *n to its bytes. */
static uint32_t first_character(const char *at, size_t bytes, size_t *n) {
  *n = utf8_take(at, bytes, &(bool){false});
  return utf8_code_point(at, *n);
}

/* Appends "name" or 'string'. With escapes, these become U&"a\000ab" and E'a\u000ab'. */
static void append_quoted(struct script *script, char quote, struct slice text) {
  struct bytes *out = &script->out, inner = {0};
  bool has_escapes = false;
  for (size_t i = 0, n; i < text.n; i += n) {
    const uint32_t character = first_character(text.at + i, text.n - i, &n);
    const bool may_escape = character < 0x80 || script->is_terminal;
    if (character == '\\' || (may_escape && utf8_is_control(character))) {
      bytes_printf(&inner, "\\%s%04" PRIx32, quote == '"' ? "" : "u", character);
      has_escapes = true;
    } else {
      if (text.at[i] == quote) bytes_append(&inner, &quote, 1);
      bytes_append(&inner, text.at + i, n);
    }
  }
  if (has_escapes) bytes_append_string(out, quote == '"' ? "U&" : "E");
  bytes_printf(out, "%c%s%c", quote, bytes_text(&inner), quote);
  bytes_close(&inner);
}

static void append_name(struct script *script, const char *before, const struct bytes *name) {
  bytes_append_string(&script->out, before);
  append_quoted(script, '"', slice_of_bytes(name));
}

/* Appends the JSON with characters in place of their Unicode escapes, unless JSON demands the escape. */
static void append_unescaped_json(struct slice json, struct bytes *out) {
  struct bytes decoded = {0};
  const char *copied = json.at, *end = json.at + json.n;
  struct slice rest = json, string;
  while (json_next_string(&rest, &string, &(bool){false})) {
    decoded.n = 0;
    json_decode(string, &decoded);
    bytes_append(out, copied, (size_t)(string.at - copied));
    name_quote(slice_of_bytes(&decoded), out);
    copied = string.at + string.n;
  }
  bytes_append(out, copied, (size_t)(end - copied));
  bytes_close(&decoded);
}

/* Returns the text that the column's type reads as this value. */
static struct slice input_text(struct script *script, const struct export_field *column, struct slice json) {
  const struct slice text = export_value_text(column, json, &script->plan->scratch);
  struct bytes *converted = &script->converted;
  converted->n = 0;
  if (column->type == COLUMN_BLOB) {
    bytes_append_string(converted, "\\x");
    const size_t room = 2 * text.n + 1; /* with a NUL */
    sodium_bin2hex((char *)bytes_reserve(converted, room), room, (const uint8_t *)text.at, text.n);
    converted->n += room - 1;
  } else if ((column->type == COLUMN_TIME || column->type == COLUMN_DATE) &&
             memcmp(text.at, "0000", 4) == 0) {
    bytes_printf(converted, "0001%.*s BC", (int)text.n - 4, text.at + 4); /* PostgreSQL has no year 0 */
  } else if (column->type == COLUMN_JSON && memmem(text.at, text.n, "\\u", 2) != NULL) {
    append_unescaped_json(text, converted);
  }
  return converted->n > 0 ? slice_of_bytes(converted) : text;
}

/* Appends a value in COPY's text format. Its escapes stand for bytes of the server's encoding, so control
 * characters beyond ASCII are escaped only for a terminal. */
static void append_cell(struct script *script, struct slice text) {
  size_t plain = 0; /* the first byte that is not appended yet */
  for (size_t i = 0, n; i < text.n; i += n) {
    uint32_t character = (uint8_t)text.at[i];
    n = 1;
    if (character >= 0x80 && !script->is_terminal) continue;
    if (character >= 0x80) character = first_character(text.at + i, text.n - i, &n);
    if (character != '\\' && !utf8_is_control(character)) continue;
    bytes_append(&script->out, text.at + plain, i - plain);
    plain = i + n;
    if (character == '\\' || character == '\n')
      bytes_append_string(&script->out, character == '\n' ? "\\n" : "\\\\");
    else
      for (size_t j = i; j < plain; j++) bytes_printf(&script->out, "\\%03o", (uint8_t)text.at[j]);
  }
  bytes_append(&script->out, text.at + plain, text.n - plain);
}

/* ---- Statements ---- */

static void create_table(struct script *script, const struct export_table *table) {
  append_name(script, "\nCREATE TABLE ", &table->sql_name);
  for (size_t i = 0; i < table->columns.n; i++) {
    const struct export_field *column = table->columns.at[i];
    append_name(script, i == 0 ? " (\n  " : ",\n  ", &column->sql_name);
    bytes_printf(&script->out, " %s%s", TYPES[column->type], column->is_not_null ? " NOT NULL" : "");
    if (column->defaults_to_now) {
      bytes_append_string(&script->out, " DEFAULT now()");
    } else if (column->default_json.n > 0) {
      bytes_append_string(&script->out, " DEFAULT ");
      append_quoted(script, '\'', input_text(script, column, slice_of_bytes(&column->default_json)));
    }
  }
  if (table->id_alias.n > 0) {
    append_name(script, ",\n  ", &table->id_alias);
    bytes_printf(&script->out, " %s GENERATED ALWAYS AS (\"id\") STORED", TYPES[table->id->type]);
  }
  bytes_append_string(&script->out, "\n);\n");
}

static void copy_rows(struct script *script, struct export_table *table) {
  struct export_rows rows;
  append_name(script, "\nCOPY ", &table->sql_name);
  bytes_append_string(&script->out, " FROM stdin;\n");
  for (export_rows_open(&rows, script->plan, table); script->error == 0 && export_rows_next(&rows);) {
    for (size_t i = 0; i < table->columns.n; i++) {
      if (rows.values[i].at == NULL)
        bytes_append_string(&script->out, "\\N");
      else
        append_cell(script, input_text(script, table->columns.at[i], rows.values[i]));
      bytes_append(&script->out, i + 1 < table->columns.n ? "\t" : "\n", 1);
    }
    export_see_changes(&rows);
    script->written_n++;
    if (script->out.n < FLUSH_BYTES) continue;
    flush(script);
    if (!script->is_terminal) progress_show(&script->plan->progress, script->written_n, script->plan->rows_n);
  }
  export_rows_close(&rows);
  bytes_append_string(&script->out, "\\.\n");
}

static void create_keys(struct script *script, const struct export_table *table) {
  append_name(script, "\nALTER TABLE ", &table->sql_name);
  append_name(script, " ADD PRIMARY KEY (", &table->id->sql_name);
  bytes_append_string(&script->out, ")");
  if (table->id_alias.n > 0) {
    append_name(script, ",\n  ADD UNIQUE (", &table->id_alias);
    bytes_append_string(&script->out, ")");
  }
  if (table->is_serial) {
    append_name(script, ",\n  ALTER ", &table->id->sql_name);
    bytes_printf(&script->out, " ADD GENERATED BY DEFAULT AS IDENTITY (START WITH %" PRIu64 ")",
                 table->last_id + 1);
  }
  bytes_append_string(&script->out, ";\n");
  for (size_t i = 0; i < table->indexes.n; i++) {
    const struct export_index *index = &table->indexes.at[i];
    append_name(script, index->is_unique ? "CREATE UNIQUE INDEX ON " : "CREATE INDEX ON ", &table->sql_name);
    for (size_t j = 0; j < index->columns_n; j++) {
      /* With the collation C, lower() folds only ASCII letters, as unique=ascii does. */
      const bool is_folded = index->is_caseless && index->columns[j]->type == COLUMN_TEXT;
      bytes_append_string(&script->out, j == 0 ? " (" : ", ");
      append_name(script, is_folded ? "lower(" : "", &index->columns[j]->sql_name);
      if (is_folded) bytes_append_string(&script->out, " COLLATE \"C\")");
    }
    bytes_append_string(&script->out, ");\n");
  }
}

static void create_references(struct script *script, const struct export_table *table) {
  for (size_t i = 0; i < table->columns.n; i++) {
    const struct export_field *column = table->columns.at[i];
    if (column->parent == NULL) continue;
    append_name(script, "ALTER TABLE ", &table->sql_name);
    append_name(script, " ADD FOREIGN KEY (", &column->sql_name);
    append_name(script, ") REFERENCES ", &column->parent->sql_name);
    append_name(script, " (", &column->parent->id->sql_name);
    bytes_append_string(&script->out, ")");
    export_append_reference_rules(column, &script->out);
    bytes_append_string(&script->out, ";\n");
  }
}

bool export_write_script(struct export_plan *plan, int fd) {
  struct script script = {.plan = plan, .fd = fd, .is_terminal = isatty(fd)};
  bytes_printf(&script.out,
               "%s%" PRIu64 ". Run it with psql.\n"
               "\\set ON_ERROR_STOP on\n"
               "SET client_encoding = 'UTF8';\n"
               "BEGIN;\n",
               SQL_DUMP_CORACLE_MARK, plan->revision);

  /* A role or a hosted server may limit the time of a load. Not every version has each of these settings.
   * \gset keeps psql from printing the result. */
  bytes_append_string(&script.out,
                      "SET LOCAL statement_timeout = 0;\n"
                      "SELECT count(set_config(name, '0', true)) AS lifted_timeouts FROM pg_settings\n"
                      "  WHERE name IN ('lock_timeout', 'idle_in_transaction_session_timeout', "
                      "'transaction_timeout') \\gset\n");

  /* PostgreSQL names keys, indexes and sequences itself, so they come when all tables have their names. */
  for (size_t i = 0; i < plan->tables.n; i++) create_table(&script, plan->tables.at[i]);
  for (size_t i = 0; i < plan->tables.n; i++) copy_rows(&script, plan->tables.at[i]);
  for (size_t i = 0; i < plan->tables.n; i++) create_keys(&script, plan->tables.at[i]);
  bytes_append_string(&script.out, "\n");
  for (size_t i = 0; i < plan->tables.n; i++) create_references(&script, plan->tables.at[i]);
  /* Without the commit, psql keeps nothing of a script that lacks rows. */
  if (plan->spool.error == 0) bytes_append_string(&script.out, "COMMIT;\n");
  flush(&script);
  bytes_close(&script.out);
  bytes_close(&script.converted);
  return script.error == 0 ||
         client_fail(plan->client, "cannot write the script: %s", strerror(script.error));
}
