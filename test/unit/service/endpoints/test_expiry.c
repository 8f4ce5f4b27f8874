/* Goal: a document expires as the last write of it says, whichever way that came; what is left is told; what
 * cannot be is refused. */
#include <stdio.h>

#include "api_lines.h"
#include "backup_fields.h"
#include "transaction_case.h"
#include "unit.h"

#define A ITEMS "/a"
#define ALL "/v1/collections"
#define ACCEPT "Accept: application/x-ndjson\r\n"
#define MERGE "Content-Type: application/merge-patch+json\r\n"
#define LEFT "Coracle-Expires-In"

static void send_to(struct client *c, const char *method, const char *target, const char *headers,
                    const char *body, int status) {
  ask(c, method, target, headers, body);
  if (c->status != status) fail_msg("%s %s: %d %s", method, target, c->status, c->body);
}

static void assert_left(struct client *c, const char *target, const char *seconds) {
  send_to(c, "GET", target, NULL, NULL, 200);
  assert_header(c, LEFT, seconds);
}

/* ---- Writes ---- */

TEST(the_time_left_is_told) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  send_to(&c, "PUT", A "?expires_in=30", JSON, "{}", 201);
  assert_header(&c, LEFT, "30");
  c.view.now_ms += 2500;
  assert_left(&c, A, "28"); /* 27.5 and the two thousandths that the store adds */
  send_to(&c, "HEAD", A, NULL, NULL, 200);
  assert_header(&c, LEFT, "28");
  send_to(&c, "GET", A, "If-None-Match: \"17\"\r\n", NULL, 304);
  assert_header(&c, LEFT, "28");
  send_to(&c, "PUT", A, JSON "If-None-Match: *\r\n", "{}", 412); /* so long it is taken at most */
  assert_header(&c, LEFT, "28");
  c.view.now_ms += 60 * 1000;
  assert_left(&c, A, "1"); /* it is there until its deletion is applied */
  send_to(&c, "GET", ITEMS, NULL, NULL, 200);
  assert_string_equal(c.body, "[{\"id\":\"a\"}]");
  send_to(&c, "POST", ITEMS "?expires_in=315360000", JSON, "{\"id\":\"b\"}", 201);
  assert_header(&c, LEFT, "315360000");
  client_close(&c);
}

TEST(the_last_write_counts) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  send_to(&c, "PUT", A "?expires_in=30", JSON, "{}", 201);
  c.view.now_ms += 10500;
  send_to(&c, "PATCH", A, MERGE, "{\"n\":1}", 200);
  assert_header(&c, LEFT, "20");
  send_to(&c, "PATCH", A "?expires_in=30", MERGE, "{}", 200); /* a renewal */
  assert_header(&c, LEFT, "30");
  send_to(&c, "PUT", A, JSON, "{}", 200);
  assert_header(&c, LEFT, NULL);
  assert_left(&c, A, NULL);
  send_to(&c, "PATCH", A, MERGE, "{\"n\":1}", 200);
  assert_left(&c, A, NULL);
  send_to(&c, "PATCH", A "?expires_in=5", MERGE, "{}", 200);
  assert_left(&c, A, "5");
  client_close(&c);
}

TEST(a_put_can_keep_the_expiry) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (int i = 0; i < 2; i++) /* the replay has the same status */
    send_to(&c, "PUT", A "?expires_in=keep", JSON "Idempotency-Key: k\r\n", "{}", 404);
  send_to(&c, "PUT", A, JSON "Idempotency-Key: k\r\n", "{}", 422);
  send_to(&c, "PUT", A, JSON, "{}", 201);
  send_to(&c, "PUT", A "?expires_in=keep", JSON, "{}", 200);
  assert_header(&c, LEFT, NULL);
  send_to(&c, "PUT", A "?expires_in=30", JSON, "{}", 200);
  c.view.now_ms += 10500;
  send_to(&c, "PUT", A "?expires_in=keep", JSON, "{\"n\":1}", 200);
  assert_header(&c, LEFT, "20");
  send_to(&c, "PUT", A "?expires_in=keep", JSON "If-Match: \"1\"\r\n", "{}", 412);
  c.view.now_ms += 20000; /* the document is overdue, but not deleted yet */
  send_to(&c, "PUT", A "?expires_in=keep", JSON, "{}", 404);
  send_to(&c, "POST", ITEMS "?expires_in=keep", JSON, "{}", 400);
  client_close(&c);
}

