/* With prune=true, an import (import_job.h) finally deletes the documents that its lines lack.
 *
 * A document is in the prune's *reach* if it has the import's key, matches the request's filters, and was not
 * written since the first attempt began. The prune scans those twice:
 *
 * 1. Before the first line it counts them, since half of that number is its limit. Counted later, the new
 *    documents of a file with the wrong keys would raise the limit.
 * 2. After the last line it collects those whose id or key it has not seen. A retry has read the whole body
 *    again, so it has seen them all.
 *
 * It then deletes each on condition of its revision, with the actions of references. A document that others
 * still refer to is tried again later, since those may go too. So is one whose cascade would delete another
 * document of the collection, which the file may have.
 *
 * Its part of the import's progress:
 *
 *   8    the documents that were in reach
 *   8    those that the lines lack
 *   1    1 once the deletes have begun, else 0
 *   8    the lines that have replaced a document; the store counts the deletes on top of them
 *   1    n = length of the code of the problem that has stopped the prune; 0 if none has
 *   n    that code
 *   rest the counts of bulk_delete.h */
#include "transfer/import_job.h"

#include <assert.h>
#include <inttypes.h>

#include "api/outcomes.h"
#include "api/parameters.h"
#include "api/proposals.h"
#include "base/codec.h"
#include "filter/ambiguity.h"
#include "query/scan.h"
#include "reads/binding.h"
#include "reads/change_check.h"
#include "reads/shapes.h"
#include "tables/stale_names.h"
#include "writes/audit.h"
#include "writes/bulk_delete.h"

enum { DOCUMENT_UNITS = 128 }; /* the cost of looking a document up, as bytes of JSON parsed */

struct prune {
  enum { PRUNE_BINDING, PRUNE_SCANNING, PRUNE_DELETING, PRUNE_ENDED } stage;
  bool has_max; /* the request has max_delete */
  uint64_t max; /* its value */
  uint64_t reach_n, lacking_n, deleted_n;
  bool has_problem;
  struct error problem; /* why it has not deleted all that the lines lack */

  struct scan scan;                 /* open in PRUNE_SCANNING */
  struct change_check *check;       /* of that scan's matches; owned; NULL if the filter needs none */
  const struct store_record *match; /* the one that is being checked, or NULL */

  /* References to the documents that are left to delete. The last one goes first, so each round reverses
   * their order, and a chain of references needs two. */
  ARRAY_OF(struct store_record *) left, referenced;
  uint64_t round_began_at; /* `deleted_n` when `left` was filled */
  struct seen_keys nulled; /* the versions that only its own nulls have written; see digest_of_version() */
  struct seen_keys held;   /* in a dry run: the ids to which the lines would refer */
  struct bulk_writer writer;
  struct bulk_delete deletion;
  bool has_proposed; /* the writer's batch is in the log */
};

struct prune *prune_new(struct exchange *x) {
  struct prune *p = memory_zalloc(sizeof *p);
  p->has_max = parameter_is_given(x, "max_delete");
  p->max = parameter_number(x, "max_delete", 0);
  p->deletion.is_dry_run = parameter_equals(x, "dry_run", "true");
  p->deletion.spares_own_collection = true;
  p->writer.spans_entries = true;
  x->call->units += query_mark_ambiguities(&ensure_list_parameters(x)->selection.query, (struct slice){0});
  return p;
}

static void close_scan(struct prune *p, struct replica *replica) {
  if (p->stage != PRUNE_SCANNING) return;
  change_check_free(p->check);
  job_free_store_view(replica, scan_close(&p->scan));
  p->check = NULL;
  p->match = NULL;
  p->stage = PRUNE_BINDING;
}

void prune_free(struct prune *p, struct replica *replica) {
  if (p == NULL) return;
  close_scan(p, replica);
  bulk_delete_close(&p->deletion, replica);
  writer_clear(&p->writer);
  while (p->left.n > 0) store_record_unref(p->left.at[--p->left.n]);
  while (p->referenced.n > 0) store_record_unref(p->referenced.at[--p->referenced.n]);
  ARRAY_CLOSE(p->left);
  ARRAY_CLOSE(p->referenced);
  seen_keys_close(&p->nulled);
  seen_keys_close(&p->held);
  free(p);
}

size_t prune_memory_bytes(const struct prune *p) {
  if (p == NULL) return 0;
  const size_t scan_bytes = p->stage == PRUNE_SCANNING ? scan_memory_bytes(&p->scan) : 0;
  return sizeof *p + scan_bytes + p->nulled.bytes + p->held.bytes + change_check_memory_bytes(p->check) +
         ARRAY_BYTES(p->left) + ARRAY_BYTES(p->referenced) + writer_memory_bytes(&p->writer) +
         bulk_delete_memory_bytes(&p->deletion);
}

