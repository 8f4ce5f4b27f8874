/* The election address on one host: which node holds it, founds a cluster, and yields when two clusters meet.
 *
 * The kernel lets one process bind the address. Fresh nodes and voters without a leader try; the leader tries
 * too, so that newcomers find it there. The holder may only ask first: a fresh node listens before it founds,
 * and a voter must still win Raft's vote. A node that follows a leader releases the address.
 *
 * When the leader's stream ends, followers try every millisecond for one heartbeat, because a dying process
 * may free its port a little after its connections. Later they try every heartbeat. */
#include "base/protocol.h"
#include "join/internal.h"

#include <assert.h>
#include <stdio.h>

void bind_release(struct join *j) {
  if (!j->holding) return;
  j->holding = false;
  join_act(j, JOIN_DO_RELEASE);
}

void bind_found(struct join *j) {
  char cluster[CLUSTER_ID_TEXT_BYTES];
  for (size_t i = 0; i < CLUSTER_ID_BYTES; i++) j->cluster[i] = (uint8_t)random_next(&j->random);
  if (j->options.wall_ms != 0)
    cluster_id_set_created_ms(j->cluster, j->options.wall_ms + (j->now_ms - j->started_ms));
  cluster_id_set_protocol_version(j->cluster, PROTOCOL_VERSION);
  size_begin(j);

  struct join_member self = {.memory_storage = j->options.memory_storage,
                             .waiting = j->options.expect > 1,
                             .http = j->options.http,
                             .udp = j->options.udp};
  if (j->has_names) self.host = j->host; /* nodes that have this list can read names ... */
  self.host.has_tls = false;             /* ... and may be too old to read this */
  snprintf(self.name, sizeof self.name, "%s", j->name);
  join_event(j, EVENT_STEP_2, NODE_LOG_INFO, NULL,
             "step 2: created the new cluster %s; this node is its leader in term 1",
             cluster_id_to_hex(j->cluster, cluster));
  struct join_action *action = join_act(j, JOIN_DO_FOUND);
  memcpy(action->cluster, j->cluster, CLUSTER_ID_BYTES);
  action->configuration.members_n = 1;
  action->configuration.members[0] = (struct coracle_raft_member){.id = j->options.id, .voter = true};
  join_member_encode(&self, &action->configuration.members[0]);
}

/* ---- Binding ---- */

static bool is_asking_for_votes(const struct join_situation *s) {
  return s->member && (s->raft.role == CORACLE_RAFT_PRE_CANDIDATE || s->raft.role == CORACLE_RAFT_CANDIDATE);
}

const char *bind_campaign_text(const struct join_situation *s) {
  return s->raft.acknowledged.index != 0 ? "waiting for a leader that has the lost log entries"
                                         : "asking for votes";
}

static bool wants_address(const struct join *j, const struct join_situation *s) {
  if (j->options.is_standby) return false;
  if (join_is_fresh(j)) return !bind_hears_foreign_cluster(j);
  if (join_leads(s)) return true;
  return s->raft.voter && !j->removed && !join_hears_leader(s) && j->now_ms >= j->rest_until_ms &&
         !join_holds_back(j, s);
}

/* A candidate keeps the address for an election timeout. If all nodes have come back elsewhere, only the
 * holder hears where they are. If it has not won by then it never will, perhaps because its log is not new
 * enough, so another node has to be heard. */
static bool may_keep_address(const struct join *j, const struct join_situation *s) {
  if (join_is_fresh(j)) return !bind_hears_foreign_cluster(j);
  if (join_leads(s)) return true;
  return (is_asking_for_votes(s) || j->campaign_pending) && !join_hears_leader(s) &&
         !join_elapsed(j, j->holding_since_ms, j->options.election_timeout_ms);
}

/* Logs step 3 if the holder gives up the address for another candidate, or for a new leader. */
static void log_defeat(struct join *j, const struct join_situation *s) {
  if (!s->member || is_asking_for_votes(s) || s->raft.term == j->told_term) return;
  if (!join_hears_leader(s) && (s->raft.voted_for == 0 || s->raft.voted_for == j->options.id)) return;
  join_event(j, EVENT_STEP_3, NODE_LOG_INFO, NULL,
             "step 3: another node %s, so this node releases the election address and becomes a follower",
             join_hears_leader(s) ? "has won the vote" : "got this node's vote");
}

