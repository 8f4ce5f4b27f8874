/* Says how a dump of SQL statements gets into Coracle: its own database loads it, and that is imported. The
 * commands are joined by &&, since a load that fails leaves a database with only some of the rows. */
#include "cmd/import/command.h"

#include "base/shell_word.h"
#include "csv/sql_dump.h"

#include <unistd.h>

enum { ROLES_MAX = 32, NAME_BYTES_MAX = 63 /* in PostgreSQL */ };

/* Appends the file for a shell. A name must not look like an option. */
static void append_file(struct slice name, struct bytes *out) {
  if (name.n > 0 && *name.at == '-') bytes_append_string(out, "./");
  shell_word_append(out, name);
}

/* Appends the name of a new file beside the dump, for a shell. The commands must not change an existing one.
 */
static void name_new_file(const char *dump, const char *extension, struct bytes *word) {
  struct bytes name = {0};
  import_stem(dump, &name);
  const size_t stem_n = name.n;
  bytes_append_string(&name, extension);
  for (unsigned number = 2; access(bytes_text(&name), F_OK) == 0 || strcmp(bytes_text(&name), dump) == 0;
       number++) {
    name.n = stem_n;
    bytes_printf(&name, "-%u%s", number, extension);
  }
  append_file(slice_of_bytes(&name), word);
  bytes_close(&name);
}

static void append_timezone(const struct import *import, const char *option, struct bytes *out) {
  if (import->options.csv.timezone == NULL) return;
  bytes_append_string(out, option);
  shell_word_append(out, slice_of(import->options.csv.timezone));
}

static void advise_sqlite(const struct import *import, const char *dump, struct bytes *out) {
  struct bytes database = {0};
  name_new_file(dump, ".db", &database);
  bytes_printf(out, "Load it into a SQLite database, and import that:\n  sqlite3 -bail %s <",
               bytes_text(&database));
  append_file(slice_of(dump), out);
  bytes_printf(out, " &&\n  coracle import %s", bytes_text(&database));
  append_timezone(import, " --timezone=", out);
  import_append_connection(&import->options, out);
  bytes_close(&database);
}

/* ---- PostgreSQL ---- */

/* The statements of pg_dump that decide how its file must be loaded. All zero: none. */
struct postgresql_dump {
  struct bytes role_commands; /* owned; a line for each role that the dump needs */
  size_t roles_n;
  struct bytes database; /* owned; the one that the dump creates */
  bool changes_server;   /* it drops databases, or creates roles or several databases */
  bool drops_tables;     /* which must exist then */
};

/* Takes the words off the front of the text, if it begins with them. */
static bool skip(struct slice *text, const char *words) {
  const size_t n = strlen(words);
  if (text->n < n || memcmp(text->at, words, n) != 0) return false;
  *text = (struct slice){text->at + n, text->n - n};
  return true;
}

/* Takes all up to the end of the words off the text, if it has them. */
static bool skip_past(struct slice *text, const char *words) {
  const char *at = memmem(text->at, text->n, words, strlen(words));
  if (at == NULL) return false;
  *text = (struct slice){at, text->n - (size_t)(at - text->at)};
  return skip(text, words);
}

/* Appends the name at the front of the text, without SQL's quotes. */
static void append_identifier(struct slice text, struct bytes *out) {
  const bool is_quoted = skip(&text, "\"");
  while (text.n > 0 && out->n < NAME_BYTES_MAX) {
    if (is_quoted ? skip(&text, "\"") && (text.n == 0 || *text.at != '"') : strchr(" ;,", *text.at) != NULL)
      return;
    bytes_append(out, text.at++, 1);
    text.n--;
  }
}

