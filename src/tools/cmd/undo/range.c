#include "cmd/undo/range.h"

#include "base/memory.h"
#include "cmd/undo/fields.h"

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

/* A document that the mistake has written. */
struct document {
  struct undo_name name;
  size_t transaction;           /* the position of a transaction of the mistake that has written it, or 0 */
  uint64_t partial_revision;    /* such a transaction that also writes outside the subject, or 0 */
  struct store_record *base;    /* a reference to the version that holds `name`, and `wanted` unless merged */
  struct store_record *current; /* a reference, or NULL */
  struct undo_version wanted;
  char *merged;     /* the wanted body if no version has it; owned */
  char *conflict;   /* why a part of the mistake stays, or NULL; owned */
  bool is_selected; /* --where matches it */
  bool has_later_write;
  bool is_all_in_bulk; /* only bulk changes of the range have written it, and those take no lock */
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
  enum { DOCUMENT_BYTES = 296 };
  return DOCUMENT_BYTES + document->name.id.n +
         (document->base != document->current ? document->base->body_bytes : 0) +
         (document->merged != NULL ? document->wanted.body.n : 0) +
         (document->conflict != NULL ? strlen(document->conflict) : 0);
}

static void set_current(struct document *document, struct store_record *record) {
  if (record != NULL) store_record_ref(record);
  store_record_unref(document->current);
  document->current = record;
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

/* Merges a write that is no part of the mistake into the wanted version. `record` is NULL for a deletion. */
static void keep_write(const struct undo_range *range, struct document *document, struct store_record *record,
                       bool is_expiry) {
  const struct undo_version wanted = document->wanted, old = undo_version_of(document->current),
                            new = undo_version_of(record);
  const bool has_wanted_deadline = undo_has_deadline(wanted.expires_ms, old.expires_ms);
  const bool is_settled = slice_equal(wanted.body, old.body) || slice_equal(wanted.body, new.body);
  struct bytes merged = {0};
  bool is_merged = false;
  document->has_later_write = true;

  if (record == NULL) {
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
    want(document, record);
    return;
  }
  const uint64_t expires_ms = merge_deadlines(document, old.expires_ms, new.expires_ms);
  if (!is_settled && undo_is_json(range->rules, wanted.body) && undo_is_json(range->rules, old.body) &&
      undo_is_json(range->rules, new.body))
    is_merged = fields_merge(wanted.body, old.body, new.body, &merged,
                             &(struct field_visitor){add_field_conflict, document});
  else if (!is_settled)
    add_document_conflict(document, "it was changed since, and a version of it is not valid JSON");
  want(document, record);
  document->wanted.expires_ms = expires_ms;
  if (is_merged) {
    document->merged = memory_strndup(bytes_text(&merged), merged.n);
    document->wanted.body = (struct slice){document->merged, merged.n};
  }
  bytes_close(&merged);
}

static void count_field(void *n, struct slice path, struct slice from, struct slice to) {
  (void)path, (void)from, (void)to;
  ++*(size_t *)n;
}

static size_t count_differences(const struct undo_range *range, struct slice wanted,
                                const struct store_record *record) {
  const struct slice body = undo_version_of(record).body;
  size_t n = 0;
  if (slice_equal(wanted, body)) return 0;
  if (wanted.at == NULL || body.at == NULL || !undo_is_json(range->rules, wanted) ||
      !undo_is_json(range->rules, body))
    return 1;
  fields_compare(wanted, body, &(struct field_visitor){count_field, &n});
  return n;
}

enum author { BY_MISTAKE, BY_EXPIRY, BY_UNDO, BY_OTHER };

static void follow_write(struct undo_range *range, struct document *document, struct store_record *record,
                         enum author author) {
  range->visitor.held_bytes -= memory_of(document);
  if (author != BY_MISTAKE && document->is_selected) {
    /* A later transfer may bring an account to its old balance by chance. Taking back only the other half of
     * the mistake would then change the sum. */
    const bool is_watched = document->transaction != 0 && author == BY_OTHER;
    const size_t owed_n = is_watched ? count_differences(range, document->wanted.body, document->current) : 0;
    keep_write(range, document, record, author == BY_EXPIRY);
    if (owed_n > 0 && document->conflict == NULL &&
        count_differences(range, document->wanted.body, record) < owed_n)
      add_document_conflict(document, "another write has set it back since");
  }
  set_current(document, record);
  if (!document->is_selected) want(document, record);
  range->visitor.held_bytes += memory_of(document);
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
  want(document, change->previous);
  if (tsearch(document, &range->tree, compare_documents) == NULL) memory_exhausted();
  bytes_append(&range->documents, &document, sizeof(struct document *));
  range->visitor.held_bytes += memory_of(document);
  return document;
}

static bool is_in_range(const struct undo_range *range, const struct past_change *change) {
  return change->revision <= range->until && change->kind != PAST_EXPIRED;
}

static bool has_chosen_origin(const struct undo_range *range, const struct command_origin *origin) {
  if (range->change != NULL) return origin_is_same_change(origin, range->change);
  return range->rules->token == NULL || slice_is(past_token_of(origin), range->rules->token);
}

static enum author author_of_other_write(const struct past_change *change) {
  if (change->kind == PAST_EXPIRED) return BY_EXPIRY;
  if (change->origin.kind == ORIGIN_UNDO || change->origin.kind == ORIGIN_UNDO_TRANSACTION) return BY_UNDO;
  return BY_OTHER;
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
  range->unnamed_n += is_in_range(range, change) && change->origin.kind == ORIGIN_NONE;

  const struct document key = {.name = {change->collection, change->id}};
  struct document *const *found = tfind(&key, &range->tree, compare_documents);
  if (!is_chosen || (range->rules->only_bulk && !is_bulk)) {
    if (found != NULL) follow_write(range, *found, change->record, author_of_other_write(change));
    return;
  }
  struct document *document = found != NULL ? *found : add_document(range, change);
  range->mistakes_n++;
  if (!change->is_bulk && !change->continues_bulk && !is_last) document->is_all_in_bulk = false;
  if (change->is_partial) document->partial_revision = change->revision;
  if (past_is_atomic(change->origin.kind) && change->operations_n > 1 && !range->rules->split_transactions)
    join_transaction(range, document, change->revision);
  follow_write(range, document, change->record, BY_MISTAKE);
}

/* A later drop would also have deleted the documents that the mistake has deleted before. */
static void visit_drop(struct undo_range *range, const struct past_change *change) {
  if (is_in_range(range, change) && has_chosen_origin(range, &change->origin)) return;
  for (size_t i = 0; i < count_documents(range); i++) {
    struct document *document = document_at(range, i);
    if (document->wanted.body.at != NULL && slice_equal(document->name.collection, change->collection))
      follow_write(range, document, NULL, BY_OTHER);
  }
}

/* After a gap in the history, all that has happened to a document in it counts as one write. */
static void bridge_gap(struct undo_range *range, const struct past_change *change) {
  for (size_t i = 0; i < count_documents(range); i++) {
    struct document *document = document_at(range, i);
    struct store_record *record = store_get(change->store, document->name.collection, document->name.id);
    if (record != NULL ? record->revision >= range->missing_revision : document->current != NULL)
      follow_write(range, document, record, BY_OTHER);
  }
  range->missing_revision = 0;
}

static void visit_change(void *argument, const struct past_change *change) {
  struct undo_range *range = argument;
  range->has_subject = range->has_subject || change->documents > 0;
  if (change->store != NULL && change->revision <= range->until) {
    range->clock_revision = change->revision;
    range->clock_ms = store_clock_ms(change->store);
  }
  if (change->kind <= PAST_EXPIRED && !collection_is_hidden(change->collection)) visit_write(range, change);
  if (change->kind == PAST_DROPPED) visit_drop(range, change);
  if (change->kind == PAST_UNKNOWN && range->missing_revision == 0)
    range->missing_revision = change->revision;
  if (change->kind == PAST_EXISTED && range->missing_revision > range->until) bridge_gap(range, change);
}

int undo_range_follow(struct undo_range *range, struct past *past, const struct past_subject *subject,
                      struct disk_fault *fault) {
  if (range->rules->only_bulk) {
    struct bulk_search search = {.range = range};
    const struct past_visitor visitor = {
        .change = search_bulk, .argument = &search, .wants_versions = true, .bodies = range->collections};
    const int error = past_visit_changes(past, subject, range->to, range->until, &visitor, fault);
    if (error != 0) return error;
    range->bulk_end = best_end(&search).revision;
  }
  return past_visit_changes(past, subject, range->to, past_newest(past), undo_range_visitor(range), fault);
}

const struct past_visitor *undo_range_visitor(struct undo_range *range) {
  range->visitor = (struct past_visitor){
      .change = visit_change, .argument = range, .wants_versions = true, .bodies = range->collections};
  range->transactions = QUEUE_OF(struct transaction);
  return &range->visitor;
}

/* ---- The plan ---- */

/* The plan for one document, without regard to its transaction. */
struct verdict {
  struct undo_write write;
  enum undo_action action; /* UNDO_KEEP_LATER if a conflict leaves nothing else to do */
  const char *conflict;    /* why a part of the mistake stays, or NULL */
};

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
  for (size_t i = 0; i < count_documents(range); i++) {
    const struct document *document = document_at(range, i);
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
  free(document->merged);
  free(document->conflict);
  free(document);
}

void undo_range_close(struct undo_range *range) {
  tdestroy(range->tree, free_document);
  bytes_close(&range->documents);
  for (size_t i = 1; i <= range->transactions.n; i++) free(transaction_at(range, i)->obstacle);
  queue_close(&range->transactions);
  *range = (struct undo_range){0};
}
