/* Web pages: which Host and Origin are refused where, and what the answers tell browsers. */
#include "api_client.h"
#include "unit.h"

#define ALLOWED "https://app.example"
#define FROM(origin) "Origin: " origin "\r\n"
#define EXPOSED                                                                                              \
  "Accept-Patch, Accept-Post, Allow, Coracle-Actions, Coracle-Change, "                                      \
  "Coracle-Expires-In, Coracle-Extended, "                                                                   \
  "Coracle-Node, Coracle-Predecessor, Coracle-Protocol, "                                                    \
  "Coracle-Revision, Coracle-Revision-Before, Coracle-Role, Coracle-Staleness-Ms, "                          \
  "Coracle-Strict, Coracle-Table, Coracle-Term, "                                                            \
  "Date, ETag, Idempotency-Replayed, Link, Location, Preference-Applied, Retry-After, "                      \
  "Server, Server-Timing, "                                                                                  \
  "X-Total-Count"

/* Everything that a page could want to do, and the answer when it may. */
static const struct {
  const char *method, *target, *headers, *body;
  int status;
} requests[] = {
    {"GET", "/", "", NULL, 200},
    {"GET", "/livez", "", NULL, 200},
    {"GET", "/v1/cluster", "", NULL, 200},
    {"GET", "/openapi.json", "", NULL, 200},
    {"GET", "/v1/collections", "", NULL, 200},
    {"GET", ITEMS, "", NULL, 200},
    {"GET", ITEMS "?consistency=stale", "", NULL, 200},
    {"GET", ITEMS "/a", "", NULL, 404},
    {"HEAD", ITEMS, "", NULL, 200},
    {"PUT", ITEMS "/a", JSON, "{}", 201},
    {"POST", ITEMS, JSON, "{}", 201},
    {"DELETE", ITEMS "/a", "", NULL, 204},
    {"OPTIONS", ITEMS, "", NULL, 204},
    {"OPTIONS", "*", "", NULL, 204},
    {"TRACE", ITEMS, "", NULL, 405},
    {"GET", "/nothing", "", NULL, 404},
};
enum { REQUESTS_N = sizeof requests / sizeof *requests };

static void ask_number(struct client *c, size_t i, const char *more) {
  char headers[512];
  snprintf(headers, sizeof headers, "%s%s", requests[i].headers, more);
  ask(c, requests[i].method, requests[i].target, headers, requests[i].body);
}

/* HEAD has no body to look at. */
static void assert_refused(struct client *c, size_t i, const char *code) {
  assert_int_equal(c->status, 403);
  assert_false(c->was_proposed || c->was_read);
  if (strcmp(requests[i].method, "HEAD") != 0) assert_problem(c, 403, code);
}

static void open_at(struct client *c, bool loopback, const char *cors_origins) {
  client_open_with(c, LEADER,
                   (struct api_options){.loopback = loopback,
                                        .http = {.family = ADDRESS_IP4, .ip = {192, 0, 2, 7}, .port = 8001},
                                        .cors_origins = cors_origins});
}

/* ---- Host ---- */

/* A page at http://evil.example:8001, a name that was made to be 127.0.0.1 once the page was there, asks "its
 * own" server. */
TEST(a_loopback_port_knows_its_names) {
  static const char *const own[] = {
      "localhost",  "localhost:8001", "LocalHost:1",    "a.localhost:8001",
      "127.0.0.1",  "127.0.0.1:8001", "127.255.0.9:80", "[::1]",
      "[::1]:8001", "[0:0::1]:8001",  "192.0.2.7:8001", "192.0.2.7",
  };
  static const char *const others[] = {
      "evil.example",
      "evil.example:8001",
      "localhost.evil.example",
      "notlocalhost",
      ".localhost.example",
      "192.0.2.8:8001",
      "10.0.0.1",
      "[::2]:8001",
      "127.0.0.1.evil.example",
      "127.0.0.256:8001",
      "0.0.0.0:8001",
      "[::]",
      "127.1",
      "",
  };
  struct client c;
  open_at(&c, true, NULL);
  for (size_t i = 0; i < sizeof own / sizeof *own; i++) {
    c.host = own[i];
    ask(&c, "GET", "/v1/collections", NULL, NULL);
    if (c.status != 200) fail_msg("%s is refused", own[i]);
  }
  for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
    c.host = others[i];
    for (size_t r = 0; r < REQUESTS_N; r++) {
      ask_number(&c, r, "");
      assert_refused(&c, r, "host_not_allowed");
    }
  }
  c.host = NULL;
  ask(&c, "GET", "http://evil.example/v1/collections", NULL, NULL);
  assert_problem(&c, 403, "host_not_allowed");
  ask(&c, "GET", "http://localhost/v1/collections", NULL, NULL);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

