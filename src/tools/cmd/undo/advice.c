/* Tells how to continue an incomplete undo, with options and commands that the user can paste. */
#include "cmd/undo/undo.h"

#include "base/shell_word.h"

#include <inttypes.h>

/* Appends the options with which a second run decides about each document by these rules. */
static void append_rules(const struct undo *undo, const struct undo_rules *rules, struct bytes *out) {
  /* A state is repeated as a period, which by default deletes new documents and keeps transactions whole. So
   * --keep-new and --split-transactions may be needed although the user has not given them. */
  if (rules->keep_changed) bytes_append_string(out, " --keep-changed");
  if (!rules->delete_new) bytes_append_string(out, " --keep-new");
  if (rules->include_expiring) bytes_append_string(out, " --include-expiring");
  if (rules->revert_repeated) bytes_append_string(out, " --revert-repeated");
  if (rules->subtract != NULL) {
    bytes_append_string(out, rules->subtract[0] == '-' ? " --subtract=" : " --subtract ");
    shell_word_append(out, slice_of(rules->subtract));
  }
  if (rules->split_transactions) bytes_append_string(out, " --split-transactions");
  if (undo->options->rules.keep_timestamps) bytes_append_string(out, " --keep-timestamps");
  if (rules->keep_defaults) bytes_append_string(out, " --keep-defaults");
}

/* Begins a command that reaches the cluster in the same way as this undo. */
static void begin_command(const struct undo *undo, const char *name, struct bytes *out) {
  bytes_printf(out, "coracle %s", name);
  append_connection_options(&undo->client, NULL, out);
}

/* Appends the arguments [COLLECTION [ID]]. After "--", a name that begins with a hyphen is no option. */
static void append_subject(struct past_subject subject, struct bytes *out) {
  if (subject.collection.n == 0) return;
  if (subject.collection.at[0] == '-' || (subject.id.n > 0 && subject.id.at[0] == '-'))
    bytes_append_string(out, " --");
  shell_argument_append(out, subject.collection);
  if (subject.id.n > 0) shell_argument_append(out, subject.id);
}

/* The revision in the name keeps the file from overwriting one of the user's. */
static void append_schema_file(const struct undo *undo, struct slice collection, struct bytes *out) {
  bytes_printf(out, "schema-%.*s-%" PRIu64 ".json", (int)collection.n, collection.at, undo->cluster_revision);
}

static void append_schema_removal(const struct undo *undo, struct slice collection, struct bytes *out) {
  bytes_append_string(out, "  ");
  begin_command(undo, "schema", out);
  append_subject((struct past_subject){.collection = collection}, out);
  bytes_append_string(out, " >");
  append_schema_file(undo, collection, out);
  bytes_append_string(out, " && ");
  begin_command(undo, "schema", out);
  bytes_append_string(out, " --remove");
  append_subject((struct past_subject){.collection = collection}, out);
  bytes_append_string(out, "\n");
}

static bool is_rejected_by_table(const struct undo *undo) {
  for (size_t i = 0; i < undo->report.rejecting_schemas.n; i++)
    if (undo_tables_kind(undo->rules.tables, undo->report.rejecting_schemas.at[i]) == SCHEMA_TABLE)
      return true;
  return false;
}

void undo_append_place(const struct undo *undo, struct bytes *out) {
  const struct local_node_options *local = &undo->options->local;
  append_connection_options(&undo->client, NULL, out);
  shell_option_append(out, "data-dir", local->data_dir);
  if (local->memory_mib != 0) bytes_printf(out, " --replay-mib %" PRIu64, local->memory_mib);
}

static void append_undo(const struct undo *undo, const struct undo_rules *rules, bool with_declarations,
                        struct bytes *out) {
  bytes_append_string(out, "coracle undo");
  mistake_append_options(undo->mistake, with_declarations, out);
  append_rules(undo, rules, out);
  if (with_declarations && undo->declarations.later_values_n > 0)
    bytes_append_string(out, " --delete-later-values");
  if (leaves_values_lost(undo)) bytes_append_string(out, " --skip-lost-values");
  undo_append_place(undo, out);
  /* After a dry run, the user has not yet accepted any write. */
  if (undo->options->yes && !undo->options->dry_run) bytes_append_string(out, " --yes");
  append_subject(undo->mistake->subject, out);
}

/* `adds_defaults` is for a run without the schemas. */
static void append_second_undo(const struct undo *undo, bool with_declarations, bool adds_defaults,
                               struct bytes *out) {
  struct undo_rules rules = undo->rules;
  rules.keep_defaults |= adds_defaults;
  bytes_append_string(out, "  ");
  append_undo(undo, &rules, with_declarations, out);
  bytes_append_string(out, "\n");
}

