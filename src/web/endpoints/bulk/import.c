/* An import stores many documents (NDJSON, or the rows of a table), and answers line by line.
 *
 * Each line is a write of its own and succeeds or fails alone, since an import has any size, and no entry of
 * the log could hold it. Lines share an entry, a batch at a time: an entry for each would cost each the way
 * to the disks and back. One batch is in the log at a time, so that results come in order; meanwhile the
 * connection continues to fill call->body. The answer begins with the first result: a client that waits for
 * 100 Continue gets that first. (Behind a proxy connections/ keeps it back until the body has come.)
 *
 * With existing=merge each line is a merge patch of the document with its id, or of an empty one. As with a
 * PATCH, the result is proposed on the condition that the document is still the one that it was calculated
 * from. If another write came first, the line is merged again for a later batch. If that fails too, the
 * document is busy: the line then waits for its latch, as a patch does, and gets a batch of its own.
 *
 * When this node ceases to lead, no further line is tried. Else a later line could be stored behind a gap
 * that the client does not know of yet. */
#include "endpoints/bulk/import.h"

#include <assert.h>
#include <stdlib.h>

#include "api/content.h"
#include "api/idempotency.h"
#include "api/leader.h"
#include "api/outcomes.h"
#include "api/parameters.h"
#include "api/preconditions.h"
#include "api/proposals.h"
#include "base/memory.h"
#include "endpoints/bulk/backup.h"
#include "endpoints/bulk/bulk.h"
#include "endpoints/write/audit.h"
#include "endpoints/write/latches.h"
#include "endpoints/write/patch.h"

enum { BODY_AHEAD_BYTES = 64 * 1024 }; /* that may wait behind a line of the greatest length */

/* ---- For imports and restores ---- */

bool import_admit_request(struct exchange *x, size_t line_bytes_max) {
  if (!preconditions_require_none(
          x,
          "Preconditions apply to a single document; leave If-Match and If-None-Match out of an import.") ||
      !idempotency_require_no_key(
          x, "An import does not support Idempotency-Key, because it consists of many writes. "
             "Give the documents ids, so that repeating the import creates no duplicates."))
    return false;
  x->call->job_kind = JOB_IMPORT;
  /* The body is read to its end, so the next request can come behind it. */
  x->call->keep_alive = x->request->keep_alive;
  x->call->body_bytes_max = line_bytes_max + BODY_AHEAD_BYTES;
  x->call->body_ended = !x->request->streams;
  return true;
}

bool import_batch_is_full(const struct import_batch *batch, size_t line_bytes) {
  return batch->lines_n == COMMAND_BATCH_MAX || batch->cost >= COMMAND_BATCH_MAX ||
         (batch->lines_n > 0 && batch->text.n + line_bytes > IMPORT_BATCH_BYTES);
}

static struct import_line *add_line(struct import_batch *batch, uint64_t number) {
  assert(batch->lines_n < COMMAND_BATCH_MAX);
  struct import_line *line = &batch->lines[batch->lines_n++];
  *line = (struct import_line){.number = number, .at = batch->text.n};
  return line;
}

bool import_batch_add_document(struct exchange *x, struct import_batch *batch, uint64_t number,
                               struct slice collection, const struct new_document *document,
                               struct error *error) {
  const struct command put = {
      .type = COMMAND_PUT, .collection = collection, .id = document->id, .body = document->text};
  const uint64_t growth = batch->growth_bytes + write_store_growth_bytes(x, &put);
  const struct store *store = replica_store(x->replica);
  struct store_index index;
  if (!write_has_space(x, growth)) {
    write_explain_no_space(x, growth, error);
    return false;
  }
  struct import_line *line = add_line(batch, number);
  line->is_put = true;
  line->collection_bytes = collection.n;
  line->id_bytes = document->id.n;
  line->bytes = document->text.n;
  line->lasts_ms = document->lasts_ms;
  bytes_append_slice(&batch->text, collection);
  bytes_append_slice(&batch->text, document->id);
  bytes_append_slice(&batch->text, document->text);
  batch->puts_n++;
  batch->growth_bytes = growth;
  /* Every node applies an entry in one go, so an entry that changes many indexes has to be shorter. */
  batch->cost++;
  for (size_t i = 0; store_index_at(store, i, &index); i++)
    batch->cost += slice_equal(index.collection, collection);
  return true;
}

