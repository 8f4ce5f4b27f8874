#include "fake_replica.h"

#include <assert.h>
#include <stdlib.h>

#include "base/memory.h"
#include "store/references.h"
#include "store/search.h"
#include "store/unique.h"

enum { PROPOSALS_MAX = 128, FIRST_INDEX = 17, TURN_WORK = 512 };

struct replica {
  struct store *store;
  struct store *emptied; /* stands in for `store` while it is not NULL; owned */
  uint64_t applied;
  struct coracle_raft_entry **log; /* [i]: that of index FIRST_INDEX + i, once it is applied; owned */
  size_t log_begin;                /* those before were dropped */
  struct {
    struct coracle_raft_entry *entry; /* owned */
    void *waiter;
  } proposals[PROPOSALS_MAX]; /* oldest first */
  size_t proposals_n;
  uint64_t pending_bytes; /* of all that were proposed since nothing waited */
  struct pending pending;
  struct reference_set *references; /* the last result of replica_newest_references(); owned */
  const struct command *overtaker;
  unsigned overtakes_n;
  size_t pauses;
  struct list reads;
  struct replica_order *order;
  uint64_t transfer_to, protocol, proposal_order;
};

static struct coracle_raft_entry *entry_of(const struct command *command) {
  struct coracle_raft_entry *entry = coracle_raft_entry_new(CORACLE_RAFT_COMMAND, command_size(command));
  command_encode(command, entry->data);
  return entry;
}

struct replica *fake_replica_of_protocol(uint64_t version) {
  static const uint8_t key[STORE_HASH_KEY_BYTES] = {7};
  struct replica *replica = memory_zalloc(sizeof *replica);
  replica->store = store_new(key);
  replica->applied = FIRST_INDEX - 1;
  replica->transfer_to = UINT64_MAX;
  replica->protocol = version;
  pending_init(&replica->pending, key);
  list_init(&replica->reads);

  struct coracle_raft_entry *raise =
      entry_of(&(struct command){.type = COMMAND_RAISE_PROTOCOL, .protocol = version});
  struct store_result result;
  const int error = store_apply(replica->store, replica->applied, raise->data, raise->bytes, &result);
  assert(error == 0);
  store_result_close(&result);
  coracle_raft_entry_unref(raise);
  return replica;
}

struct replica *fake_replica_new(void) {
  return fake_replica_of_protocol(PROTOCOL_VERSION);
}

/* Takes over a reference. */
static void append(struct replica *replica, struct coracle_raft_entry *entry) {
  const size_t n = replica->applied + 1 - FIRST_INDEX;
  if ((n & (n - 1)) == 0) /* it is full, as often as it has doubled */
    replica->log = memory_realloc(replica->log, (n > 0 ? 2 * n : 1) * sizeof(struct coracle_raft_entry *));
  replica->log[n] = entry;
  entry->index = ++replica->applied;
}

const struct coracle_raft_entry *replica_applied_entry(const struct replica *replica, uint64_t index) {
  const bool is_there = index >= FIRST_INDEX + replica->log_begin && index <= replica->applied;
  return is_there ? replica->log[index - FIRST_INDEX] : NULL;
}

void fake_replica_compact(struct replica *replica) {
  while (replica->log_begin < replica->applied + 1 - FIRST_INDEX)
    coracle_raft_entry_unref(replica->log[replica->log_begin++]);
}

void fake_replica_restart(struct replica *replica) {
  fake_replica_compact(replica);
  store_restart_deletion_history(replica->store, replica->applied);
}

void fake_replica_empty(struct replica *replica) {
  static const uint8_t key[STORE_HASH_KEY_BYTES] = {7};
  replica->emptied = store_new(key);
}

void fake_replica_install(struct replica *replica) {
  store_free(replica->emptied);
  replica->emptied = NULL;
  fake_replica_advance(replica, 1);
}

bool replica_is_emptied(const struct replica *replica) {
  return replica->emptied != NULL;
}

