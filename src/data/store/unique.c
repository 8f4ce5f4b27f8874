/* The tables of unique indexes, their checks, and their part of an image. unique.h has the rules. */
#include "store/unique_index.h"

#include "base/array.h"
#include "base/memory.h"
#include "base/slab.h"
#include "store/partial.h"

#include <assert.h>
#include <stdlib.h>

enum {
  WALKED_BYTES_PER_OPERATION = 1024, /* in the work of a turn, as for the scan of a plain index */
  BYTES_LIKE_ONE_DOCUMENT = 256      /* of JSON, in the cost of a document; the log's meaning depends on it */
};

/* Caseless filters fold every alphabet. A table that folds only ASCII would miss Émile for émile, so it
 * serves them only while it has no such value. */
static bool serves_filters(const struct unique_index *u) {
  return uniqueness_ignores_case(u->kind) && u->unfolded_n == 0;
}

static size_t cost_of_parsing(const struct store *store, const struct store_record *document) {
  const size_t bytes = store->partial != NULL ? partial_body_bytes(store, document) : document->body_bytes;
  return bytes / BYTES_LIKE_ONE_DOCUMENT;
}

static enum store_outcome find_values(const struct store *store, const struct unique_index *u,
                                      const struct store_record *document, struct unique_values *values) {
  if (store->partial != NULL) return partial_unique_values(store, document, u->declaration, u->kind, values);
  return unique_values_find(values, u->declaration, u->kind, store->table.hash_key,
                            store_record_body(document));
}

/* ---- Claims ---- */

static void claim_free(struct claim *claim) {
  slab_free(SLAB_DOCUMENTS, claim, claim_bytes(claim->capacity));
}

static bool claim_has_value(const void *item, const void *value) {
  const struct claim *claim = item;
  for (size_t i = 0; i < claim->n; i++)
    if (memcmp(&claim->values[i], value, sizeof claim->values[i]) == 0) return true;
  return false;
}

/* Here and below, `hash` is table_hash() of the document's collection and id. */
static void claim_link(struct unique_indexes *m, struct unique_index *u, uint64_t hash, struct claim *claim) {
  table_insert(u->table, hash, claim);
  for (size_t i = 0; i < claim->n; i++) table_insert(u->table, claim->values[i].low, claim);
  u->unfolded_n += claim->has_unfolded;
  u->bytes += memory_for_values(claim->n);
  m->bytes += memory_for_values(claim->n);
}

static void claim_unlink(struct unique_indexes *m, struct unique_index *u, uint64_t hash,
                         struct claim *claim) {
  for (size_t i = 0; i < claim->n; i++) table_prefetch(u->table, claim->values[i].low);
  table_remove(u->table, hash, claim);
  for (size_t i = 0; i < claim->n; i++) table_remove(u->table, claim->values[i].low, claim);
  u->unfolded_n -= claim->has_unfolded;
  u->bytes -= memory_for_values(claim->n);
  m->bytes -= memory_for_values(claim->n);
}

static struct store_record *violation_of_names(const struct unique_index *u, struct slice collection,
                                               struct slice id, struct slice other_id) {
  const struct slice name = declaration_member(u->declaration);
  const size_t names_bytes = collection.n + id.n;
  struct store_record *r = record_new(collection.n, id.n, 1 + name.n + other_id.n, false);
  memcpy(r->data, collection.at, collection.n);
  memcpy(r->data + collection.n, id.at, id.n);
  uint8_t *body = write_uint((uint8_t *)r->data + names_bytes, name.n, 1);
  memcpy(body, name.at, name.n);
  if (other_id.n > 0) memcpy(body + name.n, other_id.at, other_id.n);
  return r;
}

static struct store_record *violation_new(const struct unique_index *u, const struct store_record *document,
                                          struct slice other_id) {
  return violation_of_names(u, store_record_collection(document), store_record_id(document), other_id);
}

/* The values of one document in one index. keeps_values() finds them, and claim_values() reuses them. */
struct found_values {
  const struct unique_index *index;
  const struct store_record *document;
  enum store_outcome outcome;
  struct unique_values values;
};

static void find_for_claim(struct store *store, const struct unique_index *u,
                           const struct store_record *document, struct found_values *found) {
  found->index = u;
  found->document = document;
  found->outcome = find_values(store, u, document, &found->values);
  store->indexes.work += document->body_bytes / WALKED_BYTES_PER_OPERATION;
  if (found->outcome == STORE_DONE) store->indexes.work += found->values.n;
}

/* Enters a document's values into the table. *claimed is NULL if it has none. If the index rejects the
 * document, this changes nothing, fills in *violation, and returns false. */
