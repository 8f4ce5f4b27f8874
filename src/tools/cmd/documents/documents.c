/* `coracle get`, `put`, `delete`, `list` and `watch`. Their exit status is an enum outcome. */
#include "client/retry.h"
#include "cmd/commands.h"
#include "cmd/documents/output.h"
#include "http/response.h"
#include "terminal/clock.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <sodium.h>
#include <stdio.h>
#include <unistd.h>

enum {
  DOCUMENT_BYTES_MAX = 4000000, /* the most that a node's --max-document-bytes allows */
  PAGE_DOCUMENTS = 1000,
  PARAMETER_BYTES_MAX = 4000,
  STREAM_SILENCE_MS = 20000, /* a quiet stream of changes has a position every 15 s */
};

/* The options of all five commands. A number is 0, and a text NULL, if its option was not given. */
struct document_options {
  struct client_options client;
  struct option_arguments arguments; /* the first is the collection */
  uint64_t timeout_seconds, if_revision, expires_in, limit;
  bool if_missing, with_revision;
  const char *sort, *fields, *search, *group, *sum, *min, *max, *avg, *since;
};

#define FIELD(name) offsetof(struct document_options, name)
#define COMMON_OPTIONS                                                                                       \
  CLIENT_CONNECTION_OPTIONS(struct document_options),                                                        \
      RETRY_OPTION(struct document_options, timeout_seconds), {                                              \
    CHOICE_OPTION("output", FIELD(client.output)),                                                           \
        .choices = "text|json", .initial_help = "text at a terminal, otherwise json",                        \
        .help = "The output format: text for people, or JSON for programs.",                                 \
  }
