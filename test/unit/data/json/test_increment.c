/* The operation "increment" of a JSON patch: sums are exact, and written as people would write them. A table
 * says how; at random, integers with a scale are the model. Then what it refuses, its limits among that, and
 * what becomes of the document around it. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "json_patch_case.h"
#include "unit.h"

#define INCREMENT(path, value) "{\"op\":\"increment\",\"path\":\"" path "\",\"value\":" value "}"

/* ---- Sums ---- */

static void assert_sum(const char *number, const char *other, const char *expected) {
  struct bytes sum = {0};
  if (!json_numbers_add(slice_of(number), slice_of(other), &sum)) fail_msg("%s + %s", number, other);
  if (!slice_is(slice_of_bytes(&sum), expected))
    fail_msg("%s + %s: %.*s, not %s", number, other, (int)sum.n, (char *)sum.data, expected);
  bytes_close(&sum);
}

TEST(sums_are_exact) {
  static const char *const sums[][3] = {
      {"300", "-1", "299"},
      {"0.1", "0.2", "0.3"},
      {"9007199254740993", "1", "9007199254740994"},
      {"18446744073709551615", "1", "18446744073709551616"},
      {"99999999999999999999999999999999", "1", "100000000000000000000000000000000"},
      {"1", "-100000000000000000000000000000000", "-99999999999999999999999999999999"},
      {"1", "0.00000000000000000001", "1.00000000000000000001"},
      {"1", "-0.00000000000000000001", "0.99999999999999999999"},
      {"5", "-7", "-2"},
      {"-5", "7", "2"},
      {"-5", "-7", "-12"},
      {"-1000", "999.9", "-0.1"},
      {"0.9", "0.1", "1.0"},
      {"-0.95", "-0.05", "-1.00"},
      {"19", "-20", "-1"},
  };
  for (size_t i = 0; i < sizeof sums / sizeof sums[0]; i++) assert_sum(sums[i][0], sums[i][1], sums[i][2]);
}

/* Decimals stay as many as there were, zeros of what is added do not count; 0 has no sign. */
TEST(decimals_stay) {
  static const char *const sums[][3] = {
      {"1.50", "0.25", "1.75"}, {"1.50", "-0.50", "1.00"},  {"1.50", "-1.5", "0.00"}, {"1.5", "0.25", "1.75"},
      {"1", "1.0", "2"},        {"1", "0.50", "1.5"},       {"1.5", "0.50", "2.0"},   {"1", "-1", "0"},
      {"-1", "1", "0"},         {"-0", "0", "0"},           {"-0", "-0.0", "0"},      {"-0.0", "0", "0.0"},
      {"0", "-0", "0"},         {"0.00", "-0.01", "-0.01"}, {"-0.5", "0.5", "0.0"},
  };
  for (size_t i = 0; i < sizeof sums / sizeof sums[0]; i++) assert_sum(sums[i][0], sums[i][1], sums[i][2]);
}

/* One is written only where there was one, and it saves more than six zeros. */
TEST(exponents_stay_where_they_help) {
  static const char *const sums[][3] = {
      {"6.02e23", "1E21", "6.03e23"},
      {"1e7", "0", "1e7"},
      {"1e7", "-1", "9999999"},
      {"9999999", "1", "10000000"},
      {"1.5E+3", "1", "1501"},
      {"1e6", "1e6", "2000000"},
      {"1e-7", "1e-7", "2e-7"},
      {"1e-7", "-2e-7", "-1e-7"},
      {"5e-7", "5e-7", "0.000001"},
      {"1.50e0", "0.5", "2"},
      {"1e2", "-100", "0"},
      {"0e99999999999999999999999999", "5", "5"},
      {"5", "0e-99999999999999999999999999", "5"},
      {"5", "1e2", "105"},
      {"1e999", "1e999", "2e999"},
      {"1.25e-98", "0", "1.25e-98"},
  };
  for (size_t i = 0; i < sizeof sums / sizeof sums[0]; i++) assert_sum(sums[i][0], sums[i][1], sums[i][2]);
}

