#include "cmd/undo/range.h"

#include "base/memory.h"
#include "cmd/undo/document.h"

#include <assert.h>
#include <sodium.h>
#include <stdlib.h>

/* A transaction of the mistake. Those that share documents are one set of a union-find structure. */
struct transaction {
  struct undo_group group;
  size_t parent; /* a position in range->transactions, from 1; a root has its own */
  /* The plan sets these in the root. */
  char *obstacle; /* why the group stays, or NULL; owned */
  bool is_split;  /* the user's choices leave one of its documents out */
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
  return range->documents.n / sizeof(struct undo_document *);
}

static struct undo_document *document_at(const struct undo_range *range, size_t i) {
  return ((struct undo_document **)(void *)range->documents.data)[i];
}

static int compare_documents(const void *a, const void *b) {
  return undo_compare_names(&((const struct undo_document *)a)->name,
                            &((const struct undo_document *)b)->name);
}

static int compare_pointers(const void *a, const void *b) {
  return compare_documents(*(struct undo_document *const *)a, *(struct undo_document *const *)b);
}

/* Clients choose the names, so the hash has a secret key. */
static uint64_t hash_name(const struct undo_range *range, struct undo_name name) {
  _Static_assert(JSON_SEED_BYTES == crypto_shorthash_KEYBYTES, "the seed serves as the key");
  uint64_t of_collection, of_id;
  crypto_shorthash((uint8_t *)&of_collection, (const uint8_t *)name.collection.at, name.collection.n,
                   range->rules->seed);
  crypto_shorthash((uint8_t *)&of_id, (const uint8_t *)name.id.at, name.id.n, range->rules->seed);
  return 3 * of_collection + of_id;
}

/* Returns a revision after which no undo in the history writes the document. */
static uint64_t last_undo_of(const struct undo_range *range, struct undo_name name) {
  return range->knows_undos ? past_last_undo(&range->undos, name.collection, name.id) : UINT64_MAX;
}

/* These two count the document's memory anew, for the replay's limit. */
static void follow_write(struct undo_range *range, struct undo_document *document,
                         struct store_record *stored, enum undo_author author,
                         const struct undo_intent *intent, uint64_t revision) {
  range->visitor.held_bytes -= undo_document_memory(document);
  undo_document_follow(range->rules, document, stored, author, intent, revision,
                       last_undo_of(range, document->name));
  range->visitor.held_bytes += undo_document_memory(document);
}

static void follow_filling(struct undo_range *range, struct undo_document *document,
                           const struct past_change *change) {
  range->visitor.held_bytes -= undo_document_memory(document);
  undo_document_follow_filling(range->rules, document, change, last_undo_of(range, document->name));
  range->visitor.held_bytes += undo_document_memory(document);
}

/* ---- Drops ---- */

/* A drop concerns one collection, and a mistake may have written very many. */
struct collection {
  ARRAY_OF(struct undo_document *) documents;
  ARRAY_OF(size_t) drops; /* their positions in range->drops */
  char name[];            /* with a NUL */
};

static uint64_t hash_collection(const struct undo_range *range, struct slice name) {
  return hash_name(range, (struct undo_name){name, slice_of("")});
}

static struct collection *find_collection(const struct undo_range *range, struct slice name) {
  if (range->collections.n == 0) return NULL;
  HASH_FOR_EACH (struct hash_link, link, &range->collections, hash_collection(range, name))
    if (slice_is(name, ((struct collection *)link->item)->name)) return link->item;
  return NULL;
}

static void collect_new_documents(struct undo_range *range) {
  for (; range->collected_n < count_documents(range); range->collected_n++) {
    struct undo_document *document = document_at(range, range->collected_n);
    const struct slice name = document->name.collection;
    struct collection *collection = find_collection(range, name);
    if (collection == NULL) {
      collection = memory_zalloc(sizeof *collection + name.n + 1);
      memcpy(collection->name, name.at, name.n);
      hash_table_link(&range->collections, hash_collection(range, name), collection);
    }
    *ARRAY_PUSH(collection->documents) = document;
  }
}

