/* The checks of where a request comes from: which web page, and whether over HTTPS. */
#ifndef CORACLE_API_SOURCE_CHECKS_H
#define CORACLE_API_SOURCE_CHECKS_H

#include "api/exchange.h"

/* Rejects a request from a web page that may not use this node. */
bool require_allowed_origin_and_host(struct exchange *);
/* Rejects or redirects plain HTTP from another host, if this node has a certificate. */
bool require_https_if_remote(struct exchange *);

#endif
