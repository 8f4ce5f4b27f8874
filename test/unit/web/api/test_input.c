/* Goal: each kind of bad input gets its status and code, changes nothing, and leaves the connection in order.
 * A large body, which is checked in slices, is answered as a small one on every route, and changes between
 * the slices are heeded. */
#include <stdio.h>
#include <stdlib.h>

#include "api_client.h"
#include "unit.h"

/* ---- Bodies ---- */

struct row {
  const char *body;
  const char *code;
  int offset; /* as the problem says it; -1: it has none */
};

static void assert_offset(struct client *c, int offset) {
  json_t *problem = body_json(c), *member = json_object_get(problem, "offset");
  if (offset < 0 && member != NULL) fail_msg("there is an offset: %s", c->body);
  if (offset >= 0 && json_integer_value(member) != offset) fail_msg("not at %d: %s", offset, c->body);
  json_decref(problem);
}

static void assert_refused(struct client *c, const char *method, const char *target, struct slice body,
                           const struct row *row) {
  ask_bytes(c, method, target, JSON, body);
  assert_false(c->was_proposed);
  assert_problem(c, 400, row->code);
  assert_offset(c, row->offset);
  assert_header(c, "Connection", NULL);
  assert_int_equal(store_documents(replica_store(c->replica)), 0);
}

TEST(bodies_that_are_no_document) {
  static const struct row rows[] = {
      {"", "invalid_json", 0},
      {" ", "invalid_json", 1},
      {"{", "invalid_json", 1},
      {"{\"a\":}", "invalid_json", 5},
      {"{\"a\":1,}", "invalid_json", 7},
      {"{'a':1}", "invalid_json", 1},
      {"{\"a\":1} x", "invalid_json", 8},
      {"{}{}", "invalid_json", 2},
      {"{\"a\":1,\"a\":2}", "invalid_json", 7},
      {"{\"a\":{\"b\":1,\"\\u0062\":2}}", "invalid_json", 12},
      {"{\"a\":\"\\ud800\"}", "invalid_json", 6},
      {"{\"a\":\"\xff\"}", "invalid_json", 6},
      {"{\"a\":\"\xc0\x80\"}", "invalid_json", 6},
      {"{\"a\":\"\n\"}", "invalid_json", 6},
      {"{\"a\":01}", "invalid_json", 6},
      {"{\"a\":NaN}", "invalid_json", 5},
      {"\xef\xbb\xbf\xef\xbb\xbf{}", "invalid_json", 3},
      {"\xef\xbb\xbf{\"a\":}", "invalid_json", 8},
      {"// {}", "invalid_json", 0},
      {"[]", "not_an_object", -1},
      {"[{}]", "not_an_object", -1},
      {"\"x\"", "not_an_object", -1},
      {" 1 ", "not_an_object", -1},
      {"null", "not_an_object", -1},
      {"{\"id\":\"b\"}", "id_mismatch", -1},
      {"{\"id\":1}", "id_mismatch", -1},
      {"{\"id\":[\"a\"]}", "id_mismatch", -1},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    assert_refused(&c, "PUT", ITEMS "/a", slice_of(rows[i].body), &rows[i]);
  }
  const struct row nul = {"", "invalid_json", 2};
  assert_refused(&c, "PUT", ITEMS "/a", (struct slice){"{}\0", 3}, &nul);
  assert_refused(&c, "PUT", ITEMS "/a", (struct slice){"{ \0}", 4}, &nul);
  client_close(&c);
}

TEST(ids_that_are_none) {
  static const char *const bodies[] = {
      "{\"id\":true}",  "{\"id\":false}",  "{\"id\":{}}",       "{\"id\":\"\"}",        "{\"id\":-0}",
      "{\"id\":1.0}",   "{\"id\":1e3}",    "{\"id\":0e0}",      "{\"id\":\"\\u0000\"}", "{\"id\":[1]}",
      "{\"id\":\".\"}", "{\"id\":\"..\"}", "{\"id\":\"a\\n\"}", "{\"id\":\"\\u007f\"}",
  };
  const struct row row = {NULL, "invalid_id", -1};
  char body[600], target[600];
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++) {
    assert_refused(&c, "POST", ITEMS, slice_of(bodies[i]), &row);
  }
  snprintf(body, sizeof body, "{\"id\":\"%0*d\"}", DOCUMENT_ID_BYTES_MAX + 1, 0);
  assert_refused(&c, "POST", ITEMS, slice_of(body), &row);
  snprintf(body, sizeof body, "{\"id\":1%0*d}", DOCUMENT_ID_BYTES_MAX, 0);
  assert_refused(&c, "POST", ITEMS, slice_of(body), &row);
  assert_refused(&c, "PUT", ITEMS "/a%0Ab", slice_of("{}"), &row);
  assert_refused(&c, "PUT", ITEMS "/%FF", slice_of("{}"), &row);
  snprintf(target, sizeof target, ITEMS "/%0*d", DOCUMENT_ID_BYTES_MAX + 1, 0);
  assert_refused(&c, "PUT", target, slice_of("{}"), &row);
  ask(&c, "GET", target, NULL, NULL);
  assert_problem(&c, 400, "invalid_id");
  ask(&c, "DELETE", target, NULL, NULL);
  assert_problem(&c, 400, "invalid_id");

  /* One byte less is an id. */
  target[strlen(target) - 1] = '\0';
  ask(&c, "PUT", target, JSON, "{}");
  assert_int_equal(c.status, 201);
  client_close(&c);
}

