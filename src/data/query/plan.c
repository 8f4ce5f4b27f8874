#include "query/plan.h"

#include <stdlib.h>

#include "base/memory.h"

/* A cost of 1 is the cost of reading one document during a full scan of the collection. */
enum {
  INDEX_WEIGHT = 3, /* cost of reading one through an index: 1 to 2 in a range, and 3 on a walk in order */
  RANGE_WEIGHT = 4, /* cost of starting to read a range */
  CONTAINS_MAX = 4, /* number of `contains` filters that are considered for one index */
};

bool source_needs_no_sorting(const struct source *source, const struct query *query) {
  return query->keys_n == 0 && source->type != SOURCE_WORDS &&
         (source->type != SOURCE_INDEX || (source->ranges_n <= 1 && source->ordered == source->candidates));
}

static double cost_per_candidate(const struct source *source) {
  return source->type == SOURCE_INDEX || source->type == SOURCE_WORDS ? INDEX_WEIGHT : 1;
}

/* Returns the cost of reading a source's unordered candidates and the fraction `share` of the others. */
static double estimate_source_cost(const struct source *source, const struct query *query,
                                   const struct scan_goal *goal, double share) {
  const uint64_t kept = goal->first < source->candidates ? goal->first : source->candidates;
  const uint64_t passes = query->keys_n > 0 || goal->is_unordered || source_needs_no_sorting(source, query)
                              ? 1
                              : 1 + kept / PLAN_PASS_MAX;
  const double each_pass = cost_per_candidate(source) * (double)(source->candidates - source->ordered) +
                           RANGE_WEIGHT * (double)source->ranges_n;
  return (double)passes * each_pass + cost_per_candidate(source) * share * (double)source->ordered;
}

static struct source *append_source(struct plan *plan) {
  plan->sources = memory_realloc(plan->sources, (plan->sources_n + 1) * sizeof *plan->sources);
  return &plan->sources[plan->sources_n++];
}

static void add_use(struct plan *plan, struct index_use use) {
  plan->uses = memory_realloc(plan->uses, (plan->uses_n + 1) * sizeof use);
  plan->uses[plan->uses_n++] = use;
}

static bool begins_with_path(const struct field_index *index, const struct query *query, size_t path) {
  return json_path_equal(&index->fields[0], &query->paths.paths[path]);
}

/* Adds the uses that an index offers. It offers none unless its first field is filtered or sorted by. */
static void add_uses_of_index(struct plan *plan, const struct field_index *index) {
  const struct query *query = plan->query;
  bool helps = query->keys_n > 0 && begins_with_path(index, query, query->keys[0].path);
  for (size_t i = 0, contains_n = 0; i < query->conditions_n; i++) {
    const struct condition *c = &query->conditions[i];
    if (!begins_with_path(index, query, c->path)) continue;
    if (c->op != OPERATOR_CONTAINS)
      helps = true;
    else if (contains_n++ < CONTAINS_MAX)
      add_use(plan, (struct index_use){.index = index, .contains = c});
  }
  if (helps) add_use(plan, (struct index_use){.index = index});
}

/* Adds the indexes for each :or filter, or none at all if one of the filters has no index. */
static void add_uses_for_alternatives(struct plan *plan, size_t indexes_n) {
  const struct query *query = plan->query;
  const size_t before_all = plan->uses_n;
  for (const struct condition *c = query->others; c < query->others + query->others_n; c++) {
    const size_t before = plan->uses_n;
    if (!c->is_alternative) continue;
    for (size_t i = 0; i < indexes_n && c->rest.n == 0; i++)
      if (begins_with_path(&plan->indexes[i], query, c->path))
        add_use(plan, (struct index_use){&plan->indexes[i], c->op == OPERATOR_CONTAINS ? c : NULL, c});
    if (plan->uses_n > before) continue;
    plan->uses_n = before_all;
    return;
  }
}

void plan_open(struct plan *plan, const struct store_view *view, struct slice collection,
               const struct query *query, const struct scan_goal *goal, uint64_t listed, uint64_t with_words,
               size_t *budget) {
  *plan = (struct plan){.query = query, .goal = *goal, .with_words = UINT64_MAX};
  if (listed != UINT64_MAX) {
    *append_source(plan) = (struct source){
        .type = SOURCE_ID_LIST, .candidates = listed, .ordered = query->keys_n == 0 ? listed : 0};
    return;
  }
  const size_t n = store_view_field_indexes(view, collection, plan->indexes);
  source_open_collection(append_source(plan), view, collection, query, budget);
  for (size_t i = 0; i < n; i++) add_uses_of_index(plan, &plan->indexes[i]);
  add_uses_for_alternatives(plan, n);
  plan->with_words = with_words;
}

