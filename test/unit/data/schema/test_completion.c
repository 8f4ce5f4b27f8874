/* Goal: a strict schema converts times, and a table adds exactly its defaults, nulls and timestamps. All
 * other bytes stay. Method: each case runs at once and in the smallest slices, and its result is completed
 * again. */
#include "schema/completion.h"
#include "schema/formats.h"
#include "schema_expect.h"

#define FIELDS(fields) "{'type':'object','properties':{" fields "}}"
#define OR_NULL(schema) "'anyOf':[" schema ",{'type':'null'}]"
#define IS_TIME "'type':'string','format':'date-time'"
#define TIME "{" IS_TIME "}"
#define INNER FIELDS("'n':{'default':1}")
#define EARLY "'2020-01-01T00:00:00.000Z'"
#define OWN "'2021-01-01T00:00:00.000Z'"
#define NOW "'2023-11-14T22:13:20.123Z'"
#define LATE "'2030-01-01T00:00:00.000Z'"

static const uint8_t seed[JSON_SEED_BYTES];
static const struct completion usual = {
    .timestamps = TIMESTAMPS_SET, .wall_ms = 1700000000123, .bytes_max = 1024 * 1024};

static struct schema *declare(struct schema *(*make)(struct slice), const char *text) {
  struct bytes json = with_quotes(text);
  struct json_error error;
  assert_true(json_check(slice_of_bytes(&json), seed, &error));
  struct schema *schema = make(slice_of_bytes(&json));
  bytes_close(&json);
  return schema;
}

static void assert_contains(struct bytes *text, const char *part) {
  struct bytes wanted = with_quotes(part);
  if (strstr(bytes_text(text), bytes_text(&wanted)) == NULL)
    fail_msg("%.900s lacks %s", bytes_text(text), part);
  bytes_close(&wanted);
}

/* `expected` is the completed document, or a part of a refusal. Releases the schema, and returns the work. */
static size_t completes(struct schema *schema, struct completion how, const char *document,
                        const char *expected) {
  struct bytes given = with_quotes(document), wanted = with_quotes(expected);
  struct verdict verdict = compile_in_slices(schema, 1);
  if (verdict.result == SCHEMA_VALID) verdict = completion_of(schema, slice_of_bytes(&given), &how, 1);
  if (verdict.result == SCHEMA_VALID)
    assert_string_equal(bytes_text(&verdict.words), bytes_text(&wanted));
  else
    assert_contains(&verdict.words, expected);
  bytes_close(&given);
  bytes_close(&wanted);
  bytes_close(&verdict.words);
  schema_release(schema);
  return verdict.units;
}

static size_t table(const char *schema, const char *document, const char *expected) {
  return completes(declare(schema_new_table, schema), usual, document, expected);
}

static void strict(const char *schema, const char *document, const char *expected) {
  completes(declare(schema_new_strict, schema), usual, document, expected);
}

TEST(times_get_the_stored_form) {
  const char *schema = FIELDS("'t':" TIME ",'l':{'items':" TIME ",'uniqueItems':true},'s':{'type':'string'}");
  strict(schema, "{ 't' : '2020-01-01T01:00+01' ,'s':'2020-01-01T00:00Z'}",
         "{ 't' : " EARLY " ,'s':'2020-01-01T00:00Z'}");
  strict(schema, "{'l':['2020-01-01T01:00:00.000000\\u002b01:00'],'id':'\\n'}",
         "{'l':[" EARLY "],'id':'\\n'}");
  strict(schema, "{'t':'2020-01-01T00:00:00.000\\u005a'}", "{'t':'2020-01-01T00:00:00.000\\u005a'}");
  strict(schema, "{'l':['2020-01-01T00:00Z'," EARLY "]}", "uniqueItems /l");
  strict(schema, "{'t':'2020-01-01T00:00:00'}", "must be a time with Z or an offset");
  strict(schema, "{'t':'2020-01-01T00:00:00.0009Z'}", "Write " EARLY);
  table(schema, "{'t':'2020-01-01T00:00:00.0009Z'}", "{'t':" EARLY "}");
  completes(declare(schema_new, schema), usual, "{'t':'2020-01-01T00:00Z'}", "{'t':'2020-01-01T00:00Z'}");
}

