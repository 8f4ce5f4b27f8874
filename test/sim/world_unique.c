/* The model of a unique index. It follows the rules of store/unique.h by comparing documents with each other,
 * without a table. A cluster has at most one such index here, on a top-level field that holds no array.
 * Values are compared as they are written. */
#include "world_model.h"

#include "store/unique.h"
#include "world_core.h"
#include "json/text.h"

#include <inttypes.h>
#include <stdio.h>

/* Returns an empty slice if the document has no value. */
static struct slice value_in(const struct model_unique *u, struct slice body) {
  struct slice value;
  const bool has = body.n > 0 && json_member(body, u->field, &value) && json_type(value) != JSON_NULL;
  return has ? value : (struct slice){0};
}

static bool collide(const struct model_unique *u, enum uniqueness kind, struct slice a, struct slice b) {
  const struct slice x = value_in(u, a), y = value_in(u, b);
  if (kind == UNIQUE_NONE || x.n == 0) return false;
  return uniqueness_ignores_case(kind) ? slice_equal_caseless(x, y) : slice_equal(x, y);
}

/* Finds the indexed collection's next document, from number *at on. */
static bool next_document(const struct model *m, size_t *at, struct model_change *document) {
  while (model_last_change(m, (*at)++, document))
    if (document->body.n > 0 && slice_is(document->collection, m->unique.collection)) return true;
  return false;
}

static bool is_checked(const struct model_unique *u, const struct model_change *document) {
  return document->index > u->since || slice_compare(document->id, slice_of(u->cursor)) <= 0;
}

bool model_unique_rejects(const struct model *m, const struct command *writes, size_t n, size_t i) {
  const struct model_unique *u = &m->unique;
  const struct slice body = writes[i].body;
  struct model_change other;
  if (writes[i].type != COMMAND_PUT || !slice_is(writes[i].collection, u->collection)) return false;
  if (writes[i].condition == COMMAND_UNCHANGED) return false;
  for (size_t earlier = 0; earlier < i; earlier++)
    if (slice_is(writes[earlier].collection, u->collection) &&
        writes[earlier].condition != COMMAND_UNCHANGED &&
        (collide(u, u->enforced, body, writes[earlier].body) ||
         collide(u, u->checking, body, writes[earlier].body)))
      return true;
  for (size_t at = 0; next_document(m, &at, &other);) {
    bool is_rewritten = false;
    for (size_t k = 0; k < n; k++)
      is_rewritten |= writes[k].condition != COMMAND_UNCHANGED &&
                      slice_equal(writes[k].collection, other.collection) &&
                      slice_equal(writes[k].id, other.id);
    if (is_rewritten) continue;
    if (collide(u, u->enforced, body, other.body)) return true;
    if (is_checked(u, &other) && collide(u, u->checking, body, other.body)) return true;
  }
  return false;
}

/* ---- The check of a declaration ---- */

static uint64_t count_unchecked(const struct model *m) {
  struct model_change document;
  uint64_t n = 0;
  for (size_t at = 0; m->unique.checking != UNIQUE_NONE && next_document(m, &at, &document);)
    n += !is_checked(&m->unique, &document);
  return n;
}

static struct model_change first_after_cursor(const struct model *m) {
  struct model_change first = {0}, document;
  for (size_t at = 0; next_document(m, &at, &document);)
    if (slice_compare(document.id, slice_of(m->unique.cursor)) > 0 &&
        (first.id.n == 0 || slice_compare(document.id, first.id) < 0))
      first = document;
  return first;
}

static void advance_check(struct model *m, size_t work) {
  struct model_unique *u = &m->unique;
  while (work > 0 && count_unchecked(m) > 0) {
    const struct model_change next = first_after_cursor(m);
    const struct command write = {
        .type = COMMAND_PUT, .collection = next.collection, .id = next.id, .body = next.body};
    if (!is_checked(u, &next)) {
      if (model_unique_rejects(m, &write, 1, 0)) {
        u->checking = UNIQUE_NONE;
        return;
      }
      budget_spend(&work, next.body.n / 256 + (value_in(u, next.body).n > 0));
    }
    budget_spend(&work, 1);
    snprintf(u->cursor, sizeof u->cursor, "%.*s", (int)next.id.n, next.id.at);
  }
  if (count_unchecked(m) > 0) return;
  u->enforced = u->checking;
  u->checking = UNIQUE_NONE;
}

static void move_cursor_to_existing_id(struct model *m) {
  struct model_change document;
  struct slice last = slice_of("");
  for (size_t at = 0; next_document(m, &at, &document);)
    if (slice_compare(document.id, slice_of(m->unique.cursor)) <= 0 && slice_compare(document.id, last) > 0)
      last = document.id;
  snprintf(m->unique.cursor, sizeof m->unique.cursor, "%.*s", (int)last.n, last.at);
}

void model_unique_apply(struct world *w, struct model *m, const struct command *c) {
  struct model_unique *u = &m->unique;
  if (w->options.has_no_duplicates) return;
  if (c->type == COMMAND_FORGET) {
    move_cursor_to_existing_id(m);
    return;
  }
  if (c->type == COMMAND_DECLARE_UNIQUE && u->enforced == UNIQUE_NONE && u->checking == UNIQUE_NONE) {
    snprintf(u->collection, sizeof u->collection, "%.*s", (int)c->collection.n, c->collection.at);
    snprintf(u->field, sizeof u->field, "%.*s", (int)c->id.n, c->id.at);
  }
  if (!slice_is(c->collection, u->collection) || !slice_is(c->id, u->field)) {
    WORLD_CHECK(w, c->type != COMMAND_DECLARE_UNIQUE);
    return;
  }
  if (c->type == COMMAND_REMOVE_INDEX) {
    u->enforced = u->checking = UNIQUE_NONE;
  } else if (c->type == COMMAND_DECLARE_UNIQUE && u->enforced != c->unique && u->checking == UNIQUE_NONE) {
    u->checking = c->unique;
    u->since = m->applied;
    u->cursor[0] = '\0';
    advance_check(m, c->work);
  } else if (c->type == COMMAND_CHECK_UNIQUE && u->checking == c->unique) {
    advance_check(m, c->work);
  }
  *ledger_put(&u->history, m->applied) = u->enforced;
}

/* ---- Comparing ---- */

void model_unique_compare(struct world *w, int node, const struct model *m, const struct store *store) {
  const struct model_unique *u = &m->unique;
  const struct store_unique found = store_find_unique(store, slice_of(u->collection), slice_of(u->field));
  struct model_change a, b;
  if (found.enforced != u->enforced || found.checking != u->checking || found.unchecked != count_unchecked(m))
    world_fail(w, "%c has its unique index in the wrong state at %" PRIu64, 'a' + node, m->applied);
  for (size_t i = 0; u->enforced != UNIQUE_NONE && next_document(m, &i, &a);)
    for (size_t k = i; next_document(m, &k, &b);)
      if (collide(u, u->enforced, a.body, b.body))
        world_fail(w, "%.*s and %.*s have the same value at %" PRIu64 ", despite a unique index", (int)a.id.n,
                   a.id.at, (int)b.id.n, b.id.at, m->applied);
}
