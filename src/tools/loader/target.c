#include "loader/loader.h"

#include "client/reply.h"
#include "terminal/clock.h"
#include "terminal/signals.h"

#include <signal.h>
#include <stdio.h>

enum { ELECTION_MS = 1500 }; /* that a leader may be missing for at the beginning */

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

void import_switch_node(struct import_target *target) {
  enum { PAUSE_MS = 200 };
  const size_t first = target->client->node_at;
  clock_pause_ms(PAUSE_MS);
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
  const uint64_t until_ms = clock_now_ms() + IMPORT_PATIENCE_MS;
  while (!client_send(client, call)) {
    const bool is_refused =
        client->reply.status / 100 == 4 && !reply_has_error_code(&client->reply, "idempotency_key_in_flight");
    if (is_refused || clock_now_ms() > until_ms) return false;
    import_switch_node(target);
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
