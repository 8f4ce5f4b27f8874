#include "filter/ambiguity.h"

#include <assert.h>
#include <stdio.h>

#include "filter/bound.h"
#include "filter/internal.h"
#include "filter/remedies.h"
#include "filter/two_fields.h"

/* ---- Fields that a patch writes ---- */

static bool is_written_by_merge(struct slice patch, struct json_path path) {
  if (json_type(patch) != JSON_OBJECT || path.n == 0 || !json_step_is_name(path.steps)) return true;
  struct bytes wanted = {0};
  struct slice name, value;
  bool is_written = false;
  name_quote(path.steps[0].name, &wanted);
  for (struct json_cursor cursor = json_open(patch); !is_written && json_next_member(&cursor, &name, &value);)
    is_written = json_strings_equal(name, slice_of_bytes(&wanted)) &&
                 is_written_by_merge(value, (struct json_path){path.steps + 1, path.n - 1});
  bytes_close(&wanted);
  return is_written;
}

/* Returns true if one of the two leads into the other. Positions in arrays do not count. */
static bool pointer_overlaps_path(struct slice pointer, struct json_path path, struct bytes *token) {
  size_t at = 0, index;
  while (pointer.n > 0) {
    pointer_next_token(&pointer, token);
    const struct slice name = slice_of_bytes(token);
    while (at > 0 && at < path.n && !json_step_is_name(&path.steps[at])) at++;
    if (at > 0 && (slice_is(name, "-") || pointer_token_index(name, &index))) continue;
    if (at == path.n) return true;
    if (!slice_equal(name, path.steps[at++].name)) return false;
  }
  return true;
}

static bool is_written_by_operations(struct slice patch, struct json_path path) {
  struct bytes pointer = {0}, token = {0};
  struct slice operation, value;
  bool is_written = false;
  for (struct json_cursor cursor = json_open(patch); !is_written && json_next_element(&cursor, &operation);) {
    if (json_type(operation) != JSON_OBJECT || !json_member(operation, "path", &value)) continue;
    if (json_type(value) != JSON_STRING) continue;
    pointer.n = 0;
    json_decode(value, &pointer);
    is_written = pointer_is_valid(slice_of_bytes(&pointer)) &&
                 pointer_overlaps_path(slice_of_bytes(&pointer), path, &token);
  }
  bytes_close(&pointer);
  bytes_close(&token);
  return is_written;
}

bool patch_writes_path(struct slice patch, struct json_path path) {
  return json_type(patch) == JSON_ARRAY ? is_written_by_operations(patch, path)
                                        : is_written_by_merge(patch, path);
}

/* ---- Marking a change ---- */

enum { SEARCH_UNITS = FILTER_CONDITIONS_MAX /* for find_use() */ };

struct marking {
  struct slice patch;
  struct json_step steps[JSON_DEPTH_MAX]; /* from the document's root to the current field */
  size_t units;
};

/* The filter of the query, or of an `any`. Its conditions and those of its choices name the same fields. */
struct scope {
  struct filter *filter;
  size_t steps_n;  /* the steps to the element or document that it tests */
  bool is_negated; /* by the `any` conditions around it */
};

/* A summary of the conditions that have the same field as a given one. */
struct field_use {
  bool takes_odd_values;    /* one asks for a missing field, which the given negation takes anyway */
  struct value_types types; /* of the operands of the conditions that are like the given one */
  bool has_its_number;      /* one of those has the given one's text as a number */
};

/* JSON's true and false count as one type. */
static uint8_t with_both_booleans(unsigned types) {
  enum { BOOLEANS = 1 << JSON_FALSE | 1 << JSON_TRUE };
  return (uint8_t)((types & BOOLEANS) != 0 ? types | BOOLEANS : types);
}

/* Returns the types that the condition's operator can match. */
static struct value_types matched_types(const struct condition *c) {
  unsigned types = 0;
  for (size_t i = 0; i < c->operands_n; i++) {
    const struct operand *o = &c->operands[i];
    if (o->type == JSON_NULL) continue;
    types |= 1U << o->type;
    if (o->is_text) types |= 1 << JSON_STRING; /* in a URL, 5 also stands for "5" */
  }
  const uint8_t of_operands = with_both_booleans(types);

