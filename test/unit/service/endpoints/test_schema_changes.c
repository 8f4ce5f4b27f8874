/* Goal: a long request that meets a change of its schema gives the right result, or an error that says how
 * much was done. A change that leaves its fields alone stops nothing. Method: each kind of request meets each
 * kind of change, at many of its slices. Every request is meant for the documents without `keep`. */
#include "api_lines.h"
#include "store/old_names.h"

enum { DOCUMENTS = 400, MATCHES = DOCUMENTS * 3 / 4, SLICE_UNITS = 24 * 1024 };

#define SERIAL_ID "\"id\":{\"type\":\"integer\",\"x-serial\":true},\"n\":true"
#define SCHEMA(fields, rest) "{\"properties\":{" SERIAL_ID "," fields "}" rest "}"
#define TABLE(fields) "serial table " SCHEMA(fields, "")
#define UNFINISHED(paths, fields) "serial filling " paths "\n" SCHEMA(fields, "")
#define FIRST_FIELDS "\"keep\":true,\"note\":true"
#define RENAMED_FIELDS "\"pinned\":{\"x-renamed-from\":\"keep\"},\"note\":true"

static bool is_kept(int id) {
  return id % 4 == 0;
}

static const struct store_record *document(const struct client *c, int id) {
  char text[16];
  snprintf(text, sizeof text, "%d", id);
  return stored(c, text);
}

static json_t *parse_document(const struct client *c, int id) {
  const struct store_record *record = document(c, id);
  return record != NULL ? json_loadb(store_record_body(record).at, record->body_bytes, 0, NULL) : NULL;
}

static void write_document(struct client *c, int id, const char *body) {
  char text[16];
  snprintf(text, sizeof text, "%d", id);
  fake_replica_write(c->replica, &(struct command){.type = COMMAND_PUT,
                                                   .collection = slice_of("items"),
                                                   .id = slice_of(text),
                                                   .body = slice_of(body)});
}

static void declare_in(struct client *c, const char *collection, const char *text) {
  fake_replica_write(
      c->replica, &(struct command){.type = text[0] != '\0' ? COMMAND_DECLARE_SCHEMA : COMMAND_REMOVE_SCHEMA,
                                    .collection = slice_of(collection),
                                    .body = slice_of(text)});
}

static void declare(struct client *c, const char *text) {
  declare_in(c, "items", text);
}

static void append_documents(struct bytes *out, const char *before, const char *after) {
  for (int id = 1; id <= DOCUMENTS; id++)
    bytes_printf(out, "%s{\"id\":%d,\"n\":0,\"keep\":%s,\"note\":\"\"}%s\n", before, id,
                 is_kept(id) ? "true" : "false", after);
}

static void open_table(struct client *c, bool has_documents) {
  struct bytes lines = {0};
  client_open(c, LEADER, API_REDIRECT);
  declare(c, TABLE(FIRST_FIELDS));
  append_documents(&lines, "", "");
  if (has_documents) import(c, "", "Prefer: return=minimal\r\n", bytes_text(&lines));
  bytes_close(&lines);
  c->budget = SLICE_UNITS;
}

/* ---- The changes ---- */

/* Does a filling's work on the first documents. Without `from` the field gets false, and without `to` it is
 * removed. */
static void move_field(struct client *c, const char *from, const char *to, int last_id) {
  for (int id = 1; id <= last_id; id++) {
    json_t *object = parse_document(c, id);
    if (object == NULL) continue;
    if (to != NULL) json_object_set(object, to, from != NULL ? json_object_get(object, from) : json_false());
    if (from != NULL) json_object_del(object, from);
    char *text = json_dumps(object, JSON_COMPACT);
    write_document(c, id, text);
    free(text);
    json_decref(object);
  }
}

static void begin_rename(struct client *c) {
  declare(c, UNFINISHED("[\"/keep\",\"/pinned\"]", RENAMED_FIELDS));
  move_field(c, "keep", "pinned", DOCUMENTS / 2);
}

static void rename_field(struct client *c) {
  declare(c, TABLE(RENAMED_FIELDS));
  move_field(c, "keep", "pinned", DOCUMENTS);
}

static void remove_field(struct client *c) {
  declare(c, "serial table " SCHEMA("\"note\":true", ",\"x-removed\":[\"keep\"]"));
  move_field(c, "keep", NULL, DOCUMENTS);
}

