#include "query/plan.h"

#include <math.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/memory.h"
#include "query/element_filter.h"
#include "query/reader.h"

/* A cost of 1 is the cost of reading one document during a full scan of the collection. */
enum {
  INDEX_WEIGHT = 3,    /* cost of reading one through an index: 1 to 2 in a range, and 3 on a walk in order */
  RANGE_WEIGHT = 4,    /* cost of starting to read a range */
  ON_ELEMENTS_MAX = 4, /* number of conditions on elements that are considered for one index */
  ENTRIES_PER_COST = 4, /* so many entries are counted at a cost of 1, if their documents are not read */
};

bool source_needs_no_sorting(const struct source *source, const struct query *query) {
  const bool is_of_collection = source->type == SOURCE_COLLECTION || source->type == SOURCE_ID_RANGES;
  return query->keys_n == 0 && source->type != SOURCE_WORDS && source->type != SOURCE_SEARCH &&
         (is_of_collection || (source->ranges_n <= 1 && source->ordered == source->candidates));
}

static double cost_per_candidate(const struct source *source) {
  return source->type == SOURCE_INDEX || source->type == SOURCE_WORDS ? INDEX_WEIGHT : 1;
}

/* Returns the cost of counting the matches. */
static double estimate_count_cost(const struct source *source) {
  if (source->repeatable > PLAN_REPEATABLE_MAX) return INFINITY;
  const uint64_t read = source->candidates - source->sure - source->sure_repeatable;
  return cost_per_candidate(source) * (double)read + (double)source->sure_repeatable / ENTRIES_PER_COST;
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
  /* However small the share, the scan reads the first document of each range. */
  const double least = (double)smaller_of(source->ranges_n, source->ordered),
               expected = share * (double)source->ordered;
  if (source->repeatable > PLAN_REPEATABLE_MAX &&
      (double)(source->candidates - source->ordered) + expected > PLAN_REPEATABLE_MAX)
    return INFINITY;
  /* Entries that tie are all read, unless they are in order too. Their number is unknown. */
  const bool reads_ties =
      share < 1 && source->ordered > 0 && !source->ranges[source->ranges_n - 1].decides_order;
  return (double)passes * each_pass + (reads_ties ? RANGE_WEIGHT : 0) +
         cost_per_candidate(source) * (expected > least ? expected : least);
}

static struct source *append_source(struct plan *plan) {
  return ARRAY_APPEND(plan->sources, plan->sources_n, plan->sources_capacity);
}

/* ---- Listing the tasks ---- */

static void add_task(struct plan *plan, struct plan_task task) {
  *ARRAY_APPEND(plan->tasks, plan->tasks_n, plan->tasks_capacity) = task;
}

static void drop_tasks_from(struct plan *plan, size_t first) {
  while (plan->tasks_n > first) lookup_close(&plan->tasks[--plan->tasks_n].lookup);
}

static bool narrows_field(const struct index_use *use, const struct condition *c, size_t field) {
  return condition_is_on_value(c) && json_path_equal(&c->field, &use->index->fields[field]) &&
         (use->is_caseless ? caseless_ranges_of_condition(c) : ranges_of_condition(c)) > 0;
}

/* An index offers nothing unless its first field is filtered or sorted by. For an alternative, the filters
 * around it may have that field, if the alternative has a later one. */
static bool index_helps(const struct query *query, const struct index_use *use) {
  const struct filter *filter = use->filter;
  bool has_first = false, has_own = false;
  if (filter == query->filter && query->keys_n > 0 && query->is_caseless == use->is_caseless &&
      json_path_equal(&use->index->fields[0], &query->paths.paths[query->keys[0].path]))
    return true;
  for (const struct condition *c = filter != NULL ? filter->conditions : NULL; c != NULL;
       c = condition_next_required(c)) {
    has_first = has_first || narrows_field(use, c, 0);
    for (size_t i = 0; i < use->index->fields_n && c->within == filter; i++)
      has_own = has_own || narrows_field(use, c, i);
    if (!has_own && c->next == NULL) break;
  }
  return has_first && has_own;
}

