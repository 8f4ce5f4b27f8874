/* Goal: a nested filter in JSON selects what its definition says, with and without indexes, in slices of any
 * size. Method: a model evaluates random filters on jansson's trees, by plain recursion. Two nodes have the
 * same documents, and one has every kind of index. Documents are written while a list is under way.
 *
 * CORACLE_TEST_SEEDS=N runs the seeds from 1 to N, and CORACLE_TEST_SEED=N runs one seed. */
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#include "api_client.h"
#include "base/random.h"
#include "churn.h"
#include "http/response.h"
#include "switches.h"
#include "unit.h"

#define PICK(from) (from)[below(w, sizeof(from) / sizeof *(from))]

/* Sanitizers run all seeds too, since one seed does not bring about every kind of churn. */
enum { SEEDS = 3, FILTERS = 400 /* of each seed */, IDS = 90 };
enum { PLAIN, INDEXED, NODES };

static struct churn churn;

struct world {
  uint64_t seed;
  struct random random;
  struct client readers[NODES], writers[NODES];
  json_t *documents[IDS]; /* by id; NULL if there is none */
  size_t matches, by_index, by_unique;
};

static size_t below(struct world *w, size_t limit) {
  return (size_t)random_below(&w->random, limit);
}

static bool one_in(struct world *w, size_t n) {
  return below(w, n) == 0;
}

/* ---- The model. Its strings are ASCII, except for a leading É or é, which only equalities meet. ---- */

static bool filter_holds(json_t *filter, json_t *document, bool is_element);

static bool equal(json_t *a, json_t *b) {
  const char *name;
  json_t *value;
  size_t i;
  if (json_is_number(a) && json_is_number(b)) return json_number_value(a) == json_number_value(b);
  if (json_is_array(a) && json_is_array(b)) {
    json_array_foreach(a, i, value) if (!equal(value, json_array_get(b, i))) return false;
    return json_array_size(a) == json_array_size(b);
  }
  if (!json_is_object(a) || !json_is_object(b)) return json_equal(a, b);
  json_object_foreach(a, name, value) if (!equal(value, json_object_get(b, name))) return false;
  return json_object_size(a) == json_object_size(b);
}

static bool is(const char *op, const char *name) {
  return strcmp(op, name) == 0;
}

static bool equal_apart_from_case(const char *a, const char *b) {
  const size_t accented = a[0] == '\xc3' && b[0] == '\xc3' ? 2 : 0;
  return strcasecmp(a + accented, b + accented) == 0;
}

static bool value_meets(json_t *value, const char *op, json_t *operand) {
  const char *text = json_string_value(value), *wanted = json_string_value(operand);
  const bool are_strings = text != NULL && wanted != NULL;
  json_t *element;
  size_t i;
  if (is(op, "in") || is(op, "inCaseless") || is(op, "containsAny")) {
    const char *single = is(op, "in") ? "eq" : is(op, "inCaseless") ? "eqCaseless" : "contains";
    json_array_foreach(operand, i, element) if (value_meets(value, single, element)) return true;
    return false;
  }
  if (is(op, "any") || (is(op, "contains") && json_is_array(value))) {
    json_array_foreach(value, i, element) {
      if (is(op, "any") ? filter_holds(operand, element, true) : equal(element, operand)) return true;
    }
    return false;
  }
  if (is(op, "eq")) return equal(value, operand);
  if (is(op, "exists")) return true;
  if (is(op, "isNull")) return !json_is_null(value);
  if (is(op, "eqCaseless")) return are_strings && equal_apart_from_case(text, wanted);
  if (is(op, "contains")) return are_strings && strcasestr(text, wanted) != NULL;
  if (is(op, "prefix")) return are_strings && strncmp(text, wanted, strlen(wanted)) == 0;
  if (is(op, "startsWith")) return are_strings && strncasecmp(text, wanted, strlen(wanted)) == 0;
  if (is(op, "endsWith"))
    return are_strings && strlen(text) >= strlen(wanted) &&
           strcasecmp(text + strlen(text) - strlen(wanted), wanted) == 0;
  if (!are_strings && !(json_is_number(value) && json_is_number(operand))) return false;
  const double difference =
      are_strings ? (double)strcmp(text, wanted) : json_number_value(value) - json_number_value(operand);
  return difference == 0 ? op[2] == 'e' : (difference < 0) == (op[0] == 'l');
}

