/* The vector code of json/skip.c agrees with the portable code, also on text that is no JSON, and reads
 * nothing behind the text. Most bytes of the input choose a piece of JSON, so that random inputs get far. */
#include "fuzz.h"

#include "../unit/data/json/skip_case.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  static const char *const wanted[] = {"a", "ab", "name", "\xc3\xa9", "b", ""};
  static const char *const pieces[] = {"\"a\"",
                                       "\"ab\"",
                                       "\"name\"",
                                       "\"\xc3\xa9\"",
                                       "\"\"",
                                       "\"\\u0061\"",
                                       "\"a\\u0062\"",
                                       "\"\\\\\"",
                                       "\"\\\\\\\"]\"",
                                       "\"{[\"",
                                       "[]",
                                       "{\"a\":1}",
                                       "{",
                                       "]",
                                       ":",
                                       ",",
                                       " ",
                                       "1234567890123456"};
  enum { PIECES = sizeof pieces / sizeof *pieces, PIECE_BYTES_MAX = 16 };
  struct fuzz_input in = {data, data + n};
  const unsigned choices = fuzz_byte(&in), raw_below = 1U << fuzz_byte(&in) % 9;
  const ptrdiff_t step_bytes = 1 + fuzz_u16(&in) % 1024;
  struct json_names names = {.is_outermost = choices >> 7};
  for (size_t i = 0; i < sizeof wanted / sizeof *wanted; i++)
    if (choices >> i & 1) json_names_add(&names, slice_of(wanted[i]));

  static char text[SKIP_TEXT_BYTES_MAX];
  char *end = text;
  *end++ = "{{[\""[fuzz_byte(&in) % 4];
  while (in.at < in.end && end + PIECE_BYTES_MAX < text + sizeof text) {
    const uint8_t choice = fuzz_byte(&in);
    if (choice < raw_below)
      *end++ = (char)fuzz_byte(&in);
    else
      end = stpcpy(end, pieces[choice % PIECES]);
  }
  FUZZ_CHECK(skip_variants_agree((struct slice){text, (size_t)(end - text)}, step_bytes, names));
  return 0;
}
