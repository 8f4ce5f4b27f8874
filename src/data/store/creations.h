/* Which puts of a transaction have created their documents. A replay needs that for each operation's status.
 *
 * Only the store knows it, when it applies the entry. From PROTOCOL_STATUSES on, it keeps one bit for each
 * operation in the note of the transaction's idempotency key. That note is otherwise empty, so the keys take
 * no more memory.
 *
 * A note has only CREATION_BITS bits. In a larger transaction, the leader therefore marks the puts that it
 * expects to create (command.expects_creation). Operations then share their bits, and a bit says that the
 * mark of one of them is wrong. That takes a race with a pending write which fails. */
#ifndef CORACLE_STORE_CREATIONS_H
#define CORACLE_STORE_CREATIONS_H

#include "store/store.h"

enum { CREATION_BITS = 8 * (COMMAND_DIGEST_BYTES - 1) };

/* Fills an empty note for a transaction that has taken effect with this result. */
void creations_write_note(const struct command *transaction, const struct store_result *,
                          uint8_t note[COMMAND_DIGEST_BYTES]);
/* Sets *outcome to STORE_CREATED or STORE_REPLACED for the put with that number. `logged` is the put in the
 * log entry, or NULL if the entry is gone. Returns false if they and the note do not tell. */
bool creations_read_note(const uint8_t note[COMMAND_DIGEST_BYTES], size_t number,
                         const struct command *logged, enum store_outcome *outcome);

#endif
