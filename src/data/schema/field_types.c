/* Looks paths up in the field types, and checks documents against them. type_builder.c builds them. */
#include "base/case_fold.h"
#include "schema/internal.h"
#include "schema/times.h"

#include <assert.h>
#include <ctype.h>

static const struct field_type *follow_edge(const struct schema *s, const struct field_type *from,
                                            size_t edge) {
  return &s->field_types.at[s->edges.at[from->first_edge + edge].field_type];
}

static struct slice field_name_at(const struct schema *s, const struct field_type *of, uint32_t i) {
  return tape_text(&s->tape, s->edges.at[of->first_edge + i].name);
}

const struct schema *schema_for_filters(const struct schema *s) {
  assert(s->is_strict && s->result == SCHEMA_VALID);
  return s->for_filters != NULL ? s->for_filters : s;
}

const struct field_type *schema_document_type(const struct schema *s) {
  assert(s->is_strict && s->field_types.n > FIELD_TYPE_DOCUMENT);
  return &s->field_types.at[FIELD_TYPE_DOCUMENT];
}

uint32_t edge_of_field(const struct schema *s, const struct field_type *of, struct slice name) {
  for (uint32_t low = 0, high = of->n_fields; low < high;) {
    const uint32_t middle = (low + high) / 2;
    const int order = field_names_compare(field_name_at(s, of, middle), name);
    if (order == 0) return middle;
    if (order < 0)
      low = middle + 1;
    else
      high = middle;
  }
  return of->n_fields + of->n_leading + EDGE_OTHER_FIELDS;
}

bool field_type_lists_field(const struct schema *s, const struct field_type *of, struct slice name) {
  return edge_of_field(s, of, name) < of->n_fields;
}

/* `edge` is the result of edge_of_field(). */
static inline struct type_edge read_edge(const struct schema *s, const struct field_type *of,
                                         struct slice name, uint32_t edge) {
  const struct type_edge found = s->edges.at[of->first_edge + edge];
  if (of != &s->field_types.at[FIELD_TYPE_DOCUMENT]) return found;
  if (slice_is(name, "id")) return (struct type_edge){.field_type = FIELD_TYPE_ID, .next = found.next};
  /* Even a table that allows other fields refuses its old names. */
  if (edge >= of->n_fields && schema_find_old_name(s, name, &(struct old_name){0}))
    return (struct type_edge){.field_type = FIELD_TYPE_NOTHING};
  return found;
}

static struct type_edge find_edge(const struct schema *s, const struct field_type *of, struct slice name) {
  return read_edge(s, of, name, edge_of_field(s, of, name));
}

bool schema_has_times(const struct schema *s) {
  for (uint32_t i = 0; i < s->field_types.n; i++)
    if ((s->field_types.at[i].kinds & KIND_STRING) == KIND_TIME) return true;
  return false;
}

bool field_type_has_nullable(const struct schema *s, const struct field_type *of, struct slice name) {
  return find_edge(s, of, name).is_nullable;
}

const struct field_type *field_type_of_field(const struct schema *s, const struct field_type *of,
                                             struct slice name) {
  return &s->field_types.at[find_edge(s, of, name).field_type];
}

const struct field_type *field_type_of_other_fields(const struct schema *s, const struct field_type *of) {
  return follow_edge(s, of, of->n_fields + of->n_leading + EDGE_OTHER_FIELDS);
}

const struct field_type *field_type_of_element(const struct schema *s, const struct field_type *of,
                                               size_t index) {
  if (index >= of->n_leading)
    index = of->n_leading + (index == FIELD_TYPE_ANY_ELEMENT ? EDGE_ANY_ELEMENT : EDGE_LATER_ELEMENTS);
  return follow_edge(s, of, of->n_fields + index);
}

const struct field_type *field_type_of_step(const struct schema *s, const struct field_type *of,
                                            const struct json_step *step, bool takes_star) {
  const struct field_type *field = field_type_of_field(s, of, step->name);
  if (step->index == SIZE_MAX && !(takes_star && slice_is(step->name, "*"))) return field;
  const struct field_type *element = field_type_of_element(s, of, step->index);
  if (element->kinds == 0 || element == field) return field;
  return field->kinds == 0 ? element : &s->field_types.at[FIELD_TYPE_FREE];
}

const struct field_type *field_type_of_name(const struct schema *s, const struct field_type *of,
                                            struct slice name) {
  const struct field_type *found = field_type_of_field(s, of, name);
  for (size_t depth = 0; (of->kinds & KIND_ARRAY) != 0 && depth < JSON_DEPTH_MAX; depth++) {
    const struct field_type *element = field_type_of_element(s, of, FIELD_TYPE_ANY_ELEMENT);
    /* A subschema that describes an object without its type also allows any array. Its names still count. */
    const bool is_free = element == &s->field_types.at[FIELD_TYPE_FREE];
    if (element == of || (is_free && (of->kinds & KIND_OBJECT) != 0)) break;
    const struct field_type *field = field_type_of_field(s, element, name);
    if (field->kinds != 0 && found->kinds != 0 && field != found) return &s->field_types.at[FIELD_TYPE_FREE];
    if (field->kinds != 0) found = field;
    of = element;
  }
  return found;
}

