/* Scans a document for its indexed values, and builds its index entries from them. Entries are later looked
 * up by key, so a key must depend only on the document and the index, not on what else the scan looks for. */
#include "index/field_entries.h"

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

/* Scans up to `end`, or a little further. Returns a bit mask of the paths whose values are still unknown. */
static uint64_t scan_for_values(struct json_finder *finder, const char *end, size_t *units) {
  enum { WALK_UNITS = 1024 }; /* work budget for each call of the finder */
  /* Stop at `end` even if the finder is not done: in a truncated text it would wait for more input. */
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

size_t field_values_find(struct field_values *values, const struct json_paths *paths,
                         const struct store_record *record) {
  enum { OPERATION_UNITS = 256 }; /* this many scan units take as long as one store operation */
  struct json_finder finder;
  size_t units = 0;
  values->record = record;
  values->unknown = 0;
  if (record == NULL || paths->n == 0) return 0;
  const struct slice text = store_record_body(record);
  json_finder_begin(&finder, paths, text);
  /* A step covers at least one byte, so steps need counting only beyond the first WALK_STEPS_MAX bytes. */
  values->unknown =
      scan_for_values(&finder, text.at + (text.n < WALK_STEPS_MAX ? text.n : WALK_STEPS_MAX), &units);
  if (values->unknown != 0) values->unknown = scan_for_values(&finder, find_scan_limit(text), &units);
  memcpy(values->found, finder.found, paths->n * sizeof *values->found);
  return units / OPERATION_UNITS;
}

static bool are_field_values_known(const struct field_values *values, struct field_span fields) {
  return (values->unknown >> fields.first & ((UINT64_C(1) << fields.n) - 1)) == 0;
}

/* Returns true if both documents are known to have the same keys. False may also mean "unknown". */
static bool have_same_keys(const struct field_values *a, const struct field_values *b,
                           struct field_span fields) {
  if (a->record == NULL || b->record == NULL || !are_field_values_known(a, fields) ||
      !are_field_values_known(b, fields))
    return false;
  for (size_t i = fields.first; i < fields.first + fields.n; i++)
    if (!slice_equal(a->found[i], b->found[i])) return false;
  return true;
}

/* ---- Keys ---- */

/* The encoded values from which all keys of one document in one index are built. */
struct key_parts {
  struct value_key fields[INDEX_FIELDS_MAX];
  size_t fields_n;                               /* 0 if there is no document */
  struct value_key elements[INDEX_ELEMENTS_MAX]; /* array elements; each is the first part of one key */
  size_t elements_n;
};

static bool parts_equal(const struct value_key *a, const struct value_key *b) {
  return a == b || slice_equal(value_key_slice(a), value_key_slice(b));
}

/* Returns the position of `part` in `parts`, or `n` if it is not there. */
static size_t find_key_part(const struct value_key *parts, size_t n, const struct value_key *part) {
  size_t i = 0;
  while (i < n && !parts_equal(&parts[i], part)) i++;
  return i;
}

static void set_elements_unknown(struct key_parts *parts) {
  value_key_first(&parts->elements[0], KEY_UNKNOWN);
  parts->elements_n = 1;
}

static void encode_array_elements(struct key_parts *parts, struct slice array) {
  struct json_cursor cursor = json_open(array);
  struct slice element;
  for (size_t seen = 0; json_next_element(&cursor, &element); seen++) {
    if (seen == INDEX_ELEMENTS_MAX) {
      set_elements_unknown(parts);
      return;
    }
    struct value_key *key = &parts->elements[parts->elements_n];
    value_key_of(key, element);
    const bool is_new = find_key_part(parts->elements, parts->elements_n, key) == parts->elements_n;
    if (is_new && key->bytes[0] != KEY_CONTAINER) parts->elements_n++;
  }
}

static void encode_key_parts(struct key_parts *parts, struct field_span fields,
                             const struct field_values *values) {
  parts->fields_n = parts->elements_n = 0;
  if (values->record == NULL) return;
  if (!are_field_values_known(values, fields)) {
    value_key_first(&parts->fields[0], KEY_UNKNOWN);
    parts->fields_n = 1;
    set_elements_unknown(parts);
    return;
  }
  const struct slice *found = values->found + fields.first;
  for (size_t i = 0; i < fields.n; i++) value_key_of(&parts->fields[i], found[i]);
  parts->fields_n = fields.n;
  if (found->at != NULL && json_type(*found) == JSON_ARRAY) encode_array_elements(parts, *found);
}

static struct slice make_key(const struct value_key *first, const struct key_parts *parts,
                             struct field_key *key) {
  field_key_clear(key);
  field_key_append(key, first);
  for (size_t field = 1; field < parts->fields_n; field++) field_key_append(key, &parts->fields[field]);
  return field_key_slice(key);
}

/* ---- Entries ---- */

/* The entries of one document in one tree. Their keys differ in the first part only. */
struct entry_set {
  const struct store_record *record;
  const struct key_parts *parts;
  const struct value_key *firsts;
  size_t n;
};

/* Replaces the entries `old` with `now`, and returns the number of changes. An entry whose key is unchanged
 * is just pointed to the new record, which costs far less than removing it and adding it again. */
static size_t replace_tree_entries(struct field_tree *tree, struct entry_set old, struct entry_set now,
                                   struct field_batch *batch) {
  bool is_rest_equal = old.parts->fields_n == now.parts->fields_n;
  for (size_t i = 1; is_rest_equal && i < old.parts->fields_n; i++)
    is_rest_equal = parts_equal(&old.parts->fields[i], &now.parts->fields[i]);
  uint64_t kept = 0; /* bit mask of the entries in `now` whose keys were also in `old` */
  size_t changes = old.n;
  for (size_t i = 0; i < old.n; i++) {
    const size_t same = is_rest_equal ? find_key_part(now.firsts, now.n, &old.firsts[i]) : now.n;
    kept |= UINT64_C(1) << same;
    make_key(&old.firsts[i], old.parts,
             field_batch_add(batch, tree, old.record, same < now.n ? now.record : NULL));
  }
  for (size_t i = 0; i < now.n; i++) {
    if (kept >> i & 1) continue;
    make_key(&now.firsts[i], now.parts, field_batch_add(batch, tree, NULL, now.record));
    changes++;
  }
  return changes;
}

size_t field_entries_update(struct field_entries *entries, struct field_span fields,
                            const struct field_values *before, const struct field_values *after,
                            struct field_batch *batch) {
  struct key_parts other, now;
  const struct key_parts *old = have_same_keys(before, after, fields) ? &now : &other;
  encode_key_parts(&now, fields, after);
  if (old == &other) encode_key_parts(&other, fields, before);
  const size_t changes = replace_tree_entries(
      &entries->values, (struct entry_set){before->record, old, old->fields, before->record != NULL},
      (struct entry_set){after->record, &now, now.fields, after->record != NULL}, batch);
  if (old->elements_n == 0 && now.elements_n == 0) return changes;
  return changes +
         replace_tree_entries(&entries->elements,
                              (struct entry_set){before->record, old, old->elements, old->elements_n},
                              (struct entry_set){after->record, &now, now.elements, now.elements_n}, batch);
}

size_t field_entries_collect(const struct field_sorters *sorters, struct field_span fields,
                             const struct field_values *values) {
  _Static_assert((int)INDEX_ELEMENTS_MAX <= (int)SORTER_DOCUMENT_ENTRIES_MAX, "a sorter takes all elements");
  enum { ENTRY_UNITS = 16 };
  struct key_parts parts;
  struct field_key key;
  encode_key_parts(&parts, fields, values);
  field_sorter_add(sorters->values, make_key(&parts.fields[0], &parts, &key), values->record);
  size_t units = ENTRY_UNITS + key.n;
  for (size_t i = 0; i < parts.elements_n; i++) {
    field_sorter_add(sorters->elements, make_key(&parts.elements[i], &parts, &key), values->record);
    units += ENTRY_UNITS + key.n;
  }
  return units;
}

uint64_t field_entries_estimate_bytes(struct field_span fields, const struct field_values *values) {
  struct key_parts parts;
  struct field_key key;
  encode_key_parts(&parts, fields, values);
  uint64_t bytes = field_tree_entry_bytes(make_key(&parts.fields[0], &parts, &key));
  for (size_t i = 0; i < parts.elements_n; i++)
    bytes += field_tree_entry_bytes(make_key(&parts.elements[i], &parts, &key));
  return bytes;
}
