#include "outbox/outbox.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/memory.h"

enum { ARENA_KEPT_BYTES = 256 * 1024, LOG_LINE_BYTES_MAX = 960, OUT_KEPT_BYTES = 64 * 1024 };

/* An effect as queued: bytes and text lie in the arena. */
struct queued_effect {
  struct node_effect effect;
  size_t arena_at;
  bool has_bytes;
  bool dropped;                  /* its stream has ended meanwhile */
  struct persist_copy *persists; /* owned; effect.persist points into it; NULL: no PERSIST */
};

/* ---- Effects ---- */

void outbox_open(struct outbox *o, uint64_t now_ms) {
  *o = (struct outbox){.now_ms = now_ms, .effects = QUEUE_OF(struct queued_effect)};
  list_init(&o->streams);
  list_init(&o->dirty);
}

void outbox_close(struct outbox *o) {
  struct queued_effect *queued;
  for (size_t i = 0; (queued = queue_at(&o->effects, i)) != NULL; i++) persist_copy_free(queued->persists);
  persist_copy_free(o->lent_persist);
  queue_close(&o->effects);
  bytes_close(&o->arena);
}

struct node_effect *outbox_push(struct outbox *o, enum node_effect_type type, struct node_stream *stream) {
  struct queued_effect *queued = queue_push(&o->effects);
  queued->effect.type = type;
  queued->effect.stream = stream;
  return &queued->effect;
}

static void push_bytes(struct outbox *o, struct node_effect *effect, const void *data, size_t n) {
  struct queued_effect *queued = CONTAINER_OF(effect, struct queued_effect, effect);
  queued->arena_at = o->arena.n;
  queued->has_bytes = true;
  queued->effect.n = n;
  bytes_append(&o->arena, data, n);
}

void outbox_send(struct outbox *o, const struct address *to, const struct bytes *datagram) {
  struct node_effect *effect = outbox_push(o, NODE_SEND, NULL);
  effect->to = *to;
  push_bytes(o, effect, datagram->data, datagram->n);
}

void outbox_event(struct outbox *o, enum event_kind event, enum node_log_level level, const char *format,
                  ...) {
  char line[LOG_LINE_BYTES_MAX];
  va_list args;
  va_start(args, format);
  vsnprintf(line, sizeof line, format, args);
  va_end(args);
  struct node_effect *effect = outbox_push(o, NODE_LOG, NULL);
  effect->level = level;
  effect->event = event;
  push_bytes(o, effect, line, strlen(line) + 1);
  bytes_append(&o->arena, "", 1); /* no fields yet */
  if (event != EVENT_NONE) outbox_log_text(o, "event", event_name(event));
}

static void add_field(struct outbox *o, char kind, const char *name, const char *value) {
  const struct queued_effect *line = queue_at(&o->effects, o->effects.n - 1);
  assert(line->effect.type == NODE_LOG);
  o->arena.n--; /* the NUL that ended the fields so far */
  bytes_append(&o->arena, &kind, 1);
  bytes_append(&o->arena, name, strlen(name) + 1);
  bytes_append(&o->arena, value, strlen(value) + 1);
  bytes_append(&o->arena, "", 1);
}

void outbox_log_number(struct outbox *o, const char *name, uint64_t value) {
  char digits[24];
  snprintf(digits, sizeof digits, "%" PRIu64, value);
  add_field(o, NODE_FIELD_NUMBER, name, digits);
}

void outbox_log_text(struct outbox *o, const char *name, const char *value) {
  add_field(o, NODE_FIELD_TEXT, name, value);
}

