/* Goal: the leader tells truly how many voters may fail, and why one does not count: it is out of contact,
 * has no room, or is an election timeout behind. Leadership goes to no voter without room. Method: GET
 * /v1/cluster of whole nodes, after each fault and after its end. */
#include "world_core.h"

#include <stdio.h>

#include "outbox/outbox.h"
#include "unit.h"

#define TARGET "/v1/collections/c/x"
#define COUNTS "true"
#define WHY_NOT(reason) "false,\"why_not\":\"" reason "\""

enum {
  FORM_MS = 3000,
  NEWS_MS = 200,
  LONG_MS = 60000,
  STILL_MS = 10 * ELECTION_TIMEOUT_MS,
  MAX_BYTES = 32000
};

static struct world *formed_with(struct world_options options) {
  options.durable = options.one_cluster = true;
  struct world *w = world_new(&options);
  world_start_all(w);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  assert_answer(w, world_leader(w), "PUT", TARGET, "{}", 201, NULL);
  world_run(w, NEWS_MS);
  return w;
}

static struct world *formed(uint64_t seed, int nodes) {
  return formed_with((struct world_options){.seed = seed, .nodes = nodes});
}

static void put(struct world *w) {
  assert_answer(w, world_leader(w), "PUT", TARGET, "{}", 200, NULL);
}

/* What `by` says of `node`, and how many may fail. */
static void assert_told(struct world *w, int by, int node, const char *counts, const char *may_fail) {
  char member[40], number[40];
  struct answer_seen answer = world_ask(w, by, "GET", "/v1/cluster", NULL, 100);
  const char *body = (const char *)answer.body.data;
  snprintf(member, sizeof member, "\"name\":\"%c\",\"http\"", 'a' + node);
  snprintf(number, sizeof number, "\"may_fail\":%s,", may_fail);
  const char *at = strstr(body, member);
  at = at != NULL ? strstr(at, "\"counts\":") : NULL;
  if (at == NULL || strncmp(at + strlen("\"counts\":"), counts, strlen(counts)) != 0 ||
      strstr(body, number) == NULL)
    world_fail(w, "%c does not say \"counts\":%s of %c, and that %s may fail: %s", 'a' + by, counts,
               'a' + node, may_fail, body);
  answer_close(&answer);
}

static void set_memory(struct world *w, int node, bool has_room) {
  process_step(w, node,
               (struct node_event){
                   .type = NODE_MEMORY, .max_bytes = MAX_BYTES, .left_bytes = has_room ? MAX_BYTES : 0});
  process_poke(w, node);
  world_run(w, NEWS_MS);
}

static void set_full(struct world *w, int node, bool full) {
  process_step(w, node, (struct node_event){.type = NODE_STORAGE, .full = full});
  process_poke(w, node);
  world_run(w, NEWS_MS);
}

/* ---- The cases ---- */

TEST(only_the_leader_knows) {
  static const char *const may_fail[] = {[1] = "0", [2] = "0", [3] = "1", [4] = "1", [5] = "2"};
  for (int nodes = 1; nodes <= 5; nodes++) {
    struct world *w = formed((uint64_t)nodes, nodes);
    const int leader = world_leader(w);
    for (int i = 0; i < nodes; i++) {
      assert_told(w, leader, i, COUNTS, may_fail[nodes]);
      if (i != leader) assert_told(w, i, i, "null", "null");
    }
    world_free(w);
  }
}

/* Also the leader, which takes no documents then. */
TEST(without_memory_it_does_not_count) {
  struct world *w = formed(6, 3);
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  set_memory(w, follower, false);
  assert_told(w, leader, follower, WHY_NOT("memory_short"), "0");
  WORLD_CHECK(w, world_has_logged(w, leader, "is short of memory; the cluster now tolerates 0"));
  WORLD_CHECK(w, !world_has_logged(w, leader, "is healthy again"));
  set_memory(w, follower, true);
  assert_told(w, leader, follower, COUNTS, "1");
  world_run(w, LONG_MS / 2);
  set_memory(w, follower, false); /* once more, as between snapshots */
  set_memory(w, follower, true);
  world_run(w, LONG_MS - FORM_MS);
  WORLD_CHECK(w, !world_has_logged(w, leader, "is healthy again"));
  world_run(w, FORM_MS);
  WORLD_CHECK(w, world_has_logged(w, leader, "is healthy again; the cluster tolerates 1"));
  set_memory(w, leader, false); /* it hands over */
  WORLD_UNTIL(w, world_leader(w) >= 0 && world_leader(w) != leader, 1000);
  assert_told(w, world_leader(w), leader, WHY_NOT("memory_short"), "0");
  world_free(w);
}

