/* Goal: a store remembers what was deleted, in log order, up to a limit; and knows from which revision on
 * that is all of it. */
#include "store_images.h"

#include "store/internal.h"

#include <stdio.h>

#include "unit.h"

static void assert_deletion(const struct deletions *d, uint64_t number, uint64_t revision,
                            const char *collection, const char *id) {
  struct deletion deletion;
  assert_true(deletions_get(d, number, &deletion));
  assert_int_equal(deletion.revision, revision);
  assert_true(slice_is(deletion.collection, collection));
  assert_true(slice_is(deletion.id, id));
}

TEST(only_what_was_there_is_remembered) {
  struct store *store = store_new(test_hash_key);
  const struct deletions *d = store_deletions(store);
  const struct command nothing = delete_command("items", "b"), one = delete_command("items", "a");
  const struct command drop = drop_command("items"), no_drop = drop_command("others");
  put(store, 1, "items", "a", "{}");
  assert_int_equal(outcome(store, 2, &nothing), STORE_NOT_FOUND);
  assert_int_equal(outcome(store, 3, &one), STORE_DELETED);
  assert_int_equal(outcome(store, 4, &no_drop), STORE_DROPPED);
  put(store, 5, "items", "c", "{}");
  assert_int_equal(outcome(store, 6, &drop), STORE_DROPPED);
  while (!store_step(store, 1)) continue;
  assert_int_equal(d->end, 2);
  assert_deletion(d, 0, 3, "items", "a");
  assert_deletion(d, 1, 6, "items", "");
  assert_true(deletions_contain(d, 3, slice_of("items"), slice_of("a")));
  assert_false(deletions_contain(d, 2, slice_of("items"), slice_of("b")));
  assert_int_equal(deletions_find_first_after(d, 0), 0);
  assert_int_equal(deletions_find_first_after(d, 3), 1);
  assert_int_equal(deletions_find_first_after(d, 6), 2);
  assert_int_equal(d->since, 0);
  store_free(store);
}

/* Method: names of all lengths, several to a revision, many times round both rings. */
TEST(the_oldest_are_forgotten) {
  enum { N = 400000 };
  struct deletions d = {0};
  static char id[DOCUMENT_ID_BYTES_MAX + 1];
  memset(id, 'x', sizeof id - 1);
  for (uint64_t i = 0; i < N; i++) {
    const size_t n = i < N / 2 ? 8 : 8 + i % 500; /* the first half fills one ring, the second the other */
    char number[9];
    snprintf(number, sizeof number, "%08u", (unsigned)i);
    memcpy(id, number, 8);
    deletions_add(&d, 1 + i / 3, slice_of("c"), (struct slice){id, n}, false);
    assert_true(d.end - d.first <= DELETIONS_MAX);
    if (i % 1000 != 0 || i == 0) continue;
    struct deletion first, last;
    assert_true(deletions_get(&d, d.first, &first) && deletions_get(&d, i, &last));
    assert_memory_equal(last.id.at, number, 8);
    snprintf(number, sizeof number, "%08u", (unsigned)d.first);
    assert_memory_equal(first.id.at, number, 8);
    assert_int_equal(d.since, d.first > 0 ? 1 + (d.first - 1) / 3 : 0);
  }
  assert_true(d.first > N / 2);
  assert_false(deletions_get(&d, d.first - 1, &(struct deletion){0}));
  assert_false(deletions_get(&d, d.end, &(struct deletion){0}));
  deletions_close(&d);
}

/* Method: both rings go round several times, and are full before some of the trims. */
TEST(a_trim_keeps_the_newest_and_frees_the_rest) {
  enum { N = 600000, KEPT_BYTES = 100000 };
  struct store *store = store_new(test_hash_key);
  struct deletions *d = &store->deletions;
  char id[32];
  for (unsigned i = 1; i <= N; i++) {
    snprintf(id, sizeof id, "%025u", i);
    deletions_add(d, i, slice_of("c"), slice_of(id), false);
    if (i < N / 2 || i % 10000 != 0) continue;
    store_trim_deletions(store, KEPT_BYTES);
    assert_in_range(d->end - d->first, KEPT_BYTES / 51, KEPT_BYTES / 40);
    assert_int_equal(d->since, d->first);
    size_t chunks = 0;
    for (size_t j = 0; j < DELETIONS_CHUNKS; j++) chunks += d->entries[j] != NULL;
    for (size_t j = 0; j < DELETIONS_NAMES_CHUNKS; j++) chunks += d->names[j] != NULL;
    assert_in_range(chunks, 2, 9);
    for (unsigned number = (unsigned)d->first; number < i; number++) {
      snprintf(id, sizeof id, "%025u", number + 1);
      assert_deletion(d, number, number + 1, "c", id);
    }
  }
  store_trim_deletions(store, 0);
  assert_int_equal(d->since, N);
  deletions_add(d, N + 1, slice_of("c"), slice_of("a"), false);
  assert_deletion(d, N, N + 1, "c", "a");
  store_free(store);
}

/* What is not in an image is not known after it; the log before it may tell. */
TEST(an_image_knows_none) {
  struct store *store = store_new(test_hash_key);
  const struct command one = delete_command("items", "a"),
                       operations[] = {one, put_command("items", "b", "{}")};
  const struct command batch = {.type = COMMAND_BATCH, .operations = operations, .operations_n = 2};
  uint8_t encoded[200];
  assert_true(command_size(&batch) <= sizeof encoded);
  command_encode(&batch, encoded);
  store_restart_deletion_history(store, 16);
  store_record_past_deletions(store, 17, encoded, command_size(&batch));
  assert_int_equal(store_deletions(store)->since, 16);
  assert_deletion(store_deletions(store), 0, 17, "items", "a");
  assert_int_equal(store_deletions(store)->end, 1);
  store_free(store);
}

static void recall(struct store *store, uint64_t index, const struct command *command) {
  uint8_t encoded[200];
  assert_true(command_size(command) <= sizeof encoded);
  command_encode(command, encoded);
  store_record_past_deletions(store, index, encoded, command_size(command));
}

/* Sent again it does nothing, and there is nothing to tell of. Without the key nobody knows. */
TEST(what_was_sent_again_deleted_nothing) {
  struct store *store = store_new(test_hash_key);
  const struct command_once once = {.key = "k"}, forgotten = {.key = "f"};
  struct command drop = drop_command("items");
  drop.once = &once;
  put(store, 1, "items", "a", "{}");
  assert_int_equal(outcome(store, 2, &drop), STORE_DROPPED);
  while (!store_step(store, 1)) continue;
  put(store, 3, "items", "b", "{}");
  assert_int_equal(outcome(store, 4, &drop), STORE_DROPPED);
  assert_non_null(store_get(store, slice_of("items"), slice_of("b")));
  assert_int_equal(store_deletions(store)->end, 1);
  store_restart_deletion_history(store, 0);
  recall(store, 2, &drop);
  recall(store, 4, &drop);
  assert_int_equal(store_deletions(store)->end, 1);
  assert_deletion(store_deletions(store), 0, 2, "items", "");
  drop.once = &forgotten;
  recall(store, 5, &drop);
  assert_int_equal(store_deletions(store)->since, 5);
  store_free(store);
}
