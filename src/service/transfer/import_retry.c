/* Lets a retry with the same idempotency key continue an import (import_job.h), or refuses it.
 * import_progress.h has what the log stores for that. */
#include "transfer/import_job.h"

#include <assert.h>

#include "api/content.h"
#include "api/outcomes.h"

/* ---- Storing the progress ---- */

/* For bulk_writer.add_progress. The writer has lines, or else the deletes of the prune. */
void retry_add_progress(struct bulk_writer *w, const struct exchange *x, size_t start, size_t end,
                        struct command *command) {
  struct import *i = CONTAINER_OF(x->call->job, struct import, job);
  /* A line that is being checked would count as taken, and be in none of the lists. */
  assert(i->checker == NULL && i->line_state != LINE_CONVERTING);
  assert(i->phase == (w == &i->writer ? IMPORT_WRITING : IMPORT_PRUNING));
  struct bytes prune = {0};
  prune_write_progress(i, &prune);
  const struct import_entry entry = {.writer = &i->writer,
                                     .start = start,
                                     .end = end,
                                     .deletes = w != &i->writer,
                                     .is_last = i->has_read_all && end == w->n && i->prune == NULL,
                                     .summary = {i->failed, i->unchanged, slice_of_bytes(&prune)},
                                     .postponed = &i->postponed,
                                     /* With existing=fail, the numbers only improve a message. */
                                     .numbers = i->kind != WRITE_CREATE ? &i->ids : NULL};
  import_progress_add(&i->progress, x, &entry, command);
  bytes_close(&prune);
}

enum end_status retry_propose_end(struct exchange *x, struct import *i) {
  struct bytes prune = {0};
  prune_write_progress(i, &prune);
  const struct import_summary summary = {i->failed, i->unchanged, slice_of_bytes(&prune)};
  const enum end_status status =
      import_progress_propose_end(&i->progress, x, summary, i->first_revision != 0);
  bytes_close(&prune);
  return status;
}

/* ---- Continuing ---- */

static void refuse_other_request(struct import *i) {
  i->phase = IMPORT_REFUSING;
  outcome_to_error(STORE_KEY_REUSED, NULL, &i->refusal);
}

/* The leader needs no read for this. If its store is behind, the store refuses the first entry. */
void retry_follow_earlier_attempts(struct exchange *x, struct import *i) {
  import_progress_init(&i->progress);
  i->progress.has_prune = i->prune != NULL;
  i->progress.keeps_last_failures = i->file != NO_FILE;
  i->writer.add_progress = retry_add_progress;

  const struct earlier_attempts earlier = keyed_change_look_up(&i->progress.key, x);
  i->created = earlier.stored.created_n;
  i->replaced = earlier.stored.changed_n;
  i->first_revision = earlier.stored.first_revision;
  switch (earlier.state) {
  case EARLIER_NONE:
    return;
  case EARLIER_OTHER_REQUEST:
    refuse_other_request(i);
    return;
  case EARLIER_STUCK:
  case EARLIER_STOPPED:
    i->phase = IMPORT_REFUSING;
    keyed_change_explain_stuck(&i->refusal);
    return;
  case EARLIER_RESUMABLE:
    i->writer.names_index = smaller_of(i->writer.names_index, earlier.names_index);
    break;
  case EARLIER_COMPLETED:
    i->progress.is_replay = true;
    break;
  }

  const struct import_summary summary = import_progress_restore(&i->progress, &earlier.stored, &i->ids);
  i->failed = summary.failed_n;
  i->unchanged = summary.unchanged_n;
  if (i->prune != NULL) prune_restore(i, summary.prune);
  i->has_checked_index = true; /* the first attempt has done that */
  i->summarizes = true;        /* only the summary tells of the lines that this response leaves out */
  i->phase = IMPORT_COMPARING;
}

/* The stored documents, which may have changed since the first attempt, leave a question about the CSV file
 * open. So its rows cannot be read now, but the hash has the whole file anyway. */
static enum api_action compare_unreadable_file(struct exchange *x, struct import *i, size_t *budget) {
  enum { LINE_UNITS = 8 };
  struct import_progress *p = &i->progress;
  for (; p->read.lines_n<p->earlier.lines_n && * budget> 0; budget_spend(budget, LINE_UNITS))
    import_progress_count_line(p, p->read.lines_n == 0 ? slice_of_bytes(&x->call->body) : (struct slice){0});
  if (p->read.lines_n < p->earlier.lines_n) return API_WORKING;

