/* Goal: an index's work for one turn and its memory are bounded, whatever is written. Method: long texts and
 * many documents, with counts of steps and bytes instead of a clock. */
#include "base/node.h"

#include "base/random.h"
#include "search_case.h"
#include "store/account.h"

#define DECLARATION "{\"fields\":{\"t\":1},\"language\":\"english\"}"
enum { MEGABYTE = 1000 * 1000, STEP_OPERATIONS = 256, OPERATION_UNITS = 192 };

/* Makes a document whose words have Zipf's distribution, as in prose. A third of them differ from their
 * stems. */
static const char *prose(struct random *random, size_t bytes, struct bytes *out) {
  out->n = 0;
  bytes_append_string(out, "{\"t\":\"common");
  while (out->n < bytes) {
    const uint64_t least = UINT64_C(1) << random_below(random, 14),
                   rank = least + random_below(random, least);
    bytes_append_string(out, " o");
    for (uint64_t rest = rank; rest > 0; rest /= 8) bytes_append(out, &"bdgklmpt"[rest % 8], 1);
    if (rank % 3 == 0) bytes_append_string(out, "ing");
  }
  bytes_append_string(out, "\"}");
  return bytes_text(out);
}

static size_t count_steps(struct store *store) {
  size_t steps = 0;
  for (; store_has_search_work(store); steps++) store_search_step(store, STEP_OPERATIONS);
  return steps;
}

/* Applies one entry that writes or deletes n documents, and returns its work in units. */
static size_t write_batch(struct store *store, size_t n, const char *body) {
  struct command operations[COMMAND_BATCH_MAX];
  char ids[COMMAND_BATCH_MAX][24];
  assert_true(n <= COMMAND_BATCH_MAX);
  for (size_t i = 0; i < n; i++) {
    snprintf(ids[i], sizeof ids[i], "%zu", i);
    operations[i] = body != NULL ? put_command("c", ids[i], body) : delete_command("c", ids[i]);
  }
  outcome(store, store_revision(store) + 1,
          &(struct command){.type = COMMAND_BATCH, .operations = operations, .operations_n = n});
  return OPERATION_UNITS * store_take_index_work_count(store);
}

TEST(long_texts_are_indexed_in_steps_and_deleted_without_being_read) {
  const size_t n = getenv("SEARCH_SEEDS") != NULL ? 128 : 3;
  struct store *store = store_with_search(DECLARATION);
  struct bytes text = {0};
  const char *body = prose(&(struct random){1}, MEGABYTE, &text);
  assert_true(write_batch(store, n, body) < NODE_TURN_UNITS);
  assert_int_equal(status_of(store).documents, 0);
  assert_true(count_steps(store) > n * MEGABYTE / STEP_OPERATIONS / OPERATION_UNITS);
  assert_int_equal(count_matches(store, "common", MATCH_ALL), n);

  assert_true(write_batch(store, n, body) < NODE_TURN_UNITS_MAX / 2);
  assert_in_range(count_steps(store), n, 16 * n); /* the same texts are only compared */
  assert_true(write_batch(store, n, NULL) < NODE_TURN_UNITS_MAX / 2);
  assert_int_equal(count_matches(store, "common", MATCH_ALL), 0);
  assert_true(status_of(store).memory_bytes < 64000);
  store_free(store);
  bytes_close(&text);
}

TEST(an_endless_compound_is_indexed_in_steps) {
  struct store *store = store_with_search(DECLARATION);
  struct bytes text = {0};
  bytes_append_string(&text, "{\"t\":\"");
  while (text.n < MEGABYTE) bytes_append_string(&text, "a-");
  bytes_append_string(&text, "z\"}");
  write_document(store, 0, bytes_text(&text));
  assert_true(count_steps(store) > 8 * MEGABYTE / STEP_OPERATIONS / OPERATION_UNITS);
  assert_true(status_of(store).memory_bytes < 64000);
  assert_int_equal(count_matches(store, "\"a-a-z\"", MATCH_ALL), 1);
  store_free(store);
  bytes_close(&text);
}