/* The one that it was started with: --advertise db.example. */
TEST(a_loopback_port_knows_the_name_it_was_given) {
  struct client c;
  client_open_with(&c, LEADER,
                   (struct api_options){.loopback = true,
                                        .http = {.family = ADDRESS_IP4, .ip = {127, 0, 0, 1}, .port = 8001},
                                        .host = "db.example"});
  c.host = "DB.example:8001";
  ask(&c, "GET", "/v1/collections", NULL, NULL);
  assert_int_equal(c.status, 200);
  c.host = "a.db.example:8001";
  ask(&c, "GET", "/v1/collections", NULL, NULL);
  assert_problem(&c, 403, "host_not_allowed");
  client_close(&c);
}

static void assert_host(struct client *c, const char *host, bool is_known) {
  c->host = host;
  ask(c, "GET", "/v1/collections", NULL, NULL);
  if (c->status != (is_known ? 200 : 403)) fail_msg("%s gets %d", host, c->status);
}

TEST(any_other_port_knows_the_names_that_no_stranger_can_have) {
  static const char *const known[] = {"10.0.0.1",        "[2001:db8::1]:8001",      "db1:8001",
                                      "a.localhost",     "host.docker.INTERNAL:80", "c.shop.svc.cluster.local.",
                                      "own.example:8001", "DB.example.org:8001",     "db.example.org.",
                                      "example.net",     "a.b.example.net"};
  static const char *const others[] = {"evil.example",     "ai.",           "10.0.0.1.evil.example",
                                       "internal.example", "a.notinternal", "a.local",
                                       "a.db.example.org", "example.org",   "notexample.net",
                                       ""};
  struct client c;
  client_open_with(&c, LEADER,
                   (struct api_options){.host = "own.example", .allowed_hosts = "db.example.org,.example.net"});
  for (size_t i = 0; i < sizeof known / sizeof *known; i++) assert_host(&c, known[i], true);
  for (size_t i = 0; i < sizeof others / sizeof *others; i++) assert_host(&c, others[i], false);
  client_close(&c);

  client_open_with(&c, LEADER, (struct api_options){.loopback = true, .allowed_hosts = "db.example.org"});
  assert_host(&c, "db.example.org", true);
  assert_host(&c, "localhost.", true);
  assert_host(&c, "db1", false);
  client_close(&c);
}

TEST(an_unknown_name_gets_only_what_needs_no_right) {
  static const char *const exempt[] = {"/livez", "/readyz", "/client.js", "/openapi.json"};
  for (enum client_view view = LEADER; view <= FOLLOWER; view++) {
    struct client c;
    client_open(&c, view, API_FORWARD_WRITES);
    c.host = "evil.example:8001";
    for (size_t i = 0; i < sizeof exempt / sizeof *exempt; i++) {
      ask(&c, "GET", exempt[i], NULL, NULL);
      assert_int_equal(c.status, 200);
    }
    ask(&c, "GET", "/", "Accept: text/html\r\n", NULL);
    assert_int_equal(c.status, 200);

    ask(&c, "GET", "/v1/cluster", NULL, NULL);
    assert_problem(&c, 403, "host_not_allowed");
    assert_non_null(strstr(c.body, "--allowed-hosts evil.example."));
    /* The leader would take a token that it does not know for none. */
    ask(&c, "PUT", ITEMS "/a", JSON "Authorization: Bearer made-up\r\n", "{}");
    assert_problem(&c, 403, "host_not_allowed");

    c.is_encrypted = true; /* a browser has checked the certificate against that name */
    ask(&c, "GET", "/v1/cluster", NULL, NULL);
    assert_int_equal(c.status, 200);
    client_close(&c);
  }
}

