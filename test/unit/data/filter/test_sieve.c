/* Goal: the look at a document's bytes never rejects a match, wherever in the document it stands, and saves
 * work on documents that fail. */
#include "filter/query.h"
#include "unit.h"

/* Returns the units that the evaluator took. */
static size_t expect(const struct query *query, struct slice document, bool holds) {
  struct evaluator evaluator = {.query = query};
  size_t budget = SIZE_MAX;
  evaluator_begin(&evaluator, document);
  if ((evaluator_step(&evaluator, &budget) == EVALUATION_HOLDS) != holds)
    fail_msg("wrong evaluation of %.*s", (int)document.n, document.at);
  evaluator_close(&evaluator);
  return SIZE_MAX - budget;
}

static void set_query(struct query *query, const char *name, const char *value) {
  struct bytes fault = {0};
  assert_true(strcmp(name, "q") == 0 ? query_set_search(query, slice_of(value), &fault)
                                     : query_add_condition(query, slice_of(name), slice_of(value), &fault));
}

TEST(other_spellings_still_match) {
  static const struct {
    const char *name, *value, *fields;
    bool holds;
  } rows[] = {
      {"q", "lamp", "\"a\":\"LaMp\"", true},
      {"q", "lamp", "\"a\":\"l\\u0061mp\"", true},
      {"q", "lamp", "\"a\":\"l\xc3\xa4mp\"", true},
      {"q", "lamp", "\"lamp\":1", false},
      {"q", "aab", "\"a\":\"axbaxbaxbaxbaxbaxbaxbaxbaxbaxbaxbaxbaxbaxbaxbaxbaxbaxbaab\"", true},
      {"a:contains", "10", "\"a\":[1e1]", true},
      {"a:contains", " true", "\"a\":[true]", true},
      {"a:startsWith", "LA", "\"a\":\"lamp\"", true},
      {"a:eq", "10", "\"a\" : 1e1", true},
      {"a:eq", "10", "\"\\u0061\":10", true},
      {"a:eq", "10", "\"A\":1,\"b\":{\"a\":2},\"c\":\"a\",\"a\":10", true},
      {"a:eq", "10", "\"A\":10,\"b\":{\"a\":10}", false},
      {"a:ne", "10", "\"b\":1", true},
      {"a:exists", "false", "\"b\":{\"a\":1}", true},
      {"a.b:lt", "5", "\"b\":7,\"a\":{\"b\":4}", true},
      {"a.0:eq", "5", "\"a\":[5]", true},
      {"/::eq", "5", "\"a\":\":\"", false},
  };
  for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
    struct query query = {0};
    set_query(&query, rows[i].name, rows[i].value);
    for (int before = 0; before < 140; before++) {
      for (int behind = 0; behind < 110; behind += behind < 20 ? 1 : 40) {
        struct bytes document = {0};
        bytes_printf(&document, "{%*s%s%*s}", before, "", rows[i].fields, behind, "");
        expect(&query, slice_of_bytes(&document), rows[i].holds);
        bytes_close(&document);
      }
    }
    query_close(&query);
  }
}

TEST(a_plain_document_fails_without_a_walk) {
  static const char *const filters[][2] = {{"q", "lamp"}, {"last:lt", "0"}, {"last:contains", "lamp"}};
  struct bytes plain = {0}, escaped = {0};
  bytes_printf(&plain, "{\"text\":\"%300s\",\"last\":1}", "n");
  bytes_printf(&escaped, "{\"text\":\"%300s\",\"last\":1}", "\\n");
  for (size_t i = 0; i < sizeof filters / sizeof filters[0]; i++) {
    struct query query = {0};
    set_query(&query, filters[i][0], filters[i][1]);
    assert_true(2 * expect(&query, slice_of_bytes(&plain), false) <
                expect(&query, slice_of_bytes(&escaped), false));
    query_close(&query);
  }
  bytes_close(&plain);
  bytes_close(&escaped);
}

TEST(a_long_document_is_sifted_only_after_a_long_walk) {
  static const char *const filters[] = {"first:lt", "last:lt"};
  struct bytes document = {0};
  size_t units[2][2];
  bytes_printf(&document, "{\"first\":1,\"text\":\"%2000s\",\"last\":1}", "");
  for (size_t i = 0; i < 2; i++) {
    struct query query = {0};
    set_query(&query, filters[i], "0");
    struct evaluator evaluator = {.query = &query};
    for (size_t round = 0; round < 2; round++) {
      size_t budget = SIZE_MAX;
      evaluator_begin(&evaluator, slice_of_bytes(&document));
      assert_int_equal(evaluator_step(&evaluator, &budget), EVALUATION_FAILS);
      units[i][round] = SIZE_MAX - budget;
    }
    evaluator_close(&evaluator);
    query_close(&query);
  }
  assert_int_equal(units[0][1], units[0][0]);
  assert_true(2 * units[1][1] < units[1][0]);
  bytes_close(&document);
}
