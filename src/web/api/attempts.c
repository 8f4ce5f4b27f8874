#include "api/attempts.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/call.h"
#include "api/content.h"
#include "base/array.h"
#include "base/memory.h"

enum {
  STAMP_BYTES = 17,            /* 64 bits in hexadecimal, and a NUL */
  TOKENS_MAX = GRANTS_MAX + 2, /* "anyone" and the cluster's secret count as tokens too */
  RUNNING_BUCKETS = 64,
};

struct attempt {
  uint64_t id; /* the hash of the client's id and its token's name */
  uint64_t number;
};

/* An id that the leader has refused, and remembers across new stamps. */
struct reservation {
  uint64_t id;
  uint64_t number;      /* no attempt with a higher number was admitted since `first_stamp` was drawn */
  uint64_t first_stamp; /* the stamp in the refusal */
};

struct token_attempts {
  uint64_t token;         /* the hash of the token's name */
  uint64_t stamp;         /* begins at random, and grows by one whenever `newest` is forgotten */
  struct attempt *newest; /* one for each id that was admitted with this stamp; owned */
  size_t newest_n, newest_capacity;
  struct reservation *reservations; /* the oldest is first; owned */
  size_t reservations_n, reservations_capacity;
};

/* An admitted attempt. It does not depend on the stamp, so a long request outlives the forgetting of ids. */
struct running_attempt {
  struct attachment attachment;
  struct list_link link;
  uint64_t id;
  uint64_t term;      /* the term in which it was admitted */
  bool is_superseded; /* a later attempt was admitted */
};

struct attempts {
  uint64_t term;                 /* the term of all stamps */
  uint64_t stamps_n;             /* the number of first stamps that this process has drawn */
  struct token_attempts *tokens; /* owned */
  size_t tokens_n, tokens_capacity;
  struct list running[RUNNING_BUCKETS]; /* of struct running_attempt, hashed by their ids */
};

/* ---- The leader's memory ---- */

static void forget_tokens(struct attempts *all) {
  for (size_t i = 0; i < all->tokens_n; i++) {
    free(all->tokens[i].newest);
    free(all->tokens[i].reservations);
  }
  all->tokens_n = 0;
}

static void attempts_init(const struct api *api, void *state) {
  struct attempts *all = state;
  (void)api;
  for (size_t i = 0; i < RUNNING_BUCKETS; i++) list_init(&all->running[i]);
}

static void attempts_close(void *state) {
  struct attempts *all = state;
  forget_tokens(all);
  free(all->tokens);
}

static struct attempts *attempts_of(struct api *api) {
  static const struct endpoint_state_type type = {sizeof(struct attempts), attempts_init, attempts_close};
  return api_endpoint_state(api, &type);
}

/* The hash has a random key, so no other process draws the same stamps. Halving leaves room to count up. */
static uint64_t draw_first_stamp(const struct api *api, struct attempts *all) {
  const uint64_t unique[] = {all->term, all->stamps_n++};
  return api_keyed_hash(api, unique, sizeof unique) / 2;
}

static struct token_attempts *find_or_add_token(const struct exchange *x, struct attempts *all) {
  /* Between two terms of this node, another leader may have admitted later attempts. */
  if (all->term != x->view->term) {
    forget_tokens(all);
    all->term = x->view->term;
  }
  const char *name = x->call->grant->name;
  const uint64_t hash = api_keyed_hash(x->api, name, strlen(name));
  for (size_t i = 0; i < all->tokens_n; i++)
    if (all->tokens[i].token == hash) return &all->tokens[i];

  if (all->tokens_n == TOKENS_MAX) forget_tokens(all); /* some of them no longer exist */
  struct token_attempts *token = ARRAY_APPEND(all->tokens, all->tokens_n, all->tokens_capacity);
  *token = (struct token_attempts){.token = hash, .stamp = draw_first_stamp(x->api, all)};
  return token;
}

static struct attempt *find_newest(const struct token_attempts *token, uint64_t id) {
  for (size_t i = 0; i < token->newest_n; i++)
    if (token->newest[i].id == id) return &token->newest[i];
  return NULL;
}

/* Returns false if the id has had this number or a higher one. A proxy may have sent one attempt twice. */
static bool remember_if_newest(struct token_attempts *token, struct attempt attempt) {
  assert(token->newest_n < ATTEMPT_IDS_MAX);
  struct attempt *known = find_newest(token, attempt.id);
  if (known != NULL && known->number >= attempt.number) return false;
  if (known == NULL) known = ARRAY_APPEND(token->newest, token->newest_n, token->newest_capacity);
  *known = attempt;
  return true;
}

/* ---- Reservations ---- */

static struct reservation *find_reservation(const struct token_attempts *token, uint64_t id) {
  for (size_t i = 0; i < token->reservations_n; i++)
    if (token->reservations[i].id == id) return &token->reservations[i];
  return NULL;
}

/* This is always safe: the id then needs the current stamp again. */
static void remove_reservation(struct token_attempts *token, struct reservation *reservation) {
  token->reservations_n--;
  const size_t later_n = token->reservations_n - (size_t)(reservation - token->reservations);
  memmove(reservation, reservation + 1, later_n * sizeof *reservation);
}

