/* Looks paths up in an outline, and checks documents against it. outliner.c builds it. */
#include "schema/internal.h"
#include "schema/times.h"

#include <assert.h>

static const struct outline *follow_edge(const struct schema *s, const struct outline *from, size_t edge) {
  return &s->outlines.at[s->edges.at[from->first_edge + edge].outline];
}

static struct slice field_name_at(const struct schema *s, const struct outline *of, uint32_t i) {
  return tape_text(&s->tape, s->edges.at[of->first_edge + i].name);
}

const struct outline *schema_outline(const struct schema *s) {
  assert(s->is_strict && s->result == SCHEMA_VALID);
  return &s->outlines.at[OUTLINE_DOCUMENT];
}

const struct outline *outline_of_field(const struct schema *s, const struct outline *of, struct slice name) {
  if (of == &s->outlines.at[OUTLINE_DOCUMENT] && slice_is(name, "id")) return &s->outlines.at[OUTLINE_ID];
  for (uint32_t low = 0, high = of->n_fields; low < high;) {
    const uint32_t middle = (low + high) / 2;
    const int order = outline_compare_names(field_name_at(s, of, middle), name);
    if (order == 0) return follow_edge(s, of, middle);
    if (order < 0)
      low = middle + 1;
    else
      high = middle;
  }
  return follow_edge(s, of, of->n_fields + of->n_leading + EDGE_OTHER_FIELDS);
}

const struct outline *outline_of_element(const struct schema *s, const struct outline *of, size_t index) {
  if (index >= of->n_leading)
    index = of->n_leading + (index == OUTLINE_ANY_ELEMENT ? EDGE_ANY_ELEMENT : EDGE_LATER_ELEMENTS);
  return follow_edge(s, of, of->n_fields + index);
}

const struct outline *outline_of_step(const struct schema *s, const struct outline *of,
                                      const struct json_step *step, bool takes_star) {
  const struct outline *field = outline_of_field(s, of, step->name);
  if (step->index == SIZE_MAX && !(takes_star && slice_is(step->name, "*"))) return field;
  const struct outline *element = outline_of_element(s, of, step->index);
  if (element->kinds == 0 || element == field) return field;
  return field->kinds == 0 ? element : &s->outlines.at[OUTLINE_FREE];
}

/* ---- Words for messages ---- */

/* Only the first fields of a huge object are compared, to keep the time short. */
struct slice outline_nearest_field(const struct schema *s, const struct outline *of, struct slice unknown) {
  enum { NAMES_MAX = 128, NAME_BYTES = 32 };
  char texts[NAMES_MAX][NAME_BYTES] = {{0}}, given[NAME_BYTES] = {0};
  const char *names[NAMES_MAX];
  size_t n = 0;
  if (unknown.n == 0 || unknown.n >= NAME_BYTES) return (struct slice){0};
  if (of == schema_outline(s) && (slice_is_caseless(unknown, "id") || slice_is(unknown, "_id")))
    return slice_of("id");
  for (uint32_t i = 0; i < of->n_fields && i < NAMES_MAX; i++) {
    const struct slice name = field_name_at(s, of, i);
    if (name.n >= NAME_BYTES || follow_edge(s, of, i)->kinds == 0) continue;
    if (slice_equal_caseless(name, unknown)) return name;
    names[n++] = memcpy(texts[i], name.at, name.n);
  }
  const char *nearest = nearest_word(memcpy(given, unknown.at, unknown.n), names, n);
  for (uint32_t i = 0; i < NAMES_MAX; i++)
    if (nearest == texts[i]) return field_name_at(s, of, i);
  return (struct slice){0};
}

void outline_append_fields(const struct schema *s, const struct outline *of, struct bytes *out) {
  enum { LIST_BYTES = 200 };
  const size_t begin = out->n;
  uint32_t i = 0;
  for (; i < of->n_fields && out->n < begin + LIST_BYTES; i++) {
    if (follow_edge(s, of, i)->kinds == 0) continue;
    if (out->n > begin) bytes_append_string(out, ", ");
    text_append_cut(out, field_name_at(s, of, i), LIST_BYTES);
  }
  if (i < of->n_fields) bytes_append_string(out, " and more");
}

/* ---- Checking a value ---- */

static bool fits(const struct outline *outline, const struct tape *tape, uint32_t value) {
  const enum json_type type = tape_type(tape, value);
  if ((outline->kinds >> type & 1) != 0) return true;
  if (type != JSON_STRING) return false;
  if ((outline->kinds & KIND_TIME) != 0) return time_is_stored(tape_text(tape, value));
  return (outline->kinds & KIND_DATE) != 0 && time_is_date(tape_text(tape, value));
}

bool outline_walk_step(struct outline_walk *walk, const struct schema *s, const struct tape *tape,
                       uint64_t *work) {
  enum { VALUE_UNITS = 8 };
  while (walk->depth > 0 && walk->token == tape_next(tape, walk->levels[walk->depth - 1].container))
    walk->depth--;
  if (walk->depth > 0) {
    struct outline_level *level = &walk->levels[walk->depth - 1];
    if (tape_type(tape, level->container) == JSON_OBJECT) {
      *work += VALUE_UNITS + smaller_of(tape_size(tape, walk->token), SCHEMA_BYTES_MAX) / 8;
      walk->outline = outline_of_field(s, level->outline, tape_text(tape, walk->token++));
    } else {
      walk->outline = outline_of_element(s, level->outline, level->index++);
    }
  }
  *work += VALUE_UNITS;
  if (!fits(walk->outline, tape, walk->token)) return false;
  if (tape_type(tape, walk->token) < JSON_ARRAY || walk->outline == &s->outlines.at[OUTLINE_FREE])
    walk->token = tape_next(tape, walk->token);
  else
    walk->levels[walk->depth++] = (struct outline_level){walk->outline, walk->token++, 0};
  return true;
}
