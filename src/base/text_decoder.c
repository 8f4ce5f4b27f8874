#include "base/text_decoder.h"

#include "base/shell_word.h"
#include "base/utf8.h"
#include "base/utf8_blocks.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <strings.h>

static const char UTF_8[] = "utf-8", UTF_16[] = "utf-16";

/* The first bytes that tell what a file is. The mark of UTF-32LE begins with that of UTF-16LE. */
static const struct signature {
  struct slice bytes;
  const char *encoding; /* NULL: the file is no text */
  enum text_fault fault;
} SIGNATURES[] = {
    {{"\xEF\xBB\xBF", 3}, UTF_8, TEXT_FINE},
    {{"\xFF\xFE\0\0", 4}, "utf-32le", TEXT_FINE},
    {{"\0\0\xFE\xFF", 4}, "utf-32be", TEXT_FINE},
    {{"\xFF\xFE", 2}, "utf-16le", TEXT_FINE},
    {{"\xFE\xFF", 2}, "utf-16be", TEXT_FINE},
    {{"PK\x03\x04", 4}, NULL, TEXT_SPREADSHEET},       /* .xlsx and .ods */
    {{"\xD0\xCF\x11\xE0", 4}, NULL, TEXT_SPREADSHEET}, /* .xls */
    {{"\x1F\x8B", 2}, NULL, TEXT_COMPRESSED},
};

static const struct signature *find_signature(struct slice begin) {
  for (size_t i = 0; i < sizeof SIGNATURES / sizeof *SIGNATURES; i++) {
    const struct slice bytes = SIGNATURES[i].bytes;
    if (begin.n >= bytes.n && memcmp(begin.at, bytes.at, bytes.n) == 0) return &SIGNATURES[i];
  }
  return NULL;
}

static bool may_become_signature(struct slice begin) {
  for (size_t i = 0; i < sizeof SIGNATURES / sizeof *SIGNATURES; i++)
    if (begin.n < SIGNATURES[i].bytes.n && memcmp(begin.at, SIGNATURES[i].bytes.at, begin.n) == 0)
      return true;
  return false;
}

/* ---- Names ---- */

static const struct {
  const char *usual;
  const char *others; /* each between spaces, in lower case and without punctuation */
} NAMES[] = {
    {UTF_8, " utf8 "},
    /* The Shift_JIS of iconv(3) turns the backslash into a yen sign, and the tilde into an overline. Files
     * mean ASCII there, as code page 932 does. */
    {"cp932", " shiftjis sjis xsjis csshiftjis mskanji ms932 windows31j "},
    {"windows-874", " cp874 "},
    {"windows-1250", " cp1250 "},
    {"windows-1251", " cp1251 "},
    {"windows-1252", " cp1252 "},
    {"windows-1253", " cp1253 "},
    {"windows-1254", " cp1254 "},
    {"windows-1255", " cp1255 "},
    {"windows-1256", " cp1256 "},
    {"windows-1257", " cp1257 "},
    {"iso-8859-1", " iso88591 latin1 "},
    {"iso-8859-2", " iso88592 latin2 "},
    {"iso-8859-9", " iso88599 latin5 "},
    {"iso-8859-13", " iso885913 latin7 "},
    {"iso-8859-15", " iso885915 latin9 "},
    {"cp437", " ibm437 "},
    {"cp850", " ibm850 "},
    {"cp852", " ibm852 "},
    {"cp866", " ibm866 "},
    {"macintosh", " mac macroman "},
    {"euc-jp", " eucjp "},
    /* Windows and browsers mean code page 949 by this name, which has many more syllables. */
    {"cp949", " euckr "},
    {UTF_16, " utf16 "},
    {"gbk", " cp936 gb2312 "},
    {"big5", " cp950 "},
};

const char *text_usual_encoding(const char *name) {
  enum { WORD_BYTES = 32 }; /* A name that is cut here is longer than any in the table. */
  char word[WORD_BYTES] = " ";
  size_t n = 1;
  for (const char *at = name; *at != '\0' && n < sizeof word - 2; at++)
    if (*at != '-' && *at != '_') word[n++] = *at == ' ' ? '?' : (char)tolower((uint8_t)*at);
  word[n] = ' ';
  for (size_t i = 0; i < sizeof NAMES / sizeof *NAMES; i++)
    if (strstr(NAMES[i].others, word) != NULL) return NAMES[i].usual;
  return name;
}

/* ---- Decoding ---- */

static struct slice take(struct slice *rest, size_t n) {
  const struct slice taken = {rest->at, n};
  *rest = (struct slice){rest->at + n, rest->n - n};
  return taken;
}

