/* Goal: which indexes are declared is the same on every node, and goes through images; an index that writes
 * have kept up is the one that is built anew from the same documents; and views keep theirs. */
#include <stdio.h>

#include "base/random.h"
#include "store/account.h"
#include "store/field_index.h"
#include "store/index_build.h"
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
  while (!store_index_work_is_done(store)) store_build_indexes_step(store, 3);
}

/* ---- Declarations ---- */

TEST(they_are_declared_once_and_only_so_many) {
  struct store *store = store_new(test_hash_key);
  struct store_index index;
  char collection[16], member[8];
  assert_int_equal(undeclare(store, "c", "m"), STORE_NOT_FOUND);
  for (int i = 0; i < STORE_OLD_INDEXES_MAX; i++) {
    sprintf(collection, "c%d", i / STORE_OLD_INDEXES_OF_ONE_MAX);
    sprintf(member, "m%d", i % STORE_OLD_INDEXES_OF_ONE_MAX);
    assert_int_equal(declare(store, collection, member), STORE_CREATED);
    assert_int_equal(declare(store, collection, member), STORE_EXISTS);
    if (i == STORE_OLD_INDEXES_OF_ONE_MAX - 1) assert_int_equal(declare(store, "c0", "more"), STORE_FULL);
  }
  assert_int_equal(declare(store, "other", "m"), STORE_FULL);
  assert_int_equal(undeclare(store, "c3", "m3"), STORE_DELETED);
  assert_false(store_find_index(store, slice_of("c3"), slice_of("m3"), &index));
  assert_int_equal(declare(store, "other", "m"), STORE_CREATED);
  store_free(store);
}

/* As nodes that know no indexes read it, once there are none. */
TEST(an_image_has_them) {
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

/* False: it is not ready. */
static bool find_index(const struct store_view *view, const char *name, struct field_index *index) {
  struct field_index indexes[STORE_INDEXES_OF_ONE_MAX];
  const size_t n = store_view_field_indexes(view, slice_of("items"), indexes);
  for (size_t i = 0; i < n; i++) {
    *index = indexes[i];
    if (slice_is(index->name, name)) return true;
  }
  return false;
}

static void append_entries(const struct store_view *view, const struct field_tree *tree,
                           struct bytes *lines) {
  struct field_cursor cursor = {.tree = tree};
  for (uint64_t rank = 0; rank < field_tree_entry_count(tree); rank++) {
    const struct store_record *document = field_cursor_document(&cursor, rank);
    struct field_key key;
    field_cursor_key(&cursor, rank, &key);
    assert_ptr_equal(
        record_tree_find(store_view_documents(view), slice_of("items"), store_record_id(document)), document);
    bytes_append_slice(lines, field_key_slice(&key));
    bytes_append_slice(lines, store_record_id(document));
    bytes_append_string(lines, "\n");
  }
}

/* A line for each entry of an index; of one that is not ready, nothing. */
static struct bytes entries_of(const struct store_view *view, const char *name) {
  struct bytes lines = {0};
  struct field_index index = {0};
  if (!find_index(view, name, &index)) return lines;
  assert_int_equal(field_tree_entry_count(index.values), store_view_count(view, slice_of("items")));
  append_entries(view, index.values, &lines);
  append_entries(view, index.elements, &lines);
  return lines;
}

static const char *const members[] = {"a", "b.c", "late", "tags", "tags,late", "b.c,a,tags.0"};
enum { MEMBERS_N = sizeof members / sizeof *members };
enum { WALKED_BYTES = 16 * 1024 }; /* outside of strings */

/* In some documents the last field lies about where a write stops searching. */
static void write_body(struct random *r, char *out) {
  const int filler = random_below(r, 10) == 0 ? (int)(WALKED_BYTES - random_below(r, 60)) : 0;
  out += sprintf(out, "{");
  if (random_below(r, 4) > 0) out += sprintf(out, "\"a\":%d,", (int)random_below(r, 20));
  if (random_below(r, 3) > 0) out += sprintf(out, "\"b\":{\"c\":\"%d\"},", (int)random_below(r, 5));
  out += sprintf(out, "\"tags\":[%d", (int)random_below(r, 3));
  for (uint64_t n = random_below(r, random_below(r, 5) == 0 ? 2 * SHORT_ARRAY_ELEMENTS_MAX : 3); n > 0; n--)
    out += sprintf(out, ",%d", (int)random_below(r, 9));
  out += sprintf(out, "]%*s", filler, "");
  if (random_below(r, 3) > 0) out += sprintf(out, ",\"late\":%d", (int)random_below(r, 1000));
  sprintf(out, "}");
}

static void change(struct store *store, struct random *r) {
  char id[8], body[2 * WALKED_BYTES];
  const uint64_t index = store_revision(store) + 1;
  const char *member = members[random_below(r, MEMBERS_N)];
  sprintf(id, "%d", (int)random_below(r, 300));
  write_body(r, body);
  const uint64_t what = random_below(r, 1000);
  const struct command removal = delete_command("items", id), drop = drop_command("items");
  store_take_index_work_count(store); /* as after each entry; otherwise long arrays would be deferred */
  if (what == 0) outcome(store, index, &drop);
  if (what > 0 && what < 10) declare(store, "items", member);
  if (what >= 10 && what < 15) undeclare(store, "items", member);
  if (what >= 15 && what < 200) outcome(store, index, &removal);
  if (what >= 200) put(store, index, what < 250 ? "others" : "items", id, body);
  while (!store_step(store, 5)) continue;
  if (random_below(r, 2) == 0) store_build_indexes_step(store, 1 + random_below(r, 5));
}

TEST(they_are_as_if_built_anew) {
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
    while (!store_view_free_step(view, 10)) continue;
    store_view_free(of_anew);
    store_free(anew);
    bytes_close(&image);
  }
  assert_true(compared > 30);
  while (!store_free_step(store, 10)) continue;
}

