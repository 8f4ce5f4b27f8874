/* Exports as CSV (RFC 4180), for spreadsheets: a row for each document that a list would have, as of one
 * revision, in slices.
 *
 * The columns are those of ?fields=. Without it, a first pass over the documents collects the names of their
 * fields, which follow those that a table declares. The response begins after that pass, so too many columns
 * are still an error with a status. The fields of a joined document are columns such as product.name.
 *
 * Strings, arrays and objects are in quotes; numbers and booleans are not. An apostrophe goes before a value
 * that a spreadsheet would run as a formula or take digits from, and before a field's name that looks like a
 * path. `coracle import --exported` reverses this.
 */
#include <stdlib.h>

#include "api/job.h"
#include "base/memory.h"
#include "csv/csv.h"
#include "query/scan.h"
#include "reads/related.h"
#include "reads/search_wait.h"
#include "reads/serial_order.h"
#include "reads/shapes.h"
#include "store/stored_schema.h"
#include "transfer/bulk.h"
#include "transfer/joined_row.h"

enum {
  CODE_DIGITS_MIN = 12,   /* spreadsheets show and save so many digits with an exponent */
  NUMBER_DIGITS_MAX = 15, /* spreadsheets round a number with more */
  PIECE_BYTES = 4096,     /* of a value, in one step */
  STEP_UNITS = 16,
};

struct column {
  struct bytes name;     /* of its field in a flat row, as a JSON string; owned; empty with ?fields= */
  struct bytes title;    /* in the header, as a JSON string; owned */
  struct slice value;    /* in the current document; .at NULL: it has none */
  struct json_path rest; /* the steps of its field from the first * on; not owned */
  bool needs_mark;       /* `value` is its title, which must not be taken for a path */
  struct bytes array;    /* the values of such a field in the current document; owned */
};

struct csv_export {
  struct job job;
  const struct selection *selection; /* the call's */
  struct bytes head;                 /* of the response, as of the view; owned */
  enum { CSV_SORTS, CSV_COLLECTS, CSV_ADDS_JOINS, CSV_WRITES, CSV_IS_OVER } stage;
  const char *error; /* why there is no export; not owned */

  /* The documents. Both scans begin at the same moment, so they find the same ones. */
  struct scan scans[2];               /* for the first pass, and for the rows */
  const struct store_record **sorted; /* of a sorted export; owned; NULL: the order is by id */
  size_t sorted_n;
  uint64_t passed;                   /* documents in this pass, with those before the offset */
  const struct store_record *record; /* the current one; the view's; NULL: the next one is due */
  struct slice document;             /* its text; .at NULL: its joins are still being written */

  /* A document with joins or computed fields. */
  struct relations *relations; /* the call's, or NULL */
  struct bytes joined, flat;   /* owned; the second is empty until the first is complete */
  struct flattener flattener;
  size_t parts_n; /* that CSV_ADDS_JOINS has passed, without the root */

  struct column columns[CSV_COLUMNS_MAX];
  size_t columns_n, names_bytes;
  struct json_paths paths; /* those of ?fields=, each up to its first *; the selection owns their steps */

  /* The search for the values of the current document. */
  struct json_finder finder; /* with ?fields= */
  struct json_values values; /* of a field with * */
  size_t found_n;            /* columns that have their values */
  size_t values_n;           /* values that the next column has so far */
  bool has_values;           /* `values` is under way */
  const char *at, *token;    /* without: the position, and the start of a name or value that it is in */
  struct json_skip skip;
  struct column *named; /* the column of the last name */
  bool is_after_name;

  /* The row that is being written. */
  bool has_row;
  size_t cell;       /* its column */
  struct slice rest; /* of its value; .at NULL: the cell has not begun */
};

/* ---- Cells ---- */

static bool is_digits(struct slice text) {
  size_t n = 0;
  while (n < text.n && text.at[n] >= '0' && text.at[n] <= '9') n++;
  return n == text.n;
}

/* Spreadsheets for East Asia also start a formula with the full-width forms of =, +, - and @. */
static bool begins_with_full_width_sign(struct slice text) {
  return text.n >= 3 && memcmp(text.at, "\xef\xbc", 2) == 0 && strchr("\x9d\x8b\x8d\xa0", text.at[2]) != NULL;
}

/* `text` is the first piece of the value. Brackets and apostrophes get one so that an import can tell a
 * string from an array, and the string's own apostrophe from this one. */
