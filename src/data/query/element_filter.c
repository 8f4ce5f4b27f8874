/* Follows the path of an index's elements through a condition, and through the filters of its `any`. Below,
 * `rest` has the steps that are left of that path. */
#include "query/element_filter.h"

#include <assert.h>

#include "index/field_entries.h"

static bool add_term(struct element_filter *f, const struct condition *test) {
  assert(f->n < FILTER_CONDITIONS_MAX); /* a condition gives at most one term */
  f->terms[f->n++] = (struct element_term){test, .ends_clause = true};
  return true;
}

static bool begins_with_wildcard(struct json_path path) {
  return path.n > 0 && slice_is(path.steps[0].name, "*");
}

static struct json_path steps_after(struct json_path path, size_t n) {
  return (struct json_path){path.steps + n, path.n - n};
}

/* Takes a condition's field off the front of `rest`. A name that looks into arrays needs no * before it.
 * Returns false if `rest` begins otherwise. */
static bool take_field(struct json_path *rest, const struct condition *c) {
  const struct json_path field = c->field;
  for (size_t i = 0; i < field.n; i++) {
    const bool implies_star = i > 0 && json_step_is_name(&field.steps[i]) && condition_may_enter_arrays(c);
    if (implies_star && begins_with_wildcard(*rest)) *rest = steps_after(*rest, 1);
    if (rest->n == 0 || !slice_equal(rest->steps[0].name, field.steps[i].name)) return false;
    *rest = steps_after(*rest, 1);
  }
  return true;
}

static bool add_condition(struct element_filter *, const struct condition *, struct json_path rest,
                          bool is_in_choice);

static bool add_filter(struct element_filter *f, const struct filter *filter, struct json_path rest,
                       bool is_in_choice) {
  /* A choice is one clause. And behind a further *, different elements may meet different conditions. */
  bool takes_one = is_in_choice;
  for (size_t i = 0; i < rest.n; i++) takes_one = takes_one || begins_with_wildcard(steps_after(rest, i));
  size_t added = 0;
  for (const struct condition *c = filter->conditions; c != NULL && !(takes_one && added > 0); c = c->next)
    /* The first step of a field is always a name, also where the index takes it for every element. */
    if (!begins_with_wildcard(c->field) && add_condition(f, c, rest, is_in_choice)) added++;
  if (added < filter->conditions_n) f->is_exact = false;
  return added > 0;
}

static bool add_choice(struct element_filter *f, const struct condition *choice, struct json_path rest) {
  const size_t before = f->n;
  for (const struct filter *filter = choice->filters; filter != NULL; filter = filter->next) {
    if (!add_filter(f, filter, rest, true)) {
      f->n = before;
      break;
    }
    f->terms[f->n - 1].ends_clause = filter->next == NULL;
  }
  return f->n > before;
}

static bool add_condition(struct element_filter *f, const struct condition *c, struct json_path rest,
                          bool is_in_choice) {
  if (c->is_negated) return false; /* it also holds where there is no value, and so no entry */
  if (c->op == OPERATOR_OR) return add_choice(f, c, rest);
  /* {"any":{"gt":1}} is a choice between a test of the element and a test of its field "gt". */
  if (rest.n == 0 && c->field.n > 0) return add_term(f, NULL);
  if (!take_field(&rest, c)) return false;
  if (c->op == OPERATOR_ANY)
    return begins_with_wildcard(rest) && add_filter(f, c->filters, steps_after(rest, 1), is_in_choice);
  return rest.n == 0 && ranges_of_condition(c) > 0 && add_term(f, c);
}

bool element_filter_of(struct element_filter *f, const struct condition *c, const struct json_path *field) {
  struct json_step steps[JSON_DEPTH_MAX + 1];
  struct json_path path = *field;
  f->n = 0;
  f->is_exact = true;
  if (condition_is(c, OPERATOR_CONTAINS))
    return condition_is_on_value(c) && json_path_equal(&c->field, field) && add_term(f, c);
  if (c->op != OPERATOR_ANY && c->rest.n == 0 && !condition_may_enter_arrays(c)) return false;
  if (field_wildcard_steps(path).n == 0) { /* the elements of tags are those of tags.* */
    path.steps = memcpy(steps, field->steps, field->n * sizeof *steps);
    steps[path.n++] = (struct json_step){slice_of("*"), SIZE_MAX};
  }
  add_condition(f, c, path, false);
  for (size_t i = 0; i < f->n; i++)
    if (f->terms[i].test != NULL) return true;
  return false;
}

bool elements_serve_condition(const struct json_path *field, const struct condition *c) {
  struct element_filter unused;
  return element_filter_of(&unused, c, field);
}
