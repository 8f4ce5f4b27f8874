#include "tables/conditions.h"

#include "filter/ambiguity.h"
#include "schema/completion.h"
#include "tables/id_bounds.h"

enum {
  OPERAND_UNITS = 32,
  STEP_UNITS = 8,
  TWIN_UNITS = 16,
  TWIN_DISTANCE = 2, /* within an `any`, each operator is two leaves */
  SHOWN_BYTES = 80,
};

/* How an operator uses its values. */
enum use {
  USE_NONE,      /* It has none. */
  USE_EQUAL,     /* The field must equal a scalar. */
  USE_ORDER,     /* The value is a bound for numbers or strings. */
  USE_CONTAINED, /* The value is a part of a string, or an element of an array. */
  USE_TEXT,      /* The value is compared as plain text, even with a time. */
  USE_CONTAINER, /* The field must equal an array or an object. */
  USE_FILTER,    /* The value is a filter for the elements of an array. */
};

static enum use use_of(const struct condition *c) {
  switch (c->op) {
  case OPERATOR_EQ:
    return USE_EQUAL;
  case OPERATOR_LT:
  case OPERATOR_LTE:
  case OPERATOR_GT:
  case OPERATOR_GTE:
    return USE_ORDER;
  case OPERATOR_CONTAINS:
    return USE_CONTAINED;
  case OPERATOR_PREFIX:
  case OPERATOR_STARTS_WITH:
  case OPERATOR_ENDS_WITH:
  case OPERATOR_EQ_CASELESS:
    return USE_TEXT;
  case OPERATOR_EQ_CONTAINER:
    return USE_CONTAINER;
  case OPERATOR_ANY:
    return USE_FILTER;
  case OPERATOR_EXISTS:
  case OPERATOR_NOT_NULL:
  case OPERATOR_FIELDS:
  case OPERATOR_ID_TEST:
  case OPERATOR_OR:
    break;
  }
  return USE_NONE;
}

static const char *name_of(const struct condition *c) {
  bool is_inverted;
  return condition_operator_name(c, &is_inverted);
}

/* Returns the kinds of values with which the operator can find something. */
static unsigned operand_kinds(const struct schema *schema, const struct leaf *leaf) {
  const unsigned kinds = leaf->values->kinds, text = (kinds & KIND_STRING) != 0 ? KIND_TEXT : 0;
  switch (use_of(leaf->condition)) {
  case USE_ORDER:
    return kinds & (KIND_NUMBER | KIND_STRING);
  case USE_CONTAINED:
    return text | field_type_of_element(schema, leaf->values, FIELD_TYPE_ANY_ELEMENT)->kinds;
  case USE_TEXT:
    return text;
  default:
    return kinds;
  }
}

bool leaf_compares_times(const struct schema *schema, const struct leaf *leaf) {
  return (operand_kinds(schema, leaf) & KIND_STRING) == KIND_TIME;
}

size_t leaf_time_bytes(const struct schema *schema, const struct leaf *leaf) {
  const bool is_element = use_of(leaf->condition) == USE_CONTAINED;
  return field_type_time_bytes(
      is_element ? field_type_of_element(schema, leaf->values, FIELD_TYPE_ANY_ELEMENT) : leaf->values);
}

/* ---- Values ---- */

/* A range takes a year, a month or a day for its bound (filter/bound.h). The stored times are in UTC. */
static bool is_period(struct slice text) {
  return text.n <= DATE_BYTES && time_begins_stored(text, TIME_BYTES);
}

static bool text_fits(const struct condition *c, struct slice text, unsigned kinds) {
  char converted[TIME_BYTES + 1];
  if ((kinds & KIND_TEXT) != 0) return true;
  if ((kinds & KIND_STRING) == 0) return false;
  if (condition_is_comparison(c) && is_period(text)) return true;
  return (kinds & KIND_TIME) != 0 ? time_convert(text, converted) > 0 : time_is_date(text);
}

static bool operand_fits(const struct condition *c, const struct operand *o, unsigned kinds) {
  return (o->type != JSON_STRING && (kinds >> o->type & 1) != 0) ||
         (o->is_text && text_fits(c, slice_of_bytes(&o->text), kinds));
}