TEST(missing_fields_get_their_defaults_in_the_order_of_the_schema) {
  const char *schema =
      FIELDS("'zz':{'default': [ 1.0, 'a \\n' ] },'id':{'default':'x'},'\\u0061\\'':{'default':2}");
  table(schema, "{ }", "{'zz':[1.0,'a \\n'],'\\u0061\\'':2 }");
  table(schema, "{'a\\u0022':null\n}", "{'a\\u0022':null,'zz':[1.0,'a \\n']\n}");
  table(INNER, "{'id':'1'}", "{'id':'1','n':1}");
  strict(INNER, "{}", "{}");
  table(FIELDS("'t':{" IS_TIME ",'default':'2020-01-01T00:00Z'}"), "{}", "{'t':" EARLY "}");
  table(FIELDS("'s':{'type':'string','default':null},'n':{'not':{'type':'null'},'default':null}"), "{}",
        "{}");
}

TEST(defaults_apply_wherever_their_subschema_is_certain) {
  table(FIELDS("'a':" INNER), "{}", "{}");
  table(FIELDS("'a':{" OR_NULL(INNER) "},'b':{'oneOf':[{'const':null}," INNER "]}"), "{'a':null,'b':{}}",
        "{'a':null,'b':{'n':1}}");
  table("{'properties':{'a':{'allOf':[{'$ref':'#/definitions/i'}],'default':{}}},'definitions':{'i':" INNER
        "}}",
        "{}", "{'a':{'n':1}}");
  table(FIELDS("'a':{'default':1},'b':{'$ref':'#/properties/a','default':2},'c':{'$ref':'#/properties/a'}"),
        "{}", "{'a':1,'b':2,'c':1}");
  table("{'additionalProperties':" INNER "}", "{'x':{},'y':{'n':2}}", "{'x':{'n':1},'y':{'n':2}}");
  table("{'patternProperties':{'^(.*)$':" INNER "}}", "{'x':{}}", "{'x':{'n':1}}");
  table(FIELDS("'a':{'prefixItems':[true," INNER "],'items':" FIELDS("'id':{'default':2}") "}"),
        "{'a':[{},{},{}]}", "{'a':[{},{'n':1},{'id':2}]}");
  table(FIELDS("'k':{'items':{'$ref':'#'},'default':[]}"), "{'k':[{'k':[{}]},{}]}",
        "{'k':[{'k':[{'k':[]}]},{'k':[]}]}");
  table(FIELDS("'a':" INNER ",'u':{'anyOf':[{'$ref':'#/properties/a'},{'type':'string'}]}"),
        "{'a':{},'u':{}}", "{'a':{'n':1},'u':{}}");
  table("{'if':true,'then':" INNER "}", "{}", "{}");
}

TEST(a_translation_keeps_its_defaults_and_timestamps) {
  struct bytes older = with_quotes(
      "{'$schema':'http://json-schema.org/draft-07/schema#','properties':{"
      "'l':{'items':[{'$ref':'#/definitions/i'}],'default':[{}]},'r':{'$ref':'#/definitions/i','default':{}},"
      "'s':{'type':'string','nullable':true,'default':null},"
      "'t':{" IS_TIME ",'nullable':true,'x-timestamp':'created'}},'definitions':{'i':" INNER "}}");
  struct schema *schema = schema_new_translating(slice_of_bytes(&older), true);
  assert_int_equal(compile_in_slices(schema, 1).result, SCHEMA_VALID);
  completes(schema_new_table(schema_translation(schema)), usual, "{}",
            "{'l':[{'n':1}],'r':{'n':1},'s':null,'t':" NOW "}");
  schema_release(schema);
  bytes_close(&older);
}

