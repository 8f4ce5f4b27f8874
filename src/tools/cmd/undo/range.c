#include "cmd/undo/range.h"

#include "base/memory.h"
#include "cmd/undo/fields.h"

#include <assert.h>
#include <search.h>
#include <stdlib.h>

/* A transaction of the mistake. Those that share documents are one set of a union-find structure. */
struct transaction {
  struct undo_group group;
  size_t parent; /* a position in range->transactions, from 1; a root has its own */
  /* The plan sets these in the root. */
  char *obstacle; /* why the group stays, or NULL; owned */
  bool is_split;  /* the user's choices leave one of its documents out */
};

/* A document that the mistake has written. Its versions are completed ones (tables.h), except `source`. */
struct document {
  struct undo_name name;
  size_t transaction;           /* the position of a transaction of the mistake that has written it, or 0 */
  uint64_t partial_revision;    /* such a transaction that also writes outside the subject, or 0 */
  struct store_record *base;    /* a reference to the version that holds `name`, and `wanted` unless merged */
  struct store_record *current; /* a reference, or NULL */
  struct undo_version wanted;
  struct store_record *source;    /* a reference to the stored version for undo_adapt_write(), or NULL */
  struct undo_timeline *timeline; /* the writes that are yet to be merged, or NULL; owned */
  uint64_t revision;              /* of the last write */
  char *merged;                   /* the wanted body if no version has it; owned */
  char *conflict;                 /* why a part of the mistake stays, or NULL; owned */
  bool is_selected;               /* --where matches it */
  enum undo_author first_author;
  uint8_t writes_n; /* it stops at 2 */
  bool has_later_write;
  bool is_only_filled;  /* the mistake's only writes of it are fillings */
  bool is_id_reused;    /* a client has created it again with other content */
  bool is_current_copy; /* `current` is not the record of the replay's store */
  bool is_all_in_bulk;  /* only bulk changes of the range have written it, and those take no lock */
  bool omits_defaults;  /* as in struct undo_write */
};

/* A drop that is no part of the mistake. One of the documents that it has deleted shows whether it is
 * undone. */
struct drop {
  uint64_t revision;
  struct undo_name name;         /* of that document */
  struct undo_timeline timeline; /* of that document, for which the drop is the mistake */
  bool is_undone;                /* the plan sets it */
};

static size_t count_documents(const struct undo_range *range) {
  return range->documents.n / sizeof(struct document *);
}

static struct document *document_at(const struct undo_range *range, size_t i) {
  return ((struct document **)(void *)range->documents.data)[i];
}

static int compare_documents(const void *a, const void *b) {
  return undo_compare_names(&((const struct document *)a)->name, &((const struct document *)b)->name);
}

static int compare_pointers(const void *a, const void *b) {
  return compare_documents(*(struct document *const *)a, *(struct document *const *)b);
}

/* Estimates the memory that a document takes beside the replay's store, with its part of the plan. */
static uint64_t memory_of(const struct document *document) {
  enum { DOCUMENT_BYTES = 320 };
  assert(!document->is_current_copy || document->current != NULL);
  /* The current version counts only if it is a copy, since the replay's store holds it otherwise. */
  return DOCUMENT_BYTES + document->name.id.n +
         (document->timeline != NULL ? sizeof *document->timeline + document->timeline->bytes : 0) +
         (document->base != document->current ? document->base->body_bytes : 0) +
         (document->is_current_copy ? document->current->body_bytes : 0) +
         (document->source != NULL && document->source != document->base ? document->source->body_bytes : 0) +
         (document->merged != NULL ? document->wanted.body.n : 0) +
         (document->conflict != NULL ? strlen(document->conflict) : 0);
}

/* Takes over the reference to the completed version. */
static void set_current(struct document *document, struct store_record *completed,
                        const struct store_record *stored) {
  store_record_unref(document->current);
  document->current = completed;
  document->is_current_copy = completed != stored;
}

/* Makes a whole version the wanted one. */
static void set_wanted(struct document *document, struct store_record *record) {
  free(document->merged);
  document->merged = NULL;
  document->wanted = undo_version_of(record);
  if (record == NULL) return;
  store_record_ref(record);
  store_record_unref(document->base);
  document->base = record;
  document->name = undo_name_of(record);
}

static void set_wanted_body(struct document *document, struct slice body) {
  free(document->merged);
  document->merged = memory_strndup(body.at, body.n);
  document->wanted.body = (struct slice){document->merged, body.n};
}

/* Makes a step's version the wanted one. That differs from the step's record if undos have cancelled
 * writes. */
static void set_wanted_step(struct document *document, const struct undo_step *step) {
  const struct slice body = step->version.body;
  set_wanted(document, body.at != NULL ? step->record : NULL);
  if (body.at != NULL && !slice_equal(document->wanted.body, body)) set_wanted_body(document, body);
  document->wanted.expires_ms = step->version.expires_ms;
}

/* Notes the newest stored version that is no part of the mistake. To save memory, the document holds it only
 * if the plan may need its timestamp, or must tell its own fields from outdated defaults. */
