/* Goal: which indexes are declared is the same on every node, and goes through images; an index that writes
 * have kept up is the one that is built anew from the same documents; and views keep theirs. */
#include <stdio.h>

#include "base/random.h"
#include "store_images.h"
#include "unit.h"
#include "json/paths.h"

static struct command index_command(enum command_type type, const char *collection, const char *member) {
  return (struct command){.type = type, .collection = slice_of(collection), .id = slice_of(member)};
}

static enum store_outcome declare(struct store *store, const char *collection, const char *member) {
  const struct command command = index_command(COMMAND_DECLARE_INDEX, collection, member);
  return outcome(store, store_revision(store) + 1, &command);
}

static enum store_outcome undeclare(struct store *store, const char *collection, const char *member) {
  const struct command command = index_command(COMMAND_REMOVE_INDEX, collection, member);
  return outcome(store, store_revision(store) + 1, &command);
}

static void build_all(struct store *store) {
  while (!store_is_built(store)) store_build(store, 3);
}

/* ---- Declarations ---- */

static void they_are_declared_once_and_only_so_many(void **state) {
  (void)state;
  struct store *store = store_new(test_hash_key);
  struct store_index index;
  char collection[16], member[8];
  assert_int_equal(undeclare(store, "c", "m"), STORE_NOT_FOUND);
  for (int i = 0; i < STORE_INDEXES_MAX; i++) {
    sprintf(collection, "c%d", i / STORE_INDEXES_OF_ONE_MAX);
    sprintf(member, "m%d", i % STORE_INDEXES_OF_ONE_MAX);
    assert_int_equal(declare(store, collection, member), STORE_CREATED);
    assert_int_equal(declare(store, collection, member), STORE_EXISTS);
    if (i == STORE_INDEXES_OF_ONE_MAX - 1) assert_int_equal(declare(store, "c0", "more"), STORE_FULL);
  }
  assert_int_equal(declare(store, "other", "m"), STORE_FULL);
  assert_int_equal(undeclare(store, "c3", "m3"), STORE_DELETED);
  assert_false(store_find_index(store, slice_of("c3"), slice_of("m3"), &index));
  assert_int_equal(declare(store, "other", "m"), STORE_CREATED);
  store_free(store);
}

/* As nodes that know no indexes read it, once there are none. */
static void an_image_has_them(void **state) {
  (void)state;
  static const char declared[] = "\x01\x01"
                                 "am\x01\x04"
                                 "ab.c";
  struct store *store = store_new(test_hash_key);
  put(store, 1, "a", "x", "{\"m\":1}");
  assert_int_equal(undeclare(store, "a", "m"), STORE_NOT_FOUND);
  const struct state_hash hash = store_state_hash(store);
  struct bytes before = encode_store(store);
  declare(store, "a", "m");
  declare(store, "a", "b.c");
  assert_false(state_hash_equal(hash, store_state_hash(store)));
  undeclare(store, "a", "b.c");
  declare(store, "a", "b.c");
  struct bytes image = encode_store(store);
  const size_t n = sizeof declared - 1;
  assert_int_equal(before.data[4], 2);
  assert_int_equal(image.data[4], 3);
  assert_int_equal(image.data[52], n);
  assert_int_equal(image.n, before.n + n);
  assert_memory_equal(image.data + before.n,
                      "\x01\x03"
                      "ab.c\x01\x01"
                      "am",
                      n);
  for (size_t first = 0; first <= image.n; first++) {
    const size_t pieces[] = {first, image.n - first};
    struct store *back = decode_pieces(&image, pieces, 2);
    assert_non_null(back);
    assert_same_stores(store, back);
    store_free(back);
    struct bytes cut = {image.data, first, image.capacity};
    if (first < image.n) assert_null(decode_whole(&cut));
  }
  memcpy(image.data + before.n, declared, n); /* in another order */
  assert_null(decode_whole(&image));
  undeclare(store, "a", "m");
  undeclare(store, "a", "b.c");
  assert_true(state_hash_equal(hash, store_state_hash(store)));
  bytes_close(&image);
  image = encode_store(store);
  assert_int_equal(image.n, before.n);
  assert_int_equal(image.data[4], 2);
  bytes_close(&image);
  bytes_close(&before);
  store_free(store);
}

