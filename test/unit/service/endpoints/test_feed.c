/* Goal: GET /v1/changes tells what changed in each of its forms, resumes at each position that it gave, and
 * says what is wrong with a request that it does not understand. */
#include <stdio.h>

#include "api_client.h"
#include "unit.h"

#define CHANGES "/v1/changes"
#define EVENTS "Accept: text/event-stream\r\n"
#define LINES "Accept: application/x-ndjson\r\n"
#define CLUSTER "ab000000000000000000000000000001"
#define AT(revision) CLUSTER "-" #revision

static void put(struct client *c, const char *path, const char *body) {
  char target[100];
  snprintf(target, sizeof target, "/v1/collections/%s", path);
  ask(c, body != NULL ? "PUT" : "DELETE", target, body != NULL ? JSON : NULL, body);
  assert_true(c->status < 300);
}

/* Begins a stream, and takes what there is. */
static void follow(struct client *c, const char *target, const char *headers) {
  ask_begin(c, "GET", target, headers, (struct slice){0});
  while (ask_on(c)) continue;
  assert_int_equal(c->next, API_SLEEPING);
  assert_true(c->call.streams);
}

/* What came since, without its chunk's length. */
static void assert_told(struct client *c, const char *wanted) {
  char *text = (char *)bytes_reserve(&c->answer, 1);
  *text = '\0';
  text = strstr((char *)c->answer.data, "\r\n");
  char *end = text != NULL ? strstr(text + 2, "\r\n") : NULL;
  assert_non_null(end);
  *end = '\0';
  assert_string_equal(text + 2, wanted);
  c->answer.n = 0;
}

static void skip_head(struct client *c) {
  *bytes_reserve(&c->answer, 1) = '\0';
  const char *end = strstr((char *)c->answer.data, "\r\n\r\n");
  assert_non_null(end);
  bytes_consume(&c->answer, (size_t)(end + 4 - (char *)c->answer.data));
}

/* The client has gone. */
static void leave(struct client *c) {
  assert_true(api_cancel(c->replica, &c->call));
  api_call_close(&c->call);
}

/* Another client writes meanwhile. */
static void write_aside(struct client *c, enum command_type type, const char *id, const char *body) {
  const struct command command = {
      .type = type, .collection = slice_of("items"), .id = slice_of(id), .body = slice_of(body)};
  fake_replica_write(c->replica, &command);
  c->view.applied = replica_applied(c->replica);
  while (ask_on(c)) continue;
}

TEST(an_event_stream_goes_on) {
  struct client c;
  client_open(&c, FOLLOWER, API_REDIRECT);
  follow(&c, CHANGES "?collection=items", EVENTS);
  assert_non_null(strstr((char *)c.answer.data, "HTTP/1.1 200 "));
  assert_non_null(strstr((char *)c.answer.data, "Content-Type: text/event-stream\r\n"));
  assert_non_null(strstr((char *)c.answer.data, "X-Accel-Buffering: no\r\n"));
  skip_head(&c);
  assert_told(&c, "id: " AT(16) "\nretry: 1000\ndata: {\"position\":\"" AT(16) "\"}\n\n");

  write_aside(&c, COMMAND_PUT, "a", "{\"x\":\r\n1}");
  assert_told(&c, "data: {\"collection\":\"items\",\"id\":\"a\",\"revision\":17,\"document\":{\"x\":  1}}\n\n"
                  "id: " AT(17) "\ndata: {\"position\":\"" AT(17) "\"}\n\n");
  write_aside(&c, COMMAND_DELETE, "b", "");
  assert_int_equal(c.answer.n, 0);
  /* After a quiet time a client that resumes has little to catch up on. Firefox and Safari remember an id
   * only if its event has data. */
  c.view.now_ms += 15000;
  while (ask_on(&c)) continue;
  assert_told(&c, "id: " AT(18) "\ndata: {\"position\":\"" AT(18) "\"}\n\n");
  write_aside(&c, COMMAND_DELETE, "a", "");
  assert_told(&c, "data: {\"collection\":\"items\",\"id\":\"a\",\"revision\":19,\"deleted\":true}\n\n"
                  "id: " AT(19) "\ndata: {\"position\":\"" AT(19) "\"}\n\n");
  leave(&c);
  client_close(&c);
}

/* A browser that loses the connection right behind it does not go on from where it was before: another node
 * might tell it only what changed since then. */
TEST(a_reset_takes_the_old_position_back) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  follow(&c, CHANGES "?since=cd000000000000000000000000000001-5", EVENTS);
  skip_head(&c);
  assert_told(&c, "id: 0\nretry: 1000\ndata: {\"reset\":true}\n\n"
                  "id: " AT(16) "\ndata: {\"position\":\"" AT(16) "\"}\n\n");
  leave(&c);
  client_close(&c);
}

TEST(a_node_that_stops_ends_it) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  follow(&c, CHANGES, LINES);
  c.view.is_stopping = true;
  c.call.must_finish = true;
  c.next = API_WORKING;
  while (ask_on(&c)) continue;
  assert_int_equal(c.next, API_RESPONDED);
  ask_end(&c);
  assert_string_equal(c.body, "{\"position\":\"" AT(16) "\"}\n");
  client_close(&c);
}

