#include "writes/footprint.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/memory.h"
#include "reads/expansion.h"
#include "reads/related.h"

/* Costs, as bytes of JSON parsed. */
enum {
  COMPARED_PER_UNIT = 16,
  ENTRY_UNITS = 16,
  WRITE_UNITS = 16,
  LOOKUP_UNITS = 48,
  LIST_UNITS = 2,
  NAME_BYTES_PER_UNIT = 2
};

/* ---- Marks ----
 *
 * A mark stands for a collection or a document, by its hash alone. Names with the same hash share their
 * flags, which can only add a conflict. */

enum mark_flag {
  MARK_USED = 1 << 0,     /* a collection that a result depends on */
  MARK_LISTED = 1 << 1,   /* a collection with lists */
  MARK_EXPECTED = 1 << 2, /* a collection whose documents may be added later */
  MARK_READ = 1 << 3,     /* a document whose version matters */
  MARK_EXISTS = 1 << 4,   /* a document whose existence matters */
  MARK_WRITTEN = 1 << 5,  /* a document of an expected collection that may have changed since the view */
  MARK_CONTENT = 1 << 6,  /* a document read with a content ETag or joins; it is checked as lists are */
  MARK_WHOLE = 1 << 7,    /* a collection in which every write matters */
};

struct mark {
  uint64_t hash;
  unsigned flags;
};

static uint64_t hash_of_collection(const struct footprint *f, struct slice collection) {
  return api_keyed_hash(f->api, collection.at, collection.n);
}

static uint64_t hash_of_document(const struct footprint *f, uint64_t collection_hash, struct slice id) {
  return 3 * collection_hash + api_keyed_hash(f->api, id.at, id.n);
}

static unsigned flags_of(const struct footprint *f, uint64_t hash) {
  const struct mark *mark = hash_table_find(&f->marks, hash, HASH_LAYOUT(struct mark));
  return mark != NULL ? mark->flags : 0;
}

/* Returns all flags that the mark has now. */
static unsigned add_mark(struct footprint *f, uint64_t hash, unsigned flags) {
  struct mark *mark = hash_table_find_or_add(&f->marks, hash, HASH_LAYOUT(struct mark));
  return mark->flags |= flags;
}

/* ---- Building the footprint ---- */

struct footprint_list {
  const struct named_read *read; /* not owned */
  bool needs_any_match;
  bool has_rewritten_match; /* with needs_any_match: a shown document may no longer be the view's version */
  bool has_last;
  struct place last;           /* later matches are only counted */
  struct evaluator *evaluator; /* owned; it is large, and NULL until a write needs it */
};

void footprint_open(struct footprint *f, const struct exchange *x, const struct store_view *view) {
  *f = (struct footprint){.api = x->api, .view = view, .log = log_cursor_open(x->replica)};
}

void footprint_close(struct footprint *f) {
  log_cursor_close(&f->log);
  for (size_t i = 0; i < f->lists_n; i++) {
    if (f->lists[i].evaluator != NULL) evaluator_close(f->lists[i].evaluator);
    free(f->lists[i].evaluator);
  }
  for (size_t i = 0; i < 2; i++) bytes_close(&f->copies[i]);
  free(f->finders);
  free(f->lists);
  hash_table_close(&f->marks);
  *f = (struct footprint){0};
}

size_t footprint_memory_bytes(const struct footprint *f) {
  return f->marks.capacity * sizeof(struct mark) + f->lists_max * sizeof *f->lists +
         f->evaluators_n * sizeof(struct evaluator) + f->copies[0].capacity + f->copies[1].capacity +
         (f->log.entry != NULL ? f->log.entry->bytes : 0) + (f->finders != NULL ? 2 * sizeof *f->finders : 0);
}

static unsigned mark_document(struct footprint *f, struct slice collection, struct slice id, unsigned flags) {
  const uint64_t hash = hash_of_collection(f, collection);
  add_mark(f, hash, MARK_USED);
  return add_mark(f, hash_of_document(f, hash, id), flags);
}

void footprint_add_document(struct footprint *f, struct slice collection, struct slice id) {
  if (mark_document(f, collection, id, MARK_READ) & MARK_WRITTEN) f->conflict_index = f->log.index;
}

