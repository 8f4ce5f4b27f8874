/* `coracle import` stores the documents of a file. */
#include "cmd/import/command.h"

#include "client/reply.h"
#include "cmd/commands.h"
#include "cmd/sqlite/sqlite.h"
#include "requests/undo_offer.h"
#include "terminal/clock.h"
#include "terminal/question.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { PROGRESS_AFTER_MS = 300 };

/* Serial ids are reserved only once the user has agreed, since unused ones leave a gap. */
static bool reserve_numbers(struct import *import) {
  if (import->ids.missing_n == 0) return true;
  if (!import_reserve_numbers(&import->target, &import->ids, import->options.dry_run)) {
    client_print_error(&import->client);
    return false;
  }
  if (import->options.dry_run) return true;
  snprintf(import->first_id, sizeof import->first_id, "%" PRIu64, import->ids.next_number);
  fprintf(stderr, "The first generated id is %s\n", import->first_id);
  return true;
}

/* Returns the quoted field that gets a copy of the id, or an empty text. */
static struct slice id_copy_field(const struct import *import) {
  const bool is_csv = import->source.form == IMPORT_CSV;
  return slice_of_bytes(is_csv ? &import->source.csv.columns.kept_id : &import->ids.kept);
}

static bool confirm(const char *question, enum question_default answer) {
  if (question_confirm(question, answer)) return true;
  fputs("coracle import: nothing was stored\n", stderr);
  return false;
}

/* Prints what will be stored where. At a terminal it also shows a preview, and returns false unless the user
 * agrees. */
static bool announce_and_confirm(struct import *import) {
  struct import_source *source = &import->source;
  struct import_document document;
  struct bytes text = {0};
  /* The check of a CSV file has counted its rows. Counting JSON takes an extra pass, which only the question
   * at a terminal is worth. */
  if (source->form == IMPORT_CSV) {
    import->target.total = source->csv.documents;
    csv_describe(&source->csv, &text);
  } else if (import->is_interactive) {
    for (; import_next_document(import, &document, &text); text.n = 0) import->target.total++;
    import_rewind(source);
    bytes_printf(&text, "%s documents", GROUPED(import->target.total));
  }
  if (text.n > 0) bytes_append_string(&text, "\n");
  import_warn_of_lost_keys(source, &text);
  bytes_printf(&text, "Importing into the collection %s at %s\n", import->target.collection,
               import->client.current);
  import_describe_matching(import, &text);
  if (import->options.existing == IMPORT_MERGE && id_copy_field(import).n > 0) {
    bytes_append_string(&text, "Only new documents also get their id in the field ");
    terminal_show(id_copy_field(import), SIZE_MAX, &text);
    bytes_append_string(&text, "\n");
  }
  if (import->ids.missing_n > 0)
    bytes_append_string(&text, "Documents without an id get the table's next numbers\n");
  else if (import->ids.generates_ids && !import->options.dry_run)
    bytes_printf(&text, "The first generated id is %s\n", import->first_id);
  fwrite(text.data, 1, text.n, stderr);
  bytes_close(&text);
  if (!import->is_interactive) return true;
  import_preview(source);
  import_warn_of_extended_json(import);
  import_warn_of_doubled_backslashes(import);
  /* For CSV, the description of the columns has had these. */
  if (source->form != IMPORT_CSV) import_print_warnings(import);
  /* A prune asks later, when it knows its count. */
  return import->options.dry_run || import->options.prune || confirm("Store them?", QUESTION_DEFAULT_YES);
}

/* ---- The request ---- */

static void append_path(const struct import *import, bool is_dry_run, struct bytes *path) {
  static const char *const existing[] = {
      [IMPORT_FAIL] = "fail", [IMPORT_REPLACE] = "replace", [IMPORT_MERGE] = "merge"};
  const struct import_options *options = &import->options;
  struct bytes text = {0};
  bytes_printf(path, "/v1/collections/%s?file=%s", import->target.collection,
               import->source.form == IMPORT_CSV ? "csv" : "json");
  if (import->target.key != NULL) {
    bytes_append_slice(&text, slice_of_bytes(&import->key.index));
    add_parameter(path, slice_of("by"), bytes_text(&text));
  }
  add_parameter(path, slice_of("existing"), existing[options->existing]);
  if (options->keep_timestamps) add_parameter(path, slice_of("timestamps"), "keep");
  if (is_dry_run) add_parameter(path, slice_of("dry_run"), "true");
  if (id_copy_field(import).n > 0) {
    text.n = 0;
    json_decode(id_copy_field(import), &text);
    add_parameter(path, slice_of("id_copy"), bytes_text(&text));
  }
  bytes_close(&text);

  if (options->prune) add_parameter(path, slice_of("prune"), "true");
  add_parameter(path, slice_of("max_delete"), options->max_delete);
  for (size_t i = 0; i < options->where.n; i++)
    add_parameter(path, slice_of(is_json_filter(options->where.at[i]) ? "filter" : "where"),
                  options->where.at[i]);
}

