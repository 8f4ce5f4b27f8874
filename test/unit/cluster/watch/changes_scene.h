/* Writes for tests of those who follow them: proposed to the fake replica, and applied at once. */
#ifndef TEST_CHANGES_SCENE_H
#define TEST_CHANGES_SCENE_H

#include "fake_replica.h"
#include "unit.h"

/* Returns its index. */
static inline uint64_t write_command(struct replica *replica, const struct command *command) {
  static int waiter;
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(command));
  struct replica_result result;
  command_encode(command, entry->data);
  replica_propose(replica, entry, 0, &waiter);
  assert_true(fake_replica_finish(replica, REPLICA_APPLIED, &result));
  store_result_close(&result.store);
  return result.index;
}

static inline struct command command_of(enum command_type type, const char *collection, const char *id) {
  return (struct command){.type = type,
                          .collection = slice_of(collection),
                          .id = type != COMMAND_DROP ? slice_of(id) : (struct slice){0},
                          .body = type == COMMAND_PUT ? slice_of("{}") : (struct slice){0}};
}

static inline uint64_t write_one(struct replica *replica, enum command_type type, const char *collection,
                                 const char *id) {
  const struct command command = command_of(type, collection, id);
  return write_command(replica, &command);
}

#endif
