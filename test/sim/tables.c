/* The clients of the workloads "tables" and "memory" (tables.h), and their shortages of memory.
 *
 * Requests come in bursts, a few events apart, so that writes are applied in the middle of scans. Exports
 * have clients that stop reading for seconds, and keep old views. */
#include "tables.h"

#include <inttypes.h>

#define COLLECTIONS "/v1/collections/"
#define SEARCH "{\"fields\":{\"text\":1}}"

enum {
  MIB = 1024 * 1024,
  CALLS_MAX = 16,
  BURSTS = 30,
  HEAVY_BURSTS = 10,
  CALM_BURSTS = 3, /* after the faults */
  BURST_EVERY_MS = 250,
  PATIENCE_MS = 8000,
  STEP_MS = 30000,
  STAGED_ROWS_MIN = 65, /* a transaction on so many takes several turns */
  TRANSACTION_ROWS_MAX = 500,
  PROCESS_BYTES = 4 * MIB,     /* of code, stacks and libraries */
  LOW_LIMIT_BYTES = 100 * MIB, /* in the workload "memory" */
  HIGH_LIMIT_BYTES = 512 * MIB,
};

static const char *const collections[SIDES] = {"table", "twin"};

struct table_call {
  enum call_kind { CALL_NONE, CALL_WRITE, CALL_READ, CALL_EXPORT } kind;
  struct client client;
  uint64_t asked_ms, reads_from_ms;
  struct bytes read; /* as from table_draw_read() */
  json_t *last;      /* the row that the page follows; NULL for the first page */
};

struct table_clients {
  struct sim *sim;
  struct table table;
  struct table_call calls[CALLS_MAX];
  int node;                            /* gets the next request */
  bool is_calm;                        /* there are no faults, so every read must succeed */
  struct bytes target, body;           /* of the next request */
  unsigned fillers;                    /* documents that only take memory */
  uint64_t relief_ms[WORLD_NODES_MAX]; /* when the node's shortage of memory ends; 0: it has none */
};

static unsigned below(struct table_clients *c, uint64_t limit) {
  return (unsigned)sim_dice(c->sim, limit);
}

/* ---- Calls ---- */

static void end_call(struct table_call *call) {
  if (call->kind != CALL_NONE) client_close(&call->client);
  bytes_close(&call->read);
  *call = (struct table_call){0};
}

/* Sends c->target and c->body, and empties them. If all clients wait, the first of them gives up. */
static struct table_call *send_call(struct table_clients *c, enum call_kind kind, const char *method,
                                    const char *headers) {
  struct table_call *call = c->calls;
  for (struct table_call *other = c->calls; other < c->calls + CALLS_MAX; other++)
    if (other->asked_ms < call->asked_ms) call = other;
  end_call(call);
  *call = (struct table_call){.kind = kind, .asked_ms = world_now_ms(c->sim->world)};
  world_trace(c->sim->world, c->node, "is asked %s %.100s, with %zu bytes", method, bytes_text(&c->target),
              c->body.n);
  workload_connect(c->sim, &call->client, c->node);
  client_ask_if(&call->client, method, bytes_text(&c->target), c->body.n > 0 ? bytes_text(&c->body) : NULL,
                headers);
  c->target.n = c->body.n = 0;
  c->sim->counts[COUNT_REQUESTS]++;
  return call;
}

static void append_filter(struct bytes *target, const struct bytes *filter) {
  bytes_append_string(target, "filter=");
  for (const uint8_t *at = filter->data; at < filter->data + filter->n; at++)
    bytes_printf(target, *at >= '0' && *at <= '9' ? "%c" : "%%%02X", *at);
}

/* ---- Writes ---- */

static void add_operations(struct table_clients *c, const char *method, unsigned row, struct bytes *body) {
  for (enum side side = 0; side < SIDES; side++) {
    bytes_printf(&c->body, "%s{\"method\":\"%s\",\"path\":\"%s/", c->body.n > 0 ? "," : "{\"operations\":[",
                 method, collections[side]);
    table_write_id(&c->table, row, &c->body);
    bytes_printf(&c->body, "\"%s%s}", body->n > 0 ? ",\"body\":" : "", bytes_text(body));
  }
  body->n = 0;
}

