#include "cmd/sqlite/doubts.h"

#include "loader/loader.h"
#include "terminal/terminal.h"

#include <stdio.h>

struct csv_question *doubts_add(struct doubts *doubts, const char *format, ...) {
  char *sentence;
  va_list arguments;
  va_start(arguments, format);
  if (vasprintf(&sentence, format, arguments) < 0) memory_exhausted();
  va_end(arguments);

  struct csv_question *question = ARRAY_PUSH(doubts->questions);
  *question = (struct csv_question){0};
  printable_append(&question->sentence, sentence);
  free(sentence);
  return question;
}

void doubts_append_text(const struct doubts *doubts, struct bytes *out) {
  for (size_t i = 0; i < doubts->questions.n; i++) {
    csv_question_append(&doubts->questions.at[i], false, out);
    bytes_append_string(out, "\n");
  }
}

static const char **find_list(struct sqlite_options *options, const char *option) {
  if (strcmp(option, "tables") == 0) return &options->tables;
  if (strcmp(option, "times") == 0) return &options->times;
  if (strcmp(option, "text") == 0) return &options->text;
  if (strcmp(option, "numbers") == 0) return &options->numbers;
  if (strcmp(option, "timezone") == 0) return &options->timezone;
  assert(strcmp(option, "allow-duplicates") == 0);
  return &options->allow_duplicates;
}

bool doubts_ask(const struct doubts *doubts, struct answered_options *answered) {
  const size_t n = doubts->questions.n;
  for (size_t i = 0; i < n; i++) {
    fprintf(stderr, "Question %zu of %zu: ", i + 1, n);
    const struct csv_answer *answer = import_choose_answer(&doubts->questions.at[i]);
    if (answer == NULL) return false;

    const char **list = find_list(&answered->options, answer->option);
    struct bytes longer = {0};
    if (*list != NULL) bytes_printf(&longer, "%s,", *list);
    bytes_append_slice(&longer, slice_of_bytes(&answer->value));
    *list = *ARRAY_PUSH(answered->lists) = bytes_text(&longer);
  }
  return true;
}

void doubts_close(struct doubts *doubts) {
  for (size_t i = 0; i < doubts->questions.n; i++) csv_question_close(&doubts->questions.at[i]);
  ARRAY_CLOSE(doubts->questions);
}

void answered_options_close(struct answered_options *answered) {
  for (size_t i = 0; i < answered->lists.n; i++) free(answered->lists.at[i]);
  ARRAY_CLOSE(answered->lists);
}