static void set_source(const struct undo_rules *rules, struct document *document, struct store_record *stored,
                       const struct store_record *completed) {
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
static void complete_wanted(const struct undo_rules *rules, struct document *document) {
  if (document->base != document->source) return;
  struct store_record *completed = undo_tables_complete(rules->tables, document->source);
  set_wanted(document, completed);
  store_record_unref(completed);
}

/* ---- Later writes ---- */

/* Adds a reason why a part of the mistake stays to the document's list for the user. The reason is `before`,
 * a field's name (which may be empty) and `after`. */
static void add_conflict(struct document *document, const char *before, struct slice name,
                         const char *after) {
  enum { NAME_BYTES_MAX = 200, TEXT_BYTES_MAX = 1000 };
  struct bytes text = {0};
  const char *earlier = document->conflict != NULL ? document->conflict : "";
  const size_t n = strlen(earlier);
  /* A document may have thousands of conflicts. A full list ends with "...", and takes no more. */
  if (n > TEXT_BYTES_MAX) return;
  bytes_printf(&text, "%s%s%s", earlier, n > 0 ? "; " : "", before);
  /* A long name is cut, but not inside a character of UTF-8. */
  size_t shown = smaller_of(name.n, NAME_BYTES_MAX);
  while (shown < name.n && (name.at[shown] & 0xc0) == 0x80) shown--;
  bytes_printf(&text, "%.*s%s", (int)shown, shown > 0 ? name.at : "", after);
  if (text.n > TEXT_BYTES_MAX) bytes_append_string(&text, "; ...");
  free(document->conflict);
  document->conflict = memory_strndup(bytes_text(&text), text.n);
  bytes_close(&text);
}

static void add_document_conflict(struct document *document, const char *reason) {
  add_conflict(document, reason, (struct slice){0}, "");
}

static void add_field_conflict(void *document, struct slice path, struct slice wanted, struct slice now) {
  (void)wanted, (void)now;
  add_conflict(document, "the field ", path, " was changed since");
}

/* Returns the wanted deadline after a later write. If that write has changed the deadline, it wins. That is a
 * conflict if the undo wanted a third one. */
static uint64_t merge_deadlines(struct document *document, uint64_t old_ms, uint64_t new_ms) {
  const uint64_t wanted_ms = document->wanted.expires_ms;
  if (old_ms == new_ms) return wanted_ms;
  if (!undo_has_deadline(wanted_ms, old_ms) && !undo_has_deadline(wanted_ms, new_ms))
    add_document_conflict(document, "its time to live was changed since");
  return new_ms;
}

/* Merges a deletion or expiry of the version `old`, which is no part of the mistake, into the wanted
 * version. */
static void keep_deletion(struct document *document, struct undo_version old, bool is_expiry) {
  const struct undo_version wanted = document->wanted;
  const bool had_wanted_deadline = undo_has_deadline(wanted.expires_ms, old.expires_ms);
  /* The document has expired by a deadline that the mistake has set, so the undo still brings it back. */
  if (is_expiry && !had_wanted_deadline) return;
  /* Otherwise it stays deleted. The user is told if a client has deleted a version with the mistake in it. */
  const bool had_mistake = !slice_equal(wanted.body, old.body) || !had_wanted_deadline;
  if (!is_expiry && wanted.body.at != NULL && had_mistake && !document->is_only_filled)
    add_document_conflict(document, "it was deleted since");
  set_wanted(document, NULL);
}

/* Merges a write that is no part of the mistake into the wanted version, which is the document as it would be
 * without the mistake. The write has replaced `old`. Where both differ from `old`, the write wins, and the
 * document gets a conflict. */
static void keep_write(const struct undo_range *range, struct document *document, struct undo_version old,
                       const struct undo_step *step) {
  const struct undo_version wanted = document->wanted, new = step->version;
  document->has_later_write = true;
  if (new.body.at == NULL) {
    keep_deletion(document, old, step->author == BY_EXPIRY);
    return;
  }
  /* If the body was the wanted one before the write, or is so after it, nothing in it is left to take
   * back. */
  const bool has_mistake = !slice_equal(wanted.body, old.body) && !slice_equal(wanted.body, new.body);

  /* The mistake has created the document, or this write does. There are no fields to merge, so it wins
   * whole. */
  if (wanted.body.at == NULL || old.body.at == NULL) {
    if (has_mistake)
      add_document_conflict(document, old.body.at == NULL ? "it was created again since"
                                                          : "it was written again since it was created");
    if (has_mistake && old.body.at == NULL && !is_by_undo(step->author)) document->is_id_reused = true;
    set_wanted_step(document, step);
    return;
  }

  /* All three versions exist. The deadline and each field that the write has left alone keep their wanted
   * values. */
  const uint64_t expires_ms = merge_deadlines(document, old.expires_ms, new.expires_ms);
  struct bytes merged = {0};
  bool differs_from_new = false;
  if (has_mistake && undo_is_json(range->rules, wanted.body) && undo_is_json(range->rules, old.body) &&
      undo_is_json(range->rules, new.body))
    differs_from_new = fields_merge(wanted.body, old.body, new.body, &merged,
                                    &(struct field_visitor){add_field_conflict, document});
  else if (has_mistake)
    add_document_conflict(document, "it was changed since, and a version of it is not valid JSON");
  set_wanted_step(document, step);
  document->wanted.expires_ms = expires_ms;
  if (differs_from_new) set_wanted_body(document, slice_of_bytes(&merged));
  bytes_close(&merged);
}

/* Reports the fields that have their wanted values in `new`, but not in `old`. */
static void find_set_back(const struct undo_range *range, const struct document *document, struct slice old,
                          struct slice new, const struct field_visitor *visitor) {
  const struct slice bodies[] = {document->wanted.body, old, new};
  if (slice_equal(document->wanted.body, old)) return;
  for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++)
    if (bodies[i].at != NULL && !undo_is_json(range->rules, bodies[i])) return;
  fields_find_set_back(document->wanted.body, old, new, visitor);
}

