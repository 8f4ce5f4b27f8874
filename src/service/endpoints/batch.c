/* POST /v1/reads evaluates several reads on one view of the store.
 *
 * The request waits like any other read, and then for its locks (reads/locked_reads.h). All reads are then
 * parsed, and their rights checked, before the view is taken. The response begins only when all results are
 * there, so a read that exceeds a limit can still reject the whole request. */
#include <stdlib.h>

#include "api/content.h"
#include "api/reads.h"
#include "base/array.h"
#include "base/memory.h"
#include "base/node.h"
#include "endpoints/endpoints.h"
#include "reads/binding.h"
#include "reads/expansion.h"
#include "reads/explain.h"
#include "reads/locked_reads.h"
#include "reads/overlaid_read.h"
#include "reads/related.h"
#include "reads/search_wait.h"
#include "reads/written_hashes.h"
#include "store/search.h"
#include "tables/ordered_writes.h"

enum {
  READS_MAX = 1000,
  SHORT_TEXT_BYTES = 1024, /* growing to this size would copy the results several times */
};

/* ---- The body ---- */

/* A read that waits keeps no body, so this endpoint has its own copy. */
struct kept_body {
  struct attachment attachment;
  struct bytes text;
  bool has_since; /* the request has Prefer: written-since=REVISION */
  uint64_t since;
  struct read_locks locks; /* they outlast a job that is postponed */
};

static void kept_body_release(struct attachment *attachment) {
  struct kept_body *body = CONTAINER_OF(attachment, struct kept_body, attachment);
  bytes_close(&body->text);
  free(body);
}

static const struct attachment_type kept_body_type = {.release = kept_body_release};

bool reads_keep_body(struct exchange *x) {
  enum { COPIED_PER_UNIT = 16 };
  if (!content_check_type(x)) return false;
  struct kept_body *body = memory_zalloc(sizeof *body);
  bytes_reserve(&body->text, x->request->body.n + 1);
  bytes_append_slice(&body->text, x->request->body);
  body->has_since = slice_to_u64(preference_value(x->request, "written-since"), &body->since);
  body->attachment.bytes = body->text.capacity;
  attachment_add(x->call, &body->attachment, &kept_body_type);
  x->call->units += body->text.n / COPIED_PER_UNIT;
  return read_locks_init(&body->locks, x);
}

/* ---- The job ---- */

struct batch {
  struct job job;
  enum {
    BATCH_CHECKS,
    BATCH_OPENS,
    BATCH_LOCKS,
    BATCH_PARSES,
    BATCH_EVALUATES,
    BATCH_ENDS,
    BATCH_SENDS
  } stage;
  struct slice body;            /* without a byte order mark; the kept_body owns it */
  size_t mark_bytes;            /* the length of that mark */
  struct json_checker *checker; /* owned; NULL once the body has passed */
  struct json_cursor unparsed;  /* the reads that are not parsed yet */
  struct bytes head;            /* the response's status line and headers, written when the view was taken */
  struct reading reading;
  bool is_stale; /* the request has ?consistency=stale */
  uint64_t
      deadline_ms;    /* until then it waits for a search index that is being built, or for hidden indexes */
  bool awaits_search; /* the current step has found such an index */
  size_t reads_bytes; /* the memory that the parsed reads hold */
  uint64_t examined;  /* documents that the written results have examined */
  size_t reads_n, reads_max, results_max, done_n;
  struct named_read *reads;       /* owned; has room for reads_max */
  struct read_result **results;   /* owned; those that are begun and not yet written are owned too */
  struct overlaid_read *overlaid; /* in place of the current result, if its read has an overlay; owned */
  struct kept_body *kept;         /* not owned */
  struct written_hashes *written; /* owned; NULL unless the request asks for them */
};

/* The functions for the stages return false if they have responded. */

static bool reject_read(const struct exchange *x, size_t number, const struct error *error) {
  struct bytes body = {0};
  error_append_json(error, &body);
  field_u64(&body, "read", number);
  respond_problem_body(&x->response, error->problem, &body);
  return false;
}

static bool check_syntax(struct exchange *x, struct batch *b, size_t *budget) {
  struct json_error syntax;
  struct error error;
  const enum json_checking checking = json_checker_step(b->checker, budget, &syntax);
  if (checking == JSON_CHECK_RIGHT) {
    json_checker_free(b->checker);
    b->checker = NULL;
    b->stage = BATCH_OPENS;
  }
  if (checking != JSON_CHECK_WRONG) return true;
  body_describe_syntax_error(&syntax, &error);
  error.offset += b->mark_bytes;
  respond_error(&x->response, &error);
  return false;
}

