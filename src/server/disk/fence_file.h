/* The file `fence-ID` holds a node's record of recoveries, where ID is its cluster's. Most nodes have none.
 * Files of other clusters are ignored. */
#ifndef CORACLE_DISK_FENCE_FILE_H
#define CORACLE_DISK_FENCE_FILE_H

#include "base/fence.h"
#include "disk/files.h"

/* Reads the file of record->cluster. The record stays unchanged if there is none, or after an error. */
MUST_CHECK int fence_file_read(const struct files *, struct fence_record *, struct disk_fault *);
/* Replaces the file atomically and durably. */
MUST_CHECK int fence_file_write(const struct files *, const struct fence_record *, struct disk_fault *);
/* Reads the file past the page cache, and writes it again unless it has that record. */
MUST_CHECK int fence_file_repair(const struct files *, const struct fence_record *, bool *is_rewritten,
                                 struct disk_fault *);

#endif
