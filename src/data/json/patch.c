/* Both kinds of patch work on a tree (tree.h) of the document, which is written as text at the end. A JSON
 * Patch takes one operation after the other through its phases (patch_state.h); patch_merge.c has the merge
 * patch. */
#include "json/patch.h"

#include "base/memory.h"
#include "json/patch_state.h"

#include <assert.h>
#include <stdlib.h>

static const struct {
  const char *name;
  bool has_value, has_from;
} operation_types[] = {
    [OPERATION_ADD] = {"add", true, false},
    [OPERATION_REMOVE] = {"remove", false, false},
    [OPERATION_REPLACE] = {"replace", true, false},
    [OPERATION_MOVE] = {"move", false, true},
    [OPERATION_COPY] = {"copy", false, true},
    [OPERATION_TEST] = {"test", true, false},
    [OPERATION_INCREMENT] = {"increment", true, false},
    [OPERATION_INCLUDE] = {"include", true, false},
    [OPERATION_EXCLUDE] = {"exclude", true, false},
    [OPERATION_COMPUTE] = {"compute", true, false},
};
enum { OPERATION_TYPES = sizeof operation_types / sizeof operation_types[0] };

/* ---- JSON Patch: reading an operation ---- */

enum json_patch_progress patch_fail(struct json_patch *p, enum json_patch_fault_kind kind,
                                    const char *detail) {
  const struct operations *o = &p->operations;
  p->fault = (struct json_patch_fault){.kind = kind, .operation = o->index, .detail = detail};
  if (o->type >= OPERATION_INCREMENT && kind != JSON_PATCH_INVALID) p->fault.path = o->members.path;
  return JSON_PATCH_FAILED;
}

/* Fails an operation that stands for a part of a merge patch. */
static enum json_patch_progress fail_to_merge(struct json_patch *p, const char *detail) {
  patch_fail(p, JSON_PATCH_NO_TARGET, detail);
  p->fault.path = p->operations.members.path;
  return JSON_PATCH_FAILED;
}

enum json_patch_progress patch_fail_with_advice(struct json_patch *p) {
  bytes_append(&p->advice, "", 1);
  patch_fail(p, JSON_PATCH_INVALID, (const char *)p->advice.data);
  p->fault.is_valid_elsewhere = p->operations.phase != PHASE_READ;
  return JSON_PATCH_FAILED;
}

bool patch_rejects_dotted_name(const struct json_patch *p, struct slice name, size_t *budget) {
  return p->names.is_declared != NULL && memchr(name.at, '.', name.n) != NULL &&
         mistake_first_step(name).n > 0 && !p->names.is_declared(p->names.context, name, budget);
}

static enum json_patch_progress go_to(struct json_patch *p, enum phase phase) {
  p->operations.phase = phase;
  return JSON_PATCH_MORE;
}

static enum json_patch_progress next_operation(struct json_patch *p) {
  p->operations.index++;
  return go_to(p, PHASE_NEXT);
}

static enum json_patch_progress find_operation(struct json_patch *p, size_t *budget) {
  enum { ARENA_FACTOR = 4 }; /* the tree may take so many times the bytes of the texts */
  struct operations *o = &p->operations;
  if (!o->is_array) return patch_fail(p, JSON_PATCH_INVALID, "A JSON patch must be an array of operations.");

  /* The tree is compacted when it is large, and has more than twice the size that the first operation left:
   * the next one may need as much again. */
  const size_t bytes = p->tree.arena.bytes, bytes_min = ARENA_FACTOR * o->texts_bytes;
  if (o->arena_bytes_max == 0 && bytes > 0)
    o->arena_bytes_max = 2 * bytes > bytes_min ? 2 * bytes : bytes_min;
  if (bytes > o->arena_bytes_max) return go_to(p, PHASE_COMPACT);

  const enum walked walked = walker_next(&o->rest, budget);
  if (walked != WALKED_ITEM) return walked == WALKED_ALL ? JSON_PATCH_DONE : JSON_PATCH_MORE;
  const struct slice operation = o->rest.item.value;
  if (o->index == JSON_PATCH_OPERATIONS_MAX)
    return patch_fail(p, JSON_PATCH_INVALID,
                      "A patch can have at most 4096 operations; split it into several patches.");
  if (json_type(operation) != JSON_OBJECT)
    return patch_fail(p, JSON_PATCH_INVALID,
                      "A patch operation must be an object: {\"op\": ..., \"path\": ...}.");
  o->walker = walker_of(operation);
  memset(&o->members, 0, sizeof o->members);
  return go_to(p, PHASE_READ);
}

