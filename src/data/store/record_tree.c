/* The tree in which records lie in order; internal.h says why a tree, and how it is shared.
 *
 * A node is an array of records in order. In a leaf they are the records of the index. In an inner node they
 * are the first record below each child. Full nodes split. When a removal leaves a node so thin that it fits
 * into one node with a neighbour, with room to spare, the two are merged. So the neighbours of a thin node
 * are well filled, and the average holds without moving single entries between neighbours. */
#include "store/internal.h"

#include "base/simulated.h"
#include "base/slab.h"
#include "store/column_cache.h"

#include <assert.h>
#include <stdlib.h>

enum { ENTRIES_MAX = 64 };
TUNABLE(FULL_NODE_ENTRIES, ENTRIES_MAX, 4, ENTRIES_MAX);

struct record_child {
  struct record_node *node; /* a reference; never empty */
  uint64_t records;         /* below it */
};

struct record_node {
  uint32_t references;   /* from parents and roots; only a node that has one may change */
  uint8_t n;             /* entries */
  uint8_t height;        /* 0: a leaf, which owns a reference to each of its records */
  struct leaf_link link; /* scans change it even in a shared leaf; all zero in an inner node */
  struct store_record *first[ENTRIES_MAX];
  struct record_child children[]; /* ENTRIES_MAX in an inner node; a leaf is allocated without them */
};

_Static_assert(sizeof(struct record_node) <= 544, "the link needs no larger slot than the entries alone");
_Static_assert((int)ENTRIES_MAX <= (int)COLUMN_ROWS_MAX, "a column has a row for each record of a leaf");

static size_t node_bytes(uint8_t height) {
  return sizeof(struct record_node) + (height > 0 ? ENTRIES_MAX * sizeof(struct record_child) : 0);
}

static void free_node(struct record_node *node) {
  slab_free(SLAB_DOCUMENTS, node, node_bytes(node->height));
}

/* Nodes lie with the documents: they share their huge pages, and go back to the system as they do. */
static struct record_node *new_node(uint8_t height) {
  struct record_node *node = slab_alloc(SLAB_DOCUMENTS, node_bytes(height));
  node->references = 1;
  node->n = 0;
  node->height = height;
  node->link = (struct leaf_link){0};
  return node;
}

static struct record_node *node_ref(struct record_node *node) {
  assert(node->references > 0 && node->references < UINT32_MAX);
  node->references++;
  return node;
}

/* ---- Sharing ---- */

static struct record_node *copy_of(const struct record_node *node) {
  struct record_node *copy = new_node(node->height);
  copy->n = node->n;
  copy->link = node->link;
  memcpy(copy->first, node->first, node->n * sizeof node->first[0]);
  if (node->height > 0) {
    memcpy(copy->children, node->children, node->n * sizeof node->children[0]);
    for (size_t i = 0; i < node->n; i++) node_ref(node->children[i].node);
  } else {
    for (size_t i = 0; i < node->n; i++) store_record_ref(node->first[i]);
  }
  return copy;
}

/* The node of a reference, made safe to change: if another index can see it, the reference gets a copy. All
 * nodes on the way to it must have been made safe before. */
static struct record_node *own(struct record_node **reference) {
  struct record_node *node = *reference;
  if (node->references == 1) return node;
  *reference = copy_of(node);
  node->references--;
  return *reference;
}

struct record_tree record_tree_share(const struct record_tree *index) {
  return (struct record_tree){.root = index->root != NULL ? node_ref(index->root) : NULL};
}

/* Drops a reference to a node, from its last entry on, until *records is used up. Returns whether that is
 * done; if not, the next call continues. */
static bool node_unref_step(struct record_node *node, size_t *records) {
  if (node->references > 1) {
    node->references--;
    if (*records > 0) --*records;
    return true;
  }
  for (; node->n > 0; node->n--) {
    if (*records == 0) return false;
    if (node->height > 0) {
      if (!node_unref_step(node->children[node->n - 1].node, records)) return false;
    } else {
      store_record_unref(node->first[node->n - 1]);
      --*records;
    }
  }
  free_node(node);
  return true;
}

