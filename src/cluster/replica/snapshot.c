/* Images of the store: those that others may need, and the one that comes in.
 *
 * Taking an image costs almost nothing: it is a view of the store, and its bytes are made when a peer needs
 * them. So the newest is mostly at hand, and an older one stays until no peer is receiving it. Documents that
 * have changed since are in memory twice, though. Where that becomes too much, or keeps memory from being
 * given back, the newest is dropped as well, and another is taken when a peer asks for it.
 *
 * With durable storage an image goes there before the core hears of it, so there is always one to start with.
 * It goes the way of an image that a leader sends, and makes room for such a one.
 *
 * An image that comes in becomes a store of its own beside the one that serves, chunk after chunk, and takes
 * its place when it is complete. Where there is no memory for both, the one that serves is dropped first.
 * Memory that is no longer needed is released a little at a time. */
#include "replica/internal.h"

#include "base/memory.h"
#include "store/unique.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

void snapshots_init(struct replica *r, const struct replica_options *options) {
  static const uint64_t COMPACT_BYTES_DEFAULT = (uint64_t)64 * 1024 * 1024;
  const uint64_t compact_bytes = options->compact_bytes;
  r->snapshots =
      (struct snapshots){.compact_bytes = compact_bytes != 0 ? compact_bytes : COMPACT_BYTES_DEFAULT,
                         .durable = options->durable,
                         .requests = QUEUE_OF(struct coracle_raft_chunk_request),
                         .retired_views = QUEUE_OF(struct store_view *),
                         .retired_stores = QUEUE_OF(struct store *)};
  memcpy(r->snapshots.store_key, options->store_key, sizeof r->snapshots.store_key);
}

/* ---- Releasing ---- */

void replica_retire_view(struct replica *r, struct store_view *view) {
  *(struct store_view **)queue_push(&r->snapshots.retired_views) = view;
}

void snapshots_replace_store(struct replica *r, struct store *store) {
  struct memory_account account = *store_account(r->store);
  account.promised_bytes = 0; /* an image stands for the next entry too */
  store_set_account(store, account);
  *(struct store **)queue_push(&r->snapshots.retired_stores) = r->store;
  r->store = store;
  newest_references_drop(r);
}

static bool has_retired(const struct snapshots *s) {
  return s->retired_views.n > 0 || s->retired_stores.n > 0;
}

bool replica_is_releasing(const struct replica *r) {
  return has_retired(&r->snapshots) || store_is_busy(r->store) || r->defragmenter.has_work;
}

static void release(struct snapshots *s, size_t records) {
  struct store_view **view = queue_at(&s->retired_views, 0);
  struct store **store = queue_at(&s->retired_stores, 0);
  if (view != NULL && store_view_free_step(*view, records)) queue_pop(&s->retired_views);
  if (store != NULL && store_free_step(*store, records)) queue_pop(&s->retired_stores);
}

static void drop_image(struct replica *r, size_t i) {
  struct snapshots *s = &r->snapshots;
  image_encoder_free(s->images[i].encoder);
  replica_retire_view(r, s->images[i].view);
  memmove(s->images + i, s->images + i + 1, (--s->images_n - i) * sizeof *s->images);
}

static void drop_newest(struct replica *r) {
  r->snapshots.own = OWN_NONE;
  drop_image(r, r->snapshots.images_n - 1);
}

static void drop_incoming(struct replica *r) {
  struct store *store = image_decoder_abandon(r->snapshots.incoming);
  if (store != NULL) *(struct store **)queue_push(&r->snapshots.retired_stores) = store;
  r->snapshots.incoming = NULL;
}

void snapshots_close(struct replica *r) {
  struct snapshots *s = &r->snapshots;
  while (s->images_n > 0) drop_image(r, 0);
  drop_incoming(r);
  while (has_retired(s)) release(s, SIZE_MAX);
  queue_close(&s->requests);
  queue_close(&s->retired_views);
  queue_close(&s->retired_stores);
  bytes_close(&s->chunk);
  bytes_close(&s->stored);
}

