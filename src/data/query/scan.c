#include "query/scan.h"

#include "base/simulated.h"
#include "filter/derivation.h"
#include "query/key_filter.h"
#include "query/sort_forms.h"

#include <assert.h>

/* Fetching a candidate costs this many units of the work budget. Evaluating its filters costs extra. */
enum {
  WALK_UNITS = 24,  /* for a step to the next document of the collection */
  ENTRY_UNITS = 64, /* for a step to the next entry of an index */
  RANGE_UNITS = 16, /* for opening a range */
};

/* ---- Candidates ---- */

/* Returns the scores with which a match can still get onto the page. */
static struct score_range scores_of_page(const struct scan *scan) {
  struct score_range range = ALL_SCORES;
  if (!query_is_ranked(&scan->report.selection->query)) return range;
  if (scan->best.n == scan->best.max) range.least = best_last(&scan->best)->place.score;
  if (scan->has_place) range.most = scan->report.place.score;
  return range;
}

/* Most matches of a common word belong to other pages. They are skipped without a look at their documents,
 * unless the count needs the filters or the phrases. */
static const struct store_record *next_search_candidate(struct scan *scan, size_t *budget) {
  const struct score_range page = scores_of_page(scan), wanted = scan->is_counting ? ALL_SCORES : page;
  for (;;) {
    const struct store_record *record = search_reader_next(&scan->search, &scan->plan, wanted, budget);
    scan->report.texts_examined = search_reader_texts(&scan->search);
    RARE_IF(scan->search.has_narrowed, "an intersection narrows a search");
    if (scan->search.has_narrowed)
      scan->report.intersected_indexes = scan->search.filtered.parts.used_indexes;
    if (record == NULL) return NULL;
    const float score = scan->search.score;
    if (!scan->search.is_sure ||
        (scan->stage != SCAN_COUNTING && score >= page.least && score <= page.most)) {
      budget_spend(budget, ENTRY_UNITS);
      return record;
    }
    scan->report.total++;
  }
}

static void open_search(struct scan *scan) {
  search_reader_rewind(&scan->search, scan->stage == SCAN_COUNTING);
}

static bool is_search_at_end(const struct scan *scan) {
  return search_reader_is_at_end(&scan->search);
}

static void open_words(struct scan *scan) {
  scan->ahead_taken = 0;
  scan->ahead_added = 0;
  RARE("a list reads the index of words");
  plan_open_words(&scan->plan, &scan->words);
}

static bool are_words_at_end(const struct scan *scan) {
  return word_reader_is_at_end(&scan->words) && scan->ahead_taken == scan->ahead_added;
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

static void spend_on_walk(struct scan *scan, uint64_t cost) {
  if (scan->stage == SCAN_SEARCHING) scan->walk_budget -= smaller_of(scan->walk_budget, cost);
}

static void charge_reader(struct scan *scan, size_t *budget) {
  struct range_reader *reader = &scan->reader;
  if (reader->searches == 0 && reader->units == 0) return;
  budget_spend(budget, reader->searches * TREE_SEARCH_UNITS + reader->units);
  scan->report.keys_examined += reader->tested_n;
  const bool has_only_numbers = reader->keys == NULL && reader->range->tree != NULL;
  const uint32_t each =
      has_only_numbers ? COST_MARK : cost_per_document(scan->report.source) * SKIPPED_PERCENT / 100;
  spend_on_walk(scan, reader->failed_n * each);
  reader->searches = 0;
  reader->units = 0;
  reader->tested_n = 0;
  reader->failed_n = 0;
}

/* A call for each document would take a twentieth of a scan of the collection. */
__attribute__((always_inline)) static inline const struct store_record *next_in_ranges(struct scan *scan,
                                                                                       size_t *budget) {
  const struct source *source = scan->report.source;
  const struct query *query = scan->plan.query;
  struct range_reader *reader = &scan->reader;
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
    scan->is_reading = scan->stage != SCAN_COUNTING || !range->is_sure || range->may_repeat;
    if (scan->next > 1 && range->alternative != range[-1].alternative) record_map_clear(&scan->seen);
    if (scan->is_counting)
      reader_open_unordered(reader, scan->report.view, range, query);
    else
      reader_open_ordered(reader, scan->report.view, scan->report.collection, range, query,
                          scan->has_place ? &scan->report.place : NULL);
    reader_skip_failures(reader, scan->among);
    reader->only_counts = scan->stage == SCAN_COUNTING && range->is_sure;
    if (scan->report.choice.skipped > 0 && !scan->is_counting && !scan->has_place)
      reader_skip(reader, scan->report.choice.skipped);
  }
}

/* A search that walks ranges takes only their documents that match its words. */
static const struct store_record *next_walked_match(struct scan *scan, size_t *budget) {
  if (scan->search.checked == NULL) scan->search.checked = next_in_ranges(scan, budget);
  const struct store_record *record = scan->search.checked;
  if (record == NULL) return NULL;
  uint64_t cost;
  const enum match_verdict verdict = search_reader_check(&scan->search, &cost, budget);
  spend_on_walk(scan, verdict == VERDICT_UNKNOWN ? UINT64_MAX : cost);
  RARE("a search walks an index or the collection");
  if (verdict == VERDICT_FAILS) scan->report.keys_examined++;
  scan->report.texts_examined = search_reader_texts(&scan->search);
  return verdict == VERDICT_MATCHES ? record : NULL;
}

static void open_ranges(struct scan *scan) {
  scan->next = 0;
  record_map_clear(&scan->seen);
}

