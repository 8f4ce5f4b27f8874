/* Goal: indexes are declared, shown and removed; and a list has the same answer with them as without,
 * whatever it asks for and whatever is written meanwhile. Method for the latter: two nodes get the same
 * documents, one of them has indexes, and both are asked the same questions at random, page by page. */
#include <stdio.h>
#include <stdlib.h>

#include "api_client.h"
#include "base/random.h"
#include "unit.h"

#define NDJSON "application/x-ndjson"

/* ---- Requests ---- */

static void indexes_are_declared_and_removed(void **state) {
  (void)state;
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
                      "\"fields\":[\"price\"],\"memory_bytes\":128}";
  assert_string_equal(c.body, price);
  ask(&c, "GET", ITEMS "/indexes/price", NULL, NULL);
  assert_string_equal(c.body, price);
  ask(&c, "PUT", "/v1/collections/none/indexes/%2Fa.b", NULL, NULL);
  assert_int_equal(c.status, 201);
  ask(&c, "GET", "/v1/indexes", NULL, NULL);
  assert_string_equal(c.body,
                      "[{\"collection\":\"items\",\"member\":\"price\",\"state\":\"ready\",\"documents\":1,"
                      "\"fields\":[\"price\"],\"memory_bytes\":128},"
                      "{\"collection\":\"none\",\"member\":\"/a.b\",\"state\":\"ready\",\"documents\":0,"
                      "\"fields\":[\"/a.b\"],\"memory_bytes\":0}]");
  ask(&c, "PUT", "/v1/collections/none/indexes/status,a%22b", NULL, NULL);
  assert_int_equal(c.status, 201);
  assert_non_null(strstr(c.body, "\"fields\":[\"status\",\"a\\\"b\"]"));
  ask(&c, "DELETE", ITEMS, NULL, NULL); /* the declaration stays */
  assert_int_equal(c.status, 204);
  ask(&c, "DELETE", ITEMS "/indexes/price", NULL, NULL);
  assert_int_equal(c.status, 204);
  for (int i = 0; i <= STORE_INDEXES_OF_ONE_MAX; i++) {
    char target[64];
    snprintf(target, sizeof target, ITEMS "/indexes/m%d", i);
    ask(&c, "PUT", target, NULL, NULL);
  }
  assert_problem(&c, 409, "too_many_indexes");
  client_close(&c);
}

static void what_cannot_be_is_refused(void **state) {
  (void)state;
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
  fake_replica_downgrade(c.replica);
  ask(&c, "PUT", ITEMS "/indexes/b", NULL, NULL);
  assert_problem(&c, 409, "cluster_too_old");
  assert_int_equal(fake_replica_waiting(c.replica), 0);
  ask(&c, "PUT", ITEMS "/indexes/a", NULL, NULL); /* it is there */
  assert_int_equal(c.status, 200);
  client_close(&c);
}

