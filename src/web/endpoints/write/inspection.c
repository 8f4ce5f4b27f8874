#include "endpoints/write/inspection.h"

#include "schema/field_types.h"

enum {
  VIOLATIONS_LISTED_MAX = 10,
  ROUNDS_MAX = 16,
  INSPECTION_FETCH_UNITS = 64, /* cost of fetching a stored document, as bytes of JSON parsed */
  ENTRY_WAIT_MS = 100,         /* longest single wait for the next log entry */
  OTHER_TRIAL_WAIT_MS = 20000, /* a declaration waits so long for another one of its collection */
};

static void close_view(struct inspection *s, struct replica *replica) {
  if (s->view != NULL) job_free_store_view(replica, s->view);
  s->view = NULL;
}

static enum inspection_progress await_entry(struct exchange *x) {
  job_await_next_entry(x, x->call->job, ENTRY_WAIT_MS);
  return INSPECTION_WAITS;
}

static enum inspection_progress fail(struct error *error, enum problem problem, const char *detail) {
  error_set(error, problem, "%s", detail);
  return INSPECTION_FAILED;
}

static void count_violation(struct inspection *s) {
  struct error error;
  if (++s->violations_n > VIOLATIONS_LISTED_MAX) return;
  schema_fault_to_error(schema_violation(s->validator), PROBLEM_SCHEMA_VIOLATED, &error);
  if (s->violations.n == 0) bytes_append_string(&s->violations, "[");
  array_begin_object(&s->violations);
  field_string(&s->violations, "id", store_record_id(s->document));
  error_append_violation(&error, &s->violations);
  field_text(&s->violations, "detail", error.detail);
  bytes_append_string(&s->violations, "}");
}

static void await_proposals(const struct exchange *x, struct inspection *s) {
  s->stage = INSPECTION_SETTLING;
  s->settled_index = s->is_dry_run ? 0 : replica_last_proposal(x->replica);
  s->order = replica_proposal_order(x->replica);
}

static void read_whole_collection(struct inspection *s) {
  s->suspects.n = s->records_n = 0;
  s->document = NULL;
  s->checked_n = 0;
}

static enum inspection_progress start(struct exchange *x, struct inspection *s, struct error *error) {
  if (s->deadline_ms == 0) s->deadline_ms = x->view->now_ms + OTHER_TRIAL_WAIT_MS;
  s->trial.skips_rules = s->skips_rules;
  if (!s->is_dry_run && !schema_trial_begin(&s->trial, x, s->collection, s->schema, s->text)) {
    if (x->view->now_ms < s->deadline_ms) return await_entry(x);
    return fail(error, PROBLEM_WRITE_CONFLICT,
                "Another schema is still being declared for this collection; try again.");
  }
  s->term = x->view->term;
  s->validator = schema_validator_new(x->api->secret);
  await_proposals(x, s);
  return INSPECTION_MORE;
}

static enum inspection_progress settle(struct exchange *x, struct inspection *s) {
  /* Queued proposals were refused, or have moved behind the index. */
  if (s->order != replica_proposal_order(x->replica)) await_proposals(x, s);
  if (replica_applied(x->replica) < s->settled_index) return await_entry(x);
  s->view = store_view_take_documents(replica_store(x->replica));
  if (!x->call->job->has_proposed) job_borrow_view(x, s->view); /* a restore cannot be ended without effect */
  s->stage = INSPECTION_READING;
  return INSPECTION_MORE;
}

