#include "tables/ordered_writes.h"

#include <assert.h>

#include "tables/conformance.h"
#include "tables/document.h"
#include "tables/frozen_fields.h"

enum { ORDERED_WRITE_UNITS = 128 }; /* cost of beginning a write, as bytes of JSON parsed */

/* ---- Naming the tables ---- */

void table_names_add(struct bytes *names, const struct exchange *x, struct slice collection) {
  enum { SEARCHED_PER_UNIT = 16 };
  if (!stored_schema_is_table(replica_newest_schema(x->replica, collection).body)) return;
  struct bytes quoted = {0};
  json_append_string(&quoted, collection);
  x->call->units += names->n / SEARCHED_PER_UNIT;
  if (names->n == 0 || memmem(names->data, names->n, quoted.data, quoted.n) == NULL) {
    bytes_append_string(names, names->n == 0 ? "[" : ",");
    bytes_append_slice(names, slice_of_bytes(&quoted));
  }
  bytes_close(&quoted);
}

void table_names_end(struct bytes *names, struct bytes *object) {
  if (names->n == 0) return;
  field_name(object, "tables");
  bytes_append_slice(object, slice_of_bytes(names));
  bytes_append_string(object, "]");
  bytes_close(names);
}

/* ---- Parsing ---- */

static bool is_text(struct slice value, const char *quoted) {
  return value.n > 0 && json_type(value) == JSON_STRING && json_strings_equal(value, slice_of(quoted));
}

static bool parse_write(struct slice object, struct ordered_write *write) {
  struct slice name, value, method = {0};
  *write = (struct ordered_write){0};
  if (json_type(object) != JSON_OBJECT) return false;
  for (struct json_cursor cursor = json_open(object); json_next_member(&cursor, &name, &value);) {
    if (is_text(name, "\"method\""))
      method = value;
    else if (is_text(name, "\"body\""))
      write->body = value;
    else
      return false;
  }
  if (write->body.at == NULL) {
    write->method = ORDERED_DELETE;
    return is_text(method, "\"delete\"");
  }
  const enum json_type type = json_type(write->body);
  if (is_text(method, "\"patch\"")) {
    write->method = ORDERED_PATCH;
    return type == JSON_OBJECT || type == JSON_ARRAY;
  }
  write->method = ORDERED_PUT;
  return is_text(method, "\"put\"") && type == JSON_OBJECT;
}

static bool name_write(size_t index, struct error *error) {
  error->has_write = true;
  error->write = index;
  return false;
}

static bool reject_number_of_writes(enum problem problem, struct error *error) {
  return error_set(error, problem, "The field writes must be an array of 1 to %s writes.",
                   GROUPED(ORDERED_WRITES_MAX));
}

bool ordered_writes_check(struct slice writes, bool may_end_with_delete, enum problem problem,
                          struct error *error) {
  struct ordered_write write = {0};
  struct slice object;
  size_t n = 0;
  if (json_type(writes) != JSON_ARRAY) return reject_number_of_writes(problem, error);
  for (struct json_cursor cursor = json_open(writes); json_next_element(&cursor, &object); n++) {
    if (n == ORDERED_WRITES_MAX) return reject_number_of_writes(problem, error);
    if (!parse_write(object, &write)) {
      error_set(error, problem,
                "Each of the writes must be {\"method\":\"put\",\"body\":DOCUMENT}, "
                "{\"method\":\"patch\",\"body\":PATCH} or {\"method\":\"delete\"}, without other fields.");
      return name_write(n, error);
    }
    const bool is_merge = write.method == ORDERED_PATCH && json_type(write.body) == JSON_OBJECT;
    if (is_merge && !patch_check_is_merge(write.body, "add the field with a JSON patch", error))
      return name_write(n, error);
  }
  if (n == 0) return reject_number_of_writes(problem, error);
  if (write.method == ORDERED_DELETE && !may_end_with_delete)
    return error_set(error, problem, "The last of the writes is a delete. Send a delete operation instead.");
  return true;
}

