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
  bool is_current_copy; /* `current` is not the record of the replay's store */
  bool is_all_in_bulk;  /* only bulk changes of the range have written it, and those take no lock */
};

/* A drop that is no part of the mistake. One of the documents that it has deleted shows whether it is undone.
 */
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
  return DOCUMENT_BYTES + document->name.id.n +
         (document->timeline != NULL ? sizeof *document->timeline + document->timeline->bytes : 0) +
         (document->base != document->current ? document->base->body_bytes : 0) +
         (document->is_current_copy ? document->current->body_bytes : 0) +
         (document->source != NULL ? document->source->body_bytes : 0) +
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
static void want(struct document *document, struct store_record *record) {
  free(document->merged);
  document->merged = NULL;
  document->wanted = undo_version_of(record);
  if (record == NULL) return;
  store_record_ref(record);
  store_record_unref(document->base);
  document->base = record;
  document->name = undo_name_of(record);
}

static void want_text(struct document *document, struct slice body) {
  free(document->merged);
  document->merged = memory_strndup(body.at, body.n);
  document->wanted.body = (struct slice){document->merged, body.n};
}

static void want_step(struct document *document, const struct undo_step *step) {
  const struct slice body = step->version.body;
  want(document, body.at != NULL ? step->record : NULL);
  if (body.at != NULL && !slice_equal(document->wanted.body, body)) want_text(document, body);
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
  if (rules->keep_timestamps ||
      undo_tables_adapt(rules->tables, stored, store_record_body(completed), false, &adapted))
    document->source = store_record_ref(stored);
  bytes_close(&adapted);
}

/* ---- Later writes ---- */

