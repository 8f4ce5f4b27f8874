/* Adds the matches of an unordered scan to groups, from an index's keys and ranks where that is possible.
 *
 * An index that has the grouped fields holds the documents of a group side by side, in a *run* of entries. If
 * the filters are known to hold there, the run's length is its count, its key has the group's values, and the
 * extremes of the next field are at its ends. Its keys also have the values for sums and distinct counts. If
 * other indexes decide the filters, the walk counts those entries whose documents are in their intersection.
 *
 * Documents are read only for what keys do not tell: containers, long values, and the spelling of an extreme.
 * Where query/group_plan.h finds no cheaper index, the scan supplies all documents. */
#ifndef CORACLE_QUERY_GROUP_WALK_H
#define CORACLE_QUERY_GROUP_WALK_H

#include "query/groups.h"
#include "query/scan.h"

/* The scan has just been opened. It and the groups must outlive the walk, and the scan's report is valid only
 * as long as the walk is. */
struct group_walk *group_walk_new(struct scan *, struct groups *);
/* Returns true when all matches are added, or groups->error is set. Any budget but 0 makes progress. */
bool group_walk_step(struct group_walk *, size_t *budget);
size_t group_walk_memory_bytes(const struct group_walk *);
void group_walk_free(struct group_walk *);

#endif
