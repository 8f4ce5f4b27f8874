/* Goal: an index never changes an answer. Method: two nodes get the same random documents and writes, and one
 * has random indexes. Both answer the same random lists, page by page, while writes go on between the pages
 * and between the slices of a page. Ranges, orders and offsets of ids need no index, so they are compared
 * with a twin field. Both nodes reject documents by their bytes (filter/sieve.c), so some lists are also
 * compared with documents that are too long for that.
 *
 * CORACLE_TEST_SEEDS=N runs the seeds from 1 to N, and CORACLE_TEST_SEED=N runs one seed. */
#include <inttypes.h>
#include <stdlib.h>

#include "api_client.h"
#include "base/random.h"
#include "churn.h"
#include "switches.h"
#include "unit.h"

#define LINES "Accept: application/x-ndjson\r\n"
#define TWINS "/v1/collections/twins"
#define PICK(w, from) (from)[below(w, sizeof(from) / sizeof *(from))]

enum {
  SEEDS = SEEDS_TO_RUN(8),
  LISTS = 250,      /* of each seed */
  TWIN_LISTS = 60,  /* likewise */
  AIMED_LISTS = 24, /* for each of the ways below */
  PAGES_MAX = 4,
  SHORT_ARRAY_ELEMENTS_MAX = 32, /* as in index/field_entries.h, whose names clash with those of jansson */
  INDEX_ELEMENTS_MAX = 1024,
  DECLARED = 6, /* indexes at a time, beside the index of words */
};

enum { PLAIN, INDEXED, NODES };

/* Ways to a page that random lists seldom take, so that some lists aim at each. */
enum way { BY_WILDCARD, BY_ANY, BY_CASELESS_TREE, BY_INDEX_RANKS, BY_ID_ORDER, BY_COLLECTION_RANKS, WAYS };
static size_t ways_taken[WAYS];
/* The same for the ways that use keys and numbers in place of documents. */
enum key_way {
  BY_KEY_TEST,
  BY_SKIPPING,
  BY_INTERSECTION,
  BY_UNION,
  BY_SUBTRACTION,
  BY_WALK_OF_MEMBERS,
  BY_OFFSET_SEARCH,
  BY_PART_OF_STRING,
  KEY_WAYS
};
static size_t key_ways_taken[KEY_WAYS];
static struct churn churn;

struct world {
  uint64_t seed;
  struct random random;
  size_t ids_n;   /* documents get one of so many ids */
  size_t variety; /* values come from so many of the words and numbers; with few, many values are equal */
  struct client readers[NODES];
  struct client writers[NODES]; /* second connections to the readers' nodes */
  const char *declared[DECLARED];
  bool is_regular; /* all ids are strings, and an index finds all fields */
  size_t pages, pages_by_index;
};

static size_t below(struct world *w, size_t limit) {
  return (size_t)random_below(&w->random, limit);
}

static bool one_in(struct world *w, size_t n) {
  return below(w, n) == 0;
}

/* Returns the text with a NUL behind it. */
static const char *text_of(struct bytes *text) {
  bytes_append(text, "", 1);
  text->n--;
  return (const char *)text->data;
}

/* ---- Values ---- */

/* Each word as a query has it, and in a spelling that a document may have instead. */
static const char *const words[][2] = {{"oar", "\\u006far"},
                                       {"Oar", "OAR"},
                                       {"1", "\\u0031"},
                                       {"true", "true"},
                                       {"boarding", "boar\u00adding"},
                                       {"café", "cafe\\u0301"},
                                       {"Straße", "STRASSE"},
                                       {"Лодка", "ЛОДКА"},
                                       {"ガラス", "ｶﾞﾗｽ"},
                                       {"東京", "\\u6771\\u4eac"},
                                       {"كتاب", "کتاب"},
                                       {"😀", "\\ud83d\\ude00"},
                                       {"it's", "it’s"},
                                       {"a/b", "a\\/b"},
                                       {"sail", "ｓａｉｌ"},
                                       {"z", "z\\u0000"},
                                       {" ", "\\n"},
                                       {"-", "\\\"\\\\"}};
static const char *const numbers[] = {
    "1",  "0",    "1.0",  "-1",    "2",       "10",       "-0",
    "9",  "1e1",  "1.2",  "12e-1", "-1.25",   "1e-400",   "9007199254740993",
    "77", "1e22", "-1e3", "0.001", "1e99999", "-2e99999", "9007199254740992"};
static const char *const literals[] = {"true", "false", "null"};
static const char *const booleans[] = {"true", "false"}; /* a filter finds null only with isNull */

static size_t pick_varied(struct world *w, size_t n) {
  return below(w, w->variety < n && !one_in(w, 20) ? w->variety : n);
}

static const char *pick_number(struct world *w) {
  return numbers[pick_varied(w, sizeof numbers / sizeof *numbers)];
}

/* Long strings end around the lengths at which an index and an order stop comparing. */
static void add_string(struct world *w, struct bytes *out, bool is_in_document) {
  static const size_t stems[] = {123, 125, 126, 127, 130, 130, 1022};
  const bool is_long = one_in(w, w->seed % 4 == 3 ? 2 : 8);
  for (size_t n = is_long ? PICK(w, stems) : 0; n > 0; n--) bytes_append_string(out, "l");
  for (size_t n = one_in(w, 4) ? below(w, 4) : 1; n > 0; n--) {
    const size_t word = pick_varied(w, sizeof words / sizeof *words);
    bytes_append_string(out, words[word][is_in_document && one_in(w, 4)]);
  }
}

static void add_scalar(struct world *w, struct bytes *out, bool is_in_document) {
  if (one_in(w, 2)) {
    bytes_append_string(out, "\"");
    add_string(w, out, true);
    bytes_append_string(out, "\"");
  } else {
    const char *literal = is_in_document ? PICK(w, literals) : PICK(w, booleans);
    bytes_append_string(out, one_in(w, 4) ? literal : pick_number(w));
  }
}

