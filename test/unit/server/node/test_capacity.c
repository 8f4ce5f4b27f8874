/* Goal: the leader accepts the unique values that a majority can hold, and no more. A node without memory for
 * a committed entry gives up its indexes, waits, and continues by itself. Method: the nodes are told how much
 * memory is left; none is used for it. */
#include "world_core.h"

#include <stdio.h>

#include "node/internal.h"
#include "node_talk.h"
#include "store/unique.h"
#include "unit.h"

#define COLLECTION "/v1/collections/c"

enum {
  MIB = 1 << 20,
  LIMIT = 32 * MIB,
  NEWS_MS = 200,
  LONG_MS = 20000,
  DOCUMENT_BYTES = 4000, /* a document with 128 values takes so much in one unique table */
};

static struct replica *replica_of(struct world *w, int node) {
  return node_replica(world_node(w, node));
}

static void measure(struct world *w, int node, uint64_t max_bytes, uint64_t left_bytes) {
  process_step(w, node,
               (struct node_event){.type = NODE_MEMORY, .max_bytes = max_bytes, .left_bytes = left_bytes});
  process_poke(w, node);
}

static void keep_measuring(struct world *w, int node, uint64_t left_bytes) {
  for (int i = 0; i < 10; i++) {
    measure(w, node, LIMIT, left_bytes);
    world_run(w, NEWS_MS / 10);
  }
}

static struct world *with_unique_index(int nodes) {
  struct world *w = world_new_formed(
      &(struct world_options){.seed = 1, .nodes = nodes, .durable = true, .one_cluster = true});
  assert_answer(w, world_leader(w), "PUT", COLLECTION "/indexes/owner,slots?unique=true", NULL, 201, NULL);
  return w;
}

/* Up to 8 owners and 16 slots give the values. */
static void put_document(struct bytes *out, int number, int values) {
  bytes_printf(out, "{\"owner\":[%d", 8 * number);
  for (int i = 1; i < values / 16; i++) bytes_printf(out, ",%d", 8 * number + i);
  bytes_append_string(out, "],\"slots\":[0");
  for (int i = 1; i < values && i < 16; i++) bytes_printf(out, ",%d", i);
  bytes_append_string(out, "]}");
}

/* Returns a transaction that writes the documents `first` to `first + n - 1`. */
static const char *transaction(struct bytes *out, int first, int n, int values, int first_owner) {
  out->n = 0;
  for (int i = 0; i < n; i++) {
    bytes_printf(out, "%s{\"method\":\"put\",\"path\":\"c/%d\",\"body\":", i > 0 ? "," : "{\"operations\":[",
                 first + i);
    put_document(out, first_owner + i, values);
    bytes_append_string(out, "}");
  }
  bytes_append_string(out, "]}");
  return bytes_text(out);
}

static void assert_transaction(struct world *w, int first, int n, int values, int status, const char *has) {
  struct bytes body = {0};
  assert_answer(w, world_leader(w), "POST", "/v1/transactions", transaction(&body, first, n, values, first),
                status, has);
  bytes_close(&body);
}

static struct wire *send(struct world *w, int node, const char *request, const char *type, const char *body) {
  struct bytes text = {0};
  struct wire *wire = world_connect(w, node);
  bytes_printf(&text, "%s HTTP/1.1\r\nHost: x\r\nContent-Type: %s\r\nContent-Length: %zu\r\n\r\n%s", request,
               type, strlen(body), body);
  wire_send_text(w, wire, bytes_text(&text));
  bytes_close(&text);
  return wire;
}

/* Leaves so many bytes for unique indexes. The limit is small, so that memory is not short with them. */
static void leave_for_unique(struct world *w, int node, uint64_t bytes) {
  const uint64_t part_bytes = bytes / 4;
  measure(w, node, 32 * part_bytes, 3 * part_bytes + bytes);
}

/* ---- The leader counts ---- */