/* Goal: whoever puts a text into the store that ends too early keeps no node busy for ever. All ways there
 * refuse it, but the store does not rely on that. */
TEST(a_text_that_is_cut_off_has_an_end) {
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

TEST(a_name_is_a_compound_or_one_field) {
  static const struct {
    const char *name;
    size_t fields_n;
    const char *last;
  } cases[] = {{"a", 1, "a"},
               {"a,b.c", 2, "b.c"},
               {"a,b,c,/d.e", 4, "/d.e"},
               {"a,b,c,d,e", 1, "a,b,c,d,e"},
               {"a,", 1, "a,"},
               {",a", 1, ",a"},
               {"a,,b", 1, "a,,b"},
               {"a,/a", 1, "a,/a"},
               {"a.,b", 1, "a.,b"},
               {"a,/~", 1, "a,/~"},
               {"/*", 1, "/*"}};
  struct slice fields[INDEX_FIELDS_MAX];
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    assert_int_equal(index_name_fields(slice_of(cases[i].name), fields), cases[i].fields_n);
    assert_true(slice_is(fields[cases[i].fields_n - 1], cases[i].last));
  }
  assert_int_equal(index_name_fields(slice_of("*"), fields), 0);
}

/* Writes documents with the ids a, b, c and so on, and returns a view with the index. */
static struct store_view *view_of(const char *name, const char *const *bodies, size_t n,
                                  struct field_index *index) {
  struct store *store = store_new(test_hash_key);
  declare(store, "items", name);
  build_all(store);
  for (size_t i = 0; i < n; i++) put(store, 2 + i, "items", (char[]){(char)('a' + i), 0}, bodies[i]);
  struct store_view *view = store_view_take_documents(store);
  store_free(store);
  assert_true(find_index(view, name, index));
  return view;
}

static void assert_ids(const struct field_tree *tree, const char *ids) {
  struct field_cursor cursor = {.tree = tree};
  char found[32] = {0};
  assert_int_equal(field_tree_entry_count(tree), strlen(ids));
  for (size_t i = 0; ids[i] != 0; i++) found[i] = store_record_id(field_cursor_document(&cursor, i)).at[0];
  assert_string_equal(found, ids);
}

TEST(a_compound_orders_field_after_field) {
  static const char *const bodies[] = {"{}",
                                       "{\"s\":\"a\\u0001\",\"n\":0}",
                                       "{\"s\":\"a\\u0000\",\"n\":1}",
                                       "{\"s\":\"a\"}",
                                       "{\"s\":\"a\",\"n\":10}",
                                       "{\"n\":9,\"s\":\"a\"}",
                                       "{\"s\":\"\",\"n\":[]}",
                                       "{\"s\":1.01,\"n\":null}",
                                       "{\"s\":1,\"n\":\"z\"}",
                                       "{\"s\":-1,\"n\":0}",
                                       "{\"s\":-1.01,\"n\":1}"};
  struct field_index index = {0};
  struct store_view *view = view_of("s,n", bodies, sizeof bodies / sizeof *bodies, &index);
  assert_ids(index.values, "kjihgfedcba");
  struct field_key key;
  struct value_key part = {0}, wanted;
  value_key_of(&wanted, slice_of("\"a\""));
  field_key_clear(&key);
  field_key_append(&key, &wanted);
  assert_int_equal(field_tree_prefix_begin(index.values, field_key_slice(&key)), 5);
  assert_int_equal(field_tree_prefix_end(index.values, field_key_slice(&key)), 8);

  field_cursor_key(&(struct field_cursor){.tree = index.values}, 8, &key);
  struct slice rest = field_key_slice(&key);
  value_key_of(&wanted, slice_of("\"a\\u0000\""));
  assert_true(key.is_exact && field_key_take_part(&rest, &part));
  assert_true(slice_equal(value_key_slice(&part), value_key_slice(&wanted)));
  assert_int_equal(field_key_prefix_bytes(field_key_slice(&key), 1), key.n - rest.n);
  store_view_free(view);
}

/* Returns a document with a field x that repeats a text, and more fields behind it. */
static struct bytes long_body(const char *open, const char *text, size_t times, const char *close) {
  struct bytes body = {0};
  bytes_printf(&body, "{\"x\":%s", open);
  for (size_t i = 0; i < times; i++) bytes_append_string(&body, text);
  bytes_append(&body, close, strlen(close) + 1);
  return body;
}

/* The strings differ behind their keys, so the second field says nothing about the order. */
TEST(a_key_ends_behind_an_inexact_part) {
  struct bytes a = long_body("\"", "s", 200, "1\",\"n\":2}"), b = long_body("\"", "s", 200, "2\",\"n\":1}");
  const char *const bodies[] = {(const char *)a.data, (const char *)b.data};
  struct field_index index = {0};
  struct store_view *view = view_of("x,n", bodies, 2, &index);
  struct field_key key;
  assert_ids(index.values, "ab");
  field_cursor_key(&(struct field_cursor){.tree = index.values}, 0, &key);
  assert_false(key.is_exact);
  assert_int_equal(field_tree_prefix_end(index.values, field_key_slice(&key)), 2);
  store_view_free(view);
  bytes_close(&a);
  bytes_close(&b);
}

