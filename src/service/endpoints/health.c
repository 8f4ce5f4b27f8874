/* The field `health` of GET /v1/cluster: a summary of the voters, and the problems that this node knows of.
 *
 * This is the only place that evaluates health. `coracle status` and the web console print the result, and
 * add what only a client can know: which nodes it cannot reach, and how the nodes differ from each other.
 * GET /metrics counts the same findings for the alert rules.
 *
 * The leader knows the state of every member. Any other node knows only its own. A problem that both can see
 * has the same text on both, so that a client can drop the duplicate. The codes are public, and are listed in
 * openapi.json; the texts may change. */
#include "endpoints/endpoints.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/memory.h"
#include "base/shell_word.h"
#include "store/references.h"

#define INFO "info"         /* severity: worth knowing, but the cluster is healthy */
#define WARNING "warning"   /* severity: the cluster needs attention */
#define CRITICAL "critical" /* severity: writes fail; a node reports at most one such finding */

enum {
  TOKEN_NOTICE_DAYS = 14,   /* warn this many days before an access token expires */
  NEARLY_FULL_PERCENT = 80, /* of what a node accepts */
  SECONDS_PER_DAY = 24 * 3600,
  BACKUP_AGE_MAX_S = 26 * 3600, /* a nightly backup with its retries, as in the alert CoracleBackupOld */
  STANDBY_LAG_MS = 60000,       /* a standby that is further behind, or silent for longer, needs attention */
  FINDING_BYTES_MAX = 2048,     /* a longer finding message is truncated */
  REPAIR_NOTICE_MS = 2 * SECONDS_PER_DAY * 1000, /* so that a daily check cannot miss a repair */
};

/* The problems that make a voter unhealthy. `code` is what GET /v1/cluster shows in the field `why_not`. */
static const struct {
  const char *code;
  const char *in_summary; /* wording for the summary, after a number: "1 of them silent" */
  const char *in_finding; /* wording for the finding, after "Node NAME" */
} problems[] = {
    [API_VOTER_OUT_OF_CONTACT] = {"out_of_contact", "silent",
                                  "is out of contact with the leader. Start the node. If it is running, "
                                  "check its log, its secret file, and the network (UDP and TCP)."},
    [API_VOTER_DISK_FULL] = {"disk_full", "with a full or failing disk",
                             "has a full disk. Free some disk space on that node."},
    [API_VOTER_DISK_HANGS] = {"disk_hangs", "with a disk that hangs",
                              "has not completed a disk write for several seconds. Check its disk."},
    [API_VOTER_MEMORY_SHORT] = {"memory_short", "short of memory",
                                "is short of memory. Delete documents, or give the process more memory."},
    [API_VOTER_STANDS_STILL] = {"stands_still", "stalled",
                                "is behind the leader, and its replication has stalled. Check its log."},
    [API_VOTER_CATCHING_UP] = {"catching_up", "catching up",
                               "is catching up with the leader. Wait before you stop another node."},
};

const char *health_problem_code(enum api_voter_state state) {
  return problems[state].code;
}

static const char *plural_suffix(uint64_t n) {
  return n == 1 ? "" : "s";
}

/* A node without a vote cannot take over from another, so nothing has to wait for its indexes. */
static bool is_indexing_voter(const struct api_member *member) {
  return member->voter && member->is_indexing;
}

/* Appends a summary such as "size 3, 3 voters, 1 of them silent; none of the others may fail". People and
 * scripts restart the next node when it says that one may fail, so it does not say so during a build. */