bool record_tree_free_step(struct record_tree *index, size_t records) {
  if (records == 0) records = 1;
  if (index->root != NULL && !node_unref_step(index->root, &records)) return false;
  index->root = NULL;
  return true;
}

void record_tree_close(struct record_tree *index) {
  bool done = record_tree_free_step(index, SIZE_MAX);
  assert(done);
}

/* ---- Searching ---- */

static struct record_key key_of(const struct store_record *record) {
  return (struct record_key){.collection = store_record_collection(record), .id = store_record_id(record)};
}

static bool is_after(const struct store_record *record, const struct record_key *key) {
  int order = slice_compare(store_record_collection(record), key->collection);
  if (order != 0) return order > 0;
  return !key->past_collection && slice_compare(store_record_id(record), key->id) > 0;
}

/* The number of entries that start at or before the key. */
static size_t entries_until(const struct record_node *node, const struct record_key *key) {
  size_t low = 0, high = node->n;
  while (low < high) {
    size_t middle = low + (high - low) / 2;
    /* Records are seldom in the cache. Both that may come next are fetched while this one is compared. */
    __builtin_prefetch(node->first[low + (middle - low) / 2]->data);
    __builtin_prefetch(node->first[middle + (high - middle) / 2]->data);
    if (is_after(node->first[middle], key))
      high = middle;
    else
      low = middle + 1;
  }
  return low;
}

/* The child of an inner node that has the place of the key: the last one that starts no later, or else the
 * first. */
static size_t child_for(const struct record_node *node, const struct record_key *key) {
  size_t n = entries_until(node, key);
  return n > 0 ? n - 1 : 0;
}

/* Returns false if the leaf lacks the record. It is searched for the pointer: comparing keys would read other
 * records, which are seldom in the cache. */
static bool find_in_leaf(const struct record_node *leaf, const struct store_record *record, uint8_t *entry) {
  size_t i = 0;
  while (i < leaf->n && leaf->first[i] != record) i++;
  *entry = (uint8_t)i;
  return i < leaf->n;
}

/* Returns NULL if the last path leads nowhere by now. */
static const struct record_node *last_leaf(const struct record_tree *index) {
  const struct record_node *node = index->root;
  assert(node != NULL && node->height < RECORD_TREE_LEVELS_MAX);
  while (node->height > 0 && index->last_path[node->height] < node->n)
    node = node->children[index->last_path[node->height]].node;
  return node->height == 0 ? node : NULL;
}

/* Makes index->last_path lead to a record of the index. */
static void find_path(struct record_tree *index, const struct store_record *record) {
  uint8_t *path = index->last_path;

  /* A bulk change goes in the order of ids, so the last leaf mostly has the next record too. */
  const struct record_node *node = last_leaf(index);
  if (node != NULL && find_in_leaf(node, record, &path[0])) return;

  const struct record_key key = key_of(record);
  for (node = index->root; node->height > 0; node = node->children[path[node->height]].node)
    path[node->height] = (uint8_t)child_for(node, &key);
  const bool is_found = find_in_leaf(node, record, &path[0]);
  assert(is_found);
}

size_t record_tree_run_after(const struct record_tree *index, const struct record_key *key,
                             struct store_record *const **records) {
  const struct record_node *node = index->root;
  const struct record_node *next = NULL; /* the subtree to the right of the path */

  if (node == NULL) return 0;
  while (node->height > 0) {
    size_t i = child_for(node, key);
    if (i + 1 < node->n) next = node->children[i + 1].node;
    node = node->children[i].node;
  }
  size_t i = entries_until(node, key);
  if (i == node->n) {
    if (next == NULL) return 0;
    for (node = next, i = 0; node->height > 0;) node = node->children[0].node;
  }
  *records = node->first + i;
  return node->n - i;
}

struct store_record *record_tree_after(const struct record_tree *index, const struct record_key *key) {
  struct store_record *const *records;
  return record_tree_run_after(index, key, &records) > 0 ? records[0] : NULL;
}

