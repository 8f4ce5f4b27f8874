/* `coracle sql` answers a query from a temporary SQLite database, in these steps:
 *
 *   1. statement.c finds the words that may name a collection, and SQLite checks the syntax.
 *   2. The export's reader takes those collections from one backup, and so from one moment.
 *   3. SQLite prepares the statement on empty tables. Its authorizer tells which columns are read.
 *   4. copy.c fills those columns, and result.c prints the rows.
 *
 * No file has a name, so a signal may end the command at any point. */
#include "base/utf8.h"
#include "cmd/commands.h"
#include "cmd/export/sqlite_vfs.h"
#include "cmd/help/texts.h"
#include "cmd/sql/copy.h"
#include "cmd/sql/functions.h"
#include "cmd/sql/result.h"
#include "requests/input.h"
#include "requests/output.h"
#include "store/command.h"
#include "terminal/clock.h"

#include <unistd.h>

enum { STATEMENT_BYTES_MAX = 1024 * 1024, PROGRESS_AFTER_MS = 1000 };

struct sql_options {
  struct client_options client;
  struct option_arguments arguments, parameters;
  enum result_format format;
  uint64_t timeout_ms;
  const char *encoding;
};

struct sql_query {
  struct client *client;
  struct document_options reading; /* has only the timeout */
  struct sql_statement statement;
  struct export_plan plan;
  struct spool file; /* of the database */
  sqlite3 *connection;
  sqlite3_stmt *written, *collated; /* the statement's two texts */
  const char *refusal;              /* of the authorizer, or NULL */
};

/* ---- SQLite ---- */

static int authorize(void *context, int action, const char *table, const char *name, const char *database,
                     const char *view) {
  struct sql_query *query = context;
  (void)database;
  (void)view;
  if (action == SQLITE_SELECT || action == SQLITE_RECURSIVE) return SQLITE_OK;
  if (action == SQLITE_FUNCTION && strcmp(name, "load_extension") != 0 && strcmp(name, "fts3_tokenizer") != 0)
    return SQLITE_OK;

  /* SQLite's catalog would show only the copied tables, as if there were no others. */
  if (action == SQLITE_READ && strncasecmp(table, "sqlite_", strlen("sqlite_")) != 0) {
    copy_note_read(&query->plan, table, name);
    return SQLITE_OK;
  }
  query->refusal = "this command only reads collections: it cannot write, reach a file, or show SQLite's "
                   "catalog. 'coracle list' shows the collections, and 'coracle schema' their fields";
  return SQLITE_DENY;
}

/* Returns the name if SQLite's last error is that of an unknown table, or else NULL. */
static const char *find_unknown_table(const struct sql_query *query) {
  static const char start[] = "no such table: ";
  const char *error = sqlite.errmsg(query->connection);
  return strncmp(error, start, strlen(start)) == 0 ? error + strlen(start) : NULL;
}

/* Reports a result of SQLite other than SQLITE_OK. */
static enum outcome fail(struct sql_query *query, int result) {
  const char *error = sqlite.errmsg(query->connection), *table = find_unknown_table(query);
  if (result == SQLITE_NOMEM) memory_exhausted();
  if (result == SQLITE_FULL || result == SQLITE_IOERR || result == SQLITE_CANTOPEN) {
    client_fail(query->client, "SQLite cannot write its temporary files: %s. Set TMPDIR to another folder",
                error);
    return OUTCOME_FAILED;
  }

  /* The authorizer's reason says more than SQLite's "not authorized". */
  if (query->refusal != NULL || table == NULL) {
    const char *advice = "";
    if (strcmp(error, "near \"-\": syntax error") == 0)
      advice = ". Put a name with a hyphen in double quotes";
    client_fail(query->client, "%s%s", query->refusal != NULL ? query->refusal : error, advice);
    return OUTCOME_INVALID;
  }

  /* A backup leaves out the collections that the token may not read, so an unknown table may be forbidden.
   * SQLite takes a name with a dot for a schema and a table. */
  const bool has_dot = strchr(table, '.') != NULL;
  if (!has_dot && collection_name_is_valid(slice_of(table))) {
    const enum outcome outcome = export_require_permission(&query->plan, &query->reading, slice_of(table));
    if (outcome != OUTCOME_DONE) return outcome;
  }
  client_fail(query->client, "there is no collection %s with documents or a schema%s. %s", table,
              query->plan.is_partial ? " among those that the token may read" : "",
              has_dot ? "Put a name with a dot in double quotes" : "'coracle list' shows the collections");
  return OUTCOME_MISSING;
}

