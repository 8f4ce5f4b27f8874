#include "cmd/documents/matches.h"

#include "base/array.h"
#include "base/list.h"
#include "base/memory.h"
#include "client/reply.h"
#include "filter/id_test.h"

#include <stdlib.h>

/* ---- The filters ---- */

const char *find_json_filter(const struct document_options *options) {
  for (size_t i = 0; i < options->where.n; i++)
    if (is_json_filter(options->where.at[i])) return options->where.at[i];
  return NULL;
}

void add_selection_beside_body(struct bytes *path, const struct document_options *options) {
  const char *in_body = find_json_filter(options);
  struct document_options in_url = *options;
  in_url.where.n = 0;
  for (size_t i = 0; i < options->where.n; i++)
    if (options->where.at[i] != in_body) in_url.where.at[in_url.where.n++] = options->where.at[i];
  if (in_body != NULL) bytes_append_string(path, "&filter=body");
  add_selection(path, &in_url);
}

struct has_finder {
  struct has_reader reader;
  bool is_found;
};

static struct id_test *note_has(struct has_reader *reader, struct slice object, struct slice *field,
                                struct bytes *fault) {
  (void)object, (void)field, (void)fault;
  CONTAINER_OF(reader, struct has_finder, reader)->is_found = true;
  return NULL;
}

/* The node has accepted the filter, so nothing but a $has ends its parsing. */
const char *find_related_filter(const struct document_options *options) {
  const char *filter = find_json_filter(options);
  if (filter == NULL) return NULL;

  size_t values_n = 0;
  struct has_finder finder = {{note_has, &values_n}, false};
  struct query query = {0};
  struct bytes ignored = {0};
  query_add_json_with_has(&query, slice_of(filter), &finder.reader, &ignored);
  query_close(&query);
  bytes_close(&ignored);
  return finder.is_found ? filter : NULL;
}

/* ---- The matches ---- */

static enum outcome add_page(struct client *client, struct slice result, struct matches *matches) {
  struct slice rows, row, document, id;
  if (!find_field(result, "documents", &rows) || json_type(rows) != JSON_ARRAY)
    return fail_on_response(client);
  for (struct json_cursor cursor = json_open(rows); json_next_element(&cursor, &row);) {
    uint64_t revision;
    if (!find_number(row, "revision", &revision) || !find_field(row, "document", &document) ||
        !find_field(document, "id", &id))
      return fail_on_response(client);
    *ARRAY_PUSH(*matches) = (struct match){memory_strndup(id.at, id.n), revision};
  }
  return OUTCOME_DONE;
}

/* `guard` is the JSON of that field of a read. The pages are in the order of the ids, so no document comes
 * twice. */
static enum outcome read_pages(struct client *client, const struct document_options *options,
                               const char *guard, struct matches *matches) {
  enum { PAGE_IDS = 10000 }; /* each page may cost the node a pass over the collection */
  struct bytes fields = {0};
  struct progress progress = {0};
  enum outcome outcome;
  bytes_printf(&fields, "\"limit\":%d,\"count\":false,\"with\":\"revision\",\"fields\":\"id\",\"guard\":%s",
               PAGE_IDS, guard);
  for (const size_t shared_n = fields.n;;) {
    struct slice result, next;
    outcome = request_read(client, options, bytes_text(&fields), &result);
    if (outcome == OUTCOME_DONE) outcome = add_page(client, result, matches);
    if (outcome != OUTCOME_DONE || !find_field(result, "next", &next) || json_type(next) == JSON_NULL) break;
    fields.n = shared_n;
    bytes_printf(&fields, ",\"after\":%.*s", (int)next.n, next.at);
    progress_show(&progress, matches->n, 0);
  }
  progress_end(&progress);
  bytes_close(&fields);
  return outcome;
}

enum outcome matches_find(struct client *client, const struct document_options *options, const char *patch,
                          struct matches *matches) {
  enum outcome outcome = read_pages(client, options, patch != NULL ? patch : "\"delete\"", matches);
  if (patch != NULL && client->reply.status == 413) {
    /* The patch leaves no room for the rest of a read, so the node checks the filters without it. */
    matches_close(matches);
    outcome = read_pages(client, options, "true", matches);
  }
  if (outcome != OUTCOME_DONE)
    reword_error(client, "write {\"id\":{\"exists\":true}}", "use --where id:exists=true");
  return outcome;
}

enum outcome matches_find_again(struct client *client, const struct document_options *options,
                                struct matches *matches) {
  return read_pages(client, options, "false", matches);
}

void matches_close(struct matches *matches) {
  for (size_t i = 0; i < matches->n; i++) free(matches->at[i].id);
  free(matches->at);
  *matches = (struct matches){0};
}
