#include "query/group_plan.h"

#include <assert.h>

#include "query/groups.h"
#include "query/key_filter.h"

/* ---- What all indexes have in common ---- */

static double cost_of_documents(double n) {
  return n * (COST_DOCUMENT + COST_GROUPING);
}

/* The walk cannot use an intersection that leaves a condition open, so each costs more than any plan. */
static const double open_condition_cost = 1e13;

static double cost_of_uncertain(const void *query, const struct forecast *f) {
  return cost_of_documents(f->uncertain) +
         open_condition_cost * __builtin_popcountll(query_all_conditions(query) & ~f->decided);
}

static uint64_t rank_of_first(const struct field_tree *tree, enum key_rank type) {
  const char part[] = {(char)type};
  return field_tree_prefix_begin(tree, (struct slice){part, sizeof part});
}

uint64_t index_count_types(const struct field_index *index, enum key_rank first, enum key_rank last) {
  assert(first >= KEY_NULL); /* a key escapes lower bytes */
  return rank_of_first(index->values, last + 1) - rank_of_first(index->values, first);
}

static double estimate_array_share(const struct group_plan *p, size_t *budget) {
  struct group_layout layout;
  for (size_t i = 0; i < p->plan->indexes_n; i++) {
    const struct field_index *index = &p->plan->indexes[i];
    if (field_tree_entry_count(index->elements) == 0 ||
        !group_layout_of_elements(&layout, p->grouping, index->fields, index->fields_n))
      continue;
    budget_spend(budget, 2 * (size_t)TREE_SEARCH_UNITS);
    const uint64_t n = index_count_types(index, KEY_CONTAINER, KEY_CONTAINER);
    return (double)n / (double)field_tree_entry_count(index->values);
  }
  return 0;
}

void group_plan_open(struct group_plan *p, const struct plan *plan, const struct grouping *grouping,
                     bool keeps_few, size_t *budget) {
  *p = (struct group_plan){.plan = plan, .grouping = grouping, .keeps_few = keeps_few};
  if (plan->query->has_match) {
    p->index = plan->indexes_n; /* only the search knows its matches */
    return;
  }
  p->matches = (uint64_t)source_documents(plan_smallest_source(plan));
  p->best.cost = estimate_source_cost(plan->choice.page, plan->query, &plan->goal, 1) +
                 (double)p->matches * COST_GROUPING;
  if (!(plan->goal.disabled & NO_ESTIMATES)) p->array_share = estimate_array_share(p, budget);
  if (plan->goal.disabled & NO_INTERSECTION) return;
  const struct forecast f =
      choose_intersection(plan, open_condition_cost, cost_of_uncertain, plan->query, budget);
  p->intersection.parts = f.parts;
  p->can_intersect = f.decided == query_all_conditions(plan->query);
  p->marking_cost = f.parts.n > 0 ? f.cost : 0;
}

/* ---- The ways to use one index ---- */

/* Finds out whether the fields before the grouped ones have only one value in the ranges that the walk takes.
 * There must be such a range. */
static bool are_leading_parts_fixed(const struct group_source *way, const struct source *source,
                                    size_t *budget) {
  const struct field_tree *tree = way->index->values;
  uint64_t at = UINT64_MAX, end = 0;
  if (way->layout.leading_n == 0) return true;
  budget_spend(budget, source->ranges_n + 2 * (size_t)TREE_SEARCH_UNITS);
  for (const struct range *range = source->ranges; range < source->ranges + source->ranges_n; range++) {
    if (!range->is_sure && way->method == GROUPS_BY_RANKS) continue;
    assert(range->tree == tree && range->at >= end);
    at = smaller_of(at, range->at);
    end = range->end;
  }
  struct field_key first;
  field_cursor_key(&(struct field_cursor){.tree = tree}, at, &first);
  field_key_keep_parts(&first, way->layout.leading_n);
  return first.is_exact && field_tree_prefix_end(tree, field_key_slice(&first)) >= end;
}

