/* Reads the declarations of tables and columns, and names their collections and fields. */
#include "cmd/sqlite/catalog.h"

#include "base/shell_word.h"
#include "base/utf8.h"
#include "cmd/sqlite/sql_tokens.h"
#include "cmd/sqlite/virtual_tables.h"

#include <strings.h>

/* ---- Looking up ---- */

struct sql_table *catalog_find_table(const struct catalog *catalog, const char *name) {
  FOR_EACH_TABLE (table, catalog)
    if (strcasecmp(table->name, name) == 0) return table;
  return NULL;
}

struct sql_column *catalog_find_column(const struct sql_table *table, const char *name) {
  if (table->id_alias != NULL && strcasecmp(name, table->id_alias) == 0) name = "id";
  FOR_EACH_COLUMN (column, table)
    if (strcasecmp(column->name, name) == 0) return column;
  return NULL;
}

bool column_type_has(const struct sql_column *column, const char *word) {
  return strcasestr(column->type, word) != NULL;
}

unsigned column_affinity(const struct sql_column *column) {
  if (column_type_has(column, "INT")) return SQL_INTEGER;
  if (column_type_has(column, "CHAR") || column_type_has(column, "CLOB") || column_type_has(column, "TEXT"))
    return SQL_TEXT;
  if (column_type_has(column, "BLOB") || column->type[0] == '\0' || strcasecmp(column->type, "ANY") == 0)
    return 0;
  return SQL_NUMBERS;
}

bool column_is_kept(const struct sql_column *column) {
  return column->request == REQUEST_TEXT || column->request == REQUEST_NUMBERS;
}

bool column_is_nullable(const struct sql_table *table, const struct sql_column *column) {
  const struct value_summary *seen = &column->seen;
  if (column == table->id) return false;
  if (!column->is_not_null || (seen->types & SQL_NULL)) return true;
  if (column->conversion.kind == CONVERT_JSON) return seen->has_json_null;
  if (column->conversion.kind == CONVERT_TIME && column->conversion.unit == UNIT_JULIAN_DAYS &&
      seen->numbers.has_zero)
    return true;
  return seen->has_empty_text &&
         (column->conversion.kind == CONVERT_DATE || column->conversion.kind == CONVERT_TIME);
}

/* ---- Names ---- */

static char *copy_of(const char *text) {
  return memory_strndup(text, strlen(text));
}

static bool fits_collection(struct slice character) {
  return slice_is(character, ".") || collection_name_is_valid(character);
}

static bool fits_field(struct slice character) {
  return !slice_is(character, ".") && !slice_is(character, ",");
}

/* Returns a copy with an underscore for each character that does not fit. */
static char *replace_forbidden(const char *name, bool (*fits)(struct slice character)) {
  struct bytes out = {0};
  for (size_t at = 0, n = strlen(name); at < n;) {
    bool is_valid;
    const struct slice character = {name + at, utf8_take(name + at, n - at, &is_valid)};
    bytes_append_slice(&out, is_valid && fits(character) ? character : slice_of("_"));
    at += character.n;
  }
  return bytes_text(&out);
}

char *collection_of_table(const char *name) {
  return replace_forbidden(name, fits_collection);
}

char *field_of_column(const char *name) {
  return replace_forbidden(name, fits_field);
}

static void name_collection(struct catalog *catalog, struct sql_table *table) {
  table->collection = collection_of_table(table->name);
  if (!collection_name_is_valid(slice_of(table->collection)))
    database_fail(
        catalog->db,
        "a collection cannot be named \"%s\". Rename that table, or choose the others with --tables",
        table->name);
  for (const struct sql_table *other = catalog->tables.at; other < table; other++)
    if (strcmp(other->collection, table->collection) == 0)
      database_fail(catalog->db,
                    "the tables \"%s\" and \"%s\" would both become %s. Rename one, or choose with --tables",
                    other->name, table->name, table->collection);
  if (strcmp(table->name, table->collection) != 0)
    notes_add(&catalog->notes, NOTE_RENAMED, NULL, "\"%s\" to %s", table->name, table->collection);
}