bool field_type_append_new_object(const struct schema *s, const struct field_type *of, struct bytes *out) {
  const bool is_free =
      of->n_fields == 0 && field_type_of_other_fields(s, of) == &s->field_types.at[FIELD_TYPE_FREE];
  if ((of->kinds & KIND_OBJECT) == 0 || is_free) return false;
  bytes_append_string(out, "{");
  const size_t begin = out->n;
  for (uint32_t i = 0; i < of->n_automatic; i++) {
    const struct automatic_field *field = &s->automatic.at[of->first_automatic + i];
    if (field->value_bytes == 0) continue;
    if (out->n > begin) bytes_append_string(out, ",");
    bytes_append_slice(out, tape_source(&s->tape, field->name));
    bytes_append_string(out, ":");
    bytes_append_slice(out, automatic_value(s, field));
  }
  bytes_append_string(out, "}");
  return true;
}

bool schema_has_default_object(const struct schema *s) {
  for (size_t i = 0; i < s->automatic.n; i++)
    if (s->automatic.at[i].value_bytes > 0 && *automatic_value(s, &s->automatic.at[i]).at == '{') return true;
  return false;
}

/* ---- Words for messages ---- */

/* Only the first words of a huge object or enum are compared, to keep the time short. */
enum { CANDIDATES_MAX = 128 };

static struct slice nearest_candidate(const struct slice *candidates, size_t candidates_n,
                                      struct slice unknown) {
  enum { WORD_BYTES = 32 };
  char texts[CANDIDATES_MAX][WORD_BYTES] = {{0}}, given[WORD_BYTES] = {0};
  const char *words[CANDIDATES_MAX] = {0};
  size_t n = 0;
  if (unknown.n == 0 || unknown.n >= WORD_BYTES) return (struct slice){0};
  /* nearest_word() takes C strings. Candidate i is copied to texts[i], so the result's address tells i. */
  for (size_t i = 0; i < candidates_n; i++) {
    if (candidates[i].n >= WORD_BYTES) continue;
    if (slice_equal_caseless(candidates[i], unknown)) return candidates[i];
    memcpy(texts[i], candidates[i].at, candidates[i].n);
    words[n++] = texts[i];
  }
  memcpy(given, unknown.at, unknown.n);
  const char *nearest = nearest_word(given, words, n);
  for (size_t i = 0; i < candidates_n; i++)
    if (nearest == texts[i]) return candidates[i];
  return (struct slice){0};
}

struct slice field_type_nearest_field(const struct schema *s, const struct field_type *of,
                                      struct slice unknown) {
  /* Every document has an id, whether or not the schema lists it. */
  if (of == schema_document_type(s) && (slice_is_caseless(unknown, "id") || slice_is(unknown, "_id")))
    return slice_of("id");
  struct slice names[CANDIDATES_MAX];
  size_t n = 0;
  for (uint32_t i = 0; i < of->n_fields && i < CANDIDATES_MAX; i++)
    if (follow_edge(s, of, i)->kinds != 0) names[n++] = field_name_at(s, of, i);
  return nearest_candidate(names, n, unknown);
}

static bool begin_alike(struct slice a, struct slice b) {
  return a.n > 0 && b.n > 0 && slice_equal_caseless((struct slice){a.at, 1}, (struct slice){b.at, 1});
}

struct slice field_type_nearest_constant(const struct schema *s, const struct field_type *of,
                                         struct slice unknown) {
  struct slice strings[CANDIDATES_MAX];
  size_t n = 0;
  for (uint32_t i = 0; i < of->n_constants && n < CANDIDATES_MAX; i++) {
    const uint32_t token = s->constants.at[of->first_constant + i];
    if (tape_type(&s->tape, token) != JSON_STRING) continue;
    /* A similar value that begins differently is often the opposite, as "paid" is of "unpaid". In a bulk
     * delete, that advice would select the documents to keep. */
    const struct slice text = tape_text(&s->tape, token);
    if (begin_alike(text, unknown)) strings[n++] = text;
  }
  return nearest_candidate(strings, n, unknown);
}

