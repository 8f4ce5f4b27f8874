#include "query/plan.h"

#include <assert.h>
#include <math.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/memory.h"
#include "query/element_filter.h"
#include "query/key_filter.h"
#include "query/offset_search.h"

enum { ON_ELEMENTS_MAX = 4 }; /* number of conditions on elements that are considered for one index */

bool source_needs_no_sorting(const struct source *source, const struct query *query) {
  const bool is_of_collection = source->type == SOURCE_COLLECTION || source->type == SOURCE_ID_RANGES;
  return query->keys_n == 0 && source->type != SOURCE_WORDS && source->type != SOURCE_SEARCH &&
         (is_of_collection || (source->ranges_n <= 1 && source->ordered == source->candidates));
}

static double lesser(double a, double b) {
  return a < b ? a : b;
}

static double cost_per_failure(const struct source *source) {
  return source->tests_keys || source->type != SOURCE_INDEX ? COST_KEY : COST_MARK;
}

uint32_t cost_per_document(const struct source *source) {
  if (source->intersection != NULL) return COST_MEMBER;
  return source->type == SOURCE_INDEX || source->type == SOURCE_WORDS ? COST_DOCUMENT : COST_SCANNED;
}

double cost_of_entries(const struct source *source, uint64_t n) {
  return (double)n * (source->tests_keys ? COST_KEY : COST_MARK) + (double)source->ranges_n * COST_RANGE;
}

static double cost_per_candidate(const struct source *source) {
  return source->failed_share * cost_per_failure(source) +
         (1 - source->failed_share) * cost_per_document(source);
}

static double estimate_count_cost(const struct source *source) {
  if (source->repeatable > PLAN_REPEATABLE_MAX) return INFINITY;
  const uint64_t read = source->candidates - source->sure - source->sure_repeatable;
  return cost_per_candidate(source) * (double)read + (double)source->sure_repeatable * COST_ENTRY;
}

double estimate_source_cost(const struct source *source, const struct query *query,
                            const struct scan_goal *goal, double share) {
  /* A list in id order, or a long one, reads a source in another order once for every PLAN_PASS_MAX matches.
   */
  const uint64_t kept = goal->first < source->candidates ? goal->first : source->candidates;
  const bool is_sorted_at_once = query->keys_n > 0 && !goal->is_long;
  const uint64_t passes = is_sorted_at_once || goal->is_unordered || source_needs_no_sorting(source, query)
                              ? 1
                              : 1 + kept / PLAN_PASS_MAX;
  const double each_pass = cost_per_candidate(source) * (double)(source->candidates - source->ordered) +
                           COST_RANGE * (double)source->ranges_n;
  /* However small the share, the scan reads the first document of each range. */
  const double least = (double)smaller_of(source->ranges_n, source->ordered),
               expected = share * (double)source->ordered;
  if (source->repeatable > PLAN_REPEATABLE_MAX &&
      (double)(source->candidates - source->ordered) + expected > PLAN_REPEATABLE_MAX)
    return INFINITY;
  /* Entries that tie are all read, unless they are in order too. `share` may lack a few of them. */
  const bool reads_ties =
      share < 1 && source->ordered > 0 && !source->ranges[source->ranges_n - 1].decides_order;
  /* Without a filter, the number of sorted documents is certain, and an index in their order always wins. */
  const bool sorts_all = source->type == SOURCE_COLLECTION && !query_selects(query) && source->ordered == 0 &&
                         !goal->is_unordered && !source_needs_no_sorting(source, query);
  return (double)passes * each_pass + (reads_ties ? COST_RANGE : 0) +
         (sorts_all ? COST_SORTING * (double)kept : 0) +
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
  while (plan->tasks_n > first) {
    struct plan_task *task = &plan->tasks[--plan->tasks_n];
    lookup_close(&task->lookup);
    key_filter_free(task->keys);
  }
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
    if (c->within == filter) {
      for (size_t i = 0; i < use->index->fields_n; i++) has_own = has_own || narrows_field(use, c, i);
    }
    /* The filter's own conditions come first. If none of them helps, those around it do not matter. */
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
    if (!elements_serve_condition(&index->fields[task.use.element_field], c)) continue;
    if (on_elements_n < ON_ELEMENTS_MAX) add_task(plan, task);
    on_elements_n++;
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
               size_t *budget) {
  enum { SOURCES_USUAL = 4 }; /* the collection, two indexes, and the place for their intersection */
  *plan = (struct plan){.query = query, .view = view, .collection = collection, .goal = *goal};
  assert(goal->first > 0 && (goal->counts || !goal->only_counts));
  ARRAY_GROW(plan->sources, plan->sources_capacity, SOURCES_USUAL);
  if (add_lookup_task(plan, store, query->filter, budget)) {
    if (query->has_match) plan->documents = (double)store_view_count(view, collection);
    return;
  }
  plan->may_use_words = true;
  plan->has_text_ids = store_view_has_text_ids(view, collection);
  plan->indexes_n = store_view_field_indexes(view, collection, plan->indexes);
  if (query->alternatives_n > 0) {
    plan->smallest_n = query->alternatives_n + 1;
    plan->smallest = memory_zalloc(plan->smallest_n * sizeof *plan->smallest);
  }
  struct source *first = append_source(plan);
  source_open_collection(first, view, collection, query, query->filter, budget);
  plan->documents =
      (double)(first->type == SOURCE_COLLECTION ? first->candidates : store_view_count(view, collection));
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
  struct source *joined = &plan->smallest[filter->choice->filters->number];
  struct source *own = &plan->smallest[filter->number];
  budget_spend(budget, 1 + RANGE_COPY_UNITS * own->ranges_n);
  if (own != joined) source_join(joined, own);
  joined->type = SOURCE_INDEX;
  if (filter->next != NULL) return;
  plan->found = take_source(joined);
  keep_found_source(plan, filter->choice->within);
}