TEST(an_array_has_an_entry_for_each_different_element) {
  struct bytes most = long_body("[", "3,", INDEX_ELEMENTS_MAX - 1, "4]}");
  struct bytes more = long_body("[", "3,", INDEX_ELEMENTS_MAX, "4]}");
  const char *const bodies[] = {"{\"x\":[2, 1,2.0,[0],{},\"1\"],\"n\":2}",
                                "{\"x\":[1],\"n\":1}",
                                "{\"x\":\"1\"}",
                                "{\"x\":[]}",
                                (const char *)most.data,
                                (const char *)more.data};
  struct field_index index = {0};
  struct store_view *view = view_of("x,n", bodies, sizeof bodies / sizeof *bodies, &index);
  assert_ids(index.values, "cbadef");
  assert_ids(index.elements, "fbaaeeaa");
  assert_int_equal(field_tree_unknown_key_count(index.values), 0);
  assert_int_equal(field_tree_unknown_key_count(index.elements), 1);
  store_view_free(view);
  bytes_close(&most);
  bytes_close(&more);
}

TEST(a_field_behind_a_long_text_is_known) {
  struct bytes texts[] = {
      long_body("\"", "Plain text", 100000, "\",\"n\":2}"),
      long_body("\"", "A line of text with a \\\"quote\\\" in it.\\n", 2000, "\",\"n\":1}"),
      long_body("\"", "Plain text", 10000, "\"}"),
      long_body("[", "0,", WALKED_BYTES, "0],\"n\":3}"),
      long_body("\"", "\\n", WALKED_BYTES + 1, "\",\"n\":3}"),
      long_body("\"", "Plain text", 110000, "\",\"n\":3}")};
  enum { N = sizeof texts / sizeof *texts };
  const char *bodies[N];
  for (size_t i = 0; i < N; i++) bodies[i] = (const char *)texts[i].data;
  struct field_index index = {0};
  struct store_view *view = view_of("n", bodies, N, &index);
  assert_ids(index.values, "defbac");
  assert_int_equal(field_tree_unknown_key_count(index.values), 3);
  assert_ids(index.elements, "def");
  store_view_free(view);
  for (size_t i = 0; i < N; i++) bytes_close(&texts[i]);
}

TEST(an_index_serves_while_its_caseless_tree_is_built) {
  static const char *const bodies[] = {"{\"s\":\"b\"}", "{\"s\":\"C\"}", "{\"s\":\"\\u00c1\"}"};
  /* The writes come after each number of steps in turn, until the build ends before them. */
  struct store_index status = {0};
  for (size_t steps = 0; !status.is_ready; steps++) {
    struct store *store = store_new(test_hash_key);
    struct field_index index = {0};
    declare(store, "items", "s");
    for (size_t i = 0; i < 3; i++) put(store, 2 + i, "items", (char[]){(char)('a' + i), 0}, bodies[i]);
    build_all(store);
    store_add_caseless_order(store, slice_of("items"), slice_of("s"));
    for (size_t i = 0; i < steps; i++) store_build_indexes_step(store, 1);
    put(store, 5, "items", "a", "{\"s\":\"d\"}");
    put(store, 6, "items", "d", "{\"s\":\"E\"}");
    assert_true(store_index_at(store, 0, &status));
    struct store_view *during = store_view_take_documents(store);
    build_all(store);
    assert_true(find_index(during, "s", &index));
    assert_ids(index.values, "bdac");
    assert_int_equal(index.caseless != NULL, status.is_ready);

    struct store_view *after = store_view_take_documents(store);
    struct store_index built;
    assert_true(find_index(after, "s", &index) && store_index_at(store, 0, &built));
    assert_ids(index.caseless, "cbad");
    assert_int_equal(built.documents, 4);
    assert_int_equal(built.memory_bytes,
                     index.values->bytes + index.caseless->bytes + index.values->numbers->bytes);
    store_view_free(during);
    store_view_free(after);
    store_free(store);
  }
}

/* ---- Long arrays ---- */

enum { LONG_DOCUMENTS = 40, TURN_WORK = 512, TURN_WORK_MAX = 6 * TURN_WORK };

/* Writes a document whose array has the n numbers from `first` on. */
static const char *array_body(struct bytes *body, size_t first, size_t n, size_t counter) {
  body->n = 0;
  for (size_t i = 0; i < n; i++) bytes_printf(body, "%s%zu", i == 0 ? "{\"x\":[" : ",", first + i);
  bytes_printf(body, "],\"counter\":%zu}", counter);
  return bytes_text(body);
}

/* Checks that each document has all its elements, or is a candidate for any. Returns the number of the
 * latter. */
static uint64_t count_deferred(const struct store *store, uint64_t elements) {
  struct store_view *view = store_view_take_documents(store);
  struct field_index index = {0};
  assert_true(find_index(view, "x", &index));
  const uint64_t n = field_tree_unknown_key_count(index.elements);
  assert_int_equal(field_tree_entry_count(index.elements),
                   n + (store_count(store, slice_of("items")) - n) * elements);
  store_view_free(view);
  return n;
}

