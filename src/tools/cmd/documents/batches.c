#include "cmd/documents/batches.h"

#include "client/reply.h"
#include "cmd/documents/cascade_count.h"
#include "http/response.h"
#include "requests/command.h"
#include "requests/output.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { BODY_BYTES = 512 * 1024 }; /* a transaction of this size gets no further write */

void batches_begin(struct batches *batches) {
  retry_make_key(batches->change_id);
  batches->wanted_n = batches->writes_max;
}

size_t batches_finished(const struct batches *batches) {
  return (size_t)(batches->report.changed_n + batches->report.skipped_n);
}

static enum outcome send_write(struct batches *batches, const char *method, const char *path,
                               const char *json) {
  struct bytes headers = {0};
  char key[RETRY_KEY_BYTES];
  retry_make_key(key);
  bytes_printf(
      &headers,
      "Idempotency-Key: %s\r\nPrefer: return=minimal, change=%s, change-kind=batch, " FIELDS_SINCE_FORMAT
      "\r\n",
      key, batches->change_id, batches->options->fields_since);
  const struct http_client_call call = {.method = method,
                                        .url = path,
                                        .json = json,
                                        .headers = bytes_text(&headers),
                                        .timeout_ms = RETRY_ATTEMPT_MS};
  const uint64_t timeout_ms = batches->options->timeout_ms;
  const enum outcome outcome = batches->allows_parts
                                   ? retry_request_unless_busy(batches->client, call, timeout_ms)
                                   : retry_request(batches->client, call, timeout_ms);
  bytes_close(&headers);
  return outcome;
}

/* Tells whether the last delete was too large for one step. A node that is short of memory says that it is
 * full or busy, and may still have room for the parts. */
static bool needs_parts(const struct batches *batches) {
  const struct http_client_reply *reply = &batches->client->reply;
  if (reply_has_error_code(reply, "cascade_too_large")) return true;
  return batches->allows_parts &&
         (reply_has_error_code(reply, "store_full") || reply_has_error_code(reply, "busy"));
}

static void count_writes(struct change_report *report, size_t n, uint64_t revision) {
  report->changed_n += n;
  if (report->revision == 0) report->revision = revision;
}

/* Appends the path of a change by filter, with the options for its writes. */
static void append_change_path(const struct document_options *options, const char *limit,
                               struct bytes *path) {
  bytes_printf(path, "/v1/collections/%s?limit=%s", options->arguments.at[0], limit);
  if (options->expires_in_ms != 0)
    bytes_printf(path, "&expires_in=%" PRIu64, options->expires_in_ms / SECOND_MS);
  if (options->keep_timestamps) bytes_append_string(path, "&timestamps=keep");
}

/* Reports that the patch, a schema, a unique index or a reference has rejected a document. */
static void fail_on_document(struct client *client, struct slice id, struct slice problem) {
  struct bytes why = {0};
  struct slice detail;
  if (find_field(problem, "detail", &detail)) output_append_value(detail, &why);
  client_fail(client, "the document %.*s: %s", (int)id.n, id.at, bytes_text(&why));
  bytes_close(&why);
}

/* ---- One document ---- */

/* Sends a delete with atomic=false. Repeating it continues it, so it needs no key. *has_begun says that an
 * interrupted attempt may have deleted the document. */
static enum outcome send_delete_in_parts(struct batches *batches, const char *path, bool *has_begun) {
  enum { REPEATS_MAX = 100 };
  struct client *client = batches->client;
  static const char format[] = "Prefer: return=minimal, change=%s, " FIELDS_SINCE_FORMAT "\r\n";
  char header[sizeof format + RETRY_KEY_BYTES + U64_DIGITS_MAX];
  snprintf(header, sizeof header, format, batches->change_id, batches->options->fields_since);
  const struct http_client_call call = {.method = "DELETE", .url = path, .headers = header};
  for (size_t repeats_n = 0;; repeats_n++) {
    const enum outcome outcome = retry_long_request(client, call, batches->options->timeout_ms, has_begun);
    count_writes(&batches->report, 0, revision_of_change(&client->reply));
    if (!reply_has_error_code(&client->reply, "change_incomplete")) return outcome;
    *has_begun = true;
    const struct slice cause = field_of(response_of(client, JSON_OBJECT), "problem");
    const uint64_t status = number_of(cause, "status");
    if ((status == 503 || status == 504) && repeats_n < REPEATS_MAX) continue;
    struct bytes why = {0};
    text_of(cause, "detail", &why);
    client_fail(client, "only some descendants were deleted. %s", bytes_text(&why));
    bytes_close(&why);
    return status == 409 ? OUTCOME_CONFLICT : outcome;
  }
}

