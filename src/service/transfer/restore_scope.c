#include "transfer/restore_scope.h"

#include "api/access.h"
#include "api/parameters.h"
#include "store/references.h"
#include "transfer/import.h"

enum { COUNTED_COLLECTIONS_MAX = 1000, COMPARISON_UNITS = 4 };

/* ---- Choosing ---- */

bool restore_read_collection_list(struct exchange *x, struct slice name, struct slice value) {
  bool is_valid = false;
  for (struct slice list = value, collection; collection_list_next(&list, &collection);) {
    is_valid = collection_name_is_valid(collection);
    if (!is_valid) break;
  }
  return is_valid || parameter_reject_value(x, name, value, "names of collections, with commas between them");
}

static bool is_listed(const struct exchange *x, const struct bytes *names, struct slice collection) {
  x->call->units += names->n;
  for (struct slice list = slice_of_bytes(names), name; collection_list_next(&list, &name);)
    if (slice_equal(name, collection)) return true;
  return false;
}

bool restore_scope_has(struct restore_scope *s, const struct exchange *x, struct slice collection) {
  if (s->chosen.n == 0) return true;
  if (!slice_equal(collection, slice_of_bytes(&s->last))) {
    s->last.n = 0;
    bytes_append_slice(&s->last, collection);
    s->is_last_chosen = is_listed(x, &s->chosen, collection);
  }
  return s->is_last_chosen;
}

bool restore_scope_has_documents(const struct restore_scope *s, const struct exchange *x) {
  const struct store *store = replica_store(x->replica);
  struct slice name;
  uint64_t count;
  if (s->chosen.n == 0) return grant_next_collection(x->call->grant, store, (struct slice){0}, &name, &count);
  for (struct slice list = slice_of_bytes(&s->chosen); collection_list_next(&list, &name);)
    if (access_sees(x, name) && store_count(store, name) > 0) return true;
  return false;
}

bool restore_scope_keeps_declarations(const struct restore_scope *s, const struct exchange *x,
                                      struct slice collection) {
  const struct store *store = replica_store(x->replica);
  const bool has_declarations = store_count_collection_indexes(store, collection) > 0 ||
                                replica_newest_schema(x->replica, collection).revision != 0 ||
                                store_search_declaration(store, collection) != NULL ||
                                references_from(replica_newest_references(x->replica), collection).n > 0;
  return has_declarations && !is_listed(x, &s->declared, collection);
}

/* ---- Counting ---- */

void restore_scope_count(struct restore_scope *s, const struct exchange *x, struct slice collection,
                         enum document_outcome outcome) {
  s->documents[outcome]++;
  if (!s->counts_each) return;
  /* A backup is sorted by collection, so the search from the end is usually short. */
  size_t i = s->counts.n;
  while (i > 0 && !slice_is(collection, s->counts.at[i - 1].collection)) i--;
  x->call->units += (s->counts.n - i) * COMPARISON_UNITS;
  if (i == 0 && s->counts.n == COUNTED_COLLECTIONS_MAX) return;
  if (i == 0) {
    struct collection_counts *counts = ARRAY_PUSH(s->counts);
    *counts = (struct collection_counts){0};
    memcpy(counts->collection, collection.at, collection.n);
    i = s->counts.n;
  }
  s->counts.at[i - 1].documents[outcome]++;
}

uint64_t restore_scope_stored(const struct restore_scope *s) {
  return s->documents[DOCUMENT_CREATED] + s->documents[DOCUMENT_REPLACED];
}

static void append_counts(const uint64_t *documents, bool keeps, struct bytes *out) {
  field_u64(out, "created", documents[DOCUMENT_CREATED]);
  field_u64(out, "replaced", documents[DOCUMENT_REPLACED]);
  if (keeps) field_u64(out, "kept", documents[DOCUMENT_KEPT]);
  if (documents[DOCUMENT_EXPIRED] > 0) field_u64(out, "expired", documents[DOCUMENT_EXPIRED]);
}

void restore_scope_append_fields(const struct restore_scope *s, bool keeps, struct bytes *out) {
  append_counts(s->documents, keeps, out);
  if (s->counts.n == 0) return;
  field_open_nested(out, "collections", "{");
  for (size_t i = 0; i < s->counts.n; i++) {
    bytes_printf(out, "%s\"%s\":{", i > 0 ? "," : "", s->counts.at[i].collection);
    append_counts(s->counts.at[i].documents, keeps, out);
    bytes_append_string(out, "}");
  }
  bytes_append_string(out, "}");
}

void restore_scope_close(struct restore_scope *s) {
  bytes_close(&s->chosen);
  bytes_close(&s->declared);
  bytes_close(&s->last);
  ARRAY_CLOSE(s->counts);
}
