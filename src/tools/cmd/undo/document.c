#include "cmd/undo/document.h"

#include "base/memory.h"
#include "cmd/undo/fields.h"
#include "cmd/undo/named_fields.h"

#include <assert.h>
#include <stdlib.h>

uint64_t undo_document_memory(const struct undo_document *document) {
  enum { DOCUMENT_BYTES = 320 };
  assert(!document->is_current_copy || document->current != NULL);
  /* The current version counts only if it is a copy, since the replay's store holds it otherwise. */
  return DOCUMENT_BYTES + document->name.id.n +
         (document->timeline != NULL ? sizeof *document->timeline + document->timeline->bytes : 0) +
         (document->base != document->current ? document->base->body_bytes : 0) +
         (document->is_current_copy ? document->current->body_bytes : 0) +
         (document->source != NULL && document->source != document->base ? document->source->body_bytes : 0) +
         (document->merged != NULL ? document->wanted.body.n : 0) +
         (document->later != NULL ? document->later->bytes : 0) +
         (document->conflict != NULL ? strlen(document->conflict) : 0);
}

/* Takes over the reference to the completed version. */
static void set_current(struct undo_document *document, struct store_record *completed,
                        const struct store_record *stored) {
  store_record_unref(document->current);
  document->current = completed;
  document->is_current_copy = completed != stored;
}

/* Makes a whole version the wanted one. */
static void set_wanted(struct undo_document *document, struct store_record *record) {
  free(document->merged);
  document->merged = NULL;
  document->wanted = undo_version_of(record);
  if (record == NULL) return;
  store_record_ref(record);
  store_record_unref(document->base);
  document->base = record;
  document->name = undo_name_of(record);
}

static void set_wanted_body(struct undo_document *document, struct slice body) {
  free(document->merged);
  document->merged = memory_strndup(body.at, body.n);
  document->wanted.body = (struct slice){document->merged, body.n};
}

/* Makes a step's version the wanted one. That differs from the step's record if undos have cancelled
 * writes. */
static void set_wanted_step(struct undo_document *document, const struct undo_step *step) {
  const struct slice body = step->version.body;
  set_wanted(document, body.at != NULL ? step->record : NULL);
  if (body.at != NULL && !slice_equal(document->wanted.body, body)) set_wanted_body(document, body);
  document->wanted.expires_ms = step->version.expires_ms;
}

/* Notes the newest stored version that is no part of the mistake. To save memory, the document holds it only
 * if the plan may need its timestamp, or must tell its own fields from outdated defaults. */
static void set_source(const struct undo_rules *rules, struct undo_document *document,
                       struct store_record *stored, const struct store_record *completed) {
  store_record_unref(document->source);
  document->source = NULL;
  if (completed == stored || !document->is_selected) return;
  struct bytes adapted = {0};
  struct undo_adaptation adaptation = {.keeps_defaults = rules->keep_defaults};
  if (rules->keep_timestamps ||
      undo_tables_adapt(rules->tables, stored, store_record_body(completed), &adaptation, &adapted))
    document->source = store_record_ref(stored);
  bytes_close(&adapted);
}

/* A deleted document may hold only its stored version, in place of the wanted one. This completes it
 * again. */
static void complete_wanted(const struct undo_rules *rules, struct undo_document *document) {
  if (document->base != document->source) return;
  struct store_record *completed = undo_tables_complete(rules->tables, document->source);
  set_wanted(document, completed);
  store_record_unref(completed);
}

struct undo_document *undo_document_new(const struct undo_rules *rules, const struct past_change *change) {
  struct store_record *first = change->previous != NULL ? change->previous : change->record;
  struct undo_document *document = memory_alloc(sizeof *document);
  *document = (struct undo_document){.is_selected = undo_selects(rules, first), .is_all_in_bulk = true};
  set_wanted(document, first); /* this gives it its name, even if it has no previous version */
  struct store_record *previous = undo_tables_complete(rules->tables, change->previous);
  set_wanted(document, previous);
  set_source(rules, document, change->previous, previous);
  store_record_unref(previous);
  return document;
}

/* ---- Reasons ---- */

/* Adds an item to a list for the user, which is NULL at first. The item is `before`, a field's name (which
 * may be empty) and `after`. */
