/* Paged lists of the collections, and of the documents in one collection. A plain page is sent at once. A
 * page with filters, a sort order or an offset is built over several steps, from a scan (query/scan.h). So
 * are groups of documents (query/groups.h), which are then streamed. */
#include <inttypes.h>
#include <stdlib.h>

#include "api/content.h"
#include "api/job.h"
#include "api/parameters.h"
#include "base/memory.h"
#include "endpoints/bulk/bulk.h"
#include "endpoints/endpoints.h"
#include "endpoints/explain.h"
#include "query/groups.h"

enum {
  PAGE_BYTES_MAX = 2 * 1024 * 1024, /* a page ends early when it reaches this size */
  ENTRY_UNITS = 64,                 /* cost of listing one item, as bytes of JSON parsed */
};

static const struct concurrency_limit list_slots = {64, "filtered or sorted lists"};

static enum api_action begin_selection_page(struct exchange *, const struct selection *);
static enum api_action begin_groups(struct exchange *, const struct selection *);

/* ---- Pages without filters, a sort order or an offset ---- */

/* Writes the Link header (RFC 8288) for the path and query in `next`, and releases `next`. */
static void write_next_link_header(const struct response *a, struct bytes *next) {
  struct bytes link = {0};
  bytes_append_string(&link, "<");
  bytes_append_slice(&link, a->prefix);
  bytes_printf(&link, "%s>; rel=\"next\"", bytes_text(next));
  http_response_header(a->out, "Link", slice_of_bytes(&link));
  bytes_close(&link);
  bytes_close(next);
}

/* Links to the page after the entry `last`. The link repeats the consistency parameters, so that all pages
 * are read in the same way. */
static void write_plain_page_link(struct exchange *x, struct slice last) {
  const struct read_consistency *wanted = &x->consistency;
  struct bytes link = {0};
  bytes_append_slice(&link, x->request->path);
  bytes_append_string(&link, "?limit=");
  bytes_append_u64(&link, list_max_documents(x));
  if (wanted->stale) bytes_append_string(&link, "&consistency=stale");
  if (wanted->bounded) bytes_printf(&link, "&max_stale_ms=%" PRIu64, wanted->stale_ms_max);
  if (wanted->min_revision > 0) bytes_printf(&link, "&min_revision=%" PRIu64, wanted->min_revision);
  if (wanted->wait_ms != WAIT_DEFAULT_MS) bytes_printf(&link, "&wait_ms=%" PRIu64, wanted->wait_ms);
  bytes_append_string(&link, "&after=");
  percent_encode(&link, last);
  write_next_link_header(&x->response, &link);
}

enum api_action collection_get(struct exchange *x) {
  const struct list_parameters *listing = list_parameters_of(x);
  if (listing != NULL) {
    const struct selection *s = &listing->selection;
    if (x->media == MEDIA_CSV && s->grouping == NULL) return csv_export(x, s);
    if (!concurrency_acquire_or_reject(x, &list_slots)) return API_RESPONDED;
    if (s->grouping != NULL) return begin_groups(x, s);
    return x->media == MEDIA_NDJSON ? export_selection_as_ndjson(x, s) : begin_selection_page(x, s);
  }
  const uint64_t limit = list_max_documents(x);
  if (x->media == MEDIA_NDJSON) return collection_export(x, limit);
  const struct store *store = replica_store(x->replica);
  const struct store_record *record = store_after(store, x->collection, parameter_text(x, "after"));
  struct bytes body = {0};
  struct slice last = {0};
  uint64_t n = 0;
  bytes_append_string(&body, "[");
  for (; record != NULL && n < limit && body.n < PAGE_BYTES_MAX; n++) {
    if (n > 0) bytes_append_string(&body, ",");
    bytes_append_slice(&body, store_record_body(record));
    last = store_record_id(record);
    record = store_after(store, x->collection, last);
    x->call->units += ENTRY_UNITS;
  }
  bytes_append_string(&body, "]");
  response_begin(&x->response, 200, CACHE_NO_STORE);
  http_response_header_u64(x->response.out, "X-Total-Count", store_count(store, x->collection));
  explain_write_plain_timing(x->response.out, n);
  if (record != NULL) write_plain_page_link(x, last);
  response_end_json(&x->response, &body);
  return API_RESPONDED;
}

