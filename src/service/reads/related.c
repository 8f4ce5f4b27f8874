#include "reads/related.h"

#include "api/access.h"
#include "api/job.h"
#include "reads/shapes.h"
#include "tables/body_path.h"

bool related_check_access(const struct list_parameters *listing, const struct exchange *x,
                          struct error *error) {
  const struct relations *all = related_parts(listing);
  for (size_t i = 1; all != NULL && i < all->n; i++) {
    const struct slice collection = part_collection(all->parts[i]);
    if (!body_path_validate(collection, (struct slice){0}, error) ||
        !access_check(x, NEED_READ, collection, error))
      return false;
  }
  return true;
}

void related_begin(const struct list_parameters *listing, const struct exchange *x, struct store_view *view,
                   const struct reading *r) {
  enum { SPARE_PART = 8 }; /* of a request's memory; a map may double beyond it, and a part has two */
  if (related_parts(listing) == NULL) return;
  relations_begin(listing->relations,
                  &(struct run_options){.view = view,
                                        .disabled_plans = r != NULL ? r->disabled_plans : 0,
                                        .spare_bytes = job_bytes_max(x) / SPARE_PART,
                                        .memory_bytes = job_bytes_max(x),
                                        .streams = r == NULL,
                                        .judges_writes = r != NULL && r->is_for_checks});
}

void related_resume(const struct list_parameters *listing, const struct exchange *x) {
  if (related_parts(listing) != NULL) relations_use_store(listing->relations, replica_store(x->replica));
}

bool related_require_values(const struct list_parameters *listing, struct reading *r) {
  const char *error = relations_error(related_parts(listing));
  return error == NULL || reading_fail(r, "%s", error);
}

void related_count_work(const struct list_parameters *listing, const struct exchange *x) {
  const struct relations *all = related_parts(listing);
  for (size_t i = 1; all != NULL && i < all->n; i++) {
    const struct part_report report = part_report(all->parts[i]);
    const struct slice collection = part_collection(all->parts[i]);
    x->call->usage.examined += report.examined;
    if (report.index.n > 0) shape_count_index_use(x, collection, report.index);
    if (report.scanned_index.n > 0) shape_count_index_use(x, collection, report.scanned_index);
  }
}

enum row_result related_write_row(struct related_row *state, const struct list_parameters *listing,
                                  struct joined_row row, bool is_first, struct reading *r, size_t *budget) {
  if (!state->has_begun) *state = (struct related_row){.text_from = r->text.n, .digest = r->digest};
  /* A very long document begins a page of its own. That must not depend on the request's other reads, since a
   * check repeats this read alone. */
  row.out_bytes_max = is_first ? READING_BYTES_MAX : state->text_from + READING_BYTES_MAX / 2;
  row.versions = r->has_digest ? &r->versions : NULL;
  const enum row_result result = relations_write_row(listing->relations, &row, &r->text, budget);
  if (r->versions.n > 0) crypto_hash_sha256_update(&r->digest, r->versions.data, r->versions.n);
  r->versions.n = 0;
  state->has_begun = result == ROW_MORE;
  if (!related_require_values(listing, r)) return ROW_MORE;
  if (r->text.n > READING_BYTES_MAX) {
    reading_fail(r,
                 "With its joins, the response would be larger than %d MiB. Give the joins a limit or "
                 "fields, or ask for fewer documents.",
                 READING_BYTES_MAX / 1024 / 1024);
    return ROW_MORE;
  }
  if (result == ROW_MORE || result == ROW_WRITTEN) return result;
  r->text.n = state->text_from;
  r->digest = state->digest;
  if (is_first)
    reading_fail(r,
                 "The joins of one document would return more than %s documents. Give them a limit or a "
                 "filter, or use count.",
                 GROUPED(RELATION_DOCUMENTS_MAX));
  return result;
}
