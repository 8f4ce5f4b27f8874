#include "references/unapplied.h"

#include "base/hash_table.h"
#include "replica/log_cursor.h"

/* Names with the same hash share an entry, which can only make a write wait. */
struct unapplied_delete {
  uint64_t hash, index;
};

struct summary {
  uint64_t term;
  struct log_cursor cursor;
  struct queue deletes;       /* of struct unapplied_delete, in log order */
  struct hash_table newest;   /* the last of them for each document */
  uint64_t unknown_index;     /* of the last entry that could not be read */
  uint64_t declaration_index; /* see unapplied_may_declare() */
};

static void init_summary(const struct api *api, void *state) {
  (void)api;
  *(struct summary *)state = (struct summary){.deletes = QUEUE_OF(struct unapplied_delete)};
}

static void close_summary(void *state) {
  struct summary *s = state;
  queue_close(&s->deletes);
  hash_table_close(&s->newest);
}

static struct unapplied_delete *find_delete(const struct summary *s, uint64_t hash) {
  return hash_table_find(&s->newest, hash, HASH_LAYOUT(struct unapplied_delete));
}

static void add_delete(struct summary *s, uint64_t hash) {
  struct unapplied_delete *newest =
      hash_table_find_or_add(&s->newest, hash, HASH_LAYOUT(struct unapplied_delete));
  newest->index = s->cursor.index;
  *(struct unapplied_delete *)queue_push(&s->deletes) = *newest;
}

static void forget_applied_deletes(struct summary *s, uint64_t applied) {
  const struct unapplied_delete *oldest;
  while ((oldest = queue_at(&s->deletes, 0)) != NULL && oldest->index <= applied) {
    struct unapplied_delete *newest = find_delete(s, oldest->hash);
    if (newest != NULL && newest->index <= applied)
      hash_table_remove(&s->newest, newest, HASH_LAYOUT(struct unapplied_delete));
    queue_pop(&s->deletes);
  }
}

static const struct summary *current_summary(const struct exchange *x) {
  enum { COMMAND_UNITS = 16 };
  static const struct endpoint_state_type type = {sizeof(struct summary), init_summary, close_summary};
  struct summary *s = api_endpoint_state(x->api, &type);
  const struct log_cursor start = log_cursor_open(x->replica);
  if (s->term != x->view->term || s->cursor.order != start.order || s->cursor.index <= start.index) {
    close_summary(s);
    init_summary(x->api, s);
    s->term = x->view->term;
    s->cursor = start;
  }
  forget_applied_deletes(s, start.index);

  struct command command;
  for (enum log_item item; (item = log_cursor_next(&s->cursor, x->replica, &command)) != LOG_END;) {
    x->call->units += COMMAND_UNITS;
    if (item == LOG_UNKNOWN)
      s->unknown_index = s->declaration_index = s->cursor.index;
    else if (command.type == COMMAND_DELETE || command.type == COMMAND_DROP)
      add_delete(s, document_hash(x->api, command.collection, command.id));
    else if (command.type == COMMAND_DECLARE_REFERENCES || command.type == COMMAND_REMOVE_REFERENCES ||
             command.type == COMMAND_DECLARE_UNIQUE)
      s->declaration_index = s->cursor.index;
  }
  return s;
}

bool unapplied_may_delete(const struct exchange *x, struct slice collection, struct slice id) {
  const struct summary *s = current_summary(x);
  if (s->unknown_index > replica_applied(x->replica)) return true;
  if (s->deletes.n == 0) return false;
  return find_delete(s, document_hash(x->api, collection, id)) != NULL ||
         find_delete(s, document_hash(x->api, collection, (struct slice){0})) != NULL;
}

bool unapplied_may_declare(const struct exchange *x) {
  return current_summary(x)->declaration_index > replica_applied(x->replica);
}
