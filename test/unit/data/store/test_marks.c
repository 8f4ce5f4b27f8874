/* Goal: marks tell whether a leader has a follower's commands, and survive in images. Method: real stores
 * that apply marks and writes. */
#include "store/marks.h"
#include "store_images.h"

#include "unit.h"

/* Applies a term with a no-op, its mark and some writes. */
static void add_term(struct store *store, uint64_t term, uint64_t id, int writes) {
  const struct command mark = {.type = COMMAND_MARK, .mark = {.term = term, .id = id}};
  assert_int_equal(outcome(store, store_revision(store) + 2, &mark), STORE_DONE);
  for (int i = 0; i < writes; i++) put(store, store_revision(store) + 1, "c", "a", "{}");
}

static struct store *store_with_term(uint64_t id, int writes) {
  struct store *store = store_new(test_hash_key);
  add_term(store, 1, id, writes);
  return store;
}

static enum marks_verdict compare(const struct store *follower, const struct store *leader) {
  return marks_compare(store_marks(follower), store_marks(leader));
}

TEST(a_mark_reaches_to_the_last_command_of_its_term) {
  struct store *shorter = store_with_term(7, 2), *longer = store_with_term(7, 3);
  assert_int_equal(compare(shorter, shorter), MARKS_FIT);
  assert_int_equal(compare(shorter, longer), MARKS_FIT);
  assert_int_equal(compare(longer, shorter), MARKS_DIFFER);
  add_term(shorter, 2, 8, 10); /* its no-op has the index of the other's last write */
  assert_int_equal(compare(longer, shorter), MARKS_DIFFER);
  assert_int_equal(compare(shorter, longer), MARKS_DIFFER);
  assert_int_equal(marks_find_repeated_term(store_marks(longer), store_marks(shorter)), 0);
  store_free(shorter);
  store_free(longer);
}

TEST(equal_terms_and_writes_are_still_two_histories) {
  struct store *one = store_with_term(7, 2), *other = store_with_term(8, 2),
               *empty = store_new(test_hash_key);
  assert_int_equal(compare(one, other), MARKS_DIFFER);
  assert_int_equal(marks_find_repeated_term(store_marks(one), store_marks(other)), 2);
  assert_false(state_hash_equal(store_state_hash(one), store_state_hash(other)));
  assert_int_equal(compare(one, empty), MARKS_DIFFER);
  assert_int_equal(compare(empty, one), MARKS_UNKNOWN);
  store_free(one);
  store_free(other);
  store_free(empty);
}

TEST(a_dropped_mark_proves_nothing) {
  struct store *follower = store_with_term(1, 1), *leader = store_with_term(1, 1);
  for (uint64_t term = 2; term <= TERM_MARKS_MAX; term++) add_term(leader, term, term, 1);
  assert_int_equal(compare(follower, leader), MARKS_FIT);
  add_term(leader, TERM_MARKS_MAX + 1, 0, 1);
  assert_int_equal(compare(follower, leader), MARKS_UNKNOWN);
  add_term(follower, 2, 99, 1);
  assert_int_equal(compare(follower, leader), MARKS_DIFFER);
  store_free(follower);
  store_free(leader);
}

TEST(an_image_has_the_marks_of_its_view) {
  struct store *store = store_with_term(1, 1);
  for (uint64_t term = 2; term <= TERM_MARKS_MAX + 5; term++) add_term(store, term, term, 1);
  struct store_view *view = store_view_take(store);
  add_term(store, 2000, 0, 1);
  struct bytes image = encode_view(view);
  assert_int_equal(image.data[4], IMAGE_VERSION_MARKS);
  struct store *loaded = decode_whole(&image);
  add_term(loaded, 2000, 0, 1);
  assert_same_stores(store, loaded);
  assert_true(slice_equal(store_marks(store).list, store_marks(loaded).list));
  bytes_close(&image);
  store_view_free(view);
  store_free(store);
  store_free(loaded);
}

TEST(damage_to_any_byte_is_noticed) {
  struct store *store = store_with_term(7, 0);
  add_term(store, 2, 8, 0);
  struct bytes image = encode_store(store);
  for (size_t i = 0; i < image.n; i++) {
    image.data[i] ^= 1;
    assert_null(decode_whole(&image));
    image.data[i] ^= 1;
  }
  const struct marks marks = store_marks(store);
  assert_true(marks_are_valid(marks));
  assert_false(marks_are_valid((struct marks){marks.list, marks.revision - 1}));
  assert_false(marks_are_valid((struct marks){{marks.list.at, marks.list.n - 1}, marks.revision}));
  bytes_close(&image);
  store_free(store);
}
