/* Goal: followers and readers of changes that are behind get the entries which have left the memory from the
 * disk, as they would from memory; a disk that hangs or fails costs them time and nothing else. */
#include "world_core.h"

#include <stdio.h>

#include "unit.h"

enum { FORM_MS = 6000, DOCUMENTS = 60, RESIDENT_BYTES = 500, TARGET_BYTES = 120 };

static struct coracle_raft_status status_of(struct world *w, int node) {
  struct coracle_raft_status status;
  coracle_raft_status(replica_raft(node_replica(world_node(w, node))), 0, &status);
  return status;
}

static struct world *three(void) {
  struct world *w = world_new(
      &(struct world_options){.seed = 1, .nodes = 3, .durable = true, .resident_bytes = RESIDENT_BYTES});
  world_start_all(w);
  WORLD_UNTIL(w, world_leader(w) >= 0 && world_is_formed(w), FORM_MS);
  return w;
}

/* In falling order of their ids, so that the log's order is not that of a walk over the documents. */
static void write_documents(struct world *w) {
  const int leader = world_leader(w);
  for (int i = DOCUMENTS; i > 0; i--) {
    char target[TARGET_BYTES];
    snprintf(target, sizeof target, "/v1/collections/c/d%02d", i);
    assert_answer(w, leader, "PUT", target, "{\"text\":\"some fifty bytes, with what comes before\"}", 201,
                  NULL);
  }
  world_run(w, 2 * HEARTBEAT_MS);
  const uint64_t evicted_bytes =
      coracle_raft_evicted_bytes(replica_raft(node_replica(world_node(w, leader))));
  assert_in_range(status_of(w, leader).log_bytes - evicted_bytes, 1, RESIDENT_BYTES);
}

static int kill_follower(struct world *w) {
  const int away = (world_leader(w) + 1) % 3;
  world_kill(w, away);
  return away;
}

TEST(a_follower_catches_up_from_the_disk) {
  struct world *w = three();
  const int away = kill_follower(w);
  write_documents(w);
  world_start(w, away);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  assert_false(world_has_logged(w, away, "installed the leader's snapshot"));
  assert_answer(w, away, "GET", "/v1/collections/c/d60?consistency=stale", NULL, 200, "fifty");
  world_free(w);
}

static void damage_entry(struct world *w, int node) {
  struct world_directory *directory = &w->processes[node].disk.directory;
  struct bytes segment = {0};
  assert_true(fake_files_content(directory->files, "log/0000000000000001", &segment));
  const uint8_t *document = memmem(segment.data, segment.n, "\"d30\"", 5);
  assert_non_null(document);
  fake_files_flip(directory->files, "log/0000000000000001", (uint64_t)(document - segment.data), 1);
  directory->harmed = true;
  bytes_close(&segment);
}

static void catch_up_over_damage(struct world *w, int away, bool lacks_room) {
  const int leader = world_leader(w);
  damage_entry(w, leader);
  if (lacks_room) world_limit_disk(w, leader, 0);
  world_start(w, away);
  if (lacks_room) {
    WORLD_UNTIL(w, world_has_logged(w, leader, "not enough disk space for a snapshot"), FORM_MS);
    world_run(w, 2 * HEARTBEAT_MS);
    assert_false(world_has_logged(w, leader, "storage is full"));
    world_limit_disk(w, leader, UINT64_MAX);
  }
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  assert_int_equal(world_leader(w), leader);
  assert_true(world_has_logged(w, away, "installed the leader's snapshot"));
  assert_answer(w, away, "GET", "/v1/collections/c/d30?consistency=stale", NULL, 200, "fifty");
  world_free(w);
}

TEST(a_follower_gets_a_snapshot_for_entries_that_are_damaged) {
  struct world *w = three();
  const int away = kill_follower(w);
  write_documents(w);
  catch_up_over_damage(w, away, false);
}

TEST(that_snapshot_is_tried_again_if_it_had_no_room) {
  struct world *w = three();
  const int away = kill_follower(w);
  write_documents(w);
  catch_up_over_damage(w, away, true);
}

static uint64_t snapshot_index(struct world *w, int node) {
  return coracle_raft_snapshot(replica_raft(node_replica(world_node(w, node))))->index;
}

/* The damaged entry trails the last snapshot, whose image a shortage of memory has dropped. So the log seems
 * to have all that the follower needs. */
