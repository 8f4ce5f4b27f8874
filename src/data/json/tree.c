#include "json/tree.h"

#include "base/memory.h"

#include <assert.h>
#include <stdlib.h>

/* ---- The arena ---- */

struct arena_chunk {
  struct arena_chunk *before;
  size_t used, bytes; /* of data */
  max_align_t data[];
};

void *arena_alloc(struct arena *arena, size_t bytes) {
  enum { CHUNK_BYTES = 32 * 1024 };
  const size_t align = sizeof(void *), wanted = (bytes + align - 1) / align * align;
  struct arena_chunk *newest = arena->newest;
  arena->bytes += wanted;
  if (wanted <= CHUNK_BYTES / 4 && newest != NULL && newest->bytes - newest->used >= wanted) {
    void *place = (uint8_t *)newest->data + newest->used;
    newest->used += wanted;
    return place;
  }
  const size_t chunk_bytes = wanted > CHUNK_BYTES / 4 ? wanted : CHUNK_BYTES;
  struct arena_chunk *chunk = memory_alloc(sizeof *chunk + chunk_bytes);
  *chunk = (struct arena_chunk){.used = wanted, .bytes = chunk_bytes};
  if (wanted > CHUNK_BYTES / 4 && newest != NULL) { /* the newest one has room for more, and stays in front */
    chunk->before = newest->before;
    newest->before = chunk;
  } else {
    chunk->before = newest;
    arena->newest = chunk;
  }
  return chunk->data;
}

void arena_close(struct arena *arena) {
  while (arena->newest != NULL) {
    struct arena_chunk *chunk = arena->newest;
    arena->newest = chunk->before;
    free(chunk);
  }
  arena->bytes = 0;
}

/* ---- Values ---- */

enum { PART_UNITS = 16 }; /* for making a part, beside its bytes */

static struct slice between(const char *first, const char *end) {
  return (struct slice){first, (size_t)(end - first)};
}

static const char *end_of(struct slice text) {
  return text.at + text.n;
}

enum json_type value_type(const struct value *value) {
  if (value->parts == NULL) return json_type(value->text);
  return value->parts->is_object ? JSON_OBJECT : JSON_ARRAY;
}

size_t value_bytes(const struct value *value) {
  const struct parts *parts = value->parts;
  if (parts == NULL) return value->text.n;
  const size_t brackets = 2, commas = parts->n > 0 ? parts->n - 1 : 0;
  return brackets + parts->bytes + commas + parts->end.n;
}

static size_t part_bytes(const struct part *part) {
  return part->before.n + value_bytes(&part->value) + part->after.n;
}

/* Adds a part before `next`. It has one value, and is zero otherwise. */
static struct part *add_part(struct tree *tree, struct parts *parts, struct list_link *next) {
  struct part *part = arena_alloc(&tree->arena, sizeof *part);
  assert(next->previous != NULL);
  *part = (struct part){.values = 1};
  list_insert_before(next, &part->link);
  parts->n++;
  return part;
}

/* Puts a member into the tree of names. Deep levels of a large tree are in no cache, so each costs more than
 * the one before. */
static void put_member(struct parts *parts, struct part *part, size_t *budget) {
  struct part **place = &parts->members;
  size_t levels = 0;
  for (uint32_t bits = part->hash; *place != NULL && !(*place)->removed; bits /= 4, levels++)
    place = &(*place)->children[bits % 4];
  if (*place != NULL) memcpy(part->children, (*place)->children, sizeof part->children);
  *place = part;
  budget_spend(budget, levels * levels);
}