static struct command line_to_put(const struct import_batch *batch, const struct import_line *line) {
  const struct slice id = import_line_id(batch, line);
  return (struct command){.type = COMMAND_PUT,
                          .revision = line->base_revision,
                          .collection = import_line_collection(batch, line),
                          .id = id,
                          .body = {id.at + id.n, line->bytes},
                          .lasts_ms = line->lasts_ms,
                          .stamp = line->stamp};
}

enum schema_result import_batch_check(const struct exchange *x, struct import_batch *batch, size_t *budget,
                                      struct import_line **rejected, struct error *error) {
  enum { PASSED_UNITS = 4 }; /* cost of seeing that a line has its stamp */
  size_t passed_n = 0;
  enum schema_result result = SCHEMA_VALID;
  for (size_t i = 0; i < batch->lines_n && result == SCHEMA_VALID; i++) {
    struct import_line *line = &batch->lines[i];
    if (!line->is_put) continue;
    struct command put = line_to_put(batch, line);
    result = conformance_step(&batch->conformance, x, &put, budget, error);
    line->stamp = put.stamp;
    passed_n++;
    if (result != SCHEMA_INVALID) continue;
    line->is_put = false;
    batch->puts_n--;
    *rejected = line;
  }
  budget_spend(budget, passed_n * PASSED_UNITS);
  return result;
}

bool import_batch_propose(struct exchange *x, struct job *job, const struct import_batch *batch,
                          bool replaces, struct error *error) {
  struct command commands[COMMAND_BATCH_MAX]; /* they point into the batch */
  const struct command all = {.type = COMMAND_BATCH, .operations = commands, .operations_n = batch->puts_n};
  if (!leader_can_write(x->view, error)) return false;
  for (size_t i = 0, n = 0; i < batch->lines_n; i++) {
    const struct import_line *line = &batch->lines[i];
    if (!line->is_put) continue;
    commands[n] = line_to_put(batch, line);
    commands[n++].condition = replaces                  ? COMMAND_ALWAYS
                              : line->base_revision > 0 ? COMMAND_IF_BASE
                                                        : COMMAND_CREATE;
  }
  return job_try_propose(x, job, &all, batch->growth_bytes, error);
}

void import_batch_clear(struct import_batch *batch) {
  conformance_close(&batch->conformance);
  if (batch->text.capacity > 2 * IMPORT_BATCH_BYTES) bytes_close(&batch->text); /* after a long line */
  batch->text.n = batch->lines_n = batch->puts_n = 0;
  batch->growth_bytes = batch->cost = 0;
}

void import_batch_release(struct import_batch *batch) {
  conformance_close(&batch->conformance);
  bytes_close(&batch->text);
}

/* ---- An import ---- */

struct import {
  struct job job;
  struct bytes collection; /* owned */
  bool replaces, merges;   /* ?existing= */
  bool summarizes;         /* ?summary=true */
  uint64_t lasts_ms;       /* of each document, as in struct command */
  bool has_begun;          /* the answer has */
  bool is_over;            /* this node does not lead any more: no further line is tried */
  struct import_reader reader;
  struct import_table *table; /* is read instead of `reader`; owned; NULL: the body is JSON */
  uint64_t number;            /* of the line that is dealt with */
  struct import_batch batch;
  bool is_checking;                   /* the batch is complete, and is being checked against the schema */
  uint64_t created, replaced, failed; /* lines that were answered */

  struct bytes large;           /* a long line that is checked in slices, since the body may move; owned */
  struct json_checker *checker; /* its check; owned; NULL: there is none */

  /* The line that is merged. */
  bool is_merging;
  uint64_t attempts;         /* earlier ones to merge it */
  struct bytes id, change;   /* its document's id, and the line; owned */
  struct store_record *base; /* the document before; a reference; NULL: it was not read yet, or is none */
  struct patcher patcher;
  struct latches latches; /* requested only for a busy document */

  struct bytes again;  /* lines that have to be merged again, each behind a struct merge_again; owned */
  size_t again_offset; /* of the next one */
};

struct merge_again {
  uint64_t number, attempts;
  size_t id_bytes, change_bytes; /* of the id and the line, which follow */
};

/* ---- Results ---- */

