/* Makes the plan of an undo from the cluster's state and a node's history. Nothing here changes anything. */
#include "cmd/undo/undo.h"

#include "api/proposals.h"
#include "cmd/undo/cut_times.h"
#include "cmd/undo/sequence.h"
#include "filter/query.h"
#include "requests/references.h"
#include "terminal/clock.h"
#include "terminal/terminal.h"

#include <inttypes.h>
#include <sodium.h>

enum { LAG_PAUSE_MS = 100 };

/* ---- The cluster and its history ---- */

static enum outcome fail(struct undo *undo, const char *text) {
  client_fail(&undo->client, "%s", text);
  return OUTCOME_FAILED;
}

static enum outcome get(struct undo *undo, const char *path) {
  const struct http_client_call call = {.method = "GET", .url = path, .timeout_ms = RETRY_ATTEMPT_MS};
  return retry_request(&undo->client, call, undo->target.timeout_ms);
}

/* Asks the cluster for its revision, id and clock. The list is a linearizable read, and needs the right to
 * read the collection. */
static enum outcome read_cluster(struct undo *undo) {
  const struct http_client_reply *reply = &undo->client.reply;
  struct cluster_view view = {0};
  struct bytes path = {0};
  const struct slice collection = undo->mistake->subject.collection;
  bytes_append_string(&path, "/v1/collections");
  if (collection.n > 0) bytes_printf(&path, "/%.*s", (int)collection.n, collection.at);
  bytes_append_string(&path, "?limit=1");
  enum outcome outcome = get(undo, bytes_text(&path));
  bytes_close(&path);
  undo->cluster_revision = reply->revision;
  undo->target.fields_since = reply->revision;
  if (outcome == OUTCOME_DONE) outcome = get(undo, "/v1/cluster");
  if (outcome != OUTCOME_DONE) return outcome;

  /* The cluster's id later selects the right data directory on this host. */
  if (undo->cluster_revision == 0 || cluster_view_parse(&view, slice_of_bytes(&reply->body)) != 0 ||
      sodium_hex2bin(undo->cluster, CLUSTER_ID_BYTES, view.cluster_id, strlen(view.cluster_id), NULL, NULL,
                     NULL) != 0)
    outcome = fail(undo, "the server does not respond like a Coracle node; check --node");

  undo->cluster_protocol = view.protocol.n;
  undo->target.clock_ms = view.clock_ms.n;
  undo->target.clock_read_ms = clock_now_ms();
  for (size_t i = 0; i < view.options_n; i++)
    if (strcmp(view.options[i].name, "max-document-bytes") == 0)
      slice_to_u64(slice_of(view.options[i].value), &undo->target.request_bytes_max);
  cluster_view_close(&view);
  return outcome;
}

/* Opens the data directory once it has the cluster's revision. A node that lags would give a wrong count. A
 * copy never catches up, so it only needs `copy_revision`; the conditions of the writes protect the rest. */
static enum outcome open_current_node(struct undo *undo, struct local_node *node, uint64_t copy_revision) {
  const uint64_t until_ms = clock_now_ms() + undo->target.timeout_ms;
  struct disk_fault fault;
  while (local_node_open(node, &undo->options->local, &undo->client, undo->cluster, &fault) == 0) {
    const uint64_t newest = past_newest(node->past);
    /* A directory counts as a copy if the user has named it, and no node has run in it during the undo. */
    undo->has_seen_node |= node->owner.in_use;
    const bool is_copy = !undo->has_seen_node && undo->options->local.data_dir != NULL;
    if (newest >= undo->cluster_revision || (is_copy && newest >= copy_revision)) {
      undo->client.error[0] = '\0';
      return OUTCOME_DONE;
    }
    /* Only opening it again shows newer revisions. The user sees this message if --timeout passes first. */
    client_fail(
        &undo->client,
        "the data directory %s ends at revision %" PRIu64 ", but the cluster is at %" PRIu64
        ". If it is a copy, take a newer one. If not, start its node and let it catch up, or run this "
        "command on another node's host",
        node->path, newest, undo->cluster_revision);
    local_node_close(node);
    if (clock_now_ms() >= until_ms) return OUTCOME_UNAVAILABLE;
    clock_pause_ms(LAG_PAUSE_MS);
  }
  return fail(undo, fault.text);
}