/* Long arrays end around the number of elements that an index holds, or that it never defers. */
static void add_value(struct world *w, struct bytes *out, size_t one_array_in) {
  if (one_in(w, one_array_in)) {
    bytes_append_string(out, "[");
    static const char *const containers[] = {"[1]", "[0,1]", "{\"x\":\"oar\"}", "{\"*\":1}",
                                             "{\"eq\":1,\"gt\":1}"};
    size_t n = one_in(w, 15) ? SHORT_ARRAY_ELEMENTS_MAX - 1 + below(w, 4) : below(w, 4);
    for (size_t i = n > 0 && one_in(w, 150) ? 2 : INDEX_ELEMENTS_MAX; i < INDEX_ELEMENTS_MAX; i++)
      bytes_printf(out, "%zu,", i % 90);
    for (; n > 0; n--) {
      if (one_in(w, 20))
        bytes_append_string(out, PICK(w, containers));
      else
        add_scalar(w, out, true);
      if (n > 1) bytes_append_string(out, ",");
    }
    bytes_append_string(out, "]");
  } else if (one_in(w, 30)) {
    bytes_append_string(out, one_in(w, 2) ? "{}" : "{\"*\":1}");
  } else {
    add_scalar(w, out, true);
  }
}

/* The field "l" is an array of objects, or seldom an object with a field named *. */
static void add_lines(struct world *w, struct bytes *out) {
  const bool is_object = one_in(w, 25);
  bytes_append_string(out, is_object ? ",\"l\":{\"*\":" : ",\"l\":[");
  for (size_t n = is_object ? 1 : below(w, one_in(w, 30) ? 50 : 4); n > 0; n--) {
    bytes_append_string(out, one_in(w, 10) ? "{\"*\":" : "{\"x\":");
    add_value(w, out, 8);
    bytes_printf(out, ",\"y\":%s}%s", pick_number(w), n > 1 ? "," : "");
  }
  bytes_append_string(out, is_object ? "}" : "]");
}

/* ---- Writes ---- */

/* Returns true if the id is a number in its document. */
static bool add_id(struct bytes *out, size_t number) {
  static const char *const prefixes[] = {"d", "", "D", "-", "d", "", "oar", "d"};
  const size_t kind = number % (sizeof prefixes / sizeof *prefixes);
  bytes_printf(out, "%s%zu", prefixes[kind], number);
  return kind == 1 || kind == 3;
}

/* "n" grows with the id and "old" is true for the first ids, so a walk along "n" may find nothing for long.
 * An index gives up on a document with many numbers before its fields, but not on one with a long text. */
static void add_document(struct world *w, struct bytes *out, size_t number) {
  struct bytes id = {0};
  const char *quote = add_id(&id, number) && !w->is_regular ? "" : "\"";
  bytes_printf(out, "{\"id\":%s%s%s", quote, text_of(&id), quote);
  bytes_printf(out, ",\"ID\":%s%s%s", quote, text_of(&id), quote);
  bytes_close(&id);
  if (!w->is_regular && one_in(w, 200)) {
    bytes_append_string(out, ",\"filler\":[0");
    for (size_t i = 0; i < 1100; i++) bytes_append_string(out, ",123456789012345");
    bytes_append_string(out, "]");
  } else if (one_in(w, 40)) {
    bytes_printf(out, ",\"filler\":\"%0*d\"", (int)below(w, 6000), 0);
  }
  static const char *const openings[] = {",\"a\":", ",\"b\":", ",\"tags\":", ",\"c\":{\"x\":"};
  for (size_t i = 0; i < 4; i++) {
    if (one_in(w, 7)) continue;
    bytes_append_string(out, i == 0 && one_in(w, 20) ? ",\"\\u0061\":" : openings[i]);
    add_value(w, out, i == 2 ? 1 + w->seed % 2 : 10);
    if (i == 3) bytes_append_string(out, "}");
  }
  if (!one_in(w, 20)) bytes_printf(out, ",\"n\":%zu", number / (1 + w->seed % 3));
  bytes_printf(out, ",\"old\":%s", number < w->ids_n / 8 ? "true" : "false");
  if (one_in(w, 3)) add_lines(w, out);
  bytes_append_string(out, "}");
}

static void write_both(struct world *w, const char *method, const char *target, const char *body) {
  for (size_t i = 0; i < NODES; i++) ask(&w->writers[i], method, target, body != NULL ? JSON : NULL, body);
  const int status = w->writers[PLAIN].status;
  if (status != w->writers[INDEXED].status || (status >= 300 && status != 404))
    fail_msg("seed %" PRIu64 ": %s %s: %s", w->seed, method, target, w->writers[INDEXED].body);
}

static void write_document(struct world *w) {
  static const char *const neighbours[] = {"/v1/collections/item/", "/v1/collections/items2/"};
  struct bytes target = {0}, body = {0};
  const size_t number = below(w, w->ids_n);
  bytes_append_string(&target, one_in(w, 30) ? PICK(w, neighbours) : ITEMS "/");
  add_id(&target, number);
  if (one_in(w, 10)) {
    write_both(w, "DELETE", text_of(&target), NULL);
  } else if (one_in(w, 10)) {
    bytes_append_string(&body, "[{\"op\":\"add\",\"path\":\"/b\",\"value\":");
    add_value(w, &body, 10);
    bytes_append_string(&body, "}]");
    write_both(w, "PATCH", text_of(&target), text_of(&body));
  } else {
    add_document(w, &body, number);
    write_both(w, "PUT", text_of(&target), text_of(&body));
  }
  bytes_close(&target);
  bytes_close(&body);
}

