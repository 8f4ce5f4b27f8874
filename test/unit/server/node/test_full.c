/* Goal: a disk without room stops writes where no majority could take them, and nothing else: they are
 * answered with 507 wherever they come, reads go on, nobody steps down, and everything goes on by itself when
 * there is room. (Where others have room, they lead: test_handover.c.) One that hangs stops only its own
 * node, which says so. */
#include "world_core.h"

#include <stdio.h>

#include "unit.h"

#define TARGET "/v1/collections/c/x"

enum { FORM_MS = 3000, NEWS_MS = 200, LONG_MS = 20000, STALL_MS = 5000 };

static struct world *formed_of(uint64_t seed, int nodes, int started) {
  struct world *w = world_new(&(struct world_options){
      .seed = seed, .nodes = nodes, .durable = true, .one_cluster = true, .untold = started < nodes});
  for (int i = 0; i < started; i++) world_start(w, i);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  return w;
}

static struct world *formed(uint64_t seed) {
  struct world *w = formed_of(seed, 3, 3);
  assert_answer(w, world_leader(w), "PUT", TARGET, "{}", 201, NULL);
  return w;
}

/* What the shell says when its disk has no room for another segment, or has again. */
static void set_full(struct world *w, int node, bool full) {
  process_step(w, node, (struct node_event){.type = NODE_STORAGE, .full = full});
  process_poke(w, node);
  world_run(w, NEWS_MS);
}

/* The leader last: it would hand over to one that has room. */
static void fill_all(struct world *w) {
  const int leader = world_leader(w);
  for (int i = 0; i < w->options.nodes; i++)
    if (i != leader && world_is_running(w, i)) set_full(w, i, true);
  set_full(w, leader, true);
}

static void assert_refused(struct world *w, int leader, const char *detail) {
  assert_answer(w, leader, "PUT", TARGET, "{}", 507, "\"disk_full\"");
  assert_answer(w, leader, "PUT", TARGET, "{}", 507, detail);
  assert_answer(w, leader, "POST", "/v1/collections/c", "{}", 507, "\"disk_full\"");
  assert_answer(w, leader, "DELETE", "/v1/collections/c/indexes/n", NULL, 507, "\"disk_full\"");
}

static void assert_taken(struct world *w, int leader) {
  assert_answer(w, leader, "PUT", TARGET, "{}", 200, NULL);
}

static void assert_readable(struct world *w) {
  for (int i = 0; i < w->options.nodes; i++)
    if (world_is_running(w, i)) assert_answer(w, i, "GET", TARGET, NULL, 200, NULL);
}

static const char *name_of(int node) {
  static const char *const names[] = {"a", "b", "c", "d", "e"};
  return names[node];
}

/* As one node shows the other. */
static void assert_shown(struct world *w, int by, int node, const char *storage) {
  char member[300];
  struct answer_seen answer = world_ask(w, by, "GET", "/v1/cluster", NULL, 100);
  snprintf(member, sizeof member, "\"name\":\"%s\"", name_of(node));
  const char *at = strstr((const char *)answer.body.data, member);
  at = at != NULL ? strstr(at, "\"storage\":") : NULL;
  if (at == NULL || strncmp(at + strlen("\"storage\":"), storage, strlen(storage)) != 0)
    world_fail(w, "%s shows %s otherwise than as %s: %s", name_of(by), name_of(node), storage,
               (const char *)answer.body.data);
  answer_close(&answer);
}

/* ---- Full ---- */

