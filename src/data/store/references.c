#include "store/references.h"

#include <assert.h>
#include <xxhash.h>

#include "base/array.h"
#include "store/internal.h"
#include "json/flat_merge.h"

static const char *const on_delete_names[] = {
    [ON_DELETE_REFUSE] = "refuse", [ON_DELETE_CASCADE] = "cascade", [ON_DELETE_NULL] = "null"};

const char *on_delete_name(enum on_delete action) {
  return on_delete_names[action];
}

bool on_delete_parse(struct slice name, enum on_delete *action) {
  for (enum on_delete known = ON_DELETE_REFUSE; known <= ON_DELETE_NULL; known++) {
    if (!slice_is(name, on_delete_names[known])) continue;
    *action = known;
    return true;
  }
  return false;
}

/* ---- Fields and their values ---- */

const char *reference_field_fault(struct slice field) {
  struct json_paths paths = {0};
  if (field.n > MEMBER_BYTES_MAX) return "is too long";
  const char *fault = json_paths_add(&paths, field);
  for (size_t i = 0; fault == NULL && i < paths.paths[0].n; i++)
    if (slice_is(paths.paths[0].steps[i].name, "*")) fault = "has a *, but a reference holds only one id";
  json_paths_close(&paths);
  if (fault != NULL) return fault;
  if (!index_member_is_valid(field)) return "has control characters";
  if (memchr(field.at, ',', field.n) != NULL) return "has a comma, but a reference has only one field";
  return NULL;
}

bool reference_fields_equal(struct slice a, struct slice b) {
  if (slice_equal(a, b)) return true;
  if (a.n == 0 || b.n == 0 || (a.at[0] != '/' && b.at[0] != '/')) return false;
  struct json_paths paths = {0};
  const bool is_equal = json_paths_add(&paths, a) == NULL && json_paths_add(&paths, b) == NULL &&
                        json_path_equal(&paths.paths[0], &paths.paths[1]);
  json_paths_close(&paths);
  return is_equal;
}

bool reference_fits_index(struct slice field, struct slice index_name) {
  struct slice fields[INDEX_FIELDS_MAX];
  return index_name_fields(index_name, fields) > 0 && reference_fields_equal(field, fields[0]);
}

/* Appends a whole number without point or exponent. Returns false for a fraction, or too many digits. */
static bool append_integer(struct slice value, struct bytes *out) {
  const struct json_number number = json_number_parts(value);
  if (number.digits.n == 0) {
    bytes_append_string(out, "0");
    return true;
  }
  if (number.integers > DOCUMENT_ID_BYTES_MAX) return false;
  if (number.is_negative) bytes_append_string(out, "-");
  int64_t left = number.integers;
  for (size_t i = 0; i < number.digits.n; i++) {
    if (number.digits.at[i] == '.') continue;
    if (left-- <= 0) return false;
    bytes_append(out, &number.digits.at[i], 1);
  }
  for (; left > 0; left--) bytes_append_string(out, "0");
  return true;
}

enum reference_value reference_id_of_value(struct slice value, struct bytes *id) {
  enum { ESCAPED_ID_BYTES_MAX = 6 * DOCUMENT_ID_BYTES_MAX + 2 };
  id->n = 0;
  if (value.at == NULL || json_type(value) == JSON_NULL) return REFERENCE_EMPTY;
  if (json_type(value) == JSON_STRING && value.n <= ESCAPED_ID_BYTES_MAX)
    json_decode(value, id);
  else if (json_type(value) != JSON_NUMBER || !append_integer(value, id))
    return REFERENCE_INVALID;
  return document_id_is_valid(slice_of_bytes(id)) ? REFERENCE_ID : REFERENCE_INVALID;
}

struct slice reference_find_value(const struct reference *r, struct slice document) {
  /* Both structs are large, and this runs for each write, so they are not cleared. */
  struct json_paths paths;
  struct json_finder finder;
  size_t budget = UINT32_MAX;
  paths.paths[0] = r->path;
  paths.n = 1;
  json_finder_begin(&finder, &paths, json_trim(document));
  while (!json_finder_step(&finder, &budget)) budget = UINT32_MAX;
  return finder.found[0];
}

bool store_may_have_nulled(const struct store *store, const struct store_record *record) {
  /* An image does not tell which references there were when its documents were written. */
  const bool has_seen_references =
      (record->is_new || record->is_replacement) && record->revision > store->references_revision;
  if (has_seen_references && store_references_record(store, store_record_collection(record)) == NULL)
    return false;
  return json_may_have_null(store_record_body(record));
}

