/* A restore stores the documents, indexes, schemas and searches of a backup (backup.h), and on request its
 * tokens.
 *
 * The documents go into the log in batches, as those of an import do. But the restore has one answer for the
 * whole: when the last line has come, or at the first line that is wrong. Documents that were stored by then
 * stay, and the answer has their number. No restore deletes anything, and it may be repeated.
 *
 * Each part of a backup is tested before any of its lines is taken (restore_parts.h). A backup without parts
 * has its only checksum in the last line, so its client must test that first, as `coracle restore` does.
 *
 * If the backup takes rights from clients without a token, that is stored before its first document. So a
 * closed cluster's documents are never open, even if the restore breaks off (restore_tokens.c).
 *
 * A line that conflicts with the cluster's documents or schemas does not end the restore
 * (restore_rejections.h). Nor does a child without its parent (restore_parents.h).
 *
 * Without existing=replace nothing is overwritten. The store has to be empty at first; if others write to it
 * meanwhile, their documents stay. In either case, a document or token that has expired since the backup is
 * left out, and a token that was renewed is kept.
 *
 * With existing=keep, the store need not be empty. Each write is on condition that its id is free, so a
 * document that another client writes meanwhile stays. Only collections without declarations get those of the
 * backup. None is declared before the end, so a restore that has stopped earlier finds them so again.
 *
 * A dry run checks the documents against the cluster's schemas, and counts each batch in place of proposing
 * it.
 *
 * Several batches are in the log at a time, since each takes as long as the disks of a majority do. With
 * indexes, a batch has several log entries (writes/writer.h). Results do not say which entry they are for: an
 * entry that was applied is found by its documents. Entries that are left when all results have come were
 * refused, since too much was waiting to be committed; they are proposed again. Their order does not matter,
 * since a backup has each document once. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "api/access.h"
#include "api/content.h"
#include "api/idempotency.h"
#include "api/leader.h"
#include "api/outcomes.h"
#include "api/parameters.h"
#include "api/proposals.h"
#include "base/memory.h"
#include "declarations/counters.h"
#include "transfer/bulk.h"
#include "transfer/restore_internal.h"
#include "writes/audit.h"

enum {
  BATCHES_BYTES_MAX = 4 * 1024 * 1024, /* in the log, beside the last batch */
  ENTRIES_MAX = 7,     /* likewise; each takes a turn, and other clients' writes wait behind them */
  BUSY_MS = 50,        /* pause before refused batches are proposed again */
  BUSY_ATTEMPTS = 600, /* so often, while no batch is applied */
};

/* ---- Indexes, and the end ---- */

static enum api_action end_declaration(struct restore *r) {
  /* A declaration at the index's own line does not count, since all indexes are declared at the end. */
  if (r->has_ended) r->declared_n++;
  r->declaration = (struct index_declaration){0};
  return API_WORKING;
}

/* Continues with the index that is being declared. API_WORKING: that is done. `of` is NULL at first. */
static enum api_action declare(struct exchange *x, struct restore *r, const struct replica_result *of) {
  struct error error;
  const enum declaration_progress progress = index_declaration_step(x, &r->job, &r->declaration, of, &error);
  if (progress == DECLARATION_FAILED && !r->declaration.has_failed) return restore_stop(x, r, 0, &error);
  if (progress == DECLARATION_WAITS) {
    r->awaited = AWAITS_INDEX;
    return API_WAITING;
  }
  if (progress == DECLARATION_FAILED && r->has_ended)
    rejections_add(&r->rejections, r->indexes[r->declared_n].line, r->declaration.collection,
                   (struct slice){0}, &error);
  return end_declaration(r);
}

/* The index gets the names that the cluster's table has for its fields. One on a removed field is left out.
 */
static enum api_action migrate_and_declare(struct exchange *x, struct restore *r, size_t *budget) {
  struct restored_index *index = &r->indexes[r->has_ended ? r->declared_n : r->indexes_n - 1];
  struct restore_migration *migration = &r->settings.migration;
  if (!restore_migration_load(migration, x, r->declaration.collection, budget)) return API_WORKING;
  if (!restore_migrate_index(migration, r->declaration.collection, &index->member)) return end_declaration(r);
  r->declaration.name = slice_of_bytes(&index->member);
  return declare(x, r, NULL);
}

