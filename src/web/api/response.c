/* Writes what all responses share: the status line, common headers, JSON fields, and problem details. */
#include <assert.h>
#include <inttypes.h>
#include <stdio.h>

#include "api/call.h"
#include "api/origin.h"
#include "api/parameters.h"
#include "base/calendar.h"
#include "coracle/version.h"

/* ---- JSON fields ---- */

void field_name(struct bytes *out, const char *name) {
  if (out->n > 0 && out->data[out->n - 1] != '{') bytes_append_string(out, ",");
  json_append_string(out, slice_of(name));
  bytes_append_string(out, ":");
}

void field_string(struct bytes *out, const char *name, struct slice value) {
  field_name(out, name);
  json_append_string(out, value);
}

void field_text(struct bytes *out, const char *name, const char *value) {
  if (value != NULL)
    field_string(out, name, slice_of(value));
  else
    field_null(out, name);
}

void field_open_nested(struct bytes *out, const char *name, const char *bracket) {
  field_name(out, name);
  bytes_append_string(out, bracket);
}

void object_reopen(struct bytes *out) {
  assert(out->n > 0 && out->data[out->n - 1] == '}');
  out->n--;
}

void array_begin_object(struct bytes *out) {
  bytes_append_string(out, out->n == 0 || out->data[out->n - 1] == '[' ? "{" : ",{");
}

void field_u64(struct bytes *out, const char *name, uint64_t value) {
  field_name(out, name);
  bytes_append_u64(out, value);
}

void field_bool(struct bytes *out, const char *name, bool value) {
  field_name(out, name);
  bytes_append_string(out, value ? "true" : "false");
}

void field_null(struct bytes *out, const char *name) {
  field_name(out, name);
  bytes_append_string(out, "null");
}

void field_etag(struct bytes *out, uint64_t revision) {
  field_name(out, "etag");
  bytes_append_string(out, "\"\\\"");
  bytes_append_u64(out, revision);
  bytes_append_string(out, "\\\"\"");
}

void field_node_id(struct bytes *out, const char *name, uint64_t id) {
  field_name(out, name);
  bytes_printf(out, "\"%016" PRIx64 "\"", id);
}

void field_time(struct bytes *out, const char *name, uint64_t wall_ms) {
  field_name(out, name);
  bytes_printf(out, "\"%s\"", ISO_TEXT((int64_t)wall_ms));
}

void field_url(struct bytes *out, const char *name, const struct api_member *member) {
  struct bytes url = {0};
  bytes_append_string(&url, api_url_scheme_prefix(member->has_tls));
  bytes_append_string(&url, member->http);
  field_string(out, name, slice_of_bytes(&url));
  bytes_close(&url);
}

static struct slice role_name(enum coracle_raft_role role) {
  if (role == CORACLE_RAFT_LEADER) return slice_of("leader");
  return role == CORACLE_RAFT_FOLLOWER ? slice_of("follower") : slice_of("candidate");
}

void field_role(struct bytes *out, const struct api_view *view) {
  field_string(out, "role", role_name(view->role));
}

void field_leader(struct bytes *out, const struct api_view *view) {
  const struct api_member *leader = view->leader;
  if (leader == NULL) {
    field_null(out, "leader");
    return;
  }
  field_open_nested(out, "leader", "{");
  field_node_id(out, "id", leader->id);
  field_text(out, "name", leader->name);
  field_url(out, "http", leader);
  bytes_append_string(out, "}");
}

/* ---- Headers and bodies ---- */

struct response response_new(struct api *api, const struct api_view *view, const struct api_call *call,
                             struct bytes *out) {
  struct response r = {.api = api,
                       .view = view,
                       .keep_alive = call->keep_alive,
                       .head_only = call->head_only,
                       .http_1_0 = call->http_1_0,
                       .is_for_follower = call->is_forwarded,
                       .out = out,
                       .origin = call->origin,
                       .hides_node_details = call->grant != NULL && call->grant->may == RIGHT_NOTHING,
                       .offers_basic = call->offers_basic,
                       .prefix = slice_of_bytes(&call->prefix),
                       .change_revision = call->change_revision,
                       .actions_n = call->actions_n};
  attachments_prepare_response(call, &r);
  return r;
}

