/* json_check(): what is JSON and what is not, with the fault and the byte; the limits; and that no shape of
 * text makes it slow. jansson (json_judge.h) has a say over texts that are changed at random. */
#include <stdio.h>

#include "base/random.h"
#include "base/utf8.h"
#include "json_judge.h"
#include "unit.h"
#include "json/text.h"

static const uint8_t seed[JSON_SEED_BYTES] = {1, 2, 3};

/* As in one go, however little is done at a time. */
static void assert_sliced(struct slice text, const struct json_error *at_once) {
  static const size_t budgets[] = {1, 2, 3, 7, 100};
  for (size_t i = 0; i < sizeof budgets / sizeof budgets[0]; i++) {
    struct json_checker *checker = json_checker_new(text, seed);
    struct json_error error = {JSON_FINE, 0, ""};
    enum json_checking checking = JSON_CHECK_MORE;
    while (checking == JSON_CHECK_MORE) {
      size_t budget = budgets[i];
      checking = json_checker_step(checker, &budget, &error);
      assert_true(budget <= budgets[i] && (checking != JSON_CHECK_MORE || budget == 0));
    }
    json_checker_free(checker);
    assert_int_equal(checking, at_once->fault == JSON_FINE ? JSON_CHECK_RIGHT : JSON_CHECK_WRONG);
    assert_int_equal(error.fault, at_once->fault);
    assert_int_equal(error.offset, at_once->offset);
    assert_string_equal(error.detail, at_once->detail);
  }
}

static void assert_right(struct slice text) {
  struct json_error error;
  if (!json_check(text, seed, &error))
    fail_msg("refused at %zu (%s): %.*s", error.offset, error.detail, (int)text.n, text.at);
  assert_int_equal(error.fault, JSON_FINE);
  assert_sliced(text, &error);
}

static void assert_wrong(struct slice text, enum json_fault fault, size_t offset) {
  struct json_error error;
  if (json_check(text, seed, &error)) fail_msg("taken: %.*s", (int)text.n, text.at);
  if (error.fault != fault || error.offset != offset)
    fail_msg("fault %d at %zu (%s), not %d at %zu: %.*s", error.fault, error.offset, error.detail, fault,
             offset, (int)text.n, text.at);
  assert_true(error.detail[0] != '\0');
  assert_sliced(text, &error);
}

/* ---- What is right ---- */

TEST(all_of_the_grammar_is_taken) {
  static const char *const texts[] = {
      "null",
      "true",
      "false",
      "0",
      "-0",
      "10",
      "-1.50",
      "1e5",
      "1E+05",
      "0.1e-9",
      "\"\"",
      "[]",
      "{}",
      " [ ] ",
      "\t{\r\n}",
      "[1,2 , 3]",
      "{\"a\":1,\"b\":[{}],\"\":{\"a\":null}}",
      "\"\\\"\\\\\\/\\b\\f\\n\\r\\t\\u00e9\\uD83d\\uDe00\"",
      "\"\\u0000\"",
      "{\"\\u0000\":1}",
      "\"\x7f\"",
      "\"/\"",
      "\"\xc2\x80 \xdf\xbf \xe0\xa0\x80 \xed\x9f\xbf\"",
      "\"\xee\x80\x80 \xef\xbf\xbf \xf0\x90\x80\x80 \xf4\x8f\xbf\xbf\"",
      "{\"a\":1,\"A\":2,\"a \":3}",
      "123456789012345678901234567890e400",
      "-1e-999999999999999999999",
      "[\"a\",\"a\"]",
      "{\"a\":{\"a\":{\"a\":1}},\"b\":{\"a\":1}}",
      "[{\"a\":1},{\"a\":1}]",
  };
  for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) assert_right(slice_of(texts[i]));
}

/* ---- What is wrong, and where ---- */

