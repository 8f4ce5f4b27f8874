/* Checks that a request has to pass before its endpoint sees it: the web page that it comes from, its token,
 * the types in its headers, and its body. */
#include <assert.h>
#include <ctype.h>
#include <sodium.h>
#include <stdarg.h>
#include <stdio.h>
#include <strings.h>

#include "api/internal.h"
#include "base/memory.h"
#include "http/request.h"
#include "http/response.h"

/* ---- The values of headers ---- */

struct slice header_take(struct slice *rest, char separator) {
  const struct slice s = *rest;
  bool is_quoted = false;
  size_t n = 0;
  for (; n < s.n && (s.at[n] != separator || is_quoted); n++) {
    if (s.at[n] == '"') is_quoted = !is_quoted;
    if (s.at[n] == '\\' && is_quoted) n++;
  }
  if (n > s.n) n = s.n; /* a backslash was the last byte */
  const size_t taken = n < s.n ? n + 1 : n;
  *rest = (struct slice){s.at + taken, s.n - taken};
  return http_trim((struct slice){s.at, n});
}

bool header_next_item(struct slice *list, struct slice *member) {
  while (list->n > 0) {
    *member = header_take(list, ',');
    if (member->n > 0) return true;
  }
  return false;
}

bool header_has_item(struct slice list, struct slice name) {
  struct slice member;
  while (http_list_next(&list, &member))
    if (slice_equal_caseless(member, name)) return true;
  return false;
}

bool prefers_minimal(const struct http_request *request) {
  struct slice list, preference;
  for (size_t i = 0; http_request_next_header(request, HTTP_PREFER, &i, &list);) {
    while (header_next_item(&list, &preference)) {
      struct slice value = header_take(&preference, ';'); /* without parameters: `return=minimal; foo` */
      if (!slice_is_caseless(header_take(&value, '='), "return")) continue;
      value = http_trim(value);
      /* The first of several counts (RFC 7240, 2). */
      return slice_is_caseless(value, "minimal") || slice_is_caseless(value, "\"minimal\"");
    }
  }
  return false;
}

/* ---- The write token ---- */

enum authorization authorization_of(const struct api *api, const struct http_request *request) {
  static const char scheme[] = "Bearer ";
  enum { SCHEME_BYTES = sizeof scheme - 1 };
  const struct slice value = http_request_header(request, HTTP_AUTHORIZATION);
  if (value.n < SCHEME_BYTES || !slice_is_caseless((struct slice){value.at, SCHEME_BYTES}, scheme))
    return AUTHORIZATION_MISSING;
  if (http_request_header_count(request, HTTP_AUTHORIZATION) != 1 || value.n != SCHEME_BYTES + TOKEN_DIGITS)
    return AUTHORIZATION_WRONG;
  const bool is_right =
      sodium_memcmp(value.at + SCHEME_BYTES, api->token, TOKEN_DIGITS) == 0; /* constant time */
  return is_right ? AUTHORIZATION_RIGHT : AUTHORIZATION_WRONG;
}

/* Followers forward writes over a stream that only members have. Older ones send them to the HTTP port with
 * the leader's write token; only for them does the token count. */
bool is_from_member(const struct exchange *x) {
  if (x->by_follower) return true;
  const bool may_have_token = x->request->upgrade || x->view->has_older_follower;
  return may_have_token && authorization_of(x->api, x->request) == AUTHORIZATION_RIGHT;
}

/* ---- Origins ----
 *
 * A browser sends requests for any web page, with the reach of the person before it. Pages are recognised by
 * two headers that scripts cannot set (docs/clients.md#browsers).
 *
 * The first is Host. A page may have its own name resolve to 127.0.0.1 (DNS rebinding), and then counts as
 * one of this node's pages. But its requests have that name in Host. The right names are known on loopback
 * only.
 *
 * The second is Origin, which has the name of a page from elsewhere. Such a page may use the node if
 * --cors-origin has its origin (CORS: the Fetch standard, 3.2).
 *
 * The page that comes with the program (page/) continues with other nodes when the one that served it is
 * gone. So each node treats pages that a member of the cluster has served as its own. A program that can
 * serve pages at a member's address could as well pose as that member. The log has the members' addresses; a
 * node that was removed is no member any more. Pages of any other host or port, on loopback too, get no more
 * than without this.
 *
 * To insist on a JSON content type would keep forms out, but no page from reading the answer to a plain GET.
 * Images and links of a page send GET without Origin, and the page does not see the answer. */

enum { PORT_OF_HTTP = 80, PORT_OF_HTTPS = 443 };

/* Splits HOST[:PORT]. Returns the host; the port is empty where there is none. */
static struct slice take_host(struct slice authority, struct slice *port) {
  size_t n = authority.n;
  while (n > 0 && isdigit((unsigned char)authority.at[n - 1])) n--;
  *port = (struct slice){0};
  if (n == 0 || authority.at[n - 1] != ':') return authority;
  *port = (struct slice){authority.at + n, authority.n - n};
  return (struct slice){authority.at, n - 1};
}

static bool is_port(struct slice s, uint64_t *port) {
  return s.n <= 5 && slice_to_u64(s, port) && *port >= 1 && *port <= UINT16_MAX;
}

