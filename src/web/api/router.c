/* Finds the route of a request, and counts requests by route. */
#include "api/access.h"
#include "api/content.h"
#include "api/exchange.h"
#include "base/memory.h"

/* Removes the next segment from a path pattern, and returns it; .at is NULL at the end. */
static struct slice take_pattern_segment(const char **pattern) {
  if (**pattern != '/' || (*pattern)[1] == '\0') return (struct slice){0};
  const char *start = *pattern + 1;
  const char *end = strchrnul(start, '/');
  *pattern = end;
  return (struct slice){start, (size_t)(end - start)};
}

/* Returns true if the request's path matches the pattern. Also sets x->collection and x->id from the path. */
static bool match_path_and_set_ids(const char *pattern, struct exchange *x) {
  for (size_t i = 0; i < x->request->segments_n; i++) {
    struct slice wanted = take_pattern_segment(&pattern), segment = x->request->segments[i];
    if (wanted.at == NULL) return false;
    if (slice_is(wanted, "{collection}"))
      x->collection = segment;
    else if (wanted.at[0] == '{')
      x->id = segment;
    else if (!slice_equal(wanted, segment))
      return false;
  }
  return take_pattern_segment(&pattern).at == NULL;
}

/* Returns true if the path ends in "COLLECTION/" without a document id. That happens if the id came from an
 * empty shell variable, or starts with '#' or '?'. The request must not be treated as one for the whole
 * collection, because it would then change other documents. */
static bool path_lacks_id(const char *pattern, const struct http_request *request) {
  const struct slice path = request->path;
  return path.at[path.n - 1] == '/' && strcmp(strrchr(pattern, '/'), "/{collection}") == 0 &&
         (request->method == HTTP_DELETE_ || request->method == HTTP_PUT_ || request->method == HTTP_PATCH_);
}

/* Allows the API's own request headers and any others that the page asks for, because libraries add their own
 * (X-Requested-With, traceparent, ...). This is safe, because only allowed origins get here and no header
 * gives them more rights: there are no cookies, and no page knows the token that nodes send each other. The
 * wildcard "*" is not used because it does not cover Authorization. */
static void cors_write_preflight_headers(const struct exchange *x, struct slice methods) {
  enum { PREFLIGHT_MAX_AGE_S = 7200 }; /* the largest value that all browsers accept */
  const struct http_request *request = x->request;
  const struct slice known =
      slice_of("Accept, Authorization, Content-Type, Idempotency-Key, If-Match, If-None-Match, "
               "Last-Event-ID, Prefer");
  struct bytes headers = {0};
  if (x->call->origin == NULL || http_request_header(request, HTTP_ACCESS_CONTROL_REQUEST_METHOD).at == NULL)
    return;
  x->call->usage.is_preflight = true;
  bytes_append_slice(&headers, known);
  struct slice requested, name;
  for (size_t i = 0;
       http_request_next_header(request, HTTP_ACCESS_CONTROL_REQUEST_HEADERS, &i, &requested);) {
    while (http_list_next(&requested, &name)) {
      if (!http_is_token(name) || header_has_item(known, name)) continue;
      bytes_append_string(&headers, ", ");
      bytes_append_slice(&headers, name);
    }
  }
  http_response_header(x->response.out, "Access-Control-Allow-Methods", methods);
  http_response_header(x->response.out, "Access-Control-Allow-Headers", slice_of_bytes(&headers));
  http_response_header_u64(x->response.out, "Access-Control-Max-Age", PREFLIGHT_MAX_AGE_S);
  bytes_close(&headers);
}

