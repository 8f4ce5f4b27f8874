/* Logs which indexes and searches give way for lack of memory, and when they come back.
 *
 * The node compares the store with a list of what it has logged. So a build that fails again is not logged
 * again, and neither is a shortage that continues in the store of a new snapshot. */
#include "node/internal.h"

#include "base/array.h"
#include "store/field_index.h"
#include "store/search.h"

#include <stdio.h>
#include <stdlib.h>

enum shortage { SHORTAGE_NONE, SHORTAGE_ARRAYS, SHORTAGE_ALL, SHORTAGE_UNKNOWN /* during a build */ };

struct index_shortage {
  enum shortage shortage;
  char name[sizeof "the index  of the collection " + MEMBER_BYTES_MAX + COLLECTION_BYTES_MAX];
};

static int compare_names(const void *a, const void *b) {
  return strcmp(((const struct index_shortage *)a)->name, ((const struct index_shortage *)b)->name);
}

/* Logs a change against the node's list, and adds a shortage to the next list. */
static void note(struct node *node, struct index_shortages *next, struct index_shortage now, bool is_search) {
  const struct index_shortages *logged = &node->index_shortages;
  const struct index_shortage *found =
      logged->n > 0 ? bsearch(&now, logged->all, logged->n, sizeof now, compare_names) : NULL;
  const enum shortage before = found != NULL ? found->shortage : SHORTAGE_NONE;
  if (now.shortage == SHORTAGE_UNKNOWN) now.shortage = before;
  if (now.shortage != SHORTAGE_NONE) *ARRAY_APPEND(next->all, next->n, next->capacity) = now;
  if (now.shortage == before) return;
  if (now.shortage == SHORTAGE_NONE)
    outbox_log(&node->outbox, NODE_LOG_INFO, "%s has enough memory again", now.name);
  else if (now.shortage == SHORTAGE_ARRAYS)
    outbox_log(
        &node->outbox, NODE_LOG_WARN,
        "%s lacks the memory for arrays of over %d elements: queries on this node examine all documents "
        "that have such arrays. Add memory, or delete documents or other indexes",
        now.name, SHORT_ARRAY_ELEMENTS_MAX);
  else
    outbox_log(&node->outbox, NODE_LOG_WARN,
               "%s lacks memory: %s. Add memory, or delete documents or indexes", now.name,
               is_search ? "searches on this node get 503" : "queries on this node scan instead");
}

void index_shortages_log(struct node *node) {
  const struct store *store = replica_store(node->replica);
  struct index_shortages next = {0};
  struct index_shortage now;
  struct store_index index;
  for (size_t i = 0; store_index_at(store, i, &index); i++) {
    now.shortage = index.lacks_memory ? SHORTAGE_ALL : SHORTAGE_UNKNOWN;
    if (index.is_ready) now.shortage = index.skips_long_arrays ? SHORTAGE_ARRAYS : SHORTAGE_NONE;
    if (now.shortage == SHORTAGE_NONE && node->index_shortages.n == 0) continue;
    snprintf(now.name, sizeof now.name, "the index %.*s of the collection %.*s", (int)index.member.n,
             index.member.at, (int)index.collection.n, index.collection.at);
    note(node, &next, now, false);
  }
  struct slice collection = {0};
  for (const struct store_record *declared;
       (declared = store_after(store, slice_of(SEARCHES_COLLECTION), collection)) != NULL;) {
    collection = store_record_id(declared);
    const enum search_state state = store_search_status(store, collection).state;
    now.shortage = state == SEARCH_LACKS_MEMORY ? SHORTAGE_ALL : SHORTAGE_UNKNOWN;
    if (state == SEARCH_READY) now.shortage = SHORTAGE_NONE;
    snprintf(now.name, sizeof now.name, "the search of the collection %.*s", (int)collection.n,
             collection.at);
    note(node, &next, now, true);
  }
  if (next.n > 0) qsort(next.all, next.n, sizeof *next.all, compare_names);
  free(node->index_shortages.all);
  node->index_shortages = next;
}
