/* The endpoints for transactions and for changes by filter, grouped by source file. */
#ifndef CORACLE_WRITES_WRITE_ENDPOINTS_H
#define CORACLE_WRITES_WRITE_ENDPOINTS_H

#include "api/call.h"
#include "api/job.h"
#include "json/patch.h"

/* Transactions: transactions.c */
endpoint transaction_post;
/* Returns true if the JSON value of an operation's field "method" names a check, or an upsert. */
bool transaction_method_is_check(struct slice method);
bool transaction_method_is_upsert(struct slice method);
/* Runs a validated PATCH as a transaction of one operation. The patch is x->body. `command` is the PUT of the
 * result, without a body. `is_plain` means that the patch was sent as plain application/json. */
enum api_action transaction_begin_patch(struct exchange *, const struct command *, enum json_patch_kind,
                                        bool is_plain, bool creates);
/* Runs a PUT or POST in the same way, and copies its command. */
enum api_action transaction_begin_put(struct exchange *, const struct command *, bool needs_base);

/* PATCH and DELETE by filter: filtered_writes.c and change_request.c */
endpoint filtered_write;
bool filtered_write_validate(struct exchange *);

/* Checks that an older leader supports the request: older_leader.c */
bool patch_check_leader(struct exchange *), transaction_check_leader(struct exchange *);
bool change_check_leader(struct exchange *);
bool restore_check_leader(struct exchange *);

#endif
