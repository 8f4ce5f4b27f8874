/* Sends all documents of a file as one request with an idempotency key, and reads the node's results. After a
 * failure it sends the same request to the next leader, which continues where the last one has stopped. */
#include "loader/loader.h"

#include "client/reply.h"
#include "requests/command.h"
#include "terminal/clock.h"

#include <stdio.h>
#include <xxhash.h>

/* One import over all its attempts. */
struct upload {
  struct import_target *target;
  const struct import_lines *lines;
  struct import_result *result;

  struct bytes body;      /* the lines that have not left yet; owned */
  size_t body_at;         /* bytes of it that have */
  uint64_t sent_n;        /* lines of this attempt */
  enum import_next state; /* what the last line was */

  struct bytes line;  /* of the response, while it is coming; owned */
  bool has_response;  /* this attempt has had a line of it */
  bool has_summary;   /* the last line of it was the summary */
  struct bytes cause; /* of an interruption; owned */
};

/* ---- The rejected lines ---- */

struct known_reason {
  uint64_t hash;
  size_t at;
};

/* Most files have few different reasons, so each is kept once. Returns its place in result->reasons. */
static size_t keep_reason(struct import_result *result, struct slice reason) {
  struct known_reason *known = hash_table_find_or_add(
      &result->known_reasons, XXH3_64bits(reason.at, reason.n), HASH_LAYOUT(struct known_reason));
  if (known->at == 0) {
    bytes_append(&result->reasons, "", 1); /* it ends the previous reason */
    known->at = result->reasons.n;
    bytes_append_slice(&result->reasons, reason);
  }
  return known->at;
}

/* The node's own advice names parameters, and not options. */
static void explain_rejection(struct import_target *target, struct slice rejection, struct bytes *why) {
  struct bytes buffer = {0};
  if (field_is(rejection, "code", "key_missing")) {
    bytes_append_string(why, "the key is empty, an array or an object, so --by cannot find a document");
  } else if (field_is(rejection, "code", "id_mismatch")) {
    bytes_printf(why, "the document with this key has the id %s, but the row has another. %s",
                 string_of(rejection, "other_id", &buffer), bytes_text(&target->id_advice));
  } else if (field_is(rejection, "code", "document_exists") && target->key != NULL) {
    bytes_printf(why, "a document with another key has this id. %s", bytes_text(&target->id_advice));
  } else if (field_is(rejection, "code", "document_exists")) {
    bytes_append_string(why, "a different document with this id already exists. Pass --existing=replace or "
                             "--existing=merge to change the existing document");
  } else {
    bytes_append_string(why, string_of(rejection, "detail", &buffer));
    const char *sentence_end = strstr(bytes_text(why), "; ");
    /* The rest is advice for curl. */
    if (field_is(rejection, "code", "document_too_large") && sentence_end != NULL)
      why->n = (size_t)(sentence_end - bytes_text(why));
  }
  bytes_close(&buffer);
}

static void take_rejection(struct upload *u, struct slice rejection) {
  struct import_result *result = u->result;
  struct import_rejection taken = {.line = number_of(rejection, "line"),
                                   .other_line = number_of(rejection, "other_line")};
  struct bytes why = {0};
  if (taken.other_line == 0) explain_rejection(u->target, rejection, &why);
  if (why.n > 0) taken.reason_at = keep_reason(result, slice_of_bytes(&why));
  if (result->rejections.n == 0) string_of(rejection, "id", &result->first_rejected_id);
  *ARRAY_PUSH(result->rejections) = taken;
  bytes_close(&why);
}

static void take_unexplained(struct import_result *result, struct slice summary) {
  const struct slice reason =
      slice_of("through a proxy, only the first rejected rows get a reason. Import this "
               "one again to see it");
  struct json_cursor lines = elements_of(summary, "unexplained_lines");
  uint64_t number;
  for (struct slice line; json_next_element(&lines, &line) && slice_to_u64(line, &number);)
    *ARRAY_PUSH(result->rejections) =
        (struct import_rejection){.line = number, .reason_at = keep_reason(result, reason)};
}

