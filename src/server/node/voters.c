/* The other members, as their leader sees them: the followers that are lost or back, a line in the log for
 * each, and the voters that count.
 *
 * An operator looks at how many voters may fail before a restart. So a voter counts only if it could take the
 * place of another one now:
 *
 * - it is in contact with the leader,
 * - it has reported room on its disk and in its memory, and
 * - it could commit within an election timeout: it gets no snapshot, and has the entries that were committed
 *   an election timeout ago.
 *
 * A voter that is behind is catching up. It stands still if neither its log nor a snapshot has moved for ten
 * election timeouts.
 *
 * The leader itself counts unless it lacks room. Only the leader knows all this. */
#include "node/internal.h"

#include <inttypes.h>
#include <stdio.h>

enum {
  TOLD_HEARTBEATS = 2,     /* from the end of a follower's stream until that is logged */
  MISSED_TIMEOUTS = 4,     /* election timeouts in which followers come to a new leader */
  STILL_TIMEOUTS = 10,     /* election timeouts without a new entry, while there are some to get */
  STEADY_MS = 60000,       /* until a voter that counts again is logged */
  ENDED_QUIET_MS = 600000, /* without a stream that a follower ends and goes on, until the next is logged */
};

/* ---- Followers that are lost ---- */

static struct absent_follower *find_absent(struct followers *f, uint64_t id) {
  for (size_t i = 0; i < CORACLE_RAFT_MEMBERS_MAX; i++)
    if (f->absent[i].id == id) return &f->absent[i];
  return NULL;
}

static void note_absent(struct node *node, const struct absent_follower *absent) {
  struct followers *f = &node->followers;
  struct join_member info;
  if (find_absent(f, absent->id) != NULL) return;
  /* Removed members may still have entries; they make room. */
  for (size_t i = 0; i < CORACLE_RAFT_MEMBERS_MAX; i++)
    if (peers_member_name(node->peers, f->absent[i].id, &info) == NULL) f->absent[i].id = 0;
  struct absent_follower *entry = find_absent(f, 0);
  if (entry != NULL) *entry = *absent;
}

void followers_begin(struct node *node, uint64_t former) {
  const uint64_t now_ms = node->outbox.now_ms;
  node->followers = (struct followers){.led = true};
  if (former != 0 && former != join_id(node->join))
    note_absent(
        node, &(struct absent_follower){.id = former, .since_ms = now_ms, .due_ms = UINT64_MAX, .led = true});
}

void followers_lose(struct node *node, const struct peers_event *event) {
  const uint64_t now_ms = node->outbox.now_ms;
  if (!node->followers.led) return;
  /* The line waits for a moment. Followers that have heard of a newer leader end their streams just before
   * this node hears of it, and are not lost. */
  note_absent(node, &(struct absent_follower){.id = event->peer,
                                              .since_ms = now_ms,
                                              .due_ms = now_ms +
                                                        TOLD_HEARTBEATS * node->options.settings.heartbeat_ms,
                                              .why = event->why,
                                              .start = join_start_of(node->join, event->peer),
                                              .was_here = true,
                                              .is_expected = event->is_expected});
}

/* A follower has ended its stream without a word. Returns the reason when it is plain, else NULL. A process
 * that is gone sends no datagrams, and its host refuses connections to its port. A process that goes on gets
 * another stream at once, or join/ says why not. */
static const char *explain_end(struct node *node, const struct coracle_raft_peer_status *peer,
                               const struct absent_follower *entry) {
  const struct node_settings *settings = &node->options.settings;
  const uint64_t now_ms = node->outbox.now_ms;
  const bool was_heard = peer->last_contact_ms > entry->since_ms + settings->heartbeat_ms;
  if (was_heard && now_ms - peer->last_contact_ms < settings->election_timeout_ms) return NULL;
  const bool is_gone = join_is_refused(node->join, entry->id);
  if (is_gone && entry->is_expected) return "its process has exited";
  if (is_gone)
    return "the node refuses connections. It crashed or was killed, or a firewall rejects the traffic. Check "
           "its log, and start it if it is not running";
  if (now_ms - entry->since_ms < settings->election_timeout_ms) return NULL;
  return "the node closed the replication connection and has sent nothing since: check its host and the "
         "network";
}

/* Logs that a follower is lost, when that is due. A follower that never had a stream, but whose datagrams
 * come, is left to join/, which says why. */
