/* The nodes of a field index's tree, and the search within one node. field_tree.c and field_sweep.c change
 * the tree, and field_cursor.c reads it by rank. Most functions are inline, because inner loops call them.
 *
 * A leaf is one allocation that grows and shrinks with its contents. It stores each distinct key once, and
 * the keys' common prefix once, so an entry typically takes 6 to 12 bytes. A search reads documents only to
 * compare ids, when it must find a position among entries with the same key.
 *
 * Inner nodes hold copies of keys and ids as separators, which may outlive their documents. */
#ifndef CORACLE_INDEX_INTERNAL_H
#define CORACLE_INDEX_INTERNAL_H

#include "base/array.h"
#include "index/field_tree.h"

enum {
  BRANCHES_MAX = 63, /* chosen so that an inner node just fills a slab allocation */
  LEAF_ENTRIES_MAX = 128,
  CACHE_LINE_BYTES = 64,
  GUESSED_HEIGHTS = 8, /* higher nodes share the guesses of lower ones */
};

struct field_node {
  uint32_t references; /* number of parents and trees that hold the node; it may change only if this is 1 */
  uint16_t n;          /* number of entries in a leaf, or of branches in an inner node */
  uint16_t height;     /* 0 for a struct field_leaf; greater for a struct inner */
};

/* The entries of a leaf that have the same key. Each group begins where the one before it ends. */
struct group {
  uint16_t entries_end;
  uint16_t suffix_end; /* where its key's suffix (the part after the leaf's prefix) ends among the suffixes */
};

/* After `groups` come the keys' common prefix, their suffixes, free space, and last the documents' numbers.
 */
struct field_leaf {
  struct field_node node;
  uint32_t bytes; /* allocated */
  uint16_t groups_n, prefix_bytes;
  struct group groups[];
};

/* The first 16 bytes of a key and id, as integers. They decide most comparisons without a cache miss. */
struct head {
  uint64_t high, low;
};

/* The key and id that divide two branches. It is immutable, and shared by all copies of a node. */
struct separator {
  uint32_t references;
  uint16_t key_bytes, id_bytes;
  char data[];
};

struct branch {
  struct head head;            /* the first bytes of `separator` */
  struct field_node *node;     /* reference-counted; the node is never empty */
  uint64_t entries;            /* number of entries in the subtree */
  struct separator *separator; /* reference-counted lower bound of the subtree; NULL in the first branch */
};

struct inner {
  struct field_node node;
  /* Bulk changes often go in the order of time, and so take one branch again and again. These are only hints:
   * the branch may have moved, or may be gone. */
  uint8_t last_branch; /* that a change has taken */
  bool is_repeated;    /* the change before it took that branch too */
  struct branch branches[BRANCHES_MAX];
};

/* The position that a search looks for, in the order of (key, id). */
struct probe {
  struct slice key, id; /* with an empty id, the position is before all keys that begin with `key` */
  bool is_past;         /* the position is after all keys that begin with `key` instead */
  struct head head;
  const struct number_table *numbers; /* that of the tree */
  /* The branch or entry that a search tries first, by the height of the node. A wrong guess only costs time.
   * Without better knowledge it is the last, since keys and ids often ascend. */
  uint8_t guesses[GUESSED_HEIGHTS];
};

static inline struct field_leaf *as_leaf(struct field_node *node) {
  return (struct field_leaf *)node;
}

static inline struct inner *as_inner(struct field_node *node) {
  return (struct inner *)node;
}

/* ---- Comparing ---- */

static inline uint64_t read_big_endian_u64(const void *bytes) {
  const uint8_t *b = bytes;
  return (uint64_t)b[0] << 56 | (uint64_t)b[1] << 48 | (uint64_t)b[2] << 40 | (uint64_t)b[3] << 32 |
         (uint64_t)b[4] << 24 | (uint64_t)b[5] << 16 | (uint64_t)b[6] << 8 | b[7];
}

static inline struct probe probe_of(const struct field_tree *tree, struct slice key, struct slice id,
                                    bool is_past) {
  uint8_t bytes[sizeof(struct head)];
  memset(bytes, is_past ? UINT8_MAX : 0, sizeof bytes);
  const uint8_t *head = key.n < sizeof bytes ? bytes : (const uint8_t *)key.at;
  if (head == bytes && key.n > 0) memcpy(bytes, key.at, key.n);
  if (head == bytes && id.n > 0) memcpy(bytes + key.n, id.at, smaller_of(id.n, sizeof bytes - key.n));
  struct probe probe = {.key = key,
                        .id = id,
                        .is_past = is_past,
                        .numbers = tree->numbers,
                        .head = {read_big_endian_u64(head), read_big_endian_u64(head + sizeof(uint64_t))}};
  memset(probe.guesses, UINT8_MAX, sizeof probe.guesses);
  return probe;
}

