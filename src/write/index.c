/* The number of indexes is limited, and an index cannot be taken away when another client needs one. So an
 * access token that is limited to some collections may create only a share of them. */
#include "write/index.h"

#include "api/access.h"
#include "api/job.h"
#include "api/writes.h"

enum { INDEXES_RESERVED = 4 }; /* indexes kept free for tokens with access to all collections */

/* Counts the index declarations that are proposed to Raft but not yet applied. */
static const struct concurrency_limit pending_indexes = {STORE_INDEXES_MAX, "index declarations"};

bool index_admit_declaration(const struct exchange *x, struct slice collection, struct slice field,
                             struct error *error) {
  size_t own_n = concurrency_running_count(x->api, &pending_indexes, x->call->grant->name);
  size_t all_n = concurrency_running_count(x->api, &pending_indexes, NULL);
  struct store_index index;
  if (store_find_index(replica_store(x->replica), collection, field, &index)) return true;
  if (!require_protocol_version(x, PROTOCOL_INDEXES, error)) return false;
  if (x->call->grant->collections.n == 0) return true;
  for (size_t i = 0; store_index_at(replica_store(x->replica), i, &index); i++, all_n++)
    own_n += access_sees(x, index.collection);
  if (all_n + own_n >= STORE_INDEXES_MAX || all_n + INDEXES_RESERVED >= STORE_INDEXES_MAX)
    return error_set(
        error, PROBLEM_TOO_MANY_INDEXES,
        "This token is limited to some collections, and may create no more indexes: its collections have "
        "%zu. Delete an index that you do not need, or use a token that is not limited to some collections.",
        own_n);
  if (x->call->slot == NULL) concurrency_force_acquire(x, &pending_indexes);
  return true;
}
