#include "cmd/undo/timeline.h"

#include "api/proposals.h"
#include "base/memory.h"
#include "cmd/undo/fields.h"

#include <stdlib.h>

/* The log keeps only the hash of a change id, so the mark is a property of that hash. It is part of the
 * history's format. One in 65,536 undos of version 0.4.0 has it by chance. */
static bool has_mark(uint64_t change) {
  return (change & UINT16_MAX) == 0;
}

void undo_make_change_id(bool is_marked, char text[RETRY_KEY_BYTES]) {
  retry_make_key(text);
  for (uint64_t i = 0; has_mark(write_hash_change_id(slice_of(text))) != is_marked; i++)
    for (size_t digit = 0; digit < 8; digit++) text[digit] = "0123456789abcdef"[i >> (4 * digit) & 15];
}

enum undo_author undo_author_of(const struct past_change *change) {
  const enum origin_kind kind = change->origin.kind;
  if (change->kind == PAST_EXPIRED) return BY_EXPIRY;
  if (past_is_undo(kind)) return has_mark(change->origin.change) ? BY_MARKED_UNDO : BY_UNDO;
  return kind == ORIGIN_IMPORT || kind == ORIGIN_RESTORE ? BY_LOAD : BY_OTHER;
}

void undo_timeline_add(struct undo_timeline *timeline, struct store_record *record, enum undo_author author) {
  enum { RECORD_BYTES = 48 };
  *ARRAY_PUSH(timeline->steps) = (struct undo_step){record, author, undo_version_of(record)};
  timeline->bytes += 2 * sizeof(struct undo_step); /* the array grows by doubling */
  if (record == NULL) return;
  store_record_ref(record);
  timeline->bytes += RECORD_BYTES + record->id_bytes + record->body_bytes;
}

void undo_timeline_close(struct undo_timeline *timeline) {
  for (size_t i = 0; i < timeline->steps.n; i++) store_record_unref(timeline->steps.at[i].record);
  for (size_t i = 0; i < timeline->texts.n; i++) free(timeline->texts.at[i]);
  ARRAY_CLOSE(timeline->steps);
  ARRAY_CLOSE(timeline->texts);
  timeline->bytes = 0;
}

static bool has_fields(const struct undo_rules *rules, struct undo_version version) {
  return version.body.at != NULL && undo_is_json(rules, version.body);
}

bool undo_is_same_version(const struct undo_rules *rules, struct undo_version older,
                          struct undo_version newer) {
  if (!undo_has_deadline(older.expires_ms, newer.expires_ms)) return false;
  if (slice_equal(older.body, newer.body)) return true;
  return has_fields(rules, older) && has_fields(rules, newer) && fields_are_equal(older.body, newer.body);
}

/* A write has led from `before` to `after`, and `rewritten` replaces `after`. Returns what replaces `before`.
 * The write is cancelled in the fields that differ between `after` and `rewritten`, and stays in the others.
 */
static struct undo_version rewrite_before(struct undo_timeline *timeline, const struct undo_rules *rules,
                                          struct undo_version before, struct undo_version after,
                                          struct undo_version rewritten) {
  if (!has_fields(rules, before) || !has_fields(rules, after) || !has_fields(rules, rewritten))
    return rewritten;
  struct bytes merged = {0};
  if (undo_has_deadline(after.expires_ms, rewritten.expires_ms)) rewritten.expires_ms = before.expires_ms;
  if (fields_merge(before.body, after.body, rewritten.body, &merged, NULL)) {
    char *text = memory_strndup(bytes_text(&merged), merged.n);
    *ARRAY_PUSH(timeline->texts) = text;
    rewritten.body = (struct slice){text, merged.n};
  }
  bytes_close(&merged);
  return rewritten;
}

/* Rewrites the versions before an undo, from the newest on, until one needs no change. It ends at the step
 * `oldest` at the latest. */
static void cancel(struct undo_timeline *timeline, const struct undo_rules *rules, size_t undo,
                   size_t oldest) {
  struct undo_step *steps = timeline->steps.at;
  struct undo_version rewritten = steps[undo].version;
  for (size_t i = undo; i-- > oldest && !undo_is_same_version(rules, steps[i].version, rewritten);) {
    const struct undo_version after = steps[i].version;
    steps[i].version = rewritten;
    if (i == 0) break;
    /* A deletion and a later creation count as one replacement. Otherwise the new document's fields would
     * pass for those of the deleted one. */
    size_t before = i - 1;
    while (after.body.at != NULL && before > 0 && steps[before].version.body.at == NULL) before--;
    rewritten = rewrite_before(timeline, rules, steps[before].version, after, rewritten);
  }
}

void undo_timeline_cancel(struct undo_timeline *timeline, const struct undo_rules *rules) {
  const struct undo_step *steps = timeline->steps.at;
  /* The newest of these comes first: an undo that is cancelled cancels nothing. */
  for (size_t i = timeline->steps.n; i-- > 1;)
    if (steps[i].author == BY_UNDO) cancel(timeline, rules, i, 0);
  /* Each of these finds a past without undos. If the mistake is an undo, it is out of their reach. */
  for (size_t i = 1, oldest = 0; i < timeline->steps.n; i++) {
    if (steps[i].author == BY_MISTAKEN_UNDO || (steps[i].author == BY_MISTAKE && oldest > 0)) oldest = i + 1;
    if (steps[i].author == BY_MARKED_UNDO) cancel(timeline, rules, i, oldest);
  }
}

bool undo_timeline_is_cancelled(const struct undo_timeline *timeline, const struct undo_rules *rules,
                                size_t step) {
  const struct undo_step *after = &timeline->steps.at[step], *before = after - 1;
  if (!undo_is_same_version(rules, before->version, after->version)) return false;
  /* An ordinary write that has changed nothing may have set the same values on purpose. */
  return is_by_undo(after->author) ||
         !undo_is_same_version(rules, undo_version_of(before->record), undo_version_of(after->record));
}
