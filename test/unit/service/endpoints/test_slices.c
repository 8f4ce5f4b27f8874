/* Goal: no response depends on where its job was interrupted, and no job keeps an address that is valid for
 * one slice only.
 *
 * Method: equal nodes get the requests of slice_requests.c, in slices of different sizes, and must give the
 * same bytes. Every document is larger than the smallest step of any scanner. Between two slices, all memory
 * moves that may move in a real node. A route, parameter, listed value or media type of openapi.json that no
 * successful request has used fails the test. */
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "api_client.h"
#include "slice_requests.h"
#include "store/defragment.h"
#include "store/unique.h"
#include "unit.h"

enum { DOCUMENTS_N = 12, LONG_TEXT_BYTES = 5000, NODES_N = 3, NAME_BYTES_MAX = 200 };

/* The first node does each job in one slice. */
static const struct {
  size_t budget, piece_bytes;
} sizes[NODES_N] = {{SIZE_MAX / 4, 0}, {1, 1}, {1500, 3001}};

/* ---- Texts ---- */

static void append_repeated(struct bytes *out, const char *piece, size_t bytes) {
  for (size_t n = 0; n < bytes; n += strlen(piece)) bytes_append_string(out, piece);
}

static bool skip_prefix(const char **at, const char *prefix) {
  if (strncmp(*at, prefix, strlen(prefix)) != 0) return false;
  *at += strlen(prefix);
  return true;
}

/* Returns the text with its placeholders replaced, and with a NUL behind it. */
static struct bytes expand(struct client *c, const char *text) {
  struct bytes out = {0};
  for (const char *at = text != NULL ? text : ""; *at != '\0';) {
    if (skip_prefix(&at, "$JSON"))
      append_repeated(&out, "Fj\xc3\xb6rd \\\"\\u00e9\\\\ \\ud83d\\ude00\xf0\x9f\x9b\xb6\\n oar ",
                      LONG_TEXT_BYTES);
    else if (skip_prefix(&at, "$CELL"))
      append_repeated(&out, "Fj\xc3\xb6rd \"\"\xf0\x9f\x9b\xb6\"\"; oar ", LONG_TEXT_BYTES);
    else if (skip_prefix(&at, "$SPACE"))
      append_repeated(&out, " \r\n\t", 4 * LONG_TEXT_BYTES);
    else if (skip_prefix(&at, "$ETAG"))
      bytes_append_string(&out, header(c, "ETag"));
    else if (skip_prefix(&at, "$BODY"))
      bytes_append(&out, c->body, c->body_bytes);
    else if (skip_prefix(&at, "$POSITION"))
      bytes_append_string(&out, "ab000000000000000000000000000001-16");
    else
      bytes_append(&out, at++, 1);
  }
  *bytes_reserve(&out, 1) = '\0';
  return out;
}

static char *text_of(const struct bytes *text) {
  return (char *)text->data;
}

/* ---- Nodes ---- */

/* In each document, long texts come before and between the short fields. Some have line breaks. */
static void open_node(struct client *c, bool has_indexes) {
  static const char *const indexes[] = {"*", "state,n", "n", "tags", "body"};
  char text[1024], target[NAME_BYTES_MAX];
  client_open(c, LEADER, API_REDIRECT);
  for (int i = 0; i < DOCUMENTS_N; i++) {
    snprintf(
        text, sizeof text,
        "{\"body\":\"$JSON end%d\",%s\"title\":\"Title %d\",\"notes\":[\"$JSON note%d\",\"$JSON\"],\"n\":%d,"
        "\"state\":\"%s\",\"address\":{\"way\":\"$JSON\",\"city\":\"c%d\"},\"tags\":[\"t%d\",\"t%d\"],"
        "\"lines\":[{\"text\":\"$JSON\",\"price\":0.1},{\"price\":%d.5}]}",
        i, i % 4 == 3 ? "$SPACE" : "", i, i % 5, i, i % 2 == 0 ? "open" : "done", i % 3, i % 3, i % 4, i);
    snprintf(target, sizeof target, ITEMS "/%d%s", i, i % 3 == 0 ? "?expires_in=60" : "");
    struct bytes body = expand(c, text);
    ask(c, "PUT", target, JSON, text_of(&body));
    assert_int_equal(c->status, 201);
    bytes_close(&body);
  }
  ask(c, "PUT", "/v1/collections/others/a", JSON, "{}");
  for (size_t i = 0; has_indexes && i < sizeof indexes / sizeof *indexes; i++) {
    snprintf(target, sizeof target, ITEMS "/indexes/%s", indexes[i]);
    ask(c, "PUT", target, NULL, NULL);
    assert_int_equal(c->status, 201);
  }
}

