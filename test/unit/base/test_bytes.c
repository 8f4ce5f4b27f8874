/* Goal: the byte buffer keeps what was put into it while it grows, slices compare as bytes do, and decimals
 * are read up to the last that fits and not one further. */
#include "base/bytes.h"

#include "base/memory.h"
#include "base/random.h"
#include "golden.h"
#include "unit.h"

#include <inttypes.h>
#include <stdio.h>

TEST(all_zero_is_empty) {
  struct bytes b = {0};
  bytes_append(&b, NULL, 0);
  bytes_append_slice(&b, (struct slice){NULL, 0});
  bytes_append_string(&b, "");
  bytes_consume(&b, 0);
  assert_null(b.data);
  assert_true(slice_is(slice_of_bytes(&b), ""));
  bytes_close(&b);
  bytes_close(&b);
  assert_int_equal(b.n + b.capacity, 0);
}

/* Appended in pieces of every size: each byte is a known function of its place. */
TEST(grows) {
  struct bytes b = {0};
  uint8_t piece[300];
  for (size_t n = 0; n < sizeof piece; n++) {
    for (size_t i = 0; i < n; i++) piece[i] = (uint8_t)((b.n + i) * 31 >> 3);
    uint8_t *copy = exact_copy(piece, n);
    bytes_append(&b, copy, n);
    free(copy);
    assert_true(b.n <= b.capacity);
  }
  assert_int_equal(b.n, sizeof piece * (sizeof piece - 1) / 2);
  for (size_t i = 0; i < b.n; i++) assert_int_equal(b.data[i], (uint8_t)(i * 31 >> 3));
  bytes_close(&b);
}

TEST(reserved_bytes_count_once_raised) {
  struct bytes b = {0};
  bytes_append_string(&b, "ab");
  uint8_t *at = bytes_reserve(&b, 1000);
  memset(at, 'x', 1000); /* all of it is ours */
  assert_int_equal(b.n, 2);
  memcpy(bytes_reserve(&b, 2), "cd", 2);
  b.n += 2;
  assert_true(slice_is(slice_of_bytes(&b), "abcd"));
  bytes_close(&b);
}

TEST(consumes_from_the_front) {
  struct bytes b = {0};
  bytes_append_string(&b, "0123456789");
  bytes_consume(&b, 3);
  assert_true(slice_is(slice_of_bytes(&b), "3456789"));
  bytes_consume(&b, 0);
  bytes_append_string(&b, "a");
  assert_true(slice_is(slice_of_bytes(&b), "3456789a"));
  bytes_consume(&b, b.n);
  assert_true(slice_is(slice_of_bytes(&b), ""));
  bytes_close(&b);
}

TEST(prints) {
  struct bytes b = {0};
  char expected[400];
  for (int width = 1; width < 300; width++) { /* past the first capacities, and the text on the stack */
    bytes_append_string(&b, "<");
    bytes_printf(&b, "%*d%s", width, width, ">");
    assert_int_equal(snprintf(expected, sizeof expected, "<%*d>", width, width), width + 2);
    assert_true(slice_is(slice_of_bytes(&b), expected));
    bytes_close(&b);
  }
  bytes_printf(&b, "%s", "");
  assert_int_equal(b.n, 0);
  bytes_close(&b);
}

TEST(prints_numbers) {
  static const uint64_t numbers[] = {0, 1, 9, 10, 99, 100, 12345678901234567890u, UINT64_MAX - 1, UINT64_MAX};
  for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
    struct bytes b = {0};
    char expected[24];
    uint64_t back;
    bytes_append_u64(&b, numbers[i]);
    snprintf(expected, sizeof expected, "%" PRIu64, numbers[i]);
    assert_true(slice_is(slice_of_bytes(&b), expected));
    assert_true(slice_to_u64(slice_of_bytes(&b), &back) && back == numbers[i]);
    bytes_close(&b);
  }
}

TEST(slices_compare_as_unsigned_bytes) {
  static const struct slice ascending[] = {{NULL, 0},   {"\0", 1},   {"\0\0", 2}, {"A", 1},       {"Z", 1},
                                           {"a", 1},    {"a\0b", 3}, {"ab", 2},   {"ab\0", 3},    {"b", 1},
                                           {"\x7f", 1}, {"\x80", 1}, {"\xff", 1}, {"\xff\xff", 2}};
  enum { N = sizeof ascending / sizeof *ascending };
  for (size_t i = 0; i < N; i++)
    for (size_t j = 0; j < N; j++) {
      int order = slice_compare(ascending[i], ascending[j]);
      assert_int_equal((order > 0) - (order < 0), (i > j) - (i < j));
      assert_int_equal(slice_equal(ascending[i], ascending[j]), i == j);
    }
  assert_true(slice_equal((struct slice){NULL, 0}, slice_of("")));
  assert_false(slice_is((struct slice){"ab", 1}, "ab"));
}

TEST(caseless) {
  assert_true(slice_is_caseless(slice_of("Content-LENGTH"), "content-length"));
  assert_true(slice_is_caseless((struct slice){NULL, 0}, ""));
  assert_false(slice_is_caseless(slice_of("content-lengt"), "content-length"));
  assert_false(slice_is_caseless(slice_of("content-length "), "content-length"));
  assert_false(slice_is_caseless(slice_of("@"), "`")); /* 32 apart, as letters are */
  assert_false(slice_is_caseless(slice_of("["), "{"));
  assert_false(slice_is_caseless(slice_of("\xc3\x84"), "\xc3\xa4")); /* ASCII only */
}