TEST(a_required_nullable_field_gets_null) {
  table("{'allOf':[{'required':['a','b','c']}],'properties':{'a':{'type':['string','null']},'b':{'enum':[1,"
        "null]},"
        "'c':{" OR_NULL(TIME) "},'optional':{'type':'null'}}}",
        "{}", "{'a':null,'b':null,'c':null}");
  table("{'required':['a'],'properties':{'a':{" OR_NULL("{}") "}}}", "{}", "required /a");
  table("{'required':['a'],'additionalProperties':{'type':'null'}}", "{}", "required /a");
}

#define STAMPED                                                                                              \
  "{'required':['c','u'],'properties':{'c':{" OR_NULL(TIME) ",'x-timestamp':'created','default':" LATE       \
                                                            "},'u':{" IS_TIME ",'x-timestamp':'updated'}}}"
#define STAMPS(created, updated) "{'c':" created ",'u':" updated "}"

TEST(timestamps_follow_their_rule) {
  static const struct {
    enum timestamp_rule rule;
    const char *base, *document, *expected;
  } cases[] = {
      {TIMESTAMPS_SET, "", "{}", STAMPS(NOW, NOW)},
      {TIMESTAMPS_SET, "", STAMPS("null", "null"), STAMPS(NOW, NOW)},
      {TIMESTAMPS_SET, "", STAMPS("'2021-01-01T00:00Z'", LATE), STAMPS(OWN, NOW)},
      {TIMESTAMPS_SET, "", "{'u':5}", "type /u"},
      {TIMESTAMPS_SET, STAMPS(EARLY, EARLY), STAMPS(OWN, OWN), STAMPS(EARLY, NOW)},
      {TIMESTAMPS_SET, STAMPS("'2020-01-01T00:00Z'", LATE), "{}", STAMPS(EARLY, LATE)},
      {TIMESTAMPS_SET, "{'u':'zzz'}", "{}", STAMPS("null", NOW)},
      {TIMESTAMPS_SET, "{'c':null}", "{'c':" OWN "}", STAMPS(OWN, NOW)},
      {TIMESTAMPS_SET_MISSING, STAMPS(EARLY, LATE), STAMPS(OWN, OWN), STAMPS(OWN, OWN)},
      {TIMESTAMPS_SET_MISSING, "", STAMPS("null", "null"), STAMPS("null", NOW)},
      {TIMESTAMPS_SET_MISSING, STAMPS(EARLY, EARLY), "{}", STAMPS(EARLY, NOW)},
      {TIMESTAMPS_SET_UPDATED, STAMPS(EARLY, EARLY), STAMPS(OWN, OWN), STAMPS(OWN, NOW)},
      {TIMESTAMPS_SET_UPDATED, "", "{}", STAMPS("null", NOW)},
      {TIMESTAMPS_KEEP, "", "{'u':" OWN "}", "{'u':" OWN ",'c':null}"},
      {TIMESTAMPS_KEEP, "", "{}", "make the field nullable"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct bytes base = with_quotes(cases[i].base);
    struct completion how = usual;
    how.timestamps = cases[i].rule;
    how.base = slice_of_bytes(&base);
    completes(declare(schema_new_table, STAMPED), how, cases[i].document, cases[i].expected);
    bytes_close(&base);
  }
}

TEST(a_comparison_skips_only_the_times_of_the_clock) {
  static const char *const others[] = {STAMPS(OWN, LATE), STAMPS(LATE, NOW), STAMPS(OWN, "null"),
                                       STAMPS(OWN, "'','other':'a short text.'")};
  struct schema *schema = declare(schema_new_table, STAMPED);
  struct schema_validator *validator = schema_validator_new(seed);
  struct completed_document completed;
  compile_in_slices(schema, SIZE_MAX);
  schema_validator_begin_completing(validator, schema, slice_of("{\"c\":\"2021-01-01T00:00Z\",\"u\":null}"),
                                    &usual);
  assert_int_equal(schema_validator_step(validator, &(size_t){SIZE_MAX}), SCHEMA_VALID);
  assert_true(schema_validator_take_completed(validator, &completed));
  for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
    struct bytes other = with_quotes(others[i]);
    assert_int_equal(completed_document_equals(&completed, slice_of_bytes(&other)), i == 0);
    bytes_close(&other);
  }
  bytes_close(&completed.text);
  schema_validator_free(validator);
  schema_release(schema);
}

