/* Parses the joins and the $has of one read. Each is a *part*: a query of another collection, and the field
 * that relates it to the documents of its *outer* part. The read's own list is the *root* of that tree.
 *
 *     struct relations *all = relations_new(collection, &selection, seed);
 *     if (!relations_add_filter(all, filter, &fault) || !relations_add_joins(all, joins, &fault)) ...
 *     if (!relations_finish(all, compute, &fault)) ...
 *
 * relation/derived.h lets the root's query use their results. relation/run.h evaluates the parts, and
 * docs/reference/queries.md has their form. */
#ifndef CORACLE_RELATION_PARTS_H
#define CORACLE_RELATION_PARTS_H

#include "base/array.h"
#include "compute/expression.h"
#include "filter/id_test.h"
#include "query/selection.h"

enum {
  RELATION_LEVELS_MAX = 8,
  RELATION_PARTS_MAX = 32,
  RELATION_DOCUMENTS_MAX = 100000, /* that the joins of one read return */
};

/* The kinds from PART_SUM on are *totals* of a field of the children. */
enum part_kind {
  PART_ONE,
  PART_MANY,
  PART_FIRST,
  PART_COUNT,
  PART_SUM,
  PART_AVG,
  PART_MIN,
  PART_MAX,
  PART_COUNT_DISTINCT,
  PART_KINDS
};
const char *part_kind_name(enum part_kind);

struct part {
  struct relations *all;
  struct part *outer; /* NULL for the root */
  size_t level;       /* 0 for the root */
  enum part_kind kind;
  bool is_has;
  const struct part *implied_by; /* for a $has that no client has written: the join that it narrows */
  bool spares_times; /* such a $has holds for any time with a zone, which eqField equates with other ids */
  struct bytes name, quoted_name; /* of a join, and the same as a JSON string; owned */
  struct bytes collection, by;    /* owned */
  struct json_path by_path;       /* all steps of `by`; owned */
  struct selection *selection;    /* its filter, order and fields; owned, except by the root */
  bool has_outer_fields; /* its fields come from those of its outer part; see relation/join_fields.h */
  bool is_named_whole;   /* those have its bare name */
  uint64_t limit;        /* of the documents for each outer document */

  struct id_test has;    /* for $has: its condition in the outer part's filter */
  struct id_test refers; /* for children: a condition on `by` in its own filter, unless `by` is the id */

  struct part *joins, *next_join; /* its first join, and the next one of its outer part; or NULL */
  struct query_field parent;      /* for a join with `one`: its `by` among the outer part's parent_paths */

  struct bytes of_json;     /* for a total: its `of` as the client wrote it; owned */
  struct query_field of;    /* for a total: its field among the paths of its query, which owns the steps */
  struct json_path of_path; /* all those steps */
  const struct expression *of_expression; /* a sum or avg may have this instead; its fields are such paths */
  struct json_paths *derived_paths; /* of its stored fields in relation/derived.h; owned without the steps */

  struct part_run *run; /* NULL outside a run */

  /* The `by` of its joins with `one`, up to the first *; those joins own the steps. It comes last, since a
   * new part does not clear it. */
  struct json_paths parent_paths;
};

/* A path that a strict schema must check, and that is in no query of that schema's collection. */
struct path_use {
  enum path_use_kind {
    USE_CONDITION,
    USE_FIRST_SIDE, /* of a comparison of two fields; the next use is the second */
    USE_SECOND_SIDE,
    USE_KEY,
    USE_COLUMN,
    USE_OPERAND,
    USE_SHOWN, /* a column of CSV */
    USE_TOTAL, /* the `of` of its owner */
  } kind;
  const struct part *owner; /* whose documents have the path; NULL if it names a number that the read finds */
  struct json_path path;    /* within those documents; not owned */
  struct condition *condition; /* for USE_CONDITION and USE_FIRST_SIDE */
  size_t column;               /* of the root's grouping */
  struct json_path written;    /* of a side: the path from the root */
  unsigned kinds;              /* of a side: what its owner's schema allows; 0 without one */
};

struct relations {
  struct part *parts[1 + RELATION_PARTS_MAX]; /* the root first, and each after its outer part; owned */
  size_t n;
  const uint8_t *seed;             /* JSON_SEED_BYTES that are secret and random; not owned */
  size_t values_n;                 /* in all filters */
  size_t bytes, units;             /* the memory of the parsed parts, and the work of parsing them */
  struct derived *derived;         /* owned, or NULL */
  struct expressions *expressions; /* of computed fields and totals; owned, or NULL */
  ARRAY_OF(struct path_use) uses;
  struct relation_run *run; /* owned; NULL outside a run */
};

/* Free the result before the selection is closed. */
struct relations *relations_new(struct slice collection, struct selection *, const uint8_t *seed);
void relations_free(struct relations *); /* accepts NULL */

/* These take JSON that json_check() has accepted. They do not validate the names of collections. */
bool relations_add_filter(struct relations *, struct slice filter, struct bytes *fault);
bool relations_add_joins(struct relations *, struct slice joins, struct bytes *fault);
/* Call this once the root's query and grouping are complete. `compute` may be missing. With
 * `names_columns`, the root's fields are the columns of CSV. */
bool relations_finish(struct relations *, struct slice compute, bool names_columns, struct bytes *fault);
/* Like expression_read(). The read owns the expression. */
const struct expression *relations_read_expression(struct relations *, struct slice json,
                                                   struct path_reader *, struct bytes *fault);
/* Gives the outer part a $has on the collection of a join, by a path without *. Returns NULL if the read has
 * no room for it. */
struct part *relations_add_implied(struct part *outer, const struct part *join, struct json_path by);

/* Returns the part's join whose name begins the path, or NULL. The part may be NULL. */
struct part *part_find_join(const struct part *, const struct json_path *);

/* Returns true if the path begins with a join of the part, or with one of its computed fields. Accepts NULL.
 */
bool part_adds_field(const struct part *, const struct json_path *);
/* Returns true if the root's documents get joins or computed fields. Accepts NULL. */
bool relations_extend_rows(const struct relations *);

static inline struct slice part_collection(const struct part *part) {
  return slice_of_bytes(&part->collection);
}

static inline bool part_gives_array(const struct part *part) {
  return part->kind == PART_MANY || part->parent.rest.n > 0;
}

static inline bool part_gives_one_document(const struct part *part) {
  return part->kind < PART_COUNT && !part_gives_array(part);
}

static inline bool part_is_total(const struct part *part) {
  return part->kind >= PART_SUM;
}

static inline bool part_sums(const struct part *part) {
  return part->kind == PART_SUM || part->kind == PART_AVG;
}

static inline bool part_gives_number(const struct part *part) {
  return part->kind == PART_COUNT || part->kind == PART_COUNT_DISTINCT || part_sums(part);
}

/* Appends the names from the root down to the part, such as lists.cards.$has. */
void part_append_label(const struct part *, struct bytes *out);
/* The format continues a sentence whose subject is the part. Returns false. */
__attribute__((format(printf, 3, 4))) bool part_refuse(const struct part *, struct bytes *fault,
                                                       const char *format, ...);

#endif
