/* Draws the requests of the workload "bookings", and writes them as HTTP. */
#include "bookings.h"

#include "base/memory.h"
#include "faults.h"

#include <inttypes.h>
#include <stdlib.h>

static int below(struct sim *s, int limit) {
  return (int)sim_dice(s, (uint64_t)limit);
}

/* ---- Documents ---- */

static struct row draw_row(struct sim *s, const struct booking_request *b) {
  struct row row = {.value = b->value};
  row.room = below(s, ROOMS);
  row.from = below(s, HOURS);
  row.to = row.from + 1 + below(s, 3);
  row.amount = below(s, 4);
  row.guest = below(s, GUESTS);
  return row;
}

static enum table draw_table(struct sim *s) {
  return happens(s, 60) ? TABLE_BOOKINGS : happens(s, 75) ? TABLE_ACCOUNTS : TABLE_TICKETS;
}

static int draw_id(struct sim *s, enum table table) {
  return below(s, table == TABLE_ACCOUNTS ? GUESTS : TABLE_ROWS);
}

/* Accounts may have a unique index on "email". A write that it rejects looks like a success while it is
 * pending. Deletions by filter spare the documents with "expires", since the world takes such a deletion for
 * an early expiry. */
static void append_document(struct sim *s, struct bytes *out, int id, struct row row, bool expires) {
  bytes_printf(out,
               "{\"v\":%" PRIu64 ",\"id\":\"%c\",\"room\":%d,\"from\":%d,\"to\":%d,\"amount\":%d,"
               "\"guest\":\"%c\",\"email\":\"%c\"%s}",
               row.value, 'a' + id, row.room, row.from, row.to, row.amount, 'a' + row.guest,
               'a' + (happens(s, 25) ? below(s, GUESTS) : id), expires ? ",\"expires\":true" : "");
}

static void append_increment(struct bytes *out, uint64_t value, int amount) {
  bytes_printf(out,
               "[{\"op\":\"increment\",\"path\":\"/amount\",\"value\":%d},"
               "{\"op\":\"add\",\"path\":\"/v\",\"value\":%" PRIu64 "}]",
               amount, value);
}

/* ---- Reads ---- */

static struct lookup draw_lookup(struct sim *s) {
  static const int limits[] = {0, 0, 1, 2, 3, 100};
  struct lookup l = {.table = draw_table(s)};
  l.kind = happens(s, 25) ? LOOKUP_DOCUMENT : happens(s, 75) ? LOOKUP_LIST : LOOKUP_GROUPS;
  l.has_content_etag = happens(s, 50);
  if (l.has_content_etag && l.kind != LOOKUP_GROUPS) l.fields = (enum lookup_fields)below(s, FIELDS_N);
  if (l.kind == LOOKUP_DOCUMENT) {
    l.row = draw_id(s, l.table);
    l.expands = happens(s, 50);
    return l;
  }
  if (happens(s, 70)) l.rooms = 1u << below(s, ROOMS);
  if (happens(s, 15)) l.rooms |= 1u << below(s, ROOMS);
  if (happens(s, 20)) l.guests = 1u << below(s, GUESTS);
  if (happens(s, 40)) {
    l.from = below(s, HOURS);
    l.to = l.from + 1 + below(s, HOURS / 2);
  }
  if (l.kind == LOOKUP_LIST) l.limit = limits[below(s, sizeof limits / sizeof *limits)];
  if (l.limit == 0) return l;
  l.order = (enum lookup_order)below(s, ORDERS_N);
  l.offset = happens(s, 15);
  if (l.order == ORDER_ID && l.offset == 0 && happens(s, 40)) l.first_row = 1 + draw_id(s, l.table);
  l.omits_count = happens(s, 50);
  l.expands = happens(s, 40);
  return l;
}