/* Chooses the encoding, and takes a byte order mark off the file. */
static void begin(struct text_decoder *decoder, struct slice *rest) {
  const struct signature *signature = find_signature(*rest);
  decoder->has_begun = true;
  if (signature != NULL && signature->encoding != NULL) {
    /* The mark overrules the user, whose script may name one encoding for all its files. */
    decoder->has_mark = true;
    decoder->encoding = signature->encoding;
    take(rest, signature->bytes.n);
  } else if (signature != NULL) {
    decoder->fault = signature->fault;
  }

  decoder->is_assumed = decoder->encoding == NULL;
  const char *name = decoder->is_assumed ? UTF_8 : text_usual_encoding(decoder->encoding);
  if (name == UTF_8) {
    decoder->encoding = UTF_8;
    return;
  }
  /* Without a mark, this name leaves the order of the bytes open. A first character of ASCII shows it. */
  if (name == UTF_16) name = decoder->encoding = rest->n > 0 && *rest->at == '\0' ? "utf-16be" : "utf-16le";
  /* An empty name would mean the locale's encoding, and a suffix such as //IGNORE would drop letters. */
  if (*name != '\0' && strchr(name, '/') == NULL) {
    decoder->converter = iconv_open("UTF-8", name);
    decoder->is_converted = decoder->converter != (iconv_t)-1;
  }
  if (!decoder->is_converted) decoder->fault = TEXT_UNKNOWN_ENCODING;
}

static struct slice take_utf8(struct text_decoder *decoder, struct slice *rest, bool is_last) {
  const struct slice text = *rest;
  size_t at = 0;
  while (at < text.n) {
    /* Only the two ends of the text, and the place of a fault, are read character by character. */
    if (at >= UTF8_FOLLOWING_BYTES_MAX)
      at = (size_t)(utf8_pass_blocks(text.at + at, text.at + text.n, false) - text.at);
    if (at == text.n) break;
    bool is_valid;
    const size_t n = utf8_take(text.at + at, text.n - at, &is_valid);
    if (!is_valid) {
      /* The next piece may complete a character at the end of this one. */
      if (is_last || at + n < text.n) decoder->fault = TEXT_INVALID;
      break;
    }
    at += n;
  }
  return take(rest, at);
}

static struct slice take_converted(struct text_decoder *decoder, struct slice *rest, bool is_last) {
  enum { SPARE_BYTES = 16 };
  struct bytes *out = &decoder->converted;
  char *from = (char *)(uintptr_t)rest->at; /* iconv() does not write to its input */
  int error = E2BIG;
  for (out->n = 0; error == E2BIG;) {
    size_t space = rest->n + SPARE_BYTES;
    char *to = (char *)bytes_reserve(out, space + SPARE_BYTES);
    error = iconv(decoder->converter, &from, &rest->n, &to, &space) == (size_t)-1 ? errno : 0;
    /* Some converters hold the last letter back, in case an accent follows. */
    if (error == 0 && is_last) iconv(decoder->converter, NULL, NULL, &to, &(size_t){SPARE_BYTES});
    out->n = (size_t)(to - (char *)out->data);
  }
  rest->at = from;

  if (error == EINVAL && is_last) decoder->fault = TEXT_TRUNCATED;
  if (error != EINVAL && error != 0) decoder->fault = TEXT_INVALID;
  return slice_of_bytes(out);
}

/* ISO-2022-JP and its relatives would pass for UTF-8, since they use only ASCII's bytes. ESC $ begins their
 * letters. Other uses of ESC, such as the colours in a log, are text. Returns the offset of that $, or the
 * text's length. */
static size_t find_iso_2022(struct text_decoder *decoder, struct slice text) {
  enum { ESCAPE = 0x1B };
  if (text.n == 0 || (decoder->is_after_escape && *text.at == '$')) return 0;
  const char *const last = text.at + text.n - 1;
  decoder->is_after_escape = *last == ESCAPE;
  for (const char *at = text.at; (at = memchr(at, ESCAPE, (size_t)(last - at))) != NULL; at++)
    if (at[1] == '$') return (size_t)(at + 1 - text.at);
  return text.n;
}

/* Returns the offset of the first character that only a wrong encoding explains, or the text's length. */
static size_t find_misread_character(const struct text_decoder *decoder, struct slice text) {
  if (!decoder->is_converted || decoder->has_mark || text.n == 0) return text.n;

  /* With the wrong order of bytes, a line break becomes U+0A00, which is no character. */
  if (strncasecmp(decoder->encoding, "utf", strlen("utf")) == 0) {
    const char *swapped = memmem(text.at, text.n, "\xE0\xA8\x80", 3);
    return swapped != NULL ? (size_t)(swapped - text.at) : text.n;
  }

  /* Latin-1 and its relatives have the controls U+0080 to U+009F where Windows has letters, such as €. */
  const char *const end = text.at + text.n;
  for (const char *at = text.at; (at = memchr(at, 0xC2, (size_t)(end - at))) != NULL; at++)
    if ((uint8_t)at[1] < 0xA0) return (size_t)(at - text.at);
  return text.n;
}

