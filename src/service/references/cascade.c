#include "references/cascade.h"

#include "api/job.h"
#include "reads/unfinished.h"

enum { STEP_UNITS = 8, INDEX_SEARCH_UNITS = 128 }; /* costs, as bytes of JSON parsed */

/* Rules 10 to 12. The cascades come first, so that the other passes know which children are left. */
static const enum on_delete passes[] = {ON_DELETE_CASCADE, ON_DELETE_REFUSE, ON_DELETE_NULL};

/* ---- Targets ---- */

static struct slice collection_of(const struct cascade *c, uint32_t target) {
  return target < c->writes_n ? c->writes[target].collection
                              : store_record_collection(c->targets.at[target].record);
}

static struct slice id_of(const struct cascade *c, uint32_t target) {
  return target < c->writes_n ? c->writes[target].id : store_record_id(c->targets.at[target].record);
}

static uint32_t find_hashed(const struct cascade *c, uint64_t hash, struct slice collection,
                            struct slice id) {
  HASH_FOR_EACH (struct target_slot, slot, &c->slots, hash) {
    const bool is_done = slot->target >= c->writes_n && c->targets.at[slot->target].record == NULL;
    if (!is_done && slice_equal(id_of(c, slot->target), id) &&
        slice_equal(collection_of(c, slot->target), collection))
      return slot->target;
  }
  return NO_TARGET;
}

uint32_t cascade_find(const struct cascade *c, struct slice collection, struct slice id) {
  return find_hashed(c, document_hash(c->api, collection, id), collection, id);
}

static bool is_drop(const struct cascade *c) {
  return c->writes[0].type == COMMAND_DROP;
}

uint32_t cascade_find_deleted_parent(struct cascade *c, const struct reference *reference,
                                     struct slice value) {
  if (reference_id_of_value(value, &c->id) != REFERENCE_ID) return NO_TARGET;
  const uint32_t parent =
      cascade_find(c, reference->to, is_drop(c) ? (struct slice){0} : slice_of_bytes(&c->id));
  return parent != NO_TARGET && c->targets.at[parent].fate == TARGET_DELETED ? parent : NO_TARGET;
}

static uint32_t deleted_parent_of(struct cascade *c, const struct reference *reference, struct slice document,
                                  size_t *budget) {
  return cascade_find_deleted_parent(c, reference, reference_read(reference, document, budget));
}

static uint32_t add_target(struct cascade *c, uint64_t hash, const struct store_record *record) {
  struct target_slot *slot = hash_table_add(&c->slots, hash, HASH_LAYOUT(struct target_slot));
  struct target target = {.cause = c->targets.n};
  slot->target = c->targets.n;
  /* The record is constant, apart from its count of references. */
  if (record != NULL) target.record = store_record_ref((struct store_record *)(uintptr_t)record);
  *ARRAY_PUSH(c->targets) = target;
  barrier_add(c->barrier, hash);
  return slot->target;
}

static void delete_target(struct cascade *c, uint32_t target) {
  c->targets.at[target].fate = TARGET_DELETED;
  c->deleted_n++;
  if (references_to(c->references, collection_of(c, target)).n > 0) *ARRAY_PUSH(c->parents) = target;
}

void cascade_open(struct cascade *c, const struct exchange *x) {
  const struct store *store = replica_store(x->replica);
  c->api = x->api;
  c->references = reference_set_retain(replica_newest_references(x->replica));
  c->log = log_cursor_open(x->replica);
  for (uint32_t i = 0; i < c->writes_n; i++) {
    const struct command *write = &c->writes[i];
    add_target(c, document_hash(c->api, write->collection, write->id),
               is_drop(c) ? NULL : store_get(store, write->collection, write->id));
    if (write->type != COMMAND_PUT) delete_target(c, i);
  }
  if (c->parents.n == 0) return;
  c->view = store_view_take_documents(store);
  job_borrow_view(x, c->view);
}

static void end_search(struct cascade *c, struct replica *replica) {
  if (c->view != NULL) job_free_store_view(replica, c->view);
  c->view = NULL;
  for (size_t i = 0; i < c->sources.n; i++) referrer_buckets_close(&c->sources.at[i].buckets);
  c->buckets_bytes = 0;
  ARRAY_CLOSE(c->sources);
}

void cascade_close(struct cascade *c, struct replica *replica) {
  end_search(c, replica);
  for (size_t i = 0; i < c->targets.n; i++) store_record_unref(c->targets.at[i].record);
  ARRAY_CLOSE(c->targets);
  ARRAY_CLOSE(c->parents);
  hash_table_close(&c->slots);
  bytes_close(&c->id);
  log_cursor_close(&c->log);
  reference_set_release(c->references);
  *c = (struct cascade){0};
}