/* A name or an address. Browsers send names that are not ASCII in their ASCII form. */
static bool is_host_name(struct slice s) {
  const bool in_brackets = s.n > 2 && s.at[0] == '[' && s.at[s.n - 1] == ']';
  if (in_brackets) s = (struct slice){s.at + 1, s.n - 2};
  for (size_t i = 0; i < s.n; i++)
    if (!isalnum((unsigned char)s.at[i]) && strchr(in_brackets ? ":." : "-._", s.at[i]) == NULL) return false;
  return s.n > 0;
}

/* Splits SCHEME://HOST[:PORT]. Returns NULL, or a description of the mistake for api_origins_fault(). */
static const char *split_origin(struct slice origin, struct slice *scheme, struct slice *host,
                                struct slice *port) {
  static const char malformed[] = "is not a list of origins: each is SCHEME://HOST or SCHEME://HOST:PORT";
  const char *behind = origin.n > 0 ? memmem(origin.at, origin.n, "://", 3) : NULL;
  uint64_t number;
  if (behind == NULL) return malformed;
  *scheme = (struct slice){origin.at, (size_t)(behind - origin.at)};
  const struct slice authority = {behind + 3, origin.n - scheme->n - 3};
  if (authority.n > 0 && memchr(authority.at, '/', authority.n) != NULL)
    return "has an origin with a path: an origin ends with its host or port, without a slash";
  *host = take_host(authority, port);
  if (!is_host_name(*host) || (port->at != NULL && !is_port(*port, &number))) return malformed;
  if (scheme->n == 0 || !isalpha((unsigned char)scheme->at[0])) return malformed;
  for (size_t i = 1; i < scheme->n; i++)
    if (!isalnum((unsigned char)scheme->at[i]) && strchr("+-.", scheme->at[i]) == NULL) return malformed;
  return NULL;
}

/* Takes the next origin off the front of a list with commas; false at its end. */
static bool next_origin(const char **list, struct slice *origin) {
  if (*list == NULL) return false;
  const size_t n = strcspn(*list, ",");
  *origin = (struct slice){*list, n};
  *list = (*list)[n] == ',' ? *list + n + 1 : NULL;
  return true;
}

const char *api_origins_fault(const char *list) {
  struct slice origin, scheme, host, port;
  if (strcmp(list, "*") == 0) return NULL;
  while (next_origin(&list, &origin)) {
    if (slice_is(origin, "*")) return "has * beside others: * alone stands for all";
    const char *error = split_origin(origin, &scheme, &host, &port);
    if (error != NULL) return error;
  }
  return NULL;
}

static void append_lower(struct bytes *out, struct slice s) {
  for (size_t i = 0; i < s.n; i++) {
    const char c = (char)tolower((unsigned char)s.at[i]);
    bytes_append(out, &c, 1);
  }
}

/* Keeps the origins as browsers send them: in lower case, and without the default port (RFC 6454, 6.1). */
void origins_init(struct origins *origins, const char *list) {
  struct slice origin, scheme, host, port;
  struct bytes *text = &origins->text;
  uint64_t number = 0;
  *origins = (struct origins){.any = list != NULL && strcmp(list, "*") == 0};
  if (list == NULL || *list == '\0' || origins->any) return;
  while (next_origin(&list, &origin)) {
    if (split_origin(origin, &scheme, &host, &port) != NULL) continue;
    append_lower(text, scheme);
    bytes_append_string(text, "://");
    append_lower(text, host);
    const bool has_port = port.at != NULL && is_port(port, &number);
    const bool is_default = (number == PORT_OF_HTTP && slice_is_caseless(scheme, "http")) ||
                            (number == PORT_OF_HTTPS && slice_is_caseless(scheme, "https"));
    if (has_port && !is_default) {
      bytes_append_string(text, ":");
      bytes_append_u64(text, number);
    }
    bytes_append(text, "", 1);
  }
}

/* Reads the address in the host of HOST[:PORT]. False: the host is a name. */
static bool is_address(struct slice host, struct address *address) {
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

/* Only a host's own resolver answers for such a name (RFC 6761, 6.3). */
static bool is_localhost(struct slice host) {
  static const char end[] = ".localhost";
  const size_t n = sizeof end - 1;
  return slice_is_caseless(host, "localhost") ||
         (host.n > n && strncasecmp(host.at + host.n - n, end, n) == 0);
}

/* The host is a name for localhost, a loopback address, or the name or address that the node was started
 * with. No page has a say in those. */
static bool is_name_of_this_host(const struct api *api, struct slice authority) {
  if (slice_is(authority, api->http_text)) return true; /* the usual case, for which nothing is parsed */
  struct slice port, host = take_host(authority, &port);
  struct address address;
  if (is_localhost(host) || (api->host != NULL && slice_is_caseless(host, api->host))) return true;
  return is_address(host, &address) && (address_is_loopback(&address) || is_same_host(&address, &api->http));
}

/* The text is empty, or segments of plain characters, each behind a slash. */
static bool is_plain_path(struct slice path) {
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
      if (is_plain_path(path) && prefix->n <= PREFIX_BYTES_MAX) continue;
      prefix->n = 0;
      return;
    }
  }
}