/* The plain node changes an index of another collection, so that both nodes count the same revisions. */
static void change_index(struct world *w, const char *method, const char *name) {
  for (size_t i = 0; i < NODES; i++) {
    struct bytes target = {0};
    bytes_printf(&target, "/v1/collections/%s/indexes/%s", i == PLAIN ? "unused" : "items", name);
    ask(&w->writers[i], method, text_of(&target), NULL, NULL);
    assert_true(w->writers[i].status < 300 || w->writers[i].status == 404);
    bytes_close(&target);
  }
}

static void add_caseless_tree(struct world *w, const char *name) {
  struct bytes target = {0};
  bytes_printf(&target, "%s?collation=caseless", name);
  change_index(w, "PUT", text_of(&target));
  bytes_close(&target);
}

static void replace_index(struct world *w, size_t slot) {
  static const char *const names[] = {"a",     "b",     "tags",    "c.x",     "n",           "n",
                                      "old",   "id",    "tags.0",  "tags.*",  "a,b",         "b,a",
                                      "old,n", "a,b,n", "tags,n",  "tags,a",  "c.x,tags",    "old,a,b,c.x",
                                      "b,id",  "l.*.x", "a,l.*.x", "l.*.x,n", "l.*.x,l.*.y", "tags,l.*.x"};
  if (w->declared[slot] != NULL) change_index(w, "DELETE", w->declared[slot]);
  w->declared[slot] = PICK(w, names);
  change_index(w, "PUT", w->declared[slot]);
  if (one_in(w, 2)) add_caseless_tree(w, w->declared[slot]);
}

/* ---- Lists ---- */

static const char *const fields[] = {"a",   "a",  "b",      "b",    "tags",   "c.x",      "n",    "n",
                                     "old", "id", "tags.0", "tags", "tags.*", "tags.*.x", "l.*.x"};

/* Moves the text into the target, percent-encoded. */
static void move_encoded(struct bytes *target, struct bytes *text) {
  for (size_t i = 0; i < text->n; i++) {
    const unsigned byte = text->data[i];
    bytes_printf(target, byte >= 'a' && byte <= 'z' ? "%c" : "%%%02X", byte);
  }
  bytes_close(text);
}

static void add_operand(struct world *w, struct bytes *out, const char *field) {
  const bool is_quoted = one_in(w, 10);
  struct bytes text = {0};
  if (strcmp(field, "id") == 0 && !one_in(w, 8))
    add_id(&text, below(w, one_in(w, 2) ? 10 : w->ids_n));
  else if (strcmp(field, "n") == 0 && !one_in(w, 8))
    bytes_printf(&text, "%zu", below(w, w->ids_n));
  else if (strcmp(field, "old") == 0 || one_in(w, 8))
    bytes_append_string(&text, PICK(w, booleans));
  else if (one_in(w, 2))
    bytes_append_string(&text, pick_number(w));
  else
    add_string(w, &text, false);
  const bool needs_quotes =
      text.n > 0 && strchr("([{' ", text.data[0]) != NULL; /* in notIn and containsAny */
  const char *quote = is_quoted || needs_quotes ? "\"" : "";
  bytes_append_string(out, quote);
  bytes_append_slice(out, slice_of_bytes(&text));
  bytes_append_string(out, quote);
  bytes_close(&text);
}

static void add_filter_with(struct world *w, struct bytes *target, const char *field, const char *suffix) {
  static const char *const operators[] = {
      "eq",     "eq",         "eq",       "in",     "in",         "ne",          "notIn",
      "lt",     "lte",        "gt",       "gte",    "contains",   "containsAny", "notContains",
      "prefix", "startsWith", "endsWith", "exists", "eqCaseless", "inCaseless",  "isNull"};
  static const char *const for_arrays[] = {"contains", "containsAny"};
  static const char *const comparisons[] = {"eqField", "neField", "ltField", "gteField"};
  static const char *const others[] = {"a", "b", "id", "tags"};
  const char *op = strcmp(field, "tags") == 0 && !one_in(w, 4) ? PICK(w, for_arrays) : PICK(w, operators);
  const bool takes_list =
      strncmp(op, "in", 2) == 0 || strcmp(op, "notIn") == 0 || strcmp(op, "containsAny") == 0;
  struct bytes value = {0};
  if (target->n > 4000) return; /* the URL would get too long */
  if (strchr(field, '*') == NULL && strchr(field, '%') == NULL && one_in(w, 20)) {
    bytes_printf(target, "&%s:%s%s=", field, PICK(w, comparisons), suffix);
    bytes_append_string(target, PICK(w, others));
    return;
  }
  bytes_printf(target, "&%s:%s%s=", field, op, suffix);
  if (strcmp(op, "exists") == 0 || strcmp(op, "isNull") == 0)
    bytes_append_string(&value, one_in(w, 2) ? "true" : "false");
  else
    add_operand(w, &value, field);
  for (size_t n = takes_list ? below(w, one_in(w, 3) ? 40 : 4) : 0; n > 0 && value.n < 500; n--) {
    bytes_append_string(&value, ",");
    add_operand(w, &value, field);
  }
  move_encoded(target, &value);
}

static void add_filter(struct world *w, struct bytes *target, const char *field) {
  add_filter_with(w, target, field, "");
}

/* Appends a filter in JSON for an element. `inner` names its fields, and NULL the element itself. */
static void add_element_filter(struct world *w, struct bytes *out, const char *inner, size_t depth) {
  static const char *const joins[] = {"$and", "$or"}, *const others[] = {"y", "*", "x.*", "x.0"};
  static const char *const tests[] = {"\"exists\":true",
                                      "\"isNull\":true",
                                      "\"ne\":1",
                                      "\"eq\":[1]",
                                      "\"startsWith\":\"oa\"",
                                      "\"prefix\":\"l\"",
                                      "\"in\":[0,1,\"1\",true]",
                                      "\"gt\":0,\"lt\":10",
                                      "\"gt\":1",
                                      "\"lte\":\"Oar\"",
                                      "\"eq\":1",
                                      "\"any\":{\"gte\":1,\"lte\":0}",
                                      "\"any\":{\"eq\":1}"};
  if (depth < 2 && one_in(w, 3)) {
    bytes_printf(out, "{\"%s\":[", PICK(w, joins));
    add_element_filter(w, out, inner, depth + 1);
    bytes_append_string(out, ",");
    add_element_filter(w, out, inner, depth + 1);
    bytes_append_string(out, "]}");
    return;
  }
  if (one_in(w, 6)) inner = PICK(w, others);
  if (inner != NULL) bytes_printf(out, "{\"%s\":", inner);
  const bool is_equality = one_in(w, 3) && out->n < 500;
  bytes_printf(out, "{%s", is_equality ? "\"eq\":" : PICK(w, tests));
  if (is_equality) add_scalar(w, out, false);
  bytes_append_string(out, inner != NULL ? "}}" : "}");
}

