#include "base/shell_word.h"

#include "base/printable.h"

#include <ctype.h>

static bool needs_quotes(struct slice text) {
  static const char signs[] = "-_./:,+@%=";
  /* zsh expands =name, and fish expands %self. */
  if (text.n == 0 || text.at[0] == '=' || text.at[0] == '%') return true;
  for (size_t i = 0; i < text.n; i++)
    if (!isalnum((uint8_t)text.at[i]) && memchr(signs, text.at[i], sizeof signs - 1) == NULL) return true;
  return false;
}

/* Between single quotes, fish takes a backslash before a quote or a backslash as an escape, and the other
 * shells do not. Outside of quotes all agree. The common \N and \" are safe inside, and easier to read there.
 */
static bool begins_with_special(struct slice text) {
  if (text.at[0] != '\\') return text.at[0] == '\'';
  return text.n == 1 || !(isalnum((uint8_t)text.at[1]) || text.at[1] == '"');
}

/* Appends a printf for the characters at the front that are not printable. After a line break it takes one
 * more character, so that the shell keeps the line break. Returns the number of bytes taken. */
static size_t append_printf(struct bytes *out, struct slice text) {
  size_t taken = 0;
  for (size_t n; taken < text.n; taken += n) {
    const bool is_printable = printable_take((struct slice){text.at + taken, text.n - taken}, &n);
    if (is_printable && taken > 0 && text.at[taken - 1] != '\n') break;
  }
  bytes_append_string(out, "'\"$(printf '");
  for (size_t i = 0; i < taken; i++) bytes_printf(out, "\\%03o", (unsigned)(uint8_t)text.at[i]);
  bytes_append_string(out, "')\"'");
  return taken;
}

void shell_word_append(struct bytes *out, struct slice text) {
  if (!needs_quotes(text)) {
    bytes_append_slice(out, text);
    return;
  }
  size_t end = text.n;
  while (end > 0 && text.at[end - 1] == '\n') end--;
  bytes_append_string(out, "'");
  for (size_t at = 0, n; at < end; at += n) {
    const struct slice rest = {text.at + at, end - at};
    if (!printable_take(rest, &n))
      n = append_printf(out, rest);
    else if (begins_with_special(rest))
      bytes_printf(out, "'\\%c'", rest.at[0]);
    else
      bytes_append(out, rest.at, n);
  }
  for (; end < text.n; end++) bytes_append_string(out, "\n");
  bytes_append_string(out, "'");
}

void shell_argument_append(struct bytes *out, struct slice text) {
  bytes_append_string(out, " ");
  shell_word_append(out, text);
}

char *shell_word_copy(const char *text) {
  struct bytes word = {0};
  shell_word_append(&word, slice_of(text));
  return bytes_text(&word);
}

void shell_option_append(struct bytes *out, const char *name, const char *value) {
  if (value == NULL) return;
  bytes_printf(out, " --%s", name);
  shell_argument_append(out, slice_of(value));
}
