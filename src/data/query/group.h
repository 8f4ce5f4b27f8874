/* One group as it lies in memory. query/groups.h fills it, and query/group_order.h puts it in its place. */
#ifndef CORACLE_QUERY_GROUP_H
#define CORACLE_QUERY_GROUP_H

#include "query/distinct.h"
#include "query/grouping.h"

/* The state of one total. */
union group_total {
  struct decimal sum;             /* for sum and avg */
  struct distinct_count distinct; /* for count_distinct */
  char text[DECIMAL_TEXT_BYTES];  /* their result, which query/group_order.h writes when it is first needed */
  struct slice extreme;           /* for min and max; points into a document; .at is NULL if there is none */
};

/* The totals are followed by the key: the text of each field and a NUL. A missing field has no text. */
struct group {
  struct group *next; /* in its chain */
  uint64_t count;
  uint64_t last_document; /* an array may have a value twice, but its document counts once */
  uint32_t hash, key_bytes;
  union group_total totals[];
};

/* The min or max of a column with temporary values has a copy in `text`. */
static inline struct slice total_extreme(const struct group_column *column, const union group_total *total) {
  if (!column->is_temporary) return total->extreme;
  return total->text[0] != '\0' ? slice_of(total->text) : (struct slice){0};
}

static inline size_t grouping_totals_n(const struct grouping *grouping) {
  return grouping->columns_n - grouping->fields_n - 1;
}

static inline struct slice group_key(const struct grouping *grouping, const struct group *group) {
  return (struct slice){(const char *)&group->totals[grouping_totals_n(grouping)], group->key_bytes};
}

static inline size_t group_size(const struct grouping *grouping, size_t key_bytes) {
  const size_t alignment = _Alignof(struct group);
  const size_t key_at = sizeof(struct group) + grouping_totals_n(grouping) * sizeof(union group_total);
  return (key_at + key_bytes + alignment - 1) / alignment * alignment;
}

/* Returns a column of a group whose totals are written, as JSON text. .at is NULL for a missing field, and
 * for a total other than a sum that had no values. The count is written to `storage`. */
static inline struct slice group_value(const struct grouping *grouping, const struct group *group,
                                       size_t column, char storage[U64_DIGITS_MAX]) {
  const char *text = group_key(grouping, group).at;
  if (column == grouping->fields_n) return slice_of_u64(group->count, storage);
  if (column > grouping->fields_n) {
    const union group_total *total = &group->totals[column - grouping->fields_n - 1];
    if (group_column_is_extreme(&grouping->columns[column]))
      return total_extreme(&grouping->columns[column], total);
    text = total->text;
  } else {
    for (size_t i = 0; i < column; i++) text += strlen(text) + 1;
  }
  return *text != '\0' ? slice_of(text) : (struct slice){0};
}

#endif
