/* Goal: each operator says of values of each type what the table in docs/reference/queries.md says; of any
 * document the same as a plain model on a tree of it; and the same in slices of any size. */
#include <stdio.h>
#include <stdlib.h>

#include "base/random.h"
#include "condition_model.h"
#include "filter/query.h"
#include "unit.h"

static bool evaluate(const struct query *query, const char *document, size_t slice) {
  struct evaluator evaluator = {.query = query};
  enum evaluation evaluation;
  evaluator_begin(&evaluator, slice_of(document));
  do {
    size_t budget = slice;
    evaluation = evaluator_step(&evaluator, &budget);
  } while (evaluation == EVALUATION_MORE);
  evaluator_close(&evaluator);
  return evaluation == EVALUATION_HOLDS;
}

static void add(struct query *query, const char *name, const char *value) {
  struct bytes fault = {0};
  if (!query_add_condition(query, slice_of(name), slice_of(value), &fault))
    fail_msg("%s=%s: %.*s", name, value, (int)fault.n, (char *)fault.data);
}

static bool meets(const char *document, const char *name, const char *value) {
  struct query query = {0};
  static const uint8_t seed[JSON_SEED_BYTES];
  add(&query, name, value);
  query_finish(&query, seed);
  const bool holds = evaluate(&query, document, SIZE_MAX);
  assert_int_equal(evaluate(&query, document, 1), holds);
  query_close(&query);
  return holds;
}

/* ---- The table ---- */

/* Of {"a": VALUE}, for a:OPERATOR=OPERAND. */
TEST(types_and_operators) {
  static const struct {
    const char *operator, * operand, *met, *not_met; /* values, with spaces between them */
  } rows[] = {
      {"eq", "5", "5 5.0 50e-1 \"5\"", "6 \"5.0\" true null [5] {}"},
      {"eq", "\"5\"", "\"5\"", "5"},
      {"eq", "true", "true \"true\"", "false 1"},
      {"eq", "\"null\"", "\"null\"", "null 0 false"},
      {"eq", "", "\"\"", "null 0 []"},
      {"eq", "12345678901234567890.10", "12345678901234567890.1", "12345678901234567891"},
      {"ne", "5", "6 \"6\" true null [5]", "5 5.0 \"5\""},
      {"lt", "5", "4 -1e400 4.999 \"04\"", "5 6 \"6\" \"10\" \"!\" true null []"},
      {"lte", "5", "5 5.0 4 \"5\"", "5.001 1e400 \"50\" false"},
      {"gt", "5", "6 1e400 \"6\" \"10\"", "5 \"5.0\" \"a\" true {}"},
      {"gte", "b", "\"b\" \"ba\" \"\\u0062\" \"\\u00e9\"", "\"a\" \"B\" 5"},
      {"in", "5,\"a,b\",c", "5 \"5\" \"a,b\" \"c\"", "\"a\" 6 null"},
      {"contains", "Oar", "\"an_OAR\" \"oar\" \"o\\u0061r\" [1,\"Oar\"]", "\"roa\" [\"OAR\"] [\"an_Oar\"] 1"},
      {"contains", "5", "\"15\" [5.0]", "15 [15]"},
      {"startsWith", "Oar", "\"oars\" \"OAR\"", "\"an_oar\" [\"Oar\"]"},
      {"endsWith", "Oar", "\"an_oar\" \"\\u004fAR\"", "\"oars\" \"r\" 1"},
      {"exists", "true", "null 0 []", ""},
      {"exists", "false", "", "null 0 []"},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    char name[32];
    snprintf(name, sizeof name, "a:%s", rows[i].operator);
    for (int met = 0; met < 2; met++) {
      char *values = strdup(met ? rows[i].met : rows[i].not_met);
      for (char *value = strtok(values, " "); value != NULL; value = strtok(NULL, " ")) {
        char document[128];
        snprintf(document, sizeof document, "{\"b\":[{}],\"a\" : %s}", value);
        if (meets(document, name, rows[i].operand) != met)
          fail_msg("%s=%s of %s", name, rows[i].operand, document);
      }
      free(values);
    }
    const bool holds_without = strcmp(rows[i].operator, "ne") == 0 || strcmp(rows[i].operand, "false") == 0;
    assert_int_equal(meets("{\"b\":1}", name, rows[i].operand), holds_without);
  }
}

