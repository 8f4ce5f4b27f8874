/* Goal: a cluster that was lost stops when its successor says so, and no other cluster ever does. Method:
 * three voters have lost their standby, and the test sends the notices of the cluster that was recovered from
 * it. test_recovery.py has real successors, and the file. */
#include "node/fencing.h"
#include "node/internal.h"
#include "node_impostor.h"
#include "world_core.h"

enum { VOTERS = 3, STANDBY = 3, FORM_MS = 5000, DECISION_MS = 2500, OUTAGE_MS = 11000 };

struct site {
  struct world *w;
  struct impostor successor;
  struct predecessor predecessor; /* its time is by the world's clock */
  uint64_t clock_error_ms;        /* by which the successor overestimates its age */
};

static struct site recovered_site(struct world_options options) {
  options.nodes = VOTERS + 1;
  options.durable = options.has_standby = options.peers = options.broken = true;
  struct site s = {.w = world_new_formed(&options)};
  const struct api_view *view = node_view(world_node(s.w, STANDBY));
  s.predecessor = (struct predecessor){.member = view->id, .term = view->term, .wall_ms = world_now_ms(s.w)};
  memcpy(s.predecessor.cluster, view->cluster, CLUSTER_ID_BYTES);
  world_kill(s.w, STANDBY);
  impostor_open(&s.successor, s.w, 1);
  s.successor.cluster[0] = 0xee;
  world_run(s.w, HEARTBEAT_MS);
  return s;
}

static struct bytes notice_for(struct site *s, int node) {
  struct join_message message = {
      .type = JOIN_FENCE,
      .fence = {.kind = FENCE_NOTICE,
                .receiver_start = world_node(s->w, node)->options.start,
                .predecessor = s->predecessor,
                .age_ms = world_now_ms(s->w) - s->predecessor.wall_ms + s->clock_error_ms}};
  struct bytes body = {0};
  memcpy(message.fence.successor, s->successor.cluster, CLUSTER_ID_BYTES);
  join_message_encode(&message, &body);
  const struct bytes datagram =
      impostor_datagram(&s->successor, world_id(s->w, node), JOIN_FENCE, body.data, body.n);
  bytes_close(&body);
  return datagram;
}

static void deliver(struct site *s, int node, struct bytes datagram) {
  world_send(s->w, s->successor.tap->address, world_udp(s->w, node), datagram.data, datagram.n);
  bytes_close(&datagram);
  world_run(s->w, 1);
}

static void notify(struct site *s, int node) {
  deliver(s, node, notice_for(s, node));
}

/* The record survives, as its file does. */
static void restart(struct site *s, int node) {
  const struct fence_record record = *node_fence_record(world_node(s->w, node));
  world_kill(s->w, node);
  world_start(s->w, node);
  *node_fence_record(world_node(s->w, node)) = record;
}

static void wait_for_leader(struct site *s) {
  WORLD_UNTIL(s->w, world_leader(s->w) >= 0, FORM_MS);
  world_run(s->w, ELECTION_TIMEOUT_MS);
}

static void restart_together(struct site *s) {
  for (int i = 0; i < VOTERS; i++) restart(s, i);
  wait_for_leader(s);
}

static void assert_stops(struct site *s) {
  world_run(s->w, DECISION_MS);
  for (int i = 0; i < VOTERS; i++)
    WORLD_CHECK(s->w, !world_is_running(s->w, i) && world_has_logged(s->w, i, "this node is fenced"));
  world_free(s->w);
}

static void assert_continues(struct site *s) {
  world_run(s->w, DECISION_MS);
  assert_answer(s->w, world_leader(s->w), "PUT", "/v1/collections/c/x", "{}", 201, NULL);
  for (int i = 0; i < VOTERS; i++) assert_answer(s->w, i, "GET", "/v1/collections/c/x", NULL, 200, NULL);
  world_free(s->w);
}

TEST(voters_that_return_stop_whichever_is_told) {
  for (int told = 0; told < VOTERS; told++) {
    struct site s = recovered_site((struct world_options){.seed = 1});
    restart_together(&s);
    notify(&s, told);
    assert_answer(s.w, told, "PUT", "/v1/collections/c/x", "{}", 503, "has replaced this cluster");
    assert_answer(s.w, told, "GET", "/v1/collections/c?consistency=stale", NULL, 503, "has replaced");
    assert_answer(s.w, told, "GET", "/readyz", NULL, 503, "has replaced");
    assert_stops(&s);
  }
}

TEST(the_first_write_waits_for_a_distant_notice) {
  struct site s = recovered_site((struct world_options){.seed = 2});
  struct client client;
  for (int i = 0; i < VOTERS; i++) restart(&s, i);
  WORLD_UNTIL(s.w, world_leader(s.w) >= 0, FORM_MS);
  client_open(&client, s.w, world_leader(s.w));
  client_ask(&client, "PUT", "/v1/collections/c/x", "{}");
  world_run(s.w, 150);
  notify(&s, client.node);
  WORLD_UNTIL(s.w, client_answers(&client) == 1, FORM_MS);
  assert_true(answer_is(client_answer(&client, 0), "not_ready"));
  client_close(&client);
  assert_stops(&s);
}

