/* Reviews a strict schema for parts that do not do what their author expects. It walks the subschemas and the
 * field types side by side, and makes one warning for each kind of finding, which names the first fields.
 *
 * The review stops after 16,384 subschemas. */
#include "schema/placement.h"

/* The walk gives up at these limits. */
enum { VISITS_MAX = 16 * 1024, DEPTH_MAX = 128, PATTERN_UNITS_MAX = 256 * 1024 };
enum { VISIT_UNITS = 8, SHOWN_NAME_BYTES = 64, SHOWN_PATH_BYTES = 200, SHOWN_FIELDS_MAX = 5 };

enum finding {
  FINDING_UNSTORED_DEFAULT,
  FINDING_FORBIDDEN_NULL,
  FINDING_UNPLACED_DEFAULT,
  FINDING_ID_DEFAULT,
  FINDING_INTEGER_ID,
  FINDING_UUID_ID,
  FINDING_TIME_PATTERN,
  FINDING_UNKNOWN_REQUIRED,
  FINDING_MISSPELT_FORMAT,
  FINDING_MISSPELT_UUID,
  FINDING_UNEVALUATED_FORMAT,
  FINDINGS,
};

/* The names of the fields stand between the two texts. */
static const struct {
  const char *before, *after;
} messages[FINDINGS] = {
    [FINDING_UNSTORED_DEFAULT] = {"The default of ",
                                  " is not stored, so a filter for it misses the documents that lack the "
                                  "field. Declare the schema with table=true or --table to store defaults."},
    [FINDING_FORBIDDEN_NULL] = {"The default of ",
                                " is ignored, since it is null and the field does not allow null. Make the "
                                "field nullable, or remove the default."},
    [FINDING_UNPLACED_DEFAULT] =
        {"The default of ",
         " is ignored. A table stores defaults only for fields in \"properties\", and not within a union or "
         "a condition. Move the default, or send the value with each write."},
    [FINDING_ID_DEFAULT] = {"The default of ",
                            " is ignored, since each document needs its own id. Remove the default."},
    [FINDING_INTEGER_ID] = {"The field ", " must be an integer, but generated ids are strings. Give each new "
                                          "document its id, or declare the id as a string. A table with "
                                          "\"x-serial\":true on its id numbers the documents."},
    [FINDING_UUID_ID] = {"The field ", " is a UUID, but generated ids are not. Give each new document its "
                                       "id, or declare the id as a plain string."},
    [FINDING_TIME_PATTERN] = {"The pattern of ",
                              " fits no stored time, since times are stored like \"" TIME_EXAMPLE
                              "\", or with six digits under \"" DIGITS_KEYWORD
                              "\". Remove the pattern; in zod, remove the option \"precision\"."},
    [FINDING_UNKNOWN_REQUIRED] =
        {"The schema requires ",
         ", which \"properties\" lacks. A strict schema refuses unknown fields, so nothing fits there. Add "
         "the field to \"properties\", or remove it from \"required\"."},
    [FINDING_MISSPELT_FORMAT] = {"The format of ", " is unknown, so the values are checked and compared as "
                                                   "text. For a time, write \"format\":\"date-time\"."},
    [FINDING_MISSPELT_UUID] = {"The format of ", " is unknown, so any text fits. For a UUID, write "
                                                 "\"format\":\"uuid\"."},
    [FINDING_UNEVALUATED_FORMAT] = {"The format of ",
                                    " stands under \"unevaluatedItems\", where the values are stored and "
                                    "compared as any text. Write \"items\" in place of that keyword."},
};

/* The place that a subschema describes. All places but the last are certain (placement.h). */
enum place { PLACE_DOCUMENT, PLACE_TOP_FIELD, PLACE_INNER_FIELD, PLACE_ITEM, PLACE_UNCERTAIN };
enum { PLACES = PLACE_UNCERTAIN + 1 };

struct position {
  const struct field_type *type;
  enum place place;
};

