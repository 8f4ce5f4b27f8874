/* The memory that a node cannot do without: documents, idempotency keys and the tables of unique indexes.
 *
 * A few bytes of the log may add megabytes to those tables, so each entry is measured twice. The leader
 * counts it before it proposes it, and every node before it applies it. Both try a cheap upper bound first.
 *
 * An entry that does not fit is never skipped or rejected, since all nodes must reach the same state. The
 * node gives up its indexes and searches, and then waits for memory.
 *
 * A large entry also needs memory for its copies, for a moment. The leader counts its own before it proposes
 * the entry, and a follower before it reads the frame. */
#include "replica/internal.h"

#include "base/simulated.h"
#include "store/column_cache.h"
#include "store/field_index.h"
#include "store/search.h"
#include "store/unique.h"

enum {
  DOCUMENT_OVERHEAD_BYTES = 56, /* its head, and its slots in the table and the tree */
  /* Small entries may take so much of the node's last reserve, so that deletions get past them. */
  OVERDRAFT_BYTES = 512 * 1024,
};

static bool decode(const struct coracle_raft_entry *entry, struct command *command) {
  struct command_once once;
  bool has_once;
  return entry != NULL && entry->type == CORACLE_RAFT_COMMAND &&
         command_decode(entry->data, entry->bytes, command, &once, &has_once) == 0;
}

/* ---- The account ---- */

uint64_t replica_essential_bytes(const struct replica *r) {
  const uint64_t bytes = store_bytes(r->store);
  return bytes + bytes / 16 + DOCUMENT_OVERHEAD_BYTES * store_documents(r->store) +
         store_idempotency_key_bytes(r->store) + store_unique_memory_bytes(r->store);
}

static uint64_t incoming_unique_bytes(const struct replica *r) {
  const struct image_decoder *incoming = r->snapshots.incoming;
  return incoming != NULL ? store_unique_memory_bytes(image_decoder_store(incoming)) : 0;
}

/* A restarted node may still apply its log while an image comes in, so both draw on the account. */
static uint64_t drawing_bytes(const struct replica *r) {
  return replica_essential_bytes(r) + incoming_unique_bytes(r);
}

uint64_t replica_memory_left(const struct replica *r, enum memory_use use) {
  return saturating_sub(store_account(r->store)->left[use],
                        saturating_sub(drawing_bytes(r), r->memory.measured_bytes));
}

void entry_memory_reset(struct replica *r) {
  r->memory = (struct entry_memory){.measured_bytes = drawing_bytes(r),
                                    .unique_bytes_max = r->memory.unique_bytes_max};
}

struct replica_demand replica_demand(const struct replica *r) {
  const uint64_t snapshot_bytes = coracle_raft_snapshot(r->raft)->bytes, image_bytes = replica_image_bytes(r);
  return (struct replica_demand){
      /* No start loads both this log and a snapshot that is to replace it. */
      .evicted_bytes = r->is_emptied && !replica_is_lost(r) ? 0 : evicted_bytes(r),
      /* In memory, small documents take half as much again as in an image. */
      .shrunk_bytes = r->snapshots.durable ? saturating_sub(snapshot_bytes, image_bytes) / 2 * 3 : 0,
      .grown_bytes = saturating_sub(image_bytes, snapshot_bytes),
      .droppable_bytes = snapshots_droppable_bytes(r),
      .chunk_bytes = r->memory.chunk_bytes,
      .frame_bytes = r->memory.frame_bytes,
      .is_storing_snapshot = replica_is_storing_snapshot(r),
      .is_waiting = replica_missing_bytes(r) > 0};
}

void replica_limit_memory(struct replica *r, struct replica_limits limits) {
  r->limits = limits;
  store_limit_column_cache(r->store, limits.cache_bytes);
  if (limits.is_short) store_trim_deletions(r->store, limits.deletions_bytes);
}

/* The account includes the cache of scans. A need that reaches into it cannot wait for a measurement. */
static void evict_cache_for(struct replica *r, uint64_t bytes) {
  if (bytes + r->memory.copied_bytes + store_column_cache_bytes(r->store) >
      replica_memory_left(r, MEMORY_FOR_ENTRIES))
    store_limit_column_cache(r->store, 0);
}

/* ---- Incoming images ---- */

static uint64_t unique_bytes(const struct replica *r) {
  return store_unique_memory_bytes(r->store) + incoming_unique_bytes(r);
}

static uint64_t left_for_chunks(const struct replica *r) {
  return saturating_sub(r->memory.unique_bytes_max, unique_bytes(r));
}