/* Sets import->result. Returns false, and prints the reason, unless the node has answered the whole file. */
static bool send_file(struct import *import, bool is_dry_run) {
  struct import_target *target = &import->target;
  struct client *client = &import->client;
  struct bytes path = {0};
  append_path(import, is_dry_run, &path);
  import_result_close(&import->result);
  target->done = 0;
  target->progress.next_ms = clock_now_ms() + PROGRESS_AFTER_MS;
  const struct import_lines lines = import_lines_of(import);
  const bool is_whole = import_upload(target, bytes_text(&path), &lines, &import->result);
  progress_end(&target->progress);
  bytes_close(&path);

  /* The index was there when the import began. */
  if (reply_has_error_code(&client->reply, "unique_index_needed"))
    client_fail(client, "the unique index %s was removed or changed during the import, but --by needs it",
                bytes_text(&import->key.index));
  if (!is_whole && import_check_file_was_read(import) && !import_is_interrupted()) client_print_error(client);
  client->error[0] = '\0';
  return is_whole;
}

static uint64_t count_of(const struct import *import, const char *name) {
  return number_of(json_or_null(slice_of_bytes(&import->result.summary)), name);
}

/* The node learns only after the last line that a prune goes too far. A file with the wrong keys would then
 * be stored already, and would raise the limit of its own next run. So a dry run comes first. */
static bool try_prune(struct import *import) {
  if (!send_file(import, true)) return false;
  if (count_of(import, "lacking") > count_of(import, "max_delete")) {
    import_report_prune_problem(import);
    fputs("coracle import: nothing was stored\n", stderr);
    return false;
  }
  if (!import->is_interactive) return true;

  /* The user agrees to no more deletes than the question names. */
  const uint64_t deletes_n = count_of(import, "failed") > 0 ? 0 : count_of(import, "deleted");
  struct bytes question = {0};
  import_report_prune_problem(import);
  bytes_append_string(&question, "Store them, and delete what the file lacks (");
  import_describe_deletes(import, &question);
  bytes_append_string(&question, ")?");
  const bool is_confirmed = deletes_n == 0
                                ? confirm("Store them? Nothing will be deleted.", QUESTION_DEFAULT_YES)
                                : confirm(bytes_text(&question), QUESTION_DEFAULT_NO);
  bytes_close(&question);
  snprintf(import->confirmed_deletes, sizeof import->confirmed_deletes, "%" PRIu64,
           deletes_n == 0 ? 0 : count_of(import, "lacking"));
  import->options.max_delete = import->confirmed_deletes;
  return is_confirmed;
}

/* Stores the file, and prints the result. Returns the exit status: 0 only if every document is stored, and a
 * prune has deleted all that it should. */
static int store_file(struct import *import) {
  const struct import_options *options = &import->options;
  import->first_ids = import->ids;
  if (!import_check_first_lines(import)) {
    if (!import->is_interactive) import_warn_of_doubled_backslashes(import);
    return 1;
  }
  if (options->prune && !options->dry_run && !try_prune(import)) return 1;

  import_catch_signals();
  const bool is_whole = send_file(import, options->dry_run);
  /* An unfinished import reports no refusals, since resuming it will refuse those documents again. */
  if (is_whole) import_collect_refused(import);
  /* At a terminal, these warnings came before the confirmation. */
  if (!import->is_interactive) {
    import_warn_of_extended_json(import);
    import_warn_of_doubled_backslashes(import);
  }
  if (is_whole && (!import->is_interactive || import->source.form == IMPORT_CSV))
    import_print_warnings(import);
  const bool has_prune_problem = import_report_prune_problem(import);

  /* The last line is the command that the user most likely needs: that for the rest of the file, if any. */
  const uint64_t revision = count_of(import, "revision"), refused_n = count_of(import, "failed");
  const bool offers_undo = revision != 0 && options->client.output == CLIENT_TEXT;
  const bool is_all_stored = is_whole && refused_n == 0;
  if (offers_undo && !is_all_stored) undo_offer_print_write(&import->client, revision);
  if (is_whole) import_report_refused(import);
  if (import->result.summary.n > 0)
    import_print_summary(import);
  else if (!options->dry_run && import_is_interrupted())
    fputs(SEE_HISTORY_ADVICE, stderr);
  if (!is_whole && !options->dry_run) import_print_resume_command(import);
  if (offers_undo && is_all_stored) undo_offer_print_write(&import->client, revision);
  const bool is_written = client_flush_stdout(&import->client);
  if (!is_written) client_print_error(&import->client);
  return is_written && is_all_stored && !has_prune_problem ? 0 : 1;
}

