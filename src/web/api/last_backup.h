/* The time of the cluster's last whole backup, as far as this node knows.
 *
 * It is not in the log: a backup must work while writes do not. So
 * the node that served the backup records it, the nodes tell each other (peers_exchange_backup_time()), and
 * each keeps the time in a file (net/last_backup.c). The latest time wins. A time in the future is ignored,
 * or one node's wrong clock would hide for years that the backups have stopped. */
#ifndef CORACLE_API_LAST_BACKUP_H
#define CORACLE_API_LAST_BACKUP_H

#include "base/cluster_id.h"

enum { LAST_BACKUP_SKEW_MS = 5 * 60 * 1000 }; /* how far another node's clock may be ahead */

struct last_backup {
  uint8_t cluster[CLUSTER_ID_BYTES]; /* the cluster that was backed up; a node can move to another */
  uint64_t wall_ms;                  /* Unix time of the backup's documents; 0 if no backup is known */
  uint64_t copied_ms;                /* the same for the last backup that was copied to another host */
};

struct api;
/* Returns the node's record, which lives as long as the api. */
struct last_backup *api_last_backup(struct api *);

/* Returns the time of that cluster's last backup, or 0 if none is known. */
uint64_t last_backup_time_ms(const struct last_backup *, const uint8_t *cluster, uint64_t now_wall_ms);
/* Records a backup of that cluster, unless a later one is known. */
void last_backup_record(struct last_backup *, const uint8_t *cluster, uint64_t now_wall_ms, uint64_t wall_ms);
/* The same two for backups that were copied to another host. The command that copies them is a setting of one
 * host, so only this time shows that the copies have ended with that host. */
uint64_t last_backup_copied_ms(const struct last_backup *, const uint8_t *cluster, uint64_t now_wall_ms);
void last_backup_record_copy(struct last_backup *, const uint8_t *cluster, uint64_t now_wall_ms,
                             uint64_t wall_ms);

#endif
