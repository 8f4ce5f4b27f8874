/* Searches the tree of a field index for many different prefixes, whose nodes are seldom cached. */
#ifndef CORACLE_INDEX_FIELD_PREFIXES_H
#define CORACLE_INDEX_FIELD_PREFIXES_H

#include "index/field_tree.h"

/* Gives field_tree_prefix_begin() and field_tree_prefix_end(), mostly in one search. The prefix is not empty.
 */
void field_tree_prefix_ranks(const struct field_tree *, struct slice prefix, uint64_t *begin, uint64_t *end);

#endif
