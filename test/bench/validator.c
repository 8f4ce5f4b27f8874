/* Measures the schema validator alone: the time for a small document, and the longest slice and the memory
 * for the most expensive schemas and documents.
 *
 *     coracle-bench-validator [ROUNDS [DOCUMENT_BYTES]] */
#include "schema/completion.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

enum { SLICE_UNITS = 16 * 1024 };

static const uint8_t seed[JSON_SEED_BYTES];

static double processor_us(void) {
  struct timespec now;
  clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
  return (double)now.tv_sec * 1e6 + (double)now.tv_nsec / 1e3;
}

/* Releases the schema. */
static void measure_small(const char *name, struct schema *schema, const char *text, long rounds) {
  const struct completion completion = {.timestamps = TIMESTAMPS_SET, .bytes_max = SIZE_MAX};
  const struct slice document = slice_of(text);
  struct schema_validator *validator = schema_validator_new(seed);
  size_t budget = SIZE_MAX;
  if (schema_compile(schema, &budget) != SCHEMA_VALID) abort();
  double best_us = 1e18;
  for (int attempt = 0; attempt < 10; attempt++) {
    const double begin = processor_us();
    for (long i = 0; i < rounds; i++) {
      budget = SIZE_MAX;
      schema_validator_begin_completing(validator, schema, document, &completion);
      if (schema_validator_step(validator, &budget) != SCHEMA_VALID) abort();
    }
    const double us = processor_us() - begin;
    if (us < best_us) best_us = us;
  }
  printf("%-32s %5.0f ns, %zu units, for %zu bytes\n", name, best_us * 1e3 / (double)rounds,
         SIZE_MAX - budget, document.n);
  schema_validator_free(validator);
  schema_release(schema);
}

/* The three strings add rules to the fields order, email and day. */
static void measure_order(const char *name, const char *uuid, const char *email, const char *day,
                          long rounds) {
  static const char order[] =
      "{\"id\":\"01JFZ8Q6X3V9K2M4N7P5R8T0WY\",\"order\":\"3f2b8c1e-9d4a-4e6f-8a7b-1c2d3e4f5a6b\","
      "\"email\":\"ada@example.com\",\"day\":\"2025-03-14\",\"name\":\"Ada Lovelace\",\"status\":\"paid\","
      "\"quantity\":3,\"price\":19.99,\"gift\":false,\"note\":null,\"tags\":[\"new\",\"web\"]}";
  struct bytes text = {0};
  bytes_printf(
      &text,
      "{\"type\":\"object\",\"additionalProperties\":false,\"properties\":{"
      "\"order\":{\"type\":\"string\"%s},\"email\":{\"type\":\"string\"%s},\"day\":{\"type\":\"string\"%s},"
      "\"name\":{\"type\":\"string\",\"minLength\":1,\"maxLength\":100},"
      "\"status\":{\"type\":\"string\",\"enum\":[\"new\",\"paid\",\"sent\"]},"
      "\"quantity\":{\"type\":\"integer\",\"minimum\":1,\"maximum\":9007199254740991},"
      "\"price\":{\"type\":\"number\",\"minimum\":0},\"gift\":{\"type\":\"boolean\"},"
      "\"note\":{\"anyOf\":[{\"type\":\"string\"},{\"type\":\"null\"}]},"
      "\"tags\":{\"type\":\"array\",\"items\":{\"type\":\"string\"}}},\"required\":[\"order\",\"email\","
      "\"day\",\"name\",\"status\",\"quantity\",\"price\",\"gift\",\"note\",\"tags\"]}",
      uuid, email, day);
  measure_small(name, schema_new(slice_of_bytes(&text)), order, rounds);
  bytes_close(&text);
}

#define TASK_FIELDS                                                                                          \
  "\"title\":{\"type\":\"string\"},\"due\":{\"type\":\"string\",\"format\":\"date-time\"},"                  \
  "\"status\":{\"enum\":[\"open\",\"done\"],\"default\":\"open\"},\"points\":{\"type\":\"integer\","         \
  "\"default\":1},"                                                                                          \
  "\"tags\":{\"type\":\"array\",\"items\":{\"type\":\"string\"},\"default\":[]}"
#define TIMESTAMP(kind)                                                                                      \
  ",\"" kind "\":{\"type\":\"string\",\"format\":\"date-time\",\"x-timestamp\":\"" kind "\"}"
#define TASK "\"id\":\"01JFZ8Q6X3V9K2M4N7P5R8T0WY\",\"title\":\"Mend the oar\",\"due\":\"" TIME_EXAMPLE "\""

static void measure_tasks(long rounds) {
  const struct slice fields = slice_of("{\"properties\":{" TASK_FIELDS "}}");
  const struct slice stamped =
      slice_of("{\"properties\":{" TASK_FIELDS TIMESTAMP("created") TIMESTAMP("updated") "}}");
  const char *complete = "{" TASK ",\"status\":\"open\",\"points\":1,\"tags\":[]}";
  measure_small("five fields, strict", schema_new_strict(fields), complete, rounds);
  measure_small("five fields, table", schema_new_table(fields), complete, rounds);
  measure_small("three defaults, two timestamps", schema_new_table(stamped), "{" TASK "}", rounds);
}

