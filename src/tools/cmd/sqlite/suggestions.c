#include "cmd/sqlite/suggestions.h"

#include "terminal/terminal.h"

enum { LINE_COLUMNS = 80, SENTENCE_INDENT = 2, OPTION_INDENT = 4 };

static const char *const SENTENCES[] = {
#define X(topic, text) text ":",
    SUGGESTION_TOPICS(X)
#undef X
};

void suggestions_add(struct suggestions *suggestions, enum suggestion_topic topic, const char *option) {
  *ARRAY_PUSH(suggestions->options[topic]) = memory_strndup(option, strlen(option));
}

/* *column is the width of the current line. A word is never split, so an option can be pasted. */
static void append_word(struct slice word, int indent, size_t *column, struct bytes *out) {
  const size_t width = terminal_width(word);
  if (*column + 1 + width <= LINE_COLUMNS) {
    bytes_append_string(out, " ");
    *column += 1 + width;
  } else {
    bytes_printf(out, "\n%*s", indent, "");
    *column = (size_t)indent + width;
  }
  bytes_append_slice(out, word);
}

static void append_sentence(const char *text, struct bytes *out) {
  size_t column = LINE_COLUMNS;
  while (*text != '\0') {
    const struct slice word = {text, strcspn(text, " ")};
    append_word(word, SENTENCE_INDENT, &column, out);
    text += word.n + strspn(text + word.n, " ");
  }
}

static bool ends_with_empty_line(const struct bytes *text) {
  return text->n >= 2 && memcmp(text->data + text->n - 2, "\n\n", 2) == 0;
}

void suggestions_append_text(const struct suggestions *suggestions, struct bytes *out) {
  bool has_heading = false;
  for (size_t topic = 0; topic < SUGGESTION_TOPICS_N; topic++) {
    if (suggestions->options[topic].n == 0) continue;
    if (!has_heading)
      bytes_append_string(out, ends_with_empty_line(out) ? "Please check:" : "\nPlease check:");
    has_heading = true;
    append_sentence(SENTENCES[topic], out);
    size_t column = LINE_COLUMNS;
    for (size_t i = 0; i < suggestions->options[topic].n; i++)
      append_word(slice_of(suggestions->options[topic].at[i]), OPTION_INDENT, &column, out);
  }
  if (has_heading) bytes_append_string(out, "\n\n");
}

void suggestions_close(struct suggestions *suggestions) {
  for (size_t topic = 0; topic < SUGGESTION_TOPICS_N; topic++) {
    for (size_t i = 0; i < suggestions->options[topic].n; i++) free(suggestions->options[topic].at[i]);
    ARRAY_CLOSE(suggestions->options[topic]);
  }
}
