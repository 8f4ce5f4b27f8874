/* Goal: values are in the order that docs/reference/queries.md gives; the first ones of any number are those
 * that sorting all of them would give; and a place comes back from its text. */
#include <stdio.h>
#include <stdlib.h>

#include "base/random.h"
#include "filter/order.h"
#include "unit.h"

/* In order; those on one line are equal. */
static const char *const ascending[][6] = {
    {"null"},
    {"false"},
    {"true"},
    {"-1e400"},
    {"-10"},
    {"-9.5"},
    {"-0.1"},
    {"0", "-0.0", "0e9"},
    {"1e-400"},
    {"0.5"},
    {"5", "5.0", "50e-1", "0.5e+1"},
    {"10"},
    {"12345678901234567890"},
    {"12345678901234567891"},
    {"1e99999999999999999999"},
    {"\"\""},
    {"\"10\""},
    /* Times with zones stand where their texts in UTC do, and other strings where their own do. */
    {"\"2000-01-01T00:15:00+01:00\""},
    {"\"1999-12-31T23:30:00-01:00 CET\""},
    {"\"1999-12-31T23:45Z\""},
    {"\"2000-01-01\""},
    {"\"2000-01-01 09:00:00\""},
    {"\"2000-01-01T00:14:60+01:00\""},
    {"\"2000-01-01T00:30:00\""},
    {"\"2000-01-01T00:30:00!+00:00\""},
    {"\"1999-12-31T23:30:00-01:00\"", "\"\\u0031999-12-31T23:30:00-01:00\""},
    {"\"2000-01-01T00:30:00 +00:00\""},
    {"\"2000-01-01T00:30:00.000Z\""},
    {"\"2000-01-01T00:30:00Z\"", "\"2000-01-01T00:30:0\\u0030Z\""},
    {"\"2000-01-01T01:30:00+01:00\"", "\"2000-01-01T01:30:00\\u002B01:00\""},
    {"\"2000-01-01T00:30:00.1000Z\""},
    {"\"2000-01-01T00:30:00.12345Z\""},
    {"\"2000-01-01T00:30:00.1234567891x\""},
    {"\"2000-01-01T00:30:00.1234567899xZ\""},
    {"\"2000-01-01T00:30:00.12345678900Z\""},
    {"\"2000-01-01 00:30:01 UTC\""},
    {"\"5\""},
    {"\"9999-12-31T23:59:59-05:00\""},
    {"\"B\"", "\"\\u0042\""},
    {"\"a\""},
    {"\"ab\""},
    {"\"\\u00e9\"", "\"\xc3\xa9\""},
    {"[]", "{}", "[1]"},
    {NULL}, /* there is none */
};
enum { RANKS_N = sizeof ascending / sizeof *ascending };

static struct place place_of(const char *value) {
  struct place place = {.id = slice_of("x")};
  if (value != NULL) place.values[0] = slice_of(value);
  return place;
}

static int sign(int difference) {
  return (difference > 0) - (difference < 0);
}

TEST(values_have_one_order) {
  for (int descends = 0; descends < 2; descends++) {
    const struct query query = {.keys = {{.descends = descends}}, .keys_n = 1};
    for (int i = 0; i < RANKS_N * RANKS_N * 36; i++) {
      const int a = i / 36 / RANKS_N, b = i / 36 % RANKS_N;
      const char *x = ascending[a][i % 6], *y = ascending[b][i / 6 % 6];
      if ((x == NULL && a < RANKS_N - 1) || (y == NULL && b < RANKS_N - 1)) continue;
      const bool is_missing = a == RANKS_N - 1 || b == RANKS_N - 1;
      const int wanted = descends && !is_missing ? sign(b - a) : sign(a - b);
      const struct place one = place_of(x), other = place_of(y);
      if (sign(order_compare(&query, &one, &other)) != wanted) fail_msg("%s and %s", x, y);
    }
  }
}

TEST(equal_ones_are_in_order_of_ids) {
  const struct query query = {.keys = {{.descends = true}}, .keys_n = 1};
  const struct place a = {.id = {"a", 1}, .values = {{"5", 1}}}, b = {.id = {"b", 1}, .values = {{"5.0", 3}}};
  assert_true(order_compare(&query, &a, &b) < 0);
  assert_true(order_compare(&query, &b, &a) > 0);
  assert_int_equal(order_compare(&query, &a, &a), 0);
}

/* ---- The first ones ---- */

static const struct query by_two = {.keys = {{0}, {.descends = true}}, .keys_n = 2};

static struct query by_any = {.keys_n = 2};

