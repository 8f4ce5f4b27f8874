/* Schemas, patterns and documents. Each verdict must be the same at once and in slices. An input's first byte
 * chooses one of three kinds:
 *
 * - A schema and documents are written from a grammar, and a recursive model gives the right verdicts.
 * - A pattern and a text are joined from pieces. The pattern must match exactly if it does as a lookahead,
 *   which reads the text in the other direction.
 * - Two lines of raw bytes are a schema and a document. */
#include "fuzz.h"

#include "schema_case.h"
#include "schema_model.h"

#define COUNT(array) (sizeof(array) / sizeof(array)[0])
#define PICK(in, array) (array)[fuzz_byte(in) % COUNT(array)]

static const char *const names[] = {"a", "b", "ab", "c"};

/* ---- The grammar. Doubles are exact for its numbers. ---- */

static const char *const numbers[] = {"0", "1", "2", "1.0", "-1", "0.5", "25e-1", "3"};

static void write_value(struct fuzz_input *in, struct bytes *out, unsigned levels) {
  static const char *const scalars[] = {"null",  "true",        "false",  "\"\"",
                                        "\"a\"", "\"\\u0061\"", "\"ab\"", "\"b\""};
  const unsigned kind = fuzz_byte(in) % (levels > 0 ? 6U : 2U), shape = fuzz_byte(in);
  if (kind < 2) {
    bytes_append_string(out, kind == 0 ? numbers[shape % COUNT(numbers)] : scalars[shape % COUNT(scalars)]);
    return;
  }
  const bool is_object = kind >= 4;
  bytes_append_string(out, is_object ? "{" : "[");
  for (unsigned i = 0, n = 0; i < COUNT(names); i++) {
    if ((shape >> i & 1) == 0) continue;
    if (n++ > 0) bytes_append_string(out, ", ");
    if (is_object) bytes_printf(out, "\"%s\":", names[(i + shape / 16) % COUNT(names)]);
    write_value(in, out, levels - 1);
  }
  bytes_append_string(out, is_object ? "}" : "]");
}

/* In an operand, S stands for a schema, V for a value, N for a number, C for a count, and F for a name. */
static const char *const keywords[][2] = {
    {"type", "\"integer\""},
    {"type", "[\"object\",\"string\"]"},
    {"type", "[\"array\",\"number\",\"null\"]"},
    {"const", "V"},
    {"enum", "[V,V,V]"},
    {"minimum", "N"},
    {"exclusiveMaximum", "N"},
    {"multipleOf", "1.5"},
    {"maxLength", "C"},
    {"pattern", "\"^a\""},
    {"minItems", "C"},
    {"maxProperties", "C"},
    {"uniqueItems", "true"},
    {"prefixItems", "[S,S]"},
    {"items", "S"},
    {"contains", "S"},
    {"minContains", "C"},
    {"maxContains", "C"},
    {"properties", "{F:S}"},
    {"properties", "{\"b\":S,\"a\":{\"const\":V}}"},
    {"patternProperties", "{\"^a\":S,\"b\":S}"},
    {"additionalProperties", "S"},
    {"propertyNames", "S"},
    {"required", "[F,F]"},
    {"dependentRequired", "{F:[F]}"},
    {"dependentSchemas", "{F:S}"},
    {"allOf", "[S,S]"},
    {"anyOf", "[S,S,S]"},
    {"oneOf", "[S,S]"},
    {"not", "S"},
    {"if", "S"},
    {"then", "S"},
    {"else", "S"},
    {"unevaluatedItems", "S"},
    {"unevaluatedProperties", "S"},
    {"$ref", "\"#\""},
    {"$ref", "\"#/$defs/d\""},
};

