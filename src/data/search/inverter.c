#include "search/inverter.h"

#include <assert.h>
#include <sodium.h>

#include "base/heap.h"

/* Entries and postings are numbered from 1, and 0 is none. */
struct entry {
  uint32_t hash, next;            /* in the hash table */
  uint32_t at : 24, n : 8;        /* in `letters`, which a full inverter keeps far below 16 MiB */
  uint32_t terms[WORD_TERMS_MAX]; /* of a word: its terms' entries, so that it is stemmed only once */
  uint32_t first, last;           /* of a term: its postings */
};

struct posting {
  uint32_t text, count, next;
};

static struct entry *entry_at(const struct inverter *v, uint32_t number) {
  return (struct entry *)(void *)v->entries.data + (number - 1);
}

static struct posting *posting_at(const struct inverter *v, uint32_t number) {
  return (struct posting *)(void *)v->postings.data + (number - 1);
}

static struct slice entry_text(const struct inverter *v, uint32_t number) {
  const struct entry *entry = entry_at(v, number);
  return (struct slice){(const char *)v->letters.data + entry->at, entry->n};
}

/* ---- The hash table ----
 *
 * Its chains run through the entries, which makes indexing about 1% faster than base/hash_table.h does. */

static uint32_t *bucket_of(const struct inverter *v, uint32_t hash) {
  return (uint32_t *)(void *)v->buckets.data + (hash & (v->buckets.n / sizeof(uint32_t) - 1));
}

static void link_entry(struct inverter *v, uint32_t number) {
  uint32_t *bucket = bucket_of(v, entry_at(v, number)->hash);
  entry_at(v, number)->next = *bucket;
  *bucket = number;
}

static void grow_table(struct inverter *v, uint32_t entries_n, size_t *budget) {
  enum { BUCKETS_MIN = 128, GROWTH = 4 };
  const size_t buckets_n = v->buckets.n / sizeof(uint32_t);
  if (entries_n < buckets_n) return;
  const size_t bytes = sizeof(uint32_t) * (buckets_n == 0 ? BUCKETS_MIN : GROWTH * buckets_n);
  bytes_close(&v->buckets);
  memset(bytes_reserve(&v->buckets, bytes), 0, bytes);
  v->buckets.n = bytes;
  for (uint32_t number = 1; number <= entries_n; number++) link_entry(v, number);
  budget_spend(budget, entries_n);
}

static uint32_t find_or_add_entry(struct inverter *v, struct slice text, size_t *budget) {
  enum { HASH_UNITS = 12, CHAIN_UNITS = 8 };
  const uint32_t entries_n = (uint32_t)(v->entries.n / sizeof(struct entry));
  uint32_t hash[crypto_shorthash_BYTES / sizeof(uint32_t)];
  crypto_shorthash((uint8_t *)hash, (const uint8_t *)text.at, text.n, v->seed);
  grow_table(v, entries_n, budget);
  budget_spend(budget, HASH_UNITS);
  for (uint32_t number = *bucket_of(v, hash[0]); number != 0; number = entry_at(v, number)->next) {
    if (entry_at(v, number)->hash == hash[0] && slice_equal(entry_text(v, number), text)) return number;
    budget_spend(budget, CHAIN_UNITS);
  }
  const struct entry entry = {.hash = hash[0], .at = v->letters.n & 0xffffff, .n = (uint8_t)text.n};
  assert(entry.at == v->letters.n && entry.n == text.n);
  bytes_append_slice(&v->letters, text);
  bytes_append(&v->entries, &entry, sizeof entry);
  link_entry(v, entries_n + 1);
  return entries_n + 1;
}

/* Most words of a text are short and recur soon. A cache finds their entries without the secret hash; words
 * that are chosen to collide there only miss it. */
static uint32_t find_or_add_word(struct inverter *v, const struct word *word, size_t *budget) {
  enum { SLOT_BITS = 9, HIT_UNITS = 8 };
  static const uint8_t masks[2 * sizeof(uint64_t)] = {255, 255, 255, 255, 255, 255, 255, 255};
  struct slot {
    uint64_t letters;
    uint32_t number;
  };
  const struct slice text = {word->text, word->n};
  uint64_t letters, mask;
  if (text.n > sizeof letters) return find_or_add_entry(v, text, budget);
  if (v->recent.n == 0) {
    const size_t bytes = sizeof(struct slot) << SLOT_BITS;
    memset(bytes_reserve(&v->recent, bytes), 0, bytes);
    v->recent.n = bytes;
  }
  memcpy(&letters, word->text, sizeof letters);
  memcpy(&mask, masks + sizeof mask - text.n, sizeof mask);
  letters &= mask;
  struct slot *slot =
      (struct slot *)(void *)v->recent.data + (letters * UINT64_C(0x9e3779b97f4a7c15) >> (64 - SLOT_BITS));
  if (slot->letters == letters)
    budget_spend(budget, HIT_UNITS);
  else
    *slot = (struct slot){letters, find_or_add_entry(v, text, budget)};
  return slot->number;
}