uint64_t record_tree_rank(const struct record_tree *index, const struct record_key *key) {
  const struct record_node *node = index->root;
  uint64_t rank = 0;

  if (node == NULL) return 0;
  while (node->height > 0) {
    size_t i = child_for(node, key);
    for (size_t left = 0; left < i; left++) rank += node->children[left].records;
    node = node->children[i].node;
  }
  return rank + entries_until(node, key);
}

struct store_record *record_tree_find(const struct record_tree *index, struct slice collection,
                                      struct slice id) {
  const struct record_key key = {.collection = collection, .id = id};
  const struct record_node *node = index->root;
  if (node == NULL) return NULL;
  while (node->height > 0) node = node->children[child_for(node, &key)].node;
  struct store_record *record = node->first[child_for(node, &key)];
  const bool is_it =
      slice_equal(store_record_id(record), id) && slice_equal(store_record_collection(record), collection);
  return is_it ? record : NULL;
}

struct store_record *record_tree_find_collection(struct record_tree *index, struct slice collection) {
  const struct record_node *leaf = index->root != NULL ? last_leaf(index) : NULL;
  const size_t last = index->last_path[0];
  if (leaf != NULL && last < leaf->n && slice_equal(store_record_collection(leaf->first[last]), collection))
    return leaf->first[last];

  struct store_record *record = record_tree_find(index, collection, (struct slice){0});
  if (record != NULL) find_path(index, record);
  return record;
}

struct store_record *record_tree_after_in(const struct record_tree *index, struct slice collection,
                                          struct slice after) {
  struct record_key key = {.collection = collection, .id = after};
  struct store_record *record = record_tree_after(index, &key);
  return record != NULL && slice_equal(store_record_collection(record), collection) ? record : NULL;
}

uint64_t record_tree_count(const struct record_tree *index, struct slice collection) {
  struct record_key first = {.collection = collection};
  struct record_key last = {.collection = collection, .past_collection = true};
  return record_tree_rank(index, &last) - record_tree_rank(index, &first);
}

/* ---- By place ---- */

static uint64_t records_in(const struct record_node *node) {
  uint64_t records = 0;
  if (node->height == 0) return node->n;
  for (size_t i = 0; i < node->n; i++) records += node->children[i].records;
  return records;
}

uint64_t record_tree_records(const struct record_tree *index) {
  return index->root != NULL ? records_in(index->root) : 0;
}

struct record_leaf record_tree_leaf_at(const struct record_tree *index, uint64_t place) {
  struct record_node *node = index->root;
  uint64_t left = place;
  while (node->height > 0) {
    size_t i = 0;
    while (left >= node->children[i].records) left -= node->children[i++].records;
    assert(i < node->n);
    /* Scans continue with a neighbour. */
    __builtin_prefetch(node->children[i - (i > 0)].node);
    __builtin_prefetch(node->children[i + (i + 1 < node->n)].node);
    node = node->children[i].node;
  }
  return (struct record_leaf){
      .records = node->first, .n = node->n, .first = place - left, .link = &node->link};
}

size_t record_tree_run_at(const struct record_tree *index, uint64_t place,
                          struct store_record *const **records) {
  if (place >= record_tree_records(index)) return 0;
  const struct record_leaf leaf = record_tree_leaf_at(index, place);
  *records = leaf.records + (place - leaf.first);
  return leaf.n - (size_t)(place - leaf.first);
}

/* ---- Changing one node ---- */

/* Moves n entries, within one node or between two of one height; node.n is the caller's part. */
static void move_entries(struct record_node *to, size_t to_at, struct record_node *from, size_t from_at,
                         size_t n) {
  memmove(to->first + to_at, from->first + from_at, n * sizeof to->first[0]);
  if (to->height > 0) memmove(to->children + to_at, from->children + from_at, n * sizeof to->children[0]);
}

/* Opens a place for one entry at `at` and points *node and *at to it. If there was no room, the node is
 * split, and the new node to its right is returned; else NULL. `last`: the node is the last of its height. */
static struct record_node *open_entry(struct record_node **node, size_t *at, bool last) {
  struct record_node *right = NULL;