void footprint_add_collection(struct footprint *f, struct slice collection) {
  add_mark(f, hash_of_collection(f, collection), MARK_USED | MARK_WHOLE);
}

void footprint_add_existence(struct footprint *f, struct slice collection, struct slice id) {
  mark_document(f, collection, id, MARK_EXISTS);
}

void footprint_expect_documents(struct footprint *f, struct slice collection) {
  add_mark(f, hash_of_collection(f, collection), MARK_USED | MARK_EXPECTED);
}

size_t footprint_add_read(struct footprint *f, const struct named_read *read) {
  assert(read->id.at == NULL || read->has_content_etag || read->listing->relations != NULL);
  if (read->id.at != NULL)
    mark_document(f, read->collection, read->id, MARK_CONTENT);
  else
    add_mark(f, hash_of_collection(f, read->collection), MARK_USED | MARK_LISTED);
  const struct relations *related = read->listing->relations;
  for (size_t i = 1; related != NULL && i < related->n; i++)
    add_mark(f, hash_of_collection(f, part_collection(related->parts[i])), MARK_USED | MARK_LISTED);
  *ARRAY_APPEND(f->lists, f->lists_n, f->lists_max) = (struct footprint_list){.read = read};
  return f->lists_n - 1;
}

void footprint_need_any_match(struct footprint *f, size_t list) {
  f->lists[list].needs_any_match = true;
}

void footprint_end_list_at(struct footprint *f, size_t list, const struct place *last) {
  f->lists[list].has_last = true;
  f->lists[list].last = *last;
}

/* ---- One write ---- */

/* Returns true if f->write may succeed on the view's version. That decides only for a document on which every
 * success is a conflict, since no earlier write can have changed it then. So the failing attempts to take a
 * lock do not hold up the checks of its owner. */
static bool may_replace_old(const struct footprint *f) {
  return store_condition_holds(&f->write, f->old) && (f->old != NULL || f->write.type == COMMAND_PUT);
}

/* Compares f->write with the marks, and prepares its comparison with the lists. Returns true on a conflict.
 */
static bool begin_write(struct footprint *f, const struct exchange *x, bool is_complete, size_t *budget) {
  const struct command *write = &f->write;
  const uint64_t collection_hash = hash_of_collection(f, write->collection);
  const unsigned collection = flags_of(f, collection_hash);
  budget_spend(budget, WRITE_UNITS + (write->collection.n + write->id.n) / NAME_BYTES_PER_UNIT);
  if (collection == 0) return false; /* no result depends on this collection */
  if (write->type == COMMAND_DROP || (collection & MARK_WHOLE)) return true;

  const uint64_t hash = hash_of_document(f, collection_hash, write->id);
  const unsigned document = flags_of(f, hash);
  const bool may_be_added = !is_complete && (collection & MARK_EXPECTED);
  if ((document & MARK_EXISTS) && write->type == COMMAND_DELETE) return true;
  const bool is_listed = (collection & MARK_LISTED) || (document & MARK_CONTENT);
  if (!(document & MARK_READ) && !may_be_added && !is_listed) return false;

  budget_spend(budget, LOOKUP_UNITS);
  f->old = store_view_get(f->view, replica_store(x->replica), write->collection, write->id);
  if (is_listed) f->lists_left = f->lists_n;
  if (!may_replace_old(f)) return false;
  /* An expansion may yet read this document, and then finds the mark. */
  if (may_be_added) add_mark(f, hash, MARK_WRITTEN);
  return document & MARK_READ;
}

static struct evaluator *evaluator_of(struct footprint *f, struct footprint_list *list) {
  if (list->evaluator != NULL) return list->evaluator;
  f->evaluators_n++;
  list->evaluator = memory_zalloc(sizeof *list->evaluator);
  list->evaluator->query = &list->read->listing->selection.query;
  list->evaluator->checks_ambiguities = list->read->is_guarded && list->read->has_content_etag;
  return list->evaluator;
}

/* The versions of a write do not show joined or computed values. So for such a read, any version that meets
 * the conditions on stored fields may change the result. */
static bool has_derived_fields(const struct footprint_list *list) {
  const struct relations *relations = list->read->listing->relations;
  return relations != NULL && relations->derived != NULL;
}