/* The names are spelled out, since field_name() would escape them anew for each line. */
static void open_result(struct bytes *out, uint64_t number, int status, struct slice id) {
  bytes_append_string(out, "{\"line\":");
  bytes_append_u64(out, number);
  bytes_append_string(out, ",\"status\":");
  bytes_append_u64(out, (uint64_t)status);
  if (id.n == 0) return;
  bytes_append_string(out, ",\"id\":");
  json_append_string(out, id);
}

static void append_failure(struct bytes *out, uint64_t number, struct slice id, const struct error *error) {
  open_result(out, number, problem_status(error->problem), id);
  field_text(out, "code", problem_code(error->problem));
  field_text(out, "detail", error->detail);
  if (error->has_offset) field_u64(out, "offset", error->offset);
  error_append_violation(error, out);
  bytes_append_string(out, "}\n");
}

/* The line has failed before it could be proposed. Its result waits in the batch, so that results come in the
 * order of the lines. An empty id is not known. */
static void fail(struct import *i, struct slice id, const struct error *error) {
  struct import_line *line = add_line(&i->batch, i->number);
  append_failure(&i->batch.text, i->number, id, error);
  line->bytes = i->batch.text.n - line->at;
}

/* The document has changed since the line was merged into it. False: the line is not merged, or was tried too
 * often. */
static bool merge_later(struct import *i, const struct import_line *line) {
  const struct merge_again again = {line->number, line->attempts + 1, line->id_bytes, line->change_bytes};
  const struct slice id = import_line_id(&i->batch, line);
  if (line->change_bytes == 0 || again.attempts == PATCH_ATTEMPTS_MAX) return false;
  bytes_append(&i->again, &again, sizeof again);
  bytes_append_slice(&i->again, id);
  bytes_append(&i->again, id.at + id.n + line->bytes, line->change_bytes);
  return true;
}

static void append_outcome(struct import *i, const struct import_line *line,
                           const struct store_operation *operation, bool minimal, struct bytes *out) {
  const struct slice id = import_line_id(&i->batch, line);
  struct error error;
  switch (operation->outcome) {
  case STORE_CREATED:
  case STORE_REPLACED:
    i->created += operation->outcome == STORE_CREATED;
    i->replaced += operation->outcome == STORE_REPLACED;
    if (minimal) return;
    open_result(out, line->number, outcome_http_status(operation->outcome), id);
    bytes_append_string(out, ",\"revision\":");
    bytes_append_u64(out, operation->record->revision);
    bytes_append_string(out, "}\n");
    return;
  case STORE_EXISTS:
    if (merge_later(i, line)) return;
    error_set(&error, outcome_to_problem(operation->outcome),
              "A document with this id exists and was not changed; import with existing=replace to replace "
              "it, or with existing=merge to update only the fields in this line.");
    break;
  default:
    if (operation->outcome == STORE_BASE_MOVED && merge_later(i, line)) return;
    outcome_to_error(operation->outcome, operation->record, &error);
  }
  i->failed++;
  append_failure(out, line->number, id, &error);
}

static void begin_response(struct exchange *x, struct import *i) {
  if (i->has_begun) return;
  i->has_begun = true;
  response_begin(&x->response, 200, CACHE_NO_STORE);
  if (x->call->minimal)
    http_response_header(x->response.out, "Preference-Applied", slice_of("return=minimal"));
  response_begin_stream(&x->response, media_name(MEDIA_NDJSON));
}

/* Answers the lines of the batch, and empties it. `result` has an operation for each put; or `all` says why
 * no put was done. Both are NULL if there is no put. */
static void respond_batch(struct exchange *x, struct import *i, const struct store_result *result,
                          const struct error *all) {
  const struct import_batch *batch = &i->batch;
  struct bytes text = {0};
  assert(result == NULL || result->operations_n == batch->puts_n);
  for (size_t l = 0, n = 0; l < batch->lines_n; l++) {
    const struct import_line *line = &batch->lines[l];
    if (line->is_put && result != NULL) {
      append_outcome(i, line, &result->operations[n++], x->call->minimal, &text);
      continue;
    }
    i->failed++;
    if (!line->is_put) {
      bytes_append(&text, batch->text.data + line->at, line->bytes);
    } else {
      assert(all != NULL);
      append_failure(&text, line->number, import_line_id(batch, line), all);
    }
  }
  import_batch_clear(&i->batch);
  if (text.n > 0) begin_response(x, i);
  response_write_chunk(&x->response, &text);
}

