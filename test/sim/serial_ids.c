/* The workload "serial": posts, reservations, imports and transactions on a table with serial ids, beside
 * given ids, deletes, drops, restores and removals of the schema (bursts.h). It checks that:
 *
 *   - A generated id was never stored before, and is in no reservation. No two reservations overlap.
 *   - No document is stored under two ids. A response, also a replay, names the stored id, and is never 409.
 *   - The counter covers all ids and reservations. It never falls, since all nodes must have the model's.
 *   - An idle restart of the leader leaves no gap. */
#include "bursts.h"

#include "base/array.h"

#include <inttypes.h>
#include <sys/param.h>

#define TICKETS COLLECTIONS "tickets"
#define DECLARATION TICKETS "/schema/current?table=true&existing=keep"
#define SCHEMA                                                                                               \
  "{\"properties\":{\"id\":{\"type\":\"integer\",\"x-serial\":true},\"v\":{\"type\":\"integer\"},"           \
  "\"given\":{\"type\":\"boolean\"},\"padding\":{\"type\":\"array\",\"items\":{\"minimum\":0}}}}"

enum { BURSTS = 25 };
enum { CALL_POST = 1, CALL_IMPORT, CALL_RESERVE };
enum { NOTE_FLOOR, NOTE_COUNT }; /* the numbers must be above the floor */
enum { WAS_STORED = 1, WAS_GENERATED = 2, WAS_RESERVED = 4 };

struct tickets {
  struct sim *sim;
  struct bursts bursts;
  struct ledger numbers; /* what has happened to each */
  struct ledger ids;     /* of the value of a document whose id was generated */
  uint64_t greatest;     /* number that was stored or reserved */
  bool has_schema;
  ARRAY_OF(uint64_t) reserved; /* numbers that no client has used yet */
};

/* ---- Requests ---- */

/* Given ids lie around the counter, where they meet the generated ones. */
static uint64_t draw_id(struct tickets *t) {
  if (t->reserved.n > 0 && happens(t->sim, 40)) return t->reserved.at[--t->reserved.n];
  return 1 + t->greatest - smaller_of(t->greatest, 5) + sim_dice(t->sim, 12);
}

/* With id 0, the node is to choose one. A long document takes several slices to validate. */
static void append_ticket(struct tickets *t, uint64_t id, struct bytes *out) {
  bytes_printf(out, "{\"v\":%" PRIu64, ++t->sim->values);
  if (id != 0) bytes_printf(out, ",\"id\":%" PRIu64 ",\"given\":true", id);
  if (id == 0 && happens(t->sim, 10)) bytes_append_string(out, ",\"id\":null");
  if (happens(t->sim, 8)) {
    bytes_append_string(out, ",\"padding\":[");
    for (uint64_t n = sim_dice(t->sim, 300); n > 0; n--) bytes_append_string(out, "0,");
    bytes_append_string(out, happens(t->sim, 25) ? "-1]" : "0]");
  }
  bytes_append_string(out, "}");
}

static void draw_reservation(struct tickets *t, struct burst_call *call) {
  call->kind = CALL_RESERVE;
  call->notes[NOTE_COUNT] = 1 + sim_dice(t->sim, 4);
  bytes_printf(&call->target, TICKETS "/ids/next?count=%" PRIu64, call->notes[NOTE_COUNT]);
  if (happens(t->sim, 70)) return;
  const uint64_t after = draw_id(t);
  bytes_printf(&call->target, "&after=%" PRIu64, after);
  call->notes[NOTE_FLOOR] = MAX(t->greatest, after);
}

static void draw_import(struct tickets *t, struct burst_call *call) {
  static const char *const modes[] = {"fail", "replace", "merge"};
  call->kind = CALL_IMPORT;
  bytes_printf(&call->target, TICKETS "?existing=%s", modes[sim_dice(t->sim, 3)]);
  bytes_append_string(&call->headers, SENDS_NDJSON);
  for (uint64_t n = 1 + sim_dice(t->sim, 5); n > 0; n--) {
    append_ticket(t, happens(t->sim, 30) ? draw_id(t) : 0, &call->body);
    bytes_append_string(&call->body, "\n");
  }
}

static void draw_transaction(struct tickets *t, struct burst_call *call) {
  const uint64_t id = draw_id(t);
  bytes_append_string(&call->target, "/v1/transactions");
  bytes_append_string(&call->body, "{\"operations\":[{\"method\":\"post\",\"path\":\"tickets\",\"body\":");
  append_ticket(t, id, &call->body);
  bytes_printf(&call->body, "},{\"method\":\"put\",\"path\":\"tickets/%" PRIu64 "\",\"body\":", id + 2);
  append_ticket(t, id + 2, &call->body);
  bytes_append_string(&call->body, "}]}");
  t->sim->counts[COUNT_TRANSACTIONS]++;
}