TEST(each_fault_is_found_where_it_is) {
  static const struct {
    const char *text;
    enum json_fault fault;
    size_t offset;
  } cases[] = {
      {"", JSON_EMPTY, 0},
      {" \n\t", JSON_EMPTY, 3},
      {"\xef\xbb\xbf{}", JSON_MARK, 0},
      {"\xef\xbb\xbf", JSON_MARK, 0},
      {" \xef\xbb\xbf{}", JSON_SYNTAX, 1},
      /* Values. */
      {"nul", JSON_UNQUOTED, 0},
      {"nulL", JSON_SYNTAX, 0},
      {"NaN", JSON_SYNTAX, 0},
      {"True", JSON_SYNTAX, 0},
      {"'a'", JSON_UNQUOTED, 0},
      {"1 2", JSON_SEVERAL, 2},
      {"{}{}", JSON_SEVERAL, 2},
      {"{},", JSON_SYNTAX, 2},
      {"truefalse", JSON_SEVERAL, 4},
      {"/* */1", JSON_SYNTAX, 0},
      {"\f1", JSON_SYNTAX, 0},
      {"\xc2\xa0"
       "1",
       JSON_SYNTAX, 0},
      {"]", JSON_SYNTAX, 0},
      /* Numbers. */
      {"-", JSON_SYNTAX, 1},
      {"+1", JSON_SYNTAX, 0},
      {"01", JSON_SYNTAX, 1},
      {"-01", JSON_SYNTAX, 2},
      {"1.", JSON_SYNTAX, 2},
      {".5", JSON_SYNTAX, 0},
      {"1.e1", JSON_SYNTAX, 2},
      {"1e", JSON_SYNTAX, 2},
      {"1e+", JSON_SYNTAX, 3},
      {"0x1", JSON_SYNTAX, 1},
      {"-a", JSON_SYNTAX, 1},
      {"1e1.0", JSON_SYNTAX, 3},
      /* Arrays and objects. */
      {"[", JSON_SYNTAX, 1},
      {"[1", JSON_SYNTAX, 2},
      {"[1,", JSON_SYNTAX, 3},
      {"[1,]", JSON_SYNTAX, 3},
      {"[,1]", JSON_SYNTAX, 1},
      {"[1 2]", JSON_SYNTAX, 3},
      {"[1}", JSON_SYNTAX, 2},
      {"[}", JSON_SYNTAX, 1},
      {"{", JSON_SYNTAX, 1},
      {"{]", JSON_SYNTAX, 1},
      {"{\"a\"", JSON_SYNTAX, 4},
      {"{\"a\":", JSON_SYNTAX, 5},
      {"{\"a\":1", JSON_SYNTAX, 6},
      {"{\"a\":1]", JSON_SYNTAX, 6},
      {"{\"a\":1,}", JSON_SYNTAX, 7},
      {"{\"a\" 1}", JSON_SYNTAX, 5},
      {"{\"a\",1}", JSON_SYNTAX, 4},
      {"{a:1}", JSON_UNQUOTED, 1},
      {"{\\", JSON_UNQUOTED, 1}, /* as PowerShell passes on the quoting for cmd.exe */
      {"{1:1}", JSON_UNQUOTED, 1},
      {"{\"a\":}", JSON_SYNTAX, 5},
      {"{\"a\":1 \"b\":2}", JSON_SYNTAX, 7},
      /* Strings. */
      {"\"", JSON_SYNTAX, 1},
      {"\"a", JSON_SYNTAX, 2},
      {"\"a\\\"", JSON_SYNTAX, 4},
      {"\"a\nb\"", JSON_SYNTAX, 2},
      {"\"12345678\x1f\"", JSON_SYNTAX, 9},
      {"\"\\a\"", JSON_SYNTAX, 1},
      {"\"\\", JSON_SYNTAX, 1},
      {"\"\\u12g4\"", JSON_SYNTAX, 1},
      {"\"\\u123", JSON_SYNTAX, 1},
      {"\"\\U0041\"", JSON_SYNTAX, 1},
      /* Unicode. */
      {"\"a\x80\"", JSON_UTF8, 2},
      {"\"\xc0\x80\"", JSON_UTF8, 1},
      {"\"\xc1\xbf\"", JSON_UTF8, 1},
      {"\"\xc2\"", JSON_UTF8, 1},
      {"\"\xc2", JSON_UTF8, 1},
      {"\"\xe0\x9f\xbf\"", JSON_UTF8, 1},
      {"\"\xe2\x82\"", JSON_UTF8, 1},
      {"\"\xed\xa0\x80\"", JSON_UTF8, 1},
      {"\"\xed\xbf\xbf\"", JSON_UTF8, 1},
      {"\"\xf0\x8f\xbf\xbf\"", JSON_UTF8, 1},
      {"\"\xf4\x90\x80\x80\"", JSON_UTF8, 1},
      {"\"\xf5\x80\x80\x80\"", JSON_UTF8, 1},
      {"\"\xf0\x9f\x98\"", JSON_UTF8, 1},
      {"\"\xff\"", JSON_UTF8, 1},
      {"\"\\ud800\"", JSON_SURROGATE, 1},
      {"\"a\\udc00\"", JSON_SURROGATE, 2},
      {"\"\\ud800\\ud800\"", JSON_SURROGATE, 1},
      {"\"\\ud83d\\n\"", JSON_SURROGATE, 1},
      {"\"\\ud83dude00\"", JSON_SURROGATE, 1},
      {"\"\\ude00\\ud83d\"", JSON_SURROGATE, 1},
      {"\"\\ud83d\\ude0", JSON_SURROGATE, 1},
      {"{\"\\udfff\":1}", JSON_SURROGATE, 2},
      /* Names. */
      {"{\"a\":1,\"a\":2}", JSON_NAME_TWICE, 7},
      {"{\"a\":1,\"b\":2,\"\\u0061\":2}", JSON_NAME_TWICE, 13},
      {"{\"\":1,\"\":2}", JSON_NAME_TWICE, 6},
      {"{\"\\u0000\":1,\"\\u0000\":2}", JSON_NAME_TWICE, 12},
      {"[{\"x\":{\"a\":1,\"b\":{\"a\":1},\"a\":2}}]", JSON_NAME_TWICE, 25},
      {"{\"\xc3\xa9\":1,\"\\u00e9\":2}", JSON_NAME_TWICE, 8},
  };
  for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
    assert_wrong(slice_of(cases[i].text), cases[i].fault, cases[i].offset);
}