void name_fields(struct catalog *catalog, struct sql_table *table) {
  FOR_EACH_COLUMN (column, table) {
    if (column == table->id)
      column->field = copy_of("id");
    else
      column->field = field_of_column(strcmp(column->name, "id") == 0 ? "id_" : column->name);
    if (column != table->id && strcmp(column->name, column->field) != 0)
      notes_add(&catalog->notes, NOTE_RENAMED, table->collection, "\"%s\" to %s", column->name,
                column->field);
    for (const struct sql_column *other = table->columns.at; other < column; other++)
      if (strcmp(other->field, column->field) == 0)
        database_fail(catalog->db, "the columns \"%s\" and \"%s\" would both become %s. Rename one",
                      other->name, column->name, column->field);
    bytes_append_string(&column->prefix, ",");
    name_quote(slice_of(column->field), &column->prefix);
    bytes_append_string(&column->prefix, ":");
  }
}

/* ---- One table ---- */

static struct sql_table *add_table(struct catalog *catalog, const char *name) {
  struct sql_table *table = ARRAY_PUSH(catalog->tables);
  *table = (struct sql_table){.name = copy_of(name)};
  name_collection(catalog, table);
  return table;
}

static struct sql_column *add_column(const struct catalog *catalog, struct sql_table *table, const char *name,
                                     const char *type, const char *default_sql) {
  struct sql_column *column = ARRAY_PUSH(table->columns);
  *column = (struct sql_column){.name = copy_of(name),
                                .position = (int)table->columns.n - 1 + (table->id_alias != NULL),
                                .type = copy_of(type),
                                .default_sql = copy_of(default_sql),
                                .zone = &catalog->zones->common,
                                .conversion.zone = &catalog->zones->common.rules};
  return column;
}

/* Returns true if the column at this position of CREATE TABLE is defined as an export defines the key's old
 * name (cmd/sql_name.h). A further import must not make a field of it. */
static bool is_id_alias(const struct sql_table *table, const char *sql, size_t position) {
  static const char definition[] = " GENERATED ALWAYS AS (\"id\") VIRTUAL UNIQUE";
  const struct sql_column *id = catalog_find_column(table, "id");
  if (id == NULL || id->key_position == 0 || table->key_columns_n > 1 || table->id_alias != NULL)
    return false;

  while (*sql != '\0' && !slice_is(sql_take_token(&sql), "(")) continue;
  for (size_t i = 0; i < position; i++) sql_skip_item(&sql);
  const char *begin = sql;
  sql_skip_item(&sql);
  return memmem(begin, (size_t)(sql - begin), definition, strlen(definition)) != NULL;
}

static void read_columns(struct catalog *catalog, struct sql_table *table, const char *create_sql) {
  enum { NAME = 1, TYPE, NOT_NULL, DEFAULT, KEY_POSITION, GENERATED };
  enum { GENERATED_VIRTUAL = 2 };
  struct database *db = catalog->db;
  for (sqlite3_stmt *row = database_query(db, "PRAGMA table_xinfo(%Q)", table->name);
       database_next(db, &row);) {
    const bool is_virtual = sqlite.column_int64(row, GENERATED) == GENERATED_VIRTUAL;
    if (is_virtual && is_id_alias(table, create_sql, table->columns.n)) {
      table->id_alias = copy_of(database_text(row, NAME));
      continue;
    }

    struct sql_column *column = add_column(catalog, table, database_text(row, NAME), database_text(row, TYPE),
                                           database_text(row, DEFAULT));
    column->key_position = (int)sqlite.column_int64(row, KEY_POSITION);
    column->is_not_null = sqlite.column_int64(row, NOT_NULL) != 0;
    column->is_declared_boolean = column_type_has(column, "BOOL") || column_type_has(column, "tinyint(1)");
    column->is_declared_json = column_type_has(column, "JSON");
    column->is_declared_time = column_type_has(column, "DATETIME") || column_type_has(column, "TIMESTAMP");
    if (column->key_position > 0) table->key_columns_n++;
    table->has_computed_column |= is_virtual;
    if (sqlite.column_int64(row, GENERATED) != 0)
      notes_add(&catalog->notes, LEFT_FORMULAS, table->collection, "%s", column->name);
  }
  const char *sql = "SELECT \"from\" FROM pragma_foreign_key_list(%Q) GROUP BY id HAVING count(*) = 1";
  for (sqlite3_stmt *row = database_query(db, sql, table->name); database_next(db, &row);) {
    struct sql_column *column = catalog_find_column(table, database_text(row, 0));
    if (column != NULL) column->is_reference = true;
  }
}

