#include "search/internal.h"

#include "base/array.h"
#include "base/memory.h"
#include "search/inverter.h"
#include "search/record_map.h"

#include <assert.h>
#include <stdlib.h>

enum {
  MERGED_BYTES_MAX = 4 * 1024 * 1024, /* of a dictionary; a search may have to wait for a merge */
  OPEN_BYTES_MAX = 2 * 1024 * 1024,   /* the open segment is flushed when its inverter is larger */
  LOCATION_UNITS = 48,                /* for one access to the table of locations */
  NO_DOCUMENT = UINT16_MAX,
};
#define NO_SEGMENT SIZE_MAX

struct merge_input {
  size_t segment;
  uint16_t *numbers; /* each document's number in the output, or NO_DOCUMENT; owned */
  uint32_t moved_n;  /* so many documents have their number */
  struct term_cursor cursor;
};

struct inverted_index {
  struct index_version current;
  size_t fields_n;
  unsigned field_bits;
  struct record_map locations; /* segment * SEGMENT_DOCUMENTS_MAX + document */
  uint64_t written_bytes;      /* of the segments that have a dictionary */
  enum { INDEX_IDLE, INDEX_ADDING, INDEX_SPILLING, INDEX_FLUSHING, INDEX_MERGING } state;

  size_t open; /* the open segment, or NO_SEGMENT */
  struct inverter inverter;
  const struct store_record *added; /* the document that is being added */
  struct document_words words;
  uint32_t lengths[SEARCH_FIELDS_MAX];

  struct merge_input inputs[2];
  size_t inputs_n, output;
  uint64_t merge_bytes_max;
  struct dictionary_writer writer;
};

/* ---- Segments ---- */

static size_t count_pages(const struct segment *s) {
  return (s->documents_n + SEGMENT_PAGE_RECORDS - 1) / SEGMENT_PAGE_RECORDS;
}

static size_t segment_bytes(const struct segment *s) {
  return sizeof *s + sizeof *s->texts + dictionary_bytes(&s->texts->dictionary) + s->texts->lengths.capacity +
         count_pages(s) * sizeof(struct segment_page);
}

static void segment_unref(struct segment *s, size_t *budget) {
  enum { PAGE_UNITS = 16, FREED_PER_UNIT = 64 };
  if (s == NULL || --s->references > 0) return;
  budget_spend(budget, PAGE_UNITS * count_pages(s));
  for (size_t i = 0; i < count_pages(s); i++)
    if (--s->pages[i]->references == 0) free(s->pages[i]);
  if (--s->texts->references == 0) {
    budget_spend(budget, segment_bytes(s) / FREED_PER_UNIT);
    dictionary_close(&s->texts->dictionary);
    bytes_close(&s->texts->lengths);
    free(s->texts);
  }
  free(s);
}

/* Adds an empty segment, and returns its number. */
static size_t add_segment(struct index_version *v) {
  size_t number = 0;
  while (number < v->segments_n && v->segments[number] != NULL) number++;
  if (number == v->segments_n) *ARRAY_APPEND(v->segments, v->segments_n, v->segments_capacity) = NULL;
  struct segment *s = memory_zalloc(sizeof *s);
  v->segments[number] = s;
  s->texts = memory_zalloc(sizeof *s->texts);
  s->references = 1;
  s->texts->references = 1;
  s->number = (uint32_t)number;
  return number;
}

static void drop_segment(struct inverted_index *index, size_t number, size_t *budget) {
  index->written_bytes -= segment_bytes(index->current.segments[number]);
  segment_unref(index->current.segments[number], budget);
  index->current.segments[number] = NULL;
}

static uint64_t document_size(const struct inverted_index *index, const uint32_t *lengths) {
  enum { EMPTY_SIZE = 16 }; /* a document without words takes about as much memory as so many words */
  uint64_t size = EMPTY_SIZE;
  for (size_t field = 0; field < index->fields_n; field++) size += lengths[field];
  return size;
}

/* Returns the document's number in the segment. */
static uint16_t append_document(struct inverted_index *index, size_t number,
                                const struct store_record *record, const uint32_t *lengths, size_t *budget) {
  struct segment *s = index->current.segments[number];
  assert(s->references == 1 && s->documents_n < SEGMENT_DOCUMENTS_MAX);
  const uint32_t document = s->documents_n++;
  struct segment_page **page = &s->pages[document / SEGMENT_PAGE_RECORDS];
  if (*page == NULL) {
    *page = memory_zalloc(sizeof **page);
    (*page)->references = 1;
  }
  (*page)->records[document % SEGMENT_PAGE_RECORDS] = record;
  bytes_append(&s->texts->lengths, lengths, index->fields_n * sizeof *lengths);
  s->size += document_size(index, lengths);
  record_map_set(&index->locations, record, (uint32_t)number * SEGMENT_DOCUMENTS_MAX + document);
  budget_spend(budget, LOCATION_UNITS);
  return (uint16_t)document;
}

