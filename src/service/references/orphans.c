#include "references/orphans.h"

enum {
  ORPHANS_LISTED_MAX = 10,
  CHILD_UNITS = 256, /* cost of fetching a document and its parent, as bytes of JSON parsed */
};

void orphan_search_begin(struct orphan_search *s, const struct exchange *x, const struct reference *r) {
  orphan_search_close(s, x->replica);
  s->collection = r->collection;
  s->to = r->to;
  json_paths_add(&s->paths, r->field);
  s->view = store_view_take_records(replica_store(x->replica));
  job_borrow_view(x, s->view);
}

/* Returns false behind the collection's last document. */
static bool begin_document(struct orphan_search *s) {
  if (s->records_n == 0) {
    const struct slice after = s->document != NULL ? store_record_id(s->document) : (struct slice){0};
    s->records_n = store_view_records_after(s->view, s->collection, after, &s->records);
  }
  if (s->records_n == 0 || !slice_equal(store_record_collection(*s->records), s->collection)) return false;
  s->document = *s->records++;
  s->records_n--;
  json_finder_begin(&s->finder, &s->paths, json_trim(store_record_body(s->document)));
  return true;
}

static bool is_orphan(struct orphan_search *s, const struct store *store) {
  const enum reference_value value = reference_id_of_value(s->finder.found[0], &s->parent_id);
  if (value != REFERENCE_ID) return value == REFERENCE_INVALID;
  return store_view_get(s->view, store, s->to, slice_of_bytes(&s->parent_id)) == NULL;
}

static void count_orphan(struct orphan_search *s) {
  s->orphans_n++;
  if (s->orphans_n > ORPHANS_LISTED_MAX) return;
  bytes_append_string(&s->listed, s->listed.n > 0 ? ",{" : "{");
  field_string(&s->listed, "id", store_record_id(s->document));
  bytes_append_string(&s->listed, "}");
}

bool orphan_search_step(struct orphan_search *s, const struct exchange *x, size_t *budget) {
  while (*budget > 0) {
    if (!s->is_within && !begin_document(s)) {
      job_free_store_view(x->replica, s->view);
      s->view = NULL;
      return true;
    }
    s->is_within = !json_finder_step(&s->finder, budget);
    if (s->is_within) continue;
    budget_spend(budget, CHILD_UNITS);
    if (is_orphan(s, replica_store(x->replica))) count_orphan(s);
  }
  return false;
}

void orphan_search_append_fields(const struct orphan_search *s, struct bytes *out) {
  if (s->orphans_n == 0) return;
  field_u64(out, "orphans", s->orphans_n);
  field_open_nested(out, "documents", "[");
  bytes_append_slice(out, slice_of_bytes(&s->listed));
  bytes_append_string(out, "]");
}

void orphan_search_close(struct orphan_search *s, struct replica *replica) {
  if (s->view != NULL) job_free_store_view(replica, s->view);
  json_paths_close(&s->paths);
  bytes_close(&s->parent_id);
  bytes_close(&s->listed);
  *s = (struct orphan_search){0};
}
