/* Changes the B+-tree of a field index, whose nodes index/internal.h describes. Nodes are split and merged as
 * in store/record_tree.c. */
#include "index/field_tree.h"

#include "base/simulated.h"
#include "index/internal.h"

#include <assert.h>

enum {
  LEAF_KEY_BYTES_MAX =
      8 * FIELD_KEY_BYTES_MAX, /* a leaf with more key bytes is split, to keep its offsets small */
  LEAF_STEP_BYTES = 128,       /* leaves grow and shrink in steps of this size */
};
TUNABLE(FULL_LEAF_ENTRIES, LEAF_ENTRIES_MAX, 8, LEAF_ENTRIES_MAX);
TUNABLE(FULL_BRANCHES, BRANCHES_MAX, 4, BRANCHES_MAX);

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

void field_node_drop(struct field_tree *tree, struct field_node *node) {
  tree->bytes -= node_bytes(node);
  if (--node->references == 0) slab_free(SLAB_DOCUMENTS, node, node_bytes(node));
}

static struct inner *new_inner(struct field_tree *tree, size_t height) {
  struct inner *inner = allocate_for_tree(tree, sizeof *inner);
  inner->node = (struct field_node){.references = 1, .height = (uint16_t)height};
  inner->last_branch = 0;
  inner->is_repeated = false;
  return inner;
}

struct field_leaf *field_leaf_new(struct field_tree *tree, size_t bytes) {
  bytes = (bytes + LEAF_STEP_BYTES - 1) / LEAF_STEP_BYTES * LEAF_STEP_BYTES;
  struct field_leaf *leaf = allocate_for_tree(tree, bytes);
  *leaf = (struct field_leaf){.node.references = 1, .bytes = (uint32_t)bytes};
  return leaf;
}

struct inner *field_inner_own(struct field_tree *tree, struct field_node **reference) {
  struct inner *inner = as_inner(*reference);
  if (inner->node.references == 1) return inner;
  struct inner *copy = new_inner(tree, inner->node.height);
  copy->node.n = inner->node.n;
  memcpy(copy->branches, inner->branches, inner->node.n * sizeof(struct branch));
  for (size_t i = 0; i < copy->node.n; i++) {
    copy->branches[i].node->references++;
    if (i > 0) copy->branches[i].separator->references++;
  }
  field_node_drop(tree, &inner->node);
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
  struct field_leaf *copy = field_leaf_new(tree, needed);
  copy->node.n = leaf->node.n;
  copy->groups_n = leaf->groups_n;
  copy->prefix_bytes = leaf->prefix_bytes;
  memcpy(copy->groups, leaf->groups, bytes_before_free_space(leaf) - sizeof *leaf);
  memcpy(numbers_of(copy), numbers_of(leaf), leaf->node.n * sizeof(uint32_t));
  field_node_drop(tree, &leaf->node);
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
  field_node_drop(tree, node);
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

  struct field_leaf *leaf = field_leaf_new(tree, sizeof *leaf + groups_n * sizeof *groups + prefix_n +
                                                     suffixes + entries * sizeof(uint32_t));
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
    field_node_drop(tree, &leaf->node);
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

/* Finds the branch for a change, and remembers it. The node must be writable. */
static size_t take_branch(struct inner *inner, const struct probe *probe) {
  const size_t i = find_branch(inner, probe);
  inner->is_repeated = i == inner->last_branch;
  inner->last_branch = (uint8_t)i;
  return i;
}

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
  field_node_drop(tree, &leaf->node);
  return right;
}

