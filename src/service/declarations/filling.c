#include "declarations/filling.h"

#include <assert.h>
#include <stdio.h>

#include "api/outcomes.h"
#include "api/proposals.h"
#include "store/prefetch.h"

enum { WALK_UNITS = 256 }; /* cost of finding the next document and of its command, as bytes of JSON parsed */

void filling_begin(struct filling *f, struct exchange *x, struct slice collection, uint64_t schema_revision,
                   const struct new_fields *new_fields) {
  assert(schema_revision <= replica_applied(x->replica));
  *f = (struct filling){.collection = collection,
                        .schema_revision = schema_revision,
                        .writer = {.spans_entries = true, .new_fields = new_fields}};
  /* The history shows all requests that fill one schema as one change. */

  struct bytes name = {0};
  bytes_append_string(&name, "fill ");
  bytes_append_u64(&name, schema_revision);
  x->call->write_origin = (struct command_origin){
      .kind = ORIGIN_FILL, .change = write_hash_change_id(slice_of_bytes(&name)), .since = schema_revision};
  bytes_close(&name);
}

static enum filling_progress fail_at_document(struct slice id, struct error *error) {
  const struct error cause = *error;
  snprintf(error->detail, sizeof error->detail, "The document \"%.*s\" cannot be completed. %.*s", (int)id.n,
           id.at, (int)(PROBLEM_DETAIL_BYTES_MAX / 2), cause.detail);
  return FILLING_FAILED;
}

static enum filling_progress propose(struct filling *f, struct exchange *x, struct error *error) {
  const enum writer_status status = writer_propose(&f->writer, x, COMMAND_BATCH, error);
  if (status == WRITER_READY) return FILLING_PROPOSED;
  if (status == WRITER_MORE) return FILLING_MORE;
  writer_restart(&f->writer);
  return FILLING_FAILED;
}

static struct write write_of(const struct filling *f, struct store_record *record) {
  return (struct write){.kind = WRITE_FILL,
                        .collection = f->collection,
                        .id = store_record_id(record),
                        .text = store_record_body(record),
                        .base = store_record_ref(record),
                        .draft.timestamps = TIMESTAMPS_KEEP};
}

/* The next records of the walk. They stay in place only during one step. */
struct run {
  struct store_record *const *records;
  size_t n, prefetched_n;
};

/* Returns the document behind f->after, or NULL. */
static struct store_record *peek_document(const struct filling *f, const struct store *store,
                                          struct run *run) {
  if (run->n == 0) {
    run->n = store_records_after(store, f->collection, slice_of_bytes(&f->after), &run->records);
    run->prefetched_n = 0;
  }
  if (run->n == 0 || !slice_equal(store_record_collection(run->records[0]), f->collection)) return NULL;
  if (run->prefetched_n == 0) {
    store_prefetch_documents(store, run->records, run->n);
    run->prefetched_n = PREFETCHED_MAX;
  }
  return run->records[0];
}

/* Continues to prepare a write, or adds the next document, or proposes the batch. */
static enum filling_progress advance(struct filling *f, struct exchange *x, struct run *run, size_t *budget,
                                     struct error *error) {
  struct bulk_writer *w = &f->writer;
  const enum writer_status status = writer_prepare(w, x, budget, error);
  if (status == WRITER_MORE) return FILLING_MORE;
  if (status == WRITER_FULL) return propose(f, x, error);
  if (status == WRITER_WAITS)
    error_set(error, PROBLEM_BUSY, "Other requests are changing related documents.");
  if (status == WRITER_REFUSED || status == WRITER_WAITS) return FILLING_FAILED;
  if (status == WRITER_VIOLATION) return fail_at_document(writer_next(w)->id, error);
  assert(status == WRITER_READY);

  struct store_record *record = peek_document(f, replica_store(x->replica), run);
  budget_spend(budget, WALK_UNITS);
  if (record == NULL && w->n == 0) return FILLING_DONE;
  if (record == NULL || writer_is_full(w, record->body_bytes)) return propose(f, x, error);
  *run = (struct run){run->records + 1, run->n - 1, run->prefetched_n - 1};
  f->after.n = 0;
  bytes_append_slice(&f->after, store_record_id(record));
  if (record->is_new && record->revision > f->schema_revision) return FILLING_MORE; /* created complete */
  const struct write write = write_of(f, record);
  writer_add(w, &write);
  return FILLING_MORE;
}

enum filling_progress filling_step(struct filling *f, struct exchange *x, size_t *budget,
                                   struct error *error) {
  struct run run = {0};
  enum filling_progress progress = FILLING_MORE;
  while (progress == FILLING_MORE && *budget > 0 && !x->call->ends_turn)
    progress = advance(f, x, &run, budget, error);
  return progress;
}

void filling_explain_verdict(const struct exchange *x, enum replica_verdict verdict, struct error *error) {
  assert(verdict != REPLICA_APPLIED);
  if (verdict == REPLICA_UNKNOWN || verdict == REPLICA_NOT_LEADER)
    error_set(error, PROBLEM_OUTCOME_UNKNOWN, "This node no longer leads.");
  else if (write_is_accepted(x, error)) /* otherwise that has set the reason */
    error_set(error, PROBLEM_BUSY, "The leader accepts no more writes at the moment.");
}

enum filling_progress filling_take_result(struct filling *f, const struct exchange *x,
                                          struct replica_result *result, struct error *error) {
  struct bulk_writer *w = &f->writer;
  enum filling_progress progress = FILLING_MORE;
  if (!writer_gather_result(w, x->call->job, result)) return FILLING_PROPOSED;
  for (size_t i = 0; i < result->store.operations_n; i++) {
    const struct store_operation *done = &result->store.operations[i];
    if (done->outcome == STORE_REPLACED) f->filled_n++;
    /* Another write may have taken a unique value since the documents were checked. */
    if (outcome_is_violation(done->outcome) && progress == FILLING_MORE) {
      outcome_to_error(done->outcome, done->record, error);
      progress = fail_at_document(w->writes[i].id, error);
    }
    struct store_record *newer = done->outcome == STORE_BASE_MOVED
                                     ? store_get(replica_store(x->replica), f->collection, w->writes[i].id)
                                     : NULL;
    writer_finish(w, &w->writes[i]);
    if (newer != NULL) w->writes[i] = write_of(f, newer);
  }
  writer_restart(w);
  if (progress == FILLING_FAILED || result->verdict == REPLICA_APPLIED) return progress;

  filling_explain_verdict(x, result->verdict, error);
  return FILLING_FAILED;
}

void filling_close(struct filling *f) {
  writer_clear(&f->writer);
  bytes_close(&f->after);
}
