/* Goal: where memory is short documents may not grow, and nothing else stops: reads, deletes and replacements
 * go on, what is in the log is applied, and all goes on by itself when there is room. Followers are heeded
 * where a write would need them, and take nothing more when they have no room at all. Method: the event that
 * the shell tells; no memory is used for it. */
#include "world_core.h"

#include <stdio.h>

#include "node/internal.h"
#include "node_impostor.h"
#include "node_talk.h"
#include "store/unique.h"
#include "unit.h"

#define COLLECTION "/v1/collections/c"
#define TARGET COLLECTION "/x"
#define STALE "?consistency=stale"

enum { FORM_MS = 3000, NEWS_MS = 200, LONG_MS = 20000, MAX_BYTES = 32 * 1000 };
enum left { NOTHING_LEFT = 0, LITTLE_LEFT = 1500, SOME_LEFT = 5000, ENOUGH_LEFT = 20000 };

static struct world *formed_with_document(uint64_t seed) {
  struct world *w = world_new_formed(
      &(struct world_options){.seed = seed, .nodes = 3, .durable = true, .one_cluster = true});
  assert_answer(w, world_leader(w), "PUT", TARGET, "{\"n\":1}", 201, NULL);
  return w;
}

static void set_left(struct world *w, int node, enum left left) {
  process_step(
      w, node,
      (struct node_event){.type = NODE_MEMORY, .max_bytes = MAX_BYTES, .left_bytes = (uint64_t)left});
  process_poke(w, node);
  world_run(w, NEWS_MS);
}

/* The leader last where there is little left, and else first: it would hand over to one that has more. */
static void set_left_of_all(struct world *w, enum left left) {
  const int leader = world_leader(w);
  if (left == ENOUGH_LEFT) set_left(w, leader, left);
  for (int i = 0; i < 3; i++)
    if (i != leader) set_left(w, i, left);
  if (left != ENOUGH_LEFT) set_left(w, leader, left);
}

/* ---- Marks ---- */

TEST(the_cache_is_gone_before_writes_are_rejected) {
  static const uint64_t left_and_cache[][2] = {{32000, 2000}, {8000, 2000}, {6500, 500}, {6000, 0}, {0, 0}};
  for (size_t i = 0; i < sizeof left_and_cache / sizeof *left_and_cache; i++) {
    const struct memory_facts facts = {.max_bytes = MAX_BYTES, .left_bytes = left_and_cache[i][0]};
    assert_int_equal(memory_decide(&(struct memory_policy){0}, &facts).limits.cache_bytes,
                     left_and_cache[i][1]);
  }
  const struct memory_policy short_before = {.condition = STORAGE_MEMORY_SHORT};
  const struct memory_facts facts = {.max_bytes = MAX_BYTES, .left_bytes = 6500};
  assert_int_equal(memory_decide(&short_before, &facts).limits.cache_bytes, 0);
}

TEST(it_ends_above_where_it_begins) {
  struct memory_policy now = {0};
  static const struct {
    uint64_t left;
    enum storage_condition is;
  } steps[] = {{32000, STORAGE_FINE},        {6000, STORAGE_FINE},        {5999, STORAGE_MEMORY_SHORT},
               {6999, STORAGE_MEMORY_SHORT}, {7000, STORAGE_FINE},        {6500, STORAGE_FINE},
               {1999, STORAGE_MEMORY_FULL},  {2999, STORAGE_MEMORY_FULL}, {3000, STORAGE_MEMORY_SHORT},
               {2500, STORAGE_MEMORY_SHORT}, {0, STORAGE_MEMORY_OUT},     {1999, STORAGE_MEMORY_OUT},
               {2000, STORAGE_MEMORY_FULL},  {32000, STORAGE_FINE}};
  for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
    now = memory_decide(&now, &(struct memory_facts){.max_bytes = MAX_BYTES, .left_bytes = steps[i].left});
    assert_int_equal(now.condition, steps[i].is);
  }
}

static uint64_t log_memory_budget_bytes(uint64_t max_bytes, uint64_t left_bytes) {
  const struct memory_facts facts = {.max_bytes = max_bytes, .left_bytes = left_bytes};
  return memory_decide(&(struct memory_policy){0}, &facts).limits.log_bytes;
}

