/* Goal: a declaration never ends with a verified reference that has an orphan.
 * Method: before each of its slices in turn, an orphan comes by one of the ways that bypass the reference. */
#include "transaction_case.h"

#define DECLARATION ITEMS "/references/list?to=lists"

static enum bypass { BY_EARLIER_WRITE, BY_REDECLARATION, BY_OTHER_LEADER, BY_RESTORE, BYPASSES_N } bypass;
static size_t orphan_at_slice;
static bool has_orphan;

enum reference_state { MISSING, UNVERIFIED, VERIFIED };

static enum reference_state state_of(const struct client *c) {
  const struct store_record *record =
      store_get(replica_store(c->replica), slice_of(REFERENCES_COLLECTION), slice_of("items"));
  if (record == NULL) return MISSING;
  const struct slice text = store_record_body(record);
  return memmem(text.at, text.n, "unverified", strlen("unverified")) != NULL ? UNVERIFIED : VERIFIED;
}

/* A second client of the same node sends a backup that is cut off. Its own reference is unverified too, so it
 * may bring an orphan. */
static void restore_orphan(const struct client *c) {
  struct client other;
  client_open(&other, LEADER, API_REDIRECT);
  struct api *own_api = other.api;
  struct replica *own_replica = other.replica;
  other.api = c->api;
  other.replica = c->replica;
  ask(&other, "POST", "/v1/collections?existing=replace", "Content-Type: application/x-ndjson\r\n",
      "{\"coracle_backup\":10}\n"
      "{\"collection\":\"items\",\"references\":{\"list\":{\"to\":\"lists\",\"unverified\":true}}}\n"
      "{\"collection\":\"items\",\"document\":{\"id\":\"a\",\"list\":2}}\n");
  assert_problem(&other, 400, "incomplete_backup");
  other.api = own_api;
  other.replica = own_replica;
  client_close(&other);
}

static void write_orphan_between(struct client *c) {
  if (c->slices != orphan_at_slice || state_of(c) != (bypass == BY_EARLIER_WRITE ? MISSING : UNVERIFIED))
    return;
  has_orphan = true;
  if (bypass == BY_RESTORE) {
    restore_orphan(c);
    return;
  }
  if (bypass == BY_OTHER_LEADER) c->view.term += 2;
  struct command command = {.type = COMMAND_PUT,
                            .collection = slice_of("items"),
                            .id = slice_of("a"),
                            .body = slice_of("{\"list\":2}")};
  fake_replica_write(c->replica, &command);
  if (bypass != BY_REDECLARATION) return;
  command = (struct command){.type = COMMAND_DECLARE_REFERENCES,
                             .collection = slice_of("items"),
                             .body = slice_of("{\"list\":{\"to\":\"lists\",\"unverified\":true}}")};
  fake_replica_write(c->replica, &command);
}

/* Returns true if the reference was left unverified. */
static bool declare_beside_orphan(void) {
  struct client c;
  client_open(&c, LEADER, API_REDIRECT);
  put(&c, "/v1/collections/lists/1", "{}");
  put(&c, ITEMS "/b", "{\"list\":1}");
  put(&c, ITEMS "/c", "{\"list\":0.1e1}");
  has_orphan = false;
  c.budget = 100;
  c.between = write_orphan_between;
  ask(&c, "PUT", DECLARATION, NULL, NULL);
  c.between = NULL;
  const bool is_unverified = state_of(&c) == UNVERIFIED;
  assert_int_equal(strstr(c.body, "\"unverified\":true") != NULL, is_unverified);
  if (has_orphan) {
    assert_problem(&c, 409, "documents_violate_reference");
    assert_int_not_equal(state_of(&c), VERIFIED);
    ask(&c, "DELETE", ITEMS "/a", NULL, NULL);
    ask(&c, "PUT", DECLARATION, NULL, NULL);
  }
  assert_int_equal(c.status, is_unverified ? 200 : 201);
  assert_int_equal(state_of(&c), VERIFIED);
  client_close(&c);
  return is_unverified;
}

TEST(no_orphan_escapes_a_declaration) {
  enum { SLICES_MAX = 24 };
  for (bypass = 0; bypass < BYPASSES_N; bypass++) {
    size_t unverified_n = 0;
    for (orphan_at_slice = 0; orphan_at_slice < SLICES_MAX; orphan_at_slice++)
      unverified_n += declare_beside_orphan();
    assert_true(unverified_n > 1);
    assert_false(has_orphan); /* the last try came after the declaration's end */
  }
}