static void append_summary(struct bytes *out, const struct api_view *view, uint32_t voters) {
  uint32_t unavailable = 0, silent = 0;
  if (view->has_cluster && voters == 0) {
    bytes_append_string(out, "this node has not received the list of members yet");
    return;
  }
  if (view->has_cluster) bytes_printf(out, "size %" PRIu32 ", ", view->report.size);
  bytes_printf(out, "%" PRIu32 " voter%s", voters, plural_suffix(voters));
  /* The states from this one on are problems. Each gets a clause if any voter has it. */
  for (size_t state = API_VOTER_OUT_OF_CONTACT; state < sizeof problems / sizeof *problems; state++) {
    uint32_t n = 0;
    for (size_t i = 0; i < view->members_n; i++)
      if (view->members[i].voter_state == state) n++;
    if (n == 0) continue;
    bytes_printf(out, ", %" PRIu32 "%s %s", n, unavailable == 0 ? " of them" : "",
                 problems[state].in_summary);
    unavailable += n;
    if (state == API_VOTER_OUT_OF_CONTACT) silent = n;
  }

  uint32_t indexing = 0;
  for (size_t i = 0; i < view->members_n; i++)
    if (is_indexing_voter(&view->members[i])) indexing++;
  const char *others = unavailable > 0 ? " of the others" : "";
  if (view->leader == NULL)
    bytes_append_string(out, "; no leader, so no writes");
  else if (!view->report.may_fail_known)
    bytes_append_string(out, "; only the leader knows how many voters may fail");
  else if (voters - silent <= voters / 2)
    bytes_append_string(out, "; the remaining voters are not a majority");
  else if (view->report.may_fail == 0)
    bytes_printf(out, "; none%s may fail", others);
  else if (indexing > 0)
    bytes_printf(out, "; wait until %" PRIu32 " of them %s built indexes", indexing,
                 indexing == 1 ? "has" : "have");
  else
    bytes_printf(out, "; %" PRIu32 "%s may fail", view->report.may_fail, others);
}

/* `node` is the name of the node that the finding is about, or NULL for the whole cluster. */
__attribute__((format(printf, 5, 6))) static void add_finding(struct finding_list *out, const char *code,
                                                              const char *severity, const char *node,
                                                              const char *format, ...) {
  char text[FINDING_BYTES_MAX];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(text, sizeof text, format, arguments);
  va_end(arguments);
  *ARRAY_APPEND(out->all, out->n, out->capacity) = (struct node_finding){
      .code = code, .severity = severity, .node = node, .text = memory_strndup(text, strlen(text))};
}

/* Returns the member's problem with contact or with its disk, or API_VOTER_UNKNOWN if none is known. */
static enum api_voter_state contact_or_disk_problem(const struct api_member *member) {
  if (member->up_known && !member->up) return API_VOTER_OUT_OF_CONTACT;
  if (member->storage == STORAGE_FULL) return API_VOTER_DISK_FULL;
  if (member->storage == STORAGE_HANGS) return API_VOTER_DISK_HANGS;
  return API_VOTER_UNKNOWN;
}

/* No write depends on a standby, so its trouble is a warning only once the copy has grown old. */
static void add_standby_finding(struct finding_list *out, const struct api_member *member) {
  const bool is_silent = member->up_known && !member->up;
  const bool is_old =
      member->lag_ms >= STANDBY_LAG_MS || (is_silent && member->last_contact_ms >= STANDBY_LAG_MS);
  enum api_voter_state state = contact_or_disk_problem(member);
  if (state == API_VOTER_UNKNOWN && member->storage == STORAGE_MEMORY_FULL) state = API_VOTER_MEMORY_SHORT;
  if (!member->lag_known || (!is_old && state == API_VOTER_UNKNOWN)) return;
  const char *problem = "is more than a minute behind. Check its log, and its link to the leader.";
  /* Deleting documents would not help: the standby must first take the entries that have stored them. */
  if (state == API_VOTER_MEMORY_SHORT)
    problem = "is short of memory. Give the process more memory.";
  else if (state != API_VOTER_UNKNOWN)
    problem = problems[state].in_finding;
  add_finding(out, "standby_behind", is_old ? WARNING : INFO, member->name,
              "Standby %s %s Writes do not depend on it.", member->name, problem);
}

/* This follower cannot know whether the other voter runs, so clients compare the finding with the leader's.
 */
static void add_link_finding(struct finding_list *out, const struct api_view *view,
                             const struct api_member *peer) {
  char address[ADDRESS_TEXT_MAX];
  add_finding(
      out, "link_broken", WARNING, view->name,
      "Node %s cannot connect to node %s at %s, so writes may stop when the leader fails. If %s is running, "
      "let the firewalls admit TCP and UDP between the two.",
      view->name, peer->name, address_format(&peer->address, address), peer->name);
  out->all[out->n - 1].peer = peer;
}