/* ---- Lines ---- */

static void fail_not_led(const struct exchange *x, struct import *i) {
  struct error error;
  if (x->view->leader != NULL)
    error_set(
        &error, PROBLEM_NOT_LEADER,
        "The line was not stored, because this node is no longer the leader; send the line to the leader.");
  else
    error_set(&error, PROBLEM_NO_LEADER,
              "The line was not stored, because the cluster has no leader now; send it again.");
  fail(i, (struct slice){0}, &error);
}

static void begin_merging(struct import *i, struct slice id, struct slice change, uint64_t attempts) {
  i->is_merging = true;
  i->attempts = attempts;
  i->id.n = i->change.n = 0;
  bytes_append_slice(&i->id, id);
  bytes_append_slice(&i->change, change);
}

static void end_merging(struct import *i) {
  patcher_close(&i->patcher);
  if (i->batch.puts_n == 0) latches_release(&i->latches); /* otherwise they are held until it is proposed */
  store_record_unref(i->base);
  i->base = NULL;
  i->is_merging = false;
}

/* Continues with the line that is merged, until its result is in the batch. */
static void merge(struct exchange *x, struct import *i, size_t *budget) {
  const struct slice collection = slice_of_bytes(&i->collection), id = slice_of_bytes(&i->id);
  struct new_document document = {.id = id};
  struct error error;
  if (i->is_over) {
    fail_not_led(x, i);
    end_merging(i);
    return;
  }
  if (!patcher_is_open(&i->patcher)) {
    store_record_unref(i->base);
    i->base = store_get(replica_store(x->replica), collection, id);
    if (i->base != NULL) store_record_ref(i->base);
  }
  const struct patch_input input = {.kind = JSON_MERGE_PATCH,
                                    .patch = slice_of_bytes(&i->change),
                                    .id = id,
                                    .document =
                                        i->base != NULL ? store_record_body(i->base) : slice_of("{}")};
  const enum json_patch_progress progress =
      patcher_step(&i->patcher, x, &input, &document.storage, budget, &error);
  if (progress == JSON_PATCH_MORE) return;
  bool is_put = progress == JSON_PATCH_DONE;
  document.text = slice_of_bytes(&document.storage);
  document.lasts_ms = patched_document_ttl(i->lasts_ms, i->base != NULL, i->base != NULL && i->base->expires);
  is_put = is_put && import_batch_add_document(x, &i->batch, i->number, collection, &document, &error);
  if (is_put) {
    struct import_line *line = &i->batch.lines[i->batch.lines_n - 1];
    line->base_revision = i->base != NULL ? i->base->revision : 0;
    line->attempts = i->attempts;
    line->change_bytes = i->change.n;
    bytes_append_slice(&i->batch.text, slice_of_bytes(&i->change));
  } else {
    fail(i, id, &error);
  }
  new_document_close(&document);
  end_merging(i);
}

/* Puts a document into the batch, or begins to merge it. `text` is the line as it was sent; `own_id` and
 * `error` are the result of its check. */
static void take_document(struct exchange *x, struct import *i, struct slice text, struct slice own_id,
                          const struct json_error *syntax) {
  const struct slice json = body_without_bom(text), collection = slice_of_bytes(&i->collection);
  struct new_document document;
  struct error error;
  if (syntax->fault != JSON_FINE) {
    body_describe_syntax_error(syntax, &error);
    error.offset += text.n - json.n; /* of the byte order mark */
    fail(i, (struct slice){0}, &error);
    return;
  }
  bool is_taken =
      new_document_prepare(x, json_trim(json), own_id, collection, (struct slice){0}, &document, &error);
  document.lasts_ms = i->lasts_ms;
  if (is_taken && i->merges && !document.has_generated_id)
    begin_merging(i, document.id, json_trim(json), 0);
  else if (!is_taken || !import_batch_add_document(x, &i->batch, i->number, collection, &document, &error))
    fail(i, document.id, &error);
  new_document_close(&document);
}