static bool are_ranges_at_end(const struct scan *scan) {
  return scan->next >= scan->report.source->ranges_n && !is_within_range(scan) &&
         scan->search.checked == NULL;
}

/* One way to take candidates from a source. */
struct access_method {
  void (*open)(struct scan *);
  /* NULL means that the pass has ended, or has only spent some of the budget. */
  const struct store_record *(*next)(struct scan *, size_t *budget);
  bool (*is_at_end)(const struct scan *);
};
static const struct access_method by_ranges = {open_ranges, next_in_ranges, are_ranges_at_end},
                                  by_words = {open_words, next_word_candidate, are_words_at_end},
                                  by_search = {open_search, next_search_candidate, is_search_at_end},
                                  by_walked_search = {open_ranges, next_walked_match, are_ranges_at_end};

/* Returns how many matches the next pass may keep for sorting. */
static size_t count_kept_max(const struct scan *scan) {
  const uint64_t left = scan->report.goal.first - scan->report.given;
  const bool sorts_in_passes = scan->plan.query->keys_n == 0 || scan->report.goal.is_long;
  return (size_t)(sorts_in_passes ? smaller_of(left, PLAN_PASS_MAX) : left + scan->report.ahead);
}

/* ---- The order of an index ----
 *
 * Finding the sort values of each match and sorting by them is most of the work for a page. It is needless
 * while one range gives the documents in the list's order. */

enum { UNSORTED_BYTES_MAX = 16 * 1024 }; /* of a document, since scan_find_values() cannot pause */

static bool can_keep_index_order(const struct scan *scan) {
  const struct source *source = scan->report.source;
  const struct query *query = scan->plan.query;
  if (!scan->report.goal.defers_values || query->keys_n == 0 || query->has_match) return false;
  if (scan->is_counting || source->ranges_n != 1 || query_has_derived_key(query)) return false;
  const struct range *range = source->ranges;
  return range->tree != NULL && range->decides_order && range->alternative == NULL && !range->may_repeat;
}

/* Returns the first condition that the range leaves open, if that and all after it are tests of ids. */
static const struct condition *find_first_test(const struct query *query, const struct range *range) {
  const struct condition *first = query_conditions(query);
  if (!query->has_id_test || query->words_n > 0) return NULL;
  while (first != NULL && (range->met & query_condition_bit(query, first)) != 0) first = first->next;
  for (const struct condition *c = first; c != NULL; c = c->next)
    if (c->op != OPERATOR_ID_TEST) return NULL;
  return first;
}

void scan_find_values(struct scan *scan, const struct store_record *record, struct place *place,
                      size_t *budget) {
  const struct query *query = scan->plan.query;
  size_t left = SIZE_MAX;
  uint64_t sorted_paths = 0;
  assert(!scan->is_evaluating && record->body_bytes <= UNSORTED_BYTES_MAX);
  for (size_t i = 0; i < query->keys_n; i++) sorted_paths |= bit_at(query->keys[i].path);
  json_finder_begin(&scan->evaluator.finder, &query->paths, store_record_body(record));
  json_finder_restrict(&scan->evaluator.finder, sorted_paths);
  json_finder_step(&scan->evaluator.finder, &left);
  evaluator_place(&scan->evaluator, place);
  budget_spend(budget, SIZE_MAX - left);
}

/* The current match is the first behind the cursor. If the reader is in order, all later ones are behind it
 * too, and need no values. */
static void try_to_enter_index_order(struct scan *scan) {
  assert(!scan->streams && scan->best.n == 0);
  if (!scan->is_reading || !scan->reader.is_in_order || !can_keep_index_order(scan)) return;
  if (scan->report.record->body_bytes > UNSORTED_BYTES_MAX) return;
  scan->keeps_index_order = true;
  scan->streams = true;
}

/* From here on the scan sorts its matches, and continues after the latest one. */
static void leave_index_order(struct scan *scan, size_t *budget) {
  if (!scan->keeps_index_order) return;
  scan->keeps_index_order = false;
  scan->streams = false;
  scan->first_test = NULL;
  scan->best.max = count_kept_max(scan);
  if (scan->latest == NULL) return;
  scan_find_values(scan, scan->latest, &scan->report.place, budget);
  scan->report.lacks_values = false;
  scan->has_place = true;
}

/* ---- Passes ---- */

/* Documents from an index come in batches if the scan wants all of them, in any order, for groups, a sweep or
 * a derivation. An ordinary list stops early, or sifts its candidates by their bytes. That fails for the
 * candidates of the word index, which mostly have the text, although perhaps in another field. */
static bool can_list_batches(const struct scan *scan) {
  enum { CANDIDATES_MIN = 32 };
  const struct scan_report *report = &scan->report;
  const struct source *source = report->source;
  const struct query *query = scan->plan.query;
  const struct plan_choice *choice = &report->choice;
  if (source->candidates < CANDIDATES_MIN || (report->goal.disabled & NO_COLUMNS) != 0) return false;
  if (choice->intersection != scan->among || choice->is_for_groups || !leaf_scan_suits(query, scan->groups))
    return false;
  if (scan->method == &by_words) return choice->fallback == NULL || choice->fallback == source;

  const bool wants_all =
      report->goal.is_unordered || (query->derivation != NULL && (scan->is_counting || source->ordered == 0));
  if (!wants_all || scan->stage != SCAN_SEARCHING || scan->method != &by_ranges) return false;
  if (source->repeatable > 0 || source->type == SOURCE_COLLECTION || source->type == SOURCE_ID_RANGES)
    return false;

  /* A batch has documents of several ranges, so no decision may depend on the current one. */
  if (choice->fallback != NULL || source->ranges_n == 0 || source->ranges[0].alternative != NULL)
    return false;
  return source->sure < source->candidates || scan->groups != NULL;
}

