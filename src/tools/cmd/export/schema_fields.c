/* Reads from a schema's text what the compiled schema does not tell: the order of its fields, their
 * annotations, and the rules that no column's type expresses. A field that this walk misses, as behind an
 * $anchor, is still found in the documents. */
#include "cmd/export/export_plan.h"
#include "cmd/sql_name.h"
#include "schema/completion.h"
#include "schema/formats.h"

/* References can multiply the subschemas of a walk. It follows a chain for the document, and one for a field.
 */
enum { SUBSCHEMAS_MAX = 100000, DEPTH_MAX = 2 * SCHEMA_CHAIN_MAX };

/* clang-format off */
static const char *const RULES[] = {
    "enum", "const", "minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf", "minLength",
    "maxLength", "pattern", "items", "prefixItems", "contains", "minItems", "maxItems", "uniqueItems",
    "unevaluatedItems", "patternProperties", "propertyNames", "minProperties", "maxProperties",
    "dependentRequired", "dependentSchemas", "not", "if", NULL};
/* The table itself expresses these for the document, but not for an object in a field. */
static const char *const OBJECT_RULES[] = {
    "properties", "required", "additionalProperties", "unevaluatedProperties", NULL};
/* clang-format on */

struct schema_walk {
  struct export_plan *plan;
  struct export_table *table;
  struct slice root;
  size_t visited_n, depth;
  struct bytes ruled; /* the names of the fields with other rules, each after ", " */
};

static bool has_any_keyword(struct slice subschema, const char *const *keywords) {
  struct slice name, value;
  for (struct json_cursor members = json_open(subschema); json_next_member(&members, &name, &value);)
    for (size_t i = 0; keywords[i] != NULL; i++)
      if (slice_is((struct slice){name.at + 1, name.n - 2}, keywords[i])) return true;
  return false;
}

static bool has_value(struct slice subschema, const char *keyword, const char *quoted) {
  struct slice value;
  return json_member(subschema, keyword, &value) && slice_is(value, quoted);
}

/* Returns the subschema of a reference such as "#/$defs/User". Its .at is NULL if none is found. */
static struct slice resolve(const struct schema_walk *walk, struct slice reference) {
  struct bytes pointer = {0};
  struct json_paths paths = {0};
  struct slice found = {0};
  json_decode(reference, &pointer);
  const char *text = bytes_text(&pointer);
  if (strncmp(text, "#/", 2) == 0 && json_paths_add(&paths, slice_of(text + 1)) == NULL) {
    struct json_finder *finder = memory_alloc(sizeof *finder);
    json_finder_begin(finder, &paths, walk->root);
    while (!json_finder_step(finder, &(size_t){UINT32_MAX})) continue;
    found = finder->found[0];
    free(finder);
  }
  json_paths_close(&paths);
  bytes_close(&pointer);
  return found;
}

static void read_annotations(struct schema_walk *walk, struct export_field *field, struct slice subschema) {
  struct slice timestamp, old_name;
  if (field->old_name.n == 0 && json_member(subschema, SQL_NAME_KEYWORD, &old_name) &&
      json_type(old_name) == JSON_STRING)
    json_decode(old_name, &field->old_name);
  if (schema_checks_formats(walk->table->schema) && has_value(subschema, DIGITS_KEYWORD, "6"))
    field->has_microseconds = true;
  if (has_value(subschema, "contentEncoding", "\"base64\"")) field->string_type = COLUMN_BLOB;
  if (has_value(subschema, "format", "\"date-time\"")) field->string_type = COLUMN_TIME;
  if (has_value(subschema, "format", "\"date\"")) field->string_type = COLUMN_DATE;
  if (!schema_is_table(walk->table->schema) || !json_member(subschema, "x-timestamp", &timestamp)) return;
  field->defaults_to_now = true;
  if (slice_is(timestamp, "\"updated\""))
    export_note(&walk->plan->left_behind, walk->table, "the timestamp %.*s is no longer set by updates",
                NAME_OF(field->name));
}

