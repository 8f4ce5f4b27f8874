/* `coracle schema`: shows, sets, removes and proposes a collection's schema. The exit status is an enum
 * outcome. */
#include "cmd/schema/schema.h"

#include "cmd/commands.h"
#include "cmd/documents/index.h"
#include "cmd/documents/output.h"
#include "cmd/local_node.h"
#include "cmd/schema/proposal.h"
#include "cmd/timeout_option.h"
#include "cmd/undo/offer.h"
#include "cmd/way_back.h"
#include "csv/csv.h"
#include "schema/change_advice.h"
#include "schema/extensions.h"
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
  const char *file;              /* the value of --set, or NULL */
  struct schema_request request; /* only its options are set */
  bool remove, propose;
};

static void print_json(struct client *client, struct slice value) {
  struct bytes text = {0};
  output_append_json(value, client->options->output == CLIENT_JSON ? -1 : 0, &text);
  bytes_append_string(&text, "\n");
  client_print(&text);
  bytes_close(&text);
}

/* ---- Requests ---- */

#define SCHEMA_PATH "/v1/collections/%s/schema/current%s"

enum outcome request_schema(struct client *client, const char *collection, uint64_t timeout_ms,
                            const char *method, const char *query, const char *json) {
  struct retry retry = {.until_ms = clock_now_ms() + timeout_ms};
  struct bytes path = {0};
  enum outcome outcome = OUTCOME_DONE;
  bytes_printf(&path, SCHEMA_PATH, collection, query);
  const struct http_client_call call = {.method = method,
                                        .url = bytes_text(&path),
                                        .json = json,
                                        .timeout_ms = json != NULL ? CHECK_MS : RETRY_ATTEMPT_MS};
  client_choose_node(client); /* a node that hangs must not get the long attempt */
  while (!client_send(client, call) && retry_after_failure(client, &retry, &outcome)) outcome = OUTCOME_DONE;
  bytes_close(&path);

  if (reply_has_error_code(&client->reply, "not_found")) client_fail_node_too_old(client, "schemas");
  if (!reply_has_error_code(&client->reply, "schema_not_found")) return outcome;
  client_fail(client, "%s has no schema; --propose makes one from its documents", collection);
  return OUTCOME_MISSING;
}

static enum outcome fetch_schema(struct client *client, const struct schema_options *options,
                                 struct bytes *out) {
  const enum outcome outcome =
      request_schema(client, options->arguments.at[0], options->timeout_ms, "GET", "", NULL);
  const struct slice schema = json_trim(slice_of_bytes(&client->reply.body));
  if (outcome != OUTCOME_DONE) return outcome;
  if (!output_is_json(schema, JSON_OBJECT) && !slice_is(schema, "true") && !slice_is(schema, "false"))
    return fail_on_response(client);
  bytes_append_slice(out, schema);
  return OUTCOME_DONE;
}

/* Appends the paths in the field "filling" of a node's object, with commas. */
static void append_filled_paths(struct slice object, struct bytes *out) {
  const struct slice paths = field_of(object, "filling");
  if (json_type(paths) != JSON_ARRAY) return;
  struct bytes text = {0};
  struct slice path;
  const char *separator = "";
  for (struct json_cursor rest = json_open(paths); json_next_element(&rest, &path); text.n = 0) {
    if (json_type(path) != JSON_STRING) continue;
    json_decode(path, &text);
    bytes_append_string(out, separator);
    terminal_show(text.n > 0 ? slice_of_bytes(&text) : slice_of("any field"), SIZE_MAX, out);
    separator = ", ";
  }
  bytes_close(&text);
}

/* `row` is from the list of schemas. Standard output has only the schema, so that --set can read it. */
static void print_kind(const char *collection, struct slice row) {
  if (json_type(field_of(row, "unfinished")) == JSON_TRUE) {
    struct bytes paths = {0};
    append_filled_paths(row, &paths);
    fprintf(stderr,
            "%s is an unfinished table, so queries on %s are refused. Unless its filling is still running, "
            "finish it with --fill.\n",
            collection, bytes_text(&paths));
    bytes_close(&paths);
  } else if (json_type(field_of(row, "table")) == JSON_TRUE) {
    fprintf(stderr, "%s is a table%s.\n", collection,
            json_type(field_of(row, "serial")) == JSON_TRUE ? " with serial ids" : "");
  } else if (isatty(STDERR_FILENO)) { /* older scripts expect silence */
    fprintf(stderr, "%s has a %s schema.\n", collection,
            json_type(field_of(row, "strict")) == JSON_TRUE ? "strict" : "plain");
  }
}