/* Of two, both are needed. */
TEST(a_full_leader_takes_no_writes) {
  struct world *w = formed_of(1, 2, 2);
  const int leader = world_leader(w), follower = 1 - leader;
  char detail[100];
  assert_answer(w, leader, "PUT", TARGET, "{}", 201, NULL);
  snprintf(detail, sizeof detail, "The disk is full on %s. Free", name_of(leader));
  set_full(w, leader, true);
  WORLD_CHECK(w, world_has_logged(w, leader, "storage is full"));
  assert_refused(w, leader, detail);
  assert_answer(w, follower, "PUT", TARGET, "{}", 307, NULL);
  assert_readable(w);
  assert_shown(w, leader, leader, "\"full\"");
  assert_shown(w, leader, follower, "\"ok\"");
  assert_shown(w, follower, follower, "\"ok\"");
  assert_shown(w, follower, leader, "null");
  assert_answer(w, leader, "GET", "/readyz", NULL, 200, "\"storage\":\"full\"");
  world_run(w, LONG_MS); /* nobody minds */
  assert_int_equal(world_leader(w), leader);
  assert_refused(w, leader, detail);
  assert_readable(w);
  set_full(w, leader, false);
  WORLD_CHECK(w, world_has_logged(w, leader, "storage has free space again"));
  assert_taken(w, leader);
  assert_shown(w, leader, leader, "\"ok\"");
  world_free(w);
}

static uint64_t snapshot_index(struct world *w, int node) {
  return coracle_raft_snapshot(replica_raft(node_replica(world_node(w, node))))->index;
}

/* An image of its own for which there is no room is in nobody's way: what can be written still is, and so are
 * votes. It is taken when there is room. */
TEST(no_room_for_a_snapshot) {
  enum { COMPACT_BYTES = 1000, SEGMENT_BYTES = 64 * 1024, WRITES = 100 };
  struct world *w = world_new_formed(&(struct world_options){.seed = 5,
                                                             .nodes = 3,
                                                             .durable = true,
                                                             .one_cluster = true,
                                                             .compact_bytes = COMPACT_BYTES,
                                                             .segment_bytes = SEGMENT_BYTES});
  const int leader = world_leader(w);
  assert_answer(w, leader, "PUT", TARGET, "{}", 201, NULL);
  world_limit_disk(w, leader, 0); /* the spare segment is there */
  const uint64_t before = snapshot_index(w, leader);
  for (int i = 0; i < WRITES; i++) assert_taken(w, leader);
  WORLD_CHECK(w, world_has_logged(w, leader, "not enough disk space for a snapshot"));
  assert_int_equal(snapshot_index(w, leader), before);
  for (int i = 0; i < 3; i++)
    if (i != leader) WORLD_CHECK(w, snapshot_index(w, i) > before);
  world_limit_disk(w, leader, UINT64_MAX);
  for (int i = 0; i < WRITES; i++) assert_taken(w, leader);
  WORLD_CHECK(w, snapshot_index(w, leader) > before);
  world_free(w);
}

static void write_documents(struct world *w, int leader, int status) {
  for (int i = 0; i < 40; i++) {
    char target[40];
    snprintf(target, sizeof target, "/v1/collections/c/d%d", i);
    assert_answer(w, leader, "PUT", target, "{\"text\":\"about fifty bytes, with its name\"}", status, NULL);
  }
}

/* Changed documents make the leader drop its last image, so a follower that comes back needs a new one. No
 * write follows, so the log's growth cannot cause another attempt. */
TEST(a_follower_gets_its_snapshot_once_the_leader_has_room) {
  struct world *w = world_new_formed(&(struct world_options){.seed = 6,
                                                             .nodes = 3,
                                                             .durable = true,
                                                             .one_cluster = true,
                                                             .compact_bytes = 1000,
                                                             .segment_bytes = 64 * 1024});
  const int leader = world_leader(w), away = (leader + 1) % 3;
  world_kill(w, away);
  for (int i = 0; i < 3; i++) write_documents(w, leader, i == 0 ? 201 : 200);
  world_limit_disk(w, leader, 0);
  write_documents(w, leader, 200);
  world_start(w, away);
  world_run(w, LONG_MS);
  assert_false(world_has_logged(w, away, "installed the leader's snapshot"));
  world_limit_disk(w, leader, UINT64_MAX);
  WORLD_UNTIL(w, world_has_logged(w, away, "installed the leader's snapshot"), LONG_MS);
  assert_answer(w, away, "GET", "/v1/collections/c/d39", NULL, 200, "fifty");
  world_free(w);
}