static int open_database(struct sql_query *query) {
  int result = sqlite_open_descriptor(query->file.fd, &query->connection);
  if (result != SQLITE_OK) return result;
  sqlite3 *connection = query->connection;
  if (!sql_add_functions(connection)) return SQLITE_ERROR;

  /* Otherwise SQLite takes a misspelt name in double quotes for a string. */
  result = sqlite.db_config(connection, SQLITE_DBCONFIG_DQS_DML, 0, NULL);
  if (result != SQLITE_OK) return result;

  /* At their first use these two change the catalog, which the authorizer would refuse. Some builds of
   * version 3.37 lack them. */
  sqlite.exec(connection, "SELECT 1 FROM json_each('[]'), json_tree('[]')", NULL, NULL, NULL);

  /* Nothing is ever committed, so a small copy stays in memory. */
  return sqlite.exec(connection, "PRAGMA journal_mode = OFF; PRAGMA cache_size = -16384; BEGIN", NULL, NULL,
                     NULL);
}

/* The authorizer stays in place, since a statement may prepare others while it runs. */
static int prepare(struct sql_query *query, const char *text, sqlite3_stmt **prepared) {
  sqlite.set_authorizer(query->connection, authorize, query);
  return sqlite.prepare_v2(query->connection, text, -1, prepared, NULL);
}

/* ---- The steps ---- */

/* Creates the tables, without their rows. */
static enum outcome read_collections(struct sql_query *query) {
  struct export_plan *plan = &query->plan;
  plan->progress.next_ms = clock_now_ms() + PROGRESS_AFTER_MS;
  const enum outcome outcome = export_read_cluster(plan, &query->reading);
  /* A full spool stops the reading, so its error replaces that of a truncated backup. */
  if (!export_check_spool(plan)) return OUTCOME_FAILED;
  if (outcome != OUTCOME_DONE) return outcome;
  if (!copy_choose_tables(plan, &query->statement)) return OUTCOME_INVALID;

  sqlite.set_authorizer(query->connection, NULL, NULL);
  const int result = copy_create_tables(plan, query->connection);
  return result == SQLITE_OK ? OUTCOME_DONE : fail(query, result);
}

/* A statement in which the old name of an id is ambiguous is written for the new names, as in
 * JOIN film ON film.id = film_id. */
static int prepare_on_tables(struct sql_query *query) {
  static const char ambiguous[] = "ambiguous column name";
  int result = prepare(query, query->statement.text, &query->written);
  if (result == SQLITE_OK || strncmp(sqlite.errmsg(query->connection), ambiguous, strlen(ambiguous)) != 0)
    return result;
  sqlite.set_authorizer(query->connection, NULL, NULL);
  result = copy_drop_old_ids(&query->plan, query->connection);
  return result == SQLITE_OK ? prepare(query, query->statement.text, &query->written) : result;
}

static enum outcome answer(struct sql_query *query, enum result_format format) {
  struct sql_statement *statement = &query->statement;
  struct export_plan *plan = &query->plan;
  spool_open(&query->file, plan->folder);
  if (plan->spool.error == 0) plan->spool.error = query->file.error;
  if (!export_check_spool(plan)) return OUTCOME_FAILED;

  /* A wrong syntax needs no node, and neither does a statement without tables. */
  int result = open_database(query);
  if (result == SQLITE_OK) result = prepare(query, statement->text, &query->written);
  if (result != SQLITE_OK && find_unknown_table(query) != NULL) {
    const enum outcome outcome = read_collections(query);
    if (outcome != OUTCOME_DONE) return outcome;
    result = prepare_on_tables(query);
  }
  if (result != SQLITE_OK) return fail(query, result);
  if (!statement_bind(statement, query->written) || !copy_check_reads(plan, statement))
    return OUTCOME_INVALID;

  sqlite.set_authorizer(query->connection, NULL, NULL);
  plan->progress.next_ms = clock_now_ms() + PROGRESS_AFTER_MS;
  result = copy_fill_tables(plan, query->connection);
  progress_end(&plan->progress);
  if (!export_check_spool(plan)) return OUTCOME_FAILED;
  if (result == SQLITE_OK) result = prepare(query, bytes_text(&statement->collated), &query->collated);
  if (result != SQLITE_OK) return fail(query, result);

  if (!statement_bind(statement, query->collated)) return OUTCOME_INVALID;
  result = result_print(query->client, format, query->collated, query->written);
  if (result == SQLITE_OK) return OUTCOME_DONE;
  return result == RESULT_UNFIT ? OUTCOME_INVALID : fail(query, result);
}

