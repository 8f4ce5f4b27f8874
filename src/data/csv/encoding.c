#include "csv/internal.h"

#include <errno.h>

#include "base/utf8.h"

enum {
  STEP_BYTES = 16 * 1024,
  BYTE_UNITS = 2,  /* budget units per byte */
  WORD_BYTES = 16, /* context shown on each side of an ambiguous byte */
};

static const char UTF_8[] = "utf-8";

static bool begins(struct slice file, const char *bytes, size_t n) {
  return file.n >= n && memcmp(file.at, bytes, n) == 0;
}

static bool ends_line(struct slice text, size_t i) {
  return text.at[i] == '\n' || (text.at[i] == '\r' && (i + 1 == text.n || text.at[i + 1] != '\n'));
}

/* Converts the text, and advances `from` past the converted bytes. Returns 0, EINVAL if the text ends inside
 * a character, or another errno if the text is invalid in the converter's encoding. */
static int convert(iconv_t converter, struct slice *from, struct bytes *out) {
  char *at = (char *)(uintptr_t)from->at; /* iconv() does not write to its input */
  int error = E2BIG;
  while (error == E2BIG) {
    size_t space = from->n + 16;
    char *to = (char *)bytes_reserve(out, space);
    error = iconv(converter, &at, &from->n, &to, &space) == (size_t)-1 ? errno : 0;
    out->n = (size_t)(to - (char *)out->data);
  }
  from->at = at;
  return error;
}

/* ---- Detecting the encoding ---- */

/* Letters that have the same code in windows-1252 and windows-1250: ÁÂÄÇÉËÍÎÓÔÖÚÜß and their lower case. A
 * file with no other letters, and no symbol inside a word, reads the same in both. DOS and old Mac encodings
 * have letters where Windows has symbols. */
static const char COMMON_LETTERS[] = "\xC1\xC2\xC4\xC7\xC9\xCB\xCD\xCE\xD3\xD4\xD6\xDA\xDC\xDF"
                                     "\xE1\xE2\xE4\xE7\xE9\xEB\xED\xEE\xF3\xF4\xF6\xFA\xFC";
/* The euro sign, quotes, dashes, the no-break space, and symbols such as § and °. */
static const char COMMON_SIGNS[] =
    "\x80\x82\x84\x85\x91\x92\x93\x94\x96\x97\xA0\xA7\xA9\xAB\xAE\xB0\xB1\xB5\xB7\xBB";

static bool is_letter(uint8_t c) {
  return ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c >= 0xC0;
}

/* True if the non-ASCII byte at offset i means different things in the likely encodings. */
static bool is_ambiguous(struct slice file, size_t i) {
  const uint8_t c = (uint8_t)file.at[i], before = i > 0 ? (uint8_t)file.at[i - 1] : 0,
                after = i + 1 < file.n ? (uint8_t)file.at[i + 1] : 0;
  if (strchr(COMMON_LETTERS, c) != NULL)
    return before >= 0xC0 && after >= 0xC0; /* a run suggests a non-Latin script */
  return (is_letter(before) && is_letter(after)) || strchr(COMMON_SIGNS, c) == NULL;
}

/* The second byte of an East Asian character can be any value from 0x40 up. */
static bool is_in_word(char c) {
  return (uint8_t)c >= 0x40 && c != '|';
}

static struct slice word_around(struct slice file, size_t at) {
  size_t begin = at, end = at + 1;
  while (begin > 0 && at - begin < WORD_BYTES && is_in_word(file.at[begin - 1])) begin--;
  while (end < file.n && end - at < WORD_BYTES && is_in_word(file.at[end])) end++;
  return (struct slice){file.at + begin, end - begin};
}

/* Shows the word around the first ambiguous byte in each candidate encoding, so that the user can pick the
 * right spelling. */
