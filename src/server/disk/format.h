/* The files of a data directory one by one, as docs/internals/disk-format.md lays them out: for `coracle
 * inspect`, which reads each by itself, and for the files of this module. Nothing here changes anything. */
#ifndef CORACLE_DISK_FORMAT_H
#define CORACLE_DISK_FORMAT_H

#include "disk/disk.h"

enum { DISK_VERSION = 1, STAMP_BYTES = 40 };

/* Every file but `lock` begins with a stamp: the node that it belongs to, and the generation, which grows by
 * one whenever the node takes another identity. The meta files name the generation in force. */
struct stamp {
  uint64_t id;                       /* of the node */
  uint8_t cluster[CLUSTER_ID_BYTES]; /* zero: of none */
  uint64_t generation;               /* from 1 on */
};

/* ---- Meta files ---- */

enum { META_RECORD_BYTES = 96, META_BLOCK_BYTES = 4096, META_FILE_BYTES = 2 * META_BLOCK_BYTES };

struct meta {
  struct stamp stamp;       /* of the identity in force */
  uint64_t sequence;        /* 1, then one more with every write */
  uint64_t start;           /* number of the last start */
  uint64_t term, voted_for; /* 0: for nobody */
  uint64_t segment;         /* the log has a segment of this number or a higher one; 0: it may have none */
  uint64_t snapshot;        /* there is a snapshot of this index or a higher one; 0: there may be none */
};

struct meta_file {
  bool exists;
  uint64_t bytes;         /* META_FILE_BYTES, or it is damaged */
  bool good[2];           /* its blocks: the checksum is right, and the rest of the block is zero */
  struct meta records[2]; /* of the good ones */
};

const char *meta_name(int file); /* 0, 1: "meta-1", "meta-2" */
/* Reads one of them. 0, also when it does not exist or holds nothing good; CORACLE_EDAMAGED when it is no
 * regular file; CORACLE_EIO; CORACLE_ELIMIT (a newer version). */
MUST_CHECK int meta_look(const struct files *, int file, struct meta_file *, struct disk_fault *);
/* Finds the newest record of both files. *damaged_n: bad or outdated records that did no harm.
 * CORACLE_ENOTFOUND when there is no meta file, or only the first of a directory's first start;
 * CORACLE_EDAMAGED when the newest may be lost. */
MUST_CHECK int meta_newest(const struct meta_file looked_at[2], struct meta *, int *damaged_n,
                           struct disk_fault *);
/* The newest record, as meta_look() and meta_newest() tell it. Changes nothing. */
MUST_CHECK int meta_read(const struct files *, struct meta *, int *damaged_n, struct disk_fault *);

/* ---- Segments of the log ---- */

enum log_record_type { LOG_ENTRY = 1, LOG_TRUNCATE = 2, LOG_SNAPSHOT = 3 };

struct log_record {
  enum log_record_type type;
  uint64_t index, term; /* TRUNCATE has no term */
  uint8_t entry_type;   /* ENTRY */
  struct slice data;    /* ENTRY */
  bool keep;            /* SNAPSHOT: the log continues; else it is empty and begins after the snapshot */
};

struct segment_header {
  struct stamp stamp;
  uint64_t number; /* as in its name */
  uint64_t bytes;  /* of the whole file */
  uint64_t chain;  /* header checksum of the last frame before this segment; 0: the log begins here */
  uint64_t last_index,
      last_term;     /* of the log before it; term 0: there is no entry, or its term is not known */
  uint64_t salt;     /* random, so that nobody can foresee checksums */
  uint64_t checksum; /* as read, or as written: the seed of all checksums in the segment */
};

enum segment_end {
  SEGMENT_CLEAN,
  SEGMENT_TORN,    /* a power cut met the last frame, which is left out */
  SEGMENT_DAMAGED, /* the fault says where and how */
};

struct segment_scan {
  struct segment_header header;
  bool header_good;
  uint64_t file_bytes;
  uint64_t frames_n;       /* good ones */
  uint64_t last;           /* offset of the last good frame; 0: there is none */
  uint64_t end;            /* offset of the first byte after it, a multiple of 8 */
  uint64_t chain;          /* its header checksum, or the segment's */
  enum segment_end ending; /* state of the bytes from `end` on */
  uint64_t torn_bytes;     /* TORN: so many from `end` on are not zero, or belong to the frame */
};

struct segment_visitor {
  /* Called for each record of each good frame, in order, with the frame's offset. Reading stops when it
   * returns other than 0. */
  int (*record)(void *argument, const struct log_record *, uint64_t offset);
  void *argument;
  struct bytes *last_frame; /* gets the bytes of the last good frame, up to `end`; may be NULL */
};

/* Reads a whole segment. 0 also for TORN and DAMAGED; the result of `record` where that is not 0;
 * CORACLE_ENOTFOUND, CORACLE_EDAMAGED (no regular file), CORACLE_EIO, CORACLE_ELIMIT (a newer version).
 * Without a visitor it is only scanned. */
MUST_CHECK int segment_read(const struct files *, const char *name, const struct segment_visitor *,
                            struct segment_scan *, struct disk_fault *);

/* ---- Snapshots ---- */

/* Opens the snapshot file of that name, and checks its header and length. CORACLE_EDAMAGED, CORACLE_ELIMIT (a
 * newer version), CORACLE_EIO. */
MUST_CHECK int snapshot_reader_open(const struct files *, const char *name, struct snapshot_reader **,
                                    struct disk_fault *);
const struct stamp *snapshot_reader_stamp(const struct snapshot_reader *);

#endif
