#include "relation/internal.h"
#include "store/references.h"

/* ---- Ids ---- */

struct slice id_named_by(struct slice value, struct bytes *scratch) {
  const struct slice id = id_spelled_by(value);
  if (id.at != NULL) return id;
  return reference_id_of_value(value, scratch) == REFERENCE_ID ? slice_of_bytes(scratch) : (struct slice){0};
}

struct operand operand_for_id(struct slice id) {
  return (struct operand){.text = {(uint8_t *)(uintptr_t)id.at, id.n, id.n},
                          .scalar = id,
                          .type = document_id_spells_integer(id) ? JSON_NUMBER : JSON_STRING,
                          .is_text = true};
}

bool part_may_remember(const struct part *part, const struct id_map *map) {
  return id_map_bytes(map) * (part->all->n - 1) < part->all->run->options.spare_bytes;
}

static size_t remembered_bytes(const struct part_run *run) {
  return id_map_bytes(&run->answers) + id_map_bytes(&run->arrays) + id_map_bytes(&run->documents) +
         ARRAY_BYTES(run->found) + ARRAY_BYTES(run->cells) + ARRAY_BYTES(run->kept_totals);
}

static void forget_results(struct part *part) {
  struct part_run *run = part->run;
  probe_reset(part);
  id_map_clear(&run->answers);
  id_map_clear(&run->arrays);
  id_map_clear(&run->documents);
  ARRAY_CLOSE(run->found);
  ARRAY_CLOSE(run->cells);
  part_close_totals(part, run->kept_totals.at, run->kept_totals.n);
  ARRAY_CLOSE(run->kept_totals);
  run->written_total = 0;
}

void relations_limit_memory(struct relations *all) {
  enum { INTERVAL = 256 };
  struct relation_run *run = all->run;
  /* An export's row may have any number of documents, so each is followed by a check. */
  if (!run->options.streams && run->checks_in-- > 0) return;
  run->checks_in = INTERVAL;
  size_t bytes = 0;
  for (size_t i = 1; i < all->n; i++)
    bytes += all->parts[i]->is_has ? 0 : remembered_bytes(all->parts[i]->run);
  if (bytes <= run->options.spare_bytes) return;

  /* A document that a restart has cut short may have left a sweep in the middle of a child. */
  for (size_t i = 1; i < all->n; i++)
    if (!all->parts[i]->is_has && all->parts[i]->run->sweep_stage != SWEEP_UNDER_WAY)
      forget_results(all->parts[i]);
}

/* Tests whether a child refers to an id that its part is looking for. */
static enum evaluation refers_evaluate(struct id_test *test, struct slice value, size_t *budget) {
  struct part_run *run = CONTAINER_OF(test, struct part, refers)->run;
  const bool is_sweeping = run->sweep_stage == SWEEP_UNDER_WAY;
  if (is_sweeping && !run->is_restricted) return EVALUATION_HOLDS;
  const struct slice id = id_named_by(value, &run->referred_id);
  budget_spend(budget, ID_UNITS + id.n);
  if (id.n == 0) return EVALUATION_FAILS;
  return evaluation_from(is_sweeping ? id_map_find(&run->related, id) != NULL
                                     : slice_equal(id, slice_of_bytes(&run->probe.id)));
}

/* ---- Runs ---- */

void relations_begin(struct relations *all, const struct run_options *options) {
  if (all == NULL) return;
  relations_end(all);
  all->run = memory_alloc(sizeof *all->run + all->n * sizeof *all->run->parts);
  *all->run = (struct relation_run){.options = *options, .work_factor = 1};
  for (size_t i = 0; i < all->n; i++) {
    struct part *part = all->parts[i];
    struct part_run *run = &all->run->parts[i];
    memset(run, 0, offsetof(struct part_run, evaluator));
    evaluator_open(&run->evaluator, &part->selection->query);
    part->run = run;
    part->has.evaluate = has_evaluate;
    part->has.is_quick = false;
    part->refers.evaluate = refers_evaluate;
    part->refers.is_quick = true;
    run->probe.best.query = &part->selection->query;
    run->probe.best.max = (size_t)smaller_of(part->limit, RELATION_DOCUMENTS_MAX + 1);
    run->answers.seed = all->seed;
    run->related.seed = all->seed;
    run->arrays.seed = all->seed;
    run->documents.seed = all->seed;
    run->counted.seed = all->seed;
  }
  all->run->parts[0].has_too_many_rows = options->streams;
  if (all->derived != NULL) all->run->deriver = deriver_new(all->derived);
}

