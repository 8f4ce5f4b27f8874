/* Clients that change the cluster's tokens, and others that come with one of them, or with none.
 *
 * A manager adds, renews and removes tokens, and sets what they and anyone may do, all the time. Guests ask
 * for this and that, with a token that there is, or was, or will never be. All other clients of the simulator
 * bring a token that may do everything, from their first request on, and must notice nothing of it
 * (world_client.c).
 *
 * The committed log says what each may do (world_model.c). An answer is right if it was so at some time since
 *   - the last change that was answered before the request was sent, where that is a write, or a linearizable
 *     read: so a change holds on all nodes as soon as it is answered;
 *   - all that the node had applied and on its disk, for what it tells by itself: so one that was restarted
 *     forgets nothing. A new one has to have all that was committed before it came.
 * A token that is there is unknown to nobody. */
#include "sim.h"

#include "auth/grants.h"
#include "base/memory.h"
#include "world_record.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum {
  GUESTS = 3,
  NAMES = 3, /* of tokens */
  TEXTS = 6, /* the last ones that were made */
  TEXT_BYTES = 48,
  LOOK_MS = 5,
  PATIENCE_MS = 2000,
  THINK_MS = 300,
};

const char SIM_TOKEN[] = "of-the-simulator-itself-it-may-do-all";
const char LIMITED_TOKEN[] = "of-the-clients-limited-to-one-collection";

struct visit {
  const char *method, *target, *body;
  enum required_right need;
  const char *collection;
  bool is_own; /* the node tells that by itself */
};

static const struct visit visits[] = {
    {"GET", "/v1/collections/c/k0", NULL, NEED_READ, "c", false},
    {"GET", "/v1/collections/visits", NULL, NEED_READ, "visits", false},
    {"PUT", "/v1/collections/visits/v", "{}", NEED_WRITE, "visits", false},
    {"GET", "/v1/tokens", NULL, NEED_MANAGE, NULL, false},
    {"GET", "/v1/collections/c/k0?consistency=stale", NULL, NEED_READ, "c", true},
    {"GET", "/v1/changes?wait_ms=0&collection=c", NULL, NEED_READ, "c", true},
    {"GET", "/v1/cluster", NULL, NEED_STATUS, NULL, true},
    {"GET", "/metrics", NULL, NEED_WATCH, NULL, true},
};

/* One connection is one request. */
struct token_client {
  struct client client;
  bool asking;
  const struct visit *visit; /* of a guest */
  char token[TEXT_BYTES];    /* empty: it has none */
  uint64_t since;   /* log index: what it is served must have been right after that entry, or a later one */
  uint64_t settled; /* the same, of what a linearizable read tells */
  uint64_t asked_ms, next_ms;
};

struct token_clients {
  struct random random;
  struct token_client manager, guests[GUESTS];
  char texts[TEXTS][TEXT_BYTES];
  uint64_t made;      /* texts */
  uint64_t settled;   /* log index: the leader had applied so much when it last answered a change */
  uint64_t committed; /* entries, at the last look */
  struct {
    uint64_t id, applied;
  } nodes[WORLD_NODES_MAX]; /* how far each was, whatever became of its process */
};

static uint64_t dice(struct sim *s, uint64_t limit) {
  return random_below(&s->tokens->random, limit);
}

void tokens_begin(struct sim *s) {
  if (!s->plan.tokens) return;
  s->tokens = memory_zalloc(sizeof *s->tokens);
  s->tokens->random.state = s->plan.seed * 0x94d049bb133111ebu + 1;
}

/* ---- What the log says ---- */

static const struct cluster_record *main_cluster(const struct sim *s) {
  uint8_t cluster[CLUSTER_ID_BYTES];
  return sim_main(s, cluster) ? record_of(s->world, cluster) : NULL;
}

/* Returns whether the token was there after that entry. The grant is its own, or else that of anyone; the
 * caller closes its collections. */
