/* The key of an upsert: the fields and values by which it finds its document.
 *
 *     {"email": "ada@example.org", "address.city": "Oslo"}
 *
 * A key is `id` alone, or has exactly the fields of a unique index. Its values match as that index compares
 * them, except that they match no element of an array. A field ignores case if a caseless index has it, and
 * has only fields of the key. */
#ifndef CORACLE_WRITES_UPSERT_KEY_H
#define CORACLE_WRITES_UPSERT_KEY_H

#include "schema/times.h"
#include "store/field_index.h"
#include "store/unique.h"
#include "tables/conformance.h"

struct key_field {
  struct json_path path; /* owned */
  struct slice name;     /* with its quotes; points into the request text */
  struct slice given;    /* the value as it was sent; likewise */
  struct slice value;    /* the value as it would be stored: `given`, or the content of `time` */
  char time[1 + CONVERTED_TIME_BYTES_MAX];
  enum uniqueness comparison; /* the widest of its indexes; set by upsert_key_choose_index() */
};

/* An all-zero struct is closed. It must not move. */
struct upsert_key {
  struct key_field fields[INDEX_FIELDS_MAX];
  size_t fields_n;
  struct bytes id;         /* the decoded id if the key is `id` alone, and otherwise empty; owned */
  uint64_t schema_hash;    /* newest_strict_schema_hash() for the values */
  struct held_schema held; /* only while upsert_key_bind() compiles that schema */
};

/* Parses the field "key" of an operation, which may be missing. Call upsert_key_close() even if this fails.
 */
bool upsert_key_parse(struct upsert_key *, struct slice object, struct error *);
void upsert_key_close(struct upsert_key *);

static inline bool upsert_key_is_id(const struct upsert_key *key) {
  return key->id.n > 0;
}

/* Makes the new document: `create` with the key. A null in `create` is no value. Returns false if `create`
 * contradicts the key. */
bool upsert_key_add_to(const struct upsert_key *, struct slice create, struct bytes *document,
                       struct error *);

/* Continues to convert the key's times as the collection's newest strict schema would store them. */
enum schema_result upsert_key_bind(struct upsert_key *, const struct exchange *, struct slice collection,
                                   size_t *budget, struct error *);

/* Gives the key other values: those of a document, as the strict schema would store them. The schema is
 * compiled, or NULL. The key then points into the document. Returns the first field without a usable value,
 * or NULL. */
const struct key_field *upsert_key_take_values(struct upsert_key *, struct slice document,
                                               const struct schema *);

/* Chooses the index in which to look the key up, and puts the key's values into the order of its fields.
 * Returns false if no unique index has exactly the key's fields. */
bool upsert_key_choose_index(struct upsert_key *, const struct store *, struct slice collection,
                             struct enforced_index *, struct slice values[INDEX_FIELDS_MAX], struct error *);

/* Returns the first field of the key in which the document differs, or NULL. Choose the index first. */
const struct key_field *upsert_key_find_mismatch(const struct upsert_key *, const struct api *,
                                                 struct slice document);

/* Returns the string, number or boolean to which the path leads. Otherwise .at is NULL. */
struct slice key_value_at(struct slice document, const struct json_path *);

#endif
