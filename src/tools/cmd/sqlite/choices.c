/* Finds the tables and columns that the options name, and writes the options that the plan advises. */
#include "base/shell_word.h"
#include "cmd/sqlite/catalog.h"

#include <strings.h>

struct slice sqlite_take_item(const char **list) {
  const struct slice item = {*list, strcspn(*list, ",")};
  *list = item.at[item.n] == ',' ? item.at + item.n + 1 : NULL;
  return item;
}

/* ---- Tables ---- */

/* The collection's name counts too, since the plan shows it, and a table's own may have a comma. */
static bool names_table(struct slice choice, const char *name) {
  char *collection = collection_of_table(name);
  const bool is_named = slice_is_caseless(choice, name) || slice_is_caseless(choice, collection);
  free(collection);
  return is_named;
}

bool table_is_named(struct catalog *catalog, const char *name) {
  const char *sql =
      "SELECT count(*) FROM sqlite_schema WHERE type = 'table' AND name = '%.*q' COLLATE NOCASE";
  for (const char *list = catalog->options->tables; list != NULL;) {
    const struct slice choice = sqlite_take_item(&list);
    if (!names_table(choice, name)) continue;
    /* If one table has the very name, the choice means no other. */
    if (slice_is_caseless(choice, name) ||
        database_number(catalog->db, database_query(catalog->db, sql, (int)choice.n, choice.at)) == 0)
      return true;
  }
  return false;
}

static void check_named_tables(struct catalog *catalog) {
  for (const char *list = catalog->options->tables; list != NULL;) {
    const struct slice choice = sqlite_take_item(&list);
    bool is_found = false;
    FOR_EACH_TABLE (table, catalog) is_found = is_found || names_table(choice, table->name);
    if (!is_found)
      database_fail(catalog->db,
                    "it has no ordinary table \"%.*s\". --dry-run without --tables lists the tables",
                    (int)choice.n, choice.at);
  }
}

void append_table_choice(const char *name, struct bytes *list) {
  char *collection = collection_of_table(name);
  /* Another collection may differ only in case, so the table's own name is safer if it can be written. */
  const bool is_plain = strpbrk(name, ",\n") == NULL;
  bytes_printf(list, "%s%s", list->n > 0 ? "," : "", is_plain ? name : collection);
  free(collection);
}

/* ---- Columns ---- */

/* The ways to write TABLE.COLUMN. The first way that names a column wins, so the plan's own names, which are
 * distinct, always mean what the plan means. */
enum spelling { AS_ADVISED, AS_ADVISED_IN_ANY_CASE, AS_IN_SQL, AS_RENAMED_ID, SPELLINGS_N };

/* Unlike the field's name, this one does not depend on which column becomes the id. */
static void append_advised_name(const struct sql_table *table, const struct sql_column *column,
                                struct bytes *out) {
  char *field = field_of_column(column->name);
  bytes_printf(out, "%s.%s", table->collection, field);
  free(field);
}

static bool names_column(struct slice choice, enum spelling spelling, const struct sql_table *table,
                         const struct sql_column *column) {
  struct bytes name = {0};
  if (spelling == AS_IN_SQL)
    bytes_printf(&name, "%s.%s", table->name, column->name);
  else
    append_advised_name(table, column, &name);
  if (spelling == AS_RENAMED_ID && strcmp(column->name, "id") == 0) bytes_append_string(&name, "_");
  const bool is_named = spelling == AS_ADVISED ? slice_equal(choice, slice_of_bytes(&name))
                                               : slice_equal_caseless(choice, slice_of_bytes(&name));
  bytes_close(&name);
  return is_named;
}

/* Returns NULL after an error. */
static struct sql_column *find_named_column(struct catalog *catalog, struct slice choice) {
  for (enum spelling spelling = 0; spelling < SPELLINGS_N; spelling++)
    FOR_EACH_TABLE (table, catalog)
      FOR_EACH_COLUMN (column, table)
        if (names_column(choice, spelling, table, column)) return column;
  database_fail(catalog->db, "the imported tables have no column \"%.*s\". Name it as TABLE.COLUMN",
                (int)choice.n, choice.at);
  return NULL;
}

const char *request_option(enum column_request request) {
  static const char *const options[] = {[REQUEST_BOOLEANS] = "booleans",
                                        [REQUEST_TIMES] = "times",
                                        [REQUEST_TEXT] = "text",
                                        [REQUEST_NUMBERS] = "numbers"};
  return options[request];
}

static void request_for_columns(struct catalog *catalog, const char *list, enum column_request request) {
  while (list != NULL) {
    const struct slice choice = sqlite_take_item(&list);
    struct sql_column *column = find_named_column(catalog, choice);
    if (column == NULL) return;
    if (column->request != REQUEST_NONE && column->request != request)
      database_fail(catalog->db, "both --%s and --%s name %.*s. Choose one", request_option(column->request),
                    request_option(request), (int)choice.n, choice.at);
    column->request = request;
    column->is_declared_boolean = request == REQUEST_BOOLEANS;
    column->is_declared_json = false;
    column->is_declared_time |= request == REQUEST_TIMES;
  }
}

static void assign_zones(struct catalog *catalog) {
  for (size_t i = 0; i < catalog->zones->of_columns.n; i++) {
    const struct zone *zone = &catalog->zones->of_columns.at[i];
    struct sql_column *column = find_named_column(catalog, slice_of(zone->column));
    if (column == NULL) return;
    if (column->zone->column != NULL && strcmp(column->zone->name, zone->name) != 0)
      database_fail(catalog->db, "--timezone gives %s both %s and %s. Choose one", zone->column,
                    column->zone->name, zone->name);
    column->zone = zone;
    column->conversion.zone = &zone->rules;
  }
}

void apply_choices(struct catalog *catalog) {
  check_named_tables(catalog);
  request_for_columns(catalog, catalog->options->booleans, REQUEST_BOOLEANS);
  request_for_columns(catalog, catalog->options->times, REQUEST_TIMES);
  request_for_columns(catalog, catalog->options->text, REQUEST_TEXT);
  request_for_columns(catalog, catalog->options->numbers, REQUEST_NUMBERS);
  assign_zones(catalog);
}

/* ---- Unique indexes ---- */

bool duplicates_are_allowed(const struct catalog *catalog, const struct sql_table *table, const char *index,
                            struct bytes *choice) {
  char *name = field_of_column(index); /* without commas */
  bytes_printf(choice, "%s.%s", table->collection, name);
  free(name);
  for (const char *list = catalog->options->allow_duplicates; list != NULL;)
    if (slice_equal(sqlite_take_item(&list), slice_of_bytes(choice))) return true;
  return false;
}

/* ---- Advice ---- */

void append_column_choice(const struct sql_table *table, const struct sql_column *column,
                          struct bytes *list) {
  if (list->n > 0) bytes_append_string(list, ",");
  append_advised_name(table, column, list);
}

void suggest_request(struct catalog *catalog, enum suggestion_topic topic, const struct sql_table *table,
                     const struct sql_column *column, enum column_request request) {
  struct bytes name = {0}, option = {0};
  append_advised_name(table, column, &name);
  bytes_printf(&option, "--%s=", request_option(request));
  shell_word_append(&option, slice_of_bytes(&name));
  suggestions_add(&catalog->suggestions, topic, bytes_text(&option));
  bytes_close(&name);
  bytes_close(&option);
}
