/* Interprets the headers Origin and Host, and those of proxies. api/source_checks.h and api/access.h reject
 * requests by them. */
#ifndef CORACLE_API_ORIGIN_H
#define CORACLE_API_ORIGIN_H

#include "api/exchange.h"

/* Parses the value of --cors-origin, which has passed api_origins_validate(). `list` may be NULL or empty. */
void origins_init(struct cors_origin_list *, const char *list);
/* Returns true if the origin has the form SCHEME://HOST or SCHEME://HOST:PORT. */
bool origin_is_well_formed(struct slice origin);
/* Returns true for a same-origin request: Origin equals the request's scheme and Host. A proxy may change
 * both, so Sec-Fetch-Site: same-origin is accepted too. Browsers send that header only over HTTPS and on
 * loopback, where the page's name cannot be spoofed (Fetch Metadata, 2.3 and 4). */
bool is_same_origin_request(const struct http_request *, struct slice origin, bool by_https);

/* Returns the Host header's name or IP address, without a port or a final dot. It is empty unless valid. */
struct slice host_name_of_request(const struct http_request *);
/* Returns true if no page can make a browser send that Host header by DNS rebinding. A node on loopback knows
 * fewer names than others. */
bool host_header_is_known(const struct api *, const struct http_request *);
/* Returns true if the Host header names this node's own address and port, so no proxy is in between. */
bool host_header_names_this_node(const struct exchange *);

/* Returns the value for Access-Control-Allow-Origin, or NULL. An origin is allowed if --cors-origin lists it,
 * or if it is another cluster member. In the second case the caller must free() *member_origin. */
const char *cors_allowed_origin(const struct api *, const struct api_view *, const struct http_request *,
                                char **member_origin);
/* Writes the headers that let a page of the `granted` origin read the response. `granted` may be NULL. */
void cors_write_headers(const struct cors_origin_list *, const char *granted, struct bytes *out);

/* Appends the path prefixes from X-Forwarded-Prefix, without a trailing slash. Appends nothing if they
 * contain special characters or dot segments, which could make a Location or Link lead to another host. */
void proxy_prefix_append(const struct http_request *, struct bytes *);
/* Returns true if Forwarded, X-Forwarded-For or X-Real-IP names a client other than a loopback address. A
 * client can send these headers too, so the result may only take permissions away. */
bool proxy_names_other_host(const struct http_request *);

#endif
