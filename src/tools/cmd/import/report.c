/* Prints the warnings and the result of an import, and the commands that resume it or import its refused
 * documents. */
#include "cmd/import/command.h"

#include "base/shell_word.h"
#include "client/reply.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

enum { KEY_COLUMNS_MAX = 40 };

bool import_option_is_set(const struct import_options *options, const struct option *option,
                          struct bytes *value) {
  const void *field = (const char *)options + option->offset;
  bool is_set = false;
  /* The option's kind gives the type of its field. A flag has no value, and the number 0 means unset. */
  if (option->kind == OPTION_FLAG) {
    is_set = *(const bool *)field;
  } else if (option->kind == OPTION_NUMBER) {
    is_set = *(const uint64_t *)field > 0;
    bytes_append_u64(value, *(const uint64_t *)field);
  } else if (option->kind == OPTION_CHOICE) {
    /* The field is an index into a list such as "fail|replace|merge", whose first word is the default. */
    const char *choice = option->choices;
    for (unsigned c = *(const unsigned *)field; c > 0; c--) choice = strchr(choice, '|') + 1;
    is_set = choice != option->choices;
    bytes_append(value, choice, strcspn(choice, "|"));
  } else if (option->kind == OPTION_TEXTS) {
    is_set = ((const struct option_arguments *)field)->n > 0;
  } else {
    /* All other kinds are strings. */
    const char *text = *(const char *const *)field;
    is_set = text != NULL && (option->initial == NULL || strcmp(text, option->initial) != 0);
    if (is_set) bytes_append_string(value, text);
  }
  return is_set;
}

/* Appends each option that differs from its default, for a shell. */
static void append_options(const struct import_options *options, struct bytes *out) {
  for (size_t i = 0; i < IMPORT_COMMAND.options_n; i++) {
    const struct option *option = &IMPORT_COMMAND.options[i];
    struct bytes value = {0};
    const bool is_set = option->kind != OPTION_TEXTS && import_option_is_set(options, option, &value);
    if (is_set) bytes_printf(out, " --%s%s", option->name, value.n > 0 ? "=" : "");
    if (is_set && value.n > 0) shell_word_append(out, slice_of_bytes(&value));
    bytes_close(&value);
  }
  for (size_t i = 0; i < options->where.n; i++) shell_option_append(out, "where", options->where.at[i]);
}

static void append_command(const struct import_options *options, struct bytes *out) {
  bytes_append_string(out, "  coracle import ");
  shell_word_append(out, slice_of(options->file));
  /* Only a terminal's answer can combine a merge with generated ids, which find no document anyway. */
  struct import_options allowed = *options;
  if (allowed.existing == IMPORT_MERGE && (allowed.new_ids || allowed.first_id != NULL))
    allowed.existing = IMPORT_FAIL;
  append_options(&allowed, out);
  bytes_append_string(out, "\n");
}

void import_append_connection(const struct import_options *options, struct bytes *out) {
  struct import_options connection = {.client = options->client};
  connection.client.output = CLIENT_TEXT;
  append_options(&connection, out);
}

/* Adds the column to a comma-separated list, which ends with a NUL unless it is empty. `place` counts from 1.
 */
static void append_column(const struct csv_column *column, size_t place, struct bytes *list) {
  /* A name that is empty, or has a comma or a control character, is replaced by its place, as in #3. */
  bool is_plain = column->name.n > 0;
  for (size_t i = 0; i < column->name.n; i++)
    is_plain = is_plain && column->name.data[i] != ',' && column->name.data[i] >= ' ';
  /* The comma replaces the previous item's NUL. */
  if (list->n > 0) list->data[list->n - 1] = ',';
  if (is_plain)
    bytes_append_slice(list, slice_of_bytes(&column->name));
  else
    bytes_printf(list, "#%zu", place);
  bytes_append(list, "", 1);
}

