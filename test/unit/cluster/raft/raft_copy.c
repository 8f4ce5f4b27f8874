/* Copies of servers' disks, and putting them back: see raft_cluster.h. */
#include "raft_cluster.h"

#include <assert.h>
#include <stdlib.h>

struct disk_copy {
  uint64_t term, vote;
  struct coracle_raft_position acknowledged;
  struct coracle_raft_entry **entries; /* one reference each */
  uint64_t first;
  size_t n;
  struct coracle_raft_snapshot snapshot;
  struct machine_state state;
};

static struct coracle_raft_entry **copy_entries(struct coracle_raft_entry **entries, size_t n) {
  struct coracle_raft_entry **copy = calloc(n + 1, sizeof(struct coracle_raft_entry *));
  assert(copy != NULL);
  for (size_t i = 0; i < n; i++) copy[i] = coracle_raft_entry_ref(entries[i]);
  return copy;
}

static void free_entries(struct coracle_raft_entry **entries, size_t n) {
  for (size_t i = 0; i < n; i++) coracle_raft_entry_unref(entries[i]);
  free(entries);
}

void cluster_free_copy(struct server *server) {
  if (server->copy == NULL) return;
  free_entries(server->copy->entries, server->copy->n);
  free(server->copy);
  server->copy = NULL;
}

void cluster_copy_disk(struct cluster *c, uint64_t id) {
  struct server *server = cluster_server(c, id);
  cluster_free_copy(server);
  server->copy = malloc(sizeof *server->copy);
  assert(server->copy != NULL);
  *server->copy = (struct disk_copy){.term = server->durable_term,
                                     .vote = server->durable_vote,
                                     .acknowledged = server->durable_acknowledged,
                                     .entries = copy_entries(server->durable, server->durable_n),
                                     .first = server->durable_first,
                                     .n = server->durable_n,
                                     .snapshot = server->durable_snapshot,
                                     .state = server->durable_state};
}

void cluster_put_copy_back(struct cluster *c, uint64_t id) {
  struct server *server = cluster_server(c, id);
  const struct disk_copy *copy = server->copy;
  assert(server->raft == NULL && copy != NULL);
  server->lost_last = cluster_durable_last(server);
  server->was_put_back = true;
  free_entries(server->durable, server->durable_n);
  server->durable = copy_entries(copy->entries, copy->n);
  server->durable_capacity = copy->n;
  server->durable_n = copy->n;
  server->durable_first = copy->first;
  server->durable_term = copy->term;
  server->durable_vote = copy->vote;
  server->durable_acknowledged = copy->acknowledged;
  server->durable_snapshot = copy->snapshot;
  server->durable_state = copy->state;
  server->incoming_index = server->incoming_bytes = 0;
}
