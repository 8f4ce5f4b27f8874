#include "query/search_plan.h"

#include <math.h>

#include "query/key_filter.h"

enum {
  POSTING_COST = 3,
  MARK_COST = 3,    /* of adding an entry to an intersection */
  KEY_COST = 64,    /* of testing its key */
  MEMBER_COST = 24, /* of looking up a candidate in an intersection, and of the score that it gets before */
  LOCATE_COST = 32,
  WALK_COST = 96,      /* of taking a document from an ordered source, and locating it */
  DOCUMENT_COST = 256, /* of reading a document for the filters or the order */
  WORD_COST = 32,      /* of reading one word of a text for phrases */
};
/* Documents that the index has moved must be remembered until they are found. This bounds that memory. */
enum { LOCATED_MAX = 128 * 1024 };

static double share_of_source(const struct plan *plan, const struct source *source) {
  const double documents = (double)store_view_count(plan->view, plan->collection);
  const double expected = (1 - source->failed_share) * (double)source->candidates;
  return expected < documents ? expected / documents : 1;
}

/* Returns the share of all documents that the filters leave, as far as one source knows. */
static double share_of_filters(const struct search_plan *p, const struct plan *plan) {
  double least = 1;
  for (const struct source *source = plan->sources; source < p->search; source++)
    if (share_of_source(plan, source) < least) least = share_of_source(plan, source);
  return least;
}

static double cost_of_entries(const struct source *source, uint64_t n) {
  return (double)n * (source->tests_keys ? KEY_COST : MARK_COST) +
         (double)source->ranges_n * TREE_SEARCH_UNITS;
}

/* ---- The filters ---- */

static void choose_located(struct search_plan *p, const struct plan *plan) {
  p->narrowing_cost = INFINITY;
  for (const struct source *source = plan->sources; source < p->search; source++) {
    if (source->type == SOURCE_COLLECTION || source->candidates > LOCATED_MAX) continue;
    const bool decides = p->conditions != 0 && source->met == p->conditions && source->undecided == 0;
    const double cost = cost_of_entries(source, source->candidates) +
                        (1 - source->failed_share) * (double)source->candidates * LOCATE_COST;
    if (cost >= p->narrowing_cost || (share_of_source(plan, source) == 1 && !decides)) continue;
    p->located = source;
    p->narrowing_cost = cost;
    p->is_decided = decides;
  }
}

/* Adds the cheapest source for other conditions again and again, while it costs less than reading the
 * candidates that are left. Returns the cost of all, and sets *decided to their conditions. */
static double choose_intersection(struct search_plan *p, const struct plan *plan, double candidates,
                                  uint64_t *decided) {
  struct intersection *x = &p->filtered;
  double total = MEMBER_COST * candidates;
  while (x->parts_n < INTERSECTION_PARTS_MAX) {
    const struct source *next = NULL;
    double least = candidates * (DOCUMENT_COST + p->text_cost);
    for (const struct source *source = plan->sources; source < p->search; source++) {
      if ((source->decided & ~*decided) == 0 || source->has_other_ranges) continue;
      const uint64_t numbers = intersection_numbers_end(source);
      const double cost = cost_of_entries(source, intersection_entries_to_read(source, x->parts_n == 0)) +
                          (double)numbers / 64;
      if (cost >= least || numbers > INTERSECTION_NUMBERS_MAX) continue;
      next = source;
      least = cost;
    }
    if (next == NULL) break;
    x->parts[x->parts_n++] = next;
    *decided |= next->decided;
    total += least;
    candidates *= share_of_source(plan, next);
  }
  return x->parts_n > 0 ? total : INFINITY;
}

static void choose_narrowing(struct search_plan *p, const struct plan *plan, double candidates) {
  uint64_t decided = 0;
  const double cost = choose_intersection(p, plan, candidates, &decided);
  const double left = candidates * share_of_filters(p, plan) * DOCUMENT_COST;
  if (cost + (decided == p->conditions ? 0 : left) >= p->narrowing_cost + (p->is_decided ? 0 : left)) {
    p->filtered.parts_n = 0;
    return;
  }
  p->located = NULL;
  p->narrowing_cost = cost;
  p->is_decided = p->filtered.decides_all = decided == p->conditions;
}

static void name_indexes(const struct search_plan *p) {
  const struct source *first = p->located != NULL ? p->located : p->filtered.parts[0];
  p->search->index = first->index;
  p->search->used_indexes = first->used_indexes;
  for (size_t i = 0; i < p->filtered.parts_n; i++)
    p->search->used_indexes |= p->filtered.parts[i]->used_indexes;
}

bool search_plan_should_narrow(const struct search_plan *p, uint64_t documents, uint64_t texts) {
  if (!p->waits_to_narrow) return p->narrowing_cost < INFINITY;
  return (double)documents * DOCUMENT_COST + (double)texts * p->text_cost >= p->narrowing_cost;
}

