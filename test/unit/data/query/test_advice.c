/* Goal: the advice follows the data, names only what can be declared, and costs ordinary lists nothing. */
#include <stdio.h>

#include "api_client.h"
#include "base/node.h"
#include "store/account.h"
#include "unit.h"

enum { DOCUMENTS = 6000 };

static struct client c;

static int set_up(void **state) {
  (void)state;
  struct bytes lines = {0};
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", ITEMS "/indexes/name?unique=caseless", NULL, NULL);
  for (int i = 0; i < DOCUMENTS; i++)
    bytes_printf(
        &lines, "{\"id\":%d,\"day\":%d,\"sold\":%d,\"open\":%d,\"from\":%d,\"to\":%d,\"name\":\"Boat %d\"}\n",
        i + 1, i / 10, i * 7919 % 10007, i % 3 > 0, i % 499, i % 97, i);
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

#define ADVICE_TEST(name) TEST_WITH(name, set_up, tear_down)

static void index_request(const char *method, const char *name) {
  char target[128];
  snprintf(target, sizeof target, ITEMS "/indexes/%s", name);
  ask(&c, method, target, NULL, NULL);
  assert_int_equal(c.status / 100, 2);
}

/* `index` is NULL if there must be no advice. */
static void assert_advice(const char *query, const char *index) {
  char target[256], expected[128] = "\"advice\":null";
  snprintf(target, sizeof target, ITEMS "?limit=10&explain=true&%s", query);
  if (index != NULL) snprintf(expected, sizeof expected, "\"advice\":\"PUT " ITEMS "/indexes/%s\"", index);
  ask(&c, "GET", target, NULL, NULL);
  if (strstr(c.body, expected) == NULL) fail_msg("%s: %s", query, c.body);
}

ADVICE_TEST(the_values_decide_and_not_the_form) {
  for (size_t budget = 1; budget < 10000000; budget *= 3000) {
    c.budget = budget;
    assert_advice("sold:gt=10&day:gte=598&count=false", "day");
    assert_advice("day:gte=598&sort=-sold&count=false", "day");
    assert_advice("day:gte=10&sort=-sold&count=false", "sold");
  }
  assert_advice("open:eq=1&from:eq=7&count=false", "from");
  assert_advice("id:gt=5990", "id");
  assert_advice("name:startsWith=b&name:endsWith=77", NULL);
}

ADVICE_TEST(indexes_that_a_list_cannot_use_cost_its_advice_nothing) {
  static const char *const unrelated[] = {"*", "day", "sold,to"};
  c.budget = 1000;
  assert_advice("from:eq=7", "from");
  const size_t slices = c.slices;
  for (size_t i = 0; i < sizeof unrelated / sizeof *unrelated; i++) index_request("PUT", unrelated[i]);
  assert_advice("from:eq=7", "from");
  assert_in_range(c.slices, 1, slices + slices / 20);
  assert_advice("q=boat+777", NULL);
}

ADVICE_TEST(a_walk_gets_the_field_that_spares_it_documents) {
  assert_advice("day:lt=60&sort=to&count=false", "to,day");
}

ADVICE_TEST(alternatives_get_an_index_each) {
  static const char query[] = "open:eq=1&from:eq:or=7&to:eq:or=7&count=false";
  assert_advice(query, "from");
  index_request("PUT", "from");
  assert_advice(query, "to");
  index_request("PUT", "to");
  assert_advice(query, NULL);
}

ADVICE_TEST(a_selective_field_beside_three_alternatives_needs_one_index) {
  static const char query[] = "day:gte=570&from:lt:or=9&to:eq:or=7&sold:lt:or=99&sort=name";
  assert_advice(query, "day,sold,to,from");
  index_request("PUT", "day,sold,to,from");
  assert_advice(query, NULL);
}

ADVICE_TEST(wide_alternatives_are_counted_from_keys) {
  static const char query[] = "day:gte:or=300&from:lt:or=200&sort=-sold";
  assert_advice(query, "day");
  index_request("PUT", "day");
  assert_advice(query, "from");
  index_request("PUT", "from");
  assert_advice(query, "sold");
}

ADVICE_TEST(only_what_can_be_declared_is_advised) {
  struct store *store = (struct store *)(uintptr_t)replica_store(c.replica);
  store_set_account(store, memory_account_of(0, UINT64_MAX, UINT64_MAX));
  assert_advice("from:eq=7", NULL);
  store_set_account(store, memory_account_of(UINT64_MAX, UINT64_MAX, UINT64_MAX));
  for (int i = 1; i < STORE_INDEXES_OF_ONE_MAX; i++) {
    char name[16];
    snprintf(name, sizeof name, "other%d", i);
    if (i == STORE_INDEXES_OF_ONE_MAX - 1) assert_advice("from:eq=7", "from");
    index_request("PUT", name);
  }
  assert_advice("from:eq=7", NULL);
  assert_advice("sort=name&collation=caseless", "name?collation=caseless");
  index_request("PUT", "name?collation=caseless");
  assert_non_null(strstr(c.body, "\"unique\":\"caseless\""));
}

/* Returns the number of slices. */
static size_t list_with_logged_advice(const char *query, const char *index) {
  char target[256], expected[128];
  struct bytes line = {0};
  snprintf(target, sizeof target, ITEMS "?limit=10&%s", query);
  snprintf(expected, sizeof expected, "would help: PUT " ITEMS "/indexes/%s", index != NULL ? index : "");
  ask_begin(&c, "GET", target, NULL, (struct slice){0});
  while (ask_on(&c)) continue;
  bytes_append_slice(&line, api_call_explain_cost(&c.call));
  if (strstr(bytes_text(&line), expected) == NULL) fail_msg("%s: %s", query, bytes_text(&line));
  bytes_close(&line);
  ask_end(&c);
  return c.slices;
}

/* Returns true if there was advice to complete. */
static bool complete_advice(void) {
  const bool had_work = api_has_background_work(c.api);
  while (api_has_background_work(c.api)) api_step_background(c.api, c.replica, 1000);
  return had_work;
}

/* Repeats a list until its advice begins. That must take about 200,000 examined documents. */
static void begin_advice(const char *target) {
  size_t examined = 0;
  c.budget = NODE_TURN_UNITS / 4;
  c.keeps_background = true;
  for (; !api_has_background_work(c.api) && examined < 300000; examined += DOCUMENTS)
    ask(&c, "GET", target, NULL, NULL);
  assert_in_range(examined, 150000, 250000);
}

ADVICE_TEST(an_ordinary_list_does_not_wait_for_its_advice) {
  begin_advice(ITEMS "?limit=10&to:eq=7");
  const size_t slices = c.slices;
  assert_true(complete_advice());
  assert_in_range(slices, 1, 2 * list_with_logged_advice("to:eq=7", "to"));
}

static void let_a_second_pass(struct client *client) {
  client->view.now_ms += 1000;
}

ADVICE_TEST(a_list_that_is_slow_enough_for_the_log_waits) {
  c.between = let_a_second_pass;
  list_with_logged_advice("to:eq=7", "to");
}

ADVICE_TEST(the_collection_may_be_deleted_while_it_is_sampled) {
  begin_advice(ITEMS "?to:eq=7");
  api_step_background(c.api, c.replica, 10000);
  ask(&c, "DELETE", ITEMS "?drop=true", NULL, NULL);
  assert_int_equal(c.status / 100, 2);
  assert_true(complete_advice());
}

ADVICE_TEST(a_shape_keeps_its_advice_until_other_values_cause_its_work) {
  static const char wide[] = "day:gte=10&sort=-sold&count=false",
                    narrow[] = "day:gte=598&sort=-sold&count=false";
  begin_advice(ITEMS "?limit=10&day:gte=9&sort=-sold&count=false");
  complete_advice();
  list_with_logged_advice(wide, "sold");
  size_t renewals = 0;
  for (int i = 0; i < 100; i++, renewals += complete_advice()) list_with_logged_advice(narrow, NULL);
  assert_int_equal(renewals, 1);
  list_with_logged_advice(narrow, "day");
}

ADVICE_TEST(ever_new_shapes_get_a_small_share_of_the_work) {
  size_t advised = 0;
  c.budget = 10000;
  c.between = let_a_second_pass; /* so each shape wants advice at once */
  for (int i = 0; i < 100; i++) {
    char target[128];
    snprintf(target, sizeof target, ITEMS "?field%d:eq=1", i);
    ask_begin(&c, "GET", target, NULL, (struct slice){0});
    while (ask_on(&c)) continue;
    const struct slice cost = api_call_explain_cost(&c.call);
    advised += memmem(cost.at, cost.n, "would help", strlen("would help")) != NULL;
    ask_end(&c);
  }
  assert_in_range(advised, 10, 40);
}

ADVICE_TEST(a_request_may_end_at_any_step_of_its_advice) {
  static const char target[] = ITEMS "?from:eq=7&group=open&explain=true";
  c.budget = NODE_TURN_UNITS / 4;
  bool is_cut = true;
  for (size_t steps = 20; is_cut; steps += 1 + steps / 8) {
    ask_begin(&c, "GET", target, NULL, (struct slice){0});
    for (size_t i = 0; i < steps && is_cut; i++) is_cut = ask_on(&c);
    ask_end(&c);
  }
  begin_advice(ITEMS "?limit=10&to:eq=7");
  complete_advice();
  list_with_logged_advice("to:eq=7", "to"); /* no advisor is left at work */
}
