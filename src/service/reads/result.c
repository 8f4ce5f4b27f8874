#include "reads/result.h"

#include <assert.h>
#include <stdlib.h>

#include "base/memory.h"
#include "reads/change_check.h"
#include "reads/explain.h"
#include "reads/overlay.h"
#include "reads/page.h"
#include "reads/related_change.h"
#include "reads/shapes.h"
#include "json/compact.h"

struct document_result {
  const struct store_record *record; /* NULL if there is no such document; the view owns it */
  bool is_expanding;
  struct expander expander;
  struct related_row joined;
  struct selected_row row; /* it comes last, since a new result does not clear it */
};

struct read_result {
  const struct named_read *read; /* not owned */
  enum { RESULT_DOCUMENT, RESULT_PAGE, RESULT_GROUPS } kind;
  bool keeps_run;                     /* see reading.is_for_checks */
  bool has_begun;                     /* the beginning of the result is written */
  uint64_t schema_revision;           /* if the etag covers the schema; 0 without one */
  size_t text_from;                   /* the offset in the reading's text at which the result begins */
  struct change_check *guard;         /* of a guarded page's rows; owned, or NULL */
  size_t guarded_n;                   /* the rows that have passed it */
  struct related_check related_guard; /* of the documents that its $has reads */
  enum check_verdict guard_verdict;
  bool is_written;                 /* all is written, except a content etag and the closing brace */
  size_t documents_to;             /* the offset at which a list's documents end */
  size_t digested_to;              /* the offset up to which a content etag covers the text */
  struct json_compactor compactor; /* for a content etag */
  /* A new result clears only the fields above, and opens one of these. */
  union {
    struct document_result document;
    struct page page;
    struct group_page groups;
  };
};

/* ---- A document ---- */

static bool write_joined_document(struct read_result *result, struct reading *r, const struct exchange *x,
                                  size_t *budget) {
  const struct named_read *read = result->read;
  struct document_result *d = &result->document;
  assert(read->listing != NULL); /* only a read with parameters has joins */
  if (!d->joined.has_begun) {
    related_begin(read->listing, x, r->view, r);
    relations_add_row(read->listing->relations, d->record);
    if (!read->has_content_etag) reading_begin_etag(r);
  }
  related_resume(read->listing, x);
  if (related_write_row(&d->joined, read->listing, (struct joined_row){.record = d->record}, true, r,
                        budget) != ROW_WRITTEN)
    return false;
  if (!read->has_content_etag) reading_end_etag(r);
  related_count_work(read->listing, x);
  return true;
}

static bool write_document(struct read_result *result, struct reading *r, const struct exchange *x,
                           size_t *budget) {
  static const struct list_parameters no_parameters;
  const struct list_parameters *listing =
      result->read->listing != NULL ? result->read->listing : &no_parameters;
  const bool shows_revision = !result->read->has_content_etag && r->overlay == NULL;
  struct document_result *d = &result->document;
  if (d->record == NULL) {
    bytes_append_string(&r->text, "{\"status\":404,\"etag\":null,\"document\":null");
    return true;
  }
  if (!result->has_begun) {
    const uint64_t expires_in_s = seconds_until_expiry(d->record, x->response.clock_ms);
    result->has_begun = true;
    result->text_from = r->text.n;
    result->digested_to = r->text.n;
    result->compactor.at = r->text.n;
    x->call->usage.examined++;
    x->call->usage.returned++;
    bytes_append_string(&r->text, "{\"status\":200");
    if (r->overlay != NULL && !result->read->has_content_etag) field_null(&r->text, "etag");
    /* With expansions or joins, the etag also covers their documents, so it is written after them. */
    if (shows_revision && listing->expansions == NULL && listing->relations == NULL)
      field_etag(&r->text, d->record->revision);
    if (shows_revision) field_u64(&r->text, "revision", d->record->revision);
    if (shows_revision && expires_in_s > 0) field_u64(&r->text, "expires_in", expires_in_s);
    field_name(&r->text, "document");
  }
  if (listing->relations != NULL) return write_joined_document(result, r, x, budget);
  /* The document and its expansions may each take several calls. */
  if (!d->is_expanding) {
    if (!selected_row_write(&d->row, &listing->selection, d->record, 0, &r->text, budget)) return false;
    if (listing->expansions == NULL) return true;
    d->is_expanding = true;
    if (shows_revision) reading_begin_etag(r);
    reading_digest_document(r, d->record, budget);
    expander_begin(&d->expander, listing->expansions, d->record, r);
    d->expander.needs_checks = true;
  }
  if (!expander_step(&d->expander, r, x, budget)) return false;
  if (shows_revision) reading_end_etag(r);
  return true;
}

