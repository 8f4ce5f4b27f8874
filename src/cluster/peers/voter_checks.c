/* A follower checks that it can connect to the other voters.
 *
 * Followers do not talk to each other, so a firewall between them goes unnoticed until the leader fails, and
 * its successor cannot open its streams. A check opens a TCP connection to the voter's HTTP port, and closes
 * it unused. So it works with every release, and counts as no request. The result is only shown to people.
 *
 * Each voting follower checks every two seconds, and reports `link_broken` after three failures in a row.
 * UDP and loopback addresses are not checked.
 *
 * A follower cannot tell a broken link from a node that is down. `coracle status`, the console and the
 * alert `CoracleLinkBroken` therefore show the finding only while the leader hears the other voter.
 * `coracle status` then lowers its count of voters that may fail, so that the upgrade procedure waits. The
 * leader's field `may_fail` does not consider these links. */
#include "peers/internal.h"

enum {
  EVERY_MS = 2000,    /* from the beginning of one check to the next */
  AGAIN_MS = 1000,    /* the same after a failure */
  DEADLINE_MS = 1500, /* for the connection; TCP repeats its first packet after a second */
  FAILURES_MIN = 3,   /* in a row, until the voter counts as unreachable */
};

static void forget(struct peers *p, struct voter_check *check) {
  if (check->stream != NULL) outbox_stream_close(p->outbox, check->stream);
  *check = (struct voter_check){0};
}

void peers_check_voters(struct peers *p) {
  if (p->leader == NULL && !peers_node_leads(p)) return; /* the results are kept over an election */
  const struct coracle_raft_configuration *configuration =
      coracle_raft_latest_configuration(replica_raft(p->replica));
  const struct coracle_raft_member *self = coracle_raft_configuration_find(configuration, join_id(p->join));
  const bool may_succeed_leader = p->leader != NULL && self != NULL && self->voter;
  const uint64_t now_ms = p->outbox->now_ms;
  for (uint32_t i = 0; i < CORACLE_RAFT_MEMBERS_MAX; i++) {
    const struct coracle_raft_member *member = &configuration->members[i];
    struct voter_check *check = &p->voter_checks[i];
    struct join_member info;
    const bool is_wanted = may_succeed_leader && i < configuration->members_n && member->voter &&
                           member != self && member->id != p->leader->peer;
    if (!is_wanted || check->id != member->id) forget(p, check);
    if (!is_wanted || check->stream != NULL) continue;
    if (check->id == 0) *check = (struct voter_check){.id = member->id, .begun_ms = now_ms};
    if (now_ms - check->begun_ms < (check->failures > 0 ? AGAIN_MS : EVERY_MS)) continue;

    check->begun_ms = now_ms;
    /* No firewall stands between the nodes of one host. */
    if (join_member_decode(member, &info) != 0 || info.http.family == ADDRESS_NONE ||
        address_is_loopback(&info.http))
      continue;
    check->stream = outbox_stream_new(p->outbox, STREAM_REACH, NULL);
    check->stream->deadline_ms = now_ms + DEADLINE_MS;
    outbox_push(p->outbox, NODE_CONNECT, check->stream)->to = info.http;
  }
}

bool voter_checks_end(struct peers *p, struct node_stream *stream, bool is_connected) {
  for (size_t i = 0; i < CORACLE_RAFT_MEMBERS_MAX; i++) {
    struct voter_check *check = &p->voter_checks[i];
    if (check->stream != stream) continue;
    check->stream = NULL;
    check->failures = is_connected ? 0 : check->failures + 1;
    return true;
  }
  return false;
}

bool peers_cannot_connect(const struct peers *p, uint64_t voter) {
  for (size_t i = 0; i < CORACLE_RAFT_MEMBERS_MAX; i++)
    if (p->voter_checks[i].id == voter)
      return p->leader != NULL && p->voter_checks[i].failures >= FAILURES_MIN;
  return false;
}
