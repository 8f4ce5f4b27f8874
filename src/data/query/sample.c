#include "query/sample.h"

#include <assert.h>

#include "base/random.h"
#include "store/search.h"

enum {
  OPERATION_UNITS = 256, /* of one operation on a store */
  /* All work is done in steps of this size, so that its count does not depend on the caller's budgets. */
  STEP_UNITS = 4096,
};

/* ---- The store ---- */

static void apply(struct sample *s, struct command command) {
  struct store_result result;
  command.collection = s->collection;
  const size_t bytes = command_size(&command);
  command_encode(&command, bytes_reserve(&s->command, bytes));
  const int error = store_apply(s->store, store_revision(s->store) + 1, s->command.data, bytes, &result);
  assert(error == 0);
  (void)error;
  store_result_close(&result);
}

static void open_store(struct sample *s) {
  s->store = store_new(s->seed);
  s->parts_done = 0;
  s->n = 0;
  s->bytes = 0;
  s->store_bytes = 0;
  if (s->search.n > 0)
    apply(s, (struct command){.type = COMMAND_DECLARE_SEARCH, .body = slice_of_bytes(&s->search)});
}

static bool free_store_step(struct sample *s, size_t *budget) {
  enum { RECORD_UNITS = 64 };
  for (; s->store != NULL && *budget > 0; budget_spend(budget, STEP_UNITS))
    if (store_free_step(s->store, STEP_UNITS / RECORD_UNITS)) s->store = NULL;
  return s->store == NULL;
}

static uint64_t measure_store(const struct sample *s) {
  enum { RECORD_BYTES = 128 }; /* beside its body */
  struct store_index index;
  uint64_t bytes = s->bytes + s->n * RECORD_BYTES + store_search_status(s->store, s->collection).memory_bytes;
  for (size_t i = 0; store_index_at(s->store, i, &index); i++) bytes += index.memory_bytes;
  return bytes;
}

/* Returns the document at a position below s->all_n, which is scaled if the collection has changed, or NULL.
 */
static const struct store_record *document_at(const struct sample *s, const struct store_view *view,
                                              uint64_t at) {
  const struct record_tree *documents = store_view_documents(view);
  const uint64_t n = store_view_count(view, s->collection),
                 first = record_tree_rank(documents, &(struct record_key){.collection = s->collection});
  struct store_record *const *records;
  return n > 0 && record_tree_run_at(documents, first + at * n / s->all_n, &records) > 0 ? records[0] : NULL;
}

/* Indexing takes time for each element of an array. Returns how many documents have a bearable number of
 * them. It counts the commas at the beginnings of a few documents. */
static uint64_t most_documents_for_arrays(const struct sample *s, const struct store_view *view) {
  enum { PROBES = 8, PROBED_BYTES = 16 * 1024, ORDINARY_VALUES = 64, ELEMENTS_MAX = 32 * 1024 };
  uint64_t elements = 0;
  for (uint64_t i = 0; i < PROBES; i++) {
    const struct slice body = store_record_body(document_at(s, view, s->all_n * i / PROBES));
    uint64_t commas = 0;
    for (size_t at = 0; at < body.n && at < PROBED_BYTES; at++) commas += body.at[at] == ',';
    elements += commas - smaller_of(commas, ORDINARY_VALUES);
  }
  return ELEMENTS_MAX / (elements / PROBES + 1);
}

