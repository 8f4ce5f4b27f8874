/* Raft's rules, as one server can check them after each of its steps.
 *
 * The Raft paper promises five properties (Figure 3). Most speak of the whole cluster, which no server sees.
 * They hold because every server keeps a few rules of its own:
 *
 *   Election Safety        at most one leader can be elected in a term
 *   Leader Append-Only     a leader never overwrites or deletes entries in its log
 *   Log Matching           two logs with an entry of the same index and term are identical up to it
 *   Leader Completeness    a committed entry is in the logs of the leaders of all later terms
 *   State Machine Safety   no two servers apply different entries at the same index
 *
 * Each property has a function below. Some rules describe a state. Others describe a transition, and compare
 * the state with `before`. All of them hold whatever the peers send.
 *
 * "Paper" is Ongaro and Ousterhout's "In Search of an Understandable Consensus Algorithm", in its extended
 * version. "Dissertation" is Ongaro's, which the other files of this folder cite.
 *
 * Only the unit tests, the scenarios, the simulator and the fuzzers check the rules (test/invariants.c).
 * A real node never does, since one wrong rule would end all nodes of a cluster at once. */
#include "raft/invariants.h"

#include "raft/core.h"

static raft_violation_handler *on_violation;

static void rule(const struct coracle_raft *raft, const char *text, bool holds) {
  if (!holds) on_violation(raft->options.id, text);
}

/* ---- The words that the rules use ---- */

static struct coracle_raft_position position_at(const struct coracle_raft *raft, uint64_t index) {
  return (struct coracle_raft_position){.term = raft_log_term(&raft->log, index), .index = index};
}

/* An entry that a snapshot has replaced counts too. */
static bool log_contains(const struct coracle_raft *raft, uint64_t index, uint64_t term) {
  return index < raft->log.first_index || raft_log_term(&raft->log, index) == term;
}

static bool was_voter(const struct raft_summary *before, uint64_t id) {
  for (size_t i = 0; i < before->voters_n; i++)
    if (before->voters[i] == id) return true;
  return false;
}

/* The server took this step as the leader, though it may have stepped down at its end. */
static bool acted_as_leader(const struct coracle_raft *raft, const struct raft_summary *before) {
  return before->role == CORACLE_RAFT_LEADER && raft->term == before->term;
}

/* Returns this step's reply that grants a vote, or NULL. A pre-vote promises nothing, and does not count. */
static const struct coracle_raft_message *granted_vote(const struct coracle_raft *raft) {
  for (size_t i = 0; i < raft->effects.messages_n; i++) {
    const struct coracle_raft_message *m = &raft->messages[i];
    if (m->type == CORACLE_RAFT_VOTE_REPLY && m->vote_reply.granted && !m->vote_reply.pre) return m;
  }
  return NULL;
}

/* Returns this step's reply that accepts a leader's entries, or NULL. */
static const struct coracle_raft_message *acknowledgement(const struct coracle_raft *raft) {
  for (size_t i = 0; i < raft->effects.messages_n; i++) {
    const struct coracle_raft_message *m = &raft->messages[i];
    if (m->type == CORACLE_RAFT_APPEND_REPLY && m->append_reply.success) return m;
  }
  return NULL;
}

/* The log up to `index` is on disk by the time that the message may leave. */
static bool is_stored_before(const struct coracle_raft *raft, uint64_t index,
                             const struct coracle_raft_message *message) {
  if (index <= raft->persisted_index) return true;
  for (size_t i = raft->persisting_n; i-- > 0;) {
    const struct raft_persisting *write = &raft->persisting[i];
    if (write->sequence <= message->after_sequence && write->last_index >= index) return true;
  }
  return false;
}

/* ---- The five properties ---- */

/* Paper 5.1 and 5.2, dissertation 3.3 and 3.4.
 * Any two majorities share a server, and that server votes only once. So a term has at most one winner. */
static void election_safety(const struct coracle_raft *raft, const struct raft_summary *before) {
  rule(raft, "The current term never decreases", raft->term >= before->term);

  if (raft->term == before->term && before->voted_for != 0)
    rule(raft, "A server votes for at most one candidate in a term", raft->voted_for == before->voted_for);

  const struct coracle_raft_message *vote = granted_vote(raft);
  if (vote != NULL)
    rule(raft, "A server remembers the vote that it grants",
         raft->voted_for == vote->to && raft->term == vote->term);

  if (raft->role == CORACLE_RAFT_CANDIDATE || raft->role == CORACLE_RAFT_LEADER)
    rule(raft, "A candidate votes for itself", raft->voted_for == raft->options.id);

  if (raft->role == CORACLE_RAFT_LEADER && !acted_as_leader(raft, before)) {
    size_t votes = 0;
    for (size_t i = 0; i < raft->peers_n; i++)
      votes += was_voter(before, raft->peers[i].id) && raft->peers[i].vote == VOTE_GRANTED;
    rule(raft, "Only a candidate with the votes of a majority becomes the leader",
         before->role == CORACLE_RAFT_CANDIDATE && votes > before->voters_n / 2);
  }

  if (raft->term == before->term && before->leader != 0 && raft->leader != 0)
    rule(raft, "A leader is replaced only in a later term", raft->leader == before->leader);
}

