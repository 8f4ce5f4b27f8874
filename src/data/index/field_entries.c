/* Scans a document for its indexed values, and builds its index entries from them. Entries are later looked
 * up by key, so a key must depend only on the document and the index, not on what else the scan looks for.
 *
 * A write that changes a few elements of an array changes only their entries. All entries of the array are
 * replaced if the write changes another field of a compound index, if a batch of writes changes more than 32
 * of them, or if a batch changes the array and writes its document twice. */
#include "index/field_entries.h"

#include "base/codec.h"
#include "json/scan.h"

#include <assert.h>
#include <stdlib.h>

enum { OPERATION_UNITS = 256 }; /* this many units take as long as one store operation */

/* ---- Values ---- */

/* To keep writes fast, the scan of a document stops after WALK_STEPS_MAX steps. A step is one byte outside
 * strings, one escape sequence, or STRING_STEP_BYTES inside a string, since strings are quick to skip. */
enum { WALK_STEPS_MAX = 16 * 1024, STRING_STEP_BYTES = 64 };

static const char *find_byte(const char *at, const char *end, char byte) {
  const char *found = memchr(at, byte, (size_t)(end - at));
  return found != NULL ? found : end;
}

/* Returns the position in `text` at which a scan has used up its steps, or the end of the text. */
static const char *find_scan_limit(struct slice text) {
  const char *at = text.at, *end = text.at + text.n;
  const char *quote = NULL; /* the next quotation mark; NULL until it is first searched for */
  bool is_in_string = false;
  for (size_t steps = WALK_STEPS_MAX; steps > 0 && at < end; steps--) {
    if (*at == '"' || !is_in_string) {
      if (*at == '"') is_in_string = !is_in_string;
      at++;
    } else if (*at == '\\') {
      const size_t escape_bytes = end - at > 1 && at[1] == 'u' ? sizeof "\\u0000" - 1 : 2;
      at = (size_t)(end - at) > escape_bytes ? at + escape_bytes : end;
    } else {
      /* Plain text in a string takes a step for every STRING_STEP_BYTES. The loop counts the first step. */
      const size_t bytes_max = steps * STRING_STEP_BYTES;
      if (quote == NULL || quote < at)
        quote = find_byte(at, (size_t)(end - at) > bytes_max ? at + bytes_max : end, '"');
      const char *stop = find_byte(at, (size_t)(quote - at) > bytes_max ? at + bytes_max : quote, '\\');
      steps -= (size_t)(stop - at - 1) / STRING_STEP_BYTES;
      at = stop;
    }
  }
  return at;
}

/* Scans up to `end`, or a little further. Returns a bit mask of the paths whose values are still unknown. */
static uint64_t scan_for_values(struct json_finder *finder, const char *end, size_t *units) {
  enum { WALK_UNITS = 1024 }; /* work budget for each call of the finder */
  for (bool is_through = false; !is_through && finder->at < end;) {
    size_t budget = WALK_UNITS;
    is_through = json_finder_step(finder, &budget);
    *units += WALK_UNITS - budget;
  }
  uint64_t unknown = 0;
  for (size_t i = 0; end < finder->end && i < finder->paths->n; i++) {
    const struct slice value = finder->found[i];
    if (value.at == NULL || value.at + value.n >= end) unknown |= UINT64_C(1) << i;
  }
  return unknown;
}

/* Recognises the most common values, plain strings and positive integers, faster than a check does. */
static bool is_plain_value(struct slice value) {
  const char *at = value.at, *end = at + value.n;
  if (value.n >= 2 && *at == '"') return scan_plain(at + 1, end) == end - 1 && end[-1] == '"';
  while (at < end && *at >= '0' && *at <= '9') at++;
  return value.n > 0 && at == end && *value.at != '0';
}

/* Version 0.1.0 could store corrupt documents, and keys can be made only of valid JSON. So this copies the
 * values of one index into *valid, where a corrupt one counts as missing. Returns `valid`. The scan does not
 * check them, since a write that changes no indexed value makes no keys. */
