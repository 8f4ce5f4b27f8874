/* PATCH and DELETE of the documents that match a filter. With limit=1 the request is a claim.
 *
 * The leader scans a view of the store, and proposes the matches in batches, one batch at a time. Each write
 * is conditional on the revision that was matched. If a document has changed meanwhile, its filters are
 * evaluated again, so no edit is lost and no deleted document comes back. Followers see only ordinary
 * commands. Where a unique index may reject a write, a batch is proposed as a transaction, so that no
 * document behind the rejected one is changed.
 *
 * A claim skips documents that have a pending write, so concurrent workers get different documents. If only
 * such documents match, it waits a few times, and then competes for them as a larger change does. A claim
 * that succeeds needs no read, because its condition is checked in the log. Any other response, and any
 * larger change, comes after a linearizable read. */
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
#include "endpoints/endpoints.h"
#include "endpoints/write/audit.h"
#include "endpoints/write/change_request.h"
#include "endpoints/write/claims.h"
#include "endpoints/write/conformance.h"
#include "endpoints/write/document.h"
#include "endpoints/write/latches.h"
#include "endpoints/write/patch.h"
#include "query/scan.h"
#include "store/unique.h"

enum {
  BATCH_BYTES = 256 * 1024,          /* size limit of a batch; a larger document gets a batch of its own */
  VIEW_BYTES_MAX = 16 * 1024 * 1024, /* an unsorted scan takes a new view after so many bytes of matches */
  DOCUMENT_UNITS = 256,              /* cost of looking a document up and of its command */
  ENTRY_WAIT_MS = 200,               /* longest single wait for the next log entry */
  RACES_BEFORE_LATCH = 2,            /* after so many lost races for a document, the change takes its latch */
  CLAIM_WAITS_MAX = 4, /* after so many waits for pending writes, a claim no longer skips documents */
  CLAIM_SMALL_BYTES = 16 * 1024, /* a claim keeps its permit only for a document up to this size */
};

/* ---- What the change has done so far ---- */

/* This is an attachment, because an interrupted change gets its response after the job has been released. */
struct progress {
  struct attachment attachment;
  uint64_t changed_n;       /* the number of documents that have been written */
  uint64_t revision_before; /* the revision that undoes the change; it is 0 until the first write */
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
  return progress_of(attachment)->changed_n > 0;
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

/* A document that has matched, and is not written yet. */
struct candidate {
  struct store_record *record; /* a reference to the version that has matched */
  size_t at, bytes;            /* the patched document in change->text */
  uint64_t stamp;              /* that document's stamp (write/conformance.h) */
  unsigned attempts;           /* number of times that another write came first */
};

enum phase { PHASE_CHANGING, PHASE_REPLAYING, PHASE_RESPONDING };
enum preparation { PREPARATION_NEW, PREPARATION_JUDGING, PREPARATION_PATCHING, PREPARATION_VALIDATING };
enum awaited { AWAITED_READ, AWAITED_ENTRY, AWAITED_OUTCOME };

struct change {
  struct job job;
  const struct selection *selection; /* the call owns the selection */
  struct progress *progress;         /* the call owns the progress */
  struct bytes collection;           /* owned */
  struct bytes patch;                /* the request's body; empty for a DELETE; owned */
  enum json_patch_kind kind;
  bool is_plain;     /* the patch was sent as plain application/json */
  uint64_t lasts_ms; /* the time to live that the request asks for */
  uint64_t limit;    /* UINT64_MAX for limit=all */

  enum phase phase;
  enum awaited awaited;
  bool is_current;     /* a linearizable read has completed */
  uint64_t give_up_ms; /* a change that has begun waits for a busy leader until this time */

  struct claim_permit permit;
  unsigned attempts, waits;   /* races that the claim has lost, and its waits for pending writes */
  bool has_skipped;           /* this attempt has skipped a match that has a pending write */
  struct store_result replay; /* the outcome of the original request with this idempotency key */

  struct scan scan;
  bool is_scanning;   /* `scan` is open */
  bool is_exhausted;  /* the scan has no more matches */
  size_t view_bytes;  /* size of the matches in the scan's view */
  struct bytes after; /* the id after which an unsorted scan or a replay's search continues; owned */

