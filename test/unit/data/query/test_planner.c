/* Goal: a list with indexes costs about what its page costs, also with its count and on later pages; and it
 * says what it did. Method: two nodes get the same orders, and one has indexes. Their answers must be equal,
 * and Server-Timing of the one with indexes says how many documents it has examined. */
#include <stdio.h>
#include <stdlib.h>

#include "api_client.h"
#include "unit.h"

#define ORDERS "/v1/collections/orders"
#define NDJSON "application/x-ndjson"

enum { ORDERS_N = 7000, PAGE = 21 /* documents, with the one that shows that there is a next page */ };

struct pair {
  struct client plain, indexed;
};

static void import(struct pair *p, struct bytes *lines) {
  struct client *both[] = {&p->plain, &p->indexed};
  for (size_t i = 0; i < 2; i++) {
    ask_bytes(both[i], "POST", ORDERS, "Content-Type: " NDJSON "\r\n", slice_of_bytes(lines));
    if (both[i]->status != 200) fail_msg("%s", both[i]->body);
  }
  bytes_close(lines);
}

static void declare(struct pair *p, const char *name) {
  char target[128];
  snprintf(target, sizeof target, ORDERS "/indexes/%s", name);
  ask(&p->indexed, "PUT", target, NULL, NULL);
  assert_int_equal(p->indexed.status, 201);
}

/* A seventh of the orders is open, and the oldest tenth is archived. */
static struct pair *open_orders(int n) {
  static const char *const statuses[] = {"open", "paid", "sent", "done", "lost", "late", "void"};
  struct pair *p = calloc(1, sizeof *p);
  struct bytes lines = {0};
  client_open(&p->plain, LEADER, API_REDIRECT);
  client_open(&p->indexed, LEADER, API_REDIRECT);
  for (int i = 0; i < n; i++)
    bytes_printf(&lines,
                 "{\"id\":\"o%05d\",\"user\":\"u%d\",\"status\":\"%s\",\"total\":%d,\"created\":%d,"
                 "\"archived\":%s,\"tags\":[\"t%d\",\"all\"]}\n",
                 i, i % 200, statuses[i % 7], i * 37 % 1000, 100000 + i, i < n / 10 ? "true" : "false",
                 i % 100);
  import(p, &lines);
  return p;
}

static void close_orders(struct pair *p) {
  client_close(&p->plain);
  client_close(&p->indexed);
  free(p);
}

static void assert_same_header(struct pair *p, const char *name) {
  const char *value = header(&p->plain, name);
  char *expected = value != NULL ? strdup(value) : NULL;
  assert_header(&p->indexed, name, expected);
  free(expected);
}

static void ask_both(struct pair *p, const char *target, const char *headers) {
  ask(&p->plain, "GET", target, headers, NULL);
  ask(&p->indexed, "GET", target, headers, NULL);
  if (p->plain.status != 200 || strcmp(p->plain.body, p->indexed.body) != 0)
    fail_msg("%s:\n%.500s\nwith indexes:\n%.500s", target, p->plain.body, p->indexed.body);
  assert_same_header(p, "X-Total-Count");
  assert_same_header(p, "Link");
}

/* Checks the first three pages of a list. */
static void assert_examines(struct pair *p, const char *query, unsigned long most) {
  char target[512];
  snprintf(target, sizeof target, ORDERS "?limit=20&%s", query);
  for (int page = 0; page < 3; page++) {
    ask_both(p, target, NULL);
    const char *timing = header(&p->indexed, "Server-Timing");
    if (strtoul(timing + strlen("examined;desc="), NULL, 10) > most) fail_msg("%s: %s", target, timing);
    const char *link = header(&p->indexed, "Link");
    if (link == NULL) break;
    assert_int_equal(sscanf(link, "<%511[^>]>", target), 1);
  }
}

TEST(single_fields_serve_the_common_lists) {
  static const char *const fields[] = {"user", "status", "created", "tags", "total"};
  struct pair *p = open_orders(ORDERS_N);
  for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) declare(p, fields[i]);
  assert_examines(p, "user:eq=u77&sort=-created", ORDERS_N / 200);
  assert_examines(p, "status:eq=open&sort=-created", 7 * PAGE);
  assert_header(&p->indexed, "Server-Timing",
                "examined;desc=147, index;desc=\"created\", count;desc=\"status\"");
  assert_examines(p, "status:in=open,paid&sort=-created", 4 * PAGE);
  assert_examines(p, "status:ne=open&sort=-created", 2 * PAGE);
  assert_examines(p, "created:gte=103000&sort=created", PAGE);
  assert_examines(p, "created:gt=103000&created:lt=105000&sort=-created", PAGE);
  assert_examines(p, "tags:contains=t77", PAGE);
  assert_examines(p, "tags:contains=all&sort=-total", 2 * PAGE);
  assert_examines(p, "status:eq=open", PAGE);
  assert_examines(p, "status:startsWith=OP", PAGE);
  assert_examines(p, "total:lt=500", 3 * PAGE);
  assert_examines(p, "sort=-status", PAGE); /* ids ascend within a large group */
  assert_examines(p, "status:eq=none&sort=-created", 0);
  assert_examines(p, "status:eq=open&total:gte=500&sort=-created", ORDERS_N / 7);
  assert_examines(p, "status:eq=open&total:gte=500&sort=-created&count=false", 20 * PAGE);
  close_orders(p);
}