/* Writes some neighbouring rows, and those in which a failed bulk write has left the twin different. */
static void send_transaction(struct table_clients *c, unsigned first, unsigned n) {
  struct table *t = &c->table;
  const unsigned deleted_percent = happens(c->sim, 15) ? 95 : 5,
                 patched_percent = happens(c->sim, 50) ? 100 : 30;
  struct bytes body = {0};
  for (unsigned row = 0, written = 0;
       row < t->rows_n && written < TRANSACTION_ROWS_MAX && c->body.n < MIB / 2; row++) {
    const bool differs = table_row_differs(t, row, UINT64_MAX);
    const struct slice old = table_text_at(t, TABLE, row, UINT64_MAX);
    if (!differs && (row < first || row >= first + n)) continue;
    written++;
    if (!differs && old.n > 0 && happens(c->sim, deleted_percent)) {
      add_operations(c, "delete", row, &body);
    } else if (!differs && memmem(old.n > 0 ? old.at : "", old.n, "\"tags\":[", 8) != NULL &&
               happens(c->sim, 15)) {
      bytes_printf(&body, "[{\"op\":\"add\",\"path\":\"/tags/0\",\"value\":\"val%u\"}]", below(c, 50));
      add_operations(c, "patch", row, &body);
    } else if (!differs && old.n > 0 && happens(c->sim, patched_percent)) {
      table_draw_patch(t, row, &body);
      add_operations(c, "patch", row, &body);
    } else {
      table_draw_row(t, row, &body);
      add_operations(c, "put", row, &body);
    }
  }
  if (happens(c->sim, 10)) {
    table_draw_filter(t, &body);
    bytes_printf(&c->body, ",{\"method\":\"check\",\"path\":\"table\",\"if_match\":\"*\",\"filter\":%s}",
                 bytes_text(&body));
  }
  bytes_append_string(&c->body, "]}");
  bytes_append_string(&c->target, "/v1/transactions");
  send_call(c, CALL_WRITE, "POST", "");
  bytes_close(&body);
}

static void send_to_both(struct table_clients *c, const char *method, const char *rest, const char *headers,
                         const char *body) {
  for (enum side side = 0; side < SIDES; side++) {
    bytes_printf(&c->target, COLLECTIONS "%s%s", collections[side], rest);
    bytes_append_string(&c->body, body);
    send_call(c, CALL_WRITE, method, headers);
  }
}

static void send_import(struct table_clients *c, unsigned first, unsigned n) {
  struct bytes lines = {0};
  for (unsigned row = first; row < first + n; row++) {
    table_draw_row(&c->table, row, &lines);
    bytes_append_string(&lines, "\n");
  }
  send_to_both(c, "POST", "?existing=replace", "Content-Type: application/x-ndjson\r\n", bytes_text(&lines));
  bytes_close(&lines);
}

static void send_change_by_filter(struct table_clients *c, unsigned n) {
  const bool deletes = happens(c->sim, 25);
  struct bytes rest = {0}, body = {0};
  if (deletes && n % 2 == 0) { /* only a delete of all matches may take a large entry */
    bytes_printf(&rest, "?size:eq=%u&limit=all", n % 3);
    send_to_both(c, "DELETE", bytes_text(&rest), "", "");
    bytes_close(&rest);
    return;
  }
  bytes_printf(&rest, "?filter=body&fields=id&limit=%u%s", n, ONE_OF(c->sim, "", "", "&sort=-price"));
  bytes_append_string(&body, "{\"filter\":");
  table_draw_filter(&c->table, &body);
  if (!deletes) bytes_append_string(&body, ",\"patch\":");
  const size_t patch_at = body.n;
  while (!deletes && (body.n == patch_at || body.n > patch_at + 500)) { /* no huge array for many rows */
    body.n = patch_at;
    table_draw_patch(&c->table, 0, &body);
  }
  bytes_append_string(&body, "}");
  send_to_both(c, deletes ? "DELETE" : "PATCH", bytes_text(&rest), "", bytes_text(&body));
  bytes_close(&rest);
  bytes_close(&body);
}

