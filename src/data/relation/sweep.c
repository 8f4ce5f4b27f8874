/* A sweep scans once for all matches of a part, with the planner of lists, and notes the ids that they relate
 * to. */
#include "relation/internal.h"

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
    s->is_narrowed = false;
    s->has_match = false;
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
  free(run->sweep);
  run->sweep = NULL;
}

static void add_related_id(struct part *part, struct slice id, size_t *budget) {
  struct part_run *run = part->run;
  const struct scan_report *scan = &run->sweep->scan.report;
  budget_spend(budget, ID_UNITS + id.n);
  if (id.n == 0) return;
  struct document_span *chain =
      run->is_restricted ? id_map_find(&run->related, id) : id_map_add(&run->related, id);
  if (chain == NULL || part->is_has) return;
  /* An array may have an id twice. A count needs no chain, and so notes the number of its latest match. */
  if (part->kind == PART_COUNT) {
    if (chain->first == (uint32_t)scan->given) return;
    chain->first = (uint32_t)scan->given;
  } else {
    if (chain->n > 0 && run->links.at[chain->first - 1].record == scan->record) return;
    *ARRAY_PUSH(run->links) = (struct child_link){scan->record, chain->first};
    chain->first = run->links.n;
  }
  chain->n++;
}

static void begin_match(struct part *part, size_t *budget) {
  struct part_run *run = part->run;
  const struct scan *scan = &run->sweep->scan;
  const struct condition *by = part->refers.condition;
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
  const bool is_optional = part->is_has && part_can_probe(part, budget);
  if (is_optional && !part_may_remember(part, &run->related)) {
    run->sweep_stage = SWEEP_GIVEN_UP;
    id_map_clear(&run->related);
    sweep_close(part);
    return true;
  }
  for (struct sweep *s = run->sweep; *budget > 0;) {
    if (s->has_match) {
      const enum json_values_result next = json_values_next(&run->values, budget);
      if (next == JSON_VALUES_NEXT)
        add_related_id(part, id_named_by(run->values.value, &run->referred_id), budget);
      s->has_match = next != JSON_VALUES_END;
      continue;
    }
    const enum scan_result result = scan_next(&s->scan, budget);
    if (result == SCAN_MATCH) begin_match(part, budget);
    if (result != SCAN_END) continue;
    finish(part);
    return true;
  }
  return false;
}