/* Paper 5.3, dissertation 3.5.
 * Entries flow only from the leader to its followers. Where two logs differ, the follower gives way. */
static void leader_append_only(const struct coracle_raft *raft, const struct raft_summary *before) {
  if (acted_as_leader(raft, before))
    rule(raft, "A leader never overwrites or deletes entries in its log",
         raft->effects.persist.truncate_from == 0 &&
             log_contains(raft, before->last.index, before->last.term));

  if (raft->role != CORACLE_RAFT_LEADER) return;
  rule(raft, "A leader's log ends with an entry of its own term",
       raft_log_last_term(&raft->log) == raft->term);

  for (size_t i = 0; i < raft->peers_n; i++) {
    const struct raft_peer *peer = &raft->peers[i];
    if (peer->id != raft->options.id)
      rule(raft, "A follower's next index lies after its match index, and at most one past the leader's log",
           peer->match < peer->next && peer->next <= raft_log_last_index(&raft->log) + 1);
  }
}

/* Paper 5.3, dissertation 3.5.
 * The proof is an induction: empty logs match, and a follower extends its log only where it matches. The
 * checks work in the same way, and look only at the entries that are new in this step. */
static void log_matching(const struct coracle_raft *raft, const struct coracle_raft_event *event) {
  rule(raft, "No entry has a later term than the current one", raft_log_last_term(&raft->log) <= raft->term);

  for (size_t i = 0; i < raft->effects.persist.entries_n; i++) {
    const struct coracle_raft_entry *entry = raft->effects.persist.entries[i];
    rule(raft, "Terms never decrease along the log",
         entry->term >= raft_log_term(&raft->log, entry->index - 1));
  }

  if (acknowledgement(raft) == NULL) return;
  const struct coracle_raft_message *request = event->message;
  rule(raft, "A follower accepts entries only if its log contains the entry that precedes them",
       log_contains(raft, request->append.previous_index, request->append.previous_term));

  for (size_t i = 0; i < request->append.entries_n; i++) {
    const struct coracle_raft_entry *entry = request->append.entries[i];
    rule(raft, "The leader's entries replace those that conflict with them",
         log_contains(raft, entry->index, entry->term));
  }
}

/* Paper 5.4, dissertation 3.6.
 * A majority has each committed entry, and a candidate needs a majority. So it needs the vote of a server
 * that has the entry, and that server refuses a candidate without it. */
static void leader_completeness(const struct coracle_raft *raft, const struct raft_summary *before,
                                const struct coracle_raft_event *event) {
  if (granted_vote(raft) != NULL) {
    const uint64_t term = event->message->vote_request.last_term;
    const uint64_t index = event->message->vote_request.last_index;
    rule(raft, "A server votes only for a candidate whose log is at least as up-to-date as its own",
         term > before->last.term || (term == before->last.term && index >= before->last.index));

    /* A disk may lose entries, which the paper rules out. lost.c explains these two rules. */
    rule(raft, "A server that has lost entries votes as if it had them",
         raft_is_as_new((struct coracle_raft_position){term, index}, raft->acknowledged));
  }

  if (raft->acknowledged.index != 0)
    rule(raft, "A server that has lost entries only follows", raft->role == CORACLE_RAFT_FOLLOWER);

  if (acted_as_leader(raft, before) && raft->commit_index > before->committed.index) {
    size_t replicas = 0;
    for (size_t i = 0; i < raft->peers_n; i++)
      replicas += was_voter(before, raft->peers[i].id) && raft->peers[i].match >= raft->commit_index;
    rule(raft, "A leader commits an entry only once a majority has stored it",
         replicas > before->voters_n / 2);

    /* The paper's Figure 8 shows how an older entry is overwritten although a majority has stored it. */
    rule(raft, "A leader never commits entries from previous terms by counting replicas",
         raft_log_term(&raft->log, raft->commit_index) == raft->term);
  }
}

/* Paper 5.4.3, dissertation 3.6.3.
 * A state machine applies the log up to the commit index, and can take nothing back. */
static void state_machine_safety(const struct coracle_raft *raft, const struct raft_summary *before) {
  rule(raft, "The commit index never decreases", raft->commit_index >= before->committed.index);

  rule(raft, "The commit index lies within the log", raft->commit_index <= raft_log_last_index(&raft->log));

  rule(raft, "A committed entry is never replaced",
       log_contains(raft, before->committed.index, before->committed.term));
}

/* ---- Crashes, changes of members, snapshots and reads ---- */

/* Paper Figure 2, dissertation 3.8.
 * A server must keep its promises after a crash. So it updates stable storage before it responds. */
