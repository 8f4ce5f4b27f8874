/* Recent deletions. A deleted document leaves no trace in the store, so each node keeps the newest deletions
 * in a ring buffer for clients that follow changes. The buffer is not replicated. */
#include "store/internal.h"

#include "base/array.h"
#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

struct deletion_entry {
  uint64_t revision;
  uint64_t names_offset; /* offset of the collection name and id in the ring of names, modulo its size */
  uint16_t id_bytes;
  uint8_t collection_bytes;
  bool may_be_expiry;
};
_Static_assert(sizeof(struct deletion_entry) <= 24, "the 8 MiB in docs/reference/limits.md assume this size");

static struct deletion_entry *deletion_entry_at(const struct deletions *d, uint64_t number) {
  const uint64_t position = number % DELETIONS_MAX;
  return &d->entries[position / DELETIONS_PER_CHUNK][position % DELETIONS_PER_CHUNK];
}

void deletions_close(struct deletions *d) {
  for (size_t i = 0; i < DELETIONS_CHUNKS; i++) free(d->entries[i]);
  for (size_t i = 0; i < DELETIONS_NAMES_CHUNKS; i++) free(d->names[i]);
  *d = (struct deletions){.max = d->max};
}

void deletions_forget(struct deletions *d) {
  const uint64_t end = d->end, since = d->first < end ? deletion_entry_at(d, end - 1)->revision : d->since;
  deletions_close(d);
  d->since = since;
  d->first = d->end = end; /* readers hold these numbers */
}

void deletions_add(struct deletions *d, uint64_t revision, struct slice collection, struct slice id,
                   bool may_be_expiry) {
  const size_t n = collection.n + id.n, max = d->max != 0 ? d->max : DELETIONS_MAX;
  assert(d->first == d->end || deletion_entry_at(d, d->end - 1)->revision <= revision);

  /* Skip to the next chunk of the name buffer if the collection name and id do not fit into this one. */
  const uint64_t left = DELETIONS_NAMES_CHUNK_BYTES - d->names_end % DELETIONS_NAMES_CHUNK_BYTES;
  const uint64_t at = left >= n ? d->names_end : d->names_end + left;
  while (d->first < d->end) {
    const struct deletion_entry *oldest = deletion_entry_at(d, d->first);
    if (d->end - d->first < max && at + n - oldest->names_offset <= DELETIONS_NAMES_BYTES) break;
    d->since = oldest->revision;
    d->first++;
  }

  struct deletion_entry **entries = &d->entries[d->end % DELETIONS_MAX / DELETIONS_PER_CHUNK];
  char **names = &d->names[at % DELETIONS_NAMES_BYTES / DELETIONS_NAMES_CHUNK_BYTES];
  if (*entries == NULL) *entries = memory_alloc(DELETIONS_PER_CHUNK * sizeof **entries);
  if (*names == NULL) *names = memory_alloc(DELETIONS_NAMES_CHUNK_BYTES);
  *deletion_entry_at(d, d->end++) = (struct deletion_entry){.revision = revision,
                                                            .names_offset = at,
                                                            .id_bytes = (uint16_t)id.n,
                                                            .collection_bytes = (uint8_t)collection.n,
                                                            .may_be_expiry = may_be_expiry};
  char *name = *names + at % DELETIONS_NAMES_CHUNK_BYTES;
  memcpy(name, collection.at, collection.n);
  if (id.n > 0) memcpy(name + collection.n, id.at, id.n);
  d->names_end = at + n;
}

uint64_t deletions_find_first_after(const struct deletions *d, uint64_t revision) {
  return FIRST_WHERE(i, d->first, d->end, deletion_entry_at(d, i)->revision > revision);
}

