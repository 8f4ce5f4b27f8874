/* Goal: lists with conditions, an order, pages and members have what they are asked for, as of one revision,
 * whatever the slices; following Link gives every match once; and what is wrong is said. */
#include <stdio.h>
#include <stdlib.h>

#include "api_client.h"
#include "unit.h"

#define NDJSON "Accept: application/x-ndjson\r\n"

static void put(struct client *c, const char *id, const char *body) {
  char target[64];
  snprintf(target, sizeof target, ITEMS "/%s", id);
  ask(c, "PUT", target, JSON, body);
  assert_int_equal(c->status / 100, 2);
}

static void get(struct client *c, const char *query) {
  char target[1024];
  snprintf(target, sizeof target, ITEMS "?%s", query);
  ask(c, "GET", target, NULL, NULL);
}

static void assert_list(struct client *c, const char *query, const char *total, const char *body) {
  get(c, query);
  if (c->status != 200 || strcmp(c->body, body) != 0) fail_msg("%s: %d %s", query, c->status, c->body);
  assert_header(c, "X-Total-Count", total);
}

static void open_oars(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  put(c, "a", "{\"id\":\"a\",\"name\":\"Oar\",\"price\":12.50,\"left\":3}");
  put(c, "b", "{\"id\":\"b\",\"name\":\"Anchor\",\"price\":80,\"left\":0}");
  put(c, "c", "{\"id\":\"c\",\"name\":\"Small oar\",\"price\":9}");
  put(c, "7", "{\"id\":7,\"name\":\"Rope\",\"price\":9.0,\"left\":12}");
}

#define A "{\"id\":\"a\",\"name\":\"Oar\",\"price\":12.50,\"left\":3}"
#define B "{\"id\":\"b\",\"name\":\"Anchor\",\"price\":80,\"left\":0}"
#define C "{\"id\":\"c\",\"name\":\"Small oar\",\"price\":9}"
#define SEVEN "{\"id\":7,\"name\":\"Rope\",\"price\":9.0,\"left\":12}"

TEST(documents_are_selected) {
  struct client c;
  open_oars(&c);
  for (size_t budget = 1; budget < 10000000; budget *= 3000) {
    c.budget = budget;
    assert_list(&c, "left:lt=5", "2", "[" A "," B "]");
    assert_list(&c, "left:lt=5&price%3Agt=50", "1", "[" B "]");
    assert_list(&c, "where=left:lt=5&where=price%3Agt%3D50", "1", "[" B "]");
    assert_list(&c, "where=name:contains=OAR&limit=1", "2", "[" A "]");
    assert_header(&c, "Link",
                  "</v1/collections/items?where=name:contains=OAR&limit=1&after=a>; rel=\"next\"");
    assert_list(&c, "name:contains=OAR&limit=1", "2", "[" A "]");
    assert_header(&c, "Link", "</v1/collections/items?name:contains=OAR&limit=1&after=a>; rel=\"next\"");
    assert_list(&c, "name:contains=OAR&limit=1&after=a", "2", "[" C "]");
    assert_header(&c, "Link", NULL);
    assert_list(&c, "q=oar&count=false&limit=1", NULL, "[" A "]");
    assert_list(&c, "left:exists=false", "1", "[" C "]");
    assert_list(&c, "sort=-price,name", "4", "[" B "," A "," SEVEN "," C "]");
    assert_list(&c, "sort=left&limit=2&offset=2", "4", "[" SEVEN "," C "]");
    assert_list(&c, "offset=3", "4", "[" C "]");
    assert_list(&c, "offset=4", "4", "[]");
    assert_list(&c, "offset=18446744073709551615&sort=name", "4", "[]");
    assert_list(&c, "fields=price,id&limit=1&after=7", "4", "[{\"id\":\"a\",\"price\":12.50}]");
    assert_list(&c, "id:in=b,7,x,b&fields=id", "2", "[{\"id\":7},{\"id\":\"b\"}]");
    assert_list(&c, "id:eq=%227%22&fields=id", "1", "[{\"id\":7}]");
    assert_list(&c, "with=revision&fields=id&id=b", "1", "[{\"revision\":18,\"document\":{\"id\":\"b\"}}]");
    assert_header(&c, "Coracle-Revision", "20");
  }
  ask(&c, "HEAD", ITEMS "?left:lt=5&limit=1", NULL, NULL);
  assert_string_equal(c.body, "");
  assert_header(&c, "X-Total-Count", "2");
  ask(&c, "GET", "/v1/collections/none?q=x&sort=a", NULL, NULL);
  assert_string_equal(c.body, "[]");
  assert_header(&c, "X-Total-Count", "0");
  client_close(&c);
}

