/* Goal: a change with $has spares a document whose related documents change at any moment before its write
 * is proposed, and stops cleanly if it cannot go on. Method: the request runs in tiny slices, and is repeated
 * with another client's write before each of them. That write is applied, or only proposed. */
#include <stdio.h>

#include "base/protocol.h"
#include "patch_case.h"
#include "store/account.h"

#define MEMBERS "/v1/collections/members"
#define BOOKINGS "/v1/collections/bookings"
#define BOOKS "{\"$has\":{\"many\":\"bookings\",\"by\":\"member\"}}"
#define IDLE MEMBERS "?limit=all&filter={\"$not\":" BOOKS "}"
#define IS_OPEN "{\"$has\":{\"one\":\"rooms\",\"by\":\"room\",\"filter\":{\"open\":true}}}"
#define IN_OPEN_ROOM "{\"$has\":{\"many\":\"bookings\",\"by\":\"member\",\"filter\":" IS_OPEN "}}"
#define COUNT "[{\"op\":\"increment\",\"path\":\"/visits\",\"value\":1}]"

static struct command put_of(const char *collection, const char *id, const char *body) {
  return (struct command){.type = body != NULL ? COMMAND_PUT : COMMAND_DELETE,
                          .collection = slice_of(collection),
                          .id = slice_of(id),
                          .body = slice_of(body != NULL ? body : "")};
}

static void put(struct client *c, const char *collection, const char *id, const char *body) {
  const struct command command = put_of(collection, id, body);
  fake_replica_write(c->replica, &command);
}

static struct store *store_of(const struct client *c) {
  return (struct store *)(uintptr_t)replica_store(c->replica);
}

static void declare(struct client *c, const char *target, const char *body) {
  ask(c, "PUT", target, body != NULL ? JSON : NULL, body);
  if (c->status != 201) fail_msg("%s: %d %s", target, c->status, c->body);
}

/* The members are m0, m1, ... Only m0 and m1 have a booking, in the open rooms r0 and r1. */
static void open_club(struct client *c, int members_n, const char *on_delete) {
  char text[128], id[16];
  client_open(c, LEADER, API_REDIRECT);
  for (int i = 0; i < members_n; i++) {
    snprintf(id, sizeof id, "m%d", i);
    snprintf(text, sizeof text, "{\"id\":\"%s\",\"visits\":0}", id);
    put(c, "members", id, text);
  }
  declare(c, "/v1/collections/rooms/schema/current?strict=true",
          "{\"properties\":{\"open\":{\"type\":\"boolean\"}}}");
  declare(c, BOOKINGS "/schema/current?strict=true",
          "{\"properties\":{\"member\":{\"type\":[\"string\",\"null\"]},\"room\":{\"type\":\"string\"}}}");
  snprintf(text, sizeof text, BOOKINGS "/references/member?to=members&on_delete=%s", on_delete);
  declare(c, text, NULL);
  declare(c, BOOKINGS "/references/room?to=rooms&on_delete=refuse", NULL);
  put(c, "rooms", "r0", "{\"id\":\"r0\",\"open\":true}");
  put(c, "rooms", "r1", "{\"id\":\"r1\",\"open\":true}");
  put(c, "bookings", "b0", "{\"id\":\"b0\",\"member\":\"m0\",\"room\":\"r0\"}");
  put(c, "bookings", "b1", "{\"id\":\"b1\",\"member\":\"m1\",\"room\":\"r1\"}");
  while (!store_index_work_is_done(store_of(c))) store_build_indexes_step(store_of(c), 512);
}

static void begin(struct client *c, const char *target, const char *patch, const char *headers) {
  char all[128];
  snprintf(all, sizeof all, "%s%s", patch != NULL ? PATCH : "", headers);
  ask_begin(c, patch != NULL ? "PATCH" : "DELETE", target, all,
            patch != NULL ? slice_of(patch) : (struct slice){0});
}

static void run_to_end(struct client *c) {
  while (ask_on(c)) continue;
  ask_end(c);
}

static uint64_t revision_of(const struct client *c, const char *collection, const char *id) {
  const struct store_record *record = store_get(store_of(c), slice_of(collection), slice_of(id));
  return record != NULL ? record->revision : 0;
}

