/* A probe finds a part's documents for one id. Its candidates are the document with that id, some ranges of
 * an index, or the chain that a sweep has left. It counts a range by its ranks, and stops at the limit if the
 * range is in order. */
#include "relation/internal.h"

static void charge_document(struct part *part, const struct store_record *record) {
  part->run->examined++;
  part->all->run->cost += COST_DOCUMENT;
  if (part->run->children.has_vague_keys) part->all->run->cost += record->body_bytes;
}

static void add_match(struct part *part, const struct store_record *record) {
  part->run->probe.result.n++;
  if (part_returns_documents(part)) *ARRAY_PUSH(part->run->found) = record;
}

/* Takes the match that the evaluator holds. */
static bool add_evaluated_match(struct part *part, size_t *budget) {
  struct part_run *run = part->run;
  if (part_is_total(part) &&
      !total_add_match(part, &run->probe.total, &run->evaluator, run->probe.candidate, budget))
    return false;
  add_match(part, run->probe.candidate);
  return true;
}

/* ---- By id ---- */

static bool find_by_id(struct part *part, size_t *budget) {
  const struct relation_run *all = part->all->run;
  struct part_run *run = part->run;
  struct probe *p = &run->probe;
  if (p->candidate == NULL) {
    budget_spend(budget, TREE_SEARCH_UNITS);
    p->candidate =
        store_view_get(all->options.view, all->store, part_collection(part), slice_of_bytes(&p->id));
    if (p->candidate == NULL) return true;
    charge_document(part, p->candidate);
    evaluator_begin(&run->evaluator, store_record_body(p->candidate));
  }
  const enum evaluation evaluation = part_has_filter(part) || part_is_total(part)
                                         ? evaluator_step(&run->evaluator, budget)
                                         : EVALUATION_HOLDS;
  return evaluation == EVALUATION_HOLDS ? add_evaluated_match(part, budget) : evaluation == EVALUATION_FAILS;
}

/* ---- Children ---- */

static bool find_candidates(struct part *part, size_t *budget) {
  struct part_run *run = part->run;
  struct probe *p = &run->probe;
  if (run->sweep_stage == SWEEP_DONE) {
    const struct document_span *chain = id_map_find(&run->related, slice_of_bytes(&p->id));
    if (chain != NULL && part_returns_documents(part)) p->next_link = chain->first;
    if (chain != NULL && !part_returns_documents(part)) p->result.n = chain->n;
    if (p->result.n > 0 && part_is_total(part))
      total_add(part, &p->total, &run->swept_totals.at[id_map_position(&run->related, chain)], budget);
  } else if (!child_index_search(part, budget)) {
    return false;
  }
  p->sorts = part_returns_documents(part) && !(p->source.ranges_n == 1 && p->source.ranges[0].decides_order);
  return true;
}

/* Opens the next range, or only counts it. */
static void open_range(struct part *part, size_t *budget) {
  struct probe *p = &part->run->probe;
  const struct range *range = &p->source.ranges[p->next_range++];
  budget_spend(budget, ID_UNITS);
  if (!part_returns_documents(part) && !part_is_total(part) && range->is_sure && !range->may_repeat) {
    p->result.n += (uint32_t)(range->end - range->at);
    return;
  }
  p->is_reading = true;
  reader_open_ordered(&p->reader, part->all->run->options.view, part_collection(part), range,
                      &part->selection->query, NULL);
}

/* Values that are too long for a key have shown that the range is not quite in order. */
static void start_again_with_sorting(struct part_run *run) {
  struct probe *p = &run->probe;
  run->found.n = p->result.first;
  record_map_clear(&p->seen);
  p->result.n = 0;
  p->next_range = 0;
  p->is_reading = false;
  p->sorts = true;
}

static void begin_candidate(struct part *part, const struct store_record *record, bool is_sure) {
  struct part_run *run = part->run;
  if (is_sure && !run->probe.sorts && !part_is_total(part)) {
    add_match(part, record);
    return;
  }
  run->probe.candidate = record;
  if (is_sure)
    evaluator_begin_match(&run->evaluator, store_record_body(record));
  else
    evaluator_begin(&run->evaluator, store_record_body(record));
}

static void read_from_range(struct part *part, size_t *budget) {
  struct probe *p = &part->run->probe;
  const struct store_record *record = reader_next(&p->reader);
  budget_spend(budget, CANDIDATE_UNITS + p->reader.searches * TREE_SEARCH_UNITS);
  p->reader.searches = 0;
  if (record == NULL) {
    p->is_reading = false;
  } else if (part_returns_documents(part) && !p->sorts && !p->reader.is_in_order) {
    start_again_with_sorting(part->run);
  } else if (!p->reader.range->may_repeat || record_map_add(&p->seen, record)) {
    charge_document(part, record);
    begin_candidate(part, record, p->reader.range->is_sure);
  }
}

static void keep_for_sorting(struct part_run *run, size_t *budget) {
  struct probe *p = &run->probe;
  struct ranked match = {.place.id = store_record_id(p->candidate), .document = p->candidate};
  evaluator_place(&run->evaluator, &match.place);
  best_add(&p->best, &match, budget);
  p->result.n = (uint32_t)p->best.n;
  if (p->best.n == p->best.max && p->is_reading && range_is_ordered(p->reader.range) &&
      order_compare(p->best.query, &match.place, &best_last(&p->best)->place) >= 0)
    reader_stop_early(&p->reader); /* the rest of this range sorts after all the kept matches */
}