static enum json_patch_progress compact(struct json_patch *p, size_t *budget) {
  struct operations *o = &p->operations;
  /* A root that is text may be in the old arena, so it moves too. */
  if (!writer_move(&p->writer, &p->tree.root, &o->fresh, budget)) return JSON_PATCH_MORE;
  arena_close(&p->tree.arena);
  p->tree.arena = o->fresh;
  o->fresh = (struct arena){0};
  o->arena_bytes_max = 0;
  return go_to(p, PHASE_NEXT);
}

/* The member exists and has that type. */
static bool is_a(struct slice value, enum json_type type) {
  return value.at != NULL && json_type(value) == type;
}

/* False: the string is missing, or no JSON pointer. */
static bool read_pointer(struct slice string, struct bytes *pointer) {
  pointer->n = 0;
  if (!is_a(string, JSON_STRING)) return false;
  json_decode(string, pointer);
  return pointer_is_valid(slice_of_bytes(pointer));
}

/* Checks the members that only an increment has; JSON_PATCH_MORE: they are right. */
static enum json_patch_progress check_increment(struct json_patch *p) {
  const struct slice value = p->operations.members.value, from = p->operations.members.from;
  const struct slice min = p->operations.members.min, max = p->operations.members.max;
  if (!is_a(value, JSON_NUMBER))
    return patch_fail(p, JSON_PATCH_INVALID,
                      "\"value\" of an increment has to be a number, without quotes, such as -1.");
  if (from.at != NULL && !is_a(from, JSON_NUMBER))
    return patch_fail(p, JSON_PATCH_INVALID,
                      "\"from\" of an increment has to be a number, without quotes, such as 0.");
  if ((min.at != NULL && !is_a(min, JSON_NUMBER)) || (max.at != NULL && !is_a(max, JSON_NUMBER)))
    return patch_fail(p, JSON_PATCH_INVALID,
                      "\"min\" and \"max\" of an increment have to be numbers, without quotes, such as 0.");
  if (min.at != NULL && max.at != NULL && json_numbers_compare(min, max) > 0)
    return patch_fail(p, JSON_PATCH_NO_RANGE, "\"min\" of an increment must not be greater than \"max\".");
  const struct slice given[] = {[INCREMENT_MIN] = min, [INCREMENT_MAX] = max, [INCREMENT_FROM] = from};
  for (enum increment_field field = 0; field < INCREMENT_FIELDS; field++) {
    const struct slice name = p->operations.members.misnamed[field];
    if (name.at == NULL || given[field].at != NULL) continue;
    mistake_explain_field(name, field, &p->advice);
    return patch_fail_with_advice(p);
  }
  return JSON_PATCH_MORE;
}

/* All members are read. */
static enum json_patch_progress begin_operation(struct json_patch *p) {
  struct operations *o = &p->operations;
  size_t type = is_a(o->members.op, JSON_STRING) ? 0 : OPERATION_TYPES;
  while (type < OPERATION_TYPES && !name_is(o->members.op, slice_of(operation_types[type].name))) type++;
  if (type == OPERATION_TYPES)
    return patch_fail(
        p, JSON_PATCH_INVALID,
        "\"op\" has to be add, remove, replace, move, copy, test, increment, include, exclude or compute.");
  o->type = (enum operation_type)type;
  if (!read_pointer(o->members.path, &o->path))
    return patch_fail(
        p, JSON_PATCH_INVALID,
        "\"path\" has to be a JSON pointer, such as \"/tags/0\"; start it with a slash, and write ~ as ~0.");
  if (operation_types[type].has_value && o->members.value.at == NULL)
    return patch_fail(p, JSON_PATCH_INVALID, "The operation's \"value\" is missing.");
  if (type == OPERATION_INCREMENT && check_increment(p) == JSON_PATCH_FAILED) return JSON_PATCH_FAILED;
  if (p->rejects_mistakes && type != OPERATION_INCREMENT &&
      (is_a(o->members.min, JSON_NUMBER) || is_a(o->members.max, JSON_NUMBER)))
    return patch_fail(
        p, JSON_PATCH_INVALID,
        "\"min\" and \"max\" apply only to \"op\":\"increment\". Use that operation, or leave the "
        "limits out.");
  o->merges = is_a(o->members.parents, JSON_TRUE) && is_a(o->members.merge, JSON_NUMBER) &&
              !operation_types[type].has_from;
  o->value = o->members.value;
  o->levels_max = JSON_DEPTH_MAX - 2; /* the value is in an object in an array */
  if (p->rules.context != NULL) o->levels_max = JSON_DEPTH_MAX;

