/* The workload "reads": no response may come from a store that was emptied to make room for a snapshot.
 *
 * The cluster gets documents, an index, a schema, a search and tokens, which never change. So each kind of
 * read has one right response. In each round, clients pipeline reads of all kinds to one node, behind large
 * responses that they do not read. The node is cut off until it needs a snapshot, and empties its store for
 * lack of memory. The clients read on while the store is empty. If the snapshot comes in time, every read
 * must get its right response. Otherwise a read may also be refused, or its response cut off. */
#include "faults.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

#define FIXED "/v1/collections/fixed"
#define LARGE "/v1/collections/large"
#define NDJSON "Accept: application/x-ndjson\r\n"
#define UNKNOWN_TOKEN "no-node-has-ever-had-this-token"
#define READER_TOKEN "this-token-may-only-read-two-collections"
#define READS_BODY                                                                                           \
  "{\"reads\":[{\"path\":\"fixed/ada\"},{\"path\":\"fixed\",\"filter\":{\"team\":\"blue\"}}]}"

enum {
  ROUNDS = 4,
  SLOW_CLIENTS = 4,
  LARGE_DOCUMENTS = 3,
  LARGE_BYTES = 60000,
  FILLERS_MIN = 3, /* large responses ahead of the other reads; six fill the buffers of a connection */
  FILLERS_MAX = 7,
  SLOW_READS_MAX = 24,
  PATIENT_MS = 60000, /* the wait_ms of a read that outlasts the snapshot */
  HASTY_MS = 400,
  MUCH_MEMORY = 31, /* parts of 32; world_limit_memory() ignores a change between 0 and 32 */
  STEP_MS = 20000,  /* the limit for each step of a round */
};

enum kind_flag {
  MANAGES = 1,           /* the reader's token is not enough */
  HAS_UNKNOWN_TOKEN = 2, /* it brings a token that nobody knows, which the node checks with the leader */
  IS_STALE = 4,          /* it may be refused at once */
  FOLLOWS = 8,           /* it follows changes from a position before the documents */
  IS_LAST = 16,          /* nothing may be pipelined behind it */
  TAKES_NO_WAIT = 32,    /* its route has no wait_ms, or it is a stream */
  AWAITS_REVISION = 64,  /* it asks for the next revision, which comes only with the snapshot */
};

struct read_kind {
  const char *method, *target, *headers, *body;
  int status;
  const char *has; /* in the head or the body of the right response, and in none from an empty store */
  unsigned flags;
};

static const struct read_kind filler = {"GET", LARGE "/0?", "", NULL, 200, "\"text\"", 0};

static const struct read_kind kinds[] = {
    {"GET", FIXED "/ada?", "", NULL, 200, "Lovelace", 0},
    {"HEAD", FIXED "/ada?", "", NULL, 200, "ETag", 0},
    {"GET", FIXED "/ada?", "If-None-Match: *\r\n", NULL, 304, "ETag", 0},
    {"GET", FIXED "/ada?min_revision=1&", "", NULL, 200, "Lovelace", 0},
    {"GET", FIXED "/ada?consistency=stale&", "", NULL, 200, "Lovelace", AWAITS_REVISION},
    {"GET", FIXED "?", "", NULL, 200, "Lovelace", 0},
    {"HEAD", FIXED "?", "", NULL, 200, "X-Total-Count: 2", 0},
    {"GET", FIXED "?team:eq=blue&sort=-name&", "", NULL, 200, "Lovelace", 0},
    {"GET", FIXED "?team:eq=blue&consistency=stale&", "", NULL, 200, "Lovelace", IS_STALE},
    {"GET", FIXED "?group=team&", "", NULL, 200, "blue", 0},
    {"GET", FIXED "?match=lovelace&", "", NULL, 200, "Lovelace", 0},
    {"GET", FIXED "?id:eq=bob&expand=friend:fixed&", "", NULL, 200, "Lovelace", 0},
    {"GET", FIXED "?", NDJSON, NULL, 200, "Lovelace", 0},
    {"GET", FIXED "?team:eq=blue&", NDJSON, NULL, 200, "Lovelace", 0},
    {"GET", FIXED "?fields=name&", "Accept: text/csv\r\n", NULL, 200, "Lovelace", 0},
    {"GET", LARGE "?", NDJSON, NULL, 200, "\"id\":\"2\"", 0},
    {"POST", "/v1/reads?", "", READS_BODY, 200, "Lovelace", 0},
    {"POST", "/v1/reads?consistency=stale&", "", READS_BODY, 200, "Lovelace", IS_STALE},
    {"GET", "/v1/collections?", "", NULL, 200, "fixed", 0},
    {"GET", "/v1/collections?", NDJSON, NULL, 200, "Lovelace", 0},
    {"GET", FIXED "/indexes/team?", "", NULL, 200, "team", 0},
    {"GET", "/v1/indexes?", "", NULL, 200, "team", 0},
    {"GET", FIXED "/schema/current?", "", NULL, 200, "required", 0},
    {"GET", "/v1/schemas?", "", NULL, 200, "fixed", 0},
    {"GET", FIXED "/search/current?", "", NULL, 200, "name", 0},
    {"GET", "/v1/tokens?", "", NULL, 200, "\"anyone\",\"may\":\"nothing", MANAGES},
    {"GET", FIXED "/ada?", "", NULL, 401, "token_needed", HAS_UNKNOWN_TOKEN},
    {"GET", "/metrics", "", NULL, 401, "token_needed", HAS_UNKNOWN_TOKEN | TAKES_NO_WAIT},
    {"GET", "/v1/changes?collection=fixed&since=0&", "", NULL, 200, "Lovelace", IS_LAST},
    {"GET", "/v1/changes?collection=large&", "", NULL, 200, "\"id\":\"2\"", FOLLOWS | IS_LAST},
    {"GET", "/v1/changes?collection=fixed&since=0", NDJSON, NULL, 200, "Lovelace", IS_LAST | TAKES_NO_WAIT},
};

