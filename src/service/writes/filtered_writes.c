/* PATCH and DELETE of the documents that match a filter. With limit=1 the request is a claim.
 *
 * The leader scans a view of the store, and proposes the matches in batches, one batch at a time. Each write
 * is conditional on the revision that was matched. If a document has changed meanwhile, its filters are
 * evaluated again, so no edit is lost and no deleted document comes back. Followers see only ordinary
 * commands. Where a unique index may reject a write, a batch is proposed as a transaction, so that no
 * document behind the rejected one is changed. A delete of parents adds its actions (bulk_delete.h), and
 * another delete may take thousands of matches at once (large_delete.h). When the schema changes, the scan
 * pauses, and the filter is bound again.
 *
 * A claim skips documents that have a pending write, so concurrent workers get different documents. If only
 * such documents match, it waits a few times, and then competes for them as a larger change does. A claim
 * that succeeds needs no read, because its condition is checked in the log. Any other response, and any
 * larger change, comes after a linearizable read.
 *
 * A claim also skips documents that match only by accident, so that one odd job does not block a queue. If
 * nothing else matches, it starts again, and stops at the first of them as a larger change does. */
#include <assert.h>
#include <inttypes.h>
#include <stdlib.h>

#include "api/content.h"
#include "api/idempotency.h"
#include "api/job.h"
#include "api/leader.h"
#include "api/outcomes.h"
#include "api/parameters.h"
#include "api/preconditions.h"
#include "api/proposals.h"
#include "api/refusal.h"
#include "base/memory.h"
#include "query/scan.h"
#include "reads/binding.h"
#include "reads/list_parameters.h"
#include "reads/serial_order.h"
#include "reads/shapes.h"
#include "store/old_names.h"
#include "store/unique.h"
#include "tables/stale_names.h"
#include "writes/audit.h"
#include "writes/bulk_delete.h"
#include "writes/change_request.h"
#include "writes/claims.h"
#include "writes/large_delete.h"
#include "writes/write_endpoints.h"
#include "writes/writer.h"

enum {
  VIEW_BYTES_MAX = 16 * 1024 * 1024, /* a scan that may take a new view does so after so many bytes */
  MATCH_WRITE_UNITS = 256,           /* cost of looking a document up and of its command */
  ENTRY_WAIT_MS = 200,               /* longest single wait for the next log entry */
  CLAIM_WAITS_MAX = 4, /* after so many waits for pending writes, a claim no longer skips documents */
  CLAIM_SMALL_BYTES = 16 * 1024, /* a claim keeps its permit only for a document up to this size */
};

/* ---- What the change has done so far ---- */

/* This is an attachment, because an interrupted change gets its response after the job has been released. */
struct progress {
  struct attachment attachment;
  uint64_t changed_n;       /* the number of documents that have been written */
  uint64_t revision_before; /* the revision that undoes the change; it is 0 until the first write */
  bool has_effect;          /* with atomic=false, this may come before the first match is written */
};

static struct progress *progress_of(struct attachment *attachment) {
  return CONTAINER_OF(attachment, struct progress, attachment);
}

static void progress_release(struct attachment *attachment) {
  free(progress_of(attachment));
}

static void set_revision_before(struct attachment *attachment, struct response *r) {
  r->revision_before = progress_of(attachment)->revision_before;
}

static bool has_changed_documents(struct attachment *attachment) {
  return progress_of(attachment)->has_effect;
}

/* Responds with 504, and the number of documents that are known to have changed. */
static enum api_action respond_interrupted(struct attachment *attachment, const struct response *r,
                                           const char *detail) {
  const uint64_t changed_n = progress_of(attachment)->changed_n;
  struct bytes body = {0};
  if (detail != NULL)
    problem_begin_body(&body, PROBLEM_OUTCOME_UNKNOWN, "%s", detail);
  else
    problem_begin_body(
        &body, PROBLEM_OUTCOME_UNKNOWN,
        "The change was interrupted, because the node is stopping or no longer leads, or the token "
        "has lost its right. At least %" PRIu64 " documents were changed, and others may be. Read "
        "them to find out before you try again.",
        changed_n);
  field_text(&body, "outcome", "unknown");
  field_u64(&body, "changed", changed_n);
  return respond_problem_body(r, PROBLEM_OUTCOME_UNKNOWN, &body);
}

static struct progress *progress_new(struct api_call *call) {
  static const struct attachment_type type = {.release = progress_release,
                                              .prepare_response = set_revision_before,
                                              .is_partly_done = has_changed_documents,
                                              .respond_interrupted = respond_interrupted};
  struct progress *progress = memory_zalloc(sizeof *progress);
  attachment_add(call, &progress->attachment, &type);
  return progress;
}

/* ---- The job's state ---- */

enum phase { PHASE_BINDING, PHASE_CHANGING, PHASE_REPLAYING, PHASE_RESPONDING };
enum awaited { AWAITED_READ, AWAITED_ENTRY, AWAITED_OUTCOME };

struct change {
  struct job job;
  const struct selection *selection; /* the call owns the selection */
  struct progress *progress;         /* the call owns the progress */
  struct bytes collection;           /* owned */
  struct bytes patch;                /* the request's body; empty for a DELETE; owned */
  uint64_t lasts_ms;                 /* the time to live that the request asks for */
  uint64_t limit;                    /* UINT64_MAX for limit=all */
  bool is_claim;

  enum phase phase;
  enum awaited awaited;
  bool is_current;     /* a linearizable read has completed */
  uint64_t give_up_ms; /* a change that has begun waits for a busy leader until this time */

  uint64_t names_index;  /* up to this log index, no field of the request was renamed or removed */
  uint64_t schema_index; /* the applied index at the last look at the schema */
  bool was_bound_again;  /* earlier matches may no longer match, even if they are unchanged */

  struct claim_permit permit;
  unsigned attempts, waits;   /* races that the claim has lost, and its waits for pending writes */
  bool has_skipped;           /* this attempt has skipped a match that has a pending write */
  bool has_skipped_ambiguity; /* this attempt has skipped a document that matches by accident */
  bool stops_at_ambiguity;    /* such a document ends the change with an error */
  struct store_result replay; /* the outcome of the original request with this idempotency key */

