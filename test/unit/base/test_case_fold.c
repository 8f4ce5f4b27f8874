/* Goal: the table is Unicode's simple case folding, and never changes. Method: every character, against
 * utf8proc, whose tables are made independently. */
#include "base/case_fold.h"

#include <utf8proc.h>

#include "unit.h"

enum { CHARACTERS_N = 0x110000, PARTS_MAX = 4 };

static bool is_character(uint32_t c) {
  return utf8proc_codepoint_valid((utf8proc_int32_t)c);
}

static bool is_known_to_utf8proc(uint32_t c) {
  return utf8proc_category((utf8proc_int32_t)c) != UTF8PROC_CATEGORY_CN;
}

/* utf8proc has the full folding, which turns some characters into several. Returns their number. */
static size_t fold_fully(uint32_t c, utf8proc_int32_t parts[PARTS_MAX]) {
  return (size_t)utf8proc_decompose_char((utf8proc_int32_t)c, parts, PARTS_MAX, UTF8PROC_CASEFOLD, &(int){0});
}

static struct slice encode(uint32_t c, uint8_t bytes[4]) {
  return (struct slice){(const char *)bytes, (size_t)utf8proc_encode_char((utf8proc_int32_t)c, bytes)};
}

TEST(each_character_folds_as_in_utf8proc) {
  const bool is_judge_newer = strtol(utf8proc_unicode_version(), NULL, 10) > 17;
  size_t changed = 0;
  for (uint32_t c = 0; c < CHARACTERS_N; c++) {
    const uint32_t folded = case_fold_character(c);
    if (!is_known_to_utf8proc(c) || !is_known_to_utf8proc(folded)) continue;
    if (is_judge_newer && folded == c) continue; /* Unicode may give such a character a fold */
    utf8proc_int32_t expected[PARTS_MAX] = {0}, of_fold[PARTS_MAX] = {0};
    const size_t n = fold_fully(c, expected);
    fold_fully(folded, of_fold);
    /* Where the full fold is one character, it is the simple one. Otherwise the two still have to agree. */
    if (n == 1 ? folded != (uint32_t)expected[0] : memcmp(expected, of_fold, sizeof expected) != 0)
      fail_msg("U+%04X folds to U+%04X", c, folded);
    changed += folded != c;
  }
  assert_true(changed > 1400);
}

/* Replicas and stored indexes depend on every single fold. */
TEST(the_table_is_that_of_unicode_16) {
  uint64_t changed = 0, hash = 0;
  for (uint32_t c = 0; c < CHARACTERS_N; c++) {
    changed += case_fold_character(c) != c;
    hash = (hash * 31 + case_fold_character(c)) % 1000000007;
  }
  assert_int_equal(changed, 1484);
  assert_int_equal(hash, 844882892);
}

TEST(each_character_is_a_spelling_of_its_fold) {
  struct bytes text = {0};
  for (uint32_t c = 0; c < 0x20000; c++) {
    if (!is_character(c)) continue;
    uint8_t bytes[4], expected[4];
    const struct slice character = encode(c, bytes);
    text.n = 0;
    bytes_append_slice(&text, character);
    assert_int_equal(case_fold(&text, 0), c >= 0x80);
    struct slice folded = slice_of_bytes(&text);
    assert_true(slice_equal(folded, encode(case_fold_character(c), expected)));
    assert_true(character.n <= CASE_FOLD_SHRINKS * folded.n);

    const struct case_spellings spellings = case_take_spellings(&folded);
    size_t found = 0;
    for (size_t i = 0; i < spellings.n; i++) {
      const struct slice spelling = case_spelling_text(&spellings.all[i]);
      found += slice_equal(spelling, character);
      assert_int_equal(case_fold_compare(spelling, character), 0);
      assert_true(i == 0 || slice_compare(case_spelling_text(&spellings.all[i - 1]), spelling) < 0);
    }
    assert_true(found == 1 && folded.n == 0);
  }
  bytes_close(&text);
}

TEST(texts_may_change_their_length) {
  static const char *const rows[][2] = {
      {"", ""},
      {"ÖZLEM, ÉMILE AND ИВАН HAVE MORE THAN THIRTY-TWO BYTES OF ASCII: É",
       "özlem, émile and иван have more than thirty-two bytes of ascii: é"},
      {"\xe2\x84\xaa"
       "elvin ſ",
       "kelvin s"},
      {"ȺȺȺ", "ⱥⱥⱥ"},
      {"ẞ ß SS", "ß ß ss"},
      {"ΟΔΟΣ οδος", "οδοσ οδοσ"},
      {"İ ı I", "İ ı i"},
      {"𐐀", "𐐨"},
      {"A\xc3Z\xff\xe2\x84", "a\xc3z\xff\xe2\x84"},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct bytes text = {0};
    bytes_printf(&text, "É%s", rows[i][0]);
    case_fold(&text, strlen("É"));
    assert_memory_equal(bytes_text(&text), "É", strlen("É"));
    assert_string_equal(bytes_text(&text) + strlen("É"), rows[i][1]);
    assert_int_equal(case_fold_compare(slice_of(rows[i][0]), slice_of(rows[i][1])), 0);
    bytes_close(&text);
  }
  assert_true(case_fold_compare(slice_of("Éa"), slice_of("éB")) < 0);
  assert_true(case_fold_compare(slice_of("Éa"), slice_of("é")) > 0);
}
