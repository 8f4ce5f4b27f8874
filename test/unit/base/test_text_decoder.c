/* Goal: a file gives the same text or the same fault, wherever its pieces end. Method: each file is decoded
 * in pieces of each size. */
#include "base/text_decoder.h"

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