TEST(there_are_so_many_digits) {
  static const char *const refused[][2] = {
      {"1e1000", "1"},
      {"1", "1e1000"},
      {"1", "1e-1001"},
      {"1e500", "1e-500"},
      {"1e99999999999999999999999999", "1"},
      {"1", "-1e-99999999999999999999999999"},
      {"1e18446744073709551616", "1"},
      {"1e4294967296", "1"},
  };
  struct bytes sum = {0};
  for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++)
    assert_false(json_numbers_add(slice_of(refused[i][0]), slice_of(refused[i][1]), &sum));
  assert_int_equal(sum.n, 0);

  /* 1e400 + 1, and a carry through as many digits as there may be. */
  assert_true(json_numbers_add(slice_of("1e400"), slice_of("1"), &sum));
  assert_int_equal(sum.n, 401);
  assert_true(sum.data[0] == '1' && sum.data[400] == '1' && sum.data[399] == '0');
  char nines[JSON_SUM_DIGITS_MAX + 1];
  memset(nines, '9', sizeof nines);
  sum.n = 0;
  assert_true(json_numbers_add((struct slice){nines, JSON_SUM_DIGITS_MAX - 1}, slice_of("1"), &sum));
  assert_true(sum.n == JSON_SUM_DIGITS_MAX && sum.data[0] == '1' && sum.data[1] == '0');
  assert_false(json_numbers_add((struct slice){nines, JSON_SUM_DIGITS_MAX + 1}, slice_of("1"), &sum));
  bytes_close(&sum);
}

/* `units` of 10^-decimals, as text. */
static void print_decimal(char text[64], int64_t units, int decimals) {
  int64_t scale = 1;
  for (int i = 0; i < decimals; i++) scale *= 10;
  const int64_t absolute = units < 0 ? -units : units;
  int n = snprintf(text, 64, "%s%" PRId64, units < 0 ? "-" : "", absolute / scale);
  if (decimals > 0) snprintf(text + n, 64 - (size_t)n, ".%0*" PRId64, decimals % 32, absolute % scale);
}

/* Both have as many decimals, so the sum has: its text is known, byte for byte. */
TEST(integers_with_a_scale_agree) {
  struct random random = {5};
  for (int i = 0; i < 50000; i++) {
    static const int64_t ranges[] = {10, 200, 100000, 1000000000000};
    const int64_t range = ranges[random_below(&random, 4)];
    const int64_t a = (int64_t)random_below(&random, (uint64_t)range) - range / 2;
    const int64_t b = (int64_t)random_below(&random, (uint64_t)range) - range / 2;
    const int decimals = (int)random_below(&random, 10);
    char texts[3][64];
    print_decimal(texts[0], a, decimals);
    print_decimal(texts[1], b, decimals);
    print_decimal(texts[2], a + b, decimals);
    assert_sum(texts[0], texts[1], texts[2]);
  }
}

/* ---- In a document ---- */

TEST(numbers_are_incremented_where_they_are) {
  assert_done("{\"id\": \"a\", \"left\" : 300 }", "[" INCREMENT("/left", "-1") "]",
              "{\"id\": \"a\", \"left\" : 299 }");
  assert_done("{\"a\":[1, 2 ,{\"b\":0.1}]}",
              "[" INCREMENT("/a/1", "10") "," INCREMENT("/a/2/b", "0.2") "," INCREMENT("/a/1", "1") "]",
              "{\"a\":[1, 13 ,{\"b\":0.3}]}");
  assert_done("7", "[" INCREMENT("", "1") "]", "8");
  assert_done("{}",
              "[{\"op\":\"add\",\"path\":\"/n\",\"value\":0}," INCREMENT(
                  "/n", "5") ",{\"op\":\"test\",\"path\":\"/n\",\"value\":5}]",
              "{\"n\":5}");
}

TEST(what_is_no_number_is_refused) {
  static const char document[] = "{\"n\":1,\"s\":\"1\",\"z\":null,\"t\":true,\"a\":[1],\"o\":{\"n\":1}}";
  static const char *const others[] = {"/s", "/z", "/t", "/a", "/o", ""};
  static const char *const missing[] = {"/none", "/o/none", "/a/1", "/a/-", "/n/x", "/none/n"};
  static const char *const values[] = {"\"1\"", "null", "true", "[1]", "{}"};
  char patch[256];
  for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
    snprintf(patch, sizeof patch, "[" INCREMENT("/n", "1") "," INCREMENT("%s", "1") "]", others[i]);
    assert_fault(document, patch, JSON_PATCH_NO_NUMBER, 1);
  }
  for (size_t i = 0; i < sizeof missing / sizeof missing[0]; i++) {
    snprintf(patch, sizeof patch, "[" INCREMENT("%s", "1") "]", missing[i]);
    assert_fault(document, patch, JSON_PATCH_NO_TARGET, 0);
  }
  for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
    snprintf(patch, sizeof patch, "[" INCREMENT("/n", "%s") "]", values[i]);
    assert_fault(document, patch, JSON_PATCH_INVALID, 0);
  }
  assert_fault(document, "[{\"op\":\"increment\",\"path\":\"/n\"}]", JSON_PATCH_INVALID, 0);
  assert_fault("{\"n\":1e400}", "[" INCREMENT("/n", "1e-700") "]", JSON_PATCH_NO_NUMBER, 0);
}