/* The other two could not commit that it is gone. */
TEST(who_is_needed_is_not_removed) {
  char target[40];
  struct world *w = formed(7, 3);
  const int leader = world_leader(w), follower = (leader + 1) % 3, third = (leader + 2) % 3;
  set_memory(w, follower, false);
  world_run(w, 2 * HEARTBEAT_MS);
  put(w);
  snprintf(target, sizeof target, "/v1/cluster/members/%c", 'a' + third);
  assert_told(w, leader, follower, WHY_NOT("memory_short"), "0");
  world_run(w, LONG_MS / 2);
  assert_answer(w, leader, "DELETE", target, NULL, 409, "is short of memory: fix that node first");
  set_memory(w, follower, true);
  assert_told(w, leader, follower, COUNTS, "1");
  assert_answer(w, leader, "DELETE", target, NULL, 200, NULL);
  world_free(w);
}

/* Its stream from the next leader opens all the same, so that it can say why it takes nothing. */
TEST(the_next_leader_is_told_too) {
  char next[20];
  struct world *w = formed(14, 3);
  const int former = world_leader(w), follower = (former + 1) % 3, leader = (former + 2) % 3;
  set_memory(w, follower, false);
  put(w);
  snprintf(next, sizeof next, "{\"name\":\"%c\"}", 'a' + leader);
  assert_answer(w, former, "POST", "/v1/cluster/leader", next, 200, NULL);
  world_run(w, NEWS_MS);
  assert_told(w, leader, follower, WHY_NOT("memory_short"), "0");
  world_free(w);
}

TEST(without_a_disk_it_does_not_count) {
  struct world *w = formed(7, 3);
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  set_full(w, follower, true);
  assert_told(w, leader, follower, WHY_NOT("disk_full"), "0");
  set_full(w, follower, false);
  assert_told(w, leader, follower, COUNTS, "1");
  world_hang_disk(w, follower, LONG_MS);
  put(w);
  world_run(w, STORAGE_HANGS_MS + NEWS_MS);
  assert_told(w, leader, follower, WHY_NOT("disk_hangs"), "0");
  world_free(w);
}

TEST(out_of_contact_it_does_not_count) {
  struct world *w = formed(8, 5);
  const int leader = world_leader(w), follower = (leader + 1) % 5;
  world_kill(w, follower);
  world_run(w, ELECTION_TIMEOUT_MS + NEWS_MS);
  assert_told(w, leader, follower, WHY_NOT("out_of_contact"), "1");
  world_free(w);
}

/* For a minute nothing was written: that is no reason to doubt a follower that lacks the next entry for a
 * moment. After an election timeout it does not count. */
TEST(behind_and_standing_still_it_does_not_count) {
  struct world *w = formed(9, 3);
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  world_run(w, LONG_MS);
  node_burden(world_node(w, follower), UNSTORED_BYTES_MAX); /* it reads no more of the leader's stream */
  put(w);
  assert_told(w, leader, follower, COUNTS, "1");
  world_run(w, ELECTION_TIMEOUT_MS / 2);
  put(w);
  assert_told(w, leader, follower, COUNTS, "1");
  world_run(w, ELECTION_TIMEOUT_MS / 2 + NEWS_MS);
  assert_told(w, leader, follower, WHY_NOT("catching_up"), "0");
  world_run(w, STILL_MS - ELECTION_TIMEOUT_MS);
  assert_told(w, leader, follower, WHY_NOT("stands_still"), "0");
  WORLD_CHECK(w, world_has_logged(w, leader, "makes no replication progress; the cluster"));
  node_unburden(world_node(w, follower), UNSTORED_BYTES_MAX);
  world_cut(w, leader, follower);
  world_run(w, FORM_MS);
  assert_told(w, leader, follower, COUNTS, "1");
  world_free(w);
}

enum { DOCUMENT_BYTES = 30000, SLOW_BYTES_PER_S = 15000, DOCUMENTS = 6 };

static void write_large(struct world *w, int rounds) {
  char document[DOCUMENT_BYTES + 16], target[40];
  snprintf(document, sizeof document, "{\"x\":\"%0*d\"}", DOCUMENT_BYTES, 0);
  for (int i = 0; i < rounds * DOCUMENTS; i++) {
    snprintf(target, sizeof target, "/v1/collections/c/%d", i % DOCUMENTS);
    assert_answer(w, world_leader(w), "PUT", target, document, i < DOCUMENTS ? 201 : 200, NULL);
  }
}

