/* Draws the requests of the crowd's workloads, and writes them as HTTP. */
#include "crowd.h"
#include "faults.h"

#include <ctype.h>
#include <inttypes.h>

/* ---- Drawing ---- */

static struct crowd_write *add_write(struct sim *s, struct crowd_request *r, enum crowd_method method,
                                     int document) {
  struct crowd_write *write = &r->writes[r->writes_n++];
  *write = (struct crowd_write){.method = method, .document = document, .value = ++s->values};
  if (method == CROWD_PUT || method == CROWD_POST) write->amount = (int)sim_dice(s, 4);
  return write;
}

/* Most writes sell an item. The stock stays near 0, so that a stale or uncommitted state gives another
 * response. Conditions name the committed state, or guess at one that is only proposed. */
static void draw_stock_write(struct sim *s, struct crowd_request *r, int document) {
  static const enum crowd_method others[] = {CROWD_PUT, CROWD_PUT, CROWD_POST, CROWD_DELETE, CROWD_MERGE};
  const struct crowd_state state = crowd_state_at(s->crowd, document, r->first_index);
  const enum crowd_method method = happens(s, state.exists ? 75 : 40)
                                       ? CROWD_INCREMENT
                                       : others[sim_dice(s, sizeof others / sizeof *others)];
  struct crowd_write *write = add_write(s, r, method, document);
  if (method == CROWD_DELETE) return;
  if (happens(s, 5)) write->expires_in = 1 + (unsigned)sim_dice(s, EXPIRES_IN_MAX);
  if (method == CROWD_POST) return;
  if (happens(s, 15)) write->if_match = happens(s, 50) ? state.index : r->first_index + 1 + sim_dice(s, 4);
  if (method == CROWD_PUT) return;
  write->creates = r->form == CROWD_SINGLE && happens(s, 15);
  if (method == CROWD_MERGE) return;
  write->amount = happens(s, 70) ? -1 : 2;
  if (!write->creates && happens(s, 15))
    write->tested = happens(s, 50) ? state.value : s->crowd->sent_values[document];
}

/* The two lines may have the same id. */
static void draw_import(struct sim *s, struct crowd_request *r, int documents) {
  const enum crowd_method method = happens(s, 70) ? CROWD_PUT : CROWD_MERGE;
  r->form = CROWD_IMPORT;
  while (r->writes_n < CROWD_WRITES_MAX)
    add_write(s, r, method, (int)sim_dice(s, (uint64_t)documents))->creates = method == CROWD_MERGE;
}

static void draw_stock(struct sim *s, struct crowd_request *r) {
  const int document = (int)sim_dice(s, (uint64_t)s->plan.busy_documents);
  if (happens(s, 2)) {
    r->form = CROWD_DROP;
  } else if (happens(s, 5)) {
    draw_import(s, r, s->plan.busy_documents);
  } else if (happens(s, 25)) {
    r->form = CROWD_TRANSACTION;
    draw_stock_write(s, r, document);
    draw_stock_write(s, r, 1 - document);
  } else {
    draw_stock_write(s, r, document);
  }
}

/* A claim takes a job from "left":1 to 0. Other patches by filter leave the documents matching, so that a
 * second visit would show. Deletions by filter remove finished jobs. */
static void draw_job(struct sim *s, struct crowd_request *r) {
  const int document = (int)sim_dice(s, CROWD_DOCUMENTS);
  const uint64_t kind = sim_dice(s, 100);
  if (kind < 40) {
    r->form = CROWD_BY_FILTER;
    r->limit = 1;
    add_write(s, r, CROWD_INCREMENT, 0)->amount = happens(s, 90) ? -1 : -2; /* -2 is often refused */
  } else if (kind < 52) {
    r->form = CROWD_BY_FILTER;
    r->limit = happens(s, 50) ? 2 : 0;
    add_write(s, r, happens(s, 50) ? CROWD_INCREMENT : CROWD_DELETE, 0);
  } else if (kind < 80) {
    add_write(s, r, CROWD_PUT, document)->amount = 1;
  } else if (kind < 92) {
    add_write(s, r, CROWD_INCREMENT, document)->amount = (int)sim_dice(s, 3) - 1;
  } else if (kind < 98) {
    add_write(s, r, CROWD_DELETE, document);
  } else {
    r->field = "left";
    r->form = kind == 98 ? CROWD_DROP : happens(s, 70) ? CROWD_DECLARE_INDEX : CROWD_REMOVE_INDEX;
  }
}

/* Addresses are often taken while the index is unique, and seldom otherwise, so that most declarations
 * succeed. */
