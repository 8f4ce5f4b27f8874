/* The limits, the states and the levels of log lines of a node, for all modules that name them. */
#ifndef CORACLE_BASE_NODE_H
#define CORACLE_BASE_NODE_H

#include <stdbool.h>
#include <stdint.h>

enum {
  NODE_NAME_BYTES_MAX = 64,
  WRITE_TOKEN_BYTES = 32, /* a node makes a token at each start; a client that sends it may write there */

  /* The work of one turn, in units of about one byte of JSON that is looked at. From NODE_TURN_UNITS on,
   * everything that can wait does. The rest stays below NODE_TURN_UNITS_MAX, whatever clients ask for, with
   * documents of up to a mebibyte. The exception is the entry of a cascade or of a large delete: its
   * documents, at most COMMAND_CASCADE_MAX, leave the store in one turn. */
  NODE_TURN_UNITS = 128 * 1024,
  NODE_TURN_UNITS_MAX = 6 * NODE_TURN_UNITS,
  NODE_TURN_ACCEPTS_MAX = 16, /* new connections of a turn; the others wait in the kernel */
};

/* The part of the log that stays at a snapshot, for followers that are a little behind. The core counts it as
 * its log, and the disk keeps its segments. */
static inline uint64_t trailing_bytes_of(uint64_t compact_bytes) {
  return compact_bytes / 4;
}

enum node_log_level { NODE_LOG_ERROR, NODE_LOG_WARN, NODE_LOG_INFO, NODE_LOG_DEBUG };

/* How a node's disk and memory are. A follower reports the first five to its leader, by these numbers
 * (docs/internals/wire-format.md).
 *
 * Each shortage of memory adds to the one before. Refusing begins early, since more than documents is to
 * come: the log until the next snapshot, the memory of that snapshot, and requests under way. */
enum storage_condition {
  STORAGE_FINE = 0,
  STORAGE_FULL = 1,         /* the disk has no room for more than the data under way */
  STORAGE_HANGS = 2,        /* for some seconds nothing that was given to the disk has become durable */
  STORAGE_MEMORY_SHORT = 3, /* the disk is fine, but documents may not grow */
  STORAGE_MEMORY_FULL = 4,  /* nor be replaced, until a snapshot has taken the place of the log */
  STORAGE_MEMORY_OUT = 5,   /* nor is more taken from a leader; reported as MEMORY_FULL */
  STORAGE_IN_MEMORY,        /* the node keeps its data in memory only */
  STORAGE_UNKNOWN,          /* another node has not reported it */
};

/* Why a node's files store no writes, whatever space its disk has. A follower reports these numbers too. */
enum files_condition {
  FILES_USABLE = 0,
  FILES_DAMAGED = 1, /* writes wait for a repair; the node also reports STORAGE_FULL */
  FILES_GONE = 2,    /* the data directory is gone. The node still votes and replicates, but keeps nothing */
};

/* The space that a data directory takes, and has left. */
struct disk_space {
  bool is_measured;          /* free_bytes and disposable_bytes are known */
  bool is_blocked;           /* a write waits for space, and so does all that comes after it */
  bool has_spare;            /* the next segment is allocated */
  bool lacks_inodes;         /* the file system has free space, but cannot create a file */
  uint64_t volume_bytes;     /* the size of the file system */
  uint64_t free_bytes;       /* of the file system */
  uint64_t disposable_bytes; /* of the history and other files that a new snapshot may delete to fit */
  uint64_t snapshot_index;   /* of the snapshot in force */
  uint64_t segment_bytes;    /* of one segment */
  uint64_t closed_bytes;     /* of the segments that this snapshot needs, without the current one */
  uint64_t closed_index;     /* of the last entry in those */
  uint64_t unwritten_bytes;  /* that the current segment can still take */
  uint64_t appended_bytes;   /* to the log by this process */

  /* The node's part in repairing damaged files (node/repair.c). */
  bool repair_needs_segment; /* the log must continue in a new segment; a repair_index comes before that */
  uint64_t repair_index; /* a new snapshot of at least this index makes them needless; 0: none is needed */
};

/* The part of a forget that the disk has left undone. The node then asks it again. */
enum forget_remainder {
  FORGET_REMAINDER_NONE,
  FORGET_REMAINDER_TIDYING,      /* files are still being deleted, in steps between the batches */
  FORGET_REMAINDER_HISTORY,      /* some file of the history cannot be deleted */
  FORGET_REMAINDER_HIDDEN_FILES, /* the file system has kept deleted files under hidden names */
};

#endif
