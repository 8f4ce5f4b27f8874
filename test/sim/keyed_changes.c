/* The workload "changes": bulk updates, bulk deletes and imports with idempotency keys, which take several
 * entries each and are often interrupted (bursts.h). Single patches race with them. It checks that:
 *
 *   - A key has one effect: it writes no document twice, and nothing after its final response.
 *   - A change that succeeds has left nothing out, and its counts are those of all its attempts.
 *   - Only a sorted change stops, and then with the right count.
 *   - All entries of a key have one change id. */
#include "bursts.h"

#include <inttypes.h>

#define ACCOUNTS COLLECTIONS "accounts"
#define TICKETS COLLECTIONS "tickets"
#define SERIAL_TABLE "/schema/current?table=true"
#define SCHEMA                                                                                               \
  "{\"properties\":{\"id\":{\"type\":\"integer\",\"x-serial\":true},\"by\":{\"type\":\"integer\"},"          \
  "\"line\":{\"type\":\"integer\"},\"n\":{\"type\":\"integer\"}}}"

enum { BURSTS = 6, DOCUMENTS_MAX = 700, BUSY_ACCOUNTS = 6 };
enum { CALL_UPDATE = 1, CALL_SORTED_UPDATE, CALL_MERGE, CALL_IMPORT, CALL_DELETE };
enum { NOTE_WANTED }; /* the number of documents that the request must write */

/* Each bulk request has a value of its own. A document's field "by" names the last one that has written it.
 */
struct changes {
  struct sim *sim;
  struct bursts bursts;
  uint64_t accounts_n;
  struct ledger effects;    /* of a request and an account or a line: 1 */
  struct ledger written;    /* of a request: the number of its effects */
  struct ledger change_ids; /* of a request */
  struct ledger answered;   /* of a request: 1 once it has its final response */
  struct ledger imports;    /* of a ticket's id: the import that has stored it */
  struct ledger deletes;    /* of an import: the request that deletes its tickets */
  uint64_t deletable;       /* an import that is complete, and that nobody deletes yet; or 0 */
};

/* ---- Requests ---- */

static void draw_update(struct changes *c, struct burst_call *call, uint64_t value) {
  const uint64_t limit = happens(c->sim, 60) ? 0 : 2 + sim_dice(c->sim, c->accounts_n - 1);
  call->method = "PATCH";
  call->kind = happens(c->sim, 15) ? CALL_SORTED_UPDATE : CALL_UPDATE;
  call->notes[NOTE_WANTED] = limit != 0 ? limit : c->accounts_n;
  bytes_printf(&call->target, ACCOUNTS "?n:gte=0%s", call->kind == CALL_SORTED_UPDATE ? "&sort=n" : "");
  if (limit != 0)
    bytes_printf(&call->target, "&limit=%" PRIu64, limit);
  else
    bytes_append_string(&call->target, "&limit=all");
  bytes_printf(&call->body,
               "[{\"op\":\"add\",\"path\":\"/by\",\"value\":%" PRIu64 "},"
               "{\"op\":\"increment\",\"path\":\"/n\",\"value\":1}]",
               value);
}

/* Some lines are no JSON, so that the summary has failures to count. */
static void draw_import(struct changes *c, struct burst_call *call, uint64_t value, bool merges) {
  const uint64_t lines_n = 1 + sim_dice(c->sim, merges ? c->accounts_n : DOCUMENTS_MAX);
  call->method = "POST";
  call->kind = merges ? CALL_MERGE : CALL_IMPORT;
  call->notes[NOTE_WANTED] = lines_n;
  bytes_append_string(&call->target,
                      merges ? ACCOUNTS "?existing=merge&summary=true" : TICKETS "?summary=true");
  bytes_append_string(&call->headers, SENDS_NDJSON);
  if (happens(c->sim, 70)) bytes_append_string(&call->headers, "Prefer: return=minimal\r\n");
  for (uint64_t line = 1; line <= lines_n; line++) {
    bytes_printf(&call->body, "{\"%s\":%" PRIu64 ",\"by\":%" PRIu64 "}\n", merges ? "id" : "line", line,
                 value);
    if (line % 100 == 0) bytes_append_string(&call->body, "{\n");
  }
}

static void draw_delete(struct changes *c, struct burst_call *call, uint64_t value) {
  call->method = "DELETE";
  call->kind = CALL_DELETE;
  call->notes[NOTE_WANTED] = *ledger_get(&c->written, c->deletable);
  bytes_printf(&call->target, TICKETS "?by:eq=%" PRIu64 "&limit=all", c->deletable);
  *ledger_put(&c->deletes, c->deletable) = value;
  c->deletable = 0;
}

static void draw_call(void *changes, struct burst_call *call) {
  struct changes *c = changes;
  const uint64_t kind = sim_dice(c->sim, 100), value = ++c->sim->values;

  /* A copy of any earlier entry stands for the late entry of an attempt that has been overtaken. */
  if (happens(c->sim, 20)) world_propose_again(c->sim->world, world_leader(c->sim->world));

  call->needs_key = kind < 45;
  if (kind < 18) {
    draw_update(c, call, value);
  } else if (kind < 37 || (kind < 45 && c->deletable == 0)) {
    draw_import(c, call, value, kind < 26);
  } else if (kind < 45) {
    draw_delete(c, call, value);
  } else {
    call->method = "PATCH";
    call->is_atomic = true;
    bytes_printf(&call->target, ACCOUNTS "/%" PRIu64,
                 1 + sim_dice(c->sim, BUSY_ACCOUNTS) * (c->accounts_n / BUSY_ACCOUNTS));
    bytes_append_string(&call->body, "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":1}]");
  }
}

/* ---- Checks ---- */

