/* Predicts whether this node's history will still have the moment before a change, once the node has taken
 * its first snapshot after that change. Commands and the console ask before they ask the user.
 *
 * An undo needs the node's present snapshot and all of the log since. The disk must hold them beside the new
 * snapshots. Older history does not count, since it is deleted first.
 *
 * The forecast assumes that the changed documents have their collection's average size, that other writes do
 * not make the data grow, and that no other program takes disk space. */
#ifndef CORACLE_ENDPOINTS_UNDO_FORECAST_H
#define CORACLE_ENDPOINTS_UNDO_FORECAST_H

#include "api/exchange.h"

/* GET /v1/collections/{collection}/undo/forecast */
endpoint undo_forecast_get;
extern const struct parameter undo_forecast_parameters[];

/* Returns the disk space that this node lacks to keep the undo of a patch of all its documents. Returns 0 if
 * it keeps no history. */
uint64_t undo_forecast_lacking_bytes(const struct exchange *);

#endif
