/* A step takes the leaves below one of the lowest inner nodes. The pass goes backwards, because a removal
 * changes only the ranks behind it. After a merge of inner nodes it reads some leaves twice, which is
 * harmless.
 */
#include "index/field_sweep.h"

#include "base/memory.h"
#include "index/internal.h"

#include <assert.h>
#include <stdlib.h>

enum { WORD_BITS = 64 };
_Static_assert((int)BRANCHES_MAX <= (int)WORD_BITS, "a word has a bit for each branch");

/* ---- The numbers ---- */

void swept_numbers_init(struct swept_numbers *set, uint32_t first, uint32_t last) {
  assert(first <= last && last - first < UINT32_MAX);
  *set = (struct swept_numbers){.first = first, .span = last - first + 1};
  set->bits = memory_zalloc((set->span / WORD_BITS + 1) * sizeof *set->bits);
}

void swept_numbers_add(struct swept_numbers *set, uint32_t number) {
  const uint32_t offset = number - set->first;
  assert(offset < set->span);
  set->bits[offset / WORD_BITS] |= UINT64_C(1) << (offset % WORD_BITS);
}

void swept_numbers_close(struct swept_numbers *set) {
  free(set->bits);
  *set = (struct swept_numbers){0};
}

/* A number outside the span reads the extra bit, since a jump could not be predicted. */
static bool is_swept(struct swept_numbers set, uint32_t number) {
  const uint32_t offset = number - set.first < set.span ? number - set.first : set.span;
  const uint64_t word = set.bits[offset / WORD_BITS];
  return ((word >> (offset % WORD_BITS)) & 1) != 0;
}

/* ---- Leaves ---- */

/* Documents of one age have similar numbers, so the span often rules a whole leaf out. */
static bool has_number_in_span(const uint32_t *numbers, size_t n, struct swept_numbers set) {
  enum { BLOCK = 4 }; /* compilers use vector instructions for blocks of a fixed size */
  uint32_t lanes[BLOCK] = {0}, any = 0;
  size_t i = 0;
  for (; i + BLOCK <= n; i += BLOCK)
    for (size_t lane = 0; lane < BLOCK; lane++) lanes[lane] += numbers[i + lane] - set.first < set.span;
  for (; i < n; i++) any |= numbers[i] - set.first < set.span;
  for (size_t lane = 0; lane < BLOCK; lane++) any |= lanes[lane];
  return any != 0;
}

static bool has_swept_entry(struct field_leaf *leaf, struct swept_numbers set) {
  const uint32_t *numbers = numbers_of(leaf);
  if (!has_number_in_span(numbers, leaf->node.n, set)) return false;
  for (size_t i = 0; i < leaf->node.n; i++)
    if (is_swept(set, numbers[i])) return true;
  return false;
}

/* Replaces a leaf by one without the swept entries, which may be empty. Returns how many it has lost. */
static size_t sweep_leaf(struct field_tree *tree, struct field_node **reference, struct swept_numbers set) {
  struct field_leaf *old = as_leaf(*reference);
  const uint32_t *old_numbers = numbers_of(old);
  const size_t old_n = old->node.n;
  uint32_t numbers[LEAF_ENTRIES_MAX];
  uint16_t kept_until[LEAF_ENTRIES_MAX + 1]; /* how many of the first i entries stay */
  size_t n = 0;
  for (size_t i = 0; i < old_n; i++) {
    numbers[n] = old_numbers[i];
    n += !is_swept(set, old_numbers[i]);
    kept_until[i + 1] = (uint16_t)n;
  }

  struct group groups[LEAF_ENTRIES_MAX], last = {0};
  uint16_t emptied[LEAF_ENTRIES_MAX + 1]; /* the groups that lose all their entries, and then the end */
  size_t groups_n = 0, emptied_n = 0, lost_bytes = 0;
  for (size_t g = 0; g < old->groups_n; g++) {
    const uint16_t entries_end = kept_until[old->groups[g].entries_end];
    if (entries_end > last.entries_end) {
      last = (struct group){entries_end, (uint16_t)(old->groups[g].suffix_end - lost_bytes)};
      groups[groups_n++] = last;
    } else {
      emptied[emptied_n++] = (uint16_t)g;
      lost_bytes += suffix_of(old, g).n;
    }
  }
  emptied[emptied_n++] = old->groups_n;

  struct field_leaf *leaf =
      field_leaf_new(tree, sizeof *leaf + groups_n * sizeof *groups + old->prefix_bytes + last.suffix_end +
                               n * sizeof *numbers);
  leaf->node.n = (uint16_t)n;
  leaf->groups_n = (uint16_t)groups_n;
  leaf->prefix_bytes = old->prefix_bytes;
  memcpy(leaf->groups, groups, groups_n * sizeof *groups);
  memcpy(numbers_of(leaf), numbers, n * sizeof *numbers);
  memcpy(prefix_of(leaf), prefix_of(old), old->prefix_bytes);
  /* The suffixes between two emptied groups are copied in one piece. */
  const char *suffixes = prefix_of(old) + old->prefix_bytes;
  char *to = prefix_of(leaf) + leaf->prefix_bytes;
  for (size_t i = 0, g = 0; i < emptied_n; g = emptied[i++] + 1U) {
    const size_t begin = group_begin(old, g).suffix_end, end = group_begin(old, emptied[i]).suffix_end;
    if (end > begin) memcpy(to, suffixes + begin, end - begin);
    to += end - begin;
  }
  field_node_drop(tree, &old->node);
  *reference = &leaf->node;
  return old_n - n;
}

