/* The searches of a store. Only their declarations are replicated, and each node builds their indexes.
 *
 * A write does not wait for its text to be indexed: it leaves its change in a queue (search_queue.h). A view
 * that is to be searched pins the end of that queue, and gets the index as it is when the queue has come that
 * far:
 *
 *     view = store_view_take_documents(store);
 *     pin = store_view_pin_search(view, store, collection);
 *     while ((version = search_pin_step(pin, &budget)) == NULL) ...    // next turn
 *
 * So a search sees just the documents of its view, and later writes cannot delay it. */
#ifndef CORACLE_STORE_SEARCH_H
#define CORACLE_STORE_SEARCH_H

#include "store/view.h"

enum search_state {
  SEARCH_UNDECLARED,
  SEARCH_UNSUPPORTED, /* this program cannot read the declaration: it lacks the language's stemmer */
  SEARCH_LACKS_MEMORY,
  SEARCH_BUILDING,
  SEARCH_READY,
};

struct search_status {
  struct slice collection; /* valid until the store changes; empty if undeclared */
  enum search_state state;
  uint64_t documents; /* indexed so far */
  uint64_t memory_bytes;
};

struct search_status store_search_status(const struct store *, struct slice collection);
/* Searches are sorted by collection. Returns false if there is none at this position. */
bool store_search_at(const struct store *, size_t position, struct search_status *);
size_t store_count_searches_in_state(const struct store *, enum search_state);
static inline size_t store_count_search_builds(const struct store *store) {
  return store_count_searches_in_state(store, SEARCH_BUILDING);
}

/* Builds, updates and frees indexes for about so many store operations. Returns how many it took. */
size_t store_search_step(struct store *, size_t operations);
bool store_has_search_work(const struct store *);

/* Returns the view's pin for a collection. At the first call, the search must be ready, and the store must
 * not have changed since the view was taken. The view owns the pin, which may outlive the store. */
struct search_pin *store_view_pin_search(struct store_view *, const struct store *, struct slice collection);
/* Returns the declaration as it was when the view was taken. */
const struct search_declaration *search_pin_declaration(const struct search_pin *);
/* Works off the queue up to the pin. Returns NULL if the budget ran out. */
const struct index_version *search_pin_step(struct search_pin *, size_t *budget);
/* Returns true if the store has discarded the index, and reaching the pin would make it grow much. Nothing
 * limits its memory any more, so search_pin_step() only uses up the budget then. */
bool search_pin_is_lost(const struct search_pin *);

#endif
