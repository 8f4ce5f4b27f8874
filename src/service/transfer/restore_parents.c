#include "transfer/restore_parents.h"

#include "api/access.h"
#include "api/outcomes.h"
#include "references/parents.h"
#include "references/unapplied.h"
#include "transfer/restore_references.h"
#include "json/equality.h"

enum {
  HELD_CHILDREN_BYTES_MAX = 64 * 1024 * 1024,
  ROUNDS_MAX = 16,
  LOOKUP_UNITS = 128,             /* of one parent */
  EQUALITY_BYTES_MAX = 16 * 1024, /* longer rows are equal only if their bytes are */
  BLOCK_ROWS = 64,
  ANCESTORS_BYTES_MAX = 16 * 1024 * 1024, /* that one search reads, since it takes a single step */
  ANCESTOR_BYTES_MIN = 1024,              /* a shorter document counts as so long */
  LONG_SEARCH_BYTES = 16 * 1024,
};

#define IF_SAME "If the ids name the same rows, use same_ids=true."

struct serial_table {
  uint64_t hash; /* of its name */
};

/* Serial ids are dense, so an entry has a bit for each of BLOCK_ROWS ids. */
struct row_block {
  uint64_t hash;
  uint64_t same; /* the stored row is the backup's: it was found equal, or this restore has stored it */
  uint64_t seen; /* the backup's row has come */
};

struct descent {
  uint64_t hash; /* of the collection's name */
  bool is_from_serial_table;
};

/* Whether a stored document is the one that the backup's children mean. */
enum identity {
  IDENTITY_SAME,
  IDENTITY_OPEN, /* a row of the backup may still come */
  IDENTITY_OTHER,
  IDENTITY_HIDDEN,   /* the token may not read a document that decides it */
  IDENTITY_TOO_DEEP, /* its ancestors have more than ANCESTORS_BYTES_MAX */
};

struct search_result {
  uint64_t hash; /* of the document whose ancestors were searched */
  enum identity identity;
};
#define SEARCHES HASH_LAYOUT(struct search_result)

enum fate {
  FATE_UNKNOWN, /* children wait for the document, but it has not been held */
  FATE_HELD,    /* it is held, or is being tried again */
  FATE_STORED,  /* in a dry run: it would be */
  FATE_LOST,    /* it is rejected, or waits for a parent that is lost */
};

struct document_fate {
  uint64_t hash;
  uint32_t first_child; /* as `next` in struct awaiting_child */
  enum fate state;
  bool is_in_forecast;
};
#define FATES HASH_LAYOUT(struct document_fate)

void restore_parents_init(struct restore_parents *p) {
  *p = (struct restore_parents){.of_backup = reference_set_new(),
                                .waived = reference_set_new(),
                                .held = QUEUE_OF(struct postponed_document),
                                .due = QUEUE_OF(struct postponed_document)};
}

void restore_parents_close(struct restore_parents *p) {
  while (p->due.n > 0) restore_parents_drop_due(p);
  for (size_t i = 0; i < p->held.n; i++) postponed_document_close(queue_at(&p->held, i));
  queue_close(&p->held);
  queue_close(&p->due);
  reference_set_release(p->of_backup);
  reference_set_release(p->waived);
  hash_table_close(&p->serial_tables);
  hash_table_close(&p->compared_rows);
  hash_table_close(&p->descents);
  hash_table_close(&p->searches);
  hash_table_close(&p->fates);
  unique_forecast_clear(&p->forecast);
  ARRAY_CLOSE(p->children);
  ARRAY_CLOSE(p->awaited);
  bytes_close(&p->id);
}

size_t restore_parents_memory_bytes(const struct restore_parents *p) {
  return p->held_bytes + ARRAY_BYTES(p->children) + p->fates.capacity * sizeof(struct document_fate) +
         p->compared_rows.capacity * sizeof(struct row_block) +
         p->serial_tables.capacity * sizeof(struct serial_table) +
         p->descents.capacity * sizeof(struct descent) + p->searches.capacity * sizeof(struct search_result) +
         unique_forecast_memory_bytes(&p->forecast);
}

/* ---- The backup's declarations ---- */

static uint64_t collection_hash(const struct exchange *x, struct slice collection) {
  return document_hash(x->api, collection, (struct slice){0});
}

