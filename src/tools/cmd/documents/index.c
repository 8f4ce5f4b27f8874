/* `coracle index` lists, adds and removes indexes. These requests take no idempotency key, but each is safe
 * to repeat. */
#include "cmd/commands.h"
#include "cmd/documents/command.h"
#include "cmd/documents/hints.h"
#include "cmd/documents/output.h"
#include "http/response.h"
#include "store/field_index.h"
#include "terminal/clock.h"
#include "terminal/terminal.h"

#include <stdio.h>

enum action { LIST, ADD, REMOVE };

enum { LAST_LOOK_MS = 2000 }; /* for the progress of a check that has outlasted --timeout */

#define WORDS_INDEX "*"

/* ---- Reading the node's JSON ---- */

/* Returns the field's value, or null if it is missing. */
static struct slice field_of(struct slice object, const char *name) {
  struct slice value;
  return json_type(object) == JSON_OBJECT && json_member(object, name, &value) ? value : slice_of("null");
}

static uint64_t number_of(struct slice object, const char *name) {
  uint64_t number;
  return slice_to_u64(field_of(object, name), &number) ? number : 0;
}

/* Returns the content of a string field. It lives in `buffer`. */
static struct slice text_of(struct slice object, const char *name, struct bytes *buffer) {
  const struct slice value = field_of(object, name);
  buffer->n = 0;
  if (json_type(value) == JSON_STRING) json_decode(value, buffer);
  return slice_of_bytes(buffer);
}

/* Returns the last response's body, or null if that is not JSON of this type. */
static struct slice response_of(const struct client *client, enum json_type type) {
  const struct slice body = json_trim(slice_of_bytes(&client->reply.body));
  return output_is_json(body, type) ? body : slice_of("null");
}

static const char *kind_of(struct slice index) {
  const struct slice unique = field_of(index, "unique");
  if (json_type(unique) == JSON_TRUE) return "unique";
  if (json_type(unique) == JSON_STRING) return "unique, caseless";
  return slice_is(field_of(index, "member"), "\"" WORDS_INDEX "\"") ? "words" : "plain";
}

/* Returns the words that follow the kind. */
static const char *order_of(struct slice index) {
  return json_type(field_of(index, "collation")) == JSON_STRING ? ", with caseless order" : "";
}

static void append_state(struct slice index, struct bytes *out) {
  const struct slice state = field_of(index, "state"), check = field_of(index, "check");
  if (json_type(check) == JSON_OBJECT)
    bytes_printf(out, "being checked for duplicates, with %s documents left",
                 GROUPED(number_of(check, "documents_left")));
  else if (slice_is(state, "\"ready\""))
    bytes_append_string(out, "ready");
  else
    bytes_append_string(out, slice_is(state, "\"memory_short\"") ? "short of memory" : "being built");
}

/* ---- The actions ---- */

static enum outcome list_indexes(struct client *client, const struct document_options *options) {
  static const char *const titles[] = {"collection", "fields", "kind", "documents", "bytes", "state"};
  const struct http_client_call call = {
      .method = "GET", .url = "/v1/indexes", .timeout_ms = RETRY_ATTEMPT_MS};
  const enum outcome outcome = retry_request(client, call, options->timeout_ms);
  if (outcome != OUTCOME_DONE) return outcome;
  const struct slice indexes = response_of(client, JSON_ARRAY);
  if (json_type(indexes) != JSON_ARRAY) return fail_on_response(client);

  struct table table = {.columns = sizeof titles / sizeof *titles, .right = "000110"};
  struct bytes text = {0};
  struct slice index;
  for (struct json_cursor cursor = json_open(indexes); json_next_element(&cursor, &index);) {
    const struct slice collection = text_of(index, "collection", &text);
    if (options->arguments.n > 0 && !slice_is(collection, options->arguments.at[0])) continue;
    if (options->client.output == CLIENT_JSON) {
      output_json(index, true);
      continue;
    }
    if (table.cells.n == 0)
      for (size_t i = 0; i < table.columns; i++) table_cell(&table, "%s", titles[i]);
    table_text(&table, collection, SIZE_MAX);
    table_text(&table, text_of(index, "member", &text), SIZE_MAX);
    table_cell(&table, "%s%s", kind_of(index), order_of(index));
    table_cell(&table, "%s", GROUPED(number_of(index, "documents")));
    table_cell(&table, "%s", GROUPED(number_of(index, "memory_bytes")));
    text.n = 0;
    append_state(index, &text);
    table_cell(&table, "%s", bytes_text(&text));
  }
  text.n = 0;
  table_end(&table, &text);
  if (text.n == 0 && options->client.output == CLIENT_TEXT) bytes_append_string(&text, "No indexes.\n");
  client_print(&text);
  bytes_close(&text);
  return OUTCOME_DONE;
}

