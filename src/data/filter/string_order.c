#include "filter/string_order.h"

#include "filter/caseless.h"
#include "filter/internal.h"

enum { FIRST_PIECE_BYTES = 64, PIECE_BYTES_MAX = 4096 };

static struct slice without_quotes(struct slice string) {
  return (struct slice){string.at + 1, string.n - 2};
}

static bool is_plain_ascii(char c) {
  return (uint8_t)c < 0x80 && c != '\\';
}

/* The case is folded first, so that strings which eqCaseless takes for equal are equal here on every host.
 * Returns the number of characters that were not ASCII. */
static size_t fold_piece(struct slice *rest, size_t bytes, struct bytes *out) {
  const size_t before = out->n;
  caseless_decode_step(rest, bytes, out);
  return search_fold(out, before);
}

void string_fold_beginning(struct slice string, size_t bytes, struct bytes *out) {
  /* A mark in the next piece may still change the last character. */
  for (struct slice rest = without_quotes(string); rest.n > 0 && out->n < bytes + CHARACTER_BYTES_MAX;)
    fold_piece(&rest, bytes + CHARACTER_BYTES_MAX, out);
}

/* ---- Comparing in pieces ---- */

/* Takes off the text with which both strings begin, up to a character from which they can be read anew: one
 * of ASCII, which no mark joins to the one before, and which is no part of an escape. */
static void skip_common_text(struct slice *a, struct slice *b, size_t *budget) {
  enum { BLOCK_BYTES = 64, ESCAPE_BYTES = 6, COMPARED_PER_UNIT = 16 };
  const size_t shorter = (size_t)smaller_of(a->n, b->n);
  size_t n = 0;
  while (shorter - n > BLOCK_BYTES && memcmp(a->at + n, b->at + n, BLOCK_BYTES) == 0) n += BLOCK_BYTES;
  budget_spend(budget, n / COMPARED_PER_UNIT);
  if (n == 0) return;

  for (n--; n >= ESCAPE_BYTES; n--) {
    if (!is_plain_ascii(a->at[n]) || memchr(a->at + n - (ESCAPE_BYTES - 1), '\\', ESCAPE_BYTES - 1) != NULL)
      continue;
    *a = (struct slice){a->at + n, a->n - n};
    *b = (struct slice){b->at + n, b->n - n};
    return;
  }
}

struct side {
  struct slice rest; /* of the string; not read yet */
  struct bytes text; /* read, but not compared yet; owned */
};

/* Returns the number of bytes that are final. */
static size_t final_bytes(const struct side *side) {
  return side->rest.n > 0 ? side->text.n - (size_t)smaller_of(side->text.n, CHARACTER_BYTES_MAX)
                          : side->text.n;
}

/* Reads on until the side has final bytes, or has ended. Returns the work. */
static size_t refill(struct side *side, size_t piece_bytes, bool folds) {
  enum { BYTES_PER_UNIT = 4, OTHER_UNITS = 8 /* for a character that is not ASCII */ };
  size_t units = 0;
  while (side->rest.n > 0 && final_bytes(side) == 0) {
    if (folds)
      units += OTHER_UNITS * fold_piece(&side->rest, piece_bytes, &side->text);
    else
      json_decode_step(&side->rest, piece_bytes, &side->text);
    units += piece_bytes / BYTES_PER_UNIT;
  }
  return units;
}

static int compare_in_pieces(struct slice first, struct slice second, bool folds, size_t *budget) {
  if (slice_equal(first, second)) return 0;
  struct side a = {.rest = without_quotes(first)}, b = {.rest = without_quotes(second)};
  skip_common_text(&a.rest, &b.rest, budget);

  int difference = 0;
  for (size_t bytes = FIRST_PIECE_BYTES; difference == 0;
       bytes = (size_t)smaller_of(2 * bytes, PIECE_BYTES_MAX)) {
    const size_t units = refill(&a, bytes, folds) + refill(&b, bytes, folds);
    if (bytes > FIRST_PIECE_BYTES) budget_spend(budget, units);
    const size_t n = (size_t)smaller_of(final_bytes(&a), final_bytes(&b));
    if (n == 0) { /* a string has ended, and comes first unless the other has too */
      difference = (final_bytes(&a) > 0) - (final_bytes(&b) > 0);
      break;
    }
    difference = memcmp(a.text.data, b.text.data, n);
    bytes_consume(&a.text, n);
    bytes_consume(&b.text, n);
  }
  bytes_close(&a.text);
  bytes_close(&b.text);
  return difference;
}

int strings_compare(struct slice a, struct slice b, size_t *budget) {
  enum { HEAD_BYTES = 256 };
  /* Most strings differ or end within their first bytes, and have no escape there. */
  const struct slice x = without_quotes(a), y = without_quotes(b);
  const struct slice x_head = {x.at, x.n < HEAD_BYTES ? x.n : HEAD_BYTES};
  const struct slice y_head = {y.at, y.n < HEAD_BYTES ? y.n : HEAD_BYTES};
  if (memchr(x.at, '\\', x_head.n) == NULL && memchr(y.at, '\\', y_head.n) == NULL) {
    const int difference = slice_compare(x_head, y_head);
    if (difference != 0 || x_head.n < HEAD_BYTES) return difference;
  }
  return compare_in_pieces(a, b, false, budget);
}

int strings_compare_folded(struct slice a, struct slice b, size_t *budget) {
  /* Most strings differ within their leading ASCII. A mark after a character may still change it. */
  for (size_t i = 1; i + 1 < a.n && i + 1 < b.n && i <= FIRST_PIECE_BYTES; i++) {
    uint8_t pair[] = {(uint8_t)a.at[i], (uint8_t)b.at[i]};
    if (!is_plain_ascii(a.at[i]) || !is_plain_ascii(b.at[i])) break;
    if (!is_plain_ascii(a.at[i + 1]) || !is_plain_ascii(b.at[i + 1])) break;
    if (pair[0] == pair[1]) continue;
    const int difference = (int)case_fold_character(pair[0]) - (int)case_fold_character(pair[1]);
    if (difference != 0) return difference;
  }
  return compare_in_pieces(a, b, true, budget);
}