bool deletions_get(const struct deletions *d, uint64_t number, struct deletion *deletion) {
  if (number < d->first || number >= d->end) return false;
  const struct deletion_entry *entry = deletion_entry_at(d, number);
  const uint64_t position = entry->names_offset % DELETIONS_NAMES_BYTES;
  const char *names =
      d->names[position / DELETIONS_NAMES_CHUNK_BYTES] + position % DELETIONS_NAMES_CHUNK_BYTES;
  *deletion = (struct deletion){.revision = entry->revision,
                                .collection = {names, entry->collection_bytes},
                                .id = {names + entry->collection_bytes, entry->id_bytes},
                                .may_be_expiry = entry->may_be_expiry};
  return true;
}

bool deletions_contain(const struct deletions *d, uint64_t revision, struct slice collection,
                       struct slice id) {
  struct deletion deletion;
  for (uint64_t number = deletions_find_first_after(d, revision - 1);
       deletions_get(d, number, &deletion) && deletion.revision == revision; number++)
    if (slice_equal(deletion.id, id) && slice_equal(deletion.collection, collection)) return true;
  return false;
}

const struct deletions *store_deletions(const struct store *store) {
  return &store->deletions;
}

void store_limit_deletions(struct store *store, size_t max) {
  assert(max <= DELETIONS_MAX);
  store->deletions.max = max;
}

/* Whether a chunk of a ring lies outside the chunks from `first` to `last`, which count on without wrapping.
 */
static bool is_unused(size_t chunk, size_t chunks_n, uint64_t first, uint64_t last) {
  return (chunk + chunks_n - first % chunks_n) % chunks_n > last - first;
}

void store_trim_deletions(struct store *store, uint64_t bytes) {
  struct deletions *d = &store->deletions;
  uint64_t names_first = d->names_end;
  for (; d->first < d->end; d->first++) {
    const struct deletion_entry *oldest = deletion_entry_at(d, d->first);
    names_first = oldest->names_offset;
    if ((d->end - d->first) * sizeof *oldest + d->names_end - names_first <= bytes) break;
    d->since = oldest->revision;
  }
  for (size_t i = 0; i < DELETIONS_CHUNKS; i++) {
    if (!is_unused(i, DELETIONS_CHUNKS, d->first / DELETIONS_PER_CHUNK, d->end / DELETIONS_PER_CHUNK))
      continue;
    free(d->entries[i]);
    d->entries[i] = NULL;
  }
  for (size_t i = 0; i < DELETIONS_NAMES_CHUNKS; i++) {
    if (!is_unused(i, DELETIONS_NAMES_CHUNKS, names_first / DELETIONS_NAMES_CHUNK_BYTES,
                   d->names_end / DELETIONS_NAMES_CHUNK_BYTES))
      continue;
    free(d->names[i]);
    d->names[i] = NULL;
  }
}

void store_restart_deletion_history(struct store *store, uint64_t revision) {
  deletions_close(&store->deletions);
  store->deletions.since = revision;
}

void store_record_past_deletions(struct store *store, uint64_t index, const void *command, size_t bytes) {
  struct command c;
  struct command_once once;
  bool has_once;
  struct store_result first = {0};
  if (command_decode(command, bytes, &c, &once, &has_once) != 0) return;
  /* The key of a change says nothing about one of its entries. Those count as entries without a key do. */
  if (c.progress.n > 0) has_once = false;
  if (has_once && !store_replay_outcome(store, &once, c.shared_key, &first)) {
    /* The idempotency key was evicted, so the entry's effect is unknown. Restart the history after it. */
    store_restart_deletion_history(store, index);
    return;
  }
  if (has_once && first.revision != index) return; /* this entry was a retry, and deleted nothing */
  if (c.type == COMMAND_DROP) deletions_add(&store->deletions, index, c.collection, (struct slice){0}, false);
  struct slice operations = c.encoded_operations;
  do {
    /* The entry does not say whether the document had a time to live. */
    if (c.type == COMMAND_DELETE) deletions_add(&store->deletions, index, c.collection, c.id, true);
  } while (command_next(&operations, &c));
}