static const struct field_values *keep_valid_values(struct field_values *valid,
                                                    const struct field_values *values,
                                                    struct field_span fields, size_t *units) {
  enum { BYTES_PER_UNIT = 4 };
  valid->record = values->record;
  valid->exists = values->exists;
  valid->unknown = values->unknown;
  for (size_t i = fields.first; values->exists && i < fields.first + fields.n; i++) {
    const struct slice value = values->found[i];
    valid->found[i] = value;
    if (value.at == NULL || (values->unknown >> i & 1) != 0 || is_plain_value(value)) continue;
    if (!json_check_syntax(value)) valid->found[i] = (struct slice){0};
    *units += value.n / BYTES_PER_UNIT;
  }
  return valid;
}

size_t field_values_find(struct field_values *values, const struct json_paths *paths,
                         const struct store_record *record) {
  const size_t work =
      field_values_find_in(values, paths, record != NULL ? store_record_body(record) : (struct slice){0});
  values->record = record;
  return work;
}

size_t field_values_find_in(struct field_values *values, const struct json_paths *paths, struct slice text) {
  struct json_finder finder;
  size_t units = 0;
  values->record = NULL;
  values->exists = text.at != NULL;
  values->unknown = 0;
  if (!values->exists || paths->n == 0) return 0;
  json_finder_begin(&finder, paths, text);
  /* A step covers at least one byte, so steps need counting only beyond the first WALK_STEPS_MAX bytes. */
  values->unknown =
      scan_for_values(&finder, text.at + (text.n < WALK_STEPS_MAX ? text.n : WALK_STEPS_MAX), &units);
  if (values->unknown != 0) values->unknown = scan_for_values(&finder, find_scan_limit(text), &units);
  values->unknown |= finder.in_arrays; /* a filter finds values there, and a sort does not */
  memcpy(values->found, finder.found, paths->n * sizeof *values->found);
  return units / OPERATION_UNITS;
}

static bool are_field_values_known(const struct field_values *values, struct field_span fields) {
  return (values->unknown >> fields.first & ((UINT64_C(1) << fields.n) - 1)) == 0;
}

bool field_values_are_same(const struct field_values *a, const struct field_values *b,
                           struct field_span fields) {
  if (!a->exists || !b->exists || !are_field_values_known(a, fields) || !are_field_values_known(b, fields))
    return false;
  for (size_t i = fields.first; i < fields.first + fields.n; i++)
    if (!slice_equal(a->found[i], b->found[i])) return false;
  return true;
}

/* Returns the value at a path in which * is a name. .at is NULL if there is none. *is_in_array then tells
 * whether a name has met an array. */
static struct slice follow_names(struct slice value, struct json_path path, bool *is_in_array,
                                 size_t *units) {
  struct json_paths paths;
  struct json_finder finder;
  *is_in_array = false;
  if (path.n == 0) return value;
  if (value.at == NULL || json_type(value) < JSON_ARRAY) return (struct slice){0};
  if (json_type(value) == JSON_ARRAY && path.steps[0].index == SIZE_MAX) {
    *is_in_array = json_step_is_name(&path.steps[0]);
    return (struct slice){0};
  }
  paths.paths[0] = path;
  paths.n = 1;
  json_finder_begin(&finder, &paths, value);
  scan_for_values(&finder, finder.end, units);
  *is_in_array = finder.in_arrays != 0;
  return finder.found[0];
}

/* ---- Changes that touch no indexed field ----
 *
 * A patch leaves the text before and behind its fields as it was. So only the names in between need a look.
 * A position here is that of the brace or comma before one of the document's outermost fields. */

static bool is_end_of_field(struct slice text, size_t position) {
  return text.at[position] == (position + 1 < text.n ? ',' : '}');
}

static bool is_byte_of_word_or_number(char c) {
  return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || c == '.' || c == '-' || c == '+' || c == 'E';
}

/* As scan_value(), but quicker for the many short strings without escapes. */
static const char *pass_value(const char *at, const char *end) {
  enum { SHORT_BYTES = 64 };
  const char *stop = end - at > SHORT_BYTES ? at + SHORT_BYTES : end;
  const char *quote = *at == '"' ? scan_unescaped(at + 1, stop) : stop;
  return quote < stop && *quote == '"' ? quote + 1 : scan_value(at, end);
}