/* A retry answers all lines again that the cluster had not taken, perhaps with another result. Of those that
 * it had, it names the last rejected ones, since their results may have been lost. `resumed` may be null. */
static void take_earlier_attempts(struct import_result *result, struct slice resumed) {
  const uint64_t taken_n = number_of(resumed, "lines");
  uint32_t kept_n = 0;
  for (size_t i = 0; i < result->rejections.n; i++)
    if (result->rejections.at[i].line <= taken_n) result->rejections.at[kept_n++] = result->rejections.at[i];
  result->rejections.n = kept_n;

  struct json_cursor lines = elements_of(resumed, "failed_lines");
  uint64_t number;
  for (struct slice line; json_next_element(&lines, &line) && slice_to_u64(line, &number);)
    *ARRAY_PUSH(result->rejections) = (struct import_rejection){.line = number};
}

/* Of two entries for one line, the one with a reason comes first. */
static int compare_rejections(const void *left, const void *right) {
  const struct import_rejection *a = left, *b = right;
  if (a->line != b->line) return a->line < b->line ? -1 : 1;
  return (b->reason_at != 0 || b->other_line != 0) - (a->reason_at != 0 || a->other_line != 0);
}

static void sort_rejections(struct import_result *result) {
  if (result->rejections.n == 0) return;
  struct import_rejection *all = result->rejections.at;
  qsort(all, result->rejections.n, sizeof *all, compare_rejections);
  uint32_t kept_n = 1;
  for (size_t i = 1; i < result->rejections.n; i++)
    if (all[i].line != all[kept_n - 1].line) all[kept_n++] = all[i];
  result->rejections.n = kept_n;
}

const char *import_reason_of(struct import_result *result, const struct import_rejection *rejection) {
  return rejection->reason_at != 0
             ? bytes_text(&result->reasons) + rejection->reason_at
             : "the reason was lost with a node's response. Import the document again to see it";
}

void import_result_close(struct import_result *result) {
  bytes_close(&result->summary);
  bytes_close(&result->reasons);
  bytes_close(&result->first_rejected_id);
  hash_table_close(&result->known_reasons);
  ARRAY_CLOSE(result->rejections);
  *result = (struct import_result){0};
}

/* ---- The response ---- */

static void take_object(struct upload *u, struct slice object) {
  struct slice summary;
  if (!u->has_response) take_earlier_attempts(u->result, field_of(object, "resumed"));
  u->has_response = true;

  const uint64_t status = number_of(object, "status");
  u->has_summary = find_field(object, "summary", &summary);
  if (u->has_summary) take_unexplained(u->result, summary);
  if (u->has_summary || find_field(object, "interrupted", &summary))
    bytes_append_slice(&u->result->summary, summary);
  /* Such a problem may pass. It has ended the response, unless a dry run foretells it. */
  if (status >= 500) string_of(object, "detail", &u->cause);
  /* Successes come only if a proxy drops the header Prefer. */
  if (status >= 400) take_rejection(u, object);
}

static bool take_response(void *context, struct slice piece) {
  struct upload *u = context;
  while (piece.n > 0) {
    const char *end = memchr(piece.at, '\n', piece.n);
    const size_t n = end != NULL ? (size_t)(end - piece.at) : piece.n;
    bytes_append(&u->line, piece.at, n);
    if (end == NULL) break;
    piece = (struct slice){end + 1, piece.n - n - 1};
    const struct slice line = json_or_null(slice_of_bytes(&u->line));
    if (json_type(line) == JSON_OBJECT) take_object(u, line);
    u->line.n = 0;
  }
  return true;
}

/* ---- The request ---- */

static bool rewind_body(void *context) {
  struct upload *u = context;
  u->lines->rewind(u->lines->context);
  u->body.n = u->body_at = u->sent_n = u->line.n = u->cause.n = u->result->summary.n = 0;
  u->state = IMPORT_NEXT_LINE;
  u->has_response = u->has_summary = false;
  return true;
}

