/* The invariant of references: after every entry, each child of a verified reference has its parent. This
 * file reads declarations and ids by itself, so it does not share a mistake of store/references.c. It follows
 * paths through objects only. */
#include "world_model.h"

#include "world_core.h"
#include "json/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Returns false if the field is missing or null. */
static bool find_value(struct slice body, const char *field, struct slice *value) {
  char path[MEMBER_BYTES_MAX + 1];
  const bool is_pointer = field[0] == '/';
  snprintf(path, sizeof path, "%s", field + is_pointer);
  *value = json_trim(body);
  for (char *rest = path; rest != NULL;)
    if (json_type(*value) != JSON_OBJECT ||
        !json_member(*value, strsep(&rest, is_pointer ? "/" : "."), value))
      return false;
  return json_type(*value) != JSON_NULL;
}

/* Appends nothing if the value names no id. */
static void append_id(struct bytes *id, struct slice value) {
  if (json_type(value) == JSON_STRING) json_decode(value, id);
  if (json_type(value) != JSON_NUMBER) return;
  const long double number = strtold(value.at, NULL); /* the rest of its object ends it */
  if (number <= INT64_MIN || number >= INT64_MAX)
    bytes_append_slice(id, value);
  else if (number == (int64_t)number)
    bytes_printf(id, "%" PRId64, (int64_t)number);
}

static void check_child(struct world *w, const struct model *m, const struct model_change *child,
                        const char *field, struct slice parents) {
  struct bytes id = {0};
  struct slice value;
  if (child->body.n == 0 || !find_value(child->body, field, &value)) return;
  append_id(&id, value);
  if (id.n == 0 || model_body(m, parents, slice_of_bytes(&id)).n == 0)
    world_fail(w,
               "%.*s/%.*s is an orphan at %" PRIu64 ": its verified reference %s is %.*s, which %.*s lacks",
               (int)child->collection.n, child->collection.at, (int)child->id.n, child->id.at, m->applied,
               field, (int)value.n, value.at, (int)parents.n, parents.at);
  bytes_close(&id);
}

/* Reads all children only if the entry has deleted a parent, or has changed their references. */
static void check_reference(struct world *w, const struct model *m, const struct model_change *declaration,
                            const char *field, struct slice parents) {
  struct model_change document;
  bool needs_all = declaration->index == m->applied;
  for (size_t i = m->touched_before_n; i < m->touched.n; i++) {
    model_last_change(m, *(size_t *)queue_at(&m->touched, i), &document);
    needs_all |= document.body.n == 0 && slice_equal(document.collection, parents);
    if (slice_equal(document.collection, declaration->id)) check_child(w, m, &document, field, parents);
  }
  for (size_t i = 0; needs_all && model_last_change(m, i, &document); i++)
    if (slice_equal(document.collection, declaration->id)) check_child(w, m, &document, field, parents);
}

void model_references_check(struct world *w, const struct model *m) {
  struct bytes field = {0};
  struct model_change declaration;
  for (size_t i = 0; i < m->references.n; i++) {
    model_last_change(m, *(size_t *)queue_at(&m->references, i), &declaration);
    if (declaration.body.n == 0) continue;
    struct json_cursor cursor = json_open(declaration.body);
    for (struct slice name, reference, value; json_next_member(&cursor, &name, &reference);) {
      if (json_member(reference, "unverified", &value) && slice_is(value, "true")) continue;
      WORLD_CHECK(w, json_member(reference, "to", &value));
      field.n = 0;
      json_decode(name, &field);
      check_reference(w, m, &declaration, bytes_text(&field), (struct slice){value.at + 1, value.n - 2});
    }
  }
  bytes_close(&field);
}
