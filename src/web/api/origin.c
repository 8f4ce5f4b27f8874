/* Checks a request's Origin and Host headers, writes CORS headers, and requires HTTPS from other hosts. */
#include "api/origin.h"

#include <ctype.h>
#include <strings.h>

#include "api/access.h"
#include "api/content.h"
#include "base/memory.h"

/* ---- Origins ----
 *
 * Any web page can make a browser send requests to hosts that only the browser's user can reach. Coracle
 * recognises web pages by two headers that scripts cannot set (docs/clients.md#browsers).
 *
 * Host reveals DNS rebinding, in which a page makes its own name resolve to 127.0.0.1 to pass as a page of
 * this node. Host is checked only on loopback, because only there are all valid names known.
 *
 * Origin names a page from another site. That page may use the node if --cors-origin lists its origin (CORS,
 * in the Fetch standard, 3.2).
 *
 * The web console switches to another node when the node that served it fails. So each node also allows the
 * origins of all current members. This adds no risk: a program that can serve pages at a member's address
 * could also pose as that member. Other hosts and ports, even on loopback, gain nothing from this rule.
 *
 * Requiring a JSON content type would not be enough: it blocks forms, but lets a page read the response to a
 * plain GET. Images and links send GET without Origin, but the page cannot read those responses. */

enum { PORT_OF_HTTP = 80, PORT_OF_HTTPS = 443 };

static struct slice split_host_and_port(struct slice authority, struct slice *port) {
  size_t n = authority.n;
  while (n > 0 && isdigit((unsigned char)authority.at[n - 1])) n--;
  *port = (struct slice){0};
  if (n == 0 || authority.at[n - 1] != ':') return authority;
  *port = (struct slice){authority.at + n, authority.n - n};
  return (struct slice){authority.at, n - 1};
}

static bool parse_port_number(struct slice s, uint64_t *port) {
  return s.n <= 5 && slice_to_u64(s, port) && *port >= 1 && *port <= UINT16_MAX;
}

/* Returns true for a host name or IP address. Browsers send international names in their ASCII form. */
static bool is_host_name(struct slice s) {
  const bool in_brackets = s.n > 2 && s.at[0] == '[' && s.at[s.n - 1] == ']';
  if (in_brackets) s = (struct slice){s.at + 1, s.n - 2};
  for (size_t i = 0; i < s.n; i++)
    if (!isalnum((unsigned char)s.at[i]) && strchr(in_brackets ? ":." : "-._", s.at[i]) == NULL) return false;
  return s.n > 0;
}

/* Splits SCHEME://HOST[:PORT] into its parts. Returns NULL, or an error message if it is malformed. */
static const char *split_origin(struct slice origin, struct slice *scheme, struct slice *host,
                                struct slice *port) {
  static const char malformed[] =
      "is not a list of origins: each must be SCHEME://HOST or SCHEME://HOST:PORT";
  const char *separator = origin.n > 0 ? memmem(origin.at, origin.n, "://", 3) : NULL;
  uint64_t number;
  if (separator == NULL) return malformed;
  *scheme = (struct slice){origin.at, (size_t)(separator - origin.at)};
  const struct slice authority = {separator + 3, origin.n - scheme->n - 3};
  if (authority.n > 0 && memchr(authority.at, '/', authority.n) != NULL)
    return "has an origin with a path: remove everything after the host or port, including the slash";
  *host = split_host_and_port(authority, port);
  if (!is_host_name(*host) || (port->at != NULL && !parse_port_number(*port, &number))) return malformed;
  if (scheme->n == 0 || !isalpha((unsigned char)scheme->at[0])) return malformed;
  for (size_t i = 1; i < scheme->n; i++)
    if (!isalnum((unsigned char)scheme->at[i]) && strchr("+-.", scheme->at[i]) == NULL) return malformed;
  return NULL;
}

static bool next_origin(const char **list, struct slice *origin) {
  if (*list == NULL) return false;
  const size_t n = strcspn(*list, ",");
  *origin = (struct slice){*list, n};
  *list = (*list)[n] == ',' ? *list + n + 1 : NULL;
  return true;
}

const char *api_origins_validate(const char *list) {
  struct slice origin, scheme, host, port;
  if (strcmp(list, "*") == 0) return NULL;
  while (next_origin(&list, &origin)) {
    if (slice_is(origin, "*")) return "has * together with other origins: use * alone to allow all origins";
    const char *error = split_origin(origin, &scheme, &host, &port);
    if (error != NULL) return error;
  }
  return NULL;
}