static void draw_call(void *tickets, struct burst_call *call) {
  struct tickets *t = tickets;
  const uint64_t kind = !t->has_schema && happens(t->sim, 30) ? 99 : sim_dice(t->sim, 100);
  call->method = "POST";
  call->is_atomic = kind < 80;
  call->notes[NOTE_FLOOR] = t->greatest;
  if (kind < 42) {
    call->kind = kind < 38 ? CALL_POST : 0;
    bytes_append_string(&call->target, TICKETS);
    append_ticket(t, call->kind == CALL_POST ? 0 : draw_id(t), &call->body);
  } else if (kind < 54) {
    draw_reservation(t, call);
  } else if (kind < 62) {
    draw_transaction(t, call);
  } else if (kind < 77) {
    const uint64_t id = draw_id(t);
    call->method = kind < 66 ? "PATCH" : kind < 70 ? "PUT" : "DELETE";
    bytes_printf(&call->target, TICKETS "/%" PRIu64 "%s", id, kind < 66 ? "?create=true" : "");
    if (kind < 70) append_ticket(t, id, &call->body);
  } else if (kind < 80) {
    call->method = "DELETE";
    bytes_append_string(&call->target, TICKETS "?drop=true");
    t->sim->counts[COUNT_DROPS]++;
  } else if (kind < 94) {
    draw_import(t, call);
  } else if (kind < 98) {
    bursts_draw_backup(&t->bursts, call);
  } else if (kind < 99) {
    call->method = "DELETE";
    bytes_append_string(&call->target, TICKETS "/schema/current");
  } else {
    call->method = "PUT";
    bytes_append_string(&call->target, DECLARATION);
    bytes_append_string(&call->body, SCHEMA);
  }
}

/* ---- Checks ---- */

/* Returns 0 for a ULID, which a document gets while the schema is removed. */
static uint64_t number_of(struct slice id) {
  uint64_t number;
  return slice_to_u64(id, &number) ? number : 0;
}

static void observe(void *tickets, const struct model_change *change) {
  struct tickets *t = tickets;
  struct world *w = t->sim->world;
  if (slice_is(change->collection, SCHEMAS_COLLECTION)) t->has_schema = change->body.n > 0;
  if (!slice_is(change->collection, "tickets") || change->body.n == 0) return;
  json_t *ticket = json_loadb(change->body.at, change->body.n, 0, NULL);
  const uint64_t id = number_of(change->id), value = number_in(ticket, "v");
  const bool is_generated = json_object_get(ticket, "given") == NULL && change->origin != ORIGIN_RESTORE;
  world_trace(w, 0, "entry %" PRIu64 " stores %.*s", change->index, (int)smaller_of(change->body.n, 60),
              change->body.at);
  WORLD_CHECK(w, number_in(ticket, "id") == id);
  json_decref(ticket);
  if (change->origin != ORIGIN_RESTORE && ledger_get(&t->bursts.stored, value) != NULL)
    world_fail(w, "the document with value %" PRIu64 " is stored twice", value);
  bursts_note_stored(&t->bursts, value);
  if (id == 0 && is_generated && t->has_schema) world_fail(w, "a table with serial ids stores a ULID");
  if (id == 0) return;

  uint64_t *past = ledger_put(&t->numbers, id);
  if (is_generated && *past != 0)
    world_fail(w, "id %" PRIu64 " is generated, although it was %s before", id,
               *past == WAS_RESERVED ? "reserved" : "stored");
  *past |= is_generated ? WAS_GENERATED : WAS_STORED;
  if (is_generated) *ledger_put(&t->ids, value) = id;
  t->greatest = MAX(t->greatest, id);
  t->sim->counts[is_generated ? COUNT_GENERATED_IDS : COUNT_GIVEN_IDS]++;
}

static void check_counter(void *tickets, const struct model *model) {
  struct tickets *t = tickets;
  if (t->has_schema && model_counter(model, slice_of("tickets")) < t->greatest)
    world_fail(t->sim->world, "the counter is below %" PRIu64 ", which is in use", t->greatest);
}

static void check_generated(struct tickets *t, struct burst_call *call, uint64_t value, const char *id) {
  const uint64_t number = number_of(slice_of(id)), *stored = ledger_get(&t->ids, value);
  if (ledger_get(&t->bursts.stored, value) == NULL) burst_call_fail(call, "an acknowledged post is lost");
  if (number != (stored != NULL ? *stored : 0)) burst_call_fail(call, "the document has another id");
  if (number != 0 && number <= call->notes[NOTE_FLOOR])
    burst_call_fail(call, "an id is below an earlier one");
}