/* Notes a conflict if a later write may only seem to have corrected a field, by giving it its old value.
 *
 * A counter may pass its old value by chance, and then still has the mistake in it. Likewise a later transfer
 * may bring an account to its old balance. Taking back only the other half of the mistake would change the
 * sum, so in a transaction any value counts. */
static void add_set_back(void *argument, struct slice path, struct slice old, struct slice new) {
  struct document *document = argument;
  const bool is_in_transaction = document->transaction != 0;
  (void)old;
  if (!is_in_transaction && !fields_may_accumulate(new)) return;
  if (path.n == 0)
    add_document_conflict(document, "another write has set it back since");
  else
    add_conflict(document, "another write has set the field ", path, " back since");
}

/* Merges a later filling into the wanted version. Its default must not replace a value that comes back. */
static void keep_filling(struct document *document, struct undo_version old, const struct undo_step *step) {
  const struct undo_version wanted = document->wanted, new = step->version;
  if (wanted.body.at == NULL || old.body.at == NULL || new.body.at == NULL) return;
  struct bytes merged = {0};
  if (slice_equal(wanted.body, old.body))
    set_wanted_body(document, new.body);
  else if (fields_merge(new.body, old.body, wanted.body, &merged, NULL))
    set_wanted_body(document, slice_of_bytes(&merged));
  bytes_close(&merged);
}

/* Updates the version that the undo wants with one write, which has replaced `old`. The mistake's own writes
 * are skipped, and that takes them back. */
static void merge_step(const struct undo_range *range, struct document *document, struct undo_version old,
                       const struct undo_step *step) {
  if (is_by_mistake(step->author)) return;
  if (step->author == BY_FILLING) {
    keep_filling(document, old, step);
    return;
  }
  /* A write that computes from stored values may reach an old value by chance, which is a conflict. An expiry
   * computes nothing. Neither does an import or restore, but it may have corrected only one part of a
   * transaction. */
  if (step->author != BY_EXPIRY && (step->author != BY_LOAD || document->transaction != 0))
    find_set_back(range, document, old.body, step->version.body,
                  &(struct field_visitor){add_set_back, document});
  keep_write(range, document, old, step);
}

/* ---- Earlier undos ---- */

static void note_field(void *is_found, struct slice path, struct slice from, struct slice to) {
  (void)path, (void)from, (void)to;
  *(bool *)is_found = true;
}

/* The mistake may be an undo whose old values a cancelled write has had too. If this undo wrote them, later
 * ones would conclude that it has brought that write back. So the document stays. */
static void keep_if_ambiguous(const struct undo_range *range, struct document *document) {
  const struct undo_timeline *timeline = document->timeline;
  const struct slice now = undo_version_of(document->current).body;
  bool is_after_undo = false, is_ambiguous = false;
  for (const struct undo_step *step = timeline->steps.at; step < timeline->steps.at + timeline->steps.n;
       step++) {
    /* Has another write, after the mistaken undo, stored a value that the document now lacks and this undo
     * wants? The record shows that even if the write was cancelled. */
    if (is_after_undo && !is_by_mistake(step->author))
      find_set_back(range, document, now, undo_version_of(step->record).body,
                    &(struct field_visitor){note_field, &is_ambiguous});
    is_after_undo = is_after_undo || step->author == BY_MISTAKEN_UNDO;
  }
  if (!is_ambiguous) return;
  add_document_conflict(document, "another write has set it back since, and was undone too");
  set_wanted(document, document->current);
}

static void close_timeline(struct document *document) {
  if (document->timeline != NULL) undo_timeline_close(document->timeline);
  free(document->timeline);
  document->timeline = NULL;
}

/* Computes the version that the undo wants from the writes that the document's timeline has collected, and
 * frees the timeline. Writes that earlier undos have taken back do not count. */
static void merge_timeline(const struct undo_range *range, struct document *document) {
  struct undo_timeline *timeline = document->timeline;
  if (timeline == NULL) return;
  undo_timeline_cancel(timeline, range->rules);

  /* Start from the version before the mistake. An earlier undo that went back further has rewritten it, and
   * so includes an ordinary mistake. If the mistake is itself an undo, the other may instead have brought an
   * older write back, which then conflicts like any later write. */
  const struct undo_step *steps = timeline->steps.at, *before_mistake = &steps[0], *mistake = &steps[1];
  if (document->first_author == BY_MISTAKEN_UNDO &&
      !undo_is_same_version(range->rules, document->wanted, before_mistake->version))
    keep_write(range, document, undo_version_of(mistake->record), before_mistake);
  set_wanted_step(document, before_mistake);

  for (size_t i = 1; i < timeline->steps.n; i++) {
    const struct undo_version old = steps[i - 1].version;
    if (!undo_timeline_is_cancelled(timeline, range->rules, i)) {
      merge_step(range, document, old, &steps[i]);
      continue;
    }
    /* A cancelled step may still have spelled the document anew, or rounded its deadline up. The wanted
     * version follows, so that the undo does not write just for that. */
    if (undo_is_same_version(range->rules, document->wanted, old))
      set_wanted_step(document, &steps[i]);
    else if (undo_has_deadline(document->wanted.expires_ms, old.expires_ms))
      document->wanted.expires_ms = steps[i].version.expires_ms;
  }
  keep_if_ambiguous(range, document);
  close_timeline(document);
}

