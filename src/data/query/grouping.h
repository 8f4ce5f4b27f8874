/* A grouping says by which fields documents are grouped, which totals each group has, and how the groups are
 * sorted. query/groups.h computes the groups.
 *
 * The functions that read a client's text return false if it is wrong, and append a sentence to `message`. */
#ifndef CORACLE_QUERY_GROUPING_H
#define CORACLE_QUERY_GROUPING_H

#include "filter/query.h"

enum {
  GROUP_FIELDS_MAX = 4,
  GROUP_TOTALS_MAX = 16,      /* fields of sum, min, max and avg together */
  GROUP_CHARACTERS_MAX = 256, /* the N of FIELD:N */
};

enum column_kind { COLUMN_GROUP, COLUMN_COUNT, COLUMN_SUM, COLUMN_MIN, COLUMN_MAX, COLUMN_AVG, COLUMN_KINDS };
/* The name of each kind, as a query parameter and as a field of the response. */
extern const char *const column_kind_names[COLUMN_KINDS];

/* One value that each group has. */
struct group_column {
  enum column_kind kind;
  struct query_field field; /* in grouping->paths; the count has none */
  struct bytes name;        /* of the field, as the client wrote it; owned */
  size_t characters;        /* only this many characters of a string count; 0: all */
};

struct grouping {
  struct json_paths paths;
  struct group_column columns[GROUP_FIELDS_MAX + 1 + GROUP_TOTALS_MAX]; /* ordered by kind */
  size_t columns_n;
  size_t fields_n; /* number of COLUMN_GROUP columns; the count and then the totals follow them */
  struct group_sort_key {
    size_t column;
    bool descends;
  } keys[QUERY_KEYS_MAX];
  size_t keys_n;
  bool is_caseless; /* the groups are sorted as with collation=caseless */
};

/* Fills a zeroed grouping. `lists` has the fields of each kind, and `sort` columns such as -sum.price. Any of
 * them may be missing (.at is NULL). The grouping must be closed even after a failure. */
bool grouping_read(struct grouping *, const struct slice lists[COLUMN_KINDS], struct slice sort,
                   struct bytes *message);
void grouping_close(struct grouping *);
/* Appends the name by which `sort` and CSV know a column, such as team, count or sum.price. */
void group_column_label(const struct group_column *, struct bytes *out);

#endif
