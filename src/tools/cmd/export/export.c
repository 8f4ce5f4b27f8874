/* `coracle export` streams a collection, as of one moment, to a file or to standard output.
 * The formats of SQL databases take many collections, and begin in sql_export.c.
 *
 * Another node would continue at a later moment, so an export that breaks off starts again. Standard output
 * cannot be taken back. It then ends with a line that is neither JSON nor CSV, since a pipeline hides the
 * exit status. */
#include "cmd/commands.h"
#include "cmd/export/sql_export.h"
#include "cmd/help/texts.h"
#include "cmd/whole_file.h"
#include "disk/files.h"
#include "filter/query.h"
#include "requests/command.h"
#include "requests/hints.h"
#include "requests/schemas.h"
#include "store/command.h"
#include "terminal/clock.h"
#include "terminal/terminal.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
  RESTARTS_MAX = 3, /* of an export that had begun; each gets a new --timeout */
  PROGRESS_AFTER_MS = 1000,
};

/* The bytes of one attempt, on their way from the node to the output. */
struct sink {
  int fd;
  bool is_csv, is_terminal;
  uint64_t bytes, lines; /* written so far; a line break within a cell of a table does not count */
  bool is_in_line;       /* the last line lacks its end */
  bool is_in_quotes;     /* the last cell of a table lacks its closing quote */
  bool is_invalid;       /* the response is not an export */
  int error;             /* the errno of a failed write, or 0 */
  struct bytes line;     /* for a terminal: the part of the last line that has arrived */
  struct progress progress;
};

static uint64_t count_documents(const struct sink *sink) {
  return sink->lines - (sink->is_csv && sink->lines > 0);
}

/* Prints the lines that the piece completes, without the characters that could control a terminal. */
static int show_piece(struct sink *sink, struct slice piece) {
  struct bytes shown = {0};
  for (size_t i = 0; i < piece.n; i++) {
    if (piece.at[i] == '\n') {
      terminal_show(slice_of_bytes(&sink->line), SIZE_MAX, &shown);
      bytes_append_string(&shown, "\n");
      sink->line.n = 0;
    } else if (piece.at[i] != '\r') {
      bytes_append(&sink->line, &piece.at[i], 1);
    }
  }
  const int error = files_write_all(sink->fd, shown.data, shown.n);
  bytes_close(&shown);
  return error;
}

static bool write_piece(void *context, struct slice piece) {
  struct sink *sink = context;
  if (piece.n == 0) return true;
  /* A table begins with a byte order mark. */
  sink->is_invalid = sink->bytes == 0 && piece.at[0] != (sink->is_csv ? '\xEF' : '{');
  if (sink->is_invalid) return false;
  for (size_t i = 0; i < piece.n; i++) {
    if (piece.at[i] == '"' && sink->is_csv) sink->is_in_quotes = !sink->is_in_quotes;
    if (piece.at[i] == '\n' && !sink->is_in_quotes) sink->lines++;
  }
  sink->is_in_line = piece.at[piece.n - 1] != '\n' || sink->is_in_quotes;
  sink->bytes += piece.n;
  sink->error = sink->is_terminal ? show_piece(sink, piece) : files_write_all(sink->fd, piece.at, piece.n);
  if (sink->fd != STDOUT_FILENO) progress_show(&sink->progress, count_documents(sink), 0);
  return sink->error == 0;
}

/* Empties a file for the next attempt. */
static bool restart(struct sink *sink) {
  if (ftruncate(sink->fd, 0) != 0 || lseek(sink->fd, 0, SEEK_SET) != 0) return false;
  *sink = (struct sink){.fd = sink->fd, .is_csv = sink->is_csv};
  return true;
}

/* A node cannot say why it breaks an export off. A page with the same filters counts all matches before it
 * responds, so it can. Returns true if the node refuses that page; client->error then has the reason. */
static bool is_refused_as_page(struct client *client, const struct document_options *options) {
  char error[sizeof client->error];
  struct bytes path = {0};
  memcpy(error, client->error, sizeof error);
  bytes_printf(&path, "/v1/collections/%s?limit=1", options->arguments.at[0]);
  add_selection(&path, options);
  const struct http_client_call call = {
      .method = "GET", .url = bytes_text(&path), .timeout_ms = scan_attempt_ms(options)};
  const bool is_refused =
      !client_send(client, call) && reply_has_error_code(&client->reply, "invalid_parameter");
  if (!is_refused) memcpy(client->error, error, sizeof error);
  bytes_close(&path);
  return is_refused;
}