static void add_files_finding(struct finding_list *out, const struct api_member *member) {
  if (member->files == FILES_GONE)
    add_finding(
        out, "directory_gone", WARNING, member->name,
        "The data directory of node %s is gone, so that node stores nothing. Keep it running: it exits "
        "once the others can do without it. Move the directory back, or start the nodes that are down.",
        member->name);
  else
    add_finding(out, problems[API_VOTER_DISK_FULL].code, WARNING, member->name,
                "Node %s stores no writes until it has repaired its files. Its log says whether its disk is "
                "full, read-only or failing.",
                member->name);
}

static void add_member_findings(struct finding_list *out, const struct api_view *view,
                                const struct api_member *member, bool accepts_writes) {
  const char *name = member->name;
  if (member->refuses_leader) return; /* two_histories has the right advice */
  if (member->files != FILES_USABLE) {
    add_files_finding(out, member);
    return;
  }
  if (member->standby) {
    add_standby_finding(out, member);
    return;
  }
  /* voter_state is set only on the leader and only for voters, so check contact and disk directly first. */
  enum api_voter_state state = contact_or_disk_problem(member);
  if (state == API_VOTER_UNKNOWN) state = member->voter_state;
  /* Suggest 'coracle remove' only while writes succeed, because removing a member is itself a write. */
  if (state == API_VOTER_OUT_OF_CONTACT && accepts_writes)
    add_finding(out, problems[state].code, WARNING, name,
                "Node %s %s If it is permanently lost, run 'coracle remove %s'.", name,
                problems[state].in_finding, name);
  else if (problems[state].code != NULL)
    add_finding(out, problems[state].code, WARNING, name, "Node %s %s", name, problems[state].in_finding);
  if (member->is_unreachable) add_link_finding(out, view, member);
  if (is_indexing_voter(member))
    add_finding(out, "indexes_building", WARNING, name,
                "Node %s is building indexes, so its queries are slow. Wait before you stop another node.",
                name);
  if (!member->voter && view->report.no_vote_reason != NULL)
    add_finding(out, "no_vote", INFO, name, "Node %s has no vote: %s", name, view->report.no_vote_reason);
}

static void add_size_finding(struct finding_list *out, const struct api_view *view, uint32_t voters) {
  if (view->report.needs_resize)
    add_finding(out, "too_few_voters", WARNING, NULL,
                "Only node %s votes, so the cluster stops when that node fails. Run 'coracle resize 3' for a "
                "failover, or 'coracle resize 1' to keep one voter.",
                view->name);
  /* A new node knows no voters until it has received the list of members. */
  if (!view->has_cluster || voters == 0 || voters == view->report.size) return;
  char advice[80] = "A learner becomes a voter when it has caught up with the leader.";
  size_t nodes = 0; /* that vote, or could */
  for (size_t i = 0; i < view->members_n; i++)
    if (!view->members[i].standby) nodes++;
  if (view->report.is_forming) {
    const char *text;
    if (nodes == 1)
      text = "This node runs alone, which is enough to try Coracle. To survive the loss of a "
             "node, start two more.";
    else if (nodes == 2)
      text = "The cluster is forming. Start one more node now, and all three will vote. "
             "Ten minutes after the first node's start, that needs 'coracle resize 3'.";
    else
      text = "The cluster is forming. The new nodes will vote when they have caught up.";
    add_finding(out, "too_few_voters", INFO, NULL, "%s", text);
    return;
  }
  if (nodes < view->report.size)
    snprintf(advice, sizeof advice, "Start %zu more node%s, or run 'coracle resize'.",
             view->report.size - nodes, plural_suffix(view->report.size - nodes));
  const bool has_too_few = voters < view->report.size;
  add_finding(out, has_too_few ? "too_few_voters" : "too_many_voters", has_too_few ? WARNING : INFO, NULL,
              "The cluster has %" PRIu32 " voter%s, but should have %" PRIu32 ". %s", voters,
              plural_suffix(voters), view->report.size,
              has_too_few ? advice : "The leader will demote the extra voters to learners.");
}

static uint64_t percent_of(uint64_t bytes, uint64_t max_bytes) {
  return max_bytes > 0 ? smaller_of(100 * bytes / max_bytes, 100) : 0;
}

