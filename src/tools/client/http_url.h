/* The URLs that commands ask, and the short form in which people name a node: HOST:PORT, or https://HOST:PORT
 * for one that speaks TLS.
 *
 *     http_node_read("http://db1:8001", node);             // "db1:8001"
 *     http_node_url("https://db1:8001", "/livez", &url);   // "https://db1:8001/livez"
 *     http_url_parse((const char *)url.data, &parsed); */
#ifndef CORACLE_CLIENT_HTTP_URL_H
#define CORACLE_CLIENT_HTTP_URL_H

#include "base/bytes.h"
#include "base/error.h"

enum {
  HTTP_URL_AUTHORITY_MAX = 264, /* bytes, with the NUL: a name of 253, a colon, a port, brackets */
  HTTP_NODE_MAX = sizeof "https://" - 1 + HTTP_URL_AUTHORITY_MAX, /* likewise, of the short form */
};

/* The URL of a request: http://HOST[:PORT][/PATH][?QUERY] or https://..., where HOST is a name, an IPv4
 * address or an IPv6 address in brackets. */
struct http_url {
  bool is_encrypted;                      /* https */
  char authority[HTTP_URL_AUTHORITY_MAX]; /* as in the URL, for the Host field */
  char host[HTTP_URL_AUTHORITY_MAX];      /* without brackets */
  char port[6];                           /* "80" or "443" when the URL names none */
  struct slice target; /* from the path on; borrowed from the URL. "?..." lacks its slash */
};

/* CORACLE_EMALFORMED for anything else: another scheme, a user's name, bytes that must be percent-encoded. */
MUST_CHECK int http_url_parse(const char *text, struct http_url *url);
/* Whether the host is this one, by its name or address. */
bool http_url_is_loopback(const struct http_url *);

/* ---- Nodes ---- */

/* Takes what people type and clusters tell: HOST:PORT, with http:// or https:// in front or without. False:
 * it is something else, or has no port. */
bool http_node_read(const char *text, char node[HTTP_NODE_MAX]);
/* The short form of the node that has this URL. */
void http_node_of(const struct http_url *, char node[HTTP_NODE_MAX]);
/* Replaces `url` by the URL of that path at the node, with its NUL. */
void http_node_url(const char *node, const char *path, struct bytes *url);
/* Whether a command that has spoken with the first node may go on to the second. After TLS it may not go on
 * over a network without: tokens and documents would be readable there. */
bool http_node_may_lead_to(const char *node, const char *next);

#endif