TEST(collections_that_are_none) {
  static const char *const names[] = {"a%20b", "a%2Fb", "%C3%A9", "a:b", "a%2B"};
  char target[256];
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    snprintf(target, sizeof target, "/v1/collections/%s", names[i]);
    ask(&c, "GET", target, NULL, NULL);
    assert_problem(&c, 400, "invalid_collection");
    ask(&c, "POST", target, JSON, "{}");
    assert_problem(&c, 400, "invalid_collection");
    snprintf(target, sizeof target, "/v1/collections/%s/a", names[i]);
    ask(&c, "PUT", target, JSON, "{}");
    assert_problem(&c, 400, "invalid_collection");
  }
  snprintf(target, sizeof target, "/v1/collections/%0*d", COLLECTION_BYTES_MAX + 1, 0);
  ask(&c, "POST", target, JSON, "{}");
  assert_problem(&c, 400, "invalid_collection");
  target[strlen(target) - 1] = '\0';
  ask(&c, "POST", target, JSON, "{}");
  assert_int_equal(c.status, 201);
  client_close(&c);
}

/* {"a":{"a":...1...}} or {"a":[[...1...]]}, `levels` deep. */
static char *nested(int levels, bool arrays) {
  struct bytes text = {0};
  for (int i = 0; i < levels; i++) bytes_append_string(&text, arrays && i > 0 ? "[" : "{\"a\":");
  bytes_append_string(&text, "1");
  for (int i = levels; i-- > 0;) bytes_append_string(&text, arrays && i > 0 ? "]" : "}");
  bytes_append(&text, "", 1);
  return (char *)text.data;
}

TEST(documents_are_64_levels_deep_at_most) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (int arrays = 0; arrays <= 1; arrays++) {
    char *deep = nested(65, arrays), *deepest = nested(64, arrays), *abyss = nested(5000, arrays);
    struct row row = {NULL, "too_deep", arrays ? 5 + 63 : 5 * 64};
    assert_refused(&c, "POST", ITEMS, slice_of(deep), &row);
    assert_refused(&c, "POST", ITEMS, slice_of(abyss), &row);
    free(deep);
    free(abyss);
    ask(&c, "PUT", ITEMS "/a", JSON, deepest);
    assert_int_equal(c.status, 201);
    ask(&c, "DELETE", ITEMS "/a", NULL, NULL);
    free(deepest);
  }
  /* Brackets in strings are none, after an escaped quote too. */
  struct bytes text = {0};
  bytes_append_string(&text, "{\"x\":\"\\\"");
  for (int i = 0; i < 100; i++) bytes_append_string(&text, "[{");
  bytes_append_string(&text, "\"}");
  ask_bytes(&c, "PUT", ITEMS "/a", JSON, slice_of_bytes(&text));
  assert_int_equal(c.status, 201);
  bytes_close(&text);
  client_close(&c);
}

static void append_keys(struct bytes *text, int from, int to) {
  for (int i = from; i < to; i++) bytes_printf(text, "%s\"%d\":0", i > from ? "," : "", i);
}

TEST(objects_have_100000_members_at_most) {
  struct client c;
  struct bytes text = {0};
  client_open(&c, LEADER, API_REDIRECT);
  http_parser_free(c.parser);
  c.parser = http_parser_new(32 * CLIENT_DOCUMENT_BYTES_MAX, NULL);
  bytes_append_string(&text, "{\"id\":\"a\",\"x\":{");
  append_keys(&text, 0, 5000);
  bytes_append_string(&text, "},\"y\":{");
  append_keys(&text, 0, 100);
  bytes_append_string(&text, "}}");
  ask_bytes(&c, "PUT", ITEMS "/a", JSON, slice_of_bytes(&text));
  assert_int_equal(c.status, 201);
  ask(&c, "DELETE", ITEMS "/a", NULL, NULL);
  text.n = 0;
  bytes_append_string(&text, "{\"x\":[{");
  append_keys(&text, 0, 100001);
  struct row row = {NULL, "too_many_keys", (int)(text.n - strlen("\"100000\":0"))};
  bytes_append_string(&text, "}]}");
  assert_refused(&c, "PUT", ITEMS "/a", slice_of_bytes(&text), &row);
  bytes_close(&text);
  client_close(&c);
}