bool value_open(struct tree *tree, struct value *value, size_t *budget) {
  if (value->parts != NULL) return true;
  if (tree->opening == NULL) {
    tree->walker = walker_of(value->text);
    tree->opening = arena_alloc(&tree->arena, sizeof *tree->opening);
    *tree->opening = (struct parts){.is_object = tree->walker.is_object};
    list_init(&tree->opening->list);
  }
  struct parts *parts = tree->opening;
  const struct item *item = &tree->walker.item;
  struct part *part = parts->n > 0 ? part_of(parts->list.ends.previous) : NULL; /* the last one */
  enum walked walked;
  while ((walked = walker_next(&tree->walker, budget)) == WALKED_ITEM) {
    parts->values++;
    if (parts->is_object) {
      part = add_part(tree, parts, &parts->list.ends);
      part->before = between(item->first, item->value.at);
      part->value.text = item->value;
      part->after = between(end_of(item->value), item->end);
      part->hash = name_hash(item->name, tree->seed);
      parts->bytes += (size_t)(item->end - item->first);
      put_member(parts, part, budget);
      budget_spend(budget, PART_UNITS + item->name.n / 4);
      continue;
    }
    if (part == NULL || part->values == RUN_VALUES) {
      part = add_part(tree, parts, &parts->list.ends);
      part->is_run = true;
      part->value.text.at = item->first;
    } else {
      part->values++;
    }
    struct slice *run = &part->value.text;
    parts->bytes += (size_t)(item->end - end_of(*run));
    run->n = (size_t)(item->end - run->at);
  }
  if (walked == WALKED_MORE) return false;

  /* White space before the closing bracket belongs to the bracket, and not to the last part. */
  if (part == NULL) {
    parts->end = between(item->first, tree->walker.end);
  } else {
    parts->end = between(end_of(item->value), tree->walker.end);
    parts->bytes -= parts->end.n;
    *(parts->is_object ? &part->after.n : &part->value.text.n) -= parts->end.n;
  }
  value->parts = parts;
  tree->opening = NULL;
  return true;
}

/* ---- Parts of an opened value ---- */

static bool has_name(const struct part *part, struct slice wanted) {
  struct bytes decoded = {0};
  const char *end = end_of(part->before), *name = scan_white(part->before.at, end);
  json_decode(between(name, scan_value(name, end)), &decoded);
  const bool equal = slice_equal(slice_of_bytes(&decoded), wanted);
  bytes_close(&decoded);
  return equal;
}

struct part *parts_member(const struct parts *parts, struct slice name, uint32_t hash, size_t *budget) {
  struct part *part = parts->members;
  size_t levels = 0;
  for (uint32_t bits = hash; part != NULL; bits /= 4, levels++) {
    if (part->hash == hash && !part->removed && has_name(part, name)) break;
    part = part->children[bits % 4];
  }
  budget_spend(budget, levels * levels); /* as in put_member() */
  return part;
}

/* Makes some elements of a run a part before `next`. */
static void add_run(struct tree *tree, struct parts *parts, struct list_link *next, size_t values,
                    struct slice text) {
  struct part *run = add_part(tree, parts, next);
  run->values = (uint32_t)values;
  run->is_run = true;
  run->value.text = text;
  parts->bytes--; /* the comma between this run and the others is no longer in a part */
}

struct part *parts_element(struct tree *tree, struct parts *parts, size_t index, size_t *budget) {
  assert(index < parts->values);
  if (tree->cut == NULL) {
    tree->cut = part_of(parts->list.ends.next);
    tree->cut_index = index;
  }
  if (!tree->is_cutting) {
    while (tree->cut_index >= tree->cut->values) {
      if (*budget == 0) return NULL;
      tree->cut_index -= tree->cut->values;
      tree->cut = part_of(tree->cut->link.next);
      budget_spend(budget, 1);
    }
    tree->is_cutting = true;
    tree->cut_passed = 0;
    tree->walker = walker_of_elements(tree->cut->value.text);
  }
  struct part *part = tree->cut;
  if (part->is_run) {
    for (;; tree->cut_passed++) {
      if (walker_next(&tree->walker, budget) == WALKED_MORE) return NULL;
      if (tree->cut_passed == tree->cut_index) break;
    }
    /* The elements before it and behind it become runs of their own. */
    const struct item *item = &tree->walker.item;
    const struct slice run = part->value.text;
    const size_t before = tree->cut_index, behind = part->values - before - 1;
    if (before > 0) add_run(tree, parts, &part->link, before, between(run.at, item->first - 1));
    if (behind > 0) add_run(tree, parts, part->link.next, behind, between(item->end + 1, end_of(run)));
    part->values = 1;
    part->is_run = false;
    part->before = between(item->first, item->value.at);
    part->value.text = item->value;
    part->after = between(end_of(item->value), item->end);
    budget_spend(budget, PART_UNITS);
  }
  tree->cut = NULL;
  tree->is_cutting = false;
  return part;
}