static bool claim_values(struct store *store, struct unique_index *u, uint64_t hash,
                         const struct store_record *document, const struct found_values *found,
                         struct claim **claimed, struct store_operation *violation) {
  struct found_values own;
  *claimed = NULL;
  table_prefetch(u->table, hash);

  /* `found` may be NULL, or of another index or document. */
  if (found == NULL || found->index != u || found->document != document) {
    find_for_claim(store, u, document, &own);
    found = &own;
  }
  if (found->outcome != STORE_DONE) {
    *violation = (struct store_operation){found->outcome, violation_new(u, document, (struct slice){0})};
    return false;
  }
  const struct unique_values *values = &found->values;
  if (values->n == 0) return true;
  for (size_t i = 0; i < values->n; i++) table_prefetch(u->table, values->all[i].low);

  struct claim *claim = slab_alloc(SLAB_DOCUMENTS, claim_bytes(values->n));
  *claim = (struct claim){
      .document = document, .capacity = (uint8_t)values->n, .has_unfolded = values->has_unfolded};
  for (size_t i = 0; i < values->n; i++) {
    const struct digest *value = &values->all[i];
    const struct claim *other = table_search(u->table, value->low, claim_has_value, value);
    if (other != NULL) {
      *violation = (struct store_operation){STORE_NOT_UNIQUE,
                                            violation_new(u, document, store_record_id(other->document))};
      claim_free(claim);
      return false;
    }
    if (!claim_has_value(claim, value)) claim->values[claim->n++] = *value;
  }
  claim_link(&store->unique, u, hash, claim);
  *claimed = claim;
  return true;
}

/* ---- Forecasts ---- */

struct forecast_value {
  uint64_t hash;
};

enum { FORECAST_TABLES = sizeof(((struct unique_forecast *)NULL)->values) / sizeof(struct hash_table) };

/* All indexes share the tables, so the index is mixed in. */
static uint64_t hash_of_value(const struct unique_index *u, struct digest value) {
  return value.low + u->number;
}

static struct forecast_value *find_in_forecast(struct unique_forecast *f, uint64_t hash) {
  return hash_table_find(&f->values[hash % FORECAST_TABLES], hash, HASH_LAYOUT(struct forecast_value));
}

static void add_to_forecast(struct unique_forecast *f, uint64_t hash) {
  hash_table_add(&f->values[hash % FORECAST_TABLES], hash, HASH_LAYOUT(struct forecast_value));
}

/* With `frees_old_values`, the tables also have the hash of each document that has a new version. */
static bool is_replaced(struct unique_forecast *f, const struct store *store, struct slice collection,
                        struct slice id) {
  return f->frees_old_values && find_in_forecast(f, table_hash(&store->table, collection, id)) != NULL;
}

static bool repeats_earlier_value(const struct unique_values *values, size_t at) {
  for (size_t i = 0; i < at; i++)
    if (memcmp(&values->all[i], &values->all[at], sizeof values->all[i]) == 0) return true;
  return false;
}

/* Adds the document's values in one index to `taken`. Returns false if that index would reject it. */
static bool foretell_values(struct unique_forecast *f, const struct store *store,
                            const struct unique_index *u, struct slice collection, struct slice id,
                            struct slice body, struct bytes *taken, struct store_operation *violation) {
  struct unique_values values;
  const enum store_outcome found =
      unique_values_find(&values, u->declaration, u->kind, store->table.hash_key, body);
  if (found != STORE_DONE) {
    *violation = (struct store_operation){found, violation_of_names(u, collection, id, (struct slice){0})};
    return false;
  }
  for (size_t v = 0; v < values.n; v++) {
    const struct claim *claim = table_search(u->table, values.all[v].low, claim_has_value, &values.all[v]);
    struct slice holder = claim != NULL ? store_record_id(claim->document) : (struct slice){0};
    const bool is_kept = slice_equal(holder, id);
    if ((is_kept && !f->frees_old_values) || repeats_earlier_value(&values, v)) continue;
    if (is_kept || (holder.n > 0 && is_replaced(f, store, collection, holder))) holder = (struct slice){0};

    const uint64_t hash = hash_of_value(u, values.all[v]);
    if (holder.n > 0 || find_in_forecast(f, hash) != NULL) {
      *violation = (struct store_operation){STORE_NOT_UNIQUE, violation_of_names(u, collection, id, holder)};
      return false;
    }
    bytes_append(taken, &hash, sizeof hash);
  }
  return true;
}

bool unique_forecast_add(struct unique_forecast *f, const struct store *store, struct slice collection,
                         struct slice id, struct slice body, struct store_operation *violation) {
  const struct unique_indexes *m = &store->unique;
  const size_t first = first_position(m, collection);
  if (!is_on_collection(m, first, collection) || is_replaced(f, store, collection, id)) return true;

  /* A document that one index rejects takes no value in any other. */
  struct bytes taken = {0};
  bool fits = true;
  for (size_t i = first; fits && is_on_collection(m, i, collection); i++)
    fits = foretell_values(f, store, &m->all[i], collection, id, body, &taken, violation);
  for (size_t at = 0; fits && at < taken.n; at += sizeof(uint64_t)) {
    uint64_t hash;
    memcpy(&hash, taken.data + at, sizeof hash);
    add_to_forecast(f, hash);
  }
  if (fits && f->frees_old_values) add_to_forecast(f, table_hash(&store->table, collection, id));
  bytes_close(&taken);
  return fits;
}