/* Adds the findings about this node's disk and memory, and its limit on the size of the documents. */
static void add_capacity_findings(struct finding_list *out, const struct api_view *view,
                                  const struct health_report_inputs *facts) {
  const uint64_t memory_percent =
      percent_of(view->report.memory_used_bytes, view->report.memory_accepted_bytes);
  const uint64_t data_percent = percent_of(facts->data_bytes, facts->data_bytes_max);
  const struct store_index *index = &facts->index_without_memory;
  const struct measures *measures = view->measures;
  if (facts->sees_memory && measures != NULL && view->storage != STORAGE_FULL &&
      disk_is_nearly_full(measures->disk_free_bytes, measures->disk_bytes))
    add_finding(out, "disk_nearly_full", WARNING, view->name,
                "Node %s has %" PRIu64 " of %" PRIu64
                " MiB free on its disk, and stores no writes once that is full. "
                "Free some disk space on that node. If backups are on that disk, move them, or keep fewer.",
                view->name, measures->disk_free_bytes >> 20, measures->disk_bytes >> 20);
  if (facts->sees_memory && view->snapshot_advice != NULL)
    add_finding(
        out, "no_space_for_snapshot", WARNING, view->name,
        "Node %s lacks the disk space to replace its log with a snapshot, so the log fills the disk. %s",
        view->name, facts->sees_names ? view->snapshot_advice : view->unnamed_snapshot_advice);
  if (facts->sees_memory && memory_percent >= NEARLY_FULL_PERCENT) {
    char keys[128] = "";
    if (facts->key_bytes >> 20 > 0)
      snprintf(keys, sizeof keys,
               " Idempotency keys take %" PRIu64 " MiB, and can grow to an eighth of the memory.",
               facts->key_bytes >> 20);
    add_finding(out, "memory_nearly_full", WARNING, view->name,
                "Node %s uses %" PRIu64 " %% of the %" PRIu64 " MiB of memory at which it rejects new "
                "documents.%s %s",
                view->name, memory_percent, view->report.memory_accepted_bytes >> 20, keys,
                view->memory_advice != NULL
                    ? view->memory_advice
                    : "Give the process more memory, or delete documents or indexes.");
  }
  /* Check --max-data-bytes only on a follower. A leader over its limit already reports writes_refused. */
  if (view->role != CORACLE_RAFT_LEADER && facts->data_bytes_max > 0 &&
      facts->data_bytes > facts->data_bytes_max)
    add_finding(out, "data_limit_too_low", WARNING, view->name,
                "Node %s would reject new documents if it became leader: the documents take %" PRIu64
                " bytes, and its --max-data-bytes is %" PRIu64 ". Raise that limit.",
                view->name, facts->data_bytes, facts->data_bytes_max);
  else if (data_percent >= NEARLY_FULL_PERCENT && facts->writes_refused == NULL)
    add_finding(out, "data_nearly_full", WARNING, view->name,
                "The documents take %" PRIu64 " %% of the --max-data-bytes of node %s, which is %" PRIu64
                ". Raise that limit, or delete documents.",
                data_percent, view->name, facts->data_bytes_max);
  if (view->missing_memory_bytes > 0)
    add_finding(out, "waits_for_memory", WARNING, view->name,
                "Node %s needs %" PRIu64
                " MiB more memory, and applies no writes until then. Give the process more memory.",
                view->name, view->missing_memory_bytes / 1024 / 1024 + 1);
  if (facts->indexes_without_memory_n > 0) {
    struct bytes which = {0};
    if (facts->sees_names)
      bytes_printf(&which, "the index %.*s of %.*s", (int)index->member.n, index->member.at,
                   (int)index->collection.n, index->collection.at);
    else
      bytes_append_string(&which, "an index that its log names");
    if (facts->indexes_without_memory_n > 1)
      bytes_printf(&which, ", and %zu more", facts->indexes_without_memory_n - 1);
    add_finding(out, "index_unavailable", WARNING, view->name,
                "Node %s lacks memory for %s. Queries are slower, and transactions that "
                "check by it may be rejected. Add memory, or delete documents or other indexes.",
                view->name, bytes_text(&which));
    bytes_close(&which);
  }
}