struct part *parts_append_member(struct tree *tree, struct parts *parts, struct slice name, uint32_t hash,
                                 struct slice value, size_t *budget) {
  char *before = arena_alloc(&tree->arena, name.n + 1);
  memcpy(before, name.at, name.n);
  before[name.n] = ':';
  if (parts->values == 0)
    parts->end = (struct slice){0}; /* the white space of {} is not kept beside a value */
  struct part *part = add_part(tree, parts, &parts->list.ends);
  part->before = (struct slice){before, name.n + 1};
  part->value.text = value;
  parts->values++;
  parts->bytes += part_bytes(part);
  part->hash = hash;
  put_member(parts, part, budget);
  return part;
}

void parts_insert_element(struct tree *tree, struct parts *parts, struct part *next, struct slice value) {
  if (parts->values == 0) parts->end = (struct slice){0}; /* as above */
  struct part *part = add_part(tree, parts, next != NULL ? &next->link : &parts->list.ends);
  part->value.text = value;
  parts->values++;
  parts->bytes += value.n;
}

void parts_replace(struct parts *parts, struct part *part, struct slice value) {
  parts->bytes -= value_bytes(&part->value);
  parts->bytes += value.n;
  part->value = (struct value){.text = value};
}

void parts_remove(struct parts *parts, struct part *part) {
  parts->bytes -= part_bytes(part);
  parts->values--;
  parts->n--;
  list_remove(&part->link);
  part->removed = true;
}

void path_resized(const struct path *path, size_t depth, size_t bytes_before) {
  for (size_t i = depth; i > 1; i--) {
    const struct value *within = path->values[i - 1], *around = path->values[i - 2];
    const size_t around_before = value_bytes(around);
    around->parts->bytes += value_bytes(within) - bytes_before;
    bytes_before = around_before;
  }
}

/* ---- Following a JSON pointer ---- */

void locator_begin(struct locator *l, struct tree *tree, struct slice pointer) {
  l->rest = pointer;
  l->value = &tree->root;
  l->part = NULL;
  l->path.depth = 0;
  l->looks = false;
}

static enum found nowhere(struct locator *l, const char *detail) {
  l->detail = detail;
  return FOUND_NOWHERE;
}

/* Finds the current token in the current value, which is open. */
static enum found find_part(struct locator *l, struct tree *tree, size_t *budget) {
  struct parts *parts = l->value->parts;
  const struct slice token = slice_of_bytes(&l->token);
  size_t index;
  if (parts->is_object) {
    l->part = parts_member(parts, token, name_hash_decoded(token, tree->seed), budget);
    return l->part != NULL ? FOUND_VALUE : FOUND_FREE;
  }
  l->part = NULL;
  if (slice_is(token, "-")) return FOUND_FREE;
  if (!pointer_token_index(token, &index))
    return nowhere(l, "An array index must be a number without leading zeros.");
  if (index > parts->values) return nowhere(l, "The index is beyond the end of the array.");
  if (index == parts->values) return FOUND_FREE;
  l->part = parts_element(tree, parts, index, budget);
  return l->part != NULL ? FOUND_VALUE : FOUND_MORE;
}

