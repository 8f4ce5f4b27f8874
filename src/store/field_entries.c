/* Finds the indexed values of a document, and makes its entries from them.
 *
 * An entry is found again by its key. So the key depends on the document and the index alone, and not on the
 * other paths of the same walk. */
#include "store/field_entries.h"

#include "store/field_index.h"

/* ---- Values ---- */

/* So that no write takes long, a walk ends after WALK_STEPS_MAX steps. A step is a byte outside of strings,
 * an escape, or STRING_STEP_BYTES of a string, which are quick to pass. */
enum { WALK_STEPS_MAX = 16 * 1024, STRING_STEP_BYTES = 64 };

static const char *find_byte(const char *at, const char *end, char byte) {
  const char *found = memchr(at, byte, (size_t)(end - at));
  return found != NULL ? found : end;
}

/* Returns how far a walk gets in a text. */
static const char *walk_end(struct slice text) {
  const char *at = text.at, *end = text.at + text.n;
  const char *quote = NULL; /* the next one, once it has been searched for */
  bool is_in_string = false;
  for (size_t steps = WALK_STEPS_MAX; steps > 0 && at < end; steps--) {
    if (*at == '"' || !is_in_string) {
      if (*at++ == '"') is_in_string = !is_in_string;
    } else if (*at == '\\') {
      const size_t escape_bytes = end - at > 1 && at[1] == 'u' ? sizeof "\\u0000" - 1 : 2;
      at = (size_t)(end - at) > escape_bytes ? at + escape_bytes : end;
    } else {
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

/* Continues the walk up to `end`, or somewhat further. Returns the bits of the paths that are not known by
 * then. */
static uint64_t walk(struct json_finder *finder, const char *end, size_t *units) {
  enum { WALK_UNITS = 1024 }; /* at once */
  /* At the end of a text that is cut off, the finder would wait for more. */
  for (bool is_through = false; !is_through && finder->at < end;) {
    size_t budget = WALK_UNITS;
    is_through = json_finder_go_on(finder, &budget);
    *units += WALK_UNITS - budget;
  }
  uint64_t unknown = 0;
  for (size_t i = 0; end < finder->end && i < finder->paths->n; i++) {
    const struct slice value = finder->found[i];
    if (value.at == NULL || value.at + value.n >= end) unknown |= UINT64_C(1) << i;
  }
  return unknown;
}

size_t field_values_find(struct field_values *values, const struct json_paths *paths,
                         const struct store_record *record) {
  enum { OPERATION_UNITS = 256 }; /* that take as long as an operation on the store */
  struct json_finder finder;
  size_t units = 0;
  values->record = record;
  values->unknown = 0;
  if (record == NULL || paths->n == 0) return 0;
  const struct slice text = store_record_body(record);
  json_finder_begin(&finder, paths, text, NULL);
  /* Every walk gets as many bytes far as it has steps, so most need not count them. */
  values->unknown = walk(&finder, text.at + (text.n < WALK_STEPS_MAX ? text.n : WALK_STEPS_MAX), &units);
  if (values->unknown != 0) values->unknown = walk(&finder, walk_end(text), &units);
  memcpy(values->found, finder.found, paths->n * sizeof *values->found);
  return units / OPERATION_UNITS;
}

static bool is_known(const struct field_values *values, struct field_span fields) {
  return (values->unknown >> fields.first & ((UINT64_C(1) << fields.n) - 1)) == 0;
}

/* True if two documents are sure to have the same keys. */
static bool have_same_keys(const struct field_values *a, const struct field_values *b,
                           struct field_span fields) {
  if (a->record == NULL || b->record == NULL || !is_known(a, fields) || !is_known(b, fields)) return false;
  for (size_t i = fields.first; i < fields.first + fields.n; i++)
    if (!slice_equal(a->found[i], b->found[i])) return false;
  return true;
}

/* ---- Keys ---- */

/* The parts of all keys of a document in one index. */
struct key_parts {
  struct value_key fields[INDEX_FIELDS_MAX];
  size_t fields_n;
  struct value_key elements[INDEX_ELEMENTS_MAX]; /* each takes the place of the first field in one key */
  size_t elements_n;
};

static void set_elements_unknown(struct key_parts *parts) {
  value_key_first(&parts->elements[0], KEY_UNKNOWN);
  parts->elements_n = 1;
}

static void find_elements(struct key_parts *parts, struct slice array) {
  struct json_cursor cursor = json_open(array);
  struct slice element;
  for (size_t seen = 0; json_next_element(&cursor, &element); seen++) {
    if (seen == INDEX_ELEMENTS_MAX) {
      set_elements_unknown(parts);
      return;
    }
    struct value_key *key = &parts->elements[parts->elements_n];
    value_key_of(key, element);
    size_t same = 0;
    while (same < parts->elements_n &&
           !slice_equal(value_key_slice(&parts->elements[same]), value_key_slice(key)))
      same++;
    if (same == parts->elements_n && key->bytes[0] != KEY_CONTAINER) parts->elements_n++;
  }
}

static void find_parts(struct key_parts *parts, struct field_span fields, const struct field_values *values) {
  if (!is_known(values, fields)) {
    value_key_first(&parts->fields[0], KEY_UNKNOWN);
    parts->fields_n = 1;
    set_elements_unknown(parts);
    return;
  }
  const struct slice *found = values->found + fields.first;
  for (size_t i = 0; i < fields.n; i++) value_key_of(&parts->fields[i], found[i]);
  parts->fields_n = fields.n;
  parts->elements_n = 0;
  if (found->at != NULL && json_type(*found) == JSON_ARRAY) find_elements(parts, *found);
}

/* Makes the key of the i-th entry. Entry 0 is the one in `values`, and the others are those of the elements.
 */
static struct slice make_key(const struct key_parts *parts, size_t i, struct field_key *key) {
  field_key_clear(key);
  field_key_append(key, i == 0 ? &parts->fields[0] : &parts->elements[i - 1]);
  for (size_t field = 1; field < parts->fields_n; field++) field_key_append(key, &parts->fields[field]);
  return field_key_slice(key);
}

/* ---- Entries ---- */

/* Calls field_tree_change() for each key of a document, and returns their number. */
static size_t change_each(struct field_entries *entries, struct field_span fields,
                          const struct field_values *values, const struct store_record *old,
                          const struct store_record *record) {
  struct key_parts parts;
  struct field_key key;
  if (values->record == NULL) return 0;
  find_parts(&parts, fields, values);
  for (size_t i = 0; i <= parts.elements_n; i++)
    field_tree_change(i == 0 ? &entries->values : &entries->elements, make_key(&parts, i, &key), old, record);
  return 1 + parts.elements_n;
}

size_t field_entries_change(struct field_entries *entries, struct field_span fields,
                            const struct field_values *before, const struct field_values *after) {
  if (have_same_keys(before, after, fields))
    return change_each(entries, fields, after, before->record, after->record);
  const size_t removed = change_each(entries, fields, before, before->record, NULL);
  return removed + change_each(entries, fields, after, NULL, after->record);
}

uint64_t field_entries_estimate(struct field_span fields, const struct field_values *values) {
  struct key_parts parts;
  struct field_key key;
  uint64_t bytes = 0;
  find_parts(&parts, fields, values);
  for (size_t i = 0; i <= parts.elements_n; i++) bytes += field_tree_entry_bytes(make_key(&parts, i, &key));
  return bytes;
}