static void add_scrub_findings(struct finding_list *out, const struct api_view *view) {
  if (view->measures == NULL) return;
  const struct scrub_measures *scrub = &view->measures->scrub;
  if (scrub->damaged_n > 0)
    add_finding(out, "disk_damaged", WARNING, view->name,
                "Node %s has %" PRIu64 " damaged file%s, and may be unable to start again. Keep it running: "
                "it repairs its files once it has a leader, and disk space for a snapshot. If this lasts, "
                "run 'coracle backup %s--tokens FILE'.",
                view->name, scrub->damaged_n, plural_suffix(scrub->damaged_n),
                view->leader == NULL ? "--stale " : "");
  if (scrub->repaired_n > 0 && view->now_ms < scrub->repaired_ms + REPAIR_NOTICE_MS)
    add_finding(out, "disk_repaired", WARNING, view->name,
                "Node %s has repaired %" PRIu64 " damaged file%s, and no document was lost. Its disk may be "
                "failing. Check its log and the system log, and replace the disk if this recurs.",
                view->name, scrub->repaired_n, plural_suffix(scrub->repaired_n));
}

/* Adds the findings that only this node can make, because they concern its options and its counters. */
static void add_local_findings(struct finding_list *out, const struct api_view *view,
                               const struct health_report_inputs *facts) {
  static const char *const permissions[RIGHTS_N] = {[RIGHT_WATCH] = "see the cluster's status",
                                                    [RIGHT_READ] = "read documents",
                                                    [RIGHT_WRITE] = "read and write documents",
                                                    [RIGHT_MANAGE] = "read and write everything"};
  if (view->leader == NULL && view->report.undecrypted_n > 0)
    add_finding(out, "secret_differs", WARNING, view->name,
                "Node %s has dropped %" PRIu64 " datagram%s encrypted with a different secret. Give all "
                "nodes the same secret file, and restart the nodes whose file you changed.",
                view->name, view->report.undecrypted_n, plural_suffix(view->report.undecrypted_n));
  if (view->report.other_cluster != NULL)
    add_finding(out, "two_clusters", WARNING, view->name, "%s", view->report.other_cluster);
  if (view->report.other_history != NULL)
    add_finding(out, "two_histories", WARNING, view->name, "%s", view->report.other_history);
  if (view->report.running_copy != NULL)
    add_finding(out, "copied_node", WARNING, view->name, "%s", view->report.running_copy);
  if (view->report.stopped_copy != NULL)
    add_finding(out, "copied_node", INFO, view->name, "%s", view->report.stopped_copy);
  if (view->report.lost_entry.index != 0)
    add_finding(out, "entries_lost", WARNING, view->name,
                "Node %s has lost log entries up to %" PRIu64 ", and cannot lead until it has them again. "
                "Check its disk, unless its data directory was restored from a copy.",
                view->name, view->report.lost_entry.index);
  add_capacity_findings(out, view, facts);
  add_scrub_findings(out, view);
  const struct slice searched =
      facts->sees_names ? facts->search_without_memory : slice_of("a collection that its log names");
  if (facts->search_without_memory.n > 0)
    add_finding(out, "search_unavailable", WARNING, view->name,
                "Node %s cannot build a search index, so it rejects match in %.*s. Add memory, delete "
                "documents, or search fewer fields.",
                view->name, (int)searched.n, searched.at);
  else if (facts->search_lacks_language)
    add_finding(out, "search_unavailable", WARNING, view->name,
                "Node %s cannot build a search index, so it rejects match in that collection. It lacks the "
                "language: install the same build on all nodes.",
                view->name);
  const char *forget_advice = NULL;
  if (view->forget_lacks_space)
    forget_advice = "Free some disk space on it, for a snapshot.";
  else if (view->forget_finds_hidden)
    forget_advice = "Delete the hidden files or old copies that its log names.";
  else if (view->forget_keeps_history)
    forget_advice = "Delete the folder 'history' in its data directory.";
  if (forget_advice != NULL)
    add_finding(out, "forget_stuck", WARNING, view->name, "Node %s cannot finish 'coracle forget'. %s",
                view->name, forget_advice);
  if (view->measures != NULL && view->measures->history.lost_revision != 0)
    add_finding(out, "history_lost", INFO, view->name,
                "Node %s had no disk space to keep revision %" PRIu64 " in its history, so it cannot undo "
                "the drop or bulk change after it. Another node may. Free some disk space.",
                view->name, view->measures->history.lost_revision);
  if (facts->undo_lacks_bytes > 0)
    add_finding(out, "history_at_risk", INFO, view->name,
                "Node %s may be unable to undo a large change. Its history lacks about %" PRIu64
                " MiB of disk space for a patch of all documents. Take a backup before such a change.",
                view->name, (facts->undo_lacks_bytes >> 20) + 1);
  /* An import keeps a node busy too, so this is no warning. Only clients that manage may see tokens' names.
   */
  if (facts->is_busy)
    add_finding(out, "busy", INFO, view->name,
                "Node %s is busy, so requests may wait. Run 'coracle top' to see which ones cause the work.",
                view->name);
  if (facts->is_reachable && permissions[facts->anyone] != NULL)
    add_finding(out, "open_access", INFO, view->name,
                "Anyone who can reach the HTTP port may %s without a token. To require tokens, run "
                "'coracle token set anyone --may nothing'.",
                permissions[facts->anyone]);
}

