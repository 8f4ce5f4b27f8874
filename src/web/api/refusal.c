/* The record of a refusal is an ordinary keyed write whose condition can never hold. The real problem is in
 * the key's note. src/data/store/README.md has the layout. */
#include "api/refusal.h"

#include <assert.h>
#include <stdlib.h>

#include "api/idempotency.h"
#include "api/proposals.h"
#include "base/codec.h"
#include "base/memory.h"

/* The problems that follow from the stored documents. Their positions stand in the log, so only append. */
static const enum problem problems[] = {
    PROBLEM_DOCUMENT_NOT_FOUND,    PROBLEM_PRECONDITION_FAILED,    PROBLEM_PATCH_TEST_FAILED,
    PROBLEM_PATCH_NOT_APPLICABLE,  PROBLEM_INCREMENT_OUT_OF_RANGE, PROBLEM_DOCUMENT_TOO_LARGE,
    PROBLEM_TRANSACTION_TOO_LARGE, PROBLEM_INVALID_PATCH,          PROBLEM_SCHEMA_VIOLATED,
    PROBLEM_INVALID_FIELD,         PROBLEM_FIELD_BEING_FILLED,     PROBLEM_REFERENCE_MISSING,
    PROBLEM_STILL_REFERENCED,      PROBLEM_PARENT_CANNOT_EXPIRE,   PROBLEM_CASCADE_TOO_LARGE,
    PROBLEM_NOT_ALLOWED,           PROBLEM_SCHEMA_REPLACED,        PROBLEM_INVALID_ID,
    PROBLEM_DUPLICATE_OPERATION,
};
enum { PROBLEMS_N = sizeof problems / sizeof *problems };

/* These bytes tell the note of a refusal from other notes, such as a generated id. */
static const uint8_t note_prefix[] = {0, 'r', 'e', 'f', 'u', 's', 'a', 'l'};

/* A note has one byte for the operation, in which this value means none. An operation from this number on has
 * that value there too, and stands in two later bytes, which are 0 otherwise. */
enum { NOTE_NO_OPERATION = 128 };

/* Returns PROBLEMS_N if the problem is not in the table. */
static size_t problem_number(enum problem problem) {
  size_t number = 0;
  while (number < PROBLEMS_N && problems[number] != problem) number++;
  return number;
}

bool refusal_must_be_recorded(const struct exchange *x, const struct error *error) {
  /* No copy of a malformed patch can take effect, and its client may correct it under the same key. */
  if (error->problem == PROBLEM_INVALID_PATCH && !error->is_valid_elsewhere) return false;
  return idempotency_get_key_and_hash(x->call) != NULL && problem_number(error->problem) < PROBLEMS_N;
}

static void write_note(const struct refusal *refusal, uint8_t note[COMMAND_DIGEST_BYTES]) {
  memset(note, 0, COMMAND_DIGEST_BYTES);
  memcpy(note, note_prefix, sizeof note_prefix);
  uint8_t *at = write_uint(note + sizeof note_prefix, problem_number(refusal->error->problem), 1);
  at = write_uint(at, smaller_of(refusal->operation, NOTE_NO_OPERATION), 1);
  at = write_uint(at, refusal->error->has_operation ? refusal->error->operation + 1 : 0, 2);
  if (refusal->operation >= NOTE_NO_OPERATION && refusal->operation != REFUSAL_NO_OPERATION)
    write_uint(at, refusal->operation, 2);
}

bool refusal_is_noted(const uint8_t note[COMMAND_DIGEST_BYTES]) {
  return memcmp(note, note_prefix, sizeof note_prefix) == 0;
}

void refusal_read_note(const uint8_t note[COMMAND_DIGEST_BYTES], struct error *error, size_t *operation) {
  struct reader r = reader_of(note + sizeof note_prefix, COMMAND_DIGEST_BYTES - sizeof note_prefix);
  const size_t number = get_u8(&r);
  if (!refusal_is_noted(note) || number >= PROBLEMS_N) return;
  error->problem = problems[number];
  *operation = get_u8(&r);
  const size_t patch_operation = get_u16(&r);
  const size_t high_operation = get_u16(&r);
  if (*operation == NOTE_NO_OPERATION)
    *operation = high_operation != 0 ? high_operation : REFUSAL_NO_OPERATION;
  error->has_operation = patch_operation > 0;
  error->operation = error->has_operation ? patch_operation - 1 : 0;
}

enum api_action refusal_record(struct exchange *x, struct job *job, struct refusal *refusal,
                               const struct error *error, size_t operation, enum refused_write write) {
  /* No document has revision 0. The names are not the request's, so no reader of its collection wakes up. */
  const struct command put = {.type = COMMAND_PUT,
                              .condition = COMMAND_IF_REVISION,
                              .revision = 0,
                              .collection = slice_of("-"),
                              .id = slice_of("refusal"),
                              .body = slice_of("{}")};
  /* A claim would take a failed PUT for a lost race, and try again. A failed transaction is final. */
  const struct command transaction = {.type = COMMAND_TRANSACTION, .operations = &put, .operations_n = 1};
  assert(refusal_must_be_recorded(x, error) && operation <= REFUSAL_NO_OPERATION);
  /* The key takes disk space and memory. A client that deletes must learn of a conflict even on a full node,
   * so that it can try again. */
  const bool deletes = write == REFUSED_DELETES;
  const bool lacks_memory = deletes ? x->view->memory_out : x->view->memory_full;
  if (!write_require_space(x, deletes ? RESERVE_FOR_DELETES : RESERVE_NONE, lacks_memory ? 1 : 0))
    return API_RESPONDED;

  refusal_close(refusal);
  *refusal = (struct refusal){.error = memory_alloc(sizeof *error), .operation = operation};
  *refusal->error = *error;
  if (error->current != NULL) {
    refusal->current = store_get(replica_store(x->replica), store_record_collection(error->current),
                                 store_record_id(error->current));
    assert(refusal->current == error->current);
    store_record_ref(refusal->current);
  }

  /* The request's own note comes back, since the request may yet be evaluated again under another key. */
  const struct command_once once = x->call->once;
  write_note(refusal, x->call->once.note);
  const enum api_action action = job_propose(x, job, write == REFUSED_SINGLE_WRITE ? &put : &transaction, 0);
  memcpy(x->call->once.note, once.note, sizeof once.note);
  return action;
}

void refusal_close(struct refusal *refusal) {
  store_record_unref(refusal->current);
  free(refusal->error);
  *refusal = (struct refusal){0};
}
