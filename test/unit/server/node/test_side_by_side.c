/* Goal: the patches that a follower forwards for different clients run side by side at the leader, and the
 * pipelined requests of one client keep their order. With
 * Prefer: order=any they run side by side too, but never overtake a request without it. */
#include "world.h"

#include "base/protocol.h"
#include "connections/connections.h"
#include "unit.h"

#define COUNTER "/v1/collections/c/counter"
#define INCREMENT "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":1}]"

static struct world *formed(void) {
  struct world *w = world_new_formed(&(struct world_options){
      .seed = 1, .nodes = 3, .follower_writes = API_FORWARD_WRITES, .durable = true, .disk_us = 5000});
  assert_int_equal(world_status(w, world_leader(w), "PUT", COUNTER, "{\"n\":0}"), 201);
  return w;
}

/* Returns the simulated milliseconds in which that many clients of a follower each patch the counter. */
static unsigned time_patches_ms(struct world *w, int clients_n) {
  struct client clients[40];
  unsigned ms = 0;
  for (int i = 0; i < clients_n; i++) client_open(&clients[i], w, (world_leader(w) + 1) % 3);
  for (int i = 0; i < clients_n; i++) client_ask(&clients[i], "PATCH", COUNTER, INCREMENT);
  for (int i = 0; i < clients_n; i++) {
    for (; client_answers(&clients[i]) == 0 && ms < 5000; ms++) world_run(w, 1);
    assert_int_equal(client_answer(&clients[i], 0)->status, 200);
    client_close(&clients[i]);
  }
  return ms;
}

TEST(forty_forwarded_patches_take_a_few_commits) {
  struct world *w = formed();
  unsigned ten_commits_ms = 0;
  for (int i = 0; i < 10; i++) ten_commits_ms += time_patches_ms(w, 1);
  assert_in_range(time_patches_ms(w, 40), 1, ten_commits_ms);
  world_free(w);
}

/* A PUT is proposed at once, so it would overtake the patch before it. */
TEST(pipelined_requests_keep_their_order) {
  struct world *w = formed();
  struct client client;
  client_open(&client, w, (world_leader(w) + 1) % 3);
  client_ask(&client, "PATCH", COUNTER, INCREMENT);
  client_ask(&client, "PUT", COUNTER, "{\"n\":10}");
  client_ask(&client, "PATCH", COUNTER, "[{\"op\":\"test\",\"path\":\"/n\",\"value\":20}]");
  client_ask(&client, "PUT", COUNTER, "{\"n\":20}");
  client_ask(&client, "PATCH", COUNTER, INCREMENT);
  WORLD_UNTIL(w, client_answers(&client) == 5, 2000);
  assert_string_equal((const char *)client_answer(&client, 0)->body.data, "{\"id\":\"counter\",\"n\":1}");
  assert_int_equal(client_answer(&client, 2)->status, 422);
  assert_string_equal((const char *)client_answer(&client, 4)->body.data, "{\"id\":\"counter\",\"n\":21}");
  client_close(&client);
  world_free(w);
}

/* The disks hang, so a write is slow, and a malformed one is not. All share one connection. */
TEST(a_slow_forwarded_write_delays_no_other_client) {
  struct world *w = formed();
  struct client clients[4];
  for (int node = 0; node < 3; node++) world_hang_disk(w, node, 300);
  for (int i = 0; i < 4; i++) {
    client_open(&clients[i], w, (world_leader(w) + 1) % 3);
    client_ask(&clients[i], "PATCH", COUNTER, i % 2 == 0 ? INCREMENT : "{");
    world_run(w, 20);
  }
  for (int i = 0; i < 4; i++) assert_int_equal(client_answers(&clients[i]), i % 2);
  for (int i = 0; i < 4; i++) {
    WORLD_UNTIL(w, client_answers(&clients[i]) == 1, 2000);
    assert_true(wire_has(clients[i].wire,
                         ((const char *[]){"\"n\":1", "invalid_json", "\"n\":2", "invalid_json"})[i]));
    assert_false(wire_has(clients[i].wire, "Overtakes"));
    client_close(&clients[i]);
  }
  world_free(w);
}

/* A check waits for a pending write, and another client's request overtakes it. A handover then refuses the
 * check's transaction, and fails. The leader's parser still holds the other request, which must not run in
 * its place. The follower sends the transaction again. */