static enum inspection_progress end_round(struct exchange *x, struct inspection *s, struct error *error) {
  close_view(s, x->replica);
  if (s->violations_n > 0 || s->trial.suspects.n == 0) return INSPECTION_DONE;
  if (++s->rounds_n == ROUNDS_MAX) {
    error_set(error, PROBLEM_WRITE_CONFLICT,
              "The schema was not declared, because clients keep sending documents that violate it. Correct "
              "those clients%s.",
              s->skips_rules ? "" : ", or use existing=keep to refuse their writes now");
    return INSPECTION_FAILED;
  }
  bytes_close(&s->suspects);
  s->suspects = s->trial.suspects;
  s->suspects_at = 0;
  s->trial.suspects = (struct bytes){0};
  if (s->suspects.n >= TRIAL_SUSPECTS_BYTES_MAX) read_whole_collection(s); /* ids may be missing */
  await_proposals(x, s);
  return INSPECTION_MORE;
}

/* Sets s->document to the next document, or to NULL for a suspect that is missing. False: the round is over.
 */
static bool take_document(const struct exchange *x, struct inspection *s) {
  if (s->suspects.n > 0) {
    if (s->suspects_at == s->suspects.n) return false;
    const struct slice id = slice_of((const char *)s->suspects.data + s->suspects_at);
    s->suspects_at += id.n + 1;
    s->document = store_view_get(s->view, replica_store(x->replica), s->collection, id);
    return true;
  }
  if (s->records_n == 0) {
    const struct slice after = s->document != NULL ? store_record_id(s->document) : (struct slice){0};
    s->records_n = store_view_records_after(s->view, s->collection, after, &s->records);
  }
  if (s->records_n == 0 || !slice_equal(store_record_collection(*s->records), s->collection)) return false;
  s->document = *s->records++;
  s->records_n--;
  s->checked_n++;
  return true;
}

static enum inspection_progress read_document(struct exchange *x, struct inspection *s, size_t *budget,
                                              struct error *error) {
  if (!s->is_within) {
    if (!take_document(x, s)) return end_round(x, s, error);
    budget_spend(budget, INSPECTION_FETCH_UNITS);
    s->is_within = s->document != NULL;
    if (s->is_within && s->skips_rules)
      schema_validator_begin_types(s->validator, s->schema, schema_document_type(s->schema),
                                   store_record_body(s->document));
    else if (s->is_within)
      schema_validator_begin(s->validator, s->schema, store_record_body(s->document));
    return INSPECTION_MORE;
  }
  const enum schema_result result = schema_validator_step(s->validator, budget);
  s->is_within = result == SCHEMA_MORE;
  if (result != SCHEMA_INVALID) return INSPECTION_MORE;
  schema_trial_end(&s->trial); /* the declaration has failed, and only counts from now on */
  if (s->suspects.n > 0)
    read_whole_collection(s);
  else
    count_violation(s);
  return INSPECTION_MORE;
}

enum inspection_progress inspection_step(struct inspection *s, struct exchange *x, size_t *budget,
                                         struct error *error) {
  /* The writes of another leader know nothing of the trial. */
  if (schema_trial_has_begun(&s->trial) && (x->view->role != CORACLE_RAFT_LEADER || x->view->term != s->term))
    return fail(error, PROBLEM_NOT_LEADER,
                "The leader changed while documents were checked against a schema; try again.");
  enum inspection_progress progress = INSPECTION_MORE;
  while (progress == INSPECTION_MORE && *budget > 0) {
    if (s->stage == INSPECTION_STARTING)
      progress = start(x, s, error);
    else if (s->stage == INSPECTION_SETTLING)
      progress = settle(x, s);
    else
      progress = read_document(x, s, budget, error);
  }
  if (progress == INSPECTION_DONE) schema_trial_end(&s->trial);
  return progress;
}

size_t inspection_memory_bytes(const struct inspection *s) {
  return s->suspects.capacity + s->trial.suspects.capacity +
         (s->validator != NULL ? schema_validator_memory(s->validator) : 0);
}

void inspection_close(struct inspection *s, struct replica *replica) {
  schema_trial_end(&s->trial);
  close_view(s, replica);
  schema_validator_free(s->validator);
  bytes_close(&s->suspects);
  bytes_close(&s->violations);
  *s = (struct inspection){0};
}