static void close_collections(struct undo_range *range) {
  for (size_t i = 0; i < range->collections.capacity; i++) {
    const struct hash_link *link = hash_table_at(&range->collections, i, HASH_LAYOUT(struct hash_link));
    if (link == NULL) continue;
    struct collection *collection = link->item;
    ARRAY_CLOSE(collection->documents);
    ARRAY_CLOSE(collection->drops);
    free(collection);
  }
  hash_table_close(&range->collections);
  range->collected_n = 0;
}

static void add_drop_step(const struct undo_range *range, struct drop *drop, struct store_record *stored,
                          enum undo_author author) {
  struct store_record *record = undo_tables_complete(range->rules->tables, stored);
  undo_timeline_add(&drop->timeline, record, author, NULL);
  store_record_unref(record);
}

/* If the document is missing, counts each later drop of its collection as another client's deletion of it.
 * Without the mistake, that drop would have deleted it, so the undo must not bring it back. A drop that was
 * undone does not count. */
static void apply_later_drops(struct undo_range *range, struct undo_document *document) {
  const struct collection *collection = find_collection(range, document->name.collection);
  for (size_t i = 0; collection != NULL && i < collection->drops.n && document->current == NULL; i++) {
    const struct drop *drop = queue_at(&range->drops, collection->drops.at[i]);
    if (!drop->is_undone && drop->revision > document->revision)
      follow_write(range, document, NULL, BY_OTHER, NULL, drop->revision);
  }
}

/* Returns true if a document of the mistake was already missing when its collection was dropped. */
static bool drop_misses_document(const struct collection *collection, const struct past_change *drop) {
  for (size_t i = 0; i < collection->documents.n; i++) {
    const struct undo_document *document = collection->documents.at[i];
    if (document->current == NULL && document->revision != drop->revision) return true;
  }
  return false;
}

/* Remembers a drop that is no part of the mistake, if it would have deleted a document that the undo may
 * restore. */
