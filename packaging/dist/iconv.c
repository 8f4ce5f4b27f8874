/* Converts some encodings of CSV files to UTF-8, in the static program only.
 *
 * musl's iconv(3) lacks three encodings that requests may name. It also turns some characters of Japanese and
 * Chinese Windows into wrong ones, without an error. The linker sends the program's calls here (--wrap), and
 * all other encodings go on to musl. */
#include <ctype.h>
#include <errno.h>
#include <iconv.h>
#include <stdint.h>
#include <string.h>
#include <utf8proc.h>

enum { INVALID = 0xFFFF, LEAD = 0xFFFE, NAME_BYTES_MAX = 32, UTF8_BYTES_MAX = 4 };

struct table {
  const char *names; /* each between spaces, in lower case and without punctuation */
  /* The code point of each byte. If there are LEAD bytes, 256 code points follow for each byte from 128. */
  const uint16_t *codes;
};

#include "iconv_tables.h"

enum { TABLES_N = sizeof TABLES / sizeof *TABLES };

__typeof__(iconv_open) __real_iconv_open, __wrap_iconv_open;
__typeof__(iconv) __real_iconv, __wrap_iconv;
__typeof__(iconv_close) __real_iconv_close, __wrap_iconv_close;

/* Returns the table that this converter stands for, or NULL if it is one of musl's. */
static const struct table *table_of(iconv_t converter) {
  for (size_t i = 0; i < TABLES_N; i++)
    if (converter == &TABLES[i]) return &TABLES[i];
  return NULL;
}

iconv_t __wrap_iconv_open(const char *to, const char *from) {
  char name[NAME_BYTES_MAX] = " ";
  size_t n = 1;
  for (const char *at = from; *at != '\0' && n < sizeof name - 2; at++)
    if (isalnum((unsigned char)*at)) name[n++] = (char)tolower((unsigned char)*at);
  name[n] = ' ';
  for (size_t i = 0; i < TABLES_N && strcmp(to, "UTF-8") == 0; i++)
    if (strstr(TABLES[i].names, name) != NULL) return (iconv_t)(uintptr_t)&TABLES[i];
  return __real_iconv_open(to, from);
}

static size_t fail(int error) {
  errno = error;
  return (size_t)-1;
}

size_t __wrap_iconv(iconv_t converter, char **in, size_t *in_n, char **out, size_t *out_n) {
  const struct table *table = table_of(converter);
  if (table == NULL) return __real_iconv(converter, in, in_n, out, out_n);
  while (in != NULL && *in_n > 0) {
    const uint8_t *at = (const uint8_t *)*in;
    const size_t taken = table->codes[at[0]] == LEAD ? 2 : 1;
    if (taken > *in_n) return fail(EINVAL);
    const uint16_t code = table->codes[taken == 1 ? at[0] : 256 * (at[0] - 127) + at[1]];
    if (code == INVALID) return fail(EILSEQ);
    if (*out_n < UTF8_BYTES_MAX) return fail(E2BIG);
    const size_t written = (size_t)utf8proc_encode_char(code, (uint8_t *)*out);
    *in += taken;
    *in_n -= taken;
    *out += written;
    *out_n -= written;
  }
  return 0;
}

int __wrap_iconv_close(iconv_t converter) {
  return table_of(converter) != NULL ? 0 : __real_iconv_close(converter);
}