/* Returns true if the history may have an undo that writes the document after that revision. */
static bool may_have_undo_after(const struct undo_range *range, struct undo_name name, uint64_t revision) {
  return !range->knows_undos || revision < past_last_undo(&range->undos, name.collection, name.id);
}

/* Begins the timeline with the version before the mistake, and the mistake's first write. */
static void begin_timeline(struct document *document) {
  document->timeline = memory_zalloc(sizeof *document->timeline);
  undo_timeline_add(document->timeline, document->wanted.body.at != NULL ? document->base : NULL, BY_OTHER);
  undo_timeline_add(document->timeline, document->current, document->first_author);
}

/* Takes the replay's next write of a document that the mistake has written. It becomes the current version,
 * and is merged into the version that the undo wants. `stored` is NULL for a deletion. */
static void follow_write(struct undo_range *range, struct document *document, struct store_record *stored,
                         enum undo_author author, uint64_t revision) {
  struct store_record *completed = undo_tables_complete(range->rules->tables, stored);
  range->visitor.held_bytes -=
      memory_of(document); /* it is counted anew at the end, for the replay's limit */
  complete_wanted(range->rules, document);

  /* An undo in the history cancels writes before it. So while one may still come, the writes wait in a
   * timeline. Most documents are written only once, so the timeline begins at the second write, which may be
   * that undo. */
  if (document->writes_n == 0) document->first_author = author;
  if (document->writes_n == 1 && document->is_selected &&
      may_have_undo_after(range, document->name, revision - 1))
    begin_timeline(document);
  if (document->writes_n < 2) document->writes_n++;

  if (!document->is_selected)
    set_wanted(document, completed); /* --where leaves the document out, so all its writes stay */
  else if (document->timeline != NULL)
    undo_timeline_add(document->timeline, completed, author);
  else
    merge_step(range, document, undo_version_of(document->current),
               &(struct undo_step){completed, author, undo_version_of(completed)});
  set_current(document, completed, stored);
  document->revision = revision;
  /* The wanted version now builds on this good write, and takes its timestamp from it. */
  if (stored != NULL && (author == BY_OTHER || author == BY_LOAD))
    set_source(range->rules, document, stored, completed);
  /* A dropped table must not be in memory twice. Until its next write, a document that the mistake has only
   * deleted holds just its stored version, from which complete_wanted() makes the wanted one again. */
  if (stored == NULL && document->writes_n == 1 && document->source != NULL)
    set_wanted(document, document->source);

  /* After the document's last undo, the waiting writes can be merged. */
  if (document->timeline != NULL && !may_have_undo_after(range, document->name, revision))
    merge_timeline(range, document);
  range->visitor.held_bytes += memory_of(document);
}

/* A filling leaves the completed version as it is, so it only gives the document a new revision. */
static void follow_filling(struct undo_range *range, struct document *document,
                           const struct past_change *change) {
  struct store_record *record = undo_tables_complete(range->rules->tables, change->record);
  if (undo_is_unchanged(&(struct undo_write){.wanted = undo_version_of(document->current), .now = record})) {
    range->visitor.held_bytes -= memory_of(document);
    set_current(document, record, change->record);
    range->visitor.held_bytes += memory_of(document);
    return;
  }
  /* An unfinished table was replaced by one with other defaults. The values that were stored must stay. */
  store_record_unref(record);
  follow_write(range, document, change->record, BY_LOAD, change->revision);
}

/* ---- Drops ---- */

static void add_drop_step(const struct undo_range *range, struct drop *drop, struct store_record *stored,
                          enum undo_author author) {
  struct store_record *record = undo_tables_complete(range->rules->tables, stored);
  undo_timeline_add(&drop->timeline, record, author);
  store_record_unref(record);
}

static bool is_missing_from(const struct document *document, struct slice collection) {
  return document->current == NULL && slice_equal(document->name.collection, collection);
}

/* If the document is missing, counts each later drop of its collection as another client's deletion of it.
 * Without the mistake, that drop would have deleted it, so the undo must not bring it back. A drop that was
 * undone does not count. */
static void apply_later_drops(struct undo_range *range, struct document *document) {
  for (size_t i = 0; i < range->drops.n && document->current == NULL; i++) {
    const struct drop *drop = queue_at(&range->drops, i);
    if (!drop->is_undone && drop->revision > document->revision &&
        is_missing_from(document, drop->name.collection))
      follow_write(range, document, NULL, BY_OTHER, drop->revision);
  }
}

/* Returns true if a document of the mistake was already missing when its collection was dropped. */
static bool drop_misses_document(const struct undo_range *range, const struct past_change *drop) {
  for (size_t i = 0; i < count_documents(range); i++) {
    const struct document *document = document_at(range, i);
    if (is_missing_from(document, drop->collection) && document->revision != drop->revision) return true;
  }
  return false;
}

/* Remembers a drop that is no part of the mistake, if it would have deleted a document that the undo may
 * restore. */
static void add_drop(struct undo_range *range, const struct past_change *change) {
  if (!drop_misses_document(range, change)) return;
  /* One of the dropped documents serves as a sample: if an undo brings it back, the drop counts as undone. */
  assert(range->last_deleted != NULL); /* a drop first reports the deletion of each document */
  struct drop *drop = queue_push(&range->drops);
  *drop = (struct drop){.revision = change->revision};
  add_drop_step(range, drop, range->last_deleted, BY_OTHER);
  add_drop_step(range, drop, NULL, BY_MISTAKE);
  drop->name = undo_name_of(drop->timeline.steps.at[0].record);
}