/* Reads the amount of the account that gets most patches, or a page whose cursor probably has that amount. */
static struct lookup draw_busy_lookup(struct sim *s) {
  if (happens(s, 50))
    return (struct lookup){.table = TABLE_ACCOUNTS, .has_content_etag = true, .fields = FIELDS_AMOUNT};
  return (struct lookup){.kind = LOOKUP_LIST,
                         .table = TABLE_ACCOUNTS,
                         .order = ORDER_AMOUNT_DOWN,
                         .limit = 1,
                         .has_content_etag = true,
                         .fields = FIELDS_ID};
}

static void append_filter(struct bytes *out, const struct lookup *l) {
  const int first = l->rooms != 0 ? __builtin_ctz(l->rooms) : 0;
  const unsigned others = l->rooms & (l->rooms - 1);
  bytes_append_string(out, ",\"filter\":{");
  if (others != 0)
    bytes_printf(out, first == 0 ? "\"room\":{\"in\":[%d,%d]}," : "\"$or\":[{\"room\":%d},{\"room\":%d}],",
                 first, __builtin_ctz(others));
  else if (l->rooms != 0)
    bytes_printf(out, "\"room\":%d,", first);
  if (l->guests != 0) bytes_printf(out, "\"guest\":\"%c\",", 'a' + __builtin_ctz(l->guests));
  if (l->to != 0) bytes_printf(out, "\"from\":{\"lt\":%d},\"to\":{\"gt\":%d},", l->to, l->from);
  out->n -= out->data[out->n - 1] == ',';
  bytes_append_string(out, "}");
}

/* Appends the fields that a read and its check share. */
static void append_lookup(struct bytes *out, const struct lookup *l) {
  bytes_printf(out, "\"path\":\"%s", table_names[l->table]);
  if (l->kind == LOOKUP_DOCUMENT) bytes_printf(out, "/%c", 'a' + l->row);
  bytes_append_string(out, "\"");
  if (l->rooms != 0 || l->guests != 0 || l->to != 0) append_filter(out, l);
  if (l->kind == LOOKUP_GROUPS) bytes_append_string(out, ",\"group\":\"room\",\"sum\":\"amount\"");
  if (l->kind == LOOKUP_LIST) bytes_printf(out, ",\"limit\":%d", l->limit);
  if (l->order != ORDER_ID)
    bytes_printf(out, ",\"sort\":\"%s\"", l->order == ORDER_FROM ? "from" : "-amount");
  if (l->offset != 0) bytes_printf(out, ",\"offset\":%d", l->offset);
  if (l->first_row != 0) bytes_printf(out, ",\"after\":\"%c\"", 'a' + l->first_row - 1);
  if (l->omits_count) bytes_append_string(out, ",\"count\":false");
  if (l->expands) bytes_append_string(out, ",\"expand\":\"guest:accounts\"");
  if (l->has_content_etag) bytes_append_string(out, ",\"etag\":\"content\"");
  if (l->fields != FIELDS_ALL) bytes_printf(out, ",\"fields\":\"id,%s\"", shown_fields[l->fields]);
}

static void add_check(struct booking_request *b, struct lookup lookup) {
  b->checks[b->checks_n++] = (struct booking_check){.lookup = lookup};
}

static void draw_checks(struct sim *s, struct booking_request *b) {
  const struct row row = draw_row(s, b);
  struct lookup account = {.table = TABLE_ACCOUNTS, .row = row.guest};
  struct lookup list = {.kind = LOOKUP_LIST, .table = TABLE_BOOKINGS, .limit = below(s, 3)};
  switch (b->purpose) {
  case PURPOSE_BOOK:
    list.rooms = 1u << row.room;
    list.from = row.from;
    list.to = row.to;
    add_check(b, list);
    if (happens(s, 20)) add_check(b, account);
    break;
  case PURPOSE_TRANSFER:
    account.has_content_etag = happens(s, 50);
    if (account.has_content_etag) account.fields = FIELDS_AMOUNT;
    add_check(b, account);
    add_check(b, account);
    b->checks[1].lookup.row = (row.guest + 1 + below(s, GUESTS - 1)) % GUESTS;
    break;
  case PURPOSE_NUMBER:
    add_check(b, (struct lookup){.kind = LOOKUP_LIST,
                                 .table = TABLE_TICKETS,
                                 .order = ORDER_AMOUNT_DOWN,
                                 .limit = 1,
                                 .omits_count = happens(s, 50)});
    break;
  case PURPOSE_REMOVE_GUEST:
    list.guests = 1u << row.guest;
    add_check(b, list);
    break;
  default:
    if (happens(s, 40)) add_check(b, draw_busy_lookup(s));
    do add_check(b, draw_lookup(s));
    while (b->checks_n < CHECKS_MAX && happens(s, 30));
  }
}

