/* The workload "schemas": the crowd writes a number "n" by every way of writing, and keeps declaring and
 * removing a schema that puts a ceiling on it. The checks share no code with the node's validator:
 *
 * - No committed write is above the ceiling that stands before it in the log.
 * - A declaration without existing=keep is committed only where no document is above its ceiling.
 * - A refusal is true of a committed state during its request, and the request never takes effect. */
#ifndef CORACLE_SIM_CEILINGS_H
#define CORACLE_SIM_CEILINGS_H

#include "crowd.h"

struct ceilings *ceilings_new(void);
void ceilings_free(struct ceilings *); /* accepts NULL */
void ceilings_draw(struct sim *, struct crowd_request *);
void ceilings_send(struct sim *, struct client *, const struct crowd_request *, bool allows_any_order);
/* The world's observer; `sim` is the struct sim. */
void ceilings_check_change(void *sim, const struct model_change *);
enum crowd_verdict ceilings_check_response(struct sim *, struct crowd_request *, const struct answer_seen *);

#endif