/* Until the follower has everything. Returns for how long it lacked some; with a snapshot: while that came.
 */
static uint64_t watch_it_catch_up(struct world *w, int follower, bool with_snapshot) {
  const int leader = world_leader(w);
  const struct node *node = world_node(w, leader);
  struct coracle_raft_status status;
  uint64_t ms = 0;
  for (bool is_behind = true; is_behind;) {
    world_run(w, NEWS_MS);
    coracle_raft_status(replica_raft(node_replica(node)), node_now_ms(node), &status);
    is_behind = false;
    for (size_t i = 0; i < status.peers_n; i++) {
      if (status.peers[i].match < status.commit_index) is_behind = true;
      if (with_snapshot ? status.peers[i].snapshot_index != 0 : is_behind) ms += NEWS_MS;
    }
    assert_told(w, leader, follower, is_behind ? WHY_NOT("catching_up") : COUNTS, is_behind ? "0" : "1");
  }
  return ms;
}

/* Over a slow line it lacks entries for much longer than one that stands still may. */
TEST(while_it_catches_up_it_does_not_count) {
  struct world *w = formed(10, 3);
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  world_limit_link(w, leader, follower, SLOW_BYTES_PER_S);
  write_large(w, 2);
  world_run(w, ELECTION_TIMEOUT_MS);
  WORLD_CHECK(w, watch_it_catch_up(w, follower, false) > 2 * STILL_MS);
  world_free(w);
}

TEST(with_a_snapshot_on_its_way_it_does_not_count) {
  struct world *w = formed_with((struct world_options){
      .seed = 11, .nodes = 3, .compact_bytes = DOCUMENT_BYTES, .chunk_bytes_max = DOCUMENT_BYTES});
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  world_kill(w, follower);
  write_large(w, 4);
  world_limit_link(w, leader, follower, SLOW_BYTES_PER_S);
  world_start(w, follower);
  world_run(w, FORM_MS);
  WORLD_CHECK(w, watch_it_catch_up(w, follower, true) > STILL_MS);
  world_free(w);
}

static void assert_no_hand_over(struct world *w, int leader, int target, const char *why) {
  char body[20];
  snprintf(body, sizeof body, "{\"name\":\"%c\"}", 'a' + target);
  assert_answer(w, leader, "POST", "/v1/cluster/leader", body, 409, why);
  assert_int_equal(world_leader(w), leader);
}

TEST(leadership_goes_to_no_voter_without_room) {
  struct world *w = formed(15, 3);
  const int leader = world_leader(w), follower = (leader + 1) % 3, other = (leader + 2) % 3;
  set_memory(w, follower, false);
  assert_no_hand_over(w, leader, follower, "is short of memory");
  set_memory(w, follower, true);
  set_full(w, follower, true);
  assert_no_hand_over(w, leader, follower, "has a full disk");
  set_full(w, other, true);
  assert_answer(w, leader, "POST", "/v1/cluster/leader", NULL, 409, "No other voter could take writes");
  set_full(w, other, false);
  set_full(w, follower, false);
  world_hang_disk(w, follower, LONG_MS);
  put(w);
  world_run(w, STORAGE_HANGS_MS + NEWS_MS);
  assert_no_hand_over(w, leader, follower, "has a disk that does not respond");
  assert_answer(w, leader, "POST", "/v1/cluster/leader", NULL, 200, NULL);
  assert_int_equal(world_leader(w), other);
  world_free(w);
}

/* The one is gone, and the other takes nothing: no write could be stored by two. */
TEST(writes_in_vain_are_not_taken) {
  struct world *w = formed(12, 3);
  const int leader = world_leader(w), follower = (leader + 1) % 3, other = (leader + 2) % 3;
  set_memory(w, follower, false);
  put(w);
  assert_answer(w, leader, "GET", "/v1/cluster", NULL, 200, "\"writes_taken\":true");
  world_kill(w, other);
  world_run(w, ELECTION_TIMEOUT_MS + NEWS_MS);
  assert_told(w, leader, follower, WHY_NOT("memory_short"), "0");
  assert_answer(w, leader, "GET", "/v1/cluster", NULL, 200,
                "\"writes_taken\":false,\"writes_refused\":\"Memory is low on ");
  assert_answer(w, leader, "GET", "/v1/cluster", NULL, 200, " is out of contact. Start");
  world_free(w);
}