void bind_tick(struct join *j, const struct join_situation *s) {
  char address[ADDRESS_TEXT_MAX];
  if (j->options.is_temporary) {
    if (join_is_fresh(j)) bind_found(j);
    return;
  }
  if (j->across_hosts) {
    probes_tick(j, s);
    return;
  }
  if (!join_is_fresh(j) && join_hears_leader(s)) {
    j->bind_announced = join_leads(s) && j->bind_announced;
    j->found_taken = false;
    j->bind_eager_until_ms = 0;
  }
  if (j->holding) {
    const uint64_t since_ms = j->holding_since_ms > j->awake_ms ? j->holding_since_ms : j->awake_ms;
    if (!may_keep_address(j, s)) {
      /* A candidate could not win: another node may do better, so this one leaves it the address for a while.
       */
      if (!join_is_fresh(j) && !join_hears_leader(s))
        j->rest_until_ms = j->now_ms + j->options.election_timeout_ms +
                           random_below(&j->random, j->options.election_timeout_ms);
      log_defeat(j, s);
      bind_release(j);
    } else if (join_is_fresh(j) &&
               join_elapsed(j, since_ms, LISTEN_HEARTBEATS * (uint64_t)j->options.heartbeat_ms)) {
      bind_found(j);
    }
    return;
  }
  if (!wants_address(j, s) || j->bind_pending || j->now_ms < j->bind_next_ms) return;
  if (!j->bind_announced && !join_leads(s))
    join_event(j, EVENT_STEP_1, NODE_LOG_INFO, NULL, "step 1: trying to bind the election address %s",
               address_format(&j->options.election, address));
  j->bind_announced = true;
  j->bind_pending = true;
  j->bind_next_ms =
      j->now_ms + (j->now_ms < j->bind_eager_until_ms ? (uint32_t)BIND_EAGER_MS : j->options.heartbeat_ms);
  join_act(j, JOIN_DO_BIND);
}

/* A learner without a leader never holds the address. A fresh node beside it therefore binds the address,
 * hears the learner and releases the address, several times a second. It logs only the first round. */
static bool waits_for_foreign_cluster(const struct join *j) {
  return j->foreign_heard_ms != 0 && !join_elapsed(j, j->foreign_heard_ms, RIVAL_MS);
}

void join_bound(struct join *j, const struct join_situation *s, uint64_t now_ms) {
  char address[ADDRESS_TEXT_MAX];
  j->now_ms = now_ms;
  assert(j->bind_pending && !j->holding);
  j->bind_pending = false;
  j->holding = true;
  j->holding_since_ms = now_ms;
  j->taken_since_ms = 0;
  j->step_3_pending = false;
  j->bound_as_candidate = is_asking_for_votes(s);
  j->answered_ms = now_ms;
  address_format(&j->options.election, address);
  if (!wants_address(j, s)) {
    bind_release(j);
  } else if (join_is_fresh(j)) {
    if (waits_for_foreign_cluster(j)) return;
    join_event(j, EVENT_STEP_2, NODE_LOG_INFO, NULL,
               "step 2: bound the election address %s; waiting %u ms to see whether a cluster already exists",
               address, (unsigned)(LISTEN_HEARTBEATS * j->options.heartbeat_ms));
  } else if (join_leads(s)) {
    join_log(j, NODE_LOG_INFO, "bound the election address %s, so that new nodes can find this leader", address);
  } else if (!is_asking_for_votes(s)) {
    join_event(j, EVENT_STEP_2, NODE_LOG_INFO, NULL, "step 2: bound the election address %s; %s", address,
               bind_campaign_text(s));
    join_act(j, JOIN_DO_CAMPAIGN);
    j->campaign_pending = true;
  }
}

void bind_log_victory(struct join *j) {
  char address[ADDRESS_TEXT_MAX];
  if (j->across_hosts || j->options.is_temporary) return;
  address_format(&j->options.election, address);
  if (!j->holding)
    join_event(j, EVENT_STEP_2, NODE_LOG_INFO, NULL,
               "step 2: won the vote, which decides in a running cluster; this node binds the election address %s as soon as it is free", address);
  else if (j->bound_as_candidate)
    join_event(j, EVENT_STEP_2, NODE_LOG_INFO, NULL, "step 2: bound the election address %s, and won the vote", address);
}

/* Step 3, which handshake.c logs. The next ACCEPT tells the holder where this node is, whether it leads or not. */
void join_taken(struct join *j, const struct join_situation *s, uint64_t now_ms) {
  j->now_ms = now_ms;
  assert(j->bind_pending && !j->holding);
  j->bind_pending = false;
  if (j->taken_since_ms == 0) j->taken_since_ms = now_ms;
  if (!j->found_taken && !join_leads(s) && !join_hears_leader(s)) {
    j->found_taken = true;
    j->step_3_pending = true;
    j->accept_next_ms = now_ms;
  }
  handshake_tick(j, s);
}

/* ---- Two clusters meet ---- */

bool bind_hears_foreign_cluster(const struct join *j) {
  return j->foreign_heard_ms != 0 &&
         !join_elapsed(j, j->foreign_heard_ms, LISTEN_HEARTBEATS * (uint64_t)j->options.heartbeat_ms);
}

