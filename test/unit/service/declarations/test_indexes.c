/* Goal: indexes are declared, shown and removed. test_random_lists.c shows that they change no answer. */
#include <stdio.h>
#include <stdlib.h>

#include "api_client.h"
#include "backup_fields.h"
#include "unit.h"

#define NDJSON "application/x-ndjson"

TEST(indexes_are_declared_and_removed) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", ITEMS "/indexes", JSON, "{}"); /* a document like any other */
  assert_int_equal(c.status, 201);
  ask(&c, "GET", ITEMS "/indexes/price", NULL, NULL);
  assert_problem(&c, 404, "index_not_found");
  ask(&c, "DELETE", ITEMS "/indexes/price", NULL, NULL);
  assert_problem(&c, 404, "index_not_found");
  ask(&c, "PUT", ITEMS "/indexes/price", NULL, NULL);
  assert_int_equal(c.status, 201);
  ask(&c, "PUT", ITEMS "/indexes/price", NULL, NULL);
  assert_int_equal(c.status, 200);
  const char *price = "{\"collection\":\"items\",\"member\":\"price\",\"state\":\"ready\",\"documents\":1,"
                      "\"fields\":[\"price\"],\"memory_bytes\":664}";
  assert_string_equal(c.body, price);
  ask(&c, "GET", ITEMS "/indexes/price", NULL, NULL);
  assert_string_equal(c.body, price);
  ask(&c, "PUT", "/v1/collections/none/indexes/%2Fa.b", NULL, NULL);
  assert_int_equal(c.status, 201);
  ask(&c, "GET", "/v1/indexes", NULL, NULL);
  assert_string_equal(c.body,
                      "[{\"collection\":\"items\",\"member\":\"price\",\"state\":\"ready\",\"documents\":1,"
                      "\"fields\":[\"price\"],\"memory_bytes\":664},"
                      "{\"collection\":\"none\",\"member\":\"/a.b\",\"state\":\"ready\",\"documents\":0,"
                      "\"fields\":[\"/a.b\"],\"memory_bytes\":0}]");
  ask(&c, "PUT", "/v1/collections/none/indexes/status,a%22b", NULL, NULL);
  assert_int_equal(c.status, 201);
  assert_non_null(strstr(c.body, "\"fields\":[\"status\",\"a\\\"b\"]"));
  ask(&c, "DELETE", ITEMS "?drop=true", NULL, NULL); /* the declaration stays */
  assert_int_equal(c.status, 204);
  ask(&c, "DELETE", ITEMS "/indexes/price", NULL, NULL);
  assert_int_equal(c.status, 204);
  for (int i = 0; i <= STORE_INDEXES_OF_ONE_MAX; i++) {
    char target[64];
    snprintf(target, sizeof target, ITEMS "/indexes/m%d", i);
    ask(&c, "PUT", target, NULL, NULL);
    if (i < STORE_INDEXES_OF_ONE_MAX) assert_int_equal(c.status, 201);
  }
  assert_problem(&c, 409, "too_many_indexes");
  client_close(&c);
}

