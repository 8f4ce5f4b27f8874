/* The rules for transactions with checks.
 *
 *   - A read shows what the evaluator finds at the read's revision.
 *   - Each check of a committed transaction holds in the state just before its entry. So no booking overlaps
 *     another, a transfer moves what it should, and a ticket has a higher number than all others.
 *   - Checks alone succeed only if all hold in one state between the request and the response.
 *   - A check is refused only if it is false in such a state. So writes that do not match never refuse it. A
 *     refused transaction never takes effect. The refusal of one of its writes confirms its checks.
 *   - Contention alone is no reason to reject a transaction. crowd.c sees to it that none starves. */
#include "bookings.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

static int number_of(const json_t *object, const char *field) {
  return (int)json_integer_value(json_object_get(object, field));
}

static const char *text_of(const json_t *object, const char *field) {
  const char *text = json_string_value(json_object_get(object, field));
  return text != NULL ? text : "";
}

/* ---- The log ---- */

/* Returns the rule of the application that the write breaks, or NULL. These rules do not rely on checks. */
static const char *broken_rule(const struct bookings *model, const struct booking_request *b,
                               enum table table, int id, struct row row) {
  for (int other = 0; other < TABLE_ROWS; other++) {
    const struct row before = bookings_row_at(model, table, other, row.index - 1);
    if (b->purpose == PURPOSE_TRANSFER && other == id &&
        row.amount != before.amount + (id == b->checks[0].lookup.row ? -1 : 1))
      return "the transfer loses an update";
    if (before.value == 0) continue;
    if (b->purpose == PURPOSE_BOOK && table == TABLE_BOOKINGS && before.room == row.room &&
        before.from < row.to && row.from < before.to)
      return "the booking overlaps another";
    if (b->purpose == PURPOSE_NUMBER && table == TABLE_TICKETS && before.amount >= row.amount)
      return "the ticket's number is not the highest";
  }
  return NULL;
}

static void check_place(struct sim *s, struct booking_request *b, uint64_t index) {
  for (size_t i = 0; i < b->checks_n; i++) {
    struct bytes now = {0}, then = {0};
    if (bookings_check_holds(s->crowd->bookings, &b->checks[i], index - 1)) continue;
    bookings_evaluate(s->crowd->bookings, &b->checks[i].lookup, index - 1, &now);
    bookings_evaluate(s->crowd->bookings, &b->checks[i].lookup, b->checks[i].revision, &then);
    world_fail(s->world,
               "v %" PRIu64 " is committed at %" PRIu64 ", where its check %zu is false: it finds [%s], and "
               "found [%s] at %" PRIu64 ": %s",
               b->value, index, i, bytes_text(&now), bytes_text(&then), b->checks[i].revision,
               bytes_text(&b->body));
  }
  if (b->is_refused || b->index != 0)
    world_fail(s->world, "v %" PRIu64 " is committed at %" PRIu64 ", but was %s before", b->value, index,
               b->is_refused ? "refused" : "committed");
  b->index = index;
  s->counts[COUNT_CHECKED]++;
}

void bookings_check_change(void *sim, const struct model_change *change) {
  struct sim *s = sim;
  enum table table = 0;
  while (table < TABLES_N && !slice_is(change->collection, table_names[table])) table++;
  if (table == TABLES_N) return;
  const int id = change->id.at[0] - 'a';
  struct row row = {.index = change->index};
  if (change->body.n > 0) {
    json_t *document = json_loadb(change->body.at, change->body.n, 0, NULL);
    row.value = (uint64_t)number_of(document, "v");
    row.room = number_of(document, "room");
    row.from = number_of(document, "from");
    row.to = number_of(document, "to");
    row.amount = number_of(document, "amount");
    row.guest = text_of(document, "guest")[0] - 'a';
    json_decref(document);
  }
  *(struct row *)queue_push(&s->crowd->bookings->rows[table][id]) = row;
  if (change->body.n == 0) return;

  struct booking_request *b = crowd_request_of(s, row.value)->booking;
  s->counts[COUNT_CROWD_WRITES]++;
  if (b->checks_n > 0 && b->index != row.index) check_place(s, b, row.index);
  const char *broken = broken_rule(s->crowd->bookings, b, table, id, row);
  if (broken != NULL) world_fail(s->world, "v %" PRIu64 " at %" PRIu64 ": %s", b->value, row.index, broken);
}

