/* Goes through the matches of a bulk update or delete (change.h) once before its first write. It refuses the
 * change if its filter takes a document by accident (reads/change_check.h), or if its patch fails on a match.
 * The dry run of an update is just this check.
 *
 * No ambiguity stops the change afterwards. But a patch may still fail on a document that was written since,
 * and neither unique values nor references are tried. */
#include "writes/change.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>

#include "api/leader.h"
#include "base/memory.h"
#include "filter/ambiguity.h"
#include "reads/related.h"
#include "reads/related_change.h"
#include "reads/shapes.h"

enum { NAMED_FAILURES_MAX = 10, MATCH_UNITS = 32 };

struct checking {
  struct change_check *filter; /* owned; NULL while the change's first scan collects matches */
  bool reads_collected;        /* the matches are those that this scan has left in `matches` */
  bool only_counts;            /* the check's own scan finds an ambiguous match by itself */
  struct related_check related;
  bool tries_patch;
  bool sets_plain_values;   /* see the function of that name */
  uint64_t schema_revision; /* of the collection's schema, when the check began */

  const struct store_record *match; /* the current one, or NULL between two */
  bool has_passed_filter;           /* only its patch is left to try */
  uint64_t matches_n;               /* before the current one */

  struct error first_failure;        /* valid if the change has `failed_n` */
  struct store_record *first_failed; /* a reference to its document, or NULL */
};

/* ---- What must be checked ---- */

static struct document_version schema_of(const struct exchange *x, const struct change_job *c) {
  return replica_newest_schema(x->replica, slice_of_bytes(&c->collection));
}

/* Returns true for a merge patch that only sets or removes top-level fields, whatever these hold. Only a
 * schema can make it fail, or a document's limits. If those stop it, it can be sent again without harm. */
static bool sets_plain_values(const struct change_job *c) {
  const struct slice patch = slice_of_bytes(&c->patch);
  struct slice name, value;
  if (c->writer.patch_kind != JSON_MERGE_PATCH || json_type(patch) != JSON_OBJECT) return false;
  for (struct json_cursor cursor = json_open(patch); json_next_member(&cursor, &name, &value);) {
    /* A dotted name needs a document that has it, and an escape may spell a dot or "id". */
    const bool may_be_refused = slice_is(name, "\"id\"") || memchr(name.at, '.', name.n) != NULL ||
                                memchr(name.at, '\\', name.n) != NULL;
    if (may_be_refused || json_type(value) == JSON_OBJECT) return false;
  }
  return true;
}

static bool must_try_patch(const struct exchange *x, const struct change_job *c) {
  if (change_is_delete(c)) return false;
  x->call->units += c->patch.n / 4;
  return c->is_dry_run || schema_of(x, c).body.n > 0 || !sets_plain_values(c);
}

bool change_needs_check(const struct exchange *x, const struct change_job *c) {
  if (c->is_claim) return false;
  return c->selection->query.ambiguities != 0 || related_check_is_needed(list_parameters_of(x)) ||
         must_try_patch(x, c);
}

/* ---- Beginning and ending ---- */

static void begin_check(struct exchange *x, struct change_job *c) {
  struct checking *k = c->checking = memory_zalloc(sizeof *k);
  k->tries_patch = must_try_patch(x, c);
  k->sets_plain_values = k->tries_patch && sets_plain_values(c);
  k->schema_revision = schema_of(x, c).revision;
  /* Where only ranges are ambiguous, a scan that only counts reads no document that is beyond doubt. */
  k->only_counts = !k->tries_patch && c->limit == UINT64_MAX &&
                   (c->selection->query.ambiguities & ~(unsigned)AMBIGUITIES_OF_RANGES) == 0;
  c->writer.only_tries = true;
  /* With a limit, the change may reach documents that the check has not. */
  c->checked_revision = c->limit == UINT64_MAX ? replica_applied(x->replica) : 0;
}

/* Opens the check's own scan, unless the change has collected all its matches. */
static void open_matches(struct exchange *x, struct change_job *c) {
  struct checking *k = c->checking;
  const struct store *store = replica_store(x->replica);
  const struct slice collection = slice_of_bytes(&c->collection);
  struct store_view *view = store_view_take_documents(store);
  change_begin_scan_run(x, c, view);
  k->filter = change_check_new(&ensure_list_parameters(x)->selection.query, view, collection);
  change_check_add_patch(k->filter, x, slice_of_bytes(&c->patch));
  k->reads_collected = c->is_exhausted || c->matches.n == c->limit;
  if (k->reads_collected) {
    c->paused_view = view;
    return;
  }

  const bool is_sorted = c->selection->query.keys_n > 0, counts = change_may_sort_too_many(c);
  struct scan_goal goal = {.first = counts ? SELECTION_SORTED_MAX : c->limit,
                           .counts = counts,
                           .is_unordered = c->limit == UINT64_MAX && !is_sorted,
                           .is_long = is_sorted && !counts};
  if (k->only_counts)
    goal = (struct scan_goal){.first = 1, .counts = true, .only_counts = true, .ends_at_ambiguity = true};
  scan_open_view(&c->scan, view, store, collection, c->selection, &goal);
  c->is_scanning = true;
}

