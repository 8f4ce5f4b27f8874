/* POST /v1/reads evaluates several reads on one view of the store.
 *
 * The request waits like any other read, and the view is taken as soon as the store is current. All reads are
 * parsed, and their rights checked, before the first is evaluated. The response begins only when all results
 * are there, so a read that exceeds a limit can still reject the whole request. */
#include <stdlib.h>

#include "api/content.h"
#include "base/memory.h"
#include "endpoints/read/result.h"

enum { READS_MAX = 100 };

/* ---- The body ---- */

/* A read that waits keeps no body, so this endpoint has its own copy. */
struct kept_body {
  struct attachment attachment;
  struct bytes text;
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
  body->attachment.bytes = body->text.capacity;
  attachment_add(x->call, &body->attachment, &kept_body_type);
  x->call->units += body->text.n / COPIED_PER_UNIT;
  return true;
}

/* ---- The job ---- */

struct batch {
  struct job job;
  enum { BATCH_CHECKS, BATCH_OPENS, BATCH_PARSES, BATCH_EVALUATES, BATCH_SENDS } stage;
  struct slice body;            /* without a byte order mark; the kept_body owns it */
  size_t mark_bytes;            /* the length of that mark */
  struct json_checker *checker; /* owned */
  struct json_cursor unparsed;  /* the reads that are not parsed yet */
  struct bytes head;            /* the response's status line and headers, written when the view was taken */
  struct reading reading;
  struct read_result *result; /* the result of reads[done_n], while it is under way; owned */
  size_t reads_bytes;         /* the memory that the parsed reads hold */
  bool has_list;
  size_t reads_n, done_n;
  struct named_read reads[READS_MAX];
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
  if (checking == JSON_CHECK_RIGHT) b->stage = BATCH_OPENS;
  if (checking != JSON_CHECK_WRONG) return true;
  body_describe_syntax_error(&syntax, &error);
  error.offset += b->mark_bytes;
  respond_error(&x->response, &error);
  return false;
}

static bool open_reads(struct exchange *x, struct batch *b, size_t *budget) {
  enum { NAME_BYTES_MAX = 2 + 6 * (sizeof "reads" - 1) }; /* with every letter escaped */
  const struct slice object = json_trim(b->body);
  struct slice name, reads;
  budget_spend(budget, object.n);
  if (json_type(object) == JSON_OBJECT) {
    struct json_cursor cursor = json_open(object);
    if (json_next_member(&cursor, &name, &reads) && cursor.rest.n == 0 && name.n <= NAME_BYTES_MAX &&
        json_strings_equal(name, slice_of("\"reads\"")) && json_type(reads) == JSON_ARRAY)
      b->unparsed = json_open(reads);
  }
  b->stage = BATCH_PARSES;
  return b->unparsed.rest.n > 0 ||
         reject_request(
             x, PROBLEM_INVALID_READ,
             "The body must be an object with only the field reads, an array of 1 to %d reads, such as "
             "{\"reads\":[{\"path\":\"items/1\"}]}. Options such as consistency go into the URL.",
             READS_MAX);
}

static bool parse_next_read(struct exchange *x, struct batch *b, size_t *budget) {
  struct slice object;
  struct error error;
  if (!json_next_element(&b->unparsed, &object)) {
    b->stage = BATCH_EVALUATES;
    return !b->has_list || concurrency_acquire_or_reject(x, &list_slots);
  }
  if (b->reads_n == READS_MAX)
    return reject_request(
        x, PROBLEM_INVALID_READ,
        "A request can have at most %d reads. To read many documents of a collection, use one "
        "read with a filter such as {\"id\":{\"in\":[\"a\",\"b\"]}}.",
        READS_MAX);
  struct named_read *read = &b->reads[b->reads_n++];
  if (!named_read_parse(read, x, object, budget, &error)) return reject_read(x, b->reads_n - 1, &error);
  b->reads_bytes += read->bytes;
  b->has_list |= read->id.at == NULL;
  return true;
}

static bool evaluate_next_read(struct exchange *x, struct batch *b, size_t *budget) {
  struct reading *r = &b->reading;
  if (b->result == NULL) {
    if (b->done_n > 0) bytes_append_string(&r->text, ",");
    b->result = read_result_new(&b->reads[b->done_n], r, x);
  }
  if (!read_result_step(b->result, r, x, budget))
    return !r->has_failed || reject_read(x, b->done_n, &r->error);
  read_result_free(b->result);
  b->result = NULL;
  if (++b->done_n == b->reads_n) b->stage = BATCH_SENDS;
  return true;
}

static enum api_action batch_step(struct exchange *x, struct job *job, size_t *budget) {
  static bool (*const stages[])(struct exchange *, struct batch *,
                                size_t *) = {[BATCH_CHECKS] = check_syntax,
                                             [BATCH_OPENS] = open_reads,
                                             [BATCH_PARSES] = parse_next_read,
                                             [BATCH_EVALUATES] = evaluate_next_read};
  struct batch *b = CONTAINER_OF(job, struct batch, job);
  struct reading *r = &b->reading;
  if (x->call->streams) return reading_send(r, x, budget);
  while (b->stage != BATCH_SENDS && *budget > 0)
    if (!stages[b->stage](x, b, budget)) return API_RESPONDED;
  job->bytes = sizeof *b + b->reads_bytes + r->text.capacity +
               (b->result != NULL ? read_result_memory_bytes(b->result) : 0);
  if (!job_require_list_fits(x)) return API_RESPONDED;
  if (b->stage != BATCH_SENDS) return API_WORKING;
  reading_free_view(r, x->replica);
  bytes_append_string(&r->text, "]}");
  bytes_append_slice(x->response.out, slice_of_bytes(&b->head));
  return reading_send(r, x, budget);
}

static void batch_release(struct job *job) {
  struct batch *b = CONTAINER_OF(job, struct batch, job);
  read_result_free(b->result);
  for (size_t i = 0; i < b->reads_n; i++) named_read_close(&b->reads[i]);
  reading_close(&b->reading, job->replica);
  json_checker_free(b->checker);
  bytes_close(&b->head);
  free(b);
}

enum api_action reads_post(struct exchange *x) {
  static const struct job_type type = {.step = batch_step, .release = batch_release};
  const struct kept_body *kept =
      CONTAINER_OF(attachment_find(x->call, &kept_body_type), struct kept_body, attachment);
  struct batch *b = memory_zalloc(sizeof *b);
  b->job.bytes = sizeof *b;
  b->body = body_without_bom(slice_of_bytes(&kept->text));
  b->mark_bytes = kept->text.n - b->body.n;
  b->checker = json_checker_new(b->body, x->api->secret);
  reading_open(&b->reading, x);
  bytes_append_string(&b->reading.text, "{");
  field_u64(&b->reading.text, "revision", replica_applied(x->replica));
  field_open_nested(&b->reading.text, "results", "[");
  struct response head = x->response;
  head.out = &b->head;
  response_begin(&head, 200, CACHE_NO_STORE);
  return job_begin(x, &b->job, &type);
}
