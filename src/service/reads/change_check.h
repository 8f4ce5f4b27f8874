/* Checks the matches of a bulk update or delete before its first write. The change gives it the matches of a
 * scan, and a read with `guard` those of its page. The query is marked and bound (filter/ambiguity.h).
 *
 *     check = change_check_new(query, view, collection);
 *     for (each match)
 *       while ((verdict = change_check_match(check, store, match, &budget, &error)) == CHECK_MORE) ...
 *
 * It refuses a match by accident. In three cases it first searches the view for one other document:
 *
 *   - A negation takes a match that lacks the field. The error then depends on whether any document has it.
 *   - The filter asks for a field's absence, and a match has a name that is one slip away. That is refused if
 *     no document has the field. Other documents' names do not count: without the similar name, a match would
 *     also meet the corrected filter.
 *   - A range whose bound is a day, month or year takes a value that sorts beyond it, as lte takes the times
 *     of its day. That is refused if a document has the bound itself, which may be the last value of a page.
 *
 * The fields that the patch's expressions read are checked like absences, since ifNull and `if` would hide a
 * wrong name.
 */
#ifndef CORACLE_READS_CHANGE_CHECK_H
#define CORACLE_READS_CHANGE_CHECK_H

#include "api/exchange.h"
#include "filter/query.h"
#include "store/view.h"

enum check_verdict {
  CHECK_MORE, /* the budget ran out; repeat the call */
  CHECK_PASSES,
  CHECK_REFUSES, /* the error says why */
};

/* All three must outlive the check, and the query must keep its binding. The check drops the marks of
 * AMBIGUITIES_OF_COLLECTIONS that it finds harmless. */
struct change_check *change_check_new(struct query *, struct store_view *, struct slice collection);
/* Call this before the first match. The patch is validated JSON, or is empty. */
void change_check_add_patch(struct change_check *, const struct exchange *, struct slice patch);
enum check_verdict change_check_match(struct change_check *, const struct store *,
                                      const struct store_record *, size_t *budget, struct error *);
/* These two accept NULL. */
size_t change_check_memory_bytes(const struct change_check *);
void change_check_free(struct change_check *);

/* Sets the error for a document that matches by accident. */
void change_check_refuse_match(struct error *, const struct store_record *, const struct found_ambiguity *);

#endif
