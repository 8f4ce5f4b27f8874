/* Goal: the cache of sorted lists changes no page, and makes the work for all pages grow linearly. Method:
 * two nodes get the same requests, and only one may use the cache. Server-Timing counts the work. */
#include <stdio.h>
#include <stdlib.h>

#include "api_client.h"
#include "base/random.h"
#include "store/order_cache.h"
#include "unit.h"

#define NDJSON "Content-Type: application/x-ndjson\r\n"
#define PICK(texts) (texts)[random_below(&r, sizeof(texts) / sizeof *(texts))]

enum { PLENTY = 64 * 1024 * 1024, TARGET_BYTES = 16 * 1024 };

static struct client cached, plain;
static struct random r;

static void limit_cache(uint64_t bytes) {
  struct order_cache *cache = store_ref_order_cache(replica_store(cached.replica));
  order_cache_limit(cache, bytes);
  order_cache_unref(cache);
}

static int set_up(void **state) {
  (void)state;
  r = (struct random){1};
  client_open(&cached, LEADER, API_REDIRECT);
  client_open(&plain, LEADER, API_REDIRECT);
  limit_cache(PLENTY);
  return 0;
}

static int tear_down(void **state) {
  (void)state;
  client_close(&cached);
  client_close(&plain);
  return 0;
}

static void assert_same_header(const char *name) {
  struct bytes expected = {0};
  const char *value = header(&plain, name);
  if (value != NULL) bytes_append_string(&expected, value);
  assert_header(&cached, name, value != NULL ? bytes_text(&expected) : NULL);
  bytes_close(&expected);
}

static void ask_both(const char *method, const char *target, const char *headers, const char *body) {
  ask(&cached, method, target, headers, body);
  ask(&plain, method, target, headers, body);
  assert_int_equal(cached.status, plain.status);
}

static void get_same_page(const char *target) {
  ask_both("GET", target, NULL, NULL);
  if (strcmp(cached.body, plain.body) != 0) fail_msg("%s\n%.400s\n%.400s", target, cached.body, plain.body);
  assert_same_header("X-Total-Count");
  assert_same_header("Link");
}

static unsigned long examined(struct client *c) {
  return strtoul(header(c, "Server-Timing") + strlen("examined;desc="), NULL, 10);
}

/* Copies "&after=..." from the link to the next page. It is empty after the last page. */
static void take_cursor(char cursor[TARGET_BYTES]) {
  const char *link = header(&plain, "Link");
  const char *at = link != NULL ? strstr(link, "&after=") : "";
  snprintf(cursor, TARGET_BYTES, "%.*s", (int)strcspn(at, ">"), at);
}

/* A few documents are too long to come without their sort values, and have values that need a short cursor.
 */
static void append_document(struct bytes *lines, int id) {
  static const char *const values[] = {"1",     "1.0",   "2",    "-7",   "1e400", "\"1\"", "\"a\"",
                                       "\"A\"", "\"b\"", "null", "true", "[1]",   "{}"};
  bytes_printf(lines, "{\"id\":\"d%d\",\"n\":%d,\"m\":%d", id, (int)random_below(&r, 50),
               (int)random_below(&r, 50));
  if (random_below(&r, 100) == 0)
    bytes_printf(lines, ",\"v\":\"a%020000d\"", id);
  else if (random_below(&r, 10) > 0)
    bytes_printf(lines, ",\"v\":%s", PICK(values));
  bytes_append_string(lines, "}\n");
}

static void import(const char *collection, int first_id, int n) {
  struct bytes lines = {0};
  for (int i = 0; i < n; i++) append_document(&lines, first_id + i);
  ask_both("POST", collection, NDJSON, bytes_text(&lines));
  assert_int_equal(cached.status, 200);
  bytes_close(&lines);
}

enum { DOCUMENTS = 300 };
static const char *const collections[] = {ITEMS, "/v1/collections/boats"};

static void change_something(void) {
  static const char *const schemas[] = {"{\"type\":\"object\"}",
                                        "{\"properties\":{\"n\":{\"type\":\"integer\"}}}"};
  const char *collection = PICK(collections);
  const int id = (int)random_below(&r, DOCUMENTS);
  char target[128];
  switch (random_below(&r, 8)) {
  case 0:
    snprintf(target, sizeof target, "%s/d%d", collection, id);
    ask_both("DELETE", target, NULL, NULL);
    break;
  case 1:
    snprintf(target, sizeof target, "%s?drop=true", collection);
    ask_both("DELETE", target, NULL, NULL);
    assert_in_range(cached.status, 200, 204);
    import(collection, 0, DOCUMENTS);
    break;
  case 2:
    snprintf(target, sizeof target, "%s/schema/current", collection);
    ask_both("PUT", target, JSON, PICK(schemas));
    assert_in_range(cached.status, 200, 204);
    break;
  case 3:
    snprintf(target, sizeof target, "%s/indexes/m", collection);
    ask_both(random_below(&r, 2) == 0 ? "PUT" : "DELETE", target, NULL, NULL);
    break;
  case 4:
    limit_cache(random_below(&r, 2) * 2048);
    if (random_below(&r, 4) > 0) limit_cache(PLENTY);
    break;
  default:
    import(collection, id, 20);
  }
}