  struct scan scan;
  bool is_scanning;               /* `scan` is open */
  bool is_exhausted;              /* the scan has no more matches */
  size_t view_bytes;              /* size of the matches in the scan's view */
  struct queue matches;           /* of references to records; see collects_matches() */
  struct bytes after;             /* the id after which the next scan or a replay's search continues; owned */
  struct bytes sorted_after;      /* for a sorted scan, that place as order_write() gives it; owned */
  struct place after_place;       /* the same, parsed */
  struct store_view *paused_view; /* on which the next scan continues; owned, or NULL */

  struct bulk_writer writer; /* has the *candidates*: documents that have matched, and are not written yet */
  size_t cut_n; /* after a failed transaction, the next one has at most so many writes; otherwise 0 */
  struct bulk_delete deletion;
  struct large_delete large_delete;
  struct evaluator evaluator;
  struct refusal refusal; /* the failure of a claim's patch, while it is being recorded */

  struct store_record **documents; /* references to the changed documents; owned; NULL if not wanted */
  size_t documents_n;
  size_t written_n;         /* those that are in the response already; SIZE_MAX if it lists none */
  size_t documents_bytes;   /* what they count for, once the response has begun */
  struct selected_row *row; /* owned; NULL until the response, since hundreds of claims may wait */
  struct bytes body;        /* the unsent part of the response; owned */
};

static bool is_claim(const struct change *c) {
  return c->is_claim;
}

static bool skips_pending_writes(const struct change *c) {
  return is_claim(c) && c->waits < CLAIM_WAITS_MAX;
}

static bool is_delete(const struct change *c) {
  return c->patch.n == 0;
}

/* Returns true if a write can move a document in the order of the scan. That is never so for ids. */
static bool sorts_by_fields(const struct change *c) {
  return c->selection->query.keys_n > 0 && !c->selection->has_serial_order;
}

/* While a view lives, each write copies leaves of all indexes. So an unsorted change of all matches takes
 * them out of its view, and frees the view before it writes them. With a limit, it could collect too many.
 * But in serial order, each further scan may cost a pass over the collection. */
static bool collects_matches(const struct change *c) {
  if (c->selection->has_serial_order) return !is_claim(c);
  return c->limit == UINT64_MAX && c->selection->query.keys_n == 0;
}

static bool has_lost_race(enum store_outcome outcome) {
  return outcome == STORE_BASE_MOVED || outcome == STORE_PRECONDITION_FAILED;
}

static void note_effect(struct exchange *x, struct change *c, uint64_t revision) {
  if (c->progress->has_effect) return;
  c->progress->has_effect = true;
  x->response.revision_before = c->progress->revision_before = revision - 1;
}

static void close_scan(struct replica *replica, struct change *c) {
  if (c->is_scanning) job_free_store_view(replica, scan_close(&c->scan));
  if (c->paused_view != NULL) job_free_store_view(replica, c->paused_view);
  c->is_scanning = false;
  c->paused_view = NULL;
}

/* Makes the next scan begin behind the latest match. */
static void save_place(struct change *c) {
  const struct query *query = &c->selection->query;
  if (!c->is_scanning || c->scan.report.given == 0) return;
  c->after.n = c->sorted_after.n = 0;
  if (query->keys_n == 0) {
    bytes_append_slice(&c->after, c->scan.report.place.id);
    return;
  }
  order_write(query, &c->scan.report.place, &c->sorted_after);
  const bool is_valid = order_read(query, slice_of_bytes(&c->sorted_after), &c->after_place, &c->after);
  assert(is_valid);
}

/* Closes the scan. One in the order of ids continues on a new view, and any other starts again. */
static void suspend_scan(struct replica *replica, struct change *c) {
  if (!sorts_by_fields(c)) save_place(c);
  close_scan(replica, c);
}

/* Closes the scan, so that the filter can be bound again. The next scan continues it. */
static void pause_scan(struct replica *replica, struct change *c) {
  if (!c->is_scanning) return;
  save_place(c);
  c->paused_view = scan_close(&c->scan);
  c->is_scanning = false;
  if (!sorts_by_fields(c)) close_scan(replica, c);
}

static bool deletes_parents(const struct exchange *x, const struct change *c) {
  return is_delete(c) && collection_is_referenced(x, slice_of_bytes(&c->collection));
}

/* Returns true if the view must not outlive a batch, because the change would run short of the memory that
 * its own view keeps. A sorted patch needs its view to the end; a sorted deletion can start again. */
static bool lacks_room_for_view(const struct exchange *x, const struct change *c) {
  if (c->deletion.is_dry_run) return false;
  if (is_claim(c) || (sorts_by_fields(c) && !is_delete(c))) return false;
  /* The view would also keep the children, whose size is not known. */
  if (deletes_parents(x, c) && store_limits_copies(replica_store(x->replica))) return true;
  const uint64_t bytes = is_delete(c) ? 0 : 2 * VIEW_BYTES_MAX; /* in the view, and in the log */
  return !store_has_room_for_view(replica_store(x->replica), slice_of_bytes(&c->collection), bytes);
}

static void discard_candidates(struct replica *replica, struct change *c) {
  claim_permit_release(&c->permit);
  writer_clear(&c->writer);
  close_scan(replica, c);
  for (struct store_record **match; (match = queue_at(&c->matches, 0)) != NULL; queue_pop(&c->matches))
    store_record_unref(*match);
}

static enum api_action await(struct exchange *x, struct change *c, enum awaited what) {
  c->awaited = what;
  if (is_claim(c)) discard_candidates(x->replica, c);
  return what == AWAITED_READ ? job_await_linearizable_read(x, &c->job)
                              : job_await_next_entry(x, &c->job, ENTRY_WAIT_MS);
}

/* ---- Responses ---- */

/* Ends the change with an error, which concerns `document` unless that is NULL. Clients take an error to mean
 * that nothing was written, so after the first write it is wrapped in change_incomplete. */
