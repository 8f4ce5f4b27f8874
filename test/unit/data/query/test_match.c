/* Goal: `match` works together with the other parameters of lists, waits for its index, and is refused where
 * nodes must agree. Method: requests in the smallest slices. test/unit/data/search checks the scores. */
#include "api_client.h"
#include "store/account.h"
#include "store/search.h"

#include <stdio.h>

#define DECLARATION "{\"fields\":{\"title\":3,\"body\":1},\"language\":\"english\"}"
#define ACCEPT_NDJSON "Accept: application/x-ndjson\r\n"

static struct client c;

static void put_item(const char *id, const char *title, const char *body, const char *team) {
  char text[256];
  snprintf(text, sizeof text, "{\"id\":\"%s\",\"title\":\"%s\",\"body\":\"%s\",\"team\":\"%s\"}", id, title,
           body, team);
  fake_replica_write(c.replica, &(struct command){.type = COMMAND_PUT,
                                                  .collection = slice_of("items"),
                                                  .id = slice_of(id),
                                                  .body = slice_of(text)});
}

static int set_up(void **state) {
  (void)state;
  client_open(&c, LEADER, API_REDIRECT);
  put_item("a", "Lamp", "for boats", "x");
  put_item("b", "Red boat", "of wood", "y");
  ask(&c, "PUT", ITEMS "/search/current", JSON, DECLARATION);
  assert_int_equal(c.status, 201);
  put_item("e", "Boat", "of steel", "x");
  put_item("d", "Red boat", "of wood", "x");
  put_item("c", "Oar", "of wood", "y");
  c.budget = 1;
  return 0;
}

static int tear_down(void **state) {
  (void)state;
  client_close(&c);
  return 0;
}

static void assert_body_has(const char *part) {
  if (strstr(c.body, part) == NULL) fail_msg("%s lacks %s", c.body, part);
}

/* Compares the first letters of all ids in the response. */
static void assert_ids(const char *expected) {
  char ids[32] = "";
  assert_int_equal(c.status, 200);
  for (const char *at = c.body; (at = strstr(at, "\"id\":\"")) != NULL; at++) strncat(ids, at + 6, 1);
  assert_string_equal(ids, expected);
}

static void assert_list(const char *target, const char *ids, const char *count) {
  ask(&c, "GET", target, NULL, NULL);
  assert_ids(ids);
  assert_header(&c, "X-Total-Count", count);
}

TEST_WITH(matches_come_by_score_and_id_unless_they_are_sorted, set_up, tear_down) {
  assert_list(ITEMS "?match=boat", "ebda", "4");
  assert_list(ITEMS "?match=boat&limit=1", "e", "4");
  assert_list(ITEMS "?match=boat&offset=2&count=false", "da", NULL);
  assert_list(ITEMS "?match=boat&sort=-team", "bade", "4");
  assert_list(ITEMS "?match=oar+steel&words=any", "ce", "2");
  assert_list(ITEMS "?words=typing&match=wood+bo", "bd", "2");
  assert_list(ITEMS "?match=boat&q=tee", "e", "1");
  assert_list(ITEMS "?match=boat&id:in=a,c,d", "da", "2");
  assert_list(ITEMS "?match=", "", "0");
  assert_list(ITEMS "?match=boat&_limit=5", "", "0"); /* for json-server it is a field */
}

TEST_WITH(an_index_for_the_filter_saves_checks_and_changes_no_result, set_up, tear_down) {
  for (int has_index = 0; has_index < 2; has_index++) {
    assert_list(ITEMS "?match=boat&team:eq=x&limit=1", "e", "3");
    ask(&c, "GET", ITEMS "?match=boat&group=team", NULL, NULL);
    assert_string_equal(
        c.body, "[{\"group\":{\"team\":\"x\"},\"count\":3},{\"group\":{\"team\":\"y\"},\"count\":1}]");
    ask(&c, "GET", ITEMS "?match=boat&team:eq=y&explain=true", NULL, NULL);
    assert_body_has(has_index ? "{\"method\":\"search\",\"index\":\"team\",\"candidates\":4},\"examined\":1"
                              : "/indexes/team");
    ask(&c, "PUT", ITEMS "/indexes/team", NULL, NULL);
  }
}

