/* Goal: a document that expires has its time from the clock that the log carries, keeps or loses it with the
 * next write, and is found when it is due; all of that goes through images; and when none expires any more,
 * the state is the one that older versions have. */
#include <stdio.h>
#include <xxhash.h>

#include "base/codec.h"
#include "base/random.h"
#include "store_images.h"
#include "unit.h"

static struct command lasting(const char *collection, const char *id, uint64_t lasts_ms, uint64_t clock_ms) {
  struct command command = put_command(collection, id, "{}");
  command.lasts_ms = lasts_ms;
  command.clock_ms = clock_ms;
  return command;
}

static enum store_outcome next(struct store *store, const struct command *command) {
  return outcome(store, store_revision(store) + 1, command);
}

static void put_lasting(struct store *store, const char *id, uint64_t lasts_ms, uint64_t clock_ms) {
  const struct command command = lasting("c", id, lasts_ms, clock_ms);
  const enum store_outcome of = next(store, &command);
  assert_true(of == STORE_CREATED || of == STORE_REPLACED);
}

static uint64_t time_of(const struct store *store, const char *id) {
  const struct store_record *record = store_get(store, slice_of("c"), slice_of(id));
  assert_non_null(record);
  assert_true(slice_equal(store_record_body(record), slice_of("{}")));
  return store_record_expires_ms(record);
}

/* ---- Writes ---- */

TEST(the_time_is_two_thousandths_later) {
  struct store *store = store_new(test_hash_key);
  put_lasting(store, "a", 1000, 50);
  assert_int_equal(time_of(store, "a"), 50 + 1002);
  put_lasting(store, "a", 1001, 50);
  assert_int_equal(time_of(store, "a"), 50 + 1001 + 3);
  put_lasting(store, "a", 30000, 40); /* the clock does not go back */
  assert_int_equal(time_of(store, "a"), 50 + 30060);
  assert_int_equal(store_clock_ms(store), 50);
  put_lasting(store, "a", COMMAND_LASTS_IF_NEW - 1, COMMAND_LASTS_IF_NEW);
  assert_true(time_of(store, "a") == UINT64_MAX);
  assert_true(store_clock_ms(store) == COMMAND_LASTS_IF_NEW);
  store_free(store);
}

TEST(the_next_write_decides) {
  struct store *store = store_new(test_hash_key);
  put_lasting(store, "a", 1000, 50);
  put_lasting(store, "a", COMMAND_LASTS_AS_BEFORE, 700);
  assert_int_equal(time_of(store, "a"), 1052);
  struct command create = lasting("c", "a", 9000, 800);
  create.condition = COMMAND_IF_ABSENT;
  assert_int_equal(next(store, &create), STORE_PRECONDITION_FAILED);
  assert_int_equal(time_of(store, "a"), 1052);
  assert_int_equal(store_clock_ms(store), 800);
  put_lasting(store, "b", COMMAND_LASTS_AS_BEFORE, 900); /* there was none */
  assert_int_equal(time_of(store, "b"), 0);
  assert_int_equal(store_expiring(store), 1);
  put(store, store_revision(store) + 1, "c", "a", "{}");
  assert_int_equal(time_of(store, "a"), 0);
  assert_int_equal(store_expiring(store), 0);
  store_free(store);
}

/* Goal: the clock says for good that all members know what expires, also when nothing does. */
TEST(the_clock_stays) {
  struct store *store = store_new(test_hash_key);
  put(store, 1, "c", "stays", "{}");
  const struct command clock = {.type = COMMAND_CLOCK, .clock_ms = 70}, gone = delete_command("c", "a");
  assert_int_equal(store_clock_ms(store), 0);
  put_lasting(store, "a", 1000, 50);
  assert_int_equal(store_clock_ms(store), 50);
  const struct state_hash with_document = store_state_hash(store);
  assert_int_equal(next(store, &clock), STORE_DONE);
  assert_int_equal(store_clock_ms(store), 70);
  assert_false(state_hash_equal(store_state_hash(store), with_document));
  assert_int_equal(next(store, &gone), STORE_DELETED);
  assert_int_equal(store_clock_ms(store), 70);
  struct bytes image = encode_store(store);
  struct store *back = decode_whole(&image);
  assert_non_null(back);
  assert_int_equal(store_clock_ms(back), 70);
  bytes_close(&image);
  store_free(back);
  store_free(store);
}

/* Goal: a transaction that deletes the last one and writes another does not lose the clock in between, or the
 * other would go at once. */
