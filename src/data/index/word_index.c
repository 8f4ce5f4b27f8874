/* The blocks of the word index: how store views share them, writes change them, and searches read them. */
#include "index/word_index.h"

#include "base/bits.h"
#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

enum {
  LINE_BYTES = 64,             /* size of a CPU cache line */
  BLOCK_BITS_MAX = 384 * 2048, /* most signature bits in one block, over all its rows */
  BITS_PER_BYTE = 3,           /* signature bits per byte of the smallest document in a size class */
  ROWS_MAX = BITS_PER_BYTE * WORD_DOCUMENT_BYTES_MAX,
  CHILDREN = 256, /* most children of a tree node */
  LEVELS = 3,     /* number of tree levels above the blocks */
  UNITS_PER_OPERATION = 256,
};

/* ---- Classes ---- */

/* The block layout of one size class: a bit matrix with one column (slot) per document. */
struct shape {
  uint32_t rows;  /* number of bits in a signature; 0 in the classes without signatures */
  uint32_t slots; /* number of documents per block; a power of two */
};

/* Size classes begin at 16, 24, 32, 48, 64 bytes and so on. The first also has all smaller documents. */
static size_t size_class_of_record(const struct store_record *record) {
  const uint32_t bytes = record->body_bytes;
  if (bytes > WORD_DOCUMENT_BYTES_MAX) return WORD_CLASS_LARGEST;
  if (bytes < 16) return 0;
  const unsigned power = 31 - (unsigned)__builtin_clz(bytes);
  return 2 * (power - 4) + (bytes >> (power - 1) & 1);
}

static struct shape block_shape_of_class(size_t class) {
  if (class >= WORD_CLASS_LARGEST) return (struct shape){0, WORD_SLOTS_MAX};
  struct shape shape = {BITS_PER_BYTE * ((class % 2 == 0 ? 16U : 24U) << class / 2), WORD_SLOTS_MAX};
  while (shape.rows * shape.slots > BLOCK_BITS_MAX) shape.slots /= 2;
  return shape;
}

/* ---- Blocks and their tree ---- */

/* A slot holds one document. So that a write can find a record's slot, the slots of a class double as a
 * chained hash table, with one bucket per slot, that grows by linear hashing (Litwin, VLDB 1980). A link is a
 * slot number plus one, or 0 for none. Store views never read links, so links may change in shared blocks. */
struct word_slot {
  const struct store_record *record;
  uint32_t bucket; /* link to the first slot of the bucket that has the same number as this slot */
  uint32_t next;   /* link to the next slot in the record's bucket */
};

/* An inner node of the tree, or a block (a leaf). It may be changed only while `references` is 1. */
struct word_node {
  uint32_t references;
  uint32_t children_n; /* 0 in a block */
  uint32_t bytes;
  /* An inner node stores CHILDREN child pointers here. A block stores its rows, followed by its slots. */
  _Alignas(LINE_BYTES) unsigned char data[];
};

static struct word_node **children_of(struct word_node *node) {
  return (struct word_node **)(void *)node->data;
}

static uint64_t *bits_of(struct word_node *block) {
  return (uint64_t *)(void *)block->data;
}

static size_t u64_count_for_bits(size_t bits) {
  return (bits + 63) / 64;
}

static struct word_slot *slots_of(struct word_node *block, struct shape shape) {
  return (struct word_slot *)(void *)(bits_of(block) + u64_count_for_bits((size_t)shape.rows * shape.slots));
}

static size_t block_bytes(struct shape shape) {
  return u64_count_for_bits((size_t)shape.rows * shape.slots) * sizeof(uint64_t) +
         shape.slots * sizeof(struct word_slot);
}

static struct word_node *node_new(size_t data_bytes) {
  const size_t bytes = sizeof(struct word_node) + (data_bytes + LINE_BYTES - 1) / LINE_BYTES * LINE_BYTES;
  struct word_node *node = aligned_alloc(LINE_BYTES, bytes);
  if (node == NULL) memory_exhausted();
  *node = (struct word_node){.references = 1, .bytes = (uint32_t)bytes};
  return node;
}

/* Makes a node safe to change: if a store view shares it, *reference is pointed to a private copy. */
static struct word_node *make_node_writable(struct word_node **reference, size_t *units) {
  struct word_node *node = *reference;
  if (node->references == 1) return node;
  struct word_node *copy = node_new(node->bytes - sizeof *node);
  memcpy(copy->data, node->data, node->bytes - sizeof *node);
  copy->children_n = node->children_n;
  for (size_t i = 0; i < node->children_n; i++) children_of(node)[i]->references++;
  node->references--;
  *units += node->bytes / 32 + 4 * node->children_n;
  return *reference = copy;
}

