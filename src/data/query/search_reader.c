#include "query/search_reader.h"

#include <math.h>
#include <stdlib.h>

#include "base/memory.h"
#include "query/key_filter.h"
#include "search/document_set.h"

/* Documents that the index has moved must be remembered until they are found. This bounds that memory. */
enum { LOCATED_MAX = 128 * 1024 };

/* ---- Choosing ---- */

static double share_of_source(const struct plan *plan, const struct source *source) {
  return source_documents(source) < plan->documents ? source_documents(source) / plan->documents : 1;
}

static void choose_located(struct search_reader *r, const struct plan *plan) {
  r->narrowing_cost = INFINITY;
  for (const struct source *source = plan->sources; source < plan->sources + plan->sources_n; source++) {
    if (source->type == SOURCE_COLLECTION || source->candidates > LOCATED_MAX) continue;
    const bool decides = r->conditions != 0 && source->met == r->conditions && source->undecided == 0;
    const double cost = cost_of_entries(source, source->candidates) + source_documents(source) * COST_LOCATE;
    if (cost >= r->narrowing_cost || (share_of_source(plan, source) == 1 && !decides)) continue;
    r->located = source;
    r->narrowing_cost = cost;
    r->is_decided = decides;
  }
}

struct search_estimates {
  const struct search_reader *reader;
  double share; /* of all documents are candidates */
};

static double cost_of_candidates(const void *argument, const struct forecast *f) {
  const struct search_estimates *e = argument;
  const double unsure = f->decided == e->reader->conditions ? f->uncertain : f->members;
  return e->share * (unsure * COST_CANDIDATE + f->members * e->reader->text_cost);
}

/* Replaces the located source by an intersection, if that is cheaper. */
static void choose_narrowing(struct search_reader *r, const struct plan *plan, double candidates,
                             size_t *budget) {
  if (candidates == 0) return;
  const struct search_estimates e = {r, candidates / plan->documents};
  double limit = candidates * (COST_CANDIDATE + r->text_cost);
  if (r->located != NULL) {
    const struct forecast f = {.members = source_documents(r->located),
                               .decided = r->is_decided ? r->conditions : 0};
    limit = r->narrowing_cost + cost_of_candidates(&e, &f) - candidates * COST_SCORE;
  }
  const struct forecast f = choose_intersection(plan, limit, cost_of_candidates, &e, budget);
  if (f.parts.n == 0) return;
  r->located = NULL;
  r->filtered.parts = f.parts;
  r->narrowing_cost = f.building_cost + candidates * COST_SCORE;
  r->filtered.decides_all = f.decided == r->conditions;
  r->is_decided = r->filtered.decides_all;
}

/* Returns the cheapest source to walk, if it costs less than `limit`. It assumes that the matches are spread
 * evenly. */
static const struct source *choose_walk(const struct search_reader *r, const struct plan *plan,
                                        double matches, double limit, size_t *budget) {
  const struct source *best = NULL;
  for (const struct source *source = plan->sources; source < plan->sources + plan->sources_n; source++) {
    if (source->ordered == 0 || source->repeatable > PLAN_REPEATABLE_MAX) continue;
    /* Each range is read up to a match that sorts after the page. */
    const double needed = (double)plan->goal.first + (double)source->ranges_n;
    if (needed >= matches) continue;
    const double share = estimate_walked_share(plan, source, needed / matches, budget);
    const double entries = (double)(source->candidates - source->ordered) + (double)source->ordered * share;
    const double cost = entries * COST_WALKED + share * matches * (COST_CANDIDATE + r->text_cost);
    if (cost >= limit) continue;
    best = source;
    limit = cost;
  }
  return best;
}

static void note_needs(struct search_reader *r, const struct plan *plan, const struct selection *s,
                       const struct index_version *version) {
  struct query filters = s->query;
  filters.has_match = false;
  r->conditions = query_all_conditions(&filters);
  r->reads_matches = !plan->goal.only_counts && (s->query.keys_n > 0 || plan->goal.is_unordered);
  r->waits_to_narrow = !r->reads_matches && !plan->goal.counts;
  r->is_unscored = plan->goal.only_counts || (r->reads_matches && !s->with_score);
  if (s->match->in_phrases != 0) {
    uint64_t words = 0;
    for (size_t field = 0; field < version->declaration->paths.n; field++) words += version->words[field];
    r->text_cost = COST_CANDIDATE + COST_WORD * (double)words / (double)(version->documents + 1);
  }
}

/* Returns the cost with the sources so far, once the words are counted. */
static double estimate_cost(const struct search_reader *r, const struct plan *plan, size_t *budget) {
  const double candidates = (double)ranking_estimate_candidates(r->ranking);
  if (candidates == 0 || r->waits_to_narrow) return candidates * COST_SCORE;
  const struct search_estimates e = {r, candidates / plan->documents};
  const double reading = e.share * source_documents(plan_smallest_source(plan)) * COST_CANDIDATE;
  return r->reads_matches ? reading : choose_intersection(plan, reading, cost_of_candidates, &e, budget).cost;
}