static void use_name_again(struct client *c) {
  rename_field(c);
  declare(c, TABLE("\"pinned\":true," FIRST_FIELDS));
  move_field(c, NULL, "keep", DOCUMENTS);
}

static void rename_and_remove_schema(struct client *c) {
  rename_field(c);
  declare(c, "");
}

/* Other tables get so many old names that the store forgets this one. */
static void use_name_again_unnoticed(struct client *c) {
  enum { NAMES = 200 };
  use_name_again(c);
  for (int table = 0; table <= STORE_OLD_NAMES_MAX / NAMES; table++) {
    struct bytes text = {0};
    bytes_append_string(&text, "extended table {\"x-removed\":[\"first\"");
    for (int i = 0; i < NAMES; i++) bytes_printf(&text, ",\"f%d-%d\"", table, i);
    bytes_append_string(&text, "]}");
    declare_in(c, "others", bytes_text(&text));
    bytes_close(&text);
  }
}

static void begin_filling(struct client *c) {
  declare(c, UNFINISHED("[\"/keep\"]", "\"keep\":{\"default\":true},\"note\":true"));
}

static void fill_another_field(struct client *c) {
  declare(c, UNFINISHED("[\"/paid\"]", FIRST_FIELDS ",\"paid\":{\"default\":false}"));
  move_field(c, NULL, "paid", DOCUMENTS / 2);
}

static void rename_another_field(struct client *c) {
  declare(c, TABLE(FIRST_FIELDS ",\"new\":{\"x-renamed-from\":\"unused\"}"));
}

static void rename_in_another_table(struct client *c) {
  declare_in(c, "others", TABLE(RENAMED_FIELDS));
}

static void replace_schema(struct client *c) {
  declare(c, TABLE("\"keep\":{\"type\":\"boolean\"},\"note\":{\"maxLength\":9}"));
}

static void remove_schema(struct client *c) {
  declare(c, "");
}

static const struct schema_change {
  void (*make)(struct client *);
  const char *code; /* that ends a request with a filter; NULL if the change must stop nothing */
} changes[] = {
    {begin_rename, "invalid_field"},
    {rename_field, "invalid_field"},
    {remove_field, "invalid_field"},
    {use_name_again, "schema_replaced"},
    {rename_and_remove_schema, "schema_replaced"},
    {use_name_again_unnoticed, "schema_replaced"},
    {begin_filling, "field_being_filled"},
    {fill_another_field, NULL},
    {rename_another_field, NULL},
    {rename_in_another_table, NULL},
    {replace_schema, NULL},
    {remove_schema, NULL},
};

/* ---- Running a request through all changes ---- */

static const struct schema_change *change;
static size_t change_at_slice;
static bool has_changed;

static void change_between(struct client *c) {
  if (c->slices < change_at_slice || has_changed || fake_replica_waiting(c->replica) > 0) return;
  change->make(c);
  c->view.applied = replica_applied(c->replica);
  has_changed = true;
}

/* Sends the request, and checks its result. Returns true if the change has stopped it. */
typedef bool attempt(struct client *, const void *request);

static bool has_code(const char *text, const char *code) {
  char field[64];
  snprintf(field, sizeof field, "\"code\":\"%s\"", code);
  return strstr(text, field) != NULL;
}

/* Returns the number of changes that have stopped the request at some slice. */
static size_t meet_each_change(attempt *run, const void *request, bool has_documents) {
  size_t stopping_n = 0;
  for (change = changes; change < changes + sizeof changes / sizeof *changes; change++) {
    bool has_stopped = false;
    has_changed = true;
    for (change_at_slice = 0; has_changed; change_at_slice += 1 + change_at_slice / 3) {
      struct client c;
      open_table(&c, has_documents);
      has_changed = false;
      c.between = change_between;
      has_stopped |= run(&c, request);
      client_close(&c);
    }
    assert_false(has_stopped && change->code == NULL);
    stopping_n += has_stopped;
  }
  return stopping_n;
}

enum { HARMFUL_CHANGES = 7 };

/* ---- Changes by filter ---- */

#define INCREMENT "[{\"op\":\"increment\",\"path\":\"/n\",\"value\":1}]"

struct bulk_request {
  const char *method, *query, *body;
  int changed_n;
};