/* The most memory that the image's outdated documents take. */
static uint64_t kept_bytes(const struct replica *r, const struct image *image) {
  return smaller_of(store_outdated_bytes(r->store) - image->outdated_bytes,
                    store_view_numbers(image->view)->bytes);
}

/* Whether the image must stay for a peer that is receiving it. A standby may take days, and must not cost the
 * memory that writes need. So it holds an image only while that takes at most `spare_bytes`. */
static bool is_sent(const struct replica *r, const struct image *image, uint64_t spare_bytes) {
  struct coracle_raft_status status;
  coracle_raft_status(r->raft, 0, &status);
  for (size_t i = 0; i < status.peers_n; i++)
    if (status.peers[i].snapshot_index == image->index &&
        (!coracle_raft_is_standby(r->raft, status.peers[i].id) || kept_bytes(r, image) <= spare_bytes))
      return true;
  return false;
}

/* The length of an image of the store. */
static uint64_t image_bytes(const struct store *store) {
  return IMAGE_HEADER_BYTES + IMAGE_RECORD_BYTES * store_documents(store) + store_bytes(store) +
         IMAGE_KEY_BYTES * store_idempotency_key_count(store);
}

uint64_t replica_image_bytes(const struct replica *r) {
  return image_bytes(r->store);
}

static uint64_t state_bytes(const struct store *store) {
  return image_bytes(store) + store_unique_memory_bytes(store);
}

bool replica_has_shrunk(const struct replica *r) {
  return state_bytes(r->store) < r->snapshots.peak_bytes - r->snapshots.peak_bytes / 16;
}

void replica_discard_log(struct replica *r) {
  r->snapshots.peak_bytes = 0;
  r->snapshots.discard_index =
      r->applied > coracle_raft_snapshot(r->raft)->index ? r->applied : r->applied + 1;
}

uint64_t replica_discarded_index(const struct replica *r) {
  const uint64_t index = r->snapshots.discard_index;
  return coracle_raft_snapshot(r->raft)->index >= index ? index : 0;
}

/* Whether the newest image keeps too many outdated documents in memory. An image that a peer is receiving, or
 * that is not on the disk yet, is no burden. */
static bool newest_is_a_burden(const struct replica *r) {
  enum { SHRUNK_BYTES_MIN = 2 * 1024 * 1024 };
  const struct snapshots *s = &r->snapshots;
  if (s->images_n == 0 || s->own != OWN_NONE || is_sent(r, &s->images[s->images_n - 1], r->limits.log_bytes))
    return false;
  const struct image *image = &s->images[s->images_n - 1];
  const uint64_t kept = kept_bytes(r, image), bytes = store_bytes(r->store);
  if (kept > r->limits.log_bytes || (kept > s->compact_bytes && kept > image_bytes(r->store) / 2))
    return true;
  /* Giving memory back can wait for a peer that may resume, and for a disk without room for another image. */
  if (r->now_ms < s->in_demand_until_ms || s->refused_log_bytes > 0) return false;
  const bool has_shrunk = store_view_numbers(image->view)->bytes > bytes + bytes / 8 + SHRUNK_BYTES_MIN;
  /* `kept` leaves out the heads of documents and the nodes of trees, which outweigh small documents. */
  return has_shrunk || (r->limits.is_short && kept > 0) || defragment_is_hindered_by_views(r);
}

bool replica_snapshot_covers_forget(const struct replica *r) {
  return coracle_raft_snapshot(r->raft)->index >= store_forget_revision(r->store);
}

