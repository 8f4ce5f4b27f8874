/* Puts a violation into words. A sentence quotes the schema and the names of fields, but no value of the
 * document: the result of a patch may hold values that the client has no right to read. Only a time is
 * shown, in the form that a strict schema wants. */
#include "schema/internal.h"
#include "schema/times.h"

enum { SHOWN_BYTES = 200, TYPE_TIME = 2 * KIND_TIME, TYPE_DATE = 2 * KIND_DATE };

#define UUID_RULE "must be a UUID in lower case with hyphens, such as \"" UUID_EXAMPLE "\""
#define UUID_ID_ADVICE " Generated ids are no UUIDs, so give each new document its id."

static void append_quoted(struct bytes *out, struct slice text) {
  struct bytes cut = {0};
  text_append_cut(&cut, text, SHOWN_BYTES);
  name_quote(slice_of_bytes(&cut), out);
  bytes_close(&cut);
}

static void append_types(struct bytes *out, unsigned types) {
  static const struct {
    unsigned bits;
    const char *words;
  } names[] = {{TYPE_STRING, "a string"},   {TYPE_NUMBER, "a number"}, {TYPE_INTEGER, "an integer"},
               {TYPE_BOOLEAN, "a boolean"}, {TYPE_ARRAY, "an array"},  {TYPE_OBJECT, "an object"},
               {TYPE_TIME, "a time"},       {TYPE_DATE, "a date"},     {TYPE_NULL, "null"}};
  if ((types & TYPE_NUMBER) != 0) types &= ~(unsigned)TYPE_INTEGER;
  for (size_t i = 0, shown = 0; types != 0; i++) {
    if ((types & names[i].bits) == 0) continue;
    types &= ~names[i].bits;
    const char *separator = "";
    if (shown > 0) separator = types == 0 ? " or " : ", ";
    bytes_printf(out, "%s%s", separator, names[i].words);
    shown++;
  }
}

void kinds_append(unsigned kinds, struct bytes *out) {
  append_types(out, (kinds & TYPE_ANY) | (kinds & KIND_TIME ? TYPE_TIME : 0) |
                        (kinds & KIND_DATE ? TYPE_DATE : 0));
}

static void append_constant(struct bytes *out, const struct tape *tape, uint32_t token) {
  static const char *const words[] = {[JSON_NULL] = "null",
                                      [JSON_FALSE] = "false",
                                      [JSON_TRUE] = "true",
                                      [JSON_ARRAY] = "the array in the schema",
                                      [JSON_OBJECT] = "the object in the schema"};
  if (tape_type(tape, token) == JSON_STRING)
    append_quoted(out, tape_text(tape, token));
  else if (tape_type(tape, token) == JSON_NUMBER)
    text_append_cut(out, tape_text(tape, token), SHOWN_BYTES);
  else
    bytes_append_string(out, words[tape_type(tape, token)]);
}

static void append_enum(struct bytes *out, const struct tape *tape, uint32_t array) {
  const size_t full = out->n + SHOWN_BYTES;
  uint32_t left = tape_size(tape, array);
  bytes_append_string(out, left > 0 ? "must be " : "is not allowed, since its \"enum\" is empty");
  for (uint32_t item = array + 1; left > 0 && (out->n < full || left == 1);
       item = tape_next(tape, item), left--) {
    if (item > array + 1) bytes_append_string(out, left == 1 ? " or " : ", ");
    append_constant(out, tape, item);
  }
  if (left > 0) bytes_printf(out, ", or one of %s more", GROUPED(left));
}

static int compare_tokens(const void *a, const void *b) {
  return *(const uint16_t *)a - *(const uint16_t *)b;
}

void field_type_append_constants(const struct schema *s, const struct field_type *of, struct bytes *out) {
  enum { SHOWN_MAX = 32 };
  const unsigned listed_kinds = of->listed_types | ((of->listed_types & TYPE_STRING) != 0 ? KIND_STRING : 0);
  const unsigned other_kinds = of->kinds & ~listed_kinds;
  if (of->n_constants == 0 && other_kinds == 0) bytes_append_string(out, "absent");
  /* The values are shown in their author's order. */
  uint16_t tokens[SHOWN_MAX];
  const size_t n = smaller_of(of->n_constants, SHOWN_MAX), full = out->n + SHOWN_BYTES;
  for (size_t i = 0; i < n; i++) tokens[i] = s->constants.at[of->first_constant + i];
  qsort(tokens, n, sizeof *tokens, compare_tokens);
  size_t shown = 0;
  for (; shown < n && out->n < full; shown++) {
    const bool is_last = shown + 1 == of->n_constants && other_kinds == 0;
    if (shown > 0) bytes_append_string(out, is_last ? " or " : ", ");
    append_constant(out, &s->tape, tokens[shown]);
  }
  if (shown < of->n_constants) bytes_printf(out, ", or one of %s more", GROUPED(of->n_constants - shown));
  if (shown > 0 && other_kinds != 0) bytes_append_string(out, " or ");
  kinds_append(other_kinds, out);
}