/* Returns true if the only total is a count_distinct whose values come one after the other in each group. The
 * walk then need not remember them. An array would bring its elements out of turn. */
static bool can_count_keys(const struct group_plan *p, const struct group_source *way, size_t *budget) {
  const struct group_layout *l = &way->layout;
  if (l->totals != TOTALS_IN_KEYS || grouping_totals_n(p->grouping) > 1 || l->counted_n <= l->parts_n)
    return false;
  if (!l->is_consecutive || l->characters > 0 || p->found.candidates == 0) return false;
  if ((way->index->values->types.containers & bits_below(l->counted_n)) != 0) return false;
  if (l->counted_n == l->parts_n + 1) return true;

  /* Other fields lie between the grouped ones and the counted one. */
  struct group_source up_to_counted = *way;
  up_to_counted.layout.leading_n = l->counted_n - 1;
  return are_leading_parts_fixed(&up_to_counted, &p->found, budget);
}

/* Estimates the source's runs from a sample. An entry stands for the part of a run that it is. */
static uint64_t estimate_runs(const struct group_source *way, const struct source *source,
                              uint64_t samples_max, size_t *budget) {
  enum { CANDIDATES_PER_SAMPLE = 128 };
  const struct group_layout *l = &way->layout;
  const uint64_t samples = smaller_of(samples_max, source->candidates / CANDIDATES_PER_SAMPLE);
  if (samples == 0 || l->parts_n == 0) return 1;
  struct field_cursor cursor = {.tree = way->index->values};
  const struct range *range = source->ranges;
  double runs = 0;
  for (uint64_t i = 0, before = 0; i < samples; i++) {
    const uint64_t at = (2 * i + 1) * source->candidates / (2 * samples);
    for (; at - before >= range->end - range->at; range++) before += range->end - range->at;
    struct field_key key;
    field_cursor_run(&cursor, range->at + at - before, &key);
    struct slice prefix = field_key_slice(&key);
    const size_t last_at = field_key_prefix_bytes(prefix, l->parts_n - 1);
    prefix.n = l->has_buckets ? last_at : field_key_prefix_bytes(prefix, l->parts_n);
    if (l->characters > 0) prefix.n = (size_t)smaller_of(prefix.n, last_at + 1 + l->characters);
    runs += 1 / (double)(field_tree_prefix_end(cursor.tree, prefix) -
                         field_tree_prefix_begin(cursor.tree, prefix));
  }
  budget_spend(budget, source->ranges_n + 3 * samples * TREE_SEARCH_UNITS);
  return (uint64_t)(runs * (double)source->candidates / (double)samples);
}

/* Estimates the different keys that count_distinct takes. Each costs about as much as a document. */
static uint64_t estimate_counted_keys(const struct group_plan *p, struct group_source way,
                                      uint64_t samples_max, size_t *budget) {
  if (way.layout.counted_n < way.layout.parts_n) way.layout.counted_n = way.layout.parts_n;
  way.layout = (struct group_layout){.parts_n = way.layout.counted_n};
  return estimate_runs(&way, &p->found, samples_max, budget);
}

/* Returns the cost of adding so many entries, which are known to match, to their groups. */
static double cost_of_matches(const struct group_plan *p, const struct group_source *way, uint64_t matches,
                              size_t *budget) {
  enum { ENTRIES_PER_RUN = 2 }; /* finding a run and its group takes as long as summing so many */
  enum { SAMPLES = 16 };
  if (way->method == GROUPS_BY_ELEMENTS) return 0;
  const struct group_layout *l = &way->layout;
  /* Whole groups that are counted by their ranks are as cheap as groups can be. */
  const bool is_ideal = way->method == GROUPS_BY_RANKS && l->is_consecutive && l->totals != TOTALS_IN_KEYS;
  const uint64_t arrays = (uint64_t)(p->array_share * (double)matches), scalars = matches - arrays;
  const bool ignores_runs = is_ideal || p->plan->goal.disabled & NO_ESTIMATES;
  const uint64_t runs =
      ignores_runs ? 0 : smaller_of(scalars, estimate_runs(way, &p->found, SAMPLES, budget));
  uint64_t read = l->totals == TOTALS_IN_DOCUMENTS ? matches : arrays + (l->has_extremes ? runs : 0);
  if (l->totals == TOTALS_IN_KEYS && l->counted_n > 0 && !way->counts_keys && !ignores_runs)
    read += smaller_of(scalars, estimate_counted_keys(p, *way, SAMPLES, budget));
  const uint64_t entries = ENTRIES_PER_RUN * runs + (l->totals == TOTALS_IN_KEYS ? scalars : 0);
  return cost_of_documents((double)read) + (double)entries * COST_ENTRY;
}

