/* Goal: the log entries of one bulk write take a turn each at every node, and the response stays true
 * whatever happens between them. Method: three nodes with disks, and a collection with seven indexes. */
#include "node_talk.h"

#include "node/memory_policy.h"
#include "node_look.h"
#include "replica/replica.h"
#include "world_core.h"

#include <stdio.h>
#include <stdlib.h>

#include "unit.h"

enum { DOCUMENTS = 512, ENTRY_WRITES = 32 };

static uint64_t documents_at(struct world *w, int node) {
  return store_count(replica_store(node_replica(world_node(w, node))), slice_of("c"));
}

/* These tests are about batches. With limit=all, more matches than a batch holds would go into one entry
 * (writes/large_delete.h), so they get a limit. */
static struct world *begin_to_delete_all(struct talk *t, uint64_t seed, int documents) {
  struct world *w = world_new_formed(
      &(struct world_options){.seed = seed, .nodes = 3, .durable = true, .deletes_by_filter = true});
  import(w, documents, 1);
  for (const char *field = "abcdefg"; *field != '\0'; field++) {
    char target[64];
    snprintf(target, sizeof target, "/v1/collections/c/indexes/%c", *field);
    assert_int_equal(world_status(w, world_leader(w), "PUT", target, NULL), 201);
  }
  world_run(w, 100);
  talk_open(t, w, world_leader(w));
  if (documents > COMMAND_BATCH_MAX)
    say(t, "DELETE /v1/collections/c?id:exists=true&limit=1000 HTTP/1.1\r\nHost: x\r\n\r\n");
  else
    say(t, "DELETE /v1/collections/c?id:exists=true&limit=all HTTP/1.1\r\nHost: x\r\n\r\n");
  return w;
}

TEST(each_node_applies_one_entry_in_a_turn) {
  struct talk t;
  struct world *w = begin_to_delete_all(&t, 1, COMMAND_BATCH_MAX);
  uint64_t left[] = {COMMAND_BATCH_MAX, COMMAND_BATCH_MAX, COMMAND_BATCH_MAX};
  while (left[0] + left[1] + left[2] > 0) {
    WORLD_CHECK(w, world_step(w, 60000));
    for (int node = 0; node < 3; node++) {
      assert_in_range(left[node] - documents_at(w, node), 0, ENTRY_WRITES);
      assert_in_range(node_turn_units(world_node(w, node)), 0, NODE_TURN_UNITS / 2);
      left[node] = documents_at(w, node);
    }
  }
  talk_close(&t);
  world_free(w);
}

TEST(the_count_is_true_when_the_leader_changes) {
  for (uint64_t seed = 1; seed <= 20; seed++) {
    struct talk t;
    struct world *w = begin_to_delete_all(&t, seed, DOCUMENTS);
    const int leader = world_leader(w), other = (leader + 1) % 3;
    for (uint64_t steps = 5 * seed; steps > 0; steps--) world_step(w, world_now_ms(w) + 5);
    if (seed % 2 == 0) {
      assert_true(world_transfer(w, leader, other));
    } else {
      world_pause(w, leader);
      WORLD_UNTIL(w, world_leader(w) != leader && world_leader(w) >= 0, 10000);
      world_resume(w, leader);
    }
    WORLD_UNTIL(w, heard(&t) == 1 && world_is_formed(w), 20000);
    const char *field = strstr(bytes_text(&t.last.body), "\"changed\":");
    const uint64_t changed = field != NULL ? strtoull(strchr(field, ':') + 1, NULL, 10) : 0;
    assert_in_range(DOCUMENTS - documents_at(w, other), changed,
                    changed + (t.last.status == 504 ? COMMAND_BATCH_MAX : 0));
    talk_close(&t);
    world_free(w);
  }
}

/* ---- A leader that is short of memory ---- */

enum { MANY_DOCUMENTS = 6000, DELAY_US = 15000 };

#define DELETE_ALL "DELETE /v1/collections/c?id:exists=true&limit=all HTTP/1.1\r\nHost: x\r\n\r\n"

