/* Filters under a strict schema or a table, through POST /v1/reads. An input is one of two kinds:
 *
 * - A time in any spelling is compared with stored times. A regular expression and the C library's calendar
 *   say whether the text is a time, and which one.
 * - A schema is written together with a document that fits it. A path finds what it finds without the schema.
 *   It may be refused only if it finds nothing, and must be refused if its first field is unknown. */
#include "fuzz_request.h"

#include <regex.h>
#include <time.h>

/* Declares the schema of the collection "strict". */
static void declare(struct node *node, bool is_table, const char *schema) {
  struct bytes text = {0};
  bytes_append_string(&text, is_table ? TABLE_MARK : STRICT_MARK);
  append_json(&text, schema);
  fake_replica_write(node->replica, &(struct command){.type = COMMAND_DECLARE_SCHEMA,
                                                      .collection = slice_of("strict"),
                                                      .body = slice_of_bytes(&text)});
  bytes_close(&text);
}

static void add(struct node *node, const char *target, const struct bytes *document) {
  struct reply reply = post_json(node, target, document, AT_ONCE);
  FUZZ_CHECK(reply.status == 201);
  bytes_close(&reply.text);
}

enum { REFUSED = -1 };

/* Returns the number of documents that match, or REFUSED. */
static long count_matches(struct node *node, const char *collection, const struct bytes *filter,
                          size_t slice_units) {
  struct bytes body = {0};
  bytes_printf(&body, "{\"reads\":[{\"path\":\"%s\",\"filter\":", collection);
  bytes_append_slice(&body, slice_of_bytes(filter));
  append_json(&body, "}]}");
  struct reply reply = post_reads(node, &body, slice_units);
  const long count = reply.status == 400 ? REFUSED : strtol(result_field(&reply, "count").at, NULL, 10);
  bytes_close(&reply.text);
  bytes_close(&body);
  return count;
}

/* ---- Times ---- */

/* The years 0000 to 9999, in milliseconds since 1970. */
#define FIRST_MS INT64_C(-62167219200000)
#define LAST_MS INT64_C(253402300799999)

/* Prefers the ends of months and years, where an offset changes most. */
static void write_time(struct fuzz_input *in, struct bytes *out) {
  static const char *const years[] = {"2026", "2024", "2000", "1900", "1969", "0000", "9999"};
  static const char *const days[] = {"-01-01", "-02-28", "-02-29", "-03-01", "-04-30", "-06-15", "-12-31"};
  static const char *const separators[] = {"T", "T", "t", " "};
  static const char *const seconds[] = {"",   ":00", ":59.999", ":07.5", ":00.000000", ":59.9990000000001",
                                        ":60"};
  static const char *const zones[] = {"Z", "z", "+00:00", "-03", "+0545", "+23:59", "-23:59", "-00:01", ""};
  bytes_append_string(out, CHOOSE(in, years));
  bytes_append_string(out, CHOOSE(in, days));
  bytes_append_string(out, CHOOSE(in, separators));
  bytes_printf(out, "%02d", fuzz_byte(in) % 25);
  bytes_printf(out, ":%02d", fuzz_byte(in) % 61);
  bytes_append_string(out, CHOOSE(in, seconds));
  bytes_append_string(out, CHOOSE(in, zones));
  if (fuzz_byte(in) % 8 == 7) out->n = fuzz_byte(in) % out->n;
  maybe_damage(in, out, "0123456789:-+.TZ ");
}

/* Returns 0 for a group that has not matched. */
static int number_in(const char *text, regmatch_t group) {
  int number = 0;
  for (regoff_t i = group.rm_so; i < group.rm_eo; i++) number = 10 * number + text[i] - '0';
  return number;
}

struct moment {
  int64_t ms;      /* since 1970, rounded down */
  bool is_between; /* it is after that millisecond, and before the next */
};

