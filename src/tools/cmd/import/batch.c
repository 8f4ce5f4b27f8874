#include "cmd/import/import.h"

#include "base/array.h"
#include "http/response.h"
#include "terminal/clock.h"
#include "terminal/signals.h"

#include <ctype.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

enum {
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

bool import_is_ended(void) {
  return ended_by != 0;
}

void import_end_by_signal(void) {
  if (ended_by != 0) signals_die(ended_by);
}

/* ---- The batch ---- */

struct import_item *import_batch_add(struct import_batch *batch) {
  struct import_item *item = ARRAY_APPEND(batch->items, batch->n, batch->capacity);
  *item = (struct import_item){0};
  return item;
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

static void settle(struct import_target *target, struct import_item *item, enum import_outcome outcome) {
  item->outcome = outcome;
  progress_show(&target->progress, ++target->done, target->total);
}

static void refuse(struct import_target *target, struct import_item *item, struct slice why) {
  struct bytes *text = &target->batch->text;
  item->why = (struct import_span){text->n, why.n};
  bytes_append_slice(text, why);
  settle(target, item, IMPORT_REFUSED);
}

/* ---- The cluster ---- */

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
    client_use_members(client, &view);
  } else if (is_found && strcmp(view.cluster_id, target->cluster_id) != 0) {
    is_found = client_fail(client, "%s belongs to another cluster", client->node);
  }
  cluster_view_close(&view);
  return is_found;
}

/* Goes on to the next node that answers. */
static void find_next(struct import_target *target) {
  const size_t first = target->client->node_at;
  do client_next_node(target->client);
  while (!find_leader(target, false) && target->client->node_at != first && !import_is_ended());
}

bool import_find_cluster(struct import_target *target) {
  struct bytes path = {0};
  if (!find_leader(target, true)) return false;
  /* A read waits for a leader during an election, and a cluster without a majority says so. */
  bytes_printf(&path, "/v1/collections/%s?limit=1&count=false&wait_ms=%d", target->collection,
               clock_stretch_ms(ELECTION_MS));
  const bool is_led = client_request(target->client, "GET", bytes_text(&path), NULL);
  bytes_close(&path);
  return is_led;
}

/* ---- Answers in lines ---- */

