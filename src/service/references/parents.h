/* Checks one write against the references of its collection: rules 1, 2 and 4 to 9 of integrity.h. Only a
 * parent's existence matters. So updates of a parent delay no child, and the check needs no view. */
#ifndef CORACLE_REFERENCES_PARENTS_H
#define CORACLE_REFERENCES_PARENTS_H

#include "api/exchange.h"
#include "store/references.h"

enum { INTEGRITY_POLL_MS = 50 }; /* a barrier may be lowered without a log entry */

enum integrity_verdict {
  INTEGRITY_HOLDS,
  INTEGRITY_MORE,     /* the budget ran out */
  INTEGRITY_WAITS,    /* ask again after the next log entry, or after INTEGRITY_POLL_MS */
  INTEGRITY_REFUSES,  /* the error is true of this node's store; report it only after a linearizable read */
  INTEGRITY_GIVES_UP, /* the error says nothing about documents, and needs no read */
};

/* A parent may be written or deleted by the same transaction or batch as its child (rule 6). */
enum parent_fate {
  PARENT_UNTOUCHED,
  PARENT_WRITTEN,       /* it exists whenever the child's write takes effect */
  PARENT_MAYBE_WRITTEN, /* its write may fail by itself */
  PARENT_DELETED,
};

struct other_writes {
  enum parent_fate (*fate)(const void *context, const struct exchange *, struct slice collection,
                           struct slice id);
  const void *context;
};

/* Checks a put, delete or drop, and stamps it (rule 1). This does not look for children. `others` may be
 * NULL. */
enum integrity_verdict parents_check_write(const struct exchange *, struct command *,
                                           const struct other_writes *others, size_t *budget, struct error *);
/* The two parts of that check: the write itself (rules 4 and 8), and one value of a put (rules 4 to 7). `id`
 * is scratch space. */
enum integrity_verdict parents_check_target(const struct exchange *, const struct command *, struct error *);
enum integrity_verdict parents_check_value(const struct exchange *, const struct command *put,
                                           const struct reference *, struct slice value,
                                           const struct other_writes *others, struct bytes *id,
                                           struct error *);

/* Applies rule 2 to a verdict. The caller keeps *give_up_ms, which begins as 0. */
enum integrity_verdict integrity_settle(const struct exchange *, enum integrity_verdict, uint64_t *give_up_ms,
                                        struct error *);

/* Returns 0 if the collection has no references, in either direction. */
uint64_t integrity_stamp(const struct exchange *, struct slice collection);
bool collection_is_referenced(const struct exchange *, struct slice collection);

/* Like reference_find_value(), and takes the work off the budget. */
struct slice reference_read(const struct reference *, struct slice document, size_t *budget);
/* Returns true if the document has this value in the reference's field, or another that names the same
 * parent. */
bool reference_has_value(const struct reference *, struct slice document, struct slice value);
/* Describes a value that is no id in *error, and returns INTEGRITY_REFUSES. */
enum integrity_verdict reference_refuse_invalid_value(const struct reference *, struct error *);
/* Sets the fields "reference" and "other_id" of an error. */
void reference_name_in_error(const struct reference *, struct slice other_id, struct error *);

#endif
