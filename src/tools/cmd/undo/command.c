/* `coracle undo` takes back a mistake (mistake.h). It reads a node's data directory, counts the differences
 * (count.c), asks, and writes through the running cluster (writer.h). It may take declarations back too
 * (declarations.h). */
#include "cmd/undo/undo.h"

#include "cmd/commands.h"
#include "cmd/help/texts.h"
#include "filter/query.h"
#include "requests/timeout_option.h"
#include "terminal/question.h"
#include "terminal/signals.h"
#include "terminal/terminal.h"

#include <inttypes.h>
#include <sodium.h>
#include <unistd.h>

enum { RECOUNTS_MAX = 10 };

#define UNDO_FLAG(name, field)                                                                               \
  FLAG_OPTION(name, offsetof(struct undo_options, field)), .has_no_variable = true

static const struct option OPTIONS[] = {
    {
        MOMENT_OPTION("to", offsetof(struct undo_options, mistake.to)),
        .has_no_variable = true,
        .help = "Instead of NUMBER: the moment to go back to.",
    },
    {
        MOMENT_OPTION("until", offsetof(struct undo_options, mistake.until)),
        .has_no_variable = true,
        .initial_help = "all changes since --to are taken back",
        .help = "The last moment of the mistake. Later writes stay, also those to other fields of the same "
                "documents.",
    },
    {
        TOKEN_NAME_OPTION(offsetof(struct undo_options, mistake.token)),
        .help = "With --to: take back only the writes of the token with this name, in all collections unless "
                "you name one.",
    },
    {
        TEXT_OPTION("tables", "NAME,...", offsetof(struct undo_options, mistake.tables)),
        .max = 64 * 1024,
        .has_no_variable = true,
        .help = "Instead of COLLECTION: take back only the changes of these collections.",
    },
    {
        UNDO_FLAG("declarations", mistake.declarations),
        .help = "With --to: also take back the schemas, indexes, searches and references of these revisions, "
                "unless they were changed again. A removed field gets its values back, and a renamed one its "
                "name.",
    },
    {
        UNDO_FLAG("keep-writes", mistake.keep_writes),
        .help = "With NUMBER or --declarations: take back only declarations, and keep all writes of clients.",
    },
    {
        UNDO_FLAG("delete-later-values", delete_later_values),
        .help = "With --yes: remove a new field, or cut microseconds, even if clients have written such "
                "values since. Otherwise nothing is changed then.",
    },
    {
        UNDO_FLAG("skip-lost-values", skip_lost_values),
        .help = "With --yes: write documents without the old values of a field that was removed and declared "
                "again. Otherwise nothing is changed then.",
    },
    {
        UNDO_FLAG("revert-repeated", rules.revert_repeated),
        .help = "Also take back the fields that still have the mistake's value, although a later write may "
                "have meant it.",
    },
    {
        TEXT_OPTION("subtract", "FIELD,...", offsetof(struct undo_options, rules.subtract)),
        .max = 64 * 1024,
        .is_list = true,
        .has_no_variable = true,
        .help = "Subtract the mistake from these fields, if later writes have only incremented them. This "
                "suits a balance, but no counter that hands out numbers.",
    },
    {
        UNDO_FLAG("split-transactions", rules.split_transactions),
        .help = "If a document of a transaction must stay, still take back the others.",
    },
    {
        UNDO_FLAG("only-bulk", mistake.only_bulk),
        .help = "With --until: take back only imports, bulk updates, bulk deletes, drops and requests with a "
                "change id, and keep the writes that came in between.",
    },
    {
        TEXT_OPTION("where", "FILTER", offsetof(struct undo_options, mistake.where)),
        .max = FILTER_BYTES_MAX,
        .allowed = "FIELD:OPERATOR=VALUE, or a filter in JSON",
        .has_no_variable = true,
        .help = "Undo only documents that matched this before they were changed or deleted, or as they were "
                "created. With NUMBER, its declarations stay.",
    },
    {
        UNDO_FLAG("keep-changed", rules.keep_changed),
        .help = "Keep the documents that were changed since then, and only bring back the deleted ones.",
    },
    {
        UNDO_FLAG("delete-new", rules.delete_new),
        .help = "Delete the documents that were created since then. This is the default with NUMBER, "
                "--until and --token.",
    },
    {UNDO_FLAG("keep-new", keep_new), .help = "Keep those documents. This is the default otherwise."},
    {
        UNDO_FLAG("include-expiring", rules.include_expiring),
        .help = "Also change or delete documents that exist and expire. Do not use this on locks: a lock "
                "could get two holders.",
    },
    {
        UNDO_FLAG("keep-timestamps", rules.keep_timestamps),
        .help = "Do not set a table's 'updated' timestamps: a deleted document comes back with its old time, "
                "and a changed one keeps the time that it has now.",
    },
    {
        UNDO_FLAG("keep-defaults", rules.keep_defaults),
        .help = "Give old documents a table's defaults even if its schema has been removed, "
                "so that the table can be declared again.",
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

/* Returns false, and appends the first reason, if the command's arguments and options do not fit together. */
static bool check_options(const void *values, struct bytes *why) {
  const struct undo_options *options = values;
  const char *fault = NULL;
  if (options->keep_new && options->rules.delete_new)
    fault = "--keep-new and --delete-new contradict each other";
  if (options->delete_later_values && !mistake_may_have_declarations(&options->mistake))
    fault = "--delete-later-values needs --declarations, or a NUMBER without --where";
  if (fault != NULL) bytes_append_string(why, fault);
  return fault == NULL && (mistake_is_missing(&options->mistake) || mistake_check(&options->mistake, why));
}

static const struct option_command COMMAND = {
    .name = "undo",
    .help = &UNDO_HELP,
    .summary =
        "Takes back the whole change that has written the revision NUMBER, with its declarations, and keeps "
        "all other writes. Without arguments, it lists the last changes and their numbers. With --to and "
        "--until, it takes back the writes of a period. With --to alone, it puts a collection or a document "
        "back as it was. "
        "Run it on the host of any node. It counts the documents and asks before it "
        "writes them. The exit status is 4 if some are left as they are.",
    OPTION_TABLE(OPTIONS),
    .argument = "[NUMBER | COLLECTION [ID]]",
    .argument_offset = offsetof(struct undo_options, mistake.arguments),
    .arguments_max = 2,
    .check = check_options,
};

static bool is_at_terminal(void) {
  return isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

static bool confirm(struct undo *undo) {
  if (undo->options->yes) return true;
  if (is_at_terminal()) return client_confirm(&undo->client, "");
  return client_fail(&undo->client,
                     "cannot ask for confirmation without a terminal, so nothing was changed; "
                     "pass --yes to %s",
                     changes_declarations(undo) ? "make these changes" : "write these documents");
}

static bool has_changes(const struct undo *undo) {
  return undo->plan.writes_n > 0 || changes_declarations(undo);
}

static bool may_ask(const struct undo *undo) {
  return !undo->options->yes && !undo->options->dry_run && is_at_terminal();
}

/* Prints the plan, unless the output is JSON. */
static void show_plan(struct undo *undo) {
  const bool is_text = undo->options->client.output == CLIENT_TEXT;
  struct bytes plan = {0};
  undo_declarations_describe(&undo->declarations, undo->mistake->has_declarations ? &undo->plan : NULL);
  if (is_text && undo->options->diff) undo_print_differences(undo);
  undo_append_plan(undo, &plan);
  if (is_text) client_print(&plan);

  /* A question needs the plan, also if the user has not just seen it. */
  const bool was_seen = is_text && isatty(STDOUT_FILENO);
  if (!was_seen && may_ask(undo) && (has_changes(undo) || undo->plan.repeated_n > 0))
    fputs(bytes_text(&plan), stderr);
  bytes_close(&plan);
}

/* Returns true if the user at the terminal chooses --revert-repeated. */
static bool ask_about_repeated_fields(const struct undo *undo) {
  const uint64_t n = undo->plan.repeated_n;
  if (n == 0 || !may_ask(undo)) return false;
  fprintf(stderr, "In %s document%s, a later write may have meant the mistake's value.\n", GROUPED(n),
          n == 1 ? "" : "s");
  return question_confirm("Revert those fields too?", QUESTION_DEFAULT_NO);
}

/* Makes the changes of declarations that the documents need first. */
static enum outcome begin_declarations(struct undo *undo) {
  bool outdates_plan = false;
  const enum outcome outcome =
      undo_declarations_begin(&undo->declarations, &undo->client, &undo->plan, &undo->rules, &outdates_plan);
  if (outcome != OUTCOME_DONE || !outdates_plan) return outcome;
  return undo_count_again(undo);
}

/* Counts the documents again, and writes those that are left. */
static enum outcome write_again(struct undo *undo) {
  undo_keep_first_count(undo);
  undo->written_before_n = undo->report.counts[UNDO_WRITTEN];
  undo_report_continue(&undo->report);
  const enum outcome outcome = undo_count_again(undo);
  if (outcome != OUTCOME_DONE || undo->plan.writes_n == 0) return outcome;
  return undo_write_plan(&undo->client, &undo->target, &undo->plan, &undo->report);
}

static bool needs_another_count(const struct undo *undo) {
  /* Only the history tells whether the writes that have made a document busy have set or incremented a field.
   */
  if (undo->report.has_busy_documents) return true;
  /* The old table would fill its default into a document that another client's write has kept from getting
   * its value back. */
  return undo->mistake->has_declarations && undo->report.counts[UNDO_CHANGED] > 0;
}

static enum outcome write_documents(struct undo *undo, struct bytes *out) {
  if (undo->plan.writes_n == 0) return OUTCOME_DONE;
  enum outcome outcome = undo_write_plan(&undo->client, &undo->target, &undo->plan, &undo->report);
  for (int i = 0; i < RECOUNTS_MAX && outcome == OUTCOME_DONE; i++) {
    if (!needs_another_count(undo) || !undo_can_count_again(undo)) break;
    outcome = write_again(undo);
  }
  undo_append_report(undo, out);
  return outcome;
}

/* Gives the undo's documents and declarations one change id, so that one number takes it back too. */
static void begin_change(struct undo *undo) {
  /* A mark in the change id tells later undos that this one takes back no other undo. */
  const bool takes_back_only_ordinary_writes =
      !mistake_compares_states(undo->mistake) && !undo->range.takes_back_undo;
  undo_make_change_id(takes_back_only_ordinary_writes, undo->target.change_id);

  _Static_assert(sizeof undo->client.change.id == sizeof undo->target.change_id, "it is copied whole");
  memcpy(undo->client.change.id, undo->target.change_id, sizeof undo->client.change.id);
  undo->client.change.is_undo = true;
}

/* Makes the plan's changes, and appends the report. If some are left, it also appends how to continue. */
static enum outcome write_and_report(struct undo *undo, struct bytes *out) {
  const bool has_declarations = changes_declarations(undo);
  begin_change(undo);
  enum outcome outcome = has_declarations ? begin_declarations(undo) : OUTCOME_DONE;
  if (outcome == OUTCOME_DONE) outcome = write_documents(undo, out);
  if (outcome == OUTCOME_DONE && has_declarations) {
    signals_reset_interrupts(); /* a declaration may take long, and is safe to break off */
    outcome = undo_declarations_finish(&undo->declarations, &undo->client);
    if (outcome == OUTCOME_DONE) undo_append_declarations_report(undo, out);
  }
  if (outcome == OUTCOME_DONE && count_failures(&undo->report) + undo->declarations.failures.n > 0)
    outcome = OUTCOME_CONFLICT;
  /* The last patches may have overwritten a repeated value, which only another count would find. */
  if (outcome == OUTCOME_DONE && undo->report.has_busy_documents) outcome = OUTCOME_CONFLICT;
  undo_append_written_documents(undo, out);
  if (outcome != OUTCOME_DONE) undo_append_advice(undo, out);
  return outcome;
}

static bool plan_leaves_part_of_mistake(const struct undo *undo) {
  const uint64_t *counts = undo->plan.counts;
  const uint64_t left_n =
      counts[UNDO_KEEP_LATER] + counts[UNDO_KEEP_TRANSACTION] + counts[UNDO_KEEP_EXPIRING];
  if (undo->mistake->has_declarations && undo->declarations.kept.n > 0) return true;
  if (leaves_values_lost(undo)) return true;
  return undo->mistake->form != MISTAKE_STATE && (left_n > 0 || may_miss_writes(undo));
}

/* --yes was given before the plan was known, so it does not cover the loss of other clients' writes. */
static enum outcome refuse_to_delete_values(struct undo *undo) {
  const uint64_t n = undo->declarations.later_values_n;
  const bool cuts = undo->declarations.cut_times_n > 0, deletes = undo->declarations.cut_times_n < n;
  client_fail(&undo->client,
              "nothing was changed, because the undo would %s%s%s %s value%s that clients have written %s. "
              "To accept that, add --delete-later-values",
              deletes ? "delete" : "", deletes && cuts ? " or " : "", cuts ? "cut" : "", GROUPED(n),
              n == 1 ? "" : "s", cuts ? "since" : "into new fields");
  undo->is_refused = true;
  return OUTCOME_CONFLICT;
}

/* A repeat would find the mistake taken back, and add no value. So the user must choose before the first
 * write. */
static enum outcome refuse_to_skip_values(struct undo *undo) {
  client_fail(
      &undo->client,
      "nothing was changed, because the old values of a removed field would stay lost. First take back "
      "its removal as the plan says, or add --skip-lost-values to do without them");
  undo->is_refused = true;
  return OUTCOME_CONFLICT;
}

/* An undo that has written nothing has no number. */
static void append_own_number(const struct undo *undo, struct bytes *out) {
  const uint64_t number = undo->client.change.revision;
  if (number == 0) return;
  bytes_printf(out, "This undo has the number %" PRIu64 ", in case you want to undo it too.\n", number);
}

/* Asks, writes, and prints the result. Returns the command's exit status. */
static enum outcome confirm_and_write(struct undo *undo) {
  const bool will_write = has_changes(undo) && !undo->options->dry_run;
  if (will_write && !confirm(undo)) return OUTCOME_FAILED;

  enum outcome outcome = OUTCOME_DONE;
  struct bytes text = {0};
  if (will_write && undo->declarations.later_values_n > 0 && undo->options->yes &&
      !undo->options->delete_later_values)
    outcome = refuse_to_delete_values(undo);
  else if (will_write && leaves_values_lost(undo) && undo->options->yes && !undo->options->skip_lost_values)
    outcome = refuse_to_skip_values(undo);
  else if (will_write)
    outcome = write_and_report(undo, &text);
  else if (has_changes(undo))
    bytes_append_string(&text, "This is a dry run, so nothing was changed.\n");
  else
    bytes_append_string(&text, "There is nothing to write.\n");
  /* A script must learn that a part of the mistake stays, even if all planned writes have succeeded. */
  if (outcome == OUTCOME_DONE && !undo->options->dry_run && plan_leaves_part_of_mistake(undo))
    outcome = OUTCOME_CONFLICT;
  if (outcome == OUTCOME_DONE || outcome == OUTCOME_CONFLICT) {
    undo_append_offers(undo, &text);
    append_own_number(undo, &text);
  }

  if (undo->options->client.output == CLIENT_TEXT)
    client_print(&text);
  else
    undo_print_json(undo);
  bytes_close(&text);
  return outcome;
}

/* Sets undo->rules. The evaluator must outlive them. */
static void set_rules(struct undo *undo, const struct mistake *mistake, struct evaluator *where) {
  /* In a change or a period, the new documents are the mistake's own, so they go by default. A state is
   * about documents, and knows no transactions. */
  if (mistake->form != MISTAKE_STATE)
    undo->rules.delete_new = !undo->options->keep_new;
  else
    undo->rules.split_transactions = true;
  undo->rules.named_sums = &undo->named_sums;
  undo->rules.unnamed_sums = &undo->unnamed_sums;
  if (mistake->filter == NULL) return;
  *where = (struct evaluator){.query = mistake->filter, .checks_ambiguities = true};
  undo->rules.where = where;
  undo->rules.ambiguity = &undo->ambiguity;
}

static void close_count(struct undo *undo) {
  for (size_t i = 0; i < undo->orphans.n; i++) store_record_unref(undo->orphans.at[i]);
  ARRAY_CLOSE(undo->orphans);
  undo_close_plan(undo);
  undo_declarations_close(&undo->declarations);
}

static void close_undo(struct undo *undo) {
  undo_report_close(&undo->report);
  close_count(undo);
  bytes_close(&undo->ambiguity);
  bytes_close(&undo->named_sums);
  bytes_close(&undo->unnamed_sums);
  bytes_close(&undo->first_changes);
}

/* Makes the plan, and shows it. The user's answer may call for a second one. */
static enum outcome count_and_show(struct undo *undo, struct mistake *mistake) {
  for (;;) {
    const enum outcome outcome = undo_count(undo, mistake);
    if (outcome != OUTCOME_DONE) return outcome;
    show_plan(undo);
    if (!ask_about_repeated_fields(undo)) return OUTCOME_DONE;
    undo->rules.revert_repeated = true;
    close_count(undo);
  }
}

/* Each step runs only if those before it have succeeded. The outcome is the exit status. */
static enum outcome take_back(struct undo *undo) {
  const struct undo_options *options = undo->options;
  struct mistake mistake;
  struct evaluator where = {0};
  struct bytes why = {0};
  undo->rules = options->rules;
  undo->target = (struct undo_target){.request_bytes_max = UINT64_MAX, .timeout_ms = options->timeout_ms};
  undo->report.failures_max = lists_all_documents(options) ? SIZE_MAX : UNDO_FAILURES_MAX;
  randombytes_buf(undo->rules.seed, sizeof undo->rules.seed);

  enum outcome outcome = OUTCOME_INVALID;
  if (mistake_read(&mistake, &options->mistake, undo->rules.seed, &why)) {
    set_rules(undo, &mistake, &where);
    outcome = count_and_show(undo, &mistake);
  } else {
    client_fail(&undo->client, "%s", bytes_text(&why));
  }
  if (outcome == OUTCOME_DONE) outcome = confirm_and_write(undo);

  close_undo(undo);
  evaluator_close(&where);
  mistake_close(&mistake);
  bytes_close(&why);
  return outcome;
}

int undo_command(int argc, char **argv) {
  struct undo_options options = {0};
  struct undo undo = {.options = &options};
  const int status = options_read(&COMMAND, argc, argv, &options);
  if (status != OPTIONS_GO_ON) return status;

  client_open(&undo.client, COMMAND.name, &options.client);
  enum outcome outcome = OUTCOME_FAILED;
  if (sodium_init() < 0)
    client_fail(&undo.client, "cannot initialize libsodium");
  else if (mistake_is_missing(&options.mistake))
    outcome = undo_list_recent(&undo.client, &options.local);
  else
    outcome = take_back(&undo);
  if (outcome == OUTCOME_DONE && !client_flush_stdout(&undo.client)) outcome = OUTCOME_FAILED;
  client_print_error(&undo.client);
  client_close(&undo.client);
  return (int)outcome;
}
