#include "declarations/inspection.h"

#include <stdio.h>

#include "api/outcomes.h"
#include "declarations/dependents.h"
#include "references/parents.h"
#include "store/counters.h"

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

static void count_violation(struct inspection *s, const struct error *error) {
  schema_trial_end(&s->trial); /* the declaration has failed, and only counts from now on */
  if (s->violations_n == 0) s->first_rule = error->rule;
  if (++s->violations_n > VIOLATIONS_LISTED_MAX) return;
  if (s->violations.n == 0) bytes_append_string(&s->violations, "[");
  array_begin_object(&s->violations);
  field_string(&s->violations, "id", store_record_id(s->document));
  error_append_violation(error, &s->violations);
  field_text(&s->violations, "detail", error->detail);
  bytes_append_string(&s->violations, "}");
}

static void await_proposals(const struct exchange *x, struct inspection *s) {
  s->stage = INSPECTION_SETTLING;
  s->settled_index = s->is_dry_run ? 0 : replica_last_proposal(x->replica);
  s->order = replica_proposal_order(x->replica);
}

static void free_planned_indexes(struct inspection *s) {
  for (uint32_t i = 0; i < s->planned.n; i++) planned_unique_free(s->planned.at[i]);
  ARRAY_CLOSE(s->planned);
}

static void plan_indexes(const struct exchange *x, struct inspection *s) {
  struct index_copy copy = {0};
  free_planned_indexes(s);
  while (dependents_next_index_copy(x, s->collection, s->schema, &copy))
    if (copy.declaration.unique != UNIQUE_NONE)
      *ARRAY_PUSH(s->planned) =
          planned_unique_new(s->collection, copy.declaration.name, copy.declaration.unique);
  bytes_close(&copy.name);
}

static void read_whole_collection(const struct exchange *x, struct inspection *s) {
  plan_indexes(x, s);
  memset(s->old_values, 0, sizeof s->old_values);
  s->suspects.n = s->records_n = 0;
  s->document = NULL;
  s->checked_n = 0;
  s->incomplete_n = 0;
  s->freed_bytes = 0;
  s->growth = (struct store_growth){0};
  unique_forecast_clear(&s->forecast);
}

static enum inspection_progress start(struct exchange *x, struct inspection *s, struct error *error) {
  if (s->deadline_ms == 0) s->deadline_ms = x->view->now_ms + OTHER_TRIAL_WAIT_MS;
  s->trial.greatest_id = &s->greatest_id;
  s->trial.skips_rules = s->skips_rules;
  s->trial.changes = s->fills ? &s->changes : NULL;
  if (!s->is_dry_run && !schema_trial_begin(&s->trial, x, s->collection, s->schema, s->text)) {
    if (x->view->now_ms < s->deadline_ms) return await_entry(x);
    return fail(error, PROBLEM_WRITE_CONFLICT,
                "Another schema is still being declared for this collection; try again.");
  }
  plan_indexes(x, s);
  s->term = x->view->term;
  s->validator = schema_validator_new(x->api->secret);
  await_proposals(x, s);
  if (schema_is_table(s->schema) && !s->skips_rules) s->stage = INSPECTION_COMPARING;
  return INSPECTION_MORE;
}

static void compare_schemas(const struct exchange *x, struct inspection *s, size_t *budget) {
  if (new_fields_begin(&s->new_fields, &s->old_schema, x, s->collection, s->schema, budget))
    s->stage = INSPECTION_SETTLING;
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
    const bool is_table = schema_is_table(s->schema);
    const char *remedy = "";
    if (is_table && !s->fills) remedy = ", or use existing=fill";
    if (!is_table && !s->skips_rules) remedy = ", or use existing=keep to refuse their writes now";
    error_set(error, PROBLEM_WRITE_CONFLICT,
              "The schema was not declared, because clients keep sending documents that violate it%s. "
              "Correct those clients%s.",
              is_table && !s->fills ? " or lack its defaults" : "", remedy);
    return INSPECTION_FAILED;
  }
  bytes_close(&s->suspects);
  s->suspects = s->trial.suspects;
  s->suspects_at = 0;
  s->trial.suspects = (struct bytes){0};
  if (s->suspects.n >= TRIAL_SUSPECTS_BYTES_MAX) read_whole_collection(x, s); /* ids may be missing */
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
  if (s->records_n > 1) __builtin_prefetch(s->records[1]);
  s->document = *s->records++;
  s->records_n--;
  s->checked_n++;
  const uint64_t number = serial_number(store_record_id(s->document));
  if (number > s->greatest_id) s->greatest_id = number;
  return true;
}