/* Returns SIZE_MAX unless a name, a colon and a value follow. A scan could divide such a corrupt text into
 * other fields. */
static size_t next_field_position(struct slice text, size_t position) {
  const char *end = text.at + text.n, *at = scan_white(text.at + position + 1, end);
  if (at == end || *at != '"') return SIZE_MAX;
  at = scan_white(pass_value(at, end), end);
  if (at == end || *at != ':') return SIZE_MAX;

  const char *value = scan_white(at + 1, end);
  at = value;
  if (at < end && (*at == '"' || *at == '{' || *at == '['))
    at = pass_value(at, end);
  else
    while (at < end && is_byte_of_word_or_number(*at)) at++;
  if (at == value) return SIZE_MAX;

  const size_t next = (size_t)(scan_white(at, end) - text.at);
  return next < text.n && is_end_of_field(text, next) ? next : SIZE_MAX;
}

/* Returns the name of a field that next_field_position() has passed, or .at == NULL if it has an escape. */
static struct slice plain_name(struct slice field) {
  const char *end = field.at + field.n, *name = scan_white(field.at + 1, end) + 1;
  const char *quote = scan_unescaped(name, end);
  return quote < end && *quote == '"' ? (struct slice){name, (size_t)(quote - name)} : (struct slice){0};
}

/* Returns a bit for each path that certainly begins with such a field. */
static uint64_t paths_into_field(const struct json_paths *paths, struct slice field) {
  const struct slice name = plain_name(field);
  uint64_t bits = 0;
  for (size_t i = 0; name.at != NULL && i < paths->n; i++)
    bits |= (uint64_t)slice_equal(paths->paths[i].steps[0].name, name) << i;
  return bits;
}

static bool may_begin_path(const struct json_paths *paths, struct slice field) {
  return plain_name(field).at == NULL || paths_into_field(paths, field) != 0;
}

/* Passes fields until at most `same_bytes` follow, and returns how many do. Returns SIZE_MAX if a path may
 * lead into one of these fields, or if one is corrupt. */
static size_t pass_changed_fields(const struct json_paths *paths, struct slice text, size_t position,
                                  size_t same_bytes) {
  while (text.n - position - 1 > same_bytes) {
    const size_t next = next_field_position(text, position);
    if (next == SIZE_MAX) return SIZE_MAX;
    if (may_begin_path(paths, (struct slice){text.at + position, next - position})) return SIZE_MAX;
    position = next;
  }
  return text.n - position - 1;
}

/* Returns how many of the n bytes before these ends are equal. */
static size_t count_equal_last_bytes(const char *a, const char *b, size_t n) {
  enum { BLOCK_BYTES = 16 }; /* the compiler compares so many without a call */
  size_t i = 0;
  while (i + BLOCK_BYTES <= n && memcmp(a - i - BLOCK_BYTES, b - i - BLOCK_BYTES, BLOCK_BYTES) == 0)
    i += BLOCK_BYTES;
  while (i < n && *(a - i - 1) == *(b - i - 1)) i++;
  return i;
}

bool field_values_are_untouched(const struct json_paths *paths, struct slice before, struct slice after) {
  /* A scan for a few fields of a long or wide document may be faster, since it skips with vectors. */
  enum { BYTES_PER_PATH = 128, SHORT_BYTES = 2048, FIELDS_MAX = 24 };
  _Static_assert(BYTES_PER_PATH * JSON_PATHS_MAX <= WALK_STEPS_MAX, "no value is unknown");
  const size_t shorter_n = (size_t)smaller_of(before.n, after.n), longer_n = before.n + after.n - shorter_n;
  const bool is_dense = longer_n <= BYTES_PER_PATH * paths->n;
  if (shorter_n == 0 || paths->n == 0 || (!is_dense && longer_n > SHORT_BYTES)) return false;
  if (before.at[0] != '{' || after.at[0] != '{') return false;

  /* Pass the fields that both versions begin with. */
  size_t position = 0;
  uint64_t ahead = UINT64_MAX >> (64 - paths->n); /* the paths whose first field is still to come */
  for (size_t fields_n = 0; position + 1 < shorter_n; fields_n++) {
    if (!is_dense && fields_n == FIELDS_MAX) return false;
    const size_t next = next_field_position(before, position);
    if (next >= shorter_n || !is_end_of_field(after, next)) break;
    if (memcmp(before.at + position, after.at + position, next - position) != 0) break;
    if (!is_dense) ahead &= ~paths_into_field(paths, (struct slice){before.at + position, next - position});
    if (ahead == 0) return true;
    position = next;
  }

  /* Find the common end. No path may lead into the fields between `position` and it, in either version. */
  const size_t same_bytes =
      count_equal_last_bytes(before.at + before.n, after.at + after.n, shorter_n - 1 - position);
  const size_t left_bytes = pass_changed_fields(paths, before, position, same_bytes);
  return left_bytes != SIZE_MAX && left_bytes == pass_changed_fields(paths, after, position, same_bytes);
}