TEST(allowed_hosts_are_names_or_domains) {
  static const char *const wrong[] = {"", "*", ".", "..a", "a.", "a,,b", "a,", "*.a", "a:80", "http://a", "a, b"};
  assert_null(api_hosts_validate("db.example.org,.example.net"));
  for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) assert_non_null(api_hosts_validate(wrong[i]));
}

/* ---- Origin ---- */

TEST(pages_of_others_are_refused_whatever_they_ask) {
  static const char *const foreign[] = {
      FROM("http://evil.example"),
      FROM("null"),
      FROM("http://127.0.0.1:8005"),
      FROM("https://127.0.0.1:8001"),
      FROM("http://127.0.0.1"),
      FROM("http://localhost:8001"),
      FROM("http://127.0.0.1:8001/"),
      FROM(""),
      FROM("http://127.0.0.1:8001.evil.example"),
      FROM("127.0.0.1:8001"),
      FROM("http://"),
      FROM("http://a@127.0.0.1:8001"),
      FROM("http://127.0.0.1:8001 http://evil.example"),
  };
  for (int loopback = 0; loopback < 2; loopback++) {
    struct client c;
    open_at(&c, loopback, NULL);
    for (size_t f = 0; f < sizeof foreign / sizeof *foreign; f++) {
      for (size_t i = 0; i < REQUESTS_N; i++) {
        ask_number(&c, i, foreign[f]);
        assert_refused(&c, i, "origin_not_allowed");
        assert_header(&c, "Access-Control-Allow-Origin", NULL);
      }
    }
    client_close(&c);
  }
}

TEST(a_page_of_its_own_is_served) {
  static const struct {
    const char *host, *origin;
  } rows[] = {
      {"127.0.0.1:8001", FROM("http://127.0.0.1:8001")}, {"localhost:8001", FROM("http://LOCALHOST:8001")},
      {"localhost", FROM("http://localhost")},           {"localhost:80", FROM("http://localhost")},
      {"localhost", FROM("http://localhost:80")},        {"[::1]:8001", FROM("http://[::1]:8001")},
  };
  struct client c;
  open_at(&c, true, NULL);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    c.host = rows[i].host;
    ask(&c, "GET", ITEMS, rows[i].origin, NULL);
    if (c.status != 200) fail_msg("%s at %s is refused", rows[i].origin, rows[i].host);
    assert_header(&c, "Access-Control-Allow-Origin", NULL);
    assert_header(&c, "Vary", NULL);
  }
  client_close(&c);
}

/* Over HTTPS, or where a proxy sends another Host. Scripts cannot set the header. */
TEST(a_browser_says_that_the_page_is_its_own) {
  struct client c;
  open_at(&c, true, NULL);
  c.host = "localhost:8001";
  ask(&c, "PUT", ITEMS "/a", JSON FROM(ALLOWED) "Sec-Fetch-Site: same-origin\r\n", "{}");
  assert_int_equal(c.status, 201);
  assert_header(&c, "Access-Control-Allow-Origin", NULL);
  ask(&c, "PUT", ITEMS "/a", JSON FROM(ALLOWED) "Sec-Fetch-Site: same-site\r\n", "{}");
  assert_problem(&c, 403, "origin_not_allowed");
  c.host = "evil.example"; /* whose name leads here */
  ask(&c, "PUT", ITEMS "/a", JSON FROM("http://evil.example") "Sec-Fetch-Site: same-origin\r\n", "{}");
  assert_problem(&c, 403, "host_not_allowed");
  client_close(&c);
}