static bool needs_apostrophe(enum json_type type, struct slice text) {
  if (text.n == 0) return false;
  if (type == JSON_NUMBER) {
    if (*text.at == '-') text = (struct slice){text.at + 1, text.n - 1};
    return text.n > NUMBER_DIGITS_MAX && is_digits(text);
  }
  if (type != JSON_STRING) return false;
  /* A formula begins with a sign, which may follow white space. */
  if ((uint8_t)*text.at <= ' ' || strchr("=+-@'[{", *text.at) != NULL) return true;
  if ((uint8_t)*text.at >= 0x80) return text_space_bytes(text) > 0 || begins_with_full_width_sign(text);
  /* A spreadsheet reads digits as a number, so a code would lose its last digits or its leading zeros. */
  return (text.n >= CODE_DIGITS_MIN || (text.n > 1 && *text.at == '0')) && is_digits(text);
}

/* Appends the next piece of the cell for a JSON value. True: the cell is complete. */
static bool write_piece(struct slice value, bool needs_mark, struct slice *rest, struct bytes *out) {
  const enum json_type type = json_type(value);
  const bool is_first = rest->at == NULL, is_string = type == JSON_STRING,
             is_quoted = is_string || type == JSON_ARRAY || type == JSON_OBJECT;
  struct bytes decoded = {0};
  if (is_first) *rest = is_string ? (struct slice){value.at + 1, value.n - 2} : value;
  struct slice piece = {rest->at, rest->n < PIECE_BYTES ? rest->n : PIECE_BYTES};
  if (is_string && memchr(piece.at, '\\', piece.n) != NULL) {
    json_decode_step(rest, PIECE_BYTES, &decoded);
    piece = slice_of_bytes(&decoded);
  } else {
    *rest = (struct slice){rest->at + piece.n, rest->n - piece.n};
  }
  if (is_first && is_quoted) bytes_append_string(out, "\"");
  if (is_first && (needs_mark || needs_apostrophe(type, piece))) bytes_append_string(out, "'");
  /* Each quote is doubled (RFC 4180, section 2), so the piece takes at most twice its size. */
  uint8_t *to = bytes_reserve(out, 2 * piece.n);
  for (size_t i = 0; i < piece.n; i++) {
    /* Each byte is written twice, and the next one overwrites a needless copy. A branch would be slower. */
    const char c = piece.at[i];
    to[0] = to[1] = (uint8_t)c;
    to += c == '"' ? 2 : 1;
  }
  out->n = (size_t)(to - out->data);
  bytes_close(&decoded);
  if (rest->n > 0) return false;
  if (is_quoted) bytes_append_string(out, "\"");
  *rest = (struct slice){0};
  return true;
}

void csv_append_cell(struct slice value, struct bytes *out) {
  struct slice rest = {0};
  if (value.at == NULL || json_type(value) == JSON_NULL) return;
  while (!write_piece(value, false, &rest, out)) continue;
}

/* Appends the next piece of the row. */
static void write_some(struct csv_export *e, struct bytes *out) {
  struct slice *value = &e->columns[e->cell].value;
  if (value->at == NULL || json_type(*value) == JSON_NULL) {
    if (e->columns_n == 1) bytes_append_string(out, "\"\""); /* readers skip an empty line */
  } else if (!write_piece(*value, e->columns[e->cell].needs_mark, &e->rest, out)) {
    return;
  }
  *value = (struct slice){0};
  e->columns[e->cell].needs_mark = false;
  e->cell = e->cell + 1 < e->columns_n ? e->cell + 1 : 0;
  e->has_row = e->cell > 0;
  bytes_append_string(out, e->has_row ? "," : "\r\n");
}

/* ---- Columns ---- */