  /* `contains` looks for a text in a string, and for any operand among an array's elements. */
  if (c->op == OPERATOR_CONTAINS)
    return (struct value_types){(of_operands & 1 << JSON_STRING) | 1 << JSON_ARRAY, of_operands};
  return (struct value_types){.values = c->op == OPERATOR_ANY ? 1 << JSON_ARRAY : of_operands};
}

static bool tests_presence(const struct condition *c) {
  return c->op == OPERATOR_EXISTS || c->op == OPERATOR_NOT_NULL;
}

static void find_use(const struct filter *filter, const struct condition *of, struct field_use *use) {
  for (; filter != NULL; filter = filter->next) {
    for (const struct condition *c = filter->conditions; c != NULL; c = c->next) {
      if (c->op == OPERATOR_OR) find_use(c->filters, of, use);
      if (c->op == OPERATOR_OR || !json_path_equal(&c->field, &of->field)) continue;
      /* exists=true and isNull=false narrow a filter for their own reasons, and say nothing about types. */
      if (tests_presence(c) && c->is_negated == of->is_negated) use->takes_odd_values = true;
      if (c->is_negated != of->is_negated || c->op != of->op) continue;

      /* The clients send one value as two such conditions: as a number, and as its text. */
      use->types.values |= c->matched_types.values;
      use->types.elements |= c->matched_types.elements;
      if (condition_is_comparison(c) && c->operands[0].type == JSON_NUMBER &&
          slice_equal(slice_of_bytes(&c->operands[0].text), slice_of_bytes(&of->operands[0].text)))
        use->has_its_number = true;
    }
  }
}

static bool patch_writes(struct marking *m, struct json_path path) {
  enum { BYTES_PER_UNIT = 4, UNITS_MAX = 4 * 1024 * 1024 };
  /* This work cannot pause. Beyond the limit, a field counts as not written, which can only refuse more. */
  if (m->patch.n == 0 || m->units > UNITS_MAX) return false;
  m->units += m->patch.n / BYTES_PER_UNIT;
  return patch_writes_path(m->patch, path);
}

/* Returns true if the field's name may be wrong. A patch that writes the field shows that it is new. */
static bool may_be_misspelt(struct marking *m, struct json_path field, struct scope scope) {
  const struct json_path path = {m->steps, scope.steps_n + field.n};
  if (field.n == 0 || (scope.steps_n == 0 && path_names_id(&field))) return false;
  if (path.n >= JSON_DEPTH_MAX) return false; /* the steps would not fit */
  memcpy(m->steps + scope.steps_n, field.steps, field.n * sizeof *m->steps);
  return !patch_writes(m, path);
}

static unsigned ambiguities_of_negation(struct marking *m, struct condition *c, struct scope scope,
                                        struct field_use use) {
  if (tests_presence(c)) return may_be_misspelt(m, c->field, scope) ? AMBIGUITY_MISSPELT : 0;

  /* A negation of only null, or of an empty list, has no type of its own. */
  if (c->matched_types.values == 0) return 0;
  c->negated_types = use.types;
  /* People also write this alternative from their habits in SQL or MongoDB, and not to allow other types. */
  if (use.takes_odd_values) return c->op == OPERATOR_EQ ? AMBIGUITY_SPELLING : 0;
  const bool must_exist = !c->may_be_operator && may_be_misspelt(m, c->field, scope);
  return must_exist ? AMBIGUITY_TYPE | AMBIGUITY_MISSING : AMBIGUITY_TYPE;
}

