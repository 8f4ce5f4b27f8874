/* Goal: the advice has bounded memory, which counts for its request, and is left out if that is not free. */
#include "api_client.h"
#include "base/slab.h"
#include "store/account.h"
#include "unit.h"

#define SORTED ITEMS "?tags:contains=5&sort=title&explain=true"

enum { MIB = 1024 * 1024, ADVICE_BYTES_MAX = 5 * MIB };

static struct client c;
static size_t most_counted_bytes;
static uint64_t most_slab_bytes;

/* An index on both fields has a thousand long keys for each document. */
static int set_up(void **state) {
  (void)state;
  struct bytes lines = {0};
  client_open(&c, LEADER, API_REDIRECT);
  for (int i = 0; i < 200; i++) {
    bytes_printf(&lines, "{\"id\":%d,\"title\":\"%d%200s\",\"tags\":[0", i + 1, i % 7, "");
    for (int k = 1; k < 1000; k++) bytes_printf(&lines, ",%d", (i * 1000 + k) * 7919 % 1000003);
    bytes_append_string(&lines, "]}\n");
  }
  ask(&c, "POST", ITEMS, "Content-Type: application/x-ndjson\r\n", bytes_text(&lines));
  assert_int_equal(c.status, 200);
  bytes_close(&lines);
  c.budget = 32 * 1024;
  most_counted_bytes = most_slab_bytes = 0;
  return 0;
}

static int tear_down(void **state) {
  (void)state;
  client_close(&c);
  return 0;
}

static void measure(struct client *client) {
  if (api_call_bytes(&client->call) > most_counted_bytes) most_counted_bytes = api_call_bytes(&client->call);
  if (slab_used_bytes() > most_slab_bytes) most_slab_bytes = slab_used_bytes();
}

static void leave_for_builds(uint64_t bytes) {
  store_set_account((struct store *)(uintptr_t)replica_store(c.replica),
                    memory_account_of(bytes, UINT64_MAX, UINT64_MAX));
}

static void assert_explained(bool has_advice) {
  ask(&c, "GET", SORTED, NULL, NULL);
  assert_int_equal(c.status, 200);
  if (strstr(c.body, has_advice ? "/indexes/tags" : "\"advice\":null") == NULL) fail_msg("%s", c.body);
}

TEST_WITH(long_arrays_make_the_sample_smaller, set_up, tear_down) {
  const uint64_t before = slab_used_bytes();
  c.between = measure;
  assert_explained(true);
  assert_in_range(most_counted_bytes, 2 * MIB, ADVICE_BYTES_MAX);
  assert_in_range(most_slab_bytes - before, 0, most_counted_bytes);
}

TEST_WITH(a_full_node_takes_no_sample, set_up, tear_down) {
  leave_for_builds(ADVICE_BYTES_MAX - 1);
  c.between = measure;
  assert_explained(false);
  assert_in_range(most_counted_bytes, 0, 128 * 1024);
}

static void fill_node_during_advice(struct client *client) {
  const bool has_sample = api_call_bytes(&client->call) > MIB;
  leave_for_builds(has_sample ? 0 : UINT64_MAX);
}

TEST_WITH(the_advice_is_given_up_when_the_node_gets_full, set_up, tear_down) {
  c.between = fill_node_during_advice;
  assert_explained(false);
  c.between = NULL;
  leave_for_builds(UINT64_MAX);
  assert_explained(true);
}
