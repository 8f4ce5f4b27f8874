/* Goal: an alias sets its option, has no variable, and never takes a name from the command's own table.
 * Method: command lines are parsed with a table that has --tables and --output, and with one that has the
 * aliases' names for other options. */
#include "terminal/option_names.h"

#include <stdio.h>
#include <stdlib.h>

#include "unit.h"

enum output { TEXT, JSON };

struct values {
  const char *tables, *collections;
  enum output output;
  bool json;
};

#define FIELD(name) offsetof(struct values, name)

static const struct option table[] = {
    {TEXT_OPTION("tables", "NAME,...", FIELD(tables)), .max = 8, .is_list = true},
    {CHOICE_OPTION("output", FIELD(output)), .choices = "text|json", .initial = "text"},
    {TEXT_OPTION("collections", "NAME,...", FIELD(collections)), .max = 8},
    {FLAG_OPTION("json", FIELD(json))},
};

static const struct option_command with_aliases = {.name = "try", .options = table, .options_n = 2};
static const struct option_command with_own_names = {.name = "try", OPTION_TABLE(table)};

/* Returns the error, or "" if the line is valid. The values and the error last until the next call. */
static const char *parse(const struct option_command *command, const char *line, struct values *values) {
  static char words[100], text[200];
  char *argv[10] = {words};
  int argc = 1;
  snprintf(words, sizeof words, "%s", line);
  for (char *word = strtok(words, " "); word != NULL; word = strtok(NULL, " ")) argv[argc++] = word;

  struct bytes error = {0};
  *values = (struct values){0};
  (void)options_parse(command, argc, argv, values, &error);
  snprintf(text, sizeof text, "%s", bytes_text(&error));
  bytes_close(&error);
  return text;
}

TEST(test_an_alias_sets_its_option) {
  struct values values;
  assert_string_equal(parse(&with_aliases, "--json --collections a --tables b --collections=c", &values), "");
  assert_int_equal(values.output, JSON);
  assert_string_equal(values.tables, "a,b,c");
}

TEST(test_a_name_of_the_table_keeps_its_meaning) {
  struct values values;
  assert_string_equal(parse(&with_own_names, "--json --collections a", &values), "");
  assert_true(values.json);
  assert_string_equal(values.collections, "a");
  assert_int_equal(values.output, TEXT);
  assert_null(values.tables);
}

TEST(test_an_alias_has_no_variable_but_overrides_its_options) {
  struct values values;
  setenv("CORACLE_JSON", "1", 1);
  setenv("CORACLE_COLLECTIONS", "a", 1);
  assert_string_equal(parse(&with_aliases, "", &values), "");
  assert_int_equal(values.output, TEXT);
  assert_null(values.tables);

  setenv("CORACLE_OUTPUT", "text", 1);
  assert_string_equal(parse(&with_aliases, "--json", &values), "");
  assert_int_equal(values.output, JSON);
  unsetenv("CORACLE_JSON");
  unsetenv("CORACLE_COLLECTIONS");
  unsetenv("CORACLE_OUTPUT");
}

TEST(test_errors_have_the_name_that_was_typed) {
  static const char *const cases[][2] = {
      {"--json=false", "coracle try: --json takes no value"},
      {"--json --json", "coracle try: --json is given twice"},
      {"--json --output text", "coracle try: --json and --output set the same option, so give only one"},
      {"--collections", "coracle try: --collections needs a value: 1 to 8 bytes"},
      {"--collections customers", "coracle try: --collections customers is not 1 to 8 bytes"},
      {"--collection a", "coracle try: unknown option --collection; did you mean --collections?"},
      {"-json", "coracle try: unknown option -json; did you mean --json?"},
  };
  struct values values;
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
    assert_string_equal(parse(&with_aliases, cases[i][0], &values), cases[i][1]);
}
