/* Removes the white space between the tokens of a JSON text, in place and in slices.
 *
 *     struct json_compactor compactor = {.at = from};
 *     while (!json_compact_step(&compactor, &text, &budget)) ...   // next turn
 *
 * The text from that offset on must be valid JSON, or the beginning of it. */
#ifndef CORACLE_JSON_COMPACT_H
#define CORACLE_JSON_COMPACT_H

#include "base/bytes.h"

struct json_compactor {
  size_t at;            /* the offset up to which the text is compact */
  size_t removed_bytes; /* until the end, a gap of this size follows `at` */
  enum { COMPACTOR_BETWEEN, COMPACTOR_IN_STRING, COMPACTOR_IN_ESCAPE, COMPACTOR_DONE } state;
};

/* Returns true when the text is compact, and on all later calls. Any budget but 0 makes progress. */
bool json_compact_step(struct json_compactor *, struct bytes *text, size_t *budget);

#endif
