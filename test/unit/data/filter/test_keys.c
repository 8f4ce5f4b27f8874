/* Goal: who searches an index by keys misses nothing. Keys are in the order of the values; equal ones that
 * say so stand for equal values; and the ranges of a condition have every value that meets it. Method: values
 * and conditions made of pieces in which keys could go wrong, each against each. */
#include <stdio.h>

#include "base/random.h"
#include "filter/order.h"
#include "filter/query.h"
#include "unit.h"

enum { TEXT_BYTES_MAX = 512, VALUES_N = 600 };

static const char *const numbers[] = {
    "0",        "-0.0",     "1",       "1.0",      "10e-1",   "12",      "1.2",
    "120",      "1.05",     "1.5",     "-1",       "-1.05",   "-1.5",    "-12",
    "0.001",    "1e-3",     "1e400",   "-1e400",   "1e99999", "2e99999", "-1e99999",
    "-2e99999", "1e-99999", "1e32766", "1e-32766", "1e32765", "1e32767", "1e99999999999999999999",
    "5"};
static const char *const pieces[] = {"a", "A",       "b",    "5",        " ",      ".",
                                     "~", "\\u0041", "\\\"", "\xc3\xa9", "\\u0001"};
static const char *const words[] = {"null", "true", "false", "[]", "{}", "[1]", "{\"a\":1}"};
#define PICK(from) from[random_below(r, sizeof(from) / sizeof *(from))]

/* Some have a beginning that is longer than a key, or nearly. */
static void write_string(struct random *r, char *out) {
  const size_t same = random_below(r, 4) == 0 ? 124 + random_below(r, 5) : 0;
  char *at = out;
  *at++ = '"';
  for (size_t i = 0; i < same; i++) *at++ = 'a';
  for (uint64_t n = random_below(r, 5); n > 0; n--) at = stpcpy(at, PICK(pieces));
  strcpy(at, "\"");
}

/* Long ones differ at the end only. */
static void write_number(struct random *r, char *out) {
  if (random_below(r, 4) > 0) {
    strcpy(out, PICK(numbers));
    return;
  }
  const int digits = 240 + (int)random_below(r, 12);
  sprintf(out, "%s%0*d%d", random_below(r, 2) == 0 ? "-1." : "1.", digits, 0, (int)random_below(r, 3));
}

static void write_value(struct random *r, char *out) {
  const uint64_t kind = random_below(r, 5);
  if (kind == 0)
    strcpy(out, PICK(words));
  else if (kind < 3)
    write_number(r, out);
  else
    write_string(r, out);
}

static int sign(int difference) {
  return (difference > 0) - (difference < 0);
}

TEST(keys_are_in_the_order_of_values) {
  static char values[VALUES_N][TEXT_BYTES_MAX];
  static struct value_key keys[VALUES_N];
  const struct query query = {.keys_n = 1};
  struct random random = {1};
  size_t equal = 0, unclear = 0;
  for (size_t i = 1; i < VALUES_N; i++) write_value(&random, values[i]);
  for (size_t i = 0; i < VALUES_N; i++)
    value_key_of(&keys[i], i == 0 ? (struct slice){0} : slice_of(values[i])); /* the first is missing */
  for (size_t i = 0; i < VALUES_N; i++)
    for (size_t j = 0; j < VALUES_N; j++) {
      const struct place a = {.values = {i == 0 ? (struct slice){0} : slice_of(values[i])}};
      const struct place b = {.values = {j == 0 ? (struct slice){0} : slice_of(values[j])}};
      const int order = sign(order_compare(&query, &a, &b));
      const int of_keys = sign(slice_compare(value_key_slice(&keys[i]), value_key_slice(&keys[j])));
      const bool is_exact = value_key_is_exact(value_key_slice(&keys[i]));
      if (of_keys != order && (of_keys != 0 || is_exact))
        fail_msg("%s and %s: %d, and the keys %d", values[i], values[j], order, of_keys);
      if (of_keys == 0 && i != j) *(order == 0 ? &equal : &unclear) += 1;
    }
  assert_true(equal > 0 && unclear > 0);
}

static bool meets(const struct query *query, const char *value) {
  char document[TEXT_BYTES_MAX + 8];
  struct evaluator evaluator = {.query = query};
  enum evaluation evaluation = EVALUATION_MORE;
  sprintf(document, "{\"m\":%s}", value);
  evaluator_begin(&evaluator, slice_of(value[0] != '\0' ? document : "{}"));
  while (evaluation == EVALUATION_MORE) {
    size_t budget = 1000;
    evaluation = evaluator_step(&evaluator, &budget);
  }
  evaluator_close(&evaluator);
  return evaluation == EVALUATION_HOLDS;
}

static bool is_in_a_range(const struct condition *condition, const char *value) {
  struct value_key key;
  value_key_of(&key, value[0] != '\0' ? slice_of(value) : (struct slice){0});
  for (size_t i = 0; i < ranges_of_condition(condition); i++) {
    struct key_range range;
    if (range_of_condition(condition, i, &range) &&
        slice_compare(value_key_slice(&range.from), value_key_slice(&key)) <= 0 &&
        slice_compare(value_key_slice(&key), value_key_slice(&range.to)) <= 0)
      return true;
  }
  return false;
}

TEST(ranges_have_all_that_meet_a_condition) {
  static const char *const names[] = {"m:eq",  "m:lt", "m:lte",        "m:gt",
                                      "m:gte", "m:in", "m:startsWith", "m:exists"};
  struct random random = {2}, *r = &random;
  size_t met = 0, spared = 0;
  for (int i = 0; i < 3000; i++) {
    char text[TEXT_BYTES_MAX], value[TEXT_BYTES_MAX];
    struct query query = {0};
    struct bytes fault = {0};
    const char *name = PICK(names);
    write_value(r, text);
    struct slice operand = slice_of(text);
    if (text[0] == '"' && strchr(text, '\\') == NULL && random_below(r, 2) == 0)
      operand = (struct slice){text + 1, operand.n - 2}; /* without its quotes */
    if (strcmp(name, "m:exists") == 0) operand = slice_of(i % 2 == 0 ? "true" : "false");
    if (slice_is(operand, "null")) operand = slice_of("\"null\""); /* no filter compares with null */
    assert_true(query_add_condition(&query, slice_of(name), operand, &fault));
    for (int j = 0; j < 50; j++) {
      value[0] = '\0';
      if (j > 0) write_value(r, value);
      const struct condition *c = query_conditions(&query);
      const bool is_in = is_in_a_range(c, value) != c->is_negated;
      if (!is_in) spared++;
      if (!meets(&query, value)) continue;
      met++;
      if (!is_in) fail_msg("%s=%.*s: %s is in no range", name, (int)operand.n, operand.at, value);
    }
    query_close(&query);
    bytes_close(&fault);
  }
  assert_true(met > 10000 && spared > 50000);
}