bool prune_is_due(const struct import *i) {
  return i->prune != NULL && i->prune->stage != PRUNE_ENDED;
}

static uint64_t limit_of(const struct prune *p) {
  return p->has_max ? p->max : p->reach_n / 2;
}

/* Ends the prune, with a problem unless that is NULL. Before the first line, it refuses the whole import. */
static enum api_action end(struct exchange *x, struct import *i, const struct error *problem) {
  struct prune *p = i->prune;
  close_scan(p, x->replica);
  bulk_delete_abandon_entry(&p->deletion, x->replica);
  if (problem != NULL && results_interrupt(i, problem)) return API_WORKING;
  if (i->phase == IMPORT_COUNTING) {
    assert(problem != NULL);
    i->refusal = *problem;
    i->phase = IMPORT_REFUSING;
    return API_WORKING;
  }

  p->has_problem = problem != NULL;
  if (p->has_problem) p->problem = *problem;
  /* The error does not own that document, which may be gone before the response. */
  p->problem.has_current = false;
  p->stage = PRUNE_ENDED;
  i->phase = IMPORT_WRITING;
  return API_WORKING;
}

/* ---- Scanning ---- */

static enum api_action open_scan(struct exchange *x, struct import *i, size_t *budget) {
  struct prune *p = i->prune;
  struct list_parameters *listing = ensure_list_parameters(x);
  struct query *query = &listing->selection.query;
  const struct slice collection = slice_of_bytes(&i->collection);
  struct error error;
  const enum schema_result bound = list_bind(listing, x, collection, budget, &error);
  if (bound == SCHEMA_MORE) return API_WORKING;
  if (bound == SCHEMA_INVALID || !query_keeps_its_names(x, collection, query, i->writer.names_index, &error))
    return end(x, i, &error);

  const struct store *store = replica_store(x->replica);
  struct store_view *view = store_view_take_documents(store);
  if (query->ambiguities != 0) p->check = change_check_new(query, view, collection);
  scan_open_view(&p->scan, view, store, collection, &listing->selection,
                 &(struct scan_goal){.first = UINT64_MAX, .is_unordered = true});
  p->stage = PRUNE_SCANNING;
  return API_WORKING;
}

/* A client may have begun even earlier than its first attempt, and then names that revision in fields-since.
 */
static bool is_written_since_begin(const struct exchange *x, const struct import *i,
                                   const struct store_record *document) {
  return document->revision > smaller_of(x->call->write_origin.since, i->writer.names_index);
}

static enum key_presence presence_of(const struct exchange *x, struct import *i,
                                     const struct store_record *document) {
  if (i->key != NULL) return import_key_find(i->key, x, store_record_body(document));
  return seen_keys_have(&i->seen_ids, digest_of_id(x, store_record_id(document))) ? KEY_SEEN : KEY_NOT_SEEN;
}

/* Returns false if the prune must delete nothing. */
static bool may_delete(const struct import *i, struct error *error) {
  const struct prune *p = i->prune;
  if (i->created + i->replaced + i->unchanged + i->failed == 0)
    return error_set(error, PROBLEM_PRUNE_REFUSED,
                     "Nothing was deleted, because the file has no documents. To delete them all, use a bulk "
                     "delete.");
  if (p->lacking_n > limit_of(p))
    return error_set(error, PROBLEM_PRUNE_REFUSED,
                     "Nothing was deleted: the file lacks %s of %s documents, and the limit is %s. If it is "
                     "complete and has the right keys, add max_delete=%" PRIu64 ".",
                     GROUPED(p->lacking_n), GROUPED(p->reach_n), p->has_max ? GROUPED(p->max) : "half",
                     p->lacking_n);
  /* A rejected line may stand for any document. */
  if (i->failed > 0)
    return error_set(
        error, PROBLEM_PRUNE_REFUSED,
        "Nothing was deleted, because lines were rejected. Import the whole file again once they can "
        "be stored.");
  return true;
}

static enum api_action finish_scan(struct exchange *x, struct import *i) {
  struct prune *p = i->prune;
  struct error error;
  close_scan(p, x->replica);
  if (i->phase == IMPORT_COUNTING) {
    i->phase = IMPORT_WRITING;
    return API_WORKING;
  }

