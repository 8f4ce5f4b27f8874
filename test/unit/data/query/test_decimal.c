/* Goal: sums are exact across all limbs and for any count, and averages are rounded as the manual says. */
#include "filter/query.h"
#include "query/decimal.h"
#include "unit.h"

TEST(decimals_are_exact) {
  static const char *const rows[][3] = {
      {"0.1,0.2", "0.3", "0.15"},
      {"-1.50,1.5", "0", "0"},
      {"-1,0,-1", "-2", "-0.66666666666666666667"},
      {"999999999,1", "1000000000", "500000000"},
      {"1,-1e-45", "0.999999999999999999999999999999999999999999999", "0.5"},
      {"9e44,9e44", "1800000000000000000000000000000000000000000000",
       "900000000000000000000000000000000000000000000"},
      {"0.5,1.2345678901234567e-31", "0.500000000000000000000000000000123456789012346", "0.25"},
      {"5e-46,4.9e-46,5e-324", "0.000000000000000000000000000000000000000000001",
       "0.00000000000000000000000000000000000000000000033333333333333333333"},
      {"-1.5e-45", "-0.000000000000000000000000000000000000000000002",
       "-0.000000000000000000000000000000000000000000002"},
      {"0.9999999999999999999999999999999999999999999995", "1", "1"},
      {"1e-45,0,0", "0.000000000000000000000000000000000000000000001",
       "0.00000000000000000000000000000000000000000000033333333333333333333"},
  };
  char text[DECIMAL_TEXT_BYTES];
  for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
    struct decimal sum = {0};
    for (struct slice list = slice_of(rows[i][0]), number; query_next_item(&list, &number);)
      assert_true(decimal_add_number(&sum, number));
    decimal_write_sum(sum, text);
    assert_string_equal(text, rows[i][1]);
    decimal_write_average(sum, text);
    assert_string_equal(text, rows[i][2]);
  }
  struct decimal many = {0};
  assert_true(decimal_add_number(&many, slice_of("-999999999.999999999")));
  for (size_t i = 0; i < 50; i++) {
    const struct decimal copy = many;
    decimal_add(&many, &copy);
  }
  decimal_write_average(many, text);
  assert_string_equal(text, "-999999999.999999999");
}