TEST(the_last_one_makes_room_for_another) {
  struct store *store = store_new(test_hash_key);
  put_lasting(store, "a", 1000, 5000);
  const struct command operations[] = {delete_command("c", "a"), lasting("c", "b", 1000, 0)};
  const struct command both = {
      .type = COMMAND_TRANSACTION, .operations = operations, .operations_n = 2, .clock_ms = 4000};
  assert_int_equal(next(store, &both), STORE_DONE);
  assert_int_equal(time_of(store, "b"), 5000 + 1002);
  store_free(store);
}

/* Goal: the same request sent twice does not take the clock for newer than it is, nor the document. */
TEST(a_replay_changes_nothing) {
  struct store *store = store_new(test_hash_key);
  const struct command_once once = once_of(1, 2);
  struct command command = lasting("c", "a", 1000, 50);
  command.once = &once;
  struct store_result result = apply(store, 1, &command);
  assert_int_equal(result.clock_ms, 50);
  store_result_close(&result);
  command.clock_ms = 800;
  result = apply(store, 2, &command);
  assert_true(result.replayed);
  assert_int_equal(result.clock_ms, 0);
  assert_int_equal(time_of(store, "a"), 1052);
  store_result_close(&result);
  store_free(store);
}

/* ---- What is due ---- */

enum { DOCUMENTS = 3000 };

static void fill(struct store *store, struct random *random) {
  char id[16];
  for (int i = 0; i < DOCUMENTS; i++) {
    sprintf(id, "%u", (unsigned)random_below(random, DOCUMENTS / 2));
    if (random_below(random, 4) == 0)
      put(store, store_revision(store) + 1, "c", id, "{}");
    else
      put_lasting(store, id, 1 + random_below(random, 500), 1 + (uint64_t)i);
  }
}

TEST(they_are_found_in_the_order_of_their_times) {
  struct random random = {.state = 3};
  struct store *store = store_new(test_hash_key);
  struct store_record *due[DOCUMENTS];
  assert_true(store_next_expiry_ms(store) == UINT64_MAX);
  assert_int_equal(store_expired(store, UINT64_MAX, due, DOCUMENTS), 0);
  fill(store, &random);
  const size_t all = store_expired(store, UINT64_MAX, due, DOCUMENTS);
  assert_int_equal(all, store_expiring(store));
  assert_int_equal(store_record_expires_ms(due[0]), store_next_expiry_ms(store));
  for (size_t i = 1; i < all; i++)
    assert_true(store_record_expires_ms(due[i - 1]) <= store_record_expires_ms(due[i]));
  const uint64_t time_ms = store_record_expires_ms(due[all / 2]);
  const size_t some = store_expired(store, time_ms, due, DOCUMENTS);
  assert_in_range(some, 1, all / 2); /* not one whose time is just now */
  assert_true(store_record_expires_ms(due[some - 1]) < time_ms);
  assert_int_equal(store_expired(store, UINT64_MAX, due, 7), 7);
  store_free(store);
}

TEST(a_collection_is_dropped_in_slices) {
  struct random random = {.state = 4};
  struct store *store = store_new(test_hash_key);
  fill(store, &random);
  const struct command drop = drop_command("c");
  size_t slices = 1;
  assert_int_equal(next(store, &drop), STORE_DROPPED);
  for (; !store_step(store, 100); slices++) assert_true(store_is_busy(store));
  assert_in_range(slices, 10, 40);
  assert_int_equal(store_expiring(store), 0);
  store_free(store);
}

/* ---- Images ---- */

static struct store *small_store(bool with_index) {
  struct store *store = store_new(test_hash_key);
  const struct command declare = {
      .type = COMMAND_DECLARE_INDEX, .collection = slice_of("c"), .id = slice_of("m")};
  put(store, 1, "c", "b", "{}");
  put_lasting(store, "a", 1000, 0x50);
  if (with_index) assert_int_equal(next(store, &declare), STORE_CREATED);
  return store;
}

TEST(an_image_has_their_times_and_the_clock) {
  struct store *store = small_store(false);
  struct bytes image = encode_store(store);
  assert_golden(image.data + 4, 4, "04000000");
  assert_golden(image.data + 24, 8, "1000000000000000"); /* 4 + 4 + 8 bytes */
  assert_golden(image.data + 52, 4, "08000000");
  assert_golden(image.data + IMAGE_HEADER_BYTES, image.n - IMAGE_HEADER_BYTES,
                "0200000000000000 02000000 0180 01 63 61 7b7d 3a04000000000000 "
                "0100000000000000 02000000 0100 01 63 62 7b7d "
                "5000000000000000");
  bytes_close(&image);
  store_free(store);
}

