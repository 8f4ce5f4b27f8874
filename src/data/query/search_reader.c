#include "query/search_reader.h"

enum {
  SET_UNITS = 16,           /* for one access to the set of allowed documents */
  COLLECTED_PER_CHECK = 16, /* so many documents are collected in the time that checking one takes */
};

static bool open_ranking(struct search_reader *r, const struct selection *s, size_t *budget) {
  const struct index_version *version = search_pin_step(r->pin, budget);
  if (version == NULL) return false;
  r->ranking = ranking_new(version, s->match, &s->statistics, budget);
  if (r->ranking == NULL)
    r->error = "The list cannot continue: the parameter after is from a search with other words or other "
               "declared fields. Start again at the first page.";
  return r->ranking != NULL;
}

static void collect_next_allowed(struct search_reader *r, const struct plan *plan, size_t *budget) {
  const struct store_record *record = r->opened_ranges_n > 0 ? reader_next(&r->range) : NULL;
  budget_spend(budget, SET_UNITS + r->range.searches * TREE_SEARCH_UNITS);
  r->range.searches = 0;
  if (record != NULL)
    record_map_add(&r->allowed, record);
  else if (r->opened_ranges_n < plan->narrowing->ranges_n)
    reader_open_unordered(&r->range, plan->view, &plan->narrowing->ranges[r->opened_ranges_n++], plan->query);
  else
    r->has_all_allowed = true;
}

const struct store_record *search_reader_next(struct search_reader *r, const struct selection *s,
                                              const struct plan *plan, struct score_range wanted,
                                              size_t *budget) {
  if (r->ranking == NULL && !open_ranking(r, s, budget)) return NULL;
  ranking_set_use(r->ranking, (struct ranking_use){.scores = wanted});
  while (*budget > 0) {
    if (plan->narrowing != NULL && !r->has_all_allowed &&
        r->matches >= plan->narrowing->candidates / COLLECTED_PER_CHECK) {
      collect_next_allowed(r, plan, budget);
      continue;
    }
    const struct store_record *record = ranking_next(r->ranking, &r->score, budget);
    if (record == NULL) break;
    r->matches++;
    if (!r->has_all_allowed || record_map_has(&r->allowed, record)) return record;
    budget_spend(budget, SET_UNITS);
  }
  return NULL;
}

bool search_reader_is_at_end(const struct search_reader *r) {
  return r->error != NULL || (r->ranking != NULL && ranking_is_at_end(r->ranking));
}

void search_reader_rewind(struct search_reader *r) {
  r->matches = 0;
  if (r->ranking != NULL) ranking_rewind(r->ranking);
}

size_t search_reader_memory_bytes(const struct search_reader *r) {
  return ranking_memory_bytes(r->ranking) + record_map_bytes(&r->allowed);
}

void search_reader_close(struct search_reader *r) {
  ranking_free(r->ranking);
  r->ranking = NULL;
  record_map_clear(&r->allowed);
}
