/* The queues in which patches of one document wait for each other. turns.h explains their use. */
#include "write/turns.h"

#include <stdlib.h>

#include "base/memory.h"

struct document_queue {
  struct list_link in_bucket;
  struct list places; /* of struct turn_place; never empty */
};

struct turn_place {
  struct list_link in_queue;
  struct document_queue *queue;
  struct turn *turn;
  struct turn_place *next; /* of the same turn */
  struct slice collection, id;
};

enum { BUCKETS = 1024 };

static void buckets_init(const struct api *api, void *state) {
  (void)api;
  for (size_t i = 0; i < BUCKETS; i++) list_init((struct list *)state + i);
}

static struct turn_place *first_place(const struct document_queue *queue) {
  return CONTAINER_OF(list_first(&queue->places), struct turn_place, in_queue);
}

static struct document_queue *find_or_add_queue(struct api *api, struct slice collection, struct slice id) {
  static const struct endpoint_state_type type = {BUCKETS * sizeof(struct list), buckets_init};
  const uint64_t hash =
      3 * api_keyed_hash(api, collection.at, collection.n) + api_keyed_hash(api, id.at, id.n);
  struct list *bucket = (struct list *)api_endpoint_state(api, &type) + hash % BUCKETS;
  for (struct list_link *link = list_first(bucket); link != NULL; link = list_next(bucket, link)) {
    struct document_queue *queue = CONTAINER_OF(link, struct document_queue, in_bucket);
    const struct turn_place *first = first_place(queue);
    if (slice_equal(first->id, id) && slice_equal(first->collection, collection)) return queue;
  }
  struct document_queue *queue = memory_zalloc(sizeof *queue);
  list_init(&queue->places);
  list_append(bucket, &queue->in_bucket);
  return queue;
}

void turn_request(struct turn *turn, struct exchange *x, struct slice collection, struct slice id) {
  struct document_queue *queue = find_or_add_queue(x->api, collection, id);
  struct turn_place *place = memory_alloc(sizeof *place);
  *place = (struct turn_place){
      .queue = queue, .turn = turn, .next = turn->places, .collection = collection, .id = id};
  turn->api = x->api;
  turn->call = x->call;
  turn->places = place;
  turn->behind_n += !list_is_empty(&queue->places);
  list_append(&queue->places, &place->in_queue);
  x->call->blocks_others = true;
}

void turn_end(struct turn *turn) {
  if (!turn_is_requested(turn)) return;
  for (struct turn_place *place; (place = turn->places) != NULL; free(place)) {
    struct document_queue *queue = place->queue;
    const bool was_first = first_place(queue) == place;
    turn->places = place->next;
    list_remove(&place->in_queue);
    if (list_is_empty(&queue->places)) {
      list_remove(&queue->in_bucket);
      free(queue);
    } else if (was_first) {
      struct turn *next = first_place(queue)->turn;
      if (--next->behind_n == 0) job_wake(turn->api, next->call->job);
    }
  }
  turn->behind_n = 0;
  turn->call->blocks_others = false;
}
