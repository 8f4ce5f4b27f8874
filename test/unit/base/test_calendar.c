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

TEST(a_whole_cycle_of_days_agrees_with_the_c_library) {
  for (time_t s = calendar_days(1800, 1, 1) * CALENDAR_DAY_S; s < calendar_days(2201, 1, 1) * CALENDAR_DAY_S;
       s += CALENDAR_DAY_S - 7) {
    const struct tm ours = calendar_fields(s);
    struct tm theirs;
    gmtime_r(&s, &theirs);
    assert_true(ours.tm_year == theirs.tm_year && ours.tm_mon == theirs.tm_mon &&
                ours.tm_mday == theirs.tm_mday);
    assert_true(ours.tm_hour == theirs.tm_hour && ours.tm_min == theirs.tm_min &&
                ours.tm_sec == theirs.tm_sec);
    assert_int_equal(ours.tm_wday, theirs.tm_wday);
    assert_int_equal(calendar_seconds(&ours), s);
  }
}

TEST(months_and_days_carry_over_in_all_years) {
  for (int year = -1; year <= 10000; year++)
    for (int month = 0; month <= 14; month++) {
      struct tm time = {.tm_year = year - 1900, .tm_mon = month - 1, .tm_mday = 29};
      assert_int_equal(calendar_days(year, month, 29) * CALENDAR_DAY_S, timegm(&time));
      assert_int_equal(calendar_has_day(year, month, 29), time.tm_mon == month - 1);
    }
}
