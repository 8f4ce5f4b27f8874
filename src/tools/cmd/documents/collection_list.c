#include "cmd/documents/collection_list.h"

#include "requests/output.h"
#include "terminal/clock.h"

#include <stdio.h>

enum { SCHEMAS_MS = 5000 };

/* `array` holds an opening bracket, and the elements so far. */
static void begin_element(struct bytes *array) {
  if (array->n > 1) bytes_append_string(array, ",");
}

/* Joins the pages of GET /v1/collections into one array, until it has `limit` rows or more. */
static enum outcome fetch_collections(struct client *client, const struct document_options *options,
                                      uint64_t limit, struct bytes *array) {
  struct bytes path = {0};
  enum outcome outcome;
  uint64_t n = 0;
  bytes_append_string(&path, "/v1/collections");
  bytes_append_string(array, "[");
  do {
    outcome = request_scan(client, options, bytes_text(&path));
    const struct slice page = response_of(client, JSON_ARRAY);
    if (outcome == OUTCOME_DONE && json_type(page) != JSON_ARRAY) outcome = fail_on_response(client);
    if (outcome != OUTCOME_DONE) break;
    struct slice row;
    for (struct json_cursor rows = json_open(page); json_next_element(&rows, &row); n++) {
      begin_element(array);
      bytes_append_slice(array, row);
    }
  } while (n < limit && next_page_path(&client->reply, &path));
  bytes_append_string(array, "]");
  bytes_close(&path);
  return outcome;
}

/* The array lives until the client's next request. It is empty if the request fails. */
static struct slice fetch_schemas(struct client *client) {
  const struct http_client_call call = {
      .method = "GET", .url = "/v1/schemas", .timeout_ms = clock_stretch_ms(SCHEMAS_MS)};
  if (!client_send(client, call)) return slice_of("[]");
  const struct slice array = reply_json(&client->reply);
  return json_type(array) == JSON_ARRAY ? array : slice_of("[]");
}

/* Sets *name to the next schema's collection, as a JSON string. Returns false after the last one. */
static bool next_declared(struct json_cursor *schemas, struct slice *name) {
  struct slice row;
  return json_next_element(schemas, &row) && find_field(row, "collection", name);
}

static void append_empty_collection(struct slice name, struct bytes *array) {
  begin_element(array);
  bytes_printf(array, "{\"name\":%.*s,\"count\":0}", (int)name.n, name.at);
}

/* Both arrays are sorted by name. Quotes keep that order, since they sort before any character of a name. */
static void merge(struct slice collections, struct slice schemas, struct bytes *array) {
  struct json_cursor declarations = json_open(schemas);
  struct slice row, name, declared;
  bool has_more = next_declared(&declarations, &declared);
  bytes_append_string(array, "[");
  for (struct json_cursor rows = json_open(collections); json_next_element(&rows, &row);) {
    while (has_more && find_field(row, "name", &name) && slice_compare(declared, name) <= 0) {
      if (!slice_equal(declared, name)) append_empty_collection(declared, array);
      has_more = next_declared(&declarations, &declared);
    }
    begin_element(array);
    bytes_append_slice(array, row);
  }
  for (; has_more; has_more = next_declared(&declarations, &declared))
    append_empty_collection(declared, array);
  bytes_append_string(array, "]");
}

enum outcome print_collection_list(struct client *client, const struct document_options *options) {
  const uint64_t limit = options->limit != 0 ? options->limit : UINT64_MAX;
  struct bytes collections = {0}, all = {0}, hidden = {0};
  const enum outcome outcome = fetch_collections(client, options, limit, &collections);
  if (outcome == OUTCOME_DONE) {
    merge(slice_of_bytes(&collections), fetch_schemas(client), &all);
    if (slice_is(slice_of_bytes(&all), "[]"))
      puts("There are no collections. 'coracle add' or 'coracle import' makes one.");
    else
      output_table(slice_of_bytes(&all), limit, OUTPUT_DOCUMENTS, NULL, &hidden);
    if (hidden.n > 0) fprintf(stderr, "%s\n", bytes_text(&hidden));
  }
  bytes_close(&hidden);
  bytes_close(&all);
  bytes_close(&collections);
  return outcome;
}
