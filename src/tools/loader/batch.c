#include "loader/loader.h"

#include "base/array.h"
#include "client/reply.h"
#include "http/response.h"
#include "loader/dry_run.h"
#include "requests/command.h"
#include "schema/completion.h"
#include "store/command.h"
#include "terminal/clock.h"
#include "terminal/signals.h"

#include <ctype.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

enum {
  BATCH_DOCUMENTS = 10000,
  BATCH_BYTES = 4 << 20,
  PATIENCE_MS = 20000, /* while no document gets on */
  PAUSE_MS = 200,
  ELECTION_MS = 1500,       /* that a leader may be missing for at the beginning */
  LOOK_UP_BYTES_MAX = 4500, /* of the ids in a request; its first line may have 8 KiB */
};

/* ---- The user ends the import ---- */

static volatile sig_atomic_t ended_by; /* the signal's number */

static void end(int number) {
  ended_by = number; /* the next signal ends the process */
}

void import_catch_signals(void) {
  signals_catch_interrupt_once(end);
}

bool import_is_interrupted(void) {
  return ended_by != 0;
}

void import_end_by_signal(void) {
  if (ended_by != 0) signals_die(ended_by);
}

/* ---- The batch ---- */

bool import_batch_is_full(const struct import_batch *batch) {
  return batch->n >= BATCH_DOCUMENTS || batch->text.n >= BATCH_BYTES;
}

struct import_item *import_batch_add(struct import_batch *batch) {
  struct import_item *item = ARRAY_APPEND(batch->items, batch->n, batch->capacity);
  *item = (struct import_item){0};
  return item;
}

struct import_span import_batch_keep(struct import_batch *batch, struct slice text) {
  const struct import_span span = {batch->text.n, text.n};
  bytes_append_slice(&batch->text, text);
  return span;
}

void import_batch_close(struct import_batch *batch) {
  bytes_close(&batch->text);
  free(batch->items);
  *batch = (struct import_batch){0};
}

static size_t count_waiting(const struct import_batch *batch) {
  size_t n = 0;
  for (size_t i = 0; i < batch->n; i++) n += batch->items[i].outcome == IMPORT_WAITS;
  return n;
}

void import_set_outcome(struct import_target *target, struct import_item *item, enum import_outcome outcome) {
  item->outcome = outcome;
  progress_show(&target->progress, ++target->done, target->total);
}

void import_refuse_item(struct import_target *target, struct import_item *item, struct slice why) {
  item->why = import_batch_keep(target->batch, why);
  import_set_outcome(target, item, IMPORT_REFUSED);
}

/* ---- The cluster ---- */

static size_t find_document_limit(const struct cluster_view *view) {
  uint64_t bytes;
  const struct slice options = field_of(json_or_null(slice_of_bytes(&view->body)), "options");
  return find_number(options, "max_document_bytes", &bytes) ? bytes : INT32_MAX;
}

/* Finds the leader through the address in use. The first look learns the cluster's id and its members.
 * Another cluster may answer at a member's address: behind a tunnel, 127.0.0.1 is another host. */
static bool find_leader(struct import_target *target, bool is_first) {
  struct client *client = target->client;
  struct cluster_view view;
  memcpy(client->current, client->node, sizeof client->current);
  client->unreachable[0] = '\0';
  bool is_found = client_find_leader(client, &view);
  if (is_found && is_first) {
    snprintf(target->cluster_id, sizeof target->cluster_id, "%s", view.cluster_id);
    target->document_bytes_max = find_document_limit(&view);
    client_use_members(client, &view);
  } else if (is_found && strcmp(view.cluster_id, target->cluster_id) != 0) {
    is_found = client_fail(client, "%s belongs to another cluster", client->node);
  }
  cluster_view_close(&view);
  return is_found;
}

/* Goes on to the next node that answers. */
static void switch_to_next_node(struct import_target *target) {
  const size_t first = target->client->node_at;
  do client_next_node(target->client);
  while (!find_leader(target, false) && target->client->node_at != first && !import_is_interrupted());
}

static bool find_cluster_through_one_node(struct import_target *target) {
  struct bytes path = {0};
  if (!find_leader(target, target->cluster_id[0] == '\0')) return false;
  /* A read waits for a leader during an election, and a cluster without a majority says so. */
  bytes_printf(&path, "/v1/collections/%s?limit=1&count=false&wait_ms=%d", target->collection,
               clock_stretch_ms(ELECTION_MS));
  const bool is_led = client_request(target->client, "GET", bytes_text(&path), NULL);
  bytes_close(&path);
  target->is_serial = target->client->reply.has_serial_ids;
  if (is_led && target->fields_since == 0) target->fields_since = target->client->reply.revision;
  return is_led;
}