/* The leader becomes short of memory after the first batch of this request. A slow network makes it last. */
static struct world *run_short_of_memory(struct talk *t, const char *request, int *leader) {
  struct world *w = world_new_formed(
      &(struct world_options){.seed = 1, .nodes = 3, .durable = true, .deletes_by_filter = true});
  import(w, MANY_DOCUMENTS, 1);
  WORLD_UNTIL(w, world_is_formed(w), 2000);
  world_set_weather(w, (struct world_weather){.delay_us = DELAY_US});
  *leader = world_leader(w);
  const struct replica *replica = node_replica(world_node(w, *leader));
  const uint64_t before = replica_applied(replica);
  talk_open(t, w, *leader);
  say(t, request);
  WORLD_UNTIL(w, replica_applied(replica) > before, 2000);
  world_limit_memory(w, *leader, SHORT_PARTS - 1);
  return w;
}

static void assert_hands_over(struct world *w, int leader) {
  WORLD_UNTIL(w, world_leader(w) >= 0 && world_leader(w) != leader, ELECTION_TIMEOUT_MS);
}

TEST(a_hand_over_for_memory_waits_for_a_bulk_delete) {
  struct talk t;
  int leader;
  struct world *w = run_short_of_memory(&t, DELETE_ALL, &leader);
  WORLD_UNTIL(w, heard(&t) == 1, 20000);
  assert_int_equal(t.last.status, 200);
  assert_int_equal(documents_at(w, leader), 0);
  assert_hands_over(w, leader);
  talk_close(&t);
  world_free(w);
}

TEST(a_bulk_patch_holds_no_hand_over_back) {
  struct talk t;
  int leader;
  struct world *w =
      run_short_of_memory(&t,
                          "PATCH /v1/collections/c?id:exists=true&limit=all HTTP/1.1\r\nHost: x\r\n"
                          "Content-Type: application/json\r\nContent-Length: 7\r\n\r\n{\"x\":1}",
                          &leader);
  assert_hands_over(w, leader);
  talk_close(&t);
  world_free(w);
}

TEST(a_hand_over_for_a_full_disk_does_not_wait_for_a_delete) {
  struct talk t;
  int leader;
  struct world *w = run_short_of_memory(&t, DELETE_ALL, &leader);
  process_step(w, leader, (struct node_event){.type = NODE_STORAGE, .full = true});
  process_poke(w, leader);
  assert_hands_over(w, leader);
  assert_true(documents_at(w, leader) > 0);
  talk_close(&t);
  world_free(w);
}

/* The delete gets no step, since its client reads none of the large responses before it. */
TEST(a_delete_that_cannot_advance_holds_a_hand_over_back_only_for_a_while) {
  enum { PUTS = 30, TEXT_BYTES = 60000, STALL_MS = 10 * ELECTION_TIMEOUT_MS };
  struct world *w = world_new_formed(
      &(struct world_options){.seed = 1, .nodes = 3, .durable = true, .deletes_by_filter = true});
  const int leader = world_leader(w);
  struct bytes requests = {0};
  struct talk t;
  bytes_printf(&requests, "{\"x\":\"%0*d\"}", TEXT_BYTES, 0);
  assert_int_equal(world_status(w, leader, "PUT", "/v1/collections/c/a", bytes_text(&requests)), 201);
  requests.n = 0;
  for (int i = 0; i < PUTS; i++) /* each 412 shows the document */
    bytes_append_string(&requests, "PUT /v1/collections/c/a HTTP/1.1\r\nHost: x\r\nIf-Match: \"1\"\r\n"
                                   "Content-Type: application/json\r\nContent-Length: 2\r\n\r\n{}");
  bytes_append_string(&requests, DELETE_ALL);
  world_set_weather(w, (struct world_weather){.delay_us = DELAY_US});
  talk_open(&t, w, leader);
  wire_read(w, t.wire, false);
  say(&t, bytes_text(&requests));
  world_run(w, 2 * ELECTION_TIMEOUT_MS);

  world_limit_memory(w, leader, SHORT_PARTS - 1);
  world_run(w, STALL_MS / 2);
  assert_int_equal(world_leader(w), leader);
  WORLD_UNTIL(w, world_leader(w) >= 0 && world_leader(w) != leader, STALL_MS / 2);
  assert_int_equal(documents_at(w, leader), 1);
  bytes_close(&requests);
  talk_close(&t);
  world_free(w);
}