/* ---- Keys ---- */

/* The keys of one document in one tree, in order. In the tree of elements they differ in one part. */
struct key_set {
  size_t n;
  struct value_key parts[INDEX_FIELDS_MAX];
  size_t parts_n;
  struct bytes elements; /* of struct value_key: that part of each key, or empty; owned */
  size_t element_part;   /* its position */
  enum { ARRAY_SHORT, ARRAY_LONG, ARRAY_DEFERRED } array;
  size_t units; /* the work of finding the keys */
};

static struct value_key *elements_of(const struct key_set *keys) {
  return (struct value_key *)(void *)keys->elements.data;
}

static const struct value_key *key_part(const struct key_set *keys, size_t key, size_t part) {
  return keys->elements.n > 0 && part == keys->element_part ? &elements_of(keys)[key] : &keys->parts[part];
}

static struct slice make_key(const struct key_set *keys, size_t i, struct field_key *key) {
  field_key_clear(key);
  for (size_t part = 0; part < keys->parts_n; part++) field_key_append(key, key_part(keys, i, part));
  return field_key_slice(key);
}

static int compare_parts(const void *a, const void *b) {
  return slice_compare(value_key_slice(a), value_key_slice(b));
}

/* Compares two keys as their trees do. */
static int compare_keys(const struct key_set *a, size_t i, const struct key_set *b, size_t j) {
  for (size_t part = 0; part < a->parts_n; part++) {
    const int order = compare_parts(key_part(a, i, part), key_part(b, j, part));
    if (order != 0 || !value_key_is_exact(value_key_slice(key_part(a, i, part)))) return order;
  }
  return 0;
}

static void key_set_init(struct key_set *keys) {
  keys->n = 0;
  keys->parts_n = 0;
  keys->element_part = 0;
  keys->units = 0;
  keys->elements = (struct bytes){0};
  keys->array = ARRAY_SHORT;
}

/* Replaces the keys with one that stands for any value: KEY_UNKNOWN or KEY_DEFERRED. */
static void set_placeholder(struct key_set *keys, enum key_rank rank) {
  value_key_first(&keys->parts[0], rank);
  keys->n = 1;
  keys->parts_n = 1;
  keys->elements.n = 0;
  if (rank == KEY_DEFERRED) keys->array = ARRAY_DEFERRED;
}

/* Adds each value that the path leads to. Returns false once there are more than `max`, or if the filters
 * that the index serves would find different values:
 *
 *   - A name meets an array.
 *   - A * meets an object with a field of that name, which `any` and `contains` do not find.
 *   - A * before a name meets any object, where the filter without the * may find that name. */
