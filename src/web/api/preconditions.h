/* If-Match and If-None-Match (RFC 9110, 13) compare against a document's ETag. A read evaluates them at once.
 * A write turns them into its command's condition, which the store evaluates when it applies the command.
 * Documents have no date, so If-Modified-Since and If-Unmodified-Since are ignored (13.1.3 and 13.1.4). */
#ifndef CORACLE_API_PRECONDITIONS_H
#define CORACLE_API_PRECONDITIONS_H

#include "api/exchange.h"

enum preconditions {
  PRECONDITIONS_HOLD,
  PRECONDITIONS_NOT_MODIFIED, /* If-None-Match names the document's revision: respond with 304 */
  PRECONDITIONS_FAILED,       /* If-Match does not name the document's revision: respond with 412 */
  PRECONDITIONS_INVALID,      /* a header is malformed, and the error response is already written */
};

/* Evaluates the preconditions of GET and HEAD against a document's revision. */
enum preconditions preconditions_evaluate_for_read(struct exchange *, uint64_t revision);
/* Sets the command's condition from If-Match and If-None-Match. Leaves it unchanged if both are missing. */
bool preconditions_set_from_headers(struct exchange *, struct command *);
/* Sets the command's condition from the precondition fields of one operation in a transaction. A missing
 * field has .at == NULL. Returns NULL, or an error message. */
const char *preconditions_set_from_fields(struct slice if_match, struct slice if_none_match,
                                          struct command *);
/* A DELETE of a missing document must get 404 whatever its If-Match says (RFC 9110, 13.2.1), but the store
 * checks the condition first. This replaces the condition by an equivalent one that lets the store report
 * the missing document. Other commands are unchanged. preconditions_set_from_headers() already calls this. */
void preconditions_allow_delete_404(const struct exchange *, struct command *);

/* The condition of a request that changes a schema or a search. The leader evaluates it in the step that
 * proposes the change. An all-zero struct always holds. */
struct declaration_condition {
  enum command_condition kind;
  uint64_t revision;
};
/* `revision` is that of the stored declaration, or 0. Returns false after an error response. */
bool declaration_condition_read(struct exchange *, uint64_t revision, struct declaration_condition *);
/* Returns false after an error response if the condition does not hold. `is_pending` says that a change of
 * the declaration is not applied yet. `noun` names the declaration in the response. */
bool declaration_condition_require(struct exchange *, struct declaration_condition, uint64_t revision,
                                   bool is_pending, const char *noun);

/* Rejects the request with `detail` if it has If-Match or If-None-Match. Use this where there is no ETag. */
bool preconditions_require_none(struct exchange *, const char *detail);
/* Appends a list of ETags without the changes that proxies make to them, such as W/ or a -gzip suffix. */
void etags_append_normalized(struct bytes *out, struct slice value);

#endif