static bool read_moment(struct bytes *spelling, struct moment *moment) {
  static const char pattern[] = "^([0-9]{4})-([0-9]{2})-([0-9]{2})[Tt ]([01][0-9]|2[0-3]):([0-5][0-9])"
                                "(:([0-5][0-9])(\\.[0-9]+)?)?"
                                "([Zz]|[+-]([01][0-9]|2[0-3])(:?([0-5][0-9]))?)$";
  enum {
    YEAR = 1,
    MONTH,
    DAY,
    HOUR,
    MINUTE,
    SECOND = 7,
    FRACTION,
    ZONE,
    ZONE_HOUR,
    ZONE_MINUTE = 12,
    GROUPS
  };
  static regex_t expression;
  if (expression.re_nsub == 0) FUZZ_CHECK(regcomp(&expression, pattern, REG_EXTENDED) == 0);
  regmatch_t groups[GROUPS];
  const char *text = bytes_text(spelling);
  if (strlen(text) != spelling->n || regexec(&expression, text, GROUPS, groups, 0) != 0) return false;

  const int month = number_in(text, groups[MONTH]) - 1;
  struct tm local = {.tm_year = number_in(text, groups[YEAR]) - 1900,
                     .tm_mon = month,
                     .tm_mday = number_in(text, groups[DAY]),
                     .tm_hour = number_in(text, groups[HOUR]),
                     .tm_min = number_in(text, groups[MINUTE]),
                     .tm_sec = number_in(text, groups[SECOND])};
  const int64_t local_s = timegm(&local);
  if (local.tm_mon != month) return false; /* timegm() has moved a day that does not exist */
  int offset_s = 3600 * number_in(text, groups[ZONE_HOUR]) + 60 * number_in(text, groups[ZONE_MINUTE]);
  if (text[groups[ZONE].rm_so] == '-') offset_s = -offset_s;

  *moment = (struct moment){.ms = 1000 * (local_s - offset_s)};
  int64_t unit_ms = 100;
  for (regoff_t i = groups[FRACTION].rm_so + 1; i < groups[FRACTION].rm_eo; i++) {
    moment->ms += unit_ms * (text[i] - '0');
    if (unit_ms == 0 && text[i] != '0') moment->is_between = true;
    unit_ms /= 10;
  }
  return moment->ms >= FIRST_MS && moment->ms <= LAST_MS;
}

/* Reads a year, a month or a day as its first moment. */
static bool read_period(struct slice text, struct moment *moment) {
  static const char start[] = "0000-01-01T00:00Z";
  if (text.n != strlen("2026") && text.n != strlen("2026-03") && text.n != strlen("2026-03-01")) return false;
  struct bytes whole = {0};
  bytes_append_slice(&whole, text);
  bytes_append_string(&whole, start + text.n);
  const bool is_period = read_moment(&whole, moment);
  bytes_close(&whole);
  return is_period;
}

static void add_time(struct node *node, int64_t ms) {
  const int fraction_ms = (int)((ms - FIRST_MS) % 1000);
  const time_t seconds = (ms - fraction_ms) / 1000;
  struct bytes stored = {0}, document = {0};
  struct tm utc;
  gmtime_r(&seconds, &utc);
  bytes_printf(&stored, "\"%04d-%02d-%02dT%02d:%02d:%02d.%03dZ\"", utc.tm_year + 1900, utc.tm_mon + 1,
               utc.tm_mday, utc.tm_hour, utc.tm_min, utc.tm_sec, fraction_ms);
  const char *text = bytes_text(&stored);
  bytes_printf(&document, "{\"at\":%s,\"all\":[%s]}", text, text);
  add(node, "/v1/collections/strict", &document);
  bytes_close(&stored);
  bytes_close(&document);
}

enum { EARLIER = 1, EQUAL = 2, LATER = 4 };

