/* Passes the characters of a string beyond ASCII, sixteen bytes at a time. The compiler's vector types give
 * every processor its own instructions. Private to json/. */
#ifndef CORACLE_JSON_UNICODE_H
#define CORACLE_JSON_UNICODE_H

#include <endian.h>
#include <stdint.h>
#include <string.h>

typedef uint8_t sixteen_bytes __attribute__((vector_size(16)));

static inline sixteen_bytes sixteen_bytes_at(const char *at) {
  sixteen_bytes bytes;
  memcpy(&bytes, at, sizeof bytes);
  return bytes;
}

/* Returns the index of the first byte that is not zero, or 16. */
static inline size_t first_nonzero(sixteen_bytes bytes) {
  uint64_t halves[2];
  memcpy(halves, &bytes, sizeof halves);
  if (halves[0] != 0) return (size_t)__builtin_ctzll(le64toh(halves[0])) / 8;
  return halves[1] != 0 ? 8 + (size_t)__builtin_ctzll(le64toh(halves[1])) / 8 : 16;
}

/* Passes whole characters of well-formed UTF-8 that stand for themselves in a string. It stops before a
 * quote, a backslash, a control character, a character of four bytes, anything wrong, or near `end`. The text
 * need not be checked, except for the two bytes before `at`, which must end a character. */
static inline const char *pass_unicode(const char *at, const char *end) {
  const char *const begin = at;
  size_t passed = sizeof(sixteen_bytes);
  while (passed == sizeof(sixteen_bytes) && (size_t)(end - at) >= sizeof(sixteen_bytes)) {
    const sixteen_bytes byte = sixteen_bytes_at(at), before = sixteen_bytes_at(at - 1),
                        two_before = sixteen_bytes_at(at - 2);
    const __auto_type is_special = (byte < ' ') | (byte == '"') | (byte == '\\') | (byte >= 0xf0);
    const __auto_type is_misplaced = ((byte & 0xc0) == 0x80) ^ ((before >= 0xc0) | (two_before >= 0xe0));
    const __auto_type is_low = byte < 0xa0;
    const __auto_type is_overlong = ((byte & 0xfe) == 0xc0) | ((before == 0xe0) & is_low);
    const __auto_type is_surrogate = (before == 0xed) & ~is_low;
    passed = first_nonzero((sixteen_bytes)(is_special | is_misplaced | is_overlong | is_surrogate));
    at += passed;
  }

  /* The last character may be unfinished. */
  if (at - begin >= 1 && (uint8_t)at[-1] >= 0xc0) return at - 1;
  if (at - begin >= 2 && (uint8_t)at[-2] >= 0xe0) return at - 2;
  return at;
}

#endif