static enum api_action fail(struct exchange *x, struct change *c, const struct store_record *document,
                            const struct error *error) {
  const bool has_effect = c->progress->has_effect;
  const uint64_t changed_n = has_effect ? c->progress->changed_n : 0;
  const enum problem problem = has_effect ? PROBLEM_CHANGE_INCOMPLETE : error->problem;
  struct bytes body = {0};
  if (has_effect && error->problem == PROBLEM_BUSY && x->view->now_ms < c->give_up_ms) {
    writer_restart(&c->writer);
    return await(x, c, AWAITED_ENTRY);
  }
  if (has_effect) {
    problem_begin_body(&body, problem,
                       "The change has stopped after %" PRIu64 " document%s, and is not undone. The field "
                       "\"problem\" has the reason.",
                       changed_n, changed_n == 1 ? "" : "s");
    field_name(&body, "problem");
  }
  error_append_json(error, &body);
  if (has_effect) bytes_append_string(&body, "}");
  if (document != NULL) field_string(&body, "id", store_record_id(document));
  field_u64(&body, "changed", changed_n);
  return respond_problem_body(&x->response, problem, &body);
}

static enum api_action begin_response(struct exchange *x, struct change *c) {
  c->phase = PHASE_RESPONDING;
  bulk_delete_abandon_entry(&c->deletion, x->replica);
  claim_permit_release(&c->permit);
  close_scan(x->replica, c);
  for (size_t i = 0; i < c->documents_n; i++) c->documents_bytes += c->documents[i]->body_bytes;
  /* These documents take no new memory. Counted in full, they could end the connection after the change. */
  c->documents_bytes = smaller_of(c->documents_bytes, api_clients_bytes_min(0) / 2);
  bytes_append_string(&c->body, "{");
  field_u64(&c->body, "changed", c->progress->changed_n);
  bulk_delete_append_fields(&c->deletion, &c->body);
  if (x->call->minimal || c->documents_n < c->progress->changed_n || c->documents == NULL)
    c->written_n = SIZE_MAX;
  else
    field_open_nested(&c->body, "documents", "[");
  return API_WORKING;
}

static void write_head(struct exchange *x, const struct change *c) {
  const struct response *r = &x->response;
  response_begin(r, 200, CACHE_NO_STORE);
  if (c->replay.replayed) http_response_header(r->out, "Idempotency-Replayed", slice_of("true"));
  if (x->call->minimal) http_response_header(r->out, "Preference-Applied", slice_of("return=minimal"));
  if (is_claim(c) && !is_delete(c) && c->documents_n > 0) response_write_document_headers(r, c->documents[0]);
}

/* Writes the response in steps. Many large documents are streamed, so that they need no memory. */
static enum api_action write_response(struct exchange *x, struct change *c, size_t *budget) {
  const struct response *r = &x->response;
  if (c->row == NULL) c->row = memory_zalloc(sizeof *c->row);
  for (; c->written_n < c->documents_n; c->written_n++) {
    const struct store_record *document = c->documents[c->written_n];
    if (!c->row->has_begun && c->body.n >= API_STREAM_BYTES) {
      if (!x->call->streams) {
        write_head(x, c);
        response_begin_stream(r, media_name(MEDIA_JSON));
      }
      x->call->streams = true;
      response_write_chunk(r, &c->body);
      return API_WORKING;
    }
    if (!c->row->has_begun && c->written_n > 0) bytes_append_string(&c->body, ",");
    if (!selected_row_write(c->row, c->selection, document, seconds_until_expiry(document, r->clock_ms),
                            &c->body, budget))
      return API_WORKING;
  }
  bytes_append_string(&c->body, c->written_n == SIZE_MAX ? "}" : "]}");
  if (x->call->streams) {
    response_write_chunk(r, &c->body);
    return response_end_stream(r);
  }
  write_head(x, c);
  response_end_json(r, &c->body);
  return API_RESPONDED;
}

/* ---- Replaying a claim ---- */

static enum api_action find_claimed_document(struct exchange *x, struct change *c, size_t *budget) {
  struct store_record *record;
  if (!claim_find_document(x, slice_of_bytes(&c->collection), c->replay.revision, &c->after, budget, &record))
    return API_WORKING;
  if (record != NULL) {
    c->documents[c->documents_n++] = store_record_ref(record);
    c->progress->changed_n = 1;
    note_effect(x, c, c->replay.revision);
    return begin_response(x, c);
  }
  struct bytes body = {0};
  problem_begin_body(&body, PROBLEM_DOCUMENT_CHANGED,
                     "The original request with this Idempotency-Key changed a document, but that has been "
                     "written or deleted since. To claim another document, use a new key.");
  response_begin_problem(&x->response, PROBLEM_DOCUMENT_CHANGED);
  http_response_header(x->response.out, "Idempotency-Replayed", slice_of("true"));
  response_end_problem(&x->response, &body);
  return API_RESPONDED;
}

/* The store remembers a DELETE that has lost a race, so the next attempt needs another key. */
static bool was_lost_race(const struct store_result *first, const void *context) {
  (void)context;
  return has_lost_race(first->outcome);
}

/* Starts a claim from the first match, or replays it if its idempotency key is in the store. */
static enum api_action begin_claim_attempt(struct exchange *x, struct change *c) {
  discard_candidates(x->replica, c);
  c->phase = PHASE_BINDING;
  c->is_exhausted = c->has_skipped = c->has_skipped_ambiguity = false;
  c->after.n = 0;
  idempotency_rekey_after_conflict(x, was_lost_race, NULL);
  if (!idempotency_find_outcome(x, &c->replay)) return API_WORKING;
  if (c->replay.outcome == STORE_DONE) c->replay.outcome = STORE_DELETED; /* with its actions */
  if (c->replay.outcome == STORE_DELETED || c->replay.outcome == STORE_REPLACED)
    x->response.revision_before = c->progress->revision_before = c->replay.revision - 1;
  if (c->replay.outcome == STORE_DELETED) {
    c->progress->changed_n = 1;
    note_effect(x, c, c->replay.revision);
    return begin_response(x, c);
  }
  if (c->replay.outcome != STORE_REPLACED) {
    replay_response_if_retry(&x->response, x->call, &c->replay);
    return API_RESPONDED;
  }
  if (!c->is_current) return await(x, c, AWAITED_READ);
  c->phase = PHASE_REPLAYING;
  return API_WORKING;
}

/* ---- Proposing a batch ---- */