void relations_use_store(struct relations *all, const struct store *store) {
  if (all != NULL) all->run->store = store;
}

static void end_part(struct part *part) {
  struct part_run *run = part->run;
  forget_results(part);
  sweep_close(part);
  if (run->listed != NULL) id_test_forget_ids(&part->has);
  bytes_close(&run->probe.id);
  source_close(&run->probe.source);
  best_close(&run->probe.best);
  evaluator_close(&run->evaluator);
  id_map_clear(&run->related);
  total_close(part, &run->probe.total);
  part_close_totals(part, run->swept_totals.at, run->swept_totals.n);
  ARRAY_CLOSE(run->swept_totals);
  json_values_close(&run->of_values);
  distinct_close(&run->counted);
  bytes_close(&run->asked_id);
  bytes_close(&run->referred_id);
  json_values_close(&run->values);
  ARRAY_CLOSE(run->links);
  ARRAY_CLOSE(run->rows);
  free(run->listed);
  free(run->finder);
  part->run = NULL;
}

void relations_end(struct relations *all) {
  if (all == NULL || all->run == NULL) return;
  parent_walk_free(all);
  deriver_free(all->run->deriver);
  bytes_close(&all->run->error);
  for (size_t i = 0; i < all->n; i++) end_part(all->parts[i]);
  row_writer_free(all->run->writer);
  free(all->run->judge);
  free(all->run);
  all->run = NULL;
}

size_t relations_run_bytes(const struct relations *all) {
  if (all == NULL || all->run == NULL) return 0;
  size_t bytes = sizeof *all->run + row_writer_bytes(all->run->writer) + deriver_bytes(all->run->deriver) +
                 parent_walk_bytes(all->run->walk);
  for (const struct part_run *run = all->run->parts; run < all->run->parts + all->n; run++) {
    bytes += sizeof *run + remembered_bytes(run) + id_map_bytes(&run->related) +
             ARRAY_BYTES(run->swept_totals) + ARRAY_BYTES(run->links) + ARRAY_BYTES(run->rows) +
             source_memory_bytes(&run->probe.source) + record_map_bytes(&run->probe.seen) +
             run->probe.best.capacity * sizeof(struct ranked) + run->counted.bytes;
    bytes +=
        smaller_of(run->long_totals_n, run->swept_totals.n + run->kept_totals.n) * sizeof(struct decimal);
    if (run->finder != NULL) bytes += sizeof *run->finder;
    if (run->sweep != NULL) bytes += sizeof *run->sweep + scan_memory_bytes(&run->sweep->scan);
    if (run->listed != NULL)
      bytes += 2 * sizeof *run->listed * run->related.ids.n; /* with their hash table */
  }
  return bytes;
}

const char *relations_error(const struct relations *all) {
  return all != NULL && all->run != NULL && all->run->error.n > 0 ? bytes_text(&all->run->error) : NULL;
}

/* ---- Reports ---- */

struct part_report part_report(const struct part *part) {
  const struct part_run *run = part->run;
  struct part_report report = {.method = "none",
                               .index = run->children.index.name,
                               .scanned_index = run->scanned_index,
                               .lookups = run->lookups,
                               .examined = run->examined,
                               .has_collected = part->is_has && run->sweep_stage == SWEEP_DONE};
  if (run->sweep != NULL) report.examined += scan_work_in_documents(&run->sweep->scan.report);
  if (run->sweep_stage == SWEEP_DONE)
    report.method = run->scan_method;
  else if (run->lookups > 0)
    report.method = part_is_by_id(part) ? "ids" : "index";
  parent_walk_report(part, &report);
  return report;
}

uint64_t relations_examined(const struct relations *all) {
  uint64_t examined = 0;
  for (size_t i = 1; all != NULL && all->run != NULL && i < all->n; i++)
    examined += part_report(all->parts[i]).examined;
  return examined;
}
