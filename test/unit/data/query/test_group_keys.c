/* Goal: groups come from the keys of indexes wherever those are exact, and documents are read only for the
 * rest. The expected results are computed by hand. test_random_groups.c compares random ones with a scan. */
#include <stdio.h>

#include "api_client.h"
#include "unit.h"

#define NDJSON "Content-Type: application/x-ndjson\r\n"

enum { DOCUMENTS = 3000 }; /* a run of the field "half" takes several steps */

static void open_with_indexes(struct client *c) {
  static const char *const indexes[] = {"half", "third,n,price", "n", "tags"};
  static const char *const prices[] = {"0.10", "-1e2", "null"};
  struct bytes text = {0};
  client_open(c, LEADER, API_REDIRECT);
  for (int n = 0; n < DOCUMENTS; n++)
    bytes_printf(
        &text,
        "{\"id\":\"d%04d\",\"n\":%d,\"half\":%d,\"third\":%d,\"price\":%s,\"tags\":[%d,\"x\",\"x\"]}\n", n, n,
        n % 2, n % 3, prices[n % 3], n % 2);
  ask(c, "POST", ITEMS, NDJSON, bytes_text(&text));
  for (size_t i = 0; i < sizeof indexes / sizeof *indexes; i++) {
    text.n = 0;
    bytes_printf(&text, ITEMS "/indexes/%s", indexes[i]);
    ask(c, "PUT", bytes_text(&text), NULL, NULL);
  }
  bytes_close(&text);
}

static void get(struct client *c, const char *query, const char *more) {
  char target[256];
  snprintf(target, sizeof target, ITEMS "?%s%s", query, more);
  ask(c, "GET", target, NULL, NULL);
  for (char *at = c->body; (at = strchr(at, '"')) != NULL;) *at = '\'';
}

static void expect(struct client *c, const char *query, int examined, const char *groups) {
  char text[64];
  for (c->budget = 1; c->budget < 10000000; c->budget *= 3000) {
    get(c, query, "");
    if (strcmp(c->body, groups) != 0) fail_msg("%s: %s", query, c->body);
  }
  get(c, query, "&explain=true");
  snprintf(text, sizeof text, "'examined':%d,", examined);
  if (strstr(c->body, text) == NULL || strstr(c->body, "'method':'groups'") == NULL)
    fail_msg("%s: %s", query, c->body);
}

TEST(sums_come_from_keys) {
  struct client c;
  open_with_indexes(&c);
  expect(&c, "sum=half&avg=half", 0, "[{'group':{},'count':3000,'sum':{'half':1500},'avg':{'half':0.5}}]");
  expect(&c, "third:eq=0&sum=price", 0, "[{'group':{},'count':1000,'sum':{'price':100}}]");
  assert_non_null(strstr(c.body, "'keys_examined':1000,"));
  expect(&c, "group=third&avg=price", 0,
         "[{'group':{'third':0},'count':1000,'avg':{'price':0.1}},{'group':{'third':1},'count':1000,'avg':{'"
         "price':-100}},"
         "{'group':{'third':2},'count':1000,'avg':{'price':null}}]");
  ask(&c, "POST", ITEMS, JSON, "{\"third\":0,\"price\":[1,2]}");
  expect(&c, "third:eq=0&sum=price", 1, "[{'group':{},'count':1001,'sum':{'price':103}}]");
  ask(&c, "POST", ITEMS, JSON, "{\"id\":\"big\",\"third\":0,\"price\":1e45}");
  get(&c, "third:eq=0&sum=price", "");
  assert_int_equal(c.status, 400);
  assert_non_null(strstr(c.body, "big\\' has a number with more than 45 digits"));
  client_close(&c);
}

TEST(only_the_extremes_among_keys_are_read) {
  struct client c;
  open_with_indexes(&c);
  ask(&c, "POST", ITEMS, NDJSON,
      "{\"third\":1,\"n\":2998.0,\"price\":1}\n{\"third\":0,\"n\":0e0,\"price\":1}\n");
  expect(&c, "sum=n&min=n&max=n", 3,
         "[{'group':{},'count':3002,'sum':{'n':4501498},'min':{'n':0},'max':{'n':2999}}]");
  expect(&c, "third:eq=1&sum=price&max=n", 2,
         "[{'group':{},'count':1001,'sum':{'price':-99999},'max':{'n':2998}}]");
  get(&c, "group=n&max=third", "&explain=true"); /* each entry would have the max of its run */
  assert_non_null(strstr(c.body, "'method':'scan'"));
  expect(&c, "half:eq=0&max=n", 1, "[{'group':{},'count':1500,'max':{'n':2998}}]");
  client_close(&c);
}

