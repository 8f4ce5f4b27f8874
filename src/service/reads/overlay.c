#include "reads/overlay.h"

#include "reads/expansion.h"
#include "reads/own_deletes.h"
#include "tables/body_path.h"

enum { SEARCH_UNITS = 128, OVERLAY_DOCUMENT_UNITS = 512 }; /* costs, as bytes of JSON parsed */

/* ---- The entries ---- */

static int compare_names(const struct store_record *record, struct slice collection, struct slice id) {
  const int difference = slice_compare(store_record_collection(record), collection);
  return difference != 0 ? difference : slice_compare(store_record_id(record), id);
}

/* Returns the entry or NULL, and sets *at to the position where it belongs. */
static const struct overlay_entry *find_entry(const struct overlay *o, struct slice collection,
                                              struct slice id, size_t *at, size_t *budget) {
  budget_spend(budget, SEARCH_UNITS + id.n);
  *at = (size_t)FIRST_WHERE(i, 0, o->entries.n, compare_names(o->entries.at[i].record, collection, id) >= 0);
  if (*at == o->entries.n || compare_names(o->entries.at[*at].record, collection, id) != 0) return NULL;
  return &o->entries.at[*at];
}

static struct overlay_entry *insert_entry(struct overlay *o, size_t at, struct slice collection,
                                          struct slice id, struct slice body, size_t *budget) {
  const size_t bytes = sizeof(struct store_record) + collection.n + id.n + body.n;
  struct store_record *record = memory_alloc(bytes);
  *record = (struct store_record){
      .collection_bytes = (uint8_t)collection.n, .id_bytes = (uint16_t)id.n, .body_bytes = (uint32_t)body.n};
  memcpy(record->data, collection.at, collection.n);
  memcpy(record->data + collection.n, id.at, id.n);
  if (body.n > 0) memcpy(record->data + collection.n + id.n, body.at, body.n);
  o->records_bytes += bytes;
  const size_t moved_n = o->entries.n - at;
  (void)ARRAY_PUSH(o->entries);
  memmove(&o->entries.at[at + 1], &o->entries.at[at], moved_n * sizeof *o->entries.at);
  budget_spend(budget, moved_n);
  o->entries.at[at] = (struct overlay_entry){.record = record};
  return &o->entries.at[at];
}

bool overlay_hides(const struct overlay *o, const struct store_record *stored, size_t *budget) {
  size_t at;
  const struct overlay_entry *entry =
      find_entry(o, store_record_collection(stored), store_record_id(stored), &at, budget);
  return entry != NULL && entry->is_own;
}

const struct store_record *overlay_get(struct reading *r, const struct exchange *x, struct slice collection,
                                       struct slice id, bool needs_check, size_t *budget) {
  struct overlay *o = r->overlay;
  if (o != NULL) {
    size_t at;
    const struct overlay_entry *entry = find_entry(o, collection, id, &at, budget);
    if (entry != NULL && entry->is_own) return entry->record->body_bytes > 0 ? entry->record : NULL;
    if (entry == NULL && needs_check && document_id_is_valid(id))
      insert_entry(o, at, collection, id, (struct slice){0}, budget);
    if (o->entries.n - o->own_n > OVERLAY_REFERENCES_MAX)
      reading_fail(r, "The documents of an overlay can expand at most %s others. Ask for fewer expansions.",
                   GROUPED(OVERLAY_REFERENCES_MAX));
  }
  return store_view_get(r->view, replica_store(x->replica), collection, id);
}

/* ---- Parsing ---- */

static bool reject_form(struct error *error) {
  return error_set(error, PROBLEM_INVALID_READ,
                   "The field overlay of a read must be an array of objects such as {\"path\":\"items/1\","
                   "\"document\":{\"left\":4}}. The document is null for a deletion, and writes may take its "
                   "place. The only other field "
                   "is checked, which is true or false.");
}

/* The client has the right to read these collections. A check of any other would reveal its documents. */
static bool require_shown_collection(const struct named_read *read, struct slice collection,
                                     struct error *error) {
  const struct expansions *expansions = read->listing != NULL ? read->listing->expansions : NULL;
  for (size_t i = 0; expansions != NULL && i < expansions->n; i++)
    if (slice_equal(slice_of_bytes(&expansions->all[i].collection), collection)) return true;
  return slice_equal(read->collection, collection) ||
         error_set(
             error, PROBLEM_INVALID_READ,
             "The overlay has a document of \"%.*s\", which the read neither lists nor expands. Leave it "
             "out.",
             (int)collection.n, collection.at);
}

static void hash_version(struct overlay *o, struct slice document, size_t *budget) {
  if (o->has_key && document.n > 0) dependencies_add_values(&o->hashes, &o->key, document, budget);
}

