/* The door of the API: a request passes from its head to its endpoint, and a request that waits continues
 * here. */
#include <assert.h>
#include <sodium.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/internal.h"
#include "base/memory.h"
#include "http/response.h"
#include "watch/watchers.h"

struct api *api_new(const struct api_options *options) {
  struct api *api = memory_zalloc(sizeof *api);
  assert(options->document_bytes_max <= API_DOCUMENT_BYTES_LIMIT);
  api->name = memory_strndup(options->name, strlen(options->name));
  api->document_bytes_max = options->document_bytes_max;
  api->data_bytes_max = options->data_bytes_max;
  api->follower_writes = options->follower_writes;
  api->http = options->http;
  address_format(&api->http, api->http_text);
  api->host = options->host;
  api->loopback = options->loopback;
  api->has_tls = options->has_tls;
  api->level = options->level;
  origins_init(&api->origins, options->cors_origins);
  sodium_bin2hex(api->token, sizeof api->token, options->token, sizeof options->token);
  grants_init(&api->grants);
  ulids_init(&api->new_ids.ulids, options->seed);
  /* The seed would not do: it can be calculated from the ids that clients see. */
  crypto_generichash(api->secret, sizeof api->secret, (const uint8_t *)"api", 3, options->token,
                     sizeof options->token);
  api->watchers = watchers_new(api->secret);
  for (size_t i = 0; i < IN_FLIGHT_BUCKETS; i++) list_init(&api->in_flight[i]);
  list_init(&api->proposed_tokens);
  list_init(&api->displaced);
  for (size_t i = 0; i < SLOT_KINDS; i++) list_init(&api->slots[i]);
  for (size_t i = 0; i < PROPOSED_BUCKETS; i++) list_init(&api->proposed_patches[i]);
  return api;
}

void api_set_secrets(struct api *api, const uint8_t *secret, const uint8_t *other) {
  /* Everybody knows the secret that is all zero. */
  const bool has_other = !sodium_is_zero(other, HTTP_SECRET_BYTES);
  http_proof_key(secret, api->proof_keys[0]);
  http_proof_key(has_other ? other : secret, api->proof_keys[1]);
  /* The write token travels in the clear, so it alone must not tell which tokens this process makes. */
  crypto_generichash(api->token_key, sizeof api->token_key, (const uint8_t *)api->token, sizeof api->token,
                     api->proof_keys[0], sizeof api->proof_keys[0]);
  memcpy(api->nonces.key, api->token_key, sizeof api->nonces.key);
}

void api_free(struct api *api) {
  if (api == NULL) return;
  grants_close(&api->grants);
  sodium_memzero(api->token, sizeof api->token);
  sodium_memzero(api->proof_keys, sizeof api->proof_keys);
  sodium_memzero(api->token_key, sizeof api->token_key);
  sodium_memzero(&api->nonces, sizeof api->nonces);
  sodium_memzero(api->secret, sizeof api->secret);
  bytes_close(&api->origins.text);
  watchers_free(api->watchers);
  free(api->name);
  free(api);
}

bool api_has_tls(const struct api *api) {
  return api->has_tls;
}

uint64_t secret_hash(const struct api *api, const void *data, size_t n) {
  uint64_t hash;
  _Static_assert(API_SECRET_BYTES == crypto_shorthash_KEYBYTES, "the secret is a key");
  _Static_assert(sizeof hash == crypto_shorthash_BYTES, "it fits");
  crypto_shorthash((uint8_t *)&hash, data, n, api->secret);
  return hash;
}

void api_look_for_leader(struct api *api, const struct api_view *view) {
  if (view->leader != NULL || api->leader_seen_ms == 0) api->leader_seen_ms = view->now_ms;
}

