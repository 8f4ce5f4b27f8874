/* Goal: eqField and its kin order any two values as filter/two_fields.h says. Method: a table ranks the
 * values. Each pair goes through every operator: from a URL and from JSON, in the smallest slices, and in
 * columns with and without copies. The texts have ' for ". */
#include <stdio.h>
#include <stdlib.h>

#include "filter/columns.h"
#include "unit.h"

#define COUNT(array) (sizeof(array) / sizeof *(array))

static const uint8_t seed[JSON_SEED_BYTES] = {1};

static struct slice quoted(char *text) {
  for (char *at = text; (at = strchr(at, '\'')) != NULL;) *at = '"';
  return slice_of(text);
}

/* Takes a filter in JSON, or NAME=VALUE. Returns the refusal, which lasts until the next call, or NULL. */
static const char *parse(struct query *query, const char *filter) {
  static char refusal[512];
  char text[256];
  struct bytes fault = {0};
  snprintf(text, sizeof text, "%s", filter);
  const struct slice whole = quoted(text);
  const size_t name_bytes = strcspn(text, "=");
  const bool is_valid = text[0] == '{' ? query_add_json(query, whole, &fault)
                                       : query_add_condition(query, (struct slice){text, name_bytes},
                                                             slice_of(text + name_bytes + 1), &fault);
  if (is_valid) query_finish(query, seed);
  snprintf(refusal, sizeof refusal, "%s", bytes_text(&fault));
  bytes_close(&fault);
  return is_valid ? NULL : refusal;
}

/* Tests a document as the only row of columns, whose width may be 0. */
static struct filtered_rows filter_columns(struct evaluator *e, const char *base, struct slice document,
                                           size_t width) {
  struct json_column *columns[2];
  struct json_finder finder;
  size_t budget = SIZE_MAX;
  const size_t n = e->query->paths.n;
  assert_in_range(n, 1, COUNT(columns));
  json_finder_begin(&finder, &e->query->paths, document);
  assert_true(json_finder_step(&finder, &budget));
  for (size_t i = 0; i < n; i++) {
    const struct value_position position =
        (finder.in_arrays >> i & 1) != 0 ? POSITION_IN_ARRAY : position_of_value(base, finder.found[i]);
    columns[i] = calloc(1, column_bytes(1, width));
    columns[i]->capacity = 1;
    columns[i]->width = (uint32_t)width;
    column_fill(columns[i], (const void *)&base, &position, 1);
  }
  const struct json_columns all = {(const struct json_column *const *)columns, (const void *)&base};
  const struct filtered_rows rows = columns_filter(e, all, 1, 0, &budget);
  for (size_t i = 0; i < n; i++) free(columns[i]);
  return rows;
}

static size_t open_rows_n;

static bool holds(const char *filter, const char *text) {
  char base[512] = {0};
  struct query query = {0};
  struct evaluator e;
  enum evaluation evaluation;
  snprintf(base + 8, sizeof base - 8, "%s", text);
  const struct slice document = quoted(base + 8);
  assert_null(parse(&query, filter));
  evaluator_open(&e, &query);
  evaluator_begin(&e, document);
  while ((evaluation = evaluator_step(&e, &(size_t){1})) == EVALUATION_MORE) continue;

  for (size_t width = 0; width <= COLUMN_WIDTH_MAX; width += COLUMN_WIDTH_MAX) {
    const struct filtered_rows rows = filter_columns(&e, base, document, width);
    if ((evaluation == EVALUATION_HOLDS ? rows.failures : rows.matches) != 0)
      fail_msg("the columns differ for %s of %s", filter, text);
    open_rows_n += (rows.matches | rows.failures) == 0;
  }
  evaluator_close(&e);
  query_close(&query);
  return evaluation == EVALUATION_HOLDS;
}

struct ranked_value {
  char kind; /* values of one kind are comparable; those of a kind in upper case only for equality */
  int rank;
  const char *text;
};