TEST(bodies_need_a_json_content_type) {
  static const char *const wrong[] = {
      "",
      "Content-Type:\r\n",
      "Content-Type: application/x-www-form-urlencoded\r\n",
      "Content-Type: text/plain\r\n",
      "Content-Type: application/json+x\r\n",
      "Content-Type: application/vnd.api+json\r\n",
      "Content-Type: application/jsonx; charset=utf-8\r\n",
      "Content-Type: text/plain; application/json\r\n",
      JSON JSON,
  };
  static const char *const right[] = {
      JSON,
      "content-type: Application/JSON;charset=utf-8\r\n",
      "Content-Type: application/json ; charset=\"UTF-8\"\r\n",
      "Content-Type: application/json;charset=UTF-8;\r\n",
      "Content-Type: application/json;\r\n",
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
    ask(&c, "PUT", ITEMS "/a", wrong[i], "{}");
    assert_problem(&c, 415, "unsupported_media_type");
    assert_non_null(strstr(c.body, "curl -L -H 'Content-Type: application/json' -d '{\\\"name\\\": "
                                   "\\\"value\\\"}' -X PUT http://127.0.0.1:8001" ITEMS "/a"));
    ask(&c, "POST", ITEMS, wrong[i], "{}");
    assert_problem(&c, 415, "unsupported_media_type");
    assert_non_null(strstr(c.body, "curl -L -H 'Content-Type: application/json' -d '{\\\"name\\\": "
                                   "\\\"value\\\"}' http://127.0.0.1:8001" ITEMS));
  }
  for (size_t i = 0; i < sizeof right / sizeof *right; i++) {
    ask(&c, "PUT", ITEMS "/a", right[i], "{}");
    assert_in_range(c.status, 200, 201);
  }
  client_close(&c);
}

/* ---- Paths, methods, parameters ---- */