TEST_WITH(scores_and_exports, set_up, tear_down) {
  /* The idf is ln(4), and the body has the average length, so the score is ln(4) / 2.2. */
  ask(&c, "GET", ITEMS "?match=steel&with=score,expires_in&fields=id&expand=team:teams", NULL, NULL);
  assert_body_has("[{\"expires_in\":null,\"score\":0.630133");
  assert_body_has(",\"document\":{\"id\":\"e\"},\"expanded\":{\"team\":null}}]");
  ask(&c, "GET", ITEMS "?match=steel&with=score", ACCEPT_NDJSON, NULL);
  assert_body_has("{\"score\":0.630133");
  ask(&c, "GET", ITEMS "?match=boat&fields=id", "Accept: text/csv\r\n", NULL);
  assert_body_has("\"id\"\r\n\"e\"\r\n\"b\"\r\n\"d\"\r\n\"a\"\r\n");
}

TEST_WITH(pages_continue_although_writes_change_all_scores, set_up, tear_down) {
  char next[256];
  assert_list(ITEMS "?match=boat&limit=2", "eb", "4");
  assert_int_equal(sscanf(header(&c, "Link"), "<%255[^>]", next), 1);
  put_item("f", "A title of some length", "", "x");
  assert_list(next, "da", "4");
  assert_header(&c, "Link", NULL);
  ask(&c, "PUT", ITEMS "/search/current", JSON, "{\"fields\":{\"title\":1}}");
  ask(&c, "GET", next, NULL, NULL);
  assert_problem(&c, 400, "invalid_parameter");
}

TEST_WITH(a_page_without_a_count_reads_no_text_of_an_earlier_page, set_up, tear_down) {
  char next[256];
  assert_list(ITEMS "?match=%22of+wood%22+oar+steel&words=any&limit=3&count=false", "ceb", NULL);
  assert_int_equal(sscanf(header(&c, "Link"), "<%200[^>]", next), 1);
  assert_list(next, "d", NULL);
  snprintf(next + strlen(next), sizeof next - strlen(next), "&explain=true");
  ask(&c, "GET", next, NULL, NULL);
  assert_body_has("\"texts_examined\":2,"); /* b has the score of d */
}

static void toggle_item(struct client *client) {
  put_item("c", client->slices % 2 == 0 ? "Oar" : "Sail", "", "y");
}

TEST_WITH(all_reads_of_a_request_search_one_moment, set_up, tear_down) {
  struct bytes reads = {0};
  bytes_append_string(&reads, "{\"reads\":[{\"path\":\"items\",\"q\":\"sail\"},");
  /* The last read then begins in a later slice than the view. */
  for (int i = 0; i < 98; i++) bytes_append_string(&reads, "{\"path\":\"none\"},");
  bytes_append_string(&reads, "{\"path\":\"items\",\"match\":\"oa\",\"words\":\"typing\"}]}");
  c.between = toggle_item;
  ask(&c, "POST", "/v1/reads", JSON, bytes_text(&reads));
  assert_ids("c");
  bytes_close(&reads);
}

static bool warns_of_search(void) {
  ask(&c, "GET", "/v1/cluster", NULL, NULL);
  return strstr(c.body, "\"search_unavailable\",\"severity\":\"warning\"") != NULL;
}

static void let_time_pass(struct client *client) {
  client->view.now_ms += 1000;
}

static void build_a_little(struct client *client) {
  store_search_step((struct store *)(uintptr_t)replica_store(client->replica), 1);
}