/* Counts a violation if a unique index would reject the completed document. */
static void check_unique_values(const struct exchange *x, struct inspection *s, struct slice completed,
                                size_t *budget) {
  const struct store *store = replica_store(x->replica);
  struct store_operation rejected;
  struct error error;
  if (s->skips_rules || !store_has_unique_index(store, s->collection)) return;
  budget_spend(budget, INSPECTION_FETCH_UNITS + completed.n);
  /* The indexes know only the newest versions. The filling itself checks what was written since the view. */
  const struct store_record *current = store_get(store, s->collection, store_record_id(s->document));
  if (current == NULL || current->revision != s->document->revision) return;
  if (unique_forecast_add(&s->forecast, store, s->collection, store_record_id(current), completed, &rejected))
    return;

  const struct slice index = store_record_violation(rejected.record).index;
  outcome_to_error(rejected.outcome, rejected.record, &error);
  if (rejected.outcome == STORE_NOT_UNIQUE)
    snprintf(error.detail, sizeof error.detail,
             "Once completed, the document would have the same value as another in the unique index %.*s. "
             "Give it a value of its own first. A new unique field can have null as its default.",
             (int)index.n, index.at);
  error.rule = "unique";
  count_violation(s, &error);
  store_record_unref(rejected.record);
}

/* The old index has not seen the values that the new name has already, or gets as its default. */
static void check_planned_indexes(const struct exchange *x, struct inspection *s, struct slice document,
                                  size_t *budget) {
  for (uint32_t i = 0; i < s->planned.n; i++) {
    budget_spend(budget, INSPECTION_FETCH_UNITS + document.n);
    if (planned_unique_add(s->planned.at[i], replica_store(x->replica), document)) continue;
    const struct slice index = planned_unique_name(s->planned.at[i]);
    struct error error;
    error_set(&error, PROBLEM_NOT_UNIQUE,
              "Once the field is renamed, the unique index %.*s would refuse the document. Give it a value "
              "of its own first.",
              (int)index.n, index.at);
    error.rule = "unique";
    count_violation(s, &error);
    return;
  }
}

/* Returns false, and counts a violation, if the completion would make the document an orphan. */
static bool check_parents(const struct exchange *x, struct inspection *s, struct slice completed,
                          size_t *budget) {
  if (x->call->write_origin.kind == ORIGIN_RESTORE) return true; /* parents may follow */
  const struct reference_list references =
      references_from(replica_newest_references(x->replica), s->collection);
  const struct reference *broken = NULL;
  struct bytes id = {0};
  for (size_t i = 0; i < references.n && broken == NULL; i++) {
    const struct reference *r = references.at[i];
    const struct slice value = reference_read(r, completed, budget);
    const enum reference_value kind = reference_id_of_value(value, &id);
    if (kind == REFERENCE_EMPTY ||
        slice_equal(value, reference_read(r, store_record_body(s->document), budget)))
      continue;
    if (kind == REFERENCE_INVALID || store_get(replica_store(x->replica), r->to, slice_of_bytes(&id)) == NULL)
      broken = r;
  }
  bytes_close(&id);
  if (broken == NULL) return true;
  struct error error;
  error_set(&error, PROBLEM_REFERENCE_MISSING,
            "Once completed, the field %.*s would not be the id of a document in %.*s. Create that parent "
            "first, or choose another default.",
            (int)broken->field.n, broken->field.at, (int)broken->to.n, broken->to.at);
  error.rule = "reference";
  count_violation(s, &error);
  return false;
}

/* `completed` is the new text of a valid document that would change, and otherwise empty. */
static void end_document(const struct exchange *x, struct inspection *s, bool is_valid,
                         struct slice completed, size_t *budget) {
  struct error error;
  const bool is_incomplete = completed.n > 0;
  const bool ends_declaration = !is_valid || (is_incomplete && !s->fills);
  if (is_valid && s->suspects.n == 0)
    check_planned_indexes(x, s, is_incomplete ? completed : store_record_body(s->document), budget);
  if (s->suspects.n > 0) {
    /* The report counts the whole collection. That is read in the same view, so it has this document. */
    if (ends_declaration) read_whole_collection(x, s);
  } else if (!is_valid) {
    schema_violation_to_error(s->validator, x, &error);
    count_violation(s, &error);
  } else if (is_incomplete) {
    s->incomplete_n++;
    if (completed.n < s->document->body_bytes) s->freed_bytes += s->document->body_bytes - completed.n;
    const struct store *store = replica_store(x->replica);
    bool may_touch_indexes;
    budget_spend(budget, store_growth_add(&s->growth, store, s->document, completed, &may_touch_indexes));
    /* Values that stay are unique already, unless an index is still being checked. */
    const bool may_repeat_value = may_touch_indexes || store_next_unique_step(store, &(struct command){0});
    if (check_parents(x, s, completed, budget) && may_repeat_value)
      check_unique_values(x, s, completed, budget);
  }
  if (ends_declaration) schema_trial_end(&s->trial);
}

