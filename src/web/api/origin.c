/* Parses origins and hosts, decides which of them are allowed, and writes the CORS headers of a response. */
#include "api/origin.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "base/memory.h"

/* ---- Origins ----
 *
 * Any web page can make a browser send requests to hosts that only the browser's user can reach. Coracle
 * recognises web pages by two headers that scripts cannot set (docs/reference/connecting.md#browsers).
 *
 * Host reveals DNS rebinding, in which a page makes its own name resolve to this node's address, to pass as a
 * page of this node. Such a page has neither a token nor the node's certificate. So beyond loopback, where a
 * node may have names that it does not know, only a request without both needs a known name.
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

/* Returns the host of HOST[:PORT]; .at is NULL unless it is a valid name or IP address. */
static struct slice valid_host_of(struct slice authority) {
  struct slice port, host = split_host_and_port(authority, &port);
  return is_host_name(host) ? host : (struct slice){0};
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
  /* RFC 3986, 3.1 gives the characters of a scheme. */
  if (scheme->n == 0 || !isalpha((unsigned char)scheme->at[0])) return malformed;
  for (size_t i = 1; i < scheme->n; i++)
    if (!isalnum((unsigned char)scheme->at[i]) && strchr("+-.", scheme->at[i]) == NULL) return malformed;
  return NULL;
}

bool origin_is_well_formed(struct slice origin) {
  struct slice scheme, host, port;
  return split_origin(origin, &scheme, &host, &port) == NULL;
}

static bool next_list_item(const char **list, struct slice *item) {
  if (*list == NULL) return false;
  const size_t n = strcspn(*list, ",");
  *item = (struct slice){*list, n};
  *list = (*list)[n] == ',' ? *list + n + 1 : NULL;
  return true;
}