/* ---- Sets ---- */

struct owned_reference {
  struct reference reference; /* comes first; its slices point into `names` */
  uint64_t hash;
  char names[];
};

/* All references, sorted by their children's collection and field, or first by their parents' collection. */
struct reference_order {
  bool is_by_parents;
  ARRAY_OF(struct reference *) all;
};

struct reference_set {
  size_t holders_n;
  struct reference_order by_children, by_parents;
};

static struct slice copy_name(struct slice name, char **next) {
  const struct slice copy = {memcpy(*next, name.at, name.n), name.n};
  *next += name.n + 1;
  return copy;
}

static struct reference *copy_reference(const struct reference *r) {
  const size_t names_bytes = r->collection.n + 1 + r->field.n + 1 + r->to.n + 1;
  struct owned_reference *owned = memory_zalloc(sizeof *owned + names_bytes);
  struct json_paths paths = {0};
  char *next = owned->names;
  json_paths_add(&paths, r->field);
  assert(paths.n == 1);
  owned->reference = *r;
  owned->reference.collection = copy_name(r->collection, &next);
  owned->reference.field = copy_name(r->field, &next);
  owned->reference.to = copy_name(r->to, &next);
  owned->reference.path = paths.paths[0];
  owned->hash = XXH3_64bits_withSeed(owned->names, names_bytes, r->on_delete);
  return &owned->reference;
}

static void free_reference(struct reference *r) {
  free(r->path.steps);
  free(r);
}

static struct slice first_key(const struct reference_order *order, const struct reference *r) {
  return order->is_by_parents ? r->to : r->collection;
}

static int compare(const struct reference_order *order, const struct reference *a,
                   const struct reference *b) {
  int result = slice_compare(first_key(order, a), first_key(order, b));
  if (result == 0) result = slice_compare(a->collection, b->collection);
  return result != 0 ? result : slice_compare(a->field, b->field);
}

static void order_insert(struct reference_order *order, struct reference *r) {
  const size_t at = FIRST_WHERE(i, 0, order->all.n, compare(order, order->all.at[i], r) >= 0);
  ARRAY_RESERVE(order->all, order->all.n + 1);
  memmove(order->all.at + at + 1, order->all.at + at, (order->all.n - at) * ARRAY_ITEM_BYTES(order->all.at));
  order->all.at[at] = r;
  order->all.n++;
}

static struct reference *order_remove(struct reference_order *order, const struct reference *r) {
  const size_t at = FIRST_WHERE(i, 0, order->all.n, compare(order, order->all.at[i], r) >= 0);
  struct reference *removed = order->all.at[at];
  order->all.n--;
  memmove(order->all.at + at, order->all.at + at + 1, (order->all.n - at) * ARRAY_ITEM_BYTES(order->all.at));
  return removed;
}

static struct reference_list order_part(const struct reference_order *order, size_t begin, size_t end) {
  if (begin == end) return (struct reference_list){0};
  return (struct reference_list){(const struct reference *const *)order->all.at + begin, end - begin};
}

static struct reference_list order_find(const struct reference_order *order, struct slice collection) {
  struct reference **all = order->all.at;
  const size_t begin =
      FIRST_WHERE(i, 0, order->all.n, slice_compare(first_key(order, all[i]), collection) >= 0);
  size_t end = begin;
  while (end < order->all.n && slice_equal(first_key(order, all[end]), collection)) end++;
  return order_part(order, begin, end);
}

struct reference_set *reference_set_new(void) {
  struct reference_set *set = memory_zalloc(sizeof *set);
  set->holders_n = 1;
  set->by_parents.is_by_parents = true;
  return set;
}

struct reference_set *reference_set_of_store(const struct store *store) {
  struct reference_set *set = reference_set_new();
  struct slice collection = {0};
  for (const struct store_record *record;
       (record = store_after(store, slice_of(REFERENCES_COLLECTION), collection)) != NULL;) {
    collection = store_record_id(record);
    reference_set_read(set, collection, store_record_body(record));
  }
  return set;
}

struct reference_set *reference_set_retain(struct reference_set *set) {
  set->holders_n++;
  return set;
}

void reference_set_release(struct reference_set *set) {
  if (set == NULL || --set->holders_n > 0) return;
  for (size_t i = 0; i < set->by_children.all.n; i++) free_reference(set->by_children.all.at[i]);
  ARRAY_CLOSE(set->by_children.all);
  ARRAY_CLOSE(set->by_parents.all);
  free(set);
}

