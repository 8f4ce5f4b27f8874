#include "filter/caseless.h"

#include "json/text.h"

#include <assert.h>

size_t caseless_decode_step(struct slice *rest, size_t bytes, struct bytes *out) {
  const size_t end = out->n + bytes;
  size_t others = 0;
  /* A fold may be shorter than its text, so one round may not be enough. */
  while (rest->n > 0 && out->n < end) {
    const size_t before = out->n;
    json_decode_step(rest, end - before, out);
    /* Complete a character that the step has cut. Escapes are never cut. */
    while (rest->n > 0 && ((uint8_t)rest->at[0] & 0xc0) == 0x80) json_decode_step(rest, 1, out);
    others += case_fold(out, before);
  }
  return others;
}

/* ---- Prefixes ----
 *
 * Each letter multiplies the prefixes by its spellings. But a spelling of another length than the fold, such
 * as the Kelvin sign, is seldom stored. A prefix ends with such a *rare* spelling, so that "kiss" has 29
 * prefixes and not 54. */

enum { LETTERS_MAX = 8, USUAL_PREFIXES_MAX = 16 };

/* A character with several spellings. */
struct letter {
  size_t at, bytes; /* in the folded text */
  size_t usual_n, rare_n;
  struct case_spelling usual[CASE_SPELLINGS_MAX], rare[CASE_SPELLINGS_MAX];
};

struct prefixes {
  size_t bytes;   /* of the folded text that a prefix with only usual spellings spells */
  size_t usual_n; /* such prefixes */
  size_t rare_n;  /* prefixes that end with a rare spelling */
  size_t letters_n;
  struct letter letters[LETTERS_MAX];
};

/* Takes characters from the text for as long as the prefixes stay few. */
static void find_prefixes(struct slice folded, size_t bytes, struct prefixes *p) {
  *p = (struct prefixes){.usual_n = 1};
  for (struct slice rest = folded; rest.n > 0 && p->bytes < bytes; p->bytes = folded.n - rest.n) {
    const struct case_spellings spellings = case_take_spellings(&rest);
    if (spellings.n == 1) continue;

    struct letter letter = {.at = p->bytes, .bytes = folded.n - rest.n - p->bytes};
    for (size_t i = 0; i < spellings.n; i++)
      if (spellings.all[i].n == letter.bytes)
        letter.usual[letter.usual_n++] = spellings.all[i];
      else
        letter.rare[letter.rare_n++] = spellings.all[i];
    const size_t usual_n = p->usual_n * letter.usual_n, rare_n = p->rare_n + p->usual_n * letter.rare_n;
    if (p->letters_n == LETTERS_MAX || usual_n > USUAL_PREFIXES_MAX ||
        usual_n + rare_n > CASELESS_PREFIXES_MAX)
      return;
    p->letters[p->letters_n++] = letter;
    p->usual_n = usual_n;
    p->rare_n = rare_n;
  }
}

size_t caseless_count_prefixes(struct slice folded, size_t bytes) {
  struct prefixes p;
  find_prefixes(folded, bytes, &p);
  return p.usual_n + p.rare_n;
}

/* Appends the text's first `bytes`. Each letter takes a digit of `choice`, which picks its usual spelling. */
static void append_usual(const struct prefixes *p, struct slice folded, size_t bytes, size_t choice,
                         struct bytes *out) {
  const size_t begin = out->n;
  bytes_append(out, folded.at, bytes);
  for (const struct letter *l = p->letters; l < p->letters + p->letters_n && l->at < bytes; l++) {
    memcpy(out->data + begin + l->at, l->usual[choice % l->usual_n].bytes, l->bytes);
    choice /= l->usual_n;
  }
}

void caseless_append_prefix(struct slice folded, size_t bytes, size_t i, struct bytes *out) {
  struct prefixes p;
  find_prefixes(folded, bytes, &p);
  assert(i < p.usual_n + p.rare_n);
  if (i < p.usual_n) {
    append_usual(&p, folded, p.bytes, i, out);
    return;
  }

  /* The rare ones follow, letter by letter: each rare spelling, after each usual spelling of the text before.
   */
  const struct letter *letter = p.letters;
  size_t before_n = 1;
  for (i -= p.usual_n; i >= before_n * letter->rare_n; letter++) {
    i -= before_n * letter->rare_n;
    before_n *= letter->usual_n;
  }
  append_usual(&p, folded, letter->at, i % before_n, out);
  bytes_append_slice(out, case_spelling_text(&letter->rare[i / before_n]));
}