/* What people send, and what they are told. */
TEST(details_name_the_cause) {
  static const struct {
    struct slice text;
    enum json_fault fault;
    size_t offset;
    const char *detail;
  } cases[] = {
#define TEXT(literal) {literal, sizeof literal - 1}
      {TEXT("\xff\xfe{\0}\0"), JSON_UTF16, 0, "the text is UTF-16, but must be UTF-8"},
      {TEXT("\xfe\xff\0{\0}"), JSON_UTF16, 0, "the text is UTF-16, but must be UTF-8"},
      {TEXT("{\0\"\0a\0"), JSON_UTF16, 0, "the text is UTF-16, but must be UTF-8"},
      {TEXT("\0{\0\"\0a"), JSON_UTF16, 0, "the text is UTF-16, but must be UTF-8"},
      {TEXT("{\"a\":\0}"), JSON_SYNTAX, 5, "unexpected NUL byte"},
      {TEXT("{}\0"), JSON_SYNTAX, 2, "unexpected NUL byte"},
      /* Quotes. */
      {TEXT("{kind:test}"), JSON_UNQUOTED, 1, "a field name has to be in double quotes"},
      {TEXT("{'kind':'test'}"), JSON_UNQUOTED, 1, "a field name has to be in double quotes"},
      {TEXT("'{kind:test}'"), JSON_UNQUOTED, 0, "a string has to be in double quotes"},
      {TEXT("{\"kind\":test}"), JSON_UNQUOTED, 8, "a string has to be in double quotes"},
      {TEXT("[1,'a']"), JSON_UNQUOTED, 3, "a string has to be in double quotes"},
      {TEXT("{\xe2\x80\x9c"
            "a\xe2\x80\x9d:1}"),
       JSON_SYNTAX, 1, "JSON needs straight quotes (\"), not typographic ones"},
      /* Several. */
      {TEXT("{\"a\":1}{\"a\":2}"), JSON_SEVERAL, 7, "a second JSON value follows the first"},
      {TEXT("{\"a\":1}\n{\"a\":2}\n"), JSON_SEVERAL, 8, "a second JSON value follows the first"},
      {TEXT("[1] null"), JSON_SEVERAL, 4, "a second JSON value follows the first"},
      {TEXT("{} nothing"), JSON_SYNTAX, 3, "unexpected text after the JSON value"},
      {TEXT("{}}"), JSON_SYNTAX, 2, "unexpected text after the JSON value"},
      /* Commas. */
      {TEXT("[1, ]"), JSON_SYNTAX, 4, "a trailing comma before ] is not allowed"},
      {TEXT("{\"a\":1,}"), JSON_SYNTAX, 7, "a trailing comma before } is not allowed"},
      {TEXT("[,1]"), JSON_SYNTAX, 1, "a value is missing"},
      {TEXT("[1,,2]"), JSON_SYNTAX, 3, "a value is missing"},
      {TEXT("{\"a\":}"), JSON_SYNTAX, 5, "a value is missing"},
      {TEXT("{,}"), JSON_SYNTAX, 1, "expected a field name in double quotes"},
      /* Other languages' values. */
      {TEXT("[NaN]"), JSON_SYNTAX, 1, "JSON has no NaN; send null or a string"},
      {TEXT("[Infinity]"), JSON_SYNTAX, 1, "JSON has no Infinity; send null or a string"},
      {TEXT("[-Infinity]"), JSON_SYNTAX, 2, "JSON has no Infinity; send null or a string"},
      {TEXT("{\"a\":None}"), JSON_SYNTAX, 5, "write null instead of None"},
      {TEXT("{\"a\":True}"), JSON_SYNTAX, 5, "true must be in lower case"},
      {TEXT("{\"a\":FALSE}"), JSON_SYNTAX, 5, "false must be in lower case"},
      {TEXT("{\"a\":undefined}"), JSON_SYNTAX, 5, "JSON has no undefined; send null, or leave the field out"},
      {TEXT("[.5]"), JSON_SYNTAX, 1, "a number must start with a digit or a minus sign"},
      /* Comments. */
      {TEXT("// a\n{}"), JSON_SYNTAX, 0, "JSON does not allow comments"},
      {TEXT("{ /* a */ \"a\":1}"), JSON_SYNTAX, 2, "JSON does not allow comments"},
      {TEXT("{\"a\":1 // a\n}"), JSON_SYNTAX, 7, "JSON does not allow comments"},
      {TEXT("{} # a"), JSON_SYNTAX, 3, "JSON does not allow comments"},
#undef TEXT
  };
  for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
    struct json_error error;
    assert_wrong(cases[i].text, cases[i].fault, cases[i].offset);
    assert_false(json_check(cases[i].text, seed, &error));
    assert_string_equal(error.detail, cases[i].detail);
  }
}