/* ---- Values that no document can have ---- */

/* Returns the field type of what the operator compares for equality, or NULL. */
static const struct field_type *equated_type(const struct schema *schema, const struct leaf *leaf) {
  const enum query_operator op = leaf->condition->op;
  if (op == OPERATOR_CONTAINS) return field_type_of_element(schema, leaf->values, FIELD_TYPE_ANY_ELEMENT);
  return op == OPERATOR_EQ || op == OPERATOR_EQ_CASELESS ? leaf->values : NULL;
}

static bool searches_times(const struct leaf *leaf) {
  const enum use use = use_of(leaf->condition);
  return (use == USE_TEXT || use == USE_CONTAINED) && (leaf->values->kinds & (KIND_TIME | KIND_DATE)) != 0;
}

struct offsets {
  size_t first, last; /* none if first > last */
};

/* Returns the offsets at which the operator looks for a text in a value that is at least as long. */
static struct offsets searched_offsets(enum query_operator op, size_t value_bytes, size_t text_bytes) {
  const bool must_begin = op != OPERATOR_CONTAINS && op != OPERATOR_ENDS_WITH;
  const bool must_end = op == OPERATOR_ENDS_WITH || op == OPERATOR_EQ_CASELESS;
  const size_t at_end = value_bytes - text_bytes;
  return (struct offsets){must_end ? at_end : 0, must_begin ? 0 : at_end};
}

/* A date has the form of a time's beginning. */
static bool may_find_in_time(const struct leaf *leaf, struct slice text) {
  const enum query_operator op = leaf->condition->op;
  const size_t time_bytes = field_type_time_bytes(leaf->values);
  const size_t length = (leaf->values->kinds & KIND_TIME) != 0 ? time_bytes : DATE_BYTES;
  if (text.n > length) return false;
  const struct offsets searched = searched_offsets(op, length, text.n);
  for (size_t offset = searched.first; offset <= searched.last; offset++)
    if (time_may_have(text, offset, time_bytes, op != OPERATOR_PREFIX)) return true;
  return false;
}

/* UUIDs are compared as text. So a bound must begin like a stored one, or it would lie elsewhere in their
 * order. Returns true for any other text that no UUID can have where the operator looks. */
static bool misses_uuids(const struct leaf *leaf, struct slice text) {
  const enum query_operator op = leaf->condition->op;
  /* The caller checks whole values, and `contains` may look for one among an array's elements. */
  if (!leaf->values->is_uuid || use_of(leaf->condition) == USE_EQUAL) return false;
  if (op == OPERATOR_CONTAINS && (leaf->values->kinds & KIND_ARRAY) != 0) return false;
  if (text.n > UUID_BYTES) return true;

  const bool ignores_case = op != OPERATOR_PREFIX && use_of(leaf->condition) != USE_ORDER;
  const struct offsets searched = searched_offsets(op, UUID_BYTES, text.n);
  for (size_t offset = searched.first; offset <= searched.last; offset++)
    if (uuid_may_have(text, offset, ignores_case)) return false;
  return true;
}

static bool text_is_possible(const struct schema *schema, const struct leaf *leaf, struct slice text) {
  const struct condition *c = leaf->condition;
  const struct field_type *equated = equated_type(schema, leaf);
  if (misses_uuids(leaf, text)) return false;
  /* `contains` may find the text in a string, or else as an element. */
  if (c->op == OPERATOR_CONTAINS) {
    if ((leaf->values->kinds & KIND_TEXT) != 0) return true;
    if (searches_times(leaf) && may_find_in_time(leaf, text)) return true;
  } else if (searches_times(leaf) && !may_find_in_time(leaf, text)) {
    return false;
  }
  if (equated == NULL) return true;
  if (c->op == OPERATOR_EQ_CASELESS) return field_type_allows_caseless(schema, equated, text);
  if (equated->is_uuid && !uuid_is_stored(text)) return false;
  char time[CONVERTED_TIME_BYTES_MAX];
  if ((equated->kinds & KIND_TIME) != 0 && time_convert_to(text, field_type_time_bytes(equated), time) > 0)
    text = (struct slice){time, field_type_time_bytes(equated)};
  return (equated->kinds & KIND_STRING) != 0 && field_type_allows(schema, equated, JSON_STRING, text);
}