static const struct race {
  const char *target, *patch, *on_delete;
  const char *collection, *id, *body;     /* the other client's write */
  const char *spared_collection, *spared; /* the document that no longer matches after it */
  const char *changed;
} races[] = {
#define BOOKS_M3 "bookings", "new", "{\"id\":\"new\",\"member\":\"m3\",\"room\":\"r0\"}", "members", "m3"
    {IDLE, NULL, "cascade", BOOKS_M3, "{\"changed\":2}"},
    {IDLE, NULL, "null", BOOKS_M3, "{\"changed\":2}"},
    {IDLE, NULL, "refuse", BOOKS_M3, "{\"changed\":2}"},
    {IDLE, COUNT, "refuse", BOOKS_M3, "{\"changed\":2}"},
    {MEMBERS "?limit=all&filter=" BOOKS, COUNT, "refuse", "bookings", "b1", NULL, "members", "m1",
     "{\"changed\":1}"},
    {MEMBERS "?limit=all&filter=" IN_OPEN_ROOM, NULL, "cascade", "rooms", "r1",
     "{\"id\":\"r1\",\"open\":false}", "members", "m1", "{\"changed\":1,\"cascaded\":{\"bookings\":1}}"},
    {BOOKINGS "?limit=all&filter=" IS_OPEN, NULL, "refuse", "rooms", "r1", "{\"id\":\"r1\",\"open\":false}",
     "bookings", "b1", "{\"changed\":1}"},
};

/* Returns false if the change has proposed its write before that slice. With `is_busy`, harmless writes
 * precede all slices, so that the change does not trust its scan. */
static bool run_race(const struct race *race, size_t slice, bool is_applied, bool is_busy) {
  struct client c;
  open_club(&c, 5, race->on_delete);
  const uint64_t revision = revision_of(&c, race->spared_collection, race->spared);
  c.budget = 200;
  begin(&c, race->target, race->patch, is_applied ? KEY : "");
  while (c.slices < slice && fake_replica_waiting(c.replica) == 0) {
    if (is_busy) put(&c, "rooms", "spare", "{\"id\":\"spare\",\"open\":true}");
    if (is_busy && race->spared[0] == 'm') put(&c, "bookings", "spare", "{\"id\":\"spare\",\"room\":\"r0\"}");
    assert_true(ask_on(&c));
  }

  const bool is_in_time = fake_replica_waiting(c.replica) == 0;
  const struct command write = put_of(race->collection, race->id, race->body);
  if (is_in_time) (is_applied ? fake_replica_write : fake_replica_propose)(c.replica, &write);

  /* A write that is only proposed is applied once the change waits for anything. */
  struct replica_result result;
  if (is_in_time && !is_applied) {
    while (c.next == API_WORKING) ask_on(&c);
    assert_true(fake_replica_finish(c.replica, REPLICA_APPLIED, &result));
    store_result_close(&result.store);
  }
  run_to_end(&c);
  if (is_in_time && (strcmp(c.body, race->changed) != 0 ||
                     revision_of(&c, race->spared_collection, race->spared) != revision))
    fail_msg("race %td, slice %zu, applied %d, busy %d: %s", race - races, slice, is_applied, is_busy,
             c.body);
  client_close(&c);
  return is_in_time;
}

TEST(a_write_before_the_proposal_spares_its_document) {
  for (const struct race *race = races; race < races + sizeof races / sizeof *races; race++) {
    for (unsigned way = 0; way < 4; way++) {
      size_t slice = 1;
      while (run_race(race, slice, way & 1, way & 2)) slice++;
      assert_true(slice > 3);
    }
  }
}