static void add_item(char **list, const char *before, struct slice name, const char *after) {
  enum { NAME_BYTES_MAX = 200, TEXT_BYTES_MAX = 1000 };
  struct bytes text = {0};
  const char *earlier = *list != NULL ? *list : "";
  const size_t n = strlen(earlier);
  /* A document may have thousands of conflicts. A full list ends with "...", and takes no more. */
  if (n > TEXT_BYTES_MAX) return;
  bytes_printf(&text, "%s%s%s", earlier, n > 0 ? "; " : "", before);
  /* A long name is cut, but not inside a character of UTF-8. */
  size_t shown = smaller_of(name.n, NAME_BYTES_MAX);
  while (shown < name.n && (name.at[shown] & 0xc0) == 0x80) shown--;
  bytes_printf(&text, "%.*s%s", (int)shown, shown > 0 ? name.at : "", after);
  if (text.n > TEXT_BYTES_MAX) bytes_append_string(&text, "; ...");
  free(*list);
  *list = memory_strndup(bytes_text(&text), text.n);
  bytes_close(&text);
}

/* These two add a reason why a part of the mistake stays. */
static void add_document_conflict(struct undo_document *document, const char *reason) {
  add_item(&document->conflict, reason, (struct slice){0}, "");
}

static void add_field_conflict(struct undo_document *document, struct slice path, const char *reason) {
  add_item(&document->conflict, "the field ", path, reason);
}

/* ---- Repeated and incremented fields ---- */

/* Returns true if the path stands between the commas of the list. The path may have commas too. */
static bool list_has_path(struct slice list, struct slice path) {
  for (size_t at = 0, end = path.n; end <= list.n; at++, end++)
    if ((at == 0 || list.at[at - 1] == ',') && (end == list.n || list.at[end] == ',') &&
        slice_equal((struct slice){list.at + at, path.n}, path))
      return true;
  return false;
}

static void list_add_path(struct bytes *paths, struct slice path) {
  if (paths == NULL || list_has_path(slice_of_bytes(paths), path)) return;
  if (paths->n > 0) bytes_append_string(paths, ",");
  bytes_append_slice(paths, path);
}

/* Adds a field to the command that the undo offers. If that is full, its run offers the further fields. */
static void offer_subtraction(struct bytes *paths, struct slice path) {
  enum { PATHS_BYTES = 1000 };
  if (paths != NULL && paths->n <= PATHS_BYTES) list_add_path(paths, path);
}

enum settling { SETTLE_REPEATED, SETTLE_ALL };

struct settlement {
  const struct undo_rules *rules;
  struct undo_document *document;
  enum settling settling;
  struct later_fields *left; /* the fields that are still to be taken back */
};

/* Chooses between the wanted value of a sum and its present one. */
static struct slice settle_sum(struct settlement *settlement, const struct later_field *sum,
                               const struct field_versions *field) {
  const struct undo_rules *rules = settlement->rules;
  struct undo_document *document = settlement->document;
  const bool is_named = rules->subtract != NULL && list_has_path(slice_of(rules->subtract), field->path);
  if (is_named) list_add_path(rules->named_sums, field->path);

  const bool are_numbers = sum_is_number(field->wanted) && sum_is_number(field->new);
  if (are_numbers && !later_field_allows(sum, field->wanted)) {
    add_field_conflict(document, field->path,
                       " was incremented since, and would pass the min or max of that increment");
    return field->new;
  }

  /* Only the user knows whether it is a balance, or a counter that must never go back. */
  document->may_be_corrected |=
      sum->may_be_corrected || (sum->has_undone_correction && !later_field_is_cancelled(sum));
  if (!is_named) {
    add_field_conflict(document, field->path, " was incremented since (see --subtract)");
    offer_subtraction(rules->unnamed_sums, field->path);
    return field->new;
  }

  /* The mistake's last write may have stored something else than a number. That is simply replaced. */
  if (!are_numbers) return field->wanted;
  struct bytes values = {0};
  bytes_printf(&values, " goes from %.*s to %.*s", (int)field->new.n, field->new.at, (int)field->wanted.n,
               field->wanted.at);
  add_item(&document->subtractions, "", field->path, bytes_text(&values));
  bytes_close(&values);
  later_fields_add_copy(&settlement->left, sum);
  return field->wanted;
}

