/* The encryption is deterministic, as in SIV (RFC 5297): the tag is a keyed hash of the numbers and the id,
 * and also chooses the key stream. */
#include "search/cursor.h"

#include "base/codec.h"

#include <assert.h>
#include <sodium.h>

enum {
  BASE64 = sodium_base64_VARIANT_URLSAFE_NO_PADDING,
  TAG_BYTES = 16,
  HEAD_BYTES = sizeof(uint64_t) + sizeof(float), /* the fingerprint and the score; the statistics follow */
};

struct sealed {
  uint8_t tag[TAG_BYTES];
  uint8_t numbers[HEAD_BYTES + sizeof((struct ranking_statistics *)NULL)->values];
};

static uint8_t *write_float(uint8_t *at, float value) {
  uint32_t bits;
  memcpy(&bits, &value, sizeof bits);
  return write_uint(at, bits, sizeof bits);
}

static float get_float(struct reader *r) {
  const uint32_t bits = get_u32(r);
  float value;
  memcpy(&value, &bits, sizeof value);
  return value;
}

static void compute_tag(const struct sealed *plain, size_t bytes, struct slice id, const uint8_t *key,
                        uint8_t tag[TAG_BYTES]) {
  struct bytes text = {0};
  bytes_append_string(&text, SEARCH_CURSOR_PREFIX);
  put_u64(&text, bytes);
  bytes_append(&text, plain->numbers, bytes);
  bytes_append_slice(&text, id);
  crypto_generichash(tag, TAG_BYTES, text.data, text.n, key, SEARCH_CURSOR_KEY_BYTES);
  bytes_close(&text);
}

/* Encrypts or decrypts the numbers. Each tag gives the cipher a key of its own. */
static void apply_cipher(struct sealed *s, size_t bytes, const uint8_t *key) {
  static const uint8_t nonce[crypto_stream_chacha20_NONCEBYTES];
  uint8_t own_key[crypto_stream_chacha20_KEYBYTES];
  crypto_generichash(own_key, sizeof own_key, s->tag, TAG_BYTES, key, SEARCH_CURSOR_KEY_BYTES);
  crypto_stream_chacha20_xor(s->numbers, s->numbers, bytes, nonce, own_key);
}

void search_cursor_write(const struct search_cursor *c, const uint8_t key[SEARCH_CURSOR_KEY_BYTES],
                         struct bytes *out) {
  const size_t bytes = HEAD_BYTES + c->statistics.n * sizeof(float);
  struct sealed s;
  char text[sodium_base64_ENCODED_LEN(sizeof s, BASE64)];
  assert(bytes <= sizeof s.numbers);
  uint8_t *at = write_float(write_uint(s.numbers, c->fingerprint, sizeof c->fingerprint), c->score);
  for (size_t i = 0; i < c->statistics.n; i++) at = write_float(at, c->statistics.values[i]);
  compute_tag(&s, bytes, c->id, key, s.tag);
  apply_cipher(&s, bytes, key);
  sodium_bin2base64(text, sizeof text, (const uint8_t *)&s, TAG_BYTES + bytes, BASE64);
  bytes_printf(out, SEARCH_CURSOR_PREFIX "%s.", text);
  bytes_append_slice(out, c->id);
}

bool search_cursor_read(struct search_cursor *c, const uint8_t key[SEARCH_CURSOR_KEY_BYTES],
                        struct slice text) {
  const size_t prefix_bytes = strlen(SEARCH_CURSOR_PREFIX);
  if (text.n < prefix_bytes || memcmp(text.at, SEARCH_CURSOR_PREFIX, prefix_bytes) != 0) return false;
  const char *begin = text.at + prefix_bytes, *dot = memchr(begin, '.', text.n - prefix_bytes);
  if (dot == NULL) return false;
  struct sealed s;
  size_t bytes;
  if (sodium_base642bin((uint8_t *)&s, sizeof s, begin, (size_t)(dot - begin), NULL, &bytes, NULL, BASE64) !=
      0)
    return false;
  if (bytes < TAG_BYTES + HEAD_BYTES) return false;
  bytes -= TAG_BYTES;

  const struct slice id = {dot + 1, (size_t)(text.at + text.n - dot - 1)};
  uint8_t tag[TAG_BYTES];
  apply_cipher(&s, bytes, key);
  compute_tag(&s, bytes, id, key, tag);
  if (sodium_memcmp(tag, s.tag, TAG_BYTES) != 0) return false;
  struct reader r = reader_of(s.numbers, bytes);
  c->fingerprint = get_u64(&r);
  c->score = get_float(&r);
  for (c->statistics.n = 0; reader_left(&r) >= sizeof(float); c->statistics.n++)
    c->statistics.values[c->statistics.n] = get_float(&r);
  c->id = id;
  return true;
}