/* ---- What is in them ---- */

/* A line for each entry of an index; of one that is not ready, nothing. */
static struct bytes entries_of(const struct store_view *view, const char *member) {
  struct json_paths paths = {0};
  struct bytes lines = {0};
  assert_null(json_paths_add(&paths, slice_of(member)));
  const struct index *index = store_view_index(view, slice_of("items"), &paths.paths[0]);
  struct store_record *const *records;
  for (uint64_t at = 0, n; index != NULL && (n = index_run_at(index, at, &records)) > 0; at += n)
    for (uint64_t i = 0; i < n; i++) {
      assert_non_null(store_view_get(view, slice_of("items"), store_record_id(records[i])));
      bytes_append_slice(&lines, store_record_collection(records[i]));
      bytes_append_slice(&lines, store_record_id(records[i]));
      bytes_append_string(&lines, "\n");
    }
  if (index != NULL) assert_int_equal(index_records(index), store_view_count(view, slice_of("items")));
  json_paths_close(&paths);
  return lines;
}

static const char *const members[] = {"a", "b.c", "late"};
enum { MEMBERS_N = sizeof members / sizeof *members };

/* Of some documents the last member is behind what is looked at. */
static void write_body(struct random *r, char *out) {
  const int filler = random_below(r, 10) == 0 ? (int)(3900 + random_below(r, 300)) : 0;
  out += sprintf(out, "{");
  if (random_below(r, 4) > 0) out += sprintf(out, "\"a\":%d,", (int)random_below(r, 20));
  if (random_below(r, 3) > 0) out += sprintf(out, "\"b\":{\"c\":\"%d\"},", (int)random_below(r, 5));
  out += sprintf(out, "\"x\":\"%0*d\"", filler, 0);
  if (random_below(r, 3) > 0) out += sprintf(out, ",\"late\":%d", (int)random_below(r, 1000));
  sprintf(out, "}");
}

static void change(struct store *store, struct random *r) {
  char id[8], body[8192];
  const uint64_t index = store_revision(store) + 1;
  const char *member = members[random_below(r, MEMBERS_N)];
  sprintf(id, "%d", (int)random_below(r, 300));
  write_body(r, body);
  const uint64_t what = random_below(r, 1000);
  const struct command removal = delete_command("items", id), drop = drop_command("items");
  if (what == 0) outcome(store, index, &drop);
  if (what > 0 && what < 10) declare(store, "items", member);
  if (what >= 10 && what < 15) undeclare(store, "items", member);
  if (what >= 15 && what < 200) outcome(store, index, &removal);
  if (what >= 200) put(store, index, what < 250 ? "others" : "items", id, body);
  while (!store_go_on(store, 5)) continue;
  if (random_below(r, 2) == 0) store_build(store, 1 + random_below(r, 5));
}

static void they_are_as_if_built_anew(void **state) {
  (void)state;
  struct random random = {3};
  struct store *store = store_new(test_hash_key);
  size_t compared = 0;
  for (int round = 0; round < 60; round++) {
    for (int i = 0; i < 200; i++) change(store, &random);
    if (round % 3 == 0) build_all(store);
    struct store_view *view = store_view_take_documents(store);
    struct bytes before[MEMBERS_N], image = encode_store(store);
    for (size_t i = 0; i < MEMBERS_N; i++) before[i] = entries_of(view, members[i]);
    for (int i = 0; i < 200; i++) change(store, &random);
    struct store *anew = decode_whole(&image);
    assert_non_null(anew);
    build_all(anew);
    struct store_view *of_anew = store_view_take_documents(anew);
    for (size_t i = 0; i < MEMBERS_N; i++) {
      struct bytes again = entries_of(view, members[i]), wanted = entries_of(of_anew, members[i]);
      assert_true(slice_equal(slice_of_bytes(&again), slice_of_bytes(&before[i])));
      if (again.n > 0) assert_true(slice_equal(slice_of_bytes(&again), slice_of_bytes(&wanted)));
      if (again.n > 0) compared++;
      bytes_close(&again);
      bytes_close(&wanted);
      bytes_close(&before[i]);
    }
    while (!store_view_free_some(view, 10)) continue;
    store_view_free(of_anew);
    store_free(anew);
    bytes_close(&image);
  }
  assert_true(compared > 30);
  while (!store_free_some(store, 10)) continue;
}