TEST(an_overtaken_write_is_not_taken_for_a_later_one) {
  struct world *w = formed();
  const int leader = world_leader(w), follower = (leader + 1) % 3, target = (leader + 2) % 3;
  struct client pending, checked, other, handover;
  char body[32];
  snprintf(body, sizeof body, "{\"name\":\"%c\"}", 'a' + target);
  client_open(&pending, w, leader), client_open(&handover, w, leader);
  client_open(&checked, w, follower), client_open(&other, w, follower);
  for (int node = 0; node < 3; node++) world_hang_disk(w, node, 150);
  client_ask(&pending, "POST", "/v1/collections/c", "{\"id\":\"counter\",\"k\":1}");
  world_run(w, 20);
  client_ask(
      &checked, "POST", "/v1/transactions",
      "{\"operations\":[{\"method\":\"check\",\"path\":\"c\",\"filter\":{\"k\":1},\"if_none_match\":\"*\"},"
      "{\"method\":\"put\",\"path\":\"d/a\",\"body\":{}}]}");
  world_run(w, 20);
  client_ask(&other, "POST", "/v1/transactions", "{\"check\"");
  WORLD_UNTIL(w, client_answers(&other) == 1, 50);
  world_pause(w, target);
  client_ask(&handover, "POST", "/v1/cluster/leader", body);
  WORLD_UNTIL(w, client_answers(&checked) == 1, 10000);
  assert_int_equal(client_answer(&checked, 0)->status, 200);
  assert_answer(w, leader, "GET", "/v1/collections/d/a", NULL, 200, NULL);
  client_close(&pending), client_close(&handover), client_close(&checked), client_close(&other);
  world_free(w);
}

/* ---- Prefer: order=any ---- */

#define ANY_ORDER "Prefer: order=any\r\n"
#define CLAIM "/v1/collections/jobs?taken:exists=false&limit=1"
#define TAKE "{\"taken\":true}"

static void expect_answers(struct client *client, size_t n) {
  WORLD_UNTIL(client->world, client_answers(client) == n, 10000);
}

static void expect_body(struct client *client, size_t i, const char *text) {
  const char *body = (const char *)client_answer(client, i)->body.data;
  if (strstr(body, text) == NULL) fail_msg("response %zu lacks %s: %s", i, text, body);
}

/* Returns the simulated milliseconds that n such requests take on one connection. */
static uint64_t time_pipeline_ms(struct world *w, int node, size_t n, const char *method, const char *target,
                                 const char *body, const char *headers) {
  const uint64_t began_ms = world_now_ms(w);
  struct client client;
  client_open(&client, w, node);
  for (size_t i = 0; i < n; i++) client_ask_if(&client, method, target, body, headers);
  expect_answers(&client, n);
  for (size_t i = 0; i < n; i++) assert_in_range(client_answer(&client, i)->status, 200, 204);
  client_close(&client);
  return world_now_ms(w) - began_ms;
}

TEST(jobs_of_any_order_share_their_commits) {
  static const struct {
    const char *method, *target, *body;
  } jobs[] = {{"PATCH", COUNTER, INCREMENT},
              {"POST", "/v1/transactions",
               "{\"operations\":[{\"method\":\"patch\",\"path\":\"c/counter\",\"body\":" INCREMENT "}]}"},
              {"PATCH", CLAIM, TAKE}};
  for (int hops = 0; hops <= 1; hops++) {
    struct world *w = formed();
    const int node = (world_leader(w) + hops) % 3;
    time_pipeline_ms(w, node, 110, "POST", "/v1/collections/jobs", "{}", "");
    for (size_t i = 0; i < sizeof jobs / sizeof *jobs; i++) {
      const uint64_t ten_ms = time_pipeline_ms(w, node, 10, jobs[i].method, jobs[i].target, jobs[i].body,
                                               "Prefer: order=strict\r\n");
      uint64_t fifty_ms[2]; /* now and then the simulated disks take as long as twenty commits */
      for (size_t run = 0; run < 2; run++)
        fifty_ms[run] = time_pipeline_ms(w, node, 50, jobs[i].method, jobs[i].target, jobs[i].body,
                                         "Prefer: return=minimal, Order=Any\r\n");
      assert_in_range(smaller_of(fifty_ms[0], fifty_ms[1]), 1, ten_ms);
    }
    assert_answer(w, node, "GET", COUNTER, NULL, 200, "\"n\":220}");
    assert_answer(w, node, "PATCH", CLAIM, TAKE, 200, "\"changed\":0");
    world_free(w);
  }
}

/* Every second request has the preference, so each depends on the one before. A claim does not see a pending
 * document, and goes to the leader over another connection. */
TEST(a_request_without_the_preference_keeps_its_place) {
  static const struct {
    const char *method, *target, *body, *answer;
  } steps[] = {{"PATCH", COUNTER, INCREMENT, "\"n\":1}"},  {"PUT", COUNTER, "{\"n\":10}", "\"n\":10}"},
               {"PATCH", COUNTER, INCREMENT, "\"n\":11}"}, {"PUT", COUNTER, "{\"n\":0}", "\"n\":0}"},
               {"GET", COUNTER, NULL, "\"n\":0}"},         {"PUT", "/v1/collections/jobs/a", "{}", "\"a\""},
               {"PATCH", CLAIM, TAKE, "\"changed\":1"},    {"PUT", "/v1/collections/jobs/a", "{}", "\"a\""},
               {"PATCH", CLAIM, TAKE, "\"changed\":1"}};
  enum { STEPS = sizeof steps / sizeof *steps };
  struct world *w = formed();
  for (size_t round = 0; round < 12; round++) {
    struct client client;
    client_open(&client, w, (int)(round % 3));
    for (size_t i = 0; i < STEPS; i++)
      client_ask_if(&client, steps[i].method, steps[i].target, steps[i].body,
                    (i + round) % 2 == 0 ? ANY_ORDER : "");
    expect_answers(&client, STEPS);
    for (size_t i = 0; i < STEPS; i++) expect_body(&client, i, steps[i].answer);
    client_close(&client);
  }
  world_free(w);
}