const char *api_origins_validate(const char *list) {
  struct slice origin, scheme, host, port;
  if (strcmp(list, "*") == 0) return NULL;
  while (next_list_item(&list, &origin)) {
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
  while (next_list_item(&list, &origin)) {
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
    bytes_append(text, "", 1); /* a NUL ends each origin */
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

/* Returns true if the host is the domain, or one of its subdomains. `domain` begins with a dot. */
static bool is_in_domain(struct slice host, struct slice domain) {
  if (host.n < domain.n) return slice_equal_caseless(host, (struct slice){domain.at + 1, domain.n - 1});
  return slice_equal_caseless((struct slice){host.at + host.n - domain.n, domain.n}, domain);
}

/* Names under "localhost" are always resolved locally, so no web page can control them (RFC 6761, 6.3). */
static bool is_localhost(struct slice host) {
  return is_in_domain(host, slice_of(".localhost"));
}

/* Returns true if `authority` is localhost, a loopback address, or this node's configured name or address. */
static bool is_name_of_this_host(const struct api *api, struct slice authority) {
  if (slice_is(authority, api->http_text)) return true;
  struct slice port, host = split_host_and_port(authority, &port);
  struct address address;
  if (is_localhost(host) || (api->host != NULL && slice_is_caseless(host, api->host))) return true;
  return parse_host_as_ip(host, &address) &&
         (address_is_loopback(&address) || is_same_host(&address, &api->http));
}

const char *api_hosts_validate(const char *list) {
  struct slice name;
  while (next_list_item(&list, &name)) {
    if (name.n > 0 && name.at[0] == '.') name = (struct slice){name.at + 1, name.n - 1};
    if (!is_host_name(name) || name.at[0] == '.' || name.at[name.n - 1] == '.')
      return "is not a list of host names: write db.example.org, without a scheme or a port, or .example.org "
             "for a domain with all its subdomains";
  }
  return NULL;
}

/* `list` has the form of --allowed-hosts. */
static bool is_listed_host(struct slice host, struct slice list) {
  struct slice name;
  while (http_list_next(&list, &name))
    if (name.at[0] == '.' ? is_in_domain(host, name) : slice_equal_caseless(host, name)) return true;
  return false;
}

struct slice host_name_of_request(const struct http_request *request) {
  struct slice host = valid_host_of(http_request_header(request, HTTP_HOST));
  if (host.n > 1 && host.at[host.n - 1] == '.') host.n--;
  return host;
}

bool host_header_is_known(const struct api *api, const struct http_request *request) {
  const struct slice authority = http_request_header(request, HTTP_HOST);
  if (authority.at == NULL) return true; /* HTTP/1.0 may omit Host; browsers never do */
  if (is_name_of_this_host(api, authority)) return true;
  const struct slice host = host_name_of_request(request);
  if (host.n == 0) return false;
  if (is_localhost(host) || is_listed_host(host, slice_of_bytes(&api->allowed_hosts))) return true;
  if (api->loopback) return false;

  /* A stranger can register none of these names. A final dot would ask the public DNS for a short one. */
  struct address address;
  return memchr(authority.at, '.', authority.n) == NULL || parse_host_as_ip(host, &address) ||
         is_listed_host(host, slice_of(".internal,.cluster.local"));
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

bool is_same_origin_request(const struct http_request *request, struct slice origin, bool by_https) {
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

  /* This node's own pages need no CORS. Any other unlisted origin must belong to a member. */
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
        (has_address && is_same_host(&address, &member->address))) {
      *member_origin = memory_strndup(origin.at, origin.n);
      return *member_origin;
    }
  }
  return NULL;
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
      slice_of("Accept-Patch, Accept-Post, Allow, Coracle-Actions, Coracle-Change, "
               "Coracle-Expires-In, Coracle-Extended, Coracle-Node, Coracle-Predecessor, "
               "Coracle-Protocol, Coracle-Revision, Coracle-Revision-Before, Coracle-Role, "
               "Coracle-Staleness-Ms, Coracle-Strict, "
               "Coracle-Table, Coracle-Term, Date, ETag, Idempotency-Replayed, Link, "
               "Location, Preference-Applied, Retry-After, Server, Server-Timing, X-Total-Count"));
}

/* ---- The clients of a proxy ---- */

/* A proxy writes a client as an IP address, with or without a port, brackets and quotes. It may also hide the
 * address behind a name such as "unknown" (RFC 7239, 6), which may stand for any host. */
static bool is_loopback_client(struct slice client) {
  if (client.n >= 2 && client.at[0] == '"' && client.at[client.n - 1] == '"')
    client = (struct slice){client.at + 1, client.n - 2};

  /* Without brackets, the end of an IPv6 address would pass for a port. */
  char bracketed[ADDRESS_TEXT_MAX];
  snprintf(bracketed, sizeof bracketed, "[%.*s]", (int)client.n, client.at);
  struct address address;
  struct slice port;
  if (!parse_host_as_ip(slice_of(bracketed), &address) &&
      !parse_host_as_ip(split_host_and_port(client, &port), &address))
    return false;
  address_unmap4(&address);
  return address_is_loopback(&address);
}

/* `hop` is an element of Forwarded, such as: for=192.0.2.1;proto=https */
static bool hop_names_other_host(struct slice hop) {
  while (hop.n > 0) {
    struct slice pair = header_split_off(&hop, ';');
    if (slice_is_caseless(header_split_off(&pair, '='), "for") && !is_loopback_client(http_trim(pair)))
      return true;
  }
  return false;
}

bool proxy_names_other_host(const struct http_request *request) {
  for (size_t i = 0; i < request->headers_n; i++) {
    const struct http_field *field = &request->headers[i];
    const bool is_unlisted = request->known[i] == HTTP_OTHER_HEADER;
    const bool has_hops = is_unlisted && slice_is_caseless(field->name, "Forwarded");
    const bool has_clients = request->known[i] == HTTP_X_FORWARDED_FOR ||
                             (is_unlisted && slice_is_caseless(field->name, "X-Real-IP"));
    if (!has_hops && !has_clients) continue;

    /* A proxy appends to what its client has sent. So every element counts, and a quote hides no comma. */
    struct slice list = field->value, element;
    while (http_list_next(&list, &element))
      if (has_hops ? hop_names_other_host(element) : !is_loopback_client(element)) return true;
  }
  return false;
}