void field_type_append_fields(const struct schema *s, const struct field_type *of, struct bytes *out) {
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

enum { VALUE_UNITS = 8 };

/* Strings that differ only in case are neighbours in this order, so one list serves both kinds of search. */
static int compare_strings(struct slice a, struct slice b, bool ignores_case) {
  const int difference = case_fold_compare(a, b);
  return difference != 0 || ignores_case ? difference : slice_compare(a, b);
}

int constant_compare(const struct tape *tape, uint32_t constant, enum json_type type, struct slice text,
                     bool ignores_case) {
  if (tape_type(tape, constant) != type) return (int)tape_type(tape, constant) - (int)type;
  if (type == JSON_NUMBER) return json_numbers_compare(tape_text(tape, constant), text);
  return type == JSON_STRING ? compare_strings(tape_text(tape, constant), text, ignores_case) : 0;
}

static bool allows(const struct schema *s, const struct field_type *of, enum json_type type,
                   struct slice text, bool ignores_case) {
  if ((of->listed_types >> type & 1) == 0) return true;
  if (type == JSON_NUMBER && !number_is_within_limits(text)) return false;
  const uint32_t end = of->first_constant + of->n_constants;
  const uint64_t found =
      FIRST_WHERE(i, of->first_constant, end,
                  constant_compare(&s->tape, s->constants.at[i], type, text, ignores_case) >= 0);
  return found < end && constant_compare(&s->tape, s->constants.at[found], type, text, ignores_case) == 0;
}

bool field_type_allows(const struct schema *s, const struct field_type *of, enum json_type type,
                       struct slice text) {
  return allows(s, of, type, text, false);
}

bool field_type_allows_caseless(const struct schema *s, const struct field_type *of, struct slice text) {
  return allows(s, of, JSON_STRING, text, true);
}

bool type_walk_fits(const struct type_walk *walk, const struct schema *s, const struct tape *tape,
                    uint64_t *work) {
  const struct field_type *field_type = walk->field_type;
  const uint32_t value = walk->token;
  const enum json_type type = tape_type(tape, value);
  if ((field_type->listed_types >> type & 1) != 0) {
    *work += 2 * VALUE_UNITS + tape_size(tape, value);
    if (!field_type_allows(s, field_type, type, tape_text(tape, value))) return false;
  }
  if (type == JSON_STRING && field_type->is_uuid) return uuid_is_stored(tape_text(tape, value));
  if ((field_type->kinds >> type & 1) != 0) return true;
  if (type != JSON_STRING) return false;
  if ((field_type->kinds & KIND_TIME) != 0)
    return time_is_stored_as(tape_text(tape, value), field_type_time_bytes(field_type));
  return (field_type->kinds & KIND_DATE) != 0 && time_is_date(tape_text(tape, value));
}

void type_walk_arrive(struct type_walk *walk, const struct schema *s, const struct tape *tape,
                      uint64_t *work) {
  *work += VALUE_UNITS;
  if (walk->depth == 0) return;
  struct type_level *level = &walk->levels[walk->depth - 1];
  if (tape_type(tape, level->container) == JSON_OBJECT) {
    *work += VALUE_UNITS + smaller_of(tape_size(tape, walk->token), SCHEMA_BYTES_MAX) / 8;
    /* Fields mostly come in the schema's order, which spares the search. */
    const struct field_type *object = level->field_type;
    const struct slice name = tape_text(tape, walk->token++);
    const bool is_expected =
        object->n_fields > 0 && slice_equal(field_name_at(s, object, level->index), name);
    level->edge = read_edge(s, object, name, is_expected ? level->index : edge_of_field(s, object, name));
    level->index = level->edge.next;
    walk->field_type = &s->field_types.at[level->edge.field_type];
  } else {
    walk->field_type = field_type_of_element(s, level->field_type, level->index++);
  }
}

void type_walk_advance(struct type_walk *walk, const struct schema *s, const struct tape *tape, bool enters) {
  const struct field_type *type = walk->field_type;
  if (!enters || type == &s->field_types.at[FIELD_TYPE_FREE]) {
    walk->token = tape_next(tape, walk->token);
    return;
  }
  const uint32_t index = tape_type(tape, walk->token) == JSON_OBJECT ? type->first_listed : 0;
  walk->levels[walk->depth++] =
      (struct type_level){.field_type = type, .container = walk->token++, .index = index};
}

bool type_walk_step(struct type_walk *walk, const struct schema *s, const struct tape *tape, uint64_t *work) {
  while (type_walk_is_at_end_of_level(walk, tape)) walk->depth--;
  type_walk_arrive(walk, s, tape, work);
  const enum json_type type = tape_type(tape, walk->token);
  bool enters = type >= JSON_ARRAY;
  if (walk->checks_only_removals) {
    if (type == JSON_NULL && walk->field_type->kinds == 0) return false;
    enters = type == JSON_OBJECT && (walk->field_type->kinds & KIND_OBJECT) != 0;
  } else if (!type_walk_fits(walk, s, tape, work)) {
    return false;
  }
  type_walk_advance(walk, s, tape, enters);
  return true;
}

struct violation type_walk_violation(const struct type_walk *walk, const struct schema *s,
                                     const struct tape *tape) {
  const struct type_level *level = walk->depth > 0 ? &walk->levels[walk->depth - 1] : NULL;
  struct violation violation = {.kind = VIOLATION_FIELD_TYPE, .value = walk->token};
  violation.numbers[0] = (uint32_t)(walk->field_type - s->field_types.at);
  if (level != NULL && tape_type(tape, level->container) == JSON_OBJECT)
    violation.numbers[1] = (uint32_t)(level->field_type - s->field_types.at);
  return violation;
}
