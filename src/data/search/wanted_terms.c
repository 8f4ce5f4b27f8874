#include "search/wanted_terms.h"

#include <assert.h>
#include <utf8proc.h>

/* Adds the terms that begin with these letters. */
static struct term_range *add_beginning(struct wanted_terms *w, struct slice letters) {
  assert(w->ranges_n < sizeof w->ranges / sizeof *w->ranges && letters.n <= SEARCH_WORD_BYTES_MAX);
  struct term_range *range = &w->ranges[w->ranges_n++];
  range->first.n = (uint8_t)letters.n;
  memcpy(range->first.text, letters.at, letters.n);
  range->last = range->first;
  return range;
}

/* Adds the word, the stem and the compound that have just these letters. */
static void add_whole(struct wanted_terms *w, struct slice letters) {
  struct term *last = &add_beginning(w, letters)->last;
  last->text[last->n++] = TERM_COMPOUND;
}

/* Compounds have no stems in the index, to save memory. So "tshirt" wants the compound "tshirts" itself. */
static void add_english_plural_compound(struct wanted_terms *w) {
  enum { SINGULAR_BYTES_MIN = 3 }; /* "u" is not the singular of "U.S." */
  if (w->typed.n < SINGULAR_BYTES_MIN || w->typed.n + strlen("es") > SEARCH_WORD_BYTES_MAX) return;
  struct term_range *range = add_beginning(w, term_text(&w->typed));
  struct term *plural = &range->first;
  const char *end = plural->text + plural->n;
  if (end[-1] == 's' || end[-1] == 'x' || (end[-1] == 'h' && (end[-2] == 'c' || end[-2] == 's')))
    plural->text[plural->n++] = 'e';
  plural->text[plural->n++] = 's';
  plural->text[plural->n++] = TERM_COMPOUND;
  range->last = *plural;
}

/* ---- Endings that stemmers know only with their accents ---- */

/* "habitacion" does not get the stem of "habitaciones", so that word itself is wanted, and the reverse. A
 * guess at the accents would find unrelated words: "matería" has the stem of "matar". */
static void add_other_number(struct wanted_terms *w, const char *language) {
  enum { ROOT_BYTES_MIN = 2 };
  static const struct {
    const char *language, *endings[2];
  } pairs[] = {
      {"catalan", {"io", "ions"}},     {"catalan", {"cia", "cies"}},    {"french", {"ee", "ees"}},
      {"french", {"ie", "ies"}},       {"french", {"ite", "ites"}},     {"french", {"iere", "ieres"}},
      {"portuguese", {"ao", "oes"}},   {"portuguese", {"ia", "ias"}},   {"portuguese", {"ida", "idas"}},
      {"portuguese", {"ido", "idos"}}, {"portuguese", {"vel", "veis"}}, {"spanish", {"ia", "ias"}},
      {"spanish", {"ida", "idas"}},    {"spanish", {"ido", "idos"}},    {"spanish", {"on", "ones"}},
  };
  for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
    if (strcmp(pairs[i].language, language) != 0) continue;
    for (size_t side = 0; side < 2; side++) {
      const struct slice own = slice_of(pairs[i].endings[side]), other = slice_of(pairs[i].endings[1 - side]);
      if (w->typed.n < ROOT_BYTES_MIN + own.n) continue;
      const size_t root = w->typed.n - own.n;
      if (memcmp(w->typed.text + root, own.at, own.n) != 0 || root + other.n > SEARCH_WORD_BYTES_MAX)
        continue;
      struct term word = w->typed;
      memcpy(word.text + root, other.at, other.n);
      add_whole(w, (struct slice){word.text, root + other.n});
      return;
    }
  }
}

/* ---- Korean, while a syllable is being typed ----
 *
 * Unicode sorts the syllables by initial consonant, vowel and final consonant. So the syllables that more
 * keys can make of one are a range. */

enum { HANGUL_FIRST = 0xac00, HANGUL_LAST = 0xd7a3, HANGUL_BYTES = 3, VOWELS = 21, FINALS = 28 };

static void append_syllable(struct term *term, int32_t syllable) {
  term->n += (uint8_t)utf8proc_encode_char(syllable, (uint8_t *)term->text + term->n);
}

static void add_syllables(struct wanted_terms *w, struct slice before, int32_t first, int32_t last) {
  struct term_range *range = add_beginning(w, before);
  append_syllable(&range->first, first);
  append_syllable(&range->last, last);
}

/* Adds the syllables that begin with a letter, if that is a consonant. */
static void add_initial(struct wanted_terms *w, struct slice before, const char *letter) {
  static const char initials[] = "ㄱㄲㄴㄷㄸㄹㅁㅂㅃㅅㅆㅇㅈㅉㅊㅋㅌㅍㅎ";
  for (size_t i = 0; i < sizeof initials / HANGUL_BYTES; i++) {
    const int32_t first = HANGUL_FIRST + (int32_t)i * VOWELS * FINALS;
    if (memcmp(initials + i * HANGUL_BYTES, letter, HANGUL_BYTES) == 0)
      add_syllables(w, before, first, first + VOWELS * FINALS - 1);
  }
}

