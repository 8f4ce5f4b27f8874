/* Filters in JSON, on a document from the same input. A filter that is refused is explained. Any other gives
 * the same result in slices of any size, and the opposite result under $not.
 *
 * An input is a byte for the size of the slices, then the document and the filter. Each is either built from
 * the input's bytes, or is the JSON text up to the next NUL. */
#include "fuzz.h"

#include "filter/ambiguity.h"
#include "filter/overreach.h"

#define PICK(from) (from)[fuzz_byte(in) % (sizeof(from) / sizeof *(from))]

static const uint8_t seed[JSON_SEED_BYTES] = {6, 1};
static const char *const scalars[] = {"1",    "1.0",  "-2e99999", "\"1\"",           "\"Ab\"",
                                      "\"\"", "null", "true",     "\"a\\u0042\\n\"", "false"};

/* The names of one object follow each other in their table, so they differ. */
static void build_value(struct fuzz_input *in, size_t depth, struct bytes *out) {
  static const char *const names[] = {"a", "b", "gt", "*"};
  const uint8_t choice = fuzz_byte(in);
  const bool is_object = choice % 4 == 1 || depth == 0;
  if (depth > 4 || (!is_object && choice % 4 != 2)) {
    bytes_append_string(out, PICK(scalars));
    return;
  }
  bytes_append_string(out, is_object ? "{" : "[");
  for (size_t i = 0; i < choice / 4U % 4; i++) {
    if (i > 0) bytes_append_string(out, ",");
    if (is_object) bytes_printf(out, "\"%s\":", names[(choice / 64U + i) % 4]);
    build_value(in, depth + 1, out);
  }
  bytes_append_string(out, is_object ? "}" : "]");
}

static void build_filter(struct fuzz_input *in, size_t depth, struct bytes *out) {
  static const char *const names[] = {"a", "$or", "b.*", "$not", "gt", "$and", "a.b", "/b/0", "a.*.a"};
  static const char *const operators[] = {"eq",         "ne",       "lt",       "in",          "notIn",
                                          "any",        "any",      "contains", "containsAny", "isNull",
                                          "inCaseless", "endsWith", "eqField",  "neField",     "lteField"};
  static const char *const others[] = {"a", "b", "gt", "a.b", "/b/0", "b.*"};
  const uint8_t choice = fuzz_byte(in);
  bytes_append_string(out, "{");
  for (size_t i = 0; depth <= FILTER_DEPTH_MAX && i < choice % 3U; i++) {
    const char *name = names[(choice / 3U + i) % (sizeof names / sizeof *names)], *op = PICK(operators);
    bytes_printf(out, "%s\"%s\":", i > 0 ? "," : "", name);
    if (strcmp(name, "$not") == 0) {
      build_filter(in, depth + 1, out);
    } else if (name[0] == '$') {
      bytes_append_string(out, "[");
      for (size_t n = fuzz_byte(in) % 3; n > 0; n--) {
        build_filter(in, depth + 1, out);
        if (n > 1) bytes_append_string(out, ",");
      }
      bytes_append_string(out, "]");
    } else if (strcmp(name, "gt") == 0) {
      bytes_append_string(out, PICK(scalars));
    } else if (strstr(op, "Field") != NULL) {
      bytes_printf(out, "{\"%s\":\"%s\"}", op, PICK(others));
    } else {
      bytes_printf(out, "{\"%s\":", op);
      (strcmp(op, "any") == 0 ? build_filter : build_value)(in, depth + 1, out);
      bytes_append_string(out, "}");
    }
  }
  bytes_append_string(out, "}");
}

/* Returns false if the text is no JSON. */
static bool take_json(struct fuzz_input *in, void (*build)(struct fuzz_input *, size_t, struct bytes *),
                      struct bytes *out) {
  struct json_error error;
  if (fuzz_byte(in) == '=') {
    for (uint8_t byte; (byte = fuzz_byte(in)) != 0;) bytes_append(out, &byte, 1);
  } else {
    build(in, 0, out);
  }
  return json_check(slice_of_bytes(out), seed, &error);
}

/* Returns EVALUATION_MORE if the filter is refused. */
static enum evaluation evaluate(struct slice filter, struct slice document, bool is_marked,
                                size_t slice_units) {
  struct query query = {0};
  struct evaluator evaluator = {.query = &query, .checks_ambiguities = true};
  struct bytes fault = {0};
  enum evaluation evaluation = EVALUATION_MORE;
  const bool is_right = query_add_json(&query, filter, &fault);
  FUZZ_CHECK(is_right == (fault.n == 0));
  if (is_right) {
    query_finish(&query, seed);
    FUZZ_CHECK(query.alternatives_n <= QUERY_ALTERNATIVES_MAX);
    const bool overreaches = query_overreaches(&query, &fault);
    FUZZ_CHECK(overreaches == (fault.n > 0));
    if (is_marked) query_mark_ambiguities(&query, (struct slice){0});
    evaluator_begin(&evaluator, document);
  }
  while (is_right && evaluation == EVALUATION_MORE) {
    size_t budget = slice_units;
    evaluation = evaluator_step(&evaluator, &budget);
    FUZZ_CHECK(evaluation != EVALUATION_MORE || budget == 0);
  }
  evaluator_close(&evaluator);
  query_close(&query);
  bytes_close(&fault);
  return evaluation;
}

static void check_filter(struct slice filter, struct slice document, size_t slice_units) {
  struct json_error error;
  struct bytes opposite = {0};
  const enum evaluation evaluation = evaluate(filter, document, false, SIZE_MAX);
  FUZZ_CHECK(evaluate(filter, document, false, slice_units) == evaluation);
  /* The marks of a change can only add matches. */
  const enum evaluation marked = evaluate(filter, document, true, slice_units);
  FUZZ_CHECK(marked == evaluation || marked == EVALUATION_HOLDS);
  /* Directly under $not, {"gt":1} would be a condition on a field of that name. */
  bytes_append_string(&opposite, "{\"$not\":{\"$and\":[");
  bytes_append_slice(&opposite, filter);
  bytes_append_string(&opposite, "]}}");
  if (evaluation != EVALUATION_MORE && json_check(slice_of_bytes(&opposite), seed, &error))
    FUZZ_CHECK(evaluate(slice_of_bytes(&opposite), document, false, slice_units) != evaluation);
  bytes_close(&opposite);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  struct fuzz_input in = {data, data + n};
  struct bytes document = {0}, filter = {0};
  const size_t slice_units = 1U + fuzz_byte(&in) % 32;
  if (take_json(&in, build_value, &document) && take_json(&in, build_filter, &filter)) {
    const struct slice object = json_trim(slice_of_bytes(&document));
    if (json_type(object) == JSON_OBJECT) check_filter(slice_of_bytes(&filter), object, slice_units);
  }
  bytes_close(&document);
  bytes_close(&filter);
  return 0;
}