/* Puts a record or NULL in the place of `old`, and returns the location. Versions keep what they had. */
static uint32_t replace_record(struct inverted_index *index, const struct store_record *old,
                               const struct store_record *record, size_t *budget) {
  enum { COPY_UNITS = 256 };
  uint32_t location = 0;
  const bool is_indexed = record_map_take(&index->locations, old, &location);
  assert(is_indexed && index->state == INDEX_IDLE);
  budget_spend(budget, LOCATION_UNITS);
  struct segment **s = &index->current.segments[location / SEGMENT_DOCUMENTS_MAX];
  if ((*s)->references > 1) {
    (*s)->references--;
    *s = memcpy(memory_alloc(sizeof **s), *s, sizeof **s);
    (*s)->references = 1;
    (*s)->texts->references++;
    for (size_t i = 0; i < count_pages(*s); i++) (*s)->pages[i]->references++;
    budget_spend(budget, COPY_UNITS);
  }
  struct segment_page **page = &(*s)->pages[location % SEGMENT_DOCUMENTS_MAX / SEGMENT_PAGE_RECORDS];
  if ((*page)->references > 1) {
    (*page)->references--;
    *page = memcpy(memory_alloc(sizeof **page), *page, sizeof **page);
    (*page)->references = 1;
    budget_spend(budget, COPY_UNITS);
  }
  (*page)->records[location % SEGMENT_PAGE_RECORDS] = record;
  if (record == NULL) (*page)->removed[location % SEGMENT_PAGE_RECORDS / 64] |= UINT64_C(1) << location % 64;
  return location;
}

/* ---- Merging ---- */

static bool is_sparse(const struct segment *s) {
  return 4 * s->removed_size > s->size;
}

/* Only segments of similar size are merged, so a posting is copied a logarithmic number of times. */
static bool should_merge(const struct segment *a, const struct segment *b) {
  return a->size <= 2 * b->size && b->size <= 2 * a->size &&
         a->documents_n + b->documents_n <= SEGMENT_DOCUMENTS_MAX &&
         a->texts->dictionary.data.n + b->texts->dictionary.data.n <= MERGED_BYTES_MAX;
}

/* Drops a written segment, begins to merge or rewrite it, or leaves it as it is. */
static void tidy_segment(struct inverted_index *index, size_t number, size_t *budget) {
  enum { SEGMENT_UNITS = 8 };
  struct index_version *v = &index->current;
  const struct segment *s = v->segments[number];
  if (s->removed_size == s->size) {
    drop_segment(index, number, budget);
    return;
  }
  size_t chosen[2] = {number}, n = 1, bytes = 0;
  for (size_t i = 0; i < v->segments_n; i++) {
    const bool is_other_written = i != number && i != index->open && v->segments[i] != NULL;
    if (is_other_written && should_merge(s, v->segments[i])) {
      chosen[n++] = i;
      break;
    }
  }
  budget_spend(budget, SEGMENT_UNITS * v->segments_n);
  /* Without a partner, a sparse segment is rewritten alone, which drops its removed documents. */
  if (n == 1 && !is_sparse(s)) return;
  for (size_t i = 0; i < n; i++) bytes += v->segments[chosen[i]]->texts->dictionary.data.n;
  if (bytes > index->merge_bytes_max) return;

  for (size_t i = 0; i < n; i++) {
    s = v->segments[chosen[i]];
    index->inputs[i] = (struct merge_input){.segment = chosen[i],
                                            .numbers = memory_alloc(s->documents_n * sizeof(uint16_t))};
    term_cursor_seek(&index->inputs[i].cursor, &s->texts->dictionary, slice_of(""));
  }
  bytes_reserve(&index->writer.dictionary.data, bytes); /* growing would copy megabytes in one turn */
  index->inputs_n = n;
  index->output = add_segment(v);
  index->state = INDEX_MERGING;
}

static void finish_segment(struct inverted_index *index, size_t number, size_t *budget) {
  struct segment *s = index->current.segments[number];
  s->texts->dictionary = dictionary_finish(&index->writer);
  index->written_bytes += segment_bytes(s);
  index->state = INDEX_IDLE;
  tidy_segment(index, number, budget);
}

