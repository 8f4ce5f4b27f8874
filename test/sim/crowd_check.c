/* The rules for the crowd's requests.
 *
 *   - A committed document is what its request makes of the committed document before it, and the request's
 *     conditions hold there. So no increment is lost, and no patch builds on a proposal that failed. The
 * model (world_model.c) checks that no value is written twice.
 *   - A success names the entry in which the write took effect, and shows the document of that entry.
 *   - A rejection is true of a committed state between the request and the response. The write then never
 *     takes effect, not even by an earlier try that arrives late.
 *   - A change by filter writes only documents that match, each once, and no more than its limit. It counts
 *     them correctly, and misses none that matched all the time.
 *   - A write is not unique only if another document has its address. A declaration succeeds only if the
 * index is enforced, and fails only on duplicates. world_unique.c checks the index itself.
 *   - Contention alone is no reason to reject a patch or a transaction. A merging import may lose to PUTs. */
#include "crowd.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

/* Returns what follows the first `before` in the JSON text, or "". */
static const char *text_after(struct slice text, const char *before) {
  const char *at = text.n > 0 ? memmem(text.at, text.n, before, strlen(before)) : NULL;
  return at != NULL ? at + strlen(before) : "";
}

static int64_t number_in(struct slice text, const char *before) {
  return strtoll(text_after(text, before), NULL, 10);
}

static bool has_code(struct slice text, const char *code) {
  struct bytes field = {0};
  bytes_printf(&field, "\"code\":\"%s\"", code);
  const bool has = text.n > 0 && memmem(text.at, text.n, field.data, field.n) != NULL;
  bytes_close(&field);
  return has;
}

/* ---- Committed states ---- */

const struct model *crowd_model(struct sim *s) {
  uint8_t cluster[CLUSTER_ID_BYTES];
  WORLD_CHECK(s->world, sim_main(s, cluster));
  const struct cluster_record *record = record_of(s->world, cluster);
  WORLD_CHECK(s->world, record->model.applied == record->committed.n); /* plan.c sees to that */
  return &record->model;
}

struct crowd_state crowd_state_at(const struct crowd *crowd, int document, uint64_t index) {
  for (size_t n = crowd->states[document].n; n > 0; n--) {
    const struct crowd_state *state = queue_at(&crowd->states[document], n - 1);
    if (state->index <= index) return *state;
  }
  return (struct crowd_state){0};
}

static bool is_patch(const struct crowd_write *write) {
  return write->method == CROWD_MERGE || write->method == CROWD_INCREMENT;
}

/* Returns the problem code that the write must get in this state, or NULL. */
static const char *expected_problem(const struct crowd_write *write, struct crowd_state state) {
  if (!state.exists && (write->method == CROWD_DELETE || (is_patch(write) && !write->creates)))
    return "document_not_found";
  if (state.exists && write->method == CROWD_POST) return "document_exists";
  if (write->if_match != 0 && (!state.exists || state.index != write->if_match)) return "precondition_failed";
  if (write->tested != 0 && state.value != write->tested) return "patch_test_failed";
  if (write->method == CROWD_INCREMENT && state.left + write->amount < 0) return "increment_out_of_range";
  return NULL;
}

static struct crowd_state expected_state(const struct crowd_write *write, struct crowd_state before) {
  struct crowd_state after = is_patch(write) ? before : (struct crowd_state){0};
  after.expires |= write->expires_in != 0;
  if (write->email != 0) after.email = write->email;
  after.left += write->amount;
  if (write->method != CROWD_MERGE) after.sum += write->value;
  return after;
}

static bool matches_filter(enum crowd_method method, struct crowd_state state) {
  return state.exists && (method == CROWD_DELETE ? state.left == 0 : state.left >= 1);
}

static unsigned changed_count(const struct crowd_write *write) {
  return (unsigned)__builtin_popcount(write->changed);
}