static void reserve(struct token_attempts *token, struct attempt refused) {
  if (token->reservations_n == ATTEMPT_RESERVATIONS_MAX) remove_reservation(token, &token->reservations[0]);
  const struct attempt *admitted = find_newest(token, refused.id);
  *ARRAY_APPEND(token->reservations, token->reservations_n, token->reservations_capacity) =
      (struct reservation){
          .id = refused.id, .number = admitted != NULL ? admitted->number : 0, .first_stamp = token->stamp};
}

/* ---- Running attempts ---- */

static void running_release(struct attachment *attachment) {
  struct running_attempt *running = CONTAINER_OF(attachment, struct running_attempt, attachment);
  if (!running->is_superseded) list_remove(&running->link);
  free(running);
}

static const struct attachment_type running_type = {.release = running_release};

static void begin_running(struct exchange *x, struct attempts *all, uint64_t id) {
  struct list *bucket = &all->running[id % RUNNING_BUCKETS];
  LIST_FOR_EACH (struct running_attempt, earlier, bucket, link) {
    if (earlier->id != id) continue;
    earlier->is_superseded = true;
    list_remove(&earlier->link);
    break;
  }
  struct running_attempt *running = memory_alloc(sizeof *running);
  *running = (struct running_attempt){.attachment.bytes = sizeof *running, .id = id, .term = x->view->term};
  list_append(bucket, &running->link);
  attachment_add(x->call, &running->attachment, &running_type);
}

bool attempt_is_numbered(const struct exchange *x) {
  return attachment_find(x->call, &running_type) != NULL;
}

bool attempt_may_propose(const struct exchange *x, struct error *error) {
  struct attachment *attachment = attachment_find(x->call, &running_type);
  if (attachment == NULL) return true;
  const struct running_attempt *running = CONTAINER_OF(attachment, struct running_attempt, attachment);
  if (running->is_superseded)
    return error_set(error, PROBLEM_NOT_READY,
                     "This attempt has ended, because a later attempt with its id has arrived. Requests that "
                     "run at the same time need different ids.");
  if (running->term != x->view->term)
    return error_set(error, PROBLEM_NOT_READY, "An election has ended this attempt; try again.");
  return true;
}

/* ---- Admitting ---- */

static bool parse_stamp(struct slice text, uint64_t *stamp) {
  char digits[STAMP_BYTES] = {0};
  if (text.n != STAMP_BYTES - 1) return false;
  memcpy(digits, text.at, text.n);
  *stamp = strtoull(digits, NULL, 16);
  return strspn(digits, "0123456789abcdef") == text.n;
}

/* A later attempt can only have been admitted after this attempt's stamp was drawn. So an old stamp is valid
 * if the id has been reserved since then, and has had no such attempt. `reservation` may be NULL. */
static bool is_stamp_valid(const struct token_attempts *token, const struct reservation *reservation,
                           struct attempt attempt, struct slice text) {
  uint64_t stamp;
  if (!parse_stamp(text, &stamp)) return false;
  if (stamp == token->stamp) return true;
  return reservation != NULL && reservation->first_stamp <= stamp && stamp < token->stamp &&
         reservation->number < attempt.number;
}

bool attempt_admit(struct exchange *x) {
  assert(x->view->role == CORACLE_RAFT_LEADER);
  struct attempt attempt;
  struct slice rest = preference_value(x->request, "attempt");
  if (rest.n == 0) return true;
  const struct slice id = header_split_off(&rest, '.');
  const struct slice number = header_split_off(&rest, '.');
  const struct slice stamp = rest;
  /* A server ignores a preference that it does not understand (RFC 7240, 2). */
  if (id.n == 0 || !slice_to_u64(number, &attempt.number) || stamp.n == 0) return true;

  struct attempts *all = attempts_of(x->api);
  struct token_attempts *token = find_or_add_token(x, all);
  const uint64_t names[] = {token->token, api_keyed_hash(x->api, id.at, id.n)};
  attempt.id = api_keyed_hash(x->api, names, sizeof names);
  struct reservation *reservation = find_reservation(token, attempt.id);
  if (!is_stamp_valid(token, reservation, attempt, stamp) || !remember_if_newest(token, attempt)) {
    if (reservation == NULL) reserve(token, attempt);
    return false;
  }
  begin_running(x, all, attempt.id);
  if (reservation != NULL) {
    if (reservation->number < attempt.number) reservation->number = attempt.number;
    /* An import keeps its reservation for the next batch. A queue's claims must not crowd it out. */
    if (!x->request->streams) remove_reservation(token, reservation);
  }
  if (token->newest_n == ATTEMPT_IDS_MAX) {
    token->newest_n = 0;
    token->stamp++;
  }
  return true;
}

enum api_action attempt_respond_stale(const struct exchange *x) {
  struct bytes body = {0};
  problem_begin_body(&body, PROBLEM_STALE_ATTEMPT,
                     "The request was not run, because it may be an abandoned attempt. Repeat it with this "
                     "stamp and a higher number in the preference \"attempt\".");
  char stamp[STAMP_BYTES];
  snprintf(stamp, sizeof stamp, "%016" PRIx64, find_or_add_token(x, attempts_of(x->api))->stamp);
  field_text(&body, "stamp", stamp);
  return respond_problem_body(&x->response, PROBLEM_STALE_ATTEMPT, &body);
}
