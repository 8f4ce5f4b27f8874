/* Parses the joins and the $has of one read. Each is a *part*: a query of another collection, and the field
 * that relates it to the documents of its *outer* part. The read's own list is the *root* of that tree.
 *
 *     struct relations *all = relations_new(collection, &selection, seed);
 *     if (!relations_add_filter(all, filter, &fault) || !relations_add_joins(all, joins, &fault)) ...
 *
 * relation/run.h evaluates the parts, and docs/reference/queries.md has their form. */
#ifndef CORACLE_RELATION_PARTS_H
#define CORACLE_RELATION_PARTS_H

#include "filter/id_test.h"
#include "query/selection.h"

enum {
  RELATION_LEVELS_MAX = 8,
  RELATION_PARTS_MAX = 32,
  RELATION_DOCUMENTS_MAX = 100000, /* that the joins of one read return */
};

enum part_kind { PART_ONE, PART_MANY, PART_FIRST, PART_COUNT, PART_KINDS };
const char *part_kind_name(enum part_kind);

struct part {
  struct relations *all;
  struct part *outer; /* NULL for the root */
  size_t level;       /* 0 for the root */
  enum part_kind kind;
  bool is_has;
  struct bytes name, quoted_name; /* of a join, and the same as a JSON string; owned */
  struct bytes collection, by;    /* owned */
  struct json_path by_path;       /* all steps of `by`; owned */
  struct selection *selection;    /* its filter, order and fields; owned, except by the root */
  uint64_t limit;                 /* of the documents for each outer document */

  struct id_test has;    /* for $has: its condition in the outer part's filter */
  struct id_test refers; /* for children: a condition on `by` in its own filter, unless `by` is the id */

  struct part *joins, *next_join; /* its first join, and the next one of its outer part; or NULL */
  struct query_field parent;      /* for a join with `one`: its `by` among the outer part's parent_paths */

  struct part_run *run; /* NULL outside a run */

  /* The `by` of its joins with `one`, up to the first *; those joins own the steps. It comes last, since a
   * new part does not clear it. */
  struct json_paths parent_paths;
};

struct relations {
  struct part *parts[1 + RELATION_PARTS_MAX]; /* the root first, and each after its outer part; owned */
  size_t n;
  const uint8_t *seed;      /* JSON_SEED_BYTES that are secret and random; not owned */
  size_t values_n;          /* in all filters */
  size_t bytes, units;      /* the memory of the parsed parts, and the work of parsing them */
  struct relation_run *run; /* owned; NULL outside a run */
};

/* Free the result before the selection is closed. */
struct relations *relations_new(struct slice collection, struct selection *, const uint8_t *seed);
void relations_free(struct relations *); /* accepts NULL */

/* These take JSON that json_check() has accepted. They do not validate the names of collections. */
bool relations_add_filter(struct relations *, struct slice filter, struct bytes *fault);
bool relations_add_joins(struct relations *, struct slice joins, struct bytes *fault);
/* Refuses a path that leads into a join's result, since paths see only the stored document. Call it once the
 * root's query is complete. Accepts NULL. */
bool relations_check_paths(const struct relations *, struct bytes *fault);

/* Returns the part's join whose name begins the path, or NULL. The part may be NULL. */
const struct part *part_find_join(const struct part *, const struct json_path *);

/* Accepts NULL. */
static inline bool relations_have_joins(const struct relations *all) {
  return all != NULL && all->parts[0]->joins != NULL;
}

static inline struct slice part_collection(const struct part *part) {
  return slice_of_bytes(&part->collection);
}

static inline bool part_gives_array(const struct part *part) {
  return part->kind == PART_MANY || part->parent.rest.n > 0;
}

/* Appends the names from the root down to the part, such as lists.cards.$has. */
void part_append_label(const struct part *, struct bytes *out);

#endif