void crowd_check_change(void *sim, const struct model_change *change) {
  struct sim *s = sim;
  struct crowd *crowd = s->crowd;
  if (!slice_is(change->collection, CROWD_COLLECTION)) return;
  const int document = change->id.at[1] - '0';
  const struct crowd_state before = crowd_state_at(crowd, document, change->index),
                           after = {.index = change->index,
                                    .exists = change->body.n > 0,
                                    .expires = change->expires,
                                    .value = (uint64_t)number_in(change->body, "\"v\":"),
                                    .sum = (uint64_t)number_in(change->body, "\"sum\":"),
                                    .email = *text_after(change->body, "\"email\":\""),
                                    .left = number_in(change->body, "\"left\":")};
  const bool is_with_base = crowd->applied_us[document] == s->world->now_us;
  *(struct crowd_state *)queue_push(&crowd->states[document]) = after;
  crowd->applied_us[document] = s->world->now_us;
  if (!after.exists && change->is_in_batch && !before.expires && !matches_filter(CROWD_DELETE, before))
    world_fail(s->world, "v %" PRIu64 " is deleted at %" PRIu64 " by a filter that it does not match",
               before.value, change->index);
  if (!after.exists) return;

  struct crowd_request *r = crowd_request_of(s, after.value);
  struct crowd_write *write = &r->writes[after.value - r->writes[0].value];
  const struct crowd_state expected = expected_state(write, before);
  const char *wrong = expected_problem(write, before);
  if (write->is_over) wrong = "its client was told otherwise";
  if (r->form == CROWD_BY_FILTER && !matches_filter(write->method, before))
    wrong = "the filter does not match";
  if (r->limit > 0 && changed_count(write) == r->limit) wrong = "the limit was reached";
  if (wrong == NULL &&
      (after.sum != expected.sum || after.left != expected.left || after.email != expected.email))
    wrong = "it was computed from another document";
  if (wrong == NULL && after.expires != expected.expires) wrong = "its expiry is wrong";
  if (wrong != NULL)
    world_fail(s->world, "v %" PRIu64 " must not follow v %" PRIu64 " at %" PRIu64 ": %s: %.*s", after.value,
               before.value, change->index, wrong, (int)change->body.n, change->body.at);
  WORLD_CHECK(s->world, write->document == document || r->form == CROWD_BY_FILTER);
  write->document = document;
  write->changed |= 1u << document;
  write->index = change->index;
  s->counts[COUNT_CROWD_WRITES]++;
  s->counts[r->limit == 1 ? COUNT_CLAIMS : COUNT_BY_FILTER] += r->form == CROWD_BY_FILTER;
  /* A patch that is committed together with its base was computed from a proposal. */
  s->counts[COUNT_CHAINED] += is_patch(write) && is_with_base;
}

/* ---- Responses ---- */

/* The outcome of one write, as the response reports it. */
struct outcome {
  struct slice text;
  uint64_t revision;    /* of a success */
  uint64_t from, until; /* it must be true of the state after one of these entries */
};

static void check_success(struct sim *s, const struct crowd_write *write, const struct outcome *outcome) {
  s->written = true;
  if (write->method != CROWD_DELETE) {
    if (write->index == 0 || write->index != outcome->revision)
      world_fail(s->world, "v %" PRIu64 " is acknowledged at %" PRIu64 ", but took effect at %" PRIu64,
                 write->value, outcome->revision, write->index);
    return;
  }
  for (uint64_t index = outcome->from + 1; index <= outcome->until; index++)
    if (crowd_state_at(s->crowd, write->document, index - 1).exists &&
        !crowd_state_at(s->crowd, write->document, index).exists)
      return;
  world_fail(s->world, "the deletion of d%d is acknowledged, but did not happen", write->document);
}

/* The text may contain the document. If it does, it must be the document of this state. */
static bool shows_state(struct slice text, struct crowd_state state) {
  const uint64_t value = (uint64_t)number_in(text, "\"v\":");
  return value == 0 || (value == state.value && (uint64_t)number_in(text, "\"sum\":") == state.sum &&
                        number_in(text, "\"left\":") == state.left);
}

/* Returns true if the document that the response names, or else any other, has the write's address after the
 * entry at `index`. A transaction is evaluated by its end. */
static bool is_address_taken(struct sim *s, const struct crowd_request *r, const struct crowd_write *write,
                             struct slice text, uint64_t index) {
  const char *named = text_after(text, "\"other_id\":\"d");
  const char address = expected_state(write, crowd_state_at(s->crowd, write->document, index)).email;
  for (int document = 0; document < CROWD_DOCUMENTS && address != 0; document++) {
    struct crowd_state state = crowd_state_at(s->crowd, document, index);
    if (document == write->document || (*named != '\0' && *named - '0' != document)) continue;
    for (size_t i = 0; r->form == CROWD_TRANSACTION && i < r->writes_n; i++)
      if (r->writes[i].document == document) state = expected_state(&r->writes[i], state);
    if (tolower(state.email) == tolower(address)) return true;
  }
  return false;
}

/* Returns true if a document that matches after the entry at `index` rejects the claim's patch in this way.
 */
static bool is_claim_rejected(struct sim *s, const struct crowd_write *write, struct slice text,
                              uint64_t index) {
  for (int document = 0; document < CROWD_DOCUMENTS; document++) {
    const struct crowd_state state = crowd_state_at(s->crowd, document, index);
    const char *code = expected_problem(write, state);
    if (matches_filter(write->method, state) && code != NULL && has_code(text, code)) return true;
  }
  return false;
}