TEST(members_are_found_in_depth) {
  static const char document[] =
      "{\"address\":{\"city\":\"Oslo\",\"a.b\":1,\"x\":{}}, \"tags\":[\"a\",{\"n\":2}] ,"
      "\"a/b\":3,\"caf\\u00e9\":4,\"\":5}";
  assert_true(meets(document, "address.city:eq", "Oslo"));
  assert_true(meets(document, "tags.0:eq", "a"));
  assert_true(meets(document, "tags.1.n:eq", "2"));
  assert_true(meets(document, "/address/a.b:eq", "1"));
  assert_true(meets(document, "/a~1b:eq", "3"));
  assert_true(meets(document, "/:eq", "5"));
  assert_true(meets(document, "caf\xc3\xa9:eq", "4"));
  assert_true(meets(document, "address.x:exists", "true"));
  assert_true(meets(document, "address:exists", "true"));
  assert_true(meets(document, "tags.2:exists", "false"));
  assert_true(meets(document, "tags.00:exists", "false"));
  assert_true(meets(document, "address.city.x:exists", "false"));
  assert_true(meets(document, "city:exists", "false"));
}

TEST(all_conditions_hold_together) {
  struct query query = {0};
  add(&query, "a:gte", "2");
  add(&query, "a:lt", "4");
  add(&query, "o.p:exists", "true");
  add(&query, "o:exists", "true");
  assert_true(evaluate(&query, "{\"o\":{\"p\":1},\"a\":3}", 1));
  assert_false(evaluate(&query, "{\"o\":{\"p\":1},\"a\":4}", 1));
  assert_false(evaluate(&query, "{\"o\":{},\"a\":3}", 1));
  query_close(&query);
}

TEST(a_search_looks_at_all_strings) {
  static const struct {
    const char *document;
    bool is_there;
  } rows[] = {
      {"{\"a\":[{\"b\":\"an OAR\"}]}", true},   {"{\"a\":\"o\\u0061r\"}", true},
      {"{\"oar\":1,\"x\":\"b\"}", false},       {"{\"oar\" : \"x\"}", false},
      {"{\"a\":\"o\",\"b\":\"ar\"}", false},    {"{}", false},
      {"{\"oar\":\"a\",\"b\":\"boar\"}", true},
  };
  struct query query = {0};
  struct bytes fault = {0};
  assert_true(query_set_search(&query, slice_of("Oar"), &fault));
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
    for (size_t slice = 1; slice < 1000; slice *= 10)
      if (evaluate(&query, rows[i].document, slice) != rows[i].is_there) fail_msg("%s", rows[i].document);
  query_close(&query);
}

/* Case and accents do not matter, in any script, nor how a letter with an accent is written. Several words
 * must all be there, in any order, unless quotes hold them together. */