static void assert_poll(struct client *c, const char *target, const char *wanted) {
  ask(c, "GET", target, NULL, NULL);
  assert_int_equal(c->status, 200);
  assert_header(c, "Content-Type", "application/json");
  assert_string_equal(c->body, wanted);
}

TEST(polls_resume_at_each_position) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  assert_poll(&c, CHANGES, "{\"changes\":[],\"position\":\"" AT(16) "\"}");
  put(&c, "items/a", "{}");
  put(&c, "items/b", "{}");
  put(&c, "items/a", NULL);
  assert_poll(
      &c, CHANGES "?since=" AT(16),
      "{\"changes\":[{\"collection\":\"items\",\"id\":\"b\",\"revision\":18,\"document\":{\"id\":\"b\"}},"
      "{\"collection\":\"items\",\"id\":\"a\",\"revision\":19,\"deleted\":true}],\"position\":\"" AT(
          19) "\"}");
  assert_poll(&c, CHANGES "?since=" AT(18),
              "{\"changes\":[{\"collection\":\"items\",\"id\":\"a\",\"revision\":19,\"deleted\":true}],"
              "\"position\":\"" AT(19) "\"}");
  static const char all[] =
      "{\"changes\":[{\"reset\":true},{\"collection\":\"items\",\"id\":\"b\",\"revision\":18,"
      "\"document\":{\"id\":\"b\"}}],\"position\":\"" AT(19) "\"}";
  assert_poll(&c, CHANGES "?since=0", all);
  assert_poll(&c, CHANGES "?since=cd000000000000000000000000000001-19", all); /* another cluster's */
  fake_replica_restart(c.replica);
  assert_poll(&c, CHANGES "?since=" AT(18), all); /* the deletion is forgotten */
  client_close(&c);
}

TEST(a_poll_waits_for_a_change) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.view.now_ms = 1000;
  ask_begin(&c, "GET", CHANGES "?wait_ms=300&since=" AT(16), NULL, (struct slice){0});
  while (ask_on(&c)) continue;
  assert_int_equal(c.next, API_SLEEPING);
  assert_int_equal(api_next_watcher_poll_ms(c.api), 1300);
  c.view.now_ms = 1300;
  while (ask_on(&c)) continue;
  ask_end(&c);
  assert_string_equal(c.body, "{\"changes\":[],\"position\":\"" AT(16) "\"}");

  /* It is ahead of this node, which does not pretend to know more. */
  ask_begin(&c, "GET", CHANGES "?since=" AT(18), NULL, (struct slice){0});
  while (ask_on(&c)) continue;
  write_aside(&c, COMMAND_PUT, "a", "{}");
  write_aside(&c, COMMAND_PUT, "b", "{}");
  assert_int_equal(c.next, API_SLEEPING);
  write_aside(&c, COMMAND_PUT, "c", "{}");
  ask_end(&c);
  assert_string_equal(
      c.body, "{\"changes\":[{\"collection\":\"items\",\"id\":\"c\",\"revision\":19,\"document\":{}}],"
              "\"position\":\"" AT(19) "\"}");
  client_close(&c);
}

/* Method: a position that the log never had, at a node that has been up to date for long. */
TEST(a_node_that_lacks_documents_waits) {
  struct client c;
  client_open(&c, FOLLOWER, API_REDIRECT);
  c.view.incomplete = true;
  c.view.complete_at = 20;
  ask(&c, "GET", CHANGES "?since=0&wait_ms=0", NULL, NULL);
  assert_problem(&c, 503, "not_ready");
  assert_poll(&c, CHANGES "?wait_ms=0&since=" AT(7), "{\"changes\":[],\"position\":\"" AT(7) "\"}");
  follow(&c, CHANGES, EVENTS); /* EventSource would give up at anything but 200 */
  skip_head(&c);
  c.view.now_ms = 15000;
  while (ask_on(&c)) continue;
  assert_told(&c, ":\n\n");
  c.view.incomplete = false;
  c.view.now_ms = 16000;
  while (ask_on(&c)) continue;
  assert_told(&c, "id: " AT(16) "\nretry: 1000\ndata: {\"position\":\"" AT(16) "\"}\n\n");
  leave(&c);
  client_close(&c);
}

TEST(a_position_that_never_was_is_reset) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  follow(&c, CHANGES "?since=" AT(99), LINES);
  skip_head(&c);
  assert_int_equal(c.answer.n, 0);
  c.view.now_ms += 60000;
  while (ask_on(&c)) continue;
  assert_told(&c, "{\"reset\":true}\n{\"position\":\"" AT(16) "\"}\n");
  leave(&c);
  client_close(&c);
}

