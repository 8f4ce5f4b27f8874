#include "reads/change_check.h"

#include <assert.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/memory.h"
#include "filter/ambiguity.h"

enum {
  NAME_BYTES_MAX = 64, /* a longer name is not typed by hand */
  DOCUMENT_UNITS = 64,
  BYTES_PER_UNIT = 4,
};

/* A field that the filter negates, and that no document so far has. */
struct absent_field {
  struct json_path path;            /* from the document's root; it owns its steps, but not their names */
  bool is_compared;                 /* with another field */
  size_t similar_step;              /* the step that `similar` is one slip away from */
  char similar[NAME_BYTES_MAX + 1]; /* a name in a match, or empty */
};

struct change_check {
  ARRAY_OF(struct absent_field) absent;
  size_t next_absent; /* the next one to look for in the current document */
  uint64_t matches_n;

  const struct store_record *latest; /* that change_check_finish() has passed, or NULL */
  bool has_spared_document;          /* one of those does not match */

  bool is_evaluating; /* the evaluator is in the middle of the current document */
  bool is_evaluated;  /* it has finished with that */
  struct evaluator evaluator;
};

/* ---- Fields that no document has ---- */

/* `steps` lead to the document or element in which the field's path begins. */
static void add_absent_field(struct change_check *k, const struct json_step *steps, size_t steps_n,
                             struct json_path field, bool is_compared) {
  const struct json_path path = {memory_alloc((steps_n + field.n) * sizeof *steps), steps_n + field.n};
  for (size_t i = 0; i < path.n; i++) path.steps[i] = i < steps_n ? steps[i] : field.steps[i - steps_n];
  *ARRAY_PUSH(k->absent) = (struct absent_field){.path = path, .is_compared = is_compared};
}

static void add_absent_fields(struct change_check *k, const struct filter *filter, struct json_step *steps,
                              size_t steps_n) {
  for (; filter != NULL; filter = filter->next) {
    for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
      size_t n = steps_n;
      if (n + c->field.n >= JSON_DEPTH_MAX) continue; /* such a condition has no mark */
      for (size_t i = 0; i < c->field.n; i++) steps[n++] = c->field.steps[i];
      if ((c->ambiguities & AMBIGUITY_ABSENT) != 0) {
        const bool compares = c->op == OPERATOR_FIELDS;
        if (!compares || c->other.must_exist[0]) add_absent_field(k, steps, steps_n, c->field, compares);
        if (c->other.must_exist[1]) add_absent_field(k, steps, steps_n, c->other.field, compares);
      }
      if (c->op == OPERATOR_ANY) steps[n++] = (struct json_step){slice_of("*"), SIZE_MAX};
      add_absent_fields(k, c->filters, steps, n);
    }
  }
}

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
    if (!slice_equal_caseless((struct slice){a.at, 1}, (struct slice){b.at, 1})) return false;
    a = (struct slice){a.at + 1, a.n - 1};
    b = (struct slice){b.at + 1, b.n - 1};
  }
}

