/* Goal: a range over times or numbers reads no more documents than the forms in its index make necessary. The
 * results are compared with a model in test/cluster/data/test_random_filters.py. */
#include <stdio.h>

#include "api_client.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

enum { DAYS = 20, EACH_DAY = 24 };

/* The documents have a time for each hour, in that form. */
static void open_with_times(struct client *c, const char *ending, const char *odd_value) {
  struct bytes lines = {0};
  client_open(c, LEADER, API_REDIRECT);
  struct store *store = (struct store *)(uintptr_t)replica_store(c->replica);
  ask(c, "PUT", ITEMS "/indexes/at", NULL, NULL);
  for (int i = 0; i < DAYS * EACH_DAY; i++)
    bytes_printf(&lines, "{\"at\":\"2026-01-%02dT%02d:00:00%s\"}\n", 1 + i / EACH_DAY, i % EACH_DAY, ending);
  bytes_printf(&lines, "{\"at\":\"%s\"}\n", odd_value);
  ask(c, "POST", ITEMS, "Content-Type: application/x-ndjson\r\n", bytes_text(&lines));
  while (!store_index_work_is_done(store)) store_build_indexes_step(store, 512);
  bytes_close(&lines);
}

TEST(an_index_counts_by_its_ranks_where_its_forms_allow) {
  static const struct {
    const char *ending, *odd_value, *filter;
    int matches, examined_max;
  } rows[] = {
      {".000Z", "soon", "lt=2026-01-10T00:00:00.000Z", 216, 0},
      {".000Z", "soon", "lte=2026-01-10T00:00:00Z", 217, 0},
      {".000Z", "soon", "lt=2026-01-10T00:00:00.0001Z", 217, 0},
      {".000Z", "soon", "lt=2026-01-09T19:00:00-05:00", 216, 0},
      {".000000+00:00", "soon", "lte=2026-01-10T00:00:00Z", 217, 0},
      {".000Z", "soon", "lte=2026-01-09", 216, 0},
      {".000Z", "soon", "lte=2026", 480, 0},
      {".000Z", "soon", "lt=5", 0, 0},
      {"", "soon", "lt=2026-01-10T00:00:00Z", 217, 0},
      {".000Z", "2027-01-01T00:00:00Z", "lte=2026-01-10T00:00:00Z", 217, 1},
      {"+02:00", "soon", "lt=2026-01-10T00:00:00Z", 218, 3 * EACH_DAY},
      {".000Z", "2026-01-09-b", "lte=2026-01-09", 216, EACH_DAY + 2},
  };
  for (size_t i = 0; i < COUNT(rows); i++) {
    char target[128], count[16];
    struct client c;
    open_with_times(&c, rows[i].ending, rows[i].odd_value);
    snprintf(target, sizeof target, ITEMS "?at:%s&limit=1&explain=true", rows[i].filter);
    snprintf(count, sizeof count, "%d", rows[i].matches);
    ask(&c, "GET", target, NULL, NULL);
    assert_header(&c, "X-Total-Count", count);
    json_t *plan = body_json(&c);
    enum { FOR_PAGE = 3 }; /* its document, the next one, and the first of the open range */
    if (json_integer_value(json_object_get(plan, "examined")) > rows[i].examined_max + FOR_PAGE)
      fail_msg("%s in times with %s: %s", rows[i].filter, rows[i].ending, c.body);
    json_decref(plan);
    client_close(&c);
  }
}

TEST(a_list_is_refused_if_its_bound_and_its_order_disagree) {
  static const char *const rows[][2] = {
      {"id:gt=9", "ordered by a field"},
      {"id:gt=9&count=false", "ordered by a field"},
      {"id:lt=5&sort=-id", "ordered by a field"},
      {"id:gt=%229%22", "[{\"id\":\"95\"}]"},
      {"id:lt=5", "[{\"id\":\"2\"}]"},
      {"id:gt=9&sort=n", "[{\"id\":\"10\"},{\"id\":\"95\"}]"},
      {"id:gt=0", "[{\"id\":\"10\"},{\"id\":\"2\"},{\"id\":\"95\"}]"},
      {"id_gte=9&_page=1", "[{\"id\":\"10\"},{\"id\":\"95\"}]"},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "POST", ITEMS, "Content-Type: application/x-ndjson\r\n",
      "{\"id\":\"2\"}\n{\"id\":\"10\"}\n{\"id\":\"95\"}\n");
  for (size_t i = 0; i < COUNT(rows); i++) {
    char target[128];
    snprintf(target, sizeof target, ITEMS "?%s", rows[i][0]);
    ask(&c, "GET", target, NULL, NULL);
    if (strstr(c.body, rows[i][1]) == NULL) fail_msg("%s: %s", rows[i][0], c.body);
  }
  client_close(&c);
}
