#include "reads/page.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/memory.h"
#include "base/protocol.h"
#include "filter/ambiguity.h"
#include "query/reader.h"
#include "query/sort_forms.h"
#include "reads/overlay.h"
#include "reads/ranked_cursor.h"
#include "reads/search_wait.h"
#include "relation/derived.h"

/* Ends a scan of the reading's view, which the reading frees. */
static void close_scan(struct scan *scan) {
  const struct store_view *view = scan_close(scan);
  (void)view;
}

/* ---- Documents ---- */

enum { ROWS_AT_ONCE = 1024 };

/* The rows are allocated in steps, since a read may have a high limit and few matches. */
static size_t rows_capacity(const struct selection *s, size_t rows_n) {
  return (size_t)smaller_of(s->limit, (rows_n / ROWS_AT_ONCE + 1) * ROWS_AT_ONCE);
}

static size_t row_bytes(const struct selection *s) {
  return sizeof(struct page_row) + s->query.keys_n * sizeof(struct slice);
}

static void allocate_rows(struct page *p) {
  const struct selection *s = &p->listing->selection;
  const size_t n = rows_capacity(s, p->rows_n);
  p->rows = memory_realloc(p->rows, n * sizeof *p->rows);
  if (s->query.keys_n > 0) p->values = memory_realloc(p->values, n * s->query.keys_n * sizeof *p->values);
}

/* Adds the match with this number, counted from 1, if it is on the page. */
static void add_row(struct page *p, uint64_t number, const struct store_record *record,
                    const struct place *place) {
  const struct selection *s = p->scan.report.selection;
  const size_t keys_n = s->query.keys_n;
  if (number <= s->offset || p->rows_n == s->limit) return;
  for (size_t i = 0; i < keys_n; i++) p->values[p->rows_n * keys_n + i] = place->values[i];
  p->rows[p->rows_n++] = (struct page_row){record, place->score, p->scan.report.lacks_values};
  if (p->rows_n % ROWS_AT_ONCE == 0) allocate_rows(p);
}

static uint64_t matches_so_far(const struct page *p) {
  return p->scan.report.given + p->own_n - p->hidden_n;
}

static bool own_row_follows(const struct page *p, size_t row, size_t *budget) {
  const struct query *query = &p->scan.report.selection->query;
  const struct place *own = &p->overlay->rows.ranked[row].place;
  for (size_t i = 0; i < query->keys_n; i++)
    budget_spend(budget, ENTRY_UNITS + (query->is_caseless ? 2 * order_caseless_units(own->values[i]) : 0));
  return order_compare(query, own, &p->scan.report.place) > 0;
}

/* Adds the overlay's rows before the scan's latest match, or all at its end. Returns true if that match
 * exists and is not hidden. */
static bool merge_own_rows(struct page *p, size_t *budget) {
  const struct overlay *o = p->overlay;
  const size_t end =
      p->has_rows ? o->rows_n : FIRST_WHERE(i, p->own_n, o->rows_n, own_row_follows(p, i, budget));
  while (p->own_n < end) {
    const struct ranked *own = &o->rows.ranked[p->own_n++];
    uint64_t number = matches_so_far(p);
    if (!p->has_rows) number--; /* the scan's latest match is counted, but comes after this row */
    add_row(p, number, own->document, &own->place);
  }
  if (p->has_rows) return false;
  const bool is_hidden = overlay_hides(o, p->scan.report.record, budget);
  if (is_hidden) p->hidden_n++;
  return !is_hidden;
}

static struct place place_of_row(struct page *p, size_t row, size_t *budget) {
  const size_t keys_n = p->scan.report.selection->query.keys_n;
  struct place place = {.id = store_record_id(p->rows[row].document), .score = p->rows[row].score};
  for (size_t i = 0; i < keys_n; i++) place.values[i] = p->values[row * keys_n + i];
  if (p->rows[row].lacks_values) scan_find_values(&p->scan, p->rows[row].document, &place, budget);
  return place;
}

static void open_scan(struct page *p, struct reading *r, const struct exchange *x, struct slice collection,
                      const struct list_parameters *listing, struct scan_goal goal) {
  memset(p, 0, offsetof(struct page, scan));
  selected_row_open(&p->row);
  p->listing = listing;
  p->overlay = r->overlay;
  allocate_rows(p);
  goal.disabled = r->disabled_plans;
  related_begin(listing, x, r->view, r);
  scan_open_view(&p->scan, r->view, replica_store(x->replica), collection, &listing->selection, &goal);
  if (query_is_ranked(&listing->selection.query) && !ranked_cursor_fits(p, &r->error)) r->has_failed = true;
}