/* Deletes the first unfinished document and its descendants in parts, if the user allows that. */
static enum outcome delete_next_in_parts(struct batches *batches) {
  struct client *client = batches->client;
  if (!batches->allows_parts) return fail_on_large_cascade(client);
  const char *id = batches->matches->at[batches_finished(batches)].id;
  struct bytes path = {0};
  bool has_begun = false;
  bytes_printf(&path, "/v1/collections/%s?limit=all&atomic=false", batches->options->arguments.at[0]);
  add_parameter(&path, slice_of("id:eq"), id);
  add_selection(&path, batches->options);
  const enum outcome outcome = send_delete_in_parts(batches, bytes_text(&path), &has_begun);
  bytes_close(&path);
  if (outcome != OUTCOME_DONE) {
    client_fail(client, "the document %s: %s", id, client->error);
    return is_conflict(&client->reply) ? OUTCOME_CONFLICT : outcome;
  }
  uint64_t changed_n;
  if (!find_number(response_of(client, JSON_OBJECT), "changed", &changed_n)) return fail_on_response(client);
  if (has_begun || changed_n > 0)
    batches->report.changed_n++;
  else
    batches->report.skipped_n++;
  return OUTCOME_DONE;
}

/* Writes the first unfinished document if it still matches. */
static enum outcome claim_next(struct batches *batches) {
  struct client *client = batches->client;
  const struct document_options *options = batches->options;
  const char *id = batches->matches->at[batches_finished(batches)].id;
  if (options->if_revision != 0) {
    client_fail(client, "the document %s no longer has revision %" PRIu64, id, options->if_revision);
    return OUTCOME_CONFLICT;
  }
  struct bytes path = {0};
  append_change_path(options, "1", &path);
  add_parameter(&path, slice_of("id:eq"), id);
  add_selection(&path, options);
  const enum outcome outcome =
      send_write(batches, batches->patch != NULL ? "PATCH" : "DELETE", bytes_text(&path), batches->patch);
  bytes_close(&path);

  if (needs_parts(batches)) return delete_next_in_parts(batches);
  uint64_t changed_n;
  if (outcome != OUTCOME_DONE) {
    client_fail(client, "the document %s: %s", id, client->error);
    return is_conflict(&client->reply) ? OUTCOME_CONFLICT : outcome;
  }
  if (!find_number(response_of(client, JSON_OBJECT), "changed", &changed_n)) return fail_on_response(client);
  if (changed_n > 0)
    count_writes(&batches->report, 1, revision_of_change(&client->reply));
  else
    batches->report.skipped_n++;
  return OUTCOME_DONE;
}

/* ---- Matches that have gone with a parent ---- */

static int compare_ids(const void *a, const void *b) {
  return strcmp(((const struct match *)a)->id, ((const struct match *)b)->id);
}

/* Each such match costs two requests. A new list finds them all, and is made once they have cost as much. */
static bool should_list_again(const struct batches *batches) {
  const size_t pages_n = (batches->matches->n - batches_finished(batches)) / PAGE_DOCUMENTS + 1;
  return batches->may_cascade && batches->report.skipped_n - batches->skipped_at_list_n > pages_n;
}

static enum outcome skip_vanished_matches(struct batches *batches) {
  struct match *all = batches->matches->at;
  struct matches left = {0};
  const enum outcome outcome = matches_find_again(batches->client, batches->options, &left);
  if (left.n > 0) qsort(left.at, left.n, sizeof *left.at, compare_ids);
  for (size_t i = batches_finished(batches); outcome == OUTCOME_DONE && i < batches->matches->n; i++) {
    const struct match match = all[i];
    if (left.n > 0 && bsearch(&match, left.at, left.n, sizeof match, compare_ids) != NULL) continue;
    all[i] = all[batches_finished(batches)];
    all[batches_finished(batches)] = match;
    batches->report.skipped_n++;
  }
  batches->skipped_at_list_n = batches->report.skipped_n;
  batches->wanted_n = batches->writes_max;
  matches_close(&left);
  return outcome;
}

/* ---- Batches with $has ---- */

/* Appends the body of a change by the filter and the next ids. Returns their number. */
static size_t append_related_body(const struct batches *batches, struct bytes *body) {
  const size_t first = batches_finished(batches);
  size_t n = 0;
  bytes_append_string(body, "{\"filter\":{\"id\":{\"in\":[");
  for (; n < batches->writes_max && first + n < batches->matches->n && body->n < BODY_BYTES; n++)
    bytes_printf(body, "%s%s", n > 0 ? "," : "", batches->matches->at[first + n].id);
  bytes_printf(body, "]},\"$and\":[%s]}", batches->related_filter);
  if (batches->patch != NULL) bytes_printf(body, ",\"patch\":%s", batches->patch);
  bytes_append_string(body, "}");
  return n;
}

static enum outcome write_related_batch(struct batches *batches) {
  struct client *client = batches->client;
  struct bytes path = {0}, body = {0};
  append_change_path(batches->options, "all", &path);
  add_selection_beside_body(&path, batches->options);
  const size_t n = append_related_body(batches, &body);
  const enum outcome outcome =
      send_write(batches, batches->patch != NULL ? "PATCH" : "DELETE", bytes_text(&path), bytes_text(&body));
  bytes_close(&path);
  bytes_close(&body);