static unsigned ambiguities_of_range(const struct condition *c, struct field_use use) {
  const enum iso_kind kind = c->bound.time.kind;
  if (!c->operands[0].is_text) return 0; /* a number in JSON meets no string */
  /* In a URL, one bound is both a number and a text. In JSON, two conditions can say the same. */
  unsigned ambiguities = use.has_its_number ? AMBIGUITY_NUMBER : 0;
  if (kind == ISO_NONE || kind == ISO_OTHER) ambiguities |= AMBIGUITY_NO_TIME;
  if (kind == ISO_LOCAL || kind == ISO_ZONED) ambiguities |= AMBIGUITY_ZONE;
  if (kind >= ISO_MONTH && kind <= ISO_ZONED) ambiguities |= AMBIGUITY_NO_DATE;
  if (kind >= ISO_DAY && kind <= ISO_ZONED) ambiguities |= AMBIGUITY_TIME_FORM;
  /* A period may be the last value of a page. A number is a year only for lte and gt. */
  if (c->bound.covers_period || (kind >= ISO_YEAR && kind <= ISO_DAY && c->bound.rule != BOUND_VALUE))
    ambiguities |= AMBIGUITY_PERIOD;
  return ambiguities;
}

/* A missing side meets every negation, so a misspelt name on either side would take all documents. */
static unsigned ambiguities_of_two_fields(struct marking *m, struct condition *c, struct scope scope) {
  unsigned ambiguities = AMBIGUITY_DAY | AMBIGUITY_ZONE;
  for (size_t side = 0; side < 2; side++) {
    const struct condition alone = {
        .op = c->op, .is_negated = c->is_negated, .field = side == 0 ? c->field : c->other.field};
    if (json_path_may_enter_arrays(&alone.field)) ambiguities |= AMBIGUITY_IN_ARRAY;
    if (!c->excludes) continue;

    struct field_use use = {0};
    find_use(scope.filter, &alone, &use);
    m->units += SEARCH_UNITS;
    if (use.takes_odd_values) continue;
    ambiguities |= AMBIGUITY_TYPE;
    if (may_be_misspelt(m, alone.field, scope))
      ambiguities |= side == 0 ? AMBIGUITY_MISSING : AMBIGUITY_OTHER_MISSING;
  }
  return ambiguities;
}

static unsigned ambiguities_of_condition(struct marking *m, struct condition *c, struct scope scope) {
  if (c->op == OPERATOR_FIELDS) return ambiguities_of_two_fields(m, c, scope);
  if (!c->excludes && !condition_is_comparison(c))
    return condition_contains_empty_text(c) ? AMBIGUITY_EMPTY : 0;

  struct field_use use = {0};
  find_use(scope.filter, c, &use);
  m->units += SEARCH_UNITS;
  unsigned of_range = condition_is_comparison(c) ? ambiguities_of_range(c, use) : 0;
  if (c->bound.rule == BOUND_INSTANT && scope.steps_n == 0 && condition_is_on_id(c))
    of_range |= AMBIGUITY_ID_ORDER;
  return c->excludes ? of_range | ambiguities_of_negation(m, c, scope, use) : of_range;
}

static void note_matched_types(struct filter *filter) {
  for (; filter != NULL; filter = filter->next) {
    for (struct condition *c = filter->conditions; c != NULL; c = c->next) {
      c->matched_types = matched_types(c);
      note_matched_types(c->filters);
    }
  }
}

static void mark_filters(struct marking *m, struct filter *filter, struct scope scope) {
  for (; filter != NULL; filter = filter->next) {
    for (struct condition *c = filter->conditions; c != NULL; c = c->next) {
      if (c->op == OPERATOR_OR) {
        mark_filters(m, c->filters, scope);
        continue;
      }
      struct scope inner = {c->filters, scope.steps_n + c->field.n, c->is_negated != scope.is_negated};
      if (inner.steps_n >= JSON_DEPTH_MAX) continue; /* no document is so deep */
      for (size_t i = 0; i < c->field.n; i++) m->steps[scope.steps_n + i] = c->field.steps[i];

      c->excludes = inner.is_negated;
      c->ambiguities = c->marked_ambiguities = ambiguities_of_condition(m, c, scope);

      if (c->op != OPERATOR_ANY) continue;
      m->steps[inner.steps_n++] = (struct json_step){slice_of("*"), SIZE_MAX};
      mark_filters(m, c->filters, inner);
    }
  }
}