static bool add_elements(struct key_set *keys, struct slice value, struct json_path path, size_t max) {
  enum { BYTES_PER_UNIT = 4 };
  size_t names = 0;
  while (names < path.n && !slice_is(path.steps[names].name, "*")) names++;
  bool is_in_array;
  value = follow_names(value, (struct json_path){path.steps, names}, &is_in_array, &keys->units);
  if (value.at == NULL) return !is_in_array;
  if (names == path.n) {
    value_key_of((void *)bytes_reserve(&keys->elements, sizeof(struct value_key)), value);
    keys->elements.n += sizeof(struct value_key);
    return ++keys->n <= max;
  }
  const struct json_path star = {path.steps + names, 1}, rest = {star.steps + 1, path.n - names - 1};
  if (json_type(value) == JSON_OBJECT && rest.n > 0 && json_step_is_name(rest.steps)) return false;
  if (json_type(value) != JSON_ARRAY) return follow_names(value, star, &is_in_array, &keys->units).at == NULL;
  struct json_cursor cursor = json_open(value);
  for (struct slice element; json_next_element(&cursor, &element);) {
    keys->units += 1 + element.n / BYTES_PER_UNIT;
    if (!add_elements(keys, element, rest, max)) return false;
  }
  return true;
}

size_t field_of_elements(const struct json_path *fields, size_t n) {
  for (size_t i = 0; i < n; i++)
    if (field_wildcard_steps(fields[i]).n > 0) return i;
  return 0;
}

/* Finds the elements, in any order. Returns false if there are none, or a placeholder stands for them. */
static bool find_elements(struct key_set *keys, enum index_tree tree, struct field_span fields,
                          const struct field_values *values, bool defers) {
  keys->element_part = tree == TREE_ELEMENTS ? field_of_elements(fields.paths, fields.n) : 0;
  const struct slice array = values->found[fields.first + keys->element_part];
  if (array.at == NULL || json_type(array) < JSON_ARRAY) return false;
  struct json_step wildcard = {slice_of("*"), SIZE_MAX};
  struct json_path path = field_wildcard_steps(fields.paths[keys->element_part]);
  if (path.n == 0) path = (struct json_path){&wildcard, 1};

  if (tree == TREE_FIRST_ELEMENTS) { /* it has few entries for a document, and so defers none */
    if (add_elements(keys, array, path, SHORT_ARRAY_ELEMENTS_MAX)) return keys->n > 0;
    set_placeholder(keys, KEY_UNKNOWN);
    return false;
  }
  const bool is_large = array.n > SHORT_ARRAY_BYTES_MAX;
  bool has_all = false;
  if (!defers)
    has_all = add_elements(keys, array, path, INDEX_ELEMENTS_MAX);
  else if (!is_large)
    has_all = add_elements(keys, array, path, SHORT_ARRAY_ELEMENTS_MAX);
  if (is_large || keys->n > SHORT_ARRAY_ELEMENTS_MAX) keys->array = ARRAY_LONG;
  if (has_all) return keys->n > 0;
  set_placeholder(keys, defers && keys->array == ARRAY_LONG ? KEY_DEFERRED : KEY_UNKNOWN);
  return false;
}

static void sort_distinct_elements(struct key_set *keys) {
  enum { ELEMENT_UNITS = 16 };
  struct value_key *elements = elements_of(keys);
  const size_t n = keys->n;
  keys->n = 1;
  for (size_t part = 0; part < keys->element_part; part++)
    if (!value_key_is_exact(value_key_slice(&keys->parts[part]))) return; /* all keys end there */
  qsort(elements, n, sizeof *elements, compare_parts);
  for (size_t i = 1; i < n; i++)
    if (compare_parts(&elements[keys->n - 1], &elements[i]) != 0) elements[keys->n++] = elements[i];
  keys->units += n * ELEMENT_UNITS;
}

/* Initialises `keys` with a document's keys in one tree. The caller closes keys->elements. */
static void find_keys(struct key_set *keys, enum index_tree tree, struct field_span fields,
                      const struct field_values *values, bool defers) {
  key_set_init(keys);
  if (!values->exists || (fields.trees >> tree & 1) == 0) return;
  if (!are_field_values_known(values, fields)) {
    set_placeholder(keys, KEY_UNKNOWN);
    return;
  }
  const bool has_elements = tree == TREE_ELEMENTS || tree == TREE_FIRST_ELEMENTS;
  if (has_elements && !find_elements(keys, tree, fields, values, defers)) return;
  keys->parts_n = fields.n;
  for (size_t i = 0; i < fields.n; i++) {
    const struct slice value = follow_names(
        values->found[fields.first + i], field_wildcard_steps(fields.paths[i]), &(bool){false}, &keys->units);
    value_key_in_order(&keys->parts[i], value, tree == TREE_CASELESS);
    if (tree == TREE_CASELESS) keys->units += order_caseless_units(value);
  }
  if (has_elements)
    sort_distinct_elements(keys);
  else
    keys->n = 1;
}

