/* Goal: a transaction takes effect only if its checks hold at its place in the log, and writes that cannot
 * change a check never hold it up.
 *
 * Method: other writes are pending when a transaction arrives, or are applied between its slices. A random
 * test compares each commit with POST /v1/reads on the state just before it. */
#include <stdio.h>
#include <stdlib.h>

#include "transaction_case.h"

#define KEY "Idempotency-Key: \"k\"\r\n"
#define CHECK(fields) "{'method':'check'," fields "}"
#define NONE "'if_none_match':'*'"
#define ANY "'if_match':'*'"
#define ROOM_7 "'path':'stays','filter':{'room':7}"
#define ROOM_9_IS_FREE CHECK("'path':'stays','filter':{'room':9}," NONE)
#define WRITE "{'method':'put','path':'done/it','body':{}}"

enum { TEXT_BYTES = 1000 };

/* The JSON in this file has ' for ". The result lives until the next call. */
__attribute__((format(printf, 1, 2))) static const char *quoted(const char *format, ...) {
  static char out[TEXT_BYTES];
  va_list arguments;
  va_start(arguments, format);
  assert_true(vsnprintf(out, sizeof out, format, arguments) < TEXT_BYTES);
  va_end(arguments);
  for (char *at = out; (at = strchr(at, '\'')) != NULL;) *at = '"';
  return out;
}

/* Another client's write. Without an id it is a drop, and without fields a delete. With COMMAND_IF_BASE it is
 * a patch of the newest version, which may be pending. */
struct write {
  const char *collection, *id, *fields;
  enum command_condition condition;
  enum command_type within; /* COMMAND_BATCH, COMMAND_TRANSACTION, or 0 */
};

static void propose(struct client *c, struct write w) {
  struct command commands[] = {
      {.type = COMMAND_PUT, .collection = slice_of("others"), .id = slice_of("x"), .body = slice_of("{}")},
      {.type = w.id == NULL ? COMMAND_DROP : COMMAND_DELETE,
       .condition = w.condition,
       .collection = slice_of(w.collection),
       .id = slice_of(w.id != NULL ? w.id : "")}};
  if (w.fields != NULL) {
    commands[1].type = COMMAND_PUT;
    commands[1].body = slice_of(quoted("{'id':'%s',%s}", w.id, w.fields));
  }
  if (w.condition == COMMAND_IF_BASE) {
    commands[1].revision =
        replica_newest_version(c->replica, commands[1].collection, commands[1].id).revision;
    if (commands[1].revision == 0) commands[1].condition = COMMAND_ALWAYS;
  }
  const struct command several = {.type = w.within, .operations = commands, .operations_n = 2};
  fake_replica_propose(c->replica, w.within != 0 ? &several : &commands[1]);
}

/* Ends the oldest proposal, which must be another client's. */
static void finish_other(struct client *c, enum replica_verdict verdict) {
  struct replica_result result;
  assert_true(fake_replica_finish(c->replica, verdict, &result));
  assert_ptr_equal(result.waiter, c->replica);
  store_result_close(&result.store);
}

static void store(struct client *c, struct write w) {
  propose(c, w);
  finish_other(c, REPLICA_APPLIED);
}

static void open_hotel(struct client *c) {
  static const struct write documents[] = {
      {"stays", "a", "'room':7,'day':1,'guest':'ada'", 0, 0},
      {"stays", "b", "'room':7,'day':2,'guest':'nobody'", 0, 0},
      {"stays", "c", "'room':7,'day':3", 0, 0},
      {"stays", "d", "'room':7,'day':4,'meals':[{'price':5}]", 0, 0},
      {"stays", "e", "'room':8,'day':1,'guest':'bob'", 0, 0},
      {"guests", "ada", "'age':36", 0, 0},
      {"guests", "bob", "'age':40", 0, 0},
  };
  client_open(c, LEADER, API_REDIRECT);
  for (size_t i = 0; i < sizeof documents / sizeof *documents; i++) store(c, documents[i]);
}

/* Writes the condition under which the read gives what it gives now. */
static void read_condition(struct client *c, const char *read, char condition[TEXT_BYTES]) {
  ask(c, "POST", "/v1/reads", JSON, quoted("{'reads':[{%s}]}", read));
  assert_int_equal(c->status, 200);
  json_t *body = body_json(c);
  const char *etag =
      json_string_value(json_object_get(json_array_get(json_object_get(body, "results"), 0), "etag"));
  if (etag == NULL)
    snprintf(condition, TEXT_BYTES, NONE);
  else
    snprintf(condition, TEXT_BYTES, "'if_match':'%.*s'", (int)strlen(etag) - 2, etag + 1);
  json_decref(body);
}

static void send(struct client *c, const char *headers, const char *operations) {
  ask(c, "POST", TRANSACTIONS, headers, quoted("{'operations':[%s]}", operations));
}

static void begin(struct client *c, const char *read, const char *condition) {
  ask_begin(c, "POST", TRANSACTIONS, JSON,
            slice_of(quoted("{'operations':[{'method':'check',%s,%s}," WRITE "]}", read, condition)));
}

/* Runs the transaction until it waits. Returns true if it has proposed its write. */
static bool proposes(struct client *c) {
  while (c->next == API_WORKING) ask_on(c);
  return c->next == API_WAITING && fake_replica_read(c->replica) == NULL;
}

/* Applies the others' writes, which are all ahead of the transaction, and lets that end. */
static void finish(struct client *c) {
  const size_t own_n = proposes(c);
  while (fake_replica_waiting(c->replica) > own_n) finish_other(c, REPLICA_APPLIED);
  while (ask_on(c)) continue;
  ask_end(c);
}

/* ---- Requests and responses ---- */

TEST(checks_stand_among_the_writes) {
  struct client c;
  open_hotel(&c);
  send(
      &c, JSON,
      CHECK("'path':'stays/a','if_match':'17'") ",{'method':'delete','path':'stays/a'}," ROOM_9_IS_FREE
                                                ",{'method':'put','path':'stays/f','body':{'room':9}}," CHECK(
                                                    "'path':'stays/a','if_match':'*'"));
  assert_string_equal(c.body, quoted("{'results':[{'status':200,'path':'stays/a'},"
                                     "{'status':204,'path':'stays/a'},{'status':200,'path':'stays'},"
                                     "{'status':201,'path':'stays/f','etag':'\\'24\\'',"
                                     "'body':{'id':'f','room':9}},{'status':200,'path':'stays/a'}]}"));
  send(&c, JSON, WRITE "," ROOM_9_IS_FREE);
  assert_failed(&c, 1, 412, "precondition_failed");
  assert_none(&c, "/v1/collections/done/it");
  client_close(&c);
}

TEST(stars_ask_whether_anything_is_there) {
  static const char *const there[] = {"'path':'stays/a'", ROOM_7, ROOM_7 ",'limit':0", "'path':'stays'"};
  static const char *const missing[] = {"'path':'stays/z','expand':'guest:guests'", "'path':'nothing'",
                                        "'path':'stays','q':'zebra'", "'path':'stays','where':'room:eq=9'"};
  struct client c;
  open_hotel(&c);
  for (size_t i = 0; i < 4 * sizeof there / sizeof *there; i++) {
    const bool is_there = i & 1, wants_any = i & 2;
    begin(&c, (is_there ? there : missing)[i / 4], wants_any ? "'if_match':'*'" : NONE);
    finish(&c);
    assert_int_equal(c.status, is_there == wants_any ? 200 : 409);
  }
  client_close(&c);
}

