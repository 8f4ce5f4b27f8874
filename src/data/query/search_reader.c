#include "query/search_reader.h"

#include <stdlib.h>

#include "base/memory.h"
#include "search/document_set.h"

/* ---- Narrowing by the filters ---- */

/* Locates the source's next documents. Returns false after the last. */
static bool locate_next_documents(struct search_reader *r, const struct plan *plan, size_t *budget) {
  struct range_reader *reader = &r->range;
  if (reader_is_at_end(reader)) {
    if (r->opened_ranges_n == r->plan.located->ranges_n) return false;
    reader_open_unordered(reader, plan->view, &r->plan.located->ranges[r->opened_ranges_n++], plan->query);
    reader_pass_failures(reader, NULL);
    reader->only_counts = true;
  }
  const struct store_record *records[READER_BATCH_MAX];
  size_t n = 0;
  while (n < READER_BATCH_MAX && (records[n] = reader_next(reader)) != NULL) n++;
  document_set_add(r->allowed, records, n, budget);
  budget_spend(budget, (1 + reader->searches) * TREE_SEARCH_UNITS + reader->units);
  *r->keys_examined += n + reader->failed_n;
  reader->searches = reader->units = 0;
  reader->tested_n = reader->failed_n = 0;
  return true;
}

/* Returns false if the budget ran out. */
static bool narrow(struct search_reader *r, const struct plan *plan, size_t *budget) {
  if (r->has_narrowed) return true;
  if (r->plan.located == NULL)
    return r->has_narrowed = intersection_step(&r->plan.filtered, r->keys_examined, budget);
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

static bool rules_out(const void *intersection, const struct store_record *record) {
  return intersection_rules_out(intersection, record);
}

static bool is_sure(const struct search_reader *r, const struct store_record *record) {
  if (!r->has_narrowed || !r->plan.is_decided) return r->plan.conditions == 0;
  return r->plan.located != NULL || intersection_proves_match(&r->plan.filtered, record);
}

/* ---- Planning ---- */

bool search_reader_plan(struct search_reader *r, const struct selection *s, struct plan *plan,
                        size_t *budget) {
  if (r->stage == SEARCH_FINDS_SOURCES) {
    if (!plan_step(plan, budget)) return false;
    r->stage = SEARCH_OPENS;
  }
  const struct index_version *version = search_pin_step(r->pin, budget);
  if (version == NULL) return false;
  if (r->stage == SEARCH_OPENS) {
    r->ranking = ranking_new(version, s->match, &s->statistics, budget);
    if (r->ranking == NULL)
      r->error = "The list cannot continue: the parameter after is from a search with other words or other "
                 "declared fields. Start again at the first page.";
    r->stage = r->ranking != NULL ? SEARCH_COUNTS_WORDS : SEARCH_IS_PLANNED;
  }
  if (r->stage == SEARCH_COUNTS_WORDS) {
    if (!ranking_count_words(r->ranking, budget)) return false;
    search_plan_begin(&r->plan, plan, s, version, ranking_counts(r->ranking), budget);
    r->stage = SEARCH_FINDS_CANDIDATES;
  }
  if (r->stage == SEARCH_FINDS_CANDIDATES) {
    if (r->plan.narrows_first && !narrow(r, plan, budget)) return false;
    if (!ranking_find_candidates(r->ranking, budget)) return false;
    search_plan_finish(&r->plan, plan, s, ranking_counts(r->ranking), budget);
    r->stage = SEARCH_IS_PLANNED;
  }
  return true;
}

/* ---- Reading ---- */

void search_reader_rewind(struct search_reader *r, bool only_counts) {
  if (r->ranking == NULL) return;
  r->checked = NULL;
  r->is_counted = only_counts && r->plan.search->sure == r->plan.search->candidates;
  ranking_rewind(r->ranking);
}

const struct store_record *search_reader_next(struct search_reader *r, const struct plan *plan,
                                              struct score_range wanted, size_t *budget) {
  if (search_reader_is_at_end(r)) return NULL;
  if (!r->has_narrowed && search_plan_should_narrow(&r->plan, r->unsure_n, search_reader_texts(r)) &&
      !narrow(r, plan, budget))
    return NULL;
  const bool is_filtered = r->plan.conditions == 0 || (r->has_narrowed && r->plan.is_decided);
  ranking_set_use(r->ranking,
                  (struct ranking_use){
                      .scores = wanted,
                      .rules_out = r->has_narrowed && r->plan.located == NULL ? rules_out : NULL,
                      .argument = &r->plan.filtered,
                      .is_unscored = r->plan.is_unscored,
                      .reads_documents = !is_filtered || (r->plan.reads_matches && plan->fallback == NULL)});
  const struct store_record *record = ranking_next(r->ranking, &r->score, budget);
  if (record == NULL) return NULL;
  r->is_sure = is_sure(r, record);
  r->unsure_n += !r->is_sure;
  return record;
}

bool search_reader_is_at_end(const struct search_reader *r) {
  return r->error != NULL || r->is_counted || ranking_is_at_end(r->ranking);
}

enum match_verdict search_reader_check(struct search_reader *r, size_t *budget) {
  const enum match_verdict verdict = ranking_check(r->ranking, r->checked, budget);
  if (verdict == VERDICT_MATCHES || verdict == VERDICT_FAILS) r->checked = NULL;
  return verdict;
}

uint64_t search_reader_texts(const struct search_reader *r) {
  return r->ranking != NULL ? ranking_counts(r->ranking).texts : 0;
}

size_t search_reader_memory_bytes(const struct search_reader *r) {
  return ranking_memory_bytes(r->ranking) + intersection_memory_bytes(&r->plan.filtered) +
         (r->allowed != NULL ? document_set_memory_bytes(r->allowed) : 0);
}

void search_reader_close(struct search_reader *r) {
  ranking_free(r->ranking);
  intersection_close(&r->plan.filtered);
  if (r->allowed != NULL) document_set_close(r->allowed);
  free(r->allowed);
  r->ranking = NULL;
  r->allowed = NULL;
}