enum found locator_step(struct locator *l, struct tree *tree, size_t *budget) {
  while (l->looks || l->rest.n > 0) {
    if (!l->looks) {
      const enum json_type type = value_type(l->value);
      if (type != JSON_OBJECT && type != JSON_ARRAY)
        return nowhere(l, "The path leads into a value that is neither an object nor an array.");
      if (!value_open(tree, l->value, budget)) return FOUND_MORE;
      assert(l->path.depth < JSON_DEPTH_MAX);
      l->path.values[l->path.depth++] = l->value;
      pointer_next_token(&l->rest, &l->token);
      budget_spend(budget, 1 + l->token.n);
      l->looks = true;
    }
    const enum found found = find_part(l, tree, budget);
    if (found == FOUND_MORE) return found;
    l->looks = false;
    if (found == FOUND_FREE && l->rest.n > 0)
      return nowhere(l, "The path leads through a field or element that does not exist.");
    if (found != FOUND_VALUE) return found;
    l->value = &l->part->value;
  }
  return FOUND_VALUE;
}

/* ---- Writing ---- */

static void descend(struct writer *w, struct parts *parts) {
  assert(w->depth < JSON_DEPTH_MAX);
  w->levels[w->depth++] = (struct writer_level){.parts = parts, .at = parts->list.ends.next};
  *w->end++ = parts->is_object ? '{' : '[';
}

/* Writes the bytes between two pieces, and makes the next piece w->rest, which may be empty. */
static void next_piece(struct writer *w) {
  struct writer_level *level = &w->levels[w->depth - 1];
  struct parts *parts = level->parts;
  if (level->at == &parts->list.ends) { /* the white space before the closing bracket, then the bracket */
    if (level->piece == WRITER_BEFORE) {
      w->rest = parts->end;
      level->piece = WRITER_VALUE;
      return;
    }
    *w->end++ = parts->is_object ? '}' : ']';
    w->depth--;
    return;
  }
  const struct part *part = part_of(level->at);
  switch (level->piece) {
  case WRITER_BEFORE:
    if (level->at != parts->list.ends.next) *w->end++ = ',';
    w->rest = part->before;
    level->piece = WRITER_VALUE;
    break;
  case WRITER_VALUE:
    level->piece = WRITER_AFTER;
    if (part->value.parts != NULL)
      descend(w, part->value.parts);
    else
      w->rest = part->value.text;
    break;
  case WRITER_AFTER:
    w->rest = part->after;
    level->piece = WRITER_BEFORE;
    level->at = level->at->next;
  }
}

static void write_some(struct writer *w, size_t *budget) {
  enum { PIECE_UNITS = 3 /* beside its bytes */, WRITTEN_BYTES_MAX = 8 * 1024, BYTES_PER_UNIT = 16 };
  const size_t n = w->rest.n < WRITTEN_BYTES_MAX ? w->rest.n : WRITTEN_BYTES_MAX;
  budget_spend(budget, PIECE_UNITS + n / BYTES_PER_UNIT);
  if (n == 0) return;
  memcpy(w->end, w->rest.at, n);
  w->end += n;
  w->rest = (struct slice){w->rest.at + n, w->rest.n - n};
}

bool writer_step(struct writer *w, struct value *value, struct arena *arena, size_t *budget) {
  if (value->parts == NULL) return true;
  if (w->text == NULL) {
    w->text = w->end = arena_alloc(arena, value_bytes(value));
    descend(w, value->parts);
  }
  while (w->depth > 0) {
    if (*budget == 0) return false;
    if (w->rest.n == 0) next_piece(w);
    write_some(w, budget);
  }
  assert((size_t)(w->end - w->text) == value_bytes(value));
  *value = (struct value){.text = {w->text, (size_t)(w->end - w->text)}};
  w->text = w->end = NULL;
  return true;
}

bool writer_move(struct writer *w, struct value *value, struct arena *arena, size_t *budget) {
  if (value->parts != NULL) return writer_step(w, value, arena, budget);
  if (w->text == NULL) {
    w->text = w->end = arena_alloc(arena, value->text.n);
    w->rest = value->text;
  }
  while (w->rest.n > 0) {
    if (*budget == 0) return false;
    write_some(w, budget);
  }
  value->text.at = w->text;
  w->text = w->end = NULL;
  return true;
}

