/* Tables. completion_of() checks that slices change no result, that the result is JSON, and that completing
 * it again changes nothing. An input's first byte chooses one of three kinds:
 *
 * - A random model is spelled as a schema. The model says recursively which bytes each document must get.
 * - A schema is written from a grammar with unions and recursion. Each result must fit the plain schema.
 * - Two lines of raw bytes are a schema and a document, with the same check.
 *
 * In the texts of this file, ' stands for a double quote. */
#include "fuzz.h"

#include "base/memory.h"
#include "schema_case.h"

#define COUNT(array) (sizeof(array) / sizeof(array)[0])
#define PICK(in, array) (array)[fuzz_byte(in) % COUNT(array)]
#define IS_TIME "'type':'string','format':'date-time'"
#define STORED "'2026-03-01T09:00:00.000Z'"

enum { FIELDS = 3, LEVELS = 3, DOCUMENTS = 4, BYTES_MAX = 64 * 1024 };
static const uint8_t seed[JSON_SEED_BYTES];
static const char *const names[FIELDS][2] = {{"'b'", "'\\u0062'"}, {"'a\\n'", "'a\\u000a'"}, {"''", "''"}};

static struct slice as_json(struct bytes *text) {
  for (size_t i = 0; i < text->n; i++)
    if (text->data[i] == '\'') text->data[i] = '"';
  return slice_of_bytes(text);
}

/* ---- The model ---- */

struct sample {
  struct bytes given, completed;
};

struct model {
  enum shape { NUMBER, TIME, ARRAY, MAP, OBJECT, SHAPES } shape;
  bool is_nullable, is_required;
  struct sample default_value; /* empty if there is none */
  struct model *parts[FIELDS]; /* An array or a map has only the first. */
};

static void append_both(struct sample *sample, const char *text) {
  bytes_append_string(&sample->given, text);
  bytes_append_string(&sample->completed, text);
}

static void sample_close(struct sample *sample) {
  bytes_close(&sample->given);
  bytes_close(&sample->completed);
}

static void write_sample(struct fuzz_input *, const struct model *, const char *space, struct sample *);

/* Returns what a missing field gets, or an empty text. */
static struct slice missing_value(const struct model *m) {
  if (m->default_value.given.n > 0) return slice_of_bytes(&m->default_value.completed);
  return slice_of(m->is_required && m->is_nullable ? "null" : "");
}

static void write_items(struct fuzz_input *in, const struct model *m, const char *space, struct sample *out) {
  bool is_present[FIELDS];
  const char *comma = "";
  for (unsigned i = 0; i < FIELDS; i++) {
    const struct model *part = m->parts[m->shape == OBJECT ? i : 0];
    is_present[i] = fuzz_byte(in) % 2 == 1 || (part->is_required && missing_value(part).n == 0);
    if (!is_present[i]) continue;
    append_both(out, comma);
    comma = ",";
    if (m->shape != ARRAY) {
      append_both(out, PICK(in, names[i]));
      append_both(out, ":");
    }
    append_both(out, space);
    write_sample(in, part, space, out);
  }
  /* The missing fields follow the given ones. */
  for (unsigned i = 0; m->shape == OBJECT && i < FIELDS; i++) {
    const struct slice value = missing_value(m->parts[i]);
    if (is_present[i] || value.n == 0) continue;
    bytes_printf(&out->completed, "%s%s:%.*s", comma, names[i][0], (int)value.n, value.at);
    comma = ",";
  }
}

static void write_sample(struct fuzz_input *in, const struct model *m, const char *space,
                         struct sample *out) {
  static const char *const numbers[] = {"1", "1.0", "2e0"};
  static const char *const times[] = {STORED, "'2026-02-28 23:00-10'",
                                      "'2026-03-01T10:00:00.00099\\u002b01:00'"};
  if (m->is_nullable && fuzz_byte(in) % 4 == 1) {
    append_both(out, "null");
  } else if (m->shape == NUMBER) {
    append_both(out, PICK(in, numbers));
  } else if (m->shape == TIME) {
    bytes_append_string(&out->given, PICK(in, times));
    bytes_append_string(&out->completed, STORED);
  } else {
    append_both(out, m->shape == ARRAY ? "[" : "{");
    write_items(in, m, space, out);
    append_both(out, space);
    append_both(out, m->shape == ARRAY ? "]" : "}");
  }
}