/* Only the disk can cause a snapshot here. It has space for ten more segments of 32 KiB. */
static struct world *formed_on_small_disks(int nodes) {
  struct world *w = world_new_formed(&(struct world_options){
      .seed = 12, .nodes = nodes, .durable = true, .one_cluster = true, .compact_bytes = 1 << 30});
  assert_answer(w, world_leader(w), "PUT", TARGET, "{}", 201, NULL);
  world_run(w, NEWS_MS);
  for (int i = 0; i < nodes; i++) world_limit_disk(w, i, 340 * 1024);
  return w;
}

/* A PUT stores 2,000 bytes. */
static int status_of(struct world *w, const char *method, int number) {
  char target[40], body[2000];
  snprintf(target, sizeof target, "/v1/collections/big/%d", number);
  snprintf(body, sizeof body, "{\"x\":\"%01990d\"}", number);
  struct answer_seen answer =
      world_ask(w, world_leader(w), method, target, method[0] == 'P' ? body : NULL, FORM_MS);
  const int status = answer.status;
  answer_close(&answer);
  world_run(w, 20);
  return status;
}

TEST(a_snapshot_is_taken_while_it_fits) {
  enum { DOCUMENTS = 50, WRITES = 600, WRITES_PER_SEGMENT = 15 };
  struct world *w = formed_on_small_disks(1);
  uint64_t snapshots = 0;
  for (int i = 0; i < WRITES; i++) {
    const uint64_t before = snapshot_index(w, 0);
    assert_int_equal(status_of(w, "PUT", i % DOCUMENTS), i < DOCUMENTS ? 201 : 200);
    snapshots += snapshot_index(w, 0) != before;
  }
  assert_in_range(snapshots, 2, WRITES / WRITES_PER_SEGMENT);
  /* A small write gives the next snapshot nothing to free, however tight the disk is. */
  world_run(w, NEWS_MS);
  const uint64_t last = snapshot_index(w, 0);
  assert_taken(w, 0);
  world_run(w, LONG_MS);
  assert_int_equal(snapshot_index(w, 0), last);
  world_free(w);
}

/* Deletes of absent documents free nothing. */
static void use_up_reserve(struct world *w) {
  int deletes = 0;
  while (deletes < 1000 && status_of(w, "DELETE", -1) == 404) deletes++;
  assert_in_range(deletes, 50, 999);
  assert_int_equal(status_of(w, "DELETE", -1), 507);
  assert_readable(w);
}

TEST(deletes_leave_a_reserve_for_a_drop) {
  struct world *w = formed_on_small_disks(1);
  for (int i = 0; i < 1000 && status_of(w, "PUT", i) == 201; i++) continue;
  use_up_reserve(w);
  world_kill(w, 0);
  world_start(w, 0);
  world_run(w, FORM_MS);
  assert_int_equal(status_of(w, "DELETE", 0), 507);
  assert_answer(w, 0, "DELETE", "/v1/collections/big?drop=true", NULL, 204, NULL);
  world_run(w, FORM_MS);
  assert_taken(w, 0);
  world_free(w);
}

TEST(drops_leave_a_reserve_for_an_election) {
  struct world *w = formed_on_small_disks(1);
  for (int i = 0; i < 1000 && status_of(w, "PUT", i) == 201; i++) continue;
  use_up_reserve(w);
  int status = 0;
  for (int i = 0; i < 1000 && status != 507; i++) {
    struct answer_seen answer = world_ask(w, 0, "DELETE", "/v1/collections/absent?drop=true", NULL, FORM_MS);
    status = answer.status;
    answer_close(&answer);
  }
  assert_answer(w, 0, "DELETE", "/v1/collections/big?drop=true", NULL, 507, "disk_full");
  world_kill(w, 0);
  world_start(w, 0);
  world_run(w, FORM_MS);
  assert_readable(w);
  world_free(w);
}