static struct slice settle_field(void *argument, const struct field_versions *field) {
  struct settlement *settlement = argument;
  struct undo_document *document = settlement->document;
  const struct later_field *later = later_fields_find(document->later, field->pointer);
  if (later == NULL) return field->wanted;
  if (fields_are_equal(field->wanted, field->new)) return field->new;

  /* An undo has named a write that set the field, but has not taken it out. So that write wins. */
  if (later->has_undone_set && !later_field_is_cancelled(later)) {
    add_field_conflict(document, field->path, " was changed since");
    return field->new;
  }

  /* One write may have set the value to which another has added. No option takes that back. */
  if (later->is_repeated && later->is_incremented) {
    add_field_conflict(document, field->path, " was incremented since, and may have been set too");
    return field->new;
  }
  if (later->is_repeated && !settlement->rules->revert_repeated) {
    add_field_conflict(document, field->path, " was set to the same value since (see --revert-repeated)");
    document->keeps_repeated = true;
    return field->new;
  }

  if (settlement->settling == SETTLE_REPEATED)
    later_fields_add_copy(&settlement->left, later);
  else if (later->is_incremented)
    return settle_sum(settlement, later, field);
  return field->wanted;
}

/* Lets the options decide about the repeated fields, and with SETTLE_ALL about the sums. A field that stays
 * gets its value of the version `now` in the wanted one. After SETTLE_ALL, `later` has only the sums from
 * which the undo subtracts. */
static void settle_later_fields(const struct undo_rules *rules, struct undo_document *document,
                                struct slice now, enum settling settling) {
  const struct slice wanted = document->wanted.body;
  struct settlement settlement = {rules, document, settling, NULL};
  struct bytes text = {0};
  if (document->later == NULL) return;
  if (wanted.at != NULL && now.at != NULL && undo_is_json(rules, wanted) && undo_is_json(rules, now)) {
    const bool differs =
        fields_choose(wanted, now, now, &text, &(struct field_chooser){settle_field, &settlement});
    set_wanted_body(document, differs ? slice_of_bytes(&text) : now);
  }
  bytes_close(&text);
  later_fields_free(document->later);
  document->later = settlement.left;
}

/* ---- Later writes ---- */

/* Returns the intent of a write that means only the values which it changes. */
static struct undo_intent intent_without_fields(void) {
  return (struct undo_intent){.notes = slice_of("")};
}

/* A write that is no part of the mistake. */
struct later_write {
  const struct undo_rules *rules;
  struct undo_document *document;
  struct undo_version old; /* the version that it has replaced */
  const struct undo_step *step;
  bool may_compute; /* it may have reached an old value by chance; see add_set_back() */

  struct named_fields named; /* from its notes */
  struct bytes sum;          /* the text of the last chosen value, if that is new */
};

/* Returns true unless the history shows which fields the write has meant. */
static bool may_mean_all_fields(const struct later_write *write) {
  /* An undo means only the fields that it changes. A filling must go with its declaration, although every
   * later write has had to follow that schema. */
  return write->step->intent.notes.at == NULL && !is_by_undo(write->step->author) &&
         !write->document->is_only_filled;
}

/* Returns the wanted deadline after a later write. It counts as one more field, which notes do not name. */
static uint64_t merge_deadlines(const struct later_write *write) {
  struct undo_document *document = write->document;
  const uint64_t wanted_ms = document->wanted.expires_ms, old_ms = write->old.expires_ms,
                 new_ms = write->step->version.expires_ms;
  const bool has_mistake = !undo_has_deadline(wanted_ms, old_ms) && !undo_has_deadline(wanted_ms, new_ms);
  if (old_ms != new_ms) {
    if (has_mistake) add_document_conflict(document, "its time to live was changed since");
    return new_ms;
  }

  /* An undo may have put another deadline in the place of the write's own (timeline.h). */
  const bool is_repeated = may_mean_all_fields(write) && !write->step->intent.is_taken_back &&
                           new_ms == undo_version_of(write->step->record).expires_ms;
  if (!has_mistake || !is_repeated || write->rules->revert_repeated) return wanted_ms;
  add_document_conflict(document, "its time to live was set to the same value since (see --revert-repeated)");
  document->keeps_repeated = true;
  return new_ms;
}

