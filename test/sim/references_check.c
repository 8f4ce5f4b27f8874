/* The checks of the workload "references" (references.h). */
#include "references.h"

#include <inttypes.h>

const char *const action_names[ACTIONS] = {"", "refuse", "cascade", "null"};

/* ---- The committed state ---- */

const char *related_field_name(const struct related *r, unsigned collection, unsigned field) {
  static const char *const names[FIELDS] = {"a", "box.to", "id"};
  return r->is_renamed && collection == 0 && field == FIELD_TOP ? "z" : names[field];
}

static unsigned id_in(json_t *object, const char *field) {
  const char *text = json_string_value(json_object_get(object, field));
  return (unsigned)(text != NULL ? strtoul(text, NULL, 10) : number_in(object, field));
}

static struct related_row read_row(json_t *document) {
  return (struct related_row){.value = number_in(document, "v"),
                              .parents = {id_in(document, json_object_get(document, "z") != NULL ? "z" : "a"),
                                          id_in(json_object_get(document, "box"), "to"),
                                          id_in(document, "id")}};
}

static struct foreign_key read_key(json_t *declaration) {
  struct foreign_key key = {.is_unverified = json_is_true(json_object_get(declaration, "unverified"))};
  if (declaration == NULL) return key;
  key.to = (unsigned)(json_string_value(json_object_get(declaration, "to"))[1] - '0');
  for (enum action action = ACTION_REFUSE; action < ACTIONS; action++)
    if (strcmp(action_names[action], json_string_value(json_object_get(declaration, "on_delete"))) == 0)
      key.action = action;
  return key;
}

void related_observe(void *related, const struct model_change *change) {
  struct related *r = related;
  const char *text = change->body.n > 0 ? change->body.at : "";
  json_t *body = json_loadb(text, change->body.n, 0, NULL);
  world_trace(r->sim->world, 0, "entry %" PRIu64 " (%s): %.*s/%.*s = %.*s", change->index,
              change->origin != ORIGIN_NONE ? origin_kind_name(change->origin) : "setting",
              (int)change->collection.n, change->collection.at, (int)change->id.n, change->id.at,
              (int)change->body.n, text);
  if (slice_is(change->collection, SCHEMAS_COLLECTION)) {
    r->is_renamed |= memmem(text, change->body.n, "\"z\"", 3) != NULL;
  } else if (slice_is(change->collection, REFERENCES_COLLECTION)) {
    const unsigned c = (unsigned)(change->id.at[1] - '0');
    for (unsigned field = 0; field < FIELDS; field++) {
      struct foreign_key *key = &r->now.keys[c][field], old = *key;
      *key = read_key(json_object_get(body, related_field_name(r, c, field)));
      r->sim->counts[COUNT_VERIFIED] +=
          old.is_unverified && key->action != ACTION_NONE && !key->is_unverified;
    }
  } else if (change->collection.at[0] == 'r') {
    struct related_row *row = &r->now.rows[change->collection.at[1] - '0'][change->id.at[0] - '0'];
    *row = read_row(body);
    row->revision = change->index;
    r->sim->counts[COUNT_EXPIRED] += change->origin == ORIGIN_EXPIRY;
    row->expires = change->expires;
    if (row->value != 0) bursts_note_stored(&r->bursts, row->value);
  }
  json_decref(body);
}

bool related_is_orphan(const struct related_state *state, const struct foreign_key *key, unsigned parent) {
  return key->action != ACTION_NONE && parent != 0 && state->rows[key->to][parent].value == 0;
}

/* Returns the rows that have a reference with this action to one of the parents. */
static uint32_t children_of(const struct related_state *state, uint32_t parents, enum action action) {
  uint32_t children = 0;
  for (unsigned c = 0; c < RELATED_MAX; c++)
    for (unsigned field = 0; field < FIELDS; field++)
      for (unsigned id = 1; state->keys[c][field].action == action && id <= ROWS; id++)
        if ((parents & row_bit(state->keys[c][field].to, state->rows[c][id].parents[field])) != 0)
          children |= row_bit(c, id);
  return children;
}

/* Returns the rows with all that cascades from them. */
static uint32_t with_descendants(const struct related_state *state, uint32_t rows) {
  for (uint32_t known = 0; rows != known; rows |= children_of(state, rows, ACTION_CASCADE)) known = rows;
  return rows;
}

/* ---- Entries ---- */

_Noreturn static void fail_row(struct related *r, unsigned c, unsigned id, const char *what) {
  world_fail(r->sim->world, "at %" PRIu64 ", r%u/%u %s", r->now.index, c, id, what);
}

/* Returns the rows that the last entry may treat as deleted, if it is one part of a delete. */
static uint32_t rows_in_parts(const struct related *r, const struct related_state *before) {
  return r->bursts.model->origin == ORIGIN_DELETE_BY_FILTER ? with_descendants(before, r->split_rows) : 0;
}

/* Checks a row that exists after an entry that is no restore. Returns the number of its nulled fields. */
static unsigned check_row(struct related *r, const struct related_state *before, unsigned c, unsigned id) {
  const struct related_row *old = &before->rows[c][id], *row = &r->now.rows[c][id];
  unsigned nulled = 0;
  if (row->value != old->value && (*ledger_put(&r->versions, row->value << 32 | row_bit(c, id)))++ > 0)
    fail_row(r, c, id, "goes back to an older version");
  for (unsigned field = 0; field < FIELDS; field++) {
    const struct foreign_key *key = &before->keys[c][field];
    const unsigned parent = row->parents[field], old_parent = old->parents[field];
    const bool was_orphan = related_is_orphan(before, key, old_parent);
    if (related_is_orphan(&r->now, key, parent) && !(was_orphan && parent == old_parent))
      fail_row(r, c, id, "becomes an orphan of an unverified reference");
    if (row->value != old->value || parent == old_parent) continue;
    const bool has_lost_parent = related_is_orphan(&r->now, key, old_parent) ||
                                 (rows_in_parts(r, before) & row_bit(key->to, old_parent)) != 0;
    if (parent != 0 || key->action != ACTION_NULL || was_orphan || !has_lost_parent)
      fail_row(r, c, id, "is changed without a cause");
    if (row->expires != old->expires) fail_row(r, c, id, "loses its time to live");
    nulled++;
  }
  return nulled;
}

