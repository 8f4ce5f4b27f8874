#include "filter/stars.h"

#include "filter/internal.h"

_Static_assert(JSON_DEPTH_MAX <= 64, "each step has a bit");

static bool is_position(const struct json_step *step) {
  return step->index != SIZE_MAX || slice_is(step->name, "*");
}

uint64_t path_possible_stars(const struct json_path *path) {
  uint64_t stars = 0;
  for (size_t i = 1; i < path->n; i++)
    if (!is_position(&path->steps[i])) stars |= UINT64_C(1) << i;
  return stars;
}

void path_append_with_stars(const struct json_path *path, uint64_t stars, struct bytes *out) {
  bool is_pointer = false;
  for (size_t i = 0; i < path->n; i++) {
    const struct slice name = path->steps[i].name;
    is_pointer |= name.n == 0 || memchr(name.at, '.', name.n) != NULL || (i == 0 && name.at[0] == '/');
  }
  for (size_t i = 0; i < path->n; i++) {
    const struct slice name = path->steps[i].name;
    if ((stars >> i & 1) != 0) bytes_append_string(out, is_pointer ? "/*" : ".*");
    if (!is_pointer && i > 0) bytes_append_string(out, ".");
    if (is_pointer)
      pointer_append_token(out, name);
    else
      bytes_append_slice(out, name);
  }
}

/* ---- Arrays that a change names ----
 *
 * These functions take a path from the document's root. Bit i of their result is the array that its first i
 * steps lead to. */

static const uint64_t ALL_ARRAYS = UINT64_MAX;

static uint64_t array_at(size_t steps_n) {
  return steps_n < JSON_DEPTH_MAX ? UINT64_C(1) << steps_n : 0;
}

static bool is_same_step(const struct json_step *a, const struct json_step *b) {
  return slice_equal(a->name, b->name) || (is_position(a) && is_position(b));
}

/* The condition's field begins at step `at` of the path. */
static uint64_t named_by_condition(const struct condition *c, const struct json_path *path, size_t at) {
  for (const struct json_step *step = c->field.steps; c->field.n > 0 && step < c->field.steps + c->field.n;
       step++) {
    if (at == path->n) return 0;
    if (!is_same_step(step, &path->steps[at])) return is_position(step) ? array_at(at) : 0;
    at++;
  }
  if (c->op != OPERATOR_OR && (c->op != OPERATOR_ANY || at == path->n || !is_position(&path->steps[at])))
    return array_at(at);
  uint64_t named = 0;
  for (const struct filter *f = c->filters; f != NULL; f = f->next)
    for (const struct condition *inner = f->conditions; inner != NULL; inner = inner->next)
      named |= named_by_condition(inner, path, at + (c->op == OPERATOR_ANY));
  return named;
}

/* An append does not count: "add this member unless the team has it" needs the * like any other filter. */
static uint64_t named_by_pointer(struct slice pointer, const struct json_path *path, struct bytes *token) {
  uint64_t named = 0;
  if (!pointer_is_valid(pointer)) return 0;
  for (size_t at = 0; pointer.n > 0; at++) {
    pointer_next_token(&pointer, token);
    struct json_step step = {.name = slice_of_bytes(token)};
    if (!pointer_token_index(step.name, &step.index)) step.index = SIZE_MAX;
    if (!slice_is(step.name, "-")) named |= array_at(at);
    if (at == path->n || !is_same_step(&step, &path->steps[at])) return named;
  }
  return ALL_ARRAYS;
}

static bool changes_one_element(struct slice operation) {
  struct slice op;
  return json_member(operation, "op", &op) && (slice_is(op, "\"include\"") || slice_is(op, "\"exclude\""));
}

static uint64_t named_by_operations(struct slice patch, const struct json_path *path) {
  static const char *const fields[] = {"path", "from"};
  struct bytes pointer = {0}, token = {0};
  struct slice operation, value;
  uint64_t named = 0;
  for (struct json_cursor cursor = json_open(patch); json_next_element(&cursor, &operation);) {
    for (size_t i = 0; i < sizeof fields / sizeof *fields && json_type(operation) == JSON_OBJECT; i++) {
      if (!json_member(operation, fields[i], &value) || json_type(value) != JSON_STRING) continue;
      pointer.n = 0;
      json_decode(value, &pointer);
      if (changes_one_element(operation)) bytes_append_string(&pointer, "/-");
      named |= named_by_pointer(slice_of_bytes(&pointer), path, &token);
    }
  }
  bytes_close(&pointer);
  bytes_close(&token);
  return named;
}