TEST(every_kind_of_write_is_counted) {
  struct world *w = with_unique_index(1);
  struct bytes document = {0};
  put_document(&document, 7, 128);
  assert_transaction(w, 0, 1, 1, 200, NULL);
  replica_discard_log(replica_of(w, 0));
  world_run(w, NEWS_MS);
  leave_for_unique(w, 0, DOCUMENT_BYTES - 500);
  const char *cause = "Unique indexes would need 4 KiB more memory for this request, which a does not have";
  assert_answer(w, 0, "PUT", COLLECTION "/new", bytes_text(&document), 507, cause);
  assert_answer(w, 0, "POST", COLLECTION, bytes_text(&document), 507, cause);
  assert_answer(w, 0, "PATCH", COLLECTION "/0", bytes_text(&document), 507, cause);
  assert_answer(w, 0, "PATCH", COLLECTION "?owner:exists=true&limit=5", bytes_text(&document), 507, cause);
  assert_transaction(w, 2, 1, 128, 507, cause);
  struct wire *import = send(w, 0, "POST " COLLECTION, NDJSON, bytes_text(&document));
  WORLD_UNTIL(w, wire_has(import, cause), LONG_MS);
  assert_transaction(w, 2, 3, 10, 200, NULL); /* their upper bound does not fit */
  bytes_close(&document);
  world_free(w);
}

TEST(replacements_and_deletions_need_no_memory) {
  struct world *w = with_unique_index(1);
  struct bytes body = {0};
  assert_transaction(w, 200, 200, 128, 200, NULL);
  assert_answer(w, 0, "PUT", COLLECTION "/twice", "{\"owner\":1,\"slots\":[1,1,2]}", 201, NULL);
  measure(w, 0, LIMIT, LIMIT / 32 * 5 / 2);
  assert_int_equal(node_view(world_node(w, 0))->unique_free_bytes, 0);
  assert_answer(w, 0, "POST", "/v1/transactions", transaction(&body, 200, 200, 128, 500), 200, NULL);
  assert_answer(w, 0, "PUT", COLLECTION "/twice", "{\"owner\":1,\"slots\":[3,3,4]}", 200, NULL);
  assert_answer(w, 0, "PUT", COLLECTION "/twice", "{\"owner\":1,\"slots\":[3,4,5]}", 507, "Unique indexes");
  assert_answer(w, 0, "DELETE", COLLECTION "/200", NULL, 204, NULL);
  bytes_close(&body);
  world_free(w);
}

/* Sends three transactions that cannot commit, and returns how many are accepted once they can. */
static int count_accepted(int values) {
  struct world *w = with_unique_index(3);
  const int leader = world_leader(w);
  struct bytes body = {0};
  struct wire *wires[3];
  int accepted = 0;
  leave_for_unique(w, leader, 25 * DOCUMENT_BYTES);
  for (int i = 1; i < 3; i++) world_block(w, leader, (leader + i) % 3, false, true);
  for (int i = 0; i < 3; i++) {
    transaction(&body, 10 * i, 10, values, 10 * i);
    wires[i] = send(w, leader, "POST /v1/transactions", "application/json", bytes_text(&body));
  }
  world_run(w, 20);
  for (int i = 0; i < 3; i++) accepted += !wire_has(wires[i], "HTTP/1.1 507");
  assert_int_equal(replica_last_proposal(replica_of(w, leader)),
                   replica_applied(replica_of(w, leader)) + (uint64_t)accepted);
  bytes_close(&body);
  world_free(w);
  return accepted;
}

TEST(pending_writes_count_with_their_real_values) {
  assert_int_equal(count_accepted(128), 2);
  assert_int_equal(count_accepted(64), 3);
}

TEST(a_write_behind_a_pending_declaration_waits_for_it) {
  struct world *w = formed(1, 3);
  const int leader = world_leader(w);
  leave_for_unique(w, leader, 50 * DOCUMENT_BYTES);
  for (int i = 1; i < 3; i++) world_block(w, leader, (leader + i) % 3, false, true);
  send(w, leader, "PUT " COLLECTION "/indexes/owner,slots?unique=true", "application/json", "");
  WORLD_UNTIL(w, replica_last_proposal(replica_of(w, leader)) > replica_applied(replica_of(w, leader)),
              LONG_MS);
  assert_transaction(w, 0, 100, 128, 503, "A unique index is being declared");
  world_free(w);
}

static void name_limit(struct world *w, int follower, uint64_t max_bytes) {
  measure(w, follower, max_bytes, max_bytes);
  world_run(w, ELECTION_TIMEOUT_MS);
}