/* Returns the deleted rows that a request may have named, or 0 if no request explains the others. */
static uint32_t find_named(const struct related *r, const struct related_state *before, uint32_t deleted,
                           enum origin_kind origin) {
  if (origin == ORIGIN_WRITE || origin == ORIGIN_CLAIM) {
    for (uint32_t row = 1; row <= deleted; row <<= 1)
      if (with_descendants(before, row & deleted) == deleted) return row;
    return 0;
  }
  if (origin == ORIGIN_TRANSACTION || origin == ORIGIN_UNDO_TRANSACTION) {
    for (uint32_t i = r->deletes.n; i-- > 0;) {
      const uint32_t named = r->deletes.at[i];
      const uint32_t reached = origin == ORIGIN_TRANSACTION ? with_descendants(before, named) : named;
      if ((named & ~deleted) == 0 && (deleted & ~reached) == 0) return named;
    }
    return 0;
  }
  for (unsigned c = 0; c < RELATED_MAX; c++) {
    const uint32_t named = deleted & collection_bits(c);
    if (origin == ORIGIN_DELETE_BY_FILTER && with_descendants(before, named) == deleted) return named;
  }
  if ((deleted & ~rows_in_parts(r, before)) == 0) return deleted;
  return origin == ORIGIN_DROP || origin == ORIGIN_EXPIRY ? deleted : 0;
}

static void check_deletes(struct related *r, const struct related_state *before, uint32_t deleted,
                          enum origin_kind origin) {
  const uint32_t named = find_named(r, before, deleted, origin);
  if (named == 0) world_fail(r->sim->world, "entry %" PRIu64 " deletes too much", r->now.index);
  if (named == deleted) return;
  r->sim->counts[COUNT_CASCADES]++;
  r->sim->counts[COUNT_CASCADED] += (unsigned)__builtin_popcount(deleted & ~named);
  r->sim->counts[COUNT_CYCLES] += (deleted & ~children_of(before, deleted, ACTION_CASCADE)) == 0;
}

void related_check_entry(void *related, const struct model *model) {
  struct related *r = related;
  const struct related_state *before = &r->past.at[r->past.n - 1];
  uint32_t deleted = 0;
  unsigned nulled = 0;
  if (r->is_renamed) return;
  r->now.index = model->applied;
  for (unsigned c = 0; c < RELATED_MAX; c++)
    for (unsigned id = 1; id <= ROWS; id++) {
      const bool exists = r->now.rows[c][id].value != 0;
      if (!exists && before->rows[c][id].value != 0) deleted |= row_bit(c, id);
      /* A parent may have got its time to live before an unverified reference was stored. */
      if (exists && model->origin != ORIGIN_RESTORE && model->origin != ORIGIN_EXPIRY)
        nulled += check_row(r, before, c, id);
    }
  if (deleted != 0) check_deletes(r, before, deleted, model->origin);
  if (nulled > 0 && model->origin == ORIGIN_UNDO_TRANSACTION)
    world_fail(r->sim->world, "the undo at %" PRIu64 " sets a reference to null", r->now.index);
  r->sim->counts[COUNT_EARLY_NULLS] += deleted == 0 ? nulled : 0;
  r->sim->counts[COUNT_NULLED] += nulled;
  *ARRAY_PUSH(r->past) = r->now;
}

/* ---- Responses ---- */

static bool refuses(struct related_state state, struct burst_call *call) {
  const unsigned c = (unsigned)call->notes[NOTE_COLLECTION], id = (unsigned)call->notes[NOTE_ID];
  if (call->kind == CALL_DELETE) {
    const uint32_t deleted = with_descendants(&state, row_bit(c, id));
    return state.rows[c][id].value != 0 && (children_of(&state, deleted, ACTION_REFUSE) & ~deleted) != 0;
  }
  json_t *document = json_loads(bytes_text(&call->body), 0, NULL);
  state.rows[c][id] = read_row(document);
  json_decref(document);
  for (unsigned field = 0; field < FIELDS; field++)
    if (related_is_orphan(&state, &state.keys[c][field], state.rows[c][id].parents[field])) return true;
  return false;
}

void related_check_call(void *related, struct burst_call *call, int status, json_t *body) {
  struct related *r = related;
  const bool is_missing = burst_call_has_code(call, "reference_missing");
  const bool is_referenced = burst_call_has_code(call, "still_referenced");
  r->sim->counts[COUNT_PARENTS_MISSING] += is_missing;
  r->sim->counts[COUNT_STILL_REFERENCED] += is_referenced;
  r->sim->counts[COUNT_ORPHANS_FOUND] += status == 409 && number_in(body, "orphans") > 0;
  if (call->kind == 0 || r->is_renamed) return;
  if (burst_call_has_code(call, "write_conflict")) burst_call_fail(call, "a plain write starves");
  if (!is_missing && !is_referenced) return;
  for (const struct related_state *state = &r->past.at[r->past.n - 1]; !refuses(*state, call); state--)
    if (state->index <= call->asked_index) burst_call_fail(call, "a refusal was never true");
}