TEST_WITH(a_search_waits_for_its_index_and_then_gets_503, set_up, tear_down) {
  static const char *const requests[][4] = {
      {"GET", ITEMS "?match=oars"},
      {"GET", ITEMS "?match=oars&consistency=stale", ACCEPT_NDJSON},
      {"POST", "/v1/reads", JSON, "{\"reads\":[{\"path\":\"items\",\"match\":\"oars\"}]}"}};
  struct store *store = (struct store *)(uintptr_t)replica_store(c.replica);
  c.budget = 0;
  for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
    const char *const *r = requests[i];
    store_set_account(store, memory_account_of(0, UINT64_MAX, UINT64_MAX));
    ask(&c, "DELETE", ITEMS "/search/current", NULL, NULL);
    ask(&c, "PUT", ITEMS "/search/current", JSON, DECLARATION);
    assert_body_has("\"state\":\"memory_short\"");
    assert_true(warns_of_search());
    ask(&c, r[0], r[1], r[2], r[3]);
    assert_problem(&c, 503, "not_ready");
    assert_body_has("too little memory");

    store_set_account(store, memory_account_of(UINT64_MAX, UINT64_MAX, UINT64_MAX));
    c.between = let_time_pass;
    ask(&c, r[0], r[1], r[2], r[3]);
    assert_problem(&c, 503, "not_ready");
    assert_body_has("0 of 5 documents");
    c.between = build_a_little;
    ask_begin(&c, r[0], r[1], r[2], r[3] != NULL ? slice_of(r[3]) : (struct slice){0});
    while (ask_on(&c)) continue;
    assert_false(api_call_should_be_fast(&c.call));
    ask_end(&c);
    assert_ids("c");
    assert_false(warns_of_search());
  }
}

static void use_up_memory(struct client *client) {
  struct store *store = (struct store *)(uintptr_t)replica_store(client->replica);
  store_set_account(store, memory_account_of(0, 0, UINT64_MAX));
  store_search_step(store, 1);
}

TEST(a_search_does_not_go_on_with_an_index_that_the_memory_cannot_hold) {
  static const char *const requests[][2] = {{ITEMS "?match=oar"},
                                            {ITEMS "?match=oar&group=team"},
                                            {ITEMS "?match=oar", "Accept: text/csv\r\n"},
                                            {ITEMS "?match=oar", ACCEPT_NDJSON}};
  struct bytes text = {0};
  bytes_append_string(&text, "{\"body\":\"");
  for (int i = 0; i < 40000; i++) bytes_printf(&text, "%d ", i);
  bytes_append_string(&text, "\"}");
  for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
    set_up(state);
    fake_replica_write(c.replica, &(struct command){.type = COMMAND_PUT,
                                                    .collection = slice_of("items"),
                                                    .id = slice_of("long"),
                                                    .body = slice_of_bytes(&text)});
    c.budget = 10000;
    c.between = use_up_memory;
    ask_begin(&c, "GET", requests[i][0], requests[i][1], (struct slice){0});
    while (ask_on(&c)) continue;
    if (c.call.streams) { /* it ends without its last chunk */
      assert_false(c.call.keep_alive);
      assert_null(strstr(bytes_text(&c.answer), "\r\n0\r\n"));
      api_call_close(&c.call);
    } else {
      ask_end(&c);
      assert_problem(&c, 503, "not_ready");
    }
    tear_down(state);
  }
  bytes_close(&text);
}

TEST_WITH(a_language_of_another_build_only_stops_the_search, set_up, tear_down) {
  fake_replica_write(
      c.replica, &(struct command){.type = COMMAND_DECLARE_SEARCH,
                                   .collection = slice_of("items"),
                                   .body = slice_of("{\"fields\":{\"title\":1},\"language\":\"elvish\"}")});
  put_item("f", "Boat", "", "x");
  ask(&c, "GET", ITEMS "?match=boat", NULL, NULL);
  assert_problem(&c, 503, "not_ready");
  assert_body_has("lacks the language");
  assert_true(warns_of_search());
}

