#include "query/scan.h"

#include "query/advice.h"

#include <assert.h>

/* Fetching a candidate costs this many units of the work budget. Evaluating its filters costs extra. */
enum {
  WALK_UNITS = 24,  /* for a step to the next document of the collection */
  ENTRY_UNITS = 64, /* for a step to the next entry of an index */
  RANGE_UNITS = 16, /* for opening a range */
};

/* The patience that it takes to pass an entry by its number, or in another way, and to read a document. */
enum { NUMBER_PATIENCE = 1, KEY_PATIENCE = 5, DOCUMENT_PATIENCE = 48 };

/* ---- Passes ---- */

static void begin_pass(struct scan *scan, enum scan_stage stage, const struct source *source, bool counts) {
  const struct query *query = &scan->selection->query;
  const uint64_t left = scan->first - scan->given;
  scan->stage = stage;
  scan->source = source;
  scan->is_counting = counts;
  /* One pass makes the whole count. A pass that only counts does not read the sure ranges. */
  assert(!counts || !scan->has_total);
  if (counts) scan->total = stage == SCAN_COUNTS ? source->sure : 0;
  scan->streams = scan->is_unordered || source_needs_no_sorting(source, query);
  scan->next = scan->ahead_taken = scan->ahead_added = 0;
  scan->is_reading = false;
  record_map_clear(&scan->seen);
  if (source->type == SOURCE_WORDS) plan_open_words(&scan->plan, &scan->words);
  if (source->type == SOURCE_SEARCH) search_reader_rewind(&scan->search, stage == SCAN_COUNTS);
  scan->best.n = 0;
  scan->best.max = (size_t)(query->keys_n > 0 || left < PLAN_PASS_MAX ? left : PLAN_PASS_MAX);
}

void scan_open(struct scan *scan, const struct store *store, struct slice collection,
               const struct selection *selection, const struct scan_goal *goal) {
  scan_open_view(scan, store_view_take_documents(store), store, collection, selection, goal);
}

void scan_open_view(struct scan *scan, struct store_view *view, const struct store *store,
                    struct slice collection, const struct selection *selection,
                    const struct scan_goal *goal) {
  const struct query *query = &selection->query;
  *scan = (struct scan){.selection = selection,
                        .view = view,
                        .place = selection->after_place,
                        .first = goal->first,
                        .is_unordered = goal->is_unordered,
                        .judge = {.query = query},
                        .best = {.query = query}};
  if (goal->after.n > 0) scan->place.id = goal->after;
  scan->has_place = selection->after.n > 0 || goal->after.n > 0;
  const struct store_record *any = store_view_after(scan->view, collection, (struct slice){0});
  if (any != NULL) scan->collection = store_record_collection(any);
  if (query->has_match) scan->search.pin = store_view_pin_search(view, store, collection);
  scan->search.keys_examined = &scan->keys_examined;
  size_t budget = SIZE_MAX;
  plan_open(&scan->plan, scan->view, store, scan->collection, query, goal, &budget);
  if (scan->has_place) scan->plan.goal.offset = 0; /* ranks count from the start of the list */
  scan->units += SIZE_MAX - budget;
  scan->stage = selection->has_short_cursor ? SCAN_RESUMES : SCAN_PLANS;
  if (selection->has_short_cursor) scan->record = store_view_get(view, store, collection, scan->place.id);
  if (scan->record != NULL)
    json_finder_begin(&scan->judge.finder, &query->paths, store_record_body(scan->record));
}

/* Takes the sort values from the document that a short cursor names, if they are still the same. */
static void resume_at_short_cursor(struct scan *scan, size_t *budget) {
  struct bytes cursor = {0};
  if (scan->record != NULL) {
    if (!json_finder_step(&scan->judge.finder, budget)) return;
    judge_place(&scan->judge, &scan->place);
    selection_write_short_cursor(scan->selection, &scan->place, &cursor);
  }
  if (!slice_equal(slice_of_bytes(&cursor), slice_of_bytes(&scan->selection->after)))
    scan->error = "The list cannot continue: the last document of the previous page was deleted or has other "
                  "sort values now, and its values were too long for the Link header. Start again at the "
                  "first page. To avoid this, sort by shorter values, or shorten the filters.";
  scan->stage = scan->error != NULL ? SCAN_IS_OVER : SCAN_PLANS;
  bytes_close(&cursor);
}

