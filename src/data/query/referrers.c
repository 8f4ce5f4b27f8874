#include "query/referrers.h"

#include <assert.h>
#include <stdlib.h>

#include "base/memory.h"

struct referrer_buckets referrer_buckets_new(uint32_t documents_n) {
  uint32_t *links = memory_zalloc((size_t)documents_n * REFERRER_BUCKET_BYTES);
  return (struct referrer_buckets){.first = links, .next = links + documents_n, .n = documents_n};
}

void referrer_buckets_add(struct referrer_buckets *b, bool has_parent, uint64_t parent_hash) {
  assert(b->added_n < b->n);
  const uint32_t position = b->added_n++;
  if (!has_parent) return;
  b->next[position] = b->first[parent_hash % b->n];
  b->first[parent_hash % b->n] = position + 1;
}

void referrer_buckets_close(struct referrer_buckets *b) {
  free(b->first);
  *b = (struct referrer_buckets){0};
}

const struct field_tree *referrers_find_index(const struct store_view *view,
                                              const struct reference *reference) {
  struct field_index indexes[STORE_INDEXES_OF_ONE_MAX];
  const size_t n = store_view_field_indexes(view, reference->collection, indexes);
  for (size_t i = 0; i < n; i++)
    if (json_path_equal(&indexes[i].fields[0], &reference->path)) return indexes[i].values;
  return NULL;
}

static void find_value(struct referrers *r, size_t range, struct slice json) {
  struct value_key value;
  struct field_key key;
  value_key_of(&value, json);
  field_key_clear(&key);
  field_key_append(&key, &value);
  r->ranks[range].at = field_tree_prefix_begin(r->cursor.tree, field_key_slice(&key));
  r->ranks[range].end = field_tree_prefix_end(r->cursor.tree, field_key_slice(&key));
}

struct referrers referrers_of_parent(const struct field_tree *index, struct slice id) {
  struct referrers r = {.cursor.tree = index};
  struct bytes quoted = {0};
  name_quote(id, &quoted);
  find_value(&r, 0, slice_of_bytes(&quoted));
  bytes_close(&quoted);
  if (document_id_spells_integer(id)) find_value(&r, 1, id);
  return r;
}

uint64_t referrers_count(const struct referrers *r) {
  assert(r->chain == NULL);
  return (r->ranks[0].end - r->ranks[0].at) + (r->ranks[1].end - r->ranks[1].at);
}

struct referrers referrers_outside_index(const struct store_view *view, const struct reference *reference,
                                         const struct field_tree *index) {
  if (index != NULL)
    return (struct referrers){.cursor.tree = index, .ranks[0].end = field_tree_unknown_key_count(index)};
  struct referrers r = {.documents = store_view_documents(view)};
  r.ranks[0].at = record_tree_rank(r.documents, &(struct record_key){.collection = reference->collection});
  r.ranks[0].end = r.ranks[0].at + store_view_count(view, reference->collection);
  return r;
}

struct referrers referrers_in_bucket(const struct store_view *view, const struct reference *reference,
                                     const struct referrer_buckets *buckets, uint64_t parent_hash) {
  struct referrers r = referrers_outside_index(view, reference, NULL);
  assert(buckets->n > 0 && buckets->added_n == buckets->n);
  r.chain = buckets->next;
  r.link = buckets->first[parent_hash % buckets->n];
  return r;
}

static const struct store_record *document_at(struct referrers *r, uint64_t rank) {
  if (r->documents == NULL) return field_cursor_document(&r->cursor, rank);
  struct store_record *const *records;
  record_tree_run_at(r->documents, rank, &records);
  return records[0];
}

const struct store_record *referrers_next(struct referrers *r) {
  if (r->chain != NULL) {
    if (r->link == 0) return NULL;
    const uint32_t position = r->link - 1;
    r->link = r->chain[position];
    return document_at(r, r->ranks[0].at + position);
  }
  const size_t range = r->ranks[0].at < r->ranks[0].end ? 0 : 1;
  return r->ranks[range].at < r->ranks[range].end ? document_at(r, r->ranks[range].at++) : NULL;
}
