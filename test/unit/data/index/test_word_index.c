/* Goal: the index of words gives every match of a search exactly once, and few other documents, whatever was
 * written; a view keeps its own; and its memory follows the documents. */
#include <stdio.h>

#include "filter/signature.h"
#include "store/field_index.h"
#include "store/internal.h"
#include "store_images.h"
#include "unit.h"

enum { IDS = 20000 };

static struct store *store_with_index(void) {
  const struct command command = {
      .type = COMMAND_DECLARE_INDEX, .collection = slice_of("c"), .id = slice_of("*")};
  struct store *store = store_new(test_hash_key);
  assert_int_equal(outcome(store, 1, &command), STORE_CREATED);
  return store;
}

/* Deletes the document if `body` is NULL. */
static void write_document(struct store *store, unsigned number, const char *body) {
  char id[16];
  snprintf(id, sizeof id, "%u", number);
  const struct command command = body != NULL ? put_command("c", id, body) : delete_command("c", id);
  outcome(store, store_revision(store) + 1, &command);
}

static uint64_t memory_of(const struct store *store) {
  struct store_index index;
  assert_true(store_find_index(store, slice_of("c"), slice_of("*"), &index));
  return index.memory_bytes;
}

static unsigned number_of(const struct store_record *record) {
  const struct slice id = store_record_id(record);
  unsigned number = 0;
  for (size_t i = 0; i < id.n; i++) number = number * 10 + (unsigned)(id.at[i] - '0');
  return number;
}

/* Compares the candidates with a scan, and returns their number. */
static size_t check_search(const struct store_view *view, const char *words) {
  const struct slice collection = slice_of("c");
  struct query query = {0};
  struct evaluator evaluator = {.query = &query};
  struct bytes fault = {0};
  struct word_reader reader;
  bool is_given[IDS] = {0};
  size_t n = 0;
  assert_true(query_set_search(&query, slice_of(words), &fault));
  assert_true(word_reader_open(&reader, store_view_word_index(view, collection), &query));
  while (!word_reader_is_at_end(&reader)) {
    size_t budget = 1;
    const struct store_record *record = word_reader_next(&reader, &budget);
    if (record == NULL) continue;
    assert_ptr_equal(record,
                     record_tree_find(store_view_documents(view), collection, store_record_id(record)));
    assert_false(is_given[number_of(record)]);
    is_given[number_of(record)] = true;
    n++;
  }
  for (const struct store_record *record = store_view_after(view, collection, (struct slice){0});
       record != NULL; record = store_view_after(view, collection, store_record_id(record))) {
    size_t budget = SIZE_MAX;
    evaluator_begin(&evaluator, store_record_body(record));
    if (evaluator_step(&evaluator, &budget) == EVALUATION_HOLDS) assert_true(is_given[number_of(record)]);
  }
  evaluator_close(&evaluator);
  query_close(&query);
  return n;
}

static unsigned below(uint64_t *seed, unsigned n) {
  *seed = *seed * UINT64_C(6364136223846793005) + 1442695040888963407;
  return (unsigned)(*seed >> 33) % n;
}

/* Most documents have one of a few sizes, so that their classes have several blocks. */
static void write_random_document(struct store *store, uint64_t *seed, unsigned number) {
  static const char *const parts[] = {"Lamp", "\xc3\x96l", "O\\u0308L", "stra\xc3\x9f\x65", " ",    "\\\"",
                                      "\\n",  "77",        "x",         "\\u004cAMP",       "\",\""};
  struct bytes body = {0};
  const int padding = below(seed, 40) == 0 ? 1 << below(seed, 18) : 20;
  bytes_printf(&body, "{\"name\" :%*s[\"", padding, "");
  for (unsigned n = below(seed, 6); n > 0; n--)
    bytes_append_string(&body, parts[below(seed, sizeof parts / sizeof parts[0])]);
  bytes_append(&body, "\"]}", sizeof "\"]}");
  write_document(store, number, (const char *)body.data);
  bytes_close(&body);
}