bool origin_host_is_own(const struct exchange *x) {
  const struct api *api = x->api;
  const struct slice authority = http_request_header(x->request, HTTP_HOST);
  struct slice port, host = take_host(authority, &port);
  struct address address;
  uint64_t number = x->call->by_https ? PORT_OF_HTTPS : PORT_OF_HTTP;
  if ((port.n > 0 && !is_port(port, &number)) || number != api->http.port) return false;
  /* Where nodes have names, a client that came by an address may not be able to resolve the leader's name. */
  if (api->host != NULL) return slice_is_caseless(host, api->host);
  return (is_address(host, &address) && is_same_host(&address, &api->http)) ||
         (api->loopback && is_name_of_this_host(api, authority));
}

/* This very port has served the page: its origin is the scheme by which the request came, and the value of
 * Host. A proxy may speak HTTPS, and may send another Host here. Then Sec-Fetch-Site tells. Browsers send
 * that over HTTPS and on loopback, where no other program can have taken the page's name (Fetch Metadata, 2.3
 * and 4). */
static bool is_own_origin(const struct http_request *request, struct slice origin, bool by_https) {
  const char *scheme = api_scheme(by_https);
  const size_t n = strlen(scheme);
  if (slice_is(http_request_header(request, HTTP_SEC_FETCH_SITE), "same-origin")) return true;
  if (origin.n <= n || strncasecmp(origin.at, scheme, n) != 0) return false;
  struct slice ports[2];
  struct slice of_page = take_host((struct slice){origin.at + n, origin.n - n}, &ports[0]);
  struct slice of_node = take_host(http_request_header(request, HTTP_HOST), &ports[1]);
  for (size_t i = 0; i < 2; i++)
    if (ports[i].n == 0) ports[i] = slice_of(by_https ? "443" : "80");
  return slice_equal_caseless(of_page, of_node) && slice_equal(ports[0], ports[1]);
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

  if (is_own_origin(request, origin, false) || is_own_origin(request, origin, true)) return NULL;
  if (split_origin(origin, &scheme, &host, &port) != NULL) return NULL;
  const bool is_https = slice_is(scheme, "https");
  uint64_t number = is_https ? PORT_OF_HTTPS : PORT_OF_HTTP;
  if ((!is_https && !slice_is(scheme, "http")) || (port.n > 0 && !is_port(port, &number))) return NULL;
  const bool has_address = is_address(host, &address);
  const bool is_loopback = has_address ? address_is_loopback(&address) : is_localhost(host);
  for (const struct api_member *member = view->members; member < view->members + view->members_n; member++) {
    struct slice member_port, member_host = take_host(slice_of(member->http), &member_port);
    uint64_t member_number;
    if (!is_port(member_port, &member_number) || member_number != number) continue;
    /* A member with a certificate serves pages in plain HTTP over loopback alone. Elsewhere somebody on the
     * way may have written such a page. */
    if (is_https != member->has_tls && (is_https || !is_loopback)) continue;
    /* The page's host is the member's own name, or an address that the name leads to. */
    if (slice_equal_caseless(host, member_host) ||
        (is_localhost(host) && address_is_loopback(&member->address)) ||
        (has_address && is_same_host(&address, &member->address)))
      return *member_origin = memory_strndup(origin.at, origin.n);
  }
  return NULL;
}

void api_warn(struct exchange *x, const char *format, ...) {
  enum { HOUR_MS = 60 * 60 * 1000 };
  struct warnings *w = &x->api->warnings;
  const uint64_t now_ms = x->view->now_ms;
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(w->text, sizeof w->text, format, arguments);
  va_end(arguments);
  const uint64_t hash = secret_hash(x->api, w->text, strlen(w->text));
  for (size_t i = 0; i < w->told_n; i++)
    if (w->told[i] == hash) return;
  if (w->told_n == WARNINGS_PER_HOUR && now_ms - w->since_ms >= HOUR_MS) w->told_n = 0;
  if (w->told_n == WARNINGS_PER_HOUR) return;
  if (w->told_n == 0) w->since_ms = now_ms;
  w->told[w->told_n++] = hash;
  x->call->warning = w->text;
}

