/* Goal: an attempt of a write has no effect once a later attempt may have run, whatever the leader has
 * forgotten since. Method: attempts arrive in the wrong order, and in the middle of each other. */
#include "api/attempts.h"
#include "api_client.h"

#include <stdio.h>

#define IMPORT ITEMS "?existing=replace"
#define LINES "Content-Type: application/x-ndjson\r\n"

struct stamp {
  char text[32];
};

static const char *headers_of(const char *more, int id, int number, struct stamp stamp) {
  static char headers[512];
  snprintf(headers, sizeof headers, "%sPrefer: change=x, attempt=id%d.%d.%s\r\n", more, id, number,
           stamp.text);
  return headers;
}

static struct stamp stamp_of_refusal(struct client *c) {
  struct stamp stamp;
  assert_problem(c, 409, "stale_attempt");
  json_t *problem = body_json(c);
  snprintf(stamp.text, sizeof stamp.text, "%s", json_string_value(json_object_get(problem, "stamp")));
  json_decref(problem);
  return stamp;
}

static int import_nothing(struct client *c, int id, int number, struct stamp stamp) {
  ask(c, "POST", IMPORT, headers_of(LINES, id, number, stamp), "\n");
  return c->status;
}

static struct stamp current_stamp(struct client *c) {
  import_nothing(c, 0, 1, (struct stamp){"0"});
  return stamp_of_refusal(c);
}

static uint64_t documents_n(const struct client *c) {
  return store_documents(replica_store(c->replica));
}

static struct bytes numbered_lines(int n) {
  struct bytes lines = {0};
  for (int i = 0; i < n; i++) bytes_printf(&lines, "{\"id\":\"%d\"}\n", i);
  return lines;
}

TEST(only_a_higher_number_runs) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  const struct stamp stamp = current_stamp(&c);
  assert_int_equal(import_nothing(&c, 1, 2, stamp), 200);
  assert_int_equal(import_nothing(&c, 1, 1, stamp), 409);
  assert_int_equal(import_nothing(&c, 1, 2, stamp), 409);
  assert_int_equal(import_nothing(&c, 1, 3, stamp), 200);
  assert_int_equal(import_nothing(&c, 1, 3, stamp), 409);
  assert_int_equal(import_nothing(&c, 2, 1, stamp), 200);
  client_close(&c);
}

TEST(every_kind_of_write_needs_the_stamp) {
  static const char *const writes[][3] = {
      {"PUT", ITEMS "/a", "{}"},
      {"DELETE", ITEMS "?n:eq=1&limit=all", NULL},
      {"PUT", ITEMS "/indexes/n", NULL},
      {"PUT", ITEMS "/schema/current", "{}"},
      {"DELETE", ITEMS "/search/current", NULL},
      {"PUT", "/v1/tokens/anyone", "{\"may\":\"read\"}"},
      {"PUT", "/v1/cluster/size", "{\"voters\":3}"},
  };
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof writes / sizeof *writes; i++) {
    ask(&c, writes[i][0], writes[i][1], JSON "Prefer: attempt=a.1.0\r\n", writes[i][2]);
    assert_problem(&c, 409, "stale_attempt");
    assert_false(c.was_proposed);
  }
  client_close(&c);
}

/* A program may have sent such a preference to a release that did not know it. */
TEST(other_forms_are_ignored) {
  static const char *const headers[] = {JSON "Prefer: attempt=2\r\n", JSON "Prefer: attempt=1.2\r\n",
                                        JSON "Prefer: attempt=a.b.c\r\n", JSON "Prefer: attempt\r\n"};
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof headers / sizeof *headers; i++) {
    ask(&c, "POST", ITEMS, headers[i], "{}");
    assert_int_equal(c.status, 201);
  }
  client_close(&c);
}

TEST(a_refused_import_is_read_to_its_end) {
  struct client c;
  struct bytes lines = numbered_lines(20000);
  client_open(&c, LEADER, API_REDIRECT);
  c.piece_bytes = 5000;
  ask_bytes(&c, "POST", IMPORT, LINES "Prefer: attempt=a.1.0\r\n", slice_of_bytes(&lines));
  assert_problem(&c, 409, "stale_attempt");
  assert_int_equal(c.taken, c.sent.n);
  assert_true(c.call.keep_alive);
  assert_int_equal(documents_n(&c), 0);
  bytes_close(&lines);
  client_close(&c);
}

static void hold_election(struct client *c) {
  c->view.term += 2;
}

static void fill_with_ids(struct client *c) {
  const struct stamp stamp = current_stamp(c);
  for (int i = 1; i < ATTEMPT_IDS_MAX; i++) assert_int_equal(import_nothing(c, 100 + i, 1, stamp), 200);
}

TEST(forgetting_changes_the_stamp) {
  void (*const causes[])(struct client *) = {hold_election, fill_with_ids};
  for (size_t i = 0; i < sizeof causes / sizeof *causes; i++) {
    struct client c;
    client_open(&c, LEADER, API_REDIRECT);
    const struct stamp stamp = current_stamp(&c);
    assert_int_equal(import_nothing(&c, 1, 2, stamp), 200);
    causes[i](&c);
    assert_int_equal(import_nothing(&c, 1, 1, stamp), 409);
    assert_string_not_equal(stamp_of_refusal(&c).text, stamp.text);
    client_close(&c);
  }
}