void fake_replica_free(struct replica *replica) {
  if (replica->emptied != NULL) store_free(replica->emptied);
  fake_replica_compact(replica);
  free(replica->log);
  reference_set_release(replica->references);
  pending_clear(&replica->pending);
  for (size_t i = 0; i < replica->proposals_n; i++) coracle_raft_entry_unref(replica->proposals[i].entry);
  store_free(replica->store);
  free(replica);
}

static void apply_in_steps(struct replica *replica, const struct coracle_raft_entry *entry,
                           struct store_result *result) {
  for (;; replica->pauses++) {
    store_take_index_work_count(replica->store);
    const int error =
        store_apply_in_steps(replica->store, entry->index, entry->data, entry->bytes, TURN_WORK, result);
    if (error == 0) return;
    assert(error == CORACLE_EBUSY);
  }
}

size_t fake_replica_pauses(const struct replica *replica) {
  return replica->pauses;
}

bool fake_replica_finish(struct replica *replica, enum replica_verdict verdict,
                         struct replica_result *result) {
  if (replica->proposals_n == 0) return false;
  struct coracle_raft_entry *entry = replica->proposals[0].entry;
  *result = (struct replica_result){.waiter = replica->proposals[0].waiter, .verdict = verdict};
  replica->proposal_order += verdict != REPLICA_APPLIED;
  if (--replica->proposals_n == 0) replica->pending_bytes = 0;
  memmove(replica->proposals, replica->proposals + 1, replica->proposals_n * sizeof *replica->proposals);
  if (verdict == REPLICA_APPLIED && replica->overtakes_n > 0) {
    struct coracle_raft_entry *other = entry_of(replica->overtaker);
    replica->overtakes_n--;
    append(replica, other);
    apply_in_steps(replica, other, &result->store);
    store_result_close(&result->store);
  }
  if (verdict == REPLICA_APPLIED) {
    append(replica, coracle_raft_entry_ref(entry));
    result->index = replica->applied;
    apply_in_steps(replica, entry, &result->store);
    while (store_is_busy(replica->store)) store_step(replica->store, 1);
    while (!store_index_work_is_done(replica->store)) store_build_indexes_step(replica->store, 1);
    while (store_count_search_builds(replica->store) > 0) store_search_step(replica->store, 1);
  }
  coracle_raft_entry_unref(entry);
  if (result->waiter != NULL) return true;
  store_result_close(&result->store); /* nobody wants it */
  return fake_replica_finish(replica, verdict, result);
}

void fake_replica_propose(struct replica *replica, const struct command *command) {
  replica_propose(replica, entry_of(command), 0, replica);
}

void fake_replica_overtake(struct replica *replica, const struct command *command, unsigned times) {
  replica->overtaker = command;
  replica->overtakes_n = times;
}

void fake_replica_write(struct replica *replica, const struct command *command) {
  struct replica_result result;
  assert(replica->proposals_n == 0);
  fake_replica_propose(replica, command);
  fake_replica_finish(replica, REPLICA_APPLIED, &result);
  store_result_close(&result.store);
}

size_t fake_replica_waiting(const struct replica *replica) {
  return replica->proposals_n;
}

void fake_replica_burden(struct replica *replica, uint64_t growth_bytes) {
  replica->pending_bytes += growth_bytes;
}

const struct replica_read *fake_replica_read(const struct replica *replica) {
  struct list_link *first = list_first(&replica->reads);
  return first != NULL ? CONTAINER_OF(first, struct replica_read, link) : NULL;
}

bool fake_replica_finish_read(struct replica *replica, enum replica_verdict verdict,
                              struct replica_result *result) {
  struct list_link *first = list_first(&replica->reads);
  if (first == NULL) return false;
  list_remove(first);
  *result = (struct replica_result){.waiter = CONTAINER_OF(first, struct replica_read, link)->waiter,
                                    .verdict = verdict};
  return true;
}

void fake_replica_advance(struct replica *replica, uint64_t entries) {
  for (; entries > 0; entries--) append(replica, coracle_raft_entry_new(CORACLE_RAFT_NOOP, 0));
}

uint64_t fake_replica_transfer(const struct replica *replica) {
  return replica->transfer_to;
}

