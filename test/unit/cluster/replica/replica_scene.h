/* Replicas in one process, for tests; what goes between them are the bytes that would go over the wire. Each
 * stream is open while both ends know of it. */
#ifndef CORACLE_TEST_REPLICA_SCENE_H
#define CORACLE_TEST_REPLICA_SCENE_H

#include "replica/replica.h"

#include "base/bytes.h"
#include "peers/internal.h"
#include "store_commands.h"

#include <stdio.h>

enum { REPLICAS = 3, HEARTBEAT_MS = 50, COMPACT_BYTES = 4000, CHUNK_BYTES = 300 };

struct parcel {
  uint64_t from, to;
  struct coracle_raft_message datagram; /* frame.n == 0 */
  struct bytes frame;
};

struct scene {
  uint64_t now_ms;
  struct replica *replicas[REPLICAS + 1]; /* by id */
  uint64_t unpersisted[REPLICAS + 1];
  uint64_t wakeup_ms[REPLICAS + 1];
  bool linked;
  struct queue parcels; /* of struct parcel */
  size_t chunks;        /* seen underway */
  uint64_t writes;
};

static inline struct replica *new_replica(uint64_t id) {
  struct replica_options options = {.raft = {.id = id,
                                             .heartbeat_ms = HEARTBEAT_MS,
                                             .election_timeout_ms = 10 * HEARTBEAT_MS,
                                             .chunk_bytes_max = CHUNK_BYTES},
                                    .compact_bytes = COMPACT_BYTES};
  memcpy(options.store_key, test_hash_key, sizeof options.store_key);
  options.store_key[0] = (uint8_t)id; /* every node has its own */
  return replica_new(&options);
}

static inline void carry_out(struct scene *s, uint64_t id, const struct coracle_raft_effects *effects) {
  if (effects->persist.sequence != 0) s->unpersisted[id] = effects->persist.sequence;
  s->wakeup_ms[id] = effects->wakeup_ms;
  for (size_t i = 0; i < effects->messages_n; i++) {
    const struct coracle_raft_message *message = &effects->messages[i];
    struct parcel parcel = {.from = id, .to = message->to};
    if (message->to > REPLICAS || s->replicas[message->to] == NULL) continue;
    if (raft_message_is_datagram(message)) {
      parcel.datagram = *message;
    } else {
      if (!s->linked) continue;
      s->chunks += message->type == CORACLE_RAFT_SNAPSHOT && message->snapshot.n > 0;
      raft_message_put_frame(&parcel.frame, message);
    }
    *(struct parcel *)queue_push(&s->parcels) = parcel;
  }
}

static inline int try_step(struct scene *s, uint64_t id, struct coracle_raft_event *event) {
  const struct coracle_raft_effects *effects;
  event->now_ms = s->now_ms;
  int error = replica_step(s->replicas[id], event, &effects);
  if (error == 0) carry_out(s, id, effects);
  return error;
}

static inline void step(struct scene *s, uint64_t id, struct coracle_raft_event event) {
  assert_int_equal(try_step(s, id, &event), 0);
}

static inline void deliver(struct scene *s) {
  struct parcel parcel = *(struct parcel *)queue_at(&s->parcels, 0);
  struct coracle_raft_message message = parcel.datagram;
  size_t consumed, needed;
  struct frame frame;
  queue_pop(&s->parcels);
  if (parcel.frame.n > 0) {
    assert_int_equal(frame_next(parcel.frame.data, parcel.frame.n, &consumed, &needed, &frame), 1);
    assert_int_equal(raft_message_from_frame(&frame, parcel.from, parcel.to, &message), 0);
  }
  step(s, parcel.to, (struct coracle_raft_event){.type = CORACLE_RAFT_RECEIVE, .message = &message});
  if (parcel.frame.n > 0) raft_message_close(&message);
  bytes_close(&parcel.frame);
}

/* What one turn of its loop does. */
static inline void turn(struct scene *s, uint64_t id) {
  struct replica *r = s->replicas[id];
  const struct coracle_raft_effects *effects;
  if (s->wakeup_ms[id] <= s->now_ms) step(s, id, (struct coracle_raft_event){.type = CORACLE_RAFT_TIMEOUT});
  replica_begin_turn(r);
  replica_flush(r, s->now_ms, &effects);
  if (effects != NULL) carry_out(s, id, effects);
  while (s->unpersisted[id] != 0) {
    const uint64_t sequence = s->unpersisted[id];
    s->unpersisted[id] = 0;
    step(s, id, (struct coracle_raft_event){.type = CORACLE_RAFT_PERSISTED, .persisted = sequence});
  }
  while (replica_tend(r, s->now_ms, &effects), effects != NULL) carry_out(s, id, effects);
}