void change_close_checking(struct change_job *c) {
  if (c->checking == NULL) return;
  related_check_close(&c->checking->related);
  change_check_free(c->checking->filter);
  store_record_unref(c->checking->first_failed);
  free(c->checking);
  c->checking = NULL;
}

static void end_check(struct exchange *x, struct change_job *c) {
  change_close_checking(c);
  change_close_scan(x->replica, c);
  if (c->writer.n > 0) writer_drop_next(&c->writer);
  c->writer.only_tries = false;
}

/* Forgets all that the check has found, so that it begins again after the filter is bound. */
static void restart_check(struct exchange *x, struct change_job *c) {
  end_check(x, c);
  change_discard_candidates(x->replica, c);
  c->is_exhausted = false;
  c->after.n = c->failures.n = c->failed_n = 0;
  c->phase = PHASE_BINDING;
}

size_t change_checking_memory_bytes(const struct change_job *c) {
  const struct checking *k = c->checking;
  if (k == NULL) return c->failures.capacity;
  return c->failures.capacity + sizeof *k + change_check_memory_bytes(k->filter) +
         related_check_memory_bytes(&k->related);
}

/* ---- One match ---- */

static void note_failure(struct change_job *c, const struct write *write, const struct error *error) {
  if (++c->failed_n > NAMED_FAILURES_MAX) return;
  if (c->failed_n == 1) {
    c->checking->first_failure = *error;
    c->checking->first_failed = store_record_ref(write->base);
  } else {
    bytes_append_string(&c->failures, ",");
  }
  error_append_json(error, &c->failures);
  field_string(&c->failures, "id", write->id);
  bytes_append_string(&c->failures, "}");
}

/* A failure of the patch is only counted. The check refuses at once if the node lacks memory for it. */
static enum check_verdict try_patch(struct exchange *x, struct change_job *c, size_t *budget,
                                    struct error *error) {
  const struct checking *k = c->checking;
  struct bulk_writer *w = &c->writer;
  if (w->n == 0) {
    const bool has_no_rules = schema_of(x, c).body.n == 0;
    const bool has_room = k->match->body_bytes + c->patch.n <= x->api->document_bytes_max;
    if (k->sets_plain_values && has_room && (has_no_rules || writer_knows_values_fit(w, x, k->match)))
      return CHECK_PASSES;
    change_add_trial(x, c, k->match, k->reads_collected && !c->is_dry_run ? k->matches_n + 1 : 0);
  }

  enum writer_status status = WRITER_MORE;
  while (status == WRITER_MORE && w->n > 0) {
    if (*budget == 0) return CHECK_MORE;
    status = writer_prepare(w, x, budget, error);
  }
  if (w->n == 0) return CHECK_PASSES;

  assert(status == WRITER_BAD_PATCH || status == WRITER_VIOLATION);
  if (error->problem == PROBLEM_BUSY) return CHECK_REFUSES;
  note_failure(c, writer_next(w), error);
  writer_drop_next(w);
  return CHECK_PASSES;
}

static enum check_verdict check_match(struct exchange *x, struct change_job *c, size_t *budget,
                                      struct error *error) {
  struct checking *k = c->checking;
  if (!k->has_passed_filter) {
    const enum check_verdict verdict =
        change_check_match(k->filter, replica_store(x->replica), k->match, budget, error);
    if (verdict != CHECK_PASSES) return verdict;
  }
  k->has_passed_filter = true;
  const enum check_verdict verdict = k->tries_patch ? try_patch(x, c, budget, error) : CHECK_PASSES;
  if (verdict != CHECK_PASSES) return verdict;

  budget_spend(budget, MATCH_UNITS);
  k->match = NULL;
  k->has_passed_filter = false;
  k->matches_n++;
  return CHECK_PASSES;
}

/* ---- All matches ---- */

