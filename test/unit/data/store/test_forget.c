/* Goal: after a forget the store holds no id of a deleted document, and an image carries the forget. */
#include "store/unique.h"
#include "store_images.h"
#include "unit.h"

static void run(struct store *store, struct command command) {
  outcome(store, store_revision(store) + 1, &command);
}

static void forget(struct store *store) {
  run(store, (struct command){.type = COMMAND_FORGET});
}

TEST(an_image_carries_the_last_forget) {
  struct store *store = store_new(test_hash_key);
  forget(store);
  const struct state_hash first = store_state_hash(store);
  forget(store);
  assert_false(state_hash_equal(first, store_state_hash(store)));
  struct bytes image = encode_store(store);
  struct store *back = decode_whole(&image);
  assert_int_equal(store_forget_revision(back), 2);
  image.data[image.n - 8] = 1;
  assert_null(decode_whole(&image));
  bytes_close(&image);
  store_free(back);
  store_free(store);
}

TEST(deletions_are_dropped_and_a_current_reader_continues) {
  struct store *store = store_new(test_hash_key);
  const struct deletions *deletions = store_deletions(store);
  struct deletion deletion;
  run(store, put_command("c", "ada", "{}"));
  run(store, delete_command("c", "ada"));
  run(store, put_command("c", "bob", "{}"));
  for (int i = 0; i < 2; i++) forget(store);
  assert_false(deletions_get(deletions, 0, &deletion));
  assert_int_equal(deletions->since, 2);
  run(store, delete_command("c", "bob"));
  assert_true(deletions_get(deletions, 1, &deletion) && slice_is(deletion.id, "bob"));
  store_free(store);
}

/* A view from before the forget keeps its bytes. Notes of other kinds stay, and so do the keys. */
TEST(claimed_ids_are_erased_from_protocol_11_on) {
  enum { KEYS = 3000, CLAIM_EVERY = 1300 };
  struct store *store = store_new(test_hash_key);
  struct command put = put_command("c", "job", "{}");
  struct store_key key;
  for (int i = 1; i <= KEYS; i++) {
    struct command_once once = {.key = {(uint8_t)i, (uint8_t)(i >> 8)}, .note = {1, 'i', 'd'}};
    if (i % CLAIM_EVERY == 0) memcpy(once.note, "ada@example.org", sizeof once.note);
    put.once = &once;
    run(store, put);
  }
  forget(store);
  assert_int_equal(store_oldest_claimed_id_revision(store), CLAIM_EVERY);

  struct bytes before = encode_store(store);
  struct store_view *view = store_view_take(store);
  run(store, (struct command){.type = COMMAND_RAISE_PROTOCOL, .protocol = PROTOCOL_CLAIMS_WITHOUT_IDS});
  forget(store);
  assert_int_equal(store_oldest_claimed_id_revision(store), 0);
  struct bytes image = encode_store(store), of_view = encode_view(view);
  assert_null(memmem(image.data, image.n, "ada@", 4));
  assert_true(slice_equal(slice_of_bytes(&of_view), slice_of_bytes(&before)));

  struct store *back = decode_whole(&image);
  assert_int_equal(store_idempotency_key_count(back), KEYS);
  assert_true(store_find_idempotency_key(back, (uint8_t[COMMAND_DIGEST_BYTES]){1}, &key));
  assert_int_equal(key.once.note[1], 'i');
  bytes_close(&before);
  bytes_close(&image);
  bytes_close(&of_view);
  store_view_free(view);
  store_free(back);
  store_free(store);
}

/* The check has passed the address, which is the first document of its collection or the second. */
TEST(a_check_forgets_a_deleted_cursor) {
  for (uint16_t passed = 1; passed <= 2; passed++) {
    struct store *store = store_new(test_hash_key);
    struct command check = {.type = COMMAND_DECLARE_UNIQUE,
                            .collection = slice_of("c"),
                            .id = slice_of("v"),
                            .unique = UNIQUE_EXACT,
                            .work = passed};
    run(store, put_command("b", "z", "{}"));
    if (passed == 2) run(store, put_command("c", "a", "{}"));
    run(store, put_command("c", "ada@example.org", "{}"));
    run(store, put_command("c", "bob", "{\"v\":1}"));
    run(store, check);
    run(store, delete_command("c", "ada@example.org"));
    forget(store);
    struct bytes image = encode_store(store);
    assert_null(memmem(image.data, image.n, "ada@", 4));
    struct store *back = decode_whole(&image);
    assert_int_equal(store_find_unique(back, check.collection, check.id).unchecked, 1);
    check.type = COMMAND_CHECK_UNIQUE;
    run(store, check);
    assert_int_equal(store_find_unique(store, check.collection, check.id).enforced, UNIQUE_EXACT);
    bytes_close(&image);
    store_free(back);
    store_free(store);
  }
}
