#include "json/compact.h"

#include "json/scan.h"

bool json_compact_step(struct json_compactor *c, struct bytes *text, size_t *budget) {
  if (c->state == COMPACTOR_DONE) return true;
  struct json_compactor now = *c; /* a store into the text could alias *c */
  uint8_t *data = text->data;
  const size_t from = now.at + now.removed_bytes, to = from + smaller_of(text->n - from, *budget);
  for (size_t i = from; i < to; i++) {
    const uint8_t byte = data[now.at] = data[i];
    if (now.state == COMPACTOR_IN_ESCAPE)
      now.state = COMPACTOR_IN_STRING;
    else if (byte == '"')
      now.state = now.state == COMPACTOR_BETWEEN ? COMPACTOR_IN_STRING : COMPACTOR_BETWEEN;
    else if (byte == '\\')
      now.state = COMPACTOR_IN_ESCAPE;
    now.at += now.state != COMPACTOR_BETWEEN || !scan_is_white((char)byte);
  }
  budget_spend(budget, to - from);
  now.removed_bytes = to - now.at;
  if (to == text->n) {
    now.state = COMPACTOR_DONE;
    text->n = now.at;
  }
  *c = now;
  return now.state == COMPACTOR_DONE;
}