void snapshots_tidy(struct replica *r) {
  enum {
    RELEASED_PER_TURN = 1024
  }; /* records: a millisecond, where the system is slow to take memory back */
  struct snapshots *s = &r->snapshots;
  if (state_bytes(r->store) > s->peak_bytes) s->peak_bytes = state_bytes(r->store);
  /* An image that comes in, and is behind the log by now, will not be continued: see struct
   * coracle_raft_persist. */
  if (s->incoming != NULL && r->applied >= s->incoming_index) drop_incoming(r);
  /* A peer that is receiving an image from before a forget starts again with the newest. */
  const uint64_t sent_from = replica_snapshot_covers_forget(r) ? store_forget_revision(r->store) : 0;
  for (size_t i = 0; i + 1 < s->images_n;)
    if (coracle_raft_snapshot(r->raft)->index == s->images[i].index ||
        (s->images[i].index >= sent_from &&
         is_sent(r, &s->images[i], store_account(r->store)->left[MEMORY_FOR_BUILDS])))
      i++;
    else
      drop_image(r, i);
  if (newest_is_a_burden(r)) drop_image(r, s->images_n - 1);
  release(s, RELEASED_PER_TURN);
}

/* ---- Taking an image ---- */

/* Returns the oldest entry of the log that a connected follower still needs; UINT64_MAX: there is none. */
static uint64_t first_needed_index(const struct replica *r, const struct coracle_raft_status *status) {
  uint64_t first = UINT64_MAX;
  for (size_t i = 0; status->role == CORACLE_RAFT_LEADER && i < status->peers_n; i++) {
    const struct coracle_raft_peer_status *peer = &status->peers[i];
    const uint64_t next = (peer->snapshot_index > peer->match ? peer->snapshot_index : peer->match) + 1;
    if (peer->id != r->id && peer->link && next >= status->first_index) first = smaller_of(first, next);
  }
  return first;
}

/* If this server's snapshot came without the members, the log has to bring them first. */
static bool knows_members(const struct replica *r) {
  struct coracle_raft_snapshot described;
  return coracle_raft_describe_snapshot(r->raft, r->applied, &described) != CORACLE_RAFT_EINVALID;
}

uint64_t snapshots_droppable_bytes(const struct replica *r) {
  const struct snapshots *s = &r->snapshots;
  const uint64_t snapshot_index = coracle_raft_snapshot(r->raft)->index;
  struct coracle_raft_status status;
  if (r->applied <= snapshot_index || r->is_emptied || s->incoming != NULL) return 0;
  if (s->refused_log_bytes > 0 || s->images_n == IMAGES_MAX || !knows_members(r)) return 0;
  coracle_raft_status(r->raft, 0, &status);
  const uint64_t bytes = log_memory_bytes(&status, status.log_bytes);
  /* A follower that is behind the last snapshot may keep all trailing entries. Small ones count double. */
  const bool is_held = first_needed_index(r, &status) <= snapshot_index;
  return bytes - smaller_of(bytes, is_held ? 2 * s->trailing_bytes : 0);
}

/* A follower asks only once for an image that is gone, and then waits for the next snapshot. */
static bool follower_awaits_image(const struct replica *r) {
  struct coracle_raft_status status;
  if (!r->snapshots.is_owed) return false;
  coracle_raft_status(r->raft, 0, &status);
  for (size_t i = 0; status.role == CORACLE_RAFT_LEADER && i < status.peers_n; i++) {
    const struct coracle_raft_peer_status *peer = &status.peers[i];
    /* The log still lists an entry that cannot be loaded, but only an image can take its place. */
    const bool needs_image =
        peer->match + 1 < status.first_index || peer->match < r->evicted.unreadable_index;
    if (peer->id != r->id && peer->link && needs_image) return true;
  }
  return false;
}

/* Returns true if the core's snapshot can be made again from the store. */
static bool store_equals_snapshot(const struct replica *r) {
  const struct coracle_raft_snapshot *snapshot = coracle_raft_snapshot(r->raft);
  return r->applied == snapshot->index && snapshot->configuration.members_n > 0;
}

/* An image is due when the log has grown beyond compact_bytes, and beyond the image that would take its
 * place. Taking one costs almost nothing, so what counts is how much has to be sent to a follower that comes
 * later. The log counts more where memory is short, also if it is evicted: a start reads all of it. Where a
 * peer waits for an image, entries cannot be loaded, or the log must be dropped, nothing else counts. */