static enum node_attempt look_for_cluster(struct client *client, void *target) {
  if (find_cluster_through_one_node(target)) return NODE_DONE;
  /* The node may have died since it was chosen. */
  return client->reply.status == 0 ? NODE_UNAVAILABLE : NODE_FAILED;
}

bool import_find_cluster(struct import_target *target) {
  return client_try_each_node(target->client, look_for_cluster, target) == NODE_DONE;
}

bool import_request(struct import_target *target, struct http_client_call call) {
  struct client *client = target->client;
  const uint64_t until_ms = clock_now_ms() + PATIENCE_MS;
  while (!client_send(client, call)) {
    const bool is_refused =
        client->reply.status / 100 == 4 && !reply_has_error_code(&client->reply, "idempotency_key_in_flight");
    if (is_refused || clock_now_ms() > until_ms) return false;
    clock_pause_ms(PAUSE_MS);
    switch_to_next_node(target);
  }
  return true;
}

static struct slice read_list(struct import_target *target, bool counts, struct slice fields) {
  struct bytes body = {0};
  bytes_printf(&body, "{\"reads\":[{\"path\":\"%s\",\"count\":%s,", target->collection,
               counts ? "true" : "false");
  bytes_append_slice(&body, fields);
  bytes_append_string(&body, "}]}");
  const struct http_client_call call = {.method = "POST",
                                        .url = "/v1/reads",
                                        .json = bytes_text(&body),
                                        .timeout_ms = clock_stretch_ms(IMPORT_STEP_TIMEOUT_MS)};
  const bool is_answered = import_request(target, call);
  bytes_close(&body);
  if (!is_answered) return slice_of("null");

  struct json_cursor results = elements_of(reply_json(&target->client->reply), "results");
  struct slice result;
  const bool has_result = json_next_element(&results, &result);
  if (has_result && json_type(field_of(result, "documents")) == JSON_ARRAY) return result;
  client_fail_on_response(target->client);
  return slice_of("null");
}

struct slice import_read_list(struct import_target *target, struct slice fields) {
  return read_list(target, false, fields);
}

struct slice import_read_counted_list(struct import_target *target, struct slice fields) {
  return read_list(target, true, fields);
}

/* ---- Answers in lines ---- */

/* Splits a piece of a streamed response into lines, and calls `take` for each that is a JSON object. An
 * unfinished line waits in target->line for the next piece. */
static void take_lines(struct import_target *target, struct slice piece,
                       void (*take)(struct import_target *, struct slice object)) {
  while (piece.n > 0) {
    const char *end = memchr(piece.at, '\n', piece.n);
    const size_t n = end != NULL ? (size_t)(end - piece.at) : piece.n;
    bytes_append(&target->line, piece.at, n);
    if (end == NULL) return;
    piece = (struct slice){end + 1, piece.n - n - 1};
    const struct slice line = json_or_null(slice_of_bytes(&target->line));
    if (json_type(line) == JSON_OBJECT) take(target, line);
    target->line.n = 0;
  }
}

static void read_text(struct slice object, const char *name, struct bytes *out) {
  struct slice value;
  if (!json_member(object, name, &value)) return;
  if (json_type(value) == JSON_STRING)
    json_decode(value, out);
  else
    bytes_append_slice(out, value);
}

/* ---- Documents that are there ---- */

/* Tells whether it matters what the cluster has with this id. */
static bool needs_comparison(const struct import_target *target, const struct import_item *item) {
  if (item->outcome != IMPORT_WAITS) return false;
  if (target->dry_run != NULL) return !item->lacks_number;
  return item->exists || target->existing == IMPORT_REPLACE;
}

void import_take_comparison(struct import_target *target, struct import_item *item, bool is_equal) {
  if (is_equal && item->may_be_stored) {
    /* An earlier attempt may have stored it, and its answer was lost. */
    import_set_outcome(target, item, item->differs_from_stored ? IMPORT_REPLACED : IMPORT_CREATED);
  } else if (is_equal) {
    import_set_outcome(target, item, IMPORT_UNCHANGED);
  } else if (target->existing == IMPORT_REPLACE) {
    /* The item keeps waiting, and is sent next. */
    item->differs_from_stored = true;
  } else {
    import_refuse_item(
        target, item,
        slice_of("a different document with this id already exists. Pass --existing=replace or "
                 "--existing=merge to change the existing document"));
  }
}