void api_look_at_openness(struct api *api, const struct api_view *view, const struct replica *replica,
                          struct bytes *out) {
  /* A node that has just started, or joined a cluster, does not know yet whether that is open. */
  if (api->loopback || view->leader == NULL || view->lacks_tokens || !view->freshness_known) return;
  grants_refresh(&api->grants, replica_store(replica));
  if (api_is_open(api) && !api->has_logged_open)
    bytes_printf(out,
                 "whoever reaches port %u may read and write everything: once all hosts have met, 'coracle "
                 "token set anyone --may nothing' ends that",
                 (unsigned)api->http.port);
  api->has_logged_open = api_is_open(api);
}

/* ---- Which node answers ---- */

bool leader_can_write(const struct api_view *view, struct error *error) {
  if (view->role != CORACLE_RAFT_LEADER)
    return view->leader != NULL ? error_set(error, PROBLEM_NOT_LEADER,
                                            "This node does not lead any more; send the write to the leader.")
                                : error_set(error, PROBLEM_NO_LEADER, "%s", view->no_leader_reason);
  if (view->writes_stopped != NULL)
    return error_set(error, PROBLEM_WRITES_STOPPED, "%s", view->writes_stopped);
  /* This comes before the term: without room an entry of the leader's own term may not get through either. */
  if (view->disk_full != NULL) return error_set(error, PROBLEM_DISK_FULL, "%s", view->disk_full);
  /* A leader may serve once an entry of its own term is committed: until then it may not know all entries
   * that were acknowledged before it (dissertation, section 6.4). */
  return view->committed_own_term ||
         error_set(error, PROBLEM_NOT_READY,
                   "This node was just elected and has not committed anything in its term yet; try again.");
}

/* False: answered. */
static bool leader_takes_write(struct exchange *x) {
  struct error error;
  if (leader_can_write(x->view, &error)) return true;
  if (x->view->has_reserve && x->route->need == NEED_MANAGE) return true; /* a leaked token must end */
  /* A request with a key may be a retry of one that had room. The endpoint looks the key up, and then refuses
   * other requests with writes_check_space(). */
  if (error.problem == PROBLEM_DISK_FULL && x->view->committed_own_term && idempotency_is_asked(x->request))
    return true;
  respond_error(&x->response, &error);
  return false;
}

/* A leader that cannot take writes for longer says so at once. */
static bool leads_in_a_moment(const struct api_view *view) {
  if (view->disk_full != NULL) return false;
  if (view->writes_stopped != NULL) return view->writes_begin;
  return view->hands_on || !view->committed_own_term;
}

/* False: this node does not lead, and *action is the next step of the request. */
static bool reaches_leader(struct exchange *x, enum api_action *action) {
  *action = API_RESPONDED;
  if (x->view->role == CORACLE_RAFT_LEADER) return true;
  /* A request that was forwarded here is not forwarded again: two nodes that each take the other for the
   * leader would pass it back and forth. */
  const bool is_forwarded = request_is_forwarded(x->request);
  if (x->view->leader != NULL && !is_forwarded)
    *action = follower_write(x);
  else if (is_forwarded || !leaderless_waits(x, action))
    respond_not_leader(&x->response);
  return false;
}

/* ---- Finding the route ---- */

/* Takes the next segment off a pattern; one with at == NULL when there is none. */
static struct slice next_segment(const char **pattern) {
  if (**pattern != '/' || (*pattern)[1] == '\0') return (struct slice){0};
  const char *start = *pattern + 1;
  const char *end = strchrnul(start, '/');
  *pattern = end;
  return (struct slice){start, (size_t)(end - start)};
}

/* Fills in the exchange's collection and id on the way. */
static bool matches(const char *pattern, struct exchange *x) {
  for (size_t i = 0; i < x->request->segments_n; i++) {
    struct slice wanted = next_segment(&pattern), segment = x->request->segments[i];
    if (wanted.at == NULL) return false;
    const bool is_member = slice_is(wanted, "{member}");
    if (slice_is(wanted, "{collection}")) {
      x->collection = segment;
    } else if (is_member || slice_is(wanted, "{id}")) {
      x->id = segment;
      x->names_member = is_member;
    } else if (!slice_equal(wanted, segment)) {
      return false;
    }
  }
  return next_segment(&pattern).at == NULL;
}

