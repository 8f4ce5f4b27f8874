/* The cursors of ranked lists.
 *
 * Any write changes all scores a little. So a cursor carries the statistics of the first page, and later
 * pages neither repeat nor skip a document. Those statistics tell how many documents have each word, also
 * documents that a filter hides from the reader. So they are encrypted, with a key that all nodes share.
 *
 *     v2.SEALED.ID
 *
 * The prefix names the formula of the scores. SEALED is a tag and the encrypted numbers, in base64url.
 *
 * A cursor also has the last document's score, and a hash of the collection, the words and the declaration.
 * The encryption is deterministic, since all nodes must return equal pages. */
#ifndef CORACLE_SEARCH_CURSOR_H
#define CORACLE_SEARCH_CURSOR_H

#include "search/ranking.h"

/* Any change to the terms or the formula that changes a score needs a new prefix. */
#define SEARCH_CURSOR_PREFIX "v2."

enum { SEARCH_CURSOR_KEY_BYTES = 32 };

struct search_cursor {
  uint64_t fingerprint; /* of the search and its declaration; the scores hold only for these */
  struct ranking_statistics statistics;
  float score;     /* of the page's last document */
  struct slice id; /* of that document; not owned */
};

/* Equal cursors give equal texts, so the ETag of a page is the same on all nodes. */
void search_cursor_write(const struct search_cursor *, const uint8_t key[SEARCH_CURSOR_KEY_BYTES],
                         struct bytes *out);
/* Returns false unless the text was written with this key and formula. The id points into the text. */
bool search_cursor_read(struct search_cursor *, const uint8_t key[SEARCH_CURSOR_KEY_BYTES],
                        struct slice text);

#endif
