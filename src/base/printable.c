#include "base/printable.h"

#include "base/utf8.h"

bool printable_take(struct slice text, size_t *n) {
  bool is_valid;
  *n = utf8_take(text.at, text.n, &is_valid);
  return is_valid && !utf8_is_control(utf8_code_point(text.at, *n));
}

void printable_append_slice(struct bytes *out, struct slice text) {
  for (size_t at = 0, n; at < text.n; at += n) {
    if (printable_take((struct slice){text.at + at, text.n - at}, &n))
      bytes_append(out, text.at + at, n);
    else
      bytes_append_string(out, "?");
  }
}

void printable_append(struct bytes *out, const char *text) {
  printable_append_slice(out, slice_of(text));
}

char *printable_copy(const char *text) {
  struct bytes printable = {0};
  if (text != NULL) printable_append(&printable, text);
  return bytes_text(&printable);
}