TEST(a_majority_must_hold_the_values) {
  enum { SMALL = 5 * MIB };
  struct world *w = with_unique_index(3);
  const int leader = world_leader(w), first = (leader + 1) % 3, second = (leader + 2) % 3;
  for (int i = 0; i < 3; i++) measure(w, i, LIMIT, LIMIT / 2);
  for (int i = 1; i < 3; i++) world_cut(w, leader, (leader + i) % 3); /* the first streams name no limit */
  name_limit(w, first, SMALL);
  assert_transaction(w, 0, 200, 128, 200, NULL);
  name_limit(w, second, SMALL);
  assert_int_equal(world_leader(w), leader);
  assert_transaction(w, 200, 10, 128, 507, "does not have");
  assert_answer(w, leader, "PUT", COLLECTION "/indexes/owner?unique=true", NULL, 507, "does not have");
  name_limit(w, second, LIMIT);
  assert_transaction(w, 200, 10, 128, 200, NULL);
  world_free(w);
}

TEST(a_check_pauses_while_its_next_step_may_not_fit) {
  struct world *w = formed(1, 1);
  for (int i = 0; i < 20; i++) assert_answer(w, 0, "POST", COLLECTION, "{}", 201, NULL);
  measure(w, 0, 60000, 60000); /* one value in each document would fit */
  assert_answer(w, 0, "PUT", COLLECTION "/indexes/owner?unique=true", NULL, 507, "its check is paused");
  world_run(w, LONG_MS);
  assert_int_equal(
      store_find_unique(replica_store(replica_of(w, 0)), slice_of("c"), slice_of("owner")).unchecked, 20);
  measure(w, 0, LIMIT, LIMIT);
  world_run(w, ELECTION_TIMEOUT_MS);
  assert_answer(w, 0, "PUT", COLLECTION "/indexes/owner?unique=true", NULL, 200, NULL);
  world_free(w);
}

/* ---- A committed entry does not fit ---- */

/* The leader loses its memory after it has proposed a transaction of 1.2 MB in the unique table. */
static struct wire *outgrow_the_leader(struct world *w) {
  const int leader = world_leader(w);
  struct replica *replica = replica_of(w, leader);
  struct bytes body = {0};
  assert_transaction(w, 1000, 1, 128, 200, NULL);
  struct wire *wire =
      send(w, leader, "POST /v1/transactions", "application/json", transaction(&body, 0, 300, 128, 0));
  WORLD_UNTIL(w, replica_last_proposal(replica) > replica_applied(replica), LONG_MS);
  for (int i = 0; i < w->options.nodes; i++)
    if (i != leader) world_limit_memory(w, i, 5); /* they take deletions, but no more documents */
  keep_measuring(w, leader, MIB);
  bytes_close(&body);
  return wire;
}

TEST(a_node_gives_up_its_indexes_and_then_waits) {
  struct world *w = with_unique_index(1);
  struct wire *wire = outgrow_the_leader(w);
  assert_true(wire_has(wire, "outcome_unknown"));
  WORLD_CHECK(w, world_has_logged(w, 0, "Node a needs 10 MiB more memory to apply log entry"));
  assert_answer(w, 0, "GET", COLLECTION "/indexes/owner,slots?consistency=stale", NULL, 200, "memory_short");
  assert_answer(w, 0, "GET", "/v1/cluster", NULL, 200, "waits_for_memory");
  assert_answer(w, 0, "DELETE", COLLECTION "/1000", NULL, 503, "needs 10 MiB more memory");
  struct api_view stopped = {.writes_stopped = "another cause"};
  capacity_fill_view(world_node(w, 0), &stopped);
  assert_string_equal(stopped.writes_stopped, "another cause");
  assert_answer(w, 0, "GET", "/readyz", NULL, 503, "waits for memory");
  assert_answer(w, 0, "GET", COLLECTION "/1000?wait_ms=100", NULL, 504, "waits for memory");
  keep_measuring(w, 0, LIMIT / 2);
  world_run(w, NEWS_MS);
  assert_answer(w, 0, "GET", COLLECTION "/299", NULL, 200, NULL);
  WORLD_CHECK(w, world_has_logged(w, 0, "no longer waits for memory"));
  world_free(w);
}