static void add_any(struct world *w, struct bytes *target) {
  static const char *const arrays[][2] = {
      {"l", "x"}, {"l", "x"}, {"l", "x.*"}, {"tags", NULL}, {"l.*.x", NULL}};
  const char *const *array = PICK(w, arrays);
  struct bytes filter = {0};
  bytes_printf(&filter, "{\"%s\":{\"any\":", array[0]);
  add_element_filter(w, &filter, array[1], 0);
  bytes_append_string(&filter, "}}");
  bytes_append_string(target, "&filter=");
  move_encoded(target, &filter);
}

static void add_search(struct world *w, struct bytes *target) {
  static const char *const parts[] = {"oard", "CAFE",        "strass", "одк",  "ラス",
                                      "ail",  "\"oar oar\"", "d77",    "lloar"};
  struct bytes text = {0};
  for (size_t n = 1 + below(w, 2); n > 0; n--)
    bytes_printf(&text, "%s ", one_in(w, 3) ? PICK(w, parts) : PICK(w, words)[0]);
  bytes_append_string(target, "&q=");
  move_encoded(target, &text);
  if (one_in(w, 3)) bytes_printf(target, "&search=%s,%s", PICK(w, fields), PICK(w, fields));
}

static void add_filters(struct world *w, struct bytes *target) {
  const size_t alternatives = one_in(w, 4) ? 1 + below(w, 3) : 0;
  if (one_in(w, 10)) add_any(w, target);
  for (size_t n = alternatives; n > 0; n--) add_filter_with(w, target, PICK(w, fields), ":or");
  for (size_t n = one_in(w, 2) ? alternatives == 0 : below(w, 4); n > 0; n--)
    add_filter(w, target, PICK(w, fields));
  if (one_in(w, 5)) add_search(w, target);
}

static void add_order(struct world *w, struct bytes *target) {
  for (size_t i = 0, n = one_in(w, 3) ? 1 : below(w, 4); i < n; i++) {
    bytes_printf(target, "%s%s", i == 0 ? "&sort=" : ",", one_in(w, 2) ? "-" : "");
    bytes_append_string(target, PICK(w, fields));
  }
}

/* Random filters seldom fit a compound index. These have equal values for its first fields, and an order by
 * the others. */
static void add_fitting(struct world *w, struct bytes *target) {
  bool sorts = false;
  for (const char *rest = PICK(w, w->declared); *rest != '\0'; rest += *rest == ',') {
    struct bytes field = {0}, value = {0};
    bytes_append(&field, rest, strcspn(rest, ","));
    rest += field.n;
    if (sorts || one_in(w, 3)) {
      if (!sorts && one_in(w, 3))
        add_filter(w, target, text_of(&field));
      else if (!sorts && one_in(w, 2))
        bytes_printf(target, "&%s:in=true,false,0,1,oar,Oar", text_of(&field));
      bytes_printf(target, "%s%s%s", sorts ? "," : "&sort=", one_in(w, 2) ? "-" : "", text_of(&field));
      sorts = true;
    } else if (one_in(w, 3) || strcmp(text_of(&field), "tags") == 0) {
      add_filter(w, target, text_of(&field));
    } else {
      bytes_printf(target, "&%s:eq=", text_of(&field));
      add_operand(w, &value, text_of(&field));
      move_encoded(target, &value);
    }
    bytes_close(&field);
  }
}

/* ---- Comparing ---- */

/* Returns the header's value, or an empty text. The caller closes it. */
static struct bytes copy_header(struct client *c, const char *name) {
  struct bytes line = {0}, value = {0};
  bytes_printf(&line, "\r\n%s: ", name);
  const char *found = strstr((const char *)c->answer.data, text_of(&line));
  if (found != NULL && found < c->body) bytes_append(&value, found + line.n, strcspn(found + line.n, "\r"));
  bytes_close(&line);
  return value;
}

static void assert_same(struct world *w, const char *target, const char *plain, const char *indexed) {
  size_t at = 0;
  while (plain[at] != '\0' && plain[at] == indexed[at]) at++;
  if (plain[at] == indexed[at]) return;
  at = at > 60 ? at - 60 : 0;
  fail_msg("seed %" PRIu64 ": %.400s\nfrom byte %zu: %.200s\nwith indexes: %.200s", w->seed, target, at,
           plain + at, indexed + at);
}

/* A list is refused once it meets a string whose value and text lie on different sides of its bound. Another
 * plan may never meet that string. */
static bool is_refused_for_its_order(const struct world *w) {
  for (size_t i = 0; i < NODES; i++)
    if (w->readers[i].status == 400 && strstr(w->readers[i].body, "compares in another way") != NULL)
      return true;
  return false;
}

static void assert_same_header(struct world *w, const char *target, const char *name) {
  if (is_refused_for_its_order(w)) return;
  struct bytes plain = copy_header(&w->readers[PLAIN], name),
               indexed = copy_header(&w->readers[INDEXED], name);
  assert_same(w, target, text_of(&plain), text_of(&indexed));
  bytes_close(&plain);
  bytes_close(&indexed);
}

