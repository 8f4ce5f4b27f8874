/* POST /v1/reads?lock= first takes the document locks that its body names (api/lock_table.h).
 *
 * The leader serves such a request. It confirms the read when it arrives, waits for the locks, and then takes
 * its view, which can only have become newer. A request that gets no locks still gets its results. */
#ifndef CORACLE_READS_LOCKED_READS_H
#define CORACLE_READS_LOCKED_READS_H

#include "api/exchange.h"
#include "api/lock_table.h"

extern const struct parameter lock_parameters[];

/* The locks of one request. It must not move. */
struct read_locks {
  struct lock_table *table; /* NULL unless the request has the parameter `lock` */
  uint64_t ticket;          /* 0 for lock=new, until it has asked */
  uint64_t hold_ms, wait_ms;
  bool has_asked;
  struct lock_wait wait;
};

/* Reads the parameters into an all-zero struct, and has the request sent to the leader if it needs to be. */
bool read_locks_init(struct read_locks *, struct exchange *);
static inline bool read_locks_are_wanted(const struct read_locks *locks) {
  return locks->table != NULL;
}
/* Asks for the locks once. The JSON values of the body's fields have .at == NULL if they are left out. The
 * call releases the locks when it ends, unless read_locks_keep() comes first. */
bool read_locks_ask(struct read_locks *, struct exchange *, struct slice exclusive, struct slice shared);
/* Returns true if the job must sleep, and ask again in its next step. */
bool read_locks_must_wait(struct read_locks *, struct exchange *);
/* Appends the response's fields `lock` and `locked`. */
void read_locks_write(const struct read_locks *, struct bytes *out);
/* Leaves the locks to the client, whose response is ready. */
void read_locks_keep(struct exchange *);
/* Call this when the job ends. */
void read_locks_end_wait(struct read_locks *);

#endif
