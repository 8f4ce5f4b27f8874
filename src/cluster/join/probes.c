/* Founding and campaigning across hosts. Every node has an election address of its own, for life, and all
 * nodes have the same list of these addresses. There is no bind to be won, so two things are decided in other
 * ways.
 *
 * Founding: only the node at the lowest address may found. Before it does, every other node must have
 * answered in one round of probes that it is fresh and has the same list. So no node founds beside an
 * established cluster that is merely down, nor while a single node is missing that might belong to one. And
 * two lists that differ never found two clusters which share a node, because each node answers for its one
 * list.
 *
 * Campaigning: when the leader's stream has ended, the voters ask for votes in the order of their ids, a
 * heartbeat apart. Two that ask at once can split the vote, which costs a whole election timeout. Nodes that
 * start do not know which others run, so each waits a random part of a heartbeat.
 *
 * The list may have host names. Lists are compared as they are written. join_resolved() tells the address of
 * a name, which may change at any time. */
#include "join/internal.h"

#include <stdio.h>

void probes_init(struct join *j) {
  struct address_list *peers = &j->options.peers;
  j->across_hosts = peers->n > 0;
  for (size_t i = 1; i < peers->n; i++)
    for (size_t k = i; k > 0 && host_name_compare(&j->options.names, &peers->at[k - 1], &peers->at[k]) > 0;
         k--) {
      const struct address moved = peers->at[k];
      peers->at[k] = peers->at[k - 1];
      peers->at[k - 1] = moved;
    }
  for (size_t i = 0; i < peers->n; i++) {
    struct peer *peer = &j->peers[i];
    peer->is_own = address_equal(&peers->at[i], &j->options.election);
    peer->is_name = address_is_name(&peers->at[i]);
    if (peer->is_name)
      j->has_names = true;
    else
      peer->address = peers->at[i];
  }
}

void join_resolved(struct join *j, const struct address *name, const struct address *address) {
  for (size_t i = 0; i < j->options.peers.n; i++)
    if (address_equal(&j->options.peers.at[i], name)) j->peers[i].address = *address;
  if (address_equal(&j->options.election, name)) j->options.udp = *address;
  if (!address_equal(&j->options.advertised, name) || address_equal(&j->options.http, address)) return;
  j->options.http = *address;
  handshake_reset(j); /* the leader has to hear of it */
}

size_t probes_find(const struct join *j, const struct address *address) {
  size_t i = 0;
  for (; i < j->options.peers.n; i++) {
    const struct peer *peer = &j->peers[i];
    if (address_equal(&peer->address, address)) break;
    /* A host whose name is 127.0.1.1, as Debian has it, sends to itself from 127.0.0.1. */
    if (peer->is_name && peer->address.port == address->port && address_is_loopback(&peer->address) &&
        address_is_loopback(address))
      break;
  }
  return i;
}

const struct address *probes_address(const struct join *j, size_t i) {
  const struct peer *peer = &j->peers[i];
  return peer->is_own || peer->address.family == ADDRESS_NONE ? NULL : &peer->address;
}

/* ---- Lists that differ ---- */

/* Returns an address that `of` has and `in` lacks; NULL: there is none. */
static const struct address *first_missing(const struct address_list *in, const struct address_list *of) {
  for (size_t i = 0; i < of->n; i++)
    if (!address_list_has(in, &of->at[i])) return &of->at[i];
  return NULL;
}

/* Returns whether the sender has the same list as this node. A difference is logged with the sender's name,
 * and again every now and then until the lists are the same. */