void ordered_writes_note(struct slice writes, struct notes_record *record, size_t *budget) {
  struct ordered_write write;
  struct slice object;
  for (struct json_cursor cursor = json_open(writes);
       !record->is_incomplete && json_next_element(&cursor, &object);) {
    if (parse_write(object, &write) && write.method == ORDERED_PATCH)
      notes_add_patch(record, write.body, budget);
    else
      record->is_incomplete = true;
    budget_spend(budget, object.n);
  }
}

/* ---- One write ---- */

static bool apply_put(struct write_replay *r, struct error *error) {
  struct parsed_document parsed;
  if (!document_parse(r->write.body, document_find_id(r->write.body), &parsed, error)) return false;
  const bool has_other_id = parsed.has_id && !slice_equal(slice_of_bytes(&parsed.id), r->id);
  r->has_inserted_id = !parsed.has_id;
  if (parsed.has_id)
    bytes_append_slice(&r->next, r->write.body);
  else
    document_with_id(&parsed, r->id, r->document, &r->next);
  bytes_close(&parsed.id);
  if (has_other_id)
    return error_set(
        error, PROBLEM_ID_MISMATCH,
        "The document \"%.*s\" has another id in its field \"id\". Correct it, or leave the field out.",
        (int)r->id.n, r->id.at);
  return true;
}

/* Continues to compute r->next. A delete leaves it empty. */
static enum json_patch_progress apply_write(struct write_replay *r, const struct exchange *x, size_t *budget,
                                            struct error *error) {
  if (r->write.method == ORDERED_DELETE) {
    r->stored = (struct slice){0};
    return JSON_PATCH_DONE;
  }
  if (r->write.method == ORDERED_PUT) {
    budget_spend(budget, r->write.body.n + r->document.n); /* both are searched for their ids */
    return apply_put(r, error) ? JSON_PATCH_DONE : JSON_PATCH_FAILED;
  }
  const struct patch_input input = {.kind = json_type(r->write.body) == JSON_ARRAY ? JSON_PATCH
                                                                                   : JSON_MERGE_PATCH,
                                    .is_plain = true,
                                    .patch = r->write.body,
                                    .collection = r->collection,
                                    .id = r->id,
                                    .document = r->document.n > 0 ? r->document : slice_of("{}")};
  const enum json_patch_progress progress = patcher_step(&r->patcher, x, &input, &r->next, budget, error);
  if (progress == JSON_PATCH_DONE && r->document.n == 0) r->has_inserted_id = r->patcher.has_inserted_id;
  return progress;
}

static void end_write(struct write_replay *r) {
  bytes_close(&r->last);
  r->last = r->next;
  r->next = (struct bytes){0};
  r->document = slice_of_bytes(&r->last);
  r->replayed_bytes += r->last.n;
  r->stage = REPLAY_BETWEEN_WRITES;
}

/* This function and the next return false if the write has failed. */
static bool continue_writing(struct write_replay *r, const struct exchange *x, size_t *budget,
                             struct error *error) {
  if (r->replayed_bytes > REPLAYED_BYTES_MAX)
    return error_set(
        error, PROBLEM_TRANSACTION_TOO_LARGE,
        "The transaction writes large documents too often: their versions have more than %s bytes. "
        "Join the patches of a document, or split the transaction.",
        GROUPED(REPLAYED_BYTES_MAX));
  const enum schema_result loaded = newest_strict_schema_load(&r->held, x, r->collection, budget, error);
  if (loaded != SCHEMA_VALID) return loaded == SCHEMA_MORE;
  if (r->write.method != ORDERED_PATCH && r->stored.n > 0 &&
      !frozen_fields_allow_replacement(x, r->collection, r->held.schema, error))
    return false;
  const enum json_patch_progress progress = apply_write(r, x, budget, error);
  if (progress != JSON_PATCH_DONE) return progress == JSON_PATCH_MORE;
  if (r->held.schema == NULL || r->write.method == ORDERED_DELETE) {
    end_write(r);
    return true;
  }
  /* The versions in between are not validated, so their timestamps must not replace the stored ones. */
  const struct completion completion = {.timestamps = timestamp_rule_of_request(x),
                                        .base = r->stored.n > 0 ? r->stored : r->document,
                                        .wall_ms = x->view->wall_ms,
                                        .bytes_max = x->api->document_bytes_max,
                                        .check = CHECK_NOTHING};
  if (r->validator == NULL) r->validator = schema_validator_new(x->api->secret);
  schema_validator_begin_completing(r->validator, r->held.schema, slice_of_bytes(&r->next), &completion);
  r->stage = REPLAY_COMPLETING;
  return true;
}

