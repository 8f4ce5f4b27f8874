/* A moment in the past as a user names it: a revision, "10 minutes ago", or a time of day with or without a
 * date and a zone, also as date(1), journalctl and a backup's name have it. A time without a zone is local,
 * as the variable TZ or the host defines that. */
#ifndef CORACLE_OFFLINE_MOMENT_H
#define CORACLE_OFFLINE_MOMENT_H

#include "disk/files.h"

struct moment {
  bool is_time;
  uint64_t revision; /* unless it is a time */
  uint64_t wall_ms;  /* a time, since 1970; also for a bare number that could be a Unix time */
  uint64_t now_ms;   /* the wall clock when the text was read */
  bool is_relative;  /* the time counts back from now_ms */
};

/* The forms that moment_parse() takes, for help texts. */
#define MOMENT_FORMS                                                                                         \
  "a revision, or a time such as '10 minutes ago', 14:30, '2026-12-24 14:30:05' or 2026-12-24T13:30:05Z"

/* Fails with CORACLE_EMALFORMED if the text is none of these forms, is in the future, or is a local time that
 * daylight saving time repeats or skips. The message is to follow the text: "is in the future". */
MUST_CHECK int moment_parse(const char *text, uint64_t now_ms, struct moment *, struct disk_fault *);

/* Formats a time in the local zone, as "2026-12-24 14:30:05 +01:00", which moment_parse() reads back. The
 * text lives until the end of the enclosing block. */
#define TIME_TEXT(wall_ms) moment_format(wall_ms, (char[MOMENT_TEXT_BYTES]){0})
enum { MOMENT_TEXT_BYTES = 48 };
const char *moment_format(uint64_t wall_ms, char text[MOMENT_TEXT_BYTES]);

#endif
