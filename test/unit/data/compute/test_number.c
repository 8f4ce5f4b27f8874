/* Goal: arithmetic is exact, whether a number is an integer with a scale or a long decimal, and too many
 * digits are reported. Method: known results, at each border between the two forms. */
#include <stdio.h>

#include "compute/number.h"
#include "unit.h"

#define NINES_45 "999999999999999999999999999999999999999999999"
#define ZEROS_44 "00000000000000000000000000000000000000000000"

/* With an exponent, any number takes the long form. */
static bool read_in_form(struct number *n, const char *text, bool is_long) {
  char spelled[128];
  snprintf(spelled, sizeof spelled, "%s%s", text, is_long && strpbrk(text, "eE") == NULL ? "e0" : "");
  return number_read(n, slice_of(spelled));
}

static void assert_text(struct slice found, const char *expected) {
  if (!slice_is(found, expected)) fail_msg("wanted %s, got %.*s", expected, (int)found.n, found.at);
}

TEST(results_are_exact_in_both_forms) {
  static const struct {
    const char *a;
    char sign;
    const char *b, *result; /* NULL: it has too many digits */
  } cases[] = {
      {"0.1", '+', "0.2", "0.3"},
      {"1.50", '+', "1.5", "3"},
      {"-0", '+', "-0.0", "0"},
      {"100", '-', "0.01", "99.99"},
      {"0.1", '-', "0.3", "-0.2"},
      {"-5", '-', "-5", "0"},
      {"1e2", '+', "1E-2", "100.01"},
      {"999999999999999999", '+', "1", "1000000000000000000"},
      {"999999999999999999", '+', "0.1", "999999999999999999.1"},
      {"9223372036854775807", '+', "1", "9223372036854775808"},
      {"-922337203685477580", '-', "0.8", "-922337203685477580.8"},
      {"-922337203685477580", '-', "0.9", "-922337203685477580.9"},
      {"0", '-', "-9223372036854775808", "9223372036854775808"},
      {"1e44", '+', "1e-45", "1" ZEROS_44 "." ZEROS_44 "1"},
      {NINES_45, '-', NINES_45, "0"},
      {NINES_45, '+', "0.9", NINES_45 ".9"},
      {NINES_45, '+', "1", NULL},
      {"-" NINES_45, '-', "1", NULL},
      {"19.99", '*', "3", "59.97"},
      {"-0.5", '*', "-0.2", "0.1"},
      {"-7", '*', "0", "0"},
      {"-4294967296", '*', "2147483648", "-9223372036854775808"},
      {"4294967296", '*', "2147483648", "9223372036854775808"},
      {"0.000000001", '*', "0.000000001", "0.000000000000000001"},
      {"0.000000001", '*', "-0.0000000001", "-0.0000000000000000001"},
      {"999999999999999999", '*', "999999999999999999", "999999999999999998000000000000000001"},
      {"1e-45", '*', "0.5", "0." ZEROS_44 "1"},
      {"1e-45", '*', "-0.5", "-0." ZEROS_44 "1"},
      {"1e-45", '*', "-0.49", "0"},
      {"1e-45", '*', "1e44", "0.1"},
      {"1e22", '*', "1e22", "1" ZEROS_44},
      {"1e22", '*', "1e23", NULL},
      {NINES_45, '*', "-" NINES_45, NULL},
  };
  for (size_t i = 0; i < 4 * sizeof cases / sizeof *cases; i++) {
    struct number a, b, result;
    char text[DECIMAL_TEXT_BYTES];
    const char sign = cases[i / 4].sign, *expected = cases[i / 4].result;
    assert_true(read_in_form(&a, cases[i / 4].a, i % 2 == 1));
    assert_true(read_in_form(&b, cases[i / 4].b, i % 4 >= 2));
    number_copy(&result, &a);
    number_close(&a);
    const bool fits = (sign == '+'   ? number_add
                       : sign == '-' ? number_subtract
                                     : number_multiply)(&result, &b);
    assert_text(number_write(&result, text), expected != NULL ? expected : "0");
    assert_int_equal(fits, expected != NULL);
    number_close(&result);
    number_close(&b);
  }
}

TEST(a_half_is_rounded_away_from_zero_in_both_forms) {
  static const struct {
    const char *number;
    int digits;
    const char *result; /* NULL: it has too many digits */
  } cases[] = {
      {"2.5", 0, "3"},
      {"-2.5", 0, "-3"},
      {"2.4999999999999999", 0, "2"},
      {"1.005", 2, "1.01"},
      {"-0.004", 2, "0"},
      {"9.995", 2, "10"},
      {"1.5", 45, "1.5"},
      {"0.0000000005", 9, "0.000000001"},
      {"-0.9999999995", 9, "-1"},
      {"1250", -2, "1300"},
      {"-1249.99", -2, "-1200"},
      {"499999999.9", -9, "0"},
      {"999999999999999999", -1, "1000000000000000000"},
      {"0.5", 0, "1"},
      {"4e-45", 44, "0"},
      {"4" ZEROS_44, -45, "0"},
      {"5" ZEROS_44, -45, NULL},
      {"-" NINES_45 ".5", 0, NULL},
  };
  for (size_t i = 0; i < 2 * sizeof cases / sizeof *cases; i++) {
    struct number n;
    char text[DECIMAL_TEXT_BYTES];
    const char *expected = cases[i / 2].result;
    assert_true(read_in_form(&n, cases[i / 2].number, i % 2 == 1));
    assert_int_equal(number_round(&n, cases[i / 2].digits), expected != NULL);
    assert_text(number_write(&n, text), expected != NULL ? expected : "0");
    number_close(&n);
  }
}

TEST(a_number_is_rounded_or_refused_when_it_is_read) {
  static const char *const cases[][2] = {
      {"-0", "0"},
      {"12.3400", "12.34"},
      {"1200", "1200"},
      {"5e-46", "0." ZEROS_44 "1"},
      {"-4e-46", "0"},
      {"1e-999999", "0"},
      {"0e999999", "0"},
      {"1e45", NULL},
      {NINES_45 "." NINES_45 "5", NULL},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct number n;
    char text[DECIMAL_TEXT_BYTES];
    assert_int_equal(number_read(&n, slice_of(cases[i][0])), cases[i][1] != NULL);
    assert_text(number_write(&n, text), cases[i][1] != NULL ? cases[i][1] : "0");
    number_close(&n);
  }
}

TEST(an_average_has_twenty_digits) {
  static const struct {
    const char *sum;
    uint64_t count;
    const char *average;
  } cases[] = {
      {"1", 3, "0.33333333333333333333"},
      {"-20", 3, "-6.6666666666666666667"},
      {"0.3", 2, "0.15"},
      {"0", 7, "0"},
      {"1e30", 3, "333333333333333333330000000000"},
  };
  for (size_t i = 0; i < 2 * sizeof cases / sizeof *cases; i++) {
    struct number sum;
    char text[DECIMAL_TEXT_BYTES];
    assert_true(read_in_form(&sum, cases[i / 2].sum, i % 2 == 1));
    assert_text(number_write_average(&sum, cases[i / 2].count, text), cases[i / 2].average);
    number_close(&sum);
  }
}