TEST(a_page_with_all_documents_takes_its_order_from_an_index) {
  struct pair *p = open_orders(500);
  declare(p, "created");
  ask_both(p, ORDERS "?sort=-created&limit=1000&count=false", NULL);
  assert_header(&p->indexed, "Server-Timing", "examined;desc=500, index;desc=\"created\"");
  close_orders(p);
}

TEST(compound_indexes_serve_equal_values_and_then_an_order) {
  struct pair *p = open_orders(ORDERS_N);
  declare(p, "status,created");
  declare(p, "tags,total");
  declare(p, "archived,user,total");
  assert_examines(p, "status:eq=open&sort=-created", PAGE);
  assert_examines(p, "status:eq=open&sort=created", PAGE);
  assert_examines(p, "status:in=open,paid&sort=-created", 2 * PAGE);
  assert_examines(p, "status:in=open,paid&sort=-status,created", 2 * PAGE);
  assert_examines(p, "status:eq=open&created:lt=104000&sort=-created", PAGE);
  assert_examines(p, "sort=status,-created", PAGE);
  assert_examines(p, "tags:contains=t7&sort=-total", PAGE);
  assert_examines(p, "archived:eq=false&sort=-user,total", PAGE);
  close_orders(p);
}

TEST(a_walk_that_finds_too_little_changes_over) {
  struct pair *p = open_orders(ORDERS_N);
  declare(p, "archived");
  declare(p, "created");
  assert_examines(p, "archived:eq=true&sort=created", PAGE);
  assert_examines(p, "id:lt=o00700&sort=-created", 2 * ORDERS_N / 10 + PAGE);
  ask(&p->indexed, "GET", ORDERS "?id:lt=o00700&sort=-created&limit=20&count=false&explain=true", NULL, NULL);
  assert_non_null(strstr(p->indexed.body,
                         "{\"page\":{\"method\":\"ids\",\"index\":null,\"candidates\":700},"
                         "\"abandoned\":{\"method\":\"walk\",\"index\":\"created\",\"candidates\":7000},"));
  /* With an index for the filter, the walk goes on among the numbers of its documents. */
  assert_examines(p, "archived:eq=true&sort=-created", 200);
  ask(&p->indexed, "GET", ORDERS "?archived:eq=true&sort=-created&limit=20&explain=true", NULL, NULL);
  assert_string_equal(
      p->indexed.body,
      "{\"page\":{\"method\":\"walk\",\"index\":\"created\",\"candidates\":7000},"
      "\"abandoned\":null,"
      "\"count\":{\"method\":\"ranks\",\"index\":\"archived\",\"candidates\":700},"
      "\"intersected\":[\"archived\"],\"examined\":166,\"keys_examined\":7021,\"returned\":20,"
      "\"advice\":\"PUT /v1/collections/orders/indexes/archived,created\"}");
  /* In the order of ids the scan has given matches already, and must not repeat them. */
  struct bytes early = {0};
  bytes_append_string(&early, "{\"id\":\"a\",\"created\":200000}\n");
  import(p, &early);
  assert_examines(p, "created:gte=106500", 5 * 500);
  close_orders(p);
}

/* Pages end before, among and after values that are too long for a key, and a document that is too long to
 * read twice. The last list's walk changes over after its first matches. */
TEST(a_page_continues_where_the_order_of_its_index_ends) {
  static const char *const queries[] = {"sort=-total", "total:gte=2000&sort=total", "sort=created"};
  struct pair *p = open_orders(ORDERS_N);
  struct bytes lines = {0};
  char target[128];
  for (int i = 0; i < 4; i++) {
    bytes_printf(&lines, "{\"id\":\"long%d\",\"total\":\"m%0300d\"}\n", i, i * 3 % 4);
    bytes_printf(&lines, "{\"id\":\"z%d\",\"total\":\"z%d\",\"created\":%d}\n", i, i / 2, i);
    bytes_printf(&lines, "{\"id\":\"wide%d\",\"text\":\"%0*d\",\"total\":%d,\"created\":%d}\n", i,
                 i == 2 ? 20000 : 1, 0, 2000 + i, i);
  }
  import(p, &lines);
  declare(p, "total");
  declare(p, "created");
  for (size_t i = 0; i < sizeof queries / sizeof *queries; i++) {
    for (int limit = 1; limit < 14; limit++) {
      snprintf(target, sizeof target, ORDERS "?%s&limit=%d&count=false", queries[i], limit);
      ask_both(p, target, NULL);
    }
  }
  for (int i = 0; i < 3; i++) bytes_printf(&lines, "{\"id\":\"a%d\",\"created\":%d}\n", i, 300000 - i);
  import(p, &lines);
  ask_both(p, ORDERS "?id:lt=o00700&sort=-created&limit=20&count=false", NULL);
  ask(&p->indexed, "GET", ORDERS "?id:lt=o00700&sort=-created&limit=20&count=false&explain=true", NULL, NULL);
  assert_non_null(strstr(p->indexed.body, "\"abandoned\":{\"method\":\"walk\""));
  close_orders(p);
}