static void note_effect(struct changes *c, uint64_t request, uint64_t document) {
  struct world *w = c->sim->world;
  uint64_t *effect = ledger_put(&c->effects, request << 32 | document);
  if (*effect != 0) world_fail(w, "request %" PRIu64 " writes document %" PRIu64 " twice", request, document);
  *effect = 1;
  if (ledger_get(&c->answered, request) != NULL)
    world_fail(w, "request %" PRIu64 " writes after its final response", request);
  ++*ledger_put(&c->written, request);

  uint64_t *change_id = ledger_put(&c->change_ids, request);
  if (*change_id != 0 && *change_id != c->bursts.model->change_id)
    world_fail(w, "the attempts of request %" PRIu64 " are two changes for the undo", request);
  *change_id = c->bursts.model->change_id;
}

static void observe(void *changes, const struct model_change *change) {
  struct changes *c = changes;
  uint64_t id;
  if (collection_is_hidden(change->collection) || change->origin == ORIGIN_WRITE) return;
  WORLD_CHECK(c->sim->world, slice_to_u64(change->id, &id));
  if (change->body.n == 0) {
    note_effect(c, *ledger_get(&c->deletes, *ledger_get(&c->imports, id)), id);
    return;
  }

  /* A ticket that is stored twice gets two ids, so its line stands for it. */
  json_t *document = json_loadb(change->body.at, change->body.n, 0, NULL);
  const uint64_t request = number_in(document, "by"), line = number_in(document, "line");
  json_decref(document);
  if (line != 0) *ledger_put(&c->imports, id) = request;
  if (request != 0) note_effect(c, request, line != 0 ? line : id);
}

/* Returns how many documents the summary counts. */
static uint64_t check_summary(struct burst_call *call) {
  const char *text = strstr((const char *)client_answer(&call->client, 0)->body.data, "{\"summary\"");
  if (text == NULL) burst_call_fail(call, "an import ends without its summary");
  json_t *line = json_loads(text, 0, NULL), *summary = json_object_get(line, "summary");
  const uint64_t written_n = number_in(summary, call->kind == CALL_MERGE ? "replaced" : "created");
  if (number_in(summary, "failed") != call->notes[NOTE_WANTED] / 100)
    burst_call_fail(call, "an import counts the wrong number of failures");
  json_decref(line);
  return written_n;
}

static void check_call(void *changes, struct burst_call *call, int status, json_t *body) {
  struct changes *c = changes;
  const uint64_t request = call->first_value, written_n = *ledger_put(&c->written, request);
  if (call->kind == 0) return;
  *ledger_put(&c->answered, request) = 1;
  if (status != 200 && call->kind != CALL_SORTED_UPDATE) burst_call_fail(call, "an unsorted change stops");
  if (status == 200 && written_n != call->notes[NOTE_WANTED])
    burst_call_fail(call, "a change succeeds, but has left documents out");

  const bool is_import = call->kind == CALL_IMPORT || call->kind == CALL_MERGE;
  if ((is_import ? check_summary(call) : number_in(body, "changed")) != written_n)
    burst_call_fail(call, "a change reports the wrong count");
  if (call->kind == CALL_IMPORT) c->deletable = request;
}

/* ---- A seed ---- */

static void declare(struct changes *c, const char *target, const char *body) {
  int status;
  json_decref(bursts_ask(&c->bursts, "PUT", target, body, &status));
  WORLD_CHECK(c->sim->world, status == 201);
}

static void store_accounts(struct changes *c) {
  struct world *w = c->sim->world;
  struct bytes lines = {0};
  struct client client;
  for (uint64_t id = 1; id <= c->accounts_n; id++) bytes_printf(&lines, "{\"id\":%" PRIu64 ",\"n\":0}\n", id);
  client_open(&client, w, world_leader(w));
  client_ask_if(&client, "POST", ACCOUNTS, bytes_text(&lines), SENDS_NDJSON "Prefer: return=minimal\r\n");
  WORLD_UNTIL(w, client_answers(&client) > 0, 60000);
  WORLD_CHECK(w, client_answer(&client, 0)->status == 200 && client_answer(&client, 0)->body.n == 0);
  client_close(&client);
  bytes_close(&lines);
}

void keyed_changes_run(struct sim *s) {
  static const char *const refusals[] = {"change_incomplete", NULL};
  struct changes changes = {.sim = s, .accounts_n = BUSY_ACCOUNTS + sim_dice(s, DOCUMENTS_MAX)},
                 *c = &changes;
  c->bursts = (struct bursts){.sim = s,
                              .workload = c,
                              .draw = draw_call,
                              .check = check_call,
                              .refusals = refusals,
                              .late_faults_percent = 25};
  s->world->observe = observe;
  s->world->observer = c;
  bursts_begin(&c->bursts);
  declare(c, TICKETS SERIAL_TABLE, SCHEMA);
  /* A limit takes a serial table in another order. With an index, a batch spans several entries. */
  if (happens(s, 50)) declare(c, ACCOUNTS SERIAL_TABLE, SCHEMA);
  if (happens(s, 60)) declare(c, ACCOUNTS "/indexes/by", NULL);
  if (happens(s, 60)) declare(c, ACCOUNTS "/indexes/n", NULL);
  if (happens(s, 60)) declare(c, TICKETS "/indexes/by", NULL);
  store_accounts(c);

  bursts_run(&c->bursts, BURSTS);

  bursts_close(&c->bursts);
  struct ledger *const ledgers[] = {&c->effects,  &c->written, &c->change_ids,
                                    &c->answered, &c->imports, &c->deletes};
  for (size_t i = 0; i < sizeof ledgers / sizeof *ledgers; i++) ledger_close(ledgers[i]);
}