/* Lists that differ in one part get each other's cursors, so a key that lacked this part would show. */
TEST_WITH(random_lists_have_the_same_pages, set_up, tear_down) {
  static const char *const filters[] = {"",
                                        "&m:gt=5",
                                        "&m:gte=5",
                                        "&m:gt=9",
                                        "&m:lt=45",
                                        "&n:ne=1",
                                        "&v:ne=1",
                                        "&v:ne=%221%22",
                                        "&v:notIn=1,2",
                                        "&v:exists=true",
                                        "&v:isNull=false",
                                        "&n:ltField=m",
                                        "&n:gtField=m",
                                        "&m:gtField=n",
                                        "&m:gt=20&v:ne=2",
                                        "&m:gt:or=20&v:ne:or=2"};
  static const char *const orders[] = {"n", "-n", "v", "v&collation=caseless", "-v", "v,n", "v,-n", "n,v"};
  static const char *const counts[] = {"", "&count=false"};
  static const char *const limits[] = {"1", "3", "7", "20", "5&fields=id"};
  static char cursor[TARGET_BYTES], target[2 * TARGET_BYTES];
  size_t cached_pages = 0;
  for (size_t i = 0; i < 2; i++) import(collections[i], 0, DOCUMENTS);

  for (int list = 0; list < 80; list++) {
    const char *const own[] = {PICK(collections), PICK(orders), PICK(filters), PICK(counts), PICK(limits)};
    cached.budget = list % 2 == 0 ? 0 : 300;
    limit_cache(PLENTY);
    cursor[0] = '\0';
    do {
      const char *const other[] = {PICK(collections), PICK(orders), PICK(filters), PICK(counts),
                                   PICK(limits)};
      const char *p[5];
      const size_t changed = random_below(&r, 15);
      for (size_t i = 0; i < 5; i++) p[i] = i == changed ? other[i] : own[i];
      snprintf(target, sizeof target, "%s?sort=%s%s%s&limit=%s%s", p[0], p[1], p[2], p[3], p[4], cursor);
      get_same_page(target);
      if (cached.status == 200 && examined(&cached) < examined(&plain)) cached_pages++;
      if (changed >= 5) take_cursor(cursor);
      if (random_below(&r, 30) == 0) change_something();
    } while (cursor[0] != '\0');
  }
  assert_in_range(cached_pages, 1000, SIZE_MAX);
}

TEST_WITH(a_cursor_with_other_values_than_its_document_gets_its_own_page, set_up, tear_down) {
  import(ITEMS, 0, DOCUMENTS);
  ask_both("PUT", ITEMS "/first", JSON, "{\"n\":-1}");
  get_same_page(ITEMS "?sort=n&limit=9&after=%5B-2,%22none%22%5D");
  get_same_page(ITEMS "?sort=n&limit=3&after=%5B-1,%22first%22%5D");
  assert_in_range(examined(&cached), 3, 5);
  get_same_page(ITEMS "?sort=n&limit=3&after=%5B30,%22first%22%5D");
  get_same_page(ITEMS "?sort=n&limit=3&after=%5B-1,%22first0%22%5D");
}

TEST_WITH(eighty_pages_take_few_scans_despite_writes_to_another_collection, set_up, tear_down) {
  static char cursor[TARGET_BYTES], target[2 * TARGET_BYTES];
  unsigned long sum = 0;
  import(ITEMS, 0, 4000);
  do {
    snprintf(target, sizeof target, ITEMS "?sort=n,m&limit=50%s", cursor);
    get_same_page(target);
    sum += examined(&cached);
    take_cursor(cursor);
    ask_both("PUT", "/v1/collections/boats/one", JSON, "{\"n\":0}");
  } while (cursor[0] != '\0');
  assert_in_range(sum, 4000, 8 * 4000);
}

static size_t count_slices_of_pages(struct client *c) {
  char cursor[256] = "", target[512];
  size_t slices = 0;
  for (int page = 0; page < 10; page++) {
    snprintf(target, sizeof target, ITEMS "?sort=n,m&limit=20%s", cursor);
    c->budget = 1000;
    ask(c, "GET", target, NULL, NULL);
    slices += c->slices;
    const char *at = strstr(header(c, "Link"), "&after=");
    snprintf(cursor, sizeof cursor, "%.*s", (int)strcspn(at, ">"), at);
    ask(c, "PUT", ITEMS "/busy", JSON, page % 2 == 0 ? "{}" : "{\"a\":1}");
  }
  return slices;
}

TEST_WITH(a_busy_collection_is_not_sorted_ahead, set_up, tear_down) {
  import(ITEMS, 0, 4000);
  assert_in_range(count_slices_of_pages(&cached), 1, count_slices_of_pages(&plain) * 11 / 10);
}