/* A text of `head`, as many copies of `part` as fit, and `tail`. Each '@' becomes the number of its copy. */
struct recipe {
  const char *head, *part, *tail;
};

static struct bytes cook(struct recipe recipe, size_t bytes) {
  enum { SPARE_BYTES = 100 };
  struct bytes text = {0};
  bytes_append_string(&text, recipe.head);
  for (uint64_t i = 0; recipe.part != NULL && text.n + SPARE_BYTES < bytes; i++)
    for (const char *c = recipe.part; *c != '\0'; c++) {
      if (*c == '@')
        bytes_append_u64(&text, i);
      else
        bytes_append(&text, c, 1);
    }
  if (recipe.tail != NULL) bytes_append_string(&text, recipe.tail);
  return text;
}

static const struct heavy_case {
  const char *name;
  struct recipe schema, document;
} heavy_cases[] = {
    {"[a-z]+[0-9]", {.head = "{\"pattern\":\"[a-z]+[0-9]\"}"}, {"\"", "a", "\""}},
    {"^(a+)+$", {.head = "{\"pattern\":\"^(a+)+$\"}"}, {"\"", "a", "!\""}},
    {"(?=.*x)a", {.head = "{\"pattern\":\"(?=.*x)a\"}"}, {"\"", "a", "\""}},
    {"1.{40}x, beyond the cache", {.head = "{\"pattern\":\"1.{40}x\"}"}, {"\"", "@", "\""}},
    {"\\p{L}{4000}x", {.head = "{\"pattern\":\"\\\\p{L}{4000}x\"}"}, {"\"", "\xc3\xa9", "\""}},
    {"escapes", {.head = "{\"maxLength\":1}"}, {"\"", "\\n", "\""}},
    {"many items", {.head = "{\"items\":{\"type\":\"integer\",\"minimum\":0}}"}, {"[", "0,", "-1]"}},
    {"uniqueItems", {.head = "{\"uniqueItems\":true}"}, {"[", "@,", "0]"}},
    {"many alternatives", {"{\"items\":{\"anyOf\":[", "{\"const\":-1@},", "{}]}}"}, {"[", "0,", "0]"}},
    {"many subschemas", {"{\"allOf\":[", "{},", "{}]}"}, {.head = "0"}},
    {"many names", {"{\"required\":[", "\"@\",", "\"x\"]}"}, {"{", "\"field @\":0,", "\"y\":0}"}},
    {"many patterns",
     {"{\"patternProperties\":{", "\"^@\\\\p{L}\":{},", "\"x\":{}}}"},
     {"{", "\"field @\":0,", "\"y\":0}"}},
};

static void measure_heavy(const struct heavy_case *heavy, size_t document_bytes) {
  struct bytes text = cook(heavy->schema, SCHEMA_BYTES_MAX), document = cook(heavy->document, document_bytes);
  struct schema *schema = schema_new(slice_of_bytes(&text));
  struct schema_validator *validator = schema_validator_new(seed);
  double total_us = 0, longest_us = 0;
  size_t memory = 0;
  bool is_compiled = false;
  enum schema_result result = SCHEMA_MORE;
  while (result == SCHEMA_MORE) {
    size_t budget = SLICE_UNITS;
    const double begin = processor_us();
    result = is_compiled ? schema_validator_step(validator, &budget) : schema_compile(schema, &budget);
    const double us = processor_us() - begin;
    const size_t bytes = schema_memory(schema) + schema_validator_memory(validator);
    total_us += us;
    if (us > longest_us) longest_us = us;
    if (bytes > memory) memory = bytes;
    if (is_compiled || result == SCHEMA_MORE) continue;
    if (result != SCHEMA_VALID) abort();
    schema_validator_begin(validator, schema, slice_of_bytes(&document));
    is_compiled = true;
    result = SCHEMA_MORE;
  }
  printf("%-32s %7.1f ms, longest slice %4.2f ms, %5zu KiB: %s\n", heavy->name, total_us / 1e3,
         longest_us / 1e3, memory / 1024,
         result == SCHEMA_VALID ? "valid" : schema_violation(validator).rule);
  schema_validator_free(validator);
  schema_release(schema);
  bytes_close(&text);
  bytes_close(&document);
}

int main(int argc, char **argv) {
  const long rounds = argc > 1 ? strtol(argv[1], NULL, 10) : 20000;
  const size_t document_bytes = argc > 2 ? strtoul(argv[2], NULL, 10) : 1024 * 1024;
  measure_order("ten fields", "", "", "", rounds);
  measure_order("ten fields, three with patterns",
                ",\"pattern\":\"^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$\"",
                ",\"pattern\":\"^(?!\\\\.)(?!.*\\\\.\\\\.)[\\\\w.+-]+@([a-z0-9-]+\\\\.)+[a-z]{2,}$\"",
                ",\"pattern\":\"^\\\\d{4}-(0[1-9]|1[0-2])-(0[1-9]|[12]\\\\d|3[01])$\"", rounds);
  measure_tasks(rounds);
  for (size_t i = 0; document_bytes > 0 && i < sizeof heavy_cases / sizeof heavy_cases[0]; i++)
    measure_heavy(&heavy_cases[i], document_bytes);
  return 0;
}
