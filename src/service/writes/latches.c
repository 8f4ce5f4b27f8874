/* A hash table of the documents whose latch is held, each with its queue of waiters. latches.h explains their
 * use. */
#include "writes/latches.h"

#include <stdlib.h>

#include "base/hash_table.h"
#include "base/memory.h"

struct latch {
  struct hash_table *table; /* has a link to the latch */
  uint64_t hash;
  struct list waiters; /* of struct latch_waiter; never empty; the first holds the latch */
};

struct latch_waiter {
  struct list_link in_queue;
  struct latch *latch;
  struct latches *owner;
  struct latch_waiter *next; /* of the same request */
  struct slice collection, id;
};

static void close_table(void *table) {
  hash_table_close(table);
}

static struct latch_waiter *holder(const struct latch *latch) {
  return CONTAINER_OF(list_first(&latch->waiters), struct latch_waiter, in_queue);
}

static struct latch *find_or_add_latch(struct api *api, struct slice collection, struct slice id) {
  static const struct endpoint_state_type type = {sizeof(struct hash_table), NULL, close_table};
  const uint64_t hash =
      3 * api_keyed_hash(api, collection.at, collection.n) + api_keyed_hash(api, id.at, id.n);
  struct hash_table *table = api_endpoint_state(api, &type);
  HASH_FOR_EACH (struct hash_link, link, table, hash) {
    const struct latch_waiter *first = holder(link->item);
    if (slice_equal(first->id, id) && slice_equal(first->collection, collection)) return link->item;
  }
  struct latch *latch = memory_alloc(sizeof *latch);
  *latch = (struct latch){.table = table, .hash = hash};
  list_init(&latch->waiters);
  hash_table_link(table, hash, latch);
  return latch;
}

void latches_request(struct latches *owner, struct exchange *x, struct slice collection, struct slice id) {
  struct latch *latch = find_or_add_latch(x->api, collection, id);
  struct latch_waiter *waiter = memory_alloc(sizeof *waiter);
  *waiter = (struct latch_waiter){
      .latch = latch, .owner = owner, .next = owner->waiters, .collection = collection, .id = id};
  assert(x->call->job != NULL);
  if (!latches_are_requested(owner)) x->call->blocks_others++;
  owner->api = x->api;
  owner->call = x->call;
  owner->waiters = waiter;
  owner->behind_n += !list_is_empty(&latch->waiters);
  list_append(&latch->waiters, &waiter->in_queue);
}

void latches_release(struct latches *owner) {
  if (!latches_are_requested(owner)) return;
  for (struct latch_waiter *waiter; (waiter = owner->waiters) != NULL; free(waiter)) {
    struct latch *latch = waiter->latch;
    const bool was_holder = holder(latch) == waiter;
    owner->waiters = waiter->next;
    list_remove(&waiter->in_queue);
    if (list_is_empty(&latch->waiters)) {
      hash_table_unlink(latch->table, latch->hash, latch);
      free(latch);
    } else if (was_holder) {
      struct latches *next = holder(latch)->owner;
      assert(next != owner && next->behind_n > 0);
      if (--next->behind_n == 0) job_wake(owner->api, next->call->job);
    }
  }
  owner->behind_n = 0;
  owner->call->blocks_others--;
}