/* ---- Transactions ---- */

/* Each operation is written with a comma behind it. */
static void begin_operation(struct bytes *out, const char *method, enum table table, int id) {
  bytes_printf(out, "{\"method\":\"%s\",\"path\":\"%s/%c\"", method, table_names[table], 'a' + id);
}

static void append_put(struct sim *s, struct bytes *out, enum table table, int id, struct row row) {
  const bool expires = happens(s, 10);
  begin_operation(out, "put", table, id);
  bytes_append_string(out, expires ? ",\"expires_in\":1,\"body\":" : ",\"body\":");
  append_document(s, out, id, row, expires);
  bytes_append_string(out, "},");
}

/* A patch makes the transaction wait for latches, and be proposed again if its base has moved. */
static void append_patch(struct bytes *out, int account, uint64_t value, int amount) {
  begin_operation(out, "patch", TABLE_ACCOUNTS, account);
  bytes_append_string(out, ",\"body\":");
  append_increment(out, value, amount);
  bytes_append_string(out, "},");
}

/* Appends the writes that follow from the documents at the revision of the read. Returns their number. */
static size_t append_writes(struct sim *s, const struct booking_request *b, struct bytes *out) {
  const struct bookings *model = s->crowd->bookings;
  const struct lookup *first = &b->checks[0].lookup;
  const uint64_t revision = b->checks[0].revision;
  struct row row = draw_row(s, b);
  enum table table = TABLE_BOOKINGS;
  switch (b->purpose) {
  case PURPOSE_CONFIRM:
    return 0;
  case PURPOSE_TRANSFER:
    for (int i = 0; i < 2; i++) {
      const int id = b->checks[i].lookup.row, amount = i == 0 ? -1 : 1;
      const struct row account = bookings_row_at(model, TABLE_ACCOUNTS, id, revision);
      row.amount = account.amount + amount;
      if (account.value != 0 && happens(s, 30))
        append_patch(out, id, b->value, amount);
      else
        append_put(s, out, TABLE_ACCOUNTS, id, row);
    }
    return 2;
  case PURPOSE_REMOVE_GUEST:
    begin_operation(out, "delete", TABLE_ACCOUNTS, __builtin_ctz(first->guests));
    bytes_append_string(out, "},");
    append_put(s, out, TABLE_NOTES, 0, row);
    return 2;
  case PURPOSE_BOOK:
    row.room = __builtin_ctz(first->rooms);
    row.from = first->from;
    row.to = first->to;
    break;
  case PURPOSE_NUMBER:
    table = TABLE_TICKETS;
    for (int id = 0; id < TABLE_ROWS; id++) {
      const struct row ticket = bookings_row_at(model, table, id, revision);
      if (ticket.value != 0 && ticket.amount >= row.amount) row.amount = ticket.amount + 1;
    }
    break;
  default:
    table = happens(s, 50) ? TABLE_NOTES : TABLE_BOOKINGS;
  }
  append_put(s, out, table, draw_id(s, table), row);
  if (first->kind == LOOKUP_DOCUMENT && first->table == TABLE_ACCOUNTS && first->has_content_etag) {
    append_patch(out, first->row, b->value, happens(s, 30)); /* most leave the amount as it is */
    return 2;
  }
  if (!happens(s, 30)) return 1;
  append_patch(out, row.guest, b->value, 1);
  return 2;
}