  if (type == OPERATION_COMPUTE) return go_to(p, PHASE_TAKE_ALL);
  const struct slice path = slice_of_bytes(&o->path);
  if (!operation_types[type].has_from) {
    locator_begin(&o->locator, &p->tree, path);
    return go_to(p, PHASE_FIND_PATH);
  }
  if (!read_pointer(o->members.from, &o->from))
    return patch_fail(p, JSON_PATCH_INVALID, "\"from\" has to be a JSON pointer, such as \"/tags/0\".");
  /* No two pointers spell the same place: indexes have no zeros in front, and / and ~ have one escape each.
   */
  const struct slice from = slice_of_bytes(&o->from);
  if (type == OPERATION_MOVE && path.n > from.n && path.at[from.n] == '/' &&
      slice_equal(from, (struct slice){path.at, from.n}))
    return patch_fail(p, JSON_PATCH_INTO_ITSELF,
                      "A move operation cannot move a value into one of its own children.");
  locator_begin(&o->locator, &p->tree, from);
  return go_to(p, PHASE_FIND_FROM);
}

static enum json_patch_progress read_members(struct json_patch *p, size_t *budget) {
  struct operations *o = &p->operations;
  const struct {
    const char *name;
    struct slice *value;
  } known[] = {
      {"op", &o->members.op},           {"path", &o->members.path},   {"from", &o->members.from},
      {"value", &o->members.value},     {"min", &o->members.min},     {"max", &o->members.max},
      {"parents", &o->members.parents}, {"merge", &o->members.merge},
  };
  const enum walked walked = walker_next(&o->walker, budget);
  if (walked == WALKED_MORE) return JSON_PATCH_MORE;
  if (walked == WALKED_ALL) return begin_operation(p);
  const struct item *item = &o->walker.item;
  for (size_t i = 0; i < sizeof known / sizeof known[0]; i++) {
    if (!name_is(item->name, slice_of(known[i].name))) continue;
    *known[i].value = item->value;
    return JSON_PATCH_MORE;
  }
  /* Others are ignored (RFC 6902, section 4), but an increment must not lose its limit to a misspelling. */
  const enum increment_field meant = mistake_find_field(item->name, item->value, budget);
  if (meant != INCREMENT_FIELDS) o->members.misnamed[meant] = item->name;
  return JSON_PATCH_MORE;
}

/* ---- JSON Patch: carrying it out ---- */

static void remove_found(struct locator *l) {
  struct value *around = l->path.values[l->path.depth - 1];
  const size_t bytes_before = value_bytes(around);
  parts_remove(around->parts, l->part);
  path_resized(&l->path, l->path.depth, bytes_before);
}

static enum json_patch_progress find_from(struct json_patch *p, size_t *budget) {
  struct locator *l = &p->operations.locator;
  switch (locator_step(l, &p->tree, budget)) {
  case FOUND_MORE:
    return JSON_PATCH_MORE;
  case FOUND_VALUE:
    return go_to(p, PHASE_TAKE);
  case FOUND_FREE:
    return patch_fail(p, JSON_PATCH_NO_TARGET,
                      "The document has no value at the location that the operation's \"from\" names.");
  case FOUND_NOWHERE:
    break;
  }
  return patch_fail(p, JSON_PATCH_NO_TARGET, l->detail);
}

static enum json_patch_progress take(struct json_patch *p, size_t *budget) {
  struct operations *o = &p->operations;
  if (!writer_step(&p->writer, o->locator.value, &p->tree.arena, budget)) return JSON_PATCH_MORE;
  o->value = o->locator.value->text;
  o->levels_max = JSON_DEPTH_MAX - o->locator.path.depth;
  if (o->type == OPERATION_MOVE) {
    if (slice_equal(slice_of_bytes(&o->from), slice_of_bytes(&o->path))) return next_operation(p);
    remove_found(&o->locator); /* never the root: all other paths are within it */
  }
  locator_begin(&o->locator, &p->tree, slice_of_bytes(&o->path));
  return go_to(p, PHASE_FIND_PATH);
}

/* Puts a value where the locator is. It replaces the value there, or an element of an array moves behind it.
 */
