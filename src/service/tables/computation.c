#include "tables/computation.h"

#include <assert.h>

#include "base/list.h"
#include "base/memory.h"
#include "filter/ambiguity.h"
#include "filter/overreach.h"
#include "tables/conditions.h"

enum { UNITS_PER_BYTE = 4 }; /* of reading an expression */

struct known_expression {
  const char *text; /* its place in the patch */
  const struct expression *expression;
};

struct computation_state {
  struct path_reader reader;
  const struct computation *outer;
  struct expressions *expressions; /* of the operations so far; owned */
  ARRAY_OF(struct known_expression) known;
  const struct expression *expression; /* of the current operation, or NULL between two */
  bool has_schema_error;               /* the reader has set the error, and appended no fault */
  bool has_found_values;

  /* These are large, so they are not zeroed. */
  struct json_paths paths; /* by the numbers of the fields */
  struct json_finder finder;
  struct operand_values values;
};

/* ---- Reading an expression ---- */

static struct computation_state *state_of(struct path_reader *reader) {
  return CONTAINER_OF(reader, struct computation_state, reader);
}

static bool include_path(struct computation_state *s, struct json_path path, size_t *field,
                         struct bytes *fault) {
  _Static_assert((int)JSON_PATHS_MAX <= (int)EXPRESSION_FIELDS_MAX,
                 "the number of a path is that of a field");
  *field = json_paths_include(&s->paths, path);
  if (*field < JSON_PATHS_MAX) return true;
  bytes_printf(fault, "The expressions of a patch can name %d different fields.", JSON_PATHS_MAX);
  return false;
}

static bool read_operand(struct path_reader *reader, struct json_path path, size_t *field,
                         struct bytes *fault) {
  struct computation_state *s = state_of(reader);
  const struct path_check *p = &s->outer->check;
  if (p->schema != NULL) {
    const unsigned kinds = path_follow(p, schema_document_type(p->schema), path, PATH_BY_POSITION)->kinds;
    s->has_schema_error = !path_fits_operand(p, path, kinds);
  }
  return !s->has_schema_error && include_path(s, path, field, fault);
}

static bool read_condition(struct path_reader *reader, struct condition *c, size_t fields[2],
                           struct bytes *fault) {
  struct computation_state *s = state_of(reader);
  return include_path(s, (struct json_path){c->field.steps, c->field.n - c->rest.n}, &fields[0], fault) &&
         (c->op != OPERATOR_FIELDS || include_path(s, c->other.field, &fields[1], fault));
}

static bool check_filter(struct path_reader *reader, struct query *query, struct bytes *fault) {
  struct computation_state *s = state_of(reader);
  const size_t fault_n = fault->n;
  bytes_append_string(fault, "In an if, ");
  if (query_overreaches(query, fault)) return false;
  fault->n = fault_n;

  /* One document cannot show the ambiguities of a collection. reads/change_check.h looks for misspelt names.
   */
  reader->units += query_mark_ambiguities(query, (struct slice){0});
  query_drop_ambiguities(query, NULL, AMBIGUITIES_OF_COLLECTIONS);

  size_t left = SIZE_MAX;
  const struct path_check *p = &s->outer->check;
  s->has_schema_error = p->schema != NULL && !filter_bind_once(p, query->filter, s->outer->seed, &left);
  reader->units += SIZE_MAX - left;
  query_gather_ambiguities(query);
  return !s->has_schema_error;
}

static struct computation_state *new_state(const struct computation *c) {
  struct computation_state *s = memory_alloc(sizeof *s);
  memset(s, 0, offsetof(struct computation_state, paths));
  s->reader = (struct path_reader){read_operand, read_condition, check_filter, 0, 0};
  s->outer = c;
  s->expressions = expressions_new(c->seed);
  s->paths.n = 0;
  s->values.parsed = 0;
  return s;
}

/* Returns NULL, and sets the error, if the expression is wrong. */
static const struct expression *find_or_read(struct computation_state *s, struct slice json, size_t *budget) {
  for (size_t i = 0; i < s->known.n; i++)
    if (s->known.at[i].text == json.at) return s->known.at[i].expression;

  struct bytes fault = {0};
  s->reader.units = 0;
  const struct expression *expression = expression_read(s->expressions, json, &s->reader, &fault);
  budget_spend(budget, UNITS_PER_BYTE * json.n + s->reader.units);
  if (expression != NULL)
    *ARRAY_PUSH(s->known) = (struct known_expression){json.at, expression};
  else if (!s->has_schema_error)
    error_set(s->outer->check.error, PROBLEM_INVALID_PATCH, "The value of compute is refused. %s",
              bytes_text(&fault));
  bytes_close(&fault);
  return expression;
}

static bool begin_expression(struct computation_state *s, struct slice json, struct slice document,
                             size_t *budget) {
  s->expression = find_or_read(s, json, budget);

  /* An earlier operation may have replaced the whole document with a value that has no fields. */
  json_finder_begin(&s->finder, &s->paths, json_type(document) == JSON_OBJECT ? document : slice_of("{}"));
  s->has_found_values = false;
  return s->expression != NULL;
}

/* ---- Evaluating it ---- */