/* Takes each write of the replay, to learn later whether a drop was undone. For that, each drop has the
 * timeline of one document that it has deleted, as a sample. */
static void follow_drop_samples(struct undo_range *range, const struct past_change *change) {
  const struct undo_name name = {change->collection, change->id};
  /* A drop is reported after its deletions, so the last deleted document may become its sample. */
  if (change->kind == PAST_DELETED && change->previous != NULL) {
    store_record_unref(range->last_deleted);
    range->last_deleted = store_record_ref(change->previous);
  }
  /* A sample's writes matter only up to its last undo. */
  for (size_t i = 0; i < range->drops.n && may_have_undo_after(range, name, change->revision - 1); i++) {
    struct drop *drop = queue_at(&range->drops, i);
    if (undo_compare_names(&drop->name, &name) == 0)
      add_drop_step(range, drop, change->record, undo_author_of(change));
  }
}

/* ---- Transactions ---- */

static struct transaction *transaction_at(const struct undo_range *range, size_t position) {
  return queue_at(&range->transactions, position - 1);
}

/* Returns the transaction that stands for all those linked to the document, or NULL if none has written it.
 * This is the find of a union-find structure; positions count from 1. */
static struct transaction *find_root(const struct undo_range *range, const struct document *document) {
  for (size_t position = document->transaction; position != 0;) {
    struct transaction *transaction = transaction_at(range, position);
    if (transaction->parent == position) return transaction;
    /* Skipping the parent halves the path for later searches. */
    transaction->parent = transaction_at(range, transaction->parent)->parent;
    position = transaction->parent;
  }
  return NULL;
}

/* Notes that the mistake's transaction of that revision has written the document. */
static void join_transaction(struct undo_range *range, struct document *document, uint64_t revision) {
  /* Writes come in order, so the transaction is the newest one, or begins here as a set of its own. */
  size_t newest = range->transactions.n;
  if (newest == 0 || transaction_at(range, newest)->group.revision != revision) {
    *(struct transaction *)queue_push(&range->transactions) =
        (struct transaction){.group.revision = revision, .parent = ++newest};
    range->visitor.held_bytes += 2 * sizeof(struct transaction); /* the queue grows by doubling */
  }
  /* The undo writes a document only once, so transactions that share one are taken back together. */
  struct transaction *earlier = find_root(range, document);
  if (earlier != NULL) earlier->parent = newest;
  document->transaction = newest;
}

/* ---- The changes ---- */

/* Begins to follow a document at the mistake's first write of it. The undo wants the version before that
 * write. */
static struct document *add_document(struct undo_range *range, const struct past_change *change) {
  struct store_record *first = change->previous != NULL ? change->previous : change->record;
  struct document *document = memory_alloc(sizeof *document);
  *document = (struct document){.is_selected = undo_selects(range->rules, first), .is_all_in_bulk = true};
  set_wanted(document, first); /* this gives it its name, even if it has no previous version */
  struct store_record *previous = undo_tables_complete(range->rules->tables, change->previous);
  set_wanted(document, previous);
  set_source(range->rules, document, change->previous, previous);
  store_record_unref(previous);
  if (tsearch(document, &range->tree, compare_documents) == NULL) memory_exhausted();
  bytes_append(&range->documents, &document, sizeof(struct document *));
  range->visitor.held_bytes += memory_of(document);
  return document;
}

static bool is_in_range(const struct undo_range *range, const struct past_change *change) {
  return change->revision > range->to && change->revision <= range->until && change->kind != PAST_EXPIRED;
}

static bool has_chosen_origin(const struct undo_range *range, const struct command_origin *origin) {
  return past_selects_origin(range->change, range->rules->token, origin);
}

static void count_unnamed(struct undo_range *range, const struct past_change *change) {
  if (is_in_range(range, change) && change->origin.kind == ORIGIN_NONE) range->unnamed_n += change->documents;
}

/* Returns true for the small entry that ends a bulk change. Only --only-bulk has chosen among the
 * candidates. */
static bool ends_bulk_change(const struct undo_range *range, const struct past_change *change) {
  return range->rules->only_bulk ? change->revision == bulk_guess_end(&range->bulk) : change->end_score > 0;
}

/* Returns true if a write counts as part of the range's bulk change, such as an import or a bulk update. */
static bool is_in_bulk_change(const struct undo_range *range, const struct past_change *change) {
  /* Beside a bulk change of another form, large transactions are other clients' work. */
  if (change->form == PAST_TRANSACTIONS && range->bulk.keeps_transactions) return false;
  if (change->is_bulk) return true;
  /* A small entry that does not name its request is known only by its place: it begins the user's range, or
   * continues a bulk change without patching only other fields, or ends one. */
  if (change->revision == range->to + 1 && change->form != PAST_ORDINARY) return true;
  if (change->continues_bulk && !bulk_guess_is_other_patch(&range->bulk, change)) return true;
  return ends_bulk_change(range, change);
}

static struct document *find_document(const struct undo_range *range, const struct past_change *change) {
  const struct document key = {.name = {change->collection, change->id}};
  struct document *const *found = tfind(&key, &range->tree, compare_documents);
  return found != NULL ? *found : NULL;
}

