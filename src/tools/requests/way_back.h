/* An upgraded cluster can go back to its older release until it stores something that needs a newer protocol
 * version. Each command that can store such a thing warns of that, in the same words. */
#ifndef CORACLE_REQUESTS_WAY_BACK_H
#define CORACLE_REQUESTS_WAY_BACK_H

#include "base/protocol.h"
#include "client/client.h"

/* All zero: unknown, so there is no warning. */
struct way_back {
  uint64_t version;     /* the cluster's protocol version */
  uint64_t version_max; /* of its oldest member; the cluster refuses what needs more */
};

struct way_back way_back_of_view(const struct cluster_view *);
/* Asks the cluster once, and briefly. A failure only costs the warning. */
struct way_back way_back_request(struct client *);

/* Returns the protocol version that a schema of this kind needs. */
uint64_t way_back_version_of_schema(bool is_strict, bool is_table, bool is_extended);

/* Appends a line if a change that needs this protocol version ends the way back. `change`
 * is a noun, such as "import". */
void way_back_append_warning(struct way_back, uint64_t needed_version, const char *change, struct bytes *out);
/* Prints that line to standard error. */
void way_back_warn(const struct client *, struct way_back, uint64_t needed_version);

#endif