struct review {
  struct schema *schema;
  struct last_visit {
    const struct field_type *type;
    unsigned places; /* a bit for each place in which the node has met that type; see visit() */
  } * visited;       /* by node */
  uint32_t visits, depth;
  bool is_unevaluated; /* the walk is under "unevaluatedItems" */
  struct bytes path;   /* with a dot before each step */
  struct matcher matcher;
  uint64_t pattern_work;
  struct field_list {
    struct bytes names;
    uint32_t n;
  } found[FINDINGS];
};

/* ---- Findings ---- */

static void append_step(struct review *r, struct slice step) {
  bytes_append_string(&r->path, ".");
  text_append_cut(&r->path, step, SHOWN_NAME_BYTES);
}

static void append_path(const struct review *r, struct bytes *out) {
  if (r->path.n == 0) {
    bytes_append_string(out, "the document");
    return;
  }
  bytes_append_string(out, "\"");
  text_append_cut(out, (struct slice){(const char *)r->path.data + 1, r->path.n - 1}, SHOWN_PATH_BYTES);
  bytes_append_string(out, "\"");
}

static void report(struct review *r, enum finding finding) {
  struct field_list *list = &r->found[finding];
  if (list->n > SHOWN_FIELDS_MAX) return;
  struct bytes name = {0};
  append_path(r, &name);
  if (list->n == 0 || memmem(list->names.data, list->names.n, name.data, name.n) == NULL) {
    if (list->n > 0) bytes_append_string(&list->names, ", ");
    bytes_append_slice(&list->names,
                       list->n < SHOWN_FIELDS_MAX ? slice_of_bytes(&name) : slice_of("and more"));
    list->n++;
  }
  bytes_close(&name);
}

static bool is_id(const struct review *r, struct position at) {
  return at.type == &r->schema->field_types.at[FIELD_TYPE_ID];
}

static void review_default(struct review *r, uint32_t value, struct position at) {
  const struct schema *s = r->schema;
  const bool is_null = tape_type(&s->tape, value) == JSON_NULL;
  const bool is_field = at.place == PLACE_TOP_FIELD || at.place == PLACE_INNER_FIELD;
  if (!s->is_table) {
    /* isNull finds a missing field too, so a null that is not stored does no harm. */
    if (is_field && !is_null && !is_id(r, at)) report(r, FINDING_UNSTORED_DEFAULT);
  } else if (is_id(r, at)) {
    if (!is_null) report(r, FINDING_ID_DEFAULT);
  } else if (!is_field) {
    report(r, FINDING_UNPLACED_DEFAULT);
  } else if (is_null && ((at.type->kinds & KIND_NULL) == 0 || s->meanings[value].is_forbidden_null)) {
    report(r, FINDING_FORBIDDEN_NULL);
  }
}

static void review_format(struct review *r, struct slice format, struct position at) {
  if (r->schema->has_formats && slice_is_caseless(format, "uuid") && !format_is_uuid(format))
    report(r, FINDING_MISSPELT_UUID);
  if (is_id(r, at)) {
    if (at.place == PLACE_TOP_FIELD && format_is_uuid(format)) report(r, FINDING_UUID_ID);
    return;
  }
  if ((at.type->kinds & KIND_TEXT) == 0) return;
  if (slice_is(format, "date-time")) {
    if (r->schema->lost_time.n == 0) append_path(r, &r->schema->lost_time);
  } else if (slice_is_caseless(format, "datetime") || slice_is_caseless(format, "date_time") ||
             slice_is_caseless(format, "date-time")) {
    report(r, FINDING_MISSPELT_FORMAT);
  }
}

/* The field types do not follow "unevaluatedItems". A format acts there only if another subschema has it. */
static void review_unevaluated(struct review *r, uint32_t subschema, const struct field_type *type) {
  const struct schema *s = r->schema;
  const uint32_t format = schema_keyword(s, subschema, "format");
  const bool is_time = format != 0 && tape_type(&s->tape, format) == JSON_STRING &&
                       (schema_string_is(s, format, "date-time") || schema_string_is(s, format, "date"));
  if ((is_time && (type->kinds & KIND_TEXT) != 0) ||
      (subschema_microseconds(s, subschema) != 0 && !type->has_microseconds) ||
      (subschema_uuid_format(s, subschema) != 0 && !type->is_uuid))
    report(r, FINDING_UNEVALUATED_FORMAT);
}