static bool continue_completing(struct write_replay *r, const struct exchange *x, size_t *budget,
                                struct error *error) {
  struct completed_document completed = {0};
  const enum schema_result result = schema_validator_step(r->validator, budget);
  if (result == SCHEMA_MORE) return true;
  if (result == SCHEMA_INVALID) return schema_violation_to_error(r->validator, x, error);
  if (schema_validator_take_completed(r->validator, &completed)) {
    bytes_close(&r->next);
    r->next = completed.text;
  }
  end_write(r);
  return true;
}

/* ---- All writes ---- */

void write_replay_begin(struct write_replay *r, struct slice collection, struct slice id, struct slice stored,
                        struct slice writes) {
  assert(r->stage == REPLAY_CLOSED);
  r->stage = REPLAY_BETWEEN_WRITES;
  r->collection = collection;
  r->id = id;
  r->stored = stored;
  r->document = stored;
  r->left = json_open(writes);
  r->begun_n = 0;
  r->has_inserted_id = false;
}

void write_replay_begin_put(struct write_replay *r, struct slice collection, struct slice id,
                            struct slice stored, struct slice document) {
  write_replay_begin(r, collection, id, stored, slice_of("[]"));
  r->write = (struct ordered_write){ORDERED_PUT, document};
  r->stage = REPLAY_WRITING;
}

static void end_document(struct write_replay *r) {
  patcher_close(&r->patcher);
  held_schema_release(&r->held);
  bytes_close(&r->last);
  bytes_close(&r->next);
  r->stage = REPLAY_CLOSED;
}

/* Returns false behind the last write. */
static bool begin_next_write(struct write_replay *r, size_t *budget) {
  struct slice object;
  if (!json_next_element(&r->left, &object)) return false;
  const bool is_valid = parse_write(object, &r->write);
  assert(is_valid);
  budget_spend(budget, ORDERED_WRITE_UNITS + object.n);
  r->begun_n++;
  r->stage = REPLAY_WRITING;
  return true;
}

enum json_patch_progress write_replay_step(struct write_replay *r, const struct exchange *x,
                                           struct bytes *result, size_t *budget, struct error *error) {
  bool is_fine = true;
  assert(r->stage != REPLAY_CLOSED);
  while (is_fine) {
    if (r->stage == REPLAY_BETWEEN_WRITES && !begin_next_write(r, budget)) {
      bytes_close(result);
      *result = r->last;
      r->last = (struct bytes){0};
      end_document(r);
      return JSON_PATCH_DONE;
    }
    if (*budget == 0) return JSON_PATCH_MORE;
    if (r->stage == REPLAY_WRITING)
      is_fine = continue_writing(r, x, budget, error);
    else
      is_fine = continue_completing(r, x, budget, error);
  }
  if (r->begun_n > 0) name_write(r->begun_n - 1, error);
  end_document(r);
  return JSON_PATCH_FAILED;
}

size_t write_replay_memory_bytes(const struct write_replay *r) {
  return r->last.capacity + r->next.capacity + r->patcher.text_bytes +
         (r->validator != NULL ? schema_validator_memory(r->validator) : 0);
}

void write_replay_close(struct write_replay *r) {
  end_document(r);
  schema_validator_free(r->validator);
  *r = (struct write_replay){0};
}