static void begin_page(struct scan *scan) {
  begin_pass(scan, SCAN_LOOKS, scan->plan.page, scan->plan.counts_with_page);
  if (scan->plan.searches_offset && !scan->has_place) scan->stage = SCAN_SEEKS;
}

/* Begins the first pass that the plan's choice needs. */
static void follow_plan(struct scan *scan) {
  const struct plan *plan = &scan->plan;
  scan->patience = plan->fallback != NULL ? plan->patience * DOCUMENT_PATIENCE : UINT64_MAX;
  if (plan->count != NULL && !plan->counts_with_page && !scan->has_total)
    begin_pass(scan, SCAN_COUNTS, plan->count, true);
  else
    begin_page(scan);
}

bool scan_plan(struct scan *scan, size_t *budget) {
  const struct plan *plan = &scan->plan;
  if (scan->stage != SCAN_PLANS) return true;
  scan->plan.after = scan->has_place ? &scan->place : NULL;
  if (plan->query->has_match ? !search_reader_plan(&scan->search, scan->selection, &scan->plan, budget)
                             : !plan_step(&scan->plan, budget))
    return false;
  scan->given = plan->skipped;
  scan->intersects_after = plan->intersection.parts_n > 0 ? plan->intersects_after : UINT64_MAX;
  follow_plan(scan);
  if (scan->intersects_after == 0) scan->stage = SCAN_INTERSECTS;
  return true;
}

static void intersect(struct scan *scan, size_t *budget) {
  struct plan *plan = &scan->plan;
  if (!intersection_step(&plan->intersection, &scan->keys_examined, budget)) return;
  const struct source *tried = scan->examined > 0 ? scan->source : NULL;
  scan->among = &plan->intersection;
  scan->intersects_after = UINT64_MAX;
  plan_use_intersection(plan, scan->has_total, budget);
  if (tried != NULL && tried != plan->page) scan->abandoned = tried;
  follow_plan(scan);
}

static void seek_offset(struct scan *scan, size_t *budget) {
  const struct plan *plan = &scan->plan;
  if (scan->offset_search == NULL)
    scan->offset_search =
        offset_search_new(scan->view, scan->collection, plan->page, plan->query, plan->goal.offset);
  const struct offset_result *result = offset_search_step(scan->offset_search, budget);
  if (result == NULL) return;
  scan->examined += result->examined;
  scan->given = result->passed;
  scan->place = result->place;
  scan->has_place = result->passed > 0;
  begin_pass(scan, SCAN_LOOKS, plan->page, false);
}

void scan_use_group_source(struct scan *scan, const struct source *source, bool has_intersection) {
  scan->has_group_source = true;
  scan->intersects_after = UINT64_MAX;
  if (has_intersection)
    scan->among = &scan->plan.intersection;
  else
    scan->plan.intersection.parts_n = 0;
  scan->plan.page = source;
  begin_pass(scan, SCAN_LOOKS, source, false);
}

/* Returns the scores with which a match can still get onto the page. */
static struct score_range scores_of_page(const struct scan *scan) {
  struct score_range range = ALL_SCORES;
  if (!query_is_ranked(&scan->selection->query)) return range;
  if (scan->best.n == scan->best.max) range.least = best_last(&scan->best)->place.score;
  if (scan->has_place) range.most = scan->place.score;
  return range;
}

/* Most matches of a common word belong to other pages. They are passed without a look at their documents,
 * unless the count needs the filters or the phrases. */
static const struct store_record *next_search_candidate(struct scan *scan, size_t *budget) {
  const struct score_range page = scores_of_page(scan), wanted = scan->is_counting ? ALL_SCORES : page;
  for (;;) {
    const struct store_record *record = search_reader_next(&scan->search, &scan->plan, wanted, budget);
    scan->error = scan->search.error;
    if (record == NULL) return NULL;
    const float score = scan->search.score;
    if (!scan->search.is_sure || (scan->stage != SCAN_COUNTS && score >= page.least && score <= page.most)) {
      budget_spend(budget, ENTRY_UNITS);
      return record;
    }
    scan->total++;
  }
}

