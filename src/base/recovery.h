/* The jump of revisions with which a cluster takes the place of another: after `coracle recover`, and with
 * --replaces-lost-cluster. ETags and fencing tokens are revisions, so no old one may come again. */
#ifndef CORACLE_BASE_RECOVERY_H
#define CORACLE_BASE_RECOVERY_H

#include <stdint.h>

/* The new cluster begins at least this far beyond the old log. No node or backup lags by so many entries. */
#define RECOVERY_MARGIN (UINT64_C(1) << 32)

/* Returns the first revision of a cluster that is made at that time from a log with that last index.
 *
 * Clients may remember revisions that the log lacks, and those of another recovery of the same directory. The
 * margin skips the former. The time in microseconds skips the latter, since no cluster writes a million
 * entries a second. If the clock is wrong, or the log ahead of it, its low bits still tell recoveries apart.
 */
static inline uint64_t recovery_first_revision(uint64_t last_index, uint64_t wall_ms) {
  const uint64_t least = last_index + RECOVERY_MARGIN, wall_us = wall_ms * 1000;
  if (wall_us >= least && wall_ms < (UINT64_C(1) << 52) / 1000) return wall_us;
  return least + wall_us % (UINT64_C(1) << 42);
}

#endif