/* Checks a list, and that its plan has this text. */
static void assert_plan(struct pair *p, const char *query, unsigned long most, const char *text) {
  char target[512];
  assert_examines(p, query, most);
  snprintf(target, sizeof target, ORDERS "?limit=20&explain=true&%s", query);
  ask(&p->indexed, "GET", target, NULL, NULL);
  if (strstr(p->indexed.body, text) == NULL) fail_msg("%s: %s", query, p->indexed.body);
}

TEST(later_fields_are_tested_on_the_keys) {
  struct pair *p = open_orders(ORDERS_N);
  declare(p, "status,created,total");
  assert_plan(p, "status:eq=open&total:gt=900&sort=-created&count=false", PAGE + 1, "\"keys_examined\":");
  assert_plan(p, "status:eq=open&total:gt=500&sort=-created", PAGE + 1, "\"count\":{\"method\":\"keys\"");
  assert_plan(p, "status:eq=open&total:lt:or=50&created:gt:or=106900&sort=created", 64,
              "\"keys_examined\":1000,");
  assert_plan(p, "status:eq=open&total:notIn=0,7,14,21,28,35,42,49,56,63&sort=created", 64,
              "\"method\":\"keys\"");
  close_orders(p);
}

TEST(a_first_field_with_few_values_is_skipped) {
  struct pair *p = open_orders(ORDERS_N);
  declare(p, "status,created");
  assert_plan(p, "created:gt=106900&sort=created", 7 * PAGE, "\"candidates\":99,\"skips\":true");
  assert_plan(p, "status:ne=open&created:gt=106993", 6, "\"candidates\":6,\"skips\":true");
  assert_plan(p, "sort=-created", 7 * PAGE, "\"skips\":true");
  close_orders(p);
}

TEST(indexes_are_intersected_without_reading_documents) {
  static const char *const fields[] = {"status", "total", "created", "tags", "archived", "user"};
  struct pair *p = open_orders(ORDERS_N);
  for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) declare(p, fields[i]);
  assert_plan(p, "status:eq=open&total:lt=500&sort=-created", PAGE, "\"intersected\":[\"status\",\"total\"]");
  assert_plan(p, "status:eq:or=open&total:lt:or=100&sort=-created", PAGE, "\"count\":{\"method\":\"keys\"");
  assert_plan(p, "tags:containsAny=t1,t2,t3,t4,t5,t6&status:eq=open&sort=total", 60, "\"method\":\"keys\"");
  /* Only the 700 archived orders are taken away from the 1,000 open ones. */
  assert_examines(p, "status:eq=open&archived:eq=false&sort=-created", PAGE);
  ask(&p->indexed, "POST", "/v1/reads", JSON,
      "{\"reads\":[{\"path\":\"orders\",\"filter\":{\"status\":\"open\",\"archived\":false},\"limit\":0,"
      "\"explain\":true}]}");
  assert_non_null(strstr(p->indexed.body, "\"examined\":0,\"keys_examined\":1700,"));
  close_orders(p);
}

/* An intersection replaces the first plan, which may have begun to count. */
TEST(a_second_plan_counts_from_the_start) {
  static const char *const fields[] = {"buyer", "recipient", "email", "mixed"};
  static const char *const filters[] = {"buyer:eq:or=7&recipient:eq:or=7&email:eqCaseless:or=c7@example.org",
                                        "buyer:eq:or=7&recipient:lt:or=9",
                                        "buyer:lt=9&recipient:gt=5",
                                        "filter=%7B%22mixed%22:%7B%22lt%22:5%7D%7D",
                                        "mixed:gte=%2215%22",
                                        "mixed:ne=3",
                                        "mixed:contains=3"};
  static const char *const orders[] = {"", "&sort=-buyer", "&sort=email,-mixed", "&sort=none,buyer"};
  static const char *const types[][2] = {{"", ""}, {"\"", "\""}, {"[", "]"}};
  struct pair *p = open_orders(1);
  struct bytes lines = {0};
  char query[256];
  for (int i = 0; i < 3000; i++)
    bytes_printf(
        &lines,
        "{\"id\":\"o%05d\",\"buyer\":%d,\"recipient\":%d,\"email\":\"C%d@example.org\",\"mixed\":%s%d%s}\n",
        i, i % 20, i % 20, i % 20, types[i % 3][0], i % 20, types[i % 3][1]);
  import(p, &lines);
  for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) declare(p, fields[i]);
  for (size_t i = 0; i < sizeof filters / sizeof *filters; i++) {
    for (size_t k = 0; k < sizeof orders / sizeof *orders; k++) {
      snprintf(query, sizeof query, ORDERS "?limit=20&%s%s", filters[i], orders[k]);
      ask_both(p, query, NULL);
      if (i == 0) assert_header(&p->indexed, "X-Total-Count", "150");
    }
  }
  close_orders(p);
}