TEST(a_waiting_leader_hands_over_and_a_deletion_brings_it_back) {
  struct world *w = with_unique_index(3);
  const int former = world_leader(w);
  outgrow_the_leader(w);
  for (int i = 0; i < LONG_MS / NEWS_MS; i++) keep_measuring(w, former, MIB);
  const int leader = world_leader(w);
  WORLD_CHECK(w, leader >= 0 && leader != former);
  assert_answer(w, leader, "GET", COLLECTION "/299", NULL, 200, NULL);
  assert_answer(w, leader, "DELETE", COLLECTION "?drop=true", NULL, 204, NULL);
  for (int i = 0; i < LONG_MS / NEWS_MS; i++)
    keep_measuring(w, former, replica_is_emptied(replica_of(w, former)) ? LIMIT / 2 : MIB);
  assert_int_equal(replica_applied(replica_of(w, former)), replica_applied(replica_of(w, leader)));
  assert_int_equal(replica_missing_bytes(replica_of(w, former)), 0);
  world_free(w);
}

/* ---- The copies of a large write ---- */

static struct world *with_large_documents(void) {
  struct world *w = formed(1, 3);
  struct bytes path = {0}, body = {0};
  bytes_printf(&body, "{\"n\":0,\"text\":\"%0*d\"}", 50000, 0);
  for (int i = 0; i < 80; i++) {
    path.n = 0;
    bytes_printf(&path, COLLECTION "/%d", i);
    assert_answer(w, world_leader(w), "PUT", bytes_text(&path), bytes_text(&body), 201, NULL);
  }
  world_run(w, NEWS_MS);
  bytes_close(&path);
  bytes_close(&body);
  return w;
}

/* Patches `n` of those documents, so that the entry has 50 KB for each. */
static struct wire *send_large_write(struct world *w, int n) {
  struct bytes body = {0};
  for (int i = 0; i < n; i++)
    bytes_printf(&body, "%s{\"method\":\"patch\",\"path\":\"c/%d\",\"body\":{\"n\":%d}}",
                 i > 0 ? "," : "{\"operations\":[", i, n / 10);
  bytes_append_string(&body, "]}");
  struct wire *wire =
      send(w, world_leader(w), "POST /v1/transactions", "application/json", bytes_text(&body));
  bytes_close(&body);
  return wire;
}

static void assert_large_write(struct world *w, int n, const char *has) {
  struct wire *wire = send_large_write(w, n);
  WORLD_UNTIL(w, wire_has(wire, "\r\n\r\n"), LONG_MS);
  WORLD_CHECK(w, wire_has(wire, has));
  wire_close(w, wire);
}

TEST(a_follower_reads_a_large_write_only_when_its_copies_fit) {
  struct world *w = with_large_documents();
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  assert_answer(w, leader, "PUT", COLLECTION "/indexes/n", NULL, 201, NULL);
  keep_measuring(w, follower, LIMIT / 4);
  const uint64_t before = replica_applied(replica_of(w, follower));
  assert_large_write(w, 80, "HTTP/1.1 200");
  for (int i = 0; i < 5; i++) keep_measuring(w, follower, LIMIT / 4);
  assert_int_equal(replica_last_proposal(replica_of(w, follower)), before);
  assert_answer(w, follower, "GET", COLLECTION "/indexes/n?consistency=stale", NULL, 200, "memory_short");
  for (int i = 0; i < 5; i++) keep_measuring(w, follower, LIMIT / 2);
  assert_int_equal(replica_applied(replica_of(w, follower)), replica_applied(replica_of(w, leader)));
  world_free(w);
}

TEST(the_wait_for_a_write_ends_with_its_leader) {
  struct world *w = with_large_documents();
  const int former = world_leader(w), first = (former + 1) % 3, second = (former + 2) % 3;
  keep_measuring(w, first, LIMIT / 4);
  keep_measuring(w, second, LIMIT / 4);
  send_large_write(w, 80);
  WORLD_UNTIL(w, replica_lacks_memory(replica_of(w, first)) && replica_lacks_memory(replica_of(w, second)),
              LONG_MS);
  keep_measuring(w, first, LIMIT / 4);
  world_kill(w, former);
  for (int i = 0; i < LONG_MS / NEWS_MS; i++) keep_measuring(w, i % 2 == 0 ? first : second, LIMIT / 4);
  WORLD_CHECK(w, world_leader(w) >= 0);
  assert_answer(w, world_leader(w), "PUT", COLLECTION "/new", "{}", 201, NULL);
  world_free(w);
}

