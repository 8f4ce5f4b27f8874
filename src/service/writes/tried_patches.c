#include "writes/tried_patches.h"

#include "tables/checked_documents.h"

enum { BLOCK_BYTES = 16 }; /* are compared at once, so a change is kept with some bytes around it */

static size_t count_same_head(struct slice a, struct slice b) {
  const size_t max = smaller_of(a.n, b.n);
  size_t n = 0;
  while (n + BLOCK_BYTES <= max && memcmp(a.at + n, b.at + n, BLOCK_BYTES) == 0) n += BLOCK_BYTES;
  return n;
}

static size_t count_same_tail(struct slice a, struct slice b, size_t head_bytes) {
  const size_t max = smaller_of(a.n, b.n) - head_bytes;
  size_t n = BLOCK_BYTES;
  while (n <= max && memcmp(a.at + a.n - n, b.at + b.n - n, BLOCK_BYTES) == 0) n += BLOCK_BYTES;
  return n - BLOCK_BYTES;
}

/* The results must not be the reason why a request lacks memory. Both limits are rough choices. */
static bool has_room(const struct tried_patches *t, const struct exchange *x) {
  enum { BYTES_MAX = 4 * 1024 * 1024, PART_OF_MEMORY = 16 }; /* of the request's limit */
  return tried_patches_memory_bytes(t) < smaller_of(BYTES_MAX, job_bytes_max(x) / PART_OF_MEMORY);
}

void tried_patches_add(struct tried_patches *t, const struct exchange *x, struct tried_patch tried,
                       const struct store_record *match, struct slice result) {
  enum { CHANGED_BYTES_MAX = 512 }; /* a rough choice: a few fields that lie close together */
  assert(t->all.n == 0 || t->all.at[t->all.n - 1].number < tried.number);
  /* While a table is being filled, the indexes and references also decide whether a patch is allowed. */
  if (!has_room(t, x) || !document_is_known_complete(x, match)) return;

  const struct slice id = store_record_id(match), body = store_record_body(match);
  tried.head_bytes = count_same_head(body, result);
  tried.tail_bytes = count_same_tail(body, result, tried.head_bytes);
  tried.changed_bytes = result.n - tried.head_bytes - tried.tail_bytes;
  if (tried.changed_bytes > CHANGED_BYTES_MAX) return;

  tried.revision = match->revision;
  tried.offset = t->texts.n;
  tried.id_bytes = id.n;
  bytes_append_slice(&t->texts, id);
  bytes_append(&t->texts, result.at + tried.head_bytes, tried.changed_bytes);
  *ARRAY_PUSH(t->all) = tried;
}

const struct tried_patch *tried_patches_find(const struct tried_patches *t, const struct exchange *x,
                                             uint64_t number, const struct store_record *document,
                                             struct bytes *result) {
  const size_t at = FIRST_WHERE(i, 0, t->all.n, t->all.at[i].number >= number);
  if (at == t->all.n) return NULL;
  const struct tried_patch *tried = &t->all.at[at];
  const struct slice id = {(const char *)t->texts.data + tried->offset, tried->id_bytes};
  if (tried->revision != document->revision || !slice_equal(id, store_record_id(document))) return NULL;
  if (!conformance_is_current(x, store_record_collection(document), tried->stamp)) return NULL;

  const struct slice body = store_record_body(document);
  result->n = 0;
  bytes_reserve(result, tried->head_bytes + tried->changed_bytes + tried->tail_bytes);
  bytes_append(result, body.at, tried->head_bytes);
  bytes_append(result, id.at + id.n, tried->changed_bytes);
  bytes_append(result, body.at + body.n - tried->tail_bytes, tried->tail_bytes);
  return tried;
}

size_t tried_patches_memory_bytes(const struct tried_patches *t) {
  return ARRAY_BYTES(t->all) + t->texts.capacity;
}

void tried_patches_close(struct tried_patches *t) {
  ARRAY_CLOSE(t->all);
  bytes_close(&t->texts);
}
