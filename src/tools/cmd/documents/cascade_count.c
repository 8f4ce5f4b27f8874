#include "cmd/documents/cascade_count.h"

#include "cmd/documents/index.h"
#include "terminal/terminal.h"

/* Adds the counts by collection that the response has in one field, and returns their sum. */
static uint64_t add_counts(struct cascade_count *count, struct slice response, const char *field,
                           const char *heading) {
  struct slice counts = field_of(response, field), name, number;
  if (json_type(counts) != JSON_OBJECT) return 0;
  uint64_t sum = 0;
  bytes_printf(&count->fields, ",\"%s\":%.*s", field, (int)counts.n, counts.at);
  bytes_printf(&count->text, "%s\n", heading);
  for (struct json_cursor cursor = json_open(counts); json_next_member(&cursor, &name, &number);) {
    uint64_t n = 0;
    slice_to_u64(number, &n);
    sum += n;
    bytes_printf(&count->text, "  %s document%s of ", GROUPED(n), n == 1 ? "" : "s");
    terminal_show((struct slice){name.at + 1, name.n - 2}, SIZE_MAX, &count->text);
    bytes_append_string(&count->text, "\n");
  }
  return sum;
}

enum outcome cascade_count_request(struct client *client, const struct document_options *options,
                                   struct cascade_count *count) {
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
  count->cascaded_n = add_counts(count, response, "cascaded", "References also delete:");
  count->nulled_n = add_counts(count, response, "nulled", "References become null in:");
  count->is_too_large = json_type(field_of(response, "too_large")) == JSON_TRUE;
  if (!count->is_too_large) return OUTCOME_DONE;
  bytes_append_string(&count->fields, ",\"too_large\":true");
  bytes_append_string(
      &count->text, "That is too much for one atomic step, so it must go in parts (--atomic=false). Readers "
                    "may see it half done, but never an orphan.\n");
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
