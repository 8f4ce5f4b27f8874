/* Goal: the types of bodies and answers are agreed upon as RFC 9110 has it. Bodies declare Content-Type and
 * Content-Encoding, and routes tell which types they take; Accept chooses the type of the answer; HEAD
 * answers as GET. A client that means well, but knows another server, loses nothing: its request is refused,
 * and the detail says what to send instead. */
#include <stdio.h>

#include "api_client.h"
#include "coracle/version.h"
#include "unit.h"

#define POSTED "application/json, application/x-ndjson, text/csv, text/tab-separated-values"
#define PATCHES "application/merge-patch+json, application/json-patch+json, application/json"
#define FORM "Content-Type: application/x-www-form-urlencoded\r\n"

static const struct {
  const char *method, *target, *type;
} writes[] = {
    {"POST", ITEMS, "application/json"},
    {"PUT", ITEMS "/a", "application/json"},
    {"PATCH", ITEMS "/a", "application/json"},
    {"PATCH", ITEMS "/a", "application/merge-patch+json"},
    {"PATCH", ITEMS "/a", "application/json-patch+json"},
    {"POST", "/v1/transactions", "application/json"},
};
enum { WRITES_N = sizeof writes / sizeof *writes };

/* ---- Codings ---- */

TEST(a_compressed_body_is_refused) {
  static const char *const codings[] = {
      "Content-Encoding: gzip\r\n",         "content-encoding: GZIP\r\n",
      "Content-Encoding: identity, br\r\n", "Content-Encoding: identity\r\nContent-Encoding: zstd\r\n",
      "Content-Encoding: , x\r\n",          "Content-Encoding: gzip, identity\r\n",
  };
  struct client c;
  char headers[256];
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < WRITES_N; i++) {
    for (size_t k = 0; k < sizeof codings / sizeof *codings; k++) {
      snprintf(headers, sizeof headers, "Content-Type: %s\r\n%s", writes[i].type, codings[k]);
      ask(&c, writes[i].method, writes[i].target, headers, "{}");
      assert_problem(&c, 415, "unsupported_content_encoding");
      assert_header(&c, "Accept-Encoding", "identity");
      assert_false(c.was_proposed || c.was_read);
    }
  }
  client_close(&c);
}

TEST(identity_and_no_body_are_fine) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", ITEMS "/a", JSON "Content-Encoding: Identity\r\n", "{}");
  assert_int_equal(c.status, 201);
  ask(&c, "PUT", ITEMS "/a", JSON "Content-Encoding: ,\r\n", "{}");
  assert_int_equal(c.status, 200);
  ask(&c, "GET", ITEMS "/a", "Content-Encoding: gzip\r\nAccept-Encoding: gzip, br\r\n", NULL);
  assert_int_equal(c.status, 200);
  assert_header(&c, "Content-Encoding", NULL);
  client_close(&c);
}

/* ---- Types ---- */

TEST(other_types_are_told_which_are_taken) {
  static const struct {
    const char *method, *target, *header, *types;
  } rows[] = {
      {"POST", ITEMS, "Accept-Post", POSTED},
      {"PUT", ITEMS "/a", "Accept", "application/json"},
      {"PATCH", ITEMS "/a", "Accept-Patch", PATCHES},
      {"POST", "/v1/transactions", "Accept-Post", "application/json"},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    ask(&c, rows[i].method, rows[i].target, FORM, "a=b");
    assert_problem(&c, 415, "unsupported_media_type");
    assert_header(&c, rows[i].header, rows[i].types);
    ask(&c, rows[i].method, rows[i].target, NULL, "{}");
    assert_problem(&c, 415, "unsupported_media_type");
    assert_header(&c, rows[i].header, rows[i].types);
  }
  client_close(&c);
}

