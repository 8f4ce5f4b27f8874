#include "reads/stored_names.h"

#include <ctype.h>

#include "json/text.h"

enum {
  LISTED_BYTES_MAX = 300, /* a message has no room for more */
  DOCUMENT_UNITS = 64,
  BYTES_PER_UNIT = 4,
};

/* ---- Similar names ---- */

static struct slice skip_separators(struct slice name) {
  while (name.n > 0 && (name.at[0] == '_' || name.at[0] == '-'))
    name = (struct slice){name.at + 1, name.n - 1};
  return name;
}

/* Returns true for two names such as isPinned and is_pinned. */
static bool differ_only_in_style(struct slice a, struct slice b) {
  for (;;) {
    a = skip_separators(a);
    b = skip_separators(b);
    if (a.n == 0 || b.n == 0) return a.n == b.n;
    if (tolower((unsigned char)a.at[0]) != tolower((unsigned char)b.at[0])) return false;
    a = (struct slice){a.at + 1, a.n - 1};
    b = (struct slice){b.at + 1, b.n - 1};
  }
}

/* A slip is another case or style, two swapped letters, or one letter that is wrong, missing or added. */
static bool is_one_slip_away(struct slice a, struct slice b) {
  enum { LETTERS_MIN = 3 }; /* shorter names are all alike */
  if (differ_only_in_style(a, b)) return true;
  if (a.n < LETTERS_MIN || b.n < LETTERS_MIN || a.n > b.n + 1 || b.n > a.n + 1) return false;
  while (a.n > 0 && b.n > 0 && a.at[0] == b.at[0]) {
    a = (struct slice){a.at + 1, a.n - 1};
    b = (struct slice){b.at + 1, b.n - 1};
  }
  while (a.n > 0 && b.n > 0 && a.at[a.n - 1] == b.at[b.n - 1]) {
    a.n--;
    b.n--;
  }
  return (a.n <= 1 && b.n <= 1) || (a.n == 2 && b.n == 2 && a.at[0] == b.at[1] && a.at[1] == b.at[0]);
}

static bool is_similar(struct slice name, const struct json_step *wanted) {
  return is_one_slip_away(name, wanted->name) && json_step_is_name(wanted);
}

/* ---- Searching a document ---- */

static void list_name(struct stored_names *s, size_t step, struct slice name) {
  /* The names at a later step explain more, since the path is right up to there. */
  if (step < s->listed_step) return;
  if (step > s->listed_step) s->listed.n = 0;
  s->listed_step = step;

  for (size_t at = 0; at < s->listed.n; at += strlen((const char *)s->listed.data + at) + 1)
    if (slice_is(name, (const char *)s->listed.data + at)) return;
  s->has_more = s->listed.n + name.n > LISTED_BYTES_MAX;
  if (s->has_more) return;
  bytes_append_slice(&s->listed, name);
  bytes_append(&s->listed, "", 1);
}

static bool may_be_shown(struct slice name) {
  return name.n <= STORED_NAME_BYTES_MAX && memchr(name.at, '\0', name.n) == NULL;
}

static void note_name(struct stored_names *s, size_t step, struct slice name) {
  if (!may_be_shown(name)) return;
  if (s->similar[0] == '\0' && is_similar(name, &s->path.steps[step])) {
    s->similar_step = step;
    memcpy(s->similar, name.at, name.n);
  }
  if (s->lists_names && !s->has_more) list_name(s, step, name);
}

/* Returns the meaning of a name, which may be in `decoded`. */
static struct slice text_of_name(struct slice quoted, struct bytes *decoded) {
  const struct slice inner = {quoted.at + 1, quoted.n - 2};
  if (memchr(inner.at, '\\', inner.n) == NULL) return inner;
  decoded->n = 0;
  json_decode(quoted, decoded);
  return slice_of_bytes(decoded);
}

/* Returns true if the value has the path from this step on. */
static bool has_path(struct stored_names *s, struct slice value, size_t step, struct bytes *decoded,
                     size_t *budget) {
  if (step == s->path.n) return true;
  if (json_type(value) < JSON_ARRAY) return false;
  const struct json_step *wanted = &s->path.steps[step];
  struct json_cursor cursor = json_open(value);
  struct slice name, item;
  budget_spend(budget, value.n / BYTES_PER_UNIT);

  /* A position or a * uses up its step. A name stays, since it applies to each element. */
  if (json_type(value) == JSON_ARRAY) {
    const size_t next = json_step_is_name(wanted) ? step : step + 1;
    for (size_t i = 0; json_next_element(&cursor, &item); i++)
      if ((wanted->index == SIZE_MAX || wanted->index == i) && has_path(s, item, next, decoded, budget))
        return true;
    return false;
  }

  bool has_similar = false;
  while (json_next_member(&cursor, &name, &item)) {
    const struct slice text = text_of_name(name, decoded);
    if (slice_equal(text, wanted->name)) return has_path(s, item, step + 1, decoded, budget);
    has_similar = has_similar || is_similar(text, wanted);
  }

  /* Names count only in an object that lacks the wanted one. Most need no second look. */
  if (!has_similar && !s->lists_names) return false;
  for (cursor = json_open(value); json_next_member(&cursor, &name, &item);)
    note_name(s, step, text_of_name(name, decoded));
  return false;
}

bool stored_names_search(struct stored_names *s, struct slice document, size_t *budget) {
  struct bytes decoded = {0};
  budget_spend(budget, DOCUMENT_UNITS);
  const bool is_found = has_path(s, document, 0, &decoded, budget);
  if (decoded.data != NULL) bytes_close(&decoded);
  return is_found;
}

void stored_names_explain(const struct stored_names *s, struct bytes *message) {
  const struct slice wrong = s->path.steps[s->similar_step].name;
  if (s->similar[0] != '\0')
    bytes_printf(message, " Did you mean %s instead of %.*s?", s->similar, (int)wrong.n, wrong.at);
  if (s->listed.n == 0) return;

  bytes_append_string(message, s->listed_step > 0 ? " Stored names in " : " Stored names");
  json_path_append(&(struct json_path){s->path.steps, s->listed_step}, 0, message);
  for (size_t at = 0; at < s->listed.n; at += strlen((const char *)s->listed.data + at) + 1)
    bytes_printf(message, "%s %s", at == 0 ? ":" : ",", (const char *)s->listed.data + at);
  bytes_append_string(message, s->has_more ? ", and more." : ".");
}

void stored_names_close(struct stored_names *s) {
  bytes_close(&s->listed);
}
