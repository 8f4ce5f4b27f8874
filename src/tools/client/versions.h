/* Keeps the commands away from nodes and clusters that are too old for them.
 *
 * A command needs a node of its own release, since an older one may read its filters in another way, and
 * would give a wrong result in silence. So each request passes this check, also after a redirect. The
 * commands for an upgrade also take nodes of the last release.
 *
 * In a finished cluster the header Coracle-Protocol settles it, so a read needs no further request. A write
 * or a download cannot wait for its own response: if it is the command's first request, the cluster's status
 * is read before it. A missing or low header proves nothing, because a proxy may drop it, and an upgraded
 * cluster keeps its version for a while. The node is then asked for its release. */
#ifndef CORACLE_CLIENT_VERSIONS_H
#define CORACLE_CLIENT_VERSIONS_H

#include "base/protocol.h"
#include "client/http_client.h"

/* The remedies, as whole sentences without the last period. */
#define OLD_RELEASE_REMEDY                                                                                   \
  "A cluster with --storage memory must first upgrade to " OLDEST_PEER_RELEASE ", one node at a time. "      \
  "For any other, make a backup with the old program, stop all nodes, and start the new program on each"
#define UNFINISHED_UPGRADE_REMEDY "Run 'coracle upgrade --finish'"

/* The oldest node and cluster that a command works with. */
enum version_need {
  NEEDS_OWN_RELEASE, /* a node of PROTOCOL_VERSION or later, in a cluster of PROTOCOL_OLDEST_PEER or later */
  NEEDS_RECENT_NODE, /* a node of PROTOCOL_OLDEST_PEER or later, in any cluster */
  NEEDS_NO_VERSION,
};

struct version_check {
  enum version_need need;
  bool is_met;                  /* a response has shown that every node will do */
  char examined[HTTP_NODE_MAX]; /* the last address that need not be asked again, or empty */
};

struct client;

enum version_need version_need_of(const char *command);

/* Both return true if the command may continue at client->current. Otherwise they have replaced client->reply
 * by a failure, which leaves no doubt about a write. */
bool versions_check_before(struct client *, const struct http_client_call *);
bool versions_check_after(struct client *, const struct http_client_call *);

#endif
