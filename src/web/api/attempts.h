/* Keeps an abandoned attempt of a write from taking effect after a later attempt.
 *
 * A frozen node or a proxy may deliver a write long after its client has repeated it elsewhere. Declarations
 * and restores have no idempotency key, and an import may lack one. Their clients number the attempts:
 *
 *     Prefer: attempt=ID.NUMBER.STAMP
 *
 * The leader remembers the highest number of each id, and admits only a higher one. It keeps these numbers in
 * bounded memory, and not in the log, so it forgets them at times. The stamp makes that safe: the leader
 * draws a new one whenever it forgets, and admits only the current one. A refusal has that stamp. A client
 * that still waits repeats its request at once, but nobody repeats an abandoned attempt.
 *
 * A slow upload may take longer than any stamp lasts. So a refusal *reserves* the id: the leader keeps its
 * number when it forgets the others, and the refusal's stamp stays valid for this id.
 *
 * Each access token has its own ids and stamp, so that it cannot disturb the attempts of another. */
#ifndef CORACLE_API_ATTEMPTS_H
#define CORACLE_API_ATTEMPTS_H

#include "api/route.h"

/* The leader forgets a token's ids when it has this many, which take 16 KiB. */
enum { ATTEMPT_IDS_MAX = 1024 };
/* Beyond this many reservations, which take 24 KiB, a token loses its oldest. */
enum { ATTEMPT_RESERVATIONS_MAX = 1024 };

/* The leader calls this before a write has any effect. Returns true if the write may run, and then ends its
 * earlier attempts. Otherwise the caller refuses the write with attempt_respond_stale(). */
bool attempt_admit(struct exchange *);
enum api_action attempt_respond_stale(const struct exchange *);
/* Returns true if the request was admitted with a number, so that no copy of it will be. */
bool attempt_is_numbered(const struct exchange *);
/* Returns false if the request must propose nothing more, because a later attempt may have run. */
bool attempt_may_propose(const struct exchange *, struct error *);

#endif