static void begin_pass(struct scan *scan, enum scan_stage stage, const struct source *source, bool counts) {
  const struct query *query = &scan->report.selection->query;
  assert(source != NULL && !scan->is_evaluating && scan->report.given <= scan->report.goal.first);
  scan->stage = stage;
  scan->report.source = source;
  scan->is_counting = counts;
  /* One pass makes the whole count. A pass that only counts does not read the sure ranges. */
  assert(!counts || !scan->has_total);
  if (counts) scan->report.total = stage == SCAN_COUNTING ? source->sure : 0;
  assert(!scan->report.lacks_values);
  /* A cursor needs the values, because the range may have entries before it. */
  scan->keeps_index_order = !scan->has_place && can_keep_index_order(scan);
  scan->first_test = scan->keeps_index_order ? find_first_test(query, source->ranges) : NULL;
  scan->streams =
      scan->keeps_index_order || scan->report.goal.is_unordered || source_needs_no_sorting(source, query);
  scan->is_reading = false;
  scan->has_batch = false;
  scan->method = query->has_match ? &by_walked_search : &by_ranges;
  if (source->type == SOURCE_WORDS) scan->method = &by_words;
  if (source->type == SOURCE_SEARCH) scan->method = &by_search;
  scan->method->open(scan);
  scan->candidate_cost = query->has_match ? 0 : cost_per_document(source);
  scan->best.n = 0;
  scan->report.kept_n = 0;
  scan->best.max = count_kept_max(scan);
  scan->lists_batches = can_list_batches(scan);
}

void scan_open(struct scan *scan, const struct store *store, struct slice collection,
               const struct selection *selection, const struct scan_goal *goal) {
  scan_open_view(scan, store_view_take_documents(store), store, collection, selection, goal);
}

void scan_open_view(struct scan *scan, struct store_view *view, const struct store *store,
                    struct slice collection, const struct selection *selection,
                    const struct scan_goal *goal) {
  const struct query *query = &selection->query;
  memset(scan, 0, offsetof(struct scan, plan));
  scan->report = (struct scan_report){selection, view, .goal = *goal, .place = selection->after_place,
                                      .indexes = scan->plan.indexes};
  scan->best.query = query;
  evaluator_open(&scan->evaluator, query);
  scan->evaluator.checks_ambiguities = goal->ends_at_ambiguity || query->ends_at_ambiguity;
  /* Ranges and columns leave only those ambiguous values to the evaluator. */
  assert(!scan->evaluator.checks_ambiguities || (query->ambiguities & ~(unsigned)AMBIGUITIES_OF_RANGES) == 0);
  if (goal->after.n > 0) scan->report.place.id = goal->after;
  if (goal->after.n > 0 && query->keys_n > 0)
    memcpy(scan->report.place.values, goal->after_values, sizeof scan->report.place.values);
  scan->has_place = selection->after.n > 0 || goal->after.n > 0;
  const struct store_record *any = store_view_after(scan->report.view, collection, (struct slice){0});
  if (any != NULL) scan->report.collection = store_record_collection(any);
  if (query->has_match) {
    scan->search.pin = store_view_pin_search(view, store, collection);
    scan->report.search_pin = scan->search.pin;
  }
  if (goal->sorted_max > 0 && scan->has_place && any != NULL && !scan->evaluator.checks_ambiguities)
    scan->sorted_ahead = sorted_ahead_new(view, store, scan->report.collection, query);
  scan->search.keys_examined = &scan->report.keys_examined;
  size_t budget = SIZE_MAX;
  if (scan->has_place) scan->report.goal.offset = 0; /* ranks count from the start of the list */
  /* A long list may have few matches, so it is planned for one pass. See begin_next_pass(). */
  struct scan_goal planned = scan->report.goal;
  if (planned.is_long) planned.first = smaller_of(planned.first, PLAN_PASS_MAX);
  planned.is_long = false;
  plan_open(&scan->plan, view, store, scan->report.collection, query, &planned, &budget);
  scan->plan.after = scan->has_place ? &scan->report.place : NULL;
  scan->units += SIZE_MAX - budget;
  scan->stage = selection->has_short_cursor ? SCAN_RESUMING : SCAN_PLANNING;
  if (selection->has_short_cursor)
    scan->report.record = store_view_get(view, store, collection, scan->report.place.id);
  else
    sort_forms_note_cursor(scan);
  if (scan->report.record == NULL) return;
  evaluator_begin_match(&scan->evaluator, store_record_body(scan->report.record));
  if (query_has_derived_key(query))
    evaluator_begin_derivation(&scan->evaluator, store_record_body(scan->report.record));
}

void scan_restart(struct scan *scan, const struct store *store) {
  const struct scan_report old = scan->report;
  assert(old.collection.n > 0);
  scan_open_view(scan, scan_close(scan), store, old.collection, old.selection, &old.goal);
  scan->report.examined = old.examined;
  scan->report.keys_examined = old.keys_examined;
  scan->report.accounted.examined = old.accounted.examined;
  scan->report.accounted.keys_examined = old.accounted.keys_examined;
}

static bool has_temporary_values(const struct query *query) {
  return query->derivation != NULL && query->derivation->keep_values != NULL;
}