TEST(a_leader_with_space_spares_the_reserve_of_its_followers) {
  struct world *w = formed_on_small_disks(3);
  const int leader = world_leader(w);
  world_limit_disk(w, leader, UINT64_MAX);
  for (int i = 0; i < 1000 && status_of(w, "PUT", i) == 201; i++) continue;
  assert_refused(w, leader, "automatically. Add 1 MiB on each full follower.");
  use_up_reserve(w);
  assert_answer(w, leader, "DELETE", "/v1/collections/big?drop=true", NULL, 204, NULL);
  world_run(w, FORM_MS);
  assert_taken(w, leader);
  world_free(w);
}

/* A majority has room. */
TEST(one_full_follower_is_no_matter) {
  struct world *w = formed(2);
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  set_full(w, follower, true);
  assert_taken(w, leader);
  assert_shown(w, leader, follower, "\"full\"");
  assert_shown(w, follower, follower, "\"full\"");
  WORLD_CHECK(w, world_has_logged(w, leader,
                                  follower == 0   ? "follower a reports that its disk is full"
                                  : follower == 1 ? "follower b reports that its disk is full"
                                                  : "follower c reports that its disk is full"));
  set_full(w, follower, false);
  assert_shown(w, leader, follower, "\"ok\"");
  world_free(w);
}

TEST(without_room_at_a_majority_nothing_is_taken) {
  struct world *w = formed(3);
  const int leader = world_leader(w), first = (leader + 1) % 3, second = (leader + 2) % 3;
  set_full(w, first, true);
  set_full(w, second, true);
  struct node *node = world_node(w, leader);
  const uint64_t before = replica_applied(node_replica(node));
  assert_refused(w, leader, ", "); /* both are named */
  world_run(w, LONG_MS);
  assert_int_equal(world_leader(w), leader);
  assert_int_equal(replica_applied(node_replica(node)), before); /* nothing entered the log */
  assert_readable(w);
  set_full(w, first, false);
  assert_taken(w, leader);
  world_free(w);
}

/* One voter is away, so the full one would be needed. */
TEST(a_voter_that_is_away_has_no_room) {
  struct world *w = formed(4);
  const int leader = world_leader(w), full = (leader + 1) % 3, away = (leader + 2) % 3;
  set_full(w, full, true);
  assert_taken(w, leader);
  world_kill(w, away);
  world_run(w, ELECTION_TIMEOUT_MS); /* a new leader takes nobody for absent */
  assert_refused(w, leader, name_of(full));
  assert_readable(w);
  world_start(w, away);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  assert_taken(w, leader);
  world_free(w);
}

/* Its disk is full for longer than one leader leads: the next hears of it with the first words. */
TEST(a_new_leader_is_told) {
  struct world *w = formed(5);
  const int leader = world_leader(w);
  fill_all(w);
  assert_refused(w, leader, name_of(leader));
  WORLD_CHECK(w, world_transfer(w, leader, (leader + 1) % 3));
  WORLD_UNTIL(w, world_leader(w) >= 0 && world_leader(w) != leader, FORM_MS);
  world_run(w, NEWS_MS);
  const int next = world_leader(w);
  set_full(w, next, false);
  assert_refused(w, next, name_of(leader));
  for (int i = 0; i < 3; i++) set_full(w, i, false);
  assert_taken(w, next);
  world_free(w);
}

/* What is left of the room is for the cluster itself. */
TEST(members_may_change_without_room) {
  struct world *w = formed_of(6, 4, 3);
  const int leader = world_leader(w);
  assert_answer(w, leader, "PUT", TARGET, "{}", 201, NULL);
  fill_all(w);
  world_start(w, 3);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  assert_readable(w);
  assert_refused(w, leader, name_of(leader));
  world_free(w);
}

/* The leader's disk is full with a write on its way there: the others have it, and that is enough. One of
 * them leads then. */
TEST(a_write_under_way_is_committed_by_the_others) {
  struct world *w = formed(7);
  const int leader = world_leader(w);
  struct client client;
  world_hang_disk(w, leader, 2000);
  client_open(&client, w, leader);
  client_ask(&client, "PUT", TARGET, "{\"n\":1}");
  world_run(w, 5);
  set_full(w, leader, true);
  WORLD_UNTIL(w, client_answers(&client) == 1, 500);
  assert_int_equal(client_answer(&client, 0)->status, 200);
  WORLD_UNTIL(w, world_leader(w) >= 0 && world_leader(w) != leader, FORM_MS);
  assert_answer(w, world_leader(w), "GET", TARGET, NULL, 200, "\"n\":1");
  assert_taken(w, world_leader(w));
  world_run(w, 2000);
  set_full(w, leader, false);
  client_close(&client);
  world_free(w);
}