/* Names the field of `properties` that an unknown name is likely a misspelling of. Only the first fields are
 * compared, to keep the time short. */
static void append_suggestion(struct bytes *out, const struct tape *tape, uint32_t properties,
                              struct slice unknown) {
  enum { NAMES_MAX = 64, NAME_BYTES = 32 };
  char texts[1 + NAMES_MAX][NAME_BYTES] = {{0}};
  const char *names[NAMES_MAX];
  size_t n = 0, seen = 0;
  if (unknown.n >= NAME_BYTES) return;
  memcpy(texts[NAMES_MAX], unknown.at, unknown.n);
  for (uint32_t name = properties + 1; name < tape_next(tape, properties) && seen < NAMES_MAX;
       name = tape_next(tape, name + 1)) {
    seen++;
    const struct slice text = tape_text(tape, name);
    if (text.n >= NAME_BYTES || text.n < 3) continue;
    names[n] = memcpy(texts[n], text.at, text.n);
    n++;
  }
  const char *nearest = nearest_word(texts[NAMES_MAX], names, n);
  if (nearest == NULL) return;
  bytes_append_string(out, " Did you mean ");
  append_quoted(out, slice_of(nearest));
  bytes_append_string(out, "?");
}

/* These rules read "must BEFORE OPERAND UNITS". */
static const struct {
  const char *before, *unit;
} bounds[KEYWORDS_COUNT] = {
    [KEYWORD_CONST] = {"be", NULL},
    [KEYWORD_MINIMUM] = {"be at least", NULL},
    [KEYWORD_EXCLUSIVE_MINIMUM] = {"be greater than", NULL},
    [KEYWORD_MAXIMUM] = {"be at most", NULL},
    [KEYWORD_EXCLUSIVE_MAXIMUM] = {"be less than", NULL},
    [KEYWORD_MULTIPLE_OF] = {"be a multiple of", NULL},
    [KEYWORD_MIN_LENGTH] = {"have at least", "character"},
    [KEYWORD_MAX_LENGTH] = {"have at most", "character"},
    [KEYWORD_MIN_ITEMS] = {"have at least", "item"},
    [KEYWORD_MAX_ITEMS] = {"have at most", "item"},
    [KEYWORD_MIN_PROPERTIES] = {"have at least", "field"},
    [KEYWORD_MAX_PROPERTIES] = {"have at most", "field"},
};

/* Appends the predicate of the sentence, without the full stop. `type` is that of the document's value. */
static void append_rule(struct bytes *out, const struct violation *v, const struct tape *schema,
                        enum json_type type) {
  switch (v->keyword) {
  case KEYWORD_TYPE:
    bytes_append_string(out, "must be ");
    append_types(out, v->types);
    bytes_append_string(out, ", but is ");
    append_types(out, 1U << type);
    if (type == JSON_NUMBER && (v->types & TYPE_INTEGER) != 0) bytes_append_string(out, " with a fraction");
    break;
  case KEYWORD_ENUM:
    append_enum(out, schema, v->operand);
    break;
  case KEYWORD_UUID:
    bytes_append_string(out, UUID_RULE);
    break;
  case KEYWORD_PATTERN:
    bytes_append_string(out, "must match the pattern /");
    text_append_cut(out, tape_text(schema, v->operand), SHOWN_BYTES);
    bytes_append_string(out, "/");
    break;
  case KEYWORD_CONTAINS:
  case KEYWORD_MIN_CONTAINS:
  case KEYWORD_MAX_CONTAINS:
    bytes_printf(out, "must have at %s %s %s \"contains\"",
                 v->keyword == KEYWORD_MAX_CONTAINS ? "most" : "least", GROUPED(v->numbers[0]),
                 v->numbers[0] == 1 ? "item that matches" : "items that match");
    break;
  case KEYWORD_UNIQUE_ITEMS:
    bytes_printf(out, "must not repeat an item, but items %u and %u are equal", v->numbers[0], v->numbers[1]);
    break;
  case KEYWORD_REQUIRED:
    bytes_append_string(out, "is required, but missing");
    break;
  case KEYWORD_DEPENDENT_REQUIRED:
    bytes_append_string(out, "is missing, but required together with ");
    append_constant(out, schema, v->numbers[0]);
    break;
  case KEYWORD_ANY_OF:
  case KEYWORD_ONE_OF:
    /* If two alternatives match, `numbers` has their indexes, and the second cannot be 0. */
    if (v->numbers[1] == 0)
      bytes_printf(out, "matches none of the alternatives of \"%s\"", keyword_name(v->keyword));
    else
      bytes_printf(out, "must match only one alternative of \"oneOf\", but matches %u and %u", v->numbers[0],
                   v->numbers[1]);
    break;
  case KEYWORD_NOT:
    bytes_append_string(out, "matches a schema that \"not\" forbids");
    break;
  default:
    /* All other rules that report a violation of their own are in `bounds`. */
    bytes_printf(out, "must %s ", bounds[v->keyword].before);
    append_constant(out, schema, v->operand);
    if (bounds[v->keyword].unit != NULL)
      bytes_printf(out, " %s%s", bounds[v->keyword].unit,
                   slice_is(tape_text(schema, v->operand), "1") ? "" : "s");
  }
}