void replica_announce_chunk(struct replica *r, const struct coracle_raft_message *message) {
  enum { GROWTH_FACTOR_MAX = 1024, DOCUMENT_BYTES_MAX = 128 * 1024 }; /* in the unique tables */
  const struct snapshots *s = &r->snapshots;
  r->memory.chunk_bytes = 0;
  if (message == NULL) return;
  const uint64_t offset = message->snapshot.offset, n = message->snapshot.n;
  evict_cache_for(r, n * GROWTH_FACTOR_MAX);
  const bool continues = s->incoming != NULL && offset > 0 && offset == s->incoming_received;
  if ((offset > 0 && !continues) || n * GROWTH_FACTOR_MAX + DOCUMENT_BYTES_MAX <= left_for_chunks(r)) return;
  const uint64_t bytes =
      image_decoder_unique_growth_bytes(continues ? s->incoming : NULL, message->snapshot.data, n);
  if (bytes <= left_for_chunks(r)) return;
  r->memory.chunk_bytes = bytes;
  r->memory.chunk_index = message->snapshot.snapshot->index;
}

bool replica_lacks_memory(const struct replica *r) {
  if (r->memory.shortage != SHORTAGE_NONE && !r->is_emptied) return true;
  /* The store cannot make room for an image until its own log is applied, which needs memory too. */
  if (replica_is_behind(r) && replica_incoming_rest_bytes(r) > r->limits.image_bytes) return true;
  return r->memory.frame_bytes > 0 || r->memory.chunk_bytes > left_for_chunks(r);
}

/* ---- Incoming entries ---- */

static uint64_t left_for_copies(const struct replica *r) {
  return saturating_sub(replica_memory_left(r, MEMORY_FOR_ENTRIES), r->memory.copied_bytes);
}

bool replica_announce_frame(struct replica *r, uint64_t frame_bytes, uint64_t buffer_bytes) {
  const uint64_t bytes =
      saturating_sub(replica_copies_bytes(frame_bytes), smaller_of(buffer_bytes, frame_bytes));
  const bool fits = bytes <= left_for_copies(r);
  if (bytes > 0) evict_cache_for(r, bytes);
  if (!fits && r->memory.frame_bytes == 0) r->memory.yields_n = 1;
  RARE_IF(!fits, "a frame does not fit");
  r->memory.frame_bytes = fits ? 0 : bytes;
  return fits;
}

/* This function and the next leave out the store's copy, which counts when the entry is applied. */
void replica_charge_frame(struct replica *r, uint64_t frame_bytes) {
  r->memory.copied_bytes += saturating_sub(replica_copies_bytes(frame_bytes), frame_bytes);
}

/* Beside the log's copy, a leader first has one for the disk and one for each follower. Later it has one in
 * the store, and two for the response. */
bool replica_draw_copies(struct replica *r, uint64_t entry_bytes) {
  enum { LATER_COPIES = 3 };
  const uint64_t first_copies = coracle_raft_latest_configuration(r->raft)->members_n;
  const uint64_t bytes = entry_bytes * (first_copies > LATER_COPIES ? first_copies : LATER_COPIES);
  if (replica_last_proposal(r) == r->applied) r->memory.copied_bytes = 0;
  if (entry_bytes + bytes > left_for_copies(r)) return false;
  r->memory.copied_bytes += bytes;
  evict_cache_for(r, entry_bytes);
  return true;
}

bool replica_wants_measurement(const struct replica *r) {
  return r->memory.copied_bytes > 0 || (replica_lacks_memory(r) && r->memory.shortage != SHORTAGE_WAITING);
}

/* ---- Committed entries ---- */

static uint64_t growth_of_document(const struct store *store, const struct command *write) {
  if (write->type != COMMAND_PUT) return 0;
  const struct store_record *old = store_get(store, write->collection, write->id);
  if (old != NULL) return saturating_sub(write->body.n, old->body_bytes);
  return DOCUMENT_OVERHEAD_BYTES + write->collection.n + write->id.n + write->body.n;
}

