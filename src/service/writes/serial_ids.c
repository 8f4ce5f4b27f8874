#include "writes/serial_ids.h"

#include "base/hash_table.h"
#include "replica/log_cursor.h"

enum { LOGGED_WRITE_UNITS = 16 }; /* the cost of decoding one write of the log */

/* A sequence tracks the numbers of a table that are taken, but not yet in the store's counter. */
struct sequence {
  struct log_cursor log; /* behind the entries that were read */
  uint64_t logged;       /* the greatest number in those entries */
  uint64_t held;         /* no job holds a greater number */
  size_t holders_n;
  char collection[]; /* with a NUL */
};

static void close_sequences(void *state) {
  struct hash_table *sequences = state;
  for (size_t i = 0; i < sequences->capacity; i++) {
    const struct hash_link *link = hash_table_at(sequences, i, HASH_LAYOUT(struct hash_link));
    if (link != NULL) free(link->item);
  }
  hash_table_close(sequences);
}

/* Like its counter, a sequence is never removed. */
static struct sequence *sequence_of(const struct exchange *x, struct slice collection) {
  static const struct endpoint_state_type type = {sizeof(struct hash_table), NULL, close_sequences};
  struct hash_table *sequences = api_endpoint_state(x->api, &type);
  const uint64_t hash = api_keyed_hash(x->api, collection.at, collection.n);
  HASH_FOR_EACH (struct hash_link, link, sequences, hash)
    if (slice_is(collection, ((struct sequence *)link->item)->collection)) return link->item;
  struct sequence *sequence = memory_zalloc(sizeof *sequence + collection.n + 1);
  memcpy(sequence->collection, collection.at, collection.n);
  hash_table_link(sequences, hash, sequence);
  return sequence;
}

bool serial_ids_are_declared(const struct exchange *x, struct slice collection) {
  return stored_schema_parse(replica_newest_schema(x->replica, collection).body).is_serial;
}

/* ---- Finding unused numbers ---- */

static void note_command(struct sequence *s, const struct command *c) {
  if (!slice_is(c->collection, s->collection)) return;
  const bool may_create = c->type == COMMAND_PUT && store_condition_holds(c, NULL);
  const uint64_t number = may_create ? serial_number(c->id) : c->counter;
  if (number > s->logged) s->logged = number;
}

/* Reads the entries that are not applied yet, also those of earlier leaders. Each is read once. Returns false
 * if the budget ran out. */
static bool read_log(struct sequence *s, const struct replica *replica, size_t *budget) {
  const struct log_cursor start = log_cursor_open(replica);
  if (s->log.order != start.order || s->log.index <= start.index) {
    s->log = start;
    s->logged = 0;
  }
  while (s->log.index < replica_last_proposal(replica)) {
    if (*budget == 0) return false;
    /* Each entry is read whole, so that an idle sequence keeps none in memory. */
    do {
      struct command command;
      if (log_cursor_next(&s->log, replica, &command) == LOG_COMMAND) note_command(s, &command);
      budget_spend(budget, LOGGED_WRITE_UNITS);
    } while (s->log.operations.n > 0);
    log_cursor_close(&s->log);
  }
  return true;
}

static enum serial_result find_in_sequence(struct sequence *s, const struct exchange *x, uint64_t after,
                                           uint64_t count, uint64_t *first, size_t *budget,
                                           struct error *error) {
  const struct slice collection = slice_of(s->collection);
  if (!read_log(s, x->replica, budget)) return SERIAL_MORE;
  uint64_t last = store_counter(replica_store(x->replica), collection);
  if (s->logged > last) last = s->logged;
  if (s->held > last) last = s->held;
  if (after > last) last = after;
  *first = last + 1;
  if (count <= COUNTER_MAX - last) return SERIAL_FOUND;
  error_set(error, PROBLEM_IDS_EXHAUSTED,
            "The table %.*s has too few serial ids left: they end at %s (2^53 - 1), and those up to %s are "
            "taken. Give new documents ids of your own, or use a new table.",
            (int)collection.n, collection.at, GROUPED(COUNTER_MAX), GROUPED(last));
  return SERIAL_EXHAUSTED;
}

enum serial_result serial_ids_find(const struct exchange *x, struct slice collection, uint64_t after,
                                   uint64_t count, uint64_t *first, size_t *budget, struct error *error) {
  return find_in_sequence(sequence_of(x, collection), x, after, count, first, budget, error);
}

/* ---- Holding a number ---- */

/* Returns true if another document may have had the id since it was taken. */
static bool may_have_been_deleted(struct serial_id *id, const struct store *store, struct slice collection,
                                  struct slice digits) {
  const struct deletions *deletions = store_deletions(store);
  struct deletion deleted;
  if (id->next_deletion < deletions->end && store_counter(store, collection) < id->number)
    id->next_deletion = deletions->end;
  for (; id->next_deletion < deletions->end; id->next_deletion++) {
    if (!deletions_get(deletions, id->next_deletion, &deleted)) return true;
    const bool is_drop = deleted.id.n == 0;
    if ((is_drop || slice_equal(deleted.id, digits)) && slice_equal(deleted.collection, collection))
      return true;
  }
  return false;
}

bool serial_id_is_needed(struct serial_id *id, const struct exchange *x, struct slice collection,
                         struct slice generated) {
  /* Only a new entry can take a number that was unused. */
  if (id->number != 0 && id->order == replica_proposal_order(x->replica) &&
      id->last_proposal == replica_last_proposal(x->replica))
    return false;

  const struct store *store = replica_store(x->replica);
  /* A document that has had a number needs an unused one, even if the schema was removed since. */
  const bool was_numbered = serial_number(generated) != 0 && store_has_counter(store, collection);
  if (!was_numbered && !serial_ids_are_declared(x, collection)) return false;
  if (id->number == 0 || id->order != replica_proposal_order(x->replica)) return true;
  const struct document_version other = replica_newest_version(x->replica, collection, generated);
  if (other.revision != 0 || (other.is_pending && other.entry->index > id->last_proposal)) return true;
  return may_have_been_deleted(id, store, collection, generated);
}

enum serial_result serial_id_take(struct serial_id *id, const struct exchange *x, struct slice collection,
                                  uint64_t after, size_t *budget, struct error *error) {
  uint64_t number;
  serial_id_release(id);
  struct sequence *s = sequence_of(x, collection);
  const enum serial_result result = find_in_sequence(s, x, after, 1, &number, budget, error);
  if (result != SERIAL_FOUND) return result;
  s->held = number;
  s->holders_n++;
  *id = (struct serial_id){.sequence = s,
                           .number = number,
                           .order = s->log.order,
                           .last_proposal = s->log.index,
                           .next_deletion = store_deletions(replica_store(x->replica))->end};
  return SERIAL_FOUND;
}

/* A proposed number is in the log by now. Any other may be used again, which avoids most gaps. */
void serial_id_release(struct serial_id *id) {
  struct sequence *s = id->sequence;
  if (s == NULL) return;
  s->holders_n--;
  if (s->holders_n == 0)
    s->held = 0;
  else if (s->held == id->number)
    s->held--;
  *id = (struct serial_id){0};
}