static void keep_derived_values(const struct query *query, struct place *place) {
  if (has_temporary_values(query)) query->derivation->keep_values(query->derivation, place);
}

/* Takes the sort values from the document that a short cursor names, if they are still the same. */
static void resume_at_short_cursor(struct scan *scan, size_t *budget) {
  struct bytes cursor = {0};
  if (scan->report.record != NULL) {
    if (evaluator_step(&scan->evaluator, budget) == EVALUATION_MORE) return;
    evaluator_place(&scan->evaluator, &scan->report.place);
    keep_derived_values(&scan->report.selection->query, &scan->report.place);
    selection_write_short_cursor(scan->report.selection, &scan->report.place, &cursor);
  }
  if (!slice_equal(slice_of_bytes(&cursor), slice_of_bytes(&scan->report.selection->after)))
    scan->report.error =
        "The list cannot continue: the last document of the previous page was deleted or has other "
        "sort values now, and its values were too long for the Link header. Start again at the "
        "first page. To avoid this, sort by shorter values, or shorten the filters.";
  scan->stage = scan->report.error != NULL ? SCAN_FINISHED : SCAN_PLANNING;
  if (scan->report.error == NULL) sort_forms_note_cursor(scan);
  bytes_close(&cursor);
}

static void begin_page(struct scan *scan) {
  begin_pass(scan, SCAN_SEARCHING, scan->report.choice.page, scan->report.choice.counts_with_page);
  if (scan->report.choice.searches_offset && !scan->has_place) scan->stage = SCAN_SEEKING;
}

/* Begins the first pass that the choice needs. */
static void follow(struct scan *scan, struct plan_choice c) {
  assert(!c.counts_with_page || (c.count == c.page && c.fallback == NULL && c.skipped == 0));
  /* A fallback continues after the latest match, so the matches need an order. */
  assert(c.fallback == NULL || (!scan->report.goal.is_unordered && c.skipped == 0));
  scan->report.choice = c;
  scan->walk_budget = c.fallback != NULL ? c.walk_budget : UINT64_MAX;
  scan->among = c.intersection != NULL && c.intersection->members != NULL ? c.intersection : NULL;
  scan->intersects_after = c.intersection != scan->among ? c.intersects_after : UINT64_MAX;
  if (scan->among != NULL) scan->report.intersected_indexes = scan->among->parts.used_indexes;
  if (c.count != NULL && !c.counts_with_page && !scan->has_total)
    begin_pass(scan, SCAN_COUNTING, c.count, true);
  else
    begin_page(scan);
  if (scan->intersects_after == 0) scan->stage = SCAN_INTERSECTING;
}

void scan_follow(struct scan *scan, struct plan_choice choice) {
  assert(scan->stage == SCAN_PLANNING && choice.skipped <= scan->report.goal.offset);
  RARE_IF(choice.skipped > 0, "ranks give an offset");
  scan->report.given = choice.skipped;
  scan->report.ranking = scan->search.ranking;
  scan->report.error = scan->search.error;
  follow(scan, choice);
}

const struct plan *scan_prepare(struct scan *scan, size_t *budget) {
  struct plan *plan = &scan->plan;
  assert(scan->stage == SCAN_PLANNING);
  if (!plan->query->has_match) {
    if (plan->choice.page != NULL) return plan;
    return plan_step(plan, budget) ? plan : NULL;
  }
  if (scan->search.choice.page != NULL) return plan;
  return search_reader_plan(&scan->search, scan->report.selection, plan, budget) ? plan : NULL;
}

static void stop_using_cache(struct scan *scan) {
  sorted_ahead_free(scan->sorted_ahead);
  scan->sorted_ahead = NULL;
}

/* Makes a scan that has just begun to follow its choice take its page from the cache, or sort ahead. */
static void look_for_cached_page(struct scan *scan, size_t *budget) {
  struct scan_report *report = &scan->report;
  if (sort_forms_needed_around(scan, &report->place) ||
      !sorted_ahead_helps(scan->sorted_ahead, &report->choice, &report->goal)) {
    stop_using_cache(scan);
    return;
  }
  const struct cached_page page =
      sorted_ahead_find(scan->sorted_ahead, &report->goal, report->place.id, budget);
  if (page.is_found) {
    report->total = page.total;
    report->goal.notes_forms = false; /* the cache does not have them */
    scan->stage = SCAN_RECALLING;
  } else {
    report->ahead = page.ahead;
    scan->best.max = count_kept_max(scan);
  }
}

bool scan_plan(struct scan *scan, size_t *budget) {
  if (scan->stage != SCAN_PLANNING) return true;
  if (scan_prepare(scan, budget) == NULL) return false;
  scan_follow(scan, scan->plan.query->has_match ? scan->search.choice : scan->plan.choice);
  if (scan->sorted_ahead != NULL) look_for_cached_page(scan, budget);
  return true;
}

static void intersect(struct scan *scan, size_t *budget) {
  struct scan_report *report = &scan->report;
  assert(report->choice.intersection == &scan->plan.intersection && scan->among == NULL);
  if (!intersection_step(report->choice.intersection, &report->keys_examined, budget)) return;
  const struct plan_choice choice = plan_use_intersection(&scan->plan, scan->has_total, budget);
  RARE_IF(report->examined > 0, "an intersection interrupts a walk");
  RARE_IF(choice.counts_with_page && report->total > 0, "an intersection counts again, with its page");
  if (report->examined > 0 && report->source != choice.page) report->abandoned = report->source;
  follow(scan, choice);
}