/* Moves the undo's cluster clock forward to `logged_ms`, the clock at that revision, plus the time since
 * then.
 *
 * A node that restarts continues from the last clock in the log, and the log has none while no document
 * expires. The sessions of a dropped collection would then come back after their deadlines. */
static void correct_cluster_clock(struct undo *undo, const struct past *past, uint64_t revision,
                                  uint64_t logged_ms) {
  struct undo_target *target = &undo->target;
  const uint64_t clock_ms = logged_ms + past_age_ms(past, revision, clock_wall_ms());
  if (target->clock_ms == 0 || clock_ms <= undo_target_clock_ms(target)) return;
  target->clock_ms = clock_ms;
  target->clock_read_ms = clock_now_ms();
}

/* ---- The plan ---- */

static enum outcome fail_for_subject(struct undo *undo) {
  client_fail(&undo->client,
              "there is no such %s, neither now nor at revision %" PRIu64
              ". Check the name, or find an earlier revision with 'coracle history'",
              undo->mistake->subject.id.n > 0 ? "document" : "collection", undo->mistake->to);
  return OUTCOME_MISSING;
}

/* Plans the return to a state: it rebuilds the documents as they were then and as they are now, and takes
 * back the differences. */
static enum outcome plan_from_states(struct undo *undo, struct past *past) {
  struct disk_fault fault;
  if (past_compare(past, &undo->mistake->subject, undo->mistake->to, &undo->then, &undo->now, &fault) != 0)
    return fail(undo, fault.text);
  /* No document at either moment suggests a misspelt name. With --delete-new, an earlier run may have deleted
   * them all. */
  if (undo->then.n + undo->now.n == 0 && !undo->rules.delete_new) return fail_for_subject(undo);
  correct_cluster_clock(undo, past, undo->mistake->to, undo->then.clock_ms);
  undo_tables_add_schema(undo->rules.tables, undo->then.schema);
  undo_tables_add_schema(undo->rules.tables, undo->now.schema);
  undo_plan_make(&undo->plan, &undo->then, &undo->now, &undo->rules, undo_target_clock_ms(&undo->target));
  /* The user is warned if a transaction has also written documents that this undo does not cover. */
  if (undo->plan.writes_n > 0)
    undo->plan.split_revision =
        past_find_split_transaction(past, &undo->mistake->subject, undo->mistake->to, undo->mistake->until);
  return OUTCOME_DONE;
}

static enum outcome fail_for_gap(struct undo *undo, uint64_t revision) {
  client_fail(&undo->client,
              "revision %" PRIu64 " is missing or damaged in this node's history, and the undo needs it. Run "
              "this on another node's host",
              revision);
  return OUTCOME_FAILED;
}

static enum outcome refuse_unnamed_bulk(struct undo *undo) {
  client_fail(
      &undo->client,
      "nothing was changed, because some of these writes do not name their request, so --only-bulk "
      "cannot tell them apart. Leave it out, and narrow the period with --where. Check it with --diff");
  return OUTCOME_INVALID;
}

/* Plans an undo that takes back the mistake's writes one by one, and keeps all others. */
static enum outcome plan_from_range(struct undo *undo, struct past *past) {
  const struct mistake *mistake = undo->mistake;
  struct undo_range *range = &undo->range;
  struct disk_fault fault;
  const bool has_declarations = mistake->has_declarations && undo->declarations.named.collections.n > 0;

  *range = (struct undo_range){.mistake = mistake, .rules = &undo->rules, .has_fillings = has_declarations};
  if (undo->is_recounted) range->own_change = write_hash_change_id(slice_of(undo->target.change_id));
  if (undo_range_follow(range, past, &fault) != 0) return fail(undo, fault.text);
  if (range->missing_revision != 0) return fail_for_gap(undo, range->missing_revision);
  if (mistake->only_bulk && range->unnamed_n > 0) return refuse_unnamed_bulk(undo);

