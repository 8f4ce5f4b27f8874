/* Reserves the ids of documents without one, if the collection is a serial table.
 *
 * One reservation covers the whole file, and lies above all ids in it. So the first number determines all
 * others, and --first-id gives each document the same id again. */
#include "loader/loader.h"

#include "client/reply.h"
#include "store/counters.h"

#include <inttypes.h>

/* A dry run needs ids only to check the documents, so any will do that neither the file nor the table has. */
static bool choose_free_numbers(struct import_target *target, struct import_ids *ids) {
  const struct slice page =
      import_read_list(target, slice_of("\"sort\":\"-id\",\"fields\":\"id\",\"limit\":1"));
  struct json_cursor documents = elements_of(page, "documents");
  struct slice last;
  const uint64_t greatest_stored = json_next_element(&documents, &last) ? number_of(last, "id") : 0;
  ids->next_number = 1 + (greatest_stored > ids->greatest_given ? greatest_stored : ids->greatest_given);
  return json_type(page) == JSON_OBJECT;
}

bool import_reserve_numbers(struct import_target *target, struct import_ids *ids, bool is_dry_run) {
  struct client *client = target->client;
  const bool resumes = ids->next_number != 0;
  if (resumes &&
      (ids->next_number <= ids->greatest_given || ids->missing_n > COUNTER_MAX - ids->next_number + 1))
    return client_fail(client,
                       "--first-id must be greater than all ids in the file, and leave room for the other "
                       "documents. Pass the id that the interrupted import printed, or leave the option out");

  if (is_dry_run) return resumes || choose_free_numbers(target, ids);

  /* A resumed import has its numbers, but the cluster may have been restored from an earlier backup since. */
  const uint64_t after = resumes ? ids->next_number + ids->missing_n - 1 : ids->greatest_given;
  struct bytes path = {0}, headers = {0};
  char key[RETRY_KEY_BYTES];
  retry_make_key(key);
  bytes_printf(&path, "/v1/collections/%s/ids/next?count=%" PRIu64 "&after=%" PRIu64, target->collection,
               resumes ? 0 : ids->missing_n, after);
  bytes_printf(&headers, "Idempotency-Key: %s\r\n", key);
  const struct http_client_call call = {.method = "POST",
                                        .url = bytes_text(&path),
                                        .headers = bytes_text(&headers),
                                        .timeout_ms = RETRY_ATTEMPT_MS};
  const bool is_reserved = import_request(target, call);
  bytes_close(&path);
  bytes_close(&headers);
  if (!is_reserved || resumes) return is_reserved;

  ids->next_number = serial_number(field_of(reply_json(&client->reply), "first"));
  return ids->next_number != 0 ||
         client_fail(client, "%s has reserved no ids. Check that --node names a Coracle node",
                     client->current);
}