void response_begin(const struct response *r, int status, enum cache_policy cache) {
  enum { HEAD_BYTES = 512 }; /* enough for most headers, so that one allocation suffices */
  struct date_cache *date = &r->api->date;
  const time_t now_s = (time_t)(r->view->wall_ms / 1000);
  if (now_s != date->s || date->text[0] == '\0') {
    const struct tm utc = calendar_fields(now_s);
    date->s = now_s;
    strftime(date->text, sizeof date->text, "%a, %d %b %Y %H:%M:%S GMT", &utc);
  }
  bytes_reserve(r->out, HEAD_BYTES);
  http_response_begin(r->out, status);
  http_response_header(r->out, "Server", slice_of("coracle/" CORACLE_VERSION)); /* RFC 9110, 10.2.4 */
  http_response_line(r->out, slice_of("Date"), slice_of(date->text));           /* RFC 9110, 6.6.1 */
  http_response_line(r->out, slice_of("Cache-Control"),
                     slice_of(cache == CACHE_NO_CACHE ? "no-cache" : "no-store"));
  if (!r->hides_node_details) {
    http_response_header_u64(r->out, "Coracle-Revision", r->view->applied);
    http_response_header_u64(r->out, "Coracle-Term", r->view->term);
    http_response_header(r->out, "Coracle-Node", slice_of(r->api->name));
    http_response_line(r->out, slice_of("Coracle-Role"), role_name(r->view->role));
    http_response_header_u64(r->out, CLUSTER_PROTOCOL_HEADER, r->view->protocol);
  }
  if (r->view->predecessor != NULL && !r->hides_node_details) {
    char id[CLUSTER_ID_TEXT_BYTES];
    http_response_header(r->out, "Coracle-Predecessor",
                         slice_of(cluster_id_to_hex(r->view->predecessor, id)));
  }
  if (r->revision_before != 0)
    http_response_header_u64(r->out, "Coracle-Revision-Before", r->revision_before);
  if (r->change_revision != 0 && (status < 300 || r->is_half_done))
    http_response_header_u64(r->out, "Coracle-Change", r->change_revision);
  if (r->actions_n != 0 && r->change_revision != 0 && status < 300)
    http_response_header_u64(r->out, "Coracle-Actions", r->actions_n);
  if (r->stale && r->view->freshness_known)
    http_response_header_u64(r->out, "Coracle-Staleness-Ms", r->view->staleness_ms);
  cors_write_headers(&r->api->origins, r->origin, r->out);
}

void response_end_json(const struct response *r, struct bytes *body) {
  http_response_end(r->out, "application/json", slice_of_bytes(body), r->keep_alive, r->head_only);
  bytes_close(body);
}

void response_end_empty(const struct response *r) {
  http_response_end(r->out, NULL, (struct slice){0}, r->keep_alive, r->head_only);
}

enum api_action respond_json(const struct response *r, int status, struct bytes *body) {
  response_begin(r, status, CACHE_NO_STORE);
  response_end_json(r, body);
  return API_RESPONDED;
}

enum api_action respond_empty(const struct response *r, int status) {
  response_begin(r, status, CACHE_NO_STORE);
  response_end_empty(r);
  return API_RESPONDED;
}

void response_begin_stream(const struct response *r, const char *media_type) {
  http_response_stream(r->out, media_type, r->keep_alive, r->http_1_0);
}

void response_write_chunk(const struct response *r, struct bytes *text) {
  http_response_chunk(r->out, slice_of_bytes(text), r->http_1_0);
  bytes_close(text);
}

enum api_action response_end_stream(const struct response *r) {
  http_response_last_chunk(r->out, r->http_1_0);
  return API_RESPONDED;
}

/* ---- Headers about a document ---- */

void response_write_etag(const struct response *r, uint64_t revision) {
  bytes_append_string(r->out, "ETag: \"");
  bytes_append_u64(r->out, revision);
  bytes_append_string(r->out, "\"\r\n");
}

/* An expired document stays visible until the log entry that deletes it is applied. Until then this returns
 * one second. If reads hid the document as soon as its time ran out, one node could report it as gone while
 * another node, or the next write, still finds it.
 *
 * The store extends each time to live by 0.2 % to allow for clock drift. That margin is subtracted here. */
