/* Slots limit how many long jobs of one kind, such as exports, a node runs at a time.
 *
 * One token may take all slots of a kind while no other token needs one. When another token asks, the token
 * with the most slots loses its newest job (api_must_yield()), and connections/ ends that request. */
#include <stdlib.h>

#include "api/job.h"
#include "base/memory.h"

struct api_sender api_sender_of(const struct api_call *call) {
  const struct grant *grant = call->grant;
  return (struct api_sender){.name = grant->name,
                             .manages = grant->may == RIGHT_MANAGE && strcmp(grant->name, GRANT_ANYONE) != 0};
}

bool api_must_yield(struct api_sender holder, size_t holder_n, struct api_sender asker, size_t asker_n) {
  return holder.manages == asker.manages ? holder_n > asker_n + 1 : asker.manages;
}

struct slot {
  struct list_link link; /* in api->slots or api->displaced, until api_next_displaced() has returned it */
  const struct concurrency_limit *kind;
  void *waiter;
  char name[GRANT_NAME_BYTES_MAX + 1]; /* the name of the token that holds the slot */
  bool manages;
  bool is_shared; /* the job uses a follower's shared connection, and cannot be displaced */
};

size_t concurrency_running_count(const struct api *api, const struct concurrency_limit *kind,
                                 const char *name) {
  size_t n = 0;
  for (struct list_link *at = list_first(&api->slots); at != NULL; at = list_next(&api->slots, at)) {
    const struct slot *slot = CONTAINER_OF(at, struct slot, link);
    n += slot->kind == kind && (name == NULL || strcmp(slot->name, name) == 0);
  }
  return n;
}

/* Returns the slot that its holder must give up for `asker`, or NULL. */
static struct slot *find_displaced(const struct api *api, const struct concurrency_limit *kind,
                                   struct api_sender asker) {
  const size_t asker_n = concurrency_running_count(api, kind, asker.name);
  struct slot *found = NULL;
  size_t found_n = 0;
  for (struct list_link *at = list_first(&api->slots); at != NULL; at = list_next(&api->slots, at)) {
    struct slot *slot = CONTAINER_OF(at, struct slot, link);
    if (slot->kind != kind) continue;
    const struct api_sender holder = {slot->name, slot->manages};
    const size_t n = concurrency_running_count(api, kind, slot->name);
    if (n < found_n || slot->is_shared || !api_must_yield(holder, n, asker, asker_n)) continue;
    found = slot;
    found_n = n;
  }
  return found;
}

void concurrency_force_acquire(const struct exchange *x, const struct concurrency_limit *kind) {
  struct slot *slot = x->call->slot = memory_alloc(sizeof *slot);
  *slot = (struct slot){.kind = kind,
                        .waiter = x->waiter,
                        .manages = api_sender_of(x->call).manages,
                        .is_shared = x->call->is_shared};
  memcpy(slot->name, x->call->grant->name, sizeof slot->name);
  list_append(&x->api->slots, &slot->link);
}

bool concurrency_acquire_or_reject(struct exchange *x, const struct concurrency_limit *kind) {
  if (concurrency_running_count(x->api, kind, NULL) == kind->max) {
    struct slot *displaced = find_displaced(x->api, kind, api_sender_of(x->call));
    if (displaced == NULL)
      return reject_request(
          x, PROBLEM_BUSY,
          "This node is already running %zu %s, which is the limit. Try again when one of them has finished.",
          kind->max, kind->name);
    list_remove(&displaced->link);
    list_append(&x->api->displaced, &displaced->link);
  }
  concurrency_force_acquire(x, kind);
  return true;
}

void concurrency_release(struct api_call *call) {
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
