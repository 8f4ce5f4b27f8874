/* `coracle schema`: shows, sets, removes and proposes a collection's schema. The exit status is an enum
 * outcome. */
#include "cmd/schema/schema.h"

#include "cmd/commands.h"
#include "cmd/documents/output.h"
#include "cmd/local_node.h"
#include "cmd/schema/proposal.h"
#include "cmd/timeout_option.h"
#include "csv/csv.h"
#include "terminal/clock.h"
#include "terminal/terminal.h"

#include <errno.h>
#include <sodium.h>
#include <stdio.h>
#include <unistd.h>

enum {
  FILE_BYTES_MAX = 4000000, /* with white space, which is not sent */
  CHECK_MS = 300 * 1000,    /* for the node to check the existing documents */
  PROGRESS_AFTER_MS = 2000,
  DETAIL_COLUMNS_MAX = 200,
};

struct schema_options {
  struct client_options client;
  struct option_arguments arguments; /* the collection */
  uint64_t timeout_ms;
  const char *file; /* the value of --set, or NULL */
  bool dry_run, keep_existing, nullable, strict, no_strict, remove, propose;
};

static void print_json(struct client *client, struct slice value) {
  struct bytes text = {0};
  output_append_json(value, client->options->output == CLIENT_JSON ? -1 : 0, &text);
  bytes_append_string(&text, "\n");
  client_print(&text);
  bytes_close(&text);
}

/* ---- Requests ---- */

static enum outcome fail_on_server(struct client *client) {
  client_fail(client, "the server at %s does not respond like a Coracle node; check --node", client->current);
  return OUTCOME_FAILED;
}

enum outcome request_schema(struct client *client, const char *collection, uint64_t timeout_ms,
                            const char *method, const char *query, const char *json) {
  struct retry retry = {.until_ms = clock_now_ms() + timeout_ms};
  struct bytes path = {0};
  enum outcome outcome = OUTCOME_DONE;
  bytes_printf(&path, "/v1/collections/%s/schema/current%s", collection, query);
  const struct http_client_call call = {.method = method,
                                        .url = bytes_text(&path),
                                        .json = json,
                                        .timeout_ms = json != NULL ? CHECK_MS : RETRY_ATTEMPT_MS};
  client_choose_node(client); /* a node that hangs must not get the long attempt */
  while (!client_send(client, call) && retry_after_failure(client, &retry, &outcome)) outcome = OUTCOME_DONE;
  bytes_close(&path);

  if (reply_has_error_code(&client->reply, "not_found")) client_fail_node_too_old(client, "schemas");
  if (reply_has_error_code(&client->reply, "invalid_parameter") && strstr(query, "strict=") != NULL)
    client_fail_node_too_old(client, "strict schemas, which need 0.6.0 on every node");
  if (!reply_has_error_code(&client->reply, "schema_not_found")) return outcome;
  client_fail(client, "%s has no schema; --propose makes one from its documents", collection);
  return OUTCOME_MISSING;
}

static enum outcome show_schema(struct client *client, const struct schema_options *options) {
  const enum outcome outcome =
      request_schema(client, options->arguments.at[0], options->timeout_ms, "GET", "", NULL);
  const struct slice schema = json_trim(slice_of_bytes(&client->reply.body));
  if (outcome != OUTCOME_DONE) return outcome;
  if (!output_is_json(schema, JSON_OBJECT) && !slice_is(schema, "true") && !slice_is(schema, "false"))
    return fail_on_server(client);
  print_json(client, schema);
  return OUTCOME_DONE;
}

static enum outcome remove_schema(struct client *client, const struct schema_options *options) {
  const enum outcome outcome =
      request_schema(client, options->arguments.at[0], options->timeout_ms, "DELETE", "", NULL);
  /* A missing schema is no error, since an attempt whose response was lost may have removed it. */
  if (outcome != OUTCOME_DONE && outcome != OUTCOME_MISSING) return outcome;
  if (options->client.output == CLIENT_JSON)
    printf("{\"removed\":%s}\n", outcome == OUTCOME_DONE ? "true" : "false");
  else
    printf(outcome == OUTCOME_DONE ? "Removed the schema of %s.\n" : "%s has no schema.\n",
           options->arguments.at[0]);
  return OUTCOME_DONE;
}

/* ---- Setting a schema ---- */

/* Drops a byte order mark, and converts UTF-16, which PowerShell writes. Broken text is left to the parser.
 */