static void check_import(struct tickets *t, struct burst_call *call) {
  const char *at = (const char *)client_answer(&call->client, 0)->body.data;
  for (const char *end; (end = strchr(at, '\n')) != NULL; at = end + 1) {
    json_t *result = json_loadb(at, (size_t)(end - at), 0, NULL);
    const uint64_t value = call->first_value + number_in(result, "line") - 1;
    const uint64_t status = number_in(result, "status");
    char without_id[32];
    snprintf(without_id, sizeof without_id, "{\"v\":%" PRIu64 "}", value);
    if (strstr(bytes_text(&call->body), without_id) != NULL && status < 500) {
      if (status != 201) burst_call_fail(call, "a line without an id creates no document");
      check_generated(t, call, value, json_string_value(json_object_get(result, "id")));
    }
    json_decref(result);
  }
}

static void check_reservation(struct tickets *t, struct burst_call *call, json_t *body) {
  const uint64_t first = number_in(body, "first"), last = number_in(body, "last");
  if (last + 1 - first != call->notes[NOTE_COUNT]) burst_call_fail(call, "a reservation has the wrong size");
  if (first <= call->notes[NOTE_FLOOR]) burst_call_fail(call, "a reservation begins too low");
  for (uint64_t number = first; number <= last; number++) {
    uint64_t *past = ledger_put(&t->numbers, number);
    if ((*past & (WAS_GENERATED | WAS_RESERVED)) != 0) burst_call_fail(call, "a number is given out twice");
    *past |= WAS_RESERVED;
    *ARRAY_PUSH(t->reserved) = number;
    t->sim->counts[COUNT_RESERVED_IDS]++;
  }
  t->greatest = MAX(t->greatest, last);
  check_counter(t, t->bursts.model);
}

static void check_call(void *tickets, struct burst_call *call, int status, json_t *body) {
  struct tickets *t = tickets;
  if (call->kind == CALL_RESERVE && status == 200) check_reservation(t, call, body);
  if (call->kind == CALL_IMPORT && status == 200) check_import(t, call);
  if (call->kind != CALL_POST || (status == 422 && strstr(bytes_text(&call->body), "-1]") != NULL)) return;
  if (status != 201) burst_call_fail(call, "a valid post without an id is refused");
  const char *location = answer_header(client_answer(&call->client, 0), "Location");
  if (location == NULL) burst_call_fail(call, "a post gets no Location");
  check_generated(t, call, call->first_value, strrchr(location, '/') + 1);
}

/* ---- A seed ---- */

static void ask(struct tickets *t, const char *method, const char *target, const char *body) {
  int status;
  json_decref(bursts_ask(&t->bursts, method, target, body, &status));
  WORLD_CHECK(t->sim->world, status == 200 || status == 201);
}

/* Returns the document's id. With id 0, the node chooses it. */
static uint64_t post(struct tickets *t, uint64_t id) {
  struct bytes body = {0};
  bytes_printf(&body, "{\"v\":%" PRIu64, ++t->sim->values);
  if (id != 0) bytes_printf(&body, ",\"id\":%" PRIu64 ",\"given\":true", id);
  bytes_append_string(&body, "}");
  ask(t, "POST", TICKETS, bytes_text(&body));
  bytes_close(&body);
  return id != 0 ? id : *ledger_put(&t->ids, t->sim->values);
}

void serial_ids_run(struct sim *s) {
  static const char *const refusals[] = {"document_exists",  "document_not_found", "schema_violated",
                                         "schema_not_found", "not_serial",         NULL};
  struct world *w = s->world;
  struct tickets tickets = {.sim = s}, *t = &tickets;
  t->bursts =
      (struct bursts){.sim = s, .workload = t, .draw = draw_call, .check = check_call, .refusals = refusals};
  w->observe = observe;
  w->observe_entry = check_counter;
  w->observer = t;
  bursts_begin(&t->bursts);
  uint64_t last = 0;
  while (happens(s, 60)) last = post(t, last + 1 + sim_dice(s, 60));
  ask(t, "PUT", DECLARATION, SCHEMA);
  WORLD_CHECK(w, post(t, 0) == last + 1);

  bursts_run(&t->bursts, BURSTS);

  ask(t, "PUT", DECLARATION, SCHEMA);
  last = post(t, 0);
  const int leader = world_leader(w);
  world_kill(w, leader);
  s->restart_ms[leader] = world_now_ms(w) + HEARTBEAT_MS;
  sim_recover(s);
  WORLD_CHECK(w, post(t, 0) == last + 1);
  bursts_close(&t->bursts);
  ledger_close(&t->numbers);
  ledger_close(&t->ids);
  ARRAY_CLOSE(t->reserved);
}