/* Likewise adds COLUMN=FIELD. */
static void append_renaming(const struct csv_columns *columns, const struct csv_column *column, size_t place,
                            struct bytes *list) {
  append_column(column, place, list);
  list->data[list->n - 1] = '=';
  struct bytes field = {0};
  json_decode(slice_of_bytes(column->is_id && columns->kept_id.n > 0 ? &columns->kept_id : &column->member),
              &field);
  if (column->is_one_field)
    pointer_append_token(list, slice_of_bytes(&field));
  else
    bytes_append_slice(list, slice_of_bytes(&field));
  bytes_close(&field);
  bytes_append(list, "", 1);
}

/* A serial table may take its ids from a column such as ID, and number the rows that lack one. Beside
 * --new-ids or --first-id, that column must be named. Sets `name` to it, with a NUL, if there is one. */
static void name_matched_ids(const struct import *import, struct bytes *name) {
  const struct import_source *source = &import->source;
  const struct csv *csv = source->converts_json ? &source->json_rows.csv : &source->csv;
  const struct csv_column *column = csv_find_field(&csv->columns, slice_of("id"));
  if (!import->ids.generates_ids || import->reading.csv.id != NULL || column == NULL || !column->is_matched)
    return;
  bytes_append_slice(name, slice_of_bytes(&column->name));
  bytes_append(name, "", 1);
}

/* Appends the command that imports the file of refused documents. Its few rows prove less than the whole file
 * did, so options must state what was detected there. */
static void append_command_for_refused(const struct import *import, struct bytes *out) {
  const struct csv_columns *columns = &import->source.csv.columns;
  struct import_options options = import->options;
  struct bytes text = {0}; /* columns that could be taken for numbers */
  options.file = import->refused.documents.name;
  options.collection = import->target.collection;
  options.new_ids = import->ids.generates_ids;
  /* That file has its documents at the top level, with their keys. The old first id would repeat stored ids.
   */
  options.first_id = options.documents = options.keys = NULL;
  const struct csv_options *reading = &import->reading.csv;
  struct bytes numbers = {0}, id = {0}, skip = {0}, renamings = {0}, times = {0}, by = {0};
  /* The options for the meaning of cells stay. Those for the layout go, since that file is UTF-8, has
   * complete rows, and uses ordinary quotes. */
  options.csv = (struct csv_options){.missing = reading->missing,
                                     .null = reading->null,
                                     .nulls = reading->nulls,
                                     .near_keys = reading->near_keys,
                                     .exported = reading->exported,
                                     .escapes = import->source.csv.options.escapes,
                                     .timezone = reading->timezone,
                                     .unix_unit = reading->unix_unit,
                                     .dates = columns->dates,
                                     .century = reading->century};
  if (reading->null == NULL) options.csv.null = import->source.csv.null_word;
  /* A header that needed confirming needs it again, and is now in line 1. */
  options.csv.header = reading->header > 0 || reading->columns != NULL ? 1 : 0;
  if (reading->quotes != CSV_QUOTES_AUTO || import->source.csv.reader.ignores_quotes)
    options.csv.quotes = CSV_QUOTES_DOUBLE;
  /* Each column keeps its role and type. Text that could pass for numbers or booleans is listed as text. */
  for (size_t i = 0, place = 1; i < columns->n; i++) {
    const struct csv_column *column = &columns->all[i];
    if (column->is_left_out) continue;
    place++; /* the reasons are the first column there */
    if (column->kind == CSV_NUMBERS) options.csv.decimal = columns->decimal;
    if (column->is_id && import->source.csv.options.id != NULL) append_column(column, place, &id);
    if (column->has_numbers || (column->is_id && column->kind == CSV_NUMBERS))
      append_column(column, place, &numbers);
    /* A key follows the stored keys by itself. */
    const bool is_key = import_is_key_column(import, column);
    if (column->stays_text || (column->could_be_values && !is_key)) append_column(column, place, &text);
    if (is_key) append_column(column, place, &by);
    if (column->is_skipped) append_column(column, place, &skip);
    if (column->has_times) append_column(column, place, &times);
    if (column->is_renamed) append_renaming(columns, column, place, &renamings);
  }
  if (by.n > 0 && !import_is_by_id(import)) options.by = (const char *)by.data;
  options.csv.id = (const char *)id.data;
  options.csv.numbers = (const char *)numbers.data;
  options.csv.text = (const char *)text.data;
  options.csv.skip = (const char *)skip.data;
  options.csv.rename = (const char *)renamings.data;
  options.csv.times = (const char *)times.data;
  /* JSON has no columns, so its options are passed on as they were given. */
  if (import->source.form != IMPORT_CSV) options.csv = *reading;
  name_matched_ids(import, &id);
  if (options.csv.id == NULL) options.csv.id = (const char *)id.data;
  append_command(&options, out);
  bytes_close(&text);
  bytes_close(&numbers);
  bytes_close(&id);
  bytes_close(&skip);
  bytes_close(&renamings);
  bytes_close(&times);
  bytes_close(&by);
}

