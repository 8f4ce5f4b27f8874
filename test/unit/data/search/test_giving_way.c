/* Goal: indexes and searches keep within the account, give way in their order, and come back without
 * flapping. Method: a store whose account is set from a limit, less the sizes that it reports. */
#include "base/random.h"
#include "search_case.h"
#include "store/internal.h"

#define DECLARATION "{\"fields\":{\"t\":1}}"
enum { KIB = 1024, MIB = 1024 * KIB, STEP_OPERATIONS = 256, NAME_BYTES = 24, SEARCHES = 24 };

/* Search 0 is that of the collection "c". */
static const char *collection_name(size_t number, char name[NAME_BYTES]) {
  snprintf(name, NAME_BYTES, number > 0 ? "c%zu" : "c", number);
  return name;
}

static struct search_status search_at(const struct store *store, size_t number) {
  char name[NAME_BYTES];
  return store_search_status(store, slice_of(collection_name(number, name)));
}

static void declare_search_at(struct store *store, size_t number) {
  char name[NAME_BYTES];
  write_command(store, (struct command){.type = COMMAND_DECLARE_SEARCH,
                                        .collection = slice_of(collection_name(number, name)),
                                        .body = slice_of(DECLARATION)});
}

static void declare_index(struct store *store, const char *name) {
  write_command(store, (struct command){
                           .type = COMMAND_DECLARE_INDEX, .collection = slice_of("c"), .id = slice_of(name)});
}

static struct store_index index_of(const struct store *store, const char *name) {
  struct store_index index;
  assert_true(store_find_index(store, slice_of("c"), slice_of(name), &index));
  return index;
}

/* Writes a document with a unique text `n`, so many words in `t`, and so many elements in `a`. */
static void write_random(struct store *store, size_t collection, size_t words, size_t elements) {
  struct random random = {store_revision(store)};
  struct bytes body = {0};
  char name[NAME_BYTES], id[NAME_BYTES];
  snprintf(id, sizeof id, "%zu", (size_t)store_revision(store));
  bytes_printf(&body, "{\"same\":\"a text that all documents have\",\"n\":\"%s\",\"t\":\"", id);
  for (size_t i = 0; i < words; i++) bytes_printf(&body, " w%d", (int)random_below(&random, 20000));
  bytes_append_string(&body, "\",\"a\":[0");
  for (size_t i = 0; i < elements; i++) bytes_printf(&body, ",%d", (int)random_below(&random, 20000));
  bytes_append_string(&body, "]}");
  write_command(store, put_command(collection_name(collection, name), id, bytes_text(&body)));
  bytes_close(&body);
}

static uint64_t used_bytes(const struct store *store) {
  struct store_index index;
  uint64_t bytes = 0;
  for (size_t i = 0; store_index_at(store, i, &index); i++) bytes += index.memory_bytes;
  for (size_t i = 0; i < SEARCHES; i++) bytes += search_at(store, i).memory_bytes;
  return bytes;
}

static bool has_work(const struct store *store) {
  return !store_index_work_is_done(store) || store_has_search_work(store);
}

static size_t step(struct store *store) {
  return store_build_indexes_step(store, STEP_OPERATIONS) + store_search_step(store, STEP_OPERATIONS);
}

static void finish(struct store *store) {
  while (has_work(store)) step(store);
}

/* Runs until so many measurements in a row have found nothing to do. Returns the work. */
static size_t run_within(struct store *store, uint64_t limit_bytes, size_t idle_measurements) {
  size_t work = 0;
  for (size_t idle = 0; idle < idle_measurements; idle++) {
    const uint64_t left_bytes = limit_bytes - smaller_of(limit_bytes, used_bytes(store));
    store_set_account(store, memory_account_of(left_bytes, left_bytes + MIB, UINT64_MAX));
    for (int i = 0; i < 8 && has_work(store); i++, idle = 0) work += step(store);
  }
  return work;
}

static struct store *store_with_everything(void) {
  struct store *store = store_new(test_hash_key);
  for (size_t i = 0; i < 1000; i++) write_random(store, 0, 20, i % 10 == 0 ? 400 : 1);
  declare_index(store, "a");
  declare_index(store, "n");
  declare_search_at(store, 0);
  finish(store);
  return store;
}