/* Returns the column for a field's name, which is added if it is new. NULL: e->error is set. */
static struct column *column_of(struct csv_export *e, struct slice name, size_t *budget) {
  /* Most documents have their fields in the same order, so the search begins after the last one. */
  const size_t first = e->named != NULL ? (size_t)(e->named - e->columns) + 1 : 0;
  struct bytes decoded = {0}, plain = {0};
  struct column *column = NULL;
  if (name.n <= CSV_NAMES_BYTES_MAX &&
      memchr(name.at, '\\', name.n) != NULL) { /* one spelling for each name */
    json_decode(name, &decoded);
    name_quote(slice_of_bytes(&decoded), &plain);
    name = slice_of_bytes(&plain);
  }
  for (size_t i = first; i < first + e->columns_n && column == NULL; i++) {
    struct column *next = &e->columns[i < e->columns_n ? i : i - e->columns_n];
    if (slice_equal(slice_of_bytes(&next->name), name)) column = next;
    budget_spend(budget, 2);
  }
  if (column == NULL && e->columns_n < CSV_COLUMNS_MAX && e->names_bytes + name.n <= CSV_NAMES_BYTES_MAX) {
    column = &e->columns[e->columns_n++];
    bytes_append_slice(&column->name, name);
    e->names_bytes += name.n;
  }
  if (column == NULL)
    e->error = "These documents have too many fields for CSV, which is limited to 1000 columns and 64 KiB of "
               "column names. Select fields, as in fields=id,name, or export NDJSON.";
  bytes_close(&decoded);
  bytes_close(&plain);
  return column;
}

/* A table's columns have the order of its fields, whichever fields the first documents have. */
static void add_declared_columns(struct csv_export *e, const struct store_record *schema) {
  if (schema == NULL) return;
  const struct stored_schema stored = stored_schema_parse(store_record_body(schema));
  struct slice properties, name, rules;
  if (stored.kind != SCHEMA_TABLE || json_type(stored.json) != JSON_OBJECT) return;
  if (!json_member(stored.json, "properties", &properties) || json_type(properties) != JSON_OBJECT) return;

  size_t budget = SIZE_MAX; /* the limit of columns bounds the work */
  column_of(e, slice_of("\"id\""), &budget);
  for (struct json_cursor fields = json_open(properties); json_next_member(&fields, &name, &rules);)
    if (column_of(e, name, &budget) == NULL) return;
}

/* Names a column as ?fields= would: address.city. If an import would not find the path in that, as with
 * "address.zip code", the name is a JSON pointer. */
static void entitle_column(struct column *column, const struct json_path *path) {
  struct bytes name = {0};
  bool has_elements = false, has_dot = false;
  for (size_t i = 0; i < path->n; i++) {
    const struct slice step = path->steps[i].name;
    if (i > 0) bytes_append_string(&name, ".");
    bytes_append_slice(&name, step);
    if (!json_step_is_name(&path->steps[i])) has_elements = true;
    if (step.n > 0 && memchr(step.at, '.', step.n) != NULL) has_dot = true;
  }
  if (path->n > 1 && !has_elements && (has_dot || !csv_name_looks_like_path(slice_of_bytes(&name)))) {
    name.n = 0;
    for (size_t i = 0; i < path->n; i++) pointer_append_token(&name, path->steps[i].name);
  }

  name_quote(slice_of_bytes(&name), &column->title);
  column->needs_mark = path->n == 1 && csv_name_looks_like_path(slice_of_bytes(&name));
  bytes_close(&name);
}

static void add_field(struct csv_export *e, const struct json_path *path) {
  struct column *column = &e->columns[e->columns_n++];
  entitle_column(column, path);
  e->paths.paths[e->paths.n] = *path;
  column->rest = json_path_split(&e->paths.paths[e->paths.n++]);
}

/* Gives a column of the first pass its title. A joined field is named like a nested one. */
static void entitle_flat_column(struct column *column) {
  struct json_step steps[1 + RELATION_LEVELS_MAX];
  struct json_path path = {steps, 0};
  struct bytes name = {0};
  json_decode(slice_of_bytes(&column->name), &name);
  const char *at = bytes_text(&name), *const end = at + name.n;
  while (path.n < RELATION_LEVELS_MAX) {
    const char *separator = memchr(at, *FLAT_NAME_SEPARATOR, (size_t)(end - at));
    if (separator == NULL) break;
    steps[path.n++] = (struct json_step){{at, (size_t)(separator - at)}, SIZE_MAX};
    at = separator + 1;
  }
  steps[path.n++] = (struct json_step){{at, (size_t)(end - at)}, SIZE_MAX};
  entitle_column(column, &path);
  bytes_close(&name);
}

/* Gathers the values of the current column, whose path has a * or leads through an array. In an object a * is
 * a name, and its one value stays as it is. False: the budget is used up. */
