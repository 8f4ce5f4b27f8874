#include "requests/undo_revisions.h"

#include "filter/query.h"

#include <string.h>

static bool read_range(struct slice item, uint64_t *first, uint64_t *last) {
  const char *hyphen = memchr(item.at, '-', item.n);
  const struct slice left = {item.at, hyphen != NULL ? (size_t)(hyphen - item.at) : item.n};
  const struct slice right = hyphen != NULL ? (struct slice){hyphen + 1, item.n - left.n - 1} : left;
  return slice_to_u64(left, first) && slice_to_u64(right, last) && *first <= *last;
}

bool undo_revisions_are_valid(const char *list) {
  uint64_t first, last;
  for (struct slice rest = slice_of(list), item; query_next_item(&rest, &item);)
    if (!read_range(item, &first, &last)) return false;
  return true;
}

bool undo_revisions_have(const char *list, uint64_t revision) {
  uint64_t first, last;
  for (struct slice rest = slice_of(list), item; query_next_item(&rest, &item);)
    if (read_range(item, &first, &last) && first <= revision && revision <= last) return true;
  return false;
}