TEST(it_is_also_tried_again_if_an_older_snapshot_covers_the_damage) {
  /* The large document fills the log so far that the small ones cause a snapshot, and all trail it. */
  enum { COMPACT_BYTES = 64 * 1024, LARGE_BYTES = 60 * 1024 };
  enum { SHORT_OF_MEMORY = 4, ENOUGH_MEMORY = 32 }; /* see world_limit_memory() */
  struct world *w = world_new_formed(&(struct world_options){.seed = 1,
                                                             .nodes = 3,
                                                             .durable = true,
                                                             .resident_bytes = RESIDENT_BYTES,
                                                             .compact_bytes = COMPACT_BYTES,
                                                             .segment_bytes = 4 * COMPACT_BYTES});
  const int leader = world_leader(w);
  struct bytes large = {0};
  bytes_printf(&large, "{\"text\":\"%0*d\"}", LARGE_BYTES, 0);
  assert_answer(w, leader, "PUT", "/v1/collections/c/large", bytes_text(&large), 201, NULL);
  assert_answer(w, leader, "DELETE", "/v1/collections/c/large", NULL, 204, NULL);
  bytes_close(&large);

  const int away = kill_follower(w);
  const uint64_t needed_index = status_of(w, leader).last_index;
  write_documents(w);
  assert_true(snapshot_index(w, leader) > needed_index + DOCUMENTS / 2 + 1);
  assert_true(status_of(w, leader).first_index <= needed_index);

  assert_answer(w, leader, "DELETE", "/v1/collections/c/d60", NULL, 204, NULL);
  world_limit_memory(w, leader, SHORT_OF_MEMORY);
  world_run(w, 2 * HEARTBEAT_MS);
  world_limit_memory(w, leader, ENOUGH_MEMORY);
  catch_up_over_damage(w, away, true);
}

/* Makes a long poll from the position of now. */
static void poll_from_now(struct world *w, int node, char target[TARGET_BYTES]) {
  char cluster[CLUSTER_ID_TEXT_BYTES];
  snprintf(target, TARGET_BYTES, "/v1/changes?wait_ms=0&since=%s-%d",
           cluster_id_to_hex(w->processes[node].disk.cluster, cluster), (int)status_of(w, node).commit_index);
}

/* All documents must be in the answer once. Returns whether they come in the order of the log. */
static bool comes_in_log_order(struct world *w, int node, const char *target) {
  struct client client;
  const char *before = NULL;
  bool is_in_order = true;
  client_open(&client, w, node);
  client_ask_if(&client, "GET", target, NULL, "Accept: application/json\r\n");
  wire_end(w, client.wire); /* a client that hurries gets the changes that there are, too */
  WORLD_UNTIL(w, client_answers(&client) == 1, 3000);
  const char *body = (const char *)client_answer(&client, 0)->body.data;
  assert_null(strstr(body, "reset"));
  for (int i = DOCUMENTS; i > 0; i--) {
    char change[40];
    snprintf(change, sizeof change, "\"id\":\"d%02d\",\"revision\"", i);
    const char *at = strstr(body, change);
    assert_non_null(at);
    assert_null(strstr(at + 1, change));
    is_in_order = is_in_order && (before == NULL || at > before);
    before = at;
  }
  client_close(&client);
  return is_in_order;
}

TEST(a_reader_gets_old_changes_in_their_order) {
  char target[TARGET_BYTES];
  struct world *w = three();
  poll_from_now(w, world_leader(w), target);
  write_documents(w);
  for (int node = 0; node < 3; node++) assert_true(comes_in_log_order(w, node, target));
  world_free(w);
}

TEST(a_reader_does_not_wait_for_a_disk_that_hangs) {
  char target[TARGET_BYTES];
  struct world *w = three();
  const int follower = (world_leader(w) + 1) % 3;
  poll_from_now(w, world_leader(w), target);
  write_documents(w);
  world_hang_disk(w, follower, 60000);
  assert_false(comes_in_log_order(w, follower, target));
  world_free(w);
}

TEST(evicted_entries_count_as_memory_that_a_start_needs) {
  struct world *w = three();
  const int follower = (world_leader(w) + 1) % 3;
  const struct node_event memory = {.type = NODE_MEMORY, .max_bytes = 16000, .left_bytes = 4000};
  process_step(w, follower, memory);
  world_run(w, 2 * HEARTBEAT_MS);
  assert_false(world_has_logged(w, follower, "memory is low"));
  write_documents(w);
  process_step(w, follower, memory);
  world_run(w, 2 * HEARTBEAT_MS);
  assert_true(world_has_logged(w, follower, "memory is low"));
  world_free(w);
}
