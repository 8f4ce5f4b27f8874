/* Writes a table's JSON Schema. */
#include "base/utf8.h"
#include "cmd/sql_name.h"
#include "cmd/sqlite/catalog.h"
#include "schema/completion.h"
#include "schema/extensions.h"
#include "schema/formats.h"

#include <strings.h>

/* Returns the types that were found. A column without values gets those that its declaration suggests. */
static unsigned allowed_types(const struct sql_column *column) {
  static const char *const numeric[] = {"REAL", "FLOA", "DOUB", "NUM", "DEC", "MONEY"};
  const unsigned found = column->seen.types & ~(unsigned)SQL_NULL, affinity = column_affinity(column);
  /* A DECIMAL may have only whole numbers so far. */
  if (found != 0) return found & affinity ? found | affinity : found;
  if (column->request == REQUEST_TEXT) return SQL_TEXT;
  if (column->request == REQUEST_NUMBERS) return affinity == SQL_INTEGER ? SQL_INTEGER : SQL_NUMBERS;
  if (affinity == SQL_INTEGER || affinity == SQL_TEXT) return affinity;
  if (column_type_has(column, "BLOB")) return SQL_BLOB;
  if (column_type_has(column, "UUID") || column_type_has(column, "TIME")) return SQL_TEXT;
  for (size_t i = 0; i < sizeof numeric / sizeof *numeric; i++)
    if (column_type_has(column, numeric[i])) return SQL_NUMBERS;
  return SQL_NUMBERS | SQL_TEXT;
}

/* Returns the names of the types other than null, as elements of an array. */
static const char *type_names(const struct sql_column *column, bool is_id) {
  if (column->conversion.kind == CONVERT_BOOLEAN) return "\"boolean\"";
  if (column->conversion.kind == CONVERT_JSON)
    return column->is_declared_json ? "\"object\",\"array\",\"string\",\"number\",\"boolean\""
                                    : "\"object\",\"array\"";
  const unsigned types = allowed_types(column);
  if (column->conversion.kind != CONVERT_NOTHING || !(types & SQL_NUMBERS)) return "\"string\"";
  if ((types & SQL_REAL) && !is_id) return types & SQL_STRINGS ? "\"number\",\"string\"" : "\"number\"";
  return types & SQL_STRINGS ? "\"integer\",\"string\"" : "\"integer\"";
}

static void append_type(const struct sql_table *table, const struct sql_column *column, struct bytes *out) {
  const char *names = type_names(column, column == table->id);
  if (column_is_nullable(table, column))
    bytes_printf(out, "\"type\":[%s,\"null\"]", names);
  else if (strchr(names, ',') != NULL)
    bytes_printf(out, "\"type\":[%s]", names);
  else
    bytes_printf(out, "\"type\":%s", names);
  if (column->conversion.kind == CONVERT_TIME) bytes_append_string(out, ",\"format\":\"date-time\"");
  if (column->conversion.has_microseconds) bytes_append_string(out, ",\"" DIGITS_KEYWORD "\":6");
  if (column->conversion.kind == CONVERT_UUID) bytes_append_string(out, ",\"format\":\"uuid\"");
  if (column->conversion.kind == CONVERT_DATE) bytes_append_string(out, ",\"format\":\"date\"");
  if (column->conversion.kind == CONVERT_NOTHING && allowed_types(column) == SQL_BLOB)
    bytes_append_string(out, ",\"contentEncoding\":\"base64\"");
}

/* A field such as ID has the note too, since SQLite would take that name for the id's. */
static void append_sql_name(const struct sql_table *table, const struct sql_column *column,
                            struct bytes *out) {
  const bool is_id = column == table->id;
  const char *name = table->id_alias != NULL && is_id ? table->id_alias : column->name;
  if (strcmp(name, column->field) == 0 && (is_id || strcasecmp(name, "id") != 0)) return;
  if (!utf8_is_valid(name, strlen(name))) return; /* JSON cannot hold it */
  bytes_append_string(out, ",\"" SQL_NAME_KEYWORD "\":");
  name_quote(slice_of(name), out);
}

