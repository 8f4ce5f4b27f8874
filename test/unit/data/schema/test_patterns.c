/* Patterns: their meaning, their refusals, and the cache. test/clients/api/patterns.test.js compares random
 * ones with Node.js. */
#include "base/random.h"
#include "schema_expect.h"

static void expect_pattern(const char *pattern, const char *text, const char *expected) {
  struct bytes schema = {0}, document = {0};
  bytes_append_string(&schema, "{'pattern':");
  name_quote(slice_of(pattern), &schema);
  bytes_append_string(&schema, "}");
  name_quote(slice_of(text), &document);
  expect(bytes_text(&schema), bytes_text(&document), expected);
  bytes_close(&schema);
  bytes_close(&document);
}

TEST(patterns_mean_what_they_do_in_ecmascript) {
  static const char *const cases[][3] = {
      /* the pattern, a text that matches, and one that does not */
      {"b+c", "abbcd", "acb"},
      {"^a|b$", "ax", "xa"},
      {"^a$", "a", "a\n"},
      {"^.$", "😀", "\xe2\x80\xa8"},
      {"^[^]{2,3}?$", "é\n", "abcd"},
      {"^(?:ab){2,}$", "ababab", "ab"},
      {"^(?<name>a*)*(|b)$", "aab", "abb"},
      {"^\\d\\w\\s$", "1_\xc2\xa0", "1é "},
      {"^[^\\D\\s][\\W]$", "1é", "aé"},
      {"^[α-γβ-ωa-]+$", "αω-", "Ω"},
      {"^[\\w-.]+\\@$", "a-.@", "a,@"},
      {"^\\u{1F600}\\ud83d\\ude00\\x41\\cJ[\\b]$", "😀😀A\n\b", "😀😀A\nb"},
      {"^\\p{Lu}\\P{L}\\p{gc=Nd}$", "Ж-٣", "ж-٣"},
      {"^(\\p{Extended_Pictographic}|\\p{Emoji_Component})+$", "👍🏽🇸🇪\xf0\x9f\xab\xa9", "👍a"},
      {"^\\[\\p{Regional_Indicator}+]}$", "[🇸🇪]}", "[SE]}"},
      {"\\bis\\B", "an isle", "it is"},
      {"^(?!\\.)(?!.*\\.\\.)[a-z.]+$", "a.b", "a..b"},
      {"^(?=.*\\d)(?=.*é).{3}$", "éa1", "ea1"},
      {"a(?=b(?!c))", "abcab", "abc"},
      {"(?<=^é)b(?<!ab)", "éb", "aéb"},
      {"^(?!^[-+.]*$)[+-]?\\d*\\.?\\d*$", "-.5", "-."},
  };
  for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
    expect_pattern(cases[i][0], cases[i][1], VALID);
    expect_pattern(cases[i][0], cases[i][2], "pattern : The document must match");
  }
}

TEST(a_pattern_that_we_cannot_match_is_refused) {
  static const char *const cases[][2] = {
      {"(a)\\1", "has a backreference"},
      {"(?i)a", "has flags"},
      {"\\p{Script=Greek}", "uses the Unicode property 'Script=Greek'"},
      {"a\\Z", "has the escape \\Z"},
      {"a{,5}", "has an invalid count"},
      {"a{3,2}", "has an invalid count"},
      {"a**", "has a *, + or ?"},
      {"[b-a]", "has a range"},
      {"[a", "has a [ without"},
      {"(a", "has a ( without"},
      {"a)", "has a ) without"},
      {"{1}", "has a { with nothing"},
      {"a\\", "ends with a backslash"},
      {"\\u{110000}", "has a \\u without"},
      {"((a{99}){99}){99}", "has more than 10,000 steps"},
      {"((){99999}){99999}", "has more than 10,000 steps"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
    expect_pattern(cases[i][0], "",
                   repeated("pattern /pattern: The pattern at /pattern ", cases[i][1], 1, ""));
}

TEST(patterns_have_limits) {
  static const char refused[] = "pattern /pattern:";
  expect_pattern(repeated("", "a", SCHEMA_PATTERN_BYTES_MAX - 1, "|"), "", VALID);
  expect_pattern(repeated("", "a", SCHEMA_PATTERN_BYTES_MAX, "|"), "", refused);
  expect_pattern(repeated("", "(?!a)", SCHEMA_LOOKAROUNDS_MAX, ""), "", VALID);
  expect_pattern(repeated("", "(?!a)", SCHEMA_LOOKAROUNDS_MAX + 1, ""), "", refused);
  expect_pattern(repeated(repeated("", "(", SCHEMA_GROUP_DEPTH_MAX, ""), ")", SCHEMA_GROUP_DEPTH_MAX, ""), "",
                 VALID);
  expect_pattern(repeated(repeated("(", "(", SCHEMA_GROUP_DEPTH_MAX, ""), ")", SCHEMA_GROUP_DEPTH_MAX, ")"),
                 "", refused);
  expect_pattern("^a{9998}", repeated("", "a", 9998, ""), VALID);
  expect_pattern("^a{9999}", "", refused);
  expect(repeated("{'allOf':[", "{'pattern':'a{9000}'},", 100, "{}]}"), "0", VALID);
  expect(repeated("{'allOf':[", "{'pattern':'a{9000}@'},", 7, "{}]}"), "0", "pattern /allOf/6/pattern:");
}

TEST(a_search_takes_linear_time) {
  enum { BYTES = 20000, UNITS_PER_BYTE = 40 };
  static const char *const schemas[] = {"{'pattern':'[a-z]+[0-9]'}", "{'pattern':'^(a+)+$'}",
                                        "{'pattern':'(?=.*x)a'}"};
  for (size_t i = 0; i < sizeof schemas / sizeof schemas[0]; i++)
    assert_in_range(expect(schemas[i], repeated("'", "a", BYTES, "!'"), "pattern").units, BYTES,
                    UNITS_PER_BYTE * BYTES);
}

/* The pattern has a million states, so each check keeps emptying the cache while the other one pauses. */
TEST(checks_that_take_turns_share_the_cache) {
  enum { BYTES = 8000, DISTANCE = 20 };
  static const uint8_t seed[JSON_SEED_BYTES];
  struct schema *schema = schema_new(slice_of("{\"pattern\":\"^([ab]{2})*a[ab]{19}$\"}"));
  assert_int_equal(compile_in_slices(schema, SIZE_MAX).result, SCHEMA_VALID);
  const size_t memory = schema_memory(schema);
  struct random random = {1};
  struct schema_validator *validators[2];
  enum schema_result results[2] = {SCHEMA_MORE, SCHEMA_MORE};
  char texts[2][BYTES];
  for (size_t i = 0; i < 2; i++) {
    for (size_t k = 0; k < BYTES; k++) texts[i][k] = "ab"[random_below(&random, 2)];
    texts[i][0] = texts[i][BYTES - 1] = '"';
    texts[i][BYTES - 1 - DISTANCE] = "ab"[i];
    validators[i] = schema_validator_new(seed);
    schema_validator_begin(validators[i], schema, (struct slice){texts[i], BYTES});
  }
  for (size_t turn = 0; results[0] == SCHEMA_MORE || results[1] == SCHEMA_MORE; turn++) {
    size_t budget = 1;
    results[turn % 2] = schema_validator_step(validators[turn % 2], &budget);
  }
  assert_int_equal(results[0], SCHEMA_VALID);
  assert_int_equal(results[1], SCHEMA_INVALID);
  assert_int_equal(schema_memory(schema), memory);
  for (size_t i = 0; i < 2; i++) schema_validator_free(validators[i]);
  schema_release(schema);
}
