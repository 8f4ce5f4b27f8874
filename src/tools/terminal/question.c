#include "terminal/question.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

bool question_ask(const char *question, struct bytes *answer) {
  fputs(question, stderr);
  fflush(stderr);
  answer->n = 0;
  int next = getchar();
  if (next == EOF) {
    fputs("\n", stderr);
    return false;
  }
  for (; next != EOF && next != '\n'; next = getchar())
    if (answer->n > 0 || !isspace(next)) bytes_append(answer, &(char){(char)next}, 1);
  while (answer->n > 0 && isspace(answer->data[answer->n - 1])) answer->n--;
  return true;
}

bool question_confirm(const char *question, enum question_default preset) {
  struct bytes answer = {0};
  bool is_yes = false;
  fputs(question, stderr);
  if (question_ask(preset == QUESTION_DEFAULT_YES ? " [Y/n] " : " [y/N] ", &answer)) {
    const char *text = bytes_text(&answer);
    is_yes = strcasecmp(text, "y") == 0 || strcasecmp(text, "yes") == 0 ||
             (answer.n == 0 && preset == QUESTION_DEFAULT_YES);
  }
  bytes_close(&answer);
  return is_yes;
}
