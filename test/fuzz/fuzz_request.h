/* Requests and responses in JSON, for the node of fuzz_api.h. */
#ifndef CORACLE_FUZZ_REQUEST_H
#define CORACLE_FUZZ_REQUEST_H

#include "fuzz_api.h"
#include "fuzz_text.h"

#define AT_ONCE (SIZE_MAX / 4) /* so many units that a request needs only one slice */

struct reply {
  long status;
  struct bytes text; /* with the head; the caller closes it */
  struct slice body; /* valid JSON, within the text */
};

static inline struct reply post_json(struct node *node, const char *target, const struct bytes *body,
                                     size_t slice_units) {
  struct reply reply = {0};
  post_as("application/json", node, target, slice_of_bytes(body), SIZE_MAX, slice_units, &reply.text);
  const char *text = bytes_text(&reply.text);
  reply.status = strtol(text + strlen("HTTP/1.1 "), NULL, 10);
  reply.body = json_trim(slice_of(strstr(text, "\r\n\r\n")));
  FUZZ_CHECK(is_json(reply.body));
  return reply;
}

/* Posts reads in slices and at once, and checks that both get the same response. */
static inline struct reply post_reads(struct node *node, const struct bytes *body, size_t slice_units) {
  struct reply sliced = post_json(node, "/v1/reads", body, slice_units);
  struct reply at_once = post_json(node, "/v1/reads", body, AT_ONCE);
  FUZZ_CHECK(slice_equal(slice_of_bytes(&at_once.text), slice_of_bytes(&sliced.text)));
  bytes_close(&sliced.text);
  return at_once;
}

/* Returns a field of the first result of POST /v1/reads, as field_of() does. */
static inline struct slice result_field(const struct reply *reply, const char *name) {
  struct slice result;
  FUZZ_CHECK(reply->status == 200);
  struct json_cursor results = json_open(field_of(reply->body, "results"));
  FUZZ_CHECK(json_next_element(&results, &result));
  return field_of(result, name);
}

#endif