static void seek_offset(struct scan *scan, size_t *budget) {
  assert(scan->stage == SCAN_SEEKING);
  const struct plan *plan = &scan->plan;
  if (scan->offset_search == NULL)
    scan->offset_search =
        offset_search_new(plan->view, plan->collection, scan->report.source, plan->query, plan->goal.offset);
  const struct offset_result *result = offset_search_step(scan->offset_search, budget);
  if (result == NULL) return;
  RARE("an offset is found among several ranges");
  scan->report.examined += result->examined;
  scan->report.given = result->skipped;
  scan->report.place = result->place;
  scan->has_place = result->skipped > 0;
  begin_pass(scan, SCAN_SEARCHING, scan->report.source, false);
}

static void end_pass(struct scan *scan) {
  assert(scan->stage == SCAN_COUNTING || scan->stage == SCAN_SEARCHING);
  if (scan->stage == SCAN_COUNTING && scan->report.total > 0 && !scan->plan.goal.only_counts) {
    scan->has_total = true;
    begin_page(scan);
    return;
  }
  scan->stage = scan->best.n > 0 ? SCAN_SORTING : SCAN_FINISHED;
  scan->sorted_at = 0;
}

/* The last pass has kept as many matches as it could. If a long list has so many, it may need many more
 * passes. A source that is in order needs only one, which may be cheaper now. */
static void begin_next_pass(struct scan *scan) {
  const struct plan *plan = &scan->plan;
  const struct scan_goal *goal = &scan->report.goal;
  const struct source *cheapest = scan->report.source;
  for (size_t i = 0; goal->is_long && i < plan->sources_n; i++) {
    const struct source *source = &plan->sources[i];
    if (source->type != SOURCE_INDEX || source->ordered < source->candidates) continue;
    if (estimate_source_cost(source, plan->query, goal, 1) <
        estimate_source_cost(cheapest, plan->query, goal, 1))
      cheapest = source;
  }
  if (goal->is_long) scan->walk_budget = UINT64_MAX; /* the fallback was the best source for one pass */
  begin_pass(scan, SCAN_SEARCHING, cheapest, false);
}

/* ---- Matches ---- */

static enum scan_result return_match(struct scan *scan, const struct ranked *match) {
  scan->report.record = match->document;
  scan->report.place = match->place;
  scan->report.lacks_values = scan->keeps_index_order;
  scan->has_place = !scan->report.goal.is_unordered && !scan->keeps_index_order;
  scan->latest = match->document;
  scan->report.given++;
  return SCAN_MATCH;
}

/* Takes one step of SCAN_RECALLING. */
static enum scan_result recall_match(struct scan *scan, size_t *budget) {
  struct scan_report *report = &scan->report;
  bool needs_values = true;
  if (!scan->is_evaluating) {
    report->record = sorted_ahead_next(scan->sorted_ahead, budget);
    if (report->record == NULL) {
      scan->stage = SCAN_FINISHED;
      return SCAN_MORE;
    }
    report->examined++;
    needs_values = !scan->has_checked_cursor || !report->goal.defers_values ||
                   report->given + 1 == report->goal.first || report->record->body_bytes > UNSORTED_BYTES_MAX;
    if (needs_values) evaluator_begin_match(&scan->evaluator, store_record_body(report->record));
  }

  struct ranked match = {.place.id = store_record_id(report->record), .document = report->record};
  if (needs_values) {
    scan->is_evaluating = evaluator_step(&scan->evaluator, budget) == EVALUATION_MORE;
    if (scan->is_evaluating) return SCAN_MORE;
    evaluator_place(&scan->evaluator, &match.place);
  }
  if (scan->has_checked_cursor) {
    return_match(scan, &match);
    report->lacks_values = !needs_values;
    return SCAN_MATCH;
  }

  /* A cursor from before a write may have other values than its document, and so another page. */
  scan->has_checked_cursor = true;
  if (order_compare(scan->plan.query, &match.place, &report->place) != 0) {
    stop_using_cache(scan);
    report->total = 0;
    follow(scan, report->choice);
  }
  return SCAN_MORE;
}

/* Returns true if the total was counted earlier and equals `matches`, so that no more can be found. */
static bool found_all_matches(const struct scan *scan, uint64_t matches) {
  return scan->report.choice.count != NULL && !scan->is_counting && matches == scan->report.total;
}

/* The filters are not tested for a sure range, so the evaluator has chosen no alternative there. */
static bool belongs_to_other_alternative(const struct range *range, const struct evaluator *evaluator) {
  return !range->is_sure && range->alternative != NULL && !evaluator_chose(evaluator, range->alternative);
}