/* Only a request with the parameter `lock` may name locks, or have no read. */
static bool open_reads(struct exchange *x, struct batch *b, size_t *budget) {
  enum { NAME_BYTES_MAX = 2 + 6 * (sizeof "exclusive" - 1) }; /* with every letter escaped */
  const struct slice object = json_trim(b->body);
  const bool locks = read_locks_are_wanted(&b->kept->locks);
  struct slice name, value, reads = {0}, exclusive = {0}, shared = {0};
  budget_spend(budget, object.n);
  bool is_valid = json_type(object) == JSON_OBJECT;
  struct json_cursor cursor = is_valid ? json_open(object) : (struct json_cursor){0};
  while (is_valid && json_next_member(&cursor, &name, &value)) {
    const bool is_short = name.n <= NAME_BYTES_MAX;
    if (is_short && json_strings_equal(name, slice_of("\"reads\"")))
      reads = value;
    else if (is_short && locks && json_strings_equal(name, slice_of("\"exclusive\"")))
      exclusive = value;
    else if (is_short && locks && json_strings_equal(name, slice_of("\"shared\"")))
      shared = value;
    else
      is_valid = false;
  }
  is_valid = is_valid && reads.at != NULL && json_type(reads) == JSON_ARRAY;
  if (is_valid) b->unparsed = json_open(reads);
  if (!is_valid || (b->unparsed.rest.n == 0 && !locks))
    return reject_request(
        x, PROBLEM_INVALID_READ,
        "The body must be an object with only the field reads, an array of 1 to %d reads, such as "
        "{\"reads\":[{\"path\":\"items/1\"}]}. Options such as consistency go into the URL. With "
        "?lock=new, it may also have the fields exclusive and shared.",
        READS_MAX);
  b->stage = locks ? BATCH_LOCKS : BATCH_PARSES;
  return !locks || read_locks_ask(&b->kept->locks, x, exclusive, shared);
}

static void append_tables(const struct exchange *x, const struct batch *b, struct bytes *out) {
  struct bytes names = {0};
  for (const struct named_read *read = b->reads; read < b->reads + b->reads_n; read++) {
    table_names_add(&names, x, read->collection);
    const struct relations *related = related_parts(read->listing);
    for (size_t i = 1; related != NULL && i < related->n; i++)
      table_names_add(&names, x, part_collection(related->parts[i]));
    if (read->listing == NULL || read->listing->expansions == NULL) continue;
    const struct expansions *expansions = read->listing->expansions;
    for (size_t i = 0; i < expansions->n; i++)
      table_names_add(&names, x, slice_of_bytes(&expansions->all[i].collection));
  }
  table_names_end(&names, out);
}

/* The lists begin in the same step as far as a turn allows, because a scan can use the table of a unique
 * index only while the store has not changed since the view. */