/* Returns 1 if the document was deleted or incremented. */
static int count_effect(const struct client *c, int id) {
  json_t *object = parse_document(c, id);
  const int n = object != NULL ? (int)json_integer_value(json_object_get(object, "n")) : 1;
  json_decref(object);
  assert_in_range(n, 0, is_kept(id) ? 0 : 1);
  return n;
}

static bool attempt_bulk(struct client *c, const void *request) {
  const struct bulk_request *r = request;
  char target[128];
  snprintf(target, sizeof target, ITEMS "?keep:ne=true&%s", r->query);
  ask(c, r->method, target, r->body != NULL ? JSON : NULL, r->body);
  json_t *answer = body_json(c);
  assert_non_null(json_object_get(answer, "changed"));
  const int changed_n = (int)json_integer_value(json_object_get(answer, "changed"));
  json_decref(answer);

  int effects_n = 0;
  for (int id = 1; id <= DOCUMENTS; id++) effects_n += count_effect(c, id);
  assert_int_equal(effects_n, strstr(r->query, "dry_run") != NULL ? 0 : changed_n);
  if (c->status == 200) {
    assert_int_equal(changed_n, r->changed_n);
    return false;
  }
  assert_true(change->code != NULL && has_code(c->body, change->code));
  assert_int_equal(has_code(c->body, "change_incomplete"), changed_n > 0);
  return true;
}

TEST(a_change_by_filter_never_takes_a_document_that_it_was_to_keep) {
  static const struct bulk_request requests[] = {
      {"DELETE", "limit=all", NULL, MATCHES},
      {"DELETE", "limit=280", NULL, 280},
      {"DELETE", "limit=all&sort=-id", NULL, MATCHES},
      {"DELETE", "limit=all&dry_run=true", NULL, MATCHES},
      {"DELETE", "limit=1", NULL, 1},
      {"PATCH", "limit=all", INCREMENT, MATCHES},
      {"PATCH", "limit=all&sort=n", INCREMENT, MATCHES}, /* each patch moves its document ahead of the scan */
      {"PATCH", "limit=1", INCREMENT, 1},
  };
  for (size_t i = 0; i < sizeof requests / sizeof *requests; i++)
    assert_int_equal(meet_each_change(attempt_bulk, &requests[i], true), HARMFUL_CHANGES);
}

TEST(a_bulk_patch_never_sets_another_field_of_the_same_name) {
  static const char *const patches[] = {"{\"keep\":7}", "[{\"op\":\"add\",\"path\":\"/keep\",\"value\":7}]",
                                        "[{\"op\":\"copy\",\"from\":\"/keep\",\"path\":\"/n\"}]"};
  for (size_t i = 0; i < sizeof patches / sizeof *patches; i++) {
    struct client c;
    open_table(&c, true);
    change = &(struct schema_change){.make = use_name_again};
    change_at_slice = 2;
    has_changed = false;
    c.between = change_between;
    ask(&c, "PATCH", ITEMS "?id:exists=true&limit=all", JSON, patches[i]);
    assert_problem(&c, 409, "schema_replaced");
    assert_stored(&c, "1", "{\"id\":1,\"n\":0,\"note\":\"\",\"pinned\":false,\"keep\":false}");
    client_close(&c);
  }
}

static void make_due_a_time(struct client *c) {
  declare(c, TABLE("\"due\":{\"type\":\"string\",\"format\":\"date-time\"}"));
}

/* As text, 10:00Z is before 11:00+02:00. As a time, it is after it. */
TEST(a_change_by_filter_continues_with_the_new_meaning) {
  struct client c;
  char body[64];
  open_table(&c, false);
  declare(&c, TABLE("\"due\":true"));
  for (int id = 1; id <= DOCUMENTS; id++) {
    snprintf(body, sizeof body, "{\"id\":%d,\"due\":\"2026-03-01T%s:00:00.000Z\"}", id,
             is_kept(id) ? "10" : "08");
    write_document(&c, id, body);
  }
  change = &(struct schema_change){.make = make_due_a_time};
  change_at_slice = 2;
  has_changed = false;
  c.between = change_between;
  ask(&c, "DELETE", ITEMS "?due:lt=2026-03-01T11:00:00%2B02:00&limit=all", NULL, NULL);
  assert_int_equal(c.status, 200);
  for (int id = 1; id <= DOCUMENTS; id++) assert_int_equal(document(&c, id) != NULL, is_kept(id));
  client_close(&c);
}

/* ---- Reads and feeds ---- */