/* Handles the match in scan->report.record: counts it, returns it to the caller, or keeps it for sorting. */
static enum scan_result handle_match(struct scan *scan, size_t *budget) {
  const struct query *query = scan->plan.query;
  struct best *best = &scan->best;
  if (scan->is_reading && belongs_to_other_alternative(scan->reader.range, &scan->evaluator))
    return SCAN_MORE;
  if (scan->is_counting) scan->report.total++;
  if (scan->stage == SCAN_COUNTING || scan->report.given == scan->report.goal.first) return SCAN_MORE;
  struct ranked match = {.place.id = store_record_id(scan->report.record), .document = scan->report.record};
  if (!scan->keeps_index_order) evaluator_place(&scan->evaluator, &match.place);
  match.place.score = scan->search.score;
  if (scan->report.goal.notes_forms && !sort_forms_note_match(scan, &match.place)) return SCAN_MORE;
  /* An earlier page or pass has covered the matches up to report.place. */
  if (scan->has_place && order_compare(query, &match.place, &scan->report.place) <= 0) return SCAN_MORE;
  if (scan->report.goal.is_long && !scan->streams && best->n == 0) try_to_enter_index_order(scan);
  if (scan->streams) {
    if (!scan->is_counting && (scan->report.given + 1 == scan->report.goal.first ||
                               found_all_matches(scan, scan->report.given + 1)))
      scan->stage = SCAN_FINISHED;
    return return_match(scan, &match);
  }
  /* A walk that finds matches earns more time before its fallback takes over. */
  if (best->n < best->max && scan->report.choice.fallback != NULL && scan->report.abandoned == NULL)
    scan->walk_budget += scan->report.choice.budget_per_match;
  /* Derived values take memory only for a match that is kept. */
  if (has_temporary_values(query) &&
      (best->n < best->max || order_compare(query, &match.place, &best_last(best)->place) < 0))
    keep_derived_values(query, &match.place);
  if (scan->sorted_ahead != NULL) match.place.rank = (uint32_t)scan->rank;
  best_add(best, &match, budget);
  scan->report.kept_n = best->n;
  scan->report.kept_capacity = best->capacity;
  if (found_all_matches(scan, scan->report.given + best->n) && best->n < best->max) {
    end_pass(scan);
  } else if (best->n == best->max && scan->is_reading && !scan->is_counting &&
             range_is_ordered(scan->reader.range) &&
             order_compare(query, &match.place, &best_last(best)->place) >= 0) {
    scan->has_batch = scan->has_batch && !scan->reader.is_in_order;
    reader_stop_early(&scan->reader); /* the rest of this range sorts after all the kept matches */
  }
  return SCAN_MORE;
}

/* Only the evaluator can tell to which alternative a member of an intersection belongs. */
static bool is_known_to_match(const struct range_reader *reader, const struct store_record *record) {
  return reader->range->is_sure || (reader->among != NULL && reader->range->alternative == NULL &&
                                    intersection_proves_match(reader->among, record));
}

/* A reader fetches its first documents as it opens, so short scans never get here, and fill no cache. */
static bool can_use_columns(const struct scan *scan) {
  if (!scan->is_reading || !reader_is_in_leaves(&scan->reader)) return false;
  const struct range *range = scan->reader.range;
  const struct query *query = scan->plan.query;
  const struct plan_choice *choice = &scan->report.choice;
  const bool may_change_source =
      choice->intersection != NULL || (choice->fallback != NULL && choice->fallback != scan->report.source);
  const bool needs_fields = !range->is_sure || scan->groups != NULL || !range_is_ordered(range);
  return (scan->report.goal.disabled & NO_COLUMNS) == 0 && !may_change_source && needs_fields &&
         range->alternative == NULL && !range->may_repeat && leaf_scan_suits(query, scan->groups);
}

static bool is_page_full(const struct scan *scan) {
  return scan->best.n > 0 && scan->best.n == scan->best.max;
}

static void list_batch(struct scan *scan, struct batch_goal *goal, size_t *budget) {
  enum { LISTING_UNITS = 8192 }; /* a batch may take more than the budget has, but only so much */
  size_t n = 0, n_max, units = LISTING_UNITS;
  const struct store_record **records = leaf_scan_list(scan->leaves, &n_max);
  if (scan->method == &by_words && !scan->streams && !scan->is_counting)
    n_max = smaller_of(n_max, scan->best.max); /* see may_be_outside_page() */
  while (n < n_max && (records[n] = scan->method->next(scan, &units)) != NULL) n++;
  budget_spend(budget, LISTING_UNITS - units);
  const struct source *source = scan->report.source;
  if (source->undecided == 0) goal->met = source->met;
  leaf_scan_take_listed(scan->leaves, n, source->sure == source->candidates, goal, budget);
}

static void take_batch(struct scan *scan, size_t *budget) {
  const struct scan_report *report = &scan->report;
  struct batch_goal goal = {.counts = scan->is_counting,
                            .taker = scan->taker,
                            .only_counts =
                                scan->stage == SCAN_COUNTING || report->given == report->goal.first};
  if (scan->leaves == NULL) scan->leaves = leaf_scan_new(&scan->evaluator, scan->groups);
  if (scan->lists_batches) {
    list_batch(scan, &goal, budget);
    return;
  }

  /* In an ordered range, the first match after the page ends the reading, so it must not be skipped. */
  if (scan->is_counting || !range_is_ordered(scan->reader.range)) {
    if (scan->has_place) goal.after = &report->place;
    if (is_page_full(scan)) goal.last = &best_last(&scan->best)->place;
  }
  if ((goal.after != NULL && sort_forms_needed_around(scan, goal.after)) ||
      (goal.last != NULL && sort_forms_needed_around(scan, goal.last)))
    goal.after = goal.last = NULL;
  leaf_scan_use_cache(scan->leaves, report->view, report->collection, scan->reader.end - scan->reader.at);
  leaf_scan_take_batch(scan->leaves, &scan->reader, &goal, budget);
}

static enum scan_result examine_batch(struct scan *scan, size_t *budget) {
  if (!scan->has_batch) take_batch(scan, budget);
  const struct batch_step step = leaf_scan_next(scan->leaves);
  scan->has_batch = step.record != NULL;
  scan->report.examined += step.skipped;
  if (scan->has_batch) scan->report.examined++;
  if (scan->is_counting) scan->report.total += step.skipped_matches;
  if (scan->groups != NULL || scan->taker != NULL) scan->report.given += step.skipped_matches;
  if (step.record == NULL) return SCAN_MORE;
  budget_spend(budget, WALK_UNITS);
  scan->report.record = step.record;
  scan->rank = step.rank;
  scan->is_evaluating = !step.is_match;
  return step.is_match ? handle_match(scan, budget) : SCAN_MORE;
}

