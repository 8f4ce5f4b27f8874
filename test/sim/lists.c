/* After all was healed: lists with a condition and an order, on each node, against a plain look at all
 * documents. An index may be ready, half built or not declared; the answer is the same. */
#include "workload.h"

#include "store/search.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { VALUES_MAX = 1000, READ_MS = 3000 };

/* Of all documents in the text that have a "v", in their order. */
static size_t values_in(const struct answer_seen *answer, uint64_t values[VALUES_MAX]) {
  static const char member[] = "\"v\":";
  size_t n = 0;
  for (const char *at = (const char *)answer->body.data; (at = strstr(at, member)) != NULL && n < VALUES_MAX;)
    values[n++] = strtoull(at += strlen(member), NULL, 10);
  return n;
}

static int compare_descending(const void *a, const void *b) {
  const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
  return (x < y) - (x > y);
}

static size_t ask_for_values(struct sim *s, int node, const char *query, uint64_t values[VALUES_MAX]) {
  char target[128];
  snprintf(target, sizeof target, "/v1/collections/c?limit=%d%s", VALUES_MAX, query);
  struct answer_seen answer = world_ask(s->world, node, "GET", target, NULL, READ_MS);
  if (answer.status != 200)
    world_fail(s->world, "%c answers GET %s with %d: %s", 'a' + node, target, answer.status,
               (const char *)answer.body.data);
  const size_t n = values_in(&answer, values);
  answer_close(&answer);
  return n;
}

static uint64_t revision_of(const struct sim *s, int node) {
  return store_revision(replica_store(node_replica(world_node(s->world, node))));
}

/* False: a write that was under way came between the two answers, so they tell nothing. */
static bool check_node(struct sim *s, int node) {
  uint64_t values[VALUES_MAX], found[VALUES_MAX];
  const uint64_t revision = revision_of(s, node);
  char query[64];
  size_t wanted_n = 0;
  const size_t n = ask_for_values(s, node, "", values);
  if (n == 0) return true;
  const uint64_t least = values[sim_dice(s, n)];
  qsort(values, n, sizeof *values, compare_descending);
  while (wanted_n < n && values[wanted_n] >= least) wanted_n++;
  snprintf(query, sizeof query, "&v:gte=%" PRIu64 "&sort=-v", least);
  const size_t found_n = ask_for_values(s, node, query, found);
  if (revision_of(s, node) != revision) return false;
  if (found_n != wanted_n || memcmp(found, values, wanted_n * sizeof *found) != 0)
    world_fail(s->world, "%c lists %zu documents with %s, where there are %zu, or in another order",
               'a' + node, found_n, query, wanted_n);
  return true;
}

bool lists_have_indexes(struct sim *s, int node) {
  const struct store *store = replica_store(node_replica(world_node(s->world, node)));
  struct store_index index;
  for (size_t i = 0; store_index_at(store, i, &index); i++)
    if (!index.is_ready || index.documents != store_count(store, index.collection)) return false;
  return store_index_work_is_done(store) && store_count_search_builds(store) == 0 &&
         store_count_searches_in_state(store, SEARCH_LACKS_MEMORY) == 0;
}

/* Where nothing else is to be done, indexes get ready, however few operations a node applies in a turn. So
 * do those that lacked memory before. */
void lists_check(struct sim *s) {
  enum { BUILT_MS = 1000 };
  for (int i = 0; i < s->plan.nodes; i++) {
    if (!world_is_running(s->world, i)) continue;
    while (!check_node(s, i)) continue;
    WORLD_UNTIL(s->world, lists_have_indexes(s, i), BUILT_MS);
  }
}
