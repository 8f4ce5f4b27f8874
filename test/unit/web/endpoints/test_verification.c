/* Goal: a declaration never ends with a verified reference that has an orphan.
 * Method: before each of its slices in turn, an orphan comes by one of the ways that bypass the reference. */
#include "endpoints/reference/declaration.h"
#include "transaction_case.h"

#define DECLARATION ITEMS "/references/list?to=lists"

static enum bypass { BY_EARLIER_WRITE, BY_REDECLARATION, BY_OTHER_LEADER, BY_RESTORE, BYPASSES_N } bypass;
static size_t orphan_at_slice;
static bool has_orphan;

static const struct reference *find_reference(const struct client *c) {
  return references_find(replica_newest_references(c->replica), slice_of("items"), slice_of("list"));
}

static void write_orphan_between(struct client *c) {
  const struct reference *r = find_reference(c);
  const bool is_possible = bypass == BY_EARLIER_WRITE ? r == NULL : r != NULL && r->is_unverified;
  if (c->slices != orphan_at_slice || !is_possible) return;
  if (bypass == BY_OTHER_LEADER) c->view.term += 2;
  if (bypass == BY_RESTORE) {
    struct reference_suspension suspension = {0};
    reference_suspension_add(&suspension, &(struct exchange){.api = c->api}, r);
    reference_suspension_end(&suspension);
  }
  struct command command = {.type = COMMAND_PUT,
                            .collection = slice_of("items"),
                            .id = slice_of("a"),
                            .body = slice_of("{\"list\":2}")};
  fake_replica_write(c->replica, &command);
  has_orphan = true;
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
  replica_raise_protocol_version(c.replica, PROTOCOL_REFERENCES);
  put(&c, "/v1/collections/lists/1", "{}");
  put(&c, ITEMS "/b", "{\"list\":1}");
  put(&c, ITEMS "/c", "{\"list\":0.1e1}");
  has_orphan = false;
  c.budget = 100;
  c.between = write_orphan_between;
  ask(&c, "PUT", DECLARATION, NULL, NULL);
  c.between = NULL;
  const bool is_unverified = find_reference(&c) != NULL && find_reference(&c)->is_unverified;
  assert_int_equal(strstr(c.body, "\"unverified\":true") != NULL, is_unverified);
  if (has_orphan) {
    assert_problem(&c, 409, "documents_violate_reference");
    assert_true(is_unverified || find_reference(&c) == NULL);
    ask(&c, "DELETE", ITEMS "/a", NULL, NULL);
    ask(&c, "PUT", DECLARATION, NULL, NULL);
  }
  assert_int_equal(c.status, is_unverified ? 200 : 201);
  assert_false(find_reference(&c)->is_unverified);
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