static enum api_action declare_reference(struct exchange *x, struct restore *r, size_t *budget) {
  struct error error;
  if (!restored_references_step(&r->references, x, &r->job, r->replaces, &r->rejections, budget, &error))
    return restore_stop(x, r, 0, &error);
  if (r->job.proposals_n == 0 && !r->job.is_reading) return API_WORKING;
  r->awaited = r->job.is_reading ? AWAITS_ROOM : AWAITS_REFERENCE;
  return API_WAITING;
}

static enum api_action declare_setting(struct exchange *x, struct restore *r, size_t *budget) {
  struct error error;
  if (!restored_settings_step(&r->settings, x, &r->job, r->replaces, &r->rejections, budget, &error))
    return restore_stop(x, r, 0, &error);
  if (r->job.proposals_n == 0 && !r->job.is_reading) return API_WORKING;
  r->awaited = r->job.is_reading ? AWAITS_ROOM : AWAITS_SETTING;
  return API_WAITING;
}

/* The body has ended, and all batches have their results. */
static enum api_action finish(struct exchange *x, struct restore *r, size_t *budget) {
  struct error error;
  if (!r->has_begun) {
    restore_reject(&error, "The request body is empty. " WHERE_TO_GET_ONE);
    return restore_stop(x, r, 0, &error);
  }
  if (!r->has_ended || (r->documents != r->promised && !r->is_edited)) {
    error_set(&error, PROBLEM_INCOMPLETE_BACKUP,
              "The backup is incomplete: %s. Expected %" PRIu64 " documents, but received %" PRIu64
              ". Send the whole file, or use another backup.%s",
              r->has_ended ? "lines were removed from the file or added to it"
                           : "the file's last line is missing",
              r->promised, r->documents, r->has_ended ? " " IF_EDITED : "");
    return restore_stop(x, r, 0, &error);
  }
  /* Each call continues with the first work that is left: the limit on "anyone" if no document has come,
   * postponed documents, held children, indexes, settings, references, tokens. */
  if (r->anyone.must_store && !r->is_dry_run) return restore_close_cluster(x, r);
  if (rejections_begin_round(&r->rejections, restore_scope_stored(&r->scope))) return API_WORKING;
  if (restore_parents_begin_round(&r->parents)) return API_WORKING;
  if (r->is_dry_run) return restore_respond_finished(x, r);
  if (r->declared_n < r->indexes_n) {
    r->declaration = restore_declaration_of(&r->indexes[r->declared_n]);
    return migrate_and_declare(x, r, budget);
  }
  restored_references_resume(&r->references);
  if (r->references.early.n > 0 || (r->references.late.n > 0 && r->settings.waiting.n == 0))
    return declare_reference(x, r, budget);
  if (r->settings.waiting.n == 0) return restore_finish_tokens(x, r);
  return *budget > 0 ? declare_setting(x, r, budget) : API_WORKING;
}

/* ---- Batches ---- */

/* The leader cannot take a document. If it is only busy, as with the memory of this restore's own log
 * entries, the restore waits: sending the whole backup again would only cause the same shortage. */
static enum api_action wait_or_stop(struct exchange *x, struct restore *r, uint64_t line,
                                    const struct error *error) {
  if (error->problem != PROBLEM_BUSY || r->attempts >= WAIT_DEFAULT_MS / BUSY_MS)
    return restore_stop(x, r, line, error);
  if (r->job.proposals_n > 0) return API_WAITING;
  r->attempts++;
  r->awaited = AWAITS_ROOM;
  return job_await_next_entry(x, &r->job, BUSY_MS);
}

static enum api_action raise_counter(struct exchange *x, struct restore *r) {
  struct error error;
  if (r->job.proposals_n > 0) return API_WAITING;
  if (!counter_propose(x, &r->job, slice_of_bytes(&r->counter.collection), r->counter.value, &error))
    return wait_or_stop(x, r, r->reader.number, &error);
  r->awaited = AWAITS_COUNTER;
  return API_WAITING;
}

static enum api_action store_as_unverified(struct exchange *x, struct restore *r,
                                           struct reference reference) {
  struct error error;
  if (r->job.proposals_n > 0) return API_WAITING;
  reference.is_unverified = true;
  if (!reference_propose(x, &r->job, &reference, &error)) return wait_or_stop(x, r, 0, &error);
  r->awaited = AWAITS_REFERENCE;
  return API_WAITING;
}

