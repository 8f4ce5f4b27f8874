/* Goal: new weights and another order of the fields keep the index, and give the scores of a new index.
 * Method: searches on a store that gets no time to build anything after the declaration has changed. */
#include "search_case.h"

#define BEFORE "{\"fields\":{\"t\":3,\"n.*.b\":1,\"a\":7},\"language\":\"english\"}"
#define AFTER "{\"fields\":{\"/a\":1,\"t\":2,\"n.*.b\":11},\"language\":\"english\"}"

static void write_documents(struct store *store) {
  static const char *const texts[] = {"boat",           "a red boat", "boats and boats of wood",
                                      "an oar in wood", "",           "boat, boat or other boat",
                                      "no boat at all"};
  for (size_t i = 0; i < SCORED_DOCUMENTS; i++) {
    char body[256];
    snprintf(body, sizeof body, "{\"t\":\"%s\",\"n\":[{\"b\":\"%s\"}],\"a\":\"%s\"}", texts[i % 7],
             texts[i / 7], texts[i % 5]);
    write_document(store, i, body);
  }
}

static void assert_scores_of(struct running_search *s, const char *declaration) {
  struct store *fresh = store_with_search(declaration);
  struct running_search expected;
  write_documents(fresh);
  start_search(&expected, fresh, "boat wood", MATCH_ANY);
  while (!continue_search(&expected, 1)) continue;
  while (!continue_search(s, 1)) continue;
  assert_true(expected.matches_n > SCORED_DOCUMENTS / 2);
  assert_memory_equal(s->scores, expected.scores, sizeof s->scores);
  store_free(fresh);
}

TEST(each_view_keeps_the_weights_of_its_moment) {
  struct store *store = store_with_search(BEFORE);
  struct running_search old, new;
  write_documents(store);
  start_search(&old, store, "boat wood", MATCH_ANY);
  declare_search(store, AFTER);
  assert_int_equal(status_of(store).state, SEARCH_READY);
  start_search(&new, store, "boat wood", MATCH_ANY);
  assert_scores_of(&new, AFTER);
  assert_scores_of(&old, BEFORE);
  assert_memory_not_equal(old.scores, new.scores, sizeof old.scores);
  store_free(store);
}

TEST(a_build_continues_with_the_new_weights) {
  struct store *store = store_new(test_hash_key);
  struct running_search s;
  write_documents(store);
  declare_search(store, BEFORE);
  while (status_of(store).documents == 0) store_search_step(store, 1);
  const struct search_status before = status_of(store);
  assert_int_equal(before.state, SEARCH_BUILDING);
  declare_search(store, AFTER);
  assert_int_equal(status_of(store).documents, before.documents);
  finish_indexing(store);
  start_search(&s, store, "boat wood", MATCH_ANY);
  assert_scores_of(&s, AFTER);
  store_free(store);
}

TEST(other_fields_or_another_language_need_a_new_index) {
  static const char *const others[] = {
      "{\"fields\":{\"t\":3,\"n.*.b\":1,\"a\":7},\"language\":\"none\"}",
      "{\"fields\":{\"t\":3,\"n.*.c\":1,\"a\":7},\"language\":\"english\"}",
      "{\"fields\":{\"t\":3,\"n\":1,\"a\":7},\"language\":\"english\"}",
      "{\"fields\":{\"n.*.b\":1,\"a\":7},\"language\":\"english\"}",
      "{\"fields\":{\"t\":3,\"n.*.b\":1,\"a\":7},\"language\":\"unknown\"}",
  };
  for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
    struct store *store = store_with_search(BEFORE);
    declare_search(store, others[i]);
    assert_int_equal(status_of(store).state, SEARCH_BUILDING);
    finish_indexing(store);
    declare_search(store, BEFORE);
    assert_int_equal(status_of(store).state, SEARCH_BUILDING);
    store_free(store);
  }
}
