#include "reads/written_hashes.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/node.h"
#include "replica/log_cursor.h"

/* Costs, as bytes of JSON parsed. */
enum { DECODING_UNITS = 16, KEY_UNITS = 4, WRITTEN_DOCUMENT_UNITS = 128 };
/* Beyond these, repeating even a thousand reads is cheaper. */
enum { WRITTEN_BYTES_MAX = 128 * 1024, WRITTEN_UNITS_MAX = 16 * NODE_TURN_UNITS };

struct written_hashes {
  ARRAY_OF(struct read_key) keys; /* all different */
  struct bytes text;              /* an open JSON array; owned */
  bool is_unknown;                /* anything may have changed */
  size_t units;                   /* the work so far */

  uint64_t until; /* the revision of the view */
  struct log_cursor log;
  const struct store_record *record; /* the written document whose values are being hashed; in the view */
  size_t keys_left;                  /* number of keys for which that is yet to be done */
};

struct written_hashes *written_hashes_new(uint64_t since, uint64_t until) {
  struct written_hashes *w = memory_alloc(sizeof *w);
  *w = (struct written_hashes){.log.index = since, .until = until, .is_unknown = since == 0 || since > until};
  bytes_append_string(&w->text, "[");
  return w;
}

void written_hashes_add_key(struct written_hashes *w, const struct read_key *key, size_t *budget) {
  budget_spend(budget, w->keys.n);
  for (size_t i = 0; i < w->keys.n; i++)
    if (w->keys.at[i].hash == key->hash) return;
  *ARRAY_PUSH(w->keys) = *key;
}

static bool is_read(const struct written_hashes *w, struct slice collection, size_t *budget) {
  budget_spend(budget, DECODING_UNITS);
  for (size_t i = 0; i < w->keys.n; i++)
    if (read_key_covers(&w->keys.at[i], collection, budget)) return true;
  return false;
}

/* Adds the hashes of the keys with related collections that a write touches. Further writes would give the
 * same hashes, so these keys are removed. Returns true if another key covers the collection. */
static bool touch_related_keys(struct written_hashes *w, struct slice collection, size_t *budget) {
  bool is_covered = false;
  for (size_t i = w->keys.n; i-- > 0;) {
    struct read_key *key = &w->keys.at[i];
    if (!read_key_covers(key, collection, budget)) continue;
    if (key->has_related) {
      dependencies_add_key(&w->text, key);
      *key = w->keys.at[--w->keys.n];
    } else {
      is_covered = true;
    }
  }
  return is_covered;
}

static void begin_write(struct written_hashes *w, const struct command *write, const struct reading *r,
                        const struct exchange *x, size_t *budget) {
  if (!is_read(w, write->collection, budget)) return;
  if (write->type != COMMAND_PUT && write->type != COMMAND_DELETE) {
    w->is_unknown = true;
    return;
  }
  budget_spend(budget, WRITTEN_DOCUMENT_UNITS);
  const struct store_record *record =
      store_view_get(r->view, replica_store(x->replica), write->collection, write->id);
  if (record != NULL && record->revision < w->log.index) return; /* the write has failed */
  if (!touch_related_keys(w, write->collection, budget)) return;
  const bool is_last_version =
      write->type == COMMAND_PUT && record != NULL && record->revision == w->log.index;
  dependencies_add_document(&w->text, write->collection, write->id);
  if (!is_last_version || !record->is_new) dependencies_add_collection(&w->text, write->collection);
  if (is_last_version) {
    w->record = record;
    w->keys_left = w->keys.n;
  }
}

static void hash_next_key(struct written_hashes *w, size_t *budget) {
  const struct read_key *key = &w->keys.at[--w->keys_left];
  budget_spend(budget, KEY_UNITS);
  if (key->read->id.at == NULL && slice_equal(key->read->collection, store_record_collection(w->record)))
    dependencies_add_values(&w->text, key, store_record_body(w->record), budget);
}

static void begin_entry(struct written_hashes *w, const struct reading *r, const struct exchange *x,
                        size_t *budget) {
  struct command command;
  const uint64_t index = w->log.index + 1;
  const enum log_entry_kind kind = index <= replica_applied(x->replica)
                                       ? log_cursor_read_entry(&w->log, x->replica, index, &command)
                                       : LOG_ENTRY_UNKNOWN;
  budget_spend(budget, DECODING_UNITS);
  if (kind == LOG_ENTRY_UNKNOWN) w->is_unknown = true;
  if (kind != LOG_ENTRY_COMMAND) return;
  switch (command.type) {
  case COMMAND_TRANSACTION:
  case COMMAND_LARGE_TRANSACTION:
  case COMMAND_HUGE_TRANSACTION:
  case COMMAND_BATCH:
    budget_spend(budget, command.operations_n * DECODING_UNITS);
    break;
  case COMMAND_PUT:
  case COMMAND_DELETE:
  case COMMAND_DROP:
  case COMMAND_DECLARE_SCHEMA: /* a schema changes the times in filters, and the documents of overlays */
  case COMMAND_REMOVE_SCHEMA:
    begin_write(w, &command, r, x, budget);
    break;
  case COMMAND_CLOCK:
  case COMMAND_FORGET_KEYS:
  case COMMAND_ABANDON_CHANGE:
  case COMMAND_PROGRESS:
  case COMMAND_RAISE_COUNTER:
    break;
  default: /* The others are rare. After a forget, not even hashes may tell of deleted documents. */
    w->is_unknown = true;
  }
}

bool written_hashes_step(struct written_hashes *w, struct reading *r, const struct exchange *x,
                         size_t *budget) {
  while (!w->is_unknown && (w->keys_left > 0 || w->log.operations.n > 0 || w->log.index < w->until)) {
    if (*budget == 0) return false;
    const size_t budget_before = *budget;
    struct command write;
    /* The innermost unfinished work comes first: a write's keys, an entry's writes, the log's entries. */
    if (w->keys_left > 0)
      hash_next_key(w, budget);
    else if (log_cursor_next_operation(&w->log, &write))
      begin_write(w, &write, r, x, budget);
    else
      begin_entry(w, r, x, budget);
    w->units += budget_before - *budget;
    if (w->units > WRITTEN_UNITS_MAX || w->text.n > WRITTEN_BYTES_MAX) w->is_unknown = true;
  }
  if (w->is_unknown) return true;
  field_name(&r->text, "written");
  bytes_append_slice(&r->text, slice_of_bytes(&w->text));
  bytes_append_string(&r->text, "]");
  return true;
}

size_t written_hashes_memory_bytes(const struct written_hashes *w) {
  if (w == NULL) return 0;
  return sizeof *w + ARRAY_BYTES(w->keys) + w->text.capacity +
         (w->log.entry != NULL ? w->log.entry->bytes : 0);
}

void written_hashes_free(struct written_hashes *w) {
  if (w == NULL) return;
  log_cursor_close(&w->log);
  bytes_close(&w->text);
  free(w->keys.at);
  free(w);
}