/* The file of refused documents has its reasons in a first column, which moves all the others. */
static bool advises_moved_position(const struct csv *csv) {
  if (csv->columns.n == 0 || csv->columns.all[0].is_left_out) return false;
  for (size_t i = 0; i < csv->optional_questions_n; i++) {
    const struct csv_question *question = &csv->questions[i];
    for (size_t j = 0; j < question->answers_n; j++) {
      const struct bytes *value = &question->answers[j].value;
      if (value->n > 1 && value->data[0] == '#' && isdigit(value->data[1])) return true;
    }
  }
  return false;
}

static struct slice summary_of(const struct import *import) {
  return json_or_null(slice_of_bytes(&import->result.summary));
}

void import_report_refused(struct import *import) {
  struct import_refused *refused = &import->refused;
  struct bytes text = {0};
  const uint64_t failed_n = number_of(summary_of(import), "failed");
  if (failed_n > refused->n)
    fprintf(stderr,
            "coracle import: %s refused documents are unknown, because a node's response was lost. To list "
            "them all, repeat the import%s%s\n",
            GROUPED(failed_n - refused->n), import->ids.generates_ids ? " with --first-id=" : "",
            import->ids.generates_ids ? import->first_id : "");
  if (refused->n == 0) return;
  const char *verb = refused->n == 1 ? "was" : "were";
  bytes_printf(&text, "coracle import: %s document%s %s refused:\n", GROUPED(refused->n),
               refused->n == 1 ? "" : "s", import->options.dry_run ? "would be" : verb);
  bytes_append_slice(&text, slice_of_bytes(&import->reasons));
  if (refused->n > IMPORT_REASONS_SHOWN) bytes_append_string(&text, "  …\n");
  const struct csv *csv = import->source.converts_json ? &import->source.json_rows.csv : &import->source.csv;
  if (csv->optional_questions_n > 0) {
    bytes_append_string(&text, "This may help:\n");
    csv_explain(csv, &text);
    bytes_append_string(&text, "\n");
    if (import->source.form == IMPORT_CSV && advises_moved_position(csv))
      bytes_append_string(&text, "For the file of refused documents, add 1 to each number after #.\n");
  }
  /* An incomplete file is removed at the end. The user must then repeat the whole import. */
  import->keeps_refused = !import->options.dry_run && import_refused_finish(refused);
  if (import->keeps_refused) {
    bytes_append_string(&text, "The refused documents are in ");
    terminal_show(slice_of(refused->documents.name), SIZE_MAX, &text);
    if (refused->reasons.name != NULL) {
      bytes_append_string(&text, ", the reasons in ");
      terminal_show(slice_of(refused->reasons.name), SIZE_MAX, &text);
    }
    /* A prune would take that file for the whole feed. */
    if (import->options.prune) {
      bytes_append_string(&text, ". Correct the documents in the imported file, and repeat the import\n");
    } else {
      bytes_append_string(&text, ". Correct the documents in that file, and import it with:\n");
      append_command_for_refused(import, &text);
    }
  } else if (!import->options.dry_run) {
    terminal_show(slice_of(refused->documents.name), SIZE_MAX, &text);
    bytes_printf(&text,
                 " cannot be written: %s. Free some disk space, or copy the input file to another directory, "
                 "and import it again: stored documents stay unchanged\n",
                 strerror(refused->error));
  }
  fwrite(text.data, 1, text.n, stderr);
  bytes_close(&text);
}

