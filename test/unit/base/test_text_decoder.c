/* Goal: a file gives the same text or the same fault, wherever its pieces end. Method: each file is decoded
 * in pieces of each size. */
#include "base/text_decoder.h"

#include "base/random.h"
#include "base/utf8.h"

#include "unit.h"

#define FILE_OF(text)                                                                                        \
  { (text), sizeof(text) - 1 }

static const struct example {
  struct slice file;
  const char *encoding;
  const char *text;    /* up to the fault */
  const char *message; /* its beginning; empty if there is no fault */
} EXAMPLES[] = {
    {FILE_OF(""), NULL, "", ""},
    {FILE_OF("P"), NULL, "P", ""},
    {FILE_OF("A line of more than 16 bytes: Rīga, 日本, 😀"), NULL,
     "A line of more than 16 bytes: Rīga, 日本, 😀", ""},
    {FILE_OF("\xEF\xBB\xBFRīga"), "windows-1252", "Rīga", ""},
    {FILE_OF("R\xEEga"), "windows-1257", "Rīga", ""},
    {FILE_OF("\x93\xFA\x96{"), "cp932", "日本", ""},
    {FILE_OF("\xF9\xEC\xE5\xED"), "windows-1255", "שלום", ""}, /* its converter holds a letter back */
    {FILE_OF("\xFF\xFER\0\x3D\xD8\x00\xDE"), NULL, "R😀", ""},
    {FILE_OF("\xFE\xFF\0R"), "utf-8", "R", ""},
    {FILE_OF("\xFF\xFE\0\0R\0\0\0"), NULL, "R", ""},
    {FILE_OF("a\r\nb\rc\nR\xEEga"), NULL, "a\r\nb\rc\nR",
     "line 4 is not valid UTF-8, so the file is damaged, or has"},
    {FILE_OF("\xEF\xBB\xBFR\xEEga"), NULL, "R",
     "line 1 is not valid UTF-8, so the file is damaged, or mixes"},
    {FILE_OF("a\xC3"), NULL, "a", "line 1 is not valid UTF-8"},
    {FILE_OF("a\n\x81"), "windows-1252", "a\n", "line 2 is not valid windows-1252"},
    {FILE_OF("\xFF\xFER\0i"), NULL, "R", "line 1 ends within a character of utf-16le"},
    {FILE_OF("R\0i\0"), NULL, "R", "line 1 has a NUL byte"},
    {FILE_OF("R\0i\0"), "windows-1252", "R", "line 1 has a NUL byte"},
    {FILE_OF("a"), "latin-99", "", "this program does not support the encoding"},
    {FILE_OF("a\xFF"), "utf-8//IGNORE", "", "this program does not support the encoding"},
    {FILE_OF("\\~\x93\xFA"), "Shift_JIS", "\\~日", ""},
    {FILE_OF("a\n\x1B$BL>"), NULL, "a\n\x1B", "line 2 has the escape sequence ESC $"},
    {FILE_OF("\x1B$B"), "utf-8", "\x1B$B", ""},
    {FILE_OF("\x1B[1m$\x1B(B\x1B"), NULL, "\x1B[1m$\x1B(B\x1B", ""},
    {FILE_OF("PK\x03\x04"), NULL, "", "the file is a spreadsheet"},
};

static void check_example(const struct example *example, size_t piece_bytes) {
  struct text_decoder decoder = {.encoding = example->encoding};
  struct bytes text = {0}, message = {0};
  struct slice rest = {example->file.at, 0};
  for (size_t left = example->file.n; decoder.fault == TEXT_FINE;) {
    const size_t n = smaller_of(left, piece_bytes);
    rest = (struct slice){example->file.at + example->file.n - left - rest.n, rest.n + n};
    left -= n;
    bytes_append_slice(&text, text_decode(&decoder, &rest, n == 0));
    if (n == 0) break;
  }

  text_decoder_explain(&decoder, "--encoding=NAME", &message);
  if (*example->message != '\0') message.n = smaller_of(message.n, strlen(example->message));
  assert_string_equal(bytes_text(&text), example->text);
  assert_string_equal(bytes_text(&message), example->message);
  bytes_close(&text);
  bytes_close(&message);
  text_decoder_close(&decoder);
}

TEST(pieces_of_each_size) {
  for (size_t i = 0; i < sizeof EXAMPLES / sizeof *EXAMPLES; i++)
    for (size_t n = 1; n <= EXAMPLES[i].file.n + 1; n++) check_example(&EXAMPLES[i], n);
}

TEST(blocks_find_the_same_fault_as_single_characters) {
  static const char *const characters[] = {"a",
                                           "\x7F",
                                           "\xC2\x80",
                                           "\xDF\xBF",
                                           "\xE0\xA0\x80",
                                           "\xED\x9F\xBF",
                                           "\xEF\xBF\xBF",
                                           "\xF0\x90\x80\x80",
                                           "\xF4\x8F\xBF\xBF"};
  static const char edges[] = "a\x80\x8F\x90\x9F\xA0\xBF\xC0\xC1\xC2\xDF\xE0\xED\xEF\xF0\xF4\xF5\xFF";
  struct random random = {1};
  for (int round = 0; round < 100000; round++) {
    struct bytes file = {0};
    bytes_append_string(&file, "x"); /* no byte order mark */
    for (uint64_t n = 1 + random_below(&random, 30); n > 0; n--)
      bytes_append_string(&file, characters[random_below(&random, sizeof characters / sizeof *characters)]);
    if (round % 8 != 0)
      file.data[1 + random_below(&random, file.n - 1)] = (uint8_t)edges[random_below(&random, strlen(edges))];

    struct slice rest = slice_of_bytes(&file);
    size_t valid_n = 0;
    for (bool is_valid = true; is_valid && valid_n < rest.n;) {
      const size_t n = utf8_take(rest.at + valid_n, rest.n - valid_n, &is_valid);
      if (is_valid) valid_n += n;
    }
    struct text_decoder decoder = {0};
    assert_int_equal(text_decode(&decoder, &rest, true).n, valid_n);
    assert_int_equal(decoder.fault, valid_n == file.n ? TEXT_FINE : TEXT_INVALID);
    text_decoder_close(&decoder);
    bytes_close(&file);
  }
}