/* Finds the bearing of a version, whose body is empty if it is missing, and the sort values of a match.
 * Returns false if the budget ran out. */
static bool find_bearing(struct footprint *f, struct footprint_list *list, struct slice body,
                         enum bearing *bearing, struct place *place, size_t *budget) {
  const struct selection *s = &list->read->listing->selection;
  *bearing = body.n > 0 ? BEARING_SHOWN : BEARING_NONE;
  *place = (struct place){.id = f->write.id};
  if (body.n == 0 || list->read->id.at != NULL) return true;

  struct evaluator *evaluator = evaluator_of(f, list);
  if (!f->is_within) evaluator_begin(evaluator, body);
  const enum evaluation evaluation = evaluator_step(evaluator, budget);
  f->is_within = evaluation == EVALUATION_MORE;
  if (evaluation != EVALUATION_HOLDS) {
    *bearing = BEARING_NONE;
    return !f->is_within;
  }
  if (has_derived_fields(list)) return true; /* its place is unknown */
  evaluator_place(evaluator, place);
  if (list->read->only_counts || s->grouping != NULL ||
      (list->has_last && order_compare(&s->query, place, &list->last) > 0))
    *bearing = BEARING_COUNTED;
  return true;
}

static bool texts_differ(const struct slice *old, const struct slice *new, size_t n, size_t *budget) {
  for (size_t i = 0; i < n; i++) {
    budget_spend(budget, old[i].n / COMPARED_PER_UNIT);
    if (!slice_equal(old[i], new[i])) return true;
  }
  return false;
}

/* Returns true if a match keeps its place on the page, and passes the guard. Sort values are compared as
 * text, since that is how a cursor has them. */
static bool stays_in_place(const struct footprint *f, const struct footprint_list *list,
                           const struct place *new_place, size_t *budget) {
  const size_t keys_n = list->read->listing->selection.query.keys_n;
  if (list->read->is_guarded && list->evaluator->ambiguity.condition != NULL) return false;
  return !texts_differ(f->old_place.values, new_place->values, keys_n, budget);
}

/* Returns the fields that the list's groups are made of, or that it expands or joins by. NULL means none. */
static const struct json_paths *grouped_or_expanded_fields(const struct footprint_list *list) {
  const struct list_parameters *listing = list->read->listing;
  if (listing->selection.grouping != NULL) return &listing->selection.grouping->paths;
  if (relations_extend_rows(listing->relations)) return &listing->part->parent_paths;
  return listing->expansions != NULL ? &listing->expansions->paths : NULL;
}

/* Returns the finder of the old (0) or the new (1) version. It begins anew, unless it is in the middle. */
static struct json_finder *finder_of(struct footprint *f, size_t version, const struct json_paths *paths,
                                     struct slice body) {
  if (f->finders == NULL) f->finders = memory_alloc(2 * sizeof *f->finders);
  if (!f->is_within) json_finder_begin(&f->finders[version], paths, body);
  return &f->finders[version];
}

/* This function and the next return false if the budget ran out. */
static bool find_fields(struct footprint *f, size_t version, const struct json_paths *paths,
                        struct slice body, size_t *budget) {
  f->is_within = !json_finder_step(finder_of(f, version, paths, body), budget);
  return !f->is_within;
}

/* Without paths, it copies the whole version. */
static bool copy_fields(struct footprint *f, size_t version, const struct json_paths *paths,
                        struct slice body, size_t *budget) {
  struct bytes *copy = &f->copies[version];
  if (!f->is_within) copy->n = 0;
  f->compactors[version] = (struct json_compactor){0};
  if (paths->n > 0) {
    f->is_within = !json_finder_copy(finder_of(f, version, paths, body), copy, budget);
  } else {
    bytes_append_slice(copy, body);
    budget_spend(budget, body.n / COMPARED_PER_UNIT);
  }
  return !f->is_within;
}

static bool copies_differ(const struct footprint *f, size_t *budget) {
  const struct slice old = slice_of_bytes(&f->copies[0]), new = slice_of_bytes(&f->copies[1]);
  return texts_differ(&old, &new, 1, budget);
}

