#include "client/problem.h"

#include "base/printable.h"
#include "client/reply.h"

/* Returns null for a success: its body may be a user's document that has a field "code". */
static struct slice problem_of(const struct http_client_reply *reply) {
  return reply->status / 100 == 2 ? slice_of("null") : reply_json(reply);
}

bool reply_has_error_code(const struct http_client_reply *reply, const char *code) {
  return field_is(problem_of(reply), "code", code);
}

bool reply_has_cause(const struct http_client_reply *reply, const char *code) {
  const struct slice problem = problem_of(reply);
  return field_is(problem, "code", code) || field_is(field_of(problem, "problem"), "code", code);
}

bool reply_is_problem_of_node(const struct http_client_reply *reply) {
  const struct slice problem = problem_of(reply);
  const bool has_code = json_type(field_of(problem, "code")) == JSON_STRING && !field_is(problem, "code", "");
  return has_code && field_is(problem, "type", "about:blank");
}

bool reply_leaves_doubt(const struct http_client_reply *reply) {
  const int status = reply->status;
  if (status == 0) return !reply->is_unsent;
  if (status == 504) return true;
  return (status / 100 == 3 || status == 408 || status >= 500) && !reply_is_problem_of_node(reply);
}

bool reply_is_unavailable(const struct http_client_reply *reply) {
  enum { FIRST_CDN_STATUS = 520 }; /* Cloudflare's statuses for a lost server begin here */
  const int status = reply->status;
  return status == 0 || status == 408 || (status >= 502 && status <= 504) || status >= FIRST_CDN_STATUS;
}

static void append_description(const char *node, const struct http_client_reply *reply, struct bytes *out) {
  const struct slice problem = reply_json(reply);
  struct slice quoted = field_of(problem, "detail");
  if (json_type(quoted) != JSON_STRING) quoted = field_of(problem, "title");

  struct bytes text = {0};
  if (json_type(quoted) == JSON_STRING)
    json_decode(quoted, &text);
  else
    bytes_printf(&text, "%s responded with status %d %s", node, reply->status, reply->reason);
  printable_append_slice(out, slice_of_bytes(&text));
  bytes_close(&text);
}

char *reply_error_message(const char *node, const struct http_client_reply *reply,
                          const struct credentials *credentials) {
  const bool lacks_right =
      reply_has_error_code(reply, "token_needed") || reply_has_error_code(reply, "not_allowed");
  const bool has_token = credentials->authorization[0] != '\0';
  struct bytes text = {0};

  /* A user without a token needs advice on getting one, not the node's text about HTTP headers. */
  if (has_token || !lacks_right) append_description(node, reply, &text);
  if (has_token && lacks_right) bytes_append_string(&text, " ");
  if (lacks_right) printable_append(&text, credentials->advice);
  return bytes_text(&text);
}
