/* Limits one kind of log line that clients can cause: a burst of lines, and then one a minute. */
#ifndef CORACLE_BASE_LOG_LIMIT_H
#define CORACLE_BASE_LOG_LIMIT_H

#include <inttypes.h>
#include <stdbool.h>
#include <stdio.h>

enum { LOG_LIMIT_BURST = 30, LOG_LIMIT_APART_MS = 60000, LOG_LIMIT_REMARK_BYTES = 96 };

/* A zeroed limit allows a whole burst. */
struct log_limit {
  uint64_t rested_ms; /* from this time on, a whole burst is allowed again */
  uint64_t omitted_n; /* the number of lines that were left out since the last one */
};

/* Returns true if the line may be logged. `remark` is to end it, and tells of lines that are left out. */
static inline bool log_limit_admit(struct log_limit *limit, uint64_t now_ms,
                                   char remark[LOG_LIMIT_REMARK_BYTES]) {
  const uint64_t latest_ms = now_ms + (uint64_t)(LOG_LIMIT_BURST - 1) * LOG_LIMIT_APART_MS;
  if (limit->rested_ms > latest_ms) {
    limit->omitted_n++;
    return false;
  }
  limit->rested_ms = (limit->rested_ms > now_ms ? limit->rested_ms : now_ms) + LOG_LIMIT_APART_MS;
  if (limit->omitted_n > 0)
    snprintf(remark, LOG_LIMIT_REMARK_BYTES, " (such lines left out since the last: %" PRIu64 ")",
             limit->omitted_n);
  else
    snprintf(remark, LOG_LIMIT_REMARK_BYTES, "%s",
             limit->rested_ms > latest_ms ? " (only one such line a minute follows)" : "");
  limit->omitted_n = 0;
  return true;
}

#endif