static enum outcome read_statement(struct client *client, const struct sql_options *options,
                                   struct bytes *text) {
  if (options->arguments.n > 0 && strcmp(options->arguments.at[0], "-") != 0) {
    bytes_append_string(text, options->arguments.at[0]);
  } else {
    const struct input input = {"-", options->encoding, "statement", STATEMENT_BYTES_MAX};
    const enum outcome outcome = read_input(client, input, text);
    if (outcome != OUTCOME_DONE) return outcome;
  }
  /* SQLite would ignore all that follows a NUL. */
  if (strlen(bytes_text(text)) == text->n && utf8_is_valid(bytes_text(text), text->n)) return OUTCOME_DONE;
  client_fail(client, "the statement is not UTF-8, or has a NUL");
  return OUTCOME_INVALID;
}

static enum outcome run(struct client *client, const struct sql_options *options, const char *text) {
  const char *failure = sqlite_load();
  if (failure != NULL) {
    client_fail(client, "%s", failure);
    return OUTCOME_FAILED;
  }
  struct sql_query query = {
      .client = client,
      .reading = {.timeout_ms = options->timeout_ms},
      .statement = {.client = client, .text = text, .parameters = &options->parameters}};
  enum outcome outcome = OUTCOME_INVALID;
  if (statement_scan(&query.statement)) {
    signal(SIGXFSZ, SIG_IGN); /* a limit on the size of files gets a message */
    export_plan_open(&query.plan, client, TARGET_SQLITE, bytes_text(&query.statement.collections), NULL);
    query.plan.is_for_query = true;
    outcome = answer(&query, options->format);
    sqlite.finalize(query.written);
    sqlite.finalize(query.collated);
    sqlite.close(query.connection);
    spool_close(&query.file);
    export_plan_close(&query.plan);
  }
  statement_close(&query.statement);
  return outcome;
}

/* ---- The command ---- */

static bool check_options(const void *values, struct bytes *why) {
  const struct option_arguments *parameters = &((const struct sql_options *)values)->parameters;
  for (size_t i = 0; i < parameters->n; i++)
    if (strchr(parameters->at[i], '=') == NULL)
      return reject_argument(parameters->at[i], "is not NAME=VALUE, as in --param city=Cork", why);
  return true;
}

#define SQL_FIELD(name) offsetof(struct sql_options, name)

int sql_command(int argc, char **argv) {
  static const struct option table[] = {
      {
          TEXTS_OPTION("param", "NAME=VALUE", SQL_FIELD(parameters)),
          .has_no_variable = true,
          .allowed = "a name, an equals sign and a value",
          .help = "The value of :NAME in the statement. A number, true, false, null or a string in double "
                  "quotes counts as in JSON, and anything else as text. The option may be repeated.",
      },
      {ENCODING_OPTION(SQL_FIELD(encoding), "Standard input's")},
      CLIENT_CONNECTION_OPTIONS(struct sql_options),
      TIMEOUT_OPTION(SQL_FIELD(timeout_ms)),
      {
          CHOICE_OPTION("output", SQL_FIELD(format)),
          .choices = "text|json|csv",
          .initial_help = "text at a terminal, otherwise json",
          .help =
              "The output format: a table for people, a JSON object on each line, or CSV for spreadsheets.",
      },
  };
  static const struct option_command command = {
      .name = "sql",
      .help = &SQL_HELP,
      .summary =
          "Answers one SELECT in SQLite's dialect. It copies the collections that the statement names, as "
          "they were at one moment, into a temporary database in TMPDIR. It changes nothing. Without "
          "STATEMENT, or for -, it reads standard input." EXIT_STATUSES_WITH("3 for an unknown collection, "),
      OPTION_TABLE(table),
      .argument = "[STATEMENT]",
      .argument_offset = SQL_FIELD(arguments),
      .arguments_max = 1,
      .check = check_options,
  };
  struct sql_options options = {.format = isatty(STDOUT_FILENO) ? RESULT_TEXT : RESULT_JSON};
  const int status = options_read(&command, argc, argv, &options);
  if (status != OPTIONS_GO_ON) return status;

  struct client client;
  struct bytes text = {0};
  output_open();
  client_open(&client, command.name, &options.client);
  enum outcome outcome = read_statement(&client, &options, &text);
  if (outcome == OUTCOME_DONE) outcome = run(&client, &options, bytes_text(&text));
  if (!client_flush_stdout(&client)) outcome = OUTCOME_FAILED;
  if (outcome != OUTCOME_DONE) client_print_error(&client);
  client_close(&client);
  bytes_close(&text);
  return (int)outcome;
}
