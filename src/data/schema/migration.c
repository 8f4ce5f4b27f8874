#include "schema/migration.h"

#include "schema/internal.h"
#include "json/equality.h"
#include "json/paths.h"

enum { FIELD_UNITS = 16, PASSED_PER_UNIT = 2, COMPARED_BYTES_MAX = 16 * 1024 };

/* ---- Documents ---- */

/* Leaves a part of the document out of the result. */
static void cut(struct migration *m, const char *begin, const char *end) {
  bytes_append(&m->text, m->copied, (size_t)(begin - m->copied));
  m->copied = end;
}

/* One comma goes too: the one before the field, or for the first field the one behind it, if any. */
static void drop_field(struct migration *m, struct slice name, struct slice value) {
  const char *end = value.at + value.n;
  if (m->last_end != NULL) {
    cut(m, m->last_end, end);
    m->last_end = end;
    return;
  }
  while (*end != '"' && *end != '}') end++;
  cut(m, name.at, end);
}

/* Long values must have the same bytes, since json_equality_begin() takes only short ones. */
static bool values_are_equal(struct slice a, struct slice b, size_t *budget) {
  bool is_equal = slice_equal(a, b);
  if (is_equal || a.n + b.n > COMPARED_BYTES_MAX) return is_equal;
  struct json_equality *equality = json_equality_new();
  size_t left = SIZE_MAX;
  json_equality_begin(equality, a, b);
  json_equality_step(equality, &left, &is_equal);
  json_equality_free(equality);
  budget_spend(budget, SIZE_MAX - left);
  return is_equal;
}

/* Returns false if no field was renamed to this name. */
static bool find_new_name(const struct schema *schema, struct slice name, struct old_name *old) {
  for (size_t i = 0; i < schema_old_names_count(schema); i++) {
    *old = schema_old_name_at(schema, i);
    if (old->is_renamed && slice_equal(old->new_name, name)) return true;
  }
  return false;
}

static bool is_renamed_timestamp(const struct schema *schema, struct old_name old) {
  if (!old.is_renamed || !schema_has_timestamps(schema)) return false;
  for (size_t i = 0; i < schema->timestamps->n; i++)
    if (slice_equal(schema->timestamps->paths[i].steps[0].name, old.new_name)) return true;
  return false;
}

static void note_old_value(const struct migration *m, struct old_name old, size_t *budget) {
  const bool is_known = m->counts != NULL && m->counts[old.number]++ > 0;
  if (m->changes == NULL || is_known) return;
  migration_add_paths(old, m->changes);
  budget_spend(budget, FIELD_UNITS + m->changes->text.n);
}

/* Returns false after a conflict. */
static bool take_field(struct migration *m, struct slice quoted, struct slice value, size_t *budget) {
  struct old_name old;
  m->name.n = 0;
  json_decode(quoted, &m->name);
  const bool is_old = schema_find_old_name(m->schema, slice_of_bytes(&m->name), &old);
  const bool is_affected = is_old || find_new_name(m->schema, slice_of_bytes(&m->name), &old);
  if (!is_affected || (m->moves_only_timestamps && !is_renamed_timestamp(m->schema, old))) {
    m->last_end = value.at + value.n;
    return true;
  }
  if (is_old) note_old_value(m, old, budget);
  if (!old.is_renamed) {
    m->removed_n++;
    drop_field(m, quoted, value);
    return true;
  }
  if (is_old) m->moved_n++;

  /* The field may have come under another of its names already. */
  for (uint32_t i = 0; i < m->seen.n; i++) {
    const struct renamed_value *first = &m->seen.at[i];
    if (!slice_equal(first->new_name, old.new_name)) continue;
    m->conflict.new_name = old.new_name;
    m->conflict.quoted_names[0] = first->quoted_name;
    m->conflict.quoted_names[1] = quoted;
    drop_field(m, quoted, value);
    return values_are_equal(first->value, value, budget);
  }
  *ARRAY_PUSH(m->seen) = (struct renamed_value){old.new_name, quoted, value};
  m->last_end = value.at + value.n;
  if (is_old) {
    cut(m, quoted.at, quoted.at + quoted.n);
    name_quote(old.new_name, &m->text);
  }
  return true;
}

void migration_begin(struct migration *m, const struct schema *schema, struct slice document,
                     uint64_t *counts, struct changed_paths *changes) {
  migration_close(m);
  m->schema = schema;
  m->counts = counts;
  m->changes = changes;
  m->document = document;
  m->copied = document.at;
  m->fields = json_open(json_type(document) == JSON_OBJECT ? document : slice_of("{}"));
}

enum schema_result migration_step(struct migration *m, size_t *budget) {
  struct slice name, value;
  while (*budget > 0) {
    if (!json_next_member(&m->fields, &name, &value)) {
      const char *end = m->document.at + m->document.n;
      if (m->text.n > 0) cut(m, end, end);
      return SCHEMA_VALID;
    }
    budget_spend(budget,
                 FIELD_UNITS + schema_old_names_count(m->schema) + (name.n + value.n) / PASSED_PER_UNIT);
    if (!take_field(m, name, value, budget)) return SCHEMA_INVALID;
  }
  return SCHEMA_MORE;
}

void migration_close(struct migration *m) {
  if (m->schema == NULL) return;
  bytes_close(&m->name);
  bytes_close(&m->text);
  free(m->seen.at);
  *m = (struct migration){0};
}

/* ---- Paths ---- */

void migration_add_paths(struct old_name old, struct changed_paths *paths) {
  struct bytes pointer = {0};
  pointer_append_token(&pointer, old.name);
  changed_paths_add(paths, slice_of_bytes(&pointer));
  if (old.is_renamed) {
    pointer.n = 0;
    pointer_append_token(&pointer, old.new_name);
    changed_paths_add(paths, slice_of_bytes(&pointer));
  }
  bytes_close(&pointer);
}

static bool needs_pointer(struct slice name) {
  return name.n == 0 || name.at[0] == '/' || name.at[0] == '-' || memchr(name.at, '.', name.n) != NULL ||
         slice_is(name, "*") || json_path_looks_like_expression(name);
}

enum field_fate migration_append_path(const struct schema *schema, struct slice text, struct bytes *out,
                                      struct old_name *old) {
  struct json_paths paths = {0};
  const struct json_path *path = &paths.paths[0];
  enum field_fate fate = FIELD_STAYS;
  if (json_paths_add(&paths, text) == NULL && schema_find_old_name(schema, path->steps[0].name, old))
    fate = old->is_renamed ? FIELD_RENAMED : FIELD_REMOVED;
  if (fate != FIELD_RENAMED) {
    bytes_append_slice(out, text);
  } else if (text.at[0] == '/' || needs_pointer(old->new_name)) {
    pointer_append_token(out, old->new_name);
    for (size_t i = 1; i < path->n; i++) pointer_append_token(out, path->steps[i].name);
  } else {
    bytes_append_slice(out, old->new_name);
    bytes_append(out, text.at + old->name.n, text.n - old->name.n);
  }
  json_paths_close(&paths);
  return fate;
}
