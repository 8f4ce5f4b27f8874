/* Goal: the header of a long posting list agrees with its postings. Method: random lists, whose distances and
 * counts have every length, so that postings straddle the skips in every way. */
#include "base/random.h"
#include "search/internal.h"
#include "unit.h"

enum {
  FIELD_BITS = 4,
  TEXTS = SEGMENT_DOCUMENTS_MAX << FIELD_BITS,
  POSTINGS_MAX = 2000,
  LISTS = 300,
  SEEKS = 40
};

static uint32_t number_of_bits(struct random *random, uint64_t bits_max) {
  return 1 + (uint32_t)random_below(random, UINT64_C(1) << random_below(random, 1 + bits_max));
}

TEST(a_list_knows_its_documents_and_seeks_any_text) {
  static uint32_t texts[POSTINGS_MAX], counts[POSTINGS_MAX];
  struct random random = {1};
  struct dictionary_writer writer = {.field_bits = FIELD_BITS};
  size_t long_n = 0;
  for (size_t list = 0; list < LISTS; list++) {
    const size_t n_max = 1 + random_below(&random, list % 2 == 0 ? POSTINGS_MAX : POSTINGS_SKIPPED_BYTES);
    size_t n = 0, documents_n = 0;
    for (uint32_t text = (uint32_t)(list % 3); text < TEXTS && n < n_max;
         text += number_of_bits(&random, list % 15), n++) {
      texts[n] = text;
      counts[n] = number_of_bits(&random, list % 19);
      documents_n += n == 0 || text >> FIELD_BITS != texts[n - 1] >> FIELD_BITS;
      dictionary_write_posting(&writer, text, counts[n]);
    }
    dictionary_write_term(&writer, slice_of("word"));
    struct dictionary dictionary = dictionary_finish(&writer);
    struct term_cursor cursor;
    term_cursor_seek(&cursor, &dictionary, slice_of("word"));
    struct posting_cursor p = cursor.postings;
    long_n += posting_list_is_long(&p);
    if (posting_list_is_long(&p)) assert_int_equal(posting_list_documents(&p), documents_n);
    for (size_t i = 0; i < n; i++) {
      const uint32_t least = i > 0 && i % 2 == 0 ? texts[i - 1] + 1 : texts[i];
      const struct posting_cursor from_start = posting_seek(cursor.postings, least, &(size_t){0});
      assert_true(from_start.text == texts[i] && from_start.count == counts[i]);
      if (random_below(&random, n) >= SEEKS) continue;
      p = posting_seek(p, least, &(size_t){0});
      assert_ptr_equal(p.at, from_start.at);
    }
    assert_int_equal(posting_seek(p, texts[n - 1] + 1, &(size_t){0}).count, 0);
    dictionary_close(&dictionary);
  }
  assert_true(long_n > LISTS / 3 && long_n < LISTS);
}

TEST(a_suffix_takes_no_byte) {
  static const char *const terms[] = {"a\1", "ab", "ab\1", "ab\2", "abc\2", "b"};
  enum { TERMS = sizeof terms / sizeof *terms, LETTERS = 4, BYTES_PER_TERM = 3 };
  struct dictionary_writer writer = {0};
  for (uint32_t i = 0; i < TERMS; i++) {
    dictionary_write_posting(&writer, i, 1);
    dictionary_write_term(&writer, slice_of(terms[i]));
  }
  struct dictionary dictionary = dictionary_finish(&writer);
  assert_int_equal(dictionary.data.n, LETTERS + BYTES_PER_TERM * TERMS);
  for (uint32_t i = 0; i < TERMS; i++) {
    struct term_cursor cursor;
    term_cursor_seek(&cursor, &dictionary, slice_of(terms[i]));
    assert_true(slice_is(term_text(&cursor.term), terms[i]) && cursor.postings.text == i);
  }
  dictionary_close(&dictionary);
}
