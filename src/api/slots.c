/* Slots limit how many exports, imports and filtered lists a node runs at a time.
 *
 * One token may take all slots of a kind while nobody else wants one. When another token asks, the token that
 * has most loses its newest request (api_gives_way()). clients/ ends that request.
 *
 * An index cannot be taken back in this way. So a token for some collections gets a share from the start. */
#include <stdlib.h>

#include "api/internal.h"
#include "base/memory.h"

enum {
  EXPORTS_MAX = 32,
  IMPORTS_MAX = 16,
  FILTERED_LISTS_MAX = 64,
  INDEXES_RESERVED = 4, /* for tokens that have all collections */
};

static const struct {
  size_t max;
  const char *name;
} kinds[SLOT_KINDS] = {
    [SLOT_EXPORT] = {EXPORTS_MAX, "exports"},
    [SLOT_IMPORT] = {IMPORTS_MAX, "imports"},
    [SLOT_FILTERED_LIST] = {FILTERED_LISTS_MAX, "lists with conditions or an order"},
};

struct api_sender api_sender_of(const struct api_call *call) {
  const struct grant *grant = call->grant;
  return (struct api_sender){.name = grant->name,
                             .manages = grant->may == RIGHT_MANAGE && strcmp(grant->name, GRANT_ANYONE) != 0};
}

bool api_gives_way(struct api_sender holder, size_t holder_n, struct api_sender asker, size_t asker_n) {
  return holder.manages == asker.manages ? holder_n > asker_n + 1 : asker.manages;
}

struct slot {
  struct list_link link; /* in api->slots or api->displaced, until api_next_displaced() has returned it */
  void *waiter;
  char name[GRANT_NAME_BYTES_MAX + 1]; /* as in struct api_sender */
  bool manages;
  bool is_shared; /* as in struct api_call */
};

/* Counts the slots of one token, or with NULL of all. */
static size_t count_slots_of(const struct list *slots, const char *name) {
  size_t n = 0;
  for (struct list_link *at = list_first(slots); at != NULL; at = list_next(slots, at))
    n += name == NULL || strcmp(CONTAINER_OF(at, struct slot, link)->name, name) == 0;
  return n;
}

/* Returns the slot that is given up for `asker`, or NULL. */
static struct slot *find_displaced(const struct list *slots, struct api_sender asker) {
  const size_t asker_n = count_slots_of(slots, asker.name);
  struct slot *found = NULL;
  size_t found_n = 0;
  for (struct list_link *at = list_first(slots); at != NULL; at = list_next(slots, at)) {
    struct slot *slot = CONTAINER_OF(at, struct slot, link);
    const struct api_sender holder = {slot->name, slot->manages};
    const size_t n = count_slots_of(slots, slot->name);
    if (n < found_n || slot->is_shared || !api_gives_way(holder, n, asker, asker_n)) continue;
    found = slot;
    found_n = n;
  }
  return found;
}

static void add_slot(const struct exchange *x, struct list *slots) {
  struct slot *slot = x->call->slot = memory_alloc(sizeof *slot);
  *slot = (struct slot){
      .waiter = x->waiter, .manages = api_sender_of(x->call).manages, .is_shared = x->call->is_shared};
  memcpy(slot->name, x->call->grant->name, sizeof slot->name);
  list_append(slots, &slot->link);
}

bool slot_take(struct exchange *x, enum slot_kind kind) {
  struct list *slots = &x->api->slots[kind];
  if (count_slots_of(slots, NULL) == kinds[kind].max) {
    struct slot *displaced = find_displaced(slots, api_sender_of(x->call));
    if (displaced == NULL) {
      respond_problem(&x->response, PROBLEM_BUSY,
                      "%zu %s are under way here; try again when one of them is done.", kinds[kind].max,
                      kinds[kind].name);
      return false;
    }
    list_remove(&displaced->link);
    list_append(&x->api->displaced, &displaced->link);
  }
  add_slot(x, slots);
  return true;
}

bool slot_take_index(const struct exchange *x, struct error *error) {
  struct list *declared = &x->api->slots[SLOT_INDEX]; /* in the log, but not in the store yet */
  size_t own_n = count_slots_of(declared, x->call->grant->name), all_n = count_slots_of(declared, NULL);
  struct store_index index;
  if (x->call->grant->collections.n == 0) return true;
  for (size_t i = 0; store_index_at(replica_store(x->replica), i, &index); i++, all_n++)
    own_n += access_sees(x, index.collection);
  if (all_n + own_n >= STORE_INDEXES_MAX || all_n + INDEXES_RESERVED >= STORE_INDEXES_MAX)
    return error_set(
        error, PROBLEM_TOO_MANY_INDEXES,
        "A token for some collections can have half of the indexes that others leave, and this one "
        "has %zu. DELETE one that no list needs, or declare it with a token for all collections.",
        own_n);
  if (x->call->slot == NULL) add_slot(x, declared);
  return true;
}

void slot_release(struct api_call *call) {
  if (call->slot == NULL) return;
  if (list_is_linked(&call->slot->link)) list_remove(&call->slot->link);
  free(call->slot);
  call->slot = NULL;
}

void *api_next_displaced(struct api *api) {
  struct list_link *first = list_first(&api->displaced);
  if (first == NULL) return NULL;
  list_remove(first);
  return CONTAINER_OF(first, struct slot, link)->waiter;
}
