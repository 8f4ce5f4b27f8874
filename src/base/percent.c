#include "base/percent.h"

bool percent_decode(struct slice text, enum percent_plus plus, struct bytes *out) {
  if (text.n == 0) return true;
  uint8_t *decoded = bytes_reserve(out, text.n);
  size_t n = 0;
  bool is_valid = true;

  for (size_t i = 0; i < text.n; i++) {
    int byte = (uint8_t)text.at[i];
    if (byte == '+' && plus == PLUS_IS_SPACE) {
      byte = ' ';
    } else if (byte == '%') {
      const int high = i + 2 < text.n ? hex_digit(text.at[i + 1]) : -1;
      const int low = high >= 0 ? hex_digit(text.at[i + 2]) : -1;
      if (low >= 0) {
        byte = high * 16 + low;
        i += 2;
      } else {
        is_valid = false;
      }
    }
    decoded[n++] = (uint8_t)byte;
  }
  out->n += n;
  return is_valid;
}
