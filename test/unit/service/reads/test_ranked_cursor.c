/* Goal: the cursor of a search continues only that search. Method: the
 * link of a first page is followed after one thing has changed. */
#include "api_client.h"
#include "http/authorization.h"

#include <stdio.h>

#define DECLARATION "{\"fields\":{\"title\":2,\"body\":1}}"
#define FIRST_PAGE "?match=boat&limit=2"

static struct client c;
static char after[256];

static void declare(const char *target, const char *declaration) {
  ask(&c, "PUT", target, JSON, declaration);
  assert_in_range(c.status, 200, 201);
}

/* A secret has this number in all its bytes; 0 is none. */
static void set_secrets(uint8_t first, uint8_t other) {
  uint8_t secrets[2][HTTP_SECRET_BYTES];
  memset(secrets[0], first, sizeof secrets[0]);
  memset(secrets[1], other, sizeof secrets[1]);
  api_set_secrets(c.api, secrets[0], secrets[1]);
}

static int set_up(void **state) {
  (void)state;
  client_open(&c, LEADER, API_REDIRECT);
  set_secrets(1, 0);
  declare(ITEMS "/search/current", DECLARATION);
  for (const char *id = "abc"; *id != '\0'; id++)
    fake_replica_write(c.replica,
                       &(struct command){.type = COMMAND_PUT,
                                         .collection = slice_of("items"),
                                         .id = {id, 1},
                                         .body = slice_of("{\"title\":\"boat\",\"body\":\"oar\"}")});
  ask(&c, "GET", ITEMS FIRST_PAGE, NULL, NULL);
  assert_int_equal(sscanf(strstr(header(&c, "Link"), "after="), "after=%255[^>]", after), 1);
  return 0;
}

static int tear_down(void **state) {
  (void)state;
  client_close(&c);
  return 0;
}

/* Returns true if the list continues with the last document, and false if the cursor is refused. */
static bool continues(const char *first_page) {
  char target[512];
  snprintf(target, sizeof target, "%s&after=%s", first_page, after);
  ask(&c, "GET", target, NULL, NULL);
  if (c.status == 200) {
    assert_string_equal(c.body, "[{\"title\":\"boat\",\"body\":\"oar\"}]");
    return true;
  }
  assert_problem(&c, 400, "invalid_parameter");
  assert_non_null(strstr(c.body, "parameter after "));
  return false;
}

TEST_WITH(a_cursor_needs_its_declaration, set_up, tear_down) {
  static const char *const others[] = {"{\"fields\":{\"title\":3,\"body\":1}}",
                                       "{\"fields\":{\"title\":1,\"body\":2}}",
                                       "{\"fields\":{\"title\":2,\"note\":1}}",
                                       "{\"fields\":{\"title\":2,\"body\":1},\"language\":\"english\"}"};
  for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
    declare(ITEMS "/search/current", others[i]);
    assert_false(continues(ITEMS FIRST_PAGE));
  }
  declare(ITEMS "/search/current", "{\"fields\":{\"/body\":1,\"title\":2}}");
  assert_true(continues(ITEMS FIRST_PAGE));
}

TEST_WITH(a_cursor_needs_its_words_and_collection, set_up, tear_down) {
  declare("/v1/collections/others/search/current", DECLARATION);
  assert_false(continues("/v1/collections/others" FIRST_PAGE));
  assert_false(continues(ITEMS "?match=oar"));
  assert_false(continues(ITEMS FIRST_PAGE "&words=typing"));
  assert_false(continues(ITEMS FIRST_PAGE "&words=any"));
  assert_true(continues(ITEMS "?match=boat&words=all&limit=5&body:eq=oar"));
}

TEST_WITH(a_cursor_works_while_the_secret_is_replaced, set_up, tear_down) {
  set_secrets(1, 2);
  assert_true(continues(ITEMS FIRST_PAGE));
  set_secrets(2, 1);
  assert_true(continues(ITEMS FIRST_PAGE));
  set_secrets(2, 0);
  assert_false(continues(ITEMS FIRST_PAGE));
}

TEST_WITH(a_damaged_cursor_is_refused, set_up, tear_down) {
  for (char *at = after + 1; *at != '\0'; at++) {
    const char right = *at;
    *at = right == 'A' ? 'B' : 'A';
    assert_false(continues(ITEMS FIRST_PAGE));
    *at = '\0';
    assert_false(continues(ITEMS FIRST_PAGE));
    *at = right;
  }
  assert_true(continues(ITEMS FIRST_PAGE));
  snprintf(after, sizeof after, "3f8000003f8000003f8000003f800000.b"); /* as 0.4.0 writes it */
  assert_false(continues(ITEMS FIRST_PAGE));
}