TEST(other_indexes_decide_the_filters) {
  struct client c;
  open_with_indexes(&c);
  expect(&c, "n:lt=2001&group=half", 0,
         "[{'group':{'half':0},'count':1001},{'group':{'half':1},'count':1000}]");
  assert_non_null(strstr(c.body, "'intersected':['n']"));
  expect(&c, "n:lt=600&half:eq=1&sum=price", 0, "[{'group':{},'count':300,'sum':{'price':-9990}}]");
  expect(&c, "price:lt=0&group=half", 0,
         "[{'group':{'half':0},'count':500},{'group':{'half':1},'count':500}]");
  /* A few matches are cheaper to read. */
  get(&c, "n:lt=3&group=half", "&explain=true");
  assert_non_null(strstr(c.body, "'page':{'method':'index','index':'n','candidates':3}"));
  client_close(&c);
}

TEST(arrays_are_counted_by_their_elements) {
  struct client c;
  open_with_indexes(&c);
  ask(&c, "POST", ITEMS, NDJSON, "{\"tags\":[]}\n{\"tags\":\"x\"}\n{\"tags\":[\"x\",{}]}\n{}\n");
  expect(&c, "group=tags", 2,
         "[{'group':{'tags':0},'count':1500},{'group':{'tags':1},'count':1500},{'group':{'tags':'x'},'count':"
         "3002},"
         "{'group':{'tags':{}},'count':1},{'group':{},'count':2}]");
  expect(&c, "group=tags&sort=-count&limit=1", 2, "[{'group':{'tags':'x'},'count':3002}]");
  expect(&c, "half:eq=1&group=tags", 0,
         "[{'group':{'tags':1},'count':1500},{'group':{'tags':'x'},'count':1500}]");
  client_close(&c);
}

TEST(extreme_ids_are_at_the_ends_of_the_collection) {
  struct client c;
  open_with_indexes(&c);
  expect(&c, "min=id&max=id", 2, "[{'group':{},'count':3000,'min':{'id':'d0000'},'max':{'id':'d2999'}}]");
  expect(&c, "id:prefix=d1&max=id", 2, "[{'group':{},'count':1000,'max':{'id':'d1999'}}]");
  /* Numbers are not in the collection's order. */
  ask(&c, "POST", ITEMS, NDJSON, "{\"id\":10}\n{\"id\":9}\n");
  get(&c, "min=id", "");
  assert_string_equal(c.body, "[{'group':{},'count':3002,'min':{'id':9}}]");
  client_close(&c);
}

/* Each check would walk all numbers of the index "half", which counts for more than reading its matches. */
TEST(checks_that_can_read_their_documents_are_not_too_costly) {
  enum { CHECKS = 540 };
  static const char read[] = "\"path\":\"items\",\"where\":[\"n:lt=100\"],\"group\":\"half\"";
  struct client c;
  struct bytes body = {0};
  open_with_indexes(&c);
  expect(&c, "n:lt=100&group=half", 0, "[{'group':{'half':0},'count':50},{'group':{'half':1},'count':50}]");
  bytes_printf(&body, "{\"reads\":[{%s}]}", read);
  ask(&c, "POST", "/v1/reads", JSON, bytes_text(&body));
  const char *etag = strstr(c.body, "\"etag\":") + strlen("\"etag\":");
  etag += strspn(etag, "\"\\");
  body.n = 0;
  bytes_append_string(&body, "{\"operations\":[");
  for (int i = 0; i < CHECKS; i++)
    bytes_printf(&body, "{\"method\":\"check\",%s,\"if_match\":\"%.32s\"},", read, etag);
  bytes_append_string(&body, "{\"method\":\"delete\",\"path\":\"items/d2999\"}]}");
  ask(&c, "POST", "/v1/transactions", JSON, bytes_text(&body));
  if (c.status != 200) fail_msg("%s", c.body);
  bytes_close(&body);
  client_close(&c);
}
