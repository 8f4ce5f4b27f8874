/* A merge sort of index entries.
 *
 * Entries gather in a buffer. A full buffer is sorted and becomes a *run*. Runs of the same size are merged
 * into longer ones, and the last merge writes the leaves of the tree. Every step is stable, and documents
 * arrive in the order of their ids. So equal keys end up in that order, and no document is ever read.
 *
 * A run is a list of blocks, and a merge frees each block that it has read. That frees whole slabs only if
 * the runs are long, which is one reason not to merge thousands of short runs at the end. */
#include "index/field_sorter.h"

#include "base/array.h"
#include "base/memory.h"
#include "base/slab.h"

#include <assert.h>
#include <endian.h>
#include <stdlib.h>

enum {
  BUFFER_ENTRIES_MAX = SORTER_RUN_ENTRIES + SORTER_DOCUMENT_ENTRIES_MAX,
  RUN_KEY_BYTES = 48 * 1024, /* long keys make shorter runs, so that a sort stays short */
  BLOCK_BYTES_MAX = 8192,
  WORD_BYTES = sizeof(uint64_t),
  NUMBER_BYTES = sizeof(uint32_t),
  PADDING_BYTES =
      2 * WORD_BYTES, /* follow each buffer of keys, so that whole words can be read and written */
  ENTRY_UNITS = 8,    /* to sort one entry, or to merge one group */
  BYTES_PER_UNIT = 8, /* of keys and numbers that are moved */
};

/* ---- Keys ----
 *
 * No key of an index is the beginning of another. So two keys are equal if they agree up to the end of one.
 */

/* Returns the eight bytes at `at` as a number that compares as they do, with zeros for those beyond `n`. */
static inline uint64_t head_of(const uint8_t *at, size_t n) {
  uint64_t word;
  memcpy(&word, at, sizeof word);
  return n >= WORD_BYTES ? be64toh(word) : be64toh(word) & ~(UINT64_MAX >> 8 * n);
}

/* Returns how many of the first `n` bytes are equal. */
static inline size_t count_equal_bytes(const uint8_t *a, const uint8_t *b, size_t n) {
  for (size_t i = 0; i < n; i += WORD_BYTES) {
    const uint64_t difference = head_of(a + i, WORD_BYTES) ^ head_of(b + i, WORD_BYTES);
    if (difference != 0) return (size_t)smaller_of(n, i + (size_t)__builtin_clzll(difference) / 8);
  }
  return n;
}

/* Is faster than memcpy() for a few bytes, but reads and writes up to PADDING_BYTES beyond them. */
static inline void copy_padded(void *to, const void *from, size_t n) {
  if (n <= PADDING_BYTES)
    memcpy(to, from, PADDING_BYTES);
  else
    memcpy(to, from, n);
}

/* ---- Runs ---- */

/* A block holds groups: a struct group_header, the end of the key, and the numbers of the documents. */
struct block {
  struct block *next;
  uint32_t bytes; /* allocated */
  uint32_t n;     /* bytes of `data` in use */
  uint8_t data[];
};

struct __attribute__((packed)) group_header {
  uint16_t shared_bytes; /* the key begins with so many bytes of the key before it */
  uint16_t suffix_bytes;
  uint16_t documents_n;
};

struct run {
  struct block *first; /* owned */
  size_t level;        /* the number of merges that its entries have passed */
};

/* Entries with the same key. */
struct group {
  const uint8_t *key; /* followed by padding */
  size_t key_bytes;
  const uint8_t *documents; /* unaligned numbers, followed by padding */
  size_t documents_n;
};

struct field_sorter {
  size_t run_entries, fan_in;
  struct bytes keys;    /* of the entries that are not sorted yet */
  struct bytes entries; /* of struct entry */
  struct run *runs;     /* owned; in the order of their documents, so the last are the shortest */
  size_t runs_n, runs_capacity;
  uint64_t bytes;      /* of all blocks */
  struct merge *merge; /* owned; NULL unless the last runs are being merged */

  /* The end of the last run, while it is being written. */
  struct block *block;
  struct group_header *header;
  size_t key_bytes;
  uint8_t key[FIELD_KEY_BYTES_MAX + PADDING_BYTES];
};

static void begin_run(struct field_sorter *s, size_t level) {
  *ARRAY_APPEND(s->runs, s->runs_n, s->runs_capacity) = (struct run){.level = level};
  s->block = NULL;
  s->key_bytes = 0;
}