static void reject_write(const struct exchange *x, struct restore *r, const struct write *write,
                         const struct error *error) {
  rejections_add(&r->rejections, write->line, write->collection, write->id, error);
  restore_parents_note_rejected(&r->parents, x, write);
}

/* The writer asks this about each document that its table has completed, and again before its proposal if the
 * log has grown. prepare() deals with a refusal. */
static bool admits(const struct exchange *x, const struct write *write, size_t *budget, struct error *error) {
  struct restore *r = CONTAINER_OF(x->call->job, struct restore, job);
  if (restore_only_compares(x, r, write)) {
    const struct store_record *kept = store_get(replica_store(x->replica), write->collection, write->id);
    if (kept != NULL && restore_parents_compares(&r->parents, x, write->collection))
      restore_parents_compare(&r->parents, x, kept, write->text, draft_document(&write->draft));
    return false;
  }
  const enum child_verdict verdict = restore_parents_judge(&r->parents, x, write, budget, error);
  r->must_hold = verdict == CHILD_WAITS;
  return verdict == CHILD_PASSES;
}

/* Continues to check the batch's next document. A violation of the schema rejects only its line. Sets
 * *is_full if the batch must be proposed without that document. */
static enum api_action prepare(struct exchange *x, struct restore *r, struct bulk_writer *batch,
                               bool *is_full, size_t *budget) {
  const struct write *next = writer_next(batch);
  struct error error;
  r->must_hold = false;
  const enum writer_status status = writer_prepare(batch, x, budget, &error);
  *is_full = status == WRITER_FULL;
  if (status == WRITER_MORE || status == WRITER_FULL) return API_WORKING;
  if (status == WRITER_REFUSED) return wait_or_stop(x, r, next->line, &error);
  assert(status == WRITER_VIOLATION);
  if (restore_only_compares(x, r, next))
    restore_count_kept(x, r, next->collection);
  else if (r->must_hold)
    restore_parents_hold(&r->parents, x, next);
  else
    reject_write(x, r, next, &error);
  writer_drop_next(batch);
  return API_WORKING;
}

/* A dry run counts the batch as if it were applied. Its other documents stay due. */
static void count_batch(const struct exchange *x, struct restore *r, struct bulk_writer *batch) {
  for (struct write *write = batch->writes; write < batch->writes + batch->ready_n; write++) {
    const bool exists = store_get(replica_store(x->replica), write->collection, write->id) != NULL;
    const enum document_outcome if_exists = r->replaces ? DOCUMENT_REPLACED : DOCUMENT_KEPT;
    restore_scope_count(&r->scope, x, write->collection, exists ? if_exists : DOCUMENT_CREATED);
    restore_migration_count(&r->settings.migration, write->collection, &write->draft.completed);
    restore_parents_note_stored(&r->parents, x, write);
    writer_finish(batch, write);
  }
  writer_restart(batch);
}

static enum api_action propose_due(struct exchange *x, struct restore *r, size_t at, size_t *budget) {
  struct bulk_writer *batch = &r->batches[at];
  struct error error;
  if (batch->ready_n < batch->n) {
    bool is_full;
    const enum api_action action = prepare(x, r, batch, &is_full, budget);
    if (!is_full) return action;
  }
  if (r->is_dry_run) count_batch(x, r, batch);
  if (batch->n == 0) r->states[at] = BATCH_OPEN;
  if (batch->n == 0 || r->is_dry_run) return API_WORKING;
  const struct reference *verified =
      restored_references_suspend(&r->references, x, batch, restore_parents_may_leave_orphans(&r->parents));
  if (verified != NULL) return store_as_unverified(x, r, *verified);
  const enum writer_status status = writer_propose(batch, x, COMMAND_BATCH, &error);
  if (status == WRITER_READY) r->states[at] = BATCH_PROPOSED;
  return status == WRITER_REFUSED ? restore_stop(x, r, 0, &error) : API_WORKING;
}

