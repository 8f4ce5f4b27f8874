#include "cmd/documents/matches.h"

#include "base/array.h"
#include "base/memory.h"
#include "client/reply.h"
#include "filter/ambiguity.h"
#include "filter/overreach.h"
#include "requests/hints.h"

#include <sodium.h>
#include <stdlib.h>

enum { CHECKED_FIELDS_MAX = 8 }; /* for their spelling, since each may cost a scan */

/* ---- The filters ---- */

static bool add_filter(struct query *query, const char *filter, struct bytes *why) {
  if (is_json_filter(filter)) return query_add_json(query, json_trim(slice_of(filter)), why);
  const size_t name_n = strcspn(filter, "=");
  return query_add_condition(query, (struct slice){filter, name_n}, slice_of(filter + name_n + 1), why);
}

/* The caller closes the query, also after an error. */
static bool read_query(const struct document_options *options, const char *search, struct query *query,
                       struct bytes *why) {
  uint8_t seed[JSON_SEED_BYTES];
  const char *filter;
  for (size_t i = 0; (filter = filter_at(options, i)) != NULL; i++)
    if (!add_filter(query, filter, why)) return false;
  if (search != NULL && !query_set_search(query, slice_of(search), why)) return false;
  randombytes_buf(seed, sizeof seed);
  query_finish(query, seed);
  return true;
}

static bool check_reach(const struct document_options *options, struct bytes *why) {
  struct query query = {0};
  bool is_valid = read_query(options, options->search, &query, why) && !query_overreaches(&query, why);
  if (is_valid && !query_selects(&query)) {
    bytes_append_string(why, "the filter is empty. To select all documents, use --where id:exists=true");
    is_valid = false;
  }
  query_close(&query);
  return is_valid;
}

/* A negative filter on a misspelt field matches every document. That is no error, because a patch that adds a
 * field selects its documents in the same way. */
static void warn_of_absent_fields(struct client *client, const struct document_options *options,
                                  const struct query *query, struct bytes *warnings) {
  struct bytes field = {0};
  for (size_t i = 0; i < smaller_of(query->paths.n, CHECKED_FIELDS_MAX); i++) {
    field.n = 0;
    json_path_append(&query->paths.paths[i], 0, &field);
    describe_absent_field(client, options, (struct slice){0}, slice_of_bytes(&field), "warning: ", warnings);
  }
  bytes_close(&field);
}

/* ---- The documents ---- */

/* Appends the list of the fields that are needed of each match: its id, and those that the evaluator reads.
 */
static void append_needed_fields(const struct query *query, struct bytes *fields) {
  struct bytes name = {0};
  bytes_append_string(fields, "id");
  for (size_t i = 0; query->ambiguities != 0 && i < query->paths.n; i++) {
    struct json_path outermost = query->paths.paths[i];
    outermost.n = smaller_of(outermost.n, 1);
    name.n = 0;
    json_path_append(&outermost, 0, &name);
    bytes_append_string(fields, ",");
    name_quote(slice_of_bytes(&name), fields);
  }
  bytes_close(&name);
}

static bool matches_by_accident(struct evaluator *evaluator, struct slice document) {
  if (evaluator->query->ambiguities == 0) return false;
  enum evaluation evaluation = EVALUATION_MORE;
  evaluator_begin(evaluator, document);
  while (evaluation == EVALUATION_MORE) evaluation = evaluator_step(evaluator, &(size_t){SIZE_MAX});
  return evaluation == EVALUATION_HOLDS && evaluator->ambiguity.condition != NULL;
}

/* Adds the documents of the last response. */
static enum outcome add_page(struct client *client, struct evaluator *evaluator, struct matches *matches) {
  const struct slice page = response_of(client, JSON_ARRAY);
  if (json_type(page) != JSON_ARRAY) return fail_on_response(client);
  struct slice row, document, id;
  for (struct json_cursor rows = json_open(page); json_next_element(&rows, &row);) {
    uint64_t revision;
    if (!find_number(row, "revision", &revision) || !find_field(row, "document", &document) ||
        !find_field(document, "id", &id))
      return fail_on_response(client);
    if (matches_by_accident(evaluator, document)) {
      struct bytes why = {0};
      ambiguity_explain(&evaluator->ambiguity, &why);
      client_fail(client, "nothing was changed, because --where selects the document %.*s, in which %s",
                  (int)id.n, id.at, bytes_text(&why));
      bytes_close(&why);
      return OUTCOME_INVALID;
    }
    *ARRAY_PUSH(*matches) = (struct match){memory_strndup(id.at, id.n), revision};
  }
  return OUTCOME_DONE;
}

/* The pages are in the order of the ids, so no document comes twice. */
static enum outcome read_pages(struct client *client, const struct document_options *options,
                               const struct query *query, struct matches *matches) {
  struct evaluator evaluator = {.query = query, .checks_ambiguities = true};
  struct bytes path = {0}, fields = {0};
  struct progress progress = {0};
  enum outcome outcome;
  bytes_printf(&path, "/v1/collections/%s?limit=%d&count=false&with=revision", options->arguments.at[0],
               PAGE_DOCUMENTS);
  add_selection(&path, options);
  append_needed_fields(query, &fields);
  add_parameter(&path, slice_of("fields"), bytes_text(&fields));
  do {
    if (matches->n > 0) progress_show(&progress, matches->n, 0);
    outcome = request_scan(client, options, bytes_text(&path));
    if (outcome == OUTCOME_DONE) outcome = add_page(client, &evaluator, matches);
  } while (outcome == OUTCOME_DONE && next_page_path(&client->reply, &path));
  progress_end(&progress);
  evaluator_close(&evaluator);
  bytes_close(&path);
  bytes_close(&fields);
  return outcome;
}

enum outcome matches_find(struct client *client, const struct document_options *options, const char *patch,
                          struct matches *matches) {
  struct query *query = &matches->query;
  struct bytes why = {0};
  enum outcome outcome = OUTCOME_INVALID;
  /* The evaluator's query lacks --search, which would need all fields, and never matches by accident. */
  if (check_reach(options, &why) && read_query(options, NULL, query, &why)) {
    query_mark_ambiguities(query, patch != NULL ? json_trim(slice_of(patch)) : (struct slice){0});
    outcome = read_pages(client, options, query, matches);
  } else {
    client_fail(client, "nothing was changed: %s", bytes_text(&why));
  }
  if (outcome == OUTCOME_DONE && matches->n > 0)
    warn_of_absent_fields(client, options, query, &matches->warnings);
  bytes_close(&why);
  return outcome;
}

void matches_close(struct matches *matches) {
  for (size_t i = 0; i < matches->n; i++) free(matches->at[i].id);
  free(matches->at);
  query_close(&matches->query);
  bytes_close(&matches->warnings);
}