static void apply_in_short_turns(struct store *store, const struct command *command, uint64_t elements) {
  struct bytes entry = {0};
  struct store_result result;
  command_encode(command, bytes_reserve(&entry, command_size(command)));
  for (int error = CORACLE_EBUSY; error != 0 || !store_index_work_is_done(store);) {
    if (error != 0)
      error = store_apply_in_steps(store, store_revision(store) + 1, entry.data, command_size(command),
                                   TURN_WORK, &result);
    assert_true(error == 0 || error == CORACLE_EBUSY);
    assert_in_range(store_take_index_work_count(store), 0, TURN_WORK_MAX);
    assert_in_range(store_build_indexes_step(store, TURN_WORK), 0, TURN_WORK_MAX);
    count_deferred(store, elements);
  }
  assert_int_equal(count_deferred(store, elements), 0);
  store_result_close(&result);
  bytes_close(&entry);
}

/* Writes or deletes all documents in one entry, in turns as a node does. */
static void write_in_short_turns(struct store *store, const char *body, uint64_t elements) {
  struct command operations[LONG_DOCUMENTS];
  char ids[LONG_DOCUMENTS][2] = {{0}};
  for (size_t i = 0; i < LONG_DOCUMENTS; i++) {
    ids[i][0] = (char)('A' + i);
    operations[i] = body != NULL ? put_command("items", ids[i], body) : delete_command("items", ids[i]);
  }
  const struct command batch = {
      .type = COMMAND_BATCH, .operations = operations, .operations_n = LONG_DOCUMENTS};
  apply_in_short_turns(store, &batch, elements);
}

/* The shorter array fits into a document that is otherwise not scanned ahead. */
TEST(a_batch_of_long_arrays_takes_several_short_turns) {
  for (size_t n = INDEX_ELEMENTS_MAX / 4; n <= INDEX_ELEMENTS_MAX; n *= 4) {
    struct store *store = store_new(test_hash_key);
    declare(store, "items", "x");
    build_all(store);
    for (size_t first = 0; first <= n; first += n) {
      struct bytes body = {0};
      write_in_short_turns(store, array_body(&body, first, n, 0), n);
      bytes_close(&body);
    }
    write_in_short_turns(store, NULL, n);
    assert_int_equal(store_documents(store), 0);
    store_free(store);
  }
}

static struct store *store_with_most_indexes(void) {
  struct store *store = store_new(test_hash_key);
  for (int i = 0; i < STORE_INDEXES_OF_ONE_MAX; i++) {
    char name[16];
    sprintf(name, "x,%c", 'a' + i);
    assert_int_equal(store_declare_index(store, slice_of("items"), slice_of(i == 0 ? "x" : name), true),
                     STORE_CREATED);
  }
  build_all(store);
  return store;
}

/* Alone, in a transaction of one, in a small transaction, and in one that is staged. */
TEST(one_document_with_long_arrays_in_all_indexes_takes_several_short_turns) {
  static const size_t sizes[] = {0, 1, 2, COMMAND_SMALL_TRANSACTION_MAX + 1};
  struct command operations[COMMAND_SMALL_TRANSACTION_MAX + 1];
  char ids[COMMAND_SMALL_TRANSACTION_MAX + 1][4];
  struct store *store = store_with_most_indexes();
  struct bytes body = {0};
  operations[0] = put_command("items", "long", array_body(&body, 0, INDEX_ELEMENTS_MAX, 0));
  for (int i = 1; i <= COMMAND_SMALL_TRANSACTION_MAX; i++) {
    sprintf(ids[i], "%d", i);
    operations[i] = put_command("others", ids[i], "{}");
  }
  apply_in_short_turns(store, operations, INDEX_ELEMENTS_MAX);
  for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
    const struct command all = {
        .type = COMMAND_TRANSACTION, .operations = operations, .operations_n = sizes[i]};
    /* The write replaces all elements, one, and none. */
    for (size_t k = 0; k < 3; k++) {
      array_body(&body, (i + 1) * 2 * INDEX_ELEMENTS_MAX + (k > 0), INDEX_ELEMENTS_MAX, k);
      operations[0].body = slice_of_bytes(&body);
      apply_in_short_turns(store, sizes[i] == 0 ? operations : &all, INDEX_ELEMENTS_MAX);
    }
  }
  bytes_close(&body);
  store_free(store);
}

/* ---- What a write touches ---- */

enum { LIKES = 800, POSTS = 4 };

/* A document alone, or all in one entry. The last kind is staged. */
static const struct {
  enum command_type type;
  size_t n;
} entry_kinds[] = {{COMMAND_PUT, 1},
                   {COMMAND_BATCH, POSTS},
                   {COMMAND_TRANSACTION, POSTS},
                   {COMMAND_TRANSACTION, COMMAND_SMALL_TRANSACTION_MAX + 1}};
enum { ENTRY_KINDS = sizeof entry_kinds / sizeof *entry_kinds };

/* Applies an entry in steps as a node does, but leaves its deferred arrays as they are. */
static void apply_in_steps(struct store *store, const struct command *command) {
  struct bytes entry = {0};
  struct store_result result;
  command_encode(command, bytes_reserve(&entry, command_size(command)));
  do store_take_index_work_count(store);
  while (store_apply_in_steps(store, store_revision(store) + 1, entry.data, command_size(command), TURN_WORK,
                              &result) == CORACLE_EBUSY);
  store_result_close(&result);
  bytes_close(&entry);
}

