/* Goal: the field type of a strict schema has exactly the paths and types that some branch allows, times
 * convert as the C library says, and no schema makes a step long. */
#include <stdio.h>
#include <stdlib.h>

#include "base/calendar.h"
#include "base/node.h"
#include "schema/field_types.h"
#include "schema/times.h"
#include "schema_case.h"
#include "unit.h"

/* The schemas of this file have single quotes. */
static struct schema *strict_schema_of(const char *text) {
  struct bytes json = {0};
  for (; *text != '\0'; text++) bytes_append(&json, *text == '\'' ? "\"" : text, 1);
  struct schema *schema = schema_new_strict(slice_of_bytes(&json));
  bytes_close(&json);
  return schema;
}

#define NUMBER "{'type':'integer'}"
#define TIME "{'type':'string','format':'date-time'}"
#define WITH(name, schema) "'type':'object','properties':{'" name "':" schema "}"
#define A(schema) "{" WITH("a", schema) "}"
#define B(schema) "{" WITH("b", schema) "}"
#define ANYTHING "a string, a number, a boolean, an array, an object or null"

TEST(a_path_has_the_types_of_all_branches) {
  static const struct {
    const char *schema, *paths[3][2];
  } cases[] = {
      {"true", {{"a.*.b", ANYTHING}, {"id", "a string or a number"}}},
      {A("{'type':'object'}"), {{"a.x.y", ANYTHING}, {"b", ""}}},
      {"{" WITH("id", TIME) ",'additionalProperties':" TIME "}",
       {{"id", "a string or a number"}, {"x", "a time"}}},
      {A("{'enum':[1,null]}"), {{"a", "a number or null"}, {"a.b", ""}}},
      {A("{'anyOf':[" TIME ",{'type':'null'},{'not':{}}]}"), {{"a", "a time or null"}}},
      {A("{'anyOf':[" TIME ",{'const':'never'}]}"), {{"a", "a string"}}},
      {A("{'type':'string','allOf':[{'format':'date'},{'minLength':1}]}"), {{"a", "a date"}}},
      {"{'oneOf':[" A(NUMBER) "," B(TIME) "," A(TIME) "]}",
       {{"a", "a number or a time"}, {"b", "a time"}, {"c", ""}}},
      {"{'allOf':[" A(A(NUMBER)) "," A(B(TIME)) "]}", {{"a.a", "a number"}, {"a.b", "a time"}, {"a.c", ""}}},
      {"{'anyOf':[" A(TIME) ",{'type':'object'}]}", {{"a", ANYTHING}, {"b", ANYTHING}}},
      {"{" WITH("a", TIME) ",'anyOf':[{'required':['a']}," A("true") "]}", {{"a", "a time"}, {"b", ""}}},
      {"{" WITH("a", A(TIME)) ",'if':true,'then':" A(B(NUMBER)) ",'else':" B(TIME) "}",
       {{"a.b", "a number"}, {"b", "a time"}, {"a.c", ""}}},
      {"{" WITH("a", TIME) ",'dependentSchemas':{'a':" B(NUMBER) "}}", {{"b", "a number"}, {"c", ""}}},
      {"{" WITH("a", TIME) ",'additionalProperties':false,'allOf':[" B(NUMBER) "]}", {{"b", ""}}},
      {"{'allOf':[" A(TIME) "],'unevaluatedProperties':" NUMBER "}", {{"a", "a time"}, {"b", "a number"}}},
      {"{'patternProperties':{'^x':" TIME "}}", {{"x1", "a time"}}},
      {"{'patternProperties':{'^x':false}}", {{"y", ANYTHING}}},
      {"{'propertyNames':{'$ref':'#/$defs/e'},'additionalProperties':" TIME
       ",'$defs':{'e':{'enum':['a','b']}}}",
       {{"a", "a time"}, {"b", "a time"}, {"c", ""}}},
      {"{'propertyNames':{'anyOf':[{'const':'a'},{'enum':['b',1]}]}}",
       {{"a", ANYTHING}, {"b", ANYTHING}, {"c", ""}}},
      {"{'propertyNames':{'anyOf':[{'const':'a'},{'pattern':'c'}]}}", {{"c", ANYTHING}}},
      {"{'patternProperties':{'^x':" TIME "},'additionalProperties':false}", {{"x1", "a time"}}},
      {"{" WITH("a", TIME) ",'patternProperties':{'^x':" NUMBER "}}", {{"a", "a time"}, {"x1", "a number"}}},
      {A("{'type':'array','prefixItems':[" NUMBER "," TIME "],'maxItems':2}"),
       {{"a.1", "a time"}, {"a.*", "a number or a time"}, {"a.2", ""}}},
      {A("{'type':'array','items':{'$ref':'#'}}"), {{"a.*.a.7.a", "an array"}, {"a.a", ""}, {"a.*.id", ""}}},
      {"{" WITH("a", "{'$ref':'#'}") ",'if':true,'then':" A("{'anyOf':[{'$ref':'#'}," B(TIME) "]}") "}",
       {{"a.a.a.b", "a time"}, {"b", ""}}},
      {"{" WITH("a", "{'$ref':'#'}") ",'if':true,'then':" A("{'$ref':'#/$defs/u'}") ",'$defs':{'u':{" WITH(
           "a", "{'$ref':'#/$defs/u'}") ",'if':true,'then':" A("{'$ref':'#'}") ",'else':" B(TIME) "}}}",
       {{"a.a.a.a.b", "a time"}, {"a.a.a.c", ""}}},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct schema *schema = strict_schema_of(cases[i].schema);
    struct json_paths paths = {0};
    struct verdict verdict = compile_in_slices(schema, 1);
    if (verdict.result != SCHEMA_VALID) fail_msg("%s: %s", cases[i].schema, bytes_text(&verdict.words));
    for (size_t k = 0; k < 3 && cases[i].paths[k][0] != NULL; k++, verdict.words.n = 0) {
      const struct field_type *field_type = schema_document_type(schema);
      assert_null(json_paths_add(&paths, slice_of(cases[i].paths[k][0])));
      for (size_t step = 0; step < paths.paths[k].n; step++)
        field_type = field_type_of_step(schema, field_type, &paths.paths[k].steps[step], true);
      kinds_append(field_type->kinds, &verdict.words);
      if (strcmp(bytes_text(&verdict.words), cases[i].paths[k][1]) != 0)
        fail_msg("%s in %s is \"%s\"", cases[i].paths[k][0], cases[i].schema, bytes_text(&verdict.words));
    }
    bytes_close(&verdict.words);
    json_paths_close(&paths);
    schema_release(schema);
  }
}

