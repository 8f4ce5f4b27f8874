/* The fields that show whether two rows with one serial id are the same row: the creation time, and the
 * fields of unique indexes. reused_ids.c compares a backup's rows with the cluster's by them. */
#ifndef CORACLE_CMD_RESTORE_IDENTITY_H
#define CORACLE_CMD_RESTORE_IDENTITY_H

#include "schema/schema.h"
#include "store/command.h"
#include "json/paths.h"

struct identity_field {
  char *name; /* owned */
  enum { COMPARE_EXACTLY, COMPARE_CASELESS, COMPARE_AS_TIME } comparison;
};

/* All zero: no fields. Those beyond JSON_PATHS_MAX are left out. */
struct identity {
  struct json_paths paths;
  struct identity_field fields[JSON_PATHS_MAX]; /* one for each path */
  struct schema *table; /* the cluster's, if it has renamed or removed fields; owned */
};

/* These take valid JSON, and a valid name of an index. */
void identity_add_creation_time(struct identity *, struct slice schema);
void identity_add_unique_index(struct identity *, struct slice name, enum uniqueness);
/* Makes comparisons follow the fields that the cluster's table has renamed. */
void identity_follow_table(struct identity *, struct slice schema);

/* Returns the fields in which two JSON objects differ, as a set of bits. A field that one of them lacks shows
 * nothing, since it was added or removed after the backup. */
uint64_t identity_compare(const struct identity *, struct slice in_backup, struct slice in_cluster);
void identity_close(struct identity *);

#endif