/* The page of one node goes on with the others when that one has gone. */
TEST(a_page_of_another_member_may_do_all) {
  static const char *const members[] = {
      "http://127.0.0.1:8002", "http://localhost:8002", "http://LOCALHOST:8002", "http://a.localhost:8002",
      "http://[::1]:8003",     "http://db.example",     "http://192.0.2.9"};
  static const char *const others[] = {
      "http://127.0.0.1:8004", "http://127.0.0.2:8002", "http://localhost:8080", "https://localhost:8002",
      "http://192.0.2.9:8002", "http://a.db.example",   "http://localhost",      "http://localhost:80"};
  char headers[256];
  struct client c;
  open_at(&c, true, NULL);
  c.members[1].address = (struct address){.family = ADDRESS_IP4, .ip = {127, 0, 0, 1}, .port = 8002};
  c.members[0].http = "db.example:80";
  c.members[0].address = (struct address){.family = ADDRESS_IP4, .ip = {192, 0, 2, 9}, .port = 80};
  for (size_t m = 0; m < sizeof members / sizeof *members; m++) {
    for (size_t i = 0; i < REQUESTS_N; i++) {
      snprintf(headers, sizeof headers, "Origin: %s\r\n", members[m]);
      ask_number(&c, i, headers);
      if (c.status != requests[i].status && c.status != 200) fail_msg("%s: %d", members[m], c.status);
      assert_header(&c, "Access-Control-Allow-Origin", members[m]);
      assert_header(&c, "Access-Control-Expose-Headers", EXPOSED);
      assert_header(&c, "Vary", "Origin");
    }
  }
  for (size_t o = 0; o < sizeof others / sizeof *others; o++) {
    for (size_t i = 0; i < REQUESTS_N; i++) {
      snprintf(headers, sizeof headers, "Origin: %s\r\n", others[o]);
      ask_number(&c, i, headers);
      if (c.status != 403) fail_msg("%s may %s", others[o], requests[i].method);
      assert_refused(&c, i, "origin_not_allowed");
      assert_header(&c, "Access-Control-Allow-Origin", NULL);
    }
  }
  /* What was a member's is nobody's once that has been removed. */
  c.view.members_n = 1;
  ask(&c, "GET", ITEMS, FROM("http://127.0.0.1:8002"), NULL);
  assert_problem(&c, 403, "origin_not_allowed");
  client_close(&c);
}

/* A browser that follows a redirect from there would be refused by the leader. */
TEST(what_a_members_page_writes_is_not_redirected) {
  struct client c;
  client_open(&c, FOLLOWER, API_REDIRECT);
  ask(&c, "PUT", ITEMS "/a", JSON FROM("http://127.0.0.1:8002"), "{}");
  assert_int_equal(c.action, API_FORWARD);
  ask(&c, "PUT", ITEMS "/a", JSON FROM("http://127.0.0.1:8001"),
      "{}"); /* its own: the first step is no foreign one */
  assert_int_equal(c.status, 307);
  client_close(&c);
}

TEST(two_origins_are_none) {
  static const char *const headers[] = {FROM(ALLOWED) FROM(ALLOWED),
                                        FROM("http://127.0.0.1:8001") FROM("null"), FROM("") FROM("")};
  static const char *const options[] = {NULL, ALLOWED, "*"};
  for (size_t o = 0; o < 3; o++) {
    struct client c;
    open_at(&c, true, options[o]);
    for (size_t h = 0; h < 3; h++) {
      ask(&c, "GET", ITEMS, headers[h], NULL);
      assert_problem(&c, 400, "malformed_request");
      assert_header(&c, "Access-Control-Allow-Origin", o == 2 ? "*" : NULL);
    }
    client_close(&c);
  }
}

/* The leader of this node, and a follower that sends a write on, come as they are. */
TEST(another_node_is_no_page) {
#define UPGRADE FROM("http://evil.example") "Connection: Upgrade\r\nUpgrade: " REPLICATION_PROTOCOL "\r\n"
  struct client c;
  open_at(&c, true, NULL);
  c.host = "evil.example";
  ask(&c, "GET", "/v1/replication", UPGRADE "Authorization: Bearer " TOKEN "\r\n", NULL);
  assert_int_equal(c.status, 101);
  ask(&c, "GET", "/v1/replication", UPGRADE "Authorization: Bearer " LEADER_TOKEN "\r\n", NULL);
  assert_problem(&c, 403, "host_not_allowed");

  ask(&c, "PUT", ITEMS "/a", JSON FROM("http://evil.example") "Authorization: Bearer " TOKEN "\r\n", "{}");
  assert_problem(&c, 403, "host_not_allowed");
  c.by_follower = true;
  ask(&c, "PUT", ITEMS "/a", JSON FROM("http://evil.example") FORWARDED, "{}");
  assert_int_equal(c.status, 201);
  client_close(&c);
}

/* ---- The log ---- */