TEST(times_convert_as_the_c_library_says) {
  char text[64], converted[TIME_BYTES + 1];
  for (int64_t day = -26000; day < 48000; day += day % 5 != 0 ? 1 : 6) { /* 1898 to 2101 */
    const int64_t ms = day * 86400000 + day * 7654321 % 86400000, minutes = (day + 26000) * 37 % 2879 - 1439;
    snprintf(text, sizeof text, "%.23s000%c%02d:%02d", ISO_TEXT(ms + minutes * 60000),
             minutes < 0 ? '-' : '+', abs((int)minutes) / 60, abs((int)minutes) % 60);
    assert_int_equal(time_convert(slice_of(text), converted), TIME_BYTES);
    assert_memory_equal(converted, ISO_TEXT(ms), TIME_BYTES);
    assert_true(time_is_stored((struct slice){converted, TIME_BYTES}));
  }
  assert_int_equal(time_convert(slice_of("2026-03-01 12:00:00.0001+03"), converted), TIME_BYTES + 1);
  assert_memory_equal(converted, TIME_EXAMPLE, TIME_BYTES);
  static const char *const wrong[] = {"",
                                      "2026-03-01",
                                      "2026-03-01T12:00:00",
                                      "2100-02-29T00:00:00.000Z",
                                      "2026-03-01T24:00:00.000Z",
                                      "2026-03-01T12:00:00.Z",
                                      "2026-03-01T12:00+03:",
                                      "9999-12-31T23:00-01",
                                      "0000-01-01T00:00+01",
                                      "2026-03-01T12:00:00.000Zx"};
  for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
    if (time_convert(slice_of(wrong[i]), converted) > 0 || time_is_stored(slice_of(wrong[i])))
      fail_msg("%s", wrong[i]);
}

