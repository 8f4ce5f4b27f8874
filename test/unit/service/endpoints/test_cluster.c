/* What a node says of itself and of its cluster, and how its port becomes a replication stream. */
#include <stdio.h>
#include <stdlib.h>

#include "api_client.h"
#include "unit.h"

#define UPGRADE "Connection: Upgrade\r\nUpgrade: coracle-replication/1\r\n"

TEST(root_says_who_this_is) {
  struct client c;
  client_open(&c, FOLLOWER, API_REDIRECT);
  ask(&c, "GET", "/", NULL, NULL);
  assert_int_equal(c.status, 200);
  assert_header(&c, "Cache-Control", "no-store");
  json_t *root = body_json(&c), *links = json_object_get(root, "links"),
         *leader = json_object_get(root, "leader");
  assert_string_equal(json_string_value(json_object_get(root, "name")), "coracle");
  assert_true(json_string_length(json_object_get(root, "version")) > 0);
  assert_string_equal(json_string_value(json_object_get(root, "node")), "a");
  assert_string_equal(json_string_value(json_object_get(root, "id")), "000000000000000a");
  assert_string_equal(json_string_value(json_object_get(root, "role")), "follower");
  assert_int_equal(json_integer_value(json_object_get(root, "term")), 7);
  assert_string_equal(json_string_value(json_object_get(leader, "id")), "000000000000000b");
  assert_string_equal(json_string_value(json_object_get(leader, "http")), "http://127.0.0.1:8002");
  assert_true(json_object_size(links) > 0);
  const char *name;
  json_t *link;
  json_object_foreach(links, name, link) {
    ask(&c, "GET", json_string_value(link), NULL, NULL);
    assert_int_equal(c.status, 200);
  }
  json_decref(root);
  client_close(&c);
}

TEST(root_without_a_leader) {
  struct client c;
  client_open(&c, LEADERLESS, API_REDIRECT);
  c.view.role = CORACLE_RAFT_PRE_CANDIDATE;
  ask(&c, "GET", "/", NULL, NULL);
  assert_int_equal(c.status, 200);
  json_t *root = body_json(&c);
  assert_true(json_is_null(json_object_get(root, "leader")));
  assert_string_equal(json_string_value(json_object_get(root, "role")), "candidate");
  json_decref(root);
  client_close(&c);
}

/* test_health.c checks the field `health`. */
static void assert_body_without_health(struct client *c, const char *expected) {
  json_t *cluster = body_json(c);
  assert_int_equal(json_object_del(cluster, "health"), 0);
  char *text = json_dumps(cluster, JSON_COMPACT);
  assert_string_equal(text, expected);
  free(text);
  json_decref(cluster);
}