static enum api_action await_outcome(struct exchange *x, struct change *c) {
  /* Such a claim is over if its write succeeds, and otherwise starts again with a new view. */
  if (skips_pending_writes(c)) close_scan(x->replica, c);
  if (lacks_room_for_view(x, c)) suspend_scan(x->replica, c);
  c->awaited = AWAITED_OUTCOME;
  return API_WAITING;
}

static enum api_action propose(struct exchange *x, struct change *c) {
  struct bulk_writer *w = &c->writer;
  const struct write *first = &w->writes[0];
  /* The writer proposes the one write of a claim by itself, whether it stores or deletes. */
  enum command_type type = is_claim(c) ? COMMAND_PUT : COMMAND_BATCH;
  struct error error;
  assert(c->is_current || is_claim(c));
  assert(c->progress->changed_n + w->n <= c->limit);
  /* A batch would go on behind a duplicate value, and the change must stop there. */
  if (w->ready_n > 1 && !is_delete(c) && store_has_unique_index(replica_store(x->replica), first->collection))
    type = COMMAND_TRANSACTION;
  if (is_claim(c) && !is_delete(c)) claim_set_note(x, first->id);
  /* Another claim may have taken the document while this one waited for its next slice. */
  if (skips_pending_writes(c) && replica_has_pending_write(x->replica, first->collection, first->id)) {
    writer_restart(w);
    return API_WORKING;
  }
  if ((is_delete(c) && c->deletion.is_dry_run) || deletes_parents(x, c)) {
    if (lacks_room_for_view(x, c)) suspend_scan(x->replica, c); /* it may wait for other deletes */
    bulk_delete_begin_entry(&c->deletion, w);
    return API_WORKING;
  }
  /* The scan for a batch may have taken long. */
  if (!is_delete(c) && !write_has_space(x, w->growth_bytes)) {
    write_explain_no_space(x, w->growth_bytes, &error);
    return fail(x, c, NULL, &error);
  }
  const enum writer_status status = writer_propose(w, x, type, &error);
  if (status == WRITER_MORE) return API_WORKING;
  return status == WRITER_REFUSED ? fail(x, c, NULL, &error) : await_outcome(x, c);
}

/* Returns true if the collected matches come next, still match, and need no actions of references. */
static bool may_take_large_entry(const struct exchange *x, const struct change *c) {
  if (!is_delete(c) || c->limit != UINT64_MAX || c->is_scanning || c->writer.n > 0) return false;
  return !c->was_bound_again && !c->deletion.is_dry_run && !deletes_parents(x, c);
}

static void count_document(struct change *c, struct write *write, struct store_record *document) {
  c->progress->changed_n++;
  if (c->documents != NULL) c->documents[c->documents_n++] = store_record_ref(document);
  writer_finish(&c->writer, write);
}

/* Counts the documents that were written from `revision` on. The others stay in the batch, and are tried
 * again. Returns the document at which the change must stop, or NULL. */
static const struct store_record *count_outcomes(struct exchange *x, struct change *c, uint64_t revision,
                                                 const struct store_operation *operations,
                                                 size_t operations_n, struct error *error) {
  const struct store_record *failed = NULL;
  assert(operations_n <= c->writer.ready_n);
  if (!is_claim(c))
    audit_bulk_entry(x, slice_of_bytes(&c->collection), "by filter", revision, operations, operations_n);
  for (size_t i = 0; i < operations_n; i++) {
    struct write *write = &c->writer.writes[i];
    const enum store_outcome outcome = operations[i].outcome;
    if (outcome_http_status(outcome) < 400) {
      note_effect(x, c, revision);
      count_document(c, write, is_delete(c) ? write->base : operations[i].record);
    } else if (failed == NULL && !write_count_lost_race(write, outcome)) {
      failed = write->base;
      outcome_to_error(has_lost_race(outcome) ? STORE_BASE_MOVED : outcome, operations[i].record, error);
    }
  }
  return failed;
}

static enum api_action handle_outcomes(struct exchange *x, struct change *c, uint64_t revision,
                                       const struct store_operation *operations, size_t operations_n) {
  struct error error;
  const struct store_record *failed = count_outcomes(x, c, revision, operations, operations_n, &error);
  c->cut_n = 0;
  c->give_up_ms = x->view->now_ms + WAIT_DEFAULT_MS;
  writer_restart(&c->writer);
  return failed != NULL ? fail(x, c, failed, &error) : API_WORKING;
}

/* A transaction that fails writes nothing. The documents before the failed write are proposed again without
 * it, until it comes first. Only then does its failure count. */
static enum api_action handle_failed_transaction(struct exchange *x, struct change *c,
                                                 const struct store_result *stored) {
  const size_t failed = stored->operations_n - 1;
  if (failed == 0) return handle_outcomes(x, c, stored->revision, stored->operations, 1);
  /* If each document wants the value of the next, the last write fails every time. Halving ends that soon. */
  c->cut_n = failed == c->writer.ready_n - 1 ? c->writer.ready_n / 2 : failed;
  c->give_up_ms = x->view->now_ms + WAIT_DEFAULT_MS;
  writer_restart(&c->writer);
  return API_WORKING;
}

/* Handles a batch that was not applied, or only in its first entries, or whose outcome is unknown. */
static enum api_action handle_unconfirmed_batch(struct exchange *x, struct change *c,
                                                const struct replica_result *reply) {
  const struct store_result *stored = &reply->store;
  struct error error;
  assert(reply->verdict != REPLICA_APPLIED);
  if (stored->operations_n > 0)
    count_outcomes(x, c, stored->revision, stored->operations, stored->operations_n, &error);
  if (reply->verdict == REPLICA_UNKNOWN && !is_claim(c))
    return respond_interrupted(&c->progress->attachment, &x->response, NULL);
  if (!c->progress->has_effect) return respond_write_unconfirmed(&x->response, reply->verdict);
  /* write_is_accepted() sets the error if it knows why the leader has refused the batch. */
  if (write_is_accepted(x, &error))
    error_set(&error, PROBLEM_BUSY, "The leader accepts no more writes at the moment.");
  return fail(x, c, NULL, &error);
}

