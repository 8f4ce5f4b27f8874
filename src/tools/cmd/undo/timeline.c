#include "cmd/undo/timeline.h"

#include "api/proposals.h"
#include "base/memory.h"
#include "cmd/undo/fields.h"
#include "cmd/undo/named_fields.h"

#include <stdlib.h>

/* The log keeps only the hash of a change id, so the mark is a property of that hash. It is part of the
 * history's format. One in 65,536 undos of version 0.4.0 has it by chance. */
static bool has_mark(uint64_t change) {
  return (change & UINT16_MAX) == 0;
}

void undo_make_change_id(bool is_marked, char text[RETRY_KEY_BYTES]) {
  /* The mark is a property of the id's hash. So the first eight digits of a random id count up until the hash
   * has the mark, or lacks it, as asked. */
  retry_make_key(text);
  for (uint64_t count = 0; has_mark(write_hash_change_id(slice_of(text))) != is_marked; count++)
    for (size_t digit = 0; digit < 8; digit++) text[digit] = "0123456789abcdef"[count >> (4 * digit) & 15];
}

enum undo_author undo_author_of(const struct past_change *change) {
  const enum origin_kind kind = change->origin.kind;
  if (change->kind == PAST_EXPIRED) return BY_EXPIRY;
  if (origin_is_undo(kind)) return has_mark(change->origin.change) ? BY_MARKED_UNDO : BY_UNDO;
  return kind == ORIGIN_IMPORT || kind == ORIGIN_RESTORE ? BY_LOAD : BY_OTHER;
}

struct undo_intent undo_intent_of(struct earlier_undos *undos, const struct past_change *change,
                                  bool is_mistake) {
  const struct command_origin *origin = &change->origin;
  struct undo_intent intent = {.notes = change->notes, .change = origin->change};
  intent.is_taken_back = earlier_undos_have_taken_back(undos, change);
  if (!origin_is_undo(origin->kind) || origin->change == 0) return intent;
  intent.is_own = origin->change == undos->own_change && change->notes.at != NULL;
  intent.relation =
      earlier_undos_follow(undos, origin, change->revision, is_mistake, has_mark(origin->change));

  /* An earlier run may have stopped before it could count again. */
  if (intent.relation == RELATION_WITHIN && has_mark(origin->change) && change->notes.at != NULL &&
      change->previous != NULL && change->previous->revision > undone_counted_revision(origin->undone))
    intent.is_own = true;
  return intent;
}

static struct slice keep_text(struct undo_timeline *timeline, struct slice text) {
  char *copy = memory_strndup(text.at, text.n);
  *ARRAY_PUSH(timeline->texts) = copy;
  return (struct slice){copy, text.n};
}