TEST(a_committed_write_comes_before_the_next_frame) {
  struct world *w = with_large_documents();
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  struct replica *replica = replica_of(w, follower);
  measure(w, follower, 4 * LIMIT, 13 * MIB + 2 * MIB); /* for one write's copies, and the last reserve */
  assert_large_write(w, 80, "HTTP/1.1 200");
  const uint64_t first = replica_applied(replica_of(w, leader));
  assert_large_write(w, 79, "HTTP/1.1 200");
  for (int i = 0; i < 5; i++) keep_measuring(w, follower, 5 * MIB);
  assert_int_equal(replica_applied(replica), first);
  assert_int_equal(replica_missing_bytes(replica), 0);
  world_free(w);
}

TEST(a_leader_counts_the_copies_of_pending_writes) {
  struct world *w = with_large_documents();
  const int leader = world_leader(w);
  struct replica *replica = replica_of(w, leader);
  measure(w, leader, 2 * LIMIT, 26 * MIB);
  for (int i = 0; i < 3; i++) assert_large_write(w, 80 - 10 * i, "HTTP/1.1 200");
  for (int i = 1; i < 3; i++) world_block(w, leader, (leader + i) % 3, false, true);
  send_large_write(w, 80);
  WORLD_UNTIL(w, replica_last_proposal(replica) > replica_applied(replica), LONG_MS);
  assert_true(node_wants_measurement(world_node(w, leader)));
  assert_false(replica_draw_copies(replica, 4 * MIB));
  assert_true(replica_draw_copies(replica, MIB));
  world_free(w);
}

TEST(a_majority_must_hold_the_copies) {
  enum { SMALL = 18 * MIB };
  struct world *w = with_large_documents();
  const int leader = world_leader(w), first = (leader + 1) % 3, second = (leader + 2) % 3;
  for (int i = 0; i < 3; i++) measure(w, i, 8 * LIMIT, 4 * LIMIT);
  for (int i = 1; i < 3; i++) world_cut(w, leader, (leader + i) % 3);
  name_limit(w, first, SMALL);
  name_limit(w, second, SMALL);
  assert_large_write(w, 80, "has too little memory for its copies");
  assert_large_write(w, 40, "HTTP/1.1 200");
  name_limit(w, second, LIMIT);
  assert_large_write(w, 80, "HTTP/1.1 200");
  world_free(w);
}

/* ---- The account ---- */

static void assert_account(struct world *w, int left_mib, int builds_mib, int indexes_mib) {
  measure(w, 0, LIMIT, (uint64_t)left_mib * MIB);
  const struct store *store = replica_store(replica_of(w, 0));
  assert_int_equal(store_account_left_bytes(store, MEMORY_FOR_BUILDS), builds_mib * MIB);
  assert_int_equal(store_account_left_bytes(store, MEMORY_FOR_INDEXES), indexes_mib * MIB);
  assert_int_equal(store_account_left_bytes(store, MEMORY_FOR_ENTRIES), left_mib * MIB - MIB / 2);
}

TEST(each_use_leaves_its_reserve) {
  struct world *w = formed(1, 1);
  assert_account(w, 20, 13, 18);
  assert_int_equal(node_view(world_node(w, 0))->unique_free_bytes, 17 * MIB);
  assert_int_equal(node_view(world_node(w, 0))->copies_free_bytes, 17 * MIB + 3 * MIB / 2);
  assert_account(w, 1, 0, 0);
  measure(w, 0, LIMIT, 5 * MIB / 2); /* indexes do not grow until replacements are accepted again */
  assert_int_equal(replica_memory_left(replica_of(w, 0), MEMORY_FOR_INDEXES), 0);
  assert_account(w, 3, 0, 1);
  assert_false(replica_announce_frame(replica_of(w, 0), MIB, 0));
  assert_account(w, 20, 10, 15); /* only committed entries come before a waiting frame */
  world_free(w);
}