/* Adds a search for each tree of the index that may help. */
static void add_index_tasks(struct plan *plan, const struct filter *filter, const struct field_index *index) {
  const size_t array = field_of_elements(index->fields, index->fields_n);
  struct plan_task task = {TASK_SEARCH_INDEX,
                           .use = {index, .filter = filter, .has_text_ids = plan->has_text_ids}};
  bool ignores_case = plan->query->is_caseless;
  size_t on_elements_n = 0;
  for (const struct condition *c = filter != NULL ? filter->conditions : NULL; c != NULL; c = c->next) {
    ignores_case = ignores_case || c->op == OPERATOR_EQ_CASELESS || c->op == OPERATOR_STARTS_WITH;
    task.use.on_elements = c;
    task.use.element_field = c->op == OPERATOR_CONTAINS ? 0 : array;
    if (elements_serve_condition(&index->fields[task.use.element_field], c) &&
        on_elements_n++ < ON_ELEMENTS_MAX)
      add_task(plan, task);
  }
  task.use.on_elements = NULL;
  if (index_helps(plan->query, &task.use)) add_task(plan, task);
  task.use.is_caseless = true;
  if (index->caseless != NULL && ignores_case && index_helps(plan->query, &task.use)) add_task(plan, task);
}

static bool has_impossible_condition(const struct filter *filter) {
  for (const struct condition *c = filter->conditions; c != NULL; c = c->next)
    if (condition_is_empty(c) && !c->is_negated) return true;
  return false;
}

/* Adds the lookup of a filter that names its documents. Returns true if no other source is worth a search. */
static bool add_lookup_task(struct plan *plan, const struct store *store, const struct filter *filter,
                            size_t *budget) {
  struct plan_task task = {TASK_LOOK_UP, .use.filter = filter};
  const struct condition *ids = filter_ids(filter);
  if (filter == NULL) return false;
  if (!has_impossible_condition(filter)) {
    if (ids != NULL)
      lookup_open_ids(&task.lookup, ids, plan->view, store, plan->collection, budget);
    else if (!lookup_caseless(&task.lookup, filter, plan->view, store, plan->collection, budget))
      return false;
  }
  add_task(plan, task);
  return true;
}

static void add_search_tasks(struct plan *, const struct store *, const struct filter *, size_t *budget);

/* Adds the tasks of each alternative, or none at all if one of the alternatives has no source. */
static void add_choice_tasks(struct plan *plan, const struct store *store, const struct condition *choice,
                             size_t *budget) {
  const size_t before_all = plan->tasks_n;
  for (const struct filter *filter = choice->filters; filter != NULL; filter = filter->next) {
    const size_t before = plan->tasks_n;
    if (!add_lookup_task(plan, store, filter, budget)) {
      const struct condition *c = filter->conditions;
      while (c != NULL && !condition_narrows_ids(c)) c = c->next;
      if (c != NULL) add_task(plan, (struct plan_task){TASK_SEARCH_IDS, .use.filter = filter});
      add_search_tasks(plan, store, filter, budget);
    }
    if (plan->tasks_n == before) {
      drop_tasks_from(plan, before_all);
      return;
    }
    add_task(plan, (struct plan_task){TASK_JOIN, .use.filter = filter});
  }
}

static void add_search_tasks(struct plan *plan, const struct store *store, const struct filter *filter,
                             size_t *budget) {
  for (size_t i = 0; i < plan->indexes_n; i++) add_index_tasks(plan, filter, &plan->indexes[i]);
  for (const struct condition *c = filter != NULL ? filter->conditions : NULL; c != NULL; c = c->next)
    if (c->op == OPERATOR_OR) add_choice_tasks(plan, store, c, budget);
}