static void move_bytes(struct bytes *bytes) {
  struct bytes moved = {0};
  bytes_append_slice(&moved, slice_of_bytes(bytes));
  bytes_close(bytes);
  *bytes = moved;
}

/* The documents are long, so they all move only after slices 1 to 4, 8, 16 and so on. */
static void move_records(struct client *c) {
  struct store *store = (struct store *)(uintptr_t)replica_store(c->replica);
  if (c->slices > 4 && __builtin_popcountll(c->slices) > 1) return;
  assert_true(
      store_defragment_step(store, &(struct slab_mover){.moves_all = true}, INT32_MAX, INT32_MAX).ends_pass);
}

/* Does what the rest of a node does while a request waits. */
static void do_work_of_node(struct client *c) {
  struct command step;
  struct replica_order *order = fake_replica_order(c->replica);
  if (order != NULL) order->state = ORDER_DONE;
  if (fake_replica_read(c->replica) != NULL && store_next_unique_step(replica_store(c->replica), &step)) {
    step.work = 100;
    fake_replica_write(c->replica, &step);
  }
  move_records(c);
  bytes_close(&c->piece);
  if (c->next == API_NEEDS_BODY && c->slices % 100 == 0) move_bytes(&c->call.body);
}

/* A slice runs at another depth of the stack than the slice before it. So the address of an earlier local
 * variable leads to other bytes, also without a sanitizer. */
__attribute__((noinline)) static bool run_slice(struct client *c) {
  const size_t bytes = 1 + c->slices % 2 * 4096;
  char *volatile padding = alloca(bytes);
  memset(padding, 'x', bytes);
  const bool has_more = ask_on(c);
  padding[0] = 0;
  return has_more;
}

static void send_request(struct client *c, const struct slice_request *request, const char *accept) {
  struct bytes target = expand(c, request->target), body = expand(c, request->body);
  struct bytes headers = expand(c, accept != NULL ? accept : request->headers);
  ask_begin(c, request->method, text_of(&target), text_of(&headers),
            request->body != NULL ? slice_of_bytes(&body) : (struct slice){0});
  for (;;) {
    while (run_slice(c)) do_work_of_node(c);
    if (c->next != API_SLEEPING) break;
    c->call.must_finish = true; /* a stream of changes has no end of its own */
    c->next = API_WORKING;
  }
  ask_end(c);
  bytes_close(&target);
  bytes_close(&headers);
  bytes_close(&body);
}

/* ---- Comparing ---- */

/* Returns the head without the headers that differ for a streamed body, and the body. An import that
 * rejects a line may send its head before it has written anything, and so before its change has a number. */
static struct bytes response_of(const struct client *c, bool has_revisions) {
  static const char *const revisions[] = {"\"revision\":", "ETag: \"", "\"checksum\":\"",
                                          "Coracle-Revision: ", "Coracle-Revision-Before: "};
  struct bytes out = {0};
  for (const char *at = text_of(&c->answer), *end = c->body + c->body_bytes; at < end;) {
    if (at < c->body && at[0] == '\n' &&
        (skip_prefix(&at, "\nContent-Length:") || skip_prefix(&at, "\nTransfer-Encoding:") ||
         skip_prefix(&at, "\nX-Accel-Buffering:") || skip_prefix(&at, "\nCoracle-Change:"))) {
      at = strchr(at, '\n');
      continue;
    }
    for (size_t i = 0; !has_revisions && i < sizeof revisions / sizeof *revisions; i++)
      if (*at == revisions[i][0] && skip_prefix(&at, revisions[i])) at += strspn(at, "0123456789abcdef");
    /* Nothing is left out before the next of these characters. */
    const size_t run_bytes = smaller_of(1 + strcspn(at + 1, "\n\"EC"), (size_t)(end - at));
    bytes_append(&out, at, run_bytes);
    at += run_bytes;
  }
  return out;
}

static void assert_same_response(const struct client *whole, const struct client *sliced,
                                 const struct slice_request *request, bool has_revisions) {
  struct bytes a = response_of(whole, has_revisions), b = response_of(sliced, has_revisions);
  size_t at = slice_equal(slice_of_bytes(&a), slice_of_bytes(&b)) ? a.n : 0;
  while (at < a.n && at < b.n && a.data[at] == b.data[at]) at++;
  const size_t from = at > 100 ? at - 100 : 0;
  if (at < a.n || at < b.n)
    fail_msg("%s %s differs at byte %zu. In one slice:\n%.*s\nIn slices of %zu units:\n%.*s", request->method,
             request->target, at, (int)(a.n - from < 300 ? a.n - from : 300), text_of(&a) + from,
             sliced->budget, (int)(b.n - from < 300 ? b.n - from : 300), text_of(&b) + from);
  bytes_close(&a);
  bytes_close(&b);
}

/* ---- What openapi.json describes ---- */