/* Compares a stored document, byte for byte, with the item of the current look-up that has its id. */
static void compare_stored_document(struct import_target *target, struct slice stored) {
  const struct import_batch *batch = target->batch;
  struct bytes id = {0};
  read_text(stored, "id", &id);
  if (id.data == NULL) return; /* a line without an id is no document */

  for (size_t i = target->asked_first; i < target->asked_end; i++) {
    struct import_item *item = &batch->items[i];
    if (!needs_comparison(target, item) || !slice_equal(import_slice(batch, item->id), slice_of_bytes(&id)))
      continue;
    /* A merge may have several items with one id, so the search goes on. */
    if (target->dry_run != NULL) {
      dry_run_take_item(target->dry_run, target, item, stored);
      continue;
    }
    /* A replacement stores its own spelling. Otherwise the node's comparison applies, in which 2 equals 2.0.
     */
    const struct completed_document sent = {
        .text = {.data = batch->text.data + item->text.at, .n = item->text.n}};
    import_take_comparison(target, item,
                           target->existing == IMPORT_REPLACE
                               ? slice_equal(import_slice(batch, item->text), stored)
                               : completed_document_equals(&sent, stored));
    break;
  }
  bytes_close(&id);
}

static bool take_documents(void *context, struct slice piece) {
  take_lines(context, piece, compare_stored_document);
  return true;
}

/* Appends the id, percent-encoded, as an item of the filter id:in=. */
static void append_id(struct bytes *path, struct slice id) {
  struct bytes text = {0};
  size_t digits = 0;
  while (digits < id.n && (isdigit((unsigned char)id.at[digits]) || id.at[digits] == '-')) digits++;
  /* Without quotes, 7 finds both the number and the string. Any other id is quoted, since it may have a
   * comma. */
  if (digits == id.n)
    bytes_append_slice(&text, id);
  else
    name_quote(id, &text);
  percent_encode(path, slice_of_bytes(&text));
  bytes_close(&text);
}

/* Fetches the stored documents of the items that need a comparison. The stream compares each as it arrives,
 * which may give its item an outcome. Returns false if a request fails. */
static bool compare_with_stored(struct import_target *target) {
  const struct http_client_stream stream = {
      .context = target, .accept = "application/x-ndjson", .write = take_documents};
  struct import_batch *batch = target->batch;
  struct bytes path = {0};
  bool is_answered = true;
  /* A URL's length is limited, so each request covers only the items from asked_first to before asked_end. */
  for (target->asked_end = 0; is_answered && target->asked_end < batch->n;) {
    size_t ids_n = 0;
    path.n = target->line.n = 0;
    bytes_printf(&path, "/v1/collections/%s?id:in=", target->collection);
    for (target->asked_first = target->asked_end; target->asked_end < batch->n && path.n < LOOK_UP_BYTES_MAX;
         target->asked_end++) {
      const struct import_item *item = &batch->items[target->asked_end];
      if (!needs_comparison(target, item)) continue;
      if (ids_n++ > 0) bytes_append_string(&path, ",");
      append_id(&path, import_slice(batch, item->id));
    }
    if (ids_n == 0) continue;
    is_answered = client_request_streamed(target->client, "GET", bytes_text(&path), &stream);
  }
  /* If an item was said to exist but still waits, its document has been deleted since. Without the flag it is
   * sent again. */
  for (size_t i = 0; is_answered && i < batch->n; i++) batch->items[i].exists = false;
  bytes_close(&path);
  return is_answered;
}

/* ---- Documents on their way ---- */

static bool rewind_body(void *context) {
  struct import_target *target = context;
  target->body_at = target->line.n = 0;
  return true;
}

static ssize_t read_body(void *context, void *to, size_t n) {
  struct import_target *target = context;
  const size_t taken = smaller_of(n, target->body.n - target->body_at);
  if (taken > 0) memcpy(to, target->body.data + target->body_at, taken);
  target->body_at += taken;
  return (ssize_t)taken;
}

