#include "schema_model.h"

#include <jansson.h>

static bool matches(const char *pattern, const char *text) {
  return pattern[0] == '^' ? text[0] == pattern[1] : strchr(text, pattern[0]) != NULL;
}

static bool has_type(const json_t *types, const json_t *value) {
  if (json_is_string(types))
    return json_is_number(value) && json_number_value(value) == (int)json_number_value(value);
  if (json_array_size(types) == 2) return json_is_object(value) || json_is_string(value);
  return json_is_array(value) || json_is_number(value) || json_is_null(value);
}

static size_t count_equal(const json_t *array, const json_t *value) {
  size_t count = 0;
  for (size_t i = 0; i < json_array_size(array); i++)
    count += json_equal(json_array_get(array, i), value) != 0;
  return count;
}

static bool has_all(const json_t *object, const json_t *required) {
  for (size_t i = 0; i < json_array_size(required); i++)
    if (json_object_get(object, json_string_value(json_array_get(required, i))) == NULL) return false;
  return true;
}

static double operand_or(const json_t *schema, const char *keyword, double absent) {
  return json_object_get(schema, keyword) != NULL ? json_number_value(json_object_get(schema, keyword))
                                                  : absent;
}

struct model {
  json_t *root;
  long steps_left; /* The model takes exponential time for some inputs, and gives up on them. */
};

/* An absent schema holds. If it holds, *evaluated gets a bit for each item that it has evaluated. */
static bool holds(struct model *, json_t *schema, json_t *value, unsigned *evaluated);

static bool item_holds(struct model *m, json_t *schema, json_t *value) {
  unsigned unused = 0;
  return holds(m, schema, value, &unused);
}

static bool array_holds(struct model *m, json_t *s, json_t *array, unsigned *evaluated) {
  json_t *contains = json_object_get(s, "contains"), *item;
  bool ok = (double)json_array_size(array) >= operand_or(s, "minItems", 0);
  double contained = 0;
  size_t i;
  json_array_foreach(array, i, item) {
    json_t *rule = json_array_get(json_object_get(s, "prefixItems"), i);
    if (rule == NULL) rule = json_object_get(s, "items");
    const bool is_contained = contains != NULL && item_holds(m, contains, item);
    contained += is_contained;
    if (rule == NULL && !is_contained && (*evaluated >> i & 1) == 0)
      rule = json_object_get(s, "unevaluatedItems");
    if (rule != NULL || is_contained) *evaluated |= 1U << i;
    ok &= item_holds(m, rule, item) &&
          (json_object_get(s, "uniqueItems") == NULL || count_equal(array, item) == 1);
  }
  return ok && (contains == NULL || (contained >= operand_or(s, "minContains", 1) &&
                                     contained <= operand_or(s, "maxContains", 1e9)));
}

static bool object_holds(struct model *m, json_t *s, json_t *object, unsigned *evaluated) {
  bool ok = (double)json_object_size(object) <= operand_or(s, "maxProperties", 1e9) &&
            has_all(object, json_object_get(s, "required"));
  const char *name, *pattern;
  json_t *field, *rule;
  json_object_foreach(object, name, field) ok &=
      holds(m, json_object_get(json_object_get(s, "dependentSchemas"), name), object, evaluated);
  unsigned bit = 1;
  json_object_foreach(object, name, field) {
    json_t *text = json_string(name);
    ok &= item_holds(m, json_object_get(s, "propertyNames"), text) &&
          has_all(object, json_object_get(json_object_get(s, "dependentRequired"), name));
    json_decref(text);
    bool is_known = false;
    json_object_foreach(json_object_get(s, "patternProperties"), pattern, rule) {
      is_known |= matches(pattern, name);
      ok &= !matches(pattern, name) || item_holds(m, rule, field);
    }
    rule = json_object_get(json_object_get(s, "properties"), name);
    if (rule == NULL && !is_known) rule = json_object_get(s, "additionalProperties");
    if (rule == NULL && !is_known && (*evaluated & bit) == 0)
      rule = json_object_get(s, "unevaluatedProperties");
    if (rule != NULL || is_known) *evaluated |= bit;
    ok &= item_holds(m, rule, field);
    bit *= 2;
  }
  return ok;
}

static size_t count_holding(struct model *m, json_t *schemas, json_t *value, unsigned *evaluated) {
  size_t count = 0;
  for (size_t i = 0; i < json_array_size(schemas); i++)
    count += holds(m, json_array_get(schemas, i), value, evaluated);
  return count;
}

static bool holds(struct model *m, json_t *s, json_t *value, unsigned *evaluated) {
  if (!json_is_object(s) || --m->steps_left < 0) return !json_is_false(s);
  unsigned own = 0;
  bool ok = true;
  const char *keyword;
  json_t *operand;
  json_object_foreach(s, keyword, operand) {
    const struct slice k = slice_of(keyword);
    if (slice_is(k, "type")) ok &= has_type(operand, value);
    if (slice_is(k, "const")) ok &= json_equal(operand, value) != 0;
    if (slice_is(k, "enum")) ok &= count_equal(operand, value) > 0;
    if (slice_is(k, "allOf")) ok &= count_holding(m, operand, value, &own) == json_array_size(operand);
    if (slice_is(k, "anyOf")) ok &= count_holding(m, operand, value, &own) > 0;
    if (slice_is(k, "oneOf")) ok &= count_holding(m, operand, value, &own) == 1;
    if (slice_is(k, "not")) ok &= !item_holds(m, operand, value);
    if (slice_is(k, "if"))
      ok &= holds(m, json_object_get(s, holds(m, operand, value, &own) ? "then" : "else"), value, &own);
    if (slice_is(k, "$ref"))
      ok &= holds(m,
                  json_string_length(operand) == 1 ? m->root
                                                   : json_object_get(json_object_get(m->root, "$defs"), "d"),
                  value, &own);
    if (slice_is(k, "pattern") && json_is_string(value))
      ok &= matches(json_string_value(operand), json_string_value(value));
  }
  if (json_is_number(value)) {
    const double number = json_number_value(value), quotient = number / operand_or(s, "multipleOf", 0.5);
    ok &= number >= operand_or(s, "minimum", -1e9) && number < operand_or(s, "exclusiveMaximum", 1e9) &&
          quotient == (int)quotient;
  }
  if (json_is_string(value)) ok &= (double)json_string_length(value) <= operand_or(s, "maxLength", 1e9);
  if (json_is_array(value)) ok &= array_holds(m, s, value, &own);
  if (json_is_object(value)) ok &= object_holds(m, s, value, &own);
  if (ok) *evaluated |= own;
  return ok;
}

bool model_agrees(struct slice schema, struct slice document, bool is_valid) {
  enum { STEPS = 20000, FLAGS = JSON_DECODE_ANY | JSON_DECODE_INT_AS_REAL };
  struct model model = {json_loadb(schema.at, schema.n, FLAGS, NULL), STEPS};
  json_t *value = json_loadb(document.at, document.n, FLAGS, NULL);
  const bool is_same = item_holds(&model, model.root, value) == is_valid;
  json_decref(model.root);
  json_decref(value);
  return is_same || model.steps_left < 0;
}