  if ((*node)->n == FULL_NODE_ENTRIES) {
    /* Ids are often made in ascending order, so a full node at the end of the index stays full. Anywhere else
     * this would make a new node for every record of a descending run. */
    size_t keep = last && *at == FULL_NODE_ENTRIES ? *at : FULL_NODE_ENTRIES / 2;
    RARE_IF((*node)->height > 0, "an inner node is split");
    right = new_node((*node)->height);
    right->n = (uint8_t)(FULL_NODE_ENTRIES - keep);
    move_entries(right, 0, *node, keep, right->n);
    leaf_link_remove(&(*node)->link, keep, right->n);
    (*node)->n = (uint8_t)keep;
    if (*at > keep || keep == FULL_NODE_ENTRIES) {
      *node = right;
      *at -= keep;
    }
  }
  move_entries(*node, *at + 1, *node, *at, (*node)->n - *at);
  leaf_link_insert(&(*node)->link, *at, 1);
  (*node)->n++;
  return right;
}

static void close_entry(struct record_node *node, size_t at) {
  leaf_link_remove(&node->link, at, 1);
  node->n--;
  move_entries(node, at, node, at + 1, node->n - at);
}

static void set_child(struct record_node *node, size_t at, struct record_node *child) {
  node->first[at] = child->first[0];
  node->children[at] = (struct record_child){child, records_in(child)};
}

/* ---- Inserting and replacing ---- */

/* As entries_until(). Ids are often made in ascending order, and an image has them so: at the end of the
 * index one comparison is tried first. */
static size_t entries_before_new(const struct record_node *node, const struct record_key *key, bool last) {
  if (last && node->n > 0 && !is_after(node->first[node->n - 1], key)) return node->n;
  return entries_until(node, key);
}

/* Returns the node that was split off to the right of this one, or NULL. `last` as in open_entry(). The node
 * is safe to change. */
static struct record_node *insert(struct record_node *node, struct store_record *record,
                                  const struct record_key *key, bool last) {
  size_t at = entries_before_new(node, key, last);
  if (node->height == 0) {
    struct record_node *right = open_entry(&node, &at, last);
    node->first[at] = record;
    return right;
  }

  const size_t i = at > 0 ? at - 1 : 0;
  struct record_node *child = own(&node->children[i].node);
  struct record_node *split_off = insert(child, record, key, last && i + 1 == node->n);
  if (split_off == NULL) {
    node->first[i] = child->first[0];
    node->children[i].records++;
    return NULL;
  }

  set_child(node, i, child);
  at = i + 1;
  struct record_node *right = open_entry(&node, &at, last);
  set_child(node, at, split_off);
  return right;
}

void record_tree_insert(struct record_tree *index, struct store_record *record) {
  struct record_key key = key_of(record);

  if (index->root == NULL) index->root = new_node(0);
  struct record_node *left = own(&index->root), *right = insert(left, record, &key, true);
  if (right != NULL) {
    index->root = new_node((uint8_t)(left->height + 1));
    index->root->n = 2;
    set_child(index->root, 0, left);
    set_child(index->root, 1, right);
  }
}

void record_tree_replace(struct record_tree *index, struct store_record *old, struct store_record *record) {
  struct record_node **reference = &index->root;

  find_path(index, old);
  for (;;) {
    struct record_node *node = own(reference);
    size_t i = index->last_path[node->height];
    if (node->first[i] == old) node->first[i] = record;
    if (node->height == 0) {
      leaf_link_remove(&node->link, i, 1);
      leaf_link_insert(&node->link, i, 1);
      store_record_unref(old);
      return;
    }
    reference = &node->children[i].node;
  }
}

void record_tree_insert_entry(struct record_tree *index, struct slice key, struct slice id) {
  struct store_record *entry = record_new(key.n, id.n, 0, false);
  memcpy(entry->data, key.at, key.n);
  memcpy(entry->data + key.n, id.at, id.n);
  record_tree_insert(index, entry);
}

/* ---- Removing ---- */