/* Notes what the entry adds to the store, unless it is sure to add at most `left_bytes`. */
static void measure_entry(struct entry_memory *m, const struct store *store,
                          const struct coracle_raft_entry *entry, uint64_t left_bytes) {
  /* A write has at least 16 bytes in the log, and at most 32 claims of 4 KB. */
  enum { DOCUMENT_FACTOR_MAX = 5, UNIQUE_FACTOR_MAX = 8 * 1024 };
  const uint64_t documents_bytes_max = (uint64_t)entry->bytes * DOCUMENT_FACTOR_MAX;
  const uint64_t tables_bytes_max =
      store_count_unique_indexes(store) > 0 ? (uint64_t)entry->bytes * UNIQUE_FACTOR_MAX : 0;
  struct command command, write;
  m->index = entry->index;
  m->growth_bytes = m->records_bytes = 0;
  if (documents_bytes_max + tables_bytes_max <= left_bytes || !decode(entry, &command)) return;
  /* A large entry is counted even if it just fits, since others may take memory between its turns. */
  if (documents_bytes_max + store_unique_growth_bytes(store, &command, UNIQUE_BOUND) <= left_bytes / 2)
    return;
  m->growth_bytes = store_unique_growth_bytes(store, &command, UNIQUE_COUNTED);
  m->adds_values = m->growth_bytes > 0;
  m->growth_bytes += growth_of_document(store, &command);
  while (command_next(&command.encoded_operations, &write))
    m->growth_bytes += growth_of_document(store, &write);
  m->unique_bytes_before = store_unique_memory_bytes(store);
  m->records_bytes = entry->bytes > LARGE_ENTRY_BYTES ? entry->bytes : 0;
  m->is_admitted = false;
}

/* A follower does not overdraw for unique values, since the cluster can continue without it. */
static uint64_t left_for_entries(const struct replica *r) {
  const uint64_t left_bytes = replica_memory_left(r, MEMORY_FOR_ENTRIES);
  const uint64_t overdraft_bytes = saturating_sub(OVERDRAFT_BYTES, r->memory.overdrawn_bytes);
  const bool may_overdraw = r->expiry.leads_term != 0 || !r->memory.adds_values;
  return may_overdraw && overdraft_bytes > left_bytes ? overdraft_bytes : left_bytes;
}

/* A staged transaction takes its memory over several turns. */
static uint64_t remaining_growth(const struct replica *r) {
  const struct entry_memory *m = &r->memory;
  if (m->index != r->applied + 1 || r->is_emptied) return 0;
  if (!m->is_admitted && m->records_bytes > m->growth_bytes) return m->records_bytes;
  return saturating_sub(m->growth_bytes,
                        saturating_sub(store_unique_memory_bytes(r->store), m->unique_bytes_before));
}

bool entry_memory_admit(struct replica *r, const struct coracle_raft_entry *entry) {
  struct entry_memory *m = &r->memory;
  const uint64_t left_bytes = replica_memory_left(r, MEMORY_FOR_ENTRIES);
  if (m->index != entry->index)
    measure_entry(m, r->store, entry, saturating_sub(left_bytes, store_column_cache_bytes(r->store)));
  if (m->growth_bytes + m->records_bytes == 0 || (m->is_admitted && remaining_growth(r) <= OVERDRAFT_BYTES))
    return true;
  evict_cache_for(r, remaining_growth(r));
  if (remaining_growth(r) > left_for_entries(r)) {
    RARE("a committed entry does not fit");
    m->shortage = SHORTAGE_FREEING;
    m->yields_n = 1;
    return false;
  }
  if (!m->is_admitted) m->overdrawn_bytes += saturating_sub(m->growth_bytes, left_bytes);
  m->is_admitted = true;
  return true;
}

/* Returns true if memory is about to be freed anyway. A snapshot frees the log only for a while, so it counts
 * only if the need is brief too. */
static bool is_freeing(const struct replica *r, bool is_brief) {
  return replica_is_releasing(r) || store_has_index_work(r->store) || store_has_search_work(r->store) ||
         (is_brief && (replica_is_storing_snapshot(r) || snapshots_are_due(r)));
}

/* Gives up more indexes and searches than the last call, since measurements may be half a second apart, and a
 * node may have a thousand small indexes. Returns false if none was left. */
static bool give_way(struct replica *r) {
  enum { YIELDS_MAX = 64 };
  struct entry_memory *m = &r->memory;
  size_t n = 0;
  while (n < m->yields_n && store_give_way(r->store)) n++;
  m->yields_n = smaller_of(m->yields_n + n, YIELDS_MAX);
  return n > 0;
}

/* Takes one step for the chunk, entry or frame that waits. Only a new measurement shows what it has freed. */
static void free_memory(struct replica *r) {
  struct entry_memory *m = &r->memory;
  if (m->chunk_bytes > 0 && store_account(r->store)->left[MEMORY_FOR_INDEXES] == 0)
    snapshots_drop_store_for(r, m->chunk_index);

  if (remaining_growth(r) <= left_for_entries(r)) m->shortage = SHORTAGE_NONE;
  const bool only_replaces = m->records_bytes > m->growth_bytes;
  if (m->shortage == SHORTAGE_WAITING || (m->shortage == SHORTAGE_FREEING && !is_freeing(r, only_replaces)))
    if (!give_way(r)) m->shortage = SHORTAGE_WAITING;
  RARE_IF(m->shortage == SHORTAGE_WAITING, "a node waits for memory");
  if (m->shortage == SHORTAGE_WAITING) replica_lose_waiting(r);

  /* A frame is not committed yet, but it may be the next that a majority needs. */
  if (m->frame_bytes <= replica_memory_left(r, MEMORY_FOR_ENTRIES)) m->frame_bytes = 0;
  if (m->frame_bytes > 0 && !is_freeing(r, true)) give_way(r);
}