static bool gather_values(struct csv_export *e, struct column *column, size_t *budget) {
  const struct slice from = e->finder.found[e->found_n];
  if (!e->has_values) {
    json_values_begin_found(&e->values, &e->finder, &e->paths, e->found_n, column->rest, e->document, false);
    column->array.n = 0;
    e->values_n = 0;
    bytes_append_string(&column->array, "[");
    e->has_values = true;
  }
  for (;;) {
    const enum json_values_result next = json_values_next(&e->values, budget);
    if (next == JSON_VALUES_END) break;
    if (next == JSON_VALUES_MORE) return false;
    if (e->values_n > 0) bytes_append_string(&column->array, ",");
    e->values_n++;
    bytes_append_slice(&column->array, e->values.value);
    column->value = e->values.value;
  }
  bytes_append_string(&column->array, "]");
  if (e->values_n > 1 || from.at == NULL || json_type(from) == JSON_ARRAY)
    column->value = slice_of_bytes(&column->array);
  e->has_values = false;
  return true;
}

/* Does the work of find_values() for the columns of ?fields=. */
static bool find_selected_values(struct csv_export *e, size_t *budget) {
  if (!json_finder_step(&e->finder, budget)) return false;
  for (; e->found_n < e->columns_n; e->found_n++) {
    struct column *column = &e->columns[e->found_n];
    const struct slice found = e->finder.found[e->found_n];
    const bool is_in_array = (e->finder.in_arrays >> e->found_n & 1) != 0;
    if (!is_in_array && (column->rest.n == 0 || found.at == NULL))
      column->value = found;
    else if (!gather_values(e, column, budget))
      return false;
  }
  e->found_n = 0;
  return true;
}

/* Gives each column its value in the current document. False: the budget is used up, or e->error is set. */
static bool find_values(struct csv_export *e, size_t *budget) {
  if (e->selection->query.fields.n > 0) return find_selected_values(e, budget);
  /* The body is a valid object, so names and values alternate. Each is skipped in pieces, as one token. */
  const char *end = e->document.at + e->document.n;
  while (*budget > 0) {
    const char *from = e->at;
    if (e->token == NULL && *from == '}') return true;
    if (e->token == NULL && ((uint8_t)*from <= ' ' || *from == ',' || *from == ':')) {
      e->at++;
      budget_spend(budget, 1);
      continue;
    }
    if (e->token == NULL) e->token = from;
    const bool has_ended = json_skip(&e->skip, &e->at, end - from > PIECE_BYTES ? from + PIECE_BYTES : end);
    budget_spend(budget, STEP_UNITS + (size_t)(e->at - from) / 2);
    if (!has_ended) continue;
    const struct slice token = {e->token, (size_t)(e->at - e->token)};
    if (e->is_after_name)
      e->named->value = token;
    else
      e->named = column_of(e, token, budget);
    if (e->named == NULL) return false;
    e->is_after_name = !e->is_after_name;
    e->token = NULL;
  }
  return false;
}

/* ---- Documents ---- */

/* Takes the next step towards e->sorted. */
static void sort_step(struct csv_export *e, size_t *budget) {
  const struct selection *s = e->selection;
  struct scan *scan = &e->scans[0];
  const enum scan_result matching = scan_next(scan, budget);
  if (scan->report.kept_n > SELECTION_SORTED_MAX) {
    e->error = "A sorted export can have at most 100000 documents, including those that offset skips. "
               "Leave out sort, or add filters or a limit.";
    return;
  }
  e->error = scan->report.error;
  if (matching == SCAN_MORE || e->error != NULL) return;
  /* A scan with an order has found all its matches before it gives the first. */
  if (e->sorted == NULL) e->sorted = memory_alloc((scan->report.kept_n + 1) * sizeof(struct store_record *));
  if (matching == SCAN_MATCH)
    e->sorted[e->sorted_n++] = scan->report.record;
  else
    e->stage = s->query.fields.n > 0 ? CSV_WRITES : CSV_COLLECTS;
}

static void begin_values(struct csv_export *e, struct slice document) {
  e->document = document;
  e->at = document.at + 1;
  if (e->selection->query.fields.n > 0) json_finder_begin(&e->finder, &e->paths, document);
}