static enum api_action handle_claim_outcome(struct exchange *x, struct change *c,
                                            const struct store_result *stored) {
  assert(is_claim(c));
  /* Another request with this key came first. A new attempt finds its outcome in the store. */
  if (stored->replayed || stored->outcome == STORE_KEY_REUSED) return begin_claim_attempt(x, c);
  /* The proposal was the record of a refusal, which the client may now be told. */
  if (stored->outcome == STORE_REFUSED)
    return fail(x, c, c->writer.n > 0 ? c->writer.writes[0].base : NULL, c->refusal.error);
  if (has_lost_race(stored->outcome)) {
    if (skips_pending_writes(c)) {
      c->attempts++;
      if (c->attempts < PATCH_ATTEMPTS_MAX) return begin_claim_attempt(x, c);
      /* The claim gives up: handle_outcomes() counts this race as the write's last. */
      c->writer.writes[0].lost_races = PATCH_ATTEMPTS_MAX - 1;
    }
    idempotency_rekey_after_conflict(x, was_lost_race, NULL);
  }
  const struct store_operation operation = {stored->outcome, stored->record};
  return handle_outcomes(x, c, stored->revision, &operation, 1);
}

static enum api_action handle_cascade_outcome(struct exchange *x, struct change *c,
                                              const struct store_result *stored) {
  struct error error;
  /* The leader has checked all conditions, so only a unique index on `updated` can refuse the entry. */
  if (stored->outcome != STORE_DONE) {
    const struct store_operation *failed = &stored->operations[stored->operations_n - 1];
    outcome_to_error(failed->outcome, failed->record, &error);
    return fail(x, c, NULL, &error);
  }
  note_effect(x, c, stored->revision);
  c->give_up_ms = x->view->now_ms + WAIT_DEFAULT_MS;
  const size_t matches_n = bulk_delete_finish_entry(&c->deletion, x);
  return matches_n > 0 ? handle_outcomes(x, c, stored->revision, stored->operations, matches_n) : API_WORKING;
}

/* If a match has changed, the entry has deleted nothing, and batches take its matches. */
static enum api_action handle_large_delete(struct exchange *x, struct change *c,
                                           const struct replica_result *reply) {
  const struct store_result *stored = &reply->store;
  const size_t n = large_delete_finish(&c->large_delete, reply);
  if (reply->verdict != REPLICA_APPLIED) return handle_unconfirmed_batch(x, c, reply);
  c->give_up_ms = x->view->now_ms + WAIT_DEFAULT_MS;
  if (n == 0) return API_WORKING;
  audit_bulk_entry(x, slice_of_bytes(&c->collection), "by filter", stored->revision, stored->operations, n);
  note_effect(x, c, stored->revision);
  c->progress->changed_n += n;
  return API_WORKING;
}

static enum api_action result(struct exchange *x, struct job *job, struct replica_result *reply) {
  struct change *c = CONTAINER_OF(job, struct change, job);
  const struct store_result *stored = &reply->store;
  if (c->awaited == AWAITED_READ) {
    if (reply->verdict != REPLICA_READABLE) return job_respond_read_failed(x, reply->verdict);
    c->is_current = true;
  }
  /* A claim has dropped its candidates before the wait, so it starts again. */
  if (c->awaited != AWAITED_OUTCOME) return is_claim(c) ? begin_claim_attempt(x, c) : API_WORKING;

  if (c->large_delete.proposed_n > 0) return handle_large_delete(x, c, reply);
  if (!writer_gather_result(&c->writer, job, reply)) return API_WAITING;
  if (bulk_delete_is_under_way(&c->deletion)) {
    if (stored->operations_n > 0) return handle_cascade_outcome(x, c, stored);
    bulk_delete_abandon_entry(&c->deletion, x->replica); /* it is not applied, or is a retry */
  }
  if (reply->verdict != REPLICA_APPLIED) return handle_unconfirmed_batch(x, c, reply);
  if (is_claim(c)) return handle_claim_outcome(x, c, stored);
  if (stored->outcome != STORE_DONE) return handle_failed_transaction(x, c, stored);
  return handle_outcomes(x, c, stored->revision, stored->operations, stored->operations_n);
}

/* ---- Preparing a candidate ---- */

/* Ends the change at the next candidate, which cannot be patched or would violate the schema. If a strict
 * schema refuses the filter, there is no candidate. */
static enum api_action refuse_candidate(struct exchange *x, struct change *c, const struct error *error) {
  if (c->is_current && refusal_must_be_recorded(x, error)) {
    c->awaited = AWAITED_OUTCOME;
    return refusal_record(x, &c->job, &c->refusal, error, REFUSAL_NO_OPERATION,
                          is_delete(c) ? REFUSED_DELETES : REFUSED_WRITES);
  }
  const struct store_record *document = c->writer.n > 0 ? writer_next(&c->writer)->base : NULL;
  return c->is_current || error->problem == PROBLEM_BUSY ? fail(x, c, document, error)
                                                         : await(x, c, AWAITED_READ);
}

/* Gives the next candidate the current version of the document that has matched, or drops it. */
static void update_candidate(struct exchange *x, struct change *c, uint64_t matched_revision,
                             size_t *budget) {
  struct bulk_writer *w = &c->writer;
  struct write *next = writer_next(w);
  const bool skips =
      skips_pending_writes(c) && replica_has_pending_write(x->replica, next->collection, next->id);
  budget_spend(budget, MATCH_WRITE_UNITS);
  c->has_skipped |= skips;
  if (skips || bulk_delete_has_counted(&c->deletion, x, next->collection, next->id) ||
      writer_load_base(w, x) == NULL) {
    writer_drop_next(w);
    return;
  }
  next->id = store_record_id(next->base);
  w->stage = STAGE_HAS_BASE;
  const bool still_matches = next->base->revision == matched_revision && !c->was_bound_again;
  if (still_matches && !c->selection->query.has_ambiguous_condition) return;
  w->stage = STAGE_MATCHING;
  evaluator_begin(&c->evaluator, store_record_body(next->base));
}

