/* Goal: a batch of several log entries stores and reports what its entries would one after another, and a
 * write whose outcome could stop the rest is never followed by a further entry.
 * Method: a collection with seven indexes, so that an entry has 32 writes and a batch eight entries. */
#include "api_lines.h"
#include "auth/grants.h"
#include "store/unique.h"
#include "unit.h"

#define ALL ITEMS "?id:exists=true&limit=all"
#define JSON_PATCH "Content-Type: application/json-patch+json\r\n"
#define INCREMENT "[{\"op\":\"increment\",\"path\":\"/a\",\"value\":1000}]"
#define APP "app-0123456789abcdef0123456789abcdef"

enum { DOCUMENTS = 600, ENTRY_WRITES = 32, BATCH_ENTRIES = 8 };

/* Returns DOCUMENTS lines with so many different ids, from `first` on. They last until the next call. */
static const char *lines_of(int first, int ids, const char *field) {
  static char text[DOCUMENTS * 32];
  for (int i = 0, n = 0; i < DOCUMENTS; i++)
    n += snprintf(text + n, sizeof text - (size_t)n, "{\"id\":\"%04d\",\"%s\":%d}\n", first + i % ids, field,
                  i);
  return text;
}

static void open_filled(struct client *c, uint64_t data_bytes_max) {
  client_open_limited(c, data_bytes_max);
  import(c, "", "", lines_of(0, DOCUMENTS, "a"));
  /* The index of words keeps a delete from taking one large entry. */
  for (const char *field = "abcdef*"; *field != '\0'; field++)
    fake_replica_write(
        c->replica,
        &(struct command){.type = COMMAND_DECLARE_INDEX, .collection = slice_of("items"), .id = {field, 1}});
}

static struct command unique_index_on(const char *field) {
  return (struct command){.type = COMMAND_DECLARE_UNIQUE,
                          .collection = slice_of("items"),
                          .id = slice_of(field),
                          .unique = UNIQUE_EXACT};
}

static void make_unique(struct client *c, const char *field) {
  struct command command = unique_index_on(field);
  fake_replica_write(c->replica, &command);
  while (store_next_unique_step(replica_store(c->replica), &command)) {
    command.work = UINT16_MAX;
    fake_replica_write(c->replica, &command);
  }
}

static void begin(struct client *c, const char *method, const char *target, const char *headers,
                  const char *body) {
  ask_begin(c, method, target, headers, body != NULL ? slice_of(body) : (struct slice){0});
}

/* Runs the request until it has proposed a batch, and returns the number of its entries. */
static size_t run_to_batch(struct client *c) {
  const size_t others = fake_replica_waiting(c->replica);
  while (fake_replica_waiting(c->replica) == others) assert_true(ask_on(c));
  return fake_replica_waiting(c->replica) - others;
}

/* Returns the most entries that were pending at once. */
static size_t run_to_end(struct client *c) {
  size_t most = 0;
  while (ask_on(c))
    if (fake_replica_waiting(c->replica) > most) most = fake_replica_waiting(c->replica);
  ask_end(c);
  return most;
}

static size_t count_in_body(const struct client *c, const char *part) {
  size_t n = 0;
  for (const char *at = c->body; (at = strstr(at, part)) != NULL; at++) n++;
  return n;
}

static const char *late_body;

/* The check of a bulk update has taken its view by then, and so misses this document. */
static void write_late(struct client *c) {
  const struct command put = {.type = COMMAND_PUT,
                              .collection = slice_of("items"),
                              .id = slice_of("0100"),
                              .body = slice_of(late_body)};
  if (c->slices == 2) fake_replica_write(c->replica, &put);
}