static enum json_patch_progress place(struct json_patch *p, struct slice value, size_t *budget) {
  struct operations *o = &p->operations;
  struct locator *l = &o->locator;
  struct tree *tree = &p->tree;
  if (l->path.depth == 0) {
    tree->root = (struct value){.text = value};
  } else {
    struct value *around = l->path.values[l->path.depth - 1];
    struct parts *parts = around->parts;
    const size_t bytes_before = value_bytes(around);
    const bool replaces = o->type == OPERATION_REPLACE || o->type == OPERATION_INCREMENT ||
                          o->type == OPERATION_COMPUTE || (o->merges && l->part != NULL);
    if (!parts->is_object && !replaces) {
      parts_insert_element(tree, parts, l->part, value);
    } else if (l->part != NULL) {
      parts_replace(parts, l->part, value);
    } else {
      const struct slice name = slice_of_bytes(&l->token);
      o->name.n = 0;
      name_quote(name, &o->name);
      l->part = parts_append_member(tree, parts, slice_of_bytes(&o->name),
                                    name_hash_decoded(name, tree->seed), value, budget);
    }
    path_resized(&l->path, l->path.depth, bytes_before);
  }
  if (value_bytes(&tree->root) > o->bytes_max)
    return patch_fail(p, JSON_PATCH_TOO_LARGE, "The document would become too large.");
  if (l->path.depth > 0) {
    const struct parts *parts = l->path.values[l->path.depth - 1]->parts;
    if (parts->is_object && parts->values > JSON_MEMBERS_MAX)
      return patch_fail(p, JSON_PATCH_TOO_MANY, "The patch would give an object too many fields.");
  }
  return JSON_PATCH_MORE;
}

static enum json_patch_progress put(struct json_patch *p, size_t *budget) {
  return place(p, p->operations.value, budget) == JSON_PATCH_FAILED ? JSON_PATCH_FAILED : next_operation(p);
}

enum json_patch_progress patch_ask_for_object(struct json_patch *p, struct slice pointer, size_t depth,
                                              struct slice *object, size_t *budget) {
  p->scratch.n = 0;
  if (!p->rules.append_new_object(p->rules.context, pointer, &p->scratch)) return JSON_PATCH_MORE;
  const size_t n = p->scratch.n;
  const char *at = memcpy(arena_alloc(&p->tree.arena, n), p->scratch.data, n);
  *object = (struct slice){at, n};
  struct json_skip skip = {0};
  json_skip(&skip, &at, at + n);
  budget_spend(budget, pointer.n + n / 4);
  p->new_object_bytes += n;
  if (p->new_object_bytes > p->bytes_max)
    return patch_fail(p, JSON_PATCH_TOO_LARGE, "The document would become too large.");
  if (depth + skip.levels_max > JSON_DEPTH_MAX)
    return patch_fail(p, JSON_PATCH_TOO_DEEP, "The document would be nested too deeply.");
  return JSON_PATCH_MORE;
}

/* The path has led nowhere. If it ended at a missing or null field, "parents" lets it continue in a new
 * object. With "merge", so does an element that is null. */
static enum json_patch_progress make_parent(struct json_patch *p, size_t *budget) {
  struct operations *o = &p->operations;
  struct locator *l = &o->locator;
  if (!is_a(o->members.parents, JSON_TRUE) || operation_types[o->type].has_from || l->path.depth == 0)
    return patch_fail(p, JSON_PATCH_NO_TARGET, l->detail);

  const bool is_field = l->path.values[l->path.depth - 1]->parts->is_object;
  const bool is_missing = l->part == NULL;
  const bool is_null = !is_missing && value_type(l->value) == JSON_NULL;
  const bool has_room = is_field ? is_missing || is_null : is_null && o->merges;
  if (!has_room && !o->merges) return patch_fail(p, JSON_PATCH_NO_TARGET, l->detail);
  /* The client wrote a merge patch, so the error speaks of that and not of a pointer. */
  if (!has_room) return fail_to_merge(p, is_missing ? NO_ELEMENT : NO_OBJECT);

  if (l->path.depth == JSON_DEPTH_MAX)
    return patch_fail(p, JSON_PATCH_TOO_DEEP, "The document would be nested too deeply.");
  struct slice object = slice_of("{}");
  if (p->rules.context != NULL) {
    struct slice pointer = slice_of_bytes(&o->path), rest = pointer;
    for (size_t i = 0; i < l->path.depth; i++) pointer_next_token(&rest, &p->scratch);
    pointer.n -= rest.n;
    if (patch_ask_for_object(p, pointer, l->path.depth, &object, budget) == JSON_PATCH_FAILED)
      return JSON_PATCH_FAILED;
  }
  if (place(p, object, budget) == JSON_PATCH_FAILED) return JSON_PATCH_FAILED;
  l->value = &l->part->value;
  return JSON_PATCH_MORE;
}

/* Makes the computed text the new value. The tree keeps pointing to it, so it moves into the arena. */
static void use_computed_value(struct json_patch *p) {
  struct operations *o = &p->operations;
  char *text = arena_alloc(&p->tree.arena, o->computed.n);
  memcpy(text, o->computed.data, o->computed.n);
  o->value = (struct slice){text, o->computed.n};
}

