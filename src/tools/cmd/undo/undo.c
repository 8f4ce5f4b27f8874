/* `coracle undo` takes back one request or a range of revisions (range.h), or puts a collection or a document
 * back as it was. It reads a node's data directory, counts the differences (plan.h), asks, and writes through
 * the running cluster (writer.h). */
#include "api/response.h"
#include "cmd/commands.h"
#include "cmd/local_node.h"
#include "cmd/timeout_option.h"
#include "cmd/undo/fields.h"
#include "cmd/undo/range.h"
#include "cmd/undo/writer.h"
#include "filter/overreach.h"
#include "terminal/clock.h"
#include "terminal/terminal.h"

#include <inttypes.h>
#include <locale.h>
#include <sodium.h>
#include <stdlib.h>
#include <unistd.h>

enum { LAG_PAUSE_MS = 100, EXAMPLE_COLUMNS = 28, PRINT_BYTES = 64 * 1024 };

struct undo_options {
  struct client_options client;
  struct local_node_options local;
  struct option_arguments arguments;
  const char *to, *until, *where;
  struct undo_rules rules;
  bool keep_new, diff, dry_run, yes;
  uint64_t change, timeout_ms;
};

#define UNDO_FLAG(name, field)                                                                               \
  FLAG_OPTION(name, offsetof(struct undo_options, field)), .has_no_variable = true

static const struct option OPTIONS[] = {
    {
        NUMBER_OPTION("change", "REVISION", offsetof(struct undo_options, change)),
        .min = 1,
        .max = INT64_MAX,
        .has_no_variable = true,
        .help = "Take back the whole request that wrote this revision, in all its collections, and keep all "
                "other writes. 'coracle history' shows the revisions.",
    },
    {
        MOMENT_OPTION("to", offsetof(struct undo_options, to)),
        .has_no_variable = true,
        .help = "Instead of --change: the moment to go back to.",
    },
    {
        MOMENT_OPTION("until", offsetof(struct undo_options, until)),
        .has_no_variable = true,
        .initial_help = "all changes since --to are taken back",
        .help = "The last moment of the mistake. Later writes stay, also those to other fields of the same "
                "documents.",
    },
    {
        TOKEN_NAME_OPTION(offsetof(struct undo_options, rules.token)),
        .help = "With --to: take back only the writes of the token with this name, in all collections unless "
                "you name one.",
    },
    {
        UNDO_FLAG("split-transactions", rules.split_transactions),
        .help = "If a document of a transaction must stay, still take back the others.",
    },
    {
        UNDO_FLAG("only-bulk", rules.only_bulk),
        .help = "With --until: take back only imports, changes by filter and drops, and keep the writes that "
                "came in between. For writes from before 'coracle upgrade --finish' this is a guess; check "
                "with --diff.",
    },
    {
        TEXT_OPTION("where", "FILTER", offsetof(struct undo_options, where)),
        .max = FILTER_BYTES_MAX,
        .allowed = "FIELD:OPERATOR=VALUE, or a filter in JSON",
        .has_no_variable = true,
        .help = "Undo only documents that matched this before they were changed or deleted, or as they were "
                "created.",
    },
    {
        UNDO_FLAG("keep-changed", rules.keep_changed),
        .help = "Keep the documents that were changed since then, and only bring back the deleted ones.",
    },
    {
        UNDO_FLAG("delete-new", rules.delete_new),
        .help = "Delete the documents that were created since then. This is the default with --change, "
                "--until and --token.",
    },
    {UNDO_FLAG("keep-new", keep_new), .help = "Keep those documents. This is the default otherwise."},
    {
        UNDO_FLAG("include-expiring", rules.include_expiring),
        .help = "Also change or delete documents that exist and expire. Do not use this on locks: a lock "
                "could get two holders.",
    },
    {UNDO_FLAG("diff", diff), .help = "First show each change, and name each document that is left."},
    {UNDO_FLAG("dry-run", dry_run), .help = "Only count the documents, and write nothing."},
    {
        UNDO_FLAG("yes", yes),
        .help = "Do not ask for confirmation. Without a terminal, nothing is written unless this is given.",
    },
    LOCAL_NODE_OPTIONS(struct undo_options),
    CLIENT_OPTIONS(struct undo_options),
    TIMEOUT_OPTION(offsetof(struct undo_options, timeout_ms)),
};