static void respond_options_or_405(struct exchange *x, const char *pattern) {
  const struct route *first = x->api->routes->all, *end = first + x->api->routes->n;
  const struct slice method = x->request->method_name;
  struct bytes allow = {0}, body = {0}; /* `allow` becomes the Allow header (RFC 9110, 10.2.1) */
  for (const struct route *route = first; route < end; route++) {
    if (strcmp(route->pattern, pattern) != 0) continue;
    if (allow.n == 0 && route->method != HTTP_GET_) bytes_append_string(&allow, "OPTIONS");
    if (allow.n > 0) bytes_append_string(&allow, ", ");
    bytes_append_string(&allow, route_method_name(route, false));
    if (route->method == HTTP_GET_) bytes_append_string(&allow, ", HEAD, OPTIONS");
  }
  if (x->request->method == HTTP_OPTIONS_) {
    response_begin(&x->response, 204, CACHE_NO_STORE);
    http_response_header(x->response.out, "Allow", slice_of_bytes(&allow));
    for (const struct route *route = first; route < end; route++)
      if (strcmp(route->pattern, pattern) == 0 && route->method != HTTP_PUT_)
        content_write_accept_header(route, x->response.out);
    cors_write_preflight_headers(x, slice_of_bytes(&allow));
    response_end_empty(&x->response);
  } else {
    struct bytes message = {0};
    bytes_printf(&message, "The method %.*s is not allowed for this path.", (int)method.n, method.at);
    /* Another method on a wrong path would succeed, and do something else. */
    if (!x->api->routes->advise_path(x, &message))
      bytes_printf(&message, " Use one of %s.", bytes_text(&allow));
    problem_begin_body(&body, PROBLEM_METHOD_NOT_ALLOWED, "%s", bytes_text(&message));
    bytes_close(&message);
    response_begin_problem(&x->response, PROBLEM_METHOD_NOT_ALLOWED);
    http_response_header(x->response.out, "Allow", slice_of_bytes(&allow));
    response_end_problem(&x->response, &body);
  }
  bytes_close(&allow);
}

const struct route *route_find(struct exchange *x) {
  const struct route *first = x->api->routes->all, *end = first + x->api->routes->n;
  const struct http_request *request = x->request;
  const enum http_method method = request->method == HTTP_HEAD_ ? HTTP_GET_ : request->method;
  const char *pattern = NULL; /* the pattern of a route that matches the path but not the method */
  if (slice_is(request->path, "*")) {
    const struct slice allow = slice_of("GET, HEAD, OPTIONS, POST, PUT, PATCH, DELETE");
    response_begin(&x->response, 204, CACHE_NO_STORE);
    http_response_header(x->response.out, "Allow", allow);
    cors_write_preflight_headers(x, allow);
    response_end_empty(&x->response);
    return NULL;
  }
  for (const struct route *route = first; route < end; route++) {
    if (!match_path_and_set_ids(route->pattern, x)) continue;
    if (path_lacks_id(route->pattern, request)) {
      respond_problem(&x->response, PROBLEM_INVALID_ID,
                      "The path %.*s has no document id after its last slash. Add the id, and write # as "
                      "%%23 and ? as %%3F.%s",
                      (int)request->path.n, request->path.at,
                      request->method == HTTP_DELETE_
                          ? " To drop the whole collection, write ?drop=true in place of the slash."
                          : "");
      return NULL;
    }
    if (route->method == method) return route;
    pattern = route->pattern;
  }
  if (pattern != NULL)
    respond_options_or_405(x, pattern);
  else
    x->api->routes->not_found(x);
  return NULL;
}

/* ---- Classifying requests by their route ---- */

enum api_class api_classify_request(const struct api *api, const struct http_request *request) {
  const enum http_method method = request->method == HTTP_HEAD_ ? HTTP_GET_ : request->method;
  const struct route *first = api->routes->all, *end = first + api->routes->n;
  struct exchange x = {.request = request};
  if (authorization_of(api, request) == AUTHORIZATION_RIGHT) return API_CLASS_MEMBER;
  for (const struct route *route = first; route < end; route++) {
    if (route->method != method || !match_path_and_set_ids(route->pattern, &x)) continue;
    if (route->flags & ROUTE_ENDLESS) return API_CLASS_STREAM;
    if (route->responder != BY_READER && route->responder != BY_WRITER) return API_CLASS_STATUS;
    return route->need == NEED_MANAGE ? API_CLASS_TOKENS : API_CLASS_DATA;
  }
  return API_CLASS_DATA;
}

/* ---- Counters ---- */

struct api_request_counters *api_request_counters_new(const struct api *api) {
  const size_t rows_n = 1 + 2 * api->routes->n;
  struct api_request_counters *requests = memory_zalloc(sizeof *requests + rows_n * sizeof requests->rows[0]);
  requests->routes = api->routes;
  requests->rows_n = rows_n;
  return requests;
}

void api_record_response_metrics(struct api_request_counters *requests, const struct api_call *call,
                                 int status, uint64_t us) {
#define X(status) [status] = STATUS_##status,
  static const uint8_t status_indexes[600] = {STATUSES(X)};
#undef X
  size_t i = 0;
  if (call->route != NULL) i = 1 + 2 * (size_t)(call->route - requests->routes->all) + call->head_only;
  struct route_counters *row = &requests->rows[i];
  requests->without_token += call->lacks_token;
  row->responses[status > 0 && status < 600 ? status_indexes[status] : STATUS_OTHER]++;
  histogram_add(&row->durations, us, 1);
}