/* What react-admin's ra-data-json-server sends. */
TEST(json_server_is_understood) {
  struct client c;
  open_oars(&c);
  assert_list(&c, "_end=2&_order=DESC&_sort=price&_start=0", "4", "[" B "," A "]");
  assert_header(&c, "Link", "</v1/collections/items?_order=DESC&_sort=price&_start=2&_end=4>; rel=\"next\"");
  assert_list(&c, "_order=DESC&_sort=price&_start=2&_end=4", "4", "[" SEVEN "," C "]");
  assert_list(&c, "name=Oar&_end=10&_order=ASC&_sort=id&_start=0", "1", "[" A "]");
  assert_list(&c, "name=Oar&name=Rope&price_gte=10&_start=0&_end=10", "1", "[" A "]");
  assert_list(&c, "where=left=5&_start=0", "0", "[]"); /* a field of that name */
  assert_list(&c, "q=ROPE&_end=10&_start=0", "1", "[" SEVEN "]");
  assert_list(&c, "id=7&id=c&id=x", "2", "[" SEVEN "," C "]");
  client_close(&c);
}

TEST(exports_are_selected_too) {
  struct client c;
  open_oars(&c);
  put(&c, "d", "{\n\"id\":\"d\",\"left\":1}");
  for (size_t budget = 1; budget < 10000000; budget *= 3000) {
    c.budget = budget;
    ask(&c, "GET", ITEMS "?left:lt=5", NDJSON, NULL);
    assert_string_equal(c.body, A "\n" B "\n{ \"id\":\"d\",\"left\":1}\n");
    assert_header(&c, "X-Total-Count", NULL);
    ask(&c, "GET", ITEMS "?fields=id&offset=1&limit=2", NDJSON, NULL);
    assert_string_equal(c.body, "{\"id\":\"a\"}\n{\"id\":\"b\"}\n");
    assert_header(&c, "X-Total-Count", "5");
    ask(&c, "GET", ITEMS "?left:gt=99", NDJSON, NULL);
    assert_string_equal(c.body, "");
  }
  ask(&c, "GET", ITEMS "?sort=left", NDJSON, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  client_close(&c);
}

TEST(a_star_in_fields_is_every_element) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put(&c, "a",
      "{\"l\":[{\"p\":1,\"t\":[{\"x\":1,\"y\":1},{\"x\":2}]},{},7,{\"t\":[{\"x\":3}],\"p\":\"b\"}],\"z\":0}");
  put(&c, "b", "{\"l\":{\"p\":1,\"*\":{\"p\":2}}}");
  for (c.budget = 0; c.budget < 2; c.budget++) {
    assert_list(&c, "fields=l.*.p,z", "2",
                "[{\"l\":[{\"p\":1},{},{\"p\":\"b\"}],\"z\":0},{\"l\":{\"*\":{\"p\":2}}}]");
    assert_list(&c, "fields=l.*.t.*.x,l.0.p&id=a", "1",
                "[{\"l\":[{\"p\":1,\"t\":[{\"x\":1},{\"x\":2}]},{},{\"t\":[{\"x\":3}]}]}]");
    ask(&c, "GET", ITEMS "?fields=l.*.p,l.*.t.*.x,z", "Accept: text/csv\r\n", NULL);
    assert_string_equal(strchr(c.body, '"'),
                        "\"l.*.p\",\"l.*.t.*.x\",\"z\"\r\n\"[1,\"\"b\"\"]\",\"[1,2,3]\",0\r\n2,,\r\n");
  }
  client_close(&c);
}