/* The path is COLLECTION/, and the method is for one document: the id is missing. An empty variable of a
 * shell leaves such a path, and so does an id that begins with '#' or '?', which ends the path. The request
 * must never be taken for one on the collection, since DELETE would drop all of it. */
static bool lacks_id(const char *pattern, const struct http_request *request) {
  const struct slice path = request->path;
  return strcmp(pattern, "/v1/collections/{collection}") == 0 && path.at[path.n - 1] == '/' &&
         (request->method == HTTP_DELETE_ || request->method == HTTP_PUT_ || request->method == HTTP_PATCH_);
}

/* Says that there is nothing at the path. Other servers have collections at /NAME, /api/NAME or /v1/NAME;
 * those are told where it is here. */
static void respond_unknown_path(struct exchange *x) {
  static const char *const prefixes[] = {"/v1/collections/", "/collections/", "/api/", "/v1/", "/"};
  const struct slice path = x->request->path;
  struct slice rest = path;
  for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes && rest.n == path.n; i++) {
    const size_t n = strlen(prefixes[i]);
    if (path.n > n && memcmp(path.at, prefixes[i], n) == 0) rest = (struct slice){path.at + n, path.n - n};
  }
  const char *slash = rest.n < path.n ? memchr(rest.at, '/', rest.n) : NULL;
  const struct slice name = {rest.at, slash != NULL ? (size_t)(slash - rest.at) : rest.n};
  const bool is_document = slash == NULL || memchr(slash + 1, '/', rest.n - name.n - 1) == NULL;
  if (rest.n < path.n && is_document && collection_name_is_valid(name) &&
      memchr(name.at, '.', name.n) == NULL)
    respond_problem(
        &x->response, PROBLEM_NOT_FOUND,
        "There is nothing at %.*s; did you mean %.*s/v1/collections/%.*s? GET / shows where things are.",
        (int)path.n, path.at, (int)x->response.prefix.n, x->response.prefix.at, (int)rest.n, rest.at);
  else
    respond_problem(&x->response, PROBLEM_NOT_FOUND,
                    "There is nothing at %.*s; GET / shows where things are.", (int)path.n, path.at);
}

/* Answers OPTIONS, and methods that the routes of the pattern do not have. */
static void respond_other_method(struct exchange *x, const char *pattern) {
  static const char *const names[] = {[HTTP_GET_] = "GET, HEAD, OPTIONS",
                                      [HTTP_POST_] = "POST",
                                      [HTTP_PUT_] = "PUT",
                                      [HTTP_PATCH_] = "PATCH",
                                      [HTTP_DELETE_] = "DELETE"};
  const struct slice method = x->request->method_name;
  struct bytes allow = {0}, body = {0}; /* `allow` is the value of Allow (RFC 9110, 10.2.1) */
  for (const struct route *route = api_routes; route < api_routes + api_routes_n; route++) {
    if (strcmp(route->pattern, pattern) != 0) continue;
    if (allow.n == 0 && route->method != HTTP_GET_) bytes_append_string(&allow, "OPTIONS");
    if (allow.n > 0) bytes_append_string(&allow, ", ");
    bytes_append_string(&allow, names[route->method]);
  }
  if (x->request->method == HTTP_OPTIONS_) {
    response_begin(&x->response, 204, CACHE_NO_STORE);
    http_response_header(x->response.out, "Allow", slice_of_bytes(&allow));
    for (const struct route *route = api_routes; route < api_routes + api_routes_n; route++)
      if (strcmp(route->pattern, pattern) == 0 && route->method != HTTP_PUT_)
        content_types_header(route, x->response.out);
    cors_preflight_headers(x, slice_of_bytes(&allow));
    response_end_empty(&x->response);
  } else {
    problem_open(&body, PROBLEM_METHOD_NOT_ALLOWED, "%.*s is not allowed here; use one of %.*s.",
                 (int)method.n, method.at, (int)allow.n, (char *)allow.data);
    response_begin_problem(&x->response, PROBLEM_METHOD_NOT_ALLOWED);
    http_response_header(x->response.out, "Allow", slice_of_bytes(&allow));
    response_end_problem(&x->response, &body);
  }
  bytes_close(&allow);
}