/* This function and the next return the name of the rule. */
static const char *append_old_name(struct bytes *out, struct old_name old) {
  if (!old.is_renamed) {
    bytes_append_string(out, "was removed from the table. Leave it out.");
    return REMOVED_KEYWORD;
  }
  bytes_append_string(out, "was renamed to ");
  append_quoted(out, old.new_name);
  bytes_append_string(out, ". Use the new name.");
  return RENAMED_KEYWORD;
}

static const char *append_invalid_value(struct bytes *out, const struct violation *v,
                                        const struct schema *schema, const struct tape *document) {
  const struct field_type *field_type = &schema->field_types.at[v->numbers[0]];
  const unsigned kinds = field_type->kinds;
  const enum json_type type = tape_type(document, v->value);
  struct old_name old;
  if (kinds == 0 && v->numbers[1] == FIELD_TYPE_DOCUMENT &&
      schema_find_old_name(schema, tape_text(document, v->value - 1), &old))
    return append_old_name(out, old);
  if (kinds == 0) {
    bytes_append_string(out, "is not in the strict schema.");
    if (v->numbers[1] == FIELD_TYPE_NOTHING)
      return keyword_name(v->value != 0 ? KEYWORD_ITEMS : KEYWORD_TYPE);
    const struct slice nearest = field_type_nearest_field(schema, &schema->field_types.at[v->numbers[1]],
                                                          tape_text(document, v->value - 1));
    if (nearest.n > 0)
      bytes_printf(out, " Did you mean \"%.*s\"? If not, add the field to the schema.", (int)nearest.n,
                   nearest.at);
    else
      bytes_append_string(out, " Leave it out, or add it to the schema.");
    return keyword_name(KEYWORD_ADDITIONAL_PROPERTIES);
  }
  if (!field_type_allows(schema, field_type, type, tape_text(document, v->value))) {
    bytes_append_string(out, "must be ");
    field_type_append_constants(schema, field_type, out);
    bytes_append_string(out, ".");
    return keyword_name(field_type->n_constants == 1 ? KEYWORD_CONST : KEYWORD_ENUM);
  }
  if (type != JSON_STRING || (kinds & KIND_STRING) == 0) {
    bytes_append_string(out, "must be ");
    kinds_append(kinds, out);
    bytes_append_string(out, ", but is ");
    append_types(out, 1U << type);
    bytes_append_string(out, ".");
    return keyword_name(KEYWORD_TYPE);
  }
  if (field_type->is_uuid) {
    bytes_append_string(out, UUID_RULE ".");
    if (v->numbers[0] == FIELD_TYPE_ID) bytes_append_string(out, UUID_ID_ADVICE);
    return "format";
  }
  char time[CONVERTED_TIME_BYTES_MAX];
  const size_t time_bytes = field_type_time_bytes(field_type);
  const char *unit = field_type->has_microseconds ? "microseconds" : "milliseconds";
  const char *range_error = time_range_error(tape_text(document, v->value));
  if (range_error != NULL)
    bytes_printf(out, "must be a %s that exists: %s.", (kinds & KIND_DATE) != 0 ? "date" : "time",
                 range_error);
  else if ((kinds & KIND_DATE) != 0)
    bytes_append_string(out, "must be a date, such as \"" DATE_EXAMPLE "\".");
  else if (v->keeps_digits && time_convert_to(tape_text(document, v->value), time_bytes, time) > time_bytes)
    bytes_printf(out,
                 "has more digits than %s, which the table would cut. To keep them, %sremove the schema, and "
                 "restore again. To cut them, restore without the schema, and then declare it with "
                 "existing=fill.",
                 unit, field_type->has_microseconds ? "" : "give the field \"" DIGITS_KEYWORD "\":6 or ");
  else if (tape_size(document, v->value) < SHOWN_BYTES &&
           time_convert_to(tape_text(document, v->value), time_bytes, time) > 0)
    bytes_printf(out, "must be a time in UTC with %s. Write \"%.*s\".", unit, (int)time_bytes, time);
  else if (v->converts_times)
    bytes_append_string(out, "must be a time with Z or an offset, such as \"" TIME_EXAMPLE "\".");
  else
    bytes_printf(out, "must be a time in UTC with %s, such as \"%s\".", unit, time_example(time_bytes));
  return "format";
}