static int compare_ranked(const void *a, const void *b) {
  const struct ranked *x = a, *y = b;
  return order_compare(&by_any, &x->place, &y->place);
}

/* Some strings have bytes that a head escapes, or differ only behind its end. */
static const char *random_value(struct random *random) {
  static const char *const strings[] = {"\"a\\u0000\"",
                                        "\"a\\u0001\"",
                                        "\"a\\u0002\"",
                                        "\"A\\u0000b\"",
                                        "\"abcdefghijklmnopqrstuvwxyz\"",
                                        "\"abcdefghijklmnopqrstuvwxyz0123\"",
                                        "\"abcdefghijklmnopqrstuvwxyz01234\"",
                                        "\"abcdefghijklmnopqrstuvwxyz01235\""};
  const size_t i = (size_t)random_below(random, RANKS_N + sizeof strings / sizeof *strings);
  if (i >= RANKS_N) return strings[i - RANKS_N];
  return ascending[i][ascending[i][1] != NULL ? random_below(random, 2) : 0];
}

TEST(the_first_ones_are_those_of_all) {
  enum { ALL = 1500 };
  struct random random = {3};
  static char ids[ALL][24];
  for (int run = 0; run < 90; run++) {
    static struct ranked all[ALL];
    const size_t n = 1 + (size_t)random_below(&random, ALL), max = 1 + (size_t)random_below(&random, ALL);
    struct best best = {.query = &by_any, .max = max};
    by_any.keys[0].descends = run & 1;
    by_any.keys[1].descends = run & 2;
    by_any.is_caseless = run & 4;
    size_t budget = SIZE_MAX;
    for (size_t i = 0; i < n; i++) {
      const char *value = random_value(&random), *second = random_value(&random);
      snprintf(ids[i], sizeof ids[i], "%03zu", i);
      all[i] = (struct ranked){.place = place_of(value), .document = ids[i]};
      all[i].place.id = slice_of(ids[i]);
      all[i].place.values[1] = place_of(second).values[0];
    }
    /* None, the first ones, or all arrive in order. */
    qsort(all,
          run % 3 == 0   ? 0
          : run % 3 == 1 ? (size_t)random_below(&random, n)
                         : n,
          sizeof *all, compare_ranked);
    for (size_t i = 0; i < n; i++) best_add(&best, &all[i], &budget);
    assert_int_equal(best.n, n < max ? n : max);
    assert_true(best.capacity <= max);
    qsort(all, n, sizeof *all, compare_ranked);
    for (size_t i = best.n; i-- > 0;)
      assert_ptr_equal(best_take_last(&best, &budget).document, all[i].document);
    best_close(&best);
  }
}

/* ---- Places as texts ---- */

TEST(a_place_comes_back_from_its_text) {
  for (int i = 0; i < RANKS_N; i++) {
    struct bytes text = {0}, id = {0};
    struct place place = place_of(ascending[i][0]), read = {0};
    place.values[1] = slice_of("\"a,]\\\"\"");
    place.id = slice_of("q\"\\\xc3\xa9");
    order_write(&by_two, &place, &text);
    assert_true(order_read(&by_two, slice_of_bytes(&text), &read, &id));
    assert_int_equal(order_compare(&by_two, &place, &read), 0);
    bytes_close(&text);
    bytes_close(&id);
  }
  static const char *const wrong[] = {"", "a", "[", "{}", "[1,2]", "[1,2,3]", "[1,2,\"a\",3]", "[1,\"a\"]"};
  for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
    struct bytes id = {0};
    struct place read;
    assert_false(order_read(&by_two, slice_of(wrong[i]), &read, &id));
    bytes_close(&id);
  }
}

TEST(an_order_is_read) {
  struct query query = {0};
  struct bytes fault = {0};
  assert_true(query_set_order(&query, slice_of("-price,address.city,-\"last, first\""), &fault));
  assert_int_equal(query.keys_n, 3);
  assert_true(query.keys[0].descends && !query.keys[1].descends && query.keys[2].descends);
  assert_true(slice_is(query.paths.paths[query.keys[2].path].steps[0].name, "last, first"));
  query_close(&query);
  static const char *const wrong[][2] = {{" price", "plus"},
                                         {"+price", "plus"},
                                         {"", "has an empty field name"},
                                         {"a,,b", "has an empty field name"},
                                         {"a,b,c,d,e", "4 fields"},
                                         {"\"a", "quote"}};
  for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
    fault.n = 0;
    assert_false(query_set_order(&query, slice_of(wrong[i][0]), &fault));
    bytes_append(&fault, "", 1);
    assert_non_null(strstr((char *)fault.data, wrong[i][1]));
    query_close(&query);
  }
  bytes_close(&fault);
}
