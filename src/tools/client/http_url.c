#include "client/http_url.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <strings.h>

enum { PORT_MAX = 65535 };

static const char plain[] = "http://", encrypted[] = "https://";

static bool has_scheme(const char *text, const char *scheme) {
  return strncasecmp(text, scheme, strlen(scheme)) == 0;
}

int http_url_parse(const char *text, struct http_url *url) {
  url->is_encrypted = has_scheme(text, encrypted);
  if (!url->is_encrypted && !has_scheme(text, plain)) return CORACLE_EMALFORMED;
  for (const char *c = text; *c != '\0'; c++)
    if (*c <= ' ' || *c > '~') return CORACLE_EMALFORMED; /* where char is signed, the upper half too */
  const char *authority = text + strlen(url->is_encrypted ? encrypted : plain);
  const size_t n = strcspn(authority, "/?#");
  url->target = (struct slice){authority + n, strcspn(authority + n, "#")}; /* a fragment is not sent */
  if (n == 0 || n >= sizeof url->authority || memchr(authority, '@', n) != NULL) return CORACLE_EMALFORMED;
  memcpy(url->authority, authority, n);
  url->authority[n] = '\0';

  const bool is_bracketed = authority[0] == '[';
  const char *host = url->authority + is_bracketed;
  const size_t host_n = strcspn(host, is_bracketed ? "]" : ":");
  if (host_n == 0 || (is_bracketed && host[host_n] == '\0')) return CORACLE_EMALFORMED;
  memcpy(url->host, host, host_n);
  url->host[host_n] = '\0';

  /* Behind the host there is nothing, or a colon and perhaps a port (RFC 3986, 3.2.3). */
  const char *rest = host + host_n + is_bracketed;
  uint64_t port = url->is_encrypted ? 443 : 80;
  if (*rest != '\0' && *rest != ':') return CORACLE_EMALFORMED;
  if (*rest == ':' && rest[1] != '\0' &&
      (!slice_to_u64(slice_of(rest + 1), &port) || port == 0 || port > PORT_MAX))
    return CORACLE_EMALFORMED;
  snprintf(url->port, sizeof url->port, "%u", (unsigned)port);
  return 0;
}

bool http_url_is_loopback(const struct http_url *url) {
  struct in_addr ip;
  struct in6_addr ip6;
  if (inet_pton(AF_INET, url->host, &ip) == 1) return ntohl(ip.s_addr) >> 24 == IN_LOOPBACKNET;
  if (inet_pton(AF_INET6, url->host, &ip6) == 1) return IN6_IS_ADDR_LOOPBACK(&ip6);
  return strcasecmp(url->host, "localhost") == 0;
}

/* ---- Nodes ---- */

void http_node_of(const struct http_url *url, char node[HTTP_NODE_MAX]) {
  snprintf(node, HTTP_NODE_MAX, "%s%s", url->is_encrypted ? encrypted : "", url->authority);
}

void http_node_url(const char *node, const char *path, struct bytes *url) {
  url->n = 0;
  bytes_printf(url, "%s%s%s", has_scheme(node, encrypted) ? "" : plain, node, path);
  bytes_append(url, "", 1);
}

bool http_node_read(const char *text, char node[HTTP_NODE_MAX]) {
  struct http_url parsed;
  struct bytes url = {0};
  bytes_printf(&url, "%s%s", has_scheme(text, plain) || has_scheme(text, encrypted) ? "" : plain, text);
  bool is_node = http_url_parse(bytes_text(&url), &parsed) == 0 &&
                 (parsed.target.n == 0 || slice_is(parsed.target, "/"));
  bytes_close(&url); /* the rest of `parsed` are copies */
  /* A URL without a port means port 80 or 443, and no node has those. */
  const char *colon = is_node ? strrchr(parsed.authority, ':') : NULL;
  is_node = colon != NULL && strcmp(colon + 1, parsed.port) == 0;
  if (is_node) http_node_of(&parsed, node);
  return is_node;
}

bool http_node_may_lead_to(const char *node, const char *next) {
  struct http_url parsed;
  struct bytes url = {0};
  http_node_url(next, "", &url);
  const bool is_safe = http_url_parse((const char *)url.data, &parsed) == 0 &&
                       (parsed.is_encrypted || http_url_is_loopback(&parsed));
  bytes_close(&url);
  return is_safe || !has_scheme(node, encrypted);
}