TEST(a_standby_that_joins_or_leaves_a_new_cluster_interrupts_no_writes) {
  struct world *w = world_new(&(struct world_options){
      .seed = 1, .nodes = VOTERS + 1, .durable = true, .has_standby = true, .peers = true});
  for (int i = 0; i < VOTERS; i++) world_start(w, i);
  WORLD_UNTIL(w, world_leader(w) >= 0, FORM_MS);
  struct node *leader = world_node(w, world_leader(w));
  WORLD_UNTIL(w, node_view(leader)->writes_stopped == NULL, FORM_MS);
  assert_answer(w, world_leader(w), "PUT", "/v1/collections/c/x", "{}", 201, NULL);
  world_start(w, STANDBY);
  for (const uint64_t end_ms = world_now_ms(w) + ELECTION_TIMEOUT_MS; world_step(w, end_ms);) {
    assert_true(node_view(leader)->committed_own_term);
    if (node_view(leader)->members_n > VOTERS && world_is_running(w, STANDBY)) world_kill(w, STANDBY);
  }
  assert_false(world_is_running(w, STANDBY));
  world_free(w);
}

TEST(voters_that_were_frozen_stop) {
  struct site s = recovered_site((struct world_options){.seed = 3});
  for (int i = 0; i < VOTERS; i++) world_pause(s.w, i);
  world_run(s.w, OUTAGE_MS);
  for (int i = 0; i < VOTERS; i++) world_resume(s.w, i);
  notify(&s, 0);
  wait_for_leader(&s);
  assert_stops(&s);
}

TEST(a_running_cluster_only_warns_by_any_clock_and_after_any_restart) {
  struct site s = recovered_site((struct world_options){.seed = 4});
  s.clock_error_ms = UINT32_MAX;
  notify(&s, world_leader(s.w));
  for (int i = 0; i < VOTERS; i++) assert_answer(s.w, i, "GET", "/v1/cluster", NULL, 200, "two_clusters");
  restart_together(&s);
  for (int i = 0; i < VOTERS; i++) notify(&s, i);
  assert_continues(&s);
}

TEST(a_drill_does_not_disarm_the_next_recovery) {
  struct site s = recovered_site((struct world_options){.seed = 5});
  notify(&s, world_leader(s.w));
  restart_together(&s);
  s.successor.cluster[0]++;
  notify(&s, 0);
  assert_stops(&s);
}

TEST(an_outage_before_the_recovery_and_rolling_restarts_after_it_stop_nothing) {
  struct site s = recovered_site((struct world_options){.seed = 6});
  restart_together(&s);
  world_run(s.w, OUTAGE_MS);
  s.predecessor.wall_ms = world_now_ms(s.w);
  for (int i = 0; i < VOTERS; i++) {
    restart(&s, i);
    wait_for_leader(&s);
  }
  notify(&s, world_leader(s.w));
  assert_continues(&s);
}

TEST(a_member_that_is_cut_off_decides_nothing) {
  for (int cut = 0; cut < VOTERS; cut++) {
    struct site s = recovered_site((struct world_options){.seed = 7});
    for (int i = 0; i < VOTERS; i++) {
      world_block(s.w, cut, i, true, true);
      world_block(s.w, i, cut, true, true);
    }
    restart(&s, cut);
    notify(&s, cut);
    world_run(s.w, OUTAGE_MS);
    assert_answer(s.w, cut, "GET", "/v1/cluster", NULL, 200, "has replaced this cluster");
    world_unblock_all(s.w);
    assert_continues(&s);
  }
}

TEST(a_leader_that_was_frozen_alone_decides_nothing) {
  struct site s = recovered_site((struct world_options){.seed = 8});
  const int leader = world_leader(s.w);
  world_pause(s.w, leader);
  notify(&s, leader);
  world_run(s.w, OUTAGE_MS);
  world_resume(s.w, leader);
  assert_continues(&s);
}

TEST(notices_for_another_start_cluster_or_secret_are_ignored) {
  static const uint8_t other_secret[NODE_SECRET_BYTES] = {1};
  struct site s = recovered_site((struct world_options){.seed = 9});
  world_run(s.w, DECISION_MS); /* the notice's age alone must not disarm it */
  const struct bytes late = notice_for(&s, 0);
  restart_together(&s);
  deliver(&s, 0, late);
  s.predecessor.cluster[0]++;
  notify(&s, 0);
  s.predecessor.cluster[0]--;
  seal_keys_derive(other_secret, &s.successor.keys);
  notify(&s, 0);
  assert_continues(&s);
}

TEST(the_recovery_of_a_copy_or_of_a_removed_member_stops_nothing) {
  for (int is_copy = 0; is_copy < 2; is_copy++) {
    struct site s = recovered_site((struct world_options){.seed = 10});
    char member[64];
    snprintf(member, sizeof member, "/v1/cluster/members/%016" PRIx64, s.predecessor.member);
    if (!is_copy) assert_int_equal(world_status(s.w, world_leader(s.w), "DELETE", member, NULL) / 100, 2);
    restart_together(&s);
    if (is_copy) world_start(s.w, STANDBY);
    notify(&s, world_leader(s.w));
    assert_continues(&s);
  }
}
