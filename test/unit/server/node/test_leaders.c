/* Goal: whoever reads one node's log learns who leads, in which term, and why the one before does not any
 * more, in one line for each change. */
#include "node_impostor.h"

#include "world_core.h"

#include <stdio.h>

#include "unit.h"

enum { SEEDS = 4 };

static struct world *three(uint64_t seed) {
  struct world *w = world_new_formed(
      &(struct world_options){.seed = seed, .nodes = 3, .durable = true, .peers = seed % 2 == 0});
  world_run(w, ELECTION_TIMEOUT_MS);
  return w;
}

static void check_lines(struct world *w, int before, const char *why) {
  char cause[128], line[64];
  snprintf(cause, sizeof cause, " ms without a leader: %c %s", 'a' + before, why);
  WORLD_UNTIL(w, world_leader(w) >= 0 && world_leader(w) != before, 4 * ELECTION_TIMEOUT_MS);
  world_run(w, 200);
  const int leader = world_leader(w);
  WORLD_CHECK(w, world_has_logged(w, leader, "INFO  became the leader in term 2, after "));
  snprintf(line, sizeof line, "INFO  following leader %c in term 2, after ", 'a' + leader);
  for (int i = 0; i < 3; i++) {
    if (i == before) continue;
    WORLD_CHECK(w, world_has_logged(w, i, cause));
    WORLD_CHECK(w, i == leader || world_has_logged(w, i, line));
    WORLD_CHECK(w, !world_has_warned(w, i));
  }
}

TEST(a_crash) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three(seed);
    const int before = world_leader(w);
    for (int i = 0; i < 3; i++) WORLD_CHECK(w, !world_has_logged(w, i, "without a leader"));
    world_kill(w, before);
    check_lines(w, before, "stopped or stepped down");
    world_run(w, 1000);
    world_start(w, before);
    char back[64];
    snprintf(back, sizeof back, "INFO  follower %c is back after ", 'a' + before);
    WORLD_UNTIL(w, world_has_logged(w, world_leader(w), back), 1000);
    world_free(w);
  }
}

TEST(a_stop) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three(seed);
    const int before = world_leader(w);
    world_terminate(w, before);
    check_lines(w, before, "transferred leadership");
    WORLD_CHECK(w, world_has_logged(w, before, "no longer leading: transferred leadership to "));
    WORLD_CHECK(w, world_has_logged(w, before, ", because this node is stopping"));
    world_free(w);
  }
}

TEST(a_transfer) {
  struct world *w = three(1);
  const int before = world_leader(w);
  WORLD_CHECK(w, world_transfer(w, before, (before + 1) % 3));
  check_lines(w, before, "transferred leadership");
  WORLD_CHECK(w, world_has_logged(w, before, ", as requested"));
  WORLD_CHECK(w, !world_has_event(w, (before + 1) % 3, EVENT_FOLLOWER_BACK));
  world_free(w);
}

TEST(silence) {
  for (uint64_t seed = 1; seed <= SEEDS; seed++) {
    struct world *w = three(seed);
    const int before = world_leader(w);
    world_pause(w, before);
    check_lines(w, before, "was silent for ");
    world_resume(w, before);
    WORLD_UNTIL(w, world_has_logged(w, before, "no longer leading: the other nodes have started term 2"),
                1000);
    WORLD_UNTIL(w, world_has_logged(w, before, "INFO  this node did not run for "), 100);
    for (int i = 0; i < 3; i++) WORLD_CHECK(w, !world_has_warned(w, i));
    world_free(w);
  }
}

/* Both the leader and a follower are gone: the next leader tells of the follower too. */
TEST(who_never_came) {
  struct world *w =
      world_new_formed(&(struct world_options){.seed = 2, .nodes = 5, .durable = true, .peers = true});
  const int before = world_leader(w), other = (before + 1) % 5;
  char line[64];
  world_kill(w, other);
  world_kill(w, before);
  WORLD_UNTIL(w, world_leader(w) >= 0 && world_leader(w) != before, 4 * ELECTION_TIMEOUT_MS);
  snprintf(line, sizeof line, "WARN  lost follower %c: the node does not answer", 'a' + other);
  WORLD_UNTIL(w, world_has_logged(w, world_leader(w), line), 5 * ELECTION_TIMEOUT_MS);
  snprintf(line, sizeof line, "lost follower %c", 'a' + before);
  world_run(w, 1000);
  WORLD_CHECK(w, !world_has_logged(w, world_leader(w), line)); /* which was told already */
  world_free(w);
}

/* What to do is in the line; when the others are back one more says how long it took. */
TEST(no_majority) {
  struct world *w = three(1);
  const int leader = world_leader(w);
  world_kill(w, (leader + 1) % 3);
  world_kill(w, (leader + 2) % 3);
  WORLD_UNTIL(w, world_has_logged(w, leader, "WARN  no longer leading: 2 of 3 voters do not answer: "), 3000);
  WORLD_UNTIL(
      w,
      world_has_logged(w, leader, "WARN  no leader for 5 s, so writes are unavailable: need 2 of 3 voters"),
      9000);
  world_start(w, (leader + 1) % 3);
  WORLD_UNTIL(w, world_leader(w) >= 0, 3000);
  world_run(w, 200);
  WORLD_CHECK(w, world_has_logged(w, leader, " ms without a leader"));
  world_free(w);
}