TEST(nul_is_no_end) {
  assert_wrong((struct slice){"{}\0", 3}, JSON_SYNTAX, 2);
  assert_wrong((struct slice){"\0{}", 3}, JSON_SYNTAX, 0);
  assert_wrong((struct slice){"\"\0\"", 3}, JSON_SYNTAX, 1);
  assert_wrong((struct slice){NULL, 0}, JSON_EMPTY, 0);
}

/* A text within a longer one ends where it ends. */
TEST(nothing_behind_the_end_is_read) {
  static const char text[] = "{\"a\":[1,-2.5e+3,\"\\u00e9\\ud83d\\ude00\xf0\x9f\x98\x80\",true,null]}";
  struct json_error error;
  for (size_t n = 0; n + 1 < sizeof text; n++) {
    uint8_t *alone = test_malloc(n + 1); /* an address sanitizer sees its end */
    memcpy(alone, text, n);
    assert_false(json_check((struct slice){(char *)alone, n}, seed, &error));
    assert_true(error.offset <= n);
    test_free(alone);
  }
  assert_right(slice_of(text));
}

/* ---- Limits ---- */

static void append_times(struct bytes *text, const char *piece, size_t times) {
  for (size_t i = 0; i < times; i++) bytes_append_string(text, piece);
}

TEST(so_many_levels) {
  static const struct {
    const char *open, *innermost, *close;
  } shapes[] = {{"[", "", "]"}, {"{\"a\":", "1", "}"}, {"[[{\"\":", "[]", "}]]"}};
  for (size_t i = 0; i < sizeof shapes / sizeof shapes[0]; i++) {
    const size_t levels = i == 2 ? 3 : 1, times = i == 2 ? (JSON_DEPTH_MAX - 1) / 3 : JSON_DEPTH_MAX;
    struct bytes text = {0};
    append_times(&text, shapes[i].open, times);
    append_times(&text, shapes[i].innermost, 1);
    append_times(&text, shapes[i].close, times);
    assert_right(slice_of_bytes(&text));
    text.n = 0;
    append_times(&text, shapes[i].open, JSON_DEPTH_MAX / levels + 1);
    append_times(&text, shapes[i].innermost, 1);
    const size_t at = i == 0 ? JSON_DEPTH_MAX : i == 1 ? 5 * JSON_DEPTH_MAX : 6 * 21 + 1;
    assert_wrong(slice_of_bytes(&text), JSON_TOO_DEEP, at);
    bytes_close(&text);
  }
}

