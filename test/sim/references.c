/* The requests of the workload "references" (references.h). */
#include "references.h"

#include <inttypes.h>
#include <sys/param.h>

#define TYPES "\"type\":[\"integer\",\"string\",\"null\"]"
#define SCHEMA_WITH(field)                                                                                   \
  "{\"properties\":{\"id\":{\"type\":\"integer\"},\"v\":{},\"code\":{}," field                               \
  ",\"box\":{\"type\":\"object\",\"properties\":{\"to\":{" TYPES "}}}}}"
#define SCHEMA SCHEMA_WITH("\"a\":{" TYPES "}")
#define RENAMING_SCHEMA SCHEMA_WITH("\"z\":{" TYPES ",\"x-renamed-from\":\"a\"}")
#define RENAMING COLLECTIONS "r0/schema/current?table=true&existing=fill"

enum { BURSTS = 30 };

static unsigned below(struct related *r, uint64_t limit) {
  return (unsigned)sim_dice(r->sim, limit);
}

/* ---- Documents ---- */

/* Prefers a document that exists, or one that is missing. */
static unsigned draw_id(struct related *r, unsigned c, bool exists) {
  unsigned id = 1 + below(r, ROWS);
  for (int i = 0; i < 2 && (r->now.rows[c][id].value != 0) != exists; i++) id = 1 + below(r, ROWS);
  return id;
}

/* Many writes keep the stored parent, which tempts a node to skip its check. */
static void append_parent(struct related *r, unsigned c, unsigned id, unsigned field, struct bytes *out) {
  unsigned parent = r->now.rows[c][id].parents[field];
  if (parent == 0 || happens(r->sim, 40))
    parent = happens(r->sim, 30) ? 0 : draw_id(r, r->wanted[c][field].to, true);
  const unsigned spelling = below(r, 5);
  if (parent == 0)
    bytes_append_string(out, "null");
  else
    bytes_printf(out, spelling == 0 ? "\"%u\"" : spelling == 1 ? "%u.0" : "%u", parent);
}

/* The code is unique in r0, so the store rejects some parents that were pending. A bulk patch has id 0. */
static void append_document(struct related *r, unsigned c, unsigned id, bool is_patch, struct bytes *out) {
  bytes_printf(out, "{\"v\":%" PRIu64, ++r->sim->values);
  if (id != 0) bytes_printf(out, ",\"id\":%u", id);
  if (c == 0 && happens(r->sim, is_patch ? 5 : 50)) bytes_printf(out, ",\"code\":%u", below(r, 2));
  if (happens(r->sim, is_patch ? 30 : 90)) {
    bytes_printf(out, ",\"%s\":", related_field_name(r, c, FIELD_TOP));
    append_parent(r, c, id, FIELD_TOP, out);
  }
  if (happens(r->sim, is_patch ? 30 : 70)) {
    bytes_append_string(out, ",\"box\":{\"to\":");
    append_parent(r, c, id, FIELD_NESTED, out);
    bytes_append_string(out, "}");
  }
  bytes_append_string(out, "}");
}

/* ---- Writes ---- */

static void draw_single_write(struct related *r, unsigned c, struct burst_call *call) {
  const unsigned kind = below(r, 100), id = draw_id(r, c, kind >= 35);
  const bool is_post = kind < 12, is_patch = kind >= 55 && kind < 75, is_delete = kind >= 75;
  call->method = is_post ? "POST" : is_patch ? "PATCH" : is_delete ? "DELETE" : "PUT";
  call->kind = is_patch ? 0 : is_delete ? CALL_DELETE : CALL_PUT;
  call->is_atomic = true;
  call->notes[NOTE_COLLECTION] = c;
  call->notes[NOTE_ID] = id;
  bytes_printf(&call->target, COLLECTIONS "r%u", c);
  if (!is_post) bytes_printf(&call->target, "/%u", id);
  if (is_patch && happens(r->sim, 30))
    bytes_append_string(&call->target, "?create=true");
  else if (!is_delete && happens(r->sim, 4))
    bytes_append_string(&call->target, "?expires_in=1");
  else if (!is_post && happens(r->sim, 8))
    bytes_append_string(&call->headers, "If-Match: *\r\n");
  else if (!is_post && happens(r->sim, 12))
    bytes_printf(&call->headers, "If-Match: \"%" PRIu64 "\"\r\n", MAX(r->now.rows[c][id].revision, 1));
  if (!is_delete) append_document(r, c, id, is_patch, &call->body);
  r->sim->counts[COUNT_PATCHES] += is_patch;
}