static void append_lowercase(struct bytes *out, struct slice s) {
  for (size_t i = 0; i < s.n; i++) {
    const char c = (char)tolower((unsigned char)s.at[i]);
    bytes_append(out, &c, 1);
  }
}

/* Origins are stored as browsers send them: in lower case, and without the default port (RFC 6454, 6.1). */
void origins_init(struct cors_origin_list *origins, const char *list) {
  struct slice origin, scheme, host, port;
  struct bytes *text = &origins->text;
  uint64_t number = 0;
  *origins = (struct cors_origin_list){.any = list != NULL && strcmp(list, "*") == 0};
  if (list == NULL || *list == '\0' || origins->any) return;
  while (next_origin(&list, &origin)) {
    if (split_origin(origin, &scheme, &host, &port) != NULL) continue;
    append_lowercase(text, scheme);
    bytes_append_string(text, "://");
    append_lowercase(text, host);
    const bool has_port = port.at != NULL && parse_port_number(port, &number);
    const bool is_default = (number == PORT_OF_HTTP && slice_is_caseless(scheme, "http")) ||
                            (number == PORT_OF_HTTPS && slice_is_caseless(scheme, "https"));
    if (has_port && !is_default) {
      bytes_append_string(text, ":");
      bytes_append_u64(text, number);
    }
    bytes_append(text, "", 1);
  }
}

static bool parse_host_as_ip(struct slice host, struct address *address) {
  static const char port[] = ":0";
  char text[ADDRESS_TEXT_MAX];
  if (host.n == 0 || host.n + sizeof port > sizeof text || slice_is_caseless(host, "localhost")) return false;
  memcpy(text, host.at, host.n);
  memcpy(text + host.n, port, sizeof port);
  return address_parse(text, address) == 0;
}

static bool is_same_host(const struct address *a, const struct address *b) {
  return a->family == b->family && memcmp(a->ip, b->ip, sizeof a->ip) == 0;
}

/* Names under "localhost" are always resolved locally, so no web page can control them (RFC 6761, 6.3). */
static bool is_localhost(struct slice host) {
  static const char end[] = ".localhost";
  const size_t n = sizeof end - 1;
  return slice_is_caseless(host, "localhost") ||
         (host.n > n && strncasecmp(host.at + host.n - n, end, n) == 0);
}

/* Returns true if `authority` is localhost, a loopback address, or this node's configured name or address. A
 * DNS rebinding attack cannot make a browser send any of these as Host. */
static bool is_name_of_this_host(const struct api *api, struct slice authority) {
  if (slice_is(authority, api->http_text)) return true;
  struct slice port, host = split_host_and_port(authority, &port);
  struct address address;
  if (is_localhost(host) || (api->host != NULL && slice_is_caseless(host, api->host))) return true;
  return parse_host_as_ip(host, &address) &&
         (address_is_loopback(&address) || is_same_host(&address, &api->http));
}

/* Returns true if the path is empty, or has only segments of unreserved characters other than "." and
 * "..". */
static bool is_safe_path_prefix(struct slice path) {
  while (path.n > 0) {
    size_t n = 1;
    while (n < path.n && (isalnum((unsigned char)path.at[n]) || strchr("-._~", path.at[n]) != NULL)) n++;
    const struct slice segment = {path.at + 1, n - 1};
    if (path.at[0] != '/' || segment.n == 0 || slice_is(segment, ".") || slice_is(segment, ".."))
      return false;
    path = (struct slice){path.at + n, path.n - n};
  }
  return true;
}

void proxy_prefix_append(const struct http_request *request, struct bytes *prefix) {
  enum { PREFIX_BYTES_MAX = 256 };
  struct slice list, path;
  for (size_t i = 0; http_request_next_header(request, HTTP_X_FORWARDED_PREFIX, &i, &list);) {
    while (http_list_next(&list, &path)) {
      if (path.at[path.n - 1] == '/') path.n--;
      bytes_append_slice(prefix, path);
      if (is_safe_path_prefix(path) && prefix->n <= PREFIX_BYTES_MAX) continue;
      prefix->n = 0;
      return;
    }
  }
}