static bool take_view(struct exchange *x, struct batch *b, size_t *budget) {
  struct reading *r = &b->reading;
  /* A large transaction hides the indexes from new views while it changes them without memory for a copy. A
   * list would then read every document, so it waits. */
  const bool awaits_indexes =
      store_hides_indexes(replica_store(x->replica)) && x->view->now_ms < b->deadline_ms;
  for (size_t i = 0; i < b->reads_n; i++) {
    const enum schema_result bound =
        list_bind(b->reads[i].listing, x, b->reads[i].collection, budget, &r->error);
    if (bound == SCHEMA_MORE) return true;
    if (bound != SCHEMA_VALID) return reject_read(x, i, &r->error);
    if (b->reads[i].id.at != NULL && related_parts(b->reads[i].listing) == NULL) continue;
    enum search_readiness readiness = SEARCH_MAY_RUN;
    if (named_read_has_match(&b->reads[i]))
      readiness = search_check_index(x, b->reads[i].collection, b->deadline_ms, &r->error);
    if (readiness == SEARCH_IS_REFUSED) return reject_read(x, i, &r->error);
    b->awaits_search = readiness == SEARCH_MUST_WAIT || awaits_indexes;
    if (b->awaits_search) return true;
    /* search_pause() may have lifted the limit on this job. Its next step needs a slot for scans again. */
    x->call->job_kind = JOB_SCAN;
  }
  /* No read has to wait. The response's head is written now, so that it describes the moment of the view. */
  reading_open(r, x);
  if (b->kept->has_since) {
    r->names_dependencies = true;
    b->written = written_hashes_new(b->kept->since, replica_applied(x->replica));
  }
  for (size_t i = 0; i < b->reads_n; i++)
    if (named_read_has_match(&b->reads[i]))
      store_view_pin_search(r->view, replica_store(x->replica), b->reads[i].collection);
  bytes_reserve(&r->text, SHORT_TEXT_BYTES);
  bytes_append_string(&r->text, "{");
  field_u64(&r->text, "revision", replica_applied(x->replica));
  read_locks_write(&b->kept->locks, &r->text);
  append_tables(x, b, &r->text);
  field_open_nested(&r->text, "results", b->reads_n > 0 ? "[" : "[]");
  struct response head = x->response;
  head.out = &b->head;
  head.stale = b->is_stale;
  response_begin(&head, 200, CACHE_NO_STORE);

  size_t left = NODE_TURN_UNITS;
  for (size_t i = 0; i < b->reads_n && left > 0; i++) {
    /* An overlay holds a client's uncommitted writes. Its list can begin only after they are parsed. */
    if (b->reads[i].id.at == NULL && b->reads[i].overlay.at == NULL)
      b->results[i] = read_result_new(&b->reads[i], r, x, &left);
    if (r->has_failed) return reject_read(x, i, &r->error);
  }
  budget_spend(budget, NODE_TURN_UNITS - left);
  b->stage = b->reads_n > 0 ? BATCH_EVALUATES : BATCH_ENDS;
  return true;
}

static bool parse_next_read(struct exchange *x, struct batch *b, size_t *budget) {
  struct slice object;
  struct error error;
  if (!json_next_element(&b->unparsed, &object)) return take_view(x, b, budget);
  if (b->reads_n == READS_MAX)
    return reject_request(
        x, PROBLEM_INVALID_READ,
        "A request can have at most %d reads. To read many documents of a collection, use one "
        "read with a filter such as {\"id\":{\"in\":[\"a\",\"b\"]}}.",
        READS_MAX);
  ARRAY_GROW(b->results, b->results_max, b->reads_n + 1);
  b->results[b->reads_n] = NULL;
  struct named_read *read = ARRAY_APPEND(b->reads, b->reads_n, b->reads_max);
  *read = (struct named_read){0};
  if (!named_read_parse(read, x, object, budget, &error)) return reject_read(x, b->reads_n - 1, &error);
  b->reads_bytes += read->bytes;
  if (read->id.at == NULL || read->overlay.at != NULL || related_parts(read->listing) != NULL)
    x->call->job_kind = JOB_SCAN;
  return true;
}

/* The header Server-Timing follows the last result. It names indexes only if the request has a single read.
 */
static void add_to_timing(struct batch *b, const struct scan_report *scan) {
  if (scan != NULL)
    b->examined += scan->examined;
  else if (b->overlaid != NULL)
    b->examined += overlaid_read_examined(b->overlaid);
  else
    b->examined++;
  if (b->reads_n == 1 && scan != NULL)
    explain_write_scan_timing(&b->head, scan);
  else if (b->done_n + 1 == b->reads_n)
    explain_write_plain_timing(&b->head, b->examined);
}

/* Adds them to the result that was just written. A read with an overlay has done that itself. */
static void add_dependencies(struct batch *b, size_t *budget) {
  const struct named_read *read = &b->reads[b->done_n];
  struct bytes *text = &b->reading.text;
  struct read_key key;
  if (!read_key_find(&key, read)) return;
  written_hashes_add_key(b->written, &key, budget);
  if (read->overlay.at != NULL) return;
  object_reopen(text);
  dependencies_write(text, &key, read_result_page(b->results[b->done_n]), budget);
  bytes_append_string(text, "}");
}

static bool evaluate_next_read(struct exchange *x, struct batch *b, size_t *budget) {
  struct reading *r = &b->reading;
  struct read_result **result = &b->results[b->done_n];
  const struct named_read *read = &b->reads[b->done_n];
  const bool has_overlay = read->overlay.at != NULL;
  if (has_overlay && b->overlaid == NULL) b->overlaid = overlaid_read_new(read);
  if (!has_overlay && *result == NULL) *result = read_result_new(read, r, x, budget);
  if (!(has_overlay ? overlaid_read_step(b->overlaid, r, x, budget)
                    : read_result_step(*result, r, x, budget)))
    return !r->has_failed || reject_read(x, b->done_n, &r->error);
  if (r->names_dependencies) add_dependencies(b, budget);
  add_to_timing(b, has_overlay ? NULL : read_result_scan(*result));
  overlaid_read_free(b->overlaid);
  b->overlaid = NULL;
  read_result_free(*result);
  *result = NULL;
  b->done_n++;
  if (b->done_n == b->reads_n) b->stage = BATCH_ENDS;
  bytes_append_string(&r->text, b->stage == BATCH_ENDS ? "]" : ",");
  return true;
}