/* ---- The heap ---- */

/* An item has the first bytes of a term above the number of its entry. They decide most comparisons. */
enum { ITEM_TERM_BYTES = 5, ITEM_NUMBER_BITS = 24 };

static uint64_t item_of(const struct inverter *v, uint32_t number) {
  const struct slice term = entry_text(v, number);
  uint64_t item = 0;
  assert(number >> ITEM_NUMBER_BITS == 0);
  for (size_t i = 0; i < ITEM_TERM_BYTES; i++) item = item << 8 | (i < term.n ? (uint8_t)term.at[i] : 0);
  return item << ITEM_NUMBER_BITS | number;
}

static uint32_t item_number(uint64_t item) {
  return (uint32_t)(item % (1U << ITEM_NUMBER_BITS));
}

static inline bool sorts_before(const void *v, const void *first, const void *second, size_t *budget) {
  enum { COMPARISON_UNITS = 8 };
  const uint64_t a = *(const uint64_t *)first, b = *(const uint64_t *)second;
  budget_spend(budget, COMPARISON_UNITS);
  if ((a ^ b) >> ITEM_NUMBER_BITS != 0) return a < b;
  return slice_compare(entry_text(v, item_number(a)), entry_text(v, item_number(b))) < 0;
}

static struct heap heap_of(const struct inverter *v, size_t *budget) {
  return (struct heap){v->heap.at, sizeof *v->heap.at, sorts_before, v, budget, NULL};
}

/* ---- Postings ---- */

static void count_term(struct inverter *v, uint32_t number, uint32_t text, size_t *budget) {
  struct entry *term = entry_at(v, number);
  if (term->last != 0 && posting_at(v, term->last)->text == text) {
    posting_at(v, term->last)->count++;
    return;
  }
  bytes_append(&v->postings, &(struct posting){.text = text, .count = 1}, sizeof(struct posting));
  const uint32_t posting = (uint32_t)(v->postings.n / sizeof(struct posting));
  if (term->last != 0) {
    posting_at(v, term->last)->next = posting;
  } else {
    term->first = posting;
    ARRAY_RESERVE(v->heap, v->heap.n + 1);
    heap_add(heap_of(v, budget), v->heap.n++, &(uint64_t){item_of(v, number)});
  }
  term->last = posting;
}

/* Its text may be that of a word, whose entry has other terms. So it gets no such entry. */
static void add_compound(struct inverter *v, const struct word *compound, uint32_t text, size_t *budget) {
  struct word_terms terms;
  stemmer_find_terms(&v->stemmer, compound, &terms, budget);
  count_term(v, find_or_add_entry(v, term_text(&terms.all[0]), budget), text, budget);
}

/* In a language that elides, "dune" must not find every "d'une". English stems "levis" to "levi" anyway. */
static bool is_joined_to_next(const struct stemmer *s, const struct word *word) {
  if (!word->is_before_apostrophe) return false;
  if (!word->is_clitic) return !stemmer_has_language(s, "english");
  return !stemmer_has_language(s, "french") && !stemmer_has_language(s, "italian") &&
         !stemmer_has_language(s, "catalan");
}

/* Adds "D'Angelo" and "Levi's" as compounds, so that they are found without the apostrophe. */
static void join_across_apostrophe(struct inverter *v, const struct word *word, uint32_t text,
                                   size_t *budget) {
  struct word *joined = &v->before_apostrophe;
  if (joined->n > 0 && word->kind == WORD_COMPOUND) { /* the apostrophe ended it, as in "Wi-Fi's" */
    *joined = *word;
    return;
  }
  if (joined->n > 0 && joined->n + word->n <= SEARCH_WORD_BYTES_MAX) {
    memcpy(joined->text + joined->n, word->text, word->n);
    joined->n += word->n;
    joined->kind = WORD_COMPOUND;
    add_compound(v, joined, text, budget);
  }
  joined->n = 0;
  if (is_joined_to_next(&v->stemmer, word)) *joined = *word;
}

