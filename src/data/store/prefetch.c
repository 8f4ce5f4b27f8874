#include "store/prefetch.h"

#include "store/internal.h"

void store_prefetch_documents(const struct store *store, struct store_record *const records[], size_t n) {
  enum { LINE_BYTES = 64, BODY_BYTES_MAX = 1024 }; /* the processor follows a longer body by itself */
  n = smaller_of(n, PREFETCHED_MAX);
  for (size_t i = 0; i < n; i++) __builtin_prefetch(records[i]);

  for (size_t i = 0; i < n; i++) {
    const struct store_record *record = records[i];
    const struct slice body = store_record_body(record);
    table_prefetch(&store->table,
                   table_hash(&store->table, store_record_collection(record), store_record_id(record)));
    for (size_t at = 0; at < body.n && at < BODY_BYTES_MAX; at += LINE_BYTES)
      __builtin_prefetch(body.at + at);
  }
}
