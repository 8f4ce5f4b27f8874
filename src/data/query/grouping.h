/* A grouping says by which fields documents are grouped, which totals each group has, and how the groups are
 * sorted. query/groups.h computes the groups.
 *
 * The functions that read a client's text return false if it is wrong, and append a sentence to `message`. */
#ifndef CORACLE_QUERY_GROUPING_H
#define CORACLE_QUERY_GROUPING_H

#include "compute/decimal.h"
#include "filter/query.h"
#include "index/field_key.h"
#include "json/column.h"

enum {
  GROUP_FIELDS_MAX = 4,
  GROUP_TOTALS_MAX = 16, /* fields of sum, min, max, avg and count_distinct together */
  GROUP_COLUMNS_MAX = GROUP_FIELDS_MAX + 1 + GROUP_TOTALS_MAX,
  GROUP_CHARACTERS_MAX = 256,     /* the N of FIELD:N */
  BUCKET_EDGES_MAX = 4000,        /* enough for ten years of days */
  BUCKET_EDGE_BYTES_MAX = 100,    /* of one edge as JSON; such an edge has an exact key in an index */
  BUCKETS_BYTES_MAX = 128 * 1024, /* of all edges */
};

/* West of Greenwich, a day begins at a time such as 2026-03-01T05, and the plain date 2026-03-01 sorts before
 * that. An edge that ends with this mark takes its own date into its bucket too. */
#define BUCKET_DAY_MARK " day"

enum column_kind {
  COLUMN_GROUP,
  COLUMN_COUNT,
  COLUMN_SUM,
  COLUMN_MIN,
  COLUMN_MAX,
  COLUMN_AVG,
  COLUMN_COUNT_DISTINCT,
  COLUMN_KINDS
};
/* The aggregates. No switch over `accumulator` has a default, so the compiler reports a missing one. */
extern const struct column_type {
  const char *name; /* of the query parameter, and of the field in the response */
  enum { KEEPS_SUM = 1, KEEPS_EXTREME, KEEPS_VALUES } accumulator; /* 0 for a grouped field and the count */
  void (*write_sum)(struct decimal, char text[DECIMAL_TEXT_BYTES]);
  uint64_t numbers_min; /* with fewer numbers in its sum, the result is null */
  bool descends;        /* the extreme is the greatest value */
} column_types[COLUMN_KINDS];

/* One value that each group has. */
struct group_column {
  enum column_kind kind;
  struct query_field field; /* in grouping->paths; the count has none */
  struct bytes name;        /* of the field, as the client wrote it; owned */
  struct bytes json_name;   /* the same in quotes, and a colon; owned */
  bool is_temporary;        /* its values are numbers that last only until the next document */
  bool is_id;               /* its min and max are the ends of the collection, even if ids are times */
  size_t characters;        /* only this many characters of a string count; 0: all */
};

static inline bool group_column_is_extreme(const struct group_column *column) {
  return column_types[column->kind].accumulator == KEEPS_EXTREME;
}

static inline bool group_column_sums(const struct group_column *column) {
  return column_types[column->kind].accumulator == KEEPS_SUM;
}

static inline bool group_column_is_number(const struct group_column *column) {
  return column->kind == COLUMN_COUNT || column->kind == COLUMN_COUNT_DISTINCT || group_column_sums(column);
}

struct grouping {
  struct json_paths paths;
  struct group_column columns[GROUP_COLUMNS_MAX]; /* ordered by kind */
  size_t columns_n;
  size_t fields_n; /* number of COLUMN_GROUP columns; the count and then the totals follow them */
  struct group_sort_key {
    size_t column;
    bool descends;
  } keys[QUERY_KEYS_MAX];
  size_t keys_n;
  bool is_caseless;     /* the groups are sorted as with collation=caseless */
  bool puts_nulls_last; /* and as with nulls=last */

  struct query *having;    /* see query/having.h; owned, or NULL */
  uint64_t tested_columns; /* a bit for each column that it names */

  /* If there are edges, the first field's values are grouped into the buckets between them. */
  struct slice *edges; /* ascending JSON numbers or strings, which point into `edges_text`; owned */
  size_t edges_n;
  struct bytes edges_text;  /* owned */
  uint32_t converted_forms; /* of the times whose bytes do not tell their buckets; see filter/iso_time.h */
};

/* Fills a zeroed grouping. `lists` has the fields of each kind, and `sort` columns such as -sum.price. Any of
 * them may be missing (.at is NULL). The grouping must be closed even after a failure. */
bool grouping_read(struct grouping *, const struct slice lists[COLUMN_KINDS], struct slice sort,
                   struct bytes *message);
/* Adds the edges of buckets, after grouping_read(). They are a list such as 0,10,100, or a JSON array. */
bool grouping_read_edges(struct grouping *, struct slice list, const uint8_t seed[JSON_SEED_BYTES],
                         struct bytes *message);
void grouping_close(struct grouping *);
size_t grouping_memory_bytes(const struct grouping *);

/* Returns how many edges are at or before a value. With none or all of them, the value is in no bucket. */
size_t grouping_count_edges(const struct grouping *, struct slice value, size_t *budget);
/* Returns those of the rows whose bytes do not tell their buckets. */
uint64_t grouping_find_converted_rows(const struct grouping *, struct json_columns, uint64_t rows,
                                      size_t *budget);
/* Compares a column's rows with an edge. `less` are before its bucket. Unusual values are in no set. */
struct compared_rows grouping_compare_with_edge(const struct grouping *, size_t edge,
                                                const struct json_column *, const void *bases, uint64_t rows);
/* Sets *end to the first key after `key` that may be in another bucket. Returns false for the plain date of a
 * marked edge, since the keys right after it are in another bucket. */
bool grouping_find_end_of_bucket(const struct grouping *, struct slice key, struct value_key *end,
                                 size_t *budget);
bool grouping_has_column(const struct grouping *, enum column_kind);
/* Returns the field of a column, or NULL if its path has a *. */
const struct json_path *grouping_plain_field(const struct grouping *, size_t column);
/* Returns true if the ends of an index's runs can supply the totals: there are none, or only the min and max
 * of one plain field, for groups of whole values. *extreme is then that field, or NULL. */
bool grouping_has_indexable_totals(const struct grouping *, const struct json_path **extreme);
/* Appends the name by which `sort` and CSV know a column, such as team, count or sum.price. */
void group_column_label(const struct group_column *, struct bytes *out);
/* Appends all those names, with commas between them and a full stop. */
void grouping_append_labels(const struct grouping *, struct bytes *out);
/* Returns the column that `sort` and `having` mean by a name, or columns_n. */
size_t grouping_find_column(const struct grouping *, struct slice name);

#endif