/* Bookings have no children, so their delete may take a large entry. */
TEST(a_large_entry_needs_an_undisturbed_scan) {
  for (int is_disturbed = 0; is_disturbed < 2; is_disturbed++) {
    struct client c;
    open_club(&c, 2, "refuse");
    for (int i = 2; i < 3000; i++) {
      char id[16], body[80];
      snprintf(id, sizeof id, "b%d", i);
      snprintf(body, sizeof body, "{\"id\":\"%s\",\"room\":\"r%d\"}", id, i % 2);
      put(&c, "bookings", id, body);
    }
    const uint64_t before = replica_applied(c.replica);
    c.budget = 200;
    begin(&c, BOOKINGS "?limit=all&filter=" IS_OPEN, NULL, "");
    while (c.slices < 40) assert_true(ask_on(&c));
    if (is_disturbed) put(&c, "rooms", "r1", "{\"id\":\"r1\",\"open\":false}");
    run_to_end(&c);
    assert_string_equal(c.body, is_disturbed ? "{\"changed\":1500}" : "{\"changed\":3000}");
    assert_int_equal(replica_applied(c.replica) == before + 1, !is_disturbed);
    client_close(&c);
  }
}

static unsigned bookings_n;

static void add_booking(struct client *c) {
  char id[16], body[80];
  snprintf(id, sizeof id, "n%u", bookings_n++);
  snprintf(body, sizeof body, "{\"id\":\"%s\",\"member\":\"m1\",\"room\":\"r1\"}", id);
  put(c, "bookings", id, body);
}

TEST(further_children_of_a_match_do_not_hold_it_up) {
  struct client c;
  open_club(&c, 5, "refuse");
  c.budget = 50;
  c.between = add_booking;
  ask(&c, "PATCH", MEMBERS "?limit=all&filter=" BOOKS, PATCH, COUNT);
  assert_string_equal(c.body, "{\"changed\":2}");
  client_close(&c);
}

/* The booking moves between two open rooms, so its member stays a match. */
static void move_booking(struct client *c) {
  char body[80];
  snprintf(body, sizeof body, "{\"id\":\"b1\",\"member\":\"m1\",\"room\":\"r%u\"}", bookings_n++ % 2);
  put(c, "bookings", "b1", body);
}

TEST(a_batch_that_keeps_conflicting_stops_the_change) {
  struct client c;
  open_club(&c, 5, "refuse");
  c.budget = 50;
  c.between = move_booking;
  ask(&c, "PATCH", MEMBERS "?limit=all&filter=" IN_OPEN_ROOM, PATCH, COUNT);
  assert_problem(&c, 409, "change_incomplete");
  assert_non_null(strstr(c.body, "kept changing the documents that $has reads"));
  assert_non_null(strstr(c.body, "\"changed\":1"));
  client_close(&c);
}

TEST(a_change_stops_when_a_declaration_goes) {
  static const struct {
    enum command_type type;
    const char *remedy;
  } cases[] = {{COMMAND_REMOVE_REFERENCES, "Declare a reference"},
               {COMMAND_REMOVE_SCHEMA, "Declare a table"}};
  for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
    struct client c;
    open_club(&c, 2500, "cascade");
    begin(&c, IDLE, NULL, "");
    while (revision_of(&c, "members", "m10") != 0) assert_true(ask_on(&c));
    fake_replica_write(c.replica,
                       &(struct command){.type = cases[i].type, .collection = slice_of("bookings")});
    run_to_end(&c);
    assert_problem(&c, 409, "change_incomplete");
    assert_non_null(strstr(c.body, cases[i].remedy));
    assert_true(store_count(store_of(&c), slice_of("members")) > 1000);
    client_close(&c);
  }
}

/* Such a node scans only for a batch at a time, and keeps no view while it writes. */
TEST(a_node_that_is_short_of_memory_completes_the_delete) {
  struct client c;
  open_club(&c, 2500, "cascade");
  store_set_account(store_of(&c), memory_account_of(0, UINT32_MAX, UINT64_MAX));
  c.between = add_booking;
  ask(&c, "DELETE", IDLE, NULL, NULL);
  assert_string_equal(c.body, "{\"changed\":2498}");
  client_close(&c);
}

TEST(a_node_of_the_last_release_prevents_it) {
  struct client c;
  open_club(&c, 5, "cascade");
  c.members[1].level = c.view.protocol = PROTOCOL_OLDEST_PEER;
  ask(&c, "DELETE", IDLE, NULL, NULL);
  assert_problem(&c, 409, "cluster_too_old");
  ask(&c, "DELETE", MEMBERS "?limit=all&filter=body", JSON, "{\"filter\":" BOOKS "}");
  assert_problem(&c, 409, "cluster_too_old");
  client_close(&c);
}