static bool check_list(struct join *j, const struct join_datagram *datagram) {
  const struct address_list *own = &j->options.peers, *other = &datagram->message->peers;
  const struct address *extra = first_missing(own, other), *missing = first_missing(other, own);
  if (extra == NULL && missing == NULL) return true;

  char source[ADDRESS_TEXT_MAX], text[HOST_TEXT_MAX];
  const char *name = datagram->message->card.name;
  address_format(&datagram->source, source);
  if (own->n == 0)
    snprintf(j->other_list, sizeof j->other_list, "%s at %s was started with --peers, but this node was not",
             name, source);
  else if (other->n == 0)
    snprintf(j->other_list, sizeof j->other_list, "%s at %s was started without --peers", name, source);
  else if (extra != NULL && !address_is_name(extra)) /* the text of a name is known only to the other node */
    snprintf(j->other_list, sizeof j->other_list,
             "%s at %s has a different --peers list: %s is missing from this node's list", name, source,
             address_format(extra, text));
  else if (missing != NULL)
    snprintf(j->other_list, sizeof j->other_list,
             "%s at %s has a different --peers list: %s is only in this node's list", name, source,
             host_name_format(&j->options.names, missing, text));
  else
    snprintf(j->other_list, sizeof j->other_list,
             "%s at %s has a different --peers list: %zu addresses, where this node has %zu", name, source,
             other->n, own->n);
  j->other_list_ms = j->now_ms;

  const size_t at = probes_find(j, &datagram->source);
  uint64_t *logged_ms = at < own->n ? &j->peers[at].other_list_logged_ms : &j->strangers_list_logged_ms;
  if (*logged_ms != 0 && !join_elapsed(j, *logged_ms, RIVAL_MS)) return false;
  *logged_ms = j->now_ms;
  join_log(j, NODE_LOG_WARN, "%s. No cluster is created until all nodes have the same --peers list",
           j->other_list);
  return false;
}

/* ---- Probes ---- */

bool probes_round_is_over(const struct join *j) {
  /* A round lasts for an election timeout at most, since an answer tells what was, not what is. In a round of
   * one heartbeat the answers of distant peers would never all be there. */
  return j->probe_round == 0 || join_elapsed(j, j->probe_round_ms, j->options.election_timeout_ms);
}

void probes_begin_round(struct join *j) {
  if (!probes_round_is_over(j)) return;
  do j->probe_round = random_next(&j->random);
  while (j->probe_round == 0);
  j->probe_round_ms = j->probe_next_ms = j->now_ms;
}

struct join_message join_probe(const struct join *j, const struct join_situation *s, uint64_t round) {
  struct join_message message = {
      .type = JOIN_PROBE, .card = join_card(j, s), .round = round, .peers = j->options.peers};
  address_list_sort(&message.peers); /* by the bytes, as nodes that know no names expect it */
  return message;
}

void probes_send(struct join *j, const struct join_situation *s, const struct address *to, uint64_t round) {
  const struct join_message message = join_probe(j, s, round);
  join_send(j, to, 0, &message);
}

static bool is_fresh_in_round(const struct join *j, size_t i) {
  const struct peer *peer = &j->peers[i];
  return peer->is_own || (peer->answer == PEER_FRESH && peer->round == j->probe_round);
}

/* Returns the number with which the i-th peer is asked. The answer of a host name may come from another
 * address than the one it has (a host with several, a service in front). So each name has a number of its
 * own, which the answer repeats. */
static uint64_t round_of(const struct join *j, size_t i) {
  return j->probe_round + (j->peers[i].is_name ? 1 + i : 0);
}

static void probe_peer(struct join *j, const struct join_situation *s, size_t i) {
  const struct address *to = probes_address(j, i);
  if (to != NULL && !is_fresh_in_round(j, i)) probes_send(j, s, to, round_of(j, i));
}

void probes_meet(struct join *j, const struct join_situation *s, const struct join_datagram *datagram) {
  const size_t i = probes_find(j, &datagram->source);
  if (i == j->options.peers.n || !join_is_fresh(j) || !j->peers[0].is_own || probes_round_is_over(j)) return;
  probe_peer(j, s, i);
}

