/* Goal: every form of a time means the right instant, and unclear ones are refused. The zone is given as a
 * rule, so the test needs no zone files: Central European Time, with summer time from March 29 to October 25
 * in 2026. */
#include "offline/moment.h"

#include "unit.h"

#include <stdlib.h>
#include <string.h>

static const uint64_t NOW_MS = 1798128000500; /* 2026-12-24 16:00:00.5 UTC, 17:00 local */
static const uint64_t HOUR_MS = 3600000;

static void use_zone(const char *zone) {
  assert_int_equal(setenv("TZ", zone, 1), 0);
}
#define CENTRAL_EUROPE "CET-1CEST,M3.5.0,M10.5.0/3"

static void assert_refused(const char *text, const char *message) {
  struct moment moment;
  struct disk_fault fault;
  if (moment_parse(text, NOW_MS, &moment, &fault) != CORACLE_EMALFORMED) fail_msg("'%s' is accepted", text);
  if (strstr(fault.text, message) == NULL) fail_msg("'%s' %s", text, fault.text);
}

TEST(test_each_form_means_its_instant) {
  const struct {
    const char *text;
    uint64_t before_ms;
  } rows[] = {
      {"10 minutes ago", 600000},
      {"an hour ago", HOUR_MS},
      {"1h30m ago", 5400000},
      {"1 day 2 Seconds ago", 24 * HOUR_MS + 2000},
      {"16:00", HOUR_MS + 500},
      {"today 0:00:00", 17 * HOUR_MS + 500},
      {"yesterday 17:00:00.25", 24 * HOUR_MS + 250},
      {"15:00 UTC", HOUR_MS + 500},
      {"2026-12-24 16:00", HOUR_MS + 500},
      {"2026-12-24T15:00:00.5000Z", HOUR_MS},
      {"2026-12-24 09:30:00 -05:30", HOUR_MS + 500},
      {"2026-12-24T17:00:00+0200", HOUR_MS + 500},
      {"2026-10-24 18:00", HOUR_MS * 24 * 61 + 500}, /* in summer time */
      {"@1798127999.5", 1000},
      {"Dec 24 16:00:00", HOUR_MS + 500}, /* journalctl */
      {"Dec 04 16:00:00.500000", HOUR_MS * (24 * 20 + 1)},
      {"Dec 31 17:00:00", HOUR_MS * 24 * 358 + 500},
      {"Thu 2026-12-24 16:00:00 CET", HOUR_MS + 500},
      {"Thu Dec 24 15:00:00 UTC 2026", HOUR_MS + 500}, /* date */
      {"Fri Dec  4 04:00:00 PM CET 2026", HOUR_MS * (24 * 20 + 1) + 500},
      {"Thu 24 Dec 2026 12:00:00 AM CET", 17 * HOUR_MS + 500},
      {"Thu 24 Dec 18:00:00 +03 2026", HOUR_MS + 500},
      {"Thu, 24 Dec 2026 15:00:00 GMT", HOUR_MS + 500},
      {"Sun Oct 25 02:00:00 CEST 2026", HOUR_MS * (24 * 60 + 16) + 500}, /* that hour occurs twice */
      {"Sun Oct 25 02:00:00 CET 2026", HOUR_MS * (24 * 60 + 15) + 500},
      {"20261224T150000Z", HOUR_MS + 500},
      {"/var/backups/coracle/coracle-20261224T150000Z.ndjson", HOUR_MS + 500},
  };
  struct moment moment;
  struct disk_fault fault;
  use_zone(CENTRAL_EUROPE);
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    if (moment_parse(rows[i].text, NOW_MS, &moment, &fault) != 0)
      fail_msg("'%s' %s", rows[i].text, fault.text);
    if (!moment.is_time || NOW_MS - moment.wall_ms != rows[i].before_ms) fail_msg("'%s'", rows[i].text);
    assert_true(moment.is_relative == (strstr(rows[i].text, "ago") != NULL));
  }
  assert_string_equal(TIME_TEXT(NOW_MS), "2026-12-24 17:00:00 +01:00");
  assert_int_equal(moment_parse("1430", NOW_MS, &moment, &fault), 0);
  assert_true(!moment.is_time && moment.revision == 1430);
}

TEST(test_each_form_of_a_zone_gives_its_offset) {
  const struct {
    const char *zone;
    uint64_t instant_s;
    const char *text;
  } rows[] = {
      {"", 0, "1970-01-01 00:00:00 +00:00"},
      {"Europe/Atlantis", 0, "1970-01-01 00:00:00 +00:00"},
      /* February 29 counts for a day without J only. */
      {"AAA0BBB,59/0,300", 1709164799, "2024-02-28 23:59:59 +00:00"},
      {"AAA0BBB,59/0,300", 1709164800, "2024-02-29 01:00:00 +01:00"},
      {"AAA0BBB,J60/0,J300", 1709251199, "2024-02-29 23:59:59 +00:00"},
      {"AAA0BBB,J60/0,J300", 1709251200, "2024-03-01 01:00:00 +01:00"},
      /* Summer time all year lasts over New Year. */
      {"EST5EDT,0/0,J365/25", 1704070800, "2023-12-31 21:00:00 -04:00"},
      {"EST5EDT,0/0,J365/25", 1704085200, "2024-01-01 01:00:00 -04:00"},
  };
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    use_zone(rows[i].zone);
    assert_string_equal(TIME_TEXT(rows[i].instant_s * 1000), rows[i].text);
  }
}

TEST(test_a_short_duration_lies_in_the_past) {
  struct moment moment;
  struct disk_fault fault;
  assert_int_equal(moment_parse("30m", NOW_MS, &moment, &fault), 0);
  assert_true(moment.is_time && moment.is_relative && NOW_MS - moment.wall_ms == HOUR_MS / 2);
  assert_int_equal(moment_parse("14h30", NOW_MS, &moment, &fault), CORACLE_EMALFORMED);
}

TEST(test_unclear_times_are_refused) {
  static const char *const malformed[] = {"0",
                                          "-5",
                                          "10 minutes",
                                          "ago",
                                          "5 weeks ago",
                                          "1h ago now",
                                          "18446744073709551616",
                                          "24:00",
                                          "13:00 pm",
                                          "Thu 12:00",
                                          "24 12:00",
                                          "Dec 32 12:00",
                                          "2026-13-01 12:00",
                                          "20260024T150000Z",
                                          "2026-12-24",
                                          "2026-02-30 12:00",
                                          "@",
                                          "0001-01-01 00:00"};
  use_zone(CENTRAL_EUROPE);
  for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++)
    assert_refused(malformed[i], "is not a revision");
  assert_refused("12:00 IST", "in place of 'IST'");
  assert_refused("12:00 CEST", "is not in this host's time zone");
  assert_refused("17:00:01", "is in the future: this host's time is 2026-12-24 17:00:00 +01:00");
  assert_refused("2026-10-25 02:30", "'2026-10-25 02:30:00 +02:00' or '2026-10-25 02:30:00 +01:00'");
  assert_refused("2026-03-29 02:30", "'2026-03-29 01:30:00 +01:00' or '2026-03-29 03:30:00 +02:00'");
  static const char *const unknown[] = {"Europe/Atlantis", "Etc/GMT-99", "Europe", "+03:00",
                                        "zone.tab",        "CET-1CEST",  "CET-99", "<+03-3"};
  for (size_t i = 0; i < sizeof unknown / sizeof *unknown; i++) {
    use_zone(unknown[i]);
    assert_refused("12:00", "does not know");
  }
}