static void draw_signup_write(struct sim *s, struct crowd_request *r, enum crowd_method method,
                              int document) {
  enum { ADDRESSES = 16 };
  const struct model_unique *unique = &crowd_model(s)->unique;
  const bool may_be_taken =
      happens(s, unique->enforced != UNIQUE_NONE || unique->checking != UNIQUE_NONE ? 70 : 10);
  struct crowd_write *write = add_write(s, r, method, document);
  write->creates = method == CROWD_MERGE && r->form != CROWD_TRANSACTION;
  if (method == CROWD_DELETE || method == CROWD_INCREMENT || happens(s, 10)) return;
  for (bool is_taken = true; is_taken;) {
    write->email = (char)((happens(s, 20) ? 'A' : 'a') + sim_dice(s, ADDRESSES));
    is_taken = false;
    for (int other = 0; other < CROWD_DOCUMENTS && !may_be_taken; other++)
      is_taken |= tolower(crowd_state_at(s->crowd, other, r->first_index).email) == tolower(write->email);
  }
}

static void draw_signup(struct sim *s, struct crowd_request *r) {
  static const enum crowd_method methods[] = {CROWD_PUT,   CROWD_PUT,   CROWD_POST,     CROWD_DELETE,
                                              CROWD_MERGE, CROWD_MERGE, CROWD_INCREMENT};
  enum { METHODS_N = sizeof methods / sizeof *methods };
  /* One document is busy, so that patches build on writes that will turn out not to be unique. */
  const int document = happens(s, 50) ? CROWD_DOCUMENTS / 2 : (int)sim_dice(s, CROWD_DOCUMENTS),
            other = (document + 1 + (int)sim_dice(s, CROWD_DOCUMENTS - 1)) % CROWD_DOCUMENTS;
  const enum crowd_method either = happens(s, 50) ? CROWD_PUT : CROWD_MERGE;
  const uint64_t kind = sim_dice(s, 100);
  if (kind < 60) {
    draw_signup_write(s, r, methods[sim_dice(s, METHODS_N)], document);
  } else if (kind < 72) {
    r->form = CROWD_TRANSACTION;
    draw_signup_write(s, r, methods[sim_dice(s, METHODS_N)], document);
    draw_signup_write(s, r, methods[sim_dice(s, METHODS_N)], other);
  } else if (kind < 82) { /* a swap */
    r->form = CROWD_TRANSACTION;
    add_write(s, r, either, document)->email = crowd_state_at(s->crowd, other, r->first_index).email;
    add_write(s, r, either, other)->email = crowd_state_at(s->crowd, document, r->first_index).email;
  } else if (kind < 92) {
    r->form = CROWD_IMPORT;
    draw_signup_write(s, r, either, document);
    draw_signup_write(s, r, either, happens(s, 50) ? document : other);
  } else {
    r->form = happens(s, 5) ? CROWD_DROP : happens(s, 75) ? CROWD_DECLARE_INDEX : CROWD_REMOVE_INDEX;
    r->field = "email";
    if (r->form == CROWD_DECLARE_INDEX) r->unique = (enum uniqueness)sim_dice(s, UNIQUE_ASCII + 1);
  }
}

void crowd_draw(struct sim *s, struct crowd_request *r) {
  if (s->plan.workload == WORKLOAD_STOCK) draw_stock(s, r);
  if (s->plan.workload == WORKLOAD_JOBS) draw_job(s, r);
  if (s->plan.workload == WORKLOAD_SIGNUPS) draw_signup(s, r);
  r->has_key = (r->form == CROWD_SINGLE || r->form == CROWD_TRANSACTION || r->limit == 1) &&
               happens(s, s->plan.keyed_percent);
}

/* ---- HTTP ---- */

static void append_body(struct bytes *out, const struct crowd_write *write) {
  if (write->method == CROWD_DELETE) return;
  if (write->method != CROWD_INCREMENT) {
    bytes_printf(out, "{\"v\":%" PRIu64 ",\"id\":\"d%d\"", write->value, write->document);
    if (write->email != 0) bytes_printf(out, ",\"email\":\"%c\"", write->email);
    if (write->method != CROWD_MERGE)
      bytes_printf(out, ",\"sum\":%" PRIu64 ",\"left\":%d", write->value, write->amount);
    bytes_append_string(out, "}");
    return;
  }
  bytes_append_string(out, "[");
  if (write->tested != 0)
    bytes_printf(out, "{\"op\":\"test\",\"path\":\"/v\",\"value\":%" PRIu64 "},", write->tested);
  bytes_printf(out,
               "{\"op\":\"increment\",\"path\":\"/left\",\"value\":%d,\"from\":0,\"min\":0},"
               "{\"op\":\"increment\",\"path\":\"/sum\",\"value\":%" PRIu64 ",\"from\":0},"
               "{\"op\":\"add\",\"path\":\"/v\",\"value\":%" PRIu64 "}]",
               write->amount, write->value, write->value);
}