TEST(one_request_in_order_does_not_slow_down_the_rest) {
  struct world *w = formed();
  const int follower = (world_leader(w) + 1) % 3;
  const uint64_t ten_ms = time_pipeline_ms(w, follower, 10, "PATCH", COUNTER, INCREMENT, "");
  struct client client;
  client_open(&client, w, follower);
  for (int i = 0; i < 2 * PIPELINE_MAX; i++)
    client_ask_if(&client, "PATCH", COUNTER, INCREMENT, i == 0 ? "" : ANY_ORDER);
  WORLD_UNTIL(w, client_answers(&client) == 2 * PIPELINE_MAX, 4 * ten_ms);
  client_close(&client);
  world_free(w);
}

/* Each needs a connection of its own to the leader, and there are only a few dozen. */
TEST(a_burst_of_changes_by_filter_passes_a_follower) {
  enum { CHANGES = 200 };
  static struct client clients[CHANGES];
  struct world *w = world_new_formed(&(struct world_options){
      .seed = 1, .nodes = 3, .follower_writes = API_FORWARD_WRITES, .connections_max = 2 * CHANGES});
  for (int i = 0; i < CHANGES; i++) client_open(&clients[i], w, (world_leader(w) + 1) % 3);
  for (int i = 0; i < CHANGES; i++) client_ask(&clients[i], "PATCH", CLAIM "0", TAKE);
  for (int i = 0; i < CHANGES; i++) {
    expect_answers(&clients[i], 1);
    assert_int_equal(client_answer(&clients[i], 0)->status, 200);
    client_close(&clients[i]);
  }
  world_free(w);
}

TEST(the_preference_is_no_part_of_a_key) {
  struct world *w = formed();
  time_pipeline_ms(w, 0, 1, "PATCH", COUNTER, INCREMENT, "Idempotency-Key: k\r\n" ANY_ORDER);
  time_pipeline_ms(w, 1, 1, "PATCH", COUNTER, INCREMENT, "Idempotency-Key: k\r\n");
  assert_answer(w, 2, "GET", COUNTER, NULL, 200, "\"n\":1}");
  world_free(w);
}

TEST(a_refusal_is_final_only_if_it_closes_the_connection) {
  for (int hops = 0; hops <= 1; hops++) {
    struct world *w = formed();
    struct bytes large = {0};
    struct client client;
    bytes_printf(&large, "{\"text\":\"%*s\"}", DOCUMENT_BYTES_MAX, "");
    client_open(&client, w, (world_leader(w) + hops) % 3);
    client_ask_if(&client, "PATCH", COUNTER, INCREMENT, ANY_ORDER);
    client_ask_if(&client, "PATCH", "/v1/collections/c/missing", INCREMENT, ANY_ORDER);
    client_ask_if(&client, "PATCH", COUNTER, INCREMENT, ANY_ORDER);
    client_ask_if(&client, "PATCH", COUNTER, bytes_text(&large), ANY_ORDER);
    client_ask_if(&client, "PATCH", COUNTER, INCREMENT, ANY_ORDER);
    WORLD_UNTIL(w, client.wire->ended, 10000);
    assert_int_equal(client_answers(&client), 4);
    for (size_t i = 0; i < 4; i++)
      assert_int_equal(client_answer(&client, i)->status, ((int[]){200, 404, 200, 413})[i]);
    assert_true(wire_has(client.wire, "Connection: close"));
    assert_answer(w, 0, "GET", COUNTER, NULL, 200, "\"n\":2}");
    client_close(&client);
    bytes_close(&large);
    world_free(w);
  }
}

/* ---- The offer ---- */

TEST(only_the_first_response_to_a_client_that_asks_offers_pipelining) {
  static const char offer[] = "\r\nConnection: keep-alive\r\nKeep-Alive: pipeline=256\r\n";
  static const char *const headers[] = {"Prefer: order=any\r\n", "",
                                        "Prefer: order=any\r\nX-Forwarded-For: 192.0.2.1\r\n",
                                        "Prefer: order=any\r\nConnection: close\r\n"};
  struct world *w = formed();
  for (int i = 0; i < 12; i++) {
    struct client client;
    client_open(&client, w, i % 3);
    client_ask_if(&client, "PUT", COUNTER, "{}", headers[i / 3]);
    expect_answers(&client, 1);
    assert_int_equal(wire_has(client.wire, offer), i < 3);
    assert_int_equal(wire_has(client.wire, "Keep-Alive"), i < 3);
    client.parsed = client.wire->received.n = 0;
    if (i < 9) client_ask_if(&client, "PUT", COUNTER, "{}", headers[0]);
    expect_answers(&client, i < 9 ? 2 : 1);
    assert_false(wire_has(client.wire, "Keep-Alive"));
    client_close(&client);
  }
  world_free(w);
}
