/* Goal: no change by filter takes more documents than was meant. Method: each operator gets each kind of
 * blank value, in each form of a filter. The change must get 400 and leave all documents, and the list must
 * work. */
#include "api_client.h"
#include "unit.h"

#define EACH(name, array)                                                                                    \
  for (const char *const *(name) = (array); (name) < (array) + sizeof(array) / sizeof *(array); (name)++)

static void open_with_posts(struct client *c) {
  client_open(c, LEADER, API_REDIRECT);
  ask(c, "POST", ITEMS, "Content-Type: application/x-ndjson\r\n",
      "{\"id\":\"a\",\"t\":\"spam\",\"n\":1}\n{\"id\":\"b\",\"t\":\"ham, and eggs\",\"n\":5}\n"
      "{\"id\":\"c\",\"t\":\"\",\"n\":9}\n{\"id\":\"d\",\"t\":\" x\"}\n");
  assert_int_equal(c->status, 200);
}

static void send_filters(struct client *c, const char *method, const char *filters) {
  struct bytes target = {0};
  const bool patches = strcmp(method, "PATCH") == 0;
  bytes_printf(&target, ITEMS "?%s&limit=100", filters);
  ask(c, method, bytes_text(&target), patches ? JSON : NULL, patches ? "{\"seen\":true}" : NULL);
  bytes_close(&target);
}

static void assert_refused(struct client *c, const char *filters, const char *words) {
  static const char *const methods[] = {"DELETE", "PATCH"};
  EACH(method, methods) {
    send_filters(c, *method, filters);
    if (c->status != 400 || strstr(c->body, words) == NULL) fail_msg("%s %s: %s", *method, filters, c->body);
  }
  send_filters(c, "GET", "seen:exists=false");
  assert_header(c, "X-Total-Count", "4");
}

static void assert_refused_in_each_form(struct client *c, const char *op, const char *before,
                                        const char *value) {
  static const char *const forms[][2] = {
      {"t", ""}, {"where=t", ""}, {"n:eq:or=1&t", ":or"}, {"n:eq=1&list.*.t", ""}};
  for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
    struct bytes filters = {0};
    bytes_printf(&filters, "%s:%s%s=%s%s", forms[i][0], op, forms[i][1], before, value);
    assert_refused(c, bytes_text(&filters), "invalid_parameter");
    bytes_close(&filters);
  }
}

TEST(blank_values_and_items_are_refused) {
  static const char *const operators[] = {"eq",          "ne",     "lt",         "lte",      "gt",
                                          "gte",         "in",     "notIn",      "contains", "containsAny",
                                          "notContains", "prefix", "startsWith", "endsWith", "exists"};
  static const char *const lists[] = {"in", "notIn", "containsAny"};
  /* Also a zero-width space, a no-break space, a line separator, a lone accent, and curly quotes. */
  static const char *const blanks[] = {"",       "+",         ",",      "%09%0A", "%E2%80%8B",
                                       "%C2%A0", "%E2%80%A8", "%CC%81", "''",     "%E2%80%9C%E2%80%9D"};
  static const char *const wide[] = {"containsAny", "gte"};
  static const char *const quoted_blanks[] = {"%22%22", "%22+%22", "%22%5Cu200b%22", "%22%5Ct%22"};
  static const char *const ends[] = {"prefix", "startsWith", "endsWith"};
  struct client c;
  open_with_posts(&c);
  EACH(op, operators) EACH(blank, blanks) assert_refused_in_each_form(&c, *op, "", *blank);
  EACH(op, lists) EACH(blank, blanks) assert_refused_in_each_form(&c, *op, "spam,", *blank);
  EACH(op, wide) EACH(blank, quoted_blanks) assert_refused_in_each_form(&c, *op, "", *blank);
  EACH(blank, quoted_blanks) assert_refused_in_each_form(&c, "containsAny", "spam,", *blank);
  EACH(op, ends) assert_refused_in_each_form(&c, *op, "", "%22%22");
  assert_refused_in_each_form(&c, "contains", "", "%22%5Cu200b%22");
  assert_refused_in_each_form(&c, "notContains", "", "%22%5Cu200b%22");
  assert_refused_in_each_form(&c, "notContains", "", "%22%22");
  assert_refused_in_each_form(&c, "gt", "", "%22%5Cu200b%22");
  assert_refused_in_each_form(&c, "gt", "", "%22+%22");
  assert_refused(&c, "t:containsAny=spam,,junk", "the filter on t has an empty or blank item");
  assert_refused(&c, "a.*.b:contains=", "the filter on a.*.b has an empty or blank value");
  assert_refused(&c, "id=a&id=", "the filter on id");
  send_filters(&c, "GET", "t:containsAny=spam,");
  assert_header(&c, "X-Total-Count", "4");
  client_close(&c);
}

TEST(blank_words_are_refused) {
  static const char *const searches[] = {
      "q",       "q=",         "q=,",         "q=%09",          "q=%22+%22",     "q=am+",
      "q=+am",   "q=am++eggs", "q=am+%22%22", "q=am+%E2%80%8B", "q=%22am%22++a", "q=%22am%22+",
      "q=am+%0A"};
  struct client c;
  open_with_posts(&c);
  EACH(search, searches) assert_refused(&c, *search, "empty or blank word");
  assert_refused(&c, "q=am&search", "empty field name");
  assert_refused(&c, "q=am&search=t,", "empty field name");
  assert_refused(&c, "q=am&sort", "empty field name");
  assert_refused(&c, "q=am&where", "takes one filter");
  send_filters(&c, "GET", "q=+am++%22%22");
  assert_header(&c, "X-Total-Count", "2");
  client_close(&c);
}

