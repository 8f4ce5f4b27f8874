/* The key of --by: the fields of a unique index, by which each row finds its document.
 *
 *     key.c           reads a row's key, and refuses one that is empty or repeated
 *     upsert.c        stores a batch by its keys */
#ifndef CORACLE_LOADER_KEY_H
#define CORACLE_LOADER_KEY_H

#include "schema/schema.h"
#include "store/field_index.h"
#include "store/seen_keys.h"
#include "json/paths.h"

struct import_key_field {
  struct bytes name;   /* owned; as the index declares it */
  struct bytes quoted; /* owned; the same as a JSON string */
  size_t time_bytes;   /* of a time, which the node stores in UTC however the file spells it; otherwise 0 */
};

/* All zero: the import has no key. */
struct import_key {
  struct bytes index; /* owned; its name */
  enum uniqueness uniqueness;
  struct json_paths paths;
  struct import_key_field fields[INDEX_FIELDS_MAX]; /* one for each path */
  uint8_t seed[STORE_HASH_KEY_BYTES];
  struct seen_keys seen;
};

/* Takes the key from an index, which is a JSON object as a node shows it. Returns false unless it is unique,
 * and has one value for each document. The schema may be NULL. To be closed either way. */
bool import_key_open(struct import_key *, struct slice index, const struct schema *,
                     const uint8_t seed[STORE_HASH_KEY_BYTES]);
void import_key_close(struct import_key *);

/* Sets a value for each field. One that the document lacks is null. */
void import_key_find_values(const struct import_key *, struct slice document, struct slice values[]);
struct digest import_key_digest(const struct import_key *, const struct slice values[]);
/* Returns false for an empty value, an array or an object. */
bool import_key_value_is_usable(struct slice);
/* Appends the values for a message. */
void import_key_show(const struct import_key *, const struct slice values[], struct bytes *out);
/* Appends the document with these values in place of its own. It has all fields of the key. */
void import_key_replace_values(const struct import_key *, struct slice document, const struct slice values[],
                               struct bytes *out);
/* Sets the digest of a row's key, and remembers it. Returns false, with the reason in `why`, if the key is
 * empty, or is that of an earlier row. */
bool import_key_take(struct import_key *, struct slice document, uint64_t line, struct digest *,
                     struct bytes *why);

#endif
