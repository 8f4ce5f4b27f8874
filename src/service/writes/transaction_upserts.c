/* Turns the upserts of a transaction into ordinary writes, before each attempt takes its bases:
 *
 * - If no document has the key, the upsert is a post of `create` with the key.
 * - If one has it, the upsert is a patch of that document. So it takes the document's latch, and builds on
 *   its pending writes.
 * - Without `update`, it is a COMMAND_UNCHANGED instead. The log then confirms the version that the response
 *   shows, and has it for a replay.
 *
 * An upsert keeps its form between attempts while the key stays with the same document, or stays free. */
#include "writes/key_lookup.h"
#include "writes/transaction.h"

enum { UPSERT_UNITS = 256 }; /* cost of one lookup, apart from the documents that it reads */

/* Releases the old form. The latches may point to its id, so they are given up too. */
static void reset_operation(struct exchange *x, struct transaction *t, struct operation *op) {
  assert(op->base.revision == 0 && op->patched.n == 0);
  latches_release(&t->latches);
  integrity_end_attempt(t->integrity, x->replica);
  serial_id_release(&op->serial_id);
  new_document_close(&op->document);
  t->completed_bytes -= op->draft.completed.text.n;
  draft_close(&op->draft);
  *op = (struct operation){.position = op->position,
                           .command = {.type = COMMAND_PUT, .collection = op->command.collection},
                           .names = op->names,
                           .upsert = op->upsert};
  op->upsert->form = UPSERT_UNDECIDED;
}

static void become_change(struct exchange *x, struct transaction *t, struct operation *op, struct slice id) {
  struct upsert *upsert = op->upsert;
  const bool is_found = upsert->form == UPSERT_PATCHES || upsert->form == UPSERT_KEEPS;
  if (is_found && slice_equal(op->command.id, id)) return;

  reset_operation(x, t, op);
  upsert->found_id.n = 0;
  bytes_append_slice(&upsert->found_id, id);
  op->command.id = slice_of_bytes(&upsert->found_id);
  op->needs_base = true;
  upsert->form = upsert->update.n > 0 ? UPSERT_PATCHES : UPSERT_KEEPS;
  if (upsert->form == UPSERT_PATCHES) operation_set_patch(op, upsert->update);
}

/* Returns false if the new document is too large, or has an invalid id. */
static bool become_creation(struct exchange *x, struct transaction *t, struct operation *op,
                            struct error *error) {
  struct upsert *upsert = op->upsert;
  if (upsert->form == UPSERT_CREATES) return true;

  reset_operation(x, t, op);
  const struct slice text = slice_of_bytes(&upsert->created), raw_id = document_find_id(text);
  if (!new_document_prepare(x, text, raw_id, op->command.collection, (struct slice){0}, &op->document, error))
    return false;
  operation_use_document(op);
  upsert->form = UPSERT_CREATES;
  if (!upsert_key_is_id(&upsert->key)) {
    op->command.condition = COMMAND_CREATE;
    return true;
  }

  /* The id is known, so the missing document is a base. As in a path, "7" may stand for the integer. */
  op->needs_base = true;
  if (json_type(raw_id) == JSON_STRING) op->draft.inserted_id = op->command.id;
  return true;
}

enum upserts_verdict transaction_decide_upserts(struct exchange *x, struct transaction *t, size_t *position,
                                                size_t *budget, struct error *error) {
  size_t found_bytes = 0;
  for (struct operation *op = t->operations; op < t->operations + t->operations_n; op++) {
    if (op->upsert == NULL) continue;
    struct upsert_key *key = &op->upsert->key;
    *position = op->position;
    const enum schema_result bound = upsert_key_bind(key, x, op->command.collection, budget, error);
    if (bound != SCHEMA_VALID) return bound == SCHEMA_MORE ? UPSERTS_MORE : UPSERTS_REFUSED;

    struct key_holder holder;
    const enum key_lookup_result result =
        key_look_up(x, key, op->command.collection, t->is_confirming, &holder, error);
    x->call->units += UPSERT_UNITS;
    if (result == KEY_LACKS_INDEX) return UPSERTS_REFUSED;
    if (result == KEY_IS_UNSETTLED) return UPSERTS_WAIT;
    if (result == KEY_IS_FREE && !become_creation(x, t, op, error)) return UPSERTS_REFUSED;
    if (result == KEY_IS_FOUND) {
      become_change(x, t, op, holder.id);
      /* All lookups share one step, so the bytes that they read must be bounded. */
      found_bytes += holder.body_bytes;
      if (found_bytes > CORACLE_RAFT_ENTRY_BYTES_MAX) return UPSERTS_TOO_LARGE;
    }
    op->schema_hash = key->schema_hash;
  }
  return transaction_has_distinct_documents(x, t, position, error) ? UPSERTS_DECIDED : UPSERTS_REFUSED;
}

bool transaction_keys_are_still_free(struct exchange *x, struct transaction *t) {
  for (struct operation *op = t->operations; op < t->operations + t->operations_n; op++) {
    if (op->upsert == NULL || op->needs_base) continue;
    struct key_holder holder;
    struct error ignored; /* the next attempt reports it */
    x->call->units += UPSERT_UNITS;
    if (key_look_up(x, &op->upsert->key, op->command.collection, false, &holder, &ignored) != KEY_IS_FREE)
      return false;
  }
  return true;
}

/* A write that lost the key would make each repetition of the upsert add another document. */
bool upsert_keeps_its_key(const struct exchange *x, const struct operation *op, struct error *error) {
  enum { QUOTED_BYTES_MAX = 200 };
  const struct upsert *upsert = op->upsert;
  if (upsert_key_is_id(&upsert->key)) return true; /* no write can change an id */
  const struct key_field *lost = upsert_key_find_mismatch(&upsert->key, x->api, op->command.body);
  if (lost == NULL) return true;

  const int name_bytes = (int)smaller_of(lost->name.n, QUOTED_BYTES_MAX);
  if (upsert->form == UPSERT_PATCHES)
    return error_set(error, PROBLEM_PATCH_NOT_APPLICABLE,
                     "The update would change the field %.*s of the key. Leave that field out, or use a "
                     "patch operation.",
                     name_bytes, lost->name.at);
  return error_set(error, PROBLEM_INVALID_FIELD,
                   "The schema would give the new document another value in the field %.*s of the key. "
                   "Choose a field that it does not set.",
                   name_bytes, lost->name.at);
}

struct slice upsert_stored_id(const struct exchange *x, const struct operation *op) {
  struct upsert_key *key = &op->upsert->key;
  struct key_holder holder;
  struct error ignored; /* without an index, the id comes from the log */
  if (key_look_up(x, key, op->command.collection, true, &holder, &ignored) != KEY_IS_FOUND)
    return (struct slice){0};
  if (upsert_key_is_id(key)) return holder.id;

  /* The index may have become caseless since the first request. Only the very same values have matched under
   * any index. */
  const struct store_record *record = store_get(replica_store(x->replica), op->command.collection, holder.id);
  assert(record != NULL);
  for (const struct key_field *field = key->fields; field < key->fields + key->fields_n; field++)
    if (!slice_equal(key_value_at(store_record_body(record), &field->path), field->value))
      return (struct slice){0};
  return holder.id;
}

void upsert_free(struct upsert *upsert) {
  if (upsert == NULL) return;
  upsert_key_close(&upsert->key);
  bytes_close(&upsert->created);
  bytes_close(&upsert->found_id);
  free(upsert);
}