static void write_posts(struct store *store, size_t kind, const char *body) {
  struct command operations[COMMAND_SMALL_TRANSACTION_MAX + 1];
  char ids[COMMAND_SMALL_TRANSACTION_MAX + 1][4];
  for (size_t i = 0; i < entry_kinds[kind].n; i++) {
    sprintf(ids[i], "%d", (int)i);
    operations[i] = i < POSTS ? put_command("items", ids[i], body) : put_command("others", ids[i], "{}");
  }
  const struct command all = {
      .type = entry_kinds[kind].type, .operations = operations, .operations_n = entry_kinds[kind].n};
  apply_in_steps(store, all.type == COMMAND_PUT ? operations : &all);
}

static struct store *store_with_posts(bool has_most_indexes) {
  struct store *store = has_most_indexes ? store_with_most_indexes() : store_new(test_hash_key);
  struct bytes body = {0};
  declare(store, "items", "x");
  write_posts(store, 1, array_body(&body, 0, LIKES, 0));
  build_all(store);
  bytes_close(&body);
  return store;
}

/* Counts the leaves of a tree that an earlier version of it does not share. */
static size_t count_new_leaves(const struct field_tree *earlier, const struct field_tree *tree) {
  size_t n = 0;
  for (struct field_cursor a = {.tree = tree}; a.first + a.n < tree->entries;) {
    bool is_shared = false;
    field_cursor_document(&a, a.first + a.n);
    for (struct field_cursor b = {.tree = earlier}; !is_shared && b.first + b.n < earlier->entries;) {
      field_cursor_document(&b, b.first + b.n);
      is_shared = a.leaf == b.leaf;
    }
    n += !is_shared;
  }
  return n;
}

/* Method: a view shares the trees, so a write copies each leaf that it touches. That leaf may split. */
TEST(a_write_touches_only_the_entries_that_change) {
  static const struct {
    size_t first, n, leaves; /* of the array in turn, and the leaves with the difference */
  } writes[] = {{0, LIKES, 0}, {0, LIKES + 1, 1}, {1, LIKES, 1}};
  struct bytes body = {0};
  for (size_t run = 0; run < 2 * ENTRY_KINDS; run++) {
    const size_t kind = run % ENTRY_KINDS, posts = (size_t)smaller_of(entry_kinds[kind].n, POSTS);
    struct store *store = store_with_posts(run >= ENTRY_KINDS);
    for (size_t i = 0; i < sizeof writes / sizeof *writes; i++) {
      struct field_index before = {0}, after = {0};
      struct store_view *old_view = store_view_take_documents(store);
      write_posts(store, kind, array_body(&body, writes[i].first, writes[i].n, i + 1));
      struct store_view *view = store_view_take_documents(store);
      assert_true(find_index(old_view, "x", &before) && find_index(view, "x", &after));
      assert_ptr_equal(after.values->root, before.values->root);
      assert_in_range(count_new_leaves(before.elements, after.elements), writes[i].leaves,
                      2 * writes[i].leaves);
      assert_int_equal(after.elements->entries, POSTS * LIKES + posts * (writes[i].n - LIKES));
      struct bytes lines[] = {entries_of(old_view, "x"), entries_of(view, "x")}; /* checks the documents */
      bytes_close(&lines[0]);
      bytes_close(&lines[1]);
      store_view_free(old_view);
      store_view_free(view);
    }
    store_free(store);
  }
  bytes_close(&body);
}

TEST(one_more_element_is_one_change) {
  struct store *store = store_with_posts(false);
  struct store_record *old = store_record_ref(store_get(store, slice_of("items"), slice_of("0")));
  struct bytes body = {0};
  write_posts(store, 0, array_body(&body, 0, LIKES + 1, 0));
  struct json_paths paths = {0};
  struct field_values before, after;
  struct field_entries entries = {0};
  struct field_batch batch = {0};
  const struct declared_index *index = store->indexes.all;
  const struct field_span fields = declaration_add_fields(index->declaration, declared_trees(index), &paths);
  field_values_find(&before, &paths, old);
  field_values_find(&after, &paths, store_get(store, slice_of("items"), slice_of("0")));
  field_entries_update(&entries, fields, &before, &after, &batch, false);
  assert_int_equal(batch.n, 1);
  assert_true(batch.changes[0].tree == &entries.trees[TREE_ELEMENTS] && !batch.changes[0].removes);
  store_record_unref(old);
  bytes_close(&body);
  store_free(store);
}

TEST(a_write_of_other_fields_counts_only_the_index_of_words) {
  struct store *store = store_new(test_hash_key);
  declare(store, "items", "a");
  declare(store, "items", "b");
  declare(store, "items", "*");
  put(store, 4, "items", "x", "{\"a\":1,\"n\":1}");
  const struct store_record *old = store_get(store, slice_of("items"), slice_of("x"));
  assert_int_equal(store_count_touched_indexes(store, old, slice_of("{\"a\":1,\"n\":2}")), 1);
  assert_int_equal(store_count_touched_indexes(store, old, slice_of("{\"a\":2,\"n\":1}")), 3);
  store_free(store);
}

