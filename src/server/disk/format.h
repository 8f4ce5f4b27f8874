/* The files of a data directory one by one, as docs/internals/disk-format.md lays them out: for `coracle
 * inspect`, which reads each by itself, and for the files of this module. Nothing here changes anything.
 *
 * A starting node reads the files by the following rules. Since the last sync may have failed, it then
 * rewrites the newest meta record and the log's last frame, and syncs `log/`, `snapshot/`, the data
 * directory and its parent.
 *
 * ---- Meta files ----
 *
 * A block is "good" if its checksum, stamp and zeros are right. The node reads the files by these rules:
 *
 *   1. The directory is new if `log/` and `snapshot/` are empty and no meta file exists. A lone `meta-2`
 *      with sequence 1 and no cluster counts as no meta file. In any other directory, both files must have
 *      8192 bytes and a good block.
 *   2. Of a file's two blocks, the good one with the higher sequence holds the file's record. If a file's
 *      two records differ, a write was torn: their sequences must be two apart, or 1 and 2. An even
 *      sequence must be in `meta-2`, and an odd sequence above 1 in `meta-1`.
 *   3. Of the two files' records, the one with the higher sequence is the "newest". The other record's
 *      sequence must be one lower, unless the records are identical and have sequence 1.
 *   4. The newest record's start number must be at least the other record's. Its generation must be one
 *      higher, or else all of these must hold:
 *      - The stamps are equal.
 *      - The fields term, segment and snapshot have not decreased.
 *      - If the terms are equal, the vote is unchanged or was 0 before.
 *
 * If a file has one good and one bad block, the node reports and overwrites the bad block. If the older
 * file has two different records, the node treats the older record as a bad block.
 *
 * ---- The end of a segment ----
 *
 * At the first position that has no good frame, the reader distinguishes three cases:
 *
 *   - Only zeros follow. The segment ends here.
 *   - The frame's header is good: its magic, offset and header checksum are right. The frame is "torn" if
 *     all of these hold:
 *     - Its chain is right, its length n is valid, and it fits into the file.
 *     - More than z of its sectors are zero. In its first and last sector, only the frame's own bytes
 *       count. Or n exceeds 512 KiB, the records match their checksum, and the end mark is zero.
 *     - Only zeros follow the frame.
 *   - The frame's header is bad. The frame is torn if all of these hold:
 *     - A sector of the header was never written (see below).
 *     - The file's last nonzero byte lies within the longest frame that could begin here.
 *     - No good header stands at a later multiple of 8.
 *     - At least 56 bytes remain in the file.
 *
 * A sector of the header counts as never written in either of two cases:
 *
 *   - The header's first sector is zero from the header on.
 *   - The header spans two sectors, the second sector is zero, and the fields in the first sector are
 *     right. The reader checks magic, n, and, if present, offset, z (at most n/512) and chain.
 *
 * Anything else is damage. A torn frame was never acknowledged. The node leaves it in place, and continues
 * the log in a new segment, chained to the last good frame. So a torn frame may end only the newest
 * segment, or a segment whose successor is chained in this way. Damage looks like a torn frame if it
 * zeroes whole sectors at the end of the newest segment and leaves no later header.
 *
 * ---- Which segments are needed ----
 *
 *   1. The newest segment's number must be at least the newest meta record's field "segment". If no
 *      segment exists, that field must be 0.
 *   2. Replay begins at the "first needed segment", which must exist. Earlier segments are leftovers. The
 *      log can be replayed from a segment if the snapshot holds all entries before that segment. The first
 *      needed segment is the newest such segment. So the field "last index" in its header is:
 *      - below the snapshot's index; or
 *      - equal to the snapshot's index, and the header's last term is not 0; or
 *      - 0, if there is no snapshot.
 *   3. Needed segments have consecutive numbers. Each header's chain and last index must match the end of
 *      the preceding segments. Its last term must match too, if both terms are known.
 *
 * ---- Replaying the records ----
 *
 * The log begins after the last index in the first needed segment's header. The records must obey these
 * rules:
 *
 *   - An ENTRY has the next index, and at least the previous entry's term.
 *   - A TRUNCATE's index is at most the last entry's index plus 1, and above the latest SNAPSHOT record's
 *     index.
 *   - A SNAPSHOT record's index is at least the previous SNAPSHOT record's, and at most the newest
 *     snapshot file's. If the record has that file's index, it also has that file's term.
 *   - If a SNAPSHOT record has keep 1, its index is at most the last entry's. Its term is that of the
 *     entry at its index. If the last entry's term was unknown, the record supplies it.
 *
 * Normally the log contains the newest snapshot's last entry, with the same index and term, or begins
 * right after that entry. Otherwise the node crashed between renaming the snapshot and writing its
 * SNAPSHOT record. The node then drops the whole log, and writes the missing record before any other. No
 * term in the log or snapshot may exceed the newest meta record's term.
 *
 * ---- The commit file ----
 *
 * At startup, the node ignores the file unless all of these hold:
 *
 *   - The checksum is right.
 *   - The stamp equals the newest meta record's stamp.
 *   - The log or the newest snapshot has this index and term.
 *
 * If checksum and stamp are right, but the log's last entry has a lower term, or the same term and a lower
 * index, the node warns that committed entries are lost. In the second case, its whole log is committed.
 * Unless it is the only voter, it installs the position as the file `acknowledged`, if that has no newer one.
 *
 * A power cut may leave the file empty or all zeros. Any other wrong checksum is damage, but does not stop
 * the node.
 *
 * ---- The acknowledged file ----
 *
 * The node installs the file before it answers the leader, so a wrong length or checksum is damage. At
 * startup, the node deletes the file if the log has caught up, or if the file's stamp differs from the
 * newest meta record's stamp. Otherwise it raises its term to the file's, if that is higher. */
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
