/* A sweep scans once for all matches of a part, with the planner of lists, and notes the ids that they relate
 * to. */
#include "relation/internal.h"

static uint64_t take_rows(struct row_taker *, struct json_columns, uint64_t rows, size_t *budget);

const struct plan *sweep_prepare(struct part *part, size_t *budget) {
  enum { OPENING_UNITS = 1024 };
  const struct relation_run *all = part->all->run;
  struct sweep *s = part->run->sweep;
  if (s == NULL) {
    const struct scan_goal goal = {
        .first = UINT64_MAX, .is_unordered = true, .disabled = all->options.disabled_plans};
    s = part->run->sweep = memory_alloc(sizeof *s);
    s->selection = *part->selection;
    s->selection.query.keys_n = 0;
    s->taker.take = take_rows;
    s->part = part;
    s->is_narrowed = false;
    s->has_match = false;
    s->is_totalling = false;
    s->total = (union total){0};
    s->counting = NULL;
    scan_open_view(&s->scan, all->options.view, all->store, part_collection(part), &s->selection, &goal);
    budget_spend(budget, OPENING_UNITS + scan_take_opening_units(&s->scan));
  }
  return scan_prepare(&s->scan, budget);
}

void sweep_close(struct part *part) {
  struct part_run *run = part->run;
  if (run->sweep == NULL) return;
  run->examined += scan_work_in_documents(&run->sweep->scan.report);
  const struct store_view *borrowed = scan_close(&run->sweep->scan);
  (void)borrowed;
  total_close(part, &run->sweep->total);
  distinct_end_counts(&run->counted);
  run->has_of_values = false;
  free(run->sweep);
  run->sweep = NULL;
}

static union total *swept_total_of(struct part_run *run, const struct document_span *chain) {
  const size_t position = id_map_position(&run->related, chain);
  while (run->swept_totals.n <= position) *ARRAY_PUSH(run->swept_totals) = (union total){0};
  return &run->swept_totals.at[position];
}

static struct document_span *find_chain(struct part_run *run, struct slice id) {
  return run->is_restricted ? id_map_find(&run->related, id) : id_map_add(&run->related, id);
}

/* Returns the rows whose share of the total the columns tell. An expression puts that into `results`. */
static uint64_t keep_plain_values(const struct part *part, struct json_columns columns, uint64_t rows,
                                  struct row_numbers *results, size_t *budget) {
  enum { BATCH_UNITS = 32 * 1024 };
  results->numbers = results->nulls = 0;
  if (part->of_expression != NULL) {
    size_t units = BATCH_UNITS;
    expression_evaluate_rows(part->of_expression, &(struct operand_columns){.columns = columns}, rows,
                             results, &units);
    budget_spend(budget, BATCH_UNITS - units);
    return results->numbers | results->nulls;
  }
  if (part->of.rest.n > 0) return 0;
  const struct json_column *of = columns.by_path[part->of.path];
  return part_sums(part) ? unfit_drop_rows(of, columns, rows) : group_text_keep_simple_rows(of, rows);
}

static void add_row_to_total(struct part *part, union total *total, struct json_columns columns,
                             const struct row_numbers *results, size_t row, size_t *budget) {
  if (part->of_expression != NULL) {
    if ((results->numbers & bit_at(row)) != 0) total_add_number(part, total, &results->at[row], budget);
    return;
  }
  const struct slice value = column_value(columns.by_path[part->of.path], columns.bases, row);
  if (value.n > 0) total_add_value(part, total, value, budget);
}

/* A $has, a count or a sum needs no document of a child with one plain id, and plain values. */
static uint64_t take_rows(struct row_taker *taker, struct json_columns columns, uint64_t rows,
                          size_t *budget) {
  struct part *part = CONTAINER_OF(taker, struct sweep, taker)->part;
  const struct condition *c = part->refers.condition;
  if (c == NULL || c->rest.n > 0 || !(part->is_has || part_gives_number(part))) return 0;
  const struct json_column *by = columns.by_path[c->path];
  struct row_numbers results;
  if (part_is_total(part)) rows = keep_plain_values(part, columns, rows, &results, budget);

  uint64_t taken = 0;
  FOR_EACH_BIT (i, rows & by->rows[ROWS_COPIED]) {
    const struct slice id = id_spelled_by(column_value(by, columns.bases, i));
    if (id.n == 0) continue;
    taken |= bit_at(i);
    budget_spend(budget, ID_UNITS + id.n);
    struct document_span *chain = find_chain(part->run, id);
    if (chain == NULL || part->is_has) continue;
    chain->n++;
    if (part_is_total(part))
      add_row_to_total(part, swept_total_of(part->run, chain), columns, &results, i, budget);
  }
  return taken;
}

