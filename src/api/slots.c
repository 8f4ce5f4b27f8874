/* Slots limit how many exports, imports and filtered lists a node runs at a time.
 *
 * One token may take all slots of a kind while nobody else wants one. When another token asks, the token that
 * has most loses its newest request (api_gives_way()). clients/ ends that request. */
#include "api/internal.h"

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

static size_t count_slots_of(const struct list *slots, const char *name) {
  size_t n = 0;
  for (struct list_link *at = list_first(slots); at != NULL; at = list_next(slots, at))
    n += name == NULL || strcmp(CONTAINER_OF(at, struct api_call, slot)->grant->name, name) == 0;
  return n;
}

/* Returns the request that gives its slot to `asker`, or NULL. */
static struct api_call *find_displaced(const struct list *slots, struct api_sender asker) {
  const size_t asker_n = count_slots_of(slots, asker.name);
  struct api_call *found = NULL;
  size_t found_n = 0;
  for (struct list_link *at = list_first(slots); at != NULL; at = list_next(slots, at)) {
    struct api_call *call = CONTAINER_OF(at, struct api_call, slot);
    const size_t n = count_slots_of(slots, call->grant->name);
    if (n < found_n || call->is_shared || !api_gives_way(api_sender_of(call), n, asker, asker_n)) continue;
    found = call;
    found_n = n;
  }
  return found;
}

bool slot_take(struct exchange *x, enum slot_kind kind) {
  struct list *slots = &x->api->slots[kind];
  if (count_slots_of(slots, NULL) == kinds[kind].max) {
    struct api_call *displaced = find_displaced(slots, api_sender_of(x->call));
    if (displaced == NULL) {
      answer_problem(&x->answer, PROBLEM_BUSY,
                     "%zu %s are under way here; try again when one of them is done.", kinds[kind].max,
                     kinds[kind].name);
      return false;
    }
    list_remove(&displaced->slot);
    list_append(&x->api->displaced, &displaced->slot);
  }
  list_append(slots, &x->call->slot);
  return true;
}

void slot_release(struct api_call *call) {
  if (list_is_linked(&call->slot)) list_remove(&call->slot);
}

struct api_call *api_next_displaced(struct api *api) {
  struct list_link *first = list_first(&api->displaced);
  if (first == NULL) return NULL;
  list_remove(first);
  return CONTAINER_OF(first, struct api_call, slot);
}