size_t cascade_memory_bytes(const struct cascade *c) {
  return ARRAY_BYTES(c->targets) + ARRAY_BYTES(c->parents) + ARRAY_BYTES(c->sources) + c->buckets_bytes +
         c->slots.capacity * sizeof(struct target_slot);
}

/* ---- Refusals ---- */

static bool is_undo(const struct exchange *x) {
  return x->call->write_origin.kind == ORIGIN_UNDO || x->call->write_origin.kind == ORIGIN_UNDO_TRANSACTION;
}

enum integrity_verdict cascade_refuse_too_large(size_t limit, const char *unit, struct error *error) {
  error_set(error, PROBLEM_CASCADE_TOO_LARGE,
            "With the actions of its references, this delete would change more than %s %s at once. Use a "
            "bulk delete with atomic=false, which deletes "
            "in parts, children first: DELETE /v1/collections/NAME?id:eq=ID&limit=all&atomic=false.",
            GROUPED(limit), unit);
  error->limit = limit;
  return INTEGRITY_REFUSES;
}

/* Rules 11 and 14. c->id is the parent. */
static enum integrity_verdict refuse_for_child(const struct cascade *c, const struct exchange *x,
                                               struct slice child, struct error *error) {
  const struct reference *r = c->reference;
  const struct slice parent = slice_of_bytes(&c->id);
  const char *rule = "";
  if (r->on_delete != ON_DELETE_REFUSE)
    rule = is_drop(c) ? " A drop never changes other collections." : " An undo never cascades.";
  if (!grant_allows(x->call->grant, NEED_READ, r->collection)) {
    error_set(error, PROBLEM_STILL_REFERENCED,
              "A document that this token may not read still refers to \"%.*s\" of %.*s. It must be deleted "
              "or changed first.",
              (int)parent.n, parent.at, (int)r->to.n, r->to.at);
    return INTEGRITY_REFUSES;
  }
  error_set(error, PROBLEM_STILL_REFERENCED,
            "The document \"%.*s\" of %.*s still refers to \"%.*s\" of %.*s, in its field %.*s.%s Delete or "
            "change such documents first.",
            (int)child.n, child.at, (int)r->collection.n, r->collection.at, (int)parent.n, parent.at,
            (int)r->to.n, r->to.at, (int)r->field.n, r->field.at, rule);
  reference_name_in_error(r, child, error);
  return INTEGRITY_REFUSES;
}

/* Rule 14. */
static enum integrity_verdict refuse_for_token(struct error *error) {
  error_set(error, PROBLEM_NOT_ALLOWED,
            "Through a reference, this delete would change a collection that the token may not write. Use a "
            "token that may write the children too.");
  return INTEGRITY_REFUSES;
}

/* ---- The search ---- */

/* Applies the action of the pass to a candidate, if it is the child of a deleted document. */
static enum integrity_verdict visit(struct cascade *c, const struct exchange *x,
                                    const struct store_record *record, size_t *budget, struct error *error) {
  const struct reference *reference = c->reference;
  const uint32_t parent = deleted_parent_of(c, reference, store_record_body(record), budget);
  if (parent == NO_TARGET) return INTEGRITY_HOLDS;

  /* A drop counts every id of its collection as deleted, even one that no document has. */
  if (is_drop(c) &&
      store_view_get(c->view, replica_store(x->replica), reference->to, slice_of_bytes(&c->id)) == NULL) {
    c->has_seen_orphan = true; /* rule 19 */
    return INTEGRITY_HOLDS;
  }

  /* A dry run leaves in the store the children that its earlier entries would have deleted. */
  const uint64_t hash = document_hash(c->api, reference->collection, store_record_id(record));
  if (c->ignored != NULL && hash_table_find(c->ignored, hash, HASH_LAYOUT(struct ignored_document)) != NULL)
    return INTEGRITY_HOLDS;

  /* The child needs no action if the request deletes it (rule 13), or a cascade has reached it before. */
  uint32_t child = find_hashed(c, hash, reference->collection, store_record_id(record));
  if (child != NO_TARGET && c->targets.at[child].fate == TARGET_DELETED) return INTEGRITY_HOLDS;

  /* Rule 13: if the request puts the child, the new version must name the same parent. */
  if (child < c->writes_n) {
    assert(c->writes[child].type == COMMAND_PUT); /* cascade_open() has marked all others as deleted */
    const uint32_t new_parent = deleted_parent_of(c, reference, c->writes[child].body, budget);
    if (new_parent != parent) return INTEGRITY_HOLDS;
  }

  const uint32_t cause = c->targets.at[parent].cause;
  c->failed = cause;
  if (passes[c->pass] == ON_DELETE_REFUSE) return refuse_for_child(c, x, store_record_id(record), error);
  if (!grant_allows(x->call->grant, NEED_WRITE, reference->collection)) return refuse_for_token(error);

  /* The child is a target already if the request puts it, or another reference sets a null in it. */
  if (child == NO_TARGET) {
    if (passes[c->pass] == ON_DELETE_NULL && c->targets.n - c->deleted_n >= c->nulls_max) {
      c->has_more_nulls = true;
      return INTEGRITY_HOLDS;
    }
    if (c->targets.n >= c->targets_max) return cascade_refuse_too_large(c->targets_max, "documents", error);
    child = add_target(c, hash, record);
  }
  c->targets.at[child].cause = cause;
  if (passes[c->pass] == ON_DELETE_CASCADE)
    delete_target(c, child);
  else
    c->targets.at[child].fate = TARGET_NULLED;
  return INTEGRITY_HOLDS;
}