/* Returns how many matches a page may sort for the next ones, or 0. A plan and a transaction's checks must
 * have the same work every time. */
static size_t count_sorted_max(const struct reading *r, const struct exchange *x,
                               const struct list_parameters *listing) {
  enum { PART_OF_MEMORY = 8 }; /* of the request's limit */
  if (listing->selection.after.n == 0 || listing->relations != NULL || r->overlay != NULL) return 0;
  if (listing->explains || r->is_for_checks) return 0;
  const uint64_t left_bytes = saturating_sub(job_bytes_max(x), api_call_bytes(x->call));
  return (size_t)smaller_of(left_bytes / PART_OF_MEMORY / sizeof(struct ranked), SIZE_MAX);
}

/* Such a node may get the next page's request. It can take the cursor only if that has no mark. */
static bool may_have_older_nodes(const struct exchange *x) {
  return replica_protocol_version(x->replica) <= PROTOCOL_OLDEST_PEER;
}

void page_open(struct page *p, struct reading *r, const struct exchange *x, struct slice collection,
               const struct list_parameters *listing) {
  const struct selection *s = &listing->selection;
  /* Sorting keeps offset + limit documents in memory, or just one if the offset is past the end. */
  const bool is_past_end = s->offset > 0 && s->offset >= store_view_count(r->view, collection);
  const uint64_t kept = is_past_end ? 1 : s->offset + s->limit;
  /* Ask for one match more than the page needs, to learn whether there is a next page. */
  struct scan_goal goal = {.first = kept + 1,
                           .offset = is_past_end ? 0 : s->offset,
                           .counts = !s->is_uncounted,
                           .defers_values = r->overlay == NULL,
                           .notes_forms = s->query.keys_n > 0 && may_have_older_nodes(x),
                           .sorted_max = count_sorted_max(r, x, listing)};
  if (r->overlay != NULL) { /* own rows may lie anywhere before the page, so the scan skips nothing */
    goal.first = s->offset + s->limit + r->overlay->hidden.n + 1;
    goal.offset = 0;
  }
  open_scan(p, r, x, collection, listing, goal);
}

void page_open_count(struct page *p, struct reading *r, const struct exchange *x, struct slice collection,
                     const struct list_parameters *listing) {
  open_scan(p, r, x, collection, listing,
            (struct scan_goal){.first = 1, .counts = true, .only_counts = true});
}

/* A sorted list keeps the matches up to the end of the page, except those that its plan skips by their ranks.
 */
static bool require_reachable_offset(const struct scan *scan, struct reading *r) {
  const uint64_t end = scan->report.goal.first - 1;
  if (scan->report.selection->query.keys_n == 0 || end - scan->report.choice.skipped <= SELECTION_SORTED_MAX)
    return true;
  return reading_fail(
      r,
      "Paging by offset reaches only the first %d documents of a sorted query, but this page ends at "
      "%" PRIu64 ". Follow the Link header from page to page, which has no such limit, add filters, or "
      "declare one index for the filters and the order.",
      SELECTION_SORTED_MAX, end);
}

/* A $has or a derived sort key may start the scan again with a better plan. */
static enum scan_result next_related_match(struct page *p, size_t *budget) {
  bool has_restarted = false;
  const enum scan_result result =
      relations_scan_page(p->listing->relations, &p->scan, &has_restarted, budget);
  if (has_restarted) p->rows_n = 0;
  return result;
}

/* A plan shows what the joins do, so it writes the page and drops it. */
static bool try_joins(struct page *p, struct reading *r, const struct exchange *x, size_t *budget) {
  if (!p->has_tried_joins && p->rows_n > 0 && relations_extend_rows(p->listing->relations)) {
    if (!page_write(p, r, x, budget)) return false;
    x->call->usage.returned -= p->written_n;
    r->text.n = p->text_from;
    p->written_n = 0;
  }
  p->has_tried_joins = true;
  relations_freeze(p->listing->relations); /* the advisor evaluates the filter too */
  return true;
}

static bool fail_for_ambiguous_order(const struct scan_report *scan, struct reading *r) {
  const struct slice id = store_record_id(scan->record);
  struct bytes message = {0};
  ambiguity_explain(&scan->ambiguity, &message);
  reading_fail(
      r,
      "The query is ordered by a field that its range compares in another way. In the document \"%.*s\", %s",
      (int)id.n, id.at, bytes_text(&message));
  bytes_close(&message);
  return false;
}