/* Merges a deletion or an expiry into the wanted version. */
static void keep_deletion(const struct later_write *write) {
  struct undo_document *document = write->document;
  const struct undo_version wanted = document->wanted, old = write->old;
  const bool is_expiry = write->step->author == BY_EXPIRY;
  const bool had_wanted_deadline = undo_has_deadline(wanted.expires_ms, old.expires_ms);
  /* The document has expired by a deadline that the mistake has set, so the undo still brings it back. */
  if (is_expiry && !had_wanted_deadline) {
    settle_later_fields(write->rules, document, old.body, SETTLE_ALL);
    return;
  }
  /* Otherwise it stays deleted. The user is told if a client has deleted a version with the mistake in it. */
  const bool had_mistake = !slice_equal(wanted.body, old.body) || !had_wanted_deadline;
  if (!is_expiry && wanted.body.at != NULL && had_mistake && !document->is_only_filled)
    add_document_conflict(document, "it was deleted since");

  /* The reason so far tells of a new document with this id, which is now gone too. */
  if (document->is_id_reused) {
    free(document->conflict);
    document->conflict = NULL;
    add_document_conflict(document, is_expiry ? "it was created again since, and has then expired"
                                              : "it was created again since, and then deleted");
  }
  set_wanted(document, NULL);
}

/* Reports the fields that have their wanted values in `new`, but not in `old`. */
static void find_set_back(const struct undo_rules *rules, const struct undo_document *document,
                          struct slice old, struct slice new, const struct field_visitor *visitor) {
  const struct slice bodies[] = {document->wanted.body, old, new};
  if (slice_equal(document->wanted.body, old)) return;
  for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++)
    if (bodies[i].at != NULL && !undo_is_json(rules, bodies[i])) return;
  fields_find_set_back(document->wanted.body, old, new, visitor);
}

/* Notes a conflict if a later write may only seem to have corrected a field, by giving it its old value.
 *
 * A counter may pass its old value by chance, and then still has the mistake in it. Likewise a later transfer
 * may bring an account to its old balance. Taking back only the other half of the mistake would change the
 * sum, so in a transaction any value counts. */
static void add_set_back(void *argument, struct slice path, struct slice old, struct slice new) {
  struct undo_document *document = argument;
  const bool is_in_transaction = document->transaction != 0;
  (void)old;
  if (!is_in_transaction && !fields_may_accumulate(new)) return;
  if (path.n == 0)
    add_document_conflict(document, "another write has set it back since");
  else
    add_item(&document->conflict, "another write has set the field ", path, " back since");
}

/* Chooses the wanted value of a field that an earlier undo of the mistake has incremented. That is no good
 * write, so the wanted value stays. Then a repeat finds nothing left to subtract. */
static struct slice choose_beside_undo(struct later_write *write, const struct field_versions *field) {
  struct undo_document *document = write->document;
  /* This undo would keep a later write, which that one has taken back: its user has asked for that. */
  if (write->step->author == BY_MARKED_UNDO && document->conflict != NULL &&
      fields_are_equal(field->wanted, field->old))
    return field->new;
  later_fields_add(&document->later, field->pointer)->is_incremented = true;
  return fields_are_equal(field->wanted, field->new) ? field->new : field->wanted;
}

/* Adds a later increment to the field's wanted value, in write->sum. Returns false if the increment would
 * have failed without the mistake. `increment` is NULL for a write that has set the field, and that an undo
 * names. It counts as an increment until settle_field() knows whether that undo has cancelled it. */
static bool add_increment(struct later_write *write, const struct field_versions *field,
                          const struct noted_field *increment) {
  const struct slice from = increment != NULL ? increment->from : (struct slice){0};
  const struct slice wanted = field->wanted.at != NULL ? field->wanted : from;
  const struct slice old = field->old.at != NULL ? field->old : from;
  struct bytes amount = {0};
  write->sum.n = 0;
  bool is_added = sum_is_number(wanted) && sum_append_difference(old, field->new, &amount) &&
                  json_numbers_add(wanted, slice_of_bytes(&amount), &write->sum);

  /* An undo that comes before all undone writes has taken back something older than the mistake. */
  struct later_field *sum = is_added ? later_fields_add(&write->document->later, field->pointer) : NULL;
  const bool is_undone = write->step->intent.is_taken_back, is_undo = is_by_undo(write->step->author);
  if (is_added && (is_undone || (is_undo && sum->undone.n > 0)))
    is_added = later_field_add_undone(sum, slice_of_bytes(&amount));
  bytes_close(&amount);
  if (!is_added) return false;

  sum->is_incremented = true;
  if (increment != NULL)
    later_field_narrow(sum, increment->min, increment->max);
  else
    sum->has_undone_set = true;

  /* The wanted value has had all other increments too, so only the opposite of the mistake leads to it. An
   * undo that gets here has taken back another write, which may have had the same amount. */
  const bool is_correction = !is_undo && fields_are_equal(wanted, field->new);
  sum->has_undone_correction |= is_correction && is_undone;
  sum->may_be_corrected |= is_correction && !is_undone;
  return true;
}

