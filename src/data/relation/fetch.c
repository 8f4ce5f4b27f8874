/* Finds the result of a join for one document. Without an index, the first document starts a sweep for the
 * whole page, which keeps only the children of the page's documents. A join also sweeps if its probes keep
 * rereading documents that the index cannot tell apart, such as those with over 1,024 ids in an array.
 *
 * A derived field may need the results of any number of documents. Its join sweeps for all ids, as soon as
 * its probes are expected to cost more. */
#include "relation/internal.h"

/* ---- Parents ---- */

static bool fetch_parent(struct part *part, struct slice value, struct document_span *result,
                         size_t *budget) {
  const struct slice id = id_named_by(value, &part->run->asked_id);
  *result = (struct document_span){0};
  return id.n == 0 || probe_step(part, id, result, budget);
}

static bool fetch_array_of_parents(struct part *part, struct slice array, size_t *budget) {
  struct part_run *run = part->run;
  if (run->array_stage == ARRAY_IDLE) {
    json_values_begin(&run->values, part->parent.rest, array, false);
    run->array = (struct document_span){.first = run->found.n};
    run->array_stage = ARRAY_MOVES;
  }
  while (run->array.n < part->limit && run->array.n <= RELATION_DOCUMENTS_MAX) {
    if (*budget == 0) return false;
    if (run->array_stage == ARRAY_MOVES) {
      const enum json_values_result next = json_values_next(&run->values, budget);
      if (next == JSON_VALUES_MORE) return false;
      if (next == JSON_VALUES_END) break;
      run->array_stage = ARRAY_PROBES;
    }
    struct document_span parent;
    if (!fetch_parent(part, run->values.value, &parent, budget)) return false;
    run->array_stage = ARRAY_MOVES;
    run->array.n += parent.n;
    /* A new probe has appended its document. A remembered one points to an earlier place. */
    if (run->found.n == run->array.first + run->array.n) continue;
    const struct store_record *remembered = run->found.at[parent.first];
    *ARRAY_PUSH(run->found) = remembered;
  }
  run->array_stage = ARRAY_IDLE;
  return true;
}

static bool fetch_parents(struct part *part, const struct store_record *record, struct document_span *result,
                          size_t *budget) {
  struct part_run *run = part->run, *outer = part->outer->run;
  const struct document_span *known = id_map_find(&run->arrays, store_record_id(record));
  if (known != NULL) {
    *result = *known;
    return true;
  }
  /* One walk through the document serves all its joins. */
  if (outer->finder == NULL) outer->finder = memory_alloc(sizeof *outer->finder);
  if (outer->finder_at != record)
    json_finder_begin(outer->finder, &part->outer->parent_paths, store_record_body(record));
  outer->finder_at = record;
  if (!json_finder_step(outer->finder, budget)) return false;
  const struct slice value = outer->finder->found[part->parent.path];
  if (!part_gives_array(part)) return fetch_parent(part, value, result, budget);
  if (!fetch_array_of_parents(part, value, budget)) return false;
  *result = run->array;
  if (part->level > 1) *id_map_add(&run->arrays, store_record_id(record)) = run->array;
  return true;
}

/* ---- Children without an index ---- */

void relations_add_row(struct relations *all, const struct store_record *record) {
  *ARRAY_PUSH(all->parts[0]->run->rows) = record;
}

/* Finds all documents that the part has on the page, unless they are more than a page can have. */
static bool gather_rows(struct part *part, size_t *budget) {
  if (part->outer == NULL) return true;
  if (!gather_rows(part->outer, budget)) return false;
  struct part_run *run = part->run;
  const struct part_run *outer = part->outer->run;
  if (outer->has_too_many_rows) run->has_too_many_rows = true;
  for (; run->gathered_n < outer->rows.n && !run->has_too_many_rows; run->gathered_n++) {
    struct document_span span;
    if (*budget == 0 || !join_fetch(part, outer->rows.at[run->gathered_n], &span, budget)) return false;
    run->has_too_many_rows = run->rows.n + span.n > RELATION_DOCUMENTS_MAX;
    for (size_t i = 0; i < span.n && !run->has_too_many_rows; i++)
      *ARRAY_PUSH(run->rows) = run->found.at[span.first + i];
    budget_spend(budget, ID_UNITS + span.n);
  }
  return true;
}

static bool sweep_for_page(struct part *part, size_t *budget) {
  struct part_run *run = part->run;
  const struct part_run *outer = part->outer->run;
  if (run->sweep_stage == SWEEP_UNDER_WAY) return sweep_step(part, budget);
  if (!gather_rows(part->outer, budget)) return false;
  run->is_restricted = !outer->has_too_many_rows;
  for (; run->is_restricted && run->wanted_n < outer->rows.n; run->wanted_n++) {
    if (*budget == 0) return false;
    id_map_add(&run->related, store_record_id(outer->rows.at[run->wanted_n]));
    budget_spend(budget, CANDIDATE_UNITS);
  }
  return sweep_step(part, budget);
}

static bool needs_sweep(struct part *part, size_t *budget) {
  const struct part_run *run = part->run;
  if (run->sweep_stage == SWEEP_DONE || run->probe.stage != PROBE_IDLE) return false;
  if (run->sweep_stage == SWEEP_UNDER_WAY || !part_can_probe(part, budget)) return true;
  /* Each probe reads the documents with vague keys again, which must not cost more than reading all once. */
  return run->children.has_vague_keys &&
         run->probing_cost > field_tree_entry_count(run->children.index.values) * COST_DOCUMENT;
}

bool join_fetch(struct part *part, const struct store_record *outer, struct document_span *result,
                size_t *budget) {
  *result = (struct document_span){0};
  if (part->limit == 0) return true;
  if (part->kind == PART_ONE) return fetch_parents(part, outer, result, budget);
  if (needs_sweep(part, budget) && !sweep_for_page(part, budget)) return false;
  return probe_step(part, store_record_id(outer), result, budget);
}

/* ---- Derived fields ---- */

static bool sweep_saves_time(const struct part *part) {
  enum { PROBES_MIN = 16 }; /* fewer say little about the others */
  const struct part_run *run = part->run;
  const struct relation_run *all = part->all->run;
  if (part_is_by_id(part) || run->sweep_stage != SWEEP_NOT_BEGUN || run->probe.stage != PROBE_IDLE)
    return false;
  if (run->is_too_large || run->lookups < PROBES_MIN || (all->options.disabled_plans & NO_ESTIMATES) != 0)
    return false;
  const uint64_t children = field_tree_entry_count(run->children.index.values);
  return run->probing_cost * all->work_factor > children * (COST_SCANNED + COST_COLLECTED);
}

bool join_fetch_by_id(struct part *part, struct slice id, struct document_span *result, size_t *budget) {
  struct part_run *run = part->run;
  const bool is_needed = needs_sweep(part, budget);
  if (!is_needed && sweep_saves_time(part)) run->is_optional = true;
  if ((is_needed || (run->is_optional && run->sweep_stage != SWEEP_DONE)) && !sweep_step(part, budget))
    return false;
  return probe_step(part, id, result, budget);
}