/* A node with little memory proposes one entry at a time, and so is the model. */
TEST(several_entries_give_the_results_of_single_ones) {
  static const struct {
    const char *method, *target, *headers, *body; /* an import gets lines_of(first, ids, "b") */
    const char *expected;                         /* a part of the response */
    size_t entries;
    int first, ids;
    uint64_t data_bytes_max;
    const char *put, *put_body; /* a request beforehand */
    const char *unique;         /* a field */
    const char *late_body;      /* see write_late() */
  } cases[] = {
      {"POST", ITEMS, NDJSON, .expected = ":409", .entries = 8, .first = 500, .ids = 170},
      {"POST", ITEMS "?existing=replace", NDJSON, .expected = ":200", .entries = 8, .first = 590, .ids = 50},
      {"POST", ITEMS "?existing=merge", NDJSON, .expected = ":201", .entries = 3, .first = 590, .ids = 96},
      {"POST", ITEMS, NDJSON, .expected = ":507", .entries = 4, .first = 600, .ids = 600,
       .data_bytes_max = 22000},
      /* Repeated ids reserve space that they do not take. */
      {"POST", ITEMS, NDJSON, .expected = ":409", .entries = 8, .first = 600, .ids = 40,
       .data_bytes_max = 22000},
      {"POST", ITEMS, NDJSON, .expected = "not_unique", .entries = 8, .first = 600, .ids = 600,
       .unique = "b"},
      {"POST", ITEMS "?existing=merge", NDJSON, .expected = "not_unique", .entries = 1, .ids = 600,
       .unique = "b"},
      {"DELETE", ALL, .expected = "\"changed\":600", .entries = 8, .unique = "a"},
      {"DELETE", ITEMS "?a:gte=0&sort=-a&limit=300", .expected = "\"changed\":300", .entries = 8},
      {"PATCH", ALL, JSON_PATCH, INCREMENT, .expected = "\"changed\":600", .entries = 8},
      {"PATCH", ALL, JSON_PATCH, INCREMENT, .expected = "\"changed\":96", .entries = 3,
       .late_body = "{\"id\":\"0100\",\"a\":\"text\"}"},
      {"PATCH", ALL, JSON_PATCH, INCREMENT, .expected = "\"changed\":100", .entries = 4,
       .put = ITEMS "/schema/current", .put_body = "{\"properties\":{\"a\":{\"maximum\":5000}}}",
       .late_body = "{\"id\":\"0100\",\"a\":5000}"},
      {"PATCH", ALL, JSON, "{\"c\":\"a text that takes some space\"}", .expected = "store_full", .entries = 3,
       .data_bytes_max = 22000},
      {"PATCH", ALL, JSON, "{\"c\":1}", .expected = "\"changed\":1}", .entries = 1, .unique = "c"},
  };
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct client clients[2], *model = &clients[1];
    for (struct client *c = clients; c <= model; c++) {
      open_filled(c, cases[i].data_bytes_max);
      ask(c, "PATCH", ITEMS "/0599", JSON, "{\"b\":100}");
      if (cases[i].put != NULL) ask(c, "PUT", cases[i].put, JSON, cases[i].put_body);
      if (cases[i].unique != NULL) make_unique(c, cases[i].unique);
      late_body = cases[i].late_body;
      if (late_body != NULL) c->between = write_late;
      if (late_body != NULL) c->budget = 2000;
      c->view.unique_limited_by = "a";
      c->view.unique_free_bytes = c == model ? 1024 * 1024 : UINT32_MAX;
      begin(c, cases[i].method, cases[i].target, cases[i].headers,
            cases[i].ids > 0 ? lines_of(cases[i].first, cases[i].ids, "b") : cases[i].body);
      const size_t entries = run_to_end(c);
      if (entries != (c == model ? 1 : cases[i].entries) || count_in_body(c, cases[i].expected) == 0)
        fail_msg("case %zu: %zu entries, %.300s", i, entries, c->body);
    }
    assert_int_equal(clients->status, model->status);
    assert_string_equal(clients->body, model->body);
    assert_true(state_hash_equal(store_state_hash(replica_store(clients->replica)),
                                 store_state_hash(replica_store(model->replica))));
    client_close(clients);
    client_close(model);
  }
}

/* Three entries are committed. The leader reports the others as lost before it has applied the last two. */
static void lose_leadership(struct client *c) {
  static const size_t order[BATCH_ENTRIES] = {0, 3, 4, 5, 6, 7, 1, 2};
  struct replica_result results[BATCH_ENTRIES];
  assert_int_equal(run_to_batch(c), BATCH_ENTRIES);
  for (size_t i = 0; i < BATCH_ENTRIES; i++)
    assert_true(fake_replica_finish(c->replica, i < 3 ? REPLICA_APPLIED : REPLICA_UNKNOWN, &results[i]));
  for (size_t i = 0; i < BATCH_ENTRIES; i++)
    c->next = api_complete(c->api, &c->view, c->replica, &c->call, c, &results[order[i]], &c->answer);
  assert_int_equal(run_to_end(c), 0);
}

TEST(a_deposed_leader_reports_the_entries_that_were_committed) {
  struct client c;
  char revision[24];
  open_filled(&c, 0);
  begin(&c, "POST", ITEMS, NDJSON, lines_of(DOCUMENTS, DOCUMENTS, "a"));
  lose_leadership(&c);
  json_t *results = results_of(&c);
  for (size_t i = 0; i < DOCUMENTS; i++) {
    const size_t entry = i / ENTRY_WRITES;
    assert_int_equal(integer(results, i, "line"), i + 1);
    assert_int_equal(integer(results, i, "status"), entry < 3 ? 201 : entry < BATCH_ENTRIES ? 504 : 503);
  }
  json_decref(results);

  snprintf(revision, sizeof revision, "%d", (int)replica_applied(c.replica));
  begin(&c, "DELETE", ALL, NULL, NULL);
  lose_leadership(&c);
  assert_problem(&c, 504, "outcome_unknown");
  assert_int_equal(count_in_body(&c, "\"changed\":96"), 1);
  assert_header(&c, "Coracle-Revision-Before", revision);
  assert_int_equal(store_documents(replica_store(c.replica)), DOCUMENTS);
  client_close(&c);
}

