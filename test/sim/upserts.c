/* The workload "upserts": upserts of a few addresses under a caseless unique index, beside patches, deletes,
 * drops, imports and changes of the key (bursts.h). Half of the seeds use a table with serial ids. It checks:
 *
 *   - A lone upsert never fails: not as a duplicate, and not in a conflict with other writes.
 *   - A value that an upsert stores follows the version before it: a new document counts 1, and an update
 * adds 1.
 *   - Each result, also that of a replay, is a committed version with the key. One that has changed nothing
 * was the current version at the place of its transaction in the log. */
#include "bursts.h"

#include "base/array.h"

#include <inttypes.h>
#include <strings.h>

#define USERS COLLECTIONS "users"
#define SCHEMA                                                                                               \
  "{\"properties\":{\"id\":{\"type\":\"integer\",\"x-serial\":true},\"email\":{\"type\":\"string\"},"        \
  "\"v\":{\"type\":\"integer\"},\"n\":{\"type\":\"integer\"},\"padding\":{\"items\":{\"minimum\":0}}}}"

enum { BURSTS = 25, ADDRESSES = 4, RECENT_VERSIONS = 8 };
enum { CALL_UPSERTS = 1 }; /* its notes are the addresses; the second is 0 for a lone upsert */
enum role { CREATES = 1, UPDATES };

struct user_version {
  uint64_t index, end; /* the entries that wrote and replaced it; `end` is 0 while it is current */
  char id[32];
  json_t *body; /* owned */
};

struct users {
  struct sim *sim;
  struct bursts bursts;
  ARRAY_OF(struct user_version) versions;
  struct ledger roles; /* of the values of upserts */
};

/* ---- Requests ---- */

static uint64_t draw_address(struct users *u) {
  return 1 + sim_dice(u->sim, ADDRESSES);
}

static void append_email(struct users *u, uint64_t address, struct bytes *out) {
  bytes_printf(out, "\"email\":\"%s%" PRIu64 "\"", happens(u->sim, 50) ? "user" : "USER", address);
}

static const char *draw_id(struct users *u) {
  if (u->versions.n == 0) return "1";
  return u->versions.at[u->versions.n - 1 - sim_dice(u->sim, smaller_of(u->versions.n, RECENT_VERSIONS))].id;
}

static uint64_t new_value(struct users *u, enum role role) {
  *ledger_put(&u->roles, ++u->sim->values) = role;
  return u->sim->values;
}

/* A long document takes several slices, in which another write may take its key. */
static void append_upsert(struct users *u, uint64_t address, struct bytes *out) {
  bytes_append_string(out, "{\"method\":\"upsert\",\"path\":\"users\",\"key\":{");
  append_email(u, address, out);
  bytes_printf(out, "},\"create\":{\"v\":%" PRIu64 ",\"n\":1", new_value(u, CREATES));
  if (happens(u->sim, 15)) {
    bytes_append_string(out, ",\"padding\":[");
    for (uint64_t n = sim_dice(u->sim, 300); n > 0; n--) bytes_append_string(out, "0,");
    bytes_append_string(out, "0]");
  }
  bytes_append_string(out, "}");
  if (happens(u->sim, 70))
    bytes_printf(out,
                 ",\"update\":[{\"op\":\"increment\",\"path\":\"/n\",\"value\":1},"
                 "{\"op\":\"add\",\"path\":\"/v\",\"value\":%" PRIu64 "}]",
                 new_value(u, UPDATES));
  bytes_append_string(out, "}");
}

static void draw_upserts(struct users *u, struct burst_call *call) {
  call->kind = CALL_UPSERTS;
  call->notes[0] = draw_address(u);
  call->notes[1] = happens(u->sim, 25) ? draw_address(u) : 0;
  bytes_append_string(&call->target, "/v1/transactions");
  bytes_append_string(&call->body, "{\"operations\":[");
  append_upsert(u, call->notes[0], &call->body);
  if (call->notes[1] != 0) {
    bytes_append_string(&call->body, ",");
    append_upsert(u, call->notes[1], &call->body);
  }
  bytes_append_string(&call->body, "]}");
  u->sim->counts[COUNT_TRANSACTIONS]++;
}

static void append_user(struct users *u, struct bytes *out) {
  bytes_printf(out, "{\"v\":%" PRIu64 ",\"n\":1,", ++u->sim->values);
  append_email(u, draw_address(u), out);
  bytes_append_string(out, "}\n");
}

static void draw_call(void *users, struct burst_call *call) {
  struct users *u = users;
  const uint64_t kind = sim_dice(u->sim, 100);
  call->method = "POST";
  call->is_atomic = kind < 96;
  if (kind < 55) {
    draw_upserts(u, call);
  } else if (kind < 63) {
    call->method = "PATCH";
    bytes_printf(&call->target, USERS "/%s", draw_id(u));
    bytes_printf(&call->body, "{\"v\":%" PRIu64 "}", ++u->sim->values);
  } else if (kind < 74) { /* gives the document another key, which may be taken */
    call->method = "PATCH";
    bytes_printf(&call->target, USERS "/%s", draw_id(u));
    append_user(u, &call->body);
  } else if (kind < 89) {
    call->method = "DELETE";
    bytes_printf(&call->target, USERS "/%s", draw_id(u));
  } else if (kind < 94) {
    bytes_append_string(&call->target, USERS);
    append_user(u, &call->body);
  } else if (kind < 96) {
    call->method = "DELETE";
    bytes_append_string(&call->target, USERS "?drop=true");
    u->sim->counts[COUNT_DROPS]++;
  } else {
    bytes_append_string(&call->target, USERS "?existing=fail");
    bytes_append_string(&call->headers, SENDS_NDJSON);
    for (uint64_t n = 1 + sim_dice(u->sim, 3); n > 0; n--) append_user(u, &call->body);
  }
}