bool snapshots_are_due(const struct replica *r) {
  enum { REFUSED_AGAIN_MS = 3000 }; /* a disk that had room for the log does not tell when it has more */
  const struct snapshots *s = &r->snapshots;
  struct coracle_raft_status status;
  const bool repairs = s->repair_index != 0 && r->applied >= s->repair_index;
  const bool may_have_space = s->refused_log_bytes == 0 || r->now_ms >= s->refused_ms + REFUSED_AGAIN_MS;
  if (s->images_n == IMAGES_MAX || s->own != OWN_NONE || s->incoming != NULL) return false;
  if (r->applied <= coracle_raft_snapshot(r->raft)->index)
    return repairs && may_have_space && store_equals_snapshot(r);
  /* A voter without which nothing is committed may wait for an image, and the log does not grow then. So
   * another is tried whenever one asks, though there was no room for the last. */
  const bool log_must_go = r->evicted.unreadable_index > coracle_raft_snapshot(r->raft)->index ||
                           !replica_snapshot_covers_forget(r) ||
                           replica_discarded_index(r) != s->discard_index || s->frees_disk || repairs;
  if (!s->wanted && !(may_have_space && (log_must_go || follower_awaits_image(r)))) {
    coracle_raft_status(r->raft, 0, &status);
    if (s->refused_log_bytes > 0 && status.log_bytes <= s->refused_log_bytes + s->compact_bytes) return false;
    const bool is_short =
        status.log_bytes > s->trailing_bytes && status.log_bytes - s->trailing_bytes > r->limits.log_bytes;
    const bool is_long = status.log_bytes > s->compact_bytes && status.log_bytes > image_bytes(r->store);
    /* A start applies its log first, or the snapshot would drop only a part of it. */
    const bool must_shrink = r->limits.is_short &&
                             (r->applied >= r->restored_index || !replica_is_behind(r)) &&
                             snapshots_droppable_bytes(r) >= r->limits.log_drop_bytes;
    if (!is_short && !is_long && !must_shrink) return false;
  }
  return knows_members(r);
}

static const struct image *add_image(struct replica *r, uint64_t index) {
  assert(r->snapshots.images_n < IMAGES_MAX);
  struct image *image = &r->snapshots.images[r->snapshots.images_n++];
  image->index = index;
  image->outdated_bytes = store_outdated_bytes(r->store);
  image->view = store_view_take(r->store);
  image->encoder = image_encoder_new(image->view);
  return image;
}

void snapshots_take(struct replica *r) {
  struct snapshots *s = &r->snapshots;
  /* A repair may store an image again that is still at hand. Peers that are receiving it continue. */
  if (s->images_n == 0 || s->images[s->images_n - 1].index != r->applied) add_image(r, r->applied);
  s->own = s->durable ? OWN_TO_STORE : OWN_STORED;
  s->own_snapshot.index = 0;
  s->own_written = 0;
  s->own_shortens_log = r->limits.is_short;
  s->is_owed = s->is_owed || s->wanted;
  s->wanted = false;
}

bool replica_is_storing_snapshot(const struct replica *r) {
  return r->snapshots.own != OWN_NONE;
}

