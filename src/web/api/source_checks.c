/* Rejects a request because of where it comes from. origin.c explains the rules for web pages. */
#include "api/source_checks.h"

#include "api/access.h"
#include "api/content.h"
#include "api/origin.h"
#include "base/shell_word.h"

/* ---- Web pages ---- */

static void advise_first_origin(struct exchange *x, struct slice origin) {
  struct bytes word = {0};
  shell_word_append(&word, origin);
  access_warn(
      x, "a web page of %.*s was refused: to allow this origin (CORS), start each node with --cors-origin %s",
      (int)origin.n, origin.at, bytes_text(&word));
  bytes_close(&word);
}

bool require_allowed_origin_and_host(struct exchange *x) {
  enum { WARNED_NAME_BYTES_MAX = 160 }; /* longer origins are not logged */
  const struct http_request *request = x->request;
  const size_t origins_n = http_request_header_count(request, HTTP_ORIGIN);
  const struct slice origin = http_request_header(request, HTTP_ORIGIN);
  /* Beyond loopback, access_evaluate() checks the Host of a request that has no token. */
  const bool is_host_allowed = !x->api->loopback || host_header_is_known(x->api, request);
  const bool is_origin_allowed =
      origins_n == 0 || (origins_n == 1 && (x->call->origin != NULL ||
                                            is_same_origin_request(request, origin, x->call->by_https)));
  if ((is_host_allowed && is_origin_allowed) || is_from_member(x)) return true;

  const int n = (int)origin.n;
  if (origins_n > 1)
    return reject_request(x, PROBLEM_MALFORMED_REQUEST,
                          "The request has the Origin header twice; send it once or not at all.");
  if (!is_host_allowed) {
    access_reject_host(x);
    return false;
  }
  respond_problem(
      &x->response, PROBLEM_ORIGIN_NOT_ALLOWED,
      "Web pages from \"%.*s\" may not use this node. To allow them, add the origin to --cors-origin.", n,
      origin.at);
  if (slice_is(origin, "null"))
    access_warn(x, "a request from a web page with the origin null, such as a local file, was refused: to "
                   "allow such pages, pass --cors-origin '*'");
  else if (origin.n > WARNED_NAME_BYTES_MAX || !origin_is_well_formed(origin))
    return false;
  else if (x->api->origins.text.n == 0)
    advise_first_origin(x, origin);
  else
    access_warn(
        x,
        "a web page of %.*s was refused: to allow this origin (CORS), add it to --cors-origin on each node",
        n, origin.at);
  return false;
}

/* ---- HTTPS ----
 *
 * A node with a certificate accepts both TLS and plain HTTP on its port. Programs on its own host, such as
 * commands, probes and proxies, may use plain HTTP. Other hosts may not, so that a misconfigured client does
 * not send documents and tokens unencrypted without anyone noticing. */

/* Returns true if a browser is opening a URL of this node, or loading one of the web console's files. */
static bool is_browser_navigation(const struct exchange *x) {
  const enum http_method method = x->request->method;
  if ((method != HTTP_GET_ && method != HTTP_HEAD_) || x->request->http_1_0) return false;
  return x->route->flags & ROUTE_FOR_BROWSERS ||
         preferred_media(x->request, MEDIA_JSON | MEDIA_PAGE) == MEDIA_PAGE;
}

bool require_https_if_remote(struct exchange *x) {
  const struct http_request *request = x->request;
  const struct api_arrival *arrival = x->arrival;
  struct bytes url = {0}, body = {0};
  if (!x->api->has_tls || arrival->is_encrypted || arrival->is_local || arrival->by_follower) return true;
  /* Health probes may use plain HTTP, because they reveal nothing. So may other nodes that send this node's
   * token, because followers do not encrypt status queries. */
  if (x->route->flags & ROUTE_PLAIN_HTTP) return true;
  if (authorization_of(x->api, request) == AUTHORIZATION_RIGHT) return true;

  const bool is_from_proxy = http_request_is_of_proxy(request),
             redirects = !is_from_proxy && is_browser_navigation(x);
  const char *advice =
      access_report_exposed_token(x)
          ? " The token was sent unencrypted and may have leaked: replace it with 'coracle token renew'."
          : "";
  const enum problem problem = redirects ? PROBLEM_HTTPS_REDIRECT : PROBLEM_HTTPS_REQUIRED;
  x->call->by_https = true;
  request_append_url(x, &url);
  if (is_from_proxy)
    problem_begin_body(
        &body, problem,
        "A proxy on another host forwarded this request unencrypted. Configure the proxy to connect "
        "to this node over HTTPS.%s",
        advice);
  else
    problem_begin_body(&body, problem,
                       "This node requires HTTPS for requests from other hosts. Send the request to %.*s.%s",
                       (int)url.n, (const char *)url.data, advice);
  response_begin_problem(&x->response, problem);
  if (redirects) {
    url.n = 0;
    bytes_append_string(&url, api_url_scheme_prefix(true));
    bytes_append_slice(&url, http_request_header(request, HTTP_HOST));
    bytes_append_slice(&url, request->target);
    http_response_header(x->response.out, "Location", slice_of_bytes(&url));
  }
  response_end_problem(&x->response, &body);
  bytes_close(&url);
  return false;
}