static bool find_grant(const struct model *m, uint64_t index, const char *token, struct grant *grant) {
  struct model_look look;
  uint8_t hash[TOKEN_HASH_BYTES];
  bool is_known = false;
  *grant = (struct grant){.may = RIGHT_MANAGE}; /* as long as nobody has said what anyone may */
  token_hash(slice_of(token), hash);
  for (size_t i = 0; !is_known && model_document_at(m, i, index, &look); i++) {
    struct grant found = {0};
    if (look.revision == 0 || !collection_is_tokens(look.collection) || !grant_decode(look.token, &found))
      continue;
    for (size_t t = 0; t < found.tokens_n; t++)
      is_known = is_known || memcmp(found.tokens[t], hash, sizeof hash) == 0;
    if (is_known || slice_is(look.id, GRANT_ANYONE)) {
      bytes_close(&grant->collections);
      *grant = found;
    } else {
      bytes_close(&found.collections);
    }
  }
  return is_known;
}

enum standing { UNKNOWN, FORBIDDEN, ALLOWED };

static enum standing standing_at(const struct model *m, uint64_t index, const char *token,
                                 const struct visit *visit) {
  const struct slice collection = visit->collection != NULL ? slice_of(visit->collection) : (struct slice){0};
  struct grant grant;
  const bool is_known = find_grant(m, index, token, &grant);
  /* An unknown token gets no part of a response about all collections. */
  const bool would_be_partial =
      !is_known && token[0] != '\0' && grant.collections.n > 0 && visit->need == NEED_STATUS;
  const bool is_allowed = grant_allows(&grant, visit->need, collection) && !would_be_partial;
  bytes_close(&grant.collections);
  return is_allowed ? ALLOWED : is_known ? FORBIDDEN : UNKNOWN;
}

static bool was_so(const struct model *m, uint64_t since, const char *token, const struct visit *visit,
                   enum standing standing) {
  for (uint64_t index = since; index <= m->applied; index++)
    if (standing_at(m, index, token, visit) == standing) return true;
  return false;
}

bool tokens_have(const struct sim *s, const char *token) {
  const struct cluster_record *cluster = main_cluster(s);
  struct grant grant;
  if (cluster == NULL) return false;
  const bool is_known = find_grant(&cluster->model, cluster->model.applied, token, &grant);
  bytes_close(&grant.collections);
  return is_known;
}

/* ---- How far the nodes are ---- */

static void note_nodes(struct sim *s) {
  const struct cluster_record *cluster = main_cluster(s);
  struct token_clients *t = s->tokens;
  for (int i = 0; i < s->plan.nodes; i++) {
    if (!world_is_running(s->world, i)) continue;
    const uint64_t id = world_id(s->world, i), durable = world_disk_last_index(&s->world->processes[i].disk);
    uint64_t applied = replica_applied(node_replica(world_node(s->world, i)));
    if (applied > durable) applied = durable; /* the rest is on its way to the disk, and may get lost */
    if (t->nodes[i].id != id) {
      t->nodes[i].id = id;
      t->nodes[i].applied = t->committed; /* it has begun since the last look */
    } else if (sim_in_main(s, i) && applied > t->nodes[i].applied) {
      t->nodes[i].applied = applied;
    }
  }
  t->committed = cluster != NULL ? cluster->committed.n : 0;
}

/* ---- Asking ---- */

static void send(struct sim *s, struct token_client *c, const char *method, const char *target,
                 const char *body) {
  char header[sizeof BRINGS_TOKEN + TEXT_BYTES] = "";
  const int leader = world_leader(s->world);
  const int node = leader >= 0 && dice(s, 3) == 0 ? leader : (int)dice(s, (uint64_t)s->plan.nodes);
  if (!workload_may_ask(s, node)) return;
  workload_connect(s, &c->client, node);
  c->client.is_guest = c->visit != NULL;
  c->settled = s->tokens->settled;
  c->since = c->visit == NULL || !c->visit->is_own ? c->settled
             : world_is_old_copy(s->world, node)   ? 0
                                                   : s->tokens->nodes[node].applied;
  if (c->token[0] != '\0') snprintf(header, sizeof header, BRINGS_TOKEN, c->token);
  client_ask_if(&c->client, method, target, body, header);
  c->asking = true;
  c->asked_ms = world_now_ms(s->world);
}