static void take_references(struct restore_parents *p, const struct exchange *x,
                            const struct backup_line *line) {
  /* An invalid line ends the restore, unless its collection is left out. */
  if (line->value.n > REFERENCES_TEXT_BYTES_MAX || references_all(p->of_backup).n >= REFERENCES_MAX) return;
  x->call->units += line->value.n;
  if (!reference_set_read(p->of_backup, line->collection, line->value)) return;

  /* This is decided before the documents, since the restore itself makes references unverified. */
  const struct reference_list list = references_from(p->of_backup, line->collection);
  for (size_t i = 0; i < list.n; i++) {
    const struct reference *restored = list.at[i];
    const struct reference *current =
        references_find(replica_newest_references(x->replica), restored->collection, restored->field);
    if (current == NULL) continue;
    const bool had_orphans = current->is_unverified && restored->is_unverified;
    const bool gets_other_parents = p->replaces && !slice_equal(current->to, restored->to);
    if (had_orphans || gets_other_parents) reference_set_put(p->waived, current);
  }
}

void restore_parents_take_declaration(struct restore_parents *p, const struct exchange *x,
                                      const struct backup_line *line) {
  if (!collection_name_is_valid(line->collection)) return;
  hash_table_close(&p->descents);
  if (line->kind == BACKUP_REFERENCES) take_references(p, x, line);
  if (line->kind == BACKUP_COUNTER || line->schema.is_serial)
    hash_table_find_or_add(&p->serial_tables, collection_hash(x, line->collection),
                           HASH_LAYOUT(struct serial_table));
}

/* ---- The rows of serial tables ---- */

/* Either side may lack a declaration: an application that starts on a new cluster makes them one by one. */
static bool has_serial_parents(const struct restore_parents *p, const struct exchange *x,
                               struct slice collection) {
  if (!collection_is_referenced(x, collection) && references_to(p->of_backup, collection).n == 0)
    return false;
  return store_has_counter(replica_store(x->replica), collection) ||
         stored_schema_parse(replica_newest_schema(x->replica, collection).body).is_serial ||
         hash_table_find(&p->serial_tables, collection_hash(x, collection),
                         HASH_LAYOUT(struct serial_table)) != NULL;
}

bool restore_parents_compares(const struct restore_parents *p, const struct exchange *x,
                              struct slice collection) {
  /* A made-up backup must not let a token test guesses about rows that it may not read. */
  return p->compares_rows && has_serial_parents(p, x, collection) && access_sees(x, collection);
}

struct row_place {
  uint64_t hash; /* of its block */
  uint64_t bit;  /* 0 if its id is no serial id, as that of a row from before the table may be */
};

static struct row_place place_of_row(const struct exchange *x, struct slice collection, struct slice id) {
  uint64_t number;
  if (!slice_to_u64(id, &number) || (id.n > 1 && id.at[0] == '0')) return (struct row_place){0};
  const uint64_t block = number / BLOCK_ROWS;
  return (struct row_place){
      document_hash(x->api, collection, (struct slice){(const char *)&block, sizeof block}),
      UINT64_C(1) << number % BLOCK_ROWS};
}

static void note_row(struct restore_parents *p, struct row_place place, bool is_same) {
  if (place.bit == 0) return;
  struct row_block *block =
      hash_table_find_or_add(&p->compared_rows, place.hash, HASH_LAYOUT(struct row_block));
  block->seen |= place.bit;
  if (is_same) block->same |= place.bit;
}

static bool documents_are_equal(const struct exchange *x, struct slice a, struct slice b) {
  if (slice_equal(a, b)) return true;
  if (a.n > EQUALITY_BYTES_MAX || b.n > EQUALITY_BYTES_MAX) return false;

  /* An application that writes a row again may change the order of its fields, or its white space. */
  struct json_equality *equality = json_equality_new();
  size_t budget = SIZE_MAX;
  bool is_equal = false;
  json_equality_begin(equality, json_trim(a), json_trim(b));
  while (!json_equality_step(equality, &budget, &is_equal)) continue;
  json_equality_free(equality);
  x->call->units += SIZE_MAX - budget;
  return is_equal;
}

/* A table may have renamed or removed a field on which only the backup has a reference. The stored row then
 * does not show its parent. */