/* Returns what the write may have done to the field. */
static enum field_use use_of_field(const struct later_write *write, const struct field_versions *field,
                                   struct noted_field *increment) {
  const enum field_use use =
      may_mean_all_fields(write) ? FIELD_SET : named_fields_find(&write->named, field->pointer, increment);
  const struct slice written = undo_version_of(write->step->record).body;
  if (use == FIELD_UNNAMED || written.at == write->step->version.body.at) return use;

  /* The write cannot have meant a value that an undo has put in the place of its own (timeline.h). */
  const bool is_own_value = written.at != NULL && undo_is_json(write->rules, written) &&
                            fields_are_equal(fields_find(written, field->pointer), field->new);
  return is_own_value ? use : FIELD_UNNAMED;
}

static struct slice choose_after_write(void *argument, const struct field_versions *field) {
  struct later_write *write = argument;
  struct undo_document *document = write->document;
  struct noted_field increment;
  const enum field_use use = use_of_field(write, field, &increment);
  const enum undo_relation relation = write->step->intent.relation;
  const bool is_changed = !fields_are_equal(field->old, field->new);
  if (use == FIELD_INCREMENTED && is_changed && relation == RELATION_WITHIN)
    return choose_beside_undo(write, field);
  if (use == FIELD_INCREMENTED && is_changed && relation == RELATION_UNCLEAR) {
    add_item(&document->conflict, "another undo may have taken the mistake out of the field ", field->path,
             "");
    return field->new;
  }

  if (fields_are_equal(field->wanted, field->old)) return field->new; /* the mistake is not in this field */
  const bool is_undone_set =
      use == FIELD_SET && is_changed && write->step->intent.is_taken_back && !is_by_undo(write->step->author);
  if ((use == FIELD_INCREMENTED || is_undone_set) &&
      add_increment(write, field, is_undone_set ? NULL : &increment))
    return fields_are_equal(slice_of_bytes(&write->sum), field->new) ? field->new
                                                                     : slice_of_bytes(&write->sum);
  if (!is_changed) {
    /* An undo repeats no value. If its field seems unchanged, it has cancelled the write that changed it. */
    const bool may_be_meant =
        use != FIELD_UNNAMED && !write->step->intent.is_taken_back && !is_by_undo(write->step->author);
    if (may_be_meant) later_fields_add(&document->later, field->pointer)->is_repeated = true;
    return field->wanted;
  }

  /* The write has changed the value, and wins. */
  if (!fields_are_equal(field->wanted, field->new))
    add_field_conflict(document, field->path, " was changed since");
  else if (write->may_compute)
    add_set_back(document, field->path, field->old, field->new);
  return field->new;
}

/* Merges a write for which all three versions exist, field by field. */
static void keep_fields(struct later_write *write) {
  const struct undo_rules *rules = write->rules;
  struct undo_document *document = write->document;
  const struct undo_step *step = write->step;
  const struct slice wanted = document->wanted.body, old = write->old.body, new = step->version.body;
  const uint64_t expires_ms = merge_deadlines(write);

  /* If the body was the wanted one before the write, nothing in it is left to take back. Only the increment
   * of an undo can bring the mistake back. */
  const bool had_mistake = !slice_equal(wanted, old);
  const bool can_merge = (had_mistake || step->intent.relation != RELATION_NONE) &&
                         undo_is_json(rules, wanted) && undo_is_json(rules, old) && undo_is_json(rules, new);
  struct bytes merged = {0};
  bool differs_from_new = false;
  if (can_merge) {
    if (step->record != NULL) write->named = named_fields_read(rules, step->record, step->intent.notes);
    differs_from_new =
        fields_choose(wanted, old, new, &merged, &(struct field_chooser){choose_after_write, write});
    named_fields_close(&write->named);
    bytes_close(&write->sum);
  } else if (had_mistake && !slice_equal(wanted, new)) {
    add_document_conflict(document, "it was changed since, and a version of it is not valid JSON");
  }

  set_wanted_step(document, step);
  document->wanted.expires_ms = expires_ms;
  if (differs_from_new) set_wanted_body(document, slice_of_bytes(&merged));
  bytes_close(&merged);
}