TEST(the_log_gets_less_as_less_is_left) {
  assert_int_equal(log_memory_budget_bytes(64000, 64000), 16000);
  assert_int_equal(log_memory_budget_bytes(64000, 8000), 2000);
  assert_int_equal(log_memory_budget_bytes(64000, 0), 1000); /* or there would be nothing but snapshots */
}

/* ---- The leader ---- */

static void assert_may_not_grow(struct world *w, int leader, const char *who) {
  assert_answer(w, leader, "PUT", COLLECTION "/new", "{}", 507, "\"store_full\"");
  assert_answer(w, leader, "PUT", COLLECTION "/new", "{}", 507, who);
  assert_answer(w, leader, "POST", COLLECTION, "{}", 507, "\"store_full\"");
  assert_answer(w, leader, "PUT", TARGET, "{\"n\":1,\"more\":2}", 507, "Delete documents");
  assert_answer(w, leader, "POST", "/v1/transactions",
                "{\"operations\":[{\"method\":\"put\",\"path\":\"c/new\",\"body\":{}}]}", 507,
                "\"store_full\"");
}

TEST(documents_may_not_grow) {
  struct world *w = formed_with_document(1);
  const int leader = world_leader(w);
  assert_answer(w, leader, "PUT", COLLECTION "/old", "{}", 201, NULL);
  set_left_of_all(w, SOME_LEFT);
  WORLD_CHECK(w, world_has_logged(w, leader, "memory is low"));
  assert_may_not_grow(w, leader, "low on a, ");
  assert_answer(w, leader, "PUT", TARGET, "{\"n\":2}", 200, NULL);
  assert_answer(w, leader, "DELETE", COLLECTION "/old", NULL, 204, NULL);
  for (int i = 0; i < 3; i++) assert_answer(w, i, "GET", TARGET, NULL, 200, "\"n\":2}");
  assert_answer(w, leader, "GET", "/readyz", NULL, 200, NULL);
  world_run(w, LONG_MS); /* nobody minds */
  assert_int_equal(world_leader(w), leader);
  set_left_of_all(w, ENOUGH_LEFT);
  assert_answer(w, leader, "PUT", COLLECTION "/new", "{}", 201, NULL);
  world_free(w);
}

TEST(nor_be_replaced_without_any_room) {
  struct world *w = formed_with_document(2);
  const int leader = world_leader(w);
  set_left_of_all(w, LITTLE_LEFT);
  assert_answer(w, leader, "PUT", COLLECTION "/new", "{}", 507, "\"store_full\"");
  assert_answer(w, leader, "PUT", TARGET, "{\"n\":2}", 503, "until a snapshot");
  assert_answer(w, leader, "GET", TARGET, NULL, 200, "\"n\":1}");
  assert_answer(w, leader, "DELETE", TARGET, NULL, 204, NULL);
  set_left_of_all(w, ENOUGH_LEFT);
  assert_answer(w, leader, "PUT", TARGET, "{\"n\":2}", 201, NULL);
  world_free(w);
}

TEST(a_document_may_get_an_expiry_since_that_frees_it) {
  struct world *w = formed_with_document(2);
  set_left_of_all(w, SOME_LEFT);
  assert_answer(w, world_leader(w), "PUT", TARGET "?expires_in=1000", "{\"n\":2}", 200, NULL);
  world_free(w);
}

static void assert_keyed_delete(struct world *w, const char *id, const char *expected) {
  struct bytes request = {0};
  struct wire *wire = world_connect(w, 0);
  bytes_printf(&request, "DELETE " COLLECTION "/%s HTTP/1.1\r\nHost: x\r\nIdempotency-Key: %s\r\n\r\n", id,
               id);
  wire_send_text(w, wire, bytes_text(&request));
  WORLD_UNTIL(w, wire_has(wire, expected), LONG_MS);
  bytes_close(&request);
}