static void write_schema(struct fuzz_input *in, struct bytes *out, unsigned levels) {
  static const char *const leaves[] = {"true", "false", "{}", "{\"$ref\":\"#/$defs/d\"}"};
  const unsigned n = levels > 0 ? fuzz_byte(in) % 6 : 0;
  const char *used[6];
  if (n == 0) {
    bytes_append_string(out, PICK(in, leaves));
    return;
  }
  for (unsigned i = 0; i < n; i++) {
    const char *const *keyword = PICK(in, keywords);
    bool is_new = true;
    for (unsigned k = 0; k < i; k++) is_new &= strcmp(used[k], keyword[0]) != 0;
    used[i] = keyword[0];
    if (!is_new) continue;
    bytes_printf(out, "%s\"%s\":", i == 0 ? "{" : ",", keyword[0]);
    for (const char *c = keyword[1]; *c != '\0'; c++) {
      if (*c == 'S')
        write_schema(in, out, levels - 1);
      else if (*c == 'V')
        write_value(in, out, fuzz_byte(in) % 2);
      else if (*c == 'N')
        bytes_append_string(out, PICK(in, numbers));
      else if (*c == 'C')
        bytes_append_u64(out, fuzz_byte(in) % 3);
      else if (*c == 'F')
        bytes_printf(out, "\"%s\"", PICK(in, names));
      else
        bytes_append(out, c, 1);
    }
  }
  bytes_append_string(out, "}");
}

/* ---- The three kinds of input ---- */

/* Strictness only takes documents away, and takes no object unless a keyword makes some fields unknown. */
static void check_strictly(struct schema_validator *validator, const struct schema *strict, const char *text,
                           struct slice document, enum schema_result plain, size_t slice_units) {
  struct verdict verdict = check_in_slices(validator, strict, document, slice_units);
  const bool may_close = strstr(text, "\"properties") != NULL || strstr(text, "patternProperties") != NULL ||
                         (strstr(text, "unevaluatedProperties") != NULL && strstr(text, "\"if") != NULL);
  FUZZ_CHECK(verdict.result == plain || (plain == SCHEMA_VALID && (may_close || document.at[0] != '{')));
  bytes_close(&verdict.words);
}

static void fuzz_grammar(struct fuzz_input *in, size_t slice_units) {
  enum { DOCUMENTS = 4, FIELD_TYPE_UNITS = 256 * 1024 };
  static const uint8_t seed[JSON_SEED_BYTES] = {1};
  struct bytes text = {0}, document = {0};
  bytes_append_string(&text, "{\"allOf\":[");
  write_schema(in, &text, 3);
  bytes_append_string(&text, "],\"$defs\":{\"d\":");
  write_schema(in, &text, 2);
  bytes_append_string(
      &text, fuzz_byte(in) % 4 == 0 ? "},\"unevaluatedItems\":false,\"unevaluatedProperties\":false}" : "}}");
  struct schema *schema = schema_new(slice_of_bytes(&text));
  struct schema_validator *validator = schema_validator_new(seed);
  struct verdict compiled = compile_in_slices(schema, slice_units);
  FUZZ_CHECK(compiled.result == SCHEMA_VALID || strstr(bytes_text(&compiled.words), "loop") != NULL);
  struct schema *strict = schema_new_strict(slice_of_bytes(&text));
  const bool has_field_type = schema_compile(strict, &(size_t){FIELD_TYPE_UNITS}) == SCHEMA_VALID;
  for (unsigned i = 0; i < DOCUMENTS && compiled.result == SCHEMA_VALID; i++) {
    document.n = 0;
    write_value(in, &document, 3);
    struct verdict sliced = check_in_slices(validator, schema, slice_of_bytes(&document), slice_units);
    struct verdict whole = check_in_slices(validator, schema, slice_of_bytes(&document), SIZE_MAX);
    FUZZ_CHECK(slice_equal(slice_of_bytes(&whole.words), slice_of_bytes(&sliced.words)));
    FUZZ_CHECK(model_agrees(slice_of_bytes(&text), slice_of_bytes(&document), whole.result == SCHEMA_VALID));
    if (has_field_type)
      check_strictly(validator, strict, bytes_text(&text), slice_of_bytes(&document), whole.result,
                     slice_units);
    bytes_close(&whole.words);
    bytes_close(&sliced.words);
  }
  schema_release(strict);
  bytes_close(&compiled.words);
  schema_validator_free(validator);
  schema_release(schema);
  bytes_close(&text);
  bytes_close(&document);
}