enum api_action collections_get(struct exchange *x) {
  if (x->media == MEDIA_NDJSON) return backup_get(x);
  const uint64_t limit = list_max_documents(x);
  struct bytes body = {0};
  struct slice name, last = {0};
  uint64_t count;
  bool more = grant_next_collection(x->call->grant, replica_store(x->replica), parameter_text(x, "after"),
                                    &name, &count);
  bytes_append_string(&body, "[");
  for (uint64_t n = 0; more && n < limit; n++) {
    array_begin_object(&body);
    field_string(&body, "name", name);
    field_u64(&body, "count", count);
    bytes_append_string(&body, "}");
    last = name;
    more = grant_next_collection(x->call->grant, replica_store(x->replica), last, &name, &count);
    x->call->units += ENTRY_UNITS;
  }
  bytes_append_string(&body, "]");
  response_begin(&x->response, 200, CACHE_NO_STORE);
  if (more) write_plain_page_link(x, last);
  response_end_json(&x->response, &body);
  return API_RESPONDED;
}

/* ---- Pages with filters, a sort order or an offset ---- */

struct page_job {
  struct job job;
  struct bytes head; /* the response's status line and first headers, written when the scan began */
  struct scan scan;
  bool has_rows;       /* the scan has ended */
  struct ranked *rows; /* the documents of the page, up to `limit`; owned */
  size_t rows_n, written_n;
  struct selected_row row;
  struct bytes body;
};

/* Runs the scan and collects the page's documents in p->rows. Returns false if the work budget ran out. */
static bool collect_page_rows(struct page_job *p, size_t *budget) {
  const struct selection *s = p->scan.selection;
  for (;;) {
    const enum scan_result matching = scan_next(&p->scan, budget);
    if (matching != SCAN_MATCH) return matching == SCAN_END;
    if (p->scan.given > s->offset && p->rows_n < s->limit)
      p->rows[p->rows_n++] = (struct ranked){p->scan.place, p->scan.record};
  }
}

static bool write_page_rows(struct page_job *p, uint64_t clock_ms, size_t *budget) {
  while (p->written_n < p->rows_n && (p->row.has_begun || p->body.n < PAGE_BYTES_MAX)) {
    if (*budget == 0) return false;
    if (!p->row.has_begun) bytes_append_string(&p->body, p->written_n == 0 ? "[" : ",");
    const struct store_record *record = p->rows[p->written_n].document;
    if (!selected_row_write(&p->row, p->scan.selection, record, seconds_until_expiry(record, clock_ms),
                            &p->body, budget))
      return false;
    p->written_n++;
  }
  bytes_append_string(&p->body, p->written_n == 0 ? "[]" : "]");
  return true;
}

/* Appends the position of a page's last document. It gets the short form if the URL would be too long
 * otherwise. An offset is no way out, since a write between two pages would repeat or skip documents. */
static void append_cursor(const struct selection *s, const struct place *last, struct bytes *link) {
  if (s->query.keys_n == 0) {
    percent_encode(link, last->id);
    return;
  }
  const size_t before = link->n;
  struct bytes cursor = {0};
  order_write(&s->query, last, &cursor);
  percent_encode(link, (struct slice){(const char *)cursor.data, smaller_of(cursor.n, LINK_BYTES_MAX)});
  if (link->n > LINK_BYTES_MAX) {
    link->n = before;
    cursor.n = 0;
    selection_write_short_cursor(s, last, &cursor);
    percent_encode(link, slice_of_bytes(&cursor));
  }
  bytes_close(&cursor);
}