size_t unique_forecast_memory_bytes(const struct unique_forecast *f) {
  size_t slots_n = 0;
  for (size_t i = 0; i < FORECAST_TABLES; i++) slots_n += f->values[i].capacity;
  return slots_n * sizeof(struct forecast_value);
}

void unique_forecast_clear(struct unique_forecast *f) {
  for (size_t i = 0; i < FORECAST_TABLES; i++) hash_table_close(&f->values[i]);
}

/* ---- Writes ---- */

static void add_to_journal(struct unique_indexes *m, struct journal_entry entry) {
  bytes_append(&m->journal, &entry, sizeof entry);
}

/* Returns false if no lookup needs the released claim, or if there is no memory to keep it. */
static bool keep_for_lookups(struct store *store, struct unique_index *u, struct claim *claim) {
  if (store->staged == NULL || !uniqueness_ignores_case(u->kind) || u->lacks_released) return false;
  /* Ready indexes must not lose their memory to this, so it counts as a build. After a restart, the real
   * builds need all that is left. A lookup would miss a released value that is not folded. */
  u->lacks_released = claim->has_unfolded || store->memory.account.is_rebuilding ||
                      !memory_draw(store, MEMORY_FOR_BUILDS, memory_for_values(claim->n));
  if (u->lacks_released) return false;
  if (u->released == NULL) u->released = memory_zalloc(sizeof *u->released);
  for (size_t i = 0; i < claim->n; i++) table_insert(u->released, claim->values[i].low, claim);
  return true;
}

static void release_old_values(struct store *store, const struct unique_change *change) {
  struct unique_indexes *m = &store->unique;
  const struct slice collection = store_record_collection(change->old);
  for (size_t i = first_position(m, collection); is_on_collection(m, i, collection); i++) {
    struct unique_index *u = &m->all[i];
    struct claim *claim = table_search(u->table, change->hash, claim_is_of_document, change->old);
    if (claim == NULL && !is_unchecked(u, change->old)) continue;
    bool is_freed = false;
    if (claim != NULL) {
      claim_unlink(m, u, change->hash, claim);
      store->indexes.work += claim->n;
      is_freed = !keep_for_lookups(store, u, claim);
      if (is_freed) claim_free(claim);
    }
    add_to_journal(m, (struct journal_entry){u, change, is_freed ? NULL : claim, .is_freed = is_freed});
  }
}

static bool claim_new_values(struct store *store, const struct unique_change *change,
                             struct unique_update *update) {
  struct unique_indexes *m = &store->unique;
  const struct slice collection = store_record_collection(change->record);
  for (size_t i = first_position(m, collection); is_on_collection(m, i, collection); i++) {
    struct unique_index *u = &m->all[i];
    struct claim *claim = NULL;
    if (!is_unchecked(u, change->record)) { /* only the documents of an image can be unchecked */
      if (!claim_values(store, u, change->hash, change->record, update->found, &claim, &update->violation))
        return false;
      if (claim == NULL) continue;
    }
    add_to_journal(m, (struct journal_entry){u, change, claim, .is_added = true});
  }
  return true;
}

void unique_indexes_prefetch(const struct store *store, struct slice collection, const uint64_t hashes[],
                             size_t n) {
  const struct unique_indexes *m = &store->unique;
  for (size_t i = first_position(m, collection); is_on_collection(m, i, collection); i++)
    table_prefetch_items(m->all[i].table, hashes, n);
}

/* Call this before change i is released. It lets the cache misses of several releases overlap. */
static void prefetch_old_values(const struct store *store, const struct unique_update *update, size_t i) {
  enum { GROUP = 16 };
  const struct unique_indexes *m = &store->unique;
  const struct unique_change *changes = update->changes + i;
  if (i % GROUP != 0 || update->n == 1 || changes->old == NULL) return;
  uint64_t hashes[GROUP];
  const size_t n = smaller_of(update->n - i, GROUP);
  for (size_t k = 0; k < n; k++) {
    hashes[k] = changes[k].hash;
    __builtin_prefetch(changes[k].old);
  }

  /* The other changes are likely to be in the first one's collection. */
  const struct slice collection = store_record_collection(changes->old);
  for (size_t at = first_position(m, collection); is_on_collection(m, at, collection); at++) {
    const struct table *table = m->all[at].table;
    table_prefetch_items(table, hashes, n);
    for (size_t k = 0; k < n; k++) {
      const struct claim *claim = table_search(table, hashes[k], claim_is_of_document, changes[k].old);
      if (claim != NULL) table_prefetch(table, claim->values[0].low);
    }
  }
}

static struct journal_entry take_from_journal(struct unique_indexes *m) {
  struct journal_entry entry;
  m->journal.n -= sizeof entry;
  memcpy(&entry, m->journal.data + m->journal.n, sizeof entry);
  return entry;
}