/* The document is empty if the transaction has deleted it. */
static void add_own_entry(struct overlay *o, struct slice collection, struct slice id, struct slice document,
                          size_t *budget) {
  size_t at;
  find_entry(o, collection, id, &at, budget);
  struct overlay_entry *entry = insert_entry(o, at, collection, id, document, budget);
  entry->is_own = true;
  entry->is_checked = o->next.is_checked;
  o->own_n++;
  hash_version(o, document, budget);
  if (o->has_key) bytes_append_string(&o->hashes, "]");
}

/* Begins the replay of the next entry. */
static bool parse_entry(struct overlay *o, const struct named_read *read, struct reading *r,
                        const struct exchange *x, struct slice object, size_t *budget) {
  struct slice name, value, path = {0}, document = {0}, writes = {0}, checked = slice_of("false"), collection,
                            id;
  struct error *error = &r->error;
  size_t at;
  if (o->own_n == OVERLAY_DOCUMENTS_MAX)
    return error_set(error, PROBLEM_INVALID_READ,
                     "An overlay can have at most %s documents, like a transaction; split the transaction.",
                     GROUPED(OVERLAY_DOCUMENTS_MAX));
  if (json_type(object) != JSON_OBJECT) return reject_form(error);
  for (struct json_cursor cursor = json_open(object); json_next_member(&cursor, &name, &value);) {
    if (json_strings_equal(name, slice_of("\"path\"")))
      path = value;
    else if (json_strings_equal(name, slice_of("\"document\"")))
      document = value;
    else if (json_strings_equal(name, slice_of("\"writes\"")))
      writes = value;
    else if (json_strings_equal(name, slice_of("\"checked\"")))
      checked = value;
    else
      return reject_form(error);
  }
  bytes_close(&o->next.names);
  const bool has_one_content = (document.at != NULL) != (writes.at != NULL);
  if (!body_path_parse(path, &o->next.names, &collection, &id) || id.at == NULL || !has_one_content ||
      !(slice_is(checked, "true") || slice_is(checked, "false")))
    return reject_form(error);
  if (!body_path_validate(collection, id, error) || !require_shown_collection(read, collection, error))
    return false;
  if (find_entry(o, collection, id, &at, budget) != NULL)
    return error_set(error, PROBLEM_INVALID_READ,
                     "The overlay has the document \"%.*s\" twice; give only its last version.", (int)id.n,
                     id.at);

  const struct store_record *stored = store_view_get(r->view, replica_store(x->replica), collection, id);
  const struct slice stored_text = stored != NULL ? store_record_body(stored) : (struct slice){0};
  budget_spend(budget, OVERLAY_DOCUMENT_UNITS + object.n);
  o->next.is_checked = slice_is(checked, "true");
  if (o->has_key) bytes_append_string(&o->hashes, o->own_n == 0 ? "[" : ",[");
  hash_version(o, stored_text, budget);
  if (slice_is(document, "null")) {
    add_own_entry(o, collection, id, (struct slice){0}, budget);
  } else if (document.at != NULL) {
    write_replay_begin_put(&o->next.replay, collection, id, stored_text, document);
  } else {
    if (!ordered_writes_check(writes, true, PROBLEM_INVALID_READ, error)) return false;
    write_replay_begin(&o->next.replay, collection, id, stored_text, writes);
  }
  return true;
}

/* Continues the replay, and adds its document. Returns false if it has failed. */
static bool compute_entry(struct overlay *o, const struct exchange *x, size_t *budget, struct error *error) {
  struct write_replay *replay = &o->next.replay;
  struct bytes *document = &o->next.document;
  if (replay->stage != REPLAY_CLOSED) {
    const enum json_patch_progress progress = write_replay_step(replay, x, document, budget, error);
    if (progress != JSON_PATCH_DONE) return progress == JSON_PATCH_MORE;
  }
  if (replay->has_inserted_id && document->n > 0 &&
      !conformance_type_id(&o->next.conformance, x, replay->collection, replay->id, document, budget))
    return true;
  add_own_entry(o, replay->collection, replay->id, slice_of_bytes(document), budget);
  bytes_close(document);
  if (o->records_bytes <= OVERLAY_BYTES_MAX) return true;
  return error_set(error, PROBLEM_TRANSACTION_TOO_LARGE,
                   "The overlay's documents have more than %s bytes, which no transaction can write; split "
                   "the transaction.",
                   GROUPED(OVERLAY_BYTES_MAX));
}

