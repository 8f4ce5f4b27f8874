/* Tables of any bytes: each row that is no blank one becomes a JSON object, or a sentence says why there are
 * none, in which nothing of the file can move a terminal's cursor.
 *
 * An input is two bytes for the options, and the file. Where the first is odd, the others choose from what
 * tables are made of. */
#include "fuzz.h"

#include "csv/csv.h"
#include "json/text.h"

#include <iconv.h>

static const uint8_t seed[JSON_SEED_BYTES] = {3, 1, 4};

static void append_piece(struct bytes *file, uint8_t byte) {
  static const char *const pieces[] = {"a",    "id",       "1.234", "9,5",   "007",  "-3", "true", "\"",
                                       "\"\"", "\n",       "\r\n",  ";",     ",",    "\t", "|",    "\xE4",
                                       "\xE8", "\xC3\xA4", " ",     "sep=;", "€",    "%",  "EUR",  "Total",
                                       "#",    "E+05",     "N/A",   ".",     "E+12", "$",  "'",    "[]"};
  enum { PIECES_N = sizeof pieces / sizeof *pieces };
  bytes_append_string(file, pieces[byte % PIECES_N]);
}

static void check_sentence(const struct bytes *why) {
  FUZZ_CHECK(why->n > 0);
  for (size_t i = 0; i < why->n; i++)
    FUZZ_CHECK(why->data[i] == '\n' || (why->data[i] >= ' ' && why->data[i] != 0x7F));
}

/* The C library loads an encoding's module for each converter unless one is open, and that takes most of the
 * time. */
static void keep_encoding(void) {
  static iconv_t converter;
  if (converter == NULL) converter = iconv_open("UTF-8", "windows-1252");
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  struct fuzz_input in = {data, data + n};
  const uint8_t choice = fuzz_byte(&in), more = fuzz_byte(&in);
  const struct csv_options options = {
      .encoding = choice & 2 ? "windows-1252" : NULL,
      .separator = (choice >> 2) % (CSV_BAR + 1),
      .decimal = (choice >> 5) % (CSV_DECIMAL_POINT + 1),
      .header = choice >> 7,
      .numbers = more & 1 ? "a" : NULL,
      .missing = more & 2 ? "N/A" : NULL,
      .quotes = (more >> 2 & 3) % (CSV_QUOTES_NONE + 1),
      .exported = more % 7 == 0,
      .short_rows = more % 3 == 0,
      .is_request = more & 16,
      .last = more >> 5,
  };
  struct bytes file = {0}, out = {0};
  struct csv csv;
  while (in.at < in.end)
    if (choice & 1)
      append_piece(&file, fuzz_byte(&in));
    else
      bytes_append(&file, in.at++, 1);
  uint64_t documents = 0;
  keep_encoding();
  csv_open(&csv, slice_of_bytes(&file), &options);
  while (csv_check(&csv, &(size_t){1}) == CSV_MORE) continue;
  for (enum csv_step step; (step = csv_next(&csv, &out, &(size_t){1})) != CSV_END; out.n = 0) {
    struct json_error error;
    if (step == CSV_MORE) continue;
    FUZZ_CHECK(out.n >= 3 && out.data[0] == '{');
    FUZZ_CHECK(json_check(slice_of_bytes(&out), seed, &error));
    documents++;
  }
  FUZZ_CHECK(documents == csv.documents);
  (csv.questions_n == 0 ? csv_describe : csv_explain)(&csv, &out);
  check_sentence(&out);
  csv_close(&csv);
  bytes_close(&file);
  bytes_close(&out);
  return 0;
}