/* Takes a CHECK's expression off the text, and marks the column in json_valid(). Returns true if the check
 * says no more than that, as in: json_valid(data) OR data IS NULL. */
static bool take_check(struct sql_table *table, const char **sql) {
  bool has_json_valid = false, has_more = false, is_argument = false;
  int depth = 0;
  do {
    const struct slice token = sql_take_token(sql);
    char *name = sql_unquote(token);
    struct sql_column *column = catalog_find_column(table, name);
    free(name);
    if (slice_is(token, "(")) {
      depth++;
    } else if (slice_is(token, ")") || token.n == 0) {
      depth--;
      is_argument = false;
    } else if (slice_is_caseless(token, "json_valid")) {
      has_json_valid = is_argument = true;
    } else if (column != NULL) {
      if (is_argument) column->is_declared_json = true;
    } else if (!slice_is_caseless(token, "OR") && !slice_is_caseless(token, "IS") &&
               !slice_is_caseless(token, "NULL")) {
      has_more = true;
    }
  } while (depth > 0);
  return has_json_valid && !has_more;
}

static bool mentions(const char *sql, const char *end, const struct sql_column *column) {
  bool is_found = false;
  while (sql < end && !is_found) {
    const struct slice token = sql_take_token(&sql);
    char *name = sql_unquote(token);
    is_found = sql_is_word(token) && strcasecmp(name, column->name) == 0;
    free(name);
  }
  return is_found;
}

/* Few checks have a name, so the plan lists each by its columns. */
static void read_checks(struct catalog *catalog, struct sql_table *table, const char *sql) {
  while (*sql != '\0') {
    if (!slice_is_caseless(sql_take_token(&sql), "CHECK")) continue;
    const char *begin = sql;
    if (take_check(table, &sql)) continue;
    struct bytes names = {0};
    FOR_EACH_COLUMN (column, table)
      if (mentions(begin, sql, column)) bytes_printf(&names, "%s%s", names.n > 0 ? "+" : "", column->name);
    notes_add(&catalog->notes, LEFT_CHECKS, table->collection, "%s",
              names.n > 0 ? bytes_text(&names) : "no column");
    bytes_close(&names);
  }
}

/* A column hides the rowid's name if it has the same one. Returns NULL if all are hidden. */
static const char *find_rowid(const struct sql_table *table) {
  static const char *const rowids[] = {"rowid", "_rowid_", "oid"};
  for (size_t i = 0; i < sizeof rowids / sizeof *rowids; i++)
    if (catalog_find_column(table, rowids[i]) == NULL) return rowids[i];
  return NULL;
}

static void read_table(struct catalog *catalog, const char *name, const char *sql, bool has_rowid) {
  struct database *db = catalog->db;
  struct sql_table *table = add_table(catalog, name);
  struct bytes source = {0};
  sql_append(&source, "\"%w\"", name);
  table->source = bytes_text(&source);
  table->storage = has_rowid ? STORED_BY_ROWID : STORED_BY_KEY;
  read_columns(catalog, table, sql);
  read_checks(catalog, table, sql);
  if (has_rowid) table->rowid = find_rowid(table);
  const char *triggers =
      "SELECT name FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = %Q COLLATE NOCASE";
  size_t triggers_n = 0;
  for (sqlite3_stmt *row = database_query(db, triggers, name); database_next(db, &row);) triggers_n++;
  if (triggers_n > 0)
    notes_add(&catalog->notes, LEFT_TRIGGERS, NULL, "%zu of %s", triggers_n, table->collection);
}