TEST(a_delete_may_not_spend_the_last_memory_on_its_key) {
  struct world *w = world_new_formed(&(struct world_options){.seed = 1, .nodes = 1, .durable = true});
  struct bytes large = {0};
  bytes_printf(&large, "{\"text\":\"%200s\"}", "");
  assert_answer(w, 0, "PUT", COLLECTION "/large", bytes_text(&large), 201, NULL);
  assert_answer(w, 0, "PUT", COLLECTION "/a", "{}", 201, NULL);
  assert_answer(w, 0, "PUT", COLLECTION "/b", "{}", 201, NULL);
  set_left(w, 0, LITTLE_LEFT);
  assert_keyed_delete(w, "a", "HTTP/1.1 204");
  assert_keyed_delete(w, "missing", "deletes without an idempotency key");
  set_left(w, 0, NOTHING_LEFT);
  assert_keyed_delete(w, "b", "HTTP/1.1 503");
  assert_keyed_delete(w, "large", "HTTP/1.1 204");
  assert_answer(w, 0, "DELETE", COLLECTION "/b", NULL, 204, NULL);
  bytes_close(&large);
  world_free(w);
}

TEST(a_deletion_gets_its_response_although_that_exceeds_the_memory_for_clients) {
  struct world *w = formed(1, 1);
  struct talk talk;
  struct bytes document = {0};
  bytes_printf(&document, "{\"text\":\"%60000s\"}", "");
  for (int i = 0; i < 200; i++) assert_answer(w, 0, "POST", COLLECTION, bytes_text(&document), 201, NULL);
  bytes_close(&document);
  process_step(w, 0, (struct node_event){.type = NODE_MEMORY, .max_bytes = 64 << 20, .left_bytes = 20 << 20});
  talk_open(&talk, w, 0);
  say(&talk, "DELETE " COLLECTION "?id:exists=true&limit=1000 HTTP/1.1\r\nHost: x\r\n\r\n");
  WORLD_UNTIL(w, heard(&talk) == 1, LONG_MS);
  assert_int_equal(talk.last.status, 200);
  assert_true(talk.last.body.n > 200 * 60000);
  talk_close(&talk);
  world_free(w);
}

/* Sends a write when a snapshot begins. Returns true if it is answered only after the snapshot. */
static bool waits_for_snapshot(uint64_t left_mib, const char *method, const char *target, const char *body) {
  struct world *w = world_new_formed(&(struct world_options){
      .seed = 1, .nodes = 1, .durable = true, .disk_us = 20000, .segment_bytes = 1 << 20});
  struct replica *replica = world_node(w, 0)->replica;
  struct bytes document = {0}, head = {0};
  bytes_printf(&document, "{\"text\":\"%60000s\"}", "");
  assert_answer(w, 0, "PUT", TARGET, bytes_text(&document), 201, NULL);
  for (int i = 0; i < 40; i++) assert_answer(w, 0, "POST", COLLECTION, bytes_text(&document), 201, NULL);
  process_step(
      w, 0, (struct node_event){.type = NODE_MEMORY, .max_bytes = 128 << 20, .left_bytes = left_mib << 20});
  replica_discard_log(replica);
  process_poke(w, 0);
  WORLD_UNTIL(w, replica_is_storing_snapshot(replica), LONG_MS);
  if (body == NULL) body = bytes_text(&document);
  bytes_printf(&head, "%s %s HTTP/1.1\r\nHost: x\r\nContent-Type: application/json\r\n", method, target);
  bytes_printf(&head, "Content-Length: %zu\r\n\r\n", strlen(body));
  struct wire *wire = world_connect(w, 0);
  wire_send_text(w, wire, bytes_text(&head));
  world_run(w, 2); /* a body that arrives in one piece with its head never waits */
  wire_send_text(w, wire, body);
  WORLD_UNTIL(w, wire_has(wire, "HTTP/1.1 200"), LONG_MS);
  const bool has_waited = !replica_is_storing_snapshot(replica);
  bytes_close(&head);
  bytes_close(&document);
  world_free(w);
  return has_waited;
}