static bool some_value_meets(json_t *value, const char *path, const char *op, json_t *operand) {
  if (value == NULL || *path == '\0') return value != NULL && value_meets(value, op, operand);
  const size_t n = strcspn(path, ".");
  const char *rest = path + n + (path[n] == '.');
  json_t *element;
  size_t i;
  json_array_foreach(value, i, element) {
    if ((*path == '*' || (size_t)(*path - '0') == i) && some_value_meets(element, rest, op, operand))
      return true;
    if (*path >= 'a' && some_value_meets(element, path, op, operand)) return true; /* a name */
  }
  char key[64];
  snprintf(key, sizeof key, "%.*s", (int)n, path);
  return some_value_meets(json_object_get(value, key), rest, op, operand);
}

/* Follows a path without a *. A name looks into no array. */
static json_t *single_value(json_t *value, const char *path) {
  const size_t n = strcspn(path, ".");
  value = json_is_array(value) && *path == '0' ? json_array_get(value, 0) : json_object_getn(value, path, n);
  return path[n] == '.' ? single_value(value, path + n + 1) : value;
}

/* No other field has the value of an id, so the model needs no rule for those. */
static bool fields_meet(json_t *a, const char *op, json_t *b) {
  char relation[4];
  snprintf(relation, sizeof relation, "%.*s", (int)strcspn(op, "F"), op);
  if (is(relation, "ne")) return !fields_meet(a, "eqField", b);
  return a != NULL && b != NULL && !json_is_null(a) && value_meets(a, relation, b);
}

static bool condition_holds(json_t *document, const char *path, const char *op, json_t *operand) {
  if (strstr(op, "Field") != NULL)
    return fields_meet(single_value(document, path), op, single_value(document, json_string_value(operand)));
  const char *positive = is(op, "ne")            ? "eq"
                         : is(op, "notIn")       ? "in"
                         : is(op, "notContains") ? "contains"
                                                 : op;
  const bool is_negated = positive != op || (is(op, "exists") && json_is_false(operand)) ||
                          (is(op, "isNull") && json_is_true(operand));
  if (is(path, "id") && (is(positive, "eq") || is(positive, "in")) &&
      json_is_integer(json_object_get(document, "id"))) {
    json_t *text = json_sprintf("%d", (int)json_integer_value(json_object_get(document, "id")));
    const bool has_text = value_meets(text, positive, operand);
    json_decref(text);
    if (has_text) return !is_negated;
  }
  return some_value_meets(document, path, positive, operand) != is_negated;
}

static const char *const operators[] = {
    "eq",       "ne",       "in",       "notIn",       "lt",          "lte",    "gt",
    "gte",      "contains", "contains", "containsAny", "notContains", "prefix", "startsWith",
    "endsWith", "exists",   "isNull",   "eqCaseless",  "inCaseless",  "eq",     "in"};

static bool member_holds(const char *name, json_t *value, json_t *document, bool is_element) {
  const char *op;
  json_t *inner;
  size_t i, held = 0;
  if (is(name, "$not")) return !filter_holds(value, document, is_element);
  if (name[0] == '$') {
    json_array_foreach(value, i, inner) held += filter_holds(inner, document, is_element);
    return is(name, "$or") ? held > 0 : held == json_array_size(value);
  }
  for (i = 0; is_element && i < sizeof operators / sizeof *operators; i++)
    if (is(name, operators[i])) return condition_holds(document, "", name, value);
  if (!json_is_object(value)) return condition_holds(document, name, "eq", value);
  json_object_foreach(value, op, inner) if (!condition_holds(document, name, op, inner)) return false;
  return true;
}

static bool filter_holds(json_t *filter, json_t *document, bool is_element) {
  const char *name;
  json_t *value;
  json_object_foreach(filter, name, value) if (!member_holds(name, value, document, is_element)) return false;
  return true;
}

/* ---- Random values and filters ---- */

static json_t *random_string(struct world *w) {
  static const char *const words[] = {"", "1", "null", "oar", "Oar", "OARS", "sail", "a\"b", "true"};
  if (one_in(w, 12)) return json_sprintf("%0130d%s", 0, PICK(words)); /* too long for an index's key */
  return json_string(PICK(words));
}

static json_t *random_scalar(struct world *w) {
  if (one_in(w, 5)) return one_in(w, 2) ? json_null() : json_boolean(one_in(w, 2));
  if (one_in(w, 2)) return random_string(w);
  return one_in(w, 3) ? json_real((double)below(w, 6) / 2) : json_integer((json_int_t)below(w, 4) - 1);
}