/* ---- The order ---- */

double search_plan_cost_in_entries(const struct search_plan *p, uint64_t documents, uint64_t texts) {
  return ((double)documents * DOCUMENT_COST + (double)texts * p->text_cost) / WALK_COST;
}

/* Returns the cheapest source to walk, if it costs less than `limit`. It assumes that the matches are spread
 * evenly. */
static const struct source *choose_walk(const struct search_plan *p, const struct plan *plan, double matches,
                                        double limit, size_t *budget) {
  const struct source *best = NULL;
  for (const struct source *source = plan->sources; source < p->search; source++) {
    if (source->ordered == 0 || source->repeatable > PLAN_REPEATABLE_MAX) continue;
    /* Each range is read up to a match that sorts after the page. */
    const double needed = (double)plan->goal.first + (double)source->ranges_n;
    if (needed >= matches) continue;
    const double share = estimate_walked_share(plan, source, needed / matches, budget);
    const double entries = (double)(source->candidates - source->ordered) + (double)source->ordered * share;
    const double cost = entries * WALK_COST + share * matches * (DOCUMENT_COST + p->text_cost);
    if (cost >= limit) continue;
    best = source;
    limit = cost;
  }
  return best;
}

/* ---- The whole plan ---- */

void search_plan_begin(struct search_plan *p, struct plan *plan, const struct selection *s,
                       const struct index_version *version, struct ranking_counts counts, size_t *budget) {
  struct query filters = s->query;
  filters.has_match = false;
  p->conditions = query_all_conditions(&filters);
  p->search = &plan->sources[plan->sources_n - 1];
  p->reads_matches = !plan->goal.only_counts && (s->query.keys_n > 0 || plan->goal.is_unordered);
  p->is_unscored = plan->goal.only_counts || (p->reads_matches && !s->with_score);
  if (s->match->in_phrases != 0) {
    uint64_t words = 0;
    for (size_t field = 0; field < version->declaration->paths.n; field++) words += version->words[field];
    p->text_cost = DOCUMENT_COST + WORD_COST * (double)words / (double)(version->documents + 1);
  }
  choose_located(p, plan);
  p->narrows_first = p->narrowing_cost <= (double)counts.unread * POSTING_COST;
  budget_spend(budget, TREE_SEARCH_UNITS * plan->sources_n);
}

void search_plan_finish(struct search_plan *p, struct plan *plan, const struct selection *s,
                        struct ranking_counts counts, size_t *budget) {
  const struct scan_goal *goal = &plan->goal;
  const bool has_phrases = s->match->in_phrases != 0;
  const double candidates = (double)counts.candidates, each = DOCUMENT_COST + p->text_cost;
  const double matches = p->narrows_first ? candidates : candidates * share_of_filters(p, plan);
  if (!p->narrows_first) choose_narrowing(p, plan, candidates);
  if (p->narrows_first) p->narrowing_cost = 0;
  budget_spend(budget, TREE_SEARCH_UNITS * plan->sources_n);

  const bool is_counted = !has_phrases && (p->conditions == 0 || (p->narrows_first && p->is_decided));
  p->search->candidates = counts.candidates;
  p->search->sure = is_counted ? counts.candidates : 0;
  plan->count = goal->counts ? p->search : NULL;
  plan->counts_with_page = goal->counts && !goal->only_counts && !is_counted;
  p->waits_to_narrow = !p->reads_matches && !goal->counts;

  /* The cost of reading all matches, and of only counting them. */
  const double unnarrowed = candidates * each, narrowed = p->narrowing_cost + matches * each;
  const double whole = narrowed < unnarrowed ? narrowed : unnarrowed;
  double count = 0;
  if (goal->counts && !is_counted) count = p->is_decided && !has_phrases ? p->narrowing_cost : INFINITY;

  const bool may_walk = p->reads_matches && p->is_unscored && !goal->is_unordered &&
                        !(has_phrases && s->match->mode == MATCH_ANY);
  const struct source *walked = may_walk ? choose_walk(p, plan, matches, (whole - count) / 2, budget) : NULL;
  if (walked != NULL) {
    plan->page = walked;
    plan->counts_with_page = false;
    plan->fallback = p->search;
    plan->patience = 1 + (uint64_t)(whole / 4 / WALK_COST);
    plan->patience_per_match = 2 * plan->patience / goal->first;
  }
  const bool only_counts_matches = p->is_decided && !has_phrases && (!p->reads_matches || walked != NULL);
  if (!p->waits_to_narrow && (only_counts_matches ? p->narrowing_cost : narrowed) > unnarrowed)
    p->narrowing_cost = INFINITY;
  if (p->narrowing_cost < INFINITY) name_indexes(p);
}
