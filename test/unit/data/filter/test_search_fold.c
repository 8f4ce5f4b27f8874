/* Goal: the letters that search_fold() passes without Unicode's tables are those that the tables leave alone.
 */
#include "filter/query.h"
#include "unit.h"

#include <utf8proc.h>

static void append_character(struct bytes *text, utf8proc_int32_t character) {
  text->n += (size_t)utf8proc_encode_char(character, bytes_reserve(text, 4));
}

TEST(a_letter_stays_only_if_it_has_no_other_form) {
  static const utf8proc_int32_t ranges[][2] = {{0x370, 0x5ff}, {0x4e00, 0xa0ff}};
  struct bytes letter = {0}, folded = {0};
  size_t unchanged_n = 0;
  for (size_t i = 0; i < sizeof ranges / sizeof *ranges; i++) {
    for (utf8proc_int32_t c = ranges[i][0]; c <= ranges[i][1]; c++) {
      letter.n = folded.n = 0;
      append_character(&letter, c);
      append_character(&folded, c);
      assert_int_equal(search_fold(&folded, 0), 1);
      if (!slice_equal(slice_of_bytes(&letter), slice_of_bytes(&folded))) continue;

      utf8proc_int32_t parts[18];
      const utf8proc_option_t all =
          UTF8PROC_DECOMPOSE | UTF8PROC_COMPAT | UTF8PROC_CASEFOLD | UTF8PROC_IGNORE;
      assert_int_equal(utf8proc_decompose_char(c, parts, 18, all, &(int){0}), 1);
      assert_int_equal(parts[0], c);
      unchanged_n++;
    }
  }
  assert_true(unchanged_n > 20000);
  bytes_close(&letter);
  bytes_close(&folded);
}

TEST(letters_that_stay_and_others_may_alternate) {
  static const char *const cases[][2] = {{"мой Чай ЁЖ", "мои чаи еж"},
                                         {"λόγος ΚΑΙ Über", "λογοσ και uber"},
                                         {"中文 Abc É中", "中文 abc e中"},
                                         {"а\xd0", "а"},
                                         {"а\xe5\x80 Б", "а б"}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct bytes text = {0};
    bytes_append_string(&text, cases[i][0]);
    search_fold(&text, 0);
    assert_string_equal(bytes_text(&text), cases[i][1]);
    bytes_close(&text);
  }
}