uint64_t seconds_until_expiry(const struct store_record *record, uint64_t clock_ms) {
  return seconds_until_deadline(store_record_expires_ms(record), clock_ms);
}

uint64_t seconds_until_deadline(uint64_t expires_ms, uint64_t clock_ms) {
  enum { MS_PER_S = 1000 };
  if (expires_ms == 0) return 0;
  const uint64_t left_ms = expires_ms > clock_ms ? expires_ms - clock_ms : 0;
  /* The store adds 1/500 to each lifetime (store/expiring.c). Subtracting 1/501 takes that off again. */
  const uint64_t left_s = (left_ms - left_ms / 501 + MS_PER_S - 1) / MS_PER_S;
  if (left_s < 1) return 1;
  return smaller_of(left_s, EXPIRES_IN_MAX_S);
}

void response_write_document_headers(const struct response *r, const struct store_record *record) {
  const uint64_t left_s = seconds_until_expiry(record, r->clock_ms);
  response_write_etag(r, record->revision);
  if (left_s > 0) http_response_header_u64(r->out, "Coracle-Expires-In", left_s);
}

void response_append_document_path(const struct response *r, struct slice collection, struct slice id,
                                   struct bytes *out) {
  bytes_append_slice(out, r->prefix);
  bytes_append_string(out, "/v1/collections/");
  percent_encode(out, collection);
  bytes_append_string(out, "/");
  percent_encode(out, id);
}

/* ---- Error responses (problem details, RFC 9457) ---- */

static const struct {
  int status;
  const char *code;
  const char *title;
} problems[] = {
#define X(symbol, status, code, title) {(status), (code), (title)},
    API_PROBLEMS(X)
#undef X
};

const char invalid_id_detail[] = "A document id must be an integer, or a string of 1 to 512 bytes of UTF-8 "
                                 "without control characters. It cannot be \".\" or \"..\".";
const char invalid_collection_detail[] =
    "A collection's name must be 1 to 128 letters, digits, '-', '_' and '.'. It cannot be \".\" or \"..\".";
_Static_assert(DOCUMENT_ID_BYTES_MAX == 512 && COLLECTION_BYTES_MAX == 128, "as these say");

int problem_status(enum problem problem) {
  return problems[problem].status;
}

const char *problem_code(enum problem problem) {
  return problems[problem].code;
}

void problem_begin_custom_body(struct bytes *out, int status, const char *code, const char *title,
                               const char *detail) {
  bytes_append_string(out, "{");
  field_text(out, "type", "about:blank");
  field_text(out, "title", title);
  field_u64(out, "status", (uint64_t)status);
  field_text(out, "detail", detail);
  field_text(out, "code", code);
}

__attribute__((format(printf, 3, 0))) static void open_problem(struct bytes *out, enum problem problem,
                                                               const char *detail, va_list arguments) {
  char text[PROBLEM_DETAIL_BYTES_MAX + 1];
  vsnprintf(text, sizeof text, detail, arguments);
  problem_begin_custom_body(out, problems[problem].status, problems[problem].code, problems[problem].title,
                            text);
}

void problem_begin_body(struct bytes *out, enum problem problem, const char *detail, ...) {
  va_list arguments;
  va_start(arguments, detail);
  open_problem(out, problem, detail, arguments);
  va_end(arguments);
}

void response_write_challenges(struct api *api, uint64_t now_ms, bool offers_basic, struct bytes *out) {
  char nonce[NONCE_TEXT_BYTES], challenge[NONCE_TEXT_BYTES + 40];
  nonce_make(&api->nonces, now_ms, nonce);
  snprintf(challenge, sizeof challenge, HTTP_PROOF_SCHEME " nonce=\"%s\"", nonce);
  http_response_header(out, "WWW-Authenticate", slice_of("Bearer realm=\"coracle\""));
  http_response_header(out, "WWW-Authenticate", slice_of(challenge));
  /* Basic must come last, or Wget 1.21 aborts. */
  if (offers_basic) http_response_header(out, "WWW-Authenticate", slice_of("Basic realm=\"coracle\""));
}

