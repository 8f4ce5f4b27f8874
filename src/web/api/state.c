/* Creates and frees struct api, the state that all requests of a node share, and makes exchanges from it. */
#include <assert.h>
#include <sodium.h>
#include <stdlib.h>

#include "api/activity.h"
#include "api/lock_table.h"
#include "api/origin.h"
#include "base/memory.h"
#include "watch/watchers.h"

struct api *api_new(const struct api_options *options) {
  struct api *api = memory_zalloc(sizeof *api);
  assert(options->document_bytes_max <= API_DOCUMENT_BYTES_LIMIT);
  assert(options->first_token_command == NULL || options->is_closed);
  api->routes = options->routes;
  api->seed = options->seed;
  api->name = memory_strndup(options->name, strlen(options->name));
  api->document_bytes_max = options->document_bytes_max;
  api->data_bytes_max = options->data_bytes_max;
  api->follower_writes = options->follower_writes;
  api->http = options->http;
  address_format(&api->http, api->http_text);
  api->host = options->host;
  api->loopback = options->loopback;
  api->is_open_by_address = options->is_open_by_address;
  api->first_token_command = options->first_token_command;
  api->data_dir = options->data_dir;
  api->has_tls = options->has_tls;
  api->level = options->level;
  origins_init(&api->origins, options->cors_origins);
  if (options->allowed_hosts != NULL) bytes_append_string(&api->allowed_hosts, options->allowed_hosts);
  sodium_bin2hex(api->token, sizeof api->token, options->token, sizeof options->token);
  grants_init(&api->grants);
  if (options->is_closed) grants_deny_by_default(&api->grants);
  /* The seed cannot serve as the secret, because clients can derive it from generated ids. */
  crypto_generichash(api->secret, sizeof api->secret, (const uint8_t *)"api", 3, options->token,
                     sizeof options->token);
  api->activity = activity_new(api_keyed_hash(api, "shapes", 6), options->logs_requests);
  api->watchers = watchers_new(api->secret);
  api->locks = lock_table_new();
  for (size_t i = 0; i < IN_FLIGHT_BUCKETS; i++) list_init(&api->in_flight[i]);
  list_init(&api->woken);
  list_init(&api->loans);
  return api;
}

void api_limit_data(struct api *api, uint64_t bytes_max) {
  api->data_bytes_max = bytes_max;
}

void api_set_secrets(struct api *api, const uint8_t *secret, const uint8_t *other) {
  /* An all-zero secret means that there is none, and must never be accepted as a proof. */
  const bool has_other = !sodium_is_zero(other, HTTP_SECRET_BYTES);
  http_proof_key(secret, api->proof_keys[0]);
  http_proof_key(has_other ? other : secret, api->proof_keys[1]);
  for (size_t i = 0; i < 2; i++)
    crypto_generichash(api->cursor_keys[i], API_CURSOR_KEY_BYTES, (const uint8_t *)"coracle cursor",
                       strlen("coracle cursor"), i == 1 && has_other ? other : secret, HTTP_SECRET_BYTES);
  /* The write token is sent unencrypted, so it must not be enough to predict the tokens that this process
   * generates. */
  crypto_generichash(api->token_key, sizeof api->token_key, (const uint8_t *)api->token, sizeof api->token,
                     api->proof_keys[0], sizeof api->proof_keys[0]);
  _Static_assert(sizeof api->nonces.key == sizeof api->token_key, "one is a copy of the other");
  memcpy(api->nonces.key, api->token_key, sizeof api->nonces.key);
}

struct state {
  struct state *next;
  const struct endpoint_state_type *type;
  max_align_t data[];
};

void *api_endpoint_state(struct api *api, const struct endpoint_state_type *type) {
  for (struct state *state = api->states; state != NULL; state = state->next)
    if (state->type == type) return state->data;
  struct state *state = memory_zalloc(sizeof *state + type->bytes);
  state->next = api->states;
  state->type = type;
  api->states = state;
  if (type->init != NULL) type->init(api, state->data);
  return state->data;
}

void api_disable_plans(struct api *api, unsigned switches) {
  api->disabled_plans = switches;
}

void api_free(struct api *api) {
  if (api == NULL) return;
  for (struct state *state; (state = api->states) != NULL; free(state)) {
    api->states = state->next;
    if (state->type->close != NULL) state->type->close(state->data);
  }
  grants_close(&api->grants);
  sodium_memzero(api->token, sizeof api->token);
  sodium_memzero(api->proof_keys, sizeof api->proof_keys);
  sodium_memzero(api->cursor_keys, sizeof api->cursor_keys);
  sodium_memzero(api->token_key, sizeof api->token_key);
  sodium_memzero(&api->nonces, sizeof api->nonces);
  sodium_memzero(api->secret, sizeof api->secret);
  bytes_close(&api->origins.text);
  bytes_close(&api->allowed_hosts);
  activity_free(api->activity);
  watchers_free(api->watchers);
  lock_table_free(api->locks);
  free(api->name);
  free(api);
}

bool api_has_tls(const struct api *api) {
  return api->has_tls;
}

uint64_t api_keyed_hash(const struct api *api, const void *data, size_t n) {
  uint64_t hash;
  _Static_assert(API_SECRET_BYTES == crypto_shorthash_KEYBYTES, "the secret is a key");
  _Static_assert(sizeof hash == crypto_shorthash_BYTES, "the hash has 64 bits");
  crypto_shorthash((uint8_t *)&hash, data, n, api->secret);
  return hash;
}

void api_poll_leader(struct api *api, const struct api_view *view) {
  if (view->leader != NULL || api->leader_seen_ms == 0) api->leader_seen_ms = view->now_ms;
  /* The commits that would release the locks go to the next leader. */
  if (view->role != CORACLE_RAFT_LEADER) lock_table_clear(api->locks);
}

struct exchange exchange_new(struct api *api, const struct api_view *view, struct replica *replica,
                             struct api_call *call, void *waiter, struct bytes *out) {
  static const struct api_arrival no_arrival;
  struct exchange x = {
      .response = response_new(api, view, call, out),
      .api = api,
      .view = view,
      .replica = replica,
      .call = call,
      .route = call->route,
      .waiter = waiter,
      .arrival = &no_arrival,
  };
  x.response.clock_ms = replica_clock_ms(replica, view->now_ms);
  api_refresh_grants(api, replica);
  return x;
}
