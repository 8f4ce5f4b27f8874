#include "csv/binary_cells.h"

#include <ctype.h>
#include <sodium.h>

enum { PREFIX_BYTES = 2, BASE64 = sodium_base64_VARIANT_ORIGINAL };

static bool is_postgresql_hex(struct slice text) {
  if (text.n < PREFIX_BYTES || text.n % 2 != 0 || memcmp(text.at, "\\x", PREFIX_BYTES) != 0) return false;
  for (size_t i = PREFIX_BYTES; i < text.n; i++)
    if (!isxdigit((uint8_t)text.at[i])) return false;
  return true;
}

bool binary_cell_convert(struct slice text, struct bytes *out) {
  if (!is_postgresql_hex(text)) return false;
  struct bytes value = {0};
  uint8_t *decoded = bytes_reserve(&value, text.n / 2);
  sodium_hex2bin(decoded, text.n / 2, text.at + PREFIX_BYTES, text.n - PREFIX_BYTES, NULL, &value.n, NULL);

  const size_t n = sodium_base64_encoded_len(value.n, BASE64); /* with a NUL */
  bytes_append_string(out, "\"");
  sodium_bin2base64((char *)bytes_reserve(out, n), n, decoded, value.n, BASE64);
  out->n += n - 1;
  bytes_append_string(out, "\"");
  bytes_close(&value);
  return true;
}

bool binary_cell_is_readable(struct slice text) {
  static const char others[] = "+/=-_\r\n";
  if (is_postgresql_hex(text)) return true;
  for (size_t i = 0; i < text.n; i++)
    if (!isalnum((uint8_t)text.at[i]) && memchr(others, text.at[i], sizeof others - 1) == NULL) return false;
  return true;
}