TEST(long_arrays_go_first_then_indexes_and_then_searches) {
  struct store *store = store_with_everything();
  const uint64_t full_bytes = index_of(store, "a").memory_bytes;
  assert_true(store_give_way(store));
  assert_true(store_give_way(store)); /* only frees a part of the arrays' entries */
  finish(store);
  assert_true(index_of(store, "a").skips_long_arrays && index_of(store, "n").is_ready);
  assert_true(index_of(store, "a").memory_bytes < full_bytes / 4);

  store_set_account(store, memory_account_of(0, 0, 0));
  while (index_of(store, "a").is_ready || index_of(store, "n").is_ready) assert_true(store_give_way(store));
  assert_int_equal(status_of(store).state, SEARCH_READY);
  while (store_give_way(store)) continue;
  assert_int_equal(status_of(store).state, SEARCH_LACKS_MEMORY);
  assert_int_equal(used_bytes(store), 0);

  run_within(store, UINT32_MAX, 3);
  assert_int_equal(status_of(store).state, SEARCH_READY);
  assert_true(index_of(store, "a").is_ready && !index_of(store, "a").skips_long_arrays);
  assert_true(index_of(store, "a").memory_bytes >= full_bytes);
  store_free(store);
}

TEST(growth_between_two_measurements_stays_within_the_account) {
  struct store *store = store_with_everything();
  const uint64_t limit_bytes = used_bytes(store) + 100 * (uint64_t)KIB;
  store_set_account(store, memory_account_of(0, 100 * (uint64_t)KIB, UINT64_MAX));
  while (status_of(store).state == SEARCH_READY) {
    write_random(store, 0, 400, 100);
    finish(store);
    assert_true(used_bytes(store) < limit_bytes + MIB + MIB / 8);
  }
  assert_true(index_of(store, "a").lacks_memory && index_of(store, "n").lacks_memory);
  store_free(store);
}

TEST(a_build_of_long_arrays_falls_back_and_returns_when_there_is_room) {
  struct store *store = store_new(test_hash_key);
  for (size_t i = 0; i < 1000; i++) write_random(store, 0, 0, i % 10 == 5 ? 800 : 1);
  declare_index(store, "a");
  run_within(store, 200 * (uint64_t)KIB, 3);
  assert_true(index_of(store, "a").skips_long_arrays);
  assert_int_equal(run_within(store, 200 * (uint64_t)KIB, 5000), 0);
  run_within(store, 4 * (uint64_t)MIB, 3);
  assert_true(index_of(store, "a").is_ready && !index_of(store, "a").skips_long_arrays);
  store_free(store);
}

/* Lets two indexes fall back, and offers so many eighths of their full size for rebuilding. Returns how many
 * are whole when the store no longer restores any. */
static int count_rebuilt(uint64_t eighths) {
  struct store *store = store_new(test_hash_key);
  for (size_t i = 0; i < 100; i++) write_random(store, 0, 0, 400);
  declare_index(store, "a");
  declare_index(store, "a,n");
  finish(store);
  const uint64_t limit_bytes = used_bytes(store) / 8 * eighths;
  while (!index_of(store, "a").skips_long_arrays || !index_of(store, "a,n").skips_long_arrays)
    assert_true(store_give_way(store));
  while (store_is_restoring_indexes(store)) {
    finish(store);
    const uint64_t left_bytes = limit_bytes - smaller_of(limit_bytes, used_bytes(store));
    store_set_account(store,
                      (struct memory_account){{left_bytes, UINT64_MAX, UINT64_MAX}, .is_rebuilding = true});
  }
  const int n = !index_of(store, "a").skips_long_arrays + !index_of(store, "a,n").skips_long_arrays;
  store_free(store);
  return n;
}

TEST(after_a_restart_long_arrays_return_without_a_margin_if_all_fit) {
  assert_int_equal(count_rebuilt(10), 2);
  assert_int_equal(count_rebuilt(7), 0);
}

TEST(an_index_is_built_although_its_estimate_is_too_high) {
  enum { DOCUMENTS = 2000, LIMIT_BYTES = 25 * DOCUMENTS };
  struct store *store = store_new(test_hash_key);
  uint64_t estimate;
  for (size_t i = 0; i < DOCUMENTS; i++) write_random(store, 0, 0, 0);
  store_index_fits_in_memory(store, slice_of("c"), slice_of("same"), &estimate);
  assert_true(estimate > LIMIT_BYTES);
  declare_index(store, "same");
  run_within(store, LIMIT_BYTES, 3);
  assert_true(index_of(store, "same").is_ready);
  store_free(store);
}

static struct store *store_with_many_searches(void) {
  struct store *store = store_new(test_hash_key);
  for (size_t i = 0; i < 40 * (size_t)SEARCHES; i++) write_random(store, i % SEARCHES, 100, 0);
  for (size_t i = 0; i < SEARCHES; i++) declare_search_at(store, i);
  return store;
}

