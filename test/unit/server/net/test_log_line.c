/* Goal: lines for machines are what their readers expect whatever is in them, and stay so when they are cut;
 * those for people are as they were. */
#include "net/internal.h"

#include <stdio.h>
#include <string.h>

#include "unit.h"

enum { NOON_MS = 45296789, ROOM = 1024 }; /* 1970-01-01, 12:34:56.789 */

static const char *text_of(enum log_format format, const char *node, const char *text, const char *fields) {
  static char out[ROOM + 1];
  const struct log_line line = {
      .wall_ms = NOON_MS, .level = NODE_LOG_WARN, .node = node, .text = text, .fields = fields};
  out[log_line_put(&line, format, out, ROOM)] = '\0';
  return out;
}

TEST(test_an_ordinary_line) {
  static const char fields[] = "#term\0004\0$leader\0b c\0";
  assert_string_equal(text_of(LOG_TEXT, "a", "leading term 4", fields),
                      "1970-01-01T12:34:56.789Z WARN  a: leading term 4\n");
  assert_string_equal(text_of(LOG_LOGFMT, "a", "leading term 4", fields),
                      "time=1970-01-01T12:34:56.789Z level=warn node=a term=4 leader=\"b c\" "
                      "msg=\"leading term 4\"\n");
  assert_string_equal(text_of(LOG_JSON, "a", "leading term 4", fields),
                      "{\"time\":\"1970-01-01T12:34:56.789Z\",\"level\":\"warn\",\"node\":\"a\",\"term\":4,"
                      "\"leader\":\"b c\",\"msg\":\"leading term 4\"}\n");
  assert_string_equal(text_of(LOG_LOGFMT, "", "x", NULL),
                      "time=1970-01-01T12:34:56.789Z level=warn msg=\"x\"\n");
}

TEST(test_what_has_to_be_escaped) {
  assert_string_equal(text_of(LOG_TEXT, "a\nb", "x\x1b[2J", NULL),
                      "1970-01-01T12:34:56.789Z WARN  a?b: x?[2J\n");
  assert_non_null(
      strstr(text_of(LOG_LOGFMT, "a\"b", "\\ \n\x01", NULL), " node=\"a\\\"b\" msg=\"\\\\ \\n\\u0001\"\n"));
  /* A stray continuation, an overlong slash, a surrogate, beyond the last character, half a character. */
  assert_non_null(strstr(text_of(LOG_JSON, "a", "\x80 \xc0\xaf \xed\xa0\x80 \xf4\x90\x80\x80 \xe2\x82", NULL),
                         "\"msg\":\"\uFFFD \uFFFD\uFFFD \uFFFD\uFFFD\uFFFD \uFFFD\uFFFD\uFFFD\uFFFD "
                         "\uFFFD\uFFFD\"}\n"));
  assert_non_null(
      strstr(text_of(LOG_JSON, "a", "\u00e9\u20ac\U0001F6F6", NULL), "\"\u00e9\u20ac\U0001F6F6\"}"));
}

/* U+202E, U+2066, U+200F, U+061C, U+2028, U+009B, and that last one as a single byte. */
TEST(test_no_character_changes_the_text_around_it) {
  static const char text[] = {'\xe2', '\x80', '\xae', '\xe2', '\x81', '\xa6', '\xe2', '\x80', '\x8f', '\xd8',
                              '\x9c', '\xe2', '\x80', '\xa8', '\xc2', '\x9b', '\x9b', '\xc3', '\xa9', 0};
  assert_non_null(strstr(text_of(LOG_TEXT, "a", text, NULL), "a: ???????\u00e9\n"));
  for (int format = LOG_LOGFMT; format <= LOG_JSON; format++)
    assert_non_null(strstr(text_of((enum log_format)format, "a", text, NULL),
                           "\"\\u202e\\u2066\\u200f\\u061c\\u2028\\u009b\uFFFD\u00e9\""));
}

/* Whatever the text is made of, the line ends as it should, and no character is cut in two. */
TEST(test_a_long_line_is_cut) {
  static const char *const pieces[] = {"x", "\"", "\x01", "\xff", "\u20ac"};
  static const char fields[] = "#term\0004\0";
  for (size_t i = 0; i < sizeof pieces / sizeof pieces[0]; i++)
    for (size_t shift = 0; shift < 6; shift++) {
      char text[4096] = "";
      size_t n = shift;
      memset(text, '.', shift);
      for (; n + 4 < sizeof text; n += strlen(pieces[i])) strcpy(text + n, pieces[i]);
      for (int format = LOG_TEXT; format <= LOG_JSON; format++) {
        const char *line = text_of((enum log_format)format, "a", text, fields);
        const char *end = format == LOG_JSON ? "\"}\n" : format == LOG_LOGFMT ? "\"\n" : "\n";
        const size_t bytes = strlen(line);
        assert_true(bytes <= ROOM && bytes > ROOM - 8);
        assert_string_equal(line + bytes - strlen(end), end);
        assert_true(format == LOG_TEXT || strstr(line, "term") != NULL);
        if (format == LOG_TEXT || i == 0) continue;
        const size_t one = i == 1 ? 2 : i == 2 ? 6 : 3, head = (size_t)(strstr(line, "msg") - line);
        const size_t quoted = bytes - strlen(end) - head - (format == LOG_JSON ? 6 : 5);
        assert_int_equal((quoted - shift) % one, 0);
      }
    }
}