static struct source take_source(struct source *source) {
  const struct source taken = *source;
  *source = (struct source){0};
  return taken;
}

/* Keeps the result of a search. The source for alternatives joins the smallest source of each. */
static void keep_found_source(struct plan *plan) {
  const struct condition *alternative = plan->uses[plan->searched_n++].alternative;
  const bool is_last = plan->searched_n == plan->uses_n;
  if (alternative == NULL) {
    *append_source(plan) = take_source(&plan->found);
    return;
  }
  if (plan->smallest.type != SOURCE_INDEX || plan->found.candidates < plan->smallest.candidates) {
    source_close(&plan->smallest);
    plan->smallest = take_source(&plan->found);
  }
  source_close(&plan->found);
  if (!is_last && plan->uses[plan->searched_n].alternative == alternative) return;
  plan->joined.type = SOURCE_INDEX;
  source_join(&plan->joined, &plan->smallest);
  if (is_last) *append_source(plan) = take_source(&plan->joined);
}

static void choose_sources(struct plan *plan) {
  const struct query *query = plan->query;
  const struct scan_goal *goal = &plan->goal;
  uint64_t matches = UINT64_MAX; /* at most */
  for (size_t i = 0; i < plan->sources_n; i++)
    if (plan->sources[i].candidates < matches) matches = plan->sources[i].candidates;
  const double share = goal->first < matches ? (double)goal->first / (double)matches : 1;

  double page_cost = 0, whole_cost = 0, count_cost = 0;
  for (size_t i = 0; i < plan->sources_n; i++) {
    const struct source *source = &plan->sources[i];
    const double page = estimate_source_cost(source, query, goal, share),
                 whole = estimate_source_cost(source, query, goal, 1),
                 count = cost_per_candidate(source) * (double)(source->candidates - source->sure);
    if (i == 0 || page < page_cost) {
      plan->page = source;
      page_cost = page;
    }
    if (i == 0 || whole < whole_cost) {
      plan->fallback = source;
      whole_cost = whole;
    }
    if (goal->counts && (i == 0 || count < count_cost)) {
      plan->count = source;
      count_cost = count;
    }
  }
  if (goal->counts && whole_cost < count_cost + page_cost) {
    plan->page = plan->count = plan->fallback;
    plan->counts_with_page = true;
  }
  plan->patience = (uint64_t)(whole_cost / cost_per_candidate(plan->page));
  /* Drop the fallback if, at the point of switching, finishing the first choice would cost no more. */
  if (plan->page == plan->fallback || goal->is_unordered ||
      estimate_source_cost(plan->page, query, goal, 1) <= 2 * whole_cost)
    plan->fallback = NULL;
}

bool plan_step(struct plan *plan, size_t *budget) {
  while (plan->searched_n < plan->uses_n) {
    if (plan->search == NULL)
      plan->search = index_search_new(&plan->found, &plan->uses[plan->searched_n], plan->query);
    if (!index_search_step(plan->search, budget)) return false;
    index_search_free(plan->search);
    plan->search = NULL;
    keep_found_source(plan);
  }
  if (plan->with_words != UINT64_MAX)
    *append_source(plan) =
        (struct source){.type = SOURCE_WORDS, .index = slice_of("*"), .candidates = plan->with_words};
  choose_sources(plan);
  return true;
}

size_t plan_memory_bytes(const struct plan *plan) {
  size_t bytes = source_memory_bytes(&plan->found) + source_memory_bytes(&plan->smallest) +
                 source_memory_bytes(&plan->joined) + plan->uses_n * sizeof *plan->uses;
  for (size_t i = 0; i < plan->sources_n; i++) bytes += source_memory_bytes(&plan->sources[i]);
  return bytes;
}

void plan_close(struct plan *plan) {
  index_search_free(plan->search);
  source_close(&plan->found);
  source_close(&plan->smallest);
  source_close(&plan->joined);
  free(plan->uses);
  for (size_t i = 0; i < plan->sources_n; i++) source_close(&plan->sources[i]);
  free(plan->sources);
  *plan = (struct plan){0};
}