TEST(a_count_seeks_no_first_document) {
  struct pair *p = open_orders(ORDERS_N);
  declare(p, "created");
  ask(&p->indexed, "POST", "/v1/reads", JSON,
      "{\"reads\":[{\"path\":\"orders\",\"filter\":{\"created\":{\"gte\":106000}},\"limit\":0,\"explain\":"
      "true}]}");
  assert_non_null(strstr(p->indexed.body, "\"candidates\":1000},\"examined\":0,"));
  close_orders(p);
}

/* The walk finds its 301 matches at once. The planner expects otherwise, and adds the keys of "early". */
TEST(checks_that_pass_without_an_intersection_are_not_too_costly) {
  static const char read[] =
      "\"path\":\"orders\",\"filter\":{\"early\":true},\"sort\":\"n\",\"limit\":300,\"count\":false";
  struct pair *p = open_orders(1);
  struct client *c = &p->indexed;
  struct bytes text = {0};
  char etag[33];
  for (int i = 0; i < 8000; i++)
    bytes_printf(&text, "{\"id\":%d,\"n\":%d,\"early\":%s}\n", i, i, i < 2000 ? "true" : "false");
  import(p, &text);
  declare(p, "n");
  declare(p, "early");
  bytes_printf(&text, "{\"reads\":[{%s,\"documents\":false},{%s,\"explain\":true}]}", read, read);
  ask(c, "POST", "/v1/reads", JSON, bytes_text(&text));
  assert_non_null(strstr(c->body, "\"examined\":301,\"keys_examined\":2301,"));
  assert_int_equal(sscanf(strstr(c->body, "\"etag\""), "\"etag\":\"\\\"%32[0-9a-f]", etag), 1);
  text.n = 0;
  bytes_append_string(&text, "{\"operations\":[");
  for (int i = 0; i < 300; i++)
    bytes_printf(&text, "{\"method\":\"check\",%s,\"if_match\":\"%s\"},", read, etag);
  bytes_append_string(&text, "{\"method\":\"delete\",\"path\":\"orders/1\"}]}");
  ask(c, "POST", "/v1/transactions", JSON, bytes_text(&text));
  assert_int_equal(c->status, 200);
  bytes_close(&text);
  close_orders(p);
}

TEST(an_offset_among_several_values_is_searched) {
  struct pair *p = open_orders(ORDERS_N);
  declare(p, "status,created");
  assert_examines(p, "status:in=open,paid,void&sort=-created&offset=2500", 5 * PAGE);
  assert_examines(p, "status:in=open,paid,void&sort=created&offset=2990", 5 * PAGE);
  assert_examines(p, "status:in=open,paid,void&sort=created&offset=4000", 5 * PAGE);
  close_orders(p);
}

#define ANY(field, filter) "filter={%22" field "%22:{%22any%22:" filter "}}"

/* Every tenth order has 100 lines. Ids begin with digits, as those of ULIDs and UUIDs do. */
static struct pair *open_orders_with_lines(int n) {
  struct pair *p = open_orders(1);
  struct bytes lines = {0};
  for (int i = 0; i < n; i++) {
    bytes_printf(&lines, "{\"id\":\"%d\",\"name\":\"%s%d\",\"shop\":\"s%d\",\"scores\":[%d,%d],\"lines\":[",
                 i * 7, i % 2 == 0 ? "Éva" : "eva", i, i % 3, i, i + 1);
    for (int k = 0; k < (i % 10 == 0 ? 99 : 1); k++) bytes_printf(&lines, "{\"sku\":%d},", k);
    bytes_printf(&lines, "{\"sku\":\"p%d\",\"n\":%d}]}\n", i % 11, i % 2);
  }
  import(p, &lines);
  declare(p, "lines.*.sku");
  declare(p, "shop,lines.*.sku");
  declare(p, "scores");
  declare(p, "shop");
  declare(p, "name?collation=caseless");
  declare(p, "shop,name?collation=caseless");
  return p;
}

TEST(an_index_with_a_later_wildcard_serves_contains_on_its_first_field) {
  struct pair *p = open_orders(1000);
  struct bytes line = {0};
  declare(p, "tags,lines.*.sku");
  assert_examines(p, "tags:contains=t7", 10);
  bytes_append_string(&line, "{\"id\":\"o00001\",\"tags\":[");
  for (int i = 0; i < 40; i++) bytes_printf(&line, "%d,", i);
  bytes_append_string(&line, "\"t7\"],\"lines\":[{\"sku\":1}]}\n");
  import(p, &line);
  assert_examines(p, "tags:contains=t7", 11);
  assert_examines(p, "tags:contains=t7&lines.*.sku:eq=1", 1);
  close_orders(p);
}

