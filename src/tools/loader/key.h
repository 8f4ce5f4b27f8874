/* The key of --by: the fields of a unique index, by which each row finds its document. */
#ifndef CORACLE_LOADER_KEY_H
#define CORACLE_LOADER_KEY_H

#include "store/field_index.h"
#include "store/store.h"
#include "json/paths.h"

struct import_key_field {
  struct bytes name;   /* owned; as the index declares it */
  struct bytes quoted; /* owned; the same as a JSON string */
};

/* All zero: the import has no key. */
struct import_key {
  struct bytes index; /* owned; its name */
  enum uniqueness uniqueness;
  struct json_paths paths;
  struct import_key_field fields[INDEX_FIELDS_MAX]; /* one for each path */
};

/* Takes the key from an index, which is a JSON object as a node shows it. Returns false unless it is unique,
 * and has one value for each document. To be closed either way. */
bool import_key_open(struct import_key *, struct slice index);
void import_key_close(struct import_key *);

/* Appends the JSON of the document's key. Returns false if one of its values is missing or empty. */
bool import_key_append_values(const struct import_key *, struct slice document, struct bytes *out);

#endif