static const struct store_record *next_word_candidate(struct scan *scan, size_t *budget) {
  /* It takes many at once, so that their cache misses overlap. */
  const bool has_few = scan->ahead_added - scan->ahead_taken <= SCAN_AHEAD_MAX / 4;
  while (has_few && scan->ahead_added - scan->ahead_taken < SCAN_AHEAD_MAX) {
    const struct store_record *record = word_reader_next(&scan->words, budget);
    if (record == NULL) break;
    reader_prefetch(record);
    scan->ahead[scan->ahead_added++ % SCAN_AHEAD_MAX] = record;
  }
  if (scan->ahead_taken == scan->ahead_added) return NULL;
  if (scan->ahead_taken + 2 < scan->ahead_added)
    reader_prefetch_more(scan->ahead[(scan->ahead_taken + 2) % SCAN_AHEAD_MAX]);
  budget_spend(budget, ENTRY_UNITS);
  return scan->ahead[scan->ahead_taken++ % SCAN_AHEAD_MAX];
}

static bool is_within_range(const struct scan *scan) {
  return scan->is_reading && !reader_is_at_end(&scan->reader);
}

static void spend_patience(struct scan *scan, uint64_t work) {
  if (scan->stage == SCAN_LOOKS) scan->patience -= smaller_of(scan->patience, work);
}

static void charge_reader(struct scan *scan, size_t *budget) {
  struct range_reader *reader = &scan->reader;
  if (reader->searches == 0 && reader->units == 0) return;
  budget_spend(budget, reader->searches * TREE_SEARCH_UNITS + reader->units);
  scan->keys_examined += reader->tested_n;
  const bool has_only_numbers = reader->keys == NULL && reader->range->tree != NULL;
  spend_patience(scan, reader->failed_n * (has_only_numbers ? NUMBER_PATIENCE : KEY_PATIENCE));
  reader->searches = reader->units = 0;
  reader->tested_n = reader->failed_n = 0;
}

/* Returns the next candidate. NULL means that the pass has ended, or has only spent some of the budget. A
 * call for each document would take a twentieth of a plain scan. */
__attribute__((always_inline)) static inline const struct store_record *next_candidate(struct scan *scan,
                                                                                       size_t *budget) {
  const struct source *source = scan->source;
  const struct query *query = &scan->selection->query;
  struct range_reader *reader = &scan->reader;
  if (source->type == SOURCE_SEARCH) return next_search_candidate(scan, budget);
  if (source->type == SOURCE_WORDS) return next_word_candidate(scan, budget);
  for (;;) {
    const struct store_record *record = scan->is_reading ? reader_next(reader) : NULL;
    charge_reader(scan, budget);
    if (record != NULL) {
      budget_spend(budget, source->type == SOURCE_INDEX ? ENTRY_UNITS : WALK_UNITS);
      return record;
    }
    if (scan->next == source->ranges_n || *budget == 0 || is_within_range(scan)) return NULL;
    budget_spend(budget, RANGE_UNITS);
    const struct range *range = &source->ranges[scan->next++];
    scan->is_reading = scan->stage != SCAN_COUNTS || !range->is_sure || range->may_repeat;
    if (scan->next > 1 && range->alternative != range[-1].alternative) record_map_clear(&scan->seen);
    if (scan->is_counting)
      reader_open_unordered(reader, scan->view, range, query);
    else
      reader_open_ordered(reader, scan->view, scan->collection, range, query,
                          scan->has_place ? &scan->place : NULL);
    reader_pass_failures(reader, scan->among);
    reader->only_counts = scan->stage == SCAN_COUNTS && range->is_sure;
    if (scan->plan.skipped > 0 && !scan->is_counting && !scan->has_place)
      reader_skip(reader, scan->plan.skipped);
  }
}

/* Like next_candidate(), for a search that walks another source. */
static const struct store_record *next_walked_match(struct scan *scan, size_t *budget) {
  if (scan->search.checked == NULL) scan->search.checked = next_candidate(scan, budget);
  const struct store_record *record = scan->search.checked;
  if (record == NULL) return NULL;
  const uint64_t texts = search_reader_texts(&scan->search);
  const enum match_verdict verdict = search_reader_check(&scan->search, budget);
  const double reads = search_plan_cost_in_entries(&scan->search.plan, verdict == VERDICT_MATCHES,
                                                   search_reader_texts(&scan->search) - texts);
  spend_patience(scan, (uint64_t)(reads * DOCUMENT_PATIENCE));
  if (verdict == VERDICT_UNKNOWN) scan->patience = 0;
  if (verdict == VERDICT_FAILS) spend_patience(scan, DOCUMENT_PATIENCE);
  scan->keys_examined += verdict == VERDICT_FAILS;
  return verdict == VERDICT_MATCHES ? record : NULL;
}

