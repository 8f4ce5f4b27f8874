#include "loader/stored_documents.h"

#include "client/reply.h"
#include "csv/comparison.h"

#include <ctype.h>

enum {
  PAGE_DOCUMENTS = 10000,
  LOOK_UP_KEYS = 2000,
  LOOK_UP_BYTES = 256 * 1024,
  LOOK_UP_COST = 4, /* a look-up costs about as much as a pass over this many documents */
};
_Static_assert((int)INDEX_FIELDS_MAX <= (int)CSV_KEY_FIELDS_MAX, "a comparison takes the key of any index");

struct fetch {
  struct import_target *target;
  struct csv_comparison *comparison;
  const struct import_key *key; /* NULL: the rows have ids */
  size_t key_fields_n;
};

/* Returns the name of a field of the key as a JSON string. */
static struct slice name_of_key_field(const struct fetch *f, size_t i) {
  return f->key != NULL ? slice_of_bytes(&f->key->fields[i].quoted) : slice_of("\"id\"");
}

/* ---- Reads ---- */

static void take_page(const struct fetch *f, struct slice page) {
  struct slice document;
  for (struct json_cursor rest = elements_of(page, "documents"); json_next_element(&rest, &document);)
    if (json_type(document) == JSON_OBJECT) csv_comparison_take(f->comparison, document, &(size_t){SIZE_MAX});
}

/* Takes all pages of a list. `selection` has further fields of the read, each behind a comma. */
static bool take_list(const struct fetch *f, struct slice selection) {
  struct bytes read = {0}, after = {0};
  struct slice page;
  do {
    read.n = 0;
    bytes_printf(&read, "\"limit\":%d", PAGE_DOCUMENTS);
    if (after.n > 0) bytes_printf(&read, ",\"after\":%s", bytes_text(&after));
    bytes_append_slice(&read, selection);
    page = import_read_list(f->target, slice_of_bytes(&read));
    take_page(f, page);

    after.n = 0;
    if (json_type(field_of(page, "next")) == JSON_STRING) bytes_append_slice(&after, field_of(page, "next"));
  } while (after.n > 0);
  bytes_close(&read);
  bytes_close(&after);
  return json_type(page) != JSON_NULL;
}

/* False if a node might refuse the JSON pointer in a read, or take it for something else. */
static bool can_be_named(struct slice pointer) {
  enum { BYTES_MAX = 100 }; /* a rough choice; a longer name only makes the read fetch more */
  for (size_t i = 0; i < pointer.n; i++)
    if (pointer.at[i] == '*' || pointer.at[i] == ',' || iscntrl((uint8_t)pointer.at[i])) return false;
  return pointer.n <= BYTES_MAX;
}

/* Appends the selection of the key, and with `has_values` of the columns' fields. Where a node might not take
 * them all, it appends nothing, so that whole documents come. */
static void select_fields(const struct fetch *f, bool has_values, struct bytes *out) {
  const size_t begin = out->n;
  bytes_append_string(out, ",\"fields\":[\"id\"");
  for (size_t i = 0; i < f->key_fields_n; i++) {
    if (slice_is(name_of_key_field(f, i), "\"id\"")) continue;
    bytes_append_string(out, ",");
    bytes_append_slice(out, name_of_key_field(f, i));
  }

  const bool is_strict = f->target->schema != NULL && schema_has_field_types(f->target->schema);
  struct slice pointer, previous = {0};
  size_t position = 0, n = 1 + f->key_fields_n;
  while (has_values &&
         (pointer = csv_comparison_next_field(f->comparison, CSV_ALL_FIELDS, &position)).n > 0) {
    if (slice_equal(pointer, previous)) continue; /* several columns have the same parent */
    previous = pointer;
    n++;
    if (is_strict || n > JSON_PATHS_MAX || !can_be_named(pointer)) {
      out->n = begin;
      return;
    }
    bytes_append_string(out, ",");
    name_quote(pointer, out);
  }
  bytes_append_string(out, "]");
}

