/* If-Match and If-None-Match on every method, as RFC 9110, section 13, has them. Each test starts with one
 * document, items/a, at revision 17. */
#include <stdio.h>

#include "api_client.h"
#include "unit.h"

static void open_with_document(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  ask(c, "PUT", ITEMS "/a", JSON, "{\"x\":1}");
  assert_header(c, "ETag", "\"17\"");
}

/* Asks anew each time, so that one row's write is not another's document. */
static void ask_once(struct client *c, const char *method, const char *target, const char *condition,
                     const char *body) {
  char headers[512];
  open_with_document(c);
  snprintf(headers, sizeof headers, "%s%s\r\n", body ? JSON : "", condition);
  ask(c, method, target, headers, body);
}

static void assert_row(struct client *c, const char *condition, int status) {
  if (c->status != status) fail_msg("%s: %d, not %d: %s", condition, c->status, status, c->body);
}

TEST(reads) {
  static const struct {
    const char *condition;
    int status;
  } rows[] = {
      {"If-None-Match: \"17\"", 304},
      {"If-None-Match: W/\"17\"", 304}, /* weak comparison */
      {"If-None-Match: *", 304},
      {"If-None-Match: \"16\", \"17\"", 304},
      {"If-None-Match: , \"a,b\" ,,W/\"17\",", 304},
      {"If-None-Match: \"16\"\r\nIf-None-Match: \"17\"", 304},
      {"If-None-Match: \"16\"", 200},
      {"If-None-Match: \"017\"", 200},
      {"If-None-Match: \"\"", 200},
      {"If-None-Match: \"99999999999999999999999999\"", 200},
      {"If-None-Match:", 200},
      {"If-Match: \"17\"", 200},
      {"If-Match: *", 200},
      {"If-Match: \"16\"", 412},
      {"If-Match: W/\"17\"", 200}, /* a proxy made that of our tag: we make no weak ones */
      {"If-Match: \"17\"\r\nIf-None-Match: \"17\"", 304},
      {"If-Match: \"16\"\r\nIf-None-Match: \"17\"", 412},        /* If-Match first: section 13.2.2 */
      {"If-Modified-Since: Tue, 14 Nov 2023 22:13:20 GMT", 200}, /* there is no date to compare with */
      {"If-None-Match: 17", 400},
      {"If-None-Match: \"17", 400},
      {"If-None-Match: \"16\" \"17\"", 400},
      {"If-None-Match: w/\"17\"", 400},
      {"If-None-Match: *, \"17\"", 400},
      {"If-Match: *\r\nIf-Match: \"17\"", 400},
  };
  static const char *const methods[] = {"GET", "HEAD"};
  for (size_t i = 0; i < 2 * sizeof rows / sizeof *rows; i++) {
    struct client c;
    ask_once(&c, methods[i % 2], ITEMS "/a", rows[i / 2].condition, NULL);
    assert_row(&c, rows[i / 2].condition, rows[i / 2].status);
    if (c.status != 400) assert_header(&c, "ETag", "\"17\"");
    if (c.status == 304) assert_header(&c, "Cache-Control", "no-store");
    if (c.status == 304) assert_string_equal(c.body, "");
    client_close(&c);
  }
}

/* A precondition is ignored where the answer would not be 2xx without it (section 13.2.1). */
TEST(reads_of_nothing_are_404) {
  struct client c;
  ask_once(&c, "GET", ITEMS "/b", "If-Match: *", NULL);
  assert_problem(&c, 404, "document_not_found");
  client_close(&c);
}

TEST(writes) {
  static const struct {
    const char *condition;
    int put, put_new, delete; /* status of PUT items/a, PUT items/new, DELETE items/a */
  } rows[] = {
      {"If-Match: \"17\"", 200, 412, 204},
      {"If-Match: \"16\"", 412, 412, 412},
      {"If-Match: \"16\", \"17\", \"18\"", 200, 412, 204},
      {"If-Match: W/\"17\"", 200, 412, 204}, /* as nginx, Apache, Jetty and others make of "17" */
      {"If-Match: \"17-gzip\"", 200, 412, 204},
      {"If-Match: \"17--gzip\"", 200, 412, 204},
      {"If-Match: W/\"17;br\"", 200, 412, 204},
      {"If-Match: \"16-gzip\"", 412, 412, 412},
      {"If-Match: \"17-\"", 412, 412, 412},
      {"If-Match: \"17gzip\"", 412, 412, 412},
      {"If-Match: \"17-18\"", 412, 412, 412},
      {"If-Match: W/\"17\", \"17\"", 200, 412, 204},
      {"If-Match: \"017\"", 412, 412, 412},
      {"If-Match: \"0\"", 412, 412, 412},
      {"If-Match: \"x\"", 412, 412, 412},
      {"If-Match:", 412, 412, 412},
      {"If-Match: *", 200, 412, 204},
      {"If-None-Match: *", 412, 201, 412},
      {"If-Match: *\r\nIf-None-Match: *", 412, 412, 412},
      {"If-Match: \"17\"\r\nIf-None-Match: *", 412, 412, 412},
      {"If-None-Match: \"17\"", 400, 400, 400}, /* no command can carry it */
      {"If-Match: 17", 400, 400, 400},
      {"If-Unmodified-Since: Tue, 14 Nov 2000 22:13:20 GMT", 200, 201, 204},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct client c;
    ask_once(&c, "PUT", ITEMS "/a", rows[i].condition, "{\"x\":2}");
    assert_row(&c, rows[i].condition, rows[i].put);
    assert_int_equal(c.was_proposed, c.status != 400);
    client_close(&c);
    ask_once(&c, "PUT", ITEMS "/new", rows[i].condition, "{\"x\":2}");
    assert_row(&c, rows[i].condition, rows[i].put_new);
    client_close(&c);
    ask_once(&c, "DELETE", ITEMS "/a", rows[i].condition, NULL);
    assert_row(&c, rows[i].condition, rows[i].delete);
    client_close(&c);
  }
}