bool replica_store_image(struct replica *r, struct coracle_raft_persist *persist) {
  /* Each chunk is synced, which takes as long for less. The memory that a chunk passes through is new at
   * first, and the kernel takes its time to provide it, so chunks grow to their size. */
  enum { FIRST_CHUNK_BYTES = 128 * 1024, CHUNK_BYTES_MAX = 1024 * 1024 };
  struct snapshots *s = &r->snapshots;
  struct coracle_raft_snapshot *snapshot = &s->own_snapshot;
  if (s->own != OWN_TO_STORE) return false;
  const struct image *image = &s->images[s->images_n - 1];
  if (snapshot->index == 0) {
    if (image->index == coracle_raft_snapshot(r->raft)->index)
      *snapshot = *coracle_raft_snapshot(r->raft);
    else if (coracle_raft_describe_snapshot(r->raft, image->index, snapshot) != 0)
      return false; /* the core refuses as long as the log up to there is not durable */
    snapshot->bytes = image_encoder_bytes(image->encoder);
    snapshot->tag = image_encoder_tag(image->encoder);
  }
  if (s->own_written == snapshot->bytes) {
    s->own = OWN_STORED;
    return false;
  }

  const uint64_t grown_bytes = FIRST_CHUNK_BYTES + s->own_written / 2;
  const size_t chunk_bytes = grown_bytes < CHUNK_BYTES_MAX ? (size_t)grown_bytes : CHUNK_BYTES_MAX;
  s->stored.n = 0;
  uint8_t *out = bytes_reserve(&s->stored, chunk_bytes);
  s->stored.n = image_encoder_read(image->encoder, s->own_written, out, chunk_bytes);
  *persist = (struct coracle_raft_persist){
      .chunk = {.snapshot = snapshot, .offset = s->own_written, .data = s->stored.data, .n = s->stored.n}};
  s->own_written += s->stored.n;
  persist->chunk.installs = persist->chunk.keep_log = s->own_written == snapshot->bytes;
  return true;
}

bool replica_image_refused(struct replica *r) {
  struct snapshots *s = &r->snapshots;
  struct coracle_raft_status status;
  /* If storage got nothing of the newest image yet, it has refused another one. */
  if (s->own != OWN_TO_STORE || s->own_written == 0) return false;
  const bool is_retry = replica_forget_lacks_space(r) ||
                        (s->refused_log_bytes > 0 && (s->is_owed || s->frees_disk || s->repair_index != 0));
  coracle_raft_status(r->raft, 0, &status);
  s->refused_log_bytes = status.log_bytes > 0 ? status.log_bytes : 1; /* a repair may have an empty log */
  s->refused_ms = r->now_ms;
  drop_newest(r);
  return !is_retry;
}

void replica_storage_has_room(struct replica *r) {
  r->snapshots.refused_log_bytes = 0;
}

void replica_compact_for_disk(struct replica *r, bool is_wanted) {
  r->snapshots.frees_disk = is_wanted;
}

void replica_snapshot_for_repair(struct replica *r, uint64_t index) {
  r->snapshots.repair_index = index;
}

bool replica_forget_lacks_space(const struct replica *r) {
  return r->snapshots.refused_log_bytes > 0 && !replica_snapshot_covers_forget(r);
}

/* ---- Telling the core, and sending ---- */

/* Returns the oldest entry that may stay in the log behind a new snapshot. */
static uint64_t first_trailing_index(const struct replica *r) {
  const struct snapshots *s = &r->snapshots;
  const uint64_t forget_index = store_forget_revision(r->store);
  const uint64_t first = forget_index > s->discard_index ? forget_index : s->discard_index + 1;
  struct coracle_raft_status status;
  if (!s->own_shortens_log && !r->limits.is_short) return first;
  coracle_raft_status(r->raft, 0, &status);
  const uint64_t needed = first_needed_index(r, &status);
  return needed > first ? needed : first;
}

/* Answers the oldest request for a chunk. No bytes at all say that the image is gone. */
static void answer_request(struct replica *r, struct coracle_raft_event *event) {
  enum { IN_DEMAND_MS = 10000 };
  struct snapshots *s = &r->snapshots;
  const struct coracle_raft_chunk_request request =
      *(const struct coracle_raft_chunk_request *)queue_at(&s->requests, 0);
  queue_pop(&s->requests);
  s->in_demand_until_ms = r->now_ms + IN_DEMAND_MS;
  /* No newer snapshot can be taken while nothing more is applied, but the store still equals this one. */
  const struct coracle_raft_snapshot *newest = coracle_raft_snapshot(r->raft);
  const bool is_dropped = s->images_n == 0 || s->images[s->images_n - 1].index < newest->index;
  if (is_dropped && r->applied == newest->index && !r->is_emptied) snapshots_keep(r, newest);
  size_t i = 0;
  while (i < s->images_n &&
         (s->images[i].index != request.index || image_encoder_tag(s->images[i].encoder) != request.tag))
    i++;
  s->chunk.n = 0;
  if (i == s->images_n) {
    s->wanted = true;
  } else {
    uint8_t *out = bytes_reserve(&s->chunk, request.bytes_max);
    s->chunk.n = image_encoder_read(s->images[i].encoder, request.offset, out, request.bytes_max);
  }
  event->type = CORACLE_RAFT_SNAPSHOT_CHUNK;
  event->chunk.peer = request.peer;
  event->chunk.index = request.index;
  event->chunk.offset = request.offset;
  event->chunk.data = s->chunk.data;
  event->chunk.n = s->chunk.n;
}