bool origin_check(struct exchange *x) {
  enum { WARNED_NAME_BYTES_MAX = 160 }; /* browsers send short names; a longer one comes from no page */
  const struct http_request *request = x->request;
  const size_t origins_n = http_request_header_count(request, HTTP_ORIGIN);
  const struct slice origin = http_request_header(request, HTTP_ORIGIN);
  const struct slice authority = http_request_header(request, HTTP_HOST);
  const bool host_is_fine =
      !x->api->loopback || is_name_of_this_host(x->api, authority) ||
      http_request_header_count(request, HTTP_HOST) == 0; /* HTTP/1.0; browsers always send it */
  const bool origin_is_fine =
      origins_n == 0 ||
      (origins_n == 1 && (x->call->origin != NULL || is_own_origin(request, origin, x->call->by_https)));
  if ((host_is_fine && origin_is_fine) || is_from_member(x)) return true;

  struct slice scheme, host, port;
  const int n = (int)origin.n;
  if (origins_n > 1) {
    respond_problem(&x->response, PROBLEM_MALFORMED_REQUEST,
                    "Origin is there twice; send it once or not at all.");
    return false;
  }
  if (!host_is_fine) {
    respond_problem(
        &x->response, PROBLEM_HOST_NOT_ALLOWED,
        "This port is for programs on its own host, and \"%.*s\" is none of that host's names; send "
        "localhost or the address itself as Host.",
        (int)authority.n, authority.at);
    host = take_host(authority, &port);
    if (authority.n <= WARNED_NAME_BYTES_MAX && is_host_name(host))
      api_warn(
          x, "a request to the host %.*s was refused: a proxy before this port has to send localhost as Host",
          (int)host.n, host.at);
    return false;
  }
  respond_problem(&x->response, PROBLEM_ORIGIN_NOT_ALLOWED,
                  "Web pages of \"%.*s\" may not use this node; --cors-origin names those that may.", n,
                  origin.at);
  if (slice_is(origin, "null"))
    api_warn(x,
             "a web page without an origin, such as a file, was refused: only --cors-origin '*' lets it in");
  else if (origin.n > WARNED_NAME_BYTES_MAX || split_origin(origin, &scheme, &host, &port) != NULL)
    return false;
  else if (x->api->origins.text.n == 0)
    api_warn(x, "a web page of %.*s was refused: to let it in, start each node with --cors-origin %.*s", n,
             origin.at, n, origin.at);
  else
    api_warn(x, "a web page of %.*s was refused: to let it in, add it to --cors-origin on each node", n,
             origin.at);
  return false;
}

void cors_headers(const struct origins *origins, const char *granted, struct bytes *out) {
  /* Vary: Origin keeps a cache from giving one page's answer to a page of another origin. Where no origins
   * are configured, answers to other programs than pages do without it: a cache asks this node each time
   * before it uses them (Cache-Control: no-cache), and then gets the headers for the page that asks. */
  const bool names_member = granted != NULL && !origins->any;
  if (origins->text.n > 0 || names_member) http_response_header(out, "Vary", slice_of("Origin"));
  if (granted == NULL) return;
  http_response_header(out, "Access-Control-Allow-Origin", slice_of(granted));
  http_response_header(out, "Access-Control-Expose-Headers",
                       slice_of("Accept-Patch, Accept-Post, Allow, Coracle-Expires-In, Coracle-Node, "
                                "Coracle-Revision, Coracle-Role, "
                                "Coracle-Staleness-Ms, Coracle-Term, Date, ETag, Idempotency-Replayed, Link, "
                                "Location, Preference-Applied, Retry-After, Server, X-Total-Count"));
}

/* A page may send the headers that the API knows, and all others that it asks for: libraries add headers of
 * their own (X-Requested-With, traceparent, baggage, Cache-Control, ...), and no list has them all. That is
 * safe. Only pages of --cors-origin and of the members come here, which may send every request anyway. No
 * header gives them more, since no cookies are used, and no page knows the write token. "*" would not do, for
 * it does not cover Authorization. */