void replica_transfer(struct replica *replica, uint64_t peer) {
  replica->transfer_to = peer;
}

struct replica_order *fake_replica_order(const struct replica *replica) {
  return replica->order;
}

bool replica_give_order(struct replica *replica, struct replica_order *order) {
  if (replica->order != NULL) return false;
  return (replica->order = order) != NULL;
}

void replica_take_order_back(struct replica *replica, const struct replica_order *order) {
  assert(replica->order == order);
  replica->order = NULL;
}

uint64_t replica_clock_ms(const struct replica *replica, uint64_t now_ms) {
  (void)replica;
  return 1000 + now_ms; /* never 0 */
}

void replica_read(struct replica *replica, struct replica_read *read) {
  assert(read->waiter != NULL);
  list_append(&replica->reads, &read->link);
}

void replica_cancel_read(struct replica *replica, struct replica_read *read) {
  (void)replica;
  list_remove(&read->link);
}

void replica_propose(struct replica *replica, struct coracle_raft_entry *entry, uint64_t growth_bytes,
                     void *waiter) {
  replica->pending_bytes += growth_bytes;
  assert(replica->proposals_n < PROPOSALS_MAX);
  replica->proposals[replica->proposals_n].entry = entry;
  replica->proposals[replica->proposals_n++].waiter = waiter;
}

struct document_version replica_newest_version(struct replica *replica, struct slice collection,
                                               struct slice id) {
  pending_clear(&replica->pending);
  for (size_t i = 0; i < replica->proposals_n; i++) {
    replica->proposals[i].entry->index = replica->applied + 1 + i;
    pending_add(&replica->pending, replica->store, replica->proposals[i].entry);
  }
  return pending_find(&replica->pending, replica->store, collection, id);
}

static unsigned declaration_type_of(const struct coracle_raft_entry *entry) {
  return command_declaration_type(entry->data, entry->bytes);
}

static bool changes_schema(const struct coracle_raft_entry *entry, struct command *change) {
  struct command_once once;
  bool has_once;
  return command_changes_schema(declaration_type_of(entry)) &&
         command_decode(entry->data, entry->bytes, change, &once, &has_once) == 0;
}

struct document_version replica_newest_schema(const struct replica *replica, struct slice collection) {
  struct command change;
  for (size_t i = replica->proposals_n; i-- > 0;) {
    struct coracle_raft_entry *entry = replica->proposals[i].entry;
    if (changes_schema(entry, &change) && slice_equal(change.collection, collection))
      return (struct document_version){.revision = change.body.n > 0 ? replica->applied + 1 + i : 0,
                                       .body = change.body,
                                       .is_pending = true,
                                       .entry = entry};
  }
  return document_version_of_record(store_schema(replica->store, collection));
}

size_t replica_pending_schemas(const struct replica *replica) {
  size_t n = 0;
  for (size_t i = 0; i < replica->proposals_n; i++)
    n += command_changes_schema(declaration_type_of(replica->proposals[i].entry));
  return n;
}

static bool changes_references(const struct coracle_raft_entry *entry, struct command *change) {
  struct command_once once;
  bool has_once;
  return (declaration_type_of(entry) == COMMAND_DECLARE_REFERENCES ||
          declaration_type_of(entry) == COMMAND_REMOVE_REFERENCES) &&
         command_decode(entry->data, entry->bytes, change, &once, &has_once) == 0;
}

static bool are_same_references(struct reference_list a, struct reference_list b) {
  if (a.n != b.n) return false;
  for (size_t i = 0; i < a.n; i++) {
    const struct reference *x = a.at[i], *y = b.at[i];
    if (!slice_equal(x->collection, y->collection) || !slice_equal(x->field, y->field) ||
        !slice_equal(x->to, y->to) || x->on_delete != y->on_delete || x->is_unverified != y->is_unverified)
      return false;
  }
  return true;
}