static void assert_same_documents(struct world *w, const char *target) {
  if (is_refused_for_its_order(w)) return;
  if (w->readers[PLAIN].status != 200)
    fail_msg("seed %" PRIu64 ": %.400s: %s", w->seed, target, w->readers[PLAIN].body);
  assert_same(w, target, w->readers[PLAIN].body, w->readers[INDEXED].body);
  assert_same_header(w, target, "X-Total-Count");
}

/* A list shows the moment of its first slice, so the writes after that slice must not show. */
static void compare_answers(struct world *w, const char *target, const char *headers, size_t writes) {
  assert_same_under_switches(&w->readers[INDEXED], "GET", target, headers, NULL);
  const size_t budget = one_in(w, 2) ? 1 + below(w, 600) : 0;
  for (size_t i = 0; i < NODES; i++) {
    struct client *c = &w->readers[i];
    c->budget = budget;
    ask_begin(c, "GET", target, headers, (struct slice){0});
    while (c->slices == 0 && ask_on(c)) continue;
  }
  for (size_t i = 0; i < writes; i++) write_document(w);
  const bool churns = writes > 0 && one_in(w, 6);
  const size_t slices = w->readers[INDEXED].slices;
  if (churns) churn_indexes(&churn, &w->random, w->readers[INDEXED].replica, w->readers[PLAIN].replica);
  w->readers[PLAIN].budget = 0;
  for (size_t i = 0; i < NODES; i++) {
    while (ask_on(&w->readers[i])) continue;
    ask_end(&w->readers[i]);
  }
  churn.old_views += churns && w->readers[INDEXED].slices > slices;
  assert_same_documents(w, target);
  assert_same_header(w, target, "Link");
}

/* A refusal has no timing. */
static const char *timing_with_indexes(struct world *w) {
  return w->readers[INDEXED].status == 200 ? header(&w->readers[INDEXED], "Server-Timing")
                                           : "examined;desc=0";
}

static bool has_used_index(struct world *w) {
  return strstr(timing_with_indexes(w), "index;") != NULL;
}

static void compare_linked_pages(struct world *w, struct bytes *target, size_t pages_max) {
  for (size_t page = 0; page < pages_max && target->n > 0; page++) {
    compare_answers(w, text_of(target), NULL, below(w, 3));
    w->pages++;
    w->pages_by_index += has_used_index(w);
    struct bytes link = copy_header(&w->readers[INDEXED], "Link");
    target->n = 0;
    if (link.n > 0) bytes_append(target, link.data + 1, strcspn(text_of(&link), ">") - 1);
    bytes_close(&link);
  }
}

static void compare_pages(struct world *w, struct bytes *target) {
  bytes_printf(target, ITEMS "?limit=%zu", 1 + below(w, one_in(w, 4) ? 150 : 10));
  if (one_in(w, 2)) bytes_append_string(target, "&count=false");
  if (one_in(w, 3)) bytes_printf(target, "&offset=%zu", below(w, one_in(w, 2) ? w->ids_n * 3 / 4 : 20));
  if (one_in(w, 10)) bytes_append_string(target, "&with=revision");
  if (one_in(w, 2)) {
    if (one_in(w, 4)) add_filters(w, target);
    add_fitting(w, target);
  } else {
    add_filters(w, target);
    add_order(w, target);
  }
  if (strstr(text_of(target), "&sort=") != NULL) {
    if (one_in(w, 4) && strchr(strstr(text_of(target), "&sort="), ',') == NULL)
      bytes_append_string(target, ",-id");
    if (one_in(w, 4)) bytes_append_string(target, "&collation=caseless");
    if (one_in(w, 2)) bytes_append_string(target, "&nulls=last");
  }
  compare_linked_pages(w, target, PAGES_MAX);
}

static void compare_exports(struct world *w, struct bytes *target) {
  const bool is_table = one_in(w, 2);
  bytes_append_string(target, ITEMS "?fields=id,n");
  add_filters(w, target);
  if (is_table) add_order(w, target);
  compare_answers(w, text_of(target), is_table ? "Accept: text/csv\r\n" : LINES, below(w, 3));
}

static void compare_groups(struct world *w, struct bytes *target) {
  bytes_printf(target, ITEMS "?group=%s,old&sum=n&min=n&max=id", one_in(w, 2) ? "id:2" : "id");
  add_filters(w, target);
  compare_answers(w, text_of(target), NULL, below(w, 3));
}

static void compare_changes(struct world *w, struct bytes *target) {
  bytes_append_string(target, "/v1/changes?since=0&wait_ms=0&collection=items");
  add_filters(w, target);
  compare_answers(w, text_of(target), NULL, 0);
}

/* Only for "id" does 17 equal "17". A filter may show that if it is an equality with quotes, or with a field.
 */
static bool may_equate_two_spellings(const char *filter) {
  static const char *const equalities[] = {":eq=", ":ne=", ":in=", ":notIn="};
  for (size_t i = 0; i < sizeof equalities / sizeof *equalities; i++)
    if (strstr(filter, equalities[i]) != NULL) return strstr(filter, "%22") != NULL;
  return strstr(filter, ":eqField=") != NULL || strstr(filter, ":neField=") != NULL;
}

/* The field "ID" has the same value as "id", but the tree of documents cannot answer its filters. */
static void compare_id_with_twin(struct world *w, struct bytes *target) {
  bytes_append_string(target, ITEMS "?limit=1000&fields=id");
  for (size_t n = 1 + below(w, 2); n > 0; n--) {
    const size_t from = target->n;
    do {
      target->n = from;
      add_filter(w, target, "id");
    } while (may_equate_two_spellings(text_of(target) + from));
  }
  ask(&w->readers[INDEXED], "GET", text_of(target), NULL, NULL);
  for (char *at = strstr((char *)target->data, "&id:"); at != NULL; at = strstr(at, "&id:")) {
    at[1] = 'I';
    at[2] = 'D';
  }
  ask(&w->readers[PLAIN], "GET", text_of(target), NULL, NULL);
  assert_same_documents(w, text_of(target));
}