/* ---- Inner nodes ---- */

static void prefetch_numbers(struct field_leaf *leaf) {
  const char *end = (const char *)leaf + leaf->bytes;
  for (const char *at = (const char *)numbers_of(leaf); at < end; at += CACHE_LINE_BYTES) memory_prefetch(at);
  memory_prefetch(end - 1);
}

/* Returns a bit for each leaf of the node that has an entry to remove. */
static uint64_t find_touched_leaves(const struct inner *inner, struct swept_numbers set) {
  enum { AHEAD = 3 }; /* the head of a leaf tells where its numbers are, so it is fetched twice as early */
  const size_t n = inner->node.n;
  uint64_t touched = 0;
  for (size_t i = 0; i < n && i < 2 * AHEAD; i++) __builtin_prefetch(inner->branches[i].node);
  for (size_t i = 0; i < n; i++) {
    if (i + 2 * AHEAD < n) __builtin_prefetch(inner->branches[i + 2 * AHEAD].node);
    if (i + AHEAD < n) prefetch_numbers(as_leaf(inner->branches[i + AHEAD].node));
    struct field_leaf *leaf = as_leaf(inner->branches[i].node);
    if (!has_swept_entry(leaf, set)) continue;
    touched |= UINT64_C(1) << i;
    prefetch_leaf(leaf);
  }
  return touched;
}

/* Returns how many entries the leaves have lost. */
static uint64_t sweep_leaves(struct field_tree *tree, struct inner *inner, uint64_t touched,
                             struct swept_numbers set) {
  uint64_t lost = 0;
  for (; touched != 0; touched &= touched - 1) {
    struct branch *branch = &inner->branches[__builtin_ctzll(touched)];
    lost += sweep_leaf(tree, &branch->node, set);
    branch->entries = branch->node->n;
  }
  /* No empty leaf can be merged, so all of them go first. */
  for (size_t i = inner->node.n; i-- > 0;)
    if (inner->branches[i].entries == 0) field_branch_drop(tree, inner, i);
  for (size_t i = inner->node.n; i-- > 0;) field_branches_merge(tree, inner, i);
  return lost;
}

/* Sweeps the touched leaves of the lowest inner node above that rank. Returns how many entries they lose. */
static uint64_t sweep_subtree(struct field_tree *tree, struct field_node **reference, uint64_t rank,
                              uint64_t touched, struct swept_numbers set) {
  struct inner *inner = field_inner_own(tree, reference);
  if (inner->node.height == 1) return sweep_leaves(tree, inner, touched, set);
  struct branch *branch = branch_at_rank(inner, &rank);
  const uint64_t lost = sweep_subtree(tree, &branch->node, rank, touched, set);
  branch->entries -= lost;
  field_branch_tidy(tree, inner, (size_t)(branch - inner->branches));
  return lost;
}

size_t field_sweep_step(struct field_tree *tree, const struct swept_numbers *set, uint64_t *end) {
  enum { READ_LEAVES_PER_OPERATION = 2, OPERATIONS_PER_CHANGED_LEAF = 2 };
  assert(*end > 0 && *end <= tree->entries);
  const uint64_t rank = *end - 1;
  struct field_node *node = tree->root;
  if (node->height == 0) {
    *end = 0;
    if (has_swept_entry(as_leaf(node), *set)) tree->entries -= sweep_leaf(tree, &tree->root, *set);
    field_root_tidy(tree);
    return OPERATIONS_PER_CHANGED_LEAF;
  }
  /* Look first, so that a path that views share is not copied in vain. */
  uint64_t place = rank;
  while (node->height > 1) node = branch_at_rank(as_inner(node), &place)->node;
  *end = rank - place;
  const uint64_t touched = find_touched_leaves(as_inner(node), *set);
  const size_t work = 1 + (size_t)node->n / READ_LEAVES_PER_OPERATION +
                      (size_t)__builtin_popcountll(touched) * OPERATIONS_PER_CHANGED_LEAF;
  if (touched == 0) return work;
  tree->entries -= sweep_subtree(tree, &tree->root, rank, touched, *set);
  field_root_tidy(tree);
  return work;
}