static bool move_documents(struct inverted_index *index, struct merge_input *input, size_t *budget) {
  const struct segment *s = index->current.segments[input->segment];
  for (; input->moved_n < s->documents_n; input->moved_n++) {
    if (*budget == 0) return false;
    const struct store_record *record = segment_record(s, input->moved_n);
    const uint32_t *lengths = segment_lengths(s, input->moved_n, index->fields_n);
    input->numbers[input->moved_n] =
        record == NULL ? NO_DOCUMENT : append_document(index, index->output, record, lengths, budget);
  }
  return true;
}

static bool move_postings(struct inverted_index *index, struct merge_input *input, size_t *budget) {
  enum { POSTING_UNITS = 4 };
  const unsigned bits = index->field_bits;
  for (struct posting_cursor *p = &input->cursor.postings; p->count > 0; posting_next(p)) {
    if (*budget == 0) return false;
    const uint32_t document = input->numbers[p->text >> bits], field = p->text & ((1U << bits) - 1);
    if (document != NO_DOCUMENT) dictionary_write_posting(&index->writer, document << bits | field, p->count);
    budget_spend(budget, POSTING_UNITS);
  }
  return true;
}

static void continue_merge(struct inverted_index *index, size_t *budget) {
  enum { TERM_UNITS = 32 };
  assert(index->state == INDEX_MERGING);
  /* The documents move first, since the postings need their new numbers. */
  for (size_t i = 0; i < index->inputs_n; i++)
    if (!move_documents(index, &index->inputs[i], budget)) return;

  /* Without a second input, its cursor is still at the end. */
  struct term_cursor *a = &index->inputs[0].cursor, *b = &index->inputs[1].cursor;
  while (a->term.n > 0 || b->term.n > 0) {
    /* The lower term comes first. An empty term means that its input has ended. */
    int order;
    if (a->term.n == 0)
      order = 1;
    else if (b->term.n == 0)
      order = -1;
    else
      order = slice_compare(term_text(&a->term), term_text(&b->term));
    if (order <= 0 && !move_postings(index, &index->inputs[0], budget)) return;
    if (order >= 0 && !move_postings(index, &index->inputs[1], budget)) return;
    dictionary_write_term(&index->writer, term_text(order <= 0 ? &a->term : &b->term));
    if (order <= 0) term_cursor_next(a);
    if (order >= 0) term_cursor_next(b);
    budget_spend(budget, TERM_UNITS);
  }
  while (index->inputs_n > 0) {
    const struct merge_input *input = &index->inputs[--index->inputs_n];
    drop_segment(index, input->segment, budget);
    free(input->numbers);
  }
  finish_segment(index, index->output, budget);
}

/* ---- Changes ---- */

void inverted_index_add(struct inverted_index *index, const struct store_record *record) {
  assert(index->state == INDEX_IDLE);
  if (index->open == NO_SEGMENT) index->open = add_segment(&index->current);
  index->state = INDEX_ADDING;
  index->added = record;
  memset(index->lengths, 0, sizeof index->lengths);
  document_words_begin(&index->words, index->current.declaration, store_record_body(record));
}

static void continue_adding(struct inverted_index *index, size_t *budget) {
  struct index_version *v = &index->current;
  const struct segment *s = v->segments[index->open];
  for (enum token_result result; (result = document_words_next(&index->words, budget)) != TOKEN_END;) {
    if (result == TOKEN_MORE) return;
    const uint32_t text = s->documents_n << index->field_bits | (uint32_t)index->words.field;
    inverter_add(&index->inverter, &index->words.tokenizer.word, text, budget);
    index->lengths[index->words.field]++;
    if (inverter_is_full(&index->inverter)) {
      index->state = INDEX_SPILLING;
      return;
    }
  }
  append_document(index, index->open, index->added, index->lengths, budget);
  v->documents++;
  for (size_t field = 0; field < index->fields_n; field++) {
    v->words[field] += index->lengths[field];
    if (index->lengths[field] > 0) v->texts[field]++;
  }
  index->state = INDEX_IDLE;
  if (s->documents_n == SEGMENT_DOCUMENTS_MAX || inverter_bytes(&index->inverter) > OPEN_BYTES_MAX)
    inverted_index_flush(index);
}

void inverted_index_remove(struct inverted_index *index, const struct store_record *record, size_t *budget) {
  struct index_version *v = &index->current;
  const uint32_t location = replace_record(index, record, NULL, budget);
  const size_t number = location / SEGMENT_DOCUMENTS_MAX;
  struct segment *s = v->segments[number];
  const uint32_t *lengths = segment_lengths(s, location % SEGMENT_DOCUMENTS_MAX, index->fields_n);
  v->documents--;
  for (size_t field = 0; field < index->fields_n; field++) {
    v->words[field] -= lengths[field];
    if (lengths[field] > 0) v->texts[field]--;
  }
  s->removed_size += document_size(index, lengths);
  if (number != index->open && is_sparse(s)) tidy_segment(index, number, budget);
}

