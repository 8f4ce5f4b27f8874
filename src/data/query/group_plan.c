#include "query/group_plan.h"

#include <assert.h>
#include <math.h>

#include "query/key_filter.h"

/* ---- What all indexes have in common ---- */

static bool can_mark(const struct source *source) {
  return source->ranges_n > 0 && !source->has_other_ranges &&
         intersection_numbers_end(source) <= INTERSECTION_NUMBERS_MAX;
}

static void add_marking(struct group_counts *counts, const struct source *source, bool is_first) {
  counts->numbers += intersection_entries_to_read(source, is_first);
  counts->tested += source->tests_keys ? source->candidates : 0;
  counts->documents += source->undecided;
}

/* Takes the source that decides further conditions most cheaply, until none is left. Returns false if some
 * condition needs the documents. */
static bool choose_parts(struct group_plan *p, size_t *budget) {
  enum { SOURCE_UNITS = 32 };
  const struct plan *plan = p->plan;
  struct intersection *x = &p->intersection;
  for (uint64_t open = query_all_conditions(plan->query); open != 0; x->parts_n++) {
    const struct source *best = NULL;
    double least = INFINITY;
    for (const struct source *source = plan->sources; source < plan->sources + plan->sources_n; source++) {
      if ((source->decided & open) == 0 || !can_mark(source)) continue;
      budget_spend(budget, SOURCE_UNITS);
      struct group_counts counts = {0};
      add_marking(&counts, source, x->parts_n == 0);
      const double cost =
          group_walk_cost(&(struct group_layout){0}, &counts) / __builtin_popcountll(source->decided & open);
      if (cost >= least) continue;
      least = cost;
      best = source;
    }
    if (best == NULL || x->parts_n == INTERSECTION_PARTS_MAX) return false;
    x->parts[x->parts_n] = best;
    add_marking(&p->marking, best, x->parts_n == 0);
    open &= ~best->decided;
  }
  return true;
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
  p->marking.matches = UINT64_MAX;
  for (const struct source *source = plan->sources; source < plan->sources + plan->sources_n; source++)
    p->marking.matches =
        smaller_of(p->marking.matches, (uint64_t)((1 - source->failed_share) * (double)source->candidates));
  p->best.cost = estimate_source_cost(plan->page, plan->query, &plan->goal, 1) +
                 group_documents_cost(p->marking.matches);
  if (plan->goal.is_plain) return;
  p->can_intersect = choose_parts(p, budget);
  p->array_share = estimate_array_share(p, budget);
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

/* Estimates the source's runs from a sample. An entry stands for the part of a run that it is. */
static uint64_t estimate_runs(const struct group_source *way, const struct source *source, size_t *budget) {
  enum { SAMPLES_MAX = 16, CANDIDATES_PER_SAMPLE = 128 };
  const struct group_layout *l = &way->layout;
  const uint64_t samples = smaller_of(SAMPLES_MAX, source->candidates / CANDIDATES_PER_SAMPLE);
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

static void set_cost(const struct group_plan *p, struct group_source *way, struct group_counts counts,
                     size_t *budget) {
  const struct group_layout *l = &way->layout;
  /* Whole groups that are counted by their ranks are as cheap as groups can be. */
  const bool is_ideal = way->method == GROUPS_BY_RANKS && l->is_consecutive && l->totals != TOTALS_IN_KEYS;
  if (way->method != GROUPS_BY_ELEMENTS) {
    const uint64_t arrays = (uint64_t)(p->array_share * (double)counts.matches);
    counts.matches -= arrays;
    counts.documents += arrays;
    if (!is_ideal && !p->plan->goal.is_plain)
      counts.runs = smaller_of(counts.matches, estimate_runs(way, &p->found, budget));
  }
  way->cost = group_walk_cost(l, &counts);
}

/* Each value of another field would have its own extremes to read. */
static bool has_extremes_at_ends(const struct group_layout *l, const struct source *source) {
  for (size_t i = 0; i < source->ranges_n; i++)
    if (source->ranges[i].is_sure && source->ranges[i].fixed < l->leading_n) return false;
  return true;
}

/* A plain plan (see struct scan_goal) takes no totals from keys, and never has more candidates than the scan.
 */
static bool try_ranks(const struct group_plan *p, struct group_source *way, size_t *budget) {
  const struct source *source = &p->found;
  struct group_layout *l = &way->layout, at_ends = *l;
  const bool is_plain = p->plan->goal.is_plain;
  if (source->sure == 0) return false;
  if (group_layout_use_ends(&at_ends, p->grouping) && has_extremes_at_ends(&at_ends, source)) *l = at_ends;
  if (is_plain && l->totals == TOTALS_IN_KEYS) l->totals = TOTALS_IN_DOCUMENTS;
  if (!are_leading_parts_fixed(way, source, budget)) l->is_consecutive = false;
  /* Groups with totals are large. If they bypass the table, there may be any number of them. */
  const bool saves_memory = l->totals != TOTALS_NONE && l->grouped != 0 && l->is_consecutive && p->keeps_few;
  way->is_required = (is_plain || saves_memory || l->totals == TOTALS_AT_ENDS) &&
                     source->candidates <= p->plan->page->candidates;
  if (l->totals == TOTALS_IN_DOCUMENTS && !(saves_memory && way->is_required)) return false;
  set_cost(p, way,
           (struct group_counts){.matches = source->sure, .documents = source->candidates - source->sure},
           budget);
  return way->is_required || !is_plain;
}

static uint64_t count_walked_numbers(const struct group_source *way, const struct source *source) {
  enum { ELEMENT_PASSES = 3 };
  if (way->method != GROUPS_BY_ELEMENTS) return source->candidates;
  return source->candidates + ELEMENT_PASSES * field_tree_entry_count(way->index->elements);
}

static bool try_numbers(const struct group_plan *p, struct group_source *way, size_t *budget) {
  struct group_counts counts = p->marking;
  if (!p->can_intersect || way->layout.totals == TOTALS_IN_DOCUMENTS || !can_mark(&p->found)) return false;
  if (way->method == GROUPS_BY_NUMBERS && p->found.sure == p->found.candidates)
    return false; /* ranks suffice */
  if (!are_leading_parts_fixed(way, &p->found, budget)) way->layout.is_consecutive = false;
  counts.numbers += count_walked_numbers(way, &p->found);
  set_cost(p, way, counts, budget);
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
  if (group_layout_of(&layout, p->grouping, index->fields, index->fields_n)) {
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
    if (p->search == NULL) {
      p->use = (struct index_use){.index = ways->index, .filter = plan->query->filter};
      p->search = index_search_new(&p->found, &p->use, plan->query);
    }
    if (!index_search_step(p->search, budget)) return false;
    index_search_free(p->search);
    p->search = NULL;
    p->found.used_indexes = 1U << p->index;
    for (struct group_source *way = ways; way < ways + ways_n; way++)
      if ((way->method == GROUPS_BY_RANKS ? try_ranks : try_numbers)(p, way, budget) &&
          is_better(way, &p->best))
        p->best = *way;
    if (p->best.index == ways->index) {
      const struct source worse = p->source;
      p->source = p->found;
      p->found = worse;
    }
    source_close(&p->found);
  }
  /* Without filters, the index's own entries are the matches. */
  if (p->intersection.parts_n == 0) p->intersection.parts[p->intersection.parts_n++] = &p->source;
  return true;
}

bool group_plan_prefers_walk(const struct group_plan *p, uint64_t members) {
  const struct group_layout *layout = &p->best.layout;
  return group_walk_cost(layout, &(struct group_counts){.documents = members}) >
         group_walk_cost(layout,
                         &(struct group_counts){.numbers = count_walked_numbers(&p->best, &p->source)});
}

size_t group_plan_memory_bytes(const struct group_plan *p) {
  return source_memory_bytes(&p->found) + source_memory_bytes(&p->source);
}

void group_plan_close(struct group_plan *p) {
  index_search_free(p->search);
  source_close(&p->found);
  source_close(&p->source);
}