TEST(decimals) {
  static const char *const bad[] = {"",
                                    "-1",
                                    "+1",
                                    " 1",
                                    "1 ",
                                    "1a",
                                    "0x1",
                                    "1.0",
                                    "/",
                                    ":",
                                    "18446744073709551616", /* 2 to the 64 */
                                    "18446744073709551620",
                                    "18446744073709551999",
                                    "20000000000000000000",
                                    "99999999999999999999",
                                    "000000000000000000001",
                                    "184467440737095516150"};
  uint64_t value;
  for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
    value = 77;
    if (slice_to_u64(slice_of(bad[i]), &value)) fail_msg("\"%s\" was taken", bad[i]);
    assert_true(value == 77);
  }
  assert_false(slice_to_u64((struct slice){"1\0", 2}, &value));
  assert_false(slice_to_u64((struct slice){NULL, 0}, &value));
  assert_true(slice_to_u64(slice_of("18446744073709551615"), &value) && value == UINT64_MAX);
  assert_true(slice_to_u64(slice_of("18446744073709551609"), &value) && value == UINT64_MAX - 6);
  assert_true(slice_to_u64(slice_of("00000000000000000001"), &value) && value == 1);
  assert_true(slice_to_u64((struct slice){"123", 2}, &value) && value == 12);
}

TEST(copies_of_strings) {
  char *copy = memory_strndup("abc", 2);
  assert_string_equal(copy, "ab");
  free(copy);
  copy = memory_strndup("", 0);
  assert_string_equal(copy, "");
  free(copy);
  uint8_t *zero = memory_zalloc(100);
  for (size_t i = 0; i < 100; i++) assert_int_equal(zero[i], 0);
  free(zero);
  free(memory_alloc(0)); /* not NULL: the compiler was told so */
}

/* ---- Queues ---- */

/* Goal: the queue gives back what was put in, oldest first, through growing and moving down, in step with a
 * plain count of what went in and out; and its memory follows what it holds at a time, not what has passed
 * through. */

struct item {
  uint64_t number;
  uint8_t rest[9]; /* an odd size */
};

/* Item k, counted from the first one ever pushed, holds k. */
static void check(const struct queue *q, uint64_t popped, uint64_t pushed) {
  assert_true(q->n == pushed - popped);
  for (uint64_t k = popped; k < pushed; k++) {
    const struct item *item = queue_at(q, k - popped);
    assert_non_null(item);
    assert_true(item->number == k && item->rest[8] == (uint8_t)k);
  }
  assert_null(queue_at(q, q->n));
  assert_null(queue_at(q, SIZE_MAX));
}

static void push(struct queue *q, uint64_t number) {
  static const struct item zero;
  struct item *item = queue_push(q);
  assert_true(item->number == 0);
  assert_memory_equal(item->rest, zero.rest, sizeof zero.rest);
  item->number = number;
  item->rest[8] = (uint8_t)number;
}

TEST(first_in_first_out) {
  for (uint64_t seed = 1; seed <= 20; seed++) {
    struct queue q = QUEUE_OF(struct item);
    struct random random = {.state = seed};
    uint64_t pushed = 0, popped = 0;
    check(&q, 0, 0);
    for (int i = 0; i < 2000; i++) {
      bool filling = i / 250 % 2 == 0;
      if (popped == pushed || random_below(&random, 4) < (filling ? 3 : 1)) {
        push(&q, pushed++);
      } else {
        queue_pop(&q);
        popped++;
      }
      if (i % 10 == 0) check(&q, popped, pushed);
    }
    check(&q, popped, pushed);
    queue_close(&q);
    check(&q, 0, 0);
    push(&q, 0); /* may be used again */
    check(&q, 0, 1);
    queue_close(&q);
  }
}

TEST(never_empty_and_never_growing) {
  struct queue q = QUEUE_OF(struct item);
  uint64_t pushed = 0, popped = 0;
  while (pushed < 10) push(&q, pushed++);
  for (int i = 0; i < 100000; i++) {
    push(&q, pushed++);
    queue_pop(&q);
    popped++;
  }
  check(&q, popped, pushed);
  assert_in_range(q.capacity, 11, 64);
  queue_close(&q);
}

/* ---- Words ---- */

/* What is suggested for a word that is not known. */

TEST(misspelled_words_are_recognised) {
  static const char *const words[] = {"serve", "demo", "version", "help"};
  assert_string_equal(nearest_word("sevre", words, 4), "serve");
  assert_string_equal(nearest_word("ver", words, 4), "version");
  assert_string_equal(nearest_word("demos", words, 4), "demo");
  assert_null(nearest_word("", words, 4));
  assert_null(nearest_word("x", words, 4));
  assert_null(nearest_word("members", words, 4));
}

TEST(swapped_letters_are_one_mistake) {
  static const char *const words[] = {"", "o", "done", "open", "age"};
  assert_string_equal(nearest_word("opne", words, 5), "open");
  assert_string_equal(nearest_word("doen", words, 5), "done");
  assert_string_equal(nearest_word("aeg", words, 5), "age");
}