static void undo_newest_change(struct store *store) {
  struct journal_entry e = take_from_journal(&store->unique);
  if (e.is_freed) {
    const bool is_claimed = claim_values(store, e.index, e.change->hash, e.change->old, NULL, &e.claim,
                                         &(struct store_operation){0});
    assert(is_claimed); /* all later changes are undone */
    return;
  }
  if (e.claim == NULL) return;
  store->indexes.work += e.claim->n;
  if (e.is_added) {
    claim_unlink(&store->unique, e.index, e.change->hash, e.claim);
    claim_free(e.claim);
  } else {
    claim_link(&store->unique, e.index, e.change->hash, e.claim);
  }
}

static void charge_growth(struct store *store, uint64_t bytes_before) {
  store->memory.charged_bytes += saturating_sub(store->unique.bytes, bytes_before);
}

static bool update_tables(struct store *store, struct unique_update *update, size_t work_max) {
  while (store->indexes.work <= work_max) {
    if (update->violation.record != NULL) {
      if (store->unique.journal.n == 0) return true;
      undo_newest_change(store);
    } else if (update->released_n < update->n) {
      /* All old values are released first, so that two documents can swap theirs. */
      prefetch_old_values(store, update, update->released_n);
      const struct unique_change *change = &update->changes[update->released_n++];
      if (change->old != NULL) release_old_values(store, change);
    } else if (update->accepted_n < update->n) {
      const struct unique_change *change = &update->changes[update->accepted_n];
      if (change->record == NULL || claim_new_values(store, change, update)) update->accepted_n++;
    } else {
      return true;
    }
  }
  return false;
}

bool unique_update_step(struct store *store, struct unique_update *update, size_t work_max) {
  const uint64_t bytes_before = store->unique.bytes;
  if (update->released_n == 0) store->unique.bytes_before_update = bytes_before;
  const bool is_done = update_tables(store, update, work_max);
  charge_growth(store, bytes_before);
  return is_done;
}

uint64_t unique_update_promised_bytes(const struct store *store) {
  const struct unique_indexes *m = &store->unique;
  return m->bytes_before_update - smaller_of(m->bytes_before_update, m->bytes);
}

void unique_update_end(struct store *store) {
  struct unique_indexes *m = &store->unique;
  m->bytes_before_update = 0;
  while (m->journal.n > 0) {
    const struct journal_entry e = take_from_journal(m);
    if (e.is_freed) continue;
    if (e.claim == NULL)
      e.index->unchecked = e.is_added ? e.index->unchecked + 1 : e.index->unchecked - 1;
    else if (!e.is_added)
      claim_free(e.claim);
  }
  for (size_t i = 0; store->staged != NULL && i < m->n; i++) {
    m->all[i].lacks_released = false;
    if (m->all[i].released == NULL) continue;
    table_close(m->all[i].released);
    free(m->all[i].released);
    m->all[i].released = NULL;
  }
}

/* Returns true if the change replaces a document by one with the same values in all unique indexes. *found
 * gets the last values that it has looked at. */
static bool keeps_values(struct store *store, const struct unique_change *change,
                         struct found_values *found) {
  const struct unique_indexes *m = &store->unique;
  if (change->old == NULL || change->record == NULL) return false;
  const struct slice collection = store_record_collection(change->old);
  for (size_t i = first_position(m, collection); is_on_collection(m, i, collection); i++) {
    const struct unique_index *u = &m->all[i];
    const struct unique_values *values = &found->values;
    find_for_claim(store, u, change->record, found);
    /* An index that is being checked may lack the claim yet. A fault is left to the full update. */
    if (is_checking(u) || found->outcome != STORE_DONE) return false;

    /* A document without values has no claim. Any other must equal the one that a full update would make,
     * even in its size, so that the memory of the index is the same either way. */
    const struct claim *claim = table_search(u->table, change->hash, claim_is_of_document, change->old);
    if (claim == NULL && values->n == 0) continue;
    if (claim == NULL || claim->n != values->n || claim->capacity != values->n ||
        claim->has_unfolded != values->has_unfolded ||
        memcmp(claim->values, values->all, values->n * sizeof *values->all) != 0)
      return false;
  }
  return true;
}

static void pass_claims_on(struct unique_indexes *m, const struct unique_change *change) {
  const struct slice collection = store_record_collection(change->old);
  for (size_t i = first_position(m, collection); is_on_collection(m, i, collection); i++) {
    struct claim *claim = table_search(m->all[i].table, change->hash, claim_is_of_document, change->old);
    if (claim != NULL) claim->document = change->record;
  }
}