TEST(without_renewal_only_a_new_document_gets_the_time) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  send_to(&c, "PUT", A "?expires_in=30&renew=false", JSON, "{}", 201);
  assert_header(&c, LEFT, "30");
  c.view.now_ms += 10500;
  send_to(&c, "PUT", A "?expires_in=30&renew=false", JSON, "{}", 200);
  assert_header(&c, LEFT, "20");
  c.view.now_ms += 20000; /* an overdue document counts as new */
  send_to(&c, "PUT", A "?expires_in=40&renew=false", JSON, "{}", 200);
  assert_header(&c, LEFT, "40");
  send_to(&c, "PUT", A "?expires_in=50&renew=true", JSON, "{}", 200);
  assert_header(&c, LEFT, "50");
  send_to(&c, "PUT", A "?renew=false", JSON, "{}", 400);
  send_to(&c, "PUT", A "?renew=false&expires_in=keep", JSON, "{}", 400);
  client_close(&c);
}

TEST(operations_have_their_own) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  send_to(&c, "PUT", ITEMS "/kept?expires_in=30", JSON, "{}", 201);
  transact(&c, "{\"method\":\"put\",\"path\":\"items/a\",\"expires_in\":10,\"body\":{}},"
               "{\"method\":\"post\",\"path\":\"items\",\"expires_in\":20,\"body\":{\"id\":\"b\"}},"
               "{\"method\":\"put\",\"path\":\"items/stays\",\"body\":{}},"
               "{\"method\":\"patch\",\"path\":\"items/kept\",\"body\":{\"n\":1}}");
  assert_int_equal(c.status, 200);
  assert_left(&c, A, "10");
  assert_left(&c, ITEMS "/b", "20");
  assert_left(&c, ITEMS "/stays", NULL);
  assert_left(&c, ITEMS "/kept", "30");
  transact(&c, "{\"method\":\"patch\",\"path\":\"items/kept\",\"expires_in\":40,\"body\":{}}");
  assert_left(&c, ITEMS "/kept", "40");
  client_close(&c);
}

TEST(all_documents_of_an_import_do) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  import(&c, "?expires_in=30", "", "{\"id\":\"a\"}\n{\"id\":\"b\"}\n");
  assert_int_equal(c.status, 200);
  assert_left(&c, A, "30");
  assert_left(&c, ITEMS "/b", "30");
  import(&c, "?existing=replace", "", "{\"id\":\"a\"}\n");
  assert_left(&c, A, NULL);
  client_close(&c);
}

/* Its check takes several slices, and the endpoint is called when the request has gone. */
TEST(so_does_a_large_document) {
  enum { FILLING = 40000 };
  struct client c;
  struct bytes body = {0};
  client_open(&c, LEADER, API_REDIRECT);
  c.budget = 1000;
  bytes_append_string(&body, "{\"x\":\"");
  memset(bytes_reserve(&body, FILLING), 'x', FILLING);
  body.n += FILLING;
  bytes_append_string(&body, "\"}");
  ask_bytes(&c, "PUT", A "?expires_in=30", JSON, slice_of_bytes(&body));
  assert_int_equal(c.status, 201);
  assert_true(c.slices > 1);
  assert_left(&c, A, "30");
  bytes_close(&body);
  client_close(&c);
}

TEST(a_key_is_for_one_time) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  const char *headers = JSON "If-None-Match: *\r\nIdempotency-Key: k\r\n";
  send_to(&c, "PUT", A "?expires_in=30", headers, "{}", 201);
  send_to(&c, "PUT", A "?expires_in=30", headers, "{}", 201);
  assert_header(&c, "Idempotency-Replayed", "true");
  assert_header(&c, "ETag", "\"17\"");
  ask(&c, "PUT", A "?expires_in=31", headers, "{}");
  assert_problem(&c, 422, "idempotency_key_reused");
  ask(&c, "PUT", A, headers, "{}");
  assert_problem(&c, 422, "idempotency_key_reused");
  client_close(&c);
}