static void check_searches(const struct store_view *view) {
  static const char *const searches[] = {"lamp", "ollamp", "STRASSE 77", "\"l x\"", "p\"x", "7\nl"};
  for (size_t i = 0; i < sizeof searches / sizeof searches[0]; i++) check_search(view, searches[i]);
}

/* Each pair is also compared in the other direction. */
TEST(a_signature_stays_only_if_no_string_changes) {
  enum { BITS = 1024 };
  static const struct {
    const char *one, *other;
    bool stays;
  } pairs[] = {
      {"{\"n\":9,\"s\":\"lamp\"}", "{\"n\":10,\"s\":\"lamp\"}", true},
      {"{\"s\":\"la\\\"mp\",\"n\":true}", "{\"s\":\"la\\\"mp\",\"n\":[1]}", true},
      {"{\"s\":[\"lamp\"]}", "{\"s\":[1,\"lamp\"]}", true},
      {"{\"s\":\"lamp 9\"}", "{\"s\":\"lamp 10\"}", false},
      {"{\"s\":\"lamp\"}", "{\"s\":\"lamps\"}", false},
      {"{\"s\":\"lamp\"}", "{\"s\":\"clamp\"}", false},
      {"{\"s\":\"\\\":123\"}", "{\"s\":\"\\\":456\"}", false},
      {"{\"s\":[\"lamp\",1]}", "{\"s\":{\"lamp\":1}}", false},
      {"{\"s\":1234}", "{\"s\":\"1234\"}", false},
  };
  for (size_t i = 0; i < sizeof pairs / sizeof pairs[0]; i++) {
    const struct slice one = slice_of(pairs[i].one), other = slice_of(pairs[i].other);
    uint64_t of_one[BITS / 64] = {0}, of_other[BITS / 64] = {0};
    signature_add_document(of_one, BITS, one);
    signature_add_document(of_other, BITS, other);
    assert_int_equal(memcmp(of_one, of_other, sizeof of_one) == 0, pairs[i].stays);
    assert_int_equal(signature_stays(one, other), pairs[i].stays);
    assert_int_equal(signature_stays(other, one), pairs[i].stays);
  }
}

TEST(views_find_all_matches_while_writes_go_on) {
  enum { DOCUMENTS = 3000, ROUNDS = 8 };
  struct store *store = store_with_index();
  struct store_view *view = NULL;
  uint64_t seed = 1;
  for (unsigned round = 0; round < ROUNDS; round++) {
    for (unsigned i = 0; i < DOCUMENTS; i++) {
      if (below(&seed, 8) < (round % 4 == 3 ? 7U : 1U))
        write_document(store, below(&seed, DOCUMENTS), NULL);
      else
        write_random_document(store, &seed, below(&seed, DOCUMENTS));
      if (round == 1) store_build_indexes_step(store, 1);
    }
    if (round == 0) continue;
    while (!store_index_work_is_done(store)) store_build_indexes_step(store, 100);
    if (view != NULL) check_searches(view);
    while (view != NULL && !store_view_free_step(view, 1)) continue;
    view = store_view_take_documents(store);
    check_searches(view);
  }
  for (unsigned i = 0; i < DOCUMENTS; i++) write_document(store, i, NULL);
  assert_int_equal(memory_of(store), 0);
  store_free(store);
  check_searches(view);
  store_view_free(view);
}

TEST(a_rare_word_has_few_candidates_in_little_memory) {
  struct store *store = store_with_index();
  char body[256];
  for (unsigned i = 0; i < IDS; i++) {
    snprintf(body, sizeof body,
             "{\"id\":\"o%07u\",\"user\":\"u%u\",\"status\":\"open\",\"total\":12.5,\"created\":1700000000,"
             "\"note\":\"leave it at the door x%u\",\"tags\":[\"t%u\",\"gift\"]}",
             i, i % 977, 100000 + i, i % 101);
    write_document(store, i, body);
  }
  uint64_t estimate;
  assert_true(store_index_fits_in_memory(store, slice_of("c"), slice_of("*"), &estimate));
  while (!store_index_work_is_done(store)) store_build_indexes_step(store, 100);
  assert_true(memory_of(store) < store_bytes(store) / 2);
  assert_true(memory_of(store) < estimate + estimate / 20);
  struct store_view *view = store_view_take_documents(store);
  assert_in_range(check_search(view, "x100077"), 1, IDS / 200);
  assert_in_range(check_search(view, "status"), 0, IDS / 200);
  assert_int_equal(check_search(view, "door"), IDS);
  store_view_free(view);
  store_free(store);
}