TEST(a_moved_record_touches_no_tree) {
  struct store *store = store_with_posts(false);
  struct field_index before = {0}, after = {0};
  struct store_view *old_view = store_view_take_documents(store);
  while (store->defragmented.tree == 0) /* the tree of documents */
    store_defragment_step(store, &(struct slab_mover){.moves_all = true}, 1, UINT32_MAX);
  struct store_view *view = store_view_take_documents(store);
  assert_true(find_index(old_view, "x", &before) && find_index(view, "x", &after));
  assert_ptr_equal(after.values->root, before.values->root);
  assert_ptr_equal(after.elements->root, before.elements->root);
  for (uint64_t rank = 0; rank < POSTS; rank++) {
    const struct store_record *moved =
        field_cursor_document(&(struct field_cursor){.tree = after.values}, rank);
    assert_ptr_equal(moved, store_get(store, slice_of("items"), store_record_id(moved)));
    assert_ptr_not_equal(moved, field_cursor_document(&(struct field_cursor){.tree = before.values}, rank));
  }
  store_view_free(old_view);
  store_view_free(view);
  store_free(store);
}

/* Method: batches change a few elements of long arrays, or all. Some writes fail, and some name a document
 * again. A second store gets the same batches at once, and so compares nothing ahead of them. */
TEST(arrays_that_are_compared_ahead_get_the_right_entries) {
  enum { WRITES = 6, IDS = 8, ELEMENTS = SHORT_ARRAY_ELEMENTS_MAX };
  struct random r = {11};
  struct store *stepped = store_new(test_hash_key), *at_once = store_new(test_hash_key);
  struct bytes bodies[WRITES] = {{0}};
  declare(stepped, "items", "x");
  declare(at_once, "items", "x");
  for (int round = 0; round < 400; round++) {
    struct command operations[WRITES];
    char ids[WRITES][2] = {{0}};
    for (size_t i = 0; i < WRITES; i++) {
      const size_t first = random_below(&r, 8) == 0 ? 1000 : random_below(&r, 2);
      ids[i][0] = (char)('a' + random_below(&r, IDS));
      array_body(&bodies[i], first, ELEMENTS + random_below(&r, 4), random_below(&r, 2));
      operations[i] = random_below(&r, 12) == 0 ? delete_command("items", ids[i])
                                                : put_command("items", ids[i], bytes_text(&bodies[i]));
      if (random_below(&r, 5) > 0) continue;
      operations[i].condition = COMMAND_IF_REVISION;
      operations[i].revision = 1;
    }
    const struct command batch = {.type = COMMAND_BATCH, .operations = operations, .operations_n = WRITES};
    apply_in_steps(stepped, &batch);
    outcome(at_once, store_revision(at_once) + 1, &batch);
    if (round % 4 == 0) continue; /* some arrays stay deferred */
    build_all(stepped);
    build_all(at_once);
    struct store_view *a = store_view_take_documents(stepped), *b = store_view_take_documents(at_once);
    struct bytes found = entries_of(a, "x"), wanted = entries_of(b, "x");
    assert_true(found.n > 0 && slice_equal(slice_of_bytes(&found), slice_of_bytes(&wanted)));
    assert_int_equal(stepped->indexes.all->contents.entries.long_n,
                     at_once->indexes.all->contents.entries.long_n);
    bytes_close(&found);
    bytes_close(&wanted);
    store_view_free(a);
    store_view_free(b);
  }
  for (size_t i = 0; i < WRITES; i++) bytes_close(&bodies[i]);
  store_free(stepped);
  store_free(at_once);
}

/* The first write is passed while the index has no long array yet, and the second is compared. */
TEST(a_comparison_serves_only_its_own_write) {
  struct store *store = store_new(test_hash_key);
  struct bytes bodies[3] = {{0}}, filler = long_body("\"", "x", 20000, "\"}"), entry = {0};
  for (size_t i = 0; i < 3; i++) array_body(&bodies[i], i, 2 * SHORT_ARRAY_ELEMENTS_MAX, 0);
  put(store, 1, "items", "a", bytes_text(&bodies[0]));
  put(store, 2, "others", "b", (const char *)filler.data);
  declare(store, "items", "x");
  declare(store, "others", "y");
  const struct command operations[] = {put_command("items", "a", bytes_text(&bodies[1])),
                                       delete_command("others", "b"),
                                       put_command("items", "a", bytes_text(&bodies[2]))};
  const struct command batch = {.type = COMMAND_BATCH, .operations = operations, .operations_n = 3};
  struct store_result result;
  command_encode(&batch, bytes_reserve(&entry, command_size(&batch)));
  assert_int_equal(store_apply_in_steps(store, 5, entry.data, command_size(&batch), 0, &result),
                   CORACLE_EBUSY);
  build_all(store);
  assert_int_equal(store_apply_in_steps(store, 5, entry.data, command_size(&batch), TURN_WORK, &result), 0);
  assert_int_equal(count_deferred(store, 2 * SHORT_ARRAY_ELEMENTS_MAX), 0);
  assert_int_equal(outcome(store, 6, (struct command[]){delete_command("items", "a")}), STORE_DELETED);
  assert_int_equal(count_deferred(store, 0), 0);
  store_result_close(&result);
  for (size_t i = 0; i < 3; i++) bytes_close(&bodies[i]);
  bytes_close(&filler);
  bytes_close(&entry);
  store_free(store);
}

/* ---- Memory ---- */

