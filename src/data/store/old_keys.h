/* Forgets the oldest idempotency keys.
 *
 * Nodes differ in their memory and their clocks, so the store decides nothing here. The leader chooses a
 * revision (node/key_limit.c), and logs it in a COMMAND_FORGET_KEYS. Keys are in the order of their
 * revisions, so that command forgets no newer key, however late or often it is applied.
 *
 * The key of an unfinished change is not among the store's keys (store/progress.h), so it stays. */
#ifndef CORACLE_STORE_OLD_KEYS_H
#define CORACLE_STORE_OLD_KEYS_H

#include "store/store.h"

/* Estimates the memory that forgetting all keys would free. That includes the progress of ended changes. */
uint64_t store_forgettable_key_bytes(const struct store *);
/* Looks at the oldest `keys_n` keys, and returns the newest of their revisions that is at most
 * `revision_max`. Returns 0 if there is none. */
uint64_t store_old_keys_revision(const struct store *, uint64_t keys_n, uint64_t revision_max);

/* ---- For the other files of the store ---- */

/* Applies a COMMAND_FORGET_KEYS. */
void keys_forget_up_to(struct store *, uint64_t revision);

#endif
