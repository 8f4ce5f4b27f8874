/* Says how a dump of SQL statements gets into Coracle: its own database loads it, and that is imported. */
#include "cmd/import/command.h"

#include "base/shell_word.h"
#include "csv/sql_dump.h"

#include <unistd.h>

/* Appends the file for a shell. A name must not look like an option. */
static void append_file(struct slice name, struct bytes *out) {
  if (name.n > 0 && *name.at == '-') bytes_append_string(out, "./");
  shell_word_append(out, name);
}

/* Names a database beside the dump. An existing one would get the dump's tables, so none is chosen. */
static void name_database(const char *dump, struct bytes *name) {
  import_stem(dump, name);
  const size_t stem_n = name->n;
  bytes_append_string(name, ".db");
  for (unsigned number = 2; access(bytes_text(name), F_OK) == 0; number++) {
    name->n = stem_n;
    bytes_printf(name, "-%u.db", number);
  }
}

static void advise_sqlite(const struct import *import, const char *dump, struct bytes *out) {
  struct bytes database = {0};
  name_database(dump, &database);
  bytes_append_string(out, "Load it into a SQLite database, and import that:\n  sqlite3 -bail ");
  append_file(slice_of_bytes(&database), out);
  bytes_append_string(out, " <");
  append_file(slice_of(dump), out);
  bytes_append_string(out, "\n  coracle import ");
  append_file(slice_of_bytes(&database), out);
  import_append_connection(&import->options, out);
  bytes_close(&database);
}

static void advise_postgresql(const struct import *import, const char *dump, struct bytes *out) {
  bytes_append_string(out, "Load it into a new PostgreSQL database, and move that:\n"
                           "  createdb dump && psql -Xq -v ON_ERROR_STOP=1 dump <");
  append_file(slice_of(dump), out);
  bytes_append_string(out, "\n  psql -Xf /usr/share/coracle/from-postgres.sql dump >dump.backup && "
                           "coracle restore dump.backup");
  import_append_connection(&import->options, out);
  bytes_append_string(out, "\nAfter 'make install', the script is in /usr/local/share/coracle.");
}

bool import_advise_on_sql_dump(const struct import *import, struct bytes *out) {
  const struct import_source *source = &import->source;
  if (source->form != IMPORT_CSV || import->options.csv.header > 0) return false;
  const enum sql_dump kind = sql_dump_recognise(slice_of_bytes(&source->text));
  if (kind == SQL_DUMP_NONE) return false;
  const char *dump = source->is_file ? source->name : "dump.sql";
  bytes_append_string(out, "this is a dump of SQL statements, not CSV. ");
  if (!source->is_file) bytes_printf(out, "Save it as %s. ", dump);
  if (kind == SQL_DUMP_SQLITE)
    advise_sqlite(import, dump, out);
  else if (kind == SQL_DUMP_POSTGRESQL)
    advise_postgresql(import, dump, out);
  else
    bytes_append_string(out,
                        "Load it into MySQL or MariaDB, and export each table as JSON. The manual's page "
                        "\"Import and export\" has the commands.");
  return true;
}