/* Prints the documents that keep an index from being unique. */
static void print_duplicates(struct slice documents) {
  struct bytes text = {0}, id = {0};
  struct slice pair;
  for (struct json_cursor cursor = json_open(documents); json_next_element(&cursor, &pair);) {
    terminal_show(text_of(pair, "id", &id), SIZE_MAX, &text);
    const struct slice other = text_of(pair, "other_id", &id);
    bytes_append_string(&text, other.n > 0 ? " has the same value as " : " has too many values");
    terminal_show(other, SIZE_MAX, &text);
    bytes_append_string(&text, "\n");
  }
  fputs(bytes_text(&text), stderr);
  bytes_close(&text);
  bytes_close(&id);
}

/* The check for duplicates continues without this command, so the message must not sound like a refusal. */
static void explain_timeout(struct client *client, const char *path) {
  char error[sizeof client->error];
  memcpy(error, client->error, sizeof error);
  client_send(client, (struct http_client_call){
                          .method = "GET", .url = path, .timeout_ms = clock_stretch_ms(LAST_LOOK_MS)});
  const struct slice check = field_of(response_of(client, JSON_OBJECT), "check");
  if (json_type(check) == JSON_OBJECT)
    client_fail(client,
                "the index is not unique yet: its check continues, with %s documents left. Repeat the "
                "command to wait for the result",
                GROUPED(number_of(check, "documents_left")));
  else
    client_fail(client, "the index may not be unique yet, so repeat the command: %s", error);
}

static enum outcome add_index(struct client *client, const struct document_options *options,
                              const char *path) {
  struct bytes text = {0};
  bytes_append_string(&text, path);
  if (options->unique) add_parameter(&text, slice_of("unique"), options->caseless ? "caseless" : "true");
  if (options->caseless_order) add_parameter(&text, slice_of("collation"), "caseless");
  /* A node answers when it has checked for duplicates. A repeated request waits for the same check. */
  const struct http_client_call call = {
      .method = "PUT", .url = bytes_text(&text), .timeout_ms = RETRY_ATTEMPT_MS};
  const enum outcome outcome = retry_request(client, call, options->timeout_ms);
  bytes_close(&text);
  const struct slice body = response_of(client, JSON_OBJECT);
  if (json_type(field_of(body, "documents")) == JSON_ARRAY) {
    print_duplicates(field_of(body, "documents"));
    client_fail(client, "the index cannot be unique, so nothing was changed. Change or delete these "
                        "documents, and repeat the command; there may be more");
    return OUTCOME_CONFLICT;
  }
  if (outcome == OUTCOME_UNAVAILABLE && options->unique) explain_timeout(client, path);
  if (outcome == OUTCOME_INVALID && strstr(client->error, "%2F") != NULL)
    client_fail(client, "%s In this command, write / for %%2F.", client->error);
  if (outcome != OUTCOME_DONE) return outcome;
  if (json_type(field_of(body, "state")) != JSON_STRING) return fail_on_response(client);

  if (options->client.output == CLIENT_JSON) {
    output_json(body, true);
    return OUTCOME_DONE;
  }
  append_state(body, &text);
  printf("%s (%s%s). It is %s.\n", client->reply.status == 201 ? "Added the index" : "The index exists",
         kind_of(body), order_of(body), bytes_text(&text));
  if (!slice_is(field_of(body, "state"), "\"ready\""))
    printf("%sLists work without it until 'coracle index' shows it as ready.\n",
           options->unique ? "Duplicates are rejected already. " : "");
  bytes_close(&text);
  return OUTCOME_DONE;
}

static enum outcome remove_index(struct client *client, const struct document_options *options,
                                 const char *path) {
  /* A repeated DELETE may find the index gone, so a GET decides whether there was one. */
  struct http_client_call call = {.method = "GET", .url = path, .timeout_ms = RETRY_ATTEMPT_MS};
  enum outcome outcome = retry_request(client, call, options->timeout_ms);
  if (reply_has_error_code(&client->reply, "index_not_found")) {
    client_fail(client, "%s has no such index; 'coracle index' lists the indexes", options->arguments.at[0]);
    return OUTCOME_MISSING;
  }
  if (outcome != OUTCOME_DONE) return outcome;
  const char *kind = kind_of(response_of(client, JSON_OBJECT));
  call.method = "DELETE";
  outcome = retry_request(client, call, options->timeout_ms);
  if (outcome == OUTCOME_UNAVAILABLE)
    client_fail(client, "the index may have been removed: %s", client->error);
  if (outcome != OUTCOME_DONE && !reply_has_error_code(&client->reply, "index_not_found")) return outcome;
  if (options->client.output == CLIENT_TEXT) printf("Removed the index (%s).\n", kind);
  return OUTCOME_DONE;
}

