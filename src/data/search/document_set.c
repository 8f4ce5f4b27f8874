#include "search/document_set.h"

#include "base/array.h"

/* ---- One segment ---- */

uint32_t bitmap_next(const struct bitmap *b, uint32_t document) {
  uint64_t from = UINT64_MAX << document % 64;
  for (uint32_t i = document / 64; i < BITMAP_WORDS; i++, from = UINT64_MAX)
    if ((b->words[i] & from) != 0) return 64 * i + (uint32_t)__builtin_ctzll(b->words[i] & from);
  return SEGMENT_DOCUMENTS_MAX;
}

uint32_t bitmap_count(const struct bitmap *b) {
  uint32_t n = 0;
  for (size_t i = 0; i < BITMAP_WORDS; i++)
    if (b->words[i] != 0) n += (uint32_t)__builtin_popcountll(b->words[i]);
  return n;
}

void bitmap_intersect(struct bitmap *restrict b, const struct bitmap *restrict other) {
  for (size_t i = 0; i < BITMAP_WORDS; i++) b->words[i] &= other->words[i];
}

void bitmap_unite(struct bitmap *restrict b, const struct bitmap *restrict other) {
  for (size_t i = 0; i < BITMAP_WORDS; i++) b->words[i] |= other->words[i];
}

/* ---- All segments ---- */

/* The index's table may be newer than the version, so its answer is checked. */
bool index_version_locate(const struct index_version *v, const struct store_record *record,
                          struct document_location *at) {
  uint32_t location;
  if (!record_map_get(v->locations, record, &location)) return false;
  const uint32_t number = location / SEGMENT_DOCUMENTS_MAX;
  at->document = location % SEGMENT_DOCUMENTS_MAX;
  at->segment = number;
  if (number >= v->segments_n || v->segments[number]->number != number)
    at->segment = FIRST_WHERE(i, 0, v->segments_n, v->segments[i]->number >= number);
  return at->segment < v->segments_n && at->document < v->segments[at->segment]->documents_n &&
         segment_record(v->segments[at->segment], at->document) == record;
}

static void add_location(struct document_set *set, struct document_location at, size_t *budget) {
  if (set->segments == NULL)
    set->segments = memory_zalloc(set->version->segments_n * sizeof(struct bitmap *));
  if (set->segments[at.segment] == NULL) {
    set->segments[at.segment] = memory_zalloc(sizeof(struct bitmap));
    set->bitmaps_n++;
    budget_spend(budget, BITMAP_UNITS);
  }
  bitmap_add(set->segments[at.segment], at.document);
}

void document_set_add(struct document_set *set, const struct store_record *const *records, size_t n,
                      size_t *budget) {
  enum { LOCATE_UNITS = 32 };
  for (size_t i = 0; i < n; i++) record_map_prefetch(set->version->locations, records[i]);
  for (size_t i = 0; i < n; i++) {
    struct document_location at;
    if (index_version_locate(set->version, records[i], &at))
      add_location(set, at, budget);
    else
      record_map_add(&set->moved, records[i]);
  }
  budget_spend(budget, LOCATE_UNITS * n);
}

bool document_set_finish(struct document_set *set, size_t *budget) {
  enum { SWEEP_UNITS = 8 };
  struct document_location *at = &set->sweep;
  for (; set->moved.n > 0 && at->segment < set->version->segments_n; at->segment++, at->document = 0) {
    const struct segment *segment = set->version->segments[at->segment];
    for (; at->document < segment->documents_n; at->document++) {
      if (*budget == 0) return false;
      const struct store_record *record = segment_record(segment, at->document);
      if (record != NULL && record_map_has(&set->moved, record)) add_location(set, *at, budget);
      budget_spend(budget, SWEEP_UNITS);
    }
  }
  record_map_clear(&set->moved);
  return true;
}

const struct bitmap *document_set_bitmap(const struct document_set *set, size_t segment) {
  static const struct bitmap empty;
  return set->segments != NULL && set->segments[segment] != NULL ? set->segments[segment] : &empty;
}

size_t document_set_memory_bytes(const struct document_set *set) {
  const size_t pointers_n = set->segments != NULL ? set->version->segments_n : 0;
  return pointers_n * sizeof(struct bitmap *) + set->bitmaps_n * sizeof(struct bitmap) +
         record_map_bytes(&set->moved);
}

void document_set_close(struct document_set *set) {
  for (size_t i = 0; set->segments != NULL && i < set->version->segments_n; i++) free(set->segments[i]);
  free(set->segments);
  record_map_clear(&set->moved);
  *set = (struct document_set){0};
}