TEST(a_check_of_the_field_types_keeps_enums) {
  const char *schema = FIELDS("'e':{'enum':['z','b',1,2],'anyOf':[{'const':'z'},{'const':'x'},{'type':'"
                              "number'}]},'n':{'default':1,'minimum':1}");
  struct completion how = usual;
  how.check = CHECK_FIELD_TYPES;
  completes(declare(schema_new_table, schema), how, "{'e':1.0,'n':0}", "{'e':1.0,'n':0}");
  completes(declare(schema_new_table, schema), how, "{'e':'b'}",
            "enum /e: The field 'e' must be 1, 2 or 'z'.");
  completes(declare(schema_new_strict, schema), how, "{'e':'b'}", "{'e':'b'}");
  how.check = CHECK_NOTHING;
  completes(declare(schema_new_table, schema), how, "{'e':{},'x':[{}]}", "{'e':{},'x':[{}],'n':1}");
}

TEST(a_declaration_refuses_wrong_defaults_and_timestamps) {
  table(FIELDS("'a':{'minimum':2,'default':1}"), "{}",
        "/properties/a/default breaks the rules of its field. The value must be at least 2.");
  table("{'allOf':[" INNER "," FIELDS("'n':{'minimum':2}") "]}", "{}", "must be at least 2");
  table(FIELDS("'a':{'allOf':[" INNER "],'maxProperties':0,'default':{}}"), "{}", "at most 0 fields");
  table(FIELDS("'a':{'$ref':'#','default':{}}"), "{}", "never ends");
  table(FIELDS("'a':{'$ref':'#','default':{'a':{}}}"), "{}", "never ends");
  table(FIELDS("'a':{" OR_NULL("{'$ref':'#'}") ",'default':{'a':null}}"), "{}", "{'a':{'a':null}}");
  table(FIELDS("'a':{" OR_NULL("{" IS_TIME ",'x-timestamp':'created'}") "}"), "{}", "{'a':" NOW "}");
  table(FIELDS("'a':{" IS_TIME ",'x-timestamp':'created','const':" OWN "}"), "{}", "must allow any time");
  table(FIELDS("'a':" STAMPED), "{}", "is misplaced");
  table(FIELDS("'a':{'type':'string','x-timestamp':'created'}"), "{}", "is misplaced");
  table(FIELDS("'a':{" IS_TIME ",'x-timestamp':'created'},'b':{'$ref':'#'}"), "{}", "is misplaced");
  table(FIELDS("'a':{" IS_TIME ",'x-timestamp':'create'}"), "{}", "must be 'created' or 'updated'");
  table(FIELDS("'a':{" IS_TIME ",'x_timestamp':'created'}"), "{}", "Write 'x-timestamp'");
  table(repeated("{'properties':{", "'@':{" IS_TIME ",'x-timestamp':'created'},", 9, "'z':{}}}"), "{}",
        "more than 8");
  strict(FIELDS("'a':{'minimum':2,'default':1,'x-timestamp':7}"), "{}", "{}");
}