TEST(a_text_of_all_different_words_is_counted_exactly_in_bounded_memory) {
  enum { WORDS = 140000 };
  struct store *store = store_with_search("{\"fields\":{\"t\":1}}");
  struct bytes text = {0};
  bytes_append_string(&text, "{\"t\":\"spread near near near");
  for (int i = 0; i < WORDS; i++) bytes_printf(&text, " %x%s", i, i == WORDS / 2 ? " spread" : "");
  bytes_append_string(&text, " spread\"}");
  write_document(store, 0, "{\"t\":\"near spread zebra\"}");
  write_document(store, 1, bytes_text(&text));
  while (store_has_search_work(store)) {
    store_search_step(store, 1);
    assert_true(status_of(store).memory_bytes < 8 * (uint64_t)MEGABYTE);
  }
  struct running_search near, spread;
  start_search(&near, store, "near", MATCH_ALL);
  start_search(&spread, store, "spread", MATCH_ALL);
  assert_true(continue_search(&near, SIZE_MAX) && continue_search(&spread, SIZE_MAX));
  assert_int_equal(spread.matches_n, 2);
  assert_memory_equal(near.scores, spread.scores, sizeof near.scores);
  assert_int_equal(count_matches(store, "0 ffff 1abcd 22222", MATCH_ALL), 1);
  assert_int_equal(count_matches(store, "zebra", MATCH_ALL), 1);
  store_free(store);
  bytes_close(&text);
}

TEST(the_index_of_prose_stays_small_while_it_is_rewritten) {
  enum { DOCUMENTS = 1500, BYTES = 1000 };
  struct store *store = store_with_search(DECLARATION);
  struct random random = {2};
  struct bytes text = {0};
  for (size_t i = 0; i < 2 * (size_t)DOCUMENTS; i++) {
    write_document(store, i < DOCUMENTS ? i : random_below(&random, DOCUMENTS), prose(&random, BYTES, &text));
    if (i % 500 != 499) continue;
    finish_indexing(store);
    assert_in_range(status_of(store).memory_bytes, 1, DOCUMENTS * BYTES * 6 / 10);
  }
  store_free(store);
  bytes_close(&text);
}

TEST(a_document_that_changes_faster_than_it_is_indexed_keeps_no_old_versions) {
  struct store *store = store_with_search(DECLARATION);
  write_document(store, 0, "{\"t\":\"one\"}");
  struct store_record *first = store_record_ref(store_get(store, slice_of("c"), slice_of("0")));
  write_document(store, 0, "{\"t\":\"two\"}");
  assert_int_equal(first->references, 1);
  store_record_unref(first);
  store_free(store);
}

TEST(a_build_of_several_segments_ends_although_writes_outrun_it) {
  enum { DOCUMENTS = 17000 };
  struct store *store = store_new(test_hash_key);
  size_t n = 0;
  while (n < DOCUMENTS) write_document(store, n++, "{\"t\":\"old\"}");
  declare_search(store, DECLARATION);
  size_t changed = 0;
  while (status_of(store).state == SEARCH_BUILDING) {
    store_search_step(store, 32);
    for (size_t i = 0; i < 64; i++) write_document(store, changed++ % 300 * 50, "{\"t\":\"new\"}");
    write_document(store, n++, "{\"t\":\"old\"}");
  }
  assert_int_equal(count_matches(store, "new", MATCH_ALL), 300);
  assert_int_equal(count_matches(store, "old", MATCH_ALL), n - 300);
  write_command(store, drop_command("c"));
  store_search_step(store, 8);
  assert_int_equal(status_of(store).memory_bytes, 0); /* the step has freed only a part of the old index */
  finish_indexing(store);
  assert_int_equal(count_matches(store, "old", MATCH_ALL), 0);
  store_free(store);
}

static enum search_state state_with_budget(struct store *store, struct memory_account budget) {
  store_set_account(store, budget);
  finish_indexing(store);
  return status_of(store).state;
}

TEST(an_index_waits_for_memory_and_stays_until_it_must_grow_without_any) {
  const struct memory_account little = memory_account_of(60000, UINT64_MAX, UINT64_MAX),
                              ample = memory_account_of(UINT32_MAX, UINT64_MAX, UINT64_MAX),
                              none = memory_account_of(0, 0, UINT64_MAX);
  struct store *store = store_new(test_hash_key);
  struct random random = {3};
  struct bytes text = {0};
  for (size_t i = 0; i < 50; i++) write_document(store, i, prose(&random, 1000, &text));
  declare_search(store, DECLARATION);
  assert_int_equal(state_with_budget(store, little), SEARCH_LACKS_MEMORY);
  store_set_account(store, little);
  assert_false(store_has_search_work(store));
  assert_int_equal(state_with_budget(store, ample), SEARCH_READY);

  for (size_t i = 0; i < 25; i++) write_document(store, i, NULL);
  assert_int_equal(state_with_budget(store, none), SEARCH_READY);
  for (size_t i = 50; i < 1000; i++) write_document(store, i, prose(&random, 1000, &text));
  assert_int_equal(state_with_budget(store, none), SEARCH_LACKS_MEMORY);
  assert_int_equal(state_with_budget(store, ample), SEARCH_READY);
  assert_int_equal(count_matches(store, "common", MATCH_ALL), 975);
  store_free(store);
  bytes_close(&text);
}