/* Each value of another field would have its own extremes to read. */
static bool has_extremes_at_ends(const struct group_layout *l, const struct source *source) {
  for (size_t i = 0; i < source->ranges_n; i++)
    if (source->ranges[i].is_sure && source->ranges[i].fixed < l->leading_n) return false;
  return true;
}

/* Returns false if the table of groups is all but sure to have space for the source's runs. A sample may miss
 * runs, so it grows with the source, and must find no more than a third of what fits. */
static bool may_overfill_table(const struct group_plan *p, const struct group_source *way, size_t *budget) {
  enum { KEY_BYTES = 64, SAMPLES_PER_TABLE = 24, SAMPLES_MAX = 1024, MARGIN = 3 };
  /* Each document may have a value of its own for count_distinct. */
  if (grouping_has_column(p->grouping, COLUMN_COUNT_DISTINCT) &&
      p->found.candidates > GROUPS_BYTES_MAX / KEY_BYTES)
    return true;
  const uint64_t fitting = GROUPS_BYTES_MAX / group_size(p->grouping, KEY_BYTES);
  if (p->found.candidates <= fitting / MARGIN) return false;
  const uint64_t samples = SAMPLES_PER_TABLE * (1 + p->found.candidates / fitting);
  return samples > SAMPLES_MAX || estimate_runs(way, &p->found, samples, budget) > fitting / MARGIN;
}

/* Without estimates, the walk is chosen exactly if it has no more candidates than the scan. */
static bool try_ranks(const struct group_plan *p, struct group_source *way, size_t *budget) {
  const struct source *source = &p->found;
  struct group_layout *l = &way->layout, at_ends = *l;
  const bool ignores_cost = p->plan->goal.disabled & NO_ESTIMATES;
  if (source->sure == 0) return false;
  if (group_layout_use_ends(&at_ends, p->grouping) && has_extremes_at_ends(&at_ends, source)) *l = at_ends;
  if (p->plan->goal.disabled & NO_TOTALS_IN_KEYS && l->totals == TOTALS_IN_KEYS)
    l->totals = TOTALS_IN_DOCUMENTS;
  if (!are_leading_parts_fixed(way, source, budget)) l->is_consecutive = false;
  way->counts_keys = can_count_keys(p, way, budget);
  /* Groups with totals are large. If they bypass the table, there may be any number of them. */
  const bool saves_memory = l->totals != TOTALS_NONE && l->grouped != 0 && l->is_consecutive &&
                            p->keeps_few && (ignores_cost || may_overfill_table(p, way, budget));
  way->is_required = (ignores_cost || saves_memory || l->totals == TOTALS_AT_ENDS) &&
                     source->candidates <= p->plan->choice.page->candidates;
  /* A walk that reads every document anyway is only worth the memory that it saves. */
  if (l->totals == TOTALS_IN_DOCUMENTS && !(saves_memory && way->is_required)) return false;
  way->cost = cost_of_matches(p, way, source->sure, budget) +
              cost_of_documents((double)(source->candidates - source->sure));
  return way->is_required || !ignores_cost;
}

/* Returns the cost of looking up the walk's entries in the intersection. */
static double cost_of_numbers(const struct group_source *way, const struct source *source) {
  enum { ELEMENT_PASSES = 3, SETUP_SEARCHES = 8 };
  const uint64_t elements =
      way->method == GROUPS_BY_ELEMENTS ? field_tree_entry_count(way->index->elements) : 0;
  return SETUP_SEARCHES * COST_RANGE + (double)(source->candidates + ELEMENT_PASSES * elements) * COST_BIT;
}