static enum api_action match_candidate(struct exchange *x, struct change *c, size_t *budget) {
  struct bulk_writer *w = &c->writer;
  struct error error;
  if (w->stage == STAGE_NEW) update_candidate(x, c, writer_next(w)->base->revision, budget);
  if (w->stage != STAGE_MATCHING || *budget == 0) return API_WORKING;
  const enum evaluation evaluation = evaluator_step(&c->evaluator, budget);
  if (evaluation == EVALUATION_FAILS) writer_drop_next(w);
  if (evaluation != EVALUATION_HOLDS) return API_WORKING;
  if (c->evaluator.ambiguity != NULL && !c->stops_at_ambiguity) {
    c->has_skipped_ambiguity = true;
    writer_drop_next(w);
    return API_WORKING;
  }
  if (!change_check_match(&c->evaluator, &error))
    return w->ready_n > 0 ? propose(x, c) : refuse_candidate(x, c, &error);
  w->stage = STAGE_HAS_BASE;
  return API_WORKING;
}

/* ---- Finding candidates ---- */

/* Returns how many matches to ask the scan for. Each other claim may have taken one. If matches have dropped
 * out, the number doubles, since each request may cost a pass over the collection. */
static uint64_t matches_wanted(const struct exchange *x, const struct change *c) {
  const uint64_t max = sorts_by_fields(c) ? SELECTION_SORTED_MAX : PLAN_PASS_MAX;
  uint64_t n = c->limit - c->progress->changed_n - c->writer.n;
  if (skips_pending_writes(c)) n += claim_permits_in_use(x->api, slice_of_bytes(&c->collection));
  if (c->is_scanning && n < 2 * c->scan.report.given) n = 2 * c->scan.report.given;
  return n < max ? n : max;
}

/* Opens the scan. An open scan in the order of ids continues on a new view, so that the old versions of the
 * changed documents are freed. Any other cannot: a patch may move a document ahead of the scan. */
static void open_scan(struct exchange *x, struct change *c) {
  const struct store *store = replica_store(x->replica);
  const bool may_sort_too_many =
      sorts_by_fields(c) && c->limit > SELECTION_SORTED_MAX && c->progress->changed_n == 0;
  struct scan_goal goal = {.first = matches_wanted(x, c), .counts = may_sort_too_many};
  const bool continues = c->is_scanning || !is_claim(c);
  if (lacks_room_for_view(x, c) && !c->selection->has_serial_order)
    goal.first = smaller_of(goal.first, COMMAND_BATCH_MAX);
  if (c->is_scanning) suspend_scan(x->replica, c);
  if (continues) goal.after = slice_of_bytes(&c->after);
  goal.after_values = c->after_place.values;
  struct store_view *view = c->paused_view != NULL ? c->paused_view : store_view_take_documents(store);
  scan_open_view(&c->scan, view, store, slice_of_bytes(&c->collection), c->selection, &goal);
  c->is_scanning = true;
  c->paused_view = NULL;
  c->view_bytes = 0;
}

static void add_candidate(struct exchange *x, struct change *c, const struct store_record *match,
                          size_t *budget) {
  writer_add(&c->writer, &(struct write){.kind = is_delete(c) ? WRITE_DELETE : WRITE_PATCH,
                                         .collection = slice_of_bytes(&c->collection),
                                         .id = store_record_id(match),
                                         .text = slice_of_bytes(&c->patch),
                                         .lasts_ms = c->lasts_ms,
                                         .draft.timestamps = timestamp_rule_of_request(x)});
  update_candidate(x, c, match->revision, budget);
}

/* Takes one step towards the next match, which becomes a candidate at once or waits in c->matches. */
static enum api_action find_candidate(struct exchange *x, struct change *c, size_t *budget) {
  const bool is_sorted = sorts_by_fields(c);
  assert(c->writer.ready_n == c->writer.n);
  /* The matches that were collected from the last view come before a new scan. */
  if (!c->is_scanning && c->matches.n > 0) {
    struct store_record *match = *(struct store_record **)queue_at(&c->matches, 0);
    queue_pop(&c->matches);
    large_delete_forget_checks(&c->large_delete);
    add_candidate(x, c, match, budget);
    store_record_unref(match);
    return API_WORKING;
  }
  if (!c->is_scanning) {
    /* A sorted scan starts again, and would find the candidates that the last entry had no room for. */
    if (is_sorted && c->writer.n > 0 && deletes_parents(x, c)) return propose(x, c);
    /* While a large entry is being applied, a new view may lack the indexes, and would read every document.
     */
    if (c->writer.n == 0 && store_hides_indexes(replica_store(x->replica))) return await(x, c, AWAITED_ENTRY);
    /* Each claim skips the documents of those before it, so permits limit how many run at once. */
    if (skips_pending_writes(c) && !claim_permit_acquire(&c->permit, x, slice_of_bytes(&c->collection)))
      return API_SLEEPING;
  }
  if (!c->is_scanning || (!is_sorted && c->view_bytes > VIEW_BYTES_MAX)) open_scan(x, c);

  const enum scan_result found = scan_next(&c->scan, budget);
  shape_count_scan(x, &c->scan); /* for the statistics of GET /v1/activity */
  switch (found) {
  case SCAN_MORE:
    break;
  case SCAN_MATCH:
    /* The scan has a total only if open_scan() has asked for one, which it does before any write. */
    if (c->scan.report.given == 1 && c->scan.report.total > SELECTION_SORTED_MAX)
      return respond_problem(&x->response, PROBLEM_INVALID_PARAMETER,
                             "Nothing was changed: %" PRIu64
                             " documents match, and a sorted change can have at "
                             "most %d. Leave out sort, or use a lower limit.",
                             c->scan.report.total, SELECTION_SORTED_MAX);
    c->view_bytes += c->scan.report.record->body_bytes;
    if (!collects_matches(c)) {
      add_candidate(x, c, c->scan.report.record, budget);
      break;
    }
    /* The record is constant, apart from its count of references. */
    *(struct store_record **)queue_push(&c->matches) =
        store_record_ref((struct store_record *)(uintptr_t)c->scan.report.record);
    if (c->view_bytes > VIEW_BYTES_MAX) suspend_scan(x->replica, c);
    break;
  case SCAN_END:
    /* The scan was asked for goal.first matches. If it has found as many, there may be more. */
    c->is_exhausted = c->scan.report.given < c->scan.report.goal.first;
    if (collects_matches(c))
      suspend_scan(x->replica, c);
    else if (!c->is_exhausted && is_sorted)
      scan_want_more(&c->scan, matches_wanted(x, c));
    else if (!c->is_exhausted)
      open_scan(x, c);
  }
  return API_WORKING;
}