/* A follower that lacks memory stops there. It must get the memory back, and must not turn in vain. */
TEST(a_store_that_stops_in_a_staged_transaction_frees_removed_indexes_and_rests) {
  enum { DOCUMENTS = 600 };
  static struct command operations[DOCUMENTS];
  char ids[DOCUMENTS][4];
  struct store *store = store_new(test_hash_key);
  for (int i = 0; i < DOCUMENTS; i++) {
    sprintf(ids[i], "%d", i);
    put(store, store_revision(store) + 1, "items", ids[i], "{}");
    operations[i] = delete_command("items", ids[i]);
  }
  declare(store, "items", "removed");
  build_all(store);
  undeclare(store, "items", "removed");
  declare(store, "items", "unbuilt");
  const struct command all = {
      .type = COMMAND_TRANSACTION, .operations = operations, .operations_n = DOCUMENTS};
  struct bytes entry = {0};
  struct store_result result;
  command_encode(&all, bytes_reserve(&entry, command_size(&all)));
  assert_int_equal(store_apply_in_steps(store, store_revision(store) + 1, entry.data, command_size(&all),
                                        TURN_WORK, &result),
                   CORACLE_EBUSY);
  assert_int_equal(store->indexes.removed_n, 1);
  while (store_has_index_work(store)) assert_true(store_build_indexes_step(store, TURN_WORK) > 0);
  assert_int_equal(store->indexes.removed_n, 0);
  assert_false(store_index_work_is_done(store));
  bytes_close(&entry);
  store_free(store);
}

/* The batch replaces the first document twice, so only its first version was scanned ahead. */
TEST(an_entry_waits_until_its_long_documents_are_scanned) {
  struct store *store = store_new(test_hash_key);
  struct bytes body = long_body("\"", "x", 20000, "\",\"n\":1}"), entry = {0};
  const char *text = (const char *)body.data;
  declare(store, "items", "n");
  build_all(store);
  put(store, 2, "items", "a", text);
  put(store, 3, "items", "b", text);
  put(store, 4, "items", "c", text);
  const struct command operations[] = {put_command("items", "a", "{\"n\":3}"), delete_command("items", "b"),
                                       put_command("items", "a", "{\"n\":2}")};
  const struct command batch = {.type = COMMAND_BATCH, .operations = operations, .operations_n = 3};
  command_encode(&batch, bytes_reserve(&entry, command_size(&batch)));
  struct store_result result;
  store_take_index_work_count(store);
  for (int i = 0; i < 2; i++) {
    assert_int_equal(store_apply_in_steps(store, 5, entry.data, command_size(&batch), 0, &result),
                     CORACLE_EBUSY);
    assert_true(store_take_index_work_count(store) > 10);
    assert_int_equal(store_revision(store), 4);
  }
  assert_int_equal(store_apply_in_steps(store, 5, entry.data, command_size(&batch), 0, &result), 0);
  store_result_close(&result);

  struct store_view *view = store_view_take_documents(store);
  struct field_index index;
  assert_true(find_index(view, "n", &index));
  assert_ids(index.values, "ca");
  store_view_free(view);
  store_free(store);
  bytes_close(&entry);
  bytes_close(&body);
}

TEST(an_index_takes_at_most_32_bytes_a_document) {
  enum { ORDERS = 10000 };
  static const char *const names[] = {"user", "status", "created", "day", "tags", "status,created"};
  struct random random = {5};
  struct store *store = store_new(test_hash_key);
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) declare(store, "items", names[i]);
  build_all(store);
  for (int i = 0; i < ORDERS; i++) {
    char id[32], body[256];
    const int second = (int)random_below(&random, 3600);
    snprintf(id, sizeof id, "%026d", i);
    snprintf(body, sizeof body,
             "{\"user\":\"u%d\",\"status\":\"s%d\",\"created\":1700000%06d,\"day\":\"2024-05-01T10:%02d:%02d."
             "%03dZ\","
             "\"tags\":[\"t%d\",\"t%d\"]}",
             (int)random_below(&random, ORDERS / 10), i % 7, 37 * i, second / 60, second % 60, i % 1000,
             (int)random_below(&random, ORDERS / 50), (int)random_below(&random, ORDERS / 50));
    put(store, store_revision(store) + 1, "items", id, body);
  }
  struct store_index index;
  for (size_t i = 0; store_index_at(store, i, &index); i++)
    assert_in_range(index.memory_bytes, 4 * ORDERS, 32 * ORDERS);
  store_free(store);
}

enum { MANY = 1000, MANY_BYTES = 70 * MANY }; /* documents, and more than one index of them takes */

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
  store_set_account(store, memory_account_of(bytes, UINT64_MAX, UINT64_MAX));
  build_all(store);
}

TEST(a_build_waits_for_memory) {
  struct store *store = store_of_many();
  uint64_t bytes;
  store_set_account(store, memory_account_of(MANY_BYTES, UINT64_MAX, UINT64_MAX));
  assert_true(store_index_fits_in_memory(store, slice_of("items"), slice_of("a"), &bytes));
  uint64_t both_bytes;
  store_caseless_order_fits_in_memory(store, slice_of("items"), slice_of("a"), &both_bytes);
  assert_in_range(both_bytes + number_table_estimate_bytes(MANY), 2 * bytes, 2 * bytes + MANY);
  assert_in_range(bytes, 50 * MANY, 60 * MANY);
  declare(store, "items", "a");
  assert_false(
      store_index_fits_in_memory(store, slice_of("items"), slice_of("b"), &bytes)); /* beside the first */
  limit_and_build(store, MANY_BYTES / 7); /* less than its numbers take */
  assert_index(store, false, 0);
  limit_and_build(store, MANY_BYTES);
  assert_index(store, true, MANY);
  limit_and_build(store, 0);
  assert_index(store, true, MANY);
  store_free(store);
}

