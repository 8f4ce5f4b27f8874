#include "cmd/sqlite/time_numbers.h"

#include "base/calendar.h"

/* ---- One number ---- */

/* A double lacks the last digits of a large integer. */
static bool is_less(const struct sql_value *a, const struct sql_value *b) {
  return a->type == SQL_INTEGER && b->type == SQL_INTEGER ? a->integer < b->integer : a->number < b->number;
}

void number_range_add(struct number_range *range, const struct sql_value *value) {
  if (value->number == 0) return;
  if (range->least.number == 0 || is_less(value, &range->least)) range->least = *value;
  if (range->greatest.number == 0 || is_less(&range->greatest, value)) range->greatest = *value;
}

static double ms_of_day(int year, int month, int day) {
  return (double)calendar_days(year, month, day) * DAY_S * 1000;
}

/* Returns the year of a number such as 20260301 or 20260301120000, or 0 if its digits are no date. */
static int year_of_digits(const struct sql_value *value) {
  enum { DATE_MAX = 99991231, TIME_OF_DAY_SCALE = 1000000 };
  const int64_t date = value->integer > DATE_MAX ? value->integer / TIME_OF_DAY_SCALE : value->integer;
  if (date <= 0 || date > DATE_MAX) return 0;
  const int year = (int)(date / 10000);
  return calendar_has_day(year, (int)(date / 100 % 100), (int)(date % 100)) ? year : 0;
}

/* A notation's limits, such as the year 9999, do not rule it out, but do not suggest it either. */
static void judge_notations(struct number_summary *summary, const struct sql_value *value) {
  static const double ticks_of_1753 = 5.528e17, ticks_of_2200 = 6.94e17, ticks_of_9999 = 3.155e18;
  enum { DAY_OF_1950 = 18264, DAY_OF_2100 = 73051, DAY_OF_9999 = 2958101, DAY_OF_10000 = 2958466 };
  const double number = value->number;

  if (number >= ticks_of_1753 && number < ticks_of_2200)
    summary->suggested |= NOTATION_TICKS;
  else if (number < ticks_of_9999)
    summary->ruled_out |= NOTATION_TICKS;

  if (number >= DAY_OF_1950 && number < DAY_OF_2100)
    summary->suggested |= NOTATION_SPREADSHEET_DAYS;
  else if (number < 0 || (number >= DAY_OF_2100 && number < DAY_OF_9999) || number >= DAY_OF_10000)
    summary->ruled_out |= NOTATION_SPREADSHEET_DAYS;

  if (summary->ruled_out & NOTATION_DIGITS) return;
  const int year = year_of_digits(value);
  if (year >= 1753 && year < 2200)
    summary->suggested |= NOTATION_DIGITS;
  else if (year != 1 && year != 9999)
    summary->ruled_out |= NOTATION_DIGITS;
}

void number_summary_add(struct number_summary *summary, const struct sql_value *value) {
  static const double recent_min_ms = 978307200e3, recent_end_ms = 2177452800e3; /* 2001 and 2039 begin */
  summary->has_real |= value->type == SQL_REAL;
  summary->has_zero |= value->number == 0;
  if (value->number == 0) return;
  number_range_add(&summary->all, value);
  number_range_add(&summary->by_unit[time_unit_of(value->number, value->number, false)], value);
  for (enum time_unit unit = 0; unit < TIME_UNITS_N; unit++) {
    const double ms = time_unit_to_ms(unit, value);
    summary->is_recent[unit] |= ms >= recent_min_ms && ms < recent_end_ms;
  }
  judge_notations(summary, value);
}

/* ---- The column ---- */

static enum time_unit unit_by_magnitude(const struct number_summary *summary) {
  const struct number_range *all = &summary->all;
  /* SQLite stores the Julian day of a noon as an integer. As seconds, all these would be on 1970-01-29. */
  const bool are_noons = time_unit_to_ms(UNIT_JULIAN_DAYS, &all->least) >= ms_of_day(1900, 1, 1) &&
                         time_unit_to_ms(UNIT_JULIAN_DAYS, &all->greatest) < ms_of_day(2100, 1, 1);
  return time_unit_of(all->least.number, all->greatest.number, summary->has_real || are_noons);
}

bool number_summary_has_never(const struct number_summary *summary) {
  const enum time_unit unit = unit_by_magnitude(summary);
  if (unit == UNIT_SECONDS || unit == UNIT_JULIAN_DAYS) return false;
  const enum time_unit coarser = unit - 1;
  const struct number_range *far = &summary->by_unit[unit], *others = &summary->by_unit[coarser];
  if (far->least.number < 0 || !time_ms_is_in_range(time_unit_to_ms(coarser, &far->greatest))) return false;
  /* The calendar's last day needs no other proof. In some zones it begins a day earlier. */
  if (time_unit_to_ms(coarser, &far->least) >= ms_of_day(9999, 12, 30)) return true;
  return far->least.number == far->greatest.number && summary->is_recent[coarser] &&
         time_unit_to_ms(coarser, &others->greatest) < ms_of_day(2100, 1, 1);
}

enum time_unit number_summary_unit(const struct number_summary *summary) {
  const enum time_unit unit = unit_by_magnitude(summary);
  return number_summary_has_never(summary) ? unit - 1 : unit;
}

bool number_summary_has_mixed_units(const struct number_summary *summary) {
  const enum time_unit unit = number_summary_unit(summary);
  if (unit == UNIT_JULIAN_DAYS) return false;
  for (enum time_unit coarser = 0; coarser < unit; coarser++)
    if (summary->is_recent[coarser]) return true;
  return summary->is_recent[UNIT_JULIAN_DAYS];
}

bool number_summary_has_notation(const struct number_summary *summary, enum time_notation notation) {
  return (summary->suggested & notation) && !(summary->ruled_out & notation);
}