TEST(large_writes_wait_for_a_snapshot_before_memory_is_short) {
  assert_true(waits_for_snapshot(50, "PUT", TARGET, NULL));
  assert_true(waits_for_snapshot(50, "PATCH", COLLECTION "?text:exists=true&limit=5", "{\"n\":1}"));
  assert_true(waits_for_snapshot(15, "PUT", TARGET, NULL));
  assert_false(waits_for_snapshot(50, "PUT", TARGET, "{}"));
  assert_false(waits_for_snapshot(100, "PUT", TARGET, NULL));
  assert_false(waits_for_snapshot(100, "PATCH", COLLECTION "?text:exists=true&limit=5", "{\"n\":1}"));
}

/* ---- Followers ---- */

TEST(a_majority_needs_room) {
  struct world *w = formed_with_document(3);
  const int leader = world_leader(w), first = (leader + 1) % 3, second = (leader + 2) % 3;
  set_left(w, first, SOME_LEFT);
  assert_answer(w, leader, "PUT", COLLECTION "/one", "{}", 201, NULL);
  set_left(w, second, SOME_LEFT);
  assert_may_not_grow(w, leader, ", "); /* both are named */
  assert_answer(w, leader, "PUT", TARGET, "{\"n\":2}", 200, NULL);
  set_left(w, first, LITTLE_LEFT);
  set_left(w, second, LITTLE_LEFT);
  assert_answer(w, leader, "PUT", TARGET, "{\"n\":3}", 503, "until a snapshot");
  assert_answer(w, leader, "DELETE", TARGET, NULL, 204, NULL);
  set_left(w, first, ENOUGH_LEFT);
  assert_answer(w, leader, "PUT", TARGET, "{\"n\":4}", 201, NULL);
  world_free(w);
}

/* The former leader has no room, and the stream to the third voter is slow to open. */
TEST(a_new_leader_takes_nobody_for_absent_at_first) {
  struct world *w = formed_with_document(1);
  const int former = world_leader(w), b = (former + 1) % 3, c = (former + 2) % 3;
  world_block(w, b, c, false, true);
  world_block(w, c, b, false, true);
  set_left(w, former, LITTLE_LEFT);
  WORLD_CHECK(w, world_leader(w) == b || world_leader(w) == c);
  assert_answer(w, world_leader(w), "POST", COLLECTION, "{}", 201, NULL);
  world_run(w, ELECTION_TIMEOUT_MS);
  assert_answer(w, world_leader(w), "POST", COLLECTION, "{}", 507, "is out of contact");
  world_free(w);
}

/* The others are a majority, and go on. */
TEST(a_follower_takes_no_more_than_it_can) {
  struct world *w = formed_with_document(4);
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  set_left(w, follower, NOTHING_LEFT);
  assert_answer(w, leader, "PUT", TARGET, "{\"n\":2}", 200, NULL);
  world_run(w, NEWS_MS);
  assert_answer(w, follower, "GET", TARGET STALE, NULL, 200, "\"n\":1}");
  set_left(w, follower, ENOUGH_LEFT);
  assert_answer(w, follower, "GET", TARGET STALE, NULL, 200, "\"n\":2}");
  world_free(w);
}

/* ---- Indexes ---- */

TEST(an_index_needs_memory) {
  enum { JUST_ENOUGH_LEFT = 7010 }; /* for documents */
  struct world *w = formed_with_document(5);
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  set_left_of_all(w, SOME_LEFT);
  assert_answer(w, leader, "PUT", COLLECTION "/indexes/n", NULL, 507, "\"store_full\"");
  set_left_of_all(w, ENOUGH_LEFT);
  set_left(w, leader, (enum left)JUST_ENOUGH_LEFT);
  assert_answer(w, leader, "PUT", COLLECTION "/indexes/n", NULL, 507, "for this index");
  set_left(w, leader, ENOUGH_LEFT);
  set_left(w, follower, SOME_LEFT);
  assert_answer(w, leader, "PUT", COLLECTION "/indexes/n", NULL, 201, NULL);
  world_run(w, NEWS_MS);
  assert_answer(w, leader, "GET", COLLECTION "/indexes/n", NULL, 200, "\"ready\"");
  assert_answer(w, follower, "GET", COLLECTION "/indexes/n", NULL, 200, "\"memory_short\"");
  assert_answer(w, follower, "GET", COLLECTION "?n:eq=1", NULL, 200, "\"n\":1}");
  set_left(w, follower, ENOUGH_LEFT);
  assert_answer(w, follower, "GET", COLLECTION "/indexes/n", NULL, 200, "\"ready\"");
  world_free(w);
}