/* Returns the work of a page, in slices of 100 units. */
static size_t work_of_page(struct pair *p, const char *query, int offset) {
  char target[256];
  const int query_at = snprintf(target, sizeof target, ORDERS "?limit=20&");
  snprintf(target + query_at, sizeof target - (size_t)query_at, "%s&offset=%d", query, offset);
  assert_examines(p, target + query_at, PAGE + 1); /* an order by id reads the cursor's document again */
  p->indexed.budget = 100;
  ask(&p->indexed, "GET", target, NULL, NULL);
  return p->indexed.slices;
}

TEST(pages_and_totals_cost_the_same_with_ten_times_the_documents) {
  enum { FEW = 300 };
  static const struct {
    const char *query;
    int offset; /* among the few documents */
  } lists[] = {{"lines.*.sku:eq=p3", 0},
               {"lines.*.sku:eq=77", 0},
               {"shop:eq=s1&lines.*.sku:eq=0", 70},
               {ANY("lines", "{%22sku%22:%22p3%22}"), 0},
               {ANY("scores", "{%22gt%22:5,%22lt%22:12}"), 0},
               {"scores.*:in=7,8,99", 0},
               {"sort=name&collation=caseless", 0},
               {"sort=-name&collation=caseless", 270},
               {"shop:eq=s1&sort=name&collation=caseless", 0},
               {"name:inCaseless=EVA7,eva9", 0},
               {"sort=-id", 0},
               {"sort=id", 270},
               {"shop:eq=s1&sort=-id", 70},
               {"sort=-shop,-id", 190},
               {"sort=shop,-name", 190},
               {"count=true", 270}};
  struct pair *few = open_orders_with_lines(FEW), *many = open_orders_with_lines(10 * FEW);
  for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
    const size_t little = work_of_page(few, lists[i].query, lists[i].offset),
                 much = work_of_page(many, lists[i].query, 10 * lists[i].offset);
    if (2 * much > 3 * little)
      fail_msg("%s: %zu slices, and %zu with few documents", lists[i].query, much, little);
  }
  close_orders(few);
  close_orders(many);
}