TEST(cluster_shows_the_members) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.view.report.founded_wall_ms = UINT64_C(1700000000123);
  c.members[0].match_known = true, c.members[0].match = 17;
  c.members[1].match_known = true, c.members[1].match = 16;
  c.members[1].contact_known = true, c.members[1].last_contact_ms = 12;
  c.members[1].up_known = c.members[1].up = true;
  c.members[2].up_known = true;
  c.view.report.size = 3, c.view.report.no_vote_reason = "another node";
  c.members[0].storage = STORAGE_FULL, c.members[1].storage = STORAGE_HANGS;
  c.members[2].storage = STORAGE_UNKNOWN;
  c.members[0].voter_state = API_VOTER_DISK_FULL, c.members[1].voter_state = API_VOTER_COUNTS;
  c.view.report.may_fail_known = true, c.view.report.may_fail = 2;
  c.view.heartbeat_ms = 50, c.view.election_timeout_ms = 500, c.view.report.undecrypted_n = 3;
  ask(&c, "GET", "/v1/cluster", NULL, NULL);
  assert_int_equal(c.status, 200);
  assert_header(&c, "Cache-Control", "no-store");
  assert_body_without_health(
      &c, "{\"cluster_id\":\"ab000000000000000000000000000001\",\"term\":7,"
          "\"leader\":{\"id\":\"000000000000000a\",\"name\":\"a\",\"http\":\"http://127.0.0.1:8001\"},"
          "\"commit\":17,\"applied\":16,\"self\":\"000000000000000a\",\"size\":3,\"protocol_version\":18,"
          "\"members\":["
          "{\"id\":\"000000000000000a\",\"name\":\"a\",\"http\":\"http://127.0.0.1:8001\",\"role\":\"voter\","
          "\"match\":17,\"last_contact_ms\":null,\"up\":null,\"storage\":\"full\","
          "\"counts\":false,\"why_not\":\"disk_full\"},"
          "{\"id\":\"000000000000000b\",\"name\":\"b\",\"http\":\"http://127.0.0.1:8002\",\"role\":\"voter\","
          "\"match\":16,\"last_contact_ms\":12,\"up\":true,\"storage\":\"hangs\",\"counts\":true},"
          "{\"id\":\"000000000000000c\",\"name\":\"c\",\"http\":\"http://[::1]:8003\",\"role\":\"learner\","
          "\"waits_for\":\"another node\","
          "\"match\":null,\"last_contact_ms\":null,\"up\":false,\"storage\":null,\"counts\":null}],"
          "\"may_fail\":2,\"data_bytes\":0,\"data_bytes_max\":null,"
          "\"memory_bytes\":null,\"memory_bytes_max\":null,"
          "\"rights\":{\"name\":\"anyone\",\"may\":\"manage\"},"
          "\"clock_ms\":1000,\"uptime_ms\":42,"
          "\"founded\":\"2023-11-14T22:"
          "13:20.123Z\","
          "\"options\":{\"heartbeat_ms\":50,\"election_timeout_ms\":500,\"max_document_bytes\":65536,"
          "\"cors_origin\":[]},\"datagrams_unopened\":3,\"anyone\":\"manage\",\"reachable\":true,"
          "\"tokens_expire_in\":null,\"last_backup\":null,\"history\":null,\"forget\":null,\"writes_taken\":"
          "true}");
  client_close(&c);
}

TEST(cluster_of_a_fresh_node) {
  struct client c;
  client_open(&c, LEADERLESS, API_REDIRECT);
  c.view.has_cluster = false;
  c.view.members_n = 0;
  c.view.term = 0;
  ask(&c, "GET", "/v1/cluster", NULL, NULL);
  assert_body_without_health(
      &c, "{\"cluster_id\":null,\"term\":0,\"leader\":null,\"commit\":17,\"applied\":16,"
          "\"self\":\"000000000000000a\",\"size\":null,\"protocol_version\":null,\"members\":[],\"may_fail\":"
          "null,"
          "\"data_bytes\":0,\"data_bytes_max\":null,"
          "\"memory_bytes\":null,\"memory_bytes_max\":null,"
          "\"rights\":{\"name\":\"anyone\",\"may\":\"manage\"},"
          "\"clock_ms\":1000,\"uptime_ms\":42,\"founded\":null,"
          "\"options\":{\"heartbeat_ms\":0,\"election_timeout_ms\":0,\"max_document_bytes\":65536,"
          "\"cors_origin\":[]},\"datagrams_unopened\":0,\"anyone\":\"manage\",\"reachable\":true,"
          "\"tokens_expire_in\":null,\"last_backup\":null,\"history\":null,\"forget\":null,\"writes_taken\":"
          "null}");
  client_close(&c);
}

/* Origins as browsers spell them, so that two nodes say the same when they mean the same. */
TEST(cluster_tells_the_origins) {
  static const struct {
    const char *option, *told;
  } cases[] = {{"HTTPS://App.example:443,http://localhost:3000",
                "[\"https://app.example\",\"http://localhost:3000\"]"},
               {"*", "[\"*\"]"}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct client c;
    client_open_with(&c, FOLLOWER, (struct api_options){.cors_origins = cases[i].option});
    ask(&c, "GET", "/v1/cluster", NULL, NULL);
    json_t *cluster = body_json(&c);
    char *told =
        json_dumps(json_object_get(json_object_get(cluster, "options"), "cors_origin"), JSON_COMPACT);
    assert_string_equal(told, cases[i].told);
    free(told);
    json_decref(cluster);
    client_close(&c);
  }
}

