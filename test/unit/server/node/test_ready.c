/* Goal: /readyz says 200 when a linearizable read would be answered at that moment, and 503 with how far the
 * node is as long as it would not: a rolling restart goes by it. Whole nodes in the world of
 * test/sim/world.h. */
#include "world_core.h"

#include <stdio.h>

#include "node_look.h"
#include "unit.h"

#define DOCUMENT "/v1/collections/c/x"

static struct world *formed(struct world_options options) {
  return world_new_formed(&options);
}

/* So many writes at the leader, all on their way at once; the last is `n` in DOCUMENT. */
static void write_many(struct world *w, int count, int n) {
  struct client client;
  char body[400];
  client_open(&client, w, world_leader(w));
  for (int i = 0; i < count; i++) {
    char target[60];
    snprintf(target, sizeof target, "/v1/collections/c/d%d", i % 300);
    snprintf(body, sizeof body, "{\"padding\":\"%0*d\"}", 200, i);
    client_ask(&client, "PUT", target, body);
    if (i % 50 == 49) WORLD_UNTIL(w, client_answers(&client) == (size_t)i + 1, 2000);
  }
  client_close(&client);
  snprintf(body, sizeof body, "{\"n\":%d}", n);
  WORLD_CHECK(w, world_status(w, world_leader(w), "PUT", DOCUMENT, body) / 100 == 2);
}

/* Asks a node that comes back again and again until it is ready. Returns how often it was not, for a reason
 * that has `why` in it. What it says when it is ready must be true. Nor does it ever deny a document that
 * has been there for long. */
static int ask_until_ready(struct world *w, int node, const char *why, const char *newest) {
  int refused = 0;
  for (int i = 0; i < 1000; i++) {
    struct answer_seen ready = world_ask(w, node, "GET", "/readyz", NULL, 300);
    const bool is_ready = ready.status == 200;
    if (!is_ready) WORLD_CHECK(w, ready.status == 503);
    if (!is_ready && strstr((const char *)ready.body.data, why) != NULL) refused++;
    answer_close(&ready);
    struct answer_seen stale = world_ask(w, node, "GET", DOCUMENT "?consistency=stale", NULL, 300);
    WORLD_CHECK(w, stale.status == 200 || stale.status == 503); /* never that there is none */
    answer_close(&stale);
    if (is_ready) {
      assert_answer(w, node, "GET", DOCUMENT "?wait_ms=50", NULL, 200, newest);
      return refused;
    }
    world_run(w, 1);
  }
  world_fail(w, "it is never ready");
}

/* An empty machine takes the place of one that is lost: it is ready when it has all documents. */
TEST(who_gets_a_snapshot_is_not_ready) {
  struct world *w =
      formed((struct world_options){.seed = 1, .nodes = 3, .compact_bytes = 20000, .chunk_bytes_max = 500});
  const int lost = (world_leader(w) + 1) % 3;
  write_many(w, 600, 1);
  world_kill(w, lost);
  write_many(w, 600, 2);
  world_wipe(w, lost);
  world_set_weather(w, (struct world_weather){.delay_us = 2000});
  world_start(w, lost);
  WORLD_UNTIL(w, world_http_is_open(w, lost), 2000);
  WORLD_CHECK(w, ask_until_ready(w, lost, "snapshot", "\"n\":2") > 0);
  world_free(w);
}

/* One that was away has its log at once, and then applies that for a while. */
TEST(who_applies_its_log_is_not_ready) {
  enum { ENTRIES = 20000 }; /* of one turn each */
  struct world *w =
      formed((struct world_options){.seed = 2, .nodes = 3, .durable = true, .operations_per_turn = 1});
  const int away = (world_leader(w) + 1) % 3;
  write_many(w, 10, 1);
  world_run(w, 2 * HEARTBEAT_MS); /* it has the first one, and knows that it counts */
  world_kill(w, away);
  write_many(w, ENTRIES, 2);
  world_start(w, away);
  WORLD_UNTIL(w, world_http_is_open(w, away), 2000);
  WORLD_CHECK(w, ask_until_ready(w, away, " entries.", "\"n\":2") > 0);
  world_free(w);
}

/* Datagrams come through, so the leader is heard; the stream to it is stuck. */
TEST(who_cannot_ask_the_leader_is_not_ready) {
  struct world *w = formed((struct world_options){.seed = 3, .nodes = 3});
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  write_many(w, 1, 1);
  assert_answer(w, follower, "GET", "/readyz", NULL, 200, "\"status\":\"ok\"");
  world_block(w, leader, follower, false, true);
  world_block(w, follower, leader, false, true);
  write_many(w, 1, 2);
  world_run(w, 2 * HEARTBEAT_MS);
  assert_answer(w, follower, "GET", "/readyz", NULL, 503, "\"not_ready\"");
  world_unblock_all(w);
  ask_until_ready(w, follower, "", "\"n\":2");
  world_free(w);
}

/* ---- Stale reads ---- */

/* A follower that comes back has heard at once what is committed, and applies that for a while. What it says
 * of its age meanwhile goes by what it has applied. */