size_t unique_indexes_apply(struct store *store, const struct unique_change *changes, size_t n,
                            struct store_operation *violation) {
  struct found_values found; /* not zeroed as a whole, since it is large */
  found.index = NULL;
  struct unique_update update = {.changes = changes, .n = n, .found = &found};
  if (store->unique.n == 0) return n;
  assert(store->unique.journal.n == 0);

  /* Most updates change no unique value. If one does, all release theirs: that decides which is rejected. */
  size_t kept_n = 0;
  while (kept_n < n && keeps_values(store, &changes[kept_n], &found)) kept_n++;
  if (kept_n == n) {
    for (size_t i = 0; i < n; i++) pass_claims_on(&store->unique, &changes[i]);
    return n;
  }

  unique_update_step(store, &update, SIZE_MAX);
  unique_update_end(store);
  *violation = update.violation;
  return update.accepted_n;
}

void unique_indexes_move(struct store *store, const struct store_record *old,
                         const struct store_record *record, struct slab_mover *mover) {
  const struct unique_indexes *m = &store->unique;
  const struct slice collection = store_record_collection(old);
  for (size_t i = first_position(m, collection); is_on_collection(m, i, collection); i++) {
    struct unique_index *u = &m->all[i];
    const uint64_t hash = table_hash(&store->table, collection, store_record_id(old));
    struct claim *claim = table_search(u->table, hash, claim_is_of_document, old);
    store->indexes.work++;
    if (claim == NULL) continue;
    claim->document = record;
    if (!slab_should_move(mover, claim, claim_bytes(claim->capacity))) continue;
    struct claim *copy = slab_copy(mover, claim, claim_bytes(claim->capacity));
    table_replace(u->table, hash, claim, copy);
    for (size_t k = 0; k < claim->n; k++) table_replace(u->table, claim->values[k].low, claim, copy);
    store->indexes.work += claim->n;
    claim_free(claim);
  }
}

bool unique_index_move_next_claims(struct store *store, size_t i, uint64_t *position,
                                   struct slab_mover *mover) {
  enum { SLOTS = 128 };
  const size_t part_number = (size_t)(*position >> 32), first = (uint32_t)*position;
  if (part_number >= TABLE_PARTS) return false;
  const struct hash_table *part = &store->unique.all[i].table->parts[part_number];

  /* A move replaces items, and leaves all entries in their slots. */
  const size_t end = (size_t)smaller_of(first + SLOTS, part->capacity);
  for (size_t slot = first; slot < end; slot++) {
    const struct table_entry *entry = hash_table_at(part, slot, HASH_LAYOUT(struct table_entry));
    const struct claim *claim = entry != NULL ? entry->item : NULL;
    if (claim == NULL || !slab_may_move(mover, claim)) continue;
    unique_indexes_move(store, claim->document, claim->document, mover);
    *position = (uint64_t)part_number << 32 | (slot + 1);
    return true;
  }
  *position = end < part->capacity ? *position + SLOTS : (uint64_t)(part_number + 1) << 32;
  store->indexes.work += end > first;
  return true;
}

/* ---- The list of unique indexes, and their part of the state hash ---- */

static void write_index(const struct unique_index *u, struct bytes *out) {
  declaration_write(u->declaration, out);
  put_u8(out, (uint8_t)u->kind);
  put_u8(out, u->is_provisional);
  put_u64(out, u->since);
  put_u16(out, (uint16_t)u->cursor.n);
  bytes_append_slice(out, slice_of_bytes(&u->cursor));
}

static struct state_hash index_state_hash(const struct unique_index *u) {
  struct bytes text = {0};
  write_index(u, &text);
  const struct state_hash hash = state_hash_of(text.data, text.n);
  bytes_close(&text);
  return hash;
}

/* Adds an index with an empty table. The caller adds it to the state hash. Returns NULL if there is no plain
 * index of that name. */
static struct unique_index *add_index(struct store *store, struct slice collection, struct slice name,
                                      enum uniqueness kind, uint64_t since) {
  struct unique_indexes *m = &store->unique;
  const struct declared_index *plain = declared_indexes_find(&store->indexes, collection, name);
  if (plain == NULL) return NULL;
  /* A write is rejected by the oldest index that it violates, so a new one goes behind the others. */
  size_t at = first_position(m, collection);
  while (is_on_collection(m, at, collection)) at++;
  ARRAY_GROW(m->all, m->capacity, m->n + 1);
  struct unique_index *u = &m->all[at];
  memmove(u + 1, u, (m->n++ - at) * sizeof *u);
  *u = (struct unique_index){.declaration = plain->declaration,
                             .kind = kind,
                             .number = m->added_n++,
                             .table = memory_zalloc(sizeof *u->table),
                             .since = since};
  if (is_checking(u)) m->checks_n++;
  return u;
}

/* Hands the table to unique_indexes_free_tables(), which frees it in steps. */
static void discard_table(struct unique_indexes *m, struct unique_index *u) {
  *(struct table **)queue_push(&m->discarded) = u->table;
  u->table = NULL;
  m->bytes -= u->bytes;
  u->bytes = 0;
  u->unfolded_n = 0;
}

static void remove_index(struct store *store, struct unique_index *u) {
  struct unique_indexes *m = &store->unique;
  if (u == NULL) return;
  state_hash_subtract(&store->state_hash, index_state_hash(u));
  discard_table(m, u);
  bytes_close(&u->cursor);
  if (is_checking(u)) m->checks_n--;
  m->n--;
  memmove(u, u + 1, (size_t)(m->all + m->n - u) * sizeof *u);
}

