/* A reference says that a field of one collection, the children, holds the id of a document in another, the
 * parents. All references of a collection are one document in REFERENCES_COLLECTION:
 *
 *     {"listId":{"to":"lists","on_delete":"cascade"},"owner":{"to":"users","on_delete":"null","unverified":true}}
 *
 * The store only keeps that text. The leader enforces it, before it proposes a write. */
#ifndef CORACLE_STORE_REFERENCES_H
#define CORACLE_STORE_REFERENCES_H

#include "store/store.h"
#include "json/paths.h"

enum { REFERENCES_MAX = 1024 }; /* of a cluster */

enum on_delete { ON_DELETE_REFUSE, ON_DELETE_CASCADE, ON_DELETE_NULL };
const char *on_delete_name(enum on_delete);
bool on_delete_parse(struct slice name, enum on_delete *);

struct reference {
  struct slice collection, field, to;
  enum on_delete on_delete;
  bool is_unverified;    /* new writes obey it, but stored documents may be orphans */
  struct json_path path; /* of the field; only a reference in a set has it */
};

static inline bool reference_has_same_rule(const struct reference *a, const struct reference *b) {
  return slice_equal(a->to, b->to) && a->on_delete == b->on_delete;
}

/* Returns NULL, or what is wrong with the field, as the rest of a sentence. */
const char *reference_field_fault(struct slice field);
/* Returns true if both are the same path, however they are written. */
bool reference_fields_equal(struct slice a, struct slice b);
/* Returns true if an index of that name begins with the field. */
bool reference_fits_index(struct slice field, struct slice index_name);

/* ---- The parent that a document names ---- */

enum reference_value {
  REFERENCE_EMPTY,   /* the field is missing or null */
  REFERENCE_ID,      /* 7, 7.0 and "7" name the same id */
  REFERENCE_INVALID, /* no document can have this id, as with true, 1.5, "" or an array */
};
/* With REFERENCE_ID, the id replaces the content of *id. `value` is JSON, or has .at == NULL. */
enum reference_value reference_id_of_value(struct slice value, struct bytes *id);
/* Returns the field's JSON in the document; .at is NULL if it is missing. This may read the whole document.
 */
struct slice reference_find_value(const struct reference *, struct slice document);

static inline enum reference_value reference_parent_id(const struct reference *r, struct slice document,
                                                       struct bytes *id) {
  return reference_id_of_value(reference_find_value(r, document), id);
}

/* Returns false if on_delete=null has certainly not written this version of a document. */
bool store_may_have_nulled(const struct store *, const struct store_record *);

/* ---- Sets of references ---- */

/* A set owns its references, and counts its holders. It must not change once it is shared. */
struct reference_set;

struct reference_list {
  const struct reference *const *at; /* valid until the set is changed or freed */
  size_t n;
};

struct reference_set *reference_set_new(void);
struct reference_set *reference_set_of_store(const struct store *);
struct reference_set *reference_set_retain(struct reference_set *);
void reference_set_release(struct reference_set *); /* accepts NULL */

/* Copies a valid reference into the set, in place of any other on its field. */
void reference_set_put(struct reference_set *, const struct reference *);
void reference_set_remove(struct reference_set *, struct slice collection, struct slice field);
/* Replaces the references of a collection by those of a text, which may be empty. Returns false if the text
 * is invalid; the set then has only its valid references. */
bool reference_set_read(struct reference_set *, struct slice collection, struct slice text);
/* Appends the text for the references of one collection, or nothing if there are none. */
void references_append_text(struct reference_list, struct bytes *out);

/* These lists are in the order of collection and field. */
struct reference_list references_all(const struct reference_set *);
struct reference_list references_from(const struct reference_set *, struct slice children);
struct reference_list references_to(const struct reference_set *, struct slice parents);
/* Returns NULL if the field has no reference. */
const struct reference *references_find(const struct reference_set *, struct slice collection,
                                        struct slice field);
/* Returns a hash of the references from and to the collection, or 0 if there are none. It does not depend on
 * whether they are verified. */
uint64_t references_hash(const struct reference_set *, struct slice collection);

#endif
