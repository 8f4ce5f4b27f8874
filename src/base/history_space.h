/* How much disk space a node's history leaves free. The disk obeys this rule, and the forecast for an undo
 * predicts with it. */
#ifndef CORACLE_BASE_HISTORY_SPACE_H
#define CORACLE_BASE_HISTORY_SPACE_H

#include "base/bytes.h"

/* Any history leaves a tenth of the disk free, or 1 GiB if that is less. */
static inline uint64_t history_margin_bytes(uint64_t disk_bytes) {
  return smaller_of(disk_bytes / 10, UINT64_C(1) << 30);
}

/* After a bulk change, the history may exceed --history-bytes. The operator has not planned for that, so it
 * leaves other programs as much as the excess, up to a tenth of the disk. */
static inline uint64_t history_excess_margin_bytes(uint64_t disk_bytes, uint64_t excess_bytes) {
  return smaller_of(disk_bytes / 10, excess_bytes);
}

#endif