static uint32_t count_voters(const struct api_view *view) {
  uint32_t voters = 0;
  for (size_t i = 0; i < view->members_n; i++) voters += view->members[i].voter;
  return voters;
}

/* A cluster that never had a backup gets no finding: it may be a trial, or a cache. */
static void add_backup_finding(struct finding_list *out, const struct health_report_inputs *facts) {
  const bool is_old = facts->backup_age_s > BACKUP_AGE_MAX_S;
  const uint64_t age_s = is_old ? facts->backup_age_s : facts->copy_age_s;
  const uint64_t days = age_s / SECONDS_PER_DAY, age = days < 2 ? age_s / 3600 : days;
  const char *unit = days < 2 ? "hours" : "days";
  if (is_old)
    add_finding(
        out, "backup_old", WARNING, NULL,
        "The last backup is %" PRIu64 " %s old. Run 'coracle backup FILE' now. With the package's timer, "
        "see 'journalctl -u coracle-backup', and check that one host has coracle-backup.timer enabled.",
        age, unit);
  else if (age_s > BACKUP_AGE_MAX_S)
    add_finding(out, "backup_not_copied", WARNING, NULL,
                "Backups continue, but none was copied to another host for %" PRIu64 " %s. "
                "On the host that makes them, set CORACLE_THEN in /etc/coracle/backup.env, and run "
                "'systemctl start coracle-backup'. If you no longer want copies, set CORACLE_THEN=true.",
                age, unit);
}

static void add_table_finding(struct finding_list *out, const struct health_report_inputs *facts) {
  if (facts->unfinished_tables_n == 0) return;
  const struct slice name = facts->sees_names ? facts->unfinished_table : slice_of("COLLECTION");
  struct bytes which = {0};
  if (facts->sees_names)
    bytes_printf(&which, "The table %.*s", (int)name.n, name.at);
  else
    bytes_append_string(&which, "A table");
  if (facts->unfinished_tables_n > 1)
    bytes_printf(&which, ", like %zu more,", facts->unfinished_tables_n - 1);
  add_finding(out, "table_unfinished", WARNING, NULL,
              "%s is unfinished, so queries on its new fields are refused. Unless its backfill is still "
              "running, run 'coracle schema --fill %s%.*s'.",
              bytes_text(&which), name.at[0] == '-' ? "-- " : "", (int)name.n, name.at);
  bytes_close(&which);
}

/* A client that may not see the names gets one finding for all. The note in a schema tells an undo's number,
 * but no other options. */
static void add_undo_findings(struct finding_list *out, const struct health_report_inputs *facts) {
  const size_t listed_n =
      smaller_of(facts->interim_schemas_n, facts->sees_names ? HEALTH_INTERIM_SCHEMAS_MAX : 1);
  for (size_t i = 0; i < listed_n; i++) {
    const struct slice name =
        facts->sees_names ? facts->interim_schemas[i].collection : slice_of("COLLECTION");
    const uint64_t number = facts->sees_names ? facts->interim_schemas[i].number : 0;
    struct bytes which = {0};
    if (facts->sees_names)
      bytes_printf(&which, "The collection %.*s", (int)name.n, name.at);
    else
      bytes_append_string(&which, "A collection");
    if (i + 1 == listed_n && facts->interim_schemas_n > listed_n)
      bytes_printf(&which, ", like %zu more,", facts->interim_schemas_n - listed_n);

    struct bytes remedy = {0};
    if (number != 0)
      bytes_printf(&remedy, "finish it with 'coracle undo %" PRIu64 "' on a node's host", number);
    else
      bytes_append_string(&remedy, "repeat its 'coracle undo' command, with the same options");
    add_finding(out, "undo_unfinished", WARNING, NULL,
                "%s has the interim schema of an undo, so it may lack documents, rules and indexes. Unless "
                "the undo is still running, %s.",
                bytes_text(&which), bytes_text(&remedy));
    bytes_close(&remedy);
    bytes_close(&which);
  }
}

