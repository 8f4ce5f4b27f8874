/* Goal: a node with a certificate answers other hosts by https alone, but for probes and nodes, and says what
 * to do instead; and every URL of a node begins as its clients reach that node. */
#include "api_client.h"
#include "unit.h"

#define BROWSER "Accept: text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8\r\n"
#define JAVA "Accept: text/html, image/gif, image/jpeg, *; q=.2, */*; q=.2\r\n"
#define BEARER(token) "Authorization: Bearer " token "\r\n"
#define UPGRADE "Connection: Upgrade\r\nUpgrade: coracle-replication/1\r\n"

static void open_with_tls(struct client *c, enum client_view which, enum api_follower_writes writes) {
  client_open_with(c, which,
                   (struct api_options){.has_tls = true,
                                        .follower_writes = writes,
                                        .http = {.family = ADDRESS_IP4, .ip = {192, 0, 2, 7}, .port = 8001}});
  c->host = "192.0.2.7:8001";
  c->members[0].has_tls = true;
  c->is_far = true;
}

static char *detail_of(struct client *c, char *text, size_t n) {
  json_t *problem = body_json(c);
  snprintf(text, n, "%s", json_string_value(json_object_get(problem, "detail")));
  json_decref(problem);
  return text;
}

/* ---- Plain requests ---- */

static const struct {
  const char *method, *target, *headers, *body;
} requests[] = {
    {"GET", "/", "", NULL},
    {"GET", "/", JAVA, NULL},
    {"GET", ITEMS, "", NULL},
    {"GET", "/v1/cluster", "", NULL},
    {"GET", "/metrics", "", NULL},
    {"GET", "/openapi.json", "", NULL},
    {"PUT", ITEMS "/a", JSON, "{}"},
    {"PUT", ITEMS "/a", JSON BROWSER, "{}"},
    {"POST", ITEMS, "Content-Type: application/x-ndjson\r\n", "{}\n{}\n"},
    {"DELETE", ITEMS "?drop=true", "", NULL},
    {"GET", ITEMS, BEARER(LEADER_TOKEN), NULL},
};
enum { REQUESTS_N = sizeof requests / sizeof *requests };

static void ask_number(struct client *c, size_t i) {
  ask(c, requests[i].method, requests[i].target, requests[i].headers, requests[i].body);
}

TEST(other_hosts_have_to_encrypt) {
  struct client c;
  open_with_tls(&c, LEADER, API_AUTO);
  for (size_t i = 0; i < REQUESTS_N; i++) {
    char detail[512], url[128];
    ask_number(&c, i);
    assert_problem(&c, 403, "https_required");
    assert_false(c.was_proposed || c.was_read);
    assert_header(&c, "Location", NULL);
    assert_header(&c, "Strict-Transport-Security", NULL); /* it would count for all ports of the host */
    snprintf(url, sizeof url, "Send the request to https://192.0.2.7:8001%.*s.",
             (int)strcspn(requests[i].target, "?"), requests[i].target);
    assert_non_null(strstr(detail_of(&c, detail, sizeof detail), url));
  }
  for (size_t i = 0; i < 2 * REQUESTS_N; i++) {
    c.is_encrypted = i % 2 == 0;
    c.is_far = i % 2 == 0;
    ask_number(&c, i / 2);
    if (c.status >= 300 && c.status != 401) fail_msg("%zu: %s", i, c.body);
  }
  client_close(&c);
}

/* Without a certificate nothing changes. */
TEST(a_node_without_tls_takes_all) {
  struct client c;
  client_open(&c, LEADER, API_AUTO);
  c.is_far = true;
  for (size_t i = 0; i < REQUESTS_N; i++) {
    ask_number(&c, i);
    if (c.status >= 300) fail_msg("%zu: %s", i, c.body);
  }
  client_close(&c);
}

TEST(probes_and_nodes_need_no_tls) {
  static const struct {
    const char *method, *target, *headers;
    int status;
  } rows[] = {
      {"GET", "/livez", "", 200},
      {"HEAD", "/livez", "", 200},
      {"GET", "/readyz", "", 200},
      {"GET", "/readyz?consistency=stale", "", 200},
      {"GET", "/v1/replication", UPGRADE BEARER(TOKEN), 101},
      {"GET", "/v1/replication", UPGRADE BEARER(LEADER_TOKEN), 403}, /* it has to learn the new token */
      {"GET", "/v1/cluster", BEARER(TOKEN), 200},                    /* a follower whose folder is gone */
  };
  struct client c;
  open_with_tls(&c, LEADER, API_AUTO);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    ask(&c, rows[i].method, rows[i].target, rows[i].headers, NULL);
    if (c.status != rows[i].status) fail_msg("%s: %s", rows[i].target, (char *)c.answer.data);
    if (c.status == 403) assert_problem(&c, 403, "token_wrong");
  }
  c.by_follower = true;
  ask(&c, "PUT", ITEMS "/a", JSON FORWARDED, "{}");
  assert_int_equal(c.status, 201);
  client_close(&c);
}