/* After the indexes on columns come the index of words, the unique index, and the search. */
enum { WORD_INDEX = TABLE_INDEXES, UNIQUE_INDEX, SEARCH_INDEX, DECLARATIONS };

static void send_declaration(struct table_clients *c, unsigned i, bool removes) {
  const char *method = removes ? "DELETE" : "PUT";
  if (i == SEARCH_INDEX) {
    send_to_both(c, method, "/search/current", "", removes ? "" : SEARCH);
    return;
  }
  bytes_append_string(&c->target, COLLECTIONS "table/indexes/");
  if (i < TABLE_INDEXES) {
    table_write_index(&c->table.indexes[i], &c->target);
    if (!removes && c->table.indexes[i].is_caseless && happens(c->sim, 80))
      bytes_append_string(&c->target, "?collation=caseless");
  } else {
    bytes_append_string(&c->target, i == WORD_INDEX ? "*" : removes ? "code" : "code?unique=caseless");
  }
  send_call(c, CALL_WRITE, method, "");
  c->sim->counts[COUNT_INDEXES]++;
}

/* Adds or replaces a large document beside the table, or drops all of those. */
static void send_filler(struct table_clients *c) {
  bytes_append_string(&c->target, COLLECTIONS "filler");
  if (c->fillers > below(c, 8)) {
    c->fillers = 0;
    bytes_append_string(&c->target, "?drop=true");
    send_call(c, CALL_WRITE, "DELETE", "");
    return;
  }
  bytes_printf(&c->target, "/%u", happens(c->sim, 70) ? c->fillers++ : 0);
  bytes_printf(&c->body, "{\"text\":\"%*s\"}", (int)(MIB - 100 - below(c, MIB / 2)), "");
  send_call(c, CALL_WRITE, "PUT", "");
}

static void send_write(struct table_clients *c) {
  const struct table *t = &c->table;
  const unsigned n =
      happens(c->sim, t->is_heavy ? 25 : 10) ? STAGED_ROWS_MIN + below(c, 30) : 1 + below(c, 8);
  const unsigned first = below(c, t->rows_n - n + 1), kind = below(c, t->is_heavy ? 125 : 100);
  if (kind < 50) {
    send_transaction(c, first, n);
  } else if (kind < 65) {
    send_import(c, first, n);
  } else if (kind < 80) {
    send_change_by_filter(c, n);
  } else if (kind < 99) {
    const unsigned i = below(c, DECLARATIONS);
    if (happens(c->sim, 60)) send_declaration(c, i, true);
    world_run(c->sim->world, 5);
    send_declaration(c, i, false);
    send_transaction(c, first, n); /* it meets the build */
  } else if (kind < 100) {
    send_to_both(c, "DELETE", "?drop=true", "", "");
    world_run(c->sim->world, 5);
    send_import(c, 0, t->rows_n);
  } else {
    send_filler(c);
  }
}

/* ---- Reads ---- */

/* `before` is NULL, or has the results of the previous page. The call takes over *read. */
static struct table_call *send_read(struct table_clients *c, struct bytes *read, json_t *before) {
  bytes_append_string(&c->body, "{\"reads\":[");
  for (enum side side = 0; side < SIDES; side++) {
    char *after = json_dumps(json_object_get(json_array_get(before, side), "next"), JSON_ENCODE_ANY);
    bytes_printf(&c->body, "%s{\"path\":\"%s\",%s", side > 0 ? "," : "", collections[side], bytes_text(read));
    if (after != NULL) bytes_printf(&c->body, ",\"after\":%s", after);
    free(after);
    bytes_append_string(&c->body, "}");
  }
  if (happens(c->sim, 2)) /* for its advice */
    bytes_printf(&c->body, ",{\"path\":\"%s\",\"explain\":true,%s}", collections[below(c, SIDES)],
                 bytes_text(read));
  bytes_append_string(&c->body, "]}");
  bytes_printf(&c->target, "/v1/reads%s", ONE_OF(c->sim, "", "?consistency=stale"));
  struct table_call *call = send_call(c, CALL_READ, "POST", "");
  call->read = *read;
  return call;
}

