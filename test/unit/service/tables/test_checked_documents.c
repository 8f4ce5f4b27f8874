/* Goal: a bulk patch and a filling do less work for documents that are known to be valid.
 * Method: count the slices, and compare them with those for documents that are older than their schema.
 * test/cluster/data/test_checked_documents.py compares the results. */
#include <stdio.h>

#include "transaction_case.h"

#define SCHEMA ITEMS "/schema/current?table=true"
#define FIELDS "\"n\":{\"type\":\"integer\"},\"list\":{\"items\":{\"minimum\":0}}"

static size_t count_slices(bool is_schema_older, const char *method, const char *target, const char *body) {
  enum { DOCUMENTS = 40, ELEMENTS = 200, SLICE_UNITS = 100 };
  struct client c;
  struct bytes document = {0};
  bytes_append_string(&document, "{\"n\":1,\"list\":[0");
  for (int i = 1; i < ELEMENTS; i++) bytes_append_string(&document, ",1");
  bytes_append_string(&document, "]}");

  client_open(&c, LEADER, API_REDIRECT);
  if (is_schema_older) ask(&c, "PUT", SCHEMA, JSON, "{ \"properties\": {" FIELDS "} }");
  for (int i = 0; i < DOCUMENTS; i++) {
    char path[64];
    snprintf(path, sizeof path, ITEMS "/d%d", i);
    put(&c, path, bytes_text(&document));
  }
  if (!is_schema_older) ask(&c, "PUT", SCHEMA, JSON, "{ \"properties\": {" FIELDS "} }");

  size_t n = 0;
  c.budget = SLICE_UNITS;
  for (ask_begin(&c, method, target, JSON, slice_of(body)); ask_on(&c);) n++;
  ask_end(&c);
  assert_int_equal(c.status, 200);
  client_close(&c);
  bytes_close(&document);
  return n;
}

static void assert_saves_work(const char *method, const char *target, const char *body) {
  assert_in_range(count_slices(true, method, target, body), 1, count_slices(false, method, target, body) / 2);
}

TEST(a_patch_of_scalars_checks_one_document) {
  assert_saves_work("PATCH", ITEMS "?n:eq=1&limit=all", "{\"n\":2}");
}

TEST(an_increment_checks_only_its_field) {
  assert_saves_work("PATCH", ITEMS "?n:eq=1&limit=all",
                    "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":1}]");
}

TEST(a_new_field_checks_one_document) {
  assert_saves_work("PUT", SCHEMA "&existing=fill",
                    "{\"properties\":{" FIELDS ", \"paid\":{\"default\":false}}}");
}
