#include "schema/translation.h"

#include <assert.h>

size_t translation_compact(struct schema *s) {
  enum { STEP_BYTES = 1024 };
  struct translation *t = s->translation;
  const size_t n = smaller_of(t->spaced.n, STEP_BYTES);
  bytes_reserve(&s->text, n);
  for (size_t i = 0; i < n; i++) {
    const uint8_t c = (uint8_t)t->spaced.at[i];
    if (c == '"' && !t->is_escaped) t->is_in_string = !t->is_in_string;
    t->is_escaped = c == '\\' && !t->is_escaped;
    if (c > ' ' || t->is_in_string) s->text.data[s->text.n++] = c;
  }
  t->spaced = (struct slice){t->spaced.at + n, t->spaced.n - n};
  t->is_needed = true;
  return n;
}

/* ---- Drafts ---- */

static bool has_type(const struct schema *s, uint32_t value, enum json_type type) {
  return value != 0 && tape_type(&s->tape, value) == type;
}

/* Returns the value of a subschema's keyword, or 0. */
static uint32_t value_of(const struct schema *s, uint32_t object, enum keyword keyword) {
  return schema_keyword(s, object, keyword_name(keyword));
}

static enum draft draft_of(const struct schema *s, uint32_t value) {
  static const char *const addresses[] = {[DRAFT_4] = "://json-schema.org/draft-04/schema",
                                          [DRAFT_6] = "://json-schema.org/draft-06/schema",
                                          [DRAFT_7] = "://json-schema.org/draft-07/schema",
                                          [DRAFT_2019] = "://json-schema.org/draft/2019-09/schema",
                                          [DRAFT_UNNAMED] = "://json-schema.org/schema",
                                          [DRAFT_2020] = "://json-schema.org/draft/2020-12/schema"};
  if (!has_type(s, value, JSON_STRING)) return DRAFT_UNKNOWN;
  const struct slice uri = without_hash(tape_text(&s->tape, value));
  for (enum draft draft = 0; draft < DRAFT_UNKNOWN; draft++) {
    const size_t n = smaller_of(uri.n, strlen(addresses[draft]));
    const struct slice scheme = {uri.at, uri.n - n}, rest = {uri.at + scheme.n, n};
    if ((slice_is(scheme, "http") || slice_is(scheme, "https")) && slice_is(rest, addresses[draft]))
      return draft;
  }
  return DRAFT_UNKNOWN;
}

void translation_begin(struct schema *s) {
  struct translation *t = s->translation;
  const uint32_t label = tape_type(&s->tape, 0) == JSON_OBJECT ? value_of(s, 0, KEYWORD_SCHEMA) : 0;
  t->draft = label != 0 ? draft_of(s, label) : DRAFT_UNNAMED;
  t->edits = memory_zalloc(s->tape.tokens.n * sizeof *t->edits);
}

static const char *read_draft(struct schema *s, uint32_t value) {
  struct translation *t = s->translation;
  const enum draft draft = draft_of(s, value);
  if (draft == DRAFT_UNKNOWN)
    return "names no supported draft. Use draft 4, 6, 7, 2019-09 or 2020-12, or leave \"$schema\" out";
  if (draft != t->draft && (draft < DRAFT_UNNAMED || t->draft < DRAFT_UNNAMED))
    return "names another draft than the whole schema has. Keep \"$schema\" only at the top";
  t->edits[value].kind = EDIT_DRAFT;
  t->is_needed |= !slice_is(without_hash(tape_text(&s->tape, value)), CURRENT_DRAFT_URI);
  return NULL;
}

/* ---- Ids and references ---- */

static bool are_identical(const struct tape *tape, uint32_t a, uint32_t b, uint64_t *work) {
  for (const uint32_t end = tape_next(tape, a); a < end; a++, b++) {
    if (tape_type(tape, a) != tape_type(tape, b) || tape_size(tape, a) != tape_size(tape, b)) return false;
    *work += 1 + tape_size(tape, a) / 16;
    if (tape_type(tape, a) < JSON_ARRAY && !slice_equal(tape_text(tape, a), tape_text(tape, b))) return false;
  }
  return true;
}

/* All references become pointers, so the translation needs no ids. Plain names, as TypeBox writes them, and
 * fragments can be compared as text. Returns false if the compiler must read the id too. */