/* `exists`: there is a value at the path; else there is a place for it. */
static enum json_patch_progress increment(struct json_patch *p, bool exists, size_t *budget) {
  static const char *const no_numbers[] = {
      [JSON_NULL] = "The value is null, and only a number can be incremented.",
      [JSON_FALSE] = "The value is false, and only a number can be incremented.",
      [JSON_TRUE] = "The value is true, and only a number can be incremented.",
      [JSON_STRING] = "The value is a string, and only a number can be incremented.",
      [JSON_ARRAY] = "The value is an array, and only a number can be incremented.",
      [JSON_OBJECT] = "The value is an object, and only a number can be incremented.",
  };
  struct operations *o = &p->operations;
  const struct locator *l = &o->locator;
  const struct slice min = o->members.min, max = o->members.max;
  struct slice there = {0}, number = o->members.from;
  if (exists) {
    const enum json_type type = value_type(l->value);
    if (type != JSON_NUMBER) return patch_fail(p, JSON_PATCH_NO_NUMBER, no_numbers[type]);
    there = number = l->value->text;
  } else if (!l->path.values[l->path.depth - 1]->parts->is_object) {
    /* A new element would have no name by which the next increment finds it. */
    return patch_fail(p, JSON_PATCH_NO_TARGET,
                      "The array has no such element; add the element before you increment it.");
  } else if (number.at == NULL) {
    return patch_fail(
        p, JSON_PATCH_NO_TARGET,
        "The field to increment does not exist; give the operation an initial value, such as \"from\": 0.");
  }

  _Static_assert(JSON_SUM_DIGITS_MAX == 1000, "the sentence says so");
  o->computed.n = 0;
  if (!json_numbers_add(number, o->value, &o->computed))
    return patch_fail(p, JSON_PATCH_NO_NUMBER,
                      "Cannot increment: each number and the sum must have at most 1000 digits when written "
                      "without an exponent.");
  const struct slice sum = slice_of_bytes(&o->computed);
  budget_spend(budget, number.n + o->value.n + sum.n + min.n + max.n);
  const bool is_below = min.at != NULL && json_numbers_compare(sum, min) < 0;
  if (is_below || (max.at != NULL && json_numbers_compare(sum, max) > 0)) {
    patch_fail(p, JSON_PATCH_OUT_OF_RANGE,
               is_below ? "The incremented number would be below \"min\"."
                        : "The incremented number would be above \"max\".");
    p->fault.number = there;
    p->fault.limit = is_below ? min : max;
    return JSON_PATCH_FAILED;
  }
  use_computed_value(p);
  return put(p, budget);
}

/* Continues the operation as one of that type at o->path. */
static enum json_patch_progress continue_as(struct json_patch *p, enum operation_type type) {
  struct operations *o = &p->operations;
  o->type = type;
  locator_begin(&o->locator, &p->tree, slice_of_bytes(&o->path));
  return go_to(p, PHASE_FIND_PATH);
}

static enum json_patch_progress take_all(struct json_patch *p, size_t *budget) {
  if (p->evaluator == NULL)
    return patch_fail(p, JSON_PATCH_NOT_COMPUTED, "Only a node evaluates expressions.");
  if (!writer_step(&p->writer, &p->tree.root, &p->tree.arena, budget)) return JSON_PATCH_MORE;
  p->operations.computed.n = 0;
  return go_to(p, PHASE_EVALUATE);
}

static enum json_patch_progress evaluate(struct json_patch *p, size_t *budget) {
  struct operations *o = &p->operations;
  const enum json_patch_progress progress =
      p->evaluator->step(p->evaluator, o->members.value, p->tree.root.text, &o->computed, budget);
  if (progress == JSON_PATCH_FAILED)
    return patch_fail(p, JSON_PATCH_NOT_COMPUTED, "The expression has failed.");
  if (progress == JSON_PATCH_MORE) return progress;
  use_computed_value(p);
  return continue_as(p, OPERATION_COMPUTE);
}

/* `exists`: there is a value at the path; else there is a place for it. */
static enum json_patch_progress put_computed(struct json_patch *p, bool exists, size_t *budget) {
  const struct path *around = &p->operations.locator.path;
  if (exists || around->values[around->depth - 1]->parts->is_object) return put(p, budget);
  return patch_fail(p, JSON_PATCH_NO_TARGET,
                    "The array has no such element; add the element before you compute it.");
}

/* Begins an include or exclude. A missing field counts as an empty array, and so does null, which typed
 * clients store for one. */