  if (p->read.hash != p->earlier.hash) {
    refuse_other_request(i);
  } else if (p->is_replay) {
    results_announce_retry(x, i);
    return results_end_response(x, i);
  } else {
    i->phase = IMPORT_REFUSING;
    error_set(
        &i->refusal, PROBLEM_CHANGE_INTERRUPTED,
        "The import was interrupted, and cannot continue: the documents that were stored since make the "
        "file ambiguous. Read the documents, and send the rest with a new Idempotency-Key.");
  }
  return API_WORKING;
}

enum api_action retry_compare_line(struct exchange *x, struct import *i, size_t *budget) {
  enum { LINE_UNITS = 32, HASHED_PER_UNIT = 16 };
  struct import_progress *p = &i->progress;
  struct slice text = {0};
  if (i->csv != NULL && import_csv_has_questions(i->csv)) return compare_unreadable_file(x, i, budget);
  if (lines_continue(x, i, budget)) return API_WORKING;
  const bool has_all_lines = p->read.lines_n == p->earlier.lines_n;

  /* A replay must also end where the original request did. */
  enum import_found found = IMPORT_END;
  if (!has_all_lines || p->is_replay) found = lines_peek(x, i, budget, &text);
  if (found == IMPORT_MORE) return API_WORKING;
  if (found == IMPORT_PART) return API_NEEDS_BODY;
  if (has_all_lines && found == IMPORT_END && p->read.hash == p->earlier.hash) {
    i->phase = IMPORT_WRITING;
    results_announce_retry(x, i);
  } else if (has_all_lines || found == IMPORT_END) {
    refuse_other_request(i);
  } else {
    budget_spend(budget, LINE_UNITS + text.n / HASHED_PER_UNIT);
    lines_consume(x, i, found, text);
    if (found != IMPORT_DOCUMENT || json_trim(body_without_bom(text)).n == 0) return API_WORKING;
    import_progress_keep_if_unfinished(p, i->number, text);

    /* A later line may repeat the key or id of this one, and a prune must spare its document. */
    i->line_state = LINE_AS_SENT;
    if ((i->key != NULL || import_remembers_ids(i)) && !p->is_replay) lines_check(x, i, text, budget);
  }
  return API_WORKING;
}

/* ---- Responses ---- */

/* A client may read no response until it has sent its whole body. If the node closed the connection before
 * that, the client would retry for ever. */
enum api_action retry_respond_refusal(struct exchange *x, struct import *i) {
  struct bytes body = {0};
  x->call->body.n = 0;
  i->reader = (struct import_reader){0};
  if (!x->call->body_ended) return API_NEEDS_BODY;

  if (i->refusal.problem != PROBLEM_CHANGE_INTERRUPTED) return respond_error(&x->response, &i->refusal);
  problem_begin_body(&body, PROBLEM_CHANGE_INCOMPLETE,
                     "The import has stopped, and is not undone. The field \"problem\" has the reason.");
  field_name(&body, "problem");
  error_append_json(&i->refusal, &body);
  bytes_append_string(&body, "}");
  field_u64(&body, "changed", i->created + i->replaced);
  x->response.is_half_done = true;
  return respond_problem_body(&x->response, PROBLEM_CHANGE_INCOMPLETE, &body);
}

enum api_action retry_respond_interrupted(struct exchange *x, struct import *i) {
  x->call->keep_alive = false; /* the rest of the body is not waited for */
  x->response.keep_alive = false;
  if (!i->has_begun && !i->lacks_space)
    return keyed_change_respond_interrupted(&x->response, i->created + i->replaced);

  /* The response lacks its last chunk. HTTP/1.0 has no chunks, so a last line says it too. */
  if (!i->lacks_space)
    error_set(&i->refusal, PROBLEM_CHANGE_INTERRUPTED,
              "The import was interrupted. To continue it, send it again with the same Idempotency-Key.");
  results_announce_stop(x, i, &i->refusal);
  return API_RESPONDED;
}