static bool end_list(struct footprint *f, bool conflicts, size_t *budget) {
  budget_spend(budget, LIST_UNITS);
  f->stage = COMPARES_PARTS;
  f->lists_left--;
  return conflicts;
}

/* Continues to compare f->write with the current list. Returns true on a conflict. */
static bool compare_with_list(struct footprint *f, size_t *budget) {
  assert(f->lists_left > 0 && f->lists_left <= f->lists_n);
  struct footprint_list *list = &f->lists[f->lists_left - 1];
  const struct named_read *read = list->read;
  const struct selection *s = &read->listing->selection;
  const struct json_paths *used = grouped_or_expanded_fields(list), *returned = &s->query.fields;
  const struct slice old = f->old != NULL ? store_record_body(f->old) : (struct slice){0};
  enum bearing new_bearing;
  struct place new_place;

  /* A stage returns false when its budget has run out, calls end_list() when it knows the answer, or
   * breaks for the next stage. */
  switch (f->stage) {
  case COMPARES_PARTS: {
    if (read->listing->relations == NULL) break;
    const struct judged_write write = {f->write.collection, f->write.id, old, f->write.body};
    const enum evaluation conflict = relations_judge_write(read->listing->relations, &write, budget);
    if (conflict != EVALUATION_FAILS) return conflict == EVALUATION_HOLDS;
    break;
  }
  case COMPARES_OLD:
    if (!slice_equal(read->collection, f->write.collection) ||
        (read->id.at != NULL && !slice_equal(read->id, f->write.id)))
      return end_list(f, false, budget);
    if (!find_bearing(f, list, old, &f->old_bearing, &f->old_place, budget)) return false;
    if (has_derived_fields(list) && f->old_bearing != BEARING_NONE) return true;
    if (list->needs_any_match) { /* it holds as long as the view's first matches stay matches */
      if (f->old_bearing == BEARING_SHOWN && (list->has_rewritten_match || may_replace_old(f))) break;
      return end_list(f, false, budget);
    }
    /* An ordinary etag covers the revision of each shown document, so any successful write changes it. */
    if (f->old_bearing == BEARING_SHOWN && !read->has_content_etag)
      return end_list(f, may_replace_old(f), budget);
    break;
  case COMPARES_NEW:
    if (!find_bearing(f, list, f->write.body, &new_bearing, &new_place, budget)) return false;
    if (has_derived_fields(list)) return end_list(f, new_bearing != BEARING_NONE, budget);
    if (list->needs_any_match) {
      list->has_rewritten_match = true;
      return end_list(f, new_bearing == BEARING_NONE, budget);
    }
    if (f->old_bearing == BEARING_SHOWN) {
      /* The read has a content etag. The document must stay where it is; later stages compare it. */
      if (new_bearing != BEARING_SHOWN || !stays_in_place(f, list, &new_place, budget)) return true;
      break;
    }
    if (new_bearing == BEARING_SHOWN) return true; /* the document may enter the page */
    /* Outside the page, a match that comes or goes changes only a total or a group. */
    if (new_bearing != f->old_bearing) return end_list(f, s->grouping != NULL || !s->is_uncounted, budget);
    /* A match that stays outside the page matters only through the fields of its group. */
    if (new_bearing == BEARING_NONE || s->grouping == NULL) return end_list(f, false, budget);
    break;
  case COMPARES_OLD_FIELDS:
    if (used != NULL && !find_fields(f, 0, used, old, budget)) return false;
    break;
  case COMPARES_NEW_FIELDS:
    if (used == NULL) break;
    if (!find_fields(f, 1, used, f->write.body, budget)) return false;
    if (texts_differ(f->finders[0].found, f->finders[1].found, used->n, budget)) return true;
    /* A group also takes values from within an array, which the finders have not compared. */
    if (s->grouping != NULL)
      return end_list(f, (f->finders[0].in_arrays | f->finders[1].in_arrays) != 0, budget);
    break;
  case COMPARES_OLD_COPY:
    if (!copy_fields(f, 0, returned, old, budget)) return false;
    break;
  case COMPARES_NEW_COPY:
    if (!copy_fields(f, 1, returned, f->write.body, budget)) return false;
    if (!copies_differ(f, budget)) return end_list(f, false, budget);
    break;
  case COMPARES_COMPACTED:
    for (size_t i = 0; i < 2; i++)
      if (!json_compact_step(&f->compactors[i], &f->copies[i], budget)) return false;
    return end_list(f, copies_differ(f, budget), budget);
  }
  f->stage++;
  return false;
}