TEST(limits_count_the_completed_document) {
  enum { QUICK_UNITS = 3 * 1000 * 1000 };
  struct completion how = usual;
  how.bytes_max = strlen("{'n':1}");
  completes(declare(schema_new_table, INNER), how, "{}", "{'n':1}");
  completes(declare(schema_new_table, INNER), how, "{ }", "size : The document would have more than 7 bytes");
  assert_in_range(
      table(repeated("{'properties':{'a':{'items':{'properties':{'s':{'default':'", "x", 60000, "'}}}}}}"),
            repeated("{'a':[", "{},", 300000, "{}]}"), "size :"),
      1, QUICK_UNITS);
  assert_in_range(
      table(repeated("{'$ref':'#/$defs/0','$defs':{",
                     "'@':{'default':{},'properties':{'a':{'$ref':'#/$defs/&'},'b':{'$ref':'#/$defs/&'}}},",
                     50, "'50':{}}}"),
            "{}", "is too large"),
      1, QUICK_UNITS);
  table(FIELDS("'a':{'$ref':'#'},'l':{'default':[]}"),
        repeated("", "{'a':", JSON_DEPTH_MAX - 1, repeated("{", "}", JSON_DEPTH_MAX, "")),
        "more than 64 levels");
  table("{'properties':{'n':{'default':1}},'additionalProperties':true}",
        repeated("{", "'@':0,", JSON_MEMBERS_MAX - 1, "'id':1}"), "more than 100,000 fields");
}

/* With an empty `expected`, there must be no warning. */
static void warns(struct schema *(*make)(struct slice), const char *text, const char *expected) {
  struct schema *schema = declare(make, text);
  struct bytes all = {0};
  struct slice path, detail;
  assert_int_equal(compile_in_slices(schema, 1).result, SCHEMA_VALID);
  for (size_t i = 0; schema_warning(schema, i, &path, &detail); i++) bytes_append_slice(&all, detail);
  if (expected[0] == '\0') assert_string_equal(bytes_text(&all), "");
  assert_contains(&all, expected);
  bytes_close(&all);
  schema_release(schema);
}

TEST(a_declaration_warns_of_what_it_ignores) {
  warns(schema_new_table, STAMPED, "");
  warns(schema_new_table, FIELDS("'id':{'type':['string','integer'],'default':null},'a':{'items':" INNER "}"),
        "");
  warns(schema_new_strict, FIELDS("'paid':{'default':false},'a':{'items':" INNER "}"),
        "'paid', 'a.*.n' is not stored");
  warns(schema_new_table, FIELDS("'s':{'type':'string','default':null}"), "'s' is ignored, since it is null");
  warns(schema_new_table, "{'anyOf':[" INNER "," FIELDS("") "]}", "'n' is ignored. A table stores");
  warns(schema_new_table, FIELDS("'id':{'default':'a'}"), "its own id");
  warns(schema_new_table, FIELDS("'id':{" OR_NULL("{'type':'integer'}") "}"),
        "field 'id' must be an integer");
  warns(schema_new_table, FIELDS("'id':{'type':'string','format':'uuid4'}"), "is a UUID");
  warns(schema_new_table, FIELDS("'t':{" IS_TIME ",'pattern':':[0-9]{2}Z$'}"), "'t' fits no stored time");
  warns(schema_new_table, FIELDS("'t':{" IS_TIME ",'pattern':'^2030'}"), "");
  warns(schema_new_strict, "{'properties':{'a':{}},'required':['a','id','kind']}", "requires 'kind', which");
  warns(schema_new_strict, "{'required':['kind']}", "");
  warns(schema_new_strict, FIELDS("'t':{'format':'datetime'}"), "format of 't' is unknown");
}

static bool affects(const struct changed_paths *changes, const char *path) {
  struct json_paths paths = {0};
  assert_null(json_paths_add(&paths, slice_of(path)));
  const bool result = changed_paths_affect(slice_of_bytes(&changes->text), paths.paths[0]);
  json_paths_close(&paths);
  return result;
}

