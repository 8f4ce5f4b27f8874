/* Tests each part of a backup (backup.h) before the restore takes any of its lines.
 *
 * A second reader goes through the request's body ahead of the restore's own, up to the next checksum. So a
 * part is not copied: it stays in the body until the restore's reader has followed. */
#ifndef CORACLE_TRANSFER_RESTORE_PARTS_H
#define CORACLE_TRANSFER_RESTORE_PARTS_H

#include "api/exchange.h"
#include "transfer/backup.h"
#include "transfer/import_reader.h"

/* The room in the body for a part, beside its last line. An editor may have changed its line ends. */
enum { RESTORE_PART_AHEAD_BYTES = 2 * BACKUP_PART_BYTES };

/* All zero at first. */
struct restore_parts {
  struct backup_verifier verifier; /* the restore itself feeds it, until `reads_ahead` is set */
  bool reads_ahead;
  struct import_reader ahead;
  uint64_t tested_lines; /* the lines up to this number have their checksum */
  bool has_ended;        /* the last line is among them */
  bool is_damaged;       /* the part behind them, up to line `ahead.number`, has a wrong checksum or none */
};

/* Begins to read ahead, behind the first line, which the reader has just taken. */
void restore_parts_begin(struct restore_parts *, const struct import_reader *);
/* Returns IMPORT_DOCUMENT if the reader may go on to its next line. Otherwise it returns what has ended the
 * search for that line's checksum, as import_reader_next() does; IMPORT_END may come with `is_damaged`. */
enum import_found restore_parts_test_next(struct restore_parts *, const struct exchange *,
                                          const struct import_reader *, size_t line_bytes_max,
                                          size_t *budget);
/* Does import_reader_make_room() for both readers. */
void restore_parts_make_room(struct restore_parts *, struct import_reader *, struct api_call *, bool all);

#endif
