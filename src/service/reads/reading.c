#include "reads/reading.h"

#include <endian.h>
#include <stdarg.h>
#include <stdio.h>

#include "api/job.h"

void reading_open(struct reading *r, const struct exchange *x) {
  r->view = store_view_take_documents(replica_store(x->replica));
  r->disabled_plans = x->api->disabled_plans;
  job_borrow_view(x, r->view);
}

void reading_free_view(struct reading *r, struct replica *replica) {
  if (r->view != NULL) job_free_store_view(replica, r->view);
  r->view = NULL;
  advisor_free(r->advisor);
  r->advisor = NULL;
}

void reading_close(struct reading *r, struct replica *replica) {
  reading_free_view(r, replica);
  bytes_close(&r->text);
  bytes_close(&r->versions);
}

const struct store_record *reading_schema(const struct reading *r, const struct exchange *x,
                                          struct slice collection) {
  return store_view_get(r->view, replica_store(x->replica), slice_of(SCHEMAS_COLLECTION), collection);
}

bool reading_fail(struct reading *r, const char *detail, ...) {
  va_list arguments;
  r->has_failed = true;
  r->error = (struct error){.problem = PROBLEM_INVALID_PARAMETER};
  va_start(arguments, detail);
  vsnprintf(r->error.detail, sizeof r->error.detail, detail, arguments);
  va_end(arguments);
  return false;
}

bool reading_require_space(struct reading *r) {
  return r->text.n <= READING_BYTES_MAX ||
         reading_fail(
             r,
             "The response would be larger than %d MiB. Ask for fewer documents or expansions in one "
             "request, or choose fields.",
             READING_BYTES_MAX / 1024 / 1024);
}

size_t reading_memory_bytes(const struct reading *r) {
  return r->text.capacity + r->versions.capacity + advisor_memory_bytes(r->advisor);
}

size_t reading_growth_bytes(const struct reading *r) {
  const bool may_double = r->text.capacity - r->text.n < r->text.capacity / 4;
  return may_double ? r->text.capacity : r->text.n;
}

enum api_action reading_send(struct reading *r, struct exchange *x, size_t *budget) {
  /* One turn can copy this much. It is more than any page without expansions, so those have a Content-Length.
   */
  enum { WHOLE_BYTES_MAX = 6 * 1024 * 1024, COPIED_PER_UNIT = 16 };
  if (r->text.n <= WHOLE_BYTES_MAX || x->response.head_only) {
    response_end_json(&x->response, &r->text);
    return API_RESPONDED;
  }
  if (!x->call->streams) response_begin_stream(&x->response, "application/json");
  x->call->streams = true;
  const size_t n = smaller_of(r->text.n - r->sent_bytes, API_STREAM_BYTES);
  http_response_chunk(x->response.out, (struct slice){(const char *)r->text.data + r->sent_bytes, n},
                      x->response.http_1_0);
  budget_spend(budget, n / COPIED_PER_UNIT);
  r->sent_bytes += n;
  return r->sent_bytes < r->text.n ? API_WORKING : response_end_stream(&x->response);
}

/* ---- The etag ---- */

void reading_begin_etag(struct reading *r) {
  r->has_digest = true;
  crypto_hash_sha256_init(&r->digest);
}

void reading_digest_number(struct reading *r, uint64_t number) {
  const uint64_t bytes = htole64(number);
  if (r->has_digest) crypto_hash_sha256_update(&r->digest, (const uint8_t *)&bytes, sizeof bytes);
}

void reading_digest_text(struct reading *r, struct slice text, size_t *budget) {
  enum { TEXT_UNITS = 32, UNITS_PER_BYTE = 2 };
  if (!r->has_digest) return;
  reading_digest_number(r, text.n);
  crypto_hash_sha256_update(&r->digest, (const uint8_t *)text.at, text.n);
  budget_spend(budget, TEXT_UNITS + text.n * UNITS_PER_BYTE);
}

void reading_digest_document(struct reading *r, const struct store_record *record, size_t *budget) {
  if (!r->has_digest) return;
  reading_digest_text(r, record != NULL ? store_record_id(record) : slice_of(""), budget);
  reading_digest_number(r, record != NULL ? record->revision : 0);
}

void reading_end_etag(struct reading *r) {
  uint8_t digest[crypto_hash_sha256_BYTES];
  crypto_hash_sha256_final(&r->digest, digest);
  r->has_digest = false;
  field_name(&r->text, "etag");
  if (r->overlay != NULL) {
    bytes_append_string(&r->text, "null");
    return;
  }
  sodium_bin2hex(r->etag, sizeof r->etag, digest, READING_ETAG_DIGITS / 2);
  bytes_append_string(&r->text, "\"\\\"");
  bytes_append(&r->text, r->etag, READING_ETAG_DIGITS);
  bytes_append_string(&r->text, "\\\"\"");
}