static json_t *random_value(struct world *w, size_t depth) {
  if (depth == 0 || !one_in(w, 4)) return random_scalar(w);
  const bool is_array = one_in(w, 2);
  json_t *container = is_array ? json_array() : json_object();
  for (size_t n = below(w, 3); n > 0; n--) {
    json_t *value = one_in(w, 2) ? json_integer(1) : random_value(w, depth - 1);
    if (is_array)
      json_array_append_new(container, value);
    else
      json_object_set_new(container, one_in(w, 2) ? "a" : "b", value);
  }
  return container;
}

/* The first ids are numbers, and the order of the numbers is that of the ids as text. */
static json_t *id_of(size_t number) {
  return number < IDS / 3 ? json_integer(100 + (json_int_t)number) : json_sprintf("d%zu", 100 + number);
}

static json_t *random_mail(struct world *w) {
  static const char *const names[] = {"ada", "Ada", "ADA", "\xc3\x89va", "\xc3\xa9va"};
  return json_sprintf("%s%zu@x", PICK(names), below(w, 25));
}

static bool holds_mail(const char *field) {
  return is(field, "mail") || is(field, "name") || is(field, "aliases.*");
}

static json_t *random_operand(struct world *w, const char *field, const char *op) {
  if (is(op, "exists") || is(op, "isNull")) return json_boolean(one_in(w, 2));
  if (is(op, "in") || is(op, "notIn") || is(op, "containsAny") || is(op, "inCaseless")) {
    json_t *list = json_array();
    for (size_t n = below(w, one_in(w, 3) ? 40 : 4); n > 0; n--)
      json_array_append_new(list, random_operand(w, field, is(op, "inCaseless") ? "eqCaseless" : "contains"));
    return list;
  }
  if (holds_mail(field)) return random_mail(w);
  const bool needs_string = is(op, "prefix") || strstr(op, "With") != NULL || is(op, "eqCaseless");
  if (is(field, "id") && (needs_string || one_in(w, 6)))
    return json_sprintf("%s%zu", one_in(w, 2) ? "" : "d",
                        one_in(w, 2) ? 10 + below(w, 9) : 100 + below(w, IDS));
  if (is(field, "id")) return id_of(below(w, IDS));
  if (needs_string) return random_string(w);
  if (op[0] == 'l' || op[0] == 'g')
    return one_in(w, 2) ? random_string(w) : json_integer((json_int_t)below(w, 3));
  json_t *operand = is(op, "eq") || is(op, "ne") ? random_value(w, 2) : random_scalar(w);
  return json_is_null(operand) ? json_string("null") : operand; /* null is no value in a filter */
}

static json_t *random_filter(struct world *w, size_t depth, bool is_element);

static void add_random_comparison(struct world *w, json_t *condition, bool is_element) {
  static const char *const comparisons[] = {"eqField",  "neField", "ltField",
                                            "lteField", "gtField", "gteField"};
  static const char *const others[] = {"a", "b", "t", "tags", "tags.0", "a.b", "lines.a", "name", "id"};
  const char *other = others[below(w, is_element ? 2 : sizeof others / sizeof *others)];
  json_object_set_new(condition, PICK(comparisons), json_string(other));
}

static void add_random_condition(struct world *w, json_t *filter, size_t depth, bool is_element) {
  static const char *const fields[] = {
      "a",  "a",  "b",    "b",    "t",    "tags",      "tags",  "tags.*", "tags.0",    "a.b",
      "id", "id", "mail", "mail", "name", "aliases.*", "lines", "lines",  "lines.*.a", "lines.*.b"};
  static const char *const for_mail[] = {"eqCaseless", "inCaseless", "eqCaseless", "eq"};
  const char *field = !is_element ? PICK(fields) : one_in(w, 2) ? "a" : "b";
  if (is_element && one_in(w, 3)) {
    const char *op = PICK(operators);
    json_t *operand = random_operand(w, "", op);
    json_object_set_new(filter, op, json_is_object(operand) ? json_pack("[o]", operand) : operand);
    return;
  }
  if (is(field, "name") || one_in(w, 10))
    json_object_set_new(filter, is_element ? "a" : "t", json_integer((json_int_t)below(w, 2)));
  json_t *condition = json_object();
  for (size_t n = one_in(w, 5) ? 2 : 1; n > 0; n--) {
    const char *op = holds_mail(field) ? PICK(for_mail) : PICK(operators);
    if (depth > 0 && one_in(w, is(field, "lines") ? 1 : is(field, "tags") || is_element ? 4 : 20))
      json_object_set_new(condition, "any", random_filter(w, depth - 1, true));
    else if (strchr(field, '*') == NULL && one_in(w, 6))
      add_random_comparison(w, condition, is_element);
    else
      json_object_set_new(condition, op, random_operand(w, field, op));
  }
  json_object_set_new(filter, field, condition);
}