static bool take_all(const struct fetch *f, bool has_values) {
  struct bytes selection = {0};
  select_fields(f, has_values, &selection);
  const bool is_read = take_list(f, slice_of_bytes(&selection));
  bytes_close(&selection);
  return is_read;
}

/* ---- The rows' own documents ---- */

/* Adds the values that a key of this text may have to a list of operands. */
static void add_operands(const struct fetch *f, size_t field, struct slice text, bool ignores_case,
                         struct bytes *list) {
  const struct csv_column *column = csv_comparison_key_column(f->comparison, field);
  const bool has_values = column->kind == CSV_NUMBERS || column->kind == CSV_BOOLEANS;
  if (!column->is_declared || !has_values) {
    if (list->n > 0) bytes_append_string(list, ",");
    name_quote(text, list);
  }

  const bool may_be_value = column->is_declared ? has_values : !ignores_case;
  const bool is_value = may_be_value && strchr("-0123456789tf", *text.at) != NULL &&
                        json_trim(text).n == text.n &&
                        json_check(text, f->target->seed, &(struct json_error){0});
  if (!is_value) return;
  if (list->n > 0) bytes_append_string(list, ",");
  bytes_append_slice(list, text);
}

static bool ignores_case(const struct fetch *f, size_t field) {
  const struct csv_column *column = csv_comparison_key_column(f->comparison, field);
  return f->key != NULL && uniqueness_ignores_case(f->key->uniqueness) &&
         (!column->is_declared || column->kind == CSV_TEXT);
}

/* Appends a filter for the next keys, or nothing if they can find no document. For a key of several fields it
 * matches all combinations of their values, which does no harm. Returns false if these are the last keys. */
static bool select_next_keys(const struct fetch *f, struct bytes *out) {
  struct bytes lists[CSV_KEY_FIELDS_MAX] = {0};
  struct slice texts[CSV_KEY_FIELDS_MAX];
  bool has_more = true;
  for (size_t n = 0, bytes = 0; n < LOOK_UP_KEYS / f->key_fields_n && bytes < LOOK_UP_BYTES && has_more;
       n++) {
    has_more = csv_comparison_next_key(f->comparison, texts, &(size_t){SIZE_MAX}) == CSV_DOCUMENT;
    for (size_t i = 0; has_more && i < f->key_fields_n; i++) {
      add_operands(f, i, texts[i], ignores_case(f, i), &lists[i]);
      bytes += texts[i].n;
    }
  }

  bool has_operands = true;
  for (size_t i = 0; i < f->key_fields_n; i++) {
    const struct slice name = name_of_key_field(f, i);
    bytes_printf(out, "%s%.*s:{\"%s\":[%s]}", i == 0 ? ",\"filter\":{" : ",", (int)name.n, name.at,
                 ignores_case(f, i) ? "inCaseless" : "in", bytes_text(&lists[i]));
    if (lists[i].n == 0) has_operands = false;
    bytes_close(&lists[i]);
  }
  bytes_append_string(out, "}");
  if (!has_operands) out->n = 0;
  return has_more;
}

static bool take_matches(const struct fetch *f) {
  struct bytes selection = {0};
  bool is_read = true;
  for (bool has_more = true; has_more && is_read; selection.n = 0) {
    has_more = select_next_keys(f, &selection);
    if (selection.n == 0) continue;
    select_fields(f, true, &selection);
    is_read = take_list(f, slice_of_bytes(&selection));
  }
  bytes_close(&selection);
  return is_read;
}

/* ---- Fields that few documents have ---- */

/* Returns the number of fields for which the comparison lacks values, and appends a read for the first ones.
 */