static bool read_id(struct schema *s, uint32_t object, uint32_t value, uint64_t *work) {
  struct translation *t = s->translation;
  const struct slice id = tape_text(&s->tape, value);
  const bool is_fragment = id.n == 0 || id.at[0] == '#';
  t->edits[value - 1].kind = EDIT_DROP;
  *work += id.n / 4;
  if (!is_fragment && memchr(id.at, '/', id.n) != NULL) return false;
  t->edits[value].target = (uint16_t)object;
  /* A pointer leads to its place, whichever subschema has it as an id. */
  if (!is_fragment || (id.n > 1 && id.at[1] != '/')) {
    struct slot *slot = schema_slot(s, IDS, id);
    if (slot->token == 0) *slot = (struct slot){IDS, (uint16_t)value};
    struct edit *first = &t->edits[slot->token];
    if (first->target != object && !are_identical(&s->tape, first->target, object, work))
      first->is_ambiguous = true;
  }
  if (object == 0) return false;
  t->has_inner_id = true;
  if (!is_fragment) t->inner_name = value;
  return true;
}

bool translation_find_id(const struct schema *s, struct slice uri, uint32_t *target) {
  const uint32_t id = s->translation->has_inner_id ? schema_find(s, IDS, uri) : 0;
  if (id != 0) *target = s->translation->edits[id].target;
  return id != 0;
}

const char *translation_read_reference(struct schema *s, uint32_t reference, uint32_t target) {
  struct translation *t = s->translation;
  struct edit *edit = &t->edits[reference];
  const struct slice uri = tape_text(&s->tape, reference);
  if (t->edits[schema_find(s, IDS, uri)].is_ambiguous)
    return "names an \"$id\" that different subschemas have. Give each its own";
  if (uri.n == 0 || uri.at[0] == '#') t->has_local_reference = true;
  /* It makes no difference whether a type is checked, if the target has it too. */
  const uint32_t type = value_of(s, edit->target, KEYWORD_TYPE), inner = value_of(s, target, KEYWORD_TYPE);
  if (t->draft <= DRAFT_7 && type != 0 &&
      !(has_type(s, type, JSON_STRING) && has_type(s, inner, JSON_STRING) &&
        slice_equal(tape_text(&s->tape, type), tape_text(&s->tape, inner))))
    return "has \"type\" beside it, which this draft ignores. Put both into \"allOf\", or leave \"$schema\" "
           "out";
  *edit = (struct edit){.kind = EDIT_REFERENCE, .target = (uint16_t)target};
  return NULL;
}

/* ---- Keywords ---- */

static enum keyword dependencies_keyword(const struct schema *s, uint32_t map, uint64_t *work) {
  const struct tape *tape = &s->tape;
  uint32_t arrays = 0;
  if (tape_type(tape, map) != JSON_OBJECT) return KEYWORD_DEPENDENCIES;
  for (uint32_t name = map + 1; name < tape_next(tape, map); name = tape_next(tape, name + 1))
    if (tape_type(tape, name + 1) == JSON_ARRAY) arrays++;
  *work += tape_size(tape, map);
  if (arrays == 0) return KEYWORD_DEPENDENT_SCHEMAS;
  return arrays == tape_size(tape, map) ? KEYWORD_DEPENDENT_REQUIRED : KEYWORD_DEPENDENCIES;
}

/* Returns the keyword of draft 2020-12 for a field of `object`, or KEYWORD_NONE to drop the field. An older
 * form that cannot be translated keeps its keyword, and the compiler refuses it. */
static enum keyword successor_of(struct schema *s, uint32_t object, enum keyword keyword, uint32_t value,
                                 uint64_t *work) {
  switch (keyword) {
  case KEYWORD_ITEMS:
    /* Older drafts write a tuple as an array in `items`, and its further elements as additionalItems. */
    if (!has_type(s, value, JSON_ARRAY) || value_of(s, object, KEYWORD_PREFIX_ITEMS) != 0) return keyword;
    return tape_size(&s->tape, value) > 0 ? KEYWORD_PREFIX_ITEMS : KEYWORD_NONE;
  case KEYWORD_ADDITIONAL_ITEMS:
    if (value_of(s, object, KEYWORD_PREFIX_ITEMS) != 0) return keyword;
    if (has_type(s, value_of(s, object, KEYWORD_ITEMS), JSON_ARRAY)) return KEYWORD_ITEMS;
    s->meanings[value - 1].ignored =
        value_of(s, object, KEYWORD_ITEMS) != 0 ? IGNORED_BESIDE_ITEMS : IGNORED_WITHOUT_TUPLE;
    return KEYWORD_NONE;
  case KEYWORD_DEPENDENCIES: {
    const enum keyword successor = dependencies_keyword(s, value, work);
    return value_of(s, object, successor) == 0 ? successor : keyword;
  }
  case KEYWORD_MINIMUM:
  case KEYWORD_MAXIMUM: {
    /* Draft 4 writes "minimum":1,"exclusiveMinimum":true. The bound takes the name of the flag here, and the
     * next case drops the flag. */
    const enum keyword flag =
        keyword == KEYWORD_MINIMUM ? KEYWORD_EXCLUSIVE_MINIMUM : KEYWORD_EXCLUSIVE_MAXIMUM;
    return has_type(s, value_of(s, object, flag), JSON_TRUE) ? flag : keyword;
  }
  case KEYWORD_EXCLUSIVE_MINIMUM:
  case KEYWORD_EXCLUSIVE_MAXIMUM: {
    const enum keyword bound = keyword == KEYWORD_EXCLUSIVE_MINIMUM ? KEYWORD_MINIMUM : KEYWORD_MAXIMUM;
    if (has_type(s, value, JSON_TRUE) && value_of(s, object, bound) != 0) return KEYWORD_NONE;
    return has_type(s, value, JSON_FALSE) ? KEYWORD_NONE : keyword;
  }
  default:
    return keyword;
  }
}