static void add_drop(struct undo_range *range, const struct past_change *change) {
  collect_new_documents(range);
  struct collection *collection = find_collection(range, change->collection);
  if (collection == NULL || !drop_misses_document(collection, change)) return;
  *ARRAY_PUSH(collection->drops) = range->drops.n;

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
  const struct collection *collection = find_collection(range, name.collection);
  if (collection == NULL || change->revision > last_undo_of(range, name)) return;
  for (size_t i = 0; i < collection->drops.n; i++) {
    struct drop *drop = queue_at(&range->drops, collection->drops.at[i]);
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
static struct transaction *find_root(const struct undo_range *range, const struct undo_document *document) {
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
static void join_transaction(struct undo_range *range, struct undo_document *document, uint64_t revision) {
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

/* Begins to follow a document at the mistake's first write of it. */
static struct undo_document *add_document(struct undo_range *range, const struct past_change *change) {
  struct undo_document *document = undo_document_new(range->rules, change);
  hash_table_link(&range->by_name, hash_name(range, document->name), document);
  bytes_append(&range->documents, &document, sizeof(struct undo_document *));
  range->visitor.held_bytes += undo_document_memory(document);
  return document;
}

static void count_unnamed(struct undo_range *range, const struct past_change *change) {
  if (mistake_spans(range->mistake, change) && change->origin.kind == ORIGIN_NONE)
    range->unnamed_n += change->documents;
}

static struct undo_document *find_document(const struct undo_range *range, const struct past_change *change) {
  const struct undo_name name = {change->collection, change->id};
  HASH_FOR_EACH (struct hash_link, link, &range->by_name, hash_name(range, name)) {
    struct undo_document *document = link->item;
    if (undo_compare_names(&document->name, &name) == 0) return document;
  }
  return NULL;
}

/* Takes one write that the undo is to take back. */
static void follow_mistake(struct undo_range *range, struct undo_document *document,
                           const struct past_change *change) {
  range->mistakes_n++;
  document->is_only_filled = false;
  /* An ordinary write may have taken a lock, so the plan will leave the document alone if it expires. */
  if (!change->is_bulk) document->is_all_in_bulk = false;

  /* A transaction is taken back whole, unless the user allows otherwise. If it also writes outside the chosen
   * collection or document, the plan will warn of that. */
  if (change->is_partial) document->partial_revision = change->revision;
  if (past_is_atomic(change->origin.kind) && change->operations_n > 1) {
    document->is_in_transaction = true;
    if (!range->rules->split_transactions) join_transaction(range, document, change->revision);
  }

  /* A document that the mistake has created has no old values. */
  if (document->is_selected && document->wanted.body.at != NULL)
    undo_tables_note_lost_values(range->rules->tables, change->previous, change->record);

  /* The mistake may itself be an undo. */
  const bool is_undo = is_by_undo(undo_author_of(change));
  if (is_undo) range->takes_back_undo = true;
  follow_write(range, document, change->record, is_undo ? BY_MISTAKEN_UNDO : BY_MISTAKE, NULL,
               change->revision);
}

/* Takes a filling in a collection whose schemas are taken back. One that only renames changes nothing. */
static void follow_reversed_filling(struct undo_range *range, const struct undo_reversal *reversal,
                                    const struct past_change *change) {
  const struct reversed_schema *table = undo_reversal_at(reversal, change->revision);
  /* After its first count, the undo may fill the table itself. The reversal does not know that schema. */
  const bool is_of_later_schema =
      change->origin.kind == ORIGIN_FILL && change->origin.since > reversal->last_revision;
  const bool is_mistake =
      table != NULL &&
      (table->repeats_loss || (table->revision <= reversal->last_revision && !is_of_later_schema));
  struct undo_document *document = find_document(range, change);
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
  follow_write(range, document, change->record, is_mistake ? BY_MISTAKE : BY_FILLING, NULL, change->revision);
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
  /* The counts are for warnings. */
  if (mistake_has_author(range->mistake, change)) {
    if (past_is_bulk_change(change))
      range->bulk_n++;
    else
      range->others_n++;
  }
  /* A drop may not report all its deletions, so it is counted later, as a whole. */
  if (!change->is_drop) count_unnamed(range, change);

  const struct undo_reversal *reversal = undo_tables_reversal(range->rules->tables, change->collection);
  if (reversal != NULL && change->origin.kind == ORIGIN_FILL) {
    follow_reversed_filling(range, reversal, change);
    return;
  }
  if (reversal != NULL) follow_early_filling(range, reversal, *change);

  /* Any other filling is neither a mistake nor another client's write. */
  struct undo_document *followed = find_document(range, change);
  if (change->origin.kind == ORIGIN_FILL) {
    if (followed != NULL) follow_filling(range, followed, change);
    return;
  }

  /* Drops that came while the document was missing take effect before this write. They do not before an undo,
   * which may be bringing the document back. */
  const enum undo_author author = undo_author_of(change);
  follow_drop_samples(range, change);
  if (followed != NULL && !is_by_undo(author)) apply_later_drops(range, followed);

  const bool is_mistake = mistake_has_write(range->mistake, change);
  const struct undo_intent intent = undo_intent_of(&range->earlier_undos, change, is_mistake);
  if (is_mistake)
    follow_mistake(range, followed != NULL ? followed : add_document(range, change), change);
  else if (followed != NULL)
    follow_write(range, followed, change->record, author, &intent, change->revision);
}

/* After a gap in the history, all that has happened to a document in it counts as one write. */
static void bridge_gap(struct undo_range *range, const struct past_change *change) {
  for (size_t i = 0; i < count_documents(range); i++) {
    struct undo_document *document = document_at(range, i);
    struct store_record *record = store_get(change->store, document->name.collection, document->name.id);
    /* The store is the state behind the gap, which begins at `missing_revision`. */
    const bool was_written = record != NULL && record->revision >= range->missing_revision;
    const bool was_deleted = record == NULL && document->current != NULL;
    if (was_written || was_deleted) follow_write(range, document, record, BY_OTHER, NULL, change->revision);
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
  if (change->store != NULL && change->revision <= mistake_last_write(range->mistake)) {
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
    if (!mistake_has_write(range->mistake, change)) add_drop(range, change);
    break;
  case PAST_UNKNOWN:
    /* A gap in the history begins. The undo fails unless it is bridged. */
    if (range->missing_revision == 0) range->missing_revision = change->revision;
    break;
  case PAST_EXISTED:
    /* This is the whole state, at the start or behind a gap. Only a gap after the mistake can be bridged. */
    if (range->rules->tables != NULL) add_schemas(range->rules->tables, change->store);
    if (range->missing_revision > mistake_last_write(range->mistake)) bridge_gap(range, change);
    break;
  case PAST_SETTING:
    break;
  }
}

int undo_range_follow(struct undo_range *range, struct past *past, struct disk_fault *fault) {
  const struct mistake *mistake = range->mistake;

  /* Find the documents that the mistake writes, so that the replay need hold only those. If the history lacks
   * a part of the mistake, the caller learns that from `missing_revision`. */
  range->selection = (struct past_selection){.subject = &mistake->subject,
                                             .since = mistake->to,
                                             .until = mistake_last_write(mistake),
                                             .change = mistake_origin(mistake),
                                             .token = mistake->token};
  if (range->has_fillings) {
    range->selection.fillings_since = mistake->declarations_since;
    range->selection.fillings_until = mistake->declarations_until;
  }
  past_select(past, &range->selection);
  if (range->selection.read_until < range->selection.until) {
    range->missing_revision = range->selection.read_until + 1;
    return 0;
  }

  /* The replay continues to the newest revision, since later writes must stay. Knowing the earlier undos
   * beforehand saves memory: only their documents need timelines. */
  const uint64_t since = past_selection_since(&range->selection);
  past_find_undos(past, since, &range->undos);
  range->knows_undos = true;
  return past_visit_changes(past, &mistake->subject, since, past_newest(past), undo_range_visitor(range),
                            fault);
}

const struct past_visitor *undo_range_visitor(struct undo_range *range) {
  range->visitor = (struct past_visitor){.change = visit_change,
                                         .argument = range,
                                         .wants_versions = true,
                                         .selection = &range->selection,
                                         .held_bytes = range->undos.capacity * sizeof *range->undos.writes +
                                                       range->selection.names.capacity * sizeof(uint32_t)};
  range->earlier_undos =
      (struct earlier_undos){.mistake = undone_writes_of(range->mistake), .own_change = range->own_change};
  earlier_undos_find_taken_back(&range->earlier_undos, &range->undos);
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

/* Decides what the undo would do with one document if no transaction tied it to others. */
static struct verdict verdict_of(const struct undo_range *range, const struct undo_document *document,
                                 uint64_t clock_ms) {
  const struct undo_write write = {.name = document->name,
                                   .wanted = document->wanted,
                                   .now = document->current,
                                   .sums = document->later,
                                   .is_correction = document->is_patched,
                                   .omits_defaults = document->omits_defaults};
  /* Documents that expire are spared because they may be locks, but a bulk change takes no lock. */
  struct undo_rules rules = *range->rules;
  rules.include_expiring |= document->is_all_in_bulk;
  const enum undo_action action = undo_choose_action(&write, &rules, clock_ms);

  /* A client has written a possible lock since the user has confirmed the undo. Only declarations must have
   * all their documents back. */
  if (range->own_change != 0 && !range->mistake->has_declarations && undo_action_writes(action) &&
      write.now != NULL && write.now->expires)
    return (struct verdict){write, UNDO_KEEP_LATER, "it expires, and was left when the undo first tried it"};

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
static void judge_for_group(struct transaction *root, const struct undo_document *document,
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
static void plan_document(struct undo_plan *plan, struct transaction *root,
                          const struct undo_document *document, struct verdict verdict) {
  const struct undo_name name = document->name;
  if (document->is_id_reused && document->current != NULL) *ARRAY_PUSH(plan->reused_ids) = name;
  if (document->keeps_repeated) plan->repeated_n++;
  if (document->is_in_transaction) plan->has_transactions = true;
  if (document->may_be_corrected) {
    const char *reason = document->is_in_transaction ? "a later increment cancels the mistake's amount, so "
                                                       "its whole transaction may be corrected already"
                                                     : "a later increment cancels the mistake's amount";
    undo_plan_note(plan, UNDO_MAYBE_CORRECTED, (struct undo_note){name, reason});
  }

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

  /* If the undo writes the document, show its subtractions, and warn if only a part of a transaction is
   * taken back. */
  if (!undo_action_writes(verdict.action)) return;
  if (document->subtractions != NULL)
    undo_plan_note(plan, UNDO_SUBTRACTIONS, (struct undo_note){name, document->subtractions});
  if (root != NULL && root->is_split) plan->split_revision = root->group.revision;
  if (document->partial_revision != 0) plan->split_revision = document->partial_revision;
}

/* A drop and most bulk changes write in the order of names. */
static bool are_documents_sorted(const struct undo_range *range) {
  for (size_t i = 1; i < count_documents(range); i++)
    if (compare_documents(document_at(range, i - 1), document_at(range, i)) > 0) return false;
  return true;
}

/* Turns the documents that the replay has followed into the undo's plan, in the order of their names. */
void undo_range_plan(struct undo_range *range, struct undo_plan *plan, uint64_t clock_ms) {
  *plan = (struct undo_plan){0};
  if (!are_documents_sorted(range))
    qsort(range->documents.data, count_documents(range), sizeof(struct undo_document *), compare_pointers);

  /* A later drop was undone if its deletion of the sample document, which is step 1, is cancelled. */
  for (size_t i = 0; i < range->drops.n; i++) {
    struct drop *drop = queue_at(&range->drops, i);
    undo_timeline_cancel(&drop->timeline, range->rules);
    drop->is_undone = undo_timeline_is_cancelled(&drop->timeline, range->rules, 1);
  }

  /* Finish each wanted version. One document can keep its whole transaction from being taken back, so all
   * are judged before any is planned. */
  for (size_t i = 0; i < count_documents(range); i++) {
    struct undo_document *document = document_at(range, i);
    apply_later_drops(range, document);
    undo_document_finish(range->rules, document);
    struct transaction *root = find_root(range, document);
    if (root != NULL) judge_for_group(root, document, verdict_of(range, document, clock_ms));
  }
  for (size_t i = 0; i < count_documents(range); i++) {
    const struct undo_document *document = document_at(range, i);
    if (document->is_selected)
      plan_document(plan, find_root(range, document), document, verdict_of(range, document, clock_ms));
  }
  undo_plan_order(plan);
}

void undo_range_close(struct undo_range *range) {
  for (size_t i = 0; i < count_documents(range); i++) undo_document_free(document_at(range, i));
  hash_table_close(&range->by_name);
  bytes_close(&range->documents);
  for (size_t i = 1; i <= range->transactions.n; i++) free(transaction_at(range, i)->obstacle);
  queue_close(&range->transactions);
  for (size_t i = 0; i < range->drops.n; i++)
    undo_timeline_close(&((struct drop *)queue_at(&range->drops, i))->timeline);
  queue_close(&range->drops);
  close_collections(range);
  store_record_unref(range->last_deleted);
  hash_table_close(&range->selection.names);
  past_undos_close(&range->undos);
  earlier_undos_close(&range->earlier_undos);
  *range = (struct undo_range){0};
}