static void ask_for_encoding(struct csv *csv) {
  static const char *const encodings[CSV_ANSWERS_MAX - 1] = {
      "windows-1252", "windows-1250", "windows-1251", "cp850", "macintosh",
      "windows-1254", "cp932",        "gbk",          "big5",  "cp949"};
  const struct csv_check *check = csv->check;
  const struct slice word = word_around(check->file, check->ambiguous.at);
  const bool is_cut = word.at + word.n == check->file.at + check->ambiguous.at + WORD_BYTES;
  struct csv_question *question =
      csv_ask(csv, check->ambiguous.line, "is not UTF-8. Choose the encoding that shows this word correctly");
  for (size_t i = 0; i < sizeof encodings / sizeof *encodings; i++) {
    iconv_t converter = iconv_open("UTF-8", encodings[i]);
    struct slice rest = word;
    if (converter == (iconv_t)-1) continue;
    csv->cell.n = 0;
    const int error = convert(converter, &rest, &csv->cell);
    iconv_close(converter);
    if (error == 0 || (error == EINVAL && is_cut))
      csv_offer(question, "encoding", CSV_SETS, slice_of(encodings[i]), "%s",
                csv_show(slice_of_bytes(&csv->cell)).text);
  }
  csv_offer(question, "encoding", CSV_ASKS, slice_of("NAME"),
            "or specify another encoding, such as windows-1253");
}

/* Returns the encoding that an option or a byte order mark names, or NULL. */
static const char *named_encoding(const struct csv *csv) {
  const struct slice file = csv->check->file;
  if (csv->options.encoding != NULL) return csv->options.encoding;
  if (begins(file, "\xFF\xFE\0\0", 4)) return "utf-32le";
  if (begins(file, "\0\0\xFE\xFF", 4)) return "utf-32be";
  if (begins(file, "\xFF\xFE", 2)) return "utf-16le";
  return begins(file, "\xFE\xFF", 2) ? "utf-16be" : NULL;
}

/* Returns the encoding that the scan suggests, or NULL after a question that prevents reading the file. */
static const char *find_encoding(struct csv *csv) {
  struct csv_check *check = csv->check;
  const size_t *zeros = check->zeros, n = check->file.n;
  const bool is_named = csv->options.encoding != NULL; /* the option can only be UTF-8 here */
  if (check->zero.line > 0 && !is_named) {
    /* In UTF-16, every other byte of ASCII text is zero, and sheets are mostly ASCII. With n / 4 zeros,
     * half of the n / 2 characters are. */
    if (n % 2 == 0 && (zeros[0] == 0 || zeros[1] == 0) && zeros[0] + zeros[1] >= n / 4)
      return zeros[0] > 0 ? "utf-16be" : "utf-16le";
    csv_ask(csv, check->zero.line, "contains a NUL byte, so the file is not text. Save it again as CSV");
    return NULL;
  }
  if (check->invalid_n == 0) return UTF_8;
  const bool is_damaged_utf8 =
      is_named || check->valid_n >= check->invalid_n || begins(check->file, "\xEF\xBB\xBF", 3);
  if (is_damaged_utf8) {
    struct csv_question *question =
        csv_ask(csv, check->invalid.line, "is not valid “utf-8”%s. Correct %s in that line",
                is_named ? "" : ", unlike the rest of the file",
                csv_show(word_around(check->file, check->invalid.at)).text);
    csv_offer(question, "encoding", CSV_ASKS, slice_of("NAME"), "the whole file has another encoding");
  } else if (check->ambiguous.line > 0) {
    ask_for_encoding(csv);
  } else {
    return "windows-1252";
  }
  /* Latin-1 accepts every byte, so the check can continue and find the other questions. */
  check->asks_encoding = true;
  return "iso-8859-1";
}

/* ---- Steps ---- */

static void finish(struct csv *csv, struct slice text) {
  const size_t mark_n = begins(text, "\xEF\xBB\xBF", 3) ? 3 : 0;
  csv->text = text.n == 0 ? slice_of("") : (struct slice){text.at + mark_n, text.n - mark_n};
  csv->check->stage = CSV_FINDING_SEPARATOR;
}