/* Turns for everybody, and at most so many parcels. */
static inline void run(struct scene *s, size_t parcels) {
  do
    for (uint64_t id = 1; id <= REPLICAS; id++)
      if (s->replicas[id] != NULL) turn(s, id);
  while (s->parcels.n > 0 && parcels-- > 0 && (deliver(s), true));
}

static inline void settle(struct scene *s) {
  for (size_t i = 0; i == 0 || s->parcels.n > 0; i++) {
    assert_true(i < 1000);
    run(s, 100);
  }
}

static inline void pass_time(struct scene *s, uint64_t ms) {
  for (; ms > 0; ms--) {
    s->now_ms++;
    settle(s);
  }
}

/* Replica 1 leads a cluster of itself. */
static inline struct scene *scene_new(void) {
  struct scene *s = calloc(1, sizeof *s);
  assert_non_null(s);
  s->now_ms = 1000;
  s->parcels = QUEUE_OF(struct parcel);
  s->replicas[1] = new_replica(1);
  const struct coracle_raft_configuration founding = {.members_n = 1, .members = {{.id = 1, .voter = true}}};
  step(s, 1, (struct coracle_raft_event){.type = CORACLE_RAFT_START, .start = {.founding = &founding}});
  settle(s);
  return s;
}

static inline void drop_parcels(struct scene *s) {
  for (; s->parcels.n > 0; queue_pop(&s->parcels))
    bytes_close(&((struct parcel *)queue_at(&s->parcels, 0))->frame);
}

static inline void scene_free(struct scene *s) {
  drop_parcels(s);
  queue_close(&s->parcels);
  for (uint64_t id = 1; id <= REPLICAS; id++) replica_free(s->replicas[id]);
  free(s);
}

static inline void link_up(struct scene *s, uint64_t leader, uint64_t follower, bool up) {
  s->linked = up;
  if (!up) drop_parcels(s);
  const enum coracle_raft_event_type type = up ? CORACLE_RAFT_LINK_UP : CORACLE_RAFT_LINK_DOWN;
  step(s, follower, (struct coracle_raft_event){.type = type, .peer = leader});
  step(s, leader, (struct coracle_raft_event){.type = type, .peer = follower});
}

/* Replica 2 comes in, with nothing, and its stream is opened. */
static inline void join(struct scene *s) {
  struct coracle_raft_configuration next = *coracle_raft_latest_configuration(replica_raft(s->replicas[1]));
  next.members[next.members_n++] = (struct coracle_raft_member){.id = 2};
  s->replicas[2] = new_replica(2);
  s->wakeup_ms[2] = UINT64_MAX;
  step(s, 2, (struct coracle_raft_event){.type = CORACLE_RAFT_START});
  step(s, 1, (struct coracle_raft_event){.type = CORACLE_RAFT_CONF_CHANGE, .configuration = &next});
  link_up(s, 1, 2, true);
}

static inline void propose_command(struct scene *s, const struct command *command) {
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(command));
  command_encode(command, entry->data);
  replica_propose(s->replicas[1], entry, 0, &s->writes);
}

static inline void propose(struct scene *s, uint64_t documents) {
  char id[40], body[200];
  snprintf(id, sizeof id, "document-%llu", (unsigned long long)(s->writes % documents));
  snprintf(body, sizeof body, "{\"n\":%llu,\"padding\":\"%080d\"}", (unsigned long long)s->writes, 0);
  const struct command command = put_command("notes", id, body);
  propose_command(s, &command);
  s->writes++;
}

static inline void write_many(struct scene *s, size_t n, uint64_t documents) {
  struct replica_result result;
  for (size_t i = 0; i < n; i++) {
    propose(s, documents);
    settle(s);
    assert_true(replica_next_result(s->replicas[1], &result));
    assert_int_equal(result.verdict, REPLICA_APPLIED);
    store_result_close(&result.store);
  }
}

static inline struct coracle_raft_status status_of(const struct scene *s, uint64_t id) {
  struct coracle_raft_status status;
  coracle_raft_status(replica_raft(s->replicas[id]), s->now_ms, &status);
  return status;
}

static inline uint64_t snapshot_index(const struct scene *s, uint64_t id) {
  return coracle_raft_snapshot(replica_raft(s->replicas[id]))->index;
}

static inline void assert_same_state(const struct scene *s, uint64_t one, uint64_t other) {
  const struct store *a = replica_store(s->replicas[one]), *b = replica_store(s->replicas[other]);
  assert_int_equal(replica_applied(s->replicas[one]), replica_applied(s->replicas[other]));
  assert_int_equal(store_documents(a), store_documents(b));
  assert_int_equal(store_revision(a), store_revision(b));
  assert_true(state_hash_equal(store_state_hash(a), store_state_hash(b)));
}

#endif