/* The keys of `unused` are sentences such as "GET /v1/changes: fields". */
struct coverage {
  json_t *openapi, *unused;
};

static json_t *resolve(const struct coverage *coverage, json_t *object) {
  const char *reference = json_string_value(json_object_get(object, "$ref"));
  if (reference == NULL) return object;
  object = coverage->openapi;
  for (const char *at = reference + strlen("#/"); *at != '\0'; at += *at == '/') {
    const size_t n = strcspn(at, "/");
    char key[64];
    snprintf(key, sizeof key, "%.*s", (int)n, at);
    object = json_object_get(object, key);
    at += n;
  }
  assert_non_null(object);
  return resolve(coverage, object);
}

/* Returns true if the path of the target has the form of the pattern, such as /v1/tokens/{id}. */
static bool has_path(const char *target, const char *pattern) {
  while (*pattern != '\0') {
    if (*pattern != '{' && *pattern++ != *target++) return false;
    if (*pattern != '{') continue;
    pattern = strchr(pattern, '}') + 1;
    target += strcspn(target, "/?");
  }
  return *target == '\0' || *target == '?';
}

/* Returns true if the target has the parameter, with that value unless `value` is NULL. */
static bool has_parameter(const char *target, const char *name, const char *value) {
  for (const char *at = strchr(target, '?'); at != NULL; at = strchr(at, '&')) {
    at++;
    if (skip_prefix(&at, name) && skip_prefix(&at, "=") &&
        (value == NULL || (skip_prefix(&at, value) && (*at == '&' || *at == '\0'))))
      return true;
  }
  return false;
}

static void note(struct coverage *coverage, const struct slice_request *request, bool is_used,
                 const char *operation, const char *name, const char *value) {
  char key[2 * NAME_BYTES_MAX];
  snprintf(key, sizeof key, "%s: %s%s%s", operation, name, value != NULL ? "=" : "",
           value != NULL ? value : "");
  if (request == NULL) json_object_set_new(coverage->unused, key, json_true());
  if (request != NULL && is_used) json_object_del(coverage->unused, key);
}

static void note_parameters(struct coverage *coverage, const struct slice_request *request,
                            const char *operation, json_t *parameters) {
  const char *target = request != NULL ? request->target : "";
  const char *headers = request != NULL && request->headers != NULL ? request->headers : "";
  size_t i, k;
  json_t *parameter, *value;
  json_array_foreach(parameters, i, parameter) {
    parameter = resolve(coverage, parameter);
    const char *name = json_string_value(json_object_get(parameter, "name"));
    const char *in = json_string_value(json_object_get(parameter, "in"));
    const bool is_used = strcmp(in, "query") == 0    ? has_parameter(target, name, NULL)
                         : strcmp(in, "header") == 0 ? strstr(headers, name) != NULL
                                                     : strcmp(in, "path") == 0;
    note(coverage, request, is_used, operation, name, NULL);
    json_array_foreach(json_object_get(resolve(coverage, json_object_get(parameter, "schema")), "enum"), k,
                       value) note(coverage, request, has_parameter(target, name, json_string_value(value)),
                                   operation, name, json_string_value(value));
  }
}

/* `used` is a text with the media type that was used, or NULL. */
static void note_media_types(struct coverage *coverage, const struct slice_request *request,
                             const char *operation, const char *name, json_t *message, const char *used) {
  const char *type;
  json_t *unused;
  json_object_foreach(json_object_get(resolve(coverage, message), "content"), type, unused)
      note(coverage, request, used != NULL && strstr(used, type) != NULL, operation, name, type);
}

/* Notes what a successful request has used. Without a request, notes everything as unused. */
static void note_request(struct coverage *coverage, const struct slice_request *request,
                         const char *response_type) {
  const char *pattern, *method, *status;
  json_t *path, *operation, *response;
  json_object_foreach(json_object_get(coverage->openapi, "paths"), pattern, path) {
    json_object_foreach(path, method, operation) {
      char name[NAME_BYTES_MAX];
      if (!json_is_object(operation)) continue;
      if (request != NULL &&
          (strcasecmp(method, request->method) != 0 || !has_path(request->target, pattern)))
        continue;
      snprintf(name, sizeof name, "%s %s", method, pattern);
      note(coverage, request, true, name, "the route", NULL);
      note_parameters(coverage, request, name, json_object_get(path, "parameters"));
      note_parameters(coverage, request, name, json_object_get(operation, "parameters"));
      note_media_types(coverage, request, name, "request body", json_object_get(operation, "requestBody"),
                       request != NULL ? request->headers : NULL);
      json_object_foreach(json_object_get(operation, "responses"), status, response) if (status[0] == '2')
          note_media_types(coverage, request, name, "response", response, response_type);
    }
  }
}

/* ---- The tests ---- */

