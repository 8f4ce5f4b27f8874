/* The headers that requests are asked for. The parser names each header once, so that a look-up compares
 * numbers and no text. */
#ifndef CORACLE_HTTP_HEADER_H
#define CORACLE_HTTP_HEADER_H

#include "base/bytes.h"

#define HTTP_HEADERS(X)                                                                                      \
  X(ACCEPT, "Accept")                                                                                        \
  X(ACCESS_CONTROL_REQUEST_HEADERS, "Access-Control-Request-Headers")                                        \
  X(ACCESS_CONTROL_REQUEST_METHOD, "Access-Control-Request-Method")                                          \
  X(AUTHORIZATION, "Authorization")                                                                          \
  X(CONNECTION, "Connection")                                                                                \
  X(CONTENT_ENCODING, "Content-Encoding")                                                                    \
  X(CONTENT_LENGTH, "Content-Length")                                                                        \
  X(CONTENT_TYPE, "Content-Type")                                                                            \
  X(CORACLE_FORWARDED_BY, "Coracle-Forwarded-By")                                                            \
  X(CORACLE_FORWARDED_TOKEN, "Coracle-Forwarded-Token")                                                      \
  X(CORACLE_HAS_TOKENS, "Coracle-Has-Tokens")                                                                \
  X(CORACLE_LEVEL, "Coracle-Level")                                                                          \
  X(EXPECT, "Expect")                                                                                        \
  X(HOST, "Host")                                                                                            \
  X(IDEMPOTENCY_KEY, "Idempotency-Key")                                                                      \
  X(IF_MATCH, "If-Match")                                                                                    \
  X(IF_NONE_MATCH, "If-None-Match")                                                                          \
  X(LAST_EVENT_ID, "Last-Event-ID")                                                                          \
  X(ORIGIN, "Origin")                                                                                        \
  X(PREFER, "Prefer")                                                                                        \
  X(SEC_FETCH_SITE, "Sec-Fetch-Site")                                                                        \
  X(TRANSFER_ENCODING, "Transfer-Encoding")                                                                  \
  X(UPGRADE, "Upgrade")                                                                                      \
  X(USER_AGENT, "User-Agent")                                                                                \
  X(X_FORWARDED_FOR, "X-Forwarded-For")                                                                      \
  X(X_FORWARDED_PREFIX, "X-Forwarded-Prefix")

enum http_header {
  HTTP_OTHER_HEADER, /* none of the list */
#define X(symbol, name) HTTP_##symbol,
  HTTP_HEADERS(X)
#undef X
};

/* Returns the header of that name (ASCII case-insensitive). */
enum http_header http_header_of(struct slice name);
/* Static; empty for HTTP_OTHER_HEADER. */
const char *http_header_name(enum http_header);

#endif
