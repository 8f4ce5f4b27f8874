#include "query/id_prefix.h"

#include "base/case_fold.h"
#include "store/command.h"

/* The last character at which a spelling can rise above the id from which the search starts. */
struct rise {
  size_t at;                     /* in that id */
  struct case_spelling spelling; /* of the character; empty if there is no such character */
  struct slice rest;             /* of the prefix, after the character */
};

bool id_prefix_next_spelling(struct slice prefix, struct slice from, struct bytes *next) {
  next->n = 0;
  if (prefix.n > (size_t)CASE_FOLD_SHRINKS * DOCUMENT_ID_BYTES_MAX) return false; /* no id has such a fold */

  /* Follow `from` for as long as it spells the prefix. */
  struct rise rise = {0};
  size_t at = 0;
  bool is_spelled = true;
  while (is_spelled && prefix.n > 0) {
    const struct case_spellings spellings = case_take_spellings(&prefix);
    const size_t begin = at;
    for (size_t i = spellings.n; i-- > 0 && at == begin;) {
      const struct slice text = case_spelling_text(&spellings.all[i]);
      const size_t n = (size_t)smaller_of(text.n, from.n - begin);
      const int difference = n > 0 ? slice_compare(text, (struct slice){from.at + begin, n}) : 1;
      if (difference > 0) rise = (struct rise){begin, spellings.all[i], prefix};
      if (difference == 0) at += n;
    }
    is_spelled = at > begin;
  }
  if (is_spelled) {
    bytes_append(next, from.at, at);
    return true;
  }

  /* After the character that rises, the lowest spellings come first. */
  if (rise.spelling.n == 0) return false;
  bytes_append(next, from.at, rise.at);
  bytes_append_slice(next, case_spelling_text(&rise.spelling));
  while (rise.rest.n > 0) {
    const struct case_spellings spellings = case_take_spellings(&rise.rest);
    bytes_append_slice(next, case_spelling_text(&spellings.all[0]));
  }
  return true;
}

void id_prefix_last_spelling(struct slice prefix, struct bytes *last) {
  last->n = 0;
  while (prefix.n > 0) {
    const struct case_spellings spellings = case_take_spellings(&prefix);
    bytes_append_slice(last, case_spelling_text(&spellings.all[spellings.n - 1]));
  }
}
