/* Walks the field types of both schemas side by side, breadth first. Each pair of them is visited once, so
 * the walk also ends in recursive schemas. */
#include "schema/lost_digits.h"

#include "schema/extensions.h"
#include "schema/internal.h"

enum {
  STEP_UNITS = 4,
  UNITS_MAX = 1024 * 1024,
  NAME_BYTES_SHOWN = 64,
};

/* The field types that the two schemas have at one path. */
struct pair {
  const struct field_type *stored, *next;
  struct slice name; /* the path's last step */
  uint32_t parent;   /* the pair at the step before */
  uint32_t similar;  /* 1 + the previous pair with the same `stored`, or 0 */
};

struct comparison {
  const struct schema *stored, *next;
  ARRAY_OF(struct pair) pairs; /* the first is that of the documents */
  uint32_t *last_pairs;        /* by stored field type: 1 + its last pair, or 0; owned */
  uint32_t current;            /* the pair whose fields and elements are being added */
  size_t units;
};

static void add_pair(struct comparison *c, struct slice name, const struct field_type *stored,
                     const struct field_type *next) {
  const bool may_matter = (stored->kinds & next->kinds & (KIND_TIME | KIND_ARRAY | KIND_OBJECT)) != 0;
  c->units += STEP_UNITS + name.n / 8;
  if (!may_matter || c->units > UNITS_MAX) return;

  uint32_t *last = &c->last_pairs[stored - c->stored->field_types.at];
  for (uint32_t known = *last; known != 0; known = c->pairs.at[known - 1].similar, c->units++)
    if (c->pairs.at[known - 1].next == next) return;
  *ARRAY_PUSH(c->pairs) = (struct pair){stored, next, name, c->current, *last};
  *last = c->pairs.n;
}

static void add_field(struct comparison *c, struct pair of, struct slice stored_name, struct slice name) {
  add_pair(c, name, field_type_of_field(c->stored, of.stored, stored_name),
           field_type_of_field(c->next, of.next, name));
}

/* Adds the fields that `type` lists. The other schema may have them as keys of a map. */
static void add_listed_fields(struct comparison *c, struct pair of, const struct schema *s,
                              const struct field_type *type) {
  for (uint32_t i = 0; i < type->n_fields; i++) {
    const struct slice name = tape_text(&s->tape, s->edges.at[type->first_edge + i].name);
    add_field(c, of, name, name);
  }
}

static void add_children(struct comparison *c, struct pair of) {
  const struct slice any = slice_of("*");
  for (size_t i = 0; c->current == 0 && i < schema_old_names_count(c->next); i++) {
    const struct old_name old = schema_old_name_at(c->next, i);
    if (old.is_renamed) add_field(c, of, old.name, old.new_name);
  }

  add_listed_fields(c, of, c->stored, of.stored);
  add_listed_fields(c, of, c->next, of.next);
  add_pair(c, any, field_type_of_other_fields(c->stored, of.stored),
           field_type_of_other_fields(c->next, of.next));

  /* The last index stands for all elements behind both tuples. */
  for (size_t i = 0; i <= of.stored->n_leading || i <= of.next->n_leading; i++)
    add_pair(c, any, field_type_of_element(c->stored, of.stored, i),
             field_type_of_element(c->next, of.next, i));
}

static bool loses_digits(struct pair pair) {
  return pair.stored->has_microseconds && (pair.next->kinds & KIND_STRING) == KIND_TIME &&
         !pair.next->has_microseconds && !pair.next->names_milliseconds;
}

/* A path that is deeper than any document loses its beginning. */
static void append_path(const struct comparison *c, uint32_t number, size_t depth, struct bytes *path) {
  const struct pair *pair = &c->pairs.at[number];
  if (pair->parent != 0 && depth < JSON_DEPTH_MAX) {
    append_path(c, pair->parent, depth + 1, path);
    bytes_append_string(path, ".");
  }
  text_append_cut(path, pair->name, NAME_BYTES_SHOWN);
}

static bool has_microseconds(const struct schema *s) {
  for (uint32_t i = 0; i < s->field_types.n; i++)
    if (s->field_types.at[i].has_microseconds) return true;
  return false;
}

enum digits_verdict schemas_compare_digits(const struct schema *stored, const struct schema *next,
                                           struct bytes *path, size_t *units) {
  *units += stored->field_types.n;
  if (!has_microseconds(stored)) return DIGITS_KEPT;

  struct comparison c = {.stored = stored, .next = next};
  c.last_pairs = memory_zalloc(stored->field_types.n * sizeof *c.last_pairs);
  *ARRAY_PUSH(c.pairs) =
      (struct pair){.stored = schema_document_type(stored), .next = schema_document_type(next)};
  for (; c.current < c.pairs.n && c.units <= UNITS_MAX && !loses_digits(c.pairs.at[c.current]); c.current++)
    add_children(&c, c.pairs.at[c.current]);

  enum digits_verdict verdict = c.current < c.pairs.n ? DIGITS_LOST : DIGITS_KEPT;
  if (c.units > UNITS_MAX) verdict = DIGITS_UNKNOWN;
  if (verdict == DIGITS_LOST) append_path(&c, c.current, 0, path);
  *units += c.units;
  ARRAY_CLOSE(c.pairs);
  free(c.last_pairs);
  return verdict;
}