TEST(a_search_knows_letters) {
  static const struct {
    const char *search, *document;
    bool is_there;
  } rows[] = {
      {"öllampe", "{\"a\":\"Öllampe\"}", true},
      {"ollampe", "{\"a\":\"\\u00d6llampe\"}", true},
      {"ÖLLAMPE", "{\"a\":\"o\xcc\x88llampe\"}", true},
      {"öllampe", "{\"a\":\"Ollampe\"}", true},
      {"тест", "{\"a\":\"ТЕСТ\"}", true},
      {"ЙОД", "{\"a\":\"йод\"}", true},
      {"οδοσ", "{\"a\":\"ΟΔΌΣ\"}", true},
      {"strasse", "{\"a\":\"Straße\"}", true},
      {"lodz", "{\"a\":\"Łódź\"}", true},
      {"istanbul", "{\"a\":\"İstanbul\"}", true},
      {"שלום", "{\"a\":\"שָׁלוֹם\"}", true},
      {"か", "{\"a\":\"が\"}", false},
      {"गाय", "{\"a\":\"गय\"}", false},
      /* Letters in parts, as macOS writes the names of files; and half-width kana. */
      {"한글", "{\"a\":\"\\u1112\\u1161\\u11ab\\u1100\\u1173\\u11af\"}", true},
      {"\u1112\u1161\u11ab", "{\"a\":\"한글\"}", true},
      {"하", "{\"a\":\"\\u1112\\u1161\\u11ab\"}", false},
      {"하", "{\"a\":\"한\"}", false},
      {"ㅋㅋ", "{\"a\":\"ㅋㅋㅠㅠ\"}", true},
      {"ポイント", "{\"a\":\"ホ\\u309aイント\"}", true},
      {"か", "{\"a\":\"か\\u3099\"}", false},
      {"ガス", "{\"a\":\"ｶﾞｽ\"}", true},
      {"ｶﾞｽ", "{\"a\":\"ガス\"}", true},
      {"カ", "{\"a\":\"ｶﾞｽ\"}", false},
      {"\u095b", "{\"a\":\"\\u091c\\u093c\"}", true},
      /* Characters that keyboards type in several ways. */
      {"Ender’s", "{\"a\":\"Ender's Game\"}", true},
      {"ender's", "{\"a\":\"Ender’s Game\"}", true},
      {"Ender´s", "{\"a\":\"Enderʼs Game\"}", true},
      {"1914-18", "{\"a\":\"1914–18\"}", true},
      {"“blaue lampe”", "{\"a\":\"Die blaue Lampe\"}", true},
      {"“lampe blaue”", "{\"a\":\"Die blaue Lampe\"}", false},
      {"\u0639\u0644\u064a", "{\"a\":\"\\u0639\\u0644\\u06cc\"}", true},
      {"\u06a9\u062a", "{\"a\":\"\\u0643\\u0640\\u062a\"}", true},
      {"\u06f1\u06f9", "{\"a\":\"\\u0661\\u0669\"}", true},
      {"19", "{\"a\":\"\\u06f1\\u06f9\"}", true},
      /* Characters that are not seen. */
      {"ollampe", "{\"a\":\"Öl\\u00adlam\\u200cpe\"}", true},
      {"❤\ufe0f", "{\"a\":\"❤\"}", true},
      /* Only letters have a lower case. */
      {"@az[`az{", "{\"a\":\"@AZ[`az{@AZ[`az{@AZ[`az{@AZ[`az{\"}", true},
      {"`az{`az{", "{\"a\":\"@AZ[@AZ[@AZ[@AZ[\"}", false},
      {"lampe blaue", "{\"a\":\"Blaue Lampe\"}", true},
      {"lampe  blaue ", "{\"a\":\"Lampe\",\"b\":[\"blaue\"]}", true},
      {"lampe rote", "{\"a\":\"Blaue Lampe\"}", false},
      {"\"lampe blaue\"", "{\"a\":\"Blaue Lampe\"}", false},
      {"\"blaue lampe\" x", "{\"a\":\"Die blaue Lampe\",\"b\":\"x\"}", true},
      {"\"", "{\"a\":\"12\\\"\"}", true},
  };
  struct bytes fault = {0};
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct query query = {0}, condition = {0};
    assert_true(query_set_search(&query, slice_of(rows[i].search), &fault));
    for (size_t slice = 1; slice < 1000; slice *= 10)
      if (evaluate(&query, rows[i].document, slice) != rows[i].is_there)
        fail_msg("%s in %s", rows[i].search, rows[i].document);
    query_close(&query);
    if (strpbrk(rows[i].search, " \"") != NULL) continue;
    assert_true(query_add_condition(&condition, slice_of("a:contains"), slice_of(rows[i].search), &fault));
    if (evaluate(&condition, rows[i].document, 1000) != rows[i].is_there)
      fail_msg("%s contains %s", rows[i].document, rows[i].search);
    query_close(&condition);
  }
  struct query query = {0};
  assert_false(query_set_search(&query, slice_of("a b c d e f g h i j k l m n o p q"), &fault));
  query_close(&query);
  bytes_close(&fault);
}

/* A piece of a long string may end in the middle of a character. */
TEST(characters_are_not_broken) {
  struct bytes document = {0}, fault = {0};
  for (size_t before = 4080; before < 4100; before++) {
    struct query query = {0};
    document.n = 0;
    bytes_append_string(&document, "{\"a\":\"");
    for (size_t i = 0; i < before; i++) bytes_append_string(&document, "x");
    bytes_append_string(&document, "Ünïcödé😀y\"}");
    bytes_append(&document, "", 1);
    assert_true(query_set_search(&query, slice_of("xünicode😀y"), &fault));
    assert_true(evaluate(&query, (const char *)document.data, 100000));
    query_close(&query);
  }
  bytes_close(&document);
  bytes_close(&fault);
}

/* A piece may also end between the parts of a letter. */
TEST(letters_are_composed_across_pieces) {
  static const struct {
    const char *search;
    bool is_there;
  } rows[] = {{"xガ한y", true}, {"ガ", true}, {"한", true}, {"カ", false}, {"하", false}};
  struct bytes document = {0}, fault = {0};
  for (int before = 4070; before < 4115; before++) {
    document.n = 0;
    bytes_printf(&document, "{\"a\":\"%*sｶﾞ\u1112\u1161\u11aby\"}", before, "x");
    bytes_append(&document, "", 1);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
      struct query query = {0};
      assert_true(query_set_search(&query, slice_of(rows[i].search), &fault));
      if (evaluate(&query, (const char *)document.data, 100000) != rows[i].is_there)
        fail_msg("%s behind %d bytes", rows[i].search, before);
      query_close(&query);
    }
  }
  bytes_close(&document);
  bytes_close(&fault);
}

