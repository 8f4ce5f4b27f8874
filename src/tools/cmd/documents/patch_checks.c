#include "cmd/documents/patch_checks.h"

#include "client/reply.h"
#include "cmd/documents/matches.h"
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

/* ---- The matches ---- */

/* The error names the first document itself, so this adds the others. */
static void add_failures(struct client *client) {
  const struct slice response = response_of(client, JSON_OBJECT), failures = field_of(response, "failures");
  if (json_type(failures) != JSON_ARRAY) return;
  struct bytes text = {0};
  struct slice failure;
  uint64_t n = 0;
  for (struct json_cursor cursor = json_open(failures); json_next_element(&cursor, &failure); n++) {
    if (n == 0) continue;
    bytes_append_string(&text, n == 1 ? " It also fails for " : ", ");
    terminal_show(field_of(failure, "id"), SIZE_MAX, &text);
  }
  if (number_of(response, "failed") > n) bytes_append_string(&text, ", and more");
  if (n > 1) client_fail(client, "%s%s.", client->error, bytes_text(&text));
  bytes_close(&text);
}

/* Says how to follow the node's advice to add an unknown field. Only a table can fill its old documents. */
static void add_schema_advice(struct client *client, const struct document_options *options) {
  const char *collection = options->arguments.at[0];
  struct bytes cause = {0};
  bytes_append_string(&cause, client->error);
  const bool is_table =
      request_schema(client, collection, options->timeout_ms, "GET", "", NULL) == OUTCOME_DONE &&
      client->reply.is_table;
  client_fail(
      client,
      "%s For that, save the output of 'coracle schema %s' in a file, add the field to \"properties\", and "
      "run 'coracle schema %s --set FILE%s'.",
      bytes_text(&cause), collection, collection, is_table ? " --fill" : "");
  bytes_close(&cause);
}

enum outcome try_patch(struct client *client, const struct document_options *options, const char *patch) {
  struct bytes path = {0}, headers = {0}, body = {0};
  bytes_printf(&path, "/v1/collections/%s?dry_run=true&limit=all", options->arguments.at[0]);
  if (options->keep_timestamps) bytes_append_string(&path, "&timestamps=keep");
  add_fields_since(&headers, options->fields_since);

  /* A filter in JSON may be too long for a URL. */
  const char *filter = find_json_filter(options);
  if (filter != NULL) bytes_printf(&body, "{\"filter\":%s,\"patch\":%s}", filter, patch);
  add_selection_beside_body(&path, options);

  const struct http_client_call call = {.method = "PATCH",
                                        .url = bytes_text(&path),
                                        .json = body.n > 0 ? bytes_text(&body) : patch,
                                        .headers = bytes_text(&headers)};
  bool was_interrupted = false;
  enum outcome outcome = retry_long_request(client, call, options->timeout_ms, &was_interrupted);
  if (outcome != OUTCOME_DONE) {
    if (is_conflict(&client->reply)) outcome = OUTCOME_CONFLICT;
    if (strstr(client->error, "add the field to the schema") != NULL)
      add_schema_advice(client, options);
    else
      add_failures(client);
  }
  bytes_close(&path);
  bytes_close(&headers);
  bytes_close(&body);
  return outcome;
}

/* ---- Moves ---- */

static bool is_move(struct slice operation) {
  struct slice name;
  return find_field(operation, "op", &name) && slice_is(name, "\"move\"");
}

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
    if (!is_move(operation) || !find_field(operation, "from", &from) || is_set_later(operations, from))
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