static bool try_numbers(const struct group_plan *p, struct group_source *way, size_t *budget) {
  if (p->plan->goal.disabled & NO_TOTALS_IN_KEYS && way->layout.totals == TOTALS_IN_KEYS) return false;
  if (!p->can_intersect || way->layout.totals == TOTALS_IN_DOCUMENTS || !intersection_accepts(&p->found))
    return false;
  if (way->method == GROUPS_BY_NUMBERS && p->found.sure == p->found.candidates)
    return false; /* ranks suffice */
  if (!are_leading_parts_fixed(way, &p->found, budget)) way->layout.is_consecutive = false;
  way->counts_keys = can_count_keys(p, way, budget);
  way->cost = p->marking_cost + cost_of_numbers(way, &p->found) + cost_of_matches(p, way, p->matches, budget);
  return true;
}

static bool is_better(const struct group_source *a, const struct group_source *b) {
  if (a->is_required != b->is_required) return a->is_required;
  if (a->cost != b->cost) return a->cost < b->cost;
  if (b->index == NULL) return false;
  if (a->layout.is_consecutive != b->layout.is_consecutive) return a->layout.is_consecutive;
  return a->layout.parts_n < b->layout.parts_n;
}

/* Returns how many ways the index's fields allow. */
static size_t list_ways(const struct group_plan *p, const struct field_index *index,
                        struct group_source ways[3]) {
  struct group_layout layout;
  size_t n = 0;
  if (group_layout_of(&layout, p->grouping, index->fields, index->fields_n, index->values->forms)) {
    ways[n++] = (struct group_source){index, layout, .method = GROUPS_BY_RANKS};
    ways[n++] = (struct group_source){index, layout, .method = GROUPS_BY_NUMBERS};
  }
  if (field_tree_entry_count(index->elements) > 0 &&
      group_layout_of_elements(&layout, p->grouping, index->fields, index->fields_n))
    ways[n++] = (struct group_source){index, layout, .method = GROUPS_BY_ELEMENTS};
  return n;
}

bool group_plan_step(struct group_plan *p, size_t *budget) {
  const struct plan *plan = p->plan;
  for (; p->index < plan->indexes_n; p->index++) {
    struct group_source ways[3];
    const size_t ways_n = list_ways(p, &plan->indexes[p->index], ways);
    if (ways_n == 0) continue;
    p->use = (struct index_use){.index = ways->index, .filter = plan->query->filter};
    if (!index_search_step(&p->search, &p->found, &p->use, plan->query, budget)) return false;
    p->found.used_indexes = 1U << p->index;
    for (struct group_source *way = ways; way < ways + ways_n; way++) {
      const bool is_possible =
          way->method == GROUPS_BY_RANKS ? try_ranks(p, way, budget) : try_numbers(p, way, budget);
      if (is_possible && is_better(way, &p->best)) p->best = *way;
    }
    if (p->best.index == ways->index) {
      const struct source worse = p->source;
      p->source = p->found;
      p->found = worse;
    }
    source_close(&p->found);
  }
  /* Without filters, the index's own entries are the matches. */
  if (p->intersection.parts.n == 0)
    p->intersection.parts = (struct intersection_parts){{&p->source}, 1, p->source.used_indexes};
  return true;
}

bool group_plan_prefers_walk(const struct group_plan *p) {
  return cost_of_documents((double)p->intersection.members_n) > cost_of_numbers(&p->best, &p->source);
}

size_t group_plan_memory_bytes(const struct group_plan *p) {
  return source_memory_bytes(&p->found) + source_memory_bytes(&p->source) +
         intersection_memory_bytes(&p->intersection);
}

void group_plan_close(struct group_plan *p) {
  index_search_free(p->search);
  source_close(&p->found);
  source_close(&p->source);
  intersection_close(&p->intersection);
}
