/* Any bytes are the text of a search, or a cursor. A document that has this text must be found by it, in
 * every language and mode. */
#include "base/memory.h"
#include "fuzz.h"
#include "search/cursor.h"

#include <libstemmer.h>

/* Half of the bytes stand for pieces that random bytes would seldom make. */
static void read_text(struct fuzz_input *input, struct bytes *text) {
  static const char *const pieces[] = {" ",  "\"", "„",      "ing",    "ß",      "й",      "ού", "東",
                                       "ﾃ",  "ﾞ",  "\u0301", "\u00ad", "\ufdfa", "\u0640", "한", "ข้",
                                       "ㄱ", "-",  "’",      "İ",      "++",     "ia"};
  while (input->at < input->end) {
    const uint8_t byte = fuzz_byte(input);
    if (byte < 0x80)
      bytes_append(text, &byte, 1);
    else if (byte < 0xff)
      bytes_append_string(text, pieces[byte % (sizeof pieces / sizeof *pieces)]);
    else
      bytes_append(text, &(uint8_t){fuzz_byte(input)}, 1);
  }
}

static struct store_record *record_with(struct slice text) {
  struct bytes body = {0};
  bytes_append_string(&body, "{\"t\":");
  name_quote(text, &body);
  bytes_append_string(&body, "}");
  struct store_record *record = memory_zalloc(sizeof *record + body.n);
  record->body_bytes = (uint32_t)body.n;
  memcpy(record->data, body.data, body.n);
  bytes_close(&body);
  return record;
}

static void search_own_text(const struct match_query *query, struct slice text, size_t language) {
  static const uint8_t seed[JSON_SEED_BYTES];
  struct search_declaration declaration;
  size_t budget = SIZE_MAX;
  FUZZ_CHECK(search_declaration_parse(&declaration, slice_of("{\"fields\":{\"t\":1}}"), &(struct bytes){0}));
  const char **name = sb_stemmer_list();
  for (; *name != NULL && language > 0; language--) name++;
  declaration.language = *name;

  struct store_record *record = record_with(text);
  struct inverted_index *index = inverted_index_new(&declaration, seed);
  inverted_index_add(index, record);
  inverted_index_step(index, &budget);
  inverted_index_flush(index);
  inverted_index_step(index, &budget);
  struct index_version version = inverted_index_share(index, &budget);
  struct ranking *ranking = ranking_new(&version, query, &(struct ranking_statistics){0}, &budget);
  float score = 0;
  FUZZ_CHECK((ranking_next(ranking, &score, &budget) == record && score > 0) == (query->words_n > 0));
  ranking_free(ranking);
  FUZZ_CHECK(index_version_free_step(&version, &budget) && inverted_index_free_step(index, &budget));
  search_declaration_close(&declaration);
  free(record);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n) {
  struct fuzz_input input = {data, data + n};
  static const uint8_t key[SEARCH_CURSOR_KEY_BYTES];
  struct search_cursor cursor;
  FUZZ_CHECK(!search_cursor_read(&cursor, key, (struct slice){(const char *)data, n}));

  const uint8_t options = fuzz_byte(&input);
  struct bytes text = {0};
  struct match_query query;
  read_text(&input, &text);
  while (!match_query_parse(&query, slice_of_bytes(&text), (enum match_mode)(options % 3))) text.n /= 2;
  search_own_text(&query, slice_of_bytes(&text), options % 40);
  bytes_close(&text);
  return 0;
}