static void assert_warned(struct client *c, const char *host, const char *from, const char *words) {
  c->host = host;
  ask(c, "GET", ITEMS, from, NULL);
  assert_int_equal(c->status, 403);
  if (words == NULL && c->call.warning != NULL) fail_msg("%s warns: %s", from, c->call.warning);
  if (words == NULL) return;
  if (c->call.warning == NULL) fail_msg("%s%s warns of nothing", host ? host : "", from);
  if (strstr(c->call.warning, words) == NULL) fail_msg("%s: %s", words, c->call.warning);
}

/* Browsers hide the answer, so the node's log tells, once for each page, how it is let in. */
TEST(a_refused_page_is_warned_of_once) {
  struct client c;
  open_at(&c, true, NULL);
  assert_warned(&c, NULL, FROM(ALLOWED),
                " of " ALLOWED
                " was refused: to allow this origin (CORS), start each node with --cors-origin " ALLOWED);
  assert_warned(&c, NULL, FROM(ALLOWED), NULL);
  assert_warned(&c, NULL, FROM("http://[::1]:3000"), "--cors-origin 'http://[::1]:3000'");
  assert_warned(&c, NULL, FROM("null"), "--cors-origin '*'");
  assert_warned(&c, "db.example:8001", "", "the Host header db.example was refused");
  assert_warned(&c, "db.example", FROM(ALLOWED), NULL);
  assert_warned(&c, NULL, FROM(ALLOWED), NULL);
  /* No browser sends these. */
  assert_warned(&c, NULL, FROM("https://a\xff.example"), NULL);
  assert_warned(&c, NULL, FROM("https://a b"), NULL);
  assert_warned(&c, NULL, FROM("app.example"), NULL);
  assert_warned(&c, NULL, FROM(""), NULL);
  ask(&c, "GET", ITEMS, NULL, NULL);
  assert_null(c.call.warning);
  client_close(&c);
  open_at(&c, true, "https://other.example");
  assert_warned(&c, NULL, FROM(ALLOWED),
                " of " ALLOWED " was refused: to allow this origin (CORS), add it to --cors-origin");
  client_close(&c);
}

static size_t warnings_of_many(struct client *c, int from, int to) {
  size_t n = 0;
  char headers[64];
  for (int i = from; i < to; i++) {
    snprintf(headers, sizeof headers, "Origin: http://%d.example\r\n", i);
    ask(c, "GET", ITEMS, headers, NULL);
    if (c->call.warning != NULL) n++;
  }
  return n;
}

TEST(many_refused_pages_do_not_fill_the_log) {
  struct client c;
  open_at(&c, true, NULL);
  assert_int_equal(warnings_of_many(&c, 0, 1000), 16);
  c.view.now_ms += 3600 * 1000 - 1;
  assert_int_equal(warnings_of_many(&c, 0, 1000), 0);
  c.view.now_ms++;
  assert_int_equal(warnings_of_many(&c, 1000, 2000), 16);
  client_close(&c);
}

/* ---- CORS ---- */

/* Answers at once and answers that were waited for, refusals too: a page that may not read a 404 sees a
 * network error. */
TEST(every_answer_tells_who_may_read_it) {
  static const char *const foreign[] = {FROM("http://evil.example"), FROM(ALLOWED ".evil.example"),
                                        FROM(ALLOWED ":80"),         FROM("https://app.exampl"),
                                        FROM("http://app.example"),  FROM("null")};
  for (enum client_view view = LEADER; view <= LEADERLESS; view++) {
    struct client c;
    client_open_with(&c, view,
                     (struct api_options){.loopback = true, .cors_origins = "http://x.example," ALLOWED});
    for (size_t i = 0; i < REQUESTS_N; i++) {
      ask_number(&c, i, FROM(ALLOWED));
      if (view == LEADER) assert_int_equal(c.status, requests[i].status);
      assert_int_not_equal(c.status, 403);
      assert_header(&c, "Access-Control-Allow-Origin", ALLOWED);
      assert_header(&c, "Access-Control-Expose-Headers", EXPOSED);
      assert_header(&c, "Access-Control-Allow-Credentials", NULL);
      assert_header(&c, "Vary", "Origin");
      ask_number(&c, i, "");
      assert_int_not_equal(c.status, 403);
      assert_header(&c, "Access-Control-Allow-Origin", NULL);
      assert_header(&c, "Vary", "Origin");
      for (size_t f = 0; f < sizeof foreign / sizeof *foreign; f++) {
        ask_number(&c, i, foreign[f]);
        assert_refused(&c, i, "origin_not_allowed");
        assert_header(&c, "Access-Control-Allow-Origin", NULL);
        assert_header(&c, "Vary", "Origin");
      }
    }
    client_close(&c);
  }
}