struct reference_set *replica_newest_references(struct replica *replica) {
  struct reference_set *old = replica->references, *newest = reference_set_of_store(replica->store);
  struct command change;
  for (size_t i = 0; i < replica->proposals_n; i++)
    if (changes_references(replica->proposals[i].entry, &change))
      reference_set_read(newest, change.collection, change.body);
  const bool is_same = old != NULL && are_same_references(references_all(old), references_all(newest));
  replica->references = is_same ? old : newest;
  reference_set_release(is_same ? newest : old);
  return replica->references;
}

bool replica_has_pending_references(const struct replica *replica, struct slice collection) {
  struct command change;
  for (size_t i = 0; i < replica->proposals_n; i++)
    if (changes_references(replica->proposals[i].entry, &change) &&
        slice_equal(change.collection, collection))
      return true;
  return false;
}

bool replica_awaits_unique_index(const struct replica *replica) {
  for (size_t i = 0; i < replica->proposals_n; i++)
    if (declaration_type_of(replica->proposals[i].entry) == COMMAND_DECLARE_UNIQUE) return true;
  return false;
}

uint64_t replica_protocol_version(const struct replica *replica) {
  return replica->protocol;
}

void replica_raise_protocol_version(struct replica *replica, uint64_t version) {
  if (version > replica->protocol) replica->protocol = version;
}

bool replica_draw_copies(struct replica *replica, uint64_t entry_bytes) {
  (void)replica, (void)entry_bytes;
  return true;
}

bool replica_is_storing_snapshot(const struct replica *replica) {
  (void)replica;
  return false;
}

uint64_t replica_moved_count(const struct replica *replica) {
  (void)replica;
  return 0;
}

enum unique_verdict replica_admit_unique(struct replica *replica, const struct command *command,
                                         uint64_t free_bytes, uint64_t *needed_bytes) {
  *needed_bytes = store_unique_growth_bytes(replica->store, command, UNIQUE_COUNTED);
  return *needed_bytes <= free_bytes ? UNIQUE_FITS : UNIQUE_TOO_LARGE;
}

uint64_t replica_pending_bytes(const struct replica *replica) {
  return replica->pending_bytes;
}

void replica_retire_view(struct replica *replica, struct store_view *view) {
  (void)replica;
  store_view_free(view);
}

const struct store *replica_store(const struct replica *replica) {
  return replica->emptied != NULL ? replica->emptied : replica->store;
}

uint64_t replica_image_bytes(const struct replica *replica) {
  return store_bytes(replica_store(replica));
}

/* Only the forecast of an undo reads the core, and only on a node that has measured its disk. */
struct coracle_raft *replica_raft(const struct replica *replica) {
  (void)replica;
  abort();
}

uint64_t replica_applied(const struct replica *replica) {
  return replica->applied;
}

const struct coracle_raft_entry *replica_entry(const struct replica *replica, uint64_t index) {
  const uint64_t ahead = index - replica->applied;
  return ahead >= 1 && ahead <= replica->proposals_n ? replica->proposals[ahead - 1].entry : NULL;
}

uint64_t replica_last_proposal(const struct replica *replica) {
  return replica->applied + replica->proposals_n;
}

struct coracle_raft_entry *replica_entry_or_proposal(const struct replica *replica, uint64_t index) {
  if (index > replica_last_proposal(replica) || index < FIRST_INDEX + replica->log_begin) return NULL;
  return index <= replica->applied ? replica->log[index - FIRST_INDEX]
                                   : replica->proposals[index - replica->applied - 1].entry;
}

uint64_t replica_proposal_order(const struct replica *replica) {
  return replica->proposal_order;
}

/* This log has no disk. test/unit/server/node/test_evicted.c has readers that wait for one. */
bool replica_can_load(const struct replica *replica, uint64_t index) {
  (void)replica;
  (void)index;
  return false;
}

bool replica_can_load_from_history(const struct replica *replica, uint64_t index) {
  return replica_can_load(replica, index);
}

void replica_keep_entries_after(struct replica *replica, uint64_t index) {
  (void)replica;
  (void)index;
}

void replica_want_entry(struct replica *replica, uint64_t index) {
  assert(replica_can_load(replica, index));
}

bool replica_loads_for_reader(const struct replica *replica) {
  (void)replica;
  return false;
}