static void add_reference_finding(struct finding_list *out, const struct health_report_inputs *facts) {
  const struct reference *r = facts->unverified_reference;
  if (r == NULL) return;
  struct bytes which = {0}, arguments = {0};
  if (facts->sees_names) {
    bytes_printf(&which, "The reference %.*s of %.*s", (int)r->field.n, r->field.at, (int)r->collection.n,
                 r->collection.at);
    if (r->collection.at[0] == '-' || r->field.at[0] == '-') bytes_append_string(&arguments, " --");
    shell_argument_append(&arguments, r->collection);
    shell_argument_append(&arguments, r->field);
  } else {
    bytes_append_string(&which, "A reference");
    bytes_append_string(&arguments, " COLLECTION FIELD");
  }
  if (facts->unverified_references_n > 1)
    bytes_printf(&which, ", like %zu more,", facts->unverified_references_n - 1);
  add_finding(out, "reference_unverified", WARNING, NULL,
              "%s is unverified, so stored documents may lack their parents. Unless its declaration or a "
              "restore is still running, run 'coracle reference --verify%s'.",
              bytes_text(&which), bytes_text(&arguments));
  bytes_close(&which);
  bytes_close(&arguments);
}

void health_list_findings(const struct api_view *view, const struct health_report_inputs *facts,
                          struct finding_list *out) {
  *out = (struct finding_list){0};
  if (facts->writes_refused != NULL)
    add_finding(out, "writes_refused", CRITICAL, NULL, "%s", facts->writes_refused);
  else if (view->leader == NULL)
    add_finding(out, "no_leader", CRITICAL, view->name, "Node %s has no leader: %s", view->name,
                view->no_leader_reason);
  for (size_t i = 0; i < view->members_n; i++)
    add_member_findings(out, view, &view->members[i], facts->writes_refused == NULL);
  add_size_finding(out, view, count_voters(view));
  if (view->report.handover_failure != NULL)
    add_finding(out, "handover_failed", INFO, view->name, "%s", view->report.handover_failure);
  add_local_findings(out, view, facts);
  add_backup_finding(out, facts);
  add_undo_findings(out, facts);
  add_table_finding(out, facts);
  add_reference_finding(out, facts);
  const uint64_t days = (facts->token_expiry_s + SECONDS_PER_DAY - 1) / SECONDS_PER_DAY;
  if (days > 0 && days <= TOKEN_NOTICE_DAYS)
    add_finding(out, "token_expires", INFO, NULL,
                "A token expires within %" PRIu64 " day%s. Run 'coracle token list' to see which one.", days,
                plural_suffix(days));
}

void health_close_findings(struct finding_list *findings) {
  for (size_t i = 0; i < findings->n; i++) free(findings->all[i].text);
  free(findings->all);
}

void health_append_json_field(struct bytes *out, const struct api_view *view,
                              const struct health_report_inputs *facts) {
  struct bytes summary = {0};
  append_summary(&summary, view, count_voters(view));
  field_open_nested(out, "health", "{");
  field_string(out, "summary", slice_of_bytes(&summary));
  bytes_close(&summary);

  struct finding_list findings;
  health_list_findings(view, facts, &findings);
  field_open_nested(out, "findings", "[");
  for (size_t i = 0; i < findings.n; i++) {
    const struct node_finding *finding = &findings.all[i];
    array_begin_object(out);
    field_text(out, "code", finding->code);
    field_text(out, "severity", finding->severity);
    if (finding->node != NULL) field_text(out, "node", finding->node);
    if (finding->peer != NULL) field_node_id(out, "peer_id", finding->peer->id);
    field_text(out, "text", finding->text);
    bytes_append_string(out, "}");
  }
  bytes_append_string(out, "]}");
  health_close_findings(&findings);
}