static unsigned long examined_with_indexes(struct world *w) {
  return strtoul(timing_with_indexes(w) + strlen("examined;desc="), NULL, 10);
}

/* Likewise, the tree of documents has neither the order of "ID", nor the ranks for a filter on it. */
static bool compare_id_order_with_twin(struct world *w, bool has_offset) {
  const bool sorts = !has_offset || one_in(w, 2), descends = one_in(w, 2),
             has_cursor = !has_offset && one_in(w, 2);
  const size_t offset = has_offset ? below(w, w->ids_n) : 0, after = below(w, w->ids_n);
  struct bytes target = {0}, id = {0};
  const char *quote = add_id(&id, after) && one_in(w, 2) ? "" : "%22";
  for (size_t i = 0; i < NODES; i++) {
    target.n = 0;
    bytes_printf(&target, ITEMS "?limit=3&offset=%zu%s", offset, i == PLAIN ? "&ID:exists=true" : "");
    if (sorts) bytes_printf(&target, "&sort=%s%s,n", descends ? "-" : "", i == PLAIN ? "ID" : "id");
    if (has_cursor)
      bytes_printf(&target, "&after=%%5B%s%s%s,20,%%22%s%%22%%5D", quote, text_of(&id), quote, text_of(&id));
    ask(&w->readers[i], "GET", text_of(&target), NULL, NULL);
  }
  assert_same_documents(w, text_of(&target));
  bytes_close(&target);
  bytes_close(&id);
  return examined_with_indexes(w) <= 5 && !has_used_index(w);
}

/* Only POST /v1/reads shows a list's etag. */
static void compare_etags(struct world *w) {
  struct bytes body = {0};
  bytes_append_string(&body, "{\"reads\":[{\"path\":\"items\",\"limit\":5,\"filter\":{\"l\":{\"any\":");
  add_element_filter(w, &body, "x", 0);
  bytes_printf(&body, "}}},{\"path\":\"items\",\"limit\":5,\"filter\":{\"l.*.x\":%s},\"sort\":\"-id\"}",
               pick_number(w));
  bytes_printf(
      &body, ",{\"path\":\"items\",\"limit\":5,\"sort\":\"-a\",\"collation\":\"caseless\",\"offset\":%zu}]}",
      below(w, w->ids_n));
  assert_same_under_switches(&w->readers[INDEXED], "POST", "/v1/reads", JSON, text_of(&body));
  for (size_t i = 0; i < NODES; i++) ask(&w->readers[i], "POST", "/v1/reads", JSON, text_of(&body));
  assert_same_documents(w, text_of(&body));
  assert_non_null(strstr(w->readers[INDEXED].body, "\"etag\""));
  bytes_close(&body);
}

/* Returns true if the list's first page has taken that way. */
static bool compare_aimed_list(struct world *w, enum way way) {
  static const char *const wildcards[] = {"l.*.x", "l.*.x", "l.*.x.*", "tags.*"};
  static const char *const orders[] = {"a",    "-a",        "-a,-id", "b,-a",
                                       "-b,a", "-b,-a,-id", "-b",     "-a&b:eq=true"};
  if (way >= BY_ID_ORDER) return compare_id_order_with_twin(w, way == BY_COLLECTION_RANKS);
  const size_t offset = way == BY_INDEX_RANKS ? below(w, w->ids_n * 3 / 4) : 0;
  struct bytes target = {0};
  bytes_printf(&target, ITEMS "?limit=%zu&offset=%zu", 1 + below(w, 8), offset);
  if (way == BY_WILDCARD)
    add_filter(w, &target, PICK(w, wildcards));
  else if (way == BY_ANY)
    add_any(w, &target);
  else
    bytes_printf(&target, "&sort=%s", PICK(w, orders));
  if (way == BY_CASELESS_TREE || (way == BY_INDEX_RANKS && one_in(w, 2)))
    bytes_append_string(&target, "&collation=caseless");
  if (way != BY_WILDCARD && way != BY_ANY && one_in(w, 3)) bytes_append_string(&target, "&nulls=last");
  const bool has_other_filter = one_in(w, 3);
  if (has_other_filter) add_filter(w, &target, "a");
  ask(&w->readers[INDEXED], "GET", text_of(&target), NULL, NULL);
  const bool is_taken = !has_other_filter && strstr(text_of(&target), "&b:") == NULL && has_used_index(w) &&
                        (way != BY_INDEX_RANKS || examined_with_indexes(w) < offset);
  compare_linked_pages(w, &target, 2);
  bytes_close(&target);
  return is_taken;
}

static void compare_aimed_lists(struct world *w) {
  /* Pointers give these other names than the random indexes have. */
  static const char *const names[] = {"%2Fa", "%2Fb,a", "%2Fl%2F*%2Fx", "l.*.x.*", "%2Ftags", "%2Fa,l.*.x"};
  enum { NAMES = sizeof names / sizeof *names };
  for (size_t i = 0; i < NAMES; i++) add_caseless_tree(w, names[i]);
  for (size_t i = 0; i < AIMED_LISTS; i++) {
    for (enum way way = 0; way < WAYS; way++) ways_taken[way] += compare_aimed_list(w, way);
    if (i % 4 == 0) compare_etags(w);
  }
  for (size_t i = 0; i < NAMES; i++) change_index(w, "DELETE", names[i]);
}

/* Appends a condition that many documents meet, or any other. */
static void add_wide_filter(struct world *w, struct bytes *target, const char *field, const char *suffix) {
  static const char *const tests[][2] = {
      {"ne", "1"},        {"gte", "0"},
      {"lt", "p"},        {"gt", "lll"},
      {"exists", "true"}, {"notIn", "0,1,2,9,10,77,1e22,oar,true,1e99999"},
      {"prefix", "l"},    {"in", "0,1,2,-1,1.2,1e-400,oar,Oar,false,true"}};
  const char *const *test = PICK(w, tests);
  if (one_in(w, 3))
    add_filter_with(w, target, field, suffix);
  else
    bytes_printf(target, "&%s:%s%s=%s", field, test[0], suffix, test[1]);
}

