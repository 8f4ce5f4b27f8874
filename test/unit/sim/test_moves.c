/* Goal: the records that the simulator moves after each turn do not keep a node busy for ever.
 * Method: a node with tiny turns, whose search indexes fewer documents in a turn than are moved after it. */
#include "store/search.h"
#include "world_core.h"

#include <stdio.h>

#include "unit.h"

enum { DOCUMENTS = 60, LIMIT_MS = 100 };

TEST(a_search_catches_up_although_records_move) {
  struct world *w = world_new_formed(
      &(struct world_options){.seed = 1, .nodes = 1, .operations_per_turn = 1, .moves_records = true});
  const struct store *store = replica_store(node_replica(world_node(w, 0)));
  const struct slice collection = slice_of("c");
  for (int i = 0; i < DOCUMENTS; i++) {
    char target[64];
    snprintf(target, sizeof target, "/v1/collections/c/%d", i);
    assert_int_equal(world_status(w, 0, "PUT", target, "{}"), 201);
  }
  const struct command declare = {
      .type = COMMAND_DECLARE_SEARCH, .collection = collection, .body = slice_of("{\"fields\":{\"t\":1}}")};
  assert_true(world_propose(w, 0, &declare));
  WORLD_UNTIL(w, store_search_status(store, collection).state == SEARCH_READY, LIMIT_MS);
  WORLD_UNTIL(w, !store_has_search_work(store), LIMIT_MS);
  world_free(w);
}