  /* A name, number or token that matches nothing is likely a typo, so it is an error and no empty plan. */
  if (!has_declarations && !range->has_subject && mistake->subject.collection.n > 0)
    return fail_for_subject(undo);
  if (!has_declarations && range->mistakes_n == 0 &&
      (mistake->form == MISTAKE_CHANGE || mistake->token != NULL)) {
    /* The message does not repeat the name, since the user may have given the secret token instead. */
    client_fail(&undo->client, "%s. 'coracle history' shows who has written what",
                mistake->token != NULL ? "none of these writes names that token"
                                       : "that request has changed none of these documents");
    return OUTCOME_MISSING;
  }

  /* The clock decides which old versions have expired. Transactions that are too large for one request are
   * counted now, so that the user knows of them before confirming. */
  correct_cluster_clock(undo, past, range->clock_revision, range->clock_ms);
  undo_range_plan(range, &undo->plan, undo_target_clock_ms(&undo->target));
  undo->in_parts_n = undo_mark_large_groups(&undo->target, &undo->plan);
  return OUTCOME_DONE;
}

/* Without these options, the same number would take back more, or in another way. */
static bool has_own_rules(const struct undo *undo) {
  const struct undo_rules *rules = &undo->options->rules;
  /* The user may have chosen --revert-repeated at the terminal. */
  return undo->options->keep_new || rules->split_transactions || rules->include_expiring ||
         rules->keep_timestamps || rules->keep_defaults || rules->subtract != NULL ||
         undo->rules.revert_repeated;
}

/* Finds the declarations of the mistake's revisions. If the undo leaves them, they only make a remark, so an
 * error does not matter then. */
static enum outcome plan_declarations(struct undo *undo, struct past *past) {
  const struct mistake *mistake = undo->mistake;
  struct undo_declarations *d = &undo->declarations;
  struct disk_fault fault;
  undo_declarations_close(d);
  d->since = mistake->declarations_since;
  d->until = mistake->declarations_until;
  d->change = mistake_origin(mistake);
  d->number = mistake->is_whole_change && !has_own_rules(undo) ? mistake->number : 0;
  d->requests = (struct document_options){.timeout_ms = undo->target.timeout_ms, .prune = true, .fill = true};
  if (mistake->subject.id.n > 0 || mistake->token != NULL) return OUTCOME_DONE;

  const int error = undo_declarations_follow(d, past, &mistake->subject, &fault);
  if (!mistake->has_declarations)
    return error == 0 && d->missing_revision == 0 ? undo_declarations_plan(d, NULL) : OUTCOME_DONE;
  if (error != 0) return fail(undo, fault.text);
  if (d->missing_revision != 0) return fail_for_gap(undo, d->missing_revision);
  const enum outcome outcome = undo_declarations_plan(d, &undo->client);
  if (outcome == OUTCOME_DONE && undo_count_later_values(undo, past, &fault) != 0)
    return fail(undo, fault.text);
  return outcome;
}

static enum outcome plan_documents(struct undo *undo, struct past *past) {
  const struct mistake *mistake = undo->mistake;
  const struct undo_declarations *d = &undo->declarations;
  const bool has_reversals = mistake->has_declarations && d->reversals.n > 0;
  undo->from = past_newest(past);
  undo->rules.tables =
      undo_tables_new(past, has_reversals ? smaller_of(mistake->to, d->since) : mistake->to,
                      has_reversals ? &d->reversals : &(undo_reversals){0}, undo->rules.seed);
  const enum outcome outcome =
      mistake_compares_states(mistake) ? plan_from_states(undo, past) : plan_from_range(undo, past);
  if (outcome == OUTCOME_DONE) undo_tables_number_removed_fields(undo->rules.tables, past);
  if (outcome == OUTCOME_DONE) undo_list_cut_times(&undo->plan, &undo->rules);
  return outcome;
}