/* A column of text takes any spelling of a UUID, which the table has refused. */
static bool has_uuid_rule(const struct schema_walk *walk, struct slice subschema) {
  struct slice format;
  if (!schema_checks_formats(walk->table->schema) || !json_member(subschema, "format", &format)) return false;
  return json_type(format) == JSON_STRING && format_is_uuid((struct slice){format.at + 1, format.n - 2});
}

static bool visit(struct schema_walk *, struct export_field *, struct slice subschema);

static void visit_properties(struct schema_walk *walk, struct slice properties) {
  struct bytes name = {0};
  struct slice quoted, subschema;
  for (struct json_cursor members = json_open(properties); json_next_member(&members, &quoted, &subschema);) {
    name.n = 0;
    json_decode(quoted, &name);
    if (slice_is(subschema, "false")) continue;
    struct export_field *field = export_add_field(walk->plan, walk->table, slice_of_bytes(&name));
    if (visit(walk, field, subschema) && !field->is_listed)
      bytes_printf(&walk->ruled, ", %.*s", NAME_OF(field->name));
    field->is_listed = true;
  }
  bytes_close(&name);
}

/* Visits a subschema of a field, or of the document if the field is NULL. Returns true if it has a rule that
 * stays behind. */
static bool visit(struct schema_walk *walk, struct export_field *field, struct slice subschema) {
  static const char *const combinations[] = {"allOf", "anyOf", "oneOf"};
  struct slice value, branch;
  if (subschema.at == NULL || json_type(subschema) != JSON_OBJECT) return false;
  if (walk->visited_n++ >= SUBSCHEMAS_MAX || walk->depth == DEPTH_MAX) return true;
  walk->depth++;
  bool has_rule = has_any_keyword(subschema, RULES);
  if (field != NULL) {
    has_rule |= has_any_keyword(subschema, OBJECT_RULES) || has_uuid_rule(walk, subschema);
    read_annotations(walk, field, subschema);
  } else if (json_member(subschema, "properties", &value) && json_type(value) == JSON_OBJECT) {
    visit_properties(walk, value);
  }
  if (json_member(subschema, "$ref", &value) && json_type(value) == JSON_STRING)
    has_rule |= visit(walk, field, resolve(walk, value));
  for (size_t i = 0; i < sizeof combinations / sizeof *combinations; i++) {
    if (!json_member(subschema, combinations[i], &value) || json_type(value) != JSON_ARRAY) continue;
    /* One table has the columns of all alternatives, and so allows their mixtures. */
    has_rule |= field == NULL && strcmp(combinations[i], "allOf") != 0;
    for (struct json_cursor branches = json_open(value); json_next_element(&branches, &branch);)
      has_rule |= visit(walk, field, branch);
  }
  walk->depth--;
  return has_rule;
}

static void read_defaults(struct export_plan *plan, struct export_table *table) {
  struct bytes defaults = {0}, name = {0};
  struct slice quoted, value;
  if (!field_type_append_new_object(table->schema, schema_document_type(table->schema), &defaults)) return;
  struct json_cursor members = json_open(slice_of_bytes(&defaults));
  for (; json_next_member(&members, &quoted, &value); name.n = 0) {
    json_decode(quoted, &name);
    struct export_field *field = export_add_field(plan, table, slice_of_bytes(&name));
    field->is_listed = true;
    if (json_type(value) != JSON_NULL) bytes_append_slice(&field->default_json, value);
  }
  bytes_close(&defaults);
  bytes_close(&name);
}

void export_read_schema(struct export_plan *plan, struct export_table *table, struct slice json) {
  struct schema_walk walk = {.plan = plan, .table = table, .root = json};
  if (visit(&walk, NULL, json)) bytes_append_string(&walk.ruled, ", the document as a whole");
  if (schema_is_table(table->schema)) read_defaults(plan, table);
  if (walk.ruled.n > 0)
    export_note(&plan->left_behind, table, "the schema's other rules for %s",
                bytes_text(&walk.ruled) + strlen(", "));
  bytes_close(&walk.ruled);
}
