/* Bodies of requests whose route reads none. Where a body would choose documents or ask for an option on
 * other servers, the request is rejected: it would otherwise succeed, and do something else than it says. */
#include "api/internal.h"

/* Some libraries send {} or null with every request. */
static bool is_empty(struct slice body) {
  if (body.n >= 2 && body.at[0] == '{' && body.at[body.n - 1] == '}')
    return json_trim((struct slice){body.at + 1, body.n - 2}).n == 0;
  return body.n == 0 || slice_is(body, "null");
}

/* True if the body of a document's DELETE seems to have a condition, or to choose a part. Many clients send
 * the document itself or a note there, and do mean the whole document. */
static bool restricts_delete(struct exchange *x, struct slice body) {
  static const char *const names[] = {"\"if_match\"", "\"ifMatch\"", "\"If-Match\"", "\"etag\"",
                                      "\"_rev\"",     "\"rev\"",     "\"revision\"", "\"fields\"",
                                      "\"field\"",    "\"op\"",      "\"$unset\"",   "\"$pull\""};
  struct json_error syntax;
  struct slice name, value;
  if (body.n > BODY_SMALL_BYTES) return false;
  const bool is_document = body_check(x->api, body, &syntax).at != NULL;
  x->call->units += body.n;
  if (syntax.fault != JSON_FINE || is_document) return false;
  if (json_type(body) != JSON_OBJECT) return json_type(body) == JSON_ARRAY && body.n > strlen("[]");
  for (struct json_cursor cursor = json_open(body); json_next_member(&cursor, &name, &value);)
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
      if (slice_is(name, names[i])) return true;
  return false;
}

bool body_may_be_ignored(struct exchange *x) {
  endpoint *const asked = x->route->endpoint;
  const struct slice body = json_trim(x->body);
  enum problem problem = PROBLEM_MALFORMED_REQUEST;
  const char *detail = "This request has no options, and would ignore its body; leave the body out.";
  if (!x->request->streams && is_empty(body)) return true;
  if (slice_is(body, "\"\"") && asked != collection_drop) return true; /* an empty text, encoded as JSON */
  if (x->route->method == HTTP_GET_ && asked != collection_get && asked != changes_get) return true;
  if (asked == collection_drop) { /* other servers take a list of ids here */
    problem = PROBLEM_INVALID_ID;
    detail = "This would drop the whole collection, whatever the body says. Delete documents at their own "
             "URLs, or several in a transaction; to drop the collection, leave the body out.";
  } else if (asked == document_delete) {
    if (!restricts_delete(x, body)) return true;
    detail =
        "This would delete the whole document, whatever the body says. Send a condition as If-Match, and "
        "remove fields with PATCH; to delete the document, leave the body out.";
  } else if (asked == index_put) {
    detail = "An index has no options, and does not make values unique; leave the body out. To keep a value "
             "unique, use it as a document's id.";
  } else if (x->route->method == HTTP_GET_) {
    detail = "A GET would ignore its body. Put filters and options into the URL, such as ?name:eq=Ada, and "
             "leave the body out.";
  }
  respond_problem(&x->response, problem, "%s", detail);
  return false;
}