TEST(alternatives_that_match_all_are_refused) {
  static const char *const filters[] = {"t:ne:or=spam&t:ne:or=ham",
                                        "t:notIn:or=a,b&n:eq:or=1&/t:ne:or=c",
                                        "n:lt:or=10&n:gt:or=2",
                                        "n:gte:or=5&n:lt:or=5.0",
                                        "t:gt:or=2026-01&t:lt:or=2026-02",
                                        "t:eq:or=spam&id:exists:or=true",
                                        "t:exists:or=true&t:exists:or=false"};
  struct client c;
  open_with_posts(&c);
  EACH(filter, filters) assert_refused(&c, *filter, "match nearly every document");
  client_close(&c);
}

TEST(definite_filters_still_change) {
  static const char *const rows[][2] = {{"t:eq=%22%22", "1"},
                                        {"t:ne=%22%22", "3"},
                                        {"t:in=spam,%22%22", "2"},
                                        {"t:notIn=%22%22,spam", "2"},
                                        {"t:lte=%22%22", "1"},
                                        {"t:gt=%22%22", "3"},
                                        {"t:contains=%22+%22", "2"},
                                        {"t:notContains=%22+%22", "2"},
                                        {"t:prefix=%22+%22", "1"},
                                        {"t:contains=%22,%22", "1"},
                                        {"t:contains=,+a", "1"},
                                        {"q=%22and+eggs%22+ham", "1"},
                                        {"q=ham+%22and%22+%22eggs%22", "1"},
                                        {"n:lt:or=5&n:gt:or=5", "2"},
                                        {"n:lt:or=2&n:gte:or=10", "1"},
                                        {"t:ne:or=spam&n:ne:or=1", "3"},
                                        {"id:exists=true", "4"}};
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct client c;
    open_with_posts(&c);
    send_filters(&c, "DELETE", rows[i][0]);
    if (c.status != 200 || c.body[strlen("{\"changed\":")] != rows[i][1][0])
      fail_msg("%s: %s", rows[i][0], c.body);
    client_close(&c);
  }
}

/* Appends NAME=VALUE as a URL has it, with double quotes in place of single ones. */
static const char *encoded(const char *filter, struct bytes *out) {
  const int name_n = (int)strcspn(filter, "=") + 1;
  bytes_printf(out, "%.*s", name_n, filter);
  for (const char *at = filter + name_n; *at != '\0'; at++)
    bytes_printf(out, "%%%02X", *at == '\'' ? '"' : *at);
  return bytes_text(out);
}

TEST(an_array_or_object_in_place_of_an_id_is_refused) {
  static const char *const filters[] = {"filter={'id':{'ne':['a','b']}}", "filter={'/id':{'ne':{'id':'a'}}}",
                                        "filter={'n':1,'id':{'ne':[]}}",
                                        "filter={'$not':{'id':{'eq':['a']}}}",
                                        "filter={'$or':[{'n':1},{'$not':{'$not':{'id':{'ne':['a']}}}}]}"};
  struct client c;
  open_with_posts(&c);
  EACH(filter, filters) {
    struct bytes query = {0};
    assert_refused(&c, encoded(*filter, &query), "no id equals");
    send_filters(&c, "GET", bytes_text(&query));
    assert_int_equal(c.status, 200);
    bytes_close(&query);
  }
  client_close(&c);
}

TEST(a_claim_is_refused_once_its_first_match_is_accidental) {
  static const char *const filters[] = {"type:ne=ping", "price:lt=5", "tags:contains=%22%22"};
  static const char *const orders[] = {"", "&sort=due"};
  static const char *const methods[] = {"DELETE", "PATCH"};
  EACH(filter, filters) EACH(order, orders) EACH(method, methods) {
    const char *patch = strcmp(*method, "PATCH") == 0 ? "{\"done\":true}" : NULL;
    struct bytes lines = {0}, target = {0};
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    for (int i = 10; i < 50; i++)
      bytes_printf(&lines, "{\"id\":\"j%d\",\"due\":%d,%s}\n", i, i,
                   i % 30 < 12 && i % 30 >= 10 ? "\"type\":\"paid\",\"price\":3,\"tags\":[\"\"]"
                                               : "\"type\":[\"ping\"],\"price\":\"19.90\",\"tags\":\"t\"");
    ask(&c, "POST", ITEMS, "Content-Type: application/x-ndjson\r\n", bytes_text(&lines));
    bytes_printf(&target, ITEMS "?limit=1&done:exists=false&%s%s", *filter, *order);
    static const char *const ids[] = {"\"id\":\"j10\"", "\"id\":\"j11\"", "\"id\":\"j12\""};
    EACH(id, ids) {
      ask(&c, *method, bytes_text(&target), patch != NULL ? JSON : NULL, patch);
      if (c.status != (id < ids + 2 ? 200 : 400) || strstr(c.body, *id) == NULL)
        fail_msg("%s %s: %s", *method, bytes_text(&target), c.body);
    }
    send_filters(&c, "GET", "done:exists=false");
    assert_header(&c, "X-Total-Count", "38");
    bytes_close(&lines);
    bytes_close(&target);
    client_close(&c);
  }
}
