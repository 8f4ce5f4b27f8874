/* Unicode's simple case folding, which maps each character to one character: É and é both fold to é.
 *
 * Two texts are equal apart from case if their folds are equal. Accents count, and ß is not ss. A fold may be
 * shorter or longer than its character, and two characters outside ASCII fold into it: the Kelvin sign to k,
 * and the long s to s. Bytes that are not UTF-8 stay as they are.
 *
 * Unique indexes decide by these folds what the log's commands do. So the table is part of the program, not
 * of a library on the host, and must never change. */
#ifndef CORACLE_BASE_CASE_FOLD_H
#define CORACLE_BASE_CASE_FOLD_H

#include "base/bytes.h"

enum {
  CASE_SPELLINGS_MAX = 4, /* characters with the same fold */
  CASE_FOLD_SHRINKS = 3,  /* a text has at most this many times the bytes of its fold */
};

uint32_t case_fold_character(uint32_t character);
/* Folds the text from byte `from` on, where a character begins. Returns how many characters were not ASCII.
 */
size_t case_fold(struct bytes *text, size_t from);
/* Folds the text as long as it is ASCII. Returns the number of bytes done. */
size_t case_fold_leading_ascii(uint8_t *text, size_t n);
/* Returns true if the text is its own fold. */
bool case_is_folded(struct slice text);
/* Compares the folds of two texts by their bytes. Returns <0, 0 or >0. */
int case_fold_compare(struct slice a, struct slice b);

/* All characters with the same fold, as UTF-8, in ascending order. */
struct case_spellings {
  size_t n; /* at least one */
  struct case_spelling {
    uint8_t n;
    char bytes[4];
  } all[CASE_SPELLINGS_MAX];
};
/* Takes the first character off a folded text, which is not empty. */
struct case_spellings case_take_spellings(struct slice *folded);

static inline struct slice case_spelling_text(const struct case_spelling *spelling) {
  return (struct slice){spelling->bytes, spelling->n};
}

#endif