TEST(prose_leaves_few_candidates) {
  enum { DOCUMENTS = 2000, WORDS = 40 };
  struct store *store = store_with_index();
  struct bytes body = {0};
  uint64_t seed = 1;
  for (unsigned i = 0; i < DOCUMENTS; i++) {
    body.n = 0;
    bytes_append_string(&body, "{\"a\":\"");
    for (unsigned word = 0; word < WORDS; word++) {
      for (unsigned n = 2 + below(&seed, 6); n > 0; n--) bytes_printf(&body, "%c", 'a' + below(&seed, 26));
      bytes_append_string(&body, " ");
    }
    bytes_append_string(&body, "\"}");
    write_document(store, i, bytes_text(&body));
  }
  while (!store_index_work_is_done(store)) store_build_indexes_step(store, 100);
  struct store_view *view = store_view_take_documents(store);
  assert_in_range(check_search(view, "arbou"), 0, DOCUMENTS / 100);
  assert_in_range(check_search(view, "\"a b c d e f\""), 0, DOCUMENTS / 100);
  store_view_free(view);
  bytes_close(&body);
  store_free(store);
}

TEST(each_piece_of_a_text_has_only_grams_of_that_text) {
  enum { BITS = 1 << 16, CHARACTERS = 60 };
  static const char *const characters[] = {" ", " ", "a", "b", "c", "\xce\xb1", "\xe6\xb0\xb4"};
  uint64_t seed = 1;
  for (unsigned round = 0; round < 20; round++) {
    struct bytes body = {0};
    size_t starts[CHARACTERS + 1];
    bytes_append_string(&body, "{\"a\":\"");
    for (size_t i = 0; i <= CHARACTERS; i++) {
      starts[i] = body.n;
      bytes_append_string(&body, characters[below(&seed, sizeof characters / sizeof *characters)]);
    }
    bytes_append_string(&body, "\"}");
    uint64_t signature[BITS / 64] = {0};
    signature_add_document(signature, BITS, slice_of_bytes(&body));

    struct query query = {.words_n = 1};
    uint32_t grams[SIGNATURE_GRAMS_MAX];
    for (size_t from = 0; from < CHARACTERS; from++) {
      for (size_t to = from + 1; to <= CHARACTERS; to++) {
        query.words[0] = (struct slice){(const char *)body.data + starts[from], starts[to] - starts[from]};
        const size_t n = signature_query_grams(&query, grams);
        assert_true(n <= SIGNATURE_GRAMS_MAX);
        for (size_t i = 0; i < n; i++) {
          const uint32_t bit = signature_bit_of_gram(grams[i], BITS);
          assert_true(signature[bit / 64] >> bit % 64 & 1);
        }
      }
    }
    bytes_close(&body);
  }
}