/* By the rules that a write would meet, whichever it is that keeps it out. */
TEST(the_leader_says_whether_it_takes_writes) {
  struct client c;
  client_open_limited(&c, 1000);
  ask(&c, "GET", "/v1/cluster", NULL, NULL);
  assert_non_null(strstr(c.body, "\"writes_taken\":true}"));
  c.view.report.writes_stalled = "b stands still.";
  ask(&c, "GET", "/v1/cluster", NULL, NULL);
  assert_non_null(strstr(c.body, "\"writes_taken\":false,\"writes_refused\":\"b stands still.\"}"));
  c.view.disk_full = "There is no room for writes on the disk of a.";
  ask(&c, "GET", "/v1/cluster", NULL, NULL);
  assert_non_null(
      strstr(c.body, "\"writes_taken\":false,\"writes_refused\":\"There is no room for writes on"));
  c.view.writes_stopped = "2 of 3 voters are missing.";
  ask(&c, "GET", "/v1/cluster", NULL, NULL);
  assert_non_null(strstr(c.body, "\"writes_taken\":false,\"writes_refused\":\"2 of 3 voters are missing.\""));
  client_close(&c);
}

TEST(names_are_escaped) {
  struct client c;
  client_open(&c, FOLLOWER, API_REDIRECT);
  c.members[1].name = "b\"\\";
  ask(&c, "GET", "/v1/cluster", NULL, NULL);
  json_t *cluster = body_json(&c);
  assert_string_equal(json_string_value(json_object_get(json_object_get(cluster, "leader"), "name")),
                      "b\"\\");
  json_decref(cluster);
  client_close(&c);
}

TEST(livez_is_always_well) {
  for (int which = LEADER; which <= LEADERLESS; which++) {
    struct client c;
    client_open(&c, (enum client_view)which, API_REDIRECT);
    ask(&c, "GET", "/livez", NULL, NULL);
    assert_int_equal(c.status, 200);
    assert_string_equal(c.body, "{\"status\":\"ok\"}");
    client_close(&c);
  }
}