/* Makes the batch that is filled due, if there is room for it in the log, and begins another. */
static enum api_action propose(struct exchange *x, struct restore *r, size_t *budget) {
  const size_t full = r->filled;
  size_t proposed = 0, bytes = 0;
  for (size_t i = 0; i < BATCHES_MAX; i++) {
    if (r->states[i] == BATCH_OPEN) continue;
    proposed++;
    bytes += r->batches[i].bytes;
  }
  /* One batch must remain open for the next documents. */
  if (proposed + 1 == BATCHES_MAX || bytes >= BATCHES_BYTES_MAX) return API_WAITING;
  if (r->job.proposals_n > ENTRIES_MAX) return API_WAITING;
  /* Each batch in the log holds several copies of its documents. */
  if (r->job.proposals_n > 0 && x->view->memory_short != NULL) return API_WAITING;
  r->states[full] = BATCH_DUE;
  while (r->states[r->filled] != BATCH_OPEN) r->filled = (r->filled + 1) % BATCHES_MAX;
  return propose_due(x, r, full, budget);
}

/* The store has not taken the document of that line. */
static void take_rejection(const struct exchange *x, struct restore *r, const struct write *write,
                           const struct store_operation *operation) {
  struct error error;
  if (operation->outcome == STORE_NOT_UNIQUE && r->replaces &&
      rejections_postpone(&r->rejections, write, x->view->wall_ms))
    return;
  if (operation->outcome == STORE_EXISTS)
    error_set(&error, PROBLEM_DOCUMENT_EXISTS,
              "A document with this id already exists: another client wrote it during the restore, or the "
              "backup has it twice.");
  else
    outcome_to_error(operation->outcome, operation->record, &error);
  reject_write(x, r, write, &error);
}

static size_t count_applied_entries(const struct bulk_writer *batch) {
  size_t n = 0;
  for (size_t i = 0; i < batch->ends_n; i++)
    if (batch->writes[batch->ends[i].writes_n - 1].kind == WRITE_FINISHED) n++;
  return n;
}

/* Compares all ids, since an edited backup may have a document twice. */
static bool is_result_of(const struct store_result *result, const struct write *writes, size_t n) {
  if (n != result->operations_n) return false;
  for (size_t i = 0; i < n; i++) {
    /* The record has the id of the operation's document, whatever the outcome. */
    const struct store_record *record = result->operations[i].record;
    if (!slice_equal(writes[i].id, store_record_id(record)) ||
        !slice_equal(writes[i].collection, store_record_collection(record)))
      return false;
  }
  return true;
}

/* Returns the writes of the entry that a result is for, or NULL if this batch has no such entry. Two entries
 * with the same ids may be taken for each other, so the entries may get their results in any order. */
static struct write *find_entry(const struct bulk_writer *batch, const struct store_result *result) {
  for (size_t i = 0; i < batch->ends_n; i++) {
    const size_t start = i > 0 ? batch->ends[i - 1].writes_n : 0;
    struct write *writes = &batch->writes[start];
    if (writes[0].kind != WRITE_FINISHED && is_result_of(result, writes, batch->ends[i].writes_n - start))
      return writes;
  }
  return NULL;
}

/* An entry of a batch was applied. */
static void take_entry(const struct exchange *x, struct restore *r, const struct store_result *result) {
  struct write *writes = NULL;
  size_t at = 0;
  for (; at < BATCHES_MAX; at++) {
    if (r->states[at] == BATCH_PROPOSED) writes = find_entry(&r->batches[at], result);
    if (writes != NULL) break;
  }
  assert(writes != NULL && "the result is for an entry that was proposed");
  struct bulk_writer *batch = &r->batches[at];
  for (size_t i = 0; i < result->operations_n; i++) {
    const enum store_outcome outcome = result->operations[i].outcome;
    if (outcome == STORE_CREATED)
      restore_scope_count(&r->scope, x, writes[i].collection, DOCUMENT_CREATED);
    else if (outcome == STORE_REPLACED)
      restore_scope_count(&r->scope, x, writes[i].collection, DOCUMENT_REPLACED);
    else if (outcome == STORE_EXISTS && r->keeps)
      restore_scope_count(&r->scope, x, writes[i].collection, DOCUMENT_KEPT);
    else
      take_rejection(x, r, &writes[i], &result->operations[i]);
    if (outcome == STORE_CREATED || outcome == STORE_REPLACED) {
      restore_migration_count(&r->settings.migration, writes[i].collection, &writes[i].draft.completed);
      restore_parents_note_stored(&r->parents, x, &writes[i]);
      if (r->revision_before == 0) r->revision_before = result->revision - 1;
    } else if (outcome == STORE_EXISTS && r->keeps) {
      restore_parents_note_rejected(&r->parents, x, &writes[i]); /* another client's row has its id now */
    }
    writer_finish(batch, &writes[i]);
  }
  if (count_applied_entries(batch) < batch->ends_n) return;
  if (batch->ready_n < batch->n) { /* the writer has left the other documents for the next batch */
    writer_restart(batch);
    r->states[at] = BATCH_DUE;
    return;
  }
  writer_clear(batch);
  r->states[at] = BATCH_OPEN;
}