/* Returns the route, with the exchange's collection and id filled in. HEAD takes the route of GET. NULL:
 * answered. */
static const struct route *find_route(struct exchange *x) {
  const struct http_request *request = x->request;
  const enum http_method method = request->method == HTTP_HEAD_ ? HTTP_GET_ : request->method;
  const char *pattern = NULL; /* of routes with this path, and another method */
  if (slice_is(request->path, "*")) {
    const struct slice allow = slice_of("GET, HEAD, OPTIONS, POST, PUT, PATCH, DELETE");
    response_begin(&x->response, 204, CACHE_NO_STORE);
    http_response_header(x->response.out, "Allow", allow);
    cors_preflight_headers(x, allow);
    response_end_empty(&x->response);
    return NULL;
  }
  for (const struct route *route = api_routes; route < api_routes + api_routes_n; route++) {
    if (!matches(route->pattern, x)) continue;
    if (lacks_id(route->pattern, request)) {
      respond_problem(
          &x->response, PROBLEM_INVALID_ID,
          "There is no id behind the last slash of %.*s; put one there, with # as %%23 and ? as %%3F.%s",
          (int)request->path.n, request->path.at,
          request->method == HTTP_DELETE_ ? " To drop the whole collection, leave out the slash." : "");
      return NULL;
    }
    if (route->method == method) return route;
    pattern = route->pattern;
  }
  if (pattern != NULL)
    respond_other_method(x, pattern);
  else
    respond_unknown_path(x);
  return NULL;
}

/* ---- Requests without a place ---- */

enum api_place api_place_of(const struct api *api, const struct http_request *request) {
  const enum http_method method = request->method == HTTP_HEAD_ ? HTTP_GET_ : request->method;
  struct exchange x = {.request = request};
  if (authorization_of(api, request) == AUTHORIZATION_RIGHT) return API_PLACE_MEMBER;
  for (const struct route *route = api_routes; route < api_routes + api_routes_n; route++) {
    if (route->method != method || !matches(route->pattern, &x)) continue;
    if (route->endpoint == changes_get) return API_PLACE_STREAM;
    if (route->responder != BY_READER && route->responder != BY_WRITER) return API_PLACE_SPARED;
    return route->need == NEED_MANAGE ? API_PLACE_MANAGE : API_PLACE_NEEDED;
  }
  return API_PLACE_NEEDED;
}

/* Answers a request that has no call, and closes the connection. */
static void reject_head(struct api *api, const struct api_view *view, const struct http_request *head,
                        enum problem problem, const char *detail, struct bytes *out) {
  char *member_origin;
  const char *origin = cors_allowed_origin(api, view, head, &member_origin);
  const struct response a = {.api = api,
                             .view = view,
                             .head_only = head->method == HTTP_HEAD_,
                             .out = out,
                             .origin = origin,
                             .hides_node_details = access_default_grant(api, view)->may == RIGHT_NOTHING};
  respond_problem(&a, problem, "%s", detail);
  free(member_origin);
}

bool api_refuse_connection(struct api *api, const struct api_view *view, const struct http_request *request,
                           struct bytes *out) {
  char detail[PROBLEM_DETAIL_BYTES_MAX];
  if (header_has_item(http_request_header(request, HTTP_ACCEPT), slice_of("text/event-stream"))) return false;
  snprintf(detail, sizeof detail,
           "This node has all the connections that --max-connections (%zu) and its memory allow, and none is "
           "idle; nothing was done. Try again, or ask another node.",
           view->connections_max);
  reject_head(api, view, request, PROBLEM_TOO_MANY_CONNECTIONS, detail, out);
  return true;
}

void api_refuse_busy(struct api *api, const struct api_view *view, const struct http_request *head,
                     const char *detail, struct bytes *out) {
  reject_head(api, view, head, PROBLEM_BUSY, detail, out);
}

/* ---- Large bodies ---- */