/* Takes a line from the reader, which has found it. */
static void take_line(struct exchange *x, struct import *i, enum import_found found, struct slice text,
                      size_t *budget) {
  const struct slice json = body_without_bom(text);
  struct json_error syntax;
  struct error error;
  if (i->table == NULL) import_reader_take(&i->reader);
  i->number = i->table != NULL ? import_table_consume_row(i->table) : i->reader.number;
  if (found == IMPORT_LONG && i->table != NULL) {
    error_set_too_large(&error, x->api);
    fail(i, (struct slice){0}, &error);
  } else if (found == IMPORT_LONG) {
    error_set(&error, PROBLEM_DOCUMENT_TOO_LARGE,
              "A document can have at most %zu bytes, its id included; split it. If these are several "
              "documents, put each on its own line, and use curl's --data-binary: -d removes line breaks.",
              x->api->document_bytes_max);
    fail(i, (struct slice){0}, &error);
  } else if (found == IMPORT_OPEN_END) {
    error_set(
        &error, PROBLEM_INVALID_JSON,
        "The array of documents has no closing bracket, so documents may be missing; send the whole file.");
    fail(i, (struct slice){0}, &error);
  } else if (json_trim(json).n == 0) {
    return; /* a blank line has no result, but counts */
  } else if (i->is_over) {
    fail_not_led(x, i);
  } else if (text.n > BODY_SMALL_BYTES) {
    i->large.n = 0;
    bytes_append_slice(&i->large, text);
    i->checker = body_checker_new(x->api, body_without_bom(slice_of_bytes(&i->large)));
  } else {
    budget_spend(budget, text.n);
    const struct slice own_id = body_validate_and_find_id(x->api, json, &syntax);
    take_document(x, i, text, own_id, &syntax);
  }
}

/* ---- The work ---- */

/* Gives a line that violates the schema its result in place of its document. */
static void reject_line(struct import_batch *batch, struct import_line *line, const struct error *error) {
  struct bytes failure = {0};
  append_failure(&failure, line->number, import_line_id(batch, line), error);
  conformance_close(&batch->conformance); /* the text may move */
  line->at = batch->text.n;
  line->bytes = failure.n;
  bytes_append_slice(&batch->text, slice_of_bytes(&failure));
  bytes_close(&failure);
}

static enum api_action propose(struct exchange *x, struct import *i, size_t *budget) {
  struct import_line *line = NULL;
  struct error error;
  enum schema_result checked;
  while ((checked = import_batch_check(x, &i->batch, budget, &line, &error)) == SCHEMA_INVALID)
    reject_line(&i->batch, line, &error);
  i->is_checking = checked == SCHEMA_MORE;
  if (i->is_checking) return API_WORKING;
  latches_release(&i->latches);
  if (i->batch.puts_n == 0) {
    respond_batch(x, i, NULL, NULL);
    return API_WORKING;
  }
  if (import_batch_propose(x, &i->job, &i->batch, i->replaces, &error)) return API_WAITING;
  if (x->view->role != CORACLE_RAFT_LEADER) i->is_over = true;
  respond_batch(x, i, NULL, &error);
  return API_WORKING;
}

static enum api_action result(struct exchange *x, struct job *job, struct replica_result *of) {
  struct import *i = CONTAINER_OF(job, struct import, job);
  struct error error;
  switch (of->verdict) {
  case REPLICA_APPLIED:
    audit_bulk_entry(x, slice_of_bytes(&i->collection), "by an import", of->index, of->store.operations,
                     of->store.operations_n);
    respond_batch(x, i, &of->store, NULL);
    return API_WORKING;
  case REPLICA_READABLE:
  case REPLICA_TOO_LATE:
    return API_WORKING; /* from merge_into_busy_document() */
  case REPLICA_UNKNOWN:
    i->is_over = true;
    error_set(&error, PROBLEM_OUTCOME_UNKNOWN,
              "Contact with the leader was lost, so this line of the import may or may not be stored. Read "
              "the document before you send the line again.");
    break;
  case REPLICA_NOT_LEADER:
    i->is_over = true;
    error_set(
        &error, x->view->leader != NULL ? PROBLEM_NOT_LEADER : PROBLEM_NO_LEADER,
        "The line was not stored, because this node is no longer the leader; send the line to the leader.");
    break;
  default:
    if (x->view->disk_full != NULL)
      error_set(&error, PROBLEM_DISK_FULL, "%s", x->view->disk_full);
    else
      error_set(&error, PROBLEM_BUSY,
                "Too many writes are waiting to be committed, so the line was not stored; send it again.");
  }
  respond_batch(x, i, NULL, &error);
  return API_WORKING;
}