static bool end_body(struct exchange *x, struct batch *b, size_t *budget) {
  if (b->written != NULL && !written_hashes_step(b->written, &b->reading, x, budget)) return true;
  written_hashes_free(b->written);
  b->written = NULL;
  bytes_append_string(&b->reading.text, "}");
  b->stage = BATCH_SENDS;
  return true;
}

static enum api_action batch_step(struct exchange *x, struct job *job, size_t *budget) {
  static bool (*const stages[])(struct exchange *, struct batch *,
                                size_t *) = {[BATCH_CHECKS] = check_syntax,
                                             [BATCH_OPENS] = open_reads,
                                             [BATCH_PARSES] = parse_next_read,
                                             [BATCH_EVALUATES] = evaluate_next_read,
                                             [BATCH_ENDS] = end_body};
  struct batch *b = CONTAINER_OF(job, struct batch, job);
  struct reading *r = &b->reading;
  if (x->call->streams) return reading_send(r, x, budget);
  if (b->stage < BATCH_EVALUATES && replica_is_emptied(x->replica)) { /* there is no view yet */
    x->call->job_kind = JOB_UNLIMITED;
    job_close(x->replica, x->call);
    return read_run_again(x);
  }
  b->awaits_search = false;
  while (b->stage != BATCH_SENDS && *budget > 0 && !b->awaits_search) {
    if (b->stage == BATCH_LOCKS) {
      if (read_locks_must_wait(&b->kept->locks, x)) return API_SLEEPING;
      b->stage = BATCH_PARSES;
    }
    if (!stages[b->stage](x, b, budget)) return API_RESPONDED;
  }
  job->bytes = sizeof *b + b->reads_max * sizeof *b->reads + b->reads_bytes + reading_memory_bytes(r);
  for (size_t i = b->done_n; i < b->reads_n; i++)
    if (b->results[i] != NULL) job->bytes += read_result_memory_bytes(b->results[i]);
  job->bytes += overlaid_read_memory_bytes(b->overlaid) + written_hashes_memory_bytes(b->written);
  job->growth_bytes = reading_growth_bytes(r) + overlaid_read_growth_bytes(b->overlaid);
  if (b->done_n < b->reads_n) job->growth_bytes += read_result_growth_bytes(b->results[b->done_n]);
  if (b->awaits_search) return search_pause(x, job);
  if (b->stage != BATCH_SENDS) return API_WORKING;
  reading_free_view(r, x->replica);
  read_locks_keep(x);
  bytes_append_slice(x->response.out, slice_of_bytes(&b->head));
  return reading_send(r, x, budget);
}

static void batch_release(struct job *job) {
  struct batch *b = CONTAINER_OF(job, struct batch, job);
  read_locks_end_wait(&b->kept->locks);
  overlaid_read_free(b->overlaid);
  for (size_t i = 0; i < b->reads_n; i++) read_result_free(b->results[i]);
  reading_close(&b->reading, job->replica);
  for (size_t i = 0; i < b->reads_n; i++) named_read_close(&b->reads[i]);
  written_hashes_free(b->written);
  json_checker_free(b->checker);
  bytes_close(&b->head);
  free(b->reads);
  free(b->results);
  free(b);
}

enum api_action reads_post(struct exchange *x) {
  static const struct job_type type = {
      .step = batch_step, .result = search_end_pause, .release = batch_release};
  struct kept_body *kept =
      CONTAINER_OF(attachment_find(x->call, &kept_body_type), struct kept_body, attachment);
  struct batch *b = memory_zalloc(sizeof *b);
  b->job.bytes = sizeof *b;
  b->kept = kept;
  b->body = body_without_bom(slice_of_bytes(&kept->text));
  b->mark_bytes = kept->text.n - b->body.n;
  b->checker = json_checker_new(b->body, x->api->secret);
  b->is_stale = x->response.stale;
  b->deadline_ms = x->view->now_ms + x->consistency.wait_ms;
  return job_begin(x, &b->job, &type);
}
