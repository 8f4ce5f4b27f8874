#include "filter/derivation.h"

#include <assert.h>

#include "base/bits.h"
#include "filter/internal.h"

static void append_condition(struct filter *filter, struct condition *c) {
  struct condition **end = &filter->conditions;
  while (*end != NULL) end = &(*end)->next;
  *end = c;
  c->next = NULL;
  c->within = filter;
  filter->conditions_n++;
}

void query_set_derivation(struct query *q, struct derivation *derivation, size_t id_path) {
  /* No client can name this operator. */
  static const struct operator_row row = {.name = "derived", .op = OPERATOR_ID_TEST, .flags = OP_PAUSES};
  query_add_id_test_at(q, (struct query_field){.path = id_path}, &derivation->test);
  condition_set_operator(derivation->test.condition, &row);
  q->derivation = derivation;
}

void query_suspend_derivation(struct query *q, bool is_suspended) {
  if (is_suspended)
    filter_remove_condition(q->derivation->test.condition);
  else
    append_condition(q->filter, q->derivation->test.condition);
}

/* ---- Moving conditions ---- */

/* The conditions within an `any` have paths of their own. */
static uint64_t paths_of_condition(const struct condition *c) {
  if (c->op == OPERATOR_FIELDS) return bit_at(c->path) | bit_at(c->other.path);
  if (c->op != OPERATOR_OR) return bit_at(c->path);
  uint64_t paths = 0;
  for (const struct filter *alternative = c->filters; alternative != NULL; alternative = alternative->next)
    for (const struct condition *inner = alternative->conditions; inner != NULL; inner = inner->next)
      paths |= paths_of_condition(inner);
  return paths;
}

void query_move_conditions(struct query *from, uint64_t paths, struct query *to) {
  assert(to->filter == NULL);
  for (struct condition *c = from->filter != NULL ? from->filter->conditions : NULL, *next; c != NULL;
       c = next) {
    next = c->next;
    if ((paths_of_condition(c) & paths) == 0) continue;
    filter_remove_condition(c);
    append_condition(query_filter(to), c);
  }
  to->has_id_test = from->has_id_test;
}

/* ---- Copying conditions ---- */

/* Only a condition with operands is worth copying. A negated one also holds where its field is missing, so it
 * requires nothing. */
static bool condition_requires_paths(const struct condition *c, uint64_t paths) {
  if (c->op != OPERATOR_OR)
    return !c->is_negated && c->operands_n > 0 && c->op != OPERATOR_FIELDS && (paths & bit_at(c->path)) != 0;
  for (const struct filter *alternative = c->filters; alternative != NULL; alternative = alternative->next)
    if (!filter_requires_paths(alternative, paths)) return false;
  return c->filters != NULL;
}

bool filter_requires_paths(const struct filter *filter, uint64_t paths) {
  for (const struct condition *c = filter != NULL ? filter->conditions : NULL; c != NULL; c = c->next)
    if (condition_requires_paths(c, paths)) return true;
  return false;
}

struct copying {
  struct query *query;
  uint64_t paths, copied_paths;
  struct query_field fields[JSON_PATHS_MAX]; /* the copy of each path in `copied_paths` */
};

static void copy_condition(struct copying *k, struct filter *into, const struct condition *c) {
  struct json_paths *paths = &k->query->paths;
  if ((k->copied_paths & bit_at(c->path)) == 0) {
    /* The copy needs all steps, also those from the first * on. */
    struct json_paths copy = {.n = 0};
    json_paths_include(&copy, c->field);
    assert(paths->n < JSON_PATHS_MAX);
    copy.paths[0].n -= c->rest.n;
    k->fields[c->path] = (struct query_field){paths->n, {copy.paths[0].steps + copy.paths[0].n, c->rest.n}};
    paths->paths[paths->n++] = copy.paths[0];
    k->copied_paths |= bit_at(c->path);
  }

  struct condition *copy = filter_add_condition(k->query, into, c->op);
  condition_set_field(copy, paths, k->fields[c->path]);
  copy->row = c->row;
  for (const struct operand *from = c->operands; from < c->operands + c->operands_n; from++) {
    struct operand *to = condition_add_operand(k->query, copy, slice_of_bytes(&from->text));
    to->type = from->type;
    to->is_text = from->is_text;
    to->is_quoted = from->is_quoted;
    to->has_added_type = from->has_added_type;
    if (from->scalar.at != NULL) to->scalar = json_trim(slice_of_bytes(&to->text));
  }
}

static void copy_filter(struct copying *k, struct filter *into, const struct filter *from) {
  for (const struct condition *c = from->conditions; c != NULL; c = c->next) {
    if (!condition_requires_paths(c, k->paths)) continue;
    if (c->op != OPERATOR_OR) {
      copy_condition(k, into, c);
      continue;
    }
    struct condition *choice = filter_add_condition(k->query, into, OPERATOR_OR);
    for (const struct filter *alternative = c->filters; alternative != NULL; alternative = alternative->next)
      copy_filter(k, choice_add_alternative(k->query, choice), alternative);
  }
}

void query_copy_required(struct query *q, const struct filter *from, uint64_t paths) {
  assert(q->paths.n == 0);
  copy_filter(&(struct copying){.query = q, .paths = paths}, query_filter(q), from);
}
