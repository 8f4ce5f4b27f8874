#include "api/last_backup.h"

#include "api/exchange.h"

struct last_backup *api_last_backup(struct api *api) {
  static const struct endpoint_state_type type = {.bytes = sizeof(struct last_backup)};
  return api_endpoint_state(api, &type);
}

static bool is_future(uint64_t wall_ms, uint64_t now_wall_ms) {
  return wall_ms > now_wall_ms + LAST_BACKUP_SKEW_MS;
}

static bool is_of_cluster(const struct last_backup *last, const uint8_t *cluster) {
  return memcmp(last->cluster, cluster, CLUSTER_ID_BYTES) == 0;
}

uint64_t last_backup_time_ms(const struct last_backup *last, const uint8_t *cluster, uint64_t now_wall_ms) {
  return is_of_cluster(last, cluster) && !is_future(last->wall_ms, now_wall_ms) ? last->wall_ms : 0;
}

uint64_t last_backup_copied_ms(const struct last_backup *last, const uint8_t *cluster, uint64_t now_wall_ms) {
  return is_of_cluster(last, cluster) && !is_future(last->copied_ms, now_wall_ms) ? last->copied_ms : 0;
}

void last_backup_record(struct last_backup *last, const uint8_t *cluster, uint64_t now_wall_ms,
                        uint64_t wall_ms) {
  if (cluster_id_is_none(cluster) || is_future(wall_ms, now_wall_ms)) return;
  if (wall_ms <= last_backup_time_ms(last, cluster, now_wall_ms)) return;
  last->copied_ms = last_backup_copied_ms(last, cluster, now_wall_ms);
  memcpy(last->cluster, cluster, CLUSTER_ID_BYTES);
  last->wall_ms = wall_ms;
}

void last_backup_record_copy(struct last_backup *last, const uint8_t *cluster, uint64_t now_wall_ms,
                             uint64_t wall_ms) {
  last_backup_record(last, cluster, now_wall_ms, wall_ms);
  if (wall_ms > last_backup_time_ms(last, cluster, now_wall_ms)) return; /* that has ignored the time */
  if (wall_ms > last_backup_copied_ms(last, cluster, now_wall_ms)) last->copied_ms = wall_ms;
}