static const struct comparison {
  const char *before, *after; /* the filter's text around the time */
  unsigned matches;           /* which stored times it selects */
  bool takes_period;
} comparisons[] = {
    {"{'at':", "}", EQUAL, false},
    {"{'at':{'ne':", "}}", EARLIER | LATER, false},
    {"{'at':{'lt':", "}}", EARLIER, true},
    {"{'at':{'lte':", "}}", EARLIER | EQUAL, true},
    {"{'at':{'gt':", "}}", LATER, true},
    {"{'at':{'gte':", "}}", EQUAL | LATER, true},
    {"{'at':{'in':['5555-05-05T05:05+05',", "]}}", EQUAL, false},
    {"{'all':{'contains':", "}}", EQUAL, false},
    {"{'all.*':{'gt':", "}}", LATER, true},
    {"{'all':{'any':{'lt':", "}}}", EARLIER, true},
};

/* Stores the moment's millisecond and its neighbours, and returns how many of them must match. */
static long add_times_around(struct node *node, struct moment moment, bool is_period,
                             const struct comparison *comparison) {
  long count = 0;
  for (int64_t ms = moment.ms - 1; ms <= moment.ms + 1; ms++) {
    if (ms < FIRST_MS || ms > LAST_MS) continue;
    add_time(node, ms);
    unsigned order = ms > moment.ms ? LATER : EARLIER;
    if (is_period ? ms >= moment.ms : ms == moment.ms && !moment.is_between) order = EQUAL;
    if ((comparison->matches & order) != 0) count++;
  }
  return count;
}

static void fuzz_time(struct fuzz_input *in, struct node *node, size_t slice_units) {
  const struct comparison *comparison = &CHOOSE(in, comparisons);
  struct bytes text = {0}, filter = {0};
  const bool is_table = fuzz_byte(in) % 2 == 1;
  declare(node, is_table,
          "{'properties':{'at':{'type':'string','format':'date-time'},"
          "'all':{'type':'array','items':{'$ref':'#/properties/at'}}}}");
  write_time(in, &text);
  append_json(&filter, comparison->before);
  name_quote(slice_of_bytes(&text), &filter);
  append_json(&filter, comparison->after);

  struct moment moment;
  long expected = REFUSED;
  const bool is_period = comparison->takes_period && read_period(slice_of_bytes(&text), &moment);
  if (is_period || read_moment(&text, &moment)) {
    if (is_table) moment.is_between = false; /* it cuts the further digits */
    expected = add_times_around(node, moment, is_period, comparison);
  }
  FUZZ_CHECK(count_matches(node, "strict", &filter, slice_units) == expected);
  bytes_close(&text);
  bytes_close(&filter);
}

/* ---- Paths ---- */

/* A schema, and a value that fits it. Each @ stands for another such pair, and each ? for any schema. */
static const struct shape {
  const char *schema, *value;
} leaves[] = {
    {"{'type':'number'}", "1"},
    {"{'type':['string','null']}", "null"},
    {"{'type':'string','format':'date'}", "'2026-03-01'"},
    {"true", "{'a':[{'name':1}]}"},
    {"{'const':{'a':[1]}}", "{'a':[1]}"},
    {"{'$ref':'#'}", "{}"},
};
static const struct shape containers[] = {
    {"{'type':'object','properties':{'a':@,'name':@}}", "{'a':@,'name':@}"},
    {"{'properties':{'0':@,'a':?,'name':false}}", "{'0':@}"},
    {"{'type':'object','additionalProperties':@}", "{'name':@}"},
    {"{'properties':{'a':?},'patternProperties':{'^n':@}}", "{'name':@}"},
    {"{'properties':{'a':?},'unevaluatedProperties':@}", "{'1':@}"},
    {"{'type':'array','items':@}", "[@]"},
    {"{'type':'array','prefixItems':[@],'items':@}", "[@,@]"},
    {"{'anyOf':[?,@]}", "@"},
    {"{'allOf':[{'properties':{'a':@}},{'properties':{'name':@}}]}", "{'a':@,'name':@}"},
    {"{'if':true,'then':@,'else':?}", "@"},
};

