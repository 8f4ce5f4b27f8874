/* The workloads "tables" and "memory": lists, counts, groups and searches on a messy table, under faults.
 *
 * The collection `table` has indexes. The collection `twin` gets the same writes, and has only a search. A
 * request reads both at one moment, and their results must be equal. The table's result must also be that of
 * a model, which shares no code with the nodes. In both workloads, a node that allocates more than its limit
 * fails the seed (heap.c).
 *
 * "tables" draws the constants of base/simulated.h, and mostly reads. "memory" has rows with megabytes of
 * index entries and unique values, nodes with low limits, and mostly writes.
 *
 *   tables.c        the clients, and the shortages of memory
 *   tables_draw.c   columns, rows, indexes, filters and reads
 *   tables_model.c  the right result of a read */
#ifndef CORACLE_SIM_TABLES_H
#define CORACLE_SIM_TABLES_H

#include "base/array.h"
#include "faults.h"

#include <jansson.h>

enum { COLUMNS = 12, TABLE_INDEXES = 10, INDEX_COLUMNS_MAX = 4 };
enum side { TABLE, TWIN, SIDES };

/* Draws one of some strings. */
#define ONE_OF(s, ...)                                                                                       \
  ((const char *const[]){__VA_ARGS__}[sim_dice(s, sizeof((const char *[]){__VA_ARGS__}) / sizeof(char *))])

struct row_version {
  uint64_t revision;
  struct bytes text; /* empty: the row was deleted */
  json_t *json;      /* NULL until it is needed */
};

struct table_row {
  ARRAY_OF(struct row_version) versions[SIDES];
};

struct table_index {
  unsigned columns[INDEX_COLUMNS_MAX], n;
  bool is_caseless;
};

struct table {
  struct sim *sim;
  bool is_heavy;                        /* the workload is "memory" */
  unsigned numeric_ids_of_2;            /* so many of two rows have a number as their id */
  unsigned tags_max, unique_values_max; /* of an ordinary row */
  struct {
    unsigned values;        /* different ones */
    unsigned messy_percent; /* of the rows lack the field, or have another type in it */
    bool ascends;           /* with the row's number, so that the planner's estimates are wrong */
  } columns[COLUMNS];
  struct table_index indexes[TABLE_INDEXES];
  struct table_row *rows;
  unsigned rows_n;
  uint64_t stamps; /* each version of a row has another in its field "w" */
};

/* tables_draw.c: the functions with `out` append JSON to it, or a part of a URL */
void table_draw(struct table *, struct sim *);
void table_write_id(const struct table *, unsigned row, struct bytes *out);
void table_write_index(const struct table_index *, struct bytes *out);
void table_draw_row(struct table *, unsigned row, struct bytes *out);
/* Returns true if some values are objects with fields, or arrays within arrays. A group refuses those, so
 * most runs have none. */
bool table_has_nested_values(const struct table *);
/* Returns true if a numeric column may have other values, which a sum refuses. */
bool table_has_unfit_values(const struct table *);
void table_draw_patch(struct table *, unsigned row, struct bytes *out);
void table_draw_filter(struct table *, struct bytes *out);
/* The fields of a read in POST /v1/reads, without its path and braces. */
void table_draw_read(struct table *, struct bytes *out);

/* tables_model.c */
void table_observe(void *table, const struct model_change *);
void table_free_rows(struct table *);
/* Returns an empty text if the row did not exist at that revision. */
struct slice table_text_at(const struct table *, enum side, unsigned row, uint64_t revision);
bool table_row_differs(const struct table *, unsigned row, uint64_t revision);
json_t *table_parse(struct slice);
/* Returns NULL if the result is right, or else what is wrong with it. *last is the row that the page follows,
 * or NULL, and becomes the page's last row. */
const char *table_check(struct table *, uint64_t revision, json_t *read, json_t *result, json_t **last);

#endif
