/* Reads single values from a member's data in a configuration, without decoding the rest. join/join.h has the
 * layout. These values also tell a start whether its node is alone, before the node exists. */
#ifndef CORACLE_BASE_MEMBER_DATA_H
#define CORACLE_BASE_MEMBER_DATA_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
  MEMBER_VERSION = 1,
  MEMBER_VERSION_WITH_SIZE = 2,
  MEMBER_VERSION_WITH_HOST = 3,
  MEMBER_VERSION_WITH_TLS = 4,
};
enum { MEMBER_FLAG_WAITING = 16, MEMBER_FLAG_STANDBY = 64 };

static inline bool member_version_is_known(uint8_t version) {
  return version >= MEMBER_VERSION && version <= MEMBER_VERSION_WITH_TLS;
}

static inline bool member_data_has_flag(const uint8_t *data, size_t n, uint8_t flag) {
  return n > 1 && member_version_is_known(data[0]) && (data[1] & flag) != 0;
}

/* Returns the cluster's size if a person has set it, and otherwise 0. */
static inline uint8_t member_data_cluster_size(const uint8_t *data, size_t n) {
  const bool has_size = n > 1 && member_version_is_known(data[0]) && data[0] != MEMBER_VERSION;
  return has_size ? data[n - 1] : 0;
}

#endif
