/* A node whose data directory is gone: it was deleted, moved or unmounted while the process ran.
 *
 * The files that it has open are still there, so nothing fails. But everything that the node stores, its
 * votes among it, is lost when the process ends. So it ends as soon as the others can do without it. When it
 * is started again, it finds its folder, or begins with an empty one and gets all documents from the others.
 *
 * Until then this process may have the last copy of something. "The others can do without it" is what
 * GET /v1/cluster tells operators before a restart: at least one voter may fail. The leader knows that, and a
 * follower asks it. So if the folders of all nodes are deleted at once, one node after the other is replaced.
 */
#include "node/internal.h"

#include <stdio.h>

enum {
  EXIT_STATUS_GONE = 1,   /* of the process: service managers start it again */
  STAYS_FIRST_MS = 5000,  /* until the reason why this node stays is logged, ... */
  STAYS_AGAIN_MS = 60000, /* ... and logged again */
};

void folder_note(struct node *node, bool is_gone) {
  if (is_gone == node->folder.is_gone) return;
  node->folder = (struct folder_state){.is_gone = is_gone, .logged_ms = node->outbox.now_ms + STAYS_FIRST_MS};
  if (!is_gone) outbox_log(&node->outbox, NODE_LOG_INFO, "the data directory is there again");
}

bool folder_refuses(const struct node *node) {
  struct coracle_raft_status status;
  size_t others = 0;
  if (!node->folder.is_gone) return false;
  node_status(node, &status);
  for (size_t i = 0; i < status.peers_n; i++)
    others += status.peers[i].voter && status.peers[i].link && status.peers[i].id != join_id(node->join);
  return status.role == CORACLE_RAFT_LEADER && others == 0;
}

void folder_watch(struct node *node) {
  struct folder_state *folder = &node->folder;
  const uint64_t now_ms = node->outbox.now_ms;
  if (!folder->is_gone || node->stop_deadline_ms != 0) return;
  if (node_is_spare(node)) {
    outbox_log(
        &node->outbox, NODE_LOG_ERROR,
        "ends: the data directory of this node is gone, and the others can do without it. Started again, it "
        "gets the documents from them");
    node->exit_status = EXIT_STATUS_GONE;
    node_stop(node);
  } else if (now_ms >= folder->logged_ms) {
    folder->logged_ms = now_ms + STAYS_AGAIN_MS;
    outbox_log(
        &node->outbox, NODE_LOG_ERROR,
        "the data directory of this node is gone, and it goes on only because the cluster cannot do without "
        "it: put the folder back where it was, start the nodes that are away, or save the documents "
        "with 'coracle backup'");
  }
}