void undo_close_plan(struct undo *undo) {
  undo_plan_close(&undo->plan);
  undo->plan = (struct undo_plan){0};
  undo->in_parts_n = undo->named_sums.n = undo->unnamed_sums.n = 0;
  undo_range_close(&undo->range);
  past_documents_close(&undo->then);
  past_documents_close(&undo->now);
  undo_tables_free(undo->rules.tables);
  undo->rules.tables = NULL;
}

static enum outcome fail_for_ambiguity(struct undo *undo) {
  struct bytes shown = {0};
  terminal_show(slice_of_bytes(&undo->ambiguity), SIZE_MAX, &shown);
  client_fail(&undo->client, "nothing was changed, because --where selects a document in which %s",
              bytes_text(&shown));
  bytes_close(&shown);
  return OUTCOME_INVALID;
}

static bool plan_touches_timestamps(const struct undo *undo) {
  for (size_t i = 0; i < undo->plan.writes_n; i++) {
    const struct undo_write *write = &undo->plan.writes[i];
    if (undo_write_action(write) != UNDO_DELETE &&
        undo_tables_has_updated(undo->rules.tables, write->name.collection))
      return true;
  }
  return false;
}

/* The undo does not depend on this request. Without its result, the writer learns the order from the
 * cluster's refusals, which is slower, and takes a reused id for the old parent. */
static void follow_references(struct undo *undo) {
  if (undo->plan.writes_n + undo->plan.reused_ids.n < 2) return;
  struct reference_set *references = reference_set_new();
  if (request_references(&undo->client, smaller_of(undo->target.timeout_ms, RETRY_ATTEMPT_MS), references) ==
      OUTCOME_DONE)
    undo->in_parts_n += undo_plan_sequence(&undo->plan, references, &undo->rules, &undo->target);
  undo->client.error[0] = '\0';
  reference_set_release(references);
}

/* Returns true unless the user's options leave some of the mistake's writes out. */
static bool has_all_documents(const struct undo *undo) {
  const struct mistake *mistake = undo->mistake;
  return mistake->subject.collection.n == 0 && mistake->subject.tables == NULL && mistake->filter == NULL &&
         !mistake->keeps_writes && !undo->rules.keep_changed;
}

/* Checks that the plan can be written, and tells the writer how. */
static enum outcome prepare_writes(struct undo *undo) {
  if (undo->ambiguity.n > 0) return fail_for_ambiguity(undo);
  follow_references(undo);
  undo->touches_timestamps = plan_touches_timestamps(undo);
  undo->target.keeps_timestamps = undo->touches_timestamps && undo->rules.keep_timestamps;
  /* A state keeps no later write, so its undo cannot merge one. A copy may lack days of them. */
  undo->target.patches_busy_documents =
      (undo->mistake->form != MISTAKE_STATE || undo->mistake->has_declarations) && !is_from_copy(undo);
  undo->target.undone = undone_writes_of(undo->mistake);
  /* With --revert-repeated, no later undo must bring a repeated field back. */
  undo->target.undone.counted =
      undone_make_counted(undo->rules.revert_repeated ? UINT64_MAX : undo->from,
                          has_all_documents(undo) && undo->cluster_protocol >= PROTOCOL_BULK_NOTES);
  undo->target.seed = undo->rules.seed;
  return OUTCOME_DONE;
}

/* ---- The first count ---- */

/* A token for some collections would take back only a part of a change. The forecast is a read that needs the
 * permission to write. */
static enum outcome require_permissions(struct undo *undo) {
  struct slice rest = slice_of_bytes(&undo->mistake->request.collections.list), name;
  while (rest.n > 0 && query_next_item(&rest, &name)) {
    if (!past_subject_covers(&undo->mistake->subject, name)) continue;
    struct bytes path = {0};
    bytes_printf(&path, "/v1/collections/%.*s/undo/forecast", (int)name.n, name.at);
    const enum outcome outcome = get(undo, bytes_text(&path));
    bytes_close(&path);
    if (outcome == OUTCOME_UNAVAILABLE) return outcome;
    undo->client.error[0] = '\0';
    if (outcome != OUTCOME_DENIED) continue;
    client_fail(
        &undo->client,
        "nothing was changed, because the undo must write the collection %.*s, and this token may not. "
        "Use a token that may, or the cluster's secret",
        (int)name.n, name.at);
    return OUTCOME_DENIED;
  }
  return OUTCOME_DONE;
}

