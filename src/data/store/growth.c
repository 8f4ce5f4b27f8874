#include "store/growth.h"

#include "store/index_build.h"

static uint64_t index_growth_bytes(const struct declared_index *index, const struct store_record *old,
                                   const struct store_record *record) {
  if (index->lacks_memory) return 0;
  struct json_paths paths;
  paths.n = 0;
  const struct field_span fields = declaration_add_fields(index->declaration, declared_trees(index), &paths);
  if (fields.n == 0) return saturating_sub(word_index_estimate_bytes(record), word_index_estimate_bytes(old));

  struct field_values before, after;
  field_values_find(&before, &paths, old);
  field_values_find(&after, &paths, record);
  if (field_values_are_same(&before, &after, fields)) return 0;
  return field_entries_growth_bytes(&index->contents.entries, fields, &before, &after);
}

static uint64_t logged_bytes(const struct store_record *record) {
  const struct command put = {.type = COMMAND_PUT,
                              .condition = COMMAND_IF_BASE,
                              .collection = store_record_collection(record),
                              .id = store_record_id(record),
                              .body = store_record_body(record)};
  return command_size(&(struct command){.type = COMMAND_BATCH, .operations = &put, .operations_n = 1}) -
         command_size(&(struct command){.type = COMMAND_BATCH});
}

size_t store_growth_add(struct store_growth *growth, const struct store *store,
                        const struct store_record *old, struct slice body, bool *may_touch_indexes) {
  const struct slice collection = store_record_collection(old);
  struct store_record *record = store_record_with_body(old, body);
  size_t units = body.n;
  growth->data_bytes += saturating_sub(body.n, old->body_bytes);
  growth->log_bytes += logged_bytes(record);
  growth->memory_bytes += saturating_sub(record_memory_bytes(record), record_memory_bytes(old)) +
                          searches_growth_bytes(store, old, record);

  *may_touch_indexes = store_count_touched_indexes(store, old, body) > 0;
  if (*may_touch_indexes) {
    struct store_index index;
    growth->memory_bytes += unique_indexes_growth_bytes(store, record);
    for (size_t i = 0; store_collection_index_at(store, collection, i, &index); i++) {
      growth->memory_bytes +=
          index_growth_bytes(declared_indexes_find(&store->indexes, collection, index.member), old, record);
      units += old->body_bytes + body.n;
    }
  }
  store_record_unref(record);
  return units;
}

uint64_t store_rebuildable_bytes(const struct store *store) {
  struct search_status search;
  uint64_t bytes = 0;
  for (size_t i = 0; i < store->indexes.n; i++) bytes += declared_index_bytes(store, &store->indexes.all[i]);
  for (size_t i = 0; store_search_at(store, i, &search); i++) bytes += search.memory_bytes;
  return bytes;
}
