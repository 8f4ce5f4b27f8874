/* A JSON Merge Patch walks over its own members, and merges each into the tree of the document. */
#include <assert.h>

#include "json/patch_state.h"

/* Begins to merge an object of the patch into an object of the tree. */
static void descend(struct merger *m, struct value *object, struct slice patch) {
  assert(m->path.depth < JSON_DEPTH_MAX);
  m->members[m->path.depth] = walker_of(patch);
  m->path.values[m->path.depth++] = object;
}

/* The value has the patch's own text now, or has just been found to have it. */
static void expect_nulls(struct merger *m, struct value *value) {
  if (json_type(value->text) == JSON_OBJECT) m->fresh = value;
}

/* Merges an object of the patch's own text with itself, if there is a null in it. That removes the members
 * that are null, and keeps the spelling of the rest. (RFC 7396, section 2, merges it into an empty object.)
 * Objects come in the order of the text, so no byte is searched twice. False: there is more to do. */
static bool clear_nulls(struct merger *m, size_t *budget) {
  enum { SOUGHT_BYTES_MAX = 4096 }; /* in one step */
  static const char null[] = "null";
  const struct slice object = m->fresh->text;
  const char *end = object.at + object.n; /* no "null" reaches over it */
  if (m->null < object.at) m->null = object.at;
  while (m->null < end) {
    const size_t left = (size_t)(end - m->null), n = left < SOUGHT_BYTES_MAX ? left : SOUGHT_BYTES_MAX;
    if (*budget == 0) return false;
    budget_spend(budget, 1 + n / 8);
    const char *found = memmem(m->null, n, null, sizeof null - 1);
    m->null = found != NULL ? found : m->null + (n < left ? n - (sizeof null - 2) : n);
    if (found != NULL) break;
  }
  if (m->null < end) descend(m, m->fresh, object);
  m->fresh = NULL;
  return true;
}

/* True if a name that the innermost object lacks is meant as a path. At the top, a dot suffices. Further down
 * are the keys of maps, such as host names, so the name must lead into an object or array beside it. */
static bool is_path(const struct json_patch *p, struct slice name, size_t *budget) {
  const struct path *path = &p->merger.path;
  const struct parts *object = path->values[path->depth - 1]->parts;
  if (path->depth == 1 && p->names.is_declared != NULL && memchr(name.at, '.', name.n) != NULL)
    return patch_rejects_dotted_name(p, name, budget);

  const struct slice first = mistake_first_step(name);
  if (first.n == 0) return false;
  const struct part *part = parts_member(object, first, name_hash_decoded(first, p->seed), budget);
  if (part == NULL) return false;
  const char next = name.at[first.n + 1];
  return value_type(&part->value) == JSON_OBJECT ||
         (value_type(&part->value) == JSON_ARRAY && next >= '0' && next <= '9');
}

/* Returns the pointer to the current member of the patch. */
static struct slice current_pointer(struct json_patch *p, size_t *budget) {
  p->pointer.n = 0;
  for (size_t i = 0; i < p->merger.path.depth; i++) {
    p->scratch.n = 0;
    json_decode(p->merger.members[i].item.name, &p->scratch);
    pointer_append_token(&p->pointer, slice_of_bytes(&p->scratch));
  }
  budget_spend(budget, 4 * p->pointer.n);
  return slice_of_bytes(&p->pointer);
}

/* Fails, and names the current member of the patch. */
static enum json_patch_progress fail_at_member(struct json_patch *p, const char *detail, size_t *budget) {
  name_quote(current_pointer(p, budget), &p->advice);
  patch_fail(p, JSON_PATCH_NO_TARGET, detail);
  p->fault.path = slice_of_bytes(&p->advice);
  return JSON_PATCH_FAILED;
}

/* The part has just got a value of the patch. If the rules have a new object there, it is merged into that.
 */
static enum json_patch_progress begin_new_value(struct json_patch *p, struct part *part, size_t *budget) {
  struct merger *m = &p->merger;
  const struct slice patch = part->value.text;
  struct slice object = {0};
  if (p->rules.context != NULL && json_type(patch) == JSON_OBJECT &&
      patch_ask_for_object(p, current_pointer(p, budget), m->path.depth, &object, budget) ==
          JSON_PATCH_FAILED)
    return JSON_PATCH_FAILED;
  if (object.n == 0) {
    expect_nulls(m, &part->value);
  } else {
    parts_replace(m->path.values[m->path.depth - 1]->parts, part, object);
    descend(m, &part->value, patch);
  }
  return JSON_PATCH_MORE;
}

/* Merges a value of the patch, which is no removal, into a field or element of the innermost open value. */
static enum json_patch_progress merge_part(struct json_patch *p, struct part *part, struct slice patch,
                                           size_t *budget) {
  struct merger *m = &p->merger;
  const enum json_type type = json_type(patch) == JSON_OBJECT ? value_type(&part->value) : JSON_NULL;
  if (part->value.parts == NULL && part->value.text.at == patch.at) { /* merged with itself */
    expect_nulls(m, &part->value);
  } else if (type == JSON_OBJECT) {
    descend(m, &part->value, patch);
  } else if (type != JSON_NULL && p->rejects_mistakes) {
    /* The RFC would replace the value, although the patch seems to change only a part of it. */
    if (type != JSON_ARRAY) return fail_at_member(p, NO_OBJECT, budget);
    if (!json_merge_names_positions(patch, budget)) return fail_at_member(p, NO_ELEMENT, budget);
    descend(m, &part->value, patch);
  } else {
    parts_replace(m->path.values[m->path.depth - 1]->parts, part, patch);
    return begin_new_value(p, part, budget);
  }
  return JSON_PATCH_MORE;
}