TEST(paths_that_lead_nowhere) {
  static const char *const targets[] = {"/x",
                                        "/v1",
                                        "/v2/collections",
                                        "/v1/collections/a/b/c",
                                        "/V1/collections",
                                        "/livez/x",
                                        "/v1/replication/x"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
    ask(&c, i % 2 ? "GET" : "DELETE", targets[i], NULL, NULL);
    assert_problem(&c, 404, "not_found");
  }
  ask(&c, "GET", "/v1/collections/", NULL, NULL);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(methods_that_are_not_there) {
  static const struct {
    const char *target, *allow;
    const char *wrong[4];
  } rows[] = {
      {"/", "GET, HEAD, OPTIONS", {"POST", "PUT", "DELETE", "PATCH"}},
      {"/livez", "GET, HEAD, OPTIONS", {"POST"}},
      {"/readyz", "GET, HEAD, OPTIONS", {"POST"}},
      {"/v1/cluster", "GET, HEAD, OPTIONS", {"PUT"}},
      {"/v1/replication", "GET, HEAD, OPTIONS", {"PUT"}},
      {"/v1/collections", "GET, HEAD, OPTIONS, POST", {"PUT", "DELETE"}},
      {ITEMS, "GET, HEAD, OPTIONS, POST, PATCH, DELETE", {"PUT", "TRACE"}},
      {ITEMS "/a", "GET, HEAD, OPTIONS, PUT, PATCH, DELETE", {"POST", "PROPFIND"}},
      {"/openapi.json", "GET, HEAD, OPTIONS", {"PUT"}},
      {"/v1/transactions", "OPTIONS, POST", {"GET", "HEAD", "PUT", "DELETE"}},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    for (size_t m = 0; m < 4 && rows[i].wrong[m] != NULL; m++) {
      ask(&c, rows[i].wrong[m], rows[i].target, NULL, NULL);
      assert_int_equal(c.status, 405);
      if (strcmp(rows[i].wrong[m], "HEAD") != 0) assert_problem(&c, 405, "method_not_allowed");
      assert_header(&c, "Allow", rows[i].allow);
    }
    ask(&c, "OPTIONS", rows[i].target, NULL, NULL);
    assert_int_equal(c.status, 204);
    assert_header(&c, "Allow", rows[i].allow);
    assert_header(&c, "Content-Length", NULL);
    assert_string_equal(c.body, "");
  }
  ask(&c, "OPTIONS", "*", NULL, NULL);
  assert_int_equal(c.status, 204);
  assert_header(&c, "Allow", "GET, HEAD, OPTIONS, POST, PUT, PATCH, DELETE");
  client_close(&c);
}

TEST(parameters_that_are_not_understood) {
  static const struct {
    const char *method, *target;
    const char *named; /* in the detail */
  } rows[] = {
      {"GET", ITEMS "?limit=0", "limit"},
      {"GET", ITEMS "?limit=1001", "limit"},
      {"GET", ITEMS "?limit=-1", "limit"},
      {"GET", ITEMS "?limit=", "limit"},
      {"GET", ITEMS "?limit=1e2", "limit"},
      {"GET", ITEMS "?limit=99999999999999999999999", "limit"},
      {"GET", ITEMS "?limit=1&limit=1", "limit"},
      {"GET", ITEMS "?consistency=eventual", "eventual"},
      {"GET", ITEMS "?consistency", "consistency"},
      {"GET", ITEMS "?Limit=1", "Limit"},
      {"GET", ITEMS "?page=2", "page"},
      {"GET", ITEMS "/a?limit=1", "limit"},
      {"GET", "/?a%22b=1", "a\\\"b"},
      {"GET", "/livez?consistency=stale", "consistency"},
      {"GET", "/readyz?after=a", "after"},
      {"PUT", ITEMS "/a?consistency=stale", "consistency"},
      {"DELETE", ITEMS "/a?force", "force"},
      {"POST", ITEMS "?x=", "x"},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    ask(&c, rows[i].method, rows[i].target, JSON, "{}");
    assert_false(c.was_proposed);
    assert_problem(&c, 400, "invalid_parameter");
    assert_non_null(strstr(c.body, rows[i].named));
  }
  ask(&c, "GET", ITEMS "?limit=1000&after=&consistency=linearizable", NULL, NULL);
  assert_int_equal(c.status, 200);
  /* What jQuery adds, to have no cache answer, is ignored everywhere. */
  ask(&c, "GET", "/livez?_=1734", NULL, NULL);
  assert_int_equal(c.status, 200);
  ask(&c, "PUT", ITEMS "/a?_=1734&_", JSON, "{}");
  assert_int_equal(c.status, 201);
  ask(&c, "GET", ITEMS "?limit=1&_=1734", NULL, NULL);
  assert_string_equal(c.body, "[{\"id\":\"a\"}]");
  ask(&c, "GET", ITEMS "?__=1734", NULL, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  client_close(&c);
}

/* A detail quotes what the client sent, cut short and made valid UTF-8. */
TEST(what_is_quoted_is_bounded) {
  struct bytes target = {0};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  bytes_append_string(&target, ITEMS "?%FF%C3=");
  for (int i = 0; i < 5000; i++) bytes_append_string(&target, "x");
  bytes_append(&target, "", 1);
  ask(&c, "GET", (char *)target.data, NULL, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  target.n = strlen(ITEMS);
  bytes_append_string(&target, "?limit=");
  for (int i = 0; i < 5000; i++) bytes_append_string(&target, "9");
  bytes_append(&target, "", 1);
  ask(&c, "GET", (char *)target.data, NULL, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  assert_true(c.answer.n < 2048);
  bytes_close(&target);
  client_close(&c);
}

/* What the parser refuses is answered as a problem too, and the connection closed. */
TEST(what_is_no_request) {
  static const struct http_error rows[] = {
      {400, "malformed_request", "A header is folded; write it on one line."},
      {408, "request_timeout", "The request took too long; send it faster."},
      {413, "document_too_large", "The body is too large; split it."},
      {431, "headers_too_large", "The headers are too long; send fewer."},
  };
  struct client c;
  client_open(&c, FOLLOWER, API_REDIRECT);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    c.answer.n = 0;
    api_reject_malformed(c.api, &c.view, &(struct http_request){0}, &rows[i], &c.answer);
    read_answer(&c);
    assert_problem(&c, rows[i].status, rows[i].code);
    assert_header(&c, "Connection", "close");
    assert_header(&c, "Coracle-Node", "a");
    assert_non_null(strstr(c.body, rows[i].detail));
    assert_int_equal(strstr(c.body, "\"limit\":65536") != NULL, c.status == 413);
  }
  client_close(&c);
}

/* ---- Large bodies ---- */

enum { LARGE_BYTES = 40000 }; /* more than BODY_SMALL_BYTES */

/* As long as is wanted, with `end` at its end. */
static struct bytes padded(const char *begin, size_t n, const char *end) {
  struct bytes text = {0};
  bytes_append_string(&text, begin);
  while (text.n < n) bytes_append_string(&text, "10,");
  bytes_append_string(&text, end);
  return text;
}

/* Returns the length of the body. */
static size_t ask_large(struct client *c, const char *method, const char *target, const char *headers,
                        const char *begin, const char *end) {
  struct bytes body = padded(begin, LARGE_BYTES, end);
  ask_bytes(c, method, target, headers, slice_of_bytes(&body));
  assert_int_equal(c->action, API_WORKING);
  const size_t n = body.n;
  bytes_close(&body);
  return n;
}

TEST(each_route_takes_them) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.budget = 1000;
  ask_large(&c, "PUT", ITEMS "/a%20b?", JSON, "{\"x\":[", "0],\"n\":1}");
  assert_int_equal(c.status, 201);
  assert_true(c.slices > 10);
  assert_memory_equal(c.body, "{\"id\":\"a b\",\"x\":[10,", 20);
  ask_large(&c, "POST", ITEMS, JSON "Prefer: return=minimal\r\n", "\xef\xbb\xbf{\"x\":[", "0],\"id\":\"b\"}");
  assert_header(&c, "Location", ITEMS "/b");
  assert_string_equal(c.body, "");
  ask_large(&c, "PATCH", ITEMS "/a%20b", JSON, "{\"x\":[", "0],\"n\":2}");
  assert_int_equal(c.status, 200);
  assert_non_null(strstr(c.body, ",\"n\":2}"));
  ask_large(&c, "POST", "/v1/transactions", JSON,
            "{\"operations\":[{\"method\":\"put\",\"path\":\"items/c\",\"body\":{\"x\":[", "0]}}]}");
  assert_int_equal(c.status, 200);
  assert_non_null(store_get(replica_store(c.replica), slice_of("items"), slice_of("c")));
  client_close(&c);
}

TEST(mistakes_are_found_where_they_are) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.budget = 1000;
  const size_t n = ask_large(&c, "PUT", ITEMS "/a", JSON, "\xef\xbb\xbf{\"x\":[", "0],}");
  assert_problem(&c, 400, "invalid_json");
  json_t *problem = body_json(&c);
  assert_int_equal(json_integer_value(json_object_get(problem, "offset")), n - 1);
  json_decref(problem);
  ask_large(&c, "POST", ITEMS, JSON, "[", "0]");
  assert_problem(&c, 400, "not_an_object");
  assert_false(c.was_proposed);
  client_close(&c);
}

/* Another type is refused before anything is looked at. */
TEST(types_come_first) {
  struct client c;
  struct bytes body = padded("{\"x\":[", LARGE_BYTES, "0]}");
  client_open(&c, LEADER, API_REDIRECT);
  ask_bytes(&c, "PUT", ITEMS "/a", "Content-Type: text/plain\r\n", slice_of_bytes(&body));
  assert_problem(&c, 415, "unsupported_media_type");
  assert_int_equal(c.action, API_RESPONDED);
  bytes_close(&body);
  client_close(&c);
}

static void follow_another(struct client *c) {
  if (c->slices != 3) return;
  c->view.role = CORACLE_RAFT_FOLLOWER;
  c->view.leader = &c->members[1];
}

TEST(a_lost_lead_is_noticed) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.budget = 1000;
  c.between = follow_another;
  ask_large(&c, "PUT", ITEMS "/a", JSON, "{\"x\":[", "0]}");
  assert_problem(&c, 503, "not_leader");
  assert_false(c.was_proposed);
  client_close(&c);
}

TEST(keys_work) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (int i = 0; i < 2; i++) {
    ask_large(&c, "POST", ITEMS, JSON "Idempotency-Key: k\r\n", "{\"x\":[", "0]}");
    assert_int_equal(c.status, 201);
    assert_header(&c, "Idempotency-Replayed", i == 0 ? NULL : "true");
  }
  assert_int_equal(store_documents(replica_store(c.replica)), 1);
  client_close(&c);
}

TEST(clients_go) {
  struct client c;
  struct bytes body = padded("{\"x\":[", LARGE_BYTES, "0]}");
  client_open(&c, LEADER, API_REDIRECT);
  c.budget = 1000;
  ask_begin(&c, "PUT", ITEMS "/a", JSON, slice_of_bytes(&body));
  assert_true(ask_on(&c));
  assert_int_equal(c.next, API_WORKING);
  assert_true(api_cancel(c.replica, &c.call));
  api_call_close(&c.call);
  bytes_close(&body);
  client_close(&c);
}