/* ---- The command ---- */

/* Refuses the options for files of documents, and hands over to cmd/sqlite. Returns the exit status. */
static int import_database(struct import *import) {
  const struct import_options *given = &import->options;
  struct import_options others = *given;
  others.client = (struct client_options){0};
  others.tables = others.booleans = others.csv.times = others.csv.timezone = NULL;
  others.csv.text = others.csv.numbers = others.allow_duplicates = NULL;
  others.uuid_hyphens = others.dry_run = others.yes = false;
  for (size_t i = 0; i < IMPORT_COMMAND.options_n; i++) {
    struct bytes value = {0};
    const bool is_set = import_option_is_set(&others, &IMPORT_COMMAND.options[i], &value);
    bytes_close(&value);
    if (!is_set) continue;
    terminal_error("coracle import: %s: --%s does not apply to a SQLite database. Its options are --tables, "
                   "--booleans, --times, --text, --numbers, --timezone, --allow-duplicates, --uuid-hyphens, "
                   "--dry-run and --yes",
                   given->file, IMPORT_COMMAND.options[i].name);
    return 1;
  }
  const struct sqlite_options options = {.file = given->file,
                                         .tables = given->tables,
                                         .booleans = given->booleans,
                                         .times = given->csv.times,
                                         .text = given->csv.text,
                                         .numbers = given->csv.numbers,
                                         .timezone = given->csv.timezone,
                                         .allow_duplicates = given->allow_duplicates,
                                         .uuid_hyphens = given->uuid_hyphens,
                                         .dry_run = given->dry_run,
                                         .is_interactive = import->is_interactive};
  return sqlite_import(&import->client, &options);
}

/* Runs the command: opens and checks the file, finds the collection, confirms, and stores. Returns the exit
 * status. */
int import_command(int argc, char **argv) {
  struct import import = {.reading.answers = QUEUE_OF(char *)};
  int status = options_read(&IMPORT_COMMAND, argc, argv, &import.options);
  if (status != OPTIONS_GO_ON) return status;
  status = 1;
  client_open(&import.client, IMPORT_COMMAND.name, &import.options.client);
  client_choose_node(&import.client);
  client_begin_change(&import.client);
  /* `reading` begins as a copy of the options. The user's answers change it later. */
  import.reading.csv = import.options.csv;
  import.reading.csv.is_merge = import.options.existing == IMPORT_MERGE;
  import.reading.csv.changes_documents = import.options.existing != IMPORT_FAIL;
  import.reading.csv.by = import.options.by;
  import.reading.csv.new_ids = import.options.new_ids || import.options.first_id != NULL;
  import.reading.documents = import.options.documents;
  import.reading.keys = import.options.keys;
  import.reading.has_collection = import.options.collection != NULL;
  import.reading.allows_empty = import.options.allow_empty;
  import.reading.is_extended_json = import.options.extended_json;
  /* Questions need a terminal, and a standard input that does not carry the file. */
  import.is_interactive = !import.options.yes && strcmp(import.options.file, "-") != 0 &&
                          isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
  if (sqlite_is_database(import.options.file)) {
    status = import_database(&import);
    goto done;
  }
  import.target.client = &import.client;
  if (!import_open_file(&import)) goto done;
  /* The preview reads the file several times, which a named pipe does not allow. */
  import.is_interactive = import.is_interactive && import.source.is_file;
  import.target.prunes = import.options.prune;
  memcpy(import.target.seed, import.source.seed, sizeof import.target.seed);
  memcpy(import.reading.csv.seed, import.source.seed, sizeof import.reading.csv.seed);
  if (import_check_file(&import) && announce_and_confirm(&import) && reserve_numbers(&import))
    status = store_file(&import);
done:
  import_close(&import.source);
  schema_release(import.schema);
  import_ids_close(&import.ids);
  import_key_close(&import.key);
  bytes_close(&import.field_names);
  import_result_close(&import.result);
  bytes_close(&import.scratch);
  bytes_close(&import.target.id_advice);
  import_refused_close(&import.refused, import.keeps_refused);
  client_close(&import.client);
  bytes_close(&import.collection);
  bytes_close(&import.reasons);
  free(import.id);
  for (size_t i = 0; i < import.reading.answers.n; i++) free(*(char **)queue_at(&import.reading.answers, i));
  queue_close(&import.reading.answers);
  /* After Ctrl+C this does not return, so that the shell sees the signal. */
  import_end_by_signal();
  return status;
}