static json_t *random_filter(struct world *w, size_t depth, bool is_element) {
  json_t *filter = json_object();
  for (size_t n = one_in(w, 30) ? 0 : one_in(w, 3) ? 2 : 1; n > 0; n--) {
    if (depth == 0 || one_in(w, 2)) {
      add_random_condition(w, filter, depth, is_element);
    } else if (one_in(w, 4)) {
      json_object_set_new(filter, "$not", random_filter(w, depth - 1, is_element));
    } else {
      json_t *list = json_array();
      for (size_t i = one_in(w, 20) ? 0 : 1 + below(w, 3); i > 0; i--)
        json_array_append_new(list, random_filter(w, depth - 1, is_element));
      json_object_set_new(filter, one_in(w, 3) ? "$and" : "$or", list);
    }
  }
  return filter;
}

/* ---- Writes ---- */

static json_t *random_document(struct world *w, size_t number) {
  json_t *document = json_pack("{so,si,s[],s[],s[]}", "id", id_of(number), "t", (int)below(w, 2), "tags",
                               "lines", "aliases");
  if (!one_in(w, 6)) json_object_set_new(document, "a", random_value(w, 2));
  if (!one_in(w, 6)) json_object_set_new(document, "b", random_value(w, 1));
  if (one_in(w, 2))
    json_object_set_new(document, "mail", one_in(w, 9) ? json_pack("[o]", random_mail(w)) : random_mail(w));
  if (one_in(w, 2)) json_object_set_new(document, "name", random_mail(w));
  for (size_t n = one_in(w, 30) ? 33 : below(w, 4); n > 0; n--) { /* an index may leave out long arrays */
    json_array_append_new(json_object_get(document, "tags"), random_value(w, 1));
    json_array_append_new(json_object_get(document, "lines"),
                          json_pack("{so,so}", "a", random_scalar(w), "b", random_value(w, 1)));
    if (one_in(w, 4)) json_array_append_new(json_object_get(document, "aliases"), random_mail(w));
  }
  return document;
}

/* A write that a unique index rejects is left out on the other node too. */
static void write_document(struct world *w) {
  const size_t number = below(w, IDS);
  json_t *document = one_in(w, 10) ? NULL : random_document(w, number);
  char *body = json_dumps(document, one_in(w, 2) ? JSON_COMPACT : JSON_ENSURE_ASCII), target[64];
  snprintf(target, sizeof target, ITEMS "/%s%zu", number < IDS / 3 ? "" : "d", 100 + number);
  ask(&w->writers[INDEXED], body != NULL ? "PUT" : "DELETE", target, JSON, body);
  if (w->writers[INDEXED].status == 409) {
    json_decref(document);
  } else {
    ask(&w->writers[PLAIN], body != NULL ? "PUT" : "DELETE", target, JSON, body);
    assert_int_equal(w->writers[PLAIN].status, w->writers[INDEXED].status);
    json_decref(w->documents[number]);
    w->documents[number] = document;
  }
  free(body);
}

/* ---- Comparing ---- */

static void ask_both(struct world *w, const char *target) {
  assert_same_under_switches(&w->readers[INDEXED], "GET", target, NULL, NULL);
  for (size_t i = 0; i < NODES; i++) {
    struct client *c = &w->readers[i];
    c->budget = one_in(w, 3) ? 0 : one_in(w, 3) ? 1 : 1 + below(w, 300);
    ask_begin(c, "GET", target, NULL, (struct slice){0});
    while (c->slices == 0 && ask_on(c)) continue;
  }
  write_document(w);
  const bool churns = one_in(w, 4);
  const size_t slices = w->readers[INDEXED].slices;
  if (churns) churn_indexes(&churn, &w->random, w->readers[INDEXED].replica, NULL);
  for (size_t i = 0; i < NODES; i++) {
    while (ask_on(&w->readers[i])) continue;
    ask_end(&w->readers[i]);
  }
  churn.old_views += churns && w->readers[INDEXED].slices > slices;
}

