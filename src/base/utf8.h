/* UTF-8: a text from outside is taken apart into characters, and checked.
 *
 * utf8proc_iterate() cannot replace utf8_take(). A call for each character costs the JSON checker up to half
 * as many instructions again, and it does not tell how many bytes of a broken character belong together. */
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

static inline bool utf8_is_valid(const char *text, size_t n) {
  bool is_valid = true;
  for (size_t at = 0; at < n && is_valid;) at += utf8_take(text + at, n - at, &is_valid);
  return is_valid;
}

/* Returns the code point of a valid character of n bytes. */
static inline uint32_t utf8_code_point(const char *at, size_t n) {
  uint32_t character = (uint8_t)at[0];
  if (n > 1) character &= 0x7FU >> n;
  for (size_t i = 1; i < n; i++) character = character << 6 | ((uint8_t)at[i] & 0x3F);
  return character;
}

/* Returns true if the character could change the text around it in a terminal or a log: a control character,
 * a line or paragraph separator, or one with Unicode's property Bidi_Control. */
static inline bool utf8_is_control(uint32_t character) {
  if (character < 0xA0) return character < ' ' || character >= 0x7F;
  return character == 0x061C || character == 0x200E || character == 0x200F ||
         (character >= 0x2028 && character <= 0x202E) || (character >= 0x2066 && character <= 0x2069);
}

#endif
