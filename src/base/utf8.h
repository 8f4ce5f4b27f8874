/* UTF-8: a text from outside is taken apart into characters, and checked. */
#ifndef CORACLE_BASE_UTF8_H
#define CORACLE_BASE_UTF8_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Returns how many bytes at the front of a text of n > 0 bytes belong together, and whether they are a
 * character of well-formed UTF-8 (RFC 3629, section 4). Bytes that are not are as many as could have begun
 * one, as Unicode recommends for replacing them. The lead byte and the range of the next one show all that is
 * wrong: overlong forms, surrogates, and numbers beyond U+10FFFF. */
static inline size_t utf8_take(const char *text, size_t n, bool *valid) {
  const uint8_t *byte = (const uint8_t *)text;
  const uint8_t lead = byte[0];
  uint8_t min = 0x80, max = 0xbf; /* of the second byte */
  size_t bytes = 0, right = 1;
  *valid = lead < 0x80;
  if (*valid) return 1;
  if (lead >= 0xc2 && lead <= 0xdf) {
    bytes = 2;
  } else if (lead >= 0xe0 && lead <= 0xef) {
    bytes = 3;
    if (lead == 0xe0) min = 0xa0; /* below it a shorter form exists */
    if (lead == 0xed) max = 0x9f; /* above it are the surrogates */
  } else if (lead >= 0xf0 && lead <= 0xf4) {
    bytes = 4;
    if (lead == 0xf0) min = 0x90;
    if (lead == 0xf4) max = 0x8f; /* above it nothing is assigned, nor ever will be */
  }
  *valid = bytes > 0 && n >= bytes && byte[1] >= min && byte[1] <= max;
  for (size_t i = 2; i < bytes && *valid; i++) *valid = (byte[i] & 0xc0) == 0x80;
  if (*valid) return bytes;

  if (bytes > 0 && n > 1 && byte[1] >= min && byte[1] <= max)
    for (right = 2; right < n && (byte[right] & 0xc0) == 0x80;) right++;
  return right;
}

#endif
