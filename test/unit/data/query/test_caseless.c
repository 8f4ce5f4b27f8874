/* Goal: startsWith, endsWith, eqCaseless and inCaseless ignore case in every alphabet, by a scan and by each
 * kind of index. Method: texts of letters whose spellings differ in length or are more than two, against a
 * model that knows each letter's number. */
#include <stdio.h>

#include "api_client.h"
#include "base/random.h"
#include "http/response.h"
#include "unit.h"

/* The spellings in a row are one letter, and no two rows are. */
static const char *const letters[][4] = {
    {"k", "K", "\xe2\x84\xaa"},
    {"s", "S", "ſ"},
    {"e", "E"},
    {"é", "É"},
    {"σ", "ς", "Σ"},
    {"т", "Т", "ᲄ", "ᲅ"},
    {"ⱥ", "Ⱥ"},
    {"ß", "ẞ"},
    {"𐐨", "𐐀"},
    {"="},
    {"\xcc\xb8"},
    {"7"},
};
enum { LETTERS_N = sizeof letters / sizeof *letters, DOCUMENTS_N = 300, LENGTH_MAX = 320 };

struct word {
  size_t n;
  uint8_t letters[LENGTH_MAX];
};

/* A long word is longer than a key of an index, and begins like all other long words. */
static struct word random_word(struct random *r, bool may_be_long) {
  struct word word = {.n = may_be_long && random_below(r, 8) == 0 ? 100 * (1 + random_below(r, 3)) : 0};
  for (size_t n = 1 + random_below(r, 5); n > 0; n--)
    word.letters[word.n++] = (uint8_t)random_below(r, random_below(r, 2) == 0 ? 2 : LETTERS_N);
  return word;
}

static void spell(struct random *r, const struct word *word, struct bytes *out) {
  for (size_t i = 0; i < word->n; i++) {
    const char *spelling = NULL;
    while (spelling == NULL) spelling = letters[word->letters[i]][random_below(r, 4)];
    bytes_append_string(out, spelling);
  }
}

static bool matches(const char *op, const struct word *stored, const struct word *wanted) {
  if (wanted->n > stored->n || (strstr(op, "Caseless") != NULL && wanted->n != stored->n)) return false;
  const size_t at = strcmp(op, "endsWith") == 0 ? stored->n - wanted->n : 0;
  return memcmp(stored->letters + at, wanted->letters, wanted->n) == 0;
}

/* Stores documents in the field `name`, or with the words as their ids. Returns how many were accepted. */
static size_t store_words(struct client *c, struct random *r, const char *field, struct word *words) {
  size_t n = 0;
  for (size_t i = 0; i < DOCUMENTS_N; i++) {
    struct bytes body = {0};
    words[n] = random_word(r, strcmp(field, "id") != 0);
    bytes_printf(&body, "{\"n\":%zu,\"%s\":\"", n, field);
    spell(r, &words[n], &body);
    bytes_append_string(&body, "\"}");
    ask(c, "POST", ITEMS, JSON, bytes_text(&body));
    assert_true(c->status == 201 || c->status == 409);
    n += c->status == 201;
    bytes_close(&body);
  }
  return n;
}