/* Returns which child of a node at `level` leads to block number `block`. Blocks are at level 0. */
static uint32_t child_leading_to_block(uint32_t block, unsigned level) {
  return block >> 8 * (level - 1) & (CHILDREN - 1);
}

static struct word_node *block_at(const struct word_class *class, uint32_t block) {
  struct word_node *node = class->root;
  for (unsigned level = LEVELS; level > 0; level--)
    node = children_of(node)[child_leading_to_block(block, level)];
  return node;
}

struct word_index word_index_share(const struct word_index *index) {
  /* Every list shares and frees one of these for each declared index, and most of them are empty. */
  if (index->bytes == 0) return *index;
  for (size_t i = 0; i < WORD_CLASSES; i++)
    if (index->classes[i].root != NULL) index->classes[i].root->references++;
  return *index;
}

/* Releases a subtree, last child first. Returns false if the budget *records ran out before it finished. */
static bool release_blocks_step(struct word_node *node, size_t *records) {
  enum { RECORDS_PER_NODE = 16 }; /* freeing a node takes as long as freeing this many records */
  if (node->references > 1) {
    node->references--;
    budget_spend(records, 1);
    return true;
  }
  for (; node->children_n > 0; node->children_n--)
    if (*records == 0 || !release_blocks_step(children_of(node)[node->children_n - 1], records)) return false;
  free(node);
  budget_spend(records, RECORDS_PER_NODE);
  return true;
}

bool word_index_free_step(struct word_index *index, size_t records) {
  if (index->bytes == 0) return true;
  if (records == 0) records = 1;
  for (size_t i = 0; i < WORD_CLASSES; i++) {
    if (index->classes[i].root != NULL && !release_blocks_step(index->classes[i].root, &records))
      return false;
    index->classes[i] = (struct word_class){0};
  }
  index->bytes = 0;
  return true;
}

/* ---- Writes ---- */

struct change {
  struct word_index *index;
  struct word_class *class;
  struct shape shape;
  size_t units; /* units of work done so far */
};

static struct change begin_class_change(struct word_index *index, size_t class) {
  return (struct change){index, &index->classes[class], block_shape_of_class(class), 0};
}

/* Returns the block that holds `slot`, made safe to change. Appends a block if the slot is past the last. */
static struct word_node *make_block_writable(struct change *c, uint32_t slot) {
  const uint32_t block = slot / c->shape.slots;
  struct word_node **reference = &c->class->root;
  assert(block < CHILDREN * CHILDREN * CHILDREN);
  for (unsigned level = LEVELS;; level--) {
    if (*reference == NULL) {
      *reference = node_new(level > 0 ? CHILDREN * sizeof(struct word_node *) : block_bytes(c->shape));
      memset((*reference)->data, 0, (*reference)->bytes - sizeof **reference);
      c->index->bytes += (*reference)->bytes;
    }
    if ((*reference)->references > 1) c->index->copied_bytes += (*reference)->bytes;
    struct word_node *node = make_node_writable(reference, &c->units);
    if (level == 0) return node;
    if (child_leading_to_block(block, level) == node->children_n) node->children_n++;
    reference = &children_of(node)[child_leading_to_block(block, level)];
  }
}

/* Frees the last block of a subtree, and any nodes that become empty. None of them may be shared. */
static void free_last_block(struct word_index *index, struct word_node **reference) {
  struct word_node *node = *reference;
  if (node->children_n > 0) {
    struct word_node **last = &children_of(node)[node->children_n - 1];
    free_last_block(index, last);
    if (*last != NULL || --node->children_n > 0) return;
  }
  index->bytes -= node->bytes;
  free(node);
  *reference = NULL;
}

/* The result is valid until make_block_writable() is called. */
static struct word_slot *slot_at(const struct change *c, uint32_t slot) {
  const uint32_t block = slot >> __builtin_ctz(c->shape.slots);
  return &slots_of(block_at(c->class, block), c->shape)[slot & (c->shape.slots - 1)];
}

static uint32_t floor_power_of_two(uint32_t n) {
  return UINT32_C(1) << (31 - __builtin_clz(n));
}

/* The records of one page of memory get buckets that are close together. A build meets them one after the
 * other, and would otherwise touch another page of a large table for each. */
