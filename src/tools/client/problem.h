/* Tells what an error response means. A node's errors are problems (RFC 9457); a proxy's may be any text. */
#ifndef CORACLE_CLIENT_PROBLEM_H
#define CORACLE_CLIENT_PROBLEM_H

#include "client/credentials.h"

/* Tells whether the response is a problem with the given code, such as "not_found". */
bool reply_has_error_code(const struct http_client_reply *, const char *code);
/* Like reply_has_error_code(), but the code may also be that of a transaction's failed operation. */
bool reply_has_cause(const struct http_client_reply *, const char *code);
/* Tells a node's own error from a proxy's. */
bool reply_is_problem_of_node(const struct http_client_reply *);
/* Tells whether a failed write may have taken effect. A proxy may lose a node's response and send a 503 or a
 * redirect instead, so such a status means "not written" only in a node's own problem. */
bool reply_leaves_doubt(const struct http_client_reply *);
/* Tells whether the node was down, cut off or busy, so that another attempt may succeed. */
bool reply_is_unavailable(const struct http_client_reply *);
/* Returns the text to show for an error response from `node`: its `detail` field, with or replaced by advice
 * on credentials if access was denied. The caller frees the text. */
char *reply_error_message(const char *node, const struct http_client_reply *, const struct credentials *);

#endif