void plan_open(struct plan *plan, const struct store_view *view, const struct store *store,
               struct slice collection, const struct query *query, const struct scan_goal *goal,
               uint64_t with_words, size_t *budget) {
  *plan = (struct plan){
      .query = query, .view = view, .collection = collection, .goal = *goal, .with_words = UINT64_MAX};
  if (add_lookup_task(plan, store, query->filter, budget)) return;
  plan->with_words = with_words;
  plan->has_text_ids = store_view_has_text_ids(view, collection);
  plan->indexes_n = store_view_field_indexes(view, collection, plan->indexes);
  if (query->alternatives_n > 0) {
    plan->smallest_n = query->alternatives_n + 1;
    plan->smallest = memory_zalloc(plan->smallest_n * sizeof *plan->smallest);
  }
  source_open_collection(append_source(plan), view, collection, query, query->filter, budget);
  add_search_tasks(plan, store, query->filter, budget);
}

/* ---- Finding the sources ---- */

static struct source take_source(struct source *source) {
  const struct source taken = *source;
  *source = (struct source){0};
  return taken;
}

/* Keeps plan->found as a source of the query, or as the smallest one of an alternative. */
static void keep_found_source(struct plan *plan, const struct filter *filter) {
  if (filter == plan->query->filter) {
    *append_source(plan) = take_source(&plan->found);
    return;
  }
  struct source *smallest = &plan->smallest[filter->number];
  const bool is_first = smallest->type == SOURCE_COLLECTION;
  if (is_first || plan->found.candidates < smallest->candidates) {
    source_close(smallest);
    *smallest = take_source(&plan->found);
  }
  source_close(&plan->found);
}

static void join_alternative(struct plan *plan, const struct filter *filter, size_t *budget) {
  enum { RANGE_UNITS = 4 };
  struct source *joined = &plan->smallest[filter->choice->filters->number];
  struct source *own = &plan->smallest[filter->number];
  budget_spend(budget, 1 + RANGE_UNITS * own->ranges_n);
  if (own != joined) source_join(joined, own);
  joined->type = SOURCE_INDEX;
  if (filter->next != NULL) return;
  plan->found = take_source(joined);
  keep_found_source(plan, filter->choice->within);
}

/* Returns false if the budget ran out. */
static bool run_task(struct plan *plan, struct plan_task *task, size_t *budget) {
  const struct filter *filter = task->use.filter;
  switch (task->type) {
  case TASK_SEARCH_INDEX:
    if (plan->search == NULL) plan->search = index_search_new(&plan->found, &task->use, plan->query);
    if (!index_search_step(plan->search, budget)) return false;
    index_search_free(plan->search);
    plan->search = NULL;
    plan->found.used_indexes = 1U << (task->use.index - plan->indexes);
    break;
  case TASK_SEARCH_IDS:
    source_open_collection(&plan->found, plan->view, plan->collection, plan->query, filter, budget);
    break;
  case TASK_LOOK_UP:
    if (!lookup_step(&task->lookup, plan->view, plan->collection, budget)) return false;
    source_open_lookup(&plan->found, &task->lookup, plan->query, filter);
    break;
  case TASK_JOIN:
    join_alternative(plan, filter, budget);
    return true;
  }
  keep_found_source(plan, filter);
  return true;
}

/* ---- Choosing among them ---- */

/* Returns how many matches of the goal's offset the source can pass by their ranks. */
static uint64_t count_skippable(const struct plan *plan, const struct source *source, size_t *budget) {
  if (plan->goal.offset == 0 || source->ranges_n != 1 || source->sure == 0 || source->ordered == 0) return 0;
  struct range_reader reader = {0};
  reader_open_ordered(&reader, plan->view, plan->collection, source->ranges, plan->query, NULL);
  const uint64_t n = reader_skip(&reader, plan->goal.offset);
  budget_spend(budget, (1 + reader.searches) * TREE_SEARCH_UNITS);
  return n;
}

