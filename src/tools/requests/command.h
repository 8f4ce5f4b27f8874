/* The options, checks and steps that the commands for documents and declarations share. Their exit status is
 * an enum outcome. */
#ifndef CORACLE_REQUESTS_COMMAND_H
#define CORACLE_REQUESTS_COMMAND_H

#include "client/reply.h"
#include "client/retry.h"
#include "requests/timeout_option.h"

enum { PARAMETER_BYTES_MAX = 4000, PAGE_DOCUMENTS = 1000 };

enum export_format { FORMAT_AUTO, FORMAT_NDJSON, FORMAT_CSV, FORMAT_SQLITE, FORMAT_POSTGRESQL };
enum match_words { WORDS_ALL, WORDS_ANY, WORDS_TYPING };
enum atomicity { ATOMIC_TRUE, ATOMIC_FALSE };

/* The options of all these commands. A number is 0, and a text NULL, if its option was not given. */
struct document_options {
  struct client_options client;
  struct option_arguments arguments; /* the first is the collection */
  struct option_arguments where;     /* further filters: see filter_at() */
  size_t action;
  uint64_t timeout_ms, if_revision, expires_in_ms, limit;
  bool if_missing, with_revision, with_score, explain, create, unique, caseless, caseless_order, words,
      ranked, overwrite, allow_empty, allow_extra, prune, keep_existing, keep_timestamps, fill, dry_run, yes;
  enum export_format format;
  const char *tables, *backup; /* of an export to SQL */
  enum match_words match_words;
  const char *sort, *collation, *nulls, *fields, *expand, *join, *compute, *search, *match, *language;
  const char *group, *buckets, *sum, *min, *max, *avg, *count_distinct, *having, *since, *file;
  const char *to, *on_delete;
  const char *encoding;         /* of a file, or of standard input */
  const char *folding, *arrays; /* of a unique index */
  bool remove, verify, declarations;
  enum atomicity atomic;
  uint64_t fields_since; /* no option: see FIELDS_SINCE_FORMAT */
};