static bool shows_its_parents(const struct restore_parents *p, const struct exchange *x,
                              const struct store_record *stored, struct slice in_backup) {
  const struct reference_list restored = references_from(p->of_backup, store_record_collection(stored));
  for (size_t i = 0; i < restored.n; i++) {
    const struct reference *r = restored.at[i];
    x->call->units += in_backup.n;
    if (reference_find_value(r, in_backup).at == NULL ||
        reference_find_value(r, store_record_body(stored)).at != NULL)
      continue;

    /* The cluster's own reference has moved with its field. */
    const struct reference_list current =
        references_from(replica_newest_references(x->replica), r->collection);
    bool has_moved = false;
    for (size_t k = 0; k < current.n; k++)
      has_moved |= slice_equal(current.at[k]->to, r->to) &&
                   references_find(p->of_backup, r->collection, current.at[k]->field) == NULL;
    if (!has_moved) return false;
  }
  return true;
}

void restore_parents_compare(struct restore_parents *p, const struct exchange *x,
                             const struct store_record *stored, struct slice in_backup,
                             struct slice completed) {
  const bool is_same = documents_are_equal(x, completed, store_record_body(stored)) &&
                       (slice_equal(in_backup, completed) || shows_its_parents(p, x, stored, in_backup));
  note_row(p, place_of_row(x, store_record_collection(stored), store_record_id(stored)), is_same);
}

static bool has_fate(const struct restore_parents *p, uint64_t hash, enum fate state) {
  const struct document_fate *fate = hash_table_find(&p->fates, hash, FATES);
  return fate != NULL && fate->state == state;
}

/* Before the rounds, any parent may be in a later line, or on its way through the log. */
static bool may_still_come(const struct restore_parents *p, uint64_t hash) {
  return p->rounds == 0 || has_fate(p, hash, FATE_HELD);
}

/* Judges a stored document by itself. Only a serial id can have been given to another row. */
static enum identity identity_of_row(const struct restore_parents *p, const struct exchange *x,
                                     struct slice collection, struct slice id, uint64_t hash) {
  if (!has_serial_parents(p, x, collection)) return IDENTITY_SAME;
  const struct row_place place = place_of_row(x, collection, id);
  if (place.bit == 0) return IDENTITY_SAME;
  if (!access_sees(x, collection)) return IDENTITY_HIDDEN;

  const struct row_block *block =
      hash_table_find(&p->compared_rows, place.hash, HASH_LAYOUT(struct row_block));
  if (block != NULL && (block->same & place.bit) != 0) return IDENTITY_SAME;
  const bool is_seen = block != NULL && (block->seen & place.bit) != 0;
  return !is_seen && may_still_come(p, hash) ? IDENTITY_OPEN : IDENTITY_OTHER;
}

/* ---- The ancestors of a stored document ---- */

/* Returns the collection's references one by one, and then NULL: the cluster's, and the backup's on other
 * fields. *position is 0 at first. */
static const struct reference *next_reference(const struct restore_parents *p, const struct exchange *x,
                                              struct slice collection, size_t *position) {
  const struct reference_set *newest = replica_newest_references(x->replica);
  const struct reference_list current = references_from(newest, collection);
  if (*position < current.n) return current.at[(*position)++];
  const struct reference_list restored = references_from(p->of_backup, collection);
  while (*position < current.n + restored.n) {
    const struct reference *r = restored.at[(*position)++ - current.n];
    if (references_find(newest, collection, r->field) == NULL) return r;
  }
  return NULL;
}

/* A search has each item once, also in a cycle. */
static bool is_first_visit(struct hash_table *visited, uint64_t hash) {
  const size_t before_n = visited->n;
  hash_table_find_or_add(visited, hash, (struct hash_layout){sizeof hash, sizeof hash});
  return visited->n > before_n;
}

static bool descends_from_serial_table(struct restore_parents *p, const struct exchange *x,
                                       struct slice collection) {
  const uint64_t hash = collection_hash(x, collection);
  const struct descent *known = hash_table_find(&p->descents, hash, HASH_LAYOUT(struct descent));
  if (known != NULL) return known->is_from_serial_table;

  ARRAY_OF(struct slice) reached = {0};
  struct hash_table visited = {0};
  bool is_found = false;
  *ARRAY_PUSH(reached) = collection;
  for (size_t i = 0; i < reached.n && !is_found; i++) {
    size_t position = 0;
    for (const struct reference *r; (r = next_reference(p, x, reached.at[i], &position)) != NULL;) {
      x->call->units += LOOKUP_UNITS;
      is_found = is_found || has_serial_parents(p, x, r->to);
      if (is_first_visit(&visited, collection_hash(x, r->to))) *ARRAY_PUSH(reached) = r->to;
    }
  }
  ARRAY_CLOSE(reached);
  hash_table_close(&visited);

  struct descent *descent = hash_table_add(&p->descents, hash, HASH_LAYOUT(struct descent));
  descent->is_from_serial_table = is_found;
  return is_found;
}