void import_take_failure(struct import_target *target, struct import_item *item, uint64_t status,
                         struct slice result) {
  struct slice equal;
  struct bytes code = {0}, detail = {0};
  read_text(result, "code", &code);
  read_text(result, "detail", &detail);
  if (slice_is(slice_of_bytes(&code), "document_exists")) {
    /* That is no error if both documents are equal. If the schema has completed the line, the node has
     * compared them. Otherwise the item is marked, and the stored document is fetched later. */
    if (json_member(result, "equal", &equal))
      import_take_comparison(target, item, json_type(equal) == JSON_TRUE);
    else
      item->exists = true;
  } else if (status >= 500 || slice_is(slice_of_bytes(&code), "write_conflict")) {
    /* The failure may pass, so the item is sent again. This only records the reason. */
    client_fail(target->client, "%s", bytes_text(&detail));
  } else {
    if (slice_is(slice_of_bytes(&code), "document_too_large")) {
      /* Only the first sentence is kept, since the second is advice for curl. */
      const char *sentence_end = memmem(detail.data, detail.n, ". ", 2);
      if (sentence_end != NULL) detail.n = (size_t)(sentence_end - (const char *)detail.data);
    }
    const struct slice reference = field_of(result, "reference");
    item->lacks_parent = slice_is(slice_of_bytes(&code), "reference_missing") &&
                         slice_equal(field_of(reference, "to"), field_of(reference, "collection"));
    import_refuse_item(target, item, slice_of_bytes(&detail));
  }
  bytes_close(&code);
  bytes_close(&detail);
}

void import_take_success(struct import_target *target, struct import_item *item, uint64_t status,
                         struct slice result) {
  if (target->revision == 0) target->revision = number_of(result, "revision");
  import_set_outcome(target, item, status == 201 ? IMPORT_CREATED : IMPORT_REPLACED);
}

static void take_outcome(struct import_target *target, struct import_item *item, uint64_t status,
                         struct slice result) {
  item->is_answered = status != 504; /* after a 504, the document may or may not be stored */
  if (status < 300)
    import_take_success(target, item, status, result);
  else
    import_take_failure(target, item, status, result);
}

/* Hands over one result of the node, such as {"line":3,"status":201}, with its item. A malformed or repeated
 * result is ignored. */
static void take_result(struct import_target *target, struct slice result) {
  struct slice value;
  uint64_t line, status;
  if (!json_member(result, "line", &value) || !slice_to_u64(value, &line)) return;
  if (!json_member(result, "status", &value) || !slice_to_u64(value, &status)) return;
  /* The node counts the lines of the request from 1, and `sent` maps them to the batch's items. */
  if (line == 0 || line > target->sent_n) return;
  struct import_item *item = &target->batch->items[target->sent[line - 1]];
  if (item->outcome == IMPORT_WAITS) target->take_result(target, item, status, result);
}

static bool take_results(void *context, struct slice piece) {
  take_lines(context, piece, take_result);
  return true;
}

void import_append_write_parameters(const struct import_target *target, struct bytes *query) {
  static const char *const words[] = {
      [IMPORT_FAIL] = "fail", [IMPORT_REPLACE] = "replace", [IMPORT_MERGE] = "merge"};
  bytes_printf(query, "existing=%s%s", words[target->existing],
               target->keeps_timestamps ? "&timestamps=keep" : "");
}

bool import_post_items(struct import_target *target, const char *query, import_result_handler *take) {
  const struct http_client_stream stream = {.context = target,
                                            .type = "application/x-ndjson",
                                            .rewind = rewind_body,
                                            .read = read_body,
                                            .write = take_results};
  struct import_batch *batch = target->batch;
  struct bytes path = {0}, headers = {0};
  target->sent_n = target->body.n = 0;
  for (size_t i = 0; i < batch->n; i++) {
    struct import_item *item = &batch->items[i];
    if (item->outcome != IMPORT_WAITS || item->is_held_back) continue;
    item->is_answered = false;
    *ARRAY_APPEND(target->sent, target->sent_n, target->sent_capacity) = i;
    bytes_append_slice(&target->body, import_slice(batch, item->text));
    bytes_append_string(&target->body, "\n");
  }
  /* Only a later attempt ends an abandoned one, so it is sent even if all documents were found stored. */
  if (target->sent_n == 0 && !target->has_abandoned_attempt) return true;

  target->take_result = take;
  bytes_printf(&path, "/v1/collections/%s?%s", target->collection, query);
  bytes_printf(&headers, "Prefer: " FIELDS_SINCE_FORMAT "\r\n", target->fields_since);
  const struct http_client_call call = {.method = "POST",
                                        .url = bytes_text(&path),
                                        .headers = bytes_text(&headers),
                                        .timeout_ms = IMPORT_STEP_TIMEOUT_MS,
                                        .stream = &stream};
  const bool is_answered = client_send(target->client, call);
  bytes_close(&path);
  bytes_close(&headers);
  return is_answered;
}

