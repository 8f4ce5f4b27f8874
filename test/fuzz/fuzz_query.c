/* Conditions, orders and members as any client may write them, on a document that has some of the input in
 * it: what is refused is explained, and slices of any size give the same. A copy of some members is a JSON
 * object, a document's place comes back from its text, and each value of a group is JSON.
 *
 * An input is a byte for the size of the slices, then texts that end with a NUL: the condition's name and
 * value, the order, the members, what is searched for, a string of the document, the searched
 * fields, the fields of groups and of their totals, and `having`. */
#include "fuzz.h"

#include "filter/order.h"
#include "query/groups.h"
#include "query/having.h"

static const uint8_t seed[JSON_SEED_BYTES] = {2, 7, 1};

static struct slice next_text(struct fuzz_input *in) {
  const uint8_t *from = in->at, *end = memchr(from, '\0', (size_t)(in->end - from));
  if (end == NULL) end = in->end;
  in->at = end < in->end ? end + 1 : end;
  return (struct slice){(const char *)from, (size_t)(end - from)};
}

/* What stands in the input is taken as it is, or as a string if it is no JSON. */
static struct bytes make_document(struct slice text) {
  struct bytes document = {0};
  struct json_error error;
  bytes_append_string(&document, "{\"id\":\"x\",\"a\":{\"b\":[1,-2.50e1,\"Ab\\u0063\",null]},\"c\":");
  if (json_check(text, seed, &error)) {
    bytes_append_slice(&document, text);
  } else {
    bytes_append_string(&document, "\"");
    for (size_t i = 0; i < text.n; i++) bytes_printf(&document, "\\u00%02x", (uint8_t)text.at[i]);
    bytes_append_string(&document, "\"");
  }
  bytes_append_string(&document, "}");
  if (!json_check(slice_of_bytes(&document), seed, &error)) { /* too deep */
    document.n = 0;
    bytes_append_string(&document, "{}");
  }
  return document;
}

static enum evaluation evaluator_in_slices(const struct query *query, struct slice document,
                                           size_t slice_units, struct place *place) {
  struct evaluator evaluator = {.query = query};
  enum evaluation evaluation = EVALUATION_MORE;
  evaluator_begin(&evaluator, document);
  while (evaluation == EVALUATION_MORE) {
    size_t budget = slice_units;
    evaluation = evaluator_step(&evaluator, &budget);
    FUZZ_CHECK(evaluation != EVALUATION_MORE || budget == 0);
  }
  evaluator_place(&evaluator, place);
  evaluator_close(&evaluator);
  return evaluation;
}

static void check_place(const struct query *query, const struct place *place) {
  struct bytes text = {0}, id = {0};
  struct place read = {0};
  order_write(query, place, &text);
  FUZZ_CHECK(order_read(query, slice_of_bytes(&text), &read, &id));
  FUZZ_CHECK(order_compare(query, place, &read) == 0);
  bytes_close(&text);
  bytes_close(&id);
}

static void check_copy(const struct query *query, struct slice document, size_t slice_units) {
  struct bytes copies[2] = {{0}};
  struct json_error error;
  for (int i = 0; i < 2; i++) {
    struct json_finder finder;
    size_t budget = i == 0 ? SIZE_MAX : slice_units;
    json_finder_begin(&finder, &query->fields, document);
    while (!json_finder_copy(&finder, &copies[i], &budget)) budget = slice_units;
  }
  FUZZ_CHECK(json_check(slice_of_bytes(&copies[0]), seed, &error));
  FUZZ_CHECK(slice_equal(slice_of_bytes(&copies[0]), slice_of_bytes(&copies[1])));
  bytes_close(&copies[0]);
  bytes_close(&copies[1]);
}

static void write_groups(const struct grouping *grouping, struct slice document, size_t slice_units,
                         struct bytes *out) {
  struct groups groups;
  struct json_error error;
  size_t budget = slice_units;
  groups_open(&groups, grouping, seed);
  groups_begin_document(&groups, slice_of("x"), document);
  while (!groups_add_document(&groups, &budget)) budget = slice_units;
  bytes_append_slice(out, slice_of_bytes(&groups.error));
  while (groups.error.n == 0 && !groups_sort(&groups, &budget)) budget = slice_units;
  for (const struct group *group; (group = group_order_take(&groups.order, &budget)) != NULL;) {
    for (size_t i = 0; i < grouping->columns_n; i++) {
      char storage[U64_DIGITS_MAX];
      const struct slice value = group_value(groups.grouping, group, i, storage);
      FUZZ_CHECK(value.at == NULL || json_check(value, seed, &error));
      FUZZ_CHECK(i != grouping->fields_n || slice_is(value, "1"));
      bytes_append_slice(out, value);
    }
  }
  groups_close(&groups);
}