static void convert_to_utf8(struct bytes *text) {
  static const char mark[] = "\xEF\xBB\xBF";
  if (strncmp(bytes_text(text), mark, strlen(mark)) == 0) bytes_consume(text, strlen(mark));
  if (memchr(text->data, '\0', smaller_of(text->n, 4)) == NULL) return;
  struct csv csv;
  if (csv_decode(&csv, slice_of_bytes(text)) && csv.decoded.n > 0) {
    text->n = 0;
    bytes_append_slice(text, csv.text);
  }
  csv_close(&csv);
}

enum outcome read_input(struct client *client, const char *path, const char *what, size_t bytes_max,
                        struct bytes *text) {
  const bool is_stdin = strcmp(path, "-") == 0;
  const char *name = is_stdin ? "standard input" : path;
  FILE *file = is_stdin ? stdin : fopen(path, "rbe");
  enum outcome outcome = OUTCOME_INVALID;
  if (is_stdin && isatty(STDIN_FILENO)) fprintf(stderr, "Type the %s, then press Ctrl-D.\n", what);
  while (file != NULL && !feof(file) && !ferror(file) && text->n <= bytes_max)
    text->n += fread(bytes_reserve(text, BUFSIZ), 1, BUFSIZ, file);
  if (file == NULL || ferror(file)) {
    client_fail_on_file(client, name, "cannot be read", errno);
  } else if (text->n > bytes_max) {
    client_fail_on_file(client, name, "is too large for a", 0);
    client_fail(client, "%s %s", client->error, what);
  } else {
    convert_to_utf8(text);
    outcome = OUTCOME_DONE;
  }
  if (file != NULL && !is_stdin) fclose(file);
  return outcome;
}

/* Reads the schema, and appends it without white space. */
static enum outcome read_schema(struct client *client, const char *path, struct bytes *schema) {
  struct bytes text = {0};
  uint8_t seed[JSON_SEED_BYTES];
  struct json_error error;
  randombytes_buf(seed, sizeof seed);
  enum outcome outcome = read_input(client, path, "schema", FILE_BYTES_MAX, &text);
  if (outcome == OUTCOME_DONE && !json_check(slice_of_bytes(&text), seed, &error)) {
    client_fail(client, "the schema is not valid JSON at byte %zu: %s", error.offset, error.detail);
    outcome = OUTCOME_INVALID;
  }
  if (outcome == OUTCOME_DONE) output_append_json(json_trim(slice_of_bytes(&text)), -1, schema);
  bytes_close(&text);
  return outcome;
}

static bool read_count(struct slice object, const char *name, uint64_t *count) {
  struct slice value;
  return json_member(object, name, &value) && slice_to_u64(value, count);
}

void print_schema_violations(struct slice check) {
  static const char *const columns[] = {"id", "detail"};
  struct table table = {.columns = 2, .right = "00"};
  struct bytes text = {0};
  struct slice documents, document, value;
  if (!json_member(check, "documents", &documents) || json_type(documents) != JSON_ARRAY) return;
  table_cell(&table, "ID"), table_cell(&table, "VIOLATION");
  for (struct json_cursor rows = json_open(documents); json_next_element(&rows, &document);)
    for (size_t i = 0; i < sizeof columns / sizeof *columns && json_type(document) == JSON_OBJECT; i++) {
      if (json_member(document, columns[i], &value) && json_type(value) == JSON_STRING)
        json_decode(value, &text);
      table_text(&table, slice_of_bytes(&text), DETAIL_COLUMNS_MAX);
      text.n = 0;
    }
  table_end(&table, &text);
  client_print(&text);
  bytes_close(&text);
}

static void print_warnings(struct slice check) {
  struct slice warnings, warning;
  struct bytes text = {0}, shown = {0};
  if (!json_member(check, "warnings", &warnings) || json_type(warnings) != JSON_ARRAY) return;
  for (struct json_cursor items = json_open(warnings); json_next_element(&items, &warning);
       text.n = shown.n = 0) {
    if (json_type(warning) != JSON_STRING) continue;
    json_decode(warning, &text);
    terminal_show(slice_of_bytes(&text), SIZE_MAX, &shown);
    fprintf(stderr, "coracle schema: warning: %s\n", bytes_text(&shown));
  }
  bytes_close(&text);
  bytes_close(&shown);
}

