#include "offline/names.h"

#include "base/memory.h"

#include <search.h>
#include <stdlib.h>

static int compare_names(const void *a, const void *b) {
  return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

bool past_names_have(const struct past_names *names, struct slice name) {
  return tfind(&name, &names->tree, compare_names) != NULL;
}

void past_names_add(struct past_names *names, struct slice name) {
  if (name.n == 0 || past_names_have(names, name)) return;
  /* The text follows its slice, in the same allocation. */
  struct slice *copy = memory_alloc(sizeof *copy + name.n);
  *copy = (struct slice){memcpy(copy + 1, name.at, name.n), name.n};
  if (tsearch(copy, &names->tree, compare_names) == NULL) memory_exhausted();

  if (names->list.n > 0) bytes_append_string(&names->list, ",");
  bytes_append_slice(&names->list, name);
}

void past_names_add_list(struct past_names *names, struct slice list) {
  for (size_t begin = 0, end = 0; begin < list.n; begin = ++end) {
    while (end < list.n && list.at[end] != ',') end++;
    past_names_add(names, (struct slice){list.at + begin, end - begin});
  }
}

void past_names_close(struct past_names *names) {
  tdestroy(names->tree, free);
  bytes_close(&names->list);
  *names = (struct past_names){0};
}
