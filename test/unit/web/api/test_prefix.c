/* Goal: behind a proxy that shows the node at a path of its own, every path that an answer names begins with
 * that path. The header that says so can lead nobody to another host, and no cache keeps such an answer. */
#include "api_client.h"
#include "unit.h"

#define AT(path) "X-Forwarded-Prefix: " path "\r\n"

TEST(paths_begin_with_it) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "POST", ITEMS, AT("/db") JSON, "{\"id\":\"a b\",\"n\":1}");
  assert_header(&c, "Location", "/db" ITEMS "/a%20b");
  assert_header(&c, "Cache-Control", "no-store");
  ask(&c, "POST", "/v1/transactions", AT("/db") JSON,
      "{\"operations\":[{\"method\":\"put\",\"path\":\"/db" ITEMS "/a%20b\",\"body\":{\"n\":2}}]}");
  assert_int_equal(c.status, 200);
  ask(&c, "PATCH", ITEMS "/b?create=true", AT("/db") JSON, "{\"n\":1}");
  assert_header(&c, "Location", "/db" ITEMS "/b");
  for (int i = 0; i < 2; i++) { /* the second is a retry */
    ask(&c, "POST", ITEMS, AT("/db") JSON "Idempotency-Key: k\r\n", "{\"id\":\"c\"}");
    assert_header(&c, "Location", "/db" ITEMS "/c");
  }

  static const char *const lists[][2] = {
      {"?limit=1", "?limit=1&after=a%20b"},
      {"?limit=1&sort=-n", "?sort=-n&limit=1&after=%5B2%2C%22a%20b%22%5D"},
      {"?_start=0&_end=1", "?_start=1&_end=2"},
  };
  for (size_t i = 0; i < sizeof lists / sizeof *lists; i++) {
    char target[100], link[200];
    snprintf(target, sizeof target, ITEMS "%s", lists[i][0]);
    snprintf(link, sizeof link, "</db" ITEMS "%s>; rel=\"next\"", lists[i][1]);
    ask(&c, "GET", target, AT("/db"), NULL);
    assert_header(&c, "Link", link);
    assert_header(&c, "Cache-Control", "no-store");
  }

  static const char *const others[][2] = {
      {"/", "\"collections\":\"/db/v1/collections\""},
      {"/openapi.json", "\"url\": \"/db\""},
      {"/items", "Send GET /db" ITEMS " instead"},
  };
  for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
    ask(&c, "GET", others[i][0], AT("/db"), NULL);
    assert_non_null(strstr(c.body, others[i][1]));
    assert_header(&c, "Cache-Control", "no-store");
  }
  ask(&c, "POST", ITEMS, AT("/db") "Content-Type: text/plain\r\n", "{}");
  assert_non_null(strstr(c.body, "http://127.0.0.1:8001/db" ITEMS));
  client_close(&c);
}

/* The leader is reached by its own address, and not by the proxy. */
TEST(a_redirect_to_the_leader_lacks_it) {
  struct client c;
  client_open(&c, FOLLOWER, API_REDIRECT);
  ask(&c, "PUT", ITEMS "/a", AT("/db") JSON, "{}");
  assert_int_equal(c.status, 307);
  assert_header(&c, "Location", "http://127.0.0.1:8002" ITEMS "/a");
  client_close(&c);
}

TEST(only_plain_paths_count) {
  static const struct {
    const char *headers, *prefix;
  } cases[] = {
      {AT("/db/"), "/db"},
      {AT("/"), ""},
      {AT(""), ""},
      {AT("/a/b-1_2.~"), "/a/b-1_2.~"},
      {AT("/outer") AT("/inner/"), "/outer/inner"},
      {AT("/outer, /inner"), "/outer/inner"},
      {AT("db"), ""},
      {AT("//evil.example"), ""},
      {AT("/db//evil.example"), ""},
      {AT("/, //evil.example"), ""},
      {AT("/\\evil.example"), ""},
      {AT("http://evil.example"), ""},
      {AT("/.."), ""},
      {AT("/a/./b"), ""},
      {AT("/a b"), ""},
      {AT("/a?b"), ""},
      {AT("/a%2f"), ""},
      {AT("/a>; rel=\"next\""), ""},
      {AT("/<script>"), ""},
      {AT("/db") AT("//evil.example"), ""},
  };
  struct client c;
  char wanted[100], long_one[400];
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    char headers[200];
    snprintf(headers, sizeof headers, "%s" JSON, cases[i].headers);
    snprintf(wanted, sizeof wanted, "%s" ITEMS "/a", cases[i].prefix);
    ask(&c, "POST", ITEMS, headers, "{\"id\":\"a\"}");
    assert_header(&c, "Location", wanted);
    ask(&c, "DELETE", ITEMS "/a", NULL, NULL);
  }
  snprintf(long_one, sizeof long_one, AT("/%0300d") JSON, 1);
  ask(&c, "POST", ITEMS, long_one, "{\"id\":\"a\"}");
  assert_header(&c, "Location", ITEMS "/a");
  client_close(&c);
}

/* Caches may keep the files of the page, which are the same for everybody. */
TEST(the_page_does_not_depend_on_it) {
  static const char *const files[] = {"/", "/page/main.js"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < 2; i++) {
    char tag[100];
    ask(&c, "GET", files[i], "Accept: application/xhtml+xml\r\n", NULL);
    assert_header(&c, "Cache-Control", "no-cache");
    snprintf(tag, sizeof tag, "%s", header(&c, "ETag"));
    char *body = strdup(c.body);
    ask(&c, "GET", files[i], AT("/db") "Accept: application/xhtml+xml\r\n", NULL);
    assert_header(&c, "ETag", tag);
    assert_string_equal(c.body, body);
    free(body);
  }
  client_close(&c);
}