enum { KINDS_N = sizeof kinds / sizeof *kinds };

struct slow_client {
  struct client client;
  const struct read_kind *asked[FILLERS_MAX + SLOW_READS_MAX];
  size_t asked_n;
  size_t early_n; /* responses that came before the store was emptied */
};

struct round {
  int node;
  bool is_late;      /* the snapshot comes after the reads' time is up */
  const char *since; /* a position in the changes, before all documents */
  struct slow_client clients[SLOW_CLIENTS];
};

static struct replica *replica_of(const struct sim *s, int node) {
  return node_replica(world_node(s->world, node));
}

/* ---- The data ---- */

static void put(struct sim *s, const char *method, const char *target, const char *body) {
  struct answer_seen answer = world_ask(s->world, world_leader(s->world), method, target, body, STEP_MS);
  if (answer.status / 100 != 2)
    world_fail(s->world, "%s %s gets %d: %s", method, target, answer.status, (const char *)answer.body.data);
  answer_close(&answer);
}

static void read_position(struct sim *s, struct bytes *since) {
  struct answer_seen answer =
      world_ask(s->world, world_leader(s->world), "GET", "/v1/changes", NULL, STEP_MS);
  json_t *body = json_loads((const char *)answer.body.data, 0, NULL);
  const char *position = json_string_value(json_object_get(body, "position"));
  WORLD_CHECK(s->world, position != NULL);
  bytes_printf(since, "%s", position);
  json_decref(body);
  answer_close(&answer);
}

static void fill(struct sim *s) {
  struct bytes text = {0};
  put(s, "PUT", FIXED "/ada", "{\"name\":\"Ada Lovelace\",\"team\":\"blue\"}");
  put(s, "PUT", FIXED "/bob", "{\"name\":\"Bob\",\"team\":\"red\",\"friend\":\"ada\"}");
  put(s, "PUT", FIXED "/indexes/team", NULL);
  put(s, "PUT", FIXED "/schema/current", "{\"required\":[\"name\"]}");
  put(s, "PUT", FIXED "/search/current", "{\"fields\":{\"name\":1}}");
  bytes_printf(&text, "{\"text\":\"%0*d\"}", LARGE_BYTES, 0);
  for (int i = 0; i < LARGE_DOCUMENTS; i++) {
    char target[64];
    snprintf(target, sizeof target, LARGE "/%d", i);
    put(s, "PUT", target, (const char *)text.data);
  }
  bytes_close(&text);
}

static void require_tokens(struct sim *s) {
  struct bytes body = {0};
  bytes_printf(&body, "{\"name\":\"manager\",\"may\":\"manage\",\"token\":\"%s\"}", SIM_TOKEN);
  put(s, "POST", "/v1/tokens", (const char *)body.data);
  bytes_close(&body);
  s->world->options.token = SIM_TOKEN;
  put(s, "POST", "/v1/tokens",
      "{\"name\":\"reader\",\"may\":\"read\",\"collections\":[\"fixed\",\"large\"],\"token\":\"" READER_TOKEN
      "\"}");
  put(s, "PUT", "/v1/tokens/anyone", "{\"may\":\"nothing\"}");
}

/* ---- Asking ---- */

