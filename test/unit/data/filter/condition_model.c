#include "condition_model.h"

#include <assert.h>
#include <jansson.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool model_equals(json_t *value, const char *operand) {
  const bool is_quoted = *operand == '"';
  char text[16];
  char *end;
  snprintf(text, sizeof text, "%s", operand);
  if (is_quoted) snprintf(text, sizeof text, "%.*s", (int)strlen(operand) - 2, operand + 1);
  if (json_is_string(value)) return strcmp(json_string_value(value), text) == 0;
  if (is_quoted) return false;
  if (json_is_number(value)) return strtod(text, &end) == json_number_value(value) && end != text;
  return (json_is_true(value) && strcmp(text, "true") == 0) ||
         (json_is_null(value) && strcmp(text, "null") == 0);
}

static int sign(double difference) {
  return (difference > 0) - (difference < 0);
}

/* 2: they have no order. */
static int model_compare(json_t *value, const char *operand) {
  const bool is_quoted = *operand == '"';
  char text[16], *end;
  snprintf(text, sizeof text, "%.*s", (int)strlen(operand) - (is_quoted ? 2 : 0), operand + is_quoted);
  if (json_is_string(value) && !is_quoted && strspn(text, "-0123456789") > 0) {
    const char *stored = json_string_value(value);
    const bool is_number = *stored != '\0' && stored[strspn(stored, "-0123456789.")] == '\0';
    return is_number ? sign(strtod(stored, NULL) - strtod(text, NULL)) : 2;
  }
  if (json_is_string(value)) {
    const int difference = strcmp(json_string_value(value), text);
    return (difference > 0) - (difference < 0);
  }
  if (!json_is_number(value) || is_quoted) return 2;
  const double number = strtod(text, &end);
  return end == text ? 2 : sign(json_number_value(value) - number);
}

static bool model_contains(json_t *value, const char *operand) {
  if (json_is_string(value)) {
    char text[16];
    snprintf(text, sizeof text, "%.*s", (int)strlen(operand) - (*operand == '"' ? 2 : 0),
             operand + (*operand == '"'));
    return strcasestr(json_string_value(value), text) != NULL;
  }
  bool any = false;
  for (size_t i = 0; json_is_array(value) && i < json_array_size(value); i++)
    any = any || model_equals(json_array_get(value, i), operand);
  return any;
}

static bool model_meets(json_t *value, const char *name, const char *operand) {
  if (strcmp(name, "eq") == 0 || strcmp(name, "in") == 0) return model_equals(value, operand);
  if (strcmp(name, "contains") == 0) return model_contains(value, operand);
  if (strcmp(name, "exists") == 0) return true;
  const int difference = model_compare(value, operand);
  if (difference == 2) return false;
  return difference == 0 ? name[2] == 'e' : name[0] == (difference < 0 ? 'l' : 'g');
}

static bool some_value_meets(json_t *value, const char *path, const char *name, const char *operand) {
  if (value == NULL || *path == '\0') return value != NULL && model_meets(value, name, operand);
  const char key[2] = {*path, '\0'}, *rest = path + (path[1] == '.' ? 2 : 1);
  if (!json_is_array(value)) return some_value_meets(json_object_get(value, key), rest, name, operand);
  if (strspn(key, "012") > 0)
    return some_value_meets(json_array_get(value, (size_t)(*path - '0')), rest, name, operand);
  for (size_t i = 0; i < json_array_size(value); i++)
    if (some_value_meets(json_array_get(value, i), path, name, operand)) return true;
  return false;
}

bool model_holds(const char *document, const char *path, const char *name, const char *operand) {
  json_t *tree = json_loads(document, 0, NULL);
  assert(tree != NULL);
  const bool is_negated = strcmp(name, "ne") == 0;
  bool holds = some_value_meets(tree, path, is_negated ? "eq" : name, operand) != is_negated;
  if (is_negated && strcmp(operand, "null") == 0) holds = holds && some_value_meets(tree, path, "exists", "");
  json_decref(tree);
  return holds;
}
