/* Checks a request's Origin and Host headers and its use of HTTPS, and handles CORS and proxy prefixes. */
#ifndef CORACLE_API_ORIGIN_H
#define CORACLE_API_ORIGIN_H

#include "api/exchange.h"

/* Parses the value of --cors-origin, which has passed api_origins_validate(). `list` may be NULL or empty. */
void origins_init(struct cors_origin_list *, const char *list);
/* Rejects a request from a web page that may not use this node. */
bool require_allowed_origin_and_host(struct exchange *);
/* Returns true if the Host header names this node's own address and port, so no proxy is in between. */
bool host_header_names_this_node(const struct exchange *);
/* Rejects or redirects plain HTTP from another host, if this node has a certificate. */
bool require_https_if_remote(struct exchange *);

/* Returns the value for Access-Control-Allow-Origin, or NULL. An origin is allowed if --cors-origin lists it,
 * or if it is another cluster member. In the second case the caller must free() *member_origin. */
const char *cors_allowed_origin(const struct api *, const struct api_view *, const struct http_request *,
                                char **member_origin);
/* Writes the headers that let a page of the `granted` origin read the response. `granted` may be NULL. */
void cors_write_headers(const struct cors_origin_list *, const char *granted, struct bytes *out);
/* Writes the headers of a response to a CORS preflight request. `methods` is the value of Allow. */
void cors_write_preflight_headers(const struct exchange *, struct slice methods);

/* Appends the path prefixes from X-Forwarded-Prefix, without a trailing slash. Appends nothing if they
 * contain special characters or dot segments, which could make a Location or Link lead to another host. */
void proxy_prefix_append(const struct http_request *, struct bytes *);

#endif
