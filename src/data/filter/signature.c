#include "filter/signature.h"

#include "filter/internal.h"

/* Shifts a byte into the low end of `window`, which holds the last four bytes of a text. ASCII letters are
 * lowercased here, so a plain ASCII string needs no case-folded copy. */
static uint32_t shift_into_window(uint32_t window, uint8_t byte) {
  return window << 8 | (byte >= 'A' && byte <= 'Z' ? byte | 0x20U : byte);
}

static uint32_t last_three_bytes(uint32_t window) {
  return window & 0xffffff;
}

static void set_bit(uint64_t *signature, uint32_t bit) {
  signature[bit / 64] |= UINT64_C(1) << bit % 64;
}

static void set_bits_for_text(uint64_t *signature, uint32_t bits_n, struct slice text) {
  uint32_t window = 0;
  for (size_t i = 0; i < text.n; i++) {
    window = shift_into_window(window, (uint8_t)text.at[i]);
    if (i >= 2) set_bit(signature, signature_bit_of_gram(last_three_bytes(window), bits_n));
    if (i >= 3) set_bit(signature, signature_bit_of_gram(window, bits_n));
  }
}

/* Folds a string in pieces, and adds the cost to *units. Stops when that exceeds SIGNATURE_UNITS_MAX. */
static void fold_string(struct slice inner, struct bytes *folded, size_t *units) {
  enum {
    PIECE_BYTES = 4096,
    OTHER_UNITS = 12, /* extra cost of each non-ASCII character */
    GROWTH_UNITS = 3, /* for each byte that folding adds: one character may become 18 */
  };
  folded->n = 0;
  while (inner.n > 0 && *units <= SIGNATURE_UNITS_MAX) {
    const size_t before = folded->n;
    json_decode_step(&inner, PIECE_BYTES, folded);
    while (inner.n > 0 && ((uint8_t)inner.at[0] & 0xc0) == 0x80) /* the piece has cut a character */
      json_decode_step(&inner, 1, folded);
    const size_t piece_bytes = folded->n - before;
    *units += OTHER_UNITS * search_fold(folded, before);
    if (folded->n > before + piece_bytes) *units += GROWTH_UNITS * (folded->n - before - piece_bytes);
  }
}

size_t signature_add_document(uint64_t *signature, uint32_t bits_n, struct slice document) {
  size_t units = document.n;
  struct bytes folded = {0};
  const char *end = document.at + document.n;
  for (const char *at = document.at; at < end; at++) {
    if (*at != '"') continue;
    const char *begin = at, *plain_end = scan_plain(at + 1, end);
    at = plain_end < end && *plain_end == '"' ? plain_end : scan_value(begin, end) - 1;
    const char *next = scan_white(at + 1, end);
    if (next < end && *next == ':') continue; /* a search does not look at the names of fields */
    struct slice text = {begin + 1, (size_t)(at - begin - 1)};
    if (at != plain_end) {
      if (!json_can_decode((struct slice){begin, (size_t)(at + 1 - begin)})) continue;
      fold_string(text, &folded, &units);
      text = slice_of_bytes(&folded);
    }
    if (units > SIGNATURE_UNITS_MAX) {
      for (uint32_t bit = 0; bit < bits_n; bit++) set_bit(signature, bit);
      break;
    }
    set_bits_for_text(signature, bits_n, text);
  }
  bytes_close(&folded);
  return units;
}

size_t signature_query_grams(const struct query *query, uint32_t grams[SIGNATURE_GRAMS_MAX]) {
  size_t places = 0, n = 0;
  for (size_t w = 0; w < query->words_n; w++) places += query->words[w].n > 2 ? query->words[w].n - 2 : 0;
  /* Up to two grams end at each position. If there are too many, use evenly spaced positions. */
  const size_t distance = (2 * places + SIGNATURE_GRAMS_MAX - 1) / SIGNATURE_GRAMS_MAX;
  for (size_t w = 0, place = 0; w < query->words_n; w++) {
    uint32_t window = 0;
    for (size_t i = 0; i < query->words[w].n; i++) {
      window = shift_into_window(window, (uint8_t)query->words[w].at[i]);
      if (i < 2 || place++ % distance != 0) continue;
      if (i >= 3) grams[n++] = window;
      grams[n++] = last_three_bytes(window);
    }
  }
  return n;
}