/* Merges a later write into the wanted version, which is the document as it would be without the mistake.
 * Where both differ from the version that the write has replaced, the write wins, and the document gets a
 * conflict. */
static void keep_write(struct later_write *write) {
  struct undo_document *document = write->document;
  const struct slice wanted = document->wanted.body, old = write->old.body, new = write->step->version.body;
  assert((wanted.at != NULL || wanted.n == 0) && (old.at != NULL || old.n == 0)); /* if they are missing */
  document->has_later_write = true;
  if (wanted.at != NULL && old.at != NULL && new.at != NULL) {
    keep_fields(write);
    return;
  }

  if (write->may_compute)
    find_set_back(write->rules, document, old, new, &(struct field_visitor){add_set_back, document});
  if (new.at == NULL) {
    keep_deletion(write);
    return;
  }

  /* The mistake has created the document, or this write does. There are no fields to merge, so it wins
   * whole. */
  if (!slice_equal(wanted, old) && !slice_equal(wanted, new)) {
    add_document_conflict(document, old.at == NULL ? "it was created again since"
                                                   : "it was written again since it was created");
    if (old.at == NULL && !is_by_undo(write->step->author)) document->is_id_reused = true;
  }
  set_wanted_step(document, write->step);
}

/* Merges a later filling into the wanted version. Its default must not replace a value that comes back. */
static void keep_filling(struct undo_document *document, struct undo_version old,
                         const struct undo_step *step) {
  const struct undo_version wanted = document->wanted, new = step->version;
  if (wanted.body.at == NULL || old.body.at == NULL || new.body.at == NULL) return;
  struct bytes merged = {0};
  if (slice_equal(wanted.body, old.body))
    set_wanted_body(document, new.body);
  else if (fields_merge(new.body, old.body, wanted.body, &merged))
    set_wanted_body(document, slice_of_bytes(&merged));
  bytes_close(&merged);
}

/* Updates the version that the undo wants with one write, which has replaced `old`. The mistake's own writes
 * are skipped, and that takes them back. */
static void merge_step(const struct undo_rules *rules, struct undo_document *document,
                       struct undo_version old, const struct undo_step *step) {
  /* The mistake may overwrite a value that a write in between has repeated, so that is settled first. A sum
   * can wait while the document exists: an undo's own patch may have subtracted from it already. */
  if (is_by_mistake(step->author)) {
    settle_later_fields(rules, document, old.body,
                        step->version.body.at == NULL ? SETTLE_ALL : SETTLE_REPEATED);
    return;
  }
  if (step->author == BY_FILLING) {
    keep_filling(document, old, step);
    return;
  }

  /* A write that computes from stored values may reach an old value by chance, which is a conflict. An expiry
   * computes nothing. Neither does an import or restore, but it may have corrected only one part of a
   * transaction. */
  const bool may_compute =
      step->author != BY_EXPIRY && (step->author != BY_LOAD || document->transaction != 0);
  keep_write(&(struct later_write){rules, document, old, step, .may_compute = may_compute});
}

/* ---- Earlier undos ---- */

static void note_field(void *is_found, struct slice path, struct slice from, struct slice to) {
  (void)path, (void)from, (void)to;
  *(bool *)is_found = true;
}

static struct slice choose_wanted_sum(void *fields, const struct field_versions *field) {
  const struct later_field *later = later_fields_find(fields, field->pointer);
  return later != NULL && later->is_incremented ? field->wanted : field->new;
}

/* The mistake may be an undo whose old values a cancelled write has had too. If this undo wrote them, later
 * ones would conclude that it has brought that write back. So the document stays. */