/* ---- Lists ---- */

static void begin_etag(const struct read_result *result, struct reading *r) {
  reading_begin_etag(r);
  if (result->read->covers_schema) reading_digest_number(r, result->schema_revision);
}

static void begin_list(struct read_result *result, struct reading *r) {
  if (result->has_begun) return;
  result->has_begun = true;
  result->text_from = r->text.n;
  result->digested_to = r->text.n;
  result->compactor.at = r->text.n;
  bytes_append_string(&r->text, "{\"status\":200,\"documents\":");
  if (result->kind == RESULT_GROUPS) bytes_append_string(&r->text, "[");
  if (!result->read->has_content_etag) begin_etag(result, r);
}

/* Writes the fields "count" and "etag", and the name of the field "next". */
static void end_list(struct read_result *result, struct reading *r, uint64_t count, bool has_more) {
  const bool is_counted = !result->read->listing->selection.is_uncounted;
  result->documents_to = r->text.n;
  if (is_counted)
    field_u64(&r->text, "count", count);
  else
    field_null(&r->text, "count");
  reading_digest_number(r, is_counted ? count : UINT64_MAX);
  reading_digest_number(r, has_more);
  if (!result->read->has_content_etag) reading_end_etag(r);
  field_name(&r->text, "next");
  if (!has_more) bytes_append_string(&r->text, "null");
}

static bool write_plan(const struct named_read *read, struct reading *r, const struct exchange *x,
                       const struct scan_report *scan, size_t returned) {
  bytes_append_string(&r->text, "{\"status\":200,\"etag\":null,\"plan\":");
  explain_write_plan(x, scan, read->listing, &r->advice, returned, &r->text);
  return true;
}

/* Appends the value of "after" for the next page, as a JSON string. */
static void append_next_cursor(const struct exchange *x, const struct page *page, struct bytes *out) {
  enum { CURSOR_BYTES_MAX = 2048 }; /* escaped once more, it still leaves space for a read's other fields */
  struct bytes cursor = {0};
  page_write_cursor(x, page, &cursor);
  if (cursor.n > CURSOR_BYTES_MAX && page->overlay == NULL) {
    cursor.n = 0;
    page_write_short_cursor(x, page, &cursor);
  }
  json_append_string(out, slice_of_bytes(&cursor));
  bytes_close(&cursor);
}

static bool guard_rows(struct read_result *result, struct reading *r, const struct exchange *x,
                       size_t *budget) {
  struct query *query = &result->read->listing->selection.query;
  const struct page *page = &result->page;
  if (!result->read->is_guarded) return true;
  if (result->guard == NULL) {
    result->guard = change_check_new(query, r->view, result->read->collection);
    change_check_add_patch(result->guard, x, result->read->guarded_patch);
  }

  /* This may scan the related collections, so only the first page of a list pays for it. */
  if (result->read->listing->selection.after.n == 0) {
    result->guard_verdict =
        related_check_step(&result->related_guard, result->read->listing, x, r->view, budget, &r->error);
    if (result->guard_verdict == CHECK_REFUSES) r->has_failed = true;
    if (result->guard_verdict != CHECK_PASSES) return false;
  }

  for (; result->guarded_n < page->rows_n; result->guarded_n++) {
    result->guard_verdict = change_check_match(result->guard, replica_store(x->replica),
                                               page->rows[result->guarded_n].document, budget, &r->error);
    if (result->guard_verdict == CHECK_REFUSES) r->has_failed = true;
    if (result->guard_verdict != CHECK_PASSES) return false;
  }
  return true;
}