/* A line ends with CR, LF, or both. */
static void count_line_ends(struct text_decoder *decoder, struct slice text) {
  const char *const end = text.at + text.n;
  for (const char *at = text.at; (at = memchr(at, '\r', (size_t)(end - at))) != NULL; at++)
    decoder->line_ends_n++;
  for (const char *at = text.at; (at = memchr(at, '\n', (size_t)(end - at))) != NULL; at++) {
    const bool is_after_cr = at > text.at ? at[-1] == '\r' : decoder->is_after_cr;
    if (!is_after_cr) decoder->line_ends_n++;
  }
  decoder->is_after_cr = end[-1] == '\r';
}

struct slice text_decode(struct text_decoder *decoder, struct slice *rest, bool is_last) {
  if (rest->n == 0) *rest = slice_of("");
  if (!decoder->has_begun && (is_last || !may_become_signature(*rest))) begin(decoder, rest);
  if (!decoder->has_begun || decoder->fault != TEXT_FINE) return take(rest, 0);

  struct slice text =
      decoder->is_converted ? take_converted(decoder, rest, is_last) : take_utf8(decoder, rest, is_last);
  const char *nul = memchr(text.at, '\0', text.n);
  if (nul != NULL) {
    const size_t dropped_n = text.n - (size_t)(nul - text.at);
    decoder->fault = TEXT_NUL;
    text.n -= dropped_n;
    if (!decoder->is_converted) *rest = (struct slice){nul, rest->n + dropped_n};
  }
  const size_t sound_n = find_misread_character(decoder, text);
  if (sound_n < text.n) {
    decoder->fault = TEXT_INVALID;
    text.n = sound_n;
  }
  const size_t plain_n = decoder->is_assumed ? find_iso_2022(decoder, text) : text.n;
  if (plain_n < text.n) {
    decoder->fault = TEXT_ISO_2022;
    *rest = (struct slice){text.at + plain_n, rest->n + text.n - plain_n};
    text.n = plain_n;
  }
  if (text.n > 0) count_line_ends(decoder, text);
  return text;
}

void text_decoder_close(struct text_decoder *decoder) {
  if (decoder->is_converted) iconv_close(decoder->converter);
  bytes_close(&decoder->converted);
  *decoder = (struct text_decoder){0};
}

/* ---- Messages ---- */

bool text_decoder_needs_name(const struct text_decoder *decoder) {
  const enum text_fault fault = decoder->fault;
  return fault != TEXT_FINE && fault != TEXT_SPREADSHEET && fault != TEXT_COMPRESSED && !decoder->has_mark;
}

void text_decoder_explain(const struct text_decoder *decoder, const char *option, struct bytes *out) {
  const uint64_t line = decoder->line_ends_n + 1;
  const char *encoding = decoder->encoding == UTF_8 ? "UTF-8" : decoder->encoding;
  switch (decoder->fault) {
  case TEXT_FINE:
    return;
  case TEXT_SPREADSHEET:
    bytes_append_string(out, "the file is a spreadsheet, not CSV. Open it and save it as CSV");
    return;
  case TEXT_COMPRESSED:
    bytes_append_string(out, "the file is compressed. Unpack it first, with gunzip");
    return;
  case TEXT_UNKNOWN_ENCODING:
    bytes_append_string(out, "this program does not support the encoding ");
    shell_word_append(out, slice_of(encoding));
    bytes_append_string(out, ". Check the name, or save the file as UTF-8");
    return;
  case TEXT_INVALID:
    bytes_printf(out, "line %" PRIu64 " is not valid %s, so the file is damaged", line, encoding);
    break;
  case TEXT_TRUNCATED:
    bytes_printf(out, "line %" PRIu64 " ends within a character of %s, so the file is truncated", line,
                 encoding);
    break;
  case TEXT_NUL:
    bytes_printf(out, "line %" PRIu64 " has a NUL byte, so the file is not text", line);
    break;
  case TEXT_ISO_2022:
    bytes_printf(out, "line %" PRIu64 " has the escape sequence ESC $, so the file is ISO-2022-JP", line);
    break;
  }

  if (decoder->has_mark) {
    bytes_append_string(out, ", or mixes encodings. Correct that line");
    return;
  }
  bytes_append_string(out, ", or has another encoding. Save it as UTF-8");
  if (option != NULL)
    bytes_printf(out,
                 ", or name its encoding with %s. The manual's page \"Import and export\" lists the usual "
                 "encodings",
                 option);
}