static void append_object(struct bytes *text, size_t members) {
  bytes_append_string(text, "{");
  for (size_t i = 0; i < members; i++) bytes_printf(text, "%s\"%zx\":%zu", i > 0 ? "," : "", i, i);
  bytes_append_string(text, "}");
}

TEST(so_many_members_of_one_object) {
  enum { MAX = JSON_MEMBERS_MAX };
  struct bytes text = {0};
  bytes_append_string(&text, "[");
  append_object(&text, JSON_MEMBERS_MAX);
  bytes_append_string(&text, ",");
  append_object(&text, JSON_MEMBERS_MAX);
  bytes_append_string(&text, "]");
  assert_right(slice_of_bytes(&text));
  text.n = 0;
  append_object(&text, JSON_MEMBERS_MAX + 1);
  const size_t last = text.n - strlen("}") - (size_t)snprintf(NULL, 0, "\"%x\":%d", MAX, MAX);
  assert_wrong(slice_of_bytes(&text), JSON_TOO_MANY_MEMBERS, last);
  /* The last of as many as there may be is the first again. */
  text.n = 0;
  append_object(&text, JSON_MEMBERS_MAX - 1);
  const size_t at = text.n;
  memcpy(&text.data[text.n - 1], ",", 1);
  bytes_append_string(&text, "\"\\u0030\":1}");
  assert_wrong(slice_of_bytes(&text), JSON_NAME_TWICE, at);
  bytes_close(&text);
}

/* ---- Names ---- */

/* Object `members` names long: all begin with `front`, and the one that is `twice` is that of number 3 again,
 * spelled in another way. */
static void append_names(struct bytes *text, size_t members, const char *front, size_t twice, size_t *at) {
  bytes_append_string(text, "{");
  for (size_t i = 0; i < members; i++) {
    if (i == twice) *at = text->n + (i > 0);
    bytes_printf(text, "%s\"%s%s%03zu\":0", i > 0 ? "," : "", front, i == twice ? "\\u00e9" : "\xc3\xa9",
                 i == twice ? 3 : i);
  }
  bytes_append_string(text, "}");
}

/* Few names and many, short ones and some that are longer than what is looked at in a step. */
TEST(a_name_is_found_again) {
  static const size_t members[] = {5, 8, 9, 40}, lengths[] = {0, 1, 255, 256, 257, 3000};
  for (size_t i = 0; i < sizeof members / sizeof members[0]; i++) {
    for (size_t k = 0; k < sizeof lengths / sizeof lengths[0]; k++) {
      for (int escaped = 0; escaped < 2; escaped++) {
        struct bytes text = {0}, front = {0};
        size_t at = 0;
        for (size_t n = 0; n < lengths[k]; n++) bytes_append_string(&front, escaped ? "\\n" : "x");
        bytes_append(&front, "", 1);
        append_names(&text, members[i], (char *)front.data, SIZE_MAX, &at);
        assert_right(slice_of_bytes(&text));
        text.n = 0;
        append_names(&text, members[i], (char *)front.data, members[i] - 1, &at);
        assert_wrong(slice_of_bytes(&text), JSON_NAME_TWICE, at);
        bytes_close(&text);
        bytes_close(&front);
      }
    }
  }
}

/* Short names without escapes are compared without a table, up to a certain number. */
TEST(a_plain_name_is_found_again) {
  for (size_t members = 2; members < 70; members++) {
    for (size_t first = 0; first < members - 1; first++) {
      struct bytes text = {0};
      for (size_t i = 0; i < members - 1; i++) bytes_printf(&text, "%c\"a%zua\":0", i == 0 ? '{' : ',', i);
      const size_t at = text.n + 1;
      bytes_printf(&text, ",\"a%zua\":0}", first);
      assert_wrong(slice_of_bytes(&text), JSON_NAME_TWICE, at);
      text.data[at + 1] = 'b';
      assert_right(slice_of_bytes(&text));
      bytes_close(&text);
    }
  }
  assert_wrong(slice_of("{\"\":0,\"\":1}"), JSON_NAME_TWICE, 6);
}

/* ---- At random, with a judge ---- */