/* Like operand_fits(), but also with the listed values and the form of times. */
static bool operand_is_possible(const struct schema *schema, const struct leaf *leaf, const struct operand *o,
                                unsigned kinds) {
  /* In ne and notIn, null also stands for a missing field, so it means something where no null is stored. */
  if (o->type == JSON_NULL && leaf->condition->op == OPERATOR_EQ) return true;
  if (o->type != JSON_STRING && (kinds >> o->type & 1) != 0) {
    const struct field_type *equated = equated_type(schema, leaf);
    if (equated == NULL || field_type_allows(schema, equated, o->type, o->scalar)) return true;
  }
  const struct slice text = slice_of_bytes(&o->text);
  return o->is_text && text_fits(leaf->condition, text, kinds) && text_is_possible(schema, leaf, text);
}

/* ---- Finding an invalid value ---- */

/* A value's *twin* is the same text with or without quotes, as "5" is for 5. Appends the twin as JSON, if
 * there is one that fits. */
static void append_twin(const struct schema *schema, const struct leaf *leaf, const struct operand *o,
                        unsigned kinds, const uint8_t *seed, struct bytes *twin) {
  const struct slice text = slice_of_bytes(&o->text);
  struct json_error syntax;
  if (text.n == 0 || text.n > FILTER_NUMBER_BYTES_MAX || json_trim(text).n != text.n) return;
  struct operand other = {.text = o->text, .scalar = text, .type = JSON_STRING, .is_text = !o->is_text};
  if (o->is_text) {
    if (!json_check(text, seed, &syntax) || json_type(text) >= JSON_STRING) return;
    if (json_type(text) == JSON_NULL) return;
    other.type = json_type(text);
  }
  if (!operand_is_possible(schema, leaf, &other, kinds)) return;
  if (other.is_text)
    name_quote(text, twin);
  else
    bytes_append_slice(twin, text);
}

/* Returns the first value of leaves[at] that the field cannot have, or NULL. Such a value is tolerated if the
 * filter also names its twin, in this leaf or a nearby one with the same field and operator. */
static const struct operand *find_invalid_value(const struct schema *schema, const struct leaf *leaves,
                                                size_t n, size_t at, unsigned kinds, const uint8_t *seed,
                                                size_t *budget) {
  const struct condition *c = leaves[at].condition;
  const struct operand *invalid_value = NULL;
  struct bytes twin = {0};
  budget_spend(budget, c->operands_n * OPERAND_UNITS);
  for (size_t i = 0; i < c->operands_n && invalid_value == NULL; i++) {
    if (operand_is_possible(schema, &leaves[at], &c->operands[i], kinds)) continue;
    invalid_value = &c->operands[i];
    twin.n = 0;
    append_twin(schema, &leaves[at], invalid_value, kinds, seed, &twin);
    budget_spend(budget, TWIN_UNITS + twin.n / 8);
    for (size_t k = at - smaller_of(at, TWIN_DISTANCE); twin.n > 0 && k < n && k <= at + TWIN_DISTANCE; k++) {
      const struct condition *other = leaves[k].condition;
      if (other->op == c->op && leaves[k].scope == leaves[at].scope &&
          json_path_equal(&other->field, &c->field) && condition_has_operand(other, slice_of_bytes(&twin)))
        invalid_value = NULL;
    }
  }
  bytes_close(&twin);
  return invalid_value;
}

/* An array or object is compared as it is written, so its times need the stored form. */
static bool container_fits(const struct path_check *p, const struct leaf *leaf, const uint8_t *seed,
                           size_t *budget) {
  struct schema_validator *validator = schema_validator_new(seed);
  size_t left = SIZE_MAX; /* the value has at most FILTER_VALUE_BYTES_MAX */
  schema_validator_begin_types(validator, p->schema, leaf->values, leaf->condition->operands[0].scalar);
  const bool fits = schema_validator_step(validator, &left) == SCHEMA_VALID;
  if (!fits) {
    const struct slice detail = schema_violation(validator).detail;
    path_refuse(p, leaf->condition->field, leaf->values->kinds, "It never equals the filter's value. %.*s",
                (int)detail.n, detail.at);
  }
  budget_spend(budget, SIZE_MAX - left);
  schema_validator_free(validator);
  return fits;
}