/* Prints the node's check of the existing documents, from a success or from a refusal. */
static enum outcome report_check(struct client *client, const struct schema_options *options) {
  const struct slice check = json_trim(slice_of_bytes(&client->reply.body));
  const char *collection = options->arguments.at[0];
  uint64_t checked, violations;
  if (!output_is_json(check, JSON_OBJECT) || !read_count(check, "checked", &checked) ||
      !read_count(check, "violations", &violations))
    return fail_on_server(client);
  print_warnings(check);
  struct slice mark;
  const bool is_strict = json_member(check, "strict", &mark);
  const char *plural = checked == 1 ? "" : "s";
  if (options->client.output == CLIENT_JSON)
    print_json(client, check);
  else if (violations > 0)
    print_schema_violations(check);
  else if (options->keep_existing && is_strict)
    printf("Set the strict schema of %s. Only names, types and times were checked.\n", collection);
  else if (options->keep_existing)
    printf("Set the schema of %s. Its documents were not checked.\n", collection);
  else if (options->dry_run)
    printf("The schema fits the %s document%s of %s. Nothing was changed.\n", GROUPED(checked), plural,
           collection);
  else
    printf("Set the %sschema of %s. It fits the %s document%s there.\n", is_strict ? "strict " : "",
           collection, GROUPED(checked), plural);
  if (violations == 0) return OUTCOME_DONE;
  client_fail(client, "the schema rejects %s of %s document%s%s", GROUPED(violations), GROUPED(checked),
              plural,
              options->dry_run ? ""
              : is_strict      ? ", so it was not set; correct them"
                               : ", so it was not set; correct them, or use --keep-existing");
  return OUTCOME_CONFLICT;
}

static enum outcome set_schema(struct client *client, const struct schema_options *options) {
  struct bytes query = {0}, schema = {0};
  bytes_append_string(&query, options->keep_existing ? "?existing=keep" : "?existing=check");
  if (options->dry_run) bytes_append_string(&query, "&dry_run=true");
  if (options->nullable) bytes_append_string(&query, "&nullable=true");
  if (options->strict || options->no_strict)
    bytes_append_string(&query, options->strict ? "&strict=true" : "&strict=false");
  enum outcome outcome = read_schema(client, options->file, &schema);
  if (outcome == OUTCOME_DONE)
    outcome = request_schema(client, options->arguments.at[0], options->timeout_ms, "PUT", bytes_text(&query),
                             bytes_text(&schema));
  bytes_close(&query);
  bytes_close(&schema);
  const bool has_check =
      outcome == OUTCOME_DONE || reply_has_error_code(&client->reply, "documents_violate_schema");
  return has_check ? report_check(client, options) : outcome;
}

/* ---- Proposing a schema ---- */

struct export_reader {
  struct proposal *proposal;
  struct bytes line; /* the part of the next document that has arrived */
  uint64_t documents_n;
  struct progress progress;
  bool is_invalid; /* the stream is not one of documents */
};

static bool take_documents(void *context, struct slice piece) {
  struct export_reader *reader = context;
  while (piece.n > 0 && !reader->is_invalid) {
    const char *end = memchr(piece.at, '\n', piece.n);
    const size_t n = end == NULL ? piece.n : (size_t)(end - piece.at) + 1;
    bytes_append(&reader->line, piece.at, n);
    piece = (struct slice){piece.at + n, piece.n - n};
    reader->is_invalid = reader->line.n > HTTP_CLIENT_BODY_BYTES_MAX;
    if (end == NULL) break;
    const struct slice document = json_trim(slice_of_bytes(&reader->line));
    reader->is_invalid = !output_is_json(document, JSON_OBJECT);
    if (!reader->is_invalid) proposal_add(reader->proposal, document);
    reader->documents_n++;
    reader->line.n = 0;
  }
  progress_show(&reader->progress, reader->documents_n, 0);
  return !reader->is_invalid;
}

static enum outcome propose_schema(struct client *client, const struct schema_options *options) {
  struct export_reader reader = {.proposal = proposal_new(),
                                 .progress.next_ms = clock_now_ms() + PROGRESS_AFTER_MS};
  const struct http_client_stream stream = {
      .context = &reader, .accept = "application/x-ndjson", .write = take_documents};
  struct retry retry = {.until_ms = clock_now_ms() + options->timeout_ms};
  struct bytes path = {0}, schema = {0};
  enum outcome outcome = OUTCOME_DONE;
  bytes_printf(&path, "/v1/collections/%s", options->arguments.at[0]);
  const struct http_client_call call = {
      .method = "GET", .url = bytes_text(&path), .timeout_ms = RETRY_ATTEMPT_MS, .stream = &stream};
  /* An export that breaks off starts again. The documents that come twice do no harm. */
  while (!client_send(client, call) && !reader.is_invalid && retry_after_failure(client, &retry, &outcome)) {
    reader.line.n = reader.documents_n = 0;
    outcome = OUTCOME_DONE;
  }
  progress_end(&reader.progress);
  if (reader.is_invalid || (outcome == OUTCOME_DONE && reader.line.n > 0)) outcome = fail_on_server(client);
  if (outcome == OUTCOME_DONE && reader.documents_n == 0) {
    client_fail(client, "%s has no documents to propose a schema from", options->arguments.at[0]);
    outcome = OUTCOME_MISSING;
  }
  if (outcome == OUTCOME_DONE) {
    proposal_write(reader.proposal, &schema);
    print_json(client, slice_of_bytes(&schema));
  }
  proposal_free(reader.proposal);
  bytes_close(&reader.line);
  bytes_close(&path);
  bytes_close(&schema);
  return outcome;
}