static uint32_t *bucket_of(const struct change *c, const struct store_record *record) {
  enum { PAGE_BYTES = 4096, SMALL_RECORD_BYTES = 32 };
  const uint32_t n = c->class->documents, top = floor_power_of_two(n);
  const uint64_t address = (uintptr_t)record, hash = address / PAGE_BYTES * UINT64_C(0x9e3779b97f4a7c15);
  const uint32_t bucket =
      (uint32_t)((hash >> 32) + address % PAGE_BYTES / SMALL_RECORD_BYTES) & (2 * top - 1);
  return &slot_at(c, bucket < n ? bucket : bucket - top)->bucket;
}

static void add_slot_to_hash_table(const struct change *c, uint32_t number) {
  struct word_slot *slot = slot_at(c, number);
  uint32_t *bucket = bucket_of(c, slot->record);
  slot->next = *bucket;
  *bucket = number + 1;
}

/* Removes a record from the hash table, and returns its slot number. */
static uint32_t remove_from_hash_table(const struct change *c, const struct store_record *record) {
  for (uint32_t *link = bucket_of(c, record);;) {
    assert(*link != 0);
    const uint32_t number = *link - 1;
    struct word_slot *slot = slot_at(c, number);
    if (slot->record == record) {
      *link = slot->next;
      return number;
    }
    link = &slot->next;
  }
}

/* Redistributes the slots of one bucket after the number of buckets has changed. */
static void rehash_bucket(const struct change *c, uint32_t bucket) {
  uint32_t link = slot_at(c, bucket)->bucket;
  slot_at(c, bucket)->bucket = 0;
  while (link != 0) {
    const uint32_t number = link - 1;
    link = slot_at(c, number)->next;
    add_slot_to_hash_table(c, number);
  }
}

/* Flips those bits in a column that are set in `bits`, which is word number `word` of a signature. */
static inline void flip_bits(struct word_node *block, struct shape shape, size_t column, size_t word,
                             uint64_t bits) {
  for (; bits != 0; bits &= bits - 1) {
    const size_t bit = (64 * word + (size_t)__builtin_ctzll(bits)) * shape.slots + column;
    bits_of(block)[bit / 64] ^= UINT64_C(1) << bit % 64;
  }
}

static bool is_copy_of(const struct store_record *record, const struct store_record *old) {
  return old != NULL && record != NULL && record != old && record->revision == old->revision &&
         slice_equal(store_record_body(record), store_record_body(old));
}

/* Puts a record into a slot, which may be empty. Only the signature bits that differ are written, because
 * each bit lies in a different cache line. */
static void set_slot_record(struct change *c, uint32_t number, const struct store_record *record) {
  struct word_node *block = make_block_writable(c, number);
  const struct shape shape = c->shape;
  const size_t column = number % shape.slots, words_n = u64_count_for_bits(shape.rows);
  struct word_slot *slot = &slots_of(block, shape)[column];
  const struct store_record *old = slot->record;
  slot->record = record;
  if (shape.rows == 0 || is_copy_of(record, old)) return;
  if (old != NULL && signature_stays(store_record_body(old), store_record_body(record))) {
    c->units += record->body_bytes;
    return;
  }

  uint64_t before[ROWS_MAX / 64], after[ROWS_MAX / 64];
  memset(before, 0, words_n * sizeof before[0]);
  memset(after, 0, words_n * sizeof after[0]);
  if (old != NULL) c->units += signature_add_document(before, shape.rows, store_record_body(old));
  c->units += signature_add_document(after, shape.rows, store_record_body(record));
  for (size_t i = 0; i < words_n; i++) flip_bits(block, shape, column, i, before[i] ^ after[i]);
}

static size_t add_document(struct change c, const struct store_record *record) {
  const uint32_t number = c.class->documents++;
  set_slot_record(&c, number, record);
  if (number > 0) rehash_bucket(&c, number - floor_power_of_two(number));
  add_slot_to_hash_table(&c, number);
  return c.units;
}

static size_t replace_document(struct change c, const struct store_record *old,
                               const struct store_record *record) {
  const uint32_t number = remove_from_hash_table(&c, old);
  set_slot_record(&c, number, record);
  add_slot_to_hash_table(&c, number);
  return c.units;
}

/* Moves the signature of slot `from` to slot `to`, and leaves `from` without bits, even if both are the same.
 * A block of few slots has several rows in each word, and these move together. */