TEST(options_tells_them_too) {
  struct client c;
  client_open(&c, LEADERLESS, API_REDIRECT);
  ask(&c, "OPTIONS", ITEMS, NULL, NULL);
  assert_header(&c, "Accept-Post", POSTED);
  assert_header(&c, "Accept-Patch", PATCHES);
  ask(&c, "OPTIONS", ITEMS "/a", NULL, NULL);
  assert_header(&c, "Accept-Patch", PATCHES);
  assert_header(&c, "Accept-Post", NULL);
  assert_header(&c, "Accept", NULL);
  ask(&c, "OPTIONS", "/v1/transactions", NULL, NULL);
  assert_header(&c, "Accept-Post", "application/json");
  ask(&c, "OPTIONS", "/v1/cluster", NULL, NULL);
  assert_header(&c, "Accept-Post", NULL);
  client_close(&c);
}

/* ---- HEAD ---- */

static void keep(char copy[1024], const char *value) {
  snprintf(copy, 1024, "%s", value != NULL ? value : "(none)");
}

/* RFC 9110, 9.3.2: the same as GET but for the body, its length included. */
TEST(head_is_get_without_a_body) {
  static const char *const targets[] = {
      "/",
      "/livez",
      "/readyz",
      "/openapi.json",
      "/v1/cluster",
      "/v1/replication",
      "/v1/collections",
      ITEMS,
      ITEMS "?limit=1",
      ITEMS "?limit=0",
      ITEMS "/a",
      ITEMS "/b?consistency=stale",
      "/nothing",
      "/v1/collections/no%20name",
  };
  static const char *const names[] = {
      "Content-Type", "Content-Length", "Cache-Control", "ETag",         "Link",
      "Server",       "X-Total-Count",  "Coracle-Role",  "Retry-After",  "Coracle-Staleness-Ms",
      "Upgrade",      "Connection",     "Date",          "Coracle-Term", "Coracle-Revision",
  };
  enum { NAMES_N = sizeof names / sizeof *names };
  for (enum client_view view = LEADER; view <= LEADERLESS; view++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    ask(&c, "PUT", ITEMS "/a", JSON, "{}");
    ask(&c, "PUT", ITEMS "/a2", JSON, "{}");
    if (view != LEADER) c.view.role = CORACLE_RAFT_FOLLOWER;
    if (view == LEADERLESS) c.view.leader = NULL;
    if (view == LEADERLESS) c.view.no_leader_reason = "nobody was heard";
    for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
      char of_get[NAMES_N][1024];
      ask(&c, "GET", targets[i], NULL, NULL);
      const int status = c.status;
      for (size_t n = 0; n < NAMES_N; n++) keep(of_get[n], header(&c, names[n]));
      ask(&c, "HEAD", targets[i], NULL, NULL);
      assert_int_equal(c.status, status);
      assert_string_equal(c.body, "");
      for (size_t n = 0; n < NAMES_N; n++) {
        char of_head[1024];
        keep(of_head, header(&c, names[n]));
        if (strcmp(of_get[n], of_head) != 0)
          fail_msg("%s: %s is '%s', and '%s' of HEAD", targets[i], names[n], of_get[n], of_head);
      }
    }
    client_close(&c);
  }
}

/* ---- Accept ---- */

static void get(struct client *c, const char *path, const char *accept) {
  char headers[512];
  snprintf(headers, sizeof headers, "Accept: %s\r\n", accept);
  ask(c, "GET", path, accept ? headers : NULL, NULL);
}