void inverted_index_repoint(struct inverted_index *index, const struct store_record *old,
                            const struct store_record *record, size_t *budget) {
  record_map_set(&index->locations, record, replace_record(index, old, record, budget));
}

void inverted_index_flush(struct inverted_index *index) {
  assert(index->state == INDEX_IDLE);
  if (index->open != NO_SEGMENT) index->state = INDEX_FLUSHING;
}

void inverted_index_trim(struct inverted_index *index) {
  enum { NEGLIGIBLE_BYTES = 128 * 1024, SHARE = 8 };
  if (inverter_bytes(&index->inverter) > NEGLIGIBLE_BYTES + index->written_bytes / SHARE)
    inverted_index_flush(index);
}

bool inverted_index_step(struct inverted_index *index, size_t *budget) {
  while (index->state != INDEX_IDLE && *budget > 0) {
    if (index->state == INDEX_ADDING) {
      continue_adding(index, budget);
    } else if (index->state == INDEX_MERGING) {
      continue_merge(index, budget);
    } else if (!inverter_write(&index->inverter, &index->writer, budget)) {
      break;
    } else if (index->state == INDEX_SPILLING) {
      inverter_take_back(&index->inverter, dictionary_finish(&index->writer));
      index->state = INDEX_ADDING;
    } else {
      const size_t flushed = index->open;
      index->open = NO_SEGMENT;
      finish_segment(index, flushed, budget);
    }
  }
  return inverted_index_is_idle(index);
}

bool inverted_index_is_idle(const struct inverted_index *index) {
  return index->state == INDEX_IDLE;
}

/* ---- The whole index, and its versions ---- */

struct inverted_index *inverted_index_new(const struct search_declaration *declaration,
                                          const uint8_t seed[JSON_SEED_BYTES]) {
  struct inverted_index *index = memory_zalloc(sizeof *index);
  index->current.declaration = declaration;
  index->fields_n = declaration->paths.n;
  index->current.locations = &index->locations;
  index->writer.field_bits = text_field_bits(declaration);
  index->field_bits = index->writer.field_bits;
  index->open = NO_SEGMENT;
  index->merge_bytes_max = UINT64_MAX;
  index->inverter.stemmer.language = declaration->language;
  memcpy(index->inverter.seed, seed, JSON_SEED_BYTES);
  return index;
}

bool inverted_index_free_step(struct inverted_index *index, size_t *budget) {
  if (!record_map_free_step(&index->locations, budget)) return false;
  if (!index_version_free_step(&index->current, budget)) return false;
  struct dictionary unfinished = dictionary_finish(&index->writer);
  dictionary_close(&unfinished);
  for (size_t i = 0; i < index->inputs_n; i++) free(index->inputs[i].numbers);
  inverter_close(&index->inverter);
  document_words_close(&index->words);
  free(index);
  return true;
}

uint64_t inverted_index_documents(const struct inverted_index *index) {
  return index->current.documents;
}

uint64_t inverted_index_buffered_bytes(const struct inverted_index *index) {
  return inverter_bytes(&index->inverter) + dictionary_bytes(&index->writer.dictionary);
}

uint64_t inverted_index_bytes(const struct inverted_index *index) {
  const uint64_t bytes = sizeof *index + index->written_bytes + record_map_bytes(&index->locations) +
                         inverted_index_buffered_bytes(index);
  return index->open == NO_SEGMENT ? bytes : bytes + segment_bytes(index->current.segments[index->open]);
}

void inverted_index_limit_merges(struct inverted_index *index, uint64_t bytes) {
  index->merge_bytes_max = bytes;
}

struct index_version inverted_index_share(const struct inverted_index *index, size_t *budget) {
  const struct index_version *current = &index->current;
  assert(index->state == INDEX_IDLE && index->open == NO_SEGMENT);
  struct index_version v = *current;
  v.segments_capacity = current->segments_n + 1;
  v.segments = memory_alloc(v.segments_capacity * sizeof(struct segment *));
  v.segments_n = 0;
  for (size_t i = 0; i < current->segments_n; i++) {
    if (current->segments[i] == NULL) continue;
    current->segments[i]->references++;
    v.segments[v.segments_n++] = current->segments[i];
  }
  budget_spend(budget, LOCATION_UNITS * v.segments_n);
  return v;
}

bool index_version_free_step(struct index_version *v, size_t *budget) {
  while (v->segments_n > 0) {
    if (*budget == 0) return false;
    segment_unref(v->segments[--v->segments_n], budget);
  }
  free(v->segments);
  v->segments = NULL;
  return true;
}