static void keep_if_ambiguous(const struct undo_rules *rules, struct undo_document *document) {
  const struct undo_timeline *timeline = document->timeline;
  const struct slice wanted = document->wanted.body;
  struct slice now = undo_version_of(document->current).body;
  bool is_after_undo = false, is_ambiguous = false;

  /* The undo increments a sum, from which later ones conclude nothing. So it counts as reverted already. */
  struct bytes text = {0};
  if (document->later != NULL && wanted.at != NULL && now.at != NULL && undo_is_json(rules, wanted) &&
      undo_is_json(rules, now) &&
      fields_choose(wanted, now, now, &text, &(struct field_chooser){choose_wanted_sum, document->later}))
    now = slice_of_bytes(&text);

  for (const struct undo_step *step = timeline->steps.at; step < timeline->steps.at + timeline->steps.n;
       step++) {
    /* Has another write, after the mistaken undo, stored a value that the document now lacks and this undo
     * wants? The record shows that even if the write was cancelled. */
    if (is_after_undo && !is_by_mistake(step->author))
      find_set_back(rules, document, now, undo_version_of(step->record).body,
                    &(struct field_visitor){note_field, &is_ambiguous});
    is_after_undo = is_after_undo || step->author == BY_MISTAKEN_UNDO;
  }
  bytes_close(&text);
  if (!is_ambiguous) return;
  add_document_conflict(document, "another write has set it back since, and was undone too");
  set_wanted(document, document->current);
}

static void close_timeline(struct undo_document *document) {
  if (document->timeline != NULL) undo_timeline_close(document->timeline);
  free(document->timeline);
  document->timeline = NULL;
}

/* Computes the version that the undo wants from the writes that the document's timeline has collected, and
 * frees the timeline. Writes that earlier undos have taken back do not count. */
static void merge_timeline(const struct undo_rules *rules, struct undo_document *document) {
  struct undo_timeline *timeline = document->timeline;
  if (timeline == NULL) return;
  undo_timeline_cancel(timeline, rules);

  /* Start from the version before the mistake. An earlier undo that went back further has rewritten it, and
   * so includes an ordinary mistake. If the mistake is itself an undo, the other may instead have brought an
   * older write back, which then conflicts like any later write. */
  const struct undo_step *steps = timeline->steps.at, *before_mistake = &steps[0], *mistake = &steps[1];
  if (document->first_author == BY_MISTAKEN_UNDO &&
      !undo_is_same_version(rules, document->wanted, before_mistake->version)) {
    struct undo_step returned = *before_mistake;
    returned.intent = intent_without_fields();
    keep_write(&(struct later_write){rules, document, undo_version_of(mistake->record), .step = &returned});
  }
  set_wanted_step(document, before_mistake);

  for (size_t i = 1; i < timeline->steps.n; i++) {
    const struct undo_version old = steps[i - 1].version;
    if (!undo_timeline_is_cancelled(timeline, rules, i)) {
      merge_step(rules, document, old, &steps[i]);
      continue;
    }
    /* A cancelled step may still have spelled the document anew, or rounded its deadline up. The wanted
     * version follows, so that the undo does not write just for that. */
    if (undo_is_same_version(rules, document->wanted, old))
      set_wanted_step(document, &steps[i]);
    else if (undo_has_deadline(document->wanted.expires_ms, old.expires_ms))
      document->wanted.expires_ms = steps[i].version.expires_ms;
  }
  keep_if_ambiguous(rules, document);
  close_timeline(document);
}

/* Begins the timeline with the version before the mistake, and the mistake's first write. */
static void begin_timeline(struct undo_document *document) {
  document->timeline = memory_zalloc(sizeof *document->timeline);
  undo_timeline_add(document->timeline, document->wanted.body.at != NULL ? document->base : NULL, BY_OTHER,
                    NULL);
  undo_timeline_add(document->timeline, document->current, document->first_author, NULL);
}

/* ---- Following the writes ---- */

