/* `coracle undo` puts a collection or a document back as it was. It reads both states from a node's data
 * directory, counts the differences (plan.h), asks, and writes through the running cluster (writer.h). */
#include "api/response.h"
#include "cmd/commands.h"
#include "cmd/local_node.h"
#include "cmd/undo/writer.h"
#include "terminal/clock.h"
#include "terminal/terminal.h"

#include <inttypes.h>
#include <locale.h>
#include <sodium.h>
#include <stdlib.h>
#include <unistd.h>

enum { LAG_PAUSE_MS = 100, EXAMPLE_COLUMNS = 28 };

struct undo_options {
  struct client_options client;
  struct local_node_options local;
  struct option_arguments arguments;
  const char *to;
  struct undo_rules rules;
  bool dry_run, yes;
  uint64_t timeout_s;
};

#define UNDO_FLAG(name, field)                                                                               \
  FLAG_OPTION(name, offsetof(struct undo_options, field)), .has_no_variable = true

static const struct option OPTIONS[] = {
    {
        MOMENT_OPTION("to", offsetof(struct undo_options, to)),
        .has_no_variable = true,
        .help = "The moment to go back to. It is required; 'coracle history' helps to find it.",
    },
    {
        UNDO_FLAG("keep-changed", rules.keep_changed),
        .help = "Keep the documents that were changed since then, and only bring back the deleted ones.",
    },
    {
        UNDO_FLAG("delete-new", rules.delete_new),
        .help = "Delete the documents that were created since then.",
    },
    {
        UNDO_FLAG("include-expiring", rules.include_expiring),
        .help = "Also change or delete documents that exist and expire. Do not use this on locks: a lock "
                "could get two holders.",
    },
    {UNDO_FLAG("dry-run", dry_run), .help = "Only count the documents, and write nothing."},
    {
        UNDO_FLAG("yes", yes),
        .help = "Do not ask for confirmation. Without a terminal, nothing is written unless this is given.",
    },
    LOCAL_NODE_OPTIONS(struct undo_options),
    CLIENT_OPTIONS(struct undo_options),
    RETRY_OPTION(struct undo_options, timeout_s),
};

static bool check_options(const void *values, struct bytes *why) {
  const struct undo_options *options = values;
  struct past_subject subject;
  if (!local_node_read_subject(&options->arguments, &subject, why)) return false;
  if (options->to == NULL) bytes_append_string(why, "--to is missing: give " MOMENT_FORMS);
  return options->to != NULL;
}

static const struct option_command COMMAND = {
    .name = "undo",
    .summary =
        "Puts a collection, or one document of it, back as it was at an earlier time. Run it on the host "
        "of any node. It counts the documents and asks before it writes them. The exit status is 4 if "
        "some could not be written.",
    OPTION_TABLE(OPTIONS),
    .argument = "COLLECTION [ID]",
    .argument_offset = offsetof(struct undo_options, arguments),
    .arguments_max = 2,
    .check = check_options,
};

struct undo {
  const struct undo_options *options;
  struct client client;
  struct past_subject subject;
  struct moment moment;
  uint8_t cluster[CLUSTER_ID_BYTES];
  uint64_t cluster_revision; /* it includes all writes that were acknowledged before the command began */
  struct undo_target target;
  struct past_documents then, now;
  struct undo_plan plan;
  struct undo_report report;
};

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
  bytes_printf(&path, "/v1/collections/%.*s?limit=1", (int)undo->subject.collection.n,
               undo->subject.collection.at);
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

/* Opens the data directory once it has the cluster's revision. A node that lags would give a wrong count. */
static enum outcome open_current_node(struct undo *undo, struct local_node *node) {
  const uint64_t until_ms = clock_now_ms() + undo->target.timeout_ms;
  struct disk_fault fault;
  while (local_node_open(node, &undo->options->local, undo->cluster, &fault) == 0) {
    const uint64_t newest = past_newest(node->past);
    if (newest >= undo->cluster_revision) return OUTCOME_DONE;
    client_fail(&undo->client,
                "the data directory %s ends at revision %" PRIu64 ", but the cluster is at %" PRIu64
                ". Start its node and let it catch up, or run this command on another node's host",
                node->path, newest, undo->cluster_revision);
    local_node_close(node);
    if (clock_now_ms() >= until_ms) return OUTCOME_UNAVAILABLE;
    clock_pause_ms(LAG_PAUSE_MS);
  }
  return fail(undo, fault.text);
}

/* A node that restarts continues from the last clock in the log, and the log has none while no document
 * expires. The sessions of a dropped collection would then come back after their deadlines. */
