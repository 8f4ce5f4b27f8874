#include "cmd/documents/cascade_count.h"

#include "client/reply.h"
#include "http/response.h"
#include "requests/command.h"
#include "requests/references.h"
#include "terminal/terminal.h"

#include <inttypes.h>

/* Matches that the node has counted as the children of earlier matches. */
struct overlap {
  struct slice collection;
  uint64_t n;
};

/* Adds the counts by collection that the response has in one field, and returns their sum. */
static uint64_t add_counts(struct cascade_count *count, struct slice response, const char *field,
                           const char *heading, struct overlap overlap) {
  struct slice counts = field_of(response, field), name, number;
  if (json_type(counts) != JSON_OBJECT) return 0;
  uint64_t sum = 0;
  for (struct json_cursor cursor = json_open(counts); json_next_member(&cursor, &name, &number);) {
    const struct slice collection = {name.at + 1, name.n - 2};
    uint64_t n = 0;
    slice_to_u64(number, &n);
    if (slice_equal(collection, overlap.collection)) n -= smaller_of(n, overlap.n);
    if (n == 0) continue;
    if (sum == 0) {
      bytes_printf(&count->fields, ",\"%s\":{", field);
      bytes_printf(&count->text, "%s\n", heading);
    }
    bytes_printf(&count->fields, "%s%.*s:%" PRIu64, sum > 0 ? "," : "", (int)name.n, name.at, n);
    bytes_printf(&count->text, "  %s document%s of ", GROUPED(n), n == 1 ? "" : "s");
    terminal_show(collection, SIZE_MAX, &count->text);
    bytes_append_string(&count->text, "\n");
    sum += n;
  }
  if (sum > 0) bytes_append_string(&count->fields, "}");
  return sum;
}

enum outcome cascade_count_request(struct client *client, const struct document_options *options,
                                   uint64_t matched_n, struct cascade_count *count) {
  struct bytes path = {0};
  bool was_interrupted = false;
  bytes_printf(&path, "/v1/collections/%s?dry_run=true&limit=all", options->arguments.at[0]);
  add_selection(&path, options);
  const struct http_client_call call = {
      .method = "DELETE", .url = bytes_text(&path), .headers = "Prefer: return=minimal\r\n"};
  const enum outcome outcome = retry_long_request(client, call, options->timeout_ms, &was_interrupted);
  bytes_close(&path);
  if (outcome != OUTCOME_DONE) return is_conflict(&client->reply) ? OUTCOME_CONFLICT : outcome;
  const struct slice response = response_of(client, JSON_OBJECT);
  if (json_type(field_of(response, "dry_run")) != JSON_TRUE) return fail_on_response(client);
  const struct overlap overlap = {slice_of(options->arguments.at[0]),
                                  matched_n - smaller_of(matched_n, number_of(response, "changed"))};
  count->cascaded_n = add_counts(count, response, "cascaded", "References also delete:", overlap);
  count->nulled_n = add_counts(count, response, "nulled", "References become null in:", (struct overlap){0});
  count->is_too_large = json_type(field_of(response, "too_large")) == JSON_TRUE;
  if (!count->is_too_large) return OUTCOME_DONE;
  bytes_append_string(&count->fields, ",\"too_large\":true");
  bytes_printf(&count->text,
               "That is too much for one atomic step, so it must go in parts%s. Readers may see it half "
               "done, but never an orphan.\n",
               options->atomic == ATOMIC_FALSE ? "" : " (--atomic=false)");
  return OUTCOME_DONE;
}

void cascade_count_close(struct cascade_count *count) {
  bytes_close(&count->text);
  bytes_close(&count->fields);
}

enum outcome fail_on_large_cascade(struct client *client) {
  client_fail(client, "a document was not deleted, because too much goes with it for one atomic step. "
                      "--dry-run counts that, and --atomic=false deletes it in parts");
  return OUTCOME_CONFLICT;
}

/* Returns 0 if the children cannot be counted. Orphans do not hinder a drop. */
static uint64_t count_children(struct client *client, uint64_t timeout_ms, const struct reference *r) {
  struct bytes collection = {0}, filter = {0};
  bytes_append_slice(&collection, r->collection);
  bytes_printf(&filter, "{\"$has\":{\"one\":\"%.*s\",\"by\":", (int)r->to.n, r->to.at);
  json_append_string(&filter, r->field);
  bytes_append_string(&filter, "}}");
  struct document_options children = {.timeout_ms = timeout_ms};
  children.arguments.at[children.arguments.n++] = bytes_text(&collection);
  children.where.at[children.where.n++] = bytes_text(&filter);
  uint64_t n = 0;
  request_count(client, &children, &n);
  bytes_close(&collection);
  bytes_close(&filter);
  return n;
}

enum outcome check_drop_of_parents(struct client *client, const struct document_options *options) {
  struct reference_set *set = reference_set_new();
  enum outcome outcome = request_references(client, options->timeout_ms, set);
  const struct reference_list list = references_to(set, slice_of(options->arguments.at[0]));
  for (size_t i = 0; i < list.n && outcome == OUTCOME_DONE; i++) {
    const struct reference *r = list.at[i];
    const uint64_t n = slice_equal(r->collection, r->to) ? 0 : count_children(client, options->timeout_ms, r);
    if (n == 0) continue;
    client_fail(
        client,
        "nothing was changed, because the field %.*s still refers to %s in %s document%s of %.*s. A drop "
        "never changes other collections. First delete or change those documents, or remove the reference",
        (int)r->field.n, r->field.at, options->arguments.at[0], GROUPED(n), n == 1 ? "" : "s",
        (int)r->collection.n, r->collection.at);
    outcome = OUTCOME_CONFLICT;
  }
  reference_set_release(set);
  return outcome;
}