#define PARAMETER_OPTION(name, value, text)                                                                  \
  {                                                                                                          \
    TEXT_OPTION(#name, value, FIELD(name)), .max = PARAMETER_BYTES_MAX, .has_no_variable = true,             \
                                            .help = (text)                                                   \
  }
#define FIELDS_OPTION PARAMETER_OPTION(fields, "FIELD,...", "Print only these fields of each document.")
#define SEARCH_OPTION PARAMETER_OPTION(search, "WORDS", "Select only documents that contain all these words.")
#define IF_REVISION_OPTION                                                                                   \
  {                                                                                                          \
    NUMBER_OPTION("if-revision", "N", FIELD(if_revision)),                                                   \
        .min = 1, .max = INT64_MAX, .has_no_variable = true,                                                 \
        .help =                                                                                              \
            "Succeed only if the document has this revision, as shown by 'coracle get --with-revision'.",    \
  }
#define WITH_REVISION_OPTION                                                                                 \
  {                                                                                                          \
    FLAG_OPTION("with-revision", FIELD(with_revision)),                                                      \
        .has_no_variable = true,                                                                             \
        .help = "Print the revision too. JSON output then has the fields revision and document.",            \
  }
#define EXIT_STATUSES                                                                                        \
  " The exit status is 2 for a wrong argument, 3 for a missing document, 4 for a failed condition, 5 if "    \
  "the "                                                                                                     \
  "cluster is unavailable, 6 if access is denied, and 1 after another error."

/* ---- Shared steps ---- */

static int run_command(struct option_command command, int argc, char **argv,
                       enum outcome (*run)(struct client *, const struct document_options *)) {
  struct document_options options = {.client.output = isatty(STDOUT_FILENO) ? CLIENT_TEXT : CLIENT_JSON};
  struct client client;
  command.argument_offset = FIELD(arguments);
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

static bool reject_argument(const char *argument, const char *text, struct bytes *why) {
  options_show(argument, why);
  bytes_printf(why, " %s", text);
  return false;
}

/* A proxy may resolve "." and ".." in a path, and a request for a document would then reach its collection.
 */
static bool is_dots(const char *segment) {
  return strcmp(segment, ".") == 0 || strcmp(segment, "..") == 0;
}

static bool check_collection(const char *name, struct bytes *why) {
  const char *at = name;
  while (isalnum((unsigned char)*at) || (*at != '\0' && strchr("-_.", *at) != NULL)) at++;
  return (*at == '\0' && !is_dots(name)) ||
         reject_argument(name, "is not a collection's name, which has letters, digits, '-', '_' and '.'",
                         why);
}

/* Checks the arguments COLLECTION ID. */
static bool check_document(const void *values, struct bytes *why) {
  const struct option_arguments *arguments = &((const struct document_options *)values)->arguments;
  if (arguments->n < 2) {
    bytes_printf(why, "%s is missing: give a collection and an id, such as 'people ada'",
                 arguments->n == 0 ? "COLLECTION" : "ID");
    return false;
  }
  return check_collection(arguments->at[0], why) &&
         (!is_dots(arguments->at[1]) || reject_argument(arguments->at[1], "is not a valid id", why));
}

/* Checks the arguments after the collection. Each must have an operator, so none is another parameter. */
static bool check_filters(const void *values, struct bytes *why) {
  const struct option_arguments *arguments = &((const struct document_options *)values)->arguments;
  for (size_t i = 1; i < arguments->n; i++) {
    const char *filter = arguments->at[i], *equals = strchr(filter, '=');
    if (equals == NULL || memchr(filter, ':', (size_t)(equals - filter)) == NULL)
      return reject_argument(filter, "is not a filter: write FIELD:OPERATOR=VALUE, such as name:eq=Ada", why);
  }
  return true;
}

static void add_parameter(struct bytes *path, struct slice name, const char *value) {
  if (value == NULL) return;
  bytes_append_string(path, strchr(bytes_text(path), '?') == NULL ? "?" : "&");
  percent_encode(path, name);
  bytes_append_string(path, "=");
  percent_encode(path, slice_of(value));
}

/* Adds the parameters that lists and changes share. */
static void add_selection(struct bytes *path, const struct document_options *options) {
  for (size_t i = 1; i < options->arguments.n; i++) {
    const char *filter = options->arguments.at[i];
    const size_t name_n = strcspn(filter, "=");
    add_parameter(path, (struct slice){filter, name_n}, filter + name_n + 1);
  }
  add_parameter(path, slice_of("q"), options->search);
  add_parameter(path, slice_of("fields"), options->fields);
}

static enum outcome fail_on_response(struct client *client) {
  client_fail(client, "the server at %s does not respond like a Coracle node; check --node", client->current);
  return OUTCOME_FAILED;
}

/* ---- One document ---- */

/* Sends a request for the document that the arguments name. A write gets the conditions and a key. */
static enum outcome request_document(struct client *client, const struct document_options *options,
                                     const char *method, const char *json) {
  const char *collection = options->arguments.at[0], *id = options->arguments.at[1];
  struct bytes path = {0}, headers = {0};
  char key[RETRY_KEY_BYTES];
  bytes_printf(&path, "/v1/collections/%s/", collection);
  percent_encode(&path, slice_of(id));
  if (options->expires_in != 0) bytes_printf(&path, "?expires_in=%" PRIu64, options->expires_in);
  retry_make_key(key);
  if (strcmp(method, "GET") != 0)
    bytes_printf(&headers, "Idempotency-Key: %s\r\nPrefer: return=minimal\r\n", key);
  if (options->if_revision != 0)
    bytes_printf(&headers, "If-Match: \"%" PRIu64 "\"\r\n", options->if_revision);
  if (options->if_missing) bytes_append_string(&headers, "If-None-Match: *\r\n");
  const struct http_client_call call = {.method = method,
                                        .url = bytes_text(&path),
                                        .json = json,
                                        .headers = bytes_text(&headers),
                                        .timeout_ms = RETRY_ATTEMPT_MS};
  const enum outcome outcome = retry_request(client, call, options->timeout_seconds * 1000);
  bytes_close(&path);
  bytes_close(&headers);

  /* The node's own words are about HTTP headers, which the user has not written. */
  const uint64_t revision = reply_etag_revision(&client->reply);
  const bool has_failed_condition = client->reply.status == 412;
  if (outcome == OUTCOME_MISSING || (has_failed_condition && revision == 0 && !options->if_missing))
    client_fail(client, "%s has no document %s", collection, id);
  else if (has_failed_condition && options->if_missing)
    client_fail(client, "%s already has a document %s", collection, id);
  else if (has_failed_condition)
    client_fail(client, "the document %s has revision %" PRIu64 ", not %" PRIu64, id, revision,
                options->if_revision);
  return reply_has_error_code(&client->reply, "schema_violated") ? OUTCOME_CONFLICT : outcome;
}

static enum outcome get_document(struct client *client, const struct document_options *options) {
  const enum outcome outcome = request_document(client, options, "GET", NULL);
  if (outcome != OUTCOME_DONE) return outcome;
  struct slice document = json_trim(slice_of_bytes(&client->reply.body));
  struct bytes wrapped = {0};
  if (!output_is_json(document, JSON_OBJECT)) return fail_on_response(client);
  if (options->with_revision) {
    bytes_printf(&wrapped, "{\"revision\":%" PRIu64 ",\"document\":%.*s}",
                 reply_etag_revision(&client->reply), (int)document.n, document.at);
    document = slice_of_bytes(&wrapped);
  }
  if (options->client.output == CLIENT_JSON)
    output_json(document, false);
  else
    output_fields(document, options->with_revision ? OUTPUT_REVISIONS : OUTPUT_DOCUMENTS);
  bytes_close(&wrapped);
  return OUTCOME_DONE;
}

int get_command(int argc, char **argv) {
  static const struct option table[] = {WITH_REVISION_OPTION, COMMON_OPTIONS};
  static const struct option_command command = {
      .name = "get",
      .summary = "Prints a document. JSON output has the bytes that were stored." EXIT_STATUSES,
      OPTION_TABLE(table),
      .argument = "COLLECTION ID",
      .arguments_max = 2,
      .check = check_document,
  };
  return run_command(command, argc, argv, get_document);
}

/* Reads the document from the third argument or from standard input. */
static enum outcome read_document(struct client *client, const struct option_arguments *arguments,
                                  struct bytes *json) {
  uint8_t seed[JSON_SEED_BYTES];
  struct json_error error;
  if (arguments->n == 3 && strcmp(arguments->at[2], "-") != 0) {
    bytes_append_string(json, arguments->at[2]);
  } else {
    if (isatty(STDIN_FILENO)) fputs("Type the document, then press Ctrl-D.\n", stderr);
    uint8_t *to = bytes_reserve(json, DOCUMENT_BYTES_MAX + 1);
    json->n = fread(to, 1, DOCUMENT_BYTES_MAX + 1, stdin);
  }
  if (ferror(stdin) || json->n > DOCUMENT_BYTES_MAX) {
    if (ferror(stdin))
      client_fail_on_file(client, "standard input", "cannot be read", errno);
    else
      client_fail(client, "the document is larger than %s bytes; for many documents, use 'coracle import'",
                  GROUPED(DOCUMENT_BYTES_MAX));
    return OUTCOME_FAILED;
  }
  /* The node checks it too, but the request would end at a NUL. */
  randombytes_buf(seed, sizeof seed);
  if (json_check(slice_of_bytes(json), seed, &error)) return OUTCOME_DONE;
  client_fail(client, "the document is not valid JSON at byte %zu: %s", error.offset, error.detail);
  return OUTCOME_INVALID;
}

static enum outcome put_document(struct client *client, const struct document_options *options) {
  struct bytes json = {0};
  enum outcome outcome = read_document(client, &options->arguments, &json);
  if (outcome == OUTCOME_DONE) outcome = request_document(client, options, "PUT", bytes_text(&json));
  bytes_close(&json);
  if (outcome != OUTCOME_DONE) return outcome;
  const uint64_t revision = reply_etag_revision(&client->reply);
  const bool is_new = client->reply.status == 201;
  if (revision == 0) return fail_on_response(client);
  if (options->client.output == CLIENT_JSON)
    printf("{\"revision\":%" PRIu64 ",\"created\":%s}\n", revision, is_new ? "true" : "false");
  else
    printf("%s, revision %" PRIu64 "\n", is_new ? "created" : "replaced", revision);
  return OUTCOME_DONE;
}

static bool check_put(const void *values, struct bytes *why) {
  const struct document_options *options = values;
  if (!check_document(values, why)) return false;
  if (options->arguments.n == 2 && options->arguments.at[1][0] == '{') {
    bytes_append_string(why, "ID is missing before the document");
    return false;
  }
  return !options->if_missing || options->if_revision == 0 ||
         reject_argument("--if-missing", "and --if-revision exclude each other", why);
}

int put_command(int argc, char **argv) {
  static const struct option table[] = {
      IF_REVISION_OPTION,
      {
          FLAG_OPTION("if-missing", FIELD(if_missing)),
          .has_no_variable = true,
          .help = "Succeed only if the document does not exist.",
      },
      {
          NUMBER_OPTION("expires-in", "SECONDS", FIELD(expires_in)),
          .initial_help = "the document is permanent",
          .min = 1,
          .max = UINT32_MAX,
          .has_no_variable = true,
          .help = "The document's time to live.",
      },
      COMMON_OPTIONS,
  };
  static const struct option_command command = {
      .name = "put",
      .summary = "Creates or replaces a document, and prints its revision. The document is a JSON object, "
                 "given as an argument or on standard input." EXIT_STATUSES,
      OPTION_TABLE(table),
      .argument = "COLLECTION ID [JSON]",
      .arguments_max = 3,
      .check = check_put,
  };
  return run_command(command, argc, argv, put_document);
}

static enum outcome delete_document(struct client *client, const struct document_options *options) {
  const enum outcome outcome = request_document(client, options, "DELETE", NULL);
  if (outcome == OUTCOME_DONE && options->client.output == CLIENT_TEXT) puts("deleted");
  return outcome;
}

int delete_command(int argc, char **argv) {
  static const struct option table[] = {IF_REVISION_OPTION, COMMON_OPTIONS};
  static const struct option_command command = {
      .name = "delete",
      .summary = "Deletes one document. It never deletes several, or a collection." EXIT_STATUSES,
      OPTION_TABLE(table),
      .argument = "COLLECTION ID",
      .arguments_max = 2,
      .check = check_document,
  };
  return run_command(command, argc, argv, delete_document);
}

/* ---- Lists ---- */

static bool asks_for_groups(const struct document_options *options) {
  return options->group != NULL || options->sum != NULL || options->min != NULL || options->max != NULL ||
         options->avg != NULL;
}

static void first_page_path(const struct document_options *options, struct bytes *path) {
  const bool has_groups = asks_for_groups(options);
  char limit[U64_DIGITS_MAX + 1];
  bytes_append_string(path, "/v1/collections");
  if (options->arguments.n == 0) return;
  bytes_printf(path, "/%s", options->arguments.at[0]);
  add_selection(path, options);
  snprintf(limit, sizeof limit, "%" PRIu64,
           smaller_of(options->limit != 0 ? options->limit : UINT64_MAX, PAGE_DOCUMENTS));
  /* A node computes all groups again for each page, so they are fetched at once. */
  const bool has_limit = !has_groups || (options->limit != 0 && options->limit <= PAGE_DOCUMENTS);
  const char *const parameters[][2] = {
      {"sort", options->sort},
      {"group", options->group},
      {"sum", options->sum},
      {"min", options->min},
      {"max", options->max},
      {"avg", options->avg},
      {"with", options->with_revision ? "revision" : NULL},
      {"limit", has_limit ? limit : NULL},
      {"count", has_groups ? NULL : "false"},
  };
  for (size_t i = 0; i < sizeof parameters / sizeof *parameters; i++)
    add_parameter(path, slice_of(parameters[i][0]), parameters[i][1]);
}

/* Replaces the path's query by the query of the Link header. Returns false after the last page. */
static bool next_page_path(struct http_client_reply *reply, struct bytes *path) {
  const char *query = strchr(bytes_text(&reply->link), '?');
  if (query == NULL || strstr(query, "rel=\"next\"") == NULL) return false;
  path->n = strcspn(bytes_text(path), "?");
  bytes_append(path, query, strcspn(query, ">"));
  return true;
}

static enum outcome list_documents(struct client *client, const struct document_options *options) {
  const enum output_rows kind = asks_for_groups(options) ? OUTPUT_GROUPS
                                : options->with_revision ? OUTPUT_REVISIONS
                                                         : OUTPUT_DOCUMENTS;
  const uint64_t total_ms = options->timeout_seconds * 1000;
  /* A longer --timeout also gives a slow list more time. */
  struct http_client_call call = {.method = "GET", .timeout_ms = RETRY_ATTEMPT_MS + (long)total_ms / 10};
  uint64_t left = options->limit != 0 ? options->limit : UINT64_MAX;
  struct bytes path = {0};
  enum outcome outcome;
  bool is_whole = true;
  first_page_path(options, &path);
  do {
    call.url = bytes_text(&path);
    outcome = retry_request(client, call, total_ms);
    const struct slice page = json_trim(slice_of_bytes(&client->reply.body));
    if (outcome == OUTCOME_DONE && !output_is_json(page, JSON_ARRAY)) outcome = fail_on_response(client);
    if (outcome != OUTCOME_DONE) break;
    if (options->client.output == CLIENT_TEXT && !output_table(page, left, kind)) is_whole = false;
    struct slice row;
    for (struct json_cursor rows = json_open(page); left > 0 && json_next_element(&rows, &row); left--)
      if (options->client.output == CLIENT_JSON) output_json(row, true);
  } while (fflush(stdout) == 0 && left > 0 && next_page_path(&client->reply, &path));
  if (!is_whole)
    fputs("Some fields are not shown. Choose them with --fields, or use --output json.\n", stderr);
  bytes_close(&path);
  return outcome;
}

static bool check_list(const void *values, struct bytes *why) {
  const struct document_options *options = values;
  if (options->arguments.n > 0)
    return check_collection(options->arguments.at[0], why) && check_filters(values, why);
  return !(asks_for_groups(options) || options->with_revision || options->sort != NULL ||
           options->fields != NULL || options->search != NULL) ||
         reject_argument("COLLECTION", "is missing: these options apply to documents", why);
}

int list_command(int argc, char **argv) {
  static const struct option table[] = {
      SEARCH_OPTION,
      PARAMETER_OPTION(sort, "FIELD,...",
                       "Order by these fields. A minus sign before a field reverses its order."),
      {
          NUMBER_OPTION("limit", "N", FIELD(limit)),
          .initial_help = "all of them",
          .min = 1,
          .max = INT64_MAX,
          .has_no_variable = true,
          .help = "Print at most this many documents or groups.",
      },
      FIELDS_OPTION,
      WITH_REVISION_OPTION,
      PARAMETER_OPTION(group, "FIELD,...",
                       "Count the documents for each combination of these fields' values."),
      PARAMETER_OPTION(sum, "FIELD,...", "Print the sum of each of these fields, for each group."),
      PARAMETER_OPTION(min, "FIELD,...", "Print the least value of each of these fields, for each group."),
      PARAMETER_OPTION(max, "FIELD,...", "Print the greatest value of each of these fields, for each group."),
      PARAMETER_OPTION(avg, "FIELD,...", "Print the average of each of these fields, for each group."),
      COMMON_OPTIONS,
  };
  static const struct option_command command = {
      .name = "list",
      .summary = "Lists the documents that match all filters, or without arguments the collections. A filter "
                 "is FIELD:OPERATOR=VALUE, such as price:lt=20 or status:in=open,paid. JSON output has one "
                 "object on each line." EXIT_STATUSES,
      OPTION_TABLE(table),
      .argument = "[COLLECTION [FILTER]...]",
      .arguments_max = OPTION_ARGUMENTS_MAX,
      .check = check_list,
  };
  return run_command(command, argc, argv, list_documents);
}

/* ---- Changes ---- */

struct watcher {
  enum client_output output;
  struct bytes line;     /* the part of the next event that has arrived */
  struct bytes position; /* the last one; empty means from now on */
  bool has_events;       /* this stream has had one */
  bool is_invalid;       /* the stream is not one of events */
};

static bool take_events(void *context, struct slice piece) {
  struct watcher *watcher = context;
  for (const char *end; piece.n > 0 && (end = memchr(piece.at, '\n', piece.n)) != NULL;) {
    const size_t n = (size_t)(end - piece.at) + 1;
    bytes_append(&watcher->line, piece.at, n);
    piece = (struct slice){piece.at + n, piece.n - n};
    const struct slice event = json_trim(slice_of_bytes(&watcher->line));
    struct slice position;
    watcher->line.n = 0;
    watcher->is_invalid = !output_is_json(event, JSON_OBJECT);
    if (watcher->is_invalid) return false;
    watcher->has_events = true;
    if (json_member(event, "position", &position) && json_type(position) == JSON_STRING) {
      watcher->position.n = 0;
      json_decode(position, &watcher->position);
    }
    if (watcher->output == CLIENT_JSON)
      output_json(event, true);
    else
      output_event(event);
  }
  bytes_append_slice(&watcher->line, piece);
  watcher->is_invalid = watcher->line.n > HTTP_CLIENT_BODY_BYTES_MAX;
  return fflush(stdout) == 0 && !watcher->is_invalid;
}

static enum outcome watch_changes(struct client *client, const struct document_options *options) {
  struct watcher watcher = {.output = options->client.output};
  const struct http_client_stream stream = {
      .context = &watcher, .accept = "application/x-ndjson", .write = take_events};
  struct retry retry = {.until_ms = clock_now_ms() + options->timeout_seconds * 1000};
  struct bytes path = {0};
  enum outcome outcome = OUTCOME_FAILED;
  if (options->since != NULL) bytes_append_string(&watcher.position, options->since);
  output_watch_reader();
  client_choose_node(client);
  do {
    path.n = watcher.line.n = 0;
    watcher.has_events = false;
    bytes_append_string(&path, "/v1/changes");
    add_parameter(&path, slice_of("collection"), options->arguments.at[0]);
    add_parameter(&path, slice_of("since"), watcher.position.n > 0 ? bytes_text(&watcher.position) : NULL);
    add_selection(&path, options);
    if (client_send(client, (struct http_client_call){.method = "GET",
                                                      .url = bytes_text(&path),
                                                      .timeout_ms = STREAM_SILENCE_MS,
                                                      .stream = &stream})) {
      client_fail(client, "%s ended the stream of changes", client->current);
      client->reply.status = 0; /* the next node takes over, as after a lost connection */
    }
    if (watcher.is_invalid) outcome = fail_on_response(client);
    if (watcher.has_events)
      retry = (struct retry){.until_ms = clock_now_ms() + options->timeout_seconds * 1000};
  } while (!watcher.is_invalid && !ferror(stdout) && retry_after_failure(client, &retry, &outcome));
  bytes_close(&path);
  bytes_close(&watcher.line);
  bytes_close(&watcher.position);
  return outcome;
}

int watch_command(int argc, char **argv) {
  static const struct option table[] = {
      PARAMETER_OPTION(
          since, "POSITION",
          "Continue from a position in earlier JSON output. 0 begins with all documents. Without "
          "this option, only changes from now on are printed."),
      SEARCH_OPTION,
      FIELDS_OPTION,
      COMMON_OPTIONS,
  };
  static const struct option_command command = {
      .name = "watch",
      .summary =
          "Prints the changes of these collections, or of all, until it is interrupted. Filters are as "
          "for 'coracle list'. If a node fails, it continues at another, and may then repeat a change. "
          "JSON output has one event on each line." EXIT_STATUSES,
      OPTION_TABLE(table),
      .argument = "[COLLECTION,... [FILTER]...]",
      .arguments_max = OPTION_ARGUMENTS_MAX,
      .check = check_filters,
  };
  return run_command(command, argc, argv, watch_changes);
}