/* The node has become short of memory with its index in place. A later index must leave room for writes. */
static void restart_full_node(bool has_snapshot) {
  struct world *w = formed_with_document(5);
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  import(w, 5000, 20); /* a build then takes several turns */
  assert_answer(w, leader, "PUT", COLLECTION "/indexes/n", NULL, 201, NULL);
  if (has_snapshot) assert_answer(w, leader, "POST", "/v1/cluster/forget", NULL, 202, NULL);
  world_run(w, FORM_MS);
  world_kill(w, follower);
  world_limit_memory(w, follower, 5);
  world_start(w, follower);
  world_run(w, FORM_MS);
  set_left(w, follower, SOME_LEFT);
  assert_answer(w, follower, "GET", COLLECTION "/indexes/n", NULL, 200, "\"ready\"");
  assert_answer(w, leader, "PUT", COLLECTION "/indexes/m", NULL, 201, NULL);
  world_run(w, NEWS_MS); /* the follower may answer before it has tried to build */
  assert_answer(w, follower, "GET", COLLECTION "/indexes/m", NULL, 200, "\"memory_short\"");
  world_free(w);
}

TEST(a_restart_rebuilds_the_indexes_of_a_full_node) {
  restart_full_node(true);
  restart_full_node(false);
}

/* ---- Memory for the next start ---- */

static struct replica *replica_of(struct world *w, int node) {
  return node_replica(world_node(w, node));
}

static uint64_t snapshot_of(struct world *w, int node) {
  return coracle_raft_snapshot(replica_raft(replica_of(w, node)))->index;
}

static struct world *alone(uint64_t compact_bytes, uint64_t resident_bytes) {
  return world_new_formed(&(struct world_options){.seed = 1,
                                                  .nodes = 1,
                                                  .durable = true,
                                                  .compact_bytes = compact_bytes,
                                                  .resident_bytes = resident_bytes});
}

static void add_document(struct world *w, int number, int padding) {
  char target[64], body[1000];
  snprintf(target, sizeof target, COLLECTION "/%d", number);
  snprintf(body, sizeof body, "{\"x\":\"%0*d\"}", padding, 0);
  assert_answer(w, 0, "PUT", target, body, 201, NULL);
}

/* Their bytes alone would leave enough. */
TEST(small_evicted_entries_count_with_their_heads) {
  struct world *w = alone(0, 1);
  for (int i = 0; i < 200; i++) add_document(w, i, 1);
  set_left(w, 0, ENOUGH_LEFT);
  assert_answer(w, 0, "PUT", TARGET, "{}", 507, NULL);
  world_free(w);
}

/* A start would load the dropped documents from the snapshot, and the log as well. */
TEST(the_log_stays_short_while_the_snapshot_has_dropped_documents) {
  struct world *w = alone(40000, 0);
  for (int i = 0; snapshot_of(w, 0) == 0; i++) add_document(w, i, 500);
  const uint64_t before = snapshot_of(w, 0);
  assert_answer(w, 0, "DELETE", COLLECTION "?drop=true", NULL, 204, NULL);
  set_left(w, 0, (enum left)MAX_BYTES);
  for (int i = 0; i < 4; i++) add_document(w, i, 500);
  WORLD_UNTIL(w, snapshot_of(w, 0) > before, FORM_MS);
  world_free(w);
}

/* ---- A snapshot that does not come ---- */