static enum json_patch_progress begin_set_operation(struct json_patch *p, bool exists) {
  struct operations *o = &p->operations;
  const struct locator *l = &o->locator;
  if (exists && value_type(l->value) == JSON_ARRAY) return go_to(p, PHASE_TAKE_TESTED);
  if (exists ? value_type(l->value) != JSON_NULL : !l->path.values[l->path.depth - 1]->parts->is_object)
    return patch_fail(p, JSON_PATCH_NO_TARGET,
                      "The path of an include or exclude must name an array, such as \"/tags\".");
  if (o->type == OPERATION_EXCLUDE) return next_operation(p);
  o->computed.n = 0;
  bytes_append_string(&o->computed, "[");
  bytes_append_slice(&o->computed, o->value);
  bytes_append_string(&o->computed, "]");
  use_computed_value(p);
  o->levels_max++;
  return continue_as(p, exists ? OPERATION_REPLACE : OPERATION_ADD);
}

/* True if the "value" of a remove may be meant to choose what is removed. Programs that compare documents put
 * the old value there, and typed clients null. */
static bool may_choose(const struct operations *o) {
  const struct locator *l = &o->locator;
  if (o->value.at == NULL || json_type(o->value) == JSON_NULL) return false;
  if (value_type(l->value) == JSON_OBJECT && json_type(o->value) != JSON_OBJECT) return true;
  return value_type(l->value) == JSON_ARRAY || !l->path.values[l->path.depth - 1]->parts->is_object;
}

static enum json_patch_progress find_path(struct json_patch *p, size_t *budget) {
  struct operations *o = &p->operations;
  const enum found found = locator_step(&o->locator, &p->tree, budget);
  if (found == FOUND_MORE) return JSON_PATCH_MORE;
  if (found == FOUND_NOWHERE) return make_parent(p, budget);

  /* A part of a merge patch adds no element, and no field that is meant as a path. */
  if (found == FOUND_FREE && o->merges) {
    const struct locator *l = &o->locator;
    if (!l->path.values[l->path.depth - 1]->parts->is_object) return fail_to_merge(p, NO_ELEMENT);
    if (l->path.depth == 1 && patch_rejects_dotted_name(p, slice_of_bytes(&l->token), budget)) {
      o->name.n = 0;
      name_quote(slice_of_bytes(&l->token), &o->name);
      const struct walker field = {.item = {.name = slice_of_bytes(&o->name), .value = slice_of("...")}};
      mistake_explain_path(&field, 1, &p->advice);
      return patch_fail_with_advice(p);
    }
  }

  if (o->type == OPERATION_INCREMENT) return increment(p, found == FOUND_VALUE, budget);
  if (o->type == OPERATION_COMPUTE) return put_computed(p, found == FOUND_VALUE, budget);
  if (o->type == OPERATION_INCLUDE || o->type == OPERATION_EXCLUDE)
    return begin_set_operation(p, found == FOUND_VALUE);
  if (found == FOUND_FREE && o->type != OPERATION_ADD && !operation_types[o->type].has_from)
    return patch_fail(p, JSON_PATCH_NO_TARGET,
                      "The document has no value at the location that the operation's \"path\" names.");
  if (o->type == OPERATION_TEST) return go_to(p, PHASE_TAKE_TESTED);
  if (o->type == OPERATION_REMOVE) {
    if (o->locator.path.depth == 0)
      return patch_fail(p, JSON_PATCH_NO_TARGET, "A patch cannot remove the whole document; use DELETE.");
    if (o->merges && !o->locator.path.values[o->locator.path.depth - 1]->parts->is_object)
      return patch_fail(p, JSON_PATCH_NO_TARGET, NULL_FOR_ELEMENT);
    if (p->rejects_mistakes && may_choose(o)) return go_to(p, PHASE_TAKE_TESTED);
    remove_found(&o->locator);
    return next_operation(p);
  }
  if (o->locator.path.depth + o->levels_max <= JSON_DEPTH_MAX) return put(p, budget);
  o->skip = (struct json_skip){0};
  o->measured = o->value.at;
  return go_to(p, PHASE_MEASURE);
}

static enum json_patch_progress measure(struct json_patch *p, size_t *budget) {
  enum { MEASURED_BYTES = 4096 }; /* in one step */
  struct operations *o = &p->operations;
  const char *from = o->measured, *end = o->value.at + o->value.n;
  const char *stop = end - from > MEASURED_BYTES ? from + MEASURED_BYTES : end;
  const bool is_all = json_skip(&o->skip, &o->measured, stop) || stop == end;
  budget_spend(budget, (size_t)(o->measured - from) / 4);
  if (!is_all) return JSON_PATCH_MORE;
  if (o->locator.path.depth + o->skip.levels_max > JSON_DEPTH_MAX)
    return patch_fail(p, JSON_PATCH_TOO_DEEP, "The document would be nested too deeply.");
  return put(p, budget);
}