/* The collection has no schema by then, so the command must say all that the removed one was. */
static void append_schema_declaration(const struct undo *undo, struct slice collection, struct bytes *out) {
  static const char *const kinds[] = {
      [SCHEMA_PLAIN] = " --no-strict", [SCHEMA_STRICT] = " --strict", [SCHEMA_TABLE] = " --table"};
  bytes_append_string(out, "  ");
  begin_command(undo, "schema", out);
  bytes_append_string(out, " --set ");
  append_schema_file(undo, collection, out);
  bytes_append_string(out, kinds[undo_tables_kind(undo->rules.tables, collection)]);
  if (undo_tables_lack_formats(undo->rules.tables, collection)) bytes_append_string(out, " --no-formats");
  bytes_append_string(out, " --keep-existing --lenient");
  append_subject((struct past_subject){.collection = collection}, out);
  bytes_append_string(out, "\n");
}

/* Appends the commands that bring back documents which today's schemas reject. No write may skip a schema,
 * and removing one affects all clients, so the undo leaves that step to the user. */
static void append_way_past_schemas(const struct undo *undo, struct bytes *out) {
  const struct slice *collections = undo->report.rejecting_schemas.at;
  const size_t n = undo->report.rejecting_schemas.n;
  bytes_append_string(out, "A schema rejects old documents. To bring them back, pause other writers, and "
                           "take the schema off for the undo. Run these commands one at a time:\n");
  for (size_t i = 0; i < n; i++) append_schema_removal(undo, collections[i], out);
  if (is_from_copy(undo)) bytes_append_string(out, "Take a new copy of the data directory, and continue:\n");
  /* A table returns only if all its documents have its defaults. */
  append_second_undo(undo, false, is_rejected_by_table(undo), out);
  bool has_strict = false;
  for (size_t i = 0; i < n; i++) {
    append_schema_declaration(undo, collections[i], out);
    has_strict = has_strict || undo_tables_kind(undo->rules.tables, collections[i]) != SCHEMA_PLAIN;
  }
  /* Even with --keep-existing, a strict schema checks names and types. */
  if (has_strict)
    bytes_append_string(out, "If --set names documents with an old field or type, correct them with 'coracle "
                             "patch', and repeat only that command.\n");
}

/* Returns true if a schema that has rejected a document is itself a part of the mistake. */
static bool is_rejected_by_mistake(const struct undo *undo) {
  const struct mistake *mistake = undo->mistake;
  if (mistake->has_declarations || mistake->filter != NULL || undo->rules.keep_changed) return false;
  for (size_t i = 0; i < undo->report.rejecting_schemas.n; i++) {
    const struct undo_reversal *reversal =
        undo_reversals_find(&undo->declarations.reversals, undo->report.rejecting_schemas.at[i]);
    if (reversal != NULL && undo_declarations_change_schema(&undo->declarations, reversal->collection))
      return true;
  }
  return false;
}

void undo_append_advice(const struct undo *undo, struct bytes *out) {
  bytes_append_string(out, "The undo is incomplete. ");
  if (undo->report.rejecting_schemas.n == 0 || undo->mistake->keeps_writes) {
    bytes_printf(out, "To count again and continue, %srun:\n",
                 is_from_copy(undo) ? "take a new copy and " : "");
    append_second_undo(undo, undo->mistake->has_declarations, false, out);
  } else if (is_rejected_by_mistake(undo)) {
    bytes_append_string(out, "A schema of these revisions rejects old documents. To take it back too:\n");
    append_second_undo(undo, true, false, out);
  } else {
    append_way_past_schemas(undo, out);
  }
}

bool undo_append_offered_command(const struct undo *undo, enum undo_offer offer, struct bytes *out) {
  const bool has_fields = offer == UNDO_OFFER_REPEATED ? undo->plan.repeated_n > 0 : undo->unnamed_sums.n > 0;
  /* The command would also accept the loss for which this undo was refused. */
  if (!has_fields || undo->is_refused) return false;

  struct undo_rules rules = undo->rules;
  struct bytes sums = {0};
  if (offer == UNDO_OFFER_REPEATED) {
    rules.revert_repeated = true;
  } else {
    /* The user's other names have had no effect, and may be misspelt. */
    bytes_append_slice(&sums, slice_of_bytes(&undo->named_sums));
    if (sums.n > 0) bytes_append_string(&sums, ",");
    bytes_append_slice(&sums, slice_of_bytes(&undo->unnamed_sums));
    rules.subtract = bytes_text(&sums);
  }
  append_undo(undo, &rules, undo->mistake->has_declarations, out);
  bytes_close(&sums);
  return true;
}

void undo_append_offers(const struct undo *undo, struct bytes *out) {
  static const char *const conditions[UNDO_OFFERS_N] = {
      [UNDO_OFFER_REPEATED] = "Some fields still have the mistake's value. If no later write has meant it",
      [UNDO_OFFER_SUBTRACT] =
          "Some fields were only incremented since. Never subtract from a counter that hands out numbers.\n"
          "If they are balances that still contain the mistake"};
  struct bytes command = {0};
  for (enum undo_offer offer = 0; offer < UNDO_OFFERS_N; offer++) {
    command.n = 0;
    if (undo_append_offered_command(undo, offer, &command))
      bytes_printf(out, "%s, %srun:\n  %s\n", conditions[offer],
                   is_from_copy(undo) ? "take a new copy and " : "", bytes_text(&command));
  }
  bytes_close(&command);
}
