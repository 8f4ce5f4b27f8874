/* Goal: durations have one form, and an option's limits hold in every unit. Method: tables of texts. */
#include "terminal/options.h"

#include "unit.h"

static bool is_accepted(const char *text, uint64_t *ms) {
  static const struct option table[] = {
      {DURATION_OPTION("wait", 0), .min = 100, .max = 7 * DAY_MS, .has_no_variable = true}};
  static const struct option_command command = {.name = "try", OPTION_TABLE(table)};
  struct bytes argument = {0}, error = {0};
  bytes_printf(&argument, "--wait=%s", text);
  const bool is_fine =
      options_parse(&command, 2, (char *[]){NULL, bytes_text(&argument)}, ms, &error) == OPTIONS_OK;
  if (!is_fine) assert_non_null(strstr(bytes_text(&error), " is not a duration from 100ms to 7d"));
  bytes_close(&argument);
  bytes_close(&error);
  return is_fine;
}

TEST(test_each_unit) {
  static const struct {
    const char *text;
    uint64_t ms;
  } rows[] = {{"100ms", 100},   {"90", 90000},     {"90s", 90000},
              {"30m", 1800000}, {"24h", 86400000}, {"7d", 604800000}};
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    uint64_t ms;
    assert_true(is_accepted(rows[i].text, &ms));
    assert_int_equal(ms, rows[i].ms);
  }
}

TEST(test_other_forms_and_sizes_are_refused) {
  /* The last one would wrap around to 384 ms. */
  static const char *const texts[] = {"",     "s",   "0",  "99ms", "8d",    "604801",           "-1s",
                                      "1.5h", "1 h", "1M", "1w",   "1h30m", "18446744073709552"};
  uint64_t ms;
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
    if (is_accepted(texts[i], &ms)) fail_msg("'%s' is accepted", texts[i]);
}
