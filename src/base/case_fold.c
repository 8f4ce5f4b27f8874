#include "base/case_fold.h"

#include "base/case_fold_table.h"
#include "base/utf8.h"

#include <assert.h>

enum { RUNS_N = sizeof case_fold_runs / sizeof *case_fold_runs, LONG_S = 0x17f, KELVIN_SIGN = 0x212a };

static uint8_t fold_ascii(uint8_t c) {
  return c | (uint8_t)(((uint8_t)(c - 'A') < 26) << 5);
}

static bool run_has(const struct case_fold_run *run, uint32_t character) {
  return character >= run->first && character <= run->last &&
         ((character - run->first) & (run->step - 1)) == 0;
}

uint32_t case_fold_character(uint32_t character) {
  if (character < 0x80) return fold_ascii((uint8_t)character);

  /* Find the last run that begins at the character or before it. */
  const struct case_fold_run *run = case_fold_runs;
  for (size_t n = RUNS_N; n > 1; n -= n / 2)
    if (run[n / 2].first <= character) run += n / 2;
  return run_has(run, character) ? run->folded + (character - run->first) : character;
}

static struct case_spelling encode(uint32_t character) {
  static const uint8_t leads[] = {[1] = 0, 0xc0, 0xe0, 0xf0};
  struct case_spelling spelling = {
      .n = (uint8_t)(1 + (character >= 0x80) + (character >= 0x800) + (character >= 0x10000))};
  for (size_t i = spelling.n - 1U; i > 0; i--, character >>= 6)
    spelling.bytes[i] = (char)(0x80 | (character & 0x3f));
  spelling.bytes[0] = (char)(leads[spelling.n] | character);
  return spelling;
}

/* Takes the first character off the text, and returns its fold. A byte that begins none is its own fold. */
static struct case_spelling take_folded(struct slice *text) {
  bool is_valid;
  const char *at = text->at;
  size_t n = utf8_take(at, text->n, &is_valid);
  if (!is_valid) n = 1;
  *text = (struct slice){at + n, text->n - n};
  return is_valid ? encode(case_fold_character(utf8_code_point(at, n))) : (struct case_spelling){1, {*at}};
}

size_t case_fold_leading_ascii(uint8_t *text, size_t n) {
  size_t i = 0;
  /* Compilers use vector instructions for blocks of a fixed size. */
  for (uint64_t block[4]; n - i >= sizeof block; i += sizeof block) {
    memcpy(block, text + i, sizeof block);
    if (((block[0] | block[1] | block[2] | block[3]) & UINT64_C(0x8080808080808080)) != 0) break;
    for (uint8_t *at = text + i; at < text + i + sizeof block; at++) *at = fold_ascii(*at);
  }
  for (; i < n && text[i] < 0x80; i++) text[i] = fold_ascii(text[i]);
  return i;
}

size_t case_fold(struct bytes *text, size_t from) {
  if (from < text->n) from += case_fold_leading_ascii(text->data + from, text->n - from);
  if (from == text->n) return 0;

  /* A fold may be longer than its character, so the rest is read from a copy. */
  struct bytes copy = {0};
  size_t others = 0;
  bytes_append(&copy, text->data + from, text->n - from);
  text->n = from;
  for (struct slice rest = slice_of_bytes(&copy); rest.n > 0;) {
    const size_t ascii = case_fold_leading_ascii(copy.data + copy.n - rest.n, rest.n);
    if (ascii > 0) {
      bytes_append(text, rest.at, ascii);
      rest = (struct slice){rest.at + ascii, rest.n - ascii};
      continue;
    }
    const struct case_spelling folded = take_folded(&rest);
    bytes_append(text, folded.bytes, folded.n);
    others++;
  }
  bytes_close(&copy);
  return others;
}

bool case_is_folded(struct slice text) {
  while (text.n > 0) {
    const char *at = text.at;
    const struct case_spelling folded = take_folded(&text);
    if (!slice_equal(case_spelling_text(&folded), (struct slice){at, (size_t)(text.at - at)})) return false;
  }
  return true;
}

int case_fold_compare(struct slice a, struct slice b) {
  while (a.n > 0 && b.n > 0) {
    const struct case_spelling x = take_folded(&a), y = take_folded(&b);
    const int difference = slice_compare(case_spelling_text(&x), case_spelling_text(&y));
    if (difference != 0) return difference;
  }
  return (a.n > 0) - (b.n > 0);
}

static void add_spelling(struct case_spellings *spellings, uint32_t character) {
  assert(spellings->n < CASE_SPELLINGS_MAX);
  spellings->all[spellings->n++] = encode(character);
}

struct case_spellings case_take_spellings(struct slice *folded) {
  assert(folded->n > 0);
  const struct case_spelling first = take_folded(folded);
  if (first.n == 1 && (first.bytes[0] < 'a' || first.bytes[0] > 'z'))
    return (struct case_spellings){1, {first}};
  const uint32_t fold = utf8_code_point(first.bytes, first.n);
  struct case_spellings spellings = {0};

  /* Most letters are ASCII, and need no pass over the table. */
  if (first.n == 1) {
    add_spelling(&spellings, fold - 'a' + 'A');
    add_spelling(&spellings, fold);
    if (fold == 'k') add_spelling(&spellings, KELVIN_SIGN);
    if (fold == 's') add_spelling(&spellings, LONG_S);
    return spellings;
  }

  /* The runs ascend, so only the fold itself has to find its place. */
  bool has_fold = false;
  for (const struct case_fold_run *run = case_fold_runs; run < case_fold_runs + RUNS_N; run++) {
    const uint32_t character = run->first + (fold - run->folded);
    if (!run_has(run, character)) continue;
    if (!has_fold && character > fold) {
      add_spelling(&spellings, fold);
      has_fold = true;
    }
    add_spelling(&spellings, character);
  }
  if (!has_fold) add_spelling(&spellings, fold);
  return spellings;
}