/* A restart frees the call, to which the other results still point. */
TEST(a_refused_change_restarts_only_with_its_last_result) {
  struct client c;
  open_filled(&c, 0);
  c.verdict = REPLICA_NOT_LEADER;
  begin(&c, "DELETE", ALL, NULL, NULL);
  for (size_t left = run_to_batch(&c); left > 0; left--) {
    assert_int_equal(api_call_is_partly_done(&c.call), left > 1);
    assert_true(ask_on(&c));
  }
  ask_end(&c);
  assert_int_equal(c.status, 503);
  client_close(&c);
}

static void apply_other_write(struct client *c) {
  struct replica_result result;
  assert_true(fake_replica_finish(c->replica, REPLICA_APPLIED, &result));
  store_result_close(&result.store);
}

/* Begins to set c=1 in all documents, and stops when the writer holds the 100th, in the fourth entry. With
 * limit=all, the change would hold references to the matches before its writer does. */
static void open_and_prepare(struct client *c) {
  open_filled(c, 0);
  c->budget = 1000;
  begin(c, "PATCH", ITEMS "?id:exists=true&limit=5000", JSON, "{\"c\":1}");
  while (stored(c, "0100")->references == stored(c, "0500")->references) assert_true(ask_on(c));
  assert_true(api_job_has_no_effect(&c->call));
}

TEST(a_unique_index_in_the_log_shortens_a_prepared_batch) {
  const struct command unique = unique_index_on("a");
  struct client c;
  open_and_prepare(&c);
  fake_replica_propose(c.replica, &unique);
  assert_int_equal(run_to_batch(&c), 1);
  apply_other_write(&c);
  assert_int_equal(run_to_end(&c), 1);
  assert_string_equal(c.body, "{\"changed\":600}");
  client_close(&c);
}

TEST(a_new_schema_applies_to_all_prepared_entries) {
  struct client c;
  open_and_prepare(&c);
  fake_replica_write(
      c.replica, &(struct command){.type = COMMAND_DECLARE_SCHEMA,
                                   .collection = slice_of("items"),
                                   .body = slice_of("{\"properties\":{\"a\":{\"not\":{\"const\":40}}}}")});
  run_to_end(&c);
  assert_problem(&c, 409, "change_incomplete");
  assert_int_equal(count_in_body(&c, "\"changed\":40"), 1);
  assert_stored(&c, "0041", "{\"id\":\"0041\",\"a\":41}");
  client_close(&c);
}

TEST(a_repeated_write_has_no_entry_behind_it) {
  struct client c;
  open_and_prepare(&c);
  fake_replica_write(c.replica, &(struct command){.type = COMMAND_PUT,
                                                  .collection = slice_of("items"),
                                                  .id = slice_of("0040"),
                                                  .body = slice_of("{\"id\":\"0040\"}")});
  assert_int_equal(run_to_batch(&c), BATCH_ENTRIES);
  while (c.next == API_WAITING) assert_true(ask_on(&c));
  assert_int_equal(run_to_batch(&c), 1);
  assert_int_equal(run_to_end(&c), BATCH_ENTRIES);
  assert_string_equal(c.body, "{\"changed\":600}");
  assert_stored(&c, "0040", "{\"id\":\"0040\",\"c\":1}");
  client_close(&c);
}

TEST(a_revoked_token_ends_a_change_after_its_batch) {
  struct client c;
  open_filled(&c, 0);
  ask(&c, "POST", "/v1/tokens", JSON, "{\"name\":\"app\",\"may\":\"manage\",\"token\":\"" APP "\"}");
  ask(&c, "PUT", "/v1/tokens/anyone", JSON "Authorization: Bearer " APP "\r\n", "{\"may\":\"read\"}");
  begin(&c, "DELETE", ALL, "Authorization: Bearer " APP "\r\n", NULL);
  fake_replica_propose(c.replica, &(struct command){.type = COMMAND_DELETE,
                                                    .collection = slice_of(TOKENS_COLLECTION),
                                                    .id = slice_of("app")});
  assert_int_equal(run_to_batch(&c), BATCH_ENTRIES);
  apply_other_write(&c);
  run_to_end(&c);
  assert_problem(&c, 504, "outcome_unknown");
  assert_int_equal(count_in_body(&c, "\"changed\":256"), 1);
  assert_int_equal(store_count(replica_store(c.replica), slice_of("items")), DOCUMENTS - 256);
  client_close(&c);
}