struct ancestor {
  const struct store_record *record;
  uint64_t hash;
};

struct ancestor_search {
  ARRAY_OF(struct ancestor) reached; /* the first is the document itself */
  struct hash_table visited;
  struct bytes id;  /* scratch space; owned */
  size_t bytes;     /* that it has read */
  uint64_t awaited; /* with IDENTITY_OPEN: the hash of the row that may still come */
};

/* Judges the stored parents of a document that the search has reached, and adds them to the search. */
static enum identity visit_parents(struct restore_parents *p, const struct exchange *x,
                                   struct ancestor_search *search, struct ancestor child) {
  const struct slice collection = store_record_collection(child.record),
                     body = store_record_body(child.record);
  if (!descends_from_serial_table(p, x, collection)) return IDENTITY_SAME;
  /* This restore has judged a held child before it has stored it. */
  if (has_fate(p, child.hash, FATE_STORED) || (p->is_last_round && has_fate(p, child.hash, FATE_HELD)))
    return IDENTITY_SAME;
  if (!access_sees(x, collection)) return IDENTITY_HIDDEN;
  const struct search_result *known = hash_table_find(&p->searches, child.hash, SEARCHES);
  if (known != NULL) return known->identity;
  if (search->bytes >= ANCESTORS_BYTES_MAX) return IDENTITY_TOO_DEEP;
  search->bytes += body.n > ANCESTOR_BYTES_MIN ? body.n : ANCESTOR_BYTES_MIN;

  size_t position = 0;
  for (const struct reference *r; (r = next_reference(p, x, collection, &position)) != NULL;) {
    x->call->units += LOOKUP_UNITS + body.n;
    if (reference_parent_id(r, body, &search->id) != REFERENCE_ID) continue;
    const struct slice id = slice_of_bytes(&search->id);
    const struct ancestor parent = {store_get(replica_store(x->replica), r->to, id),
                                    document_hash(x->api, r->to, id)};
    if (parent.record == NULL || !is_first_visit(&search->visited, parent.hash)) continue;
    const enum identity identity = identity_of_row(p, x, r->to, id, parent.hash);
    search->awaited = parent.hash;
    if (identity != IDENTITY_SAME) return identity;
    *ARRAY_PUSH(search->reached) = parent;
  }
  return IDENTITY_SAME;
}

/* Judges a stored document by all the stored ones from which it descends. IDENTITY_OPEN sets *awaited. */
static enum identity identity_by_ancestors(struct restore_parents *p, const struct exchange *x,
                                           struct ancestor document, uint64_t *awaited) {
  if (!descends_from_serial_table(p, x, store_record_collection(document.record))) return IDENTITY_SAME;
  struct ancestor_search search = {0};
  enum identity identity = IDENTITY_SAME;
  *ARRAY_PUSH(search.reached) = document;
  for (size_t i = 0; i < search.reached.n && identity == IDENTITY_SAME; i++)
    identity = visit_parents(p, x, &search, search.reached.at[i]);
  *awaited = search.awaited;

  /* Without this, each child in a chain would search all of it again. A success holds for each ancestor. */
  if (search.bytes >= LONG_SEARCH_BYTES && identity != IDENTITY_OPEN) {
    for (size_t i = 0; i < (identity == IDENTITY_SAME ? search.reached.n : 1); i++) {
      struct search_result *result =
          hash_table_find_or_add(&p->searches, search.reached.at[i].hash, SEARCHES);
      result->identity = identity;
    }
  }
  ARRAY_CLOSE(search.reached);
  hash_table_close(&search.visited);
  bytes_close(&search.id);
  return identity;
}

/* ---- Judging a child ---- */

/* The parent that a child names under one reference. */
struct named_parent {
  const struct reference *reference;
  struct slice id;
  uint64_t hash;
};

static enum child_verdict reject(const struct named_parent *parent, const char *reason, struct error *error) {
  const struct reference *r = parent->reference;
  error_set(error, PROBLEM_REFERENCE_MISSING, "The field %.*s refers to the document \"%.*s\" of %.*s, %s",
            (int)r->field.n, r->field.at, (int)parent->id.n, parent->id.at, (int)r->to.n, r->to.at, reason);
  reference_name_in_error(r, parent->id, error);
  return CHILD_IS_REJECTED;
}