/* Completes the choice after ranking_find_candidates(). */
static struct plan_choice finish_choice(struct search_reader *r, const struct plan *plan,
                                        const struct selection *s, size_t *budget) {
  const struct ranking_counts counts = ranking_counts(r->ranking);
  const struct scan_goal *goal = &plan->goal;
  const bool has_phrases = s->match->in_phrases != 0;
  const double candidates = (double)counts.candidates, each = COST_CANDIDATE + r->text_cost;
  const double matches =
      candidates * (r->narrows_first ? 1 : share_of_source(plan, plan_smallest_source(plan)));
  if (!r->narrows_first) choose_narrowing(r, plan, candidates, budget);
  if (r->narrows_first) r->narrowing_cost = 0;
  budget_spend(budget, TREE_SEARCH_UNITS * plan->sources_n);

  /* If no phrase or condition is left to test, the candidates are exactly the matches. */
  const bool is_counted = !has_phrases && (r->conditions == 0 || (r->narrows_first && r->is_decided));
  r->source.candidates = counts.candidates;
  r->source.sure = is_counted ? counts.candidates : 0;

  /* The cost of reading all matches, and of only counting them. */
  const double unnarrowed = candidates * each, narrowed = r->narrowing_cost + matches * each;
  const double whole = narrowed < unnarrowed ? narrowed : unnarrowed;
  double count = 0;
  if (goal->counts && !is_counted) count = r->is_decided && !has_phrases ? r->narrowing_cost : INFINITY;

  /* A walk needs a separate count, so it can save at most whole - count. Its cost is uncertain, so it must
   * promise to take under half of that. */
  const bool may_walk = r->reads_matches && r->is_unscored && !goal->is_unordered &&
                        !(has_phrases && s->match->mode == MATCH_ANY);
  const struct source *walked = may_walk ? choose_walk(r, plan, matches, (whole - count) / 2, budget) : NULL;
  /* Narrowing is given up if reading every candidate costs less. */
  const bool only_counts_matches = r->is_decided && !has_phrases && (!r->reads_matches || walked != NULL);
  if (!r->waits_to_narrow && (only_counts_matches ? r->narrowing_cost : narrowed) > unnarrowed)
    r->narrowing_cost = INFINITY;
  if (r->narrowing_cost < INFINITY) {
    r->source.index = (r->located != NULL ? r->located : r->filtered.parts.at[0])->index;
    r->source.used_indexes = r->located != NULL ? r->located->used_indexes : r->filtered.parts.used_indexes;
  }
  /* A walk begins with a quarter of the cost of its fallback, and the matches of a full page earn it two more
   * quarters. The shares are rough choices. */
  const uint64_t walk_budget = COST_WALKED + (uint64_t)(whole / 4);
  return (struct plan_choice){.page = walked != NULL ? walked : &r->source,
                              .count = goal->counts ? &r->source : NULL,
                              .counts_with_page =
                                  walked == NULL && goal->counts && !goal->only_counts && !is_counted,
                              .fallback = walked != NULL ? &r->source : NULL,
                              .walk_budget = walk_budget,
                              .budget_per_match = 2 * walk_budget / goal->first};
}

/* ---- Narrowing by the filters ---- */

/* Locates the source's next documents. Returns false after the last. */
static bool locate_next_documents(struct search_reader *r, const struct plan *plan, size_t *budget) {
  struct range_reader *reader = &r->range;
  if (reader_is_at_end(reader)) {
    if (r->opened_ranges_n == r->located->ranges_n) return false;
    reader_open_unordered(reader, plan->view, &r->located->ranges[r->opened_ranges_n++], plan->query);
    reader_skip_failures(reader, NULL);
    reader->only_counts = true;
  }
  const struct store_record *records[READER_BATCH_MAX];
  size_t n = 0;
  while (n < READER_BATCH_MAX && (records[n] = reader_next(reader)) != NULL) n++;
  document_set_add(r->allowed, records, n, budget);
  budget_spend(budget, (1 + reader->searches) * TREE_SEARCH_UNITS + reader->units);
  *r->keys_examined += n + reader->failed_n;
  reader->searches = 0;
  reader->units = 0;
  reader->tested_n = 0;
  reader->failed_n = 0;
  return true;
}

/* Returns false if the budget ran out. */
static bool narrow(struct search_reader *r, const struct plan *plan, size_t *budget) {
  if (r->has_narrowed) return true;
  if (r->located == NULL) return r->has_narrowed = intersection_step(&r->filtered, r->keys_examined, budget);
  if (r->allowed == NULL) {
    r->allowed = memory_zalloc(sizeof *r->allowed);
    r->allowed->version = search_pin_step(r->pin, budget);
  }
  while (locate_next_documents(r, plan, budget))
    if (*budget == 0) return false;
  if (!document_set_finish(r->allowed, budget)) return false;
  ranking_allow_only(r->ranking, r->allowed);
  return r->has_narrowed = true;
}

