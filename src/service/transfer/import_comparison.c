#include "transfer/import_comparison.h"

#include "store/field_index.h"
#include "store/unique.h"

enum { RECORD_UNITS = 64 };

/* True if a caseless index has only fields of the key, as for an upsert. */
static bool ignores_case(const struct json_paths *key, const struct store *store, struct slice collection) {
  struct enforced_index index;
  for (size_t position = 0; store_next_enforced_index(store, collection, &position, &index);) {
    size_t shared_n = 0;
    for (size_t i = 0; i < index.fields_n; i++)
      for (size_t j = 0; j < key->n; j++)
        if (json_path_equal(&index.fields[i], &key->paths[j])) shared_n++;
    if (shared_n == index.fields_n && uniqueness_ignores_case(index.kind)) return true;
  }
  return false;
}

void import_comparison_open(struct import_comparison *c, struct csv *csv, const struct store *store,
                            struct slice collection) {
  /* The request has been validated, so `by` has the form of an index's name. */
  struct slice fields[INDEX_FIELDS_MAX];
  const size_t fields_n = csv->options.by != NULL ? index_name_fields(slice_of(csv->options.by), fields) : 0;
  for (size_t i = 0; i < fields_n; i++) json_paths_add(&c->key, fields[i]);

  const struct csv_key key = {c->key.n > 0 ? &c->key : NULL, ignores_case(&c->key, store, collection)};
  c->csv = csv_comparison_new(csv, key, store_count(store, collection));
}

/* Takes the next few documents of the collection. Returns false at its end. */
static bool walk(struct import_comparison *c, const struct store *store, struct slice collection,
                 size_t *budget) {
  struct store_record *const *records;
  const size_t n = store_records_after(store, collection, slice_of_bytes(&c->after), &records);
  size_t taken_n = 0;
  for (; taken_n<n && * budget> 0; taken_n++) {
    if (!slice_equal(store_record_collection(records[taken_n]), collection)) return false;
    budget_spend(budget, RECORD_UNITS);
    csv_comparison_take(c->csv, store_record_body(records[taken_n]), budget);
  }
  if (taken_n == 0) return false;

  c->passed_n += taken_n;
  c->after.n = 0;
  bytes_append_slice(&c->after, store_record_id(records[taken_n - 1]));
  return true;
}

/* Takes the document of the next row. Returns false after the last row. */
static bool look_up(struct import_comparison *c, const struct store *store, struct slice collection,
                    size_t *budget) {
  struct slice ids[CSV_KEY_FIELDS_MAX];
  const enum csv_step step = csv_comparison_next_key(c->csv, ids, budget);
  if (step != CSV_DOCUMENT) return step == CSV_MORE;

  budget_spend(budget, RECORD_UNITS);
  const struct store_record *record = store_get(store, collection, ids[0]);
  if (record != NULL) csv_comparison_take(c->csv, store_record_body(record), budget);
  return true;
}

static bool needs_scan(const struct import_comparison *c) {
  return csv_comparison_lacks_keys(c->csv) || csv_comparison_lacks_values(c->csv) ||
         (c->key.n > 0 && csv_comparison_lacks_matches(c->csv));
}

bool import_comparison_step(struct import_comparison *c, const struct store *store, struct slice collection,
                            size_t *budget) {
  while (*budget > 0 && c->stage != COMPARISON_DONE) {
    switch (c->stage) {
    case COMPARISON_READS_KEYS:
      if (csv_comparison_read_keys(c->csv, budget)) c->stage = COMPARISON_SAMPLES;
      break;
    case COMPARISON_SAMPLES:
      if (!walk(c, store, collection, budget))
        c->stage = COMPARISON_DONE;
      else if (c->passed_n >= CSV_SAMPLE_DOCUMENTS)
        c->stage = COMPARISON_LOOKS_UP;
      break;
    case COMPARISON_LOOKS_UP:
      /* If all rows find their documents, a small file needs no scan of a large collection. */
      if (c->key.n > 0 || !csv_comparison_lacks_matches(c->csv) || !look_up(c, store, collection, budget))
        c->stage = COMPARISON_SCANS;
      break;
    case COMPARISON_SCANS:
      if (!needs_scan(c) || !walk(c, store, collection, budget)) c->stage = COMPARISON_DONE;
      break;
    case COMPARISON_DONE:
      break;
    }
  }
  if (c->stage != COMPARISON_DONE) return false;
  csv_comparison_apply(c->csv);
  return true;
}

void import_comparison_close(struct import_comparison *c) {
  csv_comparison_free(c->csv);
  json_paths_close(&c->key);
  bytes_close(&c->after);
}