/* A body whose check would take too much of a turn is checked in slices. Then its endpoint runs as it does
 * with a small one, with the result in x->checked. */
struct large_body {
  struct job job;
  struct http_request *request; /* a copy, since the parser's is gone by the time of the endpoint; owned */
  struct json_checker *checker; /* owned */
  uint64_t lasts_ms;            /* of the exchange */
  bool creates;                 /* of the exchange */
};

static void large_body_release(struct replica *replica, struct job *job) {
  struct large_body *l = CONTAINER_OF(job, struct large_body, job);
  (void)replica;
  json_checker_free(l->checker);
  free(l->request);
  free(l);
}

static enum api_action large_body_step(struct exchange *x, struct job *job, size_t *budget) {
  enum { ENDPOINT_BYTES_PER_UNIT = 4 }; /* the endpoint looks at the whole text at once, but is faster */
  struct large_body *l = CONTAINER_OF(job, struct large_body, job);
  struct json_error syntax;
  if (json_checker_go_on(l->checker, budget, &syntax) == JSON_CHECK_MORE) return API_WORKING;
  /* From here on the request is the endpoint's, which may make another work of it. */
  x->call->job = NULL;
  x->request = l->request;
  x->body = body_text(l->request->body);
  x->checked = &syntax;
  x->body_id = json_checker_found(l->checker);
  x->lasts_ms = l->lasts_ms;
  x->creates = l->creates;
  x->route = find_route(x);
  assert(x->route != NULL && "it was found when the request came");
  x->call->units += x->body.n / ENDPOINT_BYTES_PER_UNIT;
  enum api_action action = API_RESPONDED;
  if (x->view->role != CORACLE_RAFT_LEADER)
    respond_not_leader(&x->response);
  else if (leader_takes_write(x))
    action = x->route->endpoint(x);
  large_body_release(x->replica, &l->job);
  return action;
}

static enum api_action large_body_begin(struct exchange *x) {
  static const struct job_type type = {large_body_step, NULL, large_body_release};
  struct large_body *l = memory_zalloc(sizeof *l);
  l->request = http_request_copy(x->request);
  l->checker = body_checker_new(x->api, body_text(l->request->body));
  l->lasts_ms = x->lasts_ms;
  l->creates = x->creates;
  return job_begin(x, &l->job, &type);
}

/* ---- A request comes ---- */

/* Fills in the call of a request that has come, and returns its first exchange. */
static struct exchange exchange_first(struct api *api, const struct api_view *view, struct replica *replica,
                                      const struct http_request *request, const struct api_arrival *arrival,
                                      struct api_call *call, void *waiter, struct bytes *out) {
  char *member_origin;
  const char *origin = cors_allowed_origin(api, view, request, &member_origin);
  grants_refresh(&api->grants, replica_store(replica));
  *call =
      (struct api_call){.keep_alive = request->keep_alive && !request->streams,
                        .head_only = request->method == HTTP_HEAD_,
                        .http_1_0 = request->http_1_0,
                        .grant = grant_ref(access_default_grant(api, view)),
                        .client = arrival->client,
                        .origin = origin,
                        .member_origin = member_origin,
                        .by_https = arrival->is_encrypted || (api->has_tls && request_is_forwarded(request))};
  proxy_prefix_append(request, &call->prefix);
  struct exchange x = {
      .response = response_for(api, view, call, out),
      .api = api,
      .view = view,
      .replica = replica,
      .request = request,
      .call = call,
      .waiter = waiter,
      .arrival_ms = arrival->ms,
      .by_follower = arrival->by_follower,
      .is_proven = arrival->is_proven,
      .is_turned_away = arrival->is_turned_away,
      .body = body_text(request->body),
      .consistency = {.wait_ms = WAIT_DEFAULT_MS},
  };
  x.response.clock_ms = replica_clock_ms(replica, view->now_ms);
  return x;
}

