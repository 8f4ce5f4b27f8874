/* The disk's report to its node on damage in the files that a start needs. disk/scrub.h has the rule. */
#ifndef CORACLE_BASE_REPAIR_H
#define CORACLE_BASE_REPAIR_H

#include <stdbool.h>
#include <stdint.h>

struct repair_state {
  bool is_needed;         /* such a file is damaged, so memory may be the node's only sound copy */
  bool lost_open_segment; /* one of them is a segment that was deleted or resized while it was open */
  bool disk_fails;        /* writes wait because of an error, and not for space */
  uint64_t failures;      /* of the writes that the repair needs, since the damage was found */
};

#endif