static void log_lost(struct node *node, const struct coracle_raft_peer_status *peer,
                     struct absent_follower *entry) {
  const uint64_t now_ms = node->outbox.now_ms;
  const bool answers = now_ms - peer->last_contact_ms < node->options.settings.election_timeout_ms;
  struct join_member info;
  const char *name = peers_member_name(node->peers, entry->id, &info);
  if (entry->is_told || now_ms < entry->due_ms || name == NULL || (answers && !entry->was_here)) return;
  if (join_is_old(node->join, entry->id)) return;
  if (entry->why == NULL) entry->why = explain_end(node, peer, entry);
  if (entry->why == NULL) return;
  entry->is_told = true;
  outbox_event(&node->outbox, EVENT_FOLLOWER_LOST, entry->is_expected ? NODE_LOG_INFO : NODE_LOG_WARN,
               "lost follower %s: %s", name, entry->why);
  outbox_log_text(&node->outbox, "peer", name);
}

/* Whether the follower has ended its stream and goes on, as it has done a short while ago: when large packets
 * are lost, that happens every second. */
static bool ends_again(struct node *node, const struct absent_follower *entry) {
  const uint64_t now_ms = node->outbox.now_ms;
  for (size_t i = 0; i < CORACLE_RAFT_MEMBERS_MAX; i++) {
    struct voter_progress *progress = &node->voters.all[i];
    if (progress->id != entry->id) continue;
    const bool is_again = progress->ended_ms != 0 && now_ms - progress->ended_ms < ENDED_QUIET_MS;
    progress->ended_ms = now_ms;
    return is_again;
  }
  return false;
}

/* Logs that a follower is back. If it was so quick that its loss was not logged, this line has the reason. A
 * leader that handed over, and never went, is not back. */
static void log_back(struct node *node, const struct absent_follower *entry) {
  struct join_member info;
  const char *name = peers_member_name(node->peers, entry->id, &info);
  const uint64_t away_ms = node->outbox.now_ms - entry->since_ms;
  const bool led = entry->led && away_ms >= node->options.settings.election_timeout_ms;
  const bool was_quick = entry->was_here && !entry->is_told;
  /* An unchanged start number shows that the follower's process has kept running. */
  const bool went_on =
      was_quick && entry->why == NULL && join_start_of(node->join, entry->id) == entry->start;
  const char *why = "the node was restarted";
  if (entry->why != NULL)
    why = entry->why;
  else if (went_on)
    why = "the node had closed the replication connection; see its log for the reason";
  if (name == NULL || (!entry->is_told && !was_quick && !led)) return;
  if (went_on && ends_again(node, entry)) return;
  outbox_event(&node->outbox, EVENT_FOLLOWER_BACK, NODE_LOG_INFO,
               "follower %s is back after %" PRIu64 ".%" PRIu64 " s%s%s", name, away_ms / 1000,
               away_ms % 1000 / 100, was_quick ? ": " : "", was_quick ? why : "");
  outbox_log_text(&node->outbox, "peer", name);
  outbox_log_number(&node->outbox, "away_ms", away_ms);
}

void followers_watch(struct node *node) {
  struct followers *f = &node->followers;
  const uint64_t now_ms = node->outbox.now_ms;
  struct coracle_raft_status status;
  if (!f->led || now_ms - f->watched_ms < node->options.settings.heartbeat_ms) return;
  f->watched_ms = now_ms;
  node_status(node, &status);
  for (size_t i = 0; i < status.peers_n; i++) {
    const struct coracle_raft_peer_status *peer = &status.peers[i];
    struct absent_follower *entry = find_absent(f, peer->id);
    if (entry != NULL && peer->link) {
      log_back(node, entry);
      entry->id = 0;
    } else if (entry != NULL) {
      log_lost(node, peer, entry);
    } else if (!peer->link) { /* it has not come yet */
      note_absent(node, &(struct absent_follower){
                            .id = peer->id,
                            .since_ms = now_ms,
                            .due_ms = now_ms + MISSED_TIMEOUTS * node->options.settings.election_timeout_ms,
                            .why = "the node does not answer: start it, or check its host and the network"});
    }
  }
}

/* ---- Voters that count ---- */

static const struct voter_progress *find_progress(const struct voters *voters, uint64_t id) {
  for (size_t i = 0; i < CORACLE_RAFT_MEMBERS_MAX; i++)
    if (voters->all[i].id == id) return &voters->all[i];
  return NULL;
}

/* The voter's log has moved since `before`, or has everything. Entries on their way to a follower that had
 * everything are no sign of a stall: the time counts from when it lacked them. */
static bool has_moved(const struct voter_progress *before, const struct coracle_raft_peer_status *peer,
                      uint64_t commit_index) {
  return peer->match >= commit_index || peer->match != before->match ||
         (peer->snapshot_bytes > 0 &&
          (peer->snapshot_bytes != before->snapshot_bytes || peer->snapshot_index != before->snapshot_index));
}

