/* Says how the keys of an index can serve a grouping. That depends on the index's fields, and on the forms of
 * the times that it has. */
#ifndef CORACLE_QUERY_GROUP_LAYOUT_H
#define CORACLE_QUERY_GROUP_LAYOUT_H

#include "query/grouping.h"

enum group_totals {
  TOTALS_NONE,
  TOTALS_AT_ENDS,      /* the min and max of the part that follows a run's parts */
  TOTALS_IN_KEYS,      /* any totals of parts; each different key is read */
  TOTALS_IN_DOCUMENTS, /* the walk only brings the documents of a group together */
};

/* The parts of an index's keys are numbered from 0. A run is a range of entries that are in the same group.
 */
struct group_layout {
  size_t part_of[GROUP_COLUMNS_MAX]; /* for each grouped field, and for each total that is in the keys */
  unsigned grouped;                  /* bit i: part i is a grouped field */
  size_t parts_n;                    /* the entries of a run agree in so many leading parts */
  size_t characters;                 /* if not 0, the last of these agrees only in its first characters */
  bool has_buckets;                  /* the last of these agrees only in its bucket */
  enum group_totals totals;
  unsigned totalled; /* for TOTALS_IN_KEYS, bit i: part i is the field of a total */
  /* Number of parts up to the last of a run's parts that is not grouped. TOTALS_AT_ENDS and `is_consecutive`
   * hold only if the filters leave each of them one value. */
  size_t leading_n;
  size_t counted_n;    /* number of parts up to the last one that count_distinct takes from the keys */
  bool has_extremes;   /* a total is a min or max */
  bool is_consecutive; /* no run of another group lies between two runs of a group */
  bool ascends;        /* the index has the fields in the grouping's order */
};

/* Fills the layout for an index with these fields and forms. Returns false if it is of no use. */
bool group_layout_of(struct group_layout *, const struct grouping *, const struct json_path *fields,
                     size_t fields_n, const uint32_t forms[]);
/* Changes such a layout to TOTALS_AT_ENDS. Returns false if the totals are not of that kind. */
bool group_layout_use_ends(struct group_layout *, const struct grouping *);
/* The same for the index's tree of elements, which can count the groups of an array. */
bool group_layout_of_elements(struct group_layout *, const struct grouping *, const struct json_path *fields,
                              size_t fields_n);

#endif