/* A read without headers is also asked for in these types. The default comes last, for $ETAG and $BODY. */
static const char *const accepts[] = {"Accept: application/x-ndjson\r\n", "Accept: text/csv\r\n",
                                      "Accept: text/event-stream\r\n", NULL};
enum { ACCEPTS_N = sizeof accepts / sizeof *accepts };

static size_t first_accept(const struct slice_request *request) {
  return strcmp(request->method, "GET") == 0 && request->headers == NULL ? 0 : ACCEPTS_N - 1;
}

static void assert_same_documents(struct client nodes[NODES_N], const struct slice_request *request,
                                  bool has_revisions) {
  for (size_t i = 1; i < NODES_N && has_revisions; i++)
    assert_true(state_hash_equal(store_state_hash(replica_store(nodes[0].replica)),
                                 store_state_hash(replica_store(nodes[i].replica))));
  for (size_t i = 0; i < NODES_N && !has_revisions; i++) {
    ask(&nodes[i], "GET", ITEMS "?with=expires_in", "Accept: application/x-ndjson\r\n", NULL);
    assert_int_equal(nodes[i].status, 200);
    assert_same_response(&nodes[0], &nodes[i], request, false);
  }
}

static void run_series(const struct slice_series *series, bool has_indexes, struct coverage *coverage) {
  struct client nodes[NODES_N];
  for (size_t i = 0; i < NODES_N; i++) {
    open_node(&nodes[i], has_indexes);
    nodes[i].budget = sizes[i].budget;
    nodes[i].piece_bytes = sizes[i].piece_bytes;
  }
  for (const struct slice_request *request = series->requests; request->status != 0; request++) {
    for (size_t k = first_accept(request); k < ACCEPTS_N; k++) {
      for (size_t i = 0; i < NODES_N; i++) send_request(&nodes[i], request, accepts[k]);
      for (size_t i = 1; i < NODES_N; i++)
        assert_same_response(&nodes[0], &nodes[i], request, !series->is_batched);
      if (nodes[0].status < 400 || nodes[0].status == 412)
        note_request(coverage, request, header(&nodes[0], "Content-Type"));
    }
    if (nodes[0].status != request->status)
      fail_msg("%s %s: %.900s", request->method, request->target, text_of(&nodes[0].answer));
    if (strcmp(request->method, "GET") != 0) assert_same_documents(nodes, request, !series->is_batched);
  }
  for (size_t i = 0; i < NODES_N; i++) client_close(&nodes[i]);
}

TEST(every_route_and_parameter_gives_the_same_bytes_in_any_slices) {
  struct coverage coverage = {json_load_file(OPENAPI_FILE, 0, NULL), json_object()};
  note_request(&coverage, NULL, NULL);
  assert_non_null(json_object_get(coverage.unused, "get /v1/changes: fields"));
  for (const struct slice_series *series = slice_series; series->requests != NULL; series++) {
    run_series(series, false, &coverage);
    if (series->only_reads) run_series(series, true, &coverage);
  }
  if (json_object_size(coverage.unused) > 0)
    fail_msg("Add requests to slice_requests.c for: %s", json_dumps(coverage.unused, JSON_INDENT(1)));
  json_decref(coverage.openapi);
  json_decref(coverage.unused);
}

static size_t drop_at_slice;

static void drop_documents(struct client *c) {
  if (c->slices == drop_at_slice)
    fake_replica_write(c->replica, &(struct command){.type = COMMAND_DROP, .collection = slice_of("items")});
}

/* A list or an export shows the moment at which it began. A reader of changes shows the drop, so here it only
 * has to end well. */
static void compare_with_drop(struct client *whole, const struct slice_request *request, const char *accept,
                              bool has_indexes) {
  whole->budget = 1;
  send_request(whole, request, accept);
  if (whole->slices < 2) return;
  struct client c;
  open_node(&c, has_indexes);
  c.budget = 1;
  c.between = drop_documents;
  drop_at_slice = whole->slices / 2;
  send_request(&c, request, accept);
  assert_int_equal(c.status, whole->status);
  if (strstr(request->target, "/v1/changes") == NULL)
    assert_same_response(whole, &c, request, true);
  else if (accept == NULL)
    json_decref(body_json(&c));
  client_close(&c);
}

TEST(a_read_survives_a_drop_between_its_slices) {
  for (int has_indexes = 0; has_indexes < 2; has_indexes++) {
    struct client whole;
    open_node(&whole, has_indexes);
    for (const struct slice_series *series = slice_series; series->requests != NULL; series++)
      for (const struct slice_request *request = series->requests; series->only_reads && request->status != 0;
           request++)
        for (size_t k = first_accept(request); k < ACCEPTS_N; k++)
          compare_with_drop(&whole, request, accepts[k], has_indexes);
    client_close(&whole);
  }
}