/* Sends writes with new ids until the stamp has changed. Each is refused once, as a new client's is. */
static void outdate_stamp(struct client *c) {
  static int id = 10000;
  for (int i = 0; i < ATTEMPT_IDS_MAX; i++, id++) {
    ask(c, "PUT", ITEMS "/a", headers_of(JSON, id, 1, (struct stamp){"0"}), "{}");
    ask(c, "PUT", ITEMS "/a", headers_of(JSON, id, 2, stamp_of_refusal(c)), "{}");
    assert_in_range(c->status, 200, 201);
  }
}

static struct stamp reserve_id(struct client *c, int id) {
  import_nothing(c, id, 1, (struct stamp){"0"});
  return stamp_of_refusal(c);
}

TEST(a_refused_id_keeps_its_stamp_and_its_number) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  const struct stamp stamp = reserve_id(&c, 1);
  outdate_stamp(&c);
  assert_int_equal(import_nothing(&c, 1, 3, stamp), 200);
  outdate_stamp(&c);
  assert_int_equal(import_nothing(&c, 1, 2, stamp), 409);
  assert_int_equal(import_nothing(&c, 1, 3, stamp), 409);
  assert_int_equal(import_nothing(&c, 1, 4, stamp), 200);
  hold_election(&c);
  assert_int_equal(import_nothing(&c, 1, 5, stamp), 409);
  assert_int_equal(import_nothing(&c, 1, 6, stamp), 409);
  client_close(&c);
}

/* Id 1 is reserved before its number is forgotten, and id 2 after that. */
TEST(a_late_attempt_gains_nothing_by_a_reservation) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  const struct stamp stamp = current_stamp(&c);
  for (int id = 1; id <= 2; id++) assert_int_equal(import_nothing(&c, id, 3, stamp), 200);
  reserve_id(&c, 1);
  outdate_stamp(&c);
  reserve_id(&c, 2);
  for (int id = 1; id <= 2; id++) assert_int_equal(import_nothing(&c, id, 2, stamp), 409);
  client_close(&c);
}

TEST(the_oldest_reservation_makes_room) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  const struct stamp stamp = reserve_id(&c, 1);
  reserve_id(&c, 2);
  outdate_stamp(&c);
  for (int id = 3; id <= ATTEMPT_RESERVATIONS_MAX + 1; id++) reserve_id(&c, id);
  assert_int_equal(import_nothing(&c, 2, 2, stamp), 200);
  assert_int_equal(import_nothing(&c, 1, 2, stamp), 409);
  client_close(&c);
}

TEST(another_token_has_its_own_ids) {
  struct client c;
  char more[256];
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "POST", "/v1/tokens", JSON, "{\"name\":\"app\",\"may\":\"write\"}");
  json_t *made = body_json(&c);
  snprintf(more, sizeof more, LINES "Authorization: Bearer %s\r\n",
           json_string_value(json_object_get(made, "token")));
  json_decref(made);
  ask(&c, "POST", IMPORT, headers_of(more, 1, 1, current_stamp(&c)), "\n");
  const struct stamp stamp = stamp_of_refusal(&c);

  assert_int_equal(import_nothing(&c, 1, 9, current_stamp(&c)), 200);
  fill_with_ids(&c);
  ask(&c, "POST", IMPORT, headers_of(more, 1, 2, stamp), "\n");
  assert_int_equal(c.status, 200);
  client_close(&c);
}

/* Returns how many of 1,000 lines are stored if another client does something after the first batch. */
static uint64_t import_interrupted_by(void (*interrupt)(struct client *)) {
  struct client c, other;
  struct bytes lines = numbered_lines(1000);
  client_open(&c, LEADER, API_REDIRECT);
  client_open(&other, LEADER, API_REDIRECT);
  ask_begin(&c, "POST", IMPORT, headers_of(LINES, 1, 1, current_stamp(&c)), slice_of_bytes(&lines));
  while (documents_n(&c) == 0) assert_true(ask_on(&c));

  struct api *own_api = other.api;
  other.api = c.api;
  interrupt(&other);
  api_call_close(&other.call);
  other.api = own_api;
  c.view.term = other.view.term;

  while (ask_on(&c)) continue;
  ask_end(&c);
  const uint64_t stored_n = documents_n(&c);
  if (stored_n < 1000) assert_non_null(strstr(c.body, "{\"line\":1000,\"status\":503"));
  bytes_close(&lines);
  client_close(&other);
  client_close(&c);
  return stored_n;
}

static void send_later_attempt(struct client *c) {
  assert_int_equal(import_nothing(c, 1, 2, current_stamp(c)), 200);
}

static void forget_and_send_later_attempt(struct client *c) {
  fill_with_ids(c);
  send_later_attempt(c);
}

TEST(a_running_import_stops) {
  assert_int_equal(import_interrupted_by(send_later_attempt), COMMAND_BATCH_MAX);
  assert_int_equal(import_interrupted_by(forget_and_send_later_attempt), COMMAND_BATCH_MAX);
  assert_int_equal(import_interrupted_by(hold_election), COMMAND_BATCH_MAX);
}

TEST(a_running_import_outlives_its_stamp) {
  assert_int_equal(import_interrupted_by(fill_with_ids), 1000);
}