static void explain_failure(const struct computation *c, enum expression_result result) {
  const struct operand_values *values = &c->state->values;
  const struct json_path *paths = c->state->paths.paths;
  struct bytes message = {0};
  bytes_append_string(&message, "The operation compute");
  if (result == RESULT_IS_AMBIGUOUS) {
    bytes_append_string(&message, " has an if that may hold by mistake: ");
    ambiguity_explain(values->ambiguity, &message);
  } else if (result == RESULT_IS_UNFIT) {
    unfit_explain(
        &(struct unfit_value){.kind = values->unfit_kind, .id = c->id, .field = paths[values->field]},
        &message);
  } else if (result == RESULT_IS_TOO_LARGE) {
    bytes_printf(&message, " has met a number with more than %d digits before the decimal point.",
                 DECIMAL_DIGITS_MAX);
  } else if (values->field == EXPRESSION_FIELDS_MAX) {
    bytes_append_string(&message, " stores only numbers, but its if gives null. To keep the stored value, "
                                  "give that branch the field's own name.");
  } else {
    bytes_printf(&message,
                 " has no result, since \"%s\" is null or missing. Correct that name, give it a default with "
                 "ifNull, or leave such documents out with a filter.",
                 PATH_TEXT(paths[values->field]));
  }
  error_set(c->check.error, PROBLEM_PATCH_NOT_APPLICABLE, "%s", bytes_text(&message));
  bytes_close(&message);
}

static enum json_patch_progress step(struct json_patch_evaluator *evaluator, struct slice json,
                                     struct slice document, struct bytes *out, size_t *budget) {
  struct computation *c = CONTAINER_OF(evaluator, struct computation, evaluator);
  if (c->state == NULL) c->state = new_state(c);
  struct computation_state *s = c->state;
  if (s->expression == NULL && !begin_expression(s, json, document, budget)) return JSON_PATCH_FAILED;

  if (!s->has_found_values) {
    if (!json_finder_step(&s->finder, budget)) return JSON_PATCH_MORE;
    operand_values_of_finder(&s->values, &s->finder, document);
    s->has_found_values = true;
  }

  struct number number;
  const enum expression_result result = expression_evaluate(s->expression, &s->values, &number, budget);
  if (result == RESULT_IS_PENDING) return JSON_PATCH_MORE;
  computation_rewind(c);
  if (result != RESULT_IS_NUMBER) {
    explain_failure(c, result);
    return JSON_PATCH_FAILED;
  }

  char text[DECIMAL_TEXT_BYTES];
  bytes_append_slice(out, number_write(&number, text));
  number_close(&number);
  return JSON_PATCH_DONE;
}

void computation_prepare(struct computation *c, struct path_check check, struct slice id,
                         const uint8_t seed[JSON_SEED_BYTES]) {
  *c = (struct computation){{step}, check, id, seed, c->state};
}

void computation_rewind(struct computation *c) {
  if (c->state == NULL) return;
  operand_values_clear(&c->state->values);
  c->state->expression = NULL;
}

void computation_close(struct computation *c) {
  if (c->state == NULL) return;
  computation_rewind(c);
  ARRAY_CLOSE(c->state->known);
  expressions_free(c->state->expressions);
  json_paths_close(&c->state->paths);
  free(c->state);
  c->state = NULL;
}

/* ---- The paths that a patch reads ---- */

static bool list_operand(struct path_reader *reader, struct json_path path, size_t *field,
                         struct bytes *fault) {
  (void)fault;
  *ARRAY_PUSH(CONTAINER_OF(reader, struct read_paths, reader)->all) = path;
  *field = 0; /* nothing is evaluated */
  return true;
}

static bool list_condition(struct path_reader *reader, struct condition *c, size_t fields[2],
                           struct bytes *fault) {
  (void)fault;
  struct read_paths *paths = CONTAINER_OF(reader, struct read_paths, reader);
  *ARRAY_PUSH(paths->all) = c->field;
  if (c->op == OPERATOR_FIELDS) *ARRAY_PUSH(paths->all) = c->other.field;
  fields[0] = fields[1] = 0;
  return true;
}

size_t read_paths_of_patch(struct read_paths *paths, struct slice patch,
                           const uint8_t seed[JSON_SEED_BYTES]) {
  assert(paths->expressions == NULL);
  if (patch.n == 0 || json_type(patch) != JSON_ARRAY) return 0;
  paths->reader = (struct path_reader){.read = list_operand, .read_condition = list_condition};
  struct bytes fault = {0};
  struct slice operation, op, value;
  for (struct json_cursor rest = json_open(patch); fault.n == 0 && json_next_element(&rest, &operation);) {
    if (json_type(operation) != JSON_OBJECT || !json_member(operation, "op", &op) ||
        json_type(op) != JSON_STRING || !json_strings_equal(op, slice_of("\"compute\"")) ||
        !json_member(operation, "value", &value))
      continue;
    if (paths->expressions == NULL) paths->expressions = expressions_new(seed);
    if (expression_read(paths->expressions, value, &paths->reader, &fault) == NULL) paths->all.n = 0;
  }
  bytes_close(&fault);
  return patch.n + paths->reader.units;
}

void read_paths_close(struct read_paths *paths) {
  ARRAY_CLOSE(paths->all);
  expressions_free(paths->expressions);
  paths->expressions = NULL;
}