TEST(readyz_says_why_not) {
  struct client c;
  client_open(&c, LEADERLESS, API_REDIRECT);
  ask(&c, "GET", "/readyz", NULL, NULL);
  assert_problem(&c, 503, "no_leader");
  assert_non_null(strstr(c.body, c.view.no_leader_reason));
  ask(&c, "GET", "/readyz?consistency=stale", NULL, NULL);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

/* ---- The replication stream ---- */

TEST(the_leader_with_the_token_gets_the_stream) {
  static const char *const authorizations[] = {"Authorization: Bearer " TOKEN "\r\n",
                                               "authorization: bearer " TOKEN "\r\n"};
  for (size_t i = 0; i < 2; i++) {
    struct client c;
    char headers[256];
    client_open(&c, FOLLOWER, API_REDIRECT);
    snprintf(headers, sizeof headers, UPGRADE "%s", authorizations[i]);
    ask(&c, "GET", "/v1/replication", headers, NULL);
    assert_int_equal(c.action, API_UPGRADE);
    assert_int_equal(c.status, 101);
    assert_header(&c, "Upgrade", "coracle-replication/1");
    assert_header(&c, "Connection", "Upgrade");
    assert_header(&c, "Content-Length", NULL);
    assert_string_equal(c.body, "");
    client_close(&c);
  }
}

TEST(nobody_else_gets_it) {
  static const struct {
    const char *method, *headers;
    int status;
    const char *code;
  } rows[] = {
      {"GET", NULL, 426, "upgrade_required"},
      {"GET", "Authorization: Bearer " TOKEN "\r\n", 426, "upgrade_required"},
      {"GET", "Upgrade: coracle-replication/1\r\nAuthorization: Bearer " TOKEN "\r\n", 426,
       "upgrade_required"},
      {"GET", "Connection: Upgrade\r\nAuthorization: Bearer " TOKEN "\r\n", 426, "upgrade_required"},
      {"GET", "Connection: Upgrade\r\nUpgrade: coracle-replication/2\r\nAuthorization: Bearer " TOKEN "\r\n",
       426, "upgrade_required"},
      {"GET",
       "Connection: Upgrade\r\nUpgrade: websocket, coracle-replication/1\r\nAuthorization: Bearer " TOKEN
       "\r\n",
       426, "upgrade_required"},
      {"GET", UPGRADE "Upgrade: websocket\r\nAuthorization: Bearer " TOKEN "\r\n", 426, "upgrade_required"},
      {"GET", UPGRADE, 401, "token_missing"},
      {"GET", UPGRADE "Authorization: Basic " TOKEN "\r\n", 401, "token_missing"},
      {"GET", UPGRADE "Authorization: Bearer\r\n", 401, "token_missing"},
      {"GET", UPGRADE "Authorization: Bearer " LEADER_TOKEN "\r\n", 403, "token_wrong"},
      {"GET", UPGRADE "Authorization: Bearer 01\r\n", 403, "token_wrong"},
      {"GET", UPGRADE "Authorization: Bearer  " TOKEN "\r\n", 403, "token_wrong"},
      {"GET", UPGRADE "Authorization: Bearer " TOKEN "\r\nAuthorization: Bearer " TOKEN "\r\n", 403,
       "token_wrong"},
      {"POST", UPGRADE "Authorization: Bearer " TOKEN "\r\n", 405, "method_not_allowed"},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct client c;
    client_open(&c, FOLLOWER, API_REDIRECT);
    ask(&c, rows[i].method, "/v1/replication", rows[i].headers, NULL);
    assert_int_equal(c.action, API_RESPONDED);
    assert_problem(&c, rows[i].status, rows[i].code);
    if (c.status == 426) assert_header(&c, "Upgrade", "coracle-replication/1");
    if (c.status == 426) assert_header(&c, "Connection", "Upgrade");
    if (c.status == 401) assert_header(&c, "WWW-Authenticate", "Bearer");
    assert_null(strstr((char *)c.answer.data, TOKEN));
    client_close(&c);
  }
}

TEST(the_token_is_compared_as_written) {
  struct api_options options = {
      .routes = &endpoint_routes, .name = "a", .seed = 1, .document_bytes_max = 1024};
  struct client c;
  client_open(&c, FOLLOWER, API_REDIRECT);
  memset(options.token, 0xab, sizeof options.token);
  api_free(c.api);
  c.api = api_new(&options);
  char right[65], upper[65], headers[256];
  for (int i = 0; i < 32; i++) {
    memcpy(right + 2 * i, "ab", 3);
    memcpy(upper + 2 * i, "AB", 3);
  }
  snprintf(headers, sizeof headers, UPGRADE "Authorization: Bearer %s\r\n", upper);
  ask(&c, "GET", "/v1/replication", headers, NULL);
  assert_problem(&c, 403, "token_wrong");
  snprintf(headers, sizeof headers, UPGRADE "Authorization: Bearer %s\r\n", right);
  ask(&c, "GET", "/v1/replication", headers, NULL);
  assert_int_equal(c.action, API_UPGRADE);
  client_close(&c);
}

TEST(a_stream_does_not_begin_with_a_body) {
  struct client c;
  client_open(&c, FOLLOWER, API_REDIRECT);
  ask(&c, "GET", "/v1/replication", UPGRADE "Authorization: Bearer " TOKEN "\r\n", "x");
  assert_problem(&c, 400, "malformed_request");
  ask(&c, "HEAD", "/v1/replication", UPGRADE "Authorization: Bearer " TOKEN "\r\n", NULL);
  assert_int_equal(c.action, API_RESPONDED);
  assert_int_equal(c.status, 426);
  client_close(&c);
}