/* Nobody takes the count of work here, so all these writes count as one long entry. */
TEST(pending_documents_are_candidates_until_they_are_signed) {
  enum { DOCUMENTS = 40 };
  static const int lengths[] = {200, 3000, 20000, 60000}; /* their blocks have 1,024 to 4 slots */
  struct store *store = store_with_index();
  struct bytes body = {0};
  char word[32];
  while (!store_index_work_is_done(store)) store_build_indexes_step(store, 100);
  for (unsigned i = 0; i < DOCUMENTS; i++) {
    body.n = 0;
    bytes_printf(&body, "{\"a\":\"word%uend%*s\"}", i, lengths[i % 4], "");
    write_document(store, i, bytes_text(&body));
  }
  write_document(store, DOCUMENTS - 1, NULL);
  struct store_view *pending = store_view_take_documents(store);
  assert_in_range(check_search(pending, "word38end"), DOCUMENTS / 2, DOCUMENTS);
  while (!store_index_work_is_done(store)) store_build_indexes_step(store, 100);

  /* Each removal moves another signature, and computes none. */
  for (unsigned i = 0; i < DOCUMENTS - 1; i += 3) write_document(store, i, NULL);
  assert_in_range(store_take_index_work_count(store), 1, 8 * DOCUMENTS);
  struct store_view *view = store_view_take_documents(store);
  for (unsigned i = 0; i < DOCUMENTS - 1; i++) {
    snprintf(word, sizeof word, "word%uend", i);
    assert_int_equal(check_search(view, word), i % 3 != 0);
    check_search(pending, word);
  }
  store_view_free(pending);
  store_view_free(view);
  bytes_close(&body);
  store_free(store);
}

/* The pieces in which a text is folded cut characters, and folding the longest text is given up. */
TEST(long_texts_that_fold_are_found) {
  struct store *store = store_with_index();
  struct bytes body = {0};
  for (unsigned i = 0; i < 12; i++) {
    body.n = 0;
    bytes_printf(&body, "{\"a\":\"%*s", 4085 + (int)i, "");
    for (unsigned n = 0; i == 0 && n < 20000; n++) bytes_append_string(&body, "\xef\xb7\xba");
    bytes_append_string(&body, "Vi\xe1\xbb\x87t Nam\"}");
    write_document(store, i, bytes_text(&body));
  }
  while (!store_index_work_is_done(store)) store_build_indexes_step(store, 100);
  struct store_view *view = store_view_take_documents(store);
  assert_int_equal(check_search(view, "\"viet nam\""), 12);
  store_view_free(view);
  bytes_close(&body);
  store_free(store);
}

static void assert_words_are_given_up(const struct store *store) {
  struct store_index index;
  assert_true(store_find_index(store, slice_of("c"), slice_of("*"), &index));
  assert_true(index.lacks_memory);
  assert_int_equal(index.memory_bytes, 0);
  struct store_view *view = store_view_take_documents(store);
  assert_null(store_view_word_index(view, slice_of("c")));
  store_view_free(view);
}

static void limit_and_build(struct store *store, uint64_t bytes) {
  store_set_account(store, memory_account_of(bytes, UINT64_MAX, UINT64_MAX));
  while (!store_index_work_is_done(store)) store_build_indexes_step(store, 100);
}

TEST(the_index_gives_way_when_memory_is_short_and_comes_back) {
  enum { DOCUMENTS = 2000 };
  struct store *store = store_with_index();
  for (unsigned i = 0; i < DOCUMENTS; i++) write_document(store, i, "{\"a\":\"apple\"}");
  limit_and_build(store, DOCUMENTS);
  assert_words_are_given_up(store);

  /* A longer document needs a block of another size class, whether it is new or not. */
  static const unsigned growing_ids[] = {0, DOCUMENTS};
  static const char *const longer_texts[] = {"{\"a\":\"a much longer text about a pear\"}",
                                             "{\"a\":\"a text about a pear that is several times as long as "
                                             "the other, and so is in neither of the two size classes\"}"};
  for (unsigned i = 0; i < 2; i++) {
    limit_and_build(store, UINT64_MAX);
    struct store_view *before = store_view_take_documents(store);
    store_set_account(store, memory_account_of(0, 0, UINT64_MAX));
    write_document(store, 1, "{\"a\":\"melon\"}");
    assert_true(memory_of(store) > 0);
    write_document(store, growing_ids[i], longer_texts[i]);
    limit_and_build(store, 0);
    assert_words_are_given_up(store);
    assert_in_range(check_search(before, "apple"), DOCUMENTS - 2, DOCUMENTS);
    store_view_free(before);
  }

  limit_and_build(store, UINT64_MAX);
  struct store_view *view = store_view_take_documents(store);
  assert_int_equal(check_search(view, "pear"), 2);
  store_view_free(view);
  store_free(store);
}
