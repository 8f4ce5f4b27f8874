/* For tests that compare a backup with a constant text. */
#ifndef TEST_BACKUP_FIELDS_H
#define TEST_BACKUP_FIELDS_H

#include "api_client.h"

/* Removes the time, the checksum and the cluster from the backup in c->body, which leaves a backup as 0.1.0
 * wrote it. */
static inline const char *without_time_and_checksum(struct client *c) {
  static const char *const fields[] = {",\"time\":\"", ",\"checksum\":\"", ",\"parts\":true,\"cluster\":\"",
                                       ",\"checksum\":\""};
  for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
    char *start = strstr(c->body, fields[i]);
    assert_non_null(start);
    const char *rest = strchr(start + strlen(fields[i]), '"') + 1;
    memmove(start, rest, strlen(rest) + 1);
  }
  c->body_bytes = strlen(c->body);
  return c->body;
}

#endif
