#include "cmd/documents/repeats.h"

#include "base/memory.h"
#include "filter/query.h"
#include "requests/command.h"

#include <search.h>
#include <stdlib.h>

const char *repeats_fields(struct repeats *r, const char *fields) {
  if (fields == NULL) return NULL;
  struct query query = {0};
  struct bytes fault = {0}; /* the node reports it */
  r->hides_id = query_set_fields(&query, slice_of(fields), &fault) && query.fields.n < JSON_PATHS_MAX;
  for (const struct json_path *path = query.fields.paths; path < query.fields.paths + query.fields.n; path++)
    if (path->n == 1 && slice_is(path->steps[0].name, "id")) r->hides_id = false;
  query_close(&query);
  bytes_close(&fault);
  if (!r->hides_id) return fields;
  bytes_printf(&r->fields, "%s,id", fields);
  return bytes_text(&r->fields);
}

static int compare_ids(const void *a, const void *b) {
  return strcmp(a, b);
}

/* Remembers the id, and returns true if it was known already. 5 and "5" are the same id. */
static bool is_repeat(struct repeats *r, struct slice id) {
  struct bytes text = {0};
  if (json_type(id) == JSON_STRING)
    json_decode(id, &text);
  else
    bytes_append_slice(&text, id);
  const bool is_known = tfind(bytes_text(&text), &r->ids, compare_ids) != NULL;
  if (!is_known && tsearch(memory_strndup(bytes_text(&text), text.n), &r->ids, compare_ids) == NULL)
    memory_exhausted();
  bytes_close(&text);
  return is_known;
}

/* `document` is the row, or a part of it. */
static void append_without_id(struct slice row, struct slice document, struct bytes *out) {
  const char *separator = "", *closing_brace = document.at + document.n - 1;
  struct slice name, value;
  bytes_append(out, row.at, (size_t)(document.at + 1 - row.at));
  for (struct json_cursor fields = json_open(document); json_next_member(&fields, &name, &value);) {
    if (json_strings_equal(name, slice_of("\"id\""))) continue;
    bytes_append_string(out, separator);
    bytes_append(out, name.at, (size_t)(value.at + value.n - name.at));
    separator = ",";
  }
  bytes_append(out, closing_brace, (size_t)(row.at + row.n - closing_brace));
}

struct slice repeats_remove(struct repeats *r, struct slice page) {
  struct slice row;
  r->page.n = 0;
  bytes_append_string(&r->page, "[");
  for (struct json_cursor rows = json_open(page); json_next_element(&rows, &row);) {
    struct slice document = row, id;
    const bool has_id =
        (!r->is_wrapped || find_field(row, "document", &document)) && find_field(document, "id", &id);
    if (has_id && is_repeat(r, id)) continue;
    if (r->page.n > 1) bytes_append_string(&r->page, ",");
    if (has_id && r->hides_id)
      append_without_id(row, document, &r->page);
    else
      bytes_append_slice(&r->page, row);
  }
  bytes_append_string(&r->page, "]");
  return slice_of_bytes(&r->page);
}

void repeats_close(struct repeats *r) {
  tdestroy(r->ids, free);
  bytes_close(&r->fields);
  bytes_close(&r->page);
}