/* The caller closes the query, also after an error. */
static bool read_filter(const char *text, const struct undo_rules *rules, struct query *query,
                        struct bytes *why) {
  const struct slice filter = json_trim(slice_of(text));
  const char *equals = strchr(text, '=');
  const size_t name_n = equals != NULL ? (size_t)(equals - text) : 0;
  const bool is_json = filter.n > 0 && filter.at[0] == '{';
  if (is_json ? !undo_is_json(rules, filter) : memchr(text, ':', name_n) == NULL) {
    bytes_append_string(why, "write FIELD:OPERATOR=VALUE, such as plan:eq=pro, or a filter in valid JSON");
    return false;
  }
  if (!is_json && query_value_has_filter(slice_of(text + name_n + 1))) {
    bytes_append_string(why, "& does not join filters here. Write several in JSON, as in {\"a\":1,\"b\":2}. "
                             "If the & is a part of the value, put the value in double quotes");
    return false;
  }
  if (is_json ? !query_add_json(query, filter, why)
              : !query_add_condition(query, (struct slice){text, name_n}, slice_of(text + name_n + 1), why))
    return false;
  query_finish(query, rules->seed);
  return !query_has_mistaken_value(query, why);
}

static bool check_options(const void *values, struct bytes *why) {
  const struct undo_options *options = values;
  struct past_subject subject;
  const bool has_range = options->to != NULL || options->until != NULL || options->rules.token != NULL;
  const bool needs_subject = options->change == 0 && options->to != NULL && options->rules.token == NULL;
  if ((options->arguments.n > 0 || needs_subject) &&
      !local_node_read_subject(&options->arguments, &subject, why))
    return false;
  const size_t empty_n = why->n;
  if (options->change != 0 && (has_range || options->rules.only_bulk))
    bytes_append_string(
        why, "--change finds the writes by itself: leave out --to, --until, --token and --only-bulk");
  else if (options->change == 0 && options->to == NULL)
    bytes_append_string(why, "--change or --to is missing. 'coracle history' lists the changes, and proposes "
                             "a command. For --to, give " MOMENT_FORMS);
  else if (options->rules.only_bulk && options->until == NULL)
    bytes_append_string(why, "--only-bulk needs --until: give the last revision of the bulk change");
  else if (options->keep_new && options->rules.delete_new)
    bytes_append_string(why, "--keep-new and --delete-new contradict each other");
  return why->n == empty_n;
}

static const struct option_command COMMAND = {
    .name = "undo",
    .summary = "Takes back one request, or the changes of a collection, a document or a token between --to "
               "and --until. Run it on the host of any node. It counts the documents and asks before it "
               "writes them. The exit status is 4 if some are left as they are.",
    OPTION_TABLE(OPTIONS),
    .argument = "[COLLECTION [ID]]",
    .argument_offset = offsetof(struct undo_options, arguments),
    .arguments_max = 2,
    .check = check_options,
};

struct undo {
  const struct undo_options *options;
  struct client client;
  struct past_subject subject;
  struct undo_rules rules;
  struct moment to_moment, until_moment;
  uint8_t cluster[CLUSTER_ID_BYTES];
  uint64_t cluster_revision; /* it includes all writes that were acknowledged before the command began */
  struct undo_target target;
  uint64_t to, until, from;        /* revisions; `from` is the newest that was counted */
  struct past_documents then, now; /* unless keeps_other_writes() */
  struct undo_range range;         /* otherwise */
  struct past_request request;     /* with --change */
  struct past_survey survey;       /* without it */
  size_t in_parts_n;               /* writes of transactions that are too large for one request */
  struct undo_plan plan;
  struct undo_report report;
};

/* Returns false if the user wants whole documents back as they were. */
static bool keeps_other_writes(const struct undo_options *options) {
  return options->change != 0 || options->until != NULL || options->rules.token != NULL;
}