/* Tells why next_candidate() has returned NULL. */
static bool is_source_at_end(const struct scan *scan) {
  if (scan->search.checked != NULL) return false;
  if (scan->source->type == SOURCE_WORDS) return word_reader_is_at_end(&scan->words);
  if (scan->source->type == SOURCE_SEARCH) return search_reader_is_at_end(&scan->search);
  return scan->next >= scan->source->ranges_n && !is_within_range(scan);
}

static void end_pass(struct scan *scan) {
  if (scan->stage == SCAN_COUNTS && scan->total > 0 && !scan->plan.goal.only_counts) {
    scan->has_total = true;
    begin_page(scan);
    return;
  }
  scan->stage = scan->best.n > 0 ? SCAN_SORTS : SCAN_IS_OVER;
  scan->sorted_n = scan->best.n;
  scan->sorted_at = 0;
}

/* ---- Matches ---- */

static enum scan_result return_match(struct scan *scan, const struct ranked *match) {
  scan->record = match->document;
  scan->place = match->place;
  scan->has_place = !scan->is_unordered;
  scan->given++;
  return SCAN_MATCH;
}

/* Returns true if the total was counted earlier and equals `matches`, so that no more can be found. */
static bool found_all_matches(const struct scan *scan, uint64_t matches) {
  return scan->plan.count != NULL && !scan->is_counting && matches == scan->total;
}

/* The judge has not evaluated the filters for a sure range. */
static bool belongs_to_other_alternative(const struct range *range, const struct judge *judge) {
  return !range->is_sure && range->alternative != NULL && !judge_chose(judge, range->alternative);
}

/* Handles the match in scan->record: counts it, returns it to the caller, or keeps it for sorting. */
static enum scan_result handle_match(struct scan *scan, size_t *budget) {
  const struct query *query = &scan->selection->query;
  struct best *best = &scan->best;
  if (scan->is_reading && belongs_to_other_alternative(scan->reader.range, &scan->judge)) return SCAN_MORE;
  if (scan->is_counting) scan->total++;
  if (scan->stage == SCAN_COUNTS || scan->given == scan->first) return SCAN_MORE;
  struct ranked match = {.place.id = store_record_id(scan->record), .document = scan->record};
  judge_place(&scan->judge, &match.place);
  match.place.score = scan->search.score;
  if (scan->has_place && order_compare(query, &match.place, &scan->place) <= 0) return SCAN_MORE;
  if (scan->streams) {
    if (!scan->is_counting && (scan->given + 1 == scan->first || found_all_matches(scan, scan->given + 1)))
      scan->stage = SCAN_IS_OVER;
    return return_match(scan, &match);
  }
  if (best->n < best->max && scan->abandoned == NULL)
    scan->patience += scan->plan.patience_per_match * DOCUMENT_PATIENCE;
  best_add(best, &match, budget);
  if (found_all_matches(scan, scan->given + best->n) && best->n < best->max) {
    end_pass(scan);
  } else if (best->n == best->max && scan->is_reading && !scan->is_counting &&
             range_is_ordered(scan->reader.range) &&
             order_compare(query, &match.place, &best_last(best)->place) >= 0) {
    reader_stop_early(&scan->reader); /* the rest of this range sorts after all the kept matches */
  }
  return SCAN_MORE;
}

/* Only the judge can tell to which alternative a member of an intersection belongs. */
static bool is_known_to_match(const struct range_reader *reader, const struct store_record *record) {
  return reader->range->is_sure || (reader->among != NULL && reader->range->alternative == NULL &&
                                    intersection_proves_match(reader->among, record));
}