TEST(builds_begin_only_as_far_as_they_fit_together) {
  struct store *ample = store_with_many_searches(), *tight = store_with_many_searches();
  const size_t work = run_within(ample, UINT32_MAX, 3);
  assert_in_range(run_within(tight, used_bytes(ample) + MIB / 2, 3), 1, work * 5 / 4);
  assert_int_equal(store_count_searches_in_state(tight, SEARCH_READY), SEARCHES);
  store_free(ample);
  store_free(tight);
}

TEST(the_buffers_of_all_searches_share_one_allowance) {
  struct store *store = store_with_many_searches();
  finish(store);
  store_set_account(store, memory_account_of(0, 3 * (uint64_t)MIB, UINT64_MAX));
  for (size_t i = 0; i < 60 * (size_t)SEARCHES; i++) write_random(store, i % SEARCHES, 100, 0);
  finish(store);
  assert_int_equal(store_count_searches_in_state(store, SEARCH_READY), SEARCHES);
  store_free(store);
}

TEST(a_search_that_does_not_fit_is_tried_ever_more_seldom) {
  struct store *store = store_new(test_hash_key);
  size_t attempts = 0;
  for (size_t i = 0; i < 400; i++) write_random(store, 0, 100, 0);
  declare_search_at(store, 0);
  for (size_t i = 0; i < 4000; i++) {
    store_set_account(store, memory_account_of(100 * (uint64_t)KIB, MIB, UINT64_MAX));
    attempts += has_work(store);
    finish(store);
    assert_int_equal(status_of(store).state, SEARCH_LACKS_MEMORY);
  }
  assert_in_range(attempts, 2, 8);
  store_free(store);
}

TEST(a_search_takes_the_memory_of_indexes_but_only_once) {
  struct store *store = store_new(test_hash_key);
  for (size_t i = 0; i < 500; i++) write_random(store, 0, 20, 400);
  declare_index(store, "a");
  declare_index(store, "a,same");
  finish(store);
  declare_search_at(store, 0);
  /* Something else takes all memory that is freed, so the search never fits. */
  for (size_t i = 0; i < 300; i++) {
    store_set_account(store, memory_account_of(100 * (uint64_t)KIB, MIB, UINT64_MAX));
    finish(store);
  }
  assert_int_equal(status_of(store).state, SEARCH_LACKS_MEMORY);
  assert_true(index_of(store, "a").is_ready && index_of(store, "a,same").is_ready);
  assert_int_equal(index_of(store, "a").skips_long_arrays + index_of(store, "a,same").skips_long_arrays, 1);
  run_within(store, used_bytes(store) + MIB, 3);
  assert_int_equal(status_of(store).state, SEARCH_READY);
  store_free(store);
}

TEST(a_writer_waits_only_for_the_indexing_that_it_causes) {
  struct store *store = store_with_search(DECLARATION);
  for (size_t i = 0; i < 3000; i++) write_random(store, 0, 100, 0);
  assert_false(store_writes_must_wait(store));
  store_set_account(store, memory_account_of(0, 4 * (uint64_t)MIB, UINT64_MAX));
  for (size_t i = 0; i < 50; i++) write_random(store, 0, 100, 0);
  assert_true(store_writes_must_wait(store));
  while (store_writes_must_wait(store)) store_search_step(store, 1);
  assert_in_range(status_of(store).documents, 45, 55);
  store_free(store);
}

static void offer(struct store *store, uint64_t build_bytes) {
  store_set_account(store, memory_account_of(build_bytes, UINT32_MAX, UINT64_MAX));
}

/* Evicts the next contents, and frees them. Nothing can be built afterwards. */
static void evict(struct store *store) {
  assert_true(store_give_way(store));
  offer(store, 0);
  finish(store);
  offer(store, 0);
}

TEST(all_builds_go_at_once_and_then_the_largest_of_each_kind) {
  struct store *store = store_new(test_hash_key);
  for (size_t i = 0; i < 3000; i++) write_random(store, i % 4, i % 4 == 1 ? 20 : 2, 8);
  for (size_t i = 0; i < 3; i++) declare_search_at(store, i);
  declare_index(store, "A");
  declare_index(store, "a");
  declare_index(store, "n");
  finish(store);
  declare_search_at(store, 3);
  declare_index(store, "t");
  while (index_of(store, "t").memory_bytes == 0) store_build_indexes_step(store, 8);
  while (search_at(store, 3).memory_bytes == 0) store_search_step(store, 8);
  assert_true(store_give_way(store));
  assert_int_equal(index_of(store, "t").memory_bytes + search_at(store, 3).memory_bytes, 0);
  offer(store, 0);
  finish(store);
  assert_true(index_of(store, "a").is_ready);
  evict(store);
  assert_true(index_of(store, "A").is_ready && !index_of(store, "a").is_ready &&
              index_of(store, "n").is_ready);
  for (int i = 0; i < 3; i++) evict(store);
  for (size_t i = 0; i < 3; i++) assert_int_equal(search_at(store, i).state == SEARCH_READY, i != 1);
  store_free(store);
}