/* The rounds only put back what they have taken out. */
static bool has_room(const struct restore_parents *p) {
  return p->rounds > 0 || !p->is_full;
}

bool restore_parents_may_leave_orphans(const struct restore_parents *p) {
  return p->is_last_round || references_all(p->waived).n > 0;
}

/* The outcome of `awaited` is still open, which is the parent or one of its ancestors. */
static enum child_verdict await_parent(struct restore_parents *p, const struct named_parent *parent,
                                       uint64_t awaited, struct error *error) {
  if (p->is_last_round) return CHILD_PASSES;
  if (!has_room(p))
    return reject(parent,
                  "and too many documents wait for their parents already. Restore the backup again. If that "
                  "stores too few, remove the reference first.",
                  error);
  *ARRAY_PUSH(p->awaited) = awaited;
  return CHILD_WAITS;
}

/* The second rule. */
static enum child_verdict judge_stored_parent(struct restore_parents *p, const struct exchange *x,
                                              const struct named_parent *parent,
                                              const struct store_record *stored, struct error *error) {
  uint64_t awaited = parent->hash;
  enum identity identity = identity_of_row(p, x, parent->reference->to, parent->id, parent->hash);
  if (identity == IDENTITY_OTHER)
    return reject(parent,
                  "whose row differs from the backup's, so the serial id may be another row's now. " IF_SAME,
                  error);
  if (identity == IDENTITY_HIDDEN)
    return reject(
        parent, "which this token may not read, so it cannot be compared with the backup's. " IF_SAME, error);

  if (identity == IDENTITY_SAME)
    identity = identity_by_ancestors(p, x, (struct ancestor){stored, parent->hash}, &awaited);
  if (identity == IDENTITY_OTHER)
    return reject(parent, "which descends from a serial id whose row differs from the backup's. " IF_SAME,
                  error);
  if (identity == IDENTITY_HIDDEN)
    return reject(parent, "whose ancestors this token may not trace, so they cannot be compared. " IF_SAME,
                  error);
  if (identity == IDENTITY_TOO_DEEP)
    return reject(parent, "which has too many ancestors to compare them with the backup's. " IF_SAME, error);
  return identity == IDENTITY_OPEN ? await_parent(p, parent, awaited, error) : CHILD_PASSES;
}

/* Returns true if the backup must have every parent that its documents name under this reference. */
static bool is_vouched_for(const struct restore_parents *p, const struct reference *reference) {
  const struct reference *own = references_find(p->of_backup, reference->collection, reference->field);
  return p->has_all_parents && own != NULL && !own->is_unverified && slice_equal(own->to, reference->to);
}

/* The first rule, for a parent that is not stored. */
static enum child_verdict judge_missing_parent(struct restore_parents *p, const struct exchange *x,
                                               const struct named_parent *parent, struct error *error) {
  if (!restore_scope_has(p->scope, x, parent->reference->to))
    return reject(parent, "which does not exist. Restore that collection too, or create the document.",
                  error);
  if (!may_still_come(p, parent->hash))
    return reject(parent, "which does not exist, and is not restored. Create that document first.", error);

  /* Under a reference that only the backup has, an orphan breaks no rule of the cluster, and is reported. */
  const struct reference *r = parent->reference;
  if (!has_room(p) && references_find(replica_newest_references(x->replica), r->collection, r->field) == NULL)
    return CHILD_PASSES;
  return await_parent(p, parent, parent->hash, error);
}

/* An orphan that is stored already may be replaced, as by rule 7 of references/integrity.h. */
static bool keeps_value(const struct exchange *x, const struct write *write,
                        const struct reference *reference, struct slice value) {
  const struct store_record *stored = store_get(replica_store(x->replica), write->collection, write->id);
  return stored != NULL && reference->is_unverified &&
         !replica_has_pending_write(x->replica, write->collection, write->id) &&
         reference_has_value(reference, store_record_body(stored), value);
}

/* Judges the value of one reference's field. Without `needs_parent`, the reference may get orphans, but a
 * stored parent must still be the backup's. */