TEST(what_is_liked_best_is_sent) {
  static const struct {
    const char *accept;
    const char *type;
  } cases[] = {
      {NULL, "application/json"},
      {"", "application/json"},
      {"*/*", "application/json"},
      {"application/json", "application/json"},
      {"APPLICATION/X-NDJSON", "application/x-ndjson"},
      {"application/*", "application/json"},
      {"application/x-ndjson", "application/x-ndjson"},
      {"application/x-ndjson;charset=utf-8", "application/x-ndjson"},
      {"application/json; charset=utf-8", "application/json"},
      /* Weights. */
      {"application/json;q=0.5, application/x-ndjson", "application/x-ndjson"},
      {"application/json;q=0.501, application/x-ndjson;q=0.5", "application/json"},
      {"application/x-ndjson;q=0.001", "application/x-ndjson"},
      {"application/x-ndjson;q=0.3, */*;q=0.2", "application/x-ndjson"},
      {"application/x-ndjson;q=0.1, */*;q=0.2", "application/json"},
      {"application/x-ndjson ; q=0.9 , application/json ; Q=0.8", "application/x-ndjson"},
      {"text/html, application/x-ndjson;q=0.1", "application/x-ndjson"},
      /* The closest range decides, wherever it stands and however little it weighs. */
      {"*/*, application/json;q=0", "application/x-ndjson"},
      {"application/json;q=0, application/*", "application/x-ndjson"},
      {"*/*;q=0, application/json;q=0.1", "application/json"},
      {"application/*;q=0.1, */*;q=0.9, application/x-ndjson;q=0.2", "application/x-ndjson"},
      {"application/json;q=0.9, application/json;q=0.1, application/x-ndjson;q=0.5", "application/json"},
      /* Equal weights: what was named more closely, else what was always sent. */
      {"application/x-ndjson, */*", "application/x-ndjson"},
      {"application/x-ndjson, application/json", "application/json"},
      /* What browsers and clients send. */
      {"text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8",
       "application/json"},
      {"application/json, text/plain, */*", "application/json"},
      {"text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2", "application/json"}, /* Java, up to 18 */
      {"text/html, *", "application/json"},
      {"application/json;q=.2, application/x-ndjson;q=.3", "application/x-ndjson"},
      {"application/json;q=0.2, application/x-ndjson;q=0.30000001192092896", "application/x-ndjson"},
      {"application/json;q=1.0000, application/x-ndjson;q=1.", "application/json"},
      {"text/html, application/json;q = 0.5", "application/json"},
      /* What is in quotes separates nothing. */
      {"text/html;a=\"b, c;q=0\", application/json;a=\"\\\", x/y;q=0\";q=0.1", "application/json"},
      {"application/json;a=\";q=0\"", "application/json"},
      {"application/x-ndjson;a=\"b, application/json", "application/x-ndjson"},
      /* What is malformed says nothing. */
      {"nonsense", "application/json"},
      {"application/json;q=2, application/x-ndjson;q=0.1", "application/x-ndjson"},
      {"application/json;q=., application/x-ndjson;q=0.1", "application/x-ndjson"},
      {"application/json;q=high, application/x-ndjson;q=0.1", "application/x-ndjson"},
      {"application/json;q=1.001, application/x-ndjson;q=0.1", "application/x-ndjson"},
      {"application/json;q=-1", "application/json"},
      {"application/json;q=", "application/json"},
      {"application/json;q=1.001", "application/json"},
      {",,", "application/json"},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    get(&c, ITEMS, cases[i].accept);
    if (c.status != 200) fail_msg("%s: %d", cases[i].accept, c.status);
    if (strcmp(header(&c, "Content-Type"), cases[i].type) != 0)
      fail_msg("%s: %s", cases[i].accept, header(&c, "Content-Type"));
  }
  ask(&c, "GET", ITEMS, "Accept: application/json;q=0.5\r\nAccept: application/x-ndjson\r\n", NULL);
  assert_header(&c, "Content-Type", "application/x-ndjson");
  client_close(&c);
}

TEST(what_is_not_there_is_406) {
  static const char *const accepts[] = {
      "text/html",
      "application/xml, image/*;q=0.5",
      "*/*;q=0",
      "application/*;q=0.0",
      "application/jso",
      "application/json+x",
      "application/json;q=0, application/x-ndjson;q=0.000",
      "text/application/json",
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof accepts / sizeof *accepts; i++) {
    get(&c, ITEMS, accepts[i]);
    assert_problem(&c, 406, "not_acceptable");
    json_t *problem = body_json(&c), *available = json_object_get(problem, "available");
    assert_int_equal(json_array_size(available), 3);
    assert_string_equal(json_string_value(json_array_get(available, 0)), "application/json");
    assert_string_equal(json_string_value(json_array_get(available, 1)), "application/x-ndjson");
    assert_string_equal(json_string_value(json_array_get(available, 2)), "text/csv");
    assert_non_null(strstr(json_string_value(json_object_get(problem, "detail")),
                           "application/json, application/x-ndjson"));
    json_decref(problem);
  }
  ask(&c, "HEAD", ITEMS, "Accept: text/html\r\n", NULL);
  assert_int_equal(c.status, 406);
  assert_string_equal(c.body, "");
  client_close(&c);
}

