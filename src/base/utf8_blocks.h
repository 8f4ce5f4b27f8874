/* Checks UTF-8 sixteen bytes at a time, by the rules of utf8_take(). The compiler turns each operator on a
 * block into one instruction for all its bytes. */
#ifndef CORACLE_BASE_UTF8_BLOCKS_H
#define CORACLE_BASE_UTF8_BLOCKS_H

#include <endian.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

typedef uint8_t byte_block __attribute__((vector_size(16)));
enum { UTF8_FOLLOWING_BYTES_MAX = 3 }; /* behind the first byte of a character */

static inline byte_block byte_block_at(const char *at) {
  byte_block block;
  memcpy(&block, at, sizeof block);
  return block;
}

/* Returns the index of the first byte that is not zero, or the size of the block. */
static inline size_t byte_block_find(byte_block block) {
  uint64_t halves[2];
  memcpy(halves, &block, sizeof halves);
  if (halves[0] != 0) return (size_t)__builtin_ctzll(le64toh(halves[0])) / 8;
  return halves[1] != 0 ? 8 + (size_t)__builtin_ctzll(le64toh(halves[1])) / 8 : sizeof block;
}

/* Marks each byte of the block that may not follow the three bytes before it. */
static inline byte_block utf8_wrong_bytes(const char *at) {
  const byte_block byte = byte_block_at(at), before = byte_block_at(at - 1);
  const byte_block must_follow =
      (byte_block)((before >= 0xC0) | (byte_block_at(at - 2) >= 0xE0) | (byte_block_at(at - 3) >= 0xF0));
  byte_block wrong = must_follow ^ (byte_block)((byte & 0xC0) == 0x80);
  wrong |= (byte_block)(((byte & 0xFE) == 0xC0) | (byte >= 0xF5));
  wrong |= (byte_block)(((before == 0xE0) & (byte <= 0x9F)) | ((before == 0xED) & (byte >= 0xA0)));
  return wrong | (byte_block)(((before == 0xF0) & (byte <= 0x8F)) | ((before == 0xF4) & (byte >= 0x90)));
}

/* Passes whole, valid characters, and stops before a wrong one or near `end`. With `is_json_string` it also
 * stops before a quote, a backslash or a control character. The three bytes before `at` must be valid text
 * that ends with a whole character. */
static inline const char *utf8_pass_blocks(const char *at, const char *end, bool is_json_string) {
  const char *const begin = at;
  size_t passed = sizeof(byte_block);
  while (passed == sizeof(byte_block) && (size_t)(end - at) >= sizeof(byte_block)) {
    const byte_block byte = byte_block_at(at);
    byte_block stops = utf8_wrong_bytes(at);
    if (is_json_string) stops |= (byte_block)((byte < ' ') | (byte == '"') | (byte == '\\'));
    passed = byte_block_find(stops);
    at += passed;
  }

  /* The last character may be unfinished. */
  if (at - begin >= 1 && (uint8_t)at[-1] >= 0xC0) return at - 1;
  if (at - begin >= 2 && (uint8_t)at[-2] >= 0xE0) return at - 2;
  if (at - begin >= 3 && (uint8_t)at[-3] >= 0xF0) return at - 3;
  return at;
}

#endif