static void check_pair(const struct ranked_value *a, const struct ranked_value *b) {
  const bool are_alike = a->kind == b->kind && a->kind != '-', has_order = are_alike && a->kind >= 'a';
  const struct {
    const char *name;
    bool holds;
  } operators[] = {
      {"eqField", are_alike && a->rank == b->rank}, {"neField", !are_alike || a->rank != b->rank},
      {"ltField", has_order && a->rank < b->rank},  {"lteField", has_order && a->rank <= b->rank},
      {"gtField", has_order && a->rank > b->rank},  {"gteField", has_order && a->rank >= b->rank},
  };
  char document[400], url[32], negation[64];
  snprintf(document, sizeof document, "{'%s':%s,'%s':%s}", b->text != NULL ? "b" : "x",
           b->text != NULL ? b->text : "0", a->text != NULL ? "a" : "y", a->text != NULL ? a->text : "0");
  for (size_t i = 0; i < COUNT(operators); i++) {
    snprintf(url, sizeof url, "a:%s=b", operators[i].name);
    snprintf(negation, sizeof negation, "{'$not':{'a':{'%s':'b'}}}", operators[i].name);
    if (holds(url, document) != operators[i].holds || holds(negation, document) == operators[i].holds)
      fail_msg("%s of %s", url, document);
  }
}

static void check_all_pairs(const struct ranked_value *values, size_t n) {
  for (size_t i = 0; i < n; i++)
    for (size_t k = 0; k < n; k++) check_pair(&values[i], &values[k]);
}

TEST(scalars_compare_within_their_type_and_need_no_evaluator) {
  static const struct ranked_value values[] = {
      {'-', 0, NULL},
      {'-', 0, "null"},
      {'B', 0, "false"},
      {'B', 1, "true"},
      {'n', 0, "-1e400"},
      {'n', 1, "-12345678.91"},
      {'n', 2, "-12345678.9"},
      {'n', 3, "-0.5"},
      {'n', 4, "-0"},
      {'n', 4, "0.00"},
      {'n', 4, "0"},
      {'n', 5, "0.0000001"},
      {'n', 6, "9"},
      {'n', 7, "10"},
      {'n', 7, "10.0"},
      {'n', 7, "1e1"},
      {'n', 8, "10.01"},
      {'n', 9, "9007199254740992"},
      {'n', 10, "9007199254740993"},
      {'n', 10, "9007199254740993.000"},
      {'s', 0, "''"},
      {'s', 1, "'10'"},
      {'s', 2, "'2026-01'"},
      {'s', 3, "'2026-01-31'"},
      {'s', 4, "'2026-01-31T10:00'"},
      {'s', 5, "'2026-01-31T10:00:00Z'"},
      {'s', 6, "'2026-02-01'"},
      {'s', 7, "'9'"},
      {'s', 8, "'Oar'"},
      {'s', 9, "'eight ch'"},
      {'s', 10, "'eight cha'"},
      {'s', 11, "'oar'"},
      {'s', 11, "'o\\u0061r'"},
      {'s', 12, "'this text is too long for the copy in a column: a'"},
      {'s', 13, "'this text is too long for the copy in a column: b'"},
      {'s', 14, "'\xc3\xa9'"},
  };
  open_rows_n = 0;
  check_all_pairs(values, COUNT(values));
  assert_int_equal(open_rows_n, 0);
}

TEST(times_with_zones_compare_by_their_instants) {
  static const struct ranked_value values[] = {
      {'t', 0, "'2026-01-31T12:00:00+05:00'"},   {'t', 1, "'2026-01-31T10:00Z'"},
      {'t', 1, "'2026-01-31T10:00:00Z'"},        {'t', 1, "'2026-01-31 10:00:00Z'"},
      {'t', 1, "'2026-01-31T10:00:00.000Z'"},    {'t', 1, "'2026-01-31T11:00:00\\u002b01:00'"},
      {'t', 2, "'2026-01-31T10:00:00.000001Z'"}, {'t', 3, "'2026-01-31T10:00:00.001Z'"},
      {'t', 4, "'2026-01-31 10:00:01Z'"},        {'t', 5, "'2026-01-31T02:30:00-08:00'"},
  };
  check_all_pairs(values, COUNT(values));
}