TEST(browsers_are_sent_on) {
  static const struct {
    const char *method, *target, *headers;
    int status;
  } rows[] = {
      {"GET", "/", BROWSER, 307},
      {"HEAD", "/", BROWSER, 307},
      {"GET", "/", "Accept: text/html\r\n", 307},
      {"GET", ITEMS "?limit=1&after=%2f", BROWSER, 307},
      {"GET", "/page/main.js", "Accept: */*\r\n", 307},
      {"GET", "/", JAVA, 403},
      {"POST", ITEMS, JSON BROWSER, 403},
      /* Its browser is there already: a proxy speaks to this node in plain HTTP. */
      {"GET", "/", BROWSER "X-Forwarded-For: 192.0.2.1\r\n", 403},
      {"GET", "/", BROWSER "Via: 1.1 proxy\r\n", 403},
  };
  struct client c;
  open_with_tls(&c, FOLLOWER, API_AUTO);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    char location[128];
    ask(&c, rows[i].method, rows[i].target, rows[i].headers, NULL);
    if (c.status != rows[i].status) fail_msg("%zu: %s", i, (char *)c.answer.data);
    if (strcmp(rows[i].method, "HEAD") != 0) assert_problem(&c, rows[i].status, "https_required");
    snprintf(location, sizeof location, "https://192.0.2.7:8001%s", rows[i].target);
    assert_header(&c, "Location", c.status == 307 ? location : NULL);
  }
  assert_non_null(strstr(c.body, "A proxy on another host"));
  client_close(&c);
}

/* Everybody on the way could read it. */
TEST(a_token_in_the_clear_is_to_be_replaced) {
  char token[64], headers[128];
  struct client c;
  open_with_tls(&c, LEADER, API_AUTO);
  c.is_far = false;
  ask(&c, "POST", "/v1/tokens", JSON, "{\"name\":\"shop\",\"may\":\"write\"}");
  json_t *made = body_json(&c);
  snprintf(token, sizeof token, "%s", json_string_value(json_object_get(made, "token")));
  json_decref(made);
  c.is_far = true;
  snprintf(headers, sizeof headers, "Authorization: Bearer %s\r\n", token);
  ask(&c, "GET", ITEMS, headers, NULL);
  assert_problem(&c, 403, "https_required");
  assert_non_null(strstr(c.body, "The token was sent unencrypted"));
  assert_string_equal(
      c.call.warning,
      "the token shop came unencrypted from another host and may have leaked: replace the token "
      "('coracle token renew shop')");
  assert_null(strstr((char *)c.answer.data, token));

  ask(&c, "GET", ITEMS, BEARER("a-token-that-nobody-knows-0123456789"), NULL);
  assert_non_null(strstr(c.body, "The token was sent unencrypted"));
  assert_null(c.call.warning);
  /* A proof is good for one request, and tells nothing. */
  ask(&c, "GET", ITEMS, "Authorization: Coracle-Secret a:b\r\n", NULL);
  assert_problem(&c, 403, "https_required");
  assert_null(strstr(c.body, "token"));
  client_close(&c);
}

/* ---- URLs ---- */

TEST(urls_begin_as_the_member_is_reached) {
  struct client c;
  char detail[512];
  open_with_tls(&c, FOLLOWER, API_REJECT);
  c.is_encrypted = true;
  c.members[1].has_tls = c.members[2].has_tls = true;
  c.members[0].has_tls = false;
  ask(&c, "GET", "/v1/cluster", NULL, NULL);
  assert_non_null(strstr(c.body, "\"leader\":{\"id\":\"000000000000000b\",\"name\":\"b\","
                                 "\"http\":\"https://127.0.0.1:8002\"}"));
  assert_non_null(strstr(c.body, "\"http\":\"http://127.0.0.1:8001\""));
  assert_non_null(strstr(c.body, "\"http\":\"https://[::1]:8003\""));
  ask(&c, "GET", "/", BROWSER, NULL);
  assert_non_null(strstr(header(&c, "Content-Security-Policy"),
                         " 'self' http://127.0.0.1:8001 https://127.0.0.1:8002 https://*:8003"));
  ask(&c, "PUT", ITEMS "/a", JSON, "{}");
  assert_non_null(strstr(detail_of(&c, detail, sizeof detail), "the leader at https://127.0.0.1:8002."));
  client_close(&c);

  open_with_tls(&c, LEADER, API_AUTO);
  c.is_encrypted = true;
  ask(&c, "POST", ITEMS, "Content-Type: text/plain\r\n", "{}");
  assert_non_null(strstr(detail_of(&c, detail, sizeof detail), " https://192.0.2.7:8001" ITEMS));
  c.is_encrypted = c.is_far = false;
  ask(&c, "POST", ITEMS, "Content-Type: text/plain\r\n", "{}");
  assert_non_null(strstr(detail_of(&c, detail, sizeof detail), " http://192.0.2.7:8001" ITEMS));
  c.by_follower = true; /* it has written the leader's address into Host */
  ask(&c, "POST", ITEMS, "Content-Type: text/plain\r\n" FORWARDED, "{}");
  assert_non_null(strstr(detail_of(&c, detail, sizeof detail), " https://192.0.2.7:8001" ITEMS));
  client_close(&c);
}