  /* A change that stops halfway says how far it has come, and has its cause in a field of its own. */
  const struct slice response = response_of(client, JSON_OBJECT);
  uint64_t changed_n = 0;
  const bool has_count = find_number(response, "changed", &changed_n) && changed_n <= n;
  if (has_count) count_writes(&batches->report, changed_n, revision_of_change(&client->reply));
  if (outcome == OUTCOME_DONE) {
    if (!has_count) return fail_on_response(client);
    batches->report.skipped_n += n - changed_n;
    return outcome;
  }
  const bool is_incomplete = reply_has_error_code(&client->reply, "change_incomplete");
  const struct slice cause = is_incomplete ? field_of(response, "problem") : response;
  struct slice id;
  struct bytes why = {0};
  text_of(cause, "detail", &why);
  if (find_field(response, "id", &id))
    fail_on_document(client, id, cause);
  else if (is_incomplete)
    client_fail(client, "%s", bytes_text(&why));
  bytes_close(&why);
  return is_incomplete || is_conflict(&client->reply) ? OUTCOME_CONFLICT : outcome;
}

/* ---- Transactions ---- */

static void append_operation(const struct batches *batches, const struct match *match, struct bytes *body) {
  const struct document_options *options = batches->options;
  struct bytes id = {0};
  output_append_value(slice_of(match->id), &id);
  bytes_printf(body, "{\"method\":\"%s\",\"path\":\"%s/", batches->patch != NULL ? "patch" : "delete",
               options->arguments.at[0]);
  percent_encode(body, slice_of_bytes(&id));
  bytes_printf(body, "\",\"if_match\":\"%" PRIu64 "\"", match->revision);
  if (options->expires_in_ms != 0)
    bytes_printf(body, ",\"expires_in\":%" PRIu64, options->expires_in_ms / SECOND_MS);
  if (batches->patch != NULL) bytes_printf(body, ",\"body\":%s", batches->patch);
  bytes_append_string(body, "}");
  bytes_close(&id);
}

/* Handles a transaction of `n` writes that has failed. Returns OUTCOME_DONE if the change can continue. */
static enum outcome handle_failure(struct batches *batches, size_t n, enum outcome outcome) {
  struct client *client = batches->client;
  if (needs_parts(batches)) {
    if (n == 1) return delete_next_in_parts(batches);
    batches->wanted_n = n / 2;
    return OUTCOME_DONE;
  }
  if (client->reply.status == 413) {
    if (n == 1) return claim_next(batches); /* a claim needs no space around its patch */
    batches->wanted_n = batches->writes_max = n / 2;
    return OUTCOME_DONE;
  }

  const struct slice response = response_of(client, JSON_OBJECT);
  struct slice problem;
  uint64_t position, status;
  if (!find_number(response, "operation", &position) || position >= n ||
      !find_field(response, "problem", &problem) || !find_number(problem, "status", &status))
    return outcome;
  struct match *unfinished = &batches->matches->at[batches_finished(batches)];
  const struct match failed = unfinished[position];
  if (status != 404 && status != 412) {
    fail_on_document(client, slice_of(failed.id), problem);
    return status == 400 ? OUTCOME_INVALID : OUTCOME_CONFLICT;
  }

  /* The document was written or deleted after the count. If many were, large transactions would fail again
   * and again. So the next one has only the writes that came before this one. */
  unfinished[position] = unfinished[0];
  unfinished[0] = failed;
  batches->wanted_n = position > 0 ? (size_t)position : 1;
  return claim_next(batches);
}

enum outcome batches_write_next(struct batches *batches) {
  if (batches->related_filter != NULL) return write_related_batch(batches);
  if (should_list_again(batches)) return skip_vanished_matches(batches);
  const size_t first = batches_finished(batches);
  assert(first < batches->matches->n && batches->wanted_n > 0);
  struct bytes body = {0};
  size_t n = 0;
  bytes_append_string(&body, "{\"operations\":[");
  for (; n < batches->wanted_n && first + n < batches->matches->n && body.n < BODY_BYTES; n++) {
    if (n > 0) bytes_append_string(&body, ",");
    append_operation(batches, &batches->matches->at[first + n], &body);
  }
  bytes_append_string(&body, "]}");
  const char *path =
      batches->options->keep_timestamps ? "/v1/transactions?timestamps=keep" : "/v1/transactions";
  const enum outcome outcome = send_write(batches, "POST", path, bytes_text(&body));
  bytes_close(&body);
  if (outcome != OUTCOME_DONE) return handle_failure(batches, n, outcome);

  const uint64_t revision = reply_etag_revision(&batches->client->reply);
  if (revision == 0) return fail_on_response(batches->client);
  count_writes(&batches->report, n, revision);
  batches->wanted_n = smaller_of(2 * batches->wanted_n, batches->writes_max);
  return OUTCOME_DONE;
}