/* Finds the route, and checks where the request comes from and what it may do. */
static enum access check_head(struct exchange *x, const struct api_arrival *arrival) {
  const struct http_request *request = x->request;
  if (!origin_check(x)) return ACCESS_DENIED;
  const struct route *route = x->call->route = x->route = find_route(x);
  if (route == NULL || !https_check(x, arrival) || !content_check_encoding(x)) return ACCESS_DENIED;
  if (request_is_forwarded(request) && !is_from_member(x)) {
    /* An older follower forwards as soon as it has the token. That may be before this node's stream has told
     * its version, or after this node has ceased to lead. Its client has done nothing wrong. */
    if (authorization_of(x->api, request) == AUTHORIZATION_RIGHT)
      respond_problem(&x->response, PROBLEM_NOT_READY,
                      "This node has no stream to the follower that passed the write on; try again.");
    else
      respond_problem(&x->response, PROBLEM_TOKEN_WRONG,
                      FORWARDED_BY " is for members of the cluster; leave the header out.");
    return ACCESS_DENIED;
  }
  x->call->is_shared = request_is_forwarded(request) && !request->streams;
  if (!accept_choose(x, route->produces)) return ACCESS_DENIED;
  return access_evaluate(x);
}

static enum api_action respond_nothing(struct exchange *x) {
  (void)x;
  return API_RESPONDED;
}

static void reject_nothing(const struct exchange *x, enum replica_verdict verdict) {
  (void)x, (void)verdict;
}

enum api_action api_request_head(struct api *api, const struct api_view *view, struct replica *replica,
                                 const struct http_request *request, const struct api_arrival *arrival,
                                 bool lacks_body, struct api_call *call, void *waiter, struct bytes *out) {
  struct exchange x = exchange_first(api, view, replica, request, arrival, call, waiter, out);
  char storage[HTTP_TOKEN_BYTES_MAX];
  struct slice proof;
  /* A proof of the secret covers the body. */
  if (lacks_body && http_credentials(http_request_header(request, HTTP_AUTHORIZATION), storage, &proof) ==
                        HTTP_SCHEME_PROOF)
    return API_RESPONDED;
  if (check_head(&x, arrival) != ACCESS_ASK_LEADER || !lacks_body || view->leader == NULL)
    return API_RESPONDED;
  return reads_wait(&x, respond_nothing, reject_nothing);
}

enum api_action api_request(struct api *api, const struct api_view *view, struct replica *replica,
                            const struct http_request *request, const struct api_arrival *arrival,
                            struct api_call *call, void *waiter, struct bytes *out) {
  struct exchange x = exchange_first(api, view, replica, request, arrival, call, waiter, out);
  const enum access access = check_head(&x, arrival);
  const struct route *route = x.route;
  if (access == ACCESS_DENIED) return API_RESPONDED;
  if (access == ACCESS_RETRY_LATER) return API_LEADERLESS;
  /* Of a request that is passed on, the follower tells. */
  call->lacks_token = access == ACCESS_GRANTED && route->need != NEED_NOTHING && api->grants.tokens_n > 0 &&
                      call->grant == api->grants.anyone && !request_is_forwarded(request);
  x.limit = x.media & MEDIA_EXPORTS ? UINT64_MAX : LIST_LIMIT_DEFAULT;
  if ((request->parameters_n > 0 || x.media == MEDIA_CSV) && !parameters_read(&x, route->parameters))
    return API_RESPONDED;
  if (x.collection.at != NULL && !collection_name_is_valid(x.collection)) {
    respond_problem(&x.response, PROBLEM_INVALID_COLLECTION, "%s", invalid_collection_detail);
    return API_RESPONDED;
  }
  if (x.names_member && !index_member_is_right(&x)) return API_RESPONDED;
  if (!x.names_member && x.id.at != NULL && !document_id_is_valid(x.id)) {
    respond_problem(&x.response, PROBLEM_INVALID_ID, "%s", invalid_id_detail);
    return API_RESPONDED;
  }
  const bool has_body = request->body.n > 0 || request->streams;
  if (has_body && route->body_types == NULL && !body_may_be_ignored(&x)) return API_RESPONDED;

  /* The request is well formed. It goes to its endpoint if this node may answer it. */
  enum api_action action;
  switch (route->responder) {
  case BY_READER:
    return reads_begin(&x, route->endpoint);
  case BY_WRITER:
    call->minimal = prefers_minimal(request);
    if (route->endpoint == document_post && content_is(request, API_TABLE_TYPE) && !import_table_admits(&x))
      return API_RESPONDED;
    if (!reaches_leader(&x, &action)) return action;
    if (leads_in_a_moment(view) && leaderless_waits(&x, &action)) return action;
    if (access == ACCESS_ASK_LEADER) break;
    if (!leader_takes_write(&x)) return API_RESPONDED;
    if ((request->body.n > 0 || route->endpoint != token_renew) && !content_check_type(&x))
      return API_RESPONDED;
    if (route->body_types != NULL && request->body.n > BODY_SMALL_BYTES) return large_body_begin(&x);
    break;
  case BY_LEADER:
    if (!reaches_leader(&x, &action)) return action;
    if (access == ACCESS_ASK_LEADER) break;
    if (request->body.n > 0 && !content_check_type(&x)) return API_RESPONDED;
    break;
  case BY_ANY:
    if (access == ACCESS_ASK_LEADER) return reads_begin(&x, route->endpoint);
    break;
  }
  /* Only a leader comes here with a token that it does not know: a new one, which knows all in a moment, or
   * one that hears no majority, and ends to lead. */
  if (access == ACCESS_ASK_LEADER) {
    respond_not_ready(&x.response,
                      "This leader does not know at this moment whether it has all tokens; try again.");
    return API_RESPONDED;
  }
  return route->endpoint(&x);
}