TEST(only_ranks_reach_beyond_the_limit_of_sorted_lists) {
  struct client c;
  struct bytes lines = {0};
  client_open(&c, LEADER, API_REDIRECT);
  for (int i = 0; i < 100010; i++) bytes_printf(&lines, "{\"id\":\"%06d\"}\n", i);
  ask_bytes(&c, "POST", ORDERS, "Content-Type: " NDJSON "\r\n", slice_of_bytes(&lines));
  ask(&c, "GET", ORDERS "?sort=-id&offset=100008", NULL, NULL);
  assert_string_equal(c.body, "[{\"id\":\"000001\"},{\"id\":\"000000\"}]");
  assert_header(&c, "Link", NULL);
  ask(&c, "GET", ORDERS "?sort=n&offset=100008", NULL, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  bytes_close(&lines);
  client_close(&c);
}

TEST(ids_are_walked_only_while_all_are_strings) {
  struct pair *p = open_orders(100);
  struct client *c = &p->plain;
  static const struct {
    const char *method, *target, *body, *first, *timing;
  } writes[] = {{"PUT", ORDERS "/10", "{}", "[{\"id\":\"10\"}]", "examined;desc=2"},
                {"PUT", ORDERS "/9", "{\"a\":1,\"id\":9}", "[{\"id\":9}]", "examined;desc=102"},
                {"PUT", ORDERS "/8", "{\"id\":8}", "[{\"id\":8}]", "examined;desc=103"},
                {"DELETE", ORDERS "/8", NULL, "[{\"id\":9}]", "examined;desc=102"},
                {"PUT", ORDERS "/9", "{\"id\":\"9\"}", "[{\"id\":\"10\"}]", "examined;desc=2"}};
  for (size_t i = 0; i < sizeof writes / sizeof *writes; i++) {
    ask(c, writes[i].method, writes[i].target, writes[i].body != NULL ? JSON : NULL, writes[i].body);
    ask(c, "GET", ORDERS "?sort=id&limit=1&fields=id", NULL, NULL);
    assert_string_equal(c->body, writes[i].first);
    assert_header(c, "Server-Timing", writes[i].timing);
  }
  close_orders(p);
}

TEST(ranges_of_ids_need_no_index) {
  struct pair *p = open_orders(ORDERS_N);
  struct bytes lines = {0};
  assert_examines(p, "id:gte=o03000&id:lt=o05000", PAGE);
  assert_header(&p->indexed, "X-Total-Count", "2000");
  assert_examines(p, "id:startsWith=O06", PAGE);
  assert_header(&p->indexed, "X-Total-Count", "1000");
  bytes_append_string(&lines, "{\"id\":10}\n{\"id\":\"11\"}\n{\"id\":-3}\n{\"id\":\"95\"}\n{\"id\":8}\n");
  import(p, &lines);
  static const char *const cases[][2] = {
      {"id:gte=%229%22&id:lt=o&fields=id", "[{\"id\":\"95\"}]"},
      {"id:gte=9&sort=none&fields=id", "[{\"id\":10},{\"id\":\"11\"},{\"id\":\"95\"}]"},
      {"id:lte=9&fields=id", "[{\"id\":-3},{\"id\":8}]"},
      {"filter=%7B%22id%22:%7B%22lte%22:9%7D%7D&fields=id", "[{\"id\":-3},{\"id\":8}]"},
      {"id:startsWith=1&fields=id", "[{\"id\":\"11\"}]"},
      {"id:gt=o06998&fields=id", "[{\"id\":\"o06999\"}]"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    char target[128];
    snprintf(target, sizeof target, ORDERS "?%s", cases[i][0]);
    ask(&p->plain, "GET", target, NULL, NULL);
    assert_string_equal(p->plain.body, cases[i][1]);
  }
  close_orders(p);
}

TEST(an_array_with_both_meanings_of_the_operand_comes_once) {
  struct pair *p = open_orders(100);
  struct bytes lines = {0};
  declare(p, "tags");
  bytes_append_string(&lines, "{\"id\":\"a\",\"tags\":[5,\"5\"]}\n{\"id\":\"b\",\"tags\":[5.0]}\n"
                              "{\"id\":\"c\",\"tags\":[\"5\"]}\n{\"id\":\"d\",\"tags\":\"a5\"}\n");
  import(p, &lines);
  assert_examines(p, "tags:contains=5", 10);
  assert_header(&p->indexed, "X-Total-Count", "4");
  close_orders(p);
}

/* Appends `n` values: the prefix with the numbers 0, step, 2 * step and so on. */
static void append_values(struct bytes *target, const char *filter, const char *prefix, int n, int step) {
  bytes_append_string(target, filter);
  for (int i = 0; i < n; i++) bytes_printf(target, "%s%s%d", i > 0 ? "," : "", prefix, i * step);
}

/* Checks a list's count and work, also in the smallest slices. Releases `target`. */
static void assert_long_list(struct pair *p, struct bytes *target, const char *total, unsigned long most) {
  ask(&p->plain, "GET", bytes_text(target), NULL, NULL);
  assert_header(&p->plain, "X-Total-Count", total);
  for (p->indexed.budget = 1; p->indexed.budget < 10000000; p->indexed.budget *= 3000) {
    ask(&p->indexed, "GET", bytes_text(target), NULL, NULL);
    assert_string_equal(p->indexed.body, p->plain.body);
    assert_header(&p->indexed, "X-Total-Count", total);
    const char *timing = header(&p->indexed, "Server-Timing");
    if (strtoul(timing + strlen("examined;desc="), NULL, 10) > most)
      fail_msg("%.80s: %s", bytes_text(target), timing);
  }
  bytes_close(target);
}

TEST(the_first_alternative_is_counted_without_reading_it) {
  struct pair *p = open_orders(ORDERS_N);
  declare(p, "status");
  declare(p, "user");
  assert_examines(p, "status:eq:or=open&user:eq:or=u77", PAGE + 2 * ORDERS_N / 200);
  assert_header(&p->indexed, "X-Total-Count", "1030"); /* five of the user's 35 orders are open */
  ask_both(p, ORDERS "?status:eq:or=open&user:eq:or=u77&archived:eq=true", NULL);
  assert_header(&p->indexed, "X-Total-Count", "103");
  close_orders(p);
}

TEST(many_values_are_looked_up_like_few) {
  struct pair *p = open_orders(ORDERS_N);
  struct bytes target = {0};
  declare(p, "created");
  declare(p, "tags");
  declare(p, "status,total");
  append_values(&target, ORDERS "?created:in=", "100", 1000, 1); /* 100100 to 100999 exist */
  assert_long_list(p, &target, "900", 900);
  append_values(&target, ORDERS "?created:notIn=", "100", 1000, 1);
  assert_long_list(p, &target, "6100", 1001);
  append_values(&target, ORDERS "?tags:containsAny=", "t", 1000, 25);
  assert_long_list(p, &target, "280", 280);
  append_values(&target, ORDERS "?status:in=open,paid,sent,done,lost,late,void&total:in=", "", 100, 7);
  assert_long_list(p, &target, "700", 1001);
  append_values(&target, ORDERS "?created:in:or=", "100", 400, 1);
  append_values(&target, "&tags:containsAny:or=", "t", 100, 50);
  assert_long_list(p, &target, "434", 440);
  close_orders(p);
}

static size_t slices_of_scan(struct client *c, const char *filter, const char *prefix, int n) {
  struct bytes target = {0};
  bytes_append_string(&target, ORDERS "?");
  append_values(&target, filter, prefix, n, 1);
  ask(c, "GET", bytes_text(&target), NULL, NULL); /* the first list of a shape also makes its advice */
  c->budget = 1000;
  ask(c, "GET", bytes_text(&target), NULL, NULL);
  assert_int_equal(c->status, 200);
  bytes_close(&target);
  return c->slices;
}

TEST(a_scan_does_not_compare_with_each_value) {
  static const char *const rows[][2] = {
      {"total:in=", "-1"}, {"user:notIn=", "x"}, {"tags:containsAny=", "x"}, {"tags.*:in=", "x"}};
  struct pair *p = open_orders(1000);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
    assert_true(slices_of_scan(&p->plain, rows[i][0], rows[i][1], 1000) <
                3 * slices_of_scan(&p->plain, rows[i][0], rows[i][1], 10));
  close_orders(p);
}

/* Asks both nodes in small slices, and compares their work. */
static void assert_saves_work(struct pair *p, const char *target, const char *headers) {
  p->plain.budget = p->indexed.budget = 2000;
  ask_both(p, target, headers);
  if (p->indexed.slices * 4 > p->plain.slices)
    fail_msg("%s: %zu slices, %zu without indexes", target, p->indexed.slices, p->plain.slices);
}

TEST(exports_and_changes_use_indexes) {
  struct pair *p = open_orders(ORDERS_N);
  declare(p, "user");
  declare(p, "created");
  assert_saves_work(p, ORDERS "?user:in=u7,u8", "Accept: " NDJSON "\r\n");
  assert_saves_work(p, ORDERS "?created:gte=106950&offset=3", "Accept: " NDJSON "\r\n");
  assert_saves_work(p, ORDERS "?status:eq=open&sort=-created&limit=20", "Accept: text/csv\r\n");
  /* The position at the end differs, since declaring an index is a write. */
  static const char *const feeds[] = {"/v1/changes?since=0&user:in=u7,u8", "/v1/changes?since=0&user:eq=no"};
  for (size_t i = 0; i < sizeof feeds / sizeof *feeds; i++) {
    ask(&p->plain, "GET", feeds[i], "Accept: application/json\r\n", NULL);
    ask(&p->indexed, "GET", feeds[i], "Accept: application/json\r\n", NULL);
    *strstr(p->plain.body, "\"position\"") = *strstr(p->indexed.body, "\"position\"") = '\0';
    assert_string_equal(p->indexed.body, p->plain.body);
    assert_true(p->indexed.slices * 4 < p->plain.slices);
  }
  close_orders(p);
}

TEST(more_matches_than_one_pass_keeps_come_in_several) {
  struct pair *p = open_orders(65000); /* two sevenths are more than PLAN_PASS_MAX */
  declare(p, "status");
  ask_both(p, ORDERS "?status:in=open,paid&fields=id", "Accept: " NDJSON "\r\n");
  ask_both(p, ORDERS "?status:in=open,paid&offset=17000", NULL);
  assert_non_null(strstr(header(&p->indexed, "Server-Timing"), "index;desc=\"status\""));
  ask(&p->plain, "GET", "/v1/changes?since=0&status:eq=open&fields=id", "Accept: application/json\r\n", NULL);
  ask(&p->indexed, "GET", "/v1/changes?since=0&status:eq=open&fields=id", "Accept: application/json\r\n",
      NULL);
  *strstr(p->plain.body, "\"position\"") = *strstr(p->indexed.body, "\"position\"") = '\0';
  assert_int_equal(strcmp(p->indexed.body, p->plain.body), 0);
  close_orders(p);
}

/* `index` is NULL if there must be no advice. */
static void assert_advice(struct client *c, const char *query, const char *index) {
  char target[256], expected[256];
  snprintf(target, sizeof target, ORDERS "?limit=5&explain=true&%s", query);
  snprintf(expected, sizeof expected, "\"advice\":\"PUT " ORDERS "/indexes/%s\"}",
           index != NULL ? index : "");
  ask(c, "GET", target, NULL, NULL);
  if (strstr(c->body, index != NULL ? expected : "\"advice\":null}") == NULL)
    fail_msg("%s: %s", query, c->body);
}

TEST(explain_names_the_index_that_would_help) {
  struct pair *p = open_orders(1400);
  struct client *c = &p->indexed;
  assert_advice(c, "sort=-created&status:eq=open", "status,created");
  for (int i = 0; i < 100; i++) /* its shape gets advice */
    ask(c, "GET", ORDERS "?sort=-created&status:eq=open&limit=5", NULL, NULL);
  ask_begin(c, "GET", ORDERS "?sort=-created&status:eq=open&limit=5", NULL, (struct slice){0});
  while (ask_on(c)) continue;
  struct bytes cost = {0};
  bytes_append_slice(&cost, api_call_explain_cost(&c->call));
  assert_string_equal(bytes_text(&cost), "it examined 1400 documents of orders without an index; this index "
                                         "would help: PUT /v1/collections/orders/indexes/status,created");
  bytes_close(&cost);
  ask_end(c);
  assert_advice(c, "total:gt=5&status:in=open,paid&sort=created", "status,total");
  assert_advice(c, "total:gt=5&status:in=open,paid&sort=created&count=false", "created");
  assert_advice(c, "user:eq=u1&tags:contains=t1", "user");
  assert_advice(c, "status:eq=open&tags:contains=all&archived:eq=true", "archived,status");
  assert_advice(c, "lines.*.sku:eq=1&sort=created", "lines.*.sku,created");
  assert_advice(c, "lines.*.n:gt=1", "lines.*.n");
  assert_advice(c, "tags.*:eq=t1", "tags");
  assert_advice(c, ANY("tags", "{%22gt%22:5}"), "tags");
  assert_advice(c, ANY("lines", "{%22n%22:{%22gt%22:1},%22sku%22:1}"), "lines.*.sku");
  assert_advice(c, "lines.*.sku:eq:or=1&id:eq:or=a", "lines.*.sku");
  assert_advice(c, "lines.*.sku:ne=1", NULL);
  assert_advice(c, "status:eq=open&sort=-id", "status");
  assert_advice(c, "sort=total&offset=1300", "total");
  assert_advice(c, "q=u17", "*");
  assert_advice(c, "/a.b/c~1:eq=1", "%2Fa.b%2Fc~1");
  assert_advice(c, "a%22%20b:eq=1", "a%22%20b");
  assert_advice(c, "a%0Ab:eq=1", NULL);
  assert_advice(c, "a,b:eq=1", NULL);
  assert_advice(c, "status:contains=pen", NULL);
  assert_advice(c, "status:endsWith=pen", NULL);
  assert_advice(c, "id:in=o00001,o00002", NULL);
  declare(p, "status,created");
  assert_advice(c, "sort=-created&status:eq=open", NULL);
  declare(p, "user");
  assert_advice(c, "sort=user&collation=caseless", "user?collation=caseless");
  ask(c, "PUT", ORDERS "/indexes/user?collation=caseless", NULL, NULL);
  assert_advice(c, "sort=user&collation=caseless&status:endsWith=n", NULL);
  close_orders(p);
}

TEST(explain_stays_a_filter_in_the_style_of_json_server) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", ORDERS "/a", JSON, "{\"explain\":true}");
  ask(&c, "PUT", ORDERS "/b", JSON, "{}");
  ask(&c, "GET", ORDERS "?explain=true&_limit=5", NULL, NULL);
  assert_string_equal(c.body, "[{\"id\":\"a\",\"explain\":true}]");
  ask(&c, "GET", ORDERS "?explain=false", NULL, NULL);
  assert_header(&c, "Server-Timing", "examined;desc=2");
  ask(&c, "GET", ORDERS "?explain=yes", NULL, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  ask(&c, "GET", ORDERS "?explain=true", "Accept: text/csv\r\n", NULL);
  assert_problem(&c, 400, "invalid_parameter");
  ask(&c, "GET", "/v1/changes?explain=true", NULL, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  ask(&c, "GET", "/v1/collections/none?explain=true&id:eq=1", NULL, NULL);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(the_index_of_words_serves_searches) {
  struct pair *p = open_orders(ORDERS_N);
  declare(p, "*");
  assert_examines(p, "q=O0123", ORDERS_N / 50);
  assert_examines(p, "q=u177&sort=-created", ORDERS_N / 20);
  assert_examines(p, "q=u177+open", ORDERS_N / 50);
  assert_examines(p, "q=all&count=false", PAGE);
  assert_examines(p, "user:contains=U177", ORDERS_N / 20);
  assert_examines(p, "q=77", ORDERS_N); /* too short for the index */
  ask_both(p, ORDERS "?q=late", "Accept: " NDJSON "\r\n");
  close_orders(p);
}

TEST(contains_ignores_the_candidates_with_its_text_in_another_field) {
  struct pair *p = open_orders(ORDERS_N);
  struct bytes lines = {0};
  for (int i = 0; i < 600; i++)
    bytes_printf(&lines, "{\"id\":\"p%d\",\"total\":%d,\"%s\":\"by the Harbour\"}\n", i, i * 37 % 100,
                 i % 4 == 0 ? "user" : "note");
  import(p, &lines);
  declare(p, "*");
  assert_examines(p, "user:contains=harbour", 600);
  assert_header(&p->indexed, "X-Total-Count", "150");
  assert_examines(p, "user:contains=harbour&total:gt=9&sort=-total&count=false", 600);
  assert_examines(p, "user:contains=harbour&count=false", ORDERS_N / 2); /* a walk comes first */
  ask_both(p, ORDERS "?user:contains=harbour&group=total", NULL);
  ask_both(p, ORDERS "?user:contains=harbour", "Accept: " NDJSON "\r\n");
  close_orders(p);
}
