/* Goal: the cases of copies and restores that the simulator's workload "machines" draws rarely or never:
 * histories without marks, standbys, and a network that comes late. */
#include "replica/internal.h"
#include "world_core.h"

#include <stdio.h>

#include "unit.h"

enum { STEP_MS = 10000, FOLLOWER = 2 };

/* Releases before 0.7.0 wrote no marks, and histories that they have begun may meet only after an upgrade. */
enum marking { WITH_MARKS, WITHOUT_MARKS };

static void write_items(struct world *w, enum marking marking, const char *prefix, int n) {
  char target[64];
  WORLD_UNTIL(w, world_leader(w) >= 0, STEP_MS);
  world_run(w, ELECTION_TIMEOUT_MS);
  struct replica *leader = node_replica(world_node(w, world_leader(w)));
  if (marking == WITHOUT_MARKS) leader->marks.logged_term = leader->expiry.leads_term;
  for (int i = 0; i < n; i++) {
    snprintf(target, sizeof target, "/v1/collections/c/%s%d", prefix, i % 10);
    WORLD_CHECK(w, world_status(w, world_leader(w), "PUT", target, "{}") / 100 == 2);
  }
  world_run(w, ELECTION_TIMEOUT_MS);
}

/* All nodes but the last go back to their images. Both histories continue in the same term if
 * `has_equal_terms`. */
static void assert_last_node_refuses(struct world_options options, enum marking marking, bool has_equal_terms,
                                     int lost_n, int new_n) {
  struct world_disk *images[WORLD_NODES_MAX];
  const int last = options.nodes - 1;
  options.seed = 1;
  options.durable = options.peers = true;
  struct world *w = world_new_formed(&options);
  write_items(w, marking, "old", 3);
  for (int i = 0; i < last; i++) images[i] = world_copy_disk(w, i);
  for (int i = 0; has_equal_terms && i <= last; i++) world_kill(w, i);
  world_start_all(w);
  write_items(w, marking, "lost", lost_n);
  for (int i = 0; i <= last; i++) world_kill(w, i);
  w->forgets_history = w->may_fork = true;
  for (int i = 0; i < last; i++) {
    world_install_disk(w, i, images[i]);
    world_start(w, i);
  }
  write_items(w, marking, "new", new_n);
  assert_int_equal(w->processes[0].disk.term == w->processes[last].disk.term, has_equal_terms);

  const uint64_t last_index = world_disk_last_index(&w->processes[last].disk);
  world_start(w, last);
  world_run(w, STEP_MS);
  write_items(w, marking, "later", 3);
  assert_answer(w, last, "GET", "/v1/collections/c?consistency=stale", NULL, 503, "two histories");
  assert_answer(w, last, "GET", "/readyz", NULL, 503, "two histories");
  assert_int_equal(world_disk_last_index(&w->processes[last].disk), last_index);
  world_free(w);
}

TEST(a_standby_keeps_its_history) {
  assert_last_node_refuses((struct world_options){.nodes = 4, .has_standby = true}, WITH_MARKS, true, 5, 20);
}

TEST(a_compacted_log_still_has_its_terms) {
  assert_last_node_refuses((struct world_options){.nodes = 3, .compact_bytes = 1000}, WITHOUT_MARKS, false,
                           200, 5);
}

TEST(the_hashes_of_the_stores_outlast_the_leaders_log) {
  const struct world_options options = {.nodes = 3, .compact_bytes = 10000};
  assert_last_node_refuses(options, WITHOUT_MARKS, true, REPLICA_STATE_EVERY, 2 * REPLICA_STATE_EVERY);
}

TEST(digests_tell_equal_terms_apart_without_marks) {
  assert_last_node_refuses((struct world_options){.nodes = 3}, WITHOUT_MARKS, true, 5, 20);
}

TEST(marks_outlast_the_leaders_log) {
  const struct world_options options = {.nodes = 3, .compact_bytes = 1000};
  assert_last_node_refuses(options, WITH_MARKS, true, 5, 200);
  assert_last_node_refuses(options, WITH_MARKS, false, 5,
                           200); /* the leader has the mark, but it ends earlier */
}