static bool matches(struct review *r, uint32_t pattern, const char *text) {
  const struct schema *s = r->schema;
  enum match match = MATCH_MORE;
  while (match == MATCH_MORE && r->pattern_work < PATTERN_UNITS_MAX)
    match = matcher_step(&r->matcher, &s->patterns, s->meanings[pattern].pattern, slice_of(text),
                         &r->pattern_work);
  return match == MATCH_FOUND;
}

/* A pattern may well refuse our example, for its year. It is wrong if it takes that time in another form. */
static void review_time_pattern(struct review *r, uint32_t pattern, const struct field_type *type) {
  static const char *const others[] = {TIME_EXAMPLE,
                                       "2026-03-01T09:00Z",
                                       "2026-03-01T09:00:00Z",
                                       "2026-03-01T09:00:00.0Z",
                                       "2026-03-01T09:00:00.00Z",
                                       "2026-03-01T09:00:00.000000Z",
                                       "2026-03-01T09:00:00.000000000Z",
                                       "2026-03-01T09:00:00+00:00",
                                       "2026-03-01T09:00:00.000+00:00",
                                       "2026-03-01T09:00:00",
                                       "2026-03-01 09:00:00"};
  if (matches(r, pattern, time_example(field_type_time_bytes(type)))) return;
  for (size_t i = 0; i < sizeof others / sizeof *others; i++)
    if (matches(r, pattern, others[i])) report(r, FINDING_TIME_PATTERN);
}

static void review_required(struct review *r, uint32_t names, const struct field_type *object) {
  const struct schema *s = r->schema;
  const size_t before = r->path.n;
  for (uint32_t name = names + 1; name < tape_next(&s->tape, names); name++) {
    const struct slice text = tape_text(&s->tape, name);
    r->visits++;
    if (field_type_lists_field(s, object, text) || field_type_of_field(s, object, text)->kinds != 0) continue;
    append_step(r, text);
    report(r, FINDING_UNKNOWN_REQUIRED);
    r->path.n = before;
  }
}

static void refuse_nested_timestamp(const struct review *r, uint32_t value) {
  struct bytes path = {0};
  append_path(r, &path);
  schema_refuse(
      r->schema, TIMESTAMP_KEYWORD, value, "The timestamp",
      "also applies to the nested field %s, through a \"$ref\", and is misplaced there. Only top-level "
      "fields get timestamps. Give the nested objects a definition of their own, without \"" TIMESTAMP_KEYWORD
      "\"",
      bytes_text(&path));
  bytes_close(&path);
}

/* Looks at the keywords that have no rule. */
static void review_annotations(struct review *r, uint32_t subschema, struct position at) {
  struct schema *s = r->schema;
  const uint32_t given_default = schema_keyword(s, subschema, "default"),
                 format = schema_keyword(s, subschema, "format"),
                 timestamp = schema_keyword(s, subschema, TIMESTAMP_KEYWORD);
  if (given_default != 0 && timestamp == 0) review_default(r, given_default, at);
  if (format != 0 && tape_type(&s->tape, format) == JSON_STRING)
    review_format(r, tape_text(&s->tape, format), at);
  if (is_id(r, at) && subschema_microseconds(s, subschema) != 0)
    refuse_misplaced_digits(s, subschema_microseconds(s, subschema));
  if (timestamp == 0 || !s->is_table || s->result == SCHEMA_INVALID) return;
  /* A table's timestamp has a right place by now, but a $ref may also lead to it from a wrong one. */
  if (at.place == PLACE_INNER_FIELD)
    refuse_nested_timestamp(r, timestamp);
  else if (at.place != PLACE_TOP_FIELD || (at.type->kinds & KIND_TIME) == 0)
    refuse_misplaced_timestamp(s, timestamp);
}

/* ---- The walk ---- */

static void visit(struct review *, uint32_t subschema, struct position);

static struct position uncertain(struct position at) {
  return (struct position){at.type, PLACE_UNCERTAIN};
}

static void visit_below(struct review *r, uint32_t subschema, struct position at, struct slice step) {
  const size_t before = r->path.n;
  append_step(r, step);
  visit(r, subschema, at);
  r->path.n = before;
}

