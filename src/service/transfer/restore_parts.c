#include "transfer/restore_parts.h"

#include <assert.h>

#include "api/content.h"
#include "json/text.h"

enum { LINE_UNITS = 32 }; /* in addition to its bytes */

void restore_parts_begin(struct restore_parts *p, const struct import_reader *reader) {
  assert(reader->found == IMPORT_MORE);
  p->reads_ahead = true;
  p->ahead = *reader;
}

/* Returns true if the line ends a part. */
static bool take_line(struct restore_parts *p, const struct exchange *x, struct slice text) {
  /* Nearly all lines begin like this. None of them has a checksum, so they need not be parsed twice. */
  static const char usual_start[] = "{\"collection\"";
  struct backup_line line = {.kind = BACKUP_UNKNOWN};
  if (text.n < strlen(usual_start) || memcmp(text.at, usual_start, strlen(usual_start)) != 0) {
    text = body_without_bom(text);
    if (json_trim(text).n == 0) return false;
    backup_line_read(text, x->api->secret, &line);
    x->call->units += text.n;
  }
  backup_verifier_take(&p->verifier, text, &line);

  /* A first line that announces parts, but no checksum, must not turn the test off. */
  const bool ends_part = line.kind == BACKUP_PART || line.kind == BACKUP_LAST;
  p->is_damaged = ends_part && (p->verifier.is_mismatch || !p->verifier.has_checksum);
  p->has_ended = line.kind == BACKUP_LAST && !p->is_damaged;
  return ends_part;
}

enum import_found restore_parts_test_next(struct restore_parts *p, const struct exchange *x,
                                          const struct import_reader *reader, size_t line_bytes_max,
                                          size_t *budget) {
  while (p->reads_ahead && !p->has_ended && reader->number >= p->tested_lines) {
    /* A part that is longer than any node writes has lost its checksum, and could fill the body. */
    assert(p->ahead.used >= reader->used);
    p->is_damaged |= p->ahead.used - reader->used > line_bytes_max + RESTORE_PART_AHEAD_BYTES;
    if (p->is_damaged) return IMPORT_END;
    if (*budget == 0) return IMPORT_MORE;

    struct slice text;
    const enum import_found found = import_reader_next(&p->ahead, x->call, line_bytes_max, budget, &text);
    p->is_damaged = found == IMPORT_PART && x->call->body.n - reader->used >= x->call->body_bytes_max;
    if (p->is_damaged) return IMPORT_END;
    if (found != IMPORT_DOCUMENT) return found;
    import_reader_take(&p->ahead);
    budget_spend(budget, LINE_UNITS + text.n / BACKUP_CHECKSUM_BYTES_PER_UNIT);
    if (take_line(p, x, text) && !p->is_damaged) p->tested_lines = p->ahead.number;
  }
  return IMPORT_DOCUMENT;
}

void restore_parts_make_room(struct restore_parts *p, struct import_reader *reader, struct api_call *call,
                             bool all) {
  const size_t used_before = reader->used;
  import_reader_make_room(reader, call, all);
  if (p->reads_ahead && !p->has_ended) p->ahead.used -= used_before - reader->used;
}