void reference_set_put(struct reference_set *set, const struct reference *r) {
  struct reference *copy = copy_reference(r);
  reference_set_remove(set, copy->collection, copy->field);
  order_insert(&set->by_children, copy);
  order_insert(&set->by_parents, copy);
}

void reference_set_remove(struct reference_set *set, struct slice collection, struct slice field) {
  assert(set->holders_n == 1);
  const struct reference *r = references_find(set, collection, field);
  if (r == NULL) return;
  order_remove(&set->by_children, r);
  free_reference(order_remove(&set->by_parents, r));
}

struct reference_list references_all(const struct reference_set *set) {
  return order_part(&set->by_children, 0, set->by_children.all.n);
}

struct reference_list references_from(const struct reference_set *set, struct slice children) {
  return order_find(&set->by_children, children);
}

struct reference_list references_to(const struct reference_set *set, struct slice parents) {
  return order_find(&set->by_parents, parents);
}

const struct reference *references_find(const struct reference_set *set, struct slice collection,
                                        struct slice field) {
  const struct reference_list list = references_from(set, collection);
  for (size_t i = 0; i < list.n; i++)
    if (reference_fields_equal(list.at[i]->field, field)) return list.at[i];
  return NULL;
}

static uint64_t sum_of_hashes(struct reference_list list) {
  uint64_t sum = 0;
  for (size_t i = 0; i < list.n; i++) sum += ((const struct owned_reference *)list.at[i])->hash;
  return sum;
}

uint64_t references_hash(const struct reference_set *set, struct slice collection) {
  const struct reference_list from = references_from(set, collection), to = references_to(set, collection);
  return from.n + to.n == 0 ? 0 : (sum_of_hashes(from) + sum_of_hashes(to)) | 1;
}

/* ---- The stored text ---- */

static bool read_reference(struct reference_set *set, struct slice collection, struct slice quoted_field,
                           struct slice object) {
  if (json_type(object) != JSON_OBJECT) return false;
  struct reference r = {.collection = collection};
  struct bytes field = {0}, to = {0}, action = {0};
  struct slice name, value;
  bool is_valid = true;
  for (struct json_cursor cursor = json_open(object); is_valid && json_next_member(&cursor, &name, &value);) {
    if (slice_is(name, "\"to\"") && json_type(value) == JSON_STRING) {
      json_decode(value, &to);
    } else if (slice_is(name, "\"on_delete\"") && json_type(value) == JSON_STRING) {
      json_decode(value, &action);
      is_valid = on_delete_parse(slice_of_bytes(&action), &r.on_delete);
    } else if (slice_is(name, "\"unverified\"") && json_type(value) == JSON_TRUE) {
      r.is_unverified = true;
    } else {
      is_valid = false;
    }
  }
  json_decode(quoted_field, &field);
  r.field = (struct slice){bytes_text(&field), field.n};
  r.to = (struct slice){bytes_text(&to), to.n};
  is_valid = is_valid && collection_name_is_valid(r.to) && reference_field_fault(r.field) == NULL;
  if (is_valid && r.on_delete == ON_DELETE_NULL) is_valid = !reference_fields_equal(r.field, slice_of("id"));
  if (is_valid) reference_set_put(set, &r);
  bytes_close(&field);
  bytes_close(&to);
  bytes_close(&action);
  return is_valid;
}

bool reference_set_read(struct reference_set *set, struct slice collection, struct slice text) {
  static const uint8_t seed[JSON_SEED_BYTES];
  struct json_error error;
  struct slice field, object;
  for (struct reference_list old; (old = references_from(set, collection)).n > 0;)
    reference_set_remove(set, collection, old.at[0]->field);
  if (text.n == 0) return true;
  if (!json_check(text, seed, &error) || json_type(json_trim(text)) != JSON_OBJECT) return false;
  bool is_valid = true;
  for (struct json_cursor cursor = json_open(json_trim(text)); json_next_member(&cursor, &field, &object);)
    if (!read_reference(set, collection, field, object)) is_valid = false;
  return is_valid;
}

void references_append_text(struct reference_list list, struct bytes *out) {
  for (size_t i = 0; i < list.n; i++) {
    const struct reference *r = list.at[i];
    bytes_append_string(out, i == 0 ? "{" : ",");
    name_quote(r->field, out);
    bytes_printf(out, ":{\"to\":\"%.*s\",\"on_delete\":\"%s\"%s}", (int)r->to.n, r->to.at,
                 on_delete_name(r->on_delete), r->is_unverified ? ",\"unverified\":true" : "");
  }
  if (list.n > 0) bytes_append_string(out, "}");
}