static void visit_fields(struct review *r, uint32_t properties, struct position object) {
  const struct tape *tape = &r->schema->tape;
  enum place place = object.place == PLACE_DOCUMENT ? PLACE_TOP_FIELD : PLACE_INNER_FIELD;
  if (object.place == PLACE_UNCERTAIN) place = PLACE_UNCERTAIN;
  for (uint32_t name = properties + 1; name < tape_next(tape, properties) && r->visits < VISITS_MAX;
       name = tape_next(tape, name + 1)) {
    const struct slice text = tape_text(tape, name);
    visit_below(r, name + 1, (struct position){field_type_of_field(r->schema, object.type, text), place},
                text);
  }
}

/* "KEY" stands in a warning for any name that the schema does not list. */
static void visit_map(struct review *r, const struct rule *rule, struct position object) {
  const struct schema *s = r->schema;
  const uint32_t patterns = rule->properties.patterns;
  const bool is_certain = object.place != PLACE_UNCERTAIN && certain_map_value(s, rule) != 0;
  const struct position at = {field_type_of_other_fields(s, object.type),
                              is_certain ? PLACE_ITEM : PLACE_UNCERTAIN};
  for (uint32_t name = patterns + 1; patterns != 0 && name < tape_next(&s->tape, patterns);
       name = tape_next(&s->tape, name + 1))
    visit_below(r, name + 1, at, slice_of("KEY"));
  if (rule->properties.additional != 0) visit_below(r, rule->properties.additional, at, slice_of("KEY"));
}

static void visit_elements(struct review *r, const struct rule *rule, struct position array) {
  const struct schema *s = r->schema;
  struct position at = {.place = array.place == PLACE_UNCERTAIN ? PLACE_UNCERTAIN : PLACE_ITEM};
  uint32_t item = rule->prefix + 1;
  for (uint32_t i = 0; rule->prefix != 0 && i < tape_size(&s->tape, rule->prefix) && r->visits < VISITS_MAX;
       i++) {
    at.type = field_type_of_element(s, array.type, i);
    visit_below(r, item, at, slice_of("*"));
    item = tape_next(&s->tape, item);
  }
  /* All elements from the index n_leading on have the same field type. */
  at.type = field_type_of_element(s, array.type, array.type->n_leading);
  if (rule->operand != 0) visit_below(r, rule->operand, at, slice_of("*"));
}

static void visit_unevaluated_items(struct review *r, const struct rule *rule, struct position array) {
  const bool was_unevaluated = r->is_unevaluated;
  const struct field_type *elements = field_type_of_element(r->schema, array.type, array.type->n_leading);
  r->is_unevaluated = true;
  visit_below(r, rule->operand, (struct position){elements, PLACE_UNCERTAIN}, slice_of("*"));
  r->is_unevaluated = was_unevaluated;
}

static void visit_combination(struct review *r, const struct rule *rule, struct position at) {
  const struct tape *tape = &r->schema->tape;
  const uint32_t certain = certain_alternative(r->schema, rule->operand);
  for (uint32_t item = rule->operand + 1; item < tape_next(tape, rule->operand); item = tape_next(tape, item))
    visit(r, item, rule->keyword == KEYWORD_ALL_OF || item == certain ? at : uncertain(at));
}