size_t query_mark_ambiguities(struct query *query, struct slice patch) {
  struct marking m = {.patch = patch};
  note_matched_types(query->filter);
  mark_filters(&m, query->filter, (struct scope){.filter = query->filter});
  query_gather_ambiguities(query);
  return m.units;
}

static unsigned gather(const struct filter *filter) {
  unsigned ambiguities = 0;
  for (; filter != NULL; filter = filter->next)
    for (const struct condition *c = filter->conditions; c != NULL; c = c->next)
      ambiguities |= c->ambiguities | gather(c->filters);
  return ambiguities;
}

void query_gather_ambiguities(struct query *query) {
  query->ambiguities = gather(query->filter);
}

static void drop_marks(struct filter *filter, const struct condition *only, unsigned dropped) {
  for (; filter != NULL; filter = filter->next) {
    for (struct condition *c = filter->conditions; c != NULL; c = c->next) {
      drop_marks(c->filters, only, dropped);
      if (only != NULL && c != only) continue;
      c->ambiguities &= ~dropped;
      c->marked_ambiguities &= ~dropped;
    }
  }
}

void query_drop_ambiguities(struct query *query, const struct condition *only, unsigned dropped) {
  drop_marks(query->filter, only, dropped);
  query_gather_ambiguities(query);
}

/* ---- Marking a list ---- */

static bool is_ordered_by(const struct query *query, const struct condition *c) {
  for (size_t i = 0; i < query->keys_n; i++)
    if (json_path_equal(&c->field, &query->paths.paths[query->keys[i].path])) return true;
  /* A list without `sort` ascends by id, so only a lower bound can continue it. */
  return query->keys_n == 0 && !query->has_match && condition_is_on_id(c) &&
         (c->op == OPERATOR_GT || c->op == OPERATOR_GTE);
}

static void mark_order(struct query *query, struct filter *filter) {
  for (; filter != NULL; filter = filter->next) {
    for (struct condition *c = filter->conditions; c != NULL; c = c->next) {
      if (c->op == OPERATOR_OR) mark_order(query, c->filters);
      const bool has_time_for_id = c->bound.rule == BOUND_INSTANT && condition_is_on_id(c) && !c->is_negated;
      if ((c->bound.rule != BOUND_VALUE && !has_time_for_id) || !is_ordered_by(query, c)) continue;
      assert(!c->is_negated); /* only a URL compares strings by value, and it has no $not */
      c->ambiguities = c->marked_ambiguities = has_time_for_id ? AMBIGUITY_ID_ORDER : AMBIGUITY_NUMBER;
      query->ambiguities |= c->ambiguities;
      query->ends_at_ambiguity = true;
    }
  }
}

void query_mark_ambiguous_order(struct query *query) {
  mark_order(query, query->filter);
}

/* ---- Values ---- */

static bool is_outside(enum json_type type, uint8_t types) {
  return type != JSON_NULL && (types >> type & 1) == 0;
}

/* Only the first element is tested, since this cannot pause. */
static bool has_other_elements(const struct condition *c, struct slice array) {
  const struct slice rest = json_trim((struct slice){array.at + 1, array.n - 2});
  return c->negated_types.elements != 0 && rest.n > 0 &&
         is_outside(json_type(rest), c->negated_types.elements);
}

enum { SPELLED_BYTES_MAX = 40 }; /* a 64-bit integer has up to 20 bytes, and a double up to 24 */

static bool is_operand_without_quotes(const struct condition *c, struct slice string) {
  struct slice text = json_trim((struct slice){string.at + 1, string.n - 2});
  if (slice_is_caseless(text, "true")) text = slice_of("true");
  if (slice_is_caseless(text, "false")) text = slice_of("false");
  return !slice_is(text, "null") && json_check_syntax(text) && condition_has_operand(c, text);
}

static bool is_operand_with_quotes(const struct condition *c, struct slice scalar) {
  char quoted[SPELLED_BYTES_MAX + sizeof "\"\""];
  assert(scalar.n <= SPELLED_BYTES_MAX);
  snprintf(quoted, sizeof quoted, "\"%.*s\"", (int)scalar.n, scalar.at);
  return condition_has_operand(c, slice_of(quoted));
}