TEST(arrays_and_objects_are_equal_as_wholes) {
  static const struct ranked_value values[] = {
      {'A', 0, "[]"},
      {'A', 1, "[1]"},
      {'A', 1, "[ 1.0 ]"},
      {'A', 2, "[1,1]"},
      {'n', 0, "1"},
      {'O', 0, "{}"},
      {'O', 1, "{'p':1,'q':[null]}"},
      {'O', 1, "{'q':[null],'p':1e0}"},
      {'O', 2, "{'p':1}"},
  };
  check_all_pairs(values, COUNT(values));
}

TEST(an_id_equals_its_other_spelling) {
  assert_true(holds("id:eqField=parent", "{'id':17,'parent':'17'}"));
  assert_false(holds("parent:neField=id", "{'id':'17','parent':17}"));
  assert_false(holds("id:eqField=parent", "{'id':17,'parent':'170'}"));
  assert_false(holds("id:lteField=parent", "{'id':17,'parent':'17'}"));
  assert_false(holds("n:eqField=parent", "{'n':17,'parent':'17'}"));
  assert_false(holds("{'a':{'any':{'id':{'eqField':'p'}}}}", "{'a':[{'id':17,'p':'17'}]}"));
}

TEST(each_side_is_one_value_of_the_document_or_element) {
  static const char document[] = "{'n':2,'a,b':3,'o':{'p.q':1},'lines':[{'n':1,'m':1},{'n':5,'m':4}]}";
  assert_true(holds("n:ltField='a,b'", document));
  assert_true(holds("n:gtField=/o/p.q", document));
  assert_true(holds("lines.1.n:gtField=lines.0.m", document));
  assert_true(holds("{'n':{'eqField':'n'}}", document));
  assert_true(holds("{'lines':{'any':{'n':{'gtField':'m'}}}}", document));
  assert_false(holds("{'lines':{'any':{'n':{'ltField':'m'}}}}", document));
  assert_false(holds("lines.n:ltField=n", document));
  assert_true(holds("{'ltField':'n'}", "{'ltField':'n'}"));
  assert_true(holds("{'a':{'any':{'ltField':{'eq':'n'}}}}", "{'a':[{'ltField':'n'}]}"));
}

TEST(a_value_that_names_no_single_field_is_refused) {
  static const char *const rows[][2] = {
      {"a:ltField=", "must be the name of a field"},
      {"a:ltField='b", "must be the name of a field"},
      {"a:ltField=b..c", "the field path"},
      {"a:ltField=b*2", "arithmetic"},
      {"a.*:ltField=b", "neither path may have a *"},
      {"a:ltField=b.*.c", "neither path may have a *"},
      {"a:lt_field=b", "Did you mean ltField?"},
      {"{'a':{'ltField':'$b'}}", "without $"},
      {"{'a':{'ltField':5}}", "the name of a field"},
      {"{'a':{'ltField':['b']}}", "the name of a field"},
      {"{'a':{'eqField':null}}", "the name of a field"},
      {"{'a':{'eqField':'b.*'}}", "neither path may have a *"},
      {"{'a':{'any':{'gtField':'b'}}}", "two fields of the element"},
      {"{'a':{'any':{'gtField':['b']}}}", "the name of a field"},
  };
  for (size_t i = 0; i < COUNT(rows); i++) {
    struct query query = {0};
    const char *refusal = parse(&query, rows[i][0]);
    if (refusal == NULL || strstr(refusal, rows[i][1]) == NULL)
      fail_msg("%s: %s", rows[i][0], refusal != NULL ? refusal : "it passes");
    query_close(&query);
  }
}