static void correct_cluster_clock(struct undo *undo, const struct past *past) {
  struct undo_target *target = &undo->target;
  const uint64_t clock_ms = undo->then.clock_ms + past_age_ms(past, undo->then.revision, clock_wall_ms());
  if (target->clock_ms == 0 || clock_ms <= undo_target_clock_ms(target)) return;
  target->clock_ms = clock_ms;
  target->clock_read_ms = clock_now_ms();
}

static enum outcome count_documents(struct undo *undo) {
  struct local_node node;
  struct disk_fault fault;
  uint64_t revision;
  if (moment_parse(undo->options->to, clock_wall_ms(), &undo->moment, &fault) != 0) {
    client_fail(&undo->client, "--to %s", fault.text); /* the clock was set since the option was checked */
    return OUTCOME_INVALID;
  }
  enum outcome outcome = read_cluster(undo);
  if (outcome == OUTCOME_DONE) outcome = open_current_node(undo, &node);
  if (outcome != OUTCOME_DONE) return outcome;
  const bool is_read =
      past_find_revision(node.past, &undo->moment, &undo->subject, &revision, &fault) == 0 &&
      past_compare(node.past, &undo->subject, revision, &undo->then, &undo->now, &fault) == 0;
  if (is_read) correct_cluster_clock(undo, node.past);
  local_node_close(&node);
  if (!is_read) return fail(undo, fault.text);
  undo->client.error[0] = '\0';

  if (undo->then.n + undo->now.n == 0 && !undo->options->rules.delete_new) {
    client_fail(&undo->client,
                "there is no such %s, neither now nor at revision %" PRIu64
                ". Check the name, or find an earlier revision with 'coracle history'",
                undo->subject.id.n > 0 ? "document" : "collection", revision);
    return OUTCOME_MISSING;
  }
  for (size_t i = 0; i < undo->then.n && undo->target.clock_ms == 0; i++)
    if (undo->then.records[i]->expires) {
      client_fail_node_too_old(&undo->client,
                               "an undo of documents that expire; give a newer one with --node");
      return OUTCOME_FAILED;
    }
  undo_plan_make(&undo->plan, &undo->then, &undo->now, &undo->options->rules,
                 undo_target_clock_ms(&undo->target));
  return OUTCOME_DONE;
}

/* ---- Output ---- */

static const struct {
  const char *field, *verb, *reason;
} ACTIONS[UNDO_ACTIONS_N] = {
    [UNDO_RESTORE] = {"restore", "restore", "deleted since"},
    [UNDO_REVERT] = {"revert", "revert", "changed since"},
    [UNDO_DELETE] = {"delete", "delete", "created since"},
    [UNDO_UNCHANGED] = {"unchanged", "keep", "unchanged"},
    [UNDO_KEEP_CHANGED] = {"keep_changed", "keep", "changed since"},
    [UNDO_KEEP_NEW] = {"keep_new", "keep", "created since; see --delete-new"},
    [UNDO_KEEP_EXPIRING] = {"keep_expiring", "keep", "expiring; see --include-expiring"},
    [UNDO_EXPIRED] = {"expired", "skip", "expired since"},
};

static const char *const RESULTS[UNDO_RESULTS_N] = {[UNDO_WRITTEN] = "written",
                                                    [UNDO_TOO_LATE] = "expired",
                                                    [UNDO_CHANGED] = "changed",
                                                    [UNDO_NOT_UNIQUE] = "not_unique",
                                                    [UNDO_REJECTED] = "rejected"};

static uint64_t count_failures(const struct undo_report *report) {
  return report->counts[UNDO_CHANGED] + report->counts[UNDO_NOT_UNIQUE] + report->counts[UNDO_REJECTED];
}

static void append_plan(const struct undo *undo, struct bytes *out) {
  struct table table = {.columns = 4, .right = "0100"};
  struct bytes ids = {0};
  if (undo->moment.is_time)
    bytes_printf(out, "%s is revision %" PRIu64 ".\n", TIME_TEXT(undo->moment.wall_ms), undo->then.revision);
  bytes_append_slice(out, undo->subject.collection);
  if (undo->subject.id.n > 0) bytes_append_string(out, "/");
  terminal_show(undo->subject.id, SIZE_MAX, out);
  bytes_printf(out, ", from revision %" PRIu64 " back to %" PRIu64 ":\n", undo->now.revision,
               undo->then.revision);
  for (size_t action = 0; action < UNDO_ACTIONS_N; action++) {
    const uint64_t n = undo->plan.counts[action];
    if (n == 0) continue;
    ids.n = 0;
    for (size_t i = 0; i < n && i < UNDO_EXAMPLES_MAX; i++) {
      if (i > 0) bytes_append_string(&ids, ", ");
      terminal_show(undo->plan.examples[action][i], EXAMPLE_COLUMNS, &ids);
    }
    table_cell(&table, "  %s", ACTIONS[action].verb);
    table_cell(&table, "%s", GROUPED(n));
    table_cell(&table, "%s", ACTIONS[action].reason);
    table_cell(&table, "%s%s", bytes_text(&ids), n > UNDO_EXAMPLES_MAX ? ", ..." : "");
  }
  table_end(&table, out);
  bytes_close(&ids);
}