void import_note_unanswered(struct import_target *target, bool is_request_answered) {
  target->has_abandoned_attempt = !is_request_answered;
  /* A line without a result may be stored. If it is found later, it counts as written, not as unchanged. */
  for (size_t i = 0; i < target->sent_n; i++) {
    struct import_item *item = &target->batch->items[target->sent[i]];
    item->may_be_stored = item->may_be_stored || !item->is_answered;
  }
}

static bool send_documents(struct import_target *target) {
  /* An item whose id is known to exist waits for a comparison instead. */
  struct import_item *items = target->batch->items;
  for (size_t i = 0; i < target->batch->n; i++) items[i].is_held_back = items[i].exists;

  struct bytes query = {0};
  import_append_write_parameters(target, &query);
  const bool is_answered = import_post_items(target, bytes_text(&query), take_outcome);
  import_note_unanswered(target, is_answered);
  bytes_close(&query);
  return is_answered;
}

/* Gives each item the outcome that storing it would have. Returns false if a request has failed. */
static bool foresee_outcomes(struct import_target *target) {
  struct import_batch *batch = target->batch;
  /* An invalid id could make the whole look-up fail. */
  for (size_t i = 0; i < batch->n; i++) {
    struct import_item *item = &batch->items[i];
    if (item->outcome != IMPORT_WAITS || document_id_is_valid(import_slice(batch, item->id))) continue;
    struct bytes why = {0};
    bytes_printf(&why, "an id must have 1 to %d bytes and no control characters, and cannot be . or ..",
                 DOCUMENT_ID_BYTES_MAX);
    import_refuse_item(target, item, slice_of_bytes(&why));
    bytes_close(&why);
  }

  if (!compare_with_stored(target)) return false;
  for (size_t i = 0; i < batch->n; i++)
    if (batch->items[i].outcome == IMPORT_WAITS)
      dry_run_take_item(target->dry_run, target, &batch->items[i], (struct slice){0});
  return true;
}

/* Makes one attempt for the items that wait. Returns false if a request has failed. */
static bool try_batch(struct import_target *target) {
  if (target->key != NULL) return import_try_by_key(target);
  if (target->dry_run != NULL) return foresee_outcomes(target);
  /* A replacement compares first, so that equal documents are not written again. */
  if (target->existing == IMPORT_REPLACE) return compare_with_stored(target) && send_documents(target);
  /* A creation compares afterwards, and only where an id exists, to tell "unchanged" from "refused". */
  if (target->existing == IMPORT_FAIL) return send_documents(target) && compare_with_stored(target);
  return send_documents(target);
}

/* Tries one node after the other, and returns true once each item is stored, unchanged or refused. */
bool import_store(struct import_target *target, struct import_batch *batch) {
  struct client *client = target->client;
  uint64_t last_progress_ms = clock_now_ms();
  target->batch = batch;
  for (bool is_first_try = true;; is_first_try = false) {
    const uint64_t done_before = target->done;
    const bool is_answered = try_batch(target);
    /* An unanswered request could still arrive and undo later writes, so one more attempt must end it. */
    if (count_waiting(batch) == 0 && !target->has_abandoned_attempt) return true;

    /* A 4xx for the whole request would come again, unless it only asks for a newer attempt. */
    const bool is_refused = !is_answered && client->reply.status / 100 == 4 &&
                            !reply_has_error_code(&client->reply, "stale_attempt");
    /* The time limit counts from the last attempt that gave any item its outcome. */
    if (target->done > done_before) last_progress_ms = clock_now_ms();
    if (is_refused || target->cannot_continue || import_is_interrupted() ||
        clock_now_ms() > last_progress_ms + PATIENCE_MS)
      return false;

    progress_end(&target->progress);
    if (is_first_try) fprintf(stderr, "coracle import: %s\nTrying again.\n", client->error);
    clock_pause_ms(PAUSE_MS);
    switch_to_next_node(target);
  }
}

void import_target_close(struct import_target *target) {
  bytes_close(&target->body);
  bytes_close(&target->line);
  bytes_close(&target->id_advice);
  free(target->sent);
}