TEST(a_star_lets_everybody_in) {
  static const char *const origins[] = {FROM("http://evil.example"), FROM("null"), ""};
  struct client c;
  open_at(&c, true, "*");
  for (size_t o = 0; o < 3; o++) {
    for (size_t i = 0; i < REQUESTS_N; i++) {
      ask_number(&c, i, origins[o]);
      assert_int_not_equal(c.status, 403);
      assert_header(&c, "Access-Control-Allow-Origin", "*");
      assert_header(&c, "Vary", NULL);
    }
  }
  c.host = "evil.example"; /* under its own name the page would have it all */
  ask(&c, "GET", ITEMS, FROM("http://evil.example"), NULL);
  assert_problem(&c, 403, "host_not_allowed");
  client_close(&c);
}

TEST(a_preflight_is_told_what_may_be_sent) {
#define PREFLIGHT                                                                                            \
  FROM(ALLOWED) "Access-Control-Request-Method: PUT\r\nAccess-Control-Request-Headers: if-match\r\n"
  struct client c;
  open_at(&c, true, ALLOWED);
  ask(&c, "OPTIONS", "/v1/cluster", PREFLIGHT, NULL);
  assert_int_equal(c.status, 204);
  assert_header(&c, "Access-Control-Allow-Origin", ALLOWED);
  assert_header(&c, "Access-Control-Allow-Methods", "GET, HEAD, OPTIONS");
  assert_header(&c, "Allow", "GET, HEAD, OPTIONS");
  assert_header(
      &c, "Access-Control-Allow-Headers",
      "Accept, Authorization, Content-Type, Idempotency-Key, If-Match, If-None-Match, Last-Event-ID, Prefer");
  assert_header(&c, "Access-Control-Max-Age", "7200");
  ask(&c, "OPTIONS", ITEMS "/a",
      FROM(ALLOWED) "Access-Control-Request-Method: PUT\r\nAccess-Control-Request-Headers: "
                    "authorization,x-requested-with , traceparent,no token, prefer,\r\n",
      NULL);
  assert_header(
      &c, "Access-Control-Allow-Headers",
      "Accept, Authorization, Content-Type, Idempotency-Key, If-Match, If-None-Match, Last-Event-ID, Prefer, "
      "x-requested-with, traceparent");
  ask(&c, "OPTIONS", ITEMS "/a", PREFLIGHT, NULL);
  assert_non_null(strstr(header(&c, "Access-Control-Allow-Methods"), "PUT"));
  /* Not without being asked, and not for others. */
  ask(&c, "OPTIONS", ITEMS "/a", FROM(ALLOWED), NULL);
  assert_int_equal(c.status, 204);
  assert_header(&c, "Access-Control-Allow-Methods", NULL);
  ask(&c, "OPTIONS", ITEMS "/a", "Access-Control-Request-Method: PUT\r\n", NULL);
  assert_int_equal(c.status, 204);
  assert_header(&c, "Access-Control-Allow-Methods", NULL);
  ask(&c, "OPTIONS", ITEMS "/a", FROM("http://evil.example") "Access-Control-Request-Method: PUT\r\n", NULL);
  assert_problem(&c, 403, "origin_not_allowed");
  assert_header(&c, "Access-Control-Allow-Methods", NULL);
  client_close(&c);
}

TEST(what_is_no_request_tells_it_too) {
  static const struct http_error error = {413, "document_too_large", "The body is too large; split it."};
  struct http_request head = {0};
  struct client c;
  http_request_add_header(&head, (struct http_field){slice_of("origin"), slice_of(ALLOWED)});
  open_at(&c, true, ALLOWED);
  api_reject_malformed(c.api, &c.view, &head, &error, &c.answer);
  read_answer(&c);
  assert_problem(&c, 413, "document_too_large");
  assert_header(&c, "Access-Control-Allow-Origin", ALLOWED);
  c.answer.n = 0;
  head.headers_n = 0;
  api_reject_malformed(c.api, &c.view, &head, &error, &c.answer);
  read_answer(&c);
  assert_header(&c, "Access-Control-Allow-Origin", NULL);
  assert_header(&c, "Vary", "Origin");
  client_close(&c);
}