static void a_backup_has_them(void **state) {
  (void)state;
  struct client from, to;
  client_open(&from, LEADER, API_REDIRECT);
  ask(&from, "PUT", ITEMS "/a", JSON, "{\"id\":\"a\"}");
  ask(&from, "PUT", ITEMS "/indexes/%2F%22.b", NULL, NULL);
  ask(&from, "PUT", ITEMS "/indexes/price", NULL, NULL);
  ask(&from, "GET", "/v1/collections", "Accept: " NDJSON "\r\n", NULL);
  assert_string_equal(from.body, "{\"coracle_backup\":2,\"revision\":19,\"documents\":1}\n"
                                 "{\"collection\":\"items\",\"index\":\"/\\\".b\"}\n"
                                 "{\"collection\":\"items\",\"index\":\"price\"}\n"
                                 "{\"collection\":\"items\",\"document\":{\"id\":\"a\"}}\n"
                                 "{\"end\":true,\"documents\":1}\n");
  client_open(&to, LEADER, API_REDIRECT);
  fake_replica_downgrade(to.replica);
  ask(&to, "POST", "/v1/collections", "Content-Type: " NDJSON "\r\n", from.body);
  assert_problem(&to, 409, "cluster_too_old");
  assert_non_null(strstr(to.body, "Nothing was stored"));
  client_close(&to);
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

/* ---- Lists ---- */

enum { DOCUMENTS_N = 400 };

static const char *const values[] = {"null",    "true",  "false",     "0",         "-1",
                                     "1.0",     "1",     "12e-1",     "\"\"",      "\"1\"",
                                     "\"a\"",   "\"A\"", "\"abc\"",   "\"aBd\"",   "\"b\"",
                                     "\"B b\"", "[]",    "[\"a\",1]", "{\"x\":1}", "\"\\u0061\""};
static const char *const operands[] = {"null",   "true",    "0",   "1",        "1.2", "-1",
                                       "",       "a",       "A",   "ab",       "b",   "abc",
                                       "%22%22", "%221%22", "1,a", "true,b,7", "[]"};
static const char *const operators[] = {"eq", "ne", "lt",       "lte",        "gt",       "gte",
                                        "in", "in", "contains", "startsWith", "endsWith", "exists"};
#define PICK(from) from[random_below(r, sizeof(from) / sizeof *(from))]

/* "few" has a few values, "many" as many as there are documents, or is missing; some documents are so long
 * that nobody looks for their last members. */
static void write_document(struct random *r, char *out) {
  const int filler = random_below(r, 40) == 0 ? 5000 : 0;
  out += sprintf(out, "{\"few\":%s,\"at\":{\"x\":%s}", PICK(values), PICK(values));
  out += sprintf(out, ",\"filler\":\"%0*d\"", filler, 0);
  if (random_below(r, 10) > 0) out += sprintf(out, ",\"many\":%d", (int)random_below(r, DOCUMENTS_N));
  if (random_below(r, 30) == 0) out += sprintf(out, ",\"rare\":%s", PICK(values));
  sprintf(out, "}");
}

static void write_both(struct client *c, struct random *r) {
  char target[64], body[8192];
  const bool removes = random_below(r, 10) == 0;
  snprintf(target, sizeof target, ITEMS "/d%d", (int)random_below(r, DOCUMENTS_N));
  write_document(r, body);
  for (int i = 0; i < 2; i++) ask(&c[i], removes ? "DELETE" : "PUT", target, JSON, removes ? NULL : body);
  assert_int_equal(c[0].status, c[1].status);
}

static void write_question(struct random *r, char *out) {
  static const char *const indexed[] = {"few", "at.x", "many", "rare", "other"};
  out += sprintf(out, ITEMS "?limit=%d", 1 + (int)random_below(r, 30));
  for (uint64_t n = random_below(r, 3); n > 0; n--) {
    const char *operator= PICK(operators);
    const char *member = PICK(indexed);
    if (strcmp(operator, "exists") == 0)
      out += sprintf(out, "&%s:exists=%s", member, random_below(r, 2) == 0 ? "true" : "false");
    else if (random_below(r, 2) == 0)
      out += sprintf(out, "&%s:%s=%d", member, operator,(int) random_below(r, DOCUMENTS_N));
    else
      out += sprintf(out, "&%s:%s=%s", member, operator, PICK(operands));
  }
  if (random_below(r, 2) == 0)
    out += sprintf(out, "&sort=%s%s%s", random_below(r, 2) == 0 ? "-" : "", PICK(indexed),
                   random_below(r, 3) == 0 ? ",-few" : "");
  if (random_below(r, 4) == 0) out += sprintf(out, "&offset=%d", (int)random_below(r, 50));
  if (random_below(r, 3) == 0) out += sprintf(out, "&count=false");
  if (random_below(r, 10) == 0) sprintf(out, "&q=b");
}

/* The next page's, or empty. */
static void follow(struct client *c, char *target) {
  const char *link = header(c, "Link");
  target[0] = '\0';
  if (link != NULL) sscanf(link, "<%8191[^>]>", target);
}

static void compare_lists(struct client *c, struct random *r) {
  char target[8192], next[8192], total[32];
  const bool exports = random_below(r, 5) == 0;
  write_question(r, target);
  if (exports && strstr(target, "sort=") != NULL) return;
  for (int pages = 0; pages < 4 && target[0] != '\0'; pages++) {
    for (int i = 0; i < 2; i++) ask(&c[i], "GET", target, exports ? "Accept: " NDJSON "\r\n" : NULL, NULL);
    if (c[0].status != 200 || strcmp(c[0].body, c[1].body) != 0)
      fail_msg("%s:\n%d %s\nwith indexes:\n%s", target, c[0].status, c[0].body, c[1].body);
    const char *count = header(&c[0], "X-Total-Count");
    snprintf(total, sizeof total, "%s", count != NULL ? count : "");
    count = header(&c[1], "X-Total-Count");
    assert_string_equal(total, count != NULL ? count : "");
    follow(&c[0], next);
    follow(&c[1], target);
    assert_string_equal(next, target);
  }
}

static void lists_are_the_same_with_indexes(void **state) {
  (void)state;
  static const char *const declared[] = {"few", "at.x", "many", "rare"};
  struct random random = {4}, *r = &random;
  struct client c[2];
  size_t slices[2] = {0, 0};
  for (int i = 0; i < 2; i++) client_open(&c[i], LEADER, API_REDIRECT);
  for (int i = 0; i < DOCUMENTS_N * 2; i++) write_both(c, r);
  for (int i = 0; i < 4; i++) {
    char target[64];
    snprintf(target, sizeof target, ITEMS "/indexes/%s", declared[i]);
    ask(&c[1], "PUT", target, NULL, NULL);
    assert_int_equal(c[1].status, 201);
  }
  for (int i = 0; i < 4000; i++) {
    if (i % 4 == 0) write_both(c, r);
    compare_lists(c, r);
  }
  static const char *const fast[] = {"many:eq=7", "many:in=7,9", "sort=many&limit=5", "sort=-many&limit=5"};
  for (size_t i = 0; i < sizeof fast / sizeof *fast; i++) {
    char target[64];
    snprintf(target, sizeof target, ITEMS "?%s", fast[i]);
    for (int j = 0; j < 2; j++) {
      c[j].budget = 2000;
      ask(&c[j], "GET", target, NULL, NULL);
      slices[j] = c[j].slices;
    }
    if (slices[1] * 2 > slices[0]) fail_msg("%s: %zu slices, %zu without", fast[i], slices[1], slices[0]);
  }
  for (int i = 0; i < 2; i++) client_close(&c[i]);
}

UNIT(indexes) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(indexes_are_declared_and_removed),
      cmocka_unit_test(what_cannot_be_is_refused),
      cmocka_unit_test(a_backup_has_them),
      cmocka_unit_test(lists_are_the_same_with_indexes),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