static enum outcome fetch(struct client *client, const struct document_options *options, const char *path,
                          struct sink *sink) {
  const struct http_client_stream stream = {
      .context = sink, .accept = sink->is_csv ? "text/csv" : "application/x-ndjson", .write = write_piece};
  const struct http_client_call call = {
      .method = "GET",
      .url = path,
      .timeout_ms = (long)smaller_of((uint64_t)scan_attempt_ms(options), options->timeout_ms),
      .stream = &stream};
  struct retry retry = {.until_ms = clock_now_ms() + options->timeout_ms};
  enum outcome outcome;
  size_t restarts = 0;
  do {
    sink->progress.next_ms = clock_now_ms() + PROGRESS_AFTER_MS;
    const bool has_ended = client_send(client, call);
    progress_end(&sink->progress);
    if (sink->error != 0) {
      client_fail(client, "cannot write the export: %s", strerror(sink->error));
      return OUTCOME_FAILED;
    }
    if (sink->is_invalid || (has_ended && sink->is_in_line)) return fail_on_response(client);
    if (has_ended) return OUTCOME_DONE;
    if (sink->bytes == 0) continue;
    if (sink->fd == STDOUT_FILENO || restarts++ == RESTARTS_MAX || !restart(sink))
      return is_refused_as_page(client, options) ? OUTCOME_INVALID : OUTCOME_UNAVAILABLE;
    retry = (struct retry){.until_ms = clock_now_ms() + options->timeout_ms};
  } while (retry_after_failure(client, &retry, &outcome));
  return outcome;
}

static bool has_ending(const char *name, const char *ending) {
  const char *dot = name != NULL ? strrchr(name, '.') : NULL;
  return dot != NULL && slice_is_caseless(slice_of(dot), ending);
}

static bool names_sqlite(const char *file) {
  return has_ending(file, ".db") || has_ending(file, ".sqlite") || has_ending(file, ".sqlite3");
}

static enum export_format format_of(const struct document_options *options) {
  if (options->format != FORMAT_AUTO) return options->format;
  if (names_sqlite(options->file)) return FORMAT_SQLITE;
  return has_ending(options->file, ".csv") ? FORMAT_CSV : FORMAT_NDJSON;
}

static bool wants_csv(const struct document_options *options) {
  return format_of(options) == FORMAT_CSV;
}

static bool wants_sql(const struct document_options *options) {
  return format_of(options) == FORMAT_SQLITE || format_of(options) == FORMAT_POSTGRESQL;
}

static bool has_file(const struct document_options *options) {
  return options->file != NULL && strcmp(options->file, "-") != 0;
}

/* To a node, a misspelt collection is an empty one. Only a schema shows that its name is right. Even then,
 * its export must not replace a file that has documents. */
static enum outcome check_empty_export(struct client *client, const struct document_options *options,
                                       const struct sink *sink) {
  const char *collection = options->arguments.at[0];
  bool has_documents;
  if (count_documents(sink) > 0 || options->allow_empty) return OUTCOME_DONE;
  enum outcome outcome = look_for_field(client, options, slice_of("id"), &has_documents);
  if (outcome != OUTCOME_DONE || has_documents) return outcome;

  struct stat old;
  const bool shrinks_file =
      has_file(options) && stat(options->file, &old) == 0 && (uint64_t)old.st_size > sink->bytes;
  if (!shrinks_file) {
    outcome = request_schema(client, collection, options->timeout_ms, "GET", "", NULL);
    if (outcome != OUTCOME_MISSING) return outcome;
  }
  client_fail(client,
              "the collection %s has no documents%s. Check the name with 'coracle list'. To export an empty "
              "collection, add --allow-empty",
              collection, shrinks_file ? ", so the file stays as it is" : " and no schema");
  return OUTCOME_MISSING;
}

static enum outcome export_to_file(struct client *client, const struct document_options *options,
                                   const char *path) {
  struct whole_file file;
  if (!whole_file_open_nameless(client, &file, options->file, options->overwrite)) return OUTCOME_FAILED;
  struct sink sink = {.fd = file.fd, .is_csv = wants_csv(options)};
  enum outcome outcome = fetch(client, options, path, &sink);
  if (outcome == OUTCOME_DONE) outcome = check_empty_export(client, options, &sink);
  if (outcome != OUTCOME_DONE) {
    whole_file_drop(&file);
    client_fail(client, "nothing was saved: %s", client->error);
    return outcome;
  }
  if (!whole_file_keep(client, &file)) return OUTCOME_FAILED;
  const uint64_t documents = count_documents(&sink);
  if (options->client.output == CLIENT_JSON)
    printf("{\"documents\":%" PRIu64 ",\"bytes\":%" PRIu64 "}\n", documents, sink.bytes);
  else
    printf("Exported %s document%s.%s\n", GROUPED(documents), documents == 1 ? "" : "s",
           sink.is_csv && documents > 0 ? " 'coracle import --exported' reads this table." : "");
  if (documents == 0) hint_about_selection(client, options);
  return OUTCOME_DONE;
}