static size_t select_missing_values(const struct fetch *f, struct bytes *read) {
  enum { ALTERNATIVES_MAX = 32 };
  bytes_printf(read, "\"limit\":%d,\"filter\":{\"$or\":[", CSV_SAMPLE_DOCUMENTS);
  size_t n = 0, position = 0;
  for (struct slice pointer;
       (pointer = csv_comparison_next_field(f->comparison, CSV_FIELDS_WITHOUT_VALUES, &position)).n > 0;) {
    if (!can_be_named(pointer)) continue;
    n++;
    if (n > ALTERNATIVES_MAX) continue;
    bytes_append_string(read, n > 1 ? ",{" : "{");
    name_quote(pointer, read);
    bytes_append_string(read, ":{\"isNull\":false}}");
  }
  bytes_append_string(read, "]}");
  return n;
}

/* The documents with one field may crowd out those with another, so this asks again while it finds any. These
 * are only further samples, so a refusal, as of a strict schema, is no error. */
static void take_missing_values(const struct fetch *f) {
  struct bytes read = {0};
  for (size_t before = SIZE_MAX, n; (n = select_missing_values(f, &read)) > 0 && n < before; read.n = 0) {
    before = n;
    take_page(f, import_read_list(f->target, slice_of_bytes(&read)));
  }
  f->target->client->error[0] = '\0';
  bytes_close(&read);
}

/* ---- The comparison ---- */

/* Takes what the comparison needs beyond its sample. */
static bool take_further_documents(const struct fetch *f, uint64_t stored_n, uint64_t rows_n) {
  const struct csv_comparison *c = f->comparison;
  if (csv_comparison_lacks_matches(c)) {
    if (stored_n <= LOOK_UP_COST * rows_n) return take_all(f, true);
    /* One cell that its field cannot have, such as an invalid time, makes a node refuse the whole filter. */
    if (!take_matches(f)) return f->target->client->reply.status == 400 && take_all(f, true);
  }
  if (csv_comparison_lacks_keys(c) && !take_all(f, false)) return false;
  if (csv_comparison_lacks_values(c)) take_missing_values(f);
  return true;
}

bool import_compare_with_stored(struct import_source *source, struct import_target *target,
                                const struct import_key *key) {
  struct csv *csv = &source->csv;
  struct bytes read = {0};
  bytes_printf(&read, "\"limit\":%d", CSV_SAMPLE_DOCUMENTS);
  const struct slice sample = import_read_counted_list(target, slice_of_bytes(&read));
  bytes_close(&read);
  bool is_read = json_type(sample) != JSON_NULL;

  const uint64_t stored_n = number_of(sample, "count");
  const struct csv_key fields = {key != NULL ? &key->paths : NULL,
                                 key != NULL && uniqueness_ignores_case(key->uniqueness)};
  csv_comparison_free(source->comparison);
  source->comparison = csv_comparison_new(csv, fields, stored_n);
  while (!csv_comparison_read_keys(source->comparison, &(size_t){SIZE_MAX})) continue;
  const struct fetch f = {target, source->comparison, key, key != NULL ? key->paths.n : 1};
  take_page(&f, sample);
  if (json_type(field_of(sample, "next")) == JSON_STRING)
    is_read = take_further_documents(&f, stored_n, csv->documents);

  /* A proxy may refuse these reads, and still pass the writes on. Only the user can accept the risk. */
  struct client *client = target->client;
  const bool is_refused = !is_read && client->reply.status / 100 == 4;
  if (is_refused && csv->options.near_keys == CSV_NEAR_KEYS_REFUSE) {
    struct bytes reason = {0};
    bytes_append_string(&reason, client->error);
    client_fail(client,
                "the file cannot be compared with the stored documents, so nothing was stored: %s\nTo import "
                "it anyway, pass "
                "--near-keys=allow. Its types are then guessed, and a row is added even if its key nearly "
                "matches a stored one",
                bytes_text(&reason));
    bytes_close(&reason);
    return false;
  }
  if (!is_read && !is_refused) return false;
  client->error[0] = '\0';

  csv_comparison_apply(source->comparison);
  while (csv_check(csv, &(size_t){SIZE_MAX}) == CSV_MORE) continue;
  return true;
}
