/* Says what a condition demands of the elements in an index (store/field_index.h). Three kinds of conditions
 * demand something: `contains`, those on a path through an array, and `any`.
 *
 * The result is a list of clauses, each with one or more terms. A document that meets the condition has an
 * element that meets a term of every clause. */
#ifndef CORACLE_QUERY_ELEMENT_FILTER_H
#define CORACLE_QUERY_ELEMENT_FILTER_H

#include "filter/query.h"

struct element_term {
  const struct condition
      *test; /* its operator and operands apply to the element; NULL: any array or object */
  bool ends_clause;
};

struct element_filter {
  size_t n;
  bool is_exact; /* conversely, a document with such an element meets the condition, except by a NULL test */
  struct element_term terms[FILTER_CONDITIONS_MAX];
};

/* `field` is the field whose elements the index has. Returns false if they cannot serve the condition. */
bool element_filter_of(struct element_filter *, const struct condition *, const struct json_path *field);
bool elements_serve_condition(const struct json_path *field, const struct condition *);

#endif
