/* Goal: a term gets one mark, with its first command, and marks never make a right node refuse its leader.
 * Method: whole nodes in the simulator's world, which fails if a node reports two histories. */
#include "world_core.h"

#include "unit.h"

enum { STEP_MS = 10000, AWAY = 2 };

static struct world *form(struct world_options options) {
  options.seed = 1;
  options.durable = options.peers = true;
  struct world *w = world_new_formed(&options);
  world_run(w, ELECTION_TIMEOUT_MS);
  assert_int_equal(world_leader(w), 0);
  return w;
}

static size_t count_marks(struct world *w, int node) {
  struct bytes list = {0};
  const size_t bytes = replica_marks(node_replica(world_node(w, node)), MARKS_LOGGED, &list).list.n;
  bytes_close(&list);
  return bytes / TERM_MARK_BYTES;
}

static int put_item(struct world *w) {
  return world_status(w, world_leader(w), "PUT", "/v1/collections/c/a", "{}");
}

/* The first two nodes take turns. */
static void begin_term(struct world *w) {
  const int next = 1 - world_leader(w);
  assert_true(world_transfer(w, 1 - next, next));
  WORLD_UNTIL(w, replica_knows_clock(node_replica(world_node(w, next))), STEP_MS);
}

TEST(only_a_term_with_commands_has_a_mark) {
  struct world *w = form((struct world_options){.nodes = 3});
  assert_int_equal(store_protocol(replica_store(node_replica(world_node(w, 0)))), PROTOCOL_VERSION);
  begin_term(w);
  assert_int_equal(count_marks(w, 1), 0);
  assert_int_equal(put_item(w), 201);
  assert_int_equal(put_item(w), 200);
  begin_term(w);
  assert_int_equal(count_marks(w, 0), 1);
  assert_int_equal(put_item(w), 200);
  assert_int_equal(count_marks(w, 0), 2);
  world_free(w);
}

TEST(a_mark_that_was_refused_with_its_command_comes_again) {
  enum { BACKLOG_BYTES = 70 * 1024 * 1024 };
  struct world *w = form((struct world_options){.nodes = 3});
  node_burden(world_node(w, 0), BACKLOG_BYTES);
  assert_true(world_propose(w, 0, &(struct command){.type = COMMAND_DROP, .collection = slice_of("c")}));
  node_unburden(world_node(w, 0), BACKLOG_BYTES);
  assert_int_equal(count_marks(w, 0), 0);
  assert_int_equal(put_item(w), 201);
  assert_int_equal(count_marks(w, 0), 1);
  world_free(w);
}

TEST(a_node_returns_after_more_terms_than_are_kept) {
  struct world *w = form((struct world_options){.nodes = 3, .compact_bytes = 10000});
  assert_int_equal(put_item(w), 201);
  world_run(w, ELECTION_TIMEOUT_MS);
  world_kill(w, AWAY);
  for (int i = 0; i < TERM_MARKS_MAX + 2; i++) {
    begin_term(w);
    assert_int_equal(put_item(w), 200);
  }
  world_start(w, AWAY);
  assert_int_equal(count_marks(w, AWAY), 1);
  WORLD_UNTIL(w, world_is_formed(w), STEP_MS);
  assert_true(world_has_logged(w, AWAY, "installed the leader's snapshot"));
  assert_int_equal(count_marks(w, AWAY), TERM_MARKS_MAX);
  world_free(w);
}
