/* The *derived fields* of a read: its computed fields, and the results of joins that its filter, order or
 * groups name.
 *
 * Each is found from earlier ones. For order.customer.name, the fields are the stored orderId, the join
 * `order`, its stored customerId, the join `customer`, and its stored name. derived.c lists them, and
 * derive.c finds their values for one document after the other (filter/derivation.h).
 *
 * Three things keep that fast. A condition on a parent also becomes a $has, so the scan starts from few
 * parents, or drops most documents by their columns (implied.c). Each parent is looked up once, and children
 * are totalled in one sweep if that is cheaper (derive.c, fetch.c). A page that is sorted by a parent's field
 * reads only the children of the first parents (parent_walk.c). */
#ifndef CORACLE_RELATION_DERIVED_H
#define CORACLE_RELATION_DERIVED_H

#include "base/bits.h"
#include "filter/derivation.h"
#include "relation/parts.h"

enum {
  DERIVED_FIELDS_MAX =
      EXPRESSION_FIELDS_MAX, /* with those that lead to them; a set of fields has a bit for each */
  COMPUTED_FIELDS_MAX = 16,
  NO_FIELD = DERIVED_FIELDS_MAX,
};

struct derived_field {
  enum { DERIVED_STORED, DERIVED_JOINED, DERIVED_COMPUTED } kind;
  struct part *part; /* whose document stores it, or the join; NULL if it is computed */
  uint64_t needs;    /* itself, and all fields that it is found from; none of them comes after it */
  size_t owner;      /* the join whose document has this field or result; NO_FIELD for the root */
  size_t number;     /* stored: of its path in part->derived_paths; joined: of the field with the id to look
                        up; computed: in `computed` */
  size_t scan_path;  /* for a stored field of the root that the scan finds: the number of its path */
};

struct computed_field {
  struct bytes name, quoted_name; /* owned */
  const struct expression *expression;
  size_t field;
};

struct derived {
  struct derivation derivation;
  struct relations *all;
  struct derived_field fields[DERIVED_FIELDS_MAX];
  size_t fields_n;
  struct computed_field computed[COMPUTED_FIELDS_MAX];
  size_t computed_n;

  /* Sets of fields. The last three have all that their fields need. */
  uint64_t as_text;    /* compared, sorted or grouped, and not only summed */
  uint64_t of_root;    /* stored in the root's documents */
  uint64_t for_filter; /* those of `rest` */
  uint64_t for_result; /* those of the sort keys or the groups */
  uint64_t for_rows;   /* the computed ones */

  /* The conditions that have left the root's filter. They keep the numbers of the root's paths. */
  struct query rest;
  uint64_t rest_paths;
  uint8_t field_of_path[JSON_PATHS_MAX];    /* for `rest_paths` and the derived sort keys */
  uint8_t field_of_grouped[JSON_PATHS_MAX]; /* for each path of the grouping */
};

/* Returns true if the scan of the root needs derived fields, and not only the rows that it returns. */
static inline bool relations_derive_in_scan(const struct relations *all) {
  return all != NULL && all->parts[0]->selection->query.derivation != NULL;
}

/* Returns true if the field's text lasts only until the next document. */
static inline bool derived_field_is_number(const struct derived_field *f) {
  return f->kind == DERIVED_COMPUTED || (f->kind == DERIVED_JOINED && part_gives_number(f->part));
}

/* Returns the computed field whose name begins the path, or NULL. Accepts NULL. */
const struct computed_field *derived_find_computed(const struct derived *, const struct json_path *);

/* Lists the derived fields of a read whose query and grouping are complete, and sets all->derived if there
 * are any. The arguments are those of relations_finish(). */
bool derived_read(struct relations *, struct slice compute, bool names_columns, struct bytes *fault);
void derived_free(struct derived *); /* accepts NULL */

/* Adds the $has that the conditions on parents imply, as far as the read has room for parts: implied.c */
void derived_add_implied_parts(struct derived *);

#endif
