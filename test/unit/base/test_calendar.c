/* Goal: times are read by their form, wholly or not at all, and are written in UTC. */
#include "base/calendar.h"

#include "unit.h"

TEST(a_form_fills_its_fields) {
  struct tm time = {0};
  const char *at = "20261224T13:30:05Z";
  assert_true(calendar_take(&at, "YYYYMMDDThh:mm", &time));
  assert_true(calendar_take(&at, ":ss", &time));
  assert_string_equal(at, "Z");
  assert_int_equal(timegm(&time), 1798119005);
}

TEST(a_failure_changes_nothing) {
  static const char *const bad[] = {"",     "1",     "13",     "13:",   "13:3",
                                    "1:30", "13.30", " 13:30", "13:3x", "\xb2\xb2:30"};
  for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
    struct tm time = {.tm_hour = 7};
    const char *at = bad[i];
    assert_false(calendar_take(&at, "hh:mm", &time));
    assert_true(at == bad[i] && time.tm_hour == 7 && time.tm_min == 0);
  }
}

static bool takes(const char *text, const char *form) {
  return calendar_take(&text, form, &(struct tm){0}) && *text == '\0';
}

TEST(only_a_lower_case_letter_matches_both_cases) {
  assert_true(takes("1t", "Dt") && takes("1T", "Dt") && takes("1T", "DT"));
  assert_false(takes("1t", "DT"));
}

TEST(only_strptime_checks_ranges_and_takes_fewer_digits) {
  assert_true(takes("2026-13", "YYYY-MM") && takes("2026-3", "YYYY-%m"));
  assert_false(takes("2026-3", "YYYY-MM") || takes("2026-13", "YYYY-%m"));
}

TEST(a_fraction_is_cut_to_milliseconds) {
  static const struct {
    const char *text;
    unsigned ms;
  } cases[] = {{"Z", 0}, {"5Z", 500}, {"007Z", 7}, {"99999999999999999999999Z", 999}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    const char *at = cases[i].text;
    assert_int_equal(calendar_take_fraction_ms(&at), cases[i].ms);
    assert_string_equal(at, "Z");
  }
}

TEST(times_are_written_in_utc) {
  assert_string_equal(UTC_TEXT(1798119005999, "YYYYMMDD hh:mm UTC"), "20261224 13:30 UTC");
  assert_string_equal(ISO_TEXT(1709164800007), "2024-02-29T00:00:00.007Z");
  assert_string_equal(ISO_TEXT(-1), "1969-12-31T23:59:59.999Z");
  assert_string_equal(ISO_TEXT(-62167219200000), "0000-01-01T00:00:00.000Z");
  assert_string_equal(ISO_TEXT(253402300799999), "9999-12-31T23:59:59.999Z");
}