/* Blocks lie with the log, since they would leave holes between the documents. Merged runs have blocks of
 * another size, and so slabs of their own, which become empty while the run is read. */
static void append_block(struct field_sorter *s) {
  struct run *run = &s->runs[s->runs_n - 1];
  const uint32_t bytes = run->level > 0 ? BLOCK_BYTES_MAX : BLOCK_BYTES_MAX / 2;
  struct block *block = slab_alloc(SLAB_LOG, bytes);
  *block = (struct block){.bytes = bytes};
  *(s->block != NULL ? &s->block->next : &run->first) = block;
  s->block = block;
  s->bytes += bytes;
}

static size_t free_bytes_of(const struct block *block) {
  return block->bytes - sizeof *block - PADDING_BYTES - block->n;
}

static void free_first_block(struct field_sorter *s, struct run *run) {
  struct block *block = run->first;
  run->first = block->next;
  s->bytes -= block->bytes;
  slab_free(SLAB_LOG, block, block->bytes);
}

static inline void write_to_run(struct field_sorter *s, struct group group) {
  size_t shared = count_equal_bytes(s->key, group.key, (size_t)smaller_of(s->key_bytes, group.key_bytes));
  while (group.documents_n > 0) {
    const size_t suffix = group.key_bytes - shared;
    const bool needs_block =
        s->block == NULL || free_bytes_of(s->block) < sizeof *s->header + suffix + NUMBER_BYTES;
    if (needs_block) append_block(s);
    struct block *block = s->block;
    if (needs_block || suffix > 0) {
      s->header = (struct group_header *)(block->data + block->n);
      *s->header = (struct group_header){.shared_bytes = (uint16_t)shared, .suffix_bytes = (uint16_t)suffix};
      copy_padded(s->header + 1, group.key + shared, suffix);
      block->n += (uint32_t)(sizeof *s->header + suffix);
      copy_padded(s->key, group.key, group.key_bytes);
      shared = group.key_bytes;
      s->key_bytes = shared;
    }
    const size_t n = (size_t)smaller_of(group.documents_n, free_bytes_of(block) / NUMBER_BYTES);
    copy_padded(block->data + block->n, group.documents, n * NUMBER_BYTES);
    block->n += (uint32_t)(n * NUMBER_BYTES);
    s->header->documents_n = (uint16_t)(s->header->documents_n + n);
    group.documents += n * NUMBER_BYTES;
    group.documents_n -= n;
  }
}

/* ---- Sorting the buffer ---- */

struct entry {
  uint32_t number;
  uint32_t key_at, key_bytes; /* in the sorter's `keys` */
};

struct item {
  uint64_t head; /* eight bytes of the entry's key */
  const struct entry *entry;
};

static void insertion_sort_heads(struct item *items, size_t n) {
  for (size_t i = 1; i < n; i++) {
    const struct item item = items[i];
    size_t at = i;
    for (; at > 0 && items[at - 1].head > item.head; at--) items[at] = items[at - 1];
    items[at] = item;
  }
}

/* A stable radix sort, from the highest bit in which the heads differ. */
static void sort_heads(struct item *items, struct item *spare, size_t n) {
  enum { FEW = 24, DIGIT_BITS = 8, DIGITS = 1 << DIGIT_BITS };
  if (n <= FEW) {
    insertion_sort_heads(items, n);
    return;
  }
  uint64_t differences = 0;
  bool is_sorted = true;
  for (size_t i = 1; i < n; i++) {
    differences |= items[i - 1].head ^ items[i].head;
    is_sorted &= items[i - 1].head <= items[i].head;
  }
  if (is_sorted) return;
  const int bits = 64 - __builtin_clzll(differences), shift = bits > DIGIT_BITS ? bits - DIGIT_BITS : 0;
  uint16_t ends[DIGITS] = {0};
  for (size_t i = 0; i < n; i++) ends[items[i].head >> shift & (DIGITS - 1)]++;
  for (size_t digit = 0, begin = 0; digit < DIGITS; digit++) {
    const size_t count = ends[digit];
    ends[digit] = (uint16_t)begin;
    begin += count;
  }
  for (size_t i = 0; i < n; i++) spare[ends[items[i].head >> shift & (DIGITS - 1)]++] = items[i];
  memcpy(items, spare, n * sizeof *items);
  for (size_t begin = 0, end; begin < n; begin = end) {
    end = ends[items[begin].head >> shift & (DIGITS - 1)];
    if (end - begin > 1) sort_heads(items + begin, spare, end - begin);
  }
}

