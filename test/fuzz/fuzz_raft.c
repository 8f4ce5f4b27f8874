/* The peers' messages, from their bytes into the consensus core. Whatever they say, the server must keep the
 * rules of raft/invariants.c, and no assertion may fail.
 *
 * The input is a script for one server: messages, and the events that lead it into every role. Most numbers
 * are drawn near the server's own term, round and indexes, since it would drop nearly all others. */
#include "fuzz.h"

#include "peers/internal.h"
#include "raft/core.h"

enum { SELF = 1, SERVERS = 4, ENTRIES_MAX = 3, IMAGE_BYTES = 3 };

static const uint8_t image[IMAGE_BYTES];

/* ---- Drawing values ---- */

static bool draw_bool(struct fuzz_input *in) {
  return fuzz_byte(in) % 2 == 0;
}

static uint64_t draw_id(struct fuzz_input *in) {
  return 1 + fuzz_byte(in) % SERVERS;
}

/* Mostly the value itself, often a neighbour, and rarely any number. */
static uint64_t draw_near(struct fuzz_input *in, uint64_t value) {
  const uint8_t byte = fuzz_byte(in);
  if (byte == UINT8_MAX) return fuzz_u64(in);
  return byte < 192 ? value : value + byte % 8 - 4;
}

static void draw_configuration(struct fuzz_input *in, struct coracle_raft_configuration *configuration) {
  enum { LEARNER = 2, ABSENT = 3, CHOICES = 4 };
  configuration->members_n = 0;
  for (uint64_t id = 1; id <= SERVERS; id++) {
    const unsigned choice = fuzz_byte(in) % CHOICES;
    if (choice == ABSENT) continue;
    configuration->members[configuration->members_n++] =
        (struct coracle_raft_member){.id = id, .voter = choice != LEARNER};
  }
}

static struct coracle_raft_entry *new_command(void) {
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, 1);
  entry->data[0] = 0;
  return entry;
}

static struct coracle_raft_entry *draw_entry(struct fuzz_input *in, uint64_t index, uint64_t term) {
  struct coracle_raft_configuration configuration;
  const bool is_command = draw_bool(in);
  if (!is_command) draw_configuration(in, &configuration);
  struct coracle_raft_entry *entry =
      is_command ? new_command() : coracle_raft_configuration_entry(&configuration);
  entry->index = index;
  entry->term = draw_near(in, term);
  return entry;
}

/* ---- Messages ---- */

static bool step(struct coracle_raft *raft, struct coracle_raft_event event) {
  struct coracle_raft_effects effects;
  return coracle_raft_step(raft, &event, &effects) == 0;
}

static bool decode(const struct coracle_raft_message *sent, const struct bytes *wire,
                   struct coracle_raft_message *received) {
  if (raft_message_is_datagram(sent)) {
    const struct datagram datagram = {.type = (uint8_t)(DATAGRAM_TYPE_RAFT + sent->type),
                                      .from = sent->from,
                                      .to = SELF,
                                      .term = sent->term,
                                      .round = sent->round,
                                      .body = {.at = (const void *)wire->data, .n = wire->n}};
    return raft_message_from_datagram(&datagram, received) == 0;
  }
  struct frame frame;
  size_t consumed, needed;
  return frame_next(wire->data, wire->n, &consumed, &needed, &frame) == 1 &&
         raft_message_from_frame(&frame, sent->from, SELF, received) == 0;
}

/* The message travels as bytes, of which one may change. */
static void deliver(struct coracle_raft *raft, struct fuzz_input *in,
                    const struct coracle_raft_message *sent) {
  struct bytes wire = {0};
  if (raft_message_is_datagram(sent))
    raft_message_put_body(&wire, sent);
  else
    raft_message_put_frame(&wire, sent);
  if (fuzz_byte(in) >= 240 && wire.n > 0) {
    const size_t offset = fuzz_byte(in) % wire.n;
    wire.data[offset] = fuzz_byte(in);
  }
  struct coracle_raft_message received;
  if (decode(sent, &wire, &received)) {
    FUZZ_CHECK(step(raft, (struct coracle_raft_event){.type = CORACLE_RAFT_RECEIVE, .message = &received}));
    raft_message_close(&received);
  }
  bytes_close(&wire);
}

static void receive_append(struct coracle_raft *raft, struct fuzz_input *in, struct coracle_raft_message m) {
  struct coracle_raft_entry *entries[ENTRIES_MAX];
  const size_t n = m.type == CORACLE_RAFT_APPEND ? fuzz_byte(in) % (ENTRIES_MAX + 1) : 0;
  m.append.previous_index = draw_near(in, raft_log_last_index(&raft->log));
  m.append.previous_term = draw_near(in, raft_log_term(&raft->log, m.append.previous_index));
  m.append.commit = draw_near(in, raft->commit_index);
  for (size_t i = 0; i < n; i++) entries[i] = draw_entry(in, m.append.previous_index + 1 + i, m.term);
  m.append.entries = entries;
  m.append.entries_n = n;
  deliver(raft, in, &m);
  for (size_t i = 0; i < n; i++) coracle_raft_entry_unref(entries[i]);
}

static void receive_snapshot(struct coracle_raft *raft, struct fuzz_input *in,
                             struct coracle_raft_message m) {
  struct coracle_raft_snapshot snapshot = {.bytes = fuzz_byte(in) % IMAGE_BYTES};
  snapshot.index = draw_near(in, raft_log_last_index(&raft->log) + 1);
  snapshot.term = draw_near(in, m.term);
  snapshot.configuration_index = draw_near(in, snapshot.index);
  draw_configuration(in, &snapshot.configuration);
  m.snapshot.snapshot = &snapshot;
  m.snapshot.offset = draw_near(in, 0);
  m.snapshot.data = image;
  m.snapshot.n = fuzz_byte(in) % IMAGE_BYTES;
  deliver(raft, in, &m);
}