bool outbox_next(struct outbox *o, struct node_effect *effect) {
  for (;;) {
    struct queued_effect *queued = queue_at(&o->effects, 0);
    if (queued != NULL && queued->dropped) {
      queue_pop(&o->effects);
      continue;
    }
    if (queued != NULL) {
      *effect = queued->effect;
      if (queued->has_bytes) effect->data = o->arena.data + queued->arena_at;
      if (effect->type == NODE_LOG) {
        effect->text = (const char *)effect->data;
        effect->fields = effect->text + effect->n;
      }
      o->lent_persist = queued->persists;
      queue_pop(&o->effects);
      return true;
    }
    if (o->arena.capacity > ARENA_KEPT_BYTES) bytes_close(&o->arena);
    o->arena.n = 0;

    /* The queue is empty: now the streams' output leaves. */
    struct list_link *link = list_first(&o->dirty);
    if (link == NULL) return false;
    struct node_stream *stream = CONTAINER_OF(link, struct node_stream, dirty);
    list_remove(link);
    if (stream->out.n == 0) { /* only the closing is left */
      assert(stream->close_when_flushed);
      outbox_stream_close(o, stream);
      continue;
    }
    if (stream->finish_output != NULL) stream->finish_output(stream);
    if (stream->undrained_bytes == 0) stream->undrained_since_ms = o->now_ms;
    stream->undrained_bytes += stream->out.n;
    stream->written_ms = o->now_ms;
    *effect = (struct node_effect){
        .type = NODE_WRITE, .stream = stream, .data = stream->out.data, .n = stream->out.n};
    o->lent = stream;
    if (stream->close_when_flushed) outbox_stream_close(o, stream);
    return true;
  }
}

void outbox_take_back(struct outbox *o) {
  struct node_stream *stream = o->lent;
  persist_copy_free(o->lent_persist);
  o->lent_persist = NULL;
  if (stream == NULL) return;
  o->lent = NULL;
  stream->out.n = 0;
  if (stream->out.capacity > OUT_KEPT_BYTES) bytes_close(&stream->out);
}

/* ---- Streams ---- */

void *node_stream_user(const struct node_stream *stream) {
  return stream->user;
}

void node_stream_set_user(struct node_stream *stream, void *user) {
  stream->user = user;
}

void node_stream_set_client(struct node_stream *stream, const struct address *client) {
  stream->client = *client;
}

void node_stream_set_encrypted(struct node_stream *stream) {
  stream->is_encrypted = true;
}

bool node_stream_ends_at_once(const struct node_stream *stream) {
  return stream->ends_at_once;
}

struct node_stream *outbox_stream_new(struct outbox *o, enum stream_kind kind, void *owner) {
  struct node_stream *stream = memory_zalloc(sizeof *stream);
  stream->serial = ++o->streams_made;
  stream->kind = kind;
  stream->owner = owner;
  stream->deadline_ms = UINT64_MAX;
  list_append(&o->streams, &stream->link);
  return stream;
}

void outbox_stream_free(struct outbox *o, struct node_stream *stream) {
  struct queued_effect *queued;
  for (size_t i = 0; (queued = queue_at(&o->effects, i)) != NULL; i++)
    if (queued->effect.stream == stream) queued->dropped = true;
  if (o->lent == stream) o->lent = NULL;
  if (list_is_linked(&stream->dirty)) list_remove(&stream->dirty);
  list_remove(&stream->link);
  bytes_close(&stream->in);
  bytes_close(&stream->out);
  free(stream);
}

void outbox_stream_touch(struct outbox *o, struct node_stream *stream) {
  if (stream->closing || list_is_linked(&stream->dirty)) return;
  if (stream->out.n > 0 || stream->close_when_flushed) list_append(&o->dirty, &stream->dirty);
}

void outbox_stream_close(struct outbox *o, struct node_stream *stream) {
  if (stream->closing) return;
  stream->closing = true;
  if (list_is_linked(&stream->dirty)) list_remove(&stream->dirty);
  outbox_push(o, NODE_CLOSE, stream);
}

void outbox_stream_close_after_flush(struct outbox *o, struct node_stream *stream) {
  stream->close_when_flushed = true;
  outbox_stream_touch(o, stream);
}

void outbox_stream_pause(struct outbox *o, struct node_stream *stream, bool pause) {
  if (stream->closing || stream->paused == pause) return;
  stream->paused = pause;
  outbox_push(o, pause ? NODE_PAUSE : NODE_RESUME, stream);
}

/* ---- Storage: to the disk ---- */