/* ... and here no disk has room for what is under way: it is answered when it is clear that nobody knows. */
TEST(a_write_under_way_everywhere_is_unknown) {
  struct world *w = formed(8);
  const int leader = world_leader(w);
  struct client client;
  for (int i = 0; i < 3; i++) world_hang_disk(w, i, 2 * STALL_MS);
  client_open(&client, w, leader);
  client_ask(&client, "PUT", TARGET, "{\"n\":1}");
  world_run(w, 5);
  fill_all(w);
  WORLD_UNTIL(w, client_answers(&client) == 1, STALL_MS + 1000);
  assert_int_equal(client_answer(&client, 0)->status, 504);
  for (int i = 0; i < 3; i++) assert_answer(w, i, "GET", TARGET "?consistency=stale", NULL, 200, NULL);
  world_run(w, 2 * STALL_MS);
  for (int i = 0; i < 3; i++) set_full(w, i, false);
  WORLD_UNTIL(w, world_is_formed(w), 2 * STALL_MS); /* who stepped down rests first */
  world_run(w, NEWS_MS);
  assert_taken(w, world_leader(w));
  assert_readable(w);
  client_close(&client);
  world_free(w);
}

/* ---- Hangs ---- */

TEST(a_hung_leader_gives_way_and_says_why) {
  struct world *w = formed(9);
  const int hung = world_leader(w);
  struct client client;
  world_hang_disk(w, hung, LONG_MS);
  client_open(&client, w, hung);
  client_ask(&client, "PUT", TARGET, "{\"n\":1}");
  WORLD_UNTIL(w, world_leader(w) >= 0 && world_leader(w) != hung, 2 * STALL_MS);
  WORLD_CHECK(w, world_has_logged(w, hung, "no longer leading: this node's disk hangs"));
  world_run(w, NEWS_MS);
  const int leader = world_leader(w);
  assert_taken(w, leader);
  assert_answer(w, hung, "GET", TARGET "?consistency=stale", NULL, 200, NULL);
  WORLD_CHECK(w, world_has_logged(w, hung, "storage hangs"));
  assert_shown(w, hung, hung, "\"hangs\"");
  assert_shown(w, leader, hung, "\"hangs\"");
  WORLD_CHECK(w, client_answers(&client) == 1);
  world_run(w, LONG_MS);
  assert_taken(w, world_leader(w));
  assert_shown(w, hung, hung, "\"ok\"");
  assert_shown(w, world_leader(w), hung, "\"ok\"");
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  client_close(&client);
  world_free(w);
}

/* A disk that is merely slow does not hang. */
TEST(a_slow_disk_does_not_hang) {
  struct world *w = formed(10);
  const int follower = (world_leader(w) + 1) % 3;
  for (int i = 0; i < 4; i++) {
    world_hang_disk(w, follower, 3000);
    assert_taken(w, world_leader(w));
    world_run(w, 3500);
  }
  WORLD_CHECK(w, !world_has_logged(w, follower, "storage hangs"));
  assert_shown(w, world_leader(w), follower, "\"ok\"");
  world_free(w);
}

/* A stopped process finds that all is done when it goes on. */
TEST(a_process_that_was_stopped_has_no_hung_disk) {
  struct world *w = formed(11);
  const int follower = (world_leader(w) + 1) % 3;
  world_hang_disk(w, follower, 100);
  assert_taken(w, world_leader(w));
  world_pause(w, follower);
  world_run(w, 2 * STALL_MS);
  world_resume(w, follower);
  world_run(w, NEWS_MS);
  WORLD_CHECK(w, !world_has_logged(w, follower, "storage hangs"));
  world_free(w);
}
