#include "filter/signature.h"

#include "base/utf8.h"
#include "filter/internal.h"

enum { GRAM_CHARACTERS_MAX = 4, GRAM_BYTES_MIN = 3 };

/* The runs of one to four characters that end at a place in a text. All zero is the text's beginning. */
struct runs {
  uint32_t hashes[GRAM_CHARACTERS_MAX];
  uint32_t bytes[GRAM_CHARACTERS_MAX]; /* 0 if the text has fewer characters so far */
  uint32_t spaces;                     /* a bit for each of the latest characters, with the last one lowest */
};

/* ASCII letters are lowercased here, so a plain ASCII string needs no case-folded copy. */
static inline uint32_t lowercased(char byte) {
  return byte >= 'A' && byte <= 'Z' ? (uint8_t)byte | 0x20U : (uint8_t)byte;
}

static inline void add_character(struct runs *runs, uint32_t character, uint32_t bytes) {
#pragma GCC unroll 4
  for (size_t i = GRAM_CHARACTERS_MAX - 1; i > 0; i--) {
    runs->hashes[i] = runs->hashes[i - 1] * UINT32_C(0x01000193) + character;
    runs->bytes[i] = runs->bytes[i - 1] != 0 ? runs->bytes[i - 1] + bytes : 0;
  }
  runs->hashes[0] = character;
  runs->bytes[0] = bytes;
  runs->spaces = runs->spaces << 1 | (character == ' ');
}

/* Takes the character at *at, and moves behind it. */
static inline void take_character(struct runs *runs, struct slice text, size_t *at) {
  const size_t begin = *at;
  uint32_t character = lowercased(text.at[(*at)++]);
  while (*at < text.n && ((uint8_t)text.at[*at] & 0xc0) == 0x80)
    character = character << 8 | (uint8_t)text.at[(*at)++];
  add_character(runs, character, (uint32_t)(*at - begin));
}

/* Takes the run of i + 1 characters. It may have a space only as the middle one of three. */
static inline bool has_allowed_spaces(const struct runs *runs, size_t i) {
  const uint32_t forbidden = i == 2 ? 0x5 : (UINT32_C(2) << i) - 1;
  return (runs->spaces & forbidden) == 0;
}

static bool is_gram(const struct runs *runs, size_t i) {
  return runs->bytes[i] >= GRAM_BYTES_MIN && has_allowed_spaces(runs, i);
}

static bool ends_gram(const struct runs *runs) {
  for (size_t i = 0; i < GRAM_CHARACTERS_MAX; i++)
    if (is_gram(runs, i)) return true;
  return false;
}

/* It has no branch, since the processor cannot predict spaces. */
static void set_bit_if(bool is_set, uint64_t *signature, uint32_t bit) {
  signature[bit / 64] |= (uint64_t)is_set << bit % 64;
}

/* Takes the gram of i + 1 characters. */
static inline void set_bit_for_gram(uint64_t *signature, uint32_t bits_n, const struct runs *runs, size_t i) {
  set_bit_if(has_allowed_spaces(runs, i), signature, signature_bit_of_gram(runs->hashes[i], bits_n));
}

/* Each character has one byte here, so the position tells which runs are long enough. */
static void set_bits_for_ascii(uint64_t *signature, uint32_t bits_n, struct slice text) {
  struct runs runs = {0};
  for (size_t at = 0; at < text.n; at++) {
    add_character(&runs, lowercased(text.at[at]), 1);
#pragma GCC unroll 4
    for (size_t i = GRAM_BYTES_MIN - 1; i < GRAM_CHARACTERS_MAX; i++)
      if (at >= i) set_bit_for_gram(signature, bits_n, &runs, i);
  }
}

static void set_bits_for_text(uint64_t *signature, uint32_t bits_n, struct slice text) {
  struct runs runs = {0};
  for (size_t at = 0; at < text.n;) {
    take_character(&runs, text, &at);
#pragma GCC unroll 4
    for (size_t i = 0; i < GRAM_CHARACTERS_MAX; i++)
      if (runs.bytes[i] >= GRAM_BYTES_MIN) set_bit_for_gram(signature, bits_n, &runs, i);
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
      for (uint32_t bit = 0; bit < bits_n; bit++) set_bit_if(true, signature, bit);
      break;
    }
    if (at == plain_end)
      set_bits_for_ascii(signature, bits_n, text);
    else
      set_bits_for_text(signature, bits_n, text);
  }
  bytes_close(&folded);
  return units;
}

static bool has_quote(struct slice text, size_t begin, size_t end) {
  return memchr(text.at + begin, '"', end - begin) != NULL;
}

bool signature_stays(struct slice before, struct slice after) {
  /* A longer document may get all bits, which depends on its length. */
  enum { BYTES_MAX = 4096 };
  if (before.n > BYTES_MAX || after.n > BYTES_MAX) return false;

  const size_t shorter = smaller_of(before.n, after.n);
  size_t head = 0, tail = 0;
  while (head < shorter && before.at[head] == after.at[head]) head++;
  while (head + tail < shorter && before.at[before.n - 1 - tail] == after.at[after.n - 1 - tail]) tail++;
  if (has_quote(before, head, before.n - tail) || has_quote(after, head, after.n - tail)) return false;

  /* The difference has no quote, so it lies either within one string, or outside all. */
  const char *difference = before.at + head, *at = before.at;
  while (at < difference) at = *at == '"' ? scan_value(at, before.at + before.n) : at + 1;
  return at == difference;
}

/* Takes the two longest grams that end at every `distance`th place of the query's words. Without `grams`, it
 * only counts the places at which any ends. */
static size_t take_query_grams(const struct query *query, size_t distance, uint32_t *grams) {
  size_t places = 0, n = 0;
  for (size_t w = 0; w < query->words_n; w++) {
    /* A piece of a character could match the bytes of a document, which has no gram for it. */
    const struct slice word = query->words[w];
    if (!utf8_is_valid(word.at, word.n)) continue;

    struct runs runs = {0};
    for (size_t at = 0; at < word.n;) {
      take_character(&runs, word, &at);
      if (!ends_gram(&runs) || places++ % distance != 0 || grams == NULL) continue;
      const size_t end = n + 2;
      for (size_t i = GRAM_CHARACTERS_MAX; i-- > 0 && n < end;)
        if (is_gram(&runs, i)) grams[n++] = runs.hashes[i];
    }
  }
  return grams != NULL ? n : places;
}

size_t signature_query_grams(const struct query *query, uint32_t grams[SIGNATURE_GRAMS_MAX]) {
  /* If there are too many grams, those of evenly spaced places must do. */
  const size_t places = take_query_grams(query, 1, NULL);
  const size_t distance = (2 * places + SIGNATURE_GRAMS_MAX - 1) / SIGNATURE_GRAMS_MAX;
  return places > 0 ? take_query_grams(query, distance, grams) : 0;
}