/* Takes one write that the undo is to take back. */
static void follow_mistake(struct undo_range *range, struct document *document,
                           const struct past_change *change) {
  range->mistakes_n++;
  document->is_only_filled = false;
  /* An ordinary write may have taken a lock, so the plan will leave the document alone if it expires. */
  if (!change->is_bulk && !change->continues_bulk && !ends_bulk_change(range, change))
    document->is_all_in_bulk = false;

  /* A transaction is taken back whole, unless the user allows otherwise. If it also writes outside the chosen
   * collection or document, the plan will warn of that. */
  if (change->is_partial) document->partial_revision = change->revision;
  if (past_is_atomic(change->origin.kind) && change->operations_n > 1 && !range->rules->split_transactions)
    join_transaction(range, document, change->revision);

  /* The mistake may itself be an undo. */
  const bool is_undo = is_by_undo(undo_author_of(change));
  if (is_undo) range->takes_back_undo = true;
  follow_write(range, document, change->record, is_undo ? BY_MISTAKEN_UNDO : BY_MISTAKE, change->revision);
}

/* Takes a filling in a collection whose schemas are taken back. One that only renames changes nothing. */
static void follow_reversed_filling(struct undo_range *range, const struct undo_reversal *reversal,
                                    const struct past_change *change) {
  const struct reversed_schema *table = undo_reversal_at(reversal, change->revision);
  const bool is_mistake = table != NULL && table->revision <= reversal->last_revision;
  struct document *document = find_document(range, change);
  if ((document == NULL && !is_mistake) || change->previous == NULL) return;
  struct store_record *before = undo_tables_complete(range->rules->tables, change->previous);
  struct store_record *after = undo_tables_complete(range->rules->tables, change->record);
  const bool is_same = slice_equal(store_record_body(before), store_record_body(after));
  store_record_unref(before);
  store_record_unref(after);
  if (is_same) {
    if (document != NULL) follow_filling(range, document, change);
    return;
  }
  if (document == NULL) {
    document = add_document(range, change);
    document->is_only_filled = true;
  }
  follow_write(range, document, change->record, is_mistake ? BY_MISTAKE : BY_FILLING, change->revision);
}

/* A client's write during a filling may have done the filling's work too. That part counts as the filling. */
static void follow_early_filling(struct undo_range *range, const struct undo_reversal *reversal,
                                 struct past_change change) {
  if (change.previous == NULL || change.record == NULL) return;
  change.record = undo_tables_fill_early(range->rules->tables, change.previous, change.revision);
  if (change.record != NULL) follow_reversed_filling(range, reversal, &change);
  store_record_unref(change.record);
}

/* Takes each write of the replay, and decides whether it belongs to the mistake that the user wants undone. A
 * document is followed from the mistake's first write of it on; writes of other documents are only
 * counted. */
static void visit_write(struct undo_range *range, const struct past_change *change) {
  /* The user chooses writes by their revisions, and by their request or token. The counts are for
   * warnings. */
  const bool is_chosen = is_in_range(range, change) && has_chosen_origin(range, &change->origin);
  const bool is_bulk = is_in_bulk_change(range, change);
  if (is_chosen && is_bulk) range->bulk_n++;
  if (is_chosen && !is_bulk) range->others_n++;
  /* A drop may not report all its deletions, so it is counted later, as a whole. */
  if (change->form != PAST_DROP) count_unnamed(range, change);

  const struct undo_reversal *reversal = undo_tables_reversal(range->rules->tables, change->collection);
  if (reversal != NULL && change->origin.kind == ORIGIN_FILL) {
    follow_reversed_filling(range, reversal, change);
    return;
  }
  if (reversal != NULL) follow_early_filling(range, reversal, *change);

  /* Any other filling is neither a mistake nor another client's write. */
  struct document *followed = find_document(range, change);
  if (change->origin.kind == ORIGIN_FILL) {
    if (followed != NULL) follow_filling(range, followed, change);
    return;
  }

  /* Drops that came while the document was missing take effect before this write. They do not before an undo,
   * which may be bringing the document back. */
  const enum undo_author author = undo_author_of(change);
  follow_drop_samples(range, change);
  if (followed != NULL && !is_by_undo(author)) apply_later_drops(range, followed);

  const bool is_mistake = is_chosen && (is_bulk || !range->rules->only_bulk);
  if (is_mistake)
    follow_mistake(range, followed != NULL ? followed : add_document(range, change), change);
  else if (followed != NULL)
    follow_write(range, followed, change->record, author, change->revision);
}

/* After a gap in the history, all that has happened to a document in it counts as one write. */
static void bridge_gap(struct undo_range *range, const struct past_change *change) {
  for (size_t i = 0; i < count_documents(range); i++) {
    struct document *document = document_at(range, i);
    struct store_record *record = store_get(change->store, document->name.collection, document->name.id);
    /* The store is the state behind the gap, which begins at `missing_revision`. */
    const bool was_written = record != NULL && record->revision >= range->missing_revision;
    const bool was_deleted = record == NULL && document->current != NULL;
    if (was_written || was_deleted) follow_write(range, document, record, BY_OTHER, change->revision);
  }
  range->missing_revision = 0;
}

/* The log lacks the declarations from before the range, and those in a gap. */
static void add_schemas(struct undo_tables *tables, const struct store *store) {
  const struct slice schemas = slice_of(SCHEMAS_COLLECTION);
  for (const struct store_record *schema = store_after(store, schemas, (struct slice){0}); schema != NULL;
       schema = store_after(store, schemas, store_record_id(schema)))
    undo_tables_add_schema(tables, schema);
}