TEST(malformed_checks_are_rejected) {
  static const char *const cases[][2] = {
      {WRITE "," CHECK("'path':'stays/a'"), "invalid_transaction"},
      {WRITE "," CHECK("'path':'stays/a','if_match':'17'," NONE), "invalid_transaction"},
      {WRITE "," CHECK("'path':'stays','explain':true," NONE), "invalid_transaction"},
      {WRITE "," CHECK("'path':'stays','group':'room'," NONE), "invalid_transaction"},
      {WRITE "," CHECK("'path':'stays','offset':1," NONE), "invalid_transaction"},
      {WRITE "," CHECK("'path':'stays/a','if_match':17"), "invalid_precondition"},
      {WRITE "," CHECK("'path':'stays/a','if_match':null"), "invalid_precondition"},
      {WRITE "," CHECK("'path':'stays/a','if_none_match':'17'"), "invalid_precondition"},
      {WRITE "," CHECK("'path':'stays','if_match':'17'"), "invalid_precondition"},
      {WRITE "," CHECK("'path':'stays/a','expand':'guest:guests','if_match':'17'"), "invalid_precondition"},
      {WRITE "," CHECK("'path':'stays/a','etag':'content','if_match':'17'"), "invalid_precondition"},
      {WRITE "," CHECK("'path':'stays/a','etag':'17'"), "invalid_read"},
      {WRITE "," CHECK("'path':'stays/a','body':{}," NONE), "invalid_read"},
      {WRITE "," CHECK(NONE), "invalid_read"},
      {WRITE "," CHECK("'path':'~tokens'," NONE), "invalid_collection"},
      {WRITE "," CHECK("'path':'stays','limit':50001," NONE), "invalid_parameter"},
      {WRITE "," CHECK("'path':'stays','sort':'day','after':'~0123456789abcdefa',"
                       "'if_match':'0123456789abcdef0123456789abcdef'"),
       "invalid_parameter"},
      {ROOM_9_IS_FREE ",{'method':'put','path':'done/it','sort':'day','body':{}}", "invalid_transaction"},
  };
  struct client c;
  struct bytes many = {0};
  open_hotel(&c);
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    send(&c, JSON, cases[i][0]);
    assert_problem(&c, 400, cases[i][1]);
    assert_operation(&c, 1);
  }
  bytes_append_string(&many, PUT_NEW);
  for (size_t n = 1; n <= 1001; n++) {
    bytes_append_string(&many, quoted(",{'method':'check','path':'stays','if_match':'*'}"));
    if (n >= 1000) transact(&c, bytes_text(&many));
    if (n == 1000) assert_int_equal(c.status, 200);
  }
  assert_problem(&c, 400, "invalid_transaction");
  bytes_close(&many);
  client_close(&c);
}