/* ---- Following Link ---- */

enum { MANY = 300 };

/* Sorted by a value that many share, some lack, and of which some are longer than any URL. */
static void fill(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  struct bytes body = {0};
  for (int i = 0; i < MANY; i++) {
    char id[8];
    snprintf(id, sizeof id, "%03d", i * 7 % MANY);
    body.n = 0;
    bytes_printf(&body, "{\"id\":\"%s\"", id);
    if (i % 5 == 1) bytes_printf(&body, ",\"v\":%d.%d", i % 3, i % 4);
    if (i % 5 == 2) bytes_printf(&body, ",\"v\":\"&=+ \\u00e9%d\"", i % 3);
    if (i % 5 == 3) bytes_printf(&body, ",\"v\":\"%09000d\"", i % 2);
    if (i % 5 == 4) bytes_append_string(&body, i % 2 ? ",\"v\":[]" : ",\"v\":null");
    bytes_append(&body, "}", 2);
    put(c, id, (char *)body.data);
  }
  bytes_close(&body);
}

/* Sets `target` to the URL in the Link header, which must not be an offset. */
static void take_long_link(struct client *c, struct bytes *target) {
  const char *link = strstr((const char *)c->answer.data, "\r\nLink: <");
  assert_non_null(link);
  link += strlen("\r\nLink: <");
  target->n = 0;
  bytes_append(target, link, strcspn(link, ">"));
  assert_null(strstr(bytes_text(target), "offset="));
}

/* Appends the ids of all pages. */
static void follow(struct client *c, const char *query, struct bytes *ids) {
  struct bytes target = {0};
  bytes_printf(&target, ITEMS "?%s", query);
  for (int pages = 0;; pages++) {
    assert_true(pages <= MANY);
    ask(c, "GET", bytes_text(&target), NULL, NULL);
    assert_int_equal(c->status, 200);
    assert_header(c, "X-Total-Count", "300");
    for (const char *at = c->body; (at = strstr(at, "\"id\":\"")) != NULL; at++) bytes_append(ids, at + 6, 3);
    if (strstr((const char *)c->answer.data, "\r\nLink: ") == NULL) break;
    take_long_link(c, &target);
  }
  bytes_close(&target);
}

TEST(every_match_comes_once) {
  static const char *const queries[] = {"fields=id",  "sort=v",   "sort=-v",
                                        "sort=-v,id", "id:gte=0", "sort=v&fields=id"};
  struct client c;
  fill(&c);
  for (size_t i = 0; i < sizeof queries / sizeof *queries; i++) {
    struct bytes all = {0}, paged = {0};
    char query[64];
    snprintf(query, sizeof query, "%s&limit=1000", queries[i]);
    follow(&c, query, &all);
    assert_int_equal(all.n, 3 * MANY);
    snprintf(query, sizeof query, "%s&limit=7", queries[i]);
    follow(&c, query, &paged);
    assert_true(slice_equal(slice_of_bytes(&all), slice_of_bytes(&paged)));
    bytes_close(&all);
    bytes_close(&paged);
  }
  client_close(&c);
}

/* The four fields are equal in all documents. */
static void put_long_values(struct client *c, const char *id, const char *first) {
  struct bytes body = {0};
  bytes_printf(&body, "{\"id\":\"%s\"", id);
  for (const char *field = "abcd"; *field != '\0'; field++) {
    bytes_printf(&body, ",\"%c\":\"%s", *field, first);
    for (int i = 0; i < 500; i++) bytes_append_string(&body, *field == 'a' ? "\\u0434" : "д");
    bytes_append_string(&body, "\"");
  }
  bytes_append_string(&body, "}");
  put(c, id, bytes_text(&body));
  bytes_close(&body);
}

