/* An inverted index, with the queue of changes that it has yet to make. A change holds references to its
 * records, so every record that the index points to is in the store or in the queue.
 *
 * A document that is written again before its turn takes no second position, unless a pin lies between. So
 * writes that are faster than indexing cannot make the queue hold ever more old versions. */
#ifndef CORACLE_STORE_SEARCH_QUEUE_H
#define CORACLE_STORE_SEARCH_QUEUE_H

#include "base/list.h"
#include "search/inverted_index.h"
#include "search/record_map.h"
#include "store/search.h"

/* Finds out in slices whether two documents have the same text in the declared fields. */
struct text_comparison {
  struct json_finder before, after;
};

struct search_queue {
  size_t references;                     /* of the store and of pins */
  struct search_declaration declaration; /* its weights may change; it has no text */
  struct inverted_index *index;          /* owned */
  uint64_t bytes_max;                    /* pins do not make the queue and its index larger than this */
  struct queue blocks;                   /* of arrays of changes; one array would take long to grow */
  uint64_t first, end;                   /* the positions of the oldest change, and after the newest */
  uint64_t backlog_bytes;                /* of the bodies of the changes' old and new records */
  struct record_map waiting; /* the low bits of the position at which a record waits to be added */
  struct list pins;          /* those that wait, oldest first */
  enum { CHANGE_WAITS, CHANGE_COMPARES, CHANGE_REMOVES, CHANGE_ADDS, CHANGE_ENDS } stage; /* of the oldest */
  struct text_comparison comparison;
};

struct search_pin {
  struct search_queue *queue; /* a reference */
  uint64_t position;
  struct search_declaration
      declaration;              /* a shallow copy of the queue's, which keeps the weights of its time */
  struct list_link link;        /* in queue->pins, until ... */
  struct index_version version; /* ... this is set */
  struct search_pin *next;      /* of the same view */
  char collection[COLLECTION_BYTES_MAX + 1];
};

/* Returns NULL if the text is no declaration for this program. */
struct search_queue *search_queue_new(struct slice declaration, const uint8_t seed[JSON_SEED_BYTES]);
/* Drops a reference. Returns false if the budget ran out; then call it again. */
bool search_queue_unref_step(struct search_queue *, size_t *budget);
uint64_t search_queue_bytes(const struct search_queue *);

/* Notes that a document was written in the place of another. Either may be NULL. */
void search_queue_push(struct search_queue *, struct store_record *old, struct store_record *record,
                       size_t *budget);
bool search_queue_has_work(const struct search_queue *);
/* Does the next piece of that work. */
void search_queue_step(struct search_queue *, size_t *budget);

/* Pins the end of the queue. The caller sets the last two fields. */
struct search_pin *search_pin_new(struct search_queue *);
bool search_pin_free_step(struct search_pin *, size_t *budget);

#endif