static enum outcome export_to_stdout(struct client *client, const struct document_options *options,
                                     const char *path) {
  struct sink sink = {
      .fd = STDOUT_FILENO, .is_csv = wants_csv(options), .is_terminal = isatty(STDOUT_FILENO)};
  const enum outcome outcome = fetch(client, options, path, &sink);
  bytes_close(&sink.line);
  if (outcome == OUTCOME_DONE && count_documents(&sink) == 0) {
    const enum outcome checked = check_empty_export(client, options, &sink);
    if (checked == OUTCOME_DONE) hint_about_selection(client, options);
    return checked;
  }
  if (outcome == OUTCOME_DONE || sink.bytes == 0 || sink.error != 0) return outcome;
  if (!sink.is_terminal)
    printf("%s%s\"This export is incomplete\n", sink.is_in_quotes ? "\"" : "", sink.is_in_line ? "\n" : "");
  client_fail(client, "the export is incomplete: %s%s", client->error,
              outcome == OUTCOME_INVALID ? "" : ". Run it again; with --file it does that by itself");
  return outcome;
}

static enum outcome export_documents(struct client *client, const struct document_options *options) {
  if (wants_sql(options))
    return sql_export(client, options, format_of(options), has_file(options) ? options->file : NULL);
  struct bytes path = {0};
  bytes_printf(&path, "/v1/collections/%s", options->arguments.at[0]);
  if (options->limit != 0) bytes_printf(&path, "?limit=%" PRIu64, options->limit);
  add_parameter(&path, slice_of("sort"), options->sort);
  add_parameter(&path, slice_of("nulls"), options->nulls);
  add_selection(&path, options);
  enum outcome outcome;
  if (has_file(options))
    outcome = export_to_file(client, options, bytes_text(&path));
  else
    outcome = export_to_stdout(client, options, bytes_text(&path));
  bytes_close(&path);
  return outcome;
}

static bool check_tables(const char *tables, struct bytes *why) {
  bool is_valid = true;
  for (struct slice list = slice_of(tables), name; is_valid && query_next_item(&list, &name);)
    is_valid = collection_name_is_valid(name);
  return is_valid || reject_argument(tables, "is not a list of collections, such as orders,customers", why);
}

static bool check_sql_export(const struct document_options *options, struct bytes *why) {
  const bool selects = filter_at(options, 0) != NULL || options->search != NULL || options->match != NULL ||
                       options->match_words != WORDS_ALL || options->fields != NULL ||
                       options->sort != NULL || options->limit != 0;
  if (options->join != NULL || options->compute != NULL)
    return reject_argument(options->join != NULL ? "--join" : "--compute", "works only for NDJSON and CSV",
                           why);
  if (selects) {
    bytes_append_string(why, "an export to SQL takes whole collections, without filters, --fields, --sort or "
                             "--limit. To choose several collections, write --tables orders,customers. To "
                             "export a part of one, use NDJSON or CSV");
    return false;
  }
  if (options->arguments.n > 0 && options->tables != NULL)
    return reject_argument(options->arguments.at[0], "belongs into the list of --tables", why);
  if (format_of(options) == FORMAT_SQLITE && !has_file(options))
    return reject_argument("--format sqlite", "needs a file, as in --file shop.db", why);
  if (options->arguments.n > 0) return check_tables(options->arguments.at[0], why);
  return options->tables == NULL || check_tables(options->tables, why);
}