  /* A key of the file and the same key of a document may then have different digests. */
  if (i->key != NULL && !import_key_compares_as_before(i->key)) {
    error_set(&error, PROBLEM_PRUNE_REFUSED,
              "Nothing more was deleted, because the schema or the unique index has changed during the "
              "import. Import the file again.");
    return end(x, i, &error);
  }
  p->lacking_n = p->deleted_n + p->left.n;
  if (!may_delete(i, &error)) return end(x, i, &error);
  p->round_began_at = p->deleted_n;
  p->stage = PRUNE_DELETING;
  return API_WORKING;
}

static enum api_action scan_step(struct exchange *x, struct import *i, size_t *budget) {
  struct prune *p = i->prune;
  struct error error;
  if (p->match == NULL) {
    const enum scan_result found = scan_next(&p->scan, budget);
    shape_count_scan(x, &p->scan);
    if (found != SCAN_MATCH) return found == SCAN_END ? finish_scan(x, i) : API_WORKING;
    budget_spend(budget, DOCUMENT_UNITS);
    if (is_written_since_begin(x, i, p->scan.report.record)) return API_WORKING;
    p->match = p->scan.report.record;
  }

  /* The filter must not take a document by accident, as in any bulk delete. */
  if (p->check != NULL) {
    const enum check_verdict verdict =
        change_check_match(p->check, replica_store(x->replica), p->match, budget, &error);
    if (verdict != CHECK_PASSES) return verdict == CHECK_MORE ? API_WORKING : end(x, i, &error);
  }

  const enum key_presence presence = presence_of(x, i, p->match);
  if (i->phase == IMPORT_COUNTING) {
    p->reach_n += presence != KEY_NONE;
  } else if (presence == KEY_NOT_SEEN) {
    /* The record is constant, apart from its count of references. */
    *ARRAY_PUSH(p->left) = store_record_ref((struct store_record *)(uintptr_t)p->match);
  }
  p->match = NULL;
  return API_WORKING;
}

/* ---- References within the collection ---- */

void prune_note_foretold(const struct exchange *x, struct import *i, const struct write *write) {
  struct prune *p = i->prune;
  const struct reference_list references =
      references_from(replica_newest_references(x->replica), write->collection);
  struct bytes id = {0};
  bool refers_to_own = false;
  for (size_t n = 0; n < references.n; n++) {
    const struct reference *reference = references.at[n];
    if (!slice_equal(reference->to, write->collection)) continue;
    refers_to_own = true;
    const struct slice value = reference_find_value(reference, draft_document(&write->draft));
    if (reference->on_delete != ON_DELETE_NULL && reference_id_of_value(value, &id) == REFERENCE_ID)
      seen_keys_add(&p->held, digest_of_id(x, slice_of_bytes(&id)), write->line);
  }
  /* The stored version may refer to a parent that the line gives up. */
  if (refers_to_own) bulk_delete_ignore(&p->deletion, x->api, write->collection, write->id);
  bytes_close(&id);
}

static struct digest digest_of_version(const struct exchange *x, struct slice id, uint64_t revision) {
  return (struct digest){digest_of_id(x, id).low + revision, 0};
}

static bool is_untouched_by_others(const struct exchange *x, const struct import *i,
                                   const struct store_record *document) {
  return !is_written_since_begin(x, i, document) ||
         seen_keys_have(&i->prune->nulled,
                        digest_of_version(x, store_record_id(document), document->revision));
}

/* The entry of this revision has been applied. A child that it has nulled may be due for deletion itself. */
static void note_own_nulls(const struct exchange *x, struct import *i, uint64_t revision) {
  const struct integrity *k = &i->prune->deletion.integrity;
  for (size_t n = 0; n < k->actions.all.n; n++) {
    const struct store_record *before = k->cascade.targets.at[k->actions.all.at[n].target].record;
    if (slice_equal(store_record_collection(before), slice_of_bytes(&i->collection)) &&
        is_untouched_by_others(x, i, before))
      seen_keys_add(&i->prune->nulled, digest_of_version(x, store_record_id(before), revision), 1);
  }
}

/* ---- Deleting ---- */

/* Leaves the next document for the next round. p->problem says what holds it. */
static void defer_next(struct prune *p) {
  *ARRAY_PUSH(p->referenced) = store_record_ref(writer_next(&p->writer)->base);
  writer_drop_next(&p->writer);
}

