/* Scans and index updates call this for each string that begins with a digit, so it reads no byte twice. */
#include "filter/iso_time.h"

#include "base/calendar.h"

static bool is_digit(char c) {
  return c >= '0' && c <= '9';
}

static void skip(struct slice *rest, size_t n) {
  *rest = (struct slice){rest->at + n, rest->n - n};
}

static bool take(struct slice *rest, char c) {
  if (rest->n == 0 || rest->at[0] != c) return false;
  skip(rest, 1);
  return true;
}

/* Takes a separator, unless that is NUL, and two digits that are at most `max`. On failure it takes nothing.
 */
static bool take_pair(struct slice *rest, char separator, int max, int *value) {
  const size_t first = separator != '\0' ? 1 : 0;
  if (rest->n < first + 2 || (first > 0 && rest->at[0] != separator)) return false;
  if (!is_digit(rest->at[first]) || !is_digit(rest->at[first + 1])) return false;
  const int pair = 10 * (rest->at[first] - '0') + (rest->at[first + 1] - '0');
  if (pair > max) return false;
  *value = pair;
  skip(rest, first + 2);
  return true;
}

/* Reads all of the rest as a zone, which Java follows with its name in brackets. */
static bool read_zone(struct slice rest, bool takes_space_for_plus, int *offset_s) {
  int hours = 0, minutes = 0;
  *offset_s = 0;
  if (slice_is(rest, " UTC")) return true;
  if (!take(&rest, 'Z') && !take(&rest, 'z')) {
    /* Ruby writes a space before the sign. In a URL, a plus that was not escaped arrives as a space. */
    const bool has_space = take(&rest, ' '), is_west = take(&rest, '-');
    if (!is_west && !take(&rest, '+') && !(has_space && takes_space_for_plus)) return false;
    if (!take_pair(&rest, '\0', 23, &hours)) return false;
    /* The minutes are optional, and so is their colon. */
    if (!take_pair(&rest, ':', 59, &minutes)) take_pair(&rest, '\0', 59, &minutes);
    *offset_s = (is_west ? -60 : 60) * (60 * hours + minutes);
  }
  return rest.n == 0 || (rest.at[0] == '[' && rest.at[rest.n - 1] == ']');
}

static uint8_t form_of_zoned(struct slice text, struct slice zone, size_t digits_n) {
  const bool has_seconds = text.n - zone.n >= ISO_SECOND_BYTES;
  if (text.at[ISO_DAY_BYTES] != 'T' || !has_seconds || digits_n > FORM_DIGITS_MAX) return FORM_ZONED;
  if (slice_is(zone, "Z")) return (uint8_t)(FORM_Z + digits_n);
  return slice_is(zone, "+00:00") ? (uint8_t)(FORM_OFFSET_0 + digits_n) : FORM_ZONED;
}

struct iso_time iso_time_read(struct slice text, bool takes_space_for_plus) {
  struct slice rest = text;
  int century, year, month, day, hour, minute = 0, second = 0, offset_s;

  if (!take_pair(&rest, '\0', 99, &century) || !take_pair(&rest, '\0', 99, &year))
    return (struct iso_time){0};
  year += 100 * century;
  if (rest.n == 0) return (struct iso_time){.kind = ISO_YEAR};
  if (!take_pair(&rest, '-', 12, &month) || month == 0) return (struct iso_time){0};
  if (rest.n == 0) return (struct iso_time){.kind = ISO_MONTH};
  if (!take_pair(&rest, '-', 31, &day) || day == 0) return (struct iso_time){0};
  if (day > 28 && !calendar_has_day(year, month, day)) return (struct iso_time){0};
  if (rest.n == 0) return (struct iso_time){.kind = ISO_DAY};

  if (!take(&rest, 'T') && !take(&rest, ' ') && !take(&rest, 't')) return (struct iso_time){0};
  if (rest.n == 0 || !is_digit(rest.at[0])) return (struct iso_time){0};
  if (!take_pair(&rest, '\0', 23, &hour)) return (struct iso_time){.kind = ISO_OTHER};
  /* A leap second is unknown text here, since it would have the instant of the second after it. */
  const bool has_minute = take_pair(&rest, ':', 59, &minute);
  const bool has_second = has_minute && take_pair(&rest, ':', 59, &second);
  struct slice fraction = {rest.at, 0};
  if (has_second && rest.n > 1 && is_digit(rest.at[1]) && take(&rest, '.')) {
    fraction.at = rest.at;
    while (fraction.n < rest.n && is_digit(rest.at[fraction.n])) fraction.n++;
    skip(&rest, fraction.n);
  }
  const int day_s = (hour * 60 + minute) * 60 + second;
  const int64_t local_s = calendar_days(year, month, day) * CALENDAR_DAY_S + day_s;
  if (rest.n == 0) return (struct iso_time){.kind = ISO_LOCAL, .seconds = local_s, .fraction = fraction};

  if (!has_minute || text.n > ISO_ZONED_BYTES_MAX || !read_zone(rest, takes_space_for_plus, &offset_s))
    return (struct iso_time){.kind = ISO_OTHER};
  return (struct iso_time){.kind = ISO_ZONED,
                           .form = form_of_zoned(text, rest, fraction.n),
                           .offset_minutes = (int16_t)(offset_s / 60),
                           .seconds = local_s - offset_s,
                           .fraction = fraction};
}

int iso_time_compare(const struct iso_time *a, const struct iso_time *b) {
  if (a->seconds != b->seconds) return a->seconds < b->seconds ? -1 : 1;
  for (size_t i = 0; i < a->fraction.n || i < b->fraction.n; i++) {
    const int difference =
        (i < a->fraction.n ? a->fraction.at[i] : '0') - (i < b->fraction.n ? b->fraction.at[i] : '0');
    if (difference != 0) return difference;
  }
  return 0;
}

bool iso_time_fill(int64_t seconds, char *form) {
  if (seconds < calendar_days(0, 1, 1) * CALENDAR_DAY_S ||
      seconds >= calendar_days(10000, 1, 1) * CALENDAR_DAY_S)
    return false;
  calendar_fill(1000 * seconds, form);
  return true;
}

uint32_t forms_of_text(struct slice text) {
  /* In ASCII, the signs and the point lie between the plus and the digits. */
  if (text.n == 0 || text.at[0] < '+' || text.at[0] > '9') return UINT32_C(1) << FORM_WORD;
  const struct iso_time time = iso_time_read(text, false);
  if (time.kind == ISO_ZONED) return UINT32_C(1) << time.form;
  return UINT32_C(1) << (iso_time_is_date(&time) ? FORM_UNZONED : FORM_NO_TIME);
}
