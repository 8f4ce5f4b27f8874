/* Lets a job wait for the file of a time zone. The loop must not open files, so the shell asks for the wanted
 * name after each turn, and reads the file on a thread (net/zones.c). Nothing is cached, so an update of the
 * host's zones takes effect at once. */
#ifndef CORACLE_API_ZONES_H
#define CORACLE_API_ZONES_H

#include "base/bytes.h"
#include "base/list.h"

struct api;
struct job;

/* All zero has asked for nothing. */
struct zone_request {
  const char *name; /* not owned */
  struct job *job;
  struct list_link link; /* among the waiting requests, oldest first */
  struct bytes file;     /* owned; it stays empty if the host has no such zone */
};

/* Returns true once request->file is read. Until then the job returns API_SLEEPING, and calls this again in
 * its next step. */
bool zone_request_step(struct zone_request *, struct api *, struct job *, const char *name);
void zone_request_close(struct zone_request *);

/* Returns the name for which a job has waited longest, or NULL. It lives until the node's next step. */
const char *api_wanted_zone(struct api *);
/* Gives a copy of the file to each job that waits for that name, and wakes it. */
void api_deliver_zone(struct api *, const char *name, struct slice file);

#endif