/* Returns SCHEMA_MORE if the pattern is refused, or a limit ends the search. */
static enum schema_result search(const char *before, struct slice pattern, const char *after,
                                 struct slice document, size_t slice_units) {
  struct bytes whole = {0}, schema = {0};
  bytes_append_string(&whole, before);
  bytes_append_slice(&whole, pattern);
  bytes_append_string(&whole, after);
  bytes_append_string(&schema, "{\"pattern\":");
  name_quote(slice_of_bytes(&whole), &schema);
  bytes_append_string(&schema, "}");
  struct verdict verdict = verdict_of(slice_of_bytes(&schema), document, slice_units);
  const bool has_searched = verdict.result == SCHEMA_VALID ||
                            strncmp(bytes_text(&verdict.words), "pattern :", strlen("pattern :")) == 0;
  bytes_close(&verdict.words);
  bytes_close(&whole);
  bytes_close(&schema);
  return has_searched ? verdict.result : SCHEMA_MORE;
}

static void fuzz_pattern(struct fuzz_input *in, size_t slice_units) {
  static const char *const characters[] = {"a",   "b", "1", " ",
                                           "\\n", "é", "😀", "aaaaaaaaaaaaaaaaaaaabbbbbbbbbbbbbbbbbbbb"};
  static const char *const pieces[] = {
      "a",      "b",   "é",    ".", "\\d", "\\W", "\\p{L}", "[^a]",    "[b-😀]",   "(a|b1)", "(?=a)",
      "(?<!b)", "\\b", "^",    "$", "|",   "*",   "+",      "?",       "{2}",     "{0,30}", "(",
      "(?:",    "(?!", "(?<=", ")", ")*",  "[",   "]",      "\\u{e9}", "\\ud83d", "\\"};
  struct bytes pattern = {0}, text = {0};
  for (unsigned n = fuzz_byte(in) % 16; n > 0; n--) {
    const uint8_t byte = fuzz_byte(in), ascii = fuzz_byte(in) % 128;
    if (byte >= 224)
      bytes_append(&pattern, &ascii, 1);
    else
      bytes_append_string(&pattern, pieces[byte % (ascii % 4 == 0 ? COUNT(pieces) : 21)]);
  }
  bytes_append_string(&text, "\"");
  for (unsigned n = fuzz_byte(in) % 32; n > 0; n--) bytes_append_string(&text, PICK(in, characters));
  bytes_append_string(&text, "\"");
  const enum schema_result forward =
      search("", slice_of_bytes(&pattern), "", slice_of_bytes(&text), slice_units);
  if (forward != SCHEMA_MORE) {
    const enum schema_result backward =
        search("(?=", slice_of_bytes(&pattern), ")", slice_of_bytes(&text), slice_units);
    FUZZ_CHECK(backward == forward || backward == SCHEMA_MORE);
  }
  bytes_close(&pattern);
  bytes_close(&text);
}

static void fuzz_raw(struct slice input, size_t slice_units) {
  static const uint8_t seed[JSON_SEED_BYTES];
  const char *line_end = memchr(input.at, '\n', input.n);
  if (line_end == NULL) return;
  const struct slice schema = {input.at, (size_t)(line_end - input.at)},
                     document = {line_end, input.n - schema.n};
  struct json_error error;
  if (!json_check(schema, seed, &error) || !json_check(document, seed, &error)) return;
  struct verdict verdict = verdict_of(schema, document, slice_units);
  /* The words must be well-formed UTF-8, wherever they were cut. */
  struct bytes quoted = {0};
  name_quote(slice_of_bytes(&verdict.words), &quoted);
  FUZZ_CHECK(json_check(slice_of_bytes(&quoted), seed, &error));
  bytes_close(&quoted);
  bytes_close(&verdict.words);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  if (n == 0) return 0;
  struct fuzz_input in = {data, data + n};
  const uint8_t choice = fuzz_byte(&in);
  const size_t slice_units = 1 + choice / 16U * (choice / 16U);
  if (choice % 4 < 2)
    fuzz_grammar(&in, slice_units);
  else if (choice % 4 == 2)
    fuzz_pattern(&in, slice_units);
  else
    fuzz_raw((struct slice){(const char *)in.at, n - 1}, slice_units);
  return 0;
}
