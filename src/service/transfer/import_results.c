/* Writes the results of an import, in the order of its lines. */
#include "transfer/import_job.h"

#include <assert.h>

#include "api/content.h"
#include "api/outcomes.h"
#include "tables/document.h"

/* A connection holds results back until the body ends, but only HELD_ANSWER_BYTES_MAX, which is 4 MiB. */
enum { REASON_BYTES_MAX = 3 * 1024 * 1024 };

struct early_result {
  uint64_t line;
  struct bytes result; /* owned */
};

void results_init(const struct exchange *x, struct import *i) {
  i->early = QUEUE_OF(struct early_result);

  /* Browsers and nginx read no response while they send, so the failures of a large file would stall them. */
  const bool reads_last =
      http_request_is_of_proxy(x->request) || slice_is(preference_value(x->request, "reasons"), "first");
  i->reason_bytes_left = reads_last && i->summarizes && i->file != NO_FILE ? REASON_BYTES_MAX : SIZE_MAX;
}

void results_close(struct import *i) {
  for (size_t n = 0; n < i->early.n; n++)
    bytes_close(&((struct early_result *)queue_at(&i->early, n))->result);
  queue_close(&i->early);
  ARRAY_CLOSE(i->unexplained);
}

/* With a key, the client may not know the id, so the result has it with its type. */
static struct shown_id id_of_record(const struct import *i, const struct store_record *record) {
  const bool is_number =
      i->key != NULL && json_type(document_find_id(store_record_body(record))) == JSON_NUMBER;
  return (struct shown_id){store_record_id(record), is_number};
}

/* The names are spelled out, since field_name() would escape them anew for each line. */
static void open_result(struct bytes *out, uint64_t number, int status, struct shown_id id) {
  bytes_append_string(out, "{\"line\":");
  bytes_append_u64(out, number);
  bytes_append_string(out, ",\"status\":");
  bytes_append_u64(out, (uint64_t)status);
  if (id.text.n == 0) return;
  bytes_append_string(out, ",\"id\":");
  if (id.is_number)
    bytes_append_slice(out, id.text);
  else
    json_append_string(out, id.text);
}

void results_append_failure(struct import *i, struct bytes *out, uint64_t number, struct shown_id id,
                            const struct error *error) {
  open_result(out, number, problem_status(error->problem), id);
  field_text(out, "code", problem_code(error->problem));
  field_text(out, "detail", error->detail);
  if (error->has_offset) field_u64(out, "offset", error->offset);
  if (error->other_line != 0) field_u64(out, "other_line", error->other_line);
  if (error->has_equal) field_bool(out, "equal", error->is_equal);
  error_append_violation(error, out);
  if (error->problem == PROBLEM_SCHEMA_VIOLATED) {
    if (import_file_reader(i) != NULL)
      import_csv_append_advice(import_file_reader(i), out);
    else if (i->may_offer_conversion)
      i->may_offer_conversion = !import_json_offer_conversion(error, out);
  }
  bytes_append_string(out, "}\n");
}

static void open_result_of_record(const struct import *i, struct bytes *out, uint64_t number, int status,
                                  const struct store_record *record) {
  open_result(out, number, status, id_of_record(i, record));
  bytes_append_string(out, ",\"revision\":");
  bytes_append_u64(out, record->revision);
}

/* A real run would generate other ids, so the result leaves those out. */
static void append_foretold(const struct write *write, enum store_outcome outcome, struct bytes *out) {
  const bool has_own_id = !write->has_generated_id && !write->has_foretold_id;
  open_result(out, write->line, outcome_http_status(outcome),
              (struct shown_id){.text = has_own_id ? write->id : (struct slice){0}});
  bytes_append_string(out, "}\n");
}

/* Returns the empty result of a line that is settled without the log. */
static struct bytes *add_early_result(struct import *i, uint64_t line) {
  struct early_result *place = queue_push(&i->early);
  for (size_t n = i->early.n - 1; n > 0; n--) {
    struct early_result *before = queue_at(&i->early, n - 1);
    if (before->line < line) break;
    *place = *before;
    place = before;
  }
  *place = (struct early_result){.line = line};
  return &place->result;
}

void results_add_final_failure(struct import *i, uint64_t line, struct shown_id id,
                               const struct error *error) {
  i->failed++;
  import_progress_note_failure(&i->progress, line);

  if (i->reason_bytes_left == 0) {
    *ARRAY_PUSH(i->unexplained) = line;
    return;
  }
  struct bytes *out = add_early_result(i, line);
  results_append_failure(i, out, line, id, error);
  i->early_bytes += out->n;
  i->reason_bytes_left -= smaller_of(out->n, i->reason_bytes_left);
}

