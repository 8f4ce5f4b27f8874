/* Goal: a list of revisions includes both ends of its ranges, and a malformed list is rejected. Method:
 * texts. */
#include "requests/undo_revisions.h"

#include "unit.h"

TEST(test_a_list_has_its_numbers_and_ranges) {
  assert_true(undo_revisions_are_valid("11,14-16"));
  for (uint64_t revision = 10; revision <= 17; revision++) {
    const bool is_listed = revision == 11 || (revision >= 14 && revision <= 16);
    assert_int_equal(undo_revisions_have("11,14-16", revision), is_listed);
  }
}

TEST(test_malformed_lists_are_rejected) {
  static const char *const lists[] = {"x", "16-14", "14-", "-14", "1-2-3", "1,x", "18446744073709551616"};
  for (size_t i = 0; i < sizeof lists / sizeof *lists; i++)
    if (undo_revisions_are_valid(lists[i])) fail_msg("'%s' is accepted", lists[i]);
}