/* Refuses the backup of a cluster, since each of its lines would become a document. False: `text`, the first
 * line, does not begin one. */
static bool reject_backup(struct exchange *x, const struct import *i, struct slice text) {
  struct backup_line line;
  const struct slice json = json_trim(body_without_bom(text));
  if (json.n > BACKUP_FRAME_BYTES_MAX) return false;
  backup_line_read(json, x->api->secret, &line);
  if (line.kind != BACKUP_FIRST) return false;
  x->call->keep_alive = x->response.keep_alive = false;
  respond_problem(
      &x->response, PROBLEM_INVALID_PARAMETER,
      "This is a backup of a whole cluster, so nothing was imported. Restore it with 'coracle restore FILE' "
      "or a POST to /v1/collections. To import one collection, extract its documents first: jq -c "
      "'select(.collection == \"%.*s\") | .document // (.text | strings | fromjson)' FILE",
      (int)i->collection.n, (const char *)i->collection.data);
  return true;
}

/* The last line tells a script that this was all, and whether all is stored. */
static enum api_action finish(struct exchange *x, struct import *i) {
  struct bytes text = {0};
  begin_response(x, i);
  if (i->summarizes) {
    bytes_append_string(&text, "{\"summary\":{");
    field_u64(&text, "created", i->created);
    field_u64(&text, "replaced", i->replaced);
    field_u64(&text, "failed", i->failed);
    bytes_append_string(&text, "}}\n");
    response_write_chunk(&x->response, &text);
  }
  return response_end_stream(&x->response);
}

/* Holds new patches of the document back until the pending ones are applied, and the line is proposed. */
static enum api_action merge_into_busy_document(struct exchange *x, struct import *i, size_t *budget) {
  const struct slice collection = slice_of_bytes(&i->collection), id = slice_of_bytes(&i->id);
  if (i->batch.puts_n > 0) return propose(x, i, budget);
  if (!latches_are_requested(&i->latches)) latches_request(&i->latches, x, collection, id);
  if (!latches_are_granted(&i->latches)) return API_SLEEPING;
  if (replica_newest_version(x->replica, collection, id).patches_n > 0)
    return job_await_next_entry(x, &i->job, PATCH_WAIT_MS);
  merge(x, i, budget);
  return i->batch.puts_n > 0 ? propose(x, i, budget) : API_WORKING;
}

/* Takes lines until the batch has to go into the log, the budget or the body is used up, or enough of the
 * answer waits to be sent. */
static enum api_action take_lines(struct exchange *x, struct import *i, size_t *budget) {
  const size_t before = x->response.out->n;
  if (i->is_checking) return propose(x, i, budget);
  while (*budget > 0 && x->response.out->n - before < API_STREAM_BYTES) {
    struct slice text;
    if (i->checker != NULL) {
      struct json_error syntax;
      if (json_checker_step(i->checker, budget, &syntax) == JSON_CHECK_MORE) continue;
      const struct slice own_id = json_checker_found(i->checker);
      json_checker_free(i->checker);
      i->checker = NULL;
      take_document(x, i, slice_of_bytes(&i->large), own_id, &syntax);
      continue;
    }
    if (i->is_merging) {
      /* A client that reads no results must not stop in the middle of a patch, for which others wait. */
      if (x->response.out->n > before) break;
      if (i->attempts >= 2) return merge_into_busy_document(x, i, budget);
      /* Of two lines for one document the second is merged into the result of the first. */
      for (size_t l = 0; l < i->batch.lines_n; l++)
        if (i->batch.lines[l].is_put &&
            slice_equal(import_line_id(&i->batch, &i->batch.lines[l]), slice_of_bytes(&i->id)))
          return propose(x, i, budget);
      merge(x, i, budget);
      continue;
    }
    struct merge_again again = {0};
    const bool merges_again = i->again_offset < i->again.n;
    if (merges_again) memcpy(&again, i->again.data + i->again_offset, sizeof again);
    if (merges_again && !import_batch_is_full(&i->batch, again.change_bytes)) {
      const char *id = (const char *)i->again.data + i->again_offset + sizeof again;
      i->number = again.number;
      begin_merging(i, (struct slice){id, again.id_bytes},
                    (struct slice){id + again.id_bytes, again.change_bytes}, again.attempts);
      i->again_offset += sizeof again + again.id_bytes + again.change_bytes;
      if (i->again_offset == i->again.n) i->again_offset = i->again.n = 0;
      continue;
    }
    const size_t bytes_max = x->api->document_bytes_max;
    const enum import_found found = i->table != NULL
                                        ? import_table_peek_row(i->table, bytes_max, budget, &text)
                                        : import_reader_next(&i->reader, x->call, bytes_max, budget, &text);
    if (found == IMPORT_MORE) break;
    const bool is_text = found == IMPORT_DOCUMENT || found == IMPORT_LONG;
    if (i->batch.lines_n > 0 && (!is_text || merges_again || import_batch_is_full(&i->batch, text.n))) {
      if (i->batch.puts_n > 0) return propose(x, i, budget);
      respond_batch(x, i, NULL, NULL);
      continue;
    }
    if (found == IMPORT_UTF_16) {
      x->call->keep_alive = x->response.keep_alive = false; /* the rest of the body is not waited for */
      return respond_problem(
          &x->response, PROBLEM_INVALID_JSON,
          "The file is UTF-16, so nothing was stored; save the file as UTF-8 and import it again.");
    }
    if (found == IMPORT_END) return finish(x, i);
    if (found == IMPORT_PART) return API_NEEDS_BODY;
    budget_spend(budget, IMPORT_LINE_UNITS);
    const bool is_first = i->table == NULL && i->reader.number == 0;
    if (is_first && found == IMPORT_DOCUMENT && reject_backup(x, i, text)) return API_RESPONDED;
    take_line(x, i, found, text, budget);
  }
  return API_WORKING;
}