static void draw_transaction(struct related *r, struct burst_call *call) {
  uint32_t named = 0, deleted = 0;
  call->method = "POST";
  call->is_atomic = true;
  bytes_append_string(&call->target, "/v1/transactions");
  if (happens(r->sim, 10))
    bytes_printf(&call->headers, "Prefer: change=u%" PRIu64 ", change-kind=undo-transaction\r\n",
                 r->sim->values);
  for (unsigned n = 2 + below(r, 3); n > 0; n--) {
    const unsigned kind = below(r, 5), c = below(r, r->collections_n), id = draw_id(r, c, kind >= 2);
    const bool is_patch = kind == 3, is_delete = kind == 4;
    if ((named & row_bit(c, id)) != 0) continue;
    bytes_printf(&call->body, "%s{\"method\":\"%s\",\"path\":\"r%u/%u\"",
                 named != 0 ? "," : "{\"operations\":[",
                 is_delete  ? "delete"
                 : is_patch ? "patch"
                            : "put",
                 c, id);
    named |= row_bit(c, id);
    if (is_delete) {
      deleted |= row_bit(c, id);
    } else {
      bytes_append_string(&call->body, ",\"body\":");
      append_document(r, c, id, is_patch, &call->body);
    }
    bytes_append_string(&call->body, "}");
  }
  if (happens(r->sim, 20))
    bytes_append_string(&call->body, ",{\"method\":\"check\",\"path\":\"r0\",\"if_match\":\"*\"}");
  bytes_append_string(&call->body, "]}");
  if (deleted != 0) *ARRAY_PUSH(r->deletes) = deleted;
  r->sim->counts[COUNT_TRANSACTIONS]++;
}

/* Writes row 1 of r0, and all missing rows. Single writes could not keep up with the cascades. */
static void draw_refill(struct related *r, struct burst_call *call) {
  call->method = "POST";
  call->is_atomic = true;
  bytes_append_string(&call->target, "/v1/transactions");
  for (unsigned c = 0; c < r->collections_n; c++)
    for (unsigned id = 1; id <= ROWS; id++) {
      if (call->body.n > 0 && r->now.rows[c][id].value != 0) continue;
      const unsigned top = 1 + below(r, ROWS), nested = 1 + below(r, id);
      bytes_printf(&call->body, "%s{\"method\":\"put\",\"path\":\"r%u/%u\",",
                   call->body.n > 0 ? "," : "{\"operations\":[", c, id);
      bytes_printf(&call->body, "\"body\":{\"v\":%" PRIu64 ",\"id\":%u,\"%s\":%u,\"box\":{\"to\":%u}}}",
                   ++r->sim->values, id, related_field_name(r, c, FIELD_TOP), top, nested);
    }
  bytes_append_string(&call->body, "]}");
  r->sim->counts[COUNT_TRANSACTIONS]++;
}

static void draw_bulk_write(struct related *r, unsigned c, struct burst_call *call) {
  static const char *const limits[] = {"1", "2", "all"};
  const bool deletes = happens(r->sim, 50);
  call->method = deletes ? "DELETE" : "PATCH";
  bytes_printf(&call->target, COLLECTIONS "r%u?limit=%s", c, limits[below(r, 3)]);
  bytes_append_string(&call->target, happens(r->sim, 50) ? "&id:gte=" : "&box.to:lte=");
  bytes_append_u64(&call->target, 1 + below(r, ROWS));
  if (!deletes) append_document(r, c, 0, true, &call->body);
  if (!deletes || happens(r->sim, 40)) return;
  bytes_append_string(&call->target, "&atomic=false");
  if (r->sim->plan.draws_constants) r->split_rows |= collection_bits(c);
}

