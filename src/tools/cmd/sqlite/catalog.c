/* Reads the declarations of tables and columns, and names their collections and fields. */
#include "cmd/sqlite/catalog.h"

#include "base/utf8.h"
#include "cmd/sqlite/sql_tokens.h"

#include <strings.h>

/* ---- Looking up ---- */

struct sql_table *catalog_find_table(const struct catalog *catalog, const char *name) {
  FOR_EACH_TABLE (table, catalog)
    if (strcasecmp(table->name, name) == 0) return table;
  return NULL;
}

struct sql_column *catalog_find_column(const struct sql_table *table, const char *name) {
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

bool column_is_nullable(const struct sql_table *table, const struct sql_column *column) {
  const struct value_summary *seen = &column->seen;
  if (column == table->id) return false;
  if (!column->is_not_null || (seen->types & SQL_NULL)) return true;
  if (column->conversion.kind == CONVERT_JSON) return seen->has_json_null;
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

static void name_collection(struct catalog *catalog, struct sql_table *table) {
  table->collection = replace_forbidden(table->name, fits_collection);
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
      column->field = replace_forbidden(strcmp(column->name, "id") == 0 ? "id_" : column->name, fits_field);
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

static void read_columns(struct catalog *catalog, struct sql_table *table) {
  enum { NAME = 1, TYPE, NOT_NULL, DEFAULT, KEY_POSITION, GENERATED };
  struct database *db = catalog->db;
  for (sqlite3_stmt *row = database_query(db, "PRAGMA table_xinfo(%Q)", table->name);
       database_next(db, &row);) {
    struct sql_column *column = ARRAY_PUSH(table->columns);
    *column = (struct sql_column){.name = copy_of(database_text(row, NAME)),
                                  .type = copy_of(database_text(row, TYPE)),
                                  .default_sql = copy_of(database_text(row, DEFAULT)),
                                  .key_position = (int)sqlite.column_int64(row, KEY_POSITION),
                                  .is_not_null = sqlite.column_int64(row, NOT_NULL) != 0,
                                  .conversion.zone = catalog->zone};
    column->is_declared_boolean = column_type_has(column, "BOOL") || column_type_has(column, "tinyint(1)");
    column->is_declared_json = column_type_has(column, "JSON");
    if (column->key_position > 0) table->key_columns_n++;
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

static void read_table(struct catalog *catalog, const char *name, const char *sql, bool has_rowid) {
  struct database *db = catalog->db;
  struct sql_table *table = ARRAY_PUSH(catalog->tables);
  *table = (struct sql_table){.name = copy_of(name)};
  name_collection(catalog, table);
  read_columns(catalog, table);
  read_checks(catalog, table, sql);
  /* A column hides the rowid's name if it has the same one. */
  static const char *const rowids[] = {"rowid", "_rowid_", "oid"};
  for (size_t i = 0; has_rowid && table->rowid == NULL && i < sizeof rowids / sizeof *rowids; i++)
    if (catalog_find_column(table, rowids[i]) == NULL) table->rowid = rowids[i];
  const char *triggers =
      "SELECT name FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = %Q COLLATE NOCASE";
  size_t triggers_n = 0;
  for (sqlite3_stmt *row = database_query(db, triggers, name); database_next(db, &row);) triggers_n++;
  if (triggers_n > 0)
    notes_add(&catalog->notes, LEFT_TRIGGERS, NULL, "%zu of %s", triggers_n, table->collection);
}

/* ---- All tables ---- */

/* Takes the next name off an option's list, which is NULL after the last one. */
static struct slice take_choice(const char **list) {
  const struct slice choice = {*list, strcspn(*list, ",")};
  *list = choice.at[choice.n] == ',' ? choice.at + choice.n + 1 : NULL;
  return choice;
}

/* The collection's name counts too, since the plan shows it, and a table's own may have a comma. */
static bool names_table(struct slice choice, const char *name) {
  char *collection = replace_forbidden(name, fits_collection);
  const bool is_named = slice_is_caseless(choice, name) || slice_is_caseless(choice, collection);
  free(collection);
  return is_named;
}

static bool is_chosen(struct catalog *catalog, const char *name) {
  const char *sql =
      "SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name = '%.*q' COLLATE NOCASE";
  for (const char *list = catalog->options->tables; list != NULL;) {
    const struct slice choice = take_choice(&list);
    if (!names_table(choice, name)) continue;
    /* If one table has the very name, the choice means no other. */
    if (slice_is_caseless(choice, name) ||
        database_number(catalog->db, database_query(catalog->db, sql, (int)choice.n, choice.at)) == 0)
      return true;
  }
  return catalog->options->tables == NULL;
}

static void check_choices(struct catalog *catalog) {
  for (const char *list = catalog->options->tables; list != NULL;) {
    const struct slice choice = take_choice(&list);
    bool is_found = false;
    FOR_EACH_TABLE (table, catalog) is_found = is_found || names_table(choice, table->name);
    if (!is_found)
      database_fail(catalog->db,
                    "it has no ordinary table \"%.*s\". --dry-run without --tables lists the tables",
                    (int)choice.n, choice.at);
  }
}

/* Returns the column that the plan would call TABLE.COLUMN, or NULL. */
static struct sql_column *find_chosen_column(const struct catalog *catalog, struct slice choice) {
  struct sql_column *found = NULL;
  struct bytes name = {0};
  FOR_EACH_TABLE (table, catalog) {
    FOR_EACH_COLUMN (column, table) {
      char *field = replace_forbidden(column->name, fits_field);
      name.n = 0;
      bytes_printf(&name, "%s.%s", table->collection, field);
      free(field);
      if (slice_is_caseless(choice, bytes_text(&name))) found = column;
    }
  }
  bytes_close(&name);
  return found;
}

static void request_conversion(struct catalog *catalog, const char *list, enum conversion_kind kind) {
  while (list != NULL) {
    const struct slice choice = take_choice(&list);
    struct sql_column *column = find_chosen_column(catalog, choice);
    if (column == NULL) {
      database_fail(catalog->db, "the imported tables have no column \"%.*s\". Name it as TABLE.COLUMN",
                    (int)choice.n, choice.at);
    } else if (column->requested != CONVERT_NOTHING && column->requested != kind) {
      database_fail(catalog->db, "both --booleans and --times name %.*s. Choose one", (int)choice.n,
                    choice.at);
    } else {
      column->requested = kind;
      column->is_declared_boolean = kind == CONVERT_BOOLEAN;
      column->is_declared_json = false;
    }
  }
}

void catalog_read(struct catalog *catalog) {
  enum { NAME, TYPE, HAS_ROWID, SQL };
  const char *sql =
      "SELECT name, list.type, NOT wr, sql FROM pragma_table_list AS list "
      "CROSS JOIN sqlite_schema AS stored USING (name) "
      "WHERE stored.type <> 'trigger' AND name NOT GLOB 'sqlite_*' ORDER BY name COLLATE NOCASE";
  struct database *db = catalog->db;
  for (sqlite3_stmt *row = database_query(db, sql); database_next(db, &row);) {
    const char *name = database_text(row, NAME), *type = database_text(row, TYPE);
    if (strcmp(name, "django_migrations") == 0) catalog->is_from_django = true;
    if (!is_chosen(catalog, name)) continue;
    if (strcmp(type, "table") == 0)
      read_table(catalog, name, database_text(row, SQL), sqlite.column_int64(row, HAS_ROWID) != 0);
    else if (strcmp(type, "view") == 0)
      notes_add(&catalog->notes, LEFT_VIEWS, NULL, "%s", name);
    else
      notes_add(&catalog->notes, strcmp(type, "shadow") == 0 ? LEFT_SHADOW_TABLES : LEFT_VIRTUAL_TABLES, NULL,
                "%s", name);
  }
  if (catalog->is_from_django)
    notes_add(&catalog->notes, LEFT_ACTIONS, NULL,
              "Django's are not in the file; set each with "
              "'coracle reference TABLE FIELD --to PARENT --on-delete cascade'");
  check_choices(catalog);
  request_conversion(catalog, catalog->options->booleans, CONVERT_BOOLEAN);
  request_conversion(catalog, catalog->options->times, CONVERT_TIME);
  if (catalog->tables.n == 0)
    database_fail(db, "the database has no ordinary tables. If it is a copy, its -wal file may be missing");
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
    ARRAY_CLOSE(table->columns);
    hash_table_close(&table->missing);
  }
  ARRAY_CLOSE(catalog->tables);
  declarations_close(&catalog->declarations);
  notes_close(&catalog->notes);
}