/* Makes the text of a new token, for a request that wants it to expire after that many seconds, or not. */
static const char *make_token(struct sim *s, unsigned expires_in) {
  struct token_clients *t = s->tokens;
  char *text = t->texts[t->made % TEXTS];
  uint8_t hash[TOKEN_HASH_BYTES];
  snprintf(text, TEXT_BYTES, "token-%016" PRIx64 "-%016" PRIu64, s->plan.seed, ++t->made);
  token_hash(slice_of(text), hash);
  if (expires_in > 0) world_note_asked(s->world, model_token_value(hash));
  return text;
}

static void change(struct sim *s) {
  static const char *const rights[] = {"nothing", "watch", "read", "write", "manage"};
  static const char *const limits[] = {"", "", ",\"collections\":[\"c\"]",
                                       ",\"collections\":[\"vis*\",\"x\"]"};
  char target[64], body[256];
  const uint64_t right = dice(s, 5), name = dice(s, NAMES);
  const char *may = rights[right], *limit = right == 2 || right == 3 ? limits[dice(s, 4)] : "";
  const char *named_limit = limit[0] != '\0' ? limit : ",\"collections\":null"; /* a PUT lifts none unasked */
  const unsigned expires_in = dice(s, 3) == 0 ? 1 + (unsigned)dice(s, EXPIRES_IN_MAX) : 0;
  char expires[32] = "";
  struct token_client *c = &s->tokens->manager;
  if (expires_in > 0) snprintf(expires, sizeof expires, ",\"expires_in\":%u", expires_in);
  snprintf(target, sizeof target, "/v1/tokens/t%d", (int)name);
  if (!tokens_have(s, SIM_TOKEN)) {
    snprintf(body, sizeof body, "{\"name\":\"sim\",\"may\":\"manage\",\"token\":\"%s\"}", SIM_TOKEN);
    send(s, c, "POST", "/v1/tokens", body);
    return;
  }
  if (s->plan.limited && !tokens_have(s, LIMITED_TOKEN)) {
    snprintf(body, sizeof body,
             "{\"name\":\"clients\",\"may\":\"write\",\"collections\":[\"c\"],\"token\":\"%s\"}",
             LIMITED_TOKEN);
    send(s, c, "POST", "/v1/tokens", body);
    return;
  }
  switch (dice(s, 8)) {
  case 0:
  case 1:
    snprintf(body, sizeof body, "{\"name\":\"t%d\",\"may\":\"%s\"%s%s,\"token\":\"%s\"}", (int)name, may,
             limit, expires, make_token(s, expires_in));
    send(s, c, "POST", "/v1/tokens", body);
    break;
  case 2:
    snprintf(body, sizeof body, "{\"token\":\"%s\"%s}", make_token(s, expires_in), expires);
    send(s, c, "POST", target, body);
    break;
  case 3:
    snprintf(body, sizeof body, "{\"may\":\"%s\"%s}", may, named_limit);
    send(s, c, "PUT", target, body);
    break;
  case 4:
    send(s, c, "DELETE", target, NULL);
    break;
  case 5:
    strcat(target, "/former");
    send(s, c, "DELETE", target, NULL);
    break;
  default:
    snprintf(body, sizeof body, "{\"may\":\"%s\"%s}", may, named_limit);
    send(s, c, "PUT", "/v1/tokens/" GRANT_ANYONE, body);
    break;
  }
}

static void visit(struct sim *s, struct token_client *guest) {
  guest->visit = &visits[dice(s, sizeof visits / sizeof visits[0])];
  snprintf(guest->token, sizeof guest->token, "%s", dice(s, 3) == 0 ? "" : s->tokens->texts[dice(s, TEXTS)]);
  send(s, guest, guest->visit->method, guest->visit->target, guest->visit->body);
}

/* ---- Answers ---- */