static void check_filter(struct client *c, struct random *r, const char *field, const struct word *words,
                         size_t n) {
  static const char *const operators[] = {"startsWith", "startsWith", "endsWith", "eqCaseless", "inCaseless"};
  const char *op = operators[random_below(r, 5)];
  const size_t wanted_n = strcmp(op, "inCaseless") == 0 ? 1 + random_below(r, 12) : 1;
  bool is_match[DOCUMENTS_N] = {0};
  struct bytes operands = {0}, target = {0}, expected = {0};
  for (size_t w = 0; w < wanted_n; w++) {
    struct word wanted = random_below(r, 2) == 0 ? random_word(r, false) : words[random_below(r, n)];
    if (wanted.n > 1 && random_below(r, 3) == 0) wanted.n--;
    if (w > 0) bytes_append_string(&operands, ",");
    spell(r, &wanted, &operands);
    for (size_t i = 0; i < n; i++) is_match[i] = is_match[i] || matches(op, &words[i], &wanted);
  }
  bytes_printf(&target, ITEMS "?sort=n&limit=1000&fields=n&%s:%s=", field, op);
  percent_encode(&target, slice_of_bytes(&operands));
  ask(c, "GET", bytes_text(&target), NULL, NULL);
  assert_int_equal(c->status, 200);

  struct bytes found = {0};
  for (size_t i = 0; i < n; i++)
    if (is_match[i]) bytes_printf(&expected, " %zu", i);
  for (const char *at = c->body; (at = strstr(at, "\"n\":")) != NULL; at++)
    bytes_printf(&found, " %ld", strtol(at + 4, NULL, 10));
  if (!slice_equal(slice_of_bytes(&found), slice_of_bytes(&expected)))
    fail_msg("%s:%s=%s finds%s, not%s", field, op, bytes_text(&operands), bytes_text(&found),
             bytes_text(&expected));
  bytes_close(&operands);
  bytes_close(&target);
  bytes_close(&expected);
  bytes_close(&found);
}

static void check_filters(const char *field, const char *index) {
  static struct word words[DOCUMENTS_N];
  struct random random = {1};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  if (index != NULL) {
    ask(&c, "PUT", index, NULL, NULL);
    assert_int_equal(c.status, 201);
  }
  const size_t n = store_words(&c, &random, field, words);
  for (int i = 0; i < 400; i++) check_filter(&c, &random, field, words, n);
  client_close(&c);
}

TEST(by_a_scan) {
  check_filters("name", NULL);
}

TEST(by_the_ranges_of_ids) {
  check_filters("id", NULL);
}

TEST(by_an_ordinary_index) {
  check_filters("name", ITEMS "/indexes/name");
}

TEST(by_the_keys_of_an_index_that_sorts) {
  check_filters("name", ITEMS "/indexes/n,name");
}

TEST(by_a_caseless_order) {
  check_filters("name", ITEMS "/indexes/name?collation=caseless");
}

TEST(by_a_caseless_unique_index) {
  check_filters("name", ITEMS "/indexes/name?unique=caseless");
}

TEST(beside_a_unique_index_that_folds_only_ascii) {
  check_filters("name", ITEMS "/indexes/name?unique=ascii");
}

static void assert_lookup(struct client *c, const char *operand, const char *found, bool uses_table) {
  char target[128];
  snprintf(target, sizeof target, ITEMS "?fields=id&name:inCaseless=none,%s", operand);
  ask(c, "GET", target, NULL, NULL);
  assert_string_equal(c->body, found);
  snprintf(target, sizeof target, ITEMS "?explain=true&name:inCaseless=none,%s", operand);
  ask(c, "GET", target, NULL, NULL);
  if ((strstr(c->body, "\"index\":\"name\"") != NULL) != uses_table) fail_msg("%s", c->body);
}

TEST(an_ascii_index_serves_only_while_it_can_miss_nothing) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", ITEMS "/indexes/name?unique=ascii", NULL, NULL);
  ask(&c, "PUT", ITEMS "/a", JSON, "{\"name\":\"éK\"}");
  assert_lookup(&c, "%C3%89%E2%84%AA", "[{\"id\":\"a\"}]", true);
  ask(&c, "PUT", ITEMS "/b", JSON, "{\"name\":\"\\u00c9k\"}");
  assert_lookup(&c, "%C3%A9k", "[{\"id\":\"a\"},{\"id\":\"b\"}]", false);
  ask(&c, "DELETE", ITEMS "/b", NULL, NULL);
  assert_lookup(&c, "%C3%A9k", "[{\"id\":\"a\"}]", true);
  client_close(&c);
}