/* ---- Results ---- */

/* The store may be read: with existing=fail it has to be empty, as far as the client sees it. */
static enum api_action check_store(struct exchange *x, struct restore *r, enum replica_verdict verdict) {
  if (verdict != REPLICA_READABLE) {
    x->call->keep_alive = false;
    x->response.keep_alive = false;
    return job_respond_read_failed(x, verdict);
  }
  r->has_read_store = true;
  if (r->replaces || r->keeps || !restore_scope_has_documents(&r->scope, x)) return API_WORKING;
  struct error error;
  error_set(&error, PROBLEM_NOT_EMPTY,
            "%s, or use existing=replace, "
            "which overwrites documents that have the same id and deletes none. To add only the missing "
            "documents, use existing=keep.",
            r->scope.chosen.n > 0 ? "One of the chosen collections already has documents. Choose empty ones"
                                  : "The cluster already has documents. Restore into an empty cluster");
  return restore_stop(x, r, 0, &error);
}

/* Takes the result of a batch, a setting or tokens, or that of an index that was not applied. False: the
 * restore is over, as *error says. */
static bool take_result(struct exchange *x, struct restore *r, enum awaited awaited,
                        const struct replica_result *of, struct error *error) {
  switch (of->verdict) {
  case REPLICA_APPLIED:
    r->attempts = 0;
    if (awaited == AWAITS_TOKENS) return restore_take_tokens_result(x, r, of, error);
    if (awaited == AWAITS_COUNTER) {
      r->counter.collection.n = 0;
      return true;
    }
    if (awaited == AWAITS_REFERENCE)
      return restored_references_take_result(&r->references, x, &r->job, of, error);
    if (awaited == AWAITS_SETTING) {
      restored_settings_take_result(&r->settings, x, of->store.outcome);
      return true;
    }
    audit_bulk_entry(x, (struct slice){0}, "by a restore", of->index, of->store.operations,
                     of->store.operations_n);
    take_entry(x, r, &of->store);
    return true;
  case REPLICA_UNKNOWN:
    return error_set(error, PROBLEM_OUTCOME_UNKNOWN,
                     "Contact with the leader was lost before it confirmed the last documents; send the "
                     "whole backup again.");
  case REPLICA_NOT_LEADER:
    return error_set(error, x->view->leader != NULL ? PROBLEM_NOT_LEADER : PROBLEM_NO_LEADER,
                     "The leader changed during the restore; send the whole backup again.");
  default:
    r->was_refused = true;
    return x->view->disk_full == NULL || write_is_accepted(x, error);
  }
}

/* Once a token is stored, the client's rights may have ended, and api_step_job() would end the restore. */
static enum api_action step_after_result(struct exchange *x, struct restore *r) {
  return r->is_at_tokens ? restore_finish_tokens(x, r) : API_WORKING;
}

