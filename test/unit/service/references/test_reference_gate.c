/* The gate stops the commands that a faulty endpoint could build. No request can provoke them. */
#include "fake_replica.h"
#include "references/integrity.h"
#include "unit.h"

static void refer_to_lists(struct replica *replica, const char *children) {
  const struct command declaration = {.type = COMMAND_DECLARE_REFERENCES,
                                      .collection = slice_of(children),
                                      .body =
                                          slice_of("{\"list\":{\"to\":\"lists\",\"on_delete\":\"refuse\"}}")};
  fake_replica_propose(replica, &declaration);
}

TEST(the_gate_refuses_duplicates_and_outdated_stamps) {
  static struct api api;
  const struct exchange x = {.api = &api, .replica = fake_replica_new()};
  struct command write = {.type = COMMAND_DELETE, .collection = slice_of("lists"), .id = slice_of("2")};
  struct error error;
  refer_to_lists(x.replica, "cards");
  assert_false(integrity_admit(&x, &write, &error));
  write.references_stamp = integrity_stamp(&x, write.collection);
  assert_true(integrity_admit(&x, &write, &error));
  const struct command twice = {
      .type = COMMAND_TRANSACTION, .operations = (struct command[]){write, write}, .operations_n = 2};
  assert_false(integrity_admit(&x, &twice, &error));
  assert_int_equal(error.problem, PROBLEM_DUPLICATE_OPERATION);

  refer_to_lists(x.replica, "pins");
  static const enum command_type types[] = {COMMAND_PUT, COMMAND_DELETE, COMMAND_DROP};
  for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
    write.type = types[i];
    assert_false(integrity_admit(&x, &write, &error));
    assert_int_equal(error.problem, PROBLEM_BUSY);
  }
  fake_replica_free(x.replica);
}
