/* Checks the matches of a change by filter before its first write. A bulk update or delete gives it the
 * matches of a scan, and a read with `guard` those of its page. The query is marked and bound
 * (filter/ambiguity.h).
 *
 *     check = change_check_new(query);
 *     for (each match) while ((verdict = change_check_match(check, match, &budget, &error)) == CHECK_MORE)
 * ... while ((verdict = change_check_finish(check, view, collection, has_all, &budget, &error)) ==
 * CHECK_MORE) ...
 *
 * It refuses a match by accident. It also refuses a negated field that no document has, if a match has a name
 * that is one slip away, or if the filter takes every document. In a comparison of two fields, it always
 * refuses such a field. */
#ifndef CORACLE_READS_CHANGE_CHECK_H
#define CORACLE_READS_CHANGE_CHECK_H

#include "api/problem.h"
#include "filter/query.h"
#include "store/view.h"

enum check_verdict {
  CHECK_MORE, /* the budget ran out; repeat the call */
  CHECK_PASSES,
  CHECK_REFUSES, /* the error says why */
};

/* The query must outlive the check, and keep its binding. */
struct change_check *change_check_new(const struct query *);
enum check_verdict change_check_match(struct change_check *, const struct store_record *, size_t *budget,
                                      struct error *);
/* Call this after the last match. Without `has_all_matches`, a limit has left some out. */
enum check_verdict change_check_finish(struct change_check *, const struct store_view *,
                                       struct slice collection, bool has_all_matches, size_t *budget,
                                       struct error *);
/* These two accept NULL. */
size_t change_check_memory_bytes(const struct change_check *);
void change_check_free(struct change_check *);

/* Sets the error for a document that matches by accident. */
void change_check_refuse_match(struct error *, const struct store_record *, const struct found_ambiguity *);

#endif