/* ---- Following the log ---- */

/* Decodes the next entry, and begins its write if it is a single one. Returns true on a conflict. */
static bool begin_entry(struct footprint *f, const struct exchange *x, bool is_complete, size_t *budget) {
  const enum log_entry_kind kind = log_cursor_read_entry(&f->log, x->replica, f->log.index + 1, &f->write);
  budget_spend(budget, ENTRY_UNITS);
  if (kind == LOG_ENTRY_UNKNOWN) return true;
  if (kind == LOG_ENTRY_RAFT) return false;
  budget_spend(budget, f->write.operations_n * WRITE_UNITS);
  switch (f->write.type) {
  case COMMAND_PUT:
  case COMMAND_DELETE:
  case COMMAND_DROP:
    return begin_write(f, x, is_complete, budget);
  case COMMAND_DECLARE_SCHEMA:
  case COMMAND_REMOVE_SCHEMA:
    /* A schema is a document of a hidden collection. */
    return flags_of(f, hash_of_document(f, hash_of_collection(f, slice_of(SCHEMAS_COLLECTION)),
                                        f->write.collection)) &
           MARK_READ;
  case COMMAND_TRANSACTION:
  case COMMAND_LARGE_TRANSACTION:
  case COMMAND_HUGE_TRANSACTION:
  case COMMAND_BATCH:
  /* The others change no document. They are named so that the compiler asks about a new type. */
  case COMMAND_ONCE:
  case COMMAND_SCOPED_ONCE:
  case COMMAND_LASTING:
  case COMMAND_ORIGIN:
  case COMMAND_UNDOES:
  case COMMAND_NOTES:
  case COMMAND_CLOCK:
  case COMMAND_FORGET_KEYS:
  case COMMAND_ABANDON_CHANGE:
  case COMMAND_PROGRESS:
  case COMMAND_DECLARE_INDEX:
  case COMMAND_REMOVE_INDEX:
  case COMMAND_DECLARE_UNIQUE:
  case COMMAND_CHECK_UNIQUE:
  case COMMAND_RAISE_PROTOCOL:
  case COMMAND_FORGET:
  case COMMAND_MARK:
  case COMMAND_MORE_INDEXES:
  case COMMAND_DECLARE_CASELESS_ORDER:
  case COMMAND_DECLARE_SEARCH:
  case COMMAND_REMOVE_SEARCH:
  case COMMAND_DECLARE_REFERENCES:
  case COMMAND_REMOVE_REFERENCES:
  case COMMAND_RAISE_COUNTER:
    break;
  }
  return false;
}

bool footprint_follow(struct footprint *f, const struct exchange *x, bool is_complete, size_t *budget) {
  const uint64_t applied = replica_applied(x->replica);
  const uint64_t end = is_complete ? replica_last_proposal(x->replica) : applied;
  /* A conflict at index 0 would mean none. */
  if (f->log.order != replica_proposal_order(x->replica)) f->conflict_index = applied > 0 ? applied : 1;
  while (f->conflict_index == 0) {
    if (f->lists_left == 0 && f->log.operations.n == 0) log_cursor_close(&f->log);
    if (f->log.entry == NULL && f->log.index >= end) break;
    if (*budget == 0) return false;
    /* The innermost unfinished work comes first: a write's lists, an entry's writes, the log's entries. */
    bool conflicts;
    if (f->lists_left > 0)
      conflicts = compare_with_list(f, budget);
    else if (log_cursor_next_operation(&f->log, &f->write))
      conflicts = begin_write(f, x, is_complete, budget);
    else
      conflicts = begin_entry(f, x, is_complete, budget);
    if (conflicts) f->conflict_index = f->log.index;
  }
  return true;
}

void footprint_skip_proposals(struct footprint *f, const struct exchange *x) {
  assert(f->conflict_index == 0 && f->log.entry == NULL);
  f->log.index = replica_last_proposal(x->replica);
}