static struct model *model_new(struct fuzz_input *in, unsigned levels) {
  struct model *m = memory_zalloc(sizeof *m);
  m->shape = OBJECT;
  if (levels < LEVELS) {
    m->shape = (enum shape)(fuzz_byte(in) % (levels > 0 ? SHAPES : ARRAY));
    m->is_nullable = fuzz_byte(in) % 2 == 1;
    m->is_required = fuzz_byte(in) % 2 == 1;
  }
  for (unsigned i = 0; i < FIELDS; i++)
    if (m->shape == OBJECT || (m->shape >= ARRAY && i == 0)) m->parts[i] = model_new(in, levels - 1);
  if (fuzz_byte(in) % 2 == 1) write_sample(in, m, "", &m->default_value);
  return m;
}

static void model_free(struct model *m) {
  if (m == NULL) return;
  for (unsigned i = 0; i < FIELDS; i++) model_free(m->parts[i]);
  sample_close(&m->default_value);
  free(m);
}

static void write_model(struct fuzz_input *in, struct model *m, struct bytes *out) {
  static const char *const plain[][2] = {{"", ""}, {"'allOf':[true,{", "}]"}};
  static const char *const nullable[][2] = {{"'anyOf':[{", "},{'type':'null'}]"},
                                            {"'oneOf':[{'const':null},{", "}]"}};
  static const char *const beginnings[SHAPES] = {
      "'enum':[2,1]", IS_TIME,
      "'type':'array','items':", "'type':'object','additionalProperties':", "'type':'object','properties':{"};
  const char *const *wrapper = m->is_nullable ? PICK(in, nullable) : PICK(in, plain);
  /* The default stands inside the wrapper, or beside it. */
  const bool is_inside = fuzz_byte(in) % 2 == 1;
  bytes_printf(out, "{%s", is_inside ? wrapper[0] : "");
  if (m->default_value.given.n > 0)
    bytes_printf(out, "'default' : %s ,", bytes_text(&m->default_value.given));
  bytes_printf(out, "%s%s", is_inside ? "" : wrapper[0], beginnings[m->shape]);
  if (m->shape == ARRAY || m->shape == MAP) write_model(in, m->parts[0], out);
  if (m->shape == OBJECT) {
    struct bytes required = {0};
    for (unsigned i = 0; i < FIELDS; i++) {
      bytes_printf(out, "%s%s:", i > 0 ? "," : "", names[i][0]);
      write_model(in, m->parts[i], out);
      if (m->parts[i]->is_required) bytes_printf(&required, "%s%s", required.n > 0 ? "," : "", names[i][1]);
    }
    bytes_printf(out, "},'required':[%s]", bytes_text(&required));
    bytes_close(&required);
  }
  bytes_printf(out, "%s}", wrapper[1]);
}

static void compare_with_model(struct fuzz_input *in, const struct completion *how, size_t slice_units) {
  struct model *model = model_new(in, LEVELS);
  struct bytes text = {0};
  write_model(in, model, &text);
  struct schema *table = schema_new_table(as_json(&text));
  FUZZ_CHECK(compile_in_slices(table, slice_units).result == SCHEMA_VALID);
  for (unsigned i = 0; i < DOCUMENTS; i++) {
    struct sample sample = {0};
    write_sample(in, model, i % 2 == 0 ? "" : " \n", &sample);
    struct verdict verdict = completion_of(table, as_json(&sample.given), how, slice_units);
    FUZZ_CHECK(slice_equal(slice_of_bytes(&verdict.words), as_json(&sample.completed)));
    bytes_close(&verdict.words);
    sample_close(&sample);
  }
  schema_release(table);
  bytes_close(&text);
  model_free(model);
}

/* ---- Any schema ---- */