/* ---- From ---- */

#define FROM(path, value, from)                                                                              \
  "{\"op\":\"increment\",\"path\":\"" path "\",\"value\":" value ",\"from\":" from "}"

TEST(a_member_begins_from_a_number) {
  assert_done("{}", "[" FROM("/left", "1", "0") "]", "{\"left\":1}");
  assert_done("{\"a\": {} , \"b\":[{\"x\":1}]}",
              "[" FROM("/a/n~1m", "-1", "300") "," FROM("/b/0/n", "2", "-5") "]",
              "{\"a\": {\"n/m\":299} , \"b\":[{\"x\":1,\"n\":-3}]}");
  assert_done("{}", "[" FROM("/n", "1", "10") "," FROM("/n", "1", "10") "," INCREMENT("/n", "1") "]",
              "{\"n\":13}");
}

TEST(where_a_number_is_from_does_nothing) {
  assert_done("{\"n\":1}", "[" FROM("/n", "1", "100") "]", "{\"n\":2}");
  assert_done("{\"a\":[1]}", "[" FROM("/a/0", "1", "1e400") "]", "{\"a\":[2]}");
  assert_fault("{\"n\":null}", "[" FROM("/n", "1", "0") "]", JSON_PATCH_NO_NUMBER, 0);
}

/* It is written as the number would be that it stands for. */
TEST(sums_with_from_are_exact) {
  static const char *const sums[][3] = {
      {"0.1", "0.2", "0.3"},          {"9007199254740993", "1", "9007199254740994"},
      {"1.50", "-0.50", "1.00"},      {"1", "1.0", "2"},
      {"6.02e23", "1E21", "6.03e23"}, {"-0", "0", "0"},
  };
  char patch[256], result[256];
  for (size_t i = 0; i < sizeof sums / sizeof sums[0]; i++) {
    snprintf(patch, sizeof patch, "[" FROM("/n", "%s", "%s") "]", sums[i][1], sums[i][0]);
    snprintf(result, sizeof result, "{\"n\":%s}", sums[i][2]);
    assert_done("{}", patch, result);
  }
  assert_fault("{}", "[" FROM("/n", "1", "1e1000") "]", JSON_PATCH_NO_NUMBER, 0);
}

TEST(from_is_a_number) {
  static const char *const others[] = {"\"0\"", "\"/n\"", "null", "false", "[0]", "{}"};
  static const char *const documents[] = {"{}", "{\"n\":1}"};
  char patch[256];
  for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
    snprintf(patch, sizeof patch, "[" FROM("/n", "1", "%s") "]", others[i]);
    for (size_t d = 0; d < 2; d++) assert_fault(documents[d], patch, JSON_PATCH_INVALID, 0);
  }
}

/* Only a member begins: its parent has to be there, and to be an object. */
TEST(elsewhere_nothing_begins) {
  static const char *const paths[] = {"/none/n", "/a/-", "/a/1", "/a/7", "/a/x", "/s/n"};
  char patch[256];
  for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
    snprintf(patch, sizeof patch, "[" FROM("%s", "1", "0") "]", paths[i]);
    assert_fault("{\"a\":[1],\"s\":\"\"}", patch, JSON_PATCH_NO_TARGET, 0);
  }
}

/* ---- Limits ---- */

#define LIMITED(value, limits) "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":" value "," limits "}]"

TEST(a_sum_may_be_as_far_as_its_limit) {
  assert_done("{\"n\":1}", LIMITED("-1", "\"min\":0"), "{\"n\":0}");
  assert_fault("{\"n\":0}", LIMITED("-1", "\"min\":0"), JSON_PATCH_OUT_OF_RANGE, 0);
  assert_done("{\"n\":9}", LIMITED("1", "\"max\":10"), "{\"n\":10}");
  assert_fault("{\"n\":10}", LIMITED("1", "\"max\":10"), JSON_PATCH_OUT_OF_RANGE, 0);
  assert_done("{\"n\":4}", LIMITED("1", "\"max\":5,\"min\":5"), "{\"n\":5}");
  assert_fault("{\"n\":-3}", LIMITED("1", "\"min\":0"), JSON_PATCH_OUT_OF_RANGE, 0); /* the sum counts */
  assert_done("{\"n\":-3}", LIMITED("3", "\"min\":-0.0"), "{\"n\":0}");
}