/* Validators disagree on these cases: some follow the draft, and others check the rule that the author wrote.
 */
static const char *find_ambiguity(struct schema *s, uint32_t object, enum keyword keyword) {
  static const enum draft first_drafts[KEYWORD_DEFS] = {[KEYWORD_CONST] = DRAFT_6,
                                                        [KEYWORD_CONTAINS] = DRAFT_6,
                                                        [KEYWORD_PROPERTY_NAMES] = DRAFT_6,
                                                        [KEYWORD_IF] = DRAFT_7,
                                                        [KEYWORD_MIN_CONTAINS] = DRAFT_2019,
                                                        [KEYWORD_MAX_CONTAINS] = DRAFT_2019,
                                                        [KEYWORD_DEPENDENT_REQUIRED] = DRAFT_2019,
                                                        [KEYWORD_DEPENDENT_SCHEMAS] = DRAFT_2019,
                                                        [KEYWORD_UNEVALUATED_ITEMS] = DRAFT_2019,
                                                        [KEYWORD_UNEVALUATED_PROPERTIES] = DRAFT_2019,
                                                        [KEYWORD_PREFIX_ITEMS] = DRAFT_UNNAMED};
  struct translation *t = s->translation;
  if (keyword < KEYWORD_DEFS && t->draft < first_drafts[keyword])
    return "is newer than the schema's draft, which ignores it. Remove it, or leave \"$schema\" out";
  const bool is_rule = keyword < KEYWORD_DEFS || keyword == KEYWORD_DEPENDENCIES;
  if (t->draft <= DRAFT_7 && is_rule && keyword != KEYWORD_REF && keyword != KEYWORD_TYPE &&
      value_of(s, object, KEYWORD_REF) != 0)
    return "is beside \"$ref\", where this draft ignores it. Put both into \"allOf\", or leave \"$schema\" "
           "out";
  t->has_contains |= keyword == KEYWORD_CONTAINS;
  t->has_unevaluated_items |= keyword == KEYWORD_UNEVALUATED_ITEMS;
  if (t->draft == DRAFT_2019 && t->has_contains && t->has_unevaluated_items)
    return "has another meaning in draft 2020-12, where \"contains\" counts for \"unevaluatedItems\". Use "
           "that draft";
  return NULL;
}

const char *translation_read_field(struct schema *s, uint32_t object, uint32_t name, enum keyword *keyword,
                                   uint64_t *work) {
  struct translation *t = s->translation;
  const struct slice text = tape_text(&s->tape, name);
  const enum keyword given = *keyword;
  const uint32_t value = name + 1;
  if (given == KEYWORD_SCHEMA) {
    *keyword = KEYWORD_NONE;
    return read_draft(s, value);
  }
  /* Draft 4 spells $id without the dollar sign. */
  if ((given == KEYWORD_ID || (t->draft == DRAFT_4 && slice_is(text, "id"))) &&
      has_type(s, value, JSON_STRING)) {
    *keyword = read_id(s, object, value, work) ? KEYWORD_NONE : KEYWORD_ID;
    return NULL;
  }
  /* Until the reference is resolved, `target` is the subschema that contains it. There
   * translation_read_reference() looks for a `type`. */
  if (given == KEYWORD_REF) t->edits[value].target = (uint16_t)object;
  if (t->allows_nullable && slice_is(text, "nullable") && has_type(s, value, JSON_TRUE)) {
    /* OpenAPI's "nullable" becomes an anyOf around the whole subschema. */
    t->edits[object].kind = EDIT_NULLABLE;
    *keyword = KEYWORD_NONE;
  } else if (t->draft < DRAFT_2020) {
    *keyword = successor_of(s, object, given, value, work);
  }
  if (*keyword != given) {
    t->edits[name] =
        (struct edit){.kind = *keyword == KEYWORD_NONE ? EDIT_DROP : EDIT_RENAME, .keyword = *keyword};
    t->is_needed = true;
  }
  return find_ambiguity(s, object, given);
}

/* ---- Writing ---- */