static void check_rejection(struct sim *s, const struct crowd_request *r, const struct crowd_write *write,
                            const struct outcome *outcome) {
  s->counts[COUNT_CROWD_REJECTIONS]++;
  s->counts[COUNT_NOT_UNIQUE] += has_code(outcome->text, "not_unique");
  for (uint64_t index = outcome->from; index <= outcome->until; index++) {
    if (r->form == CROWD_BY_FILTER && is_claim_rejected(s, write, outcome->text, index)) return;
    if (r->form == CROWD_BY_FILTER) continue;
    const struct crowd_state state = crowd_state_at(s->crowd, write->document, index);
    const char *code = expected_problem(write, state);
    if (code == NULL && is_address_taken(s, r, write, outcome->text, index)) code = "not_unique";
    if (code != NULL && has_code(outcome->text, code) && shows_state(outcome->text, state)) return;
  }
  world_fail(s->world,
             "no committed state from %" PRIu64 " to %" PRIu64 " explains the rejection of v %" PRIu64
             ": %.*s",
             outcome->from, outcome->until, write->value, (int)outcome->text.n, outcome->text.at);
}

static void expect_no_effect(struct sim *s, struct crowd_write *write) {
  if (write->index != 0)
    world_fail(s->world, "v %" PRIu64 " is rejected, but took effect at %" PRIu64, write->value,
               write->index);
  write->is_over = true;
}

/* Each line succeeds or fails alone. The lines of a merge may be answered out of order. */
static void check_import(struct sim *s, struct crowd_request *r, struct outcome outcome) {
  for (const char *at = outcome.text.at, *end; (end = strchr(at, '\n')) != NULL; at = end + 1) {
    outcome.text = (struct slice){at, (size_t)(end - at)};
    outcome.revision = (uint64_t)number_in(outcome.text, "\"revision\":");
    const int64_t line = number_in(outcome.text, "\"line\":"),
                  status = number_in(outcome.text, "\"status\":");
    WORLD_CHECK(s->world, line <= (int64_t)r->writes_n);
    if (line == 0 || status == 504) continue;
    if (status < 300)
      check_success(s, &r->writes[line - 1], &outcome);
    else
      expect_no_effect(s, &r->writes[line - 1]);
    if (has_code(outcome.text, "not_unique")) check_rejection(s, r, &r->writes[line - 1], &outcome);
  }
}

static void check_none_missed(struct sim *s, const struct crowd_write *write, const struct outcome *outcome) {
  for (int document = 0; document < CROWD_DOCUMENTS; document++) {
    uint64_t index = outcome->from;
    while (index <= outcome->until &&
           matches_filter(write->method, crowd_state_at(s->crowd, document, index)))
      index++;
    if (index > outcome->until && (write->changed >> document & 1) == 0)
      world_fail(s->world, "v %" PRIu64 " misses d%d, which matched from %" PRIu64 " to %" PRIu64,
                 write->value, document, outcome->from, outcome->until);
  }
}

/* The response counts the documents that were changed. It may be cut short, or replay a claim whose document
 * has changed since. */
static void check_by_filter(struct sim *s, struct crowd_request *r, int status,
                            const struct outcome *outcome) {
  struct crowd_write *write = &r->writes[0];
  const uint64_t changed =
      has_code(outcome->text, "document_changed") ? 1 : (uint64_t)number_in(outcome->text, "\"changed\":");
  /* "changed":0 is not remembered, so an earlier try may take effect later. */
  const bool may_differ =
      r->is_in_doubt && changed == 0 && (write->index == 0 || write->index > outcome->from);
  if (write->method != CROWD_DELETE && changed != changed_count(write) && !may_differ)
    world_fail(s->world, "v %" PRIu64 " has changed %u documents, but is told: %s", write->value,
               changed_count(write), outcome->text.at);
  write->is_over = !may_differ;
  if (status != 200) return;
  if (r->limit == 1 && changed == 1) {
    check_success(s, write, outcome);
    WORLD_CHECK(s->world,
                shows_state(outcome->text, crowd_state_at(s->crowd, write->document, write->index)));
  }
  if (r->limit == 0 || changed < r->limit) check_none_missed(s, write, outcome);
}

static bool has_duplicates(const struct crowd *crowd, enum uniqueness kind, uint64_t index) {
  for (int i = 0; i < CROWD_DOCUMENTS; i++)
    for (int k = 0; k < i; k++) {
      const char a = crowd_state_at(crowd, i, index).email, b = crowd_state_at(crowd, k, index).email;
      if (a != 0 && (kind == UNIQUE_ASCII ? tolower(a) == tolower(b) : a == b)) return true;
    }
  return false;
}

/* A client asks for `caseless`, and the cluster's protocol decides which letters that covers. */
static enum uniqueness as_declared(enum uniqueness kind) {
  return uniqueness_ignores_case(kind) ? UNIQUE_ASCII : uniqueness_comparison(kind);
}