void sample_open(struct sample *s, const struct scan_report *scan, const struct store *store,
                 size_t documents_max, const uint8_t seed[JSON_SEED_BYTES]) {
  _Static_assert((int)JSON_SEED_BYTES >= (int)STORE_HASH_KEY_BYTES, "the seed is the store's key");
  const uint64_t average_bytes =
      store_collection_bytes(store, scan->collection) / (store_count(store, scan->collection) + 1);
  *s = (struct sample){.collection = {s->name, scan->collection.n},
                       .all_n = store_view_count(scan->view, scan->collection)};
  assert(s->all_n > 0 && s->collection.n <= sizeof s->name);
  memcpy(s->name, scan->collection.at, s->collection.n);
  s->parts_n = smaller_of(smaller_of(s->all_n, documents_max), 1 + SAMPLE_BYTES / (average_bytes + 1));
  s->parts_n = smaller_of(s->parts_n, most_documents_for_arrays(s, scan->view));
  memcpy(s->seed, seed, sizeof s->seed);
  const struct store_record *search = store_search_declaration(store, scan->collection);
  if (scan->selection->query.has_match && search != NULL)
    bytes_append_slice(&s->search, store_record_body(search));
  open_store(s);
}

bool sample_shrink_step(struct sample *s, size_t *budget) {
  assert(!s->current.is_open);
  if (!free_store_step(s, budget)) return false;
  s->parts_n /= 4;
  open_store(s);
  return true;
}

/* The position within a part is random, since values may repeat with the ids. */
static void copy_next_document(struct sample *s, const struct store_view *view, size_t *budget) {
  enum { COPIED_PER_UNIT = 4 };
  struct random random = {s->parts_done};
  const uint64_t at = s->parts_done * s->all_n / s->parts_n, end = ++s->parts_done * s->all_n / s->parts_n;
  const struct store_record *record = document_at(s, view, at + random_below(&random, end - at));
  budget_spend(budget, TREE_SEARCH_UNITS);
  if (record == NULL) return;
  const struct slice body = store_record_body(record);
  if (s->bytes + body.n > 2 * (uint64_t)SAMPLE_BYTES) return;
  apply(s, (struct command){.type = COMMAND_PUT, .id = store_record_id(record), .body = body});
  if (body.n > SAMPLE_BYTES / 16) bytes_close(&s->command);
  s->n++;
  s->bytes += body.n;
  budget_spend(budget, OPERATION_UNITS + body.n / COPIED_PER_UNIT);
}

bool sample_prepare(struct sample *s, const struct store *store, size_t *budget) {
  enum { OPERATIONS = STEP_UNITS / OPERATION_UNITS };
  struct store_view *view = s->parts_done < s->parts_n ? store_view_take_records(store) : NULL;
  while (*budget > 0 && s->parts_done < s->parts_n) copy_next_document(s, view, budget);
  if (view != NULL) s->store_bytes = measure_store(s);
  store_view_free(view);
  while (*budget > 0 && !sample_is_too_large(s)) {
    if (store_has_index_work(s->store))
      budget_spend(budget, 1 + OPERATION_UNITS * store_build_indexes_step(s->store, OPERATIONS));
    else if (store_has_search_work(s->store))
      budget_spend(budget, 1 + OPERATION_UNITS * store_search_step(s->store, OPERATIONS));
    else
      return true;
    s->store_bytes = measure_store(s);
  }
  return false;
}

void sample_declare_index(struct sample *s, struct slice name, bool is_caseless) {
  apply(s, (struct command){.type = is_caseless ? COMMAND_DECLARE_CASELESS_ORDER : COMMAND_DECLARE_INDEX,
                            .id = name,
                            .has_high_limits = !is_caseless});
}

void sample_remove_index(struct sample *s, struct slice name) {
  apply(s, (struct command){.type = COMMAND_REMOVE_INDEX, .id = name});
}

/* ---- Scans ---- */

static void open_scan(struct sample *s, const struct selection *selection, const struct scan_goal *goal) {
  struct sample_scan *c = &s->current;
  c->is_open = true;
  scan_open(&c->scan, s->store, s->collection, selection, goal);
  s->results[s->run] = (struct run_result){.planning_units = scan_take_opening_units(&c->scan)};
  if (selection->grouping == NULL) return;
  groups_open(&c->groups, selection->grouping, s->seed);
  groups_limit(&c->groups, selection->offset, selection->limit, 0);
  c->walk = group_walk_new(&c->scan, &c->groups);
}