/* Finds "19.90" for 19.9. It skips a list that is long enough to have a set, since this cannot pause. */
static bool has_operand_of_equal_value(const struct condition *c, struct slice number) {
  if (c->set != NULL) return false;
  for (size_t i = 0; i < c->operands_n; i++) {
    const struct slice text = json_trim(slice_of_bytes(&c->operands[i].text));
    if (text.n > SPELLED_BYTES_MAX || !json_check_syntax(text) || json_type(text) != JSON_NUMBER) continue;
    if (json_numbers_equal(text, number)) return true;
  }
  return false;
}

/* Returns true if the value is an operand in another type. An array counts if it has any element, since a
 * search for the operand could not pause. */
static bool may_spell_operand(const struct condition *c, struct slice value) {
  const enum json_type type = json_type(value);
  if (type == JSON_ARRAY) return json_trim((struct slice){value.at + 1, value.n - 2}).n > 0;
  if (type == JSON_OBJECT || value.n > SPELLED_BYTES_MAX) return false;

  if (type == JSON_STRING) return is_operand_without_quotes(c, value);
  if (is_operand_with_quotes(c, value)) return true;
  if (type == JSON_NUMBER) return has_operand_of_equal_value(c, value);
  /* Python writes its booleans with a capital. */
  return is_operand_with_quotes(c, slice_of(type == JSON_TRUE ? "True" : "False"));
}

enum ambiguity condition_find_ambiguity(const struct condition *c, struct slice value) {
  if (value.at == NULL) return c->ambiguities & AMBIGUITY_MISSING;
  const enum json_type type = json_type(value);
  if ((c->ambiguities & AMBIGUITY_TYPE) != 0 &&
      (is_outside(type, c->negated_types.values) || (type == JSON_ARRAY && has_other_elements(c, value))))
    return AMBIGUITY_TYPE;
  if ((c->ambiguities & AMBIGUITY_SPELLING) != 0 && is_outside(type, c->negated_types.values) &&
      may_spell_operand(c, value))
    return AMBIGUITY_SPELLING;
  if (type != JSON_STRING) return 0;
  if ((c->ambiguities & AMBIGUITIES_OF_RANGES) != 0) return bound_find_ambiguity(c, value);
  return c->ambiguities & AMBIGUITY_EMPTY;
}

/* ---- Messages ---- */

void condition_append_field(const struct condition *c, struct bytes *out) {
  if (c->field.n == 0) bytes_append_string(out, "an element");
  json_path_append(&c->field, 0, out);
}

void ambiguity_append_value(struct slice text, struct bytes *out) {
  enum { SHOWN_BYTES = 60 };
  size_t n = (size_t)smaller_of(text.n, SHOWN_BYTES);
  while (n < text.n && n > 0 && ((uint8_t)text.at[n] & 0xc0) == 0x80) n--; /* it would split a character */
  bytes_append(out, text.at, n);
  if (n < text.n) bytes_append_string(out, "...");
}

static void explain_type(const struct condition *c, struct slice value, struct bytes *message) {
  const enum json_type type = json_type(value);
  bytes_append_string(message,
                      ". The filter negates values of another type, so it would not spare this one. ");
  if (c->op == OPERATOR_EQ_CONTAINER && c->operands[0].type == JSON_ARRAY)
    bytes_append_string(message, "For several values, use notIn. ");
  else if (type == JSON_ARRAY && c->op == OPERATOR_CONTAINS)
    bytes_append_string(
        message, "Write the filter's value in the type of the elements, or filter by a field of theirs. ");
  else if (type == JSON_ARRAY)
    bytes_append_string(message, "To spare arrays with an element, use notContains. ");
  else if (type == JSON_OBJECT)
    bytes_append_string(message, "Filter by one of the object's fields. ");
  else if (type == JSON_TRUE || type == JSON_FALSE)
    bytes_append_string(message, "Write true or false, in lower case and without quotes. ");
  else
    bytes_append_string(message, "Write the filter's value in the stored type. ");
  /* That alternative would not make ne take an array. */
  if (c->field.n > 0 && (type != JSON_ARRAY || c->op != OPERATOR_EQ))
    bytes_append_string(message, "If you do mean values of other types, add the alternative isNull, as in "
                                 "{\"$or\":[{FIELD:{\"isNull\":true}},{FIELD:{\"ne\":VALUE}}]}.");
}