#define FIELD(name) offsetof(struct document_options, name)
#define COMMON_OPTIONS                                                                                       \
  CLIENT_CONNECTION_OPTIONS(struct document_options), TIMEOUT_OPTION(FIELD(timeout_ms)), {                   \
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
#define NULLS_OPTION                                                                                         \
  PARAMETER_OPTION(nulls, "last", "With --sort: put null behind all values, in both directions.")
#define WHERE_OPTION(text)                                                                                   \
  {                                                                                                          \
    TEXTS_OPTION("where", "FILTER", FIELD(where)),                                                           \
        .has_no_variable = true, .allowed = "FIELD:OPERATOR=VALUE, or a filter in JSON", .help = (text)      \
  }
#define SEARCH_OPTION                                                                                        \
  PARAMETER_OPTION(search, "WORDS",                                                                          \
                   "Select only documents that contain all these words, even as parts of longer words.")
#define FILTER_OPTIONS                                                                                       \
  WHERE_OPTION("Another way to give a FILTER. The option may be repeated."), SEARCH_OPTION
#define MATCH_OPTIONS                                                                                        \
  PARAMETER_OPTION(match, "TEXT",                                                                            \
                   "Select documents by ranked search, with the best match first. Double quotes make a "     \
                   "phrase. The collection needs a declared search."),                                       \
  {                                                                                                          \
    CHOICE_OPTION("words", FIELD(match_words)),                                                              \
        .choices = "all|any|typing", .initial = "all", .has_no_variable = true,                              \
        .help = "With --match: whether a document needs all words, or any one. typing is like all, but the " \
                "last word may be incomplete."                                                               \
  }
#define JOIN_EXAMPLE "'{\"owner\":{\"one\":\"users\",\"by\":\"ownerId\"}}'"
#define COMPUTE_EXAMPLE "'{\"owed\":{\"minus\":[\"total\",\"paid\"]}}'"
#define ADDED_FIELD_OPTIONS                                                                                  \
  PARAMETER_OPTION(                                                                                          \
      join, "JSON",                                                                                          \
      "Add related documents to each document, as in " JOIN_EXAMPLE                                          \
      ". Filters and other options may then name owner.name. In place of one, write many for the "           \
      "children, first for the first child, or count. sum, avg, min, max and count_distinct take the "       \
      "children's "                                                                                          \
      "field in of. A join also takes filter, fields, sort, nulls, limit and join."),                        \
      PARAMETER_OPTION(                                                                                      \
          compute, "JSON",                                                                                   \
          "Add computed fields to each document, as in " COMPUTE_EXAMPLE                                     \
          ". The operators are plus, minus, times and ifNull. Filters and other options may then "           \
          "name owed.")
#define LIMIT_OPTION(text)                                                                                   \
  {                                                                                                          \
    NUMBER_OPTION("limit", "N", FIELD(limit)), .initial_help = "all of them", .min = 1, .max = INT64_MAX,    \
                                               .has_no_variable = true, .help = (text)                       \
  }
#define SWITCH_OPTION(name, field, text)                                                                     \
  { FLAG_OPTION(name, FIELD(field)), .has_no_variable = true, .help = (text) }
#define EXIT_STATUSES_WITH(own)                                                                              \
  " The exit status is 2 for a wrong argument, " own                                                         \
  "5 if the cluster is unavailable, 6 if access is denied, and 1 after another error."

/* Parses the command line, calls `run` with an open client, and prints its error. Returns the exit status. */
int run_command(struct option_command, int argc, char **argv,
                enum outcome (*run)(struct client *, const struct document_options *));
bool is_text_at_terminal(const struct document_options *);
/* Appends the options with which a printed command reaches the same cluster. They always name the nodes,
 * since a revision means another change in another cluster. `view` may be NULL. */
void append_connection_options(const struct client *, const struct cluster_view *view, struct bytes *out);

/* ---- Checks of arguments. Each returns false after it has appended the reason to `why`. ---- */

/* Always returns false. The reason is the argument, followed by the text. */
bool reject_argument(const char *argument, const char *text, struct bytes *why);
bool check_collection(const char *name, struct bytes *why);
/* Checks names with commas between them. */
bool check_collection_list(const char *names, struct bytes *why);
/* Checks the filters. `values` is a struct document_options. */
bool check_filters(const void *values, struct bytes *why);
/* Checks an option that takes a JSON object. `value` may be NULL. */
bool check_json_option(const char *option, const char *value, const char *example, struct bytes *why);
/* Checks the arguments COLLECTION [FILTER]..., --join and --compute. */
bool check_selection(const void *values, struct bytes *why);

bool is_dots(const char *segment);
bool is_json_filter(const char *argument);
/* Returns a filter, or NULL after the last one. The filters are the arguments after the collection, followed
 * by the values of --where. */
const char *filter_at(const struct document_options *, size_t index);
/* Returns the value of the parameter `words`, or NULL for its default. */
const char *words_parameter(const struct document_options *);

/* ---- Requests ---- */

/* Adds a parameter to the path's query, unless the value is NULL. */
void add_parameter(struct bytes *path, struct slice name, const char *value);
/* Adds the filters, --search, --match, --fields, --join and --compute. */
void add_selection(struct bytes *path, const struct document_options *);
/* Appends the header Prefer with FIELDS_SINCE_FORMAT, unless the revision is 0. */
void add_fields_since(struct bytes *headers, uint64_t revision);
/* Returns the time for one attempt of a read that may scan a collection. */
long scan_attempt_ms(const struct document_options *);
/* Sends such a read. */
enum outcome request_scan(struct client *, const struct document_options *, const char *path);
/* Reads the status of the cluster. The caller closes the view, which starts all zero. */
enum outcome request_cluster_view(struct client *, uint64_t timeout_ms, struct cluster_view *);
/* Sends the selection as a read of POST /v1/reads. `fields` has the read's further fields in JSON, without
 * braces. *result points into the client's response. */
enum outcome request_read(struct client *, const struct document_options *, const char *fields,
                          struct slice *result);
/* Counts the documents that the options select. */
enum outcome request_count(struct client *, const struct document_options *, uint64_t *count);
/* Sets *exists to whether some document of the collection has the field. */
enum outcome look_for_field(struct client *, const struct document_options *, struct slice field,
                            bool *exists);

/* ---- Responses ---- */

/* Replaces the path's query by the query of the Link header. Returns false after the last page. */
bool next_page_path(struct http_client_reply *, struct bytes *path);
/* Tells whether the stored documents, their schema or a reference have made a valid write fail. */
bool is_conflict(const struct http_client_reply *);
/* Returns the revision of a drop or a claim, or 0 if the response does not tell it. */
uint64_t revision_of_change(const struct http_client_reply *);
/* Reports a response that no node would give. */
enum outcome fail_on_response(struct client *);
/* Replaces these words in client->error, if it has them. A node's advice names parameters, not options. */
void reword_error(struct client *, const char *words, const char *replacement);

#endif