void import_print_resume_command(const struct import *import) {
  struct import_options options = import->options;
  struct bytes text = {0}, id = {0};
  options.collection = import->target.collection;
  options.csv = import->reading.csv;
  name_matched_ids(import, &id);
  if (options.csv.id == NULL) options.csv.id = (const char *)id.data;
  options.new_ids = false;
  options.first_id = import->ids.generates_ids ? import->first_id : NULL;
  bytes_append_string(
      &text, "The import is not complete. This command resumes it, and leaves stored documents unchanged:\n");
  append_command(&options, &text);
  fwrite(text.data, 1, text.n, stderr);
  bytes_close(&text);
  bytes_close(&id);
}

bool import_report_prune_problem(const struct import *import) {
  struct bytes detail = {0}, shown = {0};
  const char *text = string_of(field_of(summary_of(import), "problem"), "detail", &detail);
  /* The node's advice names a parameter. */
  static const char parameter[] = "max_delete=";
  const char *found = strstr(text, parameter);
  terminal_show((struct slice){text, found != NULL ? (size_t)(found - text) : detail.n}, SIZE_MAX, &shown);
  if (found != NULL) bytes_printf(&shown, "--max-delete=%" PRIu64, number_of(summary_of(import), "lacking"));
  const bool has_problem = shown.n > 0;
  if (has_problem) fprintf(stderr, "coracle import: --prune: %s\n", bytes_text(&shown));
  bytes_close(&detail);
  bytes_close(&shown);
  return has_problem;
}

static void describe_actions(struct slice summary, const char *field, const char *verb, struct bytes *out) {
  struct json_cursor counts = members_of(summary, field);
  uint64_t n;
  /* A collection's name has no character that JSON escapes. */
  for (struct slice name, count; json_next_member(&counts, &name, &count) && slice_to_u64(count, &n);)
    bytes_printf(out, ", %s %s in %.*s", GROUPED(n), verb, (int)name.n - 2, name.at + 1);
}

void import_describe_deletes(const struct import *import, struct bytes *out) {
  const struct slice summary = summary_of(import);
  bytes_printf(out, "%s deleted", GROUPED(number_of(summary, "deleted")));
  describe_actions(summary, "cascaded", "deleted by cascades", out);
  describe_actions(summary, "nulled", "set to null", out);
}

static void append_field_of_summary(struct slice summary, const char *name, struct bytes *out) {
  struct slice value;
  if (find_field(summary, name, &value)) bytes_printf(out, ",\"%s\":%.*s", name, (int)value.n, value.at);
}

void import_print_summary(const struct import *import) {
  const struct slice summary = summary_of(import);
  const uint64_t created = number_of(summary, "created"), replaced = number_of(summary, "replaced"),
                 unchanged = number_of(summary, "unchanged"), refused = number_of(summary, "failed");
  const bool is_json = import->options.client.output == CLIENT_JSON;
  struct bytes line = {0};
  /* JSON has the same field names for every import, so only the text says "merged". */
  if (is_json) {
    bytes_printf(&line,
                 "{\"created\":%" PRIu64 ",\"replaced\":%" PRIu64 ",\"unchanged\":%" PRIu64
                 ",\"refused\":%" PRIu64,
                 created, replaced, unchanged, refused);
    append_field_of_summary(summary, "deleted", &line);
    append_field_of_summary(summary, "cascaded", &line);
    append_field_of_summary(summary, "nulled", &line);
  } else {
    bytes_printf(&line, "%s created, %s %s, %s unchanged, %s refused%s", GROUPED(created), GROUPED(replaced),
                 import->options.existing == IMPORT_MERGE ? "merged" : "replaced", GROUPED(unchanged),
                 GROUPED(refused), import->options.prune ? ", " : "");
    if (import->options.prune) import_describe_deletes(import, &line);
  }

  /* Times that lost digits are mentioned only if there are any. */
  const uint64_t times_cut = csv_times_cut(&import->source.csv);
  if (times_cut > 0 && is_json)
    bytes_printf(&line, ",\"times_cut\":%" PRIu64, times_cut);
  else if (times_cut > 0)
    bytes_printf(&line, "; %s time%s cut to milliseconds", GROUPED(times_cut), times_cut == 1 ? "" : "s");
  if (import->options.dry_run)
    bytes_append_string(&line, is_json ? ",\"dry_run\":true" : "; a dry run, so nothing was stored");
  bytes_append_string(&line, is_json ? "}\n" : "\n");
  client_print(&line);
  bytes_close(&line);
}