static bool write_page(struct read_result *result, struct reading *r, const struct exchange *x,
                       size_t *budget) {
  const struct list_parameters *listing = result->read->listing;
  struct page *page = &result->page;
  if (!page_find(page, r, x, budget) || !guard_rows(result, r, x, budget)) return false;
  if (!explain_prepare(x, r, &page->scan, listing->explains, budget)) return false;
  if (result->read->only_counts) page->rows_n = 0;
  if (listing->explains) return write_plan(result->read, r, x, &page->scan.report, page->rows_n);
  begin_list(result, r);
  if (!page_write(page, r, x, budget)) return false;
  const struct place *last = page_next_after(page);
  end_list(result, r, page_total(page), last != NULL);
  if (last != NULL) append_next_cursor(x, page, &r->text);
  explain_save_log_advice(x, &page->scan.report);
  return true;
}

static bool write_groups(struct read_result *result, struct reading *r, const struct exchange *x,
                         size_t *budget) {
  struct group_page *page = &result->groups;
  if (!group_page_find(page, r, x, budget)) return false;
  if (!explain_prepare(x, r, &page->scan, result->read->listing->explains, budget)) return false;
  if (result->read->only_counts) {
    page->first = 0;
    page->end = 0;
  }
  if (result->read->listing->explains)
    return write_plan(result->read, r, x, &page->scan.report, (size_t)(page->end - page->first));
  begin_list(result, r);
  while (page->taken < page->end && r->text.n - result->text_from < PAGE_BYTES_MAX) {
    if (*budget == 0) return false;
    const struct group *group = group_page_take(page, budget);
    if (group == NULL) continue;
    x->call->usage.returned++;
    if (page->taken > page->first + 1) bytes_append_string(&r->text, ",");
    const size_t from = r->text.n;
    group_append_json(&page->groups, group, &r->text);
    reading_digest_text(r, (struct slice){(const char *)r->text.data + from, r->text.n - from}, budget);
    budget_spend(budget, ENTRY_UNITS + r->text.n - from);
  }
  bytes_append_string(&r->text, "]");
  const bool has_more = !result->read->only_counts && page->taken < page->groups.order.n;
  end_list(result, r, page->groups.order.n, has_more);
  if (has_more) bytes_append_u64(&r->text, page->taken);
  explain_save_log_advice(x, &page->scan.report);
  return true;
}

/* Removes the documents. They were written, since their size decides where a page ends. */
static void omit_documents(const struct read_result *result, struct bytes *text) {
  const size_t from = result->text_from + strlen("{\"status\":200");
  const size_t to = result->documents_to - result->compactor.removed_bytes;
  memmove(text->data + from, text->data + to, text->n - to);
  text->n -= to - from;
}

/* ---- Any read ---- */

/* A content etag is the digest of the result's text, so it covers whatever a read returns. The text is
 * compacted first, since a patch removes white space around fields that it does not change. Returns false if
 * the budget ran out. */
static bool write_content_etag(struct read_result *result, struct reading *r, size_t *budget) {
  enum { PIECE_BYTES = 4096 }; /* the digest depends on the pieces, so their size must never change */
  if (!json_compact_step(&result->compactor, &r->text, budget)) return false;
  if (result->digested_to == result->text_from) begin_etag(result, r);
  for (;;) {
    const size_t n = smaller_of(r->text.n - result->digested_to, PIECE_BYTES);
    reading_digest_text(r, (struct slice){(const char *)r->text.data + result->digested_to, n}, budget);
    result->digested_to += n;
    if (result->digested_to == r->text.n) break;
    if (*budget == 0) return false;
  }
  reading_end_etag(r);
  return true;
}