static void receive_message(struct coracle_raft *raft, struct fuzz_input *in) {
  const uint64_t last = raft_log_last_index(&raft->log);
  struct coracle_raft_message m = {.type = (uint8_t)(1 + fuzz_byte(in) % CORACLE_RAFT_ACKNOWLEDGED)};
  m.from = draw_id(in);
  m.term = draw_near(in, raft->term);
  m.round = draw_near(in, m.type == CORACLE_RAFT_SNAPSHOT_REPLY ? raft->offer_round : raft->round);
  switch (m.type) {
  case CORACLE_RAFT_APPEND:
  case CORACLE_RAFT_ACKNOWLEDGED:
    receive_append(raft, in, m);
    return;
  case CORACLE_RAFT_SNAPSHOT:
    receive_snapshot(raft, in, m);
    return;
  case CORACLE_RAFT_VOTE_REQUEST:
    m.vote_request.pre = draw_bool(in);
    m.vote_request.transfer = draw_bool(in);
    m.vote_request.last_index = draw_near(in, last);
    m.vote_request.last_term = draw_near(in, raft_log_last_term(&raft->log));
    break;
  case CORACLE_RAFT_VOTE_REPLY:
    m.vote_reply.pre = draw_bool(in);
    m.vote_reply.granted = draw_bool(in);
    break;
  case CORACLE_RAFT_HEARTBEAT:
    m.heartbeat.commit = draw_near(in, last);
    m.heartbeat.leader_commit = draw_near(in, last);
    break;
  case CORACLE_RAFT_APPEND_REPLY:
    m.append_reply.success = draw_bool(in);
    m.append_reply.match = m.append_reply.previous_index = draw_near(in, last);
    m.append_reply.conflict_index = draw_near(in, 1);
    m.append_reply.conflict_term = draw_near(in, 0);
    break;
  case CORACLE_RAFT_READ_REQUEST:
    m.read_request.request = draw_near(in, 1);
    break;
  case CORACLE_RAFT_READ_REPLY:
    m.read_reply.request = draw_near(in, raft->read_request);
    m.read_reply.index = draw_near(in, last);
    break;
  case CORACLE_RAFT_SNAPSHOT_REPLY:
    m.snapshot_reply.index = draw_near(in, coracle_raft_snapshot(raft)->index);
    m.snapshot_reply.term = draw_near(in, coracle_raft_snapshot(raft)->term);
    m.snapshot_reply.offset = draw_near(in, IMAGE_BYTES);
    break;
  default: /* the others have no body */
    break;
  }
  deliver(raft, in, &m);
}

/* ---- The server's own events ---- */

/* The core may refuse the event. */
static void take_own_event(struct coracle_raft *raft, struct fuzz_input *in) {
  static const enum coracle_raft_event_type types[] = {
      CORACLE_RAFT_TIMEOUT,        CORACLE_RAFT_PERSISTED,
      CORACLE_RAFT_PROPOSE,        CORACLE_RAFT_CONF_CHANGE,
      CORACLE_RAFT_SNAPSHOT_TAKEN, CORACLE_RAFT_CAMPAIGN,
      CORACLE_RAFT_READ,           CORACLE_RAFT_TRANSFER,
      CORACLE_RAFT_LINK_UP,        CORACLE_RAFT_LINK_UP_CHECKED,
      CORACLE_RAFT_LINK_DOWN};
  struct coracle_raft_event event = {.type = types[fuzz_byte(in) % (sizeof types / sizeof *types)]};
  struct coracle_raft_configuration configuration;
  struct coracle_raft_entry *command = NULL;
  if (event.type == CORACLE_RAFT_TIMEOUT) {
    event.now_ms = raft->now_ms + fuzz_byte(in);
  } else if (event.type == CORACLE_RAFT_PERSISTED) {
    event.persisted = draw_near(in, raft->sequence);
  } else if (event.type == CORACLE_RAFT_PROPOSE) {
    command = new_command();
    event.propose.entries = &command;
    event.propose.entries_n = 1;
  } else if (event.type == CORACLE_RAFT_CONF_CHANGE) {
    draw_configuration(in, &configuration);
    event.configuration = &configuration;
  } else if (event.type == CORACLE_RAFT_SNAPSHOT_TAKEN) {
    event.snapshot_taken.index = draw_near(in, raft->commit_index);
    event.snapshot_taken.bytes = IMAGE_BYTES;
    event.snapshot_taken.tag = 0;
  } else {
    event.peer = draw_id(in);
  }
  if (!step(raft, event) && command != NULL) coracle_raft_entry_unref(command);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  static const struct coracle_raft_configuration alone = {1, {{.id = SELF, .voter = true}}};
  const struct coracle_raft_options options = {
      .id = SELF, .heartbeat_ms = 10, .election_timeout_ms = 100, .trailing_bytes = 1};
  struct fuzz_input in = {data, data + n};
  struct coracle_raft *raft;
  FUZZ_CHECK(coracle_raft_new(&options, &raft) == 0);
  const struct coracle_raft_event start = {
      .type = CORACLE_RAFT_START, .now_ms = 1, .start = {.founding = draw_bool(&in) ? &alone : NULL}};
  FUZZ_CHECK(step(raft, start));
  FUZZ_CHECK(raft->before.term == raft->term); /* the rules are being checked */
  while (in.at < in.end) {
    if (draw_bool(&in))
      receive_message(raft, &in);
    else
      take_own_event(raft, &in);
  }
  coracle_raft_free(raft);
  return 0;
}