/* Passes each whole line of an answer on, if it is an object. The rest of the piece waits in target->line. */
static void take_lines(struct import_target *target, struct slice piece,
                       void (*take)(struct import_target *, struct slice object)) {
  struct json_error error;
  while (piece.n > 0) {
    const char *end = memchr(piece.at, '\n', piece.n);
    const size_t n = end != NULL ? (size_t)(end - piece.at) : piece.n;
    bytes_append(&target->line, piece.at, n);
    if (end == NULL) return;
    piece = (struct slice){end + 1, piece.n - n - 1};
    const struct slice line = slice_of_bytes(&target->line);
    if (json_check(line, target->seed, &error) && json_type(line) == JSON_OBJECT) take(target, line);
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
static bool is_compared(const struct import_target *target, const struct import_item *item) {
  return item->outcome == IMPORT_WAITS && (item->exists || target->existing == IMPORT_REPLACE);
}

/* Settles an item whose id exists, unless it has to replace a different document. */
static void take_comparison(struct import_target *target, struct import_item *item, bool is_equal) {
  if (is_equal && item->may_be_stored) {
    /* An earlier attempt may have stored it, and its answer was lost. */
    settle(target, item, item->is_other ? IMPORT_REPLACED : IMPORT_CREATED);
  } else if (is_equal) {
    settle(target, item, IMPORT_UNCHANGED);
  } else if (target->existing == IMPORT_REPLACE) {
    item->is_other = true;
  } else {
    refuse(target, item,
           slice_of("a different document with this id already exists. Pass --existing=replace or "
                    "--existing=merge to change the existing document"));
  }
}

/* Compares a document of the cluster with the one of the batch that has its id. */
static void compare(struct import_target *target, struct slice there) {
  const struct import_batch *batch = target->batch;
  struct bytes id = {0};
  size_t i = target->asked_first;
  read_text(there, "id", &id);
  while (i < target->asked_end &&
         !(is_compared(target, &batch->items[i]) &&
           slice_equal(import_slice(batch, batch->items[i].id), slice_of_bytes(&id))))
    i++;
  bytes_close(&id);
  if (i == target->asked_end) return;
  struct import_item *item = &batch->items[i];
  take_comparison(target, item, slice_equal(import_slice(batch, item->text), there));
}

static bool take_documents(void *context, struct slice piece) {
  take_lines(context, piece, compare);
  return true;
}

/* Appends the id for a condition. Without quotes it finds numbers and strings; with them it may have a comma.
 */
static void append_id(struct bytes *path, struct slice id) {
  struct bytes text = {0};
  size_t digits = 0;
  while (digits < id.n && (isdigit((unsigned char)id.at[digits]) || id.at[digits] == '-')) digits++;
  if (digits == id.n)
    bytes_append_slice(&text, id);
  else
    name_quote(id, &text);
  percent_encode(path, slice_of_bytes(&text));
  bytes_close(&text);
}

/* Looks up the documents that have ids of the batch, and compares them. False: client->error has the reason.
 */
static bool look_up(struct import_target *target) {
  const struct http_client_stream stream = {
      .context = target, .accept = "application/x-ndjson", .write = take_documents};
  struct import_batch *batch = target->batch;
  struct bytes path = {0};
  bool is_answered = true;
  for (target->asked_end = 0; is_answered && target->asked_end < batch->n;) {
    size_t ids_n = 0;
    path.n = target->line.n = 0;
    bytes_printf(&path, "/v1/collections/%s?id:in=", target->collection);
    for (target->asked_first = target->asked_end; target->asked_end < batch->n && path.n < LOOK_UP_BYTES_MAX;
         target->asked_end++) {
      const struct import_item *item = &batch->items[target->asked_end];
      if (!is_compared(target, item)) continue;
      if (ids_n++ > 0) bytes_append_string(&path, ",");
      append_id(&path, import_slice(batch, item->id));
    }
    if (ids_n == 0) continue;
    is_answered = client_request_streamed(target->client, "GET", bytes_text(&path), &stream);
  }
  /* A document that was not found was deleted in the meantime, and can be created. */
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

/* Takes the result of a line. */
static void take_result(struct import_target *target, struct slice result) {
  struct slice value;
  struct bytes code = {0}, detail = {0};
  uint64_t line, status;
  if (!json_member(result, "line", &value) || !slice_to_u64(value, &line) || line == 0 ||
      line > target->sent_n || !json_member(result, "status", &value) || !slice_to_u64(value, &status))
    return;
  struct import_item *item = &target->batch->items[target->sent[line - 1]];
  if (item->outcome != IMPORT_WAITS) return;
  item->is_answered = status != 504; /* its outcome is unknown */
  if (status < 300) {
    settle(target, item, status == 201 ? IMPORT_CREATED : IMPORT_REPLACED);
    return;
  }
  read_text(result, "code", &code);
  read_text(result, "detail", &detail);
  /* The second sentence is about how curl sends files. */
  const char *first_end =
      slice_is(slice_of_bytes(&code), "document_too_large") ? memmem(detail.data, detail.n, ". ", 2) : NULL;
  if (first_end != NULL) detail.n = (size_t)(first_end - (const char *)detail.data);
  const bool exists = slice_is(slice_of_bytes(&code), "document_exists");
  /* If the schema has completed the line, only the node can compare it with the stored document. */
  if (exists && json_member(result, "equal", &value))
    take_comparison(target, item, json_type(value) == JSON_TRUE);
  else if (exists)
    item->exists = true;
  else if (status >= 500 || slice_is(slice_of_bytes(&code), "write_conflict")) /* it can be sent again */
    client_fail(target->client, "%s", bytes_text(&detail));
  else
    refuse(target, item, slice_of_bytes(&detail));
  bytes_close(&code);
  bytes_close(&detail);
}

static bool take_results(void *context, struct slice piece) {
  take_lines(context, piece, take_result);
  return true;
}

/* Sends the documents that wait, and takes their results. False: client->error has the reason. */
static bool send_documents(struct import_target *target) {
  enum { STEP_TIMEOUT_MS = 30000 }; /* a node may wait for the next leader before it answers */
  static const char *const words[] = {
      [IMPORT_FAIL] = "fail", [IMPORT_REPLACE] = "replace", [IMPORT_MERGE] = "merge"};
  const struct http_client_stream stream = {.context = target,
                                            .type = "application/x-ndjson",
                                            .rewind = rewind_body,
                                            .read = read_body,
                                            .write = take_results};
  struct import_batch *batch = target->batch;
  struct bytes path = {0};
  target->sent_n = target->body.n = 0;
  for (size_t i = 0; i < batch->n; i++) {
    struct import_item *item = &batch->items[i];
    if (item->outcome != IMPORT_WAITS || item->exists) continue;
    item->is_answered = false;
    *ARRAY_APPEND(target->sent, target->sent_n, target->sent_capacity) = i;
    bytes_append_slice(&target->body, import_slice(batch, item->text));
    bytes_append_string(&target->body, "\n");
  }
  /* Only a later attempt ends an abandoned one, so it is sent even if all documents were found stored. */
  if (target->sent_n == 0 && !target->has_abandoned_attempt) return true;
  bytes_printf(&path, "/v1/collections/%s?existing=%s", target->collection, words[target->existing]);
  if (target->change_id[0] == '\0') retry_make_key(target->change_id);
  char prefer[sizeof "Prefer: change=\r\n" + RETRY_KEY_BYTES];
  snprintf(prefer, sizeof prefer, "Prefer: change=%s\r\n", target->change_id);
  const struct http_client_call call = {.method = "POST",
                                        .url = bytes_text(&path),
                                        .headers = prefer,
                                        .timeout_ms = STEP_TIMEOUT_MS,
                                        .stream = &stream};
  const bool is_answered = client_send(target->client, call);
  target->has_abandoned_attempt = !is_answered;
  for (size_t i = 0; i < target->sent_n; i++) {
    struct import_item *item = &batch->items[target->sent[i]];
    item->may_be_stored = item->may_be_stored || !item->is_answered;
  }
  bytes_close(&path);
  return is_answered;
}

bool import_store(struct import_target *target, struct import_batch *batch) {
  struct client *client = target->client;
  uint64_t moved_ms = clock_now_ms();
  bool is_told = false;
  target->batch = batch;
  for (;;) {
    const uint64_t done = target->done;
    const bool is_answered = (target->existing != IMPORT_REPLACE || look_up(target)) &&
                             send_documents(target) && (target->existing != IMPORT_FAIL || look_up(target));
    const bool is_refused = !is_answered && client->reply.status / 100 == 4 &&
                            !reply_has_error_code(&client->reply, "stale_attempt");
    if (count_waiting(batch) == 0 && !target->has_abandoned_attempt) return true;
    if (target->done > done) moved_ms = clock_now_ms();
    if (is_refused || import_is_ended() || clock_now_ms() > moved_ms + PATIENCE_MS) return false;
    progress_end(&target->progress);
    if (!is_told) fprintf(stderr, "coracle import: %s\nTrying again.\n", client->error);
    is_told = true;
    clock_pause_ms(PAUSE_MS);
    find_next(target);
  }
}

void import_target_close(struct import_target *target) {
  bytes_close(&target->body);
  bytes_close(&target->line);
  free(target->sent);
}