static void print_warning_lines(struct bytes *lines) {
  for (const char *line = bytes_text(lines); *line != '\0'; line = strchr(line, '\n') + 1)
    fprintf(stderr, "coracle import: warning: %.*s\n", (int)strcspn(line, "\n"), line);
}

void import_print_warnings(const struct import *import) {
  struct bytes lines = {0};
  csv_append_warnings(&import->source.csv, &lines);
  json_rows_append_warnings(&import->source.json_rows, &lines);
  print_warning_lines(&lines);
  bytes_close(&lines);
}

void import_warn_of_extended_json(const struct import *import) {
  struct bytes text = {0};
  if (import->wrappers == 0) return;
  import_describe_wrappers(import->wrappers, &text);
  fwrite(text.data, 1, text.n, stderr);
  bytes_close(&text);
}

void import_warn_of_doubled_backslashes(const struct import *import) {
  if (import->backslashes.doubled_line == 0) return;
  fprintf(stderr,
          "coracle import: warning: the file seems to be escaped twice, first in line %" PRIu64
          ". A line break is then stored as the text \\n, and a document with a quote is refused. %s. "
          "To correct stored documents, import the new file with the same ids and --existing=replace\n",
          import->backslashes.doubled_line, IMPORT_COPY_ADVICE);
}

void import_warn_of_lost_keys(struct import_source *source, struct bytes *out) {
  struct import_document document;
  struct bytes ignored = {0};
  if (source->reading->documents == NULL) return;
  source->lost_key.n = 0; /* the user may have chosen other ids since */
  /* Reading sets lost_key. The search ends at the first such key, or at an array, which has no keys. */
  while (source->lost_key.n == 0 && import_next(source, &document, &ignored) && source->has_keys)
    ignored.n = 0;
  import_rewind(source);
  bytes_close(&ignored);
  if (source->lost_key.n == 0) return;
  bytes_append_string(out, "warning: keys such as ");
  terminal_show(source->lost_key, KEY_COLUMNS_MAX, out);
  if (source->reading->keys != NULL)
    bytes_printf(out, " are not stored in %s, which has other values", source->reading->keys);
  else
    bytes_append_string(out, " are not stored, since their documents have other ids");
  bytes_append_string(out, ". To keep them, name a new field, as in --keys=_key. If the documents are stored "
                           "already, add --existing=replace\n");
}

void import_describe_matching(const struct import *import, struct bytes *out) {
  const char *verb = import->options.existing == IMPORT_MERGE ? "changed" : "replaced";
  if (import->options.existing == IMPORT_FAIL) return;
  if (import->target.key == NULL) {
    bytes_printf(out, "Existing documents with the same ids will be %s\n", verb);
    return;
  }
  bytes_append_string(out, "Existing documents with the same ");
  terminal_show(slice_of_bytes(&import->key.index), SIZE_MAX, out);
  bytes_printf(out, "%s will be %s, and the other rows added\n",
               uniqueness_ignores_case(import->key.uniqueness) ? ", in any letter case," : "", verb);
}