TEST(a_stored_time_is_read_alike_whole_and_part_by_part) {
  static const char *const times[] = {"2024-02-29T23:59:59.999Z", "2100-02-28T00:00:00.000Z",
                                      "0000-12-31T10:10:10.000001Z", "2026-04-30T20:50:00.123456Z"};
  for (size_t t = 0; t < sizeof times / sizeof *times; t++) {
    const size_t n = strlen(times[t]);
    for (size_t at = 0; at < n; at++) {
      for (int byte = 0; byte <= UINT8_MAX; byte++) {
        char text[MICROSECOND_TIME_BYTES];
        memcpy(text, times[t], n);
        text[at] = (char)byte;
        const struct slice time = {text, n};
        assert_int_equal(time_is_stored_as(time, n), time_begins_stored(time, n));
      }
    }
  }
}

/* Repeats the part, in which # is its number, as often as a schema has room. */
static void fill(struct bytes *text, const char *before, const char *part, const char *after) {
  bytes_append_string(text, before);
  for (unsigned i = 0; text->n < SCHEMA_BYTES_MAX - 200; i++) {
    if (i > 0) bytes_append_string(text, ",");
    for (const char *at = part; *at != '\0'; at++)
      bytes_printf(text, *at == '#' ? "%x" : "%c", *at == '#' ? i : (unsigned)*at);
  }
  bytes_append_string(text, after);
}

/* A step that took more than a turn's work would overdraw its slice, and so be missing from the sum. */
static void assert_compiles_in_turns(struct bytes *text, enum schema_result wanted) {
  struct schema *whole = strict_schema_of(bytes_text(text)), *sliced = strict_schema_of(bytes_text(text));
  struct verdict verdict = compile_in_slices(whole, SIZE_MAX);
  size_t turns = 1;
  for (size_t budget = NODE_TURN_UNITS; schema_compile(sliced, &budget) == SCHEMA_MORE; turns++) {
    assert_true(schema_memory(sliced) < 8 * 1024 * 1024);
    budget = NODE_TURN_UNITS;
  }
  assert_int_equal(verdict.result, wanted);
  assert_true(verdict.units <= turns * (NODE_TURN_UNITS + NODE_TURN_UNITS / 4));
  bytes_close(&verdict.words);
  bytes_close(text);
  schema_release(whole);
  schema_release(sliced);
}

TEST(schemas_at_the_limits_compile_in_turns) {
  enum { DISTANCE = 24 };
  struct bytes text = {0};
  fill(&text, "{'properties':{", "'#':{}", "}}");
  assert_compiles_in_turns(&text, SCHEMA_VALID);
  fill(&text, "{'anyOf':[", "{'properties':{'kind':{'const':'#'},'f#':" TIME "}}", "]}");
  assert_compiles_in_turns(&text, SCHEMA_VALID);
  fill(&text, "{'allOf':[", "{'if':{'required':['#']},'then':{" WITH("a", "{" WITH("#", TIME) "}") "}}",
       "]}");
  assert_compiles_in_turns(&text, SCHEMA_VALID);

  /* "A field a lies so many levels above" needs two to the power of that many field types. */
  bytes_append_string(
      &text, "{'properties':{'b':{'$ref':'#'},'a':{'anyOf':[{'$ref':'#'},{'$ref':'#/$defs/0'}]}},'$defs':{");
  for (int i = 0; i < DISTANCE; i++)
    bytes_printf(&text, "'%d':{'additionalProperties':{'$ref':'#/$defs/%d'}},", i, i + 1);
  bytes_printf(&text, "'%d':false}}", DISTANCE);
  assert_compiles_in_turns(&text, SCHEMA_INVALID);
}