TEST(the_best_follower_in_contact_sets_the_limit) {
  struct world *w = with_unique_index(3);
  const int leader = world_leader(w);
  struct node *node = world_node(w, leader);
  measure(w, leader, LIMIT, 28 * MIB);
  assert_int_equal(node_view(node)->copies_free_bytes, 25 * MIB + 3 * MIB / 2); /* no limits are known */
  for (int i = 1; i < 3; i++) measure(w, (leader + i) % 3, LIMIT, LIMIT);
  for (int i = 1; i < 3; i++) world_cut(w, leader, (leader + i) % 3);
  world_run(w, ELECTION_TIMEOUT_MS);
  for (int i = 1; i < 3; i++) {
    name_limit(w, (leader + i) % 3, LIMIT / 2);
    name_limit(w, (leader + 3 - i) % 3, LIMIT / 4);
    assert_int_equal(node_view(node)->unique_free_bytes, 29 * MIB / 2 - 4 * MIB);
    assert_int_equal(node_view(node)->copies_free_bytes, 29 * MIB / 2 - 4 * MIB + 3 * MIB / 4);
  }
  measure(w, leader, LIMIT, 8 * MIB);
  assert_int_equal(node_view(node)->unique_free_bytes, 5 * MIB);
  world_kill(w, (leader + 2) % 3);
  world_run(w, ELECTION_TIMEOUT_MS);
  measure(w, (leader + 1) % 3, LIMIT / 4, 0);
  world_run(w, NEWS_MS);
  assert_int_equal(node_view(node)->unique_free_bytes, 0);
  world_free(w);
}

/* A follower that still acknowledges entries gets only one empty entry, which tests that. */
static void shrink_beside_full_follower(uint64_t left_bytes, bool stops) {
  struct world *w = with_unique_index(3);
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  struct replica *replica = replica_of(w, leader);
  assert_transaction(w, 0, 10, 16, 200, NULL);
  assert_answer(w, leader, "DELETE", COLLECTION "?drop=true", NULL, 204, NULL);
  const uint64_t applied = replica_applied(replica);
  world_run(w, LONG_MS / 2);
  keep_measuring(w, follower, left_bytes);
  world_run(w, 4000);
  assert_int_equal(replica_applied(replica), applied);
  world_run(w, LONG_MS / 2);
  assert_int_equal(replica_applied(replica), applied + 1 + stops);
  assert_int_equal(replica_discarded_index(replica) > 0, stops);
  world_free(w);
}

TEST(the_log_is_discarded_only_for_a_follower_that_has_stopped) {
  shrink_beside_full_follower(3 * MIB / 2, false);
  shrink_beside_full_follower(0, true);
}

TEST(followers_are_assumed_to_use_as_much_as_their_leader) {
  struct world *w = with_large_documents();
  const int leader = world_leader(w), first = (leader + 1) % 3, second = (leader + 2) % 3;
  assert_answer(w, leader, "POST", "/v1/cluster/forget", NULL, 202, NULL); /* leaves no log to drop */
  world_run(w, ELECTION_TIMEOUT_MS);
  for (int i = 0; i < 3; i++) measure(w, i, LIMIT, 28 * MIB);
  for (int i = 1; i < 3; i++) world_cut(w, leader, (leader + i) % 3);
  world_run(w, ELECTION_TIMEOUT_MS);
  assert_int_equal(node_view(world_node(w, leader))->unique_free_bytes, 25 * MIB);
  keep_measuring(w, first, 5 * MIB);
  assert_null(node_view(world_node(w, leader))->memory_advice);
  assert_answer(w, first, "GET", "/v1/cluster", NULL, 200,
                "6 MiB more memory, or delete 99 % of the documents (4 MiB)");
  keep_measuring(w, second, 5 * MIB);
  assert_answer(w, leader, "POST", COLLECTION, "{}", 507,
                "5 MiB more memory, or delete 74 % of the documents (3 MiB)");
  keep_measuring(w, leader, 3 * MIB);
  assert_answer(w, leader, "POST", COLLECTION, "{}", 507,
                "9 MiB more memory; deleting documents may not free enough");
  world_free(w);
}