/* Makes some transactions large, so that nodes apply them over several turns. Returns the number of writes.
 */
static size_t append_padding(const struct sim *s, const struct booking_request *b, struct bytes *out) {
  if (s->plan.seed % 4 != 3 || b->value % 16 != 0) return 0;
  for (int i = 0; i < COMMAND_SMALL_TRANSACTION_MAX; i++)
    bytes_printf(out, "{\"method\":\"put\",\"path\":\"padding/%d\",\"body\":{}},", i);
  return COMMAND_SMALL_TRANSACTION_MAX;
}

/* Some checks ask for more than the read has shown. They hold only if a pending write makes them hold. */
static void append_check(struct sim *s, const struct booking_request *b, struct booking_check *check,
                         struct bytes *out) {
  const struct lookup *l = &check->lookup;
  struct bytes result = {0};
  const bool is_empty = bookings_evaluate(s->crowd->bookings, l, check->revision, &result) == 0;
  const bool needs_nothing =
      check == b->checks && (b->purpose == PURPOSE_BOOK || b->purpose == PURPOSE_REMOVE_GUEST);
  const bool is_whole = l->kind != LOOKUP_GROUPS && l->offset == 0 && l->first_row == 0;
  bytes_close(&result);
  if (is_empty ? l->kind == LOOKUP_DOCUMENT || (is_whole && happens(s, 50)) : needs_nothing)
    check->expectation = EXPECT_NOTHING;
  if (is_whole && b->purpose >= PURPOSE_REPORT && happens(s, 25))
    check->expectation = happens(s, 80) ? EXPECT_SOMETHING : EXPECT_NOTHING;
  if (l->kind == LOOKUP_DOCUMENT && !l->expands && !l->has_content_etag && b->purpose >= PURPOSE_REPORT &&
      happens(s, 30)) {
    check->expectation = EXPECT_REVISION;
    check->revision = crowd_model(s)->applied + 1 + sim_dice(s, 4);
  }
  bytes_append_string(out, "{\"method\":\"check\",");
  append_lookup(out, l);
  if (check->expectation == EXPECT_NOTHING) bytes_append_string(out, ",\"if_none_match\":\"*\"},");
  if (check->expectation == EXPECT_SOMETHING) bytes_append_string(out, ",\"if_match\":\"*\"},");
  if (check->expectation == EXPECT_SAME) bytes_printf(out, ",\"if_match\":\"\\\"%s\\\"\"},", check->etag);
  if (check->expectation == EXPECT_REVISION)
    bytes_printf(out, ",\"if_match\":\"%" PRIu64 "\"},", check->revision);
}

void bookings_draw_transaction(struct sim *s, struct crowd_request *r) {
  struct booking_request *b = r->booking;
  struct bytes writes = {0}, checks = {0};
  size_t writes_n = append_writes(s, b, &writes);
  if (writes_n > 0) writes_n += append_padding(s, b, &writes);
  for (size_t i = 0; i < b->checks_n; i++) append_check(s, b, &b->checks[i], &checks);
  b->first_check = happens(s, 70) ? 0 : writes_n;
  b->is_reading = false;
  b->target.n = b->body.n = 0;
  bytes_append_string(&b->target, "/v1/transactions");
  bytes_printf(&b->body, "{\"operations\":[%s%s", bytes_text(b->first_check == 0 ? &checks : &writes),
               bytes_text(b->first_check == 0 ? &writes : &checks));
  b->body.n--;
  bytes_append_string(&b->body, "]}");
  bytes_close(&writes);
  bytes_close(&checks);
  r->has_key = writes_n > 0 && happens(s, s->plan.keyed_percent);
  r->first_index = crowd_model(s)->applied;
}

/* ---- Writes without checks ---- */