TEST(a_limited_token_checks_only_its_collections) {
#define APP "app-0123456789abcdef0123456789abcdef"
  static const char *const foreign[] = {CHECK("'path':'guests/ada'," NONE),
                                        CHECK("'path':'guests/eve'," NONE), CHECK("'path':'guests'," NONE),
                                        CHECK("'path':'stays/a','expand':'guest:guests','if_match':'*'")};
  struct client c;
  open_hotel(&c);
  ask(&c, "POST", "/v1/tokens", JSON,
      quoted("{'name':'app','may':'write','collections':['stays','done'],'token':'" APP "'}"));
  for (size_t i = 0; i < sizeof foreign / sizeof *foreign; i++) {
    send(&c, JSON "Authorization: Bearer " APP "\r\n", foreign[i]);
    assert_problem(&c, 403, "not_allowed");
  }
  send(&c, JSON "Authorization: Bearer " APP "\r\n", ROOM_9_IS_FREE "," WRITE);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(checks_alone_are_a_linearizable_read) {
  struct client c;
  open_hotel(&c);
  send(&c, JSON KEY, ROOM_9_IS_FREE);
  assert_int_equal(c.status, 200);
  assert_header(&c, "ETag", "\"23\"");
  send(&c, JSON KEY, CHECK(ROOM_7 "," NONE));
  assert_failed(&c, 0, 412, "precondition_failed");
  assert_int_equal(replica_applied(c.replica), 23);
  c.read_verdict = REPLICA_TOO_LATE;
  send(&c, JSON, ROOM_9_IS_FREE);
  assert_problem(&c, 504, "read_timed_out");
  client_close(&c);
}

TEST(a_costly_check_names_its_index_and_waits_for_it) {
  struct command puts[COMMAND_BATCH_MAX];
  char ids[COMMAND_BATCH_MAX][16];
  struct client c;
  open_hotel(&c);
  for (size_t n = 0; n <= 100000;) {
    for (size_t i = 0; i < COMMAND_BATCH_MAX; i++, n++) {
      snprintf(ids[i], sizeof ids[i], "%07zu", n);
      puts[i] = (struct command){.type = COMMAND_PUT,
                                 .collection = slice_of("stays"),
                                 .id = slice_of(ids[i]),
                                 .body = slice_of("{}")};
    }
    fake_replica_write(
        c.replica,
        &(struct command){.type = COMMAND_BATCH, .operations = puts, .operations_n = COMMAND_BATCH_MAX});
  }
  send(&c, JSON, WRITE "," ROOM_9_IS_FREE);
  assert_problem(&c, 422, "check_too_costly");
  assert_non_null(strstr(c.body, "\"limit\":100000,\"operation\":1,\"index\":\"room\""));
  send(&c, JSON, CHECK("'path':'guests','filter':{'$has':{'many':'stays','by':'guest'}}," ANY));
  assert_problem(&c, 422, "check_too_costly");
  assert_non_null(strstr(c.body, "Declare the index guest of stays"));

  /* The fake replica builds an index at once, unless it lacks the memory. */
  struct store *documents = (struct store *)(uintptr_t)replica_store(c.replica);
  store_set_account(documents, memory_account_of(0, UINT64_MAX, UINT64_MAX));
  fake_replica_write(c.replica, &(struct command){.type = COMMAND_DECLARE_INDEX,
                                                  .collection = slice_of("stays"),
                                                  .id = slice_of("room")});
  store_set_account(documents, memory_account_of(UINT32_MAX, UINT64_MAX, UINT64_MAX));
  begin(&c, "'path':'stays','filter':{'room':9}", NONE);
  assert_false(proposes(&c));
  c.view.now_ms += 5000;
  finish(&c);
  assert_problem(&c, 503, "busy");
  begin(&c, "'path':'stays','filter':{'room':9}", NONE);
  assert_false(proposes(&c));
  while (!store_index_work_is_done(documents)) store_build_indexes_step(documents, 1000);
  finish(&c);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

/* ---- Refusals and idempotency keys ---- */

TEST(a_refusal_needs_a_linearizable_read) {
  struct client c;
  open_hotel(&c);
  begin(&c, "'path':'stays/f'", "'if_match':'24'");
  assert_false(proposes(&c));
  assert_true(fake_replica_read(c.replica)->linearizable);
  store(&c, (struct write){"stays", "f", "'room':1", 0, 0}); /* the client has read it at a faster node */
  finish(&c);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(a_replay_never_checks_again) {
  struct client c;
  open_hotel(&c);
  for (int i = 0; i < 2; i++) {
    send(&c, JSON KEY, ROOM_9_IS_FREE ",{'method':'put','path':'stays/f','body':{'room':9}}");
    assert_int_equal(c.status, 200);
    assert_header(&c, "Idempotency-Replayed", i == 0 ? NULL : "true");
  }
  client_close(&c);
}

TEST(a_refusal_is_final_for_its_key) {
  static const struct {
    const char *operations;
    int status;
    const char *code;
  } cases[] = {
      {WRITE "," CHECK("'path':'stays/f','if_match':'*'"), 412, "precondition_failed"},
      {ROOM_9_IS_FREE ",{'method':'delete','path':'stays/f'}", 404, "document_not_found"},
      {ROOM_9_IS_FREE ",{'method':'patch','path':'stays/f','body':{}}", 404, "document_not_found"},
      /* The false check is named, since the client chose its patch by an outdated read. */
      {"{'method':'patch','path':'stays/f','body':{}}," CHECK(ROOM_7 "," NONE), 412, "precondition_failed"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct client c;
    open_hotel(&c);
    for (int copy = 0; copy < 2; copy++) {
      send(&c, JSON KEY, cases[i].operations);
      assert_failed(&c, 1, cases[i].status, cases[i].code);
      assert_header(&c, "Idempotency-Replayed", copy == 0 ? NULL : "true");
      store(&c, (struct write){"stays", "f", "'room':1", 0, 0});
    }
    client_close(&c);
  }
}

TEST(a_new_proposal_checks_again) {
  struct client c;
  open_hotel(&c);
  const struct command move = {.type = COMMAND_PUT,
                               .collection = slice_of("stays"),
                               .id = slice_of("a"),
                               .body = slice_of("{\"id\":\"a\",\"room\":9}")};
  fake_replica_overtake(c.replica, &move, 1);
  send(&c, JSON, ROOM_9_IS_FREE ",{'method':'patch','path':'stays/a','body':{'day':5}}");
  assert_failed(&c, 0, 412, "precondition_failed");
  client_close(&c);
}

/* ---- Writes ahead of the transaction ---- */

#define FIRST_TWO ROOM_7 ",'sort':'day','limit':2"
#define EXPANDED ROOM_7 ",'expand':'guest:guests'"
#define ONLY(fields) ",'etag':'content','fields':'" fields "'"
#define ROOM_OF_A "'path':'stays/a'" ONLY("room")
#define ROOM_8 "'path':'stays','filter':{'room':8}"
#define EARLY "'path':'stays','where':'day:lt=3','guard':'delete'" ONLY("id")
#define GUEST "'one':'guests','by':'guest'"
#define STAYS "'many':'stays','by':'guest'"
#define JOIN(part) ",'join':{'j':{" part "}}"
#define HAS(part) ",'filter':{'$has':{" part "}}"
#define STAYS_OF_ADA "'path':'guests/ada'" JOIN("'count':'stays','by':'guest'")
#define OF_OLDER_GUESTS "'path':'stays'" HAS(GUEST ",'filter':{'age':{'gt':38}}")
#define BY_AGE "'path':'stays','sort':'j.age','limit':1" JOIN(GUEST) ONLY("id,j")
#define OVER_38 "'path':'stays','filter':{'j.age':{'gt':38}}" JOIN(GUEST)
#define DAYS(more) "'path':'guests'" more JOIN("'sum':'stays','by':'guest','of':'day'")
#define TWICE "'path':'stays/a','compute':{'x':{'times':['day',2]}}" ONLY("room")
#define DOUBLED ",'compute':{'x':{'times':['day',2]}}"
#define REVENUE ROOM_7 DOUBLED ",'sum':'x'"
#define LATE_IN_7 "'path':'stays','filter':{'room':7,'x':{'gt':8}}" DOUBLED
#define OVER_38_IN_8 "'path':'stays','filter':{'room':8,'j.age':{'gt':38}}" JOIN(GUEST)
/* Each guest's id names a stay too, once a write has made that. */
#define AFTER_DAY_1 "'path':'stays','filter':{'room':7,'j.day':{'gt':1}}" JOIN("'one':'stays','by':'guest'")
#define BESIDE_ROOM_9                                                                                        \
  "'path':'stays','sum':'x','filter':{'room':7,'$has':{'one':'stays','by':'guest','filter':{'room':9}}"      \
  "}" DOUBLED

static const struct race {
  const char *read, *condition; /* without a condition, the check has the read's etag */
  struct write write;
  enum { PASSES, WAITS, FAILS } outcome; /* WAITS: the check holds once the write is applied */
} races[] = {
    {"'path':'stays/a'", NULL, {"stays", "a", "'room':7", 0, 0}, FAILS},
    {"'path':'stays/a'", NULL, {"stays", "a", NULL, 0, COMMAND_BATCH}, FAILS},
    {"'path':'stays/a'", NULL, {"stays", NULL, NULL, 0, 0}, FAILS},
    {"'path':'stays/a'", NULL, {"guests", NULL, NULL, 0, 0}, PASSES},
    {"'path':'stays/a'", NULL, {"guests", "a", "'age':1", 0, 0}, PASSES},
    {"'path':'stays/a'", NULL, {"stays", "a", "'room':7", COMMAND_IF_ABSENT, 0}, PASSES},
    {"'path':'stays/a'", "'if_match':'*'", {"stays", "a", "'room':1", 0, 0}, PASSES},
    {"'path':'stays/a'", "'if_match':'*'", {"stays", "a", NULL, 0, 0}, FAILS},
    {"'path':'stays/z'", NULL, {"stays", "z", "'room':1", 0, COMMAND_TRANSACTION}, FAILS},
    {"'path':'stays/z'", NULL, {"stays", "z", NULL, 0, 0}, PASSES},
    {"'path':'stays','filter':{'room':9}", NONE, {"stays", "z", "'room':9", 0, 0}, FAILS},
    {"'path':'stays','filter':{'room':9}", NONE, {"stays", "z", "'room':8", 0, 0}, PASSES},
    {"'path':'stays','filter':{'room':9}", NONE, {"stays", "a", "'room':9", COMMAND_IF_ABSENT, 0}, WAITS},
    {ROOM_8, ANY, {"stays", "e", "'room':8,'day':2", 0, 0}, PASSES},
    {ROOM_8, ANY, {"stays", "a", "'room':8", 0, COMMAND_TRANSACTION}, PASSES},
    {ROOM_8, ANY, {"stays", "e", "'room':9", COMMAND_IF_ABSENT, 0}, PASSES},
    {ROOM_8, ANY, {"stays", "e", "'room':9", 0, COMMAND_BATCH}, FAILS},
    {ROOM_8, ANY, {"stays", "e", NULL, 0, 0}, FAILS},
    {ROOM_8, ANY, {"stays", NULL, NULL, 0, 0}, FAILS},
    {ROOM_7, ANY, {"stays", "a", NULL, 0, 0}, WAITS},
    {ROOM_7, ANY, {"stays", "d", NULL, 0, 0}, PASSES},
    {ROOM_7 ",'sort':'day'", ANY, {"stays", "a", "'room':7,'day':9", 0, 0}, PASSES},
    {"'path':'nothing'", NULL, {"nothing", "z", "'room':9", 0, COMMAND_BATCH}, FAILS},
    {ROOM_7, NULL, {"stays", "a", "'room':8", 0, 0}, FAILS},
    {ROOM_7, NULL, {"stays", "e", "'room':7", 0, COMMAND_TRANSACTION}, FAILS},
    {ROOM_7, NULL, {"stays", "e", NULL, 0, 0}, PASSES},
    {ROOM_7, NULL, {"guests", "z", "'room':7", 0, 0}, PASSES},
    {ROOM_7, NULL, {"stays", NULL, NULL, 0, 0}, FAILS},
    {ROOM_7 ",'limit':0", NULL, {"stays", "a", "'room':7", 0, 0}, PASSES},
    {ROOM_7 ",'limit':0", NULL, {"stays", "a", NULL, 0, 0}, FAILS},
    {ROOM_7 ",'limit':0,'group':'day'", NULL, {"stays", "a", "'room':7,'day':2", 0, 0}, FAILS},
    {ROOM_7 ",'sum':'day'", NULL, {"stays", "a", "'room':7,'day':2", 0, 0}, FAILS},
    {ROOM_7 ",'sum':'day'", NULL, {"stays", "a", "'room':7,'day':1", 0, 0}, PASSES},
    {ROOM_7 ",'sum':'day'", NULL, {"stays", "a", "'room':7,'day':1e0", 0, 0}, WAITS},
    {ROOM_7 ",'sum':'day'", NULL, {"stays", "a", NULL, 0, 0}, FAILS},
    {ROOM_7 ",'sum':'meals.price'", NULL, {"stays", "d", "'room':7,'meals':[{'price':6}]", 0, 0}, FAILS},
    {ROOM_7 ONLY("meals.price"), NULL, {"stays", "d", "'room':7,'meals':[{'price':6}]", 0, 0}, FAILS},
    {FIRST_TWO, NULL, {"stays", "d", "'room':7,'day':9", 0, 0}, PASSES},
    {FIRST_TWO, NULL, {"stays", "d", "'room':7,'day':0", 0, 0}, FAILS},
    {FIRST_TWO, NULL, {"stays", "z", "'room':7,'day':9", 0, 0}, FAILS},
    {FIRST_TWO ",'count':false", NULL, {"stays", "z", "'room':7,'day':9", 0, 0}, PASSES},
    {ROOM_7 ",'limit':3,'count':false", NULL, {"stays", "d", NULL, 0, 0}, FAILS},
    {EXPANDED, NULL, {"guests", "ada", "'age':37", 0, 0}, FAILS},
    {EXPANDED, NULL, {"guests", "nobody", "'age':1", 0, 0}, FAILS},
    {EXPANDED, NULL, {"guests", "bob", "'age':41", 0, 0}, PASSES},
    {EXPANDED, NULL, {"guests", NULL, NULL, 0, 0}, FAILS},
    {"'path':'stays/e','expand':'guest:guests'", NULL, {"guests", "bob", NULL, 0, 0}, FAILS},

    {ROOM_OF_A, NULL, {"stays", "a", "'day':2,'room':7", COMMAND_IF_BASE, 0}, PASSES},
    {ROOM_OF_A, NULL, {"stays", "a", "'room':8", 0, COMMAND_BATCH}, FAILS},
    {ROOM_OF_A, NULL, {"stays", "a", "'day':1", 0, 0}, FAILS},
    {ROOM_OF_A, NULL, {"stays", "a", " 'room' : 7 ", 0, 0}, PASSES},
    {ROOM_OF_A, NULL, {"stays", "a", "'room':8", COMMAND_IF_ABSENT, 0}, WAITS},
    {ROOM_OF_A, NULL, {"stays", "b", "'room':8", 0, 0}, PASSES},
    {ROOM_OF_A, NULL, {"stays", NULL, NULL, 0, 0}, FAILS},
    {"'path':'stays/a'" ONLY("none"), NULL, {"stays", "a", NULL, 0, 0}, FAILS},
    {"'path':'stays/z'" ONLY("none"), NULL, {"stays", "z", "'room':1", 0, 0}, FAILS},
    {"'path':'stays/c','etag':'content'", NULL, {"stays", "c", "'room':7, 'day': 3", 0, 0}, PASSES},
    {"'path':'stays/c','etag':'content'", NULL, {"stays", "c", "'room':7,'day':4", 0, 0}, FAILS},
    {ROOM_OF_A ",'expand':'guest:guests'", NULL, {"stays", "a", "'room':7,'guest':'ada'", 0, 0}, PASSES},
    {ROOM_OF_A ",'expand':'guest:guests'", NULL, {"stays", "a", "'room':7,'guest':'bob'", 0, 0}, FAILS},
    {ROOM_7 ONLY("id"), NULL, {"stays", "a", "'room':7,'day':9", 0, COMMAND_TRANSACTION}, PASSES},
    {ROOM_7 ONLY("id"), NULL, {"stays", "a", "'room':8", 0, 0}, FAILS},
    {ROOM_7 ONLY("id"), NULL, {"stays", "a", NULL, 0, 0}, FAILS},
    {ROOM_7 ONLY("id"), NULL, {"stays", "e", "'room':7", 0, 0}, FAILS},
    {ROOM_7 ONLY("id,day"), NULL, {"stays", "a", "'room':7,'day':9", 0, 0}, FAILS},
    {ROOM_7 ONLY("tags.*.name"), NULL, {"stays", "a", "'room':7,'tags':[{'name':1}]", 0, 0}, FAILS},
    {ROOM_7 ",'etag':'content','sum':'day'", NULL, {"stays", "a", "'room':7,'day':1", 0, 0}, PASSES},
    {ROOM_7 ",'etag':'content','sum':'day'", NULL, {"stays", "a", "'room':7,'day':2", 0, 0}, FAILS},
    {FIRST_TWO ONLY("id"), NULL, {"stays", "b", "'room':7,'day':2", 0, 0}, PASSES},
    {FIRST_TWO ONLY("id"), NULL, {"stays", "a", "'room':7,'day':0", 0, 0}, WAITS},
    {FIRST_TWO ONLY("id"), NULL, {"stays", "a", "'room':7,'day':9", 0, 0}, FAILS},
    {FIRST_TWO ONLY("id"), NULL, {"stays", "b", "'room':7,'day':1.5", 0, 0}, FAILS}, /* moves `next` */
    {FIRST_TWO ONLY("id"), NULL, {"stays", "b", "'room':7,'day':2.0", 0, 0}, FAILS},
    {FIRST_TWO ONLY("id"), NULL, {"stays", "z", "'room':7,'day':9", 0, 0}, FAILS},
    {EXPANDED ONLY("id"), NULL, {"stays", "a", "'room':7,'guest':'ada'", 0, 0}, PASSES},
    {EXPANDED ONLY("id"), NULL, {"stays", "a", "'room':7,'guest':'bob'", 0, 0}, FAILS},
    {EXPANDED ONLY("id"), NULL, {"guests", "ada", "'age':37", 0, 0}, FAILS},
    {EARLY, NULL, {"stays", "a", "'day':2", 0, 0}, PASSES},
    {EARLY, NULL, {"stays", "a", "'day':'19.90'", 0, 0}, FAILS}, /* matches only as text */
    {EARLY, ANY, {"stays", "a", "'day':'19.90'", 0, 0}, FAILS},

    {ROOM_7 JOIN(GUEST), NULL, {"guests", "ada", "'age':37", 0, 0}, FAILS},
    {ROOM_7 JOIN(GUEST), NULL, {"guests", "nobody", "'age':1", 0, 0}, FAILS},
    {ROOM_7 JOIN(GUEST), NULL, {"guests", "bob", "'age':41", 0, 0}, PASSES},
    {ROOM_7 JOIN(GUEST), NULL, {"guests", NULL, NULL, 0, 0}, FAILS},
    {ROOM_7 JOIN(GUEST), ANY, {"guests", "ada", NULL, 0, 0}, PASSES},
    {"'path':'stays/a'" ONLY("room,j") JOIN(GUEST),
     NULL,
     {"stays", "a", "'room':7,'guest':'ada'", 0, 0},
     PASSES},
    {"'path':'stays/a'" ONLY("room,j") JOIN(GUEST),
     NULL,
     {"stays", "a", "'room':7,'guest':'bob'", 0, 0},
     FAILS},
    {STAYS_OF_ADA, NULL, {"guests", "ada", "'age':37", 0, 0}, FAILS},
    {STAYS_OF_ADA, NULL, {"stays", "z", "'guest':'ada'", 0, 0}, FAILS},
    {STAYS_OF_ADA, NULL, {"stays", "a", "'guest':'bob'", 0, 0}, FAILS},
    {STAYS_OF_ADA, NULL, {"stays", "z", "'guest':'bob'", 0, 0}, PASSES},
    {STAYS_OF_ADA, NULL, {"stays", "a", "'guest':'ada','day':9", 0, 0}, PASSES},
    {OF_OLDER_GUESTS, NULL, {"guests", "ada", "'age':39", 0, 0}, FAILS},
    {OF_OLDER_GUESTS, NULL, {"guests", "ada", "'age':37", 0, 0}, PASSES},
    {OF_OLDER_GUESTS, NULL, {"stays", "z", "'guest':'bob'", 0, 0}, FAILS},
    {OF_OLDER_GUESTS, NULL, {"stays", "z", "'guest':'ada'", 0, 0}, PASSES},
    {OF_OLDER_GUESTS, NULL, {"stays", "z", "'guest':'eve'", 0, 0}, WAITS},
    {OF_OLDER_GUESTS, ANY, {"stays", "e", "'guest':'eve'", 0, 0}, FAILS},

    {BY_AGE, NULL, {"guests", "bob", "'age':1", 0, 0}, FAILS},
    {BY_AGE, NULL, {"guests", "bob", "'age':41", 0, 0}, WAITS},
    {BY_AGE, NULL, {"others", "bob", "'age':1", 0, 0}, PASSES},
    {OVER_38, ANY, {"guests", "bob", "'age':1", 0, 0}, FAILS},
    {OVER_38, ANY, {"stays", "e", "'guest':'ada'", 0, 0}, FAILS},
    {OVER_38 ",'limit':0", NULL, {"guests", "nobody", "'age':50", 0, 0}, FAILS},
    {OVER_38 ",'group':'j.age'", NULL, {"guests", "bob", "'age':41", 0, 0}, FAILS},
    {DAYS(""), NULL, {"stays", "a", "'guest':'ada','day':2", 0, 0}, FAILS},
    {DAYS(""), NULL, {"stays", "a", "'guest':'ada','day':1", 0, 0}, PASSES},
    {DAYS(ONLY("id")), NULL, {"stays", "a", "'guest':'ada','day':2", 0, 0}, FAILS},
    {DAYS(",'filter':{'j':{'gt':1}}"), NONE, {"stays", "z", "'guest':'bob','day':1", 0, 0}, FAILS},
    {TWICE, NULL, {"stays", "a", "'room':7,'day':2", 0, 0}, FAILS},
    {TWICE, NULL, {"stays", "a", "'room':7,'day':1", 0, 0}, WAITS},

    /* With derived fields, a write is harmless if both its versions fail the conditions on stored fields. */
    {REVENUE, NULL, {"stays", "z", "'room':8,'day':5", 0, 0}, PASSES},
    {REVENUE, NULL, {"stays", "e", "'room':9,'day':5", 0, COMMAND_TRANSACTION}, PASSES},
    {REVENUE, NULL, {"stays", "e", NULL, 0, 0}, PASSES},
    {REVENUE, NULL, {"stays", "z", "'room':7,'day':5", 0, 0}, FAILS},
    {REVENUE, NULL, {"stays", "e", "'room':7,'day':5", 0, COMMAND_BATCH}, FAILS},
    {REVENUE, NULL, {"stays", "a", "'room':8,'day':1", 0, 0}, FAILS},
    {REVENUE, NULL, {"stays", "a", NULL, 0, 0}, FAILS},
    {REVENUE, NULL, {"stays", NULL, NULL, 0, 0}, FAILS},
    {LATE_IN_7, NONE, {"stays", "z", "'room':8,'day':5", 0, 0}, PASSES},
    {LATE_IN_7, NONE, {"stays", "z", "'room':7,'day':5", 0, 0}, FAILS},
    {LATE_IN_7, NONE, {"stays", "z", "'room':7,'day':1", 0, 0}, WAITS},
    {OVER_38_IN_8, NULL, {"stays", "z", "'room':7,'guest':'bob'", 0, 0}, PASSES},
    {OVER_38_IN_8, NULL, {"stays", "z", "'room':8,'guest':'bob'", 0, 0}, FAILS},
    {OVER_38_IN_8, ANY, {"stays", "z", "'room':7,'guest':'bob'", 0, 0}, PASSES},
    /* A parent in the same collection need not meet them. */
    {AFTER_DAY_1, NULL, {"stays", "ada", "'room':9,'day':2", 0, 0}, FAILS},
    {BESIDE_ROOM_9, NULL, {"stays", "ada", "'room':9", 0, 0}, FAILS},
};

TEST(a_check_holds_for_pending_writes) {
  for (const struct race *race = races; race < races + sizeof races / sizeof *races; race++) {
    struct client c;
    char condition[TEXT_BYTES];
    open_hotel(&c);
    read_condition(&c, race->read, condition);
    propose(&c, race->write);
    begin(&c, race->read, race->condition != NULL ? race->condition : condition);
    if (proposes(&c) != (race->outcome == PASSES)) fail_msg("race %td: wrong wait", race - races);
    finish(&c);
    if (c.status != (race->outcome == FAILS ? 409 : 200)) fail_msg("race %td: %s", race - races, c.body);
    client_close(&c);
  }
}

TEST(a_check_holds_for_writes_between_its_slices) {
  for (const struct race *race = races; race < races + sizeof races / sizeof *races; race++)
    for (size_t slices = 0, status = 1; status != 0; slices++) {
      struct client c;
      char condition[TEXT_BYTES];
      open_hotel(&c);
      read_condition(&c, race->read, condition);
      c.budget = 100;
      begin(&c, race->read, race->condition != NULL ? race->condition : condition);
      while (c.next == API_WORKING && c.slices < slices) ask_on(&c);
      status = c.next != API_WORKING ? 0 : race->outcome == FAILS ? 409 : 200;
      if (status != 0) store(&c, race->write);
      finish(&c);
      if (status != 0 && (size_t)c.status != status)
        fail_msg("race %td after %zu slices: %s", race - races, slices, c.body);
      client_close(&c);
    }
}

/* The page needs only the stays of the youngest guests, but its total counts all, and any other guest may
 * become the youngest. */
TEST(a_check_that_has_walked_parents_sees_later_ones_and_their_children) {
  static const char read[] = "'path':'stays','filter':{'room':1},'sort':'j.age','limit':1" JOIN(GUEST);
  struct client c;
  char id[16], fields[64], condition[TEXT_BYTES];
  client_open(&c, LEADER, API_REDIRECT);
  ask(&c, "PUT", "/v1/collections/stays/indexes/guest", NULL, NULL);
  ask(&c, "PUT", "/v1/collections/guests/indexes/age", NULL, NULL);
  for (int i = 0; i < 300; i++) {
    snprintf(id, sizeof id, "g%d", i);
    snprintf(fields, sizeof fields, "'age':%d", i);
    store(&c, (struct write){"guests", id, fields, 0, 0});
    snprintf(fields, sizeof fields, "'room':1,'guest':'g%d'", i);
    store(&c, (struct write){"stays", id, fields, 0, 0});
  }
  ask(&c, "POST", "/v1/reads", JSON, quoted("{'reads':[{%s,'explain':true}]}", read));
  if (strstr(c.body, "\"walk\"") == NULL) fail_msg("no walk: %s", c.body);

  static const struct write writes[] = {{"stays", "late", "'room':1,'guest':'g299'", 0, 0},
                                        {"guests", "g298", "'age':-1", 0, 0}};
  for (size_t i = 0; i < sizeof writes / sizeof *writes; i++) {
    read_condition(&c, read, condition);
    propose(&c, writes[i]);
    begin(&c, read, condition);
    assert_false(proposes(&c));
    finish(&c);
    assert_int_equal(c.status, 409);
  }
  client_close(&c);
}

/* The second patch would fail on the stored version, but the first one gives it its base. */
TEST(a_content_check_sees_a_patch_behind_a_harmless_one) {
  static const char *const reads[] = {ROOM_OF_A, ROOM_7 ONLY("id")};
  for (size_t i = 0; i < 2 * sizeof reads / sizeof *reads; i++) {
    const bool is_harmful = i % 2;
    struct client c;
    char condition[TEXT_BYTES];
    open_hotel(&c);
    read_condition(&c, reads[i / 2], condition);
    propose(&c, (struct write){"stays", "a", "'room':7,'day':2", COMMAND_IF_BASE, 0});
    propose(&c, (struct write){"stays", "a", is_harmful ? "'room':8" : "'room':7", COMMAND_IF_BASE, 0});
    begin(&c, reads[i / 2], condition);
    assert_int_equal(proposes(&c), !is_harmful);
    finish(&c);
    assert_int_equal(c.status, is_harmful ? 409 : 200);
    client_close(&c);
  }
}

TEST(a_check_for_any_match_sees_a_patch_behind_a_harmless_one) {
  for (int is_harmful = 0; is_harmful < 2; is_harmful++) {
    struct client c;
    open_hotel(&c);
    propose(&c, (struct write){"stays", "e", "'room':8,'day':2", COMMAND_IF_BASE, 0});
    propose(&c, (struct write){"stays", "e", is_harmful ? "'room':9" : "'room':8", COMMAND_IF_BASE, 0});
    begin(&c, ROOM_8, ANY);
    assert_int_equal(proposes(&c), !is_harmful);
    finish(&c);
    assert_int_equal(c.status, is_harmful ? 409 : 200);
    client_close(&c);
  }
}

TEST(a_write_that_is_lost_fails_no_check) {
  struct client c;
  open_hotel(&c);
  propose(&c, (struct write){"stays", "a", NULL, 0, 0});
  begin(&c, "'path':'stays/a'", "'if_match':'17'");
  assert_false(proposes(&c));
  finish_other(&c, REPLICA_BUSY);
  finish(&c);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(an_index_that_goes_to_another_write_is_examined_again) {
  for (size_t slices = 0, is_working = true; is_working; slices++) {
    struct client c;
    open_hotel(&c);
    for (int i = 0; i < 2; i++) propose(&c, (struct write){"stays", "z", "'room':1", 0, 0});
    c.budget = 30;
    begin(&c, "'path':'stays','filter':{'room':9}", NONE);
    while (c.next == API_WORKING && c.slices < slices) ask_on(&c);
    is_working = c.next == API_WORKING;
    for (int i = 0; i < 2 && is_working; i++) finish_other(&c, REPLICA_BUSY);
    if (is_working) propose(&c, (struct write){"stays", "z", "'room':9", 0, 0});
    finish(&c);
    assert_int_equal(c.status, is_working ? 409 : 200);
    client_close(&c);
  }
}

static void book_and_compact(struct client *c) {
  if (c->slices != 4) return;
  store(c, (struct write){"stays", "z", "'room':9", 0, 0});
  fake_replica_compact(c->replica);
}

TEST(a_check_starts_again_when_the_log_is_gone) {
  struct client c;
  open_hotel(&c);
  c.budget = 1;
  c.between = book_and_compact;
  send(&c, JSON, ROOM_9_IS_FREE "," WRITE);
  assert_failed(&c, 0, 412, "precondition_failed");
  client_close(&c);
}

/* ---- Busy collections ---- */

static void write_other_rooms(struct client *c) {
  while (fake_replica_waiting(c->replica) > 0) finish_other(c, REPLICA_APPLIED);
  for (int i = 0; i < 10; i++) propose(c, (struct write){"stays", "e", "'room':8", 0, 0});
}

static void count_days(struct client *c) {
  char fields[64];
  snprintf(fields, sizeof fields, "'room':7,'day':%zu", c->slices);
  while (fake_replica_waiting(c->replica) > 1) finish_other(c, REPLICA_APPLIED);
  propose(c, (struct write){"stays", "a", fields, COMMAND_IF_BASE, 0});
}

TEST(a_counter_on_a_match_lets_a_content_check_through) {
  struct client c;
  char condition[TEXT_BYTES];
  open_hotel(&c);
  read_condition(&c, ROOM_7 ONLY("id"), condition);
  c.budget = 600;
  c.between = count_days;
  begin(&c, ROOM_7 ONLY("id"), condition);
  assert_true(proposes(&c));
  assert_true(c.slices > 2);
  finish(&c);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(a_counter_on_the_first_match_lets_a_check_for_any_match_through) {
  struct client c;
  open_hotel(&c);
  c.budget = 600;
  c.between = count_days;
  begin(&c, ROOM_7, ANY);
  assert_true(proposes(&c));
  assert_true(c.slices > 2);
  finish(&c);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

TEST(endless_writes_that_do_not_match_let_a_check_through) {
  struct client c;
  char id[16], condition[TEXT_BYTES];
  open_hotel(&c);
  for (int i = 0; i < 2000; i++) {
    snprintf(id, sizeof id, "%d", i);
    store(&c, (struct write){"stays", id, "'room':1", 0, 0});
  }
  read_condition(&c, ROOM_7, condition);
  c.budget = 4000;
  c.between = write_other_rooms;
  begin(&c, ROOM_7, condition);
  assert_true(proposes(&c));
  assert_true(c.slices > 10);
  finish(&c);
  assert_int_equal(c.status, 200);
  client_close(&c);
}

static void write_other_rooms_slowly(struct client *c) {
  c->view.now_ms += 100;
  write_other_rooms(c);
}

/* The write always fails, but that is not certain before it is applied. */
static void try_to_create_again(struct client *c) {
  propose(c, (struct write){"stays", "a", "'room':9", COMMAND_IF_ABSENT, 0});
}

TEST(a_check_that_cannot_pass_gives_up) {
  struct client c;
  char condition[TEXT_BYTES];
  open_hotel(&c);
  read_condition(&c, "'path':'stays','filter':{'room':9}", condition);
  for (int is_behind = 0; is_behind < 2; is_behind++) {
    c.budget = is_behind ? 100 : 0;
    c.between = is_behind ? write_other_rooms_slowly : try_to_create_again;
    begin(&c, "'path':'stays','filter':{'room':9}", condition);
    while (c.next != API_RESPONDED) {
      struct replica_result result;
      assert_false(proposes(&c));
      while (fake_replica_waiting(c.replica) > 0) finish_other(&c, REPLICA_APPLIED);
      if (fake_replica_finish_read(c.replica, REPLICA_READABLE, &result))
        c.next = api_complete(c.api, &c.view, c.replica, &c.call, &c, &result, &c.answer);
    }
    ask_end(&c);
    assert_problem(&c, 409, "write_conflict");
  }
  client_close(&c);
}

/* ---- Random races ---- */

static unsigned draw(unsigned *seed, unsigned n) {
  return (unsigned)rand_r(seed) % n;
}

static void propose_random(struct client *c, unsigned *seed) {
  static const char *const ids[] = {"a", "b", "c", "d", "e", "f", "ada"};
  static const enum command_type kinds[] = {0, COMMAND_BATCH, COMMAND_TRANSACTION};
  char fields[64];
  const unsigned room = 7 + draw(seed, 3), day = draw(seed, 9);
  snprintf(fields, sizeof fields, "'room':%u,'day':%u,'guest':'%s'", room, day, ids[draw(seed, 7)]);
  struct write write = {.collection = draw(seed, 4) == 0 ? "guests" : "stays"};
  write.id = ids[draw(seed, 7)];
  write.fields = draw(seed, 4) == 0 ? NULL : fields;
  write.condition = (enum command_condition)draw(seed, COMMAND_IF_PRESENT + 1);
  if (draw(seed, 3) == 0 && write.fields != NULL) write.condition = COMMAND_IF_BASE;
  write.within = kinds[draw(seed, 3)];
  propose(c, write);
}

/* Runs a transaction among random writes, which all get a place ahead of it. Returns true if it commits. */
static bool commits_in_random_race(struct client *c, const char *read, const char *condition,
                                   void (*propose_other)(struct client *, unsigned *seed), unsigned seed) {
  c->budget = 1 + draw(&seed, 2000);
  begin(c, read, condition);
  for (unsigned left = 1 + draw(&seed, 4); c->next == API_WORKING; ask_on(c)) {
    for (; left > 0 && draw(&seed, 3) > 0; left--) propose_other(c, &seed);
    if (fake_replica_waiting(c->replica) > 0 && draw(&seed, 3) == 0) finish_other(c, REPLICA_APPLIED);
  }
  finish(c);
  return c->status == 200;
}

TEST(a_committed_check_was_true_at_its_place) {
  static const char *const reads[] = {
      "'path':'stays/a'",
      "'path':'stays/f','expand':'guest:guests'",
      ROOM_7,
      ROOM_7 ",'limit':0",
      ROOM_7 ",'group':'day'",
      "'path':'stays','group':'room','max':'day','limit':1",
      FIRST_TWO,
      "'path':'stays','sort':'-day','limit':1,'count':false,'expand':'guest:stays'",
      "'path':'stays','after':'a','limit':1,'count':false",
      "'path':'stays','sort':'room,day','offset':1,'limit':1",
      "'path':'stays','sort':'day','offset':5,'limit':1,'count':false",
      "'path':'stays','filter':{'day':{'gt':5}},'expand':'guest:guests'",
      ROOM_OF_A,
      "'path':'stays/e','expand':'guest:stays'" ONLY("id"),
      ROOM_7 ONLY("id"),
      FIRST_TWO ONLY("id"),
      "'path':'stays','sort':'room','offset':1,'limit':2,'count':false" ONLY("room"),
      "'path':'stays','after':'a','limit':2,'expand':'guest:guests'" ONLY("id"),
      STAYS_OF_ADA,
      "'path':'guests'" JOIN(STAYS ",'sort':'day','limit':1" JOIN("'count':'stays','by':'guest'"))
          ONLY("id,j"),
      "'path':'stays','limit':0" HAS("'one':'stays','by':'guest','filter':{'room':7}"),
      "'path':'stays','group':'room','filter':{'$or':[{'day':3},{'$not':{'$has':{" GUEST "}}}]}",
      "'path':'stays','limit':1,'count':false" HAS(GUEST HAS(STAYS ",'filter':{'room':8}")) ONLY("id"),
  };
  size_t passed_n = 0;
  for (unsigned round = 0; round < 4500; round++) {
    struct client c;
    char before[TEXT_BYTES], after[TEXT_BYTES];
    unsigned seed = round;
    const char *read = reads[round % (sizeof reads / sizeof *reads)];
    open_hotel(&c);
    if (draw(&seed, 2) == 0) ask(&c, "PUT", "/v1/collections/stays/indexes/day", NULL, NULL);
    if (draw(&seed, 2) == 0) ask(&c, "PUT", "/v1/collections/stays/indexes/guest", NULL, NULL);
    read_condition(&c, read, before);
    const bool commits = commits_in_random_race(&c, read, before, propose_random, seed);
    read_condition(&c, read, after);
    if (commits && strcmp(before, after) != 0) fail_msg("round %u has committed", round);
    passed_n += commits;
    client_close(&c);
  }
  assert_in_range(passed_n, 1500, 3750);
}

TEST(a_committed_check_for_any_match_had_one_at_its_place) {
  static const char *const reads[] = {ROOM_8, "'path':'stays','filter':{'day':1},'sort':'-room'",
                                      "'path':'stays','filter':{'day':{'gt':1}},'sort':'day'",
                                      "'path':'guests','filter':{'age':{'gt':0}}" ONLY("id"), OVER_38};
  size_t passed_n = 0;
  for (unsigned round = 0; round < 2000; round++) {
    struct client c;
    unsigned seed = round;
    const char *read = reads[round % (sizeof reads / sizeof *reads)];
    open_hotel(&c);
    if (draw(&seed, 2) == 0) ask(&c, "PUT", "/v1/collections/stays/indexes/day", NULL, NULL);
    if (commits_in_random_race(&c, read, ANY, propose_random, seed)) {
      passed_n++;
      ask(&c, "POST", "/v1/reads", JSON, quoted("{'reads':[{%s}]}", read));
      if (strstr(c.body, "\"id\":") == NULL) fail_msg("round %u has committed: %s", round, c.body);
    }
    client_close(&c);
  }
  assert_in_range(passed_n, 1500, 1990);
}

/* Each of these documents refers to random ids, which name documents in all three collections. */
static void propose_related(struct client *c, unsigned *seed) {
  static const char *const collections[] = {"boards", "lists", "cards"}, *const ids[] = {"a", "b", "7"};
  static const char *const values[] = {"'a'", "'a'", "'b'", "'7'", "7.0", "null"};
  static const enum command_type kinds[] = {0, COMMAND_BATCH, COMMAND_TRANSACTION};
  char fields[64];
  const char *up = values[draw(seed, 6)], *other = values[draw(seed, 6)];
  snprintf(fields, sizeof fields, "'up':%s,'ups':[%s,'b'],'n':%u", up, other, draw(seed, 2));
  struct write write = {.collection = collections[draw(seed, 3)]};
  if (draw(seed, 40) > 0) {
    write.id = ids[draw(seed, 3)];
    write.fields = draw(seed, 6) == 0 ? NULL : fields;
    write.within = kinds[draw(seed, 3)];
    if (draw(seed, 3) == 0 && write.fields != NULL) write.condition = COMMAND_IF_BASE;
  }
  propose(c, write);
}

#define PART(kind, collection, more) "'" kind "':'" collection "','by':'up'" more
#define N_IS_1 ",'filter':{'n':1}"

/* Compares the results themselves, so that an etag which misses a part fails too. The caller releases it. */
static json_t *read_result(struct client *c, const char *read) {
  ask(c, "POST", "/v1/reads", JSON, quoted("{'reads':[{%s}]}", read));
  json_t *body = body_json(c), *result = json_incref(json_array_get(json_object_get(body, "results"), 0));
  json_decref(body);
  return result;
}

TEST(a_committed_check_with_relations_was_true_at_its_place) {
  static const char *const reads[] = {
      "'path':'cards/a'" JOIN(PART("one", "lists", JOIN(PART("one", "boards", "")))),
      "'path':'boards/a'" JOIN(PART("many", "lists", JOIN(PART("count", "cards", "")))),
      "'path':'boards/7'" JOIN(PART("count", "lists", HAS(PART("many", "cards", "")))) ONLY("id"),
      "'path':'boards'" JOIN(PART("first", "lists", ",'sort':'-n','fields':'id'")) ONLY("id"),
      "'path':'boards','limit':1" JOIN(PART("many", "lists", N_IS_1 ",'limit':1")),
      "'path':'cards'" JOIN(PART("one", "lists", N_IS_1)) ONLY("id,j"),
      "'path':'cards/a'" JOIN(PART("many", "cards", "")) ONLY("id,j"),
      "'path':'cards/a'" JOIN("'one':'lists','by':'ups.*'") ONLY("n,j"),
      "'path':'lists/7'" JOIN("'many':'cards','by':'ups.*'"),
      "'path':'lists/b'" JOIN("'first':'cards','by':'id'"),
      "'path':'boards'" HAS(PART("many", "lists", HAS(PART("many", "cards", N_IS_1)))),
      "'path':'cards','limit':0" HAS(PART("one", "lists", HAS(PART("one", "boards", N_IS_1)))),
      "'path':'cards','group':'n'" HAS(PART("one", "cards", N_IS_1)),
      "'path':'cards','sort':'n','limit':1,'count':false" HAS(PART("one", "lists", "")) ONLY("id"),
      "'path':'lists','filter':{'$not':{'$has':{" PART("many", "cards", N_IS_1) "}}}",
      "'path':'lists','limit':0,'filter':{'$or':[{'n':1},{'$has':{" PART("one", "boards", N_IS_1) "}}]}",
      "'path':'cards','sort':'j.n','limit':1,'count':false" JOIN(PART("one", "lists", "")) ONLY("id,j"),
      "'path':'cards','limit':0,'filter':{'j.j.n':1}" JOIN(
          PART("one", "lists", JOIN(PART("one", "boards", "")))),
      "'path':'cards','group':'j.n','sum':'n','having':{'count':1}" JOIN(PART("one", "lists", "")),
      "'path':'boards','group':'j'" JOIN(PART("sum", "lists", ",'of':'n'")),
      "'path':'boards/a'" JOIN(PART("avg", "lists", ",'of':'n'")) ONLY("id"),
      "'path':'lists'" JOIN(PART("max", "cards", ",'of':'ups'")) ONLY("id"),
      "'path':'cards/a','compute':{'x':{'plus':['n','j.n']}}" JOIN(PART("one", "lists", "")) ONLY("id,j"),
      "'path':'cards','compute':{'x':{'minus':[1,'n']}}" ONLY("id"),
      "'path':'cards','filter':{'up':'a'},'compute':{'x':{'plus':[1,'n']}},'sum':'x'",
      "'path':'cards','filter':{'up':'a','x':2},'compute':{'x':{'plus':[1,'n']}}",
      "'path':'cards','filter':{'$or':[{'up':'a'},{'x':2}]},'compute':{'x':{'plus':[1,'n']}},'limit':0",
      "'path':'cards','filter':{'n':1,'j.n':1},'limit':0" JOIN(PART("one", "lists", "")),
      "'path':'cards','filter':{'n':1,'j.n':0},'limit':0" JOIN(PART("one", "cards", "")),
      "'path':'cards','filter':{'n':1},'sort':'j.n','limit':1" JOIN(PART("one", "lists", "")),
      "'path':'cards','filter':{'n':1,'$not':{'$has':{" PART(
          "one", "lists", N_IS_1) "}}},'compute':{'x':{'plus':[1,'n']}},'sum':'x'",
  };
  const char *given = getenv("CORACLE_RACES");
  const size_t rounds = given != NULL ? strtoul(given, NULL, 10) : 3100;
  size_t passed_n = 0;
  for (unsigned round = 0; round < rounds; round++) {
    struct client c;
    char condition[TEXT_BYTES];
    unsigned seed = round;
    const char *read = reads[round % (sizeof reads / sizeof *reads)];
    client_open(&c, LEADER, API_REDIRECT);
    for (int i = 0; i < 20; i++) {
      propose_related(&c, &seed);
      finish_other(&c, REPLICA_APPLIED);
    }
    if (draw(&seed, 2) == 0) ask(&c, "PUT", "/v1/collections/lists/indexes/up,n", NULL, NULL);
    if (draw(&seed, 2) == 0) ask(&c, "PUT", "/v1/collections/cards/indexes/up", NULL, NULL);
    read_condition(&c, read, condition);
    json_t *before = read_result(&c, read);
    const bool commits = commits_in_random_race(&c, read, condition, propose_related, seed);
    if (!commits) assert_failed(&c, 0, 412, "precondition_failed");
    json_t *after = read_result(&c, read);
    if (commits && !json_equal(before, after)) fail_msg("round %u has committed: %s", round, read);
    passed_n += commits;
    json_decref(before);
    json_decref(after);
    client_close(&c);
  }
  assert_in_range(passed_n, rounds / 3, rounds * 9 / 10);
}

TEST(a_pending_schema_holds_up_only_the_checks_that_cover_it) {
  static const struct {
    const char *read, *declared;
    int status;
  } cases[] = {
      {ROOM_7 ",'schema':true", "stays", 409},
      {ROOM_7 ",'schema':true,'etag':'content'", "stays", 409},
      {ROOM_7 ",'schema':true", "guests", 200},
      {ROOM_7, "stays", 200},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct client c;
    char condition[TEXT_BYTES];
    open_hotel(&c);
    read_condition(&c, cases[i].read, condition);
    fake_replica_propose(c.replica, &(struct command){.type = COMMAND_DECLARE_SCHEMA,
                                                      .collection = slice_of(cases[i].declared),
                                                      .body = slice_of("{}")});
    begin(&c, cases[i].read, condition);
    assert_int_equal(proposes(&c), cases[i].status == 200);
    finish(&c);
    assert_int_equal(c.status, cases[i].status);
    client_close(&c);
  }
}

/* Checks may scan, so they must not hold up quick writes on the connection to the leader. */
TEST(a_follower_forwards_checks_apart_from_other_writes) {
  for (uint64_t version = PROTOCOL_OLDEST_PEER; version <= PROTOCOL_VERSION; version++) {
    struct client c;
    client_open(&c, FOLLOWER, API_FORWARD_WRITES);
    c.members[1].level = c.view.protocol = version;
    for (int has_check = 0; has_check <= 1; has_check++) {
      const char *body = has_check ? "{'operations':[{'method':'check','path':'items','if_match':'*'}]}"
                                   : "{'operations':[" PUT_NEW "]}";
      ask_begin(&c, "POST", TRANSACTIONS, JSON, slice_of(quoted("%s", body)));
      assert_int_equal(c.action, API_FORWARD);
      assert_int_equal(c.call.forwarding_group != 0, has_check);
      ask_end(&c);
    }
    client_close(&c);
  }
}
