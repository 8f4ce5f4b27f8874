/* Checks one write against the references of its collection. A parent must be stored, and no entry between
 * the store and the write may delete it. So updates of a parent delay no child, and the check needs no view.
 *
 * A verdict holds only for a proposal in the same step. A write that passes gets a stamp, which names the
 * references, and the gate refuses a write without the stamp of the newest references in the log. */
#ifndef CORACLE_ENDPOINTS_INTEGRITY_PARENTS_H
#define CORACLE_ENDPOINTS_INTEGRITY_PARENTS_H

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

/* A parent may be written or deleted by the same transaction or batch as its child. */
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

/* Checks a put, delete or drop, and stamps it. This does not look for children. `others` may be NULL. */
enum integrity_verdict parents_check_write(const struct exchange *, struct command *,
                                           const struct other_writes *others, size_t *budget, struct error *);
/* The two parts of that check: the write itself, and one value of a put. `id` is scratch space. */
enum integrity_verdict parents_check_target(const struct exchange *, const struct command *, struct error *);
enum integrity_verdict parents_check_value(const struct exchange *, const struct command *put,
                                           const struct reference *, struct slice value,
                                           const struct other_writes *others, struct bytes *id,
                                           struct error *);

/* Takes the last look at a verdict. A refusal waits for a pending declaration, which may never be committed,
 * and no wait lasts for ever. The caller keeps *give_up_ms, which begins as 0. */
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
/* Sets the fields "reference" and "other_id" of an error. */
void reference_name_in_error(const struct reference *, struct slice other_id, struct error *);

#endif
