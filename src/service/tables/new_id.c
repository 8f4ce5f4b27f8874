/* Generates document ids: ULIDs that sort after all earlier generated ids.
 *
 * The clock may have been set back, or an earlier leader's clock may have been ahead. So at the start of its
 * term, a leader searches each collection for the newest ULID that is ahead of its own clock, and continues
 * after it. For the rest of the term no search is needed, since the leader generates all new ids. */
#include "replica/log_cursor.h"
#include "tables/document.h"

enum {
  /* Ids further in the future than this are ignored. A clock set to local time instead of UTC is off by at
   * most 14 hours. Anything beyond was chosen by a client, and would distort the time in all later ids. */
  AHEAD_MS_MAX = 24 * 60 * 60 * 1000,
  COLLECTIONS_AT_ONCE = 64, /* most collections searched for future ids, per generated id */
  ENTRIES_MAX = 128,        /* most log entries searched for future ids, per term */
};

struct id_generator {
  struct ulids ulids;
  uint64_t term;                       /* the term to which the following fields apply */
  uint64_t commit;                     /* the commit index when this node first made an id in that term */
  bool is_done;                        /* all collections have been searched */
  char searched[COLLECTION_BYTES_MAX]; /* name of the last collection that was searched */
  size_t searched_n;
};

static void id_generator_init(const struct api *api, void *state) {
  ulids_init(&((struct id_generator *)state)->ulids, api->seed);
}

static struct id_generator *id_generator_of(struct exchange *x) {
  static const struct endpoint_state_type type = {sizeof(struct id_generator), id_generator_init, NULL};
  return api_endpoint_state(x->api, &type);
}

/* Returns true if the collection has an id that sorts among the ULIDs of the times [from_ms, to_ms). */
static bool has_id_in_time_range(const struct store *store, struct slice collection, uint64_t from_ms,
                                 uint64_t to_ms) {
  char from[ULID_CHARACTERS], to[ULID_CHARACTERS];
  ulid_first(from_ms, from);
  ulid_first(to_ms, to);
  const struct store_record *next = store_after(store, collection, (struct slice){from, sizeof from});
  return next != NULL && slice_compare(store_record_id(next), (struct slice){to, sizeof to}) < 0;
}

/* Advances the generator past the collection's newest future ULID, found by binary search over time. Usually
 * the first lookup shows that there is none. */
static void advance_past_collection_ids(struct exchange *x, struct slice collection) {
  struct ulids *ulids = &id_generator_of(x)->ulids;
  const struct store *store = replica_store(x->replica);
  const uint64_t now_ms = x->view->wall_ms, end_ms = now_ms + AHEAD_MS_MAX;
  uint64_t from_ms = now_ms > ulids->earliest_ms ? now_ms : ulids->earliest_ms, to_ms = end_ms;
  if (!has_id_in_time_range(store, collection, from_ms, end_ms)) return;
  while (to_ms - from_ms > 1) {
    const uint64_t middle_ms = from_ms + (to_ms - from_ms) / 2;
    if (has_id_in_time_range(store, collection, middle_ms, end_ms))
      from_ms = middle_ms;
    else
      to_ms = middle_ms;
  }
  ulids_go_beyond(ulids, from_ms);
}

static void advance_past_id(struct exchange *x, struct slice id) {
  const uint64_t now_ms = x->view->wall_ms;
  uint64_t ms;
  if (ulid_read_ms(id.at, id.n, &ms) && ms >= now_ms && ms < now_ms + AHEAD_MS_MAX)
    ulids_go_beyond(&id_generator_of(x)->ulids, ms);
}

/* Advances the generator past the ids in committed but unapplied entries, the newest ones after a restart. */
static void advance_past_log_ids(struct exchange *x) {
  const uint64_t applied = replica_applied(x->replica);
  struct log_cursor log = log_cursor_open(x->replica);
  uint64_t index = id_generator_of(x)->commit;
  for (int i = 0; i < ENTRIES_MAX && index > applied; i++, index--) {
    struct command command, operation;
    if (log_cursor_read_entry(&log, x->replica, index, &command) != LOG_ENTRY_COMMAND) continue;
    if (command.type == COMMAND_PUT) advance_past_id(x, command.id);
    while (log_cursor_next_operation(&log, &operation)) advance_past_id(x, operation.id);
  }
  log_cursor_close(&log);
}

void new_id_generate(struct exchange *x, struct slice collection, char text[ULID_CHARACTERS]) {
  struct id_generator *ids = id_generator_of(x);
  if (ids->term != x->view->term) {
    ids->term = x->view->term;
    ids->commit = x->view->commit;
    ids->is_done = false;
    ids->searched_n = 0;
    advance_past_log_ids(x);
  }
  if (!ids->is_done) advance_past_collection_ids(x, collection);
  for (int i = 0; i < COLLECTIONS_AT_ONCE && !ids->is_done; i++) {
    const struct slice last = {ids->searched, ids->searched_n};
    struct slice name;
    uint64_t count;
    if (!store_collection_after(replica_store(x->replica), last, &name, &count)) {
      ids->searched_n = 0;
      ids->is_done = x->view->applied >= ids->commit;
      break;
    }
    advance_past_collection_ids(x, name);
    memcpy(ids->searched, name.at, name.n);
    ids->searched_n = name.n;
  }
  ulids_next(&ids->ulids, x->view->wall_ms, text);
}