static void draw_import(struct related *r, unsigned c, struct burst_call *call) {
  static const char *const modes[] = {"fail", "replace", "merge"};
  call->method = "POST";
  bytes_printf(&call->target, COLLECTIONS "r%u?existing=%s", c, modes[below(r, 3)]);
  bytes_append_string(&call->headers, SENDS_NDJSON);
  for (unsigned n = 1 + below(r, ROWS); n > 0; n--) {
    append_document(r, c, 1 + below(r, ROWS), false, &call->body);
    bytes_append_string(&call->body, "\n");
  }
}

/* An old backup knows nothing of references, and may have orphans. */
static void draw_old_restore(struct related *r, struct burst_call *call) {
  bursts_set_restore(call);
  bytes_append_string(&call->body, "{\"coracle_backup\":1,\"revision\":1,\"documents\":1}\n");
  for (unsigned c = below(r, r->collections_n); c < r->collections_n; c++) {
    bytes_printf(&call->body, "{\"collection\":\"r%u\",\"document\":", c);
    append_document(r, c, 1 + below(r, ROWS), false, &call->body);
    bytes_append_string(&call->body, "}\n");
  }
  bytes_append_string(&call->body, "{\"end\":true,\"documents\":1}\n");
}

/* ---- Declarations ---- */

static struct foreign_key draw_key(struct related *r, unsigned field) {
  static const enum action actions[] = {ACTION_REFUSE,  ACTION_CASCADE, ACTION_CASCADE,
                                        ACTION_CASCADE, ACTION_NULL,    ACTION_NULL};
  struct foreign_key key = {.to = below(r, r->collections_n)};
  if (happens(r->sim, field == FIELD_ID ? 12 : 85)) key.action = actions[below(r, field == FIELD_ID ? 4 : 6)];
  return key;
}

static void append_declaration(const struct related *r, unsigned c, unsigned field,
                               const struct foreign_key *key, struct bytes *out) {
  bytes_printf(out, COLLECTIONS "r%u/references/%s", c, related_field_name(r, c, field));
  if (key->action != ACTION_NONE)
    bytes_printf(out, "?to=r%u&on_delete=%s", key->to, action_names[key->action]);
}

static bool is_as_wanted(const struct related *r, unsigned c, unsigned field) {
  const struct foreign_key *key = &r->now.keys[c][field];
  return key->action == r->wanted[c][field].action && !key->is_unverified;
}

static void draw_declaration(struct related *r, unsigned c, unsigned field, struct burst_call *call) {
  struct foreign_key key = r->wanted[c][field];
  if (is_as_wanted(r, c, field)) {
    if (happens(r->sim, 60))
      key.action = ACTION_NONE;
    else
      key = r->wanted[c][field] = draw_key(r, field);
  }
  call->method = key.action == ACTION_NONE ? "DELETE" : "PUT";
  append_declaration(r, c, field, &key, &call->target);
}

/* Declares each wanted reference while nothing else happens. */
static void declare_all(struct related *r) {
  struct bytes target = {0};
  for (unsigned c = 0; c < r->collections_n; c++)
    for (unsigned field = 0; field < FIELDS; field++) {
      const struct foreign_key *key = &r->wanted[c][field];
      unsigned orphans = 0;
      int status;
      if (key->action == ACTION_NONE) continue;
      for (unsigned id = 1; id <= ROWS; id++)
        orphans += related_is_orphan(&r->now, key, r->now.rows[c][id].parents[field]);
      target.n = 0;
      append_declaration(r, c, field, key, &target);
      json_t *body = bursts_ask(&r->bursts, "PUT", bytes_text(&target), NULL, &status);
      WORLD_CHECK(r->sim->world, number_in(body, "orphans") == orphans);
      WORLD_CHECK(r->sim->world, orphans > 0 ? status == 409 : status < 300 && is_as_wanted(r, c, field));
      json_decref(body);
    }
  bytes_close(&target);
}

/* A client may have given the new name another reference meanwhile. The refusal then says to delete the old
 * one. */
static void finish_renaming(struct world *w) {
  const int leader = world_leader(w);
  if (world_status(w, leader, "PUT", RENAMING, RENAMING_SCHEMA) == 200) return;
  assert_answer(w, leader, "PUT", RENAMING, RENAMING_SCHEMA, 409, "field_in_use");
  assert_answer(w, leader, "DELETE", COLLECTIONS "r0/references/a", NULL, 204, NULL);
  assert_answer(w, leader, "PUT", RENAMING, RENAMING_SCHEMA, 200, NULL);
}