static void send_export(struct table_clients *c) {
  enum { FILTER_BYTES_MAX = 2000 }; /* it must fit into a URL */
  struct bytes filter = {0};
  while (filter.n == 0 || filter.n > FILTER_BYTES_MAX) {
    filter.n = 0;
    bytes_append_string(&filter, "{\"$not\":"); /* most filters match few rows */
    table_draw_filter(&c->table, &filter);
    bytes_append_string(&filter, "}");
  }
  bytes_append_string(&c->target, COLLECTIONS "table?");
  append_filter(&c->target, &filter);
  struct table_call *call = send_call(c, CALL_EXPORT, "GET", "Accept: application/x-ndjson\r\n");
  bytes_printf(&call->read, "\"filter\":%s,\"fields\":\"id,w\",\"limit\":%u", bytes_text(&filter),
               c->table.rows_n);
  call->reads_from_ms = call->asked_ms + 1 + below(c, PATIENCE_MS / 2);
  wire_read(c->sim->world, call->client.wire, false);
  bytes_close(&filter);
}

/* ---- Responses ---- */

_Noreturn static void fail_call(struct table_call *call, const char *what) {
  const struct request_sent request = client_copy_last_request(&call->client);
  const struct answer_seen *answer = client_answer(&call->client, 0);
  world_fail(call->client.world, "%s at %c\n  request: %s %.100s {%s}\n  response: %d %.3000s", what,
             'a' + call->client.node, (const char *)request.method.data, (const char *)request.target.data,
             bytes_text(&call->read), answer->status, (const char *)answer->body.data);
}

static void compare_with_model(struct table_clients *c, struct table_call *call, uint64_t revision,
                               json_t *result) {
  struct bytes text = {0};
  bytes_printf(&text, "{%s}", bytes_text(&call->read));
  json_t *read = table_parse(slice_of_bytes(&text));
  const char *wrong = table_check(&c->table, revision, read, result, &call->last);
  if (wrong != NULL) fail_call(call, wrong);
  json_decref(read);
  bytes_close(&text);
}

/* Returns the text of the next result's documents and count. Even the spelling of numbers must be equal. */
static struct slice next_result(const char *at) {
  at = strstr(at, "\"documents\":");
  return (struct slice){at, (size_t)(strstr(at, "\"etag\":") - at)};
}

/* Returns false if the twin had other rows at that revision, between the halves of a bulk write. */
static bool compare_with_twin(struct table_clients *c, struct table_call *call, uint64_t revision) {
  for (unsigned row = 0; row < c->table.rows_n; row++)
    if (table_row_differs(&c->table, row, revision)) return false;
  const struct slice first = next_result((const char *)client_answer(&call->client, 0)->body.data);
  if (!slice_equal(first, next_result(first.at + first.n))) fail_call(call, "the table and its twin differ");
  c->sim->counts[COUNT_TWIN_READS]++;
  return true;
}

static void end_read(struct table_clients *c, struct table_call *call, const struct answer_seen *answer) {
  json_t *body = table_parse(slice_of_bytes(&answer->body)), *results = json_object_get(body, "results");
  if (results == NULL) fail_call(call, "a response is malformed");
  const uint64_t revision = (uint64_t)json_number_value(json_object_get(body, "revision"));
  const bool has_twin = compare_with_twin(c, call, revision);
  compare_with_model(c, call, revision, json_array_get(results, TABLE));
  json_t *last = call->last;
  struct bytes read = call->read;
  call->read = (struct bytes){0};
  end_call(call);
  if (has_twin && json_is_string(json_object_get(json_array_get(results, TABLE), "next")) &&
      strstr(bytes_text(&read), "\"offset\"") == NULL && happens(c->sim, 40))
    send_read(c, &read, results)->last = last;
  else
    bytes_close(&read);
  json_decref(body);
}