TEST(what_cannot_be_is_refused) {
  static const char *const wrong[] = {"a..b", ".a", "a.", "%2Fa~2", "a%01b"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
    char target[64];
    snprintf(target, sizeof target, ITEMS "/indexes/%s", wrong[i]);
    ask(&c, "PUT", target, NULL, NULL);
    assert_problem(&c, 400, "invalid_member");
    assert_non_null(strstr(c.body, "address.city"));
  }
  ask(&c, "PUT", ITEMS "/indexes/a", "If-Match: *\r\n", NULL);
  assert_problem(&c, 400, "invalid_precondition");
  ask(&c, "PUT", ITEMS "/indexes/a", NULL, NULL);
  assert_int_equal(c.status, 201);
  ask(&c, "PUT", ITEMS "/indexes/a", NULL, NULL); /* it is there */
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(only_new_indexes_must_have_no_direction) {
  static const char *const wrong[] = {
      "status,-created", "status,%20created",      "%2Bcreated", "a%20,b", "created%20DESC",
      "created:-1",      "created:asc?unique=true"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
    char target[80];
    snprintf(target, sizeof target, ITEMS "/indexes/%s", wrong[i]);
    ask(&c, "PUT", target, NULL, NULL);
    assert_problem(&c, 400, "invalid_member");
    assert_non_null(strstr(c.body, "both directions"));
  }
  ask(&c, "POST", "/v1/collections", "Content-Type: " NDJSON "\r\n",
      "{\"coracle_backup\":2,\"documents\":0}\n{\"collection\":\"items\",\"index\":\"status,-created\"}\n"
      "{\"end\":true,\"documents\":0}\n");
  assert_int_equal(c.status, 200);
  ask(&c, "PUT", ITEMS "/indexes/status,-created", NULL, NULL);
  assert_int_equal(c.status, 200);
  ask(&c, "DELETE", ITEMS "/indexes/status,-created", NULL, NULL);
  assert_int_equal(c.status, 204);

  /* The advice for a field that really has such a name can be followed. */
  ask(&c, "PUT", ITEMS "/a", JSON, "{}");
  ask(&c, "GET", ITEMS "?-n:eq=1&explain=true", NULL, NULL);
  assert_non_null(strstr(c.body, "PUT " ITEMS "/indexes/%2F-n\""));
  ask(&c, "PUT", ITEMS "/indexes/%2F-n", NULL, NULL);
  assert_int_equal(c.status, 201);
  client_close(&c);
}

TEST(only_new_indexes_must_have_up_to_four_different_fields) {
  static const char *const wrong[] = {ITEMS "/indexes/a,b,c,d,e", ITEMS "/indexes/a,a",
                                      ITEMS "/indexes/a,b,"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
    ask(&c, "PUT", wrong[i], NULL, NULL);
    assert_problem(&c, 400, "invalid_member");
    assert_non_null(strstr(c.body, "1 to 4 different fields"));
  }
  ask(&c, "PUT", ITEMS "/indexes/a,b,c,d", NULL, NULL);
  assert_int_equal(c.status, 201);

  ask(&c, "POST", "/v1/collections", "Content-Type: " NDJSON "\r\n",
      "{\"coracle_backup\":2,\"documents\":0}\n{\"collection\":\"items\",\"index\":\"a,b,c,d,e\"}\n"
      "{\"end\":true,\"documents\":0}\n");
  assert_int_equal(c.status, 200);
  ask(&c, "PUT", wrong[0], NULL, NULL);
  assert_int_equal(c.status, 200);
  ask(&c, "DELETE", wrong[0], NULL, NULL);
  assert_int_equal(c.status, 204);
  ask(&c, "PUT", wrong[0], "Prefer: change=1, change-kind=undo\r\n", NULL);
  assert_int_equal(c.status, 201);
  client_close(&c);
}

TEST(a_backup_has_them) {
  struct client from, to;
  client_open(&from, LEADER, API_REDIRECT);
  ask(&from, "PUT", ITEMS "/a", JSON, "{\"id\":\"a\"}");
  ask(&from, "PUT", ITEMS "/indexes/%2F%22.b", NULL, NULL);
  ask(&from, "PUT", ITEMS "/indexes/price", NULL, NULL);
  ask(&from, "GET", "/v1/collections", "Accept: " NDJSON "\r\n", NULL);
  assert_string_equal(without_time_and_checksum(&from),
                      "{\"coracle_backup\":11,\"revision\":19,\"documents\":1}\n"
                      "{\"collection\":\"items\",\"index\":\"/\\\".b\"}\n"
                      "{\"collection\":\"items\",\"index\":\"price\"}\n"
                      "{\"collection\":\"items\",\"document\":{\"id\":\"a\"}}\n"
                      "{\"end\":true,\"documents\":1}\n");
  client_open(&to, LEADER, API_REDIRECT);
  ask(&to, "POST", "/v1/collections", "Content-Type: " NDJSON "\r\n", from.body);
  if (to.status != 200) fail_msg("%s", to.body);
  ask(&from, "GET", "/v1/indexes", NULL, NULL);
  ask(&to, "GET", "/v1/indexes", NULL, NULL);
  assert_string_equal(to.body, from.body);
  ask(&to, "POST", "/v1/collections?existing=replace", "Content-Type: " NDJSON "\r\n",
      "{\"coracle_backup\":2,\"documents\":0}\n{\"collection\":\"items\",\"index\":\"a..b\"}\n");
  assert_problem(&to, 400, "invalid_backup");
  client_close(&from);
  client_close(&to);
}