static void append_report(const struct undo *undo, struct bytes *out) {
  const struct undo_report *report = &undo->report;
  const uint64_t *counts = report->counts, failures_n = count_failures(report);
  bytes_printf(out, "Written: %s of %s.\n", GROUPED(counts[UNDO_WRITTEN]), GROUPED(undo->plan.writes_n));
  if (counts[UNDO_TOO_LATE] > 0)
    bytes_printf(out, "Expired meanwhile: %s.\n", GROUPED(counts[UNDO_TOO_LATE]));
  if (failures_n > 0) bytes_printf(out, "Left as they are: %s.\n", GROUPED(failures_n));
  for (size_t i = 0; i < report->failures_n; i++) {
    bytes_append_string(out, "  ");
    terminal_show(report->failures[i].id, SIZE_MAX, out);
    bytes_append_string(out, ": ");
    terminal_show(slice_of(report->failures[i].reason), SIZE_MAX, out);
    bytes_append_string(out, "\n");
  }
  if (failures_n > report->failures_n)
    bytes_printf(out, "  and %s more\n", GROUPED(failures_n - report->failures_n));
  if (counts[UNDO_NOT_UNIQUE] > 0)
    bytes_append_string(
        out, "To free a unique value, change or delete the other document, or delete the index.\n");
}

static void print_json(const struct undo *undo) {
  struct bytes out = {0};
  bytes_append_string(&out, "{");
  field_u64(&out, "to", undo->then.revision);
  field_u64(&out, "from", undo->now.revision);
  field_open_nested(&out, "plan", "{");
  for (size_t i = 0; i < UNDO_ACTIONS_N; i++) field_u64(&out, ACTIONS[i].field, undo->plan.counts[i]);
  bytes_append_string(&out, "}");
  field_open_nested(&out, "result", "{");
  for (size_t i = 0; i < UNDO_RESULTS_N; i++) field_u64(&out, RESULTS[i], undo->report.counts[i]);
  bytes_append_string(&out, "}");
  field_open_nested(&out, "failures", "[");
  for (size_t i = 0; i < undo->report.failures_n; i++) {
    array_begin_object(&out);
    field_string(&out, "id", undo->report.failures[i].id);
    field_text(&out, "reason", undo->report.failures[i].reason);
    bytes_append_string(&out, "}");
  }
  bytes_append_string(&out, "]}");
  client_print_json(slice_of_bytes(&out));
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
  if (outcome != OUTCOME_DONE)
    bytes_printf(&text,
                 "The undo is incomplete. To count again and continue, repeat it with --to %" PRIu64 ".\n",
                 undo->then.revision);
  if (is_text)
    client_print(&text);
  else
    print_json(undo);
  bytes_close(&text);
  return outcome;
}

int undo_command(int argc, char **argv) {
  struct undo_options options = {0};
  struct undo undo = {.options = &options};
  const int status = options_read(&COMMAND, argc, argv, &options);
  if (status != OPTIONS_GO_ON) return status;
  setlocale(LC_CTYPE, "C.UTF-8");
  (void)local_node_read_subject(&options.arguments, &undo.subject, NULL); /* check_options() has checked it */
  undo.target = (struct undo_target){.collection = undo.subject.collection,
                                     .request_bytes_max = UINT64_MAX,
                                     .timeout_ms = options.timeout_s * 1000};
  client_open(&undo.client, COMMAND.name, &options.client);

  enum outcome outcome = count_documents(&undo);
  if (outcome == OUTCOME_DONE) outcome = confirm_and_write(&undo);
  if (outcome == OUTCOME_DONE && !client_flush_stdout(&undo.client)) outcome = OUTCOME_FAILED;
  client_print_error(&undo.client);

  undo_report_close(&undo.report);
  undo_plan_close(&undo.plan);
  past_documents_close(&undo.then);
  past_documents_close(&undo.now);
  client_close(&undo.client);
  return (int)outcome;
}