static void draw_document_write(struct sim *s, struct booking_request *b, enum table table) {
  const int id = draw_id(s, table);
  const struct row row = draw_row(s, b);
  const bool expires = happens(s, 25);
  bytes_printf(&b->target, "/%s", table_names[table]);
  if (happens(s, 15)) { /* fails if the document exists */
    append_document(s, &b->body, id, row, false);
    return;
  }
  bytes_printf(&b->target, "/%c", 'a' + id);
  if (happens(s, 20)) { /* names the committed revision, or guesses at one that is only proposed */
    const uint64_t applied = crowd_model(s)->applied;
    b->if_match = happens(s, 50) ? bookings_row_at(s->crowd->bookings, table, id, applied).index
                                 : applied + 1 + sim_dice(s, 4);
  }
  b->method = "PATCH";
  if (happens(s, 45)) {
    b->method = "PUT";
    if (expires) bytes_append_string(&b->target, "?expires_in=1");
    append_document(s, &b->body, id, row, expires);
  } else if (happens(s, table == TABLE_ACCOUNTS ? 10 : 50)) {
    b->method = "DELETE";
  } else if (happens(s, 50)) {
    append_increment(&b->body, b->value, 1);
  } else {
    bytes_printf(&b->body, "{\"v\":%" PRIu64 ",\"room\":%d,\"guest\":\"%c\"}", b->value, row.room,
                 'a' + row.guest);
  }
}

/* An import, or the restore of a backup. Some ids are left out. */
static void draw_lines(struct sim *s, struct booking_request *b, enum table table, bool is_restore) {
  b->is_ndjson = true;
  if (is_restore) {
    bytes_append_string(&b->target, "?existing=replace&edited=true");
    bytes_append_string(&b->body, "{\"coracle_backup\":1,\"revision\":1,\"documents\":1}\n");
  } else {
    bytes_printf(&b->target, "/%s?existing=%s", table_names[table], happens(s, 70) ? "replace" : "merge");
  }
  for (int id = draw_id(s, table); id < (table == TABLE_ACCOUNTS ? GUESTS : TABLE_ROWS);
       id += 1 + below(s, 6)) {
    if (is_restore) bytes_printf(&b->body, "{\"collection\":\"%s\",\"document\":", table_names[table]);
    append_document(s, &b->body, id, draw_row(s, b), false);
    bytes_append_string(&b->body, is_restore ? "}\n" : "\n");
  }
  if (is_restore) bytes_append_string(&b->body, "{\"end\":true,\"documents\":1}\n");
}

static void draw_disturbance(struct sim *s, struct booking_request *b) {
  static const char *const indexes[] = {"bookings/indexes/room",   "bookings/indexes/room,from",
                                        "bookings/indexes/guest",  "bookings/indexes/to",
                                        "bookings/indexes/amount", "tickets/indexes/amount"};
  const enum table table = draw_table(s);
  const int kind = below(s, 100), room = below(s, ROOMS);
  bytes_append_string(&b->target, "/v1/collections");
  if (kind < 25) { /* These form chains, in which only some patches change the amount. */
    b->method = "PATCH";
    bytes_append_string(&b->target, "/accounts/a");
    append_increment(&b->body, b->value, happens(s, 30));
  } else if (kind < 55) {
    draw_document_write(s, b, table);
  } else if (kind < 72) {
    draw_lines(s, b, table, kind >= 66);
  } else if (kind < 80) {
    b->method = "PATCH";
    bytes_printf(&b->target, "/%s?room:eq=%d&limit=%s", table_names[table], room,
                 happens(s, 50) ? "1" : "all");
    bytes_printf(&b->body, "{\"v\":%" PRIu64 ",\"room\":%d}", b->value, below(s, ROOMS));
  } else if (kind < 88) {
    b->method = "DELETE";
    bytes_printf(&b->target, "/%s?room:eq=%d&expires:exists=false&limit=all", table_names[table], room);
  } else if (kind < 94 || !s->plan.has_indexes) {
    b->method = "DELETE";
    bytes_printf(&b->target, "/%s?drop=true", table_names[table]);
  } else if (kind < 98) {
    b->method = happens(s, 75) ? "PUT" : "DELETE";
    bytes_printf(&b->target, "/%s", indexes[below(s, sizeof indexes / sizeof *indexes)]);
  } else {
    b->method = "PUT";
    bytes_append_string(&b->target, "/accounts/indexes/email?unique=true");
  }
}