/* ---- The command ---- */

static bool check_options(const void *values, struct bytes *why) {
  const struct schema_options *options = values;
  struct past_subject subject;
  if (options->arguments.n == 0)
    bytes_append_string(why, "COLLECTION is missing");
  else if ((options->file != NULL) + options->remove + options->propose > 1)
    bytes_append_string(why, "--set, --remove and --propose exclude each other");
  else if (options->file == NULL && (options->dry_run || options->keep_existing))
    bytes_append_string(why, "--dry-run and --keep-existing need --set");
  else if (options->file == NULL && options->nullable)
    bytes_append_string(why, "--nullable needs --set");
  else if (options->file == NULL && (options->strict || options->no_strict))
    bytes_append_string(why, "--strict and --no-strict need --set");
  else if (options->strict && options->no_strict)
    bytes_append_string(why, "--strict and --no-strict exclude each other");
  else if (options->dry_run && options->keep_existing)
    bytes_append_string(why, "--dry-run checks the existing documents, so leave out --keep-existing");
  else
    return local_node_read_subject(&options->arguments, &subject, why);
  return false;
}

#define FIELD(name) offsetof(struct schema_options, name)
#define ACTION_FLAG(name, field, text)                                                                       \
  { FLAG_OPTION(name, FIELD(field)), .has_no_variable = true, .help = (text) }

int schema_command(int argc, char **argv) {
  static const struct option table[] = {
      ACTION_FLAG("propose", propose,
                  "Read all documents, and print a schema that they pass. It has the types of their fields, "
                  "requires those that are always there, and forbids others. Nothing is changed."),
      {
          PATH_OPTION("set", "FILE", FIELD(file)),
          .has_no_variable = true,
          .help = "Declare the JSON Schema in this file, unless existing documents violate it. "
                  "'-' is standard input.",
      },
      ACTION_FLAG("strict", strict,
                  "With --set: refuse unknown fields, also in queries, and compare times as times. Later "
                  "schemas stay strict."),
      ACTION_FLAG("no-strict", no_strict, "With --set: end --strict."),
      ACTION_FLAG("dry-run", dry_run, "With --set: only check the existing documents."),
      ACTION_FLAG("keep-existing", keep_existing,
                  "With --set: do not check the existing documents. Each must fit when it is next written."),
      ACTION_FLAG("nullable", nullable, "With --set: allow null where the schema has OpenAPI's nullable."),
      ACTION_FLAG("remove", remove, "Remove the schema. The documents stay."),
      CLIENT_OPTIONS(struct schema_options),
      TIMEOUT_OPTION(FIELD(timeout_ms)),
  };
  static const struct option_command command = {
      .name = "schema",
      .summary = "Prints the JSON Schema that a collection's documents must fit, or proposes, sets or "
                 "removes it. The exit status is 2 for a wrong argument or an invalid schema, 3 if there is "
                 "no schema to print or no document to propose one from, 4 if documents violate the schema, "
                 "5 if the cluster is unavailable, 6 if access is denied, and 1 after another error.",
      OPTION_TABLE(table),
      .argument = "COLLECTION",
      .argument_offset = FIELD(arguments),
      .arguments_max = 1,
      .check = check_options,
  };
  struct schema_options options = {0};
  struct client client;
  const int status = options_read(&command, argc, argv, &options);
  if (status != OPTIONS_GO_ON) return status;
  output_open();
  client_open(&client, command.name, &options.client);
  enum outcome outcome = options.file != NULL ? set_schema(&client, &options)
                         : options.remove     ? remove_schema(&client, &options)
                         : options.propose    ? propose_schema(&client, &options)
                                              : show_schema(&client, &options);
  if (!client_flush_stdout(&client)) outcome = OUTCOME_FAILED;
  if (outcome != OUTCOME_DONE) client_print_error(&client);
  client_close(&client);
  return (int)outcome;
}