static bool check_export(const void *values, struct bytes *why) {
  static const char *const other_formats[] = {".json", ".tsv", ".tab", ".xls",
                                              ".xlsx", ".gz",  ".zip", ".parquet"};
  const struct document_options *options = values;
  if (options->overwrite && options->file == NULL) return reject_argument("--overwrite", "needs --file", why);
  if (options->nulls != NULL && options->sort == NULL) return reject_argument("--nulls", "needs --sort", why);
  if (wants_sql(options)) return check_sql_export(options, why);
  if (options->format == FORMAT_AUTO && has_ending(options->file, ".sql"))
    return reject_argument(options->file,
                           "names a script: add --format postgresql, or end it with .ndjson or .csv", why);
  if (options->backup != NULL || options->tables != NULL)
    return reject_argument(options->backup != NULL ? "--from" : "--tables",
                           "needs --format sqlite or --format postgresql", why);
  if (options->arguments.n == 0)
    return reject_argument("COLLECTION",
                           "is missing; 'coracle list' shows the collections. To export all of them, add "
                           "--format sqlite or --format postgresql",
                           why);
  for (size_t i = 1; i < options->arguments.n; i++)
    if (strpbrk(options->arguments.at[i], "={") == NULL)
      return reject_argument(options->arguments.at[i],
                             "is not a filter; to name a file, write --file before it", why);
  for (size_t i = 0; options->format == FORMAT_AUTO && i < sizeof other_formats / sizeof *other_formats; i++)
    if (has_ending(options->file, other_formats[i]))
      return reject_argument(
          options->file, "names a format that is not exported: end it with .ndjson or .csv, or give --format",
          why);
  if (options->sort != NULL && !wants_csv(options))
    return reject_argument("--sort", "works only for CSV; for sorted JSON, use 'coracle list'", why);
  return check_selection(values, why);
}

int export_command(int argc, char **argv) {
  static const struct option table[] = {
      {
          PATH_OPTION("file", "FILE", FIELD(file)),
          .initial_help = "standard output",
          .has_no_variable = true,
          .help = "Write to this file, which appears only when the export is complete. Only you may read it.",
      },
      SWITCH_OPTION("overwrite", overwrite, "Replace FILE if it exists, once the new export is complete."),
      SWITCH_OPTION(
          "allow-empty", allow_empty,
          "Export a collection that has no documents. Without this, the name may be misspelt, so the "
          "command fails unless there is a schema, and never empties FILE. "
          "For SQLite and PostgreSQL, it also gives an "
          "unknown collection an empty table."),
      {
          CHOICE_OPTION("format", FIELD(format)),
          .choices = "auto|ndjson|csv|sqlite|postgresql",
          .initial = "auto",
          .has_no_variable = true,
          .help =
              "NDJSON is an exact copy, with one document on each line, and CSV is for spreadsheets. sqlite "
              "writes a database, and postgresql a script for psql. auto means CSV if the name of FILE ends "
              "with .csv, SQLite if it ends with .db, .sqlite or .sqlite3, and otherwise "
              "NDJSON.",
      },
      {
          TEXT_OPTION("tables", "COLLECTION,...", FIELD(tables)),
          .initial_help = "all collections",
          .max = PARAMETER_BYTES_MAX,
          .has_no_variable = true,
          .help = "For SQLite and PostgreSQL: export only these collections.",
      },
      {
          PATH_OPTION("from", "BACKUP", FIELD(backup)),
          .initial_help = "the cluster",
          .has_no_variable = true,
          .help = "For SQLite and PostgreSQL: read this file of 'coracle backup', or standard input for -. "
                  "No cluster is needed.",
      },
      FILTER_OPTIONS,
      MATCH_OPTIONS,
      PARAMETER_OPTION(fields, "FIELD,...",
                       "Export only these fields of each document. For CSV, they may also be joined fields, "
                       "such as owner.name."),
      ADDED_FIELD_OPTIONS,
      PARAMETER_OPTION(
          sort, "FIELD,...",
          "Order the rows of a CSV file by these fields. A minus sign before a field reverses its order."),
      NULLS_OPTION,
      LIMIT_OPTION("Export at most this many documents."),
      COMMON_OPTIONS,
  };
  static const struct option_command command = {
      .name = "export",
      .help = &EXPORT_HELP,
      .summary =
          "Exports the documents that match all filters, as they were at one moment. Filters are as for "
          "'coracle list'. 'coracle import' reads the result, a CSV file with --exported. For SQLite and "
          "PostgreSQL, it exports all collections as tables, with their indexes and references, and lists "
          "what "
          "stays behind. For a copy that Coracle can restore, use 'coracle backup'." EXIT_STATUSES_WITH(
              "3 if --allow-empty is missing for a collection without documents, "),
      OPTION_TABLE(table),
      .argument = "[COLLECTION] [FILTER]...",
      .arguments_max = OPTION_ARGUMENTS_MAX,
      .check = check_export,
  };
  return run_command(command, argc, argv, export_documents);
}
