/* Writes to the cluster: the tables, their counters and unique indexes, then the rows, the other indexes, and
 * the references. With the references last, neither cycles nor the order of rows matter. */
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

/* Returns false at the end of the table, and after an error. */
static bool read_batch(struct destination *d, struct row_reader *reader, struct import_batch *batch) {
  batch->n = batch->text.n = 0;
  while (!import_batch_is_full(batch) && row_reader_next(reader)) {
    if (!destination_lacks(d, reader->table, slice_of_bytes(&reader->document))) continue;
    struct import_item *item = import_batch_add(batch);
    item->id = import_batch_keep(batch, slice_of_bytes(&reader->id));
    item->text = import_batch_keep(batch, slice_of_bytes(&reader->document));
  }
  return batch->n > 0 && database_is_ok(reader->db);
}

/* All rows were checked, so a refusal means that another client has interfered. It ends the import. */
static bool store_batch(struct destination *d, struct import_target *target, struct import_batch *batch) {
  bool is_stored = import_store(target, batch);
  for (size_t i = 0; i < batch->n; i++) {
    const struct import_item *item = &batch->items[i];
    d->created_n += item->outcome == IMPORT_CREATED;
    d->unchanged_n += item->outcome == IMPORT_UNCHANGED;
    if (item->outcome != IMPORT_REFUSED || !is_stored) continue;
    const struct slice id = import_slice(batch, item->id), why = import_slice(batch, item->why);
    is_stored = client_fail(d->client, "row %.*s of %s was refused: %.*s", (int)id.n, id.at,
                            target->collection, (int)why.n, why.at);
    reword_error(d->client, "Pass --existing=replace or --existing=merge to change", "Delete");
  }
  return is_stored;
}

static bool store_rows(struct destination *d, struct import_target *target) {
  struct import_batch batch = {0};
  bool is_stored = true;
  target->progress.next_ms = clock_now_ms() + PROGRESS_AFTER_MS;
  FOR_EACH_TABLE (table, d->catalog) {
    if (!is_stored || table->stored_n == table->rows_n) continue;
    target->collection = table->collection;
    struct row_reader reader = row_reader_open(d->catalog->db, table);
    while (is_stored && read_batch(d, &reader, &batch)) is_stored = store_batch(d, target, &batch);
    row_reader_close(&reader);
  }
  progress_end(&target->progress);
  import_batch_close(&batch);
  return is_stored && database_is_ok(d->catalog->db);
}

bool destination_transfer(struct destination *d) {
  struct import_target target = {.client = d->client,
                                 .collection = d->catalog->tables.at[0].collection,
                                 .existing = IMPORT_FAIL,
                                 .done = d->unchanged_n};
  memcpy(target.seed, d->catalog->seed, sizeof target.seed);
  FOR_EACH_TABLE (table, d->catalog) target.total += table->rows_n;
  const bool is_prepared = import_find_cluster(&target) && declare(d, &target, PHASE_FREE_REFERENCES) &&
                           declare(d, &target, PHASE_STRICT) && raise_counters(d, &target) &&
                           declare(d, &target, PHASE_UNIQUE);
  const bool is_done = is_prepared && store_rows(d, &target) && declare(d, &target, PHASE_DECLARE) &&
                       declare(d, &target, PHASE_REFERENCES);
  import_target_close(&target);
  return is_done;
}