/* ---- Refusals ---- */

static void assert_refused(struct client *c, const char *code) {
  assert_problem(c, 400, code);
  if (strstr(c->body, "expires_in") == NULL || strstr(c->body, "from 1 to 315360000") == NULL)
    fail_msg("it does not say what is allowed: %s", c->body);
}

TEST(what_is_no_time_is_refused) {
  static const char *const wrong[] = {"0",  "3153600000", "1.5", "",
                                      "-1", "1e1",        "30s", "99999999999999999999"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put(&c, A, "{}");
  for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
    char target[64], operation[128];
    snprintf(target, sizeof target, A "?expires_in=%s", wrong[i]);
    ask(&c, "PUT", target, JSON, "{}");
    assert_refused(&c, "invalid_parameter");
    ask(&c, "PATCH", target, MERGE, "{}");
    assert_refused(&c, "invalid_parameter");
    snprintf(operation, sizeof operation,
             "{\"method\":\"put\",\"path\":\"items/a\",\"expires_in\":%s,\"body\":{}}",
             wrong[i][0] >= '0' && strchr(wrong[i], 's') == NULL ? wrong[i] : "\"30\"");
    transact(&c, operation);
    assert_refused(&c, "invalid_transaction");
  }
  ask(&c, "PUT", A "?expires_in=1&expires_in=2", JSON, "{}");
  assert_problem(&c, 400, "invalid_parameter");
  ask(&c, "GET", A "?expires_in=30", NULL, NULL);
  assert_refused(&c, "invalid_parameter");
  ask(&c, "DELETE", A "?expires_in=30", NULL, NULL);
  assert_refused(&c, "invalid_parameter");
  ask(&c, "DELETE", ITEMS "?expires_in=30", NULL, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  transact(&c, "{\"method\":\"delete\",\"path\":\"items/a\",\"expires_in\":30}");
  assert_refused(&c, "invalid_transaction");
  assert_operation(&c, 0);
  assert_left(&c, A, NULL);
  client_close(&c);
}

/* ---- Backups ---- */

TEST(a_backup_has_what_is_left) {
  struct client from, to;
  client_open(&from, LEADER, API_REDIRECT);
  send_to(&from, "PUT", A "?expires_in=30", JSON, "{\"id\":\"a\"}", 201);
  send_to(&from, "PUT", ITEMS "/b?expires_in=40", JSON, "{\n\"id\":\"b\"}", 201);
  put(&from, ITEMS "/c", "{\"id\":\"c\"}");
  from.view.now_ms += 10500;
  send_to(&from, "GET", ALL, ACCEPT, NULL, 200);
  assert_string_equal(without_time_and_checksum(&from),
                      "{\"coracle_backup\":11,\"revision\":19,\"documents\":3}\n"
                      "{\"collection\":\"items\",\"expires_in\":20,\"document\":{\"id\":\"a\"}}\n"
                      "{\"collection\":\"items\",\"expires_in\":30,\"text\":\"{\\n\\\"id\\\":\\\"b\\\"}\"}\n"
                      "{\"collection\":\"items\",\"document\":{\"id\":\"c\"}}\n"
                      "{\"end\":true,\"documents\":3}\n");
  client_open(&to, LEADER, API_REDIRECT);
  send_to(&to, "POST", ALL, NDJSON, from.body, 200);
  assert_left(&to, A, "20");
  assert_left(&to, ITEMS "/b", "30");
  assert_left(&to, ITEMS "/c", NULL);
  ask(&to, "POST", ALL "?existing=replace", NDJSON,
      "{\"coracle_backup\":3,\"documents\":1}\n{\"collection\":\"items\",\"expires_in\":0,\"document\":{"
      "\"id\":\"a\"}}\n"
      "{\"end\":true,\"documents\":1}\n");
  assert_refused(&to, "invalid_backup");
  client_close(&from);
  client_close(&to);
}
