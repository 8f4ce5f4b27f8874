#include "index/field_prefixes.h"

#include "index/internal.h"

/* Unlike find_branch(), it tries no guess first, and does not wait for the branch's node. */
static size_t search_branches(const struct inner *inner, const struct probe *probe) {
  return FIRST_WHERE(i, 1, inner->node.n, branch_is_after(&inner->branches[i], probe)) - 1;
}

/* Unless it is inlined, GCC may drop the call as having no effect. */
__attribute__((always_inline)) static inline void prefetch_child(const struct inner *inner, size_t branch) {
  enum { LEAF_BYTES = 1024 }; /* of a usual leaf, up to the end of its keys */
  const size_t bytes = inner->node.height > 1 ? sizeof *inner : LEAF_BYTES;
  for (size_t at = 0; at < bytes; at += CACHE_LINE_BYTES)
    __builtin_prefetch((const char *)inner->branches[branch].node + at);
}

void field_tree_prefix_ranks(const struct field_tree *tree, struct slice prefix, uint64_t *begin,
                             uint64_t *end) {
  const struct probe probe = probe_of(tree, prefix, (struct slice){0}, false);
  struct field_node *node = tree->root;
  uint64_t before_leaf = 0;
  *begin = 0;
  *end = 0;
  if (node == NULL) return;
  while (node->height > 0) {
    const struct inner *inner = as_inner(node);
    const size_t branch = search_branches(inner, &probe);
    prefetch_child(inner, branch);
    for (size_t left = 0; left < branch; left++) before_leaf += inner->branches[left].entries;
    node = inner->branches[branch].node;
  }
  struct field_leaf *leaf = as_leaf(node);
  const size_t first = find_group(leaf, &probe).group;
  const size_t past = find_group(leaf, &(struct probe){.key = prefix, .is_past = true}).group;
  *begin = before_leaf + group_begin(leaf, first).entries_end;
  *end = past < leaf->groups_n ? before_leaf + group_begin(leaf, past).entries_end
                               : field_tree_prefix_end(tree, prefix);
}
