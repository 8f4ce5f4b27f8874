/* A record is one version of a document. The store makes, counts and frees records (store/store.h). Indexes
 * only refer to them and read them. */
#ifndef CORACLE_INDEX_RECORD_H
#define CORACLE_INDEX_RECORD_H

#include "base/bytes.h"

struct store_record {
  uint64_t revision;   /* log index of the entry that last changed the document */
  uint32_t references; /* changed only by store_record_ref() and store_record_unref() */
  uint32_t body_bytes; /* length of the document */
  uint32_t number;     /* the document's, if its collection has field indexes (index/number_table.h) */
  uint8_t collection_bytes;
  bool expires : 1;        /* the time when it expires follows the body */
  bool is_new : 1;         /* the write of this version created the document; false after loading an image */
  bool is_replacement : 1; /* it replaced another version; likewise false after loading an image */
  uint16_t id_bytes;
  char data[]; /* collection, id, body: use the accessors */
};

static inline struct slice store_record_collection(const struct store_record *r) {
  return (struct slice){r->data, r->collection_bytes};
}
static inline struct slice store_record_id(const struct store_record *r) {
  return (struct slice){r->data + r->collection_bytes, r->id_bytes};
}
static inline struct slice store_record_body(const struct store_record *r) {
  return (struct slice){r->data + r->collection_bytes + r->id_bytes, r->body_bytes};
}

#endif