struct read_request {
  const char *target, *headers;
  const char *before_id; /* the text in front of each listed id */
};

/* Returns the number of different documents in the text. */
static int count_listed(const char *text, const char *before_id) {
  bool is_listed[DOCUMENTS + 1] = {0};
  int n = 0;
  for (const char *at = text; (at = strstr(at, before_id)) != NULL;) {
    at += strlen(before_id);
    const long id = strtol(at, NULL, 10);
    if (id == 0) continue;
    assert_in_range(id, 1, DOCUMENTS);
    assert_false(is_kept((int)id));
    n += !is_listed[id];
    is_listed[id] = true;
  }
  return n;
}

/* A read has one view, so it ends as it began. */
static bool attempt_read(struct client *c, const void *request) {
  const struct read_request *r = request;
  ask(c, "GET", r->target, r->headers, NULL);
  assert_int_equal(c->status, 200);
  assert_int_equal(count_listed(c->body, r->before_id), MATCHES);
  return false;
}

TEST(pages_and_exports_show_the_moment_at_which_they_began) {
  static const struct read_request requests[] = {
      {ITEMS "?keep:ne=true&limit=1000", NULL, "{\"id\":"},
      {ITEMS "?keep:ne=true", "Accept: application/x-ndjson\r\n", "{\"id\":"},
      {ITEMS "?keep:ne=true", "Accept: text/csv\r\n", "\r\n"},
  };
  for (size_t i = 0; i < sizeof requests / sizeof *requests; i++)
    assert_int_equal(meet_each_change(attempt_read, &requests[i], true), 0);
}

/* The text has the head and the lengths of the chunks too. */
static const char *follow(struct client *c, const struct read_request *r) {
  ask_begin(c, "GET", r->target, r->headers, (struct slice){0});
  while (ask_on(c)) continue;
  return bytes_text(&c->answer);
}

static void leave(struct client *c) {
  if (c->next == API_SLEEPING) assert_true(api_cancel(c->replica, &c->call));
  api_call_close(&c->call);
}

static bool attempt_feed(struct client *c, const void *request) {
  const struct read_request *r = request;
  const char *text = follow(c, r);
  const bool has_problem = strstr(text, "\"code\":") != NULL;
  /* A change before the first look at the store has come before the request, as far as anyone can tell. */
  if (change_at_slice > 1 || change->code == NULL) {
    const int listed_n = count_listed(text, r->before_id);
    assert_true(has_problem || listed_n == MATCHES);
  }
  assert_int_equal(strstr(text, "\"position\"") == NULL, has_problem);
  leave(c);
  return has_problem;
}

#define FEED "/v1/changes?keep:ne=true&since=0"
#define LINES "Accept: application/x-ndjson\r\n"
#define FED_ID "\"document\":{\"id\":"

TEST(a_feed_never_lists_a_document_that_it_was_to_leave_out) {
  static const struct read_request requests[] = {
      {FEED "&collection=items", NULL, FED_ID},
      {FEED "&collection=items", LINES, FED_ID},
      {FEED "&collection=items,plain", "Accept: text/event-stream\r\n", FED_ID},
  };
  for (size_t i = 0; i < sizeof requests / sizeof *requests; i++)
    assert_int_equal(meet_each_change(attempt_feed, &requests[i], true), HARMFUL_CHANGES);
}

/* A filling does not end it, since each filled document comes as a change. */
TEST(a_sleeping_stream_wakes_with_the_problem) {
  for (change = changes; change < changes + sizeof changes / sizeof *changes; change++) {
    struct client c;
    open_table(&c, true);
    follow(&c, &(struct read_request){.target = FEED "&collection=items", .headers = LINES});
    c.answer.n = 0;
    change->make(&c);
    while (ask_on(&c)) continue;
    const bool ends = change->code != NULL && change->make != begin_filling;
    assert_int_equal(c.next, ends ? API_RESPONDED : API_SLEEPING);
    if (ends) assert_true(has_code(bytes_text(&c.answer), change->code));
    count_listed(bytes_text(&c.answer), FED_ID);
    leave(&c);
    client_close(&c);
  }
}

