#include "references/requirements.h"

#include "api/access.h"
#include "api/proposals.h"
#include "schema/extensions.h"
#include "schema/nullable.h"
#include "store/unique.h"

enum {
  REFERENCES_RESERVED = 64, /* kept free for tokens with access to all collections */
  REFERENCE_BYTES = 128,    /* about so much of the store for each */
};

bool reference_allows_schema(const struct exchange *x, const struct reference *r, const struct schema *schema,
                             bool is_new, struct error *error) {
  if (r->on_delete != ON_DELETE_NULL) return true;
  struct json_paths paths = {0};
  size_t units = 0, more_units = 0;
  json_paths_add(&paths, r->field);
  /* A table moves the reference of a renamed field, and has its own refusal for that of a removed one. */
  struct old_name old;
  const bool is_old = schema_find_old_name(schema, paths.paths[0].steps[0].name, &old);
  if (is_old && old.is_renamed) paths.paths[0].steps[0].name = old.new_name;
  const bool is_removed = is_old && !old.is_renamed;
  const char *conflict = NULL;
  if (!is_removed && !schema_allows_null(schema, paths.paths[0], &units))
    conflict = "does not allow null there. Make the field nullable";
  else if (!is_removed && is_new && !x->call->is_lenient &&
           schema_may_refuse_null(schema, paths.paths[0], &more_units))
    conflict = "may refuse null there. Make the field nullable in every alternative, and test it in no "
               "\"if\" or \"not\"";
  json_paths_close(&paths);
  x->call->units += units + more_units;
  return conflict == NULL ||
         error_set(error, PROBLEM_REFERENCE_CONFLICT,
                   "The reference %.*s of %.*s has on_delete=null, but the schema %s, or give the reference "
                   "another on_delete.",
                   (int)r->field.n, r->field.at, (int)r->collection.n, r->collection.at, conflict);
}

bool references_allow_schema(const struct exchange *x, struct slice collection, const struct schema *schema,
                             bool is_new, struct error *error) {
  const struct reference_list list = references_from(replica_newest_references(x->replica), collection);
  for (size_t i = 0; i < list.n; i++)
    if (!reference_allows_schema(x, list.at[i], schema, is_new, error)) return false;
  return true;
}

static bool lacks_index_beside(const struct store *store, const struct reference *r, struct slice ignored) {
  struct store_index index;
  if (reference_fields_equal(r->field, slice_of("id"))) return false;
  for (size_t i = 0; store_collection_index_at(store, r->collection, i, &index); i++) {
    if (slice_equal(index.member, ignored) || !reference_fits_index(r->field, index.member)) continue;
    /* A provisional index disappears if its check for unique values fails. */
    if (!store_find_unique(store, r->collection, index.member).is_provisional) return false;
  }
  return true;
}

bool reference_lacks_index(const struct exchange *x, const struct reference *r) {
  return lacks_index_beside(replica_store(x->replica), r, (struct slice){0});
}

bool references_allow_index_removal(const struct exchange *x, struct slice collection, struct slice index,
                                    struct error *error) {
  const struct reference_list list = references_from(replica_newest_references(x->replica), collection);
  for (size_t i = 0; i < list.n; i++) {
    const struct reference *r = list.at[i];
    if (reference_fits_index(r->field, index) && lacks_index_beside(replica_store(x->replica), r, index))
      return error_set(error, PROBLEM_REFERENCE_CONFLICT,
                       "The reference %.*s of %.*s needs this index. First remove the reference, or declare "
                       "another index that begins with its field.",
                       (int)r->field.n, r->field.at, (int)collection.n, collection.at);
  }
  return true;
}

bool reference_require_lasting_parents(const struct exchange *x, const struct reference *r,
                                       struct error *error) {
  const uint64_t n = store_collection_expiring(replica_store(x->replica), r->to);
  return n == 0 ||
         error_set(error, PROBLEM_PARENT_CANNOT_EXPIRE,
                   "Documents of a referenced collection cannot expire, but %.*s has some with a time to "
                   "live. Replace them without expires_in, or delete them, and declare the reference again.",
                   (int)r->to.n, r->to.at);
}

/* As with schemas, a token that is limited to some collections may take only a share. */
bool reference_require_room(const struct exchange *x, struct error *error) {
  const struct reference_list all = references_all(replica_newest_references(x->replica));
  if (all.n >= REFERENCES_MAX)
    return error_set(error, PROBLEM_TOO_MANY_REFERENCES,
                     "A cluster can have at most %s references. Delete one that you do not need; GET "
                     "/v1/references lists them.",
                     GROUPED(REFERENCES_MAX));
  if (x->call->grant->collections.n > 0) {
    size_t own_n = 0;
    for (size_t i = 0; i < all.n; i++) own_n += access_sees(x, all.at[i]->collection);
    if (all.n + own_n >= REFERENCES_MAX || all.n + REFERENCES_RESERVED >= REFERENCES_MAX)
      return error_set(error, PROBLEM_TOO_MANY_REFERENCES,
                       "This token is limited to some collections, and may declare no more references: its "
                       "collections have %zu. Delete one that you do not need, or use another token.",
                       own_n);
  }
  if (write_has_space(x, REFERENCE_BYTES)) return true;
  write_explain_no_space(x, REFERENCE_BYTES, error);
  return false;
}