void inverter_add(struct inverter *v, const struct word *word, uint32_t text, size_t *budget) {
  struct word_terms terms;
  if (word->is_before_apostrophe || v->before_apostrophe.n > 0) join_across_apostrophe(v, word, text, budget);
  if (word->kind == WORD_COMPOUND) {
    add_compound(v, word, text, budget);
    return;
  }
  const uint32_t number = find_or_add_word(v, word, budget);
  if (entry_at(v, number)->terms[0] == 0) {
    stemmer_find_terms(&v->stemmer, word, &terms, budget);
    for (size_t i = 0; i < terms.n; i++) {
      const struct slice letters = term_text(&terms.all[i]);
      uint32_t term = number;
      if (!slice_equal(letters, entry_text(v, number)))
        term = find_or_add_entry(v, letters, budget); /* may move the entries */
      entry_at(v, number)->terms[i] = term;
    }
  }
  const uint32_t *entries = entry_at(v, number)->terms;
  for (size_t i = 0; i < WORD_TERMS_MAX && entries[i] != 0; i++) count_term(v, entries[i], text, budget);
}

static void free_buffers(struct inverter *v) {
  bytes_close(&v->entries);
  bytes_close(&v->buckets);
  bytes_close(&v->recent);
  bytes_close(&v->letters);
  bytes_close(&v->postings);
  ARRAY_CLOSE(v->heap);
  dictionary_close(&v->spilled);
}

enum { POSTING_UNITS = 6, TERM_UNITS = 24 };

/* Writes the spilled terms before that of entry `next`, and the spilled postings of that term. If `next` is
 * 0, it writes all. */
static bool write_spilled(struct inverter *v, uint32_t next, struct dictionary_writer *writer,
                          size_t *budget) {
  for (struct term_cursor *c = &v->unwritten; c->term.n > 0; term_cursor_next(c)) {
    const int order = next == 0 ? -1 : slice_compare(term_text(&c->term), entry_text(v, next));
    if (order > 0) break;
    for (struct posting_cursor *p = &c->postings; p->count > 0; posting_next(p)) {
      if (*budget == 0) return false;
      if (order == 0 && posting_at(v, entry_at(v, next)->first)->text == p->text)
        posting_at(v, entry_at(v, next)->first)->count += p->count; /* the spill has cut this text */
      else
        dictionary_write_posting(writer, p->text, p->count);
      budget_spend(budget, POSTING_UNITS);
    }
    if (order < 0) dictionary_write_term(writer, term_text(&c->term));
    budget_spend(budget, TERM_UNITS);
  }
  return true;
}

bool inverter_write(struct inverter *v, struct dictionary_writer *writer, size_t *budget) {
  while (v->heap.n > 0) {
    const uint32_t least = item_number(v->heap.at[0]);
    if (!write_spilled(v, least, writer, budget)) return false;
    for (struct entry *term = entry_at(v, least); term->first != 0;) {
      if (*budget == 0) return false;
      const struct posting *posting = posting_at(v, term->first);
      dictionary_write_posting(writer, posting->text, posting->count);
      term->first = posting->next;
      budget_spend(budget, POSTING_UNITS);
    }
    dictionary_write_term(writer, entry_text(v, least));
    heap_remove(heap_of(v, budget), v->heap.n--, 0);
  }
  if (!write_spilled(v, 0, writer, budget)) return false;
  free_buffers(v);
  return true;
}

size_t inverter_bytes(const struct inverter *v) {
  return v->entries.capacity + v->buckets.capacity + v->recent.capacity + v->letters.capacity +
         v->postings.capacity + ARRAY_BYTES(v->heap) + dictionary_bytes(&v->spilled);
}

bool inverter_is_full(const struct inverter *v) {
  enum { BUFFERED_BYTES_MAX = 4 * 1024 * 1024 };
  return inverter_bytes(v) - dictionary_bytes(&v->spilled) > BUFFERED_BYTES_MAX;
}

void inverter_take_back(struct inverter *v, struct dictionary written) {
  assert(inverter_bytes(v) == 0);
  v->spilled = written;
  term_cursor_seek(&v->unwritten, &v->spilled, slice_of(""));
}

void inverter_close(struct inverter *v) {
  free_buffers(v);
  stemmer_close(&v->stemmer);
}