/* Returns false if the overlay is refused. Otherwise all entries are there, unless the budget has run out. */
static bool parse_entries(struct overlay *o, const struct named_read *read, struct reading *r,
                          const struct exchange *x, size_t *budget) {
  struct slice object;
  bool is_fine = true;
  if (json_type(read->overlay) != JSON_ARRAY) return reject_form(&r->error);
  if (!o->has_begun) {
    o->unparsed = json_open(read->overlay);
    o->has_key = r->names_dependencies && read_key_find(&o->key, read) && o->key.conditions_n > 0;
    o->has_begun = true;
  }
  while (is_fine && *budget > 0) {
    if (o->next.replay.stage != REPLAY_CLOSED || o->next.document.n > 0)
      is_fine = compute_entry(o, x, budget, &r->error);
    else if (json_next_element(&o->unparsed, &object))
      is_fine = parse_entry(o, read, r, x, object, budget);
    else
      break;
  }
  if (!is_fine && r->error.has_write) {
    r->error.has_overlay_entry = true;
    r->error.overlay_entry = o->own_n;
  }
  return is_fine;
}

/* The overlay does not show what its deletions do to their children. */
static bool require_no_actions(const struct overlay *o, const struct named_read *read,
                               const struct exchange *x, size_t *budget, struct error *error) {
  /* A client that asks only for an own document wants to see the result of the writes to it. */
  size_t at;
  const bool expands = read->listing != NULL && read->listing->expansions != NULL;
  if (read->id.at != NULL && !expands && find_entry(o, read->collection, read->id, &at, budget) != NULL)
    return true;

  struct delete_paths paths;
  bool is_fine = true;
  delete_paths_find(&paths, read, x, budget);
  for (size_t i = 0; i < o->entries.n && is_fine; i++) {
    const struct store_record *record = o->entries.at[i].record;
    assert(o->entries.at[i].is_own); /* references come only with the read's result */
    if (record->body_bytes == 0)
      is_fine = delete_paths_require_none(&paths, store_record_collection(record), budget, error);
  }
  delete_paths_close(&paths);
  return is_fine;
}

/* ---- The matches ---- */

static void add_own_match(struct overlay *o, const struct selection *s, const struct store_record *record,
                          size_t *budget) {
  struct ranked match = {.place.id = store_record_id(record), .document = record};
  evaluator_place(&o->evaluator, &match.place);
  o->matches_n++;
  if (s->after.n > 0 && order_compare(&s->query, &match.place, &s->after_place) <= 0) return;
  best_add(&o->rows, &match, budget);
  o->rows_n++;
}

static bool find_matches(struct overlay *o, const struct named_read *read, const struct reading *r,
                         const struct exchange *x, size_t *budget) {
  const struct selection *s = &read->listing->selection;
  o->evaluator.query = &s->query;
  o->rows.query = &s->query;
  o->rows.max = OVERLAY_DOCUMENTS_MAX;
  for (; o->versions_n < 2 * o->own_n; o->versions_n++) {
    if (*budget == 0) return false;
    const struct store_record *record = o->entries.at[o->versions_n / 2].record;
    if (!slice_equal(store_record_collection(record), read->collection)) continue;
    if (o->versions_n % 2 == 0)
      record = store_view_get(r->view, replica_store(x->replica), read->collection, store_record_id(record));
    if (record != NULL && record->body_bytes > 0) {
      if (!o->is_within) evaluator_begin(&o->evaluator, store_record_body(record));
      const enum evaluation evaluation = evaluator_step(&o->evaluator, budget);
      o->is_within = evaluation == EVALUATION_MORE;
      if (o->is_within) return false;
      if (evaluation == EVALUATION_HOLDS && overlay_owns(record))
        add_own_match(o, s, record, budget);
      else if (evaluation == EVALUATION_HOLDS)
        *ARRAY_PUSH(o->hidden) = record;
    }
    budget_spend(budget, SEARCH_UNITS);
  }
  return best_sort(&o->rows, budget);
}

bool overlay_step(struct overlay *o, const struct named_read *read, struct reading *r,
                  const struct exchange *x, size_t *budget) {
  r->has_failed = !parse_entries(o, read, r, x, budget);
  if (r->has_failed || *budget == 0) return false;
  if (!o->is_parsed) r->has_failed = !require_no_actions(o, read, x, budget, &r->error);
  o->is_parsed = true;
  if (r->has_failed) return false;
  return read->id.at != NULL || find_matches(o, read, r, x, budget);
}

size_t overlay_memory_bytes(const struct overlay *o) {
  return write_replay_memory_bytes(&o->next.replay) + o->next.document.capacity +
         conformance_memory_bytes(&o->next.conformance) + o->records_bytes + ARRAY_BYTES(o->entries) +
         ARRAY_BYTES(o->hidden) + o->rows.capacity * sizeof *o->rows.ranked + o->hashes.capacity;
}

void overlay_close(struct overlay *o) {
  for (size_t i = 0; i < o->entries.n; i++) free(o->entries.at[i].record);
  free(o->entries.at);
  free(o->hidden.at);
  write_replay_close(&o->next.replay);
  conformance_close(&o->next.conformance);
  bytes_close(&o->next.document);
  bytes_close(&o->next.names);
  bytes_close(&o->hashes);
  best_close(&o->rows);
  evaluator_close(&o->evaluator);
}
