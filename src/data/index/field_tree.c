/* The B+-tree of a field index.
 *
 * A leaf is one allocation that grows and shrinks with its contents. It stores each distinct key once, and
 * the keys' common prefix once, so an entry typically takes 6 to 12 bytes. A search reads documents only to
 * compare ids, when it must find a position among entries with the same key.
 *
 * Inner nodes hold copies of keys and ids as separators, which may outlive their documents. Nodes
 * are split and merged as in store/record_tree.c. */
#include "index/field_tree.h"

#include "base/array.h"
#include "base/simulated.h"

#include <assert.h>

enum {
  LEAF_ENTRIES_MAX = 128,
  LEAF_KEY_BYTES_MAX =
      8 * FIELD_KEY_BYTES_MAX, /* a leaf with more key bytes is split, to keep its offsets small */
  LEAF_STEP_BYTES = 128,       /* leaves grow and shrink in steps of this size */
  BRANCHES_MAX = 63,           /* chosen so that an inner node just fills a slab allocation */
  CACHE_LINE_BYTES = 64,
  GUESSED_HEIGHTS = 8, /* higher nodes share the guesses of lower ones */
};
TUNABLE(FULL_LEAF_ENTRIES, LEAF_ENTRIES_MAX, 8, LEAF_ENTRIES_MAX);
TUNABLE(FULL_BRANCHES, BRANCHES_MAX, 4, BRANCHES_MAX);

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

static struct field_leaf *as_leaf(struct field_node *node) {
  return (struct field_leaf *)node;
}

static struct inner *as_inner(struct field_node *node) {
  return (struct inner *)node;
}

/* ---- Comparing ---- */

static inline uint64_t read_big_endian_u64(const void *bytes) {
  const uint8_t *b = bytes;
  return (uint64_t)b[0] << 56 | (uint64_t)b[1] << 48 | (uint64_t)b[2] << 40 | (uint64_t)b[3] << 32 |
         (uint64_t)b[4] << 24 | (uint64_t)b[5] << 16 | (uint64_t)b[6] << 8 | b[7];
}

