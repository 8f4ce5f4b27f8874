/* A replica for tests of what stands above it: the sole leader of a cluster of one. A proposal waits until
 * the test says with which verdict it ends; REPLICA_APPLIED applies it to a real store. So does a read.
 *
 * It defines the replica_* functions that src/web/api/ calls, in place of the real ones. */
#ifndef TEST_FAKE_REPLICA_H
#define TEST_FAKE_REPLICA_H

#include "replica/replica.h"

/* The store has applied a raise to PROTOCOL_VERSION, as a new cluster's has; or a raise to `version`. */
struct replica *fake_replica_new(void);
struct replica *fake_replica_of_protocol(uint64_t version);
void fake_replica_free(struct replica *); /* what still waits is dropped */

/* Another client's write, on its way; and one that is applied at once. */
void fake_replica_propose(struct replica *, const struct command *);
void fake_replica_write(struct replica *, const struct command *);
/* Returns how often the store has paused in an entry, as it does in a staged transaction. */
size_t fake_replica_pauses(const struct replica *);
/* A write that nobody has foreseen is applied before each of the next `times` proposals. It is not copied. */
void fake_replica_overtake(struct replica *, const struct command *, unsigned times);

/* Ends the oldest proposal; false when none waits. */
bool fake_replica_finish(struct replica *, enum replica_verdict, struct replica_result *);
size_t fake_replica_waiting(const struct replica *);

/* As if so much more waited to be applied, until something is. */
void fake_replica_burden(struct replica *, uint64_t growth_bytes);

/* Ends the oldest read; false when none waits. */
bool fake_replica_finish_read(struct replica *, enum replica_verdict, struct replica_result *);
/* The oldest read that waits, or NULL. */
const struct replica_read *fake_replica_read(const struct replica *);
/* To whom leadership is to be handed (0: to the best); UINT64_MAX: nobody has asked for it. */
uint64_t fake_replica_transfer(const struct replica *);
/* The change of members that is asked for, or NULL. */
struct replica_order *fake_replica_order(const struct replica *);
/* Applies so many entries that are no commands. */
void fake_replica_advance(struct replica *, uint64_t entries);
/* Drops what is applied from the log; and, as if it were made anew from an image, the deletions too. */
void fake_replica_compact(struct replica *);
void fake_replica_restart(struct replica *);
/* Empties the store, as for a snapshot; and brings the same documents back at the next index. */
void fake_replica_empty(struct replica *);
void fake_replica_install(struct replica *);

#endif
