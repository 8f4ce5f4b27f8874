/* Goal: the log entries of one bulk write take a turn each at every node, and the response stays true
 * whatever happens between them. Method: three nodes with disks, and a collection with seven indexes. */
#include "node_talk.h"

#include "node_look.h"
#include "replica/replica.h"

#include <stdio.h>
#include <stdlib.h>

#include "unit.h"

enum { DOCUMENTS = 512, ENTRY_WRITES = 32 };

static uint64_t documents_at(struct world *w, int node) {
  return store_count(replica_store(node_replica(world_node(w, node))), slice_of("c"));
}

static struct world *begin_to_delete_all(struct talk *t, uint64_t seed) {
  struct world *w = world_new_formed(
      &(struct world_options){.seed = seed, .nodes = 3, .durable = true, .deletes_by_filter = true});
  import(w, DOCUMENTS, 1);
  for (const char *field = "abcdefg"; *field != '\0'; field++) {
    char target[64];
    snprintf(target, sizeof target, "/v1/collections/c/indexes/%c", *field);
    assert_int_equal(world_status(w, world_leader(w), "PUT", target, NULL), 201);
  }
  world_run(w, 100);
  talk_open(t, w, world_leader(w));
  say(t, "DELETE /v1/collections/c?id:exists=true&limit=all HTTP/1.1\r\nHost: x\r\n\r\n");
  return w;
}

TEST(each_node_applies_one_entry_in_a_turn) {
  struct talk t;
  struct world *w = begin_to_delete_all(&t, 1);
  uint64_t left[] = {DOCUMENTS, DOCUMENTS, DOCUMENTS};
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
    struct world *w = begin_to_delete_all(&t, seed);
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