void undo_timeline_add(struct undo_timeline *timeline, struct store_record *record, enum undo_author author,
                       const struct undo_intent *intent) {
  enum { RECORD_BYTES = 48 };
  struct undo_step step = {record, author, undo_version_of(record), .intent = {.notes = {0}}};
  if (intent != NULL) step.intent = *intent;
  if (step.intent.notes.at != NULL) {
    step.intent.notes = keep_text(timeline, step.intent.notes);
    timeline->bytes += RECORD_BYTES + step.intent.notes.n;
  }
  *ARRAY_PUSH(timeline->steps) = step;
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
 * The write is cancelled in the fields that differ between `after` and `rewritten`, and stays in the
 * others. */
static struct undo_version rewrite_before(struct undo_timeline *timeline, const struct undo_rules *rules,
                                          struct undo_version before, struct undo_version after,
                                          struct undo_version rewritten) {
  /* A creation, a deletion or invalid JSON has no fields to tell apart, so it is cancelled whole. */
  if (!has_fields(rules, before) || !has_fields(rules, after) || !has_fields(rules, rewritten))
    return rewritten;
  struct bytes merged = {0};
  /* The deadline counts as one more field: unless it was rewritten, `before` keeps its own. */
  if (undo_has_deadline(after.expires_ms, rewritten.expires_ms)) rewritten.expires_ms = before.expires_ms;
  /* The timeline owns a merged body, since no record has it. */
  if (fields_merge(before.body, after.body, rewritten.body, &merged))
    rewritten.body = keep_text(timeline, slice_of_bytes(&merged));
  bytes_close(&merged);
  return rewritten;
}

static struct slice choose_without_increment(void *named, const struct field_versions *field) {
  struct noted_field increment;
  return named_fields_find(named, field->pointer, &increment) == FIELD_INCREMENTED ? field->old : field->new;
}

/* Returns a step's version as it would be if its patch had incremented nothing. */
static struct undo_version without_increments(struct undo_timeline *timeline, const struct undo_rules *rules,
                                              size_t position) {
  const struct undo_step *step = &timeline->steps.at[position];
  const struct undo_version before = step[-1].version;
  struct undo_version version = step->version;
  if (step->intent.notes.at == NULL || !has_fields(rules, before) || !has_fields(rules, version))
    return version;

  struct named_fields named = named_fields_read(rules, step->record, step->intent.notes);
  struct bytes text = {0};
  if (fields_choose(before.body, before.body, version.body, &text,
                    &(struct field_chooser){choose_without_increment, &named}))
    version.body = keep_text(timeline, slice_of_bytes(&text));
  bytes_close(&text);
  named_fields_close(&named);
  return version;
}

/* The step `undo` of a document's timeline has given some fields their earlier values. This rewrites the
 * versions before it as if the writes that it took back had never happened. Steps before `oldest` stay as
 * they are. */
static void cancel_undone_writes(struct undo_timeline *timeline, const struct undo_rules *rules, size_t undo,
                                 size_t oldest) {
  struct undo_step *steps = timeline->steps.at;
  /* Without those writes the undo would change nothing, so the step before it gets the undo's own version.
   * Only its increments stay. */
  struct undo_version rewritten = without_increments(timeline, rules, undo);
  for (size_t i = undo; i-- > oldest;) {
    /* A version that needs no change is the one to which the undo went back. */
    const struct undo_version original = steps[i].version;
    if (undo_is_same_version(rules, original, rewritten)) break;
    steps[i].version = rewritten;
    if (i == 0) break;

    /* Carry the rewritten fields over to the previous version. A deletion and a later creation count as one
     * replacement. Otherwise the new document's fields would pass for those of the deleted one. */
    size_t previous = i - 1;
    while (original.body.at != NULL && previous > 0 && steps[previous].version.body.at == NULL) previous--;
    rewritten = rewrite_before(timeline, rules, steps[previous].version, original, rewritten);
  }
}

/* Returns true if the step may take back another undo's. An undo that has counted again may correct its own
 * patch, whatever its mark. */
static bool may_cancel_undo(const struct undo_timeline *timeline, size_t position) {
  const struct undo_step *steps = timeline->steps.at;
  if (steps[position].author != BY_MARKED_UNDO) return steps[position].author == BY_UNDO;
  for (size_t i = position; i-- > 1;)
    if (is_by_undo(steps[i].author))
      return steps[i].intent.notes.at != NULL && steps[i].intent.change == steps[position].intent.change;
  return false;
}

/* Rewrites a document's versions as if its earlier undos, and the writes that they took back, had not
 * happened. */
void undo_timeline_cancel(struct undo_timeline *timeline, const struct undo_rules *rules) {
  const struct undo_step *steps = timeline->steps.at;
  /* An undo without a mark may take back other undos. The newest comes first, since an undo that is cancelled
   * cancels nothing. Step 0 is the version before the mistake, and no write. */
  for (size_t i = timeline->steps.n; i-- > 1;)
    if (may_cancel_undo(timeline, i)) cancel_undone_writes(timeline, rules, i, 0);

  /* A marked undo takes back only ordinary writes. The oldest comes first, so each finds a past without
   * undos. */
  bool mistake_has_undo = false;
  size_t oldest_in_reach = 0;
  for (size_t i = 1; i < timeline->steps.n; i++) {
    /* Once the mistake includes an undo, a marked one cannot have taken it back. So the mistake's writes so
     * far, and all steps before them, are out of reach. */
    if (steps[i].author == BY_MISTAKEN_UNDO) mistake_has_undo = true;
    if (mistake_has_undo && is_by_mistake(steps[i].author)) oldest_in_reach = i + 1;
    if (is_by_undo(steps[i].author) && !may_cancel_undo(timeline, i))
      cancel_undone_writes(timeline, rules, i, oldest_in_reach);
  }
}

bool undo_timeline_is_cancelled(const struct undo_timeline *timeline, const struct undo_rules *rules,
                                size_t step) {
  const struct undo_step *after = &timeline->steps.at[step], *before = after - 1;
  /* The versions lack the cancelled writes, so any difference between them is still in effect. */
  if (!undo_is_same_version(rules, before->version, after->version)) return false;
  /* The records are as they were written. If they are equal too, no undo was needed: an ordinary write may
   * have set the same values on purpose, so it still counts. */
  return is_by_undo(after->author) ||
         !undo_is_same_version(rules, undo_version_of(before->record), undo_version_of(after->record));
}