static void choose_sources(struct plan *plan, size_t *budget) {
  const struct query *query = plan->query;
  const struct scan_goal *goal = &plan->goal;
  uint64_t matches = UINT64_MAX; /* at most */
  for (size_t i = 0; i < plan->sources_n; i++)
    if (plan->sources[i].candidates < matches) matches = plan->sources[i].candidates;
  const double share = goal->first < matches ? (double)goal->first / (double)matches : 1;

  double page_cost = 0, whole_cost = 0, count_cost = 0;
  for (size_t i = 0; i < plan->sources_n; i++) {
    const struct source *source = &plan->sources[i];
    const uint64_t skipped = count_skippable(plan, source, budget);
    const double page = estimate_source_cost(source, query, goal, share) -
                        cost_per_candidate(source) * (double)skipped,
                 whole = estimate_source_cost(source, query, goal, 1), count = estimate_count_cost(source);
    if (i == 0 || page < page_cost) {
      plan->page = source;
      plan->skipped = skipped;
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
    plan->skipped = 0;
  }
  plan->patience = (uint64_t)(whole_cost / cost_per_candidate(plan->page));
  /* Drop the fallback if, at the point of switching, finishing the first choice would cost no more. */
  if (plan->page == plan->fallback || goal->is_unordered || plan->skipped > 0 ||
      estimate_source_cost(plan->page, query, goal, 1) <= 2 * whole_cost)
    plan->fallback = NULL;
}

/* Only the search knows its matches, so it is the source of everything. See query/search_reader.h. */
static void choose_search(struct plan *plan) {
  enum { NARROWING_MAX = 128 * 1024 }; /* bounds the memory for its documents */
  struct source *search = append_source(plan);
  *search = (struct source){.type = SOURCE_SEARCH};
  uint64_t least = smaller_of(NARROWING_MAX, store_view_count(plan->view, plan->collection));
  for (const struct source *source = plan->sources; source < search; source++) {
    if (source->candidates >= least) continue;
    least = source->candidates;
    plan->narrowing = source;
    search->index = source->index;
    search->used_indexes = source->used_indexes;
  }
  plan->page = search;
  plan->counts_with_page = plan->goal.counts;
  if (plan->goal.counts) plan->count = search;
}

bool plan_step(struct plan *plan, size_t *budget) {
  for (; plan->done_n < plan->tasks_n; plan->done_n++)
    if (*budget == 0 || !run_task(plan, &plan->tasks[plan->done_n], budget)) return false;
  if (plan->query->has_match) {
    choose_search(plan);
    return true;
  }
  if (plan->with_words != UINT64_MAX)
    *append_source(plan) =
        (struct source){.type = SOURCE_WORDS, .index = slice_of("*"), .candidates = plan->with_words};
  choose_sources(plan, budget);
  return true;
}

size_t plan_memory_bytes(const struct plan *plan) {
  size_t bytes = source_memory_bytes(&plan->found) + plan->tasks_capacity * sizeof *plan->tasks;
  for (size_t i = 0; i < plan->tasks_n; i++) bytes += plan->tasks[i].lookup.n * sizeof(struct store_record *);
  for (size_t i = 0; i < plan->smallest_n; i++) bytes += source_memory_bytes(&plan->smallest[i]);
  for (size_t i = 0; i < plan->sources_n; i++) bytes += source_memory_bytes(&plan->sources[i]);
  return bytes;
}

void plan_close(struct plan *plan) {
  index_search_free(plan->search);
  source_close(&plan->found);
  for (size_t i = 0; i < plan->smallest_n; i++) source_close(&plan->smallest[i]);
  free(plan->smallest);
  drop_tasks_from(plan, 0);
  free(plan->tasks);
  for (size_t i = 0; i < plan->sources_n; i++) source_close(&plan->sources[i]);
  free(plan->sources);
  *plan = (struct plan){0};
}
