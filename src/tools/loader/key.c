#include "loader/key.h"

#include "client/reply.h"

/* Returns true for a path that leads to every element of an array. */
static bool has_star(const struct json_path *path) {
  for (size_t i = 0; i < path->n; i++)
    if (slice_is(path->steps[i].name, "*")) return true;
  return false;
}

bool import_key_open(struct import_key *key, struct slice index) {
  *key = (struct import_key){.uniqueness = uniqueness_of_listed(index)};
  text_of(index, "member", &key->index);
  const struct slice names = field_of(index, "fields");
  if (key->uniqueness == UNIQUE_NONE || json_type(names) != JSON_ARRAY) return false;
  struct slice name;
  for (struct json_cursor rest = json_open(names); json_next_element(&rest, &name);) {
    const size_t i = key->paths.n;
    if (i == INDEX_FIELDS_MAX || json_type(name) != JSON_STRING) return false;
    json_decode(name, &key->fields[i].name);
    if (json_paths_add(&key->paths, slice_of_bytes(&key->fields[i].name)) != NULL) return false;
    if (has_star(&key->paths.paths[i])) return false;
    name_quote(slice_of_bytes(&key->fields[i].name), &key->fields[i].quoted);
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
  *key = (struct import_key){0};
}

bool import_key_append_values(const struct import_key *key, struct slice document, struct bytes *out) {
  struct json_finder finder;
  json_finder_begin(&finder, &key->paths, document);
  while (!json_finder_step(&finder, &(size_t){SIZE_MAX})) continue;
  for (size_t i = 0; i < key->paths.n; i++) {
    const struct slice value = finder.found[i];
    if (value.at == NULL || json_type(value) == JSON_NULL || slice_is(value, "\"\"")) return false;
    if (i > 0) bytes_append_string(out, ", ");
    bytes_append_slice(out, value);
  }
  return true;
}
