/* Reads the tree of a field index: finds the rank of a key, and the entries at a rank. */
#include "index/internal.h"

#include <assert.h>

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

/* ---- Cursors ---- */

/* Moves the cursor to the leaf that holds the entry of that rank, and returns its position in the leaf. */
static size_t move_cursor_to_rank(struct field_cursor *cursor, uint64_t rank) {
  /* For a rank before the cursor's leaf, the difference wraps around and fails this test too. */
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
  /* Try the group of the previous call and its neighbour before searching the leaf. */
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