static void ask(struct sim *s, const struct round *r, struct slow_client *c, const struct read_kind *kind) {
  const bool manages = (kind->flags & MANAGES) != 0 || happens(s, 30);
  struct bytes target = {0}, headers = {0};
  bytes_printf(&target, "%s", kind->target);
  if (kind->flags & AWAITS_REVISION)
    bytes_printf(&target, "min_revision=%" PRIu64 "&", replica_applied(replica_of(s, r->node)) + 1);
  if (kind->flags & FOLLOWS) bytes_printf(&target, "since=%s&", r->since);
  if (!(kind->flags & TAKES_NO_WAIT)) bytes_printf(&target, "wait_ms=%d", r->is_late ? HASTY_MS : PATIENT_MS);
  bytes_printf(&headers, "%s", kind->headers);
  if (s->world->options.token != NULL)
    bytes_printf(&headers, BRINGS_TOKEN,
                 kind->flags & HAS_UNKNOWN_TOKEN ? UNKNOWN_TOKEN
                 : manages                       ? SIM_TOKEN
                                                 : READER_TOKEN);
  client_ask_if(&c->client, kind->method, (const char *)target.data, kind->body, (const char *)headers.data);
  c->asked[c->asked_n++] = kind;
  bytes_close(&target);
  bytes_close(&headers);
}

static void pipeline(struct sim *s, const struct round *r, struct slow_client *c) {
  client_open(&c->client, s->world, r->node);
  c->client.is_guest = true; /* each request brings its own token */
  wire_read(s->world, c->client.wire, false);
  for (uint64_t n = FILLERS_MIN + sim_dice(s, FILLERS_MAX - FILLERS_MIN + 1); n > 0; n--)
    ask(s, r, c, &filler);
  for (size_t i = 0; i < SLOW_READS_MAX; i++) {
    const struct read_kind *kind = &kinds[sim_dice(s, KINDS_N)];
    if ((kind->flags & (MANAGES | HAS_UNKNOWN_TOKEN)) && s->world->options.token == NULL) continue;
    ask(s, r, c, kind);
    if (kind->flags & IS_LAST) return;
  }
}

/* ---- Emptying the store ---- */

static void block_streams(struct sim *s, int node) {
  for (int i = 0; i < s->plan.nodes; i++) {
    if (i == node) continue;
    world_block(s->world, i, node, false, true);
    world_block(s->world, node, i, false, true);
  }
}

/* After a forget the leader has no log from before it, so a node that has missed it needs a snapshot. */
static void fall_behind(struct sim *s, int node) {
  struct world *w = s->world;
  const int leader = world_leader(w);
  block_streams(s, node);
  world_cut(w, leader, node); /* or the entries would wait in the stream */
  put(s, "PUT", "/v1/collections/other/x", "{}");
  put(s, "POST", "/v1/cluster/forget", NULL);
  WORLD_UNTIL(w, node_forgotten(world_node(w, leader)) > replica_applied(replica_of(s, node)), STEP_MS);
}

/* The node has no memory either when the snapshot is offered, or after its first chunk. */
static void empty_store(struct sim *s, int node) {
  struct world *w = s->world;
  uint64_t received;
  const bool is_offer = happens(s, 50);
  if (is_offer) world_limit_memory(w, node, 0);
  world_unblock_all(w);
  if (!is_offer) {
    world_limit_link(w, world_leader(w), node, 10 * LARGE_BYTES);
    WORLD_UNTIL(w, replica_incoming_image(replica_of(s, node), &received) > 0, STEP_MS);
    world_limit_memory(w, node, 0);
  }
  WORLD_UNTIL(w, node_store_is_emptied(world_node(w, node)), STEP_MS);
  world_limit_link(w, world_leader(w), node, 0);
}

/* ---- Checking ---- */

static bool is_endless(const struct read_kind *kind) {
  return (kind->flags & IS_LAST) && (kind->flags & TAKES_NO_WAIT);
}

static bool has_finished(struct slow_client *c) {
  const struct read_kind *last = c->asked[c->asked_n - 1];
  const struct bytes *received = &c->client.wire->received;
  if (c->client.wire->ended || client_answers(&c->client) == c->asked_n) return true;
  if (!is_endless(last) || client_answers(&c->client) + 1 < c->asked_n) return false;
  /* The changes of a stream come before its first position. */
  const char *first = memmem(received->data, received->n, "{\"reset\":true}", strlen("{\"reset\":true}"));
  const size_t n = first != NULL ? received->n - (size_t)(first - (const char *)received->data) : 0;
  return first != NULL && memmem(first, n, last->has, strlen(last->has)) != NULL;
}

static bool is_right(const struct read_kind *kind, const struct answer_seen *answer) {
  const size_t n = strlen(kind->has);
  return answer->status == kind->status && (memmem(answer->head.data, answer->head.n, kind->has, n) != NULL ||
                                            memmem(answer->body.data, answer->body.n, kind->has, n) != NULL);
}