static enum child_verdict judge_value(struct restore_parents *p, const struct exchange *x,
                                      const struct write *write, const struct reference *reference,
                                      struct slice value, bool needs_parent, struct error *error) {
  const enum reference_value kind = reference_id_of_value(value, &p->id);
  if (kind == REFERENCE_EMPTY) return CHILD_PASSES;
  if (kind == REFERENCE_INVALID) {
    if (!needs_parent || keeps_value(x, write, reference, value)) return CHILD_PASSES;
    reference_refuse_invalid_value(reference, error);
    return CHILD_IS_REJECTED;
  }

  const struct slice id = slice_of_bytes(&p->id), to = reference->to;
  /* A document that refers to itself brings its own parent. */
  if (slice_equal(id, write->id) && slice_equal(to, write->collection)) return CHILD_PASSES;

  /* A stored parent is enough, unless its serial id may be another row's in this cluster. */
  const struct store_record *stored = store_get(replica_store(x->replica), to, id);
  const bool is_stored = stored != NULL && !unapplied_may_delete(x, to, id);
  if (is_stored && !p->compares_rows) return CHILD_PASSES;

  const struct named_parent parent = {reference, id, document_hash(x->api, to, id)};
  if (is_stored) return judge_stored_parent(p, x, &parent, stored, error);

  /* A dry run stores nothing, so its notes say whether the parent would be there. */
  if (!needs_parent || (p->is_dry_run && has_fate(p, parent.hash, FATE_STORED))) return CHILD_PASSES;
  if (keeps_value(x, write, reference, value)) return CHILD_PASSES;
  return judge_missing_parent(p, x, &parent, error);
}

/* Holds a child for the last round, unless a unique index would reject it there. Even one that could pass
 * waits, so that the indexes stay as the forecast has found them. */
static enum child_verdict forecast_child(struct restore_parents *p, const struct exchange *x,
                                         const struct write *write, size_t *budget, struct error *error) {
  struct document_fate *own =
      hash_table_find_or_add(&p->fates, document_hash(x->api, write->collection, write->id), FATES);
  /* The writer may ask twice, and the child would then conflict with itself. */
  if (p->is_dry_run || own->is_in_forecast) return CHILD_WAITS;
  const struct slice document = draft_document(&write->draft);
  struct store_operation violation;
  budget_spend(budget, LOOKUP_UNITS + document.n);
  own->is_in_forecast = unique_forecast_add(&p->forecast, replica_store(x->replica), write->collection,
                                            write->id, document, &violation);
  if (own->is_in_forecast) return CHILD_WAITS;

  const struct unique_violation details = store_record_violation(violation.record);
  if (violation.outcome == STORE_NOT_UNIQUE && details.other_id.n == 0)
    error_set(error, PROBLEM_NOT_UNIQUE,
              "Another document of the backup has the same value in the unique index %.*s. Remove the index, "
              "or change one of them.",
              (int)details.index.n, details.index.at);
  else
    outcome_to_error(violation.outcome, violation.record, error);
  store_record_unref(violation.record);
  return CHILD_IS_REJECTED;
}

enum child_verdict restore_parents_judge(struct restore_parents *p, const struct exchange *x,
                                         const struct write *write, size_t *budget, struct error *error) {
  const struct reference_set *newest = replica_newest_references(x->replica);
  const struct reference_list current = references_from(newest, write->collection);
  p->awaited.n = 0;

  /* The cluster's references have the names that its table has given to the fields. */
  for (size_t i = 0; i < current.n; i++) {
    const struct reference *r = current.at[i];
    const bool needs_parent = references_find(p->waived, r->collection, r->field) == NULL;
    const struct slice value = reference_read(r, draft_document(&write->draft), budget);
    budget_spend(budget, LOOKUP_UNITS);
    if (judge_value(p, x, write, r, value, needs_parent, error) == CHILD_IS_REJECTED)
      return CHILD_IS_REJECTED;
  }

  /* The backup's references matter only for the second rule. The children of a document that it rejects must
   * not be left as orphans either. */
  const struct reference_list restored =
      p->compares_rows ? references_from(p->of_backup, write->collection) : (struct reference_list){0};
  for (size_t i = 0; i < restored.n; i++) {
    const struct reference *r = restored.at[i];
    if (references_find(newest, r->collection, r->field) != NULL) continue;
    const bool needs_parent = is_vouched_for(p, r) && restore_scope_has(p->scope, x, r->to);
    const struct slice value = reference_read(r, write->text, budget);
    budget_spend(budget, LOOKUP_UNITS);
    if (judge_value(p, x, write, r, value, needs_parent, error) == CHILD_IS_REJECTED)
      return CHILD_IS_REJECTED;
  }
  if (p->is_forecast_round) return forecast_child(p, x, write, budget, error);
  return p->awaited.n > 0 ? CHILD_WAITS : CHILD_PASSES;
}

