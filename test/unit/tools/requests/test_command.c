/* Goal: the commands accept only names that mean a collection in a URL, and keep a user's text out of the
 * query's syntax. */
#include "requests/command.h"
#include "unit.h"

TEST(a_list_of_collections_has_only_whole_names) {
  static const struct {
    const char *names;
    bool is_valid;
  } cases[] = {{"a", true},    {"a,b-1,c_d.e", true}, {"-a", true},      {"", false},
               {"a,", false},  {",a", false},         {"a,,b", false},   {"a,..", false},
               {"a/b", false}, {"a, b", false},       {"~tokens", false}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct bytes why = {0};
    assert_int_equal(check_collection_list(cases[i].names, &why), cases[i].is_valid);
    assert_int_equal(why.n == 0, cases[i].is_valid);
    bytes_close(&why);
  }
}

TEST(a_parameter_keeps_its_value_apart) {
  struct bytes path = {0};
  bytes_append_string(&path, "/items");
  add_parameter(&path, slice_of("left"), NULL);
  add_parameter(&path, slice_of("name"), "a&b#c");
  add_parameter(&path, slice_of("limit"), "1");
  assert_string_equal(bytes_text(&path), "/items?name=a%26b%23c&limit=1");
  bytes_close(&path);
}
