/* Dependencies let a long transaction leave out its earlier reads, and most of its overlay. The node keeps no
 * state for that. A result has hashes of what it depends on, and the response has hashes of what was written
 * since a revision (written_hashes.h). A result that shares no hash with the writes is unchanged.
 *
 * A read's *key* is its collection, and the fields that its filter tests for equality. There may be none.
 *
 *     hash of          a result has it                          a write has it
 *     a key's values   for all values that a match can have     for the new version of its document
 *     a document       if it changes with this document         always
 *     a collection     if those documents are many or unknown   unless it creates its document
 *
 * So the first kind finds the documents that enter a result, and the others those that change or leave.
 * Groups, counts above 0, and lists with an offset or over 500 documents have the collection's hash.
 *
 * A read with joins, $has or expansions is not divided so finely. Its key is all its collections, and its
 * only hash is that of the key. Every write to one of these collections has that hash.
 *
 * Different things may have the same hash, which only costs a request. The hashes have no secret, since the
 * next request may go to another node. */
#ifndef CORACLE_READS_DEPENDENCIES_H
#define CORACLE_READS_DEPENDENCIES_H

#include "reads/named_read.h"

struct page;

enum { READ_KEY_FIELDS_MAX = 8 }; /* further conditions are ignored, which only widens the dependencies */

struct read_key {
  const struct named_read *read; /* not owned */
  uint64_t hash;                 /* of the collection and the fields, in any order */
  const struct condition *conditions[READ_KEY_FIELDS_MAX]; /* only the last may have several operands */
  size_t conditions_n;
  bool has_related; /* the read has joins, $has or expansions; it then has no conditions here */
};

/* Returns false if hashes cannot describe what the read depends on. */
bool read_key_find(struct read_key *, const struct named_read *);

/* Returns true if the key's read depends on documents of the collection. */
bool read_key_covers(const struct read_key *, struct slice collection, size_t *budget);

/* These four add a hash to an open JSON array. For values, the key must be that of a list. */
void dependencies_add_key(struct bytes *out, const struct read_key *);
void dependencies_add_values(struct bytes *out, const struct read_key *, struct slice document,
                             size_t *budget);
void dependencies_add_document(struct bytes *out, struct slice collection, struct slice id);
void dependencies_add_collection(struct bytes *out, struct slice collection);

/* These two append the field "dependencies" to an open result. The page is written; it is NULL for groups and
 * for a document. `entries` has an array of hashes for each entry of the overlay, with commas between. */
void dependencies_write(struct bytes *out, const struct read_key *, const struct page *, size_t *budget);
void dependencies_write_overlaid(struct bytes *out, const struct read_key *, struct slice entries,
                                 size_t *budget);

#endif