/* ---- Entries ---- */

/* Initialises `keys` with the placeholder. Returns true if the document has that entry. */
static bool find_deferred_key(struct key_set *keys, const struct field_entries *entries,
                              const struct store_record *record) {
  if (entries->deferred_n == 0 || record == NULL) return false;
  struct field_cursor cursor = {.tree = &entries->trees[TREE_ELEMENTS]};
  struct field_key key;
  key_set_init(keys);
  set_placeholder(keys, KEY_DEFERRED);
  const uint64_t rank = field_tree_rank(cursor.tree, make_key(keys, 0, &key), store_record_id(record));
  return rank > 0 && field_cursor_document(&cursor, rank - 1)->number == record->number;
}

const struct store_record *field_entries_first_deferred(const struct field_entries *entries) {
  assert(entries->deferred_n > 0);
  struct field_cursor cursor = {.tree = &entries->trees[TREE_ELEMENTS]};
  /* The tree of a build may give an older version. */
  return number_table_find(entries->numbers, field_cursor_document(&cursor, 0)->number);
}

/* Walks through the keys that only one of two versions has. */
struct difference {
  struct key_set old, now;
  size_t old_at, now_at; /* the next key of each */
  bool removes;          /* the current key is one of `old` */
};

/* Returns false at the end. After true, take_different_key() must follow. */
static bool find_different_key(struct difference *d) {
  for (; d->old_at < d->old.n || d->now_at < d->now.n; d->old_at++, d->now_at++) {
    int order = (d->old_at == d->old.n) - (d->now_at == d->now.n);
    if (order == 0) order = compare_keys(&d->old, d->old_at, &d->now, d->now_at);
    d->removes = order < 0;
    if (order != 0) return true;
  }
  return false;
}

static struct slice take_different_key(struct difference *d, struct field_key *key) {
  return d->removes ? make_key(&d->old, d->old_at++, key) : make_key(&d->now, d->now_at++, key);
}

/* Returns the units that finding the keys has taken. */
static size_t close_difference(struct difference *d) {
  if (d->old.elements.data != NULL) bytes_close(&d->old.elements);
  if (d->now.elements.data != NULL) bytes_close(&d->now.elements);
  return d->old.units + d->now.units;
}

/* The changes begin with their number. Each has a byte for `removes`, the length of its key, and the key. */
bool field_entries_compare(struct bytes *changes, struct field_span fields, const struct field_values *before,
                           const struct field_values *after, size_t *work) {
  enum { CHANGES_MAX = SHORT_ARRAY_ELEMENTS_MAX, CHANGES_BYTES_MAX = 1024 };
  struct difference d = {0};
  assert(changes->n == 0);
  if (!after->exists) return false;
  struct field_values valid_before, valid_after;
  size_t units = 0;
  before = keep_valid_values(&valid_before, before, fields, &units);
  after = keep_valid_values(&valid_after, after, fields, &units);

  find_keys(&d.old, TREE_ELEMENTS, fields, before, false);
  if (d.old.array == ARRAY_LONG) find_keys(&d.now, TREE_ELEMENTS, fields, after, false);
  bool are_few = d.now.array == ARRAY_LONG;
  if (are_few) put_u8(changes, 0);
  while (are_few && find_different_key(&d)) {
    struct field_key key;
    take_different_key(&d, &key);
    put_u8(changes, d.removes);
    put_u16(changes, key.n);
    bytes_append_slice(changes, field_key_slice(&key));
    are_few = ++changes->data[0] <= CHANGES_MAX && changes->n <= CHANGES_BYTES_MAX;
  }
  if (!are_few) bytes_close(changes);
  *work += (units + close_difference(&d)) / OPERATION_UNITS;
  return are_few;
}