static struct slice new_text(const struct schema *s, uint32_t string) {
  const struct edit *edit = &s->translation->edits[string];
  if (edit->kind == EDIT_RENAME) return slice_of(keyword_name(edit->keyword));
  if (edit->kind == EDIT_DRAFT) return slice_of(CURRENT_DRAFT_URI);
  return tape_text(&s->tape, string);
}

/* Escapes a name for a JSON pointer within a URI. The result needs no escapes in a JSON string. */
static void append_step(struct bytes *out, struct slice name) {
  static const char digits[] = "0123456789ABCDEF";
  bytes_append_string(out, "/");
  for (size_t i = 0; i < name.n && out->n <= SCHEMA_BYTES_MAX; i++) {
    const uint8_t c = (uint8_t)name.at[i];
    if (c == '~' || c == '/')
      bytes_append_string(out, c == '~' ? "~0" : "~1");
    else if (c <= ' ' || c > 'z' || strchr("\"#%<>[\\]^`", c) != NULL)
      bytes_append(out, (char[]){'%', digits[c / 16], digits[c % 16]}, 3);
    else
      bytes_append(out, &c, 1);
  }
}

static void write_reference(const struct schema *s, uint32_t target, uint64_t *work) {
  const struct tape *tape = &s->tape;
  struct bytes *out = &s->translation->text;
  bytes_append_string(out, "\"#");
  for (uint32_t container = 0; container != target;) {
    const bool is_object = tape_type(tape, container) == JSON_OBJECT;
    uint32_t item = container + 1, index = 0;
    char digits[U64_DIGITS_MAX];
    for (; tape_next(tape, item + is_object) <= target; index++) item = tape_next(tape, item + is_object);
    if (s->translation->edits[container].kind == EDIT_NULLABLE) bytes_append_string(out, "/anyOf/0");
    append_step(out, is_object ? new_text(s, item) : slice_of_u64(index, digits));
    container = item + is_object;
    *work += index;
  }
  bytes_append_string(out, "\"");
}

enum { NULLABLE_LEVELS = 2 };

static void write_token(struct schema *s, uint32_t token, uint64_t *work) {
  static const char *const beginnings[] = {[JSON_NULL] = "null",
                                           [JSON_FALSE] = "false",
                                           [JSON_TRUE] = "true",
                                           [JSON_ARRAY] = "[",
                                           [JSON_OBJECT] = "{"};
  struct translation *t = s->translation;
  const struct edit *edit = &t->edits[token];
  const enum json_type type = tape_type(&s->tape, token);
  const int last = t->text.n > 0 ? t->text.data[t->text.n - 1] : ':';
  const bool is_name = last != ':' && tape_type(&s->tape, t->open[t->n_open - 1]) == JSON_OBJECT;
  if (last != ':' && last != '{' && last != '[') bytes_append_string(&t->text, ",");
  if (edit->kind == EDIT_NULLABLE) {
    bytes_append_string(&t->text, "{\"anyOf\":[");
    t->depth += NULLABLE_LEVELS;
  }
  if (edit->kind == EDIT_REFERENCE)
    write_reference(s, edit->target, work);
  else if (type == JSON_STRING)
    name_quote(new_text(s, token), &t->text);
  else if (type == JSON_NUMBER)
    bytes_append_slice(&t->text, tape_text(&s->tape, token));
  else
    bytes_append_string(&t->text, beginnings[type]);
  if (is_name) bytes_append_string(&t->text, ":");
  if (type < JSON_ARRAY) return;
  assert(t->n_open < JSON_DEPTH_MAX);
  t->open[t->n_open++] = token;
  t->depth++;
}

enum schema_result translation_write(struct schema *s, uint64_t *work) {
  struct translation *t = s->translation;
  const size_t before = t->text.n;
  if (t->edits[t->token].kind == EDIT_DROP)
    t->token = tape_next(&s->tape, t->token + 1);
  else
    write_token(s, t->token++, work);
  if (t->depth > JSON_DEPTH_MAX) return SCHEMA_INVALID;
  while (t->n_open > 0 && tape_next(&s->tape, t->open[t->n_open - 1]) == t->token) {
    const uint32_t container = t->open[--t->n_open];
    bytes_append_string(&t->text, tape_type(&s->tape, container) == JSON_OBJECT ? "}" : "]");
    t->depth--;
    if (t->edits[container].kind != EDIT_NULLABLE) continue;
    bytes_append_string(&t->text, ",{\"type\":\"null\"}]}");
    t->depth -= NULLABLE_LEVELS;
  }
  *work += 2 * (t->text.n - before);
  if (t->text.n > SCHEMA_BYTES_MAX) return SCHEMA_INVALID;
  return t->n_open > 0 ? SCHEMA_MORE : SCHEMA_VALID;
}