/* ---- A seed ---- */

static void draw_call(void *related, struct burst_call *call) {
  struct related *r = related;
  const unsigned kind = below(r, 100), c = below(r, r->collections_n), field = below(r, FIELDS);
  if (r->renames && happens(r->sim, r->is_renamed ? 3 : 1)) {
    call->method = "PUT";
    bytes_append_string(&call->target, RENAMING);
    bytes_append_string(&call->body, RENAMING_SCHEMA);
  } else if (happens(r->sim, is_as_wanted(r, c, field) ? r->declaring_percent : 40)) {
    draw_declaration(r, c, field, call);
  } else if (happens(r->sim, r->restoring_percent)) {
    if (happens(r->sim, 30))
      draw_old_restore(r, call);
    else
      bursts_draw_backup(&r->bursts, call);
  } else if (r->now.rows[c][1 + below(r, ROWS)].value == 0 && happens(r->sim, 20)) {
    draw_refill(r, call);
  } else if (kind < 60) {
    draw_single_write(r, c, call);
  } else if (kind < 77) {
    draw_transaction(r, call);
  } else if (kind < 86) {
    draw_bulk_write(r, c, call);
  } else if (kind < 98) {
    draw_import(r, c, call);
  } else {
    call->method = "DELETE";
    call->is_atomic = true;
    bytes_printf(&call->target, COLLECTIONS "r%u?drop=true", c);
    r->sim->counts[COUNT_DROPS]++;
  }
}

void references_run(struct sim *s) {
  enum { RENAMING_REFUSALS = 6 }; /* the first ones */
  static const char *const refusals[] = {"schema_violated",      "schema_replaced",
                                         "field_being_filled",   "field_in_use",
                                         "invalid_field",        "documents_violate_schema",
                                         "reference_missing",    "still_referenced",
                                         "parent_cannot_expire", "documents_violate_reference",
                                         "reference_conflict",   "reference_not_found",
                                         "write_conflict",       "not_unique",
                                         "document_exists",      "document_not_found",
                                         "precondition_failed",  NULL};
  struct world *w = s->world;
  struct related related = {.sim = s}, *r = &related;
  r->bursts = (struct bursts){
      .sim = s, .workload = r, .draw = draw_call, .check = related_check_call, .refusals = refusals};
  r->renames = happens(s, 25);
  if (!r->renames) r->bursts.refusals += RENAMING_REFUSALS;
  r->collections_n = 1 + below(r, RELATED_MAX);
  r->declaring_percent = below(r, 8);
  r->restoring_percent = below(r, 4);
  for (unsigned c = 0; c < r->collections_n; c++)
    for (unsigned field = 0; field < FIELDS; field++) r->wanted[c][field] = draw_key(r, field);
  *ARRAY_PUSH(r->past) = r->now;
  w->observe = related_observe;
  w->observe_entry = related_check_entry;
  w->observer = r;

  bursts_begin(&r->bursts);
  const int leader = world_leader(w);
  if (happens(s, 60))
    assert_answer(w, leader, "PUT", COLLECTIONS "r0/indexes/code?unique=true", NULL, 201, NULL);
  if (happens(s, 25))
    assert_answer(w, leader, "PUT", COLLECTIONS "r0/schema/current?table=true", SCHEMA, 201, NULL);
  if (happens(s, 50))
    assert_answer(w, leader, "PUT", COLLECTIONS "r1/schema/current?table=true", SCHEMA, 201, NULL);
  assert_answer(w, leader, "PUT", COLLECTIONS "r1/indexes/a,v", NULL, 201, NULL);
  declare_all(r);
  bursts_run(&r->bursts, BURSTS);
  WORLD_UNTIL(w, r->bursts.model->expiring_n == 0, 1000 * EXPIRES_IN_MAX);
  if (r->is_renamed) finish_renaming(w);
  s->counts[COUNT_RENAMED] = r->is_renamed;
  declare_all(r);

  bursts_close(&r->bursts);
  ARRAY_CLOSE(r->past);
  ARRAY_CLOSE(r->deletes);
  ledger_close(&r->versions);
}