/* ---- Held children ---- */

void restore_parents_hold(struct restore_parents *p, const struct exchange *x, const struct write *write) {
  assert((p->awaited.n > 0 || p->is_forecast_round) && !p->is_last_round);
  struct postponed_document *copy = queue_push(&p->held);
  postponed_document_init(copy, write, x->view->wall_ms);
  p->held_bytes += postponed_document_memory_bytes(copy);
  if (p->rounds == 0) p->is_full = p->held_bytes >= smaller_of(HELD_CHILDREN_BYTES_MAX, job_bytes_max(x) / 4);

  /* A child that was held before is linked to its parents already. */
  const uint64_t hash = document_hash(x->api, write->collection, write->id);
  struct document_fate *own = hash_table_find_or_add(&p->fates, hash, FATES);
  if (own->state != FATE_UNKNOWN) return;
  own->state = FATE_HELD;
  for (size_t i = 0; i < p->awaited.n; i++) {
    struct document_fate *parent = hash_table_find_or_add(&p->fates, p->awaited.at[i], FATES);
    *ARRAY_PUSH(p->children) = (struct awaiting_child){hash, parent->first_child};
    parent->first_child = (uint32_t)p->children.n;
  }
}

void restore_parents_note_stored(struct restore_parents *p, const struct exchange *x,
                                 const struct write *write) {
  if (restore_parents_compares(p, x, write->collection))
    note_row(p, place_of_row(x, write->collection, write->id), true);

  /* A dry run stores nothing, so only its notes show which parents would be there. */
  const bool must_note =
      p->is_dry_run && (collection_is_referenced(x, write->collection) ||
                        (p->compares_rows && references_to(p->of_backup, write->collection).n > 0));
  if (!must_note && p->rounds == 0) return;
  const uint64_t hash = document_hash(x->api, write->collection, write->id);
  struct document_fate *fate =
      must_note ? hash_table_find_or_add(&p->fates, hash, FATES) : hash_table_find(&p->fates, hash, FATES);
  if (fate != NULL) fate->state = FATE_STORED;
}

/* The last round lets the children of held parents pass, so all descendants must be lost before it. */
void restore_parents_note_rejected(struct restore_parents *p, const struct exchange *x,
                                   const struct write *write) {
  if (p->rounds == 0) return; /* no held child has been tried again */
  ARRAY_OF(uint64_t) lost = {0};
  *ARRAY_PUSH(lost) = document_hash(x->api, write->collection, write->id);
  while (lost.n > 0) {
    struct document_fate *fate = hash_table_find(&p->fates, lost.at[--lost.n], FATES);
    x->call->units += LOOKUP_UNITS;
    if (fate == NULL || fate->state != FATE_HELD) continue;
    fate->state = FATE_LOST;
    for (uint32_t at = fate->first_child; at != 0; at = p->children.at[at - 1].next)
      *ARRAY_PUSH(lost) = p->children.at[at - 1].hash;
  }
  ARRAY_CLOSE(lost);
}

/* ---- Rounds ---- */

bool restore_parents_begin_round(struct restore_parents *p) {
  assert(p->due.n == 0);
  if (p->held.n == 0) return false;
  const struct queue empty = p->due;
  p->due = p->held;
  p->held = empty;

  /* After a round that has stored nothing, the children that are left wait only for each other. */
  const uint64_t stored = restore_scope_stored(p->scope);
  p->rounds++;
  p->is_last_round = p->is_forecast_round;
  p->is_forecast_round =
      !p->is_last_round && (p->rounds == ROUNDS_MAX || (p->rounds > 1 && stored == p->stored_before));
  p->stored_before = stored;
  return true;
}

const struct postponed_document *restore_parents_peek_due(const struct restore_parents *p) {
  return p->due.n > 0 ? queue_at(&p->due, 0) : NULL;
}

void restore_parents_drop_due(struct restore_parents *p) {
  struct postponed_document *child = queue_at(&p->due, 0);
  p->held_bytes -= postponed_document_memory_bytes(child);
  postponed_document_close(child);
  queue_pop(&p->due);
}