/* A text lies across the pieces that a long string is looked at in. */
TEST(long_strings_are_searched_in_pieces) {
  enum { FILLING = 20000 };
  static const char needle[] = {'n', 'e', 'e', 'd', 'l', 'e'};
  char *document = malloc(FILLING + 100);
  for (int before = 4000; before < 4200; before += 7) {
    for (int escaped = 0; escaped < 2; escaped++) {
      int n = sprintf(document, "{\"a\":\"%s", escaped ? "\\n" : "");
      memset(document + n, 'x', FILLING);
      memcpy(document + n + before, needle, sizeof needle);
      sprintf(document + n + FILLING, "end\"}");
      assert_true(meets(document, "a:contains", "NEEDLE"));
      assert_true(meets(document, "a:endsWith", "xEND"));
      assert_false(meets(document, "a:contains", "needles"));
      assert_false(meets(document, "a:endsWith", "x"));
    }
  }
  free(document);
}

/* ---- The model ---- */

static const char *const scalars[] = {"0",        "-1",      "1",       "1.0",    "25e-1",
                                      "10",       "true",    "false",   "null",   "\"\"",
                                      "\"a\"",    "\"A b\"", "\"1\"",   "\"ab\"", "\"\\u0061b\\\"\"",
                                      "\"true\"", "\"bab\"", "\"\\\\\""};
static const char *const operands[] = {"0",    "1",    "2.5", "10",    "a",    "AB", "b",
                                       "true", "null", "",    "\"1\"", "ab\"", "\\"};
enum { SCALARS_N = sizeof scalars / sizeof *scalars, OPERANDS_N = sizeof operands / sizeof *operands };

static void write_value(struct random *random, struct bytes *out, int depth) {
  const uint64_t kind = random_below(random, depth > 2 ? 4 : 6), n = random_below(random, 4);
  if (kind < 4) {
    bytes_append_string(out, scalars[random_below(random, SCALARS_N)]);
    return;
  }
  bytes_append_string(out, kind == 4 ? "[" : "{ ");
  for (uint64_t i = 0; i < n; i++) {
    if (i > 0) bytes_append_string(out, random_below(random, 2) ? "," : " , ");
    if (kind == 5) bytes_printf(out, i == 1 ? "\"\\u0062\": " : "\"%c\":", (int)('a' + i));
    write_value(random, out, depth + 1);
  }
  bytes_append_string(out, kind == 4 ? "]" : "\n}");
}

TEST(random_documents_are_evaluated_as_by_the_model) {
  static const char *const paths[] = {"a", "b", "c", "a.b", "b.a", "c.0", "a.1", "b.b.a", "c.2.b"};
  static const char *const names[] = {"eq", "ne", "lt", "lte", "gt", "gte", "in", "contains"};
  struct random random = {7};
  size_t met = 0;
  for (int i = 0; i < 20000; i++) {
    struct bytes document = {0};
    char name[32];
    const char *path = paths[random_below(&random, 9)],
               *operand = operands[random_below(&random, OPERANDS_N)];
    const uint64_t operator= random_below(&random, sizeof names / sizeof *names);
    const bool is_equality = strcmp(names[operator], "eq") == 0 || strcmp(names[operator], "in") == 0;
    if (is_equality && strcmp(operand, "null") == 0) continue; /* that is refused */
    bytes_append_string(&document, "{\"a\":");
    write_value(&random, &document, 0);
    bytes_append_string(&document, ",\"b\" :");
    write_value(&random, &document, 0);
    bytes_append_string(&document, " , \"\\u0063\":");
    write_value(&random, &document, 0);
    bytes_append(&document, "}", 2);
    snprintf(name, sizeof name, "%s:%s", path, names[operator]);
    const bool wanted = model_holds((char *)document.data, path, names[operator], operand);
    if (meets((char *)document.data, name, operand) != wanted)
      fail_msg("%s=%s of %s is %d by the model", name, operand, (char *)document.data, wanted);
    met += wanted;
    bytes_close(&document);
  }
  assert_true(met > 2000);
}

/* ---- Bad input ---- */

TEST(what_is_wrong_is_said) {
  static const char *const rows[][3] = {
      {"price:like", "5", "startsWith"},    {"a..b:eq", "5", "address.city"}, {":eq", "5", "address.city"},
      {"/a~2:eq", "5", "address.city"},     {"a:eq", "\"x", "quote"},         {"a:in", "x,\"y\"z", "quote"},
      {"a:exists", "yes", "true or false"}, {"a:eq", "J\xfcrgen", "UTF-8"},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct query query = {0};
    struct bytes fault = {0};
    assert_false(query_add_condition(&query, slice_of(rows[i][0]), slice_of(rows[i][1]), &fault));
    bytes_append(&fault, "", 1);
    if (strstr((char *)fault.data, rows[i][2]) == NULL) fail_msg("%s: %s", rows[i][0], (char *)fault.data);
    bytes_close(&fault);
    query_close(&query);
  }
}
