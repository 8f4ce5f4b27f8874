#include "cmd/documents/patch_checks.h"

#include "requests/output.h"
#include "requests/schemas.h"
#include "schema/completion.h"
#include "tables/patch.h"
#include "terminal/terminal.h"
#include "json/patch.h"

#include <sodium.h>
#include <stdio.h>

/* ---- The form ---- */

/* Tries an operation of a JSON patch on an empty document. Only an error that every document would have
 * counts. */
static bool check_operation(struct client *client, struct slice operation) {
  uint8_t seed[JSON_SEED_BYTES];
  struct bytes text = {0};
  randombytes_buf(seed, sizeof seed);
  bytes_printf(&text, "[%.*s]", (int)operation.n, operation.at);
  struct json_patch *patch = json_patch_new(JSON_PATCH, slice_of("{}"), slice_of_bytes(&text), text.n, seed);
  json_patch_reject_mistakes(patch);
  enum json_patch_progress progress = JSON_PATCH_MORE;
  while (progress == JSON_PATCH_MORE) progress = json_patch_step(patch, &(size_t){SIZE_MAX});
  bool is_valid = true;
  if (progress == JSON_PATCH_FAILED) {
    const struct json_patch_fault fault = json_patch_fault(patch);
    is_valid = fault.kind != JSON_PATCH_INVALID || fault.is_valid_elsewhere;
    if (!is_valid) client_fail(client, "%s", fault.detail);
  }
  json_patch_free(patch);
  bytes_close(&text);
  return is_valid;
}

bool check_patch_form(struct client *client, const char *text) {
  const struct slice patch = json_trim(slice_of(text));
  struct error error;
  if (json_type(patch) == JSON_OBJECT && !patch_check_is_merge(patch, "use a JSON patch", &error))
    return client_fail(client, "%s", error.detail);
  if (json_type(patch) != JSON_ARRAY) return true;
  struct slice operation;
  for (struct json_cursor operations = json_open(patch); json_next_element(&operations, &operation);)
    if (!check_operation(client, operation)) return false;
  return true;
}

bool check_patch_size(struct client *client, const struct cluster_view *view, const char *patch) {
  for (size_t i = 0; i < view->options_n; i++) {
    const struct cluster_option *option = &view->options[i];
    uint64_t limit;
    if (strcmp(option->name, "max-document-bytes") == 0 && slice_to_u64(slice_of(option->value), &limit) &&
        strlen(patch) > limit)
      return client_fail(
          client, "the patch is over the node's limit of %s bytes; split it, or raise --max-document-bytes",
          option->value);
  }
  return true;
}

/* ---- The fields ---- */

/* Follows a patch through the field types of a schema. */
struct field_walk {
  const struct schema *schema;
  struct bytes path;    /* of the current field, with dots */
  struct slice similar; /* to the unknown field at which the walk has stopped; may be empty */
};

/* Returns the type of a field or element, or NULL if the schema lacks it. */
static const struct field_type *enter(struct field_walk *walk, const struct field_type *parent,
                                      struct slice name) {
  if (walk->path.n > 0) bytes_append_string(&walk->path, ".");
  bytes_append_slice(&walk->path, name);
  uint64_t index;
  const bool is_end = slice_is(name, "-") && (parent->kinds & KIND_ARRAY) != 0;
  const struct json_step step = {is_end ? slice_of("*") : name,
                                 slice_to_u64(name, &index) ? (size_t)index : SIZE_MAX};
  const struct field_type *type = field_type_of_step(walk->schema, parent, &step, is_end);
  if (type->kinds != 0) return type;
  walk->similar = field_type_nearest_field(walk->schema, parent, name);
  return NULL;
}