static void add_key_way(struct world *w, struct bytes *target, enum key_way way) {
  static const char *const parts[] = {"oard", "CAFE",  "strass", "%D0%BE%D0%B4%D0%BA",
                                      "ail",  "lloar", "oar",    "1e22"};
  static const char *const merged[] = {"n,c.x", "-n,c.x", "-old,n,-c.x", "-c.x", "c.x"};
  switch (way) {
  case BY_KEY_TEST:
    bytes_printf(target, "&old:eq=false&count=false&sort=%sn", one_in(w, 2) ? "-" : "");
    for (size_t n = 1 + below(w, 2); n > 0; n--) add_wide_filter(w, target, "c.x", one_in(w, 2) ? ":or" : "");
    if (one_in(w, 3)) bytes_printf(target, "&n:lt:or=%zu", below(w, w->ids_n));
    return;
  case BY_SKIPPING:
    add_filter(w, target, one_in(w, 2) ? "l.0.x" : "l.0.y");
    if (one_in(w, 2)) bytes_printf(target, "&sort=%sl.0.x", one_in(w, 2) ? "-" : "");
    return;
    break;
  case BY_INTERSECTION:
    add_wide_filter(w, target, "a", "");
    add_wide_filter(w, target, one_in(w, 2) ? "b" : "tags.*", "");
    break;
  case BY_UNION:
    add_wide_filter(w, target, "a", ":or");
    add_wide_filter(w, target, one_in(w, 2) ? "b" : "tags.*", ":or");
    break;
  case BY_SUBTRACTION:
    bytes_append_string(target, "&old:eq=false&ID:prefix=d");
    if (one_in(w, 2)) add_wide_filter(w, target, "a", "");
    break;
  case BY_WALK_OF_MEMBERS:
    bytes_printf(target, "&count=false&ID:gte=d%s", one_in(w, 2) ? "&sort=id" : "");
    if (one_in(w, 2)) add_wide_filter(w, target, "a", "");
    return;
  case BY_OFFSET_SEARCH:
    bytes_printf(target, "&old:in=true,false&offset=%zu&sort=%s", w->ids_n / 3 + below(w, w->ids_n / 2),
                 PICK(w, merged));
    return;
  case BY_PART_OF_STRING:
    bytes_printf(target, "&%s:contains=%s", PICK(w, fields), PICK(w, parts));
    break;
  case KEY_WAYS:
    break;
  }
  if (one_in(w, 2)) add_order(w, target);
}

static unsigned long number_in_plan(const char *plan, const char *field) {
  const char *found = strstr(plan, field);
  return found != NULL ? strtoul(found + strlen(field), NULL, 10) : 0;
}

static bool has_taken_key_way(const struct world *w, const char *plan, enum key_way way) {
  const unsigned long keys = number_in_plan(plan, "\"keys_examined\":");
  const bool intersects = strstr(plan, "\"intersected\"") != NULL,
             counts_keys = strstr(plan, "\"count\":{\"method\":\"keys\"") != NULL;
  const bool has_several = intersects && strstr(strstr(plan, "\"intersected\""), "\",\"") < strchr(plan, ']');
  const bool walks = strstr(plan, "\"page\":{\"method\":\"walk\"") != NULL;
  const bool is_taken[KEY_WAYS] = {
      [BY_KEY_TEST] = keys > 0 && !intersects,
      [BY_SKIPPING] = strstr(plan, "\"skips\"") != NULL,
      [BY_INTERSECTION] = counts_keys && has_several,
      [BY_UNION] = counts_keys && has_several,
      [BY_SUBTRACTION] = has_several && keys < w->ids_n * 2 / 3, /* most documents are not old */
      [BY_WALK_OF_MEMBERS] = intersects && number_in_plan(plan, "\"examined\":") > 128,
      [BY_OFFSET_SEARCH] = walks && number_in_plan(plan, "\"examined\":") < w->ids_n / 4,
      [BY_PART_OF_STRING] = strstr(plan, "\"words\"") != NULL};
  return is_taken[way];
}

/* Only POST /v1/reads can ask for a count alone. */
static void compare_counts(struct world *w) {
  static const char *const choices[] = {"\"a\":{\"ne\":1}", "\"old\":false",
                                        "\"$or\":[{\"old\":true},{\"a\":{\"gt\":0},\"b\":{\"lt\":\"p\"}}]"};
  struct bytes body = {0};
  bytes_printf(&body, "{\"reads\":[{\"path\":\"items\",\"limit\":0,\"filter\":{%s,\"b\":{\"%s\":%s}}}]}",
               PICK(w, choices), one_in(w, 2) ? "ne" : "gte", pick_number(w));
  assert_same_under_switches(&w->readers[INDEXED], "POST", "/v1/reads", JSON, text_of(&body));
  for (size_t i = 0; i < NODES; i++) ask(&w->readers[i], "POST", "/v1/reads", JSON, text_of(&body));
  assert_same_documents(w, text_of(&body));
  bytes_close(&body);
}

