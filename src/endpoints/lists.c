/* Paged lists of the collections, and of the documents in one collection. A plain page is sent at once. A
 * page with filters, a sort order or an offset is built over several steps, from a scan (query/scan.h). */
#include <inttypes.h>
#include <stdlib.h>

#include "api/job.h"
#include "api/parameters.h"
#include "base/memory.h"
#include "bulk/bulk.h"
#include "endpoints/endpoints.h"
#include "endpoints/explain.h"

enum {
  PAGE_BYTES_MAX = 2 * 1024 * 1024,                  /* a page ends early when it reaches this size */
  ENTRY_UNITS = 64,                                  /* cost of listing one item, as bytes of JSON parsed */
  LINK_BYTES_MAX = HTTP_REQUEST_LINE_BYTES_MAX - 32, /* longest URL that a node accepts */
};

static const struct concurrency_limit list_slots = {64, "filtered or sorted lists"};

static enum api_action begin_selection_page(struct exchange *, const struct selection *);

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
    if (x->media == MEDIA_CSV) return csv_export(x, s);
    if (!concurrency_acquire_or_reject(x, &list_slots)) return API_RESPONDED;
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

static bool write_page_rows(struct page_job *p, size_t *budget) {
  while (p->written_n < p->rows_n && (p->row.has_begun || p->body.n < PAGE_BYTES_MAX)) {
    if (*budget == 0) return false;
    if (!p->row.has_begun) bytes_append_string(&p->body, p->written_n == 0 ? "[" : ",");
    if (!selected_row_write(&p->row, p->scan.selection, p->rows[p->written_n].document, &p->body, budget))
      return false;
    p->written_n++;
  }
  bytes_append_string(&p->body, p->written_n == 0 ? "[]" : "]");
  return true;
}

/* Links to the next page by a cursor, or by an offset if the cursor would make the URL too long. */
static void write_selection_page_link(const struct page_job *p, const struct list_parameters *listing,
                                      const struct response *a) {
  const struct selection *s = p->scan.selection;
  const uint64_t next = s->offset + p->written_n;
  const struct place *last = &p->rows[p->written_n - 1].place;
  struct bytes link = {0}, place = {0};
  bytes_append_slice(&link, slice_of_bytes(&listing->link));
  if (listing->has_json_server_page) {
    bytes_printf(&link, "_start=%" PRIu64 "&_end=%" PRIu64, next, next + s->limit);
    write_next_link_header(a, &link);
    return;
  }
  const size_t before = link.n;
  if (s->query.keys_n > 0)
    order_write(&s->query, last, &place);
  else
    bytes_append_slice(&place, last->id);
  bytes_printf(&link, "limit=%" PRIu64 "&after=", s->limit);
  if (place.n < LINK_BYTES_MAX) percent_encode(&link, slice_of_bytes(&place));
  if (place.n >= LINK_BYTES_MAX || link.n > LINK_BYTES_MAX) {
    link.n = before;
    bytes_append_slice(&link, slice_of_bytes(&listing->link_after));
    bytes_printf(&link, "limit=%" PRIu64 "&offset=%" PRIu64, s->limit, next);
  }
  bytes_close(&place);
  write_next_link_header(a, &link);
}

static enum api_action page_job_step(struct exchange *x, struct job *job, size_t *budget) {
  struct page_job *p = CONTAINER_OF(job, struct page_job, job);
  const struct selection *s = p->scan.selection;
  struct bytes *out = x->response.out;
  const struct list_parameters *listing = list_parameters_of(x);
  job->bytes = scan_memory_bytes(&p->scan) + (size_t)s->limit * sizeof *p->rows + p->body.capacity;
  if (!p->has_rows && !collect_page_rows(p, budget)) return API_WORKING;
  p->has_rows = true;
  if (!listing->explains && !write_page_rows(p, budget)) return API_WORKING;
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
