#include "ceilings.h"

#include "base/memory.h"
#include "faults.h"

#include <inttypes.h>
#include <stdlib.h>

#define COLLECTION "/v1/collections/" CROWD_COLLECTION

enum { NUMBERS = 10, ABSENT = -1 };

enum kind {
  KIND_PUT,
  KIND_POST,
  KIND_IMPORT,
  KIND_TRANSACTION,
  KIND_MERGE,
  KIND_MERGING_IMPORT,
  KIND_INCREMENT,
  KIND_CLAIM,
  KIND_BY_FILTER,
  KIND_DELETE,
  KIND_DECLARE,
  KIND_DECLARE_AND_KEEP,
  KIND_REMOVE,
};

/* The crowd's request has the number or the ceiling in writes[0].amount. */
struct ceilings {
  struct ledger kinds; /* of a request's value: its enum kind */
  struct queue states; /* of struct state, oldest first */
};

/* The collection after a committed change. */
struct state {
  uint64_t index;
  int ceiling, numbers[CROWD_DOCUMENTS]; /* or ABSENT */
};

struct ceilings *ceilings_new(void) {
  struct ceilings *c = memory_zalloc(sizeof *c);
  c->states = QUEUE_OF(struct state);
  struct state *empty = queue_push(&c->states);
  *empty = (struct state){.ceiling = ABSENT};
  for (int i = 0; i < CROWD_DOCUMENTS; i++) empty->numbers[i] = ABSENT;
  return c;
}

void ceilings_free(struct ceilings *c) {
  if (c == NULL) return;
  ledger_close(&c->kinds);
  queue_close(&c->states);
  free(c);
}

static enum kind kind_of(const struct sim *s, const struct crowd_request *r) {
  return (enum kind) * ledger_get(&s->crowd->ceilings->kinds, r->writes[0].value);
}

/* ---- Requests ---- */

void ceilings_draw(struct sim *s, struct crowd_request *r) {
  static const enum kind changes[] = {KIND_DECLARE, KIND_DECLARE, KIND_DECLARE, KIND_DECLARE_AND_KEEP,
                                      KIND_REMOVE};
  const bool is_write = happens(s, 80);
  const enum kind kind = is_write ? (enum kind)sim_dice(s, KIND_DELETE + 1)
                                  : changes[sim_dice(s, sizeof changes / sizeof *changes)];
  /* Most numbers are below most ceilings, so that declarations succeed too. */
  const uint64_t number = !is_write ? NUMBERS / 2 - 2 + sim_dice(s, NUMBERS / 2)
                                    : sim_dice(s, happens(s, 75) ? NUMBERS / 3 : NUMBERS);
  r->writes[r->writes_n++] = (struct crowd_write){
      .value = ++s->values, .document = (int)sim_dice(s, CROWD_DOCUMENTS), .amount = (int)number};
  r->has_key = is_write && kind != KIND_IMPORT && kind != KIND_MERGING_IMPORT && kind != KIND_BY_FILTER &&
               happens(s, s->plan.keyed_percent);
  *ledger_put(&s->crowd->ceilings->kinds, s->values) = kind;
}