static bool has_fields_of_value(struct field_walk *walk, const struct field_type *parent,
                                struct slice object) {
  if (json_type(object) != JSON_OBJECT) return true;
  const size_t parent_n = walk->path.n;
  struct bytes name = {0};
  struct slice quoted, value;
  bool has_all = true;
  for (struct json_cursor fields = json_open(object);
       has_all && json_next_member(&fields, &quoted, &value);) {
    if (slice_is(quoted, JSON_MERGE_ELEMENTS)) continue;
    walk->path.n = parent_n;
    name.n = 0;
    json_decode(quoted, &name);
    const struct field_type *type = enter(walk, parent, slice_of_bytes(&name));
    has_all = type != NULL && has_fields_of_value(walk, type, value);
  }
  bytes_close(&name);
  return has_all;
}

static bool is_operation(struct slice operation, const char *quoted_name) {
  struct slice name;
  return find_field(operation, "op", &name) && slice_is(name, quoted_name);
}

static bool has_fields_of_operation(struct field_walk *walk, struct slice operation) {
  struct slice quoted, value;
  if (is_operation(operation, "\"test\"") || is_operation(operation, "\"remove\"") ||
      !find_field(operation, "path", &quoted))
    return true;
  struct bytes pointer = {0};
  struct json_paths paths = {0};
  bool has_all = true;
  output_append_value(quoted, &pointer);
  walk->path.n = 0;
  if (json_paths_add(&paths, slice_of_bytes(&pointer)) == NULL) {
    const struct field_type *type = schema_document_type(walk->schema);
    for (size_t i = 0; type != NULL && i < paths.paths[0].n; i++)
      type = enter(walk, type, paths.paths[0].steps[i].name);
    const bool sets_value = is_operation(operation, "\"add\"") || is_operation(operation, "\"replace\"");
    has_all = type != NULL;
    if (has_all && sets_value && find_field(operation, "value", &value))
      has_all = has_fields_of_value(walk, type, value);
  }
  json_paths_close(&paths);
  bytes_close(&pointer);
  return has_all;
}

/* Only the result of a JSON patch must fit the schema. So an unknown field passes if a later operation may
 * take it away, as when two fields are swapped through a third. */
static bool has_fields_of_patch(struct field_walk *walk, struct slice patch) {
  if (json_type(patch) != JSON_ARRAY)
    return has_fields_of_value(walk, schema_document_type(walk->schema), patch);
  bool has_all = true;
  struct slice operation;
  for (struct json_cursor operations = json_open(patch); json_next_element(&operations, &operation);)
    if (has_all || is_operation(operation, "\"move\"") || is_operation(operation, "\"remove\""))
      has_all = has_fields_of_operation(walk, operation);
  return has_all;
}

bool check_patch_fields(struct client *client, const struct document_options *options, const char *patch) {
  const char *collection = options->arguments.at[0];
  if (request_schema(client, collection, options->timeout_ms, "GET", "", NULL) != OUTCOME_DONE) return true;
  const struct slice text = response_of(client, JSON_OBJECT);
  if (json_type(text) != JSON_OBJECT) return true;
  struct schema *schema =
      client->reply.is_extended_table ? schema_new_extended_table(text) : schema_new_strict(text);
  struct field_walk walk = {.schema = schema};
  const bool is_valid = schema_compile(schema, &(size_t){SIZE_MAX}) != SCHEMA_VALID ||
                        has_fields_of_patch(&walk, json_trim(slice_of(patch)));
  if (!is_valid) {
    struct bytes advice = {0};
    struct old_name old;
    const bool is_renamed = schema_find_old_name(schema, slice_of_bytes(&walk.path), &old) && old.is_renamed;
    if (is_renamed)
      bytes_printf(&advice, "it was renamed to %.*s", (int)old.new_name.n, old.new_name.at);
    else if (walk.similar.n > 0)
      bytes_printf(&advice, "did you mean %.*s?", (int)walk.similar.n, walk.similar.at);
    else
      bytes_append_string(&advice, "check its spelling.");
    if (!is_renamed)
      bytes_printf(&advice,
                   " To add the field, save the output of 'coracle schema %s' in a file, add it to "
                   "\"properties\", and run 'coracle schema %s --set FILE%s'",
                   collection, collection, client->reply.is_table ? " --fill" : "");
    client_fail(client,
                "nothing was changed: the patch names the field %s, which the schema of %s does not list; %s",
                bytes_text(&walk.path), collection, bytes_text(&advice));
    bytes_close(&advice);
  }
  bytes_close(&walk.path);
  schema_release(schema);
  return is_valid;
}