/* Prints the warning of the response that has declared the index. Returns false if there is none. */
static bool print_warning(const struct client *client) {
  struct bytes text = {0}, shown = {0};
  terminal_show(text_of(response_of(client, JSON_OBJECT), "warning", &text), SIZE_MAX, &shown);
  const bool has_warning = shown.n > 0;
  if (has_warning && fflush(stdout) == 0) fprintf(stderr, "hint: %s\n", bytes_text(&shown));
  bytes_close(&text);
  bytes_close(&shown);
  return has_warning;
}

static void hint_about_index(struct client *client, const struct document_options *options) {
  if (print_warning(client) || hint_about_collection(client, options) || options->words) return;
  struct slice fields[INDEX_FIELDS_MAX];
  const size_t n = index_name_fields(slice_of(options->arguments.at[1]), fields);
  for (size_t i = 0; i < n; i++) hint_about_field(client, options, fields[i]);
}

static enum outcome run(struct client *client, const struct document_options *options) {
  if (options->action == LIST) return list_indexes(client, options);
  struct bytes path = {0};
  bytes_printf(&path, "/v1/collections/%s/indexes/", options->arguments.at[0]);
  percent_encode(&path, slice_of(options->words ? WORDS_INDEX : options->arguments.at[1]));
  const enum outcome outcome =
      (options->action == ADD ? add_index : remove_index)(client, options, bytes_text(&path));
  bytes_close(&path);
  if (options->action == ADD && outcome == OUTCOME_DONE) hint_about_index(client, options);
  return outcome;
}

/* A node takes any other name with a comma for one field, and that index would serve nothing. */
static bool is_list_of_fields(const char *name) {
  struct slice fields[INDEX_FIELDS_MAX];
  return name[0] == '/' || strchr(name, ',') == NULL || index_name_fields(slice_of(name), fields) > 1;
}

static bool check_index(const void *values, struct bytes *why) {
  const struct document_options *options = values;
  const struct option_arguments *arguments = &options->arguments;
  const char *fault = NULL;
  if (options->action != ADD && (options->unique || options->caseless))
    fault = "--unique and --caseless apply only to 'index add'";
  else if (options->caseless_order && (options->action != ADD || options->words))
    fault = "--caseless-order applies only to 'index add' with fields";
  else if (options->action == LIST)
    fault = arguments->n > 1 || options->words ? "'index list' takes only a collection" : NULL;
  else if (arguments->n == 0)
    fault = "COLLECTION is missing";
  else if (options->words && (arguments->n > 1 || options->unique))
    fault = "--words indexes all strings of a document, so it takes no fields and cannot be unique";
  else if (!options->words && arguments->n == 1)
    fault = "FIELD is missing: give fields, such as price or status,created, or --words";
  else if (options->caseless && !options->unique)
    fault = "--caseless needs --unique. For sorting that ignores case, use --caseless-order";
  else if (arguments->n > 1 && is_dots(arguments->at[1]))
    return reject_argument(arguments->at[1], "is not a field", why);
  else if (options->action == ADD && arguments->n > 1 && !is_list_of_fields(arguments->at[1]))
    return reject_argument(arguments->at[1], "is not a list of up to four different fields", why);
  if (fault == NULL) return arguments->n == 0 || check_collection(arguments->at[0], why);
  bytes_append_string(why, fault);
  return false;
}

int index_command(int argc, char **argv) {
  static const struct option_action actions[] = {
      [LIST] = {"list", "[COLLECTION]",
                "Lists the indexes, with their state on the node that answers. This is the default."},
      [ADD] =
          {"add", "COLLECTION FIELD,...",
           "Adds an index on one to four fields, unless it exists. Each node builds it in the background."},
      [REMOVE] = {"remove", "COLLECTION FIELD,...",
                  "Removes an index, which also ends its uniqueness. The documents stay."},
  };
  static const struct option table[] = {
      SWITCH_OPTION("unique", unique,
                    "Reject documents that repeat a value. The command waits for up to --timeout while the "
                    "existing documents are checked, and lists duplicates."),
      SWITCH_OPTION("caseless", caseless, "With --unique: ignore the case of the letters A to Z."),
      SWITCH_OPTION(
          "caseless-order", caseless_order,
          "Also speed up lists that sort with --collation caseless. This can be added to an existing "
          "index, and does not affect its uniqueness."),
      SWITCH_OPTION("words", words, "In place of fields: the index of words, which speeds up --search."),
      COMMON_OPTIONS,
  };
  static const struct option_command command = {
      .name = "index",
      .summary = "Manages indexes, which make filters, sorting and searches faster, and can keep values "
                 "unique." EXIT_STATUSES_WITH(
                     "3 for a missing index, 4 if documents keep an index from being unique, "),
      OPTION_TABLE(table),
      .actions = actions,
      .actions_n = sizeof actions / sizeof *actions,
      .argument = "[COLLECTION [FIELD,...]]",
      .arguments_max = 2,
      .check = check_index,
  };
  return run_command(command, argc, argv, run);
}