void results_add_unwritten(struct import *i, const struct write *write) {
  struct bytes *out = add_early_result(i, write->line);
  if (write->base == NULL)
    open_result(out, write->line, 404, (struct shown_id){0});
  else
    open_result_of_record(i, out, write->line, 200, write->base);
  if (i->finds == FINDS_NOTHING) bytes_append_string(out, ",\"unchanged\":true");
  if (i->finds == FINDS_DOCUMENTS && write->base != NULL) {
    if (store_record_expires_ms(write->base) != 0) bytes_append_string(out, ",\"expires\":true");
    bytes_append_string(out, ",\"document\":");
    bytes_append_slice(out, store_record_body(write->base));
    json_replace_line_breaks(out->data, out->n);
  }
  bytes_append_string(out, "}\n");
  i->early_bytes += out->n;
}

void results_add_foretold(struct import *i, const struct write *write, enum store_outcome outcome) {
  struct bytes *out = add_early_result(i, write->line);
  append_foretold(write, outcome, out);
  i->early_bytes += out->n;
}

bool results_interrupt(struct import *i, const struct error *error) {
  if (!import_can_be_repeated(i)) return false;
  /* The rest of a file would fail too. It can follow once there is space, which may be in a moment. */
  if (i->file != NO_FILE && !i->is_dry_run && problem_status(error->problem) == 507) {
    i->lacks_space = true;
    i->refusal = *error;
  } else if (!problem_interrupts_change(error->problem)) {
    return false;
  }
  i->phase = IMPORT_INTERRUPTED;
  return true;
}

void results_add_failure(struct import *i, uint64_t line, struct shown_id id, const struct error *error) {
  if (!results_interrupt(i, error)) results_add_final_failure(i, line, id, error);
}

void results_fail_write(struct import *i, const struct write *write, const struct error *error) {
  const bool hides_id = write->serial_id.number != 0 || write->has_foretold_id ||
                        error->problem == PROBLEM_IDS_EXHAUSTED ||
                        (write->lacks_id && write->has_generated_id);
  struct shown_id id = {.text = hides_id ? (struct slice){0} : write->id};
  if (write->base != NULL) id = id_of_record(i, write->base);
  results_add_failure(i, write->line, id, error);
}

void results_fail_line(struct import *i, const struct error *error) {
  if (i->phase != IMPORT_COMPARING) results_add_failure(i, i->number, (struct shown_id){0}, error);
}

static void take_results_before(struct import *i, uint64_t line, struct bytes *out) {
  for (struct early_result *first; (first = queue_at(&i->early, 0)) != NULL && first->line < line;) {
    bytes_append_slice(out, slice_of_bytes(&first->result));
    i->early_bytes -= first->result.n;
    bytes_close(&first->result);
    queue_pop(&i->early);
  }
}

static void append_outcome(struct import *i, const struct write *write,
                           const struct store_operation *operation, bool minimal, struct bytes *out) {
  struct error error;
  switch (operation->outcome) {
  case STORE_CREATED:
  case STORE_REPLACED:
    if (operation->outcome == STORE_CREATED)
      i->created++;
    else
      i->replaced++;
    if (i->first_revision == 0 && !i->is_dry_run) i->first_revision = operation->record->revision;
    if (minimal) return;
    if (i->is_dry_run) {
      append_foretold(write, operation->outcome, out);
      return;
    }
    open_result_of_record(i, out, write->line, outcome_http_status(operation->outcome), operation->record);
    bytes_append_string(out, "}\n");
    return;
  case STORE_EXISTS:
    if (import_numbers_contain(&i->ids, write->id)) {
      error_set(&error, PROBLEM_DOCUMENT_EXISTS,
                "An earlier line without an id has got this number, so this line was not stored. Put the "
                "lines with ids first, or use 'coracle import', which numbers above the greatest id.");
      break;
    }
    error_set(&error, outcome_to_problem(operation->outcome),
              "A document with this id exists and was not changed; import with existing=replace to replace "
              "it, or with existing=merge to update only the fields in this line.");
    /* After a failover, a client recognises its own documents. It cannot compare one that was completed. */
    error.has_equal = write->draft.completed.text.n > 0 && operation->record != NULL;
    error.is_equal = error.has_equal &&
                     completed_document_equals(&write->draft.completed, store_record_body(operation->record));
    break;
  default:
    outcome_to_error(operation->outcome, operation->record, &error);
  }
  results_fail_write(i, write, &error);
}