/* Returns the number of measurements after which an evicted index is built with a quarter more than it had.
 */
static size_t measurements_until_retry(struct store *store) {
  const uint64_t bytes = index_of(store, "t").memory_bytes;
  size_t n = 2;
  for (evict(store); index_of(store, "t").lacks_memory && n < 5000; n++) offer(store, bytes + bytes / 4);
  run_within(store, UINT32_MAX, 1);
  return n;
}

TEST(the_wait_doubles_with_each_failure_until_an_index_has_lasted) {
  struct store *store = store_new(test_hash_key);
  for (size_t i = 0; i < 600; i++) write_random(store, 0, 20, 0);
  declare_index(store, "t");
  finish(store);
  for (size_t n = 64; n <= 4096; n *= 2)
    assert_int_equal(measurements_until_retry(store), smaller_of(n, 2048));
  run_within(store, UINT32_MAX, 2049);
  assert_int_equal(measurements_until_retry(store), 64);
  store_free(store);
}

TEST(writes_wait_while_an_overdraft_is_being_freed) {
  struct store *store = store_with_everything();
  write_command(store, (struct command){.type = COMMAND_REMOVE_SEARCH, .collection = slice_of("c")});
  declare_index(store, "t");
  finish(store);
  store_set_account(store, memory_account_of(1, 0, UINT64_MAX));
  size_t n = 0;
  for (; !store_writes_must_wait(store) && n < 10000; n++) write_random(store, 0, 20, 0);
  assert_in_range(n, 1000, 9999);
  assert_true(index_of(store, "a").skips_long_arrays && index_of(store, "t").is_ready);
  finish(store);
  assert_false(store_writes_must_wait(store));
  store_free(store);
}

TEST(a_search_may_overdraw_a_little_after_each_measurement_with_free_memory) {
  struct store *store = store_with_search(DECLARATION);
  while (used_bytes(store) < 3 * (uint64_t)MIB / 2) {
    store_set_account(store, memory_account_of(0, 1, UINT64_MAX));
    for (int i = 0; i < 10; i++) write_random(store, 0, 400, 0);
    finish(store);
    assert_int_equal(status_of(store).state, SEARCH_READY);
  }
  while (status_of(store).state == SEARCH_READY) {
    store_set_account(store, memory_account_of(0, 0, UINT64_MAX));
    write_random(store, 0, 400, 0);
    finish(store);
    assert_true(used_bytes(store) < 3 * (uint64_t)MIB);
  }
  store_free(store);
}

TEST(a_build_of_an_index_waits_only_for_searches_that_are_not_ready) {
  struct store *store = store_new(test_hash_key);
  for (size_t i = 0; i < 300; i++) write_random(store, 0, 20, 0);
  declare_search_at(store, 0);
  declare_index(store, "n");
  for (int is_ready = 0; is_ready < 2; is_ready++) {
    offer(store, 100 * (uint64_t)KIB);
    for (int i = 0; i < 100; i++) store_build_indexes_step(store, STEP_OPERATIONS);
    assert_int_equal(index_of(store, "n").is_ready, is_ready);
    offer(store, UINT32_MAX);
    while (store_has_search_work(store)) store_search_step(store, STEP_OPERATIONS);
  }
  store_free(store);
}

TEST(freed_memory_does_not_count_again_after_a_measurement) {
  struct store *store = store_new(test_hash_key);
  for (size_t i = 0; i < 600; i++) write_random(store, 0, 20, 0);
  declare_index(store, "n");
  declare_index(store, "t");
  finish(store);
  assert_true(store_give_way(store));
  finish(store);
  store_set_account(store, memory_account_of(0, 0, UINT64_MAX));
  assert_true(index_of(store, "n").is_ready);
  for (size_t i = 0; i < 300; i++) write_random(store, 0, 0, 0);
  assert_false(index_of(store, "n").is_ready);
  store_free(store);
}

TEST(arrays_that_are_deferred_for_lack_of_time_are_not_being_restored) {
  struct store *store = store_new(test_hash_key);
  declare_index(store, "a");
  finish(store);
  store->indexes.work = UINT16_MAX; /* the turn is over */
  write_random(store, 0, 0, 400);
  assert_true(has_work(store));
  assert_false(store_is_restoring_indexes(store));
  store_free(store);
}
