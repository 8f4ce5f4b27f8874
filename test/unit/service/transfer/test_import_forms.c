/* Goal: an import takes the documents of files as other programs write them (arrays, objects over several
 * lines, byte order marks), whatever pieces they come in, and a mistake in one of them never stores a part of
 * it as a document. */
#include "api_lines.h"

#include <stdlib.h>

#include "unit.h"

struct row {
  const char *text, *results; /* of each document: its id, or the status of its failure */
};

static const struct row rows[] = {
    {"\xef\xbb\xbf{\"id\":\"a\"}\n{\"id\":\"b\"}\n", "a b"},
    {"\xef\xbb\xbf{\"id\":\"a\"}\n\xef\xbb\xbf{\"id\":\"b\"}", "a b"}, /* two files in one */
    {"[{\"id\":\"a\"},{\"id\":\"b\"}]", "a b"},
    {"\xef\xbb\xbf [\r\n  {\"id\":\"a\"},\r\n  {\"id\":\"b\"}\r\n]\r\n", "a b"},
    {"\n\n[\n{\"id\":\"a\",\"x\":\"]},{\\\"\\\\\"},{\"id\":\"b\",\"x\":[[1],{\"y\":[]}]},{\"id\":\"c\"}]",
     "a b c"},
    {"[{\"id\":\"a\"}]\n[{\"id\":\"b\"},{\"id\":\"c\"}]\n", "a b c"},
    {"{\n  \"id\": \"a\",\n  \"items\": [\n    {\"id\":\"no\"}\n  ]\n}\n{\n  \"id\": \"b\"\n}\n", "a b"},
    {"{ \t\r\n\"id\":\"a\"}", "a"},
    {"[]", ""},
    {"[\n]\n", ""},
    {"[{\"id\":\"a\"},]", "a"},
    {"[{\"id\":\"a\"} {\"id\":\"b\"}]", "a b"},
    {"[{\"id\":\"a\"},{\"id\":},{\"id\":\"c\"}]", "a 400 c"},
    {"[1,\"x, y]\",null,[{\"id\":\"no\"}],{\"id\":\"e\"}]", "400 400 400 400 e"},
    {"[{\"id\":\"a\",\"x\":\"open},\n{\"id\":\"b\"}},\n{\"id\":\"c\"}]", "400 c"}, /* a quote is missing */
    {"[{\"id\":\"a\"},{\"id\":\"b\"}", "a b 400"},  /* the file was cut off ... */
    {"[{\"id\":\"a\"},{\"id\":\"b\"", "a 400 400"}, /* ... in a document */
    {"{\n\"id\":\"a\"\n}\n{\n\"id\"", "a 400"},
    {"{\"id\":\n{\"id\":\"b\"}\n", "400 b"}, /* lines: one that is broken costs no other */
    {"{\"id\":\"a\"}\n[{\"id\":\"b\"}]\n", "a 400"},
};
enum { ROWS = sizeof rows / sizeof *rows };

static void append_results(const struct client *c, struct bytes *out) {
  json_t *results = results_of(c);
  for (size_t i = 0; i < json_array_size(results); i++) {
    const bool is_stored = integer(results, i, "status") == 201;
    assert_true(integer(results, i, "line") > (i > 0 ? integer(results, i - 1, "line") : 0));
    bytes_printf(out, "%s%s", i > 0 ? " " : "", is_stored ? string(results, i, "id") : "400");
    if (!is_stored) assert_int_equal(integer(results, i, "status"), 400);
  }
  bytes_append(out, "", 1);
  json_decref(results);
}

TEST(each_form_in_any_pieces) {
  for (size_t i = 0; i < ROWS; i++) {
    const size_t n = strlen(rows[i].text);
    for (size_t piece_bytes = 1; piece_bytes <= n + 1; piece_bytes++) {
      struct client c;
      struct bytes results = {0};
      client_open(&c, LEADER, API_REDIRECT);
      c.piece_bytes = piece_bytes;
      c.budget = 1 + piece_bytes % 7;
      import(&c, "", "", rows[i].text);
      assert_int_equal(c.status, 200);
      append_results(&c, &results);
      if (strcmp((char *)results.data, rows[i].results) != 0)
        fail_msg("%s in pieces of %zu: %s", rows[i].text, piece_bytes, (char *)results.data);
      bytes_close(&results);
      client_close(&c);
    }
  }
}

TEST(documents_keep_their_bytes) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  import(&c, "", "", "[ { \"id\" : \"a\",\n \"x\" : 1.10 } ,\n {\"id\":\"b\"}]");
  assert_stored(&c, "a", "{ \"id\" : \"a\",\n \"x\" : 1.10 }");
  assert_stored(&c, "b", "{\"id\":\"b\"}");
  client_close(&c);
}