static void add_korean_completions(struct wanted_terms *w) {
  /* A second key makes one of the next so many vowels of ㅗ, ㅜ and ㅡ, or finals of ㄱ, ㄴ, ㄹ and ㅂ. */
  static const uint8_t longer_vowels[VOWELS] = {[8] = 3, [13] = 3, [18] = 1};
  static const uint8_t longer_finals[FINALS] = {[1] = 2, [4] = 2, [8] = 7, [17] = 1};
  /* A vowel takes the last consonant of a final into the next syllable. These finals leave one behind. */
  static const char taken[] = "ㄱㄲㅅㄴㅈㅎㄷㄹㄱㅁㅂㅅㅌㅍㅎㅁㅂㅅㅅㅆㅇㅈㅊㅋㅌㅍㅎ";
  static const uint8_t left[FINALS] = {[3] = 1, [5] = 4, 4, [9] = 8, 8, 8, 8, 8, 8, 8, [18] = 17};

  if (w->typed.n < HANGUL_BYTES || w->typed.n > 2 * HANGUL_BYTES) return;
  const struct slice before = {w->typed.text, w->typed.n - (size_t)HANGUL_BYTES};
  int32_t c;
  utf8proc_iterate((const uint8_t *)before.at + before.n, HANGUL_BYTES, &c);
  if (c < HANGUL_FIRST || c > HANGUL_LAST) {
    add_initial(w, before, before.at + before.n);
    return;
  }
  const int32_t final = (c - HANGUL_FIRST) % FINALS, vowel = (c - HANGUL_FIRST) / FINALS % VOWELS;
  if (final == 0) {
    add_syllables(w, before, c, c + (1 + longer_vowels[vowel]) * FINALS - 1);
    return;
  }
  if (longer_finals[final] > 0) add_syllables(w, before, c, c + longer_finals[final]);
  const int32_t shorter = c - final + left[final];
  if (before.n > 0) { /* a pair has no room for the next syllable */
    add_syllables(w, before, shorter, shorter);
    return;
  }
  struct term syllable = {0};
  append_syllable(&syllable, shorter);
  add_initial(w, term_text(&syllable), taken + (size_t)(final - 1) * HANGUL_BYTES);
}

/* ---- All terms of a word ---- */

static struct word concatenate(const struct match_query *q, uint64_t parts) {
  struct word word = q->words[__builtin_ctzll(parts)];
  while ((parts &= parts - 1) != 0) {
    const struct word *part = &q->words[__builtin_ctzll(parts)];
    assert(word.n + part->n <= SEARCH_WORD_BYTES_MAX);
    memcpy(word.text + word.n, part->text, part->n);
    word.n += part->n;
  }
  return word;
}

void wanted_terms_find(struct wanted_terms *w, const struct match_query *q, size_t number, struct stemmer *s,
                       size_t *budget) {
  /* The numbers run through the query's words, then its compounds, and then its joined words. */
  const size_t scored_n = match_query_scored_n(q);
  const bool is_compound = number >= q->words_n && number < scored_n;
  uint64_t parts = 0; /* a bit for each of the query's words that this one is made of */
  if (number < q->words_n)
    parts = UINT64_C(1) << number;
  else if (!is_compound)
    parts = q->joined[number - scored_n];
  const struct word word = is_compound ? q->compounds[number - q->words_n] : concatenate(q, parts);
  struct word_terms terms;
  stemmer_find_terms(s, &word, &terms, budget);
  w->kind = word.kind;
  w->typed = terms.all[0];
  w->ranges_n = 0;
  /* The terms after the typed one are its stems. wanted_terms_role() expects a stem in the first range. */
  for (size_t i = 1; i < terms.n; i++) add_whole(w, term_letters(&terms.all[i]));
  if (is_compound || (q->beginnings & parts) != 0)
    add_beginning(w, term_letters(&w->typed));
  else
    add_whole(w, term_text(&w->typed));
  if (is_compound) return;
  if (w->kind == WORD_PLAIN && stemmer_has_language(s, "english"))
    add_english_plural_compound(w);
  else if (w->kind == WORD_PLAIN && s->language != NULL)
    add_other_number(w, s->language);
  if (w->kind != WORD_PLAIN && (q->unfinished & parts) != 0) add_korean_completions(w);
}

bool wanted_terms_match(const struct wanted_terms *w, const struct word_terms *terms) {
  for (const struct term_range *range = w->ranges; range < w->ranges + w->ranges_n; range++)
    for (const struct term *term = terms->all; term < terms->all + terms->n; term++)
      if (!term_range_ends_before(range, term) &&
          slice_compare(term_text(term), term_text(&range->first)) >= 0)
        return true;
  return false;
}

enum term_role wanted_terms_role(const struct wanted_terms *w, size_t range, const struct term *term) {
  const char suffix = term->text[term->n - 1];
  /* A single character of a script without spaces is as typed in every pair that it begins. */
  const bool may_be_longer = w->kind == WORD_SINGLE || w->kind == WORD_LAST;
  if ((term->n == w->typed.n || (may_be_longer && term->n > w->typed.n)) &&
      memcmp(term->text, w->typed.text, w->typed.n) == 0)
    return ROLE_TYPED;
  return range == 0 && suffix == TERM_STEM && term->n == w->ranges[0].first.n + 1 ? ROLE_STEM : ROLE_OTHER;
}