/* Gives plan->found a key filter, if its ranges leave conditions on the index's fields open. */
static void add_key_filter(struct plan *plan, struct plan_task *task, size_t *budget) {
  enum { ALTERNATIVES_MAX = 16 }; /* each would compile the whole filter again */
  struct source *found = &plan->found;
  const bool is_of_alternative = task->use.filter != plan->query->filter;
  if (plan->goal.disabled & NO_KEY_FILTER || found->sure + found->sure_repeatable == found->candidates ||
      (is_of_alternative && plan->query->alternatives_n > ALTERNATIVES_MAX))
    return;
  task->keys = key_filter_new(plan->query, &task->use, found->met, budget);
  /* A test of some conditions of a choice mostly repeats what the alternative's ranges say. */
  if (task->keys != NULL && (!is_of_alternative || key_filter_conditions(task->keys) != 0))
    source_test_keys(found, task->keys, budget);
}

/* Returns false if the budget ran out. */
static bool run_task(struct plan *plan, struct plan_task *task, size_t *budget) {
  const struct filter *filter = task->use.filter;
  switch (task->type) {
  case TASK_SEARCH_INDEX:
    if (!index_search_step(&plan->search, &plan->found, &task->use, plan->query, budget)) return false;
    add_key_filter(plan, task, budget);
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

/* A match has the text of such a condition in a string: in the field's own, or in an element. */
static bool implies_substring(const struct condition *c) {
  return condition_is(c, OPERATOR_CONTAINS) && c->operands_n == 1 && c->operands[0].type == JSON_STRING;
}

bool plan_open_words(const struct plan *plan, struct word_reader *words) {
  const struct word_index *index = store_view_word_index(plan->view, plan->collection);
  if (index == NULL) return false;
  struct query query = *plan->query;
  for (const struct condition *c = query_conditions(&query); c != NULL; c = c->next)
    if (!(plan->goal.disabled & NO_WORDS_FOR_CONTAINS) && implies_substring(c) &&
        query.words_n < QUERY_WORDS_MAX)
      query.words[query.words_n++] = slice_of_bytes(&c->operands[0].folded);
  return word_reader_open(words, index, &query);
}

/* The estimate takes as long as a short page. It is not worth that if an index has only matches. */
static void add_word_source(struct plan *plan, size_t *budget) {
  struct word_reader words;
  size_t units = 0;
  for (const struct source *source = plan->sources; source < plan->sources + plan->sources_n; source++)
    if (plan->query->words_n == 0 && source->type == SOURCE_INDEX &&
        source->sure + source->sure_repeatable == source->candidates &&
        source->repeatable <= PLAN_REPEATABLE_MAX)
      return;
  if (!plan_open_words(plan, &words)) return;
  const uint64_t candidates = word_reader_estimate_candidates(&words, &units);
  *append_source(plan) =
      (struct source){.type = SOURCE_WORDS, .index = slice_of("*"), .candidates = candidates};
  budget_spend(budget, units);
}

/* ---- Choosing among them ---- */

/* Returns how many matches of the goal's offset the source can skip by their ranks. */
static uint64_t count_skippable(const struct plan *plan, const struct source *source, size_t *budget) {
  if (plan->goal.offset == 0 || source->ranges_n != 1 || source->sure == 0 || source->ordered == 0) return 0;
  struct range_reader reader = {0};
  reader_open_ordered(&reader, plan->view, plan->collection, source->ranges, plan->query, NULL);
  const uint64_t n = reader_skip(&reader, plan->goal.offset);
  budget_spend(budget, (1 + reader.searches) * TREE_SEARCH_UNITS);
  return n;
}

const struct source *plan_smallest_source(const struct plan *plan) {
  const struct source *smallest = plan->sources;
  for (const struct source *source = plan->sources; source < plan->sources + plan->sources_n; source++)
    if (source_documents(source) < source_documents(smallest)) smallest = source;
  return smallest;
}

/* Takes the smallest source, and assumes that sources for other conditions are independent of it. */
static double estimate_matches(const struct plan *plan) {
  const struct source *smallest = plan_smallest_source(plan), *end = plan->sources + plan->sources_n;
  double matches = source_documents(smallest);
  uint64_t met = plan->goal.disabled & NO_ESTIMATES ? 0 : smallest->decided;
  for (const struct source *source = plan->sources; source < end && met != 0; source++) {
    if (source->met == 0 || (source->met & met) != 0) continue;
    matches *= lesser(1, (double)source->candidates / plan->documents);
    met |= source->met;
  }
  return matches;
}

static double share_of_page(const struct scan_goal *goal, double matches) {
  return (double)goal->first < matches ? (double)goal->first / matches : 1;
}

/* The largest range stands for all. */
double estimate_walked_share(const struct plan *plan, const struct source *source, double share,
                             size_t *budget) {
  const struct range *largest = NULL;
  if ((share >= 1 && plan->after == NULL) || source->ordered == 0 || plan->goal.disabled & NO_ESTIMATES)
    return share;
  for (const struct range *range = source->ranges; range < source->ranges + source->ranges_n; range++)
    if (range_is_ordered(range) && (largest == NULL || range->end - range->at > largest->end - largest->at))
      largest = range;
  if (largest == NULL || largest->levels == 0) return share;
  const double entries = (double)(largest->end - largest->at);
  const uint64_t needed = 1 + (uint64_t)(share * entries);
  struct range_reader reader = {0};
  reader_open_ordered(&reader, plan->view, plan->collection, largest, plan->query, plan->after);
  const uint64_t read = reader_count_with_ties(&reader, needed);
  budget_spend(budget, (1 + reader.searches) * TREE_SEARCH_UNITS + source->ranges_n);
  /* The range ends before the page is full. That shortens the walk if no other range is ordered. */
  if (read < needed && largest->end - largest->at == source->ordered)
    return lesser(share, (double)read / entries);
  /* Ties with the last needed entry lengthen it. */
  return read > needed ? lesser(1, share + (double)(read - needed) / entries) : share;
}

static bool searches_offset(const struct plan *plan, const struct source *source) {
  return !(plan->goal.disabled & NO_OFFSET_SEARCH) &&
         offset_search_helps(source, plan->query, plan->goal.offset);
}

static struct plan_choice choose_sources(const struct plan *plan, bool counts, size_t *budget) {
  struct plan_choice c = {0};
  const struct query *query = plan->query;
  const struct scan_goal *goal = &plan->goal;
  const double share = share_of_page(goal, estimate_matches(plan));
  /* Find the cheapest source for each of three jobs: filling the page, reading all matches, and counting. */
  double page_cost = 0, whole_cost = 0, count_cost = 0;
  for (size_t i = 0; i < plan->sources_n; i++) {
    const struct source *source = &plan->sources[i];
    const uint64_t skipped = count_skippable(plan, source, budget);
    const uint64_t unread =
        searches_offset(plan, source) ? goal->offset - offset_search_cost(source) : skipped;
    const double walked = estimate_walked_share(plan, source, share, budget);
    const double page = estimate_source_cost(source, query, goal, walked) -
                        cost_per_candidate(source) * (double)smaller_of(unread, source->candidates),
                 whole = estimate_source_cost(source, query, goal, 1), count = estimate_count_cost(source);
    if (i == 0 || page < page_cost) {
      c.page = source;
      c.skipped = skipped;
      page_cost = page;
    }
    if (i == 0 || whole < whole_cost) {
      c.fallback = source;
      whole_cost = whole;
    }
    if (counts && (i == 0 || count < count_cost)) {
      c.count = source;
      count_cost = count;
    }
  }
  if (counts && goal->only_counts)
    return (struct plan_choice){.page = c.count, .count = c.count, .cost = count_cost};
  /* One pass over all matches may cost less than a count and a page from separate sources. */
  c.counts_with_page = counts && whole_cost < count_cost + page_cost;
  if (c.counts_with_page) {
    c.page = c.fallback;
    c.count = c.fallback;
    c.skipped = 0;
  }
  c.cost = c.counts_with_page ? whole_cost : page_cost + count_cost;
  c.searches_offset = !c.counts_with_page && searches_offset(plan, c.page);
  assert(c.page != NULL); /* the collection is always a source */
  /* The walk may spend the cost of its fallback, rounded down to whole documents. */
  c.walk_budget = (uint64_t)whole_cost / cost_per_document(c.page) * cost_per_document(c.page);
  /* Drop the fallback if, at the point of switching, finishing the first choice would cost no more. */
  if (c.page == c.fallback || goal->is_unordered || c.skipped > 0 ||
      estimate_source_cost(c.page, query, goal, 1) <= 2 * whole_cost)
    c.fallback = NULL;
  return c;
}

/* ---- Skipping over a field ---- */

/* Returns true if the index has a later field that could narrow or order more than any source does. */
static bool is_worth_skipping(const struct plan *plan, const struct index_use *use) {
  const struct query *query = plan->query;
  uint64_t served = 0;
  bool narrows = false, orders = false;
  for (size_t field = 0; field < use->index->fields_n; field++) {
    for (const struct condition *c = query_conditions(query); c != NULL; c = c->next) {
      if (!narrows_field(use, c, field)) continue;
      served |= query_condition_bit(query, c);
      narrows = narrows || field > 0;
    }
    if (field > 0 && query->keys_n > 0 && !query->is_caseless && !plan->goal.only_counts &&
        json_path_equal(&use->index->fields[field], &query->paths.paths[query->keys[0].path]))
      orders = true;
  }
  for (const struct source *source = plan->sources; source < plan->sources + plan->sources_n; source++) {
    /* Skipping gains nothing over a source that meets the same conditions, or has the order already. */
    if ((served & ~source->met) == 0) narrows = false;
    if (source->ordered > 0) orders = false;
  }
  return narrows || orders;
}

void plan_add_skipping(struct plan *plan, double cost, size_t *budget) {
  enum { PART_OF_COST = 4, SEARCHES_PER_VALUE = 6, VALUES_MIN = 2, VALUES_MAX = 4096 };
  const size_t first = plan->tasks_n;
  /* The searches may take a quarter of `cost`, which pays for this many values of the skipped fields.
   * SEARCHES_PER_VALUE is a rough estimate. */
  const double values = cost / (PART_OF_COST * SEARCHES_PER_VALUE * COST_RANGE);
  plan->has_skipping_tasks = true;
  if (plan->goal.disabled & NO_SKIP || values < VALUES_MIN) return;
  for (size_t i = 0; i < plan->indexes_n; i++) {
    const struct index_use use = {&plan->indexes[i], .filter = plan->query->filter,
                                  .has_text_ids = plan->has_text_ids};
    if (is_worth_skipping(plan, &use)) add_task(plan, (struct plan_task){TASK_SEARCH_INDEX, .use = use});
    budget_spend(budget, use.index->fields_n * (1 + (use.filter != NULL ? use.filter->conditions_n : 0)));
  }
  for (size_t i = first; i < plan->tasks_n; i++)
    plan->tasks[i].use.skipped_values_max =
        (size_t)lesser(VALUES_MAX, VALUES_MIN + values / (double)(plan->tasks_n - first));
}

/* ---- Intersecting sources ---- */

static struct forecast forecast_with(const struct plan *plan, struct forecast f,
                                     const struct source *source) {
  const double share = lesser(1, source_documents(source) / plan->documents);
  /* Uncertain members remain at the same rate as all others, and the undecided entries add new ones. */
  f.uncertain = f.uncertain * share + f.members * lesser(share, (double)source->undecided / plan->documents);
  f.members *= share;
  f.decided |= source->decided;
  /* Each part costs its entries, one search, and a bitmap of the whole collection. */
  f.building_cost += cost_of_entries(source, intersection_entries_to_read(source, f.parts.n == 0)) +
                     COST_RANGE + plan->documents / NUMBERS_PER_COST;
  f.parts.at[f.parts.n++] = source;
  f.parts.used_indexes |= source->used_indexes;
  return f;
}

/* Adds the most useful source again and again. One source that tests its keys often beats any other single
 * one, but not two of them together. So a second round leaves such sources out. */
struct forecast choose_intersection(const struct plan *plan, double limit, leftover_cost *cost_of_leftover,
                                    const void *argument, size_t *budget) {
  enum { FORECAST_UNITS = 32 };
  struct forecast best = {.cost = limit};
  if (plan->goal.disabled & NO_INTERSECTION) return best;
  for (int round = 0; round < 2; round++) {
    for (struct forecast all = {.members = plan->documents}; all.parts.n < INTERSECTION_PARTS_MAX;) {
      struct forecast next = {.cost = INFINITY};
      for (const struct source *source = plan->sources; source < plan->sources + plan->sources_n; source++) {
        if ((source->decided & ~all.decided) == 0 || (source->tests_keys && round > 0) ||
            !intersection_accepts(source))
          continue;
        struct forecast f = forecast_with(plan, all, source);
        f.cost = f.building_cost + cost_of_leftover(argument, &f);
        if (f.cost < next.cost) next = f;
        budget_spend(budget, FORECAST_UNITS);
      }
      if (next.parts.n == 0) break;
      all = next;
      if (all.cost < best.cost) best = all;
    }
  }
  return best;
}

struct list_estimates {
  const struct plan *plan;
  double matches;
  double walk_cost; /* of skipping all candidates of the best source in the list's order */
};

/* A list reads all members, or walks another source and reads only the members of its page. */
static double cost_of_listing(const void *argument, const struct forecast *f) {
  const struct list_estimates *e = argument;
  const struct scan_goal *goal = &e->plan->goal;
  const double unsure = f->decided == query_all_conditions(e->plan->query) ? f->uncertain : f->members;
  const double whole = COST_DOCUMENT * f->members,
               walk = share_of_page(goal, lesser(f->members, e->matches)) * (whole + e->walk_cost);
  return lesser(whole, (goal->counts ? COST_DOCUMENT * unsure : 0) + (goal->only_counts ? 0 : walk));
}

/* Returns a forecast without parts if no intersection would cost clearly less than `cost`. */
static struct forecast forecast_list(const struct plan *plan, const struct plan_choice *c, double cost,
                                     size_t *budget) {
  /* A forecast assumes independent conditions, so it must win by a margin: a fifth of the cost, plus 16 tree
   * searches (about 3 microseconds), which keeps cheap lists from intersecting. Both are rough choices. */
  const double cost_share_max = 0.8, gain_min = 16.0 * COST_RANGE;
  const double limit = cost_share_max * cost - gain_min;
  if (limit <= 0 || c->skipped > 0 || c->searches_offset) return (struct forecast){0};
  struct list_estimates e = {plan, estimate_matches(plan), INFINITY};
  for (const struct source *source = plan->sources; source < plan->sources + plan->sources_n; source++)
    if (source->ordered > source->candidates / 2)
      e.walk_cost = lesser(e.walk_cost, cost_per_failure(source) * (double)source->candidates);
  return choose_intersection(plan, limit, cost_of_listing, &e, budget);
}

/* `forecast` beats the cost of the choice, or has no parts. But a walk may read far more documents than
 * expected, or far fewer. So it goes first, unless the count needs the intersection or the gain is large. */
static void plan_intersection(struct plan *plan, struct plan_choice *c, struct forecast f, size_t *budget) {
  /* A gain is large if the cost halves with about 50 microseconds to spare. This is a rough choice. */
  const double large_gain = 256.0 * COST_RANGE;
  const struct source *page = c->page, *whole = c->fallback != NULL ? c->fallback : page;
  const bool is_walk = !plan->goal.only_counts && !c->counts_with_page && !plan->goal.is_unordered &&
                       page->ordered > 0 && page->sure + page->sure_repeatable < page->candidates;
  const bool count_reads = c->count != NULL && c->count->sure < c->count->candidates;
  const bool intersects_first = f.parts.n > 0 && (2 * f.cost + large_gain < c->cost || count_reads);
  if (is_walk && !intersects_first) {
    f = forecast_list(plan, c, estimate_source_cost(whole, plan->query, &plan->goal, 1), budget);
    c->intersects_after = WASTED_DOCUMENTS_MIN + (uint64_t)(f.building_cost / cost_per_document(page));
  }
  plan->intersection.parts = f.parts;
  if (f.parts.n > 0) c->intersection = &plan->intersection;
}

struct plan_choice plan_use_intersection(struct plan *plan, bool has_total, size_t *budget) {
  const double members = (double)plan->intersection.members_n;
  for (struct source *source = plan->sources; source < plan->sources + plan->sources_n; source++)
    if (source->ordered > 0 && members < source_documents(source))
      source->failed_share = 1 - members / (double)source->candidates;
  plan->goal.offset = 0;                            /* the scan may have given matches already */
  assert(plan->sources_n < plan->sources_capacity); /* the scan points to sources */
  source_open_intersection(append_source(plan), &plan->intersection, plan->query);
  struct plan_choice c = choose_sources(plan, plan->goal.counts && !has_total, budget);
  if (has_total) c.count = plan->choice.count;
  c.intersection = &plan->intersection;
  return c;
}

bool plan_find_sources(struct plan *plan, size_t *budget) {
  for (; plan->done_n < plan->tasks_n; plan->done_n++)
    if (*budget == 0 || !run_task(plan, &plan->tasks[plan->done_n], budget)) return false;
  return true;
}

bool plan_step(struct plan *plan, size_t *budget) {
  assert(plan->choice.page == NULL && !plan->query->has_match);
  if (!plan_find_sources(plan, budget)) return false;
  if (plan->may_use_words) add_word_source(plan, budget);
  plan->may_use_words = false;
  ARRAY_GROW(plan->sources, plan->sources_capacity, plan->sources_n + 1); /* for the intersection */
  struct plan_choice choice = choose_sources(plan, plan->goal.counts, budget);
  const struct forecast f = forecast_list(plan, &choice, choice.cost, budget);
  if (!plan->has_skipping_tasks) plan_add_skipping(plan, f.parts.n > 0 ? f.cost : choice.cost, budget);
  if (plan->done_n < plan->tasks_n) return plan_step(plan, budget);
  plan_intersection(plan, &choice, f, budget);
  plan->choice = choice;
  return true;
}

size_t plan_memory_bytes(const struct plan *plan) {
  size_t bytes = source_memory_bytes(&plan->found) + plan->tasks_capacity * sizeof *plan->tasks +
                 intersection_memory_bytes(&plan->intersection);
  for (size_t i = 0; i < plan->tasks_n; i++)
    bytes += plan->tasks[i].lookup.n * sizeof(struct store_record *) +
             key_filter_memory_bytes(plan->tasks[i].keys);
  for (size_t i = 0; i < plan->smallest_n; i++) bytes += source_memory_bytes(&plan->smallest[i]);
  for (size_t i = 0; i < plan->sources_n; i++) bytes += source_memory_bytes(&plan->sources[i]);
  return bytes;
}

void plan_close(struct plan *plan) {
  index_search_free(plan->search);
  intersection_close(&plan->intersection);
  source_close(&plan->found);
  for (size_t i = 0; i < plan->smallest_n; i++) source_close(&plan->smallest[i]);
  free(plan->smallest);
  drop_tasks_from(plan, 0);
  free(plan->tasks);
  for (size_t i = 0; i < plan->sources_n; i++) source_close(&plan->sources[i]);
  free(plan->sources);
  *plan = (struct plan){0};
}
