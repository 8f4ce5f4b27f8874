#include "cmd/sqlite/sql_tokens.h"

#include <ctype.h>

static bool is_in_word(char c) {
  return isalnum((unsigned char)c) || c == '_' || c == '$' || !isascii(c);
}

/* Returns 0 if the character is no opening quote. */
static char closing_quote(char c) {
  if (c == '\'' || c == '"' || c == '`') return c;
  return c == '[' ? ']' : '\0';
}

static bool begins_blob(const char *at) {
  return (at[0] == 'x' || at[0] == 'X') && at[1] == '\'';
}

static const char *behind(const char *at, const char *end) {
  const char *found = strstr(at, end);
  return found != NULL ? found + strlen(end) : at + strlen(at);
}

static const char *skip_spaces_and_comments(const char *at) {
  for (;;) {
    if (isspace((unsigned char)*at))
      at++;
    else if (at[0] == '-' && at[1] == '-')
      at = behind(at, "\n");
    else if (at[0] == '/' && at[1] == '*')
      at = behind(at + 2, "*/");
    else
      return at;
  }
}

struct slice sql_take_token(const char **sql) {
  const char *begin = skip_spaces_and_comments(*sql), *at = begins_blob(begin) ? begin + 1 : begin;
  const char quote[] = {closing_quote(*at), '\0'};
  if (quote[0] != '\0') {
    do at = behind(at + 1, quote);
    while (*at == quote[0]); /* a doubled quote stands for itself */
  } else if (is_in_word(*at)) {
    while (is_in_word(*at)) at++;
  } else if (*at != '\0') {
    at++;
  }
  *sql = at;
  return (struct slice){begin, (size_t)(at - begin)};
}

bool sql_is_word(struct slice token) {
  const char first = token.at[0];
  if (first == '\'' || isdigit((unsigned char)first) || begins_blob(token.at)) return false;
  return is_in_word(first) || closing_quote(first) != '\0';
}

bool sql_is_one_of(struct slice token, const char *const *words) {
  while (*words != NULL && !slice_is_caseless(token, *words)) words++;
  return *words != NULL;
}

bool sql_skip_item(const char **sql) {
  for (int depth = 0;;) {
    const struct slice token = sql_take_token(sql);
    if (depth == 0 && slice_is(token, ",")) return true;
    depth += slice_is(token, "(") - slice_is(token, ")");
    if (token.n == 0 || depth < 0) return false;
  }
}

char *sql_unquote(struct slice token) {
  struct bytes text = {0};
  const char quote = closing_quote(token.at[0]);
  if (quote == '\0')
    bytes_append_slice(&text, token);
  else
    for (size_t i = 1; i + 1 < token.n; i += token.at[i] == quote ? 2 : 1)
      bytes_append(&text, &token.at[i], 1);
  return bytes_text(&text);
}