/* Goal: whoever puts a text into the store that ends too early keeps no node busy for ever. All ways there
 * refuse it, but the store does not rely on that. */
static void a_text_that_is_cut_off_has_an_end(void **state) {
  (void)state;
  struct store *store = store_new(test_hash_key);
  declare(store, "items", "a");
  build_all(store);
  put(store, 2, "items", "x", "{\"b\":[1,");
  put(store, 3, "items", "y", "{");
  put(store, 4, "items", "x", "{\"a\":1}");
  declare(store, "items", "c");
  build_all(store);
  assert_int_equal(store_documents(store), 2);
  store_free(store);
}

/* ---- Memory ---- */

enum { MANY = 1000, MANY_BYTES = 100 * MANY }; /* documents, and more than one index of them takes */

static struct store *store_of_many(void) {
  struct store *store = store_new(test_hash_key);
  for (unsigned i = 1; i <= MANY; i++) {
    char id[8];
    snprintf(id, sizeof id, "%u", i);
    put(store, i, "items", id, "{\"a\":\"a text of some thirty characters\"}");
  }
  return store;
}

static void assert_index(const struct store *store, bool is_ready, uint64_t documents) {
  struct store_index index;
  assert_true(store_find_index(store, slice_of("items"), slice_of("a"), &index));
  assert_int_equal(index.is_ready, is_ready);
  assert_int_equal(index.lacks_memory, !is_ready);
  assert_int_equal(index.documents, documents);
}

static void limit_and_build(struct store *store, uint64_t bytes) {
  store_limit_indexes(store, (struct index_budget){.bytes = bytes});
  build_all(store);
}

static void a_build_waits_for_memory(void **state) {
  (void)state;
  struct store *store = store_of_many();
  uint64_t bytes;
  store_limit_indexes(store, (struct index_budget){.bytes = MANY_BYTES});
  assert_true(store_index_fits(store, slice_of("items"), slice_of("a"), &bytes));
  assert_in_range(bytes, 60 * MANY, 80 * MANY);
  declare(store, "items", "a");
  assert_false(store_index_fits(store, slice_of("items"), slice_of("b"), &bytes)); /* beside the first */
  limit_and_build(store, MANY_BYTES / 2);
  assert_index(store, false, 0);
  limit_and_build(store, MANY_BYTES);
  assert_index(store, true, MANY);
  limit_and_build(store, 0);
  assert_index(store, true, MANY);
  store_free(store);
}

static void a_build_that_runs_short_frees_itself(void **state) {
  (void)state;
  struct store *store = store_of_many();
  declare(store, "items", "a");
  store_limit_indexes(store, (struct index_budget){.bytes = MANY_BYTES});
  store_build(store, MANY / 2);
  limit_and_build(store, 100);
  assert_index(store, false, 0);
  put(store, MANY + 2, "items", "1", "{}");
  limit_and_build(store, MANY_BYTES); /* the same attempt is not repeated */
  assert_index(store, false, 0);
  limit_and_build(store, 2 * (uint64_t)MANY_BYTES);
  assert_index(store, true, MANY);
  store_free(store);
}

static void an_index_does_not_grow_into_the_last_memory(void **state) {
  (void)state;
  struct store *store = store_of_many();
  declare(store, "items", "a");
  build_all(store);
  store_limit_indexes(store, (struct index_budget){.is_used_up = true});
  put(store, MANY + 2, "items", "1", "{}");
  assert_index(store, true, MANY);
  put(store, MANY + 3, "items", "new", "{}");
  assert_index(store, false, 0);
  const struct command drop = drop_command("items");
  outcome(store, MANY + 4, &drop);
  assert_index(store, true, 0);
  store_free(store);
}

UNIT(members) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(they_are_declared_once_and_only_so_many),
      cmocka_unit_test(an_image_has_them),
      cmocka_unit_test(they_are_as_if_built_anew),
      cmocka_unit_test(a_build_waits_for_memory),
      cmocka_unit_test(a_build_that_runs_short_frees_itself),
      cmocka_unit_test(an_index_does_not_grow_into_the_last_memory),
      cmocka_unit_test(a_text_that_is_cut_off_has_an_end),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
