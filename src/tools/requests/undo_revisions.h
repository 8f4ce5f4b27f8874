/* A list of revisions and their ranges, such as "11,14-16". */
#ifndef CORACLE_REQUESTS_UNDO_REVISIONS_H
#define CORACLE_REQUESTS_UNDO_REVISIONS_H

#include <stdbool.h>
#include <stdint.h>

bool undo_revisions_are_valid(const char *list);
bool undo_revisions_have(const char *list, uint64_t revision);

#endif