static void check_export(struct table_clients *c, struct table_call *call, const struct answer_seen *answer) {
  json_t *documents = json_array(), *result = json_pack("{so}", "documents", documents);
  for (const char *at = (const char *)answer->body.data, *end; (end = strchr(at, '\n')) != NULL; at = end + 1)
    json_array_append_new(documents, table_parse((struct slice){at, (size_t)(end - at)}));
  compare_with_model(c, call, strtoull(answer_header(answer, "Coracle-Revision"), NULL, 10), result);
  json_decref(result);
}

/* Concurrent writes conflict, and a change refuses a filter that selects more than it seems to. */
static bool may_refuse(const struct table_clients *c, const struct table_call *call,
                       const struct answer_seen *answer) {
  if (answer->status == 503 || answer->status == 504 || answer->status == 507) return !c->is_calm;
  const char *body = (const char *)answer->body.data;
  if (call->kind != CALL_WRITE) {
    if (strstr(body, "takes only numbers") != NULL) return table_has_unfit_values(&c->table);
    const bool is_nested = strstr(body, "an object there") != NULL || strstr(body, "an array within") != NULL;
    return is_nested ? table_has_nested_values(&c->table) : strstr(body, "needs a declared search") != NULL;
  }
  if (strstr(body, "not_unique") != NULL) return false;
  if (answer_is(answer, "patch_not_applicable")) return strstr(body, "The patch has an object for") != NULL;
  return answer->status == 404 || answer->status == 409 || answer_is(answer, "invalid_parameter");
}

/* Returns true if a client still waits. */
static bool take_responses(struct table_clients *c) {
  struct world *w = c->sim->world;
  bool waits = false;
  for (struct table_call *call = c->calls; call < c->calls + CALLS_MAX; call++) {
    if (call->kind == CALL_NONE) continue;
    waits = true;
    if (!call->client.wire->reading && world_now_ms(w) >= call->reads_from_ms)
      wire_read(w, call->client.wire, true);
    if (client_answers(&call->client) == 0) {
      if (!call->client.wire->ended && world_now_ms(w) < call->asked_ms + PATIENCE_MS) continue;
      if (c->is_calm)
        world_fail(w, "%c gives no response, although nothing is wrong", 'a' + call->client.node);
      end_call(call);
      continue;
    }
    const struct answer_seen *answer = client_answer(&call->client, 0);
    if (answer->status >= 300) {
      world_trace(w, call->client.node, "has refused: %.400s", (const char *)answer->body.data);
      if (!may_refuse(c, call, answer)) fail_call(call, "a request is refused");
    }
    c->sim->counts[COUNT_ANSWERED] += answer->status < 300;
    if (answer->status == 200 && call->kind == CALL_EXPORT) check_export(c, call, answer);
    if (answer->status == 200 && call->kind == CALL_READ)
      end_read(c, call, answer);
    else
      end_call(call);
  }
  return waits;
}

static void await_responses(struct table_clients *c) {
  while (take_responses(c)) world_run(c->sim->world, 5);
}

/* ---- Memory ---- */

static void relieve(struct table_clients *c, int node) {
  c->relief_ms[node] = 0;
  world_set_memory(c->sim->world, node, HIGH_LIMIT_BYTES, PROCESS_BYTES);
}

/* Other data takes most of the node's limit, and leaves it close above or below one of its thresholds. The
 * lowest thresholds need a high limit, since their reserve must hold the requests that are under way. */