void results_begin_response(struct exchange *x, struct import *i) {
  if (i->has_begun) return;
  i->has_begun = true;
  response_begin(&x->response, 200, CACHE_NO_STORE);
  if (i->progress.is_replay) http_response_header(x->response.out, "Idempotency-Replayed", slice_of("true"));
  if (x->call->minimal)
    http_response_header(x->response.out, "Preference-Applied", slice_of("return=minimal"));
  response_begin_stream(&x->response, media_name(MEDIA_NDJSON));
}

void results_announce_retry(struct exchange *x, struct import *i) {
  if (i->file == NO_FILE) return;
  struct bytes text = {0};
  bytes_append_string(&text, "{\"resumed\":{");
  field_u64(&text, "lines", i->progress.earlier.lines_n);
  import_progress_append_failed_lines(&i->progress, &text);
  bytes_append_string(&text, "}}\n");
  results_begin_response(x, i);
  response_write_chunk(&x->response, &text);
}

static void append_counts(const struct import *i, struct bytes *out) {
  field_u64(out, "created", i->created);
  field_u64(out, "replaced", i->replaced);
  if (i->key != NULL || i->file != NO_FILE) field_u64(out, "unchanged", i->unchanged);
  field_u64(out, "failed", i->failed);
  if (i->first_revision != 0 && (i->file != NO_FILE || i->prune != NULL))
    field_u64(out, "revision", i->first_revision);
}

void results_announce_stop(struct exchange *x, struct import *i, const struct error *cause) {
  struct bytes text = {0};
  if (i->file != NO_FILE) {
    bytes_append_string(&text, "{\"interrupted\":{");
    append_counts(i, &text);
    bytes_append_string(&text, "}}\n");
  }
  results_append_failure(i, &text, i->number + 1, (struct shown_id){0}, cause);
  results_begin_response(x, i);
  response_write_chunk(&x->response, &text);
}

static void append_unexplained(const struct import *i, struct bytes *out) {
  field_name(out, "unexplained_lines");
  for (size_t n = 0; n < i->unexplained.n; n++) {
    bytes_append_string(out, n == 0 ? "[" : ",");
    bytes_append_u64(out, i->unexplained.at[n]);
  }
  bytes_append_string(out, "]");
}

enum api_action results_end_response(struct exchange *x, struct import *i) {
  results_begin_response(x, i);
  if (!i->summarizes) return response_end_stream(&x->response);

  struct bytes text = {0};
  bytes_append_string(&text, "{\"summary\":{");
  append_counts(i, &text);
  /* The response of a retry lacks the earlier results. */
  if (i->progress.earlier.lines_n > 0 && import_progress_knows_failures(&i->progress, i->failed))
    import_progress_append_failed_lines(&i->progress, &text);
  if (i->unexplained.n > 0) append_unexplained(i, &text);
  if (i->prune != NULL) prune_append_summary(i->prune, &text);
  if (i->is_dry_run) field_bool(&text, "dry_run", true);
  if (import_file_reader(i) != NULL) import_csv_append_summary(import_file_reader(i), &text);
  bytes_append_string(&text, "}}\n");
  response_write_chunk(&x->response, &text);
  return response_end_stream(&x->response);
}

void results_respond_batch(struct exchange *x, struct import *i, const struct store_result *result,
                           const struct error *rest) {
  struct bulk_writer *w = &i->writer;
  struct bytes text = {0};
  assert(rest != NULL || result->operations_n == w->ready_n);
  for (size_t n = 0; n < w->ready_n; n++) {
    struct write *write = &w->writes[n];
    const bool is_applied = n < result->operations_n;
    if (is_applied && write_count_lost_race(write, result->operations[n].outcome)) continue;
    if (i->phase != IMPORT_INTERRUPTED) take_results_before(i, write->line, &text);
    if (is_applied)
      append_outcome(i, write, &result->operations[n], x->call->minimal, &text);
    else
      results_fail_write(i, write, rest);
    writer_finish(w, write);
  }
  /* After an interruption, the retry may answer these lines again. */
  if (i->phase != IMPORT_INTERRUPTED)
    take_results_before(i, w->ready_n < w->n ? writer_next(w)->line : UINT64_MAX, &text);
  writer_restart(w);
  if (text.n > 0) results_begin_response(x, i);
  response_write_chunk(&x->response, &text);
}