/* The header says what the leader had applied when it answered. */
static void take_change(struct sim *s, const struct answer_seen *answer) {
  const char *revision = answer_header(answer, "Coracle-Revision");
  const int status = answer->status;
  if (status / 100 != 2) {
    if (status != 307 && status != 403 && status != 404 && status != 409 && status / 100 != 5)
      world_fail(s->world, "a change of tokens is answered with %d: %s", status,
                 (const char *)answer->body.data);
    return;
  }
  WORLD_CHECK(s->world, revision != NULL);
  const uint64_t index = strtoull(revision, NULL, 10);
  if (index > s->tokens->settled) s->tokens->settled = index;
  s->counts[COUNT_TOKENS_CHANGED]++;
}

static void take_visit(struct sim *s, const struct token_client *guest, const struct answer_seen *answer) {
  const struct cluster_record *cluster = main_cluster(s);
  const bool is_refused = answer->status == 401 || answer_is(answer, "not_allowed");
  const enum standing standing = answer->status == 401 ? UNKNOWN : is_refused ? FORBIDDEN : ALLOWED;
  /* Without a leader, or a token, a node refuses by what it knows. */
  const bool is_unknown = standing == UNKNOWN && guest->token[0] != '\0';
  const uint64_t since = is_unknown ? guest->settled : is_refused ? 0 : guest->since;
  if (!is_refused && (answer->status == 307 || answer->status == 403 || answer->status / 100 == 5)) return;
  s->counts[is_refused ? COUNT_REFUSED : COUNT_ADMITTED]++;
  if (cluster == NULL || cluster->model.applied < cluster->committed.n) return; /* nobody can tell */
  if (was_so(&cluster->model, since, guest->token, guest->visit, standing)) return;
  /* A node that does not know the token yet takes the request for anyone's, and that may do more. */
  if (is_refused || !was_so(&cluster->model, since, "", guest->visit, ALLOWED))
    world_fail(s->world,
               "%c answers %s %s with %d to a guest with the token '%s', which was never right since %" PRIu64
               ": %s",
               'a' + guest->client.node, guest->visit->method, guest->visit->target, answer->status,
               guest->token, since, (const char *)answer->body.data);
}

static void look(struct sim *s, struct token_client *c) {
  const bool is_answered = client_answers(&c->client) > 0;
  c->next_ms = world_now_ms(s->world) + LOOK_MS;
  if (is_answered && c->visit == NULL) take_change(s, client_answer(&c->client, 0));
  if (is_answered && c->visit != NULL) take_visit(s, c, client_answer(&c->client, 0));
  if (!is_answered && !c->client.wire->ended && c->next_ms < c->asked_ms + PATIENCE_MS) return;
  client_close(&c->client);
  c->asking = false;
  c->next_ms += dice(s, 2 * THINK_MS);
}

/* ---- Time ---- */

static void go_on(struct sim *s, struct token_client *c) {
  if (world_now_ms(s->world) < c->next_ms) return;
  if (c->asking) {
    look(s, c);
    return;
  }
  c->next_ms = world_now_ms(s->world) + dice(s, 2 * THINK_MS);
  if (s->ending) return;
  if (c == &s->tokens->manager)
    change(s);
  else
    visit(s, c);
  if (c->asking) c->next_ms = world_now_ms(s->world) + LOOK_MS;
}

void tokens_due(struct sim *s) {
  if (s->tokens == NULL) return;
  note_nodes(s);
  go_on(s, &s->tokens->manager);
  for (int i = 0; i < GUESTS; i++) go_on(s, &s->tokens->guests[i]);
}

uint64_t tokens_next_ms(const struct sim *s) {
  if (s->tokens == NULL) return UINT64_MAX;
  uint64_t next_ms = s->tokens->manager.next_ms;
  for (int i = 0; i < GUESTS; i++)
    if (s->tokens->guests[i].next_ms < next_ms) next_ms = s->tokens->guests[i].next_ms;
  return next_ms;
}

void tokens_end(struct sim *s) {
  if (s->tokens == NULL) return;
  if (s->tokens->manager.asking) client_close(&s->tokens->manager.client);
  for (int i = 0; i < GUESTS; i++)
    if (s->tokens->guests[i].asking) client_close(&s->tokens->guests[i].client);
  free(s->tokens);
  s->tokens = NULL;
}
