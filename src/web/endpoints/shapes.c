#include "endpoints/shapes.h"

#include <xxhash.h>

#include "base/hash_table.h"
#include "endpoints/index_advice.h"
#include "query/shape.h"

/* ---- The uses of indexes ---- */

enum { NEW_COUNTERS_MAX = 128 }; /* after so many, the counters of dropped indexes are removed */

struct index_uses {
  size_t new_n; /* counters added since that was last done */
  struct hash_table counters;
};

struct index_counter {
  uint64_t hash; /* of the collection's and the index's name */
  uint64_t uses;
};

static void close_uses(void *all) {
  hash_table_close(&((struct index_uses *)all)->counters);
}

static const struct endpoint_state_type index_uses_type = {sizeof(struct index_uses), NULL, close_uses};

static uint64_t hash_index(struct slice collection, struct slice name) {
  return XXH3_64bits_withSeed(name.at, name.n, XXH3_64bits(collection.at, collection.n));
}

static void add_uses(struct index_uses *all, uint64_t hash, uint64_t uses) {
  struct index_counter *counter =
      hash_table_find_or_add(&all->counters, hash, HASH_LAYOUT(struct index_counter));
  if (counter->uses == 0) all->new_n++;
  counter->uses += uses;
}

uint64_t shape_index_uses(struct api *api, const struct store_index *index) {
  struct index_uses *all = api_endpoint_state(api, &index_uses_type);
  const struct index_counter *counter = hash_table_find(
      &all->counters, hash_index(index->collection, index->member), HASH_LAYOUT(struct index_counter));
  return counter != NULL ? counter->uses : 0;
}

/* A search is counted as an index with an empty name, which no other index can have. */
uint64_t shape_search_uses(struct api *api, struct slice collection) {
  return shape_index_uses(api, &(struct store_index){.collection = collection, .member = slice_of("")});
}

static void count_use(const struct exchange *x, struct slice collection, struct slice name) {
  struct index_uses *all = api_endpoint_state(x->api, &index_uses_type);
  if (all->new_n == NEW_COUNTERS_MAX) {
    struct index_uses declared = {0};
    struct store_index index;
    for (size_t i = 0; store_index_at(replica_store(x->replica), i, &index); i++)
      add_uses(&declared, hash_index(index.collection, index.member), shape_index_uses(x->api, &index));
    struct search_status search;
    for (size_t i = 0; store_search_at(replica_store(x->replica), i, &search); i++)
      add_uses(&declared, hash_index(search.collection, slice_of("")),
               shape_search_uses(x->api, search.collection));
    close_uses(all);
    *all = (struct index_uses){.counters = declared.counters};
  }
  add_uses(all, hash_index(collection, name), 1);
}

/* The plan's fallback counts too: it bounds the cost of the list, so the index must not be dropped. */
static void count_indexes(const struct exchange *x, const struct scan *scan) {
  const struct plan *plan = &scan->plan;
  const struct source *const sources[] = {plan->page, plan->count, plan->fallback};
  uint32_t used = 0;
  bool uses_words = false;
  for (size_t i = 0; i < sizeof sources / sizeof *sources; i++) {
    if (sources[i] == NULL) continue;
    used |= sources[i]->used_indexes;
    uses_words |= sources[i]->type == SOURCE_WORDS;
  }
  for (size_t i = 0; i < plan->intersection.parts_n; i++) used |= plan->intersection.parts[i]->used_indexes;
  for (size_t i = 0; i < plan->indexes_n; i++)
    if (used >> i & 1) count_use(x, scan->collection, plan->indexes[i].name);
  if (uses_words) count_use(x, scan->collection, slice_of("*"));
  if (scan->selection->query.has_match) count_use(x, scan->collection, slice_of(""));
}

/* ---- Lists ---- */

static void take_shape(struct api_call *call, struct slice collection, const struct selection *selection) {
  struct listed_shape *list = activity_change_list(call, collection);
  list->selection = selection;
  list->has_all_names = selection_describe(selection, list->query, sizeof list->query);
}

void shape_name_list(const struct exchange *x, const struct selection *selection) {
  take_shape(x->call, (struct slice){0}, selection);
}

static void count_scan(const struct exchange *x, struct scan *scan, bool waits) {
  enum { OWN_ROW_MIN = 1000 }; /* examined documents */
  struct usage *usage = &x->call->usage;
  if (scan->selection == NULL) return; /* the list was refused */
  if (scan->source != NULL && !scan->reported.has_plan) {
    scan->reported.has_plan = true;
    count_indexes(x, scan);
  }
  if (usage->list == NULL || (usage->list->selection != scan->selection &&
                              scan->examined > smaller_of(usage->list->examined, OWN_ROW_MIN)))
    take_shape(x->call, scan->collection, scan->selection);
  const uint64_t before = scan->reported.examined;
  scan->reported.examined = scan->examined;
  usage->examined += scan->examined - before;
  usage->keys_examined += scan->keys_examined - scan->reported.keys_examined;
  scan->reported.keys_examined = scan->keys_examined;
  usage->texts_examined += search_reader_texts(&scan->search) - scan->reported.texts_examined;
  scan->reported.texts_examined = search_reader_texts(&scan->search);

  struct listed_shape *list = usage->list;
  if (list->selection != scan->selection) return;
  list->examined = scan->examined;
  if (list->has_all_names) index_advice_follow(x, scan, waits);
}

void shape_count_scan(const struct exchange *x, struct scan *scan) {
  count_scan(x, scan, false);
}

bool shape_end_scan(const struct exchange *x, struct scan *scan, size_t *budget) {
  count_scan(x, scan, true);
  if (scan->advisor == NULL) return true;
  if (!advisor_step(scan->advisor, budget)) return false;
  count_scan(x, scan, true);
  return true;
}