/* ---- Remedies ---- */

static void advise_on_time(const struct condition *c, struct slice text, unsigned kinds, struct bytes *out) {
  const char *range_error = time_range_error(text);
  if (range_error != NULL)
    bytes_printf(out, "Correct the filter's value: %s.", range_error);
  else if (is_period(text) && use_of(c) != USE_CONTAINED)
    bytes_printf(out, "\"%.*s\" is a period. For the values within it, use prefix, or a range.", (int)text.n,
                 text.at);
  else if ((kinds & KIND_DATE) != 0)
    bytes_append_string(out, "Write a date such as \"" DATE_EXAMPLE "\".");
  else
    bytes_append_string(out, "Write a time with Z or an offset, such as \"" TIME_EXAMPLE
                             "\". In a URL, the + of an offset is %2B.");
}

static void advise_on_array(const struct condition *c, struct bytes *out) {
  static const char *const instead[][2] = {{"eq", "contains"}, {"ne", "notContains"}, {"in", "containsAny"}};
  const char *path = PATH_TEXT(c->field);
  bytes_append_string(out, "To test its elements, ");
  for (size_t i = 0; i < sizeof instead / sizeof *instead; i++)
    if (strcmp(name_of(c), instead[i][0]) == 0) bytes_printf(out, "use %s, or ", instead[i][1]);
  if (c->field.n > 0)
    bytes_printf(out, "write \"%s%s\".", path, path[0] == '/' ? "/*" : ".*");
  else
    bytes_append_string(out, "write a path with * in place of any.");
}

/* Appends a remedy for the invalid value `o`. `kinds` are those that the operator could use on this field. */
static void advise(const struct leaf *leaf, const struct operand *o, unsigned kinds, struct bytes *out) {
  const struct condition *c = leaf->condition;
  const struct slice text = slice_of_bytes(&o->text);
  const bool is_contained = use_of(c) == USE_CONTAINED;
  const unsigned scalars = kinds & (KIND_BOOLEAN | KIND_NUMBER | KIND_STRING);
  /* An array suggests that another operator was meant. Otherwise the advice names a value that would
   * fit, or, if no scalar does, another path or operator. */
  if (o->type == JSON_ARRAY) {
    bytes_append_string(out, "For several values, use in or notIn.");
  } else if ((kinds & KIND_STRING) != 0 && (kinds & KIND_TEXT) == 0) {
    /* The only strings that fit are times or dates. */
    advise_on_time(c, o->is_text ? text : slice_of(""), kinds, out);
  } else if (scalars != 0) {
    const char *quote = o->type == JSON_STRING ? "\"" : "";
    if (scalars == KIND_BOOLEAN) {
      bytes_append_string(out, "Write true or false");
    } else {
      bytes_append_string(out, "Write ");
      kinds_append(scalars, out);
    }
    bytes_printf(out, " in place of %s%.*s%s.", quote, (int)smaller_of(text.n, SHOWN_BYTES), text.at, quote);
  } else if ((leaf->values->kinds & KIND_ARRAY) != 0 && is_contained) {
    bytes_append_string(out,
                        "Its elements are no plain values. To test their parts, use any, or a path with *.");
  } else if ((leaf->values->kinds & KIND_ARRAY) != 0) {
    advise_on_array(c, out);
  } else if ((leaf->values->kinds & KIND_OBJECT) != 0) {
    bytes_append_string(out, "Filter by one of its fields.");
  } else {
    bytes_printf(out, "The operator %s does not apply to that. Use eq or in.", name_of(c));
  }
}

/* Returns false, and appends nothing, unless the listed values or the form of times or UUIDs explain the
 * invalid value best. */