bool page_find(struct page *p, struct reading *r, const struct exchange *x, size_t *budget) {
  related_resume(p->listing, x);
  if (!search_check_scan(&p->scan, &r->error)) r->has_failed = true;
  if (r->has_failed) return false;
  if (!scan_plan(&p->scan, budget)) return false;
  if (!require_reachable_offset(&p->scan, r)) return false;
  while (!p->has_rows) {
    const enum scan_result matching =
        p->listing->selection.query.has_id_test ? next_related_match(p, budget) : scan_next(&p->scan, budget);
    if (matching != SCAN_MATCH && !related_require_values(p->listing, r)) return false;
    if (matching == SCAN_MORE) return false;
    p->has_rows = matching == SCAN_END;
    bool has_match = matching != SCAN_END;
    if (p->overlay != NULL) has_match = merge_own_rows(p, budget);
    if (has_match) add_row(p, matches_so_far(p), p->scan.report.record, &p->scan.report.place);
    if (!p->has_rows || !relations_extend_rows(p->listing->relations)) continue;
    for (size_t i = 0; i < p->rows_n; i++) relations_add_row(p->listing->relations, p->rows[i].document);
  }
  if (p->scan.report.ambiguity.condition != NULL) return fail_for_ambiguous_order(&p->scan.report, r);
  if (p->scan.report.error != NULL) return reading_fail(r, "%s", p->scan.report.error);
  return !p->listing->explains || try_joins(p, r, x, budget);
}

static void digest_score(const struct page *p, struct reading *r) {
  /* The digest takes integers, so the score is scaled by the 23 bits of a float's fraction. */
  if (p->listing->selection.with_score) reading_digest_number(r, (uint64_t)(p->row.score * 0x1p23F));
}

static enum row_result write_joined_row(struct page *p, struct reading *r, const struct exchange *x,
                                        size_t *budget) {
  const struct store_record *record = p->rows[p->written_n].document;
  const struct joined_row row = {.record = record,
                                 .score = p->row.score,
                                 .expires_in_s = seconds_until_expiry(record, x->response.clock_ms)};
  const enum row_result result = related_write_row(&p->joined, p->listing, row, p->written_n == 0, r, budget);
  if (result == ROW_WRITTEN) digest_score(p, r);
  if (result == ROW_TOO_MANY || result == ROW_TOO_LONG) r->text.n--; /* the comma before it */
  return result;
}

/* Appends one row. Returns false if the budget ran out or the reading has failed. */
static bool write_row(struct page *p, const struct store_record *record, struct reading *r,
                      const struct exchange *x, size_t *budget) {
  const struct selection *s = p->scan.report.selection;
  const struct expansions *expansions = p->listing->expansions;
  const bool is_wrapped = selection_wraps_documents(s);
  if (!p->is_expanding) {
    if (!p->row.has_begun) {
      reading_digest_document(r, record, budget);
      digest_score(p, r);
      if (expansions != NULL && !is_wrapped) bytes_append_string(&r->text, "{\"document\":");
    }
    if (!selected_row_write(&p->row, s, record, seconds_until_expiry(record, x->response.clock_ms), &r->text,
                            budget))
      return false;
    if (expansions == NULL) return true;
    if (is_wrapped) object_reopen(&r->text);
    expander_begin(&p->expander, expansions, record, r);
  }
  p->is_expanding = !expander_step(&p->expander, r, x, budget);
  if (!p->is_expanding) bytes_append_string(&r->text, "}");
  return !p->is_expanding;
}

bool page_write(struct page *p, struct reading *r, const struct exchange *x, size_t *budget) {
  enum { ROWS_AHEAD = 8 }; /* the documents of a long page have left the cache */
  for (; p->written_n < p->rows_n; p->written_n++) {
    const bool has_begun_row = p->row.has_begun || p->is_expanding || p->joined.has_begun;
    if (!has_begun_row) {
      if (p->written_n == 0) p->text_from = r->text.n;
      /* A page that is too long ends between two rows, so it has at least one. */
      if (r->text.n - p->text_from >= PAGE_BYTES_MAX) break;
    }
    if (*budget == 0 || !reading_require_space(r)) return false;
    if (!has_begun_row) bytes_append_string(&r->text, p->written_n == 0 ? "[" : ",");
    if (p->written_n + ROWS_AHEAD < p->rows_n) reader_prefetch(p->rows[p->written_n + ROWS_AHEAD].document);
    p->row.score = p->rows[p->written_n].score;
    if (relations_extend_rows(p->listing->relations)) {
      const enum row_result result = write_joined_row(p, r, x, budget);
      if (result == ROW_MORE || r->has_failed) return false;
      if (result != ROW_WRITTEN) break;
    } else if (!write_row(p, p->rows[p->written_n].document, r, x, budget)) {
      return false;
    }
    x->call->usage.returned++;
  }
  if (page_next_after(p) != NULL) p->last = place_of_row(p, p->written_n - 1, budget);
  bytes_append_string(&r->text, p->written_n == 0 ? "[]" : "]");
  related_count_work(p->listing, x);
  return true;
}

