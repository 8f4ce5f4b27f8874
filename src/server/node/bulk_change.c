/* Recognises drops and bulk changes by the origin and size of their log entries. */
#include "node/bulk_change.h"

#include "node/internal.h"

enum {
  BULK_BYTES = 128 * 1024, /* a batch of large documents is full with fewer than BULK_DOCUMENTS_MIN */
  CLOCK_LAG_MS = 30000,    /* a follower's cluster clock may be so far behind the leader's */
};

/* A store that lags may lack the document. The write then counts, which only keeps more of the history. */
static bool may_destroy(const struct node *node, enum origin_kind kind, const struct command *write) {
  const struct store *store = replica_store(node->replica);
  if (write->condition == COMMAND_CREATE || write->condition == COMMAND_IF_ABSENT) return false;
  if (write->type == COMMAND_PUT || kind != ORIGIN_NONE) return true;
  /* Without an origin, a batch of expired documents looks like a deletion by filter. */
  const struct store_record *record = store_get(store, write->collection, write->id);
  return record == NULL || !record->expires ||
         store_record_expires_ms(record) >
             replica_clock_ms(node->replica, node->outbox.now_ms) + CLOCK_LAG_MS;
}

bool node_is_bulk_change(const struct node *node, const struct coracle_raft_entry *entry) {
  struct command command, write;
  struct command_once once;
  bool has_once;
  /* Most entries write one document, and need not be decoded. */
  if (entry->type != CORACLE_RAFT_COMMAND || entry->bytes == 0 || entry->data[0] == COMMAND_PUT) return false;
  const enum origin_kind kind = command_origin_kind(entry->data, entry->bytes);
  if (kind == ORIGIN_WRITE || kind == ORIGIN_CLAIM || kind == ORIGIN_EXPIRY) return false;
  if (command_decode(entry->data, entry->bytes, &command, &once, &has_once) != 0) return false;
  if (command.type == COMMAND_DROP) return true;
  if (command.type != COMMAND_BATCH && command.type != COMMAND_TRANSACTION) return false;
  /* A transaction of one write is an ordinary patch, whatever its size. */
  const bool is_full =
      entry->bytes >= BULK_BYTES && (command.type == COMMAND_BATCH || command.operations_n > 1);
  const size_t enough = is_full || kind == ORIGIN_BATCH ? 1 : BULK_DOCUMENTS_MIN;
  size_t n = 0;
  if (command.operations_n < enough) return false;
  for (struct slice rest = command.encoded_operations; command_next(&rest, &write);) {
    if (may_destroy(node, kind, &write)) n++;
    if (n == enough) return true;
  }
  return false;
}

uint32_t node_command_tag(const uint8_t *command, size_t bytes, uint64_t index) {
  return command_tag(command, bytes, index);
}