/* Takes each change of the history's replay, from just before the mistake up to the newest revision. */
static void visit_change(void *argument, const struct past_change *change) {
  struct undo_range *range = argument;
  if (change->documents > 0) range->has_subject = true;
  /* The cluster clock at the mistake's end helps to tell which old versions have expired by now. */
  if (change->store != NULL && change->revision <= range->until) {
    range->clock_revision = change->revision;
    range->clock_ms = store_clock_ms(change->store);
  }

  switch (change->kind) {
  case PAST_CREATED:
  case PAST_REPLACED:
  case PAST_DELETED:
  case PAST_EXPIRED:
    /* Hidden collections hold tokens and schemas, which an undo never changes. */
    if (!collection_is_hidden(change->collection)) visit_write(range, change);
    break;
  case PAST_DROPPED:
    /* Its deletions were reported before. A drop outside the mistake also covers documents that were
     * missing. */
    count_unnamed(range, change);
    if (!is_in_range(range, change) || !has_chosen_origin(range, &change->origin)) add_drop(range, change);
    break;
  case PAST_UNKNOWN:
    /* A gap in the history begins. The undo fails unless it is bridged. */
    if (range->missing_revision == 0) range->missing_revision = change->revision;
    break;
  case PAST_EXISTED:
    /* This is the whole state, at the start or behind a gap. Only a gap after the mistake can be bridged. */
    if (range->rules->tables != NULL) add_schemas(range->rules->tables, change->store);
    if (range->missing_revision > range->until) bridge_gap(range, change);
    break;
  case PAST_SETTING:
    break;
  }
}

int undo_range_follow(struct undo_range *range, struct past *past, const struct past_subject *subject,
                      struct disk_fault *fault) {
  /* Find the documents that the mistake writes, so that the replay need hold only those. If the history lacks
   * a part of the mistake, the caller learns that from `missing_revision`. */
  range->selection = (struct past_selection){.subject = subject,
                                             .since = range->to,
                                             .until = range->until,
                                             .change = range->change,
                                             .token = range->rules->token,
                                             .fillings_since = range->fillings_since,
                                             .fillings_until = range->fillings_until};
  past_select(past, &range->selection);
  if (range->selection.read_until < range->until) {
    range->missing_revision = range->selection.read_until + 1;
    return 0;
  }

  /* For --only-bulk, a first replay of the range finds out which entries are the bulk change. */
  if (range->rules->only_bulk) {
    range->bulk.rules = range->rules;
    const struct past_visitor visitor = {.change = bulk_guess_visit,
                                         .argument = &range->bulk,
                                         .wants_versions = true,
                                         .selection = &range->selection};
    const int error = past_visit_changes(past, subject, range->to, range->until, &visitor, fault);
    if (error != 0) return error;
  }

  /* The main replay continues to the newest revision, since later writes must stay. Knowing the earlier undos
   * beforehand saves memory: only their documents need timelines. */
  const uint64_t since = past_selection_since(&range->selection);
  past_find_undos(past, since, &range->undos);
  range->knows_undos = true;
  return past_visit_changes(past, subject, since, past_newest(past), undo_range_visitor(range), fault);
}

const struct past_visitor *undo_range_visitor(struct undo_range *range) {
  range->visitor = (struct past_visitor){.change = visit_change,
                                         .argument = range,
                                         .wants_versions = true,
                                         .selection = &range->selection,
                                         .held_bytes = range->undos.capacity * sizeof *range->undos.writes +
                                                       range->selection.names.capacity * sizeof(uint32_t)};
  range->transactions = QUEUE_OF(struct transaction);
  range->drops = QUEUE_OF(struct drop);
  return &range->visitor;
}

/* ---- The plan ---- */

/* The plan for one document, without regard to its transaction. */
struct verdict {
  struct undo_write write;
  enum undo_action action; /* UNDO_KEEP_LATER if a conflict leaves nothing else to do */
  const char *conflict;    /* why a part of the mistake stays, or NULL */
};