static void visit_rule(struct review *r, const struct rule *rule, struct position at) {
  const struct tape *tape = &r->schema->tape;
  switch (rule->keyword) {
  /* These subschemas describe the same value. */
  case KEYWORD_REF:
    visit(r, rule->target, at);
    break;
  case KEYWORD_ALL_OF:
  case KEYWORD_ANY_OF:
  case KEYWORD_ONE_OF:
    visit_combination(r, rule, at);
    break;
  case KEYWORD_DEPENDENT_SCHEMAS:
    for (uint32_t name = rule->operand + 1; name < tape_next(tape, rule->operand);
         name = tape_next(tape, name + 1))
      visit(r, name + 1, uncertain(at));
    break;
  case KEYWORD_IF:
    if (rule->condition.then != 0) visit(r, rule->condition.then, uncertain(at));
    if (rule->condition.otherwise != 0) visit(r, rule->condition.otherwise, uncertain(at));
    break;
  /* These describe its parts. */
  case KEYWORD_PROPERTIES:
    if (rule->operand != 0) visit_fields(r, rule->operand, at);
    visit_map(r, rule, at);
    break;
  case KEYWORD_UNEVALUATED_PROPERTIES:
    at.type = field_type_of_other_fields(r->schema, at.type);
    visit_below(r, rule->operand, uncertain(at), slice_of("KEY"));
    break;
  case KEYWORD_ITEMS:
    visit_elements(r, rule, at);
    break;
  case KEYWORD_UNEVALUATED_ITEMS:
    visit_unevaluated_items(r, rule, at);
    break;
  /* These rules may contradict the field type. */
  case KEYWORD_REQUIRED:
    if ((at.type->kinds & KIND_OBJECT) != 0) review_required(r, rule->operand, at.type);
    break;
  case KEYWORD_PATTERN:
    if ((at.type->kinds & KIND_TIME) != 0 && at.place != PLACE_UNCERTAIN)
      review_time_pattern(r, rule->operand, at.type);
    break;
  default:
    break;
  }
}

static void visit(struct review *r, uint32_t subschema, struct position at) {
  const struct schema *s = r->schema;
  const struct node *node = schema_node(s, subschema);
  struct last_visit *last = &r->visited[node - s->nodes.at];
  if (r->visits >= VISITS_MAX || s->result == SCHEMA_INVALID) return;
  r->visits++;
  const unsigned place_bit = 1U << (r->is_unevaluated ? (unsigned)PLACES : (unsigned)at.place);
  if (r->depth == DEPTH_MAX || (last->type == at.type && (last->places & place_bit) != 0)) return;
  if (last->type != at.type) *last = (struct last_visit){.type = at.type};
  last->places |= place_bit;
  if (is_id(r, at) && at.place == PLACE_TOP_FIELD && (node->kinds & ~KIND_NULL) == KIND_NUMBER &&
      !schema_is_serial(s))
    report(r, FINDING_INTEGER_ID);
  /* review_annotations() may refuse the schema, and stored tables have not passed it in this place. */
  if (r->is_unevaluated)
    review_unevaluated(r, subschema, at.type);
  else
    review_annotations(r, subschema, at);
  r->depth++;
  for (uint32_t i = 0; i < node->n_rules; i++) visit_rule(r, &s->rules.at[node->first_rule + i], at);
  r->depth--;
}

void review_strict_schema(struct schema *s, uint64_t *work) {
  struct review r = {.schema = s, .visited = memory_zalloc(s->nodes.n * sizeof *r.visited)};
  visit(&r, 0, (struct position){schema_document_type(s), PLACE_DOCUMENT});
  for (enum finding finding = 0; finding < FINDINGS; finding++) {
    if (r.found[finding].n == 0) continue;
    /* A model writes the other ignored defaults for its own use, and fills them itself. */
    struct warning warning = {.is_void =
                                  finding == FINDING_ID_DEFAULT || finding == FINDING_MISSPELT_FORMAT ||
                                  finding == FINDING_MISSPELT_UUID || finding == FINDING_UNEVALUATED_FORMAT};
    bytes_append_string(&warning.detail, messages[finding].before);
    bytes_append_slice(&warning.detail, slice_of_bytes(&r.found[finding].names));
    bytes_append_string(&warning.detail, messages[finding].after);
    *ARRAY_PUSH(s->warnings) = warning;
    bytes_close(&r.found[finding].names);
  }
  *work += (uint64_t)VISIT_UNITS * r.visits + r.pattern_work;
  free(r.visited);
  bytes_close(&r.path);
  matcher_close(&r.matcher);
}

bool schema_warn_of_lost_time(const struct schema *s, struct bytes *out) {
  if (s->lost_time.n == 0) return false;
  bytes_printf(out,
               "The field %.*s is checked and compared as text, not as a time, since the schema also "
               "allows other strings there. Declare it as a time in every alternative that allows it.",
               (int)s->lost_time.n, (const char *)s->lost_time.data);
  return true;
}