TEST(who_applies_its_log_knows_how_old_its_documents_are) {
  enum { ENTRIES = 20000 };
  struct world *w =
      formed((struct world_options){.seed = 4, .nodes = 3, .durable = true, .operations_per_turn = 1});
  const int away = (world_leader(w) + 1) % 3;
  int refused = 0;
  write_many(w, 10, 1);
  write_many(w, ENTRIES, 2);
  WORLD_UNTIL(w, world_is_formed(w), 3000);
  world_run(w, 300);
  world_kill(w, away);
  world_start(w, away);
  WORLD_UNTIL(w, world_http_is_open(w, away), 2000);
  for (int i = 0; i < 1000; i++) {
    struct answer_seen seen =
        world_ask(w, away, "GET", DOCUMENT "?consistency=stale&max_stale_ms=100", NULL, 100);
    const int status = seen.status;
    if (status == 200) WORLD_CHECK(w, strstr((const char *)seen.body.data, "\"n\":2") != NULL);
    if (status != 200) WORLD_CHECK(w, status == 503);
    answer_close(&seen);
    refused += status == 503;
    if (status == 200) break;
    world_run(w, 5);
  }
  WORLD_CHECK(w, refused > 0 && refused < 1000);
  assert_answer(w, away, "GET", "/readyz?consistency=stale&max_stale_ms=100", NULL, 200, NULL);
  world_free(w);
}

/* A majority is gone for good. The one that is left is started again, and is all that there is of the
 * documents.
 */
static struct world *left_alone(uint64_t seed, int *survivor) {
  struct world *w =
      formed((struct world_options){.seed = seed, .nodes = 3, .durable = true, .operations_per_turn = 100});
  *survivor = (world_leader(w) + 1) % 3;
  write_many(w, 1000, 1);
  WORLD_UNTIL(w, world_is_formed(w), 1000);
  for (int i = 0; i < 3; i++)
    if (i != *survivor) world_kill(w, i);
  world_run(w, 2 * ELECTION_TIMEOUT_MS);
  assert_answer(w, *survivor, "GET", DOCUMENT "?consistency=stale", NULL, 200, "\"n\":1");
  world_kill(w, *survivor);
  return w;
}

TEST(a_survivor_serves_what_it_had) {
  for (uint64_t seed = 1; seed <= 5; seed++) {
    int survivor;
    struct world *w = left_alone(seed, &survivor);
    world_start(w, survivor);
    WORLD_UNTIL(w, world_http_is_open(w, survivor), 2000);
    assert_answer(w, survivor, "GET", DOCUMENT "?consistency=stale", NULL, 200, "\"n\":1");
    assert_answer(w, survivor, "GET", "/readyz?consistency=stale", NULL, 200, NULL);
    assert_answer(w, survivor, "GET", "/readyz", NULL, 503, "\"no_leader\"");
    world_free(w);
  }
}

/* The node was upgraded, say, and has not noted yet how far its log is committed. It never says that there is
 * nothing, and goes on when somebody leads again. */
TEST(a_survivor_that_does_not_know_says_so) {
  static const char *const paths[] = {DOCUMENT "?consistency=stale", "/v1/collections?consistency=stale",
                                      "/readyz?consistency=stale"};
  int survivor;
  struct world *w = left_alone(1, &survivor);
  fake_files_take(w->processes[survivor].disk.directory.files, "commit");
  world_start(w, survivor);
  WORLD_UNTIL(w, world_http_is_open(w, survivor), 2000);
  for (int i = 0; i < 3; i++) {
    assert_answer(w, survivor, "GET", paths[i], NULL, 503, "\"not_ready\"");
    assert_answer(w, survivor, "GET", paths[i], NULL, 503, "need 2 of 3 voters");
  }
  world_start(w, (survivor + 1) % 3);
  WORLD_UNTIL(w, world_leader(w) >= 0, 5000);
  ask_until_ready(w, survivor, "", "\"n\":1");
  assert_answer(w, survivor, "GET", DOCUMENT "?consistency=stale", NULL, 200, "\"n\":1");
  world_free(w);
}

/* Who keeps up is a heartbeat old, or two, however much is written. */
TEST(writes_that_never_end_make_nobody_old) {
  struct world *w = formed((struct world_options){.seed = 5, .nodes = 3, .operations_per_turn = 1});
  const int follower = (world_leader(w) + 1) % 3;
  struct client writer;
  size_t asked = 0;
  client_open(&writer, w, world_leader(w));
  world_run(w, 2 * HEARTBEAT_MS);
  for (int i = 0; i < 200; i++) {
    while (asked < client_answers(&writer) + 50) {
      client_ask(&writer, "PUT", DOCUMENT, "{}");
      asked++;
    }
    assert_answer(w, follower, "GET", "/readyz?consistency=stale&max_stale_ms=110", NULL, 200, NULL);
    world_run(w, 1);
  }
  WORLD_CHECK(w, asked > 1000);
  client_close(&writer);
  world_free(w);
}