static void check_filter(struct world *w, json_t *filter) {
  static const char *const orders[] = {"&sort=a", "&sort=-b,a", "&sort=t,-mail", "&sort=a&collation=caseless",
                                       ""};
  char *text = json_dumps(filter, JSON_COMPACT);
  struct bytes target = {0}, count = {0};
  json_t *expected = json_array();
  bytes_append_string(&target, ITEMS "?fields=id&filter=");
  percent_encode(&target, slice_of(text));
  for (size_t i = 0; i < IDS; i++)
    if (w->documents[i] != NULL && filter_holds(filter, w->documents[i], false))
      json_array_append_new(expected, json_pack("{so}", "id", id_of(i)));
  w->matches += json_array_size(expected);
  bytes_printf(&count, "%zu", json_array_size(expected));
  bytes_printf(&target, "&limit=%d", IDS);
  for (size_t pass = 0; pass < 2 && target.n < 8000; pass++) {
    ask_both(w, bytes_text(&target));
    for (size_t i = 0; i < NODES; i++) {
      struct client *c = &w->readers[i];
      json_t *found = body_json(c);
      const bool is_right =
          pass == 0 ? json_equal(found, expected) : strcmp(c->body, w->readers[PLAIN].body) == 0;
      if (c->status != 200 || !is_right)
        fail_msg("seed %" PRIu64 ", node %zu: %s\n%s\nbut the model has %s", w->seed, i, text, c->body,
                 pass == 0 ? json_dumps(expected, JSON_COMPACT) : w->readers[PLAIN].body);
      if (pass == 0) assert_header(c, "X-Total-Count", bytes_text(&count));
      json_decref(found);
    }
    const char *timing = header(&w->readers[INDEXED], "Server-Timing");
    w->by_index += strstr(timing, "index;") != NULL;
    w->by_unique += strstr(timing, "index;desc=\"t,name\"") != NULL || strstr(timing, "aliases") != NULL;
    /* The second pass takes a short page from the middle of some order. */
    const char *order = PICK(orders);
    target.n -= 2;
    bytes_printf(&target, "5%s&%s=%zu", order, *order != '\0' ? "offset" : "after",
                 below(w, *order != '\0' ? 4 : 130));
  }
  json_decref(expected);
  bytes_close(&target);
  bytes_close(&count);
  free(text);
}

static void run_seed(uint64_t seed) {
  static const char *const unique[] = {"mail", "aliases.*", "t,name"};
  static const char *const plain[] = {"a", "b", "tags", "t,a", "a.b", "b,a", "tags,t", "id", "tags.0"};
  struct world *w = calloc(1, sizeof *w);
  char target[96];
  w->seed = w->random.state = seed;
  for (size_t i = 0; i < NODES; i++) {
    struct client *c = &w->readers[i];
    client_open(c, LEADER, API_REDIRECT);
    api_disable_plans(c->api, NO_ADVICE);
    w->writers[i] = *c;
    w->writers[i].parser = http_parser_new(CLIENT_DOCUMENT_BYTES_MAX, API_STREAMED_TYPES);
  }
  for (size_t i = 0; i < 7; i++) {
    snprintf(target, sizeof target, ITEMS "/indexes/%s%s",
             i < 3   ? unique[i]
             : i < 5 ? plain[i - 3]
                     : plain[2 + (i + 2 * seed) % 7],
             i < 3 ? "?unique=caseless" : "");
    ask(&w->writers[INDEXED], "PUT", target, NULL, NULL);
    assert_int_equal(w->writers[INDEXED].status, 201);
  }
  for (size_t i = 0; i < 3 * IDS; i++) write_document(w);
  for (size_t i = 0; i < FILTERS; i++) {
    json_t *filter = random_filter(w, below(w, 5), false);
    check_filter(w, filter);
    json_decref(filter);
  }
  assert_true(w->matches > FILTERS && w->by_index > FILTERS / 10 && w->by_unique > 0);
  for (size_t i = 0; i < IDS; i++) json_decref(w->documents[i]);
  for (size_t i = 0; i < NODES; i++) {
    http_parser_free(w->writers[i].parser);
    bytes_close(&w->writers[i].sent);
    bytes_close(&w->writers[i].piece);
    bytes_close(&w->writers[i].answer);
    client_close(&w->readers[i]);
  }
  free(w);
}

TEST(nested_filters_select_what_the_model_does) {
  const char *only = getenv("CORACLE_TEST_SEED"), *many = getenv("CORACLE_TEST_SEEDS");
  const uint64_t first = only != NULL ? strtoull(only, NULL, 10) : 1;
  const uint64_t n = only != NULL ? 1 : many != NULL ? strtoull(many, NULL, 10) : SEEDS;
  for (uint64_t i = 0; i < n; i++) run_seed(first + i);
  if (only == NULL) assert_all_churn_has_happened(&churn);
}
