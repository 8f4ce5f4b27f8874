/* A store with the searched collection "c", and searches that run on its views in slices. */
#ifndef TEST_SEARCH_CASE_H
#define TEST_SEARCH_CASE_H

#include "search/ranking.h"
#include "store/search.h"
#include "store_images.h"
#include "unit.h"

#include <stdio.h>

static inline void write_command(struct store *store, struct command command) {
  outcome(store, store_revision(store) + 1, &command);
  store_take_index_work_count(store);
}

/* Documents have numbers as their ids. A NULL body deletes. */
static inline void write_document(struct store *store, size_t number, const char *body) {
  char id[24];
  snprintf(id, sizeof id, "%zu", number);
  write_command(store, body != NULL ? put_command("c", id, body) : delete_command("c", id));
}

static inline void declare_search(struct store *store, const char *text) {
  write_command(
      store,
      (struct command){.type = COMMAND_DECLARE_SEARCH, .collection = slice_of("c"), .body = slice_of(text)});
}

static inline struct search_status status_of(const struct store *store) {
  return store_search_status(store, slice_of("c"));
}

static inline void finish_indexing(struct store *store) {
  while (store_has_search_work(store)) store_search_step(store, 256);
}

static inline struct store *store_with_search(const char *declaration) {
  struct store *store = store_new(test_hash_key);
  declare_search(store, declaration);
  finish_indexing(store);
  return store;
}

enum { SCORED_DOCUMENTS = 48 };

struct running_search {
  struct store_view *view; /* NULL once the search has ended */
  struct search_pin *pin;
  struct match_query query;
  struct ranking *ranking;
  size_t matches_n;
  float scores[SCORED_DOCUMENTS]; /* by the documents' numbers; 0 for no match */
};

static inline void start_search(struct running_search *s, const struct store *store, const char *text,
                                enum match_mode mode) {
  *s = (struct running_search){.view = store_view_take_documents(store)};
  s->pin = store_view_pin_search(s->view, store, slice_of("c"));
  assert_true(match_query_parse(&s->query, slice_of(text), mode));
}

static inline void stop_search(struct running_search *s) {
  ranking_free(s->ranking);
  while (!store_view_free_step(s->view, 1)) continue;
  s->view = NULL;
}

/* Returns true when the search has ended. */
static inline bool continue_search(struct running_search *s, size_t budget) {
  const struct index_version *version = search_pin_step(s->pin, &budget);
  if (version == NULL) return false;
  if (s->ranking == NULL)
    s->ranking = ranking_new(version, &s->query, &(struct ranking_statistics){0}, &budget);
  float score;
  for (const struct store_record *match; (match = ranking_next(s->ranking, &score, &budget)) != NULL;) {
    uint64_t number;
    assert_ptr_equal(match,
                     record_tree_find(store_view_documents(s->view), slice_of("c"), store_record_id(match)));
    assert_true(slice_to_u64(store_record_id(match), &number));
    s->matches_n++;
    if (number >= SCORED_DOCUMENTS) continue;
    assert_true(s->scores[number] == 0 && score > 0);
    s->scores[number] = score;
  }
  if (!ranking_is_at_end(s->ranking)) return false;
  stop_search(s);
  return true;
}

static inline size_t count_matches(const struct store *store, const char *text, enum match_mode mode) {
  struct running_search s;
  start_search(&s, store, text, mode);
  while (!continue_search(&s, 1)) continue;
  return s.matches_n;
}

#endif