TEST(the_changed_paths_cover_every_change) {
  struct changed_paths changes = {0};
  struct completion how = usual;
  how.changes = &changes;
  assert_false(affects(&changes, "l"));
  completes(declare(schema_new_table, FIELDS("'l':{'items':" INNER "},'m':{'additionalProperties':" TIME
                                             "},'a/\\'':{'default':0}")),
            how, "{'l':[{},{}],'m':{'k':'2020-01-01T00:00Z'}}",
            "{'l':[{'n':1},{'n':1}],'m':{'k':" EARLY "},'a/\\'':0}");
  assert_contains(&changes.text, "['/l/*/n','/m/*','/a~1\\'']");
  assert_true(affects(&changes, "l") && affects(&changes, "l.3.n.x") && affects(&changes, "/a~1\""));
  assert_false(affects(&changes, "l.*.nn") || affects(&changes, "a"));

  /* A set that grows too long loses steps, but no path. */
  for (size_t i = 1; i < 100; i++) changed_paths_add(&changes, slice_of(repeated("/wide/", "x", i, "")));
  assert_true(affects(&changes, "wide.other") && affects(&changes, "l.0.n") && affects(&changes, "m.k"));
  assert_false(affects(&changes, "other"));
  changed_paths_add(&changes, slice_of(repeated("/", "x", CHANGED_PATHS_BYTES_MAX, "")));
  assert_contains(&changes.text, "['']");
  assert_true(affects(&changes, "other"));
  changed_paths_close(&changes);
}

/* ---- Extended tables ---- */

#define MIGRATING                                                                                            \
  "{'x-removed':['gone'],'properties':{'k':{},'new':{'x-renamed-from':['a','b'],'default':0}}}"

static void migrates(const char *schema, const char *document, const char *expected) {
  struct completion stored = usual;
  stored.is_stored = true;
  stored.bytes_max = 40;
  completes(declare(schema_new_extended_table, schema), stored, document, expected);
}

TEST(stored_versions_get_the_new_names_before_their_defaults) {
  migrates(MIGRATING, "{ 'a' : 1.50 , 'k':{'a':1,'gone':2} }", "{ 'new' : 1.50 , 'k':{'a':1,'gone':2} }");
  migrates(MIGRATING, "{'gone':[1] }", "{'new':0}");
  migrates(MIGRATING, "{'gone':1 , '\\u0062':null}", "{'new':null}");
  migrates(MIGRATING, "{'a':1,'gone':1,'b':1.0,'k':2,'new':1}", "{'new':1,'k':2}");
  migrates(MIGRATING, "{'new':{'x':1,'y':2},'a':{'y':2,'x':1}}", "{'new':{'x':1,'y':2}}");
  migrates(MIGRATING, "{'a':1,'new':null}", "x-renamed-from /new: The fields 'a' and 'new' have different");
  migrates(MIGRATING, "{'a':'this document has just 40 bytes.'}", "more than 40 bytes");
  completes(declare(schema_new_extended_table, MIGRATING), usual, "{'a':1}", "was renamed to 'new'");
  migrates(FIELDS("'n':{" OR_NULL("{'type':'number','x-renamed-from':'o'}") "}"), "{'o':1}", "{'n':1}");
  migrates("{'$ref':'#/$defs/t','$defs':{'t':" MIGRATING "}}", "{'a':1,'gone':1}", "{'new':1}");
}