/* Keys are short and mostly differ early, so a loop is faster than memcmp(). */
static inline size_t common_prefix_bytes(struct slice a, struct slice b) {
  const size_t n = a.n < b.n ? a.n : b.n;
  size_t i = 0;
  for (; i + sizeof(uint64_t) <= n; i += sizeof(uint64_t)) {
    const uint64_t bits = read_big_endian_u64(a.at + i) ^ read_big_endian_u64(b.at + i);
    if (bits != 0) return i + (size_t)__builtin_clzll(bits) / 8;
  }
  while (i < n && a.at[i] == b.at[i]) i++;
  return i;
}

/* Compares an entry's key with a probe's key. The caller may strip a common prefix from both. */
static inline int compare_key(struct slice key, struct slice wanted, bool is_past) {
  const size_t n = common_prefix_bytes(key, wanted);
  if (n == wanted.n) return is_past ? -1 : n < key.n;
  return n == key.n ? -1 : (uint8_t)key.at[n] - (uint8_t)wanted.at[n];
}

static inline bool separator_is_after(const struct separator *s, const struct probe *probe) {
  const int order = compare_key((struct slice){s->data, s->key_bytes}, probe->key, probe->is_past);
  if (order != 0) return order > 0;
  return slice_compare((struct slice){s->data + s->key_bytes, s->id_bytes}, probe->id) > 0;
}

static inline bool branch_is_after(const struct branch *branch, const struct probe *probe) {
  const struct head a = branch->head, b = probe->head;
  if (((a.high ^ b.high) | (a.low ^ b.low)) == 0) return separator_is_after(branch->separator, probe);
  return (a.high > b.high) |
         ((a.high == b.high) & (a.low > b.low)); /* no jump, which could not be predicted */
}

static inline bool document_is_after(uint32_t number, const struct probe *probe) {
  return slice_compare(store_record_id(number_table_get(probe->numbers, number)), probe->id) > 0;
}

static inline size_t guess_between(const struct probe *probe, size_t height, size_t least, size_t most) {
  const size_t guess = probe->guesses[height % GUESSED_HEIGHTS];
  if (guess < least) return least;
  return guess > most ? most : guess;
}

/* A leaf is seldom cached, and loading its cache lines together is faster than missing once per search step.
 */
static inline void prefetch_leaf(const struct field_leaf *leaf) {
  for (size_t at = CACHE_LINE_BYTES; at < leaf->bytes; at += CACHE_LINE_BYTES)
    __builtin_prefetch((const char *)leaf + at);
}

static inline bool branch_covers(const struct inner *inner, size_t i, const struct probe *probe) {
  return (i == 0 || !branch_is_after(&inner->branches[i], probe)) &&
         (i + 1 == inner->node.n || branch_is_after(&inner->branches[i + 1], probe));
}

/* Returns the number of the branch whose subtree covers the probe's position. */
static inline size_t find_branch(const struct inner *inner, const struct probe *probe) {
  const size_t n = inner->node.n, guess = guess_between(probe, inner->node.height, 0, n - 1);
  if (branch_covers(inner, guess, probe)) return guess;
  const size_t branch = FIRST_WHERE(i, 1, n, branch_is_after(&inner->branches[i], probe)) - 1;
  if (inner->node.height == 1) prefetch_leaf(as_leaf(inner->branches[branch].node));
  return branch;
}

/* Returns the branch with the entry of that rank, and makes the rank relative to the branch. */
static inline struct branch *branch_at_rank(struct inner *inner, uint64_t *rank) {
  struct branch *branch = inner->branches;
  for (; *rank >= branch->entries; branch++) *rank -= branch->entries;
  return branch;
}

/* ---- Reading a leaf ---- */

static inline uint32_t *numbers_of(struct field_leaf *leaf) {
  return (uint32_t *)(void *)((char *)leaf + leaf->bytes) - leaf->node.n;
}

static inline char *prefix_of(struct field_leaf *leaf) {
  return (char *)&leaf->groups[leaf->groups_n];
}

/* Returns the entry and suffix offsets at which group `g` begins. `g` may equal the number of groups. */
static inline struct group group_begin(struct field_leaf *leaf, size_t g) {
  return g > 0 ? leaf->groups[g - 1] : (struct group){0};
}

static inline size_t suffix_bytes(struct field_leaf *leaf) {
  return group_begin(leaf, leaf->groups_n).suffix_end;
}

static inline struct slice suffix_of(struct field_leaf *leaf, size_t g) {
  const size_t begin = group_begin(leaf, g).suffix_end;
  return (struct slice){prefix_of(leaf) + leaf->prefix_bytes + begin, leaf->groups[g].suffix_end - begin};
}