/* Makes an ordinary table of an FTS table with its own text. */
static void read_full_text(struct catalog *catalog, const char *name, struct virtual_table *virtual) {
  struct sql_table *table = add_table(catalog, name);
  for (size_t i = 0; i < virtual->columns.n; i++) add_column(catalog, table, virtual->columns.at[i], "", "");
  table->rowid = find_rowid(table);
  table->storage = STORED_IN_SHADOW_TABLE;
  struct bytes source = {0};
  virtual_table_append_source(virtual, table->rowid != NULL ? table->rowid : "docid", &source);
  table->source = bytes_text(&source);
  notes_add(&catalog->notes, NOTE_FULL_TEXT, NULL, "%s", table->collection);
}

/* ---- Tables that stay behind ---- */

struct leftovers {
  struct bytes full_text;             /* owned; a list for --tables */
  uint64_t omitted_n, omitted_rows_n; /* tables that --tables could have named, and their rows */
};

/* `holder` is the table that has the rows, or NULL if it is not known. Returns their number, or else 0. */
static uint64_t count_left_rows(struct catalog *catalog, const char *name, const char *holder) {
  const int64_t rows_n = holder != NULL ? database_try_count(catalog->db, holder) : -1;
  if (rows_n < 0) {
    notes_add(&catalog->notes, LEFT_ROWS, NULL, "an unknown number in %s", name);
    return 0;
  }
  catalog->left_rows_n += (uint64_t)rows_n;
  return (uint64_t)rows_n;
}

static void omit_table(struct catalog *catalog, const char *name, const char *holder,
                       struct leftovers *left) {
  left->omitted_n++;
  left->omitted_rows_n += count_left_rows(catalog, name, holder);
}

static void read_virtual_table(struct catalog *catalog, const char *name, const char *sql,
                               struct leftovers *left) {
  struct virtual_table virtual = virtual_table_read(name, sql);
  const char *holder = virtual.shadow.n > 0 ? bytes_text(&virtual.shadow) : NULL;
  if (catalog->options->tables == NULL) {
    notes_add(&catalog->notes, LEFT_VIRTUAL_TABLES, NULL, "%s", name);
    const uint64_t rows_n = virtual.kind != VIRTUAL_INDEX ? count_left_rows(catalog, name, holder) : 0;
    if (rows_n > 0) notes_add(&catalog->notes, LEFT_ROWS, NULL, "%s in %s", GROUPED(rows_n), name);
    if (rows_n > 0 && virtual.kind == VIRTUAL_FULL_TEXT) append_table_choice(name, &left->full_text);
  } else if (virtual.kind == VIRTUAL_FULL_TEXT && table_is_named(catalog, name)) {
    read_full_text(catalog, name, &virtual);
  } else if (virtual.kind != VIRTUAL_INDEX) {
    omit_table(catalog, name, holder, left);
  }
  virtual_table_close(&virtual);
}

/* The option must name the ordinary tables too, or they would stay behind instead. */
static void doubt_full_text(struct catalog *catalog, struct bytes *full_text) {
  if (catalog->tables.n == 0) {
    char *word = shell_word_copy(bytes_text(full_text));
    database_fail(catalog->db,
                  "the database has only full-text tables. To import their text, pass --tables=%s", word);
    free(word);
    return;
  }

  struct csv_question *question =
      doubts_add(&catalog->doubts, "the full-text tables (%s) may hold the only copy of their text",
                 bytes_text(full_text));
  struct bytes ordinary = {0};
  FOR_EACH_TABLE (table, catalog) append_table_choice(table->name, &ordinary);
  bytes_printf(full_text, ",%s", bytes_text(&ordinary));
  csv_offer(question, "tables", CSV_ADDS, slice_of_bytes(full_text), "import them too, as ordinary tables");
  csv_offer(question, "tables", CSV_ADDS, slice_of_bytes(&ordinary), "leave them behind");
  bytes_close(&ordinary);
}

/* ---- All tables ---- */