enum api_voter_state voters_judge(const struct node *node, const struct coracle_raft_status *status,
                                  const struct coracle_raft_peer_status *peer, bool up) {
  const bool self = peer->id == join_id(node->join);
  if (status->role != CORACLE_RAFT_LEADER || !peer->voter) return API_VOTER_UNKNOWN;
  if (!up || peers_is_leaving(node->peers, peer->id)) return API_VOTER_OUT_OF_CONTACT;
  switch (self ? shortage_of_storage(node) : peers_storage_of(node->peers, peer->id)) {
  case STORAGE_FULL:
    return API_VOTER_DISK_FULL;
  case STORAGE_HANGS:
    return API_VOTER_DISK_HANGS;
  case STORAGE_MEMORY_FULL:
    return API_VOTER_MEMORY_SHORT;
  default: /* with STORAGE_MEMORY_SHORT it still takes new entries */
    break;
  }
  if (self) return node->memory.condition >= STORAGE_MEMORY_FULL ? API_VOTER_MEMORY_SHORT : API_VOTER_COUNTS;
  const bool is_watched = node->voters.term == status->term;
  const struct voter_progress *before = find_progress(&node->voters, peer->id);
  const bool stands_still =
      before != NULL && is_watched && !has_moved(before, peer, status->commit_index) &&
      node->outbox.now_ms - before->moved_ms >= STILL_TIMEOUTS * node->options.settings.election_timeout_ms;
  if (stands_still) return API_VOTER_STANDS_STILL;
  /* A new leader does not know a follower's log until the first acknowledgement. */
  const bool is_unknown =
      peer->match == 0 &&
      node->outbox.now_ms < status->leader_since_ms + node->options.settings.election_timeout_ms;
  uint64_t due = status->commit_index; /* the voter's log must reach this index */
  if (is_unknown)
    due = 0;
  else if (is_watched)
    due = node->voters.commits[0]; /* the commit index an election timeout ago */
  return peer->snapshot_index != 0 || peer->match < due ? API_VOTER_CATCHING_UP : API_VOTER_COUNTS;
}

uint32_t voters_may_fail(const struct api_view *view) {
  uint32_t voters = 0, counting = 0;
  for (size_t i = 0; i < view->members_n; i++) {
    if (view->members[i].voter) voters++;
    if (view->members[i].voter_state == API_VOTER_COUNTS) counting++;
  }
  const uint32_t majority = voters / 2 + 1;
  return counting > majority ? counting - majority : 0;
}

/* ---- In words ---- */

static const char *const state_texts[] = {[API_VOTER_OUT_OF_CONTACT] = "is unreachable",
                                          [API_VOTER_DISK_FULL] = "has a full disk, or one that fails",
                                          [API_VOTER_DISK_HANGS] = "has a disk that hangs",
                                          [API_VOTER_MEMORY_SHORT] = "is short of memory",
                                          [API_VOTER_STANDS_STILL] = "makes no replication progress",
                                          [API_VOTER_CATCHING_UP] = "is catching up"};

/* A voter that is short of memory takes new entries for a while yet. Whether this leader has room is another
 * question, for view.c. */
static bool gets_entries(const struct api_view *view, const struct api_member *member) {
  return member->self || member->voter_state == API_VOTER_COUNTS ||
         (member->voter_state == API_VOTER_MEMORY_SHORT && member->match >= view->commit);
}

const char *voters_fault(struct node *node, const struct api_view *view) {
  char *text = node->voters.fault;
  size_t voters = 0, getting = 0, n = 0;
  if (view->role != CORACLE_RAFT_LEADER) return NULL;
  for (size_t i = 0; i < view->members_n; i++) {
    if (!view->members[i].voter) continue;
    voters++;
    if (gets_entries(view, &view->members[i])) getting++;
  }
  if (getting > voters / 2) return NULL;
  for (size_t i = 0; i < view->members_n; i++) {
    const struct api_member *member = &view->members[i];
    if (!member->voter || gets_entries(view, member)) continue;
    n += (size_t)snprintf(text + n, SENTENCE_BYTES_MAX - n, "%s%s %s",
                          n == 0 ? "The leader cannot replicate to a majority of the voters: " : ", ",
                          member->name, state_texts[member->voter_state]);
  }
  snprintf(text + n, SENTENCE_BYTES_MAX - n, ".");
  return text;
}

