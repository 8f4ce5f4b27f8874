/* Keeps the commands away from nodes and clusters that are too old for them.
 *
 * The commands have no code for releases before OLDEST_PEER_RELEASE, or for a cluster that has not finished
 * the upgrade to it. There a command could give a wrong result in silence, so each request passes this check.
 *
 * The header Coracle-Protocol nearly always settles it, since only nodes from that release on send it. So a
 * read needs no further request. A write or a download cannot wait for its own response: if it is the
 * command's first request, the cluster's status is read before it. A missing or low header proves nothing,
 * because a proxy may drop it, and a node may be behind its leader. The nodes are then asked directly. */
#ifndef CORACLE_CLIENT_VERSIONS_H
#define CORACLE_CLIENT_VERSIONS_H

#include "base/protocol.h"
#include "client/http_client.h"

/* The remedies, as whole sentences without the last period. */
#define OLD_RELEASE_REMEDY                                                                                   \
  "Make a backup with the old program, stop all nodes, and start the new program on each. A cluster with "   \
  "--storage memory must upgrade to " OLDEST_PEER_RELEASE " first"
#define UNFINISHED_UPGRADE_REMEDY "Run 'coracle upgrade --finish'"

/* What a command needs. */
enum version_need {
  NEEDS_FINISHED_UPGRADE, /* a cluster of PROTOCOL_OLDEST_PEER or later */
  NEEDS_RECENT_NODE,      /* a node of that version or later, in any cluster */
  NEEDS_NO_VERSION,
};

struct version_check {
  enum version_need need;
  bool is_met;                  /* some node has shown what the command needs */
  char examined[HTTP_NODE_MAX]; /* the last address that need not be asked again, or empty */
};

struct client;

enum version_need version_need_of(const char *command);

/* Both return true if the command may continue at client->current. Otherwise they have replaced client->reply
 * by a failure, which leaves no doubt about a write. */
bool versions_check_before(struct client *, const struct http_client_call *);
bool versions_check_after(struct client *, const struct http_client_call *);

#endif