/* Data on its way to the disk. */
struct unstored {
  uint64_t sequence;      /* the node's */
  uint64_t core_sequence; /* the core's; 0: an identity, or data of a core before */
  size_t bytes;
};

void storage_open(struct storage *s, struct outbox *outbox, bool is_durable, uint64_t id,
                  const uint8_t *cluster) {
  *s = (struct storage){
      .outbox = outbox, .is_durable = is_durable, .id = id, .unstored = QUEUE_OF(struct unstored)};
  memcpy(s->cluster, cluster, CLUSTER_ID_BYTES);
}

void storage_close(struct storage *s) {
  queue_close(&s->unstored);
}

/* Gives the data its sequence, and with durable storage to the disk. It completes `persist`. */
static void put(struct storage *s, struct node_persist persist) {
  const struct coracle_raft_persist *raft = persist.raft;
  size_t bytes = sizeof(struct persist_copy);
  if (raft != NULL) {
    bytes += raft->chunk.n;
    for (size_t i = 0; i < raft->entries_n; i++) bytes += sizeof **raft->entries + raft->entries[i]->bytes;
  }
  if (s->unstored.n == 0) s->moved_ms = s->outbox->now_ms;
  struct unstored *unstored = queue_push(&s->unstored);
  unstored->sequence = ++s->sequence;
  unstored->core_sequence = raft != NULL ? raft->sequence : 0;
  unstored->bytes = bytes;
  s->unstored_bytes += bytes;
  if (s->identity_due) s->identity = s->sequence;
  if (s->is_durable) {
    struct persist_copy *copy = persist_copy_new(raft);
    copy->persist.sequence = s->sequence;
    copy->persist.identity = s->identity_due;
    copy->persist.id = s->id;
    memcpy(copy->persist.cluster, s->cluster, CLUSTER_ID_BYTES);
    copy->persist.own_image = persist.own_image;
    copy->persist.may_take_spare = persist.may_take_spare;
    copy->persist.begins_segment = persist.begins_segment;
    copy->persist.forget_revision = persist.forget_revision;
    struct node_effect *effect = outbox_push(s->outbox, NODE_PERSIST, NULL);
    effect->persist = &copy->persist;
    CONTAINER_OF(effect, struct queued_effect, effect)->persists = copy;
  }
  s->identity_due = false;
}

void storage_persist(struct storage *s, const struct coracle_raft_persist *raft) {
  if (raft->sequence != 0) put(s, (struct node_persist){.raft = raft});
}

void storage_persist_start(struct storage *s, const struct coracle_raft_persist *raft) {
  assert(s->identity_due && raft->sequence == 0); /* so every message of the core waits for it */
  put(s, (struct node_persist){.raft = raft});
}

/* Data that the core does not know of takes the core's sequence of the data before it. */
static uint64_t last_core_sequence(const struct storage *s) {
  const struct unstored *before = queue_at(&s->unstored, s->unstored.n - 1);
  return before != NULL ? before->core_sequence : 0;
}

uint64_t storage_persist_image(struct storage *s, const struct coracle_raft_persist *chunk) {
  struct coracle_raft_persist raft = *chunk;
  raft.sequence = last_core_sequence(s);
  put(s, (struct node_persist){.raft = &raft, .own_image = true, .may_take_spare = s->full});
  return s->sequence;
}

uint64_t storage_persist_forget(struct storage *s, uint64_t revision) {
  const struct coracle_raft_persist nothing = {.sequence = last_core_sequence(s)};
  put(s, (struct node_persist){.raft = &nothing, .forget_revision = revision});
  return s->sequence;
}

uint64_t storage_begin_segment(struct storage *s) {
  const struct coracle_raft_persist nothing = {.sequence = last_core_sequence(s)};
  put(s, (struct node_persist){.raft = &nothing, .begins_segment = true});
  return s->sequence;
}

void storage_begin_identity(struct storage *s, uint64_t id, const uint8_t *cluster) {
  struct unstored *unstored;
  for (size_t i = 0; (unstored = queue_at(&s->unstored, i)) != NULL; i++) unstored->core_sequence = 0;
  s->persisted_core = 0;
  s->identity_due = true;
  s->id = id;
  memcpy(s->cluster, cluster, CLUSTER_ID_BYTES);
}