TEST(long_sort_values_do_not_shift_pages) {
  /* The values of two fields fit into a URL, and those of four need the short cursor. */
  static const char *const queries[] = {"sort=a,b&limit=2&fields=id", "sort=a,b,c,d&limit=2&fields=id"};
  for (size_t i = 0; i < 4; i++) {
    const bool is_short = i % 2 == 1;
    struct client c;
    struct bytes next = {0};
    client_open(&c, LEADER, API_REDIRECT);
    c.budget = i / 2;
    for (char id[] = "1"; id[0] <= '4'; id[0]++) put_long_values(&c, id, "m");
    assert_list(&c, queries[i % 2], "4", "[{\"id\":\"1\"},{\"id\":\"2\"}]");
    take_long_link(&c, &next);
    put_long_values(&c, "0", "a");
    ask(&c, "PATCH", ITEMS "/2", JSON, "{\"seen\":true}");
    ask(&c, "GET", bytes_text(&next), NULL, NULL);
    assert_string_equal(c.body, "[{\"id\":\"3\"},{\"id\":\"4\"}]");
    for (int deletes = 0; deletes < 2; deletes++) {
      ask(&c, deletes ? "DELETE" : "PATCH", ITEMS "/2", deletes ? NULL : JSON, deletes ? NULL : "{\"a\":1}");
      ask(&c, "GET", bytes_text(&next), "Accept: text/csv\r\n", NULL);
      assert_int_equal(c.status, is_short ? 400 : 200);
      ask(&c, "GET", bytes_text(&next), NULL, NULL);
      assert_non_null(strstr(c.body, is_short ? "Start again" : "[{\"id\":\"3\"},{\"id\":\"4\"}]"));
    }
    bytes_close(&next);
    client_close(&c);
  }
}

/* The strings differ only after thousands of bytes, in an order that is not that of the ids. */
TEST(the_ends_of_long_strings_decide_across_pages) {
  static const char *const indexes[] = {NULL, ITEMS "/indexes/a", ITEMS "/indexes/a?collation=caseless"};
  static const char *const orders[][2] = {
      {"sort=a", "2341"}, {"sort=-a", "1432"}, {"sort=a&collation=caseless", "4123"}};
  for (size_t i = 0; i < 18; i++) {
    struct client c;
    struct bytes text = {0}, ids = {0};
    client_open(&c, LEADER, API_REDIRECT);
    if (indexes[i % 3] != NULL) ask(&c, "PUT", indexes[i % 3], NULL, NULL);
    for (char id[] = "1"; id[0] <= '4'; id[0]++, text.n = 0) {
      bytes_printf(&text, "{\"a\":\"%0*d%c\"}", i < 9 ? 3000 : 9000, 0, "bEGa"[id[0] - '1']);
      put(&c, id, bytes_text(&text));
    }
    bytes_printf(&text, ITEMS "?limit=1&fields=id&%s", orders[i / 3 % 3][0]);
    for (size_t page = 0; page < 4; page++) {
      if (page > 0) take_long_link(&c, &text);
      ask(&c, "GET", bytes_text(&text), NULL, NULL);
      bytes_append(&ids, c.body + strlen("[{\"id\":\""), 1);
    }
    assert_string_equal(bytes_text(&ids), orders[i / 3 % 3][1]);
    assert_header(&c, "Link", NULL);
    bytes_close(&text);
    bytes_close(&ids);
    client_close(&c);
  }
}

TEST(a_long_url_with_plain_quotes_has_a_next_page) {
  struct client c;
  struct bytes target = {0};
  open_oars(&c);
  bytes_append_string(&target, ITEMS "?limit=3&fields=id&name:notIn=\"x\"");
  while (target.n < 8000) bytes_append_string(&target, ",\"x\"");
  ask(&c, "GET", bytes_text(&target), NULL, NULL);
  take_long_link(&c, &target);
  ask(&c, "GET", bytes_text(&target), NULL, NULL);
  assert_string_equal(c.body, "[{\"id\":\"c\"}]");
  bytes_close(&target);
  client_close(&c);
}