static void check_declaration(struct sim *s, enum uniqueness kind, int status,
                              const struct outcome *outcome) {
  if (has_code(outcome->text, "write_conflict")) return; /* the index was removed meanwhile */
  s->counts[COUNT_DECLARED] += status == 201;
  s->counts[COUNT_DUPLICATES] += status == 409;
  for (uint64_t index = outcome->from; index <= outcome->until; index++) {
    const uint64_t *enforced = ledger_get(&crowd_model(s)->unique.history, index);
    if (status < 300 && enforced != NULL && as_declared((enum uniqueness)(*enforced)) == kind) return;
    if (has_code(outcome->text, "not_unique") && has_duplicates(s->crowd, kind, index)) return;
  }
  world_fail(s->world,
             "no committed state from %" PRIu64 " to %" PRIu64 " explains the response to a declaration: %s",
             outcome->from, outcome->until, outcome->text.at);
}

uint64_t crowd_header_number(const struct answer_seen *answer, const char *name) {
  const char *value = answer_header(answer, name);
  return value != NULL ? strtoull(value + (*value == '"'), NULL, 10) : 0;
}

bool crowd_is_unavailable(const struct answer_seen *answer) {
  const int status = answer->status;
  return status == 307 || status == 403 || status == 503 || status == 507 ||
         answer_is(answer, "cluster_too_old");
}

enum crowd_verdict crowd_check_response(struct sim *s, struct crowd_request *r,
                                        const struct answer_seen *answer) {
  const int status = answer->status;
  const bool is_replay = answer_header(answer, "Idempotency-Replayed") != NULL;
  /* The response names the node's applied index, which leaves out proposals that were committed later. An
   * import sends its head before it is done. */
  const struct outcome outcome = {.text = slice_of_bytes(&answer->body),
                                  .revision = crowd_header_number(answer, "ETag"),
                                  .from = is_replay ? r->first_index : r->last_index,
                                  .until = r->form == CROWD_IMPORT
                                               ? crowd_model(s)->applied
                                               : crowd_header_number(answer, "Coracle-Revision")};
  if (status == 504 || answer_is(answer, "idempotency_key_in_flight")) return CROWD_UNKNOWN;
  if (answer_is(answer, "write_conflict") && r->unique == UNIQUE_NONE && r->form != CROWD_IMPORT)
    world_fail(s->world, "v %" PRIu64 " gets write_conflict under mere contention: %s", r->writes[0].value,
               outcome.text.at);
  if (r->form == CROWD_BY_FILTER &&
      (status == 200 || answer_is(answer, "change_incomplete") || answer_is(answer, "document_changed"))) {
    check_by_filter(s, r, status, &outcome);
    return CROWD_DECIDED;
  }
  const bool is_unavailable = crowd_is_unavailable(answer);
  /* Only a final rejection also holds for an earlier try whose outcome is unknown. */
  if (status >= 300 && !(is_unavailable && r->is_in_doubt))
    for (size_t i = 0; i < r->writes_n; i++) expect_no_effect(s, &r->writes[i]);
  if (is_unavailable) return CROWD_UNAVAILABLE;
  WORLD_CHECK(s->world, outcome.until <= crowd_model(s)->applied && (r->has_key || !is_replay));

  if (r->form == CROWD_BY_FILTER && r->limit != 1) {
    world_fail(s->world, "a change by filter is rejected: %s", outcome.text.at);
  } else if (r->form == CROWD_DROP || r->form == CROWD_REMOVE_INDEX) {
    WORLD_CHECK(s->world, status == 204 || answer_is(answer, "index_not_found"));
  } else if (r->unique != UNIQUE_NONE) {
    check_declaration(s, r->unique, status, &outcome);
  } else if (r->form == CROWD_DECLARE_INDEX) {
    WORLD_CHECK(s->world, status == 200 || status == 201);
  } else if (r->form == CROWD_IMPORT) {
    WORLD_CHECK(s->world, status == 200);
    check_import(s, r, outcome);
  } else if (status >= 300) {
    const size_t failed =
        r->form == CROWD_TRANSACTION ? (size_t)number_in(outcome.text, "\"operation\":") : 0;
    WORLD_CHECK(s->world, failed < r->writes_n);
    check_rejection(s, r, &r->writes[failed], &outcome);
  } else {
    const char *result = outcome.text.at;
    for (const struct crowd_write *write = r->writes; write < r->writes + r->writes_n; write++) {
      check_success(s, write, &outcome);
      if (write->method == CROWD_DELETE || (is_replay && answer->body.n == 0)) continue;
      if (r->form == CROWD_TRANSACTION) result = strstr(result + 1, "\"body\":");
      WORLD_CHECK(s->world, result != NULL);
      const struct slice document = {result, strcspn(result, "}")};
      WORLD_CHECK(s->world, shows_state(document, crowd_state_at(s->crowd, write->document, write->index)));
    }
  }
  return CROWD_DECIDED;
}
