/* Slots limit how many exports, imports and filtered lists a node runs at a time.
 *
 * One token may take all slots of a kind while nobody else wants one. When another token asks, the token that
 * has most loses its newest request (api_gives_way()). clients/ ends that request. */
#include <stdlib.h>

#include "api/internal.h"
#include "base/memory.h"

enum { EXPORTS_MAX = 32, IMPORTS_MAX = 16, FILTERED_LISTS_MAX = 64 };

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

bool slot_take(struct exchange *x, enum slot_kind kind) {
  const struct api_sender asker = api_sender_of(x->call);
  struct list *slots = &x->api->slots[kind];
  if (count_slots_of(slots, NULL) == kinds[kind].max) {
    struct slot *displaced = find_displaced(slots, asker);
    if (displaced == NULL) {
      answer_problem(&x->answer, PROBLEM_BUSY,
                     "%zu %s are under way here; try again when one of them is done.", kinds[kind].max,
                     kinds[kind].name);
      return false;
    }
    list_remove(&displaced->link);
    list_append(&x->api->displaced, &displaced->link);
  }
  struct slot *slot = x->call->slot = memory_alloc(sizeof *slot);
  *slot = (struct slot){.waiter = x->waiter, .manages = asker.manages, .is_shared = x->call->is_shared};
  memcpy(slot->name, x->call->grant->name, sizeof slot->name);
  list_append(slots, &slot->link);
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