/* ---- Moves ---- */

/* Returns the collection's table, compiled, or NULL. A failed request only costs the warning. */
static struct schema *fetch_table(struct client *client, const char *collection) {
  const enum outcome outcome = request_schema(client, collection, 0, "GET", "", NULL);
  const struct slice text = response_of(client, JSON_OBJECT);
  client->error[0] = '\0';
  if (outcome != OUTCOME_DONE || !client->reply.is_table || json_type(text) != JSON_OBJECT) return NULL;
  struct schema *table =
      client->reply.is_extended_table ? schema_new_extended_table(text) : schema_new_table(text);
  if (schema_compile(table, &(size_t){SIZE_MAX}) == SCHEMA_VALID) return table;
  schema_release(table);
  return NULL;
}

/* Returns true if the table gives the field a default or null whenever it is missing. */
static bool has_default(const struct schema *table, struct slice quoted_pointer) {
  struct bytes pointer = {0}, defaults = {0}, name = {0};
  struct json_paths paths = {0};
  struct slice quoted, value;
  bool is_found = false;
  output_append_value(quoted_pointer, &pointer);
  if (json_paths_add(&paths, slice_of_bytes(&pointer)) == NULL) {
    const struct json_path path = paths.paths[0];
    const struct field_type *parent = schema_document_type(table);
    for (size_t i = 0; i + 1 < path.n; i++) parent = field_type_of_step(table, parent, &path.steps[i], false);
    if (!field_type_append_new_object(table, parent, &defaults)) bytes_append_string(&defaults, "{}");
    name_quote(path.steps[path.n - 1].name, &name);
    for (struct json_cursor rest = json_open(slice_of_bytes(&defaults));
         json_next_member(&rest, &quoted, &value);)
      if (json_strings_equal(quoted, slice_of_bytes(&name))) is_found = true;
  }
  json_paths_close(&paths);
  bytes_close(&pointer);
  bytes_close(&defaults);
  bytes_close(&name);
  return is_found;
}

/* Returns true if one of the remaining operations names the field, as in a swap. */
static bool is_set_later(struct json_cursor operations, struct slice quoted_pointer) {
  struct slice operation, path;
  while (json_next_element(&operations, &operation))
    if (find_field(operation, "path", &path) && slice_equal(path, quoted_pointer)) return true;
  return false;
}

void warn_of_returning_defaults(struct client *client, const struct document_options *options,
                                const char *text) {
  const struct slice patch = json_trim(slice_of(text));
  struct schema *table = NULL;
  struct slice operation, from;
  if (json_type(patch) != JSON_ARRAY) return;
  for (struct json_cursor operations = json_open(patch); json_next_element(&operations, &operation);) {
    if (!is_operation(operation, "\"move\"") || !find_field(operation, "from", &from) ||
        is_set_later(operations, from))
      continue;
    if (table == NULL) table = fetch_table(client, options->arguments.at[0]);
    if (table == NULL) return;
    if (!has_default(table, from)) continue;
    struct bytes shown = {0};
    terminal_show(from, SIZE_MAX, &shown);
    fprintf(stderr,
            "coracle patch: warning: after the move, the table gives %s its default again, so repeating this "
            "patch would overwrite the moved value. To rename a top-level field, give the new one "
            "\"x-renamed-from\" in the schema instead.\n",
            bytes_text(&shown));
    bytes_close(&shown);
  }
  schema_release(table);
}