/* Sorts items whose keys agree in their first `depth` bytes, and are longer than that. */
static void sort_keys(const uint8_t *keys, struct item *items, struct item *spare, size_t n, size_t depth) {
  for (size_t i = 0; i < n; i++)
    items[i].head = head_of(keys + items[i].entry->key_at + depth, items[i].entry->key_bytes - depth);
  sort_heads(items, spare, n);
  for (size_t begin = 0, end = 1; begin < n; begin = end++) {
    while (end < n && items[end].head == items[begin].head) end++;
    if (end - begin > 1 && items[begin].entry->key_bytes > depth + WORD_BYTES)
      sort_keys(keys, items + begin, spare, end - begin, depth + WORD_BYTES);
  }
}

static size_t buffered_entries(const struct field_sorter *s) {
  return s->entries.n / sizeof(struct entry);
}

static void sort_buffer_into_run(struct field_sorter *s, size_t *budget) {
  struct item items[BUFFER_ENTRIES_MAX], spare[BUFFER_ENTRIES_MAX];
  const struct entry *entries = (const struct entry *)(void *)s->entries.data;
  const size_t n = buffered_entries(s);
  assert(n <= BUFFER_ENTRIES_MAX);
  for (size_t i = 0; i < n; i++) items[i].entry = &entries[i];
  sort_keys(s->keys.data, items, spare, n, 0);
  begin_run(s, 0);
  for (size_t i = 0; i < n; i++) {
    const struct entry *entry = items[i].entry;
    write_to_run(s, (struct group){s->keys.data + entry->key_at, entry->key_bytes,
                                   (const uint8_t *)&entry->number, 1});
  }
  budget_spend(budget, n * ENTRY_UNITS + s->keys.n / 2);
  s->keys.n = 0;
  s->entries.n = 0;
}

void field_sorter_add(struct field_sorter *s, struct slice key, uint32_t number) {
  struct entry *entry = (struct entry *)(void *)bytes_reserve(&s->entries, sizeof *entry);
  *entry = (struct entry){number, (uint32_t)s->keys.n, (uint32_t)key.n};
  s->entries.n += sizeof *entry;
  memcpy(bytes_reserve(&s->keys, key.n + PADDING_BYTES), key.at, key.n);
  s->keys.n += key.n;
}

/* ---- Merging ---- */

/* Reads a run, group by group. */
struct reader {
  struct run run; /* from the block of the current group on; empty at the end */
  size_t next;    /* where the next group begins in that block */
  struct group group;
  uint8_t key[FIELD_KEY_BYTES_MAX + PADDING_BYTES];
};

/* A reader in the tournament: the first PLAYER_KEY_BYTES of its key, and then its number. Unless the keys are
 * longer, these two numbers decide a match. */
struct player {
  uint64_t high, low;
};
enum { PLAYER_KEY_BYTES = 14, READER_MASK = 0xffff };

/* The next leaf of the tree. */
struct draft {
  struct field_group groups[FIELD_LEAF_ENTRIES];
  uint32_t documents[FIELD_LEAF_ENTRIES + PADDING_BYTES / NUMBER_BYTES];
  uint8_t keys[FIELD_LEAF_KEY_BYTES + FIELD_KEY_BYTES_MAX + PADDING_BYTES];
  size_t groups_n, documents_n, key_bytes;
};

/* A merge is a tournament with a tree of losers (Knuth, "The Art of Computer Programming", 5.4.1). Reader i
 * is node n + i, and the parent of a node has half its number. */
struct merge {
  size_t n;
  struct player *losers; /* owned: the loser of the match at each node, and at 0 the winner of them all */
  bool writes_tree;      /* and not a run */
  bool has_long_keys;    /* some have more than PLAYER_KEY_BYTES */
  struct draft draft;
  struct reader readers[];
};

