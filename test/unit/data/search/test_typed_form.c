/* Goal: the form that was typed ranks first. Method: each case stores a text that should win and its rivals,
 * all of which must match. */
#include "search_case.h"

#include <math.h>

static void check_first(enum match_mode mode, const char *text, const char *const *texts) {
  struct store *store = store_with_search("{\"fields\":{\"t\":1,\"more\":1},\"language\":\"english\"}");
  size_t n = 0;
  for (; texts[n] != NULL; n++) {
    char body[200];
    snprintf(body, sizeof body, "{\"t\":\"%s\"}", texts[n]);
    write_document(store, n, body);
  }
  struct running_search search;
  start_search(&search, store, text, mode);
  while (!continue_search(&search, 1)) continue;
  assert_int_equal(search.matches_n, n);
  for (size_t i = 1; i < n; i++)
    if (search.scores[i] >= search.scores[0])
      fail_msg("%s: \"%s\" is not behind \"%s\"", text, texts[i], texts[0]);
  store_free(store);
}

#define FIRST_WITH(mode, text, ...) check_first(mode, text, (const char *const[]){__VA_ARGS__, NULL})
#define FIRST(...)                                                                                           \
  do {                                                                                                       \
    FIRST_WITH(MATCH_ALL, __VA_ARGS__);                                                                      \
    FIRST_WITH(MATCH_ANY, __VA_ARGS__);                                                                      \
    FIRST_WITH(MATCH_TYPING, __VA_ARGS__);                                                                   \
  } while (0)

TEST(before_other_words_of_its_stem) {
  FIRST("organic", "Organic milk", "Organ music", "Organization chart");
  FIRST("organ", "Organ music", "Organic milk", "Organs, used");
  FIRST_WITH(MATCH_ALL, "organic", "Organic whole milk, fresh", "Organ");
}

TEST(before_completions) {
  FIRST_WITH(MATCH_TYPING, "car", "Red toy car, wooden", "Carpet", "Cards", "Cars");
  FIRST_WITH(MATCH_TYPING, "KT-10-2", "Lamp KT-10-2", "Lamp KT-10-20", "Lamp KT-2-10");
  FIRST_WITH(MATCH_TYPING, "서우", "서우 집", "서울 집");
}

TEST(before_the_same_parts_in_another_order) {
  FIRST("KT-10-20", "Lamp KT-10-20, white", "KT-20-10", "KT 10 20", "KT-10.20");
  FIRST("kim.lee@example.org", "Ask kim.lee@example.org.", "lee.kim@example.org");
  FIRST("kim.lee", "kim.lee@example.org", "lee.kim@example.org");
  FIRST("1.5 kg", "Flour 1.5 kg", "Flour 5.1 kg", "Flour 1-5 kg");
  FIRST_WITH(MATCH_TYPING, "kim.lee@ex", "kim.lee@example.org", "lee.kim@example.org");
}

TEST(signs_tell_words_apart) {
  FIRST("C#", "Senior C#-Developer", "C developer", "Senior C++ developer");
  FIRST("c++", "Senior C/C++ developer", "C developer", "Senior C# developer");
  FIRST("C", "Senior C developer", "Senior C# developer", "Senior C++ developer");
}

TEST(before_what_is_found_in_its_place) {
  FIRST("shell", "shell out", "she'll go");
  FIRST("women's shoes", "Women's shoes, red", "Women shoes, red");
}

TEST(a_whole_field_comes_before_more_mentions) {
  FIRST("git", "git\",\"more\":\"version control", "git-doc\",\"more\":\"git manual");
}

/* Returns the score of the first of two documents. */
static float score_of(const char *text, const char *first, const char *second) {
  struct store *store = store_with_search("{\"fields\":{\"t\":1}}");
  write_document(store, 0, first);
  write_document(store, 1, second);
  struct running_search search;
  start_search(&search, store, text, MATCH_ALL);
  while (!continue_search(&search, 1)) continue;
  store_free(store);
  return search.scores[0];
}

#define TEXT(string) "{\"t\":\"" string "\"}"

TEST(case_and_accents_change_no_score) {
  const float score = score_of("d'ete", TEXT("d'ete"), TEXT("D'Ete"));
  assert_true(score > 0);
  assert_true(score_of("D'Ete", TEXT("d'ete"), TEXT("D'Ete")) == score);
  assert_true(score_of("d'ete", TEXT("D'Ete"), TEXT("D'Été")) == score);
}

/* All fields have three words and compounds, so f is 1. */
TEST(compounds_score_as_the_manual_says) {
  const double rare = log(2) / 2.2, common = log(1.2) / 2.2;
  const char *stored = TEXT("wi-fi");
  assert_true(fabs(score_of("wi-fi", stored, TEXT("a b c")) - 1.5 * 3 * rare) < 1e-5);
  assert_true(fabs(score_of("wi-fi", stored, TEXT("wifiless b c")) - 1.5 * (2 * rare + common)) < 1e-5);
  assert_true(fabs(score_of("wifi", stored, TEXT("a b c")) - 0.5 * rare) < 1e-5);
}
