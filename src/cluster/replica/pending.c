/* A hash table of the documents that pending commands will change. pending.h explains its purpose. */
#include "replica/pending.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>

#include "base/codec.h"
#include "base/memory.h"

/* A document with pending writes. A dropped collection is a document with an empty id. */
struct pending_document {
  uint64_t hash;
  struct slice collection, id;    /* point into the entry of the newest write */
  uint64_t index;                 /* log index of the newest write */
  size_t writes_n;                /* the document leaves the table with its last write */
  struct document_version newest; /* borrows its entry */
};

struct pending_write {
  struct pending_document *document;
  size_t patch_bytes; /* size of the body if the write has COMMAND_IF_BASE; otherwise 0 */
};

struct pending_command {
  bool takes_effect; /* the prediction */
  size_t writes_n;
};

/* ---- Versions ---- */

struct document_version document_version_of_record(struct store_record *record) {
  if (record == NULL) return (struct document_version){0};
  return (struct document_version){.revision = record->revision,
                                   .body = store_record_body(record),
                                   .expires = record->expires,
                                   .record = record};
}

void document_version_ref(const struct document_version *version) {
  if (version->record != NULL) store_record_ref(version->record);
  if (version->entry != NULL) coracle_raft_entry_ref(version->entry);
}

void document_version_unref(struct document_version *version) {
  store_record_unref(version->record);
  if (version->entry != NULL) coracle_raft_entry_unref(version->entry);
  *version = (struct document_version){0};
}

/* ---- The table ---- */

void pending_init(struct pending *p, const uint8_t hash_key[STORE_HASH_KEY_BYTES]) {
  *p = (struct pending){.commands = QUEUE_OF(struct pending_command),
                        .writes = QUEUE_OF(struct pending_write)};
  memcpy(p->hash_key, hash_key, sizeof p->hash_key);
}

static uint64_t hash_of(const struct pending *p, struct slice collection, struct slice id) {
  uint64_t hashes[2];
  crypto_shorthash((uint8_t *)&hashes[0], (const uint8_t *)collection.at, collection.n, p->hash_key);
  crypto_shorthash((uint8_t *)&hashes[1], (const uint8_t *)id.at, id.n, p->hash_key);
  return 3 * hashes[0] + hashes[1];
}

static struct pending_document *find_hashed(const struct pending *p, uint64_t hash, struct slice collection,
                                            struct slice id) {
  HASH_FOR_EACH (struct hash_link, link, &p->documents, hash) {
    struct pending_document *document = link->item;
    if (slice_equal(document->id, id) && slice_equal(document->collection, collection)) return document;
  }
  return NULL;
}

static const struct pending_document *find_document(const struct pending *p, struct slice collection,
                                                    struct slice id) {
  return p->writes.n > 0 ? find_hashed(p, hash_of(p, collection, id), collection, id) : NULL;
}

static void add_write(struct pending *p, struct coracle_raft_entry *entry, const struct command *write,
                      bool is_in_batch) {
  if (write->condition == COMMAND_UNCHANGED) return;
  const struct slice id = write->type == COMMAND_DROP ? slice_of("") : write->id;
  const uint64_t hash = hash_of(p, write->collection, id);
  const size_t patch_bytes = write->condition == COMMAND_IF_BASE ? write->body.n : 0;
  const bool is_put = write->type == COMMAND_PUT;
  struct pending_document *document = find_hashed(p, hash, write->collection, id);
  if (document == NULL) hash_table_link(&p->documents, hash, document = memory_zalloc(sizeof *document));
  document->hash = hash;
  document->collection = write->collection;
  document->id = id;
  document->index = entry->index;
  document->writes_n++;
  document->newest = (struct document_version){.revision = is_put ? entry->index : 0,
                                               .body = write->body,
                                               .expires = write->lasts_ms != 0,
                                               .is_pending = true,
                                               .is_in_batch = is_put && is_in_batch,
                                               .patches_n = document->newest.patches_n + (patch_bytes > 0),
                                               .patches_bytes = document->newest.patches_bytes + patch_bytes,
                                               .entry = entry};
  p->drops_n += id.n == 0;
  *(struct pending_write *)queue_push(&p->writes) = (struct pending_write){document, patch_bytes};
}