static inline size_t bytes_before_free_space(struct field_leaf *leaf) {
  return sizeof *leaf + leaf->groups_n * sizeof(struct group) + leaf->prefix_bytes + suffix_bytes(leaf);
}

static inline size_t used_bytes(struct field_leaf *leaf) {
  return bytes_before_free_space(leaf) + leaf->node.n * sizeof(uint32_t);
}

/* Returns the total length that the leaf's distinct keys would have without prefix compression. */
static inline size_t key_bytes(struct field_leaf *leaf) {
  return (size_t)leaf->groups_n * leaf->prefix_bytes + suffix_bytes(leaf);
}

static inline size_t group_of_entry(struct field_leaf *leaf, size_t entry) {
  return FIRST_WHERE(g, 0, leaf->groups_n, leaf->groups[g].entries_end > entry);
}

/* Copies the key of group `g` into *key, and returns it as a slice. Does not set key->is_exact. */
static inline struct slice copy_group_key(struct field_leaf *leaf, size_t g, struct field_key *key) {
  const struct slice suffix = suffix_of(leaf, g);
  memcpy(key->bytes, prefix_of(leaf), leaf->prefix_bytes);
  memcpy(key->bytes + leaf->prefix_bytes, suffix.at, suffix.n);
  key->n = (uint16_t)(leaf->prefix_bytes + suffix.n);
  return field_key_slice(key);
}

struct leaf_search_result {
  size_t group;    /* the first group whose key is at or after the probe's key */
  bool is_equal;   /* that group's key equals the probe's key */
  bool has_prefix; /* the probe's key begins with the leaf's prefix */
};

static inline struct leaf_search_result find_group(struct field_leaf *leaf, const struct probe *probe) {
  const struct slice prefix = {prefix_of(leaf), leaf->prefix_bytes};
  if (common_prefix_bytes(prefix, probe->key) < prefix.n)
    return (struct leaf_search_result){
        .group = compare_key(prefix, probe->key, probe->is_past) > 0 ? 0 : leaf->groups_n};

  const struct slice wanted = {probe->key.at + prefix.n, probe->key.n - prefix.n};
  size_t low = 0, high = leaf->groups_n;
  while (low < high) {
    const size_t middle = low + (high - low) / 2;
    const int order = compare_key(suffix_of(leaf, middle), wanted, probe->is_past);
    if (order == 0) return (struct leaf_search_result){.group = middle, .is_equal = true, .has_prefix = true};
    if (order > 0)
      high = middle;
    else
      low = middle + 1;
  }
  return (struct leaf_search_result){.group = low, .has_prefix = true};
}

static inline size_t count_entries_up_to_probe(struct field_leaf *leaf, struct leaf_search_result spot,
                                               const struct probe *probe) {
  uint32_t *numbers = numbers_of(leaf);
  size_t low = group_begin(leaf, spot.group).entries_end;
  if (!spot.is_equal || probe->id.n == 0) return low;
  size_t high = leaf->groups[spot.group].entries_end;
  const size_t guess = guess_between(probe, 0, low, high);
  if ((guess == low || !document_is_after(numbers[guess - 1], probe)) &&
      (guess == high || document_is_after(numbers[guess], probe)))
    return guess;
  for (size_t step = 0; low < high; step++) {
    const size_t middle = low + (high - low) / 2;
    /* Documents are seldom cached, so prefetch all seven that the next three steps might read. */
    if (step % 3 == 0)
      for (size_t eighth = 1; eighth < 8; eighth++)
        __builtin_prefetch(number_table_get(probe->numbers, numbers[low + (high - low) * eighth / 8])->data);
    if (document_is_after(numbers[middle], probe))
      high = middle;
    else
      low = middle + 1;
  }
  return low;
}

/* ---- Changing nodes (field_tree.c) ---- */

/* Returns an empty leaf of at least so many bytes. */
struct field_leaf *field_leaf_new(struct field_tree *, size_t bytes);
/* Releases this tree's reference to a node, but not the node's references to its children. */
void field_node_drop(struct field_tree *, struct field_node *);
/* Makes an inner node safe to change: if another tree shares it, *reference is pointed to a private copy. The
 * caller must already have done this for all its ancestors. */
struct inner *field_inner_own(struct field_tree *, struct field_node **reference);
/* Merges branch i + 1 into branch i, if both exist and the result is at most three quarters full. */
void field_branches_merge(struct field_tree *, struct inner *, size_t i);
/* Removes branch i, which is empty. */
void field_branch_drop(struct field_tree *, struct inner *, size_t i);
/* Follows a removal from branch i: drops the branch if it is empty, and merges small neighbours. */
void field_branch_tidy(struct field_tree *, struct inner *, size_t i);
/* Follows a removal from the tree: drops an empty root, and levels that have one branch. */
void field_root_tidy(struct field_tree *);

#endif
