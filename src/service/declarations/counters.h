/* Raises the counters of serial ids: for POST /v1/collections/NAME/ids/next, which reserves numbers, for the
 * declaration of a serial table, and for a restore. */
#ifndef CORACLE_DECLARATIONS_COUNTERS_H
#define CORACLE_DECLARATIONS_COUNTERS_H

#include "api/job.h"

endpoint next_ids_post;
extern const struct parameter next_ids_parameters[];
bool next_ids_validate(struct exchange *);

/* Creates the counter, or raises it to at least the value. The job's result is STORE_DONE. */
bool counter_propose(struct exchange *, struct job *, struct slice collection, uint64_t value,
                     struct error *);

/* Proposes the counter and the index of a serial table, as far as they are missing. The caller proposes the
 * schema in the same step, so its result stands for all three. */
bool serial_table_prepare(const struct exchange *, struct slice collection, uint64_t greatest_id,
                          struct error *);

#endif