/* Returns NULL, with the error, if old documents may still lack the field (rule 17). */
static struct child_source *source_of(struct cascade *c, const struct exchange *x,
                                      const struct reference *reference, struct error *error) {
  for (size_t i = c->sources.n; i-- > 0;)
    if (c->sources.at[i].reference == reference) return &c->sources.at[i];
  if (!unfinished_allows_field(x, reference->collection, reference->field, error)) {
    if (!grant_allows(x->call->grant, NEED_READ, reference->collection))
      error_set(
          error, PROBLEM_FIELD_BEING_FILLED,
          "A table that refers to this collection is still being filled. Try again when that has finished.");
    return NULL;
  }
  struct child_source *source = ARRAY_PUSH(c->sources);
  *source = (struct child_source){.reference = reference,
                                  .index = referrers_find_index(c->view, reference),
                                  .documents_n = store_view_count(c->view, reference->collection)};
  return source;
}

/* Looks up the children of the current parent under its next reference. */
static enum integrity_verdict look_up_children(struct cascade *c, const struct exchange *x, size_t *budget,
                                               struct error *error) {
  const uint32_t parent = c->parents.at[c->parents_at];
  const struct reference_list references = references_to(c->references, collection_of(c, parent));
  const struct reference *reference = references.at[c->references_at++];
  if (c->references_at == references.n) {
    c->references_at = 0;
    c->parents_at++;
  }
  /* Rules 18 and 19. */
  const enum on_delete action = is_drop(c) || is_undo(x) ? ON_DELETE_REFUSE : reference->on_delete;
  if (action != passes[c->pass] || (is_drop(c) && slice_equal(reference->collection, reference->to)))
    return INTEGRITY_HOLDS;

  c->reference = reference;
  c->failed = c->targets.at[parent].cause;
  if (!is_drop(c) && reference->path.n == 1 && slice_is(reference->path.steps[0].name, "id")) {
    const struct store_record *child =
        store_view_get(c->view, replica_store(x->replica), reference->collection, id_of(c, parent));
    return child != NULL ? visit(c, x, child, budget, error) : INTEGRITY_HOLDS;
  }
  struct child_source *source = source_of(c, x, reference, error);
  if (source == NULL) return INTEGRITY_REFUSES;
  const struct slice id = id_of(c, parent);
  if (source->buckets.n > 0) {
    c->candidates =
        referrers_in_bucket(c->view, reference, &source->buckets, api_keyed_hash(c->api, id.at, id.n));
    budget_spend(budget, INDEX_SEARCH_UNITS);
    return INTEGRITY_HOLDS;
  }
  source->needs_scan = true;
  /* An index cannot tell long ids with the same beginning apart, so each such parent gets the children of
   * all. A child has one parent, so more candidates than documents prove that. A scan then costs less. */
  if (is_drop(c) || source->candidates_n > source->documents_n) source->index = NULL;
  if (source->index == NULL) return INTEGRITY_HOLDS;
  c->candidates = referrers_of_parent(source->index, id);
  source->candidates_n += referrers_count(&c->candidates);
  budget_spend(budget, INDEX_SEARCH_UNITS);
  return INTEGRITY_HOLDS;
}

/* A long chain could need a scan for each of its links. So the third scan fills buckets, if they fit. */
static void begin_buckets_if_due(struct cascade *c, const struct exchange *x, struct child_source *source) {
  enum { PLAIN_SCANS_MAX = 2 };
  source->scans_n++;
  if (source->index != NULL || source->scans_n <= PLAIN_SCANS_MAX) return;
  const uint64_t n = source->documents_n;
  const uint64_t bytes = c->buckets_bytes + n * REFERRER_BUCKET_BYTES;
  if (n == 0 || n >= UINT32_MAX || bytes > job_bytes_max(x) / 4) return;
  source->buckets = referrer_buckets_new((uint32_t)n);
  c->buckets_bytes = bytes;
  c->unfilled = &source->buckets;
}

