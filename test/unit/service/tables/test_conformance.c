/* Goal: an endpoint that forgets to check a document cannot propose it. */
#include "api/proposals.h"
#include "auth/grants.h"
#include "endpoints/routes.h"
#include "fake_replica.h"
#include "tables/conformance.h"
#include "unit.h"

static void declare(struct replica *replica, const char *schema) {
  fake_replica_write(replica, &(struct command){.type = COMMAND_DECLARE_SCHEMA,
                                                .collection = slice_of("items"),
                                                .body = slice_of(schema)});
}

TEST(only_the_stamp_of_the_newest_schema_admits_a_document) {
  struct api_call call = {.grant = &(struct grant){0}};
  struct exchange x = {.api = api_new(&(struct api_options){.routes = &endpoint_routes, .name = "a"}),
                       .view = &(struct api_view){0},
                       .replica = fake_replica_new(),
                       .call = &call,
                       .waiter = &call};
  struct command put = {
      .type = COMMAND_PUT, .collection = slice_of("items"), .id = slice_of("a"), .body = slice_of("{}")};
  const struct command batch = {.type = COMMAND_BATCH, .operations = &put, .operations_n = 1};
  struct draft draft = {.text = put.body};
  struct conformance conformance = {0};
  struct error error;
  size_t budget = 100000;
  declare(x.replica, "true");
  assert_false(writes_try_propose(&x, &put, 0, &error));
  assert_false(writes_try_propose(&x, &batch, 0, &error));

  assert_int_equal(conformance_step(&conformance, &x, &draft, &put, &budget, &error), SCHEMA_VALID);
  declare(x.replica, "{}");
  assert_false(writes_try_propose(&x, &batch, 0, &error));
  assert_int_equal(fake_replica_waiting(x.replica), 0);
  assert_int_equal(conformance_step(&conformance, &x, &draft, &put, &budget, &error), SCHEMA_VALID);
  assert_true(writes_try_propose(&x, &batch, 0, &error));
  api_free(x.api);
  fake_replica_free(x.replica);
}

TEST(a_document_that_has_failed_a_trial_is_not_admitted_behind_its_schema) {
  struct api_call call = {0};
  struct exchange x = {.api = api_new(&(struct api_options){.routes = &endpoint_routes, .name = "a"}),
                       .view = &(struct api_view){0},
                       .replica = fake_replica_new(),
                       .call = &call};
  struct command put = {
      .type = COMMAND_PUT, .collection = slice_of("items"), .id = slice_of("a"), .body = slice_of("{}")};
  struct schema *schema = schema_new(slice_of("false"));
  struct schema_trial trial = {0};
  struct draft draft = {.text = put.body};
  struct conformance conformance = {0};
  struct error error;
  size_t budget = 100000;
  assert_int_equal(schema_compile(schema, &budget), SCHEMA_VALID);
  assert_true(schema_trial_begin(&trial, &x, put.collection, schema, slice_of("false")));
  assert_int_equal(conformance_step(&conformance, &x, &draft, &put, &budget, &error), SCHEMA_VALID);
  schema_trial_end(&trial);
  declare(x.replica, "false");
  assert_false(conformance_admit(&x, &put, &error));
  assert_int_equal(conformance_step(&conformance, &x, &draft, &put, &budget, &error), SCHEMA_INVALID);
  schema_release(schema);
  api_free(x.api);
  fake_replica_free(x.replica);
}

TEST(a_check_that_has_begun_on_trial_ends_under_the_declared_schema) {
  struct api_call call = {0};
  struct exchange x = {.api = api_new(&(struct api_options){.routes = &endpoint_routes, .name = "a"}),
                       .view = &(struct api_view){0},
                       .replica = fake_replica_new(),
                       .call = &call};
  struct command put = {.type = COMMAND_PUT, .collection = slice_of("items"), .id = slice_of("a")};
  struct schema *schema = schema_new(slice_of("false"));
  struct schema_trial trial = {0};
  struct draft draft = {.text = slice_of("{}")};
  struct conformance conformance = {0};
  struct error error;
  size_t budget = 100000;
  assert_int_equal(schema_compile(schema, &budget), SCHEMA_VALID);
  assert_true(schema_trial_begin(&trial, &x, put.collection, schema, slice_of("false")));
  assert_int_equal(conformance_step(&conformance, &x, &draft, &put, &(size_t){0}, &error), SCHEMA_MORE);
  schema_trial_end(&trial);
  declare(x.replica, "false");
  assert_int_equal(conformance_step(&conformance, &x, &draft, &put, &budget, &error), SCHEMA_INVALID);
  schema_release(schema);
  api_free(x.api);
  fake_replica_free(x.replica);
}

TEST(a_schema_that_this_version_cannot_compile_admits_nothing) {
  struct api_call call = {0};
  struct exchange x = {.api = api_new(&(struct api_options){.routes = &endpoint_routes, .name = "a"}),
                       .view = &(struct api_view){0},
                       .replica = fake_replica_new(),
                       .call = &call};
  struct command put = {.type = COMMAND_PUT, .collection = slice_of("items"), .body = slice_of("{}")};
  struct draft draft = {.text = put.body};
  struct conformance conformance = {0};
  struct error error;
  size_t budget = 100000;
  declare(x.replica, "{\"properties\":7}");
  assert_int_equal(conformance_step(&conformance, &x, &draft, &put, &budget, &error), SCHEMA_INVALID);
  assert_int_equal(error.problem, PROBLEM_CLUSTER_TOO_OLD);
  api_free(x.api);
  fake_replica_free(x.replica);
}