void unique_indexes_remove(struct store *store, struct slice collection, struct slice name) {
  remove_index(store, find_index(store, collection, name, true));
  remove_index(store, find_index(store, collection, name, false));
}

void unique_indexes_keep_plain(struct store *store, struct slice collection, struct slice name) {
  struct unique_index *u = find_index(store, collection, name, true);
  if (u == NULL) return;
  state_hash_subtract(&store->state_hash, index_state_hash(u));
  u->is_provisional = false;
  state_hash_add(&store->state_hash, index_state_hash(u));
}

void unique_indexes_clear(struct store *store, struct slice collection) {
  struct unique_indexes *m = &store->unique;
  for (size_t i = first_position(m, collection); is_on_collection(m, i, collection); i++) {
    struct unique_index *u = &m->all[i];
    discard_table(m, u);
    u->table = memory_zalloc(sizeof *u->table);
    u->unchecked = 0;
  }
}

void unique_indexes_forget_deleted_ids(struct store *store) {
  for (size_t i = 0; i < store->unique.n; i++) {
    struct unique_index *u = &store->unique.all[i];
    const struct slice collection = declaration_collection(u->declaration);
    const struct record_key cursor = {.collection = collection, .id = slice_of_bytes(&u->cursor)};
    const uint64_t passed = record_tree_rank(&store->index, &cursor);
    struct store_record *const *last;
    state_hash_subtract(&store->state_hash, index_state_hash(u));
    u->cursor.n = 0;
    if (passed > 0 && record_tree_run_at(&store->index, passed - 1, &last) > 0 &&
        slice_equal(store_record_collection(*last), collection))
      bytes_append_slice(&u->cursor, store_record_id(*last));
    state_hash_add(&store->state_hash, index_state_hash(u));
  }
}

/* ---- Checks ---- */

static void failure_close(struct unique_failure *failure) {
  for (size_t i = 0; i < failure->n; i++) store_record_unref(failure->violations[i]);
  *failure = (struct unique_failure){0};
}

/* Moves the cursor on until `work` is used up. It continues after a violation, in order to name several. */
static void check_documents(struct store *store, struct unique_index *u, size_t work,
                            struct unique_failure *failure) {
  const struct slice collection = declaration_collection(u->declaration);
  size_t done = 0;
  while (u->unchecked > 0 && done < work) {
    const struct record_key key = {.collection = collection, .id = slice_of_bytes(&u->cursor)};
    struct store_record *const *documents;
    const size_t n = record_tree_run_after(&store->index, &key, &documents);
    size_t i = 0;
    assert(n > 0); /* the unchecked documents are behind the cursor */
    for (; i < n && u->unchecked > 0 && done < work; i++, done++) {
      const struct store_record *document = documents[i];
      struct store_operation violation;
      struct claim *claim;
      if (document->revision > u->since) continue; /* its write has entered it */
      const uint64_t hash = table_hash(&store->table, collection, store_record_id(document));
      u->unchecked--;
      done += cost_of_parsing(store, document);
      if (claim_values(store, u, hash, document, NULL, &claim, &violation)) {
        done += claim != NULL ? claim->n : 0;
        continue;
      }
      if (failure->n == 0) failure->outcome = violation.outcome;
      if (failure->n < UNIQUE_VIOLATIONS_MAX && violation.outcome == failure->outcome)
        failure->violations[failure->n++] = violation.record;
      else
        store_record_unref(violation.record);
    }
    u->cursor.n = 0;
    bytes_append_slice(&u->cursor, store_record_id(documents[i - 1]));
    store->indexes.work += i;
  }
}

enum store_outcome store_check_unique(struct store *store, const struct command *c, uint64_t revision) {
  struct unique_failure failure = {.revision = revision};
  struct unique_index *u = find_index(store, c->collection, c->id, true);
  store->unique.steps++;
  if (u == NULL || u->kind != c->unique) return STORE_NOT_FOUND;
  state_hash_subtract(&store->state_hash, index_state_hash(u));
  const uint64_t bytes_before = store->unique.bytes;
  check_documents(store, u, c->work, &failure);
  charge_growth(store, bytes_before);
  struct unique_index *replaced = NULL;
  if (failure.n == 0 && u->unchecked == 0) {
    replaced = find_index(store, c->collection, c->id, false);
    store->unique.checks_n--;
    u->since = 0;
    u->is_provisional = false;
    bytes_close(&u->cursor);
  }
  state_hash_add(&store->state_hash, index_state_hash(u));
  remove_index(store, replaced);
  if (failure.n > 0) {
    failure_close(&store->unique.failure);
    store->unique.failure = failure;
    const bool is_provisional = u->is_provisional;
    remove_index(store, u);
    if (is_provisional) store_remove_index(store, c->collection, c->id);
  }
  return STORE_DONE;
}