TEST(the_table_of_numbers_counts_once_and_goes_with_the_last_index) {
  struct store *store = store_of_many();
  const uint64_t used_bytes = slab_used_bytes();
  uint64_t first_bytes, second_bytes, sum = 0;
  store_index_fits_in_memory(store, slice_of("items"), slice_of("b"), &first_bytes);
  declare(store, "items", "b");
  limit_and_build(store, number_table_estimate_bytes(MANY));
  assert_true(store->indexes.all->lacks_memory);
  limit_and_build(store, MANY_BYTES);
  const struct field_entries *entries = &store->indexes.all->contents.entries;
  const uint64_t table_bytes = entries->numbers->bytes, tree_bytes = entries->trees[TREE_VALUES].bytes;
  assert_in_range(table_bytes, 8 * MANY, 10 * MANY);
  assert_true(MANY_BYTES - left_for_builds(store) >= table_bytes + tree_bytes);

  store_index_fits_in_memory(store, slice_of("items"), slice_of("c"), &second_bytes);
  assert_int_equal(first_bytes - second_bytes, number_table_estimate_bytes(MANY));
  declare(store, "items", "c");
  build_all(store);
  struct store_index index;
  for (size_t i = 0; store_index_at(store, i, &index); i++) sum += index.memory_bytes;
  assert_int_equal(sum, table_bytes + 2 * tree_bytes);
  undeclare(store, "items", "b");
  undeclare(store, "items", "c");
  build_all(store);
  assert_int_equal(slab_used_bytes(), used_bytes);
  store_free(store);
}

TEST(a_build_that_runs_short_frees_itself) {
  struct store *store = store_of_many();
  declare(store, "items", "a");
  store_set_account(store, memory_account_of(MANY_BYTES, UINT64_MAX, UINT64_MAX));
  store_build_indexes_step(store, MANY / 20);
  limit_and_build(store, 100);
  assert_index(store, false, 0);
  put(store, MANY + 2, "items", "1", "{}");
  limit_and_build(store, MANY_BYTES); /* the same attempt is not repeated */
  assert_index(store, false, 0);
  limit_and_build(store, 2 * (uint64_t)MANY_BYTES);
  assert_index(store, true, MANY);
  store_free(store);
}

TEST(an_index_does_not_grow_into_the_last_memory) {
  struct store *store = store_of_many();
  declare(store, "items", "a");
  build_all(store);
  store_set_account(store, memory_account_of(0, 0, UINT64_MAX));
  put(store, MANY + 2, "items", "1", "{\"a\":\"a text of some thirty characters\",\"b\":1}");
  assert_index(store, true, MANY);
  put(store, MANY + 3, "items", "new", "{\"a\":[\"an array needs a leaf of its own\"]}");
  assert_index(store, false, 0);
  const struct command drop = drop_command("items");
  outcome(store, MANY + 4, &drop);
  assert_index(store, true, 0);
  store_free(store);
}

TEST(an_index_that_gave_way_while_tiny_comes_back_when_it_fits) {
  struct store *store = store_new(test_hash_key);
  declare(store, "items", "a");
  build_all(store);
  store_set_account(store, memory_account_of(0, 0, UINT64_MAX));
  for (unsigned i = 1; i <= MANY; i++) {
    char id[8];
    snprintf(id, sizeof id, "%u", i);
    put(store, store_revision(store) + 1, "items", id, "{\"a\":\"a text of some thirty characters\"}");
  }
  limit_and_build(store, 0);
  assert_index(store, false, 0);
  limit_and_build(store, 2 * (uint64_t)MANY_BYTES);
  assert_index(store, true, MANY);
  store_free(store);
}

/* Replaces the documents by small ones whose arrays have many different elements. */
static void put_arrays(struct store *store, uint64_t *revision, int documents) {
  for (int i = 0; i < documents; i++) {
    char id[16];
    struct bytes body = {0};
    snprintf(id, sizeof id, "%d", i);
    for (int k = 0; k < SHORT_ARRAY_ELEMENTS_MAX; k++)
      bytes_printf(&body, "%s%d", k == 0 ? "{\"a\":[" : ",", k);
    bytes_append_string(&body, "]}");
    put(store, ++*revision, "items", id, bytes_text(&body));
    bytes_close(&body);
  }
}

TEST(replacements_do_not_grow_an_index_into_the_last_memory) {
  struct store *store = store_of_many();
  uint64_t revision = MANY + 1;
  declare(store, "items", "a");
  build_all(store);
  store_set_account(store, memory_account_of(0, 0, UINT64_MAX));
  put_arrays(store, &revision, 100);
  assert_index(store, false, 0);
  store_free(store);
}

TEST(an_index_larger_than_the_documents_gives_way_without_a_write) {
  enum { DOCUMENTS = 10000 };
  struct store *store = store_of_many();
  uint64_t revision = MANY + 1;
  declare(store, "items", "a");
  build_all(store);
  put_arrays(store, &revision, DOCUMENTS);
  limit_and_build(store, 0);
  assert_index(store, false, 0);
  store_free(store);
}

TEST(dropping_a_small_collection_leaves_nothing_to_free) {
  struct store *store = store_new(test_hash_key);
  const struct command drop = drop_command("items");
  declare(store, "items", "a");
  declare(store, "items", "*");
  build_all(store);
  put(store, store_revision(store) + 1, "items", "1", "{\"a\":\"text\"}");
  outcome(store, store_revision(store) + 1, &drop);
  assert_true(store_index_work_is_done(store));
  store_free(store);
}