/* The field has values of several types, so the filter must go on sparing its own. */
static void explain_spelling(const struct condition *c, struct slice value, struct bytes *message) {
  if (json_type(value) != JSON_ARRAY) {
    bytes_append_string(message,
                        ". The filter negates that value in another type. To spare both, name both in "
                        "notIn. To take this one, add an alternative that equals it.");
    return;
  }
  bytes_append_string(message,
                      ". The filter negates single values, so it would spare no array that has them. "
                      "To spare all arrays that have elements, also require exists=false for ");
  condition_append_field(c, message);
  bytes_append_string(message, ".0. To take them, add an alternative with exists=true for that path.");
}

void ambiguity_explain(const struct found_ambiguity *found, struct bytes *message) {
  const struct condition *c = found->condition;
  if ((found->kind & AMBIGUITIES_OF_MISSING_FIELDS) != 0) {
    remedy_for_missing_field(c, found->kind == AMBIGUITY_MISSING ? c->field : c->other.field, message);
    return;
  }
  if (c->op == OPERATOR_FIELDS) {
    two_fields_explain(found, message);
    return;
  }
  condition_append_field(c, message);
  bytes_append_string(message, " is ");
  ambiguity_append_value(found->value, message);
  if (found->kind == AMBIGUITY_TYPE) {
    explain_type(c, found->value, message);
    return;
  }
  if (found->kind == AMBIGUITY_SPELLING) {
    explain_spelling(c, found->value, message);
    return;
  }
  if (found->kind == AMBIGUITY_EMPTY) {
    bytes_append_string(message, ", and " EMPTY_CONTAINS_ADVICE);
    return;
  }

  bytes_append_string(message, c->operands[0].text.n > 0 ? ". The bound " : ". The empty bound");
  ambiguity_append_value(slice_of_bytes(&c->operands[0].text), message);
  if (found->kind == AMBIGUITY_NUMBER)
    bytes_append_string(
        message, " gives one result by that string's value, and another by its text. To go by value, store "
                 "numbers, or name the documents with id:in. To go by text, where \"10\" "
                 "is less than \"9\", put the bound in double quotes.");
  else if (found->kind == AMBIGUITY_ID_ORDER)
    bytes_append_string(
        message, " gives one result by that id's instant, and another by its text. Ids sort by their text. "
                 "Write the bound in the form of the ids. If they have several, continue a query with after, "
                 "and name the documents of a change with id:in.");
  else if (found->kind == AMBIGUITY_NO_DATE)
    bytes_append_string(message,
                        " is an ISO date or time, but that string is none, so only their bytes would count. "
                        "Correct the document, or exclude its value with ne.");
  else if (found->kind == AMBIGUITY_NO_TIME)
    bytes_append_string(message,
                        " is no ISO date or time. Write it as 2026-03-01, or as 2026-03-01T09:30:00Z.");
  else if (found->kind == AMBIGUITY_ZONE)
    bytes_append_string(
        message, " compares with it by bytes, since one of them has no zone. As times in UTC, they give "
                 "another result. Write the bound in the form of the stored times.");
  else if (found->kind == AMBIGUITY_TIME_FORM)
    bytes_append_string(
        message, " is within a day of that string, which is no ISO date or time, so only their bytes "
                 "would count. Store times as 2026-03-01T09:30:00Z, or choose such strings by prefix.");
  else
    bytes_append_string(
        message,
        " takes that value, but the field also has the bound itself, and a sort puts that value beyond it. "
        "For whole periods, use lt with the start of the next one, or gt with the one before. To stop at the "
        "bound, name the documents with id:in.");
}