enum store_outcome store_declare_unique(struct store *store, const struct command *c, uint64_t revision) {
  /* The version keeps older nodes from reading an image with such an index. A leader has raised it already.
   */
  if (uniqueness_is_new(c->unique)) store_raise_protocol(store, PROTOCOL_UNIQUE_KINDS, revision);
  const struct store_unique before = store_find_unique(store, c->collection, c->id);
  if (before.enforced == c->unique || before.checking != UNIQUE_NONE) return STORE_EXISTS;
  const enum store_outcome plain = store_declare_index(store, c->collection, c->id, c->has_high_limits);
  if (plain == STORE_FULL) return STORE_FULL;
  struct unique_index *u = add_index(store, c->collection, c->id, c->unique, revision);
  assert(u != NULL);
  u->unchecked = store_count(store, c->collection);
  u->is_provisional = plain == STORE_CREATED;
  state_hash_add(&store->state_hash, index_state_hash(u));
  store_check_unique(store, c, revision);
  return STORE_CREATED;
}

bool store_next_unique_step(const struct store *store, struct command *command) {
  const struct unique_indexes *m = &store->unique;
  const struct unique_index *oldest = NULL;
  if (m->checks_n == 0) return false;
  for (const struct unique_index *u = m->all; u < m->all + m->n; u++)
    if (is_checking(u) && (oldest == NULL || u->number < oldest->number)) oldest = u;
  assert(oldest != NULL);
  *command = (struct command){.type = COMMAND_CHECK_UNIQUE,
                              .collection = declaration_collection(oldest->declaration),
                              .id = declaration_member(oldest->declaration),
                              .unique = oldest->kind};
  return true;
}

uint64_t store_unique_steps(const struct store *store) {
  return store->unique.steps;
}

const struct unique_failure *store_unique_failure(const struct store *store) {
  return &store->unique.failure;
}

/* ---- Lookups for lists ---- */

bool store_next_caseless_index(const struct store *store, const struct store_view *view,
                               struct slice collection, size_t *position, struct caseless_index *index) {
  if (!store_view_is_current(view, store)) return false;
  const size_t first = first_position(&store->unique, collection);
  while (is_on_collection(&store->unique, first + *position, collection)) {
    const struct unique_index *u = &store->unique.all[first + (*position)++];
    const struct declaration *d = u->declaration;
    if (!serves_filters(u) || is_checking(u) || u->lacks_released) continue;
    const struct declared_index *in_view =
        declared_indexes_find(&view->indexes, collection, declaration_member(d));
    if (in_view == NULL || in_view->declaration != d) continue;
    *index = (struct caseless_index){u, declaration_member(d), d->fields, d->fields_n};
    return true;
  }
  return false;
}

void store_find_by_unique_values(const struct store *store, const struct caseless_index *index,
                                 const struct slice values[], size_t n, const struct store_record *found[]) {
  const struct table *table = index->table->table, *released = index->table->released;
  struct digest digests[STORE_LOOKUPS_MAX];
  uint64_t hashes[STORE_LOOKUPS_MAX] = {0};
  assert(n <= STORE_LOOKUPS_MAX);
  for (size_t i = 0; i < n; i++) {
    digests[i] = unique_values_digest(values + i * index->fields_n, index->fields_n, index->table->kind,
                                      store->table.hash_key);
    hashes[i] = digests[i].low;
  }
  table_prefetch_items(table, hashes, n);
  for (size_t i = 0; i < n; i++) {
    const struct claim *claim = table_search(table, hashes[i], claim_has_value, &digests[i]);
    /* A staged transaction has not taken effect yet. */
    if (store->staged != NULL && claim != NULL && claim->document->revision > store->revision) claim = NULL;
    if (claim == NULL && released != NULL)
      claim = table_search(released, hashes[i], claim_has_value, &digests[i]);
    found[i] = claim != NULL ? claim->document : NULL;
  }
}

/* ---- Lookups for upserts ---- */

bool store_next_enforced_index(const struct store *store, struct slice collection, size_t *position,
                               struct enforced_index *index) {
  const size_t first = first_position(&store->unique, collection);
  while (is_on_collection(&store->unique, first + *position, collection)) {
    const struct unique_index *u = &store->unique.all[first + (*position)++];
    if (is_checking(u)) continue;
    *index = (struct enforced_index){u, u->kind, u->number, u->declaration->fields, u->declaration->fields_n};
    return true;
  }
  return false;
}

bool store_find_id_by_unique_values(const struct store *store, const struct enforced_index *index,
                                    const struct slice values[], struct slice *id) {
  const struct digest digest =
      unique_values_digest(values, index->fields_n, index->kind, store->table.hash_key);
  const struct claim *claim = table_search(index->table->table, digest.low, claim_has_value, &digest);
  *id = claim != NULL ? store_record_id(claim->document) : (struct slice){0};
  return store->staged == NULL;
}

/* ---- Showing unique indexes, and their memory ---- */