TEST(only_collections_come_line_by_line) {
  static const char *const paths[] = {"/", "/livez", "/readyz", "/v1/cluster", ITEMS "/a"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", ITEMS "/a", JSON, "{}");
  for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
    get(&c, paths[i], "application/x-ndjson");
    assert_problem(&c, 406, "not_acceptable");
    get(&c, paths[i], "application/x-ndjson, */*;q=0.1");
    assert_int_equal(c.status, 200);
    assert_header(&c, "Content-Type", "application/json");
  }
  client_close(&c);
}

TEST(errors_and_writes_ignore_it) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  get(&c, ITEMS "/none", "application/json");
  assert_problem(&c, 404, "document_not_found");
  get(&c, "/nowhere", "text/html");
  assert_problem(&c, 404, "not_found");
  ask(&c, "PUT", ITEMS "/a", JSON "Accept: text/html\r\n", "{}");
  assert_int_equal(c.status, 201);
  assert_header(&c, "Content-Type", "application/json");
  ask(&c, "POST", ITEMS, JSON "Accept: text/html\r\n", "{}");
  assert_int_equal(c.status, 201);
  ask(&c, "DELETE", ITEMS "/a", "Accept: text/html\r\n", NULL);
  assert_int_equal(c.status, 204);
  ask(&c, "OPTIONS", ITEMS, "Accept: text/html\r\n", NULL);
  assert_int_equal(c.status, 204);
  ask(&c, "PUT", ITEMS "/b", JSON "Accept: text/html\r\n", "{");
  assert_problem(&c, 400, "invalid_json");
  client_close(&c);
}

/* ---- Advice ---- */

#define MERGE "Content-Type: application/merge-patch+json\r\n"
#define LINES "Content-Type: application/x-ndjson\r\n"