static bool advise_on_impossible(const struct schema *schema, const struct leaf *leaf,
                                 const struct operand *o, unsigned kinds, struct bytes *out) {
  const struct field_type *equated = equated_type(schema, leaf);
  const struct slice text = slice_of_bytes(&o->text);
  const int shown = (int)smaller_of(text.n, SHOWN_BYTES);
  if (o->type == JSON_NULL || o->type >= JSON_ARRAY || kinds == 0) return false;
  if (searches_times(leaf) && o->is_text) {
    bytes_printf(
        out,
        "Its values are stored like \"%s\", so %s never finds \"%.*s\" in one. Write the text in that form.",
        (leaf->values->kinds & KIND_TIME) != 0 ? time_example(field_type_time_bytes(leaf->values))
                                               : DATE_EXAMPLE,
        name_of(leaf->condition), shown, text.at);
    return true;
  }
  if (o->is_text && misses_uuids(leaf, text)) {
    bytes_printf(out,
                 "Its values are UUIDs in lower case with hyphens, such as \"" UUID_EXAMPLE
                 "\", and %s compares their text. Write \"%.*s\" in that form.",
                 name_of(leaf->condition), shown, text.at);
    return true;
  }
  if (equated != NULL && equated->is_uuid && o->is_text && !uuid_is_stored(text)) {
    bytes_printf(out,
                 "It never equals \"%.*s\". Write a UUID in lower case with hyphens, such as \"" UUID_EXAMPLE
                 "\".",
                 shown, text.at);
    return true;
  }
  if (equated == NULL || equated->listed_types == 0) return false;
  const char *quote = o->type == JSON_STRING ? "\"" : "";
  bytes_append_string(out, equated == leaf->values ? "It can only be " : "Its elements can only be ");
  field_type_append_constants(schema, equated, out);
  bytes_printf(out, ", and never %s%.*s%s.", quote, shown, text.at, quote);
  const struct slice nearest = field_type_nearest_constant(schema, equated, text);
  if (nearest.n > 0) bytes_printf(out, " Did you mean \"%.*s\"?", (int)nearest.n, nearest.at);
  return true;
}

/* ---- Conditions ---- */

/* In a map, * would be the name of one key. A negated condition would then match every document. */
static bool stars_fit(const struct path_check *p, const struct field_type *at, struct json_path path) {
  for (size_t i = 0; i < path.n; i++) {
    const struct json_step *step = &path.steps[i];
    if (i > 0 && slice_is(step->name, "*") && (at->kinds & KIND_ARRAY) == 0 &&
        !field_type_lists_field(p->schema, at, step->name))
      return path_refuse(p, (struct json_path){path.steps, i}, at->kinds,
                         "Name one of its keys, since * is for arrays. If a key is really named \"*\", add "
                         "it to the schema's properties.");
    at = path_follow_step(p->schema, at, path, i, PATH_BY_NAME);
  }
  return true;
}

/* Refuses a side of a comparison that the schema lacks, or has only within an array. */
static bool side_fits(const struct path_check *p, const struct leaf *leaf, struct json_path path,
                      const struct field_type *values) {
  if (values->kinds != 0) return true;
  if (path_follow(p, leaf->scope, path, PATH_BY_NAME)->kinds == 0) return false;
  const char *name = name_of(leaf->condition);
  return path_refuse(p, (struct json_path){path.steps, 1},
                     path_follow_step(p->schema, leaf->scope, path, 0, PATH_BY_NAME)->kinds,
                     "The path \"%s\" leads through an array, but %s compares single values. To compare two "
                     "fields of an element, write {\"lines\":{\"any\":{\"a\":{\"%s\":\"b\"}}}}.",
                     PATH_TEXT(path), name, name);
}

/* A field that may hold anything may hold times and dates too. */
static unsigned comparable_kinds(const struct field_type *values) {
  return (values->kinds | KIND_TIME | KIND_DATE) == KIND_ANY ? KIND_ANY : values->kinds;
}

