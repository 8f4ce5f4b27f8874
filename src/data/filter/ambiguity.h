/* Finds the conditions that a document can meet by accident, such as paid:ne=True beside "paid":true. A
 * change by filter must not take such a document, and reads/change_check.h refuses the change before its
 * first write.
 *
 * A marked condition gives an ambiguous value the result that lets its document match, in scans and indexes
 * too. An evaluator with `checks_ambiguities` then tells whether the document also matches with the opposite
 * results. So every user of a marked query must check its matches. */
#ifndef CORACLE_FILTER_AMBIGUITY_H
#define CORACLE_FILTER_AMBIGUITY_H

#include "filter/query.h"

/* Marks a finished query for a change. `patch` is validated JSON, or empty for a delete. Returns the units of
 * work. */
size_t query_mark_ambiguities(struct query *, struct slice patch);
/* Returns true if a patch, which is validated JSON, writes the field, a part of it, or a value around it. */
bool patch_writes_path(struct slice patch, struct json_path);
/* Marks a finished query for a list that is read in pages, and makes its scans end at an ambiguous match. A
 * client may ask for each page with the last value of the page before as its bound. It would miss documents
 * if the bound compared by value, and the order by bytes. */
void query_mark_ambiguous_order(struct query *);

/* Keeps only these of the condition's marks, since a strict schema rules the others out. A later call may
 * bring them back. Call query_gather_ambiguities() after the last condition. */
static inline void condition_keep_ambiguities(struct condition *c, unsigned kept) {
  c->ambiguities = c->marked_ambiguities & kept;
}
void query_gather_ambiguities(struct query *);
/* Removes these marks for good, from one condition, or from all if `only` is NULL. */
void query_drop_ambiguities(struct query *, const struct condition *only, unsigned dropped);

/* Returns the one of the condition's ambiguities that a value has, or 0. value.at is NULL for a missing
 * field.
 */
enum ambiguity condition_find_ambiguity(const struct condition *, struct slice value);

/* Appends why a document has matched by accident, and the remedy. It begins with a field's name. */
void ambiguity_explain(const struct found_ambiguity *, struct bytes *message);
/* Appends the condition's field, or "an element". */
void condition_append_field(const struct condition *, struct bytes *out);
/* Appends a value, or the beginning of a long one. */
void ambiguity_append_value(struct slice, struct bytes *out);

#endif
