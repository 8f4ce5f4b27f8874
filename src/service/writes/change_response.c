/* The progress of a change by filter (change.h), and its responses. Each of them says how many documents
 * were changed, since a change that fails halfway is not undone. */
#include "writes/change.h"

#include "api/content.h"
#include "base/memory.h"

#include <inttypes.h>
#include <stdlib.h>

/* ---- The progress ---- */

static struct change_progress *progress_of(struct attachment *attachment) {
  return CONTAINER_OF(attachment, struct change_progress, attachment);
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

static enum api_action respond_interrupted(struct attachment *attachment, const struct response *r,
                                           const char *detail) {
  const uint64_t changed_n = progress_of(attachment)->changed_n;
  struct bytes body = {0};
  if (progress_of(attachment)->has_key) return keyed_change_respond_interrupted(r, changed_n);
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

struct change_progress *change_progress_new(struct api_call *call) {
  static const struct attachment_type type = {.release = progress_release,
                                              .prepare_response = set_revision_before,
                                              .is_partly_done = has_changed_documents,
                                              .respond_interrupted = respond_interrupted};
  struct change_progress *progress = memory_zalloc(sizeof *progress);
  attachment_add(call, &progress->attachment, &type);
  return progress;
}

void change_note_effect(struct exchange *x, struct change_job *c, uint64_t revision) {
  if (c->progress->has_effect) return;
  c->progress->has_effect = true;
  x->response.revision_before = c->progress->revision_before = revision - 1;
  /* All writes of an earlier batch may have lost their races, and a replay would not know of that entry. */
  if (x->call->change_revision != 0) x->response.change_revision = x->call->change_revision = revision;
}

/* ---- Errors ---- */

enum api_action change_respond_interrupted(struct exchange *x, struct change_job *c) {
  return respond_interrupted(&c->progress->attachment, &x->response, NULL);
}

/* Clients take an error to mean that nothing was written, so after the first write it is wrapped in
 * change_incomplete. */
enum api_action change_respond_error(struct exchange *x, const struct change_job *c,
                                     const struct store_record *document, const struct error *error) {
  const bool has_effect = c->progress->has_effect;
  const uint64_t changed_n = has_effect ? c->progress->changed_n : 0;
  const enum problem problem = has_effect ? PROBLEM_CHANGE_INCOMPLETE : error->problem;
  struct bytes body = {0};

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
  if (c->failed_n > 0) {
    field_u64(&body, "failed", c->failed_n);
    field_open_nested(&body, "failures", "[");
    bytes_printf(&body, "%.*s]", (int)c->failures.n, (const char *)c->failures.data);
  }
  x->response.is_half_done = has_effect;
  response_begin_problem(&x->response, problem);
  if (c->replay.replayed) http_response_header(x->response.out, "Idempotency-Replayed", slice_of("true"));
  response_end_problem(&x->response, &body);
  return API_RESPONDED;
}

/* ---- Success ---- */

enum api_action change_begin_response(struct exchange *x, struct change_job *c) {
  c->phase = PHASE_RESPONDING;
  bulk_delete_abandon_entry(&c->deletion, x->replica);
  claim_permit_release(&c->permit);
  change_close_scan(x->replica, c);
  change_forget_evaluations(x->replica, c);

  for (size_t i = 0; i < c->documents_n; i++) c->documents_bytes += c->documents[i]->body_bytes;
  /* These documents take no new memory. Counted in full, they could end the connection after the change. */
  c->documents_bytes = smaller_of(c->documents_bytes, api_clients_bytes_min(0) / 2);

  bytes_append_string(&c->body, "{");
  field_u64(&c->body, "changed", c->progress->changed_n);
  bulk_delete_append_fields(&c->deletion, &c->body);
  if (c->is_dry_run && !change_is_delete(c)) field_bool(&c->body, "dry_run", true);

  /* The response lists all changed documents or none. A change with a high limit has not kept them, and a
   * retry may no longer find those of the earlier attempts. */
  const bool has_all_documents = c->documents != NULL && c->documents_n >= c->progress->changed_n;
  if (x->call->minimal || !has_all_documents)
    c->written_n = SIZE_MAX;
  else
    field_open_nested(&c->body, "documents", "[");
  return API_WORKING;
}

static void write_head(struct exchange *x, const struct change_job *c) {
  const struct response *r = &x->response;
  response_begin(r, 200, CACHE_NO_STORE);
  if (c->replay.replayed) http_response_header(r->out, "Idempotency-Replayed", slice_of("true"));
  if (x->call->minimal) http_response_header(r->out, "Preference-Applied", slice_of("return=minimal"));
  if (c->is_claim && !change_is_delete(c) && c->documents_n > 0)
    response_write_document_headers(r, c->documents[0]);
}

/* Writes the response in steps. Many large documents are streamed, so that they need no memory. */
enum api_action change_write_response(struct exchange *x, struct change_job *c, size_t *budget) {
  const struct response *r = &x->response;
  if (c->row == NULL) c->row = memory_zalloc(sizeof *c->row);

  for (; c->written_n < c->documents_n; c->written_n++) {
    const struct store_record *document = c->documents[c->written_n];

    /* Between two documents, a large body leaves as a chunk. The first chunk needs the head. */
    if (!c->row->has_begun && c->body.n >= API_STREAM_BYTES) {
      if (!x->call->streams) {
        write_head(x, c);
        response_begin_stream(r, media_name(MEDIA_JSON));
      }
      x->call->streams = true;
      response_write_chunk(r, &c->body);
      return API_WORKING;
    }

    /* One document may take several steps, and gets its comma in the first. */
    if (!c->row->has_begun && c->written_n > 0) bytes_append_string(&c->body, ",");
    const bool is_written = selected_row_write(c->row, c->selection, document,
                                               seconds_until_expiry(document, r->clock_ms), &c->body, budget);
    if (!is_written) return API_WORKING;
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