/* Looks for the next document of this pass, or ends the pass. */
static void next_document(struct csv_export *e, size_t *budget) {
  const struct selection *s = e->selection;
  struct scan *scan = e->stage == CSV_WRITES ? &e->scans[1] : &e->scans[0];
  /* The sum of the offset and the limit could overflow, so they are compared one after the other. */
  const bool wants_more = e->passed < s->offset || e->passed - s->offset < s->limit;
  enum scan_result matching = SCAN_END;
  if (wants_more && e->sorted == NULL)
    matching = scan_next(scan, budget);
  else if (wants_more && e->passed < e->sorted_n)
    matching = SCAN_MATCH;
  if (matching == SCAN_END) {
    if (e->columns_n == 0) column_of(e, slice_of("\"id\""), budget);
    e->stage = e->stage == CSV_COLLECTS ? CSV_ADDS_JOINS : CSV_IS_OVER;
    e->passed = 0;
    e->document = (struct slice){0};
  }
  if (matching != SCAN_MATCH) return;
  budget_spend(budget, STEP_UNITS);
  e->passed++;
  const struct store_record *record = e->sorted == NULL ? scan->report.record : e->sorted[e->passed - 1];
  if (e->passed <= s->offset) {
    relations_skip_row(e->relations, record);
    return;
  }
  e->record = record;
  e->document = (struct slice){0};
  e->joined.n = 0;
  e->flat.n = 0;
  if (!relations_extend_rows(e->relations)) begin_values(e, store_record_body(e->record));
}

/* Writes the document with its joins. The paths of ?fields= lead into that; without them it is flattened. */
static void join_document(struct csv_export *e, size_t *budget) {
  if (e->flat.n == 0) {
    if (!joined_row_write(e->relations, (struct joined_row){.record = e->record}, &e->joined, &e->error,
                          budget))
      return;
    if (e->selection->query.fields.n > 0) {
      begin_values(e, slice_of_bytes(&e->joined));
      return;
    }
    flattener_begin(&e->flattener, e->relations, slice_of_bytes(&e->joined), &e->flat);
  }
  if (flattener_step(&e->flattener, &e->flat, budget)) begin_values(e, slice_of_bytes(&e->flat));
}

/* Takes the next step of adding the columns that a join has even if no row has shown them. */
static void add_joined_columns(struct csv_export *e, const struct store *store, size_t *budget) {
  if (e->document.at != NULL) {
    if (find_values(e, budget)) e->document = (struct slice){0};
  } else if (e->relations == NULL || e->parts_n + 1 == e->relations->n) {
    e->stage = CSV_WRITES;
  } else {
    e->flat.n = 0;
    flat_columns_append(e->relations->parts[++e->parts_n], store, &e->flat, budget);
    begin_values(e, slice_of_bytes(&e->flat));
  }
}

/* ---- The response ---- */

static void write_head(const struct exchange *x, const struct selection *s, struct bytes *out) {
  struct response head = x->response;
  head.out = out;
  response_begin(&head, 200, CACHE_NO_STORE);
  if (!s->is_uncounted && !query_selects(&s->query))
    http_response_header_u64(out, "X-Total-Count", store_count(replica_store(x->replica), x->collection));
  http_response_stream(out, CSV_MEDIA_TYPE, head.keep_alive, x->call->http_1_0);
}

/* Sends the head, and makes the names of the columns the first row. */
static void begin_response(struct exchange *x, struct csv_export *e, struct bytes *text) {
  bytes_append_slice(x->response.out, slice_of_bytes(&e->head));
  x->call->streams = true;
  bytes_append_string(text, CSV_BYTE_ORDER_MARK);
  for (size_t i = 0; i < e->columns_n; i++) {
    struct column *column = &e->columns[i];
    if (column->title.n == 0) entitle_flat_column(column);
    column->value = slice_of_bytes(&column->title);
  }
  e->has_row = true;
}