/* ---- Requests ---- */

/* The times are short, so that locks expire and waits end. A commit may also stand in a pipeline behind a
 * read that waits for its locks. */
static void draw_locks(struct sim *s, struct booking_request *b) {
  bytes_printf(&b->target, "?lock=new&lock_ms=%d", 1 + below(s, 50));
  bytes_printf(&b->target, "&wait_ms=%d", 100 + below(s, 400));
  bytes_printf(&b->body, "\"%s\":[", happens(s, 70) ? "exclusive" : "shared");
  for (size_t i = 0; i < b->checks_n; i++) {
    const struct lookup *l = &b->checks[i].lookup;
    bytes_printf(&b->body, "%s\"%s/%c\"", i == 0 ? "" : ",", table_names[l->table], 'a' + l->row);
  }
  bytes_append_string(&b->body, "],");
}

void bookings_draw(struct sim *s, struct crowd_request *r) {
  static const enum booking_purpose purposes[] = {
      PURPOSE_BOOK,   PURPOSE_BOOK,   PURPOSE_BOOK,   PURPOSE_TRANSFER, PURPOSE_NUMBER,
      PURPOSE_REPORT, PURPOSE_REPORT, PURPOSE_REPORT, PURPOSE_CONFIRM,  PURPOSE_REMOVE_GUEST};
  struct booking_request *b = r->booking = memory_zalloc(sizeof *b);
  b->value = r->writes[r->writes_n++].value = ++s->values;
  b->method = "POST";
  if (happens(s, s->plan.unchecked_percent)) {
    b->purpose = PURPOSE_DISTURB;
    draw_disturbance(s, b);
    return;
  }
  b->purpose = purposes[below(s, sizeof purposes / sizeof *purposes)];
  b->is_reading = true;
  draw_checks(s, b);
  bytes_append_string(&b->target, "/v1/reads");
  bytes_append_string(&b->body, "{");
  if (happens(s, 30))
    draw_locks(s, b);
  else if (happens(s, 50))
    bytes_append_string(&b->target, "?consistency=stale");
  for (size_t i = 0; i < b->checks_n; i++) {
    bytes_append_string(&b->body, i == 0 ? "\"reads\":[{" : "},{");
    append_lookup(&b->body, &b->checks[i].lookup);
  }
  bytes_append_string(&b->body, "}]}");
}

void bookings_send(struct client *client, const struct crowd_request *r, bool allows_any_order) {
  struct booking_request *b = r->booking;
  struct bytes headers = {0};
  if (b->is_ndjson) bytes_append_string(&headers, "Content-Type: application/x-ndjson\r\n");
  if (b->if_match != 0) bytes_printf(&headers, "If-Match: \"%" PRIu64 "\"\r\n", b->if_match);
  if (r->has_key) bytes_printf(&headers, "Idempotency-Key: \"booking-%" PRIu64 "\"\r\n", b->value);
  if (b->lock != 0) bytes_printf(&headers, "Prefer: unlock=%" PRIu64 "\r\n", b->lock);
  if (allows_any_order) bytes_append_string(&headers, "Prefer: order=any\r\n");
  world_trace(client->world, client->node, "is sent %s %s, v %" PRIu64, b->method, bytes_text(&b->target),
              b->value);
  client_ask_if(client, b->method, bytes_text(&b->target), b->body.n > 0 ? bytes_text(&b->body) : NULL,
                bytes_text(&headers));
  bytes_close(&headers);
}

void booking_request_free(struct booking_request *b) {
  if (b == NULL) return;
  bytes_close(&b->target);
  bytes_close(&b->body);
  free(b);
}