void probes_receive(struct join *j, const struct join_situation *s, const struct join_datagram *datagram) {
  struct join_message answer = {.type = JOIN_PROBED,
                                .card = join_card(j, s),
                                .round = datagram->message->round,
                                .peers = j->options.peers};
  address_list_sort(&answer.peers);
  /* A learner with an open stream may learn more in a moment, from bytes that it has not read yet. So its
   * answer belongs to no round. */
  for (size_t i = 0; s->member && !s->raft.voter && i < s->raft.peers_n; i++)
    if (s->raft.peers[i].id != j->options.id && s->raft.peers[i].link) answer.round = 0;
  join_send(j, &datagram->source, datagram->from, &answer);
  orphan_help(j, s, datagram, &answer);
  /* A member that looks for its original names no cluster, but does not want to found one. */
  if (!datagram->message->card.was_member || !cluster_id_is_none(datagram->cluster)) check_list(j, datagram);
}

void probes_receive_answer(struct join *j, const struct join_situation *s,
                           const struct join_datagram *datagram) {
  const struct join_message *message = datagram->message;
  const size_t peers_n = j->options.peers.n;
  size_t i = probes_find(j, &datagram->source);
  if (i == peers_n || j->peers[i].is_name || message->round != j->probe_round) {
    i = 0;
    while (i < peers_n && (!j->peers[i].is_name || j->peers[i].is_own || message->round != round_of(j, i)))
      i++;
  }
  if (i == peers_n || !join_is_fresh(j) || probes_round_is_over(j)) return;

  /* Two names may lead to one node. The node to which this name should lead may know of a cluster. */
  bool is_twice = false;
  for (size_t k = 0; j->peers[i].is_name && k < peers_n; k++)
    if (k != i && j->peers[k].from == datagram->from && j->peers[k].round == j->probe_round) is_twice = true;

  struct peer *peer = &j->peers[i];
  peer->round = j->probe_round;
  peer->from = datagram->from;
  peer->answered_ms = j->now_ms;
  memcpy(peer->name, message->card.name, sizeof peer->name);
  if (!cluster_id_is_none(datagram->cluster)) {
    peer->answer = PEER_MEMBER;
    bind_hear_card(j, s, datagram);
  } else if (!check_list(j, datagram)) {
    peer->answer = PEER_OTHER_LIST;
  } else {
    peer->answer = is_twice ? PEER_TWICE : PEER_FRESH;
  }
}

/* ---- Turns ---- */

void probes_plan_campaign(struct join *j) {
  if (!j->across_hosts) return;
  j->campaign_at_ms = j->now_ms + random_below(&j->random, (uint64_t)j->options.heartbeat_ms + 1);
}

void probes_plan_succession(struct join *j, const struct join_situation *s) {
  uint64_t ahead = 0;
  for (size_t i = 0; s->member && i < s->configuration->members_n; i++) {
    const struct coracle_raft_member *member = &s->configuration->members[i];
    ahead += member->voter && member->id != s->raft.leader && member->id < join_id(j);
  }
  j->campaign_at_ms = j->now_ms + 1 + ahead * j->options.heartbeat_ms;
}

void probes_tick(struct join *j, const struct join_situation *s) {
  const struct host_names *names = &j->options.names;
  const bool is_lowest = j->peers[0].is_own && !j->options.is_standby;
  char text[HOST_TEXT_MAX];
  if (!j->peers_announced) {
    j->peers_announced = true;
    join_event(j, EVENT_STEP_1, NODE_LOG_INFO, NULL,
               "step 1: bound this node's election address %s, one of %zu addresses in --peers",
               host_name_format(names, &j->options.election, text), j->options.peers.n);
    if (join_is_fresh(j) && is_lowest)
      join_event(j, EVENT_STEP_2, NODE_LOG_INFO, NULL,
                 "step 2: this node has the lowest address in --peers, so it creates the cluster unless a "
                 "peer already belongs to one");
    else if (join_is_fresh(j) && !j->options.is_standby)
      join_event(j, EVENT_STEP_3, NODE_LOG_INFO, NULL,
                 "step 3: only %s, the lowest address in --peers, may create a new cluster, so this node "
                 "becomes a follower",
                 host_name_format(names, &j->options.peers.at[0], text));
  }

  if (join_is_fresh(j)) {
    size_t fresh = 0;
    if (!is_lowest) return;
    probes_begin_round(j);
    for (size_t i = 0; i < j->options.peers.n; i++) fresh += is_fresh_in_round(j, i);
    if (fresh == j->options.peers.n && !bind_hears_foreign_cluster(j)) {
      bind_found(j);
      return;
    }
    if (j->now_ms < j->probe_next_ms) return;
    j->probe_next_ms = j->now_ms + j->options.heartbeat_ms;
    for (size_t i = 0; i < j->options.peers.n; i++) probe_peer(j, s, i);
    return;
  }

  if (j->campaign_at_ms == 0 || j->now_ms < j->campaign_at_ms || join_holds_back(j, s)) return;
  j->campaign_at_ms = 0;
  if (join_hears_leader(s) || !s->raft.voter || s->raft.role != CORACLE_RAFT_FOLLOWER || j->removed) return;
  join_event(j, EVENT_STEP_2, NODE_LOG_INFO, NULL, "step 2: %s", bind_campaign_text(s));
  join_act(j, JOIN_DO_CAMPAIGN);
}