static ssize_t read_body(void *context, void *to, size_t n) {
  struct upload *u = context;
  struct import_target *target = u->target;
  if (u->body_at == u->body.n) u->body.n = u->body_at = 0;
  while (u->body_at == 0 && u->body.n < n && u->state == IMPORT_NEXT_LINE && !import_is_interrupted()) {
    u->state = u->lines->next(u->lines->context, &u->body);
    if (u->state != IMPORT_NEXT_LINE) break;
    bytes_append_string(&u->body, "\n");
    u->sent_n++;
  }
  progress_show(&target->progress, target->done + u->sent_n, target->total);

  /* A body that ends in order gets exact counts. But a prune would take it for the whole file. */
  const size_t taken = smaller_of(n, u->body.n - u->body_at);
  if (taken == 0) return u->state == IMPORT_NEXT_END || !target->prunes ? 0 : -1;
  memcpy(to, u->body.data + u->body_at, taken);
  u->body_at += taken;
  return (ssize_t)taken;
}

/* Returns true if the response has its summary. Otherwise client->error has the reason. */
static bool make_attempt(struct upload *u, const char *path, const char *key) {
  struct client *client = u->target->client;
  struct bytes headers = {0};
  bytes_printf(&headers,
               "Prefer: return=minimal, change=%s, " FIELDS_SINCE_FORMAT "\r\nIdempotency-Key: %s\r\n",
               client->change.id, u->target->fields_since, key);
  const struct http_client_stream stream = {.context = u,
                                            .type = "application/x-ndjson",
                                            .rewind = rewind_body,
                                            .read = read_body,
                                            .write = take_response};
  const struct http_client_call call = {
      .method = "POST", .url = path, .headers = bytes_text(&headers), .stream = &stream};
  /* After Ctrl+C, only the end of the connection stops the deletes of a prune. */
  const bool is_answered =
      retry_send_long(client, call, IMPORT_STEP_TIMEOUT_MS, u->target->prunes ? import_is_interrupted : NULL);
  bytes_close(&headers);
  if (u->has_summary) {
    client->error[0] = '\0';
    return true;
  }
  if (u->cause.n > 0) return client_fail(client, "%s", bytes_text(&u->cause));
  return is_answered && client_fail_on_response(client);
}

/* Returns true if the last failure would come again at any node. */
static bool is_final(const struct upload *u) {
  const struct http_client_reply *reply = &u->target->client->reply;
  if (u->state == IMPORT_NEXT_FAILED || import_is_interrupted()) return true;
  return reply->status / 100 == 4 && reply->status != 408 && !reply_has_error_code(reply, "not_leader") &&
         !reply_has_error_code(reply, "idempotency_key_in_flight");
}

bool import_upload(struct import_target *target, const char *path, const struct import_lines *lines,
                   struct import_result *result) {
  struct client *client = target->client;
  struct upload u = {.target = target, .lines = lines, .result = result};
  char key[RETRY_KEY_BYTES];
  retry_make_key(key);
  uint64_t furthest_n = 0, wasted_ms = 0;
  for (bool is_first = true;; is_first = false) {
    const uint64_t begin_ms = clock_now_ms();
    if (make_attempt(&u, path, key)) break;

    /* The cluster may have lost the place, for example among very many rows that wait for their parents. Each
     * line has its id or key, so a new request finds the stored ones unchanged. */
    if (reply_has_error_code(&client->reply, "change_incomplete"))
      retry_make_key(key);
    else if (is_final(&u))
      break;

    /* An attempt may take long just to send the lines again, so only a part of its time counts. */
    if (u.sent_n > furthest_n) wasted_ms = 0;
    if (u.sent_n > furthest_n) furthest_n = u.sent_n;
    if (wasted_ms > IMPORT_PATIENCE_MS) break;
    progress_end(&target->progress);
    if (is_first) fprintf(stderr, "coracle import: %s\nTrying again.\n", client->error);
    import_switch_node(target);
    wasted_ms += smaller_of(clock_now_ms() - begin_ms, IMPORT_PATIENCE_MS / 4);
  }

  sort_rejections(result);
  target->done += u.sent_n;
  bytes_close(&u.body);
  bytes_close(&u.line);
  bytes_close(&u.cause);
  return u.has_summary && u.state == IMPORT_NEXT_END;
}