static void write_value(struct random *random, struct bytes *out, int levels) {
  static const char *const scalars[] = {"0",    "-1.5e3", "true", "null", "\"a\"", "\"\\u00e9\xc3\xa9\"",
                                        "\"\"", "12"};
  const uint64_t n = random_below(random, 4);
  switch (levels > 0 ? random_below(random, 3) : 2) {
  case 0:
    bytes_append_string(out, "{");
    for (uint64_t i = 0; i < n; i++) {
      bytes_printf(out, "%s\"%c\" :", i > 0 ? "," : "", (int)('a' + i));
      write_value(random, out, levels - 1);
    }
    bytes_append_string(out, "}");
    break;
  case 1:
    bytes_append_string(out, "[");
    for (uint64_t i = 0; i < n; i++) {
      if (i > 0) bytes_append_string(out, ", ");
      write_value(random, out, levels - 1);
    }
    bytes_append_string(out, "]");
    break;
  default:
    bytes_append_string(out, scalars[random_below(random, sizeof scalars / sizeof scalars[0])]);
  }
}

/* Right texts stay right only sometimes when a byte or two are changed. */
TEST(another_parser_agrees) {
  static const char bytes[] = "{}[]:,\"\\0123456789.eE+-tfn u\x01\x80\xc3\xed\xa0";
  struct random random = {5};
  size_t right = 0, wrong = 0;
  for (int i = 0; i < 20000; i++) {
    struct bytes text = {0};
    struct json_error error;
    write_value(&random, &text, 4);
    for (uint64_t changes = random_below(&random, 3); changes > 0 && text.n > 0; changes--) {
      const size_t at = (size_t)random_below(&random, text.n);
      if (random_below(&random, 2) == 0)
        text.data[at] = (uint8_t)bytes[random_below(&random, sizeof bytes - 1)];
      else
        text.n = random_below(&random, 2) == 0 ? at : text.n;
    }
    const struct slice slice = slice_of_bytes(&text);
    const enum judgement judged = judge_text(slice);
    const bool fine = json_check(slice, seed, &error);
    if (judged != NOT_JUDGED && fine != (judged == JUDGED_RIGHT)) fail_msg("%.*s", (int)slice.n, slice.at);
    right += fine;
    wrong += !fine;
    bytes_close(&text);
  }
  assert_true(right > 2000 && wrong > 2000);
}

static struct bytes of_many(const char *open, const char *piece, const char *close, size_t bytes) {
  struct bytes text = {0};
  bytes_append_string(&text, open);
  while (text.n + strlen(piece) + strlen(close) < bytes) bytes_append_string(&text, piece);
  bytes_append_string(&text, close);
  return text;
}

/* ---- Units ---- */

/* That a text takes in all, after it has been given `first` of them. */
static size_t units_after(struct slice text, size_t first) {
  struct json_error error;
  size_t left = SIZE_MAX;
  struct json_checker *checker = json_checker_new(text, seed);
  if (json_checker_step(checker, &first, &error) == JSON_CHECK_MORE)
    assert_int_not_equal(json_checker_step(checker, &left, &error), JSON_CHECK_MORE);
  json_checker_free(checker);
  return SIZE_MAX - left;
}

/* In all. Wherever it is interrupted, little more than what was given has been used. */
static size_t units_of(struct slice text) {
  enum { PLACES = 16 };
  const size_t units = units_after(text, 0);
  for (size_t i = 0; i < PLACES; i++) {
    const size_t given = units / PLACES * i + 1, used = units - units_after(text, given);
    if (used < given || used > given + JSON_STEP_UNITS_MAX)
      fail_msg("%zu of %zu units were used, not %zu: %.60s...", used, units, given, text.at);
  }
  return units;
}