  enum preparation preparation;   /* of batch[ready_n] */
  struct latches latches;         /* the latch of `contested` */
  struct store_record *contested; /* a reference to a version of batch[0], or NULL */
  struct judge judge;
  struct patcher patcher;
  struct conformance conformance;
  struct refusal refusal;     /* the failure of a claim's patch, while it is being recorded */
  struct bytes patched, text; /* the latest patched document, and all those of the batch; owned */

  struct store_record **documents; /* references to the changed documents; owned; NULL if not wanted */
  size_t documents_n, written_n;
  size_t documents_bytes; /* their size, once the response has begun */
  struct selected_row row;
  struct bytes body; /* the unsent part of the response; owned */

  size_t cut_n; /* after a failed transaction, the next one has at most so many writes; otherwise 0 */
  size_t batch_max, batch_n, ready_n; /* ready_n <= batch_n <= batch_max; the first ready_n can be proposed */
  struct candidate batch[];
};

static bool is_claim(const struct change *c) {
  return c->limit == 1;
}

static bool skips_pending_writes(const struct change *c) {
  return is_claim(c) && c->waits < CLAIM_WAITS_MAX;
}

static bool is_delete(const struct change *c) {
  return c->patch.n == 0;
}

static bool has_lost_race(enum store_outcome outcome) {
  return outcome == STORE_BASE_MOVED || outcome == STORE_PRECONDITION_FAILED;
}

static void release_latch(struct change *c) {
  latches_release(&c->latches);
  store_record_unref(c->contested);
  c->contested = NULL;
}

static void close_scan(struct replica *replica, struct change *c) {
  if (c->is_scanning) job_free_store_view(replica, scan_close(&c->scan));
  c->is_scanning = false;
}

/* Discards the patched documents. The candidates stay, and are prepared again. */
static void unprepare_batch(struct change *c) {
  patcher_close(&c->patcher);
  conformance_close(&c->conformance);
  c->preparation = PREPARATION_NEW;
  c->ready_n = c->text.n = 0;
}

static void discard_candidates(struct replica *replica, struct change *c) {
  claim_permit_release(&c->permit);
  release_latch(c);
  unprepare_batch(c);
  while (c->batch_n > 0) store_record_unref(c->batch[--c->batch_n].record);
  close_scan(replica, c);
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
  const uint64_t changed_n = c->progress->changed_n;
  const enum problem problem = changed_n > 0 ? PROBLEM_CHANGE_INCOMPLETE : error->problem;
  struct bytes body = {0};
  if (changed_n > 0 && error->problem == PROBLEM_BUSY && x->view->now_ms < c->give_up_ms) {
    unprepare_batch(c);
    return await(x, c, AWAITED_ENTRY);
  }
  if (changed_n > 0) {
    problem_begin_body(&body, problem,
                       "The change has stopped after %" PRIu64 " document%s, and is not undone. The field "
                       "\"problem\" has the reason.",
                       changed_n, changed_n == 1 ? "" : "s");
    field_name(&body, "problem");
  }
  error_append_json(error, &body);
  if (changed_n > 0) bytes_append_string(&body, "}");
  if (document != NULL) field_string(&body, "id", store_record_id(document));
  field_u64(&body, "changed", changed_n);
  return respond_problem_body(&x->response, problem, &body);
}

static enum api_action begin_response(struct exchange *x, struct change *c) {
  c->phase = PHASE_RESPONDING;
  claim_permit_release(&c->permit);
  close_scan(x->replica, c);
  for (size_t i = 0; i < c->documents_n; i++) c->documents_bytes += c->documents[i]->body_bytes;
  bytes_append_string(&c->body, "{");
  field_u64(&c->body, "changed", c->progress->changed_n);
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
  for (; c->written_n < c->documents_n; c->written_n++) {
    const struct store_record *document = c->documents[c->written_n];
    if (!c->row.has_begun && c->body.n >= API_STREAM_BYTES) {
      if (!x->call->streams) {
        write_head(x, c);
        response_begin_stream(r, media_name(MEDIA_JSON));
      }
      x->call->streams = true;
      response_write_chunk(r, &c->body);
      return API_WORKING;
    }
    if (!c->row.has_begun && c->written_n > 0) bytes_append_string(&c->body, ",");
    if (!selected_row_write(&c->row, c->selection, document, seconds_until_expiry(document, r->clock_ms),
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
  c->is_exhausted = c->has_skipped = false;
  c->after.n = 0;
  idempotency_rekey_after_conflict(x, was_lost_race, NULL);
  if (!idempotency_find_outcome(x, &c->replay)) return API_WORKING;
  if (c->replay.outcome == STORE_DELETED || c->replay.outcome == STORE_REPLACED)
    x->response.revision_before = c->progress->revision_before = c->replay.revision - 1;
  if (c->replay.outcome == STORE_DELETED) {
    c->progress->changed_n = 1;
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

static bool has_unique_index(const struct store *store, struct slice collection) {
  struct store_index index;
  for (size_t i = 0; store_index_at(store, i, &index); i++) {
    if (!slice_equal(index.collection, collection)) continue;
    const struct store_unique unique = store_find_unique(store, collection, index.member);
    if (unique.enforced != UNIQUE_NONE || unique.checking != UNIQUE_NONE) return true;
  }
  return false;
}

static enum api_action propose(struct exchange *x, struct change *c) {
  const struct slice collection = slice_of_bytes(&c->collection);
  struct command writes[COMMAND_BATCH_MAX];
  struct command batch = {.type = COMMAND_BATCH, .operations = writes, .operations_n = c->ready_n};
  struct error error;
  uint64_t growth_bytes = 0;
  if (c->ready_n > 1 && !is_delete(c) && has_unique_index(replica_store(x->replica), collection)) {
    batch.type = COMMAND_TRANSACTION;
    if (c->ready_n > COMMAND_TRANSACTION_MAX) batch.operations_n = COMMAND_TRANSACTION_MAX;
  }
  for (size_t i = 0; i < batch.operations_n; i++) {
    const struct candidate *candidate = &c->batch[i];
    struct command *write = &writes[i];
    *write = (struct command){.type = COMMAND_DELETE,
                              .condition = COMMAND_IF_REVISION,
                              .revision = candidate->record->revision,
                              .collection = collection,
                              .id = store_record_id(candidate->record)};
    if (is_delete(c)) continue;
    if (!conformance_is_current(x, collection, candidate->stamp)) {
      unprepare_batch(c);
      return API_WORKING;
    }
    write->stamp = candidate->stamp;
    write->type = COMMAND_PUT;
    write->condition = COMMAND_IF_BASE;
    write->body = (struct slice){(const char *)c->text.data + candidate->at, candidate->bytes};
    write->lasts_ms = patched_document_ttl(c->lasts_ms, true, candidate->record->expires);
    growth_bytes += write_store_growth_bytes(x, write);
  }
  if (is_claim(c) && !is_delete(c)) claim_set_note(x, writes[0].id);
  if (skips_pending_writes(c)) {
    /* Another claim may have taken the document while this one waited for its next slice. */
    if (replica_has_pending_write(x->replica, collection, writes[0].id)) {
      unprepare_batch(c);
      return API_WORKING;
    }
    close_scan(x->replica, c);
  }
  if (!leader_can_write(x->view, &error)) return fail(x, c, NULL, &error);
  if (!write_has_space(x, growth_bytes)) {
    write_explain_no_space(x, growth_bytes, &error);
    return fail(x, c, NULL, &error);
  }
  c->awaited = AWAITED_OUTCOME;
  if (job_try_propose(x, &c->job, is_claim(c) ? &writes[0] : &batch, growth_bytes, &error))
    return API_WAITING;
  return fail(x, c, NULL, &error);
}

/* Counts the documents that were written at `revision`. The others stay in the batch, and are tried again. */
static enum api_action handle_outcomes(struct exchange *x, struct change *c, uint64_t revision,
                                       const struct store_operation *operations, size_t operations_n) {
  const struct store_record *failed = NULL;
  struct error error;
  size_t kept_n = 0;
  if (!is_claim(c))
    audit_bulk_entry(x, slice_of_bytes(&c->collection), "by filter", revision, operations, operations_n);
  for (size_t i = 0; i < c->batch_n; i++) {
    struct candidate candidate = c->batch[i];
    const bool was_proposed = i < operations_n;
    if (was_proposed && outcome_http_status(operations[i].outcome) < 400) {
      if (c->progress->changed_n++ == 0)
        x->response.revision_before = c->progress->revision_before = revision - 1;
      if (c->contested != NULL) release_latch(c);
      if (c->documents != NULL)
        c->documents[c->documents_n++] =
            store_record_ref(is_delete(c) ? candidate.record : operations[i].record);
      store_record_unref(candidate.record);
      continue;
    }
    if (was_proposed && failed == NULL) {
      const bool has_lost = has_lost_race(operations[i].outcome);
      if (!has_lost || ++candidate.attempts == PATCH_ATTEMPTS_MAX) {
        failed = candidate.record;
        outcome_to_error(has_lost ? STORE_BASE_MOVED : operations[i].outcome, operations[i].record, &error);
      }
    }
    c->batch[kept_n++] = candidate;
  }
  c->batch_n = kept_n;
  c->cut_n = 0;
  c->give_up_ms = x->view->now_ms + WAIT_DEFAULT_MS;
  unprepare_batch(c);
  return failed != NULL ? fail(x, c, failed, &error) : API_WORKING;
}

/* A transaction that fails writes nothing. The documents before the failed write are proposed again without
 * it, until it comes first. Only then does its failure count. */
static enum api_action handle_failed_transaction(struct exchange *x, struct change *c,
                                                 const struct store_result *stored) {
  const size_t failed = stored->operations_n - 1;
  if (failed == 0) return handle_outcomes(x, c, stored->revision, stored->operations, 1);
  /* If each document wants the value of the next, the last write fails every time. Halving ends that soon. */
  c->cut_n = failed == c->ready_n - 1 ? c->ready_n / 2 : failed;
  c->give_up_ms = x->view->now_ms + WAIT_DEFAULT_MS;
  unprepare_batch(c);
  return API_WORKING;
}

static enum api_action result(struct exchange *x, struct job *job, struct replica_result *reply) {
  struct change *c = CONTAINER_OF(job, struct change, job);
  const struct store_result *stored = &reply->store;
  struct error error;
  if (c->awaited == AWAITED_READ && reply->verdict != REPLICA_READABLE)
    return job_respond_read_failed(x, reply->verdict);
  if (c->awaited == AWAITED_READ) c->is_current = true;
  if (c->awaited != AWAITED_OUTCOME) return is_claim(c) ? begin_claim_attempt(x, c) : API_WORKING;

  if (reply->verdict == REPLICA_UNKNOWN && !is_claim(c))
    return respond_interrupted(&c->progress->attachment, &x->response, NULL);
  if (reply->verdict != REPLICA_APPLIED) {
    if (c->progress->changed_n == 0) return respond_write_unconfirmed(&x->response, reply->verdict);
    if (leader_can_write(x->view, &error))
      error_set(&error, PROBLEM_BUSY, "The leader accepts no more writes at the moment.");
    return fail(x, c, NULL, &error);
  }
  if (!is_claim(c))
    return stored->outcome == STORE_DONE
               ? handle_outcomes(x, c, stored->revision, stored->operations, stored->operations_n)
               : handle_failed_transaction(x, c, stored);
  if (stored->replayed || stored->outcome == STORE_KEY_REUSED) return begin_claim_attempt(x, c);
  if (stored->outcome == STORE_REFUSED) return fail(x, c, c->batch[0].record, c->refusal.error);
  if (has_lost_race(stored->outcome)) {
    if (skips_pending_writes(c) && ++c->attempts < PATCH_ATTEMPTS_MAX) return begin_claim_attempt(x, c);
    if (skips_pending_writes(c)) c->batch[0].attempts = PATCH_ATTEMPTS_MAX - 1;
    idempotency_rekey_after_conflict(x, was_lost_race, NULL);
  }
  return handle_outcomes(x, c, stored->revision, &(struct store_operation){stored->outcome, stored->record},
                         1);
}

/* ---- Preparing a candidate ---- */

static enum api_action drop_candidate(struct change *c) {
  struct candidate *candidate = &c->batch[c->ready_n];
  release_latch(c);
  store_record_unref(candidate->record);
  c->batch_n--;
  memmove(candidate, candidate + 1, (c->batch_n - c->ready_n) * sizeof *candidate);
  c->preparation = PREPARATION_NEW;
  return API_WORKING;
}

/* Ends the change at the next candidate, which cannot be patched or would violate the schema. */
static enum api_action refuse_candidate(struct exchange *x, struct change *c, const struct error *error) {
  if (c->is_current && refusal_must_be_recorded(x, error)) {
    c->awaited = AWAITED_OUTCOME;
    return refusal_record(x, &c->job, &c->refusal, error, REFUSAL_NO_OPERATION, false);
  }
  return c->is_current || error->problem == PROBLEM_BUSY ? fail(x, c, c->batch[c->ready_n].record, error)
                                                         : await(x, c, AWAITED_READ);
}

static enum api_action validate_candidate(struct exchange *x, struct change *c, size_t *budget) {
  struct candidate *candidate = &c->batch[c->ready_n];
  struct command put = {
      .type = COMMAND_PUT, .collection = slice_of_bytes(&c->collection), .body = slice_of_bytes(&c->patched)};
  struct error error;
  const enum schema_result result = conformance_step(&c->conformance, x, &put, budget, &error);
  if (result == SCHEMA_MORE) return API_WORKING;
  if (result == SCHEMA_INVALID) {
    if (c->ready_n > 0) return propose(x, c); /* the documents before this one are changed first */
    if (!replica_newest_schema(x->replica, put.collection).is_pending) return refuse_candidate(x, c, &error);
    /* A schema that is not applied yet may never be committed. */
    return leader_can_write(x->view, &error) ? await(x, c, AWAITED_ENTRY) : fail(x, c, NULL, &error);
  }
  candidate->stamp = put.stamp;
  candidate->at = c->text.n;
  candidate->bytes = c->patched.n;
  bytes_append_slice(&c->text, slice_of_bytes(&c->patched));
  c->ready_n++;
  c->preparation = PREPARATION_NEW;
  return API_WORKING;
}

static enum api_action patch_candidate(struct exchange *x, struct change *c, size_t *budget) {
  struct candidate *candidate = &c->batch[c->ready_n];
  const struct patch_input input = {.kind = c->kind,
                                    .is_plain = c->is_plain,
                                    .patch = slice_of_bytes(&c->patch),
                                    .id = store_record_id(candidate->record),
                                    .document = store_record_body(candidate->record)};
  struct error error;
  if (input.document.n + input.patch.n > CLAIM_SMALL_BYTES) claim_permit_release(&c->permit);
  if (!patcher_is_open(&c->patcher) && c->ready_n > 0 && c->text.n + input.document.n > BATCH_BYTES)
    return propose(x, c);
  const enum json_patch_progress progress = patcher_step(&c->patcher, x, &input, &c->patched, budget, &error);
  if (progress == JSON_PATCH_MORE) return API_WORKING;
  if (progress == JSON_PATCH_FAILED) return refuse_candidate(x, c, &error);
  if (c->ready_n > 0 && c->text.n + c->patched.n > 2 * BATCH_BYTES)
    return propose(x, c); /* it has grown much */
  c->preparation = PREPARATION_VALIDATING;
  return validate_candidate(x, c, budget);
}

/* Gives the next candidate the current version of the document that has matched, or drops it. */
static enum api_action update_candidate(struct exchange *x, struct change *c,
                                        const struct store_record *matched, size_t *budget) {
  struct candidate *candidate = &c->batch[c->ready_n];
  const struct slice collection = slice_of_bytes(&c->collection), id = store_record_id(matched);
  budget_spend(budget, DOCUMENT_UNITS);
  if (skips_pending_writes(c) && replica_has_pending_write(x->replica, collection, id)) {
    c->has_skipped = true;
    return drop_candidate(c);
  }
  struct store_record *current = store_get(replica_store(x->replica), collection, id);
  if (current == NULL) return drop_candidate(c);
  c->preparation = PREPARATION_PATCHING;
  if (current != matched || c->selection->query.has_doubtful_condition) {
    c->preparation = PREPARATION_JUDGING;
    judge_begin(&c->judge, store_record_body(current));
  }
  store_record_unref(candidate->record);
  candidate->record = store_record_ref(current);
  return API_WORKING;
}

/* Continues with the next candidate, until it is ready or dropped. */
static enum api_action prepare_candidate(struct exchange *x, struct change *c, size_t *budget) {
  if (c->preparation == PREPARATION_NEW) return update_candidate(x, c, c->batch[c->ready_n].record, budget);
  if (c->preparation == PREPARATION_JUDGING) {
    const enum judgement judgement = judge_step(&c->judge, budget);
    struct error error;
    if (judgement == JUDGEMENT_HOLDS && !change_check_match(&c->judge, &error))
      return c->ready_n > 0 ? propose(x, c) : refuse_candidate(x, c, &error);
    if (judgement == JUDGEMENT_HOLDS) c->preparation = PREPARATION_PATCHING;
    return judgement == JUDGEMENT_FAILS ? drop_candidate(c) : API_WORKING;
  }
  if (c->preparation == PREPARATION_VALIDATING) return validate_candidate(x, c, budget);
  if (!is_delete(c)) return patch_candidate(x, c, budget);
  c->ready_n++;
  c->preparation = PREPARATION_NEW;
  return API_WORKING;
}

/* ---- Finding candidates ---- */

/* Returns how many matches to ask the scan for. Each other claim may have taken one. If matches have dropped
 * out, the number doubles, since each request may cost a pass over the collection. */
static uint64_t matches_wanted(const struct exchange *x, const struct change *c) {
  const uint64_t max = c->selection->query.keys_n > 0 ? SELECTION_SORTED_MAX : PLAN_PASS_MAX;
  uint64_t n = c->limit - c->progress->changed_n - c->batch_n;
  if (skips_pending_writes(c)) n += claim_permits_in_use(x->api, slice_of_bytes(&c->collection));
  if (c->is_scanning && n < 2 * c->scan.given) n = 2 * c->scan.given;
  return n < max ? n : max;
}

/* Opens the scan. An unsorted scan that is open continues on a new view, so that the old versions of the
 * changed documents are freed. A sorted one cannot: a patch may move a document ahead of the scan. */
static void open_scan(struct exchange *x, struct change *c) {
  const bool may_sort_too_many = c->selection->query.keys_n > 0 && c->limit > SELECTION_SORTED_MAX;
  struct scan_goal goal = {.first = matches_wanted(x, c), .counts = may_sort_too_many};
  if (c->is_scanning) {
    c->after.n = 0;
    bytes_append_slice(&c->after, c->scan.place.id);
    goal.after = slice_of_bytes(&c->after);
  }
  close_scan(x->replica, c);
  scan_open(&c->scan, replica_store(x->replica), slice_of_bytes(&c->collection), c->selection, &goal);
  c->is_scanning = true;
  c->view_bytes = 0;
}

static enum api_action find_candidate(struct exchange *x, struct change *c, size_t *budget) {
  const bool is_sorted = c->selection->query.keys_n > 0;
  if (!c->is_scanning && skips_pending_writes(c) &&
      !claim_permit_acquire(&c->permit, x, slice_of_bytes(&c->collection)))
    return API_SLEEPING;
  if (!c->is_scanning || (!is_sorted && c->view_bytes > VIEW_BYTES_MAX)) open_scan(x, c);
  switch (scan_next(&c->scan, budget)) {
  case SCAN_MORE:
    break;
  case SCAN_MATCH:
    if (c->scan.given == 1 && c->scan.total > SELECTION_SORTED_MAX)
      return respond_problem(&x->response, PROBLEM_INVALID_PARAMETER,
                             "Nothing was changed: %" PRIu64
                             " documents match, and a sorted change can have at "
                             "most %d. Leave out sort, or use a lower limit.",
                             c->scan.total, SELECTION_SORTED_MAX);
    c->batch[c->batch_n++] = (struct candidate){0};
    c->view_bytes += c->scan.record->body_bytes;
    return update_candidate(x, c, c->scan.record, budget);
  case SCAN_END:
    if (c->scan.given < c->scan.first)
      c->is_exhausted = true;
    else if (is_sorted)
      scan_want_more(&c->scan, matches_wanted(x, c));
    else
      open_scan(x, c);
  }
  return API_WORKING;
}

/* ---- The job ---- */

static enum api_action change_documents(struct exchange *x, struct change *c, size_t *budget) {
  /* A document that is patched all the time always has a pending write, which would win every race. */
  if (c->batch_n > 0 && c->batch[0].attempts >= RACES_BEFORE_LATCH) {
    if (c->contested == NULL) {
      c->contested = store_record_ref(c->batch[0].record);
      latches_request(&c->latches, x, slice_of_bytes(&c->collection), store_record_id(c->contested));
    }
    if (!latches_are_granted(&c->latches)) return API_SLEEPING;
    if (c->ready_n == 1) return propose(x, c);
  }
  if (c->cut_n > 0 && c->ready_n == c->cut_n) return propose(x, c);
  if (c->ready_n < c->batch_n) return prepare_candidate(x, c, budget);
  if (c->batch_n < c->batch_max && c->progress->changed_n + c->batch_n < c->limit && !c->is_exhausted)
    return find_candidate(x, c, budget);
  if (c->batch_n > 0) return propose(x, c);
  if (is_claim(c) && c->progress->changed_n == 0) {
    if (!c->is_current) return await(x, c, AWAITED_READ);
    /* A pending write need not be another claim, so its document may still match afterwards. */
    if (c->has_skipped) {
      c->waits++;
      return await(x, c, AWAITED_ENTRY);
    }
  }
  return begin_response(x, c);
}

static enum api_action step(struct exchange *x, struct job *job, size_t *budget) {
  struct change *c = CONTAINER_OF(job, struct change, job);
  enum api_action action = API_WORKING;
  while (action == API_WORKING && *budget > 0 && c->phase != PHASE_RESPONDING)
    action =
        c->phase == PHASE_CHANGING ? change_documents(x, c, budget) : find_claimed_document(x, c, budget);
  if (action == API_WORKING && c->phase == PHASE_RESPONDING) action = write_response(x, c, budget);
  /* A batch counts twice, because it is also copied into the log. */
  job->bytes = sizeof *c + c->patch.capacity + c->patcher.text_bytes + c->patched.capacity +
               2 * c->text.capacity + c->documents_bytes + c->body.capacity +
               conformance_memory_bytes(&c->conformance) + (c->is_scanning ? scan_memory_bytes(&c->scan) : 0);
  return action;
}

static void release(struct job *job) {
  struct change *c = CONTAINER_OF(job, struct change, job);
  struct bytes *const buffers[] = {&c->collection, &c->patch, &c->after, &c->patched, &c->text, &c->body};
  discard_candidates(job->replica, c);
  while (c->documents_n > 0) store_record_unref(c->documents[--c->documents_n]);
  free(c->documents);
  judge_close(&c->judge);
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

/* Every node applies a log entry in one go, so a batch that changes many indexes has to be shorter. */
static size_t batch_max_for(const struct exchange *x, uint64_t limit) {
  struct store_index index;
  size_t cost = 1;
  for (size_t i = 0; limit > 1 && store_index_at(replica_store(x->replica), i, &index); i++)
    cost += slice_equal(index.collection, x->collection);
  return limit < COMMAND_BATCH_MAX / cost ? (size_t)limit : COMMAND_BATCH_MAX / cost;
}

enum api_action filtered_write(struct exchange *x) {
  static const struct job_type type = {step, result, release};
  const uint64_t limit = parameter_number(x, "limit", UINT64_MAX);
  struct slice patch;
  enum json_patch_kind kind = JSON_MERGE_PATCH;
  bool is_plain = false;
  if (!preconditions_require_none(x, "If-Match and If-None-Match apply to a single document. In a change by "
                                     "filter, write the condition as a filter."))
    return API_RESPONDED;
  if (limit > 1 && !idempotency_require_no_key(
                       x, "A change by filter supports Idempotency-Key only with limit=1. To make a larger "
                          "change safe to repeat, use a filter that changed documents no longer match."))
    return API_RESPONDED;
  if (!change_read_body(x, &patch, &kind, &is_plain)) return API_RESPONDED;
  if (limit == 1 && !read_idempotency_key(x)) return API_RESPONDED;
  if (limit > 1) x->call->job_kind = JOB_CHANGE;

  const size_t batch_max = batch_max_for(x, limit);
  struct change *c = memory_zalloc(sizeof *c + batch_max * sizeof c->batch[0]);
  c->selection = &list_parameters_of(x)->selection;
  c->progress = progress_new(x->call);
  c->judge.query = &c->selection->query;
  c->judge.checks_doubts = true;
  bytes_append_slice(&c->collection, x->collection);
  bytes_append_slice(&c->patch, patch);
  c->kind = kind;
  c->is_plain = is_plain;
  c->lasts_ms = parameter_ttl_ms(x);
  c->limit = limit;
  c->batch_max = batch_max;
  if (limit == 1 || (limit <= CHANGE_LISTED_MAX && !x->call->minimal))
    c->documents = memory_alloc((size_t)limit * sizeof(struct store_record *));
  job_begin(x, &c->job, &type);
  if (limit > 1) return await(x, c, AWAITED_READ);
  return begin_claim_attempt(x, c);
}