static enum json_patch_progress merge_element(struct json_patch *p, struct slice name, struct slice patch,
                                              size_t *budget) {
  struct merger *m = &p->merger;
  const size_t depth = m->path.depth;
  const struct value *array = m->path.values[depth - 1];
  size_t index;
  if (!pointer_token_index((struct slice){name.at + 1, name.n - 2}, &index))
    return JSON_PATCH_MORE; /* the mark */
  if (json_type(patch) == JSON_NULL) return patch_fail(p, JSON_PATCH_NO_TARGET, NULL_FOR_ELEMENT);
  if (index >= array->parts->values) return fail_at_member(p, NO_ELEMENT, budget);
  struct part *part = parts_element(&p->tree, array->parts, index, budget);
  m->is_seeking = part == NULL;
  if (part == NULL) return JSON_PATCH_MORE;
  const size_t bytes_before = value_bytes(array);
  const enum json_patch_progress progress = merge_part(p, part, patch, budget);
  path_resized(&m->path, depth, bytes_before);
  return progress;
}

static enum json_patch_progress merge_member(struct json_patch *p, struct slice name, struct slice patch,
                                             size_t *budget) {
  struct merger *m = &p->merger;
  const size_t depth = m->path.depth;
  const struct value *object = m->path.values[depth - 1];
  const size_t bytes_before = value_bytes(object);
  struct parts *parts = object->parts;
  m->name.n = 0;
  json_decode(name, &m->name);
  const struct slice decoded = slice_of_bytes(&m->name);
  const uint32_t hash = name_hash_decoded(decoded, p->seed);
  struct part *part = parts_member(parts, decoded, hash, budget);
  if (part == NULL && p->rejects_mistakes && is_path(p, decoded, budget)) {
    mistake_explain_path(m->members, depth, &p->advice);
    return patch_fail_with_advice(p);
  }

  enum json_patch_progress progress = JSON_PATCH_MORE;
  bool removes = json_type(patch) == JSON_NULL;
  if (removes && p->rules.context != NULL)
    removes = !p->rules.stores_null(p->rules.context, current_pointer(p, budget));
  if (removes) {
    if (part != NULL) parts_remove(parts, part);
  } else if (part == NULL) {
    part = parts_append_member(&p->tree, parts, name, hash, patch, budget);
    progress = begin_new_value(p, part, budget);
  } else {
    progress = merge_part(p, part, patch, budget);
  }
  path_resized(&m->path, depth, bytes_before);
  return progress;
}

void patch_begin_merge(struct json_patch *p, struct slice document, struct slice patch) {
  p->merger.members = p->merged_members;
  p->merger.null = patch.at;
  if (json_type(patch) == JSON_OBJECT && json_type(document) == JSON_OBJECT) {
    descend(&p->merger, &p->tree.root, patch);
  } else {
    p->tree.root = (struct value){.text = patch};
    expect_nulls(&p->merger, &p->tree.root);
  }
}

enum json_patch_progress patch_merge(struct json_patch *p, size_t *budget) {
  struct merger *m = &p->merger;
  while (m->fresh != NULL || m->path.depth > 0) {
    if (m->fresh != NULL) {
      if (!clear_nulls(m, budget)) return JSON_PATCH_MORE;
      continue;
    }
    struct value *object = m->path.values[m->path.depth - 1];
    struct walker *members = &m->members[m->path.depth - 1];
    if (!value_open(&p->tree, object, budget)) return JSON_PATCH_MORE;
    switch (m->is_seeking ? WALKED_ITEM : walker_next(members, budget)) {
    case WALKED_MORE:
      return JSON_PATCH_MORE;
    case WALKED_ITEM: {
      const struct item *item = &members->item;
      const enum json_patch_progress progress = object->parts->is_object
                                                    ? merge_member(p, item->name, item->value, budget)
                                                    : merge_element(p, item->name, item->value, budget);
      if (progress == JSON_PATCH_FAILED || m->is_seeking) return progress;
      break;
    }
    case WALKED_ALL:
      /* Nulls further on in the patch may make room, so members are counted at the end of an object. */
      if (object->parts->is_object && object->parts->values > JSON_MEMBERS_MAX)
        return patch_fail(p, JSON_PATCH_TOO_MANY, "The patch would give an object too many fields.");
      m->path.depth--;
    }
  }
  return JSON_PATCH_DONE;
}

bool json_merge_names_positions(struct slice object, size_t *budget) {
  struct slice name, value;
  bool has_position = false;
  for (struct json_cursor cursor = json_open(object); json_next_member(&cursor, &name, &value);) {
    size_t index;
    budget_spend(budget, 1 + (name.n + value.n) / 4);
    if (slice_is(name, JSON_MERGE_ELEMENTS) && json_type(value) == JSON_NULL) continue;
    if (!pointer_token_index((struct slice){name.at + 1, name.n - 2}, &index)) return false;
    has_position = true;
  }
  return has_position;
}