static void close_scan(struct sample_scan *c) {
  if (!c->is_open) return;
  if (c->walk != NULL) {
    group_walk_free(c->walk);
    groups_close(&c->groups);
  }
  store_view_free(scan_close(&c->scan));
  c->walk = NULL;
  c->is_open = false;
  c->is_planned = false;
}

/* Returns true when the scan has ended. */
static bool continue_scan(struct sample_scan *c, struct run_result *result, size_t *budget) {
  /* Arrays can give a few documents very many groups. Such a scan is cut short, to bound its memory. */
  size_t left = STEP_UNITS;
  bool has_ended = false;
  const bool plans = !c->is_planned;
  if (plans) {
    c->is_planned = scan_prepare(&c->scan, &left) != NULL;
  } else if (c->walk != NULL) {
    has_ended = group_walk_step(c->walk, &left) || groups_memory_bytes(&c->groups) > SAMPLE_GROUPS_BYTES_MAX;
  } else {
    while (left > 0 && !has_ended) has_ended = scan_next(&c->scan, &left) == SCAN_END;
  }
  *(plans ? &result->planning_units : &result->units) += STEP_UNITS - left;
  budget_spend(budget, 1 + STEP_UNITS - left);
  return has_ended;
}

/* ---- Estimates ----
 *
 * Most work grows with the collection. But the work for a page in an index's order grows with the page, and a
 * short page stands for less than one match of the sample. So one scan finds the first match, and another
 * finds a few. Their difference is the cost of a match, and the rest grows with the collection. */

enum {
  MORE_MATCHES = 16,
  FIRST_MATCH_SLACK = 4, /* by chance, the first match may cost as much as so many others */
};

/* Corrects the work of a scan in two ways in which a collection differs from its sample. A value that repeats
 * in the sample has far more entries in the collection, and they share the searches for its ends. And a
 * document that an index names is seldom cached there, so it costs as much as three in a plain scan. That is
 * not added for groups: they often read one document each, and are no more in the collection. */
static uint64_t units_in_collection(const struct sample *s, const struct scan_report *scan, uint64_t units) {
  enum { CACHE_MISS_UNITS = 128 };
  const double unsampled = 1 - 1 / sample_scale(s);
  const bool has_misses = scan->selection->grouping == NULL && scan->source != NULL &&
                          scan->source->type != SOURCE_COLLECTION && scan->source->type != SOURCE_ID_RANGES;
  units -= (uint64_t)(unsampled * (double)smaller_of(units, scan->group_searches * TREE_SEARCH_UNITS));
  return has_misses ? units + (uint64_t)(unsampled * (double)(scan->examined * CACHE_MISS_UNITS)) : units;
}

static uint64_t scale_down(const struct sample *s, uint64_t n) {
  return n == UINT64_MAX ? n : (uint64_t)((double)n / sample_scale(s));
}

static bool has_short_page(const struct sample *s, const struct scan_goal *goal) {
  return s->n < s->all_n && !goal->only_counts && goal->first != UINT64_MAX &&
         scale_down(s, goal->first - goal->offset) < MORE_MATCHES;
}

/* Turns the goal into that of the current run. Returns false if the estimate does not need that run. */
static bool adapt_goal(const struct sample *s, struct scan_goal *goal) {
  if ((s->run == RUN_SCALED) == has_short_page(s, goal)) return false;
  if (s->run == RUN_WITH_COUNT && !goal->counts) return false;
  if (s->run == RUN_MORE_MATCHES && s->results[RUN_FIRST_MATCH].matches == 0) return false;
  goal->offset = scale_down(s, goal->offset);
  if (s->run == RUN_SCALED) {
    goal->first = goal->only_counts ? goal->first : scale_down(s, goal->first);
  } else {
    goal->first = goal->offset + (s->run == RUN_MORE_MATCHES ? MORE_MATCHES : 1);
    goal->counts = s->run == RUN_WITH_COUNT;
  }
  return true;
}

static double excess(double x, double over) {
  return x > over ? x - over : 0;
}

