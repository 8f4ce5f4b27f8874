#include "condition_model.h"

#include <assert.h>
#include <jansson.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static json_t *follow(json_t *value, const char *path) {
  for (; *path != '\0'; path += path[1] == '.' ? 2 : 1) {
    const char name[2] = {*path, '\0'};
    value = json_is_array(value)
                ? json_array_get(value, strspn(name, "012") ? (size_t)(*path - '0') : SIZE_MAX)
                : json_object_get(value, name);
  }
  return value;
}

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

bool model_holds(const char *document, const char *path, const char *operator, const char * operand) {
  json_t *tree = json_loads(document, 0, NULL), *value = follow(tree, path);
  const int difference = value != NULL ? model_compare(value, operand) : 2;
  bool holds = false;
  assert(tree != NULL);
  if (strcmp(operator, "eq") == 0 || strcmp(operator, "in") == 0)
    holds = value != NULL && model_equals(value, operand);
  else if (strcmp(operator, "ne") == 0)
    holds = value == NULL ? strcmp(operand, "null") != 0 : !model_equals(value, operand);
  else if (strcmp(operator, "contains") == 0)
    holds = value != NULL && model_contains(value, operand);
  else if (difference == 2)
    holds = false;
  else if (difference == 0)
    holds = operator[2] == 'e';
  else
    holds = operator[0] ==(difference < 0 ? 'l' : 'g');
  json_decref(tree);
  return holds;
}