static void note_role(struct postgresql_dump *dump, struct slice text) {
  struct bytes name = {0}, command = {0};
  append_identifier(text, &name);
  struct slice role = slice_of_bytes(&name);
  bytes_append_string(&command, "\n  createuser --no-login -- ");
  shell_word_append(&command, role);
  bytes_append_string(&command, " 2>/dev/null");
  const bool is_built_in = role.n == 0 || slice_is(role, "PUBLIC") || skip(&role, "pg_");
  if (!is_built_in && dump->roles_n < ROLES_MAX &&
      strstr(bytes_text(&dump->role_commands), bytes_text(&command)) == NULL) {
    bytes_append_slice(&dump->role_commands, slice_of_bytes(&command));
    dump->roles_n++;
  }
  bytes_close(&name);
  bytes_close(&command);
}

static void note_statement(struct postgresql_dump *dump, struct slice line) {
  if (skip(&line, "ALTER DEFAULT PRIVILEGES FOR ROLE ")) {
    note_role(dump, line);
    if (skip_past(&line, " TO ") || skip_past(&line, " FROM ")) note_role(dump, line);
  } else if (skip(&line, "ALTER ")) {
    if (skip_past(&line, " OWNER TO ")) note_role(dump, line);
  } else if (skip(&line, "GRANT ") || skip(&line, "REVOKE ") || skip(&line, "CREATE POLICY ")) {
    if (skip_past(&line, " TO ") || skip_past(&line, " FROM ")) note_role(dump, line);
  } else if (skip(&line, "CREATE DATABASE ")) {
    if (dump->database.n > 0) dump->changes_server = true;
    if (dump->database.n == 0) append_identifier(line, &dump->database);
  } else if (skip(&line, "DROP DATABASE ") || skip(&line, "-- PostgreSQL database cluster dump")) {
    dump->changes_server = true;
  } else if (skip(&line, "DROP TABLE ") && !skip(&line, "IF EXISTS ")) {
    dump->drops_tables = true;
  }
}

/* pg_dump begins each statement on a new line. The lines behind COPY are rows. */
static void read_statements(struct slice text, struct postgresql_dump *dump) {
  bool is_in_rows = false;
  while (text.n > 0) {
    struct slice line = text;
    if (!skip_past(&text, "\n")) text.n = 0;
    line.n -= text.n;
    if (is_in_rows)
      is_in_rows = !skip(&line, "\\.");
    else if (skip(&line, "COPY "))
      is_in_rows = skip_past(&line, " FROM stdin;");
    else
      note_statement(dump, line);
  }
}

/* Appends the commands that load the file into the database "dump", or into the one that it creates. */
static void append_load(const struct postgresql_dump *dump, bool is_archive, const char *file,
                        struct bytes *out) {
  bytes_append_string(out, "Load it into a new PostgreSQL database, as a superuser, and move that:");
  bytes_append_slice(out, slice_of_bytes(&dump->role_commands));
  if (dump->database.n > 0) {
    bytes_printf(out, "\n  psql -Xq -v ON_ERROR_STOP=1 postgres <%s &&", file);
    return;
  }
  bytes_append_string(out, "\n  createdb dump &&");
  /* The first run creates the tables, which the second can then drop without an error. */
  if (dump->drops_tables) bytes_printf(out, " psql -Xq dump <%s 2>/dev/null &&", file);
  if (is_archive)
    bytes_printf(out, " pg_restore --no-owner --no-privileges --exit-on-error -d dump %s &&", file);
  else
    bytes_printf(out, " psql -Xq -v ON_ERROR_STOP=1 dump <%s &&", file);
}