/* Returns the number of changes. */
static size_t add_compared_changes(struct field_batch *batch, struct field_entries *entries,
                                   const struct store_record *record, const struct bytes *changes) {
  struct reader reader = reader_of(changes->data, changes->n);
  const size_t n = get_u8(&reader);
  for (size_t i = 0; i < n; i++) {
    const bool removes = get_u8(&reader) != 0;
    struct field_key *key = field_batch_add(batch, &entries->trees[TREE_ELEMENTS], record, removes);
    entries->long_entries = removes ? entries->long_entries - 1 : entries->long_entries + 1;
    key->n = get_u16(&reader);
    memcpy(key->bytes, get_raw(&reader, key->n), key->n);
  }
  return n;
}

static void count_array(struct field_entries *entries, const struct key_set *keys) {
  entries->deferred_n += keys->array == ARRAY_DEFERRED;
  if (keys->array != ARRAY_LONG) return;
  entries->long_n++;
  entries->long_entries += keys->n;
}

/* Returns true if there is no document, or if its fields are known to hold no array or object. */
static bool has_only_scalars(const struct field_values *values, struct field_span fields) {
  if (!values->exists) return true;
  if (!are_field_values_known(values, fields)) return false;
  for (size_t i = fields.first; i < fields.first + fields.n; i++)
    if (values->found[i].at != NULL && (*values->found[i].at == '[' || *values->found[i].at == '{'))
      return false;
  return true;
}

/* Adds or removes the entry of a document whose fields hold only scalars. It has the key that find_keys()
 * gives, which takes longer. */
static void add_scalar_change(struct field_batch *batch, struct field_tree *tree, struct field_span fields,
                              const struct field_values *values, bool removes) {
  struct field_key *key = field_batch_add(batch, tree, values->record, removes);
  field_key_clear(key);
  for (size_t i = 0; i < fields.n; i++) {
    struct value_key part;
    const bool has_wildcard = field_wildcard_steps(fields.paths[i]).n > 0; /* a * finds nothing in a scalar */
    value_key_of(&part, has_wildcard ? (struct slice){0} : values->found[fields.first + i]);
    field_key_append(key, &part);
  }
}

size_t field_entries_update(struct field_entries *entries, struct field_span fields,
                            const struct field_values *before, const struct field_values *after,
                            struct field_batch *batch, bool defers) {
  const struct store_record *old = before->record, *record = after->record;
  size_t changes = 0, units = 0;
  assert(old == NULL || record == NULL || old->number == record->number);
  if (old != record && field_values_are_same(before, after, fields)) return 0;
  struct field_values valid_before, valid_after;
  before = keep_valid_values(&valid_before, before, fields, &units);
  after = keep_valid_values(&valid_after, after, fields, &units);

  /* Scalars have no entries in the trees of elements. */
  if (has_only_scalars(before, fields) && has_only_scalars(after, fields)) {
    fields.trees &= 1 << TREE_VALUES | TREES_CASELESS;
    /* A document that is created or deleted has no second version to compare its key with. */
    if (fields.trees == 1 << TREE_VALUES && before->exists != after->exists) {
      add_scalar_change(batch, &entries->trees[TREE_VALUES], fields, before->exists ? before : after,
                        before->exists);
      return 1 + units / OPERATION_UNITS;
    }
  }
  for (enum index_tree t = 0; t < INDEX_TREES; t++) {
    if ((fields.trees >> t & 1) == 0) continue;
    struct field_tree *tree = &entries->trees[t];
    struct difference d;
    d.old_at = 0;
    d.now_at = 0;
    /* A deferred array has only its placeholder in the tree. A compared one has its changes ready. */
    if (t == TREE_ELEMENTS && find_deferred_key(&d.old, entries, old)) {
      entries->deferred_n--;
    } else if (t == TREE_ELEMENTS && fields.element_changes != NULL) {
      changes += add_compared_changes(batch, entries, record, fields.element_changes);
      continue;
    } else {
      find_keys(&d.old, t, fields, before, false);
    }
    find_keys(&d.now, t, fields, after, defers || entries->defers_all);
    count_array(entries, &d.now);
    if (d.old.array == ARRAY_LONG) {
      entries->long_n--;
      entries->long_entries -= d.old.n;
    }
    /* Keys that both versions have keep their entries. */
    for (; find_different_key(&d); changes++)
      take_different_key(&d, field_batch_add(batch, tree, d.removes ? old : record, d.removes));
    units += close_difference(&d);
  }
  return changes + units / OPERATION_UNITS;
}