static inline struct player read_next_group(struct field_sorter *s, size_t number) {
  struct reader *r = &s->merge->readers[number];
  if (r->next == r->run.first->n) {
    free_first_block(s, &r->run);
    r->next = 0;
  }
  if (r->run.first == NULL) {
    r->group = (struct group){0};
    return (struct player){UINT64_MAX - 1, number}; /* loses against every key */
  }
  const struct group_header *header = (const struct group_header *)(r->run.first->data + r->next);
  const uint8_t *suffix = (const uint8_t *)(header + 1);
  const size_t n = (size_t)header->shared_bytes + header->suffix_bytes;
  r->group = (struct group){r->key, n, suffix + header->suffix_bytes, header->documents_n};
  r->next += sizeof *header + header->suffix_bytes + r->group.documents_n * NUMBER_BYTES;
  __builtin_prefetch(r->run.first->data + r->next + 64);
  copy_padded(r->key + header->shared_bytes, suffix, header->suffix_bytes);
  s->merge->has_long_keys |= n > PLAYER_KEY_BYTES;
  const uint64_t low = n > WORD_BYTES ? head_of(r->key + WORD_BYTES, n - WORD_BYTES) : 0;
  return (struct player){head_of(r->key, n), (low & ~(uint64_t)READER_MASK) | number};
}

static inline bool wins_against(const struct merge *m, struct player a, struct player b) {
  if (m->has_long_keys && a.high == b.high && (a.low ^ b.low) <= READER_MASK) {
    const struct group *x = &m->readers[a.low & READER_MASK].group,
                       *y = &m->readers[b.low & READER_MASK].group;
    const size_t n = (size_t)smaller_of(x->key_bytes, y->key_bytes),
                 same = count_equal_bytes(x->key, y->key, n);
    if (same < n) return x->key[same] < y->key[same];
  }
  return a.high < b.high + (a.low < b.low); /* no key begins with 0xff, so this does not overflow */
}

/* Plays all matches at and below a node, and returns their winner. */
static struct player play_first_round(struct field_sorter *s, size_t node) {
  struct merge *m = s->merge;
  if (node >= m->n) return read_next_group(s, node - m->n);
  const struct player a = play_first_round(s, 2 * node), b = play_first_round(s, 2 * node + 1);
  const bool a_wins = wins_against(m, a, b);
  m->losers[node] = a_wins ? b : a;
  return a_wins ? a : b;
}

/* Begins to merge the last n runs. */
static void begin_merge(struct field_sorter *s, size_t n, bool writes_tree, size_t *budget) {
  enum { READER_UNITS = 64 };
  struct merge *m = memory_zalloc(sizeof *m + n * sizeof *m->readers);
  s->merge = m;
  assert(n <= READER_MASK);
  m->n = n;
  m->losers = memory_alloc(n * sizeof *m->losers);
  m->writes_tree = writes_tree;
  s->runs_n -= n;
  for (size_t i = 0; i < n; i++) m->readers[i].run = s->runs[s->runs_n + i];
  if (!writes_tree) begin_run(s, m->readers[0].run.level + 1);
  m->losers[0] = play_first_round(s, 1);
  budget_spend(budget, n * READER_UNITS);
}

static void end_merge(struct field_sorter *s) {
  free(s->merge->losers);
  free(s->merge);
  s->merge = NULL;
}

static void append_draft_to_tree(struct draft *d, struct field_tree *tree) {
  if (d->groups_n > 0) field_tree_append_leaf(tree, d->groups, d->groups_n, d->documents);
  d->groups_n = 0;
  d->documents_n = 0;
  d->key_bytes = 0;
}

static inline void write_to_tree(struct draft *d, struct field_tree *tree, struct group group) {
  while (group.documents_n > 0) {
    struct field_group *last = &d->groups[d->groups_n > 0 ? d->groups_n - 1 : 0];
    if (d->groups_n == 0 || last->key.n != group.key_bytes ||
        count_equal_bytes((const uint8_t *)last->key.at, group.key, group.key_bytes) < group.key_bytes) {
      last = &d->groups[d->groups_n++];
      last->key = (struct slice){(const char *)d->keys + d->key_bytes, group.key_bytes};
      copy_padded(d->keys + d->key_bytes, group.key, group.key_bytes);
      d->key_bytes += group.key_bytes;
    }
    const size_t full = field_tree_new_leaf_entries();
    const size_t n = (size_t)smaller_of(group.documents_n, full - d->documents_n);
    copy_padded(d->documents + d->documents_n, group.documents, n * NUMBER_BYTES);
    last->entries_end = d->documents_n += n;
    group.documents += n * NUMBER_BYTES;
    group.documents_n -= n;
    if (d->documents_n == full || d->key_bytes >= FIELD_LEAF_KEY_BYTES) append_draft_to_tree(d, tree);
  }
}