static void move_signature(struct change *c, uint32_t from, uint32_t to) {
  enum { WORDS_PER_UNIT = 4 };
  const uint32_t slots = c->shape.slots, from_column = from % slots, to_column = to % slots;
  uint64_t *source = bits_of(make_block_writable(c, from)) + from_column / 64;
  uint64_t *target = bits_of(make_block_writable(c, to)) + to_column / 64;
  const uint64_t first_column = slots < 64 ? UINT64_MAX / ((UINT64_C(1) << slots) - 1) : 1;
  const size_t words_n = u64_count_for_bits((size_t)c->shape.rows * slots), step = u64_count_for_bits(slots);
  for (size_t i = 0; i < words_n; i += step) {
    const uint64_t bits = source[i] >> from_column % 64 & first_column;
    target[i] = (target[i] & ~(first_column << to_column % 64)) | bits << to_column % 64;
    source[i] &= ~(first_column << from_column % 64);
  }
  c->units += words_n / step / WORDS_PER_UNIT;
}

/* Moves the class's last document into the freed slot, so that the index shrinks with its collection. */
static size_t remove_document(struct change c, const struct store_record *old) {
  const uint32_t number = remove_from_hash_table(&c, old), last = c.class->documents - 1;
  move_signature(&c, last, number);
  if (number != last) {
    const struct store_record *moved = slot_at(&c, last)->record;
    remove_from_hash_table(&c, moved);
    slot_at(&c, number)->record = moved;
    add_slot_to_hash_table(&c, number);
  }
  slot_at(&c, last)->record = NULL;
  c.class->documents--;
  rehash_bucket(&c, last);
  if (last % c.shape.slots == 0) free_last_block(c.index, &c.class->root);
  return c.units;
}

/* Returns the class of a record that is in the index. */
static size_t find_class(struct word_index *index, const struct store_record *record) {
  if (word_index_has_pending(index)) {
    const struct change pending = begin_class_change(index, WORD_CLASS_PENDING);
    for (uint32_t link = *bucket_of(&pending, record); link != 0; link = slot_at(&pending, link - 1)->next)
      if (slot_at(&pending, link - 1)->record == record) return WORD_CLASS_PENDING;
  }
  return size_class_of_record(record);
}

size_t word_index_change(struct word_index *index, const struct store_record *old,
                         const struct store_record *record, bool leaves_pending) {
  enum { REPLACED_BYTES_MAX = 4096 }; /* a longer document is removed sooner than its signature is computed */
  const size_t from = old != NULL ? find_class(index, old) : WORD_CLASSES;
  size_t to = record != NULL ? size_class_of_record(record) : WORD_CLASSES, units = 0;
  if (leaves_pending && to < WORD_CLASS_LARGEST) to = WORD_CLASS_PENDING;
  if (is_copy_of(record, old) ||
      (old != NULL && from == to && (to >= WORD_CLASS_LARGEST || old->body_bytes <= REPLACED_BYTES_MAX))) {
    units = replace_document(begin_class_change(index, from), old, record);
  } else {
    if (old != NULL) units += remove_document(begin_class_change(index, from), old);
    if (record != NULL) units += add_document(begin_class_change(index, to), record);
  }
  return 1 + units / UNITS_PER_OPERATION;
}

size_t word_index_sign_pending(struct word_index *index) {
  const struct change pending = begin_class_change(index, WORD_CLASS_PENDING);
  const struct store_record *record = slot_at(&pending, pending.class->documents - 1)->record;
  return word_index_change(index, record, record, false);
}

uint64_t word_index_estimate_bytes(const struct store_record *record) {
  const struct shape shape = block_shape_of_class(size_class_of_record(record));
  return (block_bytes(shape) + 2 * sizeof(struct word_node)) / shape.slots + 1;
}

/* ---- Building in bulk ----
 *
 * Each bit of a signature lies in another cache line. So a build writes whole words of the signature into the
 * 64 by 64 bits of the block in which they belong, a *tile*, and later transposes each tile. Rows behind the
 * last whole tile, and blocks with fewer than 64 slots, get their bits one by one. */

static size_t tiles_per_signature(struct shape shape) {
  return shape.slots >= 64 ? shape.rows / 64 : 0;
}

/* Returns the first word of a tile that has this column. Each further word follows one row later. */
static uint64_t *tile_at(struct word_node *block, struct shape shape, size_t tile, size_t column) {
  return bits_of(block) + tile * shape.slots + column / 64;
}