size_t field_entries_collect(struct field_entries *entries, struct field_sorter *const sorters[INDEX_TREES],
                             struct field_span fields, const struct field_values *values) {
  _Static_assert((int)INDEX_ELEMENTS_MAX <= (int)SORTER_DOCUMENT_ENTRIES_MAX, "a sorter takes all elements");
  enum { ENTRY_UNITS = 16 };
  struct field_values valid;
  size_t units = 0;
  values = keep_valid_values(&valid, values, fields, &units);

  for (enum index_tree tree = 0; tree < INDEX_TREES; tree++) {
    struct key_set keys;
    struct field_key key;
    find_keys(&keys, tree, fields, values, entries->defers_all);
    for (size_t i = 0; i < keys.n; i++) {
      field_sorter_add(sorters[tree], make_key(&keys, i, &key), values->record->number);
      units += ENTRY_UNITS + key.n;
    }
    units += keys.units;
    count_array(entries, &keys);
    bytes_close(&keys.elements);
  }
  return units;
}

uint64_t field_entries_estimate_bytes(struct field_span fields, const struct field_values *values) {
  struct field_values valid;
  values = keep_valid_values(&valid, values, fields, &(size_t){0});

  uint64_t bytes = 0;
  for (enum index_tree tree = 0; tree < INDEX_TREES; tree++) {
    struct key_set keys;
    struct field_key key;
    find_keys(&keys, tree, fields, values, false);
    for (size_t i = 0; i < keys.n; i++) bytes += field_tree_entry_bytes(make_key(&keys, i, &key));
    bytes_close(&keys.elements);
  }
  return bytes;
}

/* The number of a document's keys in one tree, and their bytes from one part on. */
struct key_sizes {
  size_t n, bytes;
};

static struct key_sizes measure_keys(enum index_tree tree, struct field_span fields,
                                     const struct field_values *values, size_t first_part) {
  struct key_set keys;
  find_keys(&keys, tree, fields, values, false);
  struct key_sizes sizes = {.n = keys.n};
  for (size_t i = 0; i < keys.n; i++) {
    struct field_key key;
    field_key_clear(&key);
    for (size_t part = first_part; part < keys.parts_n; part++)
      field_key_append(&key, key_part(&keys, i, part));
    sizes.bytes += field_key_slice(&key).n;
  }
  bytes_close(&keys.elements);
  return sizes;
}

/* A leaf stores equal keys once, and so the common beginning of its keys. */
uint64_t field_entries_growth_bytes(const struct field_entries *entries, struct field_span fields,
                                    const struct field_values *before, const struct field_values *after) {
  enum { KEYLESS_ENTRY_BYTES = 7 }; /* a document's number, and its share of free space and inner nodes */
  struct field_values valid_before, valid_after;
  before = keep_valid_values(&valid_before, before, fields, &(size_t){0});
  after = keep_valid_values(&valid_after, after, fields, &(size_t){0});

  const struct field_tree *values = &entries->trees[TREE_VALUES];
  const bool has_distinct_keys = values->bytes > values->entries * KEYLESS_ENTRY_BYTES;
  size_t common_n = 0;
  while (common_n < fields.n && before->found[fields.first + common_n].at == NULL) common_n++;

  uint64_t bytes = 0;
  for (enum index_tree tree = 0; tree < INDEX_TREES; tree++) {
    const struct key_sizes old = measure_keys(tree, fields, before, common_n);
    const struct key_sizes grown = measure_keys(tree, fields, after, common_n);
    if (grown.n > old.n) bytes += (grown.n - old.n) * KEYLESS_ENTRY_BYTES;
    if (has_distinct_keys && grown.bytes > old.bytes) bytes += grown.bytes - old.bytes;
  }
  return bytes;
}
