/* Reads a node's responses with Coracle's own JSON. A response can quote a user's document or schema, and
 * jansson rejects some of those: integers beyond 64 bits, huge exponents, and U+0000 in names.
 *
 *     const struct slice page = response_of(client, JSON_ARRAY);
 *     if (json_type(page) != JSON_ARRAY) return fail_on_response(client);
 *
 * A response that cannot be read must end in an error, unless it would only have improved a message. The
 * slices point into the response, so they live until the next request. This header and <jansson.h> define the
 * same names, so a file can include only one of them. */
#ifndef CORACLE_CLIENT_REPLY_H
#define CORACLE_CLIENT_REPLY_H

#include "client/client.h"
#include "json/text.h"

/* ---- Whole texts ---- */

/* Returns the text without the white space around it, or null if it is not valid JSON. It may be nested more
 * deeply than a document. */
struct slice json_or_null(struct slice text);
/* Tells whether a text without white space around it is such JSON, of this type. */
bool is_json_of_type(struct slice text, enum json_type);
/* Returns json_or_null() of the response's body. */
struct slice reply_json(const struct http_client_reply *);
/* Returns the last response's body, or null if that is not JSON of this type. */
struct slice response_of(const struct client *, enum json_type);

/* ---- Fields. `object` may be any valid JSON; other values have no fields. ---- */

/* These two return false unless the object has such a field. */
bool find_field(struct slice object, const char *name, struct slice *value);
bool find_number(struct slice object, const char *name, uint64_t *number);

/* Returns the field's value, or null if it is missing. */
struct slice field_of(struct slice object, const char *name);
/* Returns 0 unless the field is a whole number that fits. */
uint64_t number_of(struct slice object, const char *name);
/* Returns the content of a string field, or else an empty text. It lives in `buffer`. */
struct slice text_of(struct slice object, const char *name, struct bytes *buffer);
/* Like text_of(), but returns a C string, in which a question mark stands for U+0000. */
const char *string_of(struct slice object, const char *name, struct bytes *buffer);
/* Tells whether the field is a string with this content. */
bool field_is(struct slice object, const char *name, const char *content);

/* These two begin a walk over a field's array or object. The walk is empty if the field is something else. */
struct json_cursor elements_of(struct slice object, const char *name);
struct json_cursor members_of(struct slice object, const char *name);

#endif