static bool allows_in_a(const struct schema *schema, const char *text) {
  const struct field_type *a = field_type_of_field(schema, schema_document_type(schema), slice_of("a"));
  return field_type_allows(schema, a, JSON_STRING, slice_of(text));
}

/* A restore checks the schema's own field types, which must allow what `existing=keep` has left. */
TEST(only_filters_get_the_listed_values) {
  struct schema *schema = strict_schema_of(A("{'enum':['paid'],'pattern':'^p'}"));
  struct verdict verdict = compile_in_slices(schema, 1);
  assert_int_equal(verdict.result, SCHEMA_VALID);
  assert_true(allows_in_a(schema, "old"));
  assert_true(allows_in_a(schema_for_filters(schema), "paid"));
  assert_false(allows_in_a(schema_for_filters(schema), "old"));
  bytes_close(&verdict.words);
  schema_release(schema);
}

/* Each field joins one long list with a value of its own, so each would need a list of its own. */
TEST(a_schema_compiles_although_its_listed_values_exceed_the_limits) {
  struct bytes text = {0};
  bytes_append_string(&text, "{'$defs':{'e':{'enum':[0");
  for (int i = 1; i < 2000; i++) bytes_printf(&text, ",%d", i);
  bytes_append_string(&text, "]}},'properties':{'a':{'enum':['paid']}");
  for (int i = 0; i < 200; i++)
    bytes_printf(&text, ",'f%d':{'anyOf':[{'$ref':'#/$defs/e'},{'const':'%d'}]}", i, i);
  bytes_append_string(&text, "}}");
  struct schema *schema = strict_schema_of(bytes_text(&text));

  struct verdict verdict = compile_in_slices(schema, SIZE_MAX);
  assert_int_equal(verdict.result, SCHEMA_VALID);
  assert_true(allows_in_a(schema_for_filters(schema), "old"));
  assert_compiles_in_turns(&text, SCHEMA_VALID);

  bytes_close(&verdict.words);
  schema_release(schema);
}

#define SELF "{'$ref':'#'}"
#define ANY(a, b) "{'anyOf':[" a "," b "]}"
#define ALL(a, b) "{'allOf':[" a "," b "]}"
#define MAP(id, other) "{'properties':{'id':" id "},'additionalProperties':" other "}"

/* This schema stays below the limits on memory, so only the limit on all steps ends its compiling. */
TEST(a_small_recursive_schema_is_refused_at_the_limit_of_work) {
  enum { UNITS_MAX = 256 * 1024 * 1024 };
  static const char a[] = ALL(ANY(SELF, MAP(SELF, SELF)), MAP("{'enum':['a']}", SELF));
  static const char b[] = ANY(SELF, ANY(MAP(SELF, SELF), MAP("{}", TIME)));
  struct bytes text = {0};
  bytes_printf(&text, "{'properties':{'a':%s,'b':%s},'required':['a']}", a, b);
  struct schema *schema = strict_schema_of(bytes_text(&text));

  struct verdict verdict = compile_in_slices(schema, SIZE_MAX);
  assert_int_equal(verdict.result, SCHEMA_INVALID);
  assert_non_null(strstr(bytes_text(&verdict.words), "combines its alternatives in too many ways"));
  assert_in_range(verdict.units, UNITS_MAX, UNITS_MAX + NODE_TURN_UNITS);

  bytes_close(&verdict.words);
  bytes_close(&text);
  schema_release(schema);
}
