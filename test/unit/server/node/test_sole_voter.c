/* Goal: a sole voter that hears another leader draws the right conclusion. A deposed leader is no second
 * history, and a restored node begins none if it can know better.
 * Method: whole nodes. Where the order within a turn matters, the test hands the datagrams over itself. */
#include "base/protocol.h"
#include "node_impostor.h"
#include "world_core.h"

enum { STEP_MS = 5000, NODES = 3, FOUNDER = 0 };

static struct world *new_cluster(void) {
  struct world *w =
      world_new_formed(&(struct world_options){.seed = 1, .nodes = NODES, .durable = true, .peers = true});
  assert_int_equal(world_status(w, FOUNDER, "PUT", "/v1/collections/c/first", "{}"), 201);
  return w;
}

static void resize(struct world *w, uint32_t voters) {
  assert_true(world_resize(w, world_leader(w), voters));
  world_run(w, STEP_MS);
}

/* The impostor belongs to the node's cluster, and is in its term. */
static void open_beside(struct impostor *b, struct world *w, int node) {
  impostor_open(b, w, 1);
  memcpy(b->cluster, w->processes[node].disk.cluster, sizeof b->cluster);
  b->term = w->processes[node].disk.term;
}

/* ---- A deposed leader ---- */

/* The node reads the datagram, and its turn goes on. */
static void feed(struct world *w, int node, struct address from, const void *data, size_t n) {
  process_step(w, node, (struct node_event){.type = NODE_DATAGRAM, .from = from, .data = data, .n = n});
}

/* The paused node reads all waiting datagrams in one turn. */
static void wake(struct world *w, int node) {
  const struct queue *inbox = &w->processes[node].inbox;
  for (size_t i = 0; i < inbox->n; i++) {
    const struct letter *letter = *(struct letter **)queue_at(inbox, i);
    feed(w, node, letter->from, letter->data, letter->n);
  }
  world_resume(w, node);
  world_run(w, STEP_MS);
}

static struct world *pause_leader_until_replaced(void) {
  struct world *w = new_cluster();
  world_pause(w, FOUNDER);
  WORLD_UNTIL(w, world_leader(w) > FOUNDER, STEP_MS);
  world_run(w, ELECTION_TIMEOUT_MS);
  return w;
}

/* It answers the ACCEPTs from the time of the election as the leader, and then reads of the new term. */
TEST(a_leader_that_wakes_after_a_resize_is_no_second_history) {
  struct world *w = pause_leader_until_replaced();
  const int successor = world_leader(w);
  resize(w, 1);
  wake(w, FOUNDER);
  assert_int_equal(world_status(w, successor, "PUT", "/v1/collections/c/second", "{}"), 201);
  world_free(w);
}

/* The sender could be a member that the successor has added. */
TEST(a_deposed_leader_tells_nobody_that_it_was_removed) {
  struct world *w = pause_leader_until_replaced();
  struct impostor b;
  open_beside(&b, w, FOUNDER);
  const struct join_message accept = {.type = JOIN_ACCEPT,
                                      .card = {.was_member = true, .name = "new", .http = b.http}};
  struct bytes body = {0};
  join_message_encode(&accept, &body);
  struct bytes datagram = impostor_datagram(&b, 0, JOIN_ACCEPT, body.data, body.n);
  feed(w, FOUNDER, b.tap->address, datagram.data, datagram.n);
  wake(w, FOUNDER);
  assert_int_equal(b.tap->received_n, 0);
  bytes_close(&body);
  bytes_close(&datagram);
  world_free(w);
}

/* Another leader sends CREDENTIALS of the sole voter's own term. */
TEST(a_second_leader_is_noticed) {
  struct world *w = new_cluster();
  resize(w, 1);
  struct impostor b;
  open_beside(&b, w, FOUNDER);
  b.leads = w->may_fork = true;
  impostor_say(&b, world_udp(w, FOUNDER), 0, JOIN_CREDENTIALS);
  world_run(w, HEARTBEAT_MS);
  assert_int_equal(world_status(w, FOUNDER, "PUT", "/v1/collections/c/second", "{}"), 503);
  world_free(w);
}

/* ---- A restored disk ---- */

/* The founder is down, and has its disk from the time when it was the only voter. It has voted since. */
static struct world *restore_founder(void) {
  struct world *w = new_cluster();
  resize(w, 1);
  struct world_disk *copy = world_copy_disk(w, FOUNDER);
  resize(w, NODES);
  assert_true(world_transfer(w, FOUNDER, 1));
  world_run(w, STEP_MS);
  world_kill(w, FOUNDER);
  world_run(w, HEARTBEAT_MS);
  world_put_copy_back(w, FOUNDER, copy);
  return w;
}

/* The leader's CREDENTIALS arrive, but its log does not. */
static void start_and_hear_leader_once(struct world *w) {
  world_start(w, FOUNDER);
  WORLD_UNTIL(w, world_has_event(w, FOUNDER, EVENT_STEP_5), STEP_MS);
  world_confine(w, FOUNDER, FOUNDER);
}

TEST(a_restored_sole_voter_that_has_heard_the_leader_waits_for_its_log) {
  struct world *w = restore_founder();
  start_and_hear_leader_once(w);
  world_run(w, STEP_MS);
  world_confine(w, FOUNDER, -1);
  WORLD_UNTIL(w, world_is_formed(w), STEP_MS);
  assert_int_equal(world_leader(w), 1);
  world_free(w);
}

TEST(it_does_not_wait_for_ever) {
  struct world *w = restore_founder();
  start_and_hear_leader_once(w);
  for (int i = 1; i < NODES; i++) world_kill(w, i);
  w->forgets_history = true;
  WORLD_UNTIL(w, world_leader(w) == FOUNDER, 3 * STEP_MS);
  world_free(w);
}

/* The guarantees exclude this case, so the simulator must not report a second vote. */
TEST(the_simulator_ends_a_restored_sole_voter_that_hears_nothing) {
  struct world *w = restore_founder();
  world_confine(w, FOUNDER, FOUNDER);
  world_start(w, FOUNDER);
  world_run(w, STEP_MS);
  assert_true(w->processes[FOUNDER].copy_would_fork);
  world_put_former_back(w, FOUNDER);
  world_start(w, FOUNDER);
  WORLD_UNTIL(w, world_is_formed(w), STEP_MS);
  world_free(w);
}

/* ---- A lost log ---- */

/* The founder's log is cut back to a time when the others were learners. Only node 1 still has the write. */
TEST(a_founder_that_has_lost_the_other_voters_waits_for_them) {
  struct world *w = new_cluster();
  resize(w, 1);
  struct world_disk *older = world_copy_disk(w, FOUNDER);
  resize(w, NODES);
  world_kill(w, 2);
  assert_int_equal(world_status(w, FOUNDER, "PUT", "/v1/collections/c/paid", "{}"), 201);
  WORLD_UNTIL(w, world_commit_covers_log(w, FOUNDER), STEP_MS);
  struct world_disk *shortened = world_copy_with_loss(w, FOUNDER, older);
  assert_non_null(shortened);
  world_kill(w, FOUNDER);
  world_kill(w, 1);
  world_put_copy_back(w, FOUNDER, shortened);

  world_start(w, 2);
  world_start(w, FOUNDER);
  world_run(w, 4 * STEP_MS);
  assert_int_equal(world_leader(w), -1);

  world_start(w, 1);
  WORLD_UNTIL(w, world_is_formed(w), 2 * STEP_MS);
  assert_int_equal(world_status(w, FOUNDER, "GET", "/v1/collections/c/paid", NULL), 200);
  world_free(w);
}