/* The node that the page has asked says who may read the answer, and says it once. */
TEST(a_forwarded_write_is_judged_where_it_came) {
  struct client c;
  struct bytes forwarded = {0};
  client_open_with(&c, FOLLOWER,
                   (struct api_options){.follower_writes = API_FORWARD_WRITES, .cors_origins = ALLOWED});
  ask(&c, "PUT", ITEMS "/a", JSON FROM("http://evil.example"), "{}");
  assert_problem(&c, 403, "origin_not_allowed");
  ask(&c, "PUT", ITEMS "/a", JSON FROM(ALLOWED), "{}");
  assert_int_equal(c.action, API_FORWARD);
  api_write_forwarded_request(c.api, &c.view, &c.call, &c.request, &forwarded);
  bytes_append(&forwarded, "", 1);
  assert_null(strstr((char *)forwarded.data, "Origin"));
  struct slice head = slice_of("ETag: \"17\"\r\nVary: Origin\r\nAccess-Control-Allow-Origin: *\r\n"
                               "access-control-expose-headers: ETag\r\n");
  api_relay_leader_response(c.api, &c.call, 0, 200, head, slice_of("{}"), &c.answer);
  read_answer(&c);
  assert_header(&c, "ETag", "\"17\"");
  assert_header(&c, "Access-Control-Allow-Origin", ALLOWED);
  assert_header(&c, "Access-Control-Expose-Headers", EXPOSED);
  char *first = strstr((char *)c.answer.data, "Access-Control-Allow-Origin");
  assert_null(strstr(first + 1, "Access-Control-Allow-Origin"));
  assert_null(strstr((char *)c.answer.data, "access-control"));
  bytes_close(&forwarded);
  client_close(&c);
}

/* ---- The option ---- */

TEST(origins_are_taken_as_browsers_send_them) {
  static const struct {
    const char *option, *sent;
  } rows[] = {
      {"HTTPS://App.Example:443", "https://app.example"},
      {"http://app.example:80", "http://app.example"},
      {"https://app.example:80", "https://app.example:80"},
      {"http://[::1]:3000", "http://[::1]:3000"},
      {"http://localhost:3000", "http://localhost:3000"},
      {"chrome-extension://abcdefghijklmnop", "chrome-extension://abcdefghijklmnop"},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    char headers[128];
    struct client c;
    assert_null(api_origins_validate(rows[i].option));
    open_at(&c, true, rows[i].option);
    snprintf(headers, sizeof headers, "Origin: %s\r\n", rows[i].sent);
    ask(&c, "GET", ITEMS, headers, NULL);
    assert_int_equal(c.status, 200);
    assert_header(&c, "Access-Control-Allow-Origin", rows[i].sent);
    client_close(&c);
  }
}

TEST(a_list_of_origins_is_checked) {
  static const char *const good[] = {"*", "http://a.example", "http://a.example,https://b.example:8443",
                                     "http://a_b.example"};
  static const char *const bad[] = {
      "",
      "a.example",
      "http:/a.example",
      "http://",
      "http://:80",
      "://a.example",
      "1http://a.example",
      "http://a.example/",
      "http://a.example/path",
      "http://a.example?x",
      "http://a.example:0",
      "http://a.example:65536",
      "http://a.example:",
      "http://a.example:x",
      "http://u@a.example",
      "http://a.example,",
      ",http://a.example",
      "http://a.example,,http://b.example",
      "http://a.example, http://b.example",
      "http://a.example,*",
      "*,*",
      "null",
      "http://*.example",
      "http://\xc3\xbc.example",
      "http://a.example\r\nX: y",
      "http://[::1",
      "http://::1",
  };
  for (size_t i = 0; i < sizeof good / sizeof *good; i++) assert_null(api_origins_validate(good[i]));
  for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
    if (api_origins_validate(bad[i]) == NULL) fail_msg("'%s' is taken", bad[i]);
}