static struct branch split_inner(struct field_tree *tree, struct branch *left) {
  RARE("an inner node is split");
  const uint16_t kept = (uint16_t)(FULL_BRANCHES / 2);
  struct inner *inner = field_inner_own(tree, &left->node), *other = new_inner(tree, inner->node.height);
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
  if (tree->root == NULL) tree->root = &field_leaf_new(tree, sizeof(struct field_leaf))->node;
  if (is_full(tree->root)) add_level(tree);
  struct field_node **reference = &tree->root;
  while ((*reference)->height > 0) {
    struct inner *inner = field_inner_own(tree, reference);
    const size_t i = take_branch(inner, probe);
    struct branch *branch = &inner->branches[i];
    if (is_full(branch->node)) {
      const struct branch right =
          branch->node->height > 0 ? split_inner(tree, branch) : split_leaf(tree, branch, probe);
      branch->entries -= right.entries;
      memmove(branch + 2, branch + 1, (inner->node.n - i - 1) * sizeof *branch);
      inner->node.n++;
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
  struct field_leaf *leaf = field_leaf_new(tree, sizeof *leaf + n * sizeof(struct group) + prefix_n +
                                                     suffixes + entries * sizeof *numbers);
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
  for (size_t i = 0; i < groups_n; i++)
    field_key_note_types(groups[i].key, tree->is_caseless, tree->forms, tree->layouts, &tree->types);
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

void field_branches_merge(struct field_tree *tree, struct inner *inner, size_t i) {
  if (i + 1 >= inner->node.n) return;
  struct branch *left = &inner->branches[i], *right = left + 1;
  if (inner->node.height == 1) {
    if (left->entries + right->entries > FULL_LEAF_ENTRIES * 3 / 4) return;
    struct field_leaf *a = as_leaf(left->node), *b = as_leaf(right->node);
    if (key_bytes(a) + key_bytes(b) > LEAF_KEY_BYTES_MAX * 3 / 4) return;
    const struct span both[] = {{a, 0, a->node.n}, {b, 0, b->node.n}};
    left->node = new_leaf_from_spans(tree, both, 2, SIZE_MAX);
    field_node_drop(tree, &a->node);
    drop_separator(tree, right->separator);
  } else {
    if (left->node->n + right->node->n > FULL_BRANCHES * 3 / 4) return;
    RARE("inner nodes are merged");
    struct inner *a = field_inner_own(tree, &left->node), *b = field_inner_own(tree, &right->node);
    b->branches[0].head = right->head;
    b->branches[0].separator = right->separator;
    memcpy(a->branches + a->node.n, b->branches, b->node.n * sizeof(struct branch));
    a->node.n = (uint16_t)(a->node.n + b->node.n);
  }
  left->entries += right->entries;
  field_node_drop(tree, right->node);
  remove_branch(inner, i + 1);
}

void field_branch_drop(struct field_tree *tree, struct inner *inner, size_t i) {
  struct branch *branch = &inner->branches[i];
  field_node_drop(tree, branch->node);
  drop_separator(tree, branch->separator);
  remove_branch(inner, i);
  if (i == 0 && inner->node.n > 0) {
    drop_separator(tree, branch->separator);
    branch->separator = NULL;
  }
}

void field_branch_tidy(struct field_tree *tree, struct inner *inner, size_t i) {
  if (inner->branches[i].entries == 0) field_branch_drop(tree, inner, i);
  field_branches_merge(tree, inner, i);
  if (i > 0) field_branches_merge(tree, inner, i - 1);
}

void field_root_tidy(struct field_tree *tree) {
  if (tree->entries == 0) {
    field_node_drop(tree, tree->root);
    tree->root = NULL;
    return;
  }
  while (tree->root->height > 0 && tree->root->n == 1) {
    struct inner *root = field_inner_own(tree, &tree->root);
    tree->root = root->branches[0].node;
    field_node_drop(tree, &root->node);
  }
}

/* If this leaves the subtree empty, the caller must drop it. */
static void subtree_remove(struct field_tree *tree, struct field_node **reference, const struct probe *probe,
                           uint32_t number) {
  if ((*reference)->height == 0) {
    leaf_remove(tree, reference, probe, number);
    return;
  }
  struct inner *inner = field_inner_own(tree, reference);
  const size_t i = take_branch(inner, probe);
  struct branch *branch = &inner->branches[i];
  const size_t n_before = branch->node->n;
  subtree_remove(tree, &branch->node, probe, number);
  branch->entries--;
  if (branch->node->n == n_before) return; /* only a node that has shrunk needs a look at its neighbours */
  field_branch_tidy(tree, inner, i);
}

static void remove_entry(struct field_tree *tree, const struct probe *probe, uint32_t number) {
  subtree_remove(tree, &tree->root, probe, number);
  tree->entries--;
  field_root_tidy(tree);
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
    const size_t last = inner->last_branch;
    if (inner->is_repeated && last < inner->node.n && branch_covers(inner, last, d->probe)) {
      d->low = last + 1;
      d->high = last + 1;
    }
  } else {
    /* This step of a binary search uses a mask, since a jump could not be predicted. */
    const size_t after =
        -(size_t)branch_is_after(&inner->branches[d->next], d->probe); /* all bits, or none */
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
    if (c->removes) {
      remove_entry(c->tree, &probes[i], c->record->number);
    } else {
      insert_entry(c->tree, &probes[i], c->record->number);
      field_key_note_types(field_key_slice(&c->key), c->tree->is_caseless, c->tree->forms, c->tree->layouts,
                           &c->tree->types);
    }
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
    *reference = slab_move(mover, field_inner_own(tree, reference), sizeof(struct inner));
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