/* For POST the conditions are about the document that it would create. */
TEST(posts) {
  static const struct {
    const char *condition, *body;
    int status;
  } rows[] = {
      {"If-None-Match: *", "{\"id\":\"new\"}", 201}, {"If-None-Match: *", "{}", 201},
      {"If-None-Match: *", "{\"id\":\"a\"}", 412},   {"If-Match: *", "{\"id\":\"a\"}", 412},
      {"If-Match: \"17\"", "{\"id\":\"a\"}", 412},   {"If-Match: *", "{}", 412},
      {"If-None-Match: \"17\"", "{}", 400},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct client c;
    ask_once(&c, "POST", ITEMS, rows[i].condition, rows[i].body);
    assert_row(&c, rows[i].condition, rows[i].status);
    client_close(&c);
  }
}

/* 412 carries the document as it is, and its ETag: all that the next attempt needs. */
TEST(a_failed_precondition_shows_the_document) {
  struct client c;
  ask_once(&c, "PUT", ITEMS "/a", "If-Match: \"3\"", "{\"x\":2}");
  assert_problem(&c, 412, "precondition_failed");
  assert_header(&c, "ETag", "\"17\"");
  assert_non_null(strstr(c.body, "\"current\":{\"id\":\"a\",\"x\":1}"));
  ask(&c, "GET", ITEMS "/a", "If-Match: \"3\"\r\n", NULL);
  assert_problem(&c, 412, "precondition_failed");
  assert_non_null(strstr(c.body, "\"current\":{\"id\":\"a\",\"x\":1}"));
  ask(&c, "PUT", ITEMS "/new", JSON "If-Match: *\r\n", "{\"x\":2}");
  assert_problem(&c, 412, "precondition_failed");
  assert_header(&c, "ETag", NULL);
  assert_non_null(strstr(c.body, "\"current\":null"));
  ask(&c, "GET", ITEMS "/a", NULL, NULL);
  assert_string_equal(c.body, "{\"id\":\"a\",\"x\":1}");
  client_close(&c);
}

/* Of two writes on the same revision that are on their way together, the log lets one through: the condition
 * is in the command. */
static void begin_write(struct client *c, const char *request, struct api_call *call) {
  size_t consumed;
  struct http_error error;
  assert_int_equal(http_parser_execute(c->parser, request, strlen(request), &consumed, &c->request, &error),
                   HTTP_REQUEST_READY);
  assert_int_equal(api_request(c->api, &c->view, c->replica, &c->request, &(struct api_arrival){0}, call,
                               call, &c->answer),
                   API_WAITING);
}

static void end_write(struct client *c, struct api_call *call) {
  struct replica_result result;
  c->answer.n = 0;
  assert_true(fake_replica_finish(c->replica, REPLICA_APPLIED, &result));
  assert_ptr_equal(result.waiter, call);
  api_complete(c->api, &c->view, c->replica, call, call, &result, &c->answer);
  api_call_close(call);
  read_answer(c);
}

TEST(conditions_are_judged_when_applied) {
  static const char put[] = "PUT " ITEMS "/a HTTP/1.1\r\nHost: localhost\r\n" JSON
                            "If-Match: \"17\"\r\nContent-Length: 2\r\n\r\n{}";
  struct client c;
  struct api_call calls[2];
  open_with_document(&c);
  for (int i = 0; i < 2; i++) begin_write(&c, put, &calls[i]);
  for (int i = 0; i < 2; i++) {
    end_write(&c, &calls[i]);
    assert_int_equal(c.status, i == 0 ? 200 : 412);
    assert_header(&c, "ETag", "\"18\"");
  }
  client_close(&c);
}

/* ---- Where there is no document ---- */

