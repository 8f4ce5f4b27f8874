/* Goal: a walk in the list's order is not chosen or continued where it reads much in vain. Method: lists on
 * skewed documents, whose work Server-Timing counts. */
#include <stdio.h>
#include <stdlib.h>

#include "api_client.h"
#include "base/random.h"
#include "unit.h"

enum { DOCUMENTS = 8000, PAGE = 21 };

static struct client c;

/* Most documents have state 1, the last few have state 0, and a few totals are no numbers. */
static int set_up(void **state) {
  (void)state;
  struct random r = {1};
  struct bytes lines = {0};
  client_open(&c, LEADER, API_REDIRECT);
  for (int i = 0; i < DOCUMENTS; i++) {
    const int usual = random_below(&r, 100) < 85 ? 1 : 2;
    bytes_printf(&lines, "{\"id\":\"o%05d\",\"day\":%d,\"state\":%d", i, i / 16,
                 i >= DOCUMENTS - 60 ? 0 : usual);
    bytes_printf(&lines, ",\"shop\":%d", (int)random_below(&r, 40));
    bytes_printf(&lines, i % 100 == 0 ? ",\"total\":[%d]" : ",\"total\":%d", (int)random_below(&r, 500));
    bytes_printf(&lines, ",\"text\":\"%s\"}\n", i % 6 == 0 ? "boat oar" : "sail");
  }
  ask(&c, "POST", ITEMS, "Content-Type: application/x-ndjson\r\n", bytes_text(&lines));
  assert_int_equal(c.status, 200);
  bytes_close(&lines);
  return 0;
}

static int tear_down(void **state) {
  (void)state;
  client_close(&c);
  return 0;
}

static void declare(const char *name) {
  char target[128];
  snprintf(target, sizeof target, ITEMS "/indexes/%s", name);
  ask(&c, "PUT", target, NULL, NULL);
  assert_int_equal(c.status, 201);
}

static unsigned long figure_of_timing(const char *name) {
  const char *at = strstr(header(&c, "Server-Timing"), name);
  return at != NULL ? strtoul(at + strlen(name), NULL, 10) : 0;
}

TEST_WITH(a_walk_avoids_an_index_with_many_ties, set_up, tear_down) {
  char target[512] = ITEMS "?total:gte=5&total:lt=300&sort=state,day&limit=20&count=false";
  declare("state,day");
  declare("state,total");
  for (int page = 0; page < 5; page++) { /* the second one reaches the common state */
    ask(&c, "GET", target, NULL, NULL);
    assert_in_range(figure_of_timing("examined;desc="), PAGE, 5 * PAGE);
    const char *next = header(&c, "Link") + 1;
    snprintf(target, sizeof target, "%.*s", (int)strcspn(next, ">"), next);
  }
}

TEST_WITH(a_search_soon_leaves_a_walk_without_matches, set_up, tear_down) {
  ask(&c, "PUT", ITEMS "/search/current", JSON, "{\"fields\":{\"text\":1}}");
  declare("shop");
  ask(&c, "GET", ITEMS "?match=%22boat+oar%22&user:eq=-1&sort=shop&limit=20&count=false", NULL, NULL);
  assert_in_range(figure_of_timing("keys;desc="), 1, DOCUMENTS / 6);
  assert_in_range(figure_of_timing("examined;desc="), DOCUMENTS / 6, DOCUMENTS / 5);
  ask(&c, "GET", ITEMS "?match=%22boat+oar%22&day:lt=250&sort=shop&limit=20&count=false", NULL, NULL);
  assert_in_range(figure_of_timing("examined;desc="), PAGE, 4 * PAGE);
}