void undo_document_follow(const struct undo_rules *rules, struct undo_document *document,
                          struct store_record *stored, enum undo_author author,
                          const struct undo_intent *intent, uint64_t revision, uint64_t last_undo) {
  struct store_record *completed = undo_tables_complete(rules->tables, stored);
  struct undo_step step = {completed, author, .version = undo_version_of(completed)};
  if (intent != NULL) step.intent = *intent;
  complete_wanted(rules, document);

  /* This undo, or an earlier run of it, has patched a version that it had not seen. Its
   * patch is skipped like the mistake, so the plan corrects it if it has overwritten one of them. The rest of
   * the document's transaction is written already. */
  if (step.intent.is_own) {
    step.author = BY_MISTAKE;
    document->is_patched = true;
    document->transaction = 0;
  }

  /* An undo in the history cancels writes before it. So while one may still come, the writes wait in a
   * timeline. Most documents are written only once, so the timeline begins at the second write, which may be
   * that undo. */
  if (document->writes_n == 0) document->first_author = author;
  if (document->writes_n == 1 && document->is_selected && revision <= last_undo) begin_timeline(document);
  if (document->writes_n < 2) document->writes_n++;

  if (!document->is_selected)
    set_wanted(document, completed); /* --where leaves the document out, so all its writes stay */
  else if (document->timeline != NULL)
    undo_timeline_add(document->timeline, completed, step.author, intent);
  else
    merge_step(rules, document, undo_version_of(document->current), &step);
  set_current(document, completed, stored);
  document->revision = revision;
  /* The wanted version now builds on this good write, and takes its timestamp from it. */
  if (stored != NULL && (author == BY_OTHER || author == BY_LOAD))
    set_source(rules, document, stored, completed);
  /* A dropped table must not be in memory twice. Until its next write, a document that the mistake has only
   * deleted holds just its stored version, from which complete_wanted() makes the wanted one again. */
  if (stored == NULL && document->writes_n == 1 && document->source != NULL)
    set_wanted(document, document->source);

  /* After the document's last undo, the waiting writes can be merged. */
  if (document->timeline != NULL && revision >= last_undo) merge_timeline(rules, document);
}

/* A filling leaves the completed version as it is, so it only gives the document a new revision. */
void undo_document_follow_filling(const struct undo_rules *rules, struct undo_document *document,
                                  const struct past_change *change, uint64_t last_undo) {
  struct store_record *record = undo_tables_complete(rules->tables, change->record);
  if (undo_is_unchanged(&(struct undo_write){.wanted = undo_version_of(document->current), .now = record})) {
    set_current(document, record, change->record);
    return;
  }
  /* An unfinished table was replaced by one with other defaults. The values that were stored must stay. */
  store_record_unref(record);
  const struct undo_intent intent = intent_without_fields();
  undo_document_follow(rules, document, change->record, BY_LOAD, &intent, change->revision, last_undo);
}

/* Makes the wanted version the one to write: without outdated defaults, and perhaps with its old time. */
static void adapt_wanted(const struct undo_rules *rules, struct undo_document *document) {
  /* Completing a deleted version would only remove its timestamp, and adapting it would bring that back. */
  const bool is_only_deleted = document->base == document->source && document->current == NULL;
  if (is_only_deleted && rules->keep_timestamps && undo_tables_are_older(rules->tables, document->source))
    return;

  complete_wanted(rules, document);
  struct undo_write write = {.wanted = document->wanted, .now = document->current};
  struct bytes adapted = {0};
  if (undo_adapt_write(&write, document->source, rules, &adapted)) {
    /* A new record replaces the completed one, so that the body is held only once. */
    struct store_record *record = store_record_with_body(document->source, slice_of_bytes(&adapted));
    set_wanted(document, record);
    document->wanted.expires_ms = write.wanted.expires_ms;
    document->omits_defaults = write.omits_defaults;
    store_record_unref(record);
  }
  bytes_close(&adapted);
  store_record_unref(document->source);
  document->source = NULL;
}

/* The undo's own patch has kept the document's order of fields. That is no reason to write it again. */
static void accept_own_patch(const struct undo_rules *rules, struct undo_document *document) {
  if (document->is_patched &&
      undo_is_same_version(rules, document->wanted, undo_version_of(document->current)))
    set_wanted(document, document->current);
}

void undo_document_finish(const struct undo_rules *rules, struct undo_document *document) {
  merge_timeline(rules, document);
  settle_later_fields(rules, document, undo_version_of(document->current).body, SETTLE_ALL);
  accept_own_patch(rules, document);
  adapt_wanted(rules, document);
  accept_own_patch(rules, document);
}

void undo_document_free(struct undo_document *document) {
  store_record_unref(document->base);
  store_record_unref(document->current);
  store_record_unref(document->source);
  free(document->merged);
  free(document->conflict);
  free(document->subtractions);
  later_fields_free(document->later);
  close_timeline(document);
  free(document);
}