/* Makes the wanted version the one to write: without outdated defaults, and perhaps with its old time. */
static void adapt_wanted(const struct undo_range *range, struct document *document) {
  complete_wanted(range->rules, document);
  struct undo_write write = {.wanted = document->wanted, .now = document->current};
  struct bytes adapted = {0};
  if (undo_adapt_write(&write, document->source, range->rules, &adapted)) {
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

/* Decides what the undo would do with one document if no transaction tied it to others. */
static struct verdict verdict_of(const struct undo_range *range, const struct document *document,
                                 uint64_t clock_ms) {
  const struct undo_write write = {.name = document->name,
                                   .wanted = document->wanted,
                                   .now = document->current,
                                   .omits_defaults = document->omits_defaults};
  /* Documents that expire are spared because they may be locks, but a bulk change takes no lock. */
  struct undo_rules rules = *range->rules;
  rules.include_expiring |= document->is_all_in_bulk;
  const enum undo_action action = undo_choose_action(&write, &rules, clock_ms);

  /* Later writes have overtaken all that there was to take back. */
  if (action == UNDO_UNCHANGED && document->conflict != NULL)
    return (struct verdict){write, UNDO_KEEP_LATER, document->conflict};
  /* The old deadline would delete the document, and with it another client's later write. */
  if (action != UNDO_UNCHANGED && document->has_later_write && write.now != NULL &&
      undo_is_expired(write.wanted, clock_ms))
    return (struct verdict){write, UNDO_KEEP_LATER, "it was written since, and its old deadline has passed"};
  return (struct verdict){write, action, document->conflict};
}

/* Notes how one document's verdict affects its group of transactions, which is taken back whole or not at
 * all. `root` stands for the group. */
static void judge_for_group(struct transaction *root, const struct document *document,
                            struct verdict verdict) {
  const enum undo_action action = verdict.action;
  const bool is_overtaken = verdict.conflict != NULL;
  /* If the user's own options leave the document out, the rest is still taken back, with a warning. */
  if (!document->is_selected || action == UNDO_KEEP_CHANGED || action == UNDO_KEEP_NEW) root->is_split = true;

  /* A conflict with a later write, or a possible lock, keeps the whole group as it is. The first such
   * document is the reason that the user sees. */
  if (root->obstacle != NULL || (!is_overtaken && action != UNDO_KEEP_EXPIRING)) return;
  const struct undo_name name = document->name;
  struct bytes text = {0};
  bytes_printf(&text, "%.*s/%.*s %s", (int)name.collection.n, name.collection.at, (int)name.id.n, name.id.at,
               is_overtaken ? "was written since" : "expires; see --include-expiring");
  root->obstacle = memory_strndup(bytes_text(&text), text.n);
  bytes_close(&text);
}

/* Adds a document's verdict to the plan, with its notes for the user. `root` stands for the transactions with
 * which it must be taken back together, or is NULL. */
static void plan_document(struct undo_plan *plan, struct transaction *root, const struct document *document,
                          struct verdict verdict) {
  const struct undo_name name = document->name;
  if (document->is_id_reused && document->current != NULL) *ARRAY_PUSH(plan->reused_ids) = name;
  /* A conflict with a later write is listed and counted. The document's other fields are still reverted, so
   * it counts a second time, unless nothing else is left or it belongs to a transaction. */
  if (verdict.conflict != NULL) {
    undo_plan_note(plan, UNDO_LATER_WRITES, (struct undo_note){name, verdict.conflict});
    undo_plan_add(plan, verdict.write, UNDO_KEEP_LATER);
    if (verdict.action == UNDO_KEEP_LATER || root != NULL) return;
  }

  /* If another document of the transactions must stay, this one stays too. */
  if (undo_action_writes(verdict.action) && root != NULL && root->obstacle != NULL) {
    undo_plan_note(plan, UNDO_KEPT_TRANSACTIONS, (struct undo_note){name, root->obstacle});
    verdict.action = UNDO_KEEP_TRANSACTION;
  }
  if (root != NULL) verdict.write.group = &root->group;
  undo_plan_add(plan, verdict.write, verdict.action);
  if (!undo_action_writes(verdict.action)) return;

  /* The document will be written. Warn if a later write may have set the mistaken value on purpose, or if
   * only a part of a transaction is taken back. */
  if (verdict.conflict == NULL && document->has_later_write && document->current != NULL)
    undo_plan_note(plan, UNDO_WRITTEN_AGAIN, (struct undo_note){name, "it was written again since"});
  if (root != NULL && root->is_split) plan->split_revision = root->group.revision;
  if (document->partial_revision != 0) plan->split_revision = document->partial_revision;
}

/* Turns the documents that the replay has followed into the undo's plan, in the order of their names. */
void undo_range_plan(struct undo_range *range, struct undo_plan *plan, uint64_t clock_ms) {
  *plan = (struct undo_plan){0};
  if (range->documents.n > 0)
    qsort(range->documents.data, count_documents(range), sizeof(struct document *), compare_pointers);

  /* A later drop was undone if its deletion of the sample document, which is step 1, is cancelled. */
  for (size_t i = 0; i < range->drops.n; i++) {
    struct drop *drop = queue_at(&range->drops, i);
    undo_timeline_cancel(&drop->timeline, range->rules);
    drop->is_undone = undo_timeline_is_cancelled(&drop->timeline, range->rules, 1);
  }

  /* Finish each wanted version. One document can keep its whole transaction from being taken back, so all
   * are judged before any is planned. */
  for (size_t i = 0; i < count_documents(range); i++) {
    struct document *document = document_at(range, i);
    apply_later_drops(range, document);
    merge_timeline(range, document);
    adapt_wanted(range, document);
    struct transaction *root = find_root(range, document);
    if (root != NULL) judge_for_group(root, document, verdict_of(range, document, clock_ms));
  }
  for (size_t i = 0; i < count_documents(range); i++) {
    const struct document *document = document_at(range, i);
    if (document->is_selected)
      plan_document(plan, find_root(range, document), document, verdict_of(range, document, clock_ms));
  }
  undo_plan_order(plan);
}

static void free_document(void *argument) {
  struct document *document = argument;
  store_record_unref(document->base);
  store_record_unref(document->current);
  store_record_unref(document->source);
  free(document->merged);
  free(document->conflict);
  close_timeline(document);
  free(document);
}

void undo_range_close(struct undo_range *range) {
  tdestroy(range->tree, free_document);
  bytes_close(&range->documents);
  for (size_t i = 1; i <= range->transactions.n; i++) free(transaction_at(range, i)->obstacle);
  queue_close(&range->transactions);
  for (size_t i = 0; i < range->drops.n; i++)
    undo_timeline_close(&((struct drop *)queue_at(&range->drops, i))->timeline);
  queue_close(&range->drops);
  store_record_unref(range->last_deleted);
  hash_table_close(&range->selection.names);
  free(range->undos.writes);
  *range = (struct undo_range){0};
}