static void add_related_id(struct part *part, struct slice id, size_t *budget) {
  struct part_run *run = part->run;
  const struct scan_report *scan = &run->sweep->scan.report;
  budget_spend(budget, ID_UNITS + id.n);
  if (id.n == 0) return;
  struct document_span *chain = find_chain(run, id);
  if (chain == NULL || part->is_has) return;
  /* An array may have an id twice. A count or a total needs no chain, and so notes the number of its latest
   * match. */
  if (!part_returns_documents(part)) {
    if (chain->first == (uint32_t)scan->given) return;
    chain->first = (uint32_t)scan->given;
    if (part->kind == PART_COUNT_DISTINCT)
      run->sweep->counting = swept_total_of(run, chain);
    else if (part_is_total(part))
      total_add(part, swept_total_of(run, chain), &run->sweep->total, budget);
  } else {
    if (chain->n > 0 && run->links.at[chain->first - 1].record == scan->record) return;
    *ARRAY_PUSH(run->links) = (struct child_link){scan->record, chain->first};
    chain->first = run->links.n;
  }
  chain->n++;
}

/* A total first collects the match's values, which may take several calls. Different values do not add up, so
 * count_distinct reads them later, for each parent. */
static void begin_match(struct part *part, size_t *budget) {
  struct part_run *run = part->run;
  const struct scan *scan = &run->sweep->scan;
  const struct condition *by = part->refers.condition;
  if (part_is_total(part) && part->kind != PART_COUNT_DISTINCT) {
    if (!run->sweep->is_totalling) total_close(part, &run->sweep->total);
    run->sweep->is_totalling =
        !total_add_match(part, &run->sweep->total, &scan->evaluator, scan->report.record, budget);
    if (run->sweep->is_totalling) return;
  }
  if (by == NULL) {
    add_related_id(part, store_record_id(scan->report.record), budget);
  } else if (by->rest.n == 0) {
    add_related_id(part, id_named_by(scan_match_value(scan, by->path), &run->referred_id), budget);
  } else {
    json_values_begin(&run->values, by->rest, scan_match_value(scan, by->path), false);
    run->sweep->has_match = true;
  }
}

static void finish(struct part *part) {
  struct part_run *run = part->run;
  const struct source *source = run->sweep->scan.report.source;
  run->scan_method = source->type == SOURCE_COLLECTION ? "scan" : "ids";
  if (source->index.n > 0) run->scan_method = "index";
  run->scanned_index = source->index;
  run->sweep_stage = SWEEP_DONE;
  part->has.is_quick = true;
  sweep_close(part);
}

/* A join may yet need a sweep, if its probes turn out to be slow. */
static void give_up(struct part *part) {
  struct part_run *run = part->run;
  run->sweep_stage = part->is_has ? SWEEP_GIVEN_UP : SWEEP_NOT_BEGUN;
  run->is_too_large = true;
  run->is_optional = false;
  sweep_close(part);
  id_map_clear(&run->related);
  ARRAY_CLOSE(run->links);
  part_close_totals(part, run->swept_totals.at, run->swept_totals.n);
  ARRAY_CLOSE(run->swept_totals);
}

bool sweep_step(struct part *part, size_t *budget) {
  struct part_run *run = part->run;
  if (run->sweep_stage == SWEEP_NOT_BEGUN) {
    probe_reset(part);
    run->sweep_stage = SWEEP_UNDER_WAY;
  }
  assert(run->sweep_stage == SWEEP_UNDER_WAY);
  while (run->sweep == NULL || !run->sweep->is_narrowed) {
    if (*budget == 0 || sweep_prepare(part, budget) == NULL) return false;
    assert(run->sweep != NULL);
    run->sweep->is_narrowed = part_narrow(part, &run->sweep->scan, 0, budget) == NARROWING_NONE;
  }
  const bool is_optional = part->is_has ? part_can_probe(part, budget) : run->is_optional;
  if (is_optional &&
      (!part_may_remember(part, &run->related) || run->counted.bytes > part->all->run->options.spare_bytes)) {
    give_up(part);
    return true;
  }
  for (struct sweep *s = run->sweep; *budget > 0;) {
    if (s->counting != NULL) {
      if (total_add_match(part, s->counting, &s->scan.evaluator, s->scan.report.record, budget))
        s->counting = NULL;
      continue;
    }
    if (s->has_match) {
      const enum json_values_result next = json_values_next(&run->values, budget);
      if (next == JSON_VALUES_NEXT)
        add_related_id(part, id_named_by(run->values.value, &run->referred_id), budget);
      s->has_match = next != JSON_VALUES_END;
      continue;
    }
    const enum scan_result result =
        s->is_totalling ? SCAN_MATCH : scan_next_untaken(&s->scan, &s->taker, budget);
    if (result == SCAN_MATCH) begin_match(part, budget);
    if (result != SCAN_END) continue;
    finish(part);
    return true;
  }
  return false;
}