/* A DELETE or PATCH finds nothing then, whatever its conditions are (RFC 9110, 13.2.1); and says so each
 * time, where a key makes it the same one. */
TEST(there_has_to_be_a_document) {
  static const struct {
    const char *headers, *members;
  } rows[] = {
      {"", ""},
      {"If-Match: *\r\n", ",\"if_match\":\"*\""},
      {"If-Match: \"17\"\r\n", ",\"if_match\":\"17\""},
      {"If-Match: \"16\"\r\n", ",\"if_match\":\"16\""},
      {"If-Match: \"1000\"\r\n", ",\"if_match\":\"1000\""},
      {"If-Match: \"x\"\r\n", ",\"if_match\":\"x\""},
      {"If-None-Match: *\r\n", ",\"if_none_match\":\"*\""},
      {"If-Match: *\r\nIf-None-Match: *\r\n", ",\"if_match\":\"*\",\"if_none_match\":\"*\""},
  };
  struct client c;
  char headers[256], operations[256];
  open_with_document(&c);
  for (size_t i = 0; i < 2 * sizeof rows / sizeof *rows; i++) {
    const bool patches = i % 2;
    const char *method = patches ? "PATCH" : "DELETE", *target = ITEMS "/b", *condition = rows[i / 2].headers;
    snprintf(headers, sizeof headers, "%s%s", patches ? JSON : "", condition);
    ask(&c, method, target, headers, patches ? "{}" : NULL);
    assert_row(&c, headers, 404);
    assert_problem(&c, 404, "document_not_found");
    snprintf(operations, sizeof operations, "{\"operations\":[{\"method\":\"%s\",\"path\":\"items/b\"%s%s}]}",
             patches ? "patch" : "delete", patches ? ",\"body\":{}" : "", rows[i / 2].members);
    ask(&c, "POST", "/v1/transactions", JSON, operations);
    assert_problem(&c, 409, "transaction_failed");
    assert_non_null(strstr(c.body, "\"code\":\"document_not_found\""));
    for (int again = 0; again <= 1; again++) {
      snprintf(headers, sizeof headers, "%s%sIdempotency-Key: %zu\r\n", patches ? JSON : "", condition, i);
      ask(&c, method, target, headers, patches ? "{}" : NULL);
      assert_row(&c, headers, 404);
      snprintf(headers, sizeof headers, JSON "Idempotency-Key: t%zu\r\n", i);
      ask(&c, "POST", "/v1/transactions", headers, operations);
      assert_problem(&c, 409, "transaction_failed");
      assert_non_null(strstr(c.body, "\"code\":\"document_not_found\""));
      assert_header(&c, "Idempotency-Replayed", again ? "true" : NULL);
    }
  }
  client_close(&c);
}

#define DELETE(headers) "DELETE " ITEMS "/a HTTP/1.1\r\nHost: localhost\r\n" headers "\r\n"
#define PUT "PUT " ITEMS "/a HTTP/1.1\r\nHost: localhost\r\n" JSON "Content-Length: 2\r\n\r\n{}"
#define MATCH "If-Match: \"17\"\r\n"

/* What is under way when the condition is looked at is seen all the same. */
TEST(deletes_among_other_writes) {
  static const struct {
    bool is_there; /* at revision 17 */
    const char *requests[3];
    int statuses[3];
  } rows[] = {
      {true, {DELETE(MATCH), DELETE(MATCH), DELETE("If-Match: *\r\n")}, {204, 404, 404}},
      {true, {PUT, DELETE(MATCH), DELETE("If-Match: *\r\n")}, {200, 412, 204}},
      /* At a node that was ahead the document was seen before it was applied here. */
      {false, {PUT, DELETE("If-Match: \"19\"\r\n"), DELETE("")}, {201, 204, 404}},
      {false, {PUT, DELETE(MATCH), DELETE("If-Match: *\r\n")}, {201, 412, 204}},
      /* Of the second one the log keeps, with its key, that its condition failed, so that is what it says. */
      {true, {DELETE(MATCH), DELETE(MATCH "Idempotency-Key: k\r\n"), PUT}, {204, 412, 201}},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct client c;
    struct api_call calls[3];
    open_with_document(&c);
    c.view.commit = 19;
    if (!rows[i].is_there) ask(&c, "DELETE", ITEMS "/a", NULL, NULL);
    for (int n = 0; n < 3; n++) begin_write(&c, rows[i].requests[n], &calls[n]);
    for (int n = 0; n < 3; n++) {
      end_write(&c, &calls[n]);
      assert_row(&c, rows[i].requests[n], rows[i].statuses[n]);
    }
    ask(&c, "DELETE", ITEMS "/a", MATCH "Idempotency-Key: k\r\n", NULL);
    assert_row(&c, "with the key", i == 4 ? 412 : 404);
    assert_header(&c, "Idempotency-Replayed", i == 4 ? "true" : NULL);
    client_close(&c);
  }
}
