/* Stands in for the log and the store in the dry run of an import (import_job.h). The writer has checked each
 * line as in a real run. This adds what only the store decides: whether the id is free, and the unique
 * values.
 *
 * Of the lines that would be written, it keeps only hashes of their ids and unique values. */
#include "transfer/import_job.h"

#include "auth/grants.h"

enum { FORECAST_UNITS = 128 };

bool forecast_has_written(const struct exchange *x, const struct import *i, struct slice id) {
  return seen_keys_have(&i->forecast.ids, digest_of_id(x, id));
}

bool forecast_assumes_parent(const struct exchange *x, struct slice collection, struct slice id) {
  const struct import *i = CONTAINER_OF(x->call->job, struct import, job);
  const struct slice own = slice_of_bytes(&i->collection);
  if (slice_equal(collection, own)) return forecast_has_written(x, i, id);

  /* A dry run needs only the right to read. Such a token must not learn the ids of another collection. */
  const struct grant *grant = x->call->grant;
  return !grant_allows(grant, NEED_WRITE, own) && !grant_allows(grant, NEED_READ, collection);
}

/* The caller owns the reference to the operation's record. */
static struct store_operation foretell(const struct exchange *x, struct import *i,
                                       const struct write *write) {
  const struct store *store = replica_store(x->replica);
  struct store_record *stored = store_get(store, write->collection, write->id);
  const bool exists = stored != NULL || forecast_has_written(x, i, write->id);
  /* Each line with by= has another key, so its new document cannot take an earlier line's id either. */
  const bool must_be_new = write->kind == WRITE_CREATE || (i->key != NULL && write->base == NULL);
  if (exists && must_be_new)
    return (struct store_operation){STORE_EXISTS, stored != NULL ? store_record_ref(stored) : NULL};

  struct store_operation violation;
  if (!unique_forecast_add(&i->forecast.values, store, write->collection, write->id,
                           draft_document(&write->draft), &violation))
    return violation;
  seen_keys_add(&i->forecast.ids, digest_of_id(x, write->id), write->line);
  import_numbers_note_unstored(&i->ids, write);
  if (i->prune != NULL) prune_note_foretold(x, i, write);
  return (struct store_operation){.outcome = exists ? STORE_REPLACED : STORE_CREATED};
}

void forecast_answer_batch(struct exchange *x, struct import *i, size_t *budget) {
  struct bulk_writer *w = &i->writer;
  struct store_result result = {.outcome = STORE_DONE,
                                .operations = memory_alloc(w->ready_n * sizeof *result.operations),
                                .operations_n = w->ready_n};
  i->forecast.values.frees_old_values = true;
  for (size_t n = 0; n < w->ready_n; n++) {
    result.operations[n] = foretell(x, i, &w->writes[n]);
    /* No other write has overtaken it, so a failure is final. */
    w->writes[n].lost_races = PATCH_ATTEMPTS_MAX;
  }
  budget_spend(budget, w->bytes + w->ready_n * FORECAST_UNITS);
  results_respond_batch(x, i, &result, NULL);
  store_result_close(&result);
}

size_t forecast_memory_bytes(const struct import_forecast *f) {
  return f->ids.bytes + unique_forecast_memory_bytes(&f->values);
}

void forecast_close(struct import_forecast *f) {
  seen_keys_close(&f->ids);
  unique_forecast_clear(&f->values);
}