static void add_conflict(struct document *document, const char *before, struct slice name,
                         const char *after) {
  enum { NAME_BYTES_MAX = 200, TEXT_BYTES_MAX = 1000 };
  struct bytes text = {0};
  const char *earlier = document->conflict != NULL ? document->conflict : "";
  const size_t n = strlen(earlier);
  if (n > TEXT_BYTES_MAX) return;
  bytes_printf(&text, "%s%s%s", earlier, n > 0 ? "; " : "", before);
  size_t shown = smaller_of(name.n, NAME_BYTES_MAX);
  while (shown < name.n && (name.at[shown] & 0xc0) == 0x80) shown--; /* a character stays whole */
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

static uint64_t merge_deadlines(struct document *document, uint64_t old_ms, uint64_t new_ms) {
  const uint64_t wanted_ms = document->wanted.expires_ms;
  if (old_ms == new_ms) return wanted_ms;
  if (!undo_has_deadline(wanted_ms, old_ms) && !undo_has_deadline(wanted_ms, new_ms))
    add_document_conflict(document, "its time to live was changed since");
  return new_ms;
}

/* Merges a write that is no part of the mistake into the wanted version. */
static void keep_write(const struct undo_range *range, struct document *document, struct undo_version old,
                       const struct undo_step *step) {
  const struct undo_version wanted = document->wanted, new = step->version;
  const bool is_expiry = step->author == BY_EXPIRY;
  const bool has_wanted_deadline = undo_has_deadline(wanted.expires_ms, old.expires_ms);
  const bool is_settled = slice_equal(wanted.body, old.body) || slice_equal(wanted.body, new.body);
  struct bytes merged = {0};
  bool is_merged = false;
  document->has_later_write = true;

  if (new.body.at == NULL) {
    if (is_expiry && !has_wanted_deadline) return; /* the mistake has set that deadline */
    if (!is_expiry && wanted.body.at != NULL && !(is_settled && has_wanted_deadline))
      add_document_conflict(document, "it was deleted since");
    want(document, NULL);
    return;
  }
  if (wanted.body.at == NULL || old.body.at == NULL) {
    if (!is_settled)
      add_document_conflict(document, old.body.at == NULL ? "it was created again since"
                                                          : "it was written again since it was created");
    want_step(document, step);
    return;
  }
  const uint64_t expires_ms = merge_deadlines(document, old.expires_ms, new.expires_ms);
  if (!is_settled && undo_is_json(range->rules, wanted.body) && undo_is_json(range->rules, old.body) &&
      undo_is_json(range->rules, new.body))
    is_merged = fields_merge(wanted.body, old.body, new.body, &merged,
                             &(struct field_visitor){add_field_conflict, document});
  else if (!is_settled)
    add_document_conflict(document, "it was changed since, and a version of it is not valid JSON");
  want_step(document, step);
  document->wanted.expires_ms = expires_ms;
  if (is_merged) want_text(document, slice_of_bytes(&merged));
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

/* A counter may pass its old value by chance, and then still has the mistake in it. Likewise a later transfer
 * may bring an account to its old balance. Taking back only the other half of the mistake would change the
 * sum, so in a transaction any value counts. */
static void add_set_back(void *argument, struct slice path, struct slice old, struct slice new) {
  struct document *document = argument;
  const bool is_watched = document->transaction != 0;
  (void)old;
  if (!is_watched && !fields_may_accumulate(new)) return;
  if (path.n == 0)
    add_document_conflict(document, "another write has set it back since");
  else
    add_conflict(document, "another write has set the field ", path, " back since");
}

static void merge_step(const struct undo_range *range, struct document *document, struct undo_version old,
                       const struct undo_step *step) {
  if (is_by_mistake(step->author)) return;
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
    if (is_after_undo && !is_by_mistake(step->author))
      find_set_back(range, document, now, undo_version_of(step->record).body,
                    &(struct field_visitor){note_field, &is_ambiguous});
    is_after_undo = is_after_undo || step->author == BY_MISTAKEN_UNDO;
  }
  if (!is_ambiguous) return;
  add_document_conflict(document, "another write has set it back since, and was undone too");
  want(document, document->current);
}

static void close_timeline(struct document *document) {
  if (document->timeline != NULL) undo_timeline_close(document->timeline);
  free(document->timeline);
  document->timeline = NULL;
}

static void merge_timeline(const struct undo_range *range, struct document *document) {
  struct undo_timeline *timeline = document->timeline;
  if (timeline == NULL) return;
  undo_timeline_cancel(timeline, range->rules);
  const struct undo_step *first = &timeline->steps.at[0];
  /* An undo that goes back beyond an ordinary mistake includes it. If the mistake is an undo, it may instead
   * have brought an older write back, which then conflicts like any later write. */
  if (document->first_author == BY_MISTAKEN_UNDO &&
      !undo_is_same_version(range->rules, document->wanted, first->version))
    keep_write(range, document, undo_version_of(first[1].record), first);
  want_step(document, first);
  for (size_t i = 1; i < timeline->steps.n; i++) {
    const struct undo_step *step = &timeline->steps.at[i];
    const struct undo_version old = step[-1].version;
    /* A cancelled step may still have spelled the document anew, or rounded its deadline up. */
    if (!undo_timeline_is_cancelled(timeline, range->rules, i))
      merge_step(range, document, old, step);
    else if (undo_is_same_version(range->rules, document->wanted, old))
      want_step(document, step);
    else if (undo_has_deadline(document->wanted.expires_ms, old.expires_ms))
      document->wanted.expires_ms = step->version.expires_ms;
  }
  keep_if_ambiguous(range, document);
  close_timeline(document);
}

static bool may_be_undone(const struct undo_range *range, struct undo_name name, uint64_t revision) {
  return !range->knows_undos || revision < past_last_undo(&range->undos, name.collection, name.id);
}

/* `stored` is NULL for a deletion. */
static void follow_write(struct undo_range *range, struct document *document, struct store_record *stored,
                         enum undo_author author, uint64_t revision) {
  struct store_record *record = undo_tables_complete(range->rules->tables, stored);
  range->visitor.held_bytes -= memory_of(document);
  /* Most documents are written once, and need no timeline. */
  if (document->writes_n == 0) document->first_author = author;
  if (document->writes_n == 1 && document->is_selected &&
      may_be_undone(range, document->name, revision - 1)) {
    document->timeline = memory_zalloc(sizeof *document->timeline);
    undo_timeline_add(document->timeline, document->wanted.body.at != NULL ? document->base : NULL, BY_OTHER);
    undo_timeline_add(document->timeline, document->current, document->first_author);
  }
  if (document->writes_n < 2) document->writes_n++;
  if (document->timeline != NULL)
    undo_timeline_add(document->timeline, record, author);
  else if (document->is_selected)
    merge_step(range, document, undo_version_of(document->current),
               &(struct undo_step){record, author, undo_version_of(record)});
  set_current(document, record, stored);
  if (stored != NULL && (author == BY_OTHER || author == BY_LOAD))
    set_source(range->rules, document, stored, record);
  document->revision = revision;
  if (!document->is_selected) want(document, record);
  if (document->timeline != NULL && !may_be_undone(range, document->name, revision))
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

/* A later drop would also have deleted the documents that the mistake has deleted before. */
static void follow_drops(struct undo_range *range, struct document *document) {
  for (size_t i = 0; i < range->drops.n && document->current == NULL; i++) {
    const struct drop *drop = queue_at(&range->drops, i);
    if (!drop->is_undone && drop->revision > document->revision &&
        is_missing_from(document, drop->name.collection))
      follow_write(range, document, NULL, BY_OTHER, drop->revision);
  }
}

static void add_drop(struct undo_range *range, const struct past_change *change) {
  size_t i = 0;
  while (i < count_documents(range) && (!is_missing_from(document_at(range, i), change->collection) ||
                                        document_at(range, i)->revision == change->revision))
    i++;
  if (i == count_documents(range)) return;
  assert(range->last_deleted != NULL); /* a drop first reports the deletion of each document */
  struct drop *drop = queue_push(&range->drops);
  *drop = (struct drop){.revision = change->revision};
  add_drop_step(range, drop, range->last_deleted, BY_OTHER);
  add_drop_step(range, drop, NULL, BY_MISTAKE);
  drop->name = undo_name_of(drop->timeline.steps.at[0].record);
}

static void watch_drops(struct undo_range *range, const struct past_change *change) {
  const struct undo_name name = {change->collection, change->id};
  if (change->kind == PAST_DELETED && change->previous != NULL) {
    store_record_unref(range->last_deleted);
    range->last_deleted = store_record_ref(change->previous);
  }
  for (size_t i = 0; i < range->drops.n && may_be_undone(range, name, change->revision - 1); i++) {
    struct drop *drop = queue_at(&range->drops, i);
    if (undo_compare_names(&drop->name, &name) == 0)
      add_drop_step(range, drop, change->record, undo_author_of(change));
  }
}

/* ---- Transactions ---- */

static struct transaction *transaction_at(const struct undo_range *range, size_t position) {
  return queue_at(&range->transactions, position - 1);
}

/* Returns the root of the document's transactions, or NULL if it has none. */
static struct transaction *find_root(const struct undo_range *range, const struct document *document) {
  for (size_t position = document->transaction; position != 0;) {
    struct transaction *transaction = transaction_at(range, position);
    if (transaction->parent == position) return transaction;
    position = transaction->parent = transaction_at(range, transaction->parent)->parent;
  }
  return NULL;
}

static void join_transaction(struct undo_range *range, struct document *document, uint64_t revision) {
  size_t newest = range->transactions.n;
  if (newest == 0 || transaction_at(range, newest)->group.revision != revision) {
    *(struct transaction *)queue_push(&range->transactions) =
        (struct transaction){.group.revision = revision, .parent = ++newest};
    range->visitor.held_bytes += 2 * sizeof(struct transaction); /* the queue grows by doubling */
  }
  struct transaction *earlier = find_root(range, document);
  if (earlier != NULL) earlier->parent = newest;
  document->transaction = newest;
}

/* ---- Which entries are the bulk change, for --only-bulk ---- */

/* An entry may lack its origin, so a first replay looks for signs. */
struct bulk_search {
  struct undo_range *range;
  bool has_bulk;
  struct bulk_end {
    uint64_t revision;
    size_t score;
  } best, newest; /* of the entries that may end the change; more writes of the newest may follow */
};

struct field_search {
  struct undo_range *range;
  bool adds, has_known, has_other;
};

static void visit_field(void *argument, struct slice path, struct slice from, struct slice to) {
  struct field_search *search = argument;
  size_t hash = 0;
  (void)from, (void)to;
  for (size_t i = 0; i < path.n; i++) hash = 31 * hash + (uint8_t)path.at[i];
  bool *is_known = &search->range->patched_fields[hash % sizeof search->range->patched_fields];
  if (search->adds) *is_known = search->range->has_patched_fields = true;
  *(*is_known ? &search->has_known : &search->has_other) = true;
}

static struct field_search search_fields(struct undo_range *range, const struct past_change *change,
                                         bool adds) {
  struct field_search search = {.range = range, .adds = adds};
  if (change->form != PAST_PATCH_BY_FILTER || change->previous == NULL || change->record == NULL)
    return search;
  const struct slice from = store_record_body(change->previous), to = store_record_body(change->record);
  if (undo_is_json(range->rules, from) && undo_is_json(range->rules, to))
    fields_compare(from, to, &(struct field_visitor){visit_field, &search});
  return search;
}

/* One patch changes the same fields throughout, so a write that changes only others is no part of it. */
static bool is_of_other_patch(struct undo_range *range, const struct past_change *change) {
  if (!range->has_patched_fields) return false;
  const struct field_search search = search_fields(range, change, false);
  return search.has_other && !search.has_known;
}

static struct bulk_end best_end(const struct bulk_search *search) {
  return search->newest.score > search->best.score ? search->newest : search->best;
}

static void search_bulk(void *argument, const struct past_change *change) {
  struct bulk_search *search = argument;
  struct undo_range *range = search->range;
  if (change->origin.kind == ORIGIN_FILL) return;
  if (change->is_bulk && !search->has_bulk) range->keeps_transactions = change->form != PAST_TRANSACTIONS;
  if (change->form == PAST_TRANSACTIONS && range->keeps_transactions) return;
  if (change->is_bulk) {
    *search = (struct bulk_search){.range = range, .has_bulk = true};
    search_fields(range, change, true);
  }
  if (change->end_score == 0) return;
  if (change->revision != search->newest.revision) {
    search->best = best_end(search);
    search->newest = (struct bulk_end){change->revision, change->end_score};
  }
  if (is_of_other_patch(range, change)) search->newest.score = 0;
}

/* ---- The changes ---- */

static struct document *add_document(struct undo_range *range, const struct past_change *change) {
  struct store_record *first = change->previous != NULL ? change->previous : change->record;
  struct document *document = memory_alloc(sizeof *document);
  *document = (struct document){.is_selected = undo_selects(range->rules, first), .is_all_in_bulk = true};
  want(document, first);
  struct store_record *previous = undo_tables_complete(range->rules->tables, change->previous);
  want(document, previous);
  set_source(range->rules, document, change->previous, previous);
  store_record_unref(previous);
  if (tsearch(document, &range->tree, compare_documents) == NULL) memory_exhausted();
  bytes_append(&range->documents, &document, sizeof(struct document *));
  range->visitor.held_bytes += memory_of(document);
  return document;
}

static bool is_in_range(const struct undo_range *range, const struct past_change *change) {
  return change->revision <= range->until && change->kind != PAST_EXPIRED;
}

static bool has_chosen_origin(const struct undo_range *range, const struct command_origin *origin) {
  return past_selects_origin(range->change, range->rules->token, origin);
}

static void count_unnamed(struct undo_range *range, const struct past_change *change) {
  if (is_in_range(range, change) && change->origin.kind == ORIGIN_NONE) range->unnamed_n += change->documents;
}

static void visit_write(struct undo_range *range, const struct past_change *change) {
  /* A small change by filter is known only by its place. */
  const bool is_first = change->revision == range->to + 1 && change->form != PAST_ORDINARY;
  const bool is_last = range->rules->only_bulk ? change->revision == range->bulk_end : change->end_score > 0;
  const bool continues = change->continues_bulk && !is_of_other_patch(range, change);
  const bool is_kept = change->form == PAST_TRANSACTIONS && range->keeps_transactions;
  const bool is_bulk = !is_kept && (change->is_bulk || continues || is_first || is_last);
  const bool is_chosen = is_in_range(range, change) && has_chosen_origin(range, &change->origin);
  range->bulk_n += is_chosen && is_bulk;
  range->others_n += is_chosen && !is_bulk;
  /* A drop may not report all its deletions, so it counts as a whole. */
  if (change->form != PAST_DROP) count_unnamed(range, change);

  const struct document key = {.name = {change->collection, change->id}};
  struct document *const *found = tfind(&key, &range->tree, compare_documents);
  if (change->origin.kind == ORIGIN_FILL) {
    if (found != NULL) follow_filling(range, *found, change);
    return;
  }
  const enum undo_author author = undo_author_of(change);
  watch_drops(range, change);
  if (found != NULL && !is_by_undo(author)) follow_drops(range, *found);
  if (!is_chosen || (range->rules->only_bulk && !is_bulk)) {
    if (found != NULL) follow_write(range, *found, change->record, author, change->revision);
    return;
  }
  struct document *document = found != NULL ? *found : add_document(range, change);
  range->mistakes_n++;
  if (!change->is_bulk && !change->continues_bulk && !is_last) document->is_all_in_bulk = false;
  if (change->is_partial) document->partial_revision = change->revision;
  if (past_is_atomic(change->origin.kind) && change->operations_n > 1 && !range->rules->split_transactions)
    join_transaction(range, document, change->revision);
  range->takes_back_undo = range->takes_back_undo || is_by_undo(author);
  follow_write(range, document, change->record, is_by_undo(author) ? BY_MISTAKEN_UNDO : BY_MISTAKE,
               change->revision);
}

/* After a gap in the history, all that has happened to a document in it counts as one write. */
static void bridge_gap(struct undo_range *range, const struct past_change *change) {
  for (size_t i = 0; i < count_documents(range); i++) {
    struct document *document = document_at(range, i);
    struct store_record *record = store_get(change->store, document->name.collection, document->name.id);
    if (record != NULL ? record->revision >= range->missing_revision : document->current != NULL)
      follow_write(range, document, record, BY_OTHER, change->revision);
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

static void visit_change(void *argument, const struct past_change *change) {
  struct undo_range *range = argument;
  range->has_subject = range->has_subject || change->documents > 0;
  if (change->store != NULL && change->revision <= range->until) {
    range->clock_revision = change->revision;
    range->clock_ms = store_clock_ms(change->store);
  }
  if (change->kind == PAST_EXISTED && range->rules->tables != NULL)
    add_schemas(range->rules->tables, change->store);
  if (change->kind <= PAST_EXPIRED && !collection_is_hidden(change->collection)) visit_write(range, change);
  if (change->kind == PAST_DROPPED) count_unnamed(range, change);
  if (change->kind == PAST_DROPPED &&
      !(is_in_range(range, change) && has_chosen_origin(range, &change->origin)))
    add_drop(range, change);
  if (change->kind == PAST_UNKNOWN && range->missing_revision == 0)
    range->missing_revision = change->revision;
  if (change->kind == PAST_EXISTED && range->missing_revision > range->until) bridge_gap(range, change);
}

int undo_range_follow(struct undo_range *range, struct past *past, const struct past_subject *subject,
                      struct disk_fault *fault) {
  range->selection = (struct past_selection){.subject = subject,
                                             .since = range->to,
                                             .until = range->until,
                                             .change = range->change,
                                             .token = range->rules->token};
  past_select(past, &range->selection);
  if (range->selection.read_until < range->until) {
    range->missing_revision = range->selection.read_until + 1;
    return 0;
  }
  if (range->rules->only_bulk) {
    struct bulk_search search = {.range = range};
    const struct past_visitor visitor = {
        .change = search_bulk, .argument = &search, .wants_versions = true, .selection = &range->selection};
    const int error = past_visit_changes(past, subject, range->to, range->until, &visitor, fault);
    if (error != 0) return error;
    range->bulk_end = best_end(&search).revision;
  }
  past_find_undos(past, range->to, &range->undos);
  range->knows_undos = true;
  return past_visit_changes(past, subject, range->to, past_newest(past), undo_range_visitor(range), fault);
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

/* Makes the wanted version the one to write: without outdated defaults, and perhaps with its old timestamp.
 */
static void adapt_wanted(const struct undo_range *range, struct document *document) {
  const struct undo_write write = {.wanted = document->wanted, .now = document->current};
  struct bytes adapted = {0};
  if (undo_adapt_write(&write, document->source, range->rules, &adapted))
    want_text(document, slice_of_bytes(&adapted));
  bytes_close(&adapted);
  store_record_unref(document->source);
  document->source = NULL;
}

static struct verdict verdict_of(const struct undo_range *range, const struct document *document,
                                 uint64_t clock_ms) {
  const struct undo_write write = {
      .name = document->name, .wanted = document->wanted, .now = document->current};
  struct undo_rules rules = *range->rules;
  rules.include_expiring |= document->is_all_in_bulk;
  const enum undo_action action = undo_choose_action(&write, &rules, clock_ms);
  if (action == UNDO_UNCHANGED && document->conflict != NULL)
    return (struct verdict){write, UNDO_KEEP_LATER, document->conflict};
  if (action != UNDO_UNCHANGED && document->has_later_write && write.now != NULL &&
      undo_is_expired(write.wanted, clock_ms))
    return (struct verdict){write, UNDO_KEEP_LATER, "it was written since, and its old deadline has passed"};
  return (struct verdict){write, action, document->conflict};
}

static void add_to_group(struct transaction *root, const struct document *document, struct verdict verdict) {
  const enum undo_action action = verdict.action;
  const bool is_overtaken = verdict.conflict != NULL;
  if (!document->is_selected || action == UNDO_KEEP_CHANGED || action == UNDO_KEEP_NEW) root->is_split = true;
  if (root->obstacle != NULL || (!is_overtaken && action != UNDO_KEEP_EXPIRING)) return;
  const struct undo_name name = document->name;
  struct bytes text = {0};
  bytes_printf(&text, "%.*s/%.*s %s", (int)name.collection.n, name.collection.at, (int)name.id.n, name.id.at,
               is_overtaken ? "was written since" : "expires; see --include-expiring");
  root->obstacle = memory_strndup(bytes_text(&text), text.n);
  bytes_close(&text);
}

static void plan_document(struct undo_plan *plan, struct transaction *root, const struct document *document,
                          struct verdict verdict) {
  const struct undo_name name = document->name;
  if (verdict.conflict != NULL) {
    undo_plan_note(plan, UNDO_LATER_WRITES, (struct undo_note){name, verdict.conflict});
    undo_plan_add(plan, verdict.write, UNDO_KEEP_LATER);
    if (verdict.action == UNDO_KEEP_LATER || root != NULL) return;
  }
  if (verdict.action <= UNDO_DELETE && root != NULL && root->obstacle != NULL) {
    undo_plan_note(plan, UNDO_KEPT_TRANSACTIONS, (struct undo_note){name, root->obstacle});
    verdict.action = UNDO_KEEP_TRANSACTION;
  }
  if (root != NULL) verdict.write.group = &root->group;
  undo_plan_add(plan, verdict.write, verdict.action);
  if (verdict.action > UNDO_DELETE) return;

  if (verdict.conflict == NULL && document->has_later_write && document->current != NULL)
    undo_plan_note(plan, UNDO_WRITTEN_AGAIN, (struct undo_note){name, "it was written again since"});
  if (root != NULL && root->is_split) plan->split_revision = root->group.revision;
  if (document->partial_revision != 0) plan->split_revision = document->partial_revision;
}

void undo_range_plan(struct undo_range *range, struct undo_plan *plan, uint64_t clock_ms) {
  *plan = (struct undo_plan){0};
  if (range->documents.n > 0)
    qsort(range->documents.data, count_documents(range), sizeof(struct document *), compare_pointers);
  for (size_t i = 0; i < range->drops.n; i++) {
    struct drop *drop = queue_at(&range->drops, i);
    undo_timeline_cancel(&drop->timeline, range->rules);
    drop->is_undone = undo_timeline_is_cancelled(&drop->timeline, range->rules, 1);
  }
  for (size_t i = 0; i < count_documents(range); i++) {
    struct document *document = document_at(range, i);
    follow_drops(range, document);
    merge_timeline(range, document);
    adapt_wanted(range, document);
    struct transaction *root = find_root(range, document);
    if (root != NULL) add_to_group(root, document, verdict_of(range, document, clock_ms));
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
