/* Goal: all of a string counts in a sort, and its key agrees with that order. Method: strings that begin
 * alike for a long way, in several spellings, against a model that decodes and folds them whole. */
#include "base/case_fold.h"
#include "base/random.h"
#include "filter/order.h"
#include "unit.h"

/* The first two of a row are the same text, and the third is the same apart from case and accents. */
static const char *const pieces[][3] = {
    {"a", "\\u0061", "Á"},
    {"k", "k", "\\u212a"},
    {"\\\\", "\\u005c", "\\\\"},
    {"u", "u", "U\\u00ad"},
    {"ж", "\\u0436", "Ж"},
    {"=", "=", "="},
    {"\xcc\xb8", "\\u0338", "\\u0338"},
    {"か", "\\u304b", "か"},
    {"\\u3099", "\xe3\x82\x99", "\\u3099"},
    {"𐐨", "\\ud801\\udc28", "𐐀"},
    {"ß", "ß", "SS"},
};
enum { PIECES_N = sizeof pieces / sizeof *pieces };

/* All strings of one seed begin with the same text. */
static void write_string(struct random *r, uint64_t seed, struct bytes *out) {
  struct random shared = {seed};
  const uint64_t lengths[] = {4, 130, 1100, 5000}, kinds = 1 + random_below(&shared, PIECES_N);
  const uint64_t common = random_below(&shared, lengths[seed % 4]);
  const uint64_t respelled_from = random_below(r, 2 * common + 1), spellings = 1 + random_below(r, 3);
  bytes_append_string(out, "\"");
  for (uint64_t i = 0; i < common; i++)
    bytes_append_string(
        out, pieces[random_below(&shared, kinds)][i < respelled_from ? 0 : random_below(r, spellings)]);
  for (uint64_t n = random_below(r, 3); n > 0; n--)
    bytes_append_string(out, pieces[random_below(r, PIECES_N)][random_below(r, 3)]);
  bytes_append_string(out, "\"");
}

static int sign(int difference) {
  return (difference > 0) - (difference < 0);
}

TEST(strings_are_compared_whole) {
  struct random random = {1};
  size_t results[3] = {0};
  for (uint64_t seed = 1; seed <= 2000; seed++) {
    const struct query query = {.keys_n = 1, .is_caseless = random_below(&random, 2) == 0};
    struct bytes strings[2] = {{0}}, models[2] = {{0}};
    struct place places[2] = {0};
    for (size_t i = 0; i < 2; i++) {
      write_string(&random, seed, &strings[i]);
      places[i].values[0] = slice_of_bytes(&strings[i]);
      json_decode(places[i].values[0], &models[i]);
      if (query.is_caseless) case_fold(&models[i], 0);
      if (query.is_caseless) search_fold(&models[i], 0);

      struct value_key key, expected;
      value_key_in_order(&key, places[i].values[0], query.is_caseless);
      value_key_of_text(&expected, slice_of_bytes(&models[i]));
      assert_true(slice_equal(value_key_slice(&key), value_key_slice(&expected)));
    }
    const int expected = sign(slice_compare(slice_of_bytes(&models[0]), slice_of_bytes(&models[1])));
    if (sign(order_compare(&query, &places[0], &places[1])) != expected) fail_msg("seed %d", (int)seed);
    results[1 + expected]++;
    for (size_t i = 0; i < 2; i++) {
      bytes_close(&strings[i]);
      bytes_close(&models[i]);
    }
  }
  assert_true(results[0] > 100 && results[1] > 100 && results[2] > 100);
}