uint64_t page_total(const struct page *p) {
  const uint64_t stored = p->scan.report.total;
  return p->overlay != NULL ? stored + p->overlay->matches_n - p->overlay->hidden.n : stored;
}

const struct place *page_next_after(const struct page *p) {
  const bool has_more =
      p->written_n > 0 && matches_so_far(p) > p->scan.report.selection->offset + p->written_n;
  return has_more ? &p->last : NULL;
}

/* Begins a cursor with its mark, if it needs one (query/selection.h). */
static void write_cursor_mark(const struct exchange *x, const struct page *p, struct bytes *out) {
  const struct scan_report *scan = &p->scan.report;
  if (scan->selection->query.puts_nulls_last) {
    bytes_append_string(out, NULLS_LAST_MARK);
    return;
  }
  if (may_have_older_nodes(x) && sort_forms_have_one_order(scan)) return;
  if (place_may_be_among_times(&scan->selection->query, page_next_after(p)))
    bytes_append_string(out, CURSOR_MARK);
}

void page_write_short_cursor(const struct exchange *x, const struct page *p, struct bytes *out) {
  write_cursor_mark(x, p, out);
  selection_write_short_cursor(p->scan.report.selection, page_next_after(p), out);
}

void page_write_cursor(const struct exchange *x, const struct page *p, struct bytes *out) {
  const struct query *query = &p->scan.report.selection->query;
  const struct place *last = page_next_after(p);
  write_cursor_mark(x, p, out);
  if (query_is_ranked(query))
    ranked_cursor_write(x, p, out);
  else if (query->keys_n > 0)
    order_write(query, last, out);
  else
    bytes_append_slice(out, last->id);
}

size_t page_memory_bytes(const struct page *p) {
  const struct selection *s = p->scan.report.selection;
  return scan_memory_bytes(&p->scan) + rows_capacity(s, p->rows_n) * row_bytes(s) +
         relations_run_bytes(p->listing->relations);
}

/* The kept matches grow by half. Once they are sorted, one step can turn all of them into rows. */
size_t page_growth_bytes(const struct page *p) {
  const struct scan_report *report = &p->scan.report;
  const size_t kept_bytes = report->kept_capacity < report->goal.first + report->ahead
                                ? report->kept_capacity / 2 * sizeof(struct ranked)
                                : 0;
  const size_t rows_n = (size_t)smaller_of(report->kept_capacity, report->selection->limit);
  const size_t rows_bytes = (rows_n - smaller_of(rows_n, p->rows_n)) * row_bytes(report->selection);
  return kept_bytes > rows_bytes ? kept_bytes : rows_bytes;
}

void page_close(struct page *p) {
  close_scan(&p->scan);
  expander_close(&p->expander);
  free(p->rows);
  free(p->values);
}

/* ---- Groups ---- */

void group_page_open(struct group_page *p, struct reading *r, const struct exchange *x,
                     struct slice collection, const struct list_parameters *listing) {
  const struct selection *s = &listing->selection;
  memset(p, 0, offsetof(struct group_page, scan));
  p->listing = listing;
  related_begin(listing, x, r->view, r);
  scan_open_view(
      &p->scan, r->view, replica_store(x->replica), collection, s,
      &(struct scan_goal){.first = UINT64_MAX, .is_unordered = true, .disabled = r->disabled_plans});
  groups_open(&p->groups, s->grouping, x->api->secret);
  const struct measures *measures = x->view->measures;
  groups_limit(&p->groups, s->offset, s->limit,
               measures != NULL ? measures->memory_max_bytes / API_CLIENTS_MEMORY_PART : 0);
  if (!relations_derive_in_scan(listing->relations)) p->walk = group_walk_new(&p->scan, &p->groups);
}