static void advise_postgresql(const struct import *import, const char *name, bool is_archive,
                              struct bytes *out) {
  struct postgresql_dump dump = {0};
  struct bytes file = {0}, backup = {0};
  if (!is_archive) read_statements(slice_of_bytes(&import->source.text), &dump);
  append_file(slice_of(name), &file);
  name_new_file(name, ".backup", &backup);
  if (dump.changes_server)
    bytes_append_string(out, "It replaces or creates whole databases, so load it with psql only on a spare "
                             "PostgreSQL server. Then move one DATABASE:");
  else
    append_load(&dump, is_archive, bytes_text(&file), out);

  bytes_append_string(out, "\n  psql -Xf /usr/share/coracle/from-postgres.sql");
  append_timezone(import, " -v timezone=", out);
  if (dump.changes_server || dump.database.n == 0) {
    bytes_append_string(out, dump.changes_server ? " DATABASE" : " dump");
  } else {
    bytes_append_string(out, " --dbname=");
    shell_word_append(out, slice_of_bytes(&dump.database));
  }
  bytes_printf(out, " >%s && coracle restore %s", bytes_text(&backup), bytes_text(&backup));
  import_append_connection(&import->options, out);
  bytes_append_string(out, "\nIf the script asks for a time zone, repeat only the last line. "
                           "After 'make install', the script is in /usr/local/share/coracle.");
  bytes_close(&dump.role_commands);
  bytes_close(&dump.database);
  bytes_close(&file);
  bytes_close(&backup);
}

/* ---- Any dump ---- */

/* Windows PowerShell writes UTF-16, which no database loads. The signs of a dump are ASCII, so the low bytes
 * of the file's beginning show them. */
static bool is_dump_in_utf16(struct slice text) {
  enum { BYTES_TRIED = 64 * 1024 };
  struct bytes narrow = {0};
  if (!skip(&text, "\xFF\xFE")) return false;
  for (size_t i = 0; i < smaller_of(text.n, BYTES_TRIED); i += 2) bytes_append(&narrow, text.at + i, 1);
  const bool is_dump = sql_dump_recognise(slice_of_bytes(&narrow)) != SQL_DUMP_NONE;
  bytes_close(&narrow);
  return is_dump;
}

static void advise_conversion(const struct import *import, const char *dump, struct bytes *out) {
  struct bytes converted = {0};
  name_new_file(dump, ".sql", &converted);
  bytes_append_string(out, "Convert it to UTF-8 first:\n  iconv -f UTF-16 -t UTF-8 <");
  append_file(slice_of(dump), out);
  bytes_printf(out, " >%s &&\n  coracle import %s", bytes_text(&converted), bytes_text(&converted));
  append_timezone(import, " --timezone=", out);
  import_append_connection(&import->options, out);
  bytes_close(&converted);
}

bool import_advise_on_sql_dump(const struct import *import, struct bytes *out) {
  const struct import_source *source = &import->source;
  if (source->form != IMPORT_CSV || import->options.csv.header > 0) return false;
  const struct slice text = slice_of_bytes(&source->text);
  const enum sql_dump kind = sql_dump_recognise(text);
  const bool is_utf16 = is_dump_in_utf16(text), is_archive = kind == SQL_DUMP_POSTGRESQL_ARCHIVE;
  if (kind == SQL_DUMP_NONE && !is_utf16) return false;
  const char *dump = source->is_file ? source->name : "dump.sql";
  bytes_append_string(out, "this is a dump of SQL statements, not CSV. ");
  if (!is_utf16 && !is_archive && sql_dump_is_cut_off(text)) {
    bytes_append_string(out, "Its end is missing, so it may lack rows. Make the dump again.");
    return true;
  }
  if (!is_utf16 && !is_archive && kind != SQL_DUMP_MYSQL && sql_dump_lacks_tables(text)) {
    bytes_append_string(out, "It creates no tables, so no new database can load it. Make a dump that has the "
                             "schema too.");
    return true;
  }
  if (!source->is_file) bytes_printf(out, "Save it as %s. ", dump);
  if (is_utf16)
    advise_conversion(import, dump, out);
  else if (kind == SQL_DUMP_SQLITE)
    advise_sqlite(import, dump, out);
  else if (kind != SQL_DUMP_MYSQL)
    advise_postgresql(import, dump, is_archive, out);
  else
    bytes_append_string(out,
                        "Load it into MySQL or MariaDB, and export each table as JSON. The manual's page "
                        "\"Import and export\" has the commands.");
  return true;
}