TEST(a_stream_of_all_collections_ends_with_a_rename_in_any) {
  struct client c;
  open_table(&c, false);
  follow(&c, &(struct read_request){.target = FEED, .headers = "Accept: text/event-stream\r\n"});
  rename_another_field(&c);
  while (ask_on(&c)) continue;
  assert_int_equal(c.next, API_SLEEPING);
  rename_in_another_table(&c);
  while (ask_on(&c)) continue;
  assert_non_null(strstr(bytes_text(&c.answer), "event: problem\ndata: {\"problem\":{"));
  assert_non_null(strstr(bytes_text(&c.answer), "The field \\\"keep\\\" of others was renamed or removed"));
  leave(&c);
  client_close(&c);
}

/* The node is behind, and passes through a schema from before the request, which lacks the field. */
TEST(a_stream_is_not_refused_by_a_schema_of_the_past) {
  struct client c;
  client_open(&c, FOLLOWER, API_REDIRECT);
  follow(&c, &(struct read_request){.target = "/v1/changes?collection=items&keep:ne=true", .headers = LINES});
  declare(&c, TABLE("\"note\":true"));
  while (c.next != API_WAITING) assert_true(ask_on(&c));
  declare(&c, TABLE(FIRST_FIELDS));
  write_document(&c, 1, "{\"id\":1}");
  while (ask_on(&c)) continue;
  assert_int_equal(c.next, API_SLEEPING);
  assert_int_equal(count_listed(bytes_text(&c.answer), FED_ID), 1);
  leave(&c);
  client_close(&c);
}

/* ---- Imports and restores ---- */

struct upload {
  const char *target, *headers;
  struct bytes body;
};

static bool is_true(const json_t *object, const char *name) {
  return json_is_true(json_object_get(object, name));
}

/* Each stored document has its value under the name that the field has now. */
static bool attempt_upload(struct client *c, const void *request) {
  const struct upload *u = request;
  ask_bytes(c, "POST", u->target, u->headers, slice_of_bytes(&u->body));
  const bool is_renamed = has_changed && change->code != NULL && change->make != begin_filling;
  int stored_n = 0;
  for (int id = 1; id <= DOCUMENTS; id++) {
    json_t *object = parse_document(c, id);
    stored_n += object != NULL;
    if (object != NULL && change->make != remove_field && change->make != begin_rename)
      assert_int_equal(is_true(object, is_renamed ? "pinned" : "keep"), is_kept(id));
    json_decref(object);
  }
  char count[32];
  snprintf(count, sizeof count, "\"%s\":%d", strstr(u->target, "summary") != NULL ? "failed" : "rejected",
           DOCUMENTS - stored_n);
  if (stored_n < DOCUMENTS && strstr(c->body, count) == NULL && strstr(c->body, "Nothing was stored") == NULL)
    fail_msg("%s is missing in %.600s", count, c->body);
  return stored_n < DOCUMENTS;
}

TEST(an_import_never_fills_another_field_of_the_same_name) {
  struct upload lines = {ITEMS "?summary=true", NDJSON, {0}};
  struct upload sheet = {ITEMS "?summary=true", "Content-Type: text/csv\r\n", {0}};
  append_documents(&lines.body, "", "");
  bytes_append_string(&sheet.body, "id,keep\n");
  for (int id = 1; id <= DOCUMENTS; id++)
    bytes_printf(&sheet.body, "%d,%s\n", id, is_kept(id) ? "true" : "false");
  assert_int_equal(meet_each_change(attempt_upload, &lines, false),
                   HARMFUL_CHANGES - 1); /* not the filling */
  assert_int_equal(meet_each_change(attempt_upload, &sheet, false), HARMFUL_CHANGES - 1);
  lines.target = ITEMS "?summary=true&existing=merge";
  assert_int_equal(meet_each_change(attempt_upload, &lines, false), HARMFUL_CHANGES - 1);
  bytes_close(&lines.body);
  bytes_close(&sheet.body);
}

/* A restore follows a rename and a removal by itself, as long as the table has their keywords. */
TEST(a_restore_never_fills_another_field_of_the_same_name) {
  struct upload backup = {"/v1/collections", NDJSON, {0}};
  bytes_printf(&backup.body, "{\"coracle_backup\":1,\"revision\":1,\"documents\":%d}\n", DOCUMENTS);
  append_documents(&backup.body, "{\"collection\":\"items\",\"document\":", "}");
  bytes_printf(&backup.body, "{\"end\":true,\"documents\":%d}\n", DOCUMENTS);
  assert_int_equal(meet_each_change(attempt_upload, &backup, false), 3);
  bytes_close(&backup.body);
}