/* In a form, @ stands for a schema, and & for a value. The first LEAVES forms of each list have neither. */
static void expand(struct fuzz_input *in, const char *form, unsigned levels, struct bytes *out) {
  enum { LEAVES = 6 };
  static const char *const schemas[] = {
      "{}",
      "{'type':'null'}",
      "{'type':'string','format':'date-time'}",
      "{'$ref':'#'}",
      "{'default':{}}",
      "{'$ref':'#/properties/b'}",
      "{'enum':[&,&,&]}",
      "{'default':&,'allOf':[@]}",
      "{'anyOf':[@,@]}",
      "{'allOf':[@,@]}",
      "{'oneOf':[@,{'type':'null'}]}",
      "{'not':@}",
      "{'properties':{'a':@,'b':@},'required':['a']}",
      "{'properties':{'id':@},'additionalProperties':@}",
      "{'patternProperties':{'a':@}}",
      "{'prefixItems':[@],'items':@}",
      "{'if':@,'then':@}",
      "{'type':'string','format':'date-time','x-timestamp':'updated'}",
      "{'type':['string','null'],'format':'date-time','x-timestamp':'created'}"};
  static const char *const values[] = {
      "{}", "null", "1", "'a'", STORED, "'2026-03-01T09:00Z'", "[&,&]", "{'a':&}", "{'b':& ,'id':&,'a':& }"};
  for (; *form != '\0'; form++) {
    if (*form == '@')
      expand(in, schemas[fuzz_byte(in) % (levels > 0 ? COUNT(schemas) : LEAVES)], levels - 1, out);
    else if (*form == '&')
      expand(in, values[fuzz_byte(in) % (levels > 0 ? COUNT(values) : LEAVES)], levels - 1, out);
    else
      bytes_append(out, form, 1);
  }
}

static void compare_with_plain(struct slice text, struct slice document, const struct completion *how,
                               size_t slice_units) {
  struct json_error error;
  if (!json_check(text, seed, &error) || !json_check(document, seed, &error)) return;
  struct schema *table = schema_new_table(text);
  struct verdict verdict = compile_in_slices(table, slice_units);
  if (verdict.result == SCHEMA_VALID) verdict = completion_of(table, json_trim(document), how, slice_units);
  if (verdict.result == SCHEMA_VALID && how->check == CHECK_ALL_RULES)
    FUZZ_CHECK(verdict_of(text, slice_of_bytes(&verdict.words), slice_units).result == SCHEMA_VALID);
  bytes_close(&verdict.words);
  schema_release(table);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  static const char *const bases[] = {"", "{}", "{\"a\":\"2030-01-01T00:00Z\",\"b\":\"1960-01-01T00:00Z\"}"};
  static const char *const documents[] = {"{}", "{'a':&}", "{'id':1,'b':&,'a':&}"};
  struct fuzz_input in = {data, data + n};
  const unsigned kind = fuzz_byte(&in) % 3;
  const size_t slice_units = 1U + fuzz_byte(&in);
  struct changed_paths changes = {0};
  struct completion how = {.bytes_max = BYTES_MAX, .changes = &changes};
  how.timestamps = (enum timestamp_rule)(fuzz_byte(&in) % (TIMESTAMPS_SET_UPDATED + 1));
  how.check = (enum completion_check)(fuzz_byte(&in) % (CHECK_NOTHING + 1));
  how.base = slice_of(PICK(&in, bases));
  struct bytes schema = {0}, document = {0};
  if (kind == 0) {
    compare_with_model(&in, &how, slice_units);
  } else if (kind == 1) {
    expand(&in, "{'properties':{'a':@,'b':@},'required':['a']}", LEVELS, &schema);
    expand(&in, PICK(&in, documents), LEVELS, &document);
  } else {
    for (uint8_t c = fuzz_byte(&in); c != '\n' && c != 0; c = fuzz_byte(&in)) bytes_append(&schema, &c, 1);
    bytes_append(&document, in.at, (size_t)(in.end - in.at));
  }
  if (schema.n > 0 && document.n > 0)
    compare_with_plain(as_json(&schema), as_json(&document), &how, slice_units);
  bytes_close(&schema);
  bytes_close(&document);
  changed_paths_close(&changes);
  return 0;
}
