/* Goal: a corrupt document, as version 0.1.0 could store it, neither crashes nor stalls any kind of index. */
#include "search_case.h"

static const char document[] =
    "{\"a\":[\"x\\u00e9 \xc3\xa9\",{\"b\":1.5e3}],\"\\ud83d\\ude00\":0,"
    "\"\\u0062\":{\"c\":\"Stra\xc3\x9f\x65 \\ud83d\\ude00\"},\"n\":[12],\"d\":\"y\"}";

static void declare_all(struct store *store) {
  static const char *const names[] = {"a", "a.*.b", "b.c", "d,a", "*"};
  struct command declaration = {.type = COMMAND_DECLARE_INDEX, .collection = slice_of("c")};
  for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
    declaration.id = slice_of(names[i]);
    assert_int_equal(outcome(store, store_revision(store) + 1, &declaration), STORE_CREATED);
  }
  declaration.type = COMMAND_DECLARE_CASELESS_ORDER;
  declaration.id = slice_of("b.c");
  assert_int_equal(outcome(store, store_revision(store) + 1, &declaration), STORE_CREATED);
  declare_search(store, "{\"fields\":{\"a.*.b\":1,\"b\":2,\"d\":1}}");
}

/* A stalled index would keep the test from ending, so the steps are counted. */
static void finish_all_indexes(struct store *store) {
  enum { STEPS_MAX = 100, STEP_OPERATIONS = 256 };
  for (size_t steps = 0; !store_index_work_is_done(store) || store_has_search_work(store); steps++) {
    assert_true(steps < STEPS_MAX);
    store_build_indexes_step(store, STEP_OPERATIONS);
    store_search_step(store, STEP_OPERATIONS);
  }
}

/* Document 0 is there for the builds, and document 1 comes later. A delete asserts that it finds the
 * entries of the repaired document. */
static void index_and_repair(const char *corrupt) {
  struct store *store = store_new(test_hash_key);
  write_document(store, 0, corrupt);
  declare_all(store);
  finish_all_indexes(store);
  write_document(store, 1, corrupt);
  finish_all_indexes(store);

  write_document(store, 0, document);
  write_document(store, 1, document);
  finish_all_indexes(store);
  write_document(store, 0, NULL);
  write_document(store, 1, NULL);
  write_document(store, 2, document);
  finish_all_indexes(store);
  assert_int_equal(store_count(store, slice_of("c")), 1);
  assert_int_equal(status_of(store).state, SEARCH_READY);
  assert_int_equal(status_of(store).documents, 1);
  store_free(store);
}

TEST(a_document_may_end_anywhere) {
  for (size_t n = 1; n < sizeof document; n++) {
    char corrupt[sizeof document] = {0};
    memcpy(corrupt, document, n);
    index_and_repair(corrupt);
  }
}

TEST(any_byte_of_a_document_may_be_wrong) {
  for (size_t at = 0; at + 1 < sizeof document; at++) {
    for (const char *wrong = "\"\\,:[]{} \xf0"; *wrong != '\0'; wrong++) {
      char corrupt[sizeof document];
      memcpy(corrupt, document, sizeof document);
      corrupt[at] = *wrong;
      index_and_repair(corrupt);
    }
  }
}

TEST(words_beside_a_byte_that_is_not_utf8_are_found) {
  struct store *store = store_with_search("{\"fields\":{\"d\":1}}");
  write_document(store, 0, "{\"d\":\"red \xf0 oar\"}");
  finish_indexing(store);
  assert_int_equal(count_matches(store, "red oar", MATCH_ALL), 1);
  store_free(store);
}