static enum json_patch_progress begin_seek(struct json_patch *p) {
  struct operations *o = &p->operations;
  o->walker = walker_of(o->locator.value->text);
  o->has_element = false;
  o->computed.n = 0;
  bytes_append_string(&o->computed, "[");
  return go_to(p, PHASE_SEEK);
}

static enum json_patch_progress take_tested(struct json_patch *p, size_t *budget) {
  struct operations *o = &p->operations;
  if (!writer_step(&p->writer, o->locator.value, &p->tree.arena, budget)) return JSON_PATCH_MORE;
  if (o->type == OPERATION_INCLUDE || o->type == OPERATION_EXCLUDE) return begin_seek(p);
  comparer_begin(&p->comparer, o->locator.value->text, o->value);
  return go_to(p, PHASE_TEST);
}

/* The "value" of a remove is neither the value at its path, nor an element of that. */
static enum json_patch_progress remove_other(struct json_patch *p) {
  struct operations *o = &p->operations;
  /* Some clients always send a value, and leave it empty. */
  if (slice_is(o->value, "\"\"") || slice_is(o->value, "[]") || slice_is(o->value, "{}")) {
    remove_found(&o->locator);
    return next_operation(p);
  }
  mistake_explain_remove(slice_of_bytes(&o->path), o->value, false, &p->advice);
  return patch_fail_with_advice(p);
}

static enum json_patch_progress end_seek(struct json_patch *p) {
  struct operations *o = &p->operations;
  if (o->type == OPERATION_REMOVE) {
    if (!o->has_element) return remove_other(p);
    mistake_explain_remove(slice_of_bytes(&o->path), o->value, true, &p->advice);
    return patch_fail_with_advice(p);
  }
  if (o->has_element == (o->type == OPERATION_INCLUDE)) return next_operation(p); /* nothing to change */
  if (o->type == OPERATION_INCLUDE) {
    bytes_append_string(&o->path, "/-");
    o->merges = false; /* which would forbid a new element */
    return continue_as(p, OPERATION_ADD);
  }
  bytes_append_string(&o->computed, "]");
  use_computed_value(p);
  o->levels_max = 0; /* the array has only lost elements, so it is not too deep */
  return continue_as(p, OPERATION_REPLACE);
}

static enum json_patch_progress seek(struct json_patch *p, size_t *budget) {
  struct operations *o = &p->operations;
  if (!o->is_comparing) {
    const enum walked walked = walker_next(&o->walker, budget);
    if (walked != WALKED_ITEM) return walked == WALKED_ALL ? end_seek(p) : JSON_PATCH_MORE;
    /* The second text is opened in the arena, so it must not be the one that is compared again and again. */
    comparer_begin(&p->comparer, o->value, o->walker.item.value);
    budget_spend(budget, o->value.n / 4);
  }
  const enum compared compared = comparer_step(&p->comparer, &p->tree, budget);
  o->is_comparing = compared == COMPARED_MORE;
  if (compared == COMPARED_EQUAL) o->has_element = true;
  if (o->type != OPERATION_EXCLUDE) return o->has_element ? end_seek(p) : JSON_PATCH_MORE;
  if (compared == COMPARED_DIFFERENT) {
    if (o->computed.n > 1) bytes_append_string(&o->computed, ",");
    bytes_append_slice(&o->computed, o->walker.item.value);
  }
  return JSON_PATCH_MORE;
}

static enum json_patch_progress test(struct json_patch *p, size_t *budget) {
  struct operations *o = &p->operations;
  switch (comparer_step(&p->comparer, &p->tree, budget)) {
  case COMPARED_MORE:
    return JSON_PATCH_MORE;
  case COMPARED_EQUAL:
    if (o->type == OPERATION_REMOVE) remove_found(&o->locator);
    return next_operation(p);
  case COMPARED_DIFFERENT:
    break;
  }
  if (o->type == OPERATION_TEST)
    return patch_fail(p, JSON_PATCH_TEST_FAILED,
                      "The document's value differs from the value in the test operation.");
  return value_type(o->locator.value) == JSON_ARRAY ? begin_seek(p) : remove_other(p);
}