TEST(a_copy_whose_network_comes_late_still_stops) {
  enum { CLONE = 3 };
  struct world *w = world_new(
      &(struct world_options){.seed = 1, .nodes = 6, .has_clones = true, .durable = true, .peers = true});
  for (int i = 0; i < CLONE; i++) world_start(w, i);
  WORLD_UNTIL(w, world_is_formed(w), STEP_MS);
  write_items(w, WITH_MARKS, "old", 3);
  world_install_disk(w, CLONE, world_copy_disk(w, 0));
  world_confine(w, CLONE, CLONE);
  world_start(w, CLONE);
  world_run(w, STEP_MS);
  world_confine(w, CLONE, -1);
  WORLD_UNTIL(w, !world_is_running(w, CLONE), ELECTION_TIMEOUT_MS);
  assert_true(world_has_logged(w, CLONE, "this node is a copy"));
  world_run(w, STEP_MS);
  write_items(w, WITH_MARKS, "new", 3);
  assert_true(world_is_formed(w));
  world_free(w);
}

enum { SOLE = 0, SOLE_CLONE = 3 };

/* Returns a sole voter with two learners, and its clone, which is not started yet. */
static struct world *clone_sole_voter(void) {
  struct world *w = world_new(&(struct world_options){
      .seed = 1, .nodes = 6, .has_clones = true, .durable = true, .peers = true, .compact_bytes = 1000});
  for (int i = 0; i < SOLE_CLONE; i++) world_start(w, i);
  WORLD_UNTIL(w, world_is_formed(w), STEP_MS);
  write_items(w, WITH_MARKS, "old", 1);
  assert_true(world_resize(w, SOLE, 1));
  world_run(w, STEP_MS);
  w->forgets_history = true;
  world_install_disk(w, SOLE_CLONE, world_copy_disk(w, SOLE));
  return w;
}

TEST(a_moved_sole_voter_asks_for_its_original_for_a_minute) {
  for (uint64_t late_ms = 55000; late_ms <= 65000; late_ms += 10000) {
    struct world *w = clone_sole_voter();
    world_confine(w, SOLE_CLONE, SOLE_CLONE);
    world_start(w, SOLE_CLONE);
    world_run(w, late_ms);
    world_confine(w, SOLE_CLONE, SOLE);
    world_run(w, ELECTION_TIMEOUT_MS);
    assert_int_equal(world_is_running(w, SOLE_CLONE), late_ms > 60000);
    world_free(w);
  }
}

TEST(a_snapshot_with_no_entry_behind_it_ends_a_refusal) {
  struct world *w = clone_sole_voter();
  char large[4096];
  write_items(w, WITH_MARKS, "new", 1);
  w->may_fork = true;
  world_confine(w, SOLE_CLONE, FOLLOWER);
  world_start(w, SOLE_CLONE);
  WORLD_UNTIL(w, world_has_logged(w, FOLLOWER, "refusing the leader"), STEP_MS);

  /* The deletion makes the leader drop its image, so it takes a new one when the follower asks. */
  snprintf(large, sizeof large, "{\"text\":\"%04000d\"}", 0);
  const struct coracle_raft *raft = replica_raft(node_replica(world_node(w, SOLE)));
  for (const uint64_t before = coracle_raft_snapshot(raft)->index;
       coracle_raft_snapshot(raft)->index == before;) {
    assert_int_equal(world_status(w, SOLE, "PUT", "/v1/collections/c/large", large) / 100, 2);
    world_run(w, ELECTION_TIMEOUT_MS);
  }
  assert_int_equal(world_status(w, SOLE, "DELETE", "/v1/collections/c/large", NULL), 204);
  world_kill(w, SOLE_CLONE);
  world_run(w, STEP_MS);
  assert_int_equal(w->processes[FOLLOWER].disk.entries_n, 0);
  assert_answer(w, FOLLOWER, "GET", "/v1/collections/c", NULL, 200, "new0");
  world_free(w);
}

TEST(a_voter_at_its_own_address_does_not_wait) {
  struct world *w =
      world_new_formed(&(struct world_options){.seed = 1, .nodes = 3, .durable = true, .peers = true});
  write_items(w, WITH_MARKS, "old", 3);
  world_kill(w, FOLLOWER);
  world_start(w, FOLLOWER);
  WORLD_UNTIL(w, world_http_is_open(w, FOLLOWER), HEARTBEAT_MS);
  world_free(w);
}