void bind_yield(struct join *j, const char *why) {
  char cluster[CLUSTER_ID_TEXT_BYTES];
  join_event(j, EVENT_LEFT_CLUSTER, NODE_LOG_WARN, NULL,
             "leaving cluster %s, which was still forming, and starting over as a new node: %s",
             cluster_id_to_hex(j->cluster, cluster), why);
  bind_release(j);
  memset(j->cluster, 0, sizeof j->cluster);
  do j->options.id = random_next(&j->random);
  while (j->options.id == 0);
  size_begin(j);
  j->leading_term = 0;
  memset(j->table, 0, sizeof j->table);
  j->rest_until_ms = 0;
  j->campaign_pending = false;
  j->bind_announced = j->found_taken = j->peers_announced = false;
  j->bind_next_ms = j->now_ms;
  j->accept_next_ms = j->now_ms;
  j->removed = false;
  j->removal_due_ms = 0;
  join_end_refusals(j);
  handshake_reset(j);
  join_act(j, JOIN_DO_YIELD);
}

/* Of two unestablished clusters, the one that does not hold the address yields. Across hosts each leader
 * holds one: there the leader at the higher address yields, and other members leave it to their leader. If
 * the list has host names, whose addresses may change, the cluster that was founded later yields. */
static bool gives_way(const struct join *j, const struct join_situation *s,
                      const struct join_datagram *datagram) {
  if (!j->across_hosts) return !j->holding;
  if (j->has_names) return join_leads(s) && memcmp(datagram->cluster, j->cluster, CLUSTER_ID_BYTES) < 0;
  return join_leads(s) && address_compare(&datagram->source, &j->options.election) < 0;
}

void bind_hear_card(struct join *j, const struct join_situation *s, const struct join_datagram *datagram) {
  const struct join_card *card = &datagram->message->card;
  char own[CLUSTER_ID_TEXT_BYTES], other[CLUSTER_ID_TEXT_BYTES];
  if (cluster_id_is_none(datagram->cluster)) return;

  if (join_is_fresh(j)) {
    /* A member of an unestablished cluster without a leader will yield by itself, unless it has a disk: then
     * it may be the founder, about to lead again, or wait for it. (Across hosts no node founds beside it
     * anyway, see probes.c.) */
    if (!card->established && !card->leader && (card->memory_storage || j->across_hosts)) return;
    const bool is_news = card->leader ? !bind_hears_foreign_cluster(j) : !waits_for_foreign_cluster(j);
    j->foreign_heard_ms = j->now_ms;
    cluster_id_to_hex(datagram->cluster, other);
    if (card->leader)
      snprintf(j->foreign, sizeof j->foreign, "joining cluster %s, whose leader is %s", other, card->name);
    else if (card->established)
      snprintf(
          j->foreign, sizeof j->foreign,
          "waiting for the leader of the existing cluster %s, of which %s is a member. If this lasts, "
          "start that cluster's other nodes (if their disks are lost, see 'coracle recover --help'). For "
          "a new, empty cluster instead, stop that member, and move away the data directory that its log "
          "names",
          other, card->name);
    else
      snprintf(j->foreign, sizeof j->foreign, "waiting until the new cluster %s of %s is ready", other,
               card->name);
    if (is_news) join_log(j, NODE_LOG_INFO, "%s", j->foreign);
    return;
  }
  if (join_is_ours(j, datagram)) return;

  /* The unestablished cluster yields. Two established ones never merge: people have to decide. */
  if (!s->established) {
    /* A learner that hears its leader leaves this to the leader, which may just have made it a voter. Without
     * a leader it first finds out whether its vote is needed (orphan.c). */
    if (s->member && !s->raft.voter && (join_hears_leader(s) || orphan_waits(j, s))) return;
    if (card->established)
      bind_yield(j, "an existing cluster uses the same election address");
    else if (card->leader && gives_way(j, s, datagram))
      bind_yield(j, "another new cluster was created at the same time and takes priority");
  } else if (card->established) {
    /* A drill must not stop the writes of its original, nor a leftover node those of a recovered cluster. */
    const bool is_leftover = cluster_id_is_recovered_from(j->cluster, datagram->cluster) && !card->leader;
    if (!is_leftover && !cluster_id_is_recovered_from(datagram->cluster, j->cluster))
      j->rival_heard_ms = j->now_ms;
    memcpy(j->rival, card->name, sizeof j->rival);
    if (j->rival_logged_ms != 0 && !join_elapsed(j, j->rival_logged_ms, RIVAL_MS)) return;
    j->rival_logged_ms = j->now_ms;
    join_log(j, NODE_LOG_WARN,
             "two established clusters use the same election address: this node is in %s, and %s has node "
             "%s. Clusters never merge. Check the data of both clusters. Then stop one cluster, keeping its "
             "data directories, or give that cluster a different --election address",
             cluster_id_to_hex(j->cluster, own), cluster_id_to_hex(datagram->cluster, other), card->name);
  }
}