/* Whatever is long is gone over in many steps, and twice of it takes about twice the units. */
TEST(no_step_is_long) {
  enum { SMALL = 50 * 1000 };
  static const char *const shapes[][3] = {
      {"\"", "x", "\""},
      {"\"", "\\n", "\""},
      {"\"", "\\ud83d\\ude00", "\""},
      {"\"", "\xe4\xb8\xad", "\""},
      {"", "1", ""},
      {"-0.", "1", ""},
      {"1e+", "1", ""},
      {"", " ", "1"},
      {"1", "\n", ""},
      {"{", " ", "}"},
      {"{\"a\"", " ", ":1}"},
      {"{\"", "x", "\":1,\"b\":1}"},
      {"{\"", "\\n", "\":1,\"b\":1}"},
      {"[", "0,", "0]"},
      {"[", "{},", "0]"},
      {"[", "{\"a\":1,\"b\":2},", "0]"},
  };
  for (size_t i = 0; i < sizeof shapes / sizeof shapes[0]; i++) {
    struct bytes small = of_many(shapes[i][0], shapes[i][1], shapes[i][2], SMALL);
    struct bytes large = of_many(shapes[i][0], shapes[i][1], shapes[i][2], 2 * SMALL);
    const size_t units = units_of(slice_of_bytes(&small)), twice = units_of(slice_of_bytes(&large));
    assert_true(units >= SMALL / 16 && units <= 4 * SMALL);
    assert_true(twice > 2 * units - units / 8 && twice < 2 * units + units / 8);
    bytes_close(&small);
    bytes_close(&large);
  }
}

/* Names are looked at when their object ends, which is no step of its own: neither for very many of them, nor
 * for long ones, nor when two are the same. */
TEST(no_object_ends_in_one_step) {
  static const size_t members[] = {2, 8, 9, 100, JSON_MEMBERS_MAX};
  for (size_t i = 0; i < sizeof members / sizeof members[0]; i++) {
    for (int escaped = 0; escaped < 2; escaped++) {
      struct bytes text = {0}, front = {0};
      size_t at = 0;
      for (size_t n = 0; n < 50 * 1000 / members[i]; n++) bytes_append_string(&front, escaped ? "\\n" : "x");
      bytes_append(&front, "", 1);
      append_names(&text, members[i], (char *)front.data, SIZE_MAX, &at);
      assert_true(units_of(slice_of_bytes(&text)) <= 8 * text.n);
      text.n = 0;
      append_names(&text, members[i], (char *)front.data, members[i] - 1, &at);
      assert_true(units_of(slice_of_bytes(&text)) <= 8 * text.n);
      bytes_close(&text);
      bytes_close(&front);
    }
  }
}

/* Strings are passed eight bytes at a time. No byte is missed or mistaken, at whatever place of the eight. */
TEST(each_byte_of_a_string_is_seen) {
  for (size_t at = 1; at <= 18; at++) {
    for (int byte = 0; byte <= UINT8_MAX; byte++) {
      char text[] = "\"!!!!!!!!!!!!!!!!!!!!\"";
      text[at] = (char)byte;
      const struct slice slice = {text, sizeof text - 1};
      if (byte == '"')
        assert_wrong(slice, JSON_SYNTAX, at + 1);
      else if (byte < ' ' || byte == '\\')
        assert_wrong(slice, JSON_SYNTAX, at);
      else if (byte >= 0x80)
        assert_wrong(slice, JSON_UTF8, at);
      else
        assert_right(slice);
    }
  }
}

/* `expected` is the value of "id"; NULL: none is found. In slices it is found at the same place. */
/* Compares the check of a string with that of one character at a time. */
static void assert_like_single_characters(struct slice text) {
  struct json_error error;
  size_t at = 1;
  for (bool is_valid = true; at < text.n - 1;) {
    const size_t n = utf8_take(text.at + at, text.n - at, &is_valid);
    if (!is_valid) break;
    at += n;
  }
  assert_int_equal(json_check(text, seed, &error), at == text.n - 1);
  if (at == text.n - 1) return;
  assert_int_equal(error.fault, JSON_UTF8);
  assert_int_equal(error.offset, at);
}

/* Text beyond ASCII is passed sixteen bytes at a time. The bytes at the edges of UTF-8's ranges come in all
 * combinations of four, at each place of a block. */
TEST(each_character_beyond_ascii_is_seen) {
  static const uint8_t edges[] = {'a',  0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbf, 0xc0, 0xc1,
                                  0xc2, 0xdf, 0xe0, 0xe1, 0xed, 0xef, 0xf0, 0xf4, 0xf5};
  const size_t n = sizeof edges;
  for (size_t at = 4; at < 4 + 16; at++) {
    for (size_t i = 0; i < n * n * n * n; i++) {
      char text[] = "\"a\xc3\xa9!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!\"";
      for (size_t k = 0, rest = i; k < 4; k++, rest /= n) text[at + k] = (char)edges[rest % n];
      assert_like_single_characters((struct slice){text, sizeof text - 1});
    }
    char text[] = "\"a\xc3\xa9!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!!\"";
    for (const char *special = "\"\\\x1f"; *special != '\0'; special++) {
      text[at] = *special;
      assert_wrong(slice_of(text), JSON_SYNTAX, at + (*special == '"'));
    }
  }
}

