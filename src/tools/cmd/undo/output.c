/* Shows the plan and the result of an undo, as text or as JSON. */
#include "cmd/undo/undo.h"

#include "api/response.h"
#include "cmd/undo/fields.h"
#include "terminal/terminal.h"

#include <inttypes.h>

enum { EXAMPLE_COLUMNS = 28, PRINT_BYTES = 64 * 1024 };

static const struct {
  const char *field, *verb, *reason, *reason_in_range;
} ACTIONS[UNDO_ACTIONS_N] = {
    [UNDO_RESTORE] = {"restore", "restore", "deleted since", "deleted by mistake"},
    [UNDO_REVERT] = {"revert", "revert", "changed since", "changed by mistake"},
    [UNDO_DELETE] = {"delete", "delete", "created since", "created by mistake"},
    [UNDO_UNCHANGED] = {"unchanged", "keep", "unchanged", "nothing to take back"},
    [UNDO_KEEP_CHANGED] = {"keep_changed", "keep", "changed since", "changed by mistake"},
    [UNDO_KEEP_NEW] = {"keep_new", "keep", "created since; see --delete-new", "created by mistake"},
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
    [UNDO_SUBTRACTIONS] = {"subtractions", "The mistake is subtracted from these"},
    [UNDO_MAYBE_CORRECTED] = {"maybe_corrected", "These may have been corrected already"},
    [UNDO_KEPT_EXPIRING] = {"kept_expiring", "These stay, since they may be locks; see --include-expiring"},
    [UNDO_CUT_TIMES] = {"cut_times", "These get old times that the table has cut since. To keep the digits, "
                                     "first undo that change of the table"},
};

static const char *const RESULTS[UNDO_RESULTS_N] = {[UNDO_WRITTEN] = "written",
                                                    [UNDO_TOO_LATE] = "expired",
                                                    [UNDO_CHANGED] = "changed",
                                                    [UNDO_NOT_UNIQUE] = "not_unique",
                                                    [UNDO_REJECTED] = "rejected"};

/* Prints what has gathered, so that a long list takes little memory. */
static void print_if_long(struct bytes *out) {
  if (out->n < PRINT_BYTES) return;
  client_print(out);
  out->n = 0;
}