static enum api_action result(struct exchange *x, struct job *job, struct replica_result *of) {
  struct restore *r = CONTAINER_OF(job, struct restore, job);
  const enum awaited awaited = r->awaited;
  const bool is_last = job->proposals_n == 0;
  struct error error;
  r->awaited = AWAITS_BATCHES;
  if (awaited == AWAITS_READ) return check_store(x, r, of->verdict);
  if (awaited == AWAITS_INDEX && (!r->declaration.is_proposed || of->verdict == REPLICA_APPLIED))
    return declare(x, r, of);
  if (awaited == AWAITS_ROOM) { /* there are no other results to come */
    r->was_refused = false;
    for (size_t i = 0; i < BATCHES_MAX; i++) {
      if (r->states[i] != BATCH_PROPOSED) continue;
      writer_restart(&r->batches[i]);
      r->states[i] = BATCH_DUE;
    }
    return step_after_result(x, r);
  }
  if (!take_result(x, r, awaited, of, &error)) return restore_stop(x, r, 0, &error);
  if (r->is_stopped) return is_last ? restore_respond_stopped(x, r) : API_WAITING;
  if (!r->was_refused) return step_after_result(x, r);
  /* A proposal was refused. It is repeated after a pause, once all other results have come. */
  if (!is_last) return API_WAITING;
  r->attempts++;
  if (r->attempts <= BUSY_ATTEMPTS) {
    r->awaited = AWAITS_ROOM;
    return job_await_next_entry(x, &r->job, BUSY_MS);
  }
  error_set(&error, PROBLEM_BUSY,
            "Too many writes are waiting to be committed, and the cluster is making no progress.");
  return restore_stop(x, r, 0, &error);
}

/* ---- The work ---- */

static size_t line_bytes_max(const struct api *api) {
  const size_t text_bytes =
      api->document_bytes_max > SCHEMA_BYTES_MAX ? api->document_bytes_max : SCHEMA_BYTES_MAX;
  return 2 * text_bytes + BACKUP_FRAME_BYTES_MAX; /* all of a document or schema may be escaped */
}

/* The body has no further line: it is wrong as a whole, or has ended, or more has to come. */
static enum api_action end_lines(struct exchange *x, struct restore *r, enum import_found found,
                                 size_t *budget) {
  struct error error;
  if (found == IMPORT_PART) return API_NEEDS_BODY;
  if (found == IMPORT_LONG && r->has_begun) {
    error_set_too_large(&error, x->api);
    const struct import_reader *finder =
        r->parts.reads_ahead && !r->parts.has_ended ? &r->parts.ahead : &r->reader;
    return restore_stop(x, r, finder->number + 1, &error);
  }
  if (found == IMPORT_NOT_TEXT)
    restore_reject(&error, "The backup is UTF-16; save the file as UTF-8 and restore it again.");
  else if (found == IMPORT_LONG || r->reader.form == IMPORT_VALUES)
    restore_reject(&error, "The body is JSON, but not a backup. " WHERE_TO_GET_ONE);
  else
    return r->job.proposals_n > 0 ? API_WAITING : finish(x, r, budget);
  return restore_stop(x, r, 0, &error);
}

/* Returns true if the open batch must be proposed before the restore deals with what the reader has found. */
static bool must_propose(const struct restore *r, enum import_found found, size_t line_bytes) {
  const struct bulk_writer *batch = &r->batches[r->filled];
  if (batch->n == 0) return false;
  if (found == IMPORT_DOCUMENT) return writer_is_full(batch, line_bytes);
  /* A batch waits for more of the body as long as others are in the log. */
  if (found == IMPORT_PART) return r->job.proposals_n == 0;
  return true;
}

/* Finds the next line, once its part has been tested. */
static enum import_found find_line(struct exchange *x, struct restore *r, size_t *budget,
                                   struct slice *text) {
  const size_t bytes_max = line_bytes_max(x->api);
  const enum import_found tested = restore_parts_test_next(&r->parts, x, &r->reader, bytes_max, budget);
  return tested == IMPORT_DOCUMENT ? import_reader_next(&r->reader, x->call, bytes_max, budget, text)
                                   : tested;
}

static enum api_action stop_at_damage(struct exchange *x, struct restore *r) {
  struct error error;
  error_set(&error, PROBLEM_INVALID_BACKUP,
            "The part up to line %" PRIu64 " was not restored. " WRONG_CHECKSUM, r->parts.ahead.number);
  return restore_stop(x, r, r->reader.number + 1, &error);
}

/* Reads a new line only when no earlier work is left: a due batch, a unique index, a document's check against
 * its schema, the open document, a postponed one, or a held child. */