/* Swaps ever smaller squares (Warren, "Hacker's Delight", 7-3). */
static void transpose_tile(uint64_t *tile, size_t row_words) {
  uint64_t words[64], mask = UINT32_MAX;
  for (size_t i = 0; i < 64; i++) words[i] = tile[i * row_words];
#pragma GCC unroll 6
  for (size_t size = 32; size > 0; size /= 2, mask ^= mask << size) {
    for (size_t square = 0; square < 64; square += 2 * size) {
      for (size_t i = square; i < square + size; i++) {
        const uint64_t change = (words[i] >> size ^ words[i + size]) & mask;
        words[i] ^= change << size;
        words[i + size] ^= change;
      }
    }
  }
  for (size_t i = 0; i < 64; i++) tile[i * row_words] = words[i];
}

size_t word_index_append(struct word_index *index, const struct store_record *record) {
  struct change c = begin_class_change(index, size_class_of_record(record));
  const uint32_t number = c.class->documents++;
  const size_t column = number & (c.shape.slots - 1), tiles = tiles_per_signature(c.shape);
  struct word_node *block = make_block_writable(&c, number);
  slots_of(block, c.shape)[column].record = record;
  if (c.shape.rows == 0) return c.units;

  uint64_t signature[ROWS_MAX / 64];
  memset(signature, 0, u64_count_for_bits(c.shape.rows) * sizeof *signature);
  c.units += signature_add_document(signature, c.shape.rows, store_record_body(record));
  for (size_t i = 0; i < tiles; i++)
    tile_at(block, c.shape, i, column)[column % 64 * (c.shape.slots / 64)] = signature[i];
  for (size_t i = tiles; i < u64_count_for_bits(c.shape.rows); i++)
    flip_bits(block, c.shape, column, i, signature[i]);
  return c.units;
}

/* The hash table has its final size by now, so no bucket is split, and the cache misses can overlap. */
bool word_index_finish_step(struct word_index *index, struct word_position *next, size_t *budget) {
  enum { AHEAD = 16, LINK_UNITS = 16, TILE_UNITS = 128 };
  for (; next->class < WORD_CLASSES; next->class ++, next->slot = 0) {
    const struct change c = begin_class_change(index, next->class);
    for (; next->slot < c.class->documents; next->slot++) {
      if (*budget == 0) return false;
      for (size_t i = 0; next->slot % 64 == 0 && i < tiles_per_signature(c.shape); i++) {
        struct word_node *block = block_at(c.class, next->slot / c.shape.slots);
        transpose_tile(tile_at(block, c.shape, i, next->slot % c.shape.slots), c.shape.slots / 64);
        budget_spend(budget, TILE_UNITS);
      }
      if (next->slot + AHEAD < c.class->documents)
        __builtin_prefetch(bucket_of(&c, slot_at(&c, next->slot + AHEAD)->record));
      add_slot_to_hash_table(&c, next->slot);
      budget_spend(budget, LINK_UNITS);
    }
  }
  return true;
}

/* ---- Searching ---- */

/* Moves the reader to the first size class, at or after `class`, that has documents. */
static void seek_nonempty_class(struct word_reader *r, size_t class) {
  while (class < WORD_CLASSES && r->index->classes[class].documents == 0) class += 1;
  r->class = class;
  r->next = 0;
  if (class == WORD_CLASSES) return;
  const uint32_t rows = block_shape_of_class(class).rows;
  for (size_t i = 0; i < r->grams_n; i++) r->rows[i] = signature_bit_of_gram(r->grams[i], rows);
}

bool word_reader_open(struct word_reader *r, const struct word_index *index, const struct query *query) {
  *r = (struct word_reader){.index = index};
  r->grams_n = signature_query_grams(query, r->grams);
  seek_nonempty_class(r, 0);
  return r->grams_n > 0;
}

static void trim_candidate_mask(struct word_reader *r) {
  while (r->words_n > 0 && r->candidates[r->words_n - 1] == 0) r->words_n--;
}

/* Sets r->candidates to the documents that may match, in the block that begins at slot `first`. Each row is a
 * cache miss, so this stops when no candidate is left. Returns the number of rows that it has read. */
