/* An import may copy each row's id into a field, and a merge must not write that copy into a stored document
 * (merged_ids.h). So before a batch is sent, this asks the cluster which of its ids exist, and removes the
 * copies from those items. If that cannot be found out, all copies go: a new document without its copy is a
 * smaller harm than a stored value that is overwritten. */
#include "loader/merged_ids.h"

#include "client/reply.h"
#include "csv/id_copy.h"
#include "http/response.h"
#include "store/command.h"

#include <assert.h>
#include <stdio.h>

enum { PATH_BYTES_MAX = 4000 }; /* one more id still fits into the 8 KiB that proxies take */

/* Does nothing if the copy is gone already. */
static void remove_copy(struct import_batch *batch, size_t position, struct slice field) {
  assert(position < batch->n); /* the positions are collected anew for each batch */
  struct import_span *text = &batch->items[position].text;
  text->n = id_copy_remove(batch->text.data + text->at, text->n, field);
}

/* ---- The request ---- */

/* Appends the id as an item of the filter id:in=. Without quotes, 7 finds both the number and the string. Any
 * other id needs them, since it may have a comma, or spaces around a number. */
static void append_operand(const struct import_target *target, struct slice id, struct bytes *path) {
  const bool is_json = json_check(id, target->seed, &(struct json_error){0});
  const bool is_number = is_json && json_trim(id).n == id.n && json_type(id) == JSON_NUMBER;

  struct bytes quoted = {0};
  name_quote(id, &quoted);
  percent_encode(path, is_number ? id : slice_of_bytes(&quoted));
  bytes_close(&quoted);
}

/* One request, which asks for the ids of some consecutive items. */
struct lookup {
  const size_t *positions; /* of those items in the batch */
  size_t n;
  size_t operands_n; /* the number of their ids that are in the path */
  struct bytes path; /* owned */
};

/* Takes as many of the items as fit into one path. */
static struct lookup make_lookup(const struct import_target *target, const struct import_batch *batch,
                                 const size_t *positions, size_t n) {
  struct lookup lookup = {.positions = positions};
  bytes_printf(&lookup.path, "/v1/collections/%s?fields=id&id:in=", target->collection);

  for (; lookup.n < n && lookup.path.n < PATH_BYTES_MAX; lookup.n++) {
    /* No stored document has an invalid id, and the node will refuse this item. */
    const struct slice id = import_slice(batch, batch->items[positions[lookup.n]].id);
    if (!document_id_is_valid(id)) continue;

    if (lookup.operands_n > 0) bytes_append_string(&lookup.path, ",");
    append_operand(target, id, &lookup.path);
    lookup.operands_n++;
  }
  assert(lookup.n > 0); /* a collection's name is short, so the caller always advances */
  return lookup;
}

/* ---- The response ---- */

/* Sets `id` to the id in a line of the response. Returns false if the line is no document. */
static bool read_listed_id(const struct import_target *target, struct slice line, struct bytes *id) {
  if (!json_check(line, target->seed, &(struct json_error){0}) || json_type(line) != JSON_OBJECT)
    return false;
  struct slice value;
  const bool has_id = json_member(line, "id", &value);
  if (!has_id) return false;

  /* The batch has each id as plain text, whether the document has a string or a number. */
  id->n = 0;
  if (json_type(value) == JSON_STRING)
    json_decode(value, id);
  else
    bytes_append_slice(id, value);
  return true;
}

/* Removes the copies of those items that the response lists. Returns false if it is no list of documents. */
static bool remove_copies_of_listed(const struct import_target *target, struct import_batch *batch,
                                    const struct lookup *lookup, struct slice field) {
  struct slice rest = json_trim(slice_of_bytes(&target->client->reply.body));
  struct bytes id = {0};
  while (rest.n > 0) {
    const char *end = memchr(rest.at, '\n', rest.n);
    const struct slice line = {rest.at, end != NULL ? (size_t)(end - rest.at) : rest.n};
    const bool is_document = read_listed_id(target, line, &id);
    if (!is_document) break;

    /* A file may have several rows with one id, so the search goes on after a match. */
    const struct slice listed = {bytes_text(&id), id.n};
    for (size_t i = 0; i < lookup->n; i++) {
      const size_t position = lookup->positions[i];
      if (slice_equal(import_slice(batch, batch->items[position].id), listed))
        remove_copy(batch, position, field);
    }
    rest = json_trim((struct slice){rest.at + line.n, rest.n - line.n});
  }
  bytes_close(&id);
  return rest.n == 0;
}

/* Sends the request, and removes the copies. Returns false if no node is available. */
static bool look_up(struct merged_ids *ids, struct import_target *target, struct import_batch *batch,
                    struct lookup *lookup, struct slice field) {
  /* All of its ids are invalid, so there is nothing to ask. */
  if (lookup->operands_n == 0) return true;

  /* As NDJSON, the list is complete, and has no pages. */
  static const struct http_client_stream export = {.accept = "application/x-ndjson"};
  const struct http_client_call call = {
      .method = "GET", .url = bytes_text(&lookup->path), .timeout_ms = RETRY_ATTEMPT_MS, .stream = &export};
  const bool is_answered = import_request(target, call);

  /* import_request() has retried every failure but a refusal. After such a failure the batch could not be
   * stored either, so the import ends with the client's error. A refusal is handled below. */
  const bool is_refused = !is_answered && target->client->reply.status / 100 == 4;
  if (!is_answered && !is_refused) return false;

  /* Only a success has a list. An empty refusal would read as "no document exists". */
  if (is_answered) {
    const bool is_list = remove_copies_of_listed(target, batch, lookup, field);
    if (is_list) return true;
  }

  /* A proxy may refuse the look-up, or answer with a page of its own, and still pass the writes on. Any of
   * the documents may exist then. The import continues without the copies, so the refusal is no error. */
  for (size_t i = 0; i < lookup->n; i++) remove_copy(batch, lookup->positions[i], field);
  target->client->error[0] = '\0';

  /* One warning serves the whole import, since every later look-up is likely to fail too. */
  if (!ids->has_warned)
    fputs("coracle import: warning: the look-up of existing documents was refused, so new documents do not "
          "get their id in the field of --id. Import those without --existing=merge\n",
          stderr);
  ids->has_warned = true;
  return true;
}

bool merged_ids_remove_copies(struct merged_ids *ids, struct import_target *target,
                              struct import_batch *batch, struct slice field) {
  bool is_available = true;
  for (size_t done_n = 0; done_n < ids->items.n && is_available;) {
    struct lookup lookup = make_lookup(target, batch, ids->items.at + done_n, ids->items.n - done_n);
    is_available = look_up(ids, target, batch, &lookup, field);
    done_n += lookup.n;
    bytes_close(&lookup.path);
  }
  return is_available;
}