static void append_path(struct bytes *out, const struct crowd_write *write) {
  bytes_append_string(out, CROWD_COLLECTION);
  if (write->method != CROWD_POST) bytes_printf(out, "/d%d", write->document);
}

static const char *const methods[] = {[CROWD_PUT] = "PUT",
                                      [CROWD_POST] = "POST",
                                      [CROWD_DELETE] = "DELETE",
                                      [CROWD_MERGE] = "PATCH",
                                      [CROWD_INCREMENT] = "PATCH"};

static void append_operation(struct bytes *out, const struct crowd_write *write) {
  bytes_printf(out, "{\"method\":\"%s\",\"path\":\"", methods[write->method]);
  append_path(out, write);
  bytes_append_string(out, "\"");
  if (write->if_match != 0) bytes_printf(out, ",\"if_match\":\"%" PRIu64 "\"", write->if_match);
  if (write->expires_in != 0) bytes_printf(out, ",\"expires_in\":%u", write->expires_in);
  if (write->method != CROWD_DELETE) bytes_append_string(out, ",\"body\":");
  append_body(out, write);
  bytes_append_string(out, "}");
}

void crowd_send(struct client *client, const struct crowd_request *r, bool allows_any_order) {
  const struct crowd_write *first = &r->writes[0];
  const char *method = "POST";
  struct bytes target = {0}, headers = {0}, body = {0};
  bytes_append_string(&target, r->form == CROWD_TRANSACTION ? "/v1/transactions" : "/v1/collections/");
  switch (r->form) {
  case CROWD_SINGLE:
    method = methods[first->method];
    append_path(&target, first);
    if (first->creates) bytes_append_string(&target, "?create=true");
    if (first->expires_in != 0)
      bytes_printf(&target, "%cexpires_in=%u", first->creates ? '&' : '?', first->expires_in);
    if (first->if_match != 0) bytes_printf(&headers, "If-Match: \"%" PRIu64 "\"\r\n", first->if_match);
    append_body(&body, first);
    break;
  case CROWD_TRANSACTION:
    for (size_t i = 0; i < r->writes_n; i++) {
      bytes_append_string(&body, i == 0 ? "{\"operations\":[" : ",");
      append_operation(&body, &r->writes[i]);
    }
    bytes_append_string(&body, "]}");
    break;
  case CROWD_IMPORT:
    bytes_printf(&target, CROWD_COLLECTION "?existing=%s", first->method == CROWD_PUT ? "replace" : "merge");
    bytes_append_string(&headers, "Content-Type: application/x-ndjson\r\n");
    for (size_t i = 0; i < r->writes_n; i++) {
      append_body(&body, &r->writes[i]);
      bytes_append_string(&body, "\n");
    }
    break;
  case CROWD_DROP:
    method = "DELETE";
    bytes_append_string(&target, CROWD_COLLECTION "?drop=true");
    break;
  case CROWD_BY_FILTER:
    method = methods[first->method];
    bytes_printf(&target,
                 CROWD_COLLECTION "?left:%s%s&limit=", first->method == CROWD_DELETE ? "eq=0" : "gte=1",
                 first->value % 2 == 0 ? "&sort=sum" : "");
    bytes_append_string(&target, r->limit == 0 ? "all" : r->limit == 1 ? "1" : "2");
    append_body(&body, first);
    break;
  case CROWD_DECLARE_INDEX:
  case CROWD_REMOVE_INDEX:
    method = r->form == CROWD_DECLARE_INDEX ? "PUT" : "DELETE";
    bytes_printf(&target, CROWD_COLLECTION "/indexes/%s", r->field);
    if (r->unique != UNIQUE_NONE)
      bytes_printf(&target, "?unique=%s", r->unique == UNIQUE_EXACT ? "true" : "caseless");
    break;
  }
  if (r->has_key) bytes_printf(&headers, "Idempotency-Key: \"crowd-%" PRIu64 "\"\r\n", first->value);
  if (allows_any_order) bytes_append_string(&headers, "Prefer: order=any\r\n");
  world_trace(client->world, client->node, "is sent %s %s, v %" PRIu64, method, bytes_text(&target),
              first->value);
  client_ask_if(client, method, bytes_text(&target), body.n > 0 ? bytes_text(&body) : NULL,
                bytes_text(&headers));
  bytes_close(&target);
  bytes_close(&headers);
  bytes_close(&body);
}