/* Node 2 drops its documents for a snapshot of node 0. That is killed, and node 1 has the whole log. */
static struct world *lose_documents(bool durable) {
  struct world *w = world_new(&(struct world_options){
      .seed = 1, .nodes = 3, .durable = durable, .compact_bytes = 2000, .chunk_bytes_max = 40});
  uint64_t received;
  world_start(w, 0);
  world_run(w, FORM_MS);
  w->options.compact_bytes = 0;
  world_start_all(w);
  WORLD_UNTIL(w, world_is_formed(w), FORM_MS);
  assert_answer(w, 0, "PUT", TARGET, "{\"n\":1}", 201, NULL);
  set_left(w, 2, NOTHING_LEFT);
  for (int i = 0; snapshot_of(w, 0) == 0; i++) add_document(w, i, 1);
  world_cut(w, 0, 2); /* with the entries that were waiting in it */
  world_run(w, NEWS_MS);
  world_limit_memory(w, 2, 31);
  WORLD_UNTIL(w, replica_incoming_image(replica_of(w, 2), &received) > 0, LONG_MS);
  world_limit_memory(w, 2, 0);
  WORLD_UNTIL(w, store_documents(replica_store(replica_of(w, 2))) == 0, NEWS_MS);
  world_kill(w, 0);
  world_limit_memory(w, 2, 31);
  WORLD_UNTIL(w, replica_is_lost(replica_of(w, 2)), FORM_MS);
  return w;
}

TEST(lost_documents_come_back_from_the_disk) {
  struct world *w = lose_documents(true);
  world_run(w, FORM_MS);
  assert_answer(w, world_leader(w), "PUT", TARGET, "{\"n\":2}", 200, NULL);
  assert_answer(w, 2, "GET", TARGET, NULL, 200, "\"n\":2}");
  world_free(w);
}

TEST(a_signal_ends_a_node_that_was_to_restart) {
  struct world *w = lose_documents(true);
  world_terminate(w, 2);
  world_run(w, FORM_MS);
  assert_false(world_is_running(w, 2));
  world_free(w);
}

TEST(without_a_disk_the_node_votes_until_it_is_spare) {
  struct world *w = lose_documents(false);
  world_run(w, FORM_MS);
  assert_answer(w, 1, "PUT", TARGET, "{\"n\":2}", 200, NULL);
  world_start(w, 0);
  world_run(w, LONG_MS);
  assert_answer(w, 2, "GET", TARGET, NULL, 200, "\"n\":2}");
  world_free(w);
}

/* ---- A follower that has stopped ---- */

static uint64_t unique_bytes_of(struct world *w, int node) {
  return store_unique_memory_bytes(replica_store(replica_of(w, node)));
}

/* Gives a node so much memory for its unique indexes, and reports the rest at short intervals as the shell
 * does. */
static void run_with_memory(struct world *w, int node, uint64_t max_bytes, uint64_t ms) {
  for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += 10) {
    assert_in_range(unique_bytes_of(w, node), 0, max_bytes);
    process_step(w, node,
                 (struct node_event){.type = NODE_MEMORY,
                                     .max_bytes = max_bytes,
                                     .left_bytes = max_bytes - unique_bytes_of(w, node)});
    process_poke(w, node);
    world_run(w, 10);
  }
}

/* The follower gets the whole log at once, so only it knows that it has stopped. */
static void outgrow_a_follower(const char *freeing_target) {
  enum { DOCUMENTS = 400, FOLLOWER_BYTES = 20 * 1000 };
  struct world *w = world_new_formed(&(struct world_options){
      .seed = 1, .nodes = 3, .durable = true, .one_cluster = true, .operations_per_turn = 8});
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  char target[64], body[128];
  for (int i = 0; i < DOCUMENTS; i++) {
    snprintf(target, sizeof target, COLLECTION "/%d", i);
    snprintf(body, sizeof body, "{\"a\":\"%d\"}", i);
    assert_answer(w, leader, "PUT", target, body, 201, NULL);
  }
  run_with_memory(w, follower, FOLLOWER_BYTES, NEWS_MS);
  assert_answer(w, leader, "PUT", COLLECTION "/indexes/a?unique=true", NULL, 201, NULL);
  assert_true(unique_bytes_of(w, leader) > FOLLOWER_BYTES);
  assert_in_range(unique_bytes_of(w, follower), FOLLOWER_BYTES / 2, FOLLOWER_BYTES);
  assert_answer(w, leader, "DELETE", freeing_target, NULL, 204, NULL);
  run_with_memory(w, follower, FOLLOWER_BYTES, LONG_MS);
  assert_int_equal(replica_applied(replica_of(w, follower)), replica_applied(replica_of(w, leader)));
  assert_int_equal(unique_bytes_of(w, follower), 0);
  world_free(w);
}

