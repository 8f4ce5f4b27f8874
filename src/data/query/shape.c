#include "query/shape.h"

#include "base/utf8.h"

struct description {
  char *text;
  size_t n, n_max; /* n <= n_max, which leaves space for "..." and the NUL */
  bool is_cut;
  bool hides_names;
};

static void append_slice(struct description *d, struct slice piece) {
  if (d->n + piece.n > d->n_max) d->is_cut = true;
  if (d->is_cut) return;
  memcpy(d->text + d->n, piece.at, piece.n);
  d->n += piece.n;
}

static void append(struct description *d, const char *piece) {
  append_slice(d, slice_of(piece));
}

static void begin_word(struct description *d, const char *word) {
  if (d->n > 0 && d->text[d->n - 1] != ' ' && d->text[d->n - 1] != '(') append(d, " ");
  append(d, word);
}

/* Applications use ids, dates and mail addresses as the keys of nested objects, as in likes.u20417. */
static bool looks_like_value(struct slice name) {
  enum { DIGITS_MIN = 4 };
  size_t digits = 0;
  for (size_t i = 0; i < name.n; i++) {
    if (name.at[i] == '@') return true;
    digits += name.at[i] >= '0' && name.at[i] <= '9';
  }
  return digits >= DIGITS_MIN || (digits > 1 && digits == name.n);
}

static void append_name(struct description *d, struct slice name) {
  for (size_t at = 0, n; at < name.n && !d->is_cut; at += n) {
    const uint8_t *c = (const uint8_t *)name.at + at;
    bool is_valid;
    n = utf8_take(name.at + at, name.n - at, &is_valid);
    if (!is_valid || c[0] < ' ' || c[0] == 0x7f || (c[0] == 0xc2 && c[1] < 0xa0))
      append(d, "?");
    else
      append_slice(d, (struct slice){name.at + at, n});
  }
}

static void append_path(struct description *d, const struct json_path *path, bool is_nested) {
  for (size_t i = 0; i < path->n; i++, is_nested = true) {
    if (is_nested) append(d, ".");
    if (is_nested && looks_like_value(path->steps[i].name)) {
      d->hides_names = true;
      append(d, "?");
    } else {
      append_name(d, path->steps[i].name);
    }
  }
}

static void append_filter(struct description *d, const struct filter *filter) {
  for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
    begin_word(d, "");
    if (c->op != OPERATOR_OR) {
      bool is_inverted;
      const char *name = condition_operator_name(c, &is_inverted);
      if (is_inverted) append(d, "not ");
      append_path(d, &c->field, false);
      append(d, ":");
      append(d, name);
    }
    if (c->op == OPERATOR_FIELDS) {
      append(d, "=");
      append_path(d, &c->other.field, false);
    }
    if (c->op != OPERATOR_OR && c->op != OPERATOR_ANY) continue;
    append(d, "(");
    for (const struct filter *inner = c->filters; inner != NULL; inner = inner->next) {
      if (inner != c->filters) append(d, " or ");
      append_filter(d, inner);
    }
    append(d, ")");
  }
}

static void append_grouping(struct description *d, const struct grouping *grouping) {
  for (size_t i = 0; i < grouping->columns_n; i++) {
    const struct group_column *column = &grouping->columns[i];
    if (column->kind == COLUMN_COUNT) continue;
    if (i > 0 && column[-1].kind == column->kind) {
      append(d, ",");
    } else {
      begin_word(d, column_types[column->kind].name);
      append(d, "=");
    }
    append_path(d, &grouping->paths.paths[column->field.path], false);
    append_path(d, &column->field.rest, true);
  }
  if (grouping->having != NULL) begin_word(d, "having");
}

bool selection_describe(const struct selection *s, char *text, size_t size) {
  const struct query *query = &s->query;
  struct description d = {.text = text, .n_max = size - sizeof "..."};
  if (query->filter != NULL) append_filter(&d, query->filter);
  if (query->words_n > 0) begin_word(&d, "q");
  if (query->has_match) begin_word(&d, "match");
  if (s->grouping != NULL) append_grouping(&d, s->grouping);
  if (query->keys_n > 0) begin_word(&d, "sort=");
  for (size_t i = 0; i < query->keys_n; i++) {
    if (i > 0) append(&d, ",");
    if (query->keys[i].descends) append(&d, "-");
    const struct query_key *key = &query->keys[i];
    append_path(&d, key->derived.n > 0 ? &key->derived : &query->paths.paths[key->path], false);
  }
  if (query->is_caseless) begin_word(&d, "collation=caseless");
  if (query->puts_nulls_last) begin_word(&d, "nulls=last");
  if (s->offset > 0) begin_word(&d, "offset");
  text[d.n] = '\0';
  if (d.is_cut) memcpy(text + d.n, "...", sizeof "...");
  return !d.hides_names;
}
