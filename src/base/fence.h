/* A node's record of recoveries. node/fencing.c has the rules, and disk/fence_file.h the file. */
#ifndef CORACLE_BASE_FENCE_H
#define CORACLE_BASE_FENCE_H

#include "base/cluster_id.h"
#include "base/codec.h"

/* The cluster that `coracle recover` has replaced by a new one, its successor. */
struct predecessor {
  uint8_t cluster[CLUSTER_ID_BYTES]; /* zero: there is none */
  uint64_t member;                   /* the id of the member whose data directory was recovered */
  uint64_t term;                     /* of the last entry in that directory */
  uint64_t wall_ms;                  /* the time of the recovery */
};

enum { FENCE_OVERRULED_MAX = 16 };

/* It has no padding, so memcmp() compares two. The node's own cluster in `fenced_by` marks a copy, and in
 * `overruled` a second history. */
struct fence_record {
  uint8_t cluster[CLUSTER_ID_BYTES]; /* the node's own, to which the rest applies */
  struct predecessor predecessor;
  uint8_t fenced_by[CLUSTER_ID_BYTES];                      /* the successor that stopped it; or zero */
  uint8_t overruled[FENCE_OVERRULED_MAX][CLUSTER_ID_BYTES]; /* successors that cannot, the newest first */
};

/* A copy of a running node is fenced by its own cluster. So older releases refuse to start it too. */
static inline void fence_mark_copy(struct fence_record *record) {
  memcpy(record->fenced_by, record->cluster, CLUSTER_ID_BYTES);
}

static inline bool fence_is_copy(const struct fence_record *record) {
  return !cluster_id_is_none(record->cluster) && cluster_id_equal(record->fenced_by, record->cluster);
}

static inline bool fence_is_overruled(const struct fence_record *record, const uint8_t *successor) {
  for (size_t i = 0; i < FENCE_OVERRULED_MAX; i++)
    if (cluster_id_equal(record->overruled[i], successor)) return true;
  return false;
}

static inline void fence_overrule(struct fence_record *record, const uint8_t *successor) {
  if (fence_is_overruled(record, successor)) return;
  memmove(record->overruled + 1, record->overruled, sizeof record->overruled - CLUSTER_ID_BYTES);
  memcpy(record->overruled[0], successor, CLUSTER_ID_BYTES);
}

/* A node that has refused a leader of another history lists its own cluster among the overruled ones. */
static inline bool fence_knows_fork(const struct fence_record *record) {
  return !cluster_id_is_none(record->cluster) && fence_is_overruled(record, record->cluster);
}

static inline void fence_set_fork(struct fence_record *record, bool is_known) {
  if (is_known) fence_overrule(record, record->cluster);
  for (size_t i = 0; !is_known && i < FENCE_OVERRULED_MAX; i++)
    if (cluster_id_equal(record->overruled[i], record->cluster))
      memset(record->overruled[i], 0, CLUSTER_ID_BYTES);
}

static inline void get_cluster_id(struct reader *r, uint8_t id[CLUSTER_ID_BYTES]) {
  const uint8_t *raw = get_raw(r, CLUSTER_ID_BYTES);
  if (raw != NULL) memcpy(id, raw, CLUSTER_ID_BYTES);
}

static inline void put_predecessor(struct bytes *out, const struct predecessor *predecessor) {
  bytes_append(out, predecessor->cluster, CLUSTER_ID_BYTES);
  put_u64(out, predecessor->member);
  put_u64(out, predecessor->term);
  put_u64(out, predecessor->wall_ms);
}

static inline void get_predecessor(struct reader *r, struct predecessor *predecessor) {
  get_cluster_id(r, predecessor->cluster);
  predecessor->member = get_u64(r);
  predecessor->term = get_u64(r);
  predecessor->wall_ms = get_u64(r);
}

#endif
