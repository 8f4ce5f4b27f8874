#include "reads/shapes.h"

#include <xxhash.h>

#include "base/hash_table.h"
#include "query/shape.h"
#include "reads/index_advice.h"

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

void shape_count_index_use(const struct exchange *x, struct slice collection, struct slice name) {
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
static void count_indexes(const struct exchange *x, const struct scan_report *scan) {
  const struct plan_choice *choice = &scan->choice;
  const struct source *const sources[] = {choice->page, choice->count, choice->fallback};
  uint32_t used = choice->intersection != NULL ? choice->intersection->parts.used_indexes : 0;
  bool uses_words = false;
  for (size_t i = 0; i < sizeof sources / sizeof *sources; i++) {
    if (sources[i] == NULL) continue;
    used |= sources[i]->used_indexes;
    uses_words |= sources[i]->type == SOURCE_WORDS;
  }
  for (; used != 0; used &= used - 1)
    shape_count_index_use(x, scan->collection, scan->indexes[__builtin_ctz(used)].name);
  if (uses_words) shape_count_index_use(x, scan->collection, slice_of("*"));
  if (scan->selection->query.has_match) shape_count_index_use(x, scan->collection, slice_of(""));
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

void shape_count_scan(const struct exchange *x, struct scan *scan) {
  enum { OWN_ROW_MIN = 1000 }; /* examined documents */
  struct scan_report *report = &scan->report;
  struct usage *usage = &x->call->usage;
  if (report->selection == NULL) return; /* the list was refused */
  if (report->source != NULL && !report->accounted.has_plan) {
    report->accounted.has_plan = true;
    count_indexes(x, report);
  }
  if (usage->list == NULL || (usage->list->selection != report->selection &&
                              report->examined > smaller_of(usage->list->examined, OWN_ROW_MIN)))
    take_shape(x->call, report->collection, report->selection);
  const uint64_t before = report->accounted.examined;
  report->accounted.examined = report->examined;
  usage->examined += report->examined - before;
  usage->keys_examined += report->keys_examined - report->accounted.keys_examined;
  report->accounted.keys_examined = report->keys_examined;
  usage->texts_examined += report->texts_examined - report->accounted.texts_examined;
  report->accounted.texts_examined = report->texts_examined;

  struct listed_shape *list = usage->list;
  if (list->selection != report->selection) return;
  list->examined = report->examined;
  index_advice_follow(x, report);
}
