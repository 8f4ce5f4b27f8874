/* Decides whether a condition of a filter fits a strict schema: its path, its operator and its values.
 *
 * The clients send a number or a boolean together with its text, in one list or in two conditions. Such
 * *twins* are one value, which must fit in one of its readings.
 *
 * A value that `enum` or `const` rule out is refused, and so is a text that no time or date can have. For
 * that, the schema must come from schema_for_filters(), whose field types list the booleans, numbers and
 * strings that any alternative allows. Arrays and objects in an `enum` are not checked. */
#ifndef CORACLE_TABLES_CONDITIONS_H
#define CORACLE_TABLES_CONDITIONS_H

#include "base/array.h"
#include "filter/query.h"
#include "schema/formats.h"
#include "tables/paths.h"

/* A condition that is no choice. A filter's leaves are listed in the order of the request. */
struct leaf {
  struct condition *condition;
  const struct field_type *scope;        /* where its path begins */
  const struct field_type *values;       /* where its path ends */
  const struct field_type *other_values; /* where the second path of OPERATOR_FIELDS ends; else NULL */
};

static inline enum path_way condition_path_way(const struct condition *c) {
  return condition_may_enter_arrays(c) ? PATH_BY_NAME : PATH_BY_STAR;
}

struct leaves {
  struct leaf *at; /* owned */
  uint32_t n, capacity;
};
/* These add the leaves of a condition, or of a filter and its further alternatives. */
void leaves_add_condition(struct leaves *, const struct schema *, struct condition *,
                          const struct field_type *scope, size_t *budget);
void leaves_add_filter(struct leaves *, const struct schema *, const struct filter *,
                       const struct field_type *scope, size_t *budget);

/* Checks leaves[at], and takes the work off the budget. `seed` is as for json_check(). */
bool leaf_fits(const struct path_check *, const struct leaf *leaves, size_t n, size_t at, const uint8_t *seed,
               size_t *budget);
/* Returns the ambiguities (filter/ambiguity.h) that the schema does not rule out for a leaf that fits. */
unsigned leaf_ambiguities_left(const struct leaf *);
/* Returns true if the condition's strings are compared with times, and not searched in their text. */
bool leaf_compares_times(const struct schema *, const struct leaf *);
/* Returns the stored length of those times. */
size_t leaf_time_bytes(const struct schema *, const struct leaf *);
/* Returns the length of the converted time, which may have more digits than are stored, or 0 if it stays. */
size_t operand_convert_time(const struct operand *, size_t time_bytes, char time[CONVERTED_TIME_BYTES_MAX]);

/* Checks a finished filter, converts its times and ids for good, and takes off the marks that the schema
 * rules out. It does not pause. A filter that outlives a change of its schema needs reads/binding.h instead.
 */
bool filter_bind_once(const struct path_check *, struct filter *, const uint8_t *seed, size_t *budget);

#endif