/* One element that is too long costs no other, and is not kept. */
TEST(long_elements) {
  struct client c;
  struct bytes text = {0};
  client_open(&c, LEADER, API_REDIRECT);
  bytes_append_string(&text, "[{\"id\":\"a\"},{\"id\":\"b\",\"x\":[");
  while (text.n < 5 * CLIENT_DOCUMENT_BYTES_MAX) bytes_append_string(&text, "\"],}\",");
  bytes_append_string(&text, "0]},{\"id\":\"c\"}]");
  bytes_append(&text, "", 1);
  c.piece_bytes = 10000;
  import(&c, "?summary=true", "", (const char *)text.data);
  json_t *results = results_of(&c);
  assert_int_equal(json_array_size(results), 4);
  assert_string_equal(string(results, 0, "id"), "a");
  assert_int_equal(integer(results, 1, "status"), 413);
  assert_string_equal(string(results, 2, "id"), "c");
  assert_int_equal(integer(results, 2, "line"), 3);
  json_decref(results);
  bytes_close(&text);
  client_close(&c);
}

TEST(utf_16_with_a_mark_is_read_in_pieces_of_each_size) {
  static const char text[] =
      "\xff\xfe[\0{\0\"\0i\0d\0\"\0:\0\"\0a\0\"\0,\0\n\0\"\0n\0\"\0:\0\"\0\x3d\xd8\x00\xde\"\0}\0]\0";
  for (size_t n = 1; n < sizeof text; n++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    c.piece_bytes = n;
    ask_bytes(&c, "POST", ITEMS, NDJSON, (struct slice){text, sizeof text - 1});
    assert_stored(&c, "a", "{\"id\":\"a\",\n\"n\":\"😀\"}");
    client_close(&c);
  }
}

TEST(utf_16_without_a_mark_is_refused_as_a_whole) {
  static const struct slice texts[] = {{"{\0}\0\n\0", 6}, {"\0{\0}\0\n", 6}};
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    ask_bytes(&c, "POST", ITEMS, NDJSON, texts[i]);
    assert_problem(&c, 400, "invalid_json");
    assert_non_null(strstr(c.body, "another encoding"));
    assert_header(&c, "Connection", "close");
    assert_false(c.was_proposed);
    client_close(&c);
  }
}

/* Whoever sends a line and waits for its result gets it, however short the line is. */
TEST(short_lines_are_answered_at_once) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  c.piece_bytes = 3;
  ask_begin(&c, "POST", ITEMS, NDJSON, slice_of("{}\n{}\n"));
  for (int proposals = 0; proposals == 0;) {
    if (c.next == API_WAITING) proposals++;
    assert_true(c.call.body_ended == false);
    assert_true(ask_on(&c));
  }
  assert_int_equal(store_documents(replica_store(c.replica)), 1);
  while (ask_on(&c)) continue;
  ask_end(&c);
  client_close(&c);
}

/* ---- The summary ---- */

TEST(a_last_line_sums_up) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  import(&c, "?summary=true", "", "{\"id\":\"a\"}\n{\"id\":\"a\"}\n{\"id\":}\n{\"id\":\"b\"}\n");
  assert_non_null(strstr(c.body, "\n{\"summary\":{\"created\":2,\"replaced\":0,\"failed\":2}}\n"));
  import(&c, "?summary=true&existing=replace", "Prefer: return=minimal\r\n",
         "{\"id\":\"a\"}\n{\"id\":\"c\"}\n");
  assert_string_equal(c.body, "{\"summary\":{\"created\":1,\"replaced\":1,\"failed\":0}}\n");
  import(&c, "?summary=true", "", "");
  assert_string_equal(c.body, "{\"summary\":{\"created\":0,\"replaced\":0,\"failed\":0}}\n");
  c.verdict = REPLICA_UNKNOWN; /* what may have failed has */
  import(&c, "?summary=true", "", "{}\n{}\n");
  assert_non_null(strstr(c.body, "\n{\"summary\":{\"created\":0,\"replaced\":0,\"failed\":2}}\n"));
  import(&c, "?summary=false", "", "{\"id\":\"d\"}");
  assert_null(strstr(c.body, "summary"));
  import(&c, "?summary=1", "", "{}");
  assert_problem(&c, 400, "invalid_parameter");
  ask(&c, "POST", ITEMS "?summary=true", JSON, "{}");
  assert_problem(&c, 400, "invalid_parameter");
  client_close(&c);
}