static void write_selection_page_link(const struct page_job *p, const struct list_parameters *listing,
                                      const struct response *a) {
  const struct selection *s = p->scan.selection;
  const uint64_t next = s->offset + p->written_n;
  struct bytes link = {0};
  bytes_append_slice(&link, slice_of_bytes(&listing->link));
  if (listing->has_json_server_page) {
    bytes_printf(&link, "_start=%" PRIu64 "&_end=%" PRIu64, next, next + s->limit);
  } else {
    bytes_printf(&link, "limit=%" PRIu64 "&after=", s->limit);
    append_cursor(s, &p->rows[p->written_n - 1].place, &link);
  }
  write_next_link_header(a, &link);
}

static enum api_action pause_page_job(const struct exchange *x, struct page_job *p) {
  p->job.bytes =
      scan_memory_bytes(&p->scan) + (size_t)p->scan.selection->limit * sizeof *p->rows + p->body.capacity;
  return job_require_list_fits(x) ? API_WORKING : API_RESPONDED;
}

static enum api_action page_job_step(struct exchange *x, struct job *job, size_t *budget) {
  struct page_job *p = CONTAINER_OF(job, struct page_job, job);
  const struct selection *s = p->scan.selection;
  struct bytes *out = x->response.out;
  const struct list_parameters *listing = list_parameters_of(x);
  if (!p->has_rows && !collect_page_rows(p, budget)) return pause_page_job(x, p);
  if (p->scan.error != NULL)
    return respond_problem(&x->response, PROBLEM_INVALID_PARAMETER, "%s", p->scan.error);
  p->has_rows = true;
  if (!listing->explains && !write_page_rows(p, x->response.clock_ms, budget)) return pause_page_job(x, p);
  bytes_append_slice(out, slice_of_bytes(&p->head));
  if (!s->is_uncounted) http_response_header_u64(out, "X-Total-Count", p->scan.total);
  explain_write_scan_timing(out, &p->scan);
  explain_save_log_advice(x, &p->scan);
  if (listing->explains) explain_write_plan(x, &p->scan, p->rows_n, &p->body);
  if (p->written_n > 0 && p->scan.given > s->offset + p->written_n)
    write_selection_page_link(p, listing, &x->response);
  response_end_json(&x->response, &p->body);
  return API_RESPONDED;
}

static void release(struct job *job) {
  struct page_job *p = CONTAINER_OF(job, struct page_job, job);
  job_free_store_view(job->replica, scan_close(&p->scan));
  free(p->rows);
  bytes_close(&p->head);
  bytes_close(&p->body);
  free(p);
}

static enum api_action begin_selection_page(struct exchange *x, const struct selection *s) {
  static const struct job_type type = {.step = page_job_step, .release = release};
  const bool is_sorted = s->query.keys_n > 0;
  const uint64_t total = store_count(replica_store(x->replica), x->collection);
  /* Sorting keeps offset + limit documents in memory, or just one if the offset is past the end. */
  const uint64_t kept = s->offset < total ? s->offset + s->limit : 1;
  if (is_sorted && kept > SELECTION_SORTED_MAX)
    return respond_problem(
        &x->response, PROBLEM_INVALID_PARAMETER,
        "Paging by offset reaches only the first %d documents of a sorted list, but this page ends at "
        "%" PRIu64 ". Follow the Link header from page to page, which has no such limit, or add filters.",
        SELECTION_SORTED_MAX, kept);
  struct page_job *p = memory_zalloc(sizeof *p);
  p->rows = memory_alloc((size_t)s->limit * sizeof *p->rows);
  /* Ask for one match more than the page needs, to learn whether there is a next page. */
  const struct scan_goal goal = {.first = kept + 1, .counts = !s->is_uncounted};
  scan_open(&p->scan, replica_store(x->replica), x->collection, s, &goal);
  struct response head = x->response;
  head.out = &p->head;
  response_begin(&head, 200, CACHE_NO_STORE);
  return job_begin(x, &p->job, &type);
}