/* Merges child i + 1 into child i, if both exist and fill at most three quarters of a node. */
static void merge(struct record_node *node, size_t i) {
  if (i + 1 >= node->n) return;
  if (node->children[i].node->n + node->children[i + 1].node->n > FULL_NODE_ENTRIES * 3 / 4) return;
  RARE_IF(node->height > 1, "inner nodes are merged");

  struct record_node *left = own(&node->children[i].node), *right = own(&node->children[i + 1].node);
  move_entries(left, left->n, right, 0, right->n);
  leaf_link_insert(&left->link, left->n, right->n);
  left->n = (uint8_t)(left->n + right->n);
  free_node(right);
  close_entry(node, i + 1);
  set_child(node, i, left);
}

/* May leave the node itself empty. */
static void remove_below(struct record_node *node, struct store_record *record, const uint8_t *path) {
  size_t i = path[node->height];
  if (node->height == 0) {
    close_entry(node, i);
    store_record_unref(record);
    return;
  }

  struct record_node *child = own(&node->children[i].node);
  remove_below(child, record, path);
  if (child->n == 0) {
    free_node(child);
    close_entry(node, i);
  } else {
    node->first[i] = child->first[0];
    node->children[i].records--;
  }
  merge(node, i);
  if (i > 0) merge(node, i - 1);
}

/* Removes the levels at the top that have only one child. */
static void lower_root(struct record_tree *index) {
  while (index->root->height > 0 && index->root->n == 1) {
    struct record_node *root = own(&index->root);
    index->root = root->children[0].node;
    free_node(root);
  }
}

void record_tree_remove(struct record_tree *index, struct store_record *record) {
  find_path(index, record);
  remove_below(own(&index->root), record, index->last_path);
  lower_root(index);
  if (index->root->n == 0) record_tree_close(index);
}

void record_tree_remove_entry(struct record_tree *index, struct slice key, struct slice id) {
  struct store_record *entry = record_tree_find(index, key, id);
  assert(entry != NULL);
  record_tree_remove(index, entry);
}

/* ---- Cutting a range out ---- */

/* Moves the records of the places [from, to) below a node to a new node of the same height. They are some of
 * its records, but not all. The node is safe to change. */
static struct record_node *cut(struct record_node *node, uint64_t from, uint64_t to) {
  struct record_node *taken = new_node(node->height);
  size_t kept = 0, seam = 0;
  uint64_t end = 0;
  for (size_t i = 0; i < node->n; i++) {
    const uint64_t begin = end;
    end += node->height > 0 ? node->children[i].records : 1;
    if (from <= begin && end <= to) {
      move_entries(taken, taken->n++, node, i, 1);
      leaf_link_remove(&node->link, kept, 1);
      continue;
    }
    if (from < end && begin < to) {
      struct record_node *child = own(&node->children[i].node);
      set_child(taken, taken->n++, cut(child, from > begin ? from - begin : 0, to - begin));
      set_child(node, i, child);
    }
    if (begin < from) seam = kept;
    move_entries(node, kept++, node, i, 1);
  }
  node->n = (uint8_t)kept;
  if (node->height == 0) return taken;
  merge(node, seam + 1);
  merge(node, seam);
  if (seam > 0) merge(node, seam - 1);
  return taken;
}

struct record_tree record_tree_cut(struct record_tree *index, struct slice collection) {
  const uint64_t from = record_tree_rank(index, &(struct record_key){.collection = collection});
  const uint64_t n = record_tree_count(index, collection);
  struct record_tree taken = {0};
  if (n == record_tree_records(index)) {
    taken = *index;
    index->root = NULL;
  } else if (n > 0) {
    taken.root = cut(own(&index->root), from, from + n);
    lower_root(index);
    lower_root(&taken);
  }
  return taken;
}

/* ---- Defragmenting ---- */

void record_tree_move_path(struct record_tree *index, const struct store_record *record,
                           struct slab_mover *mover) {
  const struct record_key key = key_of(record);
  /* Look first, so that a path that views share is not copied in vain. */
  struct record_node *node = index->root;
  while (!slab_should_move(mover, node, node_bytes(node->height))) {
    if (node->height == 0) return;
    node = node->children[child_for(node, &key)].node;
  }
  for (struct record_node **reference = &index->root;;) {
    node = own(reference);
    node = *reference = slab_move(mover, node, node_bytes(node->height));
    if (node->height == 0) return;
    reference = &node->children[child_for(node, &key)].node;
  }
}