/* A long poll whose time is up returns the position that it was given, so that its client loses nothing. */
static bool is_refused(const struct round *r, const struct read_kind *kind,
                       const struct answer_seen *answer) {
  if (answer->status == 200)
    return (kind->flags & FOLLOWS) && strstr((const char *)answer->body.data, r->since) != NULL;
  return answer->status == 503 || (answer->status == 504 && (kind->flags & AWAITS_REVISION));
}

/* A request that the node reads only when its store is empty cannot be authenticated, and does not wait. The
 * response to a HEAD does not show that reason. */
static bool may_refuse(const struct sim *s, const struct round *r, const struct read_kind *kind,
                       const struct answer_seen *answer) {
  if (r->is_late || (kind->flags & IS_STALE)) return true;
  if (strcmp(kind->method, "HEAD") == 0) return s->world->options.token != NULL;
  return strstr((const char *)answer->body.data, "has not received the cluster's tokens") != NULL;
}

static bool is_well_formed(const struct answer_seen *answer) {
  const char *type = answer_header(answer, "Content-Type");
  if (answer->body.n == 0 || type == NULL || strcmp(type, "application/json") != 0) return true;
  json_t *body = json_loads((const char *)answer->body.data, 0, NULL);
  json_decref(body);
  return body != NULL;
}

static void check(struct sim *s, const struct round *r, struct slow_client *c) {
  const size_t n = client_answers(&c->client);
  for (size_t i = 0; i < n; i++) {
    const struct read_kind *kind = c->asked[i];
    const struct answer_seen *answer = client_answer(&c->client, i);
    const bool right = is_right(kind, answer);
    if ((!right && !(may_refuse(s, r, kind, answer) && is_refused(r, kind, answer))) ||
        (kind != &filler && !is_well_formed(answer)))
      world_fail(s->world, "%c has emptied its store, and answers %s %s with %d: %.300s", 'a' + r->node,
                 kind->method, kind->target, answer->status, (const char *)answer->body.data);
    if (i >= c->early_n) s->counts[right ? COUNT_SLOW_RIGHT : COUNT_SLOW_REFUSED]++;
  }
  if (!r->is_late && n < c->asked_n && c->client.wire->ended)
    world_fail(s->world, "%c has emptied its store, and cuts off %s %s", 'a' + r->node, c->asked[n]->method,
               c->asked[n]->target);
}

/* ---- A round ---- */

static void run_round(struct sim *s, const char *since) {
  struct world *w = s->world;
  struct round r = {.is_late = happens(s, 50), .since = since};
  const int leader = world_leader(w);
  r.node = (leader + 1 + (int)sim_dice(s, 2)) % s->plan.nodes;

  /* The node reads no requests behind an unread response, so all must arrive before the first is confirmed.
   */
  world_pause(w, leader);
  for (size_t i = 0; i < SLOW_CLIENTS; i++) pipeline(s, &r, &r.clients[i]);
  world_run(w, HEARTBEAT_MS);
  world_resume(w, leader);
  world_run(w, HEARTBEAT_MS);
  fall_behind(s, r.node);
  empty_store(s, r.node);

  for (size_t i = 0; i < SLOW_CLIENTS; i++) {
    wire_read(w, r.clients[i].client.wire, true);
    r.clients[i].early_n = client_answers(&r.clients[i].client);
    world_run(w, sim_dice(s, 20));
  }
  world_run(w, r.is_late ? 2 * HASTY_MS : sim_dice(s, HASTY_MS));
  WORLD_CHECK(w, node_store_is_emptied(world_node(w, r.node)));
  world_limit_memory(w, r.node, MUCH_MEMORY);
  for (size_t i = 0; i < SLOW_CLIENTS; i++) {
    WORLD_UNTIL(w, has_finished(&r.clients[i]), STEP_MS);
    check(s, &r, &r.clients[i]);
    client_close(&r.clients[i].client);
  }
  WORLD_UNTIL(w, world_is_formed(w), STEP_MS);
}

void slow_reads_run(struct sim *s) {
  struct bytes since = {0};
  world_start_all(s->world);
  WORLD_UNTIL(s->world, world_is_formed(s->world), STEP_MS);
  for (int i = 0; i < s->plan.nodes; i++) world_limit_memory(s->world, i, MUCH_MEMORY);
  if (happens(s, 60)) require_tokens(s);
  read_position(s, &since);
  fill(s);
  WORLD_UNTIL(s->world, world_is_formed(s->world), STEP_MS);
  for (int i = 0; i < ROUNDS; i++) run_round(s, (const char *)since.data);
  bytes_close(&since);
}
