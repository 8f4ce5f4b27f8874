#include "json/patch_flat.h"

#include "json/internal.h"

/* ---- Reading ---- */

static struct slice member_of(struct slice object, const char *name) {
  struct slice value;
  return json_member(object, name, &value) ? value : (struct slice){0};
}

/* Returns false if the operation is of another type, or its path is not just a plain name. */
static bool read_operation(struct slice text, struct json_flat_operation *o) {
  const struct slice op = member_of(text, "op"), path = member_of(text, "path");
  if (slice_is(op, "\"add\"") || slice_is(op, "\"replace\""))
    o->type = FLAT_SET;
  else if (slice_is(op, "\"increment\""))
    o->type = FLAT_INCREMENT;
  else if (slice_is(op, "\"compute\""))
    o->type = FLAT_COMPUTE;
  else
    return false;

  if (path.at[1] != '/') return false;
  o->name = (struct slice){path.at + strlen("\"/"), path.n - strlen("\"/\"")};
  for (size_t i = 0; i < o->name.n; i++)
    if (strchr("/~\\", o->name.at[i]) != NULL) return false;

  o->value = member_of(text, "value");
  o->min = member_of(text, "min");
  o->max = member_of(text, "max");
  return true;
}

void json_flat_patch_read(struct json_flat_patch *flat, struct slice patch) {
  struct slice text;
  size_t n = 0;
  flat->n = 0;
  for (struct json_cursor rest = json_open(patch); json_next_element(&rest, &text); n++)
    if (n == JSON_FLAT_OPERATIONS_MAX || !read_operation(text, &flat->operations[n])) return;
  flat->n = n;
}

/* ---- Applying ---- */

/* A name that the document spells with escapes counts as missing. */
static bool find_value(struct slice document, struct slice name, struct slice *value) {
  struct slice quoted;
  for (struct json_cursor rest = json_open(document); json_next_member(&rest, &quoted, value);)
    if (slice_equal((struct slice){quoted.at + 1, quoted.n - 2}, name)) return true;
  return false;
}

static bool append_sum(const struct json_flat_operation *o, struct slice old, struct bytes *out) {
  const size_t start = out->n;
  if (json_type(old) != JSON_NUMBER || !json_numbers_add(old, o->value, out)) return false;
  const struct slice sum = {(const char *)out->data + start, out->n - start};
  return (o->min.n == 0 || json_numbers_compare(sum, o->min) >= 0) &&
         (o->max.n == 0 || json_numbers_compare(sum, o->max) <= 0);
}

static bool apply_operation(const struct json_flat_operation *o, struct slice document,
                            struct json_patch_evaluator *evaluator, struct bytes *out, size_t *budget) {
  enum { LIKELY_GROWTH_BYTES = 32, PASSED_PER_UNIT = 2 };
  struct slice old;
  if (!find_value(document, o->name, &old)) return false;
  const size_t before = (size_t)(old.at - document.at);
  bytes_reserve(out, document.n + LIKELY_GROWTH_BYTES);
  bytes_append(out, document.at, before);

  switch (o->type) {
  case FLAT_SET:
    bytes_append_slice(out, o->value);
    break;
  case FLAT_INCREMENT:
    if (!append_sum(o, old, out)) return false;
    break;
  case FLAT_COMPUTE:
    if (evaluator->step(evaluator, o->value, document, out, budget) != JSON_PATCH_DONE) return false;
    break;
  }

  bytes_append(out, old.at + old.n, document.n - before - old.n);
  budget_spend(budget, o->value.n + out->n / PASSED_PER_UNIT);
  return true;
}

bool json_flat_patch_apply(const struct json_flat_patch *flat, struct slice document,
                           struct json_patch_evaluator *evaluator, size_t result_bytes_max,
                           struct bytes *result, size_t *budget) {
  bool is_applied = flat->n > 0;
  for (size_t i = 0; i < flat->n && is_applied; i++) {
    /* Each operation sees the document as the earlier ones have left it. */
    struct bytes next = {0};
    is_applied = apply_operation(&flat->operations[i], i == 0 ? document : slice_of_bytes(result), evaluator,
                                 &next, budget) &&
                 next.n <= result_bytes_max;
    bytes_close(result);
    *result = next;
  }
  return is_applied;
}