/* Sets the check's next match. */
static enum scan_result find_match(struct exchange *x, struct change_job *c, size_t *budget) {
  struct checking *k = c->checking;
  if (k->reads_collected) {
    if (k->matches_n == c->matches.n) return SCAN_END;
    k->match = *(struct store_record **)queue_at(&c->matches, k->matches_n);
    return SCAN_MATCH;
  }

  const struct scan_report *report = &c->scan.report;
  if (report->has_ended) return SCAN_END;
  const enum scan_result found = change_scan_next(x, c, budget);
  shape_count_scan(x, &c->scan);
  if (!k->only_counts && found == SCAN_MATCH) k->match = report->record;
  if (found == SCAN_END && report->ambiguity.condition != NULL) k->match = report->record;
  return k->match != NULL ? SCAN_MATCH : found == SCAN_END ? SCAN_END : SCAN_MORE;
}

static enum api_action refuse_patch(struct exchange *x, struct change_job *c) {
  /* The failures may come from a schema that is new, or that will never be committed. */
  const struct document_version schema = schema_of(x, c);
  if (schema.is_pending || schema.revision != c->checking->schema_revision) {
    struct error error;
    restart_check(x, c);
    if (!schema.is_pending) return API_WORKING;
    return leader_can_write(x->view, &error) ? change_await(x, c, AWAITED_ENTRY)
                                             : change_fail(x, c, NULL, &error);
  }

  struct error error = c->checking->first_failure;
  struct store_record *document = store_record_ref(c->checking->first_failed);
  const struct slice id = store_record_id(document);
  const uint64_t matches_n = c->checking->matches_n;
  /* The cause is cut, so that it fits into PROBLEM_DETAIL_BYTES_MAX behind the counts and a usual id. */
  snprintf(error.detail, sizeof error.detail,
           "Nothing was changed: the patch fails for %s of %s matches. For the document \"%.*s\": %.640s",
           GROUPED(c->failed_n), GROUPED(matches_n), (int)id.n, id.at, c->checking->first_failure.detail);
  end_check(x, c);
  const enum api_action action = change_fail(x, c, document, &error);
  store_record_unref(document);
  return action;
}

static enum api_action finish_check(struct exchange *x, struct change_job *c) {
  if (c->failed_n > 0) return refuse_patch(x, c);

  /* A count ends at its first ambiguity. If that has proved harmless, its mark is gone, and the count starts
   * again. */
  if (c->checking->only_counts && c->checking->matches_n > 0) {
    restart_check(x, c);
    return API_WORKING;
  }

  const uint64_t matches_n = c->checking->matches_n;
  end_check(x, c);
  if (c->is_dry_run && !change_is_delete(c)) {
    c->progress->changed_n = matches_n;
    return change_begin_response(x, c);
  }
  query_drop_ambiguities(&ensure_list_parameters(x)->selection.query, NULL, AMBIGUITIES_OF_COLLECTIONS);
  c->phase = PHASE_CHANGING;
  return API_WORKING;
}

enum api_action change_check_step(struct exchange *x, struct change_job *c, size_t *budget) {
  assert(c->phase == PHASE_CHECKING && c->is_current && !c->is_claim && !c->progress->has_effect);
  const bool is_first_step = c->checking == NULL;
  if (is_first_step) begin_check(x, c);
  struct checking *k = c->checking;
  struct error error;

  /* The change's own first scan goes ahead. Mostly it collects all matches, and then no other is needed. */
  if (k->filter == NULL) {
    const bool collects = !k->only_counts && change_collects_matches(c) && (is_first_step || c->is_scanning);
    if (collects) return change_scan_step(x, c, budget);
    open_matches(x, c);
  }

  /* The documents that a $has reads come before the first match. */
  const struct list_parameters *listing = list_parameters_of(x);
  struct store_view *view = k->reads_collected ? c->paused_view : c->scan.report.view;
  related_resume(listing, x);
  enum check_verdict verdict = related_check_step(&k->related, listing, x, view, budget, &error);

  if (verdict == CHECK_PASSES && k->match == NULL) {
    const enum scan_result found = find_match(x, c, budget);
    if (found != SCAN_MATCH) return found == SCAN_END ? finish_check(x, c) : API_WORKING;
    if (!k->reads_collected && !k->only_counts && !change_require_sortable(x, c)) return API_RESPONDED;
  }
  if (verdict == CHECK_PASSES) verdict = check_match(x, c, budget, &error);
  if (verdict != CHECK_REFUSES) return API_WORKING;

  /* The patch's failures so far are not the cause. */
  c->failed_n = 0;
  end_check(x, c);
  return change_fail(x, c, NULL, &error);
}
