/* Authenticates requests, and checks them against the rights in auth/grants.h. */
#ifndef CORACLE_API_ACCESS_H
#define CORACLE_API_ACCESS_H

#include "api/exchange.h"

enum access {
  ACCESS_GRANTED,
  ACCESS_DENIED,      /* the response is written */
  ACCESS_ASK_LEADER,  /* this node does not know the token, but the leader may */
  ACCESS_RETRY_LATER, /* restart the request when the leader has said whether the cluster has tokens */
};
/* Finds the request's grant, and checks it against the route and the collection in the path. */
enum access access_evaluate(struct exchange *);
/* Checks the rights again after a read has waited, because the tokens may have changed meanwhile. */
bool access_recheck(struct exchange *);
/* Returns true if a running job still has all the rights with which it started. Writes no response. */
bool access_is_still_valid(struct exchange *);
/* Ends a request that has lost its rights. Writes an error response unless a response has already begun. */
void access_end(struct exchange *);
/* Returns true if the client's rights extend to the collection. */
bool access_sees(const struct exchange *, struct slice collection);
/* Appends the JSON fields "name", "may" and, if the grant is limited to some, "collections". */
void access_append_rights(struct bytes *out, const struct grant *);
/* Checks the rights for one part of a request, such as an operation of a transaction, and logs a denial. */
bool access_check(const struct exchange *, enum required_right, struct slice collection, struct error *);
/* Returns the grant that applies to a request for which no call is started. */
struct grant *access_default_grant(const struct api *, const struct api_view *);
/* Gives a new request the grant that it has until it is authenticated. */
void access_begin(struct exchange *);
/* Makes the grant the request's own, and releases the previous one. */
void access_hold(struct exchange *, struct grant *);

/* Responds with 403 to a request whose Host header this node does not know. */
void access_reject_host(struct exchange *);
/* Logs who requests a change, as in "token shop drops the collection items". Logs nothing while the cluster
 * has no tokens, unless the route has ROUTE_ALWAYS_AUDITED. */
__attribute__((format(printf, 2, 3))) void access_audit(struct exchange *, const char *format, ...);
/* Logs a warning about a rejected request. Clients can trigger these, so each text is logged only once, and
 * only a few per hour. Validate any client input before putting it into the text. */
__attribute__((format(printf, 2, 3))) void access_warn(struct exchange *, const char *format, ...);
/* Call this for an unencrypted request from another host. Returns true if the request carries a token, and
 * logs a warning if that token is valid. */
bool access_report_exposed_token(struct exchange *);

/* ---- Requests from other members ---- */

/* The result of comparing "Authorization: Bearer TOKEN" with this node's write token. */
enum authorization { AUTHORIZATION_MISSING, AUTHORIZATION_WRONG, AUTHORIZATION_RIGHT };
enum authorization authorization_of(const struct api *, const struct http_request *);
/* Returns true if another member sent the request, for itself or on behalf of a client. */
bool is_from_member(const struct exchange *);
/* Writes the FORWARDED_BY header of a forwarded request. */
void access_write_sender(const struct api *, const struct api_call *, struct bytes *out);
/* Writes the headers FORWARDED_TOKEN and FORWARDED_CLOSED of a forwarded request. */
void access_write_token(const struct api *, const struct api_call *, struct bytes *out);

#endif