static enum api_action propose(struct exchange *x, struct import *i) {
  struct prune *p = i->prune;
  struct error error;
  /* A delete of parents needs its actions first, and a dry run only counts. bulk_delete.h does both. */
  if (i->is_dry_run || collection_is_referenced(x, slice_of_bytes(&i->collection))) {
    bulk_delete_begin_entry(&p->deletion, &p->writer);
    return API_WORKING;
  }
  const enum writer_status status = writer_propose(&p->writer, x, COMMAND_BATCH, &error);
  if (status == WRITER_REFUSED) return end(x, i, &error);
  p->has_proposed = status == WRITER_READY;
  return p->has_proposed ? API_WAITING : API_WORKING;
}

/* Takes the batch's first writes away, and prepares the others again. */
static void finish_writes(struct bulk_writer *w, size_t n) {
  for (size_t at = 0; at < n; at++) writer_finish(w, &w->writes[at]);
  writer_restart(w);
}

static enum api_action delete_with_actions(struct exchange *x, struct import *i, size_t *budget) {
  struct prune *p = i->prune;
  struct error error;
  const enum integrity_verdict verdict = bulk_delete_step(&p->deletion, &p->writer, x, budget, &error);
  if (verdict == INTEGRITY_MORE) return API_WORKING;
  if (verdict == INTEGRITY_WAITS) return job_await_next_entry(x, &i->job, INTEGRITY_POLL_MS);
  if (verdict == INTEGRITY_REFUSES && error.problem == PROBLEM_STILL_REFERENCED) {
    p->problem = error;
    defer_next(p);
    return API_WORKING;
  }
  if (verdict != INTEGRITY_HOLDS) return end(x, i, &error);

  p->has_proposed = !i->is_dry_run;
  if (p->has_proposed) return API_WAITING;
  const size_t deleted_n = bulk_delete_finish_entry(&p->deletion, x);
  p->deleted_n += deleted_n;
  if (deleted_n > 0) finish_writes(&p->writer, deleted_n);
  return API_WORKING;
}

/* All writes are in the batch. Adds another, proposes the batch, or ends the round. */
static enum api_action continue_batch(struct exchange *x, struct import *i) {
  struct prune *p = i->prune;
  struct bulk_writer *w = &p->writer;
  if (p->left.n > 0 && !writer_is_full(w, 0)) {
    struct store_record *document = p->left.at[--p->left.n];
    writer_add(w, &(struct write){.kind = WRITE_DELETE,
                                  .collection = slice_of_bytes(&i->collection),
                                  .id = store_record_id(document),
                                  .base = document});
    return API_WORKING;
  }
  if (w->n > 0) return propose(x, i);
  if (p->referenced.n == 0) return end(x, i, NULL);
  if (p->deleted_n == p->round_began_at) return end(x, i, &p->problem);

  ARRAY_CLOSE(p->left);
  p->left = p->referenced;
  p->referenced = (__typeof__(p->referenced)){0};
  p->round_began_at = p->deleted_n;
  return API_WORKING;
}

/* Gives the next write the document's current version, or drops it. */
static void load_next(struct exchange *x, struct import *i) {
  struct prune *p = i->prune;
  struct bulk_writer *w = &p->writer;
  struct write *next = writer_next(w);
  const struct store_record *current = store_get(replica_store(x->replica), next->collection, next->id);
  if (current == NULL || !is_untouched_by_others(x, i, current)) {
    writer_drop_next(w);
  } else if (i->is_dry_run && seen_keys_have(&p->held, digest_of_id(x, next->id))) {
    error_set(&p->problem, PROBLEM_STILL_REFERENCED,
              "The document \"%.*s\" would not be deleted, because a line of the file refers to it.",
              (int)next->id.n, next->id.at);
    defer_next(p);
  } else {
    next->id = store_record_id(writer_load_base(w, x));
    w->stage = STAGE_HAS_BASE;
  }
}

static enum api_action delete_step(struct exchange *x, struct import *i, size_t *budget) {
  struct prune *p = i->prune;
  struct bulk_writer *w = &p->writer;
  struct error error;
  if (!import_may_continue(x, i, &error)) return end(x, i, &error);
  if (i->progress.key.has_key) w->add_progress = retry_add_progress;
  if (bulk_delete_is_under_way(&p->deletion)) return delete_with_actions(x, i, budget);
  if (bulk_delete_has_enough(&p->deletion, w->ready_n)) return propose(x, i);

  const enum writer_status status = writer_prepare(w, x, budget, &error);
  if (status == WRITER_MORE) return API_WORKING;
  if (status == WRITER_READY) return continue_batch(x, i);
  if (status == WRITER_FULL) return propose(x, i);
  if (status == WRITER_WAITS) return job_await_next_entry(x, &i->job, INTEGRITY_POLL_MS);
  if (status != WRITER_NEEDS_BASE) return end(x, i, &error);

