/* Goal: a node whose data directory is gone ends as soon as the others can do without it, and not before, so
 * nothing that was acknowledged is lost: not even if the directories of all nodes were deleted at once.
 * Method: the shell's news, and a new disk for each node that has ended. */
#include "world.h"

#include "unit.h"

#define TARGET "/v1/collections/c/x"

enum { SEEDS = 10, FORM_MS = 3000, LEAVE_MS = 5000, LONG_MS = 20000 };

static struct world *formed(uint64_t seed, int nodes) {
  struct world *w = world_new_formed(
      &(struct world_options){.seed = seed, .nodes = nodes, .durable = true, .peers = seed % 2 == 0});
  assert_answer(w, world_leader(w), "PUT", TARGET, "{}", 201, NULL);
  return w;
}

/* As a service manager does. */
static void replace_if_ended(struct world *w, int node) {
  if (world_is_running(w, node)) return;
  world_wipe(w, node);
  world_start(w, node);
}

TEST(it_ends_when_the_others_can_do_without_it) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = formed(seed, 3);
    const int node = (int)(seed % 3);
    world_lose_directory(w, node, true);
    WORLD_UNTIL(w, !world_is_running(w, node), LEAVE_MS);
    WORLD_UNTIL(w, world_leader(w) >= 0, 1000);
    assert_answer(w, world_leader(w), "PUT", TARGET, "{}", 200, NULL);
    replace_if_ended(w, node);
    WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
    world_free(w);
  }
}

TEST(it_stays_while_another_is_away) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = formed(seed, 3);
    const int leader = world_leader(w), away = (leader + 1) % 3,
              node = seed % 3 == 0 ? leader : (leader + 2) % 3;
    world_kill(w, away);
    world_run(w, 1000);
    world_lose_directory(w, node, true);
    world_run(w, LONG_MS);
    WORLD_CHECK(w, world_is_running(w, node) && world_has_logged(w, node, "the cluster needs its vote"));
    assert_answer(w, leader, "PUT", TARGET, "{}", 507, "no majority can store writes");
    assert_answer(w, leader, "DELETE", TARGET, NULL, 507, "no majority can store writes");
    assert_answer(w, leader, "GET", TARGET, NULL, 200, "\"x\"");
    assert_answer(w, leader, "GET", "/v1/cluster", NULL, 200, "\"storage\":\"ok\",\"files\":\"gone\"");
    assert_answer(w, leader, "GET", "/v1/cluster", NULL, 200, "directory_gone");
    world_start(w, away);
    WORLD_UNTIL(w, !world_is_running(w, node), LEAVE_MS);
    WORLD_UNTIL(w, world_leader(w) >= 0, 1000);
    assert_answer(w, world_leader(w), "PUT", TARGET, "{}", 200, NULL);
    world_free(w);
  }
}

TEST(no_write_is_taken_while_all_are_gone) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = formed(seed, 3);
    for (int i = 0; i < 3; i++) world_lose_directory(w, i, true);
    world_run(w, LONG_MS);
    WORLD_CHECK(w, world_leader(w) >= 0);
    assert_answer(w, world_leader(w), "PUT", TARGET, "{}", 507, "no majority can store writes");
    assert_answer(w, world_leader(w), "GET", TARGET, NULL, 200, "\"x\"");
    world_free(w);
  }
}

TEST(all_are_replaced_one_by_one) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = formed(seed, 3);
    uint64_t ids[3];
    for (int i = 0; i < 3; i++) ids[i] = world_id(w, i);
    for (int i = 0; i < 3; i++) world_lose_directory(w, i, true);
    for (int replaced = 0; replaced < 3;) {
      WORLD_CHECK(w, world_now_ms(w) < 60000);
      world_run(w, 1000);
      replaced = 0;
      for (int i = 0; i < 3; i++) {
        replace_if_ended(w, i);
        replaced += world_id(w, i) != ids[i];
      }
    }
    WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
    assert_answer(w, world_leader(w), "GET", TARGET, NULL, 200, "\"x\"");
    world_free(w);
  }
}

TEST(the_leader_counts_on_a_node_whose_directory_is_back) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = formed(seed, 3);
    const int leader = world_leader(w), node = (leader + 1) % 3, other = (leader + 2) % 3;
    /* The grant waits on its way. */
    world_block(w, leader, node, false, true);
    world_lose_directory(w, node, true);
    world_run(w, 4 * HEARTBEAT_MS);
    assert_answer(w, leader, "GET", "/v1/cluster", NULL, 200, "\"may_fail\":0");
    world_lose_directory(w, node, false);
    world_unblock_all(w);

    world_lose_directory(w, other, true);
    WORLD_UNTIL(w, !world_is_running(w, other), LEAVE_MS);
    WORLD_CHECK(w, world_is_running(w, node));
    world_free(w);
  }
}

/* Nobody else would have the write. */
TEST(the_only_voter_refuses_writes) {
  struct world *w = formed(1, 1);
  world_lose_directory(w, 0, true);
  world_run(w, LONG_MS);
  assert_answer(w, 0, "PUT", TARGET, "{}", 507,
                "save the documents with 'coracle backup --stale --tokens FILE'");
  assert_answer(w, 0, "GET", TARGET, NULL, 200, "\"x\"");
  world_lose_directory(w, 0, false);
  assert_answer(w, 0, "PUT", TARGET, "{}", 200, NULL);
  WORLD_CHECK(w, world_has_logged(w, 0, "the missing data directory is back"));
  world_free(w);
}