/* ---- Comparing ---- */

/* Compares two numbers or words, or begins to compare two strings, objects or arrays. */
static void compare(struct comparer *c, struct slice a, struct slice b) {
  const enum json_type type = json_type(a);
  if (type != json_type(b)) {
    c->different = true;
  } else if (type == JSON_NUMBER) {
    c->different = !json_numbers_equal(a, b);
  } else if (type == JSON_STRING) {
    const bool escaped = memchr(a.at, '\\', a.n) != NULL || memchr(b.at, '\\', b.n) != NULL;
    if (escaped || a.n == b.n)
      c->strings = (struct pair){a.at + 1, b.at + 1, escaped, a.n - 2};
    else
      c->different = true;
  } else if (type == JSON_ARRAY || type == JSON_OBJECT) {
    assert(c->depth < JSON_DEPTH_MAX);
    struct comparer_level *level = &c->levels[c->depth++];
    *level = (struct comparer_level){.a = walker_of(a), .b = walker_of(b), .next_a = WALKED_MORE};
    if (type == JSON_OBJECT) level->object.text = b;
  }
}

static void compare_next_element(struct comparer *c, struct comparer_level *level, size_t *budget) {
  if (level->next_a == WALKED_MORE) level->next_a = walker_next(&level->a, budget);
  if (level->next_a == WALKED_MORE) return;
  const enum walked next_a = level->next_a, next_b = walker_next(&level->b, budget);
  if (next_b == WALKED_MORE) return;
  level->next_a = WALKED_MORE;
  if (next_a != next_b)
    c->different = true;
  else if (next_a == WALKED_ITEM)
    compare(c, level->a.item.value, level->b.item.value);
  else
    c->depth--;
}

/* Looks up each member of a in b. Names are unique, so the objects are equal if b has no more members than a.
 */
static void compare_next_member(struct comparer *c, struct comparer_level *level, struct tree *tree,
                                size_t *budget) {
  if (!value_open(tree, &level->object, budget)) return;
  const struct parts *parts = level->object.parts;
  const enum walked next = walker_next(&level->a, budget);
  if (next == WALKED_MORE) return;
  if (next == WALKED_ALL) {
    c->different = level->members != parts->values;
    c->depth--;
    return;
  }
  level->members++;
  c->name.n = 0;
  json_decode(level->a.item.name, &c->name);
  const struct slice decoded = slice_of_bytes(&c->name);
  const struct part *part = parts_member(parts, decoded, name_hash_decoded(decoded, tree->seed), budget);
  budget_spend(budget, 8 + decoded.n / 2);
  if (part == NULL)
    c->different = true;
  else
    compare(c, level->a.item.value, part->value.text);
}

void comparer_init(struct comparer *c) {
  c->strings.a = NULL;
  c->name = (struct bytes){0};
}

void comparer_begin(struct comparer *c, struct slice a, struct slice b) {
  c->depth = 0;
  c->different = false;
  compare(c, a, b);
}

enum compared comparer_step(struct comparer *c, struct tree *tree, size_t *budget) {
  enum { STEP_UNITS = 4 };
  while (!c->different && (c->strings.a != NULL || c->depth > 0)) {
    if (*budget == 0) return COMPARED_MORE;
    if (c->strings.a != NULL) {
      size_t units = 0;
      const enum pair_result result = pair_compare(&c->strings, &units);
      budget_spend(budget, units);
      if (result != PAIR_MORE) {
        c->strings.a = NULL;
        c->different = result == PAIR_DIFFERENT;
      }
    } else {
      struct comparer_level *level = &c->levels[c->depth - 1];
      if (level->a.is_object)
        compare_next_member(c, level, tree, budget);
      else
        compare_next_element(c, level, budget);
    }
    budget_spend(budget, STEP_UNITS);
  }
  return c->different ? COMPARED_DIFFERENT : COMPARED_EQUAL;
}
