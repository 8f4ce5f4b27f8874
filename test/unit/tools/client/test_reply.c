/* Goal: the reader of responses accepts all that a node can send, and nothing that is not JSON. Method:
 * texts. */
#include "client/reply.h"

#include "unit.h"

#include <stdlib.h>

static struct http_client_reply reply_with(int status, const char *body) {
  struct http_client_reply reply = {.status = status};
  bytes_append_string(&reply.body, body);
  return reply;
}

static bool reads_arrays_of_depth(size_t depth) {
  struct bytes text = {0};
  for (size_t i = 0; i < 2 * depth; i++) bytes_append_string(&text, i < depth ? "[" : "]");
  const bool is_read = is_json_of_type(slice_of_bytes(&text), JSON_ARRAY);
  bytes_close(&text);
  return is_read;
}

TEST(test_a_response_may_be_deeper_than_a_document) {
  assert_true(reads_arrays_of_depth(JSON_DEPTH_MAX + 1));
  assert_true(reads_arrays_of_depth(JSON_SYNTAX_DEPTH_MAX));
  assert_false(reads_arrays_of_depth(JSON_SYNTAX_DEPTH_MAX + 1));
}

/* A restore's dry run has a field for each collection. */
TEST(test_a_response_may_have_more_fields_than_a_document) {
  struct bytes text = {0};
  bytes_append_string(&text, "{");
  for (int i = 0; i < JSON_MEMBERS_MAX; i++) bytes_printf(&text, "\"%d\":0,", i);
  bytes_append_string(&text, "\"last\":7}");
  assert_int_equal(number_of(json_or_null(slice_of_bytes(&text)), "last"), 7);
  bytes_close(&text);
}

TEST(test_other_texts_have_no_fields) {
  static const char *const texts[] = {
      "", "<h1>", "{\"n\":1", "{\"n\":1}}", "{\"n\":01}", "{\"n\":1,\"s\":\"\xff\"}", "[1]"};
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
    const struct slice value = json_or_null(slice_of(texts[i]));
    struct slice found;
    struct json_cursor elements = elements_of(value, "n");
    assert_false(find_field(value, "n", &found));
    assert_false(json_next_element(&elements, &found));
  }
}

TEST(test_a_problem_may_quote_any_document) {
  struct http_client_reply reply =
      reply_with(409, " {\"current\":{\"\\u0000\":17241709254077376921,\"e\":1e999,\"code\":\"inner\"},"
                      "\"type\":\"about:blank\",\"code\":\"outer\",\"detail\":\"a\\u0000b\",\"problem\":{"
                      "\"code\":\"cause\"}}\n");
  assert_true(reply_is_problem_of_node(&reply));
  assert_true(reply_has_error_code(&reply, "outer"));
  assert_true(reply_has_cause(&reply, "cause"));
  assert_false(reply_has_cause(&reply, "inner"));

  struct bytes detail = {0};
  char *message = reply_error_message("a:1", &reply, &(struct credentials){0});
  assert_string_equal(message, "a?b");
  assert_string_equal(string_of(reply_json(&reply), "detail", &detail), "a?b");
  free(message);
  bytes_close(&detail);
  http_client_reply_close(&reply);
}

TEST(test_a_document_is_no_problem) {
  struct http_client_reply reply = reply_with(200, "{\"type\":\"about:blank\",\"code\":\"not_found\"}");
  assert_false(reply_is_problem_of_node(&reply));
  assert_false(reply_has_error_code(&reply, "not_found"));
  http_client_reply_close(&reply);
}