struct read_result *read_result_new(const struct named_read *read, struct reading *r,
                                    const struct exchange *x, size_t *budget) {
  enum { CLEARED_PER_UNIT = 16 };
  struct read_result *result = memory_alloc(sizeof *result);
  struct scan *scan = NULL;
  memset(result, 0, offsetof(struct read_result, document));
  result->read = read;
  result->keeps_run = r->is_for_checks;
  const struct store_record *schema = read->covers_schema ? reading_schema(r, x, read->collection) : NULL;
  if (schema != NULL) result->schema_revision = schema->revision;
  activity_name_collection(x->call, read->collection);
  if (read->id.at != NULL) {
    result->kind = RESULT_DOCUMENT;
    memset(&result->document, 0, offsetof(struct document_result, row));
    selected_row_open(&result->document.row);
    result->document.record = overlay_get(r, x, read->collection, read->id, true, budget);
  } else if (read->listing->selection.grouping == NULL) {
    result->kind = RESULT_PAGE;
    if (read->only_counts && !(r->disabled_plans & NO_ESTIMATES))
      page_open_count(&result->page, r, x, read->collection, read->listing);
    else
      page_open(&result->page, r, x, read->collection, read->listing);
    scan = &result->page.scan;
    if (read->is_guarded && !related_change_fits(read->listing, x, read->guarded_patch.n == 0, &r->error))
      r->has_failed = true;
  } else {
    result->kind = RESULT_GROUPS;
    group_page_open(&result->groups, r, x, read->collection, read->listing);
    scan = &result->groups.scan;
  }
  if (scan != NULL && !r->has_failed)
    budget_spend(budget, scan_take_opening_units(scan) + read_result_memory_bytes(result) / CLEARED_PER_UNIT);
  return result;
}

bool read_result_step(struct read_result *result, struct reading *r, const struct exchange *x,
                      size_t *budget) {
  enum { RESULT_UNITS = 512 };
  if (!result->is_written) {
    if (result->kind == RESULT_DOCUMENT)
      result->is_written = write_document(result, r, x, budget);
    else if (result->kind == RESULT_PAGE)
      result->is_written = write_page(result, r, x, budget);
    else
      result->is_written = write_groups(result, r, x, budget);
  }
  if (result->kind == RESULT_PAGE) shape_count_scan(x, &result->page.scan);
  if (result->kind == RESULT_GROUPS) shape_count_scan(x, &result->groups.scan);
  if (!result->is_written) return false;
  if (result->has_begun) { /* a missing document and a plan have neither an etag nor documents */
    if (result->read->has_content_etag && !write_content_etag(result, r, budget)) return false;
    if (result->read->omits_documents) omit_documents(result, &r->text);
  }
  bytes_append_string(&r->text, "}");
  budget_spend(budget, RESULT_UNITS);
  return reading_require_space(r);
}

const struct scan_report *read_result_scan(const struct read_result *result) {
  if (result->kind == RESULT_DOCUMENT) return NULL;
  return result->kind == RESULT_PAGE ? &result->page.scan.report : &result->groups.scan.report;
}

const struct page *read_result_page(const struct read_result *result) {
  return result->kind == RESULT_PAGE ? &result->page : NULL;
}

size_t read_result_rows(const struct read_result *result) {
  return result->kind == RESULT_PAGE ? result->page.written_n : 0;
}

bool read_result_failed_guard(const struct read_result *result) {
  return result->guard_verdict == CHECK_REFUSES;
}

bool read_result_failed_grouping(const struct read_result *result) {
  return result->kind == RESULT_GROUPS && result->groups.groups.error.n > 0;
}

size_t read_result_memory_bytes(const struct read_result *result) {
  if (result->kind == RESULT_PAGE)
    return sizeof *result + page_memory_bytes(&result->page) + change_check_memory_bytes(result->guard) +
           related_check_memory_bytes(&result->related_guard);
  if (result->kind == RESULT_GROUPS) return sizeof *result + group_page_memory_bytes(&result->groups);
  return sizeof *result + relations_run_bytes(related_parts(result->read->listing));
}

size_t read_result_growth_bytes(const struct read_result *result) {
  return result != NULL && result->kind == RESULT_PAGE ? page_growth_bytes(&result->page) : 0;
}

void read_result_free(struct read_result *result) {
  if (result == NULL) return;
  if (result->kind == RESULT_DOCUMENT) expander_close(&result->document.expander);
  related_check_close(&result->related_guard);
  if (result->kind == RESULT_PAGE) page_close(&result->page);
  if (result->kind == RESULT_GROUPS) group_page_close(&result->groups);
  if (!result->keeps_run) relations_end(related_parts(result->read->listing));
  change_check_free(result->guard);
  free(result);
}