/* Searching a text costs far more than finding its sort values, and the word index gives its candidates in no
 * order. So a candidate is searched only if it could belong to the page. */
static bool may_be_outside_page(const struct scan *scan) {
  /* A count needs every match, and so does the search for one by accident. */
  if (scan->method != &by_words || scan->is_counting || scan->evaluator.checks_ambiguities) return false;
  return (is_page_full(scan) || scan->has_place) && !query_has_derived_key(scan->plan.query);
}

static bool is_outside_page(struct scan *scan, size_t *budget) {
  const struct query *query = scan->plan.query;
  const struct store_record *record = scan->report.record;
  if (!may_be_outside_page(scan) || record->body_bytes > UNSORTED_BYTES_MAX) return false;

  struct place place = {.id = store_record_id(record)};
  if (query->keys_n > 0) scan_find_values(scan, record, &place, budget);
  if (sort_forms_needed_around(scan, &place)) return false;
  return (is_page_full(scan) && order_compare(query, &place, &best_last(&scan->best)->place) > 0) ||
         (scan->has_place && order_compare(query, &place, &scan->report.place) <= 0);
}

enum candidate_state {
  CANDIDATE_NONE,       /* this step has found no new candidate; the stage may have changed */
  CANDIDATE_MATCHES,    /* report.record matches, and none of its fields are needed */
  CANDIDATE_EVALUATING, /* the evaluator has begun with report.record */
};

/* Takes the next candidate of the pass into scan->report.record. */
static inline enum candidate_state take_candidate(struct scan *scan, size_t *budget) {
  /* A walk that has wasted too much changes over to the plan's intersection, or to its fallback. */
  if (scan->stage == SCAN_SEARCHING && scan->intersects_after == 0) {
    leave_index_order(scan, budget);
    scan->stage = SCAN_INTERSECTING;
    return CANDIDATE_NONE;
  }
  if (scan->stage == SCAN_SEARCHING && scan->walk_budget == 0) {
    scan->walk_budget = UINT64_MAX;
    RARE("a walk changes over to its fallback");
    scan->report.abandoned = scan->report.source;
    leave_index_order(scan, budget);
    begin_pass(scan, SCAN_SEARCHING, scan->report.choice.fallback, false);
  }

  scan->rank = 0;
  /* The usual method is called directly, so that it is inlined. */
  scan->report.record =
      scan->method == &by_ranges ? next_in_ranges(scan, budget) : scan->method->next(scan, budget);
  if (scan->report.record == NULL) {
    if (scan->method->is_at_end(scan)) end_pass(scan);
    return CANDIDATE_NONE;
  }
  spend_on_walk(scan, scan->candidate_cost);
  if (scan->is_reading && scan->reader.range->may_repeat) {
    const bool is_new = record_map_add(&scan->seen, scan->report.record);
    if (!is_new) return CANDIDATE_NONE;
  }

  if (scan->keeps_index_order &&
      (!scan->reader.is_in_order || scan->report.record->body_bytes > UNSORTED_BYTES_MAX))
    leave_index_order(scan, budget);

  /* A sure match needs the evaluator only to find its sort values. */
  const bool is_sure =
      scan->is_reading ? is_known_to_match(&scan->reader, scan->report.record) : scan->search.is_sure;
  if (is_sure && scan->stage == SCAN_COUNTING) return CANDIDATE_MATCHES;
  scan->report.examined++;
  if (is_outside_page(scan, budget)) return CANDIDATE_NONE;
  if (is_sure && (scan->keeps_index_order || scan->report.selection->query.keys_n == 0))
    return CANDIDATE_MATCHES;
  if (is_sure)
    evaluator_begin_match(&scan->evaluator, store_record_body(scan->report.record));
  else if (scan->first_test != NULL)
    evaluator_begin_at(&scan->evaluator, store_record_body(scan->report.record), scan->first_test);
  else
    evaluator_begin(&scan->evaluator, store_record_body(scan->report.record));
  return CANDIDATE_EVALUATING;
}

/* Takes one step of SCAN_COUNTING or SCAN_SEARCHING. An unfinished evaluation comes first, then the rest of a
 * batch, and only then a new batch or candidate. */
static enum scan_result examine_next_candidate(struct scan *scan, size_t *budget) {
  if (!scan->is_evaluating) {
    if (scan->lists_batches && may_be_outside_page(scan)) scan->lists_batches = false;
    if (scan->lists_batches && !scan->has_batch && scan->method->is_at_end(scan)) {
      end_pass(scan);
      return SCAN_MORE;
    }
    if (scan->has_batch || scan->lists_batches || can_use_columns(scan)) return examine_batch(scan, budget);
    const enum candidate_state state = take_candidate(scan, budget);
    if (state == CANDIDATE_NONE) return SCAN_MORE;
    if (state == CANDIDATE_MATCHES) return handle_match(scan, budget);
  }
  const size_t budget_before = *budget;
  const enum evaluation evaluation = evaluator_step(&scan->evaluator, budget);
  scan->is_evaluating = evaluation == EVALUATION_MORE;
  /* A text that must be folded costs many times a document's price, and the word index would spare most. */
  const struct source *fallback = scan->report.choice.fallback;
  if (fallback != NULL && fallback->type == SOURCE_WORDS && budget_before - *budget > scan->candidate_cost)
    spend_on_walk(scan, budget_before - *budget - scan->candidate_cost);
  if (evaluation == EVALUATION_FAILS && scan->stage == SCAN_SEARCHING) scan->intersects_after--;
  if (evaluation != EVALUATION_HOLDS) return SCAN_MORE;
  if (scan->evaluator.checks_ambiguities && scan->evaluator.ambiguity.condition != NULL) {
    scan->report.error = "A document matches the filter only by accident.";
    scan->report.ambiguity = scan->evaluator.ambiguity;
    scan->stage = SCAN_FINISHED;
    return SCAN_MORE;
  }
  return handle_match(scan, budget);
}