void replica_set_account(struct replica *r, struct memory_account account) {
  struct entry_memory *m = &r->memory;
  const uint64_t left_bytes = smaller_of(account.left[MEMORY_FOR_ENTRIES], INT64_MAX);
  m->measured_bytes = drawing_bytes(r);
  m->copied_bytes = 0;
  if (left_bytes >= OVERDRAFT_BYTES) m->overdrawn_bytes = 0;
  /* The account is what is left after the chunk that waits. */
  m->unique_bytes_max = unique_bytes(r) + (left_bytes > 0 ? left_bytes + m->chunk_bytes : 0);
  account.promised_bytes = remaining_growth(r);
  store_set_account(r->store, account);
  free_memory(r);
}

uint64_t replica_missing_bytes(const struct replica *r) {
  if (r->memory.shortage != SHORTAGE_WAITING) return 0;
  return saturating_sub(remaining_growth(r), replica_memory_left(r, MEMORY_FOR_ENTRIES));
}

/* ---- Proposals ---- */

static uint64_t unique_growth_at(const struct replica *r, uint64_t index, enum unique_estimate estimate) {
  struct command command;
  if (!decode(replica_entry_or_proposal(r, index), &command)) return 0;
  return store_unique_growth_bytes(r->store, &command, estimate);
}

void pending_growth_note_proposal(struct replica *r, const struct coracle_raft_entry *entry) {
  if (command_declaration_type(entry->data, entry->bytes) == COMMAND_DECLARE_UNIQUE)
    r->pending_growth.declared_index = entry->index;
}

/* Drops the entries that are applied, and adds a bound for each new one. */
static void follow_proposals(struct replica *r, enum unique_estimate bound) {
  struct pending_growth *p = &r->pending_growth;
  for (; p->entries.n > 0 && (p->after < r->applied || p->order != r->proposal_order); p->after++) {
    p->bytes -= *(const uint64_t *)queue_at(&p->entries, 0);
    queue_pop(&p->entries);
    p->counted_n -= p->counted_n > 0;
  }
  p->after = r->applied;
  p->order = r->proposal_order;
  while (p->after + p->entries.n < replica_last_proposal(r)) {
    const uint64_t bytes = unique_growth_at(r, p->after + p->entries.n + 1, bound);
    *(uint64_t *)queue_push(&p->entries) = bytes;
    p->bytes += bytes;
  }
}

bool replica_awaits_unique_index(const struct replica *r) {
  const uint64_t index = r->pending_growth.declared_index;
  return r->applied < index && index <= replica_last_proposal(r);
}

enum unique_verdict replica_admit_unique(struct replica *r, const struct command *command,
                                         uint64_t free_bytes, uint64_t *needed_bytes) {
  struct pending_growth *p = &r->pending_growth;
  const bool awaits_index = replica_awaits_unique_index(r);
  const enum unique_estimate bound = awaits_index ? UNIQUE_BOUND_FOR_ANY_INDEXES : UNIQUE_BOUND;
  if (!awaits_index && store_count_unique_indexes(r->store) == 0) return UNIQUE_FITS;
  const uint64_t bytes_max = store_unique_growth_bytes(r->store, command, bound);
  if (bytes_max == 0) return UNIQUE_FITS;
  follow_proposals(r, bound);
  if (p->bytes + bytes_max <= free_bytes) return UNIQUE_FITS;
  if (awaits_index) return UNIQUE_UNKNOWN;

  const uint64_t bytes = store_unique_growth_bytes(r->store, command, UNIQUE_COUNTED);
  if (bytes == 0) return UNIQUE_FITS;
  for (; p->counted_n < p->entries.n && p->bytes + bytes > free_bytes; p->counted_n++) {
    uint64_t *pending = queue_at(&p->entries, p->counted_n);
    p->bytes -= *pending;
    *pending = unique_growth_at(r, p->after + p->counted_n + 1, UNIQUE_COUNTED);
    p->bytes += *pending;
  }
  *needed_bytes = bytes;
  return p->bytes + bytes <= free_bytes ? UNIQUE_FITS : UNIQUE_TOO_LARGE;
}