/* ---- Following the schema ---- */

static bool keeps_its_names(const struct exchange *x, struct change *c, struct error *error) {
  const struct slice collection = slice_of_bytes(&c->collection), patch = slice_of_bytes(&c->patch);
  if (!query_keeps_its_names(x, collection, &c->selection->query, c->names_index, error)) return false;
  if (!is_delete(c) &&
      !patch_keeps_its_names(x, collection, c->writer.patch_kind, patch, c->names_index, error))
    return false;
  if (c->names_index < replica_applied(x->replica)) c->names_index = replica_applied(x->replica);
  return true;
}

/* A limit must take the documents that a page shows. A change that has begun keeps its order. */
static bool choose_order(struct exchange *x, const struct change *c, struct error *error) {
  if (c->limit == UINT64_MAX || c->was_bound_again) return true;
  return !serial_order_applies(x, slice_of_bytes(&c->collection)) ||
         serial_order_set(x, slice_of_bytes(&c->collection), &ensure_list_parameters(x)->selection, error);
}

/* A claim has made no read, so a new leader may not have applied a strict schema that is in force. */
static enum api_action bind_filter(struct exchange *x, struct change *c, size_t *budget) {
  const struct slice collection = slice_of_bytes(&c->collection);
  const struct document_version newest = replica_newest_schema(x->replica, collection);
  struct error error;
  if (!c->is_current && newest.is_pending && stored_schema_is_strict(newest.body))
    return await(x, c, AWAITED_READ);
  enum schema_result bound = SCHEMA_INVALID;
  if (choose_order(x, c, &error)) bound = list_bind(ensure_list_parameters(x), x, collection, budget, &error);
  if (bound == SCHEMA_MORE) return API_WORKING;
  if (bound == SCHEMA_INVALID || !keeps_its_names(x, c, &error))
    return is_claim(c) ? refuse_candidate(x, c, &error) : fail(x, c, NULL, &error);
  c->phase = PHASE_CHANGING;
  return API_WORKING;
}

static bool must_bind_again(const struct exchange *x, struct change *c) {
  if (c->schema_index == replica_applied(x->replica)) return false;
  c->schema_index = replica_applied(x->replica);
  const bool has_written_all = c->is_exhausted && c->matches.n == 0 && c->writer.n == 0;
  if (has_written_all || c->progress->changed_n == c->limit) return false;
  return !list_is_bound(list_parameters_of(x), x, slice_of_bytes(&c->collection)) ||
         store_may_have_old_names_after(replica_store(x->replica), c->names_index);
}

/* No document is evaluated with a filter that is bound to an earlier schema. */
static enum api_action bind_again(struct exchange *x, struct change *c) {
  if (is_claim(c)) return begin_claim_attempt(x, c);
  pause_scan(x->replica, c);
  writer_restart(&c->writer);
  c->was_bound_again = true;
  c->phase = PHASE_BINDING;
  return API_WORKING;
}

/* ---- The job ---- */

static enum api_action delete_with_actions(struct exchange *x, struct change *c, size_t *budget) {
  struct bulk_writer *w = &c->writer;
  struct error error;
  const enum integrity_verdict verdict = bulk_delete_step(&c->deletion, w, x, budget, &error);
  if (verdict == INTEGRITY_MORE) return API_WORKING;
  if (verdict == INTEGRITY_WAITS) return await(x, c, AWAITED_ENTRY);
  if (verdict == INTEGRITY_REFUSES) return refuse_candidate(x, c, &error);
  if (verdict == INTEGRITY_GIVES_UP) return fail(x, c, NULL, &error);
  if (!c->deletion.is_dry_run) return await_outcome(x, c);
  const size_t matches_n = bulk_delete_finish_entry(&c->deletion, x);
  for (size_t i = 0; i < matches_n; i++) count_document(c, &w->writes[i], w->writes[i].base);
  if (matches_n > 0) writer_restart(w);
  return API_WORKING;
}

static enum api_action change_documents(struct exchange *x, struct change *c, size_t *budget) {
  struct bulk_writer *w = &c->writer;
  struct error error;
  if (bulk_delete_is_under_way(&c->deletion)) return delete_with_actions(x, c, budget);
  large_delete_release(&c->large_delete, &c->matches, budget);
  if (*budget == 0) return API_WORKING;
  if (must_bind_again(x, c)) return bind_again(x, c);
  if (may_take_large_entry(x, c)) {
    const enum large_delete_status status =
        large_delete_step(&c->large_delete, x, &c->matches, &c->evaluator, budget);
    if (status == LARGE_DELETE_MORE) return API_WORKING;
    if (status == LARGE_DELETE_PROPOSED) return await_outcome(x, c);
  }
  if (bulk_delete_has_enough(&c->deletion, w->ready_n)) return propose(x, c);
  if (c->cut_n > 0 && w->ready_n == c->cut_n) return propose(x, c);
  /* A large patch may take several slices, and other claims must not wait for it. */
  if (w->stage == STAGE_HAS_BASE && !is_delete(c) &&
      writer_next(w)->base->body_bytes + c->patch.n > CLAIM_SMALL_BYTES)
    claim_permit_release(&c->permit);
  switch (writer_prepare(w, x, budget, &error)) {
  case WRITER_MORE:
    return API_WORKING;
  case WRITER_FULL:
    return propose(x, c);
  case WRITER_SLEEPS:
    return API_SLEEPING;
  case WRITER_WAITS:
    return await(x, c, AWAITED_ENTRY);
  case WRITER_NEEDS_BASE:
    return match_candidate(x, c, budget);
  case WRITER_BAD_PATCH:
    return refuse_candidate(x, c, &error);
  case WRITER_VIOLATION:
    if (w->ready_n > 0) return propose(x, c); /* the documents before this one are changed first */
    if (!replica_newest_schema(x->replica, slice_of_bytes(&c->collection)).is_pending)
      return refuse_candidate(x, c, &error);
    /* A schema that is not applied yet may never be committed. */
    return leader_can_write(x->view, &error) ? await(x, c, AWAITED_ENTRY) : fail(x, c, NULL, &error);
  case WRITER_REFUSED:
    return fail(x, c, NULL, &error);
  case WRITER_READY:
    break;
  }

