#include "loader/merged_ids.h"

#include "csv/id_copy.h"
#include "http/response.h"
#include "requests/indexes.h"
#include "store/command.h"

#include <stdio.h>

enum { PATH_BYTES_MAX = 4000 }; /* one more id still fits into the 8 KiB that proxies take */

static void remove_copy(struct import_batch *batch, size_t position, struct slice field) {
  struct import_span *text = &batch->items[position].text;
  text->n = id_copy_remove(batch->text.data + text->at, text->n, field);
}

/* Appends the id as an item of the filter id:in=. Without quotes, 7 finds both the number and the string. */
static void append_operand(const struct import_target *target, struct slice id, struct bytes *path) {
  struct bytes quoted = {0};
  name_quote(id, &quoted);
  const bool is_number = json_check(id, target->seed, &(struct json_error){0}) && json_trim(id).n == id.n &&
                         json_type(id) == JSON_NUMBER;
  percent_encode(path, is_number ? id : slice_of_bytes(&quoted));
  bytes_close(&quoted);
}

/* Removes the copies of those items that the response lists. Returns false if it is no list of documents. */
static bool remove_copies_of_listed(const struct import_target *target, struct import_batch *batch,
                                    const size_t *positions, size_t n, struct slice field) {
  struct slice rest = json_trim(slice_of_bytes(&target->client->reply.body));
  struct bytes id = {0};
  while (rest.n > 0) {
    const char *end = memchr(rest.at, '\n', rest.n);
    const struct slice line = {rest.at, end != NULL ? (size_t)(end - rest.at) : rest.n};
    struct slice value;
    if (!json_check(line, target->seed, &(struct json_error){0}) || json_type(line) != JSON_OBJECT ||
        !json_member(line, "id", &value))
      break;
    id.n = 0;
    if (json_type(value) == JSON_STRING)
      json_decode(value, &id);
    else
      bytes_append_slice(&id, value);
    const struct slice listed = {bytes_text(&id), id.n};
    for (size_t i = 0; i < n; i++)
      if (slice_equal(import_slice(batch, batch->items[positions[i]].id), listed))
        remove_copy(batch, positions[i], field);
    rest = json_trim((struct slice){rest.at + line.n, rest.n - line.n});
  }
  bytes_close(&id);
  return rest.n == 0;
}

bool merged_ids_remove_copies(struct merged_ids *ids, struct import_target *target,
                              struct import_batch *batch, struct slice field) {
  static const struct http_client_stream export = {.accept = "application/x-ndjson"};
  struct bytes path = {0};
  bool is_available = true;
  for (size_t first = 0, end = 0; first < ids->items.n; first = end) {
    size_t operands_n = 0;
    path.n = 0;
    bytes_printf(&path, "/v1/collections/%s?fields=id&id:in=", target->collection);
    for (; end < ids->items.n && path.n < PATH_BYTES_MAX; end++) {
      const struct slice id = import_slice(batch, batch->items[ids->items.at[end]].id);
      if (!document_id_is_valid(id)) continue; /* the node refuses this item */
      if (operands_n++ > 0) bytes_append_string(&path, ",");
      append_operand(target, id, &path);
    }
    if (operands_n == 0) continue;
    const struct http_client_call call = {
        .method = "GET", .url = bytes_text(&path), .timeout_ms = RETRY_ATTEMPT_MS, .stream = &export};
    const bool is_answered = import_request(target, call);
    is_available = is_answered || target->client->reply.status / 100 == 4;
    if (!is_available) break;
    if (is_answered && remove_copies_of_listed(target, batch, ids->items.at + first, end - first, field))
      continue;

    /* A proxy may refuse the look-up. Any of the documents may exist then. */
    for (size_t i = first; i < end; i++) remove_copy(batch, ids->items.at[i], field);
    target->client->error[0] = '\0';
    if (!ids->has_warned)
      fputs("coracle import: warning: the look-up of existing documents was refused, so new documents do not "
            "get their id in the field of --id. Import those without --existing=merge\n",
            stderr);
    ids->has_warned = true;
  }
  bytes_close(&path);
  return is_available;
}