static struct probe probe_of(const struct field_tree *tree, struct slice key, struct slice id, bool is_past) {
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

static bool separator_is_after(const struct separator *s, const struct probe *probe) {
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

static bool document_is_after(uint32_t number, const struct probe *probe) {
  return slice_compare(store_record_id(number_table_get(probe->numbers, number)), probe->id) > 0;
}

static size_t guess_between(const struct probe *probe, size_t height, size_t least, size_t most) {
  const size_t guess = probe->guesses[height % GUESSED_HEIGHTS];
  return guess < least ? least : guess > most ? most : guess;
}

/* A leaf is seldom cached, and loading its cache lines together is faster than missing once per search step.
 */
static void prefetch_leaf(const struct field_leaf *leaf) {
  for (size_t at = CACHE_LINE_BYTES; at < leaf->bytes; at += CACHE_LINE_BYTES)
    __builtin_prefetch((const char *)leaf + at);
}

/* Returns the number of the branch whose subtree covers the probe's position. */
static size_t find_branch(const struct inner *inner, const struct probe *probe) {
  const size_t n = inner->node.n, guess = guess_between(probe, inner->node.height, 0, n - 1);
  if ((guess == 0 || !branch_is_after(&inner->branches[guess], probe)) &&
      (guess + 1 == n || branch_is_after(&inner->branches[guess + 1], probe)))
    return guess;
  const size_t branch = FIRST_WHERE(i, 1, n, branch_is_after(&inner->branches[i], probe)) - 1;
  if (inner->node.height == 1) prefetch_leaf(as_leaf(inner->branches[branch].node));
  return branch;
}

/* ---- Reading a leaf ---- */

static uint32_t *numbers_of(struct field_leaf *leaf) {
  return (uint32_t *)(void *)((char *)leaf + leaf->bytes) - leaf->node.n;
}

static char *prefix_of(struct field_leaf *leaf) {
  return (char *)&leaf->groups[leaf->groups_n];
}

/* Returns the entry and suffix offsets at which group `g` begins. `g` may equal the number of groups. */
static struct group group_begin(struct field_leaf *leaf, size_t g) {
  return g > 0 ? leaf->groups[g - 1] : (struct group){0};
}

static size_t suffix_bytes(struct field_leaf *leaf) {
  return group_begin(leaf, leaf->groups_n).suffix_end;
}

static struct slice suffix_of(struct field_leaf *leaf, size_t g) {
  const size_t begin = group_begin(leaf, g).suffix_end;
  return (struct slice){prefix_of(leaf) + leaf->prefix_bytes + begin, leaf->groups[g].suffix_end - begin};
}

static size_t bytes_before_free_space(struct field_leaf *leaf) {
  return sizeof *leaf + leaf->groups_n * sizeof(struct group) + leaf->prefix_bytes + suffix_bytes(leaf);
}

static size_t used_bytes(struct field_leaf *leaf) {
  return bytes_before_free_space(leaf) + leaf->node.n * sizeof(uint32_t);
}

/* Returns the total length that the leaf's distinct keys would have without prefix compression. */
static size_t key_bytes(struct field_leaf *leaf) {
  return (size_t)leaf->groups_n * leaf->prefix_bytes + suffix_bytes(leaf);
}

static size_t group_of_entry(struct field_leaf *leaf, size_t entry) {
  return FIRST_WHERE(g, 0, leaf->groups_n, leaf->groups[g].entries_end > entry);
}

/* Copies the key of group `g` into *key, and returns it as a slice. Does not set key->is_exact. */
static struct slice copy_group_key(struct field_leaf *leaf, size_t g, struct field_key *key) {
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

static struct leaf_search_result find_group(struct field_leaf *leaf, const struct probe *probe) {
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

static size_t count_entries_up_to_probe(struct field_leaf *leaf, struct leaf_search_result spot,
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
    for (size_t eighth = 1; step % 3 == 0 && eighth < 8; eighth++)
      __builtin_prefetch(number_table_get(probe->numbers, numbers[low + (high - low) * eighth / 8])->data);
    if (document_is_after(numbers[middle], probe))
      high = middle;
    else
      low = middle + 1;
  }
  return low;
}

/* ---- Making, sharing and freeing nodes ---- */

static size_t node_bytes(struct field_node *node) {
  return node->height > 0 ? sizeof(struct inner) : as_leaf(node)->bytes;
}

static size_t separator_bytes(const struct separator *s) {
  return sizeof *s + s->key_bytes + s->id_bytes;
}

/* Nodes are allocated from the same slabs as documents, like the nodes in store/record_tree.c. */
static void *allocate_for_tree(struct field_tree *tree, size_t bytes) {
  tree->bytes += bytes;
  return slab_alloc(SLAB_DOCUMENTS, bytes);
}

/* Releases this tree's reference to a separator, which may be NULL. */
static void drop_separator(struct field_tree *tree, struct separator *s) {
  if (s == NULL) return;
  tree->bytes -= separator_bytes(s);
  if (--s->references == 0) slab_free(SLAB_DOCUMENTS, s, separator_bytes(s));
}

/* Releases this tree's reference to a node, but not the node's references to its children. */
static void drop_node(struct field_tree *tree, struct field_node *node) {
  tree->bytes -= node_bytes(node);
  if (--node->references == 0) slab_free(SLAB_DOCUMENTS, node, node_bytes(node));
}

static struct inner *new_inner(struct field_tree *tree, size_t height) {
  struct inner *inner = allocate_for_tree(tree, sizeof *inner);
  inner->node = (struct field_node){.references = 1, .height = (uint16_t)height};
  return inner;
}

static struct field_leaf *new_leaf(struct field_tree *tree, size_t bytes) {
  bytes = (bytes + LEAF_STEP_BYTES - 1) / LEAF_STEP_BYTES * LEAF_STEP_BYTES;
  struct field_leaf *leaf = allocate_for_tree(tree, bytes);
  *leaf = (struct field_leaf){.node.references = 1, .bytes = (uint32_t)bytes};
  return leaf;
}

/* Makes an inner node safe to change: if another tree shares it, *reference is pointed to a private copy. The
 * caller must already have done this for all its ancestors. */
static struct inner *make_inner_writable(struct field_tree *tree, struct field_node **reference) {
  struct inner *inner = as_inner(*reference);
  if (inner->node.references == 1) return inner;
  struct inner *copy = new_inner(tree, inner->node.height);
  copy->node.n = inner->node.n;
  memcpy(copy->branches, inner->branches, inner->node.n * sizeof(struct branch));
  for (size_t i = 0; i < copy->node.n; i++) {
    copy->branches[i].node->references++;
    if (i > 0) copy->branches[i].separator->references++;
  }
  drop_node(tree, &inner->node);
  *reference = &copy->node;
  return copy;
}

/* Makes a leaf safe to change, copying it if it is shared, and resizes it to have about `room` free bytes. */
static struct field_leaf *make_leaf_writable(struct field_tree *tree, struct field_node **reference,
                                             size_t room) {
  struct field_leaf *leaf = as_leaf(*reference);
  const size_t needed = used_bytes(leaf) + room;
  if (leaf->node.references == 1 && needed <= leaf->bytes && leaf->bytes < needed + 2 * LEAF_STEP_BYTES)
    return leaf;
  struct field_leaf *copy = new_leaf(tree, needed);
  copy->node.n = leaf->node.n;
  copy->groups_n = leaf->groups_n;
  copy->prefix_bytes = leaf->prefix_bytes;
  memcpy(copy->groups, leaf->groups, bytes_before_free_space(leaf) - sizeof *leaf);
  memcpy(numbers_of(copy), numbers_of(leaf), leaf->node.n * sizeof(uint32_t));
  drop_node(tree, &leaf->node);
  *reference = &copy->node;
  return copy;
}

struct field_tree field_tree_share(const struct field_tree *tree, const struct number_table *numbers) {
  struct field_tree copy = *tree;
  copy.numbers = numbers;
  if (tree->root != NULL) tree->root->references++;
  return copy;
}

/* Releases a reference to a subtree, last branch first, and charges the work to the budget *records. Returns
 * false if the budget ran out first; the next call then continues. */
static bool release_subtree_step(struct field_tree *tree, struct field_node *node, size_t *records) {
  enum { RECORDS_PER_NODE = 4 }; /* freeing a node takes as long as freeing this many records */
  for (; node->references == 1 && node->height > 0 && node->n > 0; node->n--) {
    struct branch *last = &as_inner(node)->branches[node->n - 1];
    if (*records == 0 || !release_subtree_step(tree, last->node, records)) return false;
    drop_separator(tree, last->separator);
  }
  *records -= *records < RECORDS_PER_NODE ? *records : RECORDS_PER_NODE;
  drop_node(tree, node);
  return true;
}

bool field_tree_free_step(struct field_tree *tree, size_t records) {
  if (records == 0) records = 1;
  if (tree->root != NULL && !release_subtree_step(tree, tree->root, &records)) return false;
  *tree = (struct field_tree){0};
  return true;
}

uint64_t field_tree_entry_bytes(struct slice key) {
  enum { AROUND_BYTES = 6 }; /* an entry's share of the inner nodes and of its leaf's free space */
  return sizeof(uint32_t) + sizeof(struct group) + key.n + AROUND_BYTES;
}

/* ---- Changing a leaf ---- */

/* The entries [from, to) of a leaf. The range is never empty. */
struct span {
  struct field_leaf *leaf;
  size_t from, to;
};

/* Builds a leaf from one or two spans, with their longest common key prefix of at most `prefix_max` bytes. */
static struct field_node *new_leaf_from_spans(struct field_tree *tree, const struct span *spans,
                                              size_t spans_n, size_t prefix_max) {
  struct field_key one, other;
  const struct span *last = &spans[spans_n - 1];
  size_t prefix_n =
      common_prefix_bytes(copy_group_key(spans->leaf, group_of_entry(spans->leaf, spans->from), &one),
                          copy_group_key(last->leaf, group_of_entry(last->leaf, last->to - 1), &other));
  if (prefix_n > prefix_max) prefix_n = prefix_max;

  struct {
    struct field_leaf *leaf;
    size_t g;
  } sources[LEAF_ENTRIES_MAX];
  struct group groups[LEAF_ENTRIES_MAX];
  size_t groups_n = 0, entries = 0, suffixes = 0;
  for (const struct span *s = spans; s <= last; s++) {
    for (size_t at = s->from, g = group_of_entry(s->leaf, at); at < s->to; g++) {
      const size_t end = s->leaf->groups[g].entries_end < s->to ? s->leaf->groups[g].entries_end : s->to;
      const bool continues_group =
          groups_n > 0 && at == s->from &&
          slice_equal(copy_group_key(sources[groups_n - 1].leaf, sources[groups_n - 1].g, &other),
                      copy_group_key(s->leaf, g, &one));
      if (!continues_group) {
        sources[groups_n].leaf = s->leaf;
        sources[groups_n++].g = g;
        suffixes += s->leaf->prefix_bytes + suffix_of(s->leaf, g).n - prefix_n;
      }
      entries += end - at;
      groups[groups_n - 1] = (struct group){(uint16_t)entries, (uint16_t)suffixes};
      at = end;
    }
  }

  struct field_leaf *leaf = new_leaf(tree, sizeof *leaf + groups_n * sizeof *groups + prefix_n + suffixes +
                                               entries * sizeof(uint32_t));
  leaf->node.n = (uint16_t)entries;
  leaf->groups_n = (uint16_t)groups_n;
  leaf->prefix_bytes = (uint16_t)prefix_n;
  memcpy(leaf->groups, groups, groups_n * sizeof *groups);
  memcpy(prefix_of(leaf), one.bytes, prefix_n);
  for (size_t g = 0; g < groups_n; g++) {
    const struct slice key = copy_group_key(sources[g].leaf, sources[g].g, &one);
    memcpy(prefix_of(leaf) + prefix_n + group_begin(leaf, g).suffix_end, key.at + prefix_n, key.n - prefix_n);
  }
  uint32_t *to = numbers_of(leaf);
  for (const struct span *s = spans; s <= last; to += s->to - s->from, s++)
    memcpy(to, numbers_of(s->leaf) + s->from, (s->to - s->from) * sizeof *to);
  return &leaf->node;
}

/* Inserts an empty group at position `g`. The leaf must have room for it. */
static void insert_empty_group(struct field_leaf *leaf, size_t g, struct slice suffix) {
  const struct group begin = group_begin(leaf, g);
  char *group = (char *)&leaf->groups[g], *at = prefix_of(leaf) + leaf->prefix_bytes + begin.suffix_end;
  memmove(at + sizeof begin + suffix.n, at, suffix_bytes(leaf) - begin.suffix_end);
  memmove(group + sizeof begin, group, (size_t)(at - group));
  memcpy(at + sizeof begin, suffix.at, suffix.n);
  leaf->groups[g] = begin;
  leaf->groups_n++;
}

static void remove_group(struct field_leaf *leaf, size_t g, size_t suffix_n) {
  const struct group begin = group_begin(leaf, g);
  char *next = (char *)&leaf->groups[g + 1], *at = prefix_of(leaf) + leaf->prefix_bytes + begin.suffix_end;
  const size_t behind = suffix_bytes(leaf) - begin.suffix_end - suffix_n;
  memmove(next - sizeof begin, next, (size_t)(at - next));
  memmove(at - sizeof begin, at + suffix_n, behind);
  leaf->groups_n--;
}

static void shift_group_ends(struct group *group, struct group by) {
  group->entries_end = (uint16_t)(group->entries_end + by.entries_end);
  group->suffix_end = (uint16_t)(group->suffix_end + by.suffix_end);
}

/* Adds `entries` and `suffix_n` to the end offsets of group `g` and of all later groups. */
static void shift_groups(struct field_leaf *leaf, size_t g, int entries, int suffix_n) {
  enum { BLOCK = 4 }; /* compilers use vector instructions for blocks of a fixed size */
  struct group *group = leaf->groups + g, *end = leaf->groups + leaf->groups_n;
  const struct group by = {(uint16_t)entries, (uint16_t)suffix_n}; /* negative numbers wrap around */
  for (; end - group >= BLOCK; group += BLOCK)
    for (size_t i = 0; i < BLOCK; i++) shift_group_ends(group + i, by);
  for (; group < end; group++) shift_group_ends(group, by);
}

/* The leaf must have fewer than LEAF_ENTRIES_MAX entries. */
static void leaf_insert(struct field_tree *tree, struct field_node **reference, const struct probe *probe,
                        uint32_t number) {
  struct field_leaf *leaf = as_leaf(*reference);
  const struct leaf_search_result spot = find_group(leaf, probe);
  const size_t at = count_entries_up_to_probe(leaf, spot, probe);
  if (!spot.has_prefix) {
    const size_t prefix_n =
        common_prefix_bytes((struct slice){prefix_of(leaf), leaf->prefix_bytes}, probe->key);
    *reference = new_leaf_from_spans(tree, &(struct span){leaf, 0, leaf->node.n}, 1, prefix_n);
    drop_node(tree, &leaf->node);
    leaf = as_leaf(*reference);
  }
  const struct slice suffix = {probe->key.at + leaf->prefix_bytes, probe->key.n - leaf->prefix_bytes};
  leaf = make_leaf_writable(tree, reference,
                            sizeof number + (spot.is_equal ? 0 : sizeof(struct group) + suffix.n));
  if (!spot.is_equal) insert_empty_group(leaf, spot.group, suffix);
  shift_groups(leaf, spot.group, 1, spot.is_equal ? 0 : (int)suffix.n);
  leaf->node.n++;
  uint32_t *numbers = numbers_of(leaf);
  memmove(numbers, numbers + 1, at * sizeof *numbers);
  numbers[at] = number;
}

/* Finds the entry by its number, since comparing ids would read documents. */
static void leaf_remove(struct field_tree *tree, struct field_node **reference, const struct probe *probe,
                        uint32_t number) {
  const struct leaf_search_result spot = find_group(as_leaf(*reference), probe);
  assert(spot.is_equal);
  struct field_leaf *leaf = make_leaf_writable(tree, reference, 0);
  uint32_t *numbers = numbers_of(leaf);
  const size_t begin = group_begin(leaf, spot.group).entries_end, end = leaf->groups[spot.group].entries_end;
  size_t at = begin;
  while (at < end && numbers[at] != number) at++;
  assert(at < end);
  memmove(numbers + 1, numbers, at * sizeof *numbers);
  leaf->node.n--;
  const bool is_last = end - begin == 1;
  const size_t suffix_n = is_last ? suffix_of(leaf, spot.group).n : 0;
  if (is_last) remove_group(leaf, spot.group, suffix_n);
  shift_groups(leaf, spot.group, -1, -(int)suffix_n);
}

/* ---- Inserting ---- */

static bool is_full(struct field_node *node) {
  if (node->height > 0) return node->n == FULL_BRANCHES;
  return node->n == FULL_LEAF_ENTRIES || key_bytes(as_leaf(node)) > LEAF_KEY_BYTES_MAX;
}

/* Returns a branch to a leaf, with the leaf's first entry as its separator. */
static struct branch new_branch_to_leaf(struct field_tree *tree, struct field_node *node) {
  struct field_key buffer;
  const struct slice key = copy_group_key(as_leaf(node), 0, &buffer);
  const struct slice id = store_record_id(number_table_get(tree->numbers, numbers_of(as_leaf(node))[0]));
  struct separator *s = allocate_for_tree(tree, sizeof *s + key.n + id.n);
  *s = (struct separator){.references = 1, .key_bytes = (uint16_t)key.n, .id_bytes = (uint16_t)id.n};
  memcpy(s->data, key.at, key.n);
  memcpy(s->data + key.n, id.at, id.n);
  return (struct branch){
      .head = probe_of(tree, key, id, false).head, .node = node, .entries = node->n, .separator = s};
}

/* Moves the last entries of a leaf to a new leaf, and returns the branch that points to the new leaf. */
static struct branch split_leaf(struct field_tree *tree, struct branch *left, const struct probe *probe) {
  struct field_leaf *leaf = as_leaf(left->node);
  const size_t n = leaf->node.n;
  /* Adding at the end suggests ascending order. The left leaf then stops growing, so keep it fuller. */
  const size_t keep =
      count_entries_up_to_probe(leaf, find_group(leaf, probe), probe) == n ? n - n / 8 : n / 2;
  const struct branch right =
      new_branch_to_leaf(tree, new_leaf_from_spans(tree, &(struct span){leaf, keep, n}, 1, SIZE_MAX));
  left->node = new_leaf_from_spans(tree, &(struct span){leaf, 0, keep}, 1, SIZE_MAX);
  drop_node(tree, &leaf->node);
  return right;
}

static struct branch split_inner(struct field_tree *tree, struct branch *left) {
  RARE("an inner node is split");
  const uint16_t kept = (uint16_t)(FULL_BRANCHES / 2);
  struct inner *inner = make_inner_writable(tree, &left->node), *other = new_inner(tree, inner->node.height);
  other->node.n = (uint16_t)(inner->node.n - kept);
  inner->node.n = kept;
  memcpy(other->branches, inner->branches + kept, other->node.n * sizeof(struct branch));
  struct branch right = {
      .head = other->branches[0].head, .node = &other->node, .separator = other->branches[0].separator};
  other->branches[0].separator = NULL;
  for (size_t i = 0; i < other->node.n; i++) right.entries += other->branches[i].entries;
  return right;
}

static struct inner *add_level(struct field_tree *tree) {
  struct inner *root = new_inner(tree, tree->root->height + 1U);
  root->branches[root->node.n++] = (struct branch){.node = tree->root, .entries = tree->entries};
  tree->root = &root->node;
  return root;
}

/* Full nodes are split on the way down, so a parent always has room for another branch. */
static void insert_entry(struct field_tree *tree, const struct probe *probe, uint32_t number) {
  if (tree->root == NULL) tree->root = &new_leaf(tree, sizeof(struct field_leaf))->node;
  if (is_full(tree->root)) add_level(tree);
  struct field_node **reference = &tree->root;
  while ((*reference)->height > 0) {
    struct inner *inner = make_inner_writable(tree, reference);
    const size_t i = find_branch(inner, probe);
    struct branch *branch = &inner->branches[i];
    if (is_full(branch->node)) {
      const struct branch right =
          branch->node->height > 0 ? split_inner(tree, branch) : split_leaf(tree, branch, probe);
      branch->entries -= right.entries;
      memmove(branch + 2, branch + 1, (inner->node.n++ - i - 1) * sizeof *branch);
      branch[1] = right;
      if (!branch_is_after(&right, probe)) branch++;
    }
    branch->entries++;
    reference = &branch->node;
  }
  leaf_insert(tree, reference, probe, number);
  tree->entries++;
}

/* ---- Building from the bottom ---- */

static struct field_node *new_leaf_from_groups(struct field_tree *tree, const struct field_group *groups,
                                               size_t n, const uint32_t *numbers) {
  const size_t prefix_n = common_prefix_bytes(groups[0].key, groups[n - 1].key);
  const size_t entries = groups[n - 1].entries_end;
  size_t suffixes = 0;
  for (size_t g = 0; g < n; g++) suffixes += groups[g].key.n - prefix_n;
  struct field_leaf *leaf = new_leaf(tree, sizeof *leaf + n * sizeof(struct group) + prefix_n + suffixes +
                                               entries * sizeof *numbers);
  leaf->node.n = (uint16_t)entries;
  leaf->groups_n = (uint16_t)n;
  leaf->prefix_bytes = (uint16_t)prefix_n;
  memcpy(prefix_of(leaf), groups[0].key.at, prefix_n);
  for (size_t g = 0, end = 0; g < n; g++) {
    memcpy(prefix_of(leaf) + prefix_n + end, groups[g].key.at + prefix_n, groups[g].key.n - prefix_n);
    end += groups[g].key.n - prefix_n;
    leaf->groups[g] = (struct group){(uint16_t)groups[g].entries_end, (uint16_t)end};
  }
  memcpy(numbers_of(leaf), numbers, entries * sizeof *numbers);
  return &leaf->node;
}

static struct branch *last_branch(struct field_node *node) {
  return &as_inner(node)->branches[node->n - 1];
}

size_t field_tree_new_leaf_entries(void) {
  return FULL_LEAF_ENTRIES * FIELD_LEAF_ENTRIES / LEAF_ENTRIES_MAX;
}

void field_tree_append_leaf(struct field_tree *tree, const struct field_group *groups, size_t groups_n,
                            const uint32_t *numbers) {
  struct field_node *leaf = new_leaf_from_groups(tree, groups, groups_n, numbers);
  if (tree->root == NULL) {
    tree->root = leaf;
    tree->entries = leaf->n;
    return;
  }
  struct inner *parent = NULL; /* the lowest node on the right edge that has room */
  for (struct field_node *node = tree->root; node->height > 0; node = last_branch(node)->node)
    if (node->n < FULL_BRANCHES - FULL_BRANCHES / 8) parent = as_inner(node);
  if (parent == NULL) parent = add_level(tree);
  for (struct field_node *node = tree->root; node != &parent->node; node = last_branch(node)->node)
    last_branch(node)->entries += leaf->n;
  tree->entries += leaf->n;

  struct branch branch = new_branch_to_leaf(tree, leaf);
  while (branch.node->height + 1 < parent->node.height) {
    struct inner *inner = new_inner(tree, branch.node->height + 1U);
    inner->branches[inner->node.n++] = (struct branch){.node = branch.node, .entries = branch.entries};
    branch.node = &inner->node;
  }
  parent->branches[parent->node.n++] = branch;
}

/* ---- Removing ---- */

static void remove_branch(struct inner *inner, size_t i) {
  inner->node.n--;
  memmove(inner->branches + i, inner->branches + i + 1, (inner->node.n - i) * sizeof(struct branch));
}

/* Merges branch i + 1 into branch i, if both exist and the result is at most three quarters full. */
static void merge_branches_if_small(struct field_tree *tree, struct inner *inner, size_t i) {
  if (i + 1 >= inner->node.n) return;
  struct branch *left = &inner->branches[i], *right = left + 1;
  if (inner->node.height == 1) {
    if (left->entries + right->entries > FULL_LEAF_ENTRIES * 3 / 4) return;
    struct field_leaf *a = as_leaf(left->node), *b = as_leaf(right->node);
    if (key_bytes(a) + key_bytes(b) > LEAF_KEY_BYTES_MAX * 3 / 4) return;
    const struct span both[] = {{a, 0, a->node.n}, {b, 0, b->node.n}};
    left->node = new_leaf_from_spans(tree, both, 2, SIZE_MAX);
    drop_node(tree, &a->node);
    drop_separator(tree, right->separator);
  } else {
    if (left->node->n + right->node->n > FULL_BRANCHES * 3 / 4) return;
    RARE("inner nodes are merged");
    struct inner *a = make_inner_writable(tree, &left->node), *b = make_inner_writable(tree, &right->node);
    b->branches[0].head = right->head;
    b->branches[0].separator = right->separator;
    memcpy(a->branches + a->node.n, b->branches, b->node.n * sizeof(struct branch));
    a->node.n = (uint16_t)(a->node.n + b->node.n);
  }
  left->entries += right->entries;
  drop_node(tree, right->node);
  remove_branch(inner, i + 1);
}

/* If this leaves the subtree empty, the caller must drop it. */
static void subtree_remove(struct field_tree *tree, struct field_node **reference, const struct probe *probe,
                           uint32_t number) {
  if ((*reference)->height == 0) {
    leaf_remove(tree, reference, probe, number);
    return;
  }
  struct inner *inner = make_inner_writable(tree, reference);
  const size_t i = find_branch(inner, probe);
  struct branch *branch = &inner->branches[i];
  const size_t n_before = branch->node->n;
  subtree_remove(tree, &branch->node, probe, number);
  branch->entries--;
  if (branch->node->n == n_before) return; /* only a node that has shrunk needs a look at its neighbours */
  if (branch->entries == 0) {
    drop_node(tree, branch->node);
    drop_separator(tree, branch->separator);
    remove_branch(inner, i);
    if (i == 0 && inner->node.n > 0) {
      drop_separator(tree, branch->separator);
      branch->separator = NULL;
    }
  }
  merge_branches_if_small(tree, inner, i);
  if (i > 0) merge_branches_if_small(tree, inner, i - 1);
}

static void remove_entry(struct field_tree *tree, const struct probe *probe, uint32_t number) {
  subtree_remove(tree, &tree->root, probe, number);
  if (--tree->entries == 0) {
    drop_node(tree, tree->root);
    tree->root = NULL;
    return;
  }
  while (tree->root->height > 0 && tree->root->n == 1) {
    struct inner *root = make_inner_writable(tree, &tree->root);
    tree->root = root->branches[0].node;
    drop_node(tree, &root->node);
  }
}

/* ---- Batches ----
 *
 * In a large tree, nearly every step of a search waits for memory. So the searches of a batch first run side
 * by side: each takes one step, and prefetches what it needs for its next step while the others take theirs.
 * They leave their results in the probes as guesses, because an earlier change may move a later one's place.
 */

struct descent {
  struct probe *probe;
  struct field_node *node;
  size_t low, high; /* the part of the node that is still to be searched; high is 0 before the first step */
  size_t next;      /* the branch or entry in that part that the next step compares */
};

/* Returns false once the descent has reached a leaf. */
static bool step_towards_leaf(struct descent *d) {
  const struct inner *inner = as_inner(d->node);
  if (d->high == 0) {
    d->low = 1;
    d->high = inner->node.n;
  } else {
    const size_t after =
        -(size_t)branch_is_after(&inner->branches[d->next], d->probe); /* a mask of all bits */
    d->high = (d->next & after) | (d->high & ~after);
    d->low = (d->low & after) | ((d->next + 1) & ~after);
  }
  d->next = (d->low + d->high) / 2;
  if (d->low < d->high) {
    __builtin_prefetch(&inner->branches[d->next].head.high);
    __builtin_prefetch(&inner->branches[d->next].head.low);
    return true;
  }
  d->probe->guesses[inner->node.height % GUESSED_HEIGHTS] = (uint8_t)(d->low - 1);
  d->node = inner->branches[d->low - 1].node;
  d->high = 0;
  __builtin_prefetch(d->node);
  return inner->node.height > 1;
}

/* Searches among a leaf's entries with the probe's key. Returns false once it has found the position. */
static bool step_towards_entry(struct descent *d) {
  enum { USUAL_NAMES_BYTES = 24 }; /* of a collection and an id */
  struct field_leaf *leaf = as_leaf(d->node);
  uint32_t *numbers = numbers_of(leaf);
  if (d->high == 0) {
    const struct leaf_search_result spot = find_group(leaf, d->probe);
    if (!spot.is_equal) return false;
    d->low = group_begin(leaf, spot.group).entries_end;
    d->high = leaf->groups[spot.group].entries_end;
    d->next = d->high - 1; /* ids often ascend */
  } else {
    if (document_is_after(numbers[d->next], d->probe))
      d->high = d->next;
    else
      d->low = d->next + 1;
    d->next = (d->low + d->high) / 2;
  }
  d->probe->guesses[0] = (uint8_t)d->low;
  if (d->low == d->high) return false;
  const struct store_record *next = number_table_get(d->probe->numbers, numbers[d->next]);
  __builtin_prefetch(&next->collection_bytes);
  __builtin_prefetch(next->data + USUAL_NAMES_BYTES);
  return true;
}

static inline void step_side_by_side(struct descent **descents, size_t n, bool (*step)(struct descent *)) {
  while (n > 0) {
    size_t left = 0;
    for (size_t i = 0; i < n; i++)
      if (step(descents[i])) descents[left++] = descents[i];
    n = left;
  }
}

static void guess_positions(const struct field_batch *batch, struct probe *probes) {
  struct descent descents[FIELD_BATCH_MAX], *all[FIELD_BATCH_MAX], *insertions[FIELD_BATCH_MAX];
  size_t n = 0, insertions_n = 0;
  for (size_t i = 0; i < batch->n; i++) {
    struct field_node *root = batch->changes[i].tree->root;
    if (root == NULL || root->height == 0) continue;
    descents[n] = (struct descent){.probe = &probes[i], .node = root};
    all[n] = &descents[n];
    if (!batch->changes[i].removes) insertions[insertions_n++] = all[n];
    n++;
  }
  step_side_by_side(all, n, step_towards_leaf);
  for (size_t i = 0; i < n; i++) prefetch_leaf(as_leaf(descents[i].node));
  step_side_by_side(insertions, insertions_n, step_towards_entry);
}

void field_batch_apply(struct field_batch *batch) {
  struct probe probes[FIELD_BATCH_MAX];
  for (size_t i = 0; i < batch->n; i++) {
    const struct field_change *c = &batch->changes[i];
    probes[i] = probe_of(c->tree, field_key_slice(&c->key), store_record_id(c->record), false);
  }
  if (batch->n > 1) guess_positions(batch, probes);
  for (size_t i = 0; i < batch->n; i++) {
    const struct field_change *c = &batch->changes[i];
    if (c->removes)
      remove_entry(c->tree, &probes[i], c->record->number);
    else
      insert_entry(c->tree, &probes[i], c->record->number);
  }
  batch->n = 0;
}

struct field_key *field_batch_add(struct field_batch *batch, struct field_tree *tree,
                                  const struct store_record *record, bool removes) {
  if (batch->n == FIELD_BATCH_MAX) field_batch_apply(batch);
  struct field_change *c = &batch->changes[batch->n++];
  c->tree = tree;
  c->record = record;
  c->removes = removes;
  return &c->key;
}

/* ---- Ranks ---- */

static uint64_t rank_of(const struct field_tree *tree, struct probe probe) {
  struct field_node *node = tree->root;
  uint64_t rank = 0;
  if (node == NULL) return 0;
  while (node->height > 0) {
    const struct inner *inner = as_inner(node);
    const size_t i = find_branch(inner, &probe);
    for (size_t left = 0; left < i; left++) rank += inner->branches[left].entries;
    node = inner->branches[i].node;
  }
  return rank + count_entries_up_to_probe(as_leaf(node), find_group(as_leaf(node), &probe), &probe);
}

uint64_t field_tree_entry_count(const struct field_tree *tree) {
  return tree->entries;
}

uint64_t field_tree_prefix_begin(const struct field_tree *tree, struct slice prefix) {
  return prefix.n > 0 ? rank_of(tree, probe_of(tree, prefix, (struct slice){0}, false)) : 0;
}

uint64_t field_tree_prefix_end(const struct field_tree *tree, struct slice prefix) {
  return prefix.n > 0 ? rank_of(tree, probe_of(tree, prefix, (struct slice){0}, true)) : tree->entries;
}

uint64_t field_tree_rank(const struct field_tree *tree, struct slice key, struct slice id) {
  return rank_of(tree, probe_of(tree, key, id, false));
}

uint64_t field_tree_unknown_key_count(const struct field_tree *tree) {
  struct value_key unknown;
  struct field_key key;
  value_key_first(&unknown, KEY_UNKNOWN);
  field_key_clear(&key);
  field_key_append(&key, &unknown);
  return field_tree_prefix_end(tree, field_key_slice(&key));
}

/* Returns the branch with the entry of that rank, and makes the rank relative to the branch. */
static struct branch *branch_at_rank(struct inner *inner, uint64_t *rank) {
  struct branch *branch = inner->branches;
  for (; *rank >= branch->entries; branch++) *rank -= branch->entries;
  return branch;
}

/* Moves the cursor to the leaf that holds the entry of that rank, and returns its position in the leaf. */
static size_t move_cursor_to_rank(struct field_cursor *cursor, uint64_t rank) {
  if (rank - cursor->first < cursor->n) return (size_t)(rank - cursor->first);
  assert(rank < cursor->tree->entries);
  struct field_node *node = cursor->tree->root;
  uint64_t place = rank;
  while (node->height > 0) node = branch_at_rank(as_inner(node), &place)->node;
  cursor->leaf = as_leaf(node);
  cursor->first = rank - place;
  cursor->n = node->n;
  return (size_t)place;
}

const struct store_record *field_cursor_document(struct field_cursor *cursor, uint64_t rank) {
  const size_t place = move_cursor_to_rank(cursor, rank);
  return number_table_get(cursor->tree->numbers, numbers_of(cursor->leaf)[place]);
}

void field_cursor_documents(struct field_cursor *cursor, uint64_t rank, size_t n,
                            const struct store_record *documents[]) {
  for (size_t done = 0, in_leaf; done < n; done += in_leaf) {
    const size_t place = move_cursor_to_rank(cursor, rank + done);
    in_leaf = (size_t)smaller_of(n - done, cursor->n - place);
    number_table_get_several(cursor->tree->numbers, numbers_of(cursor->leaf) + place, in_leaf,
                             documents + done);
  }
}

struct field_run field_cursor_leaf(struct field_cursor *cursor, uint64_t rank) {
  move_cursor_to_rank(cursor, rank);
  return (struct field_run){cursor->first, cursor->first + cursor->n, numbers_of(cursor->leaf)};
}

struct field_run field_cursor_run(struct field_cursor *cursor, uint64_t rank, struct field_key *key) {
  const size_t place = move_cursor_to_rank(cursor, rank);
  struct field_leaf *leaf = cursor->leaf;
  size_t g = (size_t)smaller_of(cursor->group, leaf->groups_n - 1U);
  if (leaf->groups[g].entries_end <= place)
    g = leaf->groups[g + 1].entries_end > place ? g + 1 : group_of_entry(leaf, place);
  else if (group_begin(leaf, g).entries_end > place)
    g = group_begin(leaf, g - 1).entries_end <= place ? g - 1 : group_of_entry(leaf, place);
  cursor->group = g;
  copy_group_key(leaf, g, key);
  const size_t begin = group_begin(leaf, g).entries_end;
  return (struct field_run){cursor->first + begin, cursor->first + leaf->groups[g].entries_end,
                            numbers_of(leaf) + begin};
}

void field_cursor_key(struct field_cursor *cursor, uint64_t rank, struct field_key *key) {
  field_cursor_run(cursor, rank, key);
  key->is_exact = field_key_is_exact(field_key_slice(key));
}

uint64_t field_cursor_prefix_end(struct field_cursor *cursor, uint64_t rank, struct slice prefix) {
  const size_t place = move_cursor_to_rank(cursor, rank);
  struct field_leaf *leaf = cursor->leaf;
  const size_t shared = leaf->prefix_bytes;
  for (size_t g = group_of_entry(leaf, place) + 1; g < leaf->groups_n && prefix.n > shared; g++) {
    const struct slice suffix = suffix_of(leaf, g);
    if (shared + suffix.n < prefix.n || memcmp(suffix.at, prefix.at + shared, prefix.n - shared) != 0)
      return cursor->first + leaf->groups[g - 1].entries_end;
  }
  return field_tree_prefix_end(cursor->tree, prefix);
}

/* ---- Defragmenting ---- */

static bool separator_should_move(const struct separator *s, const struct slab_mover *mover) {
  return s != NULL && slab_should_move(mover, s, separator_bytes(s));
}

uint64_t field_tree_move_path(struct field_tree *tree, uint64_t rank, struct slab_mover *mover) {
  assert(rank < tree->entries);
  /* Look first, so that a path that views share is not copied in vain. */
  struct field_node *node = tree->root;
  uint64_t place = rank;
  bool should_move = slab_should_move(mover, node, node_bytes(node));
  while (node->height > 0) {
    const struct branch *branch = branch_at_rank(as_inner(node), &place);
    node = branch->node;
    should_move = should_move || separator_should_move(branch->separator, mover) ||
                  slab_should_move(mover, node, node_bytes(node));
  }
  const uint64_t next_rank = rank - place + node->n;
  if (!should_move) return next_rank;

  struct field_node **reference = &tree->root;
  while ((*reference)->height > 0) {
    *reference = slab_move(mover, make_inner_writable(tree, reference), sizeof(struct inner));
    struct branch *branch = branch_at_rank(as_inner(*reference), &rank);
    struct separator *old = branch->separator;
    if (separator_should_move(old, mover)) {
      branch->separator = slab_copy(mover, old, separator_bytes(old));
      branch->separator->references = 1;
      tree->bytes += separator_bytes(old);
      drop_separator(tree, old);
    }
    reference = &branch->node;
  }
  struct field_leaf *leaf = make_leaf_writable(tree, reference, 0);
  *reference = slab_move(mover, leaf, leaf->bytes);
  return next_rank;
}