static void squeeze(struct table_clients *c, int node, unsigned free_64ths) {
  struct world *w = c->sim->world;
  if (!world_is_running(w, node)) return;
  const uint64_t allocated_bytes = w->processes[node].memory.allocated_bytes;
  const uint64_t extra_bytes = below(c, c->table.is_heavy && free_64ths > 2 ? 2 * MIB : MIB / 4);
  uint64_t limit_bytes = HIGH_LIMIT_BYTES;
  if (c->table.is_heavy && free_64ths > 1) limit_bytes = LOW_LIMIT_BYTES;
  while (limit_bytes / 64 * (64 - free_64ths) < allocated_bytes + extra_bytes + PROCESS_BYTES)
    limit_bytes += MIB;
  world_set_memory(w, node, limit_bytes,
                   limit_bytes / 64 * (64 - free_64ths) - allocated_bytes - extra_bytes);
  c->relief_ms[node] = world_now_ms(w) + 1 + sim_wait_ms(c->sim, free_64ths >= 12 ? 8000 : 3000);
  c->sim->faults_n[FAULT_MEMORY]++;
}

static void change_memory(struct table_clients *c) {
  static const unsigned thresholds[] = {1, 2, 2, 4, 6, 12, 14, 14, 16, 18};
  const unsigned free_64ths = thresholds[below(c, sizeof thresholds / sizeof *thresholds)];
  const bool hits_all = happens(c->sim, c->table.is_heavy ? 10 : 1);
  for (int i = 0; i < c->sim->plan.nodes; i++) {
    if (c->relief_ms[i] == 0 && (hits_all || happens(c->sim, c->table.is_heavy ? 15 : 2)))
      squeeze(c, i, free_64ths);
    else if (c->relief_ms[i] != 0 && c->relief_ms[i] <= world_now_ms(c->sim->world))
      relieve(c, i);
  }
}

/* Returns false if the node gets no entry soon. */
static bool await_unapplied_entry(struct world *w, int node) {
  for (const uint64_t end_ms = world_now_ms(w) + HEARTBEAT_MS; world_is_running(w, node);) {
    struct join_situation situation;
    node_situation(world_node(w, node), &situation);
    if (situation.raft.last_index > replica_applied(node_replica(world_node(w, node)))) return true;
    if (!world_step(w, end_ms)) break;
  }
  return false;
}

/* A node takes the next write into its log, and then loses its memory or its process. */
static void harm_during_write(struct table_clients *c, int node) {
  struct world *w = c->sim->world;
  if (!await_unapplied_entry(w, node)) return;
  if (happens(c->sim, 75)) {
    squeeze(c, node, 1);
    return;
  }
  world_run(w, 1);
  if (!may_end(c->sim, node)) return;
  world_kill(w, node);
  c->sim->restart_ms[node] = world_now_ms(w) + HEARTBEAT_MS;
}

/* ---- A seed ---- */

static void pass_time(struct table_clients *c, uint64_t ms) {
  enum { LOOK_MS = 50 };
  for (uint64_t passed = 0; passed <= ms; passed += LOOK_MS) {
    world_run(c->sim->world, LOOK_MS);
    faults_due(c->sim);
    take_responses(c);
  }
}

static void send_burst(struct table_clients *c) {
  struct sim *s = c->sim;
  for (unsigned n = 1 + below(c, c->table.is_heavy ? 3 : 8); n > 0; n--) {
    const int node = (int)below(c, (uint64_t)s->plan.nodes);
    if (!workload_may_ask(s, node)) continue;
    c->node = node;
    if (happens(s, c->table.is_heavy ? 55 : 22)) {
      send_write(c);
      if (!c->is_calm && happens(s, c->table.is_heavy ? 15 : 2)) {
        const int victim = (int)below(c, (uint64_t)s->plan.nodes);
        harm_during_write(c, victim);
      }
    } else if (happens(s, c->table.is_heavy ? 15 : 2)) {
      send_export(c);
    } else {
      struct bytes read = {0};
      table_draw_read(&c->table, &read);
      send_read(c, &read, NULL);
    }
    for (unsigned events = below(c, 60); events > 0; events--)
      if (!world_step(s->world, world_now_ms(s->world) + 2)) break;
    if (!c->is_calm) faults_due(s);
  }
}

/* Some indexes grow with the writes, and the others are built from the rows. */
static void fill(struct table_clients *c) {
  const unsigned early_n = below(c, DECLARATIONS), shift = below(c, DECLARATIONS);
  for (unsigned i = 0; i < DECLARATIONS; i++) {
    if (i == early_n) send_import(c, 0, c->table.rows_n);
    await_responses(c);
    send_declaration(c, (i + shift) % DECLARATIONS, false);
  }
  await_responses(c);
}