static void write_shape(struct fuzz_input *in, struct shape shape, unsigned levels, struct bytes *schema,
                        struct bytes *value) {
  for (const char *c = shape.schema; *c != '\0'; c++) {
    if (*c != '@' && *c != '?') {
      bytes_append(schema, c, 1);
      continue;
    }
    const bool is_container = levels > 0 && fuzz_byte(in) % 4 != 0;
    struct bytes inner = {0};
    if (is_container)
      write_shape(in, CHOOSE(in, containers), levels - 1, schema, &inner);
    else
      write_shape(in, CHOOSE(in, leaves), 0, schema, &inner);
    if (*c == '@') {
      const size_t before = strcspn(shape.value, "@");
      bytes_append(value, shape.value, before);
      bytes_append_slice(value, slice_of_bytes(&inner));
      shape.value += before + 1;
    }
    bytes_close(&inner);
  }
  bytes_append_string(value, shape.value);
}

/* A subschema with names and without a type checks the names, although it also allows any array. So if a
 * choice has put an array there, a name may be refused that one of its elements has. */
static void check_path(struct fuzz_input *in, struct node *node, size_t slice_units, bool may_hide_names) {
  static const char *const first_steps[] = {"a", "a", "name", "name", "nmae"};
  static const char *const steps[] = {"a", "a", "name", "name", "0", "1", "*", "*", "nmae", "größe", "~1"};
  const char *first = CHOOSE(in, first_steps);
  const bool is_pointer = fuzz_byte(in) % 2 == 1;
  struct bytes path = {0}, filter = {0};
  bytes_printf(&path, "%s%s", is_pointer ? "/" : "", first);
  for (unsigned left = fuzz_byte(in) % 5; left > 0; left--)
    bytes_printf(&path, "%s%s", is_pointer ? "/" : ".", CHOOSE(in, steps));
  const bool is_damaged = maybe_damage(in, &path, "./*~01a$[");
  append_json(&filter, "{");
  name_quote(slice_of_bytes(&path), &filter);
  append_json(&filter, ":{'exists':true}}");

  const long plain = count_matches(node, "plain", &filter, slice_units);
  const long strict = count_matches(node, "strict", &filter, slice_units);
  FUZZ_CHECK(strict == plain || (strict == REFUSED && (plain == 0 || may_hide_names)));
  if (!is_damaged && strcmp(first, "nmae") == 0) FUZZ_CHECK(strict == REFUSED);
  bytes_close(&path);
  bytes_close(&filter);
}

static void fuzz_paths(struct fuzz_input *in, struct node *node, size_t slice_units) {
  enum { LEVELS = 3, PATHS = 4 };
  struct bytes schema = {0}, value = {0}, document = {0};
  write_shape(in, containers[0], LEVELS, &schema, &value);
  declare(node, fuzz_byte(in) % 2 == 1, bytes_text(&schema));
  append_json(&document, bytes_text(&value));
  add(node, "/v1/collections/plain", &document);
  add(node, "/v1/collections/strict", &document);
  const bool has_choice =
      strstr(bytes_text(&schema), "anyOf") != NULL || strstr(bytes_text(&schema), "else") != NULL;
  const bool may_hide_names = has_choice && strchr(bytes_text(&value), '[') != NULL;
  for (unsigned i = 0; i < PATHS; i++) check_path(in, node, slice_units, may_hide_names);
  bytes_close(&schema);
  bytes_close(&value);
  bytes_close(&document);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  struct fuzz_input in = {data, data + n};
  const size_t slice_units = 1u + fuzz_byte(&in);
  struct node node;
  node_open(&node, 4096);
  if (fuzz_byte(&in) % 2 == 0)
    fuzz_time(&in, &node, slice_units);
  else
    fuzz_paths(&in, &node, slice_units);
  node_close(&node);
  return 0;
}
