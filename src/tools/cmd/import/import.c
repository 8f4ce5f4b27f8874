/* `coracle import` stores the documents of a file. */
#include "cmd/import/command.h"

#include "cmd/commands.h"
#include "cmd/sqlite/sqlite.h"
#include "csv/id_copy.h"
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
  if (!import_reserve_numbers(&import->target, &import->ids)) {
    client_print_error(&import->client);
    return false;
  }
  if (import->options.dry_run) return true;
  snprintf(import->first_id, sizeof import->first_id, "%" PRIu64, import->ids.next_number);
  fprintf(stderr, "The first generated id is %s\n", import->first_id);
  return true;
}

static bool next_document(struct import *import, struct import_document *document, struct bytes *why) {
  if (!import_next(&import->source, document, why)) return false;
  if (import->source.form == IMPORT_CSV) return true;
  import_note_backslashes(&import->backslashes, &import->source, document);
  if (document->object.n > 0)
    import->wrappers |= import_find_wrappers(document->object, slice_of_bytes(&import->ids.member));
  return true;
}

/* Returns the quoted field that gets a copy of the id, or an empty text. */
static struct slice id_copy_field(const struct import *import) {
  const bool is_csv = import->source.form == IMPORT_CSV;
  return slice_of_bytes(is_csv ? &import->source.csv.columns.kept_id : &import->ids.kept);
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
    for (; next_document(import, &document, &text); text.n = 0) import->target.total++;
    import_rewind(source);
    bytes_printf(&text, "%s documents", GROUPED(import->target.total));
  }
  if (text.n > 0) bytes_append_string(&text, "\n");
  import_warn_of_lost_keys(source, &text);
  bytes_printf(&text, "Importing into the collection %s at %s\n", import->target.collection,
               import->client.current);
  if (import->options.dry_run)
    bytes_append_string(&text, "This is a dry run. It does not check unique indexes and references\n");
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
  if (import->options.dry_run || question_confirm("Store them?", QUESTION_DEFAULT_YES)) return true;
  fputs("coracle import: nothing was stored\n", stderr);
  return false;
}

/* Applies the rules for a copy of the id to the batch's last item. `object` is that document as it was read,
 * and `json` as it will be sent. */
static void check_id_copy(struct import *import, struct slice object, struct bytes *json) {
  const struct slice field = id_copy_field(import);
  if (field.n == 0) return;
  /* The CSV reader has already checked its own copies. */
  if (import->source.form != IMPORT_CSV) {
    const bool is_value_of_file = !slice_equal(field, slice_of_bytes(&import->ids.member)) &&
                                  import_member(object, field, &(struct slice){0}, &(struct slice){0});
    if (is_value_of_file) return;
    json->n = id_copy_remove_if_invalid(json->data, json->n, field, import->schema, import->source.seed,
                                        &(size_t){SIZE_MAX});
  }
  if (import->options.existing == IMPORT_MERGE) *ARRAY_PUSH(import->merged_ids.items) = import->batch.n - 1;
}

/* Replaces the batch's contents by the file's next documents, up to a limit of count and size. The batch is
 * empty at the end of the file. */