static void add_to_buckets(struct cascade *c, const struct store_record *record, size_t *budget) {
  const struct slice value = reference_read(c->reference, store_record_body(record), budget);
  const bool has_parent = reference_id_of_value(value, &c->id) == REFERENCE_ID;
  referrer_buckets_add(c->unfilled, has_parent, has_parent ? api_keyed_hash(c->api, c->id.data, c->id.n) : 0);
  if (c->unfilled->added_n == c->unfilled->n) c->unfilled = NULL;
}

/* One scan serves all parents that are known by then. Returns false if none is needed. */
static bool begin_scan(struct cascade *c, const struct exchange *x) {
  for (size_t i = 0; i < c->sources.n; i++) {
    struct child_source *source = &c->sources.at[i];
    if (!source->needs_scan) continue;
    source->needs_scan = false;
    c->reference = source->reference;
    c->candidates = referrers_outside_index(c->view, source->reference, source->index);
    begin_buckets_if_due(c, x, source);
    return true;
  }
  return false;
}

enum integrity_verdict cascade_search(struct cascade *c, const struct exchange *x, size_t *budget,
                                      struct error *error) {
  enum integrity_verdict verdict = INTEGRITY_HOLDS;
  while (c->view != NULL && verdict == INTEGRITY_HOLDS) {
    if (*budget == 0) return INTEGRITY_MORE;
    budget_spend(budget, STEP_UNITS);
    const struct store_record *candidate = referrers_next(&c->candidates);
    if (candidate != NULL) {
      if (c->unfilled != NULL) add_to_buckets(c, candidate, budget);
      verdict = visit(c, x, candidate, budget, error);
    } else if (c->parents_at < c->parents.n) {
      verdict = look_up_children(c, x, budget, error);
    } else if (!begin_scan(c, x)) {
      c->pass++;
      c->parents_at = 0;
      if (c->pass == sizeof passes / sizeof *passes) end_search(c, x->replica);
    }
  }
  return verdict;
}

/* ---- Following the log ---- */

/* Returns true if the cascade's operation on a target relies on the view's very version. */
static bool needs_version(const struct cascade *c, uint32_t target) {
  const enum target_fate fate = c->targets.at[target].fate;
  if (target >= c->writes_n) return fate == TARGET_NULLED;
  return fate == TARGET_DELETED && c->writes[target].condition != COMMAND_ALWAYS;
}

/* Rule 15. A write is harmless only if the targets stay right whether it succeeds or fails. */
static bool conflicts(struct cascade *c, const struct command *write, size_t *budget) {
  if (write->type != COMMAND_PUT && write->type != COMMAND_DELETE && write->type != COMMAND_DROP)
    return false;
  if (references_hash(c->references, write->collection) == 0) return false;
  if (write->id.n == 0) return true; /* a drop */
  /* A put in the dropped collection could give an orphan its parent back. */
  if (is_drop(c) && slice_equal(write->collection, c->writes[0].collection)) return c->has_seen_orphan;

  const uint32_t target = cascade_find(c, write->collection, write->id);
  if (write->type == COMMAND_DELETE) return target != NO_TARGET;
  if (target != NO_TARGET && needs_version(c, target)) return true;
  /* A put matters only if it moves its document to a deleted parent, or away from one. */
  const struct store_record *old = target != NO_TARGET ? c->targets.at[target].record : NULL;
  const struct reference_list references = references_from(c->references, write->collection);
  for (size_t i = 0; i < references.n; i++) {
    const uint32_t old_parent =
        old != NULL ? deleted_parent_of(c, references.at[i], store_record_body(old), budget) : NO_TARGET;
    if (deleted_parent_of(c, references.at[i], write->body, budget) != old_parent) return true;
  }
  return false;
}

enum integrity_verdict cascade_follow(struct cascade *c, const struct exchange *x, size_t *budget) {
  enum { WRITE_UNITS = 32 };
  assert(c->view == NULL);
  if (c->parents.n == 0) return INTEGRITY_HOLDS;
  for (; *budget > 0; budget_spend(budget, WRITE_UNITS)) {
    struct command write;
    const enum log_item item = log_cursor_next(&c->log, x->replica, &write);
    if (item == LOG_END) return INTEGRITY_HOLDS;
    if (item == LOG_UNKNOWN || conflicts(c, &write, budget)) return INTEGRITY_WAITS;
  }
  return INTEGRITY_MORE;
}