/* Chance seldom joins a large write with the shortage that makes it hard, so each seed of "memory" does. */
static void write_into_shortages(struct table_clients *c) {
  struct world *w = c->sim->world;
  const int n = c->sim->plan.nodes, victim = (c->node + 1) % n;
  WORLD_UNTIL(w, lists_have_indexes(c->sim, victim), STEP_MS);
  /* The node still takes writes, but a copy of its indexes does not fit. Such a limit is too low for the
   * fixed buffers of snapshots and large documents, so it lasts only for this transaction. */
  const uint64_t used_bytes = w->processes[victim].memory.allocated_bytes + 6 * MIB;
  const uint64_t other_bytes = 24 * MIB - smaller_of(used_bytes, 24 * MIB);
  world_set_memory(w, victim, used_bytes + other_bytes, other_bytes);
  if (happens(c->sim, 50)) send_change_by_filter(c, 4);
  send_transaction(c, 0, STAGED_ROWS_MIN);
  await_responses(c);
  world_run(w, HEARTBEAT_MS);
  relieve(c, victim);

  bytes_append_string(&c->target, COLLECTIONS "filler/0");
  bytes_printf(&c->body, "{\"text\":\"%*s\"}", MIB - 100, "");
  send_call(c, CALL_WRITE, "PUT", "");
  if (n > 1 && await_unapplied_entry(w, c->node))
    squeeze(c, (c->node + 2) % n, 2); /* too little for the frame */
  await_unapplied_entry(w, victim);
  /* The node's last reserve is now larger than its whole share, so no eviction makes the entry fit. */
  const uint64_t share_bytes = w->processes[victim].memory.allocated_bytes + 8 * MIB;
  world_set_memory(w, victim, 64 * share_bytes, 63 * share_bytes);
  world_run(w, 2 * ELECTION_TIMEOUT_MS);
  relieve(c, victim);
  world_run(w, 1);
  squeeze(c, victim, 6); /* its builds have begun */
  world_run(w, 1);
  for (int i = 0; i < n; i++) relieve(c, i);
  world_run(w, 2 * HEARTBEAT_MS);
}

void tables_run(struct sim *s) {
  struct world *w = s->world;
  struct table_clients clients = {.sim = s, .is_calm = true}, *c = &clients;
  table_draw(&c->table, s);
  w->observe = table_observe;
  w->observer = &c->table;
  heap_begin(w);
  for (int i = 0; i < s->plan.nodes; i++) relieve(c, i);
  world_start_all(w);
  WORLD_UNTIL(w, world_is_formed(w), STEP_MS);
  world_run(w, ELECTION_TIMEOUT_MS);
  c->node = world_leader(w);
  fill(c);

  c->is_calm = false;
  if (c->table.is_heavy) write_into_shortages(c);
  s->written = true;
  faults_begin(s);
  memset(s->restart_ms, 0, sizeof s->restart_ms); /* the nodes run already */
  for (int i = 0; i < (c->table.is_heavy ? HEAVY_BURSTS : BURSTS); i++) {
    change_memory(c);
    send_burst(c);
    pass_time(c, sim_wait_ms(s, BURST_EVERY_MS));
  }

  for (int i = 0; i < s->plan.nodes; i++) relieve(c, i);
  faults_end(s);
  while (take_responses(c)) pass_time(c, 0);
  sim_recover(s);
  for (int i = 0; i < s->plan.nodes; i++)
    WORLD_UNTIL(w, !world_is_running(w, i) || lists_have_indexes(s, i), STEP_MS);
  c->is_calm = true;
  for (int i = 0; i < CALM_BURSTS; i++) {
    send_burst(c);
    await_responses(c);
  }
  heap_end();
  table_free_rows(&c->table);
  bytes_close(&c->target);
  bytes_close(&c->body);
}