static void assert_id(const char *json, const char *expected) {
  const struct slice text = slice_of(json);
  struct json_error error, plain;
  struct slice id;
  assert_int_equal(json_check_and_find(text, seed, "id", &id, &error), json_check(text, seed, &plain));
  assert_true(error.fault == plain.fault && error.offset == plain.offset);
  if (expected == NULL ? id.at != NULL : !slice_is(id, expected)) fail_msg("another id in %s", json);
  for (size_t units = 1; units < 10; units++) {
    struct json_checker *checker = json_checker_new(text, seed);
    json_checker_seek(checker, "id");
    for (size_t budget = units; json_checker_step(checker, &budget, &error) == JSON_CHECK_MORE;)
      budget = units;
    assert_ptr_equal(json_checker_found(checker).at, id.at);
    assert_int_equal(json_checker_found(checker).n, id.n);
    json_checker_free(checker);
  }
}

TEST(a_member_is_found_on_the_way) {
  assert_id("{\"id\":17}", "17");
  assert_id(" { \"a\" : 1 , \"id\" \n:\t \"x\\\"y\" , \"b\":2 } ", "\"x\\\"y\"");
  assert_id("{\"a\":[{}],\"id\":null }", "null");
  assert_id("{}", NULL);
  assert_id("{\"\":0,\"i\":1,\"ID\":2,\"idx\":3,\"a\":\"id\"}", NULL);

  /* Escapes in the name. */
  assert_id("{\"\\u0069d\":1}", "1");
  assert_id("{\"\\u0069\\u0064\":1}", "1");
  assert_id("{\"\\u0069\":1,\"i\\u0064x\":2,\"\\n\":3,\"id\\u0000\":4,\"i\\ud83d\\ude00\":5}", NULL);

  /* Only the top level counts. */
  assert_id("{\"a\":{\"id\":1}}", NULL);
  assert_id("{\"a\":{\"id\":1},\"id\":2,\"b\":[{\"id\":3}]}", "2");
  assert_id("{\"id\":{\"id\":1}}", "{\"id\":1}");
  assert_id("[{\"id\":1}]", NULL);
  assert_id("[\"id\",1]", NULL);
  assert_id("\"id\"", NULL);

  /* A wrong text has no members. */
  assert_id("{\"id\":1,\"id\":2}", NULL);
  assert_id("{\"id\":1,\"\\u0069d\":2}", NULL);
  assert_id("{\"id\"", NULL);
  assert_id("{\"id\":1} {\"id\":2}", NULL);
  assert_id("", NULL);

  /* Names, values and white space that take several steps. */
  struct bytes text = {0};
  bytes_printf(&text, "{\"%3000s\":\"%3000s\",%3000s\"id\"%3000s:%3000s7}", "id", "id", "", "", "");
  assert_id((const char *)text.data, "7");
  bytes_close(&text);
}

TEST(escapes_decode_to_utf8) {
  struct bytes decoded = {0};
  json_decode(slice_of("\"\\u0000\\u007f\\u0080\\u07ff\\u0800\\uffff\\ud800\\udc00\\udbff\\udfff\""),
              &decoded);
  static const char expected[] =
      "\0\x7f\xc2\x80\xdf\xbf\xe0\xa0\x80\xef\xbf\xbf\xf0\x90\x80\x80\xf4\x8f\xbf\xbf";
  assert_true(slice_equal(slice_of_bytes(&decoded), (struct slice){expected, sizeof expected - 1}));
  bytes_close(&decoded);
}

/* Indexes leave such a string of a corrupt document out, but a scan compares it. */
TEST(an_escape_beyond_unicode_does_not_vanish) {
  static const char *const corrupt[] = {"\"a\\u00g0\"", "\"a\\udc00\\udc00\""};
  for (size_t i = 0; i < sizeof corrupt / sizeof *corrupt; i++) {
    assert_false(json_can_decode(slice_of(corrupt[i])));
    assert_false(json_strings_equal(slice_of(corrupt[i]), slice_of("\"a\"")));
  }
}