TEST_WITH(refusals_name_their_cause, set_up, tear_down) {
  static const char *const cases[][5] = {
      {"PUT /v1/collections/others/search/current", "GET", "/v1/collections/others?match=a"},
      {"given twice", "GET", ITEMS "?match=a&match=b"},
      {"all, any or typing", "GET", ITEMS "?match=a&words=some"},
      {"is for a search", "GET", ITEMS "?words=any"},
      {"Only a search has scores", "GET", ITEMS "?with=score"},
      {"Only a search has scores", "DELETE", ITEMS "?id=a&limit=1&with=score"},
      {"previous page", "GET", ITEMS "?match=a&after=b"},
      {"previous page", "GET", ITEMS "?match=a&after=3f8000007fc000003f8000003f800000.b"},
      {"use offset", "GET", ITEMS "?match=a&after=b", ACCEPT_NDJSON},
      {"cannot have match", "POST", "/v1/reads", JSON,
       "{\"reads\":[{\"path\":\"items\",\"match\":\"a\",\"guard\":true}]}"},
      {"no column", "GET", ITEMS "?match=a&with=score", "Accept: text/csv\r\n"},
      {"stem", "GET", "/v1/changes?collection=items&match=a"},
      {"Nothing was deleted", "DELETE", ITEMS "?match=boat"},
      {"stem", "DELETE", ITEMS "?match=boat&team:eq=x&limit=all"},
      {"stem", "PATCH", (ITEMS "?match=boat&limit=1"), JSON, "{}"},
      {"stem", "POST", "/v1/transactions", JSON,
       ("{\"operations\":[{\"method\":\"check\",\"path\":\"items\",\"match\":\"a\","
        "\"if_none_match\":\"*\"}]}")},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    ask(&c, cases[i][1], cases[i][2], cases[i][3], cases[i][4]);
    assert_body_has(cases[i][0]);
    assert_int_equal(c.status, 400);
  }
  assert_list(ITEMS, "abcde", "5");
}

TEST_WITH(a_search_skips_over_the_first_field_of_an_index, set_up, tear_down) {
  static const char *const lists[] = {"price:lt=5", "price:lt=5&count=false", "sort=price",
                                      "price:gt=990&sort=-price", "price:lt=5&group=shop"};
  enum { LISTS = sizeof lists / sizeof *lists };
  struct bytes text = {0};
  for (int i = 0; i < 3000; i++)
    bytes_printf(&text, "{\"id\":%d,\"title\":\"mast\",\"shop\":%d,\"price\":%d}\n", i + 1, i % 3,
                 i * 7919 % 997);
  c.budget = 1000;
  ask(&c, "POST", ITEMS, "Content-Type: application/x-ndjson\r\n", bytes_text(&text));
  char *expected[LISTS];
  for (size_t i = 0; i < 2 * LISTS; i++) {
    if (i == LISTS) ask(&c, "PUT", ITEMS "/indexes/shop,price", NULL, NULL);
    text.n = 0;
    bytes_printf(&text, ITEMS "?match=mast&limit=5&%s", lists[i % LISTS]);
    ask(&c, "GET", bytes_text(&text), NULL, NULL);
    if (i < LISTS) {
      expected[i] = strdup(c.body);
      continue;
    }
    assert_string_equal(c.body, expected[i - LISTS]);
    assert_in_range(strtoul(header(&c, "Server-Timing") + strlen("examined;desc="), NULL, 10), 1, 40);
    free(expected[i - LISTS]);
  }
  bytes_close(&text);
}

TEST_WITH(a_match_without_separators_ranks_last, set_up, tear_down) {
  put_item("f", "Oar", "AB1234 of wood", "x");
  put_item("g", "AB1234", "AB1234", "x");
  put_item("h", "Oar", "1234 of them are sold by AB in Sweden", "y");
  assert_list(ITEMS "?match=AB-1234", "hgf", "3");
  assert_list(ITEMS "?match=AB-1234&words=any&count=false", "hgf", NULL);
  assert_list(ITEMS "?match=AB-1234&sort=id", "fgh", "3");
  assert_list(ITEMS "?match=AB-1234&limit=2", "hg", "3");
  const char *link = header(&c, "Link");
  char *next = strndup(link + 1, strcspn(link, ">") - 1);
  assert_list(next, "f", "3");
  free(next);
}
