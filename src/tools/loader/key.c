#include "loader/key.h"

#include "client/reply.h"
#include "schema/field_summary.h"
#include "schema/times.h"
#include "terminal/terminal.h"

#include <inttypes.h>

enum { SHOWN_COLUMNS_MAX = 40 };

/* ---- The index ---- */

/* Returns false for a path that leads to every element of an array. */
static bool describe_field(struct import_key_field *field, const struct json_path *path,
                           const struct schema *schema) {
  bool has_star = false;
  for (size_t i = 0; i < path->n; i++)
    if (slice_is(path->steps[i].name, "*")) has_star = true;
  name_quote(slice_of_bytes(&field->name), &field->quoted);

  if (schema != NULL && schema_has_field_types(schema)) {
    const struct field_type *type = schema_document_type(schema);
    for (size_t i = 0; i < path->n; i++) type = field_type_of_field(schema, type, path->steps[i].name);
    if ((type->kinds & KIND_TIME) != 0 && (type->kinds & KIND_TEXT) == 0)
      field->time_bytes = field_type_time_bytes(type);
  }
  return !has_star;
}

bool import_key_open(struct import_key *key, struct slice index, const struct schema *schema,
                     const uint8_t seed[STORE_HASH_KEY_BYTES]) {
  *key = (struct import_key){.uniqueness = uniqueness_of_listed(index)};
  memcpy(key->seed, seed, sizeof key->seed);
  text_of(index, "member", &key->index);
  const struct slice names = field_of(index, "fields");
  if (key->uniqueness == UNIQUE_NONE || json_type(names) != JSON_ARRAY) return false;
  struct slice name;
  for (struct json_cursor rest = json_open(names); json_next_element(&rest, &name);) {
    const size_t i = key->paths.n;
    if (i == INDEX_FIELDS_MAX || json_type(name) != JSON_STRING) return false;
    json_decode(name, &key->fields[i].name);
    if (json_paths_add(&key->paths, slice_of_bytes(&key->fields[i].name)) != NULL) return false;
    if (!describe_field(&key->fields[i], &key->paths.paths[i], schema)) return false;
  }
  return key->paths.n > 0;
}

void import_key_close(struct import_key *key) {
  bytes_close(&key->index);
  json_paths_close(&key->paths);
  for (size_t i = 0; i < INDEX_FIELDS_MAX; i++) {
    bytes_close(&key->fields[i].name);
    bytes_close(&key->fields[i].quoted);
  }
  seen_keys_close(&key->seen);
  *key = (struct import_key){0};
}

/* ---- The keys of documents ---- */

void import_key_find_values(const struct import_key *key, struct slice document, struct slice values[]) {
  struct json_finder finder;
  json_finder_begin(&finder, &key->paths, document);
  while (!json_finder_step(&finder, &(size_t){SIZE_MAX})) continue;
  for (size_t i = 0; i < key->paths.n; i++)
    values[i] = finder.found[i].at != NULL ? finder.found[i] : slice_of("null");
}

struct digest import_key_digest(const struct import_key *key, const struct slice values[]) {
  struct slice stored[INDEX_FIELDS_MAX];
  char times[INDEX_FIELDS_MAX][1 + CONVERTED_TIME_BYTES_MAX];
  struct bytes text = {0};
  for (size_t i = 0; i < key->paths.n; i++) {
    stored[i] = values[i];
    const size_t time_bytes = key->fields[i].time_bytes;
    if (time_bytes == 0 || json_type(values[i]) != JSON_STRING) continue;
    text.n = 0;
    json_decode(values[i], &text);
    if (time_convert_to(slice_of_bytes(&text), time_bytes, times[i] + 1) == 0) continue;
    times[i][0] = times[i][time_bytes + 1] = '"';
    stored[i] = (struct slice){times[i], time_bytes + 2};
  }
  bytes_close(&text);
  return unique_values_digest(stored, key->paths.n, key->uniqueness, key->seed);
}

bool import_key_value_is_usable(struct slice value) {
  const enum json_type type = json_type(value);
  return type != JSON_NULL && type != JSON_ARRAY && type != JSON_OBJECT && !slice_is(value, "\"\"");
}

void import_key_show(const struct import_key *key, const struct slice values[], struct bytes *out) {
  for (size_t i = 0; i < key->paths.n; i++) {
    if (i > 0) bytes_append_string(out, ", ");
    terminal_show(values[i], SHOWN_COLUMNS_MAX, out);
  }
}

void import_key_replace_values(const struct import_key *key, struct slice document,
                               const struct slice values[], struct bytes *out) {
  struct slice own[INDEX_FIELDS_MAX];
  const char *at = document.at;
  import_key_find_values(key, document, own);
  for (;;) {
    size_t next = SIZE_MAX; /* the field that comes next in the text */
    for (size_t i = 0; i < key->paths.n; i++)
      if (own[i].at >= at && (next == SIZE_MAX || own[i].at < own[next].at)) next = i;
    if (next == SIZE_MAX) break;
    bytes_append(out, at, (size_t)(own[next].at - at));
    bytes_append_slice(out, values[next]);
    at = own[next].at + own[next].n;
  }
  bytes_append(out, at, (size_t)(document.at + document.n - at));
}

/* ---- The keys of the file ---- */

bool import_key_take(struct import_key *key, struct slice document, uint64_t line, struct digest *digest,
                     struct bytes *why) {
  struct slice values[INDEX_FIELDS_MAX] = {0};
  import_key_find_values(key, document, values);
  for (size_t i = 0; i < key->paths.n; i++) {
    if (import_key_value_is_usable(values[i])) continue;
    const bool is_empty = json_type(values[i]) != JSON_ARRAY && json_type(values[i]) != JSON_OBJECT;
    bytes_printf(why, "the key %s is %s, so --by cannot find a document", bytes_text(&key->fields[i].quoted),
                 is_empty ? "empty" : "an array or object");
    return false;
  }
  *digest = import_key_digest(key, values);
  const uint64_t earlier_line = seen_keys_add(&key->seen, *digest, line);
  if (earlier_line == 0) return true;
  bytes_append_string(why, "the key ");
  import_key_show(key, values, why);
  bytes_printf(why, " is already used in line %" PRIu64 "%s", earlier_line,
               uniqueness_ignores_case(key->uniqueness) ? "; the index ignores case" : "");
  return false;
}