/* ---- Reads ---- */

/* `row` is a document, or an object that has one and its expansions. */
static void describe_row(const struct lookup *l, const json_t *row, struct bytes *out) {
  const json_t *inner = json_object_get(row, "document"), *document = inner != NULL ? inner : row;
  if (json_is_null(document)) return;
  const json_t *guest = json_object_get(json_object_get(row, "expanded"), "guest");
  const char *field = shown_fields[l->fields];
  bytes_printf(out, "%s: %s %d guest %s v %d, ", text_of(document, "id"), field, number_of(document, field),
               text_of(guest, "id"), number_of(guest, "v"));
}

/* Writes a result of POST /v1/reads as bookings_evaluate() would. */
static void describe_result(const struct lookup *l, const json_t *result, struct bytes *out) {
  const json_t *rows = json_object_get(result, "documents");
  if (l->kind == LOOKUP_DOCUMENT) describe_row(l, result, out);
  for (size_t i = 0; i < json_array_size(rows); i++) {
    const json_t *row = json_array_get(rows, i);
    if (l->kind == LOOKUP_LIST)
      describe_row(l, row, out);
    else
      bytes_printf(out, "room %d: %d with %d, ", number_of(json_object_get(row, "group"), "room"),
                   number_of(row, "count"), number_of(json_object_get(row, "sum"), "amount"));
  }
  const char *next = text_of(result, "next"); /* an id, or an array that begins with the sort value */
  const long value = *next == '[' ? strtol(next + 1, NULL, 10) : 0;
  if (*next != '\0') bytes_printf(out, "more after %ld, ", l->order == ORDER_AMOUNT_DOWN ? -value : value);
  if (json_is_integer(json_object_get(result, "count")))
    bytes_printf(out, "count %d", number_of(result, "count"));
}

static void take_results(struct sim *s, struct booking_request *b, const json_t *response) {
  const uint64_t revision = (uint64_t)number_of(response, "revision");
  WORLD_CHECK(s->world, revision <= crowd_model(s)->applied);
  b->lock = (uint64_t)json_integer_value(json_object_get(response, "lock"));
  for (size_t i = 0; i < b->checks_n; i++) {
    struct booking_check *check = &b->checks[i];
    const json_t *result = json_array_get(json_object_get(response, "results"), i);
    const char *etag = text_of(result, "etag");
    struct bytes shown = {0}, expected = {0};
    describe_result(&check->lookup, result, &shown);
    bookings_evaluate(s->crowd->bookings, &check->lookup, revision, &expected);
    if (strcmp(bytes_text(&shown), bytes_text(&expected)) != 0)
      world_fail(s->world, "read %zu shows [%s] at %" PRIu64 ", and must show [%s]: %s", i,
                 bytes_text(&shown), revision, bytes_text(&expected), bytes_text(&b->body));
    bytes_close(&shown);
    bytes_close(&expected);
    check->revision = revision;
    if (*etag == '"') snprintf(check->etag, sizeof check->etag, "%.*s", (int)strlen(etag) - 2, etag + 1);
  }
}

/* ---- Responses to transactions ---- */

/* Returns true if the n checks all hold, or if not, as `holds` says, after some entry in the range. */
static bool is_ever(struct sim *s, const struct booking_check *checks, size_t n, bool holds, uint64_t from,
                    uint64_t until) {
  for (uint64_t index = from; index <= until; index++) {
    size_t i = 0;
    while (i < n && bookings_check_holds(s->crowd->bookings, &checks[i], index)) i++;
    if ((i == n) == holds) return true;
  }
  return false;
}

