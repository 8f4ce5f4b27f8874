/* Goal: /readyz?indexes=true, the health report and a hand-over know whether a node has its indexes, and none
 * waits for an index that is short of memory. Method: whole nodes with tiny turns, so that a build lasts. */
#include "node/internal.h"
#include "node_impostor.h"
#include "world_core.h"

#include "base/protocol.h"

#include <stdio.h>

#include "unit.h"

#define WITH_INDEXES "/readyz?indexes=true"

enum { DOCUMENTS = 200, FORM_MS = 3000, BUILD_MS = 60000 };

static bool has_indexes(struct world *w, int node) {
  return world_status(w, node, "GET", WITH_INDEXES, NULL) == 200;
}

static bool warns(struct world *w, int node) {
  struct answer_seen answer = world_ask(w, node, "GET", "/v1/cluster", NULL, 300);
  const bool has_finding =
      strstr((const char *)answer.body.data, "\"indexes_building\",\"severity\":\"warning\"") != NULL;
  answer_close(&answer);
  return has_finding;
}

/* Each document takes the eight indexes many turns. */
static struct world *indexed(struct world_options options) {
  options.nodes = 3;
  options.durable = true;
  options.operations_per_turn = 1;
  struct world *w = world_new_formed(&options);
  struct bytes body = {0};
  char target[64];
  bytes_append_string(&body, "{\"a\":[0");
  for (int i = 1; i < 30; i++) bytes_printf(&body, ",\"%0100d\"", i);
  bytes_append_string(&body, "]}");
  for (int i = 0; i < DOCUMENTS; i++) {
    snprintf(target, sizeof target, "/v1/collections/c/%d", i);
    assert_answer(w, world_leader(w), "PUT", target, bytes_text(&body), 201, NULL);
  }
  for (int i = 0; i < 8; i++) {
    snprintf(target, sizeof target, "/v1/collections/c/indexes/a,b%d", i);
    assert_answer(w, world_leader(w), "PUT", target, NULL, 201, NULL);
  }
  for (int node = 0; node < 3; node++) WORLD_UNTIL(w, has_indexes(w, node), BUILD_MS);
  bytes_close(&body);
  return w;
}

static void restart_until_ready(struct world *w, int node) {
  world_kill(w, node);
  world_start(w, node);
  WORLD_UNTIL(w, world_http_is_open(w, node), FORM_MS);
  WORLD_UNTIL(w, world_status(w, node, "GET", "/readyz", NULL) == 200, FORM_MS);
}

TEST(a_restarted_node_says_when_it_has_its_indexes) {
  struct world *w = indexed((struct world_options){.seed = 1});
  const int node = (world_leader(w) + 1) % 3;
  restart_until_ready(w, node);
  assert_answer(w, node, "GET", WITH_INDEXES, NULL, 503, "building indexes");
  assert_answer(w, node, "GET", WITH_INDEXES "&consistency=stale", NULL, 503, "building indexes");
  assert_answer(w, node, "GET", "/readyz?indexes=false", NULL, 200, NULL);
  assert_true(warns(w, node));
  assert_true(warns(w, world_leader(w)));
  assert_answer(w, world_leader(w), "GET", "/v1/cluster", NULL, 200,
                "wait until 1 of them has built indexes");
  WORLD_UNTIL(w, has_indexes(w, node) && !warns(w, world_leader(w)), BUILD_MS);
  assert_answer(w, world_leader(w), "GET", "/v1/cluster", NULL, 200, "; 1 may fail");
  assert_false(warns(w, node));
  assert_answer(w, node, "GET", "/v1/collections/c/indexes/a,b7", NULL, 200, "\"state\":\"ready\"");
  world_free(w);
}

TEST(nothing_waits_for_an_index_that_is_short_of_memory) {
  struct world *w = indexed((struct world_options){.seed = 2});
  const int node = (world_leader(w) + 1) % 3;
  restart_until_ready(w, node);
  assert_false(has_indexes(w, node));
  /* The builds after a restart may take all but three 32nds of the memory. */
  process_step(w, node,
               (struct node_event){.type = NODE_MEMORY, .max_bytes = 1 << 30, .left_bytes = 90 << 20});
  process_poke(w, node);
  assert_true(has_indexes(w, node));
  assert_false(warns(w, node));
  assert_answer(w, node, "GET", "/v1/collections/c/indexes/a,b7", NULL, 200, "\"state\":\"memory_short\"");
  world_free(w);
}

/* Each follower is the building one once, so the order of the members does not decide. */
TEST(a_handover_prefers_a_node_that_has_its_indexes) {
  for (int offset = 1; offset <= 2; offset++) {
    struct world *w = indexed((struct world_options){.seed = 3});
    const int leader = world_leader(w), building = (leader + offset) % 3;
    restart_until_ready(w, building);
    assert_answer(w, leader, "POST", "/v1/cluster/leader", NULL, 200, NULL);
    assert_false(has_indexes(w, building));
    assert_int_equal(world_leader(w), (leader + 3 - offset) % 3);
    world_free(w);
  }
}