static bool is_missing_timestamp(const struct violation *v, const struct schema *s) {
  if (v->keyword != KEYWORD_REQUIRED || v->value != 0 || s->timestamps == NULL) return false;
  for (size_t i = 0; i < s->timestamps->n; i++)
    if (slice_equal(s->timestamps->paths[i].steps[0].name, tape_text(&s->tape, v->operand))) return true;
  return false;
}

const char *violation_describe(const struct violation *v, const struct schema *schema,
                               const struct tape *document, bool is_part, struct trail *trail,
                               struct bytes *out) {
  const bool is_rule = v->kind == VIOLATION_RULE;
  /* A missing field has no token, so the trail has only reached its object. */
  if (is_rule && (v->keyword == KEYWORD_REQUIRED || v->keyword == KEYWORD_DEPENDENT_REQUIRED))
    trail_append(trail, tape_text(&schema->tape, v->operand));
  /* The subject of the sentence comes first. */
  if (trail->pointer.n == 0) {
    bytes_append_string(out, is_part ? "The value " : "The document ");
  } else {
    bytes_append_string(out, trail->ends_at_name ? "The name of the field " : "The field ");
    append_quoted(out, slice_of_bytes(&trail->dotted));
    bytes_append_string(out, " ");
  }
  switch (v->kind) {
  case VIOLATION_FIELD_TYPE:
    return append_invalid_value(out, v, schema, document);
  case VIOLATION_WORK_LIMIT:
    bytes_append_string(
        out,
        "needs too much work to check against the schema. Simplify the schema's patterns or alternatives.");
    return "limit";
  case VIOLATION_NUMBER_LIMIT:
    bytes_printf(out,
                 "has a number that is too long to check: the limits are %s characters, and %d digits in the "
                 "exponent.",
                 GROUPED(SCHEMA_NUMBER_BYTES_MAX), SCHEMA_EXPONENT_DIGITS_MAX);
    return "limit";
  case VIOLATION_SIZE:
    bytes_printf(out, "would have more than %s bytes with %s. Make it smaller.", GROUPED(v->numbers[0]),
                 schema->is_table ? "the table's defaults and times" : "its times in the stored form");
    return SCHEMA_RULE_SIZE;
  case VIOLATION_DEPTH:
    bytes_printf(out, "would be nested more than %d levels deep with the table's defaults.", JSON_DEPTH_MAX);
    return "limit";
  case VIOLATION_MEMBERS:
    bytes_printf(out, "would have more than %s fields with the table's defaults.", GROUPED(JSON_MEMBERS_MAX));
    return "limit";
  case VIOLATION_DEFAULT_NOT_READY:
    bytes_append_string(out, "needs another default first.");
    return "default";
  case VIOLATION_FORBIDDEN:
    bytes_append_string(out, "is not allowed by the schema.");
    if (v->keyword == KEYWORD_ADDITIONAL_PROPERTIES && v->numbers[0] != 0)
      append_suggestion(out, &schema->tape, v->numbers[0], tape_text(document, v->value - 1));
    break;
  case VIOLATION_RULE:
    append_rule(out, v, &schema->tape, tape_type(document, v->value));
    bytes_append_string(out, ".");
    if (!is_part && is_missing_timestamp(v, schema))
      bytes_append_string(out,
                          " A table invents no timestamp for an old document, so make the field nullable.");
    if (!is_part && v->keyword == KEYWORD_UUID && slice_is(trail_pointer(trail), "/id"))
      bytes_append_string(out, UUID_ID_ADVICE);
    break;
  }
  return keyword_name(trail->ends_at_name ? KEYWORD_PROPERTY_NAMES : v->keyword);
}