static void begin_document(const struct exchange *x, struct inspection *s, size_t *budget) {
  struct bytes completed = {0};
  s->is_within = !new_fields_complete(&s->new_fields, x, s->document, &completed, budget);
  if (s->is_within)
    schema_trial_begin_check(s->validator, x, s->schema, s->skips_rules, &s->changes,
                             s->suspects.n == 0 ? s->old_values : NULL, store_record_body(s->document));
  else
    end_document(x, s, true, slice_of_bytes(&completed), budget);
  bytes_close(&completed);
}

static enum inspection_progress read_document(struct exchange *x, struct inspection *s, size_t *budget,
                                              struct error *error) {
  if (!s->is_within) {
    if (!take_document(x, s)) return end_round(x, s, error);
    budget_spend(budget, INSPECTION_FETCH_UNITS);
    if (s->document != NULL) begin_document(x, s, budget);
    return INSPECTION_MORE;
  }
  const enum schema_result result = schema_validator_step(s->validator, budget);
  s->is_within = result == SCHEMA_MORE;
  if (s->is_within) return INSPECTION_MORE;

  struct completed_document completed = {0};
  if (result == SCHEMA_VALID) {
    schema_validator_take_completed(s->validator, &completed);
    new_fields_learn(&s->new_fields, x, s->document, slice_of_bytes(&completed.text));
  }
  end_document(x, s, result == SCHEMA_VALID, slice_of_bytes(&completed.text), budget);
  bytes_close(&completed.text);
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
    else if (s->stage == INSPECTION_COMPARING)
      compare_schemas(x, s, budget);
    else if (s->stage == INSPECTION_SETTLING)
      progress = settle(x, s);
    else
      progress = read_document(x, s, budget, error);
  }
  if (progress == INSPECTION_DONE) {
    schema_trial_end(&s->trial);
    free_planned_indexes(s);
    s->growth.memory_bytes += dependents_copy_bytes(x, s->collection, s->schema);
    s->stage = INSPECTION_ENDED;
  }
  return progress;
}

void inspection_append_schema(const struct inspection *s, struct bytes *out) {
  struct stored_schema stored = stored_schema_parse(s->text);
  if (s->fills) stored.filling = slice_of_bytes(&s->changes.text);
  stored_schema_append(&stored, out);
}

static void append_counts(const struct inspection *s, const char *field, bool of_renamed, struct bytes *out) {
  size_t n = 0;
  for (size_t i = 0; s->schema != NULL && i < schema_old_names_count(s->schema); i++) {
    const struct old_name old = schema_old_name_at(s->schema, i);
    if (s->old_values[i] == 0 || old.is_renamed != of_renamed) continue;
    if (n++ == 0)
      field_open_nested(out, field, "{");
    else
      bytes_append_string(out, ",");
    json_append_string(out, old.name);
    bytes_append_string(out, ":");
    bytes_append_u64(out, s->old_values[i]);
  }
  if (n > 0) bytes_append_string(out, "}");
}

void inspection_append_old_values(const struct inspection *s, struct bytes *out) {
  append_counts(s, "removed_values", false, out);
  append_counts(s, "moved_values", true, out);
}

size_t inspection_memory_bytes(const struct inspection *s) {
  size_t planned_bytes = 0;
  for (uint32_t i = 0; i < s->planned.n; i++) planned_bytes += planned_unique_memory_bytes(s->planned.at[i]);
  return planned_bytes + s->new_fields.text.capacity + unique_forecast_memory_bytes(&s->forecast) +
         s->suspects.capacity + s->trial.suspects.capacity +
         (s->validator != NULL ? schema_validator_memory(s->validator) : 0);
}

void inspection_close(struct inspection *s, struct replica *replica) {
  schema_trial_end(&s->trial);
  close_view(s, replica);
  schema_validator_free(s->validator);
  strict_schema_close(&s->old_schema);
  new_fields_close(&s->new_fields);
  bytes_close(&s->suspects);
  bytes_close(&s->violations);
  free_planned_indexes(s);
  changed_paths_close(&s->changes);
  unique_forecast_clear(&s->forecast);
  *s = (struct inspection){0};
}
