/* Declares functions that parse header values, choose media types, and validate JSON request bodies. */
#ifndef CORACLE_API_CONTENT_H
#define CORACLE_API_CONTENT_H

#include "api/exchange.h"

/* ---- Header values: content.c ---- */

/* Removes the next non-empty item from a comma-separated list. Returns false at the end of the list. */
bool header_next_item(struct slice *list, struct slice *item);
/* Returns true if a comma-separated list without quoted strings has the item, ignoring case. */
bool header_has_item(struct slice list, struct slice item);
/* Returns the value of a preference in the header Prefer. It is empty if there is none. */
struct slice preference_value(const struct http_request *, const char *name);
bool prefers_minimal(const struct http_request *);
bool prefers_any_order(const struct http_request *);
/* The client has folded several writes of a document into one, which is wrong for a table. */
bool prefers_folded(const struct http_request *);

/* ---- Media types: content.c ---- */

const char *media_name(enum media);
/* Returns the type that Accept prefers among the enum media bits in `produced`, or 0 if it allows none. */
enum media preferred_media(const struct http_request *, unsigned produced);
/* Sets x->media to the best type that the route produces, or rejects the request with 406. */
bool content_negotiate(struct exchange *);
/* Returns true if the request's Content-Type, without its parameters, is one of the comma-separated types. */
bool content_type_is_one_of(const struct http_request *, const char *types);
/* Rejects a compressed or otherwise encoded body with 415. */
bool content_check_encoding(struct exchange *);
/* Rejects a body with 415 if the route does not accept its media type. */
bool content_check_type(struct exchange *);
/* Writes the header that lists the route's body types: Accept-Patch, Accept-Post, or Accept for PUT. */
void content_write_accept_header(const struct route *, struct bytes *out);
/* Appends the request's URL for use in an error message, quoted for a shell if necessary. */
void request_append_url(const struct exchange *, struct bytes *out);
/* Appends a curl command that posts a file of the given media type to the request's URL. */
void request_append_curl_command(const struct exchange *, const char *type, struct bytes *out);

/* ---- JSON bodies: body.c ---- */

enum { BODY_SMALL_BYTES = 16 * 1024 }; /* larger bodies are validated over several event loop turns */

/* Returns the text without a leading byte order mark (RFC 8259, 8.1). */
struct slice body_without_bom(struct slice sent);
/* Validates JSON text, and returns the raw value of its "id" field; .at is NULL if it has none. */
struct slice body_validate_and_find_id(const struct api *, struct slice text, struct json_error *);
/* Starts validating a long JSON text in steps. At the end, json_checker_found() returns its "id" field. */
struct json_checker *body_checker_new(const struct api *, struct slice text);
void body_describe_syntax_error(const struct json_error *, struct error *);
/* Rejects the request unless its body is valid JSON. Sets x->body_id. */
bool body_require_json(struct exchange *);
/* Responds with an error about the body. If the body holds several documents, explains how to import them. */
void body_reject(struct exchange *, struct error *);
/* Returns true if the body is empty, or a placeholder such as {} that some libraries always send. */
bool body_is_blank(const struct exchange *);

#endif