/* ---- Works ---- */

enum api_action job_begin(struct exchange *x, struct job *job, const struct job_type *type) {
  job->type = type;
  job->reads = job->abandoned = job->is_denied = false;
  job->proposals_n = 0;
  x->call->job = job;
  return API_WORKING;
}

enum api_action job_read(struct exchange *x, struct job *job) {
  assert(job->proposals_n == 0);
  job->reads = true;
  x->call->read = (struct replica_read){
      .waiter = x->waiter, .linearizable = true, .deadline_ms = x->view->now_ms + WAIT_DEFAULT_MS};
  replica_read(x->replica, &x->call->read);
  return API_WAITING;
}

enum api_action job_wait(struct exchange *x, struct job *job, uint64_t wait_ms) {
  assert(job->proposals_n == 0);
  job->reads = true;
  x->call->read = (struct replica_read){.waiter = x->waiter,
                                        .min_revision = replica_applied(x->replica) + 1,
                                        .deadline_ms = x->view->now_ms + wait_ms};
  replica_read(x->replica, &x->call->read);
  return API_WAITING;
}

enum api_action job_reject_read(struct exchange *x, enum replica_verdict verdict) {
  x->consistency = (struct consistency){.wait_ms = WAIT_DEFAULT_MS};
  respond_read_failed(x, verdict);
  return API_RESPONDED;
}

enum api_action job_propose(struct exchange *x, struct job *job, const struct command *command,
                            uint64_t growth_bytes) {
  if (!writes_propose(x, command, growth_bytes)) return API_RESPONDED;
  job->proposals_n++;
  return API_WAITING;
}

bool job_try_propose(struct exchange *x, struct job *job, const struct command *command,
                     uint64_t growth_bytes) {
  if (!writes_try_propose(x, command, growth_bytes)) return false;
  job->proposals_n++;
  return true;
}

static void job_close(struct replica *replica, struct api_call *call) {
  if (call->job != NULL) call->job->type->release(replica, call->job);
  call->job = NULL;
  slot_release(call);
}

/* Releases a work that has responded. It may also have ended by itself, or begun another one. */
static enum api_action end_when_responded(struct exchange *x, enum api_action action) {
  const struct job *job = x->call->job;
  assert(action != API_RESPONDED || job == NULL || job->proposals_n == 0);
  if (action == API_RESPONDED) job_close(x->replica, x->call);
  return action;
}