static void begin_decoding(struct csv *csv, const char *encoding) {
  struct csv_check *check = csv->check;
  check->stage = CSV_DONE;
  if (encoding == NULL) return;
  bytes_append_string(&csv->encoding, encoding);
  if (encoding == UTF_8) {
    finish(csv, check->file);
    return;
  }
  check->converter = iconv_open("UTF-8", encoding);
  check->has_converter = check->converter != (iconv_t)-1;
  check->next = (struct csv_position){.line = 1};
  if (check->has_converter)
    check->stage = CSV_DECODING;
  else
    csv_ask(
        csv, 0,
        "this program does not support the encoding %s. Check the name, or convert the file to UTF-8 first",
        csv_show(slice_of(encoding)).text);
}

void csv_scan(struct csv *csv, size_t *budget) {
  struct csv_check *check = csv->check;
  const struct slice file = check->file;
  const char *named = named_encoding(csv);
  /* These are the first bytes of ZIP (.xlsx, .ods), of a compound file (.xls), and of gzip. */
  const bool is_sheet = begins(file, "PK\x03\x04", 4) || begins(file, "\xD0\xCF\x11\xE0", 4);
  if (is_sheet || begins(file, "\x1F\x8B", 2)) {
    csv_ask(csv, 0, "%s",
            is_sheet ? "the file is a spreadsheet, not CSV. Open it and save it as CSV"
                     : "the file is compressed. Unpack it first, with gunzip");
    check->stage = CSV_DONE;
    return;
  }
  if (named != NULL && !slice_is_caseless(slice_of(named), UTF_8)) {
    begin_decoding(csv, named);
    return;
  }

  struct csv_position here = check->next;
  const size_t end = smaller_of(here.at + STEP_BYTES, file.n);
  budget_spend(budget, BYTE_UNITS * (end - here.at));
  for (size_t n; here.at < end; here.at += n) {
    bool is_valid;
    n = utf8_take(file.at + here.at, file.n - here.at, &is_valid);
    if (ends_line(file, here.at)) here.line++;
    if (file.at[here.at] == 0) {
      check->zeros[here.at % 2]++;
      if (check->zero.line == 0) check->zero = here;
    }
    if (is_valid && n == 1) continue;
    if (is_valid) {
      check->valid_n++;
    } else {
      if (check->invalid_n == 0) check->invalid = here;
      check->invalid_n++;
    }
    /* Valid sequences are examined too, since the file may still turn out not to be UTF-8. */
    for (size_t i = here.at; i < here.at + n && check->ambiguous.line == 0; i++)
      if (is_ambiguous(file, i)) check->ambiguous = (struct csv_position){here.line, i};
  }
  check->next = here;
  if (here.at == file.n) begin_decoding(csv, find_encoding(csv));
}

void csv_convert(struct csv *csv, size_t *budget) {
  struct csv_check *check = csv->check;
  const size_t left = check->file.n - check->next.at, n = smaller_of(left, STEP_BYTES),
               begin = csv->decoded.n;
  struct slice rest = {check->file.at + check->next.at, n};
  const int error = convert(check->converter, &rest, &csv->decoded);
  const struct slice text = slice_of_bytes(&csv->decoded);
  budget_spend(budget, BYTE_UNITS * n);
  check->next.at += n - rest.n;
  for (size_t i = begin; i < text.n; i++) /* CR and LF may fall into different chunks */
    check->next.line += text.at[i] == '\r' || (text.at[i] == '\n' && (i == 0 || text.at[i - 1] != '\r'));
  if (error != 0 && (error != EINVAL || n == left)) {
    struct csv_question *question =
        csv_ask(csv, check->next.line, "is not valid %s%s", csv_show(slice_of_bytes(&csv->encoding)).text,
                error == EINVAL ? ". The file may be truncated" : "");
    csv_offer(question, "encoding", CSV_ASKS, slice_of("NAME"), "the file has another encoding");
    check->stage = CSV_DONE;
  } else if (n == left) {
    /* Some converters hold the last letter back, in case an accent follows. */
    size_t space = 16;
    char *to = (char *)bytes_reserve(&csv->decoded, space);
    iconv(check->converter, NULL, NULL, &to, &space);
    csv->decoded.n = (size_t)(to - (char *)csv->decoded.data);
    finish(csv, slice_of_bytes(&csv->decoded));
  }
}