bool host_header_names_this_node(const struct exchange *x) {
  const struct api *api = x->api;
  const struct slice authority = http_request_header(x->request, HTTP_HOST);
  struct slice port, host = split_host_and_port(authority, &port);
  struct address address;
  uint64_t number = x->call->by_https ? PORT_OF_HTTPS : PORT_OF_HTTP;
  if ((port.n > 0 && !parse_port_number(port, &number)) || number != api->http.port) return false;
  /* If this node has a host name, Host must be that name. A client that used an IP address instead may be
   * unable to resolve the leader's name in a redirect. */
  if (api->host != NULL) return slice_is_caseless(host, api->host);
  return (parse_host_as_ip(host, &address) && is_same_host(&address, &api->http)) ||
         (api->loopback && is_name_of_this_host(api, authority));
}

/* Returns true for a same-origin request: Origin equals the request's scheme and Host. A proxy may change
 * both, so Sec-Fetch-Site: same-origin is accepted too. Browsers send that header only over HTTPS and on
 * loopback, where the page's name cannot be spoofed (Fetch Metadata, 2.3 and 4). */
static bool is_same_origin_request(const struct http_request *request, struct slice origin, bool by_https) {
  const char *scheme = api_url_scheme_prefix(by_https);
  const size_t n = strlen(scheme);
  if (slice_is(http_request_header(request, HTTP_SEC_FETCH_SITE), "same-origin")) return true;
  if (origin.n <= n || strncasecmp(origin.at, scheme, n) != 0) return false;
  struct slice ports[2];
  struct slice page_host = split_host_and_port((struct slice){origin.at + n, origin.n - n}, &ports[0]);
  struct slice node_host = split_host_and_port(http_request_header(request, HTTP_HOST), &ports[1]);
  for (size_t i = 0; i < 2; i++)
    if (ports[i].n == 0) ports[i] = slice_of(by_https ? "443" : "80");
  return slice_equal_caseless(page_host, node_host) && slice_equal(ports[0], ports[1]);
}

const char *cors_allowed_origin(const struct api *api, const struct api_view *view,
                                const struct http_request *request, char **member_origin) {
  const struct slice origin = http_request_header(request, HTTP_ORIGIN);
  const struct bytes *allowed = &api->origins.text;
  struct slice scheme, host, port;
  struct address address;
  *member_origin = NULL;
  if (api->origins.any) return "*";
  if (origin.at == NULL || http_request_header_count(request, HTTP_ORIGIN) != 1) return NULL;
  const char *at = (const char *)allowed->data, *end = at + allowed->n;
  for (; at < end; at += strlen(at) + 1)
    if (slice_is(origin, at)) return at;

  if (is_same_origin_request(request, origin, false) || is_same_origin_request(request, origin, true))
    return NULL;
  if (split_origin(origin, &scheme, &host, &port) != NULL) return NULL;
  const bool is_https = slice_is(scheme, "https");
  uint64_t number = is_https ? PORT_OF_HTTPS : PORT_OF_HTTP;
  if ((!is_https && !slice_is(scheme, "http")) || (port.n > 0 && !parse_port_number(port, &number)))
    return NULL;
  const bool has_address = parse_host_as_ip(host, &address);
  const bool is_loopback = has_address ? address_is_loopback(&address) : is_localhost(host);
  for (const struct api_member *member = view->members; member < view->members + view->members_n; member++) {
    struct slice member_port, member_host = split_host_and_port(slice_of(member->http), &member_port);
    uint64_t member_number;
    if (!parse_port_number(member_port, &member_number) || member_number != number) continue;
    /* The page's scheme must match the member's. A member with HTTPS also serves plain HTTP pages, but these
     * are trusted only on loopback, because on a network they may have been forged in transit. */
    if (is_https != member->has_tls && (is_https || !is_loopback)) continue;
    /* The page's host must be the member's name, or the address that the name resolves to. */
    if (slice_equal_caseless(host, member_host) ||
        (is_localhost(host) && address_is_loopback(&member->address)) ||
        (has_address && is_same_host(&address, &member->address)))
      return *member_origin = memory_strndup(origin.at, origin.n);
  }
  return NULL;
}