/* ---- Counting ---- */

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
  const struct slice collection = undo->subject.collection;
  bytes_append_string(&path, "/v1/collections");
  if (collection.n > 0) bytes_printf(&path, "/%.*s", (int)collection.n, collection.at);
  bytes_append_string(&path, "?limit=1");
  enum outcome outcome = get(undo, bytes_text(&path));
  bytes_close(&path);
  undo->cluster_revision = reply->revision;
  if (outcome == OUTCOME_DONE) outcome = get(undo, "/v1/cluster");
  if (outcome != OUTCOME_DONE) return outcome;

  if (undo->cluster_revision == 0 || cluster_view_parse(&view, slice_of_bytes(&reply->body)) != 0 ||
      sodium_hex2bin(undo->cluster, CLUSTER_ID_BYTES, view.cluster_id, strlen(view.cluster_id), NULL, NULL,
                     NULL) != 0)
    outcome = fail(undo, "the server does not respond like a Coracle node; check --node");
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
  while (local_node_open(node, &undo->options->local, undo->cluster, &fault) == 0) {
    const uint64_t newest = past_newest(node->past);
    const bool is_copy = !node->owner.in_use && undo->options->local.data_dir != NULL;
    if (newest >= undo->cluster_revision || (is_copy && newest >= copy_revision)) return OUTCOME_DONE;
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

static bool is_from_copy(const struct undo *undo) {
  return undo->from < undo->cluster_revision;
}

/* A node that restarts continues from the last clock in the log, and the log has none while no document
 * expires. The sessions of a dropped collection would then come back after their deadlines. */
static void correct_cluster_clock(struct undo *undo, const struct past *past, uint64_t revision,
                                  uint64_t logged_ms) {
  struct undo_target *target = &undo->target;
  const uint64_t clock_ms = logged_ms + past_age_ms(past, revision, clock_wall_ms());
  if (target->clock_ms == 0 || clock_ms <= undo_target_clock_ms(target)) return;
  target->clock_ms = clock_ms;
  target->clock_read_ms = clock_now_ms();
}

static enum outcome fail_for_subject(struct undo *undo) {
  client_fail(&undo->client,
              "there is no such %s, neither now nor at revision %" PRIu64
              ". Check the name, or find an earlier revision with 'coracle history'",
              undo->subject.id.n > 0 ? "document" : "collection", undo->to);
  return OUTCOME_MISSING;
}

static enum outcome compare_states(struct undo *undo, struct past *past) {
  struct disk_fault fault;
  if (past_compare(past, &undo->subject, undo->to, &undo->then, &undo->now, &fault) != 0)
    return fail(undo, fault.text);
  if (undo->then.n + undo->now.n == 0 && !undo->rules.delete_new) return fail_for_subject(undo);
  correct_cluster_clock(undo, past, undo->to, undo->then.clock_ms);
  undo_plan_make(&undo->plan, &undo->then, &undo->now, &undo->rules, undo_target_clock_ms(&undo->target));
  past_survey(past, undo->to, undo->until, &undo->survey);
  if (undo->plan.writes_n > 0) undo->plan.split_revision = undo->survey.partial_revision;
  return OUTCOME_DONE;
}

static enum outcome follow_range(struct undo *undo, struct past *past) {
  struct undo_range *range = &undo->range;
  struct disk_fault fault;
  if (undo->options->until != NULL && undo->until <= undo->to) {
    client_fail(&undo->client,
                "--until means revision %" PRIu64 ", which is not after the revision of --to, %" PRIu64
                ". --to is the moment before the mistake; 'coracle history' shows the revisions",
                undo->until, undo->to);
    return OUTCOME_INVALID;
  }
  *range = (struct undo_range){.to = undo->to, .until = undo->until, .rules = &undo->rules};
  if (undo->options->change != 0) range->collections = &undo->request.collections;
  if (undo->request.origin.change != 0) range->change = &undo->request.origin;
  if (undo->rules.token != NULL) {
    past_survey(past, undo->to, undo->until, &undo->survey);
    range->collections = &undo->survey.collections;
  }
  if (undo_range_follow(range, past, &undo->subject, &fault) != 0) return fail(undo, fault.text);
  if (range->missing_revision != 0) {
    client_fail(&undo->client,
                "revision %" PRIu64
                " is missing or damaged in this node's history, and the undo needs it. Run "
                "this on another node's host",
                range->missing_revision);
    return OUTCOME_FAILED;
  }
  if (!range->has_subject && undo->subject.collection.n > 0) return fail_for_subject(undo);
  if (range->mistakes_n == 0 && (undo->options->change != 0 || undo->rules.token != NULL)) {
    /* The message does not repeat the name, since the user may have given the secret token instead. */
    client_fail(&undo->client, "%s. 'coracle history' shows who has written what",
                undo->rules.token != NULL ? "none of these writes names that token"
                                          : "that request has changed none of these documents");
    return OUTCOME_MISSING;
  }
  correct_cluster_clock(undo, past, range->clock_revision, range->clock_ms);
  undo_range_plan(range, &undo->plan, undo_target_clock_ms(&undo->target));
  undo->in_parts_n = undo_mark_large_groups(&undo->target, &undo->plan);
  return OUTCOME_DONE;
}

/* Sets undo->to and undo->until. */
static int find_revisions(struct undo *undo, struct past *past, struct disk_fault *fault) {
  if (undo->options->change != 0) {
    const int error = past_find_request(past, undo->options->change, &undo->request, fault);
    undo->to = undo->request.first - 1;
    undo->until = undo->request.last;
    return error;
  }
  const int error = local_node_find_revision(past, &undo->to_moment, &undo->subject, &undo->to, fault);
  undo->until = past_newest(past);
  if (error != 0 || undo->options->until == NULL) return error;
  return local_node_find_revision(past, &undo->until_moment, &undo->subject, &undo->until, fault);
}

static enum outcome count_documents(struct undo *undo, uint64_t copy_revision) {
  struct local_node node;
  struct disk_fault fault;
  enum outcome outcome = open_current_node(undo, &node, copy_revision);
  if (outcome != OUTCOME_DONE) return outcome;
  undo->client.error[0] = '\0';
  const int error = find_revisions(undo, node.past, &fault);
  undo->from = past_newest(node.past);
  undo->survey = (struct past_survey){.subject = &undo->subject, .token = undo->rules.token};
  if (error != 0)
    outcome = fail(undo, fault.text);
  else if (keeps_other_writes(undo->options))
    outcome = follow_range(undo, node.past);
  else
    outcome = compare_states(undo, node.past);
  local_node_close(&node);
  return outcome;
}

static void close_plan(struct undo *undo) {
  undo_plan_close(&undo->plan);
  undo->plan = (struct undo_plan){0};
  undo_range_close(&undo->range);
  past_documents_close(&undo->then);
  past_documents_close(&undo->now);
}

static enum outcome make_plan(struct undo *undo) {
  const char *to = undo->options->to, *until = undo->options->until;
  const uint64_t now_ms = clock_wall_ms();
  struct disk_fault fault;
  /* These fail if the clock was set since the options were checked. */
  const bool has_to = to == NULL || moment_parse(to, now_ms, &undo->to_moment, &fault) == 0;
  if (!has_to || (until != NULL && moment_parse(until, now_ms, &undo->until_moment, &fault) != 0)) {
    client_fail(&undo->client, "%s %s", has_to ? "--until" : "--to", fault.text);
    return OUTCOME_INVALID;
  }
  uint64_t copy_revision = undo->options->change;
  if (to != NULL) copy_revision = until != NULL ? undo->until_moment.revision : undo->to_moment.revision + 1;
  enum outcome outcome = read_cluster(undo);
  if (outcome == OUTCOME_DONE) outcome = count_documents(undo, copy_revision);
  if (outcome == OUTCOME_DONE && !keeps_other_writes(undo->options) && is_from_copy(undo) &&
      undo->plan.writes_n == 0) {
    close_plan(undo); /* the mistake may be newer than the copy */
    outcome = count_documents(undo, UINT64_MAX);
  }
  for (size_t i = 0; i < undo->plan.writes_n && undo->target.clock_ms == 0; i++)
    if (undo->plan.writes[i].wanted.expires_ms != 0) {
      client_fail_node_too_old(&undo->client,
                               "an undo of documents that expire; give a newer one with --node");
      return OUTCOME_FAILED;
    }
  return outcome;
}

/* ---- Output ---- */

static const struct {
  const char *field, *verb, *reason, *reason_in_range;
} ACTIONS[UNDO_ACTIONS_N] = {
    [UNDO_RESTORE] = {"restore", "restore", "deleted since", "deleted then"},
    [UNDO_REVERT] = {"revert", "revert", "changed since", "changed then"},
    [UNDO_DELETE] = {"delete", "delete", "created since", "created then"},
    [UNDO_UNCHANGED] = {"unchanged", "keep", "unchanged", "nothing to take back"},
    [UNDO_KEEP_CHANGED] = {"keep_changed", "keep", "changed since", "changed then"},
    [UNDO_KEEP_NEW] = {"keep_new", "keep", "created since; see --delete-new", "created then"},
    [UNDO_KEEP_EXPIRING] = {"keep_expiring", "keep", "expiring; see --include-expiring",
                            "expiring; see --include-expiring"},
    [UNDO_EXPIRED] = {"expired", "skip", "expired since", "expired since"},
    [UNDO_KEEP_LATER] = {"keep_later", "keep", NULL, "later writes to the same fields"},
    [UNDO_KEEP_TRANSACTION] = {"keep_transaction", "keep", NULL, "their transaction stays whole"},
};

static const struct {
  const char *field, *heading;
} LISTS[UNDO_LISTS_N] = {
    [UNDO_LATER_WRITES] = {"later_writes", "These later writes stay"},
    [UNDO_KEPT_TRANSACTIONS] = {"kept_transactions",
                                "These stay with the rest of their transaction; see --split-transactions"},
    [UNDO_WRITTEN_AGAIN] =
        {"written_again", "These are reverted, though a later write may have set the same value on purpose"},
};

static const char *const RESULTS[UNDO_RESULTS_N] = {[UNDO_WRITTEN] = "written",
                                                    [UNDO_TOO_LATE] = "expired",
                                                    [UNDO_CHANGED] = "changed",
                                                    [UNDO_NOT_UNIQUE] = "not_unique",
                                                    [UNDO_REJECTED] = "rejected"};

static uint64_t count_failures(const struct undo_report *report) {
  return report->counts[UNDO_CHANGED] + report->counts[UNDO_NOT_UNIQUE] + report->counts[UNDO_REJECTED];
}

/* Prints what has gathered, so that a long list takes little memory. */
static void print_if_long(struct bytes *out) {
  if (out->n < PRINT_BYTES) return;
  client_print(out);
  out->n = 0;
}

/* The collection is left out if the user has named it. */
static void append_name(const struct undo *undo, struct undo_name name, size_t columns, struct bytes *out) {
  if (undo->subject.collection.n == 0) bytes_printf(out, "%.*s/", (int)name.collection.n, name.collection.at);
  terminal_show(name.id, columns, out);
}

static void append_value(const struct undo *undo, struct slice value, struct bytes *out) {
  if (value.at == NULL)
    bytes_append_string(out, "(none)");
  else if (undo_is_json(&undo->rules, value))
    terminal_show_json(value, out);
  else
    bytes_append_string(out, "(not valid JSON)");
}

struct difference_text {
  const struct undo *undo;
  struct bytes *out;
};

static void append_difference(void *argument, struct slice path, struct slice from, struct slice to) {
  const struct difference_text *text = argument;
  bytes_append_string(text->out, "  ");
  terminal_show(path, SIZE_MAX, text->out);
  if (path.n > 0) bytes_append_string(text->out, ": ");
  append_value(text->undo, from, text->out);
  bytes_append_string(text->out, " -> ");
  append_value(text->undo, to, text->out);
  bytes_append_string(text->out, "\n");
}

static void append_time_to_live(const struct undo *undo, uint64_t expires_ms, struct bytes *out) {
  const uint64_t seconds = seconds_until_deadline(expires_ms, undo_target_clock_ms(&undo->target));
  bytes_printf(out, "%s%s", seconds > 0 ? GROUPED(seconds) : "(none)", seconds > 0 ? " s" : "");
}

static void print_differences(const struct undo *undo) {
  struct bytes out = {0};
  struct difference_text text = {undo, &out};
  for (size_t i = 0; i < undo->plan.writes_n; i++) {
    const struct undo_write *write = &undo->plan.writes[i];
    const struct undo_version now = undo_version_of(write->now), wanted = write->wanted;
    const enum undo_action action = undo_write_action(write);
    bytes_printf(&out, "%s ", ACTIONS[action].verb);
    append_name(undo, write->name, SIZE_MAX, &out);
    bytes_append_string(&out, "\n");
    if (action == UNDO_REVERT && undo_is_json(&undo->rules, now.body) &&
        undo_is_json(&undo->rules, wanted.body))
      fields_compare(now.body, wanted.body, &(struct field_visitor){append_difference, &text});
    else
      append_difference(&text, (struct slice){0}, now.body, wanted.body);
    if (action != UNDO_DELETE && !undo_has_deadline(wanted.expires_ms, now.expires_ms)) {
      bytes_append_string(&out, "  (time to live): ");
      append_time_to_live(undo, now.expires_ms, &out);
      bytes_append_string(&out, " -> ");
      append_time_to_live(undo, wanted.expires_ms, &out);
      bytes_append_string(&out, "\n");
    }
    print_if_long(&out);
  }
  if (undo->plan.writes_n > 0) bytes_append_string(&out, "\n");
  client_print(&out);
  bytes_close(&out);
}

static void append_reason(const struct undo *undo, struct undo_name name, const char *reason,
                          struct bytes *out) {
  bytes_append_string(out, "  ");
  append_name(undo, name, SIZE_MAX, out);
  bytes_append_string(out, ": ");
  terminal_show(slice_of(reason), SIZE_MAX, out);
  bytes_append_string(out, "\n");
}

static size_t count_shown(const struct undo *undo, const struct undo_notes *notes) {
  return undo->options->diff ? notes->n : smaller_of(notes->n, UNDO_FAILURES_MAX);
}

static void append_lists(const struct undo *undo, struct bytes *out) {
  for (size_t list = 0; list < UNDO_LISTS_N; list++) {
    const struct undo_notes *notes = &undo->plan.lists[list];
    const size_t shown_n = count_shown(undo, notes);
    if (notes->n > 0) bytes_printf(out, "%s:\n", LISTS[list].heading);
    for (size_t i = 0; i < shown_n; i++) append_reason(undo, notes->all[i].name, notes->all[i].reason, out);
    if (notes->n > shown_n)
      bytes_printf(out, "  and %s more; --diff names all\n", GROUPED(notes->n - shown_n));
  }
}

/* Returns true if the history cannot tell all writes of the change or the token. */
static bool may_miss_writes(const struct undo *undo) {
  return undo->request.may_have_more || (undo->rules.token != NULL && undo->range.unnamed_n > 0);
}

/* Appends what the user should know beside the counts. */
static void append_remarks(const struct undo *undo, struct bytes *out) {
  if (undo->plan.split_revision != 0)
    bytes_printf(out,
                 "This splits transactions, such as that of revision %" PRIu64
                 ": their writes to other documents stay. --change or --token, without a collection or a "
                 "filter, takes them back whole.\n",
                 undo->plan.split_revision);
  if (undo->in_parts_n > 0)
    bytes_printf(
        out,
        "The transactions of %s documents are too large to take back in one request. They are checked whole, "
        "and then written in parts, restorations first. Readers may see them half done.\n",
        GROUPED(undo->in_parts_n));
  if (may_miss_writes(undo))
    bytes_append_string(out, "This may be only a part of the mistake: some revisions are missing in this "
                             "node's history, or do not name their request. Another node may have more.\n");
  if (undo->range.others_n > 0 && undo->rules.only_bulk)
    bytes_printf(out, "Other writes in these revisions, which stay: %s.\n", GROUPED(undo->range.others_n));
  else if (undo->range.others_n > 0 && undo->range.bulk_n > 0)
    bytes_printf(out,
                 "Beside a bulk change, this takes back other writes in these revisions: %s. --only-bulk "
                 "keeps them.\n",
                 GROUPED(undo->range.others_n));
  if (is_from_copy(undo))
    bytes_printf(out,
                 "The data directory ends at revision %" PRIu64 ", and the cluster is at %" PRIu64
                 ". Documents that were written in between stay as they are.\n",
                 undo->from, undo->cluster_revision);
}

static void append_heading(const struct undo *undo, struct bytes *out) {
  const struct command_origin *origin = &undo->request.origin;
  const char *part = "";
  if (undo->options->change != 0) part = "its writes in ";
  if (undo->rules.token != NULL) part = "that token's writes in ";
  if (undo->to_moment.is_time)
    bytes_printf(out, "%s is revision %" PRIu64 ".\n", TIME_TEXT(undo->to_moment.wall_ms), undo->to);
  if (undo->until_moment.is_time)
    bytes_printf(out, "%s is revision %" PRIu64 ".\n", TIME_TEXT(undo->until_moment.wall_ms), undo->until);
  if (origin->kind != ORIGIN_NONE) {
    bytes_printf(out, "Revision %" PRIu64 " belongs to the %s by ", undo->options->change,
                 origin_kind_name(origin->kind));
    terminal_show(past_token_of(origin), SIZE_MAX, out);
    bytes_append_string(out, ".\n");
  }
  if (undo->subject.collection.n == 0) bytes_append_string(out, "All collections");
  bytes_append_slice(out, undo->subject.collection);
  if (undo->subject.id.n > 0) bytes_append_string(out, "/");
  terminal_show(undo->subject.id, SIZE_MAX, out);
  if (!keeps_other_writes(undo->options))
    bytes_printf(out, ", from revision %" PRIu64 " back to %" PRIu64 ":\n", undo->from, undo->to);
  else if (undo->until == undo->to + 1)
    bytes_printf(out, ", taking back revision %" PRIu64 ":\n", undo->until);
  else
    bytes_printf(out, ", taking back %srevisions %" PRIu64 " to %" PRIu64 ":\n", part, undo->to + 1,
                 undo->until);
}

static void append_plan(const struct undo *undo, struct bytes *out) {
  const bool is_range = keeps_other_writes(undo->options);
  struct table table = {.columns = 4, .right = "0100"};
  struct bytes ids = {0};
  append_heading(undo, out);
  for (size_t action = 0; action < UNDO_ACTIONS_N; action++) {
    const uint64_t n = undo->plan.counts[action];
    if (n == 0) continue;
    ids.n = 0;
    for (size_t i = 0; i < n && i < UNDO_EXAMPLES_MAX; i++) {
      if (i > 0) bytes_append_string(&ids, ", ");
      append_name(undo, undo->plan.examples[action][i], EXAMPLE_COLUMNS, &ids);
    }
    table_cell(&table, "  %s", ACTIONS[action].verb);
    table_cell(&table, "%s", GROUPED(n));
    table_cell(&table, "%s", is_range ? ACTIONS[action].reason_in_range : ACTIONS[action].reason);
    table_cell(&table, "%s%s", bytes_text(&ids), n > UNDO_EXAMPLES_MAX ? ", ..." : "");
  }
  table_end(&table, out);
  bytes_close(&ids);
  append_lists(undo, out);
  append_remarks(undo, out);
}

static void append_report(const struct undo *undo, struct bytes *out) {
  const struct undo_report *report = &undo->report;
  const uint64_t *counts = report->counts, failures_n = count_failures(report);
  bytes_printf(out, "Written: %s of %s.\n", GROUPED(counts[UNDO_WRITTEN]), GROUPED(undo->plan.writes_n));
  if (counts[UNDO_TOO_LATE] > 0)
    bytes_printf(out, "Expired meanwhile: %s.\n", GROUPED(counts[UNDO_TOO_LATE]));
  if (failures_n > 0) bytes_printf(out, "Left as they are: %s.\n", GROUPED(failures_n));
  for (size_t i = 0; i < report->failures_n; i++)
    append_reason(undo, report->failures[i].name, report->failures[i].reason, out);
  if (failures_n > report->failures_n)
    bytes_printf(out, "  and %s more\n", GROUPED(failures_n - report->failures_n));
  if (counts[UNDO_NOT_UNIQUE] > 0)
    bytes_append_string(
        out, "To free a unique value, change or delete the other document, or delete the index.\n");
}

/* The advice names the end of the count, so the second run takes back no write that has come since. */
static void append_advice(const struct undo *undo, struct bytes *out) {
  const struct undo_rules *rules = &undo->rules;
  bytes_printf(out, "The undo is incomplete. To count again and continue, %srepeat it with",
               is_from_copy(undo) ? "take a new copy and " : "");
  if (undo->options->change != 0)
    bytes_printf(out, " --change %" PRIu64, undo->options->change);
  else
    bytes_printf(out, " --to %" PRIu64 " --until %" PRIu64, undo->to, undo->until);
  if (rules->only_bulk) bytes_append_string(out, " --only-bulk");
  if (rules->keep_changed) bytes_append_string(out, " --keep-changed");
  if (!rules->delete_new) bytes_append_string(out, " --keep-new");
  if (rules->include_expiring) bytes_append_string(out, " --include-expiring");
  if (rules->split_transactions || !keeps_other_writes(undo->options))
    bytes_append_string(out, " --split-transactions");
  if (rules->token != NULL) {
    bytes_append_string(out, " --token");
    append_shell_word(out, slice_of(rules->token));
  }
  if (rules->where != NULL) {
    bytes_append_string(out, " --where");
    append_shell_word(out, slice_of(undo->options->where));
  }
  bytes_append_string(out, "\n");
}

static void append_json_name(const struct undo *undo, struct undo_name name, struct bytes *out) {
  if (undo->subject.collection.n == 0) field_string(out, "collection", name.collection);
  field_string(out, "id", name.id);
}

static void append_json_reason(const struct undo *undo, struct undo_name name, const char *reason,
                               struct bytes *out) {
  array_begin_object(out);
  append_json_name(undo, name, out);
  field_text(out, "reason", reason);
  bytes_append_string(out, "}");
}

static void append_json_version(const struct undo *undo, const char *name, struct undo_version version,
                                struct bytes *out) {
  if (version.body.at == NULL) return;
  field_open_nested(out, name, "{");
  field_name(out, "document");
  bytes_append_slice(out, undo_is_json(&undo->rules, version.body) ? version.body : slice_of("null"));
  if (version.expires_ms != 0)
    field_u64(out, "expires_in",
              seconds_until_deadline(version.expires_ms, undo_target_clock_ms(&undo->target)));
  bytes_append_string(out, "}");
}

static void append_json_changes(const struct undo *undo, struct bytes *out) {
  struct bytes change = {0};
  bytes_append_string(out, ",\"changes\":[");
  for (size_t i = 0; i < undo->plan.writes_n; i++) {
    const struct undo_write *write = &undo->plan.writes[i];
    change.n = 0;
    bytes_append_string(&change, "{");
    append_json_name(undo, write->name, &change);
    field_text(&change, "action", ACTIONS[undo_write_action(write)].field);
    append_json_version(undo, "from", undo_version_of(write->now), &change);
    append_json_version(undo, "to", write->wanted, &change);
    bytes_append_string(&change, "}");
    if (i > 0) bytes_append_string(out, ",");
    terminal_show_json(slice_of_bytes(&change), out);
    print_if_long(out);
  }
  bytes_append_string(out, "]");
  bytes_close(&change);
}

static void print_json(const struct undo *undo) {
  struct bytes out = {0};
  bytes_append_string(&out, "{");
  field_u64(&out, "to", undo->to);
  field_u64(&out, "until", undo->until);
  field_u64(&out, "from", undo->from);
  field_open_nested(&out, "plan", "{");
  for (size_t i = 0; i < UNDO_ACTIONS_N; i++) field_u64(&out, ACTIONS[i].field, undo->plan.counts[i]);
  bytes_append_string(&out, "}");
  field_open_nested(&out, "result", "{");
  for (size_t i = 0; i < UNDO_RESULTS_N; i++) field_u64(&out, RESULTS[i], undo->report.counts[i]);
  bytes_append_string(&out, "}");
  field_open_nested(&out, "failures", "[");
  for (size_t i = 0; i < undo->report.failures_n; i++)
    append_json_reason(undo, undo->report.failures[i].name, undo->report.failures[i].reason, &out);
  bytes_append_string(&out, "]");
  for (size_t list = 0; list < UNDO_LISTS_N; list++) {
    const struct undo_notes *notes = &undo->plan.lists[list];
    field_open_nested(&out, LISTS[list].field, "[");
    for (size_t i = 0; i < count_shown(undo, notes); i++)
      append_json_reason(undo, notes->all[i].name, notes->all[i].reason, &out);
    bytes_append_string(&out, "]");
  }
  field_bool(&out, "splits_transactions", undo->plan.split_revision != 0);
  field_bool(&out, "in_parts", undo->in_parts_n > 0);
  field_bool(&out, "may_miss_writes", may_miss_writes(undo));
  bytes_append_string(&out, "}");

  struct bytes shown = {0};
  terminal_show_json(slice_of_bytes(&out), &shown);
  shown.n--; /* the closing brace */
  if (undo->options->diff) append_json_changes(undo, &shown);
  bytes_append_string(&shown, "}\n");
  client_print(&shown);
  bytes_close(&shown);
  bytes_close(&out);
}

/* ---- The command ---- */

static bool confirm(struct undo *undo, const char *text) {
  if (undo->options->yes) return true;
  if (isatty(STDIN_FILENO) && isatty(STDERR_FILENO)) return client_confirm(&undo->client, text);
  return client_fail(&undo->client, "cannot ask for confirmation without a terminal, so nothing was changed; "
                                    "pass --yes to write these documents");
}

static enum outcome confirm_and_write(struct undo *undo) {
  const bool is_text = undo->options->client.output == CLIENT_TEXT;
  enum outcome outcome = OUTCOME_DONE;
  struct bytes text = {0};
  if (is_text && undo->options->diff) print_differences(undo);
  append_plan(undo, &text);
  if (is_text) client_print(&text);
  const bool writes = undo->plan.writes_n > 0 && !undo->options->dry_run;
  if (writes && !confirm(undo, is_text && isatty(STDOUT_FILENO) ? "" : bytes_text(&text))) {
    bytes_close(&text);
    return OUTCOME_FAILED;
  }

  text.n = 0;
  if (writes) {
    outcome = undo_write_plan(&undo->client, &undo->target, &undo->plan, &undo->report);
    append_report(undo, &text);
  } else {
    bytes_append_string(&text, undo->plan.writes_n > 0 ? "This is a dry run, so nothing was changed.\n"
                                                       : "There is nothing to write.\n");
  }
  if (outcome == OUTCOME_DONE && count_failures(&undo->report) > 0) outcome = OUTCOME_CONFLICT;
  if (outcome != OUTCOME_DONE) append_advice(undo, &text);
  const uint64_t *counts = undo->plan.counts;
  const uint64_t left_n =
      counts[UNDO_KEEP_LATER] + counts[UNDO_KEEP_TRANSACTION] + counts[UNDO_KEEP_EXPIRING];
  if (outcome == OUTCOME_DONE && keeps_other_writes(undo->options) && !undo->options->dry_run &&
      (left_n > 0 || may_miss_writes(undo)))
    outcome = OUTCOME_CONFLICT;
  if (is_text)
    client_print(&text);
  else
    print_json(undo);
  bytes_close(&text);
  return outcome;
}

/* Sets undo->rules. The query and its judge must outlive them. */
static enum outcome read_rules(struct undo *undo, struct query *query, struct judge *where) {
  const struct undo_options *options = undo->options;
  struct bytes why = {0}, shown = {0};
  undo->rules = options->rules;
  if (keeps_other_writes(options)) undo->rules.delete_new = !options->keep_new;
  if (sodium_init() < 0) return fail(undo, "cannot initialize libsodium");
  randombytes_buf(undo->rules.seed, sizeof undo->rules.seed);
  if (options->where == NULL) return OUTCOME_DONE;

  const bool is_valid = read_filter(options->where, &undo->rules, query, &why);
  terminal_show(slice_of_bytes(&why), SIZE_MAX, &shown);
  if (!is_valid) client_fail(&undo->client, "--where is not a filter: %s", bytes_text(&shown));
  bytes_close(&why);
  bytes_close(&shown);
  undo->rules.where = where;
  return is_valid ? OUTCOME_DONE : OUTCOME_INVALID;
}

int undo_command(int argc, char **argv) {
  struct undo_options options = {0};
  struct undo undo = {.options = &options};
  const int status = options_read(&COMMAND, argc, argv, &options);
  if (status != OPTIONS_GO_ON) return status;
  setlocale(LC_CTYPE, "C.UTF-8");
  /* check_options() has accepted the arguments. */
  if (options.arguments.n > 0) (void)local_node_read_subject(&options.arguments, &undo.subject, NULL);
  undo.target = (struct undo_target){.request_bytes_max = UINT64_MAX, .timeout_ms = options.timeout_ms};
  client_open(&undo.client, COMMAND.name, &options.client);

  struct query query = {0};
  struct judge where = {.query = &query};
  enum outcome outcome = read_rules(&undo, &query, &where);
  if (outcome == OUTCOME_DONE) outcome = make_plan(&undo);
  if (outcome == OUTCOME_DONE) outcome = confirm_and_write(&undo);
  if (outcome == OUTCOME_DONE && !client_flush_stdout(&undo.client)) outcome = OUTCOME_FAILED;
  client_print_error(&undo.client);

  undo_report_close(&undo.report);
  close_plan(&undo);
  judge_close(&where);
  query_close(&query);
  client_close(&undo.client);
  return (int)outcome;
}