/* A client that encrypts is not to repeat in the clear what it has sent, and one that does not may have no
 * authority to check the leader's certificate with. What is not redirected is passed on. */
TEST(clients_are_redirected_to_the_like) {
  for (int i = 0; i < 4; i++) {
    const bool is_encrypted = i % 2 != 0, leader_has_tls = i / 2 != 0;
    struct client c;
    open_with_tls(&c, FOLLOWER, API_AUTO);
    c.is_far = c.is_encrypted = is_encrypted;
    c.members[1].has_tls = leader_has_tls;
    ask(&c, "PUT", ITEMS "/a", JSON, "{}");
    assert_int_equal(c.action, is_encrypted == leader_has_tls ? API_RESPONDED : API_FORWARD);
    if (c.action == API_RESPONDED)
      assert_header(&c, "Location",
                    leader_has_tls ? "https://127.0.0.1:8002" ITEMS "/a"
                                   : "http://127.0.0.1:8002" ITEMS "/a");
    client_close(&c);
  }
}

/* https has a port of its own that URLs leave out. */
TEST(the_port_of_https_need_not_be_named) {
  struct client c;
  client_open_with(&c, FOLLOWER,
                   (struct api_options){.has_tls = true,
                                        .follower_writes = API_AUTO,
                                        .http = {.family = ADDRESS_IP4, .ip = {192, 0, 2, 7}, .port = 443}});
  c.host = "192.0.2.7";
  c.is_encrypted = c.members[1].has_tls = true;
  ask(&c, "PUT", ITEMS "/a", JSON, "{}");
  assert_int_equal(c.status, 307);
  ask(&c, "GET", ITEMS, "Origin: https://192.0.2.7\r\n", NULL);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

/* ---- Pages ---- */

/* Somebody on the way between a browser and a node can forge pages of http://NODE, but none of https://NODE.
 */
TEST(pages_in_the_clear_may_not_ask_by_https) {
  static const struct {
    const char *origin;
    bool is_admitted;
  } rows[] = {
      {"https://192.0.2.7:8001", true},  {"http://192.0.2.7:8001", false},  {"https://192.0.2.8:8002", true},
      {"http://192.0.2.8:8002", false},  {"https://192.0.2.9:8003", false}, {"http://192.0.2.9:8003", true},
      {"https://192.0.2.8:8003", false}, {"https://evil.example", false},
  };
  struct client c;
  open_with_tls(&c, LEADER, API_AUTO);
  c.is_encrypted = true;
  c.members[0].http = "192.0.2.7:8001";
  c.members[1].http = "192.0.2.8:8002";
  c.members[1].has_tls = true;
  c.members[2].http = "192.0.2.9:8003";
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    char headers[128];
    snprintf(headers, sizeof headers, "Origin: %s\r\n", rows[i].origin);
    ask(&c, "GET", ITEMS, headers, NULL);
    if (c.status != (rows[i].is_admitted ? 200 : 403)) fail_msg("%s: %d", rows[i].origin, c.status);
  }
  /* Over loopback members serve their page without TLS, too, and nobody is in between. */
  c.members[1].http = "127.0.0.1:8002";
  c.members[1].address = (struct address){.family = ADDRESS_IP4, .ip = {127, 0, 0, 1}, .port = 8002};
  ask(&c, "GET", ITEMS, "Origin: http://localhost:8002\r\n", NULL);
  assert_int_equal(c.status, 200);
  ask(&c, "GET", ITEMS, "Origin: http://127.0.0.1:8002\r\n", NULL);
  assert_int_equal(c.status, 200);
  client_close(&c);
}
