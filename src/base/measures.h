/* Measures that the shell counts and times for GET /metrics: the shell writes them, api/ reads them. A value
 * of zero is not known. */
#ifndef CORACLE_BASE_MEASURES_H
#define CORACLE_BASE_MEASURES_H

#include <stddef.h>
#include <stdint.h>

enum {
  HISTOGRAM_FIRST_US = 125, /* upper bound of the first bucket */
  HISTOGRAM_BUCKETS = 17,   /* the last of them ends at 8.192 s */
};

/* Durations in buckets, as Prometheus wants them: each bucket reaches twice as far as the one before. All
 * zero: nothing was counted yet. */
struct histogram {
  uint64_t counts[HISTOGRAM_BUCKETS + 1]; /* of each bucket alone; the last: everything longer */
  uint64_t sum_us;
};

/* Returns the longest time that counts in bucket i. */
static inline uint64_t histogram_bound_us(size_t i) {
  return (uint64_t)HISTOGRAM_FIRST_US << i;
}

/* Counts n events that took `us` each. */
static inline void histogram_add(struct histogram *h, uint64_t us, uint64_t n) {
  const uint64_t firsts =
      us > 0 ? (us - 1) / HISTOGRAM_FIRST_US : 0; /* widths of the first bucket, below `us` */
  const size_t bucket = firsts > 0 ? 64 - (size_t)__builtin_clzll(firsts) : 0;
  h->counts[bucket < HISTOGRAM_BUCKETS ? bucket : HISTOGRAM_BUCKETS] += n;
  h->sum_us += us * n;
}

/* The limit that has made a node's history shorter than --history. */
enum history_limit { HISTORY_NOT_LIMITED, HISTORY_LIMITED_BY_BYTES, HISTORY_LIMITED_BY_DISK };

struct history_measures {
  uint64_t seconds;  /* --history; 0: the node keeps none */
  uint64_t since_ms; /* the oldest moment in it, since 1970 */
  uint64_t reach_s;  /* from then until now */
  uint64_t bytes, bytes_max;
  enum history_limit limit;
  /* The revision before a drop or bulk change, which the disk had no room to keep for --history; 0: none. */
  uint64_t lost_revision;

  /* For the forecast of an undo. */
  uint64_t capacity_bytes; /* the free space, and the node's log, snapshots and history; 0: not known */
  uint64_t earlier_bytes;  /* of history that the undo of a new change would need */
  uint64_t segment_bytes;  /* of one file of the log */
};

/* The results of the scrub (disk/scrub.h), since the process started. */
struct scrub_measures {
  uint64_t passes;      /* that have read all files */
  uint64_t read_bytes;  /* by all passes */
  uint64_t damaged_n;   /* files that are damaged now */
  uint64_t repaired_n;  /* damaged files that were rewritten or dropped */
  uint64_t repaired_ms; /* monotonic: the time of the last repair */
};

struct measures {
  uint64_t now_us; /* monotonic: when the shell last looked at its clock */

  /* A turn is the work of the loop between two looks at its sockets. */
  struct histogram turns;
  uint64_t turn_minute;        /* of now_us, in which the last turn ended */
  uint64_t turn_longest_us[2]; /* of that minute, and of the one before */

  /* Storage on disk only. */
  struct histogram disk_writes; /* of a batch, with its sync */
  uint64_t disk_bytes, disk_free_bytes;
  uint64_t compact_bytes; /* --compact-bytes */
  struct history_measures history;
  struct scrub_measures scrub;

  uint64_t certificate_until_s; /* when the certificate of the HTTP port expires, since 1970 */
  uint64_t certificate_life_s;  /* how long it is valid in all */

  /* The process. */
  uint64_t started_wall_ms; /* since 1970 */
  uint64_t cpu_us;
  uint64_t resident_bytes, virtual_bytes;
  uint64_t memory_max_bytes, memory_left_bytes; /* the process's limit, and the rest of it */
  uint64_t open_files, open_files_max;
};

/* Returns the time as exactly as it is known: without `measures` (NULL) that is in milliseconds. */
static inline uint64_t measures_now_us(const struct measures *measures, uint64_t now_ms) {
  return measures != NULL ? measures->now_us : now_ms * 1000;
}

#endif
