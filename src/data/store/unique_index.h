/* A unique index and its claims. Private to unique.c and unique_growth.c. */
#ifndef CORACLE_STORE_UNIQUE_INDEX_H
#define CORACLE_STORE_UNIQUE_INDEX_H

#include "base/array.h"
#include "store/internal.h"

/* The values of one document in one index. The index's table has an entry for each value. It has one more
 * under the hash of the document's id, so that a document is not parsed again when it is deleted. */
struct claim {
  const struct store_record *document; /* borrowed from the store */
  uint8_t n, capacity;
  bool has_unfolded;      /* as in struct unique_values */
  struct digest values[]; /* all different */
};
_Static_assert(UNIQUE_VALUES_MAX <= UINT8_MAX, "a claim counts its values in one byte");

/* One kind of uniqueness of one index. */
struct unique_index {
  const struct declaration *declaration; /* borrowed from the plain index of the same name */
  enum uniqueness kind;
  uint64_t number;     /* ascends in the order of the declarations */
  struct table *table; /* of claims, which it owns; owned */
  uint64_t bytes;      /* of the claims and their entries */
  uint64_t unfolded_n; /* claims with has_unfolded; no part of the replicated state */
  /* The claims that a staged transaction has released, for lookups; the journal owns them. Owned, or NULL. */
  struct table *released;
  bool lacks_released; /* there was no memory for that, so the index serves no lookups meanwhile */

  /* The check. All zero once the index is enforced. */
  uint64_t since;      /* log index of the declaration */
  struct bytes cursor; /* the id of the last document that it has passed; owned */
  uint64_t unchecked;  /* documents that are older than the declaration, and behind the cursor */
  bool is_provisional; /* as in struct store_unique */
};

/* One change of one index, kept until it is known whether the write as a whole is accepted. */
struct journal_entry {
  struct unique_index *index;
  const struct unique_change *change;
  struct claim *claim; /* NULL for an unchecked document, and if it is freed */
  bool is_added;
  bool is_freed; /* an undo reads the old document again, so that a replacement needs no memory */
};

/* ---- Indexes ---- */

static inline bool is_checking(const struct unique_index *u) {
  return u->since != 0;
}

/* Returns the position at which the collection's indexes begin, or would begin. */
static inline size_t first_position(const struct unique_indexes *m, struct slice collection) {
  return FIRST_WHERE(i, 0, m->n,
                     slice_compare(declaration_collection(m->all[i].declaration), collection) >= 0);
}

static inline bool is_on_collection(const struct unique_indexes *m, size_t i, struct slice collection) {
  return i < m->n && slice_equal(declaration_collection(m->all[i].declaration), collection);
}

static inline bool is_unchecked(const struct unique_index *u, const struct store_record *document) {
  return document->revision <= u->since &&
         slice_compare(store_record_id(document), slice_of_bytes(&u->cursor)) > 0;
}

/* The result is valid until an index is added or removed. */
static inline struct unique_index *find_index(const struct store *store, struct slice collection,
                                              struct slice name, bool checking) {
  const struct unique_indexes *m = &store->unique;
  for (size_t i = first_position(m, collection); is_on_collection(m, i, collection); i++) {
    struct unique_index *u = &m->all[i];
    if (slice_equal(declaration_member(u->declaration), name) && is_checking(u) == checking) return u;
  }
  return NULL;
}

/* ---- Claims ---- */

static inline size_t claim_bytes(size_t values) {
  return sizeof(struct claim) + values * sizeof(struct digest);
}

static inline uint64_t memory_for_values(size_t values) {
  enum { TABLE_ENTRY_BYTES = 14 }; /* with its share of the table's free places */
  return claim_bytes(values) + (values + 1) * TABLE_ENTRY_BYTES;
}

static inline bool claim_is_of_document(const void *item, const void *document) {
  return ((const struct claim *)item)->document == document;
}

#endif