static enum api_action step(struct exchange *x, struct job *job, size_t *budget) {
  struct import *i = CONTAINER_OF(job, struct import, job);
  enum api_action action;
  if (i->table == NULL || import_table_check_body(x, i->table, budget, &action))
    action = take_lines(x, i, budget);
  if (i->table == NULL) import_reader_make_room(&i->reader, x->call, action == API_NEEDS_BODY);
  job->bytes = i->batch.text.capacity + i->large.capacity + i->change.capacity + i->again.capacity +
               i->patcher.text_bytes + conformance_memory_bytes(&i->batch.conformance);
  if (i->table != NULL) job->bytes += import_table_memory_bytes(i->table);
  return action;
}

static void release(struct job *job) {
  struct import *i = CONTAINER_OF(job, struct import, job);
  end_merging(i);
  latches_release(&i->latches);
  import_table_free(i->table);
  json_checker_free(i->checker);
  bytes_close(&i->collection);
  import_batch_release(&i->batch);
  bytes_close(&i->large);
  bytes_close(&i->id);
  bytes_close(&i->change);
  bytes_close(&i->again);
  free(i);
}

const struct parameter import_parameters[] = {
    {"existing", PARAMETER_CHOICE, .choices = "fail,replace,merge",
     .allowed = "fail (the default), replace or merge", .body_types = API_STREAMED_TYPES,
     .wrong_type = ONLY_FOR_IMPORTS " To replace one document, use PUT."},
    {"summary", PARAMETER_BOOLEAN, .body_types = API_STREAMED_TYPES, .wrong_type = ONLY_FOR_IMPORTS},
    {0},
};

enum api_action collection_import(struct exchange *x) {
  static const struct job_type type = {step, result, release};
  struct error error;
  const struct command put = {.type = COMMAND_PUT, .lasts_ms = parameter_ttl_ms(x)};
  if (!require_protocol_version(x, command_protocol(&put), &error))
    return respond_error(&x->response, &error);
  const bool is_table = content_type_is_one_of(x->request, API_TABLE_TYPE);
  struct import_table *table = is_table ? import_table_new(x) : NULL;
  if (is_table && table == NULL) return API_RESPONDED;
  if (!import_admit_request(x, is_table ? API_TABLE_BYTES_MAX : x->api->document_bytes_max)) {
    import_table_free(table);
    return API_RESPONDED;
  }
  struct import *i = memory_zalloc(sizeof *i);
  i->table = table;
  i->replaces = parameter_equals(x, "existing", "replace");
  i->merges = parameter_equals(x, "existing", "merge");
  i->summarizes = parameter_equals(x, "summary", "true");
  i->lasts_ms = parameter_ttl_ms(x);
  bytes_append_slice(&i->collection, x->collection);
  x->call->streams = !is_table;
  return job_begin(x, &i->job, &type);
}
