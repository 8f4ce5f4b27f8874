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

/* A dump from a pipe has no file yet, but the user is told to save it under that name. */
static bool is_name_taken(const char *name, const char *dump) {
  return access(name, F_OK) == 0 || strcmp(name, dump) == 0;
}

/* Appends the name of a new file beside the dump, for a shell. The commands must not change an existing one.
 */
static void name_new_file(const char *dump, const char *extension, struct bytes *word) {
  struct bytes name = {0};
  import_stem(dump, &name);
  const size_t stem_n = name.n;
  bytes_append_string(&name, extension);
  for (unsigned number = 2; is_name_taken(bytes_text(&name), dump); number++) {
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

static bool begins_with(struct slice text, const char *words) {
  const size_t n = strlen(words);
  return text.n >= n && memcmp(text.at, words, n) == 0;
}

static bool contains(struct slice text, const char *words) {
  return memmem(text.at, text.n, words, strlen(words)) != NULL;
}

/* Returns the text behind the first occurrence of the words. It is empty if they do not occur. */
static struct slice behind(struct slice text, const char *words) {
  const char *at = memmem(text.at, text.n, words, strlen(words));
  const size_t skipped_n = at != NULL ? (size_t)(at - text.at) + strlen(words) : text.n;
  return (struct slice){text.at + skipped_n, text.n - skipped_n};
}

/* Likewise, but passes over quoted names, which may have any words. */
static struct slice behind_unquoted(struct slice text, const char *words) {
  bool is_quoted = false;
  for (; text.n > 0; text.at++, text.n--) {
    if (!is_quoted && begins_with(text, words)) return behind(text, words);
    if (*text.at == '"') is_quoted = !is_quoted;
  }
  return text;
}

/* Appends the name at the front of the text, without SQL's quotes. */
static void append_identifier(struct slice text, struct bytes *out) {
  const bool is_quoted = begins_with(text, "\"");
  for (size_t i = is_quoted ? 1 : 0; i < text.n && out->n < NAME_BYTES_MAX; i++) {
    /* A plain name ends before the next word, list item or statement. */
    if (!is_quoted && strchr(" ;,", text.at[i]) != NULL) return;

    /* A quoted name ends at its closing quote. Two quotes stand for one that belongs to the name. */
    if (is_quoted && text.at[i] == '"') {
      const bool is_doubled = i + 1 < text.n && text.at[i + 1] == '"';
      if (!is_doubled) return;
      i++;
    }
    bytes_append(out, &text.at[i], 1);
  }
}

/* A dump does not create the roles that it names, and its load stops at a missing one. So this adds a command
 * that creates the role at the front of the text. The command may fail, since the role may exist. */
static void note_role(struct postgresql_dump *dump, struct slice text) {
  struct bytes name = {0}, command = {0};
  append_identifier(text, &name);
  const struct slice role = slice_of_bytes(&name);
  bytes_append_string(&command, "\n  createuser --no-login -- ");
  shell_word_append(&command, role);
  bytes_append_string(&command, " 2>/dev/null");

  const bool is_built_in = slice_is(role, "PUBLIC") || begins_with(role, "pg_");
  const bool is_noted = strstr(bytes_text(&dump->role_commands), bytes_text(&command)) != NULL;
  if (role.n > 0 && !is_built_in && !is_noted && dump->roles_n < ROLES_MAX) {
    bytes_append_slice(&dump->role_commands, slice_of_bytes(&command));
    dump->roles_n++;
  }
  bytes_close(&name);
  bytes_close(&command);
}

/* Notes the role that a right is granted to, or revoked from. pg_dump writes one statement for each. */
static void note_grantee(struct postgresql_dump *dump, struct slice text) {
  const struct slice granted = behind_unquoted(text, " TO ");
  note_role(dump, granted.n > 0 ? granted : behind_unquoted(text, " FROM "));
}

/* A policy lists all its roles, or none if it is for everybody. Its conditions follow in parentheses, and may
 * have any text, so the list ends before them. */
static void note_roles_of_policy(struct postgresql_dump *dump, struct slice line) {
  const struct slice conditions = behind_unquoted(line, "(");
  for (struct slice rest = behind_unquoted(line, " TO "); rest.n > conditions.n;
       rest = behind_unquoted(rest, ", "))
    note_role(dump, rest);
}

/* Notes the roles that a statement needs. */
static void note_roles(struct postgresql_dump *dump, struct slice line) {
  if (begins_with(line, "ALTER DEFAULT PRIVILEGES FOR ROLE ")) {
    /* This names two: the owner of future objects, and the role that gets or loses rights on them. */
    const struct slice rest = behind(line, " FOR ROLE ");
    note_role(dump, rest);
    note_grantee(dump, rest);
  } else if (begins_with(line, "ALTER ")) {
    /* Any other ALTER names a role only if it sets an owner. */
    note_role(dump, behind_unquoted(line, " OWNER TO "));
  } else if (begins_with(line, "GRANT ") || begins_with(line, "REVOKE ")) {
    note_grantee(dump, line);
  } else if (begins_with(line, "CREATE POLICY ")) {
    note_roles_of_policy(dump, line);
  }
}

/* Notes what the line tells about the options with which the dump was made. */
static void note_options(struct postgresql_dump *dump, struct slice line) {
  /* pg_dump --create: the dump makes its own database. A second one means a dump of a whole server. */
  if (begins_with(line, "CREATE DATABASE ")) {
    if (dump->database.n == 0)
      append_identifier(behind(line, "CREATE DATABASE "), &dump->database);
    else
      dump->changes_server = true;
  }

  /* pg_dump --create --clean, and pg_dumpall: the load could destroy or change what a server has already. */
  if (begins_with(line, "DROP DATABASE ") || begins_with(line, "-- PostgreSQL database cluster dump"))
    dump->changes_server = true;

  /* pg_dump --clean: without --if-exists, these statements fail in a new database. */
  if (begins_with(line, "DROP TABLE ") && !begins_with(line, "DROP TABLE IF EXISTS "))
    dump->drops_tables = true;
}

/* pg_dump begins each statement on a new line. */
static void read_statements(struct slice text, struct postgresql_dump *dump) {
  bool is_in_rows = false;
  while (text.n > 0) {
    const struct slice rest = behind(text, "\n");
    const struct slice line = {text.at, text.n - rest.n};
    text = rest;

    /* Rows follow COPY, up to a line with a backslash and a dot. Their text may look like statements. */
    if (is_in_rows) {
      is_in_rows = !begins_with(line, "\\.");
    } else if (begins_with(line, "COPY ")) {
      is_in_rows = contains(behind(line, "COPY "), " FROM stdin;");
    } else {
      note_roles(dump, line);
      note_options(dump, line);
    }
  }
}

/* An archive is loaded without its owners and rights, so only its policies need roles. It is binary, but its
 * table of contents has each statement as text, behind a length whose last byte is zero. */
static void read_policies_of_archive(struct slice archive, struct postgresql_dump *dump) {
  static const char mark[] = "\0CREATE POLICY ";
  for (;;) {
    const char *found = memmem(archive.at, archive.n, mark, sizeof mark - 1);
    if (found == NULL) return;

    const struct slice statement = {found + 1, archive.n - (size_t)(found + 1 - archive.at)};
    archive = behind(statement, "\n");
    note_roles_of_policy(dump, (struct slice){statement.at, statement.n - archive.n});
  }
}

/* Appends the commands that load the file into the database "dump", or into the one that it creates. */
static void append_load(const struct postgresql_dump *dump, bool is_archive, const char *file,
                        struct bytes *out) {
  bytes_append_string(out, "Load it into a new PostgreSQL database, as a superuser, and move that:");
  bytes_append_slice(out, slice_of_bytes(&dump->role_commands));

  /* Such a dump switches to its own database. psql only needs an existing one to connect to. */
  if (dump->database.n > 0) {
    bytes_printf(out, "\n  psql -Xq -v ON_ERROR_STOP=1 postgres <%s &&", file);
    return;
  }

  bytes_append_string(out, "\n  createdb dump &&");
  /* The first run creates the tables, which the second can then drop without an error. */
  if (dump->drops_tables) bytes_printf(out, " psql -Xq dump <%s 2>/dev/null &&", file);

  /* psql cannot read an archive. */
  if (is_archive)
    bytes_printf(out, " pg_restore --no-owner --no-privileges --exit-on-error -d dump %s &&", file);
  else
    bytes_printf(out, " psql -Xq -v ON_ERROR_STOP=1 dump <%s &&", file);
}

static void advise_postgresql(const struct import *import, const char *name, bool is_archive,
                              struct bytes *out) {
  struct postgresql_dump dump = {0};
  struct bytes file = {0}, backup = {0};
  const struct slice text = slice_of_bytes(&import->source.text);
  if (is_archive)
    read_policies_of_archive(text, &dump);
  else
    read_statements(text, &dump);
  append_file(slice_of(name), &file);
  name_new_file(name, ".backup", &backup);

  /* No command is printed for a load that could harm the user's server. */
  if (dump.changes_server)
    bytes_append_string(out, "It replaces or creates whole databases, so load it with psql only on a spare "
                             "PostgreSQL server. Then move one DATABASE:");
  else
    append_load(&dump, is_archive, bytes_text(&file), out);

  /* The script turns a database into a backup of Coracle. */
  bytes_append_string(out, "\n  psql -Xf /usr/share/coracle/from-postgres.sql");
  append_timezone(import, " -v timezone=", out);
  if (dump.changes_server) {
    bytes_append_string(out, " DATABASE"); /* the user chooses one */
  } else if (dump.database.n == 0) {
    bytes_append_string(out, " dump"); /* append_load() has created it */
  } else {
    bytes_append_string(out, " --dbname="); /* the dump's own name might look like an option */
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

/* Windows PowerShell writes UTF-16, which no database loads. */
static void advise_conversion(const struct import *import, const char *dump, struct bytes *out) {
  struct bytes converted = {0};
  name_new_file(dump, ".sql", &converted);
  /* With a name that lacks the byte order, as UTF-16 does, iconv drops the mark. */
  const struct text_decoder *decoder = &import->source.file.decoder;
  struct slice encoding = slice_of(decoder->encoding);
  if (decoder->has_mark) encoding.n -= strlen("le");
  bytes_append_string(out, "Convert it to UTF-8 first:\n  iconv -f ");
  shell_word_append(out, encoding);
  bytes_append_string(out, " -t utf-8 <");
  append_file(slice_of(dump), out);
  bytes_printf(out, " >%s &&\n  coracle import %s", bytes_text(&converted), bytes_text(&converted));
  append_timezone(import, " --timezone=", out);
  import_append_connection(&import->options, out);
  bytes_close(&converted);
}

bool import_advise_on_sql_dump(const struct import *import, struct bytes *out) {
  const struct import_source *source = &import->source;
  if (!import_is_sql_dump(source)) return false;

  const struct slice text = slice_of_bytes(&source->text);
  const enum sql_dump kind = sql_dump_recognise(text);
  const bool is_archive = kind == SQL_DUMP_POSTGRESQL_ARCHIVE;
  bytes_append_string(out, "this is a dump of SQL statements, not CSV. ");

  /* Two kinds of dumps get no commands. The tests for them read statements, which they cannot find in a
   * binary archive. The first kind would load without an error, and lose rows in silence. */
  if (!is_archive && sql_dump_is_cut_off(text)) {
    bytes_append_string(out, "Its end is missing, so it may lack rows. Make the dump again.");
    return true;
  }

  /* The second kind has only rows, and the printed commands would load it into an empty database. For MySQL,
   * none are printed anyway. */
  if (!is_archive && kind != SQL_DUMP_MYSQL && sql_dump_lacks_tables(text)) {
    bytes_append_string(out, "It creates no tables, so no new database can load it. Make a dump that has the "
                             "schema too.");
    return true;
  }

  /* The commands need a file, which a dump from a pipe does not have. */
  const char *dump = source->is_file ? source->name : "dump.sql";
  if (!source->is_file) bytes_printf(out, "Save it as %s. ", dump);

  /* A dump in another encoding gets the advice for its database when the converted file is imported. MySQL's
   * tables are exported one by one, which the manual describes. */
  if (source->file.decoder.is_converted)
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
