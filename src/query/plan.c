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

/* Adds the sources that an index offers. It offers none unless its first field is filtered or sorted by. */
static void add_index_sources(struct plan *plan, const struct field_index *index, const struct query *query) {
  bool helps =
      query->keys_n > 0 && json_path_equal(&index->fields[0], &query->paths.paths[query->keys[0].path]);
  for (size_t i = 0, contains_n = 0; i < query->conditions_n; i++) {
    const struct condition *c = &query->conditions[i];
    if (!json_path_equal(&index->fields[0], &query->paths.paths[c->path])) continue;
    if (c->op != OPERATOR_CONTAINS)
      helps = true;
    else if (contains_n++ < CONTAINS_MAX)
      source_open_index(append_source(plan), index, query, c);
  }
  if (helps) source_open_index(append_source(plan), index, query, NULL);
}

void plan_open(struct plan *plan, const struct store_view *view, struct slice collection,
               const struct query *query, const struct scan_goal *goal, uint64_t listed,
               uint64_t with_words) {
  *plan = (struct plan){0};
  if (listed != UINT64_MAX) {
    *append_source(plan) = (struct source){
        .type = SOURCE_ID_LIST, .candidates = listed, .ordered = query->keys_n == 0 ? listed : 0};
  } else {
    struct field_index indexes[STORE_INDEXES_OF_ONE_MAX];
    const size_t n = store_view_field_indexes(view, collection, indexes);
    source_open_collection(append_source(plan), view, collection, query);
    for (size_t i = 0; i < n; i++) add_index_sources(plan, &indexes[i], query);
    struct source joined;
    if (query->has_alternatives && source_open_alternatives(&joined, indexes, n, query))
      *append_source(plan) = joined;
    if (with_words != UINT64_MAX)
      *append_source(plan) =
          (struct source){.type = SOURCE_WORDS, .index = slice_of("*"), .candidates = with_words};
  }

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

void plan_close(struct plan *plan) {
  for (size_t i = 0; i < plan->sources_n; i++) source_close(&plan->sources[i]);
  free(plan->sources);
  *plan = (struct plan){0};
}