  budget_spend(budget, DOCUMENT_UNITS);
  load_next(x, i);
  return API_WORKING;
}

enum api_action prune_step(struct exchange *x, struct import *i, size_t *budget) {
  assert(prune_is_due(i) && i->writer.n == 0);
  if (i->prune->stage == PRUNE_BINDING) return open_scan(x, i, budget);
  return i->prune->stage == PRUNE_SCANNING ? scan_step(x, i, budget) : delete_step(x, i, budget);
}

bool prune_awaits_result(const struct import *i) {
  return i->prune != NULL && i->prune->has_proposed;
}

enum api_action prune_take_result(struct exchange *x, struct import *i, struct replica_result *result) {
  struct prune *p = i->prune;
  const struct store_result *stored = &result->store;
  struct error error;
  if (!writer_gather_result(&p->writer, &i->job, result)) return API_WAITING;
  p->has_proposed = false;

  /* The leader has checked all conditions of an entry with actions, so only a unique index can refuse it. */
  size_t writes_n = stored->operations_n;
  if (bulk_delete_is_under_way(&p->deletion) && writes_n > 0) {
    const struct store_operation *last = &stored->operations[writes_n - 1];
    if (stored->outcome != STORE_DONE) {
      outcome_to_error(last->outcome, last->record, &error);
      return end(x, i, &error);
    }
    note_own_nulls(x, i, stored->revision);
    writes_n = bulk_delete_finish_entry(&p->deletion, x);
  }

  /* Any other outcome means that a write has overtaken the delete, so that the document stays. */
  for (size_t n = 0; n < writes_n; n++) p->deleted_n += stored->operations[n].outcome == STORE_DELETED;
  if (i->first_revision == 0 && p->deleted_n > 0) i->first_revision = stored->revision;
  if (writes_n > 0)
    audit_bulk_entry(x, slice_of_bytes(&i->collection), "by an import", stored->revision, stored->operations,
                     writes_n);
  finish_writes(&p->writer, writes_n);
  if (result->verdict == REPLICA_APPLIED) return API_WORKING;

  if (result->verdict == REPLICA_UNKNOWN)
    error_set(&error, PROBLEM_OUTCOME_UNKNOWN,
              "Contact with the leader was lost, so more documents may be deleted. Import the file again.");
  else if (write_is_accepted(x, &error))
    error_set(&error, PROBLEM_BUSY,
              "The leader accepts no more writes at the moment. Import the file again.");
  return end(x, i, &error);
}

/* ---- The progress and the summary ---- */

void prune_write_progress(const struct import *i, struct bytes *out) {
  const struct prune *p = i->prune;
  if (p == NULL) return;
  const char *code = p->has_problem ? problem_code(p->problem.problem) : "";
  put_u64(out, p->reach_n);
  put_u64(out, p->lacking_n);
  put_u8(out, p->stage >= PRUNE_DELETING);
  put_u64(out, i->replaced);
  put_u8(out, (uint8_t)strlen(code));
  bytes_append_string(out, code);
  bulk_delete_write_counts(&p->deletion, out);
}

void prune_restore(struct import *i, struct slice progress) {
  struct prune *p = i->prune;
  struct reader r = reader_of(progress.at, progress.n);
  p->reach_n = get_u64(&r);
  p->lacking_n = get_u64(&r);
  const bool has_begun_deletes = get_u8(&r) != 0;
  const uint64_t replaced_n = get_u64(&r);
  const struct slice code = get_string8(&r);
  const size_t counts_bytes = reader_left(&r);
  bulk_delete_read_counts(&p->deletion,
                          (struct slice){(const char *)get_raw(&r, counts_bytes), counts_bytes});

  if (has_begun_deletes) {
    p->deleted_n = i->replaced - replaced_n;
    i->replaced = replaced_n;
  }
  if (!i->progress.is_replay) return;
  p->stage = PRUNE_ENDED;
  p->has_problem = code.n > 0;
  if (p->has_problem)
    error_set(&p->problem, keyed_change_problem_of_code(code),
              "The original request with this Idempotency-Key has not deleted all documents that the file "
              "lacks. A dry run tells why.");
}

void prune_append_summary(const struct prune *p, struct bytes *out) {
  field_u64(out, "lacking", p->lacking_n);
  field_u64(out, "max_delete", limit_of(p));
  field_u64(out, "deleted", p->deleted_n);
  bulk_delete_append_counts(&p->deletion, out);
  if (!p->has_problem) return;
  field_name(out, "problem");
  error_append_json(&p->problem, out);
  bytes_append_string(out, "}");
}