void cors_preflight_headers(const struct exchange *x, struct slice methods) {
  enum { PREFLIGHT_MAX_AGE_S = 7200 }; /* the greatest value that all browsers take */
  const struct http_request *request = x->request;
  const struct slice known =
      slice_of("Accept, Authorization, Content-Type, Idempotency-Key, If-Match, If-None-Match, "
               "Last-Event-ID, Prefer");
  struct bytes headers = {0};
  if (x->call->origin == NULL || http_request_header(request, HTTP_ACCESS_CONTROL_REQUEST_METHOD).at == NULL)
    return;
  bytes_append_slice(&headers, known);
  struct slice asked, name;
  for (size_t i = 0; http_request_next_header(request, HTTP_ACCESS_CONTROL_REQUEST_HEADERS, &i, &asked);) {
    while (http_list_next(&asked, &name)) {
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

/* ---- Accept: the type of the answer ----
 *
 * Errors ignore Accept (RFC 9110, 12.5.1), and so do the answers to writes: these have taken effect whatever
 * the client can read. */

static const struct {
  enum media media;
  const char *name;
  bool is_last; /* it is taken only when nothing else will do, however well it is liked */
} types[] = {
    {MEDIA_JSON, "application/json", false},
    {MEDIA_NDJSON, API_STREAMED_TYPE, false},
    {MEDIA_CSV, "text/csv", true}, /* a client that also accepts JSON has always been given that */
    {MEDIA_TEXT, "text/plain", false},
    {MEDIA_EVENTS, "text/event-stream", false},
    /* Only browsers name application/xhtml+xml. Java and others name text/html first, and want JSON. */
    {MEDIA_PAGE, "application/xhtml+xml", false},
    {MEDIA_PAGE, "text/html", true},
};
enum { TYPES_N = sizeof types / sizeof *types };

const char *media_name(enum media media) {
  size_t i = 0;
  while (types[i].media != media) i++;
  return types[i].name;
}

/* How closely a media range names a type. The closest range in the header decides about the type. */
enum match { MATCH_NONE, MATCH_ANY, MATCH_TYPE, MATCH_EXACT };

enum { QUALITY_MAX = 1000 }; /* q=1, in thousandths: section 12.4.2 has three decimals */

struct preference {
  enum match match;
  int quality;
};

static enum match match_of(struct slice range, const char *name) {
  const size_t type_n = (size_t)(strchr(name, '/') - name) + 1; /* with the slash */
  if (slice_is(range, "*/*")) return MATCH_ANY;
  if (slice_is_caseless(range, name)) return MATCH_EXACT;
  const bool whole_type = range.n == type_n + 1 && range.at[type_n] == '*';
  return whole_type && strncasecmp(range.at, name, type_n) == 0 ? MATCH_TYPE : MATCH_NONE;
}

/* Reads a q, in thousandths; -1: it is malformed. Takes more than the grammar, for programs that print
 * numbers in their own way: ".2" and "0.8999999761581421" too. */
static int quality_of(struct slice value) {
  const struct slice whole = header_take(&value, '.'), decimals = value;
  int quality = 0, unit = whole.n > 0 ? QUALITY_MAX : QUALITY_MAX / 10;
  if (whole.n > 1 || whole.n + decimals.n == 0) return -1;
  for (size_t i = 0; i < whole.n + decimals.n; i++) {
    const char digit = i < whole.n ? whole.at[i] : decimals.at[i - whole.n];
    if (digit < '0' || digit > '9') return -1;
    quality += (digit - '0') * unit;
    unit /= 10;
  }
  return quality <= QUALITY_MAX ? quality : -1;
}

/* False: the request says nothing about types. Malformed ranges say nothing. */
static bool read_accept(const struct http_request *request, struct preference preferences[TYPES_N]) {
  bool any = false;
  struct slice list, member;
  for (size_t i = 0; http_request_next_header(request, HTTP_ACCEPT, &i, &list);) {
    while (header_next_item(&list, &member)) {
      /* "RANGE;charset=utf-8;q=0.5": parameters other than q change nothing, since no type here has any. */
      struct slice range = header_take(&member, ';');
      int quality = QUALITY_MAX;
      while (member.n > 0) {
        struct slice value = header_take(&member, ';');
        if (slice_is_caseless(header_take(&value, '='), "q")) quality = quality_of(http_trim(value));
      }
      if (slice_is(range, "*")) range = slice_of("*/*"); /* sent by Java up to version 18 */
      if (quality < 0 || memchr(range.at, '/', range.n) == NULL) continue;
      any = true;
      for (size_t t = 0; t < TYPES_N; t++) {
        const enum match match = match_of(range, types[t].name);
        struct preference *known = &preferences[t];
        if (match == MATCH_NONE || match < known->match) continue;
        if (match > known->match || quality > known->quality) *known = (struct preference){match, quality};
      }
    }
  }
  return any;
}

static void append_types(struct bytes *out, unsigned produced, const char *quote) {
  const char *separator = "";
  for (size_t i = 0; i < TYPES_N; i++) {
    if (!(produced & types[i].media)) continue;
    bytes_printf(out, "%s%s%s%s", separator, quote, types[i].name, quote);
    separator = ", ";
  }
}

/* Returns the type among `produced` that Accept prefers; 0: it allows none of them. */
static enum media preferred_media(const struct http_request *request, unsigned produced) {
  struct preference preferences[TYPES_N] = {{0}}, best = {0};
  enum media media = (enum media)0;
  const bool said = read_accept(request, preferences);
  for (size_t i = 0; i < TYPES_N; i++) {
    if (!(produced & types[i].media)) continue;
    const struct preference p = said ? preferences[i] : (struct preference){MATCH_ANY, QUALITY_MAX};
    const bool is_better =
        p.quality != best.quality ? p.quality > best.quality : p.quality > 0 && p.match > best.match;
    if (!is_better || (types[i].is_last && best.quality > 0)) continue;
    best = p;
    media = types[i].media;
  }
  return media;
}

bool accept_choose(struct exchange *x, unsigned produced) {
  struct bytes body = {0}, names = {0};
  x->media = produced != 0 ? preferred_media(x->request, produced) : (enum media)0;
  if (produced == 0 || x->media != 0) return true;
  append_types(&names, produced, "");
  bytes_append(&names, "", 1);
  problem_open(&body, PROBLEM_NOT_ACCEPTABLE,
               "Accept allows nothing that there is here; it can be had as: %s.", (const char *)names.data);
  field_name(&body, "available");
  bytes_append_string(&body, "[");
  append_types(&body, produced, "\"");
  bytes_append_string(&body, "]");
  response_begin_problem(&x->response, PROBLEM_NOT_ACCEPTABLE);
  response_end_problem(&x->response, &body);
  bytes_close(&names);
  return false;
}

/* ---- Content-Encoding and Content-Type: the type of the body ---- */

/* Documents are small, and a compressed megabyte may become a gigabyte. */
bool content_check_encoding(struct exchange *x) {
  const struct http_request *request = x->request;
  struct bytes body = {0};
  bool plain = true;
  struct slice list, coding;
  for (size_t i = 0; http_request_next_header(request, HTTP_CONTENT_ENCODING, &i, &list);) {
    while (http_list_next(&list, &coding)) plain = plain && slice_is_caseless(coding, "identity");
  }
  if (plain || (request->body.n == 0 && !request->streams)) return true;
  problem_open(&body, PROBLEM_UNSUPPORTED_CONTENT_ENCODING,
               "Bodies are taken as they are; send it without Content-Encoding.");
  response_begin_problem(&x->response, PROBLEM_UNSUPPORTED_CONTENT_ENCODING);
  http_response_header(x->response.out, "Accept-Encoding", slice_of("identity")); /* RFC 9110, 12.5.3 */
  response_end_problem(&x->response, &body);
  return false;
}

/* Returns the only Content-Type without its parameters, which change nothing; else one with n == 0. */
static struct slice sent_type(const struct http_request *request) {
  struct slice value = http_request_header(request, HTTP_CONTENT_TYPE);
  return http_request_header_count(request, HTTP_CONTENT_TYPE) == 1 ? header_take(&value, ';')
                                                                    : (struct slice){0};
}

bool content_is(const struct http_request *request, const char *type) {
  return slice_is_caseless(sent_type(request), type);
}

/* Appends the request's URL as one word for a shell. It is quoted if a shell would see more in it. */
static void append_url(const struct exchange *x, struct bytes *out) {
  const struct slice authority = http_request_header(x->request, HTTP_HOST); /* HTTP/1.0 may have none */
  struct bytes url = {0};
  bytes_append_string(&url, api_scheme(x->call->by_https));
  bytes_append_slice(&url, authority.n > 0 ? authority : slice_of(x->api->http_text));
  bytes_append_slice(&url, x->response.prefix);
  bytes_append_slice(&url, x->request->path);
  bool is_plain = true;
  for (size_t i = 0; i < url.n; i++)
    is_plain = is_plain && (isalnum(url.data[i]) || strchr("-._~:/%@+,=[]", url.data[i]) != NULL);
  if (!is_plain) bytes_append_string(out, "'");
  for (size_t i = 0; i < url.n; i++) {
    if (url.data[i] == '\'')
      bytes_append_string(out, "%27");
    else
      bytes_append(out, &url.data[i], 1);
  }
  if (!is_plain) bytes_append_string(out, "'");
  bytes_close(&url);
}

/* Appends the command that imports a file to the request's URL. */
static void append_import(const struct exchange *x, const char *type, struct bytes *out) {
  /* --data-binary, since -d would take the line ends away. */
  bytes_printf(out, "curl -L --data-binary @FILE -H 'Content-Type: %s' ", type);
  append_url(x, out);
}

/* Types that clients declare for a file with many documents. */
static const struct {
  const char *type;
  bool is_table;
} many[] = {
    {"application/ndjson", false},
    {"application/jsonl", false},
    {"application/x-jsonl", false},
    {"application/jsonlines", false},
    {"application/x-ldjson", false},
    {"application/x-jsonlines", false},
    {"text/x-ndjson", false},
    {"text/jsonl", false},
    {"application/csv", true},
    {"application/vnd.ms-excel", true},
    {"application/vnd.openxmlformats-officedocument.spreadsheetml.sheet", true},
    {"application/vnd.oasis.opendocument.spreadsheet", true},
    {"text/tab-separated-values", true},
};
enum { MANY_N = sizeof many / sizeof *many };

/* Shows how curl would send the request right. `curl -d` alone declares the content type of a form. */
static void append_advice(const struct exchange *x, struct bytes *out) {
  const struct http_request *request = x->request;
  const struct slice types_taken = slice_of(x->route->body_types);
  const struct slice type = sent_type(request), method = request->method_name;
  size_t i = header_has_item(types_taken, slice_of(API_STREAMED_TYPE)) ? 0 : MANY_N;
  while (i < MANY_N && !slice_is_caseless(type, many[i].type)) i++;
  if (slice_is(types_taken, API_STREAMED_TYPE)) {
    /* The client may mean to make a collection. */
    bytes_append_string(
        out, "A collection is there once it has a document: POST that to /v1/collections/NAME. Here a "
             "backup is restored: ");
    append_import(x, API_STREAMED_TYPE, out);
  } else if (header_has_item(types_taken, slice_of("application/json-patch+json"))) {
    bytes_append_string(out, "Send the members to change with Content-Type: application/merge-patch+json (or "
                             "application/json), or a list of operations with application/json-patch+json.");
  } else if (i < MANY_N && many[i].is_table) {
    bytes_append_string(out, "Save the table as CSV, and send: ");
    append_import(x, API_TABLE_TYPE, out);
  } else if (i < MANY_N) {
    bytes_append_string(out, "To store many documents, a line each, send: ");
    append_import(x, API_STREAMED_TYPE, out);
  } else {
    bytes_append_string(
        out, "Send Content-Type: application/json, as does: curl -L --json '{\"name\": \"value\"}' ");
    if (request->method != HTTP_POST_) bytes_printf(out, "-X %.*s ", (int)method.n, method.at);
    append_url(x, out);
  }
}

void content_types_header(const struct route *route, struct bytes *out) {
  if (route->body_types == NULL) return;
  if (route->method == HTTP_PATCH_)
    http_response_header(out, "Accept-Patch", slice_of(route->body_types)); /* RFC 5789, 2.2 and 3.1 */
  else if (route->method == HTTP_POST_)
    http_response_header(out, "Accept-Post", slice_of(route->body_types)); /* Linked Data Platform, 7.1 */
  else
    http_response_header(out, "Accept", slice_of(route->body_types)); /* RFC 9110, 12.5.1 and 15.5.16 */
}

bool content_check_type(struct exchange *x) {
  struct bytes body = {0}, advice = {0};
  if (x->route->body_types == NULL || header_has_item(slice_of(x->route->body_types), sent_type(x->request)))
    return true;
  append_advice(x, &advice);
  problem_open(&body, PROBLEM_UNSUPPORTED_MEDIA_TYPE, "%.*s", (int)advice.n, (const char *)advice.data);
  response_begin_problem(&x->response, PROBLEM_UNSUPPORTED_MEDIA_TYPE);
  content_types_header(x->route, x->response.out);
  response_end_problem(&x->response, &body);
  bytes_close(&advice);
  return false;
}

/* ---- HTTPS ----
 *
 * The HTTP port of a node with a certificate speaks TLS, and plain HTTP too. Programs on the node's own host
 * may go on with that: commands, probes, a proxy. A request of another host is refused, so that nobody sends
 * documents and tokens in the clear for months without a notice. */

/* Somebody has typed or followed a URL of this node in a browser, or a page of the console wants its files.
 */
static bool is_navigation(const struct exchange *x) {
  const enum http_method method = x->request->method;
  if ((method != HTTP_GET_ && method != HTTP_HEAD_) || x->request->http_1_0) return false;
  return x->route->endpoint == page_file_get ||
         preferred_media(x->request, MEDIA_JSON | MEDIA_PAGE) == MEDIA_PAGE;
}

/* The request has brought a token in the clear. The node's log names it, if it is one of this cluster's. */
static bool shows_token(struct exchange *x) {
  char storage[HTTP_TOKEN_BYTES_MAX];
  uint8_t hash[TOKEN_HASH_BYTES];
  struct slice token;
  const enum http_scheme scheme =
      http_credentials(http_request_header(x->request, HTTP_AUTHORIZATION), storage, &token);
  if (scheme != HTTP_SCHEME_BEARER && scheme != HTTP_SCHEME_BASIC) return false;
  token_hash(token, hash);
  struct grant *grant = grants_find(&x->api->grants, hash);
  if (grant != NULL) access_warn_exposed(x, grant);
  return true;
}

bool https_check(struct exchange *x, const struct api_arrival *arrival) {
  const struct http_request *request = x->request;
  endpoint *const asked = x->route->endpoint;
  struct bytes url = {0}, body = {0};
  if (!x->api->has_tls || arrival->is_encrypted || arrival->is_local || arrival->by_follower) return true;
  /* Probes learn nothing. Nodes seal what they say to each other, but for the question of a follower, and the
   * writes that those of the first releases pass on. Both come with the write token. */
  if (asked == livez_get || asked == readyz_get || asked == replication_get) return true;
  if (request_is_forwarded(request) || authorization_of(x->api, request) == AUTHORIZATION_RIGHT) return true;

  const bool is_of_proxy = http_request_is_of_proxy(request), redirects = !is_of_proxy && is_navigation(x);
  const char *advice =
      shows_token(x)
          ? " The token came unencrypted, so others may know it: replace it ('coracle token renew')."
          : "";
  const enum problem problem = redirects ? PROBLEM_HTTPS_REDIRECT : PROBLEM_HTTPS_REQUIRED;
  x->call->by_https = true;
  append_url(x, &url);
  if (is_of_proxy)
    problem_open(&body, problem,
                 "A proxy on another host passed this on unencrypted: have it ask this node over HTTPS.%s",
                 advice);
  else
    problem_open(&body, problem,
                 "This node takes requests of other hosts over HTTPS alone: send this one to %.*s.%s",
                 (int)url.n, (const char *)url.data, advice);
  response_begin_problem(&x->response, problem);
  if (redirects) {
    url.n = 0;
    bytes_append_string(&url, api_scheme(true));
    bytes_append_slice(&url, http_request_header(request, HTTP_HOST));
    bytes_append_slice(&url, request->target);
    http_response_header(x->response.out, "Location", slice_of_bytes(&url));
  }
  response_end_problem(&x->response, &body);
  bytes_close(&url);
  return false;
}

/* ---- The body ---- */

_Static_assert((int)API_SECRET_BYTES == (int)JSON_SEED_BYTES, "the secret is a seed");

struct slice body_text(struct slice sent) {
  static const char mark[] = "\xef\xbb\xbf";
  enum { MARK_BYTES = sizeof mark - 1 };
  const bool is_marked = sent.n >= MARK_BYTES && memcmp(sent.at, mark, MARK_BYTES) == 0;
  return is_marked ? (struct slice){sent.at + MARK_BYTES, sent.n - MARK_BYTES} : sent;
}

struct slice body_check(const struct api *api, struct slice text, struct json_error *syntax) {
  struct slice id;
  json_check_and_find(text, api->secret, "id", &id, syntax);
  return id;
}

struct json_checker *body_checker_new(const struct api *api, struct slice text) {
  struct json_checker *checker = json_checker_new(text, api->secret);
  json_checker_seek(checker, "id");
  return checker;
}

struct slice body_find_id(struct slice value) {
  struct slice id;
  return json_type(value) == JSON_OBJECT && json_member(value, "id", &id) ? id : (struct slice){0};
}

void body_syntax_error(const struct json_error *syntax, struct error *error) {
  switch (syntax->fault) {
  case JSON_EMPTY:
    error_set(error, PROBLEM_INVALID_JSON, "The text is empty; send JSON.");
    break;
  case JSON_MARK:
    error_set(error, PROBLEM_INVALID_JSON, "The JSON begins with two byte order marks; send it without.");
    break;
  case JSON_UTF16:
    error_set(error, PROBLEM_INVALID_JSON, "This is UTF-16; save the text as UTF-8 and send it again.");
    break;
  case JSON_UTF8:
    error_set(error, PROBLEM_INVALID_JSON,
              "The byte at the offset is no UTF-8, which JSON is written in; save the text as UTF-8 and "
              "send it again.");
    break;
  case JSON_UNQUOTED:
    error_set(error, PROBLEM_INVALID_JSON,
              "JSON has double quotes around names and texts: {\"name\": \"value\"}. Windows' command "
              "line takes them away; there write \"{\\\"name\\\": \\\"value\\\"}\".");
    break;
  case JSON_SEVERAL:
    error_set(error, PROBLEM_INVALID_JSON,
              "Something follows the end of the value. Documents of an import have a line each; curl "
              "keeps the line ends with --data-binary, and takes them away with -d.");
    break;
  case JSON_NAME_TWICE:
    error_set(error, PROBLEM_INVALID_JSON,
              "An object has two members of the same name, the second at the offset; leave one out.");
    break;
  case JSON_TOO_DEEP:
    error_set(error, PROBLEM_TOO_DEEP, "A document can be %d levels deep; nest it less.", JSON_DEPTH_MAX);
    break;
  case JSON_TOO_MANY_MEMBERS:
    error_set(error, PROBLEM_TOO_MANY_KEYS, "An object can have %d members; split it.", JSON_MEMBERS_MAX);
    break;
  case JSON_FINE:
  case JSON_SYNTAX:
  case JSON_SURROGATE:
    error_set(error, PROBLEM_INVALID_JSON, "Correct the JSON at the offset: %s.", syntax->detail);
  }
  error->has_offset = true;
  error->offset = syntax->offset;
  error->is_many = syntax->fault == JSON_SEVERAL;
}

void body_reject(struct exchange *x, struct error *error) {
  struct bytes import = {0};
  if (error->is_many && x->request->method == HTTP_POST_) {
    append_import(x, API_STREAMED_TYPE, &import);
    snprintf(error->detail, sizeof error->detail,
             "This takes one document, a JSON object. To store many, from a file: %.*s", (int)import.n,
             (const char *)import.data);
    bytes_close(&import);
  }
  respond_error(&x->response, error);
}

bool body_require_json(struct exchange *x) {
  struct json_error syntax;
  struct error error;
  if (x->checked != NULL) {
    syntax = *x->checked;
  } else {
    x->body_id = body_check(x->api, x->body, &syntax);
    x->call->units += x->body.n;
  }
  if (syntax.fault == JSON_FINE) return true;
  body_syntax_error(&syntax, &error);
  error.offset += x->request->body.n - x->body.n; /* of the byte order mark */
  body_reject(x, &error);
  return false;
}

bool body_take(struct slice value, struct slice own_id, struct body *body, struct error *error) {
  *body = (struct body){.object = value};
  if (json_type(value) != JSON_OBJECT) {
    error_set(error, PROBLEM_NOT_AN_OBJECT, "A document is a JSON object; send {...}.");
    error->is_many = json_type(value) == JSON_ARRAY;
    return false;
  }
  if (own_id.at == NULL) return true;
  if (json_type(own_id) == JSON_NULL) { /* typed clients write null for a member that is not set */
    body->null = own_id;
    return true;
  }
  body->has_id = true;
  /* An integer is addressed by its digits. -0 is refused, since most programs make 0 of it. */
  if (json_type(own_id) == JSON_STRING)
    json_decode(own_id, &body->id);
  else if (json_type(own_id) == JSON_NUMBER && json_is_integer(own_id) && !slice_is(own_id, "-0"))
    bytes_append_slice(&body->id, own_id);
  return true;
}

static void append_id(struct bytes *out, struct slice id, struct slice current) {
  struct slice spelled;
  if (current.n > 0 && json_member(current, "id", &spelled) && json_type(spelled) == JSON_NUMBER)
    bytes_append_slice(out, spelled);
  else
    json_append_string(out, id);
}

struct slice body_document(const struct body *body, struct slice id, struct slice current,
                           struct bytes *storage) {
  const struct slice object = body->object;
  if (body->has_id) return object;
  if (body->null.at != NULL) {
    const char *behind = body->null.at + body->null.n;
    bytes_append(storage, object.at, (size_t)(body->null.at - object.at));
    append_id(storage, id, current);
    bytes_append(storage, behind, (size_t)(object.at + object.n - behind));
    return slice_of_bytes(storage);
  }
  const struct slice rest = {object.at + 1, object.n - 1}; /* after the brace */
  bytes_reserve(storage,
                sizeof "\"id\":\"\"," + id.n + object.n); /* one allocation, unless the id has escapes */
  bytes_append_string(storage, "{\"id\":");
  append_id(storage, id, current);
  if (*json_trim(rest).at != '}') bytes_append_string(storage, ",");
  bytes_append_slice(storage, rest);
  return slice_of_bytes(storage);
}
