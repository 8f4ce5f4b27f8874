/* Checks `type`, `required` and `properties` on the schema's text. */
#include "schema/schema.h"

#include <stdlib.h>

#include "base/memory.h"

struct schema {
  size_t references;
  struct bytes text;
};

struct schema_validator {
  struct slice schema, document;
  struct bytes path, detail;
  const char *rule;
};

struct schema *schema_new(struct slice text) {
  struct schema *schema = memory_zalloc(sizeof *schema);
  bytes_append_slice(&schema->text, json_trim(text));
  return schema_retain(schema);
}

struct schema *schema_retain(struct schema *schema) {
  schema->references++;
  return schema;
}

void schema_release(struct schema *schema) {
  if (schema == NULL || --schema->references > 0) return;
  bytes_close(&schema->text);
  free(schema);
}

enum schema_result schema_compile(struct schema *schema, size_t *budget) {
  budget_spend(budget, 1);
  return schema->text.data[0] == '{' && schema->text.n <= SCHEMA_BYTES_MAX ? SCHEMA_VALID : SCHEMA_INVALID;
}

struct schema_fault schema_refusal(const struct schema *schema) {
  (void)schema;
  return (struct schema_fault){slice_of(""), "limit", slice_of("A schema must be an object of up to 64 KiB.")};
}

size_t schema_memory(const struct schema *schema) {
  return sizeof *schema + schema->text.capacity;
}

struct schema_validator *schema_validator_new(const uint8_t seed[JSON_SEED_BYTES]) {
  (void)seed;
  return memory_zalloc(sizeof(struct schema_validator));
}

void schema_validator_free(struct schema_validator *v) {
  if (v == NULL) return;
  bytes_close(&v->path);
  bytes_close(&v->detail);
  free(v);
}

void schema_validator_begin(struct schema_validator *v, const struct schema *schema, struct slice document) {
  v->schema = slice_of_bytes(&schema->text);
  v->document = document;
  v->path.n = v->detail.n = 0;
}

static bool find(struct slice object, struct slice wanted, struct slice *value) {
  struct json_cursor cursor = json_open(object);
  for (struct slice name; json_next_member(&cursor, &name, value);)
    if (json_strings_equal(name, wanted)) return true;
  return false;
}

static bool fail(struct schema_validator *v, const char *rule, const char *what) {
  v->rule = rule;
  bytes_printf(&v->detail, "The field %s %s.", bytes_text(&v->path), what);
  return false;
}

static bool check(struct schema_validator *v, struct slice schema, struct slice value) {
  static const char *const types[] = {"\"null\"",   "\"boolean\"", "\"boolean\"", "\"number\"",
                                      "\"string\"", "\"array\"",   "\"object\""};
  struct slice rule, name, part, field;
  if (json_type(schema) != JSON_OBJECT) return true;
  if (json_member(schema, "type", &rule) && json_type(rule) == JSON_STRING &&
      !slice_is(rule, types[json_type(value)]) && !(slice_is(rule, "\"integer\"") && json_is_integer(value)))
    return fail(v, "type", "has the wrong type");
  if (json_type(value) != JSON_OBJECT) return true;
  const size_t path_bytes = v->path.n;
  if (json_member(schema, "required", &rule) && json_type(rule) == JSON_ARRAY)
    for (struct json_cursor cursor = json_open(rule); json_next_element(&cursor, &name);) {
      if (json_type(name) != JSON_STRING || find(value, name, &field)) continue;
      bytes_append_string(&v->path, "/");
      json_decode(name, &v->path);
      return fail(v, "required", "is missing");
    }
  if (json_member(schema, "properties", &rule) && json_type(rule) == JSON_OBJECT)
    for (struct json_cursor cursor = json_open(rule); json_next_member(&cursor, &name, &part);) {
      bytes_append_string(&v->path, "/");
      json_decode(name, &v->path);
      if (find(value, name, &field) && !check(v, part, field)) return false;
      v->path.n = path_bytes;
    }
  return true;
}

enum schema_result schema_validator_step(struct schema_validator *v, size_t *budget) {
  budget_spend(budget, v->document.n);
  return check(v, v->schema, v->document) ? SCHEMA_VALID : SCHEMA_INVALID;
}

struct schema_fault schema_violation(const struct schema_validator *v) {
  return (struct schema_fault){slice_of_bytes(&v->path), v->rule, slice_of_bytes(&v->detail)};
}

size_t schema_validator_memory(const struct schema_validator *v) {
  return sizeof *v + v->path.capacity + v->detail.capacity;
}