/* ---- Groups ---- */

struct groups_job {
  struct job job;
  struct bytes head; /* the response's status line and first headers, written when the scan began */
  enum media media;
  struct scan scan;
  bool is_adding; /* the budget ran out in the middle of a document */
  struct groups groups;
  uint64_t taken, end; /* number of groups that were skipped or written, and the number to stop at */
};

/* Adds all matches to the groups, and sorts these. Returns false if the work budget ran out. */
static bool compute_groups(struct groups_job *j, size_t *budget) {
  while (j->groups.error.n == 0) {
    if (!j->is_adding) {
      const enum scan_result matching = scan_next(&j->scan, budget);
      if (matching != SCAN_MATCH) return matching == SCAN_END && groups_sort(&j->groups, budget);
      groups_begin_document(&j->groups, store_record_id(j->scan.record), store_record_body(j->scan.record));
    }
    j->is_adding = !groups_add_document(&j->groups, budget);
    if (j->is_adding) return false;
  }
  return true;
}

/* Appends {"group":{...},"count":3,"sum":{...}}. A missing field is left out, and a missing total is null. */
static void append_group_as_json(const struct groups *groups, const struct group *group, struct bytes *out) {
  const struct grouping *grouping = groups->grouping;
  bytes_append_string(out, "{\"group\":{");
  for (size_t i = 0; i < grouping->columns_n; i++) {
    const struct group_column *column = &grouping->columns[i];
    char storage[U64_DIGITS_MAX];
    const struct slice value = group_value(groups, group, i, storage);
    if (column->kind == COLUMN_COUNT) {
      bytes_append_string(out, "},\"count\":");
      bytes_append_slice(out, value);
      continue;
    }
    if (column->kind == COLUMN_GROUP && value.at == NULL) continue;
    if (i > 0 && column[-1].kind != column->kind)
      field_open_nested(out, column_kind_names[column->kind], "{");
    if (out->data[out->n - 1] != '{') bytes_append_string(out, ",");
    name_quote(slice_of_bytes(&column->name), out);
    bytes_append_string(out, ":");
    bytes_append_slice(out, value.at != NULL ? value : slice_of("null"));
    if (column->kind != COLUMN_GROUP && (i + 1 == grouping->columns_n || column[1].kind != column->kind))
      bytes_append_string(out, "}");
  }
  bytes_append_string(out, "}");
}

/* Appends a group's row, or the names of the columns if `group` is NULL. */
static void append_group_as_csv(const struct groups *groups, const struct group *group, struct bytes *out) {
  struct bytes label = {0}, quoted = {0};
  for (size_t i = 0; i < groups->grouping->columns_n; i++) {
    char storage[U64_DIGITS_MAX];
    if (group == NULL) {
      label.n = quoted.n = 0;
      group_column_label(&groups->grouping->columns[i], &label);
      name_quote(slice_of_bytes(&label), &quoted);
    }
    csv_append_cell(group != NULL ? group_value(groups, group, i, storage) : slice_of_bytes(&quoted), out);
    bytes_append_string(out, i + 1 < groups->grouping->columns_n ? "," : "\r\n");
  }
  bytes_close(&label);
  bytes_close(&quoted);
}

/* Writes the headers that do not depend on the form of the body, and sets j->end. */
static void write_groups_head(struct exchange *x, struct groups_job *j) {
  const struct selection *s = j->scan.selection;
  const uint64_t n = j->groups.n, first = smaller_of(s->offset, n);
  j->end = first + smaller_of(s->limit, n - first);
  bytes_append_slice(x->response.out, slice_of_bytes(&j->head));
  if (!s->is_uncounted) http_response_header_u64(x->response.out, "X-Total-Count", n);
  explain_write_scan_timing(x->response.out, &j->scan);
  explain_save_log_advice(x, &j->scan);
  if (j->end == n || list_parameters_of(x)->explains) return;
  struct bytes link = {0};
  bytes_append_slice(&link, slice_of_bytes(&list_parameters_of(x)->link));
  bytes_printf(&link, "limit=%" PRIu64 "&offset=%" PRIu64, s->limit, j->end);
  write_next_link_header(&x->response, &link);
}

