/* Goal: a node logs once that an index or a search lacks memory, and once that it is back; and writes wait
 * for a search that they outrun. Method: whole nodes, and the event that tells them their free memory. */
#include "node/internal.h"
#include "world_core.h"

#include "store/search.h"

#include <stdio.h>

#include "node_impostor.h"
#include "unit.h"

#define COLLECTION "/v1/collections/c"

enum { MIB = 1024 * 1024, MAX_BYTES = 32 * MIB, NEWS_MS = 200, LONG_MS = 60000 };

static void set_left(struct world *w, int node, uint64_t bytes) {
  process_step(w, node,
               (struct node_event){.type = NODE_MEMORY, .max_bytes = MAX_BYTES, .left_bytes = bytes});
  process_poke(w, node);
  world_run(w, NEWS_MS);
}

static size_t count_lines(struct world *w, int node, const char *text) {
  size_t n = 0;
  for (const char *at = bytes_text(&w->processes[node].log); (at = strstr(at, text)) != NULL; at++) n++;
  return n;
}

TEST(a_shortage_and_its_end_are_logged_once) {
  struct world *w = world_new_formed(&(struct world_options){.seed = 1, .nodes = 3, .durable = true});
  const int leader = world_leader(w), follower = (leader + 1) % 3;
  assert_answer(w, leader, "PUT", COLLECTION "/x", "{\"n\":1}", 201, NULL);
  set_left(w, follower, 5 * (uint64_t)MIB);
  assert_answer(w, leader, "PUT", COLLECTION "/indexes/n", NULL, 201, NULL);
  assert_answer(w, leader, "PUT", COLLECTION "/search/current", "{\"fields\":{\"t\":1}}", 201, NULL);
  for (int i = 0; i < 3; i++) set_left(w, follower, 5 * (uint64_t)MIB);
  assert_int_equal(count_lines(w, follower, "has enough memory again"), 0);
  for (int i = 0; i < 3; i++) set_left(w, follower, 20 * (uint64_t)MIB);
  assert_int_equal(count_lines(w, follower, "the index n of the collection c lacks memory"), 1);
  assert_int_equal(count_lines(w, follower, "the search of the collection c lacks memory"), 1);
  assert_int_equal(count_lines(w, follower, "of the collection c has enough memory again"), 2);
  world_free(w);
}

TEST(writes_do_not_outrun_a_search_beyond_its_allowance) {
  enum { DOCUMENTS = 150, BYTES = 20 * 1000, QUEUED_MAX = 82 };
  struct world *w =
      world_new_formed(&(struct world_options){.seed = 2, .nodes = 1, .operations_per_turn = 16});
  struct bytes body = {0};
  bytes_append_string(&body, "{\"t\":\"");
  while (body.n < BYTES) bytes_append_string(&body, "a b c d ");
  bytes_append_string(&body, "\"}");
  assert_answer(w, 0, "PUT", COLLECTION "/search/current", "{\"fields\":{\"t\":1}}", 201, NULL);
  set_left(w, 0, 10 * (uint64_t)MIB);
  for (uint64_t i = 1; i <= DOCUMENTS; i++) {
    struct answer_seen answer = world_ask(w, 0, "POST", COLLECTION, bytes_text(&body), LONG_MS);
    assert_int_equal(answer.status, 201);
    answer_close(&answer);
    const struct store *store = replica_store(node_replica(world_node(w, 0)));
    assert_in_range(i - store_search_status(store, slice_of("c")).documents, 0, QUEUED_MAX);
  }
  bytes_close(&body);
  world_free(w);
}