void replica_tend(struct replica *r, uint64_t now_ms, const struct coracle_raft_effects **effects) {
  struct snapshots *s = &r->snapshots;
  struct coracle_raft_event event = {.now_ms = now_ms};
  *effects = NULL;
  const bool has_entries = evicted_answer(r, &event);
  if (has_entries || s->requests.n > 0) {
    if (!has_entries) answer_request(r, &event);
    int error = replica_core_step(r, &event);
    if (error == CORACLE_RAFT_ENOMEM) memory_exhausted();
    assert(error == 0);
  } else if (s->own == OWN_STORED) {
    const struct image *image = &s->images[s->images_n - 1];
    s->own = OWN_NONE;
    s->refused_log_bytes = 0;
    if (image->index == coracle_raft_snapshot(r->raft)->index) return; /* a repair has stored it again */
    event.type = CORACLE_RAFT_SNAPSHOT_TAKEN;
    event.snapshot_taken.index = image->index;
    event.snapshot_taken.bytes = image_encoder_bytes(image->encoder);
    event.snapshot_taken.tag = image_encoder_tag(image->encoder);
    coracle_raft_limit_trailing(r->raft, first_trailing_index(r));
    if (replica_core_step(r, &event) != 0) {
      /* The core refuses while the log here is not durable up to the image. It will be, and then another is
       * taken. */
      drop_newest(r);
      return;
    }
    s->is_owed = false;
  } else {
    return;
  }
  replica_carry_out(r);
  *effects = &r->effects;
}

/* ---- Receiving ---- */

/* If this node continued without the image, or with a part of it, it would differ from the others for good.
 */
static void check(bool good, uint64_t index) {
  if (good) return;
  fprintf(stderr,
          "coracle: cannot load the snapshot of log index %llu: it is damaged, or a newer version of Coracle "
          "wrote it. If the other nodes are newer, upgrade this node.\n",
          (unsigned long long)index);
  _exit(1);
}

struct store *snapshots_receive(struct replica *r, const struct coracle_raft_persist *persist) {
  struct snapshots *s = &r->snapshots;
  const uint64_t index = persist->chunk.snapshot->index;
  struct store *store = NULL;
  if (s->own != OWN_NONE) drop_newest(r);
  if (persist->chunk.offset == 0) {
    drop_incoming(r);
    s->incoming = image_decoder_new(s->store_key);
    s->incoming_index = index;
    s->incoming_bytes = persist->chunk.snapshot->bytes;
  }
  assert(s->incoming != NULL && s->incoming_index == index);
  check(image_decoder_feed(s->incoming, persist->chunk.data, persist->chunk.n) == 0, index);
  s->incoming_received = persist->chunk.offset + persist->chunk.n;
  s->turn_received += persist->chunk.n;
  if (!persist->chunk.installs) return NULL;
  check(image_decoder_finish(s->incoming, &store) == 0, index);
  drop_incoming(r);
  return store;
}

/* A node that receives an image lacks entries that are committed. So it cannot lead, and answers no reads
 * until the image is installed. The image also stands for the entries that there was no memory to apply. */