TEST(a_first_sum_has_its_limits) {
  assert_done("{}", LIMITED("-1", "\"from\":1,\"min\":0"), "{\"n\":0}");
  assert_fault("{}", LIMITED("-1", "\"from\":0,\"min\":0"), JSON_PATCH_OUT_OF_RANGE, 0);
  assert_done("{}", LIMITED("1", "\"max\":5,\"from\":4"), "{\"n\":5}");
  assert_fault("{}", LIMITED("1", "\"max\":5,\"from\":5"), JSON_PATCH_OUT_OF_RANGE, 0);
  assert_done("{}", LIMITED("-5", "\"max\":5,\"from\":9"), "{\"n\":4}"); /* the sum counts */
}

TEST(limits_are_exact) {
  assert_done("{\"n\":0.1}", LIMITED("0.2", "\"max\":0.3"), "{\"n\":0.3}");
  assert_fault("{\"n\":0.1}", LIMITED("0.2", "\"max\":0.29999999999999999999"), JSON_PATCH_OUT_OF_RANGE, 0);
  assert_done("{\"n\":9007199254740992}", LIMITED("1", "\"max\":9007199254740993"),
              "{\"n\":9007199254740993}");
  assert_fault("{\"n\":9007199254740992}", LIMITED("1", "\"max\":9007199254740992"), JSON_PATCH_OUT_OF_RANGE,
               0);
  assert_done("{\"n\":5}", LIMITED("1", "\"min\":-1e99999999999999999999,\"max\":1e99999999999999999999"),
              "{\"n\":6}");
  assert_fault("{\"n\":5}", LIMITED("1", "\"min\":1e99999999999999999999"), JSON_PATCH_OUT_OF_RANGE, 0);
  assert_fault("{\"n\":5}", LIMITED("-5", "\"min\":1e-99999999999999999999"), JSON_PATCH_OUT_OF_RANGE, 0);
}

TEST(limits_are_numbers_in_order) {
  static const char *const others[] = {"\"0\"", "null", "false", "[0]", "{}"};
  char patch[256];
  for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
    snprintf(patch, sizeof patch, LIMITED("1", "\"min\":%s"), others[i]);
    assert_fault("{\"n\":1}", patch, JSON_PATCH_INVALID, 0);
    snprintf(patch, sizeof patch, LIMITED("1", "\"min\":0,\"max\":%s"), others[i]);
    assert_fault("{\"n\":1}", patch, JSON_PATCH_INVALID, 0);
  }
  assert_fault("{\"n\":1}", LIMITED("1", "\"min\":3,\"max\":2"), JSON_PATCH_NO_RANGE, 0);
  assert_fault("{}", LIMITED("1", "\"min\":1e1,\"max\":9.9"), JSON_PATCH_NO_RANGE, 0);
  /* Other operations do not know them. */
  assert_done("{\"n\":1}", "[{\"op\":\"replace\",\"path\":\"/n\",\"value\":-1,\"min\":0,\"max\":null}]",
              "{\"n\":-1}");
}

TEST(the_order_of_numbers_is_exact) {
  static const char *const ascending[] = {"-1e100000000000000000000",
                                          "-1e99999999999999999999",
                                          "-9007199254740993",
                                          "-9007199254740992",
                                          "-10",
                                          "-9.99",
                                          "-1e-5",
                                          "0",
                                          "1e-100000000000000000000",
                                          "1e-99999999999999999999",
                                          "0.1",
                                          "0.10000000000000000001",
                                          "0.2",
                                          "9",
                                          "10",
                                          "1.1e1",
                                          "99",
                                          "1e2",
                                          "9007199254740992",
                                          "9007199254740993",
                                          "1e99999999999999999999",
                                          "1e100000000000000000000"};
  enum { NUMBERS = sizeof ascending / sizeof ascending[0] };
  for (size_t a = 0; a < NUMBERS; a++)
    for (size_t b = 0; b < NUMBERS; b++) {
      const int order = json_numbers_compare(slice_of(ascending[a]), slice_of(ascending[b]));
      if ((order > 0) != (a > b) || (order < 0) != (a < b)) fail_msg("%s and %s", ascending[a], ascending[b]);
    }
}

TEST(the_document_keeps_within_its_size) {
  assert_patch_fault(JSON_PATCH, "{\"n\":999}", "[" INCREMENT("/n", "1") "]", 9, JSON_PATCH_TOO_LARGE, 0);
  assert_patch_fault(JSON_PATCH, "{}", "[" FROM("/n", "1", "99") "]", 8, JSON_PATCH_TOO_LARGE, 0);
}
