/* Estimates the memory that a command will add to the tables of unique indexes. */
#include "store/unique_index.h"

enum { JOURNAL_BYTES_PER_CLAIM = 4 * sizeof(struct journal_entry) }; /* two, in a buffer that doubles */

static uint64_t memory_for_claim(size_t values) {
  return values > 0 ? memory_for_values(values) : 0;
}

/* Each document costs a step one unit of work, and each of its values another. The last may go beyond. */
static uint64_t growth_of_step(const struct store *store, const struct command *step) {
  const struct unique_index *u = find_index(store, step->collection, step->id, true);
  const uint64_t documents = u != NULL ? u->unchecked : store_count(store, step->collection);
  if (step->work == 0) return 0;
  return smaller_of(documents * memory_for_values(UNIQUE_VALUES_MAX),
                    (step->work + UNIQUE_VALUES_MAX) * memory_for_values(1) / 2);
}

static size_t count_different_values(const struct store *store, const struct unique_index *u,
                                     struct slice body) {
  struct unique_values values;
  size_t n = 0;
  if (unique_values_find(&values, u->declaration, u->kind, store->table.hash_key, body) != STORE_DONE)
    return 0;
  for (size_t i = 0; i < values.n; i++) {
    size_t first = 0;
    while (memcmp(&values.all[first], &values.all[i], sizeof *values.all) != 0) first++;
    if (first == i) n++;
  }
  return n;
}

static uint64_t growth_of_put(const struct store *store, const struct unique_index *u,
                              const struct command *put) {
  const uint8_t *key = store->table.hash_key;
  const uint64_t hash = table_hash(&store->table, put->collection, put->id);
  const struct store_record *old = store_find(store, hash, put->collection, put->id);
  const struct claim *claim = old != NULL ? table_search(u->table, hash, claim_is_of_document, old) : NULL;
  size_t old_n = claim != NULL ? claim->n : 0, n = unique_values_count(u->declaration, key, put->body);
  /* A staged transaction may have released the claim already. */
  if (claim == NULL && old != NULL && store->staged != NULL && !is_unchecked(u, old))
    old_n = unique_values_count(u->declaration, key, store_record_body(old));
  /* A document that repeats its values must not seem to grow with each replacement. */
  if (n > old_n && claim != NULL && claim->n < claim->capacity)
    n = count_different_values(store, u, put->body);
  return n > old_n ? memory_for_claim(n) - memory_for_claim(old_n) + JOURNAL_BYTES_PER_CLAIM : 0;
}

static uint64_t growth_of_write(const struct store *store, const struct command *write,
                                enum unique_estimate estimate) {
  const struct unique_indexes *m = &store->unique;
  const uint64_t claim_bytes_max = memory_for_values(UNIQUE_VALUES_MAX) + JOURNAL_BYTES_PER_CLAIM;
  uint64_t bytes = 0;
  if (write->type != COMMAND_PUT) return 0;
  if (estimate == UNIQUE_BOUND_FOR_ANY_INDEXES) bytes = STORE_INDEXES_OF_ONE_MAX * claim_bytes_max;
  for (size_t i = first_position(m, write->collection); is_on_collection(m, i, write->collection); i++)
    bytes += estimate == UNIQUE_COUNTED ? growth_of_put(store, &m->all[i], write) : claim_bytes_max;
  return bytes;
}

uint64_t unique_indexes_growth_bytes(const struct store *store, const struct store_record *record) {
  const struct unique_indexes *m = &store->unique;
  const struct command put = {.type = COMMAND_PUT,
                              .collection = store_record_collection(record),
                              .id = store_record_id(record),
                              .body = store_record_body(record)};
  uint64_t bytes = 0;
  for (size_t i = first_position(m, put.collection); is_on_collection(m, i, put.collection); i++)
    bytes += saturating_sub(growth_of_put(store, &m->all[i], &put), JOURNAL_BYTES_PER_CLAIM);
  return bytes;
}

uint64_t store_unique_growth_bytes(const struct store *store, const struct command *command,
                                   enum unique_estimate estimate) {
  if (command->type == COMMAND_CHECK_UNIQUE || command->type == COMMAND_DECLARE_UNIQUE)
    return growth_of_step(store, command);
  uint64_t bytes = growth_of_write(store, command, estimate);
  for (size_t i = 0; command->operations != NULL && i < command->operations_n; i++)
    bytes += growth_of_write(store, &command->operations[i], estimate);
  struct command write;
  for (struct slice left = command->encoded_operations; command_next(&left, &write);)
    bytes += growth_of_write(store, &write, estimate);
  return bytes;
}