struct store_unique store_find_unique(const struct store *store, struct slice collection, struct slice name) {
  const struct unique_index *enforced = find_index(store, collection, name, false),
                            *check = find_index(store, collection, name, true);
  struct store_unique state = {0};
  if (check != NULL)
    state = (struct store_unique){.checking = check->kind,
                                  .is_provisional = check->is_provisional,
                                  .unchecked = check->unchecked,
                                  .memory_bytes = check->bytes};
  if (enforced != NULL) {
    state.enforced = enforced->kind;
    state.memory_bytes += enforced->bytes;
  }
  return state;
}

bool store_has_unique_index(const struct store *store, struct slice collection) {
  return is_on_collection(&store->unique, first_position(&store->unique, collection), collection);
}

uint64_t store_unique_memory_bytes(const struct store *store) {
  return store->unique.bytes;
}

/* This assumes one value for each document. The leader pauses a check that needs more than there is. */
uint64_t store_unique_table_bytes(const struct store *store, struct slice collection) {
  return store_count(store, collection) * memory_for_values(1);
}

bool store_unique_fits_in_memory(const struct store *store, struct slice collection, struct slice name,
                                 uint64_t *bytes) {
  struct store_index index;
  *bytes = 0;
  const bool plain_fits = store_find_index(store, collection, name, &index) ||
                          store_index_fits_in_memory(store, collection, name, bytes);
  *bytes += store_unique_table_bytes(store, collection);
  uint64_t all_bytes = *bytes;
  for (size_t i = 0; i < store->unique.n; i++)
    all_bytes += store->unique.all[i].unchecked * memory_for_values(1);
  return plain_fits && all_bytes <= left_for_builds(store);
}

size_t store_count_unique_indexes(const struct store *store) {
  return store->unique.n;
}

/* ---- Images ---- */

static int compare_numbers(const void *a, const void *b) {
  const struct unique_index *u = a, *v = b;
  return (u->number > v->number) - (u->number < v->number);
}

void unique_indexes_write(const struct store *store, struct bytes *out) {
  const size_t n = store->unique.n;
  if (n == 0) return;
  struct unique_index *sorted = memory_alloc(n * sizeof *sorted);
  memcpy(sorted, store->unique.all, n * sizeof *sorted);
  qsort(sorted, n, sizeof *sorted, compare_numbers);
  for (size_t i = 0; i < n; i++) write_index(&sorted[i], out);
  free(sorted);
}

bool unique_indexes_read(struct store *store, struct reader *r) {
  while (reader_left(r) > 0) {
    struct slice collection, name;
    if (!declaration_read(r, &collection, &name)) return false;
    const uint8_t kind = get_u8(r), is_provisional = get_u8(r);
    const uint64_t since = get_u64(r);
    const size_t cursor_bytes = get_u16(r);
    const struct slice cursor = {(const char *)get_raw(r, cursor_bytes), cursor_bytes};
    if (!reader_ok(r) || !unique_index_is_valid(name, kind) || is_provisional > 1) return false;
    if (uniqueness_is_new(kind) && store->protocol.version < PROTOCOL_UNIQUE_KINDS) return false;
    /* `since` is 0 for an enforced index. Only a running check has a cursor, or is provisional. */
    if (since > store->revision || (since == 0 && (is_provisional || cursor.n > 0))) return false;
    if (cursor.n > 0 && !document_id_is_valid(cursor)) return false;
    /* Only the check of another kind can follow an index of the same name. */
    const struct store_unique before = store_find_unique(store, collection, name);
    if (before.checking != UNIQUE_NONE || before.enforced == kind) return false;
    if (before.enforced != UNIQUE_NONE && (since == 0 || is_provisional)) return false;

    struct unique_index *u = add_index(store, collection, name, kind, since);
    if (u == NULL) return false;
    u->is_provisional = is_provisional;
    bytes_append_slice(&u->cursor, cursor);
    state_hash_add(&store->state_hash, index_state_hash(u));
  }
  return true;
}

/* ---- Freeing ---- */

bool unique_indexes_free_tables(struct unique_indexes *m, size_t documents) {
  size_t entries = 0;
  for (struct table **table; (table = queue_at(&m->discarded, 0)) != NULL; queue_pop(&m->discarded)) {
    for (struct claim *claim; (claim = table_take_any(*table)) != NULL;) {
      if (claim->n-- == 0) claim_free(claim); /* that was the last of its n + 1 entries */
      if (++entries / 2 > documents) return false;
    }
    table_close(*table);
    free(*table);
  }
  return true;
}

bool unique_indexes_free_step(struct store *store, size_t documents) {
  struct unique_indexes *m = &store->unique;
  while (m->n > 0) remove_index(store, &m->all[m->n - 1]);
  if (!unique_indexes_free_tables(m, documents)) return false;
  failure_close(&m->failure);
  queue_close(&m->discarded);
  bytes_close(&m->journal);
  free(m->all);
  m->all = NULL;
  m->capacity = 0;
  return true;
}