void response_begin_problem(const struct response *r, enum problem problem) {
  enum { RETRY_AFTER_S = 1 }; /* an election takes well under a second */
  const int status = problem_status(problem);
  if (problem == PROBLEM_TOKEN_NEEDED) r->api->rejected_n[0]++;
  if (problem == PROBLEM_NOT_ALLOWED) r->api->rejected_n[1]++;
  if (problem == PROBLEM_TOO_MANY_REQUESTS) r->api->rejected_n[2]++;
  response_begin(r, status, CACHE_NO_STORE);
  if (status == 503 || status == 429) http_response_header_u64(r->out, "Retry-After", RETRY_AFTER_S);
  /* While this node lacks the access tokens, a 503 invites the CLI to authenticate by cluster secret. */
  if (problem == PROBLEM_TOKEN_NEEDED || (status == 503 && r->view->lacks_tokens))
    response_write_challenges(r->api, r->view->now_ms, r->offers_basic, r->out);
}

void response_end_problem(const struct response *r, struct bytes *body) {
  bytes_append_string(body, "}");
  http_response_end(r->out, "application/problem+json", slice_of_bytes(body), r->keep_alive, r->head_only);
  bytes_close(body);
}

enum api_action respond_problem_body(const struct response *r, enum problem problem, struct bytes *body) {
  response_begin_problem(r, problem);
  response_end_problem(r, body);
  return API_RESPONDED;
}

enum api_action respond_problem(const struct response *r, enum problem problem, const char *detail, ...) {
  struct bytes body = {0};
  va_list arguments;
  va_start(arguments, detail);
  open_problem(&body, problem, detail, arguments);
  va_end(arguments);
  return respond_problem_body(r, problem, &body);
}

bool reject_request(const struct exchange *x, enum problem problem, const char *detail, ...) {
  char text[PROBLEM_DETAIL_BYTES_MAX + 1];
  va_list arguments;
  va_start(arguments, detail);
  vsnprintf(text, sizeof text, detail, arguments);
  va_end(arguments);
  if (x->rejection != NULL) return error_set(x->rejection, problem, "%s", text);
  respond_problem(&x->response, problem, "%s", text);
  return false;
}

bool error_set(struct error *error, enum problem problem, const char *detail, ...) {
  va_list arguments;
  *error = (struct error){.problem = problem};
  va_start(arguments, detail);
  vsnprintf(error->detail, sizeof error->detail, detail, arguments);
  va_end(arguments);
  return false;
}

bool error_set_too_large(struct error *error, const struct api *api) {
  error_set(
      error, PROBLEM_DOCUMENT_TOO_LARGE,
      "A document can have at most %zu bytes, including its id. Split it, or start all nodes with a larger "
      "--max-document-bytes.",
      api->document_bytes_max);
  error->limit = api->document_bytes_max;
  return false;
}

void error_append_violation(const struct error *error, struct bytes *out) {
  if (error->index[0] != '\0') field_text(out, "index", error->index);
  if (error->reference.field[0] != '\0') {
    field_open_nested(out, "reference", "{");
    field_text(out, "collection", error->reference.collection);
    field_text(out, "field", error->reference.field);
    field_text(out, "to", error->reference.to);
    bytes_append_string(out, "}");
  }
  if (error->other_id[0] != '\0') field_text(out, "other_id", error->other_id);
  if (error->rule == NULL) return;
  field_string(out, "path", (struct slice){error->path, error->path_bytes});
  field_text(out, "rule", error->rule);
}

void error_append_json(const struct error *error, struct bytes *out) {
  problem_begin_body(out, error->problem, "%s", error->detail);
  if (error->has_offset) field_u64(out, "offset", error->offset);
  if (error->limit > 0) field_u64(out, "limit", error->limit);
  if (error->has_current) {
    field_name(out, "current");
    bytes_append_slice(out, error->current ? store_record_body(error->current) : slice_of("null"));
  }
  if (error->has_operation) field_u64(out, "operation", error->operation);
  if (error->has_write) field_u64(out, "write", error->write);
  if (error->has_overlay_entry) field_u64(out, "overlay", error->overlay_entry);
  error_append_violation(error, out);
}

enum api_action respond_error(const struct response *r, const struct error *error) {
  struct bytes body = {0};
  error_append_json(error, &body);
  response_begin_problem(r, error->problem);
  if (error->current != NULL) response_write_document_headers(r, error->current);
  response_end_problem(r, &body);
  return API_RESPONDED;
}
