#include "query/selection.h"

#include <sodium.h>
#include <stdlib.h>

/* A short cursor is a tilde, the digest in hexadecimal, and the id. */
enum { SHORT_CURSOR_HEAD_BYTES = 1 + 2 * crypto_shorthash_BYTES };

bool place_may_be_among_times(const struct query *query, const struct place *place) {
  /* A time and its conversion both begin with a digit, and so does any string between them. */
  for (size_t i = 0; i < query->keys_n; i++) {
    const struct slice value = place->values[i];
    if (value.at == NULL || json_type(value) != JSON_STRING || order_key_has_ids(query, i)) continue;
    if ((value.at[1] >= '0' && value.at[1] <= '9') || value.at[1] == '\\') return true;
  }
  return false;
}

bool selection_set_after(struct selection *s, struct slice after) {
  const char *mark = s->query.puts_nulls_last ? NULLS_LAST_MARK : CURSOR_MARK;
  const size_t mark_bytes = strlen(mark);
  s->has_marked_cursor =
      s->query.keys_n > 0 && after.n > mark_bytes && memcmp(after.at, mark, mark_bytes) == 0;
  if (s->query.puts_nulls_last && after.n > 0 && !s->has_marked_cursor) return false;
  if (s->has_marked_cursor) after = (struct slice){after.at + mark_bytes, after.n - mark_bytes};

  bytes_append_slice(&s->after, after);
  s->has_short_cursor = s->query.keys_n > 0 && after.n > SHORT_CURSOR_HEAD_BYTES && after.at[0] == '~';
  if (s->has_short_cursor) {
    s->after_place.id = (struct slice){(const char *)s->after.data + SHORT_CURSOR_HEAD_BYTES,
                                       after.n - SHORT_CURSOR_HEAD_BYTES};
    return true;
  }
  if (s->query.keys_n > 0 && after.n > 0)
    return order_read(&s->query, slice_of_bytes(&s->after), &s->after_place, &s->after_id);
  s->after_place.id = slice_of_bytes(&s->after);
  return true;
}

void selection_set_ranked_after(struct selection *s, const struct search_cursor *cursor) {
  bytes_append_slice(&s->after, cursor->id);
  s->after_place = (struct place){.id = slice_of_bytes(&s->after), .score = cursor->score};
  s->statistics = cursor->statistics;
}

void selection_write_short_cursor(const struct selection *s, const struct place *place, struct bytes *out) {
  static const uint8_t no_key[crypto_shorthash_KEYBYTES]; /* the next page may come from another node */
  uint8_t digest[crypto_shorthash_BYTES];
  struct bytes whole = {0};
  order_write(&s->query, place, &whole);
  crypto_shorthash(digest, whole.data, whole.n, no_key);
  bytes_close(&whole);
  bytes_append_string(out, "~");
  for (size_t i = 0; i < sizeof digest; i++) bytes_printf(out, "%02x", digest[i]);
  bytes_append_slice(out, place->id);
}

void selection_close(struct selection *s) {
  query_close(&s->query);
  if (s->grouping != NULL) grouping_close(s->grouping);
  free(s->grouping);
  free(s->match);
  bytes_close(&s->after);
  bytes_close(&s->after_id);
}

/* Writes the fields that come before a wrapped document, if any. The first of them opens the object. */
static void write_wrapper_fields(const struct selected_row *row, const struct selection *s,
                                 const struct store_record *record, uint64_t expires_in_s,
                                 struct bytes *out) {
  if (s->with_revision) {
    bytes_append_string(out, "{\"revision\":");
    bytes_append_u64(out, record->revision);
  }
  if (s->with_expiry) {
    char digits[U64_DIGITS_MAX];
    bytes_append_string(out, s->with_revision ? ",\"expires_in\":" : "{\"expires_in\":");
    bytes_append_slice(out, expires_in_s > 0 ? slice_of_u64(expires_in_s, digits) : slice_of("null"));
  }
  if (s->with_score)
    bytes_printf(out, "%c\"score\":%.9g", s->with_revision || s->with_expiry ? ',' : '{', (double)row->score);
}

bool selected_row_write(struct selected_row *row, const struct selection *s,
                        const struct store_record *record, uint64_t expires_in_s, struct bytes *out,
                        size_t *budget) {
  enum { ROW_UNITS = 32, COPIED_PER_UNIT = 16 };
  const struct slice body = store_record_body(record);
  const bool is_wrapped = selection_wraps_documents(s);
  if (!row->has_begun) {
    write_wrapper_fields(row, s, record, expires_in_s, out);
    if (is_wrapped) bytes_append_string(out, ",\"document\":");
    if (s->query.fields.n > 0) json_finder_begin(&row->finder, &s->query.fields, body);
    row->has_begun = true;
  }
  if (s->query.fields.n == 0) {
    bytes_append_slice(out, body);
    budget_spend(budget, body.n / COPIED_PER_UNIT);
  } else if (!json_finder_copy(&row->finder, out, budget))
    return false;
  if (is_wrapped) bytes_append_string(out, "}");
  budget_spend(budget, ROW_UNITS);
  row->has_begun = false;
  return true;
}
