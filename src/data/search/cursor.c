#include "search/cursor.h"

#include <inttypes.h>

/* ---- Cursors: the bits of the score and of the statistics in hexadecimal, a dot, and the id ---- */

static void append_float(float value, struct bytes *out) {
  uint32_t bits;
  memcpy(&bits, &value, sizeof bits);
  bytes_printf(out, "%08" PRIx32, bits);
}

/* Accepts only numbers that keep all scores finite. */
static bool take_float(struct slice *text, float *value) {
  uint32_t bits = 0;
  for (size_t i = 0; i < 2 * sizeof bits; i++, text->at++, text->n--) {
    if (text->n == 0 || hex_digit(text->at[0]) < 0) return false;
    bits = bits << 4 | (uint32_t)hex_digit(text->at[0]);
  }
  memcpy(value, &bits, sizeof bits);
  return *value > 1e-20F && *value < 1e10F;
}

void ranking_write_cursor(const struct ranking_statistics *s, float score, struct slice id, struct bytes *out) {
  append_float(score, out);
  for (size_t i = 0; i < s->n; i++) append_float(s->values[i], out);
  bytes_append_string(out, ".");
  bytes_append_slice(out, id);
}

bool ranking_read_cursor(struct slice text, struct ranking_statistics *s, float *score, struct slice *id) {
  if (!take_float(&text, score)) return false;
  for (s->n = 0; s->n < sizeof s->values / sizeof *s->values && take_float(&text, &s->values[s->n++]);) {
    if (text.n < 2 || text.at[0] != '.') continue;
    *id = (struct slice){text.at + 1, text.n - 1};
    return true;
  }
  return false;
}