TEST(a_follower_recovers_from_a_unique_index_that_outgrew_it) {
  outgrow_a_follower(COLLECTION "/indexes/a");
  outgrow_a_follower(COLLECTION "?drop=true");
}

TEST(a_stopped_follower_keeps_its_documents_until_the_data_shrinks) {
  struct world *w = formed_with_document(1);
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  set_left(w, follower, NOTHING_LEFT);
  assert_answer(w, leader, "PUT", COLLECTION "/new", "{}", 201, NULL);
  world_run(w, LONG_MS);
  assert_answer(w, follower, "GET", TARGET STALE, NULL, 200, "\"n\":1}");
  assert_answer(w, leader, "DELETE", TARGET, NULL, 204, NULL);
  WORLD_UNTIL(w, store_documents(replica_store(replica_of(w, follower))) == 0, LONG_MS);
  set_left(w, follower, ENOUGH_LEFT);
  assert_answer(w, follower, "GET", COLLECTION "/new", NULL, 200, NULL);
  world_free(w);
}

/* ---- Older leaders ---- */

/* What a follower says of itself, to a leader of that level. */
static uint8_t told_to_leader(enum left left) {
  struct impostor b;
  struct frame frame;
  struct bytes storage = {0};
  struct world *w = world_new(&(struct world_options){.seed = 1, .nodes = 1});
  impostor_open(&b, w, 1);
  impostor_lead(&b);
  struct wire *wire = impostor_stream(&b, 0);
  impostor_hello(&b, wire, 1);
  set_left(w, 0, left);
  uint8_t told = UINT8_MAX;
  while (impostor_any_frame(wire, &frame, &storage))
    if (frame.type == FRAME_STORAGE) told = (uint8_t)frame.payload.at[0];
  bytes_close(&storage);
  world_free(w);
  return told;
}

TEST(the_leader_hears_how_short_memory_is) {
  assert_int_equal(told_to_leader(SOME_LEFT), STORAGE_MEMORY_SHORT);
  assert_int_equal(told_to_leader(LITTLE_LEFT), STORAGE_MEMORY_FULL);
}

TEST(a_follower_forwards_a_large_write_only_if_its_copies_fit) {
  enum { BODY_BYTES = 700 * 1000, LIMIT_BYTES = 100 * 1024 * 1024 };
  struct world *w = world_new_formed(&(struct world_options){.seed = 1,
                                                             .nodes = 3,
                                                             .durable = true,
                                                             .one_cluster = true,
                                                             .follower_writes = API_FORWARD_WRITES,
                                                             .document_bytes_max = 1024 * 1024});
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  struct node_event memory = {
      .type = NODE_MEMORY, .max_bytes = LIMIT_BYTES, .left_bytes = 3 * (uint64_t)BODY_BYTES};
  struct bytes large = {0};
  bytes_printf(&large, "{\"text\":\"%*s\"}", BODY_BYTES, "");
  process_step(w, follower, memory);
  assert_answer(w, follower, "PUT", TARGET, bytes_text(&large), 503, "too little memory to forward");
  assert_answer(w, leader, "GET", TARGET, NULL, 404, NULL);
  assert_answer(w, follower, "PUT", TARGET, "{}", 201, NULL);

  memory.left_bytes = 5 * (uint64_t)BODY_BYTES;
  process_step(w, follower, memory);
  struct client pipeline;
  client_open(&pipeline, w, follower);
  for (size_t i = 0; i < 3; i++) client_ask(&pipeline, "PUT", TARGET, bytes_text(&large));
  WORLD_UNTIL(w, client_answers(&pipeline) == 3, LONG_MS);
  for (size_t i = 0; i < 3; i++) assert_int_equal(client_answer(&pipeline, i)->status, 200);
  client_close(&pipeline);
  bytes_close(&large);
  world_free(w);
}