static void refuse_unparsed_table(struct catalog *catalog, const char *name) {
  const int version = sqlite.libversion_number();
  database_fail(
      catalog->db,
      "this host's SQLite %d.%d cannot read the definition of the table \"%s\". Upgrade libsqlite3, or "
      "choose the other tables with --tables",
      version / 1000000, version / 1000 % 1000, name);
}

/* The list lacks each table or view whose definition SQLite could not parse (database.c). */
static void read_tables(struct catalog *catalog, struct leftovers *left) {
  enum { NAME, STORED_TYPE, PARSED_TYPE, HAS_ROWID, SQL };
  const char *sql = "WITH list AS MATERIALIZED (SELECT name, type, wr FROM pragma_table_list) "
                    "SELECT name, stored.type, list.type, NOT wr, sql FROM sqlite_schema AS stored "
                    "LEFT JOIN list USING (name) WHERE stored.type IN ('table', 'view') "
                    "AND name NOT GLOB 'sqlite_*' ORDER BY name COLLATE NOCASE";
  struct database *db = catalog->db;
  const bool takes_all = catalog->options->tables == NULL;
  for (sqlite3_stmt *row = database_query(db, sql); database_next(db, &row);) {
    const char *name = database_text(row, NAME), *type = database_text(row, PARSED_TYPE);
    if (strcmp(name, "django_migrations") == 0) catalog->is_from_django = true;
    if (strcmp(name, "Z_PRIMARYKEY") == 0) catalog->is_from_core_data = true;

    const bool is_view = strcmp(database_text(row, STORED_TYPE), "view") == 0;
    if (is_view || (strcmp(type, "shadow") == 0 && virtual_table_owns(db, name))) {
      if (takes_all) notes_add(&catalog->notes, is_view ? LEFT_VIEWS : LEFT_SHADOW_TABLES, NULL, "%s", name);
    } else if (strcmp(type, "virtual") == 0) {
      read_virtual_table(catalog, name, database_text(row, SQL), left);
    } else if (!takes_all && !table_is_named(catalog, name)) {
      omit_table(catalog, name, name, left);
    } else if (type[0] == '\0') {
      refuse_unparsed_table(catalog, name);
    } else {
      read_table(catalog, name, database_text(row, SQL), sqlite.column_int64(row, HAS_ROWID) != 0);
    }
  }
}

void catalog_read(struct catalog *catalog) {
  struct leftovers left = {0};
  read_tables(catalog, &left);
  if (left.omitted_rows_n > 0)
    notes_add(&catalog->notes, LEFT_ROWS, NULL, "%s in %s table%s that --tables omits",
              GROUPED(left.omitted_rows_n), GROUPED(left.omitted_n), left.omitted_n == 1 ? "" : "s");
  if (left.full_text.n > 0) doubt_full_text(catalog, &left.full_text);
  bytes_close(&left.full_text);
  if (catalog->is_from_django)
    notes_add(&catalog->notes, LEFT_ACTIONS, NULL,
              "Django's are not in the file; set each with "
              "'coracle reference TABLE FIELD --to PARENT --on-delete cascade'");
  apply_choices(catalog);
  if (catalog->tables.n == 0)
    database_fail(catalog->db,
                  "the database has no ordinary tables. If it is a copy, its -wal file may be missing");
}

void catalog_clear(struct catalog *catalog) {
  FOR_EACH_TABLE (table, catalog) {
    FOR_EACH_COLUMN (column, table) {
      free(column->name);
      free(column->type);
      free(column->default_sql);
      free(column->field);
      sqlite.value_free(column->default_value);
      bytes_close(&column->prefix);
    }
    free(table->name);
    free(table->collection);
    free(table->source);
    free(table->id_alias);
    ARRAY_CLOSE(table->columns);
    hash_table_close(&table->missing);
  }
  ARRAY_CLOSE(catalog->tables);
  declarations_close(&catalog->declarations);
  notes_close(&catalog->notes);
  suggestions_close(&catalog->suggestions);
  doubts_close(&catalog->doubts);
  catalog->left_rows_n = 0;
}
