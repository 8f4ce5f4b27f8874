/* Goal: sums are exact across all limbs and for any count, and averages are rounded as the manual says. */
#include "compute/decimal.h"
#include "filter/order.h"
#include "unit.h"
#include "json/column.h"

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

TEST(a_column_adds_fractions_of_any_length_exactly) {
  enum { BYTES_BEFORE = 8 }; /* a column's value has them */
  static const char *const texts[] = {"999999990.12345678987654321918273645546372819123",
                                      "99999999-1234567.9876543211234567895647382915647",
                                      "9999999912345678.9876543211234567895647382915647"};
  char found[DECIMAL_TEXT_BYTES];
  for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
    for (size_t n = 2; n <= COLUMN_WIDTH_MAX; n++) {
      const struct slice number = {texts[i] + BYTES_BEFORE, n};
      if (number.at[n - 1] == '.') continue;
      struct decimal sum = {0};
      decimal_add_from_column(&sum, number);
      decimal_write_sum(sum, found);
      assert_true(slice_is(number, found));
    }
  }
}

TEST(keys_add_the_same_as_their_numbers) {
  static const char *const numbers[] = {
      "0",          "-0",
      "-0.0",       "7",
      "-7",         "1.0",
      "1e2",        "-120",
      "19.99",      "999999999.999999999",
      "1000000000", "-0.0000000001",
      "5e-46",      "-5e-46",
      "4.9e-46",    "15e-46",
      "-1.25e-44",  "1e-300",
      "9.9e44",     "-123456789012345678901234567890.123456789012345678901234567890123456789012345678"};
  char expected[DECIMAL_TEXT_BYTES], found[DECIMAL_TEXT_BYTES];
  uint8_t key[VALUE_KEY_BYTES_MAX];
  for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
    const struct slice number = slice_of(numbers[i]);
    struct decimal of_texts = {0}, of_keys = {0};
    assert_true(decimal_add_number(&of_texts, number));
    for (size_t n = 0; n < 35; n++) {
      const struct decimal copy = of_texts;
      decimal_add(&of_texts, &copy);
    }
    for (size_t n = 0; n < 16; n++)
      decimal_add_key(&of_keys, (struct slice){(const char *)key, json_number_key(number, key, sizeof key)},
                      UINT32_C(1) << 31);
    decimal_write_sum(of_texts, expected);
    decimal_write_sum(of_keys, found);
    assert_string_equal(found, expected);
    assert_int_equal(of_keys.count, of_texts.count);
  }
  assert_false(decimal_takes_key(
      (struct slice){(const char *)key, json_number_key(slice_of("-1e45"), key, sizeof key)}));
}
