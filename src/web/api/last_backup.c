#include "api/last_backup.h"

#include "api/exchange.h"

struct last_backup *api_last_backup(struct api *api) {
  static const struct endpoint_state_type type = {.bytes = sizeof(struct last_backup)};
  return api_endpoint_state(api, &type);
}

static bool is_future(uint64_t wall_ms, uint64_t now_wall_ms) {
  return wall_ms > now_wall_ms + LAST_BACKUP_SKEW_MS;
}

uint64_t last_backup_time_ms(const struct last_backup *last, const uint8_t *cluster, uint64_t now_wall_ms) {
  const bool is_of_cluster = memcmp(last->cluster, cluster, CLUSTER_ID_BYTES) == 0;
  return is_of_cluster && !is_future(last->wall_ms, now_wall_ms) ? last->wall_ms : 0;
}

void last_backup_record(struct last_backup *last, const uint8_t *cluster, uint64_t now_wall_ms,
                        uint64_t wall_ms) {
  if (cluster_id_is_none(cluster) || is_future(wall_ms, now_wall_ms)) return;
  if (wall_ms <= last_backup_time_ms(last, cluster, now_wall_ms)) return;
  memcpy(last->cluster, cluster, CLUSTER_ID_BYTES);
  last->wall_ms = wall_ms;
}
