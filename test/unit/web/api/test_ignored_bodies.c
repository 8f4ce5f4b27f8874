/* Goal: a request whose body would be ignored is rejected if that body asks for something, and passes if it
 * does not. */
#include "patch_case.h"
#include "unit.h"

#define INDEX ITEMS "/indexes/email"
#define LINES "Content-Type: application/x-ndjson\r\n"

static const struct {
  const char *method, *target, *headers, *body;
  int status;
  const char *words; /* in the response */
} rows[] = {
    {"PUT", INDEX, JSON, "{\"unique\":true}", 400, "add ?unique=true"},
    {"PUT", INDEX, NULL, "unique=true", 400, "add ?unique=true"},
    {"PUT", INDEX, LINES, "{\"unique\":true}\n", 400, "add ?unique=true"},
    {"PUT", INDEX, JSON, "", 201, "email"},
    {"PUT", INDEX, JSON, "{}", 201, "email"},
    {"PUT", INDEX, JSON, " {\n}\n", 201, "email"},
    {"PUT", INDEX, JSON, "null", 201, "email"},
    {"PUT", INDEX, JSON, "\"\"", 201, "email"},
    {"GET", ITEMS, JSON, "{\"query\":{\"n\":2}}", 400, "into the URL"},
    {"GET", ITEMS, NULL, "n=2", 400, "into the URL"},
    {"GET", "/v1/changes", JSON, "{\"since\":17}", 400, "into the URL"},
    {"GET", ITEMS, JSON, "{}", 200, "\"n\":1"},
    {"GET", A, JSON, "{\"n\":2}", 200, "\"n\":1"},
    {"GET", "/livez", NULL, "ping", 200, ""},
    {"DELETE", A, JSON, "{\"if_match\":\"3\"}", 400, "If-Match"},
    {"DELETE", A, JSON, "{\"filter\":{\"n\":2}}", 400, "a filter into the URL"},
    {"DELETE", ITEMS "?n:eq=1&limit=all", JSON, "{\"filter\":{\"n\":2}}", 400, "filter=body"},
    {"DELETE", A, JSON, "{\"why\":1,\"fields\":[\"n\"]}", 400, "PATCH"},
    {"DELETE", A, JSON, "[\"n\"]", 400, "PATCH"},
    {"DELETE", A, JSON, "{\"id\":\"a\",\"fields\":[\"n\"]}", 204, ""},
    {"DELETE", A, JSON, "{\"reason\":\"spam\"}", 204, ""},
    {"DELETE", A, JSON, "[]", 204, ""},
    {"DELETE", A, NULL, "csrf=1", 204, ""},
    {"DELETE", ITEMS "?drop=true", JSON, "\"\"", 400, "the whole collection"},
    {"DELETE", INDEX, JSON, "{\"dry_run\":true}", 400, "leave the body out"},
    {"DELETE", "/v1/tokens/shop", JSON, "{\"token\":\"former\"}", 400, "leave the body out"},
    {"DELETE", "/v1/cluster/members/c", JSON, "{\"force\":true}", 400, "leave the body out"},
};

TEST(a_body_that_asks_for_something_is_not_ignored) {
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct client c;
    open_with(&c, "{\"n\":1}");
    ask(&c, rows[i].method, rows[i].target, rows[i].headers, rows[i].body);
    if (c.status != rows[i].status || strstr(c.body, rows[i].words) == NULL)
      fail_msg("%s %s with %s: %d, %s", rows[i].method, rows[i].target, rows[i].body, c.status, c.body);
    if (c.status == 400) assert_false(c.was_proposed);
    client_close(&c);
  }
}
