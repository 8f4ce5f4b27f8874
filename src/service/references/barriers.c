#include "references/barriers.h"

#include "references/unapplied.h"

enum { PAUSE_MS_MAX = 2000 };

static void init_barriers(const struct api *api, void *list) {
  (void)api;
  list_init(list);
}

/* The oldest comes first. */
static struct list *raised_barriers(struct api *api) {
  static const struct endpoint_state_type type = {sizeof(struct list), init_barriers, NULL};
  return api_endpoint_state(api, &type);
}

void barrier_raise(struct barrier *barrier, const struct exchange *x, struct hash_table *documents) {
  if (list_is_linked(&barrier->link)) return;
  *barrier = (struct barrier){.owner = x->call, .renewed_ms = x->view->now_ms, .documents = *documents};
  *documents = (struct hash_table){0};
  list_append(raised_barriers(x->api), &barrier->link);
}

void barrier_add(struct barrier *barrier, uint64_t hash) {
  if (list_is_linked(&barrier->link))
    hash_table_find_or_add(&barrier->documents, hash, HASH_LAYOUT(struct target_slot));
}

void barrier_lower(struct barrier *barrier) {
  if (list_is_linked(&barrier->link)) list_remove(&barrier->link);
  hash_table_close(&barrier->documents);
}

static bool surrounds(const struct barrier *barrier, uint64_t hash) {
  return hash_table_find(&barrier->documents, hash, HASH_LAYOUT(struct target_slot)) != NULL;
}

bool barriers_stop(const struct exchange *x, struct slice collection, struct slice id) {
  const struct list *barriers = raised_barriers(x->api);
  if (list_is_empty(barriers)) return false;
  const uint64_t of_document = document_hash(x->api, collection, id);
  const uint64_t of_drop = document_hash(x->api, collection, (struct slice){0});
  LIST_FOR_EACH (const struct barrier, barrier, barriers, link) {
    if (barrier->owner == x->call) break;
    if (x->view->now_ms > barrier->renewed_ms + PAUSE_MS_MAX) continue;
    if (surrounds(barrier, of_document) || surrounds(barrier, of_drop)) return true;
  }
  return false;
}
