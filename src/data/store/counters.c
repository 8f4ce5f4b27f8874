#include "store/counters.h"

#include "store/internal.h"

enum { DIGITS_MAX = 16 }; /* of COUNTER_MAX */

uint64_t serial_number(struct slice id) {
  uint64_t number;
  if (id.n == 0 || id.n > DIGITS_MAX || id.at[0] == '0') return 0;
  return slice_to_u64(id, &number) && number <= COUNTER_MAX ? number : 0;
}

bool store_has_counter(const struct store *store, struct slice collection) {
  return store_counter_record(store, collection) != NULL;
}

uint64_t store_counter(const struct store *store, struct slice collection) {
  const struct store_record *counter = store_counter_record(store, collection);
  return counter != NULL ? serial_number(store_record_body(counter)) : 0;
}

static void write_if_greater(struct store *store, struct slice collection, struct slice digits,
                             uint64_t revision, bool creates) {
  const struct store_record *old = store_counter_record(store, collection);
  if (old == NULL && !creates) return;
  if (old != NULL && serial_number(digits) <= serial_number(store_record_body(old))) return;
  store_put_hidden(store, slice_of(COUNTERS_COLLECTION), collection, digits, revision);
}

void counters_raise(struct store *store, struct slice collection, uint64_t value, uint64_t revision) {
  struct bytes digits = {0};
  bytes_append_u64(&digits, value);
  write_if_greater(store, collection, slice_of_bytes(&digits), revision, true);
  bytes_close(&digits);
}

static void follow_write(struct store *store, enum store_outcome outcome, const struct store_record *record) {
  if (outcome == STORE_CREATED && record != NULL && serial_number(store_record_id(record)) != 0)
    write_if_greater(store, store_record_collection(record), store_record_id(record), record->revision,
                     false);
}

void counters_follow_result(struct store *store, const struct store_result *result) {
  if (!store->has_counters) return;
  follow_write(store, result->outcome, result->record);
  if (result->outcome != STORE_DONE) return;
  /* Ids usually ascend, so in this order a batch writes its counter once. */
  for (size_t i = result->operations_n; i-- > 0;)
    follow_write(store, result->operations[i].outcome, result->operations[i].record);
}