static enum outcome find_mistake(struct undo *undo, struct mistake *mistake, struct past *past) {
  struct bytes why = {0};
  const enum outcome outcome = mistake_find(mistake, past, &why);
  /* The user may have mistyped the number, or copied it from the manual. */
  if (outcome == OUTCOME_FAILED && mistake->form == MISTAKE_CHANGE) {
    bytes_append_string(&why, ". To list the last changes with their numbers, run: coracle undo");
    undo_append_place(undo, &why);
  }
  if (outcome != OUTCOME_DONE) fail(undo, bytes_text(&why));
  bytes_close(&why);
  if (outcome != OUTCOME_DONE) return outcome;

  if (mistake->has_declarations && undo->rules.keep_changed) {
    fail(undo, "nothing was changed, because a declaration concerns all documents, and --keep-changed would "
               "leave some out. Drop that option, or take back only documents, with --where");
    return OUTCOME_INVALID;
  }
  if (mistake->keeps_timestamps) undo->rules.keep_timestamps = true;
  undo->may_outlast_copy = mistake_origin(mistake) != NULL && past_newest(past) < undo->cluster_revision;
  return undo->options->dry_run ? OUTCOME_DONE : require_permissions(undo);
}

/* If the data directory is a copy, it must reach `copy_revision`. */
static enum outcome find_and_plan(struct undo *undo, struct mistake *mistake, uint64_t copy_revision) {
  struct local_node node;
  enum outcome outcome = open_current_node(undo, &node, copy_revision);
  if (outcome != OUTCOME_DONE) return outcome;
  outcome = find_mistake(undo, mistake, node.past);
  if (outcome == OUTCOME_DONE) outcome = plan_declarations(undo, node.past);
  if (outcome == OUTCOME_DONE) outcome = plan_documents(undo, node.past);
  if (outcome == OUTCOME_DONE) undo_find_orphans(undo, node.past);
  local_node_close(&node);
  return outcome;
}

enum outcome undo_count(struct undo *undo, struct mistake *mistake) {
  undo->mistake = mistake;
  enum outcome outcome = read_cluster(undo);
  if (outcome == OUTCOME_DONE) outcome = find_and_plan(undo, mistake, mistake_least_revision(mistake));

  /* If two states of a copy do not differ, the mistake may be newer than the copy. So the second try accepts
   * no directory that is behind the cluster. */
  if (outcome == OUTCOME_DONE && mistake_compares_states(mistake) && is_from_copy(undo) &&
      undo->plan.writes_n == 0) {
    undo_close_plan(undo);
    outcome = find_and_plan(undo, mistake, UINT64_MAX);
  }
  return outcome == OUTCOME_DONE ? prepare_writes(undo) : outcome;
}

/* ---- Further counts ---- */

/* A copy would give the same count again. But a node that was only restarting looked like a copy. */
bool undo_can_count_again(struct undo *undo) {
  struct local_node node;
  struct disk_fault fault;
  if (is_from_copy(undo) &&
      local_node_open(&node, &undo->options->local, &undo->client, undo->cluster, &fault) == 0) {
    undo->has_seen_node |= node.owner.in_use;
    local_node_close(&node);
  }
  return undo->has_seen_node || !is_from_copy(undo);
}

enum outcome undo_count_again(struct undo *undo) {
  struct local_node node;
  undo_close_plan(undo);
  enum outcome outcome = read_cluster(undo);
  if (outcome == OUTCOME_DONE)
    outcome = open_current_node(undo, &node, mistake_least_revision(undo->mistake));
  if (outcome != OUTCOME_DONE) return outcome;
  outcome = plan_documents(undo, node.past);
  local_node_close(&node);
  return outcome == OUTCOME_DONE ? prepare_writes(undo) : outcome;
}