/* This reads no names, since pending_clear() may run after the log has freed the entries. */
static void remove_oldest_write(struct pending *p) {
  const struct pending_write *write = queue_at(&p->writes, 0);
  struct pending_document *document = write->document;
  document->newest.patches_n -= write->patch_bytes > 0;
  document->newest.patches_bytes -= write->patch_bytes;
  p->drops_n -= document->id.n == 0;
  queue_pop(&p->writes);
  if (--document->writes_n > 0) return;
  hash_table_unlink(&p->documents, document->hash, document);
  free(document);
}

void pending_clear(struct pending *p) {
  while (p->writes.n > 0) remove_oldest_write(p);
  queue_close(&p->writes);
  queue_close(&p->commands);
  hash_table_close(&p->documents);
}

/* ---- Predictions ---- */

struct document_version pending_find(const struct pending *p, const struct store *store,
                                     struct slice collection, struct slice id) {
  const struct pending_document *document = find_document(p, collection, id);
  const struct pending_document *drop = p->drops_n > 0 ? find_document(p, collection, slice_of("")) : NULL;
  if (drop != NULL && (document == NULL || drop->index > document->index)) return drop->newest;
  return document != NULL ? document->newest : document_version_of_record(store_get(store, collection, id));
}

static bool will_succeed(const struct pending *p, const struct store *store, const struct command *write) {
  if (write->type == COMMAND_PUT && write->condition == COMMAND_ALWAYS) return true;
  const struct store_record current = {.revision =
                                           pending_find(p, store, write->collection, write->id).revision};
  if (current.revision == 0) return write->type == COMMAND_PUT && store_condition_holds(write, NULL);
  return store_condition_holds(write, &current);
}

static struct command decode(const struct coracle_raft_entry *entry) {
  struct command command;
  struct command_once once;
  bool has_once;
  const int error = command_decode(entry->data, entry->bytes, &command, &once, &has_once);
  assert(error == 0); /* this node has encoded it */
  return command;
}

void pending_add(struct pending *p, const struct store *store, struct coracle_raft_entry *entry) {
  const struct command command = decode(entry);
  const bool is_single = command.type == COMMAND_PUT || command.type == COMMAND_DELETE;
  const bool is_batch = command.type == COMMAND_BATCH;
  const size_t writes_before = p->writes.n;
  struct command write;

  bool takes_effect = !is_single || will_succeed(p, store, &command);
  for (struct slice left = command.encoded_operations;
       !is_batch && takes_effect && command_next(&left, &write);)
    takes_effect = will_succeed(p, store, &write);

  if (takes_effect && (is_single || command.type == COMMAND_DROP)) add_write(p, entry, &command, false);
  for (struct slice left = command.encoded_operations; takes_effect && command_next(&left, &write);)
    if (!is_batch || will_succeed(p, store, &write)) add_write(p, entry, &write, is_batch);
  *(struct pending_command *)queue_push(&p->commands) =
      (struct pending_command){takes_effect, p->writes.n - writes_before};
}

void pending_remove_applied(struct pending *p, const struct store_result *result) {
  const struct pending_command *command = queue_at(&p->commands, 0);
  if (command == NULL) return;
  const enum store_outcome outcome = result->outcome;
  const bool took_effect =
      !result->replayed && (outcome == STORE_CREATED || outcome == STORE_REPLACED ||
                            outcome == STORE_DELETED || outcome == STORE_DROPPED || outcome == STORE_DONE);
  if (took_effect != command->takes_effect) {
    pending_clear(p); /* when the rest is added again, all that built on this command is seen to fail */
    return;
  }
  for (size_t i = 0; i < command->writes_n; i++) remove_oldest_write(p);
  queue_pop(&p->commands);
}

/* ---- Entries that get another index than expected ---- */

static void move_base(struct coracle_raft_entry *entry, const struct command *write, uint64_t first,
                      uint64_t by) {
  enum { REVISION_BYTES = 8 }; /* they precede the length byte of the collection's name (store/command.h) */
  if (!command_has_base(write) || write->revision < first) return;
  const size_t name_offset = (size_t)((const uint8_t *)write->collection.at - entry->data);
  write_uint(entry->data + name_offset - 1 - REVISION_BYTES, write->revision + by, REVISION_BYTES);
}

void pending_move_entry(struct coracle_raft_entry *entry, uint64_t first, uint64_t by) {
  struct command command = decode(entry), write;
  entry->index += by;
  move_base(entry, &command, first, by);
  while (command_next(&command.encoded_operations, &write)) move_base(entry, &write, first, by);
}
