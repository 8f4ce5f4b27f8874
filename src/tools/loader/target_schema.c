#include "loader/loader.h"

#include "client/reply.h"
#include "requests/schemas.h"
#include "schema/completion.h"
#include "store/stored_schema.h"

#include <stdio.h>

enum { TRIES_MAX = 3 };

/* Reads a path, and sets *json to the response. That stays empty if there is no such resource, as at a node
 * without schemas, or if a proxy answers in place of the node. Returns false if the cluster is unavailable.
 */
static bool fetch_json(struct import_target *target, const char *path, struct slice *json) {
  struct client *client = target->client;
  *json = (struct slice){0};
  for (int tries = 0; tries < TRIES_MAX; tries++) {
    const bool is_success = client_request(client, "GET", path, NULL);
    const struct slice body = reply_json(&client->reply);
    if (is_success && (can_be_schema(body) || json_type(body) == JSON_ARRAY)) {
      *json = body;
      return true;
    }
    /* A refusal means that there is nothing to read. A node's other errors stop the import. */
    if (client->reply.status / 100 == 4) return true;
    if (reply_is_problem_of_node(&client->reply)) return false;
    /* Anything else may also mean a lost node. So the path counts as hidden only if it keeps failing while
     * the cluster answers. This also returns to the cluster after a redirect. */
    if (!import_find_cluster(target)) return false;
  }
  fprintf(stderr, "coracle import: warning: a proxy hides %s, so the file is read without a schema\n", path);
  return true;
}

/* Sets the marks of *stored from the collection's row in the response to GET /v1/schemas. Returns false if it
 * has no row, or if the response is no list. */
static bool find_kind(struct slice list, const char *collection, struct stored_schema *stored) {
  if (list.n == 0 || json_type(list) != JSON_ARRAY) return false;
  struct json_cursor rows = json_open(list);
  for (struct slice row; json_next_element(&rows, &row);) {
    /* A collection's name has no character that JSON escapes. */
    const struct slice name = field_of(row, "collection");
    if (json_type(name) != JSON_STRING || !slice_is((struct slice){name.at + 1, name.n - 2}, collection))
      continue;
    /* A table is strict too, so that flag is tested last. */
    stored->kind = SCHEMA_PLAIN;
    if (slice_is(field_of(row, "strict"), "true")) stored->kind = SCHEMA_STRICT;
    if (slice_is(field_of(row, "table"), "true")) stored->kind = SCHEMA_TABLE;
    stored->is_extended = slice_is(field_of(row, "extended"), "true");
    stored->has_formats = listed_schema_has_formats(row);
    return true;
  }
  return false;
}

/* Compiles the schema, which the caller releases. Returns NULL for one that only a later version understands;
 * the node still checks each document. */
static struct schema *compile(const struct import_target *target, struct slice json,
                              struct stored_schema stored) {
  struct json_error error;
  if (!json_check(json, target->seed, &error)) return NULL;
  stored.json = json;
  struct schema *schema = schema_new_stored(stored);
  enum schema_result result = SCHEMA_MORE;
  while (result == SCHEMA_MORE) result = schema_compile(schema, &(size_t){SIZE_MAX});
  if (result == SCHEMA_VALID) return schema;
  schema_release(schema);
  return NULL;
}

bool import_fetch_schema(struct import_target *target, struct schema **schema) {
  struct slice json;
  struct stored_schema stored = {0};
  *schema = NULL;
  if (!fetch_json(target, "/v1/schemas", &json)) return false;
  if (!find_kind(json, target->collection, &stored)) return true;
  struct bytes path = {0};
  bytes_printf(&path, "/v1/collections/%s/schema/current", target->collection);
  const bool is_fetched = fetch_json(target, bytes_text(&path), &json);
  bytes_close(&path);
  if (json.n > 0) *schema = compile(target, json, stored);
  return is_fetched;
}