TEST(conditions_choose) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.budget = 40; /* documents are judged, and cut down, in slices */
  put(&c, "items/a", "{\"n\":1,\"x\":2}");
  put(&c, "items/b", "{\"n\":9,\"x\":2}");
  assert_poll(&c, CHANGES "?since=0&n:lt=5&fields=n",
              "{\"changes\":[{\"reset\":true},{\"collection\":\"items\",\"id\":\"a\",\"revision\":17,"
              "\"document\":{\"n\":1}}],\"position\":\"" AT(18) "\"}");
  put(&c, "items/a", "{\"n\":7}");
  assert_poll(&c, CHANGES "?n:lt=5&since=" AT(18),
              "{\"changes\":[{\"collection\":\"items\",\"id\":\"a\",\"revision\":19,\"left\":true}],"
              "\"position\":\"" AT(19) "\"}");
  client_close(&c);
}

/* The reader has "a" at revision 17. It skips the deletion of "a", so it must hear that the new "a" has left.
 */
TEST(only_a_document_that_the_reader_may_have_leaves) {
  for (int is_in_log = 0; is_in_log <= 1; is_in_log++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    put(&c, "items/a", "{\"n\":1}");
    put(&c, "items/b", "{\"n\":7}");
    if (!is_in_log) fake_replica_compact(c.replica);
    assert_poll(&c, CHANGES "?n:lt=5&wait_ms=0&since=" AT(17),
                "{\"changes\":[],\"position\":\"" AT(18) "\"}");
    put(&c, "items/a", NULL);
    put(&c, "items/a", "{\"n\":7}");
    if (!is_in_log) fake_replica_compact(c.replica);
    assert_poll(&c, CHANGES "?n:lt=5&since=" AT(18),
                "{\"changes\":[{\"collection\":\"items\",\"id\":\"a\",\"revision\":20,\"left\":true}],"
                "\"position\":\"" AT(20) "\"}");
    client_close(&c);
  }
}

/* A browser has six connections for all tabs of a site, so a page follows several collections over one. */
TEST(several_collections_share_a_stream) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put(&c, "cards/a", "{\"n\":1}");
  put(&c, "cards-old/a", "{\"n\":1}");
  put(&c, "columns/a", "{\"n\":1}");
  put(&c, "columns/b", "{\"n\":7}");
  put(&c, "others/a", "{\"n\":1}");
  static const char wanted[] =
      "{\"reset\":true}\n"
      "{\"collection\":\"cards\",\"id\":\"a\",\"revision\":17,\"document\":{\"n\":1}}\n"
      "{\"collection\":\"columns\",\"id\":\"a\",\"revision\":19,\"document\":{\"n\":1}}\n"
      "{\"position\":\"" AT(21) "\"}\n";
  follow(&c, CHANGES "?since=0&collection=columns%2Ccards,cards&n:lt=5&fields=n", LINES);
  skip_head(&c);
  assert_told(&c, wanted);
  write_aside(&c, COMMAND_PUT, "a", "{}"); /* in "items" */
  assert_int_equal(c.answer.n, 0);
  leave(&c);
  client_close(&c);
}

TEST(what_is_wrong_is_named) {
  static const struct {
    const char *query, *headers, *code, *words;
  } cases[] = {
      {"?since=17", NULL, "invalid_parameter", "since is \"17\"; it must be a position"},
      {"?since=", NULL, "invalid_parameter", "since is \"\""},
      {"?since=" CLUSTER "-", NULL, "invalid_parameter", "it must be a position"},
      {"?since=" CLUSTER "-1x", NULL, "invalid_parameter", "it must be a position"},
      {"", "Last-Event-ID: 17\r\n", "invalid_parameter", "Last-Event-ID is \"17\""},
      {"?limit=5", NULL, "invalid_parameter", "limit is not a parameter"},
      {"?sort=x", NULL, "invalid_parameter", "sort is not a parameter"},
      {"?left=5", NULL, "invalid_parameter", "price:lt=5"},
      {"?wait_ms=60001", NULL, "invalid_parameter", "60000"},
      {"?wait_ms=5", EVENTS, "invalid_parameter", "wait_ms applies only with Accept: application/json"},
      {"?collection=a/b", NULL, "invalid_collection", "letters"},
      {"?collection=", NULL, "invalid_collection", "letters"},
      {"?collection=a,", NULL, "invalid_collection", "collection=cards,columns"},
      {"?collection=a,%20b", NULL, "invalid_collection", "letters"},
      {"?collection=a&collection=b", NULL, "invalid_parameter", "collection=cards,columns"},
      {"?n:near=5", NULL, "invalid_parameter", "near"},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    char target[200];
    snprintf(target, sizeof target, CHANGES "%s", cases[i].query);
    ask(&c, "GET", target, cases[i].headers, NULL);
    assert_problem(&c, 400, cases[i].code);
    if (strstr(c.body, cases[i].words) == NULL) { /* quotes are escaped in JSON */
      json_t *problem = body_json(&c);
      const char *detail = json_string_value(json_object_get(problem, "detail"));
      if (strstr(detail, cases[i].words) == NULL) fail_msg("%s: %s", target, detail);
      json_decref(problem);
    }
  }
  client_close(&c);
}