/* A list of ids is longer than a page usually is. */
TEST(all_that_are_named_come) {
  struct client c;
  struct bytes query = {0};
  fill(&c);
  for (int i = 0; i < 250; i++) bytes_printf(&query, "%sid=%03d", i == 0 ? "" : "&", i);
  bytes_append_string(&query, "&fields=id");
  bytes_append(&query, "", 1);
  char *target = malloc(query.n + sizeof ITEMS "?");
  sprintf(target, ITEMS "?%s", (char *)query.data);
  ask(&c, "GET", target, NULL, NULL);
  assert_header(&c, "X-Total-Count", "250");
  assert_header(&c, "Link", NULL);
  assert_non_null(strstr(c.body, "{\"id\":\"249\"}]"));
  free(target);
  bytes_close(&query);
  client_close(&c);
}

/* ---- Bad input ---- */

TEST(what_is_wrong_is_said) {
  static const char *const rows[][2] = {
      {"price:like=5", "startsWith"},
      {"where=price:like=5", "startsWith"},
      {"where=price", "where=price:lt=5"},
      {"where=", "where=price:lt=5"},
      {"a..b:eq=1", "address.city"},
      {"sort=+price", "a plus means a space"},
      {"sort=a&sort=b", "sort=price,name"},
      {"sorted=a", "Did you mean sort?"},
      {"ofset=1", "Did you mean offset?"},
      {"price=5", "price:eq=VALUE"},
      {"offset=-1", "offset"},
      {"count=no", "count"},
      {"with=id", "revision"},
      {"fields=", "fields"},
      {"sort=price&after=a", "Link"},
      {"_order=asc", "_sort=price"},
      {"_sort=a&_order=up", "asc or desc"},
      {"_start=5&_end=5", "_end"},
      {"_start=0&_end=1001", "_end"},
      {"_start=0&limit=5", "_start"},
      {"_start=0&_embed=x", "_embed"},
  };
  struct client c;
  open_oars(&c);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    get(&c, rows[i][0]);
    assert_problem(&c, 400, "invalid_parameter");
    if (strstr(c.body, rows[i][1]) == NULL) fail_msg("%s: %s", rows[i][0], c.body);
  }
  struct bytes filters = {0};
  for (int i = 0; i < 65; i++) bytes_printf(&filters, "&a:eq:or=%d", i);
  get(&c, bytes_text(&filters));
  assert_non_null(strstr(c.body, "may have 64 filters"));
  bytes_close(&filters);
  ask(&c, "GET", "/v1/collections?sort=name", NULL, NULL);
  assert_problem(&c, 400, "invalid_parameter");
  client_close(&c);
}

/* Clients that go at any moment leave nothing behind. */
TEST(lists_can_be_cancelled) {
  enum { SELECTIONS_MAX = 64 };
  static struct api_call calls[SELECTIONS_MAX];
  struct client c;
  struct bytes out = {0};
  open_oars(&c);
  for (int i = 0; i < SELECTIONS_MAX; i++) {
    struct http_error error;
    size_t budget = 1;
    c.sent.n = 0;
    bytes_append_string(&c.sent,
                        "GET " ITEMS "?consistency=stale&sort=name HTTP/1.1\r\nHost: 127.0.0.1:8001\r\n\r\n");
    assert_int_equal(http_parser_execute(c.parser, c.sent.data, c.sent.n, &c.taken, &c.request, &error),
                     HTTP_REQUEST_READY);
    assert_int_equal(api_request(c.api, &c.view, c.replica, &c.request, &(struct api_arrival){0}, &calls[i],
                                 &calls[i], &out),
                     API_WORKING);
    for (int slice = 0; slice < i % 4; slice++)
      assert_int_equal(api_step_job(c.api, &c.view, c.replica, &calls[i], &calls[i], &budget, &out),
                       API_WORKING);
  }
  get(&c, "limit=1");
  assert_int_equal(c.status, 200);
  for (int i = 0; i < SELECTIONS_MAX; i++) {
    if (i % 2 == 0) assert_true(api_cancel(c.replica, &calls[i]));
    api_call_close(&calls[i]);
  }
  get(&c, "sort=name");
  assert_int_equal(c.status, 200);
  bytes_close(&out);
  client_close(&c);
}
