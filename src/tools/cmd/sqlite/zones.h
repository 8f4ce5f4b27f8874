/* The zones of times that have none. --timezone gives one for all columns, and others for single ones:
 *
 *     --timezone=Europe/Berlin --timezone=visits.booked=UTC
 */
#ifndef CORACLE_CMD_SQLITE_ZONES_H
#define CORACLE_CMD_SQLITE_ZONES_H

#include "base/array.h"
#include "csv/timezone.h"

/* All zero: no zone is chosen yet. Times are read as UTC until then. */
struct zone {
  char *column;      /* owned; TABLE.COLUMN as it was given; NULL in the zone for all others */
  char *name;        /* owned */
  struct bytes file; /* owned; the rules point into it */
  struct csv_timezone rules;
};

struct zones {
  struct zone common;
  ARRAY_OF(struct zone) of_columns;
};

/* Reads the option's list, which may be NULL. These two return the name of an unknown zone, or NULL. */
const char *zones_open(struct zones *, const char *list);
const char *zone_open(struct zone *, struct slice name);
/* Reads the list again after it has grown. The common zone stays, since the user may have typed it. */
const char *zones_open_again(struct zones *, const char *list);
void zones_close(struct zones *);

bool zone_is_utc(const struct zone *);
/* Returns the name of this host's zone, or an example if that is UTC or has no name. The caller frees it. */
char *zone_suggest_local(void);

#endif