/* A slip is another case or style, two swapped letters, or one letter that is wrong, missing or added. */
static bool is_one_slip_away(struct slice a, struct slice b) {
  enum { LETTERS_MIN = 3 }; /* shorter names are all alike */
  if (differ_only_in_style(a, b)) return true;
  if (a.n < LETTERS_MIN || b.n < LETTERS_MIN) return false;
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

struct field_search {
  struct absent_field *field;
  bool notes_similar;
  struct bytes name; /* scratch space */
  size_t bytes;      /* that the search has passed */
};

/* Returns true if the value has the field's path from this step on, as a filter follows it. */
static bool has_path(struct field_search *s, struct slice value, size_t step) {
  struct absent_field *field = s->field;
  if (step == field->path.n) return true;
  const struct json_step *wanted = &field->path.steps[step];
  struct slice name, item;
  if (json_type(value) < JSON_ARRAY) return false;
  struct json_cursor cursor = json_open(value);
  s->bytes += value.n;

  /* A position or a * uses up its step. A name stays, since it applies to each element. */
  if (json_type(value) == JSON_ARRAY) {
    const size_t next = json_step_is_name(wanted) ? step : step + 1;
    for (size_t i = 0; json_next_element(&cursor, &item); i++)
      if ((wanted->index == SIZE_MAX || wanted->index == i) && has_path(s, item, next)) return true;
    return false;
  }

  while (json_next_member(&cursor, &name, &item)) {
    s->name.n = 0;
    json_decode(name, &s->name);
    const struct slice stored = slice_of_bytes(&s->name);
    if (slice_equal(stored, wanted->name)) return has_path(s, item, step + 1);
    /* The first similar name is kept, since it shows that the filter is misspelt. */
    if (s->notes_similar && field->similar[0] == '\0' && stored.n <= NAME_BYTES_MAX &&
        json_step_is_name(wanted) && is_one_slip_away(stored, wanted->name)) {
      field->similar_step = step;
      memcpy(field->similar, stored.at, stored.n);
    }
  }
  return false;
}

static void drop_absent_field(struct change_check *k, size_t i) {
  free(k->absent.at[i].path.steps);
  k->absent.at[i] = k->absent.at[--k->absent.n];
}

/* Drops the fields that the document has. Returns false if the budget ran out. */
static bool look_for_fields(struct change_check *k, struct slice document, bool is_match, size_t *budget) {
  while (k->next_absent < k->absent.n) {
    if (*budget == 0) return false;
    struct field_search s = {&k->absent.at[k->next_absent], .notes_similar = is_match};
    if (has_path(&s, document, 0))
      drop_absent_field(k, k->next_absent);
    else
      k->next_absent++;
    budget_spend(budget, DOCUMENT_UNITS + s.bytes / BYTES_PER_UNIT);
    bytes_close(&s.name);
  }
  k->next_absent = 0;
  return true;
}

static enum check_verdict refuse_absent_field(const struct absent_field *field, struct error *error) {
  struct bytes path = {0}, advice = {0};
  json_path_append(&field->path, 0, &path);
  const struct slice step = field->path.steps[field->similar_step].name;
  if (field->similar[0] != '\0')
    bytes_printf(&advice, "Did you mean %s instead of %.*s?", field->similar, (int)step.n, step.at);
  else if (field->is_compared)
    bytes_append_string(&advice, "So its comparison would spare no document. Check the field's name.");
  else
    bytes_append_string(&advice, "So the change would take every document. Check the field's name.");
  error_set(error, PROBLEM_INVALID_PARAMETER,
            "Nothing was changed: the filter negates %sthe field %s, which no document has. %s If the name "
            "is right, "
            "add exists or isNull on that field, as in "
            "{\"$or\":[{FIELD:{\"isNull\":true}},{FIELD:{%s}}]}.",
            field->is_compared ? "a comparison with " : "", bytes_text(&path), bytes_text(&advice),
            field->is_compared ? "\"neField\":OTHER" : "\"ne\":VALUE");
  bytes_close(&path);
  bytes_close(&advice);
  return CHECK_REFUSES;
}

/* ---- The check ---- */

struct change_check *change_check_new(const struct query *query) {
  struct change_check *k = memory_alloc(sizeof *k);
  struct json_step steps[JSON_DEPTH_MAX];
  memset(k, 0, offsetof(struct change_check, evaluator));
  evaluator_open(&k->evaluator, query);
  k->evaluator.checks_ambiguities = true;
  add_absent_fields(k, query->filter, steps, 0);
  return k;
}

static enum evaluation evaluate(struct change_check *k, struct slice document, size_t *budget) {
  if (*budget == 0) return EVALUATION_MORE;
  if (!k->is_evaluating) evaluator_begin(&k->evaluator, document);
  const enum evaluation evaluation = evaluator_step(&k->evaluator, budget);
  k->is_evaluating = evaluation == EVALUATION_MORE;
  k->is_evaluated = !k->is_evaluating;
  return evaluation;
}

void change_check_refuse_match(struct error *error, const struct store_record *record,
                               const struct found_ambiguity *ambiguity) {
  const struct slice id = store_record_id(record);
  struct bytes message = {0};
  ambiguity_explain(ambiguity, &message);
  error_set(error, PROBLEM_INVALID_PARAMETER, "Nothing was changed: in the document \"%.*s\", %s", (int)id.n,
            id.at, bytes_text(&message));
  bytes_close(&message);
}

enum check_verdict change_check_match(struct change_check *k, const struct store_record *match,
                                      size_t *budget, struct error *error) {
  const struct slice document = store_record_body(match);
  if (!k->is_evaluated) {
    const enum evaluation evaluation = evaluate(k, document, budget);
    if (evaluation == EVALUATION_MORE) return CHECK_MORE;
    if (evaluation == EVALUATION_HOLDS && k->evaluator.ambiguity.condition != NULL) {
      change_check_refuse_match(error, match, &k->evaluator.ambiguity);
      return CHECK_REFUSES;
    }
  }
  if (!look_for_fields(k, document, true, budget)) return CHECK_MORE;
  k->is_evaluated = false;
  k->matches_n++;
  return CHECK_PASSES;
}

/* A field may simply be new. That is likely if the filter spares a document, and no name is similar.
 * But nobody compares with a field that never has a value. */
static void drop_plausible_fields(struct change_check *k) {
  for (size_t i = k->absent.n; i-- > 0;)
    if (k->absent.at[i].similar[0] == '\0' && !k->absent.at[i].is_compared) drop_absent_field(k, i);
  k->has_spared_document = true;
}

enum check_verdict change_check_finish(struct change_check *k, const struct store_view *view,
                                       struct slice collection, bool has_all_matches, size_t *budget,
                                       struct error *error) {
  if (k->matches_n == 0 || k->absent.n == 0) return CHECK_PASSES;
  const bool has_seen_all = has_all_matches && k->matches_n == store_view_count(view, collection);
  if (has_all_matches && !has_seen_all && !k->has_spared_document) drop_plausible_fields(k);

  /* No match has these fields, but another document may. The walk ends as soon as none is in doubt. */
  while (!has_seen_all && k->absent.n > 0) {
    const struct store_record *record = store_view_after(
        view, collection, k->latest != NULL ? store_record_id(k->latest) : (struct slice){0});
    if (record == NULL) break;
    if (!k->has_spared_document && !k->is_evaluated) {
      const enum evaluation evaluation = evaluate(k, store_record_body(record), budget);
      if (evaluation == EVALUATION_MORE) return CHECK_MORE;
      if (evaluation == EVALUATION_FAILS) drop_plausible_fields(k);
    }
    if (!look_for_fields(k, store_record_body(record), false, budget)) return CHECK_MORE;
    k->is_evaluated = false;
    k->latest = record;
  }
  if (k->absent.n == 0) return CHECK_PASSES;

  /* A similar name explains more. */
  const struct absent_field *field = k->absent.at;
  for (size_t i = 0; i < k->absent.n; i++)
    if (k->absent.at[i].similar[0] != '\0') field = &k->absent.at[i];
  assert(field->similar[0] != '\0' || field->is_compared || !k->has_spared_document);
  return refuse_absent_field(field, error);
}

size_t change_check_memory_bytes(const struct change_check *k) {
  return k != NULL
             ? sizeof *k + k->absent.n * (sizeof *k->absent.at + sizeof(struct json_step[JSON_DEPTH_MAX]))
             : 0;
}

void change_check_free(struct change_check *k) {
  if (k == NULL) return;
  while (k->absent.n > 0) drop_absent_field(k, 0);
  free(k->absent.at);
  evaluator_close(&k->evaluator);
  free(k);
}