TEST(images_are_read_back) {
  for (int with_index = 0; with_index <= 1; with_index++) {
    struct store *store = small_store(with_index);
    struct bytes image = encode_store(store);
    for (size_t first = 0; first <= image.n; first++) {
      const size_t pieces[] = {first, image.n - first};
      struct store *back = decode_pieces(&image, pieces, 2);
      assert_non_null(back);
      assert_same_stores(store, back);
      assert_int_equal(time_of(back, "a"), 0x50 + 1002);
      assert_int_equal(store_clock_ms(back), 0x50);
      assert_int_equal(store_next_expiry_ms(back), 0x50 + 1002);
      store_free(back);
      struct bytes cut = {image.data, first, image.capacity};
      if (first < image.n) assert_null(decode_whole(&cut));
    }
    for (size_t bit = 0; bit < 8 * image.n; bit++) {
      image.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
      assert_null(decode_whole(&image));
      image.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
    }
    bytes_close(&image);
    store_free(store);
  }
}

/* The header's hash and tag made to fit what it says. */
static bool is_taken(struct bytes image, size_t documents_bytes, uint64_t clock_ms) {
  const size_t head = IMAGE_RECORD_BYTES;
  const uint8_t *record = image.data + IMAGE_HEADER_BYTES;
  XXH128_hash_t hash =
      XXH3_128bits_withSeed(record + head, documents_bytes - head, XXH3_64bits(record, head));
  const uint64_t low = hash.low64;
  uint8_t clock[8];
  write_uint(clock, clock_ms, sizeof clock);
  if (clock_ms != 0) {
    const XXH128_hash_t more = XXH3_128bits(clock, sizeof clock);
    hash.low64 += more.low64;
    hash.high64 += more.high64 + (hash.low64 < low);
  }
  write_uint(image.data + 32, hash.low64, 8);
  write_uint(image.data + 40, hash.high64, 8);
  write_uint(image.data + IMAGE_HEADER_BYTES - 8, XXH3_64bits(image.data, IMAGE_HEADER_BYTES - 8), 8);
  struct store *store = decode_whole(&image);
  const bool taken = store != NULL;
  store_free(store);
  return taken;
}

/* Goal: there is one image for each state, though all sums are right. */
TEST(what_no_store_writes_is_refused) {
  struct store *store = store_new(test_hash_key);
  put_lasting(store, "a", 1000, 0x50);
  struct bytes image = encode_store(store);
  const size_t bytes = image.n - IMAGE_HEADER_BYTES - 8;
  uint8_t *time = image.data + IMAGE_HEADER_BYTES + bytes - 8, *clock = time + 8;
  assert_true(is_taken(image, bytes, 0x50));
  write_uint(clock, 0, 8); /* no clock */
  assert_false(is_taken(image, bytes, 0));
  write_uint(clock, 0x50, 8);
  write_uint(time, 0, 8); /* a document that expires, but never */
  assert_false(is_taken(image, bytes, 0x50));
  bytes_close(&image);
  store_free(store);

  store = store_new(test_hash_key); /* a clock may be alone */
  put(store, 1, "c", "a", "{}");
  image = encode_store(store);
  const size_t one = image.n - IMAGE_HEADER_BYTES;
  assert_true(is_taken(image, one, 0));
  put_u64(&image, 0x50);
  image.data[4] = IMAGE_VERSION_EXPIRY;
  image.data[52] = 8;
  assert_true(is_taken(image, one, 0x50));
  bytes_close(&image);
  store_free(store);
}

/* The index of what is due is built anew, and goes on like the one that writes have kept up. */
TEST(a_store_from_an_image_goes_on) {
  struct random random = {.state = 5};
  struct store *store = store_new(test_hash_key);
  fill(store, &random);
  struct bytes image = encode_store(store);
  struct store *back = decode_whole(&image);
  struct store_record *due[2][DOCUMENTS];
  assert_non_null(back);
  const size_t n = store_expired(store, UINT64_MAX, due[0], DOCUMENTS);
  assert_int_equal(store_expired(back, UINT64_MAX, due[1], DOCUMENTS), n);
  for (size_t i = 0; i < n; i++) assert_int_equal(due[0][i]->revision, due[1][i]->revision);
  const struct command drop = drop_command("c");
  next(back, &drop);
  while (!store_step(back, 1000)) continue;
  assert_int_equal(store_expiring(back), 0);
  bytes_close(&image);
  store_free(store);
  store_free(back);
}