void storage_end_identity(struct storage *s) {
  if (s->identity_due) put(s, (struct node_persist){0});
}

struct persist_copy *persist_copy_new(const struct coracle_raft_persist *raft) {
  struct persist_copy *copy = memory_zalloc(sizeof *copy);
  if (raft == NULL) return copy;
  copy->raft = *raft;
  copy->persist.raft = &copy->raft;
  if (raft->entries_n > 0) copy->entries = memory_alloc(raft->entries_n * sizeof *copy->entries);
  for (size_t i = 0; i < raft->entries_n; i++) copy->entries[i] = coracle_raft_entry_ref(raft->entries[i]);
  copy->raft.entries = copy->entries;
  if (raft->chunk.snapshot == NULL) return copy;
  copy->snapshot = memory_alloc(sizeof *copy->snapshot);
  *copy->snapshot = *raft->chunk.snapshot;
  copy->raft.chunk.snapshot = copy->snapshot;
  copy->chunk = memory_alloc(raft->chunk.n > 0 ? raft->chunk.n : 1);
  if (raft->chunk.n > 0) memcpy(copy->chunk, raft->chunk.data, raft->chunk.n);
  copy->raft.chunk.data = copy->chunk;
  return copy;
}

void persist_copy_free(struct persist_copy *copy) {
  if (copy == NULL) return;
  for (size_t i = 0; i < copy->raft.entries_n; i++) coracle_raft_entry_unref(copy->entries[i]);
  free(copy->entries);
  free(copy->snapshot);
  free(copy->chunk);
  free(copy);
}

/* ---- Storage: on the disk ---- */

uint64_t storage_sequence_of(const struct storage *s, uint64_t core_sequence) {
  uint64_t sequence = s->identity;
  if (core_sequence <= s->persisted_core) return sequence; /* a vote does not wait for a log behind it */
  for (size_t i = s->unstored.n; i-- > 0;) {
    const struct unstored *unstored = queue_at(&s->unstored, i);
    if (unstored->core_sequence < core_sequence) break;
    sequence = unstored->sequence;
  }
  return sequence;
}

bool storage_has(const struct storage *s, uint64_t sequence) {
  return sequence <= s->persisted;
}

uint64_t storage_persisted(struct storage *s, uint64_t sequence) {
  uint64_t core_sequence = 0;
  assert(sequence <= s->sequence);
  if (sequence <= s->persisted) return 0;
  s->persisted = sequence;
  s->moved_ms = s->outbox->now_ms;
  for (const struct unstored *first;
       (first = queue_at(&s->unstored, 0)) != NULL && first->sequence <= sequence;) {
    if (first->core_sequence != 0) core_sequence = s->persisted_core = first->core_sequence;
    s->unstored_bytes -= first->bytes;
    queue_pop(&s->unstored);
  }
  return core_sequence;
}

bool storage_set_full(struct storage *s, bool full) {
  if (s->full == full) return false;
  s->full = full;
  s->moved_ms = s->outbox->now_ms; /* the waiting data has begun to wait for another thing */
  return true;
}

bool storage_is_behind(const struct storage *s) {
  return s->unstored_bytes >= UNSTORED_BYTES_MAX;
}

/* Returns when the disk counts as hanging, if nothing becomes durable until then; UINT64_MAX: never. */
static uint64_t hangs_from_ms(const struct storage *s) {
  const bool waits = s->unstored.n > 0 && !s->full;
  return waits ? s->moved_ms + STORAGE_HANGS_MS : UINT64_MAX;
}

enum storage_condition storage_condition(const struct storage *s) {
  if (s->full) return STORAGE_FULL;
  return s->outbox->now_ms >= hangs_from_ms(s) ? STORAGE_HANGS : STORAGE_FINE;
}

uint64_t storage_wakeup_ms(const struct storage *s) {
  const uint64_t at_ms = hangs_from_ms(s);
  return at_ms > s->outbox->now_ms ? at_ms : UINT64_MAX;
}