static enum api_action stream_groups(struct exchange *x, struct groups_job *j, size_t *budget) {
  const uint64_t offset = j->scan.selection->offset;
  struct bytes text = {0};
  if (!x->call->streams) {
    response_begin_stream(&x->response, j->media == MEDIA_CSV ? CSV_MEDIA_TYPE : media_name(j->media));
    if (x->response.head_only) return API_RESPONDED;
    x->call->streams = true;
    if (j->media == MEDIA_JSON) bytes_append_string(&text, "[");
    if (j->media == MEDIA_CSV) bytes_append_string(&text, CSV_BYTE_ORDER_MARK);
    if (j->media == MEDIA_CSV) append_group_as_csv(&j->groups, NULL, &text);
  }
  while (*budget > 0 && j->taken < j->end && x->response.out->n + text.n < API_STREAM_BYTES) {
    const struct group *group = groups_take_first(&j->groups, budget);
    const size_t before = text.n;
    if (j->taken++ < offset) continue;
    if (j->media == MEDIA_JSON && j->taken > offset + 1) bytes_append_string(&text, ",");
    (j->media == MEDIA_CSV ? append_group_as_csv : append_group_as_json)(&j->groups, group, &text);
    if (j->media == MEDIA_NDJSON) bytes_append_string(&text, "\n");
    budget_spend(budget, ENTRY_UNITS + text.n - before);
  }
  if (j->taken == j->end && j->media == MEDIA_JSON) bytes_append_string(&text, "]");
  response_write_chunk(&x->response, &text);
  return j->taken < j->end ? API_WORKING : response_end_stream(&x->response);
}

static enum api_action groups_job_step(struct exchange *x, struct job *job, size_t *budget) {
  struct groups_job *j = CONTAINER_OF(job, struct groups_job, job);
  if (x->call->streams) return stream_groups(x, j, budget);
  const bool is_computed = compute_groups(j, budget);
  job->bytes = sizeof *j + scan_memory_bytes(&j->scan) + groups_memory_bytes(&j->groups);
  if (!job_require_list_fits(x)) return API_RESPONDED;
  if (!is_computed) return API_WORKING;
  if (j->groups.error.n > 0)
    return respond_problem(&x->response, PROBLEM_INVALID_PARAMETER, "%s", bytes_text(&j->groups.error));
  write_groups_head(x, j);
  if (!list_parameters_of(x)->explains) return stream_groups(x, j, budget);
  struct bytes plan = {0};
  explain_write_plan(x, &j->scan, (size_t)(j->end - smaller_of(j->scan.selection->offset, j->end)), &plan);
  response_end_json(&x->response, &plan);
  return API_RESPONDED;
}

static void groups_job_release(struct job *job) {
  struct groups_job *j = CONTAINER_OF(job, struct groups_job, job);
  groups_close(&j->groups);
  job_free_store_view(job->replica, scan_close(&j->scan));
  bytes_close(&j->head);
  free(j);
}

static enum api_action begin_groups(struct exchange *x, const struct selection *s) {
  static const struct job_type type = {.step = groups_job_step, .release = groups_job_release};
  struct groups_job *j = memory_zalloc(sizeof *j);
  j->media = x->media;
  scan_open(&j->scan, replica_store(x->replica), x->collection, s,
            &(struct scan_goal){.first = UINT64_MAX, .is_unordered = true});
  groups_open(&j->groups, s->grouping, x->api->secret);
  j->job.bytes = sizeof *j + groups_memory_bytes(&j->groups);
  struct response head = x->response;
  head.out = &j->head;
  response_begin(&head, 200, CACHE_NO_STORE);
  return job_begin(x, &j->job, &type);
}