/* Appends the request's target and body, and returns its method. */
static const char *write_request(enum kind kind, const struct crowd_write *w, struct bytes *target,
                                 struct bytes *body) {
  static const struct {
    const char *method, *target;
  } forms[] = {
      [KIND_PUT] = {"PUT", COLLECTION "/d"},
      [KIND_POST] = {"POST", COLLECTION},
      [KIND_IMPORT] = {"POST", COLLECTION "?existing=replace"},
      [KIND_TRANSACTION] = {"POST", "/v1/transactions"},
      [KIND_MERGE] = {"PATCH", COLLECTION "/d"},
      [KIND_MERGING_IMPORT] = {"POST", COLLECTION "?existing=merge"},
      [KIND_INCREMENT] = {"PATCH", COLLECTION "/d"},
      [KIND_CLAIM] = {"PATCH", COLLECTION "?n:gte=1&limit=1"},
      [KIND_BY_FILTER] = {"PATCH", COLLECTION "?n:lt=2&limit=3"},
      [KIND_DELETE] = {"DELETE", COLLECTION "/d"},
      [KIND_DECLARE] = {"PUT", COLLECTION "/schema/current"},
      [KIND_DECLARE_AND_KEEP] = {"PUT", COLLECTION "/schema/current?existing=keep"},
      [KIND_REMOVE] = {"DELETE", COLLECTION "/schema/current"},
  };
  bytes_append_string(target, forms[kind].target);
  if (strcmp(forms[kind].target, COLLECTION "/d") == 0) bytes_printf(target, "%d", w->document);
  if (kind == KIND_DECLARE || kind == KIND_DECLARE_AND_KEEP) {
    bytes_printf(body, "{\"title\":\"%" PRIu64 "\",\"properties\":{\"n\":{\"maximum\":%d}}}", w->value,
                 w->amount);
  } else if (kind == KIND_INCREMENT) {
    bytes_printf(body,
                 "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":%d},"
                 "{\"op\":\"add\",\"path\":\"/v\",\"value\":%" PRIu64 "}]",
                 w->amount % 3, w->value);
  } else if (kind != KIND_DELETE && kind != KIND_REMOVE) {
    if (kind == KIND_TRANSACTION)
      bytes_printf(body,
                   "{\"operations\":[{\"method\":\"put\",\"path\":\"" CROWD_COLLECTION "/d%d\",\"body\":",
                   w->document);
    bytes_printf(body, "{\"v\":%" PRIu64 ",\"n\":%d", w->value, w->amount);
    if (kind != KIND_CLAIM && kind != KIND_BY_FILTER) bytes_printf(body, ",\"id\":\"d%d\"", w->document);
    bytes_append_string(body, kind == KIND_TRANSACTION ? "}}]}" : "}");
  }
  return forms[kind].method;
}

void ceilings_send(struct sim *s, struct client *client, const struct crowd_request *r,
                   bool allows_any_order) {
  const enum kind kind = kind_of(s, r);
  struct bytes target = {0}, body = {0}, headers = {0};
  const char *method = write_request(kind, &r->writes[0], &target, &body);
  if (kind == KIND_IMPORT || kind == KIND_MERGING_IMPORT)
    bytes_append_string(&headers, "Content-Type: application/x-ndjson\r\n");
  if (r->has_key) bytes_printf(&headers, "Idempotency-Key: ceiling-%" PRIu64 "\r\n", r->writes[0].value);
  if (allows_any_order) bytes_append_string(&headers, "Prefer: order=any\r\n");
  world_trace(s->world, client->node, "is sent %s %s %s", method, bytes_text(&target), bytes_text(&body));
  client_ask_if(client, method, bytes_text(&target), body.n > 0 ? bytes_text(&body) : NULL,
                bytes_text(&headers));
  bytes_close(&target);
  bytes_close(&body);
  bytes_close(&headers);
}

/* ---- The log ---- */

/* Returns the digits behind `name` in the text, or ABSENT. */
static int64_t number_after(struct slice text, const char *name) {
  const char *at = text.n > 0 ? memmem(text.at, text.n, name, strlen(name)) : NULL;
  int64_t number = 0;
  if (at == NULL) return ABSENT;
  for (at += strlen(name); at < text.at + text.n && *at >= '0' && *at <= '9'; at++)
    number = 10 * number + (*at - '0');
  return number;
}

static int count_above(const struct state *state, int ceiling) {
  int n = 0;
  for (int i = 0; i < CROWD_DOCUMENTS; i++) n += state->numbers[i] > ceiling;
  return n;
}

