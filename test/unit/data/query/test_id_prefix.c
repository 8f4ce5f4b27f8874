/* Goal: a list of ids that begin with a text looks at these ids alone, whatever their case, and misses none.
 */
#include "query/id_prefix.h"

#include <stdio.h>
#include <stdlib.h>

#include "api_client.h"
#include "unit.h"

enum { LENGTH_MAX = 3, LETTERS_N = 5, ALL_N = 1 + LETTERS_N * (1 + LETTERS_N * (1 + LETTERS_N)) };

/* Every text of up to three of these, with both cases of each letter, in order. */
static size_t all_texts(char texts[ALL_N][LENGTH_MAX + 1]) {
  static const char letters[] = "-ABab";
  size_t n = 0;
  memset(texts[n++], 0, sizeof *texts);
  for (size_t i = 0; i < n; i++)
    for (size_t l = 0; l < LETTERS_N && strlen(texts[i]) < LENGTH_MAX; l++) {
      memmove(texts[n], texts[i], sizeof texts[i]);
      texts[n++][strlen(texts[i])] = letters[l];
    }
  qsort(texts, n, sizeof *texts, (int (*)(const void *, const void *))strcmp);
  return n;
}

TEST(the_next_one_is_the_first_that_there_could_be) {
  static const char *const beginnings[] = {"a", "ab", "a-", "-a", "bab", "b-b", "bbb", "-"};
  static char texts[ALL_N][LENGTH_MAX + 1];
  const size_t n = all_texts(texts);
  struct bytes next = {0};
  assert_int_equal(n, ALL_N);
  for (size_t b = 0; b < sizeof beginnings / sizeof *beginnings; b++) {
    const struct slice beginning = slice_of(beginnings[b]);
    const char *expected = NULL;
    for (size_t i = n; i-- > 0;) {
      const bool is_one = strncasecmp(texts[i], beginnings[b], beginning.n) == 0;
      if (is_one) expected = texts[i];
      assert_int_equal(id_prefix_next_spelling(beginning, slice_of(texts[i]), &next), expected != NULL);
      if (expected != NULL && !slice_equal(slice_of_bytes(&next), (struct slice){expected, beginning.n}))
        fail_msg("%s from %s: not %s", beginnings[b], texts[i], expected);
    }
  }
  bytes_close(&next);
}

TEST(lists_find_them_all) {
  static const char *const wanted[] = {"a", "AB", "b-", "-", "bba", "c"};
  static char texts[ALL_N][LENGTH_MAX + 1];
  const size_t n = all_texts(texts);
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 1; i < n; i++) {
    char path[64];
    snprintf(path, sizeof path, ITEMS "/%s", texts[i]);
    ask(&c, "PUT", path, "Content-Type: application/json\r\n", "{}");
    assert_int_equal(c.status, 201);
  }
  for (size_t w = 0; w < sizeof wanted / sizeof *wanted; w++) {
    struct bytes expected = {0};
    char query[64];
    for (size_t i = 1; i < n; i++)
      if (strncasecmp(texts[i], wanted[w], strlen(wanted[w])) == 0)
        bytes_printf(&expected, "%s{\"id\":\"%s\"}", expected.n == 0 ? "[" : ",", texts[i]);
    bytes_append_string(&expected, expected.n == 0 ? "[" : "");
    bytes_append(&expected, "]", 2);
    snprintf(query, sizeof query, ITEMS "?id:startsWith=%s&limit=1000&fields=id", wanted[w]);
    for (c.budget = 1; c.budget < 10000000; c.budget *= 3000) {
      ask(&c, "GET", query, NULL, NULL);
      assert_string_equal(c.body, (const char *)expected.data);
    }
    bytes_close(&expected);
  }
  client_close(&c);
}