static void read_batch(struct import *import) {
  struct import_batch *batch = &import->batch;
  struct import_document document;
  struct bytes why = {0}, id = {0}, json = {0};
  const bool invents_numbers = import->options.dry_run && import->options.first_id == NULL;
  batch->n = batch->text.n = import->merged_ids.items.n = 0;
  while (!import_batch_is_full(batch) && next_document(import, &document, &why)) {
    struct import_item *item = import_batch_add(batch);
    const bool is_object = document.object.n > 0;
    item->line = document.line;
    const uint64_t missing_before = import->ids.missing_n;
    item->lacks_usable_id = is_object && !import_identify(&import->ids, &document, &id, &json, &why);
    item->lacks_number = invents_numbers && import->ids.missing_n < missing_before;
    if (is_object && !item->lacks_usable_id && import->target.key != NULL)
      item->lacks_usable_id =
          !import_key_take(&import->key, slice_of_bytes(&json), item->line, &item->key, &why);
    /* Only objects with an id or key are sent. Others stay in the batch, to be reported in the file's order.
     */
    if (!is_object || item->lacks_usable_id) {
      item->outcome = IMPORT_REFUSED;
      import->target.done++;
    } else {
      check_id_copy(import, document.object, &json);
    }
    /* The batch needs copies, since the next document reuses these buffers. */
    item->source = import_batch_keep(batch, document.source);
    item->id = import_batch_keep(batch, slice_of_bytes(&id));
    item->text = import_batch_keep(batch, slice_of_bytes(&json));
    item->why = import_batch_keep(batch, slice_of_bytes(&why));
    why.n = id.n = json.n = 0;
  }
  bytes_close(&why);
  bytes_close(&id);
  bytes_close(&json);
}

/* Adds the batch's outcomes to the totals, and writes its refused documents to their file. Unless
 * `is_last_try`, it postpones those that may refer to a later document. */
static void record_outcomes(struct import *import, const struct import_batch *batch, bool is_last_try) {
  for (size_t i = 0; i < batch->n; i++) {
    const struct import_item *item = &batch->items[i];
    if (item->lacks_parent && !is_last_try) {
      import_postpone(&import->postponed, batch, item);
      continue;
    }
    import->outcomes[item->outcome]++;
    if (item->outcome != IMPORT_REFUSED) continue;
    if (import->options.dry_run)
      import->refused.n++; /* without a file */
    else
      import_refuse(&import->refused, &import->source, import->target.collection, item->line,
                    import_slice(batch, item->source), import_slice(batch, item->why));
    /* The first few reasons are also kept for the final message. */
    if (import->refused.n > IMPORT_REASONS_SHOWN) continue;
    bytes_printf(&import->reasons, "  line %" PRIu64 ": ", item->line);
    const size_t begin = import->reasons.n;
    terminal_show(import_slice(batch, item->why), SIZE_MAX, &import->reasons);
    /* If the schema wanted a string, the column was probably read as numbers or booleans. But serial ids
     * cannot be text. */
    const char *why = bytes_text(&import->reasons) + begin;
    const bool is_about_id = strstr(why, "an id must be") == why;
    if (import->source.form == IMPORT_CSV && strstr(why, "must be a string") &&
        !(is_about_id && import->ids.are_serial))
      bytes_printf(&import->reasons, "%s To read a column as text, pass --text=COLUMN.",
                   is_about_id ? "." : "");
    bytes_append_string(&import->reasons, "\n");
  }
}

/* Judges the first batch before anything is sent. Returns false, and prints the first refusal, if the whole
 * file seems to be misread. */
static bool check_first_batch(const struct import *import) {
  const struct import_batch *batch = &import->batch;
  const struct import_item *first_refused = NULL;
  size_t refused_n = 0, without_id_n = 0;
  for (size_t i = 0; i < batch->n; i++) {
    const struct import_item *item = &batch->items[i];
    if (item->outcome != IMPORT_REFUSED) continue;
    if (first_refused == NULL) first_refused = item;
    refused_n++;
    if (item->lacks_usable_id) without_id_n++;
  }
  if (first_refused == NULL) return true;
  /* If most ids are missing, invalid or repeated, another field probably has the real ones. */
  const bool has_wrong_id_field = 2 * without_id_n > batch->n;
  /* A few refusals are listed one by one, even if nothing else is in the file. */
  const bool has_no_documents = refused_n == batch->n && refused_n > IMPORT_REASONS_SHOWN;
  if (!has_wrong_id_field && !has_no_documents) return true;

  struct bytes why = {0};
  bytes_printf(&why, "nothing was stored. Line %" PRIu64 ": ", first_refused->line);
  terminal_show(import_slice(batch, first_refused->why), SIZE_MAX, &why);
  if (has_wrong_id_field && import->target.key != NULL) import_advise_on_unusable_keys(import, &why);
  import_refuse_file(import, bytes_text(&why));
  bytes_close(&why);
  return false;
}