static const struct {
  const char *method, *target, *headers, *body;
  int status;
  const char *words; /* in the detail */
} mistakes[] = {
    /* The advice, if it is followed, must not drop the collection. */
    {"DELETE", ITEMS "?id=ada", NULL, NULL, 400, "send DELETE to /v1/collections/items/ada"},
    {"DELETE", ITEMS "?id=a/b", NULL, NULL, 400, "/v1/collections/items/a%2Fb"},
    {"DELETE", ITEMS "?name=Ada", NULL, NULL, 400, "name is not a filter"},
    {"DELETE", ITEMS "?name:eq=Ada", NULL, NULL, 400, "a bulk delete needs limit"},
    {"DELETE", ITEMS "?dry_run=true&name:eq=Ada", NULL, NULL, 400, "a bulk delete needs limit"},
    {"DELETE", ITEMS "?prefix=a", NULL, NULL, 400, "prefix is not a filter"},
    {"DELETE", ITEMS "?recurse", NULL, NULL, 400, "recurse is not a filter"},
    {"DELETE", ITEMS "?limit=1", NULL, NULL, 400, "the request has no filter"},
    /* As other stores have conditions and times. */
    {"PUT", ITEMS "/a?cas=17", JSON, "{}", 400, "If-Match: \\\"REVISION\\\""},
    {"PUT", ITEMS "/a?rev=17", JSON, "{}", 400, "If-Match: \\\"REVISION\\\""},
    {"DELETE", ITEMS "/a?prevIndex=17", NULL, NULL, 400, "If-Match: \\\"REVISION\\\""},
    {"PUT", ITEMS "/a?prevExist=false", JSON, "{}", 400, "If-None-Match: *"},
    {"PUT", ITEMS "/a?ttl=30", JSON, "{}", 400, "expires_in=SECONDS"},
    /* Patches of another kind than they are sent as. */
    {"PATCH", ITEMS "/a", JSON, "{\"op\":\"replace\",\"path\":\"/n\",\"value\":2}", 400,
     "send [{\\\"op\\\":\\\"replace\\\""},
    {"PATCH", ITEMS "/a", JSON, "{\"path\":\"/n\",\"op\":\"remove\"}", 400, "application/merge-patch+json"},
    {"PATCH", ITEMS "/a", JSON, "{\"$set\":{\"n\":2}}", 400, "$set"},
    {"PATCH", ITEMS "/a", JSON, "{\"$inc\":{\"n\":2}}", 400, "increment"},
    {"PATCH", ITEMS "/a", JSON, "{\"$push\":{\"n\":2}}", 400, "/list/-"},
    {"PATCH", ITEMS "/a", JSON, "{\"op\":\"closed\",\"path\":\"/n\"}", 200, "\"op\":\"closed\""},
    {"PATCH", ITEMS "/a", JSON, "{\"op\":\"add\",\"path\":\"n\"}", 200, "\"path\":\"n\""},
    {"PATCH", ITEMS "/a", MERGE, "{\"$set\":2}", 200, "\"$set\":2"},
    {"PATCH", ITEMS "/a", JSON, "[{\"op\":\"replace\",\"path\":\"/n\",\"value\":7}]", 200, "\"n\":7"},
    {"PATCH", ITEMS "/a", JSON, "[]", 200, "\"id\":\"a\""},
    /* A backup's lines are no documents. */
    {"POST", ITEMS, LINES,
     "{\"coracle_backup\":1,\"revision\":7,\"documents\":0}\n{\"end\":true,\"documents\":0}\n", 400,
     "select(.collection == \\\"items\\\")"},
    {"POST", ITEMS, LINES, "\xef\xbb\xbf{ \"coracle_backup\": 3, \"revision\":7, \"documents\":1 }\r\n", 400,
     "coracle restore"},
    /* Orders. */
    {"GET", ITEMS "?n=7", NULL, NULL, 400, "n:eq="},
    {"GET", ITEMS "?sort=price:desc", NULL, NULL, 400, "Write -price in its place"},
    {"GET", ITEMS "?sort=name,price:ASC", NULL, NULL, 400, "Write price in its place"},
    {"GET", ITEMS "?sort=price%20desc", NULL, NULL, 400, "Write -price in its place"},
    {"GET", ITEMS "?sort=/price:desc", NULL, NULL, 200, ""},
    /* Places. */
    {"GET", "/items", NULL, NULL, 404, "Send GET /v1/collections/items instead"},
    {"GET", "/items/a", NULL, NULL, 404, "Send GET /v1/collections/items/a instead"},
    {"POST", "/api/items", JSON, "{}", 404, "Send POST /v1/collections/items instead"},
    {"GET", "/v1/items", NULL, NULL, 404, "Send GET /v1/collections/items instead"},
    {"GET", "/collections/items", NULL, NULL, 404, "Send GET /v1/collections/items instead"},
    {"GET", "/favicon.ico", NULL, NULL, 404, "GET / lists"},
    /* Pages, as json-server has them. */
    {"GET", ITEMS "?_page=1&_limit=1", NULL, NULL, 200, "\"id\":\"a\""},
    {"GET", ITEMS "?_page=2&_limit=1", NULL, NULL, 200, "[]"},
    {"GET", ITEMS "?_page=2", NULL, NULL, 200, "[]"},
    {"GET", ITEMS "?_limit=5&n=1", NULL, NULL, 200, "\"id\":\"a\""},
    {"GET", ITEMS "?_start=1&_limit=5", NULL, NULL, 200, "[]"},
    {"GET", ITEMS "?_page=0", NULL, NULL, 400, "1 or greater"},
    {"GET", ITEMS "?_page=1&_end=5", NULL, NULL, 400, "only one pair"},
};

TEST(each_is_told_what_works) {
  for (size_t i = 0; i < sizeof mistakes / sizeof *mistakes; i++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    ask(&c, "PUT", ITEMS "/a", JSON, "{\"n\":1}");
    ask(&c, mistakes[i].method, mistakes[i].target, mistakes[i].headers, mistakes[i].body);
    if (c.status != mistakes[i].status || strstr(c.body, mistakes[i].words) == NULL)
      fail_msg("%s %s: %d, %s", mistakes[i].method, mistakes[i].target, c.status, c.body);
    if (c.status >= 400) assert_false(c.was_proposed);
    client_close(&c);
  }
}