/* ---- A request continues, or ends ---- */

/* The rights with which the work was begun have ended. Its proposals are in the log, and get their results.
 */
static enum api_action reject_job(struct exchange *x, struct job *job) {
  job->is_denied = true;
  x->call->body_bytes_max = 0;
  if (job->proposals_n > 0) return API_WAITING;
  if (!job->abandoned) access_end(x);
  return API_RESPONDED;
}

static struct exchange exchange_again(struct api *api, const struct api_view *view, struct replica *replica,
                                      struct api_call *call, void *waiter, struct bytes *out) {
  struct exchange x = {
      .response = response_for(api, view, call, out),
      .api = api,
      .view = view,
      .replica = replica,
      .call = call,
      .waiter = waiter,
  };
  x.response.clock_ms = replica_clock_ms(replica, view->now_ms);
  grants_refresh(&api->grants, replica_store(replica));
  return x;
}

enum api_action api_complete(struct api *api, const struct api_view *view, struct replica *replica,
                             struct api_call *call, void *waiter, struct replica_result *result,
                             struct bytes *out) {
  struct exchange x = exchange_again(api, view, replica, call, waiter, out);
  struct job *job = call->job;
  enum api_action action = API_RESPONDED;
  if (job != NULL) {
    if (job->reads)
      job->reads = false;
    else
      job->proposals_n--;
    if (job->is_denied)
      action = reject_job(&x, job);
    else if (!job->abandoned)
      action = job->type->result(&x, job, result);
    else if (job->proposals_n > 0)
      action = API_WAITING;
    action = end_when_responded(&x, action);
  } else if (call->kept != NULL) {
    action = reads_complete(&x, result->verdict);
  } else {
    documents_complete(&x, result);
  }
  store_result_close(&result->store);
  return action;
}

enum api_action api_work(struct api *api, const struct api_view *view, struct replica *replica,
                         struct api_call *call, void *waiter, size_t *budget, struct bytes *out) {
  struct exchange x = exchange_again(api, view, replica, call, waiter, out);
  struct job *job = call->job;
  if (job->is_denied || !access_is_still_valid(&x)) return end_when_responded(&x, reject_job(&x, job));
  return end_when_responded(&x, job->type->step(&x, job, budget));
}

bool api_cancel(struct replica *replica, struct api_call *call) {
  struct job *job = call->job;
  if (job != NULL) {
    job->abandoned = true;
    if (job->proposals_n > 0) return false;
    if (job->reads) replica_cancel_read(replica, &call->read);
    job_close(replica, call);
    return true;
  }
  if (call->kept == NULL) return false;
  replica_cancel_read(replica, &call->read);
  return true;
}

void api_abandoned(struct api *api, const struct api_view *view, const struct api_call *call,
                   struct bytes *out) {
  struct response a = response_for(api, view, call, out);
  a.keep_alive = false;
  respond_not_leader(&a);
}

size_t api_call_bytes(const struct api_call *call) {
  enum { TEXT_GROWTH = 32, OPERAND_BYTES = 256 }; /* of a parsed query, at most */
  const struct selection *s = call->selection;
  size_t bytes = call->body.capacity + (call->job != NULL ? call->job->bytes : 0);
  if (s == NULL) return bytes;
  for (size_t i = 0; i < s->query.conditions_n; i++)
    bytes += s->query.conditions[i].operands_n * OPERAND_BYTES;
  return bytes + sizeof *s + sizeof(struct judge) + (s->link.n + s->after.n) * TEXT_GROWTH;
}

void api_call_close(struct api_call *call) {
  job_close(NULL, call);
  idempotency_end(call);
  store_result_close(&call->result.store);
  bytes_close(&call->body);
  if (call->selection != NULL) selection_free(call->selection);
  call->selection = NULL;
  free(call->kept);
  call->kept = NULL;
  if (call->member_origin != NULL) call->origin = NULL;
  free(call->member_origin);
  call->member_origin = NULL;
  bytes_close(&call->prefix);
  grant_unref(call->grant);
  call->grant = NULL;
}