static bool has_enough(const struct part *part) {
  const struct probe *p = &part->run->probe;
  if (part_returns_documents(part) && p->result.n > RELATION_DOCUMENTS_MAX) return true;
  return !p->sorts && p->result.n >= part->limit;
}

static bool read_candidates(struct part *part, size_t *budget) {
  struct part_run *run = part->run;
  struct probe *p = &run->probe;
  while (!has_enough(part)) {
    if (*budget == 0) return false;
    if (p->candidate != NULL) {
      const enum evaluation evaluation = evaluator_step(&run->evaluator, budget);
      if (evaluation == EVALUATION_MORE) return false;
      if (evaluation == EVALUATION_HOLDS && p->sorts) keep_for_sorting(run, budget);
      if (evaluation == EVALUATION_HOLDS && !p->sorts && !add_evaluated_match(part, budget)) return false;
      p->candidate = NULL;
    } else if (p->is_reading) {
      read_from_range(part, budget);
    } else if (p->next_range < p->source.ranges_n) {
      open_range(part, budget);
    } else if (p->next_link != 0) {
      const struct child_link link = run->links.at[p->next_link - 1];
      p->next_link = link.next;
      budget_spend(budget, CANDIDATE_UNITS);
      begin_candidate(part, link.record, true);
    } else {
      break;
    }
  }
  return true;
}

static bool find_children(struct part *part, size_t *budget) {
  struct part_run *run = part->run;
  struct probe *p = &run->probe;
  if (p->stage == PROBE_SEARCHES) {
    if (!find_candidates(part, budget)) return false;
    p->stage = PROBE_READS;
  }
  if (p->stage == PROBE_READS) {
    if (!read_candidates(part, budget)) return false;
    if (!p->sorts || p->result.n > RELATION_DOCUMENTS_MAX) return true;
    p->stage = PROBE_SORTS;
    ARRAY_RESERVE(run->found, run->found.n + p->result.n);
    run->found.n += p->result.n;
  }
  while (p->best.n > 0 && *budget > 0) {
    const struct ranked last = best_take_last(&p->best, budget);
    run->found.at[p->result.first + p->best.n] = last.document;
  }
  return p->best.n == 0;
}

/* ---- Any probe ---- */

void probe_reset(struct part *part) {
  struct probe *p = &part->run->probe;
  if (p->search != NULL) index_search_free(p->search);
  if (p->seen.n > 0) record_map_clear(&p->seen);
  p->stage = PROBE_IDLE;
  p->search = NULL;
  p->source.ranges_n = 0;
  p->next_range = 0;
  p->next_link = 0;
  p->is_reading = false;
  p->candidate = NULL;
  p->best.n = 0;
  part->run->has_of_values = false;
}

/* An answer is kept if its id may come again, and finding it again would cost more than keeping it. */
static bool keeps_answer(const struct part *part) {
  if (part->all->run->options.judges_writes) return true;
  /* An export outlasts writes, and each lookup must then search the view's tree. */
  if (part_is_by_id(part))
    return (part_has_filter(part) || part->all->run->options.streams) &&
           part_may_remember(part, &part->run->answers);
  /* The root's documents differ, and so do the children of different parents, unless arrays name them. */
  for (const struct part *outer = part->outer; outer->level > 0; outer = outer->outer)
    if (part_is_by_id(outer) || outer->refers.condition->rest.n > 0)
      return !part->is_has || part_may_remember(part, &part->run->answers);
  return false;
}

/* The result of a total has its position in `kept_totals` plus 1, or else 0. */
static void keep_answer(struct part *part) {
  struct part_run *run = part->run;
  struct probe *p = &run->probe;
  if (part_is_total(part)) {
    *ARRAY_PUSH(run->kept_totals) = p->total;
    p->total = (union total){0};
    p->result.first = run->kept_totals.n;
  }
  *id_map_add(&run->answers, slice_of_bytes(&p->id)) = p->result;
}

bool probe_step(struct part *part, struct slice id, struct document_span *result, size_t *budget) {
  struct part_run *run = part->run;
  struct probe *p = &run->probe;
  const uint64_t cost_before = part->all->run->cost;
  if (p->stage != PROBE_IDLE && !slice_equal(id, slice_of_bytes(&p->id))) probe_reset(part);
  if (p->stage == PROBE_IDLE) {
    const struct document_span *known = id_map_find(&run->answers, id);
    budget_spend(budget, ID_UNITS + id.n);
    if (known != NULL) {
      *result = *known;
      return true;
    }
    p->stage = PROBE_SEARCHES;
    p->id.n = 0;
    bytes_append_slice(&p->id, id);
    p->result = (struct document_span){.first = run->found.n};
    total_close(part, &p->total);
    assert(run->sweep_stage != SWEEP_UNDER_WAY || run->counted.values_n == 0);
    distinct_end_counts(&run->counted);
    run->lookups++;
    part->all->run->cost += COST_PROBE;
  }
  const bool is_done = part_is_by_id(part) ? find_by_id(part, budget) : find_children(part, budget);
  run->probing_cost += part->all->run->cost - cost_before;
  if (!is_done) return false;
  if (keeps_answer(part)) keep_answer(part);
  *result = p->result;
  probe_reset(part);
  return true;
}
