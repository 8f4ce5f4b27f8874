/* Goal: a busy node says so in its health, and its log names the costliest shape. Slow groups are logged like
 * other lists. Method: the test sets the clock, and the time that the event loop has worked. */
#include "api/activity.h"
#include "api_client.h"
#include "unit.h"

/* Lets a period pass in which the loop works that part of the time. Returns the line for the log, or NULL. */
static const char *work(struct client *c, struct measures *measures, uint64_t percent) {
  c->view.measures = measures;
  c->view.now_ms += UINT64_C(1000) * ACTIVITY_PERIOD_S;
  measures->turns.sum_us += percent * 10000 * ACTIVITY_PERIOD_S;
  return activity_poll(c->api, &c->view, replica_store(c->replica));
}

static bool says_busy(struct client *c) {
  ask(c, "GET", "/v1/cluster", NULL, NULL);
  return strstr(c->body, "\"code\":\"busy\",\"severity\":\"info\"") != NULL;
}

TEST(a_busy_node_names_a_list_that_is_still_running) {
  struct client c;
  struct measures measures = {0};
  client_open(&c, LEADER, API_REDIRECT);
  assert_null(work(&c, &measures, 0));
  assert_null(work(&c, &measures, 79));
  assert_false(says_busy(&c));

  ask_begin(&c, "GET", ITEMS "?price:lt=5", NULL, (struct slice){0});
  while (ask_on(&c)) continue;
  activity_spend(&c.call, 1000000000);
  assert_string_equal(
      work(&c, &measures, 95),
      "this node is busy 95 % of the time; 100 % of its work for clients is GET "
      "/v1/collections/{collection} on items (price:lt), without a token. Run 'coracle top' to see more");
  ask_end(&c);
  assert_true(says_busy(&c));

  for (int s = ACTIVITY_PERIOD_S; s < 60; s += ACTIVITY_PERIOD_S) assert_null(work(&c, &measures, 95));
  assert_non_null(strstr(work(&c, &measures, 95), "but serves few requests itself"));
  assert_null(work(&c, &measures, 10));
  assert_false(says_busy(&c));
  client_close(&c);
}

TEST(groups_should_be_fast_although_they_are_streamed) {
  struct client c;
  struct bytes cost = {0};
  client_open(&c, LEADER, API_REDIRECT);
  for (int i = 0; i < 1000; i++) ask(&c, "POST", ITEMS, JSON, "{\"kind\":1}");
  for (int i = 0; i < 100; i++) ask(&c, "GET", ITEMS "?group=kind", NULL, NULL); /* its shape gets advice */
  ask_begin(&c, "GET", ITEMS "?group=kind", NULL, (struct slice){0});
  while (ask_on(&c)) continue;
  assert_true(api_call_should_be_fast(&c.call));
  bytes_append_slice(&cost, api_call_explain_cost(&c.call));
  assert_string_equal(
      bytes_text(&cost),
      "it examined 1000 documents of items without an index; this index would help: PUT " ITEMS
      "/indexes/kind");
  bytes_close(&cost);
  ask_end(&c);
  client_close(&c);
}