/* Two fields must share a kind that the operator can compare. Text, times and dates are three kinds. */
static bool two_fields_fit(const struct path_check *p, const struct leaf *leaf) {
  const struct condition *c = leaf->condition;
  if (!side_fits(p, leaf, c->field, leaf->values) || !side_fits(p, leaf, c->other.field, leaf->other_values))
    return false;
  const unsigned shared =
      comparable_kinds(leaf->values) & comparable_kinds(leaf->other_values) & ~(unsigned)KIND_NULL;
  if (condition_orders_fields(c) ? (shared & (KIND_NUMBER | KIND_STRING)) != 0 : shared != 0) return true;

  if (shared != 0)
    return path_refuse(p, c->field, leaf->values->kinds,
                       "Such values have no order. Use eqField or neField.");
  struct bytes kinds = {0};
  kinds_append(leaf->other_values->kinds, &kinds);
  path_refuse(p, c->field, leaf->values->kinds, "But \"%s\" is %s, and %s needs two fields of the same type.",
              PATH_TEXT(c->other.field), bytes_text(&kinds), name_of(c));
  bytes_close(&kinds);
  return false;
}

static bool fits_alone(const struct path_check *p, const struct leaf *leaves, size_t n, size_t at,
                       const uint8_t *seed, size_t *budget) {
  const struct leaf *leaf = &leaves[at];
  const struct condition *c = leaf->condition;
  if (c->op == OPERATOR_FIELDS) return two_fields_fit(p, leaf);
  if (leaf->values->kinds == 0) {
    if (c->field.n == 0) return path_refuse(p, c->field, 0, "Add the array's items to the schema.");
    /* The path is followed again only to write the error. */
    path_follow(p, leaf->scope, c->field, condition_path_way(c));
    return false;
  }
  if (!stars_fit(p, leaf->scope, c->field)) return false;
  const unsigned kinds = operand_kinds(p->schema, leaf);
  if (use_of(c) == USE_FILTER) {
    if ((kinds & KIND_ARRAY) != 0) return true;
    return path_refuse(p, c->field, kinds, "Leave out any, which is for arrays.");
  }
  if (use_of(c) == USE_CONTAINER && operand_fits(c, c->operands, kinds))
    return container_fits(p, leaf, seed, budget);
  const struct operand *invalid_value =
      use_of(c) == USE_CONTAINER ? c->operands
                                 : find_invalid_value(p->schema, leaves, n, at, kinds, seed, budget);
  if (invalid_value == NULL) return true;
  if (p->error == NULL) return false;
  struct bytes advice = {0};
  if (!advise_on_impossible(p->schema, leaf, invalid_value, kinds, &advice))
    advise(leaf, invalid_value, kinds, &advice);
  path_refuse(p, c->field, leaf->values->kinds, "%s", bytes_text(&advice));
  bytes_close(&advice);
  return false;
}

/* Within an `any`, {"gt":1} becomes two leaves: one for the element, and one for its field "gt". */
static bool begins_pair(const struct leaf *leaves, size_t n, size_t at) {
  if (at + 1 >= n || leaves[at].condition->field.n > 0 || leaves[at].scope != leaves[at + 1].scope)
    return false;
  const struct condition *next = leaves[at + 1].condition;
  return next->op == OPERATOR_EQ && next->field.n == 1 &&
         slice_is(next->field.steps[0].name, name_of(leaves[at].condition));
}

bool leaf_fits(const struct path_check *p, const struct leaf *leaves, size_t n, size_t at,
               const uint8_t *seed, size_t *budget) {
  const struct path_check silent = {.schema = p->schema};
  /* A pair fits if either leaf does, and is checked at its first leaf. */
  if (at > 0 && begins_pair(leaves, n, at - 1)) return true;
  if (begins_pair(leaves, n, at) && fits_alone(&silent, leaves, n, at + 1, seed, budget)) return true;
  return fits_alone(p, leaves, n, at, seed, budget);
}

/* ---- Whole filters ---- */