/* A schema has tighter limits than a document: on its size, on the depth below a field, and on numbers. */
static bool default_fits_schema(const struct catalog *catalog, const struct sql_column *column) {
  const struct sql_value value = sql_value_of(column->default_value);
  struct bytes text = {0};
  bytes_append_string(&text, "{\"properties\":{\"a\":{\"default\":");
  conversion_append(&column->conversion, &value, &text);
  bytes_append_string(&text, "}}}");
  bool fits =
      text.n <= SCHEMA_BYTES_MAX && json_check(slice_of_bytes(&text), catalog->seed, &(struct json_error){0});
  if (fits) {
    struct schema *schema = schema_new(slice_of_bytes(&text));
    enum schema_result result;
    do result = schema_compile(schema, &(size_t){UINT32_MAX});
    while (result == SCHEMA_MORE);
    fits = result == SCHEMA_VALID;
    schema_release(schema);
  }
  bytes_close(&text);
  return fits;
}

/* Returns false if a table cannot have this default. */
static bool append_default(const struct sql_column *column, size_t *timestamps_n, struct bytes *out) {
  if (column->default_kind == DEFAULT_CONSTANT) {
    const struct sql_value value = sql_value_of(column->default_value);
    bytes_append_string(out, ",\"default\":");
    conversion_append(&column->conversion, &value, out);
    return true;
  }
  if (column->default_kind != DEFAULT_NOW || column->conversion.kind != CONVERT_TIME ||
      *timestamps_n == SCHEMA_TIMESTAMPS_MAX)
    return false;
  ++*timestamps_n;
  bytes_append_string(out, ",\"x-timestamp\":\"default\"");
  return true;
}

static void append_schema(struct catalog *catalog, const struct sql_table *table, struct bytes *out) {
  bytes_append_string(out, "{\"type\":\"object\",\"properties\":{\"id\":{");
  if (table->is_serial)
    bytes_append_string(out, "\"type\":\"integer\",\"x-serial\":true");
  else
    append_type(table, table->id, out);
  if (table->id != NULL) append_sql_name(table, table->id, out);
  bytes_append_string(out, "}");
  if (table->id != NULL && table->id->default_kind != DEFAULT_NONE)
    notes_add(&catalog->notes, LEFT_DEFAULTS, table->collection, "id");

  struct bytes required = {0};
  size_t timestamps_n = 0;
  FOR_EACH_COLUMN (column, table) {
    if (column == table->id) continue;
    if (column->default_kind == DEFAULT_CONSTANT && !default_fits_schema(catalog, column))
      column->default_kind = DEFAULT_FORMULA; /* it stays behind like one */
    bytes_printf(out, "%s{", bytes_text(&column->prefix));
    append_type(table, column, out);
    append_sql_name(table, column, out);
    if (column->default_kind != DEFAULT_NONE && !append_default(column, &timestamps_n, out))
      notes_add(&catalog->notes, LEFT_DEFAULTS, table->collection, "%s", column->field);
    /* A field that allows every type counts as untyped, so it does not become null by itself. */
    if (column->conversion.kind == CONVERT_JSON && column->is_declared_json && !column->is_not_null &&
        column->default_kind != DEFAULT_CONSTANT)
      bytes_append_string(out, ",\"default\":null");
    bytes_append_string(out, "}");
    /* Nullable fields are required too, so that a missing one becomes null, as in SQL. */
    if (required.n > 0) bytes_append_string(&required, ",");
    name_quote(slice_of(column->field), &required);
  }
  bytes_printf(out, "},\"required\":[%s]}", bytes_text(&required));
  bytes_close(&required);
}

void add_table_schema(struct catalog *catalog, struct sql_table *table) {
  const struct slice collection = slice_of(table->collection);
  *ARRAY_PUSH(catalog->declarations.collections) = memory_strndup(collection.at, collection.n);
  struct declared *schema =
      declarations_add(&catalog->declarations, DECLARED_SCHEMA, collection, slice_of(""));
  append_schema(catalog, table, &schema->json);
  schema->is_strict = schema->is_table = true;
  schema->is_serial = table->is_serial;
  schema->is_extended = schema_text_has_extensions(slice_of_bytes(&schema->json));
  /* During an upgrade, a cluster must refuse these keywords instead of taking them for notes. */
  schema->names_formats = schema->has_formats = schema_text_has_formats(slice_of_bytes(&schema->json));
}