static enum scan_result examine_next_candidate(struct scan *scan, size_t *budget) {
  if (!scan->is_judging) {
    if (scan->stage == SCAN_LOOKS && scan->intersects_after == 0) {
      scan->stage = SCAN_INTERSECTS;
      return SCAN_MORE;
    }
    if (scan->stage == SCAN_LOOKS && scan->patience == 0) {
      scan->patience = UINT64_MAX;
      scan->abandoned = scan->source;
      begin_pass(scan, SCAN_LOOKS, scan->plan.fallback, false);
    }
    const bool walks = scan->search.pin != NULL && scan->source->type != SOURCE_SEARCH;
    scan->record = walks ? next_walked_match(scan, budget) : next_candidate(scan, budget);
    if (scan->record == NULL) {
      if (is_source_at_end(scan)) end_pass(scan);
      return SCAN_MORE;
    }
    spend_patience(scan, DOCUMENT_PATIENCE);
    if (scan->is_reading && scan->reader.range->may_repeat && !record_map_add(&scan->seen, scan->record))
      return SCAN_MORE;
    bool is_sure = scan->is_reading && is_known_to_match(&scan->reader, scan->record);
    if (scan->source->type == SOURCE_SEARCH) is_sure = scan->search.is_sure;
    if (is_sure && scan->stage == SCAN_COUNTS) return handle_match(scan, budget);
    scan->examined++;
    if (!is_sure)
      judge_begin(&scan->judge, store_record_body(scan->record));
    else if (scan->selection->query.keys_n > 0)
      judge_begin_match(&scan->judge, store_record_body(scan->record));
    else
      return handle_match(scan, budget);
  }
  const enum judgement judgement = judge_step(&scan->judge, budget);
  scan->is_judging = judgement == JUDGEMENT_MORE;
  if (judgement == JUDGEMENT_FAILS && scan->stage == SCAN_LOOKS) scan->intersects_after--;
  if (judgement != JUDGEMENT_HOLDS) return SCAN_MORE;
  return handle_match(scan, budget);
}

__attribute__((hot)) enum scan_result scan_next(struct scan *scan, size_t *budget) {
  struct best *best = &scan->best;
  budget_spend(budget, scan->units);
  scan->units = 0;
  if (scan->advisor != NULL && !advisor_step(scan->advisor, budget)) return SCAN_MORE;
  while (*budget > 0) {
    switch (scan->stage) {
    case SCAN_RESUMES:
      resume_at_short_cursor(scan, budget);
      break;
    case SCAN_PLANS:
      scan_plan(scan, budget);
      break;
    case SCAN_INTERSECTS:
      intersect(scan, budget);
      break;
    case SCAN_SEEKS:
      seek_offset(scan, budget);
      break;
    case SCAN_COUNTS:
    case SCAN_LOOKS:
      if (examine_next_candidate(scan, budget) == SCAN_MATCH) return SCAN_MATCH;
      break;
    case SCAN_SORTS: { /* heapsort: move the greatest match into the array element that the heap frees */
      const struct ranked last = best_take_last(best, budget);
      best->ranked[best->n] = last;
      if (best->n == 0) scan->stage = SCAN_GIVES;
      break;
    }
    case SCAN_GIVES:
      budget_spend(budget, 1);
      if (scan->sorted_at < scan->sorted_n) return return_match(scan, &best->ranked[scan->sorted_at++]);
      if (scan->sorted_n == best->max && scan->given < scan->first)
        begin_pass(scan, SCAN_LOOKS, scan->source, false);
      else
        scan->stage = SCAN_IS_OVER;
      break;
    case SCAN_IS_OVER:
      return SCAN_END;
    }
  }
  return SCAN_MORE;
}

void scan_want_more(struct scan *scan, uint64_t n) {
  scan->first += n;
  begin_pass(scan, SCAN_LOOKS, scan->source, false);
}

uint64_t scan_work_in_documents(const struct scan *scan) {
  enum { KEYS_PER_DOCUMENT = 16 };
  return scan->examined + scan->keys_examined / KEYS_PER_DOCUMENT;
}

size_t scan_memory_bytes(const struct scan *scan) {
  return scan->best.capacity * sizeof(struct ranked) + record_map_bytes(&scan->seen) +
         search_reader_memory_bytes(&scan->search) + plan_memory_bytes(&scan->plan) +
         offset_search_memory_bytes(scan->offset_search) + advisor_memory_bytes(scan->advisor);
}

struct store_view *scan_close(struct scan *scan) {
  advisor_free(scan->advisor);
  scan->advisor = NULL;
  offset_search_free(scan->offset_search);
  plan_close(&scan->plan);
  best_close(&scan->best);
  record_map_clear(&scan->seen);
  judge_close(&scan->judge);
  search_reader_close(&scan->search);
  return scan->view;
}