static void compare_lists_by_keys(struct world *w) {
  static const char *const names[] = {"%2Fa",       "%2Fb",         "%2Ftags",    "ID",   "%2Fold,n,c.x",
                                      "%2Fold,c.x", "%2Fold,l.0.x", "%2Fb,l.0.y", "%2Fid"};
  enum { NAMES = sizeof names / sizeof *names };
  struct bytes target = {0}, explaining = {0};
  for (size_t i = 0; i < NAMES; i++) change_index(w, "PUT", names[i]);
  for (size_t i = 0; i < AIMED_LISTS; i++) {
    for (enum key_way way = 0; way < KEY_WAYS; way++) {
      target.n = explaining.n = 0;
      bytes_printf(&target, ITEMS "?limit=%zu", 1 + below(w, 8));
      add_key_way(w, &target, way);
      bytes_printf(&explaining, "%s&explain=true", text_of(&target));
      ask(&w->readers[INDEXED], "GET", text_of(&explaining), NULL, NULL);
      key_ways_taken[way] += has_taken_key_way(w, w->readers[INDEXED].body, way);
      compare_linked_pages(w, &target, 2);
    }
    compare_counts(w);
  }
  for (size_t i = 0; i < NAMES; i++) change_index(w, "DELETE", names[i]);
  bytes_close(&target);
  bytes_close(&explaining);
}

/* Copies some documents to the collection "twins" of both nodes. On the plain node, white space makes each
 * too long for the sieve. On the other, it puts the fields far into the document for every other seed. */
static void make_twins(struct world *w) {
  ask(&w->readers[PLAIN], "GET", ITEMS "?limit=150", LINES, NULL);
  for (size_t i = 0; i < NODES; i++) {
    struct bytes lines = {0};
    for (const char *at = w->readers[PLAIN].body, *end; (end = strchr(at, '\n')) != NULL; at = end + 1)
      bytes_printf(&lines, "{%*s%.*s%*s}\n", (int)(w->seed % 2) * 600, "", (int)(end - at - 2), at + 1,
                   i == PLAIN ? 4096 : 0, "");
    ask(&w->writers[i], "POST", TWINS, "Content-Type: application/x-ndjson\r\n", text_of(&lines));
    assert_int_equal(w->writers[i].status, 200);
    bytes_close(&lines);
  }
}

static void compare_twins(struct world *w) {
  struct bytes target = {0};
  bytes_append_string(&target, TWINS "?limit=1000&fields=id");
  add_filters(w, &target);
  compare_answers(w, text_of(&target), NULL, 0);
  bytes_close(&target);
}

/* ---- A run ---- */

static struct world *open_world(uint64_t seed) {
  static const size_t sizes[] = {300, 40, 500, 200, 1500}, varieties[] = {3, 100, 6};
  struct world *w = calloc(1, sizeof *w);
  assert_non_null(w);
  w->seed = w->random.state = seed;
  w->ids_n = sizes[seed % 5];
  w->is_regular = seed % 2 == 0;
  w->variety = PICK(w, varieties);
  for (size_t i = 0; i < NODES; i++) {
    client_open(&w->readers[i], LEADER, API_REDIRECT);
    api_disable_plans(w->readers[i].api, NO_ADVICE);
    w->writers[i] = (struct client){.api = w->readers[i].api,
                                    .replica = w->readers[i].replica,
                                    .parser = http_parser_new(CLIENT_DOCUMENT_BYTES_MAX, API_STREAMED_TYPES),
                                    .view = w->readers[i].view,
                                    .verdict = w->readers[i].verdict,
                                    .read_verdict = w->readers[i].read_verdict};
  }
  return w;
}

static void close_world(struct world *w) {
  for (size_t i = 0; i < NODES; i++) {
    http_parser_free(w->writers[i].parser);
    bytes_close(&w->writers[i].sent);
    bytes_close(&w->writers[i].piece);
    bytes_close(&w->writers[i].answer);
    client_close(&w->readers[i]);
  }
  free(w);
}

/* Some indexes are built from the documents, and others grow with the writes. */
static void run_seed(uint64_t seed) {
  struct world *w = open_world(seed);
  for (size_t slot = 0; slot < DECLARED; slot++) {
    replace_index(w, slot);
    if (slot == seed % DECLARED) change_index(w, "PUT", "*");
    for (size_t i = 0; i < w->ids_n / 4; i++) write_document(w);
  }
  compare_aimed_lists(w);
  compare_lists_by_keys(w);
  for (size_t i = 0; i < LISTS; i++) {
    struct bytes target = {0};
    if (one_in(w, 30)) replace_index(w, below(w, DECLARED));
    if (i == LISTS * 3 / 4 && one_in(w, 3)) write_both(w, "DELETE", ITEMS "?drop=true", NULL);
    if (one_in(w, 10))
      compare_exports(w, &target);
    else if (one_in(w, 15))
      compare_groups(w, &target);
    else if (one_in(w, 20))
      compare_changes(w, &target);
    else if (one_in(w, 15))
      compare_id_with_twin(w, &target);
    else
      compare_pages(w, &target);
    bytes_close(&target);
  }
  make_twins(w); /* last, since the nodes then count different revisions */
  for (size_t i = 0; i < TWIN_LISTS; i++) compare_twins(w);
  if (w->pages_by_index * 20 < w->pages)
    fail_msg("seed %" PRIu64 ": only %zu of %zu pages used an index", seed, w->pages_by_index, w->pages);
  close_world(w);
}

TEST(lists_are_the_same_with_indexes) {
  const char *only = getenv("CORACLE_TEST_SEED"), *many = getenv("CORACLE_TEST_SEEDS");
  const uint64_t first = only != NULL ? strtoull(only, NULL, 10) : 1;
  const uint64_t n = only != NULL ? 1 : many != NULL ? strtoull(many, NULL, 10) : SEEDS;
  for (uint64_t i = 0; i < n; i++) run_seed(first + i);
  if (only == NULL) assert_all_churn_has_happened(&churn);
  for (size_t way = 0; only == NULL && n > 1 && way < WAYS; way++)
    if (ways_taken[way] < 2 * n) fail_msg("way %zu was taken only %zu times", way, ways_taken[way]);
  for (size_t way = 0; only == NULL && n > 1 && way < KEY_WAYS; way++)
    if (key_ways_taken[way] < n)
      fail_msg("way %zu by keys was taken only %zu times", way, key_ways_taken[way]);
}