static size_t find_block_candidates(struct word_reader *r, struct shape shape, uint32_t first) {
  enum { WORDS = WORD_SLOTS_MAX / 64 };
  const struct word_class *class = &r->index->classes[r->class];
  struct word_node *block = block_at(class, first / shape.slots);
  const uint32_t n = class->documents - first < shape.slots ? class->documents - first : shape.slots;
  const size_t words_n = u64_count_for_bits(n);
  uint64_t found[WORDS] = {0}, any = 1;
  memset(found, 0xff, n / 64 * sizeof *found);
  if (n % 64 != 0) found[n / 64] = (UINT64_C(1) << n % 64) - 1;
  size_t rows_read = 0;
  while (rows_read < r->grams_n && shape.rows > 0 && any != 0) {
    const uint32_t bit = r->rows[rows_read++] * shape.slots;
    const uint64_t *row = bits_of(block) + bit / 64;
    any = 0;
    if (words_n == WORDS) { /* compilers use vector instructions for a fixed size */
      for (size_t w = 0; w < WORDS; w++) any |= found[w] &= row[w];
    } else {
      for (size_t w = 0; w < words_n; w++) any |= found[w] &= row[w] >> bit % 64;
    }
  }
  memcpy(r->candidates, found, sizeof found);
  r->slots = slots_of(block, shape);
  r->words_n = any != 0 ? words_n : 0;
  trim_candidate_mask(r);
  return rows_read;
}

static size_t work_units_per_block(const struct word_reader *r) {
  return 16 + 4 * r->grams_n;
}

uint64_t word_reader_estimate_candidates(const struct word_reader *reader, size_t *units) {
  enum { SAMPLES = 8 }; /* number of blocks sampled in each size class */
  struct word_reader r = *reader;
  uint64_t estimate = 0;
  for (seek_nonempty_class(&r, 0); !word_reader_is_at_end(&r); seek_nonempty_class(&r, r.class + 1)) {
    const uint32_t documents = r.index->classes[r.class].documents;
    const struct shape shape = block_shape_of_class(r.class);
    const uint64_t blocks = (documents - 1) / shape.slots + 1, samples = blocks < SAMPLES ? blocks : SAMPLES;
    uint64_t found = 0;
    assert(samples > 0);
    for (uint64_t i = 0; i < samples; i++) {
      find_block_candidates(&r, shape, (uint32_t)(i * blocks / samples) * shape.slots);
      for (size_t w = 0; w < r.words_n; w++) found += (uint64_t)__builtin_popcountll(r.candidates[w]);
    }
    *units += samples * work_units_per_block(&r);
    estimate += found * blocks / samples + documents / shape.slots;
  }
  return estimate;
}

static void advance_to_next_block(struct word_reader *r) {
  enum { BLOCKS_AHEAD = 2 };
  const struct word_class *class = &r->index->classes[r->class];
  const struct shape shape = block_shape_of_class(r->class);
  const uint32_t ahead = r->next + BLOCKS_AHEAD * shape.slots;
  if (ahead < class->documents) {
    const uint64_t *bits = bits_of(block_at(class, ahead / shape.slots));
    for (size_t i = 0; i < r->rows_needed; i++)
      for (uint32_t slot = 0; slot < shape.slots; slot += 8 * LINE_BYTES)
        __builtin_prefetch(&bits[(r->rows[i] * shape.slots + slot) / 64]);
  }
  const size_t rows_read = find_block_candidates(r, shape, r->next);
  for (size_t w = 0; w < r->words_n; w++)
    FOR_EACH_BIT (i, r->candidates[w]) __builtin_prefetch(&r->slots[64 * w + i]);
  r->next += shape.slots;
  r->rows_needed = rows_read >= r->rows_needed ? rows_read : r->rows_needed - 1;
  /* The row that ruled out the last candidates moves to the front, so rare grams come to be read first. */
  if (r->words_n > 0 || rows_read == 0) return;
  const uint32_t decisive = r->rows[rows_read - 1];
  memmove(r->rows + 1, r->rows, (rows_read - 1) * sizeof *r->rows);
  r->rows[0] = decisive;
}

const struct store_record *word_reader_next(struct word_reader *r, size_t *budget) {
  while (r->words_n == 0) {
    if (word_reader_is_at_end(r) || *budget == 0) return NULL;
    budget_spend(budget, work_units_per_block(r));
    if (r->next < r->index->classes[r->class].documents)
      advance_to_next_block(r);
    else
      seek_nonempty_class(r, r->class + 1);
  }
  const struct store_record *record =
      r->slots[64 * (r->words_n - 1) + lowest_bit(r->candidates[r->words_n - 1])].record;
  r->candidates[r->words_n - 1] &= r->candidates[r->words_n - 1] - 1;
  trim_candidate_mask(r);
  return record;
}