TEST(wrong_keywords_of_extended_tables_are_refused) {
  static const char *const cases[][2] = {
      {FIELDS("'id':{'type':'integer','x-serial':'true'}"), "must be true or false"},
      {FIELDS("'id':{'type':'number','x-serial':true}"), "needs an id with 'type':'integer'"},
      {FIELDS("'id':{'type':['integer','string'],'x-serial':true}"), "needs an id with"},
      {FIELDS("'n':{'type':'integer','x-serial':true}"), "on the top-level field 'id'"},
      {FIELDS("'n':{'type':'integer','x-timestamp':'default'}"), "is misplaced"},
      {FIELDS("'n':{'x-removed':true}"), "must be an array"},
      {FIELDS("'n':{'x-removed':['a']}"), "at the top of the schema"},
      {FIELDS("'n':{'x-renamed-from':[1]}"), "old name, or an array"},
      {FIELDS("'n':{'x-renamedFrom':'a'}"), "Write 'x-renamed-from'"},
      {FIELDS("'n':" FIELDS("'m':{'x-renamed-from':'a'}")), "on a top-level field"},
      {FIELDS("'id':{'x-renamed-from':'a'}"), "other than 'id'"},
      {FIELDS("'n':{'x-renamed-from':'id'}"), "cannot be removed or renamed"},
      {FIELDS("'n':{'x-renamed-from':'a'},'a':true"), "is still in 'properties'"},
      {FIELDS("'n':{'x-renamed-from':'a'},'m':{'x-renamed-from':'a'}"), "is given twice"},
      {"{'x-removed':['a'],'required':['a']}", "is still in 'required'"},
      {FIELDS("'t':{" IS_TIME ",'x-timestamp':'created'},'l':{'items':{'$ref':'#'}}"),
       "nested field 'l.*.t'"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) migrates(cases[i][0], "{}", cases[i][1]);
  warns(schema_new_table, FIELDS("'id':{'x-seriel':true}"), "Did you mean 'x-serial'?");
}

static bool has_extensions(const char *schema) {
  struct bytes text = with_quotes(schema);
  const bool has = schema_text_has_extensions(slice_of_bytes(&text));
  bytes_close(&text);
  return has;
}

TEST(only_keywords_extend_a_table) {
  assert_true(has_extensions(FIELDS("'default':{'anyOf':[{'\\u0078-renamed-from':'a'}]}")));
  assert_false(has_extensions(FIELDS("'x-removed':{'default':{'x-serial':true},'x-serial':false}")));
  assert_false(has_extensions(STAMPED));
}

/* ---- UUIDs and microseconds ---- */

#define IS_EXACT IS_TIME ",'x-digits':6"
#define EXACT "{" IS_EXACT "}"
#define UUID "{'type':'string','format':'uuid'}"
#define MOMENT "'2020-01-01T00:00:00.123456Z'"

static struct schema *new_table_with_formats(struct slice text) {
  struct schema *schema = schema_new_table(text);
  schema_enable_formats(schema);
  return schema;
}

static void with_formats(const char *schema, const char *document, const char *expected) {
  completes(declare(new_table_with_formats, schema), usual, document, expected);
}

TEST(six_digits_keep_microseconds) {
  const char *schema = FIELDS("'t':" EXACT ",'m':{" IS_TIME ",'x-digits':3}");
  with_formats(schema, "{'t':'2020-01-01T01:00:00.1234569+01','m':" MOMENT "}",
               "{'t':" MOMENT ",'m':'2020-01-01T00:00:00.123Z'}");
  with_formats(schema, "{'t':" EARLY "}", "{'t':'2020-01-01T00:00:00.000000Z'}");
  table(schema, "{'t':" MOMENT "}", "{'t':'2020-01-01T00:00:00.123Z'}");
  with_formats(FIELDS("'t':{" IS_EXACT ",'default':'2020-01-01T01:00:00.123456+01'}"), "{}",
               "{'t':" MOMENT "}");
  with_formats(
      FIELDS("'a':{" OR_NULL(TIME) ",'x-digits':6},'b':{" OR_NULL(EXACT) "},'c':{'items':" EXACT "}"),
      "{'a':" MOMENT ",'b':" MOMENT ",'c':[" MOMENT "]}", "{'a':" MOMENT ",'b':" MOMENT ",'c':[" MOMENT "]}");
  with_formats("{'anyOf':[" FIELDS("'t':" EXACT) "," FIELDS("'n':{}") "]}", "{'t':" MOMENT "}",
               "{'t':" MOMENT "}");
}

TEST(timestamps_have_the_digits_of_their_field) {
  const char *schema =
      FIELDS("'c':{" IS_EXACT ",'x-timestamp':'created'},'u':{" IS_EXACT ",'x-timestamp':'updated'}");
  with_formats(schema, "{}", "{'c':'2023-11-14T22:13:20.123000Z','u':'2023-11-14T22:13:20.123000Z'}");

  /* The base is ahead of the clock by less than a millisecond. */
  struct bytes base = with_quotes("{'c':" MOMENT ",'u':'2023-11-14T22:13:20.123001Z'}");
  struct completion how = usual;
  how.base = slice_of_bytes(&base);
  completes(declare(new_table_with_formats, schema), how, "{}",
            "{'c':" MOMENT ",'u':'2023-11-14T22:13:20.123001Z'}");
  bytes_close(&base);
}

TEST(digits_that_could_not_act_are_refused) {
  with_formats(FIELDS("'t':{" IS_TIME ",'x-digits':9}"), "{}", "must be 3 for milliseconds, or 6");
  with_formats(FIELDS("'t':{" IS_TIME ",'x-digit':6}"), "{}", "is unknown");
  with_formats(FIELDS("'n':{'type':'number','x-digits':6}"), "{}", "/properties/n/x-digits is misplaced");
  with_formats(FIELDS("'id':" EXACT), "{}", "is misplaced");
  with_formats(FIELDS("'s':{'type':'string','x-digits':6}"), "{}", "also allows other strings");
  with_formats(FIELDS("'t':{'anyOf':[" EXACT "," TIME "]}"), "{}", "also allows other strings");
  with_formats(FIELDS("'t':{'prefixItems':[" EXACT "],'items':" TIME "}"), "{}", "also allows other strings");
  table(FIELDS("'n':{'type':'number','x-digits':9}"), "{}", "{}");
}

TEST(a_uuid_is_in_lower_case_with_hyphens) {
  static const char *const wrong[] = {
      "{'u':''}", "{'u':'0F8FAD5B-D9CB-469F-A165-70867728950E'}", "{'u':'0f8fad5bd9cb469fa16570867728950e'}",
      "{'u':'0f8fad5b-d9cb-469f-a165-70867728950g'}", "{'u':'0f8fad5b-d9cb-469f-a165070867728950e'}"};
  const char *right = "{'u':'" UUID_EXAMPLE "'}",
             *choice = FIELDS("'u':{'anyOf':[" UUID ",{'const':'none'}]}");
  for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
    with_formats(FIELDS("'u':" UUID), wrong[i], "must be a UUID in lower case");
    with_formats(FIELDS("'u':{'format':'uuid4'}"), wrong[i], "must be a UUID in lower case");
    with_formats(choice, wrong[i], " /u");
    table(FIELDS("'u':" UUID), wrong[i], wrong[i]);
  }
  with_formats(FIELDS("'u':" UUID), right, right);
  with_formats(choice, "{'u':'none'}", "{'u':'none'}");
  with_formats(FIELDS("'u':{'format':'uuid','default':''}"), "{}", "breaks the rules of its field");
}

static struct schema *new_limited_table(struct slice text) {
  struct schema *schema = schema_new_table(text);
  schema_limit_work(schema);
  return schema;
}

TEST(the_work_for_a_new_schema_follows_its_size) {
#define WHOLE "{'$ref':'#'}"
#define PAIR(id, others) "{'properties':{'id':" id "},'additionalProperties':" others "}"
  const char *text = "{'properties':{'a':{'allOf':[{'anyOf':[" WHOLE "," PAIR(WHOLE, WHOLE) "]}," PAIR(
      "{'enum':['a']}", WHOLE) "]},'b':{'anyOf':[" WHOLE
                               ",{'anyOf':[" PAIR(WHOLE, WHOLE) "," PAIR("{}", TIME) "]}]}}}";
  const size_t units_max = SCHEMA_COMPILE_UNITS + SCHEMA_COMPILE_UNITS_PER_BYTE * strlen(text);
  struct schema *schema = declare(new_limited_table, text);
  struct verdict verdict = compile_in_slices(schema, 4096);
  assert_contains(&verdict.words, "combines its alternatives in too many ways");
  assert_in_range(verdict.units, units_max / 2, 2 * units_max);
  bytes_close(&verdict.words);
  schema_release(schema);
}