static enum json_patch_progress operate(struct json_patch *p, size_t *budget) {
  typedef enum json_patch_progress phase(struct json_patch *, size_t *);
  static phase *const phases[] = {
      [PHASE_NEXT] = find_operation, [PHASE_COMPACT] = compact,
      [PHASE_READ] = read_members,   [PHASE_FIND_FROM] = find_from,
      [PHASE_TAKE] = take,           [PHASE_FIND_PATH] = find_path,
      [PHASE_MEASURE] = measure,     [PHASE_TAKE_TESTED] = take_tested,
      [PHASE_TEST] = test,           [PHASE_SEEK] = seek,
      [PHASE_TAKE_ALL] = take_all,   [PHASE_EVALUATE] = evaluate,
  };
  enum json_patch_progress progress = JSON_PATCH_MORE;
  while (progress == JSON_PATCH_MORE && *budget > 0) {
    progress = phases[p->operations.phase](p, budget); /* any budget makes progress */
    budget_spend(budget, 1);
  }
  return progress;
}

/* ---- Both ---- */

struct json_patch *json_patch_new(enum json_patch_kind kind, struct slice document, struct slice patch,
                                  size_t result_bytes_max, const uint8_t seed[JSON_SEED_BYTES]) {
  enum { WORK_BYTES_MIN = 64 * 1024 }; /* small texts may take as much work as some larger ones */
  struct json_patch *p = memory_alloc(sizeof *p);
  memset(p, 0, offsetof(struct json_patch, comparer));
  comparer_init(&p->comparer);
  memcpy(p->seed, seed, sizeof p->seed);
  p->kind = kind;
  p->bytes_max = result_bytes_max;
  p->work_left = JSON_PATCH_WORK_MAX * (document.n + patch.n + WORK_BYTES_MIN);
  p->tree = (struct tree){.seed = p->seed, .root.text = document};

  if (kind == JSON_PATCH) {
    struct operations *o = &p->operations;
    o->bytes_max = document.n > result_bytes_max ? document.n : result_bytes_max;
    o->texts_bytes = document.n + result_bytes_max;
    o->is_array = json_type(patch) == JSON_ARRAY;
    if (o->is_array) o->rest = walker_of(patch);
    return p;
  }
  patch_begin_merge(p, document, patch);
  return p;
}

void json_patch_free(struct json_patch *p) {
  if (p == NULL) return;
  struct operations *o = &p->operations;
  struct bytes *const buffers[] = {&o->path,          &o->from,          &o->name,        &o->computed,
                                   &o->locator.token, &p->comparer.name, &p->merger.name, &p->advice};
  for (size_t i = 0; i < sizeof buffers / sizeof buffers[0]; i++) bytes_close(buffers[i]);
  bytes_close(&p->pointer);
  bytes_close(&p->scratch);
  arena_close(&o->fresh);
  arena_close(&p->tree.arena);
  free(p);
}

void json_patch_reject_mistakes(struct json_patch *p) {
  p->rejects_mistakes = true;
}

void json_patch_reject_dotted_names(struct json_patch *p, struct json_patch_names names) {
  assert(p->rejects_mistakes);
  p->names = names;
}

void json_patch_set_rules(struct json_patch *p, struct json_patch_rules rules) {
  p->rules = rules;
}

void json_patch_set_evaluator(struct json_patch *p, struct json_patch_evaluator *evaluator) {
  p->evaluator = evaluator;
}

enum json_patch_progress json_patch_step(struct json_patch *p, size_t *budget) {
  const size_t before = *budget;
  enum json_patch_progress progress = JSON_PATCH_DONE;
  if (!p->changed) {
    progress = p->kind == JSON_PATCH ? operate(p, budget) : patch_merge(p, budget);
    if (progress == JSON_PATCH_DONE && value_bytes(&p->tree.root) > p->bytes_max) {
      p->fault = (struct json_patch_fault){.kind = JSON_PATCH_TOO_LARGE,
                                           .detail = "The document would become too large."};
      progress = JSON_PATCH_FAILED;
    }
    p->changed = progress == JSON_PATCH_DONE;
  }
  if (p->changed && !writer_step(&p->writer, &p->tree.root, &p->tree.arena, budget))
    progress = JSON_PATCH_MORE;

  budget_spend(&p->work_left, before - *budget);
  if (progress != JSON_PATCH_MORE || p->work_left > 0) return progress;
  p->fault = (struct json_patch_fault){
      .kind = JSON_PATCH_TOO_MUCH,
      .operation = p->operations.index,
      .detail = "The patch is too expensive to apply; split it into smaller patches."};
  return JSON_PATCH_FAILED;
}

struct slice json_patch_result(const struct json_patch *p) {
  return p->tree.root.text;
}

struct json_patch_fault json_patch_fault(const struct json_patch *p) {
  return p->fault;
}