static void persistence(const struct coracle_raft *raft, const struct raft_summary *before) {
  if (raft->term != before->term || raft->voted_for != before->voted_for)
    rule(raft, "A new term or vote goes to stable storage", raft->effects.persist.vote_changed);

  const struct coracle_raft_message *vote = granted_vote(raft);
  if (vote != NULL)
    rule(raft, "A vote is stored before it is sent", vote->after_sequence >= raft->vote_sequence);

  const struct coracle_raft_message *reply = acknowledgement(raft);
  if (reply != NULL)
    rule(raft, "A follower stores entries before it acknowledges them",
         is_stored_before(raft, reply->append_reply.match, reply));

  /* A leader writes to its disk while it sends to its followers (dissertation 10.2.1). */
  for (size_t i = 0; i < raft->peers_n; i++)
    if (raft->role == CORACLE_RAFT_LEADER && raft->peers[i].id == raft->options.id)
      rule(raft, "A leader counts itself only for entries that it has stored",
           raft->peers[i].match <= raft->persisted_index);
}

/* Dissertation 4.1, which is simpler than the joint consensus of paper 6.
 * If two configurations differ in one voter, their majorities overlap. So all arguments above still hold. */
static void membership_changes(const struct coracle_raft *raft, const struct raft_summary *before) {
  for (size_t i = 0; i < raft->effects.persist.entries_n; i++) {
    const struct coracle_raft_entry *entry = raft->effects.persist.entries[i];
    if (entry->type == CORACLE_RAFT_CONFIGURATION)
      rule(raft, "A server uses the latest configuration in its log, committed or not",
           raft->latest.index >= entry->index);
  }

  const struct coracle_raft_entry *latest = raft_log_at(&raft->log, raft->latest.index);
  if (raft->latest.index > raft->commit_index)
    rule(raft, "A server falls back to the previous configuration if the latest one leaves its log",
         latest != NULL && latest->type == CORACLE_RAFT_CONFIGURATION);

  if (!acted_as_leader(raft, before) || raft->latest.index == before->configuration_index) return;
  size_t kept = 0;
  for (size_t i = 0; i < raft->peers_n; i++)
    kept += raft->peers[i].voter && was_voter(before, raft->peers[i].id);
  const size_t added = coracle_raft_configuration_voters(&raft->latest.value) - kept;
  const size_t removed = before->voters_n - kept;

  /* membership.c explains why the exception is safe. */
  rule(raft, "A leader adds or removes one voter at a time, unless it is the only voter",
       added + removed <= 1 || (before->voters_n == 1 && removed == 0));

  /* Ongaro added this rule in 2015. Without it, the changes of two leaders can have disjoint majorities. */
  rule(raft, "A leader changes the configuration only after it has committed an entry of its own term",
       raft_log_term(&raft->log, raft->commit_index) == raft->term);
}

/* Paper 7, dissertation 5.1.
 * The snapshot and the log together hold the whole history. */
static void log_compaction(const struct coracle_raft *raft) {
  const uint64_t last_included = coracle_raft_snapshot(raft)->index;
  rule(raft, "A snapshot covers only committed entries", last_included <= raft->commit_index);

  rule(raft, "A server discards only entries that its snapshot covers",
       raft->log.first_index <= last_included + 1);
}

/* Paper 8, dissertation 6.4.
 * A new leader has all committed entries, but learns which ones they are only by committing one itself. */
static void read_only_queries(const struct coracle_raft *raft) {
  for (size_t i = 0; i < raft->effects.reads_n; i++) {
    const struct coracle_raft_read *read = &raft->outcomes[i];
    if (raft->role == CORACLE_RAFT_LEADER && !read->failed)
      rule(raft, "A leader's read index is a committed entry of its own term",
           read->index >= raft->term_start_index && read->index <= raft->commit_index);
  }
}

/* ---- After each step ---- */

static struct raft_summary summarize(const struct coracle_raft *raft) {
  struct raft_summary summary = {.role = raft->role,
                                 .term = raft->term,
                                 .voted_for = raft->voted_for,
                                 .leader = raft->leader,
                                 .last = position_at(raft, raft_log_last_index(&raft->log)),
                                 .committed = position_at(raft, raft->commit_index),
                                 .configuration_index = raft->latest.index};
  for (size_t i = 0; i < raft->peers_n; i++)
    if (raft->peers[i].voter) summary.voters[summary.voters_n++] = raft->peers[i].id;
  return summary;
}

void raft_check_invariants(struct coracle_raft *raft, const struct coracle_raft_event *event) {
  if (on_violation == NULL) return;
  /* A start is no transition, so its state is compared with itself. */
  if (event->type == CORACLE_RAFT_START) raft->before = summarize(raft);

  election_safety(raft, &raft->before);
  leader_append_only(raft, &raft->before);
  log_matching(raft, event);
  leader_completeness(raft, &raft->before, event);
  state_machine_safety(raft, &raft->before);
  persistence(raft, &raft->before);
  membership_changes(raft, &raft->before);
  log_compaction(raft);
  read_only_queries(raft);

  raft->before = summarize(raft);
}

raft_violation_handler *raft_enable_invariants(raft_violation_handler *handler) {
  raft_violation_handler *previous = on_violation;
  on_violation = handler;
  return previous;
}