bool require_allowed_origin_and_host(struct exchange *x) {
  enum { WARNED_NAME_BYTES_MAX = 160 }; /* longer hosts and origins are not logged */
  const struct http_request *request = x->request;
  const size_t origins_n = http_request_header_count(request, HTTP_ORIGIN);
  const struct slice origin = http_request_header(request, HTTP_ORIGIN);
  const struct slice authority = http_request_header(request, HTTP_HOST);
  const bool is_host_allowed =
      !x->api->loopback || is_name_of_this_host(x->api, authority) ||
      http_request_header_count(request, HTTP_HOST) == 0; /* HTTP/1.0 may omit Host; browsers never do */
  const bool is_origin_allowed =
      origins_n == 0 || (origins_n == 1 && (x->call->origin != NULL ||
                                            is_same_origin_request(request, origin, x->call->by_https)));
  if ((is_host_allowed && is_origin_allowed) || is_from_member(x)) return true;

  struct slice scheme, host, port;
  const int n = (int)origin.n;
  if (origins_n > 1)
    return reject_request(x, PROBLEM_MALFORMED_REQUEST,
                          "The request has the Origin header twice; send it once or not at all.");
  if (!is_host_allowed) {
    respond_problem(&x->response, PROBLEM_HOST_NOT_ALLOWED,
                    "This node listens on loopback only, and does not accept the Host header \"%.*s\". Use "
                    "localhost or the node's IP address.",
                    (int)authority.n, authority.at);
    host = split_host_and_port(authority, &port);
    if (authority.n <= WARNED_NAME_BYTES_MAX && is_host_name(host))
      access_warn(x,
                  "a request with the Host header %.*s was refused, because this node listens on loopback "
                  "only. A reverse proxy must send Host: localhost",
                  (int)host.n, host.at);
    return false;
  }
  respond_problem(
      &x->response, PROBLEM_ORIGIN_NOT_ALLOWED,
      "Web pages from \"%.*s\" may not use this node. To allow them, add the origin to --cors-origin.", n,
      origin.at);
  if (slice_is(origin, "null"))
    access_warn(x, "a request from a web page with the origin null, such as a local file, was refused: to "
                   "allow such pages, pass --cors-origin '*'");
  else if (origin.n > WARNED_NAME_BYTES_MAX || split_origin(origin, &scheme, &host, &port) != NULL)
    return false;
  else if (x->api->origins.text.n == 0)
    access_warn(x,
                "a web page of %.*s was refused: to allow this origin (CORS), start each node with "
                "--cors-origin %.*s",
                n, origin.at, n, origin.at);
  else
    access_warn(
        x,
        "a web page of %.*s was refused: to allow this origin (CORS), add it to --cors-origin on each node",
        n, origin.at);
  return false;
}

void cors_write_headers(const struct cors_origin_list *origins, const char *granted, struct bytes *out) {
  /* Vary: Origin stops a cache from serving one origin's response to another. Without --cors-origin, only
   * responses that allow an origin need it. Other responses are safe without it, because Cache-Control:
   * no-cache makes a cache revalidate them, and the cache then gets the right CORS headers. */
  const bool names_member = granted != NULL && !origins->any;
  if (origins->text.n > 0 || names_member) http_response_header(out, "Vary", slice_of("Origin"));
  if (granted == NULL) return;
  http_response_header(out, "Access-Control-Allow-Origin", slice_of(granted));
  http_response_header(
      out, "Access-Control-Expose-Headers",
      slice_of("Accept-Patch, Accept-Post, Allow, Coracle-Expires-In, Coracle-Node, "
               "Coracle-Revision, Coracle-Revision-Before, Coracle-Role, "
               "Coracle-Staleness-Ms, Coracle-Term, Date, ETag, Idempotency-Replayed, Link, "
               "Location, Preference-Applied, Retry-After, Server, Server-Timing, X-Total-Count"));
}

/* Allows the API's own request headers and any others that the page asks for, because libraries add their own
 * (X-Requested-With, traceparent, ...). This is safe, because only allowed origins get here and no header
 * gives them more rights: there are no cookies, and no page knows the token that nodes send each other. The
 * wildcard "*" is not used because it does not cover Authorization. */
void cors_write_preflight_headers(const struct exchange *x, struct slice methods) {
  enum { PREFLIGHT_MAX_AGE_S = 7200 }; /* the largest value that all browsers accept */
  const struct http_request *request = x->request;
  const struct slice known =
      slice_of("Accept, Authorization, Content-Type, Idempotency-Key, If-Match, If-None-Match, "
               "Last-Event-ID, Prefer");
  struct bytes headers = {0};
  if (x->call->origin == NULL || http_request_header(request, HTTP_ACCESS_CONTROL_REQUEST_METHOD).at == NULL)
    return;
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
   * token, because followers do not encrypt status queries, and old versions do not encrypt writes. */
  if (x->route->flags & ROUTE_PLAIN_HTTP) return true;
  if (request_is_forwarded(request) || authorization_of(x->api, request) == AUTHORIZATION_RIGHT) return true;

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