/* A merge patch replaces each array that it reaches, with all that is in it. */
static uint64_t named_by_merge_patch(struct slice patch, const struct json_path *path, size_t at) {
  if (json_type(patch) != JSON_OBJECT || at == path->n || (at > 0 && is_position(&path->steps[at])))
    return ALL_ARRAYS;
  struct bytes wanted = {0};
  struct slice name, value;
  uint64_t named = array_at(at);
  name_quote(path->steps[at].name, &wanted);
  for (struct json_cursor cursor = json_open(patch); json_next_member(&cursor, &name, &value);)
    if (json_strings_equal(name, slice_of_bytes(&wanted))) named |= named_by_merge_patch(value, path, at + 1);
  bytes_close(&wanted);
  return named;
}

/* ---- Marking the conditions ---- */

/* This work cannot pause. A filter and patch that need more of it get no guard for their last conditions. */
enum { MARKING_UNITS_MAX = 4 * 1024 * 1024 };

struct marking {
  struct query *query;
  struct slice patch;
  struct json_step steps[JSON_DEPTH_MAX]; /* from the document's root to the current field */
  size_t units;
};

/* A filter around the current condition. Its other conditions must hold too, unlike other alternatives. */
struct enclosure {
  const struct filter *filter;
  const struct condition *inner; /* the current condition, or the one that contains it */
  size_t steps_n;                /* the steps to the element or document that the filter tests */
  bool is_negated;               /* by the `any` conditions around it */
  const struct enclosure *outer; /* NULL for the query's filter */
};

static void mark_condition(struct marking *m, struct condition *c, const struct enclosure *around) {
  enum { BYTES_PER_UNIT = 4, STEP_UNITS = 4 };
  const struct json_path path = {m->steps, around->steps_n + c->field.n};
  c->stars = path_possible_stars(&c->field);
  c->widens_without_star = c->is_negated != around->is_negated;
  if (c->stars == 0 || !c->widens_without_star) return;
  uint64_t named = 0;
  m->units += path.n * (STEP_UNITS * FILTER_CONDITIONS_MAX + m->patch.n / BYTES_PER_UNIT);
  if (m->units > MARKING_UNITS_MAX) {
    m->units = MARKING_UNITS_MAX;
    c->stars = 0;
    return;
  }
  if (m->patch.n > 0)
    named = json_type(m->patch) == JSON_ARRAY ? named_by_operations(m->patch, &path)
                                              : named_by_merge_patch(m->patch, &path, 0);
  for (const struct enclosure *e = around; e != NULL; e = e->outer)
    for (const struct condition *other = e->filter->conditions; other != NULL; other = other->next)
      if (other != e->inner) named |= named_by_condition(other, &path, e->steps_n);
  c->stars &= ~(named >> around->steps_n);
  if (c->stars != 0) m->query->has_ambiguous_condition = true;
}

static void mark_filter(struct marking *m, struct enclosure here) {
  for (struct condition *c = here.filter->conditions; c != NULL; c = c->next) {
    struct enclosure inner = {
        .steps_n = here.steps_n + c->field.n, .is_negated = here.is_negated, .outer = &here};
    if (inner.steps_n >= JSON_DEPTH_MAX) continue; /* no document has space for one more array */
    here.inner = c;
    for (size_t i = 0; i < c->field.n; i++) m->steps[here.steps_n + i] = c->field.steps[i];
    mark_condition(m, c, &here);
    if (c->op == OPERATOR_ANY) {
      m->steps[inner.steps_n++] = (struct json_step){slice_of("*"), SIZE_MAX};
      inner.is_negated = c->widens_without_star;
    }
    for (inner.filter = c->filters; inner.filter != NULL; inner.filter = inner.filter->next)
      mark_filter(m, inner);
  }
}

size_t query_mark_missing_stars(struct query *query, struct slice patch) {
  struct marking m = {.query = query, .patch = patch};
  if (query->filter != NULL) mark_filter(&m, (struct enclosure){.filter = query->filter});
  return m.units;
}
