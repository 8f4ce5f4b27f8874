/* Paged lists of the collections, and of the documents in one collection.
 *
 * A page without filters, sort order or offset is written at once. Any other page is built over several turns
 * of the event loop, from a scan of one revision (query/scan.h). A sorted list keeps only offset + limit
 * documents in memory. */
#include <inttypes.h>
#include <stdlib.h>

#include "api/job.h"
#include "api/parameters.h"
#include "base/memory.h"
#include "bulk/bulk.h"
#include "endpoints/endpoints.h"
#include "query/scan.h"

enum {
  PAGE_BYTES_MAX = 2 * 1024 * 1024,                  /* a page ends early when it reaches this size */
  ENTRY_UNITS = 64,                                  /* work charged per listed item, in bytes of JSON */
  LINK_BYTES_MAX = HTTP_REQUEST_LINE_BYTES_MAX - 32, /* longest URL that a node accepts */
};

static const struct job_slot_kind list_slots = {64, "filtered or sorted lists"};

static enum api_action selection_page(struct exchange *, const struct selection *);

/* ---- Pages without filters, a sort order or an offset ---- */

/* Writes the Link header (RFC 8288) for the path and query in `next`, and releases `next`. */
static void write_link(const struct response *a, struct bytes *next) {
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
static void link_next_plain_page(struct exchange *x, struct slice last) {
  const struct consistency *wanted = &x->consistency;
  struct bytes link = {0};
  bytes_append_slice(&link, x->request->path);
  bytes_append_string(&link, "?limit=");
  bytes_append_u64(&link, list_limit(x));
  if (wanted->stale) bytes_append_string(&link, "&consistency=stale");
  if (wanted->bounded) bytes_printf(&link, "&max_stale_ms=%" PRIu64, wanted->stale_ms_max);
  if (wanted->min_revision > 0) bytes_printf(&link, "&min_revision=%" PRIu64, wanted->min_revision);
  if (wanted->wait_ms != WAIT_DEFAULT_MS) bytes_printf(&link, "&wait_ms=%" PRIu64, wanted->wait_ms);
  bytes_append_string(&link, "&after=");
  percent_encode(&link, last);
  write_link(&x->response, &link);
}

enum api_action collection_get(struct exchange *x) {
  const struct list_parameters *listing = list_parameters_of(x);
  if (listing != NULL) {
    const struct selection *s = &listing->selection;
    if (x->media == MEDIA_CSV) return csv_export(x, s);
    if (!job_slot_acquire(x, &list_slots)) return API_RESPONDED;
    return x->media == MEDIA_NDJSON ? selection_export(x, s) : selection_page(x, s);
  }
  const uint64_t limit = list_limit(x);
  if (x->media == MEDIA_NDJSON) return collection_export(x, limit);
  const struct store *store = replica_store(x->replica);
  const struct store_record *record = store_after(store, x->collection, parameter_text(x, "after"));
  struct bytes body = {0};
  struct slice last = {0};
  bytes_append_string(&body, "[");
  for (uint64_t n = 0; record != NULL && n < limit && body.n < PAGE_BYTES_MAX; n++) {
    if (n > 0) bytes_append_string(&body, ",");
    bytes_append_slice(&body, store_record_body(record));
    last = store_record_id(record);
    record = store_after(store, x->collection, last);
    x->call->units += ENTRY_UNITS;
  }
  bytes_append_string(&body, "]");
  response_begin(&x->response, 200, CACHE_NO_STORE);
  http_response_header_u64(x->response.out, "X-Total-Count", store_count(store, x->collection));
  if (record != NULL) link_next_plain_page(x, last);
  response_end_json(&x->response, &body);
  return API_RESPONDED;
}

enum api_action collections_get(struct exchange *x) {
  if (x->media == MEDIA_NDJSON) return backup_get(x);
  const uint64_t limit = list_limit(x);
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
  if (more) link_next_plain_page(x, last);
  response_end_json(&x->response, &body);
  return API_RESPONDED;
}

/* ---- Pages with filters, a sort order or an offset ---- */

struct page_job {
  struct job job;
  struct bytes head; /* the response headers, written when the scan began so that they show its revision */
  enum { PAGE_SCANS, PAGE_SORTS, PAGE_WRITES } stage;
  bool counts_matches;     /* the scan must reach the end, to count the matches */
  bool is_ranked;          /* the scan's order differs from the list's, so matches are sorted */
  uint64_t total;          /* number of matches, as far as known */
  uint64_t after_cursor_n; /* number of matches after the position in ?after= */
  struct scan scan;
  struct best best;    /* heap of the matches that sort first, if `is_ranked` */
  struct ranked *rows; /* the documents of the page; owned */
  size_t rows_n, written_n;
  struct selected_row row;
  struct bytes body;
};

/* Scans until the page and the total count are known. Returns false if the turn's work budget runs out. */
static bool find_matches(struct page_job *p, size_t *budget) {
  const struct selection *s = p->scan.selection;
  for (;;) {
    const enum scan_result found = scan_next(&p->scan, budget);
    if (found == SCAN_MORE) return false;
    if (found == SCAN_END) return true;
    struct ranked row = {.place.id = store_record_id(p->scan.record), .document = p->scan.record};
    judge_place(&p->scan.judge, &row.place);
    if (p->counts_matches) p->total++;
    if (s->after.n > 0 && order_compare(&s->query, &row.place, &s->after_place) <= 0) continue;
    p->after_cursor_n++;
    if (p->is_ranked)
      best_add(&p->best, &row, budget);
    else if (p->after_cursor_n > s->offset && p->rows_n < s->limit)
      p->rows[p->rows_n++] = row;
    /* One match beyond the page is needed to know that there is a next page. */
    if (!p->counts_matches && !p->is_ranked && p->after_cursor_n > s->offset &&
        p->after_cursor_n - s->offset > s->limit)
      return true;
  }
}

/* Fills p->rows in sort order from the heap, which yields the last document first. Returns false if this
 * turn's work budget runs out. */
static bool sort_rows(struct page_job *p, size_t *budget) {
  const uint64_t offset = p->scan.selection->offset;
  if (p->best.n <= offset) return true;
  if (p->rows_n == 0) p->rows_n = p->best.n - (size_t)offset;
  while (p->best.n > offset) {
    if (*budget == 0) return false;
    const size_t place = p->best.n - (size_t)offset - 1;
    p->rows[place] = best_take_last(&p->best, budget);
  }
  return true;
}

static bool write_rows(struct page_job *p, size_t *budget) {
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
static void link_next_page(const struct page_job *p, const struct list_parameters *listing,
                           const struct response *a) {
  const struct selection *s = p->scan.selection;
  const uint64_t next = s->offset + p->written_n;
  const struct place *last = &p->rows[p->written_n - 1].place;
  struct bytes link = {0}, place = {0};
  bytes_append_slice(&link, slice_of_bytes(&listing->link));
  if (listing->has_json_server_page) {
    bytes_printf(&link, "_start=%" PRIu64 "&_end=%" PRIu64, next, next + s->limit);
    write_link(a, &link);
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
  write_link(a, &link);
}

static enum api_action page_job_step(struct exchange *x, struct job *job, size_t *budget) {
  struct page_job *p = CONTAINER_OF(job, struct page_job, job);
  const struct selection *s = p->scan.selection;
  struct bytes *out = x->response.out;
  job->bytes = (p->best.capacity + (size_t)s->limit) * sizeof *p->rows + p->body.capacity;
  if (p->stage == PAGE_SCANS) {
    if (!find_matches(p, budget)) return API_WORKING;
    p->stage = PAGE_SORTS;
  }
  if (p->stage == PAGE_SORTS) {
    if (!sort_rows(p, budget)) return API_WORKING;
    p->stage = PAGE_WRITES;
  }
  if (!write_rows(p, budget)) return API_WORKING;
  bytes_append_slice(out, slice_of_bytes(&p->head));
  if (!s->is_uncounted) http_response_header_u64(out, "X-Total-Count", p->total);
  if (p->written_n > 0 && p->after_cursor_n > s->offset + p->written_n)
    link_next_page(p, list_parameters_of(x), &x->response);
  response_end_json(&x->response, &p->body);
  return API_RESPONDED;
}

static void release(struct job *job) {
  struct page_job *p = CONTAINER_OF(job, struct page_job, job);
  job_release_view(job, scan_close(&p->scan));
  best_close(&p->best);
  free(p->rows);
  bytes_close(&p->head);
  bytes_close(&p->body);
  free(p);
}

static enum api_action selection_page(struct exchange *x, const struct selection *s) {
  static const struct job_type type = {.step = page_job_step, .release = release};
  const bool is_sorted = s->query.keys_n > 0, selects = query_selects(&s->query);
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
  p->counts_matches = selects && !s->is_uncounted;
  p->total = p->counts_matches ? 0 : total;
  p->best = (struct best){.query = &s->query, .max = (size_t)kept};
  p->rows = memory_alloc((size_t)s->limit * sizeof *p->rows);
  const bool needs_all = p->counts_matches || (selects && is_sorted);
  const bool starts_at_cursor = !p->counts_matches && !is_sorted;
  const struct scan_goal goal = {.after = starts_at_cursor ? slice_of_bytes(&s->after) : (struct slice){0},
                                 .first = needs_all ? UINT64_MAX : kept + 1, /* +1 detects a next page */
                                 .by_id = !is_sorted && kept > SELECTION_SORTED_MAX};
  scan_open(&p->scan, replica_store(x->replica), x->collection, s, &goal);
  p->is_ranked = is_sorted || !scan_is_by_id(&p->scan);
  struct response head = x->response;
  head.out = &p->head;
  response_begin(&head, 200, CACHE_NO_STORE);
  return job_begin(x, &p->job, &type);
}