/* `tree` is used only by the last merge. Returns true when the merge has ended. */
static bool merge_step(struct field_sorter *s, struct field_tree *tree, size_t *budget) {
  struct merge *m = s->merge;
  struct player winner = m->losers[0];
  for (const struct group *group; (group = &m->readers[winner.low & READER_MASK].group)->documents_n > 0;) {
    if (*budget == 0) {
      m->losers[0] = winner;
      return false;
    }
    budget_spend(budget,
                 2 * ENTRY_UNITS + (group->key_bytes + group->documents_n * NUMBER_BYTES) / BYTES_PER_UNIT);
    if (m->writes_tree)
      write_to_tree(&m->draft, tree, *group);
    else
      write_to_run(s, *group);
    winner = read_next_group(s, winner.low & READER_MASK);
    for (size_t node = (m->n + (winner.low & READER_MASK)) / 2; node > 0; node /= 2) {
      /* Masks swap the two, since a jump could not be predicted. */
      const struct player other = m->losers[node];
      const uint64_t swaps = -(uint64_t)wins_against(m, other, winner);
      const struct player change = {(winner.high ^ other.high) & swaps, (winner.low ^ other.low) & swaps};
      m->losers[node] = (struct player){other.high ^ change.high, other.low ^ change.low};
      winner = (struct player){winner.high ^ change.high, winner.low ^ change.low};
    }
  }
  if (m->writes_tree) append_draft_to_tree(&m->draft, tree);
  end_merge(s);
  return true;
}

/* ---- The sorter ---- */

struct field_sorter *field_sorter_new(size_t run_entries, size_t fan_in) {
  struct field_sorter *s = memory_zalloc(sizeof *s);
  assert(run_entries > 0 && run_entries <= SORTER_RUN_ENTRIES && fan_in >= 2);
  s->run_entries = run_entries;
  s->fan_in = fan_in;
  return s;
}

static bool free_run_step(struct field_sorter *s, struct run *run, size_t *records) {
  enum { RECORDS_PER_BLOCK = 8 }; /* freeing a block takes as long as freeing this many records */
  for (; run->first != NULL && *records > 0; budget_spend(records, RECORDS_PER_BLOCK))
    free_first_block(s, run);
  return run->first == NULL;
}

bool field_sorter_free_step(struct field_sorter *s, size_t records) {
  if (s == NULL) return true;
  if (records == 0) records = 1;
  for (size_t i = 0; s->merge != NULL && i < s->merge->n; i++)
    if (!free_run_step(s, &s->merge->readers[i].run, &records)) return false;
  if (s->merge != NULL) end_merge(s);
  for (; s->runs_n > 0; s->runs_n--)
    if (!free_run_step(s, &s->runs[s->runs_n - 1], &records)) return false;
  bytes_close(&s->keys);
  bytes_close(&s->entries);
  free(s->runs);
  free(s);
  return true;
}

uint64_t field_sorter_bytes(const struct field_sorter *s) {
  return s->bytes;
}

bool field_sorter_make_room(struct field_sorter *s, size_t *budget) {
  if (s->merge == NULL) {
    if (buffered_entries(s) < s->run_entries && s->keys.n < RUN_KEY_BYTES) return true;
    if (*budget == 0) return false;
    sort_buffer_into_run(s, budget);
  }
  for (;;) {
    if (s->merge != NULL && !merge_step(s, NULL, budget)) return false;
    if (s->runs_n < s->fan_in || s->runs[s->runs_n - s->fan_in].level != s->runs[s->runs_n - 1].level)
      return true;
    begin_merge(s, s->fan_in, false, budget);
  }
}

bool field_sorter_finish(struct field_sorter *s, struct field_tree *tree, size_t *budget) {
  if (s->merge != NULL && s->merge->writes_tree) return merge_step(s, tree, budget);
  if (!field_sorter_make_room(s, budget)) return false;
  if (s->runs_n == 0 && buffered_entries(s) == 0) return true;
  if (*budget == 0) return false;
  if (buffered_entries(s) > 0) sort_buffer_into_run(s, budget);
  begin_merge(s, s->runs_n, true, budget);
  return merge_step(s, tree, budget);
}