  /* All candidates are in the batch. */
  assert(w->ready_n == w->n);
  const bool wants_more = !writer_is_full(w, 0) && c->progress->changed_n + w->n < c->limit;
  const bool may_have_more = !c->is_exhausted || c->matches.n > 0;
  if (wants_more && may_have_more) return find_candidate(x, c, budget);
  if (w->n > 0) return propose(x, c);
  if (is_claim(c) && c->progress->changed_n == 0) {
    /* A deposed leader may lack a match, so only a linearizable read proves that there is none. */
    if (!c->is_current) return await(x, c, AWAITED_READ);
    /* A pending write need not be another claim, so its document may still match afterwards. */
    if (c->has_skipped) {
      c->waits++;
      return await(x, c, AWAITED_ENTRY);
    }
    if (c->has_skipped_ambiguity) {
      c->stops_at_ambiguity = true;
      return begin_claim_attempt(x, c);
    }
  }
  return begin_response(x, c);
}

static enum api_action step(struct exchange *x, struct job *job, size_t *budget) {
  struct change *c = CONTAINER_OF(job, struct change, job);
  enum api_action action = API_WORKING;
  while (action == API_WORKING && *budget > 0 && !x->call->ends_turn && c->phase != PHASE_RESPONDING) {
    if (c->phase == PHASE_BINDING)
      action = bind_filter(x, c, budget);
    else if (c->phase == PHASE_CHANGING)
      action = change_documents(x, c, budget);
    else
      action = find_claimed_document(x, c, budget);
  }
  if (action == API_WORKING && c->phase == PHASE_RESPONDING) action = write_response(x, c, budget);
  /* A batch counts twice, because it is also copied into the log. */
  job->bytes = sizeof *c + c->patch.capacity + c->matches.capacity * c->matches.item_bytes +
               writer_memory_bytes(&c->writer) + c->writer.bytes + c->documents_bytes + c->body.capacity +
               (c->row != NULL ? sizeof *c->row : 0) + (c->is_scanning ? scan_memory_bytes(&c->scan) : 0);
  job->bytes += bulk_delete_memory_bytes(&c->deletion);
  return action;
}

static void release(struct job *job) {
  struct change *c = CONTAINER_OF(job, struct change, job);
  struct bytes *const buffers[] = {&c->collection, &c->patch, &c->after, &c->sorted_after, &c->body};
  bulk_delete_close(&c->deletion, job->replica);
  discard_candidates(job->replica, c);
  while (c->documents_n > 0) store_record_unref(c->documents[--c->documents_n]);
  queue_close(&c->matches);
  free(c->documents);
  free(c->row);
  evaluator_close(&c->evaluator);
  refusal_close(&c->refusal);
  for (size_t i = 0; i < sizeof buffers / sizeof *buffers; i++) bytes_close(buffers[i]);
  free(c);
}

/* Reads a claim's idempotency key. The filters are part of the request that the key stands for. */
static bool read_idempotency_key(struct exchange *x) {
  struct bytes query = {0};
  if (!idempotency_has_key(x->request)) return true;
  for (size_t i = 0; i < x->request->parameters_n; i++) {
    const struct http_field *given = &x->request->parameters[i];
    if (slice_is(given->name, "wait_ms") || slice_is(given->name, "_")) continue;
    percent_encode(&query, given->name);
    bytes_append_string(&query, "=");
    percent_encode(&query, given->value);
    bytes_append_string(&query, "&");
  }
  const bool is_valid = idempotency_claim_key(x, bytes_text(&query));
  bytes_close(&query);
  return is_valid;
}

enum api_action filtered_write(struct exchange *x) {
  static const struct job_type type = {step, result, release};
  const uint64_t limit = parameter_number(x, "limit", UINT64_MAX);
  const bool claims = change_is_claim(x);
  struct slice patch;
  enum json_patch_kind kind = JSON_MERGE_PATCH;
  bool is_plain = false;
  if (!preconditions_require_none(x, "If-Match and If-None-Match apply to a single document. In a change by "
                                     "filter, write the condition as a filter."))
    return API_RESPONDED;
  if (limit == 1 && !claims &&
      !idempotency_require_no_key(x, "With atomic=false or dry_run=true, leave the Idempotency-Key out."))
    return API_RESPONDED;
  if (limit > 1 && !idempotency_require_no_key(
                       x, "A change by filter supports Idempotency-Key only with limit=1. To make a larger "
                          "change safe to repeat, use a filter that changed documents no longer match."))
    return API_RESPONDED;
  if (!change_read_body(x, &patch, &kind, &is_plain)) return API_RESPONDED;
  if (claims && !read_idempotency_key(x)) return API_RESPONDED;
  if (!claims) x->call->job_kind = JOB_CHANGE;

  struct change *c = memory_zalloc(sizeof *c);
  c->selection = &list_parameters_of(x)->selection;
  c->progress = progress_new(x->call);
  c->evaluator.query = &c->selection->query;
  c->evaluator.checks_ambiguities = true;
  bytes_append_slice(&c->collection, x->collection);
  bytes_append_slice(&c->patch, patch);
  c->writer.patch_kind = kind;
  c->writer.is_plain = is_plain;
  c->writer.spans_entries = true;
  if (!is_delete(c)) c->lasts_ms = parameter_ttl_ms(x);
  c->limit = limit;
  c->is_claim = claims;
  if (claims) names_skip_unknown_time(x);
  c->names_index = names_index_of(x, replica_last_proposal(x->replica));
  c->deletion.allows_parts = is_delete(c) && parameter_equals(x, "atomic", "false");
  c->deletion.is_dry_run = is_delete(c) && parameter_equals(x, "dry_run", "true");
  c->matches = QUEUE_OF(struct store_record *);
  c->stops_at_ambiguity = !is_claim(c);
  /* Even the minimal response to a claim needs its document, for the headers. */
  if (claims || (limit <= CHANGE_LISTED_MAX && !x->call->minimal))
    c->documents = memory_alloc((size_t)limit * sizeof(struct store_record *));
  job_begin(x, &c->job, &type);
  if (!claims) return await(x, c, AWAITED_READ);
  return begin_claim_attempt(x, c);
}
