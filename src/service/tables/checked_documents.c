#include "tables/checked_documents.h"

#include "schema/independent_fields.h"
#include "store/references.h"
#include "json/scan.h"

static bool is_settled(struct document_version schema) {
  return !schema.is_pending && stored_schema_parse(schema.body).filling.n == 0;
}

bool document_is_known_complete(const struct exchange *x, const struct store_record *document) {
  const struct document_version schema = replica_newest_schema(x->replica, store_record_collection(document));
  return is_settled(schema) && document->revision > schema.revision;
}

bool document_is_known_valid(const struct exchange *x, const struct store_record *document) {
  return document_is_known_complete(x, document) &&
         !store_may_have_nulled(replica_store(x->replica), document);
}

/* ---- New fields ---- */

bool new_fields_begin(struct new_fields *f, struct strict_schema *old, const struct exchange *x,
                      struct slice collection, const struct schema *wider, size_t *budget) {
  struct error ignored;
  const struct document_version stored = replica_newest_schema(x->replica, collection);
  const bool is_table = is_settled(stored) && stored_schema_is_table(stored.body);
  const enum schema_result loaded =
      is_table ? strict_schema_load(old, x, collection, budget, &ignored) : SCHEMA_INVALID;
  if (loaded == SCHEMA_MORE) return false;

  if (loaded == SCHEMA_VALID && schema_only_adds_fields(old->held.schema, wider, budget))
    *f = (struct new_fields){.since = stored.revision, .until = replica_applied(x->replica)};
  strict_schema_close(old);
  return true;
}

static bool covers(const struct new_fields *f, const struct exchange *x,
                   const struct store_record *document) {
  /* A longer document needs slices, and might get too many fields. */
  enum { BYTES_MAX = 64 * 1024 };
  const struct slice body = store_record_body(document);
  if (document->revision <= f->since || document->revision > f->until || body.n > BYTES_MAX) return false;

  /* New fields go before any white space at the end. A stored document has an id, so it is not empty. */
  return !scan_is_white(body.at[body.n - 2]) && !store_may_have_nulled(replica_store(x->replica), document);
}

void new_fields_learn(struct new_fields *f, const struct exchange *x, const struct store_record *document,
                      struct slice completed) {
  if (f->has_text || !covers(f, x, document)) return;
  const struct slice body = store_record_body(document);
  if (completed.n > 0) {
    if (completed.n < body.n || memcmp(completed.at, body.at, body.n - 1) != 0) return;
    bytes_append(&f->text, completed.at + body.n - 1, completed.n - body.n);
  }
  f->has_text = true;
}

bool new_fields_complete(const struct new_fields *f, const struct exchange *x,
                         const struct store_record *document, struct bytes *completed, size_t *budget) {
  enum { COPIED_PER_UNIT = 4 };
  const struct slice body = store_record_body(document);
  const size_t n = body.n + f->text.n;
  assert(completed->n == 0);
  if (!f->has_text || n > x->api->document_bytes_max || !covers(f, x, document)) return false;
  if (f->text.n == 0) return true;

  budget_spend(budget, n / COPIED_PER_UNIT);
  bytes_reserve(completed, n);
  bytes_append(completed, body.at, body.n - 1);
  bytes_append_slice(completed, slice_of_bytes(&f->text));
  bytes_append_string(completed, "}");
  return true;
}

void new_fields_close(struct new_fields *f) {
  bytes_close(&f->text);
  *f = (struct new_fields){0};
}