static void drop_store(struct replica *r) {
  struct snapshots *s = &r->snapshots;
  if (s->own != OWN_NONE) drop_newest(r);
  while (s->images_n > 0) drop_image(r, 0);
  term_marks_save(r);
  snapshots_replace_store(r, store_new(s->store_key));
  r->is_emptied = true;
  s->emptied_commit = r->committed;
  reads_store_emptied(r);
}

void snapshots_drop_store_for(struct replica *r, uint64_t index) {
  if (r->is_emptied || replica_is_behind(r) || index <= r->committed) return;
  if (r->snapshots.incoming_index != index) drop_incoming(r);
  r->snapshots.incoming_index = index;
  drop_store(r);
}

/* A node without any memory takes no chunk, so it has to make room before the first. */
void snapshots_heed_offer(struct replica *r, const struct coracle_raft_message *offer) {
  if (r->limits.image_bytes > 0) return;
  for (size_t i = 0; i < r->effects.messages_n; i++) {
    const struct coracle_raft_message *reply = &r->effects.messages[i];
    const bool is_accepted = reply->type == CORACLE_RAFT_SNAPSHOT_REPLY && reply->term == offer->term;
    if (!is_accepted || reply->snapshot_reply.offset > 0) continue;
    drop_incoming(r);
    r->snapshots.incoming_index = reply->snapshot_reply.index;
    if (!r->is_emptied) drop_store(r);
  }
}

uint64_t replica_incoming_rest_bytes(const struct replica *r) {
  const struct snapshots *s = &r->snapshots;
  if (s->incoming == NULL) return 0;
  const struct store *known = r->is_emptied ? image_decoder_store(s->incoming) : r->store;
  const uint64_t rest = s->incoming_bytes - s->incoming_received;
  /* In memory a document takes a little more than in the image. Unique indexes are assumed to stay alike. */
  const uint64_t unique_percent = 100 * store_unique_memory_bytes(known) / (store_bytes(known) + 1);
  return rest + rest / 4 + rest / 100 * unique_percent;
}

void snapshots_make_room(struct replica *r) {
  if (r->is_emptied || replica_is_behind(r)) return;
  if (replica_incoming_rest_bytes(r) > r->limits.image_bytes) drop_store(r);
}

bool replica_is_emptied(const struct replica *r) {
  return r->is_emptied;
}

bool replica_is_lost(const struct replica *r) {
  return r->is_emptied && r->snapshots.emptied_commit < r->committed;
}

uint64_t replica_incoming_image(const struct replica *r, uint64_t *received) {
  const struct snapshots *s = &r->snapshots;
  *received = s->incoming != NULL ? s->incoming_received : 0;
  return s->incoming != NULL ? s->incoming_bytes : 0;
}

struct store *snapshots_restore(struct replica *r, const struct coracle_raft_snapshot *snapshot,
                                const struct replica_image *image) {
  struct image_decoder *decoder = image_decoder_new(r->snapshots.store_key);
  struct store *store = NULL;
  struct slice piece;
  for (;;) {
    if (!image->next(image->context, &piece)) {
      fprintf(stderr, "coracle: cannot read the snapshot of log index %llu from the data directory\n",
              (unsigned long long)snapshot->index);
      _exit(1);
    }
    if (piece.n == 0) break;
    check(image_decoder_feed(decoder, piece.at, piece.n) == 0, snapshot->index);
  }
  check(image_decoder_finish(decoder, &store) == 0, snapshot->index);
  image_decoder_free(decoder);
  r->snapshots.wanted = image->lacks_members;
  return store;
}

void snapshots_keep(struct replica *r, const struct coracle_raft_snapshot *snapshot) {
  /* A node that installs an image does not lead, so it sends its own images to nobody. */
  if (r->snapshots.images_n == IMAGES_MAX) drop_image(r, 0);
  const struct image *image = add_image(r, snapshot->index);
  check(image_encoder_tag(image->encoder) == snapshot->tag &&
            image_encoder_bytes(image->encoder) == snapshot->bytes,
        snapshot->index);
}