static enum api_action step(struct exchange *x, struct job *job, size_t *budget) {
  struct csv_export *e = CONTAINER_OF(job, struct csv_export, job);
  struct bytes *out = x->response.out, text = {0};
  const size_t out_bytes = out->n;
  const bool has_sent_head = x->call->streams;
  related_resume(list_parameters_of(x), x);
  if (!search_require_scan(x, &e->scans[0]) || !search_require_scan(x, &e->scans[1])) return API_RESPONDED;
  while (e->stage != CSV_IS_OVER && e->error == NULL && *budget > 0 && out->n + text.n < API_STREAM_BYTES) {
    const size_t before = text.n;
    if (e->stage == CSV_SORTS) {
      sort_step(e, budget);
    } else if (e->stage == CSV_ADDS_JOINS) {
      add_joined_columns(e, replica_store(x->replica), budget);
    } else if (e->stage == CSV_WRITES && !x->call->streams) {
      begin_response(x, e, &text);
    } else if (e->has_row) {
      write_some(e, &text);
      budget_spend(budget, STEP_UNITS + text.n - before);
    } else if (e->record == NULL) {
      next_document(e, budget);
    } else if (e->document.at == NULL) {
      join_document(e, budget);
    } else if (find_values(e, budget)) {
      /* The first pass writes no row. It needs only the columns that find_values() has added. */
      e->has_row = e->stage == CSV_WRITES;
      e->record = NULL;
      if (e->has_row) x->call->usage.returned++;
    }
    if (e->error == NULL) e->error = relations_error(e->relations);
  }
  for (size_t i = 0; i < 2; i++) shape_count_scan(x, &e->scans[i]);
  if (e->error != NULL && !has_sent_head) { /* nothing has left yet, so the client can still get the error */
    out->n = out_bytes;
    text.n = 0;
    x->call->streams = false;
  }
  response_write_chunk(&x->response, &text);
  job->bytes = sizeof *e + 2 * e->names_bytes + scan_memory_bytes(&e->scans[0]) +
               scan_memory_bytes(&e->scans[1]) + e->sorted_n * sizeof(struct store_record *);
  job->bytes += relations_run_bytes(e->relations) + e->joined.capacity + e->flat.capacity;
  for (size_t i = 0; i < e->paths.n; i++) job->bytes += e->columns[i].array.capacity;
  if (e->error != NULL) return export_fail(x, e->error);
  return e->stage == CSV_IS_OVER ? response_end_stream(&x->response) : API_WORKING;
}

static void release(struct job *job) {
  struct csv_export *e = CONTAINER_OF(job, struct csv_export, job);
  job_free_store_view(job->replica, scan_close(&e->scans[0]));
  job_free_store_view(job->replica, scan_close(&e->scans[1]));
  free(e->sorted);
  for (size_t i = 0; i < e->columns_n; i++) {
    bytes_close(&e->columns[i].name);
    bytes_close(&e->columns[i].title);
    bytes_close(&e->columns[i].array);
  }
  json_values_close(&e->values);
  flattener_close(&e->flattener);
  bytes_close(&e->joined);
  bytes_close(&e->flat);
  bytes_close(&e->head);
  free(e);
}

enum api_action csv_export(struct exchange *x, const struct selection *s) {
  static const struct job_type type = {.step = step, .release = release};
  const bool is_sorted = s->query.keys_n > 0 && !s->has_serial_order;
  if (s->with_revision)
    return respond_problem(
        &x->response, PROBLEM_INVALID_PARAMETER,
        "CSV has no column for revisions; leave out with=revision, or ask for JSON or NDJSON.");
  if (s->with_expiry)
    return respond_problem(
        &x->response, PROBLEM_INVALID_PARAMETER,
        "CSV has no column for the time to live; leave out with=expires_in, or ask for JSON or NDJSON.");
  if (s->with_score)
    return respond_problem(&x->response, PROBLEM_INVALID_PARAMETER,
                           "CSV has no column for scores; leave out with=score, or ask for JSON or NDJSON.");
  if (x->response.head_only) {
    write_head(x, s, x->response.out);
    return API_RESPONDED;
  }
  struct csv_export *e = memory_zalloc(sizeof *e);
  write_head(x, s, &e->head);
  e->selection = s;
  e->relations = related_parts(list_parameters_of(x));
  if (is_sorted)
    e->stage = CSV_SORTS;
  else if (s->query.fields.n > 0)
    e->stage = CSV_WRITES;
  else
    e->stage = CSV_COLLECTS;
  for (size_t i = 0; i < s->query.fields.n; i++) add_field(e, &s->query.fields.paths[i]);
  if (s->query.fields.n == 0) add_declared_columns(e, store_schema(replica_store(x->replica), x->collection));

  struct scan_goal goal = serial_order_export_goal(s);
  if (is_sorted) goal.first = smaller_of(goal.first, SELECTION_SORTED_MAX + 1);
  for (size_t i = 0; i < 2; i++) scan_open(&e->scans[i], replica_store(x->replica), x->collection, s, &goal);
  related_begin(list_parameters_of(x), x, e->scans[0].report.view, NULL);
  job_borrow_view(x, e->scans[0].report.view); /* the other one keeps the same memory */
  return job_begin(x, &e->job, &type);
}