/* Stores the file batch by batch, and prints the result. Returns the exit status: 0 only if every document is
 * stored. */
static int store_file(struct import *import) {
  bool is_stored = true;
  import_catch_signals();
  import->target.progress.next_ms = clock_now_ms() + PROGRESS_AFTER_MS;
  /* The loop ends with the file, at Ctrl+C, or with a batch that the cluster has not finished. Refused
   * documents do not end it. */
  for (bool is_first = true; is_stored; is_first = false) {
    read_batch(import);
    if (import->batch.n == 0 || import_is_interrupted()) break;
    if (is_first && !check_first_batch(import)) {
      if (!import->is_interactive) import_warn_of_doubled_backslashes(import);
      return 1;
    }
    if (import->target.key != NULL) import_update_id_advice(import);
    is_stored = merged_ids_remove_copies(&import->merged_ids, &import->target, &import->batch,
                                         id_copy_field(import)) &&
                import_store(&import->target, &import->batch);
    record_outcomes(import, &import->batch, false);
  }
  if (is_stored) is_stored = import_store_postponed(&import->postponed, &import->target, &import->ids);
  for (size_t i = 0; i < import->postponed.n; i++)
    record_outcomes(import, &import->postponed.batches[i], true);
  progress_end(&import->target.progress);
  /* An empty batch means the end of the file, unless reading has failed. */
  const bool is_whole = is_stored && import->batch.n == 0 && !text_file_has_failed(&import->source.file);
  if (!is_stored && !import_is_interrupted()) client_print_error(&import->client);
  import_check_file_was_read(import);
  /* At a terminal, these warnings came before the confirmation. */
  if (!import->is_interactive) {
    import_warn_of_extended_json(import);
    import_warn_of_doubled_backslashes(import);
  }
  if (is_whole && (!import->is_interactive || import->source.form == IMPORT_CSV))
    import_print_warnings(import);

  /* The last line is the command that the user most likely needs: that for the refused documents, if any. */
  const bool offers_undo =
      is_whole && import->target.revision != 0 && import->options.client.output == CLIENT_TEXT;
  if (offers_undo && import->refused.n > 0) undo_offer_print_write(&import->client, import->target.revision);
  /* An unfinished import reports no refusals, since resuming it will refuse those documents again. */
  if (is_whole) import_report_refused(import);
  import_print_summary(import);
  if (!is_whole && !import->options.dry_run) import_print_resume_command(import);
  if (offers_undo && import->refused.n == 0) undo_offer_print_write(&import->client, import->target.revision);
  const bool is_written = client_flush_stdout(&import->client);
  if (!is_written) client_print_error(&import->client);
  return is_written && is_whole && import->refused.n == 0 ? 0 : 1;
}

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
  import.target.existing = import.options.existing;
  import.target.keeps_timestamps = import.options.keep_timestamps;
  memcpy(import.target.seed, import.source.seed, sizeof import.target.seed);
  memcpy(import.reading.csv.seed, import.source.seed, sizeof import.reading.csv.seed);
  if (import.options.dry_run) import.target.dry_run = &import.dry_run;
  if (import_check_file(&import) && announce_and_confirm(&import) && reserve_numbers(&import))
    status = store_file(&import);
done:
  import_close(&import.source);
  schema_release(import.schema);
  import_ids_close(&import.ids);
  import_key_close(&import.key);
  dry_run_close(&import.dry_run);
  bytes_close(&import.field_names);
  import_batch_close(&import.batch);
  ARRAY_CLOSE(import.merged_ids.items);
  import_postponed_close(&import.postponed);
  import_target_close(&import.target);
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