static enum api_action take_lines(struct exchange *x, struct restore *r, size_t *budget) {
  for (size_t i = 0; i < BATCHES_MAX; i++)
    if (r->states[i] == BATCH_DUE) return propose_due(x, r, i, budget);
  while (*budget > 0 && !x->call->ends_turn) {
    struct error error;
    struct bulk_writer *batch = &r->batches[r->filled];
    const struct postponed_document *due = rejections_peek_due(&r->rejections);
    const struct postponed_document *child = restore_parents_peek_due(&r->parents);
    bool is_fine = true;
    /* The limit comes before the first document is even checked, since that may end the restore. */
    if (r->anyone.must_store && !r->is_dry_run && r->documents > 0) return restore_close_cluster(x, r);
    if (r->counter.collection.n > 0) return raise_counter(x, r);
    if (r->declaration.name.n > 0)
      return r->job.proposals_n > 0 ? API_WAITING : migrate_and_declare(x, r, budget);
    if (restored_settings_are_due(&r->settings))
      return r->job.proposals_n > 0 ? API_WAITING : declare_setting(x, r, budget);
    if (batch->ready_n < batch->n) {
      bool is_full;
      const enum api_action action = prepare(x, r, batch, &is_full, budget);
      if (is_full) return propose(x, r, budget);
      if (action != API_WORKING) return action;
    } else if (r->document.is_open) {
      is_fine = restore_continue_document(x, r, budget, &error);
      if (!is_fine && !r->document.is_setting) r->documents--;
    } else if (due != NULL) {
      if (writer_is_full(batch, due->text_bytes)) return propose(x, r, budget);
      budget_spend(budget, IMPORT_LINE_UNITS);
      restore_take_due_document(r, due);
      rejections_drop_due(&r->rejections);
    } else if (child != NULL) {
      if (writer_is_full(batch, child->text_bytes)) return propose(x, r, budget);
      budget_spend(budget, IMPORT_LINE_UNITS);
      restore_take_due_document(r, child);
      restore_parents_drop_due(&r->parents);
    } else {
      struct slice text = {0};
      const enum import_found found = find_line(x, r, budget, &text);
      if (r->parts.is_damaged) return stop_at_damage(x, r);
      if (found == IMPORT_MORE) break;
      if (must_propose(r, found, text.n)) return propose(x, r, budget);
      if (found != IMPORT_DOCUMENT || r->reader.form == IMPORT_VALUES) return end_lines(x, r, found, budget);
      budget_spend(budget, IMPORT_LINE_UNITS + text.n / BACKUP_CHECKSUM_BYTES_PER_UNIT);
      r->is_unended = r->reader.bytes == r->reader.text_bytes;
      import_reader_take(&r->reader);
      text = body_without_bom(text);
      const size_t indexes_n = r->indexes_n;
      if (json_trim(text).n > 0) is_fine = restore_take_line(x, r, text, &error);
      if (r->indexes_n > indexes_n) *budget = 0; /* checking a token's share reads all indexes */
    }
    /* A line that was cut off is no mistake of its own: finish() says what is missing. */
    const bool is_cut_off = r->is_unended && r->has_begun && !r->has_ended;
    const bool is_in_rounds = r->rejections.rounds > 0 || r->parents.rounds > 0;
    if (!is_fine && !is_cut_off)
      return restore_stop(x, r, is_in_rounds ? r->document.line : r->reader.number, &error);
  }
  return API_WORKING;
}

static enum api_action step(struct exchange *x, struct job *job, size_t *budget) {
  struct restore *r = CONTAINER_OF(job, struct restore, job);
  struct error error;
  if (!leader_can_start_batch(x, &error)) return restore_stop(x, r, 0, &error);
  if (!r->has_read_store) {
    r->awaited = AWAITS_READ;
    return job_await_linearizable_read(x, job);
  }
  if (restore_has_lost_own_grant(x, r)) {
    x->call->grant->has_ended = true; /* api_step_job() now ends the restore */
    return API_WORKING;
  }
  const enum api_action action = take_lines(x, r, budget);
  restore_parts_make_room(&r->parts, &r->reader, x->call, action == API_NEEDS_BODY);
  job->bytes = r->document.text.capacity + r->rejections.held_bytes + r->rejections.list.capacity +
               ARRAY_BYTES(r->scope.counts) + restored_settings_memory_bytes(&r->settings) +
               restored_references_memory_bytes(&r->references) + restore_parents_memory_bytes(&r->parents);
  for (size_t i = 0; i < BATCHES_MAX; i++) job->bytes += writer_memory_bytes(&r->batches[i]);
  return action;
}