static void check_outcome(struct sim *s, const struct crowd_request *r, const struct answer_seen *answer,
                          const json_t *response) {
  struct booking_request *b = r->booking;
  const uint64_t from =
                     answer_header(answer, "Idempotency-Replayed") != NULL ? r->first_index : r->last_index,
                 until = crowd_model(s)->applied;
  const size_t failed = (size_t)number_of(response, "operation") - b->first_check;
  const int problem = number_of(json_object_get(response, "problem"), "status");
  const uint64_t revision = crowd_header_number(answer, "ETag");
  const char *wrong = NULL;
  if (answer->status == 200 && b->purpose == PURPOSE_CONFIRM) {
    s->counts[COUNT_CONFIRMED]++;
    if (revision < from || revision > until || !is_ever(s, b->checks, b->checks_n, true, revision, revision))
      wrong = "its ETag names no state of that time in which its checks hold";
  } else if (answer->status == 200) {
    s->written = true;
    if (b->index == 0 || b->index != revision) wrong = "it is not committed there";
  } else if (!answer_is(answer, "transaction_failed")) {
    wrong = "nothing justifies that";
  } else if ((failed < b->checks_n) != (problem == 412)) { /* the writes have no conditions */
    wrong = "the problem does not fit the operation";
  } else if (failed < b->checks_n) {
    s->counts[COUNT_CHECKS_REFUSED]++;
    if (!is_ever(s, &b->checks[failed], 1, false, from, until)) wrong = "that check held throughout";
  } else if (!is_ever(s, b->checks, b->checks_n, true, from, until)) {
    wrong = "a write fails only where all checks hold";
  }
  if (wrong != NULL)
    world_fail(s->world, "v %" PRIu64 ", from %" PRIu64 " to %" PRIu64 ", gets %d, but %s: %s\n  for %s",
               b->value, from, until, answer->status, wrong, (const char *)answer->body.data,
               bytes_text(&b->body));
}

enum crowd_verdict bookings_check_response(struct sim *s, struct crowd_request *r,
                                           const struct answer_seen *answer) {
  struct booking_request *b = r->booking;
  const int status = answer->status;
  const bool is_unavailable = crowd_is_unavailable(answer);
  if (status == 504 || answer_is(answer, "idempotency_key_in_flight")) return CROWD_UNKNOWN;
  if (status == 400 || (b->is_reading && status != 200 && !is_unavailable))
    world_fail(s->world, "%s %s gets %s\n  for %s", b->method, bytes_text(&b->target),
               (const char *)answer->body.data, bytes_text(&b->body));
  /* Only a final refusal also holds for an earlier try whose outcome is unknown. */
  b->is_refused = status >= 300 && !(is_unavailable && r->is_in_doubt);
  if (b->is_refused && b->index != 0)
    world_fail(s->world, "v %" PRIu64 " is committed at %" PRIu64 ", but gets %s", b->value, b->index,
               (const char *)answer->body.data);
  if (is_unavailable) return CROWD_UNAVAILABLE;
  if (b->purpose == PURPOSE_DISTURB) return CROWD_DECIDED; /* the other workloads check such responses */

  const enum crowd_verdict verdict = b->is_reading ? CROWD_CONTINUES : CROWD_DECIDED;
  json_t *response = json_loadb((const char *)answer->body.data, answer->body.n, 0, NULL);
  WORLD_CHECK(s->world, response != NULL || answer_header(answer, "Idempotency-Replayed") != NULL);
  if (b->is_reading) {
    take_results(s, b, response);
    bookings_draw_transaction(s, r);
  } else {
    check_outcome(s, r, answer, response);
  }
  json_decref(response);
  return verdict;
}