/* A failed request only costs the note. */
static void show_kind(struct client *client, const char *collection) {
  if (!client_request(client, "GET", "/v1/schemas", NULL)) return;
  const struct slice rows = response_of(client, JSON_ARRAY);
  if (json_type(rows) != JSON_ARRAY) return;
  struct bytes name = {0};
  struct slice row;
  for (struct json_cursor rest = json_open(rows); json_next_element(&rest, &row); name.n = 0)
    if (slice_is(text_of(row, "collection", &name), collection)) print_kind(collection, row);
  bytes_close(&name);
}

static enum outcome show_schema(struct client *client, const struct schema_options *options) {
  struct bytes schema = {0};
  const enum outcome outcome = fetch_schema(client, options, &schema);
  if (outcome == OUTCOME_DONE) {
    print_json(client, slice_of_bytes(&schema));
    if (!ferror(stdout)) show_kind(client, options->arguments.at[0]);
  }
  bytes_close(&schema);
  return outcome;
}

/* Returns 0 if the command prints no undo. */
static uint64_t read_revision_for_undo(struct client *client, const struct schema_options *options) {
  const bool may_print = options->client.output == CLIENT_TEXT && !options->request.dry_run;
  return may_print ? undo_offer_read_revision(client) : 0;
}

static void print_undo(struct client *client, const struct schema_options *options, uint64_t before) {
  undo_offer_print(client, before, slice_of(options->arguments.at[0]), UNDO_ONLY_DECLARATIONS);
}

