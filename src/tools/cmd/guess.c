#include "cmd/guess.h"

#include <strings.h>

enum {
  ABBREVIATION_LETTERS_MIN = 3,
  MISTYPED_LETTERS_MIN = 5, /* one other letter turns a shorter word into a different word: load, lead */
};

/* The names that other programs have for their commands. */
static const struct {
  const char *words; /* separated by spaces */
  const char *advice;
} hints[] = {
    {"set replace upsert write", "'coracle put' creates or replaces a document"},
    {"insert create post new", "'coracle add' adds a document, which also creates its collection"},
    {"update edit merge incr increment", "'coracle patch' changes a part of a document"},
    {"read cat show fetch", "'coracle get' prints a document"},
    {"ls find query search select scan keys collections doc docs documents",
     "'coracle list' lists collections, and finds documents"},
    {"rm", "'coracle delete' deletes a document"},
    {"truncate clear", "'coracle drop' deletes all documents of a collection"},
    {"unlock release", "'coracle lock' releases its lock when its command ends"},
    {"tail follow subscribe changes", "'coracle watch' prints changes as they happen"},
    {"indexes indices", "'coracle index' lists the indexes"},
    {"dump save", "'coracle backup' saves all collections, and 'coracle export' one"},
    {"load", "'coracle import' stores the documents of a file, and 'coracle restore' those of a backup"},
    {"start run up init join", "'coracle serve' runs a node"},
    {"stop shutdown", "a node stops at Ctrl-C or SIGTERM"},
    {"health info ping leader nodes", "'coracle status' shows the nodes, their leader and their health"},
    {"connect remote", "each command takes a node's address in --node, or in CORACLE_NODE"},
};

static const char *find_hint(const char *word) {
  for (size_t i = 0; i < sizeof hints / sizeof *hints; i++) {
    for (const char *at = hints[i].words; *at != '\0'; at += strspn(at, " ")) {
      const struct slice one = {at, strcspn(at, " ")};
      if (slice_is_caseless(one, word)) return hints[i].advice;
      at += one.n;
    }
  }
  return NULL;
}

/* A typo has two letters swapped, or one left out, added or mistyped. A new first letter makes a new word. */
static bool is_typo(const char *word, const char *command) {
  size_t same = 0;
  while (word[same] != '\0' && strncasecmp(word + same, command + same, 1) == 0) same++;
  const char *typed = word + same, *right = command + same;
  if (*typed == '\0') return same >= ABBREVIATION_LETTERS_MIN;
  if (*right == '\0') return typed[1] == '\0';
  if (typed[0] == right[1] && typed[1] == right[0] && strcmp(typed + 2, right + 2) == 0) return true;
  if (same == 0) return false;
  return strcmp(typed, right + 1) == 0 || strcmp(typed + 1, right) == 0 ||
         (strlen(command) >= MISTYPED_LETTERS_MIN && strcmp(typed + 1, right + 1) == 0);
}

void guess_append_advice(const char *word, const char *const *commands, size_t n, struct bytes *out) {
  const char *hint = find_hint(word), *meant = NULL;
  size_t meant_n = 0;
  for (size_t i = 0; i < n; i++) {
    if (!is_typo(word, commands[i])) continue;
    meant = commands[i];
    meant_n++;
  }
  if (hint == NULL && meant_n == 1)
    bytes_printf(out, "did you mean %s?", meant);
  else
    bytes_append_string(out, hint != NULL ? hint : "see 'coracle help'");
}