bool voters_need(const struct api_view *view, uint64_t id, char *why, size_t n) {
  const struct api_member *needed = NULL, *lacking = NULL;
  size_t voters = 0, getting = 0;
  for (size_t i = 0; i < view->members_n; i++) {
    const struct api_member *member = &view->members[i];
    if (member->id == id) needed = member;
    if (!member->voter || member->id == id) continue;
    voters++;
    if (gets_entries(view, member)) getting++;
    if (member->up && !gets_entries(view, member)) lacking = member;
  }
  if (needed == NULL || !needed->voter || lacking == NULL || getting > voters / 2) return false;
  snprintf(why, n, "Without %s no majority could accept writes, because %s %s: fix that node first",
           needed->name, lacking->name, state_texts[lacking->voter_state]);
  return true;
}

/* ---- For the log ---- */

/* Logs that the voter does not count any more, or counts again. Memory at its limit is used up and has room
 * again with every snapshot, so a voter has to count for a while before the second line. */
static void log_counting(struct node *node, const struct api_view *view, const struct api_member *member,
                         struct voter_progress *voter) {
  const uint64_t now_ms = node->outbox.now_ms;
  const bool counts = member->voter_state == API_VOTER_COUNTS;
  /* Other lines tell of members out of contact (above), of disks (peers/), and of this node (resources.c). */
  const bool is_to_be_told = !member->self && (member->voter_state == API_VOTER_MEMORY_SHORT ||
                                               member->voter_state == API_VOTER_STANDS_STILL);
  if (!counts) voter->uncounted_ms = now_ms;
  if (voter->is_told && counts && now_ms - voter->uncounted_ms >= STEADY_MS) {
    voter->is_told = false;
    outbox_log(&node->outbox, NODE_LOG_INFO,
               "voter %s is healthy again; the cluster tolerates %" PRIu32 " voter failure(s)", member->name,
               view->report.may_fail);
  } else if (!voter->is_told && is_to_be_told) {
    voter->is_told = true;
    outbox_log(&node->outbox, NODE_LOG_WARN,
               "voter %s %s; the cluster now tolerates %" PRIu32 " voter failure(s)", member->name,
               state_texts[member->voter_state], view->report.may_fail);
  } else {
    return;
  }
  outbox_log_text(&node->outbox, "peer", member->name);
  outbox_log_number(&node->outbox, "may_fail", view->report.may_fail);
}

/* Keeps the commit indexes of the last election timeout. A new leader knows only its own. */
static void sample_commit(struct node *node, const struct voters *before, uint64_t commit_index) {
  struct voters *voters = &node->voters;
  const uint64_t step_ms = node->options.settings.election_timeout_ms / COMMIT_SAMPLES + 1;
  const uint64_t step = node->outbox.now_ms / step_ms;
  const uint64_t passed = before->term == voters->term ? step - before->watched_step : COMMIT_SAMPLES;
  voters->watched_step = step;
  for (uint64_t i = 0; i < COMMIT_SAMPLES; i++)
    voters->commits[i] = i + passed < COMMIT_SAMPLES ? before->commits[i + passed] : commit_index;
}

void voters_watch(struct node *node) {
  const uint64_t now_ms = node->outbox.now_ms;
  struct voters *voters = &node->voters;
  struct coracle_raft_status status;
  if (now_ms - voters->watched_ms < node->options.settings.heartbeat_ms) return;
  voters->watched_ms = now_ms;
  node_status(node, &status);
  if (status.role != CORACLE_RAFT_LEADER) {
    voters->term = 0;
    return;
  }
  /* Members have the same places here as in the status, so removed members lose their entries. */
  const struct voters before = *voters;
  *voters = (struct voters){.term = status.term, .watched_ms = now_ms};
  sample_commit(node, &before, status.commit_index);
  standbys_watch(node, &status);
  for (size_t i = 0; i < status.peers_n; i++) {
    const struct coracle_raft_peer_status *peer = &status.peers[i];
    const struct voter_progress *former =
        before.term == status.term ? find_progress(&before, peer->id) : NULL;
    struct voter_progress *now = &voters->all[i];
    if (former != NULL) *now = *former;
    if (former == NULL || has_moved(former, peer, status.commit_index)) now->moved_ms = now_ms;
    now->id = peer->id;
    now->match = peer->match;
    now->snapshot_index = peer->snapshot_index;
    now->snapshot_bytes = peer->snapshot_bytes;
    resources_watch_follower(node, &status, peer, now);
  }
  const struct api_view *view = node_view(node);
  for (size_t i = 0; i < view->members_n; i++) log_counting(node, view, &view->members[i], &voters->all[i]);
}