void ceilings_check_change(void *sim, const struct model_change *change) {
  struct sim *s = sim;
  struct queue *states = &s->crowd->ceilings->states;
  struct state state = *(struct state *)queue_at(states, states->n - 1);
  const bool is_schema = slice_is(change->collection, SCHEMAS_COLLECTION);
  if (!slice_is(is_schema ? change->id : change->collection, CROWD_COLLECTION)) return;
  const int number = (int)number_after(change->body, is_schema ? "\"maximum\":" : "\"n\":");
  if (change->body.n > 0) {
    const uint64_t value = (uint64_t)number_after(change->body, is_schema ? "\"title\":\"" : "\"v\":");
    struct crowd_request *r = crowd_request_of(s, value);
    r->writes[0].index = change->index;
    if (r->writes[0].is_over)
      world_fail(s->world, "v %" PRIu64 " was refused, but takes effect at %" PRIu64, value, change->index);
    if (kind_of(s, r) == KIND_DECLARE && count_above(&state, number) > 0)
      world_fail(s->world, "the ceiling %d is declared at %" PRIu64 " below a document", number,
                 change->index);
    if (!is_schema && state.ceiling != ABSENT && number > state.ceiling)
      world_fail(s->world, "v %" PRIu64 " writes %d at %" PRIu64 ", behind the ceiling %d", value, number,
                 change->index, state.ceiling);
    s->counts[is_schema ? COUNT_SCHEMAS : COUNT_CONFORMING] += is_schema || state.ceiling != ABSENT;
  }
  state.index = change->index;
  *(is_schema ? &state.ceiling : &state.numbers[change->id.at[1] - '0']) = number;
  *(struct state *)queue_push(states) = state;
}

/* ---- Responses ---- */

static bool is_refusal_true(enum kind kind, const struct crowd_write *w, const struct state *state,
                            const struct answer_seen *answer) {
  if (kind == KIND_DECLARE)
    return count_above(state, w->amount) == number_after(slice_of_bytes(&answer->body), "\"violations\":");
  const int number = kind == KIND_INCREMENT ? state->numbers[w->document] + w->amount % 3 : w->amount;
  return state->ceiling != ABSENT && number > state->ceiling;
}

/* A document and a schema that refuse an increment need not have been committed at the same moment. */
static void check_refusal(struct sim *s, const struct crowd_request *r, const struct answer_seen *answer) {
  const struct queue *states = &s->crowd->ceilings->states;
  const enum kind kind = kind_of(s, r);
  int highest = ABSENT, lowest_ceiling = ABSENT;
  for (size_t n = states->n; n > 0; n--) {
    struct state state = *(const struct state *)queue_at(states, n - 1);
    if (kind == KIND_INCREMENT) {
      int *number = &state.numbers[r->writes[0].document];
      *number = highest = *number > highest ? *number : highest;
      if (state.ceiling != ABSENT && (lowest_ceiling == ABSENT || state.ceiling < lowest_ceiling))
        lowest_ceiling = state.ceiling;
      state.ceiling = lowest_ceiling;
    }
    if (is_refusal_true(kind, &r->writes[0], &state, answer)) return;
    if (state.index <= r->first_index) break;
  }
  world_fail(s->world, "v %" PRIu64 " is refused, but no state since %" PRIu64 " has the reason: %s",
             r->writes[0].value, r->first_index, (const char *)answer->body.data);
}

enum crowd_verdict ceilings_check_response(struct sim *s, struct crowd_request *r,
                                           const struct answer_seen *answer) {
  const enum kind kind = kind_of(s, r);
  const char *text = (const char *)answer->body.data;
  struct crowd_write *w = &r->writes[0];
  if (crowd_is_unavailable(answer)) return CROWD_UNAVAILABLE;
  if (answer->status >= 500 || answer_is(answer, "idempotency_key_in_flight")) return CROWD_UNKNOWN;
  if (answer_is(answer, "write_conflict")) return CROWD_UNAVAILABLE;
  if (answer->status == 400) world_fail(s->world, "v %" PRIu64 " is malformed: %s", w->value, text);
  if (strstr(text, "\"schema_violated\"") == NULL && !answer_is(answer, "documents_violate_schema"))
    return CROWD_DECIDED;

  s->counts[COUNT_VIOLATIONS]++;
  /* An import makes no linearizable read, so its leader may be outdated. */
  if (kind != KIND_IMPORT && kind != KIND_MERGING_IMPORT) check_refusal(s, r, answer);
  if (w->index != 0 && !answer_is(answer, "change_incomplete"))
    world_fail(s->world, "v %" PRIu64 " is refused, but took effect at %" PRIu64, w->value, w->index);
  w->is_over = true;
  return CROWD_DECIDED;
}