/* ---- Checks ---- */

/* Returns the version that the document had after that entry, or NULL. */
static struct user_version *version_at(struct users *u, struct slice id, uint64_t index) {
  for (size_t i = u->versions.n; i-- > 0;) {
    struct user_version *version = &u->versions.at[i];
    if (version->index <= index && slice_is(id, version->id))
      return version->end == 0 || version->end > index ? version : NULL;
  }
  return NULL;
}

static void observe(void *users, const struct model_change *change) {
  struct users *u = users;
  struct world *w = u->sim->world;
  if (!slice_is(change->collection, "users")) return;
  struct user_version *before = version_at(u, change->id, change->index);
  if (before != NULL) before->end = change->index;
  if (change->body.n == 0) return;

  json_t *body = json_loadb(change->body.at, change->body.n, 0, NULL);
  const uint64_t value = number_in(body, "v"), *role = ledger_get(&u->roles, value);
  if (ledger_get(&u->bursts.stored, value) != NULL)
    world_fail(w, "the value %" PRIu64 " is stored twice", value);
  bursts_note_stored(&u->bursts, value);
  if (role != NULL) {
    WORLD_CHECK(w, (*role == CREATES) == (before == NULL));
    WORLD_CHECK(w, number_in(body, "n") == (before != NULL ? number_in(before->body, "n") : 0) + 1);
  }
  struct user_version *version = ARRAY_PUSH(u->versions);
  *version = (struct user_version){.index = change->index, .body = body};
  snprintf(version->id, sizeof version->id, "%.*s", (int)change->id.n, change->id.at);
}

static uint64_t revision_in(const char *etag) {
  return strtoull(etag + 1, NULL, 10);
}

static void check_result(struct users *u, struct burst_call *call, uint64_t address, json_t *result) {
  const uint64_t index = revision_in(answer_header(client_answer(&call->client, 0), "ETag"));
  const char *path = json_string_value(json_object_get(result, "path"));
  json_t *body = json_object_get(result, "body");
  const struct user_version *version = version_at(u, slice_of(path + strlen("users/")), index);
  if (index <= call->asked_index) burst_call_fail(call, "an upsert is placed before its request");
  if (version == NULL || !json_equal(version->body, body) ||
      version->index != revision_in(json_string_value(json_object_get(result, "etag"))))
    burst_call_fail(call, "a result is not the version of its transaction");

  char email[32];
  snprintf(email, sizeof email, "user%" PRIu64, address);
  if (strcasecmp(json_string_value(json_object_get(body, "email")), email) != 0)
    burst_call_fail(call, "a result has another key");

  const uint64_t value = number_in(body, "v");
  const bool is_own = value >= call->first_value && value < call->end_value;
  const bool has_created = is_own && *ledger_get(&u->roles, value) == CREATES;
  if (is_own != (version->index == index)) burst_call_fail(call, "an upsert has stored another value");
  if (number_in(result, "status") != (has_created ? 201 : 200))
    burst_call_fail(call, "a result has the wrong status");
}

static void check_call(void *users, struct burst_call *call, int status, json_t *body) {
  if (call->kind != CALL_UPSERTS) return;
  if ((status == 200) != (call->notes[0] != call->notes[1]))
    burst_call_fail(call, "upserts must fail exactly if two have one key");

  /* A replay has no body once its entry is compacted, and a document has changed. */
  if (status == 200 && body == NULL &&
      answer_header(client_answer(&call->client, 0), "Idempotency-Replayed") == NULL)
    burst_call_fail(call, "an upsert has no result");
  json_t *results = json_object_get(body, "results");
  for (size_t i = 0; i < json_array_size(results); i++)
    check_result(users, call, call->notes[i], json_array_get(results, i));
}

/* ---- A seed ---- */

static void declare(struct users *u, const char *target, const char *body) {
  int status;
  json_decref(bursts_ask(&u->bursts, "PUT", target, body, &status));
  WORLD_CHECK(u->sim->world, status == 201);
}

void upserts_run(struct sim *s) {
  static const char *const refusals[] = {"not_unique", "document_not_found", "precondition_failed",
                                         "duplicate_operation", NULL};
  struct users users = {.sim = s}, *u = &users;
  u->bursts =
      (struct bursts){.sim = s, .workload = u, .draw = draw_call, .check = check_call, .refusals = refusals};
  s->world->observe = observe;
  s->world->observer = u;
  bursts_begin(&u->bursts);
  if (happens(s, 50)) declare(u, USERS "/schema/current?table=true", SCHEMA);
  declare(u, USERS "/indexes/email?unique=caseless", NULL);

  bursts_run(&u->bursts, BURSTS);

  bursts_close(&u->bursts);
  for (size_t i = 0; i < u->versions.n; i++) json_decref(u->versions.at[i].body);
  ARRAY_CLOSE(u->versions);
  ledger_close(&u->roles);
}