static struct estimate estimate_short_page(const struct sample *s, const struct scan_goal *goal) {
  const struct run_result *more = &s->results[RUN_MORE_MATCHES];
  const double scale = sample_scale(s), first = (double)s->results[RUN_FIRST_MATCH].units,
               counted = (double)s->results[RUN_WITH_COUNT].units;
  struct estimate e = {.units = scale * first, .has_few_matches = more->matches < 2};
  if (more->matches == 1) { /* it may have come early by chance; the search for a second one has read all */
    const uint64_t times = smaller_of(s->all_n / s->n, goal->first - goal->offset);
    e.units += excess((double)(times * more->units), e.units);
  } else if (more->matches > 1) {
    const double each = excess((double)more->units, first) / (double)(more->matches - 1);
    const uint64_t matches =
        smaller_of(goal->first - goal->offset, (uint64_t)(scale * (double)more->matches));
    e.units = scale * excess(first, FIRST_MATCH_SLACK * each) + each * (double)matches;
  }
  if (!goal->counts) return e;
  /* A count can also save work, since it tells when all matches are found. */
  if (counted < first && scale * counted < e.units) e.units = scale * counted;
  e.units += scale * excess(counted, first);
  return e;
}

bool sample_estimate(struct sample *s, const struct selection *selection, const struct scan_goal *goal,
                     struct estimate *estimate, size_t *budget) {
  /* A collection gets advice while it is small, although an index's constant costs then outweigh its gain. In
   * a tiny one, only the examined documents count. */
  enum { FREE_PLANNING_UNITS = 4096, TINY_DOCUMENTS = 32 };
  const bool can_run =
      !selection->query.has_match || store_search_status(s->store, s->collection).state == SEARCH_READY;
  /* After a pause, s->run and its open scan say where to continue. */
  for (; s->run < SAMPLE_RUNS; s->run++) {
    struct sample_scan *c = &s->current;
    struct scan_goal adapted = *goal;
    adapted.disabled |= NO_COLUMNS; /* the advice must hold for a node that has no memory for a cache */
    if (!c->is_open) s->results[s->run] = (struct run_result){0};
    if (!can_run || !adapt_goal(s, &adapted)) continue;
    if (!c->is_open) open_scan(s, selection, &adapted);
    do {
      if (*budget == 0) return false;
    } while (!continue_scan(c, &s->results[s->run], budget));
    struct run_result *result = &s->results[s->run];
    const struct scan_report *scan = &c->scan.report;
    result->units = units_in_collection(s, scan, result->units);
    result->matches = scan->given - smaller_of(scan->given, adapted.offset);
    if (scan->source != NULL) result->indexes_n = (size_t)__builtin_popcount(scan->source->used_indexes);
    if (s->all_n < TINY_DOCUMENTS) *result = (struct run_result){.units = scan->examined * OPERATION_UNITS};
    close_scan(c);
  }
  s->run = 0;
  const bool is_short = has_short_page(s, goal);
  const struct run_result *main = &s->results[is_short ? RUN_FIRST_MATCH : RUN_SCALED];
  *estimate = is_short ? estimate_short_page(s, goal)
                       : (struct estimate){.units = sample_scale(s) * (double)main->units};
  estimate->indexes_n = main->indexes_n;
  estimate->units += excess((double)main->planning_units, FREE_PLANNING_UNITS);
  return true;
}

size_t sample_memory_bytes(const struct sample *s) {
  const struct sample_scan *c = &s->current;
  if (s->store == NULL) return 0;
  return SAMPLE_STEP_BYTES / 2 + (size_t)s->store_bytes + (c->is_open ? scan_memory_bytes(&c->scan) : 0) +
         (c->walk != NULL ? groups_memory_bytes(&c->groups) : 0);
}

bool sample_close_step(struct sample *s, size_t *budget) {
  close_scan(&s->current);
  bytes_close(&s->command);
  bytes_close(&s->search);
  return free_store_step(s, budget);
}