void leaves_add_condition(struct leaves *leaves, const struct schema *schema, struct condition *c,
                          const struct field_type *scope, size_t *budget) {
  const struct path_check silent = {.schema = schema};
  const struct field_type *values = path_follow(&silent, scope, c->field, condition_path_way(c));
  const struct field_type *other_values =
      c->op == OPERATOR_FIELDS ? path_follow(&silent, scope, c->other.field, condition_path_way(c)) : NULL;
  budget_spend(budget, (c->field.n + c->other.field.n) * STEP_UNITS);
  if (c->op != OPERATOR_OR) *ARRAY_PUSH(*leaves) = (struct leaf){c, scope, values, other_values};
  if (c->op == OPERATOR_ANY) values = field_type_of_element(schema, values, FIELD_TYPE_ANY_ELEMENT);
  leaves_add_filter(leaves, schema, c->filters, values, budget);
}

void leaves_add_filter(struct leaves *leaves, const struct schema *schema, const struct filter *filter,
                       const struct field_type *scope, size_t *budget) {
  for (; filter != NULL; filter = filter->next)
    for (struct condition *c = filter->conditions; c != NULL; c = c->next)
      leaves_add_condition(leaves, schema, c, scope, budget);
}

size_t operand_convert_time(const struct operand *o, size_t time_bytes, char time[CONVERTED_TIME_BYTES_MAX]) {
  const struct slice text = slice_of_bytes(&o->text);
  return o->is_text && !time_is_stored_as(text, time_bytes) ? time_convert_to(text, time_bytes, time) : 0;
}

/* The schema has checked the condition's field and values, unless it allows anything there. But it does not
 * know whether a text is a number or a time. */
static unsigned ambiguities_left_by(const struct field_type *values) {
  if ((values->kinds | KIND_TIME | KIND_DATE) == KIND_ANY) return AMBIGUITIES_ALL;
  return (values->kinds & KIND_TEXT) != 0 ? AMBIGUITIES_OF_RANGES | AMBIGUITY_EMPTY : AMBIGUITY_EMPTY;
}

unsigned leaf_ambiguities_left(const struct leaf *leaf) {
  const unsigned left = ambiguities_left_by(leaf->values);
  if (leaf->other_values == NULL) return left;
  const unsigned of_other = ambiguities_left_by(leaf->other_values);
  const unsigned of_sides =
      (left & ~(unsigned)AMBIGUITY_OTHER_MISSING) | (of_other & ~(unsigned)AMBIGUITY_MISSING);
  /* A schema may allow several types in each of two fields, or an array beside an object. */
  return of_sides | AMBIGUITY_TYPE | AMBIGUITY_IN_ARRAY;
}

/* A table cuts a time as it does in a document. */
static void convert_times(struct condition *c, size_t time_bytes, bool is_table) {
  for (size_t i = 0; i < c->operands_n; i++) {
    char time[CONVERTED_TIME_BYTES_MAX];
    const size_t n = operand_convert_time(&c->operands[i], time_bytes, time);
    if (n == 0) continue;
    struct bytes old = condition_replace_string(c, i, (struct slice){time, is_table ? time_bytes : n});
    bytes_close(&old);
  }
}

bool filter_bind_once(const struct path_check *outer, struct filter *filter, const uint8_t *seed,
                      size_t *budget) {
  const struct path_check p = {schema_for_filters(outer->schema), outer->collection, outer->error, NULL};
  const struct field_type *document = schema_document_type(p.schema);
  struct leaves leaves = {0};
  leaves_add_filter(&leaves, p.schema, filter, document, budget);

  bool fits = true;
  for (size_t i = 0; i < leaves.n && fits; i++) {
    const struct leaf *leaf = &leaves.at[i];
    struct condition *c = leaf->condition;
    fits = leaf_fits(&p, leaves.at, leaves.n, i, seed, budget);
    if (leaf_compares_times(p.schema, leaf))
      convert_times(c, leaf_time_bytes(p.schema, leaf), schema_is_table(outer->schema));
    else if (leaf->scope == document && condition_is_on_id(c) && id_bound_is_quoted_integer(c) &&
             schema_has_integer_ids(outer->schema, budget))
      id_bound_convert(c);
    condition_refresh(c, seed);
    condition_keep_ambiguities(c, leaf_ambiguities_left(leaf));
  }
  free(leaves.at);
  return fits;
}