static enum outcome remove_schema(struct client *client, const struct schema_options *options) {
  const uint64_t before = read_revision_for_undo(client, options);
  const enum outcome outcome =
      request_schema(client, options->arguments.at[0], options->timeout_ms, "DELETE", "", NULL);
  /* A missing schema is no error, since an attempt whose response was lost may have removed it. */
  if (outcome != OUTCOME_DONE && outcome != OUTCOME_MISSING) return outcome;
  if (options->client.output == CLIENT_JSON)
    printf("{\"removed\":%s}\n", outcome == OUTCOME_DONE ? "true" : "false");
  else
    printf(outcome == OUTCOME_DONE ? "Removed the schema of %s.\n" : "%s has no schema.\n",
           options->arguments.at[0]);
  if (outcome == OUTCOME_DONE) print_undo(client, options, before);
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

/* The rule of the first violation tells how the table has changed. */
static const char *advice_for_table(struct slice check) {
  const struct slice documents = field_of(check, "documents");
  struct json_cursor rest = json_open(json_type(documents) == JSON_ARRAY ? documents : slice_of("[]"));
  struct slice first = slice_of("{}");
  struct bytes rule = {0};
  json_next_element(&rest, &first);
  const char *advice = table_change_advice(text_of(first, "rule", &rule));
  bytes_close(&rule);
  return advice;
}

const char *advice_on_violations(struct slice check) {
  if (json_type(field_of(check, "table")) == JSON_TRUE) return advice_for_table(check);
  if (json_type(field_of(check, "strict")) == JSON_TRUE) return "";
  return ", or use --keep-existing";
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

void append_incomplete_documents(struct slice check, struct bytes *out) {
  const uint64_t n = number_of(check, "incomplete");
  bytes_printf(out, "%s document%s (", GROUPED(n), n == 1 ? "" : "s");
  append_filled_paths(check, out);
  bytes_append_string(out, ")");
}

static void append_counts(struct slice counts, const char *indent, const char *verb, const char *ending,
                          struct bytes *out) {
  struct slice quoted, count;
  uint64_t n;
  if (json_type(counts) != JSON_OBJECT) return;
  for (struct json_cursor rest = json_open(counts); json_next_member(&rest, &quoted, &count);) {
    if (!slice_to_u64(count, &n)) continue;
    bytes_printf(out, "%s%s %s value%s of ", indent, verb, GROUPED(n), n == 1 ? "" : "s");
    terminal_show(quoted, SIZE_MAX, out);
    bytes_printf(out, "%s\n", ending);
  }
}

void append_old_values(struct slice check, const char *indent, bool is_done, struct bytes *out) {
  append_counts(field_of(check, "moved_values"), indent, is_done ? "moved" : "move", " to the new name", out);
  append_counts(field_of(check, "removed_values"), indent, is_done ? "deleted" : "delete", "", out);
}

void print_filling(const struct schema_request *request, struct slice check) {
  const uint64_t n = number_of(check, request->dry_run ? "incomplete" : "filled");
  if (n == 0) return;
  struct bytes line = {0};
  if (request->dry_run)
    bytes_append_string(&line, "It would fill");
  else if (request->was_interrupted)
    bytes_append_string(&line, "After an interruption, filled the last");
  else
    bytes_append_string(&line, "Filled");
  bytes_printf(&line, " %s document%s of %s: ", GROUPED(n), n == 1 ? "" : "s", request->collection);
  append_filled_paths(check, &line);
  bytes_append_string(&line, "\n");
  append_old_values(check, "  ", !request->dry_run, &line);
  client_print(&line);
  bytes_close(&line);
}

static void append_query(const struct schema_request *request, struct bytes *out) {
  const char *existing = "check";
  if (request->keep_existing) existing = "keep";
  if (request->fill) existing = "fill";
  bytes_printf(out, "?dry_run=%s&existing=%s", request->dry_run ? "true" : "false", existing);
  if (request->nullable) bytes_append_string(out, "&nullable=true");
  if (request->strict) bytes_append_string(out, "&strict=true");
  if (request->no_strict) bytes_append_string(out, "&strict=false");
  if (request->table) bytes_append_string(out, "&table=true");
  if (request->no_table) bytes_append_string(out, "&table=false");
}

/* Returns the value of the parameter "extended", or NULL to send none. A node of 0.7.0 refuses it, and would
 * otherwise store the keywords as notes. That is right for a schema that is no table. */
static const char *choose_extended(struct client *client, const struct schema_request *request,
                                   struct slice schema, uint64_t timeout_ms) {
  if (request->no_table || request->no_strict || !schema_text_has_extensions(schema)) return NULL;
  if (request->extended) return "true";
  if (request->no_extended) return "false";
  if (request->table || request->fill) return "auto";
  const bool is_table =
      request_schema(client, request->collection, timeout_ms, "GET", "", NULL) == OUTCOME_DONE &&
      client->reply.is_table;
  client->error[0] = '\0';
  return is_table ? "auto" : NULL;
}

/* The node's own words are about parameters and requests, which the user has not written. */
static void explain_failure(struct client *client, const struct schema_request *request,
                            bool has_extensions) {
  if (reply_has_error_code(&client->reply, "invalid_parameter")) {
    if (has_extensions && request->fill && !request->table)
      client_fail(client, "--fill needs a table, and this schema's keywords need 0.8.0 on every node; use "
                          "--set with --table, and upgrade any older node");
    else if (has_extensions)
      client_fail_node_too_old(
          client,
          "serial ids, the default of now, or removed and renamed fields, which need 0.8.0 on every node");
    else if (request->table || request->no_table)
      client_fail_node_too_old(client, "tables, which need 0.7.0 on every node");
    else if (request->fill)
      client_fail(client, "--fill needs a table, and %s is not one; use --set with --table",
                  request->collection);
    else if (request->strict || request->no_strict)
      client_fail_node_too_old(client, "strict schemas, which need 0.6.0 on every node");
  }
  if (reply_has_error_code(&client->reply, "write_conflict")) {
    reword_error(client, "existing=fill", "--fill");
    reword_error(client, "existing=keep", "--keep-existing");
  }
  if (json_type(field_of(response_of(client, JSON_OBJECT), "unfinished")) == JSON_TRUE)
    reword_error(client, "The same request", "The same command");
  else if (request->was_interrupted && !request->dry_run)
    client_fail(client, "the table may be unfinished, so repeat the command: %s", client->error);
}

enum outcome declare_schema(struct client *client, struct schema_request *request, struct slice schema,
                            uint64_t timeout_ms) {
  struct bytes query = {0}, path = {0};
  char *json = memory_strndup(schema.at, schema.n);
  enum outcome outcome;
  const char *extended = choose_extended(client, request, schema, timeout_ms);
  append_query(request, &query);
  if (extended != NULL) bytes_printf(&query, "&extended=%s", extended);
  if (request->fill) {
    bytes_printf(&path, SCHEMA_PATH, request->collection, bytes_text(&query));
    const struct http_client_call call = {.method = "PUT", .url = bytes_text(&path), .json = json};
    outcome = retry_long_request(client, call, timeout_ms, &request->was_interrupted);
  } else {
    outcome = request_schema(client, request->collection, timeout_ms, "PUT", bytes_text(&query), json);
  }
  free(json);
  bytes_close(&query);
  bytes_close(&path);
  if (reply_has_error_code(&client->reply, "schema_replaced") ||
      reply_has_error_code(&client->reply, "reference_conflict") ||
      reply_has_error_code(&client->reply, "field_in_use"))
    return OUTCOME_CONFLICT;
  if (outcome != OUTCOME_DONE) explain_failure(client, request, extended != NULL);

  /* Only the node's own count shows that a filling has ended. */
  const struct slice check = response_of(client, JSON_OBJECT);
  if (outcome == OUTCOME_DONE && request->fill && !request->dry_run &&
      json_type(field_of(check, "filled")) != JSON_NUMBER)
    return fail_on_response(client);
  if (request->fill || number_of(check, "incomplete") == 0) return outcome;
  struct bytes documents = {0};
  append_incomplete_documents(check, &documents);
  struct bytes old_values = {0};
  append_old_values(check, "It would ", false, &old_values);
  fputs(bytes_text(&old_values), stderr);
  client_fail(client, "the table needs --fill, since it would %s in %s",
              old_values.n > 0 ? "remove or rename fields" : "add defaults or convert times",
              bytes_text(&documents));
  bytes_close(&old_values);
  bytes_close(&documents);
  return OUTCOME_CONFLICT;
}

static void print_success(const struct schema_request *request, struct slice check) {
  const char *collection = request->collection;
  const uint64_t checked = number_of(check, "checked");
  const char *plural = checked == 1 ? "" : "s";
  const char *title = "the schema of", *kept = "Its documents were not checked.";
  if (json_type(field_of(check, "table")) == JSON_TRUE) {
    title = "the table";
    kept = "Only names, types, times, enums and defaults were checked.";
  } else if (json_type(field_of(check, "strict")) == JSON_TRUE) {
    title = "the strict schema of";
    kept = "Only names, types and times were checked.";
  }
  if (request->keep_existing)
    printf("Set %s %s. %s\n", title, collection, kept);
  else if (request->dry_run)
    printf("The schema fits the %s document%s of %s. Nothing was changed.\n", GROUPED(checked), plural,
           collection);
  else
    printf("Set %s %s. It fits the %s document%s there.\n", title, collection, GROUPED(checked), plural);
  print_filling(request, check);
}

/* Prints the node's check of the existing documents, from a success or from a refusal. */
static enum outcome report_check(struct client *client, const struct schema_request *request,
                                 enum outcome outcome) {
  const struct slice check = json_trim(slice_of_bytes(&client->reply.body));
  uint64_t checked, violations;
  if (!output_is_json(check, JSON_OBJECT) || !read_count(check, "checked", &checked) ||
      !read_count(check, "violations", &violations))
    return fail_on_response(client);
  print_warnings(check);
  if (client->options->output == CLIENT_JSON)
    print_json(client, check);
  else if (violations > 0)
    print_schema_violations(check);
  else if (outcome == OUTCOME_DONE)
    print_success(request, check);
  if (violations == 0 && json_type(field_of(check, "in_use")) == JSON_STRING) {
    client_fail(client, "the table would be refused, since a removed or renamed field is in use");
    return OUTCOME_CONFLICT;
  }
  if (violations == 0) return outcome;

  client_fail(client, "the schema rejects %s of %s document%s", GROUPED(violations), GROUPED(checked),
              checked == 1 ? "" : "s");
  if (!request->dry_run)
    client_fail(client, "%s, so %s; correct them%s", client->error,
                request->was_interrupted ? "the table may be unfinished" : "it was not set",
                advice_on_violations(check));
  return OUTCOME_CONFLICT;
}

/* The node's check says which kind of schema it has made of the request. */
static uint64_t protocol_version_of(struct slice check) {
  return way_back_version_of_schema(json_type(field_of(check, "strict")) == JSON_TRUE,
                                    json_type(field_of(check, "table")) == JSON_TRUE,
                                    json_type(field_of(check, "extended")) == JSON_TRUE);
}

/* Without a file, this declares the current schema again, which finishes a table. */
static enum outcome set_schema(struct client *client, const struct schema_options *options) {
  struct schema_request request = options->request;
  struct bytes schema = {0};
  request.collection = options->arguments.at[0];
  enum outcome outcome = options->file != NULL ? read_schema(client, options->file, &schema)
                                               : fetch_schema(client, options, &schema);
  struct way_back way_back = {0};
  uint64_t before = 0;
  if (outcome == OUTCOME_DONE) {
    way_back = way_back_request(client);
    before = read_revision_for_undo(client, options);
    outcome = declare_schema(client, &request, slice_of_bytes(&schema), options->timeout_ms);
  }
  bytes_close(&schema);
  if (outcome == OUTCOME_DONE)
    way_back_warn(client, way_back, protocol_version_of(response_of(client, JSON_OBJECT)));
  const bool has_check = outcome == OUTCOME_DONE ||
                         json_type(field_of(response_of(client, JSON_OBJECT), "checked")) == JSON_NUMBER;
  /* A first schema that changes no document is simply removed again. */
  const bool has_replaced =
      client->reply.status == 200 || number_of(response_of(client, JSON_OBJECT), "filled") > 0;
  if (has_check) outcome = report_check(client, &request, outcome);
  if (outcome == OUTCOME_DONE && has_replaced) print_undo(client, options, before);
  return outcome;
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
  if (reader.is_invalid || (outcome == OUTCOME_DONE && reader.line.n > 0)) outcome = fail_on_response(client);
  if (outcome == OUTCOME_DONE && reader.documents_n == 0) {
    client_fail(client, "%s has no documents to propose a schema from", options->arguments.at[0]);
    outcome = OUTCOME_MISSING;
  }
  if (outcome == OUTCOME_DONE) {
    proposal_write(reader.proposal, options->request.table, &schema);
    proposal_warn(reader.proposal, options->request.table, options->arguments.at[0]);
    print_json(client, slice_of_bytes(&schema));
  }
  proposal_free(reader.proposal);
  bytes_close(&reader.line);
  bytes_close(&path);
  bytes_close(&schema);
  return outcome;
}

/* ---- The command ---- */

/* Returns NULL if the options fit together. */
static const char *find_wrong_options(const struct schema_options *options) {
  const struct schema_request *request = &options->request;
  if ((options->file != NULL) + options->remove + options->propose > 1)
    return "--set, --remove and --propose exclude each other";
  if (request->fill && (options->remove || options->propose)) return "--fill excludes --remove and --propose";

  /* Most options describe a new schema. */
  if (options->file == NULL) {
    if (!request->fill && (request->dry_run || request->keep_existing))
      return "--dry-run and --keep-existing need --set";
    if (request->nullable) return "--nullable needs --set";
    if (request->strict || request->no_strict) return "--strict and --no-strict need --set";
    if ((request->table && !options->propose) || request->no_table)
      return "--table and --no-table need --set";
  }

  /* Some contradict each other. */
  if (request->extended && (!request->table || options->propose)) return "--extended needs --set and --table";
  if (request->strict && request->no_strict) return "--strict and --no-strict exclude each other";
  if ((request->table || request->fill) && (request->no_table || request->no_strict))
    return "--no-table and --no-strict end a table, so they exclude --table and --fill";
  if (request->fill && request->keep_existing) return "--fill and --keep-existing exclude each other";
  if (request->dry_run && request->keep_existing)
    return "--dry-run checks the existing documents, so leave out --keep-existing";
  return NULL;
}

static bool check_options(const void *values, struct bytes *why) {
  const struct schema_options *options = values;
  struct past_subject subject;
  const char *fault = options->arguments.n == 0 ? "COLLECTION is missing" : find_wrong_options(options);
  if (fault == NULL) return local_node_read_subject(&options->arguments, &subject, why);
  bytes_append_string(why, fault);
  return false;
}

static enum outcome run(struct client *client, const struct schema_options *options) {
  if (options->file != NULL || options->request.fill) return set_schema(client, options);
  if (options->remove) return remove_schema(client, options);
  if (options->propose) return propose_schema(client, options);
  return show_schema(client, options);
}

#define SCHEMA_FIELD(name) offsetof(struct schema_options, name)
#define ACTION_FLAG(name, field, text)                                                                       \
  { FLAG_OPTION(name, SCHEMA_FIELD(field)), .has_no_variable = true, .help = (text) }

int schema_command(int argc, char **argv) {
  static const struct option table[] = {
      ACTION_FLAG("propose", propose,
                  "Read all documents, and print a schema that they pass. It has the types of their fields, "
                  "requires those that are always there, and forbids others. Nothing is changed."),
      {
          PATH_OPTION("set", "FILE", SCHEMA_FIELD(file)),
          .has_no_variable = true,
          .help = "Declare the JSON Schema in this file, unless existing documents violate it. "
                  "'-' is standard input.",
      },
      ACTION_FLAG("table", request.table,
                  "With --set: declare a table, which is a strict schema that also stores defaults and "
                  "timestamps. Later schemas stay tables. With --propose: also mark the times that --fill "
                  "can convert."),
      ACTION_FLAG("no-table", request.no_table, "With --set: end --table. The schema stays strict."),
      ACTION_FLAG("extended", request.extended,
                  "With --table: let x-serial, x-removed and x-renamed-from act in a table that has had them "
                  "as mere notes, since version 0.7.0 stored it. Other tables need no option."),
      ACTION_FLAG("fill", request.fill,
                  "Add a table's defaults to the existing documents, convert their times, and remove or "
                  "rename fields. The command "
                  "waits until all are complete. Without --set, it finishes an unfinished table."),
      ACTION_FLAG("strict", request.strict,
                  "With --set: refuse unknown fields, also in queries, and compare times as times. Later "
                  "schemas stay strict."),
      ACTION_FLAG("no-strict", request.no_strict, "With --set: end --strict and --table."),
      ACTION_FLAG("dry-run", request.dry_run, "With --set or --fill: only check the existing documents."),
      ACTION_FLAG("keep-existing", request.keep_existing,
                  "With --set: do not check the existing documents. Each must fit when it is next written."),
      ACTION_FLAG("nullable", request.nullable,
                  "With --set: allow null where the schema has OpenAPI's nullable."),
      ACTION_FLAG("remove", remove, "Remove the schema. The documents stay."),
      CLIENT_OPTIONS(struct schema_options),
      TIMEOUT_OPTION(SCHEMA_FIELD(timeout_ms)),
  };
  static const char *const notes[] = {
      "Without options, the command also names the schema's kind on standard error. Without a terminal, it "
      "does so only for a table.",
      "A proposal marks a field as a time or a date if all its strings have the form that a strict schema "
      "needs. With --table, a time may have any offset. It describes up to 12 levels of nesting and about "
      "300 fields. If an object has over 200 "
      "different field names, the proposal allows any name there.",
      "With --fill, the command waits as long as its node responds, and --timeout limits only the retries "
      "after an interruption. It continues through a change of leader if --node names a node that survives. "
      "The exit status is 0 only when the table is finished. Until then, queries on the new fields are "
      "refused, and 'coracle status' warns of the table. The filled values stay after --no-table and "
      "--no-strict.",
      NULL,
  };
  static const struct option_command command = {
      .name = "schema",
      .summary = "Prints the JSON Schema that a collection's documents must fit, or proposes, sets or "
                 "removes it. The exit status is 2 for a wrong argument or an invalid schema, 3 if there is "
                 "no schema to print or no document to propose one from, 4 if documents violate the schema "
                 "or need --fill, "
                 "5 if the cluster is unavailable, 6 if access is denied, and 1 after another error.",
      .notes = notes,
      OPTION_TABLE(table),
      .argument = "COLLECTION",
      .argument_offset = SCHEMA_FIELD(arguments),
      .arguments_max = 1,
      .check = check_options,
  };
  struct schema_options options = {0};
  struct client client;
  const int status = options_read(&command, argc, argv, &options);
  if (status != OPTIONS_GO_ON) return status;
  output_open();
  client_open(&client, command.name, &options.client);
  enum outcome outcome = run(&client, &options);
  if (!client_flush_stdout(&client)) outcome = OUTCOME_FAILED;
  if (outcome != OUTCOME_DONE) client_print_error(&client);
  client_close(&client);
  return (int)outcome;
}