static bool should_narrow(const struct search_reader *r) {
  if (!r->waits_to_narrow) return r->narrowing_cost < INFINITY;
  return (double)r->unsure_n * COST_CANDIDATE + (double)search_reader_texts(r) * r->text_cost >=
         r->narrowing_cost;
}

static bool rules_out(const void *intersection, const struct store_record *record) {
  return intersection_rules_out(intersection, record);
}

static bool is_sure(const struct search_reader *r, const struct store_record *record) {
  if (!r->has_narrowed || !r->is_decided) return r->conditions == 0;
  return r->located != NULL || intersection_proves_match(&r->filtered, record);
}

bool search_reader_plan(struct search_reader *r, const struct selection *s, struct plan *plan,
                        size_t *budget) {
  const struct index_version *version = search_pin_step(r->pin, budget);
  if (version == NULL) return false;
  if (r->stage == SEARCH_OPENS) {
    r->ranking = ranking_new(version, s->match, &s->statistics, budget);
    r->source.type = SOURCE_SEARCH;
    r->stage = SEARCH_COUNTS_WORDS;
  }
  if (r->ranking == NULL) {
    r->error = "The list cannot continue: the parameter after is from a search with other words or other "
               "declared fields. Start again at the first page.";
    r->choice.page = &r->source;
    return true;
  }
  if (r->stage == SEARCH_COUNTS_WORDS) {
    if (!ranking_count_words(r->ranking, budget) || !plan_find_sources(plan, budget)) return false;
    note_needs(r, plan, s, version);
    plan_add_skipping(plan, estimate_cost(r, plan, budget), budget);
    r->stage = SEARCH_SKIPS;
  }
  if (r->stage == SEARCH_SKIPS) {
    if (!plan_find_sources(plan, budget)) return false;
    choose_located(r, plan);
    r->narrows_first = r->narrowing_cost <= (double)ranking_counts(r->ranking).unread * COST_POSTING;
    budget_spend(budget, TREE_SEARCH_UNITS * plan->sources_n);
    r->stage = SEARCH_FINDS_CANDIDATES;
  }
  if ((r->narrows_first && !narrow(r, plan, budget)) || !ranking_find_candidates(r->ranking, budget))
    return false;
  r->choice = finish_choice(r, plan, s, budget);
  return true;
}

/* ---- Reading ---- */

void search_reader_rewind(struct search_reader *r, bool only_counts) {
  if (r->ranking == NULL) return;
  r->checked = NULL;
  r->is_counted = only_counts && r->source.sure == r->source.candidates;
  ranking_rewind(r->ranking);
}

const struct store_record *search_reader_next(struct search_reader *r, const struct plan *plan,
                                              struct score_range wanted, size_t *budget) {
  if (search_reader_is_at_end(r)) return NULL;
  if (!r->has_narrowed && should_narrow(r) && !narrow(r, plan, budget)) return NULL;
  const bool is_filtered = r->conditions == 0 || (r->has_narrowed && r->is_decided);
  ranking_set_use(r->ranking,
                  (struct ranking_use){.scores = wanted,
                                       .rules_out = r->has_narrowed && r->located == NULL ? rules_out : NULL,
                                       .argument = &r->filtered,
                                       .is_unscored = r->is_unscored,
                                       .reads_documents =
                                           !is_filtered || (r->reads_matches && r->choice.fallback == NULL)});
  const struct store_record *record = ranking_next(r->ranking, &r->score, budget);
  if (record == NULL) return NULL;
  r->is_sure = is_sure(r, record);
  r->unsure_n += !r->is_sure;
  return record;
}

bool search_reader_is_at_end(const struct search_reader *r) {
  return r->error != NULL || r->is_counted || ranking_is_at_end(r->ranking);
}

enum match_verdict search_reader_check(struct search_reader *r, uint64_t *cost, size_t *budget) {
  const uint64_t texts = search_reader_texts(r);
  const enum match_verdict verdict = ranking_check(r->ranking, r->checked, budget);
  if (verdict == VERDICT_MATCHES || verdict == VERDICT_FAILS) r->checked = NULL;
  *cost = (uint64_t)((double)(search_reader_texts(r) - texts) * r->text_cost);
  if (r->checked == NULL) *cost += COST_WALKED + (verdict == VERDICT_MATCHES ? COST_CANDIDATE : 0);
  return verdict;
}

uint64_t search_reader_texts(const struct search_reader *r) {
  return r->ranking != NULL ? ranking_counts(r->ranking).texts : 0;
}

size_t search_reader_memory_bytes(const struct search_reader *r) {
  return ranking_memory_bytes(r->ranking) + intersection_memory_bytes(&r->filtered) +
         (r->allowed != NULL ? document_set_memory_bytes(r->allowed) : 0);
}

void search_reader_close(struct search_reader *r) {
  ranking_free(r->ranking);
  intersection_close(&r->filtered);
  if (r->allowed != NULL) document_set_close(r->allowed);
  free(r->allowed);
  r->ranking = NULL;
  r->allowed = NULL;
}