size_t scan_take_opening_units(struct scan *scan) {
  const size_t units = scan->units;
  scan->units = 0;
  return units;
}

__attribute__((hot)) enum scan_result scan_next(struct scan *scan, size_t *budget) {
  struct best *best = &scan->best;
  budget_spend(budget, scan_take_opening_units(scan));
  while (*budget > 0) {
    switch (scan->stage) {
    case SCAN_RESUMING:
      resume_at_short_cursor(scan, budget);
      break;
    case SCAN_PLANNING:
      scan_plan(scan, budget);
      break;
    case SCAN_RECALLING:
      if (recall_match(scan, budget) == SCAN_MATCH) return SCAN_MATCH;
      break;
    case SCAN_INTERSECTING:
      intersect(scan, budget);
      break;
    case SCAN_SEEKING:
      seek_offset(scan, budget);
      break;
    case SCAN_COUNTING:
    case SCAN_SEARCHING:
      if (examine_next_candidate(scan, budget) == SCAN_MATCH) return SCAN_MATCH;
      break;
    case SCAN_SORTING:
      if (best_sort(best, budget)) scan->stage = scan->sorted_ahead != NULL ? SCAN_SAVING : SCAN_RETURNING;
      break;
    case SCAN_SAVING:
      if (sorted_ahead_save(scan->sorted_ahead, best->ranked, scan->report.kept_n,
                            scan->report.kept_n < best->max, scan->report.total, budget))
        scan->stage = SCAN_RETURNING;
      break;
    case SCAN_RETURNING:
      budget_spend(budget, 1);
      if (scan->sorted_at < scan->report.kept_n && scan->report.given < scan->report.goal.first)
        return return_match(scan, &best->ranked[scan->sorted_at++]);
      if (scan->report.kept_n == best->max && scan->report.given < scan->report.goal.first)
        begin_next_pass(scan);
      else
        scan->stage = SCAN_FINISHED;
      break;
    case SCAN_FINISHED:
      if (scan->report.given == scan->report.goal.first) leave_index_order(scan, budget);
      best_close(best);
      scan->report.kept_capacity = 0;
      scan->report.group_searches = scan->reader.group_searches;
      scan->report.has_ended = true;
      return SCAN_END;
    }
  }
  return SCAN_MORE;
}

bool scan_has_taken_all(const struct scan *scan) {
  return scan->stage == SCAN_SEARCHING && !scan->has_batch && scan->method->is_at_end(scan);
}

enum scan_result scan_next_for_groups(struct scan *scan, struct groups *groups, size_t *budget) {
  assert(scan->report.goal.is_unordered && scan->report.goal.first == UINT64_MAX &&
         !scan->report.goal.counts);
  if (scan->groups == NULL) {
    scan->groups = groups;
    scan->lists_batches = scan->report.source != NULL && can_list_batches(scan);
  }
  const enum scan_result result = scan_next(scan, budget);
  if (result != SCAN_MATCH) return result;
  groups_begin_document(groups, store_record_id(scan->report.record), store_record_body(scan->report.record));
  if (scan->has_batch) leaf_scan_give_fields(scan->leaves);
  return result;
}

enum scan_result scan_next_untaken(struct scan *scan, struct row_taker *taker, size_t *budget) {
  assert(scan->report.goal.is_unordered && scan->report.goal.first == UINT64_MAX &&
         !scan->report.goal.counts);
  scan->taker = taker;
  return scan_next(scan, budget);
}

void scan_want_more(struct scan *scan, uint64_t n) {
  assert(scan->report.has_ended && scan->report.given == scan->report.goal.first);
  assert(scan->sorted_ahead == NULL);
  scan->report.has_ended = false;
  scan->report.goal.first += n;
  begin_pass(scan, SCAN_SEARCHING, scan->report.source, false);
}

uint64_t scan_work_in_documents(const struct scan_report *report) {
  return report->examined + report->keys_examined / KEYS_PER_EXAMINED;
}

size_t scan_memory_bytes(const struct scan *scan) {
  return scan->best.capacity * sizeof(struct ranked) + record_map_bytes(&scan->seen) +
         search_reader_memory_bytes(&scan->search) + plan_memory_bytes(&scan->plan) +
         offset_search_memory_bytes(scan->offset_search) + leaf_scan_memory_bytes(scan->leaves) +
         sorted_ahead_memory_bytes(scan->sorted_ahead);
}

struct store_view *scan_close(struct scan *scan) {
  leaf_scan_free(scan->leaves);
  scan->leaves = NULL;
  stop_using_cache(scan);
  offset_search_free(scan->offset_search);
  plan_close(&scan->plan);
  best_close(&scan->best);
  record_map_clear(&scan->seen);
  evaluator_close(&scan->evaluator);
  search_reader_close(&scan->search);
  return scan->report.view;
}
