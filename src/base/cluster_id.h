/* Cluster ids. A node draws 16 random bytes when it founds a cluster, and overwrites ten of them:
 *
 *   offset  bytes
 *   0       6      the founding time in milliseconds since 1970, big-endian, as in a UUID of version 7
 *   6       3      CLUSTER_ID_SIGNATURE, which says that the next byte is not random
 *   9       1      the protocol version that the cluster starts at
 *
 * `coracle recover` puts the last four bytes of the old cluster's id at offset 6 instead.
 *
 * An id of all zeros means "no cluster". */
#ifndef CORACLE_BASE_CLUSTER_ID_H
#define CORACLE_BASE_CLUSTER_ID_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

enum { CLUSTER_ID_BYTES = 16, CLUSTER_ID_TEXT_BYTES = 2 * CLUSTER_ID_BYTES + 1 };
enum { CLUSTER_ID_SIGNATURE_OFFSET = 6, CLUSTER_ID_PROTOCOL_OFFSET = 9 };
#define CLUSTER_ID_SIGNATURE "\xc0\x7a\xc1" /* 1 in 16 million fully random ids matches by chance */

static inline bool cluster_id_is_none(const uint8_t id[CLUSTER_ID_BYTES]) {
  static const uint8_t none[CLUSTER_ID_BYTES];
  return memcmp(id, none, sizeof none) == 0;
}

static inline bool cluster_id_equal(const uint8_t a[CLUSTER_ID_BYTES], const uint8_t b[CLUSTER_ID_BYTES]) {
  return memcmp(a, b, CLUSTER_ID_BYTES) == 0;
}

enum { CLUSTER_ID_TAIL_BYTES = 4, CLUSTER_ID_TAIL_OFFSET = CLUSTER_ID_BYTES - CLUSTER_ID_TAIL_BYTES };

static inline void cluster_id_set_recovered_from(uint8_t id[CLUSTER_ID_BYTES], const uint8_t *old) {
  memcpy(id + CLUSTER_ID_SIGNATURE_OFFSET, old + CLUSTER_ID_TAIL_OFFSET, CLUSTER_ID_TAIL_BYTES);
}

/* Unrelated ids can match by chance, so this is no reason to stop a cluster. */
static inline bool cluster_id_is_recovered_from(const uint8_t id[CLUSTER_ID_BYTES], const uint8_t *old) {
  return memcmp(id + CLUSTER_ID_SIGNATURE_OFFSET, old + CLUSTER_ID_TAIL_OFFSET, CLUSTER_ID_TAIL_BYTES) == 0;
}

static inline void cluster_id_set_created_ms(uint8_t id[CLUSTER_ID_BYTES], uint64_t wall_ms) {
  for (size_t i = CLUSTER_ID_SIGNATURE_OFFSET; i-- > 0; wall_ms >>= 8) id[i] = (uint8_t)wall_ms;
}

/* Returns when the cluster was created. The result is meaningless for the first release's all-random ids. */
static inline uint64_t cluster_id_created_ms(const uint8_t id[CLUSTER_ID_BYTES]) {
  uint64_t wall_ms = 0;
  for (size_t i = 0; i < CLUSTER_ID_SIGNATURE_OFFSET; i++) wall_ms = wall_ms << 8 | id[i];
  return wall_ms;
}

static inline void cluster_id_set_protocol_version(uint8_t id[CLUSTER_ID_BYTES], uint8_t protocol) {
  memcpy(id + CLUSTER_ID_SIGNATURE_OFFSET, CLUSTER_ID_SIGNATURE, sizeof CLUSTER_ID_SIGNATURE - 1);
  id[CLUSTER_ID_PROTOCOL_OFFSET] = protocol;
}

/* Returns the protocol version that the cluster starts at. Returns 0 if the id does not hold one, because an
 * older release or 'coracle recover' created the cluster. */
static inline uint64_t cluster_id_protocol_version(const uint8_t id[CLUSTER_ID_BYTES]) {
  const uint8_t *signature = id + CLUSTER_ID_SIGNATURE_OFFSET;
  const bool is_signed = memcmp(signature, CLUSTER_ID_SIGNATURE, sizeof CLUSTER_ID_SIGNATURE - 1) == 0;
  return is_signed ? id[CLUSTER_ID_PROTOCOL_OFFSET] : 0;
}

/* Writes the id in hexadecimal digits and returns `text`. */
static inline const char *cluster_id_to_hex(const uint8_t id[CLUSTER_ID_BYTES],
                                            char text[CLUSTER_ID_TEXT_BYTES]) {
  static const char digits[] = "0123456789abcdef"; /* snprintf() is too slow for every response */
  for (size_t i = 0; i < CLUSTER_ID_BYTES; i++) {
    text[2 * i] = digits[id[i] >> 4];
    text[2 * i + 1] = digits[id[i] & 15];
  }
  text[CLUSTER_ID_TEXT_BYTES - 1] = '\0';
  return text;
}

#endif
