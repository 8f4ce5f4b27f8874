/* Finds a node for a command without --node, when nothing listens at the default address.
 *
 * A plain `coracle serve` takes the first free port from 8001 on, so the other members of that cluster are
 * likely to be on the next ports. Anything else may be there too. So the search sends no credentials, and
 * accepts a cluster only if it has a member at the default address, and no other cluster there may have one.
 */
#ifndef CORACLE_CLIENT_DEFAULT_NODE_H
#define CORACLE_CLIENT_DEFAULT_NODE_H

#include "client/cluster_view.h"
#include "client/http_url.h"

#define DEFAULT_NODE "127.0.0.1:8001"

enum { DEFAULT_NODE_PORT = 8001, DEFAULT_NODE_OTHERS_N = 8 }; /* the other ports follow the default one */

/* All zero to begin with. It has no pointers, so a client can be copied. */
struct default_node_search {
  char cluster_id[40];                     /* if the caller sets it, no other cluster is accepted */
  bool is_stranger[DEFAULT_NODE_OTHERS_N]; /* another program has answered there, and is not asked again */
  char advice[200];                        /* a sentence for the user, after a search without a result */
};

/* Returns true if connections to the default address are refused. A program that holds the port and is silent
 * may be a busy node of any cluster, so no other node can stand in for it. */
bool default_node_is_absent(void);

/* Asks all other ports at once. Writes the addresses of the cluster's nodes, and returns their number. */
size_t default_node_search(struct default_node_search *, long timeout_ms,
                           char nodes[DEFAULT_NODE_OTHERS_N][HTTP_NODE_MAX]);

/* Appends the addresses of the cluster's members on the other ports, each after a comma, if the cluster has a
 * member at the default address. */
void default_node_append_others(const struct cluster_view *, struct bytes *out);

#endif