/* The collection is left out if the user has named it. */
static void append_name(const struct undo *undo, struct undo_name name, size_t columns, struct bytes *out) {
  if (undo->mistake->subject.collection.n == 0)
    bytes_printf(out, "%.*s/", (int)name.collection.n, name.collection.at);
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

/* For --diff: prints each planned write with its changes, as "value now -> value after the undo". */
void undo_print_differences(const struct undo *undo) {
  struct bytes out = {0};
  struct difference_text text = {undo, &out};
  for (size_t i = 0; i < undo->plan.writes_n; i++) {
    const struct undo_write *write = &undo->plan.writes[i];
    const struct undo_version now = undo_version_of(write->now), wanted = write->wanted;
    const enum undo_action action = undo_write_action(write);
    bytes_printf(&out, "%s ", ACTIONS[action].verb);
    append_name(undo, write->name, SIZE_MAX, &out);
    bytes_append_string(&out, "\n");
    /* A reverted document shows only the fields that change. A restored, deleted or invalid one is shown
     * whole. */
    if (action == UNDO_REVERT && undo_is_json(&undo->rules, now.body) &&
        undo_is_json(&undo->rules, wanted.body))
      fields_compare(now.body, wanted.body, &(struct field_visitor){append_difference, &text});
    else
      append_difference(&text, (struct slice){0}, now.body, wanted.body);
    /* The time to live is no part of the body, so its change gets a line of its own. */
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
  return lists_all_documents(undo->options) ? notes->n : smaller_of(notes->n, UNDO_FAILURES_MAX);
}

/* Appends a list of documents that the user should look at, with their reasons. Without --diff, it shows only
 * its first documents. */
static void append_list(const struct undo *undo, enum undo_list list, struct bytes *out) {
  const struct undo_notes *notes = &undo->plan.lists[list];
  const size_t shown_n = count_shown(undo, notes);
  if (notes->n > 0) bytes_printf(out, "%s:\n", LISTS[list].heading);
  for (size_t i = 0; i < shown_n; i++) append_reason(undo, notes->all[i].name, notes->all[i].reason, out);
  if (notes->n > shown_n) bytes_printf(out, "  and %s more; --diff names all\n", GROUPED(notes->n - shown_n));
}

static void append_lines(const char *heading, const struct bytes *lines, struct bytes *out) {
  if (lines->n == 0) return;
  bytes_printf(out, "%s:\n", heading);
  bytes_append_slice(out, slice_of_bytes(lines));
}

static void append_declarations(const struct undo *undo, struct bytes *out) {
  const struct undo_declarations *d = &undo->declarations;
  char heading[100];
  snprintf(heading, sizeof heading, "Declarations of revisions %" PRIu64 " to %" PRIu64, d->since + 1,
           d->until);
  if (d->until == d->since + 1)
    snprintf(heading, sizeof heading, "Declarations of revision %" PRIu64, d->until);
  if (!undo->mistake->has_declarations)
    snprintf(heading, sizeof heading, "This leaves the declarations as they are. %s, it would",
             undo->mistake->form == MISTAKE_CHANGE ? "Without --where" : "With --declarations");
  append_lines(heading, &d->changes, out);
  append_lines("These declarations stay", &d->kept, out);
  if (undo->mistake->has_declarations && d->changes.n + d->kept.n == 0)
    bytes_append_string(out, "No declaration is left to take back.\n");
}

/* Appends the command that takes back the removal of a field. That is a period if the removal's change has
 * done more, or the field has returned in another change. */
static void append_undo_of_removal(const struct undo *undo, const struct undo_removed_field *field,
                                   struct bytes *out) {
  if (field->number != 0)
    bytes_printf(out, "coracle undo %" PRIu64, field->number);
  else
    bytes_printf(
        out, "coracle undo --declarations --to %" PRIu64 " --until %" PRIu64 " --tables=%.*s --keep-writes",
        field->since, field->until, (int)field->collection.n, field->collection.at);
  undo_append_place(undo, out);
}

/* Returns the number of an undo that has taken the mistake back after the field's removal, and still stands;
 * or 0. It has written the documents without the values, so a repeat would find nothing to do. */
static uint64_t find_undo_without_values(const struct undo *undo, const struct undo_removed_field *field) {
  const struct earlier_undos *undos = &undo->range.earlier_undos;
  for (size_t i = undos->all.n; i-- > 0;) {
    const struct earlier_undo *other = &undos->all.at[i];
    if (other->is_mistake || other->relation != RELATION_WITHIN) continue;
    const bool names_mistake = other->undone.since < undo->mistake->until;
    return names_mistake && other->own.since > field->since ? other->own.until : 0;
  }
  return 0;
}

/* The old values of such a field count as deleted, so the plan shows no change for them. */
static void append_removed_fields(const struct undo *undo, struct bytes *out) {
  struct undo_removed_field field;
  for (size_t i = 0; undo_tables_removed_field_at(undo->rules.tables, i, &field); i++) {
    bytes_append_string(out, "The field ");
    terminal_show(field.name, SIZE_MAX, out);
    bytes_printf(out, " of %.*s was removed and declared again since, so its old values stay lost.",
                 (int)field.collection.n, field.collection.at);
    /* The advice would come too late, since this undo writes anyway. */
    if (undo->options->skip_lost_values) {
      bytes_append_string(out, "\n");
      continue;
    }

    const uint64_t earlier = find_undo_without_values(undo, &field);
    bytes_printf(out,
                 " To bring them back in all documents, stop here, run %s, and then repeat the undo:\n  ",
                 earlier != 0 ? "these commands" : "this command");
    if (earlier != 0) {
      bytes_printf(out, "coracle undo %" PRIu64, earlier);
      undo_append_place(undo, out);
      bytes_append_string(out, "\n  ");
    }
    append_undo_of_removal(undo, &field, out);
    bytes_append_string(out, "\n");
    if (field.number == 0)
      bytes_append_string(out, "That also takes back the table's other declarations of those revisions.\n");
  }
}

static size_t count_shown_orphans(const struct undo *undo) {
  return lists_all_documents(undo->options) ? undo->orphans.n
                                            : smaller_of(undo->orphans.n, UNDO_FAILURES_MAX);
}

static void append_orphans(const struct undo *undo, struct bytes *out) {
  const size_t n = undo->orphans.n, shown_n = count_shown_orphans(undo);
  if (n == 0) return;
  bytes_printf(out,
               "Warning: %s later %s to documents that this undo deletes. It removes the references too, so "
               "%s:\n",
               GROUPED(n), n == 1 ? "document refers" : "documents refer",
               n == 1 ? "this one stays as an orphan" : "these stay as orphans");
  for (size_t i = 0; i < shown_n; i++) {
    bytes_append_string(out, "  ");
    append_name(undo, undo_name_of(undo->orphans.at[i]), SIZE_MAX, out);
    bytes_append_string(out, "\n");
  }
  if (n > shown_n) bytes_printf(out, "  and %s more; --diff names all\n", GROUPED(n - shown_n));
}

static void append_numbers(const past_revisions *numbers, const char *separator, struct bytes *out) {
  for (size_t i = 0; i < numbers->n; i++)
    bytes_printf(out, "%s%" PRIu64, i > 0 ? separator : "", numbers->at[i]);
}

static void append_neighbours(const struct undo *undo, struct bytes *out) {
  if (undo->mistake->neighbours.n == 0) return;
  bytes_append_string(
      out, "The same token has changed declarations of these collections right before or after this change. "
           "They stay. If they belong to the mistake, undo their numbers too: ");
  append_numbers(&undo->mistake->neighbours, ", ", out);
  bytes_append_string(out, ".\n");
}

/* Appends the warnings below the plan's counts: each is a way in which the undo may do more or less than the
 * user expects. */
static void append_remarks(const struct undo *undo, struct bytes *out) {
  const size_t corrected_n = undo->plan.lists[UNDO_MAYBE_CORRECTED].n;
  if (corrected_n > 0)
    bytes_printf(out, "Warning: --subtract may correct %s document%s a second time. %s\n",
                 GROUPED(corrected_n), corrected_n == 1 ? "" : "s",
                 undo->plan.has_transactions
                     ? "Check all documents of each transaction, and undo it whole or not at all."
                     : "To leave them out, add --where id:notIn=ID,ID.");
  if (replaces_timestamps(undo))
    bytes_append_string(out, "This replaces the table's \"updated\" timestamps with the current time. "
                             "--keep-timestamps keeps them.\n");
  if (undo->plan.omits_defaults)
    bytes_append_string(out,
                        "This leaves out the defaults of a schema that has been removed. --keep-defaults "
                        "adds them.\n");
  append_removed_fields(undo, out);
  append_orphans(undo, out);
  append_neighbours(undo, out);
  if (undo->plan.split_revision != 0)
    bytes_printf(out,
                 "This splits transactions, such as that of revision %" PRIu64
                 ": their writes to other documents stay. A number or a period, without a collection or a "
                 "filter, takes them back whole.\n",
                 undo->plan.split_revision);
  if (undo->in_parts_n > 0)
    bytes_printf(
        out,
        "The transactions of %s documents are too large to take back in one request. They are checked whole, "
        "and then written in parts, restorations first. Readers may see them half done.\n",
        GROUPED(undo->in_parts_n));
  if (history_may_lack_writes(undo))
    bytes_append_string(out, "This may be only a part of the mistake: some revisions are missing in this "
                             "node's history, or do not name their request. Another node may have more.\n");
  /* `others_n` counts the chosen writes that are no part of a bulk change. Beside one, they may be good
   * writes. */
  if (undo->range.others_n > 0 && undo->mistake->only_bulk)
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
  if (undo->may_outlast_copy)
    bytes_append_string(
        out, "This is only a part of the mistake if it was still running at the data directory's last "
             "revision. In that case, repeat the undo with a newer copy, or at a running node.\n");
}

/* Appends the lines above the plan's counts, with which the user can check that the right writes were
 * chosen. */
static void append_heading(const struct undo *undo, struct bytes *out) {
  const struct mistake *mistake = undo->mistake;
  const struct command_origin *origin = &mistake->request.origin;
  const char *part = "";
  if (mistake->form == MISTAKE_CHANGE) part = "its writes in ";
  if (mistake->token != NULL) part = "that token's writes in ";
  if (mistake->keeps_writes) part = "the declarations in ";

  /* Say what the options were taken for: the revision of each time, and the request of the number. */
  if (mistake->to_moment.is_time)
    bytes_printf(out, "%s is revision %" PRIu64 ".\n", TIME_TEXT(mistake->to_moment.wall_ms), mistake->to);
  if (mistake->until_moment.is_time)
    bytes_printf(out, "%s is revision %" PRIu64 ".\n", TIME_TEXT(mistake->until_moment.wall_ms),
                 mistake->until);
  if (origin->kind != ORIGIN_NONE) {
    const struct slice token = past_token_of(origin);
    bytes_printf(out, "Revision %" PRIu64 " was written by ", mistake->number);
    terminal_show(token.n > 0 ? token : slice_of("the cluster"), SIZE_MAX, out);
    bytes_printf(out, " (%s).\n", origin_kind_name(origin->kind));
  }

  /* Name the documents and the revisions. `to` is the last one before the mistake, and `from` the newest. */
  if (mistake->subject.collection.n + mistake->tables.list.n == 0)
    bytes_append_string(out, "All collections");
  bytes_append_slice(out, slice_of_bytes(&mistake->tables.list));
  bytes_append_slice(out, mistake->subject.collection);
  if (mistake->subject.id.n > 0) bytes_append_string(out, "/");
  terminal_show(mistake->subject.id, SIZE_MAX, out);
  if (mistake_compares_states(mistake))
    bytes_printf(out, ", from revision %" PRIu64 " back to %" PRIu64 ":\n", undo->from, mistake->to);
  else if (mistake->until == mistake->to + 1)
    bytes_printf(out, ", taking back revision %" PRIu64 ":\n", mistake->until);
  else
    bytes_printf(out, ", taking back %srevisions %" PRIu64 " to %" PRIu64 ":\n", part, mistake->to + 1,
                 mistake->until);
}

/* Appends the plan as the user sees it before confirming: a heading, a table of counts, and the warnings. */
void undo_append_plan(const struct undo *undo, struct bytes *out) {
  const bool is_range = !mistake_compares_states(undo->mistake);
  struct table table = {.columns = 4, .right = "0100"}; /* the counts are aligned to the right */
  struct bytes ids = {0};
  append_heading(undo, out);
  /* Each action that occurs gets a row: its verb, its number of documents, the reason, and the first ids. */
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
  for (enum undo_list list = 0; list < UNDO_LISTS_N; list++) append_list(undo, list, out);
  append_declarations(undo, out);
  append_remarks(undo, out);
}

void undo_append_report(const struct undo *undo, struct bytes *out) {
  const struct undo_report *report = &undo->report;
  const uint64_t *counts = report->counts, failures_n = count_failures(report);
  /* A later count no longer plans the documents that clients have overtaken. */
  const uint64_t *first = undo->first_counts;
  const uint64_t first_n = first[UNDO_RESTORE] + first[UNDO_REVERT] + first[UNDO_DELETE];
  const uint64_t last_n = undo->written_before_n + undo->plan.writes_n;
  bytes_printf(out, "Written: %s of %s.\n", GROUPED(counts[UNDO_WRITTEN]),
               GROUPED(first_n > last_n ? first_n : last_n));
  if (undo->is_recounted && undo->plan.counts[UNDO_KEEP_LATER] > undo->first_counts[UNDO_KEEP_LATER])
    append_list(undo, UNDO_LATER_WRITES, out);
  if (counts[UNDO_TOO_LATE] > 0)
    bytes_printf(out, "Expired meanwhile: %s.\n", GROUPED(counts[UNDO_TOO_LATE]));
  if (failures_n > 0) bytes_printf(out, "Left as they are: %s.\n", GROUPED(failures_n));
  /* All failures are counted, but without --diff the report has kept the reasons of only the first. */
  for (size_t i = 0; i < report->failures_n; i++)
    append_reason(undo, report->failures[i].name, report->failures[i].reason, out);
  if (failures_n > report->failures_n)
    bytes_printf(out, "  and %s more; --diff names all\n", GROUPED(failures_n - report->failures_n));
  if (counts[UNDO_NOT_UNIQUE] > 0)
    bytes_append_string(
        out, "To free a unique value, change or delete the other document, or delete the index.\n");
}

void undo_append_declarations_report(const struct undo *undo, struct bytes *out) {
  const struct undo_declarations *d = &undo->declarations;
  if (d->failures.n == 0) bytes_append_string(out, "The declarations are taken back.\n");
  append_lines("The cluster has refused these declarations", &d->failures, out);
  append_lines("Check these documents", &d->warnings, out);
}

void undo_append_written_documents(const struct undo *undo, struct bytes *out) {
  static const char *const verbs[] = {
      [UNDO_RESTORE] = "Restored", [UNDO_REVERT] = "Reverted", [UNDO_DELETE] = "Deleted"};
  for (size_t action = 0; action <= UNDO_DELETE; action++) {
    const struct undo_written *written = &undo->report.written[action];
    if (written->n == 0) continue;
    bytes_printf(out, "%s ", verbs[action]);
    bytes_append_slice(out, slice_of_bytes(&written->examples));
    if (written->n > UNDO_EXAMPLES_MAX)
      bytes_printf(out, " and %s more", GROUPED(written->n - UNDO_EXAMPLES_MAX));
    bytes_append_string(out, "\n");
  }
}

/* Appends the lines as an array of strings without their indentation, unless there are none. */
static void append_json_lines(const char *name, const struct bytes *lines, struct bytes *out) {
  if (lines->n == 0) return;
  field_open_nested(out, name, "[");
  const struct slice text = slice_of_bytes(lines);
  for (const char *at = text.at, *end; at < text.at + text.n; at = end + 1) {
    end = memchr(at, '\n', (size_t)(text.at + text.n - at));
    if (at > text.at) bytes_append_string(out, ",");
    json_append_string(out, json_trim((struct slice){at, (size_t)(end - at)}));
  }
  bytes_append_string(out, "]");
}

static void append_json_name(const struct undo *undo, struct undo_name name, struct bytes *out) {
  if (undo->mistake->subject.collection.n == 0) field_string(out, "collection", name.collection);
  field_string(out, "id", name.id);
}

static void append_json_reason(const struct undo *undo, struct undo_name name, const char *reason,
                               struct bytes *out) {
  array_begin_object(out);
  append_json_name(undo, name, out);
  field_text(out, "reason", reason);
  bytes_append_string(out, "}");
}

static void append_json_notes(const struct undo *undo, const struct undo_notes *notes, struct bytes *out) {
  for (size_t i = 0; i < count_shown(undo, notes); i++)
    append_json_reason(undo, notes->all[i].name, notes->all[i].reason, out);
}

/* Appends nothing if there are none. */
static void append_json_removed_fields(const struct undo *undo, struct bytes *out) {
  struct undo_removed_field field;
  if (!undo_tables_removed_field_at(undo->rules.tables, 0, &field)) return;
  struct bytes command = {0};
  field_open_nested(out, "removed_fields", "[");
  for (size_t i = 0; undo_tables_removed_field_at(undo->rules.tables, i, &field); i++) {
    command.n = 0;
    append_undo_of_removal(undo, &field, &command);
    array_begin_object(out);
    field_string(out, "collection", field.collection);
    field_string(out, "field", field.name);
    field_string(out, "undo", slice_of_bytes(&command));
    const uint64_t earlier = find_undo_without_values(undo, &field);
    if (earlier != 0) field_u64(out, "earlier_undo", earlier);
    bytes_append_string(out, "}");
  }
  bytes_append_string(out, "]");
  bytes_close(&command);
}

/* Appends nothing if there are none. */
static void append_json_orphans(const struct undo *undo, struct bytes *out) {
  if (undo->orphans.n == 0) return;
  field_open_nested(out, "orphans", "{");
  field_u64(out, "count", undo->orphans.n);
  field_open_nested(out, "documents", "[");
  for (size_t i = 0; i < count_shown_orphans(undo); i++) {
    array_begin_object(out);
    append_json_name(undo, undo_name_of(undo->orphans.at[i]), out);
    bytes_append_string(out, "}");
  }
  bytes_append_string(out, "]}");
}

static void append_json_offers(const struct undo *undo, struct bytes *out) {
  static const char *const names[UNDO_OFFERS_N] = {
      [UNDO_OFFER_REPEATED] = "revert_repeated", [UNDO_OFFER_SUBTRACT] = "subtract"};
  struct bytes command = {0};
  for (enum undo_offer offer = 0; offer < UNDO_OFFERS_N; offer++) {
    command.n = 0;
    if (undo_append_offered_command(undo, offer, &command))
      field_string(out, names[offer], slice_of_bytes(&command));
  }
  bytes_close(&command);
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

static void append_json_changes(const struct undo *undo, bool may_print, struct bytes *out) {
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
    if (may_print) print_if_long(out);
  }
  bytes_append_string(out, "]");
  bytes_close(&change);
}

void undo_keep_first_count(struct undo *undo) {
  if (undo->is_recounted) return;
  undo->is_recounted = true;
  memcpy(undo->first_counts, undo->plan.counts, sizeof undo->first_counts);
  if (undo->options->diff && undo->options->client.output == CLIENT_JSON)
    append_json_changes(undo, false, &undo->first_changes);
}

/* Prints one JSON object with the revisions, the counts of plan and result, the listed documents and the
 * warnings. */
void undo_print_json(const struct undo *undo) {
  struct bytes out = {0};
  bytes_append_string(&out, "{");
  field_u64(&out, "to", undo->mistake->to);
  field_u64(&out, "until", undo->mistake->until);
  field_u64(&out, "from", undo->from);
  field_open_nested(&out, "plan", "{");
  const uint64_t *counts = undo->is_recounted ? undo->first_counts : undo->plan.counts;
  /* Only the last count knows the writes that came while the undo ran. */
  for (size_t i = 0; i < UNDO_ACTIONS_N; i++)
    field_u64(&out, ACTIONS[i].field, i == UNDO_KEEP_LATER ? undo->plan.counts[i] : counts[i]);
  bytes_append_string(&out, "}");
  field_open_nested(&out, "result", "{");
  for (size_t i = 0; i < UNDO_RESULTS_N; i++) field_u64(&out, RESULTS[i], undo->report.counts[i]);
  bytes_append_string(&out, "}");
  field_open_nested(&out, "failures", "[");
  for (size_t i = 0; i < undo->report.failures_n; i++)
    append_json_reason(undo, undo->report.failures[i].name, undo->report.failures[i].reason, &out);
  bytes_append_string(&out, "]");
  for (size_t list = 0; list < UNDO_LISTS_N; list++) {
    field_open_nested(&out, LISTS[list].field, "[");
    append_json_notes(undo, &undo->plan.lists[list], &out);
    bytes_append_string(&out, "]");
  }
  append_json_offers(undo, &out);
  field_bool(&out, "splits_transactions", undo->plan.split_revision != 0);
  field_bool(&out, "in_parts", undo->in_parts_n > 0);
  field_bool(&out, "may_miss_writes", may_miss_writes(undo));
  field_bool(&out, "replaces_timestamps", replaces_timestamps(undo));
  if (undo->plan.omits_defaults) field_bool(&out, "omits_defaults", true);
  append_json_removed_fields(undo, &out);
  append_json_orphans(undo, &out);
  if (undo->mistake->neighbours.n > 0) {
    field_open_nested(&out, "nearby_declarations", "[");
    append_numbers(&undo->mistake->neighbours, ",", &out);
    bytes_append_string(&out, "]");
  }
  const struct undo_declarations *d = &undo->declarations;
  append_json_lines(undo->mistake->has_declarations ? "declarations" : "left_declarations", &d->changes,
                    &out);
  if (d->later_values_n > 0) field_u64(&out, "later_values", d->later_values_n);
  append_json_lines("kept_declarations", &d->kept, &out);
  append_json_lines("refused_declarations", &d->failures, &out);
  append_json_lines("warnings", &d->warnings, &out);
  bytes_append_string(&out, "}");

  /* Ids and reasons hold users' text, so the object is escaped for the terminal. The changes of --diff may be
   * many: the object is opened again for them, and they are printed in pieces. */
  struct bytes shown = {0};
  terminal_show_json(slice_of_bytes(&out), &shown);
  shown.n--; /* the closing brace */
  bytes_append_slice(&shown, slice_of_bytes(&undo->first_changes));
  if (undo->options->diff && !undo->is_recounted) append_json_changes(undo, true, &shown);
  bytes_append_string(&shown, "}\n");
  client_print(&shown);
  bytes_close(&shown);
  bytes_close(&out);
}