/* Adds the own matches, and subtracts the hidden ones. This comes before the walk, which may complete each
 * group at once. Returns false if the budget ran out. */
static bool group_overlay(struct group_page *p, const struct overlay *o, size_t *budget) {
  const size_t n = o->rows_n + (o->is_excluded ? 0 : o->hidden.n);
  for (; p->overlaid_n < n && p->groups.error.n == 0; p->overlaid_n++) {
    if (*budget == 0) return false;
    p->groups.subtracts = p->overlaid_n >= o->rows_n;
    const struct store_record *record = p->groups.subtracts ? o->hidden.at[p->overlaid_n - o->rows_n]
                                                            : o->rows.ranked[p->overlaid_n].document;
    if (!p->is_within) groups_begin_document(&p->groups, store_record_id(record), store_record_body(record));
    p->is_within = !groups_add_document(&p->groups, budget);
    if (p->is_within) return false;
  }
  p->groups.subtracts = false;
  return true;
}

/* Groups cannot start again, so their $has change the plan only before the first match. */
static bool narrow_groups(struct group_page *p, size_t *budget) {
  while (p->listing->relations != NULL && !p->is_narrowed) {
    if (*budget == 0) return false;
    p->is_narrowed = relations_narrow(p->listing->relations, &p->scan, budget) == NARROWING_NONE;
  }
  return true;
}

bool group_page_find(struct group_page *p, struct reading *r, const struct exchange *x, size_t *budget) {
  const struct selection *s = p->scan.report.selection;
  related_resume(p->listing, x);
  if (p->is_computed) return true;
  if (r->overlay != NULL && !group_overlay(p, r->overlay, budget)) return false;
  if (!search_check_scan(&p->scan, &r->error)) r->has_failed = true;
  if (r->has_failed || !narrow_groups(p, budget)) return false;
  const bool has_all = p->walk != NULL
                           ? group_walk_step(p->walk, budget)
                           : relations_scan_groups(p->listing->relations, &p->scan, &p->groups, budget);
  if (!related_require_values(p->listing, r) || !has_all) return false;
  if (p->groups.error.n == 0 && !groups_sort(&p->groups, budget)) return false;
  if (p->groups.error.n > 0) return reading_fail(r, "%s", bytes_text(&p->groups.error));
  p->first = smaller_of(s->offset, p->groups.order.n);
  p->end = p->first + smaller_of(s->limit, p->groups.order.n - p->first);
  p->is_computed = true;
  related_count_work(p->listing, x);
  relations_freeze(p->listing->relations);
  return true;
}

const struct group *group_page_take(struct group_page *p, size_t *budget) {
  const struct group *group = group_order_take(&p->groups.order, budget);
  const bool is_before_page = p->taken < p->first;
  p->taken++;
  return is_before_page ? NULL : group;
}

void group_append_json(const struct groups *groups, const struct group *group, struct bytes *out) {
  const struct grouping *grouping = groups->grouping;
  bytes_append_string(out, "{\"group\":{");
  for (size_t i = 0; i < grouping->columns_n; i++) {
    const struct group_column *column = &grouping->columns[i];
    char storage[U64_DIGITS_MAX];
    const struct slice value = group_value(grouping, group, i, storage);
    if (column->kind == COLUMN_COUNT) {
      bytes_append_string(out, "},\"count\":");
      bytes_append_slice(out, value);
      continue;
    }
    if (column->kind == COLUMN_GROUP && value.at == NULL) continue;
    if (i > 0 && column[-1].kind != column->kind)
      field_open_nested(out, column_types[column->kind].name, "{");
    if (out->data[out->n - 1] != '{') bytes_append_string(out, ",");
    bytes_append_slice(out, slice_of_bytes(&column->json_name));
    bytes_append_slice(out, value.at != NULL ? value : slice_of("null"));
    if (column->kind != COLUMN_GROUP && (i + 1 == grouping->columns_n || column[1].kind != column->kind))
      bytes_append_string(out, "}");
  }
  bytes_append_string(out, "}");
}

size_t group_page_memory_bytes(const struct group_page *p) {
  return scan_memory_bytes(&p->scan) + (p->walk != NULL ? group_walk_memory_bytes(p->walk) : 0) +
         groups_memory_bytes(&p->groups) + relations_run_bytes(p->listing->relations);
}

void group_page_close(struct group_page *p) {
  if (p->walk != NULL) group_walk_free(p->walk);
  groups_close(&p->groups);
  close_scan(&p->scan);
}