/* ---- Reasons ---- */

void probes_name_unresolved(const struct join *j, struct bytes *text) {
  char name[HOST_TEXT_MAX];
  for (size_t i = 0; i < j->options.peers.n; i++)
    if (!j->peers[i].is_own && probes_address(j, i) == NULL)
      bytes_printf(text, "; cannot resolve the host name %s: check its spelling, and that the host is up",
                   host_name_format(&j->options.names, &j->options.peers.at[i], name));
}

void probes_reason(struct join *j) {
  static const char *const answers[] = {[PEER_MEMBER] = "already belongs to a cluster",
                                        [PEER_OTHER_LIST] = "has a different --peers list",
                                        [PEER_TWICE] = "is listed twice in --peers, under different names"};
  const uint64_t recent_ms = 2 * (uint64_t)j->options.election_timeout_ms;
  const struct address_list *peers = &j->options.peers;
  char address[HOST_TEXT_MAX];
  if (!j->peers[0].is_own) {
    host_name_format(&j->options.names, &peers->at[0], address);
    if (j->other_list_ms != 0 && !join_elapsed(j, j->other_list_ms, recent_ms))
      snprintf(j->reason, sizeof j->reason, "%s", j->other_list);
    else if (probes_address(j, 0) == NULL)
      snprintf(j->reason, sizeof j->reason,
               "only %s (the lowest address in --peers) may create the cluster, but its host name cannot be "
               "resolved: check the spelling, and that the host is up",
               address);
    else if (j->lowest_said_ms == 0 || join_elapsed(j, j->lowest_said_ms, recent_ms))
      snprintf(
          j->reason, sizeof j->reason,
          "only %s (the lowest address in --peers) may create the cluster, but that node does not answer",
          address);
    else
      snprintf(j->reason, sizeof j->reason,
               "only %s (the lowest address in --peers) may create the cluster, and that node reports: %s",
               address, j->lowest_said);
    return;
  }

  /* "founding a cluster when every peer has answered that it is fresh; b at ... has a cluster" */
  struct bytes text = {0};
  bytes_append_string(
      &text,
      "this node will create a cluster once all nodes in --peers confirm that they belong to no cluster");
  for (size_t i = 0; i < peers->n; i++) {
    const struct peer *peer = &j->peers[i];
    if (is_fresh_in_round(j, i) || probes_address(j, i) == NULL) continue;
    host_name_format(&j->options.names, &peers->at[i], address);
    if (peer->answered_ms == 0 || join_elapsed(j, peer->answered_ms, recent_ms))
      bytes_printf(&text, "; %s does not answer", address);
    else if (peer->answer != PEER_FRESH)
      bytes_printf(&text, "; %s at %s %s", peer->name, address, answers[peer->answer]);
  }
  probes_name_unresolved(j, &text);
  bytes_append(&text, "", 1);
  snprintf(j->reason, sizeof j->reason, "%s", (const char *)text.data);
  bytes_close(&text);
}