/* An empty text stands for fields that the document has. Totals that begin with = are edges of buckets
 * instead. `having` is left out unless it is JSON. */
static void check_groups(struct slice fields, struct slice totals, struct slice having, struct slice document,
                         size_t slice_units) {
  struct slice lists[COLUMN_KINDS] = {fields.n > 0 ? fields : slice_of("c:3,a.b.*")};
  struct grouping grouping = {0};
  struct bytes message = {0}, at_once = {0}, sliced = {0};
  for (size_t kind = COLUMN_SUM; kind < COLUMN_KINDS; kind++)
    lists[kind] = totals.n > 0 ? totals : slice_of("c,a.b");
  struct json_error error;
  const bool has_having = json_check(having, seed, &error);
  const bool has_edges = totals.n > 0 && totals.at[0] == '=';
  if (has_edges) memset(lists + COLUMN_SUM, 0, (COLUMN_KINDS - COLUMN_SUM) * sizeof *lists);
  if (grouping_read(&grouping, lists, slice_of("-count"), &message) &&
      (!has_edges ||
       grouping_read_edges(&grouping, (struct slice){totals.at + 1, totals.n - 1}, seed, &message)) &&
      (!has_having || having_read(&grouping, having, seed, &message))) {
    write_groups(&grouping, document, SIZE_MAX, &at_once);
    write_groups(&grouping, document, slice_units, &sliced);
  }
  FUZZ_CHECK((message.n == 0) == (at_once.n > 0) || (has_having && at_once.n == 0));
  FUZZ_CHECK(slice_equal(slice_of_bytes(&at_once), slice_of_bytes(&sliced)));
  grouping_close(&grouping);
  bytes_close(&message);
  bytes_close(&at_once);
  bytes_close(&sliced);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  static const char *const endings[] = {":gte",      ":contains",        ":containsAny:or",
                                        ".*:notIn",  ".*.b:notContains", ":prefix",
                                        ":gteField", ":neField:or"};
  struct fuzz_input in = {data, data + n};
  struct query query = {0};
  struct bytes fault = {0}, name = {0};
  const uint8_t choice = fuzz_byte(&in);
  const size_t slice_units = 1u + choice % 64;
  query.puts_nulls_last = choice >= 128;
  bytes_append_slice(&name, next_text(&in));
  if (memchr(name.data != NULL ? (char *)name.data : "", ':', name.n) == NULL)
    bytes_append_string(&name, endings[choice % (sizeof endings / sizeof *endings)]);
  const struct slice value = next_text(&in), order = next_text(&in), fields = next_text(&in);
  const bool is_right = query_add_condition(&query, slice_of_bytes(&name), value, &fault) &&
                        query_set_order(&query, order, &fault) && query_set_fields(&query, fields, &fault);
  FUZZ_CHECK(is_right == (fault.n == 0));
  (void)query_set_search(&query, next_text(&in), &fault);
  struct bytes document = make_document(next_text(&in));
  const struct slice searched = next_text(&in), group_fields = next_text(&in), totals = next_text(&in);
  if (searched.n > 0) (void)query_set_searched(&query, searched, &fault);
  check_groups(group_fields, totals, next_text(&in), slice_of_bytes(&document), slice_units);
  if (is_right) {
    struct place at_once = {.id = slice_of("x")}, sliced = at_once;
    FUZZ_CHECK(evaluator_in_slices(&query, slice_of_bytes(&document), SIZE_MAX, &at_once) ==
               evaluator_in_slices(&query, slice_of_bytes(&document), slice_units, &sliced));
    FUZZ_CHECK(order_compare(&query, &at_once, &sliced) == 0);
    check_place(&query, &at_once);
    check_copy(&query, slice_of_bytes(&document), slice_units);
  }
  query_close(&query);
  bytes_close(&document);
  bytes_close(&fault);
  bytes_close(&name);
  return 0;
}