static void release(struct job *job) {
  struct restore *r = CONTAINER_OF(job, struct restore, job);
  bytes_close(&r->counter.collection);
  bytes_close(&r->document.collection);
  bytes_close(&r->document.text);
  json_checker_free(r->document.checker);
  rejections_close(&r->rejections);
  restore_parents_close(&r->parents);
  restore_scope_close(&r->scope);
  bytes_close(&r->anyone.wanted.collections);
  bytes_close(&r->anyone.limit.collections);
  restored_references_close(&r->references, job->replica);
  restored_settings_close(&r->settings, job->replica);
  for (size_t i = 0; i < BATCHES_MAX; i++) writer_clear(&r->batches[i]);
  for (size_t i = 0; i < r->indexes_n; i++) {
    bytes_close(&r->indexes[i].collection);
    bytes_close(&r->indexes[i].member);
  }
  for (size_t i = 0; i < r->tokens_n; i++) {
    bytes_close(&r->tokens[i].name);
    bytes_close(&r->tokens[i].record);
  }
  free(r->indexes);
  free(r->tokens);
  free(r);
}

const struct parameter restore_parameters[] = {
    {"existing", PARAMETER_CHOICE, .choices = "fail,replace,keep",
     .allowed = "fail (the default), replace or keep", .body_types = API_STREAMED_TYPES,
     .wrong_type = ONLY_FOR_IMPORTS},
    {"tokens", .kind = PARAMETER_BOOLEAN},
    {"same_ids", .kind = PARAMETER_BOOLEAN},
    {"edited", .kind = PARAMETER_BOOLEAN},
    {"collections", .kind = PARAMETER_TEXT, .read = restore_read_collection_list},
    {"declare", .kind = PARAMETER_TEXT, .read = restore_read_collection_list},
    {"dry_run", .kind = PARAMETER_BOOLEAN},
    {0},
};

enum api_action backup_post(struct exchange *x) {
  static const struct job_type type = {step, result, release};
  const bool keeps = parameter_equals(x, "existing", "keep");
  const bool takes_tokens = parameter_equals(x, "tokens", "true");
  const bool has_same_ids = parameter_equals(x, "same_ids", "true");
  if (takes_tokens && (keeps || parameter_is_given(x, "collections"))) {
    parameter_reject_value(x, slice_of("tokens"), slice_of("true"),
                           "only false with existing=keep or collections");
    return API_RESPONDED;
  }
  if (has_same_ids && !keeps) {
    parameter_reject_value(x, slice_of("same_ids"), slice_of("true"), "true only with existing=keep");
    return API_RESPONDED;
  }
  if (!keeps && parameter_is_given(x, "declare")) {
    parameter_reject_value(x, slice_of("declare"), parameter_text(x, "declare"),
                           "given only with existing=keep");
    return API_RESPONDED;
  }
  /* A restore stores no progress, so it could not keep the promise of a key. */
  if (!idempotency_require_no_key(x, "A restore takes no Idempotency-Key; leave it out.") ||
      !import_admit_request(x, line_bytes_max(x->api) + RESTORE_PART_AHEAD_BYTES))
    return API_RESPONDED;
  struct restore *r = memory_zalloc(sizeof *r);
  rejections_init(&r->rejections);
  restored_references_init(&r->references);
  restored_settings_init(&r->settings);
  for (size_t i = 0; i < BATCHES_MAX; i++) {
    r->batches[i].spans_entries = true;
    r->batches[i].admits = admits;
    r->batches[i].names_index = replica_last_proposal(x->replica);
  }
  r->replaces = parameter_equals(x, "existing", "replace");
  r->keeps = keeps;
  r->is_dry_run = parameter_equals(x, "dry_run", "true");
  r->scope.counts_each = r->is_dry_run;
  bytes_append_slice(&r->scope.chosen, parameter_text(x, "collections"));
  bytes_append_slice(&r->scope.declared, parameter_text(x, "declare"));
  r->takes_tokens = takes_tokens;
  r->has_same_ids = has_same_ids;
  r->is_edited = parameter_equals(x, "edited", "true");
  restore_parents_init(&r->parents);
  r->parents.scope = &r->scope;
  r->parents.replaces = r->replaces;
  r->parents.is_dry_run = r->is_dry_run;
  return job_begin(x, &r->job, &type);
}
