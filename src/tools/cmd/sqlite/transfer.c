/* Writes to the cluster: the tables, their counters and unique indexes, then the rows, the other indexes, and
 * the references. With the references last, neither cycles nor the order of rows matter. */
#include "client/reply.h"
#include "cmd/sqlite/destination.h"
#include "cmd/sqlite/rows.h"
#include "loader/loader.h"
#include "terminal/clock.h"

#include <inttypes.h>

enum { PROGRESS_AFTER_MS = 300, NODE_PATIENCE_MS = 2000, NODES_TRIED_MAX = 10 };

/* Waits until target->client has reached a node that knows a leader. */
static bool await_leader(struct import_target *target) {
  return import_request(target, (struct http_client_call){
                                    .method = "GET", .url = "/v1/schemas", .timeout_ms = RETRY_ATTEMPT_MS});
}

/* Declarations get a client for one node at a time. Their retries would trust all members' addresses, but
 * only the importer checks that an address leads to the same cluster. */
static bool declare(struct destination *d, struct import_target *target, enum phase phase) {
  const struct document_options requests = {.timeout_ms = NODE_PATIENCE_MS};
  enum outcome outcome = OUTCOME_UNAVAILABLE;
  for (int tries = 0; outcome == OUTCOME_UNAVAILABLE && tries < NODES_TRIED_MAX; tries++) {
    if (import_is_interrupted() || !await_leader(target)) return false;
    struct client_options options = *d->client->options;
    options.node = d->client->current;
    struct client client;
    client_open(&client, d->client->command, &options);
    client.change = d->client->change;
    outcome = plan_run_phase(&client, &requests, &d->plan, phase);
    d->client->change = client.change;
    if (outcome != OUTCOME_DONE) client_fail(d->client, "%s", client.error);
    client_close(&client);
  }
  return outcome == OUTCOME_DONE;
}

/* This comes before the rows, so that no other client is given one of their ids meanwhile. */
static bool raise_counters(struct destination *d, struct import_target *target) {
  struct bytes path = {0};
  bool is_raised = true;
  FOR_EACH_TABLE (table, d->catalog) {
    if (!is_raised || table->counter == 0) continue;
    path.n = 0;
    bytes_printf(&path, "/v1/collections/%s/ids/next?count=0&after=%" PRIu64, table->collection,
                 table->counter);
    is_raised = import_request(target, (struct http_client_call){.method = "POST",
                                                                 .url = bytes_text(&path),
                                                                 .timeout_ms = RETRY_ATTEMPT_MS});
  }
  bytes_close(&path);
  return is_raised;
}

/* The rows of one table that the cluster lacks. */
struct missing_rows {
  const struct destination *destination;
  const struct sql_table *table;
  struct row_reader reader;
};

static void rewind_rows(void *context) {
  struct missing_rows *rows = context;
  row_reader_close(&rows->reader);
  rows->reader = row_reader_open(rows->destination->catalog->db, rows->table);
}

static enum import_next next_row(void *context, struct bytes *out) {
  struct missing_rows *rows = context;
  struct bytes *document = &rows->reader.document;
  while (row_reader_next(&rows->reader)) {
    if (!destination_lacks(rows->destination, rows->table, slice_of_bytes(document))) continue;
    bytes_append_slice(out, slice_of_bytes(document));
    return IMPORT_NEXT_LINE;
  }
  return database_is_ok(rows->reader.db) ? IMPORT_NEXT_END : IMPORT_NEXT_FAILED;
}

/* All rows were checked, so a refusal means that another client has interfered. It ends the import. */
static bool store_table(struct destination *d, struct import_target *target, const struct sql_table *table) {
  struct missing_rows rows = {.destination = d, .table = table};
  struct import_result result = {0};
  struct bytes path = {0};
  target->collection = table->collection;
  bytes_printf(&path, "/v1/collections/%s?file=json", table->collection);
  bool is_stored =
      import_upload(target, bytes_text(&path), &(struct import_lines){&rows, rewind_rows, next_row}, &result);

  const struct slice summary = json_or_null(slice_of_bytes(&result.summary));
  d->created_n += number_of(summary, "created");
  d->unchanged_n += number_of(summary, "unchanged");
  if (d->client->change.revision == 0) d->client->change.revision = number_of(summary, "revision");
  if (is_stored && result.rejections.n > 0) {
    is_stored = client_fail(d->client, "row %s of %s was refused: %s", bytes_text(&result.first_rejected_id),
                            table->collection, import_reason_of(&result, &result.rejections.at[0]));
    reword_error(d->client, "Pass --existing=replace or --existing=merge to change", "Delete");
  }
  row_reader_close(&rows.reader);
  import_result_close(&result);
  bytes_close(&path);
  return is_stored;
}

static bool store_rows(struct destination *d, struct import_target *target) {
  bool is_stored = true;
  target->progress.next_ms = clock_now_ms() + PROGRESS_AFTER_MS;
  FOR_EACH_TABLE (table, d->catalog)
    if (is_stored && table->stored_n != table->rows_n) is_stored = store_table(d, target, table);
  progress_end(&target->progress);
  return is_stored;
}

bool destination_transfer(struct destination *d) {
  struct import_target target = {
      .client = d->client, .collection = d->catalog->tables.at[0].collection, .done = d->unchanged_n};
  memcpy(target.seed, d->catalog->seed, sizeof target.seed);
  FOR_EACH_TABLE (table, d->catalog) target.total += table->rows_n;
  const bool is_prepared = import_find_cluster(&target) && declare(d, &target, PHASE_FREE_REFERENCES) &&
                           declare(d, &target, PHASE_STRICT) && raise_counters(d, &target) &&
                           declare(d, &target, PHASE_UNIQUE);
  return is_prepared && store_rows(d, &target) && declare(d, &target, PHASE_DECLARE) &&
         declare(d, &target, PHASE_REFERENCES);
}
